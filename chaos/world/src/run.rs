//! Runs one plan, and reports what happened and the verdict.

use crate::invariant::Violation;
use crate::marks::Marks;
use crate::plan::{FaultKind, OpPlan, Plan, Point};
use crate::workload::recorded::Recorded;
use crate::world::diagram::Diagram;
use crate::world::story::{Level, Line};
use crate::world::{Counts, Options, World};
use crate::zoo::{self, Bug};
use plait_base::rare::Site;
use serde::Serialize;
use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

pub const SCHEMA: &str = "plait.chaos-run/1";

/// Maximum percentage of unknown outcomes. Above this limit, the verdict is `Unknown`.
const UNKNOWN_PERCENT_MAX: u64 = 40;
/// If a run has fewer operations than this, the verdict is `Unknown`.
const OPERATIONS_MIN: u64 = 100;
/// Each `swarm-std` run should have at least `ATTEMPTS_MIN` transactions, `CALM_YES_PERCENT_MIN` percent
/// *yes* outcomes in fault-free periods, and `EFFECTS_MIN` faults that had an effect.
const ATTEMPTS_MIN: u64 = 300;
const CALM_YES_PERCENT_MIN: u64 = 60;
const EFFECTS_MIN: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Valid,
    Invalid,
    /// No invariant was violated, but the run had too little activity to count as valid.
    Unknown,
}

impl Verdict {
    pub fn exit_code(self) -> u8 {
        match self {
            Verdict::Valid => 0,
            Verdict::Invalid => 1,
            Verdict::Unknown => 3,
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            Verdict::Valid => "valid",
            Verdict::Invalid => "invalid",
            Verdict::Unknown => "unknown",
        }
    }
}

#[derive(Debug, Serialize)]
pub struct Report {
    pub schema: &'static str,
    pub seed: u64,
    pub profile: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bug: Option<String>,
    pub verdict: Verdict,
    /// Why the verdict is `Unknown`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    pub violations: Vec<Violation>,
    pub simulated_ms: u64,
    pub counts: Counts,
    /// The coverage marks that the run has reached.
    pub marks: Marks,
    /// The names of the [rare paths](plait_base::rare) that the nodes have taken.
    pub rare_paths: Vec<&'static str>,
    /// Number of faults that had an effect, for each kind of fault.
    pub faults_in_effect: Vec<u32>,
    /// How often a fault struck at each named point of the protocol.
    pub at_point: [u32; Point::ALL.len()],
    /// True if the run reached the minimum activity that its profile requires.
    pub meets_profile: bool,
    /// Describes which activity requirement of the profile the run missed. `None` if the run met all
    /// requirements.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weakness: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash: Option<String>,
    #[serde(skip)]
    pub checkpoints: Vec<u64>,
    #[serde(skip)]
    pub story: Vec<Line>,
    #[serde(skip)]
    pub diagram: Option<Diagram>,
    /// The recorded requests and answers of each workload whose complete history is judged.
    #[serde(skip)]
    pub histories: Vec<Recorded>,
    /// The transactions that were started. Filled only if the caller requested this list.
    #[serde(skip)]
    pub ops: Vec<OpPlan>,
}

impl Report {
    pub fn attempts(&self) -> u64 {
        self.counts.yes + self.counts.no + self.counts.unknown
    }

    pub fn effects(&self) -> u32 {
        self.faults_in_effect.iter().sum()
    }
}

thread_local! {
    static LAST_PANIC: RefCell<String> = const { RefCell::new(String::new()) };
    /// True while a simulation runs in this thread. Panics in other threads are printed and do not affect the
    /// verdict.
    static RUNS: Cell<bool> = const { Cell::new(false) };
}

/// Installs a hook that keeps the text of a node's panic for the verdict, instead of printing it.
fn keep_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if !RUNS.get() {
                return before(info);
            }
            let text = info.payload().downcast_ref::<&str>().map(|s| (*s).to_owned());
            let text = text.or_else(|| info.payload().downcast_ref::<String>().cloned()).unwrap_or_default();
            let place = info.location().map_or(String::new(), |l| format!(" ({}:{})", l.file(), l.line()));
            LAST_PANIC.with(|last| *last.borrow_mut() = format!("{text}{place}"));
        }));
    });
}

/// Runs a part of a simulation. The error is the text of its panic.
pub fn caught<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    keep_panics();
    RUNS.set(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    RUNS.set(false);
    result.map_err(|_| last_panic())
}

/// Takes the text of the last panic in [`caught`].
pub fn last_panic() -> String {
    LAST_PANIC.with(|last| std::mem::take(&mut *last.borrow_mut()))
}

/// Describes the first activity requirement of the profile that the run missed. Returns `None` if the run met
/// all requirements.
fn weakness(attempts: u64, counts: &Counts, effects: usize) -> Option<String> {
    if attempts < ATTEMPTS_MIN {
        return Some(format!(
            "{attempts} transactions were attempted, and the profile requires {ATTEMPTS_MIN}"
        ));
    }
    if counts.calm_yes * 100 < counts.calm * CALM_YES_PERCENT_MIN {
        return Some(format!(
            "{} of {} transactions in calm times were acknowledged, and the profile requires {CALM_YES_PERCENT_MIN} %",
            counts.calm_yes, counts.calm
        ));
    }
    (effects < EFFECTS_MIN)
        .then(|| format!("{effects} faults had an effect, and the profile requires {EFFECTS_MIN}"))
}

/// A defect of the simulator itself. A run with such a defect has no verdict.
#[derive(Debug)]
pub struct OurBug(pub String);

/// Runs a plan. If the plan names a planted bug, the caller must enable the bug, because that setting is
/// process-wide.
pub fn run(plan: &Plan, hash: bool, story: Option<Level>) -> Result<Report, OurBug> {
    run_with(plan, Options { hash, story, ..Options::default() })
}

/// Runs a plan, and records everything that a diagram of the run needs.
pub fn run_watched(plan: &Plan) -> Result<Report, OurBug> {
    run_with(plan, Options { story: Some(Level::Story), diagram: true, ..Options::default() })
}

/// Runs a plan, and lists the transactions that were begun.
pub fn run_listing(plan: &Plan) -> Result<Report, OurBug> {
    run_with(plan, Options { list_ops: true, ..Options::default() })
}

fn run_with(plan: &Plan, options: Options) -> Result<Report, OurBug> {
    if plan.play.is_some() {
        return Err(OurBug("a plan from the playground was run without its actions".to_owned()));
    }
    run_driven(plan, options, |mut world| {
        world.run();
        world
    })
}

/// Lets `drive` run the world of a plan from its beginning to its conclusion.
pub fn run_driven(
    plan: &Plan,
    options: Options,
    drive: impl FnOnce(World) -> World,
) -> Result<Report, OurBug> {
    let bug = plan.bug.as_deref().and_then(Bug::parse);
    let options = Options { bug: zoo::world_bug(bug), ..options };
    let world = caught(|| drive(World::new(plan.clone(), options)));
    let mut world = world.map_err(|why| OurBug(format!("seed {}: {why}", plan.seed)))?;
    let mut faults_in_effect = vec![0; FaultKind::NAMES.len()];
    for (fault, effect) in world.plan().faults.iter().zip(world.effects()) {
        faults_in_effect[fault.kind.at()] += u32::from(*effect);
    }
    let counts = world.counts.clone();
    let attempts = counts.yes + counts.no + counts.unknown;
    let (verdict, why) = if !world.judge.violations.is_empty() {
        (Verdict::Invalid, None)
    } else if plan.is_endless() {
        (Verdict::Valid, None)
    } else if let Some(why) = world.doubt() {
        (Verdict::Unknown, Some(why.to_owned()))
    } else if attempts + counts.reads < OPERATIONS_MIN {
        let why = format!(
            "the run has {} operations, and a verdict needs at least {OPERATIONS_MIN}",
            attempts + counts.reads
        );
        (Verdict::Unknown, Some(why))
    } else if counts.unknown * 100 > attempts * UNKNOWN_PERCENT_MAX {
        let why = format!(
            "{} of {attempts} outcomes are unknown, and a verdict allows at most {UNKNOWN_PERCENT_MAX} %",
            counts.unknown
        );
        (Verdict::Unknown, Some(why))
    } else {
        (Verdict::Valid, None)
    };
    let effects = world.effects().iter().filter(|e| **e).count();
    Ok(Report {
        schema: SCHEMA,
        seed: plan.seed,
        profile: plan.profile.clone(),
        bug: plan.bug.clone(),
        verdict,
        why,
        violations: std::mem::take(&mut world.judge.violations),
        simulated_ms: world.now_ns() / 1_000_000,
        meets_profile: weakness(attempts, &counts, effects).is_none(),
        weakness: weakness(attempts, &counts, effects),
        counts,
        marks: world.marks,
        rare_paths: world.forcing.reached().map(Site::name).collect(),
        faults_in_effect,
        at_point: world.at_point,
        hash: world.trace.as_ref().map(|t| t.hash()),
        checkpoints: world.trace.take().map(|t| t.checkpoints).unwrap_or_default(),
        ops: world.made.take().unwrap_or_default(),
        histories: world.histories(),
        diagram: world.diagram.take(),
        story: world.story.take().map(|s| s.lines.into()).unwrap_or_default(),
    })
}
