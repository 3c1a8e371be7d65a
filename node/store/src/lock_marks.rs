//! Lock marks: the record of the locks that committed transactions had on rows and gaps that they did not change.
//!
//! A changed row needs no mark, because its new version tells others that they are too late. Only the entries that it
//! removes from secondary indexes do, since those are gone afterwards. A mark is stored as a
//! tombstone of a hidden table, and its key names the locked range. So marks are hashed, exported, counted and purged like
//! all tombstones, and no reader ever meets one. A [`RangeMap`] is their index in memory.
//! Invariant: above the horizon, that index is the same on all nodes, also after an import.
//! Not here: which marks refuse a write-set (`certify::locks`).
//! Source: the index is the "timestamp cache" of CockroachDB, but replicated.

mod range_map;

pub(crate) use range_map::{RangeMap, Search};

use crate::certify::row_after;
use crate::conflicts::LockMode;
use crate::definition::{Column, ColumnType, TableDef};
use crate::error::Error;
use crate::index;
use crate::key::{self, Key};
use crate::op::{HeldLock, ReadRange, RowOp, WriteSet};
use crate::store::Store;
use crate::txn::locks::{KeySpace, lock_key};
use crate::verdict::Verdict;
use crate::zoo::{self, Bug};
use plait_base::{Bytes, Reader, Seqno, Writer, rare};

pub const TABLE: &str = "\0marks";
/// The first rules under which a write-set names its locks.
const LOCK_RULES: u16 = 5;
/// The first rules under which it names them in all modes.
const LAW_RULES: u16 = 6;
/// The first rules under which nodes answer each other's searches, and locks hold up changes of definitions.
const ONE_SERVER_RULES: u16 = 7;
/// A write-set leaves about so many marks at most. Beyond that, neighbouring locks share one mark.
const MARKS_MAX: usize = 4_096;
/// The memory of one range in the index.
const RANGE_BYTES: u64 = 128;

/// A range of keys, with its table, its index and its kind of lock in front of both ends.
pub(crate) struct MarkRange {
    pub from: Key,
    pub to: Key,
}

impl MarkRange {
    /// One end of a range.
    pub fn key((table, index): KeySpace, mode: LockMode, key: &[u8]) -> Key {
        let mut w = Writer::with_capacity(key.len() + 8);
        w.varint(table.0.into()).varint(index.map_or(0, |at| at as u64 + 1)).u8(mode as u8).raw(key);
        Key::from(&w.0[..])
    }

    pub fn new(space: KeySpace, mode: LockMode, from: &[u8], to: Option<&[u8]>) -> MarkRange {
        let prefixed = |key: &[u8]| MarkRange::key(space, mode, key);
        MarkRange { from: prefixed(from), to: to.map_or_else(|| prefixed(&key::past(&[])), prefixed) }
    }

    fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.bytes(&self.from).bytes(&self.to);
        w.0
    }

    fn decode(stored: &[u8]) -> Option<MarkRange> {
        let mut r = Reader::new(stored);
        Some(MarkRange { from: r.bytes().ok()?.into(), to: r.bytes().ok()?.into() })
    }
}

impl Store {
    /// Returns whether all nodes know write-sets with locks.
    pub fn certifies_locks(&self) -> bool {
        self.rules >= LOCK_RULES
    }

    /// Returns whether all nodes know all modes of lock, and the locks of `LOCK TABLES … READ`.
    pub fn follows_law(&self) -> bool {
        self.rules >= LAW_RULES
    }

    /// Returns whether all nodes answer searches, and know [`Op::Fence`](crate::Op::Fence) and the locks of a definition.
    pub fn acts_as_one_server(&self) -> bool {
        self.rules >= ONE_SERVER_RULES
    }

    /// Applies an [`Op::Fence`](crate::Op::Fence).
    pub(crate) fn fence(&mut self, seqno: Seqno, set: &WriteSet) -> Result<Verdict, Error> {
        self.admit(set, seqno)?;
        self.leave_marks(set, seqno);
        Ok(Verdict::done(seqno))
    }

    /// Leaves all marks of an operation that has few locks.
    pub(crate) fn leave_marks(&mut self, set: &WriteSet, seqno: Seqno) {
        let mut at = 0;
        while at < set.locks.len() {
            at += self.leave_mark(set, at, seqno, &mut { u32::MAX });
        }
    }

    /// Adds to `locks` the entries that a certified change is about to remove from secondary indexes. Without their marks, a
    /// row could pass through a locked gap unseen. Beyond [`MARKS_MAX`], the last lock of each index grows instead.
    pub(crate) fn lock_removed(&self, set: &WriteSet, op: &RowOp, locks: &mut Vec<HeldLock>) {
        let table = &self.tables[&set.tables[op.table].0];
        let info = table.info();
        if info.def.indexes.is_empty() || !self.follows_law() || zoo::on(Bug::RemovedEntryForgotten) {
            return;
        }
        let Some(before) = table.rows.get(&op.key).and_then(|entry| info.row(entry.newest)) else { return };
        let after = row_after(&op.change, Some(&before));

        for (at, def, [old, _]) in index::moves(info, &op.key, Some(&before), after.as_deref()) {
            let from = Bytes::copy_from_slice(lock_key(def, &old.expect("the row exists")));
            let to = Some(Bytes::from(key::past(&from)));

            let is_full = locks.len() >= rare::size("marks", MARKS_MAX);
            let is_of_index = |it: &&mut HeldLock| (it.keys.table, it.keys.index) == (op.table, Some(at));
            if is_full && let Some(HeldLock { keys, .. }) = locks.iter_mut().rfind(is_of_index) {
                keys.to = later_end(keys.to.take(), to);
                keys.from = from.min(std::mem::take(&mut keys.from));
            } else {
                let keys = ReadRange { table: op.table, index: Some(at), from, to, read_at: op.locked_at };
                locks.push(HeldLock { mode: LockMode::Insert, keys });
            }
        }
    }

    /// Leaves the next mark of a committed write-set, beginning with its lock number `at`. Returns the number of locks that
    /// the mark covers, or 0 if the budget ran out first.
    pub(crate) fn leave_mark(&mut self, set: &WriteSet, at: usize, seqno: Seqno, budget: &mut u32) -> usize {
        let first = &set.locks[at];
        let neighbours =
            set.locks[at..].iter().take(set.locks.len().div_ceil(rare::size("marks", MARKS_MAX)));
        let covered = neighbours.take_while(|it| (set.space(it), it.mode) == (set.space(first), first.mode));
        let count = covered.clone().count();
        // A table's lock is certified when it is taken, so nobody looks for intentions that came before it.
        let is_intention = matches!(first.mode, LockMode::IntentionShared | LockMode::IntentionExclusive);
        if is_intention || zoo::on(Bug::LockLeavesNoMark) {
            return count;
        }
        let covered = covered.take(if zoo::on(Bug::SharedMarkTooShort) { 1 } else { count });

        let from = covered.clone().map(|it| &it.keys.from).fold(&first.keys.from, Ord::min);
        let to = covered.map(|it| it.keys.to.as_deref()).reduce(later_end).flatten();
        let mark = MarkRange::new(set.space(first), first.mode, from, to);
        if !self.lock_marks.insert(&mark.from, &mark.to, seqno, budget) {
            return 0;
        }

        if self.table(TABLE, seqno).is_none() {
            self.create(seqno, &definition()).expect("no limit applies to a hidden table");
        }
        self.write_hidden(TABLE, mark.encode(), None, seqno);
        count
    }

    /// Builds the index of the marks after an import.
    pub(crate) fn index_marks(&mut self) {
        let table = self.table(TABLE, self.newest).filter(|_| !zoo::on(Bug::ImportForgetsMarks));
        let Some(table) = table.map(|info| info.id) else { return };

        for (seqno, _, stored) in self.tombstones.iter().filter(|(_, id, _)| *id == table) {
            let mark = MarkRange::decode(stored).expect("the rows match the hash of the state");
            self.lock_marks.insert(&mark.from, &mark.to, *seqno, &mut { u32::MAX });
        }
    }

    /// The memory of the index.
    pub(crate) fn marks_bytes(&self) -> u64 {
        let table = self.table(TABLE, self.newest);
        let keys_bytes = table.map_or(0, |info| self.tables[&info.id].tombstone_bytes);
        self.lock_marks.len() as u64 * RANGE_BYTES + 2 * keys_bytes
    }
}

/// The later of two ends of ranges. `None` is the end of the index.
pub(crate) fn later_end<K: Ord>(a: Option<K>, b: Option<K>) -> Option<K> {
    a.zip(b).map(|(a, b)| a.max(b))
}

fn definition() -> TableDef {
    let kind = ColumnType::Bytes { bytes_max: 255 };
    let columns = vec![Column { name: "range".into(), kind, ..Column::default() }];
    TableDef { name: TABLE.into(), columns, primary: vec![0], ..TableDef::default() }
}
