//! The grammar of the heads of views, triggers, procedures and functions. Their queries and bodies are kept as text.

use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::expression::{QueryText, query_text};
use crate::parse::name::{Account, TableRef};
use crate::parse::text::Source;
use crate::parse::types::{Type, written_type};
use plait_store::{Error, Event};
use sqlparser::parser::Parser;

/// What a CREATE statement does if its object exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfExists {
    Fail,
    Keep,
    Replace,
}

impl IfExists {
    /// Takes an optional `IF NOT EXISTS`.
    pub fn read(p: &mut Parser<'_>, or_replace: bool) -> Result<IfExists, Error> {
        match (or_replace, p.eat("IF NOT EXISTS")) {
            (false, false) => Ok(IfExists::Fail),
            (false, true) => Ok(IfExists::Keep),
            (true, false) => Ok(IfExists::Replace),
            (true, true) => {
                Err(crate::ddl::refuse(1221, "HY000", "Incorrect usage of OR REPLACE and IF NOT EXISTS"))
            }
        }
    }
}

#[derive(Debug)]
pub struct CreateView {
    pub name: TableRef,
    pub if_exists: IfExists,
    /// True for ALTER VIEW.
    pub must_exist: bool,
    pub definer: Option<Account>,
    /// True for `SQL SECURITY INVOKER`.
    pub invoker: bool,
    pub columns: Vec<String>,
    pub query: QueryText,
}

#[derive(Debug)]
pub struct CreateTrigger {
    pub name: TableRef,
    pub if_exists: IfExists,
    pub definer: Option<Account>,
    pub before: bool,
    pub event: Event,
    pub table: TableRef,
    /// The trigger next to which this one runs, and true if this one runs first.
    pub beside: Option<(String, bool)>,
    pub body: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    In,
    Out,
    InOut,
}

#[derive(Debug)]
pub struct CreateRoutine {
    pub name: TableRef,
    pub if_exists: IfExists,
    pub definer: Option<Account>,
    /// The name of a parameter is in its type's column.
    pub params: Vec<(Direction, Type)>,
    /// `None` for a procedure.
    pub returns: Option<Type>,
    pub traits: Traits,
    pub body: String,
}

/// The characteristics of a routine; `None` where the statement says nothing.
#[derive(Debug, Default)]
pub struct Traits {
    pub comment: Option<String>,
    pub deterministic: Option<bool>,
    pub access: Option<&'static str>,
    /// True for `SQL SECURITY INVOKER`.
    pub invoker: Option<bool>,
}

/// Reads what follows the word VIEW.
pub fn view(
    p: &mut Parser<'_>,
    or_replace: bool,
    (definer, invoker): (Option<Account>, bool),
) -> Result<CreateView, Error> {
    let (if_exists, name) = (IfExists::read(p, or_replace)?, p.table()?);
    let columns = if p.sign_at(0, '(') { p.group(Cursor::name)? } else { Vec::new() };
    p.want("AS")?;
    let query = query_text(p);
    if !p.at_end() {
        return unsupported("WITH CHECK OPTION");
    }
    Ok(CreateView { name, if_exists, must_exist: false, definer, invoker, columns, query })
}

/// Reads what follows the word TRIGGER.
pub fn trigger(
    p: &mut Parser<'_>,
    source: &Source,
    or_replace: bool,
    definer: Option<Account>,
) -> Result<CreateTrigger, Error> {
    let (if_exists, name) = (IfExists::read(p, or_replace)?, p.table()?);
    let before = p.eat_one(&["BEFORE", "AFTER"]).ok_or_else(|| p.unexpected("BEFORE or AFTER"))? == "BEFORE";
    let event = match p.eat_one(&["INSERT", "UPDATE", "DELETE"]) {
        Some("INSERT") => Event::Insert,
        Some("UPDATE") => Event::Update,
        Some(_) => Event::Delete,
        None => return Err(p.unexpected("INSERT, UPDATE or DELETE")),
    };
    p.want("ON")?;
    let table = p.table()?;
    p.want("FOR EACH ROW")?;
    let beside = match p.eat_one(&["FOLLOWS", "PRECEDES"]) {
        Some(word) => Some((p.name_or_text()?, word == "PRECEDES")),
        None => None,
    };
    Ok(CreateTrigger { name, if_exists, definer, before, event, table, beside, body: body(p, source)? })
}

/// Reads what follows the word PROCEDURE or FUNCTION.
pub fn routine(
    p: &mut Parser<'_>,
    source: &Source,
    (function, or_replace): (bool, bool),
    definer: Option<Account>,
) -> Result<CreateRoutine, Error> {
    let (if_exists, name) = (IfExists::read(p, or_replace)?, p.table()?);
    if p.at("RETURNS") {
        return unsupported("loadable functions");
    }
    p.want_sign('(')?;
    let params = if p.sign_at(0, ')') { Vec::new() } else { p.list(|p| param(p, function))? };
    p.want_sign(')')?;
    let returns = if function { Some(p.want("RETURNS").and_then(|()| written_type(p))?) } else { None };
    let traits = traits(p)?;
    Ok(CreateRoutine { name, if_exists, definer, params, returns, traits, body: body(p, source)? })
}

fn param(p: &mut Parser<'_>, function: bool) -> Result<(Direction, Type), Error> {
    let direction = match if function { None } else { p.eat_one(&["INOUT", "IN", "OUT"]) } {
        Some("INOUT") => Direction::InOut,
        Some("OUT") => Direction::Out,
        _ => Direction::In,
    };
    let name = p.name()?;
    let mut written = written_type(p)?;
    written.column.name = name;
    Ok((direction, written))
}

/// How a routine says that it uses data. The first is the default.
pub const ACCESS: [&str; 4] = ["CONTAINS SQL", "NO SQL", "READS SQL DATA", "MODIFIES SQL DATA"];

pub fn traits(p: &mut Parser<'_>) -> Result<Traits, Error> {
    let mut traits = Traits::default();
    loop {
        if p.eat("COMMENT") {
            traits.comment = Some(p.text()?);
        } else if let Some(words) = p.eat_one(&["DETERMINISTIC", "NOT DETERMINISTIC"]) {
            traits.deterministic = Some(words == "DETERMINISTIC");
        } else if let Some(words) = p.eat_one(&ACCESS) {
            traits.access = Some(words);
        } else if let Some(words) = p.eat_one(&["SQL SECURITY INVOKER", "SQL SECURITY DEFINER"]) {
            traits.invoker = Some(words.ends_with("INVOKER"));
        } else if !p.eat("LANGUAGE SQL") {
            return Ok(traits);
        }
    }
}

/// Takes the rest of the statement, as it was written.
fn body(p: &mut Parser<'_>, source: &Source) -> Result<String, Error> {
    if p.at_end() {
        return Err(p.unexpected("a statement"));
    }
    let mut span = p.next_token().span;
    while !p.at_end() {
        span.end = p.next_token().span.end;
    }
    Ok(source.between(span.start, span.end).to_owned())
}
