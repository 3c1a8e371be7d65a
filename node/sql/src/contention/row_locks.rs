//! Row locks between the transactions of one node. If another transaction has written a row, a transaction
//! waits for that row instead of failing with a conflict at commit.
//!
//! Invariant: row locks are only an optimization. Certification ignores them, and other nodes know only
//! those of `FOR UPDATE` (`row_queues`).
//! A lock is taken at the end of the statement that wrote the row (or read it `FOR UPDATE`), and is held
//! until the transaction ends. A request that would cause a deadlock is refused at once.
//! Not here: restarting statements (`retry`), waking sessions (replica).

use super::row_queues::{Letter, Member};
use plait_base::{Mono, Seqno};
use plait_store::key::Key;
use plait_store::zoo::Bug;
use plait_store::{Store, TableId, zoo};
use std::collections::{BTreeMap, VecDeque};

pub(super) type Place = (TableId, Key);

/// Maximum number of locks that one transaction holds, or that one statement requests. Default 4,096.
/// Conflicts on further rows are found at the commit.
pub(crate) const HELD_MAX: usize = 4_096;

/// The row locks of a node, with their holders and waiters. Sessions are identified by number.
#[derive(Debug, Default)]
pub struct RowLockTable {
    lines: BTreeMap<Place, Line>,
    held: BTreeMap<u64, Vec<Place>>,
    waiting: BTreeMap<u64, Place>,
    /// Sessions that wait for something other than a row.
    awaiting: BTreeMap<u64, Awaited>,
    /// Sessions that can continue.
    called: Vec<u64>,
    /// This node's part in the queues of the whole cluster.
    pub cluster: Member,
}

/// An event that a session waits for. It may originate on any node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Awaited {
    /// A named lock is taken or released after position `changed`.
    Lock { changed: Seqno },
    /// The operation at this position is applied.
    Position(Seqno),
    /// The table's lock with this name is released.
    Table(String),
    /// That has happened, and the session has not run since.
    FreeTable,
}

#[derive(Debug)]
struct Line {
    holder: u64,
    next: VecDeque<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowLock {
    Held,
    /// The session waits for the lock.
    Waits,
    /// The request is refused, because it would complete a cycle of waiting transactions.
    Deadlock,
}

impl RowLockTable {
    /// Requests a lock. The session must not already be waiting for another lock.
    pub(crate) fn ask(&mut self, me: u64, table: TableId, key: &[u8]) -> RowLock {
        let place = (table, Key::from(key));
        let Some(line) = self.lines.get_mut(&place) else {
            let held = self.held.entry(me).or_default();
            if held.len() >= HELD_MAX {
                return RowLock::Held;
            }
            held.push(place.clone());
            self.lines.insert(place, Line { holder: me, next: VecDeque::new() });
            return RowLock::Held;
        };
        if line.holder == me {
            return RowLock::Held;
        }
        let mut other = line.holder;
        while let Some(place) = self.waiting.get(&other) {
            other = self.lines[place].holder;
            if other == me {
                return RowLock::Deadlock;
            }
        }
        self.lines.get_mut(&place).expect("it was there a moment ago").next.push_back(me);
        self.waiting.insert(me, place);
        RowLock::Waits
    }

    /// True if another transaction is known to hold this row: one of this node, or one that the leader has named.
    pub(crate) fn is_taken(&self, me: u64, table: TableId, key: &[u8]) -> bool {
        self.lines.get(&(table, Key::from(key))).is_some_and(|line| line.holder != me)
            || self.cluster.is_taken(me, table, key)
    }

    pub(crate) fn waits(&self, session: u64) -> bool {
        self.waiting.contains_key(&session)
    }

    pub(crate) fn awaits_table(&self, session: u64) -> bool {
        matches!(self.awaiting.get(&session), Some(Awaited::Table(_)))
    }

    /// True, once, if the table that the session has waited for is free.
    pub(crate) fn take_table(&mut self, session: u64) -> bool {
        self.awaiting.get(&session) == Some(&Awaited::FreeTable) && self.awaiting.remove(&session).is_some()
    }

    /// At a tick: repeats this node's requests to the cluster's queues, and tells the leader that its transactions live.
    pub fn tick(&mut self, now: Mono) {
        let (waiting, lines) = (&self.waiting, &self.lines);
        self.cluster.tick(now, |session| waiting.get(&session).map(|place| lines[place].holder));
    }

    /// Takes the messages for the leader. `applied` is this node's published position.
    pub fn letters(&mut self, applied: Seqno) -> Vec<Letter> {
        self.cluster.letters(applied)
    }

    pub(crate) fn wait_for(&mut self, session: u64, what: Awaited) {
        self.awaiting.insert(session, what);
    }

    /// Wakes the sessions whose event has occurred. Called after operations were applied.
    pub fn applied(&mut self, store: &Store) {
        self.cluster.applied(store.applied());
        if self.awaiting.is_empty() {
            return;
        }
        let (applied, locks_changed) = (store.applied(), store.named_locks_changed());
        let called = &mut self.called;
        self.awaiting.retain(|session, what| {
            let over = match what {
                Awaited::Lock { changed } => locks_changed > *changed,
                Awaited::Position(seqno) => applied >= *seqno,
                Awaited::Table(name) if store.named_lock_row(name).is_none() => {
                    *what = Awaited::FreeTable;
                    called.push(*session);
                    false
                }
                Awaited::Table(_) | Awaited::FreeTable => false,
            };
            if over {
                called.push(*session);
            }
            !over
        });
    }

    /// Ends a session's wait.
    pub(crate) fn leave(&mut self, session: u64) {
        self.awaiting.remove(&session);
        self.cluster.leave(session);
        if let Some(place) = self.waiting.remove(&session) {
            let line = self.lines.get_mut(&place).expect("who waits stands in a line");
            line.next.retain(|other| *other != session);
        }
    }

    /// Releases a session's locks when its transaction has ended. Each lock is granted to the next waiting
    /// session.
    pub fn release(&mut self, session: u64) {
        self.cluster.release(session);
        self.leave(session);
        for place in self.held.remove(&session).unwrap_or_default() {
            let line = self.lines.get_mut(&place).expect("who holds a key has its line");
            match line.next.pop_front() {
                None => drop(self.lines.remove(&place)),
                Some(next) => {
                    line.holder = next;
                    self.waiting.remove(&next);
                    self.held.entry(next).or_default().push(place);
                    if !zoo::on(Bug::WaiterForgotten) {
                        self.called.push(next);
                    }
                }
            }
        }
    }

    /// Returns the sessions that have been woken since the last call.
    pub fn called(&mut self) -> Vec<u64> {
        self.called.append(&mut self.cluster.called);
        std::mem::take(&mut self.called)
    }

    /// Removes all locks and waiting sessions.
    pub fn clear(&mut self) {
        self.cluster.clear();
        *self = RowLockTable { cluster: std::mem::take(&mut self.cluster), ..RowLockTable::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const T: TableId = TableId(1);

    #[test]
    fn each_in_turn() {
        crate::tests::plant();
        let mut queues = RowLockTable::default();
        assert_eq!(queues.ask(1, T, b"a"), RowLock::Held);
        assert_eq!(queues.ask(1, T, b"a"), RowLock::Held);
        assert_eq!(queues.ask(2, T, b"b"), RowLock::Held);
        assert_eq!(queues.ask(2, T, b"a"), RowLock::Waits);
        assert_eq!(queues.ask(3, T, b"a"), RowLock::Waits);
        queues.release(1);
        assert_eq!(queues.called(), [2]);
        assert!(!queues.waits(2) && queues.waits(3));
        queues.release(2);
        assert_eq!(queues.called(), [3]);
        queues.release(3);
        assert!(queues.lines.is_empty() && queues.held.is_empty() && queues.called().is_empty());
    }

    #[test]
    fn lines_are_kept_for_so_many_keys() {
        let mut queues = RowLockTable::default();
        (0..HELD_MAX + 1).for_each(|key| assert_eq!(queues.ask(1, T, &key.to_be_bytes()), RowLock::Held));
        assert_eq!(queues.ask(2, T, &0_usize.to_be_bytes()), RowLock::Waits);
        assert_eq!(queues.ask(3, T, &HELD_MAX.to_be_bytes()), RowLock::Held);
        queues.release(1);
        assert_eq!(queues.called(), [2]);
    }

    #[test]
    fn nobody_waits_for_himself() {
        let mut queues = RowLockTable::default();
        for (session, key) in [(1, b"a"), (2, b"b"), (3, b"c")] {
            assert_eq!(queues.ask(session, T, key), RowLock::Held);
        }
        assert_eq!(queues.ask(1, T, b"b"), RowLock::Waits);
        assert_eq!(queues.ask(2, T, b"c"), RowLock::Waits);
        assert_eq!(queues.ask(3, T, b"a"), RowLock::Deadlock);
        queues.release(3);
        assert_eq!(queues.called(), [2]);
    }

    #[test]
    fn who_leaves_the_line_is_not_called() {
        let mut queues = RowLockTable::default();
        queues.ask(1, T, b"a");
        queues.ask(2, T, b"a");
        queues.ask(3, T, b"a");
        queues.leave(2);
        queues.release(1);
        assert_eq!(queues.called(), [3]);
        assert!(!queues.waits(3));
    }
}
