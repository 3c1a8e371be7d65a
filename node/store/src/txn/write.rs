//! The writes of a transaction: each finds the newest row under its key, checks keys and parents, and is kept until the
//! commit.

use crate::apply::{PRIMARY, duplicate};
use crate::conflicts::LockMode;
use crate::error::Error;
use crate::fulltext::large::texts;
use crate::store::Store;
use crate::table::TableInfo;
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::is_unique_value;
use crate::txn::{Found, Isolation, Txn, Write, entry};
use crate::value::Value;
use crate::{index, key, row};
use plait_base::Seqno;
use std::borrow::Cow;
use std::sync::Arc;

/// The size of one write in a write-set.
pub(super) fn written_bytes(key: &[u8], row: Option<&[u8]>) -> u64 {
    (key.len() + row.map_or(0, <[u8]>::len) + 16) as u64
}

impl Txn {
    /// Reads and locks the row that an update or a delete of `key` would change. If there is none, its gap is locked and
    /// its absence is certified. Reports a conflict if the row is newer than what the statement sees.
    pub fn find(&mut self, store: &Store, info: &Arc<TableInfo>, key: &[u8]) -> Result<Found, Error> {
        let found = self.occupant(store, info, key, LockMode::Update)?;
        if found.row.is_none() && !found.own {
            self.lock_absent(store, info, None, key, LockMode::Update);
        }
        Ok(found)
    }

    /// Like [`find`](Txn::find), for a key that will be inserted if it is absent. So no gap is locked.
    pub fn occupant(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: &[u8],
        mode: LockMode,
    ) -> Result<Found, Error> {
        if let Some(write) = self.tables.get(&info.id).and_then(|part| part.writes.get(key)) {
            return Ok(Found { row: write.now.clone(), own: true });
        }
        let row = self.newest(store, info, key, mode)?.map(Cow::into_owned);
        if self.isolation == Isolation::Serializable && !self.records_locks(info) {
            self.note_read(info, key);
        }
        if row.is_none() {
            // Track a missing row as a read, because the statement's result depends on the row being absent.
            self.unlocked.key(info.id, key);
        } else {
            self.queued.lock(info.id, key, mode);
        }
        if row.is_some() && mode.is_exclusive() {
            self.note_firm(info);
        }
        Ok(Found { row, own: false })
    }

    /// Looks up the key of a new row, and locks it. If another row has the key, that row is locked in `mode`.
    pub fn claim(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: &[u8],
        mode: LockMode,
    ) -> Result<Found, Error> {
        self.intend(info.id, LockMode::IntentionExclusive);
        let found = self.occupant(store, info, key, mode)?;
        if found.row.is_none() {
            self.lock((info.id, None), key, LockMode::Insert);
        }
        Ok(found)
    }

    /// Records a row in the transaction's pending writes; `None` records a deletion.
    fn set(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        found: Found,
        now: Option<Vec<u8>>,
    ) -> Result<(), Error> {
        if key.len() > key::KEY_BYTES_MAX {
            let (got, max) = (key.len() as u64, key::KEY_BYTES_MAX as u64);
            return Err(Error::TooLarge { what: "a key, in bytes,", got, max });
        }
        let overwritten = if found.own { written_bytes(&key, found.row.as_deref()) } else { 0 };
        self.bytes = (self.bytes + written_bytes(&key, now.as_deref())).saturating_sub(overwritten);
        store.admit_transaction(self.bytes)?;
        // The apply decides whether the rows fit. This check only ends a hopeless transaction before it takes more memory.
        if self.bytes > store.room() {
            let base = self.tables.get(&info.id).and_then(|part| part.writes.get(&key)?.base.as_ref());
            if now.as_ref().map(Vec::len) > base.or(found.row.as_ref()).map(Vec::len) {
                let [new, old] = [&now, &found.row].map(|row| row.as_ref().map_or(0, |row| row.len() as u64));
                store.admit_growth(info.name(), (self.growth() + new).saturating_sub(old))?;
            }
        }
        let (id, read_at) = (info.id, self.seen_by_writes());
        // Stop tracking the read of this key only if the current statement made it. Earlier reads must stay tracked,
        // because this statement may still be undone.
        if self.unlocked.len().0 > self.unlocked_at_mark.0 {
            self.unlocked.written(id, &key);
        }
        let base = self.tables.get(&id).filter(|_| found.own).and_then(|part| part.writes[&key].base.clone());
        let rows = [base.as_deref(), found.row.as_deref(), now.as_deref()];
        if found.own && self.records_locks(info) {
            let locked_at = self.renew_lock(store, info, &key);
            self.hold_passing_entries(info, &key, rows, locked_at);
            self.note_firm(info);
        }
        // Only a foreign key can tell this mode from the one that the row has already.
        if now.is_none() && !store.referrers(info.name()).is_empty() {
            self.lock((id, None), &key, LockMode::Exclusive);
        }
        self.lock_entries(info, &key, rows);
        self.replaced_bytes += found.row.as_ref().filter(|_| !found.own).map_or(0, |row| row.len() as u64);
        let part = self.part(info);
        let before = if found.own {
            let write = part.writes.get_mut(&key).expect("it was found in the overlay");
            let before = std::mem::replace(&mut write.now, now.clone());
            part.moved(&key, before.as_deref(), now.as_deref());
            self.undo_bytes += written_bytes(&key, before.as_deref());
            Some(before)
        } else {
            part.moved(&key, None, now.as_deref());
            part.writes
                .insert(key.clone(), Write { read_at, locked_at: store.applied(), base: found.row, now });
            None
        };
        self.undo.push((id, key, before));
        Ok(())
    }

    /// Prepares a further write of a row, whose new index entries are locked only from now on. If the row's lock has held so
    /// far, it counts as taken now. Returns its former position.
    fn renew_lock(&mut self, store: &Store, info: &Arc<TableInfo>, key: &[u8]) -> Seqno {
        let origin = self.origin;
        let write = self.part(info).writes.get_mut(key).expect("it was found in the overlay");
        let locked_at = write.locked_at;

        let change = [write.base.as_deref(), write.now.as_deref()];
        let is_overwritten = entry(store, info, key).is_some_and(|it| it.newest.seqno > locked_at);
        let is_value_taken = index::moves(info, key, change[0], change[1]).any(|(at, def, [_, new])| {
            let value =
                new.as_deref().map(|new| index::split(def, new).0).filter(|it| is_unique_value(def, it));
            let holder = |value| store.table_as(info)?.holder(at, value, |other| other == key).0;
            value
                .and_then(holder)
                .is_some_and(|other| entry(store, info, other).is_some_and(|it| it.newest.seqno > locked_at))
        });

        if !is_overwritten
            && !is_value_taken
            && store.mark_against_change(info, key, change, locked_at, origin).is_none()
        {
            write.locked_at = store.applied();
        }
        locked_at
    }

    /// Inserts a row. Fails if its key already exists.
    pub fn insert(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        values: &[Value],
    ) -> Result<(), Error> {
        info.admits(values)?;
        let found = self.claim(store, info, &key, LockMode::Shared)?;
        if found.row.is_some() {
            return Err(self.duplicate(info, None, values, &key));
        }
        self.unique(store, info, &[&key], values)?;
        self.parents(store, info, None, values)?;
        self.note_id(info, values);
        self.set(store, info, key, found, Some(row::encode(values)))
    }

    /// Records the id of a row that is written, so that generated ids stay above it.
    fn note_id(&mut self, info: &Arc<TableInfo>, values: &[Value]) {
        match info.def.auto_increment.map(|at| &values[at]) {
            Some(Value::Int(id)) => {
                let part = self.part(info);
                part.highest_id = part.highest_id.max(*id);
            }
            Some(Value::UInt(_)) => self.part(info).has_huge_id = true,
            _ => {}
        }
    }

    /// Returns whether the transaction has inserted a row, or changed its texts in the FULLTEXT key at position `index`.
    pub fn has_new_texts(&self, info: &TableInfo, index: usize, key: &[u8]) -> bool {
        let Some(write) = self.tables.get(&info.id).and_then(|part| part.writes.get(key)) else {
            return false;
        };
        let [before, now] =
            [&write.base, &write.now].map(|row| row.as_ref().map(|row| texts(&info.def.indexes[index], row)));
        before != now
    }

    /// Returns whether the table has had an id of 2^63 or more. Generated ids are below that.
    pub fn has_huge_id(&self, store: &Store, table: crate::TableId) -> bool {
        self.tables.get(&table).is_some_and(|part| part.has_huge_id)
            || store.tables.get(&table).is_some_and(|table| table.known.has_huge)
    }

    pub(crate) fn highest_id(&self, table: crate::TableId) -> i64 {
        self.tables.get(&table).map_or(0, |part| part.highest_id)
    }

    /// Builds a duplicate-key error. It reveals that the row exists, so without a lock on the key it counts as a read.
    pub(super) fn duplicate(
        &mut self,
        info: &Arc<TableInfo>,
        index: Option<&crate::IndexDef>,
        row: &[Value],
        key: &[u8],
    ) -> Error {
        if !self.records_locks(info) {
            self.certify(info, LockedKeys::key((info.id, None), Guard::Read, key));
        }
        if index.is_none() && info.hidden_key() {
            duplicate(info, PRIMARY, key)
        } else {
            info.duplicate(index, row)
        }
    }

    /// Inserts a row or replaces it; returns whether it existed.
    pub fn put(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        values: &[Value],
    ) -> Result<bool, Error> {
        info.admits(values)?;
        let found = self.claim(store, info, &key, LockMode::Update)?;
        let before = found.row.clone();
        self.unique(store, info, &[&key], values)?;
        self.parents(store, info, before.as_deref(), values)?;
        self.note_id(info, values);
        self.set(store, info, key, found, Some(row::encode(values)))?;
        self.changed(store, info, before.as_deref(), Some(values))?;
        Ok(before.is_some())
    }

    /// Replaces the row under `key`, if any, with `values`. The new row may have a different key. Returns whether
    /// anything changed.
    pub fn replace(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        values: &[Value],
    ) -> Result<bool, Error> {
        let found = self.find(store, info, &key)?;
        if found.row.is_none() {
            return Ok(false);
        }
        self.replace_found(store, info, key, found, values)
    }

    pub fn replace_found(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: Vec<u8>,
        found: Found,
        values: &[Value],
    ) -> Result<bool, Error> {
        info.admits(values)?;
        let after = row::encode(values);
        if found.row.as_ref() == Some(&after) {
            // The new row equals the old row, so nothing is written. The key is still certified.
            if !self.records_locks(info) {
                self.certify(info, LockedKeys::key((info.id, None), Guard::Read, &key));
            }
            if !found.own {
                self.queued.leave_unchanged(info.id, &key);
            }
            return Ok(false);
        }
        self.parents(store, info, found.row.as_deref(), values)?;
        let before = found.row.clone().filter(|_| self.has_children(store, info));
        let moved =
            if info.hidden_key() { None } else { Some(info.key_of(values)).filter(|moved| *moved != key) };
        match moved {
            None => {
                self.unique(store, info, &[&key], values)?;
                self.set(store, info, key, found, Some(after))?;
            }
            Some(moved) => {
                let there = self.claim(store, info, &moved, LockMode::Shared)?;
                if there.row.is_some() {
                    return Err(self.duplicate(info, None, values, &moved));
                }
                self.unique(store, info, &[&key, &moved], values)?;
                self.set(store, info, key, found, None)?;
                self.set(store, info, moved, there, Some(after))?;
            }
        }
        self.note_id(info, values);
        self.changed(store, info, before.as_deref(), Some(values))?;
        Ok(true)
    }

    /// Queues the cascades to child rows after a parent row was changed or deleted.
    fn changed(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        before: Option<&[u8]>,
        after: Option<&[Value]>,
    ) -> Result<(), Error> {
        // The change can also show that a foreign key has been dropped.
        self.rest_on(store.referrers_changed);

        match before.filter(|_| self.has_children(store, info)) {
            Some(before) => self.set_off(store, info, before, after),
            None => Ok(()),
        }
    }

    /// Deletes a row; returns whether it existed.
    pub fn delete(&mut self, store: &Store, info: &Arc<TableInfo>, key: Vec<u8>) -> Result<bool, Error> {
        let found = self.find(store, info, &key)?;
        if found.row.is_none() {
            return Ok(false);
        }
        let before = found.row.clone().filter(|_| self.has_children(store, info));
        self.set(store, info, key, found, None)?;
        self.changed(store, info, before.as_deref(), None)?;
        Ok(true)
    }
}
