//! A transaction in progress: a snapshot, the pending writes on top of it, and the locks.
//!
//! At the commit its write-set is proposed. Certification looks only at the keys that were written and locked,
//! and at the positions at which that happened.
//! Invariant: `read_at` of a key is the snapshot in which it was first read or written, never the position at
//! the commit. A transaction reads its own writes.
//! Not here: begin, commit and retries (sessions), and the meaning of statements (the SQL crate).

use crate::conflicts::LockMode;
use crate::error::{Error, FIRST_READ};
use crate::store::Store;
use crate::stored::Entry;
use crate::table::{Table, TableId, TableInfo};
use crate::zoo::{self, Bug};
use crate::{key, names};
use plait_base::{Seqno, Sizing};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

mod accesses;
mod certified;
mod definitions;
mod encode;
mod extend;
mod foreign;
mod guards;
mod held;
mod imitated;
mod keys;
mod locking;
pub mod locks;
mod places;
mod queued;
mod resumed;
mod savepoint;
mod scan;
mod searches;
mod write;

use accesses::AccessList;
pub use accesses::{Access, AccessKind};
use extend::UnlockedReads;
use held::{HeldLocks, LockedKeys};
pub use locking::Matcher;
use locks::{KeyRange, LockPurpose, LockRequest, Locking, Undone};
pub use queued::QueuedRow;
pub use resumed::WaitPoint;
pub use savepoint::Mark;
pub use scan::{Scan, Visitor, Walk};
pub use searches::Searched;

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
    /// True if writes and locking reads act on rows that are newer than the snapshot, as with InnoDB's
    /// `innodb_snapshot_isolation = OFF`. Updates can then be lost. `SERIALIZABLE` ignores it.
    pub writes_newest: bool,
    snapshot: Option<Seqno>,
    /// The newest published position when the current statement began.
    current: Seqno,
    /// True once a read without a lock has seen the snapshot. InnoDB takes its snapshot only at that read.
    is_snapshot_seen: bool,
    is_snapshot_seen_at_mark: bool,
    /// See [`Txn::note_plain_query`].
    is_plain_query: bool,
    /// See [`Txn::fall_behind`].
    is_behind: bool,
    /// True if the caller takes the requests for locks.
    pub lists_locks: bool,
    /// The transaction's node, if it is known. The fences of other nodes do not concern it.
    pub origin: Option<plait_base::Slot>,
    requests: Vec<LockRequest>,
    /// The purpose that new requests get.
    purpose: Option<LockPurpose>,
    held: HeldLocks,
    searches: searches::Searches,
    definitions: definitions::Definitions,
    /// `None` unless the caller has asked for this list.
    accesses: Option<Box<AccessList>>,
    wait_points: Vec<WaitPoint>,
    has_passed_all: bool,
    /// True if it takes MySQL's locks where those differ from MariaDB's. Only `plait test` sets it.
    pub locks_as_mysql: bool,
    inserted_keys: Vec<imitated::InsertedKey>,
    /// True once it has locked a row exclusively that met a statement's conditions: now, and at the start of the statement.
    is_firm: bool,
    is_firm_at_mark: bool,
    /// The same before the last locking read of one key, whose row may turn out not to match.
    was_firm: bool,
    /// True if the transaction may have passed a lock without a wait, so that only the log can find its conflicts.
    pub may_lack_waits: bool,
    /// True once it has read without a lock.
    has_unlocked_reads: bool,
    /// The tables that the current statement has used, each with its intention lock if it has requested one.
    used: Vec<(TableId, Option<LockMode>)>,
    undone: Option<Undone>,
    /// Number of rows that scans of primary keys have locked as runs: now, and at the start of the statement.
    rows_in_runs: [u64; 2],
    /// The row of the last conflict.
    too_new: Option<(TableId, Vec<u8>)>,
    tables: BTreeMap<TableId, Part>,
    /// Undo log for rolling back a failed statement: the previous content of each written key, newest last.
    undo: Vec<(TableId, Vec<u8>, Before)>,
    /// Length of `undo` at the start of the current statement (the last call to `mark`).
    mark: usize,
    savepoints: savepoint::Savepoints,
    /// `unlocked` holds the reads that will not be certified. The snapshot may move forward only if their data is
    /// unchanged. `unlocked_at_mark` is the number of these reads at the start of the statement.
    unlocked: UnlockedReads,
    unlocked_at_mark: (usize, usize),
    /// The rows for which the current statement may ask the cluster's queues.
    queued: queued::QueuedRows,
    /// Approximate size of the written keys and rows: now (`bytes`) and at the start of the statement
    /// (`bytes_at_mark`).
    bytes: u64,
    bytes_at_mark: u64,
    /// Size of the stored rows that the writes replace or delete. The transaction has a copy of each.
    replaced_bytes: u64,
    /// Size of the rows in `undo`.
    undo_bytes: u64,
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

/// The writes to one table. A table with locks has one too, which keeps its definition.
#[derive(Debug)]
struct Part {
    info: Arc<TableInfo>,
    writes: BTreeMap<Vec<u8>, Write>,
    /// Index entries of the written rows, for each secondary key.
    places: Vec<BTreeSet<Vec<u8>>>,
    /// The memory of those entries, and the size of the written rows without their keys.
    places_bytes: u64,
    rows_bytes: u64,
    /// The highest value that an insert has given the auto-increment column, or 0.
    highest_id: i64,
    has_huge_id: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Write {
    read_at: Seqno,
    /// The position from which on marks of other transactions' locks conflict with this write.
    locked_at: Seqno,
    /// The row's content at the first read; `None` if the row did not exist.
    base: Option<Vec<u8>>,
    /// The row now; `None` if it is deleted.
    now: Option<Vec<u8>>,
}

impl Txn {
    pub fn new(isolation: Isolation) -> Txn {
        Txn {
            isolation,
            galera: false,
            writes_newest: false,
            snapshot: None,
            current: Seqno::ZERO,
            is_snapshot_seen: false,
            is_snapshot_seen_at_mark: false,
            is_plain_query: false,
            is_behind: false,
            lists_locks: false,
            origin: None,
            requests: Vec::new(),
            purpose: Some(LockPurpose::Write),
            held: HeldLocks::default(),
            searches: Default::default(),
            definitions: Default::default(),
            accesses: None,
            wait_points: Vec::new(),
            has_passed_all: false,
            locks_as_mysql: false,
            inserted_keys: Vec::new(),
            is_firm: false,
            is_firm_at_mark: false,
            was_firm: false,
            may_lack_waits: false,
            has_unlocked_reads: false,
            used: Vec::new(),
            undone: None,
            rows_in_runs: [0; 2],
            too_new: None,
            tables: BTreeMap::new(),
            undo: Vec::new(),
            bytes: 0,
            bytes_at_mark: 0,
            replaced_bytes: 0,
            undo_bytes: 0,
            mark: 0,
            savepoints: Default::default(),
            unlocked: UnlockedReads::default(),
            unlocked_at_mark: (0, 0),
            queued: Default::default(),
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
        let fresh = self.snapshot.is_none() || !self.is_snapshot_seen || self.sees_newest() || self.galera;
        let may = if fresh { may_read } else { may_go_on };
        may.as_ref().map_err(|why| Error::NotPrimary { why: why.clone() })?;
        self.current = store.applied();
        if self.isolation == Isolation::ReadCommitted {
            self.is_snapshot_seen = false;
        }
        let is_free = self.sees_newest() && !self.is_snapshot_seen;
        if self.snapshot.is_none() || is_free {
            self.look_now(store);
        } else if self.sees_newest() {
            self.rest_on(store.horizon.min(self.current));
        }
        Ok(())
    }

    /// Lets a `SERIALIZABLE` transaction that has only read go on with its snapshot, without locks. It can still end as a
    /// reader, though certification may refuse its writes. Returns false if that changes nothing.
    pub fn fall_behind(&mut self) -> bool {
        self.isolation == Isolation::Serializable
            && !self.takes_part()
            && !std::mem::replace(&mut self.is_behind, true)
    }

    /// Notes that the current statement is a query without a locking clause. At `SERIALIZABLE` it locks all the same.
    pub fn note_plain_query(&mut self) {
        self.is_plain_query = self.isolation == Isolation::Serializable;
    }

    pub fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Counts the snapshot as seen, so that it no longer follows the newest state (`WITH CONSISTENT SNAPSHOT`).
    pub fn keep_snapshot(&mut self) {
        self.is_snapshot_seen = true;
    }

    /// Returns whether the writes and locking reads of each statement see the rows that were newest when it began.
    pub fn sees_newest(&self) -> bool {
        match self.isolation {
            Isolation::ReadCommitted => true,
            Isolation::RepeatableRead => self.writes_newest,
            Isolation::Serializable => self.writes_newest && self.galera,
        }
    }

    /// Switches to Galera's rules, for teaching: only written rows are certified. So write skew between nodes is
    /// possible, as in MariaDB 10.11 with galera-4 26.4.
    pub fn as_galera(&mut self, on: bool) {
        self.galera = on;
    }

    /// Moves the snapshot to the newest state.
    pub(crate) fn look_now(&mut self, store: &Store) {
        (self.snapshot, self.current) = (Some(store.applied()), store.applied());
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
            self.clear_undo();
        }
        self.mark = self.undo.len();
        self.bytes_at_mark = self.bytes;
        self.rows_in_runs[1] = self.rows_in_runs[0];
        self.unlocked_at_mark = self.unlocked.len();
        self.is_snapshot_seen |= std::mem::take(&mut self.is_plain_query);
        self.is_snapshot_seen_at_mark = self.is_snapshot_seen;
        self.is_firm_at_mark = self.is_firm;
        self.held.begin_statement();
        self.searches.clear();
        self.definitions.begin_statement();
        self.accesses.iter_mut().for_each(|accesses| accesses.begin_statement());
        self.used.clear();
        self.queued.clear();
    }

    /// Returns whether a row was written since the last call to `mark`.
    pub fn has_statement_written(&self) -> bool {
        self.undo.len() > self.mark
    }

    /// Returns whether a row was written or read `FOR UPDATE` since the last call to `mark`.
    pub fn has_touched(&self) -> bool {
        self.has_statement_written() || self.queued.has_for_update()
    }

    /// Undoes all writes since the last call to `mark`. The reads stay recorded.
    pub fn undo(&mut self) {
        self.remember_undone(self.mark);
        self.take_back();
    }

    fn take_back(&mut self) {
        self.cascades.clear();
        self.chain.clear();
        self.accesses.iter_mut().for_each(|accesses| accesses.undo_statement());
        self.undo_to(self.mark, self.bytes_at_mark);
        self.queued.clear();
    }

    /// Undoes all reads and writes since the last call to `mark`. The client must not have received any of their
    /// results.
    pub fn forget(&mut self) {
        self.take_back();
        self.unlocked.truncate(self.unlocked_at_mark);
        (self.is_snapshot_seen, self.is_firm) = (self.is_snapshot_seen_at_mark, self.is_firm_at_mark);
        self.is_plain_query = false;
        self.held.forget_statement();
        self.searches.clear();
        self.definitions.forget_statement();
        self.used.clear();
        self.rows_in_runs[0] = self.rows_in_runs[1];
    }

    /// The seqno at which writes and locking reads see the rows.
    fn seen_by_writes(&self) -> Seqno {
        if self.sees_newest() && !zoo::on(Bug::WriteSeesSnapshot) { self.current } else { self.at() }
    }

    /// The seqno at which a read that locks nothing sees the rows of a table.
    fn seen_by(&mut self, store: &Store, info: &TableInfo, locking: Locking) -> Result<Seqno, Error> {
        self.has_unlocked_reads |= self.isolation != Isolation::Serializable;
        if self.used.iter().all(|(table, _)| *table != info.id) {
            self.used.push((info.id, None));
        }
        if locking == Locking::Skipping {
            return self.unaltered(store, info).map(|_| self.seen_by_writes());
        }

        if !self.is_snapshot_seen {
            self.catch_up(store, info)?;
            self.is_snapshot_seen = true;
        }
        self.check_defined_in_snapshot(store, info)?;
        Ok(self.at())
    }

    /// Moves the snapshot for the first plain read. That must see all commits before its statement, and before its locks.
    fn catch_up(&mut self, store: &Store, info: &TableInfo) -> Result<(), Error> {
        let has_new_locks = self.used.iter().any(|(_, intention)| intention.is_some());
        let needed = if has_new_locks { store.applied() } else { self.current };
        if self.at() >= needed || zoo::on(Bug::SnapshotOlderThanLock) {
            return Ok(());
        }

        // The statement's tables must still be those that it has looked up.
        if store.catalogue_changed() <= self.current {
            if self.sees_newest() {
                self.snapshot = Some(store.applied());
                self.rest_on(store.horizon.min(store.applied()));
                return Ok(());
            }
            if self.extend(store) || zoo::on(Bug::SnapshotStuckBeforeLock) {
                return Ok(());
            }
        }
        let (table, key) = (info.name().to_owned(), FIRST_READ.to_owned());
        Err(Error::Conflict { table, key, read_at: self.at(), winner: needed })
    }

    fn at(&self) -> Seqno {
        self.snapshot.expect("a statement was begun before it read")
    }

    fn rest_on(&mut self, seqno: Seqno) {
        self.depends_on = self.depends_on.max(seqno);
    }

    /// Notes that the statement's result depends on the newest catalogue.
    pub fn read_catalogue(&mut self, store: &Store) {
        self.rest_on(store.catalogue_changed());
    }

    /// Like [`tables`](Txn::tables), but only the table with this name.
    pub fn table_if_any(&mut self, store: &Store, name: &str) -> Option<Arc<TableInfo>> {
        self.unlocked.has_read_catalogue = true;
        self.read_catalogue(store);
        store.table(name, self.at()).filter(|_| !names::is_hidden(name)).cloned()
    }

    /// All tables, sorted by name.
    pub fn tables(&mut self, store: &Store) -> Vec<Arc<TableInfo>> {
        self.unlocked.has_read_catalogue = true;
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
            places_bytes: 0,
            rows_bytes: 0,
            highest_id: 0,
            has_huge_id: false,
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
        Ok(self.look(store, info, key, Locking::for_update(lock))?.map(Cow::into_owned))
    }

    /// Like [`get`](Txn::get), but for any purpose, and without a copy of the row.
    pub fn look<'s>(
        &'s mut self,
        store: &'s Store,
        info: &'s Arc<TableInfo>,
        key: &[u8],
        locking: Locking,
    ) -> Result<Option<Cow<'s, [u8]>>, Error> {
        self.access((info.id, None), locking.mode().map(|_| LockMode::Gap), || KeyRange::between(key, key));
        let is_own = self.has_inserted((info.id, None), key);
        let own = |txn: &'s Txn| txn.tables[&info.id].writes[key].now.as_deref().map(Cow::Borrowed);

        if let Some(mode) = locking.mode() {
            if !is_own {
                return self.locking_for(locking.purpose(), |txn| {
                    txn.look_locking(store, info, key, (locking, mode))
                });
            }
            // Its write may have locked the row in a weaker mode.
            if mode == LockMode::Exclusive && self.tables[&info.id].writes[key].base.is_some() {
                self.locking_for(locking.purpose(), |txn| txn.lock((info.id, None), key, mode));
            }
            return Ok(own(self));
        }

        let at = self.seen_by(store, info, locking)?;
        if is_own {
            return Ok(own(self));
        }
        let row = entry(store, info, key).and_then(|entry| entry.at(at)).and_then(|version| {
            self.rest_on(version.seqno);
            info.row(version)
        });
        self.note_read(info, key);
        Ok(row)
    }

    /// Records a plain read of one row: for certification at `SERIALIZABLE`, and otherwise for moving the snapshot.
    fn note_read(&mut self, info: &Arc<TableInfo>, key: &[u8]) {
        if self.isolation == Isolation::Serializable {
            let guard = self.guard_of_read(info, LockMode::Shared);
            self.certify(info, LockedKeys::key((info.id, None), guard, key));
        } else {
            self.unlocked.key(info.id, key);
        }
    }

    /// The table's rows, unless it was altered after the statement looked it up. Newer rows would have other columns.
    fn unaltered<'s>(&self, store: &'s Store, info: &TableInfo) -> Result<&'s Table, Error> {
        store.table_as(info).ok_or_else(|| Error::SchemaChanged { table: info.name().to_owned() })
    }

    fn lost(&mut self, info: &TableInfo, key: &[u8], winner: Seqno) -> Error {
        self.rest_on(winner);
        self.too_new = Some((info.id, key.to_vec()));
        let (table, key, read_at) = (info.name().to_owned(), key::show(key), self.seen_by_writes());
        Error::Conflict { table, key, read_at, winner }
    }

    /// Size of the stored rows that the transaction has changed or deleted.
    pub fn replaced_bytes(&self) -> u64 {
        self.replaced_bytes
    }

    /// The memory of the undo log and of the transaction's own index entries.
    pub(crate) fn auxiliary_bytes(&self) -> u64 {
        self.undo_bytes + self.tables.values().map(|part| part.places_bytes).sum::<u64>()
    }

    /// The bytes by which the written rows of clients' tables are longer than those that they replace.
    pub fn growth(&self) -> u64 {
        self.rows_bytes().saturating_sub(self.replaced_bytes)
    }

    /// The effect of its commit on the size of the clients' tables. A transaction that writes no row of them counts as a removal.
    pub fn sizing(&self) -> Sizing {
        match self.rows_bytes() {
            bytes if bytes > self.replaced_bytes => Sizing::Grows,
            bytes if bytes == self.replaced_bytes && bytes > 0 => Sizing::Keeps,
            _ => Sizing::Shrinks,
        }
    }

    fn rows_bytes(&self) -> u64 {
        let parts = self.tables.values().filter(|part| !names::is_hidden(part.info.name()));
        parts.map(|part| part.rows_bytes).sum()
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

fn entry<'s>(store: &'s Store, info: &TableInfo, key: &[u8]) -> Option<Entry<'s>> {
    store.tables.get(&info.id)?.rows.get(key)
}
