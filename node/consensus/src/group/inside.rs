//! A member's part in elections, and the end of its log, for somebody who watches the protocol.

use super::Member;
use crate::proposals::{self, Proposal};
use plait_base::{Bytes, MemberId, Mono, Slot};
use raft::StateRole;
use raft::eraftpb::EntryType;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inside {
    /// `follower`, `pre-candidate`, `candidate` or `leader`.
    pub role: &'static str,
    /// The node that has got this one's vote in the present term.
    pub vote: Option<Slot>,
    /// The time until it asks for votes, and the whole time-out. `None` for a leader, and for a node without a vote.
    pub timer: Option<(Duration, Duration)>,
    /// The index and the term of the newest entries, oldest first.
    pub entries: Vec<(u64, u64)>,
}

/// One entry of the log, committed or not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedEntry {
    pub term: u64,
    /// `None` for a change of the membership.
    packed: Option<Bytes>,
}

impl LoggedEntry {
    /// `None` for a change of the membership.
    pub fn proposals(&self) -> Option<Vec<Proposal>> {
        proposals::unpack(self.packed.as_ref()?).ok()
    }
}

impl Member {
    pub fn logged_entry(&self, index: u64) -> Option<LoggedEntry> {
        let log = &self.group.raw.raft.raft_log;
        let entry = match index.checked_sub(log.unstable.offset) {
            Some(at) => log.unstable.entries.get(at as usize)?,
            None => log.store.in_memory(index)?,
        };
        let is_normal = entry.get_entry_type() == EntryType::EntryNormal;
        Some(LoggedEntry { term: entry.term, packed: is_normal.then(|| entry.data.clone()) })
    }

    pub fn inside(&self, now: Mono, entries_max: u64) -> Option<Inside> {
        let (raft, tick) = (&self.group.raw.raft, self.config.tick);
        let role = match raft.state {
            StateRole::Follower => "follower",
            StateRole::PreCandidate => "pre-candidate",
            StateRole::Candidate => "candidate",
            StateRole::Leader => "leader",
        };
        let ticks = raft.randomized_election_timeout();
        let left = self.next_tick.since(now) + tick * ticks.saturating_sub(raft.election_elapsed + 1) as u32;
        let (log, counts) = (&raft.raft_log, !self.leads() && self.started() && raft.promotable());
        let first = log.first_index().max((log.last_index() + 1).saturating_sub(entries_max));
        Some(Inside {
            role,
            vote: MemberId::from_raft(raft.vote).map(|member| member.slot),
            timer: counts.then_some((left, tick * ticks as u32)),
            entries: (first..=log.last_index())
                .filter_map(|index| Some((index, log.term(index).ok()?)))
                .collect(),
        })
    }
}
