//! Workloads: what clients do, and what they check in the answers.
//!
//! A workload defines its tables, the steps of each client's next transaction, and what the answers must show. It
//! knows nothing of nodes, tickets or time-outs. The simulated clients send its requests, and tell it how each
//! transaction ended: yes, no or unknown.
//! Invariant: a workload draws random numbers only from the generator that it is given, so a plan always
//! leads to the same run.

pub mod audit;
pub mod backups;
pub mod batches;
pub mod bookings;
pub mod bulk;
pub mod cache;
pub mod churn;
pub mod copies;
mod counts;
pub mod ddl;
pub mod files;
pub mod filling;
pub mod flood;
pub mod gaps;
pub mod handovers;
pub mod hoard;
pub mod increments;
pub mod inserts;
mod lists;
pub mod locks;
pub mod meetings;
pub mod names;
pub mod objects;
pub mod orders;
pub mod probes;
pub mod rebuild;
pub mod recorded;
pub mod register;
pub mod seats;
pub mod skew;
pub mod sql;
pub mod table_locks;
pub mod tally;
pub mod transfers;
pub mod triggers;
pub mod turns;

use crate::invariant::Judge;
use crate::model::Model;
use crate::plan::LoadPlan;
use plait_base::{Draws, Outcome, Slot};
use plait_sql::{Change, Column, ColumnType, Error, Isolation, Step, StepResult, TableDef, Value};

/// Store workloads that run only in the simulator. They need the simulator's knowledge of each transaction,
/// or they send lists of steps.
pub const OF_THE_STORE: [&str; 11] = [
    "transfers",
    "bulk",
    "increments",
    "ddl",
    "inserts",
    "locks",
    "orders",
    "register",
    "seats",
    "skew",
    "sql",
];

/// Names of all workloads. The workloads from `plait_load` also run on real servers.
pub fn names() -> Vec<&'static str> {
    let others = [
        "rebuild",
        "audit",
        "tally",
        "cache",
        "files",
        "batches",
        "table-locks",
        "turns",
        "names",
        "triggers",
        "copies",
        "gaps",
        "bookings",
        "meetings",
        "churn",
        "filling",
        "objects",
        "backups",
        "handovers",
        "probes",
        "flood",
        "hoard",
        files::ATTRIBUTES,
    ];
    [&OF_THE_STORE[..], &others, &plait_load::NAMES, &plait_load::CACHE_NAMES, crate::model::NAMES].concat()
}

/// The way in which a transaction is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// One request with begin, steps and commit.
    Script(Isolation),
    /// Steps in autocommit mode. They form an implicit transaction, which the node may retry after a conflict.
    Auto,
    /// SQL text, in one request.
    Text,
    /// Statements with pauses between them. Each is a transaction of its own, and only the last one writes.
    Statements,
    /// Begin, statements with pauses between them, and commit.
    Session(Isolation),
    /// A sequence of requests to a room other than the SQL store, such as the cache or the files.
    Request,
    /// Any requests on a connection of their own. A [`Model`] draws and checks them.
    Connection,
}

/// A transaction, with its client and its node.
#[derive(Debug, Clone, Copy)]
pub struct At {
    /// The transaction number. It also serves as the key of the transaction's ledger row and as the unique value
    /// to write.
    pub op: u64,
    /// Number of the client, counted over all workloads.
    pub client: u32,
    pub slot: Slot,
}

/// A transaction that is about to start.
pub struct Task<Op> {
    pub form: Form,
    pub writes: Writes,
    pub op: Op,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writes {
    Nothing,
    /// The transaction writes, and also inserts its row into the ledger.
    Noted,
    /// The transaction consists of a single write statement, so it inserts no row into the ledger.
    Alone,
}

impl Writes {
    pub fn any(self) -> bool {
        self != Writes::Nothing
    }
}

/// The next step of a transaction.
pub enum Next {
    Run(Vec<Step>),
    Text(String),
    /// The last request: a complete transaction that writes.
    Write(Vec<Step>),
    Commit,
    Rollback,
    /// A request to a room other than the SQL store, such as the cache or the files.
    Request(plait_replica::Request),
}

/// The end of a transaction.
pub struct End<'a> {
    pub at: At,
    pub outcome: Outcome,
    /// Results of the transaction's last request, if the request succeeded.
    pub results: &'a [StepResult],
    pub error: Option<&'a Error>,
    /// The reply, if it came from a room other than the SQL store, such as the cache or the files.
    pub reply: Option<&'a plait_replica::Reply>,
    /// When the transaction's first statement reached the node; `u64::MAX` if no statement did.
    pub begun_ns: u64,
}

pub trait Workload {
    type Op;
    fn tables(&self) -> Vec<TableDef>;
    /// Returns the steps that insert the initial rows.
    fn rows(&self) -> Vec<Step>;
    /// SQL statements that run after `rows`, one request each. A statement may be sent twice.
    fn texts(&self) -> Vec<String> {
        Vec::new()
    }
    fn next(&mut self, at: At, judge: &Judge, draws: &mut Draws) -> Task<Self::Op>;
    /// Called when the transaction's first statement reaches a node. The transaction sees at least everything
    /// acknowledged before this moment.
    fn begun(&mut self, _op: &mut Self::Op, _judge: &Judge) {}
    /// Returns the next step of a transaction. `stage` is the step's number, starting at 0. `last` holds the
    /// results of the previous step.
    fn run(&mut self, op: &mut Self::Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next;
    /// Handles a reply from a room other than the SQL store. Returns the transaction's next request, if any.
    fn more(&mut self, _op: &mut Self::Op, _reply: &plait_replica::Reply) -> Option<plait_replica::Request> {
        None
    }
    fn done(&mut self, op: Self::Op, end: &End, judge: &mut Judge);
    /// The reads that are made on each node at the end of the run.
    fn last_read(&self) -> Vec<Step>;
    /// Checks the results of `last_read`.
    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge);
    /// The final requests for rooms other than the SQL store. They are sent to each node at the end of the run.
    fn last_requests(&self) -> Vec<plait_replica::Request> {
        Vec::new()
    }
    /// Checks the answer to the `n`-th request of `last_requests`.
    fn last_reply(&mut self, _slot: Slot, _n: usize, _reply: &plait_replica::Reply, _judge: &mut Judge) {}
    /// Judges the complete history. Called after the final reads.
    fn judged(&mut self, _judge: &mut Judge) {}
}

/// Everything that a running transaction may use.
pub struct Run<'a> {
    pub at: At,
    /// True if all statements of the transaction are sent as one request.
    pub script: bool,
    /// Time at which the transaction's first statement reached the node. The value is invalid before that
    /// happens.
    pub begun_ns: u64,
    pub judge: &'a mut Judge,
    pub draws: &'a mut Draws,
}

/// A workload, together with each client's current transaction.
struct Driver<W: Workload> {
    workload: W,
    ops: Vec<Option<W::Op>>,
}

/// The common interface of all workloads. Each workload numbers its clients from 0.
pub trait Load {
    fn tables(&self) -> Vec<TableDef>;
    fn rows(&self) -> Vec<Step>;
    fn start(&mut self, client: usize, at: At, judge: &Judge, draws: &mut Draws) -> (Form, Writes);
    fn begun(&mut self, client: usize, judge: &Judge);
    fn run(&mut self, client: usize, stage: u32, last: &[StepResult], run: &mut Run) -> Next;
    fn more(&mut self, _client: usize, _reply: &plait_replica::Reply) -> Option<plait_replica::Request> {
        None
    }
    fn done(&mut self, client: usize, end: &End, judge: &mut Judge);
    fn last_read(&self) -> Vec<Step>;
    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge);
    /// SQL statements that create the workload's tables, one request each.
    fn texts(&self) -> Vec<String> {
        Vec::new()
    }
    /// SQL reads that are made on each node at the end of the run, one request each.
    fn last_texts(&self) -> Vec<String> {
        Vec::new()
    }
    fn last_texts_check(&mut self, _slot: Slot, _n: usize, _results: &[StepResult], _judge: &mut Judge) {}
    fn last_requests(&self) -> Vec<plait_replica::Request> {
        Vec::new()
    }
    fn last_reply(&mut self, _slot: Slot, _n: usize, _reply: &plait_replica::Reply, _judge: &mut Judge) {}
    /// Called after the last read: judges the history as a whole.
    fn judged(&mut self, _judge: &mut Judge) {}
    /// The model of a generated workload.
    fn model(&mut self) -> Option<&mut dyn Model> {
        None
    }
    fn history(&self) -> Option<recorded::Recorded> {
        None
    }
}

impl<W: Workload> Load for Driver<W> {
    fn tables(&self) -> Vec<TableDef> {
        self.workload.tables()
    }

    fn rows(&self) -> Vec<Step> {
        self.workload.rows()
    }

    fn texts(&self) -> Vec<String> {
        self.workload.texts()
    }

    fn start(&mut self, client: usize, at: At, judge: &Judge, draws: &mut Draws) -> (Form, Writes) {
        let task = self.workload.next(at, judge, draws);
        self.ops[client] = Some(task.op);
        (task.form, task.writes)
    }

    fn begun(&mut self, client: usize, judge: &Judge) {
        self.workload.begun(self.ops[client].as_mut().expect("a transaction is under way"), judge);
    }

    fn run(&mut self, client: usize, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        self.workload.run(self.ops[client].as_mut().expect("a transaction is under way"), stage, last, run)
    }

    fn more(&mut self, client: usize, reply: &plait_replica::Reply) -> Option<plait_replica::Request> {
        self.workload.more(self.ops[client].as_mut().expect("a transaction is under way"), reply)
    }

    fn done(&mut self, client: usize, end: &End, judge: &mut Judge) {
        self.workload.done(self.ops[client].take().expect("a transaction is under way"), end, judge);
    }

    fn last_read(&self) -> Vec<Step> {
        self.workload.last_read()
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        self.workload.last_check(slot, results, judge);
    }

    fn last_requests(&self) -> Vec<plait_replica::Request> {
        self.workload.last_requests()
    }

    fn last_reply(&mut self, slot: Slot, n: usize, reply: &plait_replica::Reply, judge: &mut Judge) {
        self.workload.last_reply(slot, n, reply, judge);
    }

    fn judged(&mut self, judge: &mut Judge) {
        self.workload.judged(judge);
    }
}

/// Creates the workload that a plan names. The name was checked together with the plan.
pub fn load(plan: &LoadPlan) -> Box<dyn Load> {
    fn drive<W: Workload + 'static>(plan: &LoadPlan, workload: W) -> Box<dyn Load> {
        Box::new(Driver { workload, ops: (0..plan.clients).map(|_| None).collect() })
    }
    match plan.kind.as_str() {
        "transfers" => drive(plan, transfers::Transfers::new(plan.clone())),
        "bulk" => drive(plan, bulk::Bulk::new(plan.clone())),
        "cache" => drive(plan, cache::Cache::new(plan.clone())),
        "increments" => drive(plan, increments::Increments::new(plan.clone())),
        "ddl" => drive(plan, ddl::Ddl::new(plan.clone())),
        "files" | files::ATTRIBUTES => drive(plan, files::Files::new(plan.clone())),
        "inserts" => drive(plan, inserts::Inserts::new(plan.clone())),
        "locks" => drive(plan, locks::Locks::new(plan.clone())),
        "orders" => drive(plan, orders::Orders::new(plan.clone())),
        "rebuild" => drive(plan, rebuild::Rebuild::new(plan.clone())),
        "register" => drive(plan, register::Register::new(plan.clone())),
        "seats" => drive(plan, seats::Seats::new(plan.clone())),
        "skew" => drive(plan, skew::Skew::new(plan.clone())),
        "sql" => drive(plan, sql::Sql::new(plan.clone())),
        "tally" => drive(plan, tally::Tally::new(plan.clone())),
        "batches" => drive(plan, batches::Batches::default()),
        "table-locks" => drive(plan, table_locks::TableLocks::new(plan)),
        "triggers" => drive(plan, triggers::Triggers::new(plan.clone())),
        "copies" => drive(plan, copies::Copies::new(plan)),
        "meetings" => drive(plan, meetings::Meetings::default()),
        "gaps" => drive(plan, gaps::Gaps::new(plan)),
        "bookings" => drive(plan, bookings::Bookings),
        "turns" => drive(plan, turns::Turns::new(plan)),
        "names" => drive(plan, names::Names::new(plan.clone())),
        "filling" => drive(plan, filling::Filling::default()),
        "churn" => drive(plan, churn::Churn::default()),
        "objects" => drive(plan, objects::Objects::default()),
        "handovers" => drive(plan, handovers::Handovers::default()),
        "flood" => drive(plan, flood::Flood { keys: plan.keys.max(1).into() }),
        "hoard" => drive(plan, hoard::Hoard::default()),
        "probes" => drive(plan, probes::Probes::default()),
        "backups" => drive(plan, backups::Backups::default()),
        "audit" => drive(plan, audit::Audit),
        _ => Box::new(recorded::Recording::new(plan)),
    }
}

// Helpers for all workloads.

/// Isolation levels to draw from. The default one comes twice.
const LEVELS: [Isolation; 4] =
    [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::RepeatableRead, Isolation::Serializable];

fn int_table(name: &str, columns: &[&str], primary: usize) -> TableDef {
    let column = |name: &&str| Column {
        name: (*name).to_owned(),
        kind: ColumnType::Int { bits: 64 },
        nullable: false,
        ..Column::default()
    };
    TableDef {
        name: name.to_owned(),
        columns: columns.iter().map(column).collect(),
        primary: (0..primary).collect(),
        if_not_exists: true,
        ..TableDef::default()
    }
}

fn key(parts: &[i64]) -> Vec<Value> {
    parts.iter().copied().map(Value::Int).collect()
}

fn put(table: &str, row: &[i64]) -> Step {
    Step::Put { table: table.to_owned(), row: key(row) }
}

fn get(table: &str, at: &[i64], lock: bool) -> Step {
    Step::Get { table: table.to_owned(), key: key(at), lock }
}

/// Maximum number of rows that one scan returns. No run reaches this limit.
const SCAN_MAX: u64 = 1_000_000;

fn scan(table: &str, from: &[i64], to: &[i64], lock: bool) -> Step {
    Step::Scan { table: table.to_owned(), from: key(from), to: key(to), limit: SCAN_MAX, lock }
}

fn set(table: &str, at: &[i64], column: &str, change: Change) -> Step {
    Step::Update { table: table.to_owned(), key: key(at), set: vec![(column.to_owned(), change)] }
}

/// Returns the rows of the `n`-th result as integers. Empty if that result has no rows.
fn ints(results: &[StepResult], n: usize) -> Vec<Vec<i64>> {
    match results.get(n) {
        Some(StepResult::Rows(rows)) => rows
            .rows
            .values()
            .iter()
            .map(|row| row.iter().map(|v| if let Value::Int(i) = v { *i } else { i64::MIN }).collect())
            .collect(),
        _ => Vec::new(),
    }
}

/// One column of the `n`-th result.
fn column(results: &[StepResult], n: usize, column: usize) -> Vec<i64> {
    ints(results, n).into_iter().filter_map(|row| row.get(column).copied()).collect()
}

/// True if the error indicates a bug. Clients must never receive such an error, even during faults.
pub fn unexpected(error: &Error) -> bool {
    if let Error::After { error, .. } = error {
        return unexpected(error);
    }
    !(error.retry() || matches!(error, Error::Unknown { .. }))
}

/// Returns the name of the invariant that `error` violates. For example, if a node cannot find a table that
/// was created, the node's catalogue is stale.
pub fn blame(error: &Error) -> &'static str {
    match error {
        Error::After { error, .. } => blame(error),
        Error::NoTable { .. } => "fresh",
        Error::DuplicateKey { table, .. } if table == crate::invariant::ledger::TABLE => "ledger",
        _ => "defect",
    }
}

fn defect(end: &End, judge: &mut Judge) {
    if let Some(error) = end.error.filter(|e| unexpected(e)) {
        judge.broken(blame(error), format!("transaction {} on {}: {error}", end.at.op, end.at.slot));
    }
}

/// Randomly chooses (isolation level, whether reads lock) for a read-modify-write transaction. Every returned
/// combination must prevent lost updates.
fn strict(draws: &mut Draws) -> (Isolation, bool) {
    *draws.pick(&[
        (Isolation::RepeatableRead, false),
        (Isolation::RepeatableRead, true),
        (Isolation::Serializable, false),
    ])
}
