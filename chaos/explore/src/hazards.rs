//! Collects the places at which runs have met a limit of the imitations or of the search, although the scenario's text shows none.
//!
//! Each makes a verdict without a finding unknown. docs/internals/exploring.md lists them.

use crate::crossing::{Lock, LockOrder};
use plait_scenario::{Like, Scenario};
use plait_stage::scenario::locks::KeySpace;
use plait_stage::scenario::{LockMode, Remark, StepTrace};
use std::collections::{BTreeMap, BTreeSet};

const QUOTED_CHARS_MAX: usize = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Hazard {
    OtherIndex,
    DeletedEntry,
    ContestedUpsert,
    Pieces,
    TooManyLocks,
    LongProcedure,
}

impl Hazard {
    fn doubt(self, step: &str) -> String {
        match self {
            Hazard::OtherIndex => format!(
                "not imitated: the real servers may choose another index, and so lock other rows ({step}); name one with FORCE INDEX"
            ),
            Hazard::DeletedEntry => {
                format!(
                    "not imitated: the real servers lock the entry of a deleted row, which can add a deadlock ({step})"
                )
            }
            Hazard::ContestedUpsert => format!(
                "not imitated: on the real servers, an upsert that has met a unique value leaves its primary key to others ({step})"
            ),
            Hazard::Pieces => {
                format!("not imitated: on Galera, a large write-set aborts the holders of locks too ({step})")
            }
            Hazard::TooManyLocks => {
                format!("not tried: deadlocks inside statements with so many locks ({step}); use fewer rows")
            }
            Hazard::LongProcedure => {
                format!(
                    "not tried: a switch between the later statements of long procedures ({step}); let their loops end sooner"
                )
            }
        }
    }
}

#[derive(Debug, Default, Clone)]
pub struct Hazards {
    /// Each with the first step that has met it.
    met: BTreeMap<Hazard, String>,
    /// The statements of each session, each with its step. There are none unless deadlocks are forbidden.
    lock_orders: BTreeMap<(String, LockOrder), String>,
    /// True if InnoDB might have chosen another victim of a deadlock.
    pub has_other_victim: bool,
}

fn quoted(trace: &StepTrace) -> String {
    let text = trace.text.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{}> {}…", trace.session, &text[..end]),
        None => format!("{}> {text}", trace.session),
    }
}

fn locks_of(trace: &StepTrace) -> Vec<Lock> {
    let locks =
        |remark: &Remark| if let Remark::Lock(request) = remark { Lock::of(request) } else { Vec::new() };
    trace.remarks.iter().flat_map(locks).collect()
}

/// A key that a run has removed.
struct DeletedEntry<'a> {
    /// The session that has removed it, while that transaction is open.
    remover: Option<&'a str>,
    /// The sessions that have inserted it or searched for it since.
    visitors: BTreeSet<&'a str>,
}

/// The first step at which the entry of a deleted row could make a session wait, where the imitation has only a gap.
///
/// That takes two sessions that lock the entry, or one that inserts its value again and so locks the next entry too.
fn meets_deleted_entry(traces: &[StepTrace]) -> Option<&StepTrace> {
    let mut deleted = BTreeMap::<(KeySpace, &[u8]), DeletedEntry>::new();
    for trace in traces {
        let session = trace.session.as_str();
        for remark in &trace.remarks {
            if let Remark::Removed(space, key) = remark {
                let entry = DeletedEntry { remover: Some(session), visitors: BTreeSet::new() };
                deleted.entry((*space, key)).or_insert(entry);
            }
        }

        for lock in locks_of(trace).iter().filter(|lock| lock.can_wait && lock.is_kept) {
            for (_, entry) in
                deleted.iter_mut().filter(|((space, key), _)| *space == lock.space && lock.contains(key))
            {
                match lock.mode {
                    LockMode::Insert if lock.space.1.is_some() => return Some(trace),
                    LockMode::Insert | LockMode::Gap if entry.remover != Some(session) => {
                        entry.visitors.insert(session)
                    }
                    _ => continue,
                };
                if entry.visitors.len() > 1 {
                    return Some(trace);
                }
            }
        }

        for entry in deleted.values_mut().filter(|_| !trace.leaves_open) {
            entry.remover.take_if(|remover| *remover == session);
        }
    }
    None
}

/// The first upsert that has met the unique value of another row, and whose own primary key another session inserts.
///
/// While such an upsert waits for that row, the imitation keeps the primary key for it, and later looks at it again.
fn contested_upsert(traces: &[StepTrace]) -> Option<&StepTrace> {
    let is_claim = |lock: &Lock| lock.mode == LockMode::Insert && lock.space.1.is_none();
    let is_collision = |lock: &Lock| lock.mode == LockMode::Update && lock.space.1.is_some();
    let all: Vec<(&StepTrace, Vec<Lock>)> = traces.iter().map(|trace| (trace, locks_of(trace))).collect();

    let is_contested = |(trace, locks): &&(&StepTrace, Vec<Lock>)| {
        let others = all.iter().filter(|(other, _)| other.session != trace.session);
        let claimed: BTreeSet<&Lock> =
            others.flat_map(|(_, locks)| locks).filter(|lock| is_claim(lock)).collect();
        locks.iter().skip_while(|lock| !claimed.contains(lock)).any(is_collision)
    };
    all.iter().find(is_contested).map(|(trace, _)| *trace)
}

impl Hazards {
    /// Those of a run whose order is written down, so that no two statements overlap.
    pub(crate) fn of_written_run(scenario: &Scenario, traces: &[StepTrace]) -> Hazards {
        let mut hazards = Hazards::default();
        if !scenario.shares_sql() {
            return hazards;
        }

        let mut met = Vec::from_iter(contested_upsert(traces).map(|trace| (Hazard::ContestedUpsert, trace)));
        if scenario.forbids_deadlocks() {
            met.extend(meets_deleted_entry(traces).map(|trace| (Hazard::DeletedEntry, trace)));
        }
        for trace in traces {
            met.extend(trace.lacks_pauses.then_some((Hazard::LongProcedure, trace)));
            for remark in &trace.remarks {
                match remark {
                    Remark::OtherIndex => met.push((Hazard::OtherIndex, trace)),
                    Remark::Pieces if scenario.like == Some(Like::Galera) => {
                        met.push((Hazard::Pieces, trace))
                    }
                    Remark::TooManyLocks if scenario.forbids_deadlocks() => {
                        met.push((Hazard::TooManyLocks, trace))
                    }
                    Remark::OtherVictim => hazards.has_other_victim = true,
                    Remark::Pieces | Remark::TooManyLocks | Remark::Lock(_) | Remark::Removed(..) => {}
                }
            }
        }

        for (hazard, trace) in met {
            hazards.met.entry(hazard).or_insert_with(|| quoted(trace));
        }
        hazards
    }

    pub(crate) fn of_explored_run(scenario: &Scenario, traces: &[StepTrace]) -> Hazards {
        let mut hazards = Hazards::of_written_run(scenario, traces);
        if !scenario.forbids_deadlocks() {
            return hazards;
        }

        let mut held = BTreeMap::<&str, BTreeSet<Lock>>::new();
        for trace in traces {
            let earlier = held.entry(&trace.session).or_default();
            let own = locks_of(trace);
            if !own.is_empty() {
                let order = LockOrder { earlier: earlier.clone(), own: own.clone() };
                hazards.lock_orders.entry((trace.session.clone(), order)).or_insert_with(|| quoted(trace));
            }

            earlier.extend(own);
            earlier.retain(|lock| lock.is_kept && trace.leaves_open);
        }
        hazards
    }

    pub(crate) fn add(&mut self, more: Hazards) {
        for (hazard, step) in more.met {
            self.met.entry(hazard).or_insert(step);
        }
        self.lock_orders.extend(more.lock_orders);
        self.has_other_victim |= more.has_other_victim;
    }

    fn crossing_steps(&self) -> Option<(&String, &String)> {
        self.lock_orders.iter().find_map(|((session, order), step)| {
            let mut others = self.lock_orders.iter().filter(|((other, _), _)| other != session);
            others.find(|((_, other), _)| order.crosses(other)).map(|(_, other_step)| (step, other_step))
        })
    }

    /// A sentence for each kind.
    pub fn doubts(&self) -> Vec<String> {
        let crossing = self.crossing_steps().map(|(first, second)| {
            format!(
                "not imitated: on the real servers, two statements that lock in opposite orders can have a deadlock while both \
                 run ({first}; {second})"
            )
        });
        self.met.iter().map(|(hazard, step)| hazard.doubt(step)).chain(crossing).collect()
    }
}
