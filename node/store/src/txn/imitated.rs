//! Serves the imitations of `plait test`: the locks in which MySQL 8.4 differs from MariaDB, and a view of the requests.
//!
//! On MySQL, a range of the primary key ends with a gap, and not with the next row. A unique value that is found needs no gap.
//! `READ COMMITTED` releases the entries that do not match. An insert that is undone leaves a lock on its gap.
//! `tests/imitations` compares these rules with MySQL.

use crate::conflicts::LockMode;
use crate::store::Store;
use crate::table::TableInfo;
use crate::txn::locks::{KeyRange, KeySpace, LockRequest, Wanted, lock_key};
use crate::txn::{Scan, Txn};
use crate::{index, key};

/// A key that the transaction has inserted, with the gap that it has divided.
#[derive(Debug)]
pub(super) struct InsertedKey {
    space: KeySpace,
    key: Vec<u8>,
    gap: KeyRange,
}

/// The first key above all entries for which the lock of `key` stands.
fn end_of(space: KeySpace, key: &[u8]) -> Vec<u8> {
    if space.1.is_none() { key::after(key) } else { key::past(key) }
}

fn inserted_key(request: &LockRequest) -> Option<(KeySpace, &[u8])> {
    match &request.wanted {
        Wanted::Key { key, mode: LockMode::Insert, .. } => Some((request.space, key)),
        _ => None,
    }
}

impl Txn {
    /// The requests that [`take_requests`](Txn::take_requests) would return.
    pub fn requests(&self) -> &[LockRequest] {
        &self.requests
    }

    /// The keys of committed rows and index entries that the transaction has removed.
    pub fn removed_keys(&self) -> Vec<(KeySpace, Vec<u8>)> {
        let mut removed = Vec::new();
        for (table, part) in &self.tables {
            for (key, write) in part.writes.iter().filter(|(_, write)| write.base.is_some()) {
                if write.now.is_none() {
                    removed.push(((*table, None), key.clone()));
                }
                let moves = index::moves(&part.info, key, write.base.as_deref(), write.now.as_deref());
                for (at, def, [old, _]) in moves {
                    removed.extend(old.map(|entry| ((*table, Some(at)), lock_key(def, &entry).to_vec())));
                }
            }
        }
        removed
    }

    /// Remembers the gaps of the inserts among these granted requests, if MySQL would lock them after an undo.
    pub fn note_inserts(&mut self, store: &Store, granted: &[LockRequest]) {
        if !self.locks_as_mysql || !self.locks_gaps() {
            return;
        }

        for (space, key) in granted.iter().filter_map(inserted_key) {
            let Some(info) = store.tables.get(&space.0).map(|table| table.info()) else { continue };
            let below = self.neighbour(store, info, space.1, key, true);
            let above = self.neighbour(store, info, space.1, &end_of(space, key), false);

            let lock_of = |entry: Vec<u8>| {
                space.1.map_or(&entry[..], |at| lock_key(&info.def.indexes[at], &entry)).to_vec()
            };
            let from = below.map_or_else(Vec::new, |entry| key::after(&entry));
            let gap = KeyRange { from, to: above.map(lock_of) };
            self.inserted_keys.push(InsertedKey { space, key: key.to_vec(), gap });
        }
    }

    /// Takes the gaps whose inserts have been undone since the last call. Their locks never wait.
    pub fn take_undone_gaps(&mut self) -> Vec<LockRequest> {
        let all = std::mem::take(&mut self.inserted_keys);
        let (kept, undone): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|it| self.keeps_insert(it.space, &it.key));
        self.inserted_keys = kept;

        let mut requests = Vec::new();
        for InsertedKey { space, key, gap } in undone {
            let end = end_of(space, &key);
            let halves = [
                Wanted::Gap { keys: KeyRange { from: gap.from, to: Some(end.clone()) }, below: true },
                Wanted::Gap { keys: KeyRange { from: end, to: gap.to }, below: false },
            ];
            requests.extend(halves.map(|wanted| LockRequest { space, wanted, purpose: None }));
        }
        requests
    }

    /// Locks a unique value of a new row that is free. MySQL inserts it before a later index can show a duplicate.
    pub(super) fn claim_free_value(&mut self, space: KeySpace, value: &[u8], row_keys: &[&[u8]]) {
        let is_claimed = |(own, key): (KeySpace, &[u8])| own == (space.0, None) && row_keys == [key];
        if self.locks_as_mysql && self.requests.iter().filter_map(inserted_key).any(is_claimed) {
            self.lock(space, value, LockMode::Insert);
        }
    }

    /// Requests MySQL's lock behind an ascending range of the primary key. It needs none if a row equals the upper bound.
    pub(super) fn end_range_as_mysql(&mut self, store: &Store, info: &TableInfo, edge: &[u8]) {
        let is_bound = |last: Vec<u8>| key::is_past(edge, &last) || edge == key::after(&last);
        if !self.neighbour(store, info, None, edge, true).is_some_and(is_bound) {
            self.lock_gap_above(store, info, None, edge);
        }
    }
}

impl Scan {
    /// With `is_covering`, the statement needs only the entries of the index. As in InnoDB, a shared lock then leaves the rows free.
    pub fn covering(self, is_covering: bool) -> Scan {
        Scan { is_covering, ..self }
    }
}
