//! The tables for which `LOCK TABLES` takes locks: those that it names, and those that their views and triggers reach.
//!
//! A stored program is bound only when it runs. So each word of its text counts, if a table or a routine has that name.

use crate::bind::view;
use crate::ddl::routine::routine;
use crate::parse::text;
use crate::session::env::Env;
use crate::session::mode::SqlMode;
use plait_store::{Error, LockMode, TableInfo};
use sqlparser::tokenizer::Token;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A database, and a name in it.
type Name = (String, String);

/// Each table once, in its strongest mode.
pub(crate) fn tables_to_lock(
    named: &[(String, LockMode)],
    if_exists: bool,
    env: &mut Env<'_>,
) -> Result<Vec<(Arc<TableInfo>, LockMode)>, Error> {
    let mut tables: BTreeMap<String, (Arc<TableInfo>, LockMode)> = BTreeMap::new();
    let mut left = named.to_vec();

    while let Some((name, mode)) = left.pop() {
        // Older rules have no lock for reading.
        let mode = if env.store.follows_law() { mode } else { LockMode::TableWrite };
        if tables.get(&name).is_some_and(|(_, known)| *known >= mode) {
            continue;
        }

        let table = match env.txn.table(env.store, &name) {
            Err(Error::NoTable { .. }) if if_exists => continue,
            found => found?,
        };
        let mut reached = Vec::new();
        if table.is_view() {
            reached = view::tables(env.store, &env.vars.client, &table.def);
        } else if mode == LockMode::TableWrite {
            reached = tables_of_triggers(&table, env)?;
        }
        left.extend(reached.into_iter().map(|name| (name, mode)));
        tables.insert(name, (table, mode));
    }
    Ok(tables.into_values().collect())
}

/// The tables that a table's triggers name, also through the routines that they call.
fn tables_of_triggers(table: &TableInfo, env: &mut Env<'_>) -> Result<Vec<String>, Error> {
    let database = env.vars.split(table.name()).0;
    let mut left = Vec::new();
    for trigger in &table.def.triggers {
        left.extend(names_in(&trigger.body, SqlMode::parse(&trigger.sql_mode)?, database)?);
    }

    let (mut seen, mut tables) = (BTreeSet::new(), Vec::new());
    while let Some((database, name)) = left.pop() {
        if !seen.insert((database.clone(), name.clone())) {
            continue;
        }

        let stored = env.vars.stored_name(&database, &name);
        tables.extend(env.store.table(&stored, env.store.applied()).map(|_| stored));
        for function in [false, true] {
            if let Some(called) = routine(env.txn, env.store, env.vars, &database, &name, function) {
                left.extend(names_in(&called.body, called.sql_mode, &database)?);
            }
        }
    }
    Ok(tables)
}

/// Each word of a program's body, as a name in its `database`, or in the one that stands before it.
fn names_in(body: &str, mode: SqlMode, database: &str) -> Result<Vec<Name>, Error> {
    let tokens = text::whole(body, mode.of_text())?.parser()?.into_tokens();
    let tokens: Vec<Token> =
        tokens.into_iter().map(|it| it.token).filter(|it| !matches!(it, Token::Whitespace(_))).collect();

    let name_at = |at: usize| match &tokens[..=at] {
        [.., Token::Word(database), Token::Period, Token::Word(name)] => {
            Some((database.value.clone(), name.value.clone()))
        }
        [.., Token::Word(name)] => Some((database.to_owned(), name.value.clone())),
        _ => None,
    };
    Ok((0..tokens.len()).filter_map(name_at).collect())
}
