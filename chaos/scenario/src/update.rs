//! Writes the answers of a run into its scenario.
//!
//! Invariant: only lines of answers change. An expectation that is met stays as it is written, and so does each check.

use crate::{Answer, Event, Expected, Scenario};
use std::collections::{BTreeMap, BTreeSet};

const LOCK_WAIT_TIMEOUT: &str = "1205";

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
                // A later line may release the lock. The next run shows that, and the answers after it.
                Event::Step { step, answer: Answer::Refused { code, .. }, .. }
                    if differs
                        && code == LOCK_WAIT_TIMEOUT
                        && step.expected.is_given()
                        && !step.expected.names(&Answer::Waits) =>
                {
                    edits.replace(
                        &step.expected,
                        indent(step.place.line),
                        &step.expected.corrected(&Answer::Waits),
                    );
                    break;
                }
                Event::Step { step, answer, .. } => {
                    let is_missing = !step.expected.is_given() && step.is_worth_showing(answer);
                    if differs || is_missing {
                        edits.replace(
                            &step.expected,
                            indent(step.place.line),
                            &step.expected.corrected(answer),
                        );
                    }
                }
                Event::LateAnswer { step, answer, expected, .. } if differs || !expected.is_given() => {
                    edits.replace(
                        expected,
                        indent(step.place.line),
                        &format!("{}: {}", step.session, expected.corrected(answer)),
                    );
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
