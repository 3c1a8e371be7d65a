//! The lease protocol at run time: requests, heartbeat rounds, grants, and the stable index.

use super::{Effect, Member, Reads};
use crate::event::Event;
use crate::lease::{Ask, Grants};
use crate::message::Message;
use crate::zoo::{self, Bug};
use plait_base::{BootEpoch, Index, Lane, MemberId, Mono, Now, Room, Slot, Term};
use raft::StateRole;

/// Largest number of heartbeat rounds of one room that are under way at once. Three nodes make nine requests in the
/// length of a lease.
const ROUNDS_MAX: usize = 9;

impl Member {
    /// Checks that this node may serve a read now; the error gives the reason if it may not. The caller must read
    /// the clock (`now`) after receiving the request, and take the snapshot after this call.
    pub fn may_read(&self, now: Now, room: Room) -> Result<(), &'static str> {
        if !self.started() {
            return Err("it has not joined the cluster");
        }
        if !self.wants_lease(room) {
            return self.follows(room);
        }
        let group = &self.group;
        let state = group.room(room);
        if zoo::on(Bug::LeaderReadsFreely) && group.raw.raft.state == StateRole::Leader {
            return Ok(());
        }
        match () {
            _ if state.holder.usable(now.mono, state.applied) => Ok(()),
            _ if group.raw.raft.leader_id == 0 => Err("it is not in a majority (no leader)"),
            _ if now.mono < state.holder.until() => Err("it is still catching up with the log"),
            _ => Err("it has no lease from the leader"),
        }
    }

    /// When this node's lease expires; `None` if it has no usable lease.
    pub fn lease_until(&self, now: Now, room: Room) -> Option<Mono> {
        let group = &self.group;
        let state = group.room(room);
        state.holder.usable(now.mono, state.applied).then(|| state.holder.until())
    }

    pub fn awaits(&self, now: Mono, room: Room, slot: Slot) -> bool {
        self.group.room(room).grants.as_ref().is_some_and(|grants| grants.may_hold(now, slot))
    }

    /// The stable index: every node that may serve reads has applied everything up to it.
    pub fn stable(&self, room: Room) -> Index {
        self.group.room(room).stable.known()
    }

    /// The leader's applied index, as far as this node knows; `None` if no leader is known. No higher index can
    /// be stable yet.
    pub fn leader_applied(&self, room: Room) -> Option<Index> {
        let leader = self.leader()?;
        Some(self.group.room(room).stable.applied_by(leader))
    }

    pub fn applied_by(&self, room: Room, slot: Slot) -> Index {
        self.group.room(room).stable.applied_by(slot)
    }

    /// Ends the lease of a node whose process has certainly ended, so that the leader does not wait until the lease
    /// expires. `epoch` identifies the process.
    pub fn dead(&mut self, now: Now, slot: Slot, epoch: BootEpoch) {
        let group = &mut self.group;
        let mut proved = false;
        for state in &mut group.rooms {
            let end = now.mono + state.room.cached_max(self.config.lengths.lease);
            proved |= state.grants.as_mut().is_some_and(|grants| grants.dead(end, slot, epoch));
        }
        if proved {
            self.event(Event::DeathProved { slot, epoch });
        }
    }

    pub(super) fn elected(&mut self, now: Now) {
        let lengths = self.config.lengths;
        let group = &mut self.group;
        for state in &mut group.rooms {
            state.grants = Some(Grants::elected(now.mono, &lengths));
            state.waited = false;
        }
    }

    pub(super) fn asked_for_lease(&mut self, now: Now, from: Slot, room: Room, ask: Ask, applied: Index) {
        let (me, lengths) = (self.config.slot, self.config.lengths);
        let group = &mut self.group;
        let term = Term(group.raw.raft.term);
        let commit = Index(group.raw.raft.raft_log.committed);
        // A committed entry cannot be stable until this leader has applied it. Until then, a node may serve reads
        // without that entry.
        let reached = if zoo::on(Bug::LeaseByCommit) { commit } else { group.room(room).applied };
        let own_term = group.raw.raft.commit_to_current_term();
        let state = group.room_mut(room);
        state.stable.heard(from, applied);
        let Some(grants) = &mut state.grants else { return };
        if ask.term != term {
            return;
        }
        if own_term {
            grants.asked(from, ask.epoch, applied, commit);
        }
        grants.report(now.mono, me, from, applied);
        let was_behind = grants.is_behind(from);
        let keeps_up = grants.keeps_up(now.mono, from, ask.epoch, applied, reached, &lengths);
        let keeps_up = !grants.is_slow(now.mono, me, from, &lengths) && keeps_up;
        state.next_round.retain(|(slot, _)| *slot != from);
        if keeps_up {
            state.next_round.push((from, ask));
        } else if !was_behind {
            let lag = reached.0.saturating_sub(applied.0);
            self.event(Event::LeaseRefused { room, slot: from, lag });
        }
    }

    /// True if this node serves reads of the room under a lease. In a room with a primary, only the leader uses a
    /// lease.
    pub(super) fn wants_lease(&self, room: Room) -> bool {
        if room.has_primary() { self.leads() } else { self.config.reads == Reads::Lease }
    }

    /// In each room: asks for this node's own lease, begins the next heartbeat round, and updates the stable index.
    pub(super) fn poll_leases(&mut self, now: Now) {
        for at in 0..self.config.rooms.len() {
            let room = self.config.rooms[at];
            if self.wants_lease(room) {
                self.ask_for_lease(now, room);
            }
            self.begin_round(now, room);
            self.raise_stable(now, room);
            self.watch_lease(now, room);
        }
    }

    fn ask_for_lease(&mut self, now: Now, room: Room) {
        let slot = self.config.slot;
        let group = &mut self.group;
        let Some(leader) = MemberId::from_raft(group.raw.raft.leader_id) else { return };
        let term = Term(group.raw.raft.term);
        let state = group.room_mut(room);
        let applied = state.applied;
        let Some(ask) = state.holder.ask(now.mono, term) else { return };
        if leader.slot == slot {
            self.asked_for_lease(now, slot, room, ask, applied);
        } else {
            let Ask { term, epoch, counter } = ask;
            self.enqueue(leader.slot, Lane::Fast, Message::LeaseAsk { room, term, epoch, counter, applied });
        }
    }

    /// Leader: begins a heartbeat round for the waiting lease requests. A request is granted only after a
    /// majority has answered a heartbeat in this term, and that heartbeat must have been sent after the request
    /// arrived. Raft's read index is exactly such a round. Raft refuses the round until an entry of this term is
    /// committed. Rounds overlap, because on a slow link a wait for the previous round would use up the lease.
    fn begin_round(&mut self, now: Now, room: Room) {
        let group = &mut self.group;
        let state = group.room(room);
        if state.grants.is_none() || state.in_rounds.len() >= ROUNDS_MAX || state.next_round.is_empty() {
            return;
        }
        let own_term = group.raw.raft.commit_to_current_term();
        let state = group.room_mut(room);
        if !own_term && !zoo::on(Bug::GrantsTooSoon) {
            return;
        }
        let asks = std::mem::take(&mut state.next_round);
        group.rounds += 1;
        let round = group.rounds;
        group.room_mut(room).in_rounds.insert(round, asks);
        if zoo::on(Bug::NoHeartbeatRound) || (zoo::on(Bug::GrantsTooSoon) && !own_term) {
            return self.grant(now, room, round);
        }
        group.raw.read_index(round.to_le_bytes().to_vec());
    }

    pub(super) fn round_done(&mut self, now: Now, context: &[u8]) {
        let group = &mut self.group;
        let Ok(context) = <[u8; 8]>::try_from(context) else { return };
        let round = u64::from_le_bytes(context);
        let done = group.rooms.iter().filter(|s| s.in_rounds.contains_key(&round)).map(|s| s.room);
        for room in done.collect::<Vec<_>>() {
            self.announce_commit();
            self.grant(now, room, round);
        }
    }

    fn grant(&mut self, now: Now, room: Room, round: u64) {
        let lengths = self.config.lengths;
        let me = self.config.slot;
        let group = &mut self.group;
        let commit = Index(group.raw.raft.raft_log.committed);
        let applied = group.room(room).applied;
        // In the current term, an entry becomes stable only after this leader has applied it. Entries that became
        // stable in earlier terms precede the first entry of the current term.
        let applied_own_term = group.raw.store().term_at(applied) == Some(Term(group.raw.raft.term));
        let state = group.room_mut(room);
        let asks = state.in_rounds.remove(&round).unwrap_or_default();
        // Raft completes rounds in their order, so an older one was dropped and never ends.
        state.in_rounds.retain(|open, _| *open > round);
        let stable = state.stable.known();
        let Some(grants) = &mut state.grants else { return };
        let mut own = None;
        for (slot, ask) in asks {
            let lag = applied.0.saturating_sub(grants.reported(slot).0);
            let was_refused = grants.is_refused(slot);
            if !grants.near_enough(slot, lag, &lengths) {
                if !was_refused {
                    self.effects.push(Effect::Event(Event::LeaseRefused { room, slot, lag }));
                }
                continue;
            }
            let floor = match () {
                _ if zoo::on(Bug::FloorIsApplied) => applied,
                _ if zoo::on(Bug::FloorIsStable) => stable,
                _ if applied_own_term && grants.has_caught_up(slot, ask.epoch) => applied,
                _ => commit,
            };
            grants.grant(now.mono, slot, ask.epoch, &lengths);
            if slot == me {
                own = Some((ask, floor));
                continue;
            }
            let Ask { term, epoch, counter } = ask;
            let letters = self.outbox.entry((slot, Lane::Fast)).or_default();
            letters.push(Message::LeaseGrant { room, term, epoch, counter, floor });
        }
        if let Some((ask, floor)) = own {
            self.lease_granted(now, room, ask, floor);
        }
    }

    pub(super) fn lease_granted(&mut self, now: Now, room: Room, ask: Ask, floor: Index) {
        let group = &mut self.group;
        if ask.term != Term(group.raw.raft.term) {
            return;
        }
        let state = group.room_mut(room);
        state.holder.granted(now.mono, ask, floor, state.applied);
    }

    /// Leader: computes the stable index and announces it at once. No announcement is needed if all three nodes
    /// have applied that index, because they learn this from each other's reports.
    fn raise_stable(&mut self, now: Now, room: Room) {
        let (me, lengths) = (self.config.slot, self.config.lengths);
        let group = &mut self.group;
        let state = group.room_mut(room);
        let applied = state.applied;
        let Some(grants) = &mut state.grants else { return };
        grants.committed(now.mono, state.newest);
        grants.leader_applied(now.mono, applied, state.newest, &lengths);
        let index = grants.stable(now.mono, me, applied);
        let waits = !state.waited && index < applied && grants.waits_for_predecessor(now.mono, me, applied);
        if waits {
            state.waited = true;
            self.effects.push(Effect::Event(Event::PredecessorAwaited { room, applied }));
        }
        state.stable.announced(index);
        let known = state.stable.known();
        if known > state.told_stable {
            state.told_stable = known;
            let heard_by_all = known <= state.stable.applied_by_all();
            // In a room with a primary, no follower waits for the stable index.
            for slot in me.others().filter(|_| !heard_by_all && !room.has_primary()) {
                self.enqueue(slot, Lane::Fast, Message::Stable { room, index: known });
            }
        }
    }

    /// Leader: resends the stable index in case a node missed it. This happens at the first tick after the index
    /// increases, and with each heartbeat.
    pub(super) fn repeat_stable(&mut self, beats: bool) {
        let me = self.config.slot;
        for at in 0..self.config.rooms.len() {
            let group = &mut self.group;
            let state = &mut group.rooms[at];
            let room = state.room;
            let index = state.told_stable;
            let before = std::mem::replace(&mut state.repeated_stable, index);
            let again = state.grants.is_some() && (index > before || beats && index > Index::ZERO);
            for slot in me.others().filter(|_| again) {
                self.enqueue(slot, Lane::Fast, Message::Stable { room, index });
            }
        }
    }

    /// Checks the invariant of the lease, and reports when this node gains or loses a usable lease.
    fn watch_lease(&mut self, now: Now, room: Room) {
        let group = &mut self.group;
        let state = group.room_mut(room);
        let applied = state.applied;
        let usable = state.holder.usable(now.mono, applied);
        let stable = state.stable.known();
        if usable && applied < stable {
            state.holder.broken(now.mono);
            state.was_usable = false;
            return self.event(Event::LeaseBroken { room, applied, stable });
        }
        let (was, floor) = (std::mem::replace(&mut state.was_usable, usable), state.holder.floor());
        match (was, usable) {
            (false, true) => self.event(Event::LeaseUsable { room, floor }),
            (true, false) => self.event(Event::LeaseLost { room, why: "it ran out" }),
            _ => {}
        }
    }
}
