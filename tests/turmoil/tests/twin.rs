//! Tests that each run is valid, that a seed gives the same hash in two processes, and that lost writes are noticed.
#![cfg(target_os = "linux")]

use plait_tests::cluster::{Ran, run};
use plait_tests::need;
use std::process::Command;
use std::time::Duration;

/// Default number of seeds. It is enough to run each workload. `plait-tier-b --seed N` runs any seed.
const SEEDS: u64 = plait_load::NAMES.len() as u64;
/// One in so many seeds runs twice.
const TWICE_EVERY: u64 = 3;
/// This seed has the bank and two sets, in which no later write hides a lost one.
const LYING_SEED: u64 = 2;

/// The length of `noise` shifts the addresses in the process.
fn simulate(seed: u64, flags: &[&str], noise: &str) -> Ran {
    let mut command = Command::new(env!("CARGO_BIN_EXE_plait-tier-b"));
    command.args(["--seed", &seed.to_string()]).args(flags).env("PLAIT_NOISE", noise);
    run(&mut command, Duration::from_secs(600))
}

#[test]
fn a_seed_is_a_run_and_its_answers_are_true() {
    let first = std::env::var("PLAIT_FIRST_SEED").map_or(1, |seed| seed.parse().expect("a seed is a number"));

    for seed in first..first + need::rounds(SEEDS) {
        let one = simulate(seed, &[], "");
        assert_eq!(one.code, Some(0), "seed {seed}: {one}");

        if seed.is_multiple_of(TWICE_EVERY) {
            let two = simulate(seed, &[], &"x".repeat(3000));
            assert_eq!(
                (one.out, one.err),
                (two.out, two.err),
                "seed {seed} ran differently in two processes"
            );
        }
    }
}

#[test]
fn disks_that_lie_are_found_out() {
    let ran = simulate(LYING_SEED, &["--lying-disks"], "");
    assert_eq!(ran.code, Some(1), "{ran}");

    let verdict = ran.json();
    let texts = |field: &str| verdict[field].as_array().unwrap().iter().map(|text| text.as_str().unwrap());
    assert_eq!(texts("workloads").count(), 3);
    for workload in texts("workloads") {
        assert!(
            texts("violations").any(|why| why.starts_with(workload)),
            "{workload} noticed nothing: {ran}"
        );
    }
}
