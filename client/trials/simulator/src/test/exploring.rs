//! Explores one scenario on each server, and saves its findings.

use super::results::FileResult;
use super::verdict::{self, Explored};
use super::{files, servers};
use crate::progress::Progress;
use plait_cli::verb::test::Args;
use plait_control::fail::Res;
use plait_control::text::count;
use plait_explore::{Bounds, FaultKind, Finding, Limits, Observer, SearchVerdict, Sessions};
use plait_play::scenario::Simulator;
use plait_scenario::{Like, Scenario};
use plait_world::zoo::Bug;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

const USUAL_TIME: Duration = Duration::from_secs(600);
/// The search on each further server may take one such part of the time.
const OTHER_SERVER_PARTS: u32 = 4;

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

struct Explorer<'a> {
    args: &'a Args,
    bug: Option<Bug>,
    path: &'a Path,
}

impl Explorer<'_> {
    fn explore(
        &self,
        scenario: &Arc<Scenario>,
        faults: Vec<FaultKind>,
        time: Duration,
        finding_name: &str,
    ) -> Res<Explored> {
        let args = self.args;
        let simulator = Simulator::new(scenario, &args.settings(), self.bug)?;
        let sessions = Arc::new(Sessions::of(scenario.clone())?);
        let bounds = bounds(args, &sessions, faults);
        let threads = args.jobs.or(std::thread::available_parallelism().ok()).map_or(1, usize::from);

        let limits = Limits { threads, time };
        let exploration = plait_explore::explore(&simulator, &sessions, &bounds, limits, &Progress::begin())?;
        let saved = match &exploration.verdict {
            SearchVerdict::Invalid(finding) => Some(save(args, self.path, finding_name, &sessions, finding)),
            _ => None,
        };
        Ok(Explored { sessions, bounds, exploration, saved })
    }
}

pub fn explore(
    args: &Args,
    bug: Option<Bug>,
    path: &Path,
    scenario: &Arc<Scenario>,
    finding_name: &str,
) -> Res<FileResult> {
    let explorer = Explorer { args, bug, path };
    let faults = faults(args, servers::like_of(scenario))?;
    let time = args.time.unwrap_or(USUAL_TIME);
    let others = servers::others(args, scenario);

    let on_other = |other: &Arc<Scenario>, faults: &[FaultKind], time: Duration| {
        let like = servers::like_of(other);
        let name = Path::new(finding_name).with_extension(format!("{like}.plait"));
        (like, explorer.explore(other, faults.to_vec(), time, &name.to_string_lossy()))
    };

    // The other servers come first, because a search with faults may use up the time. An expiry is no fault of a server.
    let began = Instant::now();
    let expiry: Vec<FaultKind> = faults.iter().copied().filter(|kind| *kind == FaultKind::Expire).collect();
    let mut rows: Vec<_> =
        others.iter().map(|other| on_other(other, &expiry, time / OTHER_SERVER_PARTS)).collect();

    let left =
        || Duration::from_secs(time.saturating_sub(began.elapsed()).as_secs_f64().ceil() as u64).min(time);
    let own = explorer.explore(scenario, faults.clone(), left(), finding_name)?;

    // Only a search with faults can say whether such a finding happens there too.
    if own.finding().is_some_and(Finding::has_fault) {
        for (other, row) in others.iter().zip(&mut rows) {
            if row.1.as_ref().is_ok_and(|it| matches!(it.exploration.verdict, SearchVerdict::Valid)) {
                *row = on_other(other, &faults, left().min(time / OTHER_SERVER_PARTS));
            }
        }
    }
    Ok(verdict::of(args, &own, &rows))
}
