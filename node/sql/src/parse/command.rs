//! Commands: the statements that define, show or set something, as opposed to those that read and write rows.
//!
//! Their grammar is recursive descent over the tokens ([`Cursor`]), into the small types of this folder. The parser
//! library reads only the expressions inside them.

use crate::parse::alter::{AlterTable, alter_table, create_index, drop_index};
use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::event::{self, EventStatement};
use crate::parse::expression::{Expression, expression};
use crate::parse::name::{Account, TableRef};
use crate::parse::set::{self, Setting, Transaction};
use crate::parse::show::{self, Filter, Subject, Upkeep};
use crate::parse::stored::{self, CreateRoutine, CreateTrigger, CreateView, IfExists, Traits};
use crate::parse::table::{CreateTable, create_table, no_encryption};
use crate::parse::text::{Source, Tokens};
use crate::parse::types::Declared;
use crate::parse::users::{self, UserStatement};
use plait_store::Error;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

#[derive(Debug)]
// A session has one command at a time, so the size of the enum does not matter.
#[allow(clippy::large_enum_variant)]
pub enum Command {
    Define(Definition),
    /// Drops tables, or views.
    Drop {
        tables: Vec<TableRef>,
        if_exists: bool,
        temporary: bool,
        views: bool,
    },
    Show(Subject, Filter),
    Upkeep(Upkeep, Vec<TableRef>),
    Flush {
        locks: bool,
    },
    Event(EventStatement),
    Kill {
        target: Expression,
        is_query: bool,
    },
    Set(Vec<Setting>),
    Transaction(Transaction),
    Use(String),
}

/// A statement that changes the catalogue with one operation.
#[derive(Debug)]
pub enum Definition {
    CreateTable(CreateTable),
    AlterTable(AlterTable),
    Truncate(TableRef),
    /// The work of OPTIMIZE TABLE for one table.
    Optimize(TableRef),
    /// Old and new names.
    Rename(Vec<(TableRef, TableRef)>),
    CreateView(CreateView),
    CreateTrigger(CreateTrigger),
    DropTrigger {
        name: TableRef,
        if_exists: bool,
    },
    CreateRoutine(CreateRoutine),
    AlterRoutine {
        name: TableRef,
        function: bool,
        traits: Traits,
    },
    DropRoutine {
        name: TableRef,
        function: bool,
        if_exists: bool,
    },
    CreateDatabase {
        name: String,
        if_exists: IfExists,
        declared: Declared,
    },
    /// `None` is the selected database.
    AlterDatabase {
        name: Option<String>,
        declared: Declared,
    },
    DropDatabase {
        name: String,
        if_exists: bool,
    },
    Users(UserStatement),
}

const FIRST_WORDS: &[&str] = &[
    "GRANT",
    "REVOKE",
    "SET",
    "SHOW",
    "BEGIN",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT",
    "RELEASE",
    "CREATE",
    "ALTER",
    "DROP",
    "RENAME",
    "TRUNCATE",
    "USE",
    "ANALYZE",
    "CHECK",
    "CHECKSUM",
    "OPTIMIZE",
    "REPAIR",
    "FLUSH",
    "KILL",
];

/// Returns whether [`parse`] reads this statement.
pub fn is_command(tokens: &Tokens) -> bool {
    if ["DESCRIBE", "DESC", "EXPLAIN"].iter().any(|word| tokens.is(0, word)) {
        let statements = ["SELECT", "INSERT", "REPLACE", "UPDATE", "DELETE", "WITH", "TABLE", "VALUES"];
        let manners = ["ANALYZE", "FORMAT", "EXTENDED", "PARTITIONS", "FOR"];
        return tokens.name(1).is_some() && !statements.iter().chain(&manners).any(|word| tokens.is(1, word));
    }
    let listed = FIRST_WORDS.iter().any(|word| tokens.is(0, word));
    let elsewhere = tokens.begins(&["DROP", "PREPARE"]) || tokens.sets_only_user_variables();
    listed && !elsewhere || tokens.begins(&["START", "TRANSACTION"])
}

pub fn parse(mut tokens: Tokens) -> Result<Command, Error> {
    let (source, mut p) = (tokens.source(), tokens.parser()?);
    let command = command(&mut p, &source)?;
    p.end().map(|()| command)
}

fn command(p: &mut Parser<'_>, source: &Source) -> Result<Command, Error> {
    if let Some(statement) = users::statement(p)? {
        return Ok(Command::Define(Definition::Users(statement)));
    }
    if let Some(statement) = event::statement(p, source)? {
        return Ok(Command::Event(statement));
    }
    if p.eat("KILL") {
        return kill(p).map(|(target, is_query)| Command::Kill { target, is_query });
    }
    if p.eat("SET") {
        return set::set(p).map(Command::Set);
    }
    if let Some(word) = p.eat_one(&["SHOW", "DESCRIBE", "DESC", "EXPLAIN"]) {
        let (subject, filter) = if word == "SHOW" { show::show(p)? } else { show::describe(p)? };
        return Ok(Command::Show(subject, filter));
    }
    if let Some(word) = p.eat_one(&["ANALYZE", "CHECK", "CHECKSUM", "OPTIMIZE", "REPAIR"]) {
        return show::upkeep(p, word).map(|(what, tables)| Command::Upkeep(what, tables));
    }
    match p.eat_one(&["CREATE", "ALTER", "DROP", "RENAME", "TRUNCATE", "USE", "FLUSH"]) {
        Some("CREATE") => create(p, source).map(Command::Define),
        Some("ALTER") => alter(p).map(Command::Define),
        Some("DROP") => drop(p),
        Some("RENAME") => rename(p).map(Command::Define),
        Some("TRUNCATE") => {
            p.eat("TABLE");
            Ok(Command::Define(Definition::Truncate(p.table()?)))
        }
        Some("USE") => p.name().map(Command::Use),
        Some(_) => show::flush(p).map(|locks| Command::Flush { locks }),
        None => set::transaction(p).map(Command::Transaction),
    }
}

/// Reads what follows the word KILL: the connection, and whether only its statement is meant.
pub fn kill(p: &mut Parser<'_>) -> Result<(Expression, bool), Error> {
    p.eat_one(&["HARD", "SOFT"]);
    let is_query = p.eat_one(&["CONNECTION", "QUERY"]) == Some("QUERY");
    // Alone, such a word is a routine's variable.
    if !matches!(p.peek_nth_token(1).token, Token::EOF | Token::SemiColon)
        && let Some(what) = p.eat_one(&["ID", "USER"])
    {
        return unsupported(format!("KILL by {what}"));
    }
    Ok((expression(p)?, is_query))
}

/// The error for an object that Plait does not have, or for a word that names no object.
fn no_such_object<T>(p: &mut Parser<'_>, verb: &str) -> Result<T, Error> {
    let missing =
        ["SEQUENCE", "ROLE", "USER", "SERVER", "TABLESPACE", "LOGFILE", "PACKAGE", "AGGREGATE", "INSTANCE"];
    match p.eat_one(&missing) {
        Some(what) => unsupported(format!("{verb} {what}")),
        None => Err(p.unexpected(&format!("what to {}", verb.to_lowercase()))),
    }
}

/// Takes ALGORITHM, DEFINER and SQL SECURITY, and returns the definer, and true for INVOKER. `None` is the current user.
pub(super) fn definer(p: &mut Parser<'_>) -> Result<(Option<Account>, bool), Error> {
    if p.eat("ALGORITHM") {
        p.want_sign('=')?;
        p.name()?;
    }
    let definer = if p.eat("DEFINER") { p.want_sign('=').and_then(|()| p.account())? } else { None };
    Ok((definer, !p.eat("SQL SECURITY DEFINER") && p.eat("SQL SECURITY INVOKER")))
}

fn create(p: &mut Parser<'_>, source: &Source) -> Result<Definition, Error> {
    let or_replace = p.eat("OR REPLACE");
    if let Some(words) = p.eat_one(&["TABLE", "TEMPORARY TABLE"]) {
        let (temporary, table) = (words != "TABLE", create_table(p, source)?);
        return Ok(Definition::CreateTable(CreateTable { temporary, or_replace, ..table }));
    }
    if ["INDEX", "UNIQUE", "FULLTEXT", "SPATIAL"].iter().any(|word| p.at(word)) {
        return if or_replace {
            unsupported("CREATE OR REPLACE INDEX")
        } else {
            create_index(p).map(Definition::AlterTable)
        };
    }
    if p.eat_one(&["DATABASE", "SCHEMA"]).is_some() {
        let (if_exists, name) = (IfExists::read(p, or_replace)?, p.name()?);
        return Ok(Definition::CreateDatabase { name, if_exists, declared: database_options(p)? });
    }
    let (definer, invoker) = definer(p)?;
    match p.eat_one(&["VIEW", "TRIGGER", "PROCEDURE", "FUNCTION"]) {
        Some("VIEW") => stored::view(p, or_replace, (definer, invoker)).map(Definition::CreateView),
        Some("TRIGGER") => stored::trigger(p, source, or_replace, definer).map(Definition::CreateTrigger),
        Some(word) => stored::routine(p, source, (word == "FUNCTION", or_replace), definer)
            .map(Definition::CreateRoutine),
        None => no_such_object(p, "CREATE"),
    }
}

fn database_options(p: &mut Parser<'_>) -> Result<Declared, Error> {
    let mut declared = Declared::default();
    while !p.at_end() {
        p.eat("DEFAULT");
        if p.eat("ENCRYPTION") {
            p.eat_sign('=');
            no_encryption(p)?;
        } else if let Some(what) = p.eat_one(&["COMMENT", "READ ONLY", "UPGRADE"]) {
            return unsupported(format!("the database option {what}"));
        } else if !declared.eat(p)? {
            return Err(p.unexpected("CHARACTER SET or COLLATE"));
        }
    }
    Ok(declared)
}

fn alter(p: &mut Parser<'_>) -> Result<Definition, Error> {
    if p.eat_one(&["TABLE", "ONLINE TABLE"]).is_some() {
        return alter_table(p).map(Definition::AlterTable);
    }
    if p.at("IGNORE") {
        return unsupported("ALTER IGNORE TABLE");
    }
    if p.eat_one(&["DATABASE", "SCHEMA"]).is_some() {
        let unnamed = ["DEFAULT", "CHARACTER", "CHARSET", "COLLATE"].iter().any(|word| p.at(word));
        let name = if unnamed { None } else { Some(p.name()?) };
        return Ok(Definition::AlterDatabase { name, declared: database_options(p)? });
    }
    if let Some(word) = p.eat_one(&["PROCEDURE", "FUNCTION"]) {
        let (name, function) = (p.table()?, word == "FUNCTION");
        return Ok(Definition::AlterRoutine { name, function, traits: stored::traits(p)? });
    }
    let owner = definer(p)?;
    if !p.eat("VIEW") {
        return no_such_object(p, "ALTER");
    }
    Ok(Definition::CreateView(CreateView { must_exist: true, ..stored::view(p, true, owner)? }))
}

fn drop(p: &mut Parser<'_>) -> Result<Command, Error> {
    let temporary = p.eat("TEMPORARY");
    if let Some(word) =
        p.eat_one(&["TABLE", "TABLES"]).or_else(|| p.eat_one(&["VIEW"]).filter(|_| !temporary))
    {
        let (if_exists, tables) = (p.eat("IF EXISTS"), p.list(Cursor::table)?);
        p.eat_one(&["RESTRICT", "CASCADE"]);
        return Ok(Command::Drop { tables, if_exists, temporary, views: word == "VIEW" });
    }
    let objects = ["INDEX", "DATABASE", "SCHEMA", "TRIGGER", "PROCEDURE", "FUNCTION"];
    let Some(word) = p.eat_one(&objects).filter(|_| !temporary) else { return no_such_object(p, "DROP") };
    if word == "INDEX" {
        return drop_index(p).map(|alter| Command::Define(Definition::AlterTable(alter)));
    }
    let if_exists = p.eat("IF EXISTS");
    Ok(Command::Define(match word {
        "DATABASE" | "SCHEMA" => Definition::DropDatabase { name: p.name()?, if_exists },
        "TRIGGER" => Definition::DropTrigger { name: p.table()?, if_exists },
        _ => Definition::DropRoutine { name: p.table()?, function: word == "FUNCTION", if_exists },
    }))
}

fn rename(p: &mut Parser<'_>) -> Result<Definition, Error> {
    if p.eat_one(&["TABLE", "TABLES"]).is_none() {
        return no_such_object(p, "RENAME");
    }
    let pair = |p: &mut Parser<'_>| {
        let old = p.table()?;
        p.want("TO")?;
        Ok((old, p.table()?))
    };
    p.list(pair).map(Definition::Rename)
}
