//! Workloads whose whole history is recorded and judged at the end.
//!
//! `plait_load` defines the transactions, and also runs them on real servers. `plait_check` judges the history, as it
//! does for histories from anywhere.
//! Why the promises must hold: the store serves every read under a lease. So it promises the strong form of each
//! isolation level: a transaction sees everything that was acknowledged before it began.

use super::{Form, Load, Next, Run, Writes, unexpected};
use crate::invariant::Judge;
use crate::plan::LoadPlan;
use crate::workload::{At, End};
use plait_base::{Draws, Outcome, Slot};
use plait_check::{Ask, Model, Valid};
use plait_load::{Begin, Cause, Choice, Do, Got, History, Isolation, Lock, Service, Settings, Txn};
use plait_replica::cache::{Door, Pipeline};
use plait_replica::{Reply, Request};
use plait_sql::{Isolation as Level, Step, StepResult, TableDef, Value};

/// Number of writes to a key before another key replaces it.
const WRITES_PER_KEY: u64 = 24;

/// The recorded history of a workload, and the consistency model that it must satisfy.
#[derive(Debug, Clone)]
pub struct Recorded {
    pub workload: &'static str,
    pub model: &'static str,
    /// Operations in Jepsen's format, one JSON object per line.
    pub text: String,
}

pub struct Recording {
    name: &'static str,
    isolation: Isolation,
    workload: Box<dyn plait_load::Workload>,
    history: History,
    text: String,
    /// For each client: its transaction, its node, and whether its first statement has reached the node.
    open: Vec<Option<(Txn, Slot, bool)>>,
}

impl Recording {
    /// Panics if the plan names an unknown workload. The name was already validated when the plan was read.
    pub fn new(plan: &LoadPlan) -> Recording {
        let isolation =
            plan.isolation.as_deref().and_then(Isolation::parse).unwrap_or(Isolation::RepeatableRead);
        let settings = Settings {
            isolation,
            keys: u64::from(plan.keys.max(2)),
            writes_per_key: WRITES_PER_KEY,
            choice: if plan.keys > 4 { Choice::Zipf } else { Choice::Uniform },
            read_per_mille: plan.read_per_mille,
            lock: Lock::Mixed,
            ..Settings::default()
        };
        let workload = plait_load::make(&plan.kind, &settings).expect("the plan was checked");
        Recording {
            name: workload.name(),
            isolation,
            workload,
            history: History::new(plan.clients as usize + 1),
            text: String::new(),
            open: (0..plan.clients).map(|_| None).collect(),
        }
    }

    fn write(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    /// Name of the consistency model that the workload's transactions must satisfy.
    fn model(&self) -> &'static str {
        match self.isolation {
            _ if self.workload.service() == Service::Cache => "linearizable",
            Isolation::ReadCommitted => "strong-read-committed",
            Isolation::RepeatableRead => "strong-snapshot-isolation",
            Isolation::Serializable => "strict-serializable",
        }
    }

    /// Returns the workload's final reads if the workload uses `service`, and an empty list otherwise.
    fn last_reads(&self, service: Service) -> Vec<Txn> {
        if self.workload.service() == service { self.workload.last_reads() } else { Vec::new() }
    }

    /// Records the `n`-th final read in the history. Each call of `result` returns the result of the read's next
    /// statement.
    fn record_last(&mut self, slot: Slot, n: usize, now_ns: u64, mut result: impl FnMut() -> Got) {
        let Some(mut txn) = self.workload.last_reads().into_iter().nth(n) else { return };
        let clerk = self.open.len();
        self.history.last_reads();
        let line = self.history.invoke(now_ns, clerk, &slot.to_string(), &txn);
        self.write(&line);
        let mut next = txn.script.step(None);
        while let Do::Send(_) = next {
            next = txn.script.step(Some(&result()));
        }
        let (outcome, value) = (plait_load::Outcome::Yes, txn.script.value());
        let end = plait_load::End { outcome, value, error: None, cause: None, reusable: true };
        let line = self.history.complete(now_ns, clerk, &end);
        self.write(&line);
    }

    pub fn recorded(&self) -> Recorded {
        Recorded { workload: self.name, model: self.model(), text: self.text.clone() }
    }
}

fn level(isolation: Isolation) -> Level {
    match isolation {
        Isolation::ReadCommitted => Level::ReadCommitted,
        Isolation::RepeatableRead => Level::RepeatableRead,
        Isolation::Serializable => Level::Serializable,
    }
}

/// Converts the result of a statement to the form of a server's text protocol.
pub fn got(result: Option<&StepResult>) -> Got {
    match result {
        Some(StepResult::Rows(rows)) => {
            let cell = |value: &Value| match value {
                Value::Null => None,
                other => Some(other.to_string()),
            };
            let rows = rows.rows.values().iter().map(|row| row.iter().map(cell).collect()).collect();
            Got { rows, ..Got::default() }
        }
        Some(StepResult::Done(done)) => Got {
            affected: done.affected,
            insert_id: u64::try_from(done.insert_id).unwrap_or_default(),
            ..Got::default()
        },
        None => Got::default(),
    }
}

/// Builds the single request of a cache transaction.
fn to_cache(txn: &mut Txn) -> Request {
    let Do::Send(text) = txn.script.step(None) else { unreachable!("it begins with a request") };
    let door = if txn.begin == (Begin::Request { replica: true }) { Door::Replica } else { Door::Primary };
    Request::Cache {
        door,
        commands: Pipeline::of_lines(text.as_bytes()).expect("the workload closes its quotes"),
    }
}

/// Converts the cache's reply. A failed command is a violation, because workload commands must always
/// succeed.
fn from_cache(reply: &Reply, judge: &mut Judge) -> Got {
    let Reply::Cache(bytes) = reply else { unreachable!("the cache was asked") };
    let last = plait_wire::resp::Answer::all(bytes).ok().and_then(|mut answers| answers.pop());
    match last.map(plait_load::Answer::from) {
        Some(plait_load::Answer::Done(got)) => got,
        other => {
            judge.broken("defect", format!("the cache answered {other:?}"));
            Got::default()
        }
    }
}

/// Adds the database to a statement, because simulated sessions have no default database.
fn in_shop(statement: &str) -> String {
    format!("USE shop; {statement}")
}

impl Load for Recording {
    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn texts(&self) -> Vec<String> {
        // The cache is empty at first, and needs no preparation.
        let is_sql = self.workload.service() == Service::Sql;
        self.workload.schema().iter().filter(|_| is_sql).map(|statement| in_shop(statement)).collect()
    }

    fn start(&mut self, client: usize, at: At, _judge: &Judge, draws: &mut Draws) -> (Form, Writes) {
        let txn = self.workload.next(draws);
        let form = match txn.begin {
            Begin::Autocommit => Form::Text,
            Begin::Request { .. } => Form::Request,
            Begin::Transaction => Form::Session(level(txn.isolation)),
        };
        let writes = if txn.reads_only { Writes::Nothing } else { Writes::Alone };
        self.open[client] = Some((txn, at.slot, false));
        (form, writes)
    }

    fn begun(&mut self, client: usize, judge: &Judge) {
        let Some((txn, slot, begun)) = &mut self.open[client] else { return };
        *begun = true;
        let line = self.history.invoke(judge.now_ns, client, &slot.to_string(), txn);
        self.write(&line);
    }

    fn run(&mut self, client: usize, stage: u32, last: &[StepResult], _run: &mut Run) -> Next {
        let (txn, ..) = self.open[client].as_mut().expect("a transaction is under way");
        if let Begin::Request { .. } = txn.begin {
            return Next::Request(to_cache(txn));
        }
        let last = (stage > 0).then(|| got(last.last()));
        match txn.script.step(last.as_ref()) {
            Do::Send(text) => Next::Text(in_shop(&text)),
            Do::Commit => Next::Commit,
            Do::Rollback(_) => Next::Rollback,
        }
    }

    fn done(&mut self, client: usize, end: &End, judge: &mut Judge) {
        let Some((mut txn, _, begun)) = self.open[client].take() else { return };
        if let Some(error) = end.error.filter(|e| unexpected(e)) {
            judge.broken(super::blame(error), format!("{} on {}: {error}", self.name, end.at.slot));
        }
        // A transaction that never reached a node is not part of the history.
        if !begun {
            return;
        }
        let mut outcome = match end.outcome {
            Outcome::Yes => plait_load::Outcome::Yes,
            Outcome::No => plait_load::Outcome::No,
            Outcome::Unknown => plait_load::Outcome::Unknown,
        };
        if end.outcome == Outcome::Yes
            && txn.begin != Begin::Transaction
            && let got = end.reply.map_or_else(|| got(end.results.last()), |reply| from_cache(reply, judge))
            && let Do::Rollback(_) = txn.script.step(Some(&got))
        {
            // The transaction's only statement found nothing to change.
            outcome = plait_load::Outcome::No;
        }
        let value = match outcome {
            plait_load::Outcome::Yes => txn.script.value(),
            _ => txn.value.clone(),
        };
        let cause = match (outcome, end.error) {
            (plait_load::Outcome::Yes, _) => None,
            (_, Some(error)) => Some(Cause::Refused(error.code().0)),
            (_, None) if end.outcome == Outcome::Yes => Some(Cause::GaveUp),
            (_, None) => Some(Cause::Lost),
        };
        let error = end.error.map(ToString::to_string);
        let end = plait_load::End { outcome, value, error, cause, reusable: true };
        let line = self.history.complete(judge.now_ns, client, &end);
        self.write(&line);
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}

    fn last_texts(&self) -> Vec<String> {
        let reads = self.last_reads(Service::Sql).into_iter().map(|mut txn| {
            // The statements of the final reads do not depend on earlier results, so empty results are enough here.
            let (mut statements, nothing) = (Vec::new(), Got::default());
            let mut next = txn.script.step(None);
            while let Do::Send(text) = next {
                statements.push(text);
                next = txn.script.step(Some(&nothing));
            }
            in_shop(&format!("START TRANSACTION; {}; COMMIT", statements.join("; ")))
        });
        reads.collect()
    }

    fn last_texts_check(&mut self, slot: Slot, n: usize, results: &[StepResult], judge: &mut Judge) {
        // The first two results belong to USE and START TRANSACTION. The last result belongs to COMMIT.
        let mut results = results.iter().skip(2);
        self.record_last(slot, n, judge.now_ns, || got(results.next()));
    }

    fn last_requests(&self) -> Vec<Request> {
        self.last_reads(Service::Cache).iter_mut().map(to_cache).collect()
    }

    fn last_reply(&mut self, slot: Slot, n: usize, reply: &Reply, judge: &mut Judge) {
        self.record_last(slot, n, judge.now_ns, || from_cache(reply, judge));
    }

    fn judged(&mut self, judge: &mut Judge) {
        let recorded = self.recorded();
        let workload = plait_check::Workload::parse(recorded.workload).expect("each workload has a judge");
        let model = Model::parse(recorded.model).expect("a model's name");
        let ask = Ask { workload, model, format: Some(plait_check::Format::Json), total: None, exact: false };
        match plait_check::check(recorded.text.as_bytes(), &ask) {
            Err(bad) => judge.broken("defect", format!("the history of {}: {bad}", self.name)),
            Ok(verdict) if verdict.valid == Valid::No => {
                for anomaly in verdict.anomalies.iter().take(1) {
                    judge.broken(&format!("{}/{}", self.name, anomaly.name), anomaly.why.clone());
                }
            }
            Ok(_) => {}
        }
    }

    fn history(&self) -> Option<Recorded> {
        Some(self.recorded())
    }
}
