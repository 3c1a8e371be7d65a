//! Batches workload: clients insert several rows with one statement, and leave the ids to the node. A library computes
//! all ids from the first one, so the ids of one statement must be three apart, or one on a single node.

use super::*;
use crate::invariant::ids::Ids;
use std::collections::BTreeMap;

const TABLE: &str = "batches";
const ROWS_MAX: u64 = 24;

#[derive(Default)]
pub struct Batches {
    ids: Ids,
    /// For each statement: its node, and the first id if the client was told one.
    sent: BTreeMap<u64, (Slot, Option<i64>)>,
}

impl Workload for Batches {
    /// Number of rows.
    type Op = u64;

    fn tables(&self) -> Vec<TableDef> {
        vec![TableDef { auto_increment: Some(0), ..int_table(TABLE, &["id", "op", "place"], 1) }]
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, at: At, _judge: &Judge, draws: &mut Draws) -> Task<u64> {
        self.sent.insert(at.op, (at.slot, None));
        Task { form: Form::Text, writes: Writes::Alone, op: draws.between(1, ROWS_MAX) }
    }

    fn run(&mut self, rows: &mut u64, _stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        let rows: Vec<String> = (0..*rows).map(|place| format!("({}, {place})", run.at.op)).collect();
        Next::Text(format!("INSERT INTO {TABLE} (op, place) VALUES {}", rows.join(", ")))
    }

    fn done(&mut self, _rows: u64, end: &End, judge: &mut Judge) {
        defect(end, judge);
        if let (Outcome::Yes, [StepResult::Done(done)]) = (end.outcome, end.results) {
            self.sent.insert(end.at.op, (end.at.slot, Some(done.insert_id)));
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, _slot: Slot, results: &[StepResult], judge: &mut Judge) {
        for row in ints(results, 0) {
            let [id, op, place] = row[..] else { continue };
            let Some((slot, first)) = self.sent.get_mut(&(op as u64)) else {
                return judge
                    .broken("ids", format!("id {id} belongs to transaction {op}, which inserted nothing"));
            };
            let first = *first.get_or_insert(id);
            if id != first + if judge.is_single { place } else { 3 * place } {
                judge.broken(
                    "ids",
                    format!("row {place} of transaction {op} has id {id}, and its first row {first}"),
                );
            }
            if let Err(why) = self.ids.seen(id, op as u64, *slot, judge.is_single) {
                judge.broken("ids", why);
            }
        }
    }
}
