//! The actions that a request consists of.

use crate::contention::addition::added;
use crate::contention::row_locks::Awaited;
use crate::contention::table_locks;
use crate::ddl::alter::Alter;
use crate::request::Client;
use crate::script::Control;
use crate::session::env::Env;
use crate::session::globals::Globals;
use crate::session::named::Named;
use crate::session::state::SessionState;
use crate::session::steps::Steps;
use crate::session::temporary::Defining;
use crate::session::transaction::Begin;
use crate::session::vars::Vars;
use crate::show::Show;
use crate::statement::Statement;
use plait_base::{Bytes, Mono};
use plait_store::{Done, Error, Isolation, StepResult, TableDef, TableId};
use std::collections::VecDeque;
use std::time::Duration;

/// One action of a request.
pub(crate) enum Action {
    /// Begins a transaction. As in MySQL, an open transaction is committed first.
    Begin(Begin),
    Commit,
    Rollback,
    /// Reads and writes in the open transaction, or in a transaction of its own if none is open.
    Work(Work),
    /// Like `Work`, but always runs outside the session's open transaction.
    Aside(Work),
    /// Like `Work`, but always runs in its own transaction and is not retried.
    Whole(Isolation, Work),
    /// Creates a table. As in MySQL, `Create`, `Alter` and `Drop` first commit the open transaction.
    Create(TableDef),
    Alter(Box<Alter>),
    Savepoint(Savepoint),
    Drop(Drops),
    /// Another client takes over the session: the open transaction is rolled back, and all settings are reset.
    Attach(Box<Client>),
    /// Commits the open transaction, and then does this action.
    AfterCommit(Box<Action>),
    /// Puts a SET statement into effect. `globals` is `None` if the statement leaves those alone.
    Set {
        state: SessionState,
        globals: Option<Globals>,
    },
    /// Selects a database.
    Use(String),
    /// An answer that needs no table.
    Answer(StepResult),
    /// Something that the script does itself. The session never gets it.
    Script(Control),
}

/// An operation on a named savepoint.
#[derive(Debug)]
pub(crate) enum Savepoint {
    Set(String),
    Back(String),
    Release(String),
}

/// The tables to drop, in order. Each table is dropped by a separate operation.
pub(crate) struct Drops {
    pub(crate) names: VecDeque<String>,
    pub(crate) if_exists: bool,
    /// All tables named in the DROP statement.
    pub(crate) along: Vec<String>,
    /// Tables that did not exist.
    pub(crate) missing: Vec<String>,
    /// True if foreign keys that refer to the tables are ignored.
    pub(crate) unchecked: bool,
    /// True if the statement drops views instead of tables.
    pub(crate) view: bool,
    /// True once the statement has dropped a table.
    pub(crate) has_dropped: bool,
}

impl Drops {
    pub fn new(names: impl IntoIterator<Item = String>, if_exists: bool, unchecked: bool) -> Drops {
        let names: VecDeque<String> = names.into_iter().collect();
        let along = Vec::from(names.clone());
        Drops { names, if_exists, along, missing: Vec::new(), unchecked, view: false, has_dropped: false }
    }
}

/// Work that reads or writes through a transaction, and can be interrupted.
// A session has only one `Work`, so the size of the enum does not matter.
#[allow(clippy::large_enum_variant)]
pub(crate) enum Work {
    Steps(Steps),
    Sql(Box<Statement>),
    Named(Box<Named>),
    Show(Box<Show>),
    Temporary(Box<Defining>),
}

/// The outcome of running a `Work` for one time slice.
pub(crate) enum Turn {
    Yield,
    /// One part of the result is ready. The work continues once the client has received that part. After this,
    /// the work can no longer be restarted.
    Part,
    /// The work needs auto-increment ids for the given table, and continues once ids have been reserved.
    Ids(TableId),
    /// This operation goes into the log instead of a write-set. Its verdict gives the result of the work; see
    /// [`Work::ordered`].
    Order(Bytes),
    /// This table must be created if it does not exist. Then the work restarts.
    Create(Box<TableDef>),
    /// The work restarts when the given event occurs, or at the given deadline.
    Wait(Mono, Awaited),
    /// The work has finished. On success, its results have been added. On failure, the session undoes its writes.
    Done(Result<(), Error>),
}

impl Work {
    pub(crate) fn run(&mut self, env: &mut Env<'_>) -> Turn {
        match self {
            Work::Steps(steps) => steps.run(env),
            Work::Sql(statement) => statement.run(env),
            Work::Named(named) => named.run(env),
            Work::Show(show) => show.run(env),
            Work::Temporary(defining) => defining.run(env),
        }
    }

    /// Builds the result when the work went into the log as one operation. `found` and `changed` are row counts.
    pub(crate) fn ordered(&mut self, found: u64, changed: u64, vars: &mut Vars) -> StepResult {
        match self {
            Work::Steps(_) => StepResult::Done(Done { affected: changed, ..Done::default() }),
            Work::Sql(_) => added(found, changed, vars),
            Work::Named(_) => unreachable!("a lock function orders rows of its own"),
            Work::Show(_) | Work::Temporary(_) => unreachable!("these order nothing"),
        }
    }

    /// Returns whether the work must fail rather than wait for a row (`NOWAIT`).
    pub(crate) fn is_nowait(&self) -> bool {
        matches!(self, Work::Sql(statement) if statement.nowait)
    }

    /// How long the work waits for the lock of a table.
    pub(crate) fn table_patience(&self, vars: &Vars) -> Duration {
        let own = if let Work::Named(named) = self { named.table_patience() } else { None };
        own.unwrap_or_else(|| table_locks::patience(vars))
    }

    pub(crate) fn restart(&mut self) {
        match self {
            Work::Steps(steps) => steps.restart(),
            Work::Sql(statement) => statement.restart(),
            Work::Named(named) => named.restart(),
            Work::Show(show) => show.restart(),
            Work::Temporary(_) => {}
        }
    }
}
