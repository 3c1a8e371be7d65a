//! The command line of `plait-chaos`, which `plait chaos` starts.
//!
//! Exit codes: 0 valid, 1 invalid, 2 wrong command line, 3 unknown, 70 a defect of the simulator; for `live` also 4
//! timed out, 5 the machine lacks something.

mod list;
pub(crate) mod show;

use crate::hunt::{self, Hunt};
use crate::{bank, explain, live, replay, shrink, twin, zoo_seeds, zoo_table};
use clap::{Args, Parser, Subcommand};
use plait_control::text::counted;
use plait_load::span;
use plait_play::replay::run;
use plait_world::plan::{self, Plan};
use plait_world::run::{Report, Verdict};
use plait_world::world::story::Level;
use plait_world::zoo::{self, Bug};
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Runs deterministic simulations with fault injection, checks histories, and breaks real clusters.
#[derive(Parser)]
#[command(name = "plait-chaos", version, max_term_width = 100)]
struct Cli {
    /// Print the result as one JSON document.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    verb: Verb,
}

const DEFAULT_PROFILE: &str = "swarm-std";

#[derive(Args, Clone)]
struct What {
    /// Set of rules for choosing faults, clients and limits.
    #[arg(long, default_value = DEFAULT_PROFILE)]
    profile: String,
    /// Run only this workload (with the audit).
    #[arg(long)]
    workload: Option<String>,
    /// Plant this bug (see `list`).
    #[arg(long)]
    bug: Option<String>,
}

#[derive(Args)]
#[command(group = clap::ArgGroup::new("of").args(["file", "plan", "seed", "zoo"]).required(true))]
struct Shrink {
    /// A plan file (`plait.plan/1`).
    file: Option<PathBuf>,
    /// A plan file, like FILE.
    #[arg(long)]
    plan: Option<PathBuf>,
    #[arg(long)]
    seed: Option<u64>,
    /// Shrink the first seed that shows each planted bug (or only `--bug`), and print a table.
    #[arg(long)]
    zoo: bool,
    #[command(flatten)]
    what: What,
    /// File for the small plan; with `--zoo`, a directory.
    #[arg(long)]
    out: Option<PathBuf>,
    /// Stop after this number of runs.
    #[arg(long, default_value_t = 50_000)]
    runs: u32,
    /// Stop after this long, as in `60s`, `5m`.
    #[arg(long = "for", value_parser = span, default_value = "60s")]
    time: Duration,
    /// With `--zoo`: give up on a bug after this number of seeds.
    #[arg(long, default_value_t = 2000)]
    seeds: u64,
}

#[derive(Args)]
struct Zoo {
    /// Only these bugs, as in `A,B`.
    #[arg(long)]
    bug: Option<String>,
    /// Give up on a bug after this number of seeds in each range.
    #[arg(long, default_value_t = 500)]
    seeds: u64,
    /// Number of separate ranges of seeds; the table shows their median.
    #[arg(long, default_value_t = 5)]
    ranges: u64,
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    #[arg(long, default_value = DEFAULT_PROFILE)]
    profile: String,
    /// Write the seed that finds each bug into this file; those in it are tried first.
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// Plant the bugs of such a file, and search only if a recorded seed misses its bug.
    #[arg(long, value_name = "FILE", conflicts_with = "record")]
    replay: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Verb {
    /// Run one seed, or one plan, and check it.
    Run {
        #[arg(long, required_unless_present = "plan", conflicts_with = "plan")]
        seed: Option<u64>,
        /// A plan file (`plait.plan/1`).
        #[arg(long)]
        plan: Option<PathBuf>,
        #[command(flatten)]
        what: What,
        /// Print the story of a valid run too.
        #[arg(long)]
        story: bool,
        /// Show every input and output of the nodes.
        #[arg(long, conflicts_with = "story")]
        events: bool,
        /// Print the plan as JSON and run nothing.
        #[arg(long)]
        print_plan: bool,
    },
    /// Serve the playground. `plait play` runs this.
    #[command(hide = true)]
    Play(plait_cli::verb::play::Args),
    /// Run scenarios. `plait test` runs this.
    #[command(hide = true)]
    Test(Box<plait_cli::verb::test::Args>),
    /// Run a plan again, or all plans of a directory that `hunt --save` wrote.
    Replay {
        path: PathBuf,
        /// Print the story of a valid run too.
        #[arg(long)]
        story: bool,
        /// Show every input and output of the nodes.
        #[arg(long, conflicts_with = "story")]
        events: bool,
    },
    /// Run many seeds until one fails.
    Hunt {
        /// Range of seeds, as in `1..20000`; the end is not included.
        #[arg(long, value_parser = seeds)]
        seeds: Range<u64>,
        #[command(flatten)]
        what: What,
        #[arg(long, default_value_t = 2)]
        jobs: usize,
        /// Stop after this long, as in `90s`, `5m`, `1h`.
        #[arg(long = "for", value_parser = span)]
        time: Option<Duration>,
        /// Continue after a failure.
        #[arg(long)]
        all: bool,
        /// Directory for the plans of failing seeds.
        #[arg(long)]
        save: Option<PathBuf>,
        /// Also show how often each fault had an effect and each mark was reached.
        #[arg(long)]
        coverage: bool,
    },
    /// Draw SQL scenarios from seeds, and check that their runs equal serial ones.
    Scenarios(crate::scenarios::Args),
    /// Run the scenarios of the standard input, and print their answers. `tests/differential` runs this.
    #[command(hide = true)]
    Orders {
        /// Plant this bug of the nodes (see `list`).
        #[arg(long)]
        bug: Option<String>,
    },
    /// Run each seed in two processes, and compare all outputs of the nodes.
    Twin {
        #[arg(long, value_parser = seeds)]
        seeds: Range<u64>,
        #[command(flatten)]
        what: What,
        /// Other build of this program for the second process, as in target/debug/plait-chaos.
        #[arg(long)]
        with: Option<PathBuf>,
        /// Task of a child process.
        #[arg(long, hide = true)]
        child: Option<twin::Child>,
    },
    /// Mutation testing: plant each known bug, and count the seeds until a check finds it.
    Zoo(Zoo),
    /// Make a failing plan small: remove everything that the failure does not need.
    Shrink(Shrink),
    /// Run the plans of a directory that failed once and must not fail again.
    #[command(name = "regress")]
    Bank { dir: PathBuf },
    /// Draw a run as one HTML file: a plan, a seed, a history, or the directory of a `live` run.
    Report {
        /// A plan file, a history as `check` reads it, a directory that `live` wrote, or the data of a report.
        #[arg(required_unless_present = "seed", conflicts_with = "seed")]
        path: Option<PathBuf>,
        #[arg(long)]
        seed: Option<u64>,
        #[command(flatten)]
        what: What,
        /// For a history: the consistency model. `--workload` names its kind of operations [default: detected].
        #[arg(long)]
        model: Option<String>,
        /// Name of the file [default: `report.html`, beside the plan or in the directory].
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Check a history from any program. Exit code 0 valid, 1 invalid, 2 not a history, 3 unknown.
    Check(crate::check::Check),
    /// List profiles, workloads, faults, points, invariants and planted bugs.
    List,
    /// Run workloads and faults on real processes: a cluster that `plait up` started, or any MySQL servers.
    Live(Box<live::LiveArgs>),
}

pub fn seeds(text: &str) -> Result<Range<u64>, String> {
    let range = match text.split_once("..") {
        Some((from, to)) => from.parse().ok().zip(to.parse().ok()).map(|(from, to)| from..to),
        None => text.parse().ok().map(|n: u64| n..n + 1),
    };
    range
        .filter(|r| r.start < r.end)
        .ok_or_else(|| "write a range like 1..20000 (the end is not included)".to_owned())
}

/// A wrong command line. The exit code is 2.
pub struct Usage(pub String);

type Answer = Result<ExitCode, Usage>;

const OUR_BUG: u8 = 70;

pub fn main() -> ExitCode {
    let cli = Cli::try_parse().unwrap_or_else(|error| {
        if error.use_stderr() && std::env::args_os().any(|word| word == "--json") {
            print_usage_as_json(
                error.to_string().lines().next().unwrap_or_default().trim_start_matches("error: "),
            );
        }
        error.exit()
    });
    let json = cli.json;
    let answer = match cli.verb {
        Verb::Run { seed, plan, what, story, events, print_plan } => {
            let again = again(seed, plan.as_deref(), &what);
            the_plan(seed, plan, &what)
                .and_then(|plan| run_one(&plan, &again, level(story, events), print_plan, json))
        }
        Verb::Replay { path, story, events } if path.is_dir() => match level(story, events) {
            Some(_) => Err(Usage("--story works for one plan: name a file of that directory".to_owned())),
            None => replay::directory(&path, json).map(code),
        },
        Verb::Replay { path, story, events } => {
            let again = replay::command(&path);
            plan_file(&path, None).and_then(|plan| run_one(&plan, &again, level(story, events), false, json))
        }
        Verb::Hunt { seeds, what, jobs, time, all, save, coverage } => check(&what).map(|_| {
            let hunt = Hunt { seeds, what: to_draw(&what), jobs, time, all, save, coverage };
            code(hunt::hunt(&hunt, json))
        }),
        Verb::Twin { seeds, what, with, child } => check(&what).map(|_| {
            let draw = to_draw(&what);
            match child {
                Some(child) => code(twin::child(child, seeds, &draw)),
                None => code(twin::twin(seeds, &draw, with.as_deref(), json)),
            }
        }),
        Verb::Scenarios(args) => crate::scenarios::scenarios(&args, json).map(|verdict| code(Ok(verdict))),
        Verb::Orders { bug } => crate::orders::orders(bug.as_deref()),
        Verb::Zoo(args) => zoo_verb(args, json),
        Verb::Shrink(args) => shrink_verb(args, json),
        Verb::Bank { dir } => bank::bank(&dir, json).map(ExitCode::from),
        Verb::Report { path, seed, what, model, out } => report_verb(path, seed, &what, model, out, json),
        Verb::Check(ask) => crate::check::check(&ask).map(ExitCode::from),
        Verb::List => {
            list::list(json);
            Ok(ExitCode::SUCCESS)
        }
        Verb::Play(args) => Ok(crate::play::play(&args, json)),
        Verb::Test(args) => Ok(crate::test::test(&args, json)),
        Verb::Live(args) => Ok(live::live(*args, json)),
    };
    answer.unwrap_or_else(|Usage(why)| {
        if json {
            print_usage_as_json(&why);
        }
        eprintln!("plait-chaos: {why}");
        ExitCode::from(2)
    })
}

/// Prints a failure, and returns its exit code.
pub(crate) fn refuse(fail: &plait_control::fail::Fail, json: bool) -> ExitCode {
    if json {
        println!("{}", fail.json());
    }
    eprintln!("plait-chaos: {fail}");
    ExitCode::from(fail.code as u8)
}

fn print_usage_as_json(why: &str) {
    println!(
        "{}",
        plait_control::fail::Fail::usage("the command can't be run", why).next("plait chaos --help").json()
    );
}

fn code(result: Result<Verdict, plait_world::run::OurBug>) -> ExitCode {
    match result {
        Ok(verdict) => ExitCode::from(verdict.exit_code()),
        Err(plait_world::run::OurBug(why)) => {
            eprintln!("plait-chaos: a defect of the simulator itself, not of the nodes: {why}");
            eprintln!("The run has no verdict. Please report this line together with the command.");
            ExitCode::from(OUR_BUG)
        }
    }
}

/// Settings for choosing plans from seeds.
#[derive(Debug, Clone)]
pub struct ToDraw {
    pub profile: String,
    pub workload: Option<String>,
    pub bug: Option<String>,
}

/// Longest pause between two statements if only one workload runs.
const THINK_US_MAX: u64 = 12_000;

impl ToDraw {
    pub fn plan(&self, seed: u64) -> Plan {
        let draw = if self.workload.is_some() { plan::draw_plain } else { plan::draw };
        let mut plan = draw(seed, &self.profile).expect("the profile was checked");
        if let Some(kind) = &self.workload {
            let all: u32 = plan.loads.iter().filter(|l| l.kind != "audit").map(|l| l.clients).sum();
            let mut first = plan.loads[0].clone();
            first.kind = kind.clone();
            first.clients = all;
            // Limit the pauses: long pauses are meant only for the `locks` workload.
            first.think_us = first.think_us.min(THINK_US_MAX);
            first.isolation = None;
            plan.loads.retain(|l| l.kind == "audit");
            if kind != "audit" {
                plan.loads.insert(0, first);
            }
        }
        plan.bug = self.bug.clone();
        plan
    }

    /// Returns the command line that reruns `seed` with these settings.
    pub fn command(&self, seed: u64) -> String {
        let mut command = format!("plait chaos run --seed {seed}");
        if self.profile != DEFAULT_PROFILE {
            command += &format!(" --profile {}", self.profile);
        }
        for (flag, value) in [("--workload", &self.workload), ("--bug", &self.bug)] {
            if let Some(value) = value {
                command += &format!(" {flag} {value}");
            }
        }
        command
    }
}

fn to_draw(what: &What) -> ToDraw {
    let bug = what.bug.as_deref().and_then(Bug::parse).map(|b| b.name().to_owned());
    ToDraw { profile: what.profile.clone(), workload: what.workload.clone(), bug }
}

/// Validates the names given on the command line, and enables the requested planted bug.
fn check(what: &What) -> Result<Option<Bug>, Usage> {
    if !plan::PROFILES.contains(&what.profile.as_str()) {
        return Err(unknown("profile", &what.profile, &plan::PROFILES));
    }
    if let Some(kind) = &what.workload
        && !plait_world::workload::names().contains(&kind.as_str())
    {
        return Err(unknown("workload", kind, &plait_world::workload::names()));
    }
    let bug = what.bug.as_deref().map(find_bug).transpose()?;
    zoo::release(bug);
    Ok(bug)
}

pub fn find_bug(name: &str) -> Result<Bug, Usage> {
    let bug = Bug::parse(name).ok_or_else(|| {
        let names: Vec<&str> = Bug::all().into_iter().map(Bug::name).collect();
        unknown("bug", name, &names)
    })?;
    if !bug.built() {
        return Err(Usage(format!(
            "this build has no planted bugs of {}. Every build has {}; for the others: cargo build --profile test \
             --features zoo",
            bug.room(),
            always_built().join(", ")
        )));
    }
    Ok(bug)
}

/// Names of the planted bugs that this build has.
fn always_built() -> Vec<&'static str> {
    Bug::all().into_iter().filter(|bug| bug.built()).map(Bug::name).collect()
}

pub fn unknown(what: &str, got: &str, known: &[&str]) -> Usage {
    let near = known.iter().min_by_key(|k| strsim::levenshtein(&got.to_lowercase(), &k.to_lowercase()));
    let hint = near.map_or(String::new(), |near| format!("; did you mean '{near}'?"));
    Usage(format!("there is no {what} '{got}'{hint} Known are: {}", known.join(", ")))
}

fn the_plan(seed: Option<u64>, file: Option<PathBuf>, what: &What) -> Result<Plan, Usage> {
    match (seed, file) {
        (_, Some(file)) => {
            if what.workload.is_some() || what.profile != DEFAULT_PROFILE {
                eprintln!(
                    "! --profile and --workload apply only to a seed; edit the plan's `loads` and `faults` instead"
                );
            }
            plan_file(&file, what.bug.as_deref())
        }
        (Some(seed), None) => {
            check(what)?;
            Ok(to_draw(what).plan(seed))
        }
        (None, None) => unreachable!("the parser asks for one of the two"),
    }
}

/// The command that repeats the same plan.
fn again(seed: Option<u64>, file: Option<&std::path::Path>, what: &What) -> String {
    match file {
        Some(file) => match &what.bug {
            Some(bug) => format!("plait chaos run --plan {} --bug {bug}", file.display()),
            None => replay::command(file),
        },
        None => to_draw(what).command(seed.unwrap_or_default()),
    }
}

/// Reads a plan file, and enables the planted bug `bug`, or else the one that the plan names.
fn plan_file(file: &std::path::Path, bug: Option<&str>) -> Result<Plan, Usage> {
    let mut plan = read_plan(file)?;
    replay::warn(&plan, file);

    let bug = bug.or(plan.bug.as_deref()).map(find_bug).transpose()?;
    plan.bug = bug.map(|bug| bug.name().to_owned());
    zoo::release(bug);
    Ok(plan)
}

fn level(story: bool, events: bool) -> Option<Level> {
    match (story, events) {
        (_, true) => Some(Level::Events),
        (true, _) => Some(Level::Story),
        _ => None,
    }
}

pub fn read_plan(file: &std::path::Path) -> Result<Plan, Usage> {
    let bytes = std::fs::read(file).map_err(|why| {
        Usage(format!(
            "{}: {why}; name a file that `run --print-plan` or `hunt --save` wrote",
            file.display()
        ))
    })?;
    let text =
        plait_control::text::decode(&bytes).map_err(|why| Usage(format!("{}: {why}", file.display())))?;

    let plan = Plan::parse(&text).map_err(|why| Usage(format!("{}: {why}", file.display())))?;
    Plan::warnings(&text).iter().for_each(|warning| eprintln!("! {}: {warning}", file.display()));
    let warnings = plait_play::replay::check(&plan, &file.to_string_lossy(), &text).map_err(Usage)?;
    warnings.iter().for_each(|warning| eprintln!("! {warning}"));
    Ok(plan)
}

fn run_one(plan: &Plan, again: &str, level: Option<Level>, print_plan: bool, json: bool) -> Answer {
    if print_plan {
        println!("{}", plan.json());
        return Ok(ExitCode::SUCCESS);
    }
    let result = run(plan, true, level).and_then(|report| {
        // The JSON of a failed run has its events, so it runs again to record them.
        let told = json && report.verdict == Verdict::Invalid && level.is_none();
        if told {
            run(plan, true, Some(Level::Story)).map(|again| (report, again.story))
        } else {
            Ok((report, Vec::new()))
        }
    });
    Ok(code(result.map(|(mut report, told)| {
        if level.is_none() {
            report.story = told;
        }
        show::report(plan, &report, again, level, json);
        report.verdict
    })))
}

fn report_verb(
    path: Option<PathBuf>,
    seed: Option<u64>,
    what: &What,
    model: Option<String>,
    out: Option<PathBuf>,
    json: bool,
) -> Answer {
    let beside = match &path {
        Some(dir) if dir.is_dir() => dir.join("report.html"),
        Some(file) => file.with_extension("html"),
        None => "report.html".into(),
    };
    if out.is_none()
        && let Err(fail) = plait_trial::outputs::need_free(&beside, plait_report::is_page, "--out")
    {
        return Ok(refuse(&fail, json));
    }

    if let Some(dir) = path.as_deref().filter(|path| path.is_dir()) {
        let data = plait_report::of_directory(dir).map_err(Usage)?;
        write_report(&data, &out.unwrap_or(beside), json)?;
        return Ok(ExitCode::SUCCESS);
    }
    let command = again(seed, path.as_deref(), what);
    if let Some(file) = path.as_deref().filter(|file| file.is_file()) {
        let bytes = crate::check::read(file)?;
        if let Ok(data) = serde_json::from_slice::<serde_json::Value>(&bytes)
            && data["schema"] == "plait.report/1"
        {
            write_report(&data, &out.unwrap_or(beside), json)?;
            return Ok(ExitCode::SUCCESS);
        }
        if explain::is_history(&bytes) {
            let data = explain::of_history(file, &bytes, what.workload.as_deref(), model.as_deref())?;
            write_report(&data, &out.unwrap_or(beside), json)?;
            return Ok(ExitCode::from(data["exit_code"].as_u64().unwrap_or_default() as u8));
        }
    }
    let plan = the_plan(seed, path, what)?;
    let report = match plait_play::replay::run_watched(&plan) {
        Ok(report) => report,
        Err(why) => return Ok(code(Err(why))),
    };
    write_report(&explain::of_run(&plan, &report, &command), &out.unwrap_or(beside), json)?;
    Ok(code(Ok(report.verdict)))
}

/// Writes the report and prints its name.
pub fn write_report(data: &serde_json::Value, to: &std::path::Path, json: bool) -> Result<(), Usage> {
    std::fs::write(to, plait_report::page(data)).map_err(|why| Usage(format!("{}: {why}", to.display())))?;
    if json {
        println!("{}", serde_json::json!({ "schema": "plait.drawn/1", "report": to.to_string_lossy() }));
    } else {
        println!("report: {}", to.display());
    }
    Ok(())
}

fn shrink_verb(args: Shrink, json: bool) -> Answer {
    let Shrink { file, plan, seed, zoo, what, out, runs, time, seeds } = args;
    let budget = shrink::Budget { runs_max: runs, time_max: time };
    if zoo {
        let mut bugs = the_zoo(what.bug.as_deref(), &what.profile)?;
        for bug in bugs.extract_if(.., |bug| bug.needs_scenarios()) {
            eprintln!(
                "no plan shows {0}; for that: plait chaos scenarios --seeds 1..1501 --bug {0}",
                bug.name()
            );
        }
        let table = shrink::table::table(&bugs, seeds, budget, &what.profile, out.as_deref(), json);
        return Ok(code(table));
    }
    let plan = the_plan(seed, plan.or(file), &what)?;
    if plan.play.is_some() {
        return Err(Usage("a plan from the playground is not shrunk, because its actions depend on each other; open it there, and go back".to_owned()));
    }
    Ok(code(shrink::verb(plan, budget, out.as_deref(), json)))
}

/// Finds bugs by their names (`A,B`). `None`: all bugs that this build has.
fn the_zoo(names: Option<&str>, profile: &str) -> Result<Vec<Bug>, Usage> {
    if !plan::PROFILES.contains(&profile) {
        return Err(unknown("profile", profile, &plan::PROFILES));
    }
    if !cfg!(feature = "zoo") {
        eprintln!(
            "plait-chaos: this build has only the bugs of the world itself; build with `--features zoo` for the rest"
        );
    }
    match names {
        Some(names) => names.split(',').map(find_bug).collect(),
        None => Ok(Bug::all().into_iter().filter(|b| b.built()).collect()),
    }
}

fn zoo_verb(args: Zoo, json: bool) -> Answer {
    let Zoo { mut bug, seeds, ranges, jobs, profile, record, replay } = args;
    let recorded = match (&replay, &record) {
        (Some(file), _) => Some(zoo_seeds::read(file)?),
        (_, Some(file)) => Some(zoo_seeds::read_or_empty(file)?),
        _ => None,
    };
    if bug.is_none() && replay.is_some() {
        let names: Vec<&str> = recorded.iter().flatten().map(|(name, _)| name.as_str()).collect();
        bug = Some(names.join(","));
    }

    let bugs = the_zoo(bug.as_deref(), &profile)?;
    let result = zoo_table::table(&bugs, recorded.as_ref(), seeds, ranges, jobs, &profile, json);

    if let (Some(file), Ok((_, found))) = (&record, &result) {
        zoo_seeds::update(file, found.clone())?;
    }
    Ok(code(result.map(|(verdict, _)| verdict)))
}

/// Describes a run in one line.
pub fn line(report: &Report) -> String {
    let c = &report.counts;
    let mut line = format!(
        "seed {}: {} ({} acknowledged, {} refused, {} unknown, {}; {} in effect, {})",
        report.seed,
        report.verdict.word(),
        c.yes,
        c.no,
        c.unknown,
        counted(c.reads, "read"),
        counted(report.effects().into(), "fault"),
        counted(c.terms, "term")
    );
    if let Some(violation) = report.violations.first() {
        line += &format!("\n  {violation}");
    }
    if let Some(why) = &report.why {
        line += &format!("\n  {why}");
    }
    line
}
