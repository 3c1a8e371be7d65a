//! A leader transfers its leadership if its disk is slower than another node's, or if it is about to shut
//! down.
//!
//! A leader applies an entry only when the entry is on its own disk, and every client waits for that. So a
//! slow disk does more harm on the leader than on a follower.
//! A disk counts as slow if its syncs delay entries that another node already has: either two slow syncs in a
//! row, or one very slow sync.
//! Invariant: this is Raft's own leadership transfer, so it affects only speed. The new leader waits for its
//! predecessor's leases, as after any election.

use super::Member;
use crate::event::Event;
use plait_base::{Index, MemberId, Slot};
use raft::{Progress, ProgressState, StateRole};

/// A sync counts as slow after `SLOW_TICKS` ticks, and as very slow after `VERY_SLOW_TICKS` ticks.
const SLOW_TICKS: u32 = 4;
const VERY_SLOW_TICKS: u32 = 16;
/// Minimum ticks between two transfers of this node for a slow disk: one minute. Each transfer pauses the
/// cache's clients, and if all disks are slow, it gains nothing.
const PAUSE_TICKS: u32 = 2400;

/// How long the latest syncs of this node took.
#[derive(Debug, Default)]
pub(super) struct Syncs {
    /// Ticks for which the oldest unfinished write has held up entries that another node has on disk.
    ticks: u32,
    /// True if the last completed write was slow.
    was_slow: bool,
    /// Ticks until a slow disk may cause another transfer.
    pause: u32,
}

impl Syncs {
    pub fn tick(&mut self, busy: bool) {
        self.pause = self.pause.saturating_sub(1);
        self.ticks = if busy { self.ticks.saturating_add(1) } else { 0 };
    }

    pub fn done(&mut self) {
        self.was_slow = self.ticks >= SLOW_TICKS;
        self.ticks = 0;
    }

    fn slow(&self) -> bool {
        self.ticks >= VERY_SLOW_TICKS || self.ticks >= SLOW_TICKS && self.was_slow
    }
}

/// True if a follower answers its leader.
fn answers(progress: &Progress) -> bool {
    // `recent_active` is briefly false after each of Raft's quorum checks, so check the replication state as
    // well.
    progress.recent_active || progress.state == ProgressState::Replicate
}

impl Member {
    /// Leader, at a tick: transfers leadership if the local disk is slow and another node has more of the log on
    /// disk.
    pub(super) fn tick_leadership(&mut self) {
        let group = &mut self.group;
        let is_behind = group.raw.raft.prs().iter().any(|(_, other)| other.matched > group.durable_last.0);
        group.syncs.tick(is_behind && !group.in_flight.is_empty());
        if group.raw.raft.state == StateRole::Leader && group.syncs.slow() && group.syncs.pause == 0 {
            let durable = group.durable_last;
            if self.hand_over(durable, "its disk is slow") {
                self.group.syncs.pause = PAUSE_TICKS;
            }
        }
    }

    /// Leader: asks the follower with the longest log to become leader. The follower's last index must be greater
    /// than `beyond`. Returns false if there is no such follower.
    pub fn hand_over(&mut self, beyond: Index, why: &'static str) -> bool {
        self.hand_over_to(None, beyond, why)
    }

    /// Like [`hand_over`](Self::hand_over). If `wanted` names a node, no other node is asked.
    pub fn hand_over_to(&mut self, wanted: Option<Slot>, beyond: Index, why: &'static str) -> bool {
        if !self.leads() {
            return false;
        }
        let group = &mut self.group;
        if group.raw.raft.lead_transferee.is_some() {
            return true;
        }
        let (me, progress) = (self.config.slot, group.raw.raft.prs());
        let fitness = |member: &MemberId| {
            let progress = progress.get(member.raft())?;
            (answers(progress) && progress.matched > beyond.0)
                .then_some((progress.recent_active, progress.matched))
        };
        let may_lead =
            |member: &&MemberId| member.slot != me && wanted.is_none_or(|slot| slot == member.slot);
        let others = group.members.voters.iter().filter(may_lead);
        let best = others.filter_map(|member| Some((fitness(member)?, *member))).max();
        let Some((_, to)) = best else { return false };
        // Move all queued operations into the log, which the next leader receives before it takes over. Operations
        // produced by the rooms are never resent, so they would otherwise be lost.
        self.form_groups(usize::MAX);
        let group = &mut self.group;
        group.raw.transfer_leader(to.raft());
        group.syncs = Syncs { pause: group.syncs.pause, ..Syncs::default() };
        self.event(Event::HandedOver { to: to.slot, why });
        true
    }

    pub fn stored_by(&self, slot: Slot) -> Option<Index> {
        let member = self.group.members.in_slot(slot).filter(|_| self.leads())?;
        let progress = self.group.raw.raft.prs().get(member.raft())?;
        answers(progress).then_some(Index(progress.matched))
    }

    /// True while this leader waits for another node to take over.
    pub fn hands_over(&self) -> bool {
        self.group.raw.raft.lead_transferee.is_some()
    }
}
