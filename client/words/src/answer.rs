//! The answer to a statement in a SQL session.

use serde::Serialize;

/// Bounds on the number of sessions, on the rows of a result, and on the characters of a cell. The rest of a result is
/// left out.
pub const SESSIONS_MAX: usize = 8;
pub const ROWS_MAX: usize = 200;
pub const CELL_CHARS_MAX: usize = 500;

/// The answer to one statement.
#[derive(Debug, Default, Clone, Serialize)]
pub struct Answer {
    pub statement: String,
    /// `yes`, `no` or `unknown`.
    pub outcome: &'static str,
    pub code: Option<u32>,
    pub error: Option<String>,
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Option<String>>>,
    pub rows_left_out: usize,
    pub affected: u64,
    /// Position of the commit in the log; 0 if nothing was committed.
    pub seqno: u64,
    pub took_ms: f64,
}
