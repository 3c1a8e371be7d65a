//! The grammar of CREATE TABLE: its columns, keys, constraints and options.

use crate::ddl::refuse;
use crate::parse::column::{ColumnSyntax, column};
use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::expression::{Expression, enclosed};
use crate::parse::name::TableRef;
use crate::parse::rows::filling;
use crate::parse::text::{Source, Tokens};
use crate::parse::types::Declared;
use crate::statement::compiled::Parsed;
use plait_store::{Error, Referential, fulltext};
use sqlparser::parser::Parser;
use std::sync::Arc;

#[derive(Debug)]
pub struct CreateTable {
    pub name: TableRef,
    pub temporary: bool,
    pub if_not_exists: bool,
    pub or_replace: bool,
    /// The table whose definition is copied.
    pub like: Option<TableRef>,
    pub elements: Vec<Element>,
    pub options: Options,
    /// For `CREATE TABLE … SELECT`, the INSERT that fills the table.
    pub query: Option<Arc<Parsed>>,
}

/// One entry in the parentheses of CREATE TABLE, or after an ADD of ALTER TABLE.
#[derive(Debug, Clone)]
pub enum Element {
    Column(Box<ColumnSyntax>),
    Key(Key),
    Foreign { columns: Vec<String>, index: Option<String>, reference: Reference },
    Check(CheckSyntax),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    Primary,
    Unique,
    Plain,
    Fulltext,
    Spatial,
}

#[derive(Debug, Clone)]
pub struct Key {
    pub kind: KeyKind,
    pub name: Option<String>,
    pub if_not_exists: bool,
    pub parts: Vec<KeyPart>,
    pub parser: fulltext::Parser,
    pub comment: String,
}

#[derive(Debug, Clone)]
pub struct KeyPart {
    /// Empty for an expression.
    pub column: String,
    pub expression: Option<Expression>,
    /// Number of leading characters in the key; 0 means the whole value.
    pub prefix: u32,
    pub desc: bool,
}

/// The `REFERENCES` clause of a foreign key, with the constraint's name.
#[derive(Debug, Clone)]
pub struct Reference {
    pub name: Option<String>,
    pub parent: TableRef,
    pub columns: Vec<String>,
    pub on_delete: Referential,
    pub on_update: Referential,
}

#[derive(Debug, Clone)]
pub struct CheckSyntax {
    pub name: Option<String>,
    pub condition: Expression,
}

/// Table options that have an effect.
#[derive(Debug, Default, Clone)]
pub struct Options {
    /// Lowest id to assign; 0 means that the option is not given.
    pub ids_from: i64,
    pub comment: Option<String>,
    pub declared: Declared,
    pub engine: Option<String>,
    /// The options of storage, each with its value. Only backups and `plait risks` learn of them.
    pub physical: Vec<(&'static str, String)>,
}

/// Options about pages, files and statistics. Plait has none of these, and they change no result.
const PHYSICAL: &[&str] = &[
    "ROW_FORMAT",
    "KEY_BLOCK_SIZE",
    "STATS_PERSISTENT",
    "STATS_AUTO_RECALC",
    "STATS_SAMPLE_PAGES",
    "MAX_ROWS",
    "MIN_ROWS",
    "AVG_ROW_LENGTH",
    "PACK_KEYS",
    "CHECKSUM",
    "TABLE_CHECKSUM",
    "DELAY_KEY_WRITE",
    "PAGE_CHECKSUM",
    "TRANSACTIONAL",
    "COMPRESSION",
    "AUTOEXTEND_SIZE",
];

const MISSING_OPTIONS: &[&str] = &[
    "DATA DIRECTORY",
    "INDEX DIRECTORY",
    "TABLESPACE",
    "UNION",
    "CONNECTION",
    "INSERT_METHOD",
    "SEQUENCE",
    "PASSWORD",
];

/// Reads what follows the word TABLE.
pub fn create_table(p: &mut Parser<'_>, source: &Source) -> Result<CreateTable, Error> {
    let if_not_exists = p.eat("IF NOT EXISTS");
    if !p.sign_at(1, '.') {
        super::reserved::admit_next_name(p)?;
    }
    let (name, elements, options) = (p.table()?, Vec::new(), Options::default());
    let mut it = CreateTable {
        name,
        temporary: false,
        if_not_exists,
        or_replace: false,
        like: None,
        elements,
        options,
        query: None,
    };
    let enclosed = !at_query(p) && p.eat_sign('(');
    if p.eat("LIKE") {
        it.like = Some(p.table()?);
    } else if enclosed && !p.sign_at(0, ')') {
        it.elements = p.list(element)?;
    }
    if enclosed {
        p.want_sign(')')?;
    }
    if it.like.is_some() {
        return Ok(it);
    }
    while it.options.eat(p)? {
        p.eat_sign(',');
    }
    let duplicates = p.eat_one(&["IGNORE", "REPLACE"]);
    if p.eat("AS") || duplicates.is_some() || at_query(p) {
        if !at_query(p) {
            return Err(p.unexpected("a query"));
        }
        let (ignore, replace) = (duplicates == Some("IGNORE"), duplicates == Some("REPLACE"));
        it.query = Some(Parsed::new(filling(it.name.clone(), Tokens::rest_of(p, source), ignore, replace)?));
    }
    Ok(it)
}

/// Returns whether a query comes next, possibly in parentheses.
fn at_query(p: &Parser<'_>) -> bool {
    let open = (0..64).take_while(|ahead| p.sign_at(*ahead, '(')).count();
    let first = p.word_at(open).unwrap_or_default();
    ["SELECT", "WITH", "VALUES", "TABLE"].iter().any(|word| word.eq_ignore_ascii_case(first))
}

impl Options {
    pub fn has_engine(&self, names: &[&str]) -> bool {
        self.engine.as_ref().is_some_and(|engine| names.iter().any(|name| name.eq_ignore_ascii_case(engine)))
    }

    /// The value of an option of storage, in upper case.
    pub fn physical(&self, name: &str) -> Option<String> {
        self.physical.iter().rfind(|(own, _)| *own == name).map(|(_, value)| value.to_ascii_uppercase())
    }

    /// Takes one option; false if none comes next.
    pub fn eat(&mut self, p: &mut Parser<'_>) -> Result<bool, Error> {
        if p.eat("DEFAULT") {
            return if self.declared.eat(p)? { Ok(true) } else { Err(p.unexpected("CHARSET or COLLATE")) };
        }
        if p.at("PARTITION BY") {
            return unsupported("PARTITION BY");
        }
        if p.at("WITH SYSTEM VERSIONING") {
            return unsupported("SYSTEM VERSIONING");
        }
        if let Some(name) = p.eat_one(MISSING_OPTIONS) {
            return unsupported(format!("the table option {name}"));
        }
        let known = p.eat_one(&["ENGINE", "COMMENT", "AUTO_INCREMENT", "ENCRYPTION"]);
        let Some(name) = known.or_else(|| p.eat_one(PHYSICAL)) else { return self.declared.eat(p) };
        p.eat_sign('=');
        match name {
            "ENGINE" => self.engine = Some(p.name_or_text()?),
            "COMMENT" => self.comment = Some(p.text()?),
            "AUTO_INCREMENT" => {
                let first = p.number()?;
                self.ids_from =
                    i64::try_from(first).or_else(|_| unsupported(format!("AUTO_INCREMENT={first}")))?;
            }
            "ENCRYPTION" => no_encryption(p)?,
            _ if p.at_name() || p.at_text() => self.physical.push((name, p.name_or_text()?)),
            _ => self.physical.push((name, p.number()?.to_string())),
        }
        Ok(true)
    }
}

/// Reads the value of the option ENCRYPTION, and refuses any but 'N'.
pub fn no_encryption(p: &mut Parser<'_>) -> Result<(), Error> {
    if p.text()?.eq_ignore_ascii_case("N") { Ok(()) } else { unsupported("ENCRYPTION") }
}

/// Words that begin a key or a constraint, and not a column.
const CONSTRAINTS: &[&str] =
    &["PRIMARY", "UNIQUE", "FOREIGN", "CHECK", "KEY", "INDEX", "FULLTEXT", "SPATIAL"];

pub fn at_constraint(p: &Parser<'_>) -> bool {
    p.at("CONSTRAINT") || CONSTRAINTS.iter().any(|word| p.at(word))
}

pub fn element(p: &mut Parser<'_>) -> Result<Element, Error> {
    if p.at("PERIOD FOR") {
        return unsupported("PERIOD FOR");
    }
    if !at_constraint(p) {
        return Ok(Element::Column(Box::new(column(p)?)));
    }
    let named = p.eat("CONSTRAINT") && !at_constraint(p);
    let name = if named { Some(p.name()?) } else { None };
    if p.eat("CHECK") {
        return check(p, name).map(Element::Check);
    }
    if p.eat("FOREIGN KEY") {
        let index = if p.at_name() { Some(p.name()?) } else { None };
        let columns = p.group(Cursor::name)?;
        return Ok(Element::Foreign { columns, index, reference: reference(p, name)? });
    }
    let kind = if p.eat("PRIMARY KEY") { KeyKind::Primary } else { key_kind(p)? };
    if p.eat_one(&["KEY", "INDEX"]).is_none() && kind == KeyKind::Plain {
        return Err(p.unexpected("a key or a constraint"));
    }
    let mut key = key_head(p, kind)?;
    key.name = key.name.or(name);
    key_tail(p, &mut key)?;
    Ok(Element::Key(key))
}

pub fn key_kind(p: &mut Parser<'_>) -> Result<KeyKind, Error> {
    match p.eat_one(&["UNIQUE", "FULLTEXT", "SPATIAL"]) {
        None => Ok(KeyKind::Plain),
        Some("UNIQUE") => Ok(KeyKind::Unique),
        Some("FULLTEXT") => Ok(KeyKind::Fulltext),
        Some(_) => Ok(KeyKind::Spatial),
    }
}

/// The part of a key before its columns, or before the ON of CREATE INDEX.
pub fn key_head(p: &mut Parser<'_>, kind: KeyKind) -> Result<Key, Error> {
    let if_not_exists = p.eat("IF NOT EXISTS");
    let name = if p.at_name() && !p.at("USING") && !p.at("ON") { Some(p.name()?) } else { None };
    algorithm(p);
    Ok(Key {
        kind,
        name,
        if_not_exists,
        parts: Vec::new(),
        parser: fulltext::Parser::Words,
        comment: String::new(),
    })
}

/// Takes the algorithm of a key. As in InnoDB, every key is a tree.
fn algorithm(p: &mut Parser<'_>) -> bool {
    p.eat_one(&["USING BTREE", "USING HASH", "TYPE BTREE", "TYPE HASH"]).is_some()
}

/// The columns and options of a key.
pub fn key_tail(p: &mut Parser<'_>, key: &mut Key) -> Result<(), Error> {
    key.parts = p.group(key_part)?;
    loop {
        if p.eat("COMMENT") {
            key.comment = p.text()?;
        } else if p.eat("KEY_BLOCK_SIZE") {
            p.eat_sign('=');
            p.number()?;
        } else if key.kind == KeyKind::Fulltext && p.eat("WITH PARSER") {
            let name = p.name()?;
            if !name.eq_ignore_ascii_case("ngram") {
                return Err(refuse(1128, "HY000", format!("Function '{name}' is not defined")));
            }
            key.parser = fulltext::Parser::Ngrams;
        } else if let Some(what) = p.eat_one(&["INVISIBLE", "IGNORED"]) {
            return unsupported(format!("the key option {what}"));
        } else if !algorithm(p) && p.eat_one(&["VISIBLE", "NOT IGNORED"]).is_none() {
            return Ok(());
        }
    }
}

fn key_part(p: &mut Parser<'_>) -> Result<KeyPart, Error> {
    if p.sign_at(0, '(') {
        let expression = Some(enclosed(p)?);
        return Ok(KeyPart {
            column: String::new(),
            expression,
            prefix: 0,
            desc: p.eat_one(&["ASC", "DESC"]) == Some("DESC"),
        });
    }
    let (column, mut prefix) = (p.name()?, 0);
    if p.eat_sign('(') {
        prefix = u32::try_from(p.number()?).unwrap_or(u32::MAX);
        if prefix == 0 {
            return Err(refuse(1391, "HY000", format!("Key part '{column}' length cannot be 0")));
        }
        p.want_sign(')')?;
    }
    Ok(KeyPart { column, expression: None, prefix, desc: p.eat_one(&["ASC", "DESC"]) == Some("DESC") })
}

/// Reads what follows the word CHECK.
pub fn check(p: &mut Parser<'_>, name: Option<String>) -> Result<CheckSyntax, Error> {
    let condition = enclosed(p)?;
    if p.eat_one(&["ENFORCED", "NOT ENFORCED"]) == Some("NOT ENFORCED") {
        return unsupported("NOT ENFORCED");
    }
    Ok(CheckSyntax { name, condition })
}

pub fn reference(p: &mut Parser<'_>, name: Option<String>) -> Result<Reference, Error> {
    p.want("REFERENCES")?;
    let parent = p.table()?;
    let columns = if p.sign_at(0, '(') { p.group(Cursor::name)? } else { Vec::new() };
    let mut it = Reference {
        name,
        parent,
        columns,
        on_delete: Referential::NoAction,
        on_update: Referential::NoAction,
    };
    if p.eat_one(&["MATCH SIMPLE", "MATCH FULL", "MATCH PARTIAL"]).is_some_and(|how| how != "MATCH SIMPLE") {
        return unsupported("MATCH FULL and MATCH PARTIAL");
    }
    while let Some(when) = p.eat_one(&["ON DELETE", "ON UPDATE"]) {
        let action = match p.eat_one(&["CASCADE", "RESTRICT", "SET NULL", "NO ACTION", "SET DEFAULT"]) {
            Some("CASCADE") => Referential::Cascade,
            Some("RESTRICT") => Referential::Restrict,
            Some("SET NULL") => Referential::SetNull,
            Some("NO ACTION") => Referential::NoAction,
            // InnoDB refuses SET DEFAULT too.
            Some(_) => return Err(refuse(1215, "HY000", "Cannot add foreign key constraint: SET DEFAULT")),
            None => return Err(p.unexpected("CASCADE, RESTRICT, SET NULL or NO ACTION")),
        };
        *(if when == "ON DELETE" { &mut it.on_delete } else { &mut it.on_update }) = action;
    }
    if p.at("DEFERRABLE") || p.at("NOT DEFERRABLE") {
        return unsupported("DEFERRABLE foreign keys");
    }
    Ok(it)
}
