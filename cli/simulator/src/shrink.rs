//! `plait chaos shrink` makes a failing plan small by removing everything that the failure does not need.
//!
//! Each fault, client and transaction has its own random numbers, so removing one does not change the others.
//! Invariant: a smaller plan is kept only if it fails the same check as the original plan
//! (`invariant::same`). Otherwise the search could end at a different bug.
//! The steps remove, in order: whole kinds of fault, single faults, whole workloads, clients, transactions,
//! and idle periods. Finally, keys, limits, clocks, delays and windows are set to simple values.

pub mod aloud;
pub mod ddmin;
mod passes;
pub mod table;

use plait_control::text::counted;
use plait_world::invariant::{Violation, same};
use plait_world::plan::Plan;
use plait_world::run::{OurBug, Report, Verdict, run};
use serde_json::json;
use std::io::{IsTerminal, Write};
use std::path::Path;
use std::time::{Duration, Instant};

/// Limits for the shrinking of one plan.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    pub runs_max: u32,
    pub time_max: Duration,
}

/// Number of times that the shrunk plan is replayed. Each replay must give the same violation and the same
/// hash.
pub const REPLAYS: u32 = 20;

/// The result of shrinking.
pub struct Shrunk {
    pub plan: Plan,
    pub violation: Violation,
    pub runs: u32,
    pub took: Duration,
    /// How many of the [`REPLAYS`] runs matched the first run.
    pub replays: u32,
    /// Number of transactions before the violation.
    pub ops: usize,
}

/// The reason why a step ends early.
enum Halt {
    Spent,
    OurBug(OurBug),
}

impl From<OurBug> for Halt {
    fn from(why: OurBug) -> Halt {
        Halt::OurBug(why)
    }
}

struct Shrinker {
    wanted: Violation,
    plan: Plan,
    /// Time of the violation in the present plan.
    at_ns: u64,
    runs: u32,
    begun: Instant,
    budget: Budget,
    tells: bool,
}

impl Shrinker {
    /// Runs the candidate plan `next`, and keeps it if it violates the same invariant as the original plan.
    fn keeps(&mut self, next: &Plan) -> Result<bool, Halt> {
        if self.runs >= self.budget.runs_max || self.begun.elapsed() >= self.budget.time_max {
            return Err(Halt::Spent);
        }
        if next.check().is_err() {
            return Ok(false);
        }
        self.runs += 1;
        let report = run(next, false, None)?;
        let found = report.violations.first().filter(|v| same(v, &self.wanted));
        if let Some(violation) = found {
            self.plan = next.clone();
            self.at_ns = violation.at_ns;
            self.cut();
        }
        self.progress();
        Ok(found.is_some())
    }

    /// Removes everything after the violation. This can't change the violation, so no run is needed.
    fn cut(&mut self) {
        let after_ms = self.at_ns / 1_000_000 + 1;
        if after_ms > self.plan.span_ms {
            return;
        }
        self.plan.span_ms = after_ms;
        self.plan.faults.retain(|fault| fault.at_ms < after_ms);
        self.plan.faults.iter_mut().for_each(|fault| fault.until_ms = fault.until_ms.min(after_ms));
        if let Some(ops) = &mut self.plan.ops {
            ops.retain(|op| op.at_ns < after_ms * 1_000_000);
        }
    }

    fn progress(&self) {
        if self.tells {
            let ops = self.plan.ops.as_ref().map_or("all".to_owned(), |ops| ops.len().to_string());
            eprint!(
                "\r{:>5} runs, {:>3} s: {:>2} faults, {ops:>4} transactions, {:>6} ms ",
                self.runs,
                self.begun.elapsed().as_secs(),
                self.plan.faults.len(),
                self.plan.span_ms
            );
            let _ = std::io::stderr().flush();
        }
    }
}

/// Shrinks a plan. An inner `Err` means that the plan does not fail.
pub fn shrink(plan: &Plan, budget: Budget) -> Result<Result<Shrunk, Report>, OurBug> {
    let first = run(plan, false, None)?;
    let Some(wanted) = first.violations.first().cloned() else { return Ok(Err(first)) };
    let mut shrinker = Shrinker {
        at_ns: wanted.at_ns,
        wanted,
        plan: plan.clone(),
        runs: 1,
        begun: Instant::now(),
        budget,
        tells: std::io::stderr().is_terminal(),
    };
    shrinker.cut();
    match shrinker.all() {
        Ok(()) | Err(Halt::Spent) => {}
        Err(Halt::OurBug(why)) => return Err(why),
    }
    let took = shrinker.begun.elapsed();
    if shrinker.tells {
        eprintln!("");
    }
    let small = Plan { commit: crate::replay::commit(), ..shrinker.plan };
    let first = run(&small, true, None)?;
    let mut replays = 0;
    for _ in 0..REPLAYS {
        let again = run(&small, true, None)?;
        replays += u32::from(again.violations == first.violations && again.hash == first.hash);
    }
    let violation = first.violations.first().cloned().unwrap_or(shrinker.wanted);
    let ops = match &small.ops {
        Some(ops) => ops.len(),
        None => plait_world::run::run_listing(&small)?.ops.len(),
    };
    Ok(Ok(Shrunk { plan: small, violation, runs: shrinker.runs, took, replays, ops }))
}

/// Runs the `shrink` command.
pub fn verb(plan: Plan, budget: Budget, out: Option<&Path>, as_json: bool) -> Result<Verdict, OurBug> {
    let shrunk = match shrink(&plan, budget)? {
        Ok(shrunk) => shrunk,
        Err(report) => {
            eprintln!(
                "plait-chaos: seed {} is {}; there is nothing to shrink",
                plan.seed,
                report.verdict.word()
            );
            return Ok(report.verdict);
        }
    };
    let small = &shrunk.plan;
    let text = small.json();
    if let Some(out) = out {
        std::fs::write(out, &text).map_err(|why| OurBug(format!("{}: {why}", out.display())))?;
    }
    let told = aloud::tell(small)?;
    if as_json {
        let value = json!({
            "schema": "plait.shrink/2", "invariant": shrunk.violation.invariant, "violation": shrunk.violation,
            "runs": shrunk.runs, "seconds": shrunk.took.as_secs_f64(), "faults": small.faults.len(),
            "ops": shrunk.ops, "replays": shrunk.replays, "replays_of": REPLAYS, "aloud": told, "plan": small,
        });
        println!("{}", serde_json::to_string_pretty(&value).expect("JSON prints"));
    } else {
        println!(
            "{}: {} of {} and {} left, {} ms; {} runs in {:.1} s; {} of {REPLAYS} replays the same",
            shrunk.violation.invariant,
            small.faults.len(),
            counted(plan.faults.len() as u64, "fault"),
            counted(shrunk.ops as u64, "transaction"),
            small.span_ms,
            shrunk.runs,
            shrunk.took.as_secs_f64(),
            shrunk.replays,
        );
        told.iter().for_each(|line| println!("  {line}"));
        println!("BROKEN  {}", shrunk.violation);
        match out {
            Some(out) => {
                println!("replay: plait chaos replay {0}\ndraw it: plait chaos report {0}", out.display())
            }
            None if std::io::stdout().is_terminal() => {
                println!("to save the small plan, add: --out small.json")
            }
            // A script may cut the plan out of this output.
            None => println!("{text}"),
        }
    }
    if shrunk.replays < REPLAYS {
        eprintln!(
            "plait-chaos: the same plan gives different runs, so something in them depends on more than the plan; `plait chaos twin` finds where"
        );
    }
    Ok(Verdict::Invalid)
}
