//! The transactions and lock waits of a node, as an operator sees them.

use super::{Needed, RowLockTable, State};
use plait_base::Wall;
use plait_store::key::Key;
use plait_store::txn::locks::KeySpace;
use plait_store::{Isolation, LockMode, Txn};
use std::time::Duration;

/// Maximum length of the text that is kept of a statement, in characters. InnoDB has the same limit.
const QUERY_CHARS_MAX: usize = 1_024;

/// Counts the waits for locks of this node's transactions, since the node's start.
#[derive(Debug, Default, Clone, Copy)]
pub struct LockCounters {
    pub current_waits: u64,
    pub waits: u64,
    pub deadlocks: u64,
    /// The sum and the maximum of the waits that have ended.
    pub time: Duration,
    pub time_max: Duration,
}

impl LockCounters {
    /// The rows for `SHOW STATUS`. Times are in milliseconds.
    pub fn rows(self) -> [(String, String); 6] {
        let millis = |time: Duration| time.as_millis() as u64;
        let rows = [
            ("Innodb_deadlocks", self.deadlocks),
            ("Innodb_row_lock_current_waits", self.current_waits),
            ("Innodb_row_lock_time", millis(self.time)),
            ("Innodb_row_lock_time_avg", millis(self.time) / self.waits.max(1)),
            ("Innodb_row_lock_time_max", millis(self.time_max)),
            ("Innodb_row_lock_waits", self.waits),
        ];
        rows.map(|(name, value)| (name.to_owned(), value.to_string()))
    }
}

/// A transaction that has run a statement.
#[derive(Debug)]
pub(crate) struct Transaction {
    /// Its number on this node.
    pub id: u64,
    pub started: Wall,
    /// The answer of `CONNECTION_ID()` in its session.
    pub connection: i64,
    pub isolation: Isolation,
    pub is_read_only: bool,
    pub checks_foreign_keys: bool,
    pub rows_written: u64,
    pub memory_bytes: u64,
    /// Number of the rows that it has locked by scans of primary keys. A row counts once for each scan.
    pub rows_scanned: u64,
    /// The beginning of its request, while that waits or runs for longer than one time slice.
    pub query: Option<String>,
}

impl Transaction {
    /// Takes over the state of the store's transaction.
    pub fn follow(&mut self, txn: &Txn) {
        (self.isolation, self.checks_foreign_keys) = (txn.isolation(), txn.foreign_checks);
        (self.rows_scanned, self.memory_bytes) = (txn.rows_in_runs(), txn.memory_bytes());
        self.rows_written = txn.written().map(|(_, rows)| rows).sum();
    }

    pub fn runs(&mut self, request: &str) {
        if self.query.is_none() && !request.is_empty() {
            self.query = Some(request.chars().take(QUERY_CHARS_MAX).collect());
        }
    }
}

/// A session's wait for a lock.
pub(crate) struct Wait<'a> {
    pub space: KeySpace,
    pub key: &'a Key,
    pub mode: LockMode,
    pub since: Wall,
    /// The transactions that hold the key or stand in line before it, each with its mode.
    pub blockers: Vec<(&'a Transaction, LockMode)>,
}

impl RowLockTable {
    /// The session's transaction. It is listed from now on, until its locks are released.
    pub(crate) fn enter(&mut self, session: u64, now: Wall) -> &mut Transaction {
        self.transactions.entry(session).or_insert_with(|| {
            self.last_transaction += 1;
            Transaction {
                id: self.last_transaction,
                started: now,
                connection: 0,
                isolation: Isolation::default(),
                is_read_only: false,
                checks_foreign_keys: true,
                rows_written: 0,
                memory_bytes: 0,
                rows_scanned: 0,
                query: None,
            }
        })
    }

    pub fn counters(&self) -> LockCounters {
        self.counters
    }

    /// Counts the time of a session's wait for a lock of this node, which ends now. Any other wait is ignored.
    pub(crate) fn count_wait(&mut self, session: u64, now: Wall) {
        let Some(waiter) = self.waiting.get_mut(&session) else { return };
        let micros = now.0.saturating_sub(std::mem::replace(&mut waiter.since, Wall(i64::MAX)).0);
        let time = Duration::from_micros(micros.max(0) as u64);
        self.counters.time += time;
        self.counters.time_max = self.counters.time_max.max(time);
    }

    /// All transactions, by their sessions.
    pub(crate) fn transactions(&self) -> impl Iterator<Item = (u64, &Transaction)> {
        self.transactions.iter().map(|(session, transaction)| (*session, transaction))
    }

    /// The numbers of a session's locks, and of the rows that they cover.
    pub(crate) fn locks_of(&self, session: u64) -> (u64, u64) {
        let (locks, rows) = self.granted.count(session);
        (locks as u64, rows as u64 + self.transactions.get(&session).map_or(0, |it| it.rows_scanned))
    }

    pub(crate) fn wait_of(&self, session: u64) -> Option<Wait<'_>> {
        let waiter = self.waiting.get(&session).filter(|it| it.state == State::Waiting)?;
        let Needed { space, ref key, mode } = waiter.needed;
        let ahead =
            self.ahead(session, space, key, mode).map(|other| (other, self.waiting[&other].needed.mode));
        let mut all: Vec<_> = self.granted.against(session, space, key, mode).chain(ahead).collect();
        all.sort_by_key(|(other, mode)| (*other, !mode.is_exclusive()));
        all.dedup_by_key(|(other, _)| *other);
        let blockers =
            all.into_iter().filter_map(|(other, mode)| Some((self.transactions.get(&other)?, mode)));
        Some(Wait { space, key, mode, since: waiter.since, blockers: blockers.collect() })
    }
}
