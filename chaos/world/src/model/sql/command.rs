//! The commands of a client, and their requests.

use super::constraint::Constraint;
use super::rows::{Statement, TEMPORARY};
use super::text::{SqlWriter, create_table, sql, step, table};
use plait_base::ProposalId;
use plait_sql::{Client, Isolation, Request};

/// The procedure of [`Via::Call`].
pub const PROCEDURE: &str = "CREATE OR REPLACE PROCEDURE shop.run (text TEXT) \
    BEGIN SET @text = text; PREPARE s FROM @text; EXECUTE s; END";

/// Ways to send the same statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Via {
    Text,
    /// By the number of a prepared statement.
    Prepared(u32),
    /// As a step of the gRPC API.
    Step,
    Call,
    /// In one request with a statement that fails, and one that must not run after that.
    BeforeError,
    /// With values that depend on the user variable, which has this value.
    Variable(i64),
    /// With an expression that adds 1 to the user variable for each row.
    Counting,
    NoWait,
    /// With so long a comment that the node lends the work to its host.
    Long,
}

#[derive(Debug, Clone)]
pub struct Alteration {
    pub text: String,
    /// The table's constraint afterwards; `None` if that stays.
    pub constraint: Option<Constraint>,
}

#[derive(Debug, Clone)]
pub enum Command {
    Run(Statement, Via),
    /// Asks for the next part of an answer.
    More,
    Prepare(Statement),
    ClosePrepared(u32),
    /// Executes a number that no prepared statement of the session has.
    ExecuteUnknown(u32),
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
    SessionReadOnly(bool),
    /// Sets the user variable.
    Assign(i64),
    /// MySQL's COM_RESET_CONNECTION. Later answers come in parts of so many bytes, unless that is 0.
    Reset(usize),
    /// Changes a table's definition, and keeps its rows.
    Alter(usize, Alteration),
    Truncate(usize),
    /// A query outside a transaction that shows a table's columns, and none of its rows.
    Columns(usize),
    /// A statement that commits implicitly, and changes no row of the model.
    Committing(&'static str),
    /// A statement that leaves the transaction and the rows as they are.
    Neutral(&'static str),
    CreateTemporary,
    DropTemporary,
    GetLock(u64),
    ReleaseLock(u64),
    LockTable(usize),
    LockForReading,
    UnlockTables,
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

fn run(statement: &Statement, via: Via) -> Request {
    let mut writer = SqlWriter::new(via);
    let text = writer.statement(statement);
    match via {
        Via::Text | Via::Variable(_) | Via::Counting => sql(text),
        Via::Prepared(number) => Request::Execute { number, params: writer.params },
        Via::Step => Request::Run(vec![step(statement).expect("it was drawn as a step")]),
        Via::Call => sql(format!("CALL shop.run(\"{text}\")")),
        Via::BeforeError => Request::Sql { text: format!("{text}; RESET MASTER; COMMIT"), multi: true },
        Via::Long => sql(format!("{text} /*{}*/", " ".repeat(33 << 10))),
        Via::NoWait => sql(text + " NOWAIT"),
    }
}

/// Locks a table under each name by which the statements use it.
fn lock_table(number: usize, mode: &str) -> Request {
    let name = table(number);
    sql(format!("LOCK TABLES {name} {mode}, {name} t {mode}, {name} s {mode}"))
}

impl Command {
    /// The table and the constraint, if the command replaces one.
    pub fn constraint(&self) -> Option<(usize, Constraint)> {
        let Command::Alter(table, alteration) = self else { return None };
        Some((*table, alteration.constraint?))
    }

    pub fn unlocks_tables(&self) -> bool {
        matches!(
            self,
            Command::Begin { .. } | Command::LockTable(_) | Command::LockForReading | Command::UnlockTables
        )
    }

    pub fn request(&self) -> Request {
        match self {
            Command::Run(statement, via) => run(statement, *via),
            Command::More => Request::More,
            Command::Prepare(statement) => {
                Request::Prepare(SqlWriter::new(Via::Prepared(0)).statement(statement))
            }
            Command::ClosePrepared(number) => Request::Close(*number),
            Command::ExecuteUnknown(number) => Request::Execute { number: *number, params: Vec::new() },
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
            Command::Reset(bytes) => Request::Attach(Box::new(Client {
                keeps_database: true,
                part_bytes: *bytes,
                ..Client::default()
            })),
            Command::Alter(number, change) => sql(format!("ALTER TABLE {} {}", table(*number), change.text)),
            Command::Truncate(number) => sql(format!("TRUNCATE {}", table(*number))),
            Command::Columns(number) => sql(format!("SELECT * FROM {} LIMIT 0", table(*number))),
            Command::Resolve(id) => {
                sql(format!("SELECT FIELD(WSREP_TRX_STATUS('{id}'), 'committed', 'rolled back')"))
            }
            Command::SessionReadOnly(true) => sql("SET SESSION TRANSACTION READ ONLY"),
            Command::SessionReadOnly(false) => sql("SET SESSION TRANSACTION READ WRITE"),
            Command::Assign(value) => sql(format!("SET @v = {value}")),
            Command::Committing(text) | Command::Neutral(text) => sql(*text),
            Command::CreateTemporary => sql(create_table(TEMPORARY, true)),
            Command::DropTemporary => sql(format!("DROP TEMPORARY TABLE {}", table(TEMPORARY))),
            Command::GetLock(name) => sql(format!("SELECT GET_LOCK('model{name}', 0.02)")),
            Command::ReleaseLock(name) => sql(format!("SELECT RELEASE_LOCK('model{name}')")),
            Command::LockTable(number) => lock_table(*number, "WRITE"),
            Command::LockForReading => lock_table(0, "READ"),
            Command::UnlockTables => sql("UNLOCK TABLES"),
        }
    }
}
