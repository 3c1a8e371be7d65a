//! The versions of the protocol and of the rules, and the limit on memory, that a cluster has agreed on.
//!
//! Each node announces in the log the newest versions that its build knows. When all three know a version, an edit makes it
//! the agreed one. A build knows all versions from [`Versions::FIRST`] on, so builds of different releases work together.
//! A node also announces its [`Capacity`] and its budget, and the lowest of each becomes the limit.
//! Invariant: the agreed versions never fall, and they rise only to what all three announcements allow at that position.

use crate::memory::{Capacity, DERIVED_RULES};
use crate::objects::{Change, Edit, Kind, Name};
use crate::store::Store;
use crate::zoo::{self, Bug};
use plait_base::{Reader, Seqno, Slot, Writer};
use std::fmt;

/// The first rules under which nodes have a budget for their memory.
const BUDGET_RULES: u16 = 3;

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

    /// The edit that makes a store without nodes, as in a restore, agree on these versions. It sets no limit on memory.
    pub fn first_agreement(self) -> Edit {
        Edit::of(name(None), None, Some([self.protocol.to_le_bytes(), self.rules.to_le_bytes()].concat()))
    }

    pub fn knows_protocol(self, protocol: u16) -> bool {
        (Versions::FIRST.protocol..=self.protocol).contains(&protocol)
    }

    fn lowest(self, other: Versions) -> Versions {
        Versions { protocol: self.protocol.min(other.protocol), rules: self.rules.min(other.rules) }
    }

    /// The value of an announcement or of the agreement. `memory` follows the versions from rules 2 on, and `budget` from 3 on.
    fn encode(self, memory: [u64; 2], budget: u64) -> Vec<u8> {
        let mut w = Writer::new();
        w.raw(&self.protocol.to_le_bytes()).raw(&self.rules.to_le_bytes());
        if self.rules > Versions::FIRST.rules {
            w.u64(memory[0]).u64(memory[1]);
        }
        if self.rules >= BUDGET_RULES {
            w.u64(budget);
        }
        w.0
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

/// The two numbers after the versions. An announcement has the node's capacity, and 1 if a person has chosen it. The
/// agreement has the limit, and the *floor*: the least limit that capacities which nobody has chosen can lead to.
fn memory(value: Option<&[u8]>) -> Option<[u64; 2]> {
    let mut r = Reader::new(value?.get(4..)?);
    Some([r.u64().ok()?, r.u64().ok()?])
}

/// The number after those two: a node's budget, or the lowest one.
fn budget(value: Option<&[u8]>) -> Option<u64> {
    Reader::new(value?.get(20..)?).u64().ok()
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
    /// Makes this a store that no other node shares. It follows this build's rules from the start.
    pub fn unshared(self) -> Store {
        Store { is_unshared: true, ..self }
    }

    pub fn agreed_versions(&self, at: Seqno) -> Versions {
        if self.is_unshared {
            return Versions::BUILD;
        }
        Versions::decode(self.object(&name(None), at).as_deref())
    }

    /// The limit on the store's memory, in bytes; `None` if there is none.
    pub(crate) fn agreed_memory(&self, at: Seqno) -> Option<u64> {
        memory(self.object(&name(None), at).as_deref()).map(|[max, _]| max).filter(|max| *max < u64::MAX)
    }

    pub(crate) fn agreed_budget(&self, at: Seqno) -> Option<u64> {
        budget(self.object(&name(None), at).as_deref()).filter(|bytes| *bytes < u64::MAX)
    }

    /// The edit that node `me` must propose next, if any: its announcement, or else a new agreement.
    /// With `is_single`, that node is the whole cluster.
    pub fn versions_edit(
        &self,
        me: Slot,
        own: Versions,
        capacity: Capacity,
        own_budget: Option<u64>,
        is_single: bool,
    ) -> Option<Edit> {
        let read = |slot: Option<Slot>| {
            let value = self.object(&name(slot), self.applied());
            Change { name: name(slot), before: value.clone(), after: value }
        };
        let (nodes, agreement) = (Slot::ALL.map(|slot| read(Some(slot))), read(None));
        let announced = &nodes[me.at()];
        let announcement =
            own.encode([capacity.bytes, capacity.is_chosen.into()], own_budget.unwrap_or(u64::MAX));
        if announced.before.as_ref().map_or(own != Versions::FIRST, |before| *before != announcement) {
            return Some(Edit::of(announced.name.clone(), announced.before.clone(), Some(announcement)));
        }
        let counted = nodes.iter().filter(|_| !is_single).skip(usize::from(zoo::on(Bug::AgreedByTwo)));
        let counted = counted.chain([announced]).map(|node| node.before.as_deref());
        let common = counted.clone().map(Versions::decode).fold(own, Versions::lowest);
        let agreed = Versions::decode(agreement.before.as_deref());
        // A store that is upgraded or restored keeps its rows, and may grow by a quarter.
        let begins_to_count = agreed.rules < DERIVED_RULES && common.rules >= DERIVED_RULES;
        let uncounted = if begins_to_count { self.memory.parsed } else { 0 };
        let grown = (self.memory_bytes() + uncounted) / 4 * 5;
        let floor = match memory(agreement.before.as_deref()) {
            Some([max, floor]) if agreed.rules < common.rules => {
                floor.max(grown.min(max.saturating_add(uncounted)))
            }
            Some([_, floor]) => floor,
            None => grown,
        };
        let lowest_budget = counted.clone().filter_map(budget).min().unwrap_or(u64::MAX);
        let offered = counted
            .filter_map(memory)
            .map(|[bytes, chosen]| if chosen == 1 { bytes } else { bytes.max(floor) });
        let after = Some(common.encode([offered.min().unwrap_or(u64::MAX), floor], lowest_budget));
        let is_new = after != agreement.before && common != Versions::FIRST && common.knows(agreed);
        // The announcements are part of the edit, so it is refused if a node has gone back to an older build meanwhile.
        let changes = nodes.into_iter().chain([Change { after, ..agreement }]).collect();
        is_new.then_some(Edit { changes, ..Edit::default() })
    }
}
