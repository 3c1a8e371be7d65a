//! A transaction in progress: a snapshot, the pending writes on top of it, and the read set.
//!
//! At the commit its write-set is proposed. Certification looks only at the keys that were written and read,
//! and at the snapshot in which they were read.
//! Invariant: `read_at` of a key is the snapshot in which it was first read or written, never the position at
//! the commit. A transaction reads its own writes.
//! Not here: begin, commit and retries (sessions), and the meaning of statements (the SQL crate).

use crate::apply::{PRIMARY, duplicate};
use crate::error::Error;
use crate::store::Store;
use crate::table::{Entry, TableId, TableInfo};
use crate::value::Value;
use crate::{key, names, row};
use plait_base::Seqno;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of keys per table that are certified individually. Above this limit, the enclosing range is
/// certified instead.
const READ_KEYS_MAX: usize = 10_000;

mod encode;
mod extend;
mod foreign;
mod keys;
mod places;
mod savepoint;
mod scan;

use extend::UnlockedReads;
pub use savepoint::Mark;
pub use scan::{Scan, Visitor, Walk};

/// Isolation level: which changes of other transactions are visible, and which reads are certified.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Isolation {
    /// Each statement reads a new snapshot. Written rows are certified against the snapshot of the statement.
    ReadCommitted,
    /// The first read takes the snapshot for the whole transaction (snapshot isolation). Written rows are
    /// certified.
    #[default]
    RepeatableRead,
    /// As `RepeatableRead`, and all rows and ranges that were read are certified too.
    Serializable,
}

/// A transaction in progress.
#[derive(Debug)]
pub struct Txn {
    isolation: Isolation,
    /// True if Galera's rules apply: see [`Txn::as_galera`].
    galera: bool,
    snapshot: Option<Seqno>,
    tables: BTreeMap<TableId, Part>,
    /// Undo log for rolling back a failed statement: the previous content of each written key, newest last.
    undo: Vec<(TableId, Vec<u8>, Before)>,
    /// Length of `undo` at the start of the current statement (the last call to `mark`).
    mark: usize,
    /// Each savepoint's name, with the values of `undo.len()` and `bytes` when it was set.
    savepoints: Vec<(String, usize, u64)>,
    /// `unlocked` holds the reads that will not be certified. The snapshot may move forward only if their data is
    /// unchanged. `unlocked_at_mark` is the number of these reads at the start of the statement.
    unlocked: UnlockedReads,
    unlocked_at_mark: (usize, usize),
    /// Keys that the current statement read under lock.
    locked: Vec<(TableId, Vec<u8>)>,
    /// Reads that the current statement marked for certification, newest last: `Some` for a key, `None` for a
    /// range.
    noted: Vec<(TableId, Option<Vec<u8>>)>,
    /// Parent rows that the current statement requires.
    holding: Vec<(TableId, Vec<u8>)>,
    /// Approximate size of the written keys and rows: now (`bytes`) and at the start of the statement
    /// (`bytes_at_mark`).
    bytes: u64,
    bytes_at_mark: u64,
    depends_on: Seqno,
    /// True if foreign keys are checked (MySQL's `foreign_key_checks`).
    pub foreign_checks: bool,
    /// Stack of pending changes to child rows.
    cascades: Vec<foreign::Cascade>,
    /// Tables whose changes cascaded to the current change. Used to detect cycles of foreign keys.
    chain: Vec<TableId>,
}

/// The previous content of a written key: `None` if this transaction had not written the key, `Some(None)` if
/// it had deleted the row, and otherwise the row.
type Before = Option<Option<Vec<u8>>>;

/// Result of looking up the existing row before a write.
#[derive(Debug, Clone)]
pub struct Found {
    pub row: Option<Vec<u8>>,
    /// True if this transaction wrote the key before.
    own: bool,
}

/// The reads and writes of one table.
#[derive(Debug)]
struct Part {
    info: Arc<TableInfo>,
    writes: BTreeMap<Vec<u8>, Write>,
    /// Index entries of the written rows, for each secondary key.
    places: Vec<BTreeSet<Vec<u8>>>,
    reads: BTreeMap<Vec<u8>, Seqno>,
    /// Parents of written rows, which must still exist at the commit.
    held: BTreeMap<Vec<u8>, Seqno>,
    ranges: Vec<Range>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Write {
    read_at: Seqno,
    /// The row's content at the first read; `None` if the row did not exist.
    base: Option<Vec<u8>>,
    /// The row now; `None` if it is deleted.
    now: Option<Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Range {
    index: Option<usize>,
    from: Vec<u8>,
    to: Option<Vec<u8>>,
    read_at: Seqno,
    /// True if the range was read to make sure that a parent has no children.
    foreign: bool,
}

impl Txn {
    pub fn new(isolation: Isolation) -> Txn {
        Txn {
            isolation,
            galera: false,
            snapshot: None,
            tables: BTreeMap::new(),
            undo: Vec::new(),
            bytes: 0,
            bytes_at_mark: 0,
            mark: 0,
            savepoints: Vec::new(),
            unlocked: UnlockedReads::default(),
            unlocked_at_mark: (0, 0),
            locked: Vec::new(),
            noted: Vec::new(),
            holding: Vec::new(),
            depends_on: Seqno::ZERO,
            foreign_checks: true,
            cascades: Vec::new(),
            chain: Vec::new(),
        }
    }

    pub fn isolation(&self) -> Isolation {
        self.isolation
    }

    /// The snapshot's position; `None` before the first read.
    pub fn snapshot(&self) -> Option<Seqno> {
        self.snapshot
    }

    /// The highest seqno that this transaction's reads depend on.
    pub fn depends_on(&self) -> Seqno {
        self.depends_on
    }

    /// Returns whether the commit has anything to write.
    pub fn has_writes(&self) -> bool {
        self.tables.values().any(|part| part.writes.values().any(Write::changes))
    }

    /// Begins a statement. Takes a new snapshot if there is none yet, or if the level is `READ COMMITTED`.
    /// `may_read` says whether the node may take a new snapshot now. `may_go_on` says whether the node may keep
    /// reading from an old snapshot.
    pub fn statement(
        &mut self,
        store: &Store,
        may_read: &Result<(), String>,
        may_go_on: &Result<(), String>,
    ) -> Result<(), Error> {
        let fresh = self.snapshot.is_none() || self.isolation == Isolation::ReadCommitted || self.galera;
        let may = if fresh { may_read } else { may_go_on };
        may.as_ref().map_err(|why| Error::NotPrimary { why: why.clone() })?;
        if self.snapshot.is_none() || self.isolation == Isolation::ReadCommitted {
            self.look_now(store);
        }
        Ok(())
    }

    /// Switches to Galera's rules, for teaching. Writes and locking reads use the newest row, regardless of what
    /// the transaction read before, and only written rows are certified. So updates are lost and write skew is
    /// possible, as in MariaDB 10.11 with galera-4 26.4.
    pub fn as_galera(&mut self, on: bool) {
        self.galera = on;
    }

    /// Moves the snapshot to the newest state.
    pub(crate) fn look_now(&mut self, store: &Store) {
        self.snapshot = Some(store.applied());
        // A row may be absent because of a delete whose tombstone is gone.
        self.rest_on(store.horizon.min(store.applied()));
    }

    /// Ends a statement. At `READ COMMITTED` no snapshot is held between statements, so that old versions can be
    /// collected.
    pub fn statement_ended(&mut self) {
        if self.isolation == Isolation::ReadCommitted {
            self.snapshot = None;
        }
    }

    /// Begins a statement: [`undo`](Txn::undo) will return to this state.
    pub fn mark(&mut self) {
        if self.savepoints.is_empty() {
            self.undo.clear();
        }
        self.mark = self.undo.len();
        self.bytes_at_mark = self.bytes;
        self.unlocked_at_mark = self.unlocked.len();
        self.locked.clear();
        self.noted.clear();
        self.holding.clear();
    }

    /// Keys that were written or read under lock since the last call to `mark`.
    pub fn touched(&self) -> impl Iterator<Item = (TableId, &[u8])> {
        let written = self.undo[self.mark..].iter().map(|(table, key, _)| (*table, key.as_slice()));
        written.chain(self.locked.iter().map(|(table, key)| (*table, key.as_slice())))
    }

    /// Undoes all writes since the last call to `mark`. The reads stay recorded.
    pub fn undo(&mut self) {
        // The statement's result may reveal data from the undone rows, so the snapshot must not move forward any
        // more.
        if self.undo.len() > self.mark {
            self.unlocked.give_up();
        }
        self.take_back();
    }

    fn take_back(&mut self) {
        self.cascades.clear();
        self.chain.clear();
        self.undo_to(self.mark, self.bytes_at_mark);
        self.locked.clear();
    }

    /// Undoes all reads and writes since the last call to `mark`. The client must not have received any of their
    /// results.
    pub fn forget(&mut self) {
        self.take_back();
        self.unlocked.truncate(self.unlocked_at_mark);
        while let Some((table, key)) = self.holding.pop() {
            let part = self.tables.get_mut(&table).expect("who is held has its part");
            part.held.remove(&key);
        }
        while let Some((table, key)) = self.noted.pop() {
            let part = self.tables.get_mut(&table).expect("what was read has its part");
            match key {
                Some(key) => drop(part.reads.remove(&key)),
                None => drop(part.ranges.pop()),
            }
        }
    }

    /// The seqno at which writes and locking reads see the rows.
    fn written_at(&self, store: &Store) -> Seqno {
        if self.galera { store.applied() } else { self.at() }
    }

    fn at(&self) -> Seqno {
        self.snapshot.expect("a statement was begun before it read")
    }

    fn rest_on(&mut self, seqno: Seqno) {
        self.depends_on = self.depends_on.max(seqno);
    }

    /// Returns a table's definition. The commit will fail if the definition changes.
    pub fn table(&mut self, store: &Store, name: &str) -> Result<Arc<TableInfo>, Error> {
        let at = self.at();
        let Some(info) = store.table(name, at) else {
            self.rest_on(store.catalogue_changed());
            self.unlocked.give_up();
            // If the table was created after the snapshot, other sessions can already see it. Then ask for a retry
            // instead of reporting a missing table.
            return Err(match store.table(name, store.applied_unpublished()) {
                Some(_) => Error::SchemaChanged { table: name.to_owned() },
                None => Error::NoTable { table: name.to_owned() },
            });
        };
        // Fail early if the table was dropped or altered since the snapshot, because the commit would fail anyway.
        let now = store.tables.get(&info.id).filter(|table| table.dropped.is_none());
        let now = now.and_then(|table| table.head_at(store.applied()));
        if now.is_none_or(|head| head.info.schema_version != info.schema_version) {
            self.rest_on(store.catalogue_changed());
            return Err(Error::SchemaChanged { table: name.to_owned() });
        }
        let info = Arc::clone(info);
        self.rest_on(info.created);
        Ok(info)
    }

    /// Notes that the statement's result depends on the newest catalogue.
    pub fn read_catalogue(&mut self, store: &Store) {
        self.rest_on(store.catalogue_changed());
    }

    /// Like [`tables`](Txn::tables), but only the table with this name.
    pub fn table_if_any(&mut self, store: &Store, name: &str) -> Option<Arc<TableInfo>> {
        self.unlocked.give_up();
        self.read_catalogue(store);
        store.table(name, self.at()).filter(|_| !names::is_hidden(name)).cloned()
    }

    /// All tables, sorted by name.
    pub fn tables(&mut self, store: &Store) -> Vec<Arc<TableInfo>> {
        // A new table would change this result. That dependency is not tracked, so the snapshot must not move
        // forward.
        self.unlocked.give_up();
        self.read_catalogue(store);
        let mut tables = store.tables(self.at());
        tables.retain(|info| !names::is_hidden(info.name()));
        tables
    }

    fn part(&mut self, info: &Arc<TableInfo>) -> &mut Part {
        self.tables.entry(info.id).or_insert_with(|| Part {
            info: Arc::clone(info),
            writes: BTreeMap::new(),
            places: info.def.indexes.iter().map(|_| BTreeSet::new()).collect(),
            reads: BTreeMap::new(),
            held: BTreeMap::new(),
            ranges: Vec::new(),
        })
    }

    /// Reads a row by its encoded key. If `lock` is true (`FOR UPDATE`), the read is certified. A locking read
    /// fails at once with a conflict if the row was written after the snapshot.
    pub fn get(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: &[u8],
        lock: bool,
    ) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.look(store, info, key, lock)?.map(Cow::into_owned))
    }

    /// Like [`get`](Txn::get), but does not copy the row.
    pub fn look<'s>(
        &'s mut self,
        store: &'s Store,
        info: &Arc<TableInfo>,
        key: &[u8],
        lock: bool,
    ) -> Result<Option<Cow<'s, [u8]>>, Error> {
        if self.tables.get(&info.id).is_some_and(|part| part.writes.contains_key(key)) {
            return Ok(self.tables[&info.id].writes[key].now.as_deref().map(Cow::Borrowed));
        }
        self.still_reads(store, info)?;
        let (at, entry) = (self.at(), entry(store, info, key));
        // A locking read reports a conflict at once, because the commit would fail anyway.
        let at = if lock { self.written_at(store) } else { at };
        if let Some(winner) = entry.map(|e| e.newest.seqno).filter(|winner| lock && *winner > at) {
            return Err(self.lost(info, key, winner));
        }
        let row = entry.and_then(|entry| entry.at(at)).and_then(|version| {
            self.rest_on(version.seqno);
            info.row(version)
        });
        if lock {
            self.note_locked(info.id, key);
        }
        if lock || self.isolation == Isolation::Serializable {
            self.note_read(info, key);
        } else {
            self.unlocked.key(info.id, key);
        }
        Ok(row)
    }

    fn note_read(&mut self, info: &Arc<TableInfo>, key: &[u8]) {
        let at = self.at();
        let part = self.part(info);
        if !part.reads.contains_key(key) {
            part.reads.insert(key.to_vec(), at);
            if part.reads.len() > READ_KEYS_MAX {
                part.coarsen();
                self.noted.clear();
            } else {
                self.noted.push((info.id, Some(key.to_vec())));
            }
        }
    }

    /// Reads the row that a write to `key` would replace. Reports a conflict if the row was written after the
    /// snapshot.
    pub fn get_to_write(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: &[u8],
    ) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.find(store, info, key)?.row)
    }

    /// Like [`get_to_write`](Txn::get_to_write), but the result can be passed to the write to avoid a second
    /// lookup.
    pub fn find(&mut self, store: &Store, info: &Arc<TableInfo>, key: &[u8]) -> Result<Found, Error> {
        if let Some(write) = self.tables.get(&info.id).and_then(|part| part.writes.get(key)) {
            return Ok(Found { row: write.now.clone(), own: true });
        }
        self.still_reads(store, info)?;
        let at = self.written_at(store);
        let entry = entry(store, info, key);
        if let Some(winner) = entry.map(|entry| entry.newest.seqno).filter(|winner| *winner > at) {
            return Err(self.lost(info, key, winner));
        }
        if self.isolation == Isolation::Serializable {
            self.note_read(info, key);
        }
        // No version is newer than the snapshot, so the newest one is visible.
        let row = entry.and_then(|entry| {
            self.rest_on(entry.newest.seqno);
            info.row(&entry.newest).map(Cow::into_owned)
        });
        // Track a missing row as a read, because the statement's result depends on the row being absent.
        if row.is_none() {
            self.unlocked.key(info.id, key);
        }
        Ok(Found { row, own: false })
    }

    /// Refuses the statement if the table was altered after the snapshot. This check is needed under Galera's
    /// rules: a write may read newer rows, which would have different columns.
    fn still_reads(&self, store: &Store, info: &TableInfo) -> Result<(), Error> {
        let now = || store.tables.get(&info.id).map(|table| table.info().schema_version);
        match self.galera && now() != Some(info.schema_version) {
            true => Err(Error::SchemaChanged { table: info.name().to_owned() }),
            false => Ok(()),
        }
    }

    fn lost(&mut self, info: &TableInfo, key: &[u8], winner: Seqno) -> Error {
        self.rest_on(winner);
        let (table, key, read_at) = (info.name().to_owned(), key::show(key), self.at());
        Error::Conflict { table, key, read_at, winner }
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
        self.bytes += key.len() as u64 + now.as_ref().map_or(0, |row| row.len() as u64) + 16;
        let max = store.settings().writeset_bytes_max;
        if self.bytes > max {
            return Err(Error::TooLarge { what: "the size of a write-set, in bytes,", got: self.bytes, max });
        }
        // The apply decides whether the rows fit. This check only ends a hopeless transaction before it takes more memory.
        if self.bytes > store.room() {
            let base = self.tables.get(&info.id).and_then(|part| part.writes.get(&key)?.base.as_ref());
            if now.as_ref().map(Vec::len) > base.or(found.row.as_ref()).map(Vec::len) {
                store.admit_growth(info.name(), self.bytes)?;
            }
        }
        let (id, at, galera) = (info.id, self.written_at(store), self.galera);
        // Stop tracking the read of this key only if the current statement made it. Earlier reads must stay tracked,
        // because this statement may still be undone.
        if self.unlocked.len().0 > self.unlocked_at_mark.0 {
            self.unlocked.written(id, &key);
        }
        let part = self.part(info);
        let before = if found.own {
            let write = part.writes.get_mut(&key).expect("it was found in the overlay");
            let before = std::mem::replace(&mut write.now, now.clone());
            part.moved(&key, before.as_deref(), now.as_deref());
            Some(before)
        } else {
            part.moved(&key, None, now.as_deref());
            // If the key was already read in an earlier snapshot, certify it against that snapshot.
            let read_at = part.reads.get(&key).filter(|_| !galera).map_or(at, |read_at| at.min(*read_at));
            part.writes.insert(key.clone(), Write { read_at, base: found.row, now });
            None
        };
        self.undo.push((id, key, before));
        Ok(())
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
        let found = self.find(store, info, &key)?;
        if found.row.is_some() {
            return Err(self.duplicate(info, None, values, &key));
        }
        self.unique(store, info, &[&key], values)?;
        self.parents(store, info, None, values)?;
        self.set(store, info, key, found, Some(row::encode(values)))
    }

    /// Builds a duplicate-key error and marks the existing row for certification. The error reveals that the row
    /// exists, so it counts as a read.
    fn duplicate(
        &mut self,
        info: &Arc<TableInfo>,
        index: Option<&crate::IndexDef>,
        row: &[Value],
        key: &[u8],
    ) -> Error {
        self.note_read(info, key);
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
        let found = self.find(store, info, &key)?;
        let before = found.row.clone();
        self.unique(store, info, &[&key], values)?;
        self.parents(store, info, before.as_deref(), values)?;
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
            self.note_read(info, &key);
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
                let there = self.find(store, info, &moved)?;
                if there.row.is_some() {
                    return Err(self.duplicate(info, None, values, &moved));
                }
                self.unique(store, info, &[&key, &moved], values)?;
                self.set(store, info, key, found, None)?;
                self.set(store, info, moved, there, Some(after))?;
            }
        }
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

    /// Replaces `#id` in an error with the table's name. The apply step does not know the names of dropped
    /// tables.
    pub fn named(&self, error: Error) -> Error {
        if let Error::SchemaChanged { table } = &error {
            let id = table.strip_prefix('#').and_then(|id| id.parse().ok()).map(TableId);
            if let Some(part) = id.and_then(|id| self.tables.get(&id)) {
                return Error::SchemaChanged { table: part.info.name().to_owned() };
            }
        }
        error
    }

    /// Approximate size of the written keys and rows, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Write {
    fn changes(&self) -> bool {
        match (&self.base, &self.now) {
            (None, None) => false,
            (Some(base), Some(now)) => base != now,
            _ => true,
        }
    }
}

fn entry<'s>(store: &'s Store, info: &TableInfo, key: &[u8]) -> Option<&'s Entry> {
    store.tables.get(&info.id)?.rows.get(key)
}
