//! The limit on the store's memory. A change that would grow the store beyond it is refused with error 1114.
//!
//! The size is computed from the definitions, the newest rows and their index entries, with fixed costs. So all nodes
//! get the same number, also after an import. The limit is part of the cluster's agreement ([`crate::versions`]).
//! Invariant: a change that does not grow the store is never refused, so DELETE and DROP always work.
//! Older versions and rows that wait to be collected are counted apart, by each node for itself.

mod definition;

use crate::error::Error;
use crate::fulltext::large;
use crate::key::KEY_BYTES_MAX;
use crate::op::{Op, RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::table::{Table, TableInfo};
use crate::zoo::{self, Bug};
use crate::{IndexDef, index, names, row};
use plait_base::Seqno;
use std::sync::atomic::{AtomicU64, Ordering};

/// The first rules that count parsed definitions and implied cells, and admit index entries by their true length.
pub(crate) const DERIVED_RULES: u16 = 4;
/// Cost of a row beside its exported bytes: its share of a page.
pub(crate) const ROW_BYTES: u64 = 8;
/// What an export adds to a row's key and cells, at the most: its table and its seqno.
const EXPORT_BYTES: u64 = 12;
/// Cost of an index entry with three numbers.
const ENTRY_BYTES: u64 = entry_bytes(27);
/// Maximum size of a write-set, as in Galera.
const WRITESET_BYTES_MAX: u64 = 2 << 30;
/// Until its commit is applied, a transaction needs so many copies of its bytes, and so much more for each row.
const WRITTEN_COPIES: u64 = 6;
const WRITTEN_ROW_BYTES: u64 = 600;
/// Cost of an older version, a tombstone or a removed key in the lists that wait for the collection.
const GARBAGE_BYTES: u64 = 120;
/// MySQL's `ER_RECORD_FILE_FULL`.
pub const FULL: u16 = 1114;

/// The memory that one node offers to the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    pub bytes: u64,
    /// True if a person has set it. Otherwise it is raised to what the store held when it first got a limit.
    pub is_chosen: bool,
}

impl Capacity {
    pub const UNLIMITED: Capacity = Capacity { bytes: u64::MAX, is_chosen: true };
}

/// The size of the store and its limit, in bytes.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    pub bytes: u64,
    /// `None` if there is no limit.
    pub bytes_max: Option<u64>,
    /// True if this node has seen a write refused, and no room has been made since.
    pub is_full: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// Sum of [`Table::overhead`] over the tables that exist.
    pub overhead: u64,
    /// The same for [`TableInfo::parsed_bytes`] and for [`Table::implied_bytes`].
    pub parsed: u64,
    pub implied: u64,
    max: Option<u64>,
    budget: Option<u64>,
    /// The room that was left at the last refusal, or 0. It is only reported, and decides nothing.
    refused_with: AtomicU64,
}

impl Memory {
    /// The same account, without its last refusal.
    pub fn copy(&self) -> Memory {
        Memory { refused_with: AtomicU64::new(0), ..*self }
    }
}

/// Cost of an index entry of this length.
pub(crate) const fn entry_bytes(length: usize) -> u64 {
    (length + length / 4) as u64
}

/// Cost of a row, if its index entries are short. Longer ones are counted once the row is stored.
fn row_bytes(info: &TableInfo, key: &[u8], row: &[u8]) -> u64 {
    (key.len() + row.len()) as u64 + EXPORT_BYTES + ROW_BYTES + info.def.indexes.len() as u64 * ENTRY_BYTES
}

/// Cost of a row with all its index entries.
fn indexed_row_bytes(info: &TableInfo, key: &[u8], row: &[u8]) -> u64 {
    let entries = |def: &IndexDef| match def.fulltext {
        true => large::cost(info, def, row, key),
        false => index::cost([&index::place_of(info, def, row).0], key),
    };
    (key.len() + row.len()) as u64
        + EXPORT_BYTES
        + ROW_BYTES
        + info.def.indexes.iter().map(entries).sum::<u64>()
}

/// The most that the index entries of a table can cost for a write-set with so many rows and bytes.
fn entries_bytes_max(info: &TableInfo, rows: usize, length: usize) -> u64 {
    let entries = info.def.indexes.iter().map(|def| if def.fulltext { length } else { rows } as u64);
    entries.sum::<u64>() * entry_bytes(2 * KEY_BYTES_MAX)
}

impl Table {
    /// The memory that the newest rows take beyond their exported bytes.
    pub fn overhead(&self) -> u64 {
        self.live * ROW_BYTES + self.indexes.iter().map(|index| index.bytes).sum::<u64>()
    }

    pub fn memory_bytes(&self) -> u64 {
        self.hash.bytes() + self.overhead()
    }

    /// The memory that is freed with the table.
    pub fn allocated_bytes(&self) -> u64 {
        self.memory_bytes() + self.info().parsed_bytes()
    }
}

impl crate::Txn {
    /// The memory that the transaction's writes and locks need on its node, at the most.
    pub fn memory_bytes(&self) -> u64 {
        let rows = self.written().map(|(_, rows)| rows).sum::<u64>();
        self.bytes() * WRITTEN_COPIES
            + self.replaced_bytes()
            + self.auxiliary_bytes()
            + self.locks_bytes()
            + self.savepoints_bytes()
            + rows * WRITTEN_ROW_BYTES
    }
}

impl Store {
    /// The maximum size of a write-set, if memory allows it.
    pub fn writeset_bytes_max(&self) -> u64 {
        let set = self.settings.writeset_bytes_max;
        let is_lowered = set < crate::Settings::default().writeset_bytes_max;
        if is_lowered || !self.takes_pieces() { set } else { set.max(WRITESET_BYTES_MAX) }
    }

    /// Refuses a write-set of `bytes` that is too large.
    pub fn admit_transaction(&self, bytes: u64) -> Result<(), Error> {
        if bytes <= self.settings.writeset_bytes_max || bytes <= self.writeset_bytes_max() {
            return Ok(());
        }
        let what = "the size of a write-set (limits.store.writeset_bytes_max), in bytes,";
        Err(Error::TooLarge { what, got: bytes, max: self.writeset_bytes_max() })
    }

    /// The memory of what only open snapshots, exports and checkpoints still need.
    pub fn old_bytes(&self) -> u64 {
        let older = self.tables.values().map(|table| table.rows.older_bytes());
        let dropped = self.dropped.iter().map(|(_, id)| self.tables[id].allocated_bytes());
        let lists = (self.garbage() + self.tombstones()) as u64 * GARBAGE_BYTES;
        older.chain(dropped).sum::<u64>() + lists + self.marks_bytes()
    }

    /// The lowest seqno that frees some of [`old_bytes`](Store::old_bytes) once no snapshot is older.
    pub fn oldest_garbage(&self) -> Option<Seqno> {
        let queues = [&self.superseded, &self.purged, &self.removed];
        let rows = queues.into_iter().filter_map(|queue| Some(queue.front()?.0));
        rows.chain(self.dropped.front().map(|(seqno, _)| *seqno)).min()
    }

    /// The lowest budget of the nodes, in bytes; `None` if they have agreed on none.
    pub fn lowest_budget(&self) -> Option<u64> {
        self.memory.budget
    }

    pub fn usage(&self) -> Usage {
        let is_full = self.room() <= self.memory.refused_with.load(Ordering::Relaxed);
        Usage { bytes: self.memory_bytes(), bytes_max: self.memory.max, is_full }
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        let derived = if self.counts_derived() { self.memory.parsed + self.memory.implied } else { 0 };
        self.state.bytes() + self.memory.overhead + derived
    }

    /// The estimate of what the newest state really takes, whichever rules are in force.
    pub fn allocated_bytes(&self) -> u64 {
        self.state.bytes() + self.memory.overhead + self.memory.parsed
    }

    pub(crate) fn counts_derived(&self) -> bool {
        self.rules >= DERIVED_RULES
    }

    /// The part of a table's implied cells for which the limit has room. It is less than all only after an upgrade, or if
    /// the limit was lowered.
    pub(crate) fn reserved_bytes(&self, table: &Table) -> u64 {
        let excess = self.memory.max.map_or(0, |max| self.memory_bytes().saturating_sub(max));
        if self.counts_derived() { table.implied_bytes().saturating_sub(excess) } else { 0 }
    }

    /// Returns whether an operation makes the catalogue larger.
    pub fn grows_catalogue(&self, op: &Op) -> bool {
        match op {
            Op::Create(def) => self.table(&def.name, self.newest).is_none(),
            Op::Alter(alter) => self.tables.get(&alter.table).is_some_and(|table| {
                let new = crate::catalogue::normal(self.compile, &alter.def);
                new.is_ok_and(|new| new.memory_bytes() > table.info().def.memory_bytes())
            }),
            Op::Edit(edit) => edit.growth() > 0,
            _ => false,
        }
    }

    /// The bytes by which the store may still grow.
    pub(crate) fn room(&self) -> u64 {
        self.memory.max.map_or(u64::MAX, |max| max.saturating_sub(self.memory_bytes()))
    }

    /// Reads the agreement and adds up the tables. Call it after a change of the catalogue, and after an import.
    pub(crate) fn count_memory(&mut self) {
        let existing = self.tables.values().filter(|table| table.dropped.is_none());
        self.memory.overhead = existing.clone().map(Table::overhead).sum();
        self.memory.parsed = existing.clone().map(|table| table.info().parsed_bytes()).sum();
        self.memory.implied = existing.map(Table::implied_bytes).sum();
        self.memory.max = self.agreed_memory(self.newest);
        self.memory.budget = self.agreed_budget(self.newest);
        self.rules = self.agreed_versions(self.newest).rules;
    }

    /// Refuses to let `table` grow by more than there is room for. Hidden tables hold locks and are not limited.
    pub(crate) fn admit_growth(&self, table: &str, bytes: u64) -> Result<(), Error> {
        let Some(max) = self.memory.max.filter(|_| bytes > self.room() && !names::is_hidden(table)) else {
            return Ok(());
        };
        self.memory.refused_with.store(self.room(), Ordering::Relaxed);
        let why = format!(
            "The table '{}' is full: the store takes {} of the {max} bytes of memory that it may have, and this change \
             needs {bytes} more. Delete rows, drop a table, or raise sql.memory_bytes_max, which by default follows the \
             memory of the machine or the container",
            names::bare(table),
            self.memory_bytes(),
        );
        Err(Error::Cells { code: FULL, why })
    }

    /// True if a write-set of this encoded length is large enough that its growth must be added up.
    pub(crate) fn may_outgrow(&self, set: &WriteSet, length: usize) -> bool {
        let empty_row = set.tables.iter().map(|(id, _)| row_bytes(self.tables[id].info(), &[], &[])).max();
        let most = length as u64 + set.rows.len() as u64 * empty_row.unwrap_or(0);
        let tables = set.tables.iter().filter(|_| self.counts_derived());
        let entries = tables.map(|(id, _)| entries_bytes_max(self.tables[id].info(), set.rows.len(), length));
        most + entries.max().unwrap_or(0) > self.room() && !zoo::on(Bug::GrowthNotCertified)
    }

    /// The bytes that one certified row adds to the store; negative if it frees some.
    pub(crate) fn growth(&self, set: &WriteSet, op: &RowOp) -> i64 {
        let table = &self.tables[&set.tables[op.table].0];
        let info = table.info();
        let old = table.rows.get(op.key.as_ref()).and_then(|entry| info.row(entry.newest));
        let bytes = if self.counts_derived() { indexed_row_bytes } else { row_bytes };
        let cost = |row: Option<&[u8]>| row.map_or(0, |row| bytes(info, &op.key, row) as i64);
        let new = match &op.change {
            _ if names::is_hidden(info.name()) => return 0,
            RowChange::Insert(row) => cost(Some(row)),
            RowChange::Delete { .. } => 0,
            RowChange::Update { cells, .. } => {
                let cells = cells.iter().map(|(at, cell)| (*at, cell.as_ref()));
                cost(old.as_ref().and_then(|old| row::patch(old, cells)).as_deref())
            }
        };
        new - cost(old.as_deref())
    }

    /// Refuses a write-set whose rows add `growth` bytes in all, unless there is room.
    pub(crate) fn admit_write_set(&self, set: &WriteSet, growth: i64) -> Result<(), Error> {
        let written = set.rows.iter().filter(|row| !matches!(row.change, RowChange::Delete { .. }));
        let mut names = written.map(|row| self.tables[&set.tables[row.table].0].info().name());
        match names.find(|name| !names::is_hidden(name)) {
            Some(name) => self.admit_growth(name, growth.max(0) as u64),
            None => Ok(()),
        }
    }
}
