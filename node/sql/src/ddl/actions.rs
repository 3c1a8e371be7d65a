//! The actions of a session for a definition or a DROP TABLE. They differ for a temporary table, which changes only the
//! session, and for a table that a query fills.

use crate::bind::refuse;
use crate::contention::table_locks;
use crate::ddl::alter::Alter;
use crate::dispatch::Actions;
use crate::parse::command::Definition;
use crate::parse::name::TableRef;
use crate::script::Control;
use crate::session::action::{Action, Drops, Work};
use crate::session::named::{READ_LOCK, has_read_lock};
use crate::session::temporary::{Define, Defining};
use crate::session::vars::Vars;
use crate::users::access::may_define;
use plait_store::Error;
use std::collections::BTreeMap;

fn defining(what: Define) -> Action {
    Action::Aside(Work::Temporary(Box::new(Defining::new(what))))
}

/// Plans a definition. One for a temporary table changes only the session.
pub fn define(definition: Definition, vars: &mut Vars) -> Actions {
    vars.excused = false;
    let alter = Box::new(Alter(definition));
    let Definition::CreateTable(table) = &alter.0 else {
        return Ok(vec![if is_for_temporary(&alter, vars)? {
            Action::AfterCommit(Box::new(defining(Define::Alter(alter))))
        } else {
            Action::Alter(alter)
        }]);
    };
    let (name, temporary, insert) = (vars.table(&table.name)?, table.temporary, table.query.clone());
    if insert.is_some() && !temporary && (table.or_replace || vars.temporary.table(&name).is_some()) {
        return crate::bind::unsupported(
            "CREATE TABLE … SELECT with OR REPLACE, or with the name of a temporary table",
        );
    }
    let create = if temporary { defining(Define::Alter(alter)) } else { Action::Alter(alter) };
    let Some(insert) = insert else { return Ok(vec![create]) };
    let locks = table_locks::around_new_table(name.clone(), vars).filter(|_| !temporary);
    let undo = if temporary {
        defining(Define::Drop(vec![name]))
    } else {
        Action::Drop(Drops::new([name], true, true))
    };
    let fill = Control::Fill { insert, undo: Box::new(undo), commits: !temporary };
    let [create, fill] = [Control::Quietly(Box::new(create)), fill].map(Action::Script);
    Ok(match locks {
        Some([lock, unlock]) => vec![lock, create, fill, Action::Script(Control::Unlock(Box::new(unlock)))],
        None => vec![create, fill],
    })
}

/// Returns whether a definition changes temporary tables. They hide other tables of the same names.
fn is_for_temporary(alter: &Alter, vars: &Vars) -> Result<bool, Error> {
    let table = match &alter.0 {
        Definition::AlterTable(alter) => &alter.table,
        Definition::Truncate(table) | Definition::Optimize(table) => table,
        Definition::Rename(pairs) => return renames_temporary(pairs, vars),
        _ => return Ok(false),
    };
    Ok(vars.temporary.table(&vars.table(table)?).is_some())
}

/// Refuses a list with both kinds of tables, because two stores can't change atomically.
fn renames_temporary(pairs: &[(TableRef, TableRef)], vars: &Vars) -> Result<bool, Error> {
    // For each name that an earlier pair has changed: true if a temporary table has it now.
    let mut changed = BTreeMap::new();
    let mut count = 0;
    for (old, new) in pairs {
        let old = vars.table(old)?;
        if changed.get(&old).copied().unwrap_or_else(|| vars.temporary.table(&old).is_some()) {
            changed.insert(old, false);
            changed.insert(vars.table(new)?, true);
            count += 1;
        }
    }

    if count > 0 && count < pairs.len() {
        return crate::bind::unsupported("RENAME TABLE of temporary and other tables in one statement");
    }
    Ok(count > 0)
}

/// Plans the rebuilds of OPTIMIZE TABLE. They have no results.
pub fn optimize(tables: &[TableRef], vars: &mut Vars) -> Actions {
    if vars.locks.has(READ_LOCK) {
        return Err(has_read_lock());
    }

    let mut actions = Vec::new();
    for table in tables {
        let definition = Definition::Optimize(table.clone());
        may_define(&definition, vars)?;
        actions.extend(define(definition, vars)?);
    }

    Ok(actions.into_iter().map(|action| Action::Script(Control::Quietly(Box::new(action)))).collect())
}

/// Plans DROP TABLE. A temporary table is dropped in place of a table with its name; with `only_temporary`, no other is.
pub fn drop_tables(names: Vec<String>, if_exists: bool, only_temporary: bool, vars: &mut Vars) -> Actions {
    let (temporary, others): (Vec<_>, Vec<_>) =
        names.into_iter().partition(|name| vars.temporary.table(name).is_some());
    if only_temporary {
        let missing: Vec<_> = others.iter().map(|name| vars.dotted(name)).collect();
        let message = format!("Unknown table '{}'", missing.join(","));
        match (missing.is_empty(), if_exists) {
            (true, _) => {}
            (false, true) => vars.note(1051, message),
            (false, false) => return refuse(1051, "42S02", message),
        }
        return Ok(vec![defining(Define::Drop(temporary))]);
    }

    let drops = Drops::new(others, if_exists, !vars.foreign_checks());
    if temporary.is_empty() {
        return Ok(vec![Action::Drop(drops)]);
    }

    // If the implicit commit is refused, the temporary tables stay.
    let own = Action::AfterCommit(Box::new(defining(Define::Drop(temporary))));
    Ok(vec![
        Action::Script(Control::Quietly(Box::new(own))),
        Action::Drop(Drops { has_dropped: true, ..drops }),
    ])
}
