//! `plait chaos scenarios` checks generated scenarios on several threads, and shrinks and saves those that fail.

use crate::cli::{Usage, find_bug};
use crate::progress::Progress;
use crate::shrink::ddmin::ddmin;
use plait_cli::say::wrap;
use plait_control::text::{count, counted, quoted};
use plait_explore::Finding;
use plait_generate::{Checked, Draft, Failure, check};
use plait_world::run::Verdict;
use plait_world::zoo;
use serde_json::json;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Mutex;

/// Number of runs of each scenario, unless the command line has another.
pub const RUNS: u64 = 12;
const WIDTH: usize = 100;
const STACK_BYTES: usize = 8 << 20;

#[derive(clap::Args)]
pub struct Args {
    /// Range of seeds, as in `1..201`; the end is not included.
    #[arg(long, value_parser = crate::cli::seeds)]
    seeds: Range<u64>,
    /// Number of runs of each scenario.
    #[arg(long, default_value_t = RUNS, value_parser = clap::value_parser!(u64).range(1..=1000))]
    runs: u64,
    /// Plant this bug of the nodes (see `list`).
    #[arg(long)]
    bug: Option<String>,
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: u16,
    /// List all seeds that fail, and shrink none.
    #[arg(long)]
    all: bool,
    /// Leave out SERIALIZABLE and the common lock. Many scenarios should then fail.
    #[arg(long)]
    unguarded: bool,
    /// Directory for the shrunk scenario.
    #[arg(long, default_value = "plait-findings", conflicts_with = "all")]
    save: PathBuf,
    /// Print the scenarios and run nothing.
    #[arg(long, conflicts_with = "json")]
    print: bool,
}

fn draw(args: &Args, seed: u64) -> Draft {
    let draft = plait_generate::draw(seed);
    if args.unguarded { draft.without_guards() } else { draft }
}

/// The result of each seed, up to the first that fails.
fn check_seeds(args: &Args) -> BTreeMap<u64, Checked> {
    let progress = Progress::begin();
    let left = Mutex::new(args.seeds.clone());
    let results = Mutex::new(BTreeMap::new());
    let left = || left.lock().expect("nothing panics with this lock");

    let work = || {
        for seed in std::iter::from_fn(|| left().next()) {
            let checked = check(&draw(args, seed), args.runs);
            if checked.failure.is_some() && !args.all {
                *left() = Range::default();
            }

            let mut results = results.lock().expect("nothing panics with this lock");
            results.insert(seed, checked);
            progress.now(format_args!(
                "{} of {} scenarios",
                results.len(),
                args.seeds.end - args.seeds.start
            ));
        }
    };
    std::thread::scope(|scope| {
        for _ in 1..args.jobs {
            // The other threads do the work of one that can't be started.
            let _ = std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, work);
        }
        work();
    });

    let mut results = results.into_inner().expect("nothing panics with this lock");
    if let Some((&first, _)) = results.iter().find(|(_, it)| it.failure.is_some() && !args.all) {
        results.retain(|seed, _| *seed <= first);
    }
    results
}

/// Leaves out each part without which the same check still fails. `None` if all are needed.
fn shrink(draft: &Draft, kind: &str, runs: u64) -> Option<Failure> {
    let progress = Progress::begin();
    let mut smallest = None;
    let Ok(_) = ddmin(&draft.parts(), |parts| {
        progress.now(format_args!("shrinking {}", draft.name()));
        let Some(failure) = check(&draft.with_only(parts), runs).failure.filter(|it| it.kind == kind) else {
            return Ok::<bool, !>(false);
        };
        smallest = Some(failure);
        Ok(true)
    });
    smallest
}

/// Shrinks, shows and saves a failure. Returns its file, if that could be written.
fn report(args: &Args, seed: u64, failure: &Failure, as_json: bool) -> Option<String> {
    let draft = draw(args, seed);
    let shrunk = shrink(&draft, &failure.kind, args.runs);
    let failure = shrunk.as_ref().unwrap_or(failure);
    if !as_json {
        println!("Seed {seed}, after shrinking:\n\n{}\n\n{}", failure.table, wrap(&failure.sentence, WIDTH));
    }

    let path = args.save.join(draft.name());
    let file = path.to_string_lossy().into_owned();
    let is_own = |old: &str| old.starts_with(Finding::HEADING) || old == failure.scenario;
    if let Err(fail) = plait_trial::outputs::write(&path, &failure.scenario, is_own, "--save") {
        eprintln!("plait-chaos: the scenario is not saved: {fail}");
        return None;
    }

    if !as_json {
        let bug = args.bug.as_ref().map(|bug| format!("--bug {bug} ")).unwrap_or_default();
        let explore = if failure.table.is_empty() { "--explore " } else { "" };
        println!("  Run it again: plait test {explore}{bug}{}", quoted(&file));
    }
    Some(file)
}

pub fn scenarios(args: &Args, as_json: bool) -> Result<Verdict, Usage> {
    let bug = args.bug.as_deref().map(find_bug).transpose()?;
    if let Some(bug) = zoo::world_bug(bug) {
        return Err(Usage(format!("{} is no bug of the nodes; search for it with `hunt`", bug.name())));
    }
    zoo::release(bug);

    if args.print {
        for draft in args.seeds.clone().map(|seed| draw(args, seed)) {
            println!("# {}\n{}", draft.name(), draft.text());
        }
        return Ok(Verdict::Valid);
    }

    let results = check_seeds(args);
    let mut failed = Vec::new();
    for (seed, failure) in results.iter().filter_map(|(seed, it)| Some((*seed, it.failure.as_ref()?))) {
        let file = if args.all { None } else { report(args, seed, failure, as_json) };
        if args.all && !as_json {
            println!("seed {seed}: {}", failure.sentence);
        }
        failed.push(json!({ "seed": seed, "check": failure.kind, "what": failure.sentence, "file": file }));
    }

    let runs: u64 = results.values().map(|it| it.runs).sum();
    let complete_runs: u64 = results.values().map(|it| it.complete_runs).sum();
    let verdict = if failed.is_empty() { Verdict::Valid } else { Verdict::Invalid };
    if as_json {
        let summary = json!({
            "schema": "plait.scenarios/1",
            "verdict": verdict.word(),
            "seeds": results.len(),
            "runs": runs,
            "runs_without_error": complete_runs,
            "failed": failed,
        });
        println!("{summary:#}");
    } else {
        println!(
            "{}: {}, {} failed; {}, {} of them without an error",
            verdict.word(),
            counted(results.len() as u64, "scenario"),
            failed.len(),
            counted(runs, "run"),
            count(complete_runs)
        );
    }
    Ok(verdict)
}
