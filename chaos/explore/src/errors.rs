//! Counts the errors that have ended sessions, and tells those that no order and no fault can excuse.

use crate::sessions::Sessions;
use plait_scenario::{Answer, Event, Step};
use std::collections::{BTreeMap, BTreeSet};

/// The text of the statement is wrong: its syntax, or the number of its values.
const OF_SYNTAX: [&str; 9] = ["1052", "1064", "1136", "1193", "1222", "1241", "1318", "1327", "1582"];
/// The statement does not fit the definitions: a database, a column, a table, a routine, a column without a default.
const OF_DEFINITIONS: [&str; 5] = ["1049", "1054", "1146", "1305", "1364"];
const OF_CACHE: [&str; 3] = ["unknown command", "wrong number of arguments", "syntax error"];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ErrorCount {
    /// The numbers of the runs in which it has ended a session.
    pub without_fault: u64,
    pub with_fault: u64,
    /// Its first case, as in "ben, in line 5: …".
    pub example: String,
}

/// The counts by the errors' names: `deadlock`, `error 1062`, `unknown`, `disconnected`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ErrorTally(pub BTreeMap<String, ErrorCount>);

/// The steps that have failed, with their answers.
pub(crate) fn failures(history: &[Event]) -> impl Iterator<Item = (&Step, &Answer)> {
    let has_failed =
        |answer: &Answer| matches!(answer, Answer::Refused { .. } | Answer::Unknown | Answer::Disconnected);
    history
        .iter()
        .filter_map(Event::answered)
        .filter(move |(_, it)| has_failed(it))
        .map(|(step, answer)| (&**step, answer))
}

impl ErrorTally {
    pub const DEADLOCK: &str = "deadlock";

    pub(crate) fn of_run(history: &[Event], has_fault: bool) -> ErrorTally {
        let mut tally = ErrorTally::default();
        let mut seen = BTreeSet::new();
        for (step, answer) in failures(history) {
            let name =
                if answer.is_deadlock() { ErrorTally::DEADLOCK.to_owned() } else { answer.to_string() };
            if seen.insert(name.clone()) {
                let cause = answer.cause().map(|cause| format!(": {cause}")).unwrap_or_default();
                let example = format!("{}, in line {}{cause}", step.session, step.place.line);
                tally.0.insert(
                    name,
                    ErrorCount { without_fault: (!has_fault).into(), with_fault: has_fault.into(), example },
                );
            }
        }
        tally
    }

    pub(crate) fn add(&mut self, more: ErrorTally) {
        for (name, count) in more.0 {
            let own = self
                .0
                .entry(name)
                .or_insert_with(|| ErrorCount { example: count.example.clone(), ..ErrorCount::default() });
            own.without_fault += count.without_fault;
            own.with_fault += count.with_fault;
        }
    }

    /// The number of runs without a fault that have had a deadlock.
    pub fn deadlocks(&self) -> u64 {
        self.0.get(ErrorTally::DEADLOCK).map_or(0, |count| count.without_fault)
    }
}

/// Describes an error of this run that shows a mistake in the file. A missing table is none if a session may create it.
pub(crate) fn mistake(sessions: &Sessions, history: &[Event]) -> Option<String> {
    let is_mistake = |answer: &Answer| match answer {
        Answer::Refused { code, message } if code == "ERR" => {
            OF_CACHE.iter().any(|words| message.contains(words))
        }
        Answer::Refused { code, .. } => {
            OF_SYNTAX.contains(&&**code)
                || OF_DEFINITIONS.contains(&&**code) && !sessions.scenario.changes_definitions()
        }
        _ => false,
    };

    let (step, answer) = failures(history).find(|(_, answer)| is_mistake(answer))?;
    Some(format!(
        "The file has a mistake, so the search has shown nothing. Correct it: {} in line {} gets {answer}: {}",
        step.session,
        step.place.line,
        answer.cause().unwrap_or_default()
    ))
}
