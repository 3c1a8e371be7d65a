//! The request that a session is working on: where its actions come from, what it waits for, and its results so far.

use crate::contention::starving::Starving;
use crate::ddl::alter::Alter;
use crate::local::Local;
use crate::request::PART_RESULTS;
use crate::script::Script;
use crate::session::Context;
use crate::session::action::{Action, Drops, Work};
use crate::session::sending::{PIECE_BYTES, Sending};
use crate::session::vars::Vars;
use crate::session::work::{WaitsFor, Working};
use plait_base::{Mono, Seqno};
use plait_store::zoo::{self, Bug};
use plait_store::{Error, StepResult, Store, Txn, Verdict};

/// The current request.
pub(crate) struct Job {
    pub(crate) plan: Plan,
    pub(crate) results: Vec<StepResult>,
    /// So many of the results belong to statements that have succeeded. The others are provisional.
    pub(super) settled_results: usize,
    /// True if the current statement has committed the writes of the open transaction.
    pub(super) has_committed_transaction: bool,
    /// True if a part of the client's statement can't be undone any more, such as a commit in a procedure.
    pub(super) is_partly_done: bool,
    pub(crate) seqno: Option<Seqno>,
    pub(crate) depends_on: Seqno,
    pub(crate) phase: Phase,
    pub(crate) verdict: Option<Result<Verdict, Error>>,
    /// The time of the request's last slice.
    pub(super) ran_at: Mono,
    /// A commit that travels in pieces, and the size of its pieces.
    pub(super) sending: Option<Sending>,
    pub(super) piece_bytes: usize,
    pub(crate) starving: Starving,
    /// True if a part of the answer was sent, and the client has not asked for more.
    pub(crate) told: bool,
    /// True if the request must fail as soon as possible.
    pub(crate) interrupted: bool,
    /// The time since which a statement has waited for a lease.
    pub(super) lease_missed: Option<Mono>,
    /// The time since which a change of a definition has waited for locked tables.
    pub(super) locked_since: Option<Mono>,
    /// The tables of its last such change, until it has claimed them.
    pub(super) redefined: Vec<String>,
    /// The phase that follows when it has those claims.
    pub(super) after_claims: Option<Box<Phase>>,
    /// The time at which its COMMIT first waited for memory.
    pub(crate) lacks_memory_since: Option<plait_base::Mono>,
}

/// The source of the next action.
// A session has only one `Plan`, so the size of the enum does not matter.
#[allow(clippy::large_enum_variant)]
pub(crate) enum Plan {
    One(Option<Action>),
    Sql(Script),
}

// A session has only one `Phase`, so the size of the enum does not matter.
#[allow(clippy::large_enum_variant)]
pub(crate) enum Phase {
    /// The next action must be fetched.
    Next,
    /// The action has found no lease, and is tried again.
    Again(Action),
    /// The action changes the definition of a table that another session has locked.
    Locked {
        action: Action,
        table: String,
    },
    Work(Box<Working>),
    /// Waits for the verdict of a commit, and then continues with the action that caused the commit.
    Commit {
        txn: Box<Txn>,
        then: Option<Action>,
    },
    /// Waits for the verdict of CREATE TABLE.
    Create,
    /// Waits for the verdict of a statement that changes a definition, such as ALTER TABLE or CREATE INDEX. If the
    /// table was changed meanwhile, the statement is planned again, at most `tries_left` times.
    Alter {
        alter: Box<Alter>,
        tries_left: u32,
    },
    /// Waits for the verdict of dropping the first table in the list.
    Drop(Drops),
}

impl Job {
    pub(super) fn new(plan: Plan) -> Job {
        Job {
            plan,
            results: Vec::new(),
            settled_results: 0,
            has_committed_transaction: false,
            is_partly_done: false,
            lacks_memory_since: None,
            seqno: None,
            depends_on: Seqno::ZERO,
            phase: Phase::Next,
            verdict: None,
            ran_at: Mono(0),
            sending: None,
            piece_bytes: PIECE_BYTES,
            starving: Starving::No,
            told: false,
            interrupted: false,
            lease_missed: None,
            locked_since: None,
            redefined: Vec::new(),
            after_claims: None,
        }
    }

    /// Returns whether enough results have been collected to send one part of the answer.
    pub(super) fn fills_part(&self, part_bytes: usize) -> bool {
        if part_bytes == 0 || self.results.len() < 2 {
            return false;
        }
        let bytes = |result: &StepResult| match result {
            StepResult::Rows(rows) => rows.rows.bytes(),
            StepResult::Done(_) => 0,
        };
        self.results.len() >= PART_RESULTS || self.results.iter().map(bytes).sum::<usize>() >= part_bytes
    }

    pub(super) fn next(
        &mut self,
        vars: &mut Vars,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Option<Result<Action, Error>> {
        match &mut self.plan {
            Plan::One(action) => action.take().map(Ok),
            Plan::Sql(script) => {
                vars.last_written = self.seqno.or(vars.last_written);
                script.next(vars, local, ctx)
            }
        }
    }

    /// Lets a script deal with an error. `Ok` means that the request goes on.
    pub(super) fn recover(&mut self, error: Error, is_innodbs: bool, vars: &mut Vars) -> Result<(), Error> {
        match &mut self.plan {
            Plan::One(_) => Err(error),
            Plan::Sql(script) => script.recover(error, is_innodbs, vars),
        }
    }

    /// The request's SQL; empty if it has none.
    pub(crate) fn text(&self) -> &str {
        match &self.plan {
            Plan::One(_) => "",
            Plan::Sql(script) => script.text(),
        }
    }

    /// Returns whether the request waits for the verdict of an operation.
    pub(super) fn waits(&self) -> bool {
        match &self.phase {
            Phase::Next | Phase::Again(_) | Phase::Locked { .. } => false,
            Phase::Work(working) => {
                matches!(
                    working.waits_for,
                    WaitsFor::Ids(..)
                        | WaitsFor::Commit
                        | WaitsFor::Operation
                        | WaitsFor::Table
                        | WaitsFor::Fence(_)
                )
            }
            Phase::Commit { .. } | Phase::Create | Phase::Alter { .. } | Phase::Drop(_) => true,
        }
    }

    /// What the awaited operation brings, if it only prepares the statement's commit.
    pub(super) fn preparation(&self) -> Option<&'static str> {
        match (&self.phase, &self.starving) {
            _ if zoo::on(Bug::PreparationTakenForCommit) => None,
            _ if self.sending.is_some() => Some("the log to take a large transaction"),
            (_, Starving::Locking(_)) => Some("the locks of the statement's tables"),
            _ if self.after_claims.is_some() => Some("a place in line for a locked table"),
            (Phase::Work(working), _) => match working.waits_for {
                WaitsFor::Ids(_) => Some("a block of ids"),
                WaitsFor::Fence(_) => Some("the log to answer for a silent node"),
                WaitsFor::Commit if matches!(&working.work, Work::Named(named) if named.is_of_new_table()) => {
                    Some("the lock of the new table")
                }
                WaitsFor::Table => Some("the table of locks"),
                _ => None,
            },
            _ => None,
        }
    }

    /// Turns the unknown outcome of a preparation into a time-out, because the statement has certainly written nothing.
    pub(super) fn settle_preparation(&mut self, now: Mono) {
        if let Some(Err(Error::Unknown { .. })) = self.verdict
            && let Some(what) = self.preparation()
        {
            let waited_ms = now.since(self.ran_at).as_millis() as u64;
            self.verdict = Some(Err(Error::TimedOut { what, waited_ms }));
        }
        self.ran_at = now;
    }

    /// Replaces an error that would make the client repeat a transaction which the statement has committed implicitly.
    pub(super) fn after_implicit_commit(&self, error: Error) -> Error {
        if !self.has_committed_transaction || !error.retry() || zoo::on(Bug::ImplicitCommitDenied) {
            return error;
        }

        failed_after("the transaction is committed", &error, "repeat only the statement")
    }

    /// Replaces an error that asks for a retry, if that would do a part of the statement twice.
    pub(super) fn after_partial_effect(&self, error: Error) -> Error {
        if !self.is_partly_done {
            return error;
        }
        failed_after("a part of the work is committed", &error, "check what is missing before you repeat it")
    }

    pub(super) fn is_calling(&self) -> bool {
        matches!(&self.plan, Plan::Sql(script) if script.is_calling())
    }

    /// Returns whether the verdict that has just come commits rows or a definition for a procedure.
    pub(super) fn has_call_committed(&self) -> bool {
        let is_applied = matches!(self.verdict, Some(Ok(Verdict::Done { .. })));
        if !is_applied || !self.is_calling() || self.preparation().is_some() {
            return false;
        }

        match &self.phase {
            Phase::Commit { txn, .. } => txn.has_writes(),
            Phase::Work(working) if matches!(working.waits_for, WaitsFor::Commit) => {
                matches!(working.work, Work::Sql(_)) && working.own.as_ref().is_some_and(Txn::has_writes)
            }
            _ => true,
        }
    }

    pub(crate) fn rest_on(&mut self, seqno: Seqno) {
        self.depends_on = self.depends_on.max(seqno);
    }

    /// Notes that the reply can show a database or a user's rights. A node without a lease answers from what it knows.
    pub(super) fn rest_on_objects(&mut self, store: &Store, ctx: &Context<'_>) {
        if ctx.may_read.is_ok() {
            self.rest_on(store.objects_changed());
        }
    }

    /// Takes the verdict and returns its `first` and `last` fields: reserved ids, or row counts of an addition.
    /// If the operation was refused, the reply must wait until the newest published position is stable.
    pub(super) fn ruled(&mut self, store: &Store) -> Result<(i64, i64), Error> {
        match self.verdict.take().expect("it was waited for") {
            Ok(Verdict::Done { seqno, first, last }) => {
                self.seqno = Some(seqno);
                self.rest_on(seqno);
                Ok((first, last))
            }
            Ok(Verdict::Refused(error)) => {
                self.rest_on(store.applied());
                Err(error)
            }
            Err(error) => Err(error),
        }
    }
}

/// The error for a statement that has had an `effect` before it was refused.
fn failed_after(effect: &str, error: &Error, advice: &str) -> Error {
    // As in MySQL, a time-out concerns only its statement.
    let code = if error.code().0 == 1205 { 1205 } else { 1105 };
    let text = error.to_string();
    let cause = text.rsplit_once("; ").map_or(&text[..], |(cause, _advice)| cause);
    let message = format!("{effect}, but this statement has failed after that: {cause}; {advice}");
    Error::Sql { code, state: "HY000", message }
}
