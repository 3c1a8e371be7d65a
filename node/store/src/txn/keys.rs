//! Reads that a key answers without the rows. They take no locks, so a caller that gets `None` must scan as usual.
//!
//! An index entry knows nothing of versions. It can stand for its row only while every entry of the index belongs to a
//! newest version, and none is newer than the snapshot.
//! Source: PostgreSQL's index-only scans, which ask a visibility map for each page. Here one test covers the whole index.

use crate::store::Store;
use crate::table::{Table, TableInfo};
use crate::txn::locks::{KeyRange, Locking};
use crate::txn::scan::Ahead;
use crate::txn::{Isolation, Scan, Txn, Walk};
use crate::{index, key};
use std::borrow::Cow;
use std::ops::ControlFlow;

/// Finds the row of an index entry.
pub type RowOf<'a, 's> = &'a dyn Fn() -> Cow<'s, [u8]>;

impl Scan {
    /// Leaves out the keys that share their first `parts` values with the last one that was visited.
    pub fn leap(&mut self, parts: usize) {
        let Some(last) = &mut self.last else { return };
        last.truncate(key::length(last, parts).expect("a visited key has all its values"));
        if !self.backwards {
            key::push_past(last);
        }
    }
}

impl Txn {
    /// The table, if the transaction's reads of it are not certified and it has written none of its rows.
    fn untouched<'s>(&mut self, store: &'s Store, info: &TableInfo) -> Option<&'s Table> {
        self.seen_by(store, info, Locking::None).ok()?;
        let written = self.tables.get(&info.id).is_some_and(|part| !part.writes.is_empty());
        store.table_as(info).filter(|_| !written && self.isolation != Isolation::Serializable)
    }

    /// Like [`walk`](Txn::walk) through a secondary key, but `each` gets the index entries. Returns `None` and reads
    /// nothing if the entries alone do not tell which rows the snapshot has.
    pub fn walk_entries<'s>(
        &mut self,
        store: &'s Store,
        scan: &mut Scan,
        budget: &mut u32,
        mut each: impl FnMut(&'s [u8], RowOf<'_, 's>) -> ControlFlow<()>,
    ) -> Option<Walk> {
        let (table, n) = (self.untouched(store, &scan.info)?, scan.index?);
        let (info, index) = (table.info(), &table.indexes[n]);
        let (def, changed) = (&info.def.indexes[n], index.entered.max(index.left));
        // Each row has one entry for its newest version, so any further entry belongs to an older version.
        if scan.locking.mode().is_some()
            || def.fulltext
            || changed > self.at()
            || index.entries.len() as u64 != table.live
        {
            return None;
        }
        self.access_for_scan(scan, None);

        let mut entries = Ahead::new(scan.rest().map(|rest| index.entries.keys(rest)), scan.backwards);
        let (mut last, mut ended) = (None, Walk::End);
        let at = self.at();
        while let Some(entry) = entries.take() {
            if *budget == 0 {
                ended = Walk::Yield;
                break;
            }
            *budget -= 1;
            last = Some(entry);
            // `each` may ask for the row.
            self.access((info.id, None), None, || {
                let key = index::split(def, entry).1;
                KeyRange::between(key, key)
            });
            if self.unlocked.tracks(info.id) {
                self.unlocked.key(info.id, index::split(def, entry).1);
            }
            let row = || {
                let version = table.rows.get(index::split(def, entry).1).and_then(|row| row.at(at));
                version.and_then(|version| info.row(version)).expect("the snapshot has the row of each entry")
            };
            if each(entry, &row).is_break() {
                ended = Walk::Stopped;
                break;
            }
        }
        if let Some(last) = last {
            scan.last = Some(last.to_vec());
        }
        self.rest_on(changed);
        self.walked(scan, ended);
        Some(ended)
    }

    /// The encoded values that the first column of a key may have in the snapshot, in their order; `None` if there are
    /// more than `max`. The whole key counts as read, because a row with another value would change the answer.
    pub fn first_values(
        &mut self,
        store: &Store,
        info: &TableInfo,
        index: Option<usize>,
        max: usize,
    ) -> Option<Vec<Vec<u8>>> {
        let table = self.untouched(store, info)?;
        let values = store.first_values(info, index, max)?;
        self.rest_on(index.map_or(table.changed, |n| table.indexes[n].left).min(self.at()));
        self.unlocked.range(info.id, index, Vec::new(), None);
        self.access((info.id, index), None, || KeyRange { from: Vec::new(), to: None });
        Some(values)
    }
}
