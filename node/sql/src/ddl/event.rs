//! Plans the statements about scheduled events, which Plait does not have.
//!
//! Invariant: a client that asks for an event to run gets an error. Only a dump's events are passed over with a warning,
//! because the rest of the dump must load.

use crate::ddl::refuse;
use crate::parse::event::EventStatement;
use crate::session::action::Action;
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use crate::users::rights::Privilege;
use plait_store::Error;

/// The error for a statement after which its client would expect events to run. `what` names the statement.
pub(crate) fn never_runs(what: &str) -> Error {
    let message = format!(
        "this version of Plait doesn't yet support '{what}': it has no scheduled events, so none would ever run; \
         send the event's statements from cron, or use `plait up --real sql`"
    );
    refuse(1235, "42000", message)
}

pub(crate) fn plan(event: &EventStatement, vars: &mut Vars) -> Result<Action, Error> {
    let database = vars.database_or_selected(event.name.database.as_deref())?.to_owned();
    vars.may(Privilege::EVENT, &database, None)?;
    let name = &event.name.name;

    // phpMyAdmin and Adminer write no version comments. They set this mode, and copy what SHOW CREATE EVENT prints.
    let is_exported = event.has_completion && vars.mode().has(SqlMode::NO_AUTO_VALUE_ON_ZERO);
    let is_of_dump = event.creates && (event.is_in_version_comment || is_exported);
    if (event.enables || event.creates) && !is_of_dump {
        let verb = if event.creates { "CREATE" } else { "ALTER" };
        return Err(never_runs(&format!("{verb} EVENT {database}.{name}")));
    }

    let unknown = format!("Unknown event '{name}'");
    if event.creates {
        let why = "Plait has no scheduled events";
        vars.warn(1235, format!("the event {database}.{name} is passed over and never runs: {why}"));
    } else if event.if_exists {
        vars.note(1305, unknown);
    } else {
        return Err(refuse(1539, "HY000", unknown));
    }
    Ok(Action::Commit)
}
