//! CREATE TRIGGER and DROP TRIGGER.
//!
//! A trigger is part of its table's definition. So a new trigger raises the table's schema version, and a transaction
//! that wrote to the table without running the trigger cannot commit.
//! Not here: running a trigger (the row writer).

use crate::ddl::alter::Planner;
use crate::ddl::{check_name, database, refuse};
use crate::parse::name::TableRef;
use crate::parse::stored::{CreateTrigger, IfExists};
use crate::session::vars::Vars;
use crate::users::rights::Privilege;
use plait_store::op::Source;
use plait_store::{Error, Op, Store, TableDef, TableInfo, Trigger, Txn};
use std::sync::Arc;

/// Finds a trigger: its table, and its position there. The name is unique in its database.
pub fn find(
    txn: &mut Txn,
    store: &Store,
    vars: &Vars,
    name: &TableRef,
) -> Result<Option<(Arc<TableInfo>, usize)>, Error> {
    let database = vars.database_or_selected(name.database.as_deref())?;
    let mut tables = txn.tables(store).into_iter().filter(|info| vars.split(info.name()).0 == database);
    Ok(tables.find_map(|info| {
        info.def.triggers.iter().position(|trigger| trigger.name == name.name).map(|at| (info, at))
    }))
}

pub fn missing() -> Error {
    refuse(1360, "HY000", "Trigger does not exist")
}

pub fn create(it: &mut Planner<'_>, made: &CreateTrigger) -> Result<Option<Op>, Error> {
    check_name(&made.name.name, "trigger", 1103)?;
    let database = it.vars.database_or_selected(made.name.database.as_deref())?.to_owned();
    if made.table.database.as_ref().is_some_and(|other| *other != database) {
        return Err(refuse(1435, "HY000", "Trigger in wrong schema"));
    }

    let table = TableRef::new(Some(database.clone()), made.table.name.clone());
    if it.vars.temporary.table(&it.vars.table(&table)?).is_some() {
        return Err(refuse(
            1361,
            "HY000",
            format!("Trigger's '{}' is a temporary table, which can't have triggers", table.name),
        ));
    }
    let info = it.base_table(&table)?;
    let mut triggers = info.def.triggers.clone();
    match find(it.txn, it.store, it.vars, &made.name)? {
        None => {}
        Some((table, at)) if made.if_exists == IfExists::Replace && table.id == info.id => {
            std::mem::drop(triggers.remove(at))
        }
        Some(_) => {
            let exists =
                refuse(1359, "HY000", format!("Trigger '{database}.{}' already exists", made.name.name));
            return it.excused(made.if_exists == IfExists::Keep, exists);
        }
    }
    let collations = [it.vars.connection_collation(), database::existing(it.store, it.vars, &database)?];
    let trigger = Trigger {
        name: made.name.name.clone(),
        before: made.before,
        event: made.event,
        body: made.body.clone(),
        definer: it.vars.definer(made.definer.as_ref()),
        sql_mode: it.vars.mode().with_escapes().to_string(),
        // A node that knows only version 1 of the rules can't read them.
        collations: (it.store.agreed_versions(it.store.applied()).rules > 1).then_some(collations),
    };
    crate::parse::program::check_rows(&info.def, &trigger, it.vars.text_modes())?;
    crate::program::Program::of_trigger(&info.def, &trigger, it.vars)?;
    let at = match &made.beside {
        None => triggers.len(),
        Some((name, precedes)) => {
            let fits = |other: &Trigger| {
                other.name == *name && (other.before, other.event) == (made.before, made.event)
            };
            let message = format!(
                "Referenced trigger '{name}' for the given action time and event type does not exist"
            );
            triggers.iter().position(fits).ok_or_else(|| refuse(3011, "HY000", message))?
                + usize::from(!precedes)
        }
    };
    triggers.insert(at, trigger);
    Ok(Some(with_triggers(it, &info, triggers)))
}

pub fn drop(it: &mut Planner<'_>, name: &TableRef, if_exists: bool) -> Result<Option<Op>, Error> {
    let Some((info, at)) = find(it.txn, it.store, it.vars, name)? else {
        return it.excused(if_exists, missing());
    };
    let (database, table) = it.vars.split(info.name());
    it.vars.may(Privilege::TRIGGER, database, Some(table))?;
    let mut triggers = info.def.triggers.clone();
    triggers.remove(at);
    Ok(Some(with_triggers(it, &info, triggers)))
}

fn with_triggers(it: &Planner<'_>, info: &TableInfo, triggers: Vec<Trigger>) -> Op {
    let cells = (0..info.def.columns.len()).map(Source::Column).collect();
    it.replace(info, TableDef { triggers, ..info.def.clone() }, Some(cells))
}
