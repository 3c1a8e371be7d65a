//! Statements that change the session: SET, savepoints, LOCK TABLES, and the beginning of transactions.

use crate::bind::Reach;
use crate::bind::cluster::Asks;
use crate::contention::table_locks;
use crate::expr::Strength;
use crate::parse::expression::Expression;
use crate::parse::set::{Assigned, Setting, Transaction};
use crate::parse::syntax::{Receiver, Syntax, Variable, What};
use crate::parse::text::Tokens;
use crate::script::done;
use crate::session::Context;
use crate::session::action::Action;
use crate::session::env::without_tables;
use crate::session::named::{READ_LOCK, has_read_lock};
use crate::session::transaction::Begin;
use crate::session::vars::Vars;
use crate::statement::Statement;
use crate::statement::compiled::Parsed;
use crate::statement::run::Run;
use plait_store::{Datum, Error};
use std::sync::Arc;

/// Recognises the common statements that begin or end a transaction, without parsing. Parsing these
/// statements would take longer than running them.
pub(crate) fn plain(sql: &str, vars: &mut Vars) -> Option<Action> {
    let is = |word: &str| sql.eq_ignore_ascii_case(word);
    let action = match sql.len() {
        5 if is("BEGIN") => Action::Begin(Begin::of(vars)),
        17 if is("START TRANSACTION") => Action::Begin(Begin::of(vars)),
        6 if is("COMMIT") => Action::Commit,
        8 if is("ROLLBACK") => Action::Rollback,
        _ => return None,
    };
    // The locks of tables must be released first, which is an action of its own.
    if matches!(action, Action::Begin(_)) && vars.locks.has_tables() {
        return None;
    }
    vars.state.warnings.clear();
    Some(action)
}

/// Plans `LOCK TABLES`.
pub(crate) fn lock_tables(tokens: &mut Tokens, vars: &mut Vars) -> Result<Vec<Action>, Error> {
    vars.state.warnings.clear();
    let writes = tokens.count("WRITE") > 0;
    if writes && vars.locks.has(READ_LOCK) {
        return Err(has_read_lock());
    }
    let mut actions = Vec::from_iter(table_locks::unlock(vars, false));
    if vars.locks.has(READ_LOCK) {
        // It has all tables for reading already.
        actions.push(Action::Commit);
    } else {
        actions.push(table_locks::lock(tokens, vars)?);
    }
    Ok(actions)
}

/// `UNLOCK TABLES`: ends the open transaction, but only if the session has locked tables.
pub(crate) fn unlock_tables(vars: &mut Vars) -> Vec<Action> {
    vars.state.warnings.clear();
    if vars.locks.has(READ_LOCK) {
        return vec![table_locks::read_unlock()];
    }
    vec![table_locks::unlock(vars, true).unwrap_or_else(done)]
}

/// Plans a statement that begins or ends a transaction, or a part of one.
pub(crate) fn transaction(what: Transaction, vars: &Vars) -> Vec<Action> {
    match what {
        Transaction::Begin { read_only, snapshot } => {
            let mut begin = Begin { needs_snapshot: snapshot, ..Begin::of(vars) };
            begin.characteristics.read_only = read_only.or(begin.characteristics.read_only);
            let unlock = table_locks::unlock(vars, false);
            unlock
                .into_iter()
                .chain([Action::Begin(begin)])
                .chain(snapshot.then(Statement::snapshot))
                .collect()
        }
        Transaction::Commit => vec![Action::Commit],
        Transaction::Rollback => vec![Action::Rollback],
        Transaction::Savepoint(what) => vec![Action::Savepoint(what)],
    }
}

/// Runs a SET statement. If one item or the commit is refused, no item has an effect.
pub(crate) fn set(list: &[Setting], vars: &mut Vars, ctx: &Context<'_>) -> Result<Vec<Action>, Error> {
    let before = vars.save();
    let globals_before = vars.globals.clone();
    let applied = list.iter().try_for_each(|setting| {
        let value = setting.expression().map(|value| evaluate(value, vars, ctx)).transpose()?;
        apply(setting, value, vars)
    });

    let state = vars.state.clone();
    let globals = Some(std::mem::replace(&mut vars.globals, globals_before)).filter(|it| *it != vars.globals);
    vars.restore(&before);
    applied?;

    // Switching autocommit from off to on commits the open transaction.
    let commits = state.system.autocommit && !vars.autocommit();
    let set = Action::Set { state, globals };
    Ok(vec![if commits { Action::AfterCommit(Box::new(set)) } else { set }])
}

/// Applies one item of a SET statement. `value` is the value of its expression, if it has one.
pub(crate) fn apply(setting: &Setting, value: Option<Datum<'_>>, vars: &mut Vars) -> Result<(), Error> {
    match setting {
        Setting::User(name, _) => vars.set_user_var(
            name,
            value.unwrap_or(Datum::Null),
            (vars.connection_collation(), Strength::Literal),
        ),
        Setting::System(name, Assigned::Word(word)) => vars.assign(name, Some(&Datum::text(word.clone()))),
        Setting::System(name, _) => vars.assign(name, value.as_ref()),
        Setting::Global(name, Assigned::Word(word)) => {
            vars.assign_global(name, Some(&Datum::text(word.clone())))
        }
        Setting::Global(name, _) => vars.assign_global(name, value.as_ref()),
        Setting::Names { charset, collation } => vars.names(charset.as_deref(), collation.as_deref()),
        Setting::CharacterSet(charset) => vars.character_set(charset.as_deref()),
        Setting::Transaction { session, isolation, read_only } => {
            let assign = if *session { Vars::assign } else { Vars::assign_for_next_transaction };
            if let Some(words) = isolation {
                assign(vars, "transaction_isolation", Some(&Datum::text(words.replace(' ', "-"))))?;
            }
            if let Some(read_only) = read_only {
                assign(vars, "transaction_read_only", Some(&Datum::truth(*read_only)))?;
            }
            Ok(())
        }
    }
}

/// The value of an expression in a SET that also sets variables of the system.
pub(super) fn evaluate(
    value: &Expression,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Datum<'static>, Error> {
    // No client can write this name.
    const RESULT: &str = "";
    let parsed = Parsed::new(Syntax::of(What::Values(
        vec![(*value.0).clone()],
        Receiver::Variables(vec![Variable::User(RESULT.into())]),
    )));
    let row_count = vars.state.row_count;
    let warnings = std::mem::take(&mut vars.state.warnings);
    let ran = without_tables(vars, ctx, |env| {
        let compiled = parsed.compile(env, Reach::Session, Asks::Refused).0?;
        Run::new(parsed, Arc::new(compiled), 0, env)?.run_to_end(env)
    });
    vars.state.row_count = row_count;
    vars.state.warnings = [&warnings[..], &vars.state.warnings[..]].concat().into();
    ran.map(|_| vars.take_user_var(RESULT))
}
