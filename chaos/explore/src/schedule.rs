//! The choices of one run, and the schedules that differ from a finished run in one more choice.
//!
//! Invariant: each schedule within the bounds is the successor of exactly one other, or is one of the first.

use crate::dependence::StepId;
use crate::faults::FaultKind;
use crate::sessions::SESSIONS_MAX;
use plait_base::Draws;
use plait_scenario::{Like, Moment};
use plait_words::slot::Slot;

const LEADER: Slot = Slot::ALL[0];
/// A step gets faults in this number of its log entries.
pub(crate) const ENTRIES_MAX: u64 = 16;

/// The extent of a search. A preemption is a switch away from a session that could go on.
#[derive(Debug, Clone)]
pub struct Bounds {
    pub like: Like,
    pub faults: Vec<FaultKind>,
    pub preemptions: u8,
    /// The bound for a run with a fault, or with two simultaneous steps.
    pub disturbed_preemptions: u8,
    /// False if the search also makes the runs that should only repeat others.
    pub is_pruned: bool,
    /// True if other sessions come between the statements of a procedure.
    pub divides_procedures: bool,
}

impl Bounds {
    pub fn usual(like: Like, sessions: usize) -> Bounds {
        let disturbed_preemptions = if sessions < SESSIONS_MAX { 2 } else { 1 };
        Bounds {
            like,
            faults: FaultKind::of(like),
            preemptions: 2 * disturbed_preemptions,
            disturbed_preemptions,
            is_pruned: true,
            divides_procedures: true,
        }
    }

    /// True if faults are tried only with each session on a node of its own.
    pub fn spreads_for_faults(&self, sessions: usize) -> bool {
        self.is_pruned && sessions == SESSIONS_MAX && self.like != Like::Innodb
    }

    fn nodes(&self) -> &'static [Slot] {
        if self.like == Like::Innodb { &Slot::ALL[..1] } else { &Slot::ALL }
    }

    /// True if a run can only repeat one with other nodes. The leader is special only in a fault and in simultaneous steps.
    pub(crate) fn is_mirrored(&self, schedule: &Schedule) -> bool {
        let can_be_disturbed = schedule.preemptions <= self.disturbed_preemptions;
        self.is_pruned && !can_be_disturbed && !schedule.takes_nodes_in_order()
    }

    pub(crate) fn allow(&self, schedule: &Schedule) -> bool {
        let bound =
            if schedule.disturbance.is_some() { self.disturbed_preemptions } else { self.preemptions };
        schedule.preemptions <= bound
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct PlannedFault {
    pub kind: FaultKind,
    /// `None` is all nodes.
    pub node: Option<Slot>,
    /// `None` is before the step.
    pub moment: Option<Moment>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Disturbance {
    /// This session sends its step at the same time.
    Simultaneous {
        other: u8,
        steps: [StepId; 2],
    },
    Fault(PlannedFault),
    /// With the key's position among those that expire.
    Expiry(u8),
}

/// One choice of a finished run.
#[derive(Debug, Default)]
pub(crate) struct Turn {
    /// The session that has sent a step, or whose answer was awaited. `None` at the end of the run.
    pub chosen: Option<u8>,
    /// The number of that step in its session.
    pub step: u16,
    /// The steps that the other sessions could have sent.
    pub others: Vec<StepId>,
    /// The sessions whose steps may only be delayed, so that they could have finished first.
    pub delayed: Vec<u8>,
    /// If time has passed in place of a step: whether the awaited answer has come.
    pub has_awaited: Option<bool>,
    /// True if choosing one of the others is a preemption.
    pub continues: bool,
    /// True if the step has never conflicted with one of another session.
    pub is_private: bool,
    /// If the step goes to the cache: some keys that have a time to live.
    pub expiring: Vec<String>,
    /// The nodes of the sessions that wait for an answer.
    pub waiting_nodes: Vec<Slot>,
    /// True if the turn before was the same session's, and has succeeded without a write.
    pub follows_own_read: bool,
    /// Number of log entries between the step and its answer.
    pub entries: u8,
    pub has_succeeded: bool,
    /// True if the step may have changed data that others see.
    pub has_written: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Schedule {
    /// The node of each session.
    pub nodes: Vec<Slot>,
    /// The sessions of the first turns. After these, a session goes on for as long as it can.
    pub order: Vec<u8>,
    /// With the number of its turn.
    pub disturbance: Option<(usize, Disturbance)>,
    pub preemptions: u8,
    /// If there is one, the turns after those of `order` are drawn from it.
    pub seed: Option<u64>,
}

impl Schedule {
    /// One schedule for each way to place the sessions.
    pub fn first(sessions: usize, bounds: &Bounds) -> Vec<Schedule> {
        let [_, second, third] = Slot::ALL;
        let mut placements = vec![Vec::new()];
        for _ in 0..sessions {
            let extend = |nodes: &Vec<Slot>| {
                Vec::from_iter(bounds.nodes().iter().map(|node| [&nodes[..], &[*node]].concat()))
            };
            placements = placements.iter().flat_map(extend).collect();
            if bounds.is_pruned {
                // The two followers are alike.
                placements.retain(|nodes| nodes.contains(&second) || !nodes.contains(&third));
            }
        }

        let begin =
            |nodes| Schedule { nodes, order: Vec::new(), disturbance: None, preemptions: 0, seed: None };
        placements.into_iter().map(begin).collect()
    }

    /// A few schedules that switch at nearly each of `steps` steps: in strict turns, and at random.
    pub fn spot_checks(sessions: usize, steps: usize, bounds: &Bounds) -> Vec<Schedule> {
        let mut placements = vec![vec![LEADER; sessions]];
        placements.extend(bounds.nodes().get(..sessions).map(<[Slot]>::to_vec));

        let mut all = Vec::new();
        for nodes in placements {
            let plain = Schedule { nodes, order: Vec::new(), disturbance: None, preemptions: 0, seed: None };
            for first in 0..sessions {
                let order = (first..first + steps).map(|turn| (turn % sessions) as u8).collect();
                all.push(Schedule { order, ..plain.clone() });
            }
            all.extend([0, 2].map(|seed| Schedule { seed: Some(seed), ..plain.clone() }));
        }
        all
    }

    /// True if each session is on the node of an earlier one, or on the lowest free node.
    fn takes_nodes_in_order(&self) -> bool {
        let is_next = |(at, node): (usize, &Slot)| {
            node.at() <= self.nodes[..at].iter().map(|it| it.at() + 1).max().unwrap_or(0)
        };
        self.nodes.iter().enumerate().all(is_next)
    }

    /// The session of this turn, if it need not be that of the turn before.
    pub fn choice(&self, turn: usize, ready: &[usize]) -> Option<usize> {
        if let Some(planned) = self.order.get(turn) {
            return Some(usize::from(*planned));
        }

        let seed = self.seed?;
        let switches_per_mille = if seed.is_multiple_of(2) { 1000 } else { 400 };
        let mut draws = Draws::new(seed, "explore.turn", turn as u64);
        (turn == 0 || draws.chance(switches_per_mille)).then(|| *draws.pick(ready))
    }

    pub fn has_fault(&self) -> bool {
        matches!(self.disturbance, Some((_, Disturbance::Fault(_) | Disturbance::Expiry(_))))
    }

    /// Schedules with a lower rank are tried first.
    pub fn rank(&self) -> (bool, bool, u8) {
        (self.has_fault(), self.disturbance.is_some(), self.preemptions)
    }

    /// `turns` are those of this schedule's run. The caller applies the bounds on preemptions.
    pub fn successors(&self, turns: &[Turn], bounds: &Bounds) -> Vec<Schedule> {
        let order_of = |turns: &[Turn]| turns.iter().filter_map(|turn| turn.chosen).collect::<Vec<u8>>();
        let mut successors = Vec::new();

        // A step that waits for a lock does not finish in time. The rest of such a run repeats the one without that wait.
        if turns.iter().any(|turn| turn.has_awaited == Some(false)) {
            return successors;
        }

        for (at, turn) in turns.iter().enumerate().skip(self.order.len()) {
            // A switch before a private step has the same outcome as one after it.
            let others = turn.others.iter().map(|(session, _)| session).chain(&turn.delayed);
            for other in others.filter(|_| !(turn.continues && turn.is_private)) {
                let mut order = order_of(&turns[..at]);
                order.push(*other);
                let preemptions = self.preemptions + u8::from(turn.continues);
                successors.push(Schedule { order, preemptions, ..self.clone() });
            }
        }
        if self.disturbance.is_some() {
            return successors;
        }

        for (at, turn) in turns.iter().enumerate().skip(self.order.len().saturating_sub(1)) {
            for disturbance in self.disturbances(turn, bounds) {
                let disturbance = Some((at, disturbance));
                successors.push(Schedule { order: order_of(&turns[..=at]), disturbance, ..self.clone() });
            }
        }
        successors
    }

    fn disturbances(&self, turn: &Turn, bounds: &Bounds) -> Vec<Disturbance> {
        let mut all = Vec::new();
        if turn.has_awaited.is_some() {
            return all;
        }

        if let Some(chosen) = turn.chosen {
            let with = |other: &StepId| Disturbance::Simultaneous {
                other: other.0,
                steps: [(chosen, turn.step), *other],
            };
            all.extend(turn.others.iter().map(with));
        }

        all.extend(self.faults(turn, bounds).into_iter().map(Disturbance::Fault));
        if bounds.faults.contains(&FaultKind::Expire) && (!bounds.is_pruned || self.takes_nodes_in_order()) {
            all.extend((0..turn.expiring.len() as u8).map(Disturbance::Expiry));
        }
        all
    }

    fn faults(&self, turn: &Turn, bounds: &Bounds) -> Vec<PlannedFault> {
        let is_spread = Slot::ALL.iter().all(|node| self.nodes.contains(node));
        if bounds.spreads_for_faults(self.nodes.len()) && !is_spread {
            return Vec::new();
        }

        let mut moments = vec![None];
        moments.extend((1..=turn.entries).map(|number| Some(Moment::InCommit(number))));
        if turn.has_succeeded {
            moments.push(Some(Moment::BeforeReply));
        }

        let mut faults = Vec::new();
        for kind in bounds.faults.iter().copied().filter(|kind| *kind != FaultKind::Expire) {
            let mut nodes = Vec::from_iter(bounds.nodes().iter().copied().map(Some));
            if kind == FaultKind::PowerOff && nodes.len() > 1 {
                nodes.push(None);
            }
            for node in nodes {
                faults.extend(moments.iter().map(|moment| PlannedFault { kind, node, moment: *moment }));
            }
        }
        faults.retain(|fault| !bounds.is_pruned || self.can_matter(fault, turn, bounds));
        faults
    }

    /// False if the sessions should notice nothing, or the same as in another run.
    fn can_matter(&self, fault: &PlannedFault, turn: &Turn, bounds: &Bounds) -> bool {
        let hits = |node: Slot| fault.node.is_none_or(|target| target == node);
        let Some(session) = turn.chosen else { return hits(LEADER) && fault.kind != FaultKind::Slow };
        let hits_own_node = hits(self.nodes[usize::from(session)]);

        match fault.moment {
            // The commit must get its majority at once, and another session must read on the slow node.
            moment if fault.kind == FaultKind::Slow => {
                let has_reader = self.nodes.iter().copied().any(hits);
                moment.is_none() && turn.entries > 0 && has_reader && !hits_own_node && !hits(LEADER)
            }
            Some(Moment::BeforeReply) => turn.has_written && hits_own_node && fault.kind.ends_process(),
            Some(_) => hits(LEADER) || hits_own_node,
            // That ends all sessions, so only the writes before it count.
            None if fault.node.is_none() => false,
            // Between two steps, no commit is on its way to a disk.
            None if fault.kind == FaultKind::PowerOff && bounds.faults.contains(&FaultKind::Kill) => false,
            None => {
                let is_alone = turn.others.is_empty() && turn.waiting_nodes.is_empty();
                let ends_session = hits_own_node && fault.kind != FaultKind::Pause;
                let repeats_last_turn =
                    turn.follows_own_read && !turn.has_written && (is_alone || ends_session);
                // The node of another session that could go on fails in that session's turn.
                let is_felt = hits(LEADER) || hits_own_node || turn.waiting_nodes.iter().copied().any(hits);
                is_felt && !repeats_last_turn
            }
        }
    }
}
