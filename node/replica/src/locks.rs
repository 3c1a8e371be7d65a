//! Releases named locks (`GET_LOCK`) whose holder is gone: the session ended, or its node restarted or died.
//!
//! Each node releases the locks of its own slot. The leader also releases the locks of nodes that have been
//! silent for a long time. Such a node learns of the loss when it next tries to write under the lock.
//! If a process is proved dead, the leader releases its locks at once.
//! Invariant: safety does not depend on the time of a release. A lock is a row. The row is deleted by an ordinary
//! transaction, and only if it has not changed since it was read. The holder's writes are certified against
//! that row (`plait_store`, `named`).
//! Invariant: a holder's locks of tables are released in the order of their names, so the first one stands for all.

use crate::api::{SessionId, Ticket};
use crate::event::Event;
use crate::node::Replica;
use plait_base::{BootEpoch, Mono, Now, Slot};
use plait_files::zoo::{self, Bug};
use plait_sql::{Isolation, Request, Step, Value};
use plait_store::{LOCK_COLUMNS, LOCK_TABLE, Lock};
use std::time::Duration;

/// The session id and the ticket for the node's own requests. Neither is ever given to a client.
pub(crate) const OWN_SESSION: SessionId = SessionId(u64::MAX);
pub(crate) const OWN_TICKET: Ticket = Ticket(u64::MAX);
/// Maximum number of locks that are released in one transaction.
const LOCKS_MAX: usize = 64;

/// Measures for how long each node has been silent. Only the leader uses this.
///
/// The clock of the measurement advances by at most two ticks between two ticks. So it stands still while this node is
/// paused or its machine sleeps, and can't hear anybody.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Heard {
    /// Time of the last tick, and the time for which this node had listened by then.
    ticked: Mono,
    listened: Duration,
    gap_max: Duration,
    /// The value of that clock at the last message of each node.
    last: [Duration; 3],
    /// The process of each node that was last proved dead. A follower keeps this too, because it may lead next.
    dead: [Option<BootEpoch>; 3],
}

impl Heard {
    fn listened(&self, now: Now) -> Duration {
        self.listened + now.mono.since(self.ticked).min(self.gap_max)
    }

    fn tick(&mut self, now: Now, tick: Duration) {
        (self.listened, self.ticked) = (self.listened(now), now.mono);
        self.gap_max = if zoo::on(Bug::SleepCountsAsSilence) { Duration::MAX } else { 2 * tick };
    }

    pub fn from(&mut self, slot: Slot, now: Now) {
        self.last[slot.at()] = self.listened(now);
    }
}

impl Replica {
    /// At a tick: releases the locks whose holder is gone.
    pub(crate) fn tend_locks(&mut self, now: Now) {
        self.heard.tick(now, self.config.limits.tick);
        if !self.consensus.leads() {
            // Followers rarely hear from each other, so a new leader starts measuring silence when it is elected.
            self.heard.last = [self.heard.listened; 3];
        }
        if self.rooms.store.state.named_locks_changed().0 == 0
            || self.refused_entry.is_some()
            || self.sessions.is_busy(OWN_SESSION)
        {
            return;
        }
        let mut gone = self.rooms.store.state.named_locks();
        gone.retain(|lock| self.is_gone(lock, now));
        // The list is sorted by name. The fence needs that order if a holder's locks take several transactions.
        gone.truncate(LOCKS_MAX);
        if gone.is_empty() {
            return;
        }
        for Lock { name, slot, epoch, .. } in &gone {
            let (name, slot) = (name.clone(), *slot);
            let own = slot == self.config.slot;
            let earlier = *epoch != self.consensus.epoch();
            self.event(if own {
                Event::LockFreed { name, earlier }
            } else {
                Event::LockGivenAway { name, slot, epoch: *epoch }
            });
        }
        let steps = gone.into_iter().flat_map(freed).collect();
        let request = Request::Script { isolation: Isolation::ReadCommitted, steps };
        self.start_request(now, OWN_TICKET, OWN_SESSION, request);
    }

    /// The node of each lock on a table, as far as this node knows.
    pub fn table_holders(&self) -> impl Iterator<Item = Slot> {
        let locks = self.rooms.store.state.named_locks().into_iter();
        locks.filter(|lock| lock.name.starts_with(plait_store::named::OF_TABLE)).map(|lock| lock.slot)
    }

    /// True if this node is the leader and has not heard from `slot` for a long time.
    pub(crate) fn is_silent(&self, slot: Slot, now: Now) -> bool {
        let silent = self.heard.listened(now).saturating_sub(self.heard.last[slot.at()]);
        self.consensus.leads()
            && silent >= self.config.limits.lock_timeout
            && !zoo::on(Bug::SilentNodeKeepsLocks)
    }

    /// Takes the proof that a process has ended. Its lease ends now, and its locks at the leader's next tick.
    pub(crate) fn proved_dead(&mut self, now: Now, slot: Slot, epoch: BootEpoch) {
        self.heard.dead[slot.at()] = Some(epoch);
        self.consensus.dead(now, slot, epoch);
    }

    /// True if this node is the leader and has the proof that this process has ended.
    pub(crate) fn is_dead(&self, slot: Slot, epoch: BootEpoch) -> bool {
        let is_it = |dead| dead == epoch || zoo::on(Bug::ProofEndsNewerLocks);
        self.consensus.leads() && self.heard.dead[slot.at()].is_some_and(is_it)
    }

    fn is_gone(&self, lock: &Lock, now: Now) -> bool {
        if lock.slot != self.config.slot {
            return self.is_silent(lock.slot, now) || self.is_dead(lock.slot, lock.epoch);
        }
        if plait_store::zoo::on(plait_store::zoo::Bug::HeldLockFreed) && self.consensus.leader().is_none() {
            return true;
        }

        let is_abandoned = self.sessions.has_let_go(SessionId(lock.session), &lock.name)
            && !plait_store::zoo::on(plait_store::zoo::Bug::AbandonedLockStays);
        lock.epoch != self.consensus.epoch() || is_abandoned
    }
}

/// The steps that delete a lock's row, provided that the row has not changed.
fn freed(lock: Lock) -> Vec<Step> {
    let key = vec![Value::Text(lock.name.clone())];
    let check = |(column, number): (&&str, i64)| Step::Check {
        table: LOCK_TABLE.to_owned(),
        key: key.clone(),
        column: (*column).to_owned(),
        least: number,
        most: number,
    };
    let mut steps: Vec<Step> = LOCK_COLUMNS[1..].iter().zip(lock.numbers()).map(check).collect();
    steps.push(Step::Delete { table: LOCK_TABLE.to_owned(), key: key.clone() });
    steps
}
