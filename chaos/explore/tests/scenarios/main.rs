//! Whole scenarios in the simulator: as they are written, and explored.

mod cache;
mod errors;
mod exploring;
mod procedures;
mod pruning;
mod servers;
mod stale;
mod written;

use plait_explore::{
    Bounds, Exploration, FaultKind, Limits, Observer, Sessions, WrittenRun, explore, run_as_written,
};
use plait_scenario::{Like, OnMismatch, Scenario};
use plait_stage::scenario::Simulator;
use plait_words::fail::Res;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const NO_LIMITS: Limits = Limits { threads: 2, time: Duration::MAX };

struct Unobserved;

impl Observer for Unobserved {}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The name and the text of each scenario in a folder of `tests/scenarios`.
fn examples(folder: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(repository().join("tests/scenarios").join(folder)).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        if path.is_dir() {
            found.extend(examples(&name));
        } else if path.extension().is_some_and(|extension| extension == "plait") {
            found.push((name, std::fs::read_to_string(path).unwrap()));
        }
    }

    assert!(!found.is_empty(), "{folder}");
    found.sort();
    found
}

fn parse(text: &str) -> Arc<Scenario> {
    let read = |name: &str| {
        Ok(std::fs::read_to_string(repository().join("tests/scenarios/galera").join(name)).unwrap())
    };
    let scenario = Scenario::parse("s.plait", text, &read);
    Arc::new(scenario.unwrap_or_else(|fail| panic!("{fail}\n{text}")))
}

fn run(text: &str, on_mismatch: OnMismatch) -> Res<WrittenRun> {
    let scenario = parse(text);
    run_as_written(&Simulator::new(&scenario, &[], None)?, &scenario, on_mismatch)
}

fn sessions(text: &str) -> Arc<Sessions> {
    Arc::new(Sessions::of(parse(text)).unwrap())
}

fn bounds(text: &str, faults: &str) -> Bounds {
    let like = parse(text).like.unwrap_or(Like::Plait);
    Bounds {
        faults: FaultKind::parse_list(faults, like).unwrap(),
        ..Bounds::usual(like, sessions(text).names().len())
    }
}

fn search(text: &str, bounds: &Bounds, limits: Limits, observer: &dyn Observer) -> Res<Exploration> {
    explore(&Simulator::new(&parse(text), &[], None)?, &sessions(text), bounds, limits, observer)
}
