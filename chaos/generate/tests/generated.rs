//! Generated scenarios can be run, have the power to fail, and give MariaDB's answers.

use plait_explore::{Sessions, run_as_written};
use plait_generate::{Transcript, check, draw};
use plait_scenario::{OnMismatch, Scenario};
use plait_stage::scenario::Simulator;
use std::sync::Arc;

/// A seed and the digest of MariaDB's answers in each line.
const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/generated.txt");
const RUNS: u64 = 12;

fn parse(text: &str) -> Arc<Scenario> {
    let scenario = Scenario::parse("s.plait", text, &|_| unreachable!());
    Arc::new(scenario.unwrap_or_else(|fail| panic!("{fail}\n{text}")))
}

#[test]
fn each_scenario_can_be_explored_and_depends_only_on_its_seed() {
    for seed in (0..2000).chain([u64::MAX]) {
        let text = draw(seed).text();
        assert_eq!(text, draw(seed).text());

        let sessions = Sessions::of(parse(&text)).unwrap_or_else(|fail| panic!("{fail}\n{text}"));
        assert!(sessions.names().len() >= 2 && sessions.must_be_serial(), "{text}");
    }
}

#[test]
fn without_guards_half_of_the_scenarios_fail_and_their_findings_fail_again() {
    let failures: Vec<_> =
        (1..=60).filter_map(|seed| check(&draw(seed).without_guards(), RUNS).failure).collect();
    assert!(failures.len() >= 30, "{} of 60", failures.len());

    for failure in failures {
        assert_eq!(failure.kind, "serial", "{}", failure.scenario);
        let saved = parse(&failure.scenario);
        let run =
            run_as_written(&Simulator::new(&saved, &[], None).unwrap(), &saved, OnMismatch::Stop).unwrap();
        assert!(
            run.mismatch.as_ref().is_some_and(|it| it.what.starts_with("No serial run")),
            "{:?}\n{}",
            run.mismatch,
            failure.scenario
        );
    }
}

#[test]
fn serial_runs_get_the_answers_that_were_recorded_on_mariadb() {
    let recorded = std::fs::read_to_string(RECORDED).unwrap();
    assert!(recorded.lines().count() >= 500);

    for (seed, digest) in recorded.lines().map(|line| line.split_once(' ').unwrap()) {
        let transcript =
            Transcript::simulated(draw(seed.parse().unwrap()).serial_scenario().unwrap()).unwrap();
        assert_eq!(
            transcript.digest(),
            digest,
            "seed {seed}. `./tests/run serial-runs` shows the difference; after a change of the generator, give it PLAIT_GOLDEN=write.\n{}",
            transcript.0.join("\n")
        );
    }
}
