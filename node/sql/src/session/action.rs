//! The actions that a request consists of, and the environment in which they run.

use crate::contention::addition::added;
use crate::contention::row_locks::Awaited;
use crate::ddl::alter::Alter;
use crate::local::Local;
use crate::request::Client;
use crate::session::Context;
use crate::session::named::Named;
use crate::session::steps::Steps;
use crate::session::vars::Vars;
use crate::statement::Statement;
use plait_base::{Bytes, Mono};
use plait_store::{Done, Error, Isolation, StepResult, Store, TableDef, TableId, TableInfo, Txn};
use std::collections::VecDeque;

/// One action of a request.
pub(crate) enum Action {
    /// Begins a transaction. `None` selects the session's isolation level. As in MySQL, an open transaction is
    /// committed first.
    Begin(Option<Isolation>),
    Commit,
    Rollback,
    /// Reads and writes in the open transaction, or in a transaction of its own if none is open.
    Work(Work),
    /// As `Work`, but never in the open transaction.
    Aside(Work),
    /// As `Work`, but always in a transaction of its own, which is not retried.
    Whole(Isolation, Work),
    /// Creates a table. This action, `Alter` and `Drop` commit the open transaction first, as in MySQL.
    Create(TableDef),
    Alter(Box<Alter>),
    Savepoint(Savepoint),
    Drop(Drops),
    /// Another client takes over the session: the open transaction is rolled back, and all settings are reset.
    Attach(Box<Client>),
    /// An answer that needs no table.
    Answer(StepResult),
}

/// An operation on a savepoint, by its name.
pub(crate) enum Savepoint {
    Set(String),
    Back(String),
    Release(String),
}

/// Tables to drop, one operation for each, in this order.
pub(crate) struct Drops {
    pub(crate) names: VecDeque<String>,
    pub(crate) if_exists: bool,
    /// All tables of the statement.
    pub(crate) along: Vec<String>,
    /// Tables that did not exist.
    pub(crate) missing: Vec<String>,
    /// True if foreign keys that refer to the tables are ignored.
    pub(crate) unchecked: bool,
    /// True if the names are those of views.
    pub(crate) view: bool,
}

impl Drops {
    pub fn new(names: impl IntoIterator<Item = String>, if_exists: bool, unchecked: bool) -> Drops {
        let names: VecDeque<String> = names.into_iter().collect();
        let along = Vec::from(names.clone());
        Drops { names, if_exists, along, missing: Vec::new(), unchecked, view: false }
    }
}

/// Work that reads or writes through a transaction, and can be interrupted.
// A session has only one `Work`, so the size of the enum does not matter.
#[allow(clippy::large_enum_variant)]
pub(crate) enum Work {
    Steps(Steps),
    Sql(Box<Statement>),
    Named(Box<Named>),
}

/// Result of running work.
pub(crate) enum Turn {
    Yield,
    /// A part of the result is complete. The work continues when the client has received it, and cannot restart any
    /// more.
    Part,
    /// The work needs ids of this table. It continues when they are reserved.
    Ids(TableId),
    /// This operation replaces all writes of the work, and its verdict is the result: see [`Work::ordered`].
    Order(Bytes),
    /// This table must be created if it does not exist. Then the work restarts.
    Create(TableDef),
    /// The work restarts when this event occurs, or at this time.
    Wait(Mono, Awaited),
    /// The work is complete and has added its results, or it failed. The session then undoes its writes.
    Done(Result<(), Error>),
}

/// The environment of running work.
pub(crate) struct Env<'a> {
    /// True if the work is a whole transaction, so it may go into the log as a statement instead of a write-set.
    pub alone: bool,
    pub txn: &'a mut Txn,
    pub store: &'a Store,
    pub local: &'a mut Local,
    pub ctx: &'a Context<'a>,
    /// The rest of the budget for this slice, about one unit for each row.
    pub budget: &'a mut u32,
    pub vars: &'a mut Vars,
    pub results: &'a mut Vec<StepResult>,
    /// The table for which [`Env::next_id`] had no id.
    pub wants_ids: Option<TableId>,
}

impl Env<'_> {
    /// Begins a statement. It takes a snapshot if the isolation level needs one, and must be called before any read.
    pub fn statement(&mut self) -> Result<(), Error> {
        self.txn.as_galera(self.ctx.galera);
        self.txn.foreign_checks = self.vars.foreign_checks();
        self.txn.statement(self.store, &self.ctx.may_read, &self.ctx.may_go_on)
    }

    /// Cascades the last change to other tables. Must have returned `true` before the next change is made.
    pub fn cascade(&mut self) -> Result<bool, Error> {
        self.txn.cascade(self.store, self.budget)
    }

    /// Gives back the last id taken, because the insert of its row will restart.
    pub fn give_back(&mut self, info: &TableInfo, id: i64) {
        self.local.ids.give_back(self.store, info.id, id);
    }

    /// Takes an id for a new row; `None` means that the work must return `Turn::Ids` for this table.
    pub fn next_id(&mut self, info: &TableInfo) -> Option<i64> {
        let id = self.local.ids.next_id(self.store, info.id);
        if id.is_none() {
            self.wants_ids = Some(info.id);
        }
        id
    }
}

impl Work {
    pub(crate) fn run(&mut self, env: &mut Env<'_>) -> Turn {
        match self {
            Work::Steps(steps) => steps.run(env),
            Work::Sql(statement) => statement.run(env),
            Work::Named(named) => named.run(env),
        }
    }

    /// Builds the result when the work went into the log as one operation. `found` and `changed` are row counts.
    pub(crate) fn ordered(&mut self, found: u64, changed: u64, vars: &mut Vars) -> StepResult {
        match self {
            Work::Steps(_) => StepResult::Done(Done { affected: changed, ..Done::default() }),
            Work::Sql(_) => added(found, changed, vars),
            Work::Named(_) => unreachable!("a lock function orders rows of its own"),
        }
    }

    pub(crate) fn restart(&mut self) {
        match self {
            Work::Steps(steps) => steps.restart(),
            Work::Sql(statement) => statement.restart(),
            Work::Named(named) => named.restart(),
        }
    }
}
