//! The events of a run, and their comparison with the expected answers.

use crate::variables_text;
use crate::{Answer, Command, Expected, Place, Step, Variables};
use plait_words::slot::Slot;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub enum Event {
    /// `is_simultaneous` is true if the step was sent together with the one before it. `variables` are those that it has
    /// set, or has sent to the cache.
    Step {
        step: Arc<Step>,
        node: Slot,
        answer: Answer,
        variables: Variables,
        is_simultaneous: bool,
    },
    /// The answer to a step that has waited.
    LateAnswer {
        step: Arc<Step>,
        answer: Answer,
        variables: Variables,
        expected: Expected,
    },
    /// The file expects a late answer of a session that does not wait.
    NoLateAnswer {
        place: Place,
        session: String,
        expected: Expected,
    },
    Command(Command),
    /// The answer of the first node on which the check fails, or else of the last node.
    Check {
        step: Arc<Step>,
        node: Slot,
        answer: Answer,
    },
}

/// An answer that the scenario does not allow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    pub place: Place,
    pub what: String,
    /// The step, as the file has it.
    pub step: String,
    pub expected: String,
    pub actual: String,
}

pub(crate) fn check_passes(step: &Step, answer: &Answer) -> bool {
    if step.expected.is_given() {
        return step.expected.allows(answer);
    }
    matches!(answer, Answer::Rows { rows, .. } if rows.is_empty())
}

fn mismatch(what: String, step: &Step, expected: &Expected, usual: &str, answer: &Answer) -> Mismatch {
    let is_syntax_error = matches!(answer, Answer::Refused { code, .. } if code == "1064");
    let ends_with_row = step.text.lines().skip(1).last().is_some_and(|line| line.trim().starts_with('('));
    let hint = if is_syntax_error && ends_with_row { "; an expected row must not be indented" } else { "" };

    Mismatch {
        place: step.place.clone(),
        what: what + hint,
        step: step.to_string(),
        expected: if expected.is_given() { expected.text() } else { usual.to_owned() },
        actual: answer.explained(),
    }
}

impl Event {
    pub fn place(&self) -> &Place {
        match self {
            Event::Step { step, .. } | Event::LateAnswer { step, .. } | Event::Check { step, .. } => {
                &step.place
            }
            Event::NoLateAnswer { place, .. } => place,
            Event::Command(command) => &command.place,
        }
    }

    /// A session's step with its answer, which may be that it waits.
    pub fn answered(&self) -> Option<(&Arc<Step>, &Answer)> {
        match self {
            Event::Step { step, answer, .. } | Event::LateAnswer { step, answer, .. } => Some((step, answer)),
            _ => None,
        }
    }

    /// The answer for a reader: with the values of its variables, and with the cause of an error. `answer_text` writes the
    /// answer itself. `None` if there is nothing to say.
    pub fn shown(&self, answer_text: &dyn Fn(&Answer) -> String) -> Option<String> {
        let (step, answer, values) = match self {
            Event::Step { step, answer, variables, .. }
            | Event::LateAnswer { step, answer, variables, .. } => (step, answer, variables),
            Event::Check { step, answer, .. } => (step, answer, &Variables::new()),
            _ => return None,
        };
        let variables = variables_text(values);

        // The count of SELECT … INTO looks like its value.
        let is_only_count = matches!(answer, Answer::Done(_)) && !step.writes();
        let is_left_out = step.passing.as_ref().is_some_and(|it| it.calls(values).is_empty());
        Some(match answer.cause() {
            None if is_left_out && answer.is_success() => format!("not sent: {variables}"),
            Some(cause) => format!("{answer}: {cause}"),
            None if variables.is_empty() => answer_text(answer),
            None if is_only_count => variables,
            None => format!("{}; {variables}", answer_text(answer)),
        })
    }

    pub fn mismatch(&self) -> Option<Mismatch> {
        match self {
            Event::Step { step, node, answer, .. } if !step.expected.allows(answer) => {
                let what = format!("{} got an unexpected answer from {node}", step.session);
                Some(mismatch(what, step, &step.expected, "ok", answer))
            }
            Event::LateAnswer { step, answer, expected, .. } if !expected.allows(answer) => {
                let what = format!(
                    "{} waited until line {}, and got an unexpected answer",
                    step.session,
                    expected.last_line()
                );
                Some(mismatch(what, step, expected, "ok", answer))
            }
            Event::NoLateAnswer { place, session, expected } => Some(Mismatch {
                place: place.clone(),
                what: format!("{session} does not wait here, because it has got its answer before"),
                step: String::new(),
                expected: format!("{session}: {}", expected.text()),
                actual: String::new(),
            }),
            Event::Check { step, node, answer } if !check_passes(step, answer) => {
                let rule = if step.expected.is_given() {
                    ""
                } else {
                    "; it must return no row, unless rows stand below it"
                };
                Some(mismatch(
                    format!("the check fails on {node}{rule}"),
                    step,
                    &step.expected,
                    "no rows",
                    answer,
                ))
            }
            _ => None,
        }
    }
}

impl Step {
    /// False for an answer that says nothing, such as that to a BEGIN.
    pub fn is_worth_showing(&self, answer: &Answer) -> bool {
        *answer != Answer::Done(0) || self.writes()
    }

    fn writes(&self) -> bool {
        self.keywords().iter().any(|words| ["INSERT", "UPDATE", "DELETE"].contains(&&*words[0]))
    }
}
