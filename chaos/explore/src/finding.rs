//! A wrong run, and the scenario that repeats it.

use crate::sessions::Sessions;
use crate::table::Table;
use plait_scenario::{Answer, Event, Expected, Like, Scenario, Step, variables_text};
use plait_words::columns::wrapped;
use plait_words::text::quoted;
use std::collections::BTreeSet;

const COMMENT_CHARS: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Check,
    NotSerial,
    /// A session has got an error that the scenario forbids.
    Error,
    /// An invariant of the simulator is broken.
    Plait,
}

#[derive(Debug)]
pub struct Finding {
    pub cause: Cause,
    pub sentence: String,
    pub history: Vec<Event>,
}

/// The lines of a new scenario. Each remembers the line of the explored file from which it comes.
#[derive(Default)]
struct Draft(Vec<(Option<usize>, String)>);

impl Draft {
    fn push(&mut self, text: impl ToString) {
        self.0.push((None, text.to_string()));
    }

    fn push_step(&mut self, prefix: &str, step: &Step, expected: &Expected) {
        self.0.push(((!step.is_quit()).then_some(step.place.line), format!("{prefix}{step}")));
        if expected.is_given() {
            self.push(expected.text());
        }
    }

    fn push_answer(&mut self, prefix: &str, event: &Event) {
        let (Event::Step { answer, variables, .. } | Event::LateAnswer { answer, variables, .. }) = event
        else {
            return;
        };
        let comment =
            if variables.is_empty() { String::new() } else { format!("  # {}", variables_text(variables)) };
        self.push(format!("{prefix}{}{comment}", answer.explained()));
    }

    /// Replaces the number in a sentence's first "line N" by that of the same step here. The draft follows `above` lines.
    ///
    /// If that line has become several steps, the sentence is about the last one that was sent.
    fn renumbered(&self, sentence: &str, above: usize) -> String {
        let mut renumbered = sentence.to_owned();
        let mut number = above + 1;
        for (origin, text) in &self.0 {
            let old = origin.map(|line| format!(" in line {line} "));
            if let Some(old) =
                old.filter(|old| sentence.find(old).is_some_and(|at| Some(at) == sentence.find(" in line ")))
            {
                renumbered = sentence.replacen(&old, &format!(" in line {number} "), 1);
            }
            number += text.split('\n').count();
        }
        renumbered
    }

    fn push_settings(&mut self, scenario: &Scenario, overrides: &[String]) {
        if let Some(like) = scenario.like {
            self.push(format!("$ up --like {like}"));
        }
        for setting in scenario.settings.iter().map(|(_, setting)| setting).chain(overrides) {
            self.push(format!("$ up --set {}", quoted(setting)));
        }
        if scenario.passes_variables {
            self.push("$ variables on");
        }
    }

    fn push_event(&mut self, event: &Event) {
        match event {
            Event::Step { step, answer: Answer::Skipped, .. } => {
                self.push(step);
                self.push_answer("", event);
            }
            Event::Step { step, answer, variables, is_simultaneous, .. } => {
                self.push_step(if *is_simultaneous { "& " } else { "" }, step, &Expected::default());
                if step.is_worth_showing(answer) || !variables.is_empty() {
                    self.push_answer("", event);
                }
            }
            Event::LateAnswer { step, .. } => self.push_answer(&format!("{}: ", step.session), event),
            Event::Command(command) => self.push(command),
            Event::Check { .. } | Event::NoLateAnswer { .. } => {}
        }
    }
}

impl Finding {
    /// The first words of a saved finding.
    pub const HEADING: &str = "# Found by exploring";

    /// The sentence for a broken invariant.
    pub fn blame_plait(violation: &str) -> String {
        format!(
            "The fault is Plait's, and not the scenario's. Please report that it breaks the invariant {violation}"
        )
    }

    pub fn has_fault(&self) -> bool {
        self.history.iter().any(|event| matches!(event, Event::Command(_)))
    }

    /// True if whole sessions have run one after another, without a fault. Then no race explains the finding.
    pub fn is_serial(&self) -> bool {
        let mut sessions = Vec::new();
        for event in &self.history {
            match event {
                Event::Step { answer: Answer::Waits, .. } | Event::Step { is_simultaneous: true, .. } => {
                    return false;
                }
                Event::Step { step, .. } => sessions.push(&step.session),
                _ => {}
            }
        }

        sessions.dedup();
        let is_unbroken = sessions.len() == BTreeSet::from_iter(&sessions).len();
        is_unbroken && !self.has_fault() && self.cause != Cause::Plait
    }

    pub fn table(&self, sessions: &Sessions) -> String {
        let has_nodes = sessions.scenario.like != Some(Like::Innodb);
        Table { names: &sessions.names(), has_nodes, history: &self.history }.text()
    }

    /// The scenario that repeats the run. `relocate` gives the name by which the new file finds that of a `SOURCE`.
    pub fn scenario(
        &self,
        sessions: &Sessions,
        overrides: &[String],
        relocate: &dyn Fn(&str) -> String,
    ) -> String {
        let scenario = &sessions.scenario;
        let mut draft = Draft::default();
        draft.push_settings(scenario, overrides);
        for step in &scenario.written_setup {
            let text = step.source().map_or(step.text.clone(), |name| format!("SOURCE {}", relocate(name)));
            draft.push_step("", &Step { text, ..step.clone() }, &step.expected);
        }

        draft.push("");
        self.history.iter().for_each(|event| draft.push_event(event));

        draft.push("");
        scenario.checks().for_each(|check| draft.push_step("", check, &check.expected));
        if !self.has_fault() {
            scenario.forbidden.iter().for_each(|rule| draft.push(format!("check> {rule}")));
        }
        if sessions.must_be_serial() && self.cause != Cause::Error {
            draft.push("check> serial");
        }

        // A longer number may make its line longer, but must not add one.
        let mut comments = wrapped(&self.sentence, COMMENT_CHARS);
        let heading_lines = 1 + comments.len();
        if let Some(first) = comments.first_mut() {
            *first = draft.renumbered(first, heading_lines);
        }

        let mut lines = vec![format!("{} {}:", Finding::HEADING, scenario.name.escape_debug())];
        lines.extend(comments.iter().map(|line| format!("# {line}")));
        lines.extend(draft.0.into_iter().map(|(_, text)| text));
        lines.join("\n") + "\n"
    }
}
