//! All that a transaction's commit must certify beside its rows: its locks and its reads, each with its position in the log.
//!
//! Invariant: the set never loses a lock of a statement that has answered. If it grows too large, it is *escalated*: the
//! locks of one index become one range, which can only cause more conflicts.

use crate::conflicts::LockMode;
use crate::key::{self, Key};
use crate::lock_marks::later_end;
use crate::txn::locks::{KeyRange, KeySpace, LockPurpose};
use plait_base::Seqno;
use plait_base::rare::{self, Site};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// The memory of one lock, and the number of copies of its keys, until the commit is applied.
const LOCK_BYTES: u64 = 256;
const KEY_COPIES: u64 = 3;
/// The set is escalated at this size at the latest.
const BYTES_MAX: usize = 256 << 20;
/// It is also escalated if it has so many reads. A delete has one for each foreign key that refers to its row.
const READS_MAX: usize = 10_000;

/// The protection that some keys have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Guard {
    Lock(LockMode),
    /// No row there may change. A read leaves no mark, and is certified under Galera's rules too.
    Read,
    /// Like a read, for a search that locks no gaps and has not asked the other nodes. Galera's rules leave it out.
    Searched,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LockedKeys {
    pub space: KeySpace,
    pub guard: Guard,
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
    reads: usize,
    /// The share of the node's memory that the set may take.
    pub bytes_max: Option<u64>,
}

impl LockedKeys {
    /// One row, or all entries of a secondary index that begin with `key`.
    pub fn key(space: KeySpace, guard: Guard, key: &[u8]) -> LockedKeys {
        let to = if space.1.is_none() { key::after(key) } else { key::past(key) };
        LockedKeys { space, guard, from: key.into(), to: Some(to[..].into()) }
    }

    pub fn range(space: KeySpace, guard: Guard, keys: &KeyRange) -> LockedKeys {
        LockedKeys { space, guard, from: keys.from[..].into(), to: keys.to.as_deref().map(Key::from) }
    }

    /// The primary key, if this is the lock of one row.
    pub fn row(&self) -> Option<&[u8]> {
        let is_one_key = self.to.as_ref()?.strip_suffix(&[0]) == Some(&self.from);
        (is_one_key && self.space.1.is_none()).then_some(&self.from)
    }

    pub fn keys(&self) -> KeyRange {
        KeyRange { from: self.from.to_vec(), to: self.to.as_deref().map(<[u8]>::to_vec) }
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

    pub fn group(&self) -> (KeySpace, Guard) {
        (self.space, self.guard)
    }

    fn bytes(&self) -> u64 {
        let keys_bytes = self.from.len() + self.to.as_ref().map_or(0, |to| to.len());
        LOCK_BYTES + KEY_COPIES * keys_bytes as u64
    }

    fn is_read(&self) -> bool {
        self.guard == Guard::Read
    }
}

impl HeldLocks {
    pub fn iter(&self) -> impl Iterator<Item = (&LockedKeys, &Taken)> {
        self.locks.iter()
    }

    pub fn len(&self) -> usize {
        self.locks.len()
    }

    pub fn is_empty(&self) -> bool {
        self.locks.is_empty()
    }

    pub fn has(&self, keys: &LockedKeys) -> bool {
        self.locks.contains_key(keys)
    }

    /// Returns whether an earlier statement has a lock of this group on a key.
    pub fn had(&self, (space, guard): (KeySpace, Guard), key: &[u8]) -> bool {
        let first = LockedKeys { space, guard, from: Key::from(&[][..]), to: None };
        let locks =
            self.locks.range(first..).take_while(|(it, _)| it.group() == (space, guard) && *it.from <= *key);
        locks
            .filter(|(_, taken)| taken.statement < self.statement)
            .any(|(it, _)| it.to.as_deref().is_none_or(|to| key < to))
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds a lock. One that is already held keeps its earlier position.
    pub fn add(&mut self, keys: LockedKeys, at: Seqno, purpose: LockPurpose) {
        let group = keys.group();
        let site = if keys.row().is_some() { Site::ReadKeysMerged } else { Site::ReadRangesMerged };
        let is_forced = group.1 == Guard::Lock(LockMode::Shared) && rare::forced(site);

        self.remove_beginning(&keys, at);
        match self.locks.entry(keys) {
            Entry::Occupied(mut held) => held.get_mut().at = at.min(held.get().at),
            Entry::Vacant(free) => {
                self.bytes += free.key().bytes();
                self.reads += usize::from(free.key().is_read());
                self.last_adding = Some(self.statement);
                free.insert(Taken { at, purpose, statement: self.statement });
            }
        }

        let bytes_max = self.bytes_max.unwrap_or(u64::MAX).min(rare::size("lock bytes", BYTES_MAX) as u64);
        if is_forced {
            self.escalate(group);
        } else if self.reads > rare::size("certified reads", READS_MAX) {
            self.escalate_largest(LockedKeys::is_read);
        } else if self.bytes > bytes_max {
            self.escalate_largest(|_| true);
        }
    }

    /// Removes the range that `keys` extend. A scan records what it has passed each time that it pauses.
    fn remove_beginning(&mut self, keys: &LockedKeys, at: Seqno) {
        let is_beginning = |(it, taken): &(&LockedKeys, &Taken)| {
            (it.group(), &it.from) == (keys.group(), &keys.from)
                && it.to.is_some()
                && (taken.at, taken.statement) == (at, self.statement)
        };
        let shorter = self.locks.range(..keys).next_back().filter(is_beginning).map(|(it, _)| it.clone());

        if let Some(shorter) = shorter {
            self.locks.remove(&shorter);
            self.bytes -= shorter.bytes();
            self.reads -= usize::from(shorter.is_read());
        }
    }

    fn escalate_largest(&mut self, counts: impl Fn(&LockedKeys) -> bool) {
        let mut sizes = BTreeMap::new();
        for keys in self.locks.keys().filter(|keys| counts(keys)) {
            *sizes.entry(keys.group()).or_insert(0_usize) += 1;
        }
        let (largest, _) = sizes.into_iter().max_by_key(|(_, size)| *size).expect("a limit is exceeded");
        self.escalate(largest);
    }

    /// Replaces the locks of a group by the range that encloses them.
    fn escalate(&mut self, group: (KeySpace, Guard)) {
        let mut locks = self.locks.extract_if(.., |keys, _| keys.group() == group);
        let (mut span, mut earliest) = locks.next().expect("a group has locks");
        for (keys, taken) in locks {
            span.enclose(keys);
            earliest.at = earliest.at.min(taken.at);
            earliest.statement = earliest.statement.min(taken.statement);
        }

        self.locks.insert(span, earliest);
        self.bytes = self.locks.keys().map(LockedKeys::bytes).sum();
        self.reads = self.locks.keys().filter(|keys| keys.is_read()).count();
    }

    pub fn remove(&mut self, mut is_gone: impl FnMut(&LockedKeys, &Taken) -> bool) {
        for (keys, _) in self.locks.extract_if(.., |keys, taken| is_gone(keys, taken)) {
            self.bytes -= keys.bytes();
            self.reads -= usize::from(keys.is_read());
        }
    }

    pub fn begin_statement(&mut self) {
        self.statement += 1;
    }

    /// Removes the locks of the current statement. It takes them again, at a later position, if it runs again.
    pub fn forget_statement(&mut self) {
        let statement = self.statement;
        if self.last_adding.take() == Some(statement) {
            self.remove(|_, taken| taken.statement == statement);
        }
    }
}
