//! The state of a session as its client knows it, and the commands that change it.

use super::rows::Statement;
use super::text::{SqlWriter, sql, table};
use super::transaction::{Mode, Transaction};
use plait_base::ProposalId;
use plait_sql::{Client, Isolation, Request};

const READ_ONLY: u16 = 1792;
const NO_SAVEPOINT: u16 = 1305;

#[derive(Debug, Clone)]
pub enum Command {
    /// Runs a statement as text, or by its number as a prepared one.
    Run(Statement, Option<u32>),
    Prepare(Statement),
    Begin {
        is_read_only: bool,
        takes_snapshot: bool,
    },
    Commit,
    Rollback,
    Savepoint(u64),
    RollbackTo(u64),
    Release(u64),
    Autocommit(bool),
    SessionIsolation(Isolation),
    NextIsolation(Isolation),
    SnapshotIsolation(bool),
    /// MySQL's COM_RESET_CONNECTION.
    Reset,
    /// Changes a table's definition, and keeps its rows.
    Alter(usize, &'static str),
    Truncate(usize),
    /// Asks for the outcome of a commit that was reported as unknown.
    Resolve(ProposalId),
}

fn level(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::ReadCommitted => "READ COMMITTED",
        Isolation::RepeatableRead => "REPEATABLE READ",
        Isolation::Serializable => "SERIALIZABLE",
    }
}

impl Command {
    pub fn request(&self) -> Request {
        let mut prepared = SqlWriter { params: Some(Vec::new()) };
        match self {
            Command::Run(statement, None) => sql(SqlWriter { params: None }.statement(statement)),
            Command::Run(statement, Some(number)) => {
                prepared.statement(statement);
                Request::Execute { number: *number, params: prepared.params.unwrap_or_default() }
            }
            Command::Prepare(statement) => Request::Prepare(prepared.statement(statement)),
            Command::Begin { is_read_only, takes_snapshot } => sql(match (is_read_only, takes_snapshot) {
                (false, false) => "BEGIN",
                (true, false) => "START TRANSACTION READ ONLY",
                (false, true) => "START TRANSACTION WITH CONSISTENT SNAPSHOT",
                (true, true) => "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY",
            }),
            Command::Commit => sql("COMMIT"),
            Command::Rollback => sql("ROLLBACK"),
            Command::Savepoint(name) => sql(format!("SAVEPOINT s{name}")),
            Command::RollbackTo(name) => sql(format!("ROLLBACK TO s{name}")),
            Command::Release(name) => sql(format!("RELEASE SAVEPOINT s{name}")),
            Command::Autocommit(is_on) => sql(format!("SET autocommit = {}", u8::from(*is_on))),
            Command::SessionIsolation(it) => {
                sql(format!("SET SESSION TRANSACTION ISOLATION LEVEL {}", level(*it)))
            }
            Command::NextIsolation(it) => sql(format!("SET TRANSACTION ISOLATION LEVEL {}", level(*it))),
            Command::SnapshotIsolation(is_on) => {
                sql(format!("SET innodb_snapshot_isolation = {}", u8::from(*is_on)))
            }
            Command::Reset => Request::Attach(Box::new(Client { keeps_database: true, ..Client::default() })),
            Command::Alter(number, change) => sql(format!("ALTER TABLE {} {change}", table(*number))),
            Command::Truncate(number) => sql(format!("TRUNCATE {}", table(*number))),
            Command::Resolve(id) => {
                sql(format!("SELECT FIELD(WSREP_TRX_STATUS('{id}'), 'committed', 'rolled back')"))
            }
        }
    }
}

#[derive(Debug)]
pub struct SessionState {
    pub autocommit: bool,
    pub mode: Mode,
    pub next_isolation: Option<Isolation>,
    pub open: Option<Transaction>,
    pub prepared: Vec<(u32, Statement)>,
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
            is_in_doubt: false,
        }
    }
}

impl SessionState {
    /// Returns whether the command commits the open transaction.
    pub fn is_committed_by(&self, command: &Command) -> bool {
        match command {
            Command::Begin { .. } | Command::Commit | Command::Alter(..) | Command::Truncate(_) => true,
            Command::Autocommit(is_on) => *is_on && !self.autocommit,
            _ => false,
        }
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
    }

    fn savepoint(&self, name: u64) -> Option<usize> {
        self.open.as_ref()?.savepoints.iter().position(|(other, _)| *other == name)
    }

    /// The error that the command must get in this state, whatever the rows are.
    pub fn refusal(&self, command: &Command) -> Option<u16> {
        let is_read_only = self.open.as_ref().is_some_and(|it| it.mode.is_read_only);
        match command {
            Command::Run(statement, _) if is_read_only && statement.writes() => Some(READ_ONLY),
            Command::RollbackTo(name) | Command::Release(name) if self.savepoint(*name).is_none() => {
                Some(NO_SAVEPOINT)
            }
            _ => None,
        }
    }

    /// Follows a command that has succeeded. `oldest` is the newest state that was acknowledged at its arrival.
    pub fn follow(&mut self, command: &Command, oldest: usize) {
        if self.is_committed_by(command) {
            self.open = None;
        }

        match *command {
            Command::Begin { is_read_only, takes_snapshot } => {
                let isolation = self.next_isolation.take().unwrap_or(self.mode.isolation);
                let begun = self.open.insert(Transaction::new(Mode { isolation, is_read_only, ..self.mode }));
                begun.oldest = takes_snapshot.then_some(oldest);
            }
            Command::Commit | Command::Rollback => self.open = None,
            Command::Savepoint(name) => {
                if let Some(open) = &mut self.open {
                    open.savepoints.retain(|(other, _)| *other != name);
                    open.savepoints.push((name, open.statements.len()));
                }
            }
            Command::RollbackTo(name) => {
                let (at, open) = self.savepoint(name).zip(self.open.as_mut()).expect("it was not refused");
                open.statements.truncate(open.savepoints[at].1);
                open.savepoints.truncate(at + 1);
            }
            Command::Release(name) => {
                let (at, open) = self.savepoint(name).zip(self.open.as_mut()).expect("it was not refused");
                open.savepoints.truncate(at);
            }
            Command::Autocommit(is_on) => self.autocommit = is_on,
            Command::SessionIsolation(isolation) => self.mode.isolation = isolation,
            Command::NextIsolation(isolation) => self.next_isolation = Some(isolation),
            Command::SnapshotIsolation(is_on) => self.mode.is_snapshot_isolated = is_on,
            Command::Reset => *self = SessionState::default(),
            Command::Run(..)
            | Command::Prepare(_)
            | Command::Alter(..)
            | Command::Truncate(_)
            | Command::Resolve(_) => {}
        }
    }
}
