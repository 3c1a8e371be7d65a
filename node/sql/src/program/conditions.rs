//! The conditions that a stored program meets, and the choice of their handler.
//!
//! Source: the MySQL manual, "Scope Rules for Handlers". `tests/it/conditions.py` compares them with MariaDB.

use crate::function::Warning;
use crate::program::{Condition, Handler};
use plait_store::{Error, Value};
use std::cmp::Reverse;

const ERROR: &str = "Error";
const WARNING: &str = "Warning";

/// An error, a warning or a note.
#[derive(Debug, Clone)]
pub(super) struct Raised {
    /// The number, the state and the text.
    pub error: Error,
    level: &'static str,
    is_for_retry: bool,
}

/// A warning has the SQLSTATE of the error with its number.
fn state_of(code: u16) -> &'static str {
    match code {
        1249 | 1261 | 1262 | 1265 | 1311 | 1642 => "01000",
        1329 => "02000",
        1406 => "22001",
        1264 => "22003",
        1263 => "22004",
        1292 | 1366 => "22007",
        1441 => "22008",
        1365 => "22012",
        1048 | 1062 | 1451 | 1452 | 4025 => "23000",
        1061 | 1091 | 1304 | 1305 => "42000",
        1050 => "42S01",
        1051 | 4092 => "42S02",
        1060 => "42S21",
        _ => "HY000",
    }
}

impl Raised {
    pub fn of_error(error: Error) -> Raised {
        Raised { error, level: ERROR, is_for_retry: false }
    }

    pub fn of_warning(Warning { level, code, message }: &Warning) -> Raised {
        let level = if *level == ERROR { WARNING } else { level };
        Raised {
            error: Error::Sql { code: *code, state: state_of(*code), message: message.clone() },
            level,
            is_for_retry: false,
        }
    }

    /// An error that InnoDB might not have given. Only a handler that is written for a retry takes it.
    pub fn for_retry(error: Error) -> Raised {
        Raised { is_for_retry: true, ..Raised::of_error(error) }
    }

    /// The condition of `SIGNAL SQLSTATE`.
    pub fn of_state(state: &'static str) -> Raised {
        let (code, what, level) = match &state[..2] {
            "01" => (1642, "warning", WARNING),
            "02" => (1643, "not found", ERROR),
            _ => (1644, "exception", ERROR),
        };
        Raised {
            error: Error::Sql { code, state, message: format!("Unhandled user-defined {what} condition") },
            level,
            is_for_retry: false,
        }
    }

    /// Replaces the number and the text, unless these values are NULL.
    pub fn with(self, code: &Value, text: &Value) -> Raised {
        if *code == Value::Null && *text == Value::Null {
            return self;
        }

        let (number, state) = self.error.code();
        let code = if let Value::Int(code) = code { *code as u16 } else { number };
        let message = if let Value::Text(text) = text { text.clone() } else { self.error.to_string() };
        Raised { error: Error::Sql { code, state, message }, ..self }
    }

    /// The row of `SHOW WARNINGS`, unless this is an error.
    pub fn warning(&self) -> Option<Warning> {
        let warning =
            || Warning { level: self.level, code: self.error.code().0, message: self.error.to_string() };
        (self.level != ERROR).then(warning)
    }

    /// How exactly a handler's condition names this one: 0 is best. `None` if it does not fit.
    fn distance(&self, condition: &Condition) -> Option<u8> {
        let (code, state) = self.error.code();
        let class = &state[..2];
        match condition {
            Condition::Code(wanted) => (*wanted == code).then_some(0),
            Condition::State(wanted) => (wanted == state).then_some(1),
            Condition::Warning => (class == "01" || self.level == WARNING).then_some(2),
            Condition::NotFound => (class == "02").then_some(2),
            Condition::Exception => (self.level == ERROR && !matches!(class, "01" | "02")).then_some(2),
        }
    }

    /// The number of the handler for this condition at an instruction. The innermost block decides, in it the most exact
    /// condition, and then the first declaration.
    pub fn handler(&self, handlers: &[Handler], instruction: usize) -> Option<usize> {
        // As in the servers, no handler takes a duplicate that a cascade causes.
        if self.error.code().0 == 1761 {
            return None;
        }
        let rank = |(at, handler): (usize, &Handler)| {
            let is_retry =
                |it: &&Condition| handler.exits && matches!(it, Condition::Code(_) | Condition::State(_));
            let conditions = handler.conditions.iter().filter(|it| !self.is_for_retry || is_retry(it));
            let distance = conditions.filter_map(|it| self.distance(it)).min()?;
            handler.covers.contains(&instruction).then_some((Reverse(handler.covers.start), distance, at))
        };
        handlers.iter().enumerate().filter_map(rank).min().map(|(.., at)| at)
    }
}
