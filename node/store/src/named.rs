//! Named locks (`GET_LOCK`): rows of a replicated table, so that they are valid in the whole cluster.
//!
//! A lock is a row whose key is its name. A session takes a lock by inserting the row and releases it by deleting the
//! row; if two sessions insert it at once, certification decides, as for any row.
//! Invariant: a transaction that commits while its session holds a lock is certified against the lock's row. So a
//! session that lost a lock without knowing it (its node was cut off, and the others released the lock) cannot commit.
//! `LOCK TABLES … WRITE` takes a lock with a reserved name for each table. While its row exists, only a write-set that
//! is certified against that row may change the table.
//! The table is created when the first lock is requested. No client sees it.
//! Not here: the lock functions of SQL, and the release of locks whose session or node is gone.

use crate::definition::{Column, ColumnType, TableDef};
use crate::error::Error;
use crate::op::ReadKey;
use crate::store::Store;
use crate::table::{Table, TableId};
use crate::txn::{Isolation, Txn};
use crate::value::Value;
use crate::zoo::{self, Bug};
use crate::{key, row};
use plait_base::{BootEpoch, Seqno, Slot};

/// Name of the table that holds the locks; no client can use it.
pub const TABLE: &str = "plait$locks";
/// Maximum length of a lock's name, in characters. MySQL has the same limit.
pub const NAME_CHARS_MAX: usize = 64;
/// Beginning of the name of a table's lock. Names of `GET_LOCK` are in lower case, so none begins with it.
pub const OF_TABLE: &str = "TABLE ";
/// Number of characters of a table's name that its lock's name shows.
const SHOWN_CHARS_MAX: usize = 40;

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
    /// All named locks that are held in the published state.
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

    /// Refuses a change of a locked table in the log's order, unless the change is certified against the lock's row.
    /// `tables` and `reads` are those of the write-set, and `changes` tells whether it has rows of the n-th table.
    pub(crate) fn certify_table_locks(
        &self,
        tables: &[(TableId, u32)],
        reads: &[ReadKey],
        changes: impl Fn(usize) -> bool,
        read_at: Seqno,
    ) -> Result<(), Error> {
        let Some(locks) = self.table(TABLE, self.newest).filter(|_| !zoo::on(Bug::TableLockNotCertified))
        else {
            return Ok(());
        };
        let rows = &self.tables[&locks.id].rows;
        for (at, (id, _)) in tables.iter().enumerate() {
            let Some(info) = self.tables.get(id).map(Table::info) else { continue };
            let key = key_of(&lock_of_table(info.name()));
            let Some(lock) = rows.get(&key[..]).filter(|entry| entry.newest.is_row()) else { continue };
            let is_holder = |read: &ReadKey| tables[read.table].0 == locks.id && read.key == key;
            if changes(at) && !reads.iter().any(is_holder) {
                let (table, key) = (info.name().to_owned(), "* (LOCK TABLES)".to_owned());
                return Err(Error::Conflict { table, key, read_at, winner: lock.newest.seqno });
            }
        }
        Ok(())
    }
}

/// The name of a table's lock. Verdicts depend on it, so it is part of the disk format.
pub fn lock_of_table(table: &str) -> String {
    let shown: String = table.chars().filter(|c| !c.is_control()).take(SHOWN_CHARS_MAX).collect();
    format!("{OF_TABLE}{shown} {:016x}", row::hash(table.as_bytes()))
}

pub fn key_of(name: &str) -> Vec<u8> {
    key::encode(&[Value::Text(name.to_owned())])
}

impl Txn {
    /// Checks that `row`, written at seqno `since`, is unchanged, and makes the commit check it again. Returns
    /// false if the row has changed. Returns true without any check if the snapshot is older than `since`.
    pub fn insist(
        &mut self,
        store: &Store,
        table: &str,
        key: &[u8],
        row: &[u8],
        since: Seqno,
    ) -> Result<bool, Error> {
        if self.isolation() == Isolation::ReadCommitted {
            self.look_now(store);
        }
        if self.snapshot().is_none_or(|at| at < since) {
            return Ok(true);
        }
        let info = self.table(store, table)?;
        Ok(self.get(store, &info, key, true)?.as_deref() == Some(row))
    }
}
