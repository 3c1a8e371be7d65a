//! Tries schedules that are drawn from a seed, for a caller that has many scenarios and little time for each.

use crate::finding::{Cause, Finding};
use crate::interleave::Pruning;
use crate::schedule::{Bounds, Schedule};
use crate::search::{Observer, Search, SearchVerdict};
use crate::sessions::Sessions;
use plait_base::Draws;
use plait_scenario::{Event, Like};
use plait_stage::scenario::Simulator;
use plait_words::fail::Res;
use plait_words::slot::Slot;
use std::sync::Arc;

struct Unobserved;

impl Observer for Unobserved {}

fn undisturbed(sessions: usize, draws: &mut Draws) -> Schedule {
    let mut nodes: Vec<Slot> = (0..sessions).map(|_| *draws.pick(&Slot::ALL)).collect();
    if draws.chance(150) {
        nodes = vec![nodes[0]; sessions];
    }
    Schedule { nodes, order: Vec::new(), disturbance: None, preemptions: 0, seed: Some(draws.next_u64()) }
}

/// The verdict and the history of each run. The last third repeat earlier ones with a fault or two simultaneous steps.
///
/// The caller vouches for the scenario. So a session that can't go on is Plait's fault.
pub fn sample<'a>(
    simulator: &'a Simulator,
    sessions: &'a Arc<Sessions>,
    seed: u64,
    runs: u64,
) -> impl Iterator<Item = Res<(SearchVerdict, Vec<Event>)>> {
    let bounds = Bounds { divides_procedures: false, ..Bounds::usual(Like::Plait, sessions.all.len()) };
    let search = Search::new(simulator.clone(), sessions, bounds.clone(), Pruning::ByText, &Unobserved);
    let mut draws = Draws::new(seed, "explore.sample", 0);
    let mut disturbed: Vec<Schedule> = Vec::new();

    (0..runs).map(move |number| {
        let wants_fault = number % 2 == 1;
        let choices: Vec<&Schedule> = disturbed.iter().filter(|it| it.has_fault() == wants_fault).collect();
        let schedule = if 3 * number < 2 * runs || choices.is_empty() {
            undisturbed(sessions.all.len(), &mut draws)
        } else {
            Schedule::clone(draws.pick::<&Schedule>(&choices))
        };

        let (recording, course) = search.run(&schedule)?;
        let history = recording.history.clone();
        match course.map(|course| schedule.successors(&course.turns, &bounds)) {
            Ok(_) if schedule.disturbance.is_some() => {}
            Ok(all) => disturbed.extend(all.into_iter().filter(|it| it.disturbance.is_some())),
            Err(fail) if history.is_empty() => return Err(fail),
            Err(fail) => {
                let sentence = format!("{}: {}.", fail.what, fail.why);
                let finding = Finding { cause: Cause::Plait, sentence, history: recording.history };
                return Ok((SearchVerdict::Invalid(finding), history));
            }
        }
        Ok((search.verdict(recording)?, history))
    })
}
