//! Shows a run as a table with a column for each session. Each step has the number of its line, its whole text, and its answer.

use crate::difference::answer_text;
use plait_scenario::{Answer, Command, Event, Moment};
use plait_words::columns::{Columns, RULE_CHARS};

fn fault_text(command: &Command) -> String {
    let when = match command.moment {
        None => String::new(),
        Some(Moment::BeforeCommit) => ", as the next step arrives".to_owned(),
        Some(Moment::InCommit(1)) => ", while the next step is replicated".to_owned(),
        Some(Moment::InCommit(number)) => format!(", while entry {number} of the next step is replicated"),
        Some(Moment::BeforeReply) => ", between the next step's commit and its reply".to_owned(),
    };
    format!(" {}{when} ", command.words.join(" "))
}

pub(crate) struct Table<'a> {
    pub names: &'a [&'a str],
    /// False for one server, where no node is worth naming.
    pub has_nodes: bool,
    pub history: &'a [Event],
}

impl Table<'_> {
    fn heading(&self, name: &str) -> String {
        let node = self.history.iter().find_map(|event| match event {
            Event::Step { step, node, .. } if step.session == name && self.has_nodes => Some(*node),
            _ => None,
        });
        match node {
            Some(node) if node.at() == 0 => format!("{name} on {node}, the leader"),
            Some(node) => format!("{name} on {node}"),
            None => name.to_owned(),
        }
    }

    fn cell(&self, number: Option<usize>, session: &str, text: &str) -> Vec<String> {
        let column = self.names.iter().position(|name| *name == session).unwrap_or_default();
        Columns(self.names.len()).cell(number, column, text)
    }

    fn rows_of(&self, event: &Event) -> Vec<String> {
        let reply = |session| {
            self.cell(None, session, &format!("=> {}", event.shown(&answer_text).unwrap_or_default()))
        };
        match event {
            Event::Step { step, answer, .. } if step.is_quit() || *answer == Answer::Skipped => Vec::new(),
            Event::Step { step, answer, variables, is_simultaneous, .. } => {
                let when = if *is_simultaneous { "(at the same time) " } else { "" };
                let mut rows =
                    self.cell(Some(step.place.line), &step.session, &format!("{when}{}", step.text));
                if step.is_worth_showing(answer) || !variables.is_empty() {
                    rows.extend(reply(&step.session));
                }
                rows
            }
            Event::LateAnswer { step, .. } => reply(&step.session),
            Event::Command(command) => vec![format!("{:*^1$}", fault_text(command), RULE_CHARS)],
            Event::Check { .. } | Event::NoLateAnswer { .. } => Vec::new(),
        }
    }

    pub fn text(&self) -> String {
        let mut lines =
            Columns(self.names.len()).head("line", self.names.iter().map(|name| self.heading(name)));
        lines.extend(self.history.iter().flat_map(|event| self.rows_of(event)));
        lines.join("\n")
    }
}
