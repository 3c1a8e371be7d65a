//! Named locks (`GET_LOCK`): rows of a replicated table, so that they are valid in the whole cluster.
//!
//! A lock is a row whose key is its name. A session takes a lock by inserting the row and releases it by deleting the
//! row; if two sessions insert it at once, certification decides, as for any row.
//! Invariant: a transaction that commits while its session holds a lock is certified against the lock's row. So a
//! session that lost a lock without knowing it (its node was cut off, and the others released the lock) cannot commit.
//! `LOCK TABLES … WRITE` takes a lock with a reserved name for each table. While its row exists, only a write-set that
//! is certified against that row may change the table. `LOCK TABLES … READ` does the same, with a name for each holder.
//! A holder of many tables is certified against the locks of those that it uses, and against its first such lock. That one
//! is released no later than the others.
//! A change of a definition is certified in the same way. While it waits for a table's lock, it has a *claim* on the table. That
//! is a row too, for which the nodes' writes wait, but which certification ignores.
//! The table is created when the first lock is requested. No client sees it.
//! Not here: the lock functions of SQL, and the release of locks whose session or node is gone.

use crate::certify::conflict;
use crate::certify::locks::table_conflict;
use crate::conflicts::LockMode;
use crate::definition::{Column, ColumnType, TableDef};
use crate::error::Error;
use crate::objects::Edit;
use crate::op::{NamedLocks, Op, ReadKey};
use crate::store::Store;
use crate::stored::Entry;
use crate::table::{Table, TableId, TableInfo};
use crate::txn::Txn;
use crate::txn::locks::KeyRange;
use crate::value::Value;
use crate::zoo::{self, Bug};
use crate::{key, names, row};
use plait_base::{BootEpoch, Seqno, Slot};
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

/// Name of the table that holds the locks; no client can use it.
pub const TABLE: &str = "plait$locks";
/// Maximum length of a lock's name, in characters. MySQL has the same limit.
pub const NAME_CHARS_MAX: usize = 64;
/// Beginning of the name of a table's lock. Names of `GET_LOCK` are in lower case, so none begins with it.
pub const OF_TABLE: &str = "TABLE ";
/// Number of characters of a table's name that its lock's name shows.
const SHOWN_CHARS_MAX: usize = 40;

/// Beginning of the names of the locks of `LOCK TABLES … READ`.
const OF_READER: &str = "TABLE (for reading) ";
/// Beginning of the names of claims.
const OF_CLAIM: &str = "TABLE (claimed) ";

/// A named lock, decoded from its row in the lock table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    pub name: String,
    pub slot: Slot,
    pub epoch: BootEpoch,
    pub session: u64,
    /// Seqno at which the lock was requested. It distinguishes repeated acquisitions by the same session.
    pub turn: Seqno,
    /// Connection id of the lock's holder, as returned by `IS_USED_LOCK`.
    pub connection: i64,
}

/// Columns of the table. The name comes first; the others are integers.
pub const COLUMNS: [&str; 6] = ["name", "slot", "epoch", "session", "turn", "connection"];

impl Lock {
    /// The integers of the lock's row, in the order of [`COLUMNS`].
    pub fn numbers(&self) -> [i64; 5] {
        let slot = self.slot.at() as i64;
        // The epoch's bits are stored as a signed integer.
        [slot, self.epoch.0 as i64, self.session as i64, self.turn.0 as i64, self.connection]
    }

    pub fn values(&self) -> Vec<Value> {
        let numbers = self.numbers().map(Value::Int);
        [Value::Text(self.name.clone())].into_iter().chain(numbers).collect()
    }

    pub fn read(row: &[u8]) -> Option<Lock> {
        let row = row::kept(row);
        let [Value::Text(name), rest @ ..] = &row[..] else { return None };
        let numbers: Vec<i64> =
            rest.iter().map_while(|value| if let Value::Int(n) = value { Some(*n) } else { None }).collect();
        let [slot, epoch, session, turn, connection] = numbers[..] else { return None };
        Some(Lock {
            name: name.clone(),
            slot: *Slot::ALL.get(usize::try_from(slot).ok()?)?,
            epoch: BootEpoch(epoch as u64),
            session: session as u64,
            turn: Seqno(turn as u64),
            connection,
        })
    }

    pub fn is_of(&self, who: &Lock) -> bool {
        (self.slot, self.epoch, self.session) == (who.slot, who.epoch, who.session)
    }
}

pub fn table() -> TableDef {
    let column = |name: &str, kind| Column { name: name.into(), kind, ..Column::default() };
    let kind = |at| match at {
        0 => ColumnType::Text { chars_max: NAME_CHARS_MAX as u32 },
        _ => ColumnType::Int { bits: 64 },
    };
    let columns = COLUMNS.iter().enumerate().map(|(at, name)| column(name, kind(at))).collect();
    TableDef { name: TABLE.to_owned(), columns, primary: vec![0], ..TableDef::default() }
}

impl Store {
    /// All named locks that are held in the published state, sorted by name.
    pub fn named_locks(&self) -> Vec<Lock> {
        let Some(info) = self.table(TABLE, self.applied()) else { return Vec::new() };
        let rows = self.tables[&info.id].rows.values();
        rows.filter_map(|entry| Lock::read(entry.at(self.applied())?.raw()?)).collect()
    }

    /// The row of a named lock in the published state; `None` if nobody holds the lock.
    pub fn named_lock_row(&self, name: &str) -> Option<&[u8]> {
        let info = self.table(TABLE, self.applied())?;
        self.tables[&info.id].rows.get(&key_of(name)[..])?.at(self.applied())?.raw()
    }

    /// Seqno at which any named lock was last taken or released, including unpublished changes.
    pub fn named_locks_changed(&self) -> Seqno {
        let table = self.table(TABLE, self.applied()).and_then(|info| self.tables.get(&info.id));
        table.map_or(Seqno::ZERO, |table| table.changed)
    }

    /// Returns whether it is certain that no named lock was taken or released after this published position.
    pub fn named_locks_stand_since(&self, at: Seqno) -> bool {
        // A snapshot from another node lacks the releases whose tombstones are gone.
        self.horizon <= at && self.named_locks_changed() <= at
    }

    /// The locks in the published state that keep this mode from a table.
    pub fn table_locks_against(&self, table: &str, mode: LockMode) -> impl Iterator<Item = Lock> {
        self.published(self.table_lock_rows(table, mode, self.applied()))
    }

    /// The claims on a table in the published state.
    pub fn table_claims(&self, table: &str) -> impl Iterator<Item = Lock> {
        self.published(self.lock_rows([keys_beginning(claims_on(table))].into_iter(), self.applied()))
    }

    fn published<'s>(&self, rows: impl Iterator<Item = (&'s [u8], Entry<'s>)>) -> impl Iterator<Item = Lock> {
        rows.filter_map(|(_, entry)| Lock::read(entry.at(self.applied())?.raw()?))
    }

    /// The keys of the locks against a mode, with their versions. Some may be released.
    fn table_lock_rows(
        &self,
        table: &str,
        mode: LockMode,
        at: Seqno,
    ) -> impl Iterator<Item = (&[u8], Entry<'_>)> {
        self.lock_rows(keys_against(table, mode), at)
    }

    fn lock_rows(
        &self,
        keys: impl Iterator<Item = KeyRange>,
        at: Seqno,
    ) -> impl Iterator<Item = (&[u8], Entry<'_>)> {
        let rows = self.table(TABLE, at).map(|locks| &self.tables[&locks.id].rows);
        let found = rows.map(|rows| {
            let each = keys.map(|KeyRange { from, to }| {
                let to = to.expect("the names of a table's locks have an end");
                Vec::from_iter(rows.between((Bound::Included(&from), Bound::Excluded(&to))))
            });
            Vec::from_iter(each.flatten())
        });
        found.into_iter().flatten()
    }

    /// Refuses a change of a locked table in the log's order, unless the change is certified against the lock's row.
    /// `tables` and `reads` are those of the write-set, and `changes` tells whether it has rows of the n-th table.
    pub(crate) fn certify_table_locks(
        &self,
        tables: &[(TableId, u32)],
        reads: &[ReadKey],
        changes: impl Fn(usize) -> bool,
        read_at: Seqno,
    ) -> Result<(), Error> {
        let locks = self.table(TABLE, self.newest).filter(|_| !zoo::on(Bug::TableLockNotCertified));
        let Some(locks) = locks.filter(|info| self.tables[&info.id].live > 0) else { return Ok(()) };

        let of_locks = reads.iter().filter(|read| tables[read.table].0 == locks.id);
        let held: BTreeSet<&[u8]> = of_locks.map(|read| &read.key[..]).collect();

        for (at, (id, _)) in tables.iter().enumerate() {
            let Some(info) = self.tables.get(id).map(Table::info) else { continue };
            for (key, lock) in self.table_lock_rows(info.name(), LockMode::IntentionExclusive, self.newest) {
                if lock.newest.is_row() && !held.contains(key) && changes(at) {
                    return Err(table_conflict(info, read_at, lock.newest.seqno));
                }
            }
        }
        Ok(())
    }

    /// Refuses a change of a definition if its session has lost one of its `held` locks, or if another has locked its table.
    pub(crate) fn admit_definition(&self, op: &Op, held: &NamedLocks) -> Result<(), Error> {
        if !op.is_definition() || !self.acts_as_one_server() || zoo::on(Bug::DefinitionIgnoresLocks) {
            return Ok(());
        }
        let Some(locks) = self.table(TABLE, self.newest).map(|info| &self.tables[&info.id]) else {
            return Ok(());
        };

        let own: BTreeSet<Vec<u8>> = held.names.iter().map(|name| key_of(name)).collect();
        let stands = |key: &&Vec<u8>| {
            locks
                .rows
                .get(&key[..])
                .is_some_and(|lock| lock.newest.is_row() && lock.newest.seqno <= held.held_at)
        };
        // A node may have freed the tombstone of a lock, so the verdict can't name the release.
        if let Some(lost) = own.iter().find(|key| !stands(key)) {
            return Err(conflict(locks.info(), lost, held.held_at, held.held_at.next()));
        }
        if locks.live == own.len() as u64 {
            return Ok(());
        }

        for info in self.tables_redefined(op) {
            let mut rows = self.table_lock_rows(info.name(), LockMode::TableWrite, self.newest);
            if let Some((_, lock)) = rows.find(|(key, lock)| lock.newest.is_row() && !own.contains(*key)) {
                return Err(table_conflict(&info, held.held_at, lock.newest.seqno));
            }
        }
        Ok(())
    }

    /// The existing tables and views that an operation would alter, rename or drop.
    pub fn tables_redefined(&self, op: &Op) -> Vec<Arc<TableInfo>> {
        let named = |name: &String| self.table(name, self.newest).cloned();
        match op {
            Op::Drop(drop) => Vec::from_iter(named(&drop.name)),
            Op::Rename(pairs) => pairs.iter().filter_map(|(from, _)| named(from)).collect(),
            Op::Alter(alter) => {
                let table = self.tables.get(&alter.table).filter(|table| table.dropped.is_none());
                Vec::from_iter(table.map(|table| Arc::clone(table.info())))
            }
            Op::Edit(Edit { empties: Some(database), .. }) => {
                let mut tables = self.tables(self.newest);
                tables.retain(|info| names::split(info.name()).0.unwrap_or_default() == database);
                tables
            }
            _ => Vec::new(),
        }
    }
}

/// The keys of the locks that conflict with this mode on a table: that of its writer, and perhaps those of its readers.
fn keys_against(table: &str, mode: LockMode) -> impl Iterator<Item = KeyRange> {
    let writer = key_of(&lock_of_table(table));
    let readers = (!mode.allows(LockMode::TableRead)).then(|| keys_beginning(readers_of(table)));
    [KeyRange::between(&writer, &writer)].into_iter().chain(readers)
}

fn keys_beginning(names: String) -> KeyRange {
    KeyRange { from: key_of(&names), to: Some(key_of(&(names + "~"))) }
}

fn claims_on(table: &str) -> String {
    format!("{OF_CLAIM}{:016x} ", row::hash(table.as_bytes()))
}

/// The name of a session's claim on a table. It differs from those of the session's earlier claims.
pub fn claim_of(table: &str, who: &Lock) -> String {
    format!("{}{:016x}", claims_on(table), row::hash(&row::encode(&who.values())))
}

/// The beginning of the names of the locks for reading a table.
pub fn readers_of(table: &str) -> String {
    format!("{OF_READER}{:016x} ", row::hash(table.as_bytes()))
}

/// The name of a session's lock for reading a table. It is part of the disk format.
pub fn lock_of_reader(table: &str, reader: &Lock) -> String {
    let session = format!("{} {} {}", reader.slot.get(), reader.epoch.0, reader.session);
    format!("{}{:016x}", readers_of(table), row::hash(session.as_bytes()))
}

/// The name of a table's lock. Verdicts depend on it, so it is part of the disk format.
pub fn lock_of_table(table: &str) -> String {
    let shown: String = table.chars().filter(|c| !c.is_control()).take(SHOWN_CHARS_MAX).collect();
    format!("{OF_TABLE}{shown} {:016x}", row::hash(table.as_bytes()))
}

/// The name under which a table is locked on one node only. No table has it, so the log lets all writes pass.
pub fn table_on_node(table: &str, slot: Slot) -> String {
    format!("\0{slot} {table}")
}

/// The name of a lock of `GET_LOCK` that holds on one node only.
pub fn lock_on_node(name: &str, slot: Slot) -> String {
    let shown: String = name.chars().take(SHOWN_CHARS_MAX).collect();
    format!("ON {slot} {shown} {:016x}", row::hash(name.as_bytes()))
}

pub fn key_of(name: &str) -> Vec<u8> {
    key::encode(&[Value::Text(name.to_owned())])
}

impl Txn {
    /// Makes the commit depend on a named lock that is still held.
    pub fn insist(&mut self, store: &Store, name: &str) {
        let (info, key) = (store.table(TABLE, store.applied()).expect("it has a row"), key_of(name));
        self.certify_unchanged(info, &KeyRange::between(&key, &key), store.applied());
    }

    /// Makes the commit, which inserts the row of a table's lock, take that lock. No conflicting one may come between.
    /// The node waits for its own transactions that have locks in the table, and the log refuses those of other nodes.
    /// `name` is the one under which the table is locked.
    pub fn lock_table(
        &mut self,
        store: &Store,
        locks: &Arc<TableInfo>,
        table: TableId,
        name: &str,
        mode: LockMode,
    ) {
        for keys in keys_against(name, mode) {
            self.certify_unchanged(locks, &keys, store.applied());
        }
        self.request_table(table, mode);
    }
}
