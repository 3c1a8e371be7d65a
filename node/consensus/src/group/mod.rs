//! A member of the Raft group: its state, its inputs and its outputs.
//!
//! The methods are called through [`Consensus`](crate::Consensus) and are documented there. Each file in this
//! module covers one task of a member.

mod fast_quorum;
mod forced;
mod guard;
mod handover;
mod inside;
mod leases;
mod membership;
mod old_entries;
mod open;
mod proposing;
mod quiet;
mod reads;
mod ready;
mod refill;
mod replay;
mod reports;
#[cfg(test)]
mod tests;
mod witness;

use self::fast_quorum::FastQuorum;
use self::handover::Syncs;
use self::old_entries::PeerLog;
use self::ready::Observed;
use crate::envelope::Envelope;
use crate::event::Event;
use crate::lease::{Grants, Holder, Lengths, Stable};
use crate::log::Log;
use crate::members::Members;
use crate::message::Message;
use crate::proposals::{Origin, Proposal, Queue};
use crate::wal::{Wal, Witnesses};
use plait_base::{
    BootEpoch, ClusterId, Index, Lane, MemberId, Mono, Now, ProposalId, Room, Slot, Term, disk,
};
use raft::{RawNode, StateRole};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

pub use inside::{Inside, LoggedEntry};
pub use open::{Boot, Image, OpenError, identity};
pub use reads::Reads;

/// Configuration of consensus. All nodes have the same values except for `slot`, `nonce` and `reads`.
#[derive(Debug, Clone)]
pub struct Config {
    pub slot: Slot,
    pub cluster: ClusterId,
    /// The rooms that are replicated through the log. The SQL store comes first.
    pub rooms: Vec<Room>,
    /// Identifies this process when an empty node asks to join. Must not be 0.
    pub nonce: u64,
    /// True for forced recovery: the other two nodes are permanently lost, and this node continues alone.
    pub bootstrap: bool,
    /// True if the cluster was founded with this node alone.
    pub single: bool,
    pub tick: Duration,
    /// The election time-out of each slot, in ticks. The values differ, so that no two nodes start an election at
    /// the same time.
    pub election_ticks: [u32; 3],
    pub heartbeat_ticks: u32,
    pub lengths: Lengths,
    /// How this node serves reads.
    pub reads: Reads,
    pub commit_timeout: Duration,
    pub apply_timeout: Duration,
    pub leaderless_max: Duration,
    pub proposals_max: usize,
    pub entry_bytes_max: usize,
    pub segment_bytes: u64,
    /// Above this log size in bytes, old entries are no longer kept for other members.
    pub log_bytes_max: u64,
    /// The same for a member that receives a snapshot, or catches up after one.
    pub log_refill_bytes_max: u64,
    /// Size of the entries that are kept in memory, in bytes. Older ones are read back from disk.
    pub log_memory_bytes: u64,
}

/// Something that the caller must do. The order matters.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    Send {
        to: Slot,
        lane: Lane,
        envelope: Envelope,
    },
    Persist(disk::Persist),
    /// Reads a part of the log from disk. [`Consensus::read_done`](crate::Consensus::read_done) takes the answer.
    Read(disk::Read),
    /// The next committed entry. Apply it in each room, then call
    /// [`Consensus::applied`](crate::Consensus::applied) for that room.
    Committed {
        index: Index,
        term: Term,
        group: Vec<Proposal>,
    },
    /// The deadline of this node's proposal has passed. If `sent` is false, the proposal has certainly failed.
    /// Otherwise its outcome is unknown.
    Unresolved {
        id: ProposalId,
        sent: bool,
    },
    /// The answer to [`Consensus::ask_read_index`](crate::Consensus::ask_read_index): reads of this round may be
    /// served once `index` is applied.
    ReadIndex {
        room: Room,
        round: u64,
        index: Index,
    },
    /// Another node has applied everything up to `index` in this room, and reports the hash chain at that index.
    PeerApplied {
        slot: Slot,
        room: Room,
        index: Index,
        chain: u64,
    },
    /// The leader no longer has the entries that this node lacks, and offers a snapshot of its state at `index`.
    SnapshotOffered {
        from: Slot,
        index: Index,
    },
    /// The snapshot at `index` has replaced the log. The caller must replace the state now.
    SnapshotInstalled {
        index: Index,
    },
    /// The data on this node's disk is unusable, so the node must be restarted empty.
    Reseed {
        why: String,
    },
    /// Entries that this node must apply could not be read from its disk, so it must stop.
    Unreadable {
        why: String,
    },
    Event(Event),
}

/// Maximum size of the leader's proposal queue, in bytes. Further proposals are dropped, and the proposing
/// nodes send them again.
const QUEUE_BYTES_MAX: usize = 64 << 20;
/// Appends and proposals up to this size (in bytes) may be sent in the same frame as small progress reports.
const SHARED_FRAME_BYTES_MAX: usize = 16 << 10;
/// Ticks of silence after which the receiver of a snapshot counts as lost.
const SNAPSHOT_SILENCE_TICKS: u32 = 80;

/// A disk write in progress, and the work that waits for it.
struct InFlight {
    token: u64,
    /// Raft term that becomes durable with this write.
    term: Term,
    /// Number of the Raft `Ready` that caused this write; 0 if we issued it ourselves.
    ready: u64,
    /// Index of the last entry in this write; `None` if it contains no entry.
    last: Option<Index>,
    messages: Vec<raft::eraftpb::Message>,
    installed: Option<Index>,
}

/// Describes one `Persist`. `sequence` is the last log record that it makes durable. `promised` is the last
/// record that other nodes may rely on.
struct Written {
    token: u64,
    sequence: u64,
    promised: u64,
}

/// Raft's state, together with the additional state of a member.
struct Group {
    member: MemberId,
    epoch: BootEpoch,
    raw: RawNode<Log>,
    wal: Wal,
    members: Members,
    observed: Observed,
    /// Term and vote that were last written.
    written_vote: (Term, u64),
    /// Highest term that is on disk.
    durable_term: Term,
    in_flight: VecDeque<InFlight>,
    /// Index of the last entry that is on this node's disk.
    durable_last: Index,
    syncs: Syncs,
    quiet: quiet::Quiet,
    fast_quorum: FastQuorum,
    /// Follower only: true if the leader is waiting for this node to sync the entries received since the last
    /// write.
    sync_awaited: bool,
    /// Membership changes that are committed but not yet applied.
    changes: BTreeMap<Index, raft::eraftpb::ConfChange>,
    origin: Origin,
    /// Time of the first tick without a known leader; `None` while a leader is known.
    leaderless_since: Option<Mono>,
    queue: Queue,
    /// Every room has applied the log up to this index.
    applied: Index,
    rooms: Vec<RoomState>,
    /// The newest log record that each other node has confirmed.
    witnesses: Witnesses,
    /// Last record of this node's log that is on disk.
    confirmed: u64,
    /// The last log record found at startup that other nodes may rely on.
    found: u64,
    /// The startup check that asks the other nodes about this node's log. Until it ends, the node takes no part
    /// in the group.
    inquiry: Option<witness::Inquiry>,
    marks: witness::Marks,
    /// What is known of the other members' logs, by slot.
    peers: [PeerLog; 3],
    /// Two checkpoints cover the entries below this index. The entries are removed once no other member needs
    /// them.
    needless_below: Index,
    /// Entries that are being read back from disk, by the token of the read.
    reading: BTreeMap<u64, crate::log::Range>,
    /// Number of heartbeat rounds that leases have waited for.
    rounds: u64,
    snapshots: BTreeMap<Slot, Mono>,
    /// Once the write with this token is durable, a restart will find the current members.
    noted_at: u64,
    /// Once the write with this token is durable, a restart will find that this node was made a voter.
    promoted_at: u64,
    refill: refill::Refill,
    replay: Option<replay::Replay>,
}

struct RoomState {
    room: Room,
    /// This room has applied the log up to this index, on this node.
    applied: Index,
    /// `concerned` is the last applied entry that affected this room, and `chain` is the hash chain at that
    /// entry. Both are reported to the other nodes. Later entries are reported with the next lease request.
    concerned: Index,
    chain: u64,
    reports: reports::Reports,
    /// The last committed entry that concerns this room.
    newest: Index,
    holder: Holder,
    was_usable: bool,
    stable: Stable,
    told_stable: Index,
    repeated_stable: Index,
    /// True if this leader has reported that it waits for its predecessor's leases.
    waited: bool,
    /// The leader's table of leases; `None` on the other nodes.
    grants: Option<Grants>,
    /// The heartbeat rounds under way, by their numbers, each with the lease requests that wait for it.
    in_rounds: BTreeMap<u64, Vec<(Slot, crate::lease::Ask)>>,
    /// The lease requests that wait for the next round.
    next_round: Vec<(Slot, crate::lease::Ask)>,
    reads: reads::Rounds,
}

/// A node that belongs to the group.
pub(crate) struct Member {
    config: Config,
    group: Group,
    /// Token of the last `Persist`. The first one has token 1.
    token: u64,
    /// The node takes part in the group once the write with this token is durable.
    started_at: u64,
    /// Once the write with this token is durable, the identity file must record that the log exists.
    note_at: Option<u64>,
    durable: u64,
    /// Token of the last read.
    read_token: u64,
    /// Operations that a follower has deferred to its next `Persist`.
    deferred: Vec<disk::Op>,
    /// The writes of the log that are under way.
    written: VecDeque<Written>,
    next_tick: Mono,
    outbox: BTreeMap<(Slot, Lane), Vec<Message>>,
    effects: Vec<Effect>,
}

impl Member {
    /// True once this boot is recorded on disk and the other nodes have found no record missing from this node's
    /// log. Until then the node takes no part in the group.
    fn started(&self) -> bool {
        self.group.inquiry.is_none() && self.durable >= self.started_at && !self.is_replaying()
    }

    fn enqueue(&mut self, to: Slot, lane: Lane, message: Message) {
        self.outbox.entry((to, lane)).or_default().push(message);
    }

    fn event(&mut self, event: Event) {
        self.effects.push(Effect::Event(event));
    }

    fn persist(&mut self, mut ops: Vec<disk::Op>) -> u64 {
        if !self.deferred.is_empty() {
            ops.splice(0..0, std::mem::take(&mut self.deferred));
        }
        self.token += 1;
        self.effects.push(Effect::Persist(disk::Persist { token: self.token, ops }));
        let (sequence, promised) = (self.group.wal.written(), self.group.wal.promised());
        self.written.push_back(Written { token: self.token, sequence, promised });
        self.token
    }

    pub fn receive(&mut self, now: Now, from: Slot, envelope: Envelope) {
        if !self.witness(from, envelope.confirmed) {
            return self.answer_inquiry(from, envelope.confirmed.epoch);
        }
        let peer = &mut self.group.peers[from.at()];
        let refilled = if envelope.messages.is_empty() { Some(now.mono) } else { peer.refilled };
        *peer = PeerLog { stored: envelope.stored, heard: Some(now.mono), refilled };
        for message in envelope.messages {
            self.handle(now, from, envelope.from, message);
        }
        self.observe(now);
    }

    fn handle(&mut self, now: Now, from: Slot, member: Option<MemberId>, message: Message) {
        match message {
            Message::Join { nonce } => return self.asked_to_join(from, nonce),
            Message::Welcome { .. } => return,
            Message::WhoAmI { epoch } => return self.answer_inquiry(from, epoch),
            Message::YouAre { epoch, known } => return self.witness_answered(from, epoch, known),
            _ if !self.started() => return,
            _ => {}
        }
        let group = &mut self.group;
        // A removed member may not know of its removal yet. An unknown member may be a newer incarnation.
        if member
            .is_some_and(|m| group.members.in_slot(from).is_some_and(|now| now.incarnation > m.incarnation))
        {
            return;
        }
        // The message may be for an earlier incarnation of this slot.
        if matches!(&message, Message::Raft(message) if message.to != group.member.raft()) {
            return;
        }
        if let Err(why) = group.admits(from, &message) {
            return self.event(Event::MessageRefused { from, why });
        }
        match message {
            Message::Raft(message) => self.handle_raft(*message),
            Message::Forward(proposals) if proposals.is_empty() => self.append_empty(),
            Message::Forward(proposals) => {
                if group.raw.raft.state == StateRole::Leader && group.queue.bytes() < QUEUE_BYTES_MAX {
                    group.queue.take(proposals);
                }
            }
            Message::Taken { term, epoch, proposals } => group.origin.taken(from, term, epoch, &proposals),
            Message::LeaseAsk { room, term, epoch, counter, applied } => {
                self.asked_for_lease(now, from, room, crate::lease::Ask { term, epoch, counter }, applied);
            }
            Message::LeaseGrant { room, term, epoch, counter, floor } => {
                self.lease_granted(now, room, crate::lease::Ask { term, epoch, counter }, floor);
            }
            Message::Applied { room, index, chain } => self.peer_applied(now, from, room, index, chain),
            Message::Stable { room, index } => {
                group.room_mut(room).stable.announced(index);
            }
            Message::Join { .. }
            | Message::Welcome { .. }
            | Message::WhoAmI { .. }
            | Message::YouAre { .. } => unreachable!("answered above"),
        }
    }

    pub fn tick(&mut self, now: Now) {
        if now.mono < self.next_tick {
            return;
        }
        // Missed ticks are skipped: even a very late tick counts only once.
        self.next_tick = now.mono + self.config.tick;
        if !self.started() {
            return self.tick_inquiry();
        }
        for state in &mut self.group.rooms {
            if state.holder.tick(now.mono) && std::mem::take(&mut state.was_usable) {
                let (room, why) = (state.room, "a gap between this node's own ticks");
                self.effects.push(Effect::Event(Event::LeaseLost { room, why }));
            }
        }
        if !self.is_syncing_snapshot() {
            self.group.raw.tick();
        }
        let group = &mut self.group;
        let beats = group.raw.raft.state == StateRole::Leader && group.raw.raft.heartbeat_elapsed() == 0;
        group.leaderless_since = match group.raw.raft.leader_id {
            0 => group.leaderless_since.or(Some(now.mono)),
            _ => None,
        };
        let cut_off = self.is_cut_off(now);
        let group = &mut self.group;
        for (id, sent) in group.origin.expire(now.mono, cut_off) {
            self.effects.push(Effect::Unresolved { id, sent });
            self.effects.push(Effect::Event(Event::Unresolved { counter: id.counter, sent }));
        }
        self.observe(now);
        self.write_deferred();
        self.tick_mark();
        self.tick_leadership();
        self.tick_fast_quorum();
        self.tick_quiet();
        self.send_receipts();
        self.tick_reports();
        self.repeat_stable(beats);
        self.tick_members();
        self.tick_snapshots(now);
        self.tick_refill();
        self.tick_old_entries(now);
    }

    pub fn deadline(&self) -> Mono {
        let asks = self.group.rooms.iter().filter(|state| self.wants_lease(state.room));
        match asks.map(|state| state.holder.next_ask()).min() {
            Some(at) if self.started() && self.knows_leader() => self.next_tick.min(at.max(Mono(1))),
            _ => self.next_tick,
        }
    }

    /// Handles a peer that closed its connection and has probably ended. If the peer was the leader, this node
    /// may vote for a new leader at once. A closed connection does not prove that the peer is dead, so no lease
    /// is shortened.
    pub fn peer_down(&mut self, peer: Slot) {
        let ticks = self.config.election_ticks.iter().min().copied().unwrap_or(1) as usize;
        let group = &mut self.group;
        group.fast_quorum.peer_down(peer);
        group.origin.lost(peer);
        let raft = &mut group.raw.raft;
        if MemberId::from_raft(raft.leader_id).is_some_and(|m| m.slot == peer)
            && raft.state != StateRole::Leader
        {
            raft.election_elapsed = raft.election_elapsed.max(ticks);
        }
        if let Some(member) = group.members.in_slot(peer) {
            group.raw.report_unreachable(member.raft());
        }
        if group.snapshots.contains_key(&peer) {
            self.snapshot_lost(peer);
        }
    }

    pub fn persisted(&mut self, now: Now, token: u64) {
        assert!(token > self.durable && token <= self.token, "tokens are reported once, in order");
        self.durable = token;
        while let Some(written) = self.written.pop_front_if(|written| written.token <= token) {
            let group = &mut self.group;
            group.wal.synced(written.sequence);
            group.confirmed = written.promised;
        }
        if self.note_at.take_if(|at| *at <= token).is_some() {
            self.note_started();
        }
        self.after_persist(now);
        self.observe(now);
    }

    pub fn applied(&mut self, now: Now, room: Room, index: Index, chain: u64, concerned: bool) {
        let slot = self.config.slot;
        let group = &mut self.group;
        let state = group.room_mut(room);
        assert!(index > state.applied, "applied never goes back: {index} after {}", state.applied);
        state.applied = index;
        if concerned {
            (state.concerned, state.chain) = (index, chain);
        }
        state.stable.heard(slot, index);
        let by_all = group.rooms.iter().map(|state| state.applied).min().expect("there is a room");
        if by_all == group.applied {
            return;
        }
        group.applied = by_all;
        while let Some(change) = self.group.changes.first_entry().filter(|change| *change.key() <= by_all) {
            let (index, change) = change.remove_entry();
            self.change_members(now, index, &change);
        }
        self.group.replay.take_if(|replay| replay.last <= by_all);
        if !self.is_replaying() {
            self.group.raw.advance_apply_to(by_all.0);
        }
        self.observe(now);
    }

    pub fn flush(&mut self, now: Now, out: &mut Vec<Effect>) {
        if self.is_replaying() {
            self.replay(now);
        } else if self.awaits_witnesses() {
            // Apply committed entries even during the startup check. An entry may remove a member, and then this node
            // need not wait for that member's answer.
            self.do_ready(now);
        } else if self.started() {
            self.hand_proposals(now);
            self.form_groups(proposing::GROUPS_IN_FLIGHT_MAX);
            self.poll_reads(now);
            self.do_ready(now);
            self.poll_leases(now);
            self.do_ready(now);
            self.choose_quiet();
            self.read_old_entries();
        }
        out.append(&mut self.effects);
    }

    pub fn frames(&mut self, out: &mut Vec<Effect>) {
        let is_started = self.started();
        if is_started {
            self.send_urgent_reports();
        }
        self.drop_repeated_acks();
        if self.outbox.is_empty() {
            return;
        }

        let waiting = self.waiting_appends();
        for to in self.config.slot.others().filter(|to| is_started && Some(*to) != waiting) {
            self.add_reports(to);
        }
        self.share_frames();

        let from = self.member();
        let (confirmed, stored) = (self.confirmed(), self.stored());
        for ((to, lane), messages) in self.outbox.extract_if(.., |(to, _), _| Some(*to) != waiting) {
            let envelope = Envelope { from, confirmed, stored, messages };
            out.push(Effect::Send { to, lane, envelope });
        }
    }

    /// Puts the reports for a peer into the envelope with its appends or forwarded proposals, unless those are large.
    /// A follower needs the appends before it can use the reports.
    fn share_frames(&mut self) {
        let small = |list: &Vec<Message>| {
            list.iter().map(Message::payload_bytes).sum::<usize>() <= SHARED_FRAME_BYTES_MAX
        };
        for slot in self.config.slot.others() {
            if self.outbox.get(&(slot, Lane::Bulk)).is_some_and(small)
                && let Some(fast) = self.outbox.get(&(slot, Lane::Fast))
                && fast.iter().all(Message::is_report)
            {
                let reports = self.outbox.remove(&(slot, Lane::Fast)).expect("it was found a moment ago");
                self.outbox.entry((slot, Lane::Bulk)).or_default().extend(reports);
            }
        }
    }

    pub fn is_cut_off(&self, now: Now) -> bool {
        let since = self.group.leaderless_since.filter(|_| !self.knows_leader());
        since.is_some_and(|since| now.mono.since(since) >= self.config.leaderless_max)
    }

    pub fn member(&self) -> Option<MemberId> {
        Some(self.group.member)
    }

    pub fn epoch(&self) -> BootEpoch {
        self.group.epoch
    }

    pub fn durable_epoch(&self) -> BootEpoch {
        if self.started() { self.epoch() } else { BootEpoch(0) }
    }

    pub fn members(&self) -> Option<&Members> {
        Some(&self.group.members)
    }

    pub fn term(&self) -> Term {
        Term(self.group.raw.raft.term)
    }

    pub fn leader(&self) -> Option<Slot> {
        MemberId::from_raft(self.group.raw.raft.leader_id).map(|member| member.slot)
    }

    fn knows_leader(&self) -> bool {
        self.group.raw.raft.leader_id != 0
    }

    pub fn leads(&self) -> bool {
        self.group.raw.raft.state == StateRole::Leader
    }

    pub fn commit(&self) -> Index {
        Index(self.group.raw.raft.raft_log.committed)
    }

    /// Every room has applied the log up to this index.
    pub fn applied_index(&self) -> Index {
        self.group.applied
    }

    pub fn applied_in(&self, room: Room) -> Index {
        self.group.room(room).applied
    }

    pub fn is_changing(&self) -> bool {
        !self.group.changes.is_empty()
    }

    pub fn first_index(&self) -> Index {
        self.group.raw.store().first()
    }

    /// Index of the newest entry in this node's log, which may not be on its disk yet.
    pub fn last_index(&self) -> Index {
        Index(self.group.raw.raft.raft_log.last_index())
    }

    pub fn durable_index(&self) -> Index {
        self.group.durable_last
    }

    pub fn recovering(&self) -> bool {
        self.durable < self.group.noted_at
    }

    pub fn log_bytes(&self) -> u64 {
        self.group.raw.store().bytes()
    }

    pub fn log_appended_bytes(&self) -> u64 {
        self.group.raw.store().appended_bytes()
    }

    pub fn term_at(&self, index: Index) -> Option<Term> {
        self.group.raw.store().term_at(index)
    }

    pub fn waiting(&self) -> usize {
        self.group.origin.len()
    }
}

impl Group {
    fn room(&self, room: Room) -> &RoomState {
        self.rooms.iter().find(|state| state.room == room).expect("this node has the room")
    }

    fn room_mut(&mut self, room: Room) -> &mut RoomState {
        self.rooms.iter_mut().find(|state| state.room == room).expect("this node has the room")
    }
}

impl RoomState {
    fn new(
        room: Room,
        applied: Index,
        chain: u64,
        now: Mono,
        epoch: BootEpoch,
        lengths: Lengths,
    ) -> RoomState {
        RoomState {
            room,
            applied,
            concerned: applied,
            chain,
            reports: reports::Reports::default(),
            newest: applied,
            holder: Holder::new(now, epoch, lengths),
            was_usable: false,
            stable: Stable::default(),
            told_stable: Index::ZERO,
            waited: false,
            repeated_stable: Index::ZERO,
            grants: None,
            in_rounds: BTreeMap::new(),
            next_round: Vec::new(),
            reads: reads::Rounds::default(),
        }
    }
}

fn hard_state(raw: &RawNode<Log>) -> crate::wal::HardState {
    let hard = raw.raft.hard_state();
    crate::wal::HardState { term: Term(hard.term), vote: hard.vote, commit: Index(hard.commit) }
}
