//! `plait chaos hunt` runs many seeds on several threads. The threads share only a counter for the next seed.
//!
//! A hunt either stops at the first violation, or continues and lists all violations. At the end it prints
//! the verdict and the command to rerun the first failing seed. With `--coverage` it also prints how many
//! seeds covered each kind of fault and each coverage mark. A fault counts only if it had an effect. A long
//! hunt fails if its coverage is incomplete.

use crate::cli::ToDraw;
use crate::progress::Progress;
use crate::replay;
use plait_world::marks::{Mark, Site};
use plait_world::plan::{FaultKind, Plan, Point, RECOVERIES};
use plait_world::run::{OurBug, Report, Verdict, run};
use serde_json::json;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

pub struct Hunt {
    pub seeds: Range<u64>,
    pub what: ToDraw,
    pub jobs: usize,
    pub time: Option<Duration>,
    pub all: bool,
    pub save: Option<PathBuf>,
    /// Also show how often each fault had an effect and each coverage mark was reached.
    pub coverage: bool,
}

#[derive(Default)]
struct Sum {
    /// True if the profile is `recoveries`, which has faults and marks of its own to cover.
    of_recoveries: bool,
    seeds: u64,
    unknown: Vec<u64>,
    /// Valid runs with fewer transactions or faults than their profile promises, each with the reason.
    weak: Vec<(u64, String)>,
    failed: Vec<(u64, String, String)>,
    yes: u64,
    attempts: u64,
    no: u64,
    unknown_outcomes: u64,
    reads: u64,
    events: u64,
    with_fault: Vec<u64>,
    with_mark: Vec<u64>,
    with_path: Vec<u64>,
    at_point: [u64; Point::ALL.len()],
    deaths: u64,
    snapshots: u64,
    checkpoints: u64,
    torn_tails: u64,
    duplicates: u64,
    healed_max_ms: u64,
    /// `waits` counts the requests sent to a healthy pair of nodes. `longest_wait` is (longest wait in ms, seed
    /// of that run).
    waits: u64,
    longest_wait: (u64, u64),
    answers: u64,
    answers_excused: u64,
    our_bug: Option<OurBug>,
}

impl Sum {
    fn take(&mut self, report: &Report) {
        let c = &report.counts;
        self.seeds += 1;
        self.yes += c.yes;
        self.no += c.no;
        self.unknown_outcomes += c.unknown;
        self.attempts += report.attempts();
        self.reads += c.reads;
        self.events += c.events;
        self.deaths += c.deaths;
        self.snapshots += c.snapshots;
        self.checkpoints += c.checkpoints;
        self.torn_tails += c.torn_tails;
        self.duplicates += c.duplicates_answered;
        self.answers += c.answers;
        self.answers_excused += c.answers_excused;
        self.waits += c.waits_judged;
        self.longest_wait = self.longest_wait.max((c.longest_wait_ms, report.seed));
        self.healed_max_ms = self.healed_max_ms.max(c.healed_after_ms);
        if let (Some(why), Verdict::Valid) = (&report.weakness, report.verdict) {
            self.weak.push((report.seed, why.clone()));
        }
        self.with_fault.resize(FaultKind::NAMES.len(), 0);
        for (sum, effect) in self.with_fault.iter_mut().zip(&report.faults_in_effect) {
            *sum += u64::from(*effect > 0);
        }
        for (sum, struck) in self.at_point.iter_mut().zip(report.at_point) {
            *sum += u64::from(struck);
        }
        self.with_mark.resize(Mark::ALL.len(), 0);
        for (sum, mark) in self.with_mark.iter_mut().zip(Mark::ALL) {
            *sum += u64::from(report.marks.has(*mark));
        }
        self.with_path.resize(Site::ALL.len(), 0);
        for (sum, site) in self.with_path.iter_mut().zip(Site::ALL) {
            *sum += u64::from(report.rare_paths.contains(&site.name()));
        }
        match report.verdict {
            Verdict::Valid => {}
            Verdict::Unknown => self.unknown.push(report.seed),
            Verdict::Invalid => {
                let violation = report.violations.first().expect("an invalid run has a violation");
                self.failed.push((report.seed, violation.invariant.clone(), violation.to_string()));
            }
        }
    }
}

/// Minimum number of seeds at which a hunt with the standard profile requires full coverage. Each kind of
/// fault must then have an effect in at least [`EFFECT_PERCENT_MIN`] percent of the seeds, and each coverage
/// mark must be reached.
const FULL_SEEDS: u64 = 1000;
/// The same for the profile `recoveries`.
const FULL_RECOVERY_SEEDS: u64 = 200;
const EFFECT_PERCENT_MIN: u64 = 5;

impl Sum {
    /// Kinds of fault that had an effect in too few seeds.
    fn seldom(&self) -> Vec<&'static str> {
        let names = FaultKind::NAMES.iter().zip(&self.with_fault);
        let names = names.filter(|(name, _)| self.covers_fault(name));
        names.filter(|(_, n)| **n * 100 < self.seeds * EFFECT_PERCENT_MIN).map(|(name, _)| *name).collect()
    }

    /// Each rare path, with the number of seeds that took it.
    fn paths(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Site::ALL.iter().zip(&self.with_path).map(|(site, seeds)| (site.name(), *seeds))
    }

    /// Coverage marks and rare paths that were never reached.
    fn unreached(&self) -> Vec<&'static str> {
        let marks = Mark::ALL.iter().zip(Mark::NAMES).zip(&self.with_mark);
        let paths = self.paths().filter(|(_, seeds)| *seeds == 0 && !self.of_recoveries);
        marks
            .filter(|((mark, _), n)| **n == 0 && self.covers_mark(mark))
            .map(|((_, name), _)| *name)
            .chain(paths.map(|(name, _)| name))
            .collect()
    }

    /// Returns whether an excuse was in force for a third of the answers, or more.
    fn excuses_too_much(&self) -> bool {
        self.answers > 0 && self.answers_excused * 3 >= self.answers
    }

    fn excused_percent(&self) -> f64 {
        self.answers_excused as f64 * 100.0 / self.answers.max(1) as f64
    }

    fn covers_fault(&self, name: &str) -> bool {
        !FaultKind::SHORTAGES.contains(&name)
            && FaultKind::OF_RECOVERIES.contains(&name) == self.of_recoveries
    }

    fn covers_mark(&self, mark: &Mark) -> bool {
        Mark::OF_RECOVERIES.contains(mark) == self.of_recoveries
    }
}

/// Largest number of failing seeds that are printed.
const SHOWN_MAX: usize = 20;

pub fn hunt(hunt: &Hunt, as_json: bool) -> Result<Verdict, OurBug> {
    let begun = Instant::now();
    let next = AtomicU64::new(hunt.seeds.start);
    let stop = AtomicBool::new(false);
    let sum = Mutex::new(Sum { of_recoveries: hunt.what.profile == RECOVERIES, ..Sum::default() });
    let (progress, all) = (Progress::begin(), hunt.seeds.end - hunt.seeds.start);
    std::thread::scope(|scope| {
        for _ in 0..hunt.jobs.max(1) {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= hunt.seeds.end || hunt.time.is_some_and(|t| begun.elapsed() > t) {
                        return;
                    }
                    let plan = hunt.what.plan(seed);
                    let result = run(&plan, false, None);
                    let mut sum = sum.lock().expect("no hunter panics while it adds up");
                    match result {
                        Ok(report) => {
                            sum.take(&report);
                            progress.now(format_args!(
                                "{} of {all} seeds, {} failed",
                                sum.seeds,
                                sum.failed.len()
                            ));
                            if report.verdict == Verdict::Invalid {
                                stop.store(!hunt.all, Ordering::Relaxed);
                                if !as_json && sum.failed.len() <= SHOWN_MAX {
                                    println!("{}", crate::cli::line(&report));
                                }
                                if let Some(dir) = &hunt.save {
                                    let file = dir.join(format!("{seed:06}.json"));
                                    let plan = Plan { commit: replay::commit(), ..plan };
                                    if let Err(fail) = replay::save(&plan, &file, "--save") {
                                        eprintln!(
                                            "plait-chaos: the plan of seed {seed} was not saved: {fail}"
                                        );
                                    }
                                }
                            }
                        }
                        Err(why) => {
                            stop.store(true, Ordering::Relaxed);
                            sum.our_bug.get_or_insert(why);
                        }
                    }
                }
            });
        }
    });
    drop(progress);
    let took = begun.elapsed();
    let mut sum = sum.into_inner().expect("no hunter panics while it adds up");
    if let Some(why) = sum.our_bug.take() {
        return Err(why);
    }
    let full = match hunt.what.profile.as_str() {
        "swarm-std" => sum.seeds >= FULL_SEEDS,
        RECOVERIES => sum.seeds >= FULL_RECOVERY_SEEDS,
        _ => false,
    } && hunt.what.workload.is_none();
    let thin = full && !(sum.seldom().is_empty() && sum.unreached().is_empty() && !sum.excuses_too_much());
    let verdict = match () {
        // A long hunt fails if it missed a coverage mark or a fault, because that case remains untested.
        _ if !sum.failed.is_empty() || thin => Verdict::Invalid,
        _ if sum.seeds == 0 || sum.unknown.len() as u64 * 2 > sum.seeds => Verdict::Unknown,
        _ => Verdict::Valid,
    };
    show(hunt, &sum, took, (verdict, thin), as_json);
    Ok(verdict)
}

fn show(hunt: &Hunt, sum: &Sum, took: Duration, (verdict, thin): (Verdict, bool), as_json: bool) {
    let seconds = took.as_secs_f64().max(1e-9);
    let per_hour = (sum.seeds as f64 / seconds * 3600.0) as u64;
    let cpu = cpu_seconds();
    if as_json {
        let faults: serde_json::Map<String, serde_json::Value> =
            FaultKind::NAMES.iter().zip(&sum.with_fault).map(|(n, k)| ((*n).to_owned(), json!(k))).collect();
        let failed: Vec<_> = sum
            .failed
            .iter()
            .map(|(seed, invariant, what)| json!({ "seed": seed, "invariant": invariant, "what": what, "replay": hunt.what.command(*seed) }))
            .collect();
        let points: serde_json::Map<String, serde_json::Value> =
            Point::NAMES.iter().zip(sum.at_point).map(|(n, k)| ((*n).to_owned(), json!(k))).collect();
        let marks: serde_json::Map<String, serde_json::Value> =
            Mark::NAMES.iter().zip(&sum.with_mark).map(|(n, k)| ((*n).to_owned(), json!(k))).collect();
        let paths: serde_json::Map<String, serde_json::Value> = sum
            .paths()
            .chain(plait_base::rare::RETIRED.map(|name| (name, 0)))
            .map(|(name, seeds)| (name.to_owned(), json!(seeds)))
            .collect();
        let value = json!({
            "schema": "plait.hunt/1", "profile": hunt.what.profile, "bug": hunt.what.bug, "verdict": verdict.word(),
            "seeds": sum.seeds, "failed": failed, "unknown": sum.unknown, "below_profile": sum.weak.len(),
            "yes": sum.yes, "no": sum.no, "unknown_outcomes": sum.unknown_outcomes, "reads": sum.reads,
            "seeds_with_fault_in_effect": faults, "faults_too_seldom": sum.seldom(), "seeds_with_rare_path": paths,
            "struck_at_point": points, "seeds_with_mark": marks, "marks_unreached": sum.unreached(), "seconds": seconds, "seeds_per_hour": per_hour,
            "answers": sum.answers, "answers_excused": sum.answers_excused, "excused_percent": sum.excused_percent(),
            "waits_judged": sum.waits, "longest_wait_ms": sum.longest_wait.0, "longest_wait_seed": sum.longest_wait.1, "cpu_seconds": cpu, "healed_max_ms": sum.healed_max_ms,
        });
        return println!("{}", serde_json::to_string_pretty(&value).expect("JSON prints"));
    }
    if hunt.coverage {
        println!("{per_hour} seeds an hour; {} were less busy than their profile requires", sum.weak.len());
        coverage(sum, cpu);
    }
    for (seed, why) in sum.weak.iter().take(SHOWN_MAX).filter(|_| hunt.coverage) {
        println!("  too little happened: seed {seed}, {why}");
    }
    let (seldom, unreached) = (sum.seldom(), sum.unreached());
    if thin {
        println!(
            "These happened never or too rarely for a hunt of this length, so it proves nothing about them:"
        );
        let seldom: Vec<String> = seldom.iter().map(|name| FaultKind::label(name)).collect();
        let seldom: Vec<&str> = seldom.iter().map(String::as_str).collect();
        println!("  faults in effect in less than {EFFECT_PERCENT_MIN} % of the seeds: {}", listed(&seldom));
        println!("  marks never reached: {}", listed(&unreached));
        if sum.excuses_too_much() {
            let percent = 100.0 - sum.excused_percent();
            println!(
                "  answers with no excuse in force: {percent:.1} %, and more than two thirds are required"
            );
        }
    }
    if !sum.unknown.is_empty() {
        let seeds: Vec<String> = sum.unknown.iter().take(SHOWN_MAX).map(u64::to_string).collect();
        println!("too little happened in {} seeds, among them {}", sum.unknown.len(), seeds.join(" "));
    }
    println!("{}: {} seeds in {seconds:.1} s, {} failed", verdict.word(), sum.seeds, sum.failed.len());
    if let Some((seed, invariant, _)) = sum.failed.iter().min() {
        println!("  the first is seed {seed}, which breaks `{invariant}`");
        println!("  replay: {}", hunt.what.command(*seed));
        println!("  make it small: {}", hunt.what.command(*seed).replace("chaos run", "chaos shrink"));
    }
}

fn listed(names: &[&str]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

/// Prints per-seed averages, and how many seeds covered each kind of fault and each coverage mark.
fn coverage(sum: &Sum, cpu: f64) {
    let seeds = sum.seeds.max(1);
    let each = |n: u64| n as f64 / seeds as f64;
    println!(
        "  {:.0} transactions a seed attempted, {:.0} % acknowledged, {:.1} % unknown; {:.0} reads; {:.0} committed a CPU second; {:.0} events a seed",
        each(sum.attempts),
        sum.yes as f64 * 100.0 / sum.attempts.max(1) as f64,
        sum.unknown_outcomes as f64 * 100.0 / sum.attempts.max(1) as f64,
        each(sum.reads),
        sum.yes as f64 / cpu.max(1e-9),
        each(sum.events),
    );
    println!(
        "  a seed has {:.1} deaths, {:.1} checkpoints, {:.2} snapshots, {:.2} torn tails, {:.2} duplicates; healing took at most {} ms; of {:.0} requests to two sound nodes the slowest took {} ms (seed {})",
        each(sum.deaths),
        each(sum.checkpoints),
        each(sum.snapshots),
        each(sum.torn_tails),
        each(sum.duplicates),
        sum.healed_max_ms,
        each(sum.waits),
        sum.longest_wait.0,
        sum.longest_wait.1
    );
    if sum.answers > 0 {
        let percent = sum.excused_percent();
        println!(
            "  an excuse was in force for {percent:.1} % of the {} answers that models checked",
            sum.answers
        );
    }
    println!("  fault in effect      seeds       %");
    let (seldom, unreached) = (sum.seldom(), sum.unreached());
    for (name, n) in FaultKind::NAMES.iter().zip(&sum.with_fault) {
        let few = if seldom.contains(name) { "  too seldom" } else { "" };
        println!("  {:<18} {n:>7} {:>7.1}{few}", FaultKind::label(name), each(*n) * 100.0);
    }
    println!("  struck at point      times");
    for (name, n) in Point::NAMES.iter().zip(sum.at_point) {
        println!("  {name:<18} {n:>7}");
    }

    let print_reached = |(name, seeds): (&str, u64)| {
        let never = if unreached.contains(&name) { "  never" } else { "" };
        println!("  {name:<49} {seeds:>7} {:>7.1}{never}", each(seeds) * 100.0);
    };
    println!("  mark reached                                        seeds       %");
    Mark::NAMES.iter().copied().zip(sum.with_mark.iter().copied()).for_each(print_reached);
    println!("  rare path taken                                     seeds       %");
    sum.paths().for_each(print_reached);
}

/// CPU time of this process so far.
fn cpu_seconds() -> f64 {
    let (user, system) = plait_system::clock::process_cpu();
    (user + system).as_secs_f64()
}
