//! Identifiers of nodes, positions and proposals. Each has its own type, so that the compiler tells them apart.

use crate::room::Room;
use std::fmt::{self, Write as _};

/// The permanent number of a node in its cluster: 1, 2 or 3. Auto-increment ids of slot `s` are `≡ s (mod 3)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(u8);

impl Slot {
    pub const ALL: [Slot; 3] = [Slot(1), Slot(2), Slot(3)];

    /// `None` unless `n` is 1, 2 or 3.
    pub const fn new(n: u8) -> Option<Slot> {
        if n >= 1 && n <= 3 { Some(Slot(n)) } else { None }
    }

    pub const fn get(self) -> u8 {
        self.0
    }

    /// 0, 1 or 2: the slot's index in an array with one element for each slot.
    pub const fn at(self) -> usize {
        self.0 as usize - 1
    }

    /// The two other slots, in order.
    pub fn others(self) -> impl Iterator<Item = Slot> {
        Slot::ALL.into_iter().filter(move |other| *other != self)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

macro_rules! number {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}", self.0)
            }
        }

        impl $name {
            pub const ZERO: $name = $name(0);

            /// The number after this one.
            pub const fn next(self) -> $name {
                $name(self.0 + 1)
            }
        }
    };
}

number! {
    /// A position in the Raft log, which counts entries. Used by consensus, the write-ahead log and the lease.
    Index
}
number! {
    /// A position in the order of all operations, without gaps. Seqnos are assigned in log order when operations
    /// are applied, even to refused write-sets. Row versions, `last_seen`, GTIDs and the hash chain use seqnos.
    Seqno
}
number! {
    /// A Raft term.
    Term
}
number! {
    /// Identifies one start of a node: a 24-bit incarnation, a 20-bit start number and 20 random bits. It only
    /// grows.
    ///
    /// If a directory is restored from a copy, two starts may have the same number; the random bits distinguish
    /// them.
    BootEpoch
}

impl BootEpoch {
    const STARTS_BITS: u32 = 20;
    const DRAW_BITS: u32 = 20;
    /// Maximum number of starts in one incarnation. After that, the node rejoins the cluster as a new
    /// incarnation.
    pub const STARTS_MAX: u32 = (1 << BootEpoch::STARTS_BITS) - 1;

    /// `starts` is at most [`STARTS_MAX`](Self::STARTS_MAX). Only the lowest 20 bits of `draw` are used.
    pub fn new(incarnation: Incarnation, starts: u32, draw: u64) -> BootEpoch {
        assert!(
            incarnation <= Incarnation::MAX && starts <= BootEpoch::STARTS_MAX,
            "a boot epoch has 64 bits"
        );
        let number = u64::from(incarnation.0) << BootEpoch::STARTS_BITS | u64::from(starts);
        BootEpoch(number << BootEpoch::DRAW_BITS | draw & ((1 << BootEpoch::DRAW_BITS) - 1))
    }

    pub const fn incarnation(self) -> Incarnation {
        Incarnation((self.0 >> (BootEpoch::STARTS_BITS + BootEpoch::DRAW_BITS)) as u32)
    }

    /// Number of this start within its incarnation, from 1.
    pub const fn starts(self) -> u32 {
        (self.0 >> BootEpoch::DRAW_BITS) as u32 & BootEpoch::STARTS_MAX
    }
}

/// Counts how often a slot has joined the cluster with an empty disk. The first incarnation is 1.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Incarnation(pub u32);

impl Incarnation {
    pub const MAX: Incarnation = Incarnation((1 << 24) - 1);
}

/// A member of the Raft group, identified by slot and incarnation. A node whose disk was wiped rejoins as a
/// new member, because it could otherwise vote twice in one term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId {
    pub slot: Slot,
    pub incarnation: Incarnation,
}

impl MemberId {
    /// The initial member id of `slot` in a new cluster.
    pub const fn first(slot: Slot) -> MemberId {
        MemberId { slot, incarnation: Incarnation(1) }
    }

    /// The member's id in Raft; never 0.
    pub const fn raft(self) -> u64 {
        (self.incarnation.0 as u64) << 8 | self.slot.get() as u64
    }

    /// Converts a Raft id to a member id; `None` if the Raft id is invalid.
    #[inline]
    pub fn from_raft(id: u64) -> Option<MemberId> {
        let slot = Slot::new((id & 0xff) as u8)?;
        let incarnation = u32::try_from(id >> 8).ok().filter(|n| *n > 0 && *n <= Incarnation::MAX.0)?;
        Some(MemberId { slot, incarnation: Incarnation(incarnation) })
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.slot, self.incarnation.0)
    }
}

/// Identifies the cluster for its whole lifetime. Nodes of different clusters refuse each other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub [u8; 16]);

impl fmt::Display for ClusterId {
    /// Writes the id as a UUID, as `wsrep_cluster_state_uuid` shows it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // This code runs for every reply to a write, so it avoids calling a formatter for each byte.
        let digit = |n: u8| char::from_digit(n.into(), 16).expect("four bits");
        for (i, byte) in self.0.iter().enumerate() {
            if matches!(i, 4 | 6 | 8 | 10) {
                f.write_char('-')?;
            }
            f.write_char(digit(byte >> 4))?;
            f.write_char(digit(byte & 15))?;
        }
        Ok(())
    }
}

impl fmt::Debug for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Permanently identifies one proposal. If a duplicate reaches the log, it is recognised by this id and gets
/// the verdict of the original.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProposalId {
    pub slot: Slot,
    pub epoch: BootEpoch,
    pub room: Room,
    /// Counts the node's proposals to this room since the node started. Begins at 1.
    pub counter: u64,
}

impl ProposalId {
    /// The `counter` value for operations proposed by a room itself on the leader. These operations are not
    /// recorded in the duplicate table.
    pub const UNNAMED: u64 = 0;
}

impl fmt::Display for ProposalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:x}-{}", self.slot.get(), self.epoch.0, self.counter)?;
        if self.room == Room::Store { Ok(()) } else { write!(f, "-{}", self.room) }
    }
}
