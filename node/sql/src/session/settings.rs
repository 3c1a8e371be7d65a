//! Statements that change the session: SET, savepoints, LOCK TABLES, and the beginning of transactions.

use crate::expr::compile::{Compiler, names, unsupported};
use crate::parse::text::Tokens;
use crate::script::{done, query};
use crate::session::Context;
use crate::session::action::{Action, Savepoint};
use crate::session::vars::Vars;
use crate::statement::Query;
use plait_store::{Datum, Error, Isolation};
use sqlparser::ast;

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
        vars.locked = false;
    }
    vars.warnings.clear();
    Some(action)
}

/// Recognises `SAVEPOINT a`, `ROLLBACK TO a` and `RELEASE SAVEPOINT a`; `None` for any other statement.
pub(crate) fn savepoint(tokens: &Tokens) -> Option<Action> {
    type Form = (&'static [&'static str], fn(String) -> Savepoint);
    let forms: [Form; 6] = [
        (&["SAVEPOINT"], Savepoint::Set),
        (&["RELEASE", "SAVEPOINT"], Savepoint::Release),
        (&["ROLLBACK", "TO", "SAVEPOINT"], Savepoint::Back),
        (&["ROLLBACK", "WORK", "TO", "SAVEPOINT"], Savepoint::Back),
        (&["ROLLBACK", "TO"], Savepoint::Back),
        (&["ROLLBACK", "WORK", "TO"], Savepoint::Back),
    ];
    let fits = |words: &[&str]| tokens.begins(words) && tokens.len() == words.len() + 1;
    let (words, what) = forms.iter().find(|(words, _)| fits(words))?;
    Some(Action::Savepoint(what(tokens.name(words.len())?.to_ascii_lowercase())))
}

/// `LOCK TABLES`: begins a transaction with one snapshot, so that reads see one state of the tables. Writers
/// are not blocked: if two transactions change the same row, the later commit is refused. Requesting a write
/// lock gives a warning about this.
pub(crate) fn lock_tables(tokens: &Tokens, vars: &mut Vars) -> Vec<Action> {
    vars.warnings.clear();
    if tokens.count("WRITE") > 0 {
        vars.note(
            1235,
            "LOCK TABLES … WRITE locks nothing here: of two writers of a row the later is refused".into(),
        );
        return vec![Action::Commit];
    }
    vars.locked = true;
    vars.read_only = false;
    vec![Action::Begin(Some(Isolation::RepeatableRead)), query(Query::Snapshot)]
}

/// `UNLOCK TABLES`: ends the open transaction, but only if LOCK TABLES began it.
pub(crate) fn unlock_tables(vars: &mut Vars) -> Vec<Action> {
    vars.warnings.clear();
    vec![if std::mem::take(&mut vars.locked) { Action::Commit } else { done() }]
}

/// Applies the modes of a new transaction.
pub(crate) fn modes_of(modes: &[ast::TransactionMode], vars: &mut Vars) -> Result<(), Error> {
    vars.next_read_only = false;
    for mode in modes {
        match mode {
            ast::TransactionMode::AccessMode(access) => {
                vars.next_read_only = *access == ast::TransactionAccessMode::ReadOnly;
            }
            ast::TransactionMode::IsolationLevel(_) => {
                return Err(Error::Syntax {
                    why: "the isolation level is set before, by SET TRANSACTION".into(),
                });
            }
        }
    }
    Ok(())
}

pub(crate) fn set(
    tree: ast::Set,
    for_session: bool,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Action>, Error> {
    let mut list = Vec::new();
    match tree {
        ast::Set::SingleAssignment { scope, variable, mut values, hivevar: false } if values.len() == 1 => {
            list.push((scope, variable, values.remove(0)));
        }
        ast::Set::MultipleAssignments { assignments } => {
            list.extend(assignments.into_iter().map(|one| (one.scope, one.name, one.value)));
        }
        ast::Set::SetTimeZone { value, .. } => {
            let value = Compiler::new(vars, ctx, None, "field list").value(&value)?;
            vars.assign("time_zone", Some(&value))?;
        }
        ast::Set::SetNames { charset_name, collation_name } => {
            vars.names(&charset_name.value, collation_name.as_deref())?;
        }
        ast::Set::SetNamesDefault {} => vars.names("utf8mb4", None)?,
        ast::Set::SetTransaction { modes, snapshot: None, session } => {
            for mode in modes {
                let isolation = match mode {
                    // Uncommitted data is never visible, so READ UNCOMMITTED is the same as READ COMMITTED.
                    ast::TransactionMode::IsolationLevel(
                        ast::TransactionIsolationLevel::ReadUncommitted
                        | ast::TransactionIsolationLevel::ReadCommitted,
                    ) => Isolation::ReadCommitted,
                    ast::TransactionMode::IsolationLevel(ast::TransactionIsolationLevel::RepeatableRead) => {
                        Isolation::RepeatableRead
                    }
                    ast::TransactionMode::IsolationLevel(ast::TransactionIsolationLevel::Serializable) => {
                        Isolation::Serializable
                    }
                    ast::TransactionMode::AccessMode(ast::TransactionAccessMode::ReadWrite) => continue,
                    ast::TransactionMode::AccessMode(ast::TransactionAccessMode::ReadOnly)
                        if !session && !for_session =>
                    {
                        vars.next_read_only = true;
                        continue;
                    }
                    other => return unsupported(format!("SET TRANSACTION {other}")),
                };
                if session || for_session {
                    let uncommitted = ast::TransactionIsolationLevel::ReadUncommitted;
                    vars.uncommitted = mode == ast::TransactionMode::IsolationLevel(uncommitted);
                    vars.isolation = isolation;
                    vars.next_isolation = None;
                } else {
                    vars.next_isolation = Some(isolation);
                }
            }
        }
        other => {
            let shown: String = other.to_string().chars().take(80).collect();
            return unsupported(shown);
        }
    }
    let had_autocommit = vars.autocommit;
    for (scope, variable, value) in list {
        if scope == Some(ast::ContextModifier::Global) {
            return unsupported("SET GLOBAL");
        }
        assign(&names(&variable)?, &value, vars, ctx)?;
    }
    vars.row_count = 0;
    // Switching autocommit from off to on commits the open transaction.
    Ok(vec![if vars.autocommit && !had_autocommit { Action::Commit } else { done() }])
}

/// `SET x = 1`, `@@session.x = 1`, `@a = 1`, `CHARACTER SET 'utf8mb4'`.
pub(crate) fn assign(
    name: &[&str],
    tree: &ast::Expr,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<(), Error> {
    let value = match tree {
        // An unquoted word such as ON, DEFAULT or utf8mb4 is treated as a value.
        ast::Expr::Identifier(ident) if !ident.value.starts_with('@') => {
            if ident.value.eq_ignore_ascii_case("DEFAULT") {
                None
            } else {
                Some(Datum::text(ident.value.clone()))
            }
        }
        tree => Some(Compiler::new(vars, ctx, None, "field list").value(tree)?),
    };
    match name {
        [name] if name.starts_with("@@") => vars.assign(&name[2..], value.as_ref()),
        [name] if name.starts_with('@') => vars.set_user_var(&name[1..], value.unwrap_or(Datum::Null)),
        [name] => vars.assign(name, value.as_ref()),
        [scope, name] => match scope.to_ascii_lowercase().as_str() {
            "@@session" | "@@local" | "session" | "local" => vars.assign(name, value.as_ref()),
            "@@global" | "@@persist" => unsupported("SET GLOBAL"),
            _ => Err(Error::Sql {
                code: 1193,
                state: "HY000",
                message: format!("Unknown system variable '{scope}.{name}'"),
            }),
        },
        _ => Err(Error::Syntax { why: format!("'{}' is no variable", name.join(".")) }),
    }
}
