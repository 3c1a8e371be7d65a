//! Status reports of the nodes. All three nodes are queried concurrently, with a shared deadline.

use crate::home::Place;
use crate::slot::Slot;
use plait_library::Admin;
pub use plait_proto::status::{CacheRole, Lease, NodeStatus, Reads};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// One node's report, or the reason why it is missing.
#[derive(Debug, Clone)]
pub struct Account {
    pub slot: Slot,
    fields: Result<Value, String>,
    status: Option<Box<NodeStatus>>,
}

impl Account {
    pub fn new(slot: Slot, fields: Result<Value, String>) -> Account {
        Account { slot, status: fields.as_ref().ok().map(NodeStatus::read).map(Box::new), fields }
    }

    /// `None` if the node did not answer.
    pub fn status(&self) -> Option<&NodeStatus> {
        self.status.as_deref()
    }

    /// True if the node has answered, and its status meets the condition.
    pub fn is(&self, holds: impl FnOnce(&NodeStatus) -> bool) -> bool {
        self.status().is_some_and(holds)
    }

    pub fn answered(&self) -> bool {
        self.fields.is_ok()
    }

    /// The reason why the node did not answer; `None` if the node answered.
    pub fn silence(&self) -> Option<&str> {
        self.fields.as_ref().err().map(String::as_str)
    }

    pub fn json(&self) -> Value {
        self.fields.clone().unwrap_or_default()
    }

    /// The value at a JSON pointer, as in `/peers/n2/up`.
    pub fn field(&self, pointer: &str) -> Option<&Value> {
        self.fields.as_ref().ok()?.pointer(pointer)
    }

    /// A field as text, even if it is a number.
    pub fn text(&self, name: &str) -> Option<String> {
        match self.fields.as_ref().ok()?.get(name)? {
            Value::String(text) => Some(text.clone()),
            Value::Null => None,
            other => Some(other.to_string()),
        }
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.text(name)?.parse().ok()
    }

    /// True if the node takes requests now.
    pub fn serves(&self) -> bool {
        self.is(|it| it.ready)
    }

    /// Why the node does not serve: the reason that it reported, or the connection error.
    pub fn why_not(&self) -> String {
        let said = self.status().map(|it| it.unready_because.as_deref().unwrap_or(&it.state));
        self.silence().or(said.filter(|why| !why.is_empty())).unwrap_or("not in step").to_owned()
    }

    pub fn leader(&self) -> Option<Slot> {
        self.status()?.leader.parse().ok()
    }

    pub fn leads(&self) -> bool {
        self.leader() == Some(self.slot)
    }

    pub fn is_cache_primary(&self) -> bool {
        self.is(|it| it.cache_role == CacheRole::Primary)
    }

    pub fn lease(&self) -> bool {
        self.is(|it| it.lease == Lease::Usable)
    }
}

/// The statuses of the nodes that have answered.
pub fn statuses(accounts: &[Account]) -> impl Iterator<Item = &NodeStatus> + Clone {
    accounts.iter().filter_map(Account::status)
}

/// Requests the status of one node.
pub async fn one(place: &Place, slot: Slot, deadline: Duration) -> Account {
    let asked = async { Admin::connect(&place.admin_socket(slot), deadline).await?.status().await };
    let fields = tokio::time::timeout(deadline, asked)
        .await
        .unwrap_or_else(|_| Err(format!("no answer within {} ms", deadline.as_millis())));
    Account::new(slot, fields)
}

/// Requests the status of all three nodes.
pub async fn all(place: &Place, deadline: Duration) -> [Account; 3] {
    let [n1, n2, n3] = Slot::ALL.map(|slot| one(place, slot, deadline));
    tokio::join!(n1, n2, n3).into()
}

/// Compares the hash chains of nodes that are at the same seqno. `None` if no two nodes are at the same
/// seqno.
pub fn chains_agree(accounts: &[Account; 3]) -> Option<bool> {
    let mut at: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
    for status in statuses(accounts).filter(|it| !it.chain.is_empty()) {
        at.entry(status.seqno).or_default().push(&status.chain);
    }
    let pairs: Vec<&Vec<&str>> = at.values().filter(|chains| chains.len() > 1).collect();
    (!pairs.is_empty()).then(|| pairs.iter().all(|chains| chains.iter().all(|chain| *chain == chains[0])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn account(n: u8, fields: Value) -> Account {
        Account::new(Slot::new(n).expect("a slot"), Ok(fields))
    }

    #[test]
    fn fields_are_read_as_numbers_or_text() {
        let account =
            account(2, json!({ "ready": true, "term": "7", "seqno": 9, "leader": "n2", "lease": "usable" }));
        assert!(account.serves() && account.leads() && account.lease());
        assert_eq!((account.number("term"), account.number("seqno")), (Some(7), Some(9)));
    }

    #[test]
    fn chains_are_compared_only_at_the_same_seqno() {
        let at = |n, seqno: u64, chain: &str| account(n, json!({ "seqno": seqno, "chain": chain }));
        assert_eq!(chains_agree(&[at(1, 5, "a"), at(2, 5, "a"), at(3, 4, "x")]), Some(true));
        assert_eq!(chains_agree(&[at(1, 5, "a"), at(2, 5, "b"), at(3, 4, "x")]), Some(false));
        assert_eq!(chains_agree(&[at(1, 5, "a"), at(2, 6, "b"), at(3, 4, "x")]), None);
    }
}
