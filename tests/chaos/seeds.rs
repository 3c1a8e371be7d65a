//! A few seeds of the simulator, so that plain `cargo test` runs it too. `./tests/run` searches more of them.

mod outputs;
mod scenarios;
mod verdicts;

use plait_tests::cluster::{binary, run};
use serde_json::Value;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(900);

/// Runs `plait-chaos`, which must find no violation, and returns its document.
#[track_caller]
fn chaos(line: &str) -> Value {
    run(Command::new(binary("plait-chaos")).args(line.split(' ')).arg("--json"), LIMIT).ok().json()
}

#[test]
fn ten_seeds_break_no_guarantee() {
    let hunt = chaos("hunt --seeds 2001..2011");

    assert_eq!((&hunt["verdict"], &hunt["seeds"]), (&"valid".into(), &10.into()), "{hunt:#}");
    assert!(hunt["yes"].as_u64() > Some(0), "no write was acknowledged: {hunt:#}");
}

#[test]
fn a_seed_gives_the_same_run_in_two_processes() {
    let twin = chaos("twin --seeds 2011..2014");

    assert_eq!((&twin["verdict"], &twin["compared"]), (&"valid".into(), &3.into()), "{twin:#}");
}
