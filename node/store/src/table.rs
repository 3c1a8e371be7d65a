//! A table in memory: its definition, its rows, and the row versions that snapshots may still read.
//!
//! The newest version of a row holds its current value. Certification also uses that version to detect
//! conflicts, so a deleted row must leave a tombstone.
//! Invariant: the seqnos of a row's versions only increase. The newest version stays until a later version is
//! applied; a tombstone stays until it is purged.
//! Not here: visibility (`txn`), conflicts (`certify`).

use crate::apply::class_of;
use crate::check::{Compile, Conditions};
use crate::definition::{ColumnHead, ColumnType, IndexDef, IndexPart, Origin, TableDef};
use crate::error::Error;
use crate::index::Index;
use crate::key::Key;
use crate::layout::Layout;
use crate::op::Source;
use crate::stored::StoredRows;
use crate::value::Value;
use crate::{key, layout, row};
use plait_base::{Seqno, SetHash, Slot};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Identifies a table. A table that is dropped and created again gets another id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableId(pub u32);

/// A table's definition and the data derived from it. Shared by all readers of the table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableInfo {
    pub id: TableId,
    /// Version of the definition. A write-set is refused if this version changes before the write-set is applied.
    pub schema_version: u32,
    pub created: Seqno,
    pub def: TableDef,
    /// Descriptions of the columns for clients.
    pub heads: Vec<ColumnHead>,
    /// Columns of the primary key, in the same format as for a secondary key.
    pub primary: Vec<IndexPart>,
    pub(crate) conditions: Conditions,
    /// The table that owns the id blocks. Usually this table; after an ALTER that copies rows, the original
    /// table.
    pub(crate) ids_of: TableId,
    /// Layouts of rows that were written under earlier definitions, oldest first.
    pub(crate) layouts: Vec<Layout>,
    /// The result of [`TableDef::parsed_bytes`].
    pub(crate) def_bytes: u64,
}

impl TableInfo {
    /// The memory of the definition and the layouts, beyond their exported bytes.
    pub(crate) fn parsed_bytes(&self) -> u64 {
        self.def_bytes + (self.layouts.len() * self.def.columns.len()) as u64 * layout::CELL_BYTES
    }

    /// A number of the table that stays the same through RENAME and ALTER, but not through TRUNCATE.
    pub fn lineage(&self) -> u32 {
        self.ids_of.0
    }

    /// A definition without older row layouts.
    pub(crate) fn new(
        id: TableId,
        schema_version: u32,
        created: Seqno,
        def: TableDef,
        compile: Compile,
    ) -> TableInfo {
        let head = |(at, column)| ColumnHead {
            table: def.name.clone(),
            origin: Some(Arc::new(Origin::of(&def, at))),
            ..ColumnHead::of(column)
        };
        let heads = def.columns.iter().enumerate().map(head).collect();
        let conditions = Conditions::new(compile, &def, &def.checks);
        let primary = def.primary_key();
        TableInfo {
            id,
            schema_version,
            created,
            def_bytes: def.parsed_bytes(),
            def,
            heads,
            primary,
            conditions,
            ids_of: id,
            layouts: Vec::new(),
        }
    }

    /// Returns the table's new definition after an in-place ALTER at `seqno`. `sources` says where each new
    /// column comes from; `None` means that the columns are unchanged.
    pub(crate) fn altered(
        &self,
        seqno: Seqno,
        def: TableDef,
        sources: Option<&[Source]>,
        compile: Compile,
    ) -> TableInfo {
        let layouts = match sources {
            Some(sources) => layout::altered(&self.layouts, self.def.columns.len(), sources, seqno),
            None => self.layouts.clone(),
        };
        TableInfo {
            layouts,
            ids_of: self.ids_of,
            ..TableInfo::new(self.id, self.schema_version + 1, self.created, def, compile)
        }
    }

    /// Returns whether a row meets the table's CHECK conditions.
    pub fn meets_checks(&self, row: &[Value]) -> bool {
        self.conditions.hold(&self.def, &self.def.checks, row).is_ok()
    }

    /// Checks whether a row is allowed in this table, without looking at other rows.
    pub(crate) fn admits(&self, row: &[Value]) -> Result<(), Error> {
        if self.is_view() {
            return Err(Error::Misuse { why: format!("{} is a view", self.name()) });
        }
        row::check(&self.def, row)?;
        self.conditions.hold(&self.def, &self.def.checks, row)
    }

    pub fn name(&self) -> &str {
        &self.def.name
    }

    /// Returns whether this is a view, which has no rows.
    pub fn is_view(&self) -> bool {
        self.def.query.is_some()
    }

    /// Returns whether the key is a hidden row id.
    pub fn hidden_key(&self) -> bool {
        self.def.primary.is_empty()
    }

    /// Returns whether new rows need ids: for an auto-increment column or a hidden key.
    pub fn wants_ids(&self) -> bool {
        self.hidden_key() || self.def.auto_increment.is_some()
    }

    /// The highest id that a row may have.
    pub(crate) fn last_id(&self) -> i64 {
        match self.def.auto_increment.map(|at| self.def.columns[at].kind) {
            Some(ColumnType::Int { bits }) => i64::MAX >> (64 - bits),
            Some(ColumnType::UInt { bits }) => i64::MAX >> (63 - bits.min(63)),
            _ => i64::MAX,
        }
    }

    /// Position of a column. Names are compared without regard to case, as in MySQL.
    pub fn column(&self, name: &str) -> Option<usize> {
        self.def.visible().iter().position(|c| c.name.eq_ignore_ascii_case(name))
    }

    /// The primary key of a row, encoded. The table must not have a hidden key.
    pub fn key_of(&self, row: &[Value]) -> Vec<u8> {
        assert!(!self.hidden_key(), "a hidden key is not made from a row");
        let mut out = Vec::with_capacity(self.def.primary.len() * 10);
        self.primary.iter().for_each(|part| self.push_part(&mut out, part, &row[part.column]));
        out
    }

    #[inline]
    fn push_part(&self, out: &mut Vec<u8>, part: &IndexPart, value: &Value) {
        let order = self.def.columns[part.column].order();
        match part.prefix {
            0 => key::push_as(out, value, order),
            prefix => key::push_as(out, &crate::index::prefixed(value.clone(), prefix), order),
        }
    }

    /// Encodes the first values of a primary key, or a hidden key.
    pub fn key_from(&self, values: &[Value]) -> Vec<u8> {
        let mut out = Vec::with_capacity(values.len() * 10);
        for (at, value) in values.iter().enumerate() {
            match self.primary.get(at) {
                Some(part) => self.push_part(&mut out, part, value),
                None => key::push(&mut out, value),
            }
        }
        out
    }

    /// Error 1062 for a row that repeats the values of a key; `None` means the primary key. The message quotes the
    /// row, because a key may hold weights instead of text.
    pub(crate) fn duplicate(&self, index: Option<&IndexDef>, row: &[Value]) -> Error {
        let (name, parts) =
            index.map_or((crate::PRIMARY, &self.primary), |index| (&index.name, &index.parts));
        let values = parts.iter().map(|part| crate::index::prefixed(row[part.column].clone(), part.prefix));
        let key = key::show(&key::encode(&values.collect::<Vec<_>>()));
        Error::DuplicateKey { table: self.name().to_owned(), index: name.to_owned(), key }
    }
}

/// High-water marks: the highest id ever used or reserved in each class (id modulo 3). This is the replicated
/// state of the id allocator.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Marks(pub [i64; 3]);

impl Marks {
    pub fn of(&self, slot: Slot) -> i64 {
        self.0[slot.at()]
    }

    /// Marks all ids below `id` as used.
    pub fn all_below(self, id: i64) -> Marks {
        Marks(self.0.map(|mark| mark.max(id.saturating_sub(1))))
    }

    pub fn lift(&mut self, slot: Slot, to: i64) {
        self.0[slot.at()] = self.0[slot.at()].max(to);
    }
}

/// A table's definition and the high-water marks of its ids, valid starting at `seqno`.
#[derive(Debug, Clone)]
pub(crate) struct TableHead {
    pub seqno: Seqno,
    pub info: Arc<TableInfo>,
    pub marks: Marks,
}

/// The ids that a node has seen in a table's rows.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct SeenIds {
    pub highest: Marks,
    /// True if one was 2^63 or more. No id can be generated above that.
    pub has_huge: bool,
}

impl SeenIds {
    /// Notes a row's auto-increment or hidden id, and returns it if it is one that could be generated.
    pub fn see(&mut self, info: &TableInfo, key: &[u8], row: &[u8]) -> Option<i64> {
        let value = match info.def.auto_increment {
            Some(at) => row::cell(row, at),
            None if info.hidden_key() => key::decode(key).ok()?.pop()?,
            None => return None,
        };
        self.has_huge |= matches!(value, Value::UInt(_));

        let Value::Int(id @ 1..) = value else { return None };
        self.highest.lift(class_of(id), id);
        Some(id)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Table {
    /// History of the table's definition and id high-water marks, kept for snapshots. The last element is
    /// current.
    pub heads: Vec<TableHead>,
    /// Seqno at which the table was dropped. Its rows stay until no snapshot and no checkpoint needs them.
    pub dropped: Option<Seqno>,
    /// The highest row id seen by this node in each class (id modulo 3). It is needed because a client may
    /// explicitly insert an id from one of this node's reserved blocks.
    pub known: SeenIds,
    /// Seqno of the last change of the table.
    pub changed: Seqno,
    pub rows: StoredRows,
    /// Keys that have left `rows`, each with the seqno of its purge. Only the next incremental checkpoint needs them.
    pub removed: BTreeMap<Key, Seqno>,
    /// The indexes, in the order of the definition's secondary keys.
    pub indexes: Vec<Index>,
    /// All current and former names of the table.
    pub names: Vec<String>,
    /// Number of rows that are not deleted.
    pub live: u64,
    /// How many of them have each of the definition's old layouts.
    pub in_layouts: Vec<u64>,
    /// Size of the remembered tombstones, in bytes.
    pub tombstone_bytes: u64,
    /// Hash of this table's part of the state.
    pub hash: SetHash,
}

impl Table {
    pub fn new(info: TableInfo, marks: (Seqno, Marks)) -> Table {
        Table {
            changed: marks.0,
            indexes: info.def.indexes.iter().map(|_| Index::default()).collect(),
            in_layouts: vec![0; info.layouts.len()],
            names: vec![info.name().to_owned()],
            heads: vec![TableHead { seqno: marks.0, info: Arc::new(info), marks: marks.1 }],
            dropped: None,
            known: SeenIds::default(),
            rows: StoredRows::default(),
            removed: BTreeMap::new(),
            live: 0,
            tombstone_bytes: 0,
            hash: SetHash::default(),
        }
    }

    pub fn head(&self) -> &TableHead {
        self.heads.last().expect("a table has a head from its creation on")
    }

    /// The current definition.
    pub fn info(&self) -> &Arc<TableInfo> {
        &self.head().info
    }

    pub fn marks(&self) -> Marks {
        self.head().marks
    }

    /// The table's definition and id high-water marks as of seqno `at`.
    pub fn head_at(&self, at: Seqno) -> Option<&TableHead> {
        self.heads.iter().rev().find(|head| head.seqno <= at)
    }

    /// The seqno from which a version of the definition is valid. It may be a later one, once older heads are gone.
    pub fn defined_at(&self, schema_version: u32) -> Seqno {
        let first = self.heads.iter().find(|head| head.info.schema_version == schema_version);
        first.unwrap_or(self.head()).seqno
    }

    /// The highest used id that this node has seen.
    pub fn known_max(&self) -> i64 {
        self.known.highest.0.into_iter().max().unwrap_or(0)
    }

    /// Sets a new definition or new id high-water marks. They take effect at `head.seqno`.
    pub fn set_head(&mut self, head: TableHead) {
        self.changed = head.seqno;
        if head.info.layouts.len() > self.in_layouts.len() {
            self.in_layouts.push(self.in_current_layout());
        }
        match self.heads.last_mut() {
            Some(last) if last.seqno == head.seqno => *last = head,
            _ => self.heads.push(head),
        }
    }

    pub fn exists_at(&self, at: Seqno) -> bool {
        self.info().created <= at && self.dropped.is_none_or(|dropped| dropped > at)
    }
}
