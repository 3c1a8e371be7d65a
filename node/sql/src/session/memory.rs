//! What a session holds of its node's memory, and the check that a statement may go on to hold more.
//!
//! Operators ask the budget themselves as they grow (`execute/held.rs`). Transactions and temporary tables are checked
//! here, after each slice. A statement that meets a passing shortage is undone, waits, and runs again.

use super::{Flow, Job, Phase, Progress, Session};
use crate::local::Local;
use crate::session::vars::Vars;
use crate::session::work::{WaitsFor, Working};
use plait_base::rare::{self, Site};
use plait_base::{Budget, Mono};
use plait_store::memory::FULL;
use plait_store::zoo::{self, Bug};
use plait_store::{Error, Store, Txn};
use std::ops::ControlFlow;
use std::time::Duration;

/// The remedy for a transaction that is too large.
pub(crate) const WRITE_FEWER: &str = "Write or delete fewer rows in one transaction, for example with LIMIT";
/// A transaction may take one such part of the cluster's lowest budget. Applying it costs each node about half as much.
const TRANSACTION_PARTS: u64 = 2;
const MUCH_BYTES: u64 = 64 << 20;
/// Old versions are worth a wait from one such part of the budget on.
const AWAITED_PARTS: u64 = 64;
/// A statement that waits for memory checks it at this interval.
const CHECK_EVERY: Duration = Duration::from_millis(20);

/// A lack of memory that a statement waits for.
pub(super) enum Shortage {
    /// The statement needs little, and tries again after a moment.
    Small,
    /// It tries again when old versions have been freed.
    OldVersions,
}

/// Refuses a change that `grows` the data while the node's measured memory is nearly used up.
pub(crate) fn admit_growth(budget: &Budget, grows: impl FnOnce() -> bool) -> Result<(), Error> {
    if !budget.is_exhausted() || !grows() {
        return Ok(());
    }
    let message = budget.refusal("The store is full: more data", "Delete rows, tables, keys or files");
    Err(Error::Sql { code: FULL, state: "HY000", message })
}

/// Fails if a further savepoint would make the transaction too large.
pub(super) fn admit_savepoint(txn: &Txn, name: &str, vars: &Vars) -> Result<(), Error> {
    let budget = vars.held.budget();
    let more = Txn::savepoint_bytes(name);
    // The writes were admitted before, so a passing shortage refuses only a transaction with very many savepoints.
    let is_within_share = txn.memory_bytes() + more <= budget.part(TRANSACTION_PARTS);
    if is_within_share && budget.admits(txn.savepoints_bytes() + more) {
        return Ok(());
    }

    let message =
        budget.refusal("The transaction", "Release savepoints, or write fewer rows in one transaction");
    Err(Error::Sql { code: 1105, state: "HY000", message })
}

/// Fails as for want of memory, if the simulator forces this site.
pub(super) fn admit_unless_forced(site: Site) -> Result<(), Error> {
    if rare::forced(site) {
        return Err(Error::Sql { code: 1105, state: "HY000", message: rare::REFUSAL.into() });
    }
    Ok(())
}

impl Session {
    /// The memory that would be freed, or not be needed, if the session ended now.
    pub fn memory_bytes(&self) -> u64 {
        let own = match self.job.as_ref().map(|job| &job.phase) {
            Some(Phase::Work(working)) => working.own.as_ref(),
            Some(Phase::Commit { txn, .. }) => Some(&**txn),
            _ => None,
        };
        let transactions = own.into_iter().chain(&self.txn).map(Txn::memory_bytes).sum::<u64>();
        transactions + self.vars.memory_bytes()
    }

    /// Returns whether growing or freeing the rows of its statement, or its temporary tables, can take long.
    pub(super) fn holds_much(&self) -> bool {
        self.vars.held.bytes() + self.admitted[1] > MUCH_BYTES
    }

    /// Fails if the statement's last slice has made its transaction or the temporary tables too large.
    pub(crate) fn admit_memory(&mut self, working: &Working, local: &Local) -> Result<(), Error> {
        let budget = local.held.budget();
        let written = working.own.as_ref().or(self.txn.as_ref()).map_or(0, Txn::memory_bytes);
        let temporary = self.vars.temporary.memory_bytes();
        let [was_written, was_temporary] = std::mem::replace(&mut self.admitted, [written, temporary]);

        if written > was_written || temporary > was_temporary && self.vars.temporary.is_writing() {
            admit_unless_forced(Site::StatementRefused)?;
        }

        // A statement's own transaction may be smaller than that of the statement before it.
        if written > budget.modest_bytes() && (written > was_written || working.own.is_some()) {
            // Half of a transaction's memory is needed only at its commit, so the gauge does not show it yet.
            let listed = local.queues.transactions().map(|(_, txn)| txn.memory_bytes).sum::<u64>();
            let others = listed.saturating_sub(written);
            if written > budget.part(TRANSACTION_PARTS) || !self.vars.held.admits(written / 2 + others / 4) {
                self.admitted[0] = was_written;
                let message = budget.refusal("The transaction", WRITE_FEWER);
                return Err(Error::Sql { code: 1105, state: "HY000", message });
            }
        }

        if temporary > was_temporary && self.vars.temporary.is_writing() && !budget.admits(temporary) {
            self.admitted[1] = was_temporary;
            let message = budget.refusal("A temporary table is full: this session", "Drop temporary tables");
            return Err(Error::Sql { code: FULL, state: "HY000", message });
        }
        Ok(())
    }

    /// Lets a statement that was refused for memory wait, if that is worth it. Otherwise gives the statement back.
    pub(super) fn await_memory(
        &mut self,
        job: &mut Job,
        working: Box<Working>,
        error: &Error,
        store: &Store,
        now: Mono,
    ) -> ControlFlow<Flow, Box<Working>> {
        let may_wait = !working.is_told && !working.frees_abandoned_locks();
        match self.shortage(error, working.lacks_memory_since, store, now).filter(|_| may_wait) {
            None => ControlFlow::Continue(working),
            Some(Shortage::OldVersions) => {
                ControlFlow::Break(self.wait_for_memory(job, working, store.old_bytes(), now))
            }
            Some(Shortage::Small) => {
                let _undone = self.wait_for_memory(job, working, u64::MAX, now);
                ControlFlow::Break(Flow::Return(Progress::Wait(now + CHECK_EVERY)))
            }
        }
    }

    /// The shortage behind an error, if it is likely to pass. `since` is the start of the first wait.
    pub(super) fn shortage(
        &self,
        error: &Error,
        since: Option<Mono>,
        store: &Store,
        now: Mono,
    ) -> Option<Shortage> {
        let (budget, waited) = (self.vars.held.budget(), now.since(since.unwrap_or(now)));
        let is_small =
            self.vars.held.take_refused().is_some_and(|bytes| budget.is_worth_waiting(bytes, waited))
                && waited < self.vars.lock_wait()
                && !zoo::on(Bug::SmallWriteRefused);

        let has_old_versions = match error {
            Error::Sql { code: 1038 | 1041 | 1105, .. } if is_small => return Some(Shortage::Small),
            Error::Sql { code: 1105 | 1038, .. } => store.old_bytes() >= budget.part(AWAITED_PARTS),
            Error::Sql { code: FULL, .. } => budget.is_exhausted(),
            _ => false,
        };
        (has_old_versions && self.expects_memory(since, now)).then_some(Shortage::OldVersions)
    }

    /// All waits of one statement together end after `innodb_lock_wait_timeout`.
    fn expects_memory(&self, since: Option<Mono>, now: Mono) -> bool {
        self.vars.held.budget().is_freeing() && now.since(since.unwrap_or(now)) < self.vars.lock_wait()
    }

    /// Undoes the statement, so that it holds no memory while it waits. `old_bytes` is the size of the old versions.
    pub(super) fn wait_for_memory(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        old_bytes: u64,
        now: Mono,
    ) -> Flow {
        if let (None, Some(txn)) = (&working.own, &mut self.txn)
            && !zoo::on(Bug::MemoryWaitKeepsWrites)
        {
            txn.forget();
        }

        working.lacks_memory_since.get_or_insert(now);
        self.again(job, working, WaitsFor::Memory(old_bytes))
    }

    /// Resumes the statement once half of `old_bytes` is freed, or no more is expected.
    pub(super) fn waited_for_memory(
        &self,
        job: &mut Job,
        working: Box<Working>,
        old_bytes: u64,
        store: &Store,
        now: Mono,
    ) -> ControlFlow<Flow, Box<Working>> {
        if store.old_bytes() < old_bytes / 2 || !self.expects_memory(working.lacks_memory_since, now) {
            return ControlFlow::Continue(working);
        }

        job.phase = Phase::Work(working);
        ControlFlow::Break(Flow::Return(Progress::Wait(now + CHECK_EVERY)))
    }
}
