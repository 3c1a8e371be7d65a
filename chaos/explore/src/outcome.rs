//! The part of a run that is compared with serial runs: the answers of each session, and the data at the end.

use crate::sessions::Sessions;
use plait_scenario::{Answer, Call, Data, Event, Row, Service, Statement, Step};
use plait_stage::scenario::Recording;
use plait_words::slot::Slot;
use std::sync::Arc;

/// The cache answers these commands from its clock, by chance, or from the state of the cluster.
const VARYING: [&str; 13] = [
    "TTL",
    "PTTL",
    "EXPIRETIME",
    "PEXPIRETIME",
    "TIME",
    "RANDOMKEY",
    "SRANDMEMBER",
    "HRANDFIELD",
    "ZRANDMEMBER",
    "XPENDING",
    "WAIT",
    "ROLE",
    "INFO",
];
/// The cache lists these in no particular order.
const UNORDERED: [&str; 8] = ["KEYS", "SMEMBERS", "SINTER", "SUNION", "SDIFF", "HKEYS", "HVALS", "HGETALL"];
/// Number of digits of the time in a stream's generated id.
const MILLISECOND_DIGITS: usize = 13;

#[derive(Debug, Clone, Default)]
pub(crate) struct SessionOutcome {
    /// The node of its first step.
    pub node: Option<Slot>,
    /// The answers before its first failure.
    pub answers: Vec<Answer>,
    pub failure: Option<Answer>,
    /// True if it has failed without a commit, so that it must have left nothing.
    pub is_refused: bool,
    /// True if a step of it was sent after its failure.
    pub has_gone_on: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Outcome {
    pub sessions: Vec<SessionOutcome>,
    pub data: Data,
    pub duration_ms: u64,
}

fn is_among(call: &Call, names: &[&str]) -> bool {
    matches!(call, Call::Cache(words) if names.iter().any(|name| words[0].eq_ignore_ascii_case(name.as_bytes())))
}

/// True if a step of the cache may draw a value that is neither masked nor given to a serial run.
pub(crate) fn may_vary(step: &Step, is_queued: bool) -> bool {
    let is_masked = !is_queued && step.calls.iter().all(|call| is_among(call, &VARYING));
    let draws = |call: &Call| match call {
        Call::Cache(words) if is_among(call, &["EVAL", "SCRIPT", "FUNCTION"]) => {
            let script = String::from_utf8_lossy(&words.concat()).to_ascii_uppercase();
            script.split(['\'', '"']).any(|word| word == "SPOP" || VARYING.contains(&word))
                || script.contains(".RANDOM")
        }
        _ => is_among(call, &VARYING) || is_among(call, &["SPOP"]),
    };
    !is_masked && step.calls.iter().any(draws)
}

fn mask(rows: &mut [Row], is_varying: fn(&[u8]) -> bool) {
    for cell in rows.iter_mut().flatten().flatten().filter(|cell| is_varying(cell)) {
        *cell = b"*".to_vec();
    }
}

fn is_stream_id(cell: &[u8]) -> bool {
    cell.get(MILLISECOND_DIGITS) == Some(&b'-')
        && cell.iter().filter(|byte| !byte.is_ascii_digit()).count() == 1
}

/// True if the step's count only tells whether `SELECT … INTO` has set its variables, which are not compared either.
fn counts_only_variables(step: &Step) -> bool {
    const WITHOUT_COUNT: [&str; 6] = ["SELECT", "BEGIN", "START", "SET", "COMMIT", "ROLLBACK"];
    let is_plain = |statement: &Statement| {
        WITHOUT_COUNT.iter().any(|word| statement.begins_with(word)) && !statement.begins_with("BEGIN NOT")
    };
    step.service == Service::Sql && step.statements().iter().all(is_plain)
}

fn masked(step: &Step, mut answer: Answer) -> Answer {
    if let Answer::Done(affected @ 1..) | Answer::Rows { affected: affected @ 1.., .. } = &mut answer
        && counts_only_variables(step)
    {
        *affected = 0;
    }
    if let (Service::Cache, Answer::Rows { rows, .. }) = (step.service, &mut answer) {
        mask(rows, is_stream_id);
        if step.calls.iter().all(|call| is_among(call, &VARYING)) {
            // A negative time says that the key is missing, or never expires.
            mask(rows, |cell| !cell.starts_with(b"-"));
        }
        if step.calls.iter().all(|call| is_among(call, &UNORDERED)) {
            rows.sort();
        }
    }
    answer
}

fn session_outcome(name: &str, steps: usize, recording: &Recording) -> SessionOutcome {
    let mut outcome = SessionOutcome::default();
    let mut answers: Vec<(&Step, &Answer)> = Vec::new();
    for event in &recording.history {
        match event {
            Event::Step { step, node, answer, .. } if step.session == name && !step.is_continue() => {
                outcome.node.get_or_insert(*node);
                answers.push((step, answer));
            }
            // The answer after a wait or a pause is that of the whole step.
            Event::Step { step, answer, .. } | Event::LateAnswer { step, answer, .. }
                if step.session == name =>
            {
                answers.last_mut().into_iter().for_each(|last| last.1 = answer);
            }
            _ => {}
        }
    }

    for (step, answer) in answers.into_iter().take(steps) {
        if outcome.failure.is_some() {
            outcome.has_gone_on |= *answer != Answer::Skipped && !step.is_quit();
        } else if answer.is_success() {
            outcome.answers.push(masked(step, answer.clone()));
        } else {
            let is_in_doubt = matches!(answer, Answer::Unknown | Answer::Waits | Answer::Pauses);
            outcome.is_refused = !is_in_doubt && !recording.committers.contains(name);
            outcome.failure = Some(answer.clone());
        }
    }
    outcome
}

impl Outcome {
    pub fn of(sessions: &Sessions, recording: &Recording) -> Outcome {
        let mut data = recording.data.clone().unwrap_or_default();
        for (_, contents) in data.iter_mut().filter(|(name, _)| name.starts_with("key ")) {
            mask(&mut Arc::make_mut(contents).rows, is_stream_id);
        }

        Outcome {
            sessions: sessions
                .all
                .iter()
                .map(|it| session_outcome(&it.name, it.steps.len(), recording))
                .collect(),
            data,
            duration_ms: recording.simulated_time.as_millis() as u64,
        }
    }
}
