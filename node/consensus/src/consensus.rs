//! The interface of consensus on one node.
//!
//! Consensus does no I/O. `receive`, `tick`, `persisted` and other methods take inputs. `flush` returns the
//! work that the caller must do, and `frames` returns the messages to send. Several inputs may come before
//! one flush; they then share a disk write. All messages since the last call of `frames` are sent together.

use crate::envelope::Envelope;
use crate::group::{Config, Effect, Member};
use crate::joining::Joining;
use crate::members::Members;
use crate::proposals::Refusal;
use plait_base::reach::Reach;
use plait_base::{BootEpoch, Bytes, Index, MemberId, Mono, Now, ProposalId, Room, Slot, Term};
use std::collections::BTreeMap;

/// Consensus on one node. See the module documentation.
pub struct Consensus(Node);

enum Node {
    Joining(Box<Joining>),
    Member(Box<Member>),
}

/// Defines methods that delegate to [`Member`]. On an empty node, which has not joined yet, they do nothing
/// and return the default value.
macro_rules! of_a_member {
    ($($(#[$doc:meta])* fn $name:ident(&self $(, $arg:ident: $kind:ty)*) $(-> $result:ty)?;)*) => {
        $($(#[$doc])* pub fn $name(&self $(, $arg: $kind)*) $(-> $result)? {
            match &self.0 {
                Node::Joining(_) => Default::default(),
                Node::Member(member) => member.$name($($arg),*),
            }
        })*
    };
    ($($(#[$doc:meta])* fn $name:ident(&mut self $(, $arg:ident: $kind:ty)*) $(-> $result:ty)?;)*) => {
        $($(#[$doc])* pub fn $name(&mut self $(, $arg: $kind)*) $(-> $result)? {
            match &mut self.0 {
                Node::Joining(_) => Default::default(),
                Node::Member(member) => member.$name($($arg),*),
            }
        })*
    };
}

impl Consensus {
    pub(crate) fn joining(config: Config, now: Now) -> Consensus {
        Consensus(Node::Joining(Box::new(Joining::new(config, now))))
    }

    /// This node as a member. Panics if it has not joined.
    #[cfg(test)]
    pub(crate) fn as_member(&self) -> &Member {
        match &self.0 {
            Node::Joining(_) => panic!("the node has not joined"),
            Node::Member(member) => member,
        }
    }

    pub(crate) fn member_of(member: Member) -> Consensus {
        Consensus(Node::Member(Box::new(member)))
    }

    /// Handles the messages of another node.
    pub fn receive(&mut self, now: Now, from: Slot, envelope: Envelope) {
        match &mut self.0 {
            Node::Member(member) => member.receive(now, from, envelope),
            Node::Joining(joining) => {
                if let Some(member) = joining.receive(now, &envelope) {
                    *self = Consensus::member_of(member);
                }
            }
        }
    }

    /// Runs the timers that are due. Before the [`deadline`](Self::deadline) it does nothing.
    pub fn tick(&mut self, now: Now) {
        match &mut self.0 {
            Node::Joining(joining) => joining.tick(now),
            Node::Member(member) => member.tick(now),
        }
    }

    /// The time at which `tick` must be called.
    pub fn deadline(&self) -> Mono {
        match &self.0 {
            Node::Joining(joining) => joining.deadline(),
            Node::Member(member) => member.deadline(),
        }
    }

    /// Returns the messages of this step. Call this after the last [`flush`](Self::flush), so that the messages
    /// are sent together.
    pub fn frames(&mut self, out: &mut Vec<Effect>) {
        match &mut self.0 {
            Node::Joining(joining) => joining.frames(out),
            Node::Member(member) => member.frames(out),
        }
    }

    /// Proposes an operation. The result is [`Effect::Committed`] if it is committed, or [`Effect::Unresolved`]
    /// if its deadline passes first. After a commit, the caller must call [`settle`](Self::settle).
    pub fn propose(&mut self, now: Now, room: Room, op: Bytes) -> Result<ProposalId, Refusal> {
        match &mut self.0 {
            Node::Joining(_) => Err(Refusal::NotStarted),
            Node::Member(member) => member.propose(now, room, op),
        }
    }

    /// Number of all proposals that this process has made.
    pub fn proposed(&self) -> u64 {
        match &self.0 {
            Node::Joining(_) => 0,
            Node::Member(member) => member.proposed(),
        }
    }

    /// Checks that this node may serve a read now; the error gives the reason if it may not. The caller must read
    /// the clock (`now`) after receiving the request, and take the snapshot after this call.
    pub fn may_read(&self, now: Now, room: Room) -> Result<(), &'static str> {
        match &self.0 {
            Node::Joining(_) => Err("it has not joined the cluster"),
            Node::Member(member) => member.may_read(now, room),
        }
    }

    of_a_member! {
        /// Appends to `out` the effects of all inputs so far. The caller must carry out these effects.
        fn flush(&mut self, now: Now, out: &mut Vec<Effect>);
        /// Reports that all writes up to and including the write `token` are on disk.
        fn persisted(&mut self, now: Now, token: u64);
        /// Handles the result of an [`Effect::Read`].
        fn read_done(&mut self, token: u64, found: Result<Bytes, String>);
        /// Reports that a room has applied everything up to `index`, and that readers can see the result. `chain` is
        /// the hash chain of the room's state at `index`. `concerned` is true if the entry has an operation for this
        /// room, or no operations at all.
        fn applied(&mut self, now: Now, room: Room, index: Index, chain: u64, concerned: bool);
        /// Reports that an answer waits until `index` is stable in this room. Without this call, a busy node may learn
        /// that only at the other nodes' next ticks.
        fn await_stable(&mut self, room: Room, index: Index);
        /// Removes a proposal whose outcome is known. Returns true if this node was still waiting for the outcome.
        fn settle(&mut self, id: ProposalId) -> bool;
        /// Leader: appends an operation produced by a room itself. Such operations keep their order, are never
        /// resent, and are not recorded in the duplicate table. Returns false if this node is not the leader.
        fn append(&mut self, room: Room, op: Bytes) -> bool;
        /// Asks the leader to commit one more entry. An idle leader appends one without operations, which takes no
        /// seqno. The request may be lost.
        fn ask_for_entry(&mut self);
        /// Requests a read index and returns the round number. The answer is an [`Effect::ReadIndex`] for that round
        /// or a later round. The answer may never come, so the caller needs a deadline.
        fn ask_read_index(&mut self, room: Room) -> Option<u64>;
        /// Reports that a peer closed its connection, so its process has probably ended.
        fn peer_down(&mut self, peer: Slot);
        /// Reports that the process with this slot and boot epoch has certainly ended, so nobody needs to wait for
        /// its lease.
        fn dead(&mut self, now: Now, slot: Slot, epoch: BootEpoch);
        /// Leader: asks the follower with the longest log to become leader. The follower's last index must be greater
        /// than `beyond`. Returns false if there is no such follower.
        fn hand_over(&mut self, beyond: Index, why: &'static str) -> bool;
        /// Like `hand_over`. If `wanted` names a node, no other node is asked.
        fn hand_over_to(&mut self, wanted: Option<Slot>, beyond: Index, why: &'static str) -> bool;
        /// Reports that two checkpoints of this node cover all entries before the index `below`. A later tick removes
        /// these entries from the log, once no other member needs them.
        fn cut(&mut self, below: Index);
        /// Limits [`log_closed_bytes`](Self::log_closed_bytes), as far as entries are kept for other members and files for
        /// reuse. The caller must keep the rest within that limit.
        fn limit_log_on_disk(&mut self, bytes_max: u64);
        /// Reports that the caller has pinned the state at entry `at`, so that the state can be offered as a
        /// snapshot. `None` means that the caller has released the state.
        fn snapshot_prepared(&mut self, at: Option<Index>);
        /// Reports that the node in `slot` has requested a part of the offered snapshot, so the transfer is still
        /// active.
        fn snapshot_fetched(&mut self, now: Now, slot: Slot);
        /// Reports that this node has begun to fetch the offered snapshot at `index`, or with `None` that it has
        /// given up. The other nodes keep the entries after that snapshot.
        fn snapshot_expected(&mut self, index: Option<Index>);
        /// Reports that the rows of an offered snapshot are on disk. `term` and `members` are those at `index`. This
        /// node must follow a leader, which need not be the one that made the offer. Returns true if Raft installs
        /// the snapshot, and false if the log has caught up meanwhile.
        fn snapshot_ready(&mut self, now: Now, index: Index, term: Term, members: &Members) -> bool;
        /// Adopts the members and the rooms' hash chains from a snapshot that was just installed.
        fn state_installed(&mut self, members: Members, chains: &BTreeMap<Room, u64>);
    }

    of_a_member! {
        /// This node's member id; `None` until the node has joined.
        fn member(&self) -> Option<MemberId>;
        /// The current members, as far as this node has applied the log.
        fn members(&self) -> Option<&Members>;
        /// The boot epoch of this process.
        fn epoch(&self) -> BootEpoch;
        /// The boot epoch of this process. Returns 0 until the epoch is on disk, because until then a restart could
        /// reuse the epoch.
        fn durable_epoch(&self) -> BootEpoch;
        fn term(&self) -> Term;
        fn leader(&self) -> Option<Slot>;
        fn leads(&self) -> bool;
        /// The commit index.
        fn commit(&self) -> Index;
        /// Every room has applied the log up to this index.
        fn applied_index(&self) -> Index;
        /// This room has applied the log up to this index.
        fn applied_in(&self, room: Room) -> Index;
        /// True if a membership change is committed, but some room has not yet applied the log that far.
        fn is_changing(&self) -> bool;
        /// True while a start applies entries that did not fit into memory. The node takes no part until then.
        fn is_replaying(&self) -> bool;
        /// Index of the first entry in the log.
        fn first_index(&self) -> Index;
        /// Index of the last entry in this node's log.
        fn last_index(&self) -> Index;
        /// Index of the last entry that is on this node's disk.
        fn durable_index(&self) -> Index;
        /// Leader: index of the last entry that is on a follower's disk; `None` if the follower does not answer.
        fn stored_by(&self, slot: Slot) -> Option<Index>;
        /// The term of an entry; `None` if the log does not contain it.
        fn term_at(&self, index: Index) -> Option<Term>;
        /// Size of all entries in the log, in bytes.
        fn log_bytes(&self) -> u64;
        /// Size of the entries after `index`, in bytes.
        fn log_bytes_after(&self, index: Index) -> u64;
        /// Size of the log's files that a cut at its end would free, in bytes.
        fn log_closed_bytes(&self) -> u64;
        /// The memory that the log takes, in bytes.
        fn log_memory_bytes(&self) -> u64;
        /// Total size of the entries appended after this node's startup checkpoint, in bytes. The value never
        /// decreases.
        fn log_appended_bytes(&self) -> u64;
        /// Number of this node's proposals that wait for a verdict.
        fn waiting(&self) -> usize;
        /// True if this node is probably cut off from the majority, because it has been without a leader for longer
        /// than an election takes.
        fn is_cut_off(&self, now: Now) -> bool;
        /// Its role, vote, election timer and newest entries; `None` until the node has joined.
        fn inside(&self, now: Mono, entries_max: u64) -> Option<crate::Inside>;
        /// The entry at `index`; `None` if it is not in memory. This reads no disk.
        fn logged_entry(&self, index: u64) -> Option<crate::LoggedEntry>;
        /// True while this leader waits for another node to take over.
        fn hands_over(&self) -> bool;
        /// True while a change of membership is applied, but a restart would not know yet that it is committed.
        fn recovering(&self) -> bool;
        /// True if this node is a voter, and would know so after a restart.
        fn votes(&self) -> bool;
        /// How far this node's log reaches, and who votes according to it; `None` until the node has joined.
        fn reach(&self) -> Option<Reach>;
        /// When another node last said that it is receiving the snapshot at `index`.
        fn snapshot_awaited(&self, index: Index) -> Option<Mono>;
        /// True if the node in `slot` has said that it stores an entry after `index`.
        fn has_stored_after(&self, slot: Slot, index: Index) -> bool;
        /// True if Raft wants to send a snapshot and none is prepared.
        fn snapshot_wanted(&self) -> bool;
        /// When this node's lease expires; `None` if it has no usable lease.
        fn lease_until(&self, now: Now, room: Room) -> Option<Mono>;
        /// Leader: true if no write to this room becomes stable without the node in `slot`, because it may hold a lease.
        fn awaits(&self, now: Mono, room: Room, slot: Slot) -> bool;
        /// The stable index: every node that may serve reads has applied everything up to it.
        fn stable(&self, room: Room) -> Index;
        /// The leader's applied index, as far as this node knows; `None` if no leader is known. No higher index can
        /// be stable yet.
        fn leader_applied(&self, room: Room) -> Option<Index>;
        /// Index of the last entry that a node has reported as applied in a room.
        fn applied_by(&self, room: Room, slot: Slot) -> Index;
    }
}
