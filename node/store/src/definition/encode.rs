//! The bytes of a table's definition, in operations and in checkpoints.
//!
//! Not here: the fields that disk format 8 added (`extras`).

use super::{
    Check, Column, ColumnType, ForeignKey, Form, IndexDef, IndexPart, Members, Referential, Stamp, TableDef,
    extras,
};
use crate::op::{COLUMNS_MAX, small};
use crate::row;
use plait_base::codec::{Error, Reader, Writer};
use std::sync::Arc;

// Bits of the byte after the table's comment.
const IF_NOT_EXISTS: u8 = 1;
const HAS_EXTRAS: u8 = 2;

/// Encodes a definition, for operations and for checkpoints.
pub(crate) fn table_def(w: &mut Writer, def: &TableDef) {
    w.str(&def.name).varint(def.columns.len() as u64);
    for column in &def.columns {
        w.str(&column.name);
        match column.kind {
            ColumnType::Int { bits } => w.u8(1).u8(bits),
            ColumnType::Text { chars_max } => w.u8(2).u32(chars_max),
            ColumnType::Bytes { bytes_max } => w.u8(3).u32(bytes_max),
            ColumnType::UInt { bits } => w.u8(4).u8(bits),
            ColumnType::Decimal { digits, scale } => w.u8(5).u8(digits).u8(scale),
            ColumnType::Double => w.u8(6),
            ColumnType::Float => w.u8(7),
            ColumnType::DateTime { digits } => w.u8(8).u8(digits),
            ColumnType::Timestamp { digits } => w.u8(9).u8(digits),
            ColumnType::Date => w.u8(10),
            ColumnType::Time => w.u8(11),
            ColumnType::PreciseTime { digits } => w.u8(12).u8(digits),
        };
        match column.form {
            Form::Plain => w.u8(0),
            Form::Fixed => w.u8(1),
            Form::Width(width) => w.u8(2).u8(width),
            Form::Tiny => w.u8(3),
            Form::Scaled { digits, scale } => w.u8(4).u8(digits).u8(scale),
            Form::Json => w.u8(5),
            Form::Year => w.u8(6),
            Form::Bit(bits) => w.u8(7).u8(bits),
            Form::Geometry { shape, srid } => w.u8(8).u8(shape).bool(srid.is_some()).u32(srid.unwrap_or(0)),
        };
        w.str(&column.comment).bool(column.nullable).bool(column.default.is_some());
        if let Some(value) = &column.default {
            row::push(w, value);
        }
        w.bool(column.members.is_some());
        if let Some(members) = &column.members {
            w.bool(members.set).varint(members.names.len() as u64);
            for name in &members.names {
                w.str(name);
            }
        }
    }
    w.varint(def.primary.len() as u64);
    for at in &def.primary {
        w.varint(*at as u64);
    }
    w.varint(def.auto_increment.map_or(0, |at| at as u64 + 1)).varint(def.indexes.len() as u64);
    for index in &def.indexes {
        w.str(&index.name).str(&index.comment).bool(index.unique).varint(index.parts.len() as u64);
        for part in &index.parts {
            w.varint(part.column as u64).varint(part.prefix.into()).bool(part.desc);
        }
    }
    w.varint(def.stamps.len() as u64);
    for stamp in &def.stamps {
        w.varint(stamp.column as u64).bool(stamp.default).bool(stamp.on_update);
    }
    w.varint(def.foreign.len() as u64);
    for key in &def.foreign {
        let pairs = key.columns.iter().zip(&key.parent_columns);
        w.str(&key.name).str(&key.parent).varint(pairs.len() as u64);
        for (at, name) in pairs {
            w.varint(*at as u64).str(name);
        }
        w.u8(key.on_delete as u8).u8(key.on_update as u8);
    }
    w.varint(def.checks.len() as u64);
    for check in &def.checks {
        w.str(&check.name).varint(check.column.map_or(0, |at| at as u64 + 1)).str(&check.condition);
    }
    w.bool(def.query.is_some());
    if let Some(query) = &def.query {
        w.str(query);
    }
    let extras = extras::encode(def);
    let flags = (u8::from(def.if_not_exists) * IF_NOT_EXISTS) | (u8::from(!extras.is_empty()) * HAS_EXTRAS);
    w.str(&def.comment).u8(flags).bool(def.unchecked).i64(def.ids_from).raw(&extras);
}

fn referential(r: &mut Reader<'_>) -> Result<Referential, Error> {
    use Referential::{Cascade, NoAction, Restrict, SetNull};
    let tag = r.u8()?;
    let known = [NoAction, Restrict, Cascade, SetNull].into_iter().find(|action| *action as u8 == tag);
    known.ok_or(Error::Tag { what: "what a foreign key does", tag: tag.into() })
}

fn read_column(r: &mut Reader<'_>) -> Result<Column, Error> {
    let name = r.str("a column's name")?.to_owned();
    let kind = match r.u8()? {
        1 => ColumnType::Int { bits: r.u8()? },
        2 => ColumnType::Text { chars_max: r.u32()? },
        3 => ColumnType::Bytes { bytes_max: r.u32()? },
        4 => ColumnType::UInt { bits: r.u8()? },
        5 => ColumnType::Decimal { digits: r.u8()?, scale: r.u8()? },
        6 => ColumnType::Double,
        7 => ColumnType::Float,
        8 => ColumnType::DateTime { digits: r.u8()? },
        9 => ColumnType::Timestamp { digits: r.u8()? },
        10 => ColumnType::Date,
        11 => ColumnType::Time,
        12 => ColumnType::PreciseTime { digits: r.u8()? },
        tag => return Err(Error::Tag { what: "a column's type", tag: tag.into() }),
    };
    let form = match r.u8()? {
        0 => Form::Plain,
        1 => Form::Fixed,
        2 => Form::Width(r.u8()?),
        3 => Form::Tiny,
        4 => Form::Scaled { digits: r.u8()?, scale: r.u8()? },
        5 => Form::Json,
        6 => Form::Year,
        7 => Form::Bit(r.u8()?),
        8 => Form::Geometry { shape: r.u8()?, srid: r.bool()?.then_some(r.u32()?) },
        tag => return Err(Error::Tag { what: "a column's form", tag: tag.into() }),
    };
    let (comment, nullable) = (r.str("a column's comment")?.to_owned(), r.bool()?);
    let default = if r.bool()? { Some(row::pull(r)?) } else { None };
    let mut members = None;
    if r.bool()? {
        let (set, mut names) = (r.bool()?, Vec::new());
        for _ in 0..r.count("the texts of a column")? {
            names.push(r.str("a text of a column")?.to_owned());
        }
        members = Some(Arc::new(Members { names, set }));
    }
    Ok(Column { name, kind, form, nullable, default, members, comment, ..Column::default() })
}

pub(crate) fn read_table_def(r: &mut Reader<'_>) -> Result<TableDef, Error> {
    let name = r.str("a table's name")?.to_owned();
    let count = r.count("columns")?;
    if count > COLUMNS_MAX {
        return Err(Error::TooLarge {
            what: "the number of columns",
            got: count as u64,
            max: COLUMNS_MAX as u64,
        });
    }
    let mut columns = Vec::with_capacity(count);
    for _ in 0..count {
        columns.push(read_column(r)?);
    }
    let mut primary = Vec::new();
    for _ in 0..r.count("key columns")? {
        primary.push(r.varint()? as usize);
    }
    let auto_increment = (r.varint()? as usize).checked_sub(1);
    let mut indexes = Vec::new();
    for _ in 0..r.count("secondary keys")? {
        let (name, comment) = (r.str("a key's name")?.to_owned(), r.str("a key's comment")?.to_owned());
        let unique = r.bool()?;
        let mut parts = Vec::new();
        for _ in 0..r.count("the columns of a key")? {
            let (column, prefix) = (r.varint()? as usize, small(r, "a key part's length")?);
            parts.push(IndexPart { column, prefix, desc: r.bool()? });
        }
        indexes.push(IndexDef { name, parts, unique, comment, ..IndexDef::default() });
    }
    let mut stamps = Vec::new();
    for _ in 0..r.count("stamped columns")? {
        let (column, default, on_update) = (r.varint()? as usize, r.bool()?, r.bool()?);
        stamps.push(Stamp { column, default, on_update });
    }
    let mut foreign = Vec::new();
    for _ in 0..r.count("foreign keys")? {
        let (name, parent) = (r.str("a foreign key's name")?.to_owned(), r.str("a table's name")?.to_owned());
        let (mut columns, mut parent_columns) = (Vec::new(), Vec::new());
        for _ in 0..r.count("the columns of a foreign key")? {
            columns.push(r.varint()? as usize);
            parent_columns.push(r.str("a column's name")?.to_owned());
        }
        let (on_delete, on_update) = (referential(r)?, referential(r)?);
        foreign.push(ForeignKey { name, columns, parent, parent_columns, on_delete, on_update });
    }
    let mut checks = Vec::new();
    for _ in 0..r.count("conditions")? {
        let (name, column) = (r.str("a condition's name")?.to_owned(), (r.varint()? as usize).checked_sub(1));
        checks.push(Check { name, column, condition: r.str("a condition")?.to_owned() });
    }
    let query = if r.bool()? { Some(r.str("a view's query")?.to_owned()) } else { None };
    let comment = r.str("a table's comment")?.to_owned();
    let (flags, unchecked, ids_from) = (r.u8()?, r.bool()?, r.i64()?);
    if flags > IF_NOT_EXISTS | HAS_EXTRAS {
        return Err(Error::Tag { what: "the flags of a definition", tag: flags.into() });
    }
    let mut def = TableDef {
        name,
        columns,
        primary,
        auto_increment,
        indexes,
        stamps,
        foreign,
        checks,
        query,
        comment,
        if_not_exists: flags & IF_NOT_EXISTS != 0,
        unchecked,
        ids_from,
        ..TableDef::default()
    };
    if flags & HAS_EXTRAS != 0 {
        extras::decode(r, &mut def)?;
    }
    Ok(def)
}
