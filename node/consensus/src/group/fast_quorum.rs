//! Fast quorum: commits wait for the disks of the leader and of one follower. The other follower may defer
//! its syncs.
//!
//! Three disks are written, and two are a majority. The third node writes its deferred entries at its next
//! tick, with one sync for many groups. It applies committed entries before writing them, because two other
//! disks have them.
//! Invariant: a follower acknowledges entries only after its own disk has them, so the choice of the follower
//! affects only timing. Before a node takes part in an election, it writes its vote together with all
//! deferred entries. So a leader never counts an entry that is missing from its own disk.
//! Source: docs/decisions/0009-hurry.md.

use super::Member;
use plait_base::{Index, Slot};
use raft::{StateRole, eraftpb};
use std::cmp::Reverse;

/// This value in the `priority` field of an append lets the receiver defer the sync. Raft itself uses that
/// field only for votes.
const DEFERRABLE: i64 = -1;
/// Number of ticks during which neither follower may defer its syncs. This pause begins after an election, or
/// when the chosen follower is late.
const PAUSE_TICKS: u32 = 8;
/// Maximum number of bytes that a follower defers before it writes them.
pub(super) const DEFERRED_BYTES_MAX: usize = 256 << 10;

/// The leader's choice of which follower to wait for.
#[derive(Debug)]
pub(super) struct FastQuorum {
    /// The follower that commits wait for. If `None`, they wait for the faster follower, and neither follower may
    /// defer its syncs.
    chosen: Option<Slot>,
    /// Ticks until a follower is chosen again.
    pause: u32,
    /// Commit index at the last tick.
    committed: Index,
}

impl Default for FastQuorum {
    fn default() -> FastQuorum {
        FastQuorum { chosen: None, pause: PAUSE_TICKS, committed: Index::ZERO }
    }
}

impl FastQuorum {
    /// True if commits wait for this follower's disk.
    pub fn needs(&self, slot: Slot) -> bool {
        self.chosen.is_none_or(|chosen| chosen == slot)
    }

    pub fn peer_down(&mut self, slot: Slot) {
        if self.chosen == Some(slot) {
            *self = FastQuorum::default();
        }
    }
}

/// Tells the receiver of an append that it may defer the sync.
pub(super) fn allow_deferral(message: &mut eraftpb::Message) {
    message.priority = DEFERRABLE;
}

pub(super) fn forbid_deferral(message: &mut eraftpb::Message) {
    message.priority = 0;
}

pub(super) fn may_defer(message: &eraftpb::Message) -> bool {
    message.priority == DEFERRABLE
}

impl Member {
    /// Leader, at a tick: checks that the chosen follower has all entries that were committed at the last tick.
    /// If not, neither follower may defer its syncs for a while. After that pause, the follower with the longer
    /// log is chosen.
    pub(super) fn tick_fast_quorum(&mut self) {
        let group = &mut self.group;
        if group.raw.raft.state != StateRole::Leader {
            group.fast_quorum = FastQuorum::default();
            return;
        }
        let committed = Index(group.raw.raft.raft_log.committed);
        let before = std::mem::replace(&mut group.fast_quorum.committed, committed);
        let (me, progress) = (self.config.slot, group.raw.raft.prs());
        let others = group.members.voters.iter().filter(|member| member.slot != me);
        let matched = others.filter_map(|member| Some((progress.get(member.raft())?.matched, member.slot)));
        let enough = matched.filter(|(matched, _)| *matched >= before.0);
        match group.fast_quorum.chosen {
            Some(chosen) => {
                if !enough.into_iter().any(|(_, slot)| slot == chosen) {
                    group.fast_quorum.chosen = None;
                    group.fast_quorum.pause = PAUSE_TICKS;
                }
            }
            None if group.fast_quorum.pause > 0 => group.fast_quorum.pause -= 1,
            None => {
                let best = enough.max_by_key(|(matched, slot)| (*matched, Reverse(*slot)));
                group.fast_quorum.chosen = best.map(|(_, slot)| slot);
            }
        }
    }

    /// Follower, at a tick: performs the deferred writes.
    pub(super) fn write_deferred(&mut self) {
        if !self.deferred.is_empty() {
            self.persist(Vec::new());
        }
    }
}
