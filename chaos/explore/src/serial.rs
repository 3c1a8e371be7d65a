//! Decides whether a run equals a serial one, in which whole sessions run one after another.
//!
//! A serial run has each acknowledged session, and no refused one. It may have a session whose outcome is unknown, or one that has
//! failed after a commit. It must give the same answers and leave the same data.
//! Serial runs with values of their own are made once. Only if none of them fits, they are made again with the run's ids and times.

use crate::ascending::{MadeUp, order_dependence};
use crate::difference::{differences, distance, sentence};
use crate::outcome::{Outcome, may_vary};
use crate::sessions::Sessions;
use plait_scenario::{Event, Patience};
use plait_stage::scenario::{Draws, Recording, Simulator};
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A session that waits for this long needs a later one, so that its order is no serial run.
const STEP_MAX: Patience = Patience::UpTo(Duration::from_secs(119));

/// The numbers of the sessions in a serial run.
type Order = Vec<usize>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Comparison {
    Equal,
    /// With a sentence on what no serial run allows.
    Different(String),
    /// With the reason why a difference proves nothing.
    Undecided(String),
}

pub struct SerialRuns {
    simulator: Simulator,
    sessions: Arc<Sessions>,
    known: Mutex<BTreeMap<Order, Arc<Outcome>>>,
    order_dependences: Mutex<BTreeMap<(Order, MadeUp), Option<String>>>,
}

/// The orders that may explain a run.
fn orders(run: &Outcome) -> Vec<Order> {
    let mut orders = vec![Order::new()];
    for (number, session) in run.sessions.iter().enumerate().filter(|(_, it)| !it.is_refused) {
        let mut extended = if session.failure.is_some() { orders.clone() } else { Vec::new() };
        for order in &orders {
            extended
                .extend((0..=order.len()).rev().map(|at| [&order[..at], &[number], &order[at..]].concat()));
        }
        orders = extended;
    }
    orders
}

impl SerialRuns {
    pub fn new(simulator: Simulator, sessions: Arc<Sessions>) -> SerialRuns {
        let simulator = simulator.without_rare_paths();
        SerialRuns { simulator, sessions, known: Mutex::default(), order_dependences: Mutex::default() }
    }

    fn make(&self, simulator: &Simulator, order: &Order, nodes: Vec<Slot>, draws: Draws) -> Res<Outcome> {
        let sessions = self.sessions.clone();
        let order = order.clone();
        let (_, recording) = simulator.run(draws, async move |runner| {
            runner.set_up(&sessions.scenario).await?;
            for session in order {
                let steps = sessions.all[session].steps.iter().map(|step| step.placed[nodes[session].at()].clone());
                let quit = Arc::new(sessions.all[session].steps[0].placed[0].quit());

                for step in steps.chain([quit]) {
                    runner.steps(&[step], None, &|_| STEP_MAX).await?;
                    if matches!(runner.history.last(), Some(Event::Step { answer, .. }) if !answer.is_success()) {
                        return Ok(());
                    }
                }
            }
            runner.read_data(&sessions.scenario).await
        })?;

        match &recording.violation {
            Some(violation) => Err(Fail::bug("a serial run breaks an invariant of Plait", violation)),
            None => Ok(Outcome::of(&self.sessions, &recording)),
        }
    }

    fn with_own_draws(&self, order: &Order) -> Res<Arc<Outcome>> {
        let mut known = self.known.lock().expect("the panic of a run is caught");
        if !known.contains_key(order) {
            let outcome = self.make(
                &self.simulator,
                order,
                vec![Slot::ALL[0]; self.sessions.all.len()],
                Draws::default(),
            )?;
            known.insert(order.clone(), Arc::new(outcome));
        }
        Ok(known[order].clone())
    }

    /// Describes a part of this serial run that would differ if the run's ids and times ascended in it.
    fn order_dependence(&self, order: &Order, draws: &Draws) -> Res<Option<String>> {
        let names = self.sessions.names();
        let ordered: Vec<&str> = order.iter().map(|session| names[*session]).collect();
        let Some(explored) = MadeUp::of(draws, &ordered) else { return Ok(None) };

        let key = (order.clone(), explored.clone());
        let known = || self.order_dependences.lock().expect("nothing panics with this lock");
        if let Some(part) = known().get(&key) {
            return Ok(part.clone());
        }

        // The set-up gets made-up times too.
        let simulator = self.simulator.with_set_up().unwrap_or_else(|| self.simulator.clone());
        let make = |values: MadeUp| {
            self.make(&simulator, order, vec![Slot::ALL[0]; names.len()], values.draws())
                .map(|outcome| (values, outcome))
        };
        let [first, second] = explored.ascending();
        let part = order_dependence(&names, &[make(explored)?, make(first)?, make(second)?]);
        known().insert(key, part.clone());
        Ok(part)
    }

    /// The recording must have the data at the end of the run.
    pub fn compare(&self, recording: &Recording) -> Res<Comparison> {
        let run = Outcome::of(&self.sessions, recording);
        if let Some(at) = run.sessions.iter().position(|session| session.has_gone_on) {
            let name = &self.sessions.all[at].name;
            return Ok(Comparison::Undecided(format!(
                "{name} goes on after an error, but a serial run has only whole sessions. Mark its later steps `skipped`."
            )));
        }

        let mut candidates = Vec::new();
        for order in orders(&run) {
            let serial = self.with_own_draws(&order)?;
            match distance(&differences(&run, &order, &serial)) {
                (0, 0) => return Ok(Comparison::Equal),
                (answers, cells) => candidates.push((answers + cells, order)),
            }
        }
        candidates.sort_by_key(|(distance, _)| *distance);

        let nodes: Vec<Slot> =
            run.sessions.iter().map(|session| session.node.unwrap_or(Slot::ALL[0])).collect();
        let mut misses = Vec::new();
        for (_, order) in candidates {
            let serial = self.make(&self.simulator, &order, nodes.clone(), recording.draws.replayed())?;
            let found = differences(&run, &order, &serial);
            let is_complete = order.iter().all(|session| run.sessions[*session].failure.is_none());

            let sentence = if let Some(first) = found.first() {
                sentence(&self.sessions.names(), &run, &order, first)
            } else if is_complete && let Some(part) = self.order_dependence(&order, &recording.draws)? {
                format!(
                    "No serial run has this result: {part} depends on the order of generated ids or times, which is \
                     not the order of the sessions here."
                )
            } else {
                return Ok(Comparison::Equal);
            };
            misses.push((distance(&found), sentence));
        }

        if let Some(doubt) = self.doubt() {
            return Ok(Comparison::Undecided(doubt));
        }
        let (_, sentence) =
            misses.into_iter().min_by_key(|(distance, _)| *distance).expect("there is an order");
        Ok(Comparison::Different(sentence))
    }

    fn doubt(&self) -> Option<String> {
        let mut steps = self.sessions.all.iter().flat_map(|session| &session.steps);
        let step = steps.find(|step| may_vary(&step.placed[0], step.is_local))?;
        Some(format!(
            "A run equals no serial one, but in line {} the cache draws a value that a serial run can't be given. \
             Say what must hold with a `check>`.",
            step.placed[0].place.line
        ))
    }
}
