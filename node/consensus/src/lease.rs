//! The read lease: every node serves reads from its own memory, and no read is ever stale.
//!
//! The leader grants leases. A write is acknowledged only after it is applied on every node whose lease may
//! still be valid. A silent node no longer counts once its lease has certainly expired.
//!
//! The rules, and where they are in this file:
//! - [`Grants`], at the leader: the time when each node's lease expires, on the leader's own clock. This time
//!   is set to `now + W` before a grant is sent. W = L·(1 + d), where L is the lease length and d bounds the
//!   clock drift. *A new leader does not know which leases exist, so it assumes that every node holds a lease
//!   until W after the election.*
//! - Every lease delays writes: they wait for the holder, for up to W if the holder falls silent. So only a
//!   node that keeps up gets a lease. Its lag behind the *leader's applied index* is bounded in entries and
//!   in time ([`Grants::keeps_up`]), and it must not be much slower than the other follower
//!   ([`Grants::is_slow`]). Committed entries that the leader itself has not applied cannot be stable
//!   anywhere. So no node loses its lease because of such entries, even slow ones such as an ALTER that
//!   copies a table.
//! - [`Stable`]: the lowest applied index of the leader and of every node whose lease may still be valid. It
//!   never decreases.
//! - [`Holder`], at every node: the node asks for a lease at its local time `s`, and may use the lease until
//!   `s + L`. On a slow link several requests are open at once, and each grant counts from the time of its
//!   own request. A valid lease is simply extended. *A node without a valid lease may use a new one only after it
//!   has applied everything up to the grant's floor*, which is the leader's commit index. If the node has
//!   caught up once since it started ([`Grants::has_caught_up`]), the leader's applied index is enough. So a
//!   node that lost its lease for a moment need not wait for the end of a long apply.
//!
//! Invariant, checked at run time: a node with a usable lease has applied every stable index that it knows
//! of.
//! Limits: the lease is checked when a read begins, and the reply may be sent later. The lease is not safe if
//! a clock can stop.

mod lateness;

use crate::zoo::{self, Bug};
use lateness::Lateness;
use plait_base::{BootEpoch, Index, Mono, Slot, Term};
use std::collections::VecDeque;
use std::time::Duration;

/// Maximum extra time that a follower gets to apply a slow entry without losing its lease. The time starts
/// when the leader has applied the entry. The unit is the lease length, so 8 means 2.4 s. Writes wait for the
/// follower meanwhile.
const EXCUSED_LEASES_MAX: u32 = 8;

/// Time spans and bounds of the lease protocol. They are the same on all three nodes.
#[derive(Debug, Clone, Copy)]
pub struct Lengths {
    /// Length of a lease (L), on the clock of its holder.
    pub lease: Duration,
    /// Maximum drift between the rates of two clocks (d), in parts per thousand.
    pub drift_per_mille: u32,
    /// How many entries a node may lag behind the leader's applied index and still get a lease.
    pub lag_max: u64,
    /// A follower whose delay always exceeds this limit gets no lease, if the other follower is much faster.
    pub late_max: Duration,
}

impl Lengths {
    /// Time after which a lease has certainly expired, on the leader's clock (W).
    pub fn wait(&self) -> Duration {
        if zoo::on(Bug::DriftIgnored) {
            return self.lease;
        }
        self.lease + self.lease * self.drift_per_mille / 1000
    }
}

/// A node's request for a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ask {
    pub term: Term,
    pub epoch: BootEpoch,
    pub counter: u64,
}

/// The leader's table of the leases for one room.
#[derive(Debug, Clone)]
pub struct Grants {
    /// When each node's lease has certainly expired.
    expiry: [Mono; 3],
    /// Highest index that each node has reported as applied in this term.
    reported: [Index; 3],
    /// Boot epoch of each node when this leader last granted it a lease.
    epoch: [Option<BootEpoch>; 3],
    refused: [bool; 3],
    pace: [Option<Pace>; 3],
    behind: [bool; 3],
    lateness: Lateness,
    progress: Progress,
    /// Boot epoch of each node that has caught up; see [`Grants::has_caught_up`].
    caught_up: [Option<BootEpoch>; 3],
    /// For each node: its boot epoch and the leader's commit index, recorded at the node's last lease request.
    committed_at_ask: [Option<(BootEpoch, Index)>; 3],
}

/// How far the leader itself has applied the committed entries.
#[derive(Debug, Clone, Copy)]
struct Progress {
    applied: Index,
    /// When the leader began to apply the next entry; `None` if it has applied all committed entries.
    busy_since: Option<Mono>,
    /// Until this time, a follower may still be applying an entry that was also slow on the leader.
    excused_until: Mono,
}

/// The leader's applied index at the time of a node's last lease request (`last`), and at the time of the
/// previous request (`before`). Both requests are from the same boot epoch.
#[derive(Debug, Clone, Copy)]
struct Pace {
    epoch: BootEpoch,
    last: Index,
    before: Option<Index>,
}

impl Grants {
    /// Creates the table of a new leader. Every node, including the old leader and absent nodes, may hold a lease
    /// until `now + W`. Earlier reports do not count: a node may have applied entries only in memory, and then
    /// lost them in a restart.
    pub fn elected(now: Mono, lengths: &Lengths) -> Grants {
        let expiry = if zoo::on(Bug::NewLeaderForgets) { now } else { now + lengths.wait() };
        Grants {
            expiry: [expiry; 3],
            reported: [Index::ZERO; 3],
            epoch: [None; 3],
            refused: [false; 3],
            pace: [None; 3],
            behind: [false; 3],
            lateness: Lateness::new(now, lengths.lease / 3),
            progress: Progress { applied: Index::ZERO, busy_since: None, excused_until: Mono(0) },
            caught_up: [None; 3],
            committed_at_ask: [None; 3],
        }
    }

    /// Records the leader's applied index in each step. Nodes finish a slow entry, such as a large table copy, at
    /// different times. So if an entry took the leader more than a third of the lease length, followers get a
    /// grace period. It is as long as the leader took, but at most `EXCUSED_LEASES_MAX` lease lengths.
    pub fn leader_applied(&mut self, now: Mono, applied: Index, commit: Index, lengths: &Lengths) {
        let progress = &mut self.progress;
        let moved = applied > progress.applied;
        let took = progress.busy_since.filter(|_| moved).map(|since| now.since(since));
        if let Some(took) = took.filter(|took| *took > lengths.lease / 3) {
            progress.excused_until = now + took.min(lengths.lease * EXCUSED_LEASES_MAX);
        }
        progress.applied = applied;
        progress.busy_since = match progress.busy_since {
            _ if applied >= commit => None,
            Some(since) if !moved => Some(since),
            _ => Some(now),
        };
    }

    /// True if the leader is applying a slow entry, or if followers may still be applying a slow entry that the
    /// leader has just finished.
    fn is_excused(&self, now: Mono, lengths: &Lengths) -> bool {
        let busy = self.progress.busy_since.is_some_and(|since| now.since(since) > lengths.lease / 3);
        busy || now < self.progress.excused_until
    }

    pub fn committed(&mut self, now: Mono, index: Index) {
        self.lateness.committed(now, index);
    }

    pub fn report(&mut self, now: Mono, leader: Slot, slot: Slot, applied: Index) {
        let reported = &mut self.reported[slot.at()];
        if applied > *reported {
            *reported = applied;
            self.lateness.applied(now, leader, slot, applied);
        }
    }

    pub fn reported(&self, slot: Slot) -> Index {
        self.reported[slot.at()]
    }

    pub fn is_refused(&self, slot: Slot) -> bool {
        self.refused[slot.at()]
    }

    /// True if the node may still use a lease.
    pub fn may_hold(&self, now: Mono, slot: Slot) -> bool {
        self.expiry[slot.at()] > now
    }

    /// True if a node that is `lag` entries behind the leader may get a lease. After a refusal, the lag must
    /// first fall to a quarter of `lag_max`.
    pub fn near_enough(&mut self, slot: Slot, lag: u64, lengths: &Lengths) -> bool {
        let refused = &mut self.refused[slot.at()];
        *refused = lag > if *refused { lengths.lag_max / 4 } else { lengths.lag_max };
        !*refused
    }

    /// Records a lease request from a node that has applied up to `applied`. Call this only after an entry of the
    /// leader's own term is committed. By then, no report from an earlier process of the node can exceed the
    /// commit index.
    pub fn asked(&mut self, slot: Slot, epoch: BootEpoch, applied: Index, commit: Index) {
        let before = self.committed_at_ask[slot.at()].replace((epoch, commit));
        if before.is_some_and(|(of, commit)| of == epoch && applied >= commit) {
            self.caught_up[slot.at()] = Some(epoch);
        }
    }

    /// True if the node's process with boot epoch `epoch` has caught up: it has applied up to a commit index
    /// observed after its start. From then on, the leader relies only on reports from this process, so it cannot
    /// overestimate the node's applied index.
    pub fn has_caught_up(&self, slot: Slot, epoch: BootEpoch) -> bool {
        self.caught_up[slot.at()] == Some(epoch)
    }

    /// True if the requesting node keeps up with the leader. `reached` is the leader's applied index. The node
    /// must have applied up to the value that `reached` had two requests ago (two thirds of the lease length).
    ///
    /// If a node had a lease and then restarted, it must first show that it keeps up. Otherwise a repeatedly
    /// crashing node would get a lease after each restart, and would delay all writes.
    pub fn keeps_up(
        &mut self,
        now: Mono,
        slot: Slot,
        epoch: BootEpoch,
        applied: Index,
        reached: Index,
        lengths: &Lengths,
    ) -> bool {
        let known = self.pace[slot.at()].filter(|pace| pace.epoch == epoch);
        if known.is_none() {
            self.lateness.started(now, slot);
        }
        self.pace[slot.at()] = Some(Pace { epoch, last: reached, before: known.map(|pace| pace.last) });
        let keeps_up = zoo::on(Bug::GrantsToLaggards)
            || match known.and_then(|pace| pace.before) {
                Some(before) => {
                    applied >= before || self.is_excused(now, lengths) && !zoo::on(Bug::LeaseByCommit)
                }
                None => applied >= reached || self.epoch[slot.at()].is_none_or(|granted| granted == epoch),
            };
        self.behind[slot.at()] = !keeps_up;
        keeps_up
    }

    /// True if this follower is always late and the other follower is not. Call this after
    /// [`keeps_up`](Self::keeps_up).
    pub fn is_slow(&mut self, now: Mono, leader: Slot, slot: Slot, lengths: &Lengths) -> bool {
        let slow = slot != leader
            && !self.is_excused(now, lengths)
            && self.lateness.slow(now, leader, slot, lengths.late_max);
        self.behind[slot.at()] |= slow;
        slow
    }

    pub fn is_behind(&self, slot: Slot) -> bool {
        self.behind[slot.at()]
    }

    /// Notes a lease. Call this before the grant is sent.
    pub fn grant(&mut self, now: Mono, slot: Slot, epoch: BootEpoch, lengths: &Lengths) {
        self.expiry[slot.at()] = self.expiry[slot.at()].max(now + lengths.wait());
        self.epoch[slot.at()] = Some(epoch);
    }

    /// Shortens the lease of a dead process so that it expires at `end`. Returns false if this leader did not grant
    /// the lease to exactly that process, or if the lease expires earlier.
    pub fn dead(&mut self, end: Mono, slot: Slot, epoch: BootEpoch) -> bool {
        if self.epoch[slot.at()] != Some(epoch) || self.expiry[slot.at()] <= end {
            return false;
        }
        self.expiry[slot.at()] = end;
        true
    }

    /// True if the leader's applied index would be stable, except that a lease granted by an earlier leader may
    /// still be valid.
    pub fn waits_for_predecessor(&self, now: Mono, leader: Slot, applied: Index) -> bool {
        leader.others().any(|slot| {
            self.expiry[slot.at()] > now
                && self.epoch[slot.at()].is_none()
                && self.reported[slot.at()] < applied
        })
    }

    /// The stable index: the lowest applied index of the leader and of every node whose lease may still be valid.
    pub fn stable(&self, now: Mono, leader: Slot, applied: Index) -> Index {
        leader
            .others()
            .filter(|slot| !zoo::on(Bug::StableTooEarly) && self.expiry[slot.at()] > now)
            .map(|slot| self.reported[slot.at()])
            .fold(applied, Index::min)
    }
}

/// The stable index as far as this node knows it, and the applied index that each node has reported.
#[derive(Debug, Clone, Default)]
pub struct Stable {
    known: Index,
    heard: [Index; 3],
}

impl Stable {
    pub fn known(&self) -> Index {
        self.known
    }

    /// Records a stable index announced by a leader. The index remains stable in all later terms. Returns true if
    /// the known stable index increased.
    pub fn announced(&mut self, index: Index) -> bool {
        let news = index > self.known;
        self.known = self.known.max(index);
        news
    }

    /// Records a node's applied index. Once all three nodes have applied an index, it is stable even without an
    /// announcement by the leader. Returns true if the stable index increased.
    pub fn heard(&mut self, slot: Slot, applied: Index) -> bool {
        let heard = &mut self.heard[slot.at()];
        *heard = (*heard).max(applied);
        self.announced(self.applied_by_all())
    }

    /// The applied index that the node in `slot` has reported.
    pub fn applied_by(&self, slot: Slot) -> Index {
        self.heard[slot.at()]
    }

    /// The index that all three nodes have reported as applied.
    pub fn applied_by_all(&self) -> Index {
        self.heard.iter().copied().min().expect("there are three")
    }
}

/// A node's own lease for one room.
#[derive(Debug, Clone)]
pub struct Holder {
    lengths: Lengths,
    epoch: BootEpoch,
    counter: u64,
    /// The unanswered requests of one term with their times, oldest first. A request is dropped when a lease from
    /// its time would have expired, so there are at most four.
    asked: VecDeque<(Ask, Mono)>,
    last_asked: Mono,
    until: Mono,
    floor: Index,
    last_tick: Mono,
    /// After a violation of the lease invariant, the node requests no lease before this time.
    barred_until: Mono,
}

impl Holder {
    pub fn new(now: Mono, epoch: BootEpoch, lengths: Lengths) -> Holder {
        let until = if zoo::on(Bug::LeaseSurvivesRestart) { now + lengths.lease } else { Mono(0) };
        Holder {
            lengths,
            epoch,
            counter: 0,
            asked: VecDeque::new(),
            last_asked: Mono(0),
            until,
            floor: Index::ZERO,
            last_tick: now,
            barred_until: Mono(0),
        }
    }

    /// True if a read may be served from the state at `applied`. The caller must read the clock (`now`) after
    /// receiving the request.
    pub fn usable(&self, now: Mono, applied: Index) -> bool {
        now < self.until && (applied >= self.floor || zoo::on(Bug::NoFloor))
    }

    pub fn until(&self) -> Mono {
        self.until
    }

    pub fn floor(&self) -> Index {
        self.floor
    }

    /// Call this at each tick. A gap of more than half the lease length since the last tick means that the
    /// process was paused, so the lease is dropped. Returns true if a lease or an outstanding request was
    /// dropped.
    pub fn tick(&mut self, now: Mono) -> bool {
        let gap = now.since(self.last_tick);
        self.last_tick = now;
        gap > self.lengths.lease / 2 && self.forget()
    }

    /// Drops the lease and the outstanding requests after a vote, a higher term, a restart or a gap between ticks.
    /// Returns true if there was a lease or a request.
    pub fn forget(&mut self) -> bool {
        let had = self.until > Mono(0) || !self.asked.is_empty();
        self.until = Mono(0);
        self.asked.clear();
        had
    }

    /// Drops the lease because the invariant is broken: this node has not applied a stable index. The node
    /// requests a new lease after a third of the lease length.
    pub fn broken(&mut self, now: Mono) {
        self.forget();
        self.barred_until = now + self.lengths.lease / 3;
    }

    /// Returns a lease request if it is time to send one. The interval between requests is a third of the lease
    /// length. A request is due immediately if the node has neither a lease nor a request in this term.
    pub fn ask(&mut self, now: Mono, term: Term) -> Option<Ask> {
        let fresh = self.asked.back().is_some_and(|(ask, _)| ask.term == term) || self.until > now;
        if now < self.barred_until || fresh && now.since(self.last_asked) < self.lengths.lease / 3 {
            return None;
        }
        self.counter += 1;
        let ask = Ask { term, epoch: self.epoch, counter: self.counter };
        let is_forgetful = zoo::on(Bug::OnlyNewestRequest);
        self.asked
            .retain(|(open, since)| open.term == term && now < *since + self.lengths.lease && !is_forgetful);
        self.asked.push_back((ask, now));
        self.last_asked = now;
        Some(ask)
    }

    /// When the next request for a lease is due.
    pub fn next_ask(&self) -> Mono {
        self.last_asked + self.lengths.lease / 3
    }

    /// Accepts a lease grant if it answers an outstanding request. Older requests are dropped, because their grants
    /// could add nothing. Returns true if the grant was accepted.
    pub fn granted(&mut self, now: Mono, ask: Ask, floor: Index, applied: Index) -> bool {
        let Some(at) = self.asked.iter().position(|(open, _)| *open == ask) else { return false };
        let since = if zoo::on(Bug::LeaseFromNewestRequest) { self.last_asked } else { self.asked[at].1 };
        self.asked.drain(..=at);
        let valid = self.usable(now, applied);
        let from = if zoo::on(Bug::LeaseFromArrival) { now } else { since };
        self.until = self.until.max(from + self.lengths.lease);
        if !valid {
            self.floor = floor;
        }
        true
    }
}

#[cfg(test)]
mod tests;
