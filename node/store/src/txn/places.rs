//! Secondary keys in a transaction. The transaction uses its own index entries for rows that it wrote, and
//! the store's entries for all other rows.
//!
//! Invariant: an index entry yields a row if and only if the row's visible version matches the entry's
//! values.
//! A certified read through an index is certified twice. Each row is certified by its key, because the
//! row may change or leave the range. The range is certified because new rows may enter it.

use crate::conflicts::LockMode;
use crate::definition::{IndexDef, IndexPart};
use crate::error::Error;
use crate::fulltext::large::unindexed;
use crate::index::stands;
use crate::store::Store;
use crate::table::TableInfo;
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{KeyRange, LockPurpose, Undone, Wanted, lock_key};
use crate::txn::scan::{Ahead, earlier};
use crate::txn::{Isolation, Part, Scan, Txn, Visitor, Walk};
use crate::value::Value;
use crate::{index, key};
use plait_base::Seqno;
use std::borrow::Cow;
use std::ops::Bound;
use std::sync::Arc;

/// Upper bounds for a key: the bytes of one value without its text, and the bytes for each byte of a text.
const CELL_BYTES_MAX: usize = 32;
const WEIGHT_BYTES_MAX: usize = 40;

/// The memory of one of a transaction's own index entries, beside its bytes.
const PLACE_BYTES: u64 = 64;
/// Beyond so many own entries in a FULLTEXT key, a further row gets only one, as a large text does.
const WORDS_MAX: usize = 10_000;

impl Part {
    /// The unique values of the written rows, each with the position of its index. They were free in the snapshot.
    pub(super) fn unique_values(&self) -> impl Iterator<Item = (usize, &[u8])> {
        let unique = self.info.def.indexes.iter().enumerate().filter(|(_, def)| def.unique);
        unique.flat_map(|(n, def)| {
            let values = self.places[n].iter().map(|entry| index::split(def, entry).0);
            values.filter(|value| !key::has_null(value)).map(move |value| (n, value))
        })
    }

    /// Updates the transaction's own index entries after a row was written.
    pub(super) fn moved(&mut self, key: &[u8], before: Option<&[u8]>, now: Option<&[u8]>) {
        let length = |row: Option<&[u8]>| row.map_or(0, |row| row.len() as u64);
        self.rows_bytes = self.rows_bytes + length(now) - length(before);

        let info = Arc::clone(&self.info);
        let cost = |place: &[u8]| (place.len() + key.len()) as u64 + PLACE_BYTES;
        for (places, def) in self.places.iter_mut().zip(&info.def.indexes) {
            if let Some(row) = before {
                let mut remove = |place: Vec<u8>| {
                    self.places_bytes -= cost(&place) * u64::from(places.remove(&index::entry(place, key)));
                };
                index::own_places(&info, def, row, &mut remove);
                if def.fulltext {
                    remove(unindexed());
                }
            }

            let leaves_words_out = def.fulltext && places.len() > WORDS_MAX;
            let mut insert = |place: Vec<u8>| {
                self.places_bytes += cost(&place) * u64::from(places.insert(index::entry(place, key)));
            };
            match now {
                Some(_) if leaves_words_out => insert(unindexed()),
                Some(row) => index::own_places(&info, def, row, insert),
                None => {}
            }
        }
    }
}

impl Txn {
    /// Continues a scan of a secondary key that locks nothing, and sees the rows as they were at `at`.
    pub(super) fn walk_places(
        &mut self,
        store: &Store,
        scan: &mut Scan,
        at: Seqno,
        budget: &mut u32,
        each: &mut Visitor<'_>,
    ) -> Result<Walk, Error> {
        let info = Arc::clone(&scan.info);
        let n = scan.index.expect("the caller looked");
        let def = &info.def.indexes[n];
        let table = self.unaltered(store, &info)?;
        let (part, rest) = (self.tables.get(&info.id), scan.rest());
        let mut theirs = Ahead::new(rest.map(|rest| table.indexes[n].entries.keys(rest)), scan.backwards);
        let mut own = Ahead::new(
            part.zip(rest).map(|(part, rest)| part.places[n].range::<[u8], _>(rest)),
            scan.backwards,
        );
        let mut last: Option<&[u8]> = None;
        let mut ended = Walk::End;
        let mut newest = table.indexes[n].left.min(at);
        let mut read: Vec<&[u8]> = Vec::new();
        loop {
            let (first, second) = (theirs.first, own.first.map(Vec::as_slice));
            let order = earlier(first, second, scan.backwards);
            let mine = order.is_ge();
            let Some(entry) = (if mine { second } else { first }) else { break };
            if *budget == 0 {
                ended = Walk::Yield;
                break;
            }
            *budget -= 1;
            if mine {
                own.take();
            }
            if order.is_le() {
                theirs.take();
            }
            let (place, key) = index::split(def, entry);
            let write = part.and_then(|part| part.writes.get(key));
            let row = match (mine, write) {
                (true, Some(write)) => write.now.as_deref().map(Cow::Borrowed),
                // Rows written by this transaction are found through the transaction's own index entries.
                (false, Some(_)) => None,
                _ => table.rows.get(key).and_then(|row| {
                    let version = row.at(at)?;
                    newest = newest.max(version.seqno);
                    // A row without older versions has only the entries of its newest one.
                    let here = row.older.is_empty() || index::may_stand(&info, def, Some(version), place);
                    info.row(version).filter(|_| here)
                }),
            };
            last = Some(entry);
            let Some(row) = row else { continue };
            read.extend(first.filter(|_| !mine).map(|entry| &entry[place.len()..]));
            if each(key, &row).is_break() {
                ended = Walk::Stopped;
                break;
            }
        }
        let last = last.map(<[u8]>::to_vec);
        self.rest_on(newest);
        for key in &read {
            self.access((info.id, None), None, || KeyRange::between(key, key));
            self.note_read(&info, key);
        }
        if last.is_some() {
            scan.last = last;
        }
        self.walked(scan, ended);
        Ok(ended)
    }

    /// Finds rows, other than `except`, that collide with `values` in a unique index. Returns pairs of (index
    /// position, primary key), sorted by index position. Their unique values are locked in `mode`.
    pub fn rivals(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        except: &[&[u8]],
        values: &[Value],
        mode: LockMode,
    ) -> Result<Vec<(usize, Vec<u8>)>, Error> {
        let (mut rivals, mut free) = (Vec::new(), Vec::new());
        for (n, def) in info.def.indexes.iter().enumerate().filter(|(_, def)| def.unique) {
            let (place, null) = index::place(info, def, |column| values[column].clone());
            if null {
                continue;
            }
            let value = || KeyRange { from: place.clone(), to: Some(key::past(&place)) };
            self.access((info.id, Some(n)), Some(LockMode::Gap), value);

            let (at, table) = (self.seen_by_writes(), self.unaltered(store, info)?);
            let range = (Bound::Included(place.clone()), Bound::Excluded(key::past(&place)));
            let part = self.tables.get(&info.id);
            let own = part.into_iter().flat_map(|part| part.places[n].range(range.clone()));
            let mut own = own.map(|entry| index::split(def, entry).1).peekable();
            let is_written = own.peek().is_some();
            if let Some(key) = own.find(|key| !except.contains(key)) {
                rivals.push((n, key.to_vec()));
                continue;
            }
            let mut newest = table.indexes[n].left.min(at);
            let mut lost = None;
            for entry in table.indexes[n]
                .entries
                .keys((Bound::Included(place.as_slice()), Bound::Excluded(key::past(&place).as_slice())))
            {
                let key = index::split(def, entry).1;
                if except.contains(&key) || part.is_some_and(|part| part.writes.contains_key(key)) {
                    continue;
                }
                let Some(row) = table.rows.get(key) else { continue };
                let here = stands(info, def, row.at(at), &place);
                // The conflict is reported at once, because the commit would fail. If the transaction has written the value
                // before, InnoDB would have made the other row wait, and would report no duplicate here.
                if here && is_written
                    || row.newest.seqno > at && here != stands(info, def, Some(row.newest), &place)
                {
                    lost = Some((key.to_vec(), row.newest.seqno));
                    break;
                }
                if here {
                    newest = newest.max(row.newest.seqno);
                    rivals.push((n, key.to_vec()));
                    // Older rules know no lock on a unique value.
                    if !store.follows_law() && !self.galera {
                        let row = LockedKeys::key((info.id, None), Guard::Lock(LockMode::Parent), key);
                        self.certify(info, row);
                    }
                    break;
                }
            }
            self.rest_on(newest);
            if lost.is_some() || rivals.last().is_some_and(|(index, _)| *index == n) {
                // InnoDB locks the gap below a duplicate too, at every level.
                self.lock_gap_below(store, info, Some(n), &place);
                self.lock((info.id, Some(n)), &place, mode);
                self.note_found((info.id, Some(n)), &place, mode);
                // The primary key that the new row has claimed may not be needed.
                self.undone = self.undone.max(Some(Undone::InStatement));
            }
            if let Some((key, winner)) = lost {
                return Err(self.lost(info, &key, winner));
            }
            if rivals.is_empty() {
                self.claim_free_value((info.id, Some(n)), &place, except);
            }
            if rivals.is_empty() && self.isolation == Isolation::Serializable {
                free.push((Some(n), KeyRange { to: Some(key::past(&place)), from: place }));
            }
        }

        // An upsert changes the first rival, so it depends on the keys that were free, and that it will not insert.
        if !rivals.is_empty() && mode.is_exclusive() && self.isolation == Isolation::Serializable {
            for (index, keys) in except.iter().map(|key| (None, KeyRange::between(key, key))).chain(free) {
                self.want(
                    (info.id, index),
                    Wanted::Searched { keys, rows: None, mode, backwards: false, keep: true },
                );
            }
        }
        Ok(rivals)
    }

    /// Records the locks that a write-set's row would no longer show after a further write of it: on the entries that the
    /// transaction has added and now removes, and on those that it has removed and now restores. It has had them since `locked_at`.
    pub(super) fn hold_passing_entries(
        &mut self,
        info: &TableInfo,
        key: &[u8],
        [base, before, now]: [Option<&[u8]>; 3],
        locked_at: Seqno,
    ) {
        for (at, def, [old, new]) in index::moves(info, key, before, now) {
            let committed = base.map(|row| index::entry(index::place_of(info, def, row).0, key));
            let removed = old.filter(|old| Some(old) != committed.as_ref()).map(|it| (it, LockMode::Insert));
            let restored = new.filter(|new| def.unique && Some(new) == committed.as_ref());

            for (entry, mode) in removed.into_iter().chain(restored.map(|it| (it, LockMode::Exclusive))) {
                let keys = LockedKeys::key((info.id, Some(at)), Guard::Lock(mode), lock_key(def, &entry));
                self.held.add(keys, locked_at, LockPurpose::Write);
            }
        }
    }

    /// Refuses values that would duplicate another row in a unique key.
    pub(super) fn unique(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        except: &[&[u8]],
        values: &[Value],
    ) -> Result<(), Error> {
        let most = |part: &IndexPart| match &values[part.column] {
            Value::Text(text) => CELL_BYTES_MAX + WEIGHT_BYTES_MAX * text.len(),
            Value::Bytes(bytes) => CELL_BYTES_MAX + 2 * bytes.len(),
            _ => CELL_BYTES_MAX,
        };
        let may_be_long = |def: &IndexDef| def.parts.iter().map(most).sum::<usize>() > key::KEY_BYTES_MAX;
        for def in info.def.indexes.iter().filter(|def| !def.fulltext && may_be_long(def)) {
            let (place, _) = index::place(info, def, |column| values[column].clone());
            let (got, max) = (place.len() as u64, key::KEY_BYTES_MAX as u64);
            if got > max {
                return Err(Error::TooLarge { what: "a key, in bytes,", got, max });
            }
        }
        match self.rivals(store, info, except, values, LockMode::Shared)?.into_iter().next() {
            None => Ok(()),
            Some((n, key)) => Err(self.duplicate(info, Some(&info.def.indexes[n]), values, &key)),
        }
    }
}
