//! Requests for file locks that wait: for another owner, or for a descriptor that has just been closed.
//!
//! The tree knows only the locks that are held. A request waits on its own node, and is proposed again whenever
//! the locks of its file change.
//!
//! A cycle of `fcntl` requests is found by a probe that travels through the log. A request that begins to wait
//! sends it to the owners of the locks in its way. Their nodes pass it on for each older request of these owners. If
//! it comes back to its own owner, the request fails with `Deadlock`. So only the newest request of a cycle fails.
//! Source: Chandy, Misra, Haas, "Distributed Deadlock Detection", 1983.

use super::Changing;
use crate::api::{Reply, Ticket};
use crate::node::Replica;
use plait_base::rare::{self, Site};
use plait_base::{Mono, Now, ProposalId, Seqno};
use plait_files::op::{Hint, Probe, Waiter};
use plait_files::zoo::{self, Bug};
use plait_files::{Answer, Change, Errno, Ino, Lock, Query, Request};
use std::collections::BTreeMap;

/// A waiting request remembers this many probes that it has passed on, so that none of them runs in a circle.
const PASSED_MAX: usize = 64;

/// A request for a lock.
pub(super) struct Locking {
    pub ticket: Ticket,
    ino: Ino,
    lock: Lock,
    /// If set, the request waits while another owner holds the lock. An interrupt identifies the request by this
    /// number.
    waits: Option<u64>,
    interrupted: bool,
    /// The time until which a request without `waits` is kept, because the lock is probably about to be released.
    kept_until: Option<Mono>,
    /// The operation at which the request began to wait.
    since: Seqno,
    /// The origins of the probes that were passed on for this request.
    passed: Vec<Waiter>,
}

impl Locking {
    pub fn new(ticket: Ticket, ino: Ino, lock: Lock, waits: Option<u64>) -> Locking {
        let (since, passed) = (Seqno::ZERO, Vec::new());
        Locking { ticket, ino, lock, waits, interrupted: false, kept_until: None, since, passed }
    }

    /// The request's name in probes; `None` if it is not checked for deadlocks. Linux does not check `flock`.
    fn waiter(&self) -> Option<Waiter> {
        let (ticket, Lock { slot, owner, flock, .. }) = (self.waits?, self.lock);
        (!flock).then_some(Waiter { since: self.since, slot, ticket, owner })
    }
}

#[derive(Default)]
pub(super) struct LockWaits {
    waiting: Vec<Locking>,
    /// Files on which a descriptor with a lock was closed, each with the time by which its lock should be released.
    closing: BTreeMap<Ino, Mono>,
    /// True if all waiting requests must be proposed again, because a release or a probe may have been missed.
    pub missed: bool,
}

impl Replica {
    pub(super) fn lock(&mut self, now: Now, mut locking: Locking) {
        (locking.lock.slot, locking.lock.life) = (self.config.slot, self.files.life.unwrap_or_default());
        let change = Change::Lock { ino: locking.ino, lock: locking.lock };
        self.change_files(now, Changing::Lock(locking), change, None);
    }

    /// Handles the verdict of a request for a lock.
    pub(super) fn locked(
        &mut self,
        now: Now,
        (id, seqno): (ProposalId, Seqno),
        mut locking: Locking,
        answer: Result<Answer, Errno>,
    ) {
        if answer == Err(Errno::Again) && locking.interrupted {
            return self.tell(locking.ticket, Reply::Files(Err(Errno::Interrupted)));
        }
        if locking.waits.is_none() {
            locking.kept_until = locking.kept_until.or(self.files.locks.closing.get(&locking.ino).copied());
        }
        let waits = locking.waits.is_some() || locking.kept_until.is_some_and(|until| now.mono < until);
        if answer != Err(Errno::Again) || !waits {
            let answer = answer.map(|_| Answer::Life(locking.lock.life));
            return self.hold_files(now, locking.ticket, Some(id), answer, seqno);
        }
        locking.since = seqno;
        // Nobody waits for an owner without locks, so such an owner is in no cycle.
        if let Some(origin) = locking.waiter().filter(|_| self.tree().may_hold_locks(&locking.lock)) {
            self.send_probe(now, Probe { origin, ino: locking.ino, lock: locking.lock });
        }
        rare::mark(Site::FileLockAwaited);
        self.files.locks.waiting.push(locking);
    }

    /// Interrupts a lock request, because the waiting process received a signal.
    pub(super) fn interrupt_lock(&mut self, waits: u64) {
        if zoo::on(Bug::InterruptIgnored) {
            return;
        }
        self.refuse_waiting(Errno::Interrupted, |locking| locking.waits == Some(waits));
        let named = |(_, request): &mut (Ticket, Request)| matches!(request, Request::Lock { ticket, .. } if *ticket == Some(waits));
        for (ticket, _) in self.files.starting.extract_if(.., named).collect::<Vec<_>>() {
            self.tell(ticket, Reply::Files(Err(Errno::Interrupted)));
        }
        for whose in self.files.changing.values_mut() {
            if let Changing::Lock(locking) = whose
                && locking.waits == Some(waits)
            {
                locking.interrupted = true;
            }
        }
    }

    fn take_waiting(&mut self, chosen: impl Fn(&Locking) -> bool) -> Vec<Locking> {
        self.files.locks.waiting.extract_if(.., |locking| chosen(locking)).collect()
    }

    fn refuse_waiting(&mut self, errno: Errno, chosen: impl Fn(&Locking) -> bool) {
        for locking in self.take_waiting(chosen) {
            self.tell(locking.ticket, Reply::Files(Err(errno)));
        }
    }

    fn lock_again(&mut self, now: Now, chosen: impl Fn(&Locking) -> bool) {
        for locking in self.take_waiting(chosen) {
            let Locking { ticket, ino, lock, waits, .. } = locking;
            match waits {
                // The node's session (`life`) may have ended during the wait. A new request begins another one.
                Some(_) => self.start_files(now, ticket, Request::Lock { ino, lock, ticket: waits }),
                None => self.lock(now, locking),
            }
        }
    }

    /// Acts on applied operations. `unlocked` are the files whose locks have changed.
    pub(super) fn hear_locks(&mut self, now: Now, unlocked: &[Ino], hints: &[Hint]) {
        if !unlocked.is_empty() && !zoo::on(Bug::LockWaiterForgotten) {
            self.lock_again(now, |locking| unlocked.contains(&locking.ino));
        }
        for hint in hints {
            match hint {
                Hint::Closing(ino) => {
                    self.files.locks.closing.insert(*ino, now.mono + self.config.limits.lease / 2);
                }
                Hint::Probe(probe) => self.follow_probe(now, probe),
            }
        }
    }

    fn send_probe(&mut self, now: Now, probe: Probe) {
        self.change_files(now, Changing::Probe, Change::Hint(Hint::Probe(probe)), None);
    }

    /// Passes a probe on for this node's owners that are in its way.
    fn follow_probe(&mut self, now: Now, probe: &Probe) {
        let (me, origin) = (self.config.slot, probe.origin);
        if self.files.locks.waiting.is_empty() || zoo::on(Bug::LockCycleUnseen) {
            return;
        }
        let Ok(Answer::Locks(held)) = self.tree().ask(&Query::Locks { ino: probe.ino }).0 else { return };
        let in_the_way = held.iter().filter(|held| held.slot == me && held.blocks(&probe.lock));
        let owners: Vec<u64> = in_the_way.map(|held| held.owner).collect();
        if origin.slot == me && owners.contains(&origin.owner) {
            return self.refuse_waiting(Errno::Deadlock, |locking| locking.waiter() == Some(origin));
        }
        let mut next = Vec::new();
        for locking in &mut self.files.locks.waiting {
            let follows = |waiter: Waiter| waiter < origin && owners.contains(&waiter.owner);
            if locking.waiter().is_some_and(follows) && !locking.passed.contains(&origin) {
                if locking.passed.len() == PASSED_MAX {
                    locking.passed.remove(0);
                }
                locking.passed.push(origin);
                next.push(Probe { origin, ino: locking.ino, lock: locking.lock });
            }
        }
        next.into_iter().for_each(|probe| self.send_probe(now, probe));
    }

    /// At a tick: refuses the requests whose lock was not released after all, and repeats what may have been missed.
    pub(super) fn tend_lock_waits(&mut self, now: Now) {
        self.files.locks.closing.retain(|_, until| now.mono < *until);
        self.refuse_waiting(Errno::Again, |locking| {
            locking.kept_until.is_some_and(|until| until <= now.mono)
        });
        self.files.locks.missed |=
            !self.files.locks.waiting.is_empty() && rare::forced(Site::FileLocksRepeated);
        if self.consensus.leader().is_some() && std::mem::take(&mut self.files.locks.missed) {
            self.lock_again(now, |_| true);
        }
    }
}
