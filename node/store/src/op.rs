//! Operations: the store's entries in the log, as bytes.
//!
//! Everything that differs between nodes (time, ids, the client) is resolved when the operation is created. Its effect
//! depends only on these bytes and the state before it.
//! Invariant: any bytes decode to the same operation or the same error on every node.
//! Not here: the effect of an operation (`apply`).

use crate::conflicts::LockMode;
use crate::definition::TableDef;
use crate::definition::encode::{read_table_def, table_def};
use crate::objects::Edit;
use crate::row;
use crate::table::TableId;
use crate::txn::locks::KeySpace;
use crate::value::Value;
use crate::versions::Versions;
use plait_base::codec::{Error, Reader, Writer};
use plait_base::{Bytes, Seqno, Slot};

/// Version of the encoding, stored in the first byte of each operation.
const VERSION: u8 = 2;

/// Version of the rules that compute replicated state from values: casts (`value::convert`), defaults, and
/// the evaluation of CHECK conditions. From version 2 on, the store has a limit on its memory. From version 3 on, an ALTER
/// converts with the code of INSERT, in its session's time zone. From version 4 on, the limit also counts parsed definitions
/// and the defaults of added columns, and a column that becomes AUTO_INCREMENT gets ids for NULL and 0. From version 5 on, a
/// write-set names its locks, and a report of closed files names their change times. From version 6 on, it names locks in all
/// modes, and a key that leaves a secondary index leaves a mark. From version 7 on, a search can fence a node, and a change of a
/// definition is certified against named locks.
///
/// Raise the version whenever the result of one of these rules changes, even for a bug fix, and keep the old rule for
/// operations with the old version. An operation that depends on the rules carries the version that the cluster has agreed
/// on, and so does the header of a checkpoint. See `docs/decisions/0013-rules-version.md`.
pub const RULES: u16 = 7;
/// Maximum number of columns of a table. InnoDB has the same limit.
pub const COLUMNS_MAX: usize = 1017;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    WriteSet(WriteSet),
    Create(TableDef),
    Drop(Drop),
    Alter(Alter),
    Add(Add),
    /// Reserves the next `count` ids for node `slot`. They are greater than `above` and equal to `slot` modulo 3.
    Reserve {
        table: TableId,
        slot: Slot,
        above: i64,
        count: u64,
    },
    /// Renames tables, from left to right. Each pair holds the old and the new name.
    Rename(Vec<(String, String)>),
    /// Changes databases, routines or users.
    Edit(Edit),
    /// Purges the tombstones and pieces up to `through`. `oldest` tells the other nodes that no transaction of this one has read before
    /// that seqno; it changes no replicated state.
    Purge {
        oldest: Seqno,
        through: Seqno,
    },
    /// Stores one of the results of [`WriteSet::split`].
    Piece(Bytes),
    /// Certifies and writes the pieces at these seqnos as one write-set.
    Assemble(Vec<Seqno>),
    /// Takes the place of the answer to a search. It has no rows, and its locks are [fences](LockMode::fence).
    Fence(WriteSet),
}

/// The named locks under which a session changes a definition. They follow the bytes of the operation.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct NamedLocks {
    pub names: Vec<String>,
    /// A position at which the session has had them all.
    pub held_at: Seqno,
}

/// Drops a table or a view.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Drop {
    pub name: String,
    pub if_exists: bool,
    /// Other tables that the same statement drops. Their foreign keys to this table are ignored.
    pub along: Vec<String>,
    /// Ignore references from all tables (`foreign_key_checks = 0`).
    pub unchecked: bool,
    /// If true, only a view may be dropped; if false, only a table.
    pub view: bool,
}

/// Replaces a table's definition. The operation is refused if the table's schema version has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alter {
    pub table: TableId,
    pub schema_version: u32,
    pub def: TableDef,
    /// Source of each new column; `None` deletes all rows, for TRUNCATE.
    pub cells: Option<Vec<Source>>,
}

/// Increments columns of one row. The row is read only when the operation is applied, so the operation cannot
/// conflict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Add {
    pub table: TableId,
    pub schema_version: u32,
    pub key: Bytes,
    /// Positions of integer columns, ascending, and the amount to add to each.
    pub by: Vec<(usize, i64)>,
    /// Cells to set if the row changes: positions and encoded values.
    pub stamps: Vec<(usize, Bytes)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// The old column at this position.
    Column(usize),
    Value(Value),
    /// The column's own expression, or for the auto-increment column the row's number.
    Computed,
}

/// The reads and writes of a transaction. It is certified as a whole, and applied as a whole or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WriteSet {
    /// Snapshot of the first read: the lowest `read_at` in this write-set.
    pub read_at: Seqno,
    /// Each table with its schema version at read time. The other fields identify a table by its index in this
    /// list.
    pub tables: Vec<(TableId, u32)>,
    pub rows: Vec<RowOp>,
    pub reads: Vec<ReadKey>,
    pub ranges: Vec<ReadRange>,
    /// The locks on rows and gaps that the transaction has not changed, and on tables.
    pub locks: Vec<HeldLock>,
    /// True if `rows` and `locks` are also certified against the marks of other transactions.
    pub checks_marks: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowOp {
    /// Position in `tables`.
    pub table: usize,
    pub key: Bytes,
    /// Snapshot in which the transaction read this key before writing it.
    pub read_at: Seqno,
    /// Position at which the transaction locked the row. It is encoded only with [`WriteSet::checks_marks`].
    pub locked_at: Seqno,
    pub change: RowChange,
}

impl RowOp {
    /// A change of a row that was locked when it was read.
    pub fn new(table: usize, key: Bytes, read_at: Seqno, change: RowChange) -> RowOp {
        RowOp { table, key, read_at, locked_at: read_at, change }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RowChange {
    /// The encoded row.
    Insert(Bytes),
    /// `before` is the hash of the old row. `cells` holds the changed cells, sorted by position.
    Update { before: u64, cells: Vec<(usize, Bytes)> },
    /// Hash of the old row.
    Delete { before: u64 },
}

/// A key that was read and must be unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadKey {
    pub table: usize,
    pub key: Bytes,
    pub read_at: Seqno,
    /// True if the row only has to exist; its values may have changed. Used for the parent of a written row.
    pub held: bool,
}

/// A range of keys that was read and must be unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRange {
    pub table: usize,
    /// Position of the secondary key; `None` means the primary key.
    pub index: Option<usize>,
    pub from: Bytes,
    /// End of the range, exclusive; `None` means the end of the table.
    pub to: Option<Bytes>,
    pub read_at: Seqno,
}

/// A lock that a transaction has held until its commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldLock {
    pub mode: LockMode,
    /// The locked keys. Their `read_at` is the position at which the lock was taken.
    pub keys: ReadRange,
}

/// The kind and size of an operation, for people who watch the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Summary {
    /// Changes `rows` rows in `tables` tables. `table` is the table of the first row.
    Rows { table: TableId, tables: u32, rows: u32 },
    /// Reserves ids of this table.
    Ids(TableId),
    /// Creates, alters or drops a table.
    Definition,
}

impl Op {
    /// Reads only the head of an encoded operation. `None` if it changes no row, or is not an operation.
    pub fn summary(bytes: &Bytes) -> Option<Summary> {
        let mut r = Reader::new(bytes);
        match (r.u8().ok()?, r.u8().ok()?) {
            (VERSION, 1 | 25) => {
                let (_read_at, tables) = (r.varint().ok()?, small(&mut r, "tables").ok()?);
                let mut list = r.clone();
                (0..2 * u64::from(tables)).try_for_each(|_| r.varint().map(|_| ())).ok()?;
                let rows = small(&mut r, "rows").ok().filter(|rows| *rows > 0)?;
                let first = r.varint().ok().filter(|first| *first < tables.into())?;
                (0..2 * first).try_for_each(|_| list.varint().map(|_| ())).ok()?;
                Some(Summary::Rows { table: table_id(&mut list).ok()?, tables, rows })
            }
            (VERSION, 2 | 3 | 5 | 20 | 21) => Some(Summary::Definition),
            (VERSION, 4) => table_id(&mut r).ok().map(Summary::Ids),
            (VERSION, 6) => Some(Summary::Rows { table: table_id(&mut r).ok()?, tables: 1, rows: 1 }),
            _ => None,
        }
    }

    /// Returns whether it creates, changes or drops a table or another object.
    pub fn is_definition(&self) -> bool {
        matches!(self, Op::Create(_) | Op::Drop(_) | Op::Alter(_) | Op::Rename(_) | Op::Edit(_))
    }

    pub fn encode(&self) -> Bytes {
        self.encode_with_locks(&NamedLocks::default())
    }

    /// Only a [definition](Op::is_definition) can have locks.
    pub fn encode_with_locks(&self, locks: &NamedLocks) -> Bytes {
        let mut w = Writer::new();
        w.u8(VERSION);
        match self {
            Op::WriteSet(set) => set.encode(w.u8(if set.names_locks() { 25 } else { 1 }), set.names_locks()),
            Op::Create(def) => table_def(w.u8(2).u16(Versions::FIRST.rules), def),
            Op::Drop(Drop { name, if_exists, along, unchecked, view }) => {
                w.u8(3).str(name).bool(*if_exists).varint(along.len() as u64);
                for name in along {
                    w.str(name);
                }
                w.bool(*unchecked).bool(*view);
            }
            Op::Alter(alter) => {
                w.u8(5)
                    .u16(Versions::FIRST.rules)
                    .varint(alter.table.0.into())
                    .varint(alter.schema_version.into());
                table_def(&mut w, &alter.def);
                w.bool(alter.cells.is_some());
                let cells = alter.cells.as_deref().unwrap_or_default();
                w.varint(cells.len() as u64);
                for cell in cells {
                    match cell {
                        Source::Column(at) => drop(w.u8(1).varint(*at as u64)),
                        Source::Value(value) => row::push(w.u8(2), value),
                        Source::Computed => drop(w.u8(3)),
                    }
                }
            }
            Op::Add(add) => {
                w.u8(6).varint(add.table.0.into()).varint(add.schema_version.into()).bytes(&add.key);
                w.varint(add.by.len() as u64);
                for (at, by) in &add.by {
                    w.varint(*at as u64).i64(*by);
                }
                cells(&mut w, &add.stamps);
            }
            Op::Reserve { table, slot, above, count } => {
                w.u8(4).varint(table.0.into()).u8(slot.get()).i64(*above).varint(*count);
            }
            Op::Rename(pairs) => {
                w.u8(20).varint(pairs.len() as u64);
                for (from, to) in pairs {
                    w.str(from).str(to);
                }
            }
            Op::Edit(edit) => edit.encode(w.u8(21)),
            Op::Purge { oldest, through } => drop(w.u8(22).varint(oldest.0).varint(through.0)),
            Op::Piece(piece) => drop(w.u8(23).bytes(piece)),
            Op::Assemble(pieces) => {
                w.u8(24).varint(pieces.len() as u64);
                for piece in pieces {
                    w.varint(piece.0);
                }
            }
            Op::Fence(set) => set.encode(w.u8(26), true),
        }

        if !locks.names.is_empty() {
            w.varint(locks.held_at.0).varint(locks.names.len() as u64);
            for name in &locks.names {
                w.str(name);
            }
        }
        w.finish()
    }

    /// If `bytes` encodes an id reservation, returns the id of its table.
    pub fn reserves_ids(bytes: &Bytes) -> Option<TableId> {
        match bytes.starts_with(&[VERSION, 4]).then(|| Op::decode(bytes)) {
            Some(Ok(Op::Reserve { table, .. })) => Some(table),
            _ => None,
        }
    }

    /// True if `bytes` encodes a purge of tombstones.
    pub fn is_purge(bytes: &[u8]) -> bool {
        bytes.starts_with(&[VERSION, 22])
    }

    /// True if `bytes` encodes a piece of a write-set, which commits nothing.
    pub fn is_piece(bytes: &[u8]) -> bool {
        bytes.starts_with(&[VERSION, 23])
    }

    /// The version of the rules that an encoded operation follows; `None` if it depends on none.
    pub(crate) fn rules(bytes: &[u8]) -> Option<u16> {
        match bytes {
            [VERSION, 2 | 5, low, high, ..] => Some(u16::from_le_bytes([*low, *high])),
            _ => None,
        }
    }

    /// Makes an encoded operation follow this version of the rules.
    pub fn with_rules(bytes: Bytes, rules: u16) -> Bytes {
        match Op::rules(&bytes) {
            Some(old) if old != rules => [&bytes[..2], &rules.to_le_bytes(), &bytes[4..]].concat().into(),
            _ => bytes,
        }
    }

    /// Decodes an operation. The parts of a write-set share the memory of `bytes`.
    pub fn decode(bytes: &Bytes) -> Result<Op, Error> {
        Op::decode_with_locks(bytes).map(|(op, _)| op)
    }

    pub fn decode_with_locks(bytes: &Bytes) -> Result<(Op, NamedLocks), Error> {
        let mut r = Reader::new(bytes);
        match r.u8()? {
            VERSION => {}
            other => return Err(Error::Format(other.into())),
        }
        let op = match r.u8()? {
            kind @ (1 | 25) => Op::WriteSet(WriteSet::decode(&mut r, bytes, kind == 25)?),
            2 => {
                r.u16()?;
                Op::Create(read_table_def(&mut r)?)
            }
            3 => {
                let (name, if_exists) = (r.str("a table's name")?.to_owned(), r.bool()?);
                let mut along = Vec::new();
                for _ in 0..r.count("the tables of a statement")? {
                    along.push(r.str("a table's name")?.to_owned());
                }
                Op::Drop(Drop { name, if_exists, along, unchecked: r.bool()?, view: r.bool()? })
            }
            4 => Op::Reserve {
                table: table_id(&mut r)?,
                slot: r.u8().map(Slot::new)?.ok_or(Error::Tag { what: "a slot", tag: 0 })?,
                above: r.i64()?,
                count: r.varint()?,
            },
            5 => {
                r.u16()?;
                let (table, schema_version) = (table_id(&mut r)?, small(&mut r, "a schema version")?);
                let def = read_table_def(&mut r)?;
                let some = r.bool()?;
                let mut cells = Vec::new();
                for _ in 0..r.count("the columns of an alteration")? {
                    cells.push(match r.u8()? {
                        1 => Source::Column(r.varint()? as usize),
                        2 => Source::Value(row::pull(&mut r)?),
                        3 => Source::Computed,
                        tag => return Err(Error::Tag { what: "a column's source", tag: tag.into() }),
                    });
                }
                Op::Alter(Alter { table, schema_version, def, cells: some.then_some(cells) })
            }
            6 => {
                let (table, schema_version) = (table_id(&mut r)?, small(&mut r, "a schema version")?);
                let key = bytes.slice_ref(r.bytes()?);
                let mut by = Vec::new();
                for _ in 0..r.count("the columns of an addition")? {
                    by.push((r.varint()? as usize, r.i64()?));
                }
                Op::Add(Add { table, schema_version, key, by, stamps: read_cells(&mut r, bytes)? })
            }
            20 => {
                let mut pairs = Vec::new();
                for _ in 0..r.count("the tables of a statement")? {
                    pairs.push((r.str("a table's name")?.to_owned(), r.str("a table's name")?.to_owned()));
                }
                Op::Rename(pairs)
            }
            21 => Op::Edit(Edit::decode(&mut r)?),
            22 => Op::Purge { oldest: Seqno(r.varint()?), through: Seqno(r.varint()?) },
            23 => Op::Piece(bytes.slice_ref(r.bytes()?)),
            24 => {
                let each = (0..r.count("the pieces of a write-set")?).map(|_| r.varint().map(Seqno));
                Op::Assemble(each.collect::<Result<_, _>>()?)
            }
            26 => Op::Fence(WriteSet::decode(&mut r, bytes, true)?),
            tag => return Err(Error::Tag { what: "an operation", tag: tag.into() }),
        };

        let mut locks = NamedLocks::default();
        if op.is_definition() && r.left() > 0 {
            locks.held_at = Seqno(r.varint()?);
            for _ in 0..r.count("the locks of a definition")? {
                locks.names.push(r.str("a lock's name")?.to_owned());
            }
        }
        r.end()?;
        Ok((op, locks))
    }
}

fn cells(w: &mut Writer, cells: &[(usize, Bytes)]) {
    w.varint(cells.len() as u64);
    for (at, cell) in cells {
        w.varint(*at as u64).bytes(cell);
    }
}

fn read_cells(r: &mut Reader<'_>, op: &Bytes) -> Result<Vec<(usize, Bytes)>, Error> {
    let mut cells = Vec::new();
    for _ in 0..r.count("the cells of a change")? {
        let at = r.varint()? as usize;
        cells.push((at, op.slice_ref(r.bytes()?)));
    }
    Ok(cells)
}

pub(crate) fn table_id(r: &mut Reader<'_>) -> Result<TableId, Error> {
    small(r, "a table's id").map(TableId)
}

pub(crate) fn small(r: &mut Reader<'_>, what: &'static str) -> Result<u32, Error> {
    let n = r.varint()?;
    u32::try_from(n).map_err(|_| Error::TooLarge { what, got: n, max: u32::MAX.into() })
}

impl WriteSet {
    /// Returns whether it needs the encoding that rules 5 have added.
    fn names_locks(&self) -> bool {
        !self.locks.is_empty() || self.checks_marks
    }

    pub(crate) fn space(&self, lock: &HeldLock) -> KeySpace {
        (self.tables[lock.keys.table].0, lock.keys.index)
    }

    /// The position of a table in `tables`, to which it is added if necessary.
    pub(crate) fn table_number(&mut self, id: TableId, schema_version: u32) -> usize {
        self.tables.iter().position(|table| *table == (id, schema_version)).unwrap_or_else(|| {
            self.tables.push((id, schema_version));
            self.tables.len() - 1
        })
    }

    fn encode(&self, w: &mut Writer, names_locks: bool) {
        let delta =
            |at: Seqno| at.0.checked_sub(self.read_at.0).expect("the header carries the lowest read_at");
        w.varint(self.read_at.0).varint(self.tables.len() as u64);
        for (id, schema_version) in &self.tables {
            w.varint(id.0.into()).varint((*schema_version).into());
        }
        w.varint(self.rows.len() as u64);
        for row in &self.rows {
            w.varint(row.table as u64).bytes(&row.key).varint(delta(row.read_at));
            match &row.change {
                RowChange::Insert(bytes) => drop(w.u8(1).bytes(bytes)),
                RowChange::Update { before, cells: changed } => cells(w.u8(2).u64(*before), changed),
                RowChange::Delete { before } => drop(w.u8(3).u64(*before)),
            }
        }
        w.varint(self.reads.len() as u64);
        for read in &self.reads {
            w.varint(read.table as u64).bytes(&read.key).varint(delta(read.read_at)).bool(read.held);
        }
        let push_range = |w: &mut Writer, range: &ReadRange| {
            let index = range.index.map_or(0, |at| at as u64 + 1);
            w.varint(range.table as u64).varint(index).bytes(&range.from).bool(range.to.is_some());
            if let Some(to) = &range.to {
                w.bytes(to);
            }
            w.varint(delta(range.read_at));
        };
        w.varint(self.ranges.len() as u64);
        self.ranges.iter().for_each(|range| push_range(w, range));

        if !names_locks {
            return;
        }
        w.varint(self.locks.len() as u64);
        for lock in &self.locks {
            push_range(w.u8(lock.mode as u8), &lock.keys);
        }
        w.bool(self.checks_marks);
        for row in self.rows.iter().filter(|_| self.checks_marks) {
            w.varint(delta(row.locked_at));
        }
    }

    fn decode(r: &mut Reader<'_>, op: &Bytes, names_locks: bool) -> Result<WriteSet, Error> {
        let read_at = Seqno(r.varint()?);
        let mut tables = Vec::new();
        for _ in 0..r.count("the tables of a write-set")? {
            tables.push((table_id(r)?, small(r, "a schema version")?));
        }
        let mut set = WriteSet { read_at, ..WriteSet::default() };
        let place = |r: &mut Reader<'_>| match r.varint()? {
            n if n < tables.len() as u64 => Ok(n as usize),
            n => Err(Error::TooLarge { what: "a table's place", got: n, max: tables.len() as u64 }),
        };
        let when = |r: &mut Reader<'_>| Ok::<_, Error>(Seqno(read_at.0.saturating_add(r.varint()?)));
        for _ in 0..r.count("the rows of a write-set")? {
            let (table, key) = (place(r)?, op.slice_ref(r.bytes()?));
            let read_at = when(r)?;
            let change = match r.u8()? {
                1 => RowChange::Insert(op.slice_ref(r.bytes()?)),
                2 => RowChange::Update { before: r.u64()?, cells: read_cells(r, op)? },
                3 => RowChange::Delete { before: r.u64()? },
                tag => return Err(Error::Tag { what: "a row's change", tag: tag.into() }),
            };
            set.rows.push(RowOp::new(table, key, read_at, change));
        }
        for _ in 0..r.count("the reads of a write-set")? {
            let (table, key) = (place(r)?, op.slice_ref(r.bytes()?));
            set.reads.push(ReadKey { table, key, read_at: when(r)?, held: r.bool()? });
        }
        let range = |r: &mut Reader<'_>| {
            let (table, index) = (place(r)?, (r.varint()? as usize).checked_sub(1));
            let from = op.slice_ref(r.bytes()?);
            let to = if r.bool()? { Some(op.slice_ref(r.bytes()?)) } else { None };
            Ok::<_, Error>(ReadRange { table, index, from, to, read_at: when(r)? })
        };
        for _ in 0..r.count("the ranges of a write-set")? {
            set.ranges.push(range(r)?);
        }

        if names_locks {
            for _ in 0..r.count("the locks of a write-set")? {
                set.locks.push(HeldLock { mode: LockMode::decode(r)?, keys: range(r)? });
            }
            set.checks_marks = r.bool()?;
            for row in set.rows.iter_mut().filter(|_| set.checks_marks) {
                row.locked_at = when(r)?;
            }
        }

        set.tables = tables;
        Ok(set)
    }
}

#[cfg(test)]
mod tests;
