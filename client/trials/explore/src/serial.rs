//! Decides whether a run equals a serial one, in which whole sessions run one after another.
//!
//! A serial run has each acknowledged session, and no refused one. It may have a session whose outcome is unknown, or one that has
//! failed after a commit. It must give the same answers and leave the same data.
//! Serial runs with values of their own are made once. Only if none of them fits, they are made again with the run's ids and times.

use crate::outcome::{Outcome, may_vary};
use crate::sessions::Sessions;
use plait_play::scenario::{Draws, Recording, Simulator};
use plait_scenario::{Answer, Contents, Event, Patience, Row, row_text};
use plait_words::fail::{Fail, Res};
use plait_words::slot::Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A session that waits for this long needs a later one, so that its order is no serial run.
const STEP_MAX: Patience = Patience::UpTo(Duration::from_secs(119));
const ROWS_SHOWN_MAX: usize = 3;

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

/// A point in which a run differs from a serial one.
enum Difference<'a> {
    Answer { session: usize, step: usize, own: Option<&'a Answer>, serial: &'a Answer },
    Data { name: &'a str, own: Option<&'a Contents>, serial: Option<&'a Contents> },
}

pub struct SerialRuns {
    simulator: Simulator,
    sessions: Arc<Sessions>,
    known: Mutex<BTreeMap<Order, Arc<Outcome>>>,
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

fn differences<'a>(run: &'a Outcome, order: &Order, serial: &'a Outcome) -> Vec<Difference<'a>> {
    let mut found = Vec::new();
    for session in order.iter().copied() {
        let theirs = &serial.sessions[session];
        for (step, serial) in theirs.answers.iter().chain(&theirs.failure).enumerate() {
            let own = run.sessions[session].answers.get(step);
            if !serial.is_success() || own.is_some_and(|own| own != serial) {
                found.push(Difference::Answer { session, step, own, serial });
            }
        }
    }

    let names: BTreeSet<&String> = run.data.keys().chain(serial.data.keys()).collect();
    let longest_ms = run.duration_ms.max(serial.duration_ms);
    for name in names {
        let own = run.data.get(name);
        let serial = serial.data.get(name);
        let is_same = match (own, serial) {
            (Some(a), Some(b)) => a.rows == b.rows && a.expires_in_ms.is_some() == b.expires_in_ms.is_some(),
            // The runs differ in length, so a key may have expired in only one of them.
            _ => own.or(serial).and_then(|it| it.expires_in_ms).is_some_and(|left_ms| left_ms <= longest_ms),
        };
        if !is_same {
            found.push(Difference::Data { name, own, serial });
        }
    }
    found
}

/// The numbers of differing answers and of differing cells of the data.
fn distance(differences: &[Difference]) -> (usize, usize) {
    let mut answers = 0;
    let mut cells = 0;
    for difference in differences {
        let Difference::Data { own, serial, .. } = difference else {
            answers += 1;
            continue;
        };
        let [a, b] = [own, serial].map(|it| it.iter().flat_map(|it| &it.rows).flatten().collect::<Vec<_>>());
        cells += 1 + a.len().abs_diff(b.len()) + a.iter().zip(&b).filter(|(a, b)| a != b).count();
    }
    (answers, cells)
}

fn rows_text(rows: &[Row]) -> String {
    let shown: Vec<String> = rows.iter().take(ROWS_SHOWN_MAX).map(row_text).collect();
    match rows.len() {
        0 => "no rows".to_owned(),
        1..=ROWS_SHOWN_MAX => shown.join(" "),
        all => format!("{} and {} more", shown.join(" "), all - ROWS_SHOWN_MAX),
    }
}

pub(crate) fn answer_text(answer: &Answer) -> String {
    match answer {
        Answer::Rows { rows, affected: 0 } => rows_text(rows),
        Answer::Rows { rows, affected } => format!("{}, ok {affected}", rows_text(rows)),
        _ => answer.to_string(),
    }
}

/// Describes the contents by what the other side lacks.
fn contents_text(contents: Option<&Contents>, other: Option<&Contents>) -> String {
    let Some(contents) = contents else { return "is missing".to_owned() };
    let mut extra = contents.rows.clone();
    for row in other.iter().flat_map(|other| &other.rows) {
        if let Some(at) = extra.iter().position(|own| own == row) {
            extra.remove(at);
        }
    }

    match other {
        None if extra.is_empty() => "exists".to_owned(),
        Some(other) if other.rows == contents.rows => {
            if contents.expires_in_ms.is_some() { "expires" } else { "never expires" }.to_owned()
        }
        _ if extra.is_empty() || contents.rows.len() <= ROWS_SHOWN_MAX => {
            format!("has {}", rows_text(&contents.rows))
        }
        _ => format!("has {} among its {} rows", rows_text(&extra), contents.rows.len()),
    }
}

impl SerialRuns {
    pub fn new(simulator: Simulator, sessions: Arc<Sessions>) -> SerialRuns {
        SerialRuns { simulator, sessions, known: Mutex::default() }
    }

    fn make(&self, order: &Order, nodes: Vec<Slot>, draws: Draws) -> Res<Outcome> {
        let sessions = self.sessions.clone();
        let order = order.clone();
        let (_, recording) = self.simulator.run(draws, async move |runner| {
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
            let outcome = self.make(order, vec![Slot::ALL[0]; self.sessions.all.len()], Draws::default())?;
            known.insert(order.clone(), Arc::new(outcome));
        }
        Ok(known[order].clone())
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
            let serial = self.make(&order, nodes.clone(), recording.draws.replayed())?;
            let found = differences(&run, &order, &serial);
            let Some(first) = found.first() else { return Ok(Comparison::Equal) };
            misses.push((distance(&found), self.sentence(&run, &order, first)));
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

    fn sentence(&self, run: &Outcome, order: &Order, difference: &Difference) -> String {
        let names = self.sessions.names();
        let ordered: Vec<&str> = order.iter().map(|session| names[*session]).collect();
        let nearest = match ordered[..] {
            [] => "if no session runs".to_owned(),
            [only] => format!("if only {only} runs"),
            _ => format!("if {} runs first, then {}", ordered[0], ordered[1..].join(", then ")),
        };

        match difference {
            Difference::Answer { session, step, own, serial } => format!(
                "No serial run gives these answers: {nearest}, step {} of {} gets {}{}.",
                step + 1,
                names[*session],
                answer_text(serial),
                own.map(|own| format!(", and not {}", answer_text(own))).unwrap_or_default()
            ),
            Difference::Data { name, own, serial } => {
                let failed =
                    names.iter().zip(&run.sessions).filter(|(_, it)| it.failure.is_some() && !it.is_refused);
                let failed: Vec<&str> = failed.map(|(name, _)| *name).collect();
                let whole = match failed[..] {
                    [] => String::new(),
                    _ => format!(" with all or nothing of {}", failed.join(" and ")),
                };
                format!(
                    "No serial run{whole} leaves these data: the {name} {}, but {nearest}, it {}.",
                    contents_text(*own, *serial),
                    contents_text(*serial, *own)
                )
            }
        }
    }
}
