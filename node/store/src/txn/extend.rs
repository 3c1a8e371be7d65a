//! Snapshot extension: moves a transaction's snapshot forward if everything that it read is unchanged.
//!
//! This lets a transaction continue after a concurrent write to a row that it has not read yet. If it has
//! already read the row, the transaction must be retried, so no update is lost.
//! Source: Riegel, Felber, Fetzer, "A Lazy Snapshot Algorithm with Eager Validation", 2006.

use crate::op::{ReadKey, ReadRange, WriteSet};
use crate::store::Store;
use crate::stored::Version;
use crate::table::{TableId, TableInfo};
use crate::txn::Txn;
use crate::txn::locking::{missed_range, with_values};
use crate::zoo::Bug;
use crate::{index, key, names, zoo};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Seqno, Slot};
use std::collections::BTreeSet;

/// Maximum number of tracked keys (`KEYS_MAX`) and ranges (`RANGES_MAX`). A transaction that reads more
/// cannot move its snapshot forward.
const KEYS_MAX: usize = 1_024;
const RANGES_MAX: usize = 512;
/// Maximum number of keys that one snapshot extension examines when it rechecks ranges.
const LOOKS_MAX: u32 = 16_384;
/// Maximum number of keys for which one statement asks the queues of the cluster.
const LOCKED_MAX: usize = 1_000;
/// A write that leaves more rows unchanged is hardly meant as a lock, and asks for none.
const UNCHANGED_MAX: usize = 16;

/// A table, an index and two bounds. The read is known to give the same result up to the seqno.
type Range = (TableId, Option<usize>, Vec<u8>, Option<Vec<u8>>, Seqno);

/// The keys and ranges that were read without a lock. They are not certified.
#[derive(Debug, Default)]
pub(super) struct UnlockedReads {
    keys: Vec<(TableId, Vec<u8>)>,
    ranges: Vec<Range>,
    /// True if some reads are not tracked. The snapshot then cannot be extended.
    lost_count: bool,
    /// True if a result depends on which tables exist.
    pub has_read_catalogue: bool,
}

impl UnlockedReads {
    pub fn key(&mut self, table: TableId, key: &[u8]) {
        if self.is_last(table, key) {
            return;
        }
        if self.keys.len() < KEYS_MAX && !rare::forced(Site::ReadsUntracked) {
            self.keys.push((table, key.to_vec()));
        } else {
            self.give_up();
        }
    }

    pub fn range(&mut self, table: TableId, index: Option<usize>, from: Vec<u8>, to: Option<Vec<u8>>) {
        self.range_until((table, index, from, to, Seqno::ZERO));
    }

    pub fn range_until(&mut self, (table, index, from, to, until): Range) {
        if let Some((.., last, last_until)) =
            self.ranges.last_mut().filter(|last| (last.0, last.1, &last.2) == (table, index, &from))
        {
            // An interrupted scan was resumed, so extend the range already recorded for it.
            *last = last.take().zip(to).map(|(a, b)| a.max(b));
            *last_until = until.min(*last_until);
        } else if self.ranges.len() < RANGES_MAX && !rare::forced(Site::ReadsUntracked) {
            self.ranges.push((table, index, from, to, until));
        } else {
            self.give_up();
        }
    }

    /// Tracks the key and the unique values of a write that is undone.
    pub fn undone(&mut self, info: &TableInfo, key: &[u8], row: Option<&[u8]>) {
        self.key(info.id, key);

        for (number, def) in info.def.indexes.iter().enumerate().filter(|(_, def)| def.unique) {
            if let Some((value, false)) = row.map(|row| index::place_of(info, def, row)) {
                let past = key::past(&value);
                self.range(info.id, Some(number), value, Some(past));
            }
        }
    }

    fn is_last(&self, table: TableId, key: &[u8]) -> bool {
        self.keys.last().is_some_and(|last| last.0 == table && last.1 == key)
    }

    /// Stops tracking `key` if it was the last key read. The same statement now writes the key, and that write is
    /// certified.
    pub fn written(&mut self, table: TableId, key: &[u8]) {
        if self.is_last(table, key) {
            self.keys.pop();
        }
    }

    /// Returns whether all reads so far are tracked.
    pub fn is_complete(&self) -> bool {
        !self.lost_count
    }

    fn give_up(&mut self) {
        self.lost_count = true;
    }

    pub fn len(&self) -> (usize, usize) {
        (self.keys.len(), self.ranges.len())
    }

    pub fn truncate(&mut self, (keys, ranges): (usize, usize)) {
        self.keys.truncate(keys);
        self.ranges.truncate(ranges);
    }
}

impl Txn {
    pub(super) fn note_locked(&mut self, table: TableId, key: &[u8]) {
        if self.locked.len() < LOCKED_MAX {
            self.locked.push((table, key.to_vec()));
        }
    }

    pub(super) fn note_unchanged(&mut self, table: TableId, key: &[u8]) {
        if self.unchanged.len() <= UNCHANGED_MAX {
            self.unchanged.push((table, key.to_vec()));
        }
    }

    /// Keys that the current statement has locked on purpose: with `FOR UPDATE`, or with a small write that changes nothing.
    pub fn locked_keys(&self) -> &[(TableId, Vec<u8>)] {
        if self.has_touched() || self.unchanged.len() > UNCHANGED_MAX {
            &self.locked
        } else {
            &self.unchanged
        }
    }

    /// The tables whose rows the current statement has written or read. A table is missing if its reads are not
    /// tracked, because there were too many or because they only repeat the last one.
    pub fn tables_used(&self) -> BTreeSet<TableId> {
        let (keys, ranges) = self.unlocked_at_mark;
        let keys = self.unlocked.keys.iter().skip(keys).map(|key| key.0);
        let ranges = self.unlocked.ranges.iter().skip(ranges).map(|range| range.0);
        let certified = self.noted.iter().map(|read| read.0);
        let written = self.undo[self.mark..].iter().map(|write| write.0);
        let mut tables = BTreeSet::new();
        tables.extend(
            written.chain(self.locked.iter().map(|key| key.0)).chain(certified).chain(keys).chain(ranges),
        );
        tables
    }

    /// Returns whether the transaction may have read the row of its last conflict without a lock.
    pub fn may_have_read_too_new(&self, store: &Store) -> bool {
        let (Some((table, key)), Some(at)) = (&self.too_new, self.snapshot) else { return false };
        let version = store.tables.get(table).and_then(|table| table.rows.get(&key[..])?.at(at));
        let covers = |(id, index, from, to, _): &Range| {
            (id, *index) == (table, None) && from <= key && to.as_ref().is_none_or(|to| key < to)
        };
        let reads = &self.unlocked;
        self.is_snapshot_seen
            && version.is_some_and(Version::is_row)
            && (reads.lost_count
                || reads.ranges.iter().any(covers)
                || reads.keys.iter().any(|read| (&read.0, &read.1) == (table, key)))
    }

    /// Moves the snapshot to the newest published state if all reads and writes are still valid in that state.
    /// Returns whether the snapshot moved.
    pub fn extend(&mut self, store: &Store) -> bool {
        let (Some(at), now) = (self.snapshot, store.applied()) else { return false };
        if now <= at || self.sees_newest() || self.unlocked.lost_count {
            return false;
        }
        if self.unlocked.has_read_catalogue
            && (has_other_tables(store, at) || zoo::on(Bug::SnapshotStuckBeforeLock))
        {
            return false;
        }
        let mut set = WriteSet::default();
        let place = |set: &mut WriteSet, id: TableId| {
            let table = store.tables.get(&id).filter(|table| table.dropped.is_none())?;
            let version = table.info().schema_version;
            // The snapshot must not move past an ALTER, because the transaction has already seen the old columns.
            table.head_at(at).filter(|then| then.info.schema_version == version)?;
            Some(set.table_number(id, version))
        };
        for (id, part) in &self.tables {
            let Some(table) = place(&mut set, *id).filter(|at| set.tables[*at].1 == part.info.schema_version)
            else {
                return false;
            };
            let key = |key: &Vec<u8>, read_at: Seqno| ReadKey {
                table,
                key: Bytes::copy_from_slice(key),
                read_at,
                held: false,
            };
            set.reads.extend(part.writes.iter().map(|(k, write)| key(k, write.read_at)));
            set.reads.extend(part.reads.iter().map(|(k, read_at)| key(k, *read_at)));
            set.ranges.extend(part.ranges.iter().map(|range| ReadRange {
                table,
                index: range.index,
                from: Bytes::copy_from_slice(&range.from),
                to: range.to.as_deref().map(Bytes::copy_from_slice),
                read_at: range.read_at,
            }));
            set.ranges.extend(
                part.unique_values()
                    .map(|(index, value)| missed_range(table, with_values(Some(index), value), at)),
            );
        }
        for (id, key) in &self.unlocked.keys {
            let Some(table) = place(&mut set, *id) else { return false };
            let key = Bytes::copy_from_slice(key);
            set.reads.push(ReadKey { table, key, read_at: at, held: false });
        }
        for (id, index, from, to, until) in &self.unlocked.ranges {
            if zoo::on(Bug::SnapshotMovesPastScan) {
                break;
            }
            let Some(table) = place(&mut set, *id) else { return false };
            let (from, to) = (Bytes::copy_from_slice(from), to.as_deref().map(Bytes::copy_from_slice));
            set.ranges.push(ReadRange { table, index: *index, from, to, read_at: at.max(*until) });
        }
        let (mut budget, origin) = (LOOKS_MAX, Slot::ALL[0]);
        let stands = set.reads.iter().all(|read| store.certify_read(&set, read, origin).is_ok())
            && set.ranges.iter().all(|range| {
                matches!(store.certify_range(&set, range, &mut None, origin, &mut budget), Some(Ok(())))
            });
        let moves = stands || zoo::on(Bug::SnapshotMovesBlindly);
        if moves {
            self.snapshot = Some(now);
        }
        moves
    }
}

/// Returns whether a table that clients see was created, altered or dropped after `at`.
fn has_other_tables(store: &Store, at: Seqno) -> bool {
    let versions = |at| {
        let visible = store.tables(at).into_iter().filter(|info| !names::is_hidden(info.name()));
        visible.map(|info| (info.id, info.schema_version))
    };
    store.catalogue_changed() > at && versions(at).ne(versions(store.applied()))
}
