//! Lists the keys that a transaction reads and locks, for a caller that must know which statements depend on each other.
//!
//! Invariant: the list may have more keys than a statement's result depends on, but never fewer. The exception is a further
//! lock on a row that an earlier statement has locked exclusively: no other transaction can tell when that is taken.

use crate::conflicts::LockMode;
use crate::key;
use crate::txn::locks::{KeyRange, KeySpace, Wanted};
use crate::txn::{Scan, Txn};

/// Only so many of a transaction's locks are remembered, because each access is compared with them all.
const KEPT_MAX: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessKind {
    /// A read without a lock, which sees the transaction's snapshot.
    Snapshot,
    Shared,
    Exclusive,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    Keys {
        space: KeySpace,
        keys: KeyRange,
        kind: AccessKind,
    },
    /// A function such as `GET_LOCK`.
    NamedLock,
    /// Something else, such as a definition, a table's lock or the clock.
    Everything,
}

/// An exclusive lock on one key, which lasts until the end of its transaction.
type KeptLock = (KeySpace, KeyRange, LockMode);

#[derive(Debug, Default, Clone)]
pub(super) struct AccessList {
    untaken: Vec<Access>,
    of_earlier_statements: Vec<KeptLock>,
    of_statement: Vec<KeptLock>,
}

impl AccessList {
    pub fn begin_statement(&mut self) {
        self.of_earlier_statements.append(&mut self.of_statement);
        self.of_earlier_statements.truncate(KEPT_MAX);
    }

    pub fn undo_statement(&mut self) {
        self.of_statement.clear();
    }

    fn holds(&self, space: KeySpace, keys: &KeyRange, mode: LockMode) -> bool {
        self.of_earlier_statements.iter().any(|it| (it.0, &it.1) == (space, keys) && it.2.covers(mode))
    }
}

/// The keys for which the lock of `key` stands.
fn range_of(space: KeySpace, key: &[u8]) -> KeyRange {
    let end = if space.1.is_none() { key::after } else { key::past };
    KeyRange { from: key.to_vec(), to: Some(end(key)) }
}

impl Txn {
    /// Begins the list, unless it exists.
    pub fn list_accesses(&mut self) {
        self.accesses.get_or_insert_default();
    }

    /// Call this before [`take_requests`](Txn::take_requests).
    pub fn take_accesses(&mut self) -> Vec<Access> {
        let Some(accesses) = &mut self.accesses else { return Vec::new() };
        for request in &self.requests {
            if let Wanted::Key { key, mode: mode @ (LockMode::Exclusive | LockMode::Update), keep: true } =
                &request.wanted
            {
                accesses.of_statement.push((request.space, range_of(request.space, key), *mode));
            }
        }
        std::mem::take(&mut accesses.untaken)
    }

    /// `mode` is `None` for a read without a lock.
    pub(super) fn access(
        &mut self,
        space: KeySpace,
        mode: Option<LockMode>,
        keys: impl FnOnce() -> KeyRange,
    ) {
        let Some(accesses) = &mut self.accesses else { return };
        let keys = keys();
        let kind = match mode {
            None => AccessKind::Snapshot,
            Some(mode) if accesses.holds(space, &keys, mode) => return,
            Some(mode) if mode.is_exclusive() => AccessKind::Exclusive,
            Some(_) => AccessKind::Shared,
        };
        accesses.untaken.push(Access::Keys { space, keys, kind });
    }

    /// Lists a scan's whole range when it begins.
    pub(super) fn access_for_scan(&mut self, scan: &Scan, mode: Option<LockMode>) {
        if scan.last.is_some() {
            return;
        }

        // The index of a FULLTEXT key has no locks, so its search stands for the whole table.
        let (index, from, to) = if scan.is_fulltext() {
            (None, &[][..], None)
        } else {
            (scan.index, &*scan.from, scan.to.as_ref())
        };
        self.access((scan.info.id, index), mode, || KeyRange { from: from.to_vec(), to: to.cloned() });
    }

    pub(super) fn access_for_lock(&mut self, space: KeySpace, wanted: &Wanted) {
        match wanted {
            // The new index entries of an addition are not known yet.
            Wanted::Key { key, mode, .. } if key.is_empty() => {
                self.access(space, Some(*mode), || KeyRange { from: Vec::new(), to: None });
            }
            Wanted::Key { key, mode, .. } => self.access(space, Some(*mode), || range_of(space, key)),
            Wanted::Gap { keys, .. } => self.access(space, Some(LockMode::Gap), || keys.clone()),
            Wanted::Searched { keys, rows, mode, .. } => {
                self.access(space, Some(LockMode::Gap), || keys.clone());
                if let Some(rows) = rows {
                    self.access(space, Some(*mode), || rows.clone());
                }
            }
        }
    }
}
