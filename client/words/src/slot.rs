//! Names of the nodes: `n1`, `n2`, `n3`.

use crate::fail::{Fail, Res, nearest};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// One of the three nodes of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Slot(u8);

impl Slot {
    pub const ALL: [Slot; 3] = [Slot(1), Slot(2), Slot(3)];

    pub const fn new(n: u8) -> Option<Slot> {
        if n >= 1 && n <= 3 { Some(Slot(n)) } else { None }
    }

    pub const fn get(self) -> u8 {
        self.0
    }

    /// Index of the node in an array: 0, 1 or 2.
    pub const fn at(self) -> usize {
        self.0 as usize - 1
    }

    pub fn others(self) -> impl Iterator<Item = Slot> {
        Slot::ALL.into_iter().filter(move |other| *other != self)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl FromStr for Slot {
    type Err = Fail;

    fn from_str(text: &str) -> Result<Slot, Fail> {
        let number = text.strip_prefix(['n', 'N']).unwrap_or(text);
        number.parse().ok().and_then(Slot::new).ok_or_else(|| {
            if text == "all" || text.contains(',') && text.split(',').all(|name| name.parse::<Slot>().is_ok())
            {
                return Fail::usage(format!("there is no node '{text}'"), "this command asks one node")
                    .next("name one of n1, n2, n3");
            }

            let fail =
                Fail::usage(format!("there is no node '{text}'"), "a cluster has the nodes n1, n2 and n3");

            // No other number is near to one of them.
            let is_other_number = number.parse::<u32>().is_ok();
            let near = nearest(&text.replace("node", "n"), ["n1", "n2", "n3", "leader", "follower"]);
            match near.filter(|near| *near != text && !is_other_number) {
                Some(near) => fail.next(format!("did you mean {near}?")),
                None => fail.next("name one of n1, n2, n3"),
            }
        })
    }
}

impl TryFrom<String> for Slot {
    type Error = Fail;
    fn try_from(text: String) -> Result<Slot, Fail> {
        text.parse()
    }
}

impl From<Slot> for String {
    fn from(slot: Slot) -> String {
        slot.to_string()
    }
}

/// Writes nodes as in `n1,n3`.
pub fn listed(nodes: impl Iterator<Item = Slot>) -> String {
    nodes.map(|node| node.to_string()).collect::<Vec<_>>().join(",")
}

/// The roles of the cache's nodes. The primary of Plait's own cache is always on the leader.
pub const CACHE_ROLES: [&str; 3] = ["primary", "replica", "replicas"];

/// Finds the node that leads. It gets the role that needs this, for its message.
pub type FindLeader<'a> = &'a dyn Fn(&str) -> Res<Slot>;

/// Replaces the roles in a node, a unit, a list or a link by nodes.
pub fn without_roles(word: &str, leader: FindLeader) -> Res<String> {
    const SIGNS: [char; 5] = [',', '|', '>', '-', '/'];
    let replace = |piece: &str| {
        let name = piece.trim_end_matches(SIGNS);
        let nodes = match name {
            "leader" | "primary" => leader(name)?.to_string(),
            "follower" | "replica" => listed(leader(name)?.others().take(1)),
            "followers" | "replicas" => listed(leader(name)?.others()),
            _ => name.to_owned(),
        };
        Ok(nodes + &piece[name.len()..])
    };
    word.split_inclusive(SIGNS).map(replace).collect()
}
