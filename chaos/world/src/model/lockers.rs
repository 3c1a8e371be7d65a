//! The workload `lockers`: transactions take locks of all kinds on a few rows, and the law of locks is checked from their answers.
//!
//! It has no model of the rows, and does not look at the log. `invariant::law` has the law's second rule, and `history` the
//! third. It also checks that no COMMIT is refused without a rival, that no waiter is forgotten, and that no child loses its parent.

mod action;
mod draw;
mod history;
mod locks;

use super::{Causes, Commit, Model, RequestId};
use crate::invariant::law::{Grant, Law, Lock, Space};
use crate::plan::Plan;
use crate::world::MS;
use action::{Action, Form};
use draw::{Generator, Step};
use history::{History, RECEIPTS_READ};
use locks::{Answer, ITEM};
use plait_base::{Draws, Room, Seqno, Term};
use plait_replica::reference::Reference;
use plait_replica::{Reply, Request};
use plait_sql::{Error, StepResult, Value};
use plait_store::conflicts::LockMode;
use plait_store::{Op, named};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const CLOSE_PER_MILLE: u64 = 300;
/// Without a fault, no request waits for so long.
const WAIT_NS_MAX: u64 = 4000 * MS;
const NOT_WAITING: u16 = 3572;
/// The errors of a duplicate, of a missing parent and of NOWAIT, after which a transaction goes on.
const ROW_ERRORS: [u16; 3] = [1062, 1452, NOT_WAITING];
/// The errors of conflicts, time-outs and faults, after which the client closes its connection.
const FINAL_ERRORS: [u16; 6] = [1047, 1105, 1180, 1205, 1213, 1317];

#[derive(Default)]
struct Connection {
    /// The rest of its job, beginning with the present request.
    steps: VecDeque<Step>,
    txn: i64,
    level: &'static str,
    /// The arrival of the present request, and the time without faults since then.
    asked: Option<u64>,
    waited_ns: u64,
    has_failed: bool,
    /// True if a savepoint would come before its transaction's first statement, at a level where that counts.
    is_unused: bool,
}

pub struct Lockers {
    generator: Generator,
    law: Law,
    are_nodes_asked: bool,
    /// The operations with which searches have fenced a silent node. They refuse its writes although they are no transactions.
    fences: BTreeSet<Seqno>,
    history: History,
    connections: BTreeMap<u64, Connection>,
    last_txn: i64,
    /// A violation that was found when a connection closed.
    broken: Result<(), String>,
}

impl Step {
    fn sql(&self, txn: i64) -> String {
        let text = |action: &Action| action.sql(txn, txn - RECEIPTS_READ);
        match self {
            Step::Settings(level, is_on) => {
                format!(
                    "SET SESSION TRANSACTION ISOLATION LEVEL {level}; SET innodb_snapshot_isolation = {is_on}"
                )
            }
            Step::Begin => "BEGIN".to_owned(),
            Step::Run(action) | Step::Alone(action) => text(action),
            Step::Undone(action) => format!("SAVEPOINT s; {}; ROLLBACK TO s", text(action)),
            Step::Commit => "COMMIT".to_owned(),
            Step::Rollback => "ROLLBACK".to_owned(),
            Step::GetLock => "SELECT GET_LOCK('lockers', 0.1)".to_owned(),
            Step::ReleaseLock => "DO RELEASE_LOCK('lockers')".to_owned(),
            Step::LockTable(tables, _) => format!("LOCK TABLES {tables}"),
            Step::UnlockTables => "UNLOCK TABLES".to_owned(),
            Step::Other(sql) => sql.clone(),
            Step::Orphans(table) => format!(
                "SELECT COUNT(*) FROM shop.{table} WHERE id NOT IN (SELECT id FROM shop.item) OR u NOT IN (SELECT u FROM shop.item)"
            ),
        }
    }
}

fn first_value(result: Option<&StepResult>) -> Option<Value> {
    let Some(StepResult::Rows(found)) = result else { return None };
    found.rows.values().into_iter().next()?.into_iter().next()
}

fn answer_of(result: Option<&StepResult>, error: Option<&Error>) -> Answer {
    let mut answer = Answer { error: error.map(|it| (it.code().0, it.to_string())), ..Answer::default() };
    match result {
        Some(StepResult::Rows(found)) => {
            let pair = |row: Vec<Value>| match row[..] {
                [Value::Int(id), Value::Int(value), _] => Some((id, value)),
                _ => None,
            };
            answer.rows = found.rows.values().into_iter().filter_map(pair).collect();
        }
        Some(StepResult::Done(done)) => {
            let matched =
                done.info.strip_prefix("Rows matched: ").and_then(|it| it.split(' ').next()?.parse().ok());
            (answer.affected, answer.matched) = (done.affected, matched.unwrap_or(done.affected));
        }
        None => {}
    }
    answer
}

impl Lockers {
    pub fn new(plan: &Plan) -> Lockers {
        let mut law = Law::default();
        law.are_waits_certain = !plan.limits.blurs_locks();
        Lockers {
            generator: Generator::new(plan.seed),
            law,
            fences: BTreeSet::new(),
            are_nodes_asked: plan.limits.row_queues != Some(false),
            history: History::default(),
            connections: BTreeMap::new(),
            last_txn: 0,
            broken: Ok(()),
        }
    }

    /// Follows a statement that has succeeded, or has got one of the [`ROW_ERRORS`].
    fn ran(
        &mut self,
        id: RequestId,
        step: &Step,
        result: Option<&StepResult>,
        error: Option<&Error>,
    ) -> Result<(), String> {
        let (Step::Run(action) | Step::Undone(action) | Step::Alone(action)) = step else { return Ok(()) };
        let connection = &self.connections[&id.connection];
        let has_gaps = connection.level != "READ COMMITTED";

        let mut grant = action.grant(&answer_of(result, error), has_gaps);
        if matches!(step, Step::Undone(_)) {
            grant = locks::after_undo(grant);
        }
        let own = self.history.enter(connection.txn, id.slot);
        locks::doubt_restored_row(&mut grant, &own.locks);
        own.locks.extend(grant.locks.iter().filter(|lock| !lock.mode.is_of_table()).cloned());
        own.is_firm |= grant.is_firm;
        if error.is_some_and(|it| it.code().0 == NOT_WAITING) {
            own.reach.truncate(own.earlier_reach);
        }
        own.has_receipt |= matches!(action, Action::Receipt);
        self.law.granted(id.connection, grant);

        if let Action::Read(_) = action {
            let list = first_value(result).map(|value| value.to_string()).unwrap_or_default();
            let seen = list.split(',').filter_map(|txn| txn.parse().ok()).collect();
            self.history.read(connection.txn, connection.asked.expect("it has arrived"), &seen)?;
        }
        Ok(())
    }

    fn succeeded(&mut self, id: RequestId, step: &Step, results: &[StepResult]) -> Result<(), String> {
        let (connection, txn) = (id.connection, self.connections[&id.connection].txn);
        let result = results.get(usize::from(matches!(step, Step::Undone(_))));
        if self.connections[&connection].is_unused && matches!(step, Step::Undone(_)) {
            // The rollback to a savepoint from before the first statement has released all locks.
            self.law.granted(connection, Grant::default());
            return self.law.ended(connection, false);
        }
        self.ran(id, step, result, None)?;

        match step {
            Step::Commit | Step::Alone(_) => {
                self.law.ended(connection, true)?;
                self.history.committed(txn)?;
            }
            Step::Rollback => {
                self.law.granted(connection, Grant::default());
                self.law.ended(connection, false)?;
                self.history.ended(txn, false);
            }
            Step::GetLock if first_value(result) == Some(Value::Int(1)) => {
                self.law.locked(connection, Lock::one(Space::Names, 0, LockMode::Exclusive));
            }
            Step::LockTable(_, mode) => self.law.locked(connection, Lock::table(ITEM, *mode)),
            Step::UnlockTables => {
                self.law.ended(connection, true)?;
                self.law.released(connection, |_| true);
            }
            Step::ReleaseLock => self.law.released(connection, |_| true),
            Step::Orphans(table) if first_value(result) != Some(Value::Int(0)) => {
                return Err(format!("a row of {table} has lost its parent"));
            }
            _ => {}
        }
        Ok(())
    }

    fn failed(&mut self, id: RequestId, step: &Step, error: &Error) -> Result<(), String> {
        let error = if let Error::After { error, .. } = error { error } else { error };
        let (code, txn) = (error.code().0, self.connections[&id.connection].txn);
        if !ROW_ERRORS.contains(&code) && !FINAL_ERRORS.contains(&code) {
            return Err(format!("nothing explains error {code}: {error}"));
        }

        match (step, error) {
            (Step::Run(_) | Step::Undone(_), _) if ROW_ERRORS.contains(&code) => {
                return self.ran(id, step, None, Some(error));
            }
            (Step::Commit, Error::Conflict { winner, .. }) if self.fences.contains(winner) => {}
            // A statement that keeps losing locks its tables by itself, and a fault can take a named lock away.
            (Step::Commit, Error::Conflict { table, key, .. })
                if self.law.are_waits_certain && !key.contains("LOCK TABLES") && table != named::TABLE =>
            {
                self.history.refused(txn).map_err(|why| format!("{why}: {error}"))?;
            }
            _ => {}
        }

        self.history.ended(txn, matches!(error, Error::Unknown { .. }));
        self.connections.get_mut(&id.connection).expect("it is open").has_failed = true;
        Ok(())
    }
}

impl Model for Lockers {
    fn set_up(&self) -> Vec<String> {
        let children = self.generator.has_children.then_some(&action::CHILD_TABLE);
        [&self.generator.item_table]
            .into_iter()
            .chain(action::SET_UP)
            .chain(children)
            .map(|sql| (*sql).to_owned())
            .collect()
    }

    fn may_wait(&self, _id: RequestId) -> bool {
        true
    }

    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request> {
        let connection = self.connections.entry(id.connection).or_default();
        if connection.has_failed
            || connection.steps.is_empty() && id.number > 1 && draws.chance(CLOSE_PER_MILLE)
        {
            return None;
        }
        if connection.steps.is_empty() {
            connection.steps = self.generator.job(self.last_txn, draws).into();
        }

        if matches!(connection.steps[0], Step::Settings(..) | Step::Alone(_)) {
            self.last_txn += 1;
            connection.txn = self.last_txn;
        }
        let text = connection.steps[0].sql(connection.txn);
        Some(Request::Store(plait_sql::Request::Sql { text, multi: true }))
    }

    fn arrived(&mut self, id: RequestId) {
        let connection = self.connections.get_mut(&id.connection).expect("it has sent a request");
        (connection.asked, connection.waited_ns) = (Some(self.history.tick()), 0);
        self.law.asked(id.connection, id.slot);

        let step = &connection.steps[0];
        if let Step::Settings(level, _) = step {
            connection.level = level;
        }
        if let Step::Run(action) | Step::Undone(action) | Step::Alone(action) = step {
            let own = self.history.enter(connection.txn, id.slot);
            let is_serializable = connection.level == "SERIALIZABLE";
            own.earlier_reach = own.reach.len();
            own.reach.extend(action.reach(is_serializable));
            own.has_skipped |= is_serializable && matches!(action, Action::Lock(_, _, Form::SkipLocked));
            own.has_skipped |= !self.are_nodes_asked && connection.level == "READ COMMITTED";
            own.may_be_firm |= action.may_be_firm();
        }
        if matches!(step, Step::Commit | Step::Alone(_)) {
            self.history.send_commit(connection.txn, id.slot);
        }
    }

    fn answered(&mut self, id: RequestId, reply: &Reply, _causes: Causes) -> Result<(), String> {
        let connection = self.connections.get_mut(&id.connection).expect("it has sent a request");
        let step = connection.steps.pop_front().expect("each request is a step");
        let txn = connection.txn;

        let found = match reply.clone().into_sql() {
            Ok(reply) => self.succeeded(id, &step, &reply.results),
            Err(error) => self.failed(id, &step, &error),
        };
        let connection = self.connections.get_mut(&id.connection).expect("it is open");
        let is_undone = matches!(step, Step::Undone(_)) && reply.clone().into_sql().is_ok();
        connection.is_unused = connection.level != "SERIALIZABLE"
            && (matches!(step, Step::Begin)
                || connection.is_unused && (is_undone || matches!(step, Step::GetLock | Step::ReleaseLock)));
        connection.asked = None;
        found.map_err(|why| format!("{}: {why}", step.sql(txn)))
    }

    fn time_passed(&mut self, _now_ns: u64, calm_ns: u64) -> Result<(), String> {
        for (number, connection) in self.connections.iter_mut().filter(|(_, it)| it.asked.is_some()) {
            connection.waited_ns += calm_ns;
            if connection.waited_ns > WAIT_NS_MAX {
                let sql = connection.steps[0].sql(connection.txn);
                return Err(format!("connection {number} still waits, although there is no fault: {sql}"));
            }
        }
        std::mem::replace(&mut self.broken, Ok(()))
    }

    fn closed(&mut self, connection: u64) {
        if let Some(it) = self.connections.remove(&connection) {
            self.history.ended(it.txn, true);
        }
        self.broken = std::mem::replace(&mut self.broken, Ok(())).and(self.law.closed(connection));
    }

    fn committed(&mut self, _term: Term, commits: &[Commit], _reference: &Reference) -> Result<(), String> {
        let fences = commits
            .iter()
            .filter(|it| it.op.id.room == Room::Store)
            .filter(|it| matches!(Op::decode(&it.op.op), Ok(Op::Fence(_))));
        self.fences.extend(fences.map(|it| it.op.seqno));
        Ok(())
    }
}
