//! A member's part in elections, and the end of its log, for somebody who watches the protocol.

use super::Member;
use plait_base::{MemberId, Mono, Slot};
use raft::StateRole;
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

impl Member {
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
