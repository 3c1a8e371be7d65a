//! The state of a session as its client knows it, and what each command does to it.

use super::command::{Command, Via};
use super::constraint::Constraint;
use super::locks::Lock;
use super::rows::{Answer, Rows, Statement, TEMPORARY, Verb};
use super::transaction::{Mode, Savepoint, Transaction};
use plait_sql::Isolation;

const UNKNOWN_STATEMENT: u16 = 1243;
const READ_ONLY: u16 = 1792;
const IN_TRANSACTION: u16 = 1568;
const LOCKED_FOR_READING: u16 = 1099;
const NOT_LOCKED: u16 = 1100;
const HAS_LOCKED_TABLES: u16 = 1192;
const NO_SAVEPOINT: u16 = 1305;

#[derive(Debug)]
pub struct SessionState {
    pub autocommit: bool,
    pub mode: Mode,
    pub next_isolation: Option<Isolation>,
    pub open: Option<Transaction>,
    pub prepared: Vec<(u32, Statement)>,
    /// The user variable, with 0 for NULL; `None` after a failed statement has changed it.
    pub variable: Option<i64>,
    /// The committed rows of the temporary table, if there is one.
    pub temporary: Option<Rows>,
    /// Each lock stands here as often as it was taken.
    pub locks: Vec<Lock>,
    /// True once the procedure may have prepared a statement, whose number the client does not know.
    pub has_called: bool,
    /// True if a KILL QUERY was sent for its present request.
    pub is_killed: bool,
    /// True after an error that leaves open how much of a command was done. The client then resets its connection.
    pub is_in_doubt: bool,
}

impl Default for SessionState {
    fn default() -> SessionState {
        SessionState {
            autocommit: true,
            mode: Mode {
                isolation: Isolation::RepeatableRead,
                is_snapshot_isolated: true,
                is_read_only: false,
            },
            next_isolation: None,
            open: None,
            prepared: Vec::new(),
            variable: Some(0),
            temporary: None,
            locks: Vec::new(),
            has_called: false,
            is_killed: false,
            is_in_doubt: false,
        }
    }
}

impl SessionState {
    /// Returns whether the command commits the open transaction.
    pub fn is_committed_by(&self, command: &Command) -> bool {
        match command {
            Command::Begin { .. } | Command::Commit | Command::Alter(..) | Command::Truncate(_) => true,
            Command::Committing(_) | Command::LockTable(_) | Command::LockForReading => true,
            Command::UnlockTables => self.has_locked_tables(),
            Command::Autocommit(is_on) => *is_on && !self.autocommit,
            _ => false,
        }
    }

    pub fn has_locked_tables(&self) -> bool {
        self.locks.iter().any(|lock| !matches!(lock, Lock::Named(_)))
    }

    /// Runs a statement on the temporary table.
    pub fn run_temporary(&mut self, statement: &Statement) -> Answer {
        let committed = self.temporary.as_mut().expect("the table exists");
        let rows = match &mut self.open {
            Some(open) => open.temporary.get_or_insert_with(|| committed.clone()),
            None => committed,
        };

        let (answer, written) = statement.run(rows, Constraint::None);
        for (key, row) in written {
            rows.remove(&key);
            rows.extend(row.map(|row| (key, row)));
        }
        answer
    }

    /// Begins a transaction if autocommit is off and the command needs one.
    pub fn begin_implicitly(&mut self, command: &Command) {
        let needs_one = matches!(
            command,
            Command::Run(..) | Command::Savepoint(_) | Command::RollbackTo(_) | Command::Release(_)
        );
        if needs_one && !self.autocommit {
            self.open.get_or_insert(Transaction::new(self.mode));
        }
        if let Some(open) = &mut self.open {
            open.is_touched |=
                !matches!(command, Command::Savepoint(_) | Command::RollbackTo(_) | Command::Release(_));
        }
    }

    fn savepoint(&self, name: u64) -> Option<usize> {
        self.open.as_ref()?.savepoints.iter().position(|it| it.name == name)
    }

    /// The error that the command must get in this state, whatever the rows are.
    pub fn refusal(&self, command: &Command) -> Option<u16> {
        let is_read_only = self.open.as_ref().map_or(self.mode, |it| it.mode).is_read_only;
        match command {
            Command::Run(statement, _)
                if is_read_only && (statement.writes() || statement.is_for_update()) =>
            {
                Some(READ_ONLY)
            }
            Command::Run(statement, via) if self.has_locked_tables() && *via != Via::Step => {
                self.refusal_by_own_locks(statement)
            }
            _ if let Some(code) = self.refusal_of_definition(command) => Some(code),
            Command::Alter(..) | Command::Truncate(_) if self.mode.is_read_only => Some(READ_ONLY),
            Command::NextIsolation(_) if self.open.is_some() => Some(IN_TRANSACTION),
            Command::ExecuteUnknown(_) => Some(UNKNOWN_STATEMENT),
            Command::RollbackTo(name) | Command::Release(name) if self.savepoint(*name).is_none() => {
                Some(NO_SAVEPOINT)
            }
            _ => None,
        }
    }

    /// A session that has locked tables may use only those, and only as it has locked them.
    fn refusal_by_own_locks(&self, statement: &Statement) -> Option<u16> {
        let is_read_locked = |table| table == 0 && self.locks.contains(&Lock::Reader);
        let is_usable =
            |table| table == TEMPORARY || is_read_locked(table) || self.locks.contains(&Lock::Table(table));

        let source = matches!(statement.verb, Verb::Copy(_)).then(|| statement.other_table());
        if !is_usable(statement.table) || !source.is_none_or(is_usable) {
            return Some(NOT_LOCKED);
        }
        let changes = statement.writes() || statement.is_for_update();
        (changes && is_read_locked(statement.table)).then_some(LOCKED_FOR_READING)
    }

    /// A session that has locked tables may change only the definitions of those that it has locked for writing.
    fn refusal_of_definition(&self, command: &Command) -> Option<u16> {
        let has = |text: &str, words: &[&str]| words.iter().any(|word| text.contains(word));
        let table = match *command {
            _ if !self.has_locked_tables() => return None,
            Command::Alter(table, _) | Command::Truncate(table) => table,
            Command::Committing(text) if has(text, &["CREATE TRIGGER"]) => 1,
            Command::Committing(text) if has(text, &["CREATE TABLE", "DROP TABLE"]) => {
                return Some(NOT_LOCKED);
            }
            Command::Committing(text) if has(text, &["VIEW", "PROCEDURE", "DATABASE"]) => {
                return Some(HAS_LOCKED_TABLES);
            }
            _ => return None,
        };

        if table == 0 && self.locks.contains(&Lock::Reader) {
            return Some(LOCKED_FOR_READING);
        }
        (!self.locks.contains(&Lock::Table(table))).then_some(NOT_LOCKED)
    }

    /// Follows a command that has succeeded. `oldest` is the newest state that was acknowledged at its arrival.
    pub fn follow(&mut self, command: &Command, oldest: usize) {
        if self.is_committed_by(command) {
            self.temporary = self.open.take().and_then(|it| it.temporary).or(self.temporary.take());
        }
        if command.unlocks_tables() {
            self.locks.retain(|lock| matches!(lock, Lock::Named(_)));
        }

        match *command {
            Command::Begin { is_read_only, takes_snapshot } => {
                let isolation = self.next_isolation.take().unwrap_or(self.mode.isolation);
                let is_read_only = is_read_only || self.mode.is_read_only;
                let begun = self.open.insert(Transaction::new(Mode { isolation, is_read_only, ..self.mode }));
                begun.oldest = takes_snapshot.then_some(oldest);
                begun.plain_reads = u32::from(takes_snapshot);
            }
            Command::Commit | Command::Rollback => self.open = None,
            Command::Savepoint(name) => {
                if let Some(open) = &mut self.open {
                    open.savepoints.retain(|it| it.name != name);
                    open.savepoints.push(Savepoint {
                        name,
                        statements: open.statements.len(),
                        is_early: !open.is_touched && open.oldest.is_none(),
                        temporary: open.temporary.clone(),
                    });
                }
            }
            Command::RollbackTo(name) => {
                let (at, open) = self.savepoint(name).zip(self.open.as_mut()).expect("it was not refused");
                open.statements.truncate(open.savepoints[at].statements);
                open.temporary.clone_from(&open.savepoints[at].temporary);
                open.savepoints.truncate(at + 1);
                if open.savepoints[at].is_early && open.mode.isolation != Isolation::Serializable {
                    (open.is_touched, open.oldest, open.plain_reads, open.first_read) = (false, None, 0, 0);
                }
            }
            Command::Release(name) => {
                let (at, open) = self.savepoint(name).zip(self.open.as_mut()).expect("it was not refused");
                open.savepoints.truncate(at);
            }
            Command::Autocommit(is_on) => self.autocommit = is_on,
            Command::SessionIsolation(isolation) => self.mode.isolation = isolation,
            Command::NextIsolation(isolation) => self.next_isolation = Some(isolation),
            Command::SnapshotIsolation(is_on) => self.mode.is_snapshot_isolated = is_on,
            Command::SessionReadOnly(is_on) => self.mode.is_read_only = is_on,
            Command::Assign(value) => self.variable = Some(value),
            Command::ClosePrepared(number) => self.prepared.retain(|(other, _)| *other != number),
            Command::CreateTemporary => self.temporary = Some(Rows::new()),
            Command::DropTemporary => {
                self.temporary = None;
                if let Some(open) = &mut self.open {
                    open.temporary = None;
                    open.savepoints.iter_mut().for_each(|it| it.temporary = None);
                }
            }
            Command::LockTable(table) => self.locks.push(Lock::Table(table)),
            Command::LockForReading => self.locks.push(Lock::Reader),
            Command::Reset(_) => *self = SessionState::default(),
            Command::Run(..)
            | Command::More
            | Command::ExecuteUnknown(_)
            | Command::Committing(_)
            | Command::Neutral(_)
            | Command::GetLock(_)
            | Command::ReleaseLock(_)
            | Command::UnlockTables
            | Command::Prepare(_)
            | Command::Alter(..)
            | Command::Truncate(_)
            | Command::Columns(_)
            | Command::Resolve(_) => {}
        }
    }
}
