//! Errors of statements, sorted by what the caller may do next.

use crate::{foreign, named, names};
use plait_base::{Outcome, ProposalId, Seqno};

/// Error of a failed statement. [`Error::outcome`] tells whether the statement may have changed something,
/// and [`Error::retry`] whether the same transaction may succeed when it is retried.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Another transaction wrote `key` after this transaction read it. Nothing was written; retry the
    /// transaction.
    #[error("{}; begin the transaction again", conflict_text(table, key, *read_at, *winner))]
    Conflict { table: String, key: String, read_at: Seqno, winner: Seqno },
    /// A write or a locking read has met a row that is newer than the transaction's snapshot, and the snapshot could not
    /// move. Nothing was written; retry the transaction.
    #[error(
        "{}; begin the transaction again, or SET innodb_snapshot_isolation = OFF to act on the newer row", conflict_text(table, key, *read_at, *winner)
    )]
    NewerRow { table: String, key: String, read_at: Seqno, winner: Seqno },
    /// The transaction cannot be certified, because its snapshot is older than the oldest retained tombstone.
    #[error(
        "the snapshot at seqno {read_at} is older than the horizon {horizon}; begin the transaction again"
    )]
    TooOld { read_at: Seqno, horizon: Seqno },
    /// The table was altered or dropped between the first statement and the commit.
    #[error("table {table} was altered while the transaction ran; begin it again")]
    SchemaChanged { table: String },
    /// A limit was reached before anything was proposed.
    #[error("{what} is at its bound of {max}; try again in a moment")]
    Busy { what: &'static str, max: u64 },
    /// A wait timed out; nothing was written.
    #[error("{what} did not come within {waited_ms} ms; nothing was written, try again")]
    TimedOut { what: &'static str, waited_ms: u64 },
    /// This node cannot serve now: it is cut off, has not applied the newest entries, or is joining.
    #[error("this node does not serve now: {why}; use another node, or wait until it is Synced")]
    NotPrimary { why: String },

    #[error("Duplicate entry '{key}' for key '{}.{index}'", names::shown(names::bare(.table)))]
    DuplicateKey { table: String, index: String, key: String },
    /// The row would have a foreign key without a parent row.
    #[error("Cannot add or update a child row: a foreign key constraint fails ({}, {constraint})", names::quoted(.table))]
    NoParent { table: String, constraint: String },
    /// Other rows still refer to this parent row.
    #[error("Cannot delete or update a parent row: a foreign key constraint fails ({}, {constraint})", names::quoted(.table))]
    HasChildren { table: String, constraint: String },
    /// The row fails a CHECK condition of its table.
    #[error("CONSTRAINT `{}` failed for {}", names::bare(.name), names::quoted(.table))]
    Check { table: String, name: String },
    #[error("Table '{table}' doesn't exist")]
    NoTable { table: String },
    #[error("Table '{}' already exists", names::bare(.table))]
    TableExists { table: String },
    #[error("Unknown column '{column}' in '{place}'")]
    NoColumn { column: String, place: String },
    #[error("Column '{column}' cannot be null")]
    NotNull { column: String },
    #[error("Field '{column}' doesn't have a default value")]
    NoDefault { column: String },
    #[error("Out of range value for column '{column}' at row 1")]
    OutOfRange { column: String },
    #[error("Data too long for column '{column}' at row 1")]
    TooLong { column: String },
    #[error("Incorrect {kind} value: '{value}' for column '{column}' at row 1")]
    BadValue { kind: &'static str, value: String, column: String },
    /// A `Check` step of a one-shot transaction failed; nothing was written.
    #[error("the check on {table} {key} does not hold: {column} is {found}")]
    Unmet { table: String, key: String, column: String, found: String },
    #[error("{what} is {got}, and at most {max} is allowed")]
    TooLarge { what: &'static str, got: u64, max: u64 },
    #[error("You have an error in your SQL syntax: {why}")]
    Syntax { why: String },
    /// The feature `what` is not supported.
    #[error("this version of Plait doesn't yet support '{what}'")]
    Unsupported { what: String },
    /// Two transactions of one node wait for each other's rows.
    #[error("this transaction waits for one that waits for it; begin it again")]
    Deadlock,
    /// The session's named lock was released while its node was cut off. Nothing was written; the session is closed.
    #[error(
        "the lock {} was given away while this node was out of touch with the others; connect again and take it anew",
        names::shown_lock(.name)
    )]
    LockLost { name: String },
    #[error("{why}")]
    Misuse { why: String },
    /// Any other error with a MySQL error code. It gets no special handling here.
    #[error("{message}")]
    Sql { code: u16, state: &'static str, message: String },
    /// Existing rows or tables do not fit a new definition. `code` is the MySQL code of the underlying error.
    #[error("{why}")]
    Cells { code: u16, why: String },
    /// A defect in Plait, found while planning or executing; the session is closed.
    #[error("internal error: {why}")]
    Internal { why: String },
    /// One of several statements in a request failed with `error`. `done` holds the results of the earlier
    /// statements. They remain valid unless the error rolled back their transaction.
    #[error("{error}")]
    After { done: Vec<crate::StepResult>, error: Box<Error> },

    /// The transaction was proposed, and this node does not know its verdict.
    #[error(
        "the outcome of transaction {id} is not known: it may have been committed or may yet be; look before trying again"
    )]
    Unknown { id: ProposalId },
}

/// The end of a conflict's key if the winner has only locked that row. Verdicts contain it, so it is part of the rules.
pub(crate) const LOCKED: &str = " (locked)";
/// A conflict's key if the winner has locked the whole table. Verdicts contain it too.
pub(crate) const TABLE_LOCKED: &str = "* (LOCK TABLES)";
/// A conflict's key if the first plain read can't see the newest commits.
pub const FIRST_READ: &str = "* (first read)";

fn conflict_text(table: &str, key: &str, read_at: Seqno, winner: Seqno) -> String {
    let table = names::shown(table);
    let event = match key.strip_suffix(LOCKED) {
        _ if key == FIRST_READ => {
            return format!(
                "the first plain read, of {table}, must see the commits up to seqno {winner}, but what this \
                 transaction has used at {read_at} may have changed"
            );
        }
        _ if key == TABLE_LOCKED => format!("table {table} was locked with LOCK TABLES"),
        Some(key) => format!("row {key} of {table} was locked by a transaction that committed"),
        None => format!("row {key} of {table} was written"),
    };
    format!("{event} at seqno {winner}, after this transaction read at {read_at}")
}

impl Error {
    /// Returns whether this is a conflict with a transaction that has only locked the row.
    pub fn is_of_mark(&self) -> bool {
        matches!(self, Error::Conflict { key, .. } if key.ends_with(LOCKED))
    }

    /// Returns whether the log has refused a change of a definition for a named lock or a locked table.
    pub fn is_of_locks(&self) -> bool {
        matches!(self, Error::Conflict { table, key, .. } if key == TABLE_LOCKED || table == named::TABLE)
    }

    /// The table, if this is a conflict with a session that has locked all of it.
    pub fn locked_table(&self) -> Option<&str> {
        match self {
            Error::Conflict { table, key, .. } if key == TABLE_LOCKED => Some(table),
            _ => None,
        }
    }

    pub fn outcome(&self) -> Outcome {
        match self {
            Error::Unknown { .. } => Outcome::Unknown,
            // This is the outcome of the failed statement only; `done` covers the earlier statements.
            Error::After { error, .. } => error.outcome(),
            _ => Outcome::No,
        }
    }

    /// Returns whether the transaction may succeed if it is retried unchanged.
    pub fn retry(&self) -> bool {
        matches!(
            self,
            Error::Conflict { .. }
                | Error::NewerRow { .. }
                | Error::TooOld { .. }
                | Error::SchemaChanged { .. }
                | Error::Busy { .. }
                | Error::TimedOut { .. }
                | Error::Deadlock
                | Error::NotPrimary { .. }
        )
    }

    /// The message without the names that only the store uses. Show this to people, and not the result of `to_string`.
    /// `home` is the name of the home database.
    pub fn text(&self, home: &str) -> String {
        match self {
            Error::After { error, .. } => error.text(home),
            // The key is the client's own data.
            Error::DuplicateKey { .. } => self.to_string(),
            _ => {
                let message = names::without_hidden_column(names::dotted(self.to_string()));
                message.replace(&format!("REFERENCES {}.", foreign::HOME), &format!("REFERENCES `{home}`."))
            }
        }
    }

    /// Error message for a MySQL client. For errors that applications recognise, MySQL's wording comes first,
    /// followed by Plait's message. `database` is the database name that MySQL puts before a table name.
    pub fn mysql_text(&self, database: &str) -> String {
        if let Error::After { error, .. } = self {
            return error.mysql_text(database);
        }

        let mut qualified = self.clone();
        if let Error::NoTable { table }
        | Error::Check { table, .. }
        | Error::NoParent { table, .. }
        | Error::HasChildren { table, .. } = &mut qualified
        {
            let (own, name) = names::split(table);
            *table = names::stored(own.or(Some(database)), name);
        }
        let text = qualified.text(database);

        let known = match self.code().0 {
            1213 => "Deadlock found when trying to get lock; try restarting transaction",
            1205 => "Lock wait timeout exceeded; try restarting transaction",
            1047 => "WSREP has not yet prepared node for application use",
            _ => return text,
        };
        format!("{known} ({text})")
    }

    /// MySQL's error number and SQLSTATE.
    pub fn code(&self) -> (u16, &'static str) {
        match self {
            Error::Conflict { .. }
            | Error::NewerRow { .. }
            | Error::TooOld { .. }
            | Error::SchemaChanged { .. }
            | Error::Deadlock => (1213, "40001"),
            Error::Busy { .. } | Error::TimedOut { .. } => (1205, "HY000"),
            Error::NotPrimary { .. } => (1047, "08S01"),
            Error::DuplicateKey { .. } => (1062, "23000"),
            Error::NoParent { .. } => (1452, "23000"),
            Error::HasChildren { .. } => (1451, "23000"),
            Error::Check { .. } => (4025, "23000"),
            Error::NoTable { .. } => (1146, "42S02"),
            Error::TableExists { .. } => (1050, "42S01"),
            Error::NoColumn { .. } => (1054, "42S22"),
            Error::NotNull { .. } => (1048, "23000"),
            Error::NoDefault { .. } => (1364, "HY000"),
            Error::OutOfRange { .. } => (1264, "22003"),
            Error::TooLong { .. } => (1406, "22001"),
            Error::BadValue { .. } => (1366, "22007"),
            Error::Unmet { .. } => (1644, "45000"),
            Error::LockLost { .. } => (1317, "70100"),
            Error::TooLarge { .. } => (1105, "HY000"),
            Error::Syntax { .. } => (1064, "42000"),
            Error::Unsupported { .. } => (1235, "42000"),
            Error::Misuse { .. } => (1105, "HY000"),
            Error::Sql { code, state, .. } => (*code, state),
            Error::Cells { code: code @ (1451 | 1452 | 4025), .. } => (*code, "23000"),
            Error::Cells { code: code @ (1091 | 1701), .. } => (*code, "42000"),
            Error::Cells { code: 167, .. } => (167, "22003"),
            Error::Cells { code: 1292, .. } => (1292, "22007"),
            Error::Cells { code, .. } => (*code, "HY000"),
            Error::Internal { .. } => (1815, "HY000"),
            Error::After { error, .. } => error.code(),
            Error::Unknown { .. } => (1180, "HY000"),
        }
    }
}
