//! A request as a tap sees it, and the failures that production can give it.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Service {
    Sql,
    Cache,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// It concerns only its connection, as SET or PING does.
    Setup,
    /// It takes or frees a named lock, or a table's.
    Lock,
    /// BEGIN, a savepoint, or MULTI.
    Begin,
    Rollback,
    Read,
    LockingRead,
    Write,
    Commit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failure {
    RequestLost,
    AnswerLost,
    Conflict,
    Refused,
    /// The request waits while a second run passes.
    Race,
    /// The node is really killed after the request. A sweep does not use this.
    Kill,
}

impl Failure {
    pub const SWEPT: [Failure; 5] =
        [Failure::RequestLost, Failure::AnswerLost, Failure::Conflict, Failure::Refused, Failure::Race];

    pub fn word(self) -> &'static str {
        match self {
            Failure::RequestLost => "request-lost",
            Failure::AnswerLost => "answer-lost",
            Failure::Conflict => "conflict",
            Failure::Refused => "refused",
            Failure::Race => "race",
            Failure::Kill => "kill",
        }
    }
}

/// The server's answer, or the tap's in its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Unanswered,
    Done,
    /// With the number or the first word of the error. Its text may have values.
    Error(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub service: Service,
    /// The number of its connection.
    pub connection: u64,
    /// Its text without values. A long one is cut.
    pub shape: String,
    /// A hash of the whole shape, and which request of its run with this shape it is, from 1.
    pub key: u32,
    pub nth: u32,
    pub kind: Kind,
    /// True if it belongs to a transaction that has written or locked a row, with this request at the latest.
    pub may_conflict: bool,
    /// True if its connection has a named lock, or has locked rows by a read.
    pub holds_lock: bool,
    /// True if it has made writes permanent.
    pub commits: bool,
    pub outcome: Outcome,
    /// The failure that it was given.
    pub failure: Option<Failure>,
    /// True if it came while the first run of a race stood still.
    pub is_of_second_run: bool,
}

impl Request {
    /// True if a server outside the majority, or a deposed primary, would refuse it.
    pub fn may_be_refused(&self) -> bool {
        match self.service {
            Service::Sql => self.kind > Kind::Lock,
            Service::Cache => self.kind >= Kind::Write,
        }
    }

    pub fn case(&self, failure: Failure) -> Case {
        Case { failure, key: self.key, nth: self.nth }
    }
}

/// One failure of one request of a run. It is written as in `answer-lost:5c1e09af:1`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub failure: Failure,
    pub key: u32,
    pub nth: u32,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{:08x}:{}", self.failure.word(), self.key, self.nth)
    }
}

impl FromStr for Case {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Case, &'static str> {
        let read = || {
            let [word, key, nth] = text.trim().split(':').collect::<Vec<_>>()[..] else { return None };
            let failure = Failure::SWEPT.into_iter().find(|failure| failure.word() == word)?;
            Some(Case { failure, key: u32::from_str_radix(key, 16).ok()?, nth: nth.parse().ok()? })
        };
        read().ok_or("a sweep names each case, as in answer-lost:5c1e09af:1")
    }
}
