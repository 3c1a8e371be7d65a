//! Decides whether the model allows the answer to a request, and whether a refusal has a cause.

use super::FilesModel;
use super::call::Call;
use super::oracle::{Done, Inode, Oracle};
use crate::model::Causes;
use plait_base::Slot;
use plait_replica::Refusal;
use plait_replica::tree::{Answer, Change, Errno, Query, Request};

/// Returns whether a shortage may refuse a change. A user must still be able to free space.
pub(super) fn takes_space(change: &Change) -> bool {
    use Change::{Allocate, Clone, Create, CreateUnnamed, Link, Name, SetXattr};
    let adds_name = matches!(change, Create { .. } | Link { .. } | Name { replace: false, .. });
    adds_name || matches!(change, CreateUnnamed { .. } | Allocate { .. } | Clone { .. } | SetXattr { .. })
}

impl FilesModel {
    pub(super) fn check_refusal(&self, call: &Call, refusal: &Refusal) -> Result<(), String> {
        let is_allowed = match refusal {
            Refusal::Unknown { .. } => call.proposes(),
            _ if call.has_verdict() => {
                return Err(format!("{:?} is in the log, but is refused: {refusal}", call.request));
            }
            // The invariant `cause` checks these.
            Refusal::NotPrimary { .. } | Refusal::TimedOut { .. } => true,
            Refusal::Busy { max, .. } => self.proposal_bounds.contains(max) && call.proposes(),
            Refusal::Misuse { .. } => false,
        };
        if is_allowed { Ok(()) } else { Err(format!("nothing explains this refusal: {refusal}")) }
    }

    /// Checks an answer. Returns the position that all later reads must show, or 0 if the answer guarantees none.
    pub(super) fn check_answer(
        &self,
        slot: Slot,
        call: &Call,
        found: &Done,
        causes: Causes,
    ) -> Result<usize, String> {
        let request = &call.request;
        if let Some(logged) = call.logged.as_ref().filter(|_| call.has_verdict()) {
            let expected = match (&logged.change, &logged.verdict) {
                (Change::Lock { lock, .. }, Ok(_)) => Ok(Answer::Life(lock.life)),
                (_, verdict) => verdict.clone(),
            };
            if *found != expected {
                return Err(format!("{request:?} gets {found:?}, but its verdict is {expected:?}"));
            }
            return Ok(logged.position);
        }

        let history = &self.history;
        match (request, found) {
            (Request::AskToCache(query), Ok(Answer::Cacheable(attr, _))) => {
                history.find(call.oldest, query, &Ok(Answer::Attr(*attr)))
            }
            // The usage may include changes that are not stable yet.
            (Request::Ask(Query::Space) | Request::AskToCache(Query::Space), _) => {
                history.find(call.oldest, &Query::Space, found).and(Ok(0))
            }
            (Request::Ask(query) | Request::AskToCache(query), _) => history.find(call.oldest, query, found),
            // Opening needs no lease.
            (&Request::Open { ino }, Ok(_)) => {
                history.find(call.oldest_on_node, &Query::Attr { ino }, found).and(Ok(0))
            }
            _ if self.allows_local_answer(slot, call, found, causes) => Ok(0),
            _ => Err(format!("{request:?} gets {found:?}, which neither the log nor a fault explains")),
        }
    }

    /// Returns whether a node may give this answer without a verdict from the log.
    fn allows_local_answer(&self, slot: Slot, call: &Call, found: &Done, causes: Causes) -> bool {
        let mut states = self.history.states[call.oldest_on_node..].iter();
        let is_tree_full = self.memory_full_at.is_some_and(|at| causes.outage || at >= call.oldest_on_node);
        let is_short = is_tree_full || causes.low_memory || causes.low_disk;

        match (&call.request, found) {
            (Request::Close { .. } | Request::Interrupt { .. } | Request::Fetch { .. }, Ok(Answer::Done)) => {
                true
            }
            (Request::Fetch { .. }, Err(Errno::Io)) => causes.peer_fault || causes.disk_error,
            (Request::Open { ino }, Err(Errno::NotFound)) => {
                states.any(|state| !state.attr(*ino).is_ok_and(|attr| attr.links > 0))
            }
            // After a restart, the log has the previous process's session until the node can propose its end.
            (Request::Unlock { ino, .. }, Ok(Answer::Done)) => {
                let holds = |inode: &Inode| inode.locks.iter().any(|lock| lock.slot == slot);
                self.is_orphaned(slot) || states.any(|state| !state.inode(*ino).is_ok_and(holds))
            }
            (Request::Lock { ticket: None, .. }, Err(Errno::Again)) => call.conflict().is_some(),
            (Request::Lock { ticket: Some(ticket), .. }, Err(Errno::Interrupted)) => {
                self.interrupted.contains(ticket) && (causes.outage || !self.has_missed_release(call))
            }
            (Request::Lock { .. }, Err(Errno::Deadlock)) => self.may_be_deadlocked(call),
            (Request::Change { change, .. }, Err(Errno::NoSpace)) => is_short && takes_space(change),
            (Request::Write { .. } | Request::WriteAfter { .. }, Err(Errno::NoSpace)) => {
                is_short || causes.disk_error
            }
            (Request::Write { .. } | Request::WriteAfter { .. }, Err(Errno::Io)) => causes.disk_error,
            _ => false,
        }
    }

    /// Returns whether the node has seen the lock free, and has not proposed the waiting request again.
    fn has_missed_release(&self, call: &Call) -> bool {
        let Some((position, ino, lock)) = call.conflict() else { return false };
        let seen = self.history.states.get(position + 1..=self.shown[lock.slot.at()]).unwrap_or_default();
        let is_free = |state: &Oracle| state.inode(ino).is_ok_and(|inode| inode.blocker(&lock).is_none());
        self.history.now.is_alive(lock.slot, lock.life) && seen.iter().any(is_free)
    }

    /// A deadlock needs a lock of this owner, and another owner that has waited for an `fcntl` lock at the same time.
    fn may_be_deadlocked(&self, call: &Call) -> bool {
        let Some((_, _, own)) = call.conflict().filter(|_| call.ticket().is_some()) else { return false };
        let inodes = self.history.states[call.oldest..].iter().flat_map(|state| state.inodes.values());
        let mut locks = inodes.flat_map(|inode| &inode.locks);

        !own.flock
            && locks.any(|held| !held.flock && (held.slot, held.owner) == (own.slot, own.owner))
            && self.calls.iter().any(|(id, other)| {
                let Request::Lock { lock, ticket: Some(_), .. } = other.request else { return false };
                let is_concurrent = other.answered_at.is_none_or(|at| at > call.oldest);
                is_concurrent
                    && other.logged.is_some()
                    && !lock.flock
                    && (id.slot, lock.owner) != (own.slot, own.owner)
            })
    }
}
