//! Handles Raft's `Ready`: sends messages, writes entries, passes on committed entries, and reports state
//! changes.

use super::fast_quorum::{self, DEFERRED_BYTES_MAX};
use super::{Effect, InFlight, Member, hard_state, membership, witness};
use crate::event::Event;
use crate::log::{Log, from_raft};
use crate::message::Message;
use crate::proposals;
use crate::wal::HardState;
use crate::zoo::{self, Bug};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Index, Lane, MemberId, Now, Slot, Term, disk};
use raft::eraftpb::{self, MessageType};
use raft::{RawNode, StateRole};

/// The last observed state of Raft, kept to detect changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Observed {
    term: u64,
    vote: u64,
    leader: u64,
    role: StateRole,
}

impl Observed {
    pub(super) fn of(raw: &RawNode<Log>) -> Observed {
        let raft = &raw.raft;
        Observed { term: raft.term, vote: raft.vote, leader: raft.leader_id, role: raft.state }
    }
}

/// True for messages that may be sent once the term is on disk, without waiting for later writes.
fn promises_term_alone(kind: MessageType) -> bool {
    use MessageType::*;
    matches!(kind, MsgHeartbeatResponse | MsgRequestPreVote | MsgRequestPreVoteResponse | MsgReadIndex)
}

/// Returns whether a message need not wait for the writes that are under way.
fn may_leave_at_once(message: &eraftpb::Message, durable_term: Term) -> bool {
    match message.get_msg_type() {
        MessageType::MsgRequestVoteResponse if zoo::on(Bug::VoteBeforeSync) => !message.reject,
        MessageType::MsgHeartbeatResponse if zoo::on(Bug::TermBeforeSync) => true,
        kind => promises_term_alone(kind) && Term(message.term) <= durable_term,
    }
}

fn lane(message: &eraftpb::Message) -> Lane {
    // All appends use the same lane, so they stay in order. A commit index that arrived before its entries would
    // be refused.
    match message.get_msg_type() {
        MessageType::MsgAppend | MessageType::MsgSnapshot => Lane::Bulk,
        _ => Lane::Fast,
    }
}

impl Member {
    /// True from the replacement of the log by a snapshot until that is on disk. Raft must not campaign meanwhile: it would
    /// look for unapplied entries that the log no longer has.
    pub(super) fn is_syncing_snapshot(&self) -> bool {
        self.group.in_flight.iter().any(|write| write.installed.is_some())
    }

    pub(super) fn handle_raft(&mut self, message: eraftpb::Message) {
        if message.get_msg_type() == MessageType::MsgTimeoutNow && self.is_syncing_snapshot() {
            return;
        }
        let group = &mut self.group;
        let last = group.raw.raft.raft_log.last_index();
        if message.get_msg_type() == MessageType::MsgHeartbeat
            && message.term >= group.raw.raft.term
            && message.commit > last
            && !witness::covers_up()
        {
            // A leader never sends a commit index above the follower's acknowledged index. So this node has lost
            // entries.
            let why = format!(
                "the leader knows that this node had acknowledged entry {}, and its log ends at {last}",
                message.commit
            );
            return self.effects.push(Effect::Reseed { why });
        }
        let snapshot = message.get_snapshot().get_metadata();
        if message.get_msg_type() == MessageType::MsgSnapshot
            && message.term >= group.raw.raft.term
            && snapshot.index > group.raw.raft.raft_log.committed
        {
            // The message only offers a snapshot. Raft gets one when its rows have arrived.
            return self.snapshot_offered(message);
        }
        if message.get_msg_type() == MessageType::MsgAppend && message.term >= group.raw.raft.term {
            group.refill.appended(&message, last);
        }
        group.sync_awaited |= !message.entries.is_empty() && !fast_quorum::may_defer(&message);
        // Raft returns an error for a message that it does not expect, such as a late one. Ignoring it is right.
        let _ = group.raw.step(message);
    }

    /// Reacts to changes of the leader, the term, the vote and this node's role.
    pub(super) fn observe(&mut self, now: Now) {
        let group = &mut self.group;
        let seen = Observed::of(&group.raw);
        let before = std::mem::replace(&mut group.observed, seen);
        if seen == before {
            return;
        }
        let term = Term(seen.term);
        if (seen.term, seen.vote) != (before.term, before.vote) {
            for state in &mut group.rooms {
                state.holder.forget();
                if std::mem::take(&mut state.was_usable) {
                    let (room, why) = (state.room, "a vote or a higher term");
                    self.effects.push(Effect::Event(Event::LeaseLost { room, why }));
                }
            }
        }
        if seen.role == StateRole::Candidate
            && (before.role != StateRole::Candidate || seen.term != before.term)
        {
            self.effects.push(Effect::Event(Event::Campaigned { term }));
        }
        let leads = seen.role == StateRole::Leader;
        let led = before.role == StateRole::Leader;
        if leads && (!led || seen.term != before.term) {
            self.elected(now);
            self.event(Event::Elected { term });
        }
        if led && !leads {
            self.stepped_down();
            self.event(Event::SteppedDown { term });
        }
        if seen.leader != before.leader || seen.term != before.term {
            let leader = MemberId::from_raft(seen.leader).map(|m| m.slot);
            let group = &mut self.group;
            // A new leader does not know this node's applied indexes yet, so report them again.
            group.rooms.iter_mut().for_each(|state| state.reports.set_told(Index::ZERO));
            self.event(Event::LeaderChanged { term, leader });
        }
    }

    fn stepped_down(&mut self) {
        let group = &mut self.group;
        group.quiet = Default::default();
        group.queue.clear();
        group.snapshots.clear();
        for state in &mut group.rooms {
            state.grants = None;
            state.in_rounds.clear();
            state.next_round.clear();
        }
    }

    /// Handles everything that Raft has ready.
    pub(super) fn do_ready(&mut self, now: Now) {
        while self.group.raw.has_ready() {
            self.do_one_ready(now);
        }
    }

    fn do_one_ready(&mut self, now: Now) {
        let group = &mut self.group;
        let mut ready = group.raw.ready();
        let number = ready.number();
        let must_sync = ready.must_sync();
        let follows = group.raw.raft.state == StateRole::Follower;
        let hard = hard_state(&group.raw);
        // A new vote or term is always written at once.
        let same_vote = (hard.term, hard.vote) == group.written_vote;
        group.written_vote = (hard.term, hard.vote);
        let mut ops = Vec::new();
        let mut installed = None;

        if !ready.snapshot().is_empty() {
            let meta = ready.snapshot().get_metadata().clone();
            let base = (Index(meta.index), Term(meta.term));
            group.raw.mut_store().reset(base, meta.get_conf_state().clone());
            group.wal.reset(base.0, base.1, Bytes::new(), &mut ops);
            group.changes.clear();
            installed = Some(base.0);
        }
        let entries = ready.take_entries();
        if must_sync {
            let list: Vec<_> = entries.iter().map(from_raft).collect();
            let hard = if zoo::on(Bug::VoteForgotten) {
                HardState { term: Term(hard.term.0.saturating_sub(1)), vote: 0, commit: hard.commit }
            } else {
                hard
            };
            let locations = group.wal.append(&list, Some(hard), &mut ops);
            group.raw.mut_store().append(&entries, &locations);
        }

        let committed = ready.take_committed_entries();
        let now_messages = ready.take_messages();
        let mut later = ready.take_persisted_messages();
        for state in ready.take_read_states() {
            self.round_done(now, &state.request_ctx);
            let index = match self.leads() {
                true => self.readable(state.index, &state.request_ctx),
                false => state.index,
            };
            self.read_index_known(&state.request_ctx, Index(index));
        }
        let group = &mut self.group;
        let last = entries.last().map(|entry| Index(entry.index));
        group.raw.advance_append_async(ready);
        // A follower may apply committed entries before its own disk has them, because two other disks have them.
        // Raft allows this only for entries reported as persisted. The acknowledgement still waits for the disk.
        let installs = installed.is_some() || group.in_flight.iter().any(|w| w.installed.is_some());
        let number = if follows && !installs {
            group.raw.on_persist_ready(number);
            0
        } else {
            number
        };

        for message in now_messages {
            self.send_raft(message);
        }
        let group = &mut self.group;
        let durable_term = group.durable_term;
        let busy = !group.in_flight.is_empty();
        if zoo::on(Bug::AckBeforeSync) {
            std::mem::take(&mut later).into_iter().for_each(|m| self.send_raft(m));
        } else if must_sync || busy {
            let free;
            (free, later) = later.into_iter().partition(|m| may_leave_at_once(m, durable_term));
            free.into_iter().for_each(|m| self.send_raft(m));
        }
        if must_sync {
            let group = &mut self.group;
            let awaited = std::mem::take(&mut group.sync_awaited);
            let defers = follows && !awaited && same_vote && !installs && last.is_some();
            let token = if defers { self.defer(ops, &mut later) } else { self.persist(ops) };
            self.await_persist(token, number, last, later, installed);
            if zoo::on(Bug::AckBeforeSecondSync) && self.leads() {
                self.group.raw.on_persist_ready(number);
            }
        } else if busy {
            let group = &mut self.group;
            let newest = group.in_flight.back_mut().expect("it is not empty");
            newest.messages.append(&mut later);
            newest.ready = newest.ready.max(number);
        } else {
            self.group.raw.on_persist_ready(number);
            later.into_iter().for_each(|m| self.send_raft(m));
        }
        committed.into_iter().for_each(|entry| self.committed(now, entry));
    }

    pub(super) fn committed(&mut self, now: Now, entry: eraftpb::Entry) {
        let index = Index(entry.index);
        let group = &mut self.group;
        let list = if let Some(change) = membership::change_in(&entry) {
            group.changes.insert(index, change);
            Vec::new()
        } else {
            proposals::unpack(&entry.data)
                .unwrap_or_else(|why| panic!("entry {index} was packed by one of us and is whole: {why}"))
        };
        for state in &mut group.rooms {
            if list.is_empty() || list.iter().any(|proposal| proposal.id.room == state.room) {
                state.newest = index;
            }
            if list.is_empty() {
                // Such an entry begins a term, changes the members, or answers a probe. Any node may wait for it.
                Slot::ALL.into_iter().for_each(|slot| state.reports.awaited_by(slot, index));
            }
            for proposal in list.iter().filter(|proposal| proposal.id.room == state.room) {
                state.reports.awaited_by(proposal.id.slot, index);
            }
        }
        group.origin.ordered(&list, now.mono + self.config.apply_timeout);
        self.effects.push(Effect::Committed { index, term: Term(entry.term), group: list });
    }

    /// Defers a write until the next urgent write, the next tick, or until `DEFERRED_BYTES_MAX` is reached.
    /// Returns the token that the write will have.
    fn defer(&mut self, ops: Vec<disk::Op>, messages: &mut Vec<eraftpb::Message>) -> u64 {
        if zoo::on(Bug::HeldAcknowledged) {
            std::mem::take(messages).into_iter().for_each(|m| self.send_raft(m));
        }
        self.deferred.extend(ops);
        let bytes = |op: &disk::Op| if let disk::Op::Write { bytes, .. } = op { bytes.len() } else { 0 };
        if self.deferred.iter().map(bytes).sum::<usize>() >= DEFERRED_BYTES_MAX
            || rare::forced(Site::DeferredWriteForced)
        {
            return self.persist(Vec::new());
        }
        self.token + 1
    }

    pub(super) fn await_persist(
        &mut self,
        token: u64,
        ready: u64,
        last: Option<Index>,
        messages: Vec<eraftpb::Message>,
        installed: Option<Index>,
    ) {
        let group = &mut self.group;
        // Raft may already be in a later term, which only its next `Ready` writes.
        let term =
            if zoo::on(Bug::TermCountedEarly) { Term(group.raw.raft.term) } else { group.written_vote.0 };
        group.in_flight.push_back(InFlight { token, term, ready, last, messages, installed });
    }

    pub(super) fn after_persist(&mut self, now: Now) {
        let durable = self.durable;
        while let Some(done) = self.group.in_flight.pop_front_if(|w| w.token <= durable) {
            let group = &mut self.group;
            group.syncs.done();
            group.durable_term = group.durable_term.max(done.term);
            group.durable_last = done.last.or(done.installed).unwrap_or(group.durable_last);
            if done.ready > 0 {
                group.raw.on_persist_ready(done.ready);
            }
            if let Some(index) = done.installed {
                self.snapshot_installed(now, index);
            }
            done.messages.into_iter().for_each(|m| self.send_raft(m));
        }
    }

    fn snapshot_installed(&mut self, now: Now, index: Index) {
        let slot = self.config.slot;
        let group = &mut self.group;
        group.raw.advance_apply_to(index.0);
        group.applied = index;
        group.refill.installed();
        for state in &mut group.rooms {
            state.applied = index;
            state.stable.heard(slot, index);
            // Do not report this index to the other nodes yet. The report needs the hash chain, which is known only
            // after the state is installed.
            state.concerned = index;
            state.reports.set_told(index);
        }
        self.effects.push(Effect::SnapshotInstalled { index });
        self.event(Event::SnapshotInstalled { index });
        self.observe(now);
    }

    fn send_raft(&mut self, mut message: eraftpb::Message) {
        let Some(to) = MemberId::from_raft(message.to) else { return };
        if message.get_msg_type() == MessageType::MsgAppend
            && self.group.members.is_voter(to)
            && !self.group.fast_quorum.needs(to.slot)
        {
            fast_quorum::allow_deferral(&mut message);
        }
        if message.get_msg_type() == MessageType::MsgReadIndexResp && self.leads() {
            let context = message.entries.first().map(|entry| entry.data.clone()).unwrap_or_default();
            message.index = self.readable(message.index, &context);
            self.announce_commit();
        }
        if message.get_msg_type() == MessageType::MsgSnapshot {
            let group = &mut self.group;
            group.snapshots.entry(to.slot).or_default();
        }
        self.enqueue_raft(to.slot, lane(&message), message);
    }

    fn enqueue_raft(&mut self, to: Slot, lane: Lane, message: eraftpb::Message) {
        if to != self.config.slot {
            self.enqueue(to, lane, Message::Raft(Box::new(message)));
        }
    }
}
