//! Failures of commands. Each says what happened, why, and what to do next, and has an exit code.
//!
//! Scripts rely on the exit codes, so their meaning never changes.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The exit codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Code {
    /// A verdict is *invalid*, or a check failed.
    Invalid = 1,
    /// The command line or a configuration file is wrong.
    Usage = 2,
    /// A verdict is *unknown*: not enough evidence for yes or no.
    Unknown = 3,
    /// A deadline passed.
    TimedOut = 4,
    /// The machine lacks something: a port, a directory, a limit, a program.
    Unfit = 5,
    /// There is no such cluster or node, or it is in the wrong state.
    WrongState = 6,
    /// The command was refused, because it could lose data and the user did not explicitly accept that risk.
    Unsafe = 7,
    /// A defect of Plait.
    Bug = 70,
    /// Ended by Ctrl-C (128 + SIGINT).
    Interrupted = 130,
}

/// A failed command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fail {
    pub code: Code,
    pub what: String,
    pub why: String,
    pub next: Vec<String>,
}

pub type Res<T> = Result<T, Fail>;

impl Fail {
    pub fn new(code: Code, what: impl Into<String>, why: impl Into<String>) -> Fail {
        Fail { code, what: what.into(), why: why.into(), next: Vec::new() }
    }

    pub fn usage(what: impl Into<String>, why: impl Into<String>) -> Fail {
        Fail::new(Code::Usage, what, why)
    }

    pub fn unfit(what: impl Into<String>, why: impl Into<String>) -> Fail {
        Fail::new(Code::Unfit, what, why)
    }

    pub fn state(what: impl Into<String>, why: impl Into<String>) -> Fail {
        Fail::new(Code::WrongState, what, why)
    }

    pub fn timeout(what: impl Into<String>, why: impl Into<String>) -> Fail {
        Fail::new(Code::TimedOut, what, why)
    }

    /// Creates the error for a command that failed because a node exited. Reuses the node's exit code if that
    /// code is also meaningful for `plait`.
    pub fn of_node(code: Option<i32>, what: impl Into<String>, why: impl Into<String>) -> Fail {
        let code = match code {
            Some(2) => Code::Usage,
            Some(4) => Code::TimedOut,
            Some(5) => Code::Unfit,
            Some(7) => Code::Unsafe,
            Some(70) => Code::Bug,
            _ => Code::WrongState,
        };
        Fail::new(code, what, why)
    }

    pub fn bug(what: impl Into<String>, why: impl fmt::Display) -> Fail {
        Fail::new(Code::Bug, what, why.to_string())
            .next("this is a defect of Plait: please report it with the output of `plait doctor --json`")
    }

    /// Adds a suggested next step for the user.
    #[must_use]
    pub fn next(mut self, step: impl Into<String>) -> Fail {
        self.next.push(step.into());
        self
    }

    /// Adds a sentence about the state that the failure has left, unless it is empty.
    #[must_use]
    pub fn leaving(mut self, state: &str) -> Fail {
        if !state.is_empty() {
            self.why = format!("{}\n{state}", self.why);
        }
        self
    }

    /// Creates the error for a failed operation on a file or directory.
    pub fn file(doing: &str, path: &std::path::Path, error: &std::io::Error) -> Fail {
        let fail = Fail::unfit(format!("can't {doing} {}", path.display()), error.to_string());
        match error.kind() {
            std::io::ErrorKind::PermissionDenied | std::io::ErrorKind::ReadOnlyFilesystem => {
                fail.next("choose a directory that you may write: `--data-dir DIR` or PLAIT_HOME=DIR")
            }
            std::io::ErrorKind::StorageFull => fail
                .next("free some space on that file system")
                .next("or put the cluster on another one: `--data-dir DIR`"),
            _ => fail.next("check that path, or choose another with `--data-dir DIR`"),
        }
    }

    pub fn json(&self) -> serde_json::Value {
        serde_json::json!({
            "schema": "plait.error/1",
            "code": self.code as u8,
            "kind": self.code,
            "what": self.what,
            "why": self.why,
            "next": self.next,
        })
    }
}

impl fmt::Display for Fail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.what)?;
        if !self.why.is_empty() {
            let mut lines = self.why.lines();
            write!(f, "\n  why:  {}", lines.next().unwrap_or_default())?;
            lines.try_for_each(|line| write!(f, "\n        {line}"))?;
        }
        self.next
            .iter()
            .enumerate()
            .try_for_each(|(i, step)| write!(f, "\n  {} {step}", if i == 0 { "next:" } else { "  or:" }))
    }
}

impl std::error::Error for Fail {}

/// Finds the known word that is most similar to the misspelled `word`. `None` if no word is similar enough.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    known
        .into_iter()
        .map(|candidate| (strsim::osa_distance(word, candidate), candidate))
        .filter(|(distance, candidate)| *distance <= 1 + candidate.len().min(word.len()) / 4)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// Something that an operator should know.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// `sql`, `memory`, `cache`, `files`, `disk` or `rotation`.
    pub about: &'static str,
    /// True if data is lost or requests fail; false if the cluster mends it by itself.
    pub serious: bool,
    pub found: String,
    pub next: Option<String>,
}

impl Finding {
    /// The failure of a command that this finding keeps from succeeding.
    pub fn fail(self, what: impl Into<String>) -> Fail {
        Fail { next: self.next.into_iter().collect(), ..Fail::state(what, self.found) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_reads_in_three_parts() {
        let fail = Fail::unfit("port 13311 is taken", "pid 7 (nginx) listens on it")
            .next("stop it: kill 7")
            .next("move the cluster: plait up --port-base 14300");
        assert_eq!(
            fail.to_string(),
            "port 13311 is taken\n  why:  pid 7 (nginx) listens on it\n  next: stop it: kill 7\n    or: move the cluster: plait up --port-base 14300"
        );
        assert_eq!(fail.json()["code"], 5);
    }

    #[test]
    fn a_slip_is_recognised_and_a_stranger_is_not() {
        let words = ["status", "start", "stop", "timing_scale"];
        assert_eq!(nearest("statsu", words), Some("status"));
        assert_eq!(nearest("timing_scal", words), Some("timing_scale"));
        assert_eq!(nearest("zebra", words), None);
    }
}
