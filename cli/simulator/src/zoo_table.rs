//! `plait chaos zoo` measures how well the simulator finds bugs. It plants each known bug and counts the
//! seeds needed to detect that bug. Each seed that detects a bug must pass a control run without it.

use crate::cli::ToDraw;
use crate::progress::Progress;
use crate::zoo_seeds::RecordedSeeds;
use plait_world::run::{OurBug, Verdict, run};
use plait_world::zoo::{self, Bug};
use serde_json::json;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// Distance between the first seeds of two ranges.
const RANGE: u64 = 100_000;
/// This number of generated scenarios takes about as long as one plan.
const SCENARIOS_PER_SEED: u64 = 5;

/// The runs without a bug so far, each by its command and by whether it was run twice. The value is true if it has failed.
type Controls = BTreeMap<(String, bool), bool>;

struct Row {
    bug: Bug,
    /// For each seed range: the number of seeds needed to detect the bug, or `None` if it was not detected. Only
    /// the checks expected to detect this bug count.
    found: Vec<Option<u64>>,
    seen_by: BTreeMap<String, u64>,
    /// For each check that was not expected to detect the bug: the number of seeds in which that check failed
    /// first.
    others: BTreeMap<String, u64>,
    /// The command for each seed that has detected the bug, and also fails without it.
    failed_controls: Vec<String>,
    seconds: f64,
}

impl Row {
    /// The seed that has detected the bug in the first range, which begins with seed 1.
    fn seed(&self) -> Option<u64> {
        self.found.first().copied().flatten()
    }

    fn median(&self) -> Option<u64> {
        let mut all: Vec<u64> = self.found.iter().map(|n| n.unwrap_or(u64::MAX)).collect();
        all.sort_unstable();
        all.get(all.len() / 2).copied().filter(|n| *n != u64::MAX)
    }
}

/// Searches for each bug, and prints the table. Returns the verdict, and the seeds that were found in the first range.
pub fn table(
    bugs: &[Bug],
    recorded: Option<&RecordedSeeds>,
    seeds: u64,
    ranges: u64,
    jobs: usize,
    profile: &str,
    as_json: bool,
) -> Result<(Verdict, RecordedSeeds), OurBug> {
    let mut rows = Vec::new();
    let mut controls = Controls::new();
    if !as_json {
        println!(
            "{:<22} {:<10} {:>6} {:>7} {:>7}  {:<24} on the way",
            "bug", "room", "found", "median", "worst", "seen by what must"
        );
    }
    for bug in bugs {
        let first = recorded.and_then(|seeds| *seeds.get(bug.name())?);
        let row = one(*bug, first, seeds, ranges, jobs, profile, &mut controls)?;

        let is_replayed = first.is_some() && row.seed() == first;
        if recorded.is_some() && !is_replayed {
            crate::progress::erase();
            eprintln!("no recorded seed finds {}, so it was searched for", bug.name());
        }
        if !as_json {
            let found = row.found.iter().flatten().count();
            let or_dash = |n: Option<u64>| n.map_or("–".to_owned(), |n| n.to_string());
            let worst = row.found.iter().copied().max_by_key(|n| n.unwrap_or(u64::MAX)).flatten();
            let list = |by: &BTreeMap<String, u64>| {
                let list: Vec<String> = by.iter().map(|(name, n)| format!("{name} {n}")).collect();
                list.join(", ")
            };
            println!(
                "{:<22} {:<10} {:>6} {:>7} {:>7}  {:<24} {}",
                bug.name(),
                bug.room(),
                format!("{found}/{ranges}"),
                or_dash(row.median()),
                or_dash(worst),
                list(&row.seen_by),
                list(&row.others)
            );
        }
        rows.push(row);
    }
    let failed_controls: Vec<&String> = rows.iter().flat_map(|row| &row.failed_controls).collect();
    let missed: Vec<&str> =
        rows.iter().filter(|r| r.found.iter().any(Option::is_none)).map(|r| r.bug.name()).collect();
    let medians: Vec<f64> = rows.iter().filter_map(Row::median).map(|m| (m as f64).ln()).collect();
    let mean = (medians.iter().sum::<f64>() / medians.len().max(1) as f64).exp();
    if as_json {
        let rows: Vec<_> = rows
            .iter()
            .map(|r| json!({ "bug": r.bug.name(), "room": r.bug.room(), "found": r.found, "median": r.median(), "must_be_seen_by": r.bug.must_be_seen_by(), "seen_by": r.seen_by, "others": r.others, "seconds": r.seconds }))
            .collect();
        let value = json!({ "schema": "plait.zoo/1", "profile": profile, "seeds_max": seeds, "bugs": rows, "missed": missed, "failed_controls": failed_controls, "geometric_mean_of_medians": mean });
        println!("{}", serde_json::to_string_pretty(&value).expect("JSON prints"));
    } else {
        println!(
            "{} of {} seen in every range; geometric mean of medians {mean:.1} seeds",
            rows.len() - missed.len(),
            rows.len()
        );
        if !missed.is_empty() {
            println!("missed within {seeds} seeds of some range: {}", missed.join(", "));
        }
        for command in &failed_controls {
            println!("this seed also fails without a planted bug: {command}");
        }
    }

    let verdict =
        if missed.is_empty() && failed_controls.is_empty() { Verdict::Valid } else { Verdict::Invalid };
    let found = rows.iter().map(|row| (row.bug.name().to_owned(), row.seed()));
    Ok((verdict, found.collect()))
}

/// Searches for one bug in each range. The first range tries the seed `first` before its own.
fn one(
    bug: Bug,
    first: Option<u64>,
    seeds: u64,
    ranges: u64,
    jobs: usize,
    profile: &str,
    controls: &mut Controls,
) -> Result<Row, OurBug> {
    zoo::release(Some(bug));
    let draw =
        ToDraw { profile: bug.profile(profile).to_owned(), workload: None, bug: Some(bug.name().to_owned()) };
    let begun = Instant::now();
    let progress = Progress::begin();
    let next = AtomicU64::new(0);
    let row = Mutex::new((vec![None; ranges as usize], BTreeMap::new(), None, BTreeMap::new()));
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                loop {
                    let range = next.fetch_add(1, Ordering::Relaxed);
                    if range >= ranges {
                        return;
                    }
                    let mut others = BTreeMap::new();
                    let first = if range == 0 { first } else { None };
                    let found = search(bug, range, first, seeds, &draw, &mut others, &progress);
                    let mut row = row.lock().expect("no searcher panics while it adds up");
                    for (name, n) in others {
                        *row.3.entry(name).or_default() += n;
                    }
                    match found {
                        Ok(Some((n, by))) => {
                            row.0[range as usize] = Some(n);
                            *row.1.entry(by).or_default() += 1;
                        }
                        Ok(None) => {}
                        Err(why) => row.2 = Some(why),
                    }
                }
            });
        }
    });
    let (found, seen_by, our_bug, others) = row.into_inner().expect("no searcher panics while it adds up");
    let seconds = begun.elapsed().as_secs_f64();
    zoo::release(None);
    if let Some(why) = our_bug {
        return Err(why);
    }

    let control = ToDraw { bug: None, ..draw };
    let failed_controls = failing_seeds(&control, &found, bug, controls)?;
    Ok(Row { bug, found, seen_by, others, failed_controls, seconds })
}

/// Runs the seed that was found in each range, and returns the commands of those that fail.
fn failing_seeds(
    draw: &ToDraw,
    found: &[Option<u64>],
    bug: Bug,
    controls: &mut Controls,
) -> Result<Vec<String>, OurBug> {
    let mut commands = Vec::new();
    for seed in (0..).zip(found).filter_map(|(range, n)| n.map(|n| range * RANGE + n)) {
        let of_scenario = format!("plait chaos scenarios --seeds {seed}");
        let command = if bug.needs_scenarios() { of_scenario } else { draw.command(seed) };

        let has_failed = match controls.entry((command.clone(), bug.needs_twins())) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(new) => *new.insert(first_failure(draw, seed, bug)?.is_some()),
        };
        if has_failed {
            commands.push(command);
        }
    }
    Ok(commands)
}

/// Runs a seed as the search for `bug` does, and returns the name of the first check that fails.
fn first_failure(draw: &ToDraw, seed: u64, bug: Bug) -> Result<Option<String>, OurBug> {
    if bug.needs_scenarios() {
        let checked = plait_generate::check(&plait_generate::draw(seed), crate::scenarios::RUNS);
        return Ok(checked.failure.map(|failure| failure.kind));
    }

    let plan = &draw.plan(seed);
    let twins = bug.needs_twins();
    let report = run(plan, twins, None)?;
    if let Some(violation) = report.violations.first() {
        return Ok(Some(violation.invariant.clone()));
    }

    let differs = twins && run(plan, true, None)?.hash != report.hash;
    Ok(differs.then(|| "twin".to_owned()))
}

/// Counts the seeds of a range until one of the expected checks finds the bug, and returns that check.
fn search(
    bug: Bug,
    range: u64,
    first: Option<u64>,
    seeds: u64,
    draw: &ToDraw,
    others: &mut BTreeMap<String, u64>,
    progress: &Progress,
) -> Result<Option<(u64, String)>, OurBug> {
    let seeds = if bug.needs_scenarios() { seeds.saturating_mul(SCENARIOS_PER_SEED) } else { seeds };
    let rest = (1..=seeds).filter(|n| Some(*n) != first);
    for n in first.into_iter().chain(rest) {
        progress.now(format_args!("{}: seed {n} of at most {seeds} in range {}", bug.name(), range + 1));
        match first_failure(draw, range * RANGE + n, bug)? {
            Some(by) if bug.is_seen_by(&by) => return Ok(Some((n, by))),
            Some(by) => *others.entry(by).or_default() += 1,
            None => {}
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A bug of the simulated disk stands for a real one, which the control run still has.
    #[test]
    fn a_control_run_names_the_seed_that_fails() {
        let bug = Bug::World(zoo::WorldBug::NoSync);
        let sound = ToDraw { profile: "calm".to_owned(), workload: None, bug: None };
        assert_eq!(failing_seeds(&sound, &[None, Some(1)], bug, &mut Controls::new()).unwrap(), [""; 0]);

        let broken = ToDraw { bug: Some("NoSync".to_owned()), ..sound };
        assert_eq!(
            failing_seeds(&broken, &[None, Some(1)], bug, &mut Controls::new()).unwrap(),
            [broken.command(RANGE + 1)]
        );
    }
}
