//! The grammar of a column's definition: its type, its default, and the keys and constraints that stand with it.

use crate::ddl::column::typed;
use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::expression::{Expression, enclosed, expression};
use crate::parse::table::{CheckSyntax, Reference, check, reference};
use crate::parse::types::{Declared, Type, written_type};
use crate::session::collations::Defaults;
use plait_store::{Collation, Column, ColumnType, Datum, Error, Form};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

/// A column as CREATE TABLE or ALTER TABLE defines it.
#[derive(Debug, Clone)]
pub struct ColumnSyntax {
    /// The type. Its column also holds the name, the comment, and whether NULL is allowed.
    pub written: Type,
    pub default: Option<DefaultValue>,
    pub on_update: Option<u64>,
    pub auto_increment: bool,
    pub primary: bool,
    pub unique: bool,
    /// The expression of a generated column, and whether it is STORED.
    pub generated: Option<(Expression, bool)>,
    pub checks: Vec<CheckSyntax>,
    pub reference: Option<Reference>,
}

#[derive(Debug, Clone)]
pub enum DefaultValue {
    Literal(Datum<'static>),
    /// A hexadecimal or binary literal: bytes, or a number in a numeric column.
    Bits(Vec<u8>),
    /// `CURRENT_TIMESTAMP`, in any spelling, with the number in its parentheses, or 0.
    Now(u64),
    Expression(Expression),
}

/// Reads a type, as a nullable column without a name. A text without a collation of its own compares by its bytes.
pub fn data_type(p: &mut Parser<'_>) -> Result<Column, Error> {
    data_type_in(p, Collation::default())
}

/// Like [`data_type`], but a text without a collation of its own gets `default`.
pub fn data_type_in(p: &mut Parser<'_>, default: Collation) -> Result<Column, Error> {
    typed(&written_type(p)?, default, Defaults::of(default))
}

pub fn column(p: &mut Parser<'_>) -> Result<ColumnSyntax, Error> {
    super::reserved::admit_next_name(p)?;
    let name = p.name()?;
    let serial = p.eat("SERIAL");
    let mut written = match serial {
        false => written_type(p)?,
        true => {
            let column = Column { kind: ColumnType::UInt { bits: 64 }, ..Column::default() };
            Type { column, declared: Declared::default(), holds_chars: None }
        }
    };
    written.column.name = name;
    let mut column = ColumnSyntax {
        written,
        default: None,
        on_update: None,
        auto_increment: serial,
        primary: false,
        unique: serial,
        generated: None,
        checks: Vec::new(),
        reference: None,
    };
    while attribute(p, &mut column)? || constraint(p, &mut column)? {}
    Ok(column)
}

/// Takes one attribute; false if none comes next.
fn attribute(p: &mut Parser<'_>, it: &mut ColumnSyntax) -> Result<bool, Error> {
    let column = &mut it.written.column;
    if p.eat("NOT NULL") {
        column.nullable = false;
    } else if p.eat("NULL") {
        column.nullable = true;
    } else if p.eat("DEFAULT") {
        it.default = Some(default_value(p)?);
    } else if p.eat("AUTO_INCREMENT") {
        (column.nullable, it.auto_increment) = (false, true);
    } else if p.eat("SERIAL DEFAULT VALUE") {
        (column.nullable, it.auto_increment, it.unique) = (false, true, true);
    } else if p.eat("COMMENT") {
        column.comment = p.text()?;
    } else if p.eat("ON UPDATE") {
        it.on_update = now(p)?;
        if it.on_update.is_none() {
            return Err(p.unexpected("CURRENT_TIMESTAMP"));
        }
    } else if p.eat_one(&["GENERATED ALWAYS AS", "AS"]).is_some() {
        if p.at("ROW") {
            return unsupported("SYSTEM VERSIONING");
        }
        let value = enclosed(p)?;
        let stored = p.eat_one(&["STORED", "PERSISTENT", "VIRTUAL"]).is_some_and(|how| how != "VIRTUAL");
        it.generated = Some((value, stored));
    } else if p.eat("SRID") {
        let Form::Geometry { srid, .. } = &mut column.form else {
            return Err(crate::ddl::refuse(1221, "HY000", "Incorrect usage of SRID and non-geometry column"));
        };
        *srid = Some(u32::try_from(p.number()?).map_err(|_| p.unexpected("a smaller SRID"))?);
    } else if p.eat_one(&["COLUMN_FORMAT", "STORAGE"]).is_some() {
        // Only NDB uses these.
        p.name()?;
    } else if let Some(what) = p.eat_one(&["INVISIBLE", "COMPRESSED", "WITH SYSTEM VERSIONING"]) {
        return unsupported(format!("the column option {what}"));
    } else {
        return Ok(p.eat("VISIBLE") || it.written.declared.eat(p)?);
    }
    Ok(true)
}

/// Takes one key or constraint; false if none comes next.
fn constraint(p: &mut Parser<'_>, it: &mut ColumnSyntax) -> Result<bool, Error> {
    let named =
        p.eat("CONSTRAINT") && !["CHECK", "REFERENCES", "UNIQUE", "PRIMARY"].iter().any(|word| p.at(word));
    let name = if named { Some(p.name()?) } else { None };
    if p.eat_one(&["PRIMARY KEY", "KEY"]).is_some() {
        it.primary = true;
    } else if p.eat_one(&["UNIQUE KEY", "UNIQUE"]).is_some() {
        it.unique = true;
    } else if p.eat("CHECK") {
        it.checks.push(check(p, name)?);
    } else if p.at("REFERENCES") {
        // As in MariaDB, a column definition may declare a foreign key. MySQL 8 ignores such a declaration.
        it.reference = Some(reference(p, name)?);
    } else if named {
        return Err(p.unexpected("CHECK or REFERENCES"));
    } else {
        return Ok(false);
    }
    Ok(true)
}

const NOW: &[&str] = &["CURRENT_TIMESTAMP", "NOW", "LOCALTIME", "LOCALTIMESTAMP"];

/// Takes `CURRENT_TIMESTAMP` in any spelling, and returns its number of digits; `None` if something else comes next.
fn now(p: &mut Parser<'_>) -> Result<Option<u64>, Error> {
    if p.eat_one(NOW).is_none() {
        return Ok(None);
    }
    if !p.eat_sign('(') || p.eat_sign(')') {
        return Ok(Some(0));
    }
    let digits = p.number()?;
    p.want_sign(')').map(|()| Some(digits))
}

pub fn default_value(p: &mut Parser<'_>) -> Result<DefaultValue, Error> {
    if let Some(digits) = now(p)? {
        return Ok(DefaultValue::Now(digits));
    }
    if p.sign_at(0, '(') {
        let value = enclosed(p)?;
        let text = value.stored(&[]).to_ascii_uppercase();
        let name = text.trim_end_matches(|c: char| c.is_ascii_digit() || c == '(' || c == ')');
        let digits = text[name.len()..].trim_matches(['(', ')']).parse().unwrap_or(0);
        return Ok(if NOW.contains(&name) {
            DefaultValue::Now(digits)
        } else {
            DefaultValue::Expression(value)
        });
    }
    if let Some(word) = p.eat_one(&["NULL", "TRUE", "FALSE"]) {
        return Ok(DefaultValue::Literal(if word == "NULL" {
            Datum::Null
        } else {
            Datum::Int((word == "TRUE").into())
        }));
    }
    let prefixed = p.word_at(0).is_some_and(|word| word.starts_with('_'))
        || ["DATE", "TIME", "TIMESTAMP"].iter().any(|word| p.at(word));
    if prefixed && !p.sign_at(1, '(') {
        p.advance_token();
    }
    if p.at_text() {
        return Ok(DefaultValue::Literal(Datum::text(p.text()?)));
    }
    if let Some(literal) = number_or_bits(p)? {
        return Ok(literal);
    }
    // MariaDB allows a call or a column without parentheses around it.
    if p.at_name() { call(p).map(DefaultValue::Expression) } else { Err(p.unexpected("a default value")) }
}

/// Reads a name with its arguments, and nothing that follows, such as `NOT NULL`.
fn call(p: &mut Parser<'_>) -> Result<Expression, Error> {
    let mut tokens = vec![p.next_token()];
    let mut depth = usize::from(p.sign_at(0, '('));
    if depth > 0 {
        tokens.push(p.next_token());
    }
    while depth > 0 && !p.at_end() {
        depth = depth + usize::from(p.sign_at(0, '(')) - usize::from(p.sign_at(0, ')'));
        tokens.push(p.next_token());
    }
    expression(&mut crate::parse::text::parser_of(tokens))
}

fn number_or_bits(p: &mut Parser<'_>) -> Result<Option<DefaultValue>, Error> {
    let minus = if p.eat_sign('-') { "-" } else { "" };
    let signed = !minus.is_empty() || p.eat_sign('+');
    let value = match &p.peek_token_ref().token {
        Token::Number(digits, _) => {
            let text = format!("{minus}{digits}");
            Some(DefaultValue::Literal(text.parse().map_or_else(|_| Datum::text(text), Datum::Int)))
        }
        _ if signed => return Err(p.unexpected("a number")),
        Token::HexStringLiteral(digits) => packed(digits, 16).map(DefaultValue::Bits),
        Token::SingleQuotedByteStringLiteral(digits) => packed(digits, 2).map(DefaultValue::Bits),
        Token::Word(word) if word.quote_style.is_none() => {
            word.value.strip_prefix("0b").and_then(|bits| packed(bits, 2)).map(DefaultValue::Bits)
        }
        _ => None,
    };
    Ok(value.inspect(|_| p.advance_token()))
}

/// The bytes that hexadecimal or binary digits stand for; `None` if a digit is wrong.
pub(super) fn packed(digits: &str, radix: u32) -> Option<Vec<u8>> {
    let in_byte = if radix == 16 { 2 } else { 8 };
    let byte = |digits: &[u8]| u8::from_str_radix(std::str::from_utf8(digits).ok()?, radix).ok();
    digits.as_bytes().rchunks(in_byte).rev().map(byte).collect()
}
