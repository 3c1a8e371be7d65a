//! The grammar of SHOW and DESCRIBE, and of the statements that maintain tables.

use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::expression::{Expression, expression};
use crate::parse::name::{Account, TableRef};
use plait_store::Error;
use sqlparser::parser::Parser;

/// Selects the rows of a SHOW statement.
#[derive(Debug, Default)]
pub enum Filter {
    #[default]
    All,
    /// Rows whose name matches a pattern.
    Like(String),
    Where(Expression),
    Limit {
        skip: u64,
        count: u64,
    },
}

/// A subject of SHOW that needs no snapshot, so that a node which is cut off can answer.
#[derive(Debug)]
pub enum OfNode {
    Variables {
        global: bool,
    },
    Status {
        global: bool,
    },
    Warnings {
        errors: bool,
    },
    WarningCount {
        errors: bool,
    },
    Engines,
    Collations,
    Charsets,
    Processes {
        full: bool,
    },
    Privileges,
    /// A list of things that Plait does not have; holds its columns.
    Empty(&'static [&'static str]),
}

/// A subject of SHOW that is read from the catalogue. A database that is `None` is the selected one.
#[derive(Debug)]
pub enum OfCatalogue {
    Databases,
    Tables {
        database: Option<String>,
        full: bool,
    },
    TableStatus(Option<String>),
    Triggers(Option<String>),
    Routines {
        function: bool,
    },
    Columns {
        table: TableRef,
        full: bool,
    },
    Index(TableRef),
    /// If `view` is set, the name must refer to a view.
    CreateTable {
        table: TableRef,
        view: bool,
    },
    CreateDatabase {
        name: String,
        if_not_exists: bool,
    },
    CreateTrigger(TableRef),
    CreateRoutine {
        name: TableRef,
        function: bool,
    },
    /// `None` is the session's own account.
    Grants(Option<Account>),
    EngineStatus,
    CreateUser(Option<Account>),
    /// No statement asks for this; see [`Request::Account`](crate::Request::Account).
    Login {
        user: String,
        address: String,
    },
}

#[derive(Debug)]
pub enum Subject {
    Node(OfNode),
    Catalogue(OfCatalogue),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Upkeep {
    Analyze,
    Check,
    Checksum,
    Optimize,
    Repair,
}

const EVENTS: &[&str] = &[
    "Db",
    "Name",
    "Definer",
    "Time zone",
    "Type",
    "Execute at",
    "Interval value",
    "Interval field",
    "Starts",
    "Ends",
    "Status",
    "Originator",
    "character_set_client",
    "collation_connection",
    "Database Collation",
];
/// The first columns of MySQL's replica status. No Plait node is a replica in MySQL's sense.
const REPLICAS: &[&str] = &["Slave_IO_State", "Master_Host", "Master_User", "Master_Port"];

/// Reads what follows the word SHOW.
pub fn show(p: &mut Parser<'_>) -> Result<(Subject, Filter), Error> {
    let full = p.eat("FULL");
    let subject = match of_node(p, full)? {
        Some(subject) => Subject::Node(subject),
        None => Subject::Catalogue(of_catalogue(p, full)?),
    };
    let filter = match p.eat_one(&["LIKE", "WHERE", "LIMIT"]) {
        None => Filter::All,
        Some("LIKE") => Filter::Like(p.text()?),
        Some("WHERE") => Filter::Where(expression(p)?),
        Some(_) => match (p.number()?, p.eat_sign(',')) {
            (skip, true) => Filter::Limit { skip, count: p.number()? },
            (count, false) => Filter::Limit { skip: if p.eat("OFFSET") { p.number()? } else { 0 }, count },
        },
    };
    Ok((subject, filter))
}

fn of_node(p: &mut Parser<'_>, full: bool) -> Result<Option<OfNode>, Error> {
    let scope = p.eat_one(&["GLOBAL", "SESSION", "LOCAL"]);
    Ok(Some(if p.eat("VARIABLES") {
        OfNode::Variables { global: scope == Some("GLOBAL") }
    } else if p.eat("STATUS") {
        OfNode::Status { global: scope == Some("GLOBAL") }
    } else if scope.is_some() {
        return Err(p.unexpected("VARIABLES or STATUS"));
    } else if let Some(word) = p.eat_one(&["WARNINGS", "ERRORS"]) {
        OfNode::Warnings { errors: word == "ERRORS" }
    } else if p.eat("COUNT") {
        "(*)".chars().try_for_each(|sign| p.want_sign(sign))?;
        let word = p.eat_one(&["WARNINGS", "ERRORS"]).ok_or_else(|| p.unexpected("WARNINGS or ERRORS"))?;
        OfNode::WarningCount { errors: word == "ERRORS" }
    } else if p.eat_one(&["ENGINES", "STORAGE ENGINES"]).is_some() {
        OfNode::Engines
    } else if p.eat("COLLATION") {
        OfNode::Collations
    } else if p.eat_one(&["CHARACTER SET", "CHAR SET", "CHARSET"]).is_some() {
        OfNode::Charsets
    } else if p.eat("PROCESSLIST") {
        OfNode::Processes { full }
    } else if p.eat("PRIVILEGES") {
        OfNode::Privileges
    } else if p.eat_one(&["MASTER STATUS", "BINARY LOG STATUS", "BINLOG STATUS"]).is_some() {
        OfNode::Empty(&["File", "#Position", "Binlog_Do_DB", "Binlog_Ignore_DB", "Executed_Gtid_Set"])
    } else if p.eat_one(&["MASTER LOGS", "BINARY LOGS"]).is_some() {
        return Err(crate::ddl::refuse(1381, "HY000", "You are not using binary logging".to_owned()));
    } else if p.eat_one(&["SLAVE HOSTS", "REPLICAS"]).is_some() {
        OfNode::Empty(&["#Server_id", "Host", "#Port", "#Master_id", "Slave_UUID"])
    } else if p.eat("PLUGINS") {
        OfNode::Empty(&["Name", "Status", "Type", "Library", "License"])
    } else if p.eat("EVENTS") {
        database(p)?;
        OfNode::Empty(EVENTS)
    } else if p.eat_one(&["PACKAGE STATUS", "PACKAGE BODY STATUS"]).is_some() {
        OfNode::Empty(crate::show::stored::ROUTINES)
    } else if p
        .eat_one(&["SLAVE STATUS", "REPLICA STATUS", "ALL SLAVES STATUS", "ALL REPLICAS STATUS"])
        .is_some()
    {
        p.eat_one(&["NONBLOCKING", "NOLOCK"]);
        OfNode::Empty(REPLICAS)
    } else {
        return Ok(None);
    }))
}

/// An optional `FROM database`.
fn database(p: &mut Parser<'_>) -> Result<Option<String>, Error> {
    if p.eat_one(&["FROM", "IN"]).is_some() { p.name().map(Some) } else { Ok(None) }
}

/// `FROM table [FROM database]`.
fn table(p: &mut Parser<'_>) -> Result<TableRef, Error> {
    p.eat_one(&["FROM", "IN"]).ok_or_else(|| p.unexpected("FROM"))?;
    let mut table = p.table()?;
    table.database = database(p)?.or(table.database);
    Ok(table)
}

fn of_catalogue(p: &mut Parser<'_>, full: bool) -> Result<OfCatalogue, Error> {
    Ok(if p.eat_one(&["DATABASES", "SCHEMAS"]).is_some() {
        OfCatalogue::Databases
    } else if p.eat("TABLES") {
        OfCatalogue::Tables { database: database(p)?, full }
    } else if p.eat("TABLE STATUS") {
        OfCatalogue::TableStatus(database(p)?)
    } else if p.eat("TRIGGERS") {
        OfCatalogue::Triggers(database(p)?)
    } else if let Some(words) = p.eat_one(&["FUNCTION STATUS", "PROCEDURE STATUS"]) {
        OfCatalogue::Routines { function: words.starts_with('F') }
    } else if p.eat_one(&["COLUMNS", "FIELDS"]).is_some() {
        OfCatalogue::Columns { table: table(p)?, full }
    } else if p.eat_one(&["INDEX", "INDEXES", "KEYS"]).is_some() {
        OfCatalogue::Index(table(p)?)
    } else if let Some(words) = p.eat_one(&["CREATE TABLE", "CREATE VIEW"]) {
        OfCatalogue::CreateTable { table: p.table()?, view: words.ends_with("VIEW") }
    } else if p.eat_one(&["CREATE DATABASE", "CREATE SCHEMA"]).is_some() {
        OfCatalogue::CreateDatabase { if_not_exists: p.eat("IF NOT EXISTS"), name: p.name()? }
    } else if p.eat("CREATE TRIGGER") {
        OfCatalogue::CreateTrigger(p.table()?)
    } else if let Some(words) = p.eat_one(&["CREATE FUNCTION", "CREATE PROCEDURE"]) {
        OfCatalogue::CreateRoutine { name: p.table()?, function: words.ends_with("FUNCTION") }
    } else if p.eat_one(&["ENGINE INNODB STATUS", "INNODB STATUS"]).is_some() {
        OfCatalogue::EngineStatus
    } else if p.eat("CREATE USER") {
        OfCatalogue::CreateUser(p.account()?)
    } else if p.eat("GRANTS") {
        OfCatalogue::Grants(if p.eat("FOR") { p.account()? } else { None })
    } else if p.word_at(0).is_some() {
        let words: Vec<_> = (0..2).map_while(|ahead| p.word_at(ahead)).collect();
        return unsupported(format!("SHOW {}", words.join(" ").to_ascii_uppercase()));
    } else {
        return Err(p.unexpected("what to show"));
    })
}

/// Reads what follows the word DESCRIBE, if it describes a table.
pub fn describe(p: &mut Parser<'_>) -> Result<(Subject, Filter), Error> {
    let table = p.table()?;
    let filter = if p.at_end() { Filter::All } else { Filter::Like(p.name_or_text()?) };
    Ok((Subject::Catalogue(OfCatalogue::Columns { table, full: false }), filter))
}

/// Reads what follows ANALYZE, CHECK, CHECKSUM, OPTIMIZE or REPAIR.
pub fn upkeep(p: &mut Parser<'_>, first: &str) -> Result<(Upkeep, Vec<TableRef>), Error> {
    p.eat_one(&["NO_WRITE_TO_BINLOG", "LOCAL"]);
    if p.eat_one(&["TABLE", "TABLES"]).is_none() {
        return unsupported(format!("{first} of anything but tables"));
    }
    let tables = p.list(Cursor::table)?;
    if let Some(what) = p.eat_one(&["UPDATE HISTOGRAM", "DROP HISTOGRAM", "PERSISTENT FOR"]) {
        return unsupported(what);
    }
    while p.eat_one(&["QUICK", "FAST", "MEDIUM", "EXTENDED", "CHANGED", "FOR UPGRADE", "USE_FRM"]).is_some() {
    }
    let what = match first {
        "ANALYZE" => Upkeep::Analyze,
        "CHECK" => Upkeep::Check,
        "CHECKSUM" => Upkeep::Checksum,
        "OPTIMIZE" => Upkeep::Optimize,
        _ => Upkeep::Repair,
    };
    Ok((what, tables))
}

/// Reads what follows the word FLUSH. Accepts the caches and logs that Plait does not have, or that are never stale.
/// Returns whether all tables are to be locked.
pub fn flush(p: &mut Parser<'_>) -> Result<bool, Error> {
    p.eat_one(&["NO_WRITE_TO_BINLOG", "LOCAL"]);
    if p.eat_one(&["TABLES", "TABLE"]).is_some() {
        if p.eat("WITH READ LOCK") {
            return Ok(true);
        } else if p.at_name() && !p.at("WITH") && !p.at("FOR") {
            p.list(Cursor::table)?;
        }
        let locks = p.eat_one(&["WITH READ LOCK", "FOR EXPORT"]);
        return locks.map_or(Ok(false), |what| unsupported(format!("FLUSH TABLES {what} of single tables")));
    }
    let idle = ["PRIVILEGES", "HOSTS", "LOGS", "QUERY CACHE", "OPTIMIZER_COSTS", "USER_RESOURCES"];
    let one = |p: &mut Parser<'_>| {
        p.eat_one(&["BINARY", "ENGINE", "ERROR", "GENERAL", "RELAY", "SLOW"]);
        if p.eat_one(&idle).is_some() {
            Ok(())
        } else {
            unsupported(format!("FLUSH {}", p.name()?.to_uppercase()))
        }
    };
    p.list(one).map(|_| false)
}
