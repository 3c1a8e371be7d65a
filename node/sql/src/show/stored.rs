//! The subjects of SHOW that describe databases, triggers and routines.

use crate::ddl::routine::{self, Routine, word};
use crate::ddl::written::{quoted, show_create_routine, show_create_trigger, trigger_words};
use crate::ddl::{database, trigger};
use crate::function::like;
use crate::parse::name::TableRef;
use crate::show::collected::Collected;
use crate::show::{Answer, Catalogue, NULL, row};
use crate::users::rights::Privilege;
use plait_base::Wall;
use plait_store::convert::now;
use plait_store::{Charset, Collation, ColumnType, Error, TableDef, Trigger, Value};

pub const ROUTINES: &[&str] = &[
    "=Db",
    "Name",
    "Type",
    "Definer",
    "Modified",
    "Created",
    "Security_type",
    "Comment",
    "character_set_client",
    "collation_connection",
    "Database Collation",
];

/// The last three columns of every list of stored programs.
const CONTEXT: [&str; 3] = ["character_set_client", "collation_connection", "Database Collation"];

pub fn databases(it: &Catalogue<'_>, pattern: Option<&str>) -> Result<Answer, Error> {
    let first = format!("=Database{}", pattern.map(|pattern| format!(" ({pattern})")).unwrap_or_default());
    Answer::within_budget(&[&first], it.databases().into_iter().map(|(name, _)| row![name]), it.vars)
}

pub fn create_database(it: &Catalogue<'_>, name: &str, if_not_exists: bool) -> Result<Answer, Error> {
    let collation = it.database(name)?;
    let made = format!(
        "CREATE DATABASE {}{} /*!40100 DEFAULT CHARACTER SET {} COLLATE {} */",
        if if_not_exists { "/*!32312 IF NOT EXISTS*/ " } else { "" },
        quoted(name),
        collation.charset().name(),
        collation.name()
    );
    Ok(Answer::of(&["Database", "Create Database"], [row![name, made]]))
}

/// The `character_set_client` of a definition with this collation. Its text is stored as UTF-8, whatever its author wrote in.
pub fn written_in(collation: Collation) -> Charset {
    Some(collation.charset()).filter(|charset| charset.bytes_max() > 1).unwrap_or(Charset::Utf8mb4)
}

/// The cells of [`CONTEXT`] for a trigger.
pub fn trigger_context(table: &TableDef, trigger: &Trigger) -> Vec<Value> {
    let [literals, variables] = trigger.collations.unwrap_or([table.collation; 2]);
    row![written_in(literals), literals, variables]
}

pub fn triggers(
    it: &mut Catalogue<'_>,
    database: Option<&str>,
    pattern: Option<&str>,
) -> Result<Answer, Error> {
    let mut tables = it.tables_of(database)?;
    tables.retain(|table| {
        pattern.is_none_or(|pattern| like::matches(&table.name, pattern, Collation::default()))
    });

    let mut rows = Collected::new(it.vars);
    for table in tables {
        let mut triggers: Vec<_> = it.triggers(&table).iter().collect();
        triggers.sort_by_key(|trigger| (trigger.event as u8, !trigger.before));
        for trigger in triggers {
            let (timing, event) = trigger_words(trigger);
            let own = row![
                &trigger.name,
                event,
                &table.name,
                &trigger.body,
                timing,
                NULL,
                &trigger.sql_mode,
                &trigger.definer
            ];
            rows.extend([[own, trigger_context(&table.info.def, trigger)].concat()])?;
        }
    }
    let own = ["Trigger", "Event", "=Table", "Statement", "Timing", "Created", "sql_mode", "Definer"];
    Ok(Answer { named_by: 2, ..Answer::of(&[&own[..], &CONTEXT].concat(), rows) })
}

pub fn create_trigger(it: &mut Catalogue<'_>, name: &TableRef) -> Result<Answer, Error> {
    let (info, at) = trigger::find(it.txn, it.store, it.vars, name)?.ok_or_else(trigger::missing)?;
    let ((database, table), trigger) = (it.vars.split(info.name()), &info.def.triggers[at]);
    it.vars.may(Privilege::TRIGGER, database, Some(table))?;
    let own = row![&trigger.name, &trigger.sql_mode, show_create_trigger(trigger, table)];
    let columns = [&["Trigger", "sql_mode", "SQL Original Statement"][..], &CONTEXT, &["Created"]].concat();
    Ok(Answer::of(&columns, [[own, trigger_context(&info.def, trigger), row![NULL]].concat()]))
}

/// The cells of [`CONTEXT`] for a routine.
pub fn routine_context(routine: &Routine) -> Vec<Value> {
    row![written_in(routine.connection_collation), routine.connection_collation, routine.database_collation]
}

pub fn security(routine: &Routine) -> &'static str {
    if routine.invoker { "INVOKER" } else { "DEFINER" }
}

/// A time in the session's zone.
pub fn time(it: &Catalogue<'_>, at: Wall) -> String {
    it.vars.zone().to_local(&now(ColumnType::DateTime { digits: 0 }, at))
}

pub fn routines(it: &mut Catalogue<'_>, function: bool) -> Result<Answer, Error> {
    let one = |routine: &Routine| {
        let mut row = row![&routine.database, &routine.name, word(function), &routine.definer];
        row.extend(row![
            time(it, routine.modified),
            time(it, routine.created),
            security(routine),
            &routine.comment
        ]);
        [row, routine_context(routine)].concat()
    };
    let rows = it.routines(function).map(|routine| one(&routine));
    Ok(Answer { named_by: 1, ..Answer::within_budget(ROUTINES, rows, it.vars)? })
}

pub fn create_routine(it: &mut Catalogue<'_>, name: &TableRef, function: bool) -> Result<Answer, Error> {
    let database = it.vars.database_or_selected(name.database.as_deref())?;
    it.may_read(database)?;
    let found = routine::routine(it.txn, it.store, it.vars, database, &name.name, function);
    let routine = found.ok_or_else(|| routine::missing(database, &name.name, function))?;
    let made = show_create_routine(&routine, database::collation(it.store, it.vars, database));
    let own = row![&routine.name, routine.sql_mode.to_string(), made];
    let columns = if function {
        ["Function", "sql_mode", "Create Function"]
    } else {
        ["Procedure", "sql_mode", "Create Procedure"]
    };
    Ok(Answer::of(&[columns, CONTEXT].concat(), [[own, routine_context(&routine)].concat()]))
}
