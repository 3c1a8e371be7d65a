//! Statements that change the session: SET, savepoints, LOCK TABLES, and the beginning of transactions.

use crate::bind::Reach;
use crate::bind::cluster::Asks;
use crate::contention::table_locks;
use crate::parse::expression::Expression;
use crate::parse::set::{Assigned, Setting, Transaction};
use crate::parse::syntax::{Receiver, Syntax, Variable, What};
use crate::parse::text::Tokens;
use crate::script::done;
use crate::session::Context;
use crate::session::action::Action;
use crate::session::env::without_tables;
use crate::session::named::{READ_LOCK, has_read_lock};
use crate::session::system::isolation_named;
use crate::session::vars::Vars;
use crate::statement::Statement;
use crate::statement::compiled::Parsed;
use crate::statement::run::Run;
use plait_store::{Datum, Error, Isolation};
use std::sync::Arc;

/// Recognises the common statements that begin or end a transaction, without parsing. Parsing these
/// statements would take longer than running them.
pub(crate) fn plain(sql: &str, vars: &mut Vars) -> Option<Action> {
    let is = |word: &str| sql.eq_ignore_ascii_case(word);
    let action = match sql.len() {
        5 if is("BEGIN") => Action::Begin(None),
        17 if is("START TRANSACTION") => Action::Begin(None),
        6 if is("COMMIT") => Action::Commit,
        8 if is("ROLLBACK") => Action::Rollback,
        _ => return None,
    };
    if matches!(action, Action::Begin(_)) {
        // The locks of tables must be released first, which is an action of its own.
        if vars.locks.has_tables() {
            return None;
        }
        vars.locked = false;
    }
    vars.warnings.clear();
    Some(action)
}

/// `LOCK TABLES`. With `READ` only, it begins a transaction with one snapshot, so that reads see one state of the
/// tables; writers are not blocked. Under Galera's rules, `WRITE` locks nothing and gives a note about this.
pub(crate) fn lock_tables(
    tokens: &mut Tokens,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Action>, Error> {
    vars.warnings.clear();
    let writes = tokens.count("WRITE") > 0;
    if writes && vars.locks.has(READ_LOCK) {
        return Err(has_read_lock());
    }
    let mut actions = Vec::from_iter(table_locks::unlock(vars, false));
    if !writes {
        vars.read_only = false;
        actions.extend([Action::Begin(Some(Isolation::RepeatableRead)), Statement::snapshot()]);
    } else if ctx.galera {
        vars.note(1235, "LOCK TABLES … WRITE locks nothing with galera_compat".into());
        actions.push(Action::Commit);
    } else {
        actions.push(table_locks::lock(tokens, vars)?);
    }
    vars.locked = !writes;
    Ok(actions)
}

/// `UNLOCK TABLES`: ends the open transaction, but only if the session has locked tables.
pub(crate) fn unlock_tables(vars: &mut Vars) -> Vec<Action> {
    vars.warnings.clear();
    let commit = std::mem::take(&mut vars.locked).then_some(Action::Commit);
    if vars.locks.has(READ_LOCK) {
        let release = table_locks::read_unlock();
        return vec![if commit.is_some() { Action::AfterCommit(Box::new(release)) } else { release }];
    }
    vec![table_locks::unlock(vars, true).or(commit).unwrap_or_else(done)]
}

/// Plans a statement that begins or ends a transaction, or a part of one.
pub(crate) fn transaction(what: Transaction, vars: &mut Vars) -> Vec<Action> {
    match what {
        Transaction::Begin { read_only, snapshot } => {
            vars.next_read_only = read_only.or(vars.next_read_only);
            vars.locked = false;
            let unlock = table_locks::unlock(vars, false);
            unlock
                .into_iter()
                .chain([Action::Begin(None)])
                .chain(snapshot.then(Statement::snapshot))
                .collect()
        }
        Transaction::Commit => vec![Action::Commit],
        Transaction::Rollback => vec![Action::Rollback],
        Transaction::Savepoint(what) => vec![Action::Savepoint(what)],
    }
}

/// Runs a SET statement. If one item is refused, none has an effect.
pub(crate) fn set(list: &[Setting], vars: &mut Vars, ctx: &Context<'_>) -> Result<Vec<Action>, Error> {
    let had_autocommit = vars.autocommit;
    let before = (list.len() > 1).then(|| {
        let plain = (vars.autocommit, vars.isolation, vars.uncommitted, vars.patience, vars.global_slow_us);
        (vars.save(true), vars.system.clone(), plain)
    });
    let applied = list.iter().try_for_each(|setting| {
        let value = setting.expression().map(|value| evaluate(value, vars, ctx)).transpose()?;
        apply(setting, value, vars)
    });
    if let (Err(_), Some((user, system, plain))) = (&applied, before) {
        vars.restore(&user);
        vars.system = system;
        (vars.autocommit, vars.isolation, vars.uncommitted, vars.patience, vars.global_slow_us) = plain;
    }
    applied?;
    vars.row_count = 0;
    // Switching autocommit from off to on commits the open transaction.
    Ok(vec![if vars.autocommit && !had_autocommit { Action::Commit } else { done() }])
}

/// Applies one item of a SET statement. `value` is the value of its expression, if it has one.
pub(crate) fn apply(setting: &Setting, value: Option<Datum<'_>>, vars: &mut Vars) -> Result<(), Error> {
    match setting {
        Setting::User(name, _) => vars.set_user_var(name, value.unwrap_or(Datum::Null)),
        Setting::System(name, Assigned::Word(word)) => vars.assign(name, Some(&Datum::text(word.clone()))),
        Setting::System(name, _) => vars.assign(name, value.as_ref()),
        Setting::Global(name, Assigned::Word(word)) => {
            vars.assign_global(name, Some(&Datum::text(word.clone())))
        }
        Setting::Global(name, _) => vars.assign_global(name, value.as_ref()),
        Setting::Names { charset, collation } => vars.names(charset.as_deref(), collation.as_deref()),
        Setting::CharacterSet(charset) => vars.character_set(charset.as_deref()),
        Setting::Transaction { session, isolation, read_only } => {
            let level = isolation.map(|words| words.replace(' ', "-"));
            if !session {
                vars.next_isolation = level.as_deref().and_then(isolation_named).or(vars.next_isolation);
                vars.next_read_only = read_only.or(vars.next_read_only);
                return Ok(());
            }
            vars.system.read_only = read_only.unwrap_or(vars.system.read_only);
            level.map_or(Ok(()), |level| vars.assign("transaction_isolation", Some(&Datum::text(level))))
        }
    }
}

/// The value of an expression in a SET that also sets variables of the system.
fn evaluate(value: &Expression, vars: &mut Vars, ctx: &Context<'_>) -> Result<Datum<'static>, Error> {
    // No client can write this name.
    const RESULT: &str = "";
    let parsed = Parsed::new(Syntax::of(What::Values(
        vec![(*value.0).clone()],
        Receiver::Variables(vec![Variable::User(RESULT.into())]),
    )));
    let warnings = std::mem::take(&mut vars.warnings);
    let ran = without_tables(vars, ctx, |env| {
        let compiled = parsed.compile(env, Reach::Session, Asks::Refused).0?;
        Run::new(parsed, Arc::new(compiled), 0, env)?.run_to_end(env)
    });
    vars.warnings.splice(0..0, warnings);
    ran.map(|_| vars.take_user_var(RESULT))
}
