//! The wait of a statement that needs a lease while its node has none.
//!
//! The lease can end between any two slices of a request. So only the statement that misses it runs again, never the request.

use super::action::Action;
use super::work::{WaitsFor, Working};
use super::{Context, Flow, Job, Phase, Progress, Session};
use plait_base::Mono;
use plait_store::Error;

impl Job {
    /// The time until which a statement with this error waits for a lease; `None` if it must fail now.
    pub(super) fn lease_due(&mut self, error: &Error, ctx: &Context<'_>) -> Option<Mono> {
        if ctx.may_read.is_ok() || !matches!(error, Error::NotPrimary { .. }) {
            return None;
        }
        let due = *self.lease_missed.get_or_insert(ctx.now.mono) + ctx.lease_wait;
        (ctx.now.mono < due).then_some(due)
    }

    /// Handles the error of an action that has changed nothing.
    pub(super) fn fail_or_await_lease(&mut self, error: Error, action: Action, ctx: &Context<'_>) -> Flow {
        let Some(due) = self.lease_due(&error, ctx) else { return Flow::Fail(error) };
        self.phase = Phase::Again(action);
        Flow::Return(Progress::Wait(due))
    }
}

impl Session {
    /// Returns whether a session that has returned [`Progress::Wait`] must run as soon as its node has a lease, or is cut off.
    pub fn awaits_lease(&self) -> bool {
        self.job.as_ref().is_some_and(|job| job.lease_missed.is_some())
    }

    /// Undoes a statement, so that it begins again after the wait.
    pub(super) fn await_lease(&mut self, job: &mut Job, working: Box<Working>, due: Mono) -> Flow {
        if let (None, Some(txn)) = (&working.own, &mut self.txn) {
            txn.forget();
        }
        let _restarted = self.again(job, working, WaitsFor::Nothing);
        Flow::Return(Progress::Wait(due))
    }
}
