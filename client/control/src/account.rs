//! Status reports of the nodes. All three nodes are queried concurrently, with a shared deadline.

use crate::home::Place;
use crate::slot::Slot;
use plait_library::Admin;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// One node's report, or the reason why it is missing.
#[derive(Debug, Clone)]
pub struct Account {
    pub slot: Slot,
    fields: Result<Value, String>,
}

impl Account {
    pub fn new(slot: Slot, fields: Result<Value, String>) -> Account {
        Account { slot, fields }
    }

    pub fn answered(&self) -> bool {
        self.fields.is_ok()
    }

    /// The reason why the node did not answer; `None` if the node answered.
    pub fn silence(&self) -> Option<&str> {
        self.fields.as_ref().err().map(String::as_str)
    }

    pub fn json(&self) -> Value {
        match &self.fields {
            Ok(fields) => fields.clone(),
            Err(_) => Value::Null,
        }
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
        self.text("ready").is_some_and(|ready| ready == "true")
    }

    /// Why the node does not serve: the reason that it reported, or the connection error.
    pub fn why_not(&self) -> String {
        match &self.fields {
            Err(why) => why.clone(),
            Ok(_) => self
                .text("unready_because")
                .or_else(|| self.text("state"))
                .unwrap_or_else(|| "not in step".into()),
        }
    }

    pub fn leader(&self) -> Option<Slot> {
        self.text("leader")?.parse().ok()
    }

    pub fn leads(&self) -> bool {
        self.leader() == Some(self.slot)
    }

    pub fn is_cache_primary(&self) -> bool {
        self.text("cache_role").is_some_and(|role| role == "primary")
    }

    pub fn lease(&self) -> bool {
        self.text("lease").is_some_and(|lease| matches!(lease.as_str(), "usable" | "true"))
    }
}

/// Requests the status of all three nodes.
pub async fn all(place: &Place, deadline: Duration) -> [Account; 3] {
    let one = async |slot: Slot| {
        let asked = async { Admin::connect(&place.admin_socket(slot), deadline).await?.status().await };
        let fields = tokio::time::timeout(deadline, asked)
            .await
            .unwrap_or_else(|_| Err(format!("no answer within {} ms", deadline.as_millis())));
        Account::new(slot, fields)
    };
    let [n1, n2, n3] = Slot::ALL;
    let (a, b, c) = tokio::join!(one(n1), one(n2), one(n3));
    [a, b, c]
}

/// Compares the hash chains of nodes that are at the same seqno. `None` if no two nodes are at the same
/// seqno.
pub fn chains_agree(accounts: &[Account; 3]) -> Option<bool> {
    let mut at: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for account in accounts {
        if let (Some(seqno), Some(chain)) = (account.number("seqno"), account.text("chain")) {
            at.entry(seqno).or_default().push(chain);
        }
    }
    let pairs: Vec<&Vec<String>> = at.values().filter(|chains| chains.len() > 1).collect();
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
