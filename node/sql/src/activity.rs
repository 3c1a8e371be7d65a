//! What the sessions of a node are doing, and how many statements they have run: the data of `SHOW PROCESSLIST` and of
//! the counters in `SHOW STATUS`.

use crate::risks::watch::Text;
use crate::session::vars::Vars;
use crate::session::{Context, Session};
use plait_base::lexer::{Kind, Lexer};
use plait_base::shape::without_secrets;
use std::time::Duration;

/// The part of a statement that the process list shows, in bytes.
const INFO_BYTES_MAX: usize = 64 << 10;

/// The counters of statements by kind, each with the first words that it counts.
const KINDS: [(&str, &[&str]); 11] = [
    ("Com_select", &["SELECT", "WITH"]),
    ("Com_update", &["UPDATE"]),
    ("Com_insert", &["INSERT"]),
    ("Com_begin", &["BEGIN", "START"]),
    ("Com_commit", &["COMMIT"]),
    ("Com_delete", &["DELETE"]),
    ("Com_replace", &["REPLACE"]),
    ("Com_rollback", &["ROLLBACK"]),
    ("Com_set_option", &["SET"]),
    ("Com_call_procedure", &["CALL"]),
    ("Com_truncate", &["TRUNCATE"]),
];

/// Numbers of statements.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    questions: u64,
    kinds: [u64; KINDS.len()],
    /// Statements inside procedures.
    pub(crate) called: u64,
    pub(crate) prepared: u64,
    pub(crate) executed: u64,
    /// Values that were drawn for AUTO_INCREMENT columns.
    pub(crate) generated_ids: u64,
}

impl Counts {
    /// Counts a client's statement. `begins` says whether it has this first word.
    pub(crate) fn count(&mut self, begins: impl Fn(&str) -> bool) {
        self.questions += 1;
        if let Some(at) = KINDS.iter().position(|(_, words)| words.iter().any(|word| begins(word))) {
            self.kinds[at] += 1;
        }
    }

    pub(crate) fn count_text(&mut self, text: &str) {
        let first = Lexer::new(text).find(|token| token.kind != Kind::Comment);
        let first = first.and_then(|token| text.get(token.start..token.end)).unwrap_or_default();
        self.count(|word| first.eq_ignore_ascii_case(word));
    }

    pub fn add(&mut self, other: &Counts) {
        self.questions += other.questions;
        self.kinds.iter_mut().zip(other.kinds).for_each(|(sum, count)| *sum += count);
        self.called += other.called;
        self.prepared += other.prepared;
        self.executed += other.executed;
        self.generated_ids += other.generated_ids;
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = (&'static str, u64)> {
        KINDS.iter().map(|(name, _)| *name).zip(self.kinds).chain([
            ("Com_stmt_execute", self.executed),
            ("Com_stmt_prepare", self.prepared),
            ("Generated_ids", self.generated_ids),
            ("Queries", self.questions + self.called),
            ("Questions", self.questions),
        ])
    }
}

/// The counters of the node's door for MySQL clients.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Traffic {
    pub connections: u64,
    /// Connections that have ended without a login.
    pub aborted_connects: u64,
    /// Clients that have gone without COM_QUIT.
    pub aborted_clients: u64,
    /// The most clients that were logged in at once.
    pub max_used_connections: u64,
    pub bytes_received: u64,
    pub bytes_sent: u64,
    pub slow_queries: u64,
}

/// One row of the process list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Process {
    pub id: i64,
    pub(crate) user: String,
    pub(crate) host: String,
    pub(crate) database: Option<String>,
    /// The time since the request or the pause has begun.
    pub(crate) time: Duration,
    /// `None` between requests.
    pub(crate) state: Option<&'static str>,
    pub(crate) info: Option<String>,
}

/// All sessions of a node but the running one.
#[derive(Debug, Default)]
pub struct Others {
    pub processes: Vec<Process>,
    /// The statements of these sessions, and of those that have ended.
    pub counts: Counts,
    pub traffic: Traffic,
    /// The prepared statements that these sessions have not closed.
    pub prepared_statements: usize,
}

impl Process {
    /// `request` is the text of the running request, which may have several statements.
    fn of(vars: &Vars, id: i64, time: Duration, state: Option<&'static str>, request: &str) -> Process {
        let text = match &vars.watch.text {
            Text::Request => request,
            Text::Prepared(text) => text,
            Text::Part(source, from, to) => source.between(*from, *to),
        };
        let text = text[..text.floor_char_boundary(INFO_BYTES_MAX)].trim();
        Process {
            id,
            user: vars.client.user.clone(),
            host: vars.client.host.clone(),
            database: vars.database.clone(),
            time,
            state,
            info: state.filter(|_| !text.is_empty()).map(|_| without_secrets(text).into_owned()),
        }
    }

    /// The session that asks for the list.
    pub(crate) fn running(vars: &Vars, ctx: &Context<'_>) -> Process {
        Process::of(vars, vars.connection(ctx), Duration::ZERO, Some("executing"), "")
    }
}

impl Session {
    pub fn counts(&self) -> &Counts {
        &self.vars.counts
    }

    /// Number of its prepared statements that are not closed.
    pub fn prepared_statements(&self) -> usize {
        self.vars.prepared_statements.count()
    }

    /// The session as others see it; `None` if it has no MySQL client. `state` is `None` between requests.
    pub fn process(&self, time: Duration, state: Option<&'static str>) -> Option<Process> {
        let (id, request) = (self.vars.client.connection, self.job.as_ref().map_or("", |job| job.text()));
        let state = state.or_else(|| self.job.as_ref().map(|_| "Sending to client"));
        (id != 0).then(|| Process::of(&self.vars, id.into(), time, state, request))
    }

    /// The state of a session that has returned [`Progress::Wait`](crate::Progress::Wait), in MySQL's words.
    pub fn waiting_state(&self) -> &'static str {
        use crate::session::Phase;
        use crate::session::action::Work;
        use crate::session::work::WaitsFor;
        match self.job.as_ref().map(|job| &job.phase) {
            _ if self.awaits_lease() => "Waiting for a lease",
            _ if self.job.as_ref().is_some_and(|job| job.lacks_memory_since.is_some()) => {
                "Waiting for memory"
            }
            Some(Phase::Work(working)) if matches!(working.waits_for, WaitsFor::Memory(_)) => {
                "Waiting for memory"
            }
            Some(Phase::Work(working)) if matches!(working.waits_for, WaitsFor::Answers(_)) => {
                "Waiting for the other nodes"
            }
            Some(Phase::Locked { .. }) => "Waiting for table metadata lock",
            Some(Phase::Work(working)) => match &working.work {
                Work::Named(named) => named.waiting_state(),
                _ => "Waiting for a lock",
            },
            _ => "Waiting for a lock",
        }
    }
}
