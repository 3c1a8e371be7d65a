//! Shows a wrong run as a table with a column for each session, and writes it as a scenario.

use crate::difference::answer_text;
use crate::sessions::Sessions;
use plait_scenario::{Answer, Command, Event, Expected, Moment, Step};
use plait_words::text::{quoted, wrap};

const TABLE_CHARS: usize = 100;
const GAP_CHARS: usize = 3;
/// Long steps are shortened until the table has this number of lines, or one for each step and each answer.
const TABLE_LINES: usize = 28;
const CELL_LINES_MAX: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Check,
    NotSerial,
    /// An invariant of the simulator is broken.
    Plait,
}

#[derive(Debug)]
pub struct Finding {
    pub cause: Cause,
    pub sentence: String,
    pub history: Vec<Event>,
}

fn wrapped(text: &str, width: usize) -> Vec<String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    wrap(&words.join(" "), width).lines().map(str::to_owned).collect()
}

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

fn with_expected(step: String, expected: &Expected) -> String {
    if expected.is_given() { format!("{step}\n{}", expected.text()) } else { step }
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

    pub fn table(&self, sessions: &Sessions) -> String {
        let mut lines = Vec::new();
        for cell_lines in (1..=CELL_LINES_MAX).rev() {
            lines = self.table_lines(&sessions.names(), cell_lines);
            if lines.len() <= TABLE_LINES {
                break;
            }
        }
        lines.join("\n")
    }

    fn heading(&self, name: &str) -> String {
        let node = self.history.iter().find_map(|event| match event {
            Event::Step { step, node, .. } if step.session == name => Some(*node),
            _ => None,
        });
        match node {
            Some(node) if node.at() == 0 => format!("{name} on {node}, the leader"),
            Some(node) => format!("{name} on {node}"),
            None => name.to_owned(),
        }
    }

    fn table_lines(&self, names: &[&str], cell_lines: usize) -> Vec<String> {
        let width = TABLE_CHARS / names.len();
        let cell = |step: &Step, text: &str| {
            let column = names.iter().position(|name| *name == step.session).unwrap_or_default();
            let mut lines = wrapped(text, width - GAP_CHARS - 2);
            if lines.len() > cell_lines {
                lines.truncate(cell_lines);
                lines[cell_lines - 1].push('…');
            }
            let indent =
                move |(at, line): (usize, String)| " ".repeat(column * width + 2 * at.min(1)) + &line;
            lines.into_iter().enumerate().map(indent)
        };
        let reply = |step: &Step, answer: &Answer| cell(step, &format!("=> {}", answer_text(answer)));

        let headings: Vec<String> =
            names.iter().map(|name| format!("{:width$}", self.heading(name))).collect();
        let rules = vec!["-".repeat(width - GAP_CHARS); names.len()];
        let mut lines = vec![headings.concat().trim_end().to_owned(), rules.join(&" ".repeat(GAP_CHARS))];
        for event in &self.history {
            match event {
                Event::Step { step, answer, is_simultaneous, .. }
                    if !step.is_quit() && *answer != Answer::Skipped =>
                {
                    let when = if *is_simultaneous { "(at the same time) " } else { "" };
                    lines.extend(cell(step, &format!("{when}{}", step.text)));
                    if step.is_worth_showing(answer) {
                        lines.extend(reply(step, answer));
                    }
                }
                Event::LateAnswer { step, answer, .. } => lines.extend(reply(step, answer)),
                Event::Command(command) => {
                    lines.push(format!("{:*^1$}", fault_text(command), width * names.len() - GAP_CHARS));
                }
                _ => {}
            }
        }
        lines
    }

    /// The scenario that repeats the run. `relocate` gives the name by which the new file finds that of a `SOURCE`.
    pub fn scenario(
        &self,
        sessions: &Sessions,
        overrides: &[String],
        relocate: &dyn Fn(&str) -> String,
    ) -> String {
        let scenario = &sessions.scenario;
        let mut lines = vec![format!(
            "{} {}, to whose lines this refers:",
            Finding::HEADING,
            scenario.name.escape_debug()
        )];
        lines.extend(wrapped(&self.sentence, TABLE_CHARS).iter().map(|line| format!("# {line}")));

        for setting in scenario.settings.iter().map(|(_, setting)| setting).chain(overrides) {
            lines.push(format!("$ up --set {}", quoted(setting)));
        }
        for step in &scenario.written_setup {
            let text = step.source().map_or(step.text.clone(), |name| format!("SOURCE {}", relocate(name)));
            lines.push(with_expected(Step { text, ..step.clone() }.to_string(), &step.expected));
        }

        lines.push(String::new());
        for event in &self.history {
            match event {
                Event::Step { step, answer, is_simultaneous, .. } => {
                    lines.push(format!("{}{step}", if *is_simultaneous { "& " } else { "" }));
                    if step.is_worth_showing(answer) {
                        lines.push(answer.to_string());
                    }
                }
                Event::LateAnswer { step, answer, .. } => lines.push(format!("{}: {answer}", step.session)),
                Event::Command(command) => lines.push(command.to_string()),
                Event::Check { .. } | Event::NoLateAnswer { .. } => {}
            }
        }

        lines.push(String::new());
        lines.extend(scenario.checks().map(|check| with_expected(check.to_string(), &check.expected)));
        if sessions.must_be_serial() {
            lines.push("check> serial".to_owned());
        }
        lines.join("\n") + "\n"
    }
}
