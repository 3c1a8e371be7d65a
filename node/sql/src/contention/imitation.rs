//! The conflicts in which `galera_compat` fails a client as MariaDB does, although Plait could spare it.
//!
//! - A write of another node aborts each local transaction whose lock is in its way ([`Session::abort`]).
//! - An autocommit statement that loses a deadlock does not run again.
//! - The lock table has two more kinds of deadlock (`RowLockTable::imitates_mariadb`).
//! - At `READ COMMITTED`, a statement goes on where it has waited ([`WaitPoint`]).
//!
//! `tests/imitations` compares these rules with MariaDB and Galera.

use crate::session::work::{WaitsFor, Working};
use crate::session::{Context, Flow, Job, Phase, Session};
use plait_store::txn::WaitPoint;
use plait_store::txn::locks::{KeySpace, LockRequest, Wanted};
use plait_store::{ApplierLock, Error, LockMode, Store, key};

impl Session {
    /// Lets the transaction fail at its next step, because `lock` has overridden one of its own. The caller then releases
    /// all of them. Returns false if the commit is already under way, so that certification decides.
    pub fn abort(&mut self, lock: &ApplierLock, store: &Store) -> bool {
        let is_committing = match self.job.as_ref().map(|job| &job.phase) {
            Some(Phase::Work(working)) => matches!(working.waits_for, WaitsFor::Commit | WaitsFor::Operation),
            Some(Phase::Commit { .. }) => true,
            _ => false,
        };
        if is_committing {
            return false;
        }

        self.aborted = Some(Error::Conflict {
            table: store.name_of(lock.space.0).unwrap_or_default().to_owned(),
            key: key::show(&lock.row),
            read_at: self.snapshot().unwrap_or(store.applied()),
            winner: lock.seqno,
        });
        true
    }

    /// Ends the open transaction of an aborted statement. An autocommit statement runs again, as with `wsrep_retry_autocommit`.
    pub(crate) fn fail_aborted(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        error: Error,
        store: &Store,
    ) -> Flow {
        if self.txn.take().is_some() {
            working.tries_left = 0;
        }
        working.wait_points.clear();
        self.failed(job, working, error, store)
    }

    pub(crate) fn lose_deadlock(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        store: &Store,
        ctx: &Context<'_>,
    ) -> Flow {
        if ctx.galera {
            working.tries_left = 0;
        }
        self.failed(job, working, Error::Deadlock, store)
    }
}

/// The place of the search that must wait for `key`. `None` if a write needs that lock, and no search.
pub(super) fn wait_point(
    requests: &[LockRequest],
    (space, key, mode): (KeySpace, &[u8], LockMode),
    store: &Store,
) -> Option<WaitPoint> {
    if mode.is_of_table() || matches!(mode, LockMode::Insert | LockMode::Parent | LockMode::Adding) {
        return None;
    }

    // A search in a secondary index asks for an entry, and then for its row in the same mode.
    let key_of = |request: &LockRequest| match &request.wanted {
        Wanted::Key { key, mode: own, .. } if *own == mode => Some(key.to_vec()),
        _ => None,
    };
    let is_awaited =
        |request: &LockRequest| request.space == space && key_of(request).as_deref() == Some(key);
    let entry = requests.iter().position(is_awaited).and_then(|at| {
        let entry = &requests[at.checked_sub(1)?];
        let is_index = entry.space.0 == space.0 && entry.space.1.is_some() && space.1.is_none();
        is_index.then_some((entry.space, key_of(entry)?))
    });

    let (space, key) = entry.unwrap_or((space, key.to_vec()));
    Some(WaitPoint { space, key, at: store.applied() })
}
