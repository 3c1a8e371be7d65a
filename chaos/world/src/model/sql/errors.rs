//! Checks each error: that it has a cause, and that it tells the truth about what was committed.

use super::SqlModel;
use super::command::{Command, Via};
use super::constraint::ROW_ERRORS;
use super::history::Pending;
use super::rows::Answer;
use super::session::SessionState;
use super::waits::locked_tables;
use crate::model::{Causes, RequestId};
use plait_base::budget::SHORTAGE_PATIENCE;
use plait_sql::Error;
use plait_store::{FIRST_READ, named};

/// The error after which the whole transaction is rolled back.
const DEADLOCK: u16 = 1213;
const INTERRUPTED: u16 = 1317;
const NOT_WAITING: u16 = 3572;
const TIMED_OUT: u16 = 1205;

/// NOWAIT waits this long for the leader's queues.
const GRANT_MS: u64 = 1000;

fn says_committed(error: &Error) -> bool {
    matches!(error, Error::Sql { message, .. } if message.starts_with("the transaction is committed"))
}

/// The error without the results that came before it.
fn last_of(error: &Error) -> &Error {
    if let Error::After { error, .. } = error { error } else { error }
}

/// Returns whether a command may need an operation in the log.
pub(super) fn may_propose(session: &SessionState, command: &Command) -> bool {
    match command {
        // In an open transaction, a search may have to fence a silent node.
        Command::Run(..) => !locked_tables(session, command).is_empty(),
        Command::GetLock(_) | Command::ReleaseLock(_) => true,
        _ => session.is_committed_by(command),
    }
}

/// Returns whether the error denies something that the request has done.
fn denies_commit(pending: &Pending, error: &Error) -> bool {
    match &pending.command {
        // A query commits only its locks, and can still fail while its rows are sent.
        Command::Run(statement, _) if !statement.writes() && !error.retry() => false,
        Command::Run(..) | Command::Commit | Command::Autocommit(_) => pending.committed_as.is_some(),
        Command::Alter(..) | Command::Truncate(_) if pending.has_changed_definition => true,
        // The other commands may fail after their implicit commit.
        _ => pending.has_committed_rows && error.retry(),
    }
}

impl SqlModel {
    pub(super) fn failed(
        &mut self,
        session: &mut SessionState,
        pending: &Pending,
        error: &Error,
        causes: Causes,
    ) -> Result<(), String> {
        let code = error.code().0;
        match pending.command {
            Command::Run(_, Via::Counting) => session.variable = None,
            // A procedure can be stopped after its statement has succeeded.
            Command::Run(_, Via::Call)
                if code == INTERRUPTED && self.has_cause(session, pending, last_of(error), causes) =>
            {
                session.is_in_doubt = true;
                return Ok(());
            }
            _ => {}
        }

        if matches!(error, Error::After { .. }) {
            return Err(format!("it gets a result, and then this error: {error}"));
        }
        if session.refusal(&pending.command) == Some(code) {
            session.is_in_doubt = session.is_committed_by(&pending.command);
            return Ok(());
        }
        if let Command::Run(statement, _) = &pending.command
            && ROW_ERRORS.contains(&code)
        {
            return self.check_answer(session, pending, statement, Answer::Error(code));
        }

        if denies_commit(pending, error) {
            return Err(format!("it has committed, but is refused: {error}"));
        }
        if says_committed(error) && !pending.has_committed_rows {
            return Err(format!("it has committed nothing, but gets this error: {error}"));
        }
        if !self.has_cause(session, pending, error, causes) {
            return Err(format!("nothing explains error {code}: {error}"));
        }

        // The statement may have failed before it began its transaction.
        let is_first =
            !session.autocommit && session.open.as_ref().is_some_and(|it| it.statements.is_empty());
        match pending.command {
            Command::Run(..) if code == DEADLOCK => session.open = None,
            Command::Run(..) => session.is_in_doubt = is_first,
            Command::Autocommit(_) if code == DEADLOCK => session.open = None,
            Command::Commit if code != INTERRUPTED => session.open = None,
            _ => session.is_in_doubt = true,
        }
        Ok(())
    }

    /// Returns whether a leader has taken this lock from a connection's node, and had a reason for that.
    pub(super) fn has_lost(&self, id: RequestId, name: &str) -> bool {
        self.reasons.locks.was_given_away(id.slot, name, self.connections[&id.connection].opened_at)
    }

    pub(super) fn has_cause(
        &self,
        session: &SessionState,
        pending: &Pending,
        error: &Error,
        causes: Causes,
    ) -> bool {
        let id = pending.id;
        let oldest = self.entries[session.open.as_ref().and_then(|it| it.oldest).unwrap_or(pending.oldest)];
        let was_table_locked = self.reasons.locks.was_held(named::OF_TABLE, oldest);
        let was_redefined = self.reasons.defined > oldest;
        let may_be_busy = self.limits.proposals_max.is_some() && may_propose(session, &pending.command);

        let tables = locked_tables(session, &pending.command);
        let has_local_holder = || self.rivals.has_local_holder(id, &tables, causes.asked_ns);
        let has_holder = || self.rivals.has_holder(id, &tables, causes.asked_ns);

        match error {
            _ if self.limits.has_forced(&error.to_string()) => true,
            _ if pending.command.constraint().is_some()
                && pending.answers.contains(&Answer::Error(error.code().0)) =>
            {
                true
            }
            Error::Sql { code: TIMED_OUT, .. } if says_committed(error) => causes.outage || may_be_busy,
            _ if says_committed(error) => causes.outage || was_table_locked || was_redefined,
            Error::Conflict { key, .. } if key.contains("LOCK TABLES") => was_table_locked,
            // The snapshot of a first plain read can't move if the transaction has not tracked all its reads.
            Error::Conflict { key, .. } | Error::NewerRow { key, .. } if key == FIRST_READ => {
                self.reasons.newest > oldest
            }
            Error::Conflict { winner, .. } | Error::NewerRow { winner, .. } => {
                self.reasons.has_won(*winner, oldest)
            }
            Error::SchemaChanged { .. } => was_redefined,
            Error::TooOld { read_at, horizon } => read_at < horizon && self.reasons.too_old.contains(&id),
            Error::Deadlock => self.rivals.has_waiter(id, causes.asked_ns) || was_table_locked,
            // A statement can't wait for a lock once it has sent rows.
            Error::TimedOut { waited_ms: 0, .. } if !pending.earlier_parts.is_empty() => has_local_holder(),
            Error::TimedOut { what, waited_ms: 1000 } if what.contains("for a row") => {
                has_holder() || causes.outage
            }
            Error::NotPrimary { .. } | Error::TimedOut { .. } => causes.outage,
            Error::LockLost { name } => self.has_lost(id, name),
            Error::Busy { .. } => may_be_busy,
            Error::TooLarge { got, .. } if !tables.is_empty() => {
                self.limits.writeset_bytes_max.is_some_and(|max| *got > max)
            }
            Error::Sql { code: NOT_WAITING, .. }
                if matches!(pending.command, Command::Run(_, Via::NoWait)) =>
            {
                self.rivals.has_open_holder(id, &tables, causes.asked_ns)
                    || causes.has_waited(GRANT_MS) && (has_holder() || causes.outage)
            }
            Error::Sql { code: INTERRUPTED, .. } => session.is_killed || causes.low_memory,
            // A query that has sent rows can't be undone, so it can't wait for the memory of its reads.
            Error::Sql { code: 1105, .. } if !pending.earlier_parts.is_empty() => causes.low_memory,
            // SAVEPOINT is not run again, so it does not wait.
            Error::Sql { code: 1105, message, .. } if message.contains("Release savepoints") => {
                causes.low_memory
            }
            // The model's writes are small, so they must have waited.
            Error::Sql { code: 1105, message, .. } if message.contains("needs more memory") => {
                causes.low_memory && causes.has_waited(SHORTAGE_PATIENCE.as_millis() as u64)
            }
            Error::Sql { code: 1038 | 1041 | 1105, .. } => causes.low_memory,
            Error::Sql { code: 1114, .. } => causes.low_memory || causes.low_disk,
            _ => false,
        }
    }
}
