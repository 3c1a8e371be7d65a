//! Objects of the catalogue that are not tables: databases, routines and users.
//!
//! An object is a row of a hidden table. So objects have versions, and are hashed and exported like all rows. Only an
//! [`Edit`] writes them, never a write-set.
//! Invariant: an edit is applied whole or not at all, and only if the objects that it read are unchanged.
//! Not here: the meaning of an object's value (the SQL crate).

use crate::definition::{Column, ColumnType, TableDef};
use crate::error::Error;
use crate::op::{RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::table::TableId;
use crate::txn::Txn;
use crate::txn::locks::KeyRange;
use crate::value::Value;
use crate::verdict::Verdict;
use crate::{key, names, row};
use plait_base::Seqno;
use plait_base::codec::{self, Reader, Writer};
use std::collections::BTreeMap;
use std::ops::Bound;

/// Stored name of the hidden table. Its database is the empty name, which no client can use.
pub const TABLE: &str = "\0objects";

/// The kind of an object. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The home database exists without an object, until it is dropped. From then on an empty value marks it as missing.
    Database = 1,
    Procedure = 2,
    Function = 3,
    User = 4,
    /// See [`versions`](crate::versions).
    Versions = 5,
}

pub const KINDS: [Kind; 5] = [Kind::Database, Kind::Procedure, Kind::Function, Kind::User, Kind::Versions];

/// Identifies an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub kind: Kind,
    /// The object's database; empty for the home database, and for a user.
    pub database: String,
    /// Empty for a database.
    pub name: String,
}

impl Name {
    /// The object of a database; `None` is the home database.
    pub fn of_database(database: Option<&str>) -> Name {
        Name { kind: Kind::Database, database: database.unwrap_or_default().into(), name: String::new() }
    }

    fn cells(&self) -> Vec<Value> {
        let bytes = |text: &str| Value::Bytes(text.as_bytes().to_vec());
        vec![Value::Int(self.kind as i64), bytes(&self.database), bytes(&self.name)]
    }

    fn key(&self) -> Vec<u8> {
        key::encode(&self.cells())
    }
}

/// Replaces an object's value. `None` means that there is no such object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub name: Name,
    pub before: Option<Vec<u8>>,
    pub after: Option<Vec<u8>>,
}

/// An operation that changes objects.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Edit {
    pub changes: Vec<Change>,
    /// A database whose tables and routines are dropped; empty for the home database.
    pub empties: Option<String>,
    /// Ignore foreign keys of other databases that refer to the dropped tables (`foreign_key_checks = 0`).
    pub unchecked: bool,
}

impl Edit {
    /// An edit of one object.
    pub fn of(name: Name, before: Option<Vec<u8>>, after: Option<Vec<u8>>) -> Edit {
        Edit { changes: vec![Change { name, before, after }], ..Edit::default() }
    }

    /// The bytes that the edit adds to databases, routines and users.
    pub(crate) fn growth(&self) -> u64 {
        let length = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, |value| value.len() as i64);
        let changes = self.changes.iter().filter(|change| change.name.kind != Kind::Versions);
        changes.map(|change| length(&change.after) - length(&change.before)).sum::<i64>().max(0) as u64
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        w.varint(self.changes.len() as u64);
        for Change { name, before, after } in &self.changes {
            w.u8(name.kind as u8).str(&name.database).str(&name.name);
            for value in [before, after] {
                w.bool(value.is_some()).bytes(value.as_deref().unwrap_or_default());
            }
        }
        w.bool(self.empties.is_some()).str(self.empties.as_deref().unwrap_or_default()).bool(self.unchecked);
    }

    pub(crate) fn decode(r: &mut Reader<'_>) -> Result<Edit, codec::Error> {
        let mut changes = Vec::new();
        for _ in 0..r.count("the objects of an edit")? {
            let tag = r.u8()?;
            let kind = KINDS.into_iter().find(|kind| *kind as u8 == tag);
            let kind = kind.ok_or(codec::Error::Tag { what: "an object's kind", tag: tag.into() })?;
            let (database, name) = (r.str("a database's name")?.into(), r.str("an object's name")?.into());
            let mut value = || Ok::<_, codec::Error>(r.bool()?.then_some(r.bytes()?.to_vec()));
            changes.push(Change { name: Name { kind, database, name }, before: value()?, after: value()? });
        }
        let empties = r.bool()?.then_some(r.str("a database's name")?.to_owned());
        Ok(Edit { changes, empties, unchecked: r.bool()? })
    }
}

fn table() -> TableDef {
    let column = |name: &str, kind| Column { name: name.into(), kind, ..Column::default() };
    let bytes = ColumnType::Bytes { bytes_max: u32::MAX };
    let kind = column("kind", ColumnType::Int { bits: 64 });
    let columns = vec![kind, column("database", bytes), column("name", bytes), column("value", bytes)];
    TableDef { name: TABLE.into(), columns, primary: vec![0, 1, 2], ..TableDef::default() }
}

fn read(kind: Kind, row: &[u8]) -> Option<(Name, Vec<u8>)> {
    let [_, Value::Bytes(database), Value::Bytes(name), Value::Bytes(value)] = &row::kept(row)[..] else {
        return None;
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Some((Name { kind, database: text(database), name: text(name) }, value.clone()))
}

impl Store {
    /// The value of an object as of seqno `at`.
    pub fn object(&self, name: &Name, at: Seqno) -> Option<Vec<u8>> {
        let table = &self.tables[&self.table(TABLE, at)?.id];
        let row = table.rows.get(&name.key()[..])?.at(at)?.raw()?;
        read(name.kind, row).map(|(_, value)| value)
    }

    /// Seqno of the last published change of any object, or a later one.
    pub fn objects_changed(&self) -> Seqno {
        let table = self.table(TABLE, self.applied()).map(|info| &self.tables[&info.id]);
        table.map_or(Seqno::ZERO, |table| table.changed.min(self.applied()))
    }

    /// All objects of one kind as of seqno `at`, sorted by database and name.
    pub fn objects(&self, kind: Kind, at: Seqno) -> Vec<(Name, Vec<u8>)> {
        self.each_object(kind, at).collect()
    }

    /// Like [`objects`](Store::objects), but copies one object at a time.
    pub fn each_object(&self, kind: Kind, at: Seqno) -> impl Iterator<Item = (Name, Vec<u8>)> {
        let from = key::encode(&[Value::Int(kind as i64)]);
        let to = key::past(&from);
        let span = (Bound::Included(&from[..]), Bound::Excluded(&to[..]));

        let rows = self.table(TABLE, at).map(|info| self.tables[&info.id].rows.between(span));
        let entries: Vec<_> = rows.into_iter().flatten().map(|(_, entry)| entry).collect();
        entries.into_iter().filter_map(move |entry| read(kind, entry.at(at)?.raw()?))
    }

    /// Refuses a new table whose database was dropped after the statement was planned.
    pub(crate) fn admit_database(&self, seqno: Seqno, table: &str) -> Result<(), Error> {
        if names::is_hidden(table) || self.table(TABLE, seqno).is_none() {
            return Ok(());
        }
        let database = names::split(table).0;
        let exists = match self.object(&Name::of_database(database), seqno) {
            Some(value) => !value.is_empty(),
            None => database.is_none(),
        };
        if exists { Ok(()) } else { Err(Error::SchemaChanged { table: names::dotted(table.into()) }) }
    }

    pub(crate) fn edit(&mut self, seqno: Seqno, edit: &Edit) -> Result<Verdict, Error> {
        let mut writes = BTreeMap::new();
        for Change { name, before, after } in &edit.changes {
            if self.object(name, seqno) != *before && !crate::zoo::on(crate::zoo::Bug::EditNotCertified) {
                return Err(Error::SchemaChanged { table: format!("{}.{}", name.database, name.name) });
            }
            if before != after {
                writes.insert(name.clone(), after.clone());
            }
        }
        if self.counts_derived() && edit.empties.is_none() {
            self.admit_growth("mysql", edit.growth())?;
        }
        let mut dropped = Vec::new();
        if let Some(database) = &edit.empties {
            dropped = self.tables_to_drop(seqno, database, edit.unchecked)?;
            let routines = [Kind::Procedure, Kind::Function].map(|kind| self.objects(kind, seqno));
            let routines = routines.into_iter().flatten().filter(|(name, _)| name.database == *database);
            writes.extend(routines.map(|(name, _)| (name, None)));
        }
        if self.table(TABLE, seqno).is_none() {
            self.create(seqno, &table())?;
        }
        dropped.into_iter().for_each(|id| self.take_out(seqno, id));
        for (name, after) in writes {
            let row = after.map(|value| row::encode(&[name.cells(), vec![Value::Bytes(value)]].concat()));
            self.write_hidden(TABLE, name.key(), row, seqno);
        }
        self.catalogue_changed = seqno;
        self.refer();
        Ok(Verdict::done(seqno))
    }

    /// Sets or deletes a row of a hidden table, without certification.
    pub(crate) fn write_hidden(&mut self, table: &str, key: Vec<u8>, row: Option<Vec<u8>>, seqno: Seqno) {
        let info = self.table(table, seqno).expect("the caller has created it");
        let set = WriteSet { tables: vec![(info.id, info.schema_version)], ..WriteSet::default() };
        let change = row.map_or(RowChange::Delete { before: 0 }, |row| RowChange::Insert(row.into()));
        self.write(&set, &RowOp::new(0, key.into(), seqno, change), seqno);
    }

    /// Lists the tables of a database. Fails if a table of another database refers to one of them.
    fn tables_to_drop(&self, seqno: Seqno, database: &str, unchecked: bool) -> Result<Vec<TableId>, Error> {
        let inside =
            |name: &str| !names::is_hidden(name) && names::split(name).0.unwrap_or_default() == database;
        let mut tables = self.tables(seqno);
        tables.retain(|info| inside(info.name()));
        let along: Vec<String> = tables.iter().map(|info| info.name().to_owned()).collect();
        tables.iter().map(|info| self.admit_drop(info, &along, unchecked).map(|()| info.id)).collect()
    }
}

impl Txn {
    /// The newest published value of an object. As in MySQL, the catalogue's objects are not read from the snapshot.
    pub fn object(&mut self, store: &Store, name: &Name) -> Option<Vec<u8>> {
        self.read_catalogue(store);
        store.object(name, store.applied())
    }

    /// Makes the commit depend on an existing object staying as it is now.
    pub fn use_object(&mut self, store: &Store, name: &Name) {
        let (info, key) = (store.table(TABLE, store.applied()).expect("it has a row"), name.key());
        self.certify_unchanged(info, &KeyRange::between(&key, &key), store.applied());
    }
}
