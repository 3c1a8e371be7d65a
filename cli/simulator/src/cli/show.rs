//! Prints a run in readable form: the plan, the story (event log), the verdict, and the command to reproduce
//! the run.

use plait_control::aim::plain;
use plait_control::text::counted;
use plait_world::plan::{Fault, Plan};
use plait_world::run::{Report, Verdict};
use plait_world::world::story::{Level, Line};
use std::collections::BTreeSet;

/// The summary of a failed run has the faults that were active within this time before its first violation.
const NEAR_MS: u64 = 2_000;
const NEAR_FAULTS_MAX: usize = 6;
/// A violation's text is cut to this length in the summary.
const VIOLATION_CHARS_MAX: usize = 240;

fn print_fault(fault: &Fault) {
    println!(
        "  {:>6.2}–{:.2} s  {}",
        fault.at_ms as f64 / 1e3,
        fault.until_ms as f64 / 1e3,
        fault.kind.say()
    );
}

/// Prints a failed run on one screen.
fn summary(plan: &Plan, report: &Report, again: &str) {
    println!("{}", super::line(report).lines().next().unwrap_or_default());
    let mut shown = BTreeSet::new();
    for violation in report.violations.iter().filter(|it| shown.insert((&it.invariant, &it.what))) {
        println!("BROKEN  {}", plain(&violation.to_string(), VIOLATION_CHARS_MAX));
    }
    report.why.iter().for_each(|why| println!("  {why}"));

    let at_ms = report.violations.first().map_or(report.simulated_ms, |it| it.at_ns / 1_000_000);
    let mut near: Vec<&Fault> =
        plan.faults.iter().filter(|it| it.at_ms <= at_ms && it.until_ms + NEAR_MS >= at_ms).collect();
    near.sort_by_key(|it| at_ms.abs_diff(it.at_ms).min(at_ms.abs_diff(it.until_ms)));
    near.truncate(NEAR_FAULTS_MAX);
    near.sort_by_key(|it| it.at_ms);
    println!("\nfaults near it ({} of {})", near.len(), plan.faults.len());
    near.into_iter().for_each(print_fault);

    // Both `run` and `replay` are the third word.
    let arguments = again.splitn(4, ' ').nth(3).unwrap_or_default();
    println!("\nreplay: {again} --story");
    println!("shrink: plait chaos shrink {arguments}");
    println!("draw:   plait chaos report {arguments}");
    report.hash.iter().for_each(|hash| println!("  hash {hash}"));
}

/// Prints the report of a run. `again` is the command that repeats the run. Without a `level`, a failed run gets a summary.
pub fn report(plan: &Plan, report: &Report, again: &str, level: Option<Level>, as_json: bool) {
    if as_json {
        let mut value = serde_json::to_value(report).expect("a report is JSON");
        value["plan"] = serde_json::to_value(plan).expect("a plan is JSON");
        value["story"] = serde_json::to_value(&report.story).expect("a story is JSON");
        println!("{}", serde_json::to_string_pretty(&value).expect("JSON prints"));
        return;
    }
    if level.is_none() && report.verdict == Verdict::Invalid {
        return summary(plan, report, again);
    }

    let bug = plan.bug.as_ref().map_or(String::new(), |b| format!(", bug {b}"));
    println!(
        "seed {} · profile {}{bug} · {} s simulated",
        plan.seed,
        plan.profile,
        if plan.is_endless() { report.simulated_ms } else { plan.span_ms } / 1000
    );
    for load in &plan.loads {
        println!(
            "  {}: {} over {}",
            counted(load.clients.into(), "client"),
            load.kind,
            counted(load.keys.into(), "key")
        );
    }
    plan.faults.iter().for_each(print_fault);
    if !report.story.is_empty() {
        println!("\nwhat happened");
        for line in &report.story {
            // With `--events`, each event keeps its name and all its facts.
            if level == Some(Level::Events) {
                println!("{line}");
            } else {
                println!("{}", in_words(line));
            }
        }
    }
    println!("");
    for violation in &report.violations {
        println!("BROKEN  {violation}");
    }
    println!("{}", super::line(report).lines().next().unwrap_or_default());
    if let Some(why) = &report.why {
        println!("  {why}");
    }
    if report.verdict == Verdict::Valid {
        let c = &report.counts;
        println!(
            "  healed after {} ms; {} messages, {} syncs, {}, {}, {}; {} state hashes, {} acknowledgements, {} leases checked",
            c.healed_after_ms,
            c.frames,
            c.syncs,
            counted(c.deaths, "death"),
            counted(c.checkpoints, "checkpoint"),
            counted(c.snapshots, "snapshot"),
            c.chains_compared,
            c.acks_checked,
            c.leases_seen
        );
    }
    if let Some(hash) = &report.hash {
        println!("  hash {hash}");
    }
    if report.verdict == Verdict::Invalid {
        println!("\nreplay: {again} --story");
    }
}

/// The line of a story, with a node's event as a sentence.
pub fn in_words(line: &Line) -> Line {
    Line { what: plait_report::stories::sentence(&line.who, &line.what), ..line.clone() }
}
