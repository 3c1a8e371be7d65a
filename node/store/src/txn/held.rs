//! The set of locks that a transaction's commit must certify, each with the position at which it was taken.
//!
//! Invariant: the set never loses a lock of a statement that has answered. If it grows too large, it is *escalated*: the
//! locks of one index become one range, which can only cause more conflicts.

use crate::key::{self, Key};
use crate::lock_marks::later_end;
use crate::op::LockKind;
use crate::txn::locks::{KeyRange, KeySpace, LockPurpose};
use plait_base::Seqno;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// The memory of one lock, and the number of copies of its keys, until the commit is applied.
const LOCK_BYTES: u64 = 256;
const KEY_COPIES: u64 = 3;
/// The set is escalated at this size at the latest.
const BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LockedKeys {
    pub space: KeySpace,
    pub kind: LockKind,
    pub from: Key,
    pub to: Option<Key>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Taken {
    pub at: Seqno,
    pub purpose: LockPurpose,
    /// The number of the statement in its transaction.
    statement: u64,
}

#[derive(Debug, Default)]
pub(super) struct HeldLocks {
    locks: BTreeMap<LockedKeys, Taken>,
    /// The numbers of the current statement, and of the last one that has added a lock.
    statement: u64,
    last_adding: Option<u64>,
    bytes: u64,
    /// The share of the node's memory that the set may take.
    pub bytes_max: Option<u64>,
}

impl LockedKeys {
    pub fn key(space: KeySpace, kind: LockKind, key: &[u8]) -> LockedKeys {
        LockedKeys { space, kind, from: key.into(), to: Some(key::after(key)[..].into()) }
    }

    pub fn range(space: KeySpace, kind: LockKind, keys: &KeyRange) -> LockedKeys {
        LockedKeys { space, kind, from: keys.from[..].into(), to: keys.to.as_deref().map(Key::from) }
    }

    /// The primary key, if this is the lock of one row.
    pub fn row(&self) -> Option<&[u8]> {
        let is_one_key = self.to.as_ref()?.strip_suffix(&[0]) == Some(&self.from);
        (is_one_key && self.space.1.is_none()).then_some(&self.from)
    }

    /// Returns whether the two are of one kind, and have no key between them.
    pub fn touches(&self, other: &LockedKeys) -> bool {
        let reaches = |a: &LockedKeys, b: &LockedKeys| a.to.as_ref().is_none_or(|to| b.from <= *to);
        self.group() == other.group() && reaches(self, other) && reaches(other, self)
    }

    /// Widens the range to enclose `other`.
    pub fn enclose(&mut self, other: LockedKeys) {
        self.from = other.from.min(self.from.clone());
        self.to = later_end(self.to.take(), other.to);
    }

    pub fn group(&self) -> (KeySpace, LockKind) {
        (self.space, self.kind)
    }

    fn bytes(&self) -> u64 {
        let keys_bytes = self.from.len() + self.to.as_ref().map_or(0, |to| to.len());
        LOCK_BYTES + KEY_COPIES * keys_bytes as u64
    }
}

impl HeldLocks {
    pub fn iter(&self) -> impl Iterator<Item = (&LockedKeys, &Taken)> {
        self.locks.iter()
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds a lock. One that is already held keeps its earlier position.
    pub fn add(&mut self, keys: LockedKeys, at: Seqno, purpose: LockPurpose) {
        match self.locks.entry(keys) {
            Entry::Occupied(mut held) => held.get_mut().at = at.min(held.get().at),
            Entry::Vacant(free) => {
                self.bytes += free.key().bytes();
                self.last_adding = Some(self.statement);
                free.insert(Taken { at, purpose, statement: self.statement });
            }
        }

        if self.bytes > self.bytes_max.unwrap_or(u64::MAX).min(BYTES_MAX) {
            self.escalate();
        }
    }

    /// Replaces the locks of the largest group by the range that encloses them.
    fn escalate(&mut self) {
        let mut counts = BTreeMap::new();
        for keys in self.locks.keys() {
            *counts.entry(keys.group()).or_insert(0_usize) += 1;
        }
        let (largest, _) = counts.into_iter().max_by_key(|(_, count)| *count).expect("a lock was just added");

        let mut group = self.locks.extract_if(.., |keys, _| keys.group() == largest);
        let (mut span, mut earliest) = group.next().expect("its locks were counted");
        for (keys, taken) in group {
            span.enclose(keys);
            earliest.at = earliest.at.min(taken.at);
            earliest.statement = earliest.statement.min(taken.statement);
        }

        self.locks.insert(span, earliest);
        self.bytes = self.locks.keys().map(LockedKeys::bytes).sum();
    }

    pub fn begin_statement(&mut self) {
        self.statement += 1;
    }

    /// Removes the locks of the current statement. It takes them again, at a later position, if it runs again.
    pub fn forget_statement(&mut self) {
        if self.last_adding.take() == Some(self.statement) {
            let forgotten = self.locks.extract_if(.., |_, taken| taken.statement == self.statement);
            self.bytes -= forgotten.map(|(keys, _)| keys.bytes()).sum::<u64>();
        }
    }
}
