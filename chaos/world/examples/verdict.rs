//! Runs one seed, prints its first violation, and exits with the code of its verdict: `verdict PROFILE SEED`.
//!
//! `bench/mutants.py` uses it, because it needs far fewer crates than `plait-chaos`.

use plait_world::{plan, run};
use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let plan = match &std::env::args().collect::<Vec<_>>()[..] {
        [_, profile, seed] => seed.parse().ok().and_then(|seed| plan::draw(seed, profile)),
        _ => None,
    };
    let Some(plan) = plan else {
        eprintln!("usage: verdict PROFILE SEED");
        println!("{}", plan::PROFILES.join(" "));
        return ExitCode::from(2);
    };

    let report = run::run(&plan, false, None).expect("the simulator itself does not fail");
    if let Some(violation) = report.violations.first() {
        println!("{}: {violation}", violation.invariant);
    }
    ExitCode::from(report.verdict.exit_code())
}
