//! `plait test` runs scenarios as they are written, or explores them.

mod doubts;
mod exploring;
pub(crate) mod files;
mod live;
mod results;
mod servers;
mod variants;
mod verdict;

use crate::cli::{Usage, find_bug};
use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Fail, Res};
use plait_explore::{WrittenRun, run_as_written};
use plait_scenario::{Forbidden, Like, OnMismatch, Scenario};
use plait_stage::scenario::Simulator;
use plait_trial::outputs;
use plait_world::zoo::{self, Bug};
use results::{FileResult, Results};
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;

/// A written answer can change how long the runner waits, and so a later answer. The file is run until that ends.
const UPDATES_MAX: usize = 6;

fn forbidden(args: &Args) -> Res<Vec<Forbidden>> {
    args.forbid.iter().map(|word| Forbidden::parse(word.trim())).collect()
}

/// Adds the options of the command line, which override the file's.
fn with_options(mut scenario: Scenario, args: &Args) -> Res<Scenario> {
    scenario.like = args.like.or(scenario.like);
    scenario.forbidden.extend(forbidden(args)?);
    scenario.need_possible_errors()?;

    let like = scenario.like.unwrap_or(Like::Plait);
    match args.settings().iter().find(|it| like.decides(it.split('=').next().unwrap_or_default().trim())) {
        Some(setting) => Err(Fail::usage(
            format!("`{setting}` has no effect on {like}"),
            "it is a setting of Plait's own services",
        )
        .next("leave it out, or use --like plait")),
        None => Ok(scenario),
    }
}

fn run_once(
    args: &Args,
    bug: Option<Bug>,
    scenario: &Arc<Scenario>,
    settings: &[String],
    on_mismatch: OnMismatch,
) -> Res<WrittenRun> {
    if args.is_live() {
        return live::run(scenario, settings, on_mismatch).map(|history| WrittenRun::of(scenario, history));
    }
    run_as_written(&Simulator::new(scenario, settings, bug)?, scenario, on_mismatch)
}

fn update(args: &Args, bug: Option<Bug>, path: &Path, old: &Arc<Scenario>) -> Res<FileResult> {
    let mut scenario = old.clone();
    let mut run = run_once(args, bug, &scenario, &args.settings(), OnMismatch::Continue)?;
    for _ in 0..UPDATES_MAX {
        let text = scenario.updated(&run.history);
        if text == scenario.text {
            break;
        }
        scenario = Arc::new(with_options(files::parse(path, &text)?, args)?);
        run = run_once(args, bug, &scenario, &args.settings(), OnMismatch::Continue)?;
    }

    let is_updated = scenario.text != old.text;
    if is_updated {
        files::rewrite(path, &old.text, &scenario.text)?;
    }
    let again = |it: &Arc<Scenario>, settings: &[String]| run_once(args, bug, it, settings, OnMismatch::Stop);
    Ok(servers::run_on_each(args, &scenario, run, is_updated, again))
}

fn test_file(args: &Args, bug: Option<Bug>, path: &Path, finding_name: &str) -> Res<FileResult> {
    let scenario = Arc::new(with_options(files::read(path)?, args)?);
    let result = if args.explore {
        exploring::explore(args, bug, path, &scenario, finding_name)?
    } else if args.update {
        update(args, bug, path, &scenario)?
    } else {
        let run =
            |it: &Arc<Scenario>, settings: &[String]| run_once(args, bug, it, settings, OnMismatch::Stop);
        servers::run_on_each(args, &scenario, run(&scenario, &args.settings())?, false, run)
    };
    Ok(result.with_notes(&scenario.notes))
}

fn test_all(args: &Args, results: &mut Results) -> Res<()> {
    let bug = args.bug.as_deref().map(find_bug).transpose();
    let bug = bug.map_err(|Usage(why)| Fail::usage("no bug is planted", why).next("plait chaos list"))?;
    zoo::release(bug);
    exploring::faults(args, args.like.unwrap_or(Like::Galera))?;
    forbidden(args)?;

    let paths = files::find(&args.files)?;
    for (path, finding_name) in paths.iter().zip(files::distinct_names(&paths)) {
        let began = Instant::now();
        let result = match test_file(args, bug, path, &finding_name) {
            Err(fail) if fail.code == Code::Interrupted => return Err(fail),
            result => result.unwrap_or_else(|fail| FileResult::of_error(path, &fail)),
        };
        results.add(result, began.elapsed());
    }
    Ok(())
}

pub fn test(args: &Args, json: bool) -> ExitCode {
    let mut results = Results::new(json);
    let junit = args.junit.as_deref().map(Path::new);
    let ran = junit.map_or(Ok(()), |file| outputs::begin_junit(file, "test")).and_then(|()| {
        let ran = test_all(args, &mut results);
        let written = junit.map_or(Ok(()), |file| results.write_junit(file, ran.as_ref().err()));
        ran.and(written)
    });

    let Err(fail) = ran else { return results.conclude() };
    if json {
        println!("{}", fail.json());
    } else {
        eprintln!("plait: {fail}");
    }
    ExitCode::from(fail.code as u8)
}
