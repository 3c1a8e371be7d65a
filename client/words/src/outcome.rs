//! The one rule by which every client derives *acknowledged*, *refused* or *unknown* from a server's answer.
//!
//! Invariant: the outcome is *no* only if the server said that nothing was done, or if no request that could
//! change data was sent. Every other unconfirmed outcome is *unknown*.

use plait_base::lexer::{Kind, Lexer};
use plait_wire::resp;
use serde::Serialize;

/// One of the three replicated services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Sql,
    Cache,
    Files,
}

/// Rows as the text protocol sends them. `None` is NULL.
pub type Rows = Vec<Vec<Option<String>>>;

/// The result of a statement.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Got {
    pub rows: Rows,
    /// Number of rows that the statement changed.
    pub affected: u64,
    /// The generated id, or 0 if no id was generated.
    pub insert_id: u64,
}

/// The answer to a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Done(Got),
    /// The server refused, with MySQL's error number.
    Refused {
        code: u16,
        text: String,
    },
    /// The cache or file system reported that the request had no effect.
    Declined(String),
    /// No answer: the connection broke, or the deadline passed. The connection must not be used again.
    Lost(String),
}

/// Redis errors that guarantee that a command or transaction had no effect.
const DECLINED: &[&str] =
    &["BUSY", "EXECABORT", "LOADING", "MASTERDOWN", "NOAUTH", "NOREPLICAS", "OOM", "READONLY"];

/// Converts the Redis answer to a request's last command. The values in the answer become a single row.
impl From<resp::Answer> for Answer {
    fn from(answer: resp::Answer) -> Answer {
        if let resp::Answer::Error(why) = &answer
            && why.split(' ').next().is_some_and(|code| DECLINED.contains(&code))
        {
            return Answer::Declined(why.clone());
        }
        let (mut row, mut left) = (Vec::new(), vec![answer]);
        while let Some(answer) = left.pop() {
            match answer {
                resp::Answer::Error(why) => return Answer::Lost(why),
                resp::Answer::List(list) => left.extend(list.into_iter().rev()),
                resp::Answer::Nil => row.push(None),
                resp::Answer::Text(text) => row.push(Some(text)),
                resp::Answer::Integer(n) => row.push(Some(n.to_string())),
                resp::Answer::Bytes(bytes) => row.push(Some(String::from_utf8_lossy(&bytes).into_owned())),
            }
        }
        Answer::Done(Got { rows: vec![row], ..Got::default() })
    }
}

impl Answer {
    /// The outcome of one request. `commit` matters only for an error of SQL.
    pub fn outcome(&self, commit: Commit) -> Outcome {
        match self {
            Answer::Done(_) => Outcome::Yes,
            Answer::Refused { code, .. } => Outcome::of_sql_error(*code, commit),
            Answer::Declined(_) => Outcome::No,
            Answer::Lost(_) => Outcome::Unknown,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Outcome {
    #[serde(rename = "acknowledged")]
    Yes,
    #[serde(rename = "refused")]
    No,
    #[serde(rename = "unknown")]
    Unknown,
}

impl Outcome {
    /// The outcome of a request that has got this MySQL error.
    pub fn of_sql_error(code: u16, commit: Commit) -> Outcome {
        let is_unknown = match commit {
            Commit::Never => code == OUTCOME_UNKNOWN,
            // The statement itself can be wrong in hundreds of ways, so this list names the failures of the server.
            Commit::Implicit => interrupts(code),
            Commit::Explicit => !DEFINITE.contains(&code),
        };
        if is_unknown { Outcome::Unknown } else { Outcome::No }
    }

    /// The outcome as it appears in the `type` field of a completion in a history.
    pub fn word(self) -> &'static str {
        match self {
            Outcome::Yes => "ok",
            Outcome::No => "fail",
            Outcome::Unknown => "info",
        }
    }
}

/// Says whether a request of SQL can commit anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Commit {
    /// It only reads, or stays inside an open transaction.
    Never,
    /// It can commit by itself, as an autocommit statement, a CALL or a change of a definition does.
    Implicit,
    /// It is a COMMIT.
    Explicit,
}

impl Commit {
    /// Reads the first word of each statement of a request. Pass false if it is not known whether a transaction is open.
    pub fn of(text: &str, is_in_transaction: bool) -> Commit {
        let mut first_words = Vec::new();
        let mut is_at_start = true;
        for token in Lexer::new(text).filter(|token| !matches!(token.kind, Kind::Comment | Kind::Sign(b'(')))
        {
            let is_end = token.kind == Kind::Sign(b';');
            if is_at_start && !is_end {
                let word = text.get(token.start..token.end).unwrap_or_default();
                first_words.push(word.to_ascii_uppercase());
            }
            is_at_start = is_end;
        }

        let never_commits = |word: &String| match word.as_str() {
            "SELECT" | "SHOW" | "EXPLAIN" | "DESCRIBE" | "DESC" => true,
            "INSERT" | "UPDATE" | "DELETE" | "REPLACE" | "WITH" | "DO" => is_in_transaction,
            _ => false,
        };
        match &first_words[..] {
            [word] if word == "COMMIT" => Commit::Explicit,
            words if words.iter().all(never_commits) => Commit::Never,
            _ => Commit::Implicit,
        }
    }
}

/// The error with which a server says that it does not know the outcome. Plait's nodes use no other for that.
pub const OUTCOME_UNKNOWN: u16 = 1180;

/// True for an error that can reach a statement after its commit.
fn interrupts(code: u16) -> bool {
    matches!(
        code,
        1026 | 1030 | 1598 // the storage engine or the binary log has failed
        | 1053 // shutdown in progress
        | 0 | 1105 // unknown error
        | 1152 | 1154 | 1155 | 1157..=1161 | 1184 | 1927 // the connection is broken or killed
        | OUTCOME_UNKNOWN | 1181 // error during COMMIT or ROLLBACK
        | 1317 | 1969 | 3024 // the statement is killed, or over its time limit
        | 2000..=2999 // a client library's own errors, which a proxy may pass on
    )
}

/// Errors which prove that a COMMIT had no effect. After any other, its outcome is unknown.
const DEFINITE: &[u16] = &[
    1020, // the row has changed since it was read (MariaDB with innodb_snapshot_isolation)
    1047, // the node has no majority; Galera reports this before it reads the statement
    1048, 1054, 1062, 1064, 1146, 1264, 1364, 1366, 1406, // the statement or its values are wrong
    1205, // the wait for a lock took too long
    1206, // too many locks
    1213, // a deadlock, or a conflict found by certification
    1216, 1217, 1451, 1452, 3819, 4025, // a foreign key or a CHECK is violated
    1235, // not supported
    1290, 1792, 1836, // read only
    1644, // SIGNAL
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_that_leaves_a_commit_open_is_no_refusal() {
        for commit in [Commit::Implicit, Commit::Explicit] {
            for code in [1180, 1053, 1317, 1105, 1158, 1927, 2013, 0] {
                assert_eq!(Outcome::of_sql_error(code, commit), Outcome::Unknown, "{code}, {commit:?}");
            }
            for code in [1213, 1205, 1047, 1062] {
                assert_eq!(Outcome::of_sql_error(code, commit), Outcome::No, "{code}, {commit:?}");
            }
        }
    }

    #[test]
    fn the_more_surely_a_request_commits_the_more_errors_leave_it_unknown() {
        for code in 0..=u16::MAX {
            let is_unknown = [Commit::Never, Commit::Implicit, Commit::Explicit]
                .map(|commit| Outcome::of_sql_error(code, commit) == Outcome::Unknown);
            assert!(is_unknown.is_sorted(), "{code}");
            assert_eq!(is_unknown[0], code == 1180, "{code}");
        }
    }

    #[test]
    fn a_request_can_commit_unless_each_of_its_statements_cannot() {
        use Commit::{Explicit, Implicit, Never};
        for (text, outside, inside) in [
            ("COMMIT", Explicit, Explicit),
            (" /* now */ commit work; -- done", Explicit, Explicit),
            ("(SELECT 'COMMIT'); SHOW TABLES", Never, Never),
            ("SELECT ';COMMIT' AS é", Never, Never),
            ("insert into t values (1)", Implicit, Never),
            ("UPDATE t SET n = 1; COMMIT", Implicit, Implicit),
            ("/*!COMMIT*/", Implicit, Implicit),
            ("CALL pay()", Implicit, Implicit),
            ("DROP TABLE t", Implicit, Implicit),
            ("BEGIN", Implicit, Implicit),
            ("SET autocommit = 1", Implicit, Implicit),
        ] {
            assert_eq!([false, true].map(|is_open| Commit::of(text, is_open)), [outside, inside], "{text}");
        }
    }
}
