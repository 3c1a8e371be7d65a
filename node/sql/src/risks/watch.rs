//! Decides which events of a session are risks. The session calls these functions where the events occur.
//!
//! A `request` is the SQL of the running request. It is `None` where the risk belongs to a whole transaction.

use crate::local::Local;
use crate::parse::alter::Change;
use crate::parse::command::{Command, Definition};
use crate::parse::name::TableRef;
use crate::parse::show::Upkeep;
use crate::parse::text::{Source, Tokens};
use crate::session::Job;
use crate::session::action::Work;
use crate::session::vars::Vars;
use crate::session::work::Working;
use plait_base::risk::{INNODB, LARGE_BYTES, LARGE_ROWS, Rule, Sighting};
use plait_base::shape::outline;
use plait_base::{Bytes, Seqno};
use plait_store::{Datum, Error, Isolation, Store, TableId, Txn};
use sqlparser::tokenizer::Location;
use std::sync::Arc;

/// The part of a session that serves to notice risks.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    pub text: Text,
    /// The row of the addition that waits for its verdict.
    pub added: Option<(TableId, Bytes)>,
    /// The engine that the client has chosen for new tables.
    pub default_engine: Option<String>,
    pub(super) noticed: Vec<Noticed>,
}

/// The place of the running statement's text. It is read only if the statement has a risk.
#[derive(Debug, Default)]
pub(crate) enum Text {
    #[default]
    Request,
    Prepared(Arc<str>),
    Part(Source, Location, Location),
}

/// Tables have their stored names here.
#[derive(Debug)]
pub(super) enum Noticed {
    Statement(Sighting),
    Engine { table: String, engine: Engine },
}

#[derive(Debug)]
pub(super) enum Engine {
    Named(String),
    /// An option of storage, and its value.
    Option(&'static str, String),
    /// The engine and the options of this other table.
    Like(String),
}

/// True while the session loads the output of `mariadb-dump`, whose locks and large INSERTs are not the application's.
fn loads_dump(vars: &Vars) -> bool {
    !vars.foreign_checks() && !matches!(vars.user_var("OLD_UNIQUE_CHECKS"), Datum::Null)
}

fn statement_of(request: &str, vars: &Vars) -> String {
    outline(match &vars.watch.text {
        Text::Request => request,
        Text::Prepared(text) => text,
        Text::Part(source, from, to) => source.between(*from, *to),
    })
}

fn notice(
    rule: Rule,
    table: Option<&str>,
    request: Option<&str>,
    (rows, bytes): (u64, u64),
    vars: &mut Vars,
) {
    if !loads_dump(vars) {
        let statement = request.map(|request| statement_of(request, vars)).filter(|text| !text.is_empty());
        let sighting = Sighting { rule, table: table.map(str::to_owned), statement, count: 1, rows, bytes };
        vars.watch.noticed.push(Noticed::Statement(sighting));
    }
}

/// A statement is about to be planned from its tokens.
pub(crate) fn statement(tokens: &Tokens, vars: &mut Vars) {
    if tokens.len() > 0 {
        vars.watch.text = Text::Part(tokens.source(), tokens.place(), tokens.end());
    }
    let of_tables = tokens.is(1, "TABLES") || tokens.is(1, "TABLE");
    // Galera supports FLUSH TABLES WITH READ LOCK only without a list of tables.
    let flushes = || !tokens.is(2, "WITH") && tokens.count("LOCK") + tokens.count("EXPORT") > 0;
    if of_tables && (tokens.is(0, "LOCK") || tokens.is(0, "FLUSH") && flushes()) {
        notice(Rule::TableLock, None, Some(""), (0, 0), vars);
    }
}

/// A command is about to be planned. Its tables still have their rows.
pub(crate) fn command(command: &Command, vars: &mut Vars) {
    let tables: Vec<&TableRef> = match command {
        // DISABLE KEYS and ENABLE KEYS do nothing in InnoDB.
        Command::Define(Definition::AlterTable(alter))
            if alter.changes.is_empty()
                && statement_of("", vars).to_ascii_uppercase().ends_with("ABLE KEYS") =>
        {
            return;
        }
        Command::Define(Definition::AlterTable(alter)) => vec![&alter.table],
        Command::Define(Definition::Truncate(table)) => vec![table],
        Command::Define(Definition::Rename(pairs)) => pairs.iter().map(|(old, _)| old).collect(),
        Command::Upkeep(Upkeep::Optimize, tables) => tables.iter().collect(),
        _ => return,
    };
    for table in tables {
        if let Some(name) = vars.table(table).ok().filter(|name| vars.temporary.table(name).is_none()) {
            notice(Rule::BlockingDdl, Some(&name), Some(""), (0, 0), vars);
        }
    }
}

/// A definition has succeeded.
pub(crate) fn defined(definition: &Definition, vars: &mut Vars) {
    let (table, engine, options) = match definition {
        Definition::CreateTable(made) => {
            let named = made.options.engine.as_deref().or(vars.watch.default_engine.as_deref());
            let engine = match made.like.as_ref().and_then(|model| vars.table(model).ok()) {
                Some(model) => Engine::Like(model),
                None => Engine::Named(named.unwrap_or(INNODB).to_owned()),
            };
            (&made.name, Some(engine), &made.options)
        }
        Definition::AlterTable(alter) => {
            let mut names = alter.changes.iter().filter_map(|change| match change {
                Change::Rename(name) => Some(name),
                _ => None,
            });
            let engine = alter.options.engine.clone().map(Engine::Named);
            (names.next_back().unwrap_or(&alter.table), engine, &alter.options)
        }
        _ => return,
    };

    let Ok(table) = vars.table(table) else { return };
    let options = options.physical.iter().map(|(name, value)| Engine::Option(name, value.clone()));
    for engine in engine.into_iter().chain(options) {
        vars.watch.noticed.push(Noticed::Engine { table: table.clone(), engine });
    }
}

pub(crate) fn named_lock(request: &str, vars: &mut Vars) {
    notice(Rule::NamedLock, None, Some(request), (0, 0), vars);
}

/// The table of which the transaction has written the most rows.
fn main_table(txn: &Txn) -> Option<&str> {
    txn.written().max_by_key(|(_, rows)| *rows).map(|(table, _)| table)
}

/// A transaction has committed.
pub(crate) fn committed(txn: &Txn, request: Option<&str>, store: &Store, vars: &mut Vars) {
    if_large(txn, request, vars);
    // Until then a node can go back to a release that does not know these rules, and could not read its file.
    if store.certifies_locks() {
        for (table, rule) in txn.guards(store) {
            notice(rule, Some(table), request, (0, 0), vars);
        }
    }
    // A single statement reads nothing before it writes.
    if txn.isolation() == Isolation::Serializable && request.is_none() {
        notice(Rule::Serializable, main_table(txn), None, (0, 0), vars);
    }
}

pub(crate) fn if_large(txn: &Txn, request: Option<&str>, vars: &mut Vars) {
    let rows = txn.written().map(|(_, rows)| rows).sum();
    if rows >= LARGE_ROWS || txn.bytes() >= LARGE_BYTES {
        notice(Rule::LargeWriteSet, main_table(txn), request, (rows, txn.bytes()), vars);
    }
}

/// Transactions of two nodes have wanted a row of this table at the same time.
pub(crate) fn conflict(table: Option<&str>, request: Option<&str>, vars: &mut Vars) {
    notice(Rule::Conflict, table, request, (0, 0), vars);
}

/// The log has refused a write-set. It may still be retried.
pub(crate) fn refused(error: &Error, request: Option<&str>, local: &Local, vars: &mut Vars) {
    if let Error::Conflict { table, winner, .. } = error
        && local.is_foreign(*winner)
    {
        conflict(Some(table), request, vars);
    }
}

/// An addition was applied. As a write-set, it would have conflicted with a write that came after its snapshot.
pub(crate) fn added(job: &Job, working: &Working, store: &Store, local: &Local, vars: &mut Vars) {
    let snapshot = working.own.as_ref().and_then(Txn::snapshot);
    let (Some((table, key)), Some(snapshot), Some(seqno)) = (vars.watch.added.take(), snapshot, job.seqno)
    else {
        return;
    };
    let before = Seqno(seqno.0 - 1);
    if before > snapshot
        && store
            .written_at(table, &key, before)
            .is_some_and(|other| other > snapshot && local.is_foreign(other))
    {
        conflict(store.name_of(table), Some(job.text()), vars);
    }
}

/// A statement ends its transaction, because it has met a row that is newer than the snapshot. InnoDB would go on with
/// the newer row.
pub(crate) fn stale(txn: &Txn, error: &Error, work: &Work, request: &str, store: &Store, vars: &mut Vars) {
    if let (Error::Conflict { table, .. }, Work::Sql(statement)) = (error, work)
        && !statement.is_select()
        && txn.may_have_read_too_new(store)
    {
        notice(Rule::LostUpdate, Some(table), Some(request), (0, 0), vars);
    }
}
