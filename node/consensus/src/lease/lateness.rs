//! Apply lag: how late each follower applies committed entries, as the leader sees it.
//!
//! Writes wait for every node with a lease, so a node that is always late delays everybody. A follower is
//! judged by its shortest recent delay. So it keeps its lease after a short pause, but loses the lease if it
//! has a slow disk or is far away.
//! A follower is compared only with the other follower. If both are late, the network is slow, and neither is
//! penalised. A sole follower is needed, no matter how slow it is.

use plait_base::{Index, Mono, Slot};
use std::collections::VecDeque;
use std::time::Duration;

/// Maximum number of commits that are remembered until both followers have applied them. The oldest are dropped.
const COMMITS_MAX: usize = 4096;
/// A late follower counts as slow if its delay is more than `SLOWER` times the other follower's delay.
const SLOWER: u32 = 4;

#[derive(Debug, Clone)]
pub struct Lateness {
    /// Length of a measuring window. Only the current and the previous window are considered.
    span: Duration,
    /// Committed indexes, each with the time when the leader saw the commit.
    commits: VecDeque<(Index, Mono)>,
    applied: [Index; 3],
    windows: [Window; 3],
}

/// The shortest delay from a commit to a follower's report, for the current and the previous window.
#[derive(Debug, Clone, Copy)]
struct Window {
    since: Mono,
    best: Option<Duration>,
    before: Option<Duration>,
}

impl Window {
    fn turn(&mut self, now: Mono, span: Duration) {
        let age = now.since(self.since);
        if age >= span {
            *self = Window { since: now, best: None, before: self.best.filter(|_| age < span * 2) };
        }
    }

    fn shortest(&self) -> Option<Duration> {
        self.best.into_iter().chain(self.before).min()
    }
}

impl Lateness {
    pub fn new(now: Mono, span: Duration) -> Lateness {
        let windows = [Window { since: now, best: None, before: None }; 3];
        Lateness { span, commits: VecDeque::new(), applied: [Index::ZERO; 3], windows }
    }

    pub fn committed(&mut self, now: Mono, index: Index) {
        if self.commits.back().is_some_and(|(last, _)| *last >= index) {
            return;
        }
        if self.commits.len() >= COMMITS_MAX {
            self.commits.pop_front();
        }
        self.commits.push_back((index, now));
    }

    /// Notes that `slot` has applied everything up to `index`.
    pub fn applied(&mut self, now: Mono, leader: Slot, slot: Slot, index: Index) {
        let before = std::mem::replace(&mut self.applied[slot.at()], index);
        let at = self.commits.partition_point(|(commit, _)| *commit <= index);
        let newest = at.checked_sub(1).map(|at| self.commits[at]);
        if let Some((_, since)) = newest.filter(|(commit, _)| *commit > before) {
            let window = &mut self.windows[slot.at()];
            window.turn(now, self.span);
            let late = now.since(since);
            window.best = Some(window.best.map_or(late, |best| best.min(late)));
        }
        let both = leader.others().map(|slot| self.applied[slot.at()]).min().unwrap_or_default();
        while self.commits.front().is_some_and(|(commit, _)| *commit <= both) {
            self.commits.pop_front();
        }
    }

    /// True if this follower is late by more than `late_max`, and much later than the other follower.
    pub fn slow(&mut self, now: Mono, leader: Slot, slot: Slot, late_max: Duration) -> bool {
        let Some(other) = leader.others().find(|other| *other != slot) else { return false };
        self.windows.iter_mut().for_each(|window| window.turn(now, self.span));
        let at = self.commits.partition_point(|(commit, _)| *commit <= self.applied[slot.at()]);
        let waits = self.commits.get(at).map(|(_, since)| now.since(*since));
        let late = self.windows[slot.at()].shortest().or(waits);
        let usual = self.windows[other.at()].shortest();
        late.zip(usual).is_some_and(|(late, usual)| late > late_max && late > usual * SLOWER)
    }

    /// Forgets the delays of a restarted node, because they belong to its previous process.
    pub fn started(&mut self, now: Mono, slot: Slot) {
        self.windows[slot.at()] = Window { since: now, best: None, before: None };
        self.applied[slot.at()] = self.commits.back().map_or(Index::ZERO, |(commit, _)| *commit);
    }
}
