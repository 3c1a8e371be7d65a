//! Takes the locks that a statement has asked for: first it passes the locked tables, then the node's lock table, and
//! at its end the cluster's queues.

use super::imitation::wait_point;
use super::retry::not_waiting;
use super::row_locks::RowLock;
use super::table_locks;
use crate::local::Local;
use crate::session::action::{Turn, Work};
use crate::session::work::Working;
use crate::session::{Context, Session};
use plait_base::rare::{self, Site};
use plait_store::txn::QueuedRow;
use plait_store::txn::locks::{LockRequest, Wanted};
use plait_store::zoo::{self, Bug};
use plait_store::{Error, Isolation, LockMode, Store, Txn};

/// A transaction's records of its locks may take one such part of the cluster's lowest budget.
const LOCKS_PARTS: u64 = 16;

/// The same request for a statement that will run again. If it kept its gaps meanwhile, the holder of its rows could not
/// insert there.
fn without_gaps(mut request: LockRequest) -> Option<LockRequest> {
    match &mut request.wanted {
        Wanted::Gap { .. } => return None,
        Wanted::Searched { keep, .. } => *keep = false,
        Wanted::Key { .. } => {}
    }
    Some(request)
}

fn too_late_to_wait() -> Error {
    Error::TimedOut { what: "a lock, which a statement can't await once it has sent rows,", waited_ms: 0 }
}

fn has_planted_local_locks(work: &Work) -> bool {
    zoo::on(Bug::IntoLocksOneNode) && matches!(work, Work::Sql(statement) if statement.is_select_into())
}

impl Session {
    /// Takes the locks of the statement's last time slice, which has ended with `turn`. `Err` ends the statement.
    pub(crate) fn take_locks(
        &mut self,
        working: &mut Working,
        turn: &Turn,
        request: &str,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Result<RowLock, Error> {
        let (me, is_open) = (ctx.connection, working.own.is_none());
        let is_planted = has_planted_local_locks(&working.work);
        let txn = working.own.as_mut().or(self.txn.as_mut()).expect("work has a transaction");
        if (!working.is_told || txn.asks_for_table())
            && let Some(lock) =
                table_locks::in_the_way(txn, &self.vars, store, ctx.galera.then(|| local.slot()))
        {
            rare::mark(Site::TableLockAwaited);
            txn.take_requests();
            if working.is_told {
                return Err(too_late_to_wait());
            }
            let is_local = (lock.slot, lock.epoch) == (local.slot(), ctx.epoch);
            return Ok(local.queues.await_table(me, lock.name, is_local.then_some(lock.session)));
        }

        // Whoever has a row of a locked table waits for that table, so the table's holder must not wait for another node.
        let may_queue = !working.is_told && !ctx.galera && !self.vars.locks.has_tables() && !is_planted;
        let is_done = matches!(turn, Turn::Done(Ok(())));
        // An autocommit write that changes nothing is not meant as a lock. If it ran again, an upsert would use up another id.
        let asks = may_queue && is_done && (is_open || txn.takes_part() && txn.has_touched());
        let rows = asks.then(|| queued_rows(txn, store, local));
        let rows = rows.and_then(|rows| local.queues.cluster.missing(ctx.now.mono, me, rows));

        if !is_planted {
            txn.record_locks(store, local.held.budget().part(LOCKS_PARTS));
        }
        let is_read_committed = txn.isolation() == Isolation::ReadCommitted;
        let watched = self.vars.watch_requests(txn, turn, local);
        let requests = txn.take_requests();
        let passes_row = |it: &LockRequest| matches!(it.wanted, Wanted::Key { keep: false, .. });
        let goes_on_after_wait =
            is_read_committed && (ctx.galera || requests.as_slice().iter().any(passes_row));
        let asked = if goes_on_after_wait { requests.as_slice().to_vec() } else { Vec::new() };
        let has_requests = requests.len() > 0;
        let kept = |request| if rows.is_some() { without_gaps(request) } else { Some(request) };
        let taken = local.queues.take(me, requests.filter_map(kept));
        if taken.is_ok() {
            txn.note_inserts(store, &watched);
            working.has_passed_all |= is_done;
        }
        txn.may_lack_waits |= has_requests && txn.tables_used().any(|(id, _)| local.queues.is_incomplete(id));

        // A statement that runs beside the open transaction has no locks.
        if is_open || has_requests {
            let listed = local.queues.enter(me, ctx.now.wall);
            (listed.connection, listed.is_read_only) = (self.vars.connection(ctx), self.vars.read_only);
            let before = listed.rows_written;
            listed.follow(txn);
            if let Err(needed) = &taken {
                // InnoDB has changed the row before it waits to insert an entry of a secondary index.
                let ((_, index), _, mode) = needed.lock();
                let is_begun = index.is_some() && mode == LockMode::Insert;
                listed.rows_written = listed.rows_written.min(before + u64::from(is_begun));
            }
            if matches!(turn, Turn::Yield | Turn::Part) || taken.is_err() {
                listed.runs(request);
            }
        }

        match (taken, rows) {
            (Ok(()), None) => Ok(RowLock::Held),
            (Ok(()), Some(rows)) => {
                local.queues.cluster.ask(ctx.now.mono, me, rows);
                Ok(RowLock::Waits)
            }
            (Err(_), _) if working.work.is_nowait() => {
                // The commit must not certify a lock that the statement did not get.
                txn.forget();
                Err(not_waiting())
            }
            (Err(_), _) if working.is_told => Err(too_late_to_wait()),
            (Err(needed), _) => {
                if goes_on_after_wait {
                    working.wait_points.extend(wait_point(&asked, needed.lock(), store));
                }
                Ok(local.queues.enqueue(me, needed, ctx.now.wall))
            }
        }
    }

    /// Called between two steps of a request, and at its end. Releases the locks of a transaction that has ended.
    pub(crate) fn settle_locks(&mut self, is_between_statements: bool, local: &mut Local, ctx: &Context<'_>) {
        if std::mem::take(&mut self.has_ended) || is_between_statements && self.txn.is_none() {
            local.queues.release(ctx.connection);
        } else if let Some(txn) = self.txn.as_mut().filter(|_| is_between_statements) {
            local.queues.end_statement(ctx.connection, txn);
        }
        self.settle_imitation(is_between_statements, local, ctx);
    }
}

/// The rows that a complete statement needs from the cluster's queues. A leader with older rules knows only one mode.
fn queued_rows(txn: &Txn, store: &Store, local: &Local) -> Vec<QueuedRow> {
    let mut rows = txn.queued_rows(|table| store.follows_law() && local.queues.cluster.is_queued(table));
    if !store.follows_law() {
        rows.iter_mut().for_each(|(.., mode)| *mode = LockMode::Exclusive);
    }
    rows
}
