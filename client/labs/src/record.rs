//! The results of labs. The newest result of each lab outlives its cluster, and can be written as a report.

use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::home;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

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
}

impl Record {
    /// Keeps this result. A lab that was passed stays so when it is begun again.
    pub(crate) fn save(&self, shelf: &Path) -> Res<()> {
        let path = shelf.join(format!("{}.json", self.id));
        if !self.passed && read(&path).is_some_and(|earlier| earlier.passed) {
            return Ok(());
        }
        home::make_dir(shelf)?;
        home::replace(&path, &serde_json::to_string(self).expect("a record is JSON"))
    }
}

fn read(path: &Path) -> Option<Record> {
    serde_json::from_slice(&std::fs::read(path).ok()?).ok()
}

/// The results of all labs that were checked in this data directory, sorted by id.
pub fn records(ctx: &Context) -> Vec<Record> {
    let paths = std::fs::read_dir(crate::sitting::shelf(ctx))
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    let mut all: Vec<Record> = paths
        .filter(|path| path.extension().is_some_and(|end| end == "json"))
        .filter_map(|path| read(&path))
        .collect();
    all.sort_by(|a, b| a.id.cmp(&b.id));
    all
}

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

/// All labs, with the learner's progress. `more` is an instructor's folder.
pub fn list(ctx: &Context, more: Option<&Path>) -> Res<Vec<Listed>> {
    let (records, current) = (records(ctx), crate::Sitting::current(ctx).ok());
    let listed = |lab: crate::Lab| Listed {
        number: lab.number(),
        title: lab.title().to_owned(),
        minutes: lab.minutes(),
        passed: records.iter().any(|record| record.id == lab.id && record.passed),
        under_way: current.as_ref().is_some_and(|sitting| sitting.lab.id == lab.id),
        id: lab.id,
    };
    Ok(crate::all(more)?.into_iter().map(listed).collect())
}

/// Writes results as Markdown. Everything that a lab or a learner wrote stands in code blocks, so it stays text.
pub fn report(records: &[Record]) -> String {
    let passed = records.iter().filter(|record| record.passed).count();
    let mut text = format!("# Plait labs: {passed} of {} passed\n", records.len());
    for record in records {
        text += if record.passed { "\n## Passed\n" } else { "\n## Not finished\n" };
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
        part(
            "Lab",
            vec![
                format!("{}: {}", record.id, record.title),
                format!("steps done by {how}; hints used: {}", record.hints),
            ],
        );
        part(
            "Question and prediction",
            [record.question.clone()].into_iter().chain(record.prediction.clone()).collect(),
        );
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
