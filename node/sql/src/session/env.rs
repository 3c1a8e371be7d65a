//! The environment in which a statement runs: its transaction, its session, and what is left of its time slice.

use crate::bind::tree::Table;
use crate::execute::Stop;
use crate::function::Checks;
use crate::local::Local;
use crate::session::Context;
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use plait_store::txn::Mark;
use plait_store::{Error, IdRun, Isolation, Settings, StepResult, Store, TableId, Txn};
use std::sync::LazyLock;

/// The environment in which a `Work` runs.
pub(crate) struct Env<'a> {
    /// True if the work is a whole transaction, so it may go into the log as a statement instead of a write-set.
    pub alone: bool,
    /// True if `txn` is the session's open transaction, and not the work's own.
    pub is_open: bool,
    /// True if the client has got a part of the result, so the work can't run again.
    pub is_told: bool,
    pub txn: &'a mut Txn,
    pub store: &'a Store,
    pub local: &'a mut Local,
    pub ctx: &'a Context<'a>,
    /// The remaining budget for this time slice. Processing a row costs about one unit.
    pub budget: &'a mut u32,
    pub vars: &'a mut Vars,
    pub results: &'a mut Vec<StepResult>,
    /// The table for which [`Env::new_id`] had no id.
    pub wants_ids: Option<TableId>,
}

/// A moment within a statement, to which its writes can be undone: in the cluster's tables, and in the temporary ones.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Place(Mark, Option<Mark>);

/// Runs `work` outside of any time slice. It may look up tables, but reads no rows.
pub(crate) fn with_tables<T>(
    txn: &mut Txn,
    store: &Store,
    vars: &mut Vars,
    ctx: &Context<'_>,
    work: impl FnOnce(&mut Env<'_>) -> T,
) -> T {
    let (local, results, budget) = (&mut Local::new(vars.slot), &mut Vec::new(), &mut { u32::MAX });
    work(&mut Env {
        alone: false,
        is_open: false,
        is_told: false,
        txn,
        store,
        local,
        ctx,
        budget,
        vars,
        results,
        wants_ids: None,
    })
}

/// Runs `work` where there are no tables.
pub(crate) fn without_tables<T>(
    vars: &mut Vars,
    ctx: &Context<'_>,
    work: impl FnOnce(&mut Env<'_>) -> T,
) -> T {
    static EMPTY: LazyLock<Store> =
        LazyLock::new(|| Store::new(Settings::default(), 0, crate::compile_check));
    with_tables(&mut Txn::new(Isolation::ReadCommitted), &EMPTY, vars, ctx, work)
}

impl Env<'_> {
    /// Begins a statement. It takes a snapshot if the isolation level needs one, and must be called before any read.
    pub fn statement(&mut self) -> Result<(), Error> {
        self.txn.as_galera(self.ctx.galera);
        self.txn.writes_newest = !self.vars.snapshot_isolation(self.ctx);
        self.txn.foreign_checks = self.vars.foreign_checks();
        self.txn.statement(self.store, &self.ctx.may_read, &self.ctx.may_go_on)
    }

    /// Looks up a table by its name in the store. A temporary table hides any other.
    pub fn table(&mut self, name: &str) -> Result<Table, Error> {
        let table = match self.vars.temporary.table(name) {
            Some(table) => table,
            None => Table::new(self.txn.table(self.store, name)?, false),
        };
        self.vars.has_used_table = true;
        Ok(table)
    }

    /// The transaction and the store in which a table is read and written, and the budget.
    pub fn reader(&mut self, table: &Table) -> (&mut Txn, &Store, &mut u32) {
        let (txn, store) =
            if table.temporary { self.vars.temporary.reader() } else { (&mut *self.txn, self.store) };
        (txn, store, self.budget)
    }

    pub fn store_of(&self, table: &Table) -> &Store {
        if table.temporary { self.vars.temporary.store() } else { self.store }
    }

    /// Returns whether an addition can't move a row into a gap that this node has locked. It would not wait for that lock.
    pub fn may_add_to(&self, table: TableId) -> bool {
        !self.local.queues.has_index_gaps(self.ctx.connection, table)
    }

    pub fn rows_about(&self, table: &Table) -> u64 {
        self.store_of(table).rows_about(table.info.id)
    }

    /// The session's rules for evaluating expressions.
    pub fn checks(&self, strict: bool) -> Checks {
        let mut checks = Checks::new(
            strict,
            self.vars.mode().conversion(),
            self.vars.zone().clone(),
            self.vars.now(self.ctx),
            0,
        );
        checks.divides_silently = !self.vars.mode().has(SqlMode::ERROR_FOR_DIVISION_BY_ZERO);
        checks.limits_columns = self.vars.client.backup_rules.is_none();
        checks.held = Some(self.vars.held.clone());
        checks.system_zone = self.vars.state.system.system_zone.clone();
        checks
    }

    /// A seed for `RAND()` and `UUID()`, which differs for each statement, session and node.
    pub fn new_seed(&mut self) -> u64 {
        self.vars.seeds += 1;
        let ctx = self.ctx;
        let parts = [
            self.vars.seeds,
            ctx.connection,
            self.vars.slot.get().into(),
            ctx.epoch.0,
            ctx.now.wall.0 as u64,
        ];
        parts
            .into_iter()
            .fold(0, |seed: u64, part| (seed.rotate_left(29) ^ part).wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// Takes an id for a new row. The statement has `rows` rows left, with this one; their ids are evenly spaced if
    /// it keeps `run`. Pauses if ids must be reserved first.
    pub fn new_id(&mut self, table: &Table, run: &mut IdRun, rows: usize) -> Result<i64, Stop> {
        if table.temporary {
            return self.vars.temporary.new_id(table.info.id);
        }
        self.local.ids.pass_chosen(self.store, self.txn, table.info.id, run);
        let id = self.local.ids.next_of_run(self.store, table.info.id, run, rows as u64);
        self.wants_ids = id.is_none().then_some(table.info.id);
        let id = id.ok_or(Stop::Pause)?;
        Ok(self.vars.client.draws.as_ref().map_or(id, |draws| draws.id(&mut self.vars.state.draws, id)))
    }

    /// Ends the ids of a statement that has inserted all its rows.
    pub fn finish_ids(&mut self, table: &Table, run: &IdRun) {
        if !table.temporary {
            self.local.ids.finish(self.store, table.info.id, run);
        }
    }

    pub fn place(&mut self) -> Place {
        Place(self.txn.here(), self.vars.temporary.txn().map(|txn| txn.here()))
    }

    /// Undoes the writes since that moment.
    pub fn back_to(&mut self, Place(shared, own): Place) {
        self.txn.undo_since(shared);
        if let Some((txn, own)) = self.vars.temporary.txn().zip(own) {
            txn.undo_since(own);
        }
    }
}
