//! Retries: a statement that conflicts is run again, if the client cannot notice the difference.
//!
//! - A statement that is a transaction of its own is run again in a new transaction.
//! - A statement of an open transaction is run again if the transaction's snapshot can move past the
//!   conflicting write (`plait_store::Txn::extend`). Otherwise the transaction must begin again.
//! - If a statement wrote a row that is locked by another transaction of this node, the statement is undone.
//!   It runs again once it has the lock (`row_locks`).

use super::row_locks::{HELD_MAX, RowLock};
use crate::local::Local;
use crate::session::work::{WaitsFor, Working};
use crate::session::{Context, Flow, Job, Phase, Progress, Session};
use plait_base::Mono;
use plait_store::{Error, Store, Txn};
use std::ops::ControlFlow;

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
        let lost = matches!(
            error,
            Error::Conflict { .. } | Error::TooOld { .. } | Error::SchemaChanged { .. } | Error::Deadlock
        );
        if working.own.is_some() {
            if lost && working.tries_left > 0 {
                working.tries_left -= 1;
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
            self.txn = None;
            return ControlFlow::Break(Flow::Fail(error));
        }
        ControlFlow::Continue(working)
    }

    /// Requests the locks of all rows that the statement wrote or read under lock.
    pub(crate) fn lock_rows(&self, working: &Working, local: &mut Local, ctx: &Context<'_>) -> RowLock {
        let txn = working.own.as_ref().or(self.txn.as_ref()).expect("work has a transaction");
        for (table, key) in txn.touched().take(HELD_MAX) {
            match local.queues.ask(ctx.connection, table, key) {
                RowLock::Held => {}
                other => return other,
            }
        }
        RowLock::Held
    }

    /// Undoes the statement. It is run again when the session gets the lock.
    pub(crate) fn wait_for_row_lock(
        &mut self,
        job: &mut Job,
        working: Box<Working>,
        ctx: &Context<'_>,
    ) -> Flow {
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
        if !local.queues.waits(ctx.connection) {
            return ControlFlow::Continue(working);
        }
        let wait = self.vars.lock_wait();
        if ctx.now.mono < since + wait {
            job.phase = Phase::Work(working);
            return ControlFlow::Break(Flow::Return(Progress::Wait(since + wait)));
        }
        local.queues.leave(ctx.connection);
        let what = "another transaction of this node, for a row,";
        let error = Error::TimedOut { what, waited_ms: wait.as_millis() as u64 };
        ControlFlow::Break(self.failed(job, working, error, store))
    }
}
