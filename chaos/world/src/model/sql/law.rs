//! Tells the invariant `law` which locks the answers of `sql-model` prove, and when its transactions end.

use super::SqlModel;
use super::command::Command;
use super::rows::{Access, Answer, Filter, ID, OnDuplicate, Statement, TEMPORARY, UNIQUE, Verb};
use super::session::SessionState;
use crate::invariant::law::{ALL_VALUES, Grant, Lock, Space};
use plait_sql::Isolation;
use plait_store::conflicts::LockMode;

fn space(table: usize, column: usize) -> Space {
    if matches!(column, ID | UNIQUE) { Space::Unique(table, column) } else { Space::Column(table, column) }
}

/// The locks that keep out the new rows which would meet a condition.
fn gaps(table: usize, filter: &Filter) -> Vec<Lock> {
    let gap = |column: &usize, values| Lock { space: space(table, *column), values, mode: LockMode::Gap };
    match filter {
        Filter::All => vec![gap(&ID, ALL_VALUES)],
        Filter::Equal(column, value) => vec![gap(column, *value..=*value)],
        Filter::Between(column, low, high) => vec![gap(column, *low..=*high)],
        Filter::In(column, values) => values.iter().map(|value| gap(column, *value..=*value)).collect(),
        Filter::IsNull(_) => Vec::new(),
    }
}

fn grant(statement: &Statement, answer: &Answer, has_gaps: bool) -> Grant {
    let Statement { table, filter, .. } = statement;
    let row = |id, mode| Lock::one(space(*table, ID), id, mode);
    let mut grant = Grant::default();

    let (mode, searched) = match (&statement.verb, answer) {
        (Verb::Select(access, order), Answer::Rows(rows)) if statement.is_locking_read() => {
            let mode = if *access == Access::ForUpdate { LockMode::Exclusive } else { LockMode::Shared };
            grant.locks.extend(rows.iter().filter_map(|it| it[ID]).map(|id| row(id, mode)));
            grant.is_firm = mode.is_exclusive() && !rows.is_empty();
            (mode, order.limit.is_none_or(|limit| rows.len() < limit).then_some(*table))
        }
        (Verb::Insert(OnDuplicate::Fail, rows), Answer::Affected(_)) => {
            let cells = rows.iter().flat_map(|row| row.iter().enumerate());
            let key = |(column, value): (usize, &Option<i64>)| {
                Some(Lock::one(space(*table, column), (*value)?, LockMode::Insert))
            };
            grant.locks.extend(cells.filter_map(key));
            (LockMode::Insert, None)
        }
        (Verb::Insert(..), Answer::Affected(_)) => (LockMode::Insert, None),
        (Verb::Copy(_), Answer::Affected(_)) => (LockMode::Shared, Some(statement.other_table())),
        (Verb::Set(..) | Verb::Add(..) | Verb::Delete, Answer::Affected(rows)) => {
            if let (Filter::Equal(ID, id), 1..) = (filter, rows) {
                grant.locks.push(row(*id, LockMode::Update));
            }
            (LockMode::Update, Some(*table))
        }
        _ => return grant,
    };

    grant.is_firm |= matches!(answer, Answer::Affected(1..));
    grant.locks.extend(searched.filter(|_| has_gaps).into_iter().flat_map(|table| gaps(table, filter)));
    if !grant.locks.is_empty() {
        grant.locks.push(Lock::table(searched.unwrap_or(*table), mode.intention()));
    }
    grant
}

impl SqlModel {
    /// Follows the answer to a statement on rows.
    pub(super) fn follow_locks(
        &mut self,
        connection: u64,
        session: &SessionState,
        statement: &Statement,
        answer: &Answer,
    ) -> Result<(), String> {
        let isolation = session.open.as_ref().map_or(session.mode, |it| it.mode).isolation;
        if statement.table != TEMPORARY {
            let has_gaps = isolation != Isolation::ReadCommitted;
            self.law.granted(connection, grant(statement, answer, has_gaps));
        }

        if session.open.is_none() { self.law.ended(connection, true) } else { Ok(()) }
    }

    /// Follows another command that has succeeded. `before` is the session as that has found it.
    pub(super) fn follow_ends(
        &mut self,
        connection: u64,
        before: &SessionState,
        command: &Command,
    ) -> Result<(), String> {
        if before.is_committed_by(command) {
            self.law.ended(connection, true)?;
        }
        if command.unlocks_tables() {
            self.law.released(connection, |lock| lock.mode.is_of_table());
        }

        match *command {
            Command::Rollback | Command::RollbackTo(_) => self.law.forget(connection),
            Command::Reset(_) => {
                self.law.forget(connection);
                self.law.released(connection, |_| true);
            }
            Command::LockTable(table) => {
                self.law.locked(connection, Lock::table(table, LockMode::TableWrite))
            }
            Command::LockForReading => self.law.locked(connection, Lock::table(0, LockMode::TableRead)),
            _ => {}
        }
        Ok(())
    }

    /// Follows the answer of GET_LOCK or RELEASE_LOCK, after which the session has that name or not.
    pub(super) fn follow_name(&mut self, connection: u64, name: u64, is_held: bool) {
        let lock = Lock::one(Space::Names, name as i64, LockMode::Exclusive);
        if is_held {
            self.law.locked(connection, lock);
        } else {
            self.law.released(connection, |other| *other == lock);
        }
    }
}
