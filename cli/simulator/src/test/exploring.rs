//! Explores one scenario on each server, and saves its findings.

use super::results::FileResult;
use super::variants::{self, Variant};
use super::verdict::{self, Explored};
use super::{doubts, files, servers};
use crate::progress::Progress;
use plait_cli::verb::test::Args;
use plait_control::fail::Res;
use plait_control::text::count;
use plait_explore::{Bounds, FaultKind, Finding, Limits, Observer, SearchVerdict, Sessions};
use plait_scenario::{Like, Scenario};
use plait_stage::scenario::Simulator;
use plait_trial::outputs;
use plait_world::zoo::Bug;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

const USUAL_TIME: Duration = Duration::from_secs(600);

impl Observer for Progress {
    fn progress(&self, made: u64, left: u64) {
        self.now(format_args!("{} runs made, at least {} left", count(made), count(left)));
    }
}

pub fn faults(args: &Args, like: Like) -> Res<Vec<FaultKind>> {
    FaultKind::parse_list(args.faults.as_deref().unwrap_or("all"), like)
}

fn bounds(args: &Args, sessions: &Sessions, mut faults: Vec<FaultKind>) -> Bounds {
    let like = servers::like_of(&sessions.scenario);
    faults.retain(|kind| FaultKind::of(like).contains(kind));

    let mut bounds = Bounds { faults, is_pruned: !args.full, ..Bounds::usual(like, sessions.names().len()) };
    if let Some(preemptions) = args.preemptions.or(args.full.then_some(u8::MAX)) {
        bounds.preemptions = preemptions;
        bounds.disturbed_preemptions = preemptions;
    }
    bounds
}

fn save(
    args: &Args,
    path: &Path,
    name: &str,
    sessions: &Sessions,
    finding: &Finding,
    settings: &[String],
) -> Res<PathBuf> {
    let folder = Path::new(args.save.as_deref().unwrap_or(files::FINDINGS));
    std::fs::create_dir_all(folder).map_err(|why| files::unwritable(folder, why))?;

    // Only an earlier finding is replaced, and never the scenario that was explored.
    let is_taken = |file: &Path| {
        !outputs::is_free(file, |old| old.starts_with(Finding::HEADING))
            || file.exists() && file.canonicalize().ok() == path.canonicalize().ok()
    };
    let mut file = folder.join(name);
    while is_taken(&file) {
        file.set_extension("finding.plait");
    }

    let relocate = |source: &str| files::relative(folder, &files::source(path, source)).display().to_string();
    let text = finding.scenario(sessions, settings, &relocate);
    std::fs::write(&file, text).map_err(|why| files::unwritable(&file, why))?;
    Ok(file)
}

struct Explorer<'a> {
    args: &'a Args,
    bug: Option<Bug>,
    path: &'a Path,
    /// Each server gets those of them that it can have.
    faults: Vec<FaultKind>,
    /// The parts of the scenario that no search tries.
    untried: Vec<String>,
}

impl Explorer<'_> {
    fn explore(&self, scenario: &Arc<Scenario>, time: Duration, finding_name: &str) -> Res<Explored> {
        let args = self.args;
        let sessions = Arc::new(Sessions::of(scenario.clone())?);
        let bounds = bounds(args, &sessions, self.faults.clone());
        let threads = args.jobs.or(std::thread::available_parallelism().ok()).map_or(1, usize::from);

        // Each further variant gets the time that is left.
        let began = Instant::now();
        let search = |settings: &[String], time| {
            let simulator = Simulator::new(scenario, settings, self.bug)?;
            plait_explore::explore(
                &simulator,
                &sessions,
                &bounds,
                Limits { threads, time },
                &Progress::begin(),
            )
        };
        let again = |settings: &[String]| search(settings, time.saturating_sub(began.elapsed()));
        let Variant { result: exploration, settings, server, doubt } =
            variants::deciding(args, scenario, search(&args.settings(), time)?, again)?;

        let saved = match &exploration.verdict {
            SearchVerdict::Invalid(finding) => {
                Some(save(args, self.path, finding_name, &sessions, finding, &settings))
            }
            _ => None,
        };

        let mut untried = self.untried.clone();
        if matches!(exploration.verdict, SearchVerdict::Valid) {
            untried.extend(exploration.hazards.doubts());
        }
        let names_expiry = args.faults.as_ref().is_some_and(|list| list.contains("expire"));
        if names_expiry && sessions.must_be_serial() && !exploration.expiring_keys.is_empty() {
            untried
                .push("not tried: the expiry of a key, because no serial run has one; add a `check>`".into());
        }

        let mut differences = servers::differences(args, scenario);
        differences.extend(doubt);
        let has_both_servers = variants::has_both_servers(args, scenario);
        Ok(Explored { sessions, bounds, exploration, saved, untried, differences, has_both_servers, server })
    }
}

pub fn explore(
    args: &Args,
    bug: Option<Bug>,
    path: &Path,
    written: &Scenario,
    finding_name: &str,
) -> Res<FileResult> {
    let scenario = Arc::new(written.divided()?);
    let others = servers::others(args, &scenario);

    // Galera has every kind of fault.
    let faults = faults(args, if others.is_empty() { servers::like_of(&scenario) } else { Like::Galera })?;
    let explorer = Explorer { args, bug, path, faults, untried: doubts::not_explored(written) };

    // Each server gets an equal part of the time that is left, in whole seconds.
    let began = Instant::now();
    let time = args.time.unwrap_or(USUAL_TIME);
    let share = |servers_left: usize| {
        let seconds = time.saturating_sub(began.elapsed()).as_secs_f64() / servers_left as f64;
        Duration::from_secs(seconds.ceil() as u64).min(time)
    };

    let mut rows = Vec::new();
    for (at, other) in others.iter().enumerate() {
        let like = servers::like_of(other);
        let name = Path::new(finding_name).with_extension(format!("{like}.plait"));
        rows.push((like, explorer.explore(other, share(others.len() + 1 - at), &name.to_string_lossy())));
    }

    rows.push((servers::like_of(&scenario), Ok(explorer.explore(&scenario, share(1), finding_name)?)));
    Ok(verdict::of(args, &rows))
}
