//! Remembers the locks of a node's newest deadlock, and puts them into words.

use super::{Needed, RowLockTable};
use plait_store::key::{self, Key};
use plait_store::txn::locks::KeySpace;
use plait_store::{LockMode, Store, names};

/// One wait of a cycle.
#[derive(Debug)]
pub(super) struct Link {
    connection: i64,
    space: KeySpace,
    key: Key,
    wanted: LockMode,
    /// The lock of the next session in the cycle. `None` if that one only stands in line before this one.
    held: Option<LockMode>,
}

/// One wait of a deadlock. It is for the session of the next wait, and the last one is for that of the first.
#[derive(Debug)]
pub struct DeadlockWait {
    /// The answer of `CONNECTION_ID()` in the session that waits.
    pub connection: i64,
    /// As in "for an exclusive lock on row 2 of account".
    pub wanted: String,
    /// As in "holds a shared lock on it".
    pub held: &'static str,
}

fn wanted_text(link: &Link, store: &Store) -> String {
    let (table, index) = link.space;
    let name = store.name_of(table).unwrap_or_default();
    let index = index.and_then(|at| store.table(name, store.applied())?.def.indexes.get(at));
    let (name, key) = (names::dotted(name.to_owned()), key::show(&link.key));

    let place = match index {
        _ if link.wanted.is_of_table() => format!("the table {name}"),
        Some(index) => format!("entry {key} in the index {} of {name}", index.name),
        None => format!("row {key} of {name}"),
    };
    match link.wanted {
        LockMode::Insert => format!("to insert {place}"),
        mode if mode.letter().ends_with('X') => format!("for an exclusive lock on {place}"),
        _ => format!("for a shared lock on {place}"),
    }
}

fn held_text(held: Option<LockMode>) -> &'static str {
    match held {
        None => "stands in line for it first",
        Some(LockMode::Gap) => "has locked that gap",
        Some(LockMode::Insert) => "has inserted it",
        Some(LockMode::Parent) => "holds a shared lock on it for a foreign key",
        Some(mode) if mode.letter().ends_with('X') => "holds an exclusive lock on it",
        Some(_) => "holds a shared lock on it",
    }
}

impl RowLockTable {
    /// The position of a session that InnoDB might choose in place of the `usual` victim.
    ///
    /// InnoDB adds a transaction's kinds of locks to its rows. Their number is only estimated here, so a session is safe if it is
    /// clearly heavier, or if both numbers are equal.
    pub(super) fn other_victim(&self, cycle: &[u64], usual: usize) -> Option<usize> {
        const MARGIN: u64 = 2;
        let measure = |at: usize| {
            let rows = self.transactions.get(&cycle[at]).map_or(0, |it| it.rows_written);
            [rows, self.granted.kinds(cycle[at]).len() as u64]
        };
        let weight = |at: usize| measure(at).iter().sum::<u64>();
        let is_near = |at: &usize| measure(*at) != measure(usual) && weight(*at) < weight(usual) + MARGIN;
        (0..cycle.len()).filter(is_near).min_by_key(|at| weight(*at))
    }

    /// Returns whether InnoDB would surely choose this victim: each other session has its kinds of locks and at least as many
    /// rows, or so many more rows that the locks don't matter.
    pub(super) fn is_victim_sure(&self, cycle: &[u64], victim: u64) -> bool {
        let rows = |session: u64| self.transactions.get(&session).map_or(0, |it| it.rows_written);
        let (own_rows, own_kinds) = (rows(victim), self.granted.kinds(victim));

        cycle.iter().all(|other| {
            rows(*other) > own_rows + own_kinds.len() as u64
                || rows(*other) >= own_rows && self.granted.kinds(*other) == own_kinds
        })
    }

    /// `cycle` begins with the victim. Each of its sessions waits for a key.
    pub(super) fn note_deadlock(&mut self, cycle: &[u64]) {
        let link = |(session, next): (&u64, &u64)| {
            let Needed { space, ref key, mode } = self.waiting[session].needed;
            let mut holders = self.granted.against(*session, space, key, mode);
            Link {
                connection: self.transactions.get(session).map_or(0, |it| it.connection),
                space,
                key: key.clone(),
                wanted: mode,
                held: holders.find(|(holder, _)| holder == next).map(|(_, held)| held),
            }
        };
        self.latest_deadlock = cycle.iter().zip(cycle.iter().cycle().skip(1)).map(link).collect();
    }

    /// The waits of the newest deadlock, beginning with that of its victim.
    pub fn latest_deadlock(&self, store: &Store) -> Vec<DeadlockWait> {
        let describe = |link: &Link| DeadlockWait {
            connection: link.connection,
            wanted: wanted_text(link, store),
            held: held_text(link.held),
        };
        self.latest_deadlock.iter().map(describe).collect()
    }
}
