//! Checks each error: that it has a cause, and that it tells the truth about what was committed.

use super::SqlModel;
use super::command::{Command, Via};
use super::history::Pending;
use super::rows::{Answer, CHECK_FAILED, DUPLICATE_KEY};
use super::session::SessionState;
use crate::model::Causes;
use plait_sql::Error;

/// The error after which the whole transaction is rolled back.
const DEADLOCK: u16 = 1213;
const INTERRUPTED: u16 = 1317;
const NOT_WAITING: u16 = 3572;

fn says_committed(error: &Error) -> bool {
    matches!(error, Error::Sql { message, .. } if message.starts_with("the transaction is committed"))
}

/// Returns whether the error denies something that the request has done.
fn denies_commit(pending: &Pending, error: &Error) -> bool {
    match pending.command {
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
            Command::Run(_, Via::Call) if code == INTERRUPTED && (session.is_killed || causes.fault) => {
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
        if let (Command::Run(statement, _), DUPLICATE_KEY | CHECK_FAILED) = (&pending.command, code) {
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

    fn has_cause(&self, session: &SessionState, pending: &Pending, error: &Error, causes: Causes) -> bool {
        let oldest = session.open.as_ref().and_then(|it| it.oldest).unwrap_or(pending.oldest);
        let locks_tables = self.generator.locks_tables();
        match error {
            _ if says_committed(error) => causes.fault || self.limits.proposals_max.is_some() || locks_tables,
            Error::Conflict { .. } if locks_tables => true,
            Error::Conflict { .. } | Error::NewerRow { .. } | Error::SchemaChanged { .. } => {
                self.history.newest() > oldest
            }
            // These depend on the locks and the commits of other workloads too.
            Error::Deadlock | Error::TooOld { .. } => true,
            // A statement can't wait for a lock once it has sent rows.
            Error::TimedOut { waited_ms: 0, .. } if !pending.earlier_parts.is_empty() => true,
            Error::TimedOut { what, waited_ms: 1000 } if what.contains("for a row") => true,
            Error::NotPrimary { .. } | Error::TimedOut { .. } | Error::LockLost { .. } => causes.fault,
            Error::Busy { .. } => self.limits.proposals_max.is_some(),
            Error::TooLarge { got, .. } => self.limits.writeset_bytes_max.is_some_and(|max| *got > max),
            Error::Sql { code: NOT_WAITING, .. } => matches!(pending.command, Command::Run(_, Via::NoWait)),
            Error::Sql { code: INTERRUPTED, .. } => session.is_killed || causes.low_memory,
            Error::Sql { code: 1038 | 1041 | 1105, .. } => causes.low_memory,
            Error::Sql { code: 1114, .. } => causes.low_memory || causes.low_disk,
            _ => false,
        }
    }
}
