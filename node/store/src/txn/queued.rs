//! The rows for which a statement asks the cluster's queues, so that transactions of other nodes wait instead of conflicting.
//!
//! Invariant: the lists may be incomplete. Certification does not depend on them.

use crate::conflicts::LockMode;
use crate::table::TableId;
use crate::txn::Txn;
use plait_base::rare;

/// Maximum number of rows for which one statement asks.
const ROWS_MAX: usize = 1_000;
/// A write that leaves more rows unchanged is hardly meant as a lock.
const UNCHANGED_MAX: usize = 16;

pub type QueuedRow = (TableId, Vec<u8>, LockMode);

#[derive(Debug, Default)]
pub(super) struct QueuedRows {
    /// The rows that the statement has read `FOR UPDATE`, and with `lists_all` those that it has locked in another way.
    locked: Vec<QueuedRow>,
    lists_all: bool,
    /// The rows that it has updated to the values that they had.
    unchanged: Vec<QueuedRow>,
}

impl QueuedRows {
    pub fn clear(&mut self) {
        self.locked.clear();
        self.unchanged.clear();
    }

    pub fn wants(&self, mode: LockMode) -> bool {
        self.lists_all || mode == LockMode::Exclusive
    }

    pub fn lock(&mut self, table: TableId, key: &[u8], mode: LockMode) {
        if self.wants(mode) && self.locked.len() < rare::size("queued rows", ROWS_MAX) {
            self.locked.push((table, key.to_vec(), mode));
        }
    }

    /// Takes back the last row, if it is this one.
    pub fn unlock(&mut self, table: TableId, key: &[u8]) {
        self.locked.pop_if(|last| (last.0, &*last.1) == (table, key));
    }

    pub fn leave_unchanged(&mut self, table: TableId, key: &[u8]) {
        if self.unchanged.len() <= UNCHANGED_MAX {
            self.unchanged.push((table, key.to_vec(), LockMode::Update));
        }
    }

    pub fn has_for_update(&self) -> bool {
        self.locked.iter().any(|(.., mode)| *mode == LockMode::Exclusive)
    }
}

impl Txn {
    /// Chooses whether [`queued_rows`](Txn::queued_rows) can have all locked rows of some tables.
    pub fn list_all_rows(&mut self, lists_all: bool) {
        self.queued.lists_all = lists_all;
    }

    /// The rows that the current statement has locked on purpose: with `FOR UPDATE`, or with a small write that changes
    /// nothing. In the tables that are `is_queued`, also the rows that it has locked in any other way.
    pub fn queued_rows(&self, is_queued: impl Fn(TableId) -> bool) -> Vec<QueuedRow> {
        let QueuedRows { locked, unchanged, .. } = &self.queued;
        let is_meant = !self.has_touched() && unchanged.len() <= rare::size("unchanged rows", UNCHANGED_MAX);

        let locked =
            locked.iter().filter(|(table, _, mode)| *mode == LockMode::Exclusive || is_queued(*table));
        locked.chain(unchanged.iter().filter(|_| is_meant)).cloned().collect()
    }
}
