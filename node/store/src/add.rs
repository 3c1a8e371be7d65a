//! Additions: UPDATEs that go into the log as increments and read their row only at apply time.
//!
//! A transaction reads first and writes later, so two transactions that increment the same column conflict.
//! An addition says only "add 1". The amount is added to the row's value at apply time, so an addition never
//! conflicts.
//! Invariant: the result depends only on earlier operations, and a refused addition changes nothing.
//! Not here: which statements may become additions (the SQL crate).

use crate::definition::ColumnType;
use crate::error::Error;
use crate::op::{Add, HeldLock, ReadRange, RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::table::TableInfo;
use crate::value::Value;
use crate::verdict::Verdict;
use crate::zoo::Bug;
use crate::{LockMode, key, row, zoo};
use plait_base::{Bytes, Seqno};

/// Returns whether a column allows additions. It must be an integer column that is not part of a key and is
/// not auto-increment.
pub fn may_add(info: &TableInfo, column: usize) -> bool {
    let def = &info.def;
    let unique = || def.indexes.iter().filter(|index| index.unique).flat_map(|index| &index.parts);
    matches!(
        def.columns.get(column).map(|column| column.kind),
        Some(ColumnType::Int { .. } | ColumnType::UInt { .. })
    ) && !def.primary.contains(&column)
        && def.auto_increment != Some(column)
        && !unique().any(|part| part.column == column)
        && !def.foreign.iter().any(|key| key.columns.contains(&column))
        // A CHECK condition needs the whole row, which the proposing node does not know.
        && def.checks.is_empty()
}

impl Store {
    /// Seqno of the row version that the last applied operation incremented. `None` if that operation was not an
    /// `Add`.
    pub fn added_over(&self) -> Option<Seqno> {
        self.added_over
    }

    /// Returns whether the row of an addition exists. If not, its statement must wait for an open insert, as an UPDATE does.
    pub fn has_row_for(&self, add: &Add) -> bool {
        self.tables[&add.table].rows.get(add.key.as_ref()).is_some_and(|entry| entry.newest.is_row())
    }

    /// Applies an addition. In the verdict, `first` is 1 if the row exists, and `last` is 1 if the row changed.
    pub(crate) fn add(&mut self, seqno: Seqno, add: &Add) -> Result<Verdict, Error> {
        let table = self.tables.get(&add.table).filter(|table| table.dropped.is_none());
        let Some(table) = table.filter(|table| table.info().schema_version == add.schema_version) else {
            return Err(Error::SchemaChanged { table: format!("#{}", add.table.0) });
        };
        self.certify_table_locks(&[(add.table, add.schema_version)], &[], |_| true, self.newest)?;
        let info = table.info();
        let stamps = || add.stamps.iter().map(|(at, _)| at);
        if !add.by.iter().all(|(at, _)| may_add(info, *at))
            || !stamps().all(|at| info.def.stamps.iter().any(|stamp| stamp.on_update && stamp.column == *at))
            || !add.stamps.iter().all(|(_, cell)| row::whole(cell, 1))
        {
            let why = format!("an addition to table {} names columns that it may not touch", info.name());
            return Err(Error::Internal { why });
        }
        let Some(before) = table.rows.get(add.key.as_ref()).and_then(|entry| info.row(entry.newest)) else {
            return Ok(Verdict::Done { seqno, first: 0, last: 0 });
        };
        let mut cells = Vec::new();
        for (at, by) in &add.by {
            let column = &info.def.columns[*at];
            let sum = match row::cell(&before, *at) {
                Value::Int(n) => i128::from(n) + i128::from(*by),
                Value::UInt(n) => i128::from(n) + i128::from(*by),
                // NULL plus a number is NULL.
                _ => continue,
            };
            let out_of_range = || Error::OutOfRange { column: column.name.clone() };
            let sum = match (i64::try_from(sum), u64::try_from(sum)) {
                (Ok(sum), _) => Value::Int(sum),
                (_, Ok(sum)) => Value::UInt(sum),
                _ => return Err(out_of_range()),
            };
            row::fits(column, &sum).map_err(|_| out_of_range())?;
            if *by != 0 {
                cells.push((*at, Bytes::from(row::encode(&[sum]))));
            }
        }
        let newest = table.rows.known(add.key.as_ref()).newest.seqno;
        self.added_over = Some(newest);
        if zoo::on(Bug::AdditionLost) && newest.next() == seqno {
            return Ok(Verdict::Done { seqno, first: 1, last: 0 });
        }

        let tables = vec![(add.table, add.schema_version)];
        let mut set = WriteSet { read_at: self.newest, tables, ..WriteSet::default() };
        let mut locks = Vec::new();
        let is_changed = !cells.is_empty();
        if is_changed {
            cells.extend(add.stamps.iter().cloned());
            cells.sort_by_key(|(at, _)| *at);
            let change = RowChange::Update { before: row::hash(&before), cells };
            let row = RowOp::new(0, add.key.clone(), self.newest, change);
            self.lock_removed(&set, &row, &mut locks);
            self.write(&set, &row, seqno);
        } else if self.follows_law() {
            let (from, to) = (add.key.clone(), Some(key::after(&add.key).into()));
            let keys = ReadRange { table: 0, index: None, from, to, read_at: self.newest };
            locks.push(HeldLock { mode: LockMode::Update, keys });
        }

        set.locks = locks;
        self.leave_marks(&set, seqno);
        Ok(Verdict::Done { seqno, first: 1, last: is_changed.into() })
    }
}
