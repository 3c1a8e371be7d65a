//! Gives a scenario a private cluster of real processes.

use plait_control::fail::Res;
use plait_scenario::{Event, OnMismatch, Scenario};

/// `overrides` are settings that come after the scenario's own, such as `real=sql`.
pub fn run(scenario: &Scenario, overrides: &[String], on_mismatch: OnMismatch) -> Res<Vec<Event>> {
    crate::live::block_on(plait_live::scenario::run(scenario, overrides, on_mismatch))
}
