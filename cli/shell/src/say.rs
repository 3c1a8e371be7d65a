//! Output of commands: steps on standard error while a command runs, and its result on standard output.
//!
//! On a terminal, the line of a step is updated while the step runs. Elsewhere each step prints one line at its end, so
//! that a log stays readable. Every state has a word and a symbol, never only a colour.

mod line;
mod stdout;

use clap::ValueEnum;
use line::Shows;
use plait_control::context::{News, Reporter};
use plait_control::text;
pub use plait_control::text::wrap;
use std::io::{IsTerminal, Write};
use std::time::Instant;

pub use plait_control::context::Step;
pub use plait_control::text::{bytes, count, lasting, span};
pub use stdout::{exit_code, is_output_open, print_line};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Progress {
    Auto,
    Tty,
    Plain,
    Json,
    Quiet,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Color {
    Auto,
    Always,
    Never,
}

/// The form of a command's output.
#[derive(Debug, Clone, Copy)]
pub struct Say {
    progress: Progress,
    color: bool,
    ascii: bool,
    pub json: bool,
    /// True if the JSON document is part of a larger one, which the caller prints.
    pub(crate) is_part: bool,
}

thread_local! {
    static LAST_RESULT: std::cell::RefCell<serde_json::Value> = const { std::cell::RefCell::new(serde_json::Value::Null) };
}

/// The document of the last result, whether it was printed as JSON or as text.
pub(crate) fn last_result() -> serde_json::Value {
    LAST_RESULT.with_borrow(Clone::clone)
}

/// True if this program runs in the background of its terminal, as with `plait load bank &`. Its output could
/// then appear in the middle of a line that the user is typing.
fn in_background() -> bool {
    let group = rustix::termios::tcgetpgrp(std::io::stderr());
    group.is_ok_and(|group| group != rustix::process::getpgrp())
}

fn set(name: &str) -> bool {
    std::env::var_os(name).is_some_and(|value| !value.is_empty())
}

impl Say {
    pub fn new(progress: Progress, color: Color, json: bool) -> Say {
        let terminal = std::io::stderr().is_terminal();
        let dumb = std::env::var("TERM").is_ok_and(|term| term == "dumb");
        let progress = match progress {
            Progress::Auto if terminal && !dumb && !set("CI") => Progress::Tty,
            Progress::Auto => Progress::Plain,
            chosen => chosen,
        };
        let color = match color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto if set("NO_COLOR") => false,
            Color::Auto if set("FORCE_COLOR") || set("CLICOLOR_FORCE") => true,
            Color::Auto => std::io::stdout().is_terminal() && terminal && !dumb,
        };
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
            .iter()
            .find_map(|name| std::env::var(name).ok().filter(|v| !v.is_empty()));
        let ascii = !locale.unwrap_or_default().to_ascii_lowercase().replace('-', "").contains("utf8");
        Say { progress, color, ascii, json, is_part: false }
    }

    /// The same form for one of several commands that share a JSON document.
    pub(crate) fn as_part(&self) -> Say {
        Say { is_part: true, ..*self }
    }

    /// Until the result is dropped, a terminal shows the time that has passed whenever nothing else is shown.
    pub(crate) fn clock(&self) -> Option<line::Clock> {
        (self.progress == Progress::Tty)
            .then(|| line::Clock::start(format!("{} still working", self.arrow())))
    }

    fn paint(&self, code: u8, text: &str) -> String {
        if self.color { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }

    pub fn good(&self, text: &str) -> String {
        self.paint(32, text)
    }

    pub fn bad(&self, text: &str) -> String {
        self.paint(31, text)
    }

    pub fn warn(&self, text: &str) -> String {
        self.paint(33, text)
    }

    pub fn strong(&self, text: &str) -> String {
        self.paint(1, text)
    }

    pub fn tick(&self) -> &'static str {
        if self.ascii { "+" } else { "✔" }
    }

    pub fn cross(&self) -> &'static str {
        if self.ascii { "x" } else { "✖" }
    }

    fn arrow(&self) -> &'static str {
        if self.ascii { ">" } else { "▸" }
    }

    /// Prints a note to standard error.
    pub fn note(&self, text: &str) {
        match self.progress {
            Progress::Quiet => {}
            Progress::Json => {
                tell(serde_json::json!({ "schema": "plait.note/1", "text": text }));
            }
            _ => tell(format_args!("{} {text}", self.warn("!"))),
        }
    }

    /// Begins a step.
    pub fn step(&self, id: &'static str, text: impl Into<String>) -> Step<'_> {
        self.step_since(id, text, Instant::now())
    }

    /// Begins a step whose time is counted from `began`.
    pub fn step_since(&self, id: &'static str, text: impl Into<String>, began: Instant) -> Step<'_> {
        Step::begin(self, id, text.into(), began)
    }

    /// Prints the result: one JSON document with `--json`, otherwise the text.
    pub fn result(&self, verb: &str, document: serde_json::Value, text: impl FnOnce() -> String) {
        let text = if self.json { String::new() } else { text() };
        self.print_result(verb, document, &text);
    }

    fn print_result(&self, verb: &str, document: serde_json::Value, text: &str) {
        LAST_RESULT.set(if document.is_object() { document.clone() } else { serde_json::Value::Null });
        if self.json && self.is_part {
            return;
        }
        if self.json {
            let mut whole = serde_json::Map::new();
            whole.insert("schema".into(), format!("plait.{verb}/1").into());
            match document {
                serde_json::Value::Object(fields) => whole.extend(fields),
                other => {
                    whole.insert("value".into(), other);
                }
            }
            print_line(&serde_json::Value::Object(whole).to_string());
        } else if !text.is_empty() {
            // When this program runs in the background, the current line holds the shell's prompt. So start a new line.
            if std::io::stdout().is_terminal() && in_background() {
                print_line("");
            }
            print_line(text.trim_end_matches('\n'));
        }
    }

    pub fn failed(&self, fail: &plait_control::fail::Fail) {
        if self.json && self.is_part {
            return;
        }
        if self.json {
            print_line(&fail.json().to_string());
        } else {
            tell(format_args!("{} {fail}", self.bad(&format!("{} error:", self.cross()))));
        }
    }
}

/// Prints a line to standard error. The program continues even if the pipe is closed
/// (`plait up 2>&1 | head -1`).
pub fn tell(text: impl std::fmt::Display) {
    let _ = line::print(Shows::Nothing, || writeln!(std::io::stderr(), "{text}"));
}

/// Prints to standard error without ending the line.
fn show(text: impl std::fmt::Display) {
    let _ = line::print(Shows::Step, || write!(std::io::stderr(), "{text}"));
}

impl Reporter for Say {
    fn note(&self, text: &str) {
        Say::note(self, text);
    }

    fn step(&self, id: &str, text: &str, news: News<'_>) {
        let live = self.progress == Progress::Tty && !in_background();
        let json = |state: &str, text: &str| serde_json::json!({ "schema": "plait.step/1", "step": id, "state": state, "text": text });
        match news {
            News::Begun if live => show(format_args!("{} {text}", self.arrow())),
            News::Begun if self.progress == Progress::Json => tell(json("begun", text)),
            News::Now { now, .. } if live => show(format_args!("{} {text}: {now}", self.arrow())),
            News::Now { now, figures: Some(figures) } if self.progress == Progress::Json => {
                let mut line = json("running", &format!("{text}: {now}"));
                line["figures"] = figures.clone();
                tell(line);
            }
            News::Ended { good, outcome, took } => {
                let text = if outcome.is_empty() { text.to_owned() } else { format!("{text}: {outcome}") };
                let mark = if good { self.good(self.tick()) } else { self.bad(self.cross()) };
                match self.progress {
                    Progress::Json => {
                        let mut line = json(if good { "done" } else { "failed" }, &text);
                        line["took_s"] = took.as_secs_f64().into();
                        tell(line);
                    }
                    Progress::Tty if live => tell(format_args!("{mark} {text}  {}", span(took))),
                    Progress::Plain | Progress::Auto => tell(format_args!("{mark} {text}  {}", span(took))),
                    Progress::Tty | Progress::Quiet => {}
                }
            }
            News::Begun | News::Now { .. } => {}
        }
    }
}

/// Lays out a table. Each column is as wide as its widest cell on a terminal.
pub fn table(rows: &[Vec<String>]) -> String {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |c: usize| {
        rows.iter().filter_map(|row| row.get(c)).map(|cell| text::columns(cell)).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let mut text = String::new();
    for row in rows {
        let mut line = String::new();
        for (c, cell) in row.iter().enumerate() {
            line.push_str(cell);
            line.extend(std::iter::repeat_n(' ', widths[c] - text::columns(cell) + 2));
        }
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_lines_up() {
        let rows = [vec!["node".into(), "state".into()], vec!["n1".into(), "Synced".into()]];
        assert_eq!(table(&rows), "node  state\nn1    Synced\n");

        let rows = ["日本", "abc", "e\u{301}"].map(|cell| vec![cell.into(), "x".into()]);
        assert_eq!(table(&rows), "日本  x\nabc   x\ne\u{301}     x\n");
    }

    #[test]
    fn a_text_is_broken_between_words() {
        assert_eq!(wrap("one two three four", 9), "one two\nthree\nfour");
        assert_eq!(wrap("incomprehensible words", 5), "incomprehensible\nwords");
    }
}
