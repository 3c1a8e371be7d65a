//! Lets `plait test` steer a session: it pauses where the simulator must decide, and imitates one real server's locks.
//!
//! A pause is an answer in parts ([`Rest::Results`]), so [`Request::More`](crate::Request::More) ends it.
//! Invariant: with the default [`Steering`], which all real clients have, nothing here has an effect.

use super::action::{Action, Turn, Work};
use super::vars::Vars;
use super::{Context, Flow, Job, Phase, Session};
use crate::local::Local;
use crate::parse::syntax::What;
use crate::request::Rest;
use crate::script::Control;
use plait_store::txn::locks::{KeySpace, LockRequest, Wanted};
use plait_store::txn::{Access, AccessKind};
use plait_store::{Error, Txn};

/// The bits of `wsrep_sync_wait`.
const SYNC_READ: u64 = 1;
const SYNC_CHANGE: u64 = 2;
const SYNC_INSERT: u64 = 4;
const SYNC_SHOW: u64 = 8;
/// A session lists at most so many locks and removed keys.
const REMARKS_MAX: usize = 20_000;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Steering {
    /// True if a procedure pauses before its next statement, once it has done something that another session can notice.
    pub pauses_procedures: bool,
    /// True if the session pauses before each statement that `wsrep_sync_wait` names; see [`Session::awaits_sync`].
    pub obeys_sync_wait: bool,
    /// `None` for Plait's own locks. All sessions of a node must have the same.
    pub imitation: Option<Imitation>,
    /// True if the [remarks](Session::remarks) include the locks and the removed keys.
    pub lists_locks: bool,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Imitation {
    /// False for MariaDB.
    pub is_mysql: bool,
    /// True if another session loses a deadlock, wherever InnoDB might choose that one.
    pub takes_other_victim: bool,
}

/// An event in which a real server may differ from its imitation, or which helps to find such a place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remark {
    Lock(LockRequest),
    /// The transaction has removed this key of a committed row.
    Removed(KeySpace, Vec<u8>),
    /// Further locks and removed keys are not listed.
    TooManyLocks,
    /// A search that locks could have read its table through another index.
    OtherIndex,
    /// InnoDB might have chosen another session as the victim of a deadlock.
    OtherVictim,
    /// A write-set has travelled in pieces.
    Pieces,
}

#[derive(Debug, Default)]
pub(crate) struct Steered {
    /// True if another session may have noticed something since the procedure has begun, or has last paused.
    pub is_noticeable: bool,
    /// The bit of `wsrep_sync_wait` for the statement on rows that has just been planned, or 0.
    sync_bit: u64,
    remarks: Vec<Remark>,
}

impl Steered {
    pub fn plans(&mut self, what: &What) {
        self.sync_bit = match what {
            What::Select(..) => SYNC_READ,
            What::Update(_) | What::Delete(_) => SYNC_CHANGE,
            What::Insert(_) => SYNC_INSERT,
            What::Values(..) | What::Call(..) | What::Explain(..) => 0,
        };
    }

    /// Adds a remark, unless it repeats the last one.
    pub fn remark(&mut self, remark: Remark) {
        if self.remarks.last() != Some(&remark) {
            self.remarks.push(remark);
        }
    }
}

impl Vars {
    /// True, once, if the running procedure must pause before its next statement.
    pub(crate) fn take_pause(&mut self) -> bool {
        self.client.steering.pauses_procedures && std::mem::take(&mut self.steered.is_noticeable)
    }

    /// Lists the locks of a slice that has ended with `turn`. Returns those that [`Txn::note_inserts`] needs once they are granted.
    pub(crate) fn watch_requests(&mut self, txn: &Txn, turn: &Turn, local: &mut Local) -> Vec<LockRequest> {
        let Some(imitation) = self.client.steering.imitation else { return Vec::new() };
        local.queues.imitation = imitation;

        let steered = &mut self.steered;
        if steered.remarks.len() >= REMARKS_MAX {
            steered.remark(Remark::TooManyLocks);
        } else if self.client.steering.lists_locks {
            steered.remarks.extend(txn.requests().iter().cloned().map(Remark::Lock));
            if matches!(turn, Turn::Done(Ok(()))) {
                steered
                    .remarks
                    .extend(txn.removed_keys().into_iter().map(|(space, key)| Remark::Removed(space, key)));
            }
        }

        // A statement that runs again after a conflict has inserted nothing on the real server.
        let runs_again = matches!(turn, Turn::Done(Err(error)) if error.retry());
        if imitation.is_mysql && !runs_again { txn.requests().to_vec() } else { Vec::new() }
    }
}

impl Session {
    /// All remarks so far, in their order. Only an imitation makes any.
    pub fn remarks(&self) -> &[Remark] {
        &self.vars.steered.remarks
    }

    /// True if the session has paused for `wsrep_sync_wait`. The caller lets it go on when its node has applied all earlier commits.
    pub fn awaits_sync(&self) -> bool {
        self.job.as_ref().is_some_and(|job| job.told && matches!(job.phase, Phase::Again(_)))
    }

    /// Pauses in place of the next action, or before it. `None` leaves the action to the caller.
    pub(super) fn pause(
        &mut self,
        job: &mut Job,
        action: &mut Option<Result<Action, Error>>,
    ) -> Option<Flow> {
        let of_statement = std::mem::take(&mut self.vars.steered.sync_bit);
        let bit = match action.as_ref()?.as_ref().ok()? {
            Action::Script(Control::Pause) => return Some(self.part(job, Rest::Results)),
            Action::Begin(_) => SYNC_READ,
            Action::Work(Work::Show(_)) | Action::Aside(Work::Show(_)) => SYNC_SHOW,
            _ => of_statement,
        };

        // As in Galera, a statement of an open transaction never waits.
        let may_wait = self.vars.client.steering.obeys_sync_wait && self.txn.is_none();
        if !may_wait || self.vars.number("wsrep_sync_wait") & bit == 0 {
            return None;
        }
        job.phase = Phase::Again(action.take()?.ok()?);
        Some(self.part(job, Rest::Results))
    }

    /// Notes an action that another session can notice, although it lists no keys.
    pub(super) fn note_noticeable(&mut self, action: &Action) {
        self.vars.steered.is_noticeable |= match action {
            Action::Work(Work::Sql(statement)) => statement.is_snapshot(),
            Action::Answer(_) | Action::Use(_) => false,
            Action::Begin(_) | Action::Set { globals: None, .. } => self.txn.is_some(),
            _ => true,
        };
    }

    /// Gives the transaction the gaps that MySQL locks for undone inserts, and makes the remarks that are due.
    pub(crate) fn settle_imitation(
        &mut self,
        is_between_statements: bool,
        local: &mut Local,
        ctx: &Context<'_>,
    ) {
        if self.vars.client.steering.imitation.is_none() {
            return;
        }
        if std::mem::take(&mut local.queues.had_other_victim) {
            self.vars.steered.remark(Remark::OtherVictim);
        }
        if self.job.as_ref().is_some_and(|job| job.sending.is_some()) {
            self.vars.steered.remark(Remark::Pieces);
        }

        let Some(txn) = self.txn.as_mut().filter(|_| is_between_statements) else { return };
        for request in txn.take_undone_gaps() {
            if let Wanted::Gap { keys, .. } = &request.wanted {
                let kind = AccessKind::Shared;
                self.note_accesses(vec![Access::Keys { space: request.space, keys: keys.clone(), kind }]);
            }
            if self.vars.client.steering.lists_locks {
                self.vars.steered.remark(Remark::Lock(request.clone()));
            }
            local.queues.take(ctx.connection, [request]).expect("the lock of a gap never waits");
        }
    }
}
