//! Tally workload: clients add to counters of the room `tally`, and read them. It shows that several rooms can share
//! one log, and hardly delay each other.
//!
//! Reads are never stale, and no addition is lost or counted twice, even while the SQL store copies a large table.

use super::counts::Counts;
use super::*;
use plait_replica::{Reply, Request, TallyRequest};

pub struct Tally {
    plan: LoadPlan,
    counts: Counts,
}

pub struct Op {
    key: usize,
    adds: bool,
    /// Lowest value that the answer may show.
    floor: i64,
}

impl Tally {
    pub fn new(plan: LoadPlan) -> Tally {
        let counts = Counts::new("named counter", plan.keys);
        Tally { plan, counts }
    }

    fn name(key: usize) -> plait_base::Bytes {
        format!("counter {key}").into()
    }
}

impl Workload for Tally {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let key = draws.below(self.counts.len() as u64) as usize;
        let adds = !draws.chance(self.plan.read_per_mille);
        let writes = if adds { Writes::Alone } else { Writes::Nothing };
        Task { form: Form::Request, writes, op: Op { key, adds, floor: 0 } }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        op.floor = self.counts.of(op.key).floor();
        if op.adds {
            self.counts.of(op.key).begin();
        }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        let name = Tally::name(op.key);
        Next::Request(Request::Tally(match op.adds {
            true => TallyRequest::Add { name, n: 1 },
            false => TallyRequest::Read { name },
        }))
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let began = end.begun_ns != u64::MAX;
        match (end.reply, end.outcome) {
            (Some(Reply::Tally(value)), _) => {
                // The value returned by an addition already includes that addition.
                let floor = op.floor + i64::from(op.adds);
                self.counts.read(op.key, floor, Some(*value), end.at.slot, judge);
                if op.adds {
                    self.counts.acknowledged(op.key, judge);
                }
            }
            (_, Outcome::No) if op.adds && began => self.counts.of(op.key).refused(),
            _ => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}

    fn last_requests(&self) -> Vec<Request> {
        (0..self.counts.len())
            .map(|key| Request::Tally(TallyRequest::Read { name: Tally::name(key) }))
            .collect()
    }

    fn last_reply(&mut self, slot: Slot, n: usize, reply: &Reply, judge: &mut Judge) {
        if let Reply::Tally(value) = reply {
            self.counts.last_read(n, Some(*value), slot, judge);
        }
    }
}
