//! Command errors. They use the same texts as Redis 7.0, because clients recognise errors by their text.

use std::borrow::Cow;

/// The error text that the client gets. Its first word is the code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fail(pub Cow<'static, str>);

impl Fail {
    pub const fn new(text: &'static str) -> Fail {
        Fail(Cow::Borrowed(text))
    }
}

impl Fail {
    /// The error for a known command with the wrong number of arguments.
    pub fn arity(command: &str) -> Fail {
        Fail::from(format!("ERR wrong number of arguments for '{command}' command"))
    }

    /// The error of an `EXEC` that has changed nothing, because of this error.
    pub fn discards_transaction(&self) -> Fail {
        Fail::from(format!("EXECABORT Transaction discarded because of: {}", self.0))
    }
}

impl From<String> for Fail {
    fn from(text: String) -> Fail {
        Fail(Cow::Owned(text))
    }
}

pub const WRONG_TYPE: Fail = Fail::new("WRONGTYPE Operation against a key holding the wrong kind of value");
pub const SYNTAX: Fail = Fail::new("ERR syntax error");
pub const NOT_AN_INTEGER: Fail = Fail::new("ERR value is not an integer or out of range");
pub const NOT_A_FLOAT: Fail = Fail::new("ERR value is not a valid float");
pub const NO_KEY: Fail = Fail::new("ERR no such key");
pub const OUT_OF_RANGE: Fail = Fail::new("ERR index out of range");
pub const TOO_LONG: Fail = Fail::new("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
pub const READONLY: Fail = Fail::new("READONLY You can't write against a read only replica.");
pub const NO_REPLICAS: Fail = Fail::new("NOREPLICAS Not enough good replicas to write.");
pub const MASTER_DOWN: Fail =
    Fail::new("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
pub const OUT_OF_MEMORY: Fail = Fail::new("OOM command not allowed when used memory > 'maxmemory'.");
pub const NOT_LOGGED_IN: Fail = Fail::new("NOAUTH Authentication required.");
pub const WRONG_PASSWORD: Fail = Fail::new("WRONGPASS invalid username-password pair or user is disabled.");
pub const ABORTED: Fail = Fail::new("EXECABORT Transaction discarded because of previous errors.");

/// The result of a command. On success, the command has already written its answer.
pub type Done = Result<(), Fail>;
