//! Reads without a lease: read-index reads and local reads.
//!
//! With a read index, a node asks the leader for its applied index, and answers the read once it has applied
//! up to that index itself. A local read asks nobody and may return an old state.
//! Invariants:
//! - A round answers only the requests that arrived before it began. Its result is an index that a leader had
//!   applied while a majority still followed that leader ([`Member::readable`]).
//! - The acknowledgement of a write still waits for every node whose lease may be valid. So nodes with
//!   different modes can be mixed, and each keeps the guarantee of its own mode.
//!
//! Source: Ongaro, "Consensus: Bridging Theory and Practice", §6.4.

use super::{Effect, Member};
use plait_base::{Index, Mono, Now, Room};
use raft::StateRole;

/// How a node serves reads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Reads {
    /// Reads come from the node's own memory, under a lease. They are linearizable and need no round trip, but writes
    /// may have to wait for this node.
    #[default]
    Lease,
    /// Each read needs one round trip to the leader. Reads are linearizable, and no write waits for this node.
    Index,
    /// Reads come from the node's own memory, and the leader is not asked. The state is consistent but may
    /// be old, as in Galera.
    Local,
}

impl Reads {
    pub const ALL: [Reads; 3] = [Reads::Lease, Reads::Index, Reads::Local];

    /// Name of the mode in configuration and status.
    pub fn word(self) -> &'static str {
        match self {
            Reads::Lease => "lease",
            Reads::Index => "index",
            Reads::Local => "local",
        }
    }
}

/// An unanswered read-index round counts as lost after this number of ticks. A new round then begins.
const PATIENCE_TICKS: u32 = 4;

/// Read-index rounds of this node for one room, numbered from 1.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    begun: u64,
    answered: u64,
    began_at: Mono,
    /// True if a request waits for a round that has not begun.
    wanted: bool,
    caught_up: CaughtUp,
}

/// This node's progress in catching up. The target is the leader's applied index at the time when this node
/// found the leader.
#[derive(Debug, Clone, Copy, Default)]
enum CaughtUp {
    #[default]
    Unasked,
    Asked(u64),
    At(Index),
}

impl Rounds {
    /// Returns the number of the round that will answer a new request.
    fn next(&mut self) -> u64 {
        self.wanted = true;
        self.begun + 1
    }
}

/// Size in bytes of a read-index context, which identifies the round, the node and the boot epoch. The
/// context of a lease round has 8 bytes.
const CONTEXT_BYTES: usize = 17;

impl Member {
    /// Requests a read index for this room and returns the round number. The answer is an [`Effect::ReadIndex`]
    /// for that round or a later round. The answer may never come, so the caller needs a deadline.
    pub fn ask_read_index(&mut self, room: Room) -> Option<u64> {
        self.started().then(|| self.group.room_mut(room).reads.next())
    }

    /// For reads without a lease: checks that a leader is known, and that the room has caught up with the leader
    /// at least once.
    pub(super) fn follows(&self, room: Room) -> Result<(), &'static str> {
        let state = self.group.room(room);
        match state.reads.caught_up {
            _ if self.group.raw.raft.leader_id == 0 => Err("it is not in a majority (no leader)"),
            CaughtUp::At(index) if state.applied >= index => Ok(()),
            _ => Err("it is still catching up with the log"),
        }
    }

    /// Begins the next round in each room if the current round was lost, or if a request is waiting and no round
    /// is in progress.
    pub(super) fn poll_reads(&mut self, now: Now) {
        let patience = self.config.tick * PATIENCE_TICKS;
        let group = &mut self.group;
        for state in &mut group.rooms {
            let (raft, reads) = (&group.raw.raft, &mut state.reads);
            if raft.leader_id == 0 {
                reads.caught_up = CaughtUp::Unasked;
                continue;
            }
            if self.config.reads != Reads::Lease && matches!(reads.caught_up, CaughtUp::Unasked) {
                reads.caught_up = CaughtUp::Asked(reads.next());
            }
            // Raft ignores a leader's read-index request until the leader has committed an entry in its own term.
            let deaf = || raft.state == StateRole::Leader && !raft.commit_to_current_term();
            let under_way = reads.answered < reads.begun;
            let lost = under_way && now.mono >= reads.began_at + patience;
            if !(lost || reads.wanted && !under_way) || deaf() {
                continue;
            }
            reads.wanted = false;
            reads.begun += 1;
            reads.began_at = now.mono;
            let mut context = Vec::with_capacity(CONTEXT_BYTES);
            context.push(state.room.tag(self.config.slot.get()));
            context.extend(group.epoch.0.to_le_bytes());
            context.extend(reads.begun.to_le_bytes());
            group.raw.read_index(context);
        }
    }

    /// Leader: returns the index that a node must have applied to answer a read. `committed` is the commit index
    /// at the time when the read arrived, and `context` names the room.
    ///
    /// Entries that this leader has not applied are not stable, so no client has been told of them. Entries that
    /// became stable under an earlier leader precede the first entry of the current term. So a read need not wait
    /// for the end of a long apply.
    pub(super) fn readable(&self, committed: u64, context: &[u8]) -> u64 {
        let Some(room) = Room::of_key(context).filter(|_| context.len() == CONTEXT_BYTES) else {
            return committed;
        };
        // In a room with a primary, a replica's readers see an entry as soon as the replica applies it. This can
        // happen before the leader applies the entry.
        if room.has_primary() {
            return committed;
        }
        let Some(state) = self.group.rooms.iter().find(|state| state.room == room) else { return committed };
        let applied_own_term = self.group.raw.store().term_at(state.applied) == Some(self.term());
        if applied_own_term { committed.min(state.applied.0) } else { committed }
    }

    pub(super) fn read_index_known(&mut self, context: &[u8], index: Index) {
        let slot = self.config.slot;
        let group = &mut self.group;
        let Some((from, rest)) = context.split_first().filter(|_| context.len() == CONTEXT_BYTES) else {
            return;
        };
        let (epoch, round) = rest.split_at(8);
        let Some(state) = group.rooms.iter_mut().find(|state| state.room.tag(slot.get()) == *from) else {
            return;
        };
        if epoch != group.epoch.0.to_le_bytes() {
            return;
        }
        let round = u64::from_le_bytes(round.try_into().expect("8 bytes are left"));
        let (room, reads) = (state.room, &mut state.reads);
        reads.answered = reads.answered.max(round);
        if matches!(reads.caught_up, CaughtUp::Asked(asked) if asked <= round) {
            reads.caught_up = CaughtUp::At(index);
        }
        self.effects.push(Effect::ReadIndex { room, round, index });
    }
}
