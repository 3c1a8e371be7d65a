//! One transaction: its statements, and its value in a history.

use crate::settings::Isolation;
pub(crate) use plait_words::outcome::{Got, Rows};
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Begin {
    /// Each statement commits by itself; there is no COMMIT.
    Autocommit,
    Transaction,
    /// One request to the cache or the file system. If `replica` is true, a replica may answer a read-only
    /// request.
    Request {
        replica: bool,
    },
}

/// The next step of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Do {
    /// Sends a SQL statement, or cache or file commands (one command per line).
    Send(String),
    Commit,
    /// Aborts the transaction with the given reason; all changes must be rolled back. With autocommit, aborting
    /// is allowed only if the statement changed nothing.
    Rollback(String),
}

/// Chooses the statements of a transaction, one after the other.
pub trait Script: Send {
    /// Chooses the next step, from the result of the last statement (`None` at the first call).
    fn step(&mut self, last: Option<&Got>) -> Do;
    /// Returns the written and read values. Called once, after the commit.
    fn value(&mut self) -> Value;
}

pub struct Txn {
    pub begin: Begin,
    pub isolation: Isolation,
    /// Name of the operation in a history (`f`).
    pub f: &'static str,
    /// Value of the invocation in the history. Values that will be read are null.
    pub value: Value,
    /// True if the transaction is read-only. If its answer is lost, the outcome is *no* instead of *unknown*.
    pub reads_only: bool,
    pub script: Box<dyn Script>,
}

impl std::fmt::Debug for Txn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {} ({:?}, {})", self.f, self.value, self.begin, self.isolation.sql())
    }
}

/// Parses a number. Non-numeric text is kept unchanged, so that the judge rejects it.
pub(crate) fn number(cell: Option<&str>) -> Value {
    match cell {
        None => Value::Null,
        Some(text) => text.parse::<i64>().map_or_else(|_| Value::from(text), Value::from),
    }
}

/// Returns the value of a result with one row and one column, or `None` if there is no row. Any other result
/// gives an error that describes it.
pub(crate) fn one_cell(rows: &Rows) -> Result<Option<&str>, Value> {
    match rows.as_slice() {
        [] => Ok(None),
        [row] if row.len() == 1 => Ok(row[0].as_deref()),
        more => Err(Value::from(format!("one key found {more:?}"))),
    }
}
