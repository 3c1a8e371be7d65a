//! The choices of one run, and the schedules that differ from a finished run in one more choice.
//!
//! Invariant: each schedule within the bounds is the successor of exactly one other, or is one of the first.

use crate::sessions::SESSIONS_MAX;
use plait_base::Draws;
use plait_scenario::Moment;
use plait_words::fail::{Fail, Res};
use plait_words::fault::word_of;
use plait_words::slot::Slot;

const LEADER: Slot = Slot::ALL[0];
/// A step gets faults in this number of its log entries.
pub(crate) const ENTRIES_MAX: u64 = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    Kill,
    Cut,
    Pause,
    PowerOff,
}

impl FaultKind {
    pub const ALL: [FaultKind; 4] = [FaultKind::Kill, FaultKind::Cut, FaultKind::Pause, FaultKind::PowerOff];

    /// Its command.
    pub fn word(self) -> &'static str {
        match self {
            FaultKind::Kill => "kill",
            FaultKind::Cut => "cut",
            FaultKind::Pause => "pause",
            FaultKind::PowerOff => "power-off",
        }
    }

    pub(crate) fn ends_process(self) -> bool {
        matches!(self, FaultKind::Kill | FaultKind::PowerOff)
    }

    /// Reads `kill,cut`, `all` or `none`.
    pub fn parse_list(text: &str) -> Res<Vec<FaultKind>> {
        let mut named = Vec::new();
        for word in text.split(',').map(str::trim) {
            let kind = FaultKind::ALL.into_iter().find(|kind| word_of(word) == Some(kind.word()));
            match (word, kind) {
                (_, Some(kind)) => named.push(kind),
                ("all", _) => named.extend(FaultKind::ALL),
                ("none", _) => {}
                _ => {
                    let why = "--faults takes kill, cut, pause and power-off, or none";
                    return Err(Fail::usage(format!("the fault '{word}' is not explored"), why)
                        .next("--faults kill,cut"));
                }
            }
        }
        Ok(FaultKind::ALL.into_iter().filter(|kind| named.contains(kind)).collect())
    }
}

/// The extent of a search. A preemption is a switch away from a session that could go on.
#[derive(Debug, Clone)]
pub struct Bounds {
    pub faults: Vec<FaultKind>,
    pub preemptions: u8,
    /// The bound for a run with a fault, or with two simultaneous steps.
    pub disturbed_preemptions: u8,
    /// False if the search also makes the runs that should only repeat others.
    pub is_pruned: bool,
}

impl Bounds {
    pub fn usual(sessions: usize) -> Bounds {
        let disturbed_preemptions = if sessions < SESSIONS_MAX { 2 } else { 1 };
        Bounds {
            faults: FaultKind::ALL.to_vec(),
            preemptions: 2 * disturbed_preemptions,
            disturbed_preemptions,
            is_pruned: true,
        }
    }

    /// True if faults are tried only with each session on a node of its own.
    pub fn spreads_for_faults(&self, sessions: usize) -> bool {
        self.is_pruned && sessions == SESSIONS_MAX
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
    Simultaneous(u8),
    Fault(PlannedFault),
}

/// One choice of a finished run.
#[derive(Debug, Default)]
pub(crate) struct Turn {
    /// The session that has sent a step. `None` at the end of the run.
    pub chosen: Option<u8>,
    /// The other sessions that could have.
    pub others: Vec<u8>,
    /// True if choosing one of the others is a preemption.
    pub continues: bool,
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
            let extend = |nodes: &Vec<Slot>| Slot::ALL.map(|node| [&nodes[..], &[node]].concat());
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
        matches!(self.disturbance, Some((_, Disturbance::Fault(_))))
    }

    /// Schedules with a lower rank are tried first.
    pub fn rank(&self) -> (bool, bool, u8) {
        (self.has_fault(), self.disturbance.is_some(), self.preemptions)
    }

    /// `turns` are those of this schedule's run. The caller applies the bounds on preemptions.
    pub fn successors(&self, turns: &[Turn], bounds: &Bounds) -> Vec<Schedule> {
        let order_of = |turns: &[Turn]| turns.iter().filter_map(|turn| turn.chosen).collect::<Vec<u8>>();
        let mut successors = Vec::new();

        for (at, turn) in turns.iter().enumerate().skip(self.order.len()) {
            for other in &turn.others {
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
            let pairs = turn.others.iter().copied().map(Disturbance::Simultaneous);
            for disturbance in pairs.chain(self.faults(turn, bounds).into_iter().map(Disturbance::Fault)) {
                let disturbance = Some((at, disturbance));
                successors.push(Schedule { order: order_of(&turns[..=at]), disturbance, ..self.clone() });
            }
        }
        successors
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
        for kind in bounds.faults.iter().copied() {
            let mut nodes = Slot::ALL.map(Some).to_vec();
            if kind == FaultKind::PowerOff {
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
        let Some(session) = turn.chosen else { return hits(LEADER) };
        let hits_own_node = hits(self.nodes[usize::from(session)]);

        match fault.moment {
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
