//! Retries: a statement that conflicts is run again, if the client cannot notice the difference.
//!
//! - A statement that is a transaction of its own is run again in a new transaction.
//! - A statement of an open transaction is run again if it may see the newer row: because its writes always see the
//!   newest rows, or because the transaction's snapshot can move past the conflicting write
//!   (`plait_store::Txn::extend`). Otherwise the transaction must begin again.
//! - If a statement needs a lock that another transaction of this node holds, the statement is undone. It runs again
//!   once the lock is free (`row_locks`). The same holds for a locked table, and for the rows of `FOR UPDATE`, which it
//!   must also get from the cluster's queue, and for a search that meets a transaction of another node.

use super::asking::OTHER_NODE;
use super::table_locks;
use crate::local::Local;
use crate::risks::watch;
use crate::session::action::Work;
use crate::session::named::UNLOCK;
use crate::session::work::{WaitsFor, Working};
use crate::session::{Context, Flow, Job, Phase, Progress, RETRIES_MAX, Session};
use plait_base::Mono;
use plait_base::rare::{self, Site};
use plait_store::zoo::{self, Bug};
use plait_store::{Error, Isolation, Store, Txn};
use std::ops::ControlFlow;
use std::time::Duration;

/// How long `NOWAIT` waits for the leader's grant.
const GRANT_WAIT: Duration = Duration::from_secs(1);

/// Maximum number of times that a statement runs again because its own node has changed a row ahead of its scan. It
/// keeps the lock of that row, so each time it gets further.
pub(crate) const OVERTAKEN_MAX: u32 = 64;

/// How long a SERIALIZABLE reader chases the newest rows. A long scan would lose that race each time.
const CHASE_MAX: Duration = Duration::from_millis(250);

/// The event that `LOCK TABLES` waits for, and so do the statements behind it.
const TABLE_USERS: &str = "the end of the transactions that have locked rows of the table";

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
        if let (Error::TooLarge { .. }, Some(txn)) = (&error, working.own.as_ref().or(self.txn.as_ref())) {
            watch::if_large(txn, Some(job.text()), &mut self.vars);
        }
        self.vars.restore(&working.before);

        let lost = match error {
            Error::Conflict { .. } | Error::SchemaChanged { .. } | Error::Deadlock => true,
            // Nobody has won, and each further try pushes the history on for the others.
            Error::TooOld { .. } if working.too_old_left > 0 => {
                working.too_old_left -= 1;
                true
            }
            _ => false,
        };
        if working.own.is_some() {
            if lost && working.tries_left > 0 {
                rare::mark(Site::StatementRetried);
                working.tries_left -= 1;
                self.has_ended |= error == Error::Deadlock && self.txn.is_none();
                // An addition conflicts only with a table's lock. As an ordinary update, it waits for that lock.
                working.as_statement &= !matches!(error, Error::Conflict { .. });
                let waits_for = match error {
                    Error::Conflict { winner, .. } if winner > store.applied() => {
                        WaitsFor::Position(winner, None)
                    }
                    // The change may be applied in several slices, and each try would fail until it is published.
                    Error::SchemaChanged { .. } => WaitsFor::Position(store.applied_unpublished(), None),
                    Error::Deadlock if self.txn.is_none() => WaitsFor::Winner,
                    _ => WaitsFor::Nothing,
                };
                return self.again(job, working, waits_for);
            }
            // PREPARE and GET_LOCK run beside the open transaction, but error 1213 tells the client that this has ended.
            self.txn.take_if(|_| error.code().0 == 1213);
        } else if let (Error::Conflict { winner, .. }, Some(txn)) = (&error, &mut self.txn)
            && working.tries_left > 0
        {
            // A retry can still succeed if the transaction has not read the changed row before.
            working.tries_left -= 1;
            txn.forget();
            rare::mark(Site::WinnerAwaited);
            let waits_for = WaitsFor::Position(*winner, Some(error));
            return self.again(job, working, waits_for);
        } else if error.retry()
            && !matches!(error, Error::TimedOut { .. } | Error::NotPrimary { .. } | Error::Busy { .. })
            && !(zoo::on(Bug::VictimStaysOpen) && error == Error::Deadlock)
        {
            self.txn = None;
        } else if let Some(txn) = &mut self.txn {
            rare::mark(Site::StatementUndone);
            if !zoo::on(Bug::FailedStatementStays) {
                txn.undo();
            }
            txn.statement_ended();
        }
        Flow::Fail(error)
    }

    /// Restarts a statement. A statement that runs in its own transaction gets a new transaction.
    pub(crate) fn again(&mut self, job: &mut Job, mut working: Box<Working>, waits_for: WaitsFor) -> Flow {
        self.vars.restore(&working.before);
        job.results.truncate(working.results_before);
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
        now: Mono,
    ) -> Waited {
        let WaitsFor::Position(winner, error) = &mut working.waits_for else {
            unreachable!("the caller looked");
        };
        if store.applied() < *winner {
            job.phase = Phase::Work(working);
            return ControlFlow::Break(Flow::Return(Progress::Yield));
        }
        let gives_up =
            working.tries_left == 0 || now.since(*working.retries_since.get_or_insert(now)) > CHASE_MAX;
        if let (Some(error), Some(txn)) = (error.take(), &mut self.txn)
            && !txn.sees_newest()
        {
            let has_moved = txn.extend(store);
            let falls_behind = (gives_up || !has_moved) && txn.fall_behind();
            if has_moved || falls_behind {
                return ControlFlow::Continue(working);
            }

            watch::stale(txn, &error, &working.work, job.text(), store, &mut self.vars);
            let has_choice =
                txn.isolation() == Isolation::RepeatableRead && matches!(working.work, Work::Sql(_));
            let error = match error {
                Error::Conflict { table, key, read_at, winner } if has_choice => {
                    Error::NewerRow { table, key, read_at, winner }
                }
                error => error,
            };
            self.txn = None;
            return ControlFlow::Break(Flow::Fail(error));
        }
        ControlFlow::Continue(working)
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
            (working.tries_left, working.retries_since) = (RETRIES_MAX, None);
        }
        if let (None, Some(txn)) = (&working.own, &mut self.txn) {
            txn.forget();
        }
        rare::mark(Site::RowLockAwaited);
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
        if !local.queues.waits(ctx.connection) {
            local.queues.count_wait(ctx.connection, ctx.now.wall);
        }
        if local.queues.take_cluster_deadlock(ctx.connection)
            || local.queues.is_victim(ctx.connection)
            || zoo::on(Bug::WaiterTakenForVictim) && local.queues.waits(ctx.connection)
        {
            rare::mark(Site::DeadlockLost);
            return ControlFlow::Break(self.lose_deadlock(job, working, store, ctx));
        }
        let nowait = working.work.is_nowait();
        let (what, wait) = if local.queues.waits_for_table(ctx.connection) {
            (TABLE_USERS, working.work.table_patience(&self.vars))
        } else if local.queues.waits(ctx.connection) || local.queues.awaits_winner(ctx.connection) {
            ("another transaction of this node, for a row,", self.vars.lock_wait())
        } else if local.queues.cluster.waits(ctx.connection) || local.queues.inquiries.waits(ctx.connection) {
            (OTHER_NODE, if nowait { GRANT_WAIT } else { self.vars.lock_wait() })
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
        let is_forced = !nowait && rare::forced(Site::LockWaitExpired);
        let (what, wait) = if is_forced { (rare::REFUSAL, Duration::ZERO) } else { (what, wait) };
        if ctx.now.mono < since + wait {
            job.phase = Phase::Work(working);
            return ControlFlow::Break(Flow::Return(Progress::Wait(since + wait)));
        }
        local.queues.count_wait(ctx.connection, ctx.now.wall);
        local.queues.leave(ctx.connection);
        let error = if nowait && what != UNLOCK && what != TABLE_USERS {
            not_waiting()
        } else {
            Error::TimedOut { what, waited_ms: wait.as_millis() as u64 }
        };
        ControlFlow::Break(self.failed(job, working, error, store))
    }
}

pub(super) fn not_waiting() -> Error {
    let message = "Statement aborted because lock(s) could not be acquired immediately and NOWAIT is set.";
    Error::Sql { code: 3572, state: "HY000", message: message.into() }
}
