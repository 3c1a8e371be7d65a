//! `LOCK TABLES`: named locks that keep the other sessions of the cluster from changing some tables, or from using them.
//!
//! A statement that has used a table which another session has locked is undone, and runs again when the lock is gone.
//! Invariant: safety does not depend on that wait. The log refuses each write to a locked table, except those of the
//! holder, and each transaction that had a conflicting lock there before (`plait_store::named`).
//! Not here: taking and releasing the locks' rows (`session::named`).

use crate::bind::tree::Table;
use crate::bind::{Needs, refuse};
use crate::parse::command::{Command, Definition};
use crate::parse::cursor::Cursor;
use crate::parse::name::TableRef;
use crate::parse::text::Tokens;
use crate::session::action::{Action, Work};
use crate::session::env::Env;
use crate::session::named::{Ask, Named, READ_LOCK, WAIT_MAX, locked_as};
use crate::session::vars::{Vars, is_reserved};
use crate::users::rights::Privilege;
use plait_base::Slot;
use plait_store::named::{Lock, table_on_node};
use plait_store::{Error, LockMode, Store, Txn, names};
use sqlparser::parser::Parser;
use std::time::Duration;

pub(crate) fn lock(tokens: &mut Tokens, vars: &Vars) -> Result<Action, Error> {
    let mut p = tokens.parser()?;
    p.want("LOCK")?;
    p.eat_one(&["TABLES", "TABLE"]);

    let (mut tables, mut aliases) = (Vec::new(), Vec::new());
    for (table, mode) in p.list(item)? {
        let database = vars.database_or_selected(table.database.as_deref())?;
        // The system's tables are computed, and a dump of all databases reads them.
        if mode == LockMode::TableRead && is_reserved(database) {
            continue;
        }
        vars.may(Privilege::LOCK_TABLES, database, None)?;
        vars.may_stored(Privilege::SELECT, &table)?;
        tables.push((vars.table(&table)?, mode));
        aliases.push((vars.table(&table)?, table.alias));
    }
    // Nobody else can see a temporary table.
    tables.retain(|(name, _)| vars.temporary.table(name).is_none());

    let wait = if p.eat("NOWAIT") {
        Duration::ZERO
    } else if p.eat("WAIT") {
        Duration::from_secs(p.number()?).min(WAIT_MAX)
    } else {
        patience(vars)
    };
    p.end().map(|()| aside(Ask::LockTables { tables, wait, if_exists: false, aliases }))
}

/// Reads `table [[AS] alias] mode`.
fn item(p: &mut Parser<'_>) -> Result<(TableRef, LockMode), Error> {
    const MODES: [&str; 5] = ["READ LOCAL", "READ", "LOW_PRIORITY WRITE", "WRITE CONCURRENT", "WRITE"];
    let mut table = p.table()?;
    if p.eat("AS") || p.at_name() && !MODES.iter().any(|mode| p.at(mode)) {
        table.alias = p.name()?;
    }
    let words = p.eat_one(&MODES).ok_or_else(|| p.unexpected("READ or WRITE"))?;
    Ok((table, if words.starts_with("READ") { LockMode::TableRead } else { LockMode::TableWrite }))
}

/// The action that commits the open transaction and releases the session's table locks; `None` if it has no such
/// locks. With `answers`, the action gives the statement's result.
pub(crate) fn unlock(vars: &Vars, answers: bool) -> Option<Action> {
    vars.locks.has_tables().then(|| aside(Ask::UnlockTables { answers }))
}

/// Plans `FLUSH TABLES WITH READ LOCK`: the locks of all tables, which let readers pass.
pub(crate) fn read_lock(vars: &Vars) -> Result<Action, Error> {
    if vars.locks.has_tables() {
        return Err(has_locked_tables());
    }
    Ok(if vars.locks.has(READ_LOCK) { Action::Commit } else { aside(Ask::ReadLock { wait: patience(vars) }) })
}

/// Releases the locks of [`read_lock`]. As in MySQL, the open transaction stays open.
pub(crate) fn read_unlock() -> Action {
    Action::Aside(Work::Named(Box::new(Named::of_tables(Ask::UnlockTables { answers: true }))))
}

/// The actions before and after those that create a table and fill it. A session that has locked tables takes no more.
pub(crate) fn around_new_table(table: String, vars: &Vars) -> Option<[Action; 2]> {
    let asks = [Ask::NewTable { table, wait: patience(vars) }, Ask::UnlockTables { answers: false }];
    (!vars.locks.has_tables() && !vars.locks.has(READ_LOCK)).then(|| asks.map(aside))
}

fn aside(ask: Ask) -> Action {
    Action::AfterCommit(Box::new(Action::Aside(Work::Named(Box::new(Named::of_tables(ask))))))
}

/// How long a statement waits for a locked table (`lock_wait_timeout`).
pub(crate) fn patience(vars: &Vars) -> Duration {
    Duration::from_secs(vars.number("lock_wait_timeout")).min(WAIT_MAX)
}

/// Refuses a statement of a session that has locked tables, if it uses another table or writes one that is locked for reading.
pub(crate) fn admit(needs: &Needs, written: &[&Table], env: &Env<'_>) -> Result<(), Error> {
    let used = || needs.tables.iter().map(|(_, it)| it).filter(|it| !it.temporary && !it.info.is_view());
    let mode = |table: &Table| env.vars.locks.mode_of(&locked_as(table.info.name(), env));
    let lacks_lock = used().find(|table| mode(table).is_none()).map(|table| names::bare(table.info.name()));
    let lacks_alias =
        needs.aliases.iter().find(|(info, alias)| has_other_aliases(env.vars, info.name(), alias));
    if let Some(name) = lacks_lock.or(lacks_alias.map(|(_, alias)| alias.as_str())) {
        return not_locked(name);
    }

    let for_update = used().filter(|_| needs.for_update && needs.tables.len() == 1);
    let mut written = written.iter().copied().filter(|it| !it.temporary).chain(for_update);
    let read_only = written.find(|table| mode(table) == Some(LockMode::TableRead));
    read_only.map_or(Ok(()), |table| locked_for_reading(names::bare(table.info.name())))
}

/// Like [`admit`], for a change of a definition.
pub(crate) fn admit_command(command: &Command, vars: &Vars) -> Result<(), Error> {
    use Definition::{
        AlterDatabase, AlterRoutine, CreateDatabase, CreateRoutine, CreateView, DropDatabase, DropRoutine,
    };
    if vars.locks.aliases.is_empty() || !vars.locks.has_tables() {
        return Ok(());
    }

    let tables = match command {
        Command::Define(Definition::CreateTable(made)) if !made.temporary => std::slice::from_ref(&made.name),
        Command::Define(Definition::AlterTable(alter)) => std::slice::from_ref(&alter.table),
        Command::Define(Definition::CreateTrigger(trigger)) => std::slice::from_ref(&trigger.table),
        Command::Define(Definition::Truncate(table)) => std::slice::from_ref(table),
        Command::Drop { tables, temporary: false, views: false, .. } => tables,
        Command::Drop { views: true, .. }
        | Command::Define(CreateView(_) | CreateRoutine(_) | AlterRoutine { .. } | DropRoutine { .. })
        | Command::Define(CreateDatabase { .. } | AlterDatabase { .. } | DropDatabase { .. }) => {
            return Err(has_locked_tables());
        }
        _ => &[],
    };

    for table in tables {
        let name = vars.table(table)?;
        match vars.locks.mode_of(&name).or_else(|| vars.locks.mode_of(&table_on_node(&name, vars.slot))) {
            _ if vars.temporary.table(&name).is_some() => {}
            None => return not_locked(&table.name),
            Some(_) if has_other_aliases(vars, &name, &table.name) => return not_locked(&table.name),
            Some(LockMode::TableRead) => return locked_for_reading(&table.name),
            Some(_) => {}
        }
    }
    Ok(())
}

/// Returns whether `LOCK TABLES` has named a table, but never by this alias.
fn has_other_aliases(vars: &Vars, table: &str, alias: &str) -> bool {
    let mut locked = vars.locks.aliases.iter().filter(|(name, _)| name == table).peekable();
    locked.peek().is_some() && locked.all(|(_, own)| own != alias)
}

fn not_locked(name: &str) -> Result<(), Error> {
    refuse(1100, "HY000", format!("Table '{name}' was not locked with LOCK TABLES"))
}

fn locked_for_reading(name: &str) -> Result<(), Error> {
    refuse(1099, "HY000", format!("Table '{name}' was locked with a READ lock and can't be updated"))
}

fn has_locked_tables() -> Error {
    let why =
        "Can't execute the given command because you have active locked tables or an active transaction";
    crate::ddl::refuse(1192, "HY000", why)
}

/// A lock that another session holds on a table, and that conflicts with the current statement's use of it. With a
/// `node`, the locks that hold only there count too.
pub(super) fn in_the_way(txn: &Txn, vars: &Vars, store: &Store, node: Option<Slot>) -> Option<Lock> {
    if store.named_locks_changed().0 == 0 {
        return None;
    }
    let tables = txn.tables_used().filter_map(|(id, intention)| Some((store.name_of(id)?, intention)));
    let mut locks = tables.flat_map(|(table, intention)| {
        let on_node = node
            .map(|slot| Vec::from_iter(store.table_locks_against(&table_on_node(table, slot), intention)));
        store.table_locks_against(table, intention).chain(on_node.unwrap_or_default())
    });

    let flusher = || store.named_lock_row(READ_LOCK).and_then(Lock::read);
    let lets_pass = |lock: &Lock| flusher().is_some_and(|it| it.is_of(lock)) && !txn.has_writes();
    locks.find(|lock| !vars.locks.has(&lock.name) && !lets_pass(lock)).or_else(|| claim(txn, vars, store))
}

/// The claim of a waiting definition on a table that the statement writes. It may be waiting for a session that has locked tables.
fn claim(txn: &Txn, vars: &Vars, store: &Store) -> Option<Lock> {
    let written = txn.tables_used().filter(|(_, intention)| !intention.allows(LockMode::TableRead));
    let mut claims =
        written.filter_map(|(id, _)| store.name_of(id)).flat_map(|table| store.table_claims(table));
    claims.next().filter(|_| !vars.locks.has_tables())
}
