//! Lists the keys that a transaction reads and locks, for a caller that must know which statements depend on each other.
//!
//! Invariant: the list may have more keys than a statement's result depends on, but never fewer.

use crate::conflicts::LockMode;
use crate::txn::locks::{KeyRange, KeySpace, Wanted};
use crate::txn::{Scan, Txn};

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

impl Txn {
    /// Begins the list, unless it exists.
    pub fn list_accesses(&mut self) {
        self.accesses.get_or_insert_default();
    }

    pub fn take_accesses(&mut self) -> Vec<Access> {
        self.accesses.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// `mode` is `None` for a read without a lock.
    pub(super) fn access(
        &mut self,
        space: KeySpace,
        mode: Option<LockMode>,
        keys: impl FnOnce() -> KeyRange,
    ) {
        let Some(accesses) = &mut self.accesses else { return };
        let kind = match mode {
            None => AccessKind::Snapshot,
            Some(mode) if mode.is_exclusive() => AccessKind::Exclusive,
            Some(_) => AccessKind::Shared,
        };
        accesses.push(Access::Keys { space, keys: keys(), kind });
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
            Wanted::Key { key, mode, .. } => {
                let end = if space.1.is_none() { crate::key::after } else { crate::key::past };
                self.access(space, Some(*mode), || KeyRange { from: key.to_vec(), to: Some(end(key)) });
            }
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
