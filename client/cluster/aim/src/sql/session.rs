//! What a tap knows of a session on the server: its transaction, its locks and its prepared statements.

use super::prepared::Prepared;
use crate::connection::Answered;
use crate::request::{Change, Kind, Outcome, Request};
use crate::shape::enables_autocommit;
use plait_wire::mysql::flag::status;
use plait_wire::mysql::follow::Following;

/// The errors with which a server rolls the whole transaction back.
const ROLLING_BACK: [u16; 2] = [1020, 1213];

#[derive(Default)]
pub(super) struct Session {
    /// The newest status flags.
    pub status: u16,
    pub prepared: Prepared,
    /// The SET statements of a reader, each once.
    pub settings: Vec<String>,
    /// True if a reader's transaction has got its snapshot from the lagging replica.
    pub has_stale_snapshot: bool,
    has_written: bool,
    has_locked_rows: bool,
    locks: i32,
}

impl Session {
    pub fn new(status: Option<u16>) -> Session {
        Session { status: status.unwrap_or(status::AUTOCOMMIT), ..Session::default() }
    }

    /// A session that has begun without a tap may be in a transaction. Its next answer will show that.
    pub fn unknown(prepared: Prepared) -> Session {
        Session { has_written: true, prepared, ..Session::new(Some(status::IN_TRANS | status::AUTOCOMMIT)) }
    }

    fn has(&self, flag: u16) -> bool {
        self.status & flag != 0
    }

    pub fn is_in_transaction(&self) -> bool {
        self.has(status::IN_TRANS) || !self.has(status::AUTOCOMMIT)
    }

    pub fn describe(&self, request: &mut Request, text: &str) {
        let is_in_transaction = self.is_in_transaction();
        let writes_rows = request.kind == Kind::Write && request.change != Change::Schema;
        let has_rows =
            self.has_written || self.has_locked_rows || writes_rows || request.kind == Kind::LockingRead;

        request.may_conflict = is_in_transaction && has_rows;
        request.may_commit =
            (self.has_written || writes_rows) && (request.ends_transaction || !is_in_transaction);
        request.may_commit |= self.has_written
            && !self.has(status::AUTOCOMMIT)
            && request.verb == "SET"
            && enables_autocommit(text);
        request.holds_lock = self.has_locked_rows || self.locks > 0;
        request.commits_in_steps &= !is_in_transaction;
    }

    /// Takes in the answer to a request that takes so many `locks`.
    pub fn learn(&mut self, request: &Request, locks: i32, answer: &Following) -> Answered<'static> {
        let is_done = answer.error.is_none();
        let has_lost = answer.error.is_some_and(|code| ROLLING_BACK.contains(&code));
        self.status =
            answer.status.unwrap_or(self.status) & if has_lost { !status::IN_TRANS } else { u16::MAX };
        self.locks = (self.locks + if is_done { locks } else { 0 }).max(0);

        // A routine may commit, and then fail or begin another transaction. So may several statements in one query.
        let may_have_committed = request.change == Change::Opaque || request.commits_in_steps;
        let writes = request.kind == Kind::Write && is_done;
        // A change of the schema commits before it can fail.
        let has_ended = request.ends_transaction && (is_done || request.change == Change::Schema);
        let is_rolled_back = has_lost || request.kind == Kind::Rollback;
        let is_open = self.has(status::IN_TRANS) && !has_ended && !is_rolled_back;
        let commits = !is_rolled_back && (may_have_committed || !is_open && (self.has_written || writes));

        self.has_written = is_open && self.has_written || writes && self.has(status::IN_TRANS);
        self.has_locked_rows =
            is_open && (self.has_locked_rows || is_done && request.kind == Kind::LockingRead);
        let outcome = answer.error.map_or(Outcome::Done, |code| Outcome::Error(code.to_string()));
        Answered { outcome, commits, yields: answer.rows, is_open, ..Answered::default() }
    }
}
