//! Consensus events, which are shown to people and checked by the simulator.

use plait_base::{BootEpoch, Index, MemberId, Room, Slot, Term};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The node has started, and has read its log.
    Started {
        member: MemberId,
        epoch: BootEpoch,
        term: Term,
        last: Index,
    },
    /// An incomplete write was found at the end of the log and cut off. It was never acknowledged.
    TornTailCut {
        after: u64,
        why: String,
    },
    Campaigned {
        term: Term,
    },
    Elected {
        term: Term,
    },
    SteppedDown {
        term: Term,
    },
    /// This leader asks another node to become leader.
    HandedOver {
        to: Slot,
        why: &'static str,
    },
    /// This node now follows a different leader, or no longer knows a leader.
    LeaderChanged {
        term: Term,
        leader: Option<Slot>,
    },
    LeaseUsable {
        room: Room,
        floor: Index,
    },
    LeaseLost {
        room: Room,
        why: &'static str,
    },
    /// This leader refused a lease to a node that lags.
    LeaseRefused {
        room: Room,
        slot: Slot,
        lag: u64,
    },
    /// This new leader has applied entries that are not stable yet, because a lease granted by the previous
    /// leader may still be valid.
    PredecessorAwaited {
        room: Room,
        applied: Index,
    },
    /// This leader no longer waits for a node's lease, because that node's process has certainly ended.
    DeathProved {
        slot: Slot,
        epoch: BootEpoch,
    },
    /// A defect: this node had a usable lease although it had not applied the stable index. The lease was dropped.
    LeaseBroken {
        room: Room,
        applied: Index,
        stable: Index,
    },
    MemberRemoved {
        member: MemberId,
    },
    LearnerAdded {
        member: MemberId,
    },
    VoterAdded {
        member: MemberId,
    },
    /// This empty node has joined, under a new incarnation.
    Welcomed {
        member: MemberId,
    },
    /// An operator has declared the other two nodes lost; this node continues alone.
    Bootstrapped {
        member: MemberId,
    },
    LogCut {
        below: Index,
    },
    /// Old entries could not be read back from disk. A node that needs them gets a snapshot.
    EntriesUnreadable {
        first: Index,
        last: Index,
        why: String,
    },
    /// A snapshot has replaced the log up to `index`.
    SnapshotInstalled {
        index: Index,
    },
    /// The outcome of a proposal did not become known in time.
    Unresolved {
        counter: u64,
        sent: bool,
    },
    /// The other nodes found no record missing from this node's log, so this node now takes part in the group.
    Vouched {
        by: Vec<Slot>,
    },
    /// A message was ignored, because a correct node would never send it.
    MessageRefused {
        from: Slot,
        why: &'static str,
    },
}

impl Event {
    pub fn name(&self) -> &'static str {
        match self {
            Event::Started { .. } => "started",
            Event::TornTailCut { .. } => "torn_tail_cut",
            Event::Campaigned { .. } => "campaigned",
            Event::Elected { .. } => "elected",
            Event::SteppedDown { .. } => "stepped_down",
            Event::HandedOver { .. } => "handed_over",
            Event::LeaderChanged { .. } => "leader_changed",
            Event::LeaseUsable { .. } => "lease_usable",
            Event::LeaseLost { .. } => "lease_lost",
            Event::LeaseRefused { .. } => "lease_refused",
            Event::PredecessorAwaited { .. } => "predecessor_awaited",
            Event::DeathProved { .. } => "death_proved",
            Event::LeaseBroken { .. } => "lease_broken",
            Event::MemberRemoved { .. } => "member_removed",
            Event::LearnerAdded { .. } => "learner_added",
            Event::VoterAdded { .. } => "voter_added",
            Event::Welcomed { .. } => "welcomed",
            Event::Bootstrapped { .. } => "bootstrapped",
            Event::LogCut { .. } => "log_cut",
            Event::EntriesUnreadable { .. } => "entries_unreadable",
            Event::SnapshotInstalled { .. } => "snapshot_installed",
            Event::Unresolved { .. } => "unresolved",
            Event::Vouched { .. } => "vouched",
            Event::MessageRefused { .. } => "message_refused",
        }
    }

    pub fn fields(&self) -> Vec<(&'static str, String)> {
        let slot_or_none = |slot: &Option<Slot>| slot.map_or("none".to_owned(), |s| s.to_string());
        match self {
            Event::Started { member, epoch, term, last } => vec![
                ("member", member.to_string()),
                ("epoch", format!("{:x}", epoch.0)),
                ("term", term.to_string()),
                ("last", last.to_string()),
            ],
            Event::TornTailCut { after, why } => {
                vec![("after", after.to_string()), ("why", why.clone())]
            }
            Event::Campaigned { term } | Event::Elected { term } | Event::SteppedDown { term } => {
                vec![("term", term.to_string())]
            }
            Event::HandedOver { to, why } => vec![("to", to.to_string()), ("why", (*why).to_owned())],
            Event::LeaderChanged { term, leader } => {
                vec![("term", term.to_string()), ("leader", slot_or_none(leader))]
            }
            Event::LeaseUsable { room, floor } => {
                vec![("room", room.to_string()), ("floor", floor.to_string())]
            }
            Event::LeaseLost { room, why } => {
                vec![("room", room.to_string()), ("why", (*why).to_owned())]
            }
            Event::LeaseRefused { room, slot, lag } => {
                vec![("room", room.to_string()), ("slot", slot.to_string()), ("lag", lag.to_string())]
            }
            Event::PredecessorAwaited { room, applied } => {
                vec![("room", room.to_string()), ("applied", applied.to_string())]
            }
            Event::DeathProved { slot, epoch } => {
                vec![("slot", slot.to_string()), ("epoch", format!("{:x}", epoch.0))]
            }
            Event::LeaseBroken { room, applied, stable } => vec![
                ("room", room.to_string()),
                ("applied", applied.to_string()),
                ("stable", stable.to_string()),
            ],
            Event::MemberRemoved { member }
            | Event::LearnerAdded { member }
            | Event::VoterAdded { member }
            | Event::Bootstrapped { member }
            | Event::Welcomed { member } => vec![("member", member.to_string())],
            Event::LogCut { below } => vec![("below", below.to_string())],
            Event::EntriesUnreadable { first, last, why } => {
                vec![("first", first.to_string()), ("last", last.to_string()), ("why", why.clone())]
            }
            Event::SnapshotInstalled { index } => vec![("index", index.to_string())],
            Event::Unresolved { counter, sent } => {
                vec![("counter", counter.to_string()), ("sent", sent.to_string())]
            }
            Event::Vouched { by } => {
                vec![("by", by.iter().map(Slot::to_string).collect::<Vec<_>>().join(","))]
            }
            Event::MessageRefused { from, why } => {
                vec![("from", from.to_string()), ("why", (*why).to_owned())]
            }
        }
    }
}
