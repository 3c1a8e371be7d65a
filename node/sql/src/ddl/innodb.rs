//! Definitions that Plait could store, but that MySQL and MariaDB both refuse.
//!
//! Only a statement that brings such a thing in is refused. A table that an older release has made, or its backup, may have it.

use crate::ddl::{ENGINES, long, refuse};
use crate::parse::expression::mentions;
use crate::parse::table::Options;
use plait_store::op::Source;
use plait_store::{Column, ColumnType, Error, Form, IndexPart, Referential, TableDef};
use std::mem::discriminant;

const ROW_BYTES_MAX: u64 = 65_535;
const KEY_BYTES_MAX: u64 = 3072;
const COMPACT_PART_BYTES_MAX: u64 = 767;

pub fn admit(def: &TableDef) -> Result<(), Error> {
    // MariaDB hashes a long unique key, and cuts a long key of one column.
    let indexes = def.indexes.iter().filter(|it| !it.unique && !it.fulltext && it.parts.len() > 1);
    let primary = def.primary_key();
    if indexes.map(|it| &it.parts).chain([&primary]).any(|parts| string_bytes(def, parts) > KEY_BYTES_MAX) {
        let message = format!("Specified key was too long; max key length is {KEY_BYTES_MAX} bytes");
        return Err(refuse(1071, "42000", message));
    }

    if def.primary.iter().any(|at| def.columns[*at].generated.as_ref().is_some_and(|it| !it.stored)) {
        let what = "Defining a virtual generated column as primary key";
        return Err(refuse(3106, "HY000", format!("'{what}' is not supported for generated columns.")));
    }
    admit_cascades(def)
}

/// Refuses a table that does not fit its engine or its options. `is_strict` is `innodb_strict_mode`.
pub fn admit_options(def: &TableDef, options: &Options, is_strict: bool) -> Result<(), Error> {
    let is_blob = |column: &Column| long(column.kind) || column.form == Form::Tiny;
    if options.has_engine(&["MEMORY", "HEAP"]) && def.visible().iter().any(is_blob) {
        return Err(refuse(1163, "42000", "The used table type doesn't support BLOB/TEXT columns"));
    }
    if options.has_engine(&ENGINES[1..]) {
        return Ok(());
    }

    let has_short_keys = matches!(options.physical("ROW_FORMAT").as_deref(), Some("COMPACT" | "REDUNDANT"));
    let is_long = |part: &IndexPart| string_bytes(def, std::slice::from_ref(part)) > COMPACT_PART_BYTES_MAX;
    let indexed = def.indexes.iter().filter(|it| !it.fulltext).flat_map(|index| &index.parts);
    if has_short_keys && indexed.chain(&def.primary_key()).any(is_long) {
        let message =
            format!("Index column size too large. The maximum column size is {COMPACT_PART_BYTES_MAX} bytes");
        return Err(refuse(1709, "HY000", message));
    }

    match options.physical("KEY_BLOCK_SIZE") {
        Some(size) if is_strict && !["0", "1", "2", "4", "8", "16"].contains(&size.as_str()) => Err(refuse(
            1031,
            "HY000",
            format!("InnoDB has no KEY_BLOCK_SIZE of {size}; use 1, 2, 4, 8 or 16"),
        )),
        _ => Ok(()),
    }
}

/// Refuses a table whose row can have more than 65,535 bytes. The contents of a TEXT or BLOB do not count.
pub fn admit_row(def: &TableDef) -> Result<(), Error> {
    let bytes = |(at, column): (usize, &Column)| match column.kind {
        ColumnType::Int { bits } | ColumnType::UInt { bits }
            if matches!(column.form, Form::Plain | Form::Width(_)) =>
        {
            u64::from(bits / 8)
        }
        kind if long(kind) || column.form == Form::Tiny => 9,
        _ => match string_bytes(def, &[IndexPart { column: at, ..IndexPart::default() }]) {
            bytes if column.form == Form::Fixed => bytes,
            // A VARCHAR stores its length, and any other type has a byte at least.
            bytes => bytes + 1 + u64::from(bytes > 255),
        },
    };
    let columns = def.visible();
    let flags = columns.iter().filter(|column| column.nullable).count().div_ceil(8) as u64;

    if columns.iter().enumerate().map(bytes).sum::<u64>() + flags > ROW_BYTES_MAX {
        let message = format!(
            "Row size too large. The maximum row size, not counting BLOBs, is {ROW_BYTES_MAX}. Change some columns to TEXT or BLOB"
        );
        return Err(refuse(1118, "42000", message));
    }
    Ok(())
}

/// The greatest size of the strings in a key.
fn string_bytes(def: &TableDef, parts: &[IndexPart]) -> u64 {
    let bytes = |part: &IndexPart| {
        let column = &def.columns[part.column];
        let (length, width) = match column.kind {
            _ if column.members.is_some() => (0, 0),
            ColumnType::Text { chars_max } => (chars_max, column.collation.charset().bytes_max() as u64),
            ColumnType::Bytes { bytes_max } => (bytes_max, 1),
            _ => (0, 0),
        };
        u64::from(if part.prefix > 0 { part.prefix } else { length }) * width
    };
    parts.iter().map(bytes).sum()
}

/// InnoDB evaluates no CHECK and no STORED column in a cascade, so none may read a column that a cascade changes.
fn admit_cascades(def: &TableDef) -> Result<(), Error> {
    let changing = def.foreign.iter().filter(|key| {
        key.on_delete == Referential::SetNull
            || matches!(key.on_update, Referential::Cascade | Referential::SetNull)
    });
    for key in changing {
        let read_by =
            |text: &str| key.columns.iter().map(|at| &def.columns[*at].name).find(|it| mentions(text, it));

        if let Some((check, column)) =
            def.checks.iter().find_map(|it| Some((&it.name, read_by(&it.condition)?)))
        {
            let message = format!(
                "Column '{column}' cannot be used in a check constraint '{check}': needed in a foreign key \
                 constraint '{}' referential action.",
                key.name
            );
            return Err(refuse(3823, "HY000", message));
        }

        let visible = def.visible().iter().filter_map(|column| column.generated.as_ref());
        if let Some(column) = visible.filter(|it| it.stored).find_map(|it| read_by(&it.text)) {
            let message = format!(
                "Cannot add foreign key constraint: a STORED column reads '{column}', which it may change"
            );
            return Err(refuse(1215, "HY000", message));
        }
    }
    Ok(())
}

/// Refuses an ALTER with this ALGORITHM or LOCK, if it gives a column a type for which InnoDB copies the table.
pub fn admit_without_copy(
    manner: &str,
    old: &TableDef,
    new: &TableDef,
    cells: &[Source],
) -> Result<(), Error> {
    let differs = |from: &Column, to: &Column| match (from.kind, to.kind) {
        (ColumnType::Int { bits: a }, ColumnType::Int { bits: b }) => a != b,
        (ColumnType::UInt { bits: a }, ColumnType::UInt { bits: b }) => a != b,
        (
            ColumnType::Text { .. } | ColumnType::Bytes { .. },
            ColumnType::Text { .. } | ColumnType::Bytes { .. },
        ) => false,
        (from, to) => discriminant(&from) != discriminant(&to),
    };
    let is_copied =
        |(cell, to): (&Source, &Column)| matches!(cell, Source::Column(at) if differs(&old.columns[*at], to));

    if cells.iter().zip(&new.columns).any(is_copied) {
        let message = format!(
            "{manner} is not supported. Reason: Cannot change column type INPLACE. Try ALGORITHM=COPY."
        );
        return Err(refuse(1846, "0A000", message));
    }
    Ok(())
}
