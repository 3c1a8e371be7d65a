//! Locks workload: a client takes a named lock, reads a counter, and writes back the value plus one in
//! another transaction. Only the lock prevents two clients from doing this at the same time. While the
//! holder's node is cut off, the lock may pass to another client. The old holder must then be unable to
//! write.

use super::counts::Counts;
use super::*;
use crate::invariant::ledger;

const TABLE: &str = "guarded";

/// How long a client waits for a lock, in seconds.
const WAIT_S: &str = "0.3";

pub struct Locks {
    plan: LoadPlan,
    counts: Counts,
}

pub struct Op {
    key: usize,
    /// True if the operation only reads the counter, without taking the lock.
    looks: bool,
    floor: i64,
    counted: bool,
}

impl Locks {
    pub fn new(plan: LoadPlan) -> Locks {
        let counts = Counts::new("guarded counter", plan.keys);
        Locks { plan, counts }
    }
}

/// True if the error says that the session has lost a lock.
pub(super) fn is_lost(error: &Error) -> bool {
    match error {
        Error::After { error, .. } => matches!(**error, Error::LockLost { .. }),
        error => matches!(error, Error::LockLost { .. }),
    }
}

impl Workload for Locks {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id", "n"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        self.counts.rows(TABLE)
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let key = draws.below(self.counts.len() as u64) as usize;
        let looks = draws.chance(self.plan.read_per_mille);
        let (form, writes) =
            if looks { (Form::Auto, Writes::Nothing) } else { (Form::Statements, Writes::Noted) };
        Task { form, writes, op: Op { key, looks, floor: 0, counted: false } }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        op.floor = self.counts.of(op.key).floor();
        if !op.looks {
            self.counts.of(op.key).begin();
            op.counted = true;
        }
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        let id = op.key as i64;
        match stage {
            _ if op.looks => Next::Run(vec![get(TABLE, &[id], false)]),
            // First releases the locks that the client still has from its last transaction.
            0 => Next::Text(format!("SELECT RELEASE_ALL_LOCKS(); SELECT GET_LOCK('guard {id}', {WAIT_S})")),
            1 if column(last, 1, 0) != [1] => Next::Rollback,
            1 => Next::Run(vec![get(TABLE, &[id], false)]),
            _ => {
                let value = column(last, 0, 1).first().copied();
                self.counts.read(op.key, op.floor, value, run.at.slot, run.judge);
                let next = Value::Int(value.unwrap_or(0) + 1);
                Next::Write(vec![
                    set(TABLE, &[id], "n", Change::To(next)),
                    ledger::row(run.at.op, run.at.client),
                ])
            }
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        // An error about a lost lock is expected. Any other error may indicate a bug.
        if !end.error.is_some_and(is_lost) {
            defect(end, judge);
        }
        match end.outcome {
            Outcome::Yes if op.looks => {
                let value = column(end.results, 0, 1).first().copied();
                self.counts.read(op.key, op.floor, value, end.at.slot, judge);
            }
            _ if op.looks => {}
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
