//! Table definitions: which ones are accepted, and how they are stored in a checkpoint.

use crate::check::Compile;
use crate::definition::encode::{read_table_def, table_def};
use crate::definition::{Column, ColumnType, Form, Members, TableDef};
use crate::error::Error;
use crate::layout::Layout;
use crate::op::{COLUMNS_MAX, table_id};
use crate::table::{Marks, Table, TableHead, TableId, TableInfo};
use crate::value::{DIGITS_MAX, SCALE_MAX};
use crate::{check, foreign, row};
use plait_base::Seqno;
use plait_base::codec::{self, Reader, Writer};

/// Maximum length of a table's or column's name, in characters. MySQL has the same limit.
pub(crate) const NAME_CHARS_MAX: usize = 64;

fn refuse(code: u16, state: &'static str, message: String) -> Error {
    Error::Sql { code, state, message }
}

/// Checks a definition and returns the form in which it is stored: key columns are NOT NULL, and options that apply
/// only to the creation are removed.
pub fn normal(compile: Compile, def: &TableDef) -> Result<TableDef, Error> {
    let mut def = TableDef {
        if_not_exists: false,
        unchecked: false,
        ids_from: 0,
        restarts_ids: false,
        mode: None,
        clock: None,
        rebuilds: false,
        numbers_zeros: false,
        ..def.clone()
    };
    if def.columns.is_empty() {
        return Err(refuse(1113, "42000", "A table must have at least 1 column".into()));
    }
    if def.columns.len() > COLUMNS_MAX {
        return Err(refuse(1117, "HY000", format!("Too many columns; at most {COLUMNS_MAX} are allowed")));
    }
    for name in
        std::iter::once(crate::names::bare(&def.name)).chain(def.columns.iter().map(|c| c.name.as_str()))
    {
        if name.is_empty() {
            return Err(refuse(1166, "42000", "a table or column must have a name".into()));
        }
        if name.chars().count() > NAME_CHARS_MAX {
            let shown: String = name.chars().take(NAME_CHARS_MAX).collect();
            return Err(refuse(1059, "42000", format!("Identifier name '{shown}…' is too long")));
        }
    }
    for (at, column) in def.columns.iter().enumerate() {
        if def.columns[..at].iter().any(|other| other.name.eq_ignore_ascii_case(&column.name)) {
            return Err(refuse(1060, "42S21", format!("Duplicate column name '{}'", column.name)));
        }
        column_type(column)?;
    }
    for (at, place) in def.primary.iter().enumerate() {
        let Some(column) = def.columns.get_mut(*place) else {
            return Err(refuse(1072, "42000", format!("Key column {place} doesn't exist in table")));
        };
        column.nullable = false;
        if def.primary[..at].contains(place) {
            return Err(refuse(1060, "42S21", format!("Duplicate column name '{}'", column.name)));
        }
    }
    if !def.primary_parts.is_empty() {
        if def.primary_parts.len() != def.primary.len() {
            return Err(Error::Misuse { why: "each column of the primary key has one part".into() });
        }
        def.primary_key().iter().try_for_each(|part| prefix_fits(&def.columns[part.column], part.prefix))?;
    }
    let (visible, hidden) = def.columns.split_at(def.visible().len());
    if visible.iter().any(|column| column.hidden) || hidden.iter().any(|column| column.generated.is_none()) {
        return Err(Error::Misuse { why: "hidden columns are generated, and come last".into() });
    }
    for column in &def.columns {
        if column.default.as_ref().is_some_and(|value| row::fits(column, value).is_err()) {
            return Err(refuse(1067, "42000", format!("Invalid default value for '{}'", column.name)));
        }
    }
    if let Some(place) = def.auto_increment {
        let leads = crate::index::leads(&def, place);
        if !leads
            || def.columns.len() <= place
            || !matches!(def.columns[place].kind, ColumnType::Int { .. } | ColumnType::UInt { .. })
        {
            let why = "there can be only one auto column, an integer, and it must lead a key";
            return Err(refuse(1075, "42000", why.into()));
        }
        if def.columns[place].default.is_some() {
            return Err(refuse(
                1067,
                "42000",
                format!("Invalid default value for '{}'", def.columns[place].name),
            ));
        }
    }
    if def.stamps.iter().any(|stamp| stamp.column >= def.columns.len()) {
        return Err(Error::Misuse { why: "a stamp belongs to a column".into() });
    }
    indexes(&mut def)?;
    foreign::own(&def)?;
    comments(&def)?;
    check::admit(compile, &def)?;
    Ok(def)
}

/// Checks the type of a column.
fn column_type(column: &Column) -> Result<(), Error> {
    if let Some(members) = &column.members {
        texts(column, members)?;
    }
    match column.kind {
        ColumnType::Int { bits: 8 | 16 | 24 | 32 | 64 }
        | ColumnType::Text { .. }
        | ColumnType::Bytes { .. } => {}
        ColumnType::Int { bits } => {
            let why = format!("column '{}' would have an integer of {bits} bits", column.name);
            return Err(Error::Misuse { why });
        }
        ColumnType::Double | ColumnType::Float if matches!(column.form, Form::Scaled { digits, scale } if scale > digits || scale > SCALE_MAX) =>
        {
            let message = format!(
                "For float(M,D), double(M,D) or decimal(M,D), M must be >= D (column '{}')",
                column.name
            );
            return Err(refuse(1427, "42000", message));
        }
        ColumnType::UInt { bits: 8 | 16 | 24 | 32 | 64 }
        | ColumnType::Double
        | ColumnType::Float
        | ColumnType::Date
        | ColumnType::Time
        | ColumnType::PreciseTime { digits: 1..=6 }
        | ColumnType::DateTime { digits: 0..=6 }
        | ColumnType::Timestamp { digits: 0..=6 } => {}
        ColumnType::UInt { bits } => {
            let why = format!("column '{}' would have an integer of {bits} bits", column.name);
            return Err(Error::Misuse { why });
        }
        ColumnType::Decimal { digits, scale }
            if (1..=DIGITS_MAX).contains(&digits) && scale <= SCALE_MAX.min(digits) => {}
        ColumnType::Decimal { .. } => {
            let message = format!(
                "Too big precision or scale specified for '{}'. Maximum is 65 digits, 30 behind the point",
                column.name
            );
            return Err(refuse(1426, "42000", message));
        }
        ColumnType::DateTime { .. } | ColumnType::Timestamp { .. } | ColumnType::PreciseTime { .. } => {
            let message = format!("Too-big precision specified for '{}'. Maximum is 6", column.name);
            return Err(refuse(1426, "42000", message));
        }
    }
    match (column.form, column.kind) {
        (Form::Bit(0 | 65..), _) => {
            let message = format!("Display width out of range for column '{}' (max = 64)", column.name);
            Err(refuse(1439, "42000", message))
        }
        (Form::Json, ColumnType::Text { .. }) | (Form::Year | Form::Bit(_), ColumnType::UInt { .. }) => {
            Ok(())
        }
        (Form::Json | Form::Year | Form::Bit(_), _) => {
            Err(Error::Misuse { why: format!("the form of column '{}' does not fit its type", column.name) })
        }
        _ => Ok(()),
    }
}

/// Maximum length of a comment in characters, as in MySQL: `TABLE_COMMENT_MAX` for a table, `COMMENT_MAX` for
/// a column or key.
const TABLE_COMMENT_MAX: usize = 2048;
const COMMENT_MAX: usize = 1024;

fn comments(def: &TableDef) -> Result<(), Error> {
    let long = |comment: &str, max: usize| comment.len() > max && comment.chars().count() > max;
    let refused = |code, what: String, max: usize| {
        Err(refuse(code, "HY000", format!("Comment for {what} is too long (max = {max})")))
    };
    if long(&def.comment, TABLE_COMMENT_MAX) {
        return refused(1628, format!("table '{}'", def.name), TABLE_COMMENT_MAX);
    }
    if let Some(column) = def.columns.iter().find(|column| long(&column.comment, COMMENT_MAX)) {
        return refused(1629, format!("field '{}'", column.name), COMMENT_MAX);
    }
    match def.indexes.iter().find(|index| long(&index.comment, COMMENT_MAX)) {
        Some(index) => refused(1688, format!("index '{}'", index.name), COMMENT_MAX),
        None => Ok(()),
    }
}

/// Maximum number of members of an ENUM (`ENUM_MAX`) and of a SET (`SET_MAX`), as in MySQL.
const ENUM_MAX: usize = 65_535;
const SET_MAX: usize = 64;

fn texts(column: &Column, members: &Members) -> Result<(), Error> {
    let (name, max) = (&column.name, if members.set { SET_MAX } else { ENUM_MAX });
    if members.names.is_empty() || members.names.len() > max {
        let message = format!("Too many strings for column {name} and SET");
        return Err(refuse(1097, "HY000", message));
    }
    let mut seen = std::collections::BTreeSet::new();
    for text in &members.names {
        let mut key = Vec::new();
        if column.collation.is_bytewise() {
            key.extend_from_slice(text.as_bytes())
        } else {
            column.collation.push_key(&mut key, text)
        }
        if !seen.insert(key) {
            let what = if members.set { "SET" } else { "ENUM" };
            let message = format!("Column '{name}' has duplicated value '{text}' in {what}");
            return Err(refuse(1291, "HY000", message));
        }
        if members.set && text.contains(',') {
            return Err(refuse(1367, "22007", format!("Illegal set '{text}' value found during parsing")));
        }
    }
    Ok(())
}

/// Maximum number of secondary keys per table (`INDEXES_MAX`) and of columns per key (`INDEX_PARTS_MAX`), as
/// in InnoDB.
pub const INDEXES_MAX: usize = 64;
pub const INDEX_PARTS_MAX: usize = 16;

fn indexes(def: &mut TableDef) -> Result<(), Error> {
    if def.indexes.len() > INDEXES_MAX {
        let message = format!("Too many keys specified; max {INDEXES_MAX} keys allowed");
        return Err(refuse(1069, "42000", message));
    }
    for at in 0..def.indexes.len() {
        let (before, index) = (&def.indexes[..at], &def.indexes[at]);
        if index.name.is_empty() || index.name.eq_ignore_ascii_case("PRIMARY") {
            return Err(refuse(1280, "42000", format!("Incorrect index name '{}'", index.name)));
        }
        if index.name.chars().count() > NAME_CHARS_MAX {
            let shown: String = index.name.chars().take(NAME_CHARS_MAX).collect();
            return Err(refuse(1059, "42000", format!("Identifier name '{shown}…' is too long")));
        }
        if before.iter().any(|other| other.name.eq_ignore_ascii_case(&index.name)) {
            return Err(refuse(1061, "42000", format!("Duplicate key name '{}'", index.name)));
        }
        if index.fulltext && index.unique {
            return Err(Error::Misuse { why: "a FULLTEXT key is not unique".into() });
        }
        if index.parts.is_empty() || index.parts.len() > INDEX_PARTS_MAX {
            let message = format!("Too many key parts specified; max {INDEX_PARTS_MAX} parts allowed");
            return Err(refuse(1070, "42000", message));
        }
        for (n, part) in index.parts.iter().enumerate() {
            let Some(column) = def.columns.get(part.column) else {
                return Err(refuse(
                    1072,
                    "42000",
                    format!("Key column {} doesn't exist in table", part.column),
                ));
            };
            if index.parts[..n].iter().any(|other| other.column == part.column) {
                return Err(refuse(1060, "42S21", format!("Duplicate column name '{}'", column.name)));
            }
            prefix_fits(column, part.prefix)?;
        }
    }
    Ok(())
}

fn prefix_fits(column: &Column, prefix: u32) -> Result<(), Error> {
    let width = match column.kind {
        ColumnType::Text { chars_max } => chars_max,
        ColumnType::Bytes { bytes_max } => bytes_max,
        _ => 0,
    };
    if prefix <= width {
        return Ok(());
    }
    let why = "Incorrect prefix key; the used key part isn't a string, or the used length is longer than the key part";
    Err(refuse(1089, "HY000", why.into()))
}

/// Encodes a table's definition and id high-water marks for an export.
pub(crate) fn value(head: &TableHead) -> Vec<u8> {
    let mut w = Writer::with_capacity(128);
    w.varint(head.info.created.0).varint(head.info.schema_version.into()).varint(head.seqno.0);
    for mark in head.marks.0 {
        w.i64(mark);
    }
    table_def(&mut w, &head.info.def);
    w.varint(head.info.ids_of.0.into()).varint(head.info.layouts.len() as u64);
    head.info.layouts.iter().for_each(|layout| layout.encode(&mut w));
    w.0
}

pub(crate) fn read(compile: Compile, id: TableId, value: &[u8]) -> Result<Table, codec::Error> {
    let mut r = Reader::new(value);
    let created = Seqno(r.varint()?);
    let version = r.varint()?;
    let schema_version = u32::try_from(version).map_err(|_| codec::Error::TooLarge {
        what: "a schema version",
        got: version,
        max: u32::MAX.into(),
    })?;
    let seqno = Seqno(r.varint()?);
    let marks = Marks([r.i64()?, r.i64()?, r.i64()?]);
    let def = read_table_def(&mut r)?;
    let ids_of = table_id(&mut r)?;
    let mut layouts = Vec::new();
    for _ in 0..r.count("the row layouts of a table")? {
        let layout = Layout::decode(&mut r)?;
        if layout.columns.len() != def.columns.len() {
            let tag = layout.columns.len() as u64;
            return Err(codec::Error::Tag { what: "a row layout's number of columns", tag });
        }
        layouts.push(layout);
    }
    r.end()?;
    let info = TableInfo { ids_of, layouts, ..TableInfo::new(id, schema_version, created, def, compile) };
    Ok(Table::new(info, (seqno, marks)))
}
