//! Runs one transaction on one connection: chooses the next statement, and derives the outcome.
//!
//! ```text
//! SET SESSION … ─▶ START TRANSACTION ─▶ statements ─▶ COMMIT ─▶ yes
//!  (if another)      (not autocommit)       │           ├─ refused ─▶ no, or unknown
//!                                           │           └─ lost ────▶ unknown
//!                                           └─ refused ─▶ ROLLBACK ─▶ no
//! ```

use crate::settings::Isolation;
use crate::txn::{Begin, Do, Got, Txn};
use crate::{Answer, Commit, Outcome};
use serde_json::Value;

/// State of a connection between two transactions. Each new connection needs a new state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Session {
    isolation: Option<Isolation>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Next {
    Send(String),
    End(End),
}

/// The reason why a transaction was not confirmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The server refused, with this error number.
    Refused(u16),
    /// A cache or a file system refused.
    Declined,
    /// An answer did not arrive.
    Lost,
    /// The transaction itself gave up, for example because a row was missing.
    GaveUp,
}

#[derive(Debug, Clone, PartialEq)]
pub struct End {
    pub outcome: Outcome,
    /// The value recorded for the completion in the history. If the outcome is *yes*, it contains the rows that
    /// were read. Otherwise it equals the invocation's value.
    pub value: Value,
    pub error: Option<String>,
    /// The reason why the outcome is not *yes*. `None` for a *yes*.
    pub cause: Option<Cause>,
    /// True if the connection can be used for the next transaction. Otherwise it must be closed.
    pub reusable: bool,
}

impl End {
    /// Describes briefly why the transaction was not confirmed. The text is printed after a count, as in "3 lost
    /// a race for a row". Empty if the outcome is *yes*.
    pub fn reason(&self) -> String {
        match self.cause {
            None => String::new(),
            Some(Cause::GaveUp) => format!("gave up: {}", self.error.as_deref().unwrap_or("no reason given")),
            Some(Cause::Declined) => format!("were refused: {}", self.error.as_deref().unwrap_or_default()),
            Some(Cause::Lost) => "met a node that did not answer".to_owned(),
            Some(Cause::Refused(1020 | 1213)) => "lost a race for a row".to_owned(),
            Some(Cause::Refused(1205)) => "waited too long for a row".to_owned(),
            Some(Cause::Refused(1047)) => "met a node that is cut off from the majority".to_owned(),
            Some(Cause::Refused(code)) => format!("got error {code}"),
        }
    }
}

#[derive(Debug)]
enum State {
    New,
    Setting,
    Beginning,
    Body,
    Committing,
    /// Waits for the answer to ROLLBACK. The transaction then ends with the stored result.
    Undoing(End),
    Ended,
}

#[derive(Debug)]
pub struct Run {
    txn: Txn,
    state: State,
    /// True once an autocommit statement has succeeded. After that, the outcome can't be *no*.
    done_one: bool,
}

impl Run {
    pub fn new(txn: Txn) -> Run {
        Run { txn, state: State::New, done_one: false }
    }

    pub fn txn(&self) -> &Txn {
        &self.txn
    }

    /// Chooses the next statement based on the previous statement's `answer` (`None` on the first call). Panics
    /// if the transaction has already ended.
    pub fn next(&mut self, session: &mut Session, answer: Option<Answer>) -> Next {
        match (std::mem::replace(&mut self.state, State::Ended), answer) {
            (State::New, None) => self.open(session),
            (State::Setting, Some(Answer::Done(_))) => {
                session.isolation = Some(self.txn.isolation);
                self.begin()
            }
            (State::Beginning, Some(Answer::Done(_))) => self.step(None),
            (State::Setting | State::Beginning, Some(Answer::Refused { code, text })) => {
                // The state of the session is unknown now.
                Next::End(self.end(Outcome::No, Some(text), Some(Cause::Refused(code)), false))
            }
            (State::Setting | State::Beginning, Some(Answer::Lost(why))) => {
                Next::End(self.end(Outcome::No, Some(why), Some(Cause::Lost), false))
            }
            (State::Body, Some(Answer::Done(got))) => {
                self.done_one |= self.txn.begin != Begin::Transaction;
                self.step(Some(&got))
            }
            (State::Body, Some(Answer::Refused { code, text })) => self.refused(code, text),
            (State::Body, Some(Answer::Declined(why))) => {
                Next::End(self.end(Outcome::No, Some(why), Some(Cause::Declined), false))
            }
            (State::Body, Some(Answer::Lost(why))) => {
                let open = self.txn.begin != Begin::Transaction && !self.txn.reads_only;
                let outcome = if open { Outcome::Unknown } else { Outcome::No };
                Next::End(self.end(outcome, Some(why), Some(Cause::Lost), false))
            }
            (State::Committing, Some(Answer::Done(_))) => Next::End(self.yes()),
            (State::Committing, Some(Answer::Refused { code, text })) => {
                let outcome = self.outcome_of(code, Commit::Explicit);
                // Galera may refuse a COMMIT and leave the transaction open.
                self.undo(self.end(outcome, Some(text), Some(Cause::Refused(code)), true))
            }
            (State::Committing, Some(Answer::Lost(why))) => {
                let outcome = if self.txn.reads_only { Outcome::No } else { Outcome::Unknown };
                Next::End(self.end(outcome, Some(why), Some(Cause::Lost), false))
            }
            (State::Undoing(end), Some(Answer::Done(_))) => Next::End(end),
            (State::Undoing(end), Some(_)) => Next::End(End { reusable: false, ..end }),
            (state, answer) => panic!("{:?}: {answer:?} in state {state:?}", self.txn),
        }
    }

    fn open(&mut self, session: &Session) -> Next {
        if session.isolation == Some(self.txn.isolation) || matches!(self.txn.begin, Begin::Request { .. }) {
            return self.begin();
        }
        self.state = State::Setting;
        Next::Send(format!("SET SESSION TRANSACTION ISOLATION LEVEL {}", self.txn.isolation.sql()))
    }

    fn begin(&mut self) -> Next {
        if self.txn.begin != Begin::Transaction {
            return self.step(None);
        }
        self.state = State::Beginning;
        Next::Send("START TRANSACTION".to_owned())
    }

    fn step(&mut self, last: Option<&Got>) -> Next {
        match (self.txn.script.step(last), self.txn.begin) {
            (Do::Send(text), _) => {
                self.state = State::Body;
                Next::Send(text)
            }
            (Do::Commit, Begin::Autocommit | Begin::Request { .. }) => Next::End(self.yes()),
            (Do::Commit, Begin::Transaction) => {
                self.state = State::Committing;
                Next::Send("COMMIT".to_owned())
            }
            // With autocommit, a script may give up only if its statement changed nothing.
            (Do::Rollback(why), Begin::Autocommit | Begin::Request { .. }) => {
                Next::End(self.end(Outcome::No, Some(why), Some(Cause::GaveUp), true))
            }
            (Do::Rollback(why), Begin::Transaction) => {
                self.undo(self.end(Outcome::No, Some(why), Some(Cause::GaveUp), true))
            }
        }
    }

    fn refused(&mut self, code: u16, text: String) -> Next {
        if self.txn.begin == Begin::Transaction {
            // A deadlock rolls back the transaction; a time-out rolls back only the statement. In both cases nothing is
            // committed.
            return self.undo(self.end(Outcome::No, Some(text), Some(Cause::Refused(code)), true));
        }
        let outcome = self.outcome_of(code, Commit::Implicit);
        Next::End(self.end(outcome, Some(text), Some(Cause::Refused(code)), true))
    }

    /// The outcome of the whole transaction, after an error of a statement that can commit.
    fn outcome_of(&self, code: u16, commit: Commit) -> Outcome {
        match (self.txn.reads_only, self.done_one) {
            (true, _) => Outcome::No,
            (false, true) => Outcome::Unknown,
            (false, false) => Outcome::of_sql_error(code, commit),
        }
    }

    fn undo(&mut self, end: End) -> Next {
        self.state = State::Undoing(end);
        Next::Send("ROLLBACK".to_owned())
    }

    fn yes(&mut self) -> End {
        End {
            outcome: Outcome::Yes,
            value: self.txn.script.value(),
            error: None,
            cause: None,
            reusable: true,
        }
    }

    fn end(&self, outcome: Outcome, error: Option<String>, cause: Option<Cause>, reusable: bool) -> End {
        End { outcome, value: self.txn.value.clone(), error, cause, reusable }
    }
}
