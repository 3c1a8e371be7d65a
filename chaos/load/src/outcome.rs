//! Derives the outcome of a transaction from the server's answers.
//!
//! Invariant: the outcome is *no* only if the server said that nothing was done, or if no request that could
//! change data was sent. Every other unconfirmed outcome is *unknown*.

use crate::txn::Got;
use plait_wire::resp;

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

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Yes,
    No,
    Unknown,
}

impl Outcome {
    /// The outcome as it appears in the `type` field of a completion in a history.
    pub fn word(self) -> &'static str {
        match self {
            Outcome::Yes => "ok",
            Outcome::No => "fail",
            Outcome::Unknown => "info",
        }
    }
}

/// Errors which prove that a COMMIT or an autocommit statement had no effect. After any other error, such as
/// 1180 "error during COMMIT", 1053 "shutdown in progress" or 1105 "unknown error", the outcome is unknown.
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

pub(crate) fn is_definite(code: u16) -> bool {
    DEFINITE.contains(&code)
}

#[cfg(test)]
mod tests {
    use super::is_definite;

    #[test]
    fn an_error_at_commit_that_leaves_it_open_is_no_refusal() {
        for code in [1180, 1053, 1317, 1105, 1158, 1927, 2013, 0] {
            assert!(!is_definite(code), "{code}");
        }
        for code in [1213, 1205, 1047, 1062] {
            assert!(is_definite(code), "{code}");
        }
    }
}
