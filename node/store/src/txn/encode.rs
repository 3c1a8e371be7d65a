//! Encodes a transaction's write-set for the log.

use crate::certify::conflict;
use crate::conflicts::LockMode;
use crate::op::{HeldLock, Op, ReadKey, RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::txn::Txn;
use crate::txn::held::{Guard, LockedKeys};
use crate::zoo::Bug;
use crate::{row, zoo};
use plait_base::Bytes;

/// The ways in which a write-set can name keys.
enum Named {
    Lock(LockMode),
    Unchanged,
    /// The row must still exist.
    Existing,
}

impl Txn {
    /// Encodes the operation that commits this transaction; `None` if it [takes no part](Txn::takes_part).
    pub fn encode(&self, store: &Store) -> Option<Bytes> {
        self.write_set(store).map(|set| Op::WriteSet(set).encode())
    }

    /// Like [`encode`](Txn::encode), but before the encoding.
    pub fn write_set(&self, store: &Store) -> Option<WriteSet> {
        assert!(self.cascades.is_empty(), "what follows from a change is done before the next");
        let is_needed = self.has_writes() || self.takes_part() && store.certifies_locks();
        if !is_needed {
            return None;
        }
        let checks_marks = self.lists_locks && !self.galera && store.certifies_locks();
        let mut set = WriteSet { checks_marks, ..WriteSet::default() };
        for part in self.tables.values().filter(|part| !part.writes.is_empty()) {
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
        }
        self.add_locks(store, &mut set);
        self.definitions
            .add_to(&mut set, checks_marks && store.follows_law() && !zoo::on(Bug::IntentionNotTaken));
        if zoo::on(Bug::LastSeenAtCommit) {
            let at = store.applied();
            set.rows.iter_mut().for_each(|row| (row.read_at, row.locked_at) = (at, at));
            set.reads.iter_mut().for_each(|read| read.read_at = at);
            set.ranges.iter_mut().for_each(|range| range.read_at = at);
            set.locks.iter_mut().for_each(|lock| lock.keys.read_at = at);
        }
        let rows = set.rows.iter().map(|row| row.read_at);
        let reads = set.reads.iter().map(|read| read.read_at);
        let ranges =
            set.ranges.iter().chain(set.locks.iter().map(|lock| &lock.keys)).map(|range| range.read_at);
        set.read_at = rows.chain(reads).chain(ranges).min()?;
        Some(set)
    }

    /// Adds the locks and the certified reads to a write-set that has the transaction's rows.
    fn add_locks(&self, store: &Store, set: &mut WriteSet) {
        for (keys, at, _) in self.locks() {
            let Some(named) = self.naming(store, &keys) else { continue };
            let range = self.range_in(set, &keys, at);
            let changed =
                keys.row().filter(|_| keys.guard == Guard::Lock(LockMode::Update)).and_then(|key| {
                    set.rows.binary_search_by(|it| (it.table, &it.key[..]).cmp(&(range.table, key))).ok()
                });

            match (changed.map(|number| &mut set.rows[number]), named) {
                (Some(_), _) if zoo::on(Bug::LockCountsFromChange) => {}
                (Some(row), _) => {
                    row.read_at = row.read_at.min(at);
                    // The row's new index entries were locked only by the change, so a lock that has held does not count.
                    if store.newest_mark(keys.space, LockMode::Update.rivals(self.origin), &row.key) > at {
                        row.locked_at = row.locked_at.min(at);
                    }
                }
                (None, Named::Lock(mode)) => set.locks.push(HeldLock { mode, keys: range }),
                (None, named) if keys.row().is_some() => {
                    let held = matches!(named, Named::Existing);
                    set.reads.push(ReadKey { table: range.table, key: range.from, read_at: at, held });
                }
                (None, _) => set.ranges.push(range),
            }
        }
    }

    /// How a write-set names these keys, if at all. Galera's rules and older ones know fewer locks.
    fn naming(&self, store: &Store, keys: &LockedKeys) -> Option<Named> {
        let mode = match keys.guard {
            Guard::Read => return Some(Named::Unchanged),
            Guard::Searched => return (!self.galera).then_some(Named::Unchanged),
            Guard::Lock(mode) => mode,
        };
        let is_of_value = keys.space.1.is_some() && !matches!(mode, LockMode::Gap | LockMode::Insert);

        match mode {
            LockMode::Parent if store.follows_law() && !self.galera && !zoo::on(Bug::ParentAllowsUpdate) => {
                Some(Named::Lock(LockMode::Shared))
            }
            _ if store.follows_law() && !self.galera => Some(Named::Lock(mode)),
            LockMode::Parent => Some(Named::Existing),
            _ if self.galera || mode.is_of_table() || is_of_value => None,
            _ if !store.certifies_locks() => Some(Named::Unchanged),
            _ if mode.is_exclusive() => Some(Named::Lock(LockMode::Exclusive)),
            _ => Some(Named::Lock(mode)),
        }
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
