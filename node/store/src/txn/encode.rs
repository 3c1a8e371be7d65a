//! Encodes a transaction's write-set for the log.

use crate::certify::conflict;
use crate::op::{Op, ReadKey, ReadRange, RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::txn::locking::missed_range;
use crate::txn::{Part, Range, Txn};
use crate::zoo::Bug;
use crate::{key, row, zoo};
use plait_base::Bytes;
use std::collections::BTreeMap;

impl Txn {
    /// Encodes the operation that commits this transaction; `None` if nothing was written. A read-only
    /// transaction needs no commit, because its snapshot was consistent.
    pub fn encode(&self, store: &Store) -> Option<Bytes> {
        self.write_set(store).map(|set| Op::WriteSet(set).encode())
    }

    /// Like [`encode`](Txn::encode), but before the encoding.
    pub fn write_set(&self, store: &Store) -> Option<WriteSet> {
        assert!(self.cascades.is_empty(), "what follows from a change is done before the next");
        if !self.has_writes() {
            return None;
        }
        let mut set = WriteSet::default();
        for part in self.tables.values() {
            let untouched = part.writes.is_empty() && part.held.is_empty();
            if untouched && part.reads.is_empty() && part.ranges.is_empty() && part.missed.is_empty() {
                continue;
            }
            let table = set.tables.len();
            set.tables.push((part.info.id, part.info.schema_version));
            for (key, write) in &part.writes {
                let (key, read_at) = (Bytes::copy_from_slice(key), write.read_at);
                let change = match (&write.base, &write.now) {
                    (None, Some(now)) => RowChange::Insert(Bytes::copy_from_slice(now)),
                    (Some(base), Some(now)) if base != now => RowChange::Update {
                        before: row::hash(base),
                        cells: (row::diff(base, now).into_iter())
                            .map(|(at, cell)| (at, Bytes::copy_from_slice(cell)))
                            .collect(),
                    },
                    (Some(base), None) => RowChange::Delete { before: row::hash(base) },
                    // The transaction restored the row's original state, so the key is certified as a read.
                    (None, None) | (Some(_), Some(_)) => {
                        set.reads.push(ReadKey { table, key, read_at, held: false });
                        continue;
                    }
                };
                set.rows.push(RowOp { table, key, read_at, locked_at: write.locked_at, change });
            }
            for (key, read_at) in &part.held {
                if !part.writes.contains_key(key) {
                    let (key, read_at) = (Bytes::copy_from_slice(key), *read_at);
                    set.reads.push(ReadKey { table, key, read_at, held: true });
                }
            }
            for (key, read_at) in part.reads.iter().filter(|_| !self.galera) {
                if !part.writes.contains_key(key) {
                    let (key, read_at) = (Bytes::copy_from_slice(key), *read_at);
                    set.reads.push(ReadKey { table, key, read_at, held: false });
                }
            }
            let missed = part.missed.iter();
            set.ranges.extend(missed.map(|(keys, at)| missed_range(table, keys.clone(), *at)));
            // Under Galera's rules, a range is certified only if it was read for a foreign key check.
            for range in part.ranges.iter().filter(|range| range.foreign || !self.galera) {
                set.ranges.push(ReadRange {
                    table,
                    index: range.index,
                    from: Bytes::copy_from_slice(&range.from),
                    to: range.to.as_deref().map(Bytes::copy_from_slice),
                    read_at: range.read_at,
                });
            }
        }
        self.add_locks(store, &mut set);
        if zoo::on(Bug::LastSeenAtCommit) {
            let at = store.applied();
            set.rows.iter_mut().for_each(|row| (row.read_at, row.locked_at) = (at, at));
            set.reads.iter_mut().for_each(|read| read.read_at = at);
            set.ranges.iter_mut().for_each(|range| range.read_at = at);
        }
        let rows = set.rows.iter().map(|row| row.read_at);
        let reads = set.reads.iter().map(|read| read.read_at);
        let ranges =
            set.ranges.iter().chain(set.locks.iter().map(|lock| &lock.keys)).map(|range| range.read_at);
        set.read_at = rows.chain(reads).chain(ranges).min().expect("a write was read for");
        Some(set)
    }

    /// The conflict of a written row that another transaction has changed since. Such a row hides the other one's unique
    /// values from this transaction, so certification may meet a duplicate before it meets the conflict.
    pub fn lost_write(&self, store: &Store) -> Option<crate::Error> {
        self.tables.values().find_map(|part| {
            let rows = &store.table_as(&part.info)?.rows;
            part.writes.iter().find_map(|(key, write)| {
                let winner = rows.get(key)?.newest.seqno;
                (winner > write.read_at).then(|| conflict(&part.info, key, write.read_at, winner))
            })
        })
    }

    /// Each table that the transaction has written, with the number of its written rows.
    pub fn written(&self) -> impl Iterator<Item = (&str, u64)> {
        let parts = self.tables.values().filter(|part| !part.writes.is_empty());
        parts.map(|part| (part.info.name(), part.writes.len() as u64))
    }
}

impl Part {
    /// Merges this table's read keys and ranges into one enclosing range per index. Each range gets the earliest
    /// snapshot of the merged reads.
    pub(super) fn coarsen(&mut self) {
        let mut spans = BTreeMap::new();
        let keys = self.reads.iter().map(|(key, at)| Range {
            index: None,
            from: key.clone(),
            to: Some(key::after(key)),
            read_at: *at,
            foreign: false,
        });
        for range in keys.chain(self.ranges.iter().cloned()) {
            let span = spans.entry((range.index, range.foreign)).or_insert_with(|| range.clone());
            let Range { from, to, read_at, .. } = range;
            span.from = span.from.clone().min(from);
            span.to = span.to.take().zip(to).map(|(a, b)| a.max(b));
            span.read_at = span.read_at.min(read_at);
        }
        self.reads.clear();
        self.ranges = spans.into_values().collect();
    }
}
