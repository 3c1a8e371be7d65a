//! The versions of the protocol and of the rules that a cluster has agreed on.
//!
//! Each node announces in the log the newest versions that its build knows. When all three know a version, an edit makes it
//! the agreed one. A build knows all versions from [`Versions::FIRST`] on, so builds of different releases work together.
//! Invariant: the agreed versions never fall, and they rise only to what all three announcements allow at that position.

use crate::objects::{Change, Edit, Kind, Name};
use crate::store::Store;
use crate::zoo::{self, Bug};
use plait_base::{Seqno, Slot};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Versions {
    /// See [`plait_base::PROTOCOL`].
    pub protocol: u16,
    /// See [`RULES`](crate::op::RULES).
    pub rules: u16,
}

impl Versions {
    /// What holds until the log says otherwise.
    pub const FIRST: Versions = Versions { protocol: 8, rules: 1 };
    /// The newest versions that this build knows.
    pub const BUILD: Versions = Versions { protocol: plait_base::PROTOCOL, rules: crate::op::RULES };
    /// What a later build will announce. Tests of an upgrade let this build announce it.
    pub const NEXT: Versions =
        Versions { protocol: Versions::BUILD.protocol + 1, rules: Versions::BUILD.rules + 1 };

    /// True if a build with these versions can work in a cluster that has agreed on `agreed`.
    pub fn knows(self, agreed: Versions) -> bool {
        self.lowest(agreed) == agreed
    }

    pub fn knows_protocol(self, protocol: u16) -> bool {
        (Versions::FIRST.protocol..=self.protocol).contains(&protocol)
    }

    fn lowest(self, other: Versions) -> Versions {
        Versions { protocol: self.protocol.min(other.protocol), rules: self.rules.min(other.rules) }
    }

    fn encode(self) -> Vec<u8> {
        [self.protocol.to_le_bytes(), self.rules.to_le_bytes()].concat()
    }

    /// A later build may append to the value.
    fn decode(value: Option<&[u8]>) -> Versions {
        match value {
            Some(&[a, b, c, d, ..]) => {
                Versions { protocol: u16::from_le_bytes([a, b]), rules: u16::from_le_bytes([c, d]) }
            }
            _ => Versions::FIRST,
        }
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "protocol {} and rules {}", self.protocol, self.rules)
    }
}

/// The object with a node's announcement, or with the agreement.
fn name(slot: Option<Slot>) -> Name {
    Name {
        kind: Kind::Versions,
        database: String::new(),
        name: slot.map(|slot| slot.to_string()).unwrap_or_default(),
    }
}

impl Store {
    pub fn agreed_versions(&self, at: Seqno) -> Versions {
        Versions::decode(self.object(&name(None), at).as_deref())
    }

    /// The edit that node `me` must propose next, if any: its announcement, or else a higher agreement.
    /// With `is_single`, that node is the whole cluster.
    pub fn versions_edit(&self, me: Slot, own: Versions, is_single: bool) -> Option<Edit> {
        let read = |slot: Option<Slot>| {
            let value = self.object(&name(slot), self.applied());
            (
                Versions::decode(value.as_deref()),
                Change { name: name(slot), before: value.clone(), after: value },
            )
        };
        let (mut nodes, (agreed, agreement)) = (Slot::ALL.map(|slot| read(Some(slot))), read(None));
        let (announced, announcement) = &mut nodes[me.at()];
        if *announced != own {
            return Some(Edit::of(announcement.name.clone(), announcement.before.take(), Some(own.encode())));
        }
        let counted = nodes.iter().filter(|_| !is_single).skip(usize::from(zoo::on(Bug::AgreedByTwo)));
        let common = counted.map(|(announced, _)| *announced).fold(own, Versions::lowest);
        // The announcements are part of the edit, so it is refused if a node has gone back to an older build meanwhile.
        let changes = nodes.into_iter().map(|(_, unchanged)| unchanged);
        let changes = changes.chain([Change { after: Some(common.encode()), ..agreement }]).collect();
        (common != agreed && common.knows(agreed)).then_some(Edit { changes, ..Edit::default() })
    }
}
