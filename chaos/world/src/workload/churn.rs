//! Churn workload: each transaction reads, waits, adds a row and deletes an older one. A deleted row must stay away when
//! its tombstone is purged, and the purge must wait for the transaction (`invariant::horizon`).

use super::*;
use crate::invariant::ledger;
use std::collections::BTreeSet;

const TABLE: &str = "churn";

#[derive(Default)]
pub struct Churn {
    /// Confirmed rows that nobody has tried to delete, and rows whose delete is confirmed.
    there: BTreeSet<i64>,
    gone: BTreeSet<i64>,
}

impl Workload for Churn {
    /// The row to delete.
    type Op = Option<i64>;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Option<i64>> {
        let isolation = *draws.pick(&[Isolation::ReadCommitted, Isolation::RepeatableRead]);
        let op = if self.there.len() > 2 { self.there.pop_first() } else { None };
        Task { form: Form::Session(isolation), writes: Writes::Noted, op }
    }

    fn run(&mut self, old: &mut Option<i64>, stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        match (stage, *old) {
            (0, _) => Next::Run(vec![put(TABLE, &[run.at.op as i64]), ledger::row(run.at.op, run.at.client)]),
            (1, Some(id)) => Next::Text(format!("DELETE FROM {TABLE} WHERE id = {id}")),
            _ => Next::Commit,
        }
    }

    fn done(&mut self, old: Option<i64>, end: &End, judge: &mut Judge) {
        defect(end, judge);
        match end.outcome {
            Outcome::Yes => {
                self.there.insert(end.at.op as i64);
                self.gone.extend(old);
            }
            Outcome::No => self.there.extend(old),
            Outcome::Unknown => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let found: BTreeSet<i64> = column(results, 0, 0).into_iter().collect();
        if let Some(id) = self.there.difference(&found).chain(self.gone.intersection(&found)).next() {
            judge.broken(
                "ledger",
                format!("on {slot}, row {id} of {TABLE} is not as its last acknowledged write left it"),
            );
        }
    }
}
