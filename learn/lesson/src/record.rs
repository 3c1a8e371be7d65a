//! What a learner sees of a lab: its steps, their results, and its record, which can be written as a report.

use crate::facts::Figures;
use crate::lab::{Lab, letter};
use crate::rules::fill;
use plait_words::answer::Answer;
use plait_words::slot::Slot;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// A lab in the list of all labs.
#[derive(Debug, Clone, Serialize)]
pub struct Listed {
    pub id: String,
    pub number: Option<u32>,
    pub title: String,
    pub minutes: u32,
    pub passed: bool,
    pub under_way: bool,
}

/// A step as the learner sees it.
#[derive(Debug, Clone, Serialize)]
pub struct Shown {
    pub number: usize,
    pub say: String,
    /// The command to type; for a session, the command that opens it. `None` if the step is Ctrl-C.
    pub command: Option<String>,
    pub background: bool,
    pub session: Option<String>,
    pub node: Option<Slot>,
    /// The statements to type into the session.
    pub sql: Option<String>,
    /// True if the learner must find an answer.
    pub asks: bool,
}

/// The result of a step.
#[derive(Debug, Default, Clone, Serialize)]
pub struct Ran {
    /// False if the step was refused and should not have been, or the other way round.
    pub as_expected: bool,
    pub output: String,
    /// The answers in a session.
    pub answers: Vec<Answer>,
}

/// A command that has ended, with its result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Entry {
    /// The command in its plain spelling, without `plait` and its global options.
    pub words: Vec<String>,
    /// The same as it was typed, perhaps with other names and with roles.
    #[serde(default)]
    pub typed: Vec<String>,
    pub from_us: u64,
    pub to_us: u64,
    pub exit: u8,
    pub result: Value,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Checked {
    pub say: String,
    pub passed: bool,
    /// What was found and where; if the check failed, also what was expected.
    pub seen: String,
    pub next: Option<String>,
}

/// The state of a lab at its last check.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub id: String,
    pub title: String,
    pub passed: bool,
    pub question: String,
    pub prediction: Option<String>,
    /// These three are `None` until all checks pass.
    pub predicted_right: Option<bool>,
    pub explanation: Option<String>,
    pub ending: Option<String>,
    pub checks: Vec<Checked>,
    pub figures: BTreeMap<String, String>,
    pub commands: Vec<String>,
    /// The story of each fault.
    pub faults: Vec<String>,
    /// Number of hints that were asked for.
    pub hints: usize,
    pub solved_by_plait: bool,
    /// One line for each attempt, oldest first. The other fields are those of one attempt.
    pub attempts: Vec<String>,
}

impl Record {
    /// The result of these checks. `prediction` is the index of an answer.
    pub fn new(lab: &Lab, prediction: Option<usize>, checks: Vec<Checked>, figures: Figures) -> Record {
        let (question, passed) = (lab.question(), checks.iter().all(|check| check.passed));
        let named = |at: usize| format!("({}) {}", letter(at), question.answers[at]);
        let right = usize::from(question.right as u8 - b'a');
        Record {
            id: lab.id.clone(),
            title: lab.title().to_owned(),
            passed,
            question: question.text.clone(),
            prediction: prediction.map(named),
            predicted_right: passed.then_some(prediction == Some(right)),
            explanation: passed.then(|| format!("{} {}", named(right), question.because)),
            ending: passed.then(|| fill(lab.ending(), |name| figures.get(name).cloned())),
            checks,
            figures,
            ..Record::default()
        }
    }
}

/// Makes one line of Markdown that shows this text as it is.
pub fn escaped(text: &str) -> String {
    let mut line = String::new();
    for sign in text.chars() {
        if "\\`*_~[]<>&#".contains(sign) {
            line.push('\\');
        }
        line.push(if sign.is_control() { ' ' } else { sign });
    }
    line
}

/// Writes results as Markdown. Everything that a lab or a learner wrote is escaped or in a code block, so it stays text.
pub fn report(records: &[Record]) -> String {
    let passed = records.iter().filter(|record| record.passed).count();
    let mut text = format!("# Plait labs: {passed} of {} passed\n", records.len());
    for record in records {
        let state = if record.passed { "passed" } else { "not finished" };
        text += &format!("\n## Lab {}: {} ({state})\n", escaped(&record.id), escaped(&record.title));

        let mut part = |head: &str, lines: Vec<String>| {
            if !lines.is_empty() {
                text += &format!("\n{head}\n\n");
                lines
                    .iter()
                    .flat_map(|line| line.split(['\n', '\r']))
                    .for_each(|line| text += &format!("    {line}\n"));
            }
        };
        let how = if record.solved_by_plait { "plait lab solve" } else { "the learner" };
        let work = format!("steps done by {how}; hints used: {}", record.hints);
        part("Attempts", if record.attempts.is_empty() { vec![work] } else { record.attempts.clone() });

        let question = Some(record.question.clone()).filter(|text| !text.is_empty());
        part("Question and prediction", question.into_iter().chain(record.prediction.clone()).collect());
        part("Commands, with their times in UTC", record.commands.clone());
        part("Faults", record.faults.clone());
        let check = |check: &Checked| {
            format!("[{}] {} ({})", if check.passed { 'x' } else { ' ' }, check.say, check.seen)
        };
        part("Evidence", record.checks.iter().map(check).collect());
        part("Result", record.explanation.iter().chain(&record.ending).cloned().collect());
    }
    text
}
