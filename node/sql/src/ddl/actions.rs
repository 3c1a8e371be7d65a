//! The actions of a session for a definition or a DROP TABLE. They differ for a temporary table, which changes only the
//! session, and for a table that a query fills.

use crate::bind::refuse;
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

fn defining(what: Define) -> Action {
    Action::Aside(Work::Temporary(Box::new(Defining::new(what))))
}

/// Plans a definition. One for a temporary table changes only the session.
pub fn define(definition: Definition, vars: &mut Vars) -> Actions {
    vars.excused = false;
    let alter = Box::new(Alter(definition));
    let Definition::CreateTable(table) = &alter.0 else {
        let own =
            matches!(alter.0, Definition::AlterTable(_) | Definition::Truncate(_) | Definition::Optimize(_));
        let name = alter.table().filter(|_| own).map(|table| vars.table(table)).transpose()?;
        let temporary = name.is_some_and(|name| vars.temporary.table(&name).is_some());
        return Ok(vec![if temporary {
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
    let undo = if temporary {
        defining(Define::Drop(vec![name]))
    } else {
        Action::Drop(Drops::new([name], true, true))
    };
    let fill = Control::Fill { insert, undo: Box::new(undo), commits: !temporary };
    Ok(vec![Action::Script(Control::Quietly(Box::new(create))), Action::Script(fill)])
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
    let own = (!temporary.is_empty())
        .then(|| Action::Script(Control::Quietly(Box::new(defining(Define::Drop(temporary))))));
    Ok(own.into_iter().chain([Action::Drop(Drops::new(others, if_exists, !vars.foreign_checks()))]).collect())
}
