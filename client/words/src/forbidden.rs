//! The errors that `--forbid` turns into findings, in scenarios and in sweeps.

use crate::fail::{Fail, Res};
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Forbidden {
    Deadlock,
    /// With its number, or the first word of an error of the cache. `None` is any error.
    Error(Option<String>),
}

pub fn no_such_error(word: &str) -> Fail {
    Fail::usage(format!("'{word}' can't be forbidden"), "it is not the name of an error")
        .next("use deadlock, error, a number such as 1062, or a word of the cache such as WATCH")
}

/// True if this message of error 1213 tells of a cycle of waits. A conflict between Plait's nodes has the same number, but
/// another text. Galera has one text for both.
pub fn is_deadlock(message: &str) -> bool {
    message.contains(" waits ") || message.ends_with("try restarting transaction")
}

impl Forbidden {
    /// Reads one item of `--forbid`: `deadlock`, `error`, or an error's number or name.
    pub fn parse(word: &str) -> Res<Forbidden> {
        let is_number = word.len() == 4 && word.bytes().all(|byte| byte.is_ascii_digit());
        let is_name = word.len() >= 3 && word.bytes().all(|byte| byte.is_ascii_uppercase());

        match word.to_ascii_lowercase().trim_end_matches('s') {
            "deadlock" => Ok(Forbidden::Deadlock),
            "error" => Ok(Forbidden::Error(None)),
            _ if is_number || is_name => Ok(Forbidden::Error(Some(word.to_owned()))),
            _ => Err(no_such_error(word)),
        }
    }

    pub fn matches(&self, code: &str, is_deadlock: bool) -> bool {
        match self {
            Forbidden::Deadlock => is_deadlock,
            Forbidden::Error(wanted) => wanted.as_ref().is_none_or(|it| it == code),
        }
    }

    /// Its item in `--forbid`.
    pub fn word(&self) -> &str {
        match self {
            Forbidden::Deadlock => "deadlock",
            Forbidden::Error(code) => code.as_deref().unwrap_or("error"),
        }
    }
}

impl fmt::Display for Forbidden {
    /// Writes the text of its check.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Forbidden::Error(Some(code)) => write!(f, "no error {code}"),
            other => write!(f, "no {}", other.word()),
        }
    }
}
