//! Large write-sets, which travel through the log in pieces.
//!
//! A piece is stored as a row of a hidden table, under its own seqno. So checkpoints, snapshots and hashes include it. A last
//! operation lists the pieces. It takes them out, and certifies and writes them as one write-set. Pieces that no open
//! transaction can own are purged together with the tombstones.
//! Invariant: a piece changes no other table, and a write-set that lacks a piece is refused whole.
//! Source: Galera's streaming replication keeps its fragments in a table too.

use crate::definition::{Column, ColumnType, TableDef};
use crate::error::Error;
use crate::op::{HeldLock, Op, RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::value::Value;
use crate::verdict::Verdict;
use crate::{key, row};
use plait_base::{Bytes, Seqno};

pub const TABLE: &str = "\0pieces";
/// Approximate encoded size of an item of a write-set, without its keys and cells.
const ITEM_BYTES: usize = 16;
/// One unit of a budget pays for so many bytes of a piece.
const UNIT_BYTES: usize = 256;

fn key_of(piece: Seqno) -> Vec<u8> {
    key::encode(&[Value::Int(piece.0 as i64)])
}

fn charge(budget: &mut u32, bytes: usize) {
    *budget = budget.saturating_sub((1 + bytes / UNIT_BYTES) as u32);
}

impl RowOp {
    pub(crate) fn bytes(&self) -> usize {
        let change = match &self.change {
            RowChange::Insert(row) => row.len(),
            RowChange::Update { cells, .. } => cells.iter().map(|(_, cell)| cell.len() + 2).sum(),
            RowChange::Delete { .. } => 0,
        };
        self.key.len() + change
    }
}

impl HeldLock {
    /// The size of its keys.
    pub fn bytes(&self) -> usize {
        self.keys.from.len() + self.keys.to.as_ref().map_or(0, Bytes::len)
    }
}

impl WriteSet {
    /// Encodes the write-set as one or more smaller ones. Each has about `bytes_max` bytes at most, or just one item.
    pub fn split(self, bytes_max: usize) -> Vec<Bytes> {
        if bytes_max == usize::MAX {
            return vec![Op::WriteSet(self).encode()];
        }
        let WriteSet { read_at, tables, rows, reads, ranges, locks, checks_marks } = self;
        let (mut piece, mut size) = (WriteSet { read_at, tables, checks_marks, ..WriteSet::default() }, 0);
        let mut pieces = Vec::new();
        let mut make_room = |piece: &mut WriteSet, bytes: usize| {
            if size > 0 && size + bytes + ITEM_BYTES > bytes_max {
                let next =
                    WriteSet { read_at, tables: piece.tables.clone(), checks_marks, ..WriteSet::default() };
                pieces.push(Op::WriteSet(std::mem::replace(piece, next)).encode());
                size = 0;
            }
            size += bytes + ITEM_BYTES;
        };
        for row in rows {
            make_room(&mut piece, row.bytes());
            piece.rows.push(row);
        }
        for read in reads {
            make_room(&mut piece, read.key.len());
            piece.reads.push(read);
        }
        for range in ranges {
            make_room(&mut piece, 2 * range.from.len());
            piece.ranges.push(range);
        }
        for lock in locks {
            make_room(&mut piece, lock.bytes());
            piece.locks.push(lock);
        }
        pieces.push(Op::WriteSet(piece).encode());
        pieces
    }
}

impl Store {
    /// Returns whether all nodes know the operations for pieces.
    pub fn takes_pieces(&self) -> bool {
        self.rules >= 2
    }

    /// The seqno of the oldest stored piece.
    pub fn oldest_piece(&self) -> Option<Seqno> {
        let table = Some(&self.tables[&self.table(TABLE, self.newest)?.id]).filter(|table| table.live > 0)?;
        table.rows.values().find(|entry| entry.newest.is_row()).map(|entry| entry.newest.seqno)
    }

    pub(crate) fn keep_piece(
        &mut self,
        seqno: Seqno,
        piece: &[u8],
        budget: &mut u32,
    ) -> Result<Verdict, Error> {
        if self.table(TABLE, seqno).is_none() {
            let column = |name: &str, kind| Column { name: name.into(), kind, ..Column::default() };
            let columns = vec![
                column("seqno", ColumnType::Int { bits: 64 }),
                column("piece", ColumnType::Bytes { bytes_max: u32::MAX }),
            ];
            self.create(
                seqno,
                &TableDef { name: TABLE.into(), columns, primary: vec![0], ..TableDef::default() },
            )?;
        }
        charge(budget, piece.len());
        let row = row::encode(&[Value::Int(seqno.0 as i64), Value::Bytes(piece.to_vec())]);
        self.write_hidden(TABLE, key_of(seqno), Some(row), seqno);
        Ok(Verdict::done(seqno))
    }

    fn take_piece(&mut self, seqno: Seqno, piece: Seqno, budget: &mut u32) -> Option<Bytes> {
        let (table, key) = (&self.tables[&self.table(TABLE, seqno)?.id], key_of(piece));
        let Value::Bytes(bytes) = row::cell(table.rows.get(&key[..])?.newest.raw()?, 1) else { return None };
        charge(budget, bytes.len());
        self.write_hidden(TABLE, key, None, seqno);
        Some(bytes.into())
    }

    /// Moves a stored piece to the end of `set`.
    pub(crate) fn append_piece(
        &mut self,
        seqno: Seqno,
        piece: Seqno,
        set: &mut WriteSet,
        budget: &mut u32,
    ) -> Result<(), Error> {
        match self.take_piece(seqno, piece, budget).map(|bytes| Op::decode(&bytes)) {
            Some(Ok(Op::WriteSet(more))) if set.tables.is_empty() => *set = more,
            Some(Ok(Op::WriteSet(more))) if (&more.tables, more.read_at) == (&set.tables, set.read_at) => {
                set.rows.extend(more.rows);
                set.reads.extend(more.reads);
                set.ranges.extend(more.ranges);
                set.locks.extend(more.locks);
            }
            Some(_) => {
                let why = format!("the piece at seqno {piece} is no part of the write-set at seqno {seqno}");
                return Err(Error::Internal { why });
            }
            None => return Err(Error::TooOld { read_at: piece, horizon: self.horizon.max(piece.next()) }),
        }
        Ok(())
    }

    /// Purges the pieces up to `through`. Returns false if the budget ran out first.
    pub(crate) fn purge_pieces(&mut self, seqno: Seqno, through: Seqno, budget: &mut u32) -> bool {
        while let Some(piece) = self.oldest_piece().filter(|piece| *piece <= through) {
            if *budget == 0 {
                return false;
            }
            self.take_piece(seqno, piece, budget).expect("a piece is stored under its seqno");
        }
        true
    }
}
