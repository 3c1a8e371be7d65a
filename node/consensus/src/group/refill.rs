//! A member that the log alone cannot bring up to date: it receives a snapshot, installs it, and catches up.
//!
//! That can take any time, and leaders may change meanwhile. So the member regularly sends both other nodes an
//! envelope without messages, which names the snapshot as what it has stored. They then keep the entries that follow
//! the snapshot (`old_entries`). A snapshot holds only committed entries, so it is valid under every later leader.
//! The offer itself may arrive late. So from the offer on, the leader sends the same envelope on the member's behalf.

use super::membership::conf_state;
use super::{Effect, Member};
use crate::envelope::Envelope;
use crate::members::Members;
use crate::zoo::{self, Bug};
use plait_base::{Index, Lane, MemberId, Mono, Now, Slot, Term};
use raft::eraftpb::{self, MessageType};

/// Ticks between two envelopes that say that this node is being refilled.
const REMIND_TICKS: u32 = 20;

#[derive(Debug, Default)]
pub(super) struct Refill {
    stage: Stage,
    /// Ticks until the other nodes are reminded.
    ticks: u32,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Stage {
    #[default]
    Done,
    Receives(Index),
    /// The snapshot has replaced the log, and the leader may not know that yet.
    Installed,
    CatchesUp,
}

impl Refill {
    pub fn installed(&mut self) {
        self.stage = Stage::Installed;
    }

    /// Notes an append from the leader. `last` is the index of this node's last entry.
    pub fn appended(&mut self, append: &eraftpb::Message, last: u64) {
        if matches!(self.stage, Stage::Installed | Stage::CatchesUp) && append.index <= last {
            let is_current = append.commit <= append.index + append.entries.len() as u64;
            self.stage = if is_current { Stage::Done } else { Stage::CatchesUp };
        }
    }
}

impl Member {
    /// Handles the offer of a snapshot that is ahead of this node's commit index.
    pub(super) fn snapshot_offered(&mut self, mut offer: eraftpb::Message) {
        let group = &mut self.group;
        let Some(from) = MemberId::from_raft(offer.from) else { return };
        let index = Index(offer.take_snapshot().get_metadata().index);
        // The offer may have crossed the acknowledgement of the last snapshot. If so, the log is enough from here on.
        let has_crossed = group.refill.stage == Stage::Installed;
        if has_crossed || offer.term > group.raw.raft.term || group.raw.raft.leader_id != offer.from {
            // Without its snapshot, the message makes Raft follow the sender and report its commit index.
            let _ = group.raw.step(offer);
        }
        if has_crossed {
            group.refill.stage = Stage::CatchesUp;
        } else {
            self.effects.push(Effect::SnapshotOffered { from: from.slot, index });
        }
    }

    pub fn snapshot_expected(&mut self, index: Option<Index>) {
        self.group.refill = Refill { stage: index.map_or(Stage::Done, Stage::Receives), ticks: 0 };
    }

    #[must_use]
    pub fn snapshot_ready(&mut self, now: Now, index: Index, term: Term, members: &Members) -> bool {
        let group = &mut self.group;
        let raft = &group.raw.raft;
        assert!(raft.leader_id != 0 && raft.leader_id != raft.id, "only a follower installs a snapshot");
        let mut message = eraftpb::Message::default();
        message.set_msg_type(MessageType::MsgSnapshot);
        (message.from, message.to, message.term) = (raft.leader_id, raft.id, raft.term);
        let mut conf = conf_state(&members.voters, &members.learners);
        // Raft wants the receiver among the members. If it was added after the snapshot, the log adds it once more.
        conf.mut_learners().extend((!members.contains(group.member)).then_some(raft.id));
        let meta = message.mut_snapshot().mut_metadata();
        (meta.index, meta.term) = (index.0, term.0);
        meta.set_conf_state(conf);
        let _ = group.raw.step(message);
        let taken = group.raw.raft.raft_log.unstable.snapshot.as_ref();
        let taken = taken.is_some_and(|snapshot| snapshot.get_metadata().index == index.0);
        self.observe(now);
        taken
    }

    pub fn snapshot_awaited(&self, index: Index) -> Option<Mono> {
        self.group.peers.iter().filter(|peer| peer.stored == index).filter_map(|peer| peer.refilled).max()
    }

    pub fn has_stored_after(&self, slot: Slot, index: Index) -> bool {
        self.group.peers[slot.at()].stored > index
    }

    /// Leader: the index of the prepared snapshot, if the member in `slot` needs it and has no later entry yet.
    pub(super) fn snapshot_for(&self, slot: Slot) -> Option<Index> {
        let log = self.group.raw.store();
        let index = log.prepared.as_ref()?.index;
        if !self.leads() || zoo::on(Bug::LogCutAfterOffer) {
            return None;
        }

        let stored = self.group.peers[slot.at()].stored;
        let needs_it = stored.next() < log.first() || self.group.snapshots.contains_key(&slot);
        (needs_it && stored <= index).then_some(index)
    }

    fn offered_snapshot(&self) -> Option<Index> {
        self.config.slot.others().find_map(|slot| self.snapshot_for(slot))
    }

    /// The last committed entry that the other nodes need not keep for this one, or for the receiver of its snapshot.
    pub(super) fn stored(&self) -> Index {
        if zoo::on(Bug::CommittedCountsAsStored) {
            return self.commit();
        }
        let own = self.durable_index().min(self.commit());
        match self.group.refill.stage {
            Stage::Receives(index) => own.max(index),
            _ => self.offered_snapshot().map_or(own, |index| own.min(index)),
        }
    }

    /// At a tick: reminds the other nodes to keep the entries after the snapshot that this one offers or receives.
    pub(super) fn tick_refill(&mut self) {
        let is_under_way = if self.leads() {
            self.offered_snapshot().is_some()
        } else {
            self.group.refill.stage != Stage::Done
        };
        let refill = &mut self.group.refill;
        if !is_under_way {
            refill.ticks = 0;
            return;
        }
        if let Some(left) = refill.ticks.checked_sub(1) {
            refill.ticks = left;
            return;
        }
        refill.ticks = REMIND_TICKS;
        for to in self.config.slot.others() {
            let (from, confirmed, stored) = (self.member(), self.confirmed(), self.stored());
            let envelope = Envelope { from, confirmed, stored, messages: Vec::new() };
            self.effects.push(Effect::Send { to, lane: Lane::Fast, envelope });
        }
    }
}
