//! Writes the answers of a run into its scenario.
//!
//! Invariant: only lines of answers change. An expectation that is met stays as it is written, and so does each check.

use crate::{Event, Expected, Scenario};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
struct Edits {
    removed: BTreeSet<usize>,
    /// New lines, by the line after which they stand.
    added: BTreeMap<usize, Vec<String>>,
}

impl Edits {
    fn replace(&mut self, old: &Expected, indent: &str, new: &str) {
        self.removed.extend(old.lines.iter().map(|(number, _)| number));
        let lines = new.lines().map(|line| format!("{indent}{line}"));
        self.added.entry(old.last_line()).or_default().extend(lines);
    }
}

impl Scenario {
    /// The scenario's text with the answers of this history.
    pub fn updated(&self, history: &[Event]) -> String {
        let lines: Vec<&str> = self.text.lines().collect();
        let indent = |number: usize| {
            let line = lines[number - 1];
            &line[..line.len() - line.trim_start().len()]
        };

        let mut edits = Edits::default();
        for event in history {
            let differs = event.mismatch().is_some();
            match event {
                Event::Step { step, answer, .. } => {
                    let is_missing = !step.expected.is_given() && step.is_worth_showing(answer);
                    if differs || is_missing {
                        edits.replace(&step.expected, indent(step.place.line), &answer.to_string());
                    }
                }
                Event::LateAnswer { step, answer, expected } if differs || !expected.is_given() => {
                    edits.replace(expected, indent(step.place.line), &format!("{}: {answer}", step.session));
                }
                Event::NoLateAnswer { expected, .. } => edits.replace(expected, "", ""),
                _ => {}
            }
        }
        if edits.added.is_empty() {
            return self.text.clone();
        }

        let mut updated = Vec::new();
        for (line, number) in lines.iter().zip(1..) {
            if !edits.removed.contains(&number) {
                updated.push(*line);
            }
            updated.extend(edits.added.get(&number).into_iter().flatten().map(String::as_str));
        }
        updated.join("\n") + "\n"
    }
}
