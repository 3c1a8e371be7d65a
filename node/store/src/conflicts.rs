//! The one table of conflicts between locks.
//!
//! The node's lock table, certification and the simulator's invariant all read it, and a test compares it with the manual's.
//! Source: Gray, Lorie, Putzolu, Traiger, "Granularity of Locks and Degrees of Consistency in a Shared Data Base", 1976.

use plait_base::{Reader, Slot, codec};

/// The numbers are part of the log and of the stored marks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMode {
    Shared = 1,
    /// `FOR UPDATE`, and a delete of a row that may have children.
    Exclusive = 2,
    /// Keeps new keys out of a range that was searched.
    Gap = 3,
    /// A write's lock on a row whose key stays.
    Update = 4,
    /// A foreign key's shared lock on the key that it refers to. From rules 7 on, a write-set names it as `Shared`.
    Parent = 5,
    /// The lock on a key that enters an index, or leaves it.
    Insert = 6,
    /// The lock of an addition that goes into the log as a statement. Several additions can have it at once.
    Adding = 7,
    /// The locks on a table that go with any lock on its keys.
    IntentionShared = 8,
    IntentionExclusive = 9,
    /// `LOCK TABLES`.
    TableRead = 10,
    TableWrite = 11,
    /// The mark of a search that this node has not answered. It refuses that node's earlier exclusive locks, and no others.
    FenceN1 = 12,
    FenceN2 = 13,
    FenceN3 = 14,
}

const FENCES: [LockMode; 3] = [LockMode::FenceN1, LockMode::FenceN2, LockMode::FenceN3];

const X: bool = true;
const O: bool = false;

/// Rows and columns are in the order of [`LockMode`].
#[rustfmt::skip]
const CONFLICTS: [[bool; 11]; 11] = [
    [O, X, O, X, O, X, X, O, O, O, O], // Shared
    [X, X, O, X, X, X, X, O, O, O, O], // Exclusive
    [O, O, O, O, O, X, O, O, O, O, O], // Gap
    [X, X, O, X, X, X, X, O, O, O, O], // Update
    [O, X, O, X, O, X, X, O, O, O, O], // Parent
    [X, X, X, X, X, X, X, O, O, O, O], // Insert
    [X, X, O, X, X, X, O, O, O, O, O], // Adding
    [O, O, O, O, O, O, O, O, O, O, X], // IntentionShared
    [O, O, O, O, O, O, O, O, O, X, X], // IntentionExclusive
    [O, O, O, O, O, O, O, O, X, O, X], // TableRead
    [O, O, O, O, O, O, O, X, X, X, X], // TableWrite
];

impl LockMode {
    /// All modes that a transaction can hold. Certification looks for marks in this order, and its
    /// verdict names the first one that it finds.
    pub const ALL: [LockMode; 11] = [
        LockMode::Exclusive,
        LockMode::Shared,
        LockMode::Gap,
        LockMode::Update,
        LockMode::Parent,
        LockMode::Insert,
        LockMode::Adding,
        LockMode::IntentionShared,
        LockMode::IntentionExclusive,
        LockMode::TableRead,
        LockMode::TableWrite,
    ];

    pub fn decode(r: &mut Reader<'_>) -> Result<LockMode, codec::Error> {
        let tag = r.u8()?;
        let mode = LockMode::ALL.into_iter().chain(FENCES).find(|mode| *mode as u8 == tag);
        mode.ok_or(codec::Error::Tag { what: "a kind of lock", tag: tag.into() })
    }

    pub fn fence(slot: Slot) -> LockMode {
        FENCES[slot.at()]
    }

    pub fn is_fence(self) -> bool {
        FENCES.contains(&self)
    }

    /// Returns whether two transactions can hold the same key in these modes.
    pub fn allows(self, other: LockMode) -> bool {
        self.is_fence() || other.is_fence() || !CONFLICTS[self as usize - 1][other as usize - 1]
    }

    /// The modes whose marks refuse this lock of a transaction of the node `origin`. `None` stands for any node.
    pub fn rivals(self, origin: Option<Slot>) -> impl Iterator<Item = LockMode> {
        use LockMode::{Adding, Parent, Update};
        // Only logs of older rules name `Parent`, and there it has let the row's other columns change.
        let has_passed =
            move |other| matches!((self, other), (Parent, Update | Adding) | (Update | Adding, Parent));
        let held = LockMode::ALL.into_iter().filter(move |other| !self.allows(*other) && !has_passed(*other));

        let fenced = Slot::ALL
            .into_iter()
            .filter(move |slot| self.is_exclusive() && origin.is_none_or(|it| it == *slot));
        held.chain(fenced.map(LockMode::fence))
    }

    /// Returns whether its holder needs no further lock in the mode `other`.
    pub fn covers(self, other: LockMode) -> bool {
        LockMode::ALL.into_iter().all(|third| !self.allows(third) || other.allows(third))
    }

    /// Returns whether a row that is locked in this mode may be changed.
    pub fn is_exclusive(self) -> bool {
        !self.allows(LockMode::Shared)
    }

    /// Returns whether it locks a whole table, and not keys.
    pub fn is_of_table(self) -> bool {
        !self.allows(LockMode::TableWrite)
    }

    /// The name of InnoDB's mode that is closest to it.
    pub fn letter(self) -> &'static str {
        match self {
            LockMode::Shared | LockMode::Parent | LockMode::TableRead => "S",
            LockMode::Gap => "X,GAP",
            LockMode::IntentionShared => "IS",
            LockMode::IntentionExclusive => "IX",
            _ => "X",
        }
    }

    /// The lock on the table that a statement needs if it locks keys in this mode.
    pub fn intention(self) -> LockMode {
        if self.is_exclusive() { LockMode::IntentionExclusive } else { LockMode::IntentionShared }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_symmetric() {
        for (a, b) in LockMode::ALL.into_iter().flat_map(|a| LockMode::ALL.map(|b| (a, b))) {
            assert_eq!(a.allows(b), b.allows(a), "{a:?} and {b:?}");
        }
    }

    #[test]
    fn a_foreign_key_and_an_update_have_the_conflicts_of_the_modes_in_the_manual() {
        use LockMode::*;
        for (mode, listed) in [(Parent, Shared), (Update, Exclusive)] {
            assert!(mode.covers(listed) && listed.covers(mode), "{mode:?}");
        }
    }

    #[test]
    fn the_manual_has_the_same_table() {
        use LockMode::*;
        let modes = [Gap, Shared, Exclusive, Insert, TableRead, TableWrite];
        let manual = include_str!("../../../docs/reference/transactions.md");
        let rows: Vec<&str> =
            manual.lines().skip_while(|line| !line.starts_with("| gap |")).take(modes.len()).collect();
        assert_eq!(rows.len(), modes.len());

        // A lock on keys meets that of a table through its intention lock.
        let beside = |mode: LockMode, other: LockMode| {
            if other.is_of_table() && !mode.is_of_table() { mode.intention() } else { mode }
        };
        for (a, row) in modes.into_iter().zip(rows) {
            let cells: Vec<&str> = row.split('|').skip(3).take(modes.len()).map(str::trim).collect();
            let expected = modes.map(|b| if beside(a, b).allows(beside(b, a)) { "" } else { "×" });
            assert_eq!(cells, expected, "{a:?}");
        }
    }
}
