//! Checks that a node loses its file locks only for a reason, and that waits end when they must.

use super::FilesModel;
use super::call::Call;
use crate::world::MS;
use plait_base::{ProposalId, Slot};
use plait_replica::tree::{Change, Ino};

/// Without a fault, a request stops waiting within this time once its lock is free, or it is interrupted.
const WAKE_NS_MAX: u64 = 300 * MS;

/// A node's newest session (`life`), which owns its locks.
pub struct NodeSession {
    pub begun_by: ProposalId,
    /// True once a leader has had a reason to end it.
    pub was_silent: bool,
}

impl FilesModel {
    /// Returns whether the process that has begun a node's newest session has ended.
    pub(super) fn is_orphaned(&self, slot: Slot) -> bool {
        self.sessions.get(&slot).is_some_and(|it| self.dead.contains(&(slot, it.begun_by.epoch)))
    }

    /// Follows a node's own change that may begin or end a session. Call it before the change is applied.
    pub(super) fn follow_session(&mut self, proposal: ProposalId, change: &Change) -> Result<(), String> {
        match *change {
            Change::Begin { slot } => {
                self.check_end(slot, proposal)?;
                self.sessions.insert(slot, NodeSession { begun_by: proposal, was_silent: false });
                Ok(())
            }
            Change::Ended { slot, life } if self.history.now.is_alive(slot, life) => {
                self.check_end(slot, proposal)
            }
            _ => Ok(()),
        }
    }

    fn check_end(&self, slot: Slot, proposal: ProposalId) -> Result<(), String> {
        let Some(session) = self.sessions.get(&slot).filter(|_| !self.is_orphaned(slot)) else {
            return Ok(());
        };

        let has_reason = if proposal.slot == slot {
            // A node gives up a beginning whose outcome it does not know. That one may also reach the log late.
            let mut locks = self.history.now.inodes.values().flat_map(|inode| &inode.locks);
            proposal.counter < session.begun_by.counter || locks.all(|lock| lock.slot != slot)
        } else {
            session.was_silent
        };
        if has_reason {
            return Ok(());
        }
        Err(format!(
            "{} ends the file locks of {slot}, which has neither died nor been silent",
            proposal.slot
        ))
    }

    pub(super) fn must_wake(&self, call: &Call) -> bool {
        let Some((_, ino, lock)) = call.conflict() else { return false };
        let state = &self.history.now;
        let is_free = state.inode(ino).is_ok_and(|inode| inode.blocker(&lock).is_none());
        call.is_interrupted || is_free && state.is_alive(lock.slot, lock.life)
    }

    pub(super) fn has_due_waiter(&self, ino: Ino) -> bool {
        let mut calls = self.waiting.iter().map(|id| &self.calls[id]);
        calls.any(|call| call.conflict().is_some_and(|(_, file, _)| file == ino) && self.must_wake(call))
    }

    pub(super) fn check_waiters(&mut self, calm_ns: u64) -> Result<(), String> {
        for id in &self.waiting {
            let must_wake = self.must_wake(&self.calls[id]);
            let call = self.calls.get_mut(id).expect("the model has drawn the request");
            call.overdue_ns = if must_wake { call.overdue_ns + calm_ns } else { 0 };
            if call.overdue_ns > WAKE_NS_MAX {
                return Err(format!(
                    "{id} still waits, although its file lock is free or it was interrupted"
                ));
            }
        }
        Ok(())
    }
}
