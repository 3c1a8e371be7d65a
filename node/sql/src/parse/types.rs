//! The grammar of data types, with their character sets and collations.

use crate::ddl::{LONGTEXT, MEDIUMTEXT, TEXT, refuse};
use crate::parse::cursor::{Cursor, unsupported};
use crate::session::collations::{charset_named, collation_named};
use plait_store::value::geometry::SHAPES;
use plait_store::{Charset, Collation, Column, ColumnType, Error, Form, Members};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use std::sync::Arc;

/// What a definition says about the character set and the collation of its texts.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Declared {
    pub charset: Option<Charset>,
    pub collation: Option<Collation>,
    /// True for the attribute BINARY, which selects the bytewise collation of the character set.
    pub bytewise: bool,
}

impl Declared {
    /// Takes `CHARACTER SET name` or `COLLATE name`, with an optional `=`. Returns false if neither comes next.
    pub fn eat(&mut self, p: &mut Parser<'_>) -> Result<bool, Error> {
        let Some(what) = p.eat_one(&["CHARACTER SET", "CHAR SET", "CHARSET", "COLLATE"]) else {
            return Ok(false);
        };
        p.eat_sign('=');
        if p.eat("DEFAULT") {
            return Ok(true);
        }
        let name = p.name_or_text()?;
        match what {
            "COLLATE" => self.collation = Some(collation_named(&name)?),
            _ => self.charset = Some(charset_named(&name)?),
        }
        Ok(true)
    }
}

/// A type as it is written. Its collation depends on the defaults of its table.
#[derive(Debug, Clone)]
pub struct Type {
    /// A nullable column of this type, without a name.
    pub column: Column,
    pub declared: Declared,
    /// The `n` of `TEXT(n)`, which is the smallest type that holds `n` characters.
    pub holds_chars: Option<u64>,
}

const INTEGERS: &[(&str, u8)] = &[
    ("INT", 32),
    ("INTEGER", 32),
    ("BIGINT", 64),
    ("SMALLINT", 16),
    ("TINYINT", 8),
    ("MEDIUMINT", 24),
    ("MIDDLEINT", 24),
    ("INT1", 8),
    ("INT2", 16),
    ("INT3", 24),
    ("INT4", 32),
    ("INT8", 64),
];

const MISSING: &[&str] = &["UUID", "INET4", "INET6", "VECTOR"];

pub fn written_type(p: &mut Parser<'_>) -> Result<Type, Error> {
    let column = Column { nullable: true, ..Column::default() };
    let mut it = Type { column, declared: Declared::default(), holds_chars: None };
    if numeric(p, &mut it.column)? {
        signs(p, &mut it.column);
    } else if !temporal(p, &mut it.column)? && !bytes(p, &mut it.column)? {
        texts(p, &mut it)?;
        attributes(p, &mut it.declared)?;
    }
    Ok(it)
}

/// An optional number in parentheses.
fn length(p: &mut Parser<'_>) -> Result<Option<u64>, Error> {
    if !p.eat_sign('(') {
        return Ok(None);
    }
    let length = p.number()?;
    p.want_sign(')')?;
    Ok(Some(length))
}

/// A number of digits. One that is too large is refused later by the catalogue, whose error names the column.
fn small(digits: u64) -> u8 {
    u8::try_from(digits).unwrap_or(u8::MAX)
}

/// `(digits)` or `(digits, scale)`, or nothing.
fn precision(p: &mut Parser<'_>) -> Result<(Option<u8>, Option<u8>), Error> {
    if !p.eat_sign('(') {
        return Ok((None, None));
    }
    let digits = small(p.number()?);
    let scale = if p.eat_sign(',') { Some(small(p.number()?)) } else { None };
    p.want_sign(')')?;
    Ok((Some(digits), scale))
}

fn numeric(p: &mut Parser<'_>, column: &mut Column) -> Result<bool, Error> {
    if let Some((_, bits)) = INTEGERS.iter().find(|(name, _)| p.eat(name)) {
        column.kind = ColumnType::Int { bits: *bits };
        column.form = match length(p)? {
            None | Some(0) => Form::Plain,
            Some(width @ ..=255) => Form::Width(small(width)),
            Some(_) => return Err(refuse(1439, "42000", "Display width out of range (max = 255)")),
        };
    } else if p.eat_one(&["BOOL", "BOOLEAN"]).is_some() {
        (column.kind, column.form) = (ColumnType::Int { bits: 8 }, Form::Width(1));
    } else if p.eat_one(&["DECIMAL", "DEC", "NUMERIC", "FIXED"]).is_some() {
        let (digits, scale) = precision(p)?;
        let scale = scale.unwrap_or(0);
        column.kind =
            ColumnType::Decimal { digits: digits.filter(|n| *n > 0 || scale > 0).unwrap_or(10), scale };
    } else if let Some(name) = p.eat_one(&["FLOAT", "FLOAT4", "DOUBLE PRECISION", "DOUBLE", "FLOAT8", "REAL"])
    {
        column.kind = if matches!(name, "FLOAT" | "FLOAT4") { ColumnType::Float } else { ColumnType::Double };
        match precision(p)? {
            (Some(digits), Some(scale)) => column.form = Form::Scaled { digits, scale },
            (Some(54..), None) => {
                return Err(refuse(1063, "42000", "Incorrect column specifier: at most FLOAT(53)"));
            }
            (Some(25..), None) => column.kind = ColumnType::Double,
            _ => {}
        }
    } else if p.eat("BIT") {
        let bits = length(p)?.unwrap_or(1).max(1);
        if bits > 64 {
            return Err(refuse(1439, "42000", "Display width out of range (max = 64)"));
        }
        (column.kind, column.form) = (ColumnType::UInt { bits: 64 }, Form::Bit(small(bits)));
    } else if p.eat("YEAR") {
        if length(p)?.is_some_and(|digits| digits != 4) {
            return Err(refuse(1818, "HY000", "Supports only YEAR or YEAR(4) column"));
        }
        (column.kind, column.form) = (ColumnType::UInt { bits: 16 }, Form::Year);
    } else {
        return Ok(false);
    }
    Ok(true)
}

fn signs(p: &mut Parser<'_>, column: &mut Column) {
    while let Some(word) = p.eat_one(&["UNSIGNED", "ZEROFILL", "SIGNED"]) {
        column.zerofill |= word == "ZEROFILL" && column.form != Form::Year;
        match column.kind {
            _ if word == "SIGNED" => {}
            ColumnType::Int { bits } | ColumnType::UInt { bits } => column.kind = ColumnType::UInt { bits },
            _ => column.unsigned = true,
        }
    }
}

fn temporal(p: &mut Parser<'_>, column: &mut Column) -> Result<bool, Error> {
    let Some(name) = p.eat_one(&["DATETIME", "TIMESTAMP", "DATE", "TIME"]) else { return Ok(false) };
    let digits = if name == "DATE" { 0 } else { small(length(p)?.unwrap_or(0)) };
    column.kind = match name {
        "DATETIME" => ColumnType::DateTime { digits },
        "TIMESTAMP" => ColumnType::Timestamp { digits },
        "DATE" => ColumnType::Date,
        _ => ColumnType::time(digits),
    };
    Ok(true)
}

/// The length of a CHAR, VARCHAR, BINARY or VARBINARY. `otherwise` is `None` if the type needs one.
fn bounded(p: &mut Parser<'_>, name: &str, otherwise: Option<u64>, most: u32) -> Result<u32, Error> {
    let got =
        length(p)?.or(otherwise).ok_or_else(|| Error::Syntax { why: format!("{name} wants a length") })?;
    u32::try_from(got).ok().filter(|got| *got <= most).ok_or_else(|| too_long(got, most))
}

pub fn too_long(got: u64, most: u32) -> Error {
    refuse(
        1074,
        "42000",
        format!("Column length too big (max = {most}, got {got}); use BLOB or TEXT instead"),
    )
}

/// The size of the smallest TEXT or BLOB type that holds so many bytes.
pub fn smallest(bytes: u64) -> (u32, Form) {
    let size = [255, TEXT, MEDIUMTEXT].into_iter().find(|size| u64::from(*size) >= bytes).unwrap_or(LONGTEXT);
    (size, if size == 255 { Form::Tiny } else { Form::Plain })
}

fn bytes(p: &mut Parser<'_>, column: &mut Column) -> Result<bool, Error> {
    if let Some(shape) =
        SHAPES.iter().position(|name| p.eat(name)).or_else(|| p.eat("GEOMCOLLECTION").then_some(7))
    {
        (column.kind, column.form) =
            (ColumnType::Bytes { bytes_max: LONGTEXT }, Form::Geometry { shape: shape as u8, srid: None });
        return Ok(true);
    }
    let names =
        ["BINARY", "VARBINARY", "TINYBLOB", "BLOB", "MEDIUMBLOB", "LONG VARBINARY", "LONG BYTE", "LONGBLOB"];
    let Some(name) = p.eat_one(&names) else { return Ok(false) };
    let (bytes_max, form) = match name {
        "BINARY" => (bounded(p, name, Some(1), 255)?, Form::Fixed),
        "VARBINARY" => (bounded(p, name, None, 65_532)?, Form::Plain),
        "TINYBLOB" => smallest(255),
        "BLOB" => smallest(length(p)?.filter(|bytes| *bytes > 0).unwrap_or(TEXT.into())),
        "LONGBLOB" => (LONGTEXT, Form::Plain),
        _ => (MEDIUMTEXT, Form::Plain),
    };
    (column.kind, column.form) = (ColumnType::Bytes { bytes_max }, form);
    Ok(true)
}

fn texts(p: &mut Parser<'_>, it: &mut Type) -> Result<(), Error> {
    let varying = ["VARCHAR", "VARCHARACTER", "CHAR VARYING", "CHARACTER VARYING"];
    let national = ["NVARCHAR", "NCHAR VARCHAR", "NCHAR VARYING"];
    if p.eat("NATIONAL") || p.at("NCHAR") || p.at("NVARCHAR") {
        it.declared.charset = Some(Charset::Utf8mb3);
    }
    let (chars_max, form) = if p.eat_one(&varying).or_else(|| p.eat_one(&national)).is_some() {
        (bounded(p, "VARCHAR", None, 65_532)?, Form::Plain)
    } else if p.eat_one(&["CHAR", "CHARACTER", "NCHAR"]).is_some() {
        (bounded(p, "CHAR", Some(1), 255)?, Form::Fixed)
    } else if p.eat("TINYTEXT") {
        smallest(255)
    } else if p.eat("TEXT") {
        it.holds_chars = length(p)?.filter(|chars| *chars > 0);
        (TEXT, Form::Plain)
    } else if p.eat_one(&["MEDIUMTEXT", "LONG VARCHAR", "LONG CHAR VARYING", "LONG"]).is_some() {
        (MEDIUMTEXT, Form::Plain)
    } else if p.eat("LONGTEXT") {
        (LONGTEXT, Form::Plain)
    } else if p.eat("JSON") {
        (LONGTEXT, Form::Json)
    } else if let Some(name) = p.eat_one(&["ENUM", "SET"]) {
        (members(p, name == "SET", &mut it.column)?, Form::Plain)
    } else if let Some(name) = p.eat_one(MISSING) {
        return unsupported(format!("columns of type {name}"));
    } else {
        return Err(p.unexpected("a data type"));
    };
    (it.column.kind, it.column.form) = (ColumnType::Text { chars_max }, form);
    Ok(())
}

/// Reads the members of an ENUM or a SET, and returns the length of the longest value.
fn members(p: &mut Parser<'_>, set: bool, column: &mut Column) -> Result<u32, Error> {
    let member = |p: &mut Parser<'_>| match p.peek_token_ref().token {
        Token::HexStringLiteral(_) => unsupported("hexadecimal members of an ENUM or SET"),
        // As in MySQL, trailing blanks are removed.
        _ => Ok(p.text()?.trim_end_matches(' ').to_owned()),
    };
    let names = p.group(member)?;
    let chars = names.iter().map(|name| name.chars().count() as u32);
    let longest = if set {
        chars.fold(0_u32, |all, one| all.saturating_add(one + 1))
    } else {
        chars.max().unwrap_or(0)
    };
    column.members = Some(Arc::new(Members { names, set }));
    Ok(longest)
}

fn attributes(p: &mut Parser<'_>, declared: &mut Declared) -> Result<(), Error> {
    loop {
        match p.eat_one(&["BINARY", "ASCII", "BYTE", "UNICODE"]) {
            Some("BINARY") => declared.bytewise = true,
            Some("ASCII") => declared.charset = Some(Charset::Latin1),
            Some("BYTE") => declared.charset = Some(Charset::Binary),
            Some(_) => return unsupported("CHARACTER SET ucs2"),
            None if declared.eat(p)? => {}
            None => return Ok(()),
        }
    }
}
