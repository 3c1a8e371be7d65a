//! Snapshot extension: moves a transaction's snapshot forward if everything that it read is unchanged.
//!
//! This lets a transaction continue after a concurrent write to a row that it has not read yet. If it has
//! already read the row, the transaction must be retried, so no update is lost.
//! Source: Riegel, Felber, Fetzer, "A Lazy Snapshot Algorithm with Eager Validation", 2006.

use crate::conflicts::LockMode;
use crate::op::{HeldLock, ReadKey, ReadRange, WriteSet};
use crate::store::Store;
use crate::stored::Version;
use crate::table::{TableId, TableInfo};
use crate::txn::Txn;
use crate::txn::held::Guard;
use crate::zoo::Bug;
use crate::{index, key, names, zoo};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Seqno, Slot};
use std::collections::BTreeSet;

/// Maximum number of tracked keys (`KEYS_MAX`) and ranges (`RANGES_MAX`). A further read stands for its whole table.
const KEYS_MAX: usize = 1_024;
const RANGES_MAX: usize = 512;
/// Maximum number of keys that one snapshot extension examines when it rechecks ranges.
const LOOKS_MAX: usize = 16_384;

/// A table, an index and two bounds.
type Range = (TableId, Option<usize>, Vec<u8>, Option<Vec<u8>>);

/// The keys and ranges that were read without a lock. They are not certified.
#[derive(Debug, Default)]
pub(super) struct UnlockedReads {
    keys: Vec<(TableId, Vec<u8>)>,
    ranges: Vec<Range>,
    /// The tables in which some reads are not tracked. The snapshot can't pass any change of them.
    untracked: BTreeSet<TableId>,
    /// True if a result depends on which tables exist.
    pub has_read_catalogue: bool,
}

impl UnlockedReads {
    pub fn key(&mut self, table: TableId, key: &[u8]) {
        if self.is_last(table, key) {
            return;
        }
        if self.keys.len() < rare::size("tracked keys", KEYS_MAX) && !rare::forced(Site::ReadsUntracked) {
            self.keys.push((table, key.to_vec()));
        } else {
            self.untracked.insert(table);
        }
    }

    pub fn range(&mut self, table: TableId, index: Option<usize>, from: Vec<u8>, to: Option<Vec<u8>>) {
        if let Some((.., last)) =
            self.ranges.last_mut().filter(|last| (last.0, last.1, &last.2) == (table, index, &from))
        {
            // An interrupted scan was resumed, so extend the range already recorded for it.
            *last = last.take().zip(to).map(|(a, b)| a.max(b));
        } else if self.ranges.len() < rare::size("tracked ranges", RANGES_MAX)
            && !rare::forced(Site::ReadsUntracked)
        {
            self.ranges.push((table, index, from, to));
        } else {
            self.untracked.insert(table);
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

    /// Returns whether all reads of a table are tracked so far.
    pub fn tracks(&self, table: TableId) -> bool {
        !self.untracked.contains(&table)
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
    /// The tables whose rows the current statement has written or read, each with the intention lock that it needs there.
    pub fn tables_used(&self) -> impl Iterator<Item = (TableId, LockMode)> {
        self.used.iter().map(|(table, intention)| (*table, intention.unwrap_or(LockMode::IntentionShared)))
    }

    /// Returns whether the transaction may have read the row of its last conflict without a lock.
    pub fn may_have_read_too_new(&self, store: &Store) -> bool {
        let (Some((table, key)), Some(at)) = (&self.too_new, self.snapshot) else { return false };
        let version = store.tables.get(table).and_then(|table| table.rows.get(&key[..])?.at(at));
        let covers = |(id, index, from, to): &Range| {
            (id, *index) == (table, None) && from <= key && to.as_ref().is_none_or(|to| key < to)
        };
        let reads = &self.unlocked;
        self.is_snapshot_seen
            && version.is_some_and(Version::is_row)
            && (!reads.tracks(*table)
                || reads.ranges.iter().any(covers)
                || reads.keys.iter().any(|read| (&read.0, &read.1) == (table, key)))
    }

    /// Moves the snapshot to the newest published state if all reads and writes are still valid in that state.
    /// Returns whether the snapshot moved.
    pub fn extend(&mut self, store: &Store) -> bool {
        let (Some(at), now) = (self.snapshot, store.applied()) else { return false };
        if now <= at || self.sees_newest() || self.definitions.check(store, |_| true).is_err() {
            return false;
        }
        // As in InnoDB, a look at the catalogue does not fix the snapshot.
        if self.unlocked.has_read_catalogue
            && (self.is_snapshot_seen && has_other_tables(store, at) || zoo::on(Bug::SnapshotStuckBeforeLock))
        {
            return false;
        }
        let Some(set) = self.all_reads(store, at) else { return false };

        let (mut budget, origin) = (rare::size("rechecked keys", LOOKS_MAX) as u32, Slot::ALL[0]);
        let reads_stand = set.reads.iter().all(|read| store.certify_read(&set, read, origin).is_ok())
            && set.ranges.iter().all(|range| {
                matches!(store.certify_range(&set, range, &mut None, origin, &mut budget), Some(Ok(())))
            });

        // The work for the locks is at most that of the statements which have taken them.
        let locks_stand = set.locks.iter().all(|lock| {
            let budget = &mut { u32::MAX };
            // Once locks on unique values are joined, only a mark shows that one of the values has left its index.
            let verdict = match (lock.keys.index, lock.mode) {
                (Some(_), LockMode::Shared) => {
                    store.certify_lock(&set, lock, &mut Default::default(), origin, budget)
                }
                _ => store.certify_locked_rows(&set, lock, lock.mode, &mut None, origin, budget),
            };
            verdict == Some(Ok(()))
        });

        let moves = reads_stand && locks_stand || zoo::on(Bug::SnapshotMovesBlindly);
        if moves {
            self.snapshot = Some(now);
        }
        moves
    }

    /// All that the transaction has read, written or locked in the tables that have changed since its snapshot `at`.
    /// `None` if one of its tables has another definition now, because it has already seen the old columns.
    fn all_reads(&self, store: &Store, at: Seqno) -> Option<WriteSet> {
        let mut set = WriteSet { checks_marks: true, ..WriteSet::default() };
        let place = |set: &mut WriteSet, id: TableId| {
            let table = store.tables.get(&id).filter(|table| table.dropped.is_none())?;
            let version = table.info().schema_version;
            table.head_at(at).filter(|then| then.info.schema_version == version)?;
            Some(set.table_number(id, version))
        };
        let key = |table, key: &[u8], read_at| ReadKey {
            table,
            key: Bytes::copy_from_slice(key),
            read_at,
            held: false,
        };
        let range = |table, index, from: &[u8], to: Option<&[u8]>| {
            let (from, to) = (Bytes::copy_from_slice(from), to.map(Bytes::copy_from_slice));
            ReadRange { table, index, from, to, read_at: at }
        };

        for (id, part) in &self.tables {
            let table = place(&mut set, *id).filter(|at| set.tables[*at].1 == part.info.schema_version)?;
            if store.tables[id].changed > at {
                set.reads.extend(part.writes.iter().map(|(it, write)| key(table, it, write.read_at)));
                let values = part.unique_values();
                set.ranges
                    .extend(values.map(|(n, value)| range(table, Some(n), value, Some(&key::past(value)))));
            }
        }
        for (keys, taken) in self.held.iter().filter(|(keys, _)| store.tables[&keys.space.0].changed > at) {
            let mode = if let Guard::Lock(mode) = keys.guard { mode } else { LockMode::Gap };
            let keys = self.range_in(&mut set, keys, taken.at);
            set.locks.push(HeldLock { mode, keys });
        }

        for id in &self.unlocked.untracked {
            let table = place(&mut set, *id)?;
            set.ranges.push(range(table, None, &[], None));
        }
        for (id, it) in &self.unlocked.keys {
            let table = place(&mut set, *id)?;
            set.reads.push(key(table, it, at));
        }
        for (id, index, from, to) in
            self.unlocked.ranges.iter().filter(|_| !zoo::on(Bug::SnapshotMovesPastScan))
        {
            let table = place(&mut set, *id)?;
            set.ranges.push(range(table, *index, from, to.as_deref()));
        }
        Some(set)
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
