//! The second rule of the law of locks: if two transactions have held conflicting locks at the same time, at most one commits.
//!
//! It knows only what clients have sent and were answered. A lock is held from its statement's answer until the last request of
//! its transaction that has succeeded. An autocommit statement holds its locks at some moment of its request.
//! Why it must hold, under any fault: the log refuses a transaction if a conflicting lock has committed since it took its own.
//! The caller leaves out the rest of a gap. A transaction without a [firm](Grant::is_firm) lock counts as the earlier one.

use plait_base::Slot;
use plait_store::conflicts::LockMode;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

pub const ALL_VALUES: RangeInclusive<i64> = i64::MIN..=i64::MAX;

/// Something whose values can be locked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Space {
    Table(usize),
    /// A table and one of its unique columns. The primary key stands for the rows.
    Unique(usize, usize),
    /// A table and another column. Its locks conflict only if one of them is a gap's.
    Column(usize, usize),
    Names,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    pub space: Space,
    pub values: RangeInclusive<i64>,
    pub mode: LockMode,
}

impl Lock {
    pub fn one(space: Space, value: i64, mode: LockMode) -> Lock {
        Lock { space, values: value..=value, mode }
    }

    pub fn table(table: usize, mode: LockMode) -> Lock {
        Lock { space: Space::Table(table), values: ALL_VALUES, mode }
    }

    pub fn conflicts(&self, other: &Lock) -> bool {
        let first = *self.values.start().max(other.values.start());
        let overlaps = self.space == other.space && first <= *self.values.end().min(other.values.end());
        let has_gap = self.mode == LockMode::Gap || other.mode == LockMode::Gap;

        overlaps && (has_gap || !matches!(self.space, Space::Column(..))) && !self.mode.allows(other.mode)
    }
}

/// The locks that an answer proves.
#[derive(Debug, Default)]
pub struct Grant {
    pub locks: Vec<Lock>,
    /// Locks that the statement has had unless another node has changed the rows meanwhile. They count only between commits.
    pub likely: Vec<Lock>,
    /// True if the statement has changed a row, or has locked one exclusively.
    pub is_firm: bool,
}

#[derive(Debug, Clone)]
struct Held {
    grant: Arc<Grant>,
    since: u64,
}

#[derive(Debug, Clone)]
struct Holder {
    connection: u64,
    slot: Slot,
    held: Vec<Held>,
    until: u64,
    has_committed: bool,
}

#[derive(Debug)]
struct Session {
    transaction: Holder,
    /// The locks of names and tables, which outlast a transaction.
    own: Vec<Held>,
    /// The arrivals of the transaction's first request, and of the present one.
    began: u64,
    asked: u64,
}

#[derive(Debug, Default)]
pub struct Law {
    /// True if two sessions of one node must never hold conflicting locks, whether they commit or not.
    pub are_waits_certain: bool,
    /// True if an ALTER or TRUNCATE may replace a table. That waits for no lock, and ends those of a node.
    pub are_tables_replaced: bool,
    /// Counts the requests and the answers.
    now: u64,
    sessions: BTreeMap<u64, Session>,
    /// The transactions that may overlap one that is open.
    ended: Vec<Holder>,
}

/// The first conflict among the locks that two transactions had at the same time.
fn clash<'a>(a: &'a Holder, b: &'a Holder) -> Option<(&'a Lock, &'a Lock)> {
    let counts_likely = a.takes_part() && b.takes_part();
    let during = |own: &'a Holder, other: &'a Holder| {
        let grants = own.held.iter().filter(move |it| it.since < other.until).map(|it| &it.grant);
        grants.flat_map(move |it| it.locks.iter().chain(it.likely.iter().filter(move |_| counts_likely)))
    };

    let mut pairs = during(a, b).flat_map(|first| during(b, a).map(move |second| (first, second)));
    pairs.find(|(first, second)| a.connection != b.connection && first.conflicts(second))
}

impl Holder {
    fn takes_part(&self) -> bool {
        self.has_committed && self.held.iter().any(|held| held.grant.is_firm)
    }
}

impl Law {
    /// Notes that a request has reached its node.
    pub fn asked(&mut self, connection: u64, slot: Slot) {
        self.now += 1;
        let transaction = Holder { connection, slot, held: Vec::new(), until: 0, has_committed: false };
        let new = Session { transaction, own: Vec::new(), began: self.now, asked: 0 };
        self.sessions.entry(connection).or_insert(new).asked = self.now;
    }

    fn hold(&mut self, connection: u64, grant: Grant) -> (&mut Session, Held) {
        self.now += 1;
        let session = self.sessions.get_mut(&connection).expect("it has asked");
        session.transaction.until = session.asked;
        (session, Held { grant: grant.into(), since: self.now })
    }

    /// Notes an answer after which the transaction still has all its locks, and these too.
    pub fn granted(&mut self, connection: u64, grant: Grant) {
        let (session, held) = self.hold(connection, grant);
        session.transaction.held.push(held);
    }

    /// Notes a lock of a name or a table. Each transaction of the session has it, until it is [released](Law::released).
    pub fn locked(&mut self, connection: u64, lock: Lock) {
        let is_firm = lock.mode.is_of_table();
        let (session, held) = self.hold(connection, Grant { locks: vec![lock], is_firm, ..Grant::default() });
        session.own.push(held);
    }

    pub fn released(&mut self, connection: u64, is_released: impl Fn(&Lock) -> bool) {
        if let Some(session) = self.sessions.get_mut(&connection) {
            session.own.retain(|held| !held.grant.locks.iter().any(&is_released));
        }
    }

    /// Forgets the locks of a transaction that may have given some of them up.
    pub fn forget(&mut self, connection: u64) {
        self.sessions.get_mut(&connection).into_iter().for_each(|it| it.transaction.held.clear());
    }

    /// Ends a transaction, and compares it with those that have ended before.
    pub fn ended(&mut self, connection: u64, has_committed: bool) -> Result<(), String> {
        let Some(session) = self.sessions.get_mut(&connection) else { return Ok(()) };
        let mut held = std::mem::take(&mut session.transaction.held);
        // A locked table takes part by itself, and does not make the transaction's other locks firm.
        let (tables, names): (Vec<Held>, _) = session.own.iter().cloned().partition(|it| it.grant.is_firm);
        held.extend(names);
        let until = if has_committed { session.asked } else { session.transaction.until };
        let holders = [held, tables].map(|held| Holder { held, until, has_committed, ..session.transaction });
        if session.own.is_empty() {
            session.began = self.now;
        }

        let found =
            self.ended.iter().try_for_each(|other| holders.iter().try_for_each(|it| self.compare(it, other)));
        self.ended.extend(holders);

        let oldest = self.sessions.values().map(|it| it.began).min().unwrap_or(self.now);
        self.ended.retain(|it| !it.held.is_empty() && it.until >= oldest);
        found
    }

    pub fn closed(&mut self, connection: u64) -> Result<(), String> {
        let found = self.ended(connection, false);
        self.sessions.remove(&connection);
        found
    }

    fn compare(&self, a: &Holder, b: &Holder) -> Result<(), String> {
        let check = |how: &str| match clash(a, b) {
            Some((first, second)) => Err(format!(
                "connection {} on {} has held {first:?} while connection {} on {} has held {second:?}{how}",
                a.connection, a.slot, b.connection, b.slot
            )),
            None => Ok(()),
        };

        let is_local = a.slot == b.slot && !self.are_tables_replaced;
        if a.takes_part() && b.takes_part() || is_local && a.has_committed && b.has_committed {
            check(", and both have committed")?;
        }
        if is_local && self.are_waits_certain {
            check("")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets two connections lock one row at the same time, and then commit.
    fn overlap(modes: [LockMode; 2], slots: [usize; 2], is_firm: bool) -> Result<(), String> {
        let mut law = Law::default();
        for at in 0..2 {
            let locks = vec![Lock::one(Space::Unique(0, 0), 5, modes[at])];
            law.asked(at as u64, Slot::ALL[slots[at]]);
            law.granted(at as u64, Grant { locks, is_firm: is_firm || at == 0, ..Grant::default() });
        }

        (0..2).try_for_each(|at| {
            law.asked(at as u64, Slot::ALL[slots[at]]);
            law.ended(at as u64, true)
        })
    }

    #[test]
    fn two_commits_break_it_unless_an_exception_applies() {
        use LockMode::{Exclusive, Parent, Shared, Update};
        assert!(overlap([Exclusive, Shared], [0, 1], true).is_err());
        assert!(overlap([Exclusive, Shared], [0, 0], false).is_err());
        assert_eq!(overlap([Exclusive, Shared], [0, 1], false), Ok(()));
        assert!(overlap([Update, Parent], [0, 1], true).is_err());
        assert_eq!(overlap([Shared, Shared], [0, 0], true), Ok(()));
    }
}
