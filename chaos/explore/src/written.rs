//! Runs a scenario once, as it is written.

use crate::serial::{Comparison, SerialRuns};
use crate::{Finding, Hazards, Sessions};
use plait_scenario::{Event, Mismatch, OnMismatch, Place, Scenario};
use plait_stage::scenario::{Draws, Simulator};
use plait_words::fail::{Code, Fail, Res};
use std::sync::Arc;

pub struct WrittenRun {
    pub history: Vec<Event>,
    /// The first thing that has gone wrong.
    pub mismatch: Option<Mismatch>,
    pub hazards: Hazards,
}

impl WrittenRun {
    /// Compares a history with its expected answers.
    pub fn of(scenario: &Scenario, history: Vec<Event>) -> WrittenRun {
        WrittenRun { mismatch: scenario.mismatch(&history), history, hazards: Hazards::default() }
    }
}

fn without_diff(place: &Place, what: String) -> Mismatch {
    Mismatch {
        place: place.clone(),
        what,
        step: String::new(),
        expected: String::new(),
        actual: String::new(),
    }
}

pub fn run_as_written(
    simulator: &Simulator,
    scenario: &Arc<Scenario>,
    on_mismatch: OnMismatch,
) -> Res<WrittenRun> {
    let own = scenario.clone();
    let (_, recording) = simulator
        .run(Draws::default(), async move |runner| runner.run(&own, on_mismatch, &|_, _| {}).await)?;
    let mut run = WrittenRun::of(scenario, recording.history.clone());
    run.hazards = Hazards::of_written_run(scenario, &recording.traces);

    if let Some(violation) = &recording.violation {
        let place = run.history.last().map_or(scenario.items[0].place(), Event::place);
        run.mismatch = Some(without_diff(place, Finding::blame_plait(violation)));
    } else if let Some(place) = scenario.serial_check().filter(|_| run.mismatch.is_none()) {
        let sessions = Arc::new(Sessions::of(scenario.clone())?);
        match SerialRuns::new(simulator.clone(), sessions).compare(&recording)? {
            Comparison::Equal => {}
            Comparison::Different(sentence) => run.mismatch = Some(without_diff(place, sentence)),
            Comparison::Undecided(why) => {
                return Err(place.locate(Fail::new(Code::Unknown, "this check can't decide", why)));
            }
        }
    }
    Ok(run)
}
