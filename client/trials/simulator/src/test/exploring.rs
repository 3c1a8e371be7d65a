//! Explores one scenario, saves its finding, and words its verdict.

use super::files;
use super::results::FileResult;
use crate::progress::Progress;
use plait_cli::say::wrap;
use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Res};
use plait_control::text::{count, counted, quoted};
use plait_explore::{
    Bounds, Cause, Exploration, FaultKind, Finding, Limits, Observer, SearchVerdict, Sessions,
};
use plait_play::scenario::Simulator;
use plait_scenario::{Scenario, Service};
use plait_world::zoo::Bug;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const USUAL_TIME: Duration = Duration::from_secs(600);
const WIDTH: usize = 100;

impl Observer for Progress {
    fn progress(&self, made: u64, left: u64) {
        self.now(format_args!("{} runs made, at least {} left", count(made), count(left)));
    }
}

pub fn faults(args: &Args) -> Res<Vec<FaultKind>> {
    FaultKind::parse_list(args.faults.as_deref().unwrap_or("all"))
}

fn bounds(args: &Args, sessions: usize) -> Res<Bounds> {
    let mut bounds = Bounds { faults: faults(args)?, is_pruned: !args.full, ..Bounds::usual(sessions) };
    if let Some(preemptions) = args.preemptions.or(args.full.then_some(u8::MAX)) {
        bounds.preemptions = preemptions;
        bounds.disturbed_preemptions = preemptions;
    }
    Ok(bounds)
}

fn save(args: &Args, path: &Path, name: &str, sessions: &Sessions, finding: &Finding) -> Res<PathBuf> {
    let folder = Path::new(args.save.as_deref().unwrap_or(files::FINDINGS));
    std::fs::create_dir_all(folder).map_err(|why| files::unwritable(folder, why))?;

    // Only an earlier finding is replaced, and never the scenario that was explored.
    let is_taken = |file: &Path| {
        std::fs::read(file).is_ok_and(|old| !old.starts_with(Finding::HEADING.as_bytes()))
            || file.exists() && file.canonicalize().ok() == path.canonicalize().ok()
    };
    let mut file = folder.join(name);
    while is_taken(&file) {
        file.set_extension("finding.plait");
    }

    let relocate = |source: &str| files::relative(folder, &files::source(path, source)).display().to_string();
    let text = finding.scenario(sessions, &args.settings(), &relocate);
    std::fs::write(&file, text).map_err(|why| files::unwritable(&file, why))?;
    Ok(file)
}

fn invalid_text(args: &Args, sessions: &Sessions, finding: &Finding, saved: &Res<PathBuf>) -> Vec<String> {
    let mut lines =
        vec![String::new(), finding.table(sessions), String::new(), wrap(&finding.sentence, WIDTH)];
    if finding.cause == Cause::NotSerial {
        lines.push(
            "That is stricter than snapshot isolation. If you need less, say what must hold with a `check>`."
                .into(),
        );
    }

    match (saved.as_ref().map(|file| quoted(&file.to_string_lossy())), &args.bug) {
        (Ok(file), Some(bug)) => lines.push(format!("  Run it again: plait test --bug {bug} {file}")),
        (Ok(file), None) => {
            lines.push(format!("  Run it again:    plait test {file}"));
            lines.push(format!("  Step through it: plait play {file}"));
        }
        (Err(fail), _) => {
            lines.push(format!("  It is not saved: {}: {}. Use --save DIR.", fail.what, fail.why))
        }
    }
    lines
}

fn bounds_text(sessions: &Sessions, bounds: &Bounds, exploration: &Exploration) -> Vec<String> {
    let number = sessions.names().len();
    let most = counted(bounds.preemptions.into(), "preemption");
    let orders = match bounds.disturbed_preemptions {
        _ if !exploration.is_bounded => "all".to_owned(),
        same if same == bounds.preemptions => format!("all with up to {most}"),
        fewer => format!("all with up to {most}, or {fewer} with a fault or two simultaneous steps"),
    };
    let spread =
        if bounds.spreads_for_faults(number) { "; for a fault, each on a node of its own" } else { "" };
    let words: Vec<&str> = bounds.faults.iter().map(|kind| kind.word()).collect();
    let faults = match words[..] {
        [] => "none".to_owned(),
        _ => format!("one in a run ({}), before, inside or after a step", words.join(", ")),
    };

    let mut lines = vec![
        format!("  orders: {orders}"),
        format!("  nodes:  {} on the leader and on followers{spread}", counted(number as u64, "session")),
        format!("  faults: {faults}"),
    ];
    let compound = sessions.compound_lines();
    if number > 1 && !compound.is_empty() {
        let numbers: Vec<String> = compound.iter().map(usize::to_string).collect();
        let noun = if numbers.len() == 1 { "line" } else { "lines" };
        lines.push(format!(
            "  not tried: a switch between the statements of one step ({noun} {})",
            numbers.join(", ")
        ));
    }
    lines
}

/// Says that the real services guarantee less, and how to try them.
fn caveats(scenario: &Scenario, simulator: &Simulator) -> Vec<String> {
    let file = quoted(&scenario.name);
    let uses = |service| scenario.steps().any(|step| step.service == service && !step.is_quit());

    let mut lines = Vec::new();
    if uses(Service::Sql) {
        if simulator.has_galeras_rules() {
            lines.push(
                "These are Galera's rules as Plait imitates them. Galera itself may guarantee less.".into(),
            );
        } else {
            lines.push(
                "Galera guarantees less: its locks hold on one node only, and it can lose updates.".into(),
            );
            lines.push(format!(
                "  Explore with its rules: plait test --explore --set galera_compat=on {file}"
            ));
        }
        lines.push(format!("  Run this file on it:    plait test --real sql {file}"));
    }
    if uses(Service::Cache) {
        lines.push("Redis guarantees less: a failover can lose acknowledged writes.".into());
        lines.push(format!("  Explore with its rules: plait test --explore --set cache.classic=on {file}"));
        lines.push(format!("  Run this file on it:    plait test --real cache {file}"));
    }
    lines
}

pub fn explore(
    args: &Args,
    bug: Option<Bug>,
    path: &Path,
    scenario: Arc<Scenario>,
    finding_name: &str,
) -> Res<FileResult> {
    let simulator = Simulator::new(&scenario, &args.settings(), bug)?;
    let sessions = Arc::new(Sessions::of(scenario.clone())?);
    let bounds = bounds(args, sessions.names().len())?;
    let threads = args.jobs.or(std::thread::available_parallelism().ok()).map_or(1, usize::from);
    let limits = Limits { threads, time: args.time.unwrap_or(USUAL_TIME) };
    let exploration = plait_explore::explore(&simulator, &sessions, &bounds, limits, &Progress::begin())?;

    let file = scenario.name.clone();
    let runs = counted(exploration.runs, "run");
    let mut details = json!({
        "runs": exploration.runs,
        "runs_with_fault": exploration.runs_with_fault,
        "faults": bounds.faults.iter().map(|kind| kind.word()).collect::<Vec<_>>(),
        "preemptions": bounds.preemptions,
        "preemptions_with_fault": bounds.disturbed_preemptions,
    });

    let (code, headline, body) = match &exploration.verdict {
        SearchVerdict::Valid => {
            let claim = if sessions.must_be_serial() {
                "equals a serial one"
            } else {
                "passes the checks at its end"
            };
            let body =
                [bounds_text(&sessions, &bounds, &exploration), caveats(&scenario, &simulator)].concat();
            (None, format!("Valid: {file}, in {runs}. Each {claim}."), body)
        }
        SearchVerdict::Unknown(why) => {
            details["why"] = why.as_str().into();
            (Some(Code::Unknown), format!("Unknown: {file}, after {runs}."), vec![wrap(why, WIDTH)])
        }
        SearchVerdict::Invalid(finding) => {
            let saved = save(args, path, finding_name, &sessions, finding);
            let cause = match finding.cause {
                Cause::Check => "check",
                Cause::NotSerial => "not-serial",
                Cause::Plait => "plait",
            };
            let saved_as = saved.as_ref().ok().map(|file| file.to_string_lossy());
            details["finding"] = json!({ "cause": cause, "what": finding.sentence, "file": saved_as });

            let headline = format!("Invalid: {file}, in run {}.", count(exploration.runs));
            (Some(Code::Invalid), headline, invalid_text(args, &sessions, finding, &saved))
        }
    };
    Ok(FileResult { file, code, text: format!("{headline}\n{}\n", body.join("\n")), details })
}
