//! Tries some runs of a generated scenario. Each must equal a serial one, and each error needs a reason.

use crate::Draft;
use plait_explore::{Cause, Finding, SearchVerdict, Sessions, sample};
use plait_scenario::{Answer, Event};
use plait_stage::scenario::Simulator;
use plait_words::fail::{Fail, Res};
use std::sync::Arc;

/// The rows or the definitions can cause these errors in a serial run too.
const DATA_ERRORS: [&str; 8] = ["1062", "1442", "1451", "1452", "1644", "1761", "3008", "4025"];
const FAULT_ERRORS: [&str; 5] = ["1047", "1105", "1205", "1317", CONFLICT];
const CONFLICT: &str = "1213";

#[derive(Debug)]
pub struct Failure {
    /// The check that has failed: `serial`, `invariant`, `error N`, or the reason why the scenario can't begin.
    pub kind: String,
    pub sentence: String,
    /// The run, with a column for each session.
    pub table: String,
    /// A scenario that fails again.
    pub scenario: String,
}

#[derive(Debug, Default)]
pub struct Checked {
    pub runs: u64,
    /// Number of runs in which no session has failed.
    pub complete_runs: u64,
    pub failure: Option<Failure>,
}

/// The answers with which sessions have failed.
fn errors(history: &[Event]) -> impl Iterator<Item = &Answer> {
    let answers = history.iter().filter_map(|event| match event {
        Event::Step { answer, .. } | Event::LateAnswer { answer, .. } => Some(answer),
        _ => None,
    });
    answers.filter(|answer| matches!(answer, Answer::Refused { .. } | Answer::Unknown | Answer::Disconnected))
}

fn unexplained_error<'a>(draft: &Draft, history: &'a [Event]) -> Option<&'a Answer> {
    let has_fault = history.iter().any(|event| matches!(event, Event::Command(_)));
    // A conflict has a winner.
    let is_conflict = |answer: &Answer| matches!(answer, Answer::Refused { code, .. } if code == CONFLICT);
    let sessions = draft.statements.chunk_by(|a, b| a.session == b.session).count();
    let may_conflict = !draft.is_queued && errors(history).filter(|it| is_conflict(it)).count() < sessions;

    errors(history).find(|answer| match answer {
        Answer::Refused { code, .. } if DATA_ERRORS.contains(&code.as_str()) => false,
        Answer::Refused { code, .. } if has_fault => !FAULT_ERRORS.contains(&code.as_str()),
        _ if is_conflict(answer) => !may_conflict,
        _ => !has_fault,
    })
}

fn failure_of(finding: &Finding, sessions: &Sessions) -> Failure {
    let kind = if finding.cause == Cause::Plait { "invariant" } else { "serial" };
    Failure {
        kind: kind.to_owned(),
        sentence: finding.sentence.clone(),
        table: finding.table(sessions),
        scenario: finding.scenario(sessions, &[], &str::to_owned),
    }
}

fn failure_of_error(error: &Answer, history: &[Event], sessions: &Sessions) -> Failure {
    let sentence = format!("Nothing explains this answer: {}", error.explained());
    let failure = failure_of(&Finding { cause: Cause::Plait, sentence, history: history.to_vec() }, sessions);

    let scenario = failure.scenario.replace(&format!("{error}\n"), "ok\n");
    Failure { kind: error.to_string(), scenario, ..failure }
}

fn search(draft: &Draft, runs: u64, checked: &mut Checked) -> Res<Option<Failure>> {
    let scenario = Arc::new(draft.parse(&draft.text())?);
    let simulator = Simulator::new(&scenario, &[], None)?;
    let sessions = Arc::new(Sessions::of(scenario)?);

    for run in sample(&simulator, &sessions, draft.seed, runs) {
        let (verdict, history) = run?;
        checked.runs += 1;
        checked.complete_runs += u64::from(errors(&history).next().is_none());

        match verdict {
            SearchVerdict::Valid => {}
            SearchVerdict::Invalid(finding) => return Ok(Some(failure_of(&finding, &sessions))),
            SearchVerdict::Unknown(why) => return Err(Fail::bug("a run has no verdict", why)),
        }
        if let Some(error) = unexplained_error(draft, &history) {
            return Ok(Some(failure_of_error(error, &history, &sessions)));
        }
    }
    Ok(None)
}

/// Makes up to `runs` runs. A scenario that can't be run has failed too.
pub fn check(draft: &Draft, runs: u64) -> Checked {
    let mut checked = Checked::default();
    checked.failure = search(draft, runs, &mut checked).unwrap_or_else(|fail| {
        Some(Failure {
            kind: fail.what.rsplit(": ").next().unwrap_or_default().to_owned(),
            sentence: format!("{}: {}", fail.what, fail.why),
            table: String::new(),
            scenario: draft.text(),
        })
    });
    checked
}
