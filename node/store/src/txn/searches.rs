//! The keys that a statement has searched with locks. On one server, it would wait there for the open writes of others.
//!
//! The session asks the other nodes about these keys before the statement answers. A write that succeeds need not ask about a row that
//! it has found by a unique key: it has no effect unless certification accepts the lock on that row. But it does ask
//! about the parents of foreign keys, to save refusals.
//! Invariant: the list covers all such keys. If it grows too large, one range replaces those of an index.
//! Not here: the questions and their answers (the SQL crate).

use crate::conflicts::LockMode;
use crate::index;
use crate::key::{self, Key};
use crate::lock_marks::later_end;
use crate::op::{HeldLock, Op, WriteSet};
use crate::store::Store;
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{KeyRange, KeySpace};
use crate::txn::{Isolation, Txn};
use plait_base::{Seqno, Slot, rare};
use std::ops::Bound;
use std::sync::Arc;

/// The size of a list, which travels in one message, and the size of a range beside its keys.
const BYTES_MAX: usize = 64 << 10;
const RANGE_BYTES: usize = 16;
/// A statement that writes needs its found rows only if it fails, and then its last ones have caused that.
const FOUND_BY_WRITE_MAX: usize = 64;

/// Keys at which a statement would wait for each lock that conflicts with `mode`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Searched {
    pub space: KeySpace,
    pub mode: LockMode,
    pub keys: KeyRange,
    /// True for rows that `SKIP LOCKED` has taken. It would leave them out instead of waiting.
    pub skips: bool,
}

#[derive(Debug, Default)]
pub(super) struct Searches {
    ranges: Vec<Searched>,
    bytes: usize,
    /// The rows and values that were found by a unique key, and as gaps the values that a foreign key has looked for.
    found: Vec<(KeySpace, Key, LockMode)>,
}

impl Searched {
    fn group(&self) -> (KeySpace, LockMode, bool) {
        (self.space, self.mode, self.skips)
    }

    /// Returns whether it has all keys of `other`, in the same mode.
    pub fn covers(&self, other: &Searched) -> bool {
        let reaches =
            self.keys.to.as_ref().is_none_or(|to| other.keys.to.as_ref().is_some_and(|end| end <= to));
        self.group() == other.group() && self.keys.from <= other.keys.from && reaches
    }

    fn touches(&self, other: &Searched) -> bool {
        let reaches = |a: &KeyRange, b: &KeyRange| a.to.as_ref().is_none_or(|to| b.from <= *to);
        reaches(&self.keys, &other.keys) && reaches(&other.keys, &self.keys)
    }

    fn enclose(&mut self, other: &Searched) {
        if other.keys.from < self.keys.from {
            self.keys.from.clone_from(&other.keys.from);
        }
        self.keys.to = later_end(self.keys.to.take(), other.keys.to.clone());
    }

    fn bytes(&self) -> usize {
        RANGE_BYTES + self.keys.from.len() + self.keys.to.as_ref().map_or(0, Vec::len)
    }

    fn locked(&self, mode: LockMode) -> LockedKeys {
        LockedKeys::range(self.space, Guard::Lock(mode), &self.keys)
    }
}

impl Searches {
    pub fn clear(&mut self) {
        self.ranges.clear();
        self.found.clear();
        self.bytes = 0;
    }

    fn add(&mut self, new: Searched) {
        match self.ranges.iter_mut().rfind(|last| last.group() == new.group()) {
            Some(last) if last.touches(&new) => return last.enclose(&new),
            _ => self.bytes += new.bytes(),
        }
        self.ranges.push(new);

        if self.bytes > rare::size("searched bytes", BYTES_MAX) {
            self.ranges.sort_by_key(Searched::group);
            self.ranges.dedup_by(|next, kept| {
                let is_joined = next.group() == kept.group();
                if is_joined {
                    kept.enclose(next);
                }
                is_joined
            });
            self.bytes = 0;
        }
    }
}

impl Txn {
    pub(super) fn note_searched(&mut self, space: KeySpace, keys: &KeyRange, mode: LockMode) {
        if self.lists_locks && !keys.is_empty() {
            self.searches.add(Searched { space, mode, keys: keys.clone(), skips: false });
        }
    }

    /// Notes a row that a scan with SKIP LOCKED has taken.
    pub(super) fn note_taken(&mut self, space: KeySpace, key: &[u8], mode: LockMode) {
        if self.lists_locks && !self.has_inserted(space, key) {
            self.searches.add(Searched { space, mode, keys: KeyRange::between(key, key), skips: true });
        }
    }

    pub(super) fn note_found(&mut self, space: KeySpace, key: &[u8], mode: LockMode) {
        if self.searches.found.len() >= FOUND_BY_WRITE_MAX && self.has_statement_written() {
            self.searches.found.clear();
        }
        if self.lists_locks {
            self.searches.found.push((space, key.into(), mode));
        }
    }

    /// Returns whether the statement has found a row by a unique key.
    pub fn has_found_rows(&self) -> bool {
        !self.searches.found.is_empty()
    }

    /// Takes the keys about which the other nodes must be asked, once the statement has run to its end.
    pub fn take_searches(&mut self, has_failed: bool) -> Vec<Searched> {
        if has_failed || !(self.has_statement_written() && self.takes_part()) {
            for (space, key, mode) in std::mem::take(&mut self.searches.found) {
                let keys = match mode {
                    LockMode::Gap => KeyRange { from: key.to_vec(), to: Some(key::past(&key)) },
                    _ => LockedKeys::key(space, Guard::Lock(mode), &key).keys(),
                };
                self.searches.add(Searched { space, mode, keys, skips: false });
            }
        }

        let mut searches = std::mem::take(&mut self.searches.ranges);
        searches.retain(|it| self.tables.contains_key(&it.space.0));
        self.searches.clear();
        searches
    }

    /// Returns whether no other node has changed a row among these keys since the statement began.
    pub fn has_seen_all(&self, store: &Store, searches: &[Searched], is_own: impl Fn(Seqno) -> bool) -> bool {
        let is_unseen = |seqno: Seqno| seqno > self.current && !is_own(seqno);

        searches.iter().all(|Searched { space: (id, index), keys, .. }| {
            let Some(table) = store.table_as(&self.tables[id].info) else { return false };
            let bounds = (
                Bound::Included(&keys.from[..]),
                keys.to.as_deref().map_or(Bound::Unbounded, Bound::Excluded),
            );
            match *index {
                _ if table.changed <= self.current => true,
                None => !table.rows.between(bounds).any(|(_, row)| is_unseen(row.newest.seqno)),
                Some(at) => {
                    let def = &table.info().def.indexes[at];
                    let mut rows = table.indexes[at]
                        .entries
                        .keys(bounds)
                        .filter_map(|it| table.rows.get(index::split(def, it).1));
                    !rows.any(|row| is_unseen(row.newest.seqno))
                }
            }
        })
    }

    /// Lets certification cover searches about which no node was asked. Above READ COMMITTED their locks do that already.
    ///
    /// If `others_ask`, one of them may have passed the statement while it was undone, and counts on being found by it. So the
    /// searches then leave marks.
    pub fn certify_searches(&mut self, searches: &[Searched], others_ask: bool) {
        if self.isolation != Isolation::ReadCommitted {
            return;
        }
        // A unique value that was found has its lock at each level, and so has a row that was taken.
        let lacks_lock = |it: &&Searched| !it.skips && (it.space.1.is_none() || it.mode == LockMode::Gap);
        for searched in searches.iter().filter(lacks_lock) {
            let info = Arc::clone(&self.tables[&searched.space.0].info);
            let guard = if others_ask { Guard::Lock(searched.mode) } else { Guard::Searched };
            self.certify_since(&info, LockedKeys::range(searched.space, guard, &searched.keys), self.current);
        }
    }

    /// The operation that refuses the open writes of the `silent` nodes among these keys.
    pub fn fence(&self, store: &Store, searches: &[Searched], silent: &[Slot]) -> Op {
        let mut set = WriteSet { read_at: store.applied(), ..WriteSet::default() };
        for mode in silent.iter().copied().map(LockMode::fence) {
            for searched in searches {
                let keys = self.range_in(&mut set, &searched.locked(mode), store.applied());
                set.locks.push(HeldLock { mode, keys });
            }
        }
        Op::Fence(set)
    }
}
