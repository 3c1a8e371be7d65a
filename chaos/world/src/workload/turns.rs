//! Turns workload: each transaction reads a counter `FOR UPDATE` and writes back the value plus one. Some lock a second
//! counter too, so that there are deadlocks. All writers queue, so none may lose a conflict (`invariant::queue`).

use super::counts::Counts;
use super::*;
use crate::invariant::ledger;

const TABLE: &str = "turns";

pub struct Turns {
    counts: Counts,
}

pub struct Op {
    key: usize,
    /// Another counter that is locked, after the first one.
    second: Option<i64>,
    floor: i64,
    value: i64,
    counted: bool,
}

impl Turns {
    pub fn new(plan: &LoadPlan) -> Turns {
        Turns { counts: Counts::new("queued counter", plan.keys) }
    }
}

impl Workload for Turns {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id", "n"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        self.counts.rows(TABLE)
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let keys = self.counts.len() as u64;
        let (key, second) = (draws.below(keys) as usize, draws.below(keys) as i64);
        let op = Op { key, second: draws.chance(400).then_some(second), floor: 0, value: 0, counted: false };
        let isolation =
            *draws.pick(&[Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable]);
        Task { form: Form::Session(isolation), writes: Writes::Noted, op }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        (op.floor, op.counted) = (self.counts.of(op.key).floor(), true);
        self.counts.of(op.key).begin();
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        let id = op.key as i64;
        match stage {
            0 => Next::Text(format!("SELECT n FROM {TABLE} WHERE id = {id} FOR UPDATE")),
            1 => {
                let value = column(last, 0, 0).first().copied();
                self.counts.read(op.key, op.floor, value, run.at.slot, run.judge);
                op.value = value.unwrap_or(0);
                Next::Run(vec![get(TABLE, &[op.second.unwrap_or(id)], true)])
            }
            2 => Next::Run(vec![
                set(TABLE, &[id], "n", Change::To(Value::Int(op.value + 1))),
                ledger::row(run.at.op, run.at.client),
            ]),
            _ => Next::Commit,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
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
