//! A request as a tap sees it, and the failures that production can give it.

use crate::turns::Side;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Service {
    #[default]
    Sql,
    Cache,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// It concerns only its connection, as SET or PING does.
    #[default]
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
    /// The server runs the request and those that were sent behind it, and the client gets none of the answers.
    PipelineLost,
    /// The answer is withheld until the client gives up, or a limit passes.
    AnswerLate,
    /// Error 1180, although the transaction is committed.
    AmbiguousCommit,
    /// Error 1180, and the transaction is rolled back.
    AmbiguousRollback,
    /// The server runs the request, and its worker is killed before the answer.
    Crash,
    /// The port for readers does not show this commit yet.
    StaleRead,
    /// The cache acknowledges this write, and then forgets it in a failover.
    WriteLost,
    /// A race, before which the cache forgets the writes of the first run.
    FailoverRace,
    /// Error 1290 for each later write on the connections that are open. New ones reach a server that writes.
    ReadOnly,
    /// Error 1205. Only the statement is undone.
    LockTimeout,
    /// The connection is closed, and the commit lands only before the application's next write or lock.
    CommitLate,
    /// The server runs the request, and its node is really killed before the client has the answer. A sweep does not use this.
    KillBeforeReply,
    /// The request is lost, and its service refuses connections for as long as a failover lasts.
    Outage,
    /// A race in which both runs have the same order.
    DoubleClick,
    /// The client gets the answer, and then its connection is closed. That frees its WATCH or its named lock.
    Dropped,
    /// The open connections of its service get no more answers, and stay open. New ones work.
    Silent,
    /// The request is lost, and the cache comes back without the keys that workers have set up at their start.
    CacheRestart,
    /// The request waits until its fault is healed. A sweep does not use this.
    Hold,
}

impl Failure {
    pub const SWEPT: [Failure; 21] = [
        Failure::RequestLost,
        Failure::AnswerLost,
        Failure::Conflict,
        Failure::Refused,
        Failure::Race,
        Failure::PipelineLost,
        Failure::AmbiguousCommit,
        Failure::AmbiguousRollback,
        Failure::AnswerLate,
        Failure::Crash,
        Failure::StaleRead,
        Failure::WriteLost,
        Failure::FailoverRace,
        Failure::LockTimeout,
        Failure::ReadOnly,
        Failure::CommitLate,
        Failure::Outage,
        Failure::DoubleClick,
        Failure::Dropped,
        Failure::Silent,
        Failure::CacheRestart,
    ];

    pub fn is_race(self) -> bool {
        matches!(self, Failure::Race | Failure::FailoverRace | Failure::DoubleClick)
    }

    pub fn kills_node(self) -> bool {
        matches!(self, Failure::Kill | Failure::KillBeforeReply)
    }

    /// True if a retry can meet the same failure again, without the sweep's help.
    pub fn can_recur(self) -> bool {
        use Failure::{
            AmbiguousCommit, AmbiguousRollback, AnswerLost, Conflict, LockTimeout, Refused, RequestLost,
        };
        matches!(
            self,
            RequestLost | AnswerLost | Conflict | Refused | AmbiguousCommit | AmbiguousRollback | LockTimeout
        )
    }

    /// True if the tap need not know of it until the server has answered.
    pub(crate) fn follows_answer(self) -> bool {
        matches!(self, Failure::AnswerLost | Failure::AnswerLate | Failure::AmbiguousCommit | Failure::Crash)
    }

    pub fn word(self) -> &'static str {
        match self {
            Failure::RequestLost => "request-lost",
            Failure::AnswerLost => "answer-lost",
            Failure::Conflict => "conflict",
            Failure::Refused => "refused",
            Failure::Race => "race",
            Failure::Kill => "kill",
            Failure::PipelineLost => "pipeline-lost",
            Failure::AnswerLate => "answer-late",
            Failure::AmbiguousCommit => "ambiguous-commit",
            Failure::AmbiguousRollback => "ambiguous-rollback",
            Failure::Crash => "crash",
            Failure::StaleRead => "stale-read",
            Failure::WriteLost => "write-lost",
            Failure::FailoverRace => "failover-race",
            Failure::ReadOnly => "read-only",
            Failure::LockTimeout => "lock-timeout",
            Failure::CommitLate => "commit-late",
            Failure::KillBeforeReply => "kill-before-reply",
            Failure::Outage => "outage",
            Failure::DoubleClick => "double-click",
            Failure::Dropped => "dropped",
            Failure::Silent => "silent",
            Failure::CacheRestart => "cache-restart",
            Failure::Hold => "hold",
        }
    }
}

/// The server's answer, or the tap's in its place.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    #[default]
    Unanswered,
    Done,
    /// With the number or the first word of the error. Its text may have values.
    Error(String),
}

/// The process that has opened a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Client {
    /// The sweep's command or its `--settle`.
    Command,
    /// A `--worker`, from 1.
    Worker(u8),
    #[default]
    Other,
}

/// What a write does, as far as its text shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Change {
    /// A repeat changes nothing more.
    #[default]
    Sets,
    /// It adds a row or an element each time.
    Adds,
    /// It computes a value from the old one.
    Accumulates,
    Schema,
    /// It runs a routine, a script, or something that the tap does not know.
    Opaque,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Request {
    pub service: Service,
    /// The number of its connection.
    pub connection: u64,
    pub client: Client,
    /// True if it came at the port for readers.
    pub is_for_reader: bool,

    /// Its text without values. A long one is cut.
    pub shape: String,
    /// Its first word, and the part that may vary from run to run: the key of a command, or the shape of a statement.
    pub verb: String,
    pub name: String,
    /// The beginning of its script's SHA-1, or the name of its function.
    pub script: Option<String>,
    /// A hash of the plain words among its script's arguments. One script may both `fetch` and `ack` a job.
    #[serde(default)]
    pub script_words: u32,
    /// The shape of the first write of the transaction that it ends.
    pub subject: Option<String>,
    /// A hash of the whole shape alone. Release 0.2 names its cases by it.
    pub text_key: u32,
    /// A hash that also covers its script, its subject and its worker.
    pub form: u32,
    /// The same without the parts that were seen to vary, and which request of its run with this key it is, from 1.
    pub key: u32,
    pub nth: u32,

    pub kind: Kind,
    pub change: Change,
    /// The tables or keys that it writes, and the number of the cache's database.
    pub targets: Vec<String>,
    pub database: u32,
    /// Those of [`Naming::tables`](crate::Naming::tables) that a statement names.
    pub tables: Vec<String>,
    /// True if it belongs to a transaction that has written or locked a row, with this request at the latest.
    pub may_conflict: bool,
    /// True if a server outside the majority, or a deposed primary, would refuse it.
    pub may_be_refused: bool,
    /// True if it will commit rows, unless it fails.
    pub may_commit: bool,
    /// True if its connection has a named lock or a WATCH, or has locked rows by a read.
    pub holds_lock: bool,
    /// True if it ends an open transaction, whether or not it also begins one.
    pub ends_transaction: bool,
    /// True if it has several statements that commit one by one.
    pub commits_in_steps: bool,
    pub is_prepared: bool,
    /// True if it waits for work, or is also sent when there is none. Only its answer tells whether it belongs to a run.
    pub is_poll: bool,
    /// True if it or its work has the name of an order.
    pub names_order: bool,
    /// True if that order is one of an earlier case. Such a request gets no failure.
    pub is_delayed: bool,

    pub outcome: Outcome,
    pub is_deadlock: bool,
    /// True if it has made writes permanent.
    pub commits: bool,
    /// True if it is a write that has changed something, or a message, and was committed.
    pub is_stored: bool,
    /// The number of rows or values in its answer, up to a few.
    pub yields: u8,
    /// The beginning of what a read has returned.
    pub returned: Option<String>,
    /// True if the client has sent its next request without waiting for this answer.
    pub has_follower: bool,
    /// True if the client has not waited for a late answer, or for the end of a race.
    pub has_timed_out: bool,
    /// True if it is a request of a race, and was answered only after the other operation had gone on.
    #[serde(default)]
    pub was_blocked: bool,
    /// The time from the beginning of its run to its answer.
    pub at: Duration,
    /// Its operation, and the time at which it went to the server, if two operations take turns.
    pub side: Side,
    pub sent: Duration,
    /// The failure that it was given.
    pub failure: Option<Failure>,
    /// True if it came while the first run of a race stood still.
    pub is_of_second_run: bool,
}

impl Request {
    /// True for a message to subscribers. A replica takes it as it takes a read, but it has an effect as a write has.
    pub fn publishes(&self) -> bool {
        ["PUBLISH", "SPUBLISH"].contains(&&*self.verb)
    }

    /// True if a read-only SQL server refuses it.
    pub fn needs_writable(&self) -> bool {
        let is_for_update = self.kind == Kind::LockingRead && !self.shape.to_uppercase().contains(" SHARE");
        let writes = self.kind == Kind::Write && !self.shape.to_uppercase().contains("TEMPORARY");
        self.service == Service::Sql && self.verb != "KILL" && (writes || is_for_update || self.may_commit)
    }

    /// True for a statement that can wait for a row. A routine may have done a part of its work by then, so it is left out.
    pub fn may_wait_for_lock(&self) -> bool {
        let is_plain = !self.ends_transaction && !matches!(self.change, Change::Opaque | Change::Schema);
        self.service == Service::Sql && matches!(self.kind, Kind::Write | Kind::LockingRead) && is_plain
    }

    /// It is the same for the requests that an idle application repeats.
    pub fn habit(&self) -> (u32, u8) {
        (self.form, self.yields)
    }

    pub fn case(&self, failure: Failure) -> Case {
        Case { failure, key: self.key, nth: self.nth, branch: Branch::Usual }
    }
}

/// The data on which an order begins. An application may take another way on each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Branch {
    /// The data after the warm-up, and after `--before`.
    #[default]
    Usual,
    /// The data from before the warm-up.
    First,
    /// The data that one usual order leaves.
    Next,
}

impl Branch {
    /// The end of a case's name.
    fn suffix(self) -> &'static str {
        match self {
            Branch::Usual => "",
            Branch::First => ":first",
            Branch::Next => ":next",
        }
    }
}

/// One failure of one request of a run. It is written as in `answer-lost:5c1e09af:1`, or `race:5c1e09af:1:first`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub failure: Failure,
    pub key: u32,
    pub nth: u32,
    #[serde(default)]
    pub branch: Branch,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{:08x}:{}{}", self.failure.word(), self.key, self.nth, self.branch.suffix())
    }
}

impl FromStr for Case {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Case, &'static str> {
        let read = || {
            let without = |branch: Branch| Some((branch, text.trim().strip_suffix(branch.suffix())?));
            let (branch, text) =
                [Branch::First, Branch::Next, Branch::Usual].into_iter().find_map(without)?;

            let [word, key, nth] = text.split(':').collect::<Vec<_>>()[..] else { return None };
            let failure = Failure::SWEPT.into_iter().find(|failure| failure.word() == word)?;
            Some(Case { failure, key: u32::from_str_radix(key, 16).ok()?, nth: nth.parse().ok()?, branch })
        };
        read().ok_or("a sweep names each case, as in answer-lost:5c1e09af:1")
    }
}
