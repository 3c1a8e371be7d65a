//! Runs a session's statement in time slices, until the statement is complete or must wait.

use super::{Flow, Job, Phase, Progress, RETRIES_MAX, Session, hangs_up, interrupted};
use crate::contention::asking::{Asked, Unanswered};
use crate::contention::inquiries::Stage;
use crate::contention::retry::OVERTAKEN_MAX;
use crate::contention::row_locks::RowLock;
use crate::local::Local;
use crate::request::Rest;
use crate::risks::watch;
use crate::session::Context;
use crate::session::action::{Turn, Work};
use crate::session::env::Env;
use crate::session::state::SavedState;
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Mono, Seqno};
use plait_store::txn::WaitPoint;
use plait_store::{Error, Op, Store, TableId, Txn, Verdict};
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// A statement in progress.
pub(crate) struct Working {
    pub(crate) work: Work,
    /// The statement's own transaction; `None` if it runs in the session's open transaction.
    pub(crate) own: Option<Txn>,
    /// True if an addition (`n = n + 1`) may go into the log as a statement instead of a write-set. Becomes false
    /// after such a statement was refused.
    pub(crate) as_statement: bool,
    /// Number of retries left after a conflict.
    pub(crate) tries_left: u32,
    /// Number of retries left after the history was too short. Nothing renews them.
    pub(crate) too_old_left: u32,
    /// Number of further retries after conflicts with this node's own commits.
    overtaken_left: u32,
    /// The time of its first conflict since it last waited for a lock.
    pub(crate) retries_since: Option<Mono>,
    /// The time at which it first waited for memory.
    pub(crate) lacks_memory_since: Option<Mono>,
    /// The conflicts that it has lost against other nodes, and the units of work of all its runs.
    pub(crate) losses: u32,
    pub(crate) spent: u64,
    /// True if the client has got a part of the result. The statement can't run again then.
    pub(crate) is_told: bool,
    /// Number of results that the request had before this statement.
    pub(crate) results_before: usize,
    /// The state in which each attempt finds the session.
    pub(crate) before: SavedState,
    pub(crate) waits_for: WaitsFor,
    pub(crate) wait_points: Vec<WaitPoint>,
    /// True if an attempt has got all its locks on this node.
    pub(crate) has_passed_all: bool,
    pub(crate) asked: Asked,
}

/// The event for which a statement waits.
pub(crate) enum WaitsFor {
    Nothing,
    /// Waits for a block of ids for the given table.
    Ids(TableId),
    /// Waits for the verdict on committing the statement's own transaction.
    Commit,
    /// Waits for the verdict of an operation that was proposed instead of a write-set.
    Operation,
    /// Waits for the verdict on creating a table that the statement needs.
    Table,
    /// Waits until the conflicting write at this position is published. In an open transaction, also holds the
    /// error to return if the snapshot cannot advance past that write.
    Position(Seqno, Option<Error>),
    /// Waits for a row lock. Holds the time at which the wait began.
    RowLock(Mono),
    /// Waits until old versions of rows are freed. Holds their size when the wait began, in bytes.
    Memory(u64),
    /// Has lost a deadlock, and is about to wait for the end of the transaction that has won.
    Winner,
    /// Has run, and waits for the answers of the other nodes, or for the verdict of the fence that replaces them.
    Answers(Unanswered),
    Fence(Unanswered),
}

impl Working {
    pub(crate) fn new(
        work: Work,
        own: Option<Txn>,
        tries_left: u32,
        results_before: usize,
        before: SavedState,
    ) -> Box<Working> {
        let as_statement = own.is_some();
        let waits_for = WaitsFor::Nothing;
        Box::new(Working {
            work,
            own,
            as_statement,
            tries_left,
            too_old_left: RETRIES_MAX,
            overtaken_left: OVERTAKEN_MAX,
            retries_since: None,
            lacks_memory_since: None,
            losses: 0,
            spent: 0,
            is_told: false,
            results_before,
            before,
            waits_for,
            wait_points: Vec::new(),
            has_passed_all: false,
            asked: Asked::default(),
        })
    }

    /// Returns whether this is the node's own release of named locks. It is tried again at each tick, and would hold up later ones.
    pub(super) fn frees_abandoned_locks(&self) -> bool {
        let writes_locks = |own: &Txn| own.written().any(|(table, _)| table == plait_store::named::TABLE);
        matches!(self.work, Work::Steps(_)) && self.own.as_ref().is_some_and(writes_locks)
    }

    /// Returns whether the simulator may undo the statement after this slice. It does so once, so the statement ends.
    fn may_begin_again(&self, turn: &Turn) -> bool {
        let is_on_rows = matches!(&self.work, Work::Sql(statement) if statement.is_running());
        is_on_rows
            && !self.is_told
            && self.lacks_memory_since.is_none()
            && !matches!(turn, Turn::Done(Err(_)))
    }
}

impl Session {
    /// Returns whether the log may have given the session a lock of which it does not know yet.
    pub fn is_taking_locks(&self) -> bool {
        let Some(Job { phase: Phase::Work(working), .. }) = &self.job else { return false };
        matches!((&working.work, &working.waits_for), (Work::Named(_), WaitsFor::Commit))
    }

    /// Continues a statement: checks whether its wait is over, runs it for one time slice, and handles the
    /// result.
    pub(crate) fn work(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
        budget: &mut u32,
    ) -> Flow {
        working = match self.waited(job, working, store, local, ctx) {
            ControlFlow::Continue(working) => working,
            ControlFlow::Break(flow) => return flow,
        };
        if let Some(error) = self.aborted.take() {
            return self.fail_aborted(job, working, error, store);
        }

        working.waits_for = WaitsFor::Nothing;
        // After a refused commit, the locks that the statement has kept no longer count for other nodes.
        if local.queues.inquiries.of(ctx.connection).is_some_and(|it| it.stage == Stage::Passed) {
            local.queues.end_inquiry(ctx.connection);
        }
        *budget = rare::cut(Site::StatementCut, *budget);
        let before = *budget;
        let turn = self.slice(job, &mut working, store, local, ctx, budget);
        working.spent += u64::from(before.saturating_sub(*budget));
        if !matches!(turn, Turn::Done(Err(Error::Internal { .. }))) {
            match self.take_locks(&mut working, &turn, job.text(), store, local, ctx) {
                Ok(RowLock::Held) => {}
                Ok(RowLock::Waits) => return self.wait_for_row_lock(job, working, ctx),
                Ok(RowLock::Deadlock) => return self.lose_deadlock(job, working, store, ctx),
                Err(error) => return self.failed(job, working, error, store),
            }
        }
        if !matches!(turn, Turn::Done(Err(_)))
            && let Err(error) = self.admit_memory(&working, local)
        {
            let working = match self.await_memory(job, working, &error, store, ctx.now.mono) {
                ControlFlow::Continue(working) => working,
                ControlFlow::Break(flow) => return flow,
            };
            if let Some(txn) = working.own.as_ref().or(self.txn.as_ref()) {
                watch::if_large(txn, Some(job.text()), &mut self.vars);
            }
            return self.failed(job, working, error, store);
        }
        if working.may_begin_again(&turn) && rare::forced(Site::MemoryAwaited) {
            return self.wait_for_memory(job, working, u64::MAX, ctx.now.mono);
        }
        if let Turn::Done(Err(Error::Conflict { winner, .. })) = &turn
            && working.tries_left > 0
            && working.overtaken_left > 0
            && local.is_own(*winner)
        {
            (working.tries_left, working.overtaken_left) =
                (working.tries_left.saturating_add(1), working.overtaken_left - 1);
        }
        match turn {
            Turn::Yield => {
                rare::mark(Site::StatementPaused);
                job.phase = Phase::Work(working);
                Flow::Return(Progress::Yield)
            }
            Turn::Part => {
                rare::mark(Site::AnswerInParts);
                (working.tries_left, working.results_before, working.is_told) = (0, 0, true);
                job.phase = Phase::Work(working);
                self.part(job, Rest::Rows)
            }
            Turn::Ids(table) => {
                rare::mark(Site::IdsAwaited);
                let op = local.ids.reserve(store, table);
                order(job, working, WaitsFor::Ids(table), op)
            }
            Turn::Order(op) => order(job, working, WaitsFor::Operation, op),
            Turn::Create(def) => order(job, working, WaitsFor::Table, Op::Create(*def).encode()),
            Turn::Wait(until, what) => {
                // An earlier attempt of LOCK TABLES may have got its tables on this node.
                if self.txn.is_none() {
                    local.queues.release(ctx.connection);
                }
                local.queues.wait_for(ctx.connection, what);
                let _restarted = self.again(job, working, WaitsFor::Nothing);
                Flow::Return(Progress::Wait(until))
            }
            Turn::Done(Err(error @ Error::Sql { code: 1038 | 1041, .. })) => {
                match self.await_memory(job, working, &error, store, ctx.now.mono) {
                    ControlFlow::Continue(mut working) => {
                        working.before.keep_variables(&self.vars);
                        self.failed(job, working, error, store)
                    }
                    ControlFlow::Break(flow) => flow,
                }
            }
            Turn::Done(Err(error)) if hangs_up(&error) => self.conclude(job, working, Err(error), store, ctx),
            Turn::Done(Err(error)) if !error.retry() => {
                self.ask_others(job, working, Err(error), store, local, ctx)
            }
            Turn::Done(Err(error)) => match job.lease_due(&error, ctx) {
                Some(due) if !working.is_told => self.await_lease(job, working, due),
                _ => self.failed_or_starved(job, working, error, store, local, ctx),
            },
            Turn::Done(Ok(())) => self.ask_others(job, working, Ok(()), store, local, ctx),
        }
    }

    /// Ends a statement that will not run again for a lock or a conflict.
    pub(crate) fn conclude(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        outcome: Result<(), Error>,
        store: &Store,
        ctx: &Context<'_>,
    ) -> Flow {
        if let (None, Some(txn), Ok(())) = (&working.own, &mut self.txn, &outcome)
            && let Err(error) = txn.check_reader(store, self.slot)
        {
            job.rest_on(store.applied());
            working.tries_left = 0;
            return self.failed(job, working, error, store);
        }

        let Err(error) = outcome else { return self.ran(job, working, store, ctx) };
        working.before.keep_variables(&self.vars);
        self.failed(job, working, error, store)
    }

    /// Checks whether the awaited event has occurred. `Continue` means that the statement can run.
    fn waited(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> ControlFlow<Flow, Box<Working>> {
        let free = matches!(
            working.waits_for,
            WaitsFor::Nothing
                | WaitsFor::Position(..)
                | WaitsFor::RowLock(_)
                | WaitsFor::Memory(_)
                | WaitsFor::Answers(_)
        );
        if free && std::mem::take(&mut job.interrupted) {
            rare::mark(Site::StatementInterrupted);
            local.queues.count_wait(ctx.connection, ctx.now.wall);
            local.queues.leave(ctx.connection);
            return ControlFlow::Break(self.failed(job, working, interrupted(), store));
        }
        ControlFlow::Break(match working.waits_for {
            WaitsFor::Nothing => return ControlFlow::Continue(working),
            WaitsFor::Position(..) => return self.waited_for_position(job, working, store, ctx.now.mono),
            WaitsFor::Memory(old_bytes) => {
                return self.waited_for_memory(job, working, old_bytes, store, ctx.now.mono);
            }
            WaitsFor::Winner => {
                local.queues.wait_for_winner(ctx.connection);
                self.again(job, working, WaitsFor::RowLock(ctx.now.mono))
            }
            WaitsFor::RowLock(since) => {
                return self.waited_for_row_lock(job, working, since, store, local, ctx);
            }
            WaitsFor::Answers(_) | WaitsFor::Fence(_) => {
                match std::mem::replace(&mut working.waits_for, WaitsFor::Nothing) {
                    WaitsFor::Answers(it) => self.waited_for_answers(job, working, it, store, local, ctx),
                    WaitsFor::Fence(it) => self.waited_for_fence(job, working, it, store, local, ctx),
                    _ => unreachable!("it was looked at above"),
                }
            }
            WaitsFor::Ids(table) => match self.reserved(job, table, store, local) {
                Ok(()) => return ControlFlow::Continue(working),
                Err(error) => self.failed(job, working, error, store),
            },
            WaitsFor::Operation => match job.ruled(store) {
                Ok((found, changed)) => {
                    watch::added(job, &working, store, local, &mut self.vars);
                    let result = working.work.ordered(found as u64, changed as u64, &mut self.vars);
                    job.results.push(result);
                    Flow::Continue
                }
                // Rerun the statement as an ordinary update, so that it reads the row and reports the error for that row.
                Err(Error::OutOfRange { .. }) => {
                    working.as_statement = false;
                    self.again(job, working, WaitsFor::Nothing)
                }
                Err(error) => self.refused(job, working, error, store),
            },
            WaitsFor::Table => match job.ruled(store) {
                Ok(_) | Err(Error::TableExists { .. }) => self.again(job, working, WaitsFor::Nothing),
                Err(error) => self.failed(job, working, error, store),
            },
            WaitsFor::Commit => match job.ruled(store) {
                Ok(_) => {
                    if let Some(own) = &working.own {
                        watch::committed(own, Some(job.text()), store, &mut self.vars);
                    }
                    self.finished(job, working, ctx)
                }
                Err(error) => {
                    watch::refused(&error, Some(job.text()), local, &mut self.vars);
                    match error {
                        Error::Conflict { .. } => {
                            self.failed_or_starved(job, working, error, store, local, ctx)
                        }
                        _ => self.refused(job, working, error, store),
                    }
                }
            },
        })
    }

    /// Handles the verdict of a request to reserve a block of ids.
    fn reserved(
        &mut self,
        job: &mut Job,
        table: TableId,
        store: &Store,
        local: &mut Local,
    ) -> Result<(), Error> {
        match job.verdict.take().expect("it was waited for") {
            Ok(Verdict::Done { first, last, .. }) => {
                local.ids.tidy(store);
                local.ids.grant(store, table, first, last);
                Ok(())
            }
            Ok(Verdict::Refused(error)) => {
                job.rest_on(store.applied());
                Err(match (error, store.name_of(table)) {
                    (Error::SchemaChanged { .. }, Some(name)) => {
                        Error::SchemaChanged { table: name.to_owned() }
                    }
                    (error, _) => error,
                })
            }
            Err(error) => Err(error),
        }
    }

    /// Handles the refusal of the statement's operation, after adding the table's name to the error.
    fn refused(&mut self, job: &mut Job, working: Box<Working>, error: Error, store: &Store) -> Flow {
        let error = match &working.own {
            Some(txn) => txn.named(error),
            None => error,
        };
        self.failed(job, working, error, store)
    }

    /// Runs the statement until its budget is spent, it is complete, or it must wait.
    fn slice(
        &mut self,
        job: &mut Job,
        working: &mut Working,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
        budget: &mut u32,
    ) -> Turn {
        let is_open = working.own.is_none();
        let txn = working.own.as_mut().or(self.txn.as_mut()).expect("work has a transaction");
        // Lock functions such as `GET_LOCK` must also wait for other nodes, so node-local row locks would not help.
        txn.lists_locks = !matches!(working.work, Work::Named(_));
        txn.origin = Some(local.slot());
        txn.list_all_rows(local.queues.cluster.has_queued_tables());
        txn.resume_after(&working.wait_points, working.has_passed_all);
        txn.locks_as_mysql = self.vars.client.steering.imitation.is_some_and(|it| it.is_mysql);
        if self.vars.client.draws.is_some() {
            txn.list_accesses();
        }

        let mut env = Env {
            is_open,
            is_told: working.is_told,
            alone: working.as_statement && self.vars.locks.is_empty(),
            txn,
            store,
            local,
            ctx,
            budget,
            vars: &mut self.vars,
            results: &mut job.results,
            wants_ids: None,
        };
        let work = &mut working.work;
        // Catch panics, so that a bug in planning or execution ends only this statement and its session instead of
        // crashing the node.
        let turn = catch_unwind(AssertUnwindSafe(|| work.run(&mut env))).unwrap_or_else(|panic| {
            let why = (panic.downcast_ref::<String>().map(String::as_str))
                .or_else(|| panic.downcast_ref::<&str>().copied())
                .unwrap_or("a panic without words");
            Turn::Done(Err(Error::Internal { why: why.to_owned() }))
        });
        let rests_on = env.txn.depends_on();
        let accesses = env.txn.take_accesses();
        job.rest_on(rests_on);
        self.note_accesses(accesses);
        turn
    }

    /// Called when the statement has run to its end. Commits if the statement runs in its own transaction.
    fn ran(&mut self, job: &mut Job, mut working: Box<Working>, store: &Store, ctx: &Context<'_>) -> Flow {
        let Some(own) = &mut working.own else {
            let txn = self.txn.as_mut().expect("work has a transaction");
            txn.statement_ended();
            self.vars.temporary.succeeded();
            return Flow::Continue;
        };
        if !matches!(working.work, Work::Named(_))
            && let Err(error) = self.vars.locks.stand_behind(own, store)
        {
            return self.failed(job, working, error, store);
        }
        match job.send(own, store, &self.vars.held) {
            Ok(None) => self.finished(job, working, ctx),
            Ok(Some(op)) => order(job, working, WaitsFor::Commit, op),
            Err(error) => match self.await_memory(job, working, &error, store, ctx.now.mono) {
                ControlFlow::Continue(working) => self.failed(job, working, error, store),
                ControlFlow::Break(flow) => flow,
            },
        }
    }

    /// Called when the statement is complete and its own transaction has committed.
    fn finished(&mut self, job: &mut Job, working: Box<Working>, ctx: &Context<'_>) -> Flow {
        self.vars.temporary.succeeded();
        if self.txn.is_none() {
            self.vars.temporary.commit();
        }
        let Work::Named(mut named) = working.work else { return Flow::Continue };
        match named.finish(&mut self.vars, ctx) {
            Ok(result) => self.resume_starved(job).unwrap_or_else(|| {
                job.results.extend(result);
                Flow::Continue
            }),
            Err(error) => Flow::Fail(error),
        }
    }
}

/// Returns an operation to put into the log. The statement then waits for the operation's verdict.
pub(crate) fn order(job: &mut Job, mut working: Box<Working>, waits_for: WaitsFor, op: Bytes) -> Flow {
    working.waits_for = waits_for;
    job.phase = Phase::Work(working);
    Flow::Return(Progress::Order(op))
}
