//! Table locks workload: a client locks a table, reads a counter, and writes back the value plus one in another
//! transaction. Other clients add one without any lock. No increment may come between the holder's read and its write.

use super::counts::Counts;
use super::*;
use crate::invariant::ledger;

const TABLE: &str = "locked";

pub struct TableLocks {
    counts: Counts,
}

pub struct Op {
    key: usize,
    kind: Kind,
    floor: i64,
    counted: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Locks,
    /// Adds one in a write-set, without a lock.
    Writes,
    /// Adds one in a statement that goes into the log as an addition.
    Adds,
}

impl TableLocks {
    pub fn new(plan: &LoadPlan) -> TableLocks {
        TableLocks { counts: Counts::new("counter in the locked table", plan.keys) }
    }
}

impl Workload for TableLocks {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id", "n"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        self.counts.rows(TABLE)
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let key = draws.below(self.counts.len() as u64) as usize;
        let (kind, form, writes) = *draws.pick(&[
            (Kind::Locks, Form::Statements, Writes::Noted),
            (Kind::Writes, Form::Session(Isolation::RepeatableRead), Writes::Noted),
            (Kind::Adds, Form::Auto, Writes::Alone),
        ]);
        Task { form, writes, op: Op { key, kind, floor: 0, counted: false } }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        (op.floor, op.counted) = (self.counts.of(op.key).floor(), true);
        self.counts.of(op.key).begin();
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        let (id, ledger) = (op.key as i64, ledger::row(run.at.op, run.at.client));
        let add = set(TABLE, &[id], "n", Change::Add(1));
        match (op.kind, stage) {
            (Kind::Adds, _) => Next::Run(vec![add]),
            (Kind::Writes, 0) => Next::Run(vec![add, ledger]),
            (Kind::Writes, _) => Next::Commit,
            (Kind::Locks, 0) => {
                let before =
                    if run.draws.chance(200) { "LOCK TABLES locked WRITE; UNLOCK TABLES; " } else { "" };
                Next::Text(format!("{before}LOCK TABLES {TABLE} WRITE"))
            }
            (Kind::Locks, 1) => Next::Run(vec![get(TABLE, &[id], false)]),
            (Kind::Locks, _) => {
                let value = column(last, 0, 1).first().copied();
                self.counts.read(op.key, op.floor, value, run.at.slot, run.judge);
                let next = Value::Int(value.unwrap_or(0) + 1);
                Next::Write(vec![set(TABLE, &[id], "n", Change::To(next)), ledger])
            }
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        if !end.error.is_some_and(locks::is_lost) {
            defect(end, judge);
        }
        match end.outcome {
            Outcome::Yes => self.counts.acknowledged(op.key, judge),
            Outcome::No if op.counted => self.counts.of(op.key).refused(),
            _ => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        self.counts.last_scan(slot, results, judge);
    }
}
