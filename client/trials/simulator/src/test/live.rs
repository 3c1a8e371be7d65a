//! Gives a scenario a private cluster of real processes.

use plait_control::fail::{Fail, Res};
use plait_scenario::{Event, OnMismatch, Scenario};

/// `overrides` are settings that come after the scenario's own, such as `real=sql`.
pub fn run(_scenario: &Scenario, _overrides: &[String], _on_mismatch: OnMismatch) -> Res<Vec<Event>> {
    Err(Fail::usage("scenarios run only in the simulator", "there is no driver for real processes"))
}
