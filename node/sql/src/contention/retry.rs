//! Retries: a statement that conflicts is run again, if the client cannot notice the difference.
//!
//! - A statement that is a transaction of its own is run again in a new transaction.
//! - A statement of an open transaction is run again if the transaction's snapshot can move past the
//!   conflicting write (`plait_store::Txn::extend`). Otherwise the transaction must begin again.
//! - If a statement wrote a row that is locked by another transaction of this node, the statement is undone.
//!   It runs again once it has the lock (`row_locks`). The same holds for a locked table, and for the rows of
//!   `FOR UPDATE`, which it must also get from the cluster's queue.

use super::row_locks::{Awaited, HELD_MAX, RowLock};
use super::table_locks;
use crate::local::Local;
use crate::risks::watch;
use crate::session::action::Work;
use crate::session::named::UNLOCK;
use crate::session::work::{WaitsFor, Working};
use crate::session::{Context, Flow, Job, Phase, Progress, RETRIES_MAX, Session};
use plait_base::Mono;
use plait_store::{Error, StepResult, Store, Txn};
use std::ops::ControlFlow;
use std::time::Duration;

/// How long `NOWAIT` waits for the leader's grant.
const GRANT_WAIT: Duration = Duration::from_secs(1);

type Waited = ControlFlow<Flow, Box<Working>>;

impl Session {
    /// Handles a failed statement. After a conflict, retries the statement if possible. Otherwise undoes its
    /// writes, or ends the whole transaction if only a new transaction can succeed.
    pub(crate) fn failed(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        error: Error,
        store: &Store,
    ) -> Flow {
        job.results.truncate(working.results_before);
        if let (Error::TooLarge { .. }, Some(txn)) = (&error, working.own.as_ref().or(self.txn.as_ref())) {
            watch::if_large(txn, Some(job.text()), &mut self.vars);
        }
        let lost = matches!(
            error,
            Error::Conflict { .. } | Error::TooOld { .. } | Error::SchemaChanged { .. } | Error::Deadlock
        );
        if working.own.is_some() {
            if lost && working.tries_left > 0 {
                working.tries_left -= 1;
                // An addition conflicts only with a table's lock. As an ordinary update, it waits for that lock.
                working.as_statement &= !matches!(error, Error::Conflict { .. });
                let waits_for = match error {
                    Error::Conflict { winner, .. } if winner > store.applied() => {
                        WaitsFor::Position(winner, None)
                    }
                    _ => WaitsFor::Nothing,
                };
                return self.again(job, working, waits_for);
            }
        } else if let (Error::Conflict { winner, .. }, Some(txn)) = (&error, &mut self.txn)
            && working.tries_left > 0
        {
            // A retry can still succeed if the transaction has not read the changed row before.
            working.tries_left -= 1;
            txn.forget();
            let waits_for = WaitsFor::Position(*winner, Some(error));
            return self.again(job, working, waits_for);
        } else if error.retry() && !matches!(error, Error::TimedOut { .. } | Error::NotPrimary { .. }) {
            self.txn = None;
        } else if let Some(txn) = &mut self.txn {
            txn.undo();
            txn.statement_ended();
            self.log.forget();
        }
        Flow::Fail(error)
    }

    /// Restarts a statement. A statement that runs in its own transaction gets a new transaction.
    pub(crate) fn again(&mut self, job: &mut Job, mut working: Box<Working>, waits_for: WaitsFor) -> Flow {
        working.own = working.own.map(|own| Txn::new(own.isolation()));
        working.work.restart();
        working.waits_for = waits_for;
        job.phase = Phase::Work(working);
        Flow::Continue
    }

    /// Once the conflicting write is published, runs the statement again with a snapshot that includes that
    /// write.
    pub(crate) fn waited_for_position(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        store: &Store,
    ) -> Waited {
        let WaitsFor::Position(winner, error) = &mut working.waits_for else {
            unreachable!("the caller looked");
        };
        if store.applied() < *winner {
            job.phase = Phase::Work(working);
            return ControlFlow::Break(Flow::Return(Progress::Yield));
        }
        if let (Some(error), Some(txn)) = (error.take(), &mut self.txn)
            && !txn.extend(store)
        {
            watch::stale(txn, &error, &working.work, job.text(), store, &mut self.vars);
            self.txn = None;
            return ControlFlow::Break(Flow::Fail(error));
        }
        ControlFlow::Continue(working)
    }

    /// Checks that the statement has used no locked table, and requests the locks of all rows that it wrote or read
    /// under lock.
    pub(crate) fn lock_rows(
        &self,
        job: &Job,
        working: &Working,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> RowLock {
        let txn = working.own.as_ref().or(self.txn.as_ref()).expect("work has a transaction");
        let has_rows =
            || job.results.iter().skip(working.results_before).any(|r| matches!(r, StepResult::Rows(_)));
        // A statement that has sent a part of its rows has no tries left, and must not run again.
        let is_told = working.tries_left == 0 && matches!(working.work, Work::Sql(_)) && has_rows();
        if !is_told && let Some(name) = table_locks::in_the_way(txn, &self.vars, store) {
            local.queues.wait_for(ctx.connection, Awaited::Table(name));
            return RowLock::Waits;
        }
        // Whoever has a row of a locked table waits for that table, so the table's holder must not wait for the row.
        if self.vars.locks.has_tables() {
            return RowLock::Held;
        }
        for (table, key) in txn.touched().take(HELD_MAX) {
            match local.queues.ask(ctx.connection, table, key) {
                RowLock::Held => {}
                other => return other,
            }
        }
        let rows = txn.locked_keys();
        if rows.is_empty() || working.own.is_some() || is_told || ctx.galera || !has_rows() {
            return RowLock::Held;
        }
        local.queues.cluster.ask(ctx.now.mono, ctx.connection, rows)
    }

    /// Undoes the statement. It is run again when the session gets the lock.
    pub(crate) fn wait_for_row_lock(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        ctx: &Context<'_>,
    ) -> Flow {
        // The holder usually changes the row, and that conflict must not use up the statement's tries.
        if working.tries_left > 0 {
            working.tries_left = RETRIES_MAX;
        }
        job.results.truncate(working.results_before);
        if let (None, Some(txn)) = (&working.own, &mut self.txn) {
            txn.forget();
        }
        self.again(job, working, WaitsFor::RowLock(ctx.now.mono))
    }

    /// Resumes the statement if it has been granted its row lock. `since` is the start of the wait.
    pub(crate) fn waited_for_row_lock(
        &mut self,
        job: &mut Job,
        working: Box<Working>,
        since: Mono,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Waited {
        if let Some(table) = local.queues.cluster.take_queued(ctx.connection) {
            watch::conflict(store.name_of(table), Some(job.text()), &mut self.vars);
        }
        if local.queues.cluster.take_deadlock(ctx.connection) {
            return ControlFlow::Break(self.failed(job, working, Error::Deadlock, store));
        }
        let nowait = matches!(&working.work, Work::Sql(statement) if statement.nowait);
        let (what, wait) = if local.queues.waits(ctx.connection) {
            (
                "another transaction of this node, for a row,",
                if nowait { Duration::ZERO } else { self.vars.lock_wait() },
            )
        } else if local.queues.cluster.waits(ctx.connection) {
            (
                "a transaction of another node, for a row,",
                if nowait { GRANT_WAIT } else { self.vars.lock_wait() },
            )
        } else if local.queues.awaits_table(ctx.connection) {
            (UNLOCK, table_locks::patience(&self.vars))
        } else {
            // The snapshot may be from the middle of the work that the table's lock has protected.
            if local.queues.take_table(ctx.connection)
                && let (None, Some(txn)) = (&working.own, &mut self.txn)
            {
                txn.extend(store);
            }
            return ControlFlow::Continue(working);
        };
        if ctx.now.mono < since + wait {
            job.phase = Phase::Work(working);
            return ControlFlow::Break(Flow::Return(Progress::Wait(since + wait)));
        }
        local.queues.leave(ctx.connection);
        let error = if nowait && what != UNLOCK {
            let message =
                "Statement aborted because lock(s) could not be acquired immediately and NOWAIT is set.";
            Error::Sql { code: 3572, state: "HY000", message: message.into() }
        } else {
            Error::TimedOut { what, waited_ms: wait.as_millis() as u64 }
        };
        ControlFlow::Break(self.failed(job, working, error, store))
    }
}
