//! Ids workload: clients insert rows with an AUTO_INCREMENT key and delete some of them. The id of a deleted
//! row must never be reused.

use super::*;
use crate::invariant::ids::Ids;
use crate::invariant::ledger;
use std::collections::BTreeMap;

const TABLE: &str = "items";

pub struct Inserts {
    plan: LoadPlan,
    ids: Ids,
    /// The node on which each inserting transaction ran.
    slot_of: BTreeMap<u64, Slot>,
    /// Acknowledged rows that were not deleted, oldest first: the id and its transaction.
    there: Vec<(i64, u64)>,
    /// Rows for which a delete was sent, so they may or may not exist.
    doubtful: BTreeMap<i64, u64>,
}

pub enum Op {
    /// Inserts a row. The value is the id that the node returned; 0 until the node has answered.
    Insert(i64),
    Delete(i64),
}

impl Inserts {
    pub fn new(plan: LoadPlan) -> Inserts {
        Inserts {
            plan,
            ids: Ids::default(),
            slot_of: BTreeMap::new(),
            there: Vec::new(),
            doubtful: BTreeMap::new(),
        }
    }

    fn seen(&mut self, id: i64, op: u64, judge: &mut Judge) {
        let found = match self.slot_of.get(&op) {
            Some(slot) => self.ids.seen(id, op, *slot, judge.is_single),
            None => Err(format!("id {id} belongs to transaction {op}, which inserted nothing")),
        };
        if let Err(why) = found {
            judge.broken("ids", why);
        }
    }
}

impl Workload for Inserts {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        let mut table = int_table(TABLE, &["id", "op"], 1);
        table.auto_increment = Some(0);
        vec![table]
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let delete = draws.chance(self.plan.read_per_mille) && !self.there.is_empty();
        let op = if delete {
            // Usually delete the newest row, because a node that forgets its used ids would reuse that row's id.
            let n = self.there.len();
            let (id, owner) =
                self.there.remove(if draws.chance(700) { n - 1 } else { draws.below(n as u64) as usize });
            self.doubtful.insert(id, owner);
            Op::Delete(id)
        } else {
            self.slot_of.insert(at.op, at.slot);
            Op::Insert(0)
        };
        let (isolation, _) = strict(draws);
        let form = match draws.chance(self.plan.script_per_mille) {
            true => *draws.pick(&[Form::Auto, Form::Script(isolation)]),
            false => Form::Session(isolation),
        };
        Task { form, writes: Writes::Noted, op }
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        let ledger = ledger::row(run.at.op, run.at.client);
        match (op, stage) {
            (Op::Insert(_), 0) => {
                let row = vec![Value::Null, Value::Int(run.at.op as i64)];
                Next::Run(vec![Step::Insert { table: TABLE.to_owned(), row }, ledger])
            }
            (Op::Delete(id), 0) => {
                Next::Run(vec![Step::Delete { table: TABLE.to_owned(), key: key(&[*id]) }, ledger])
            }
            (Op::Insert(id), _) => {
                // The client was told the id before the commit. From now on the id belongs to this transaction,
                // whatever its outcome is.
                if let Some(StepResult::Done(done)) = last.first() {
                    *id = done.insert_id;
                    self.seen(*id, run.at.op, run.judge);
                }
                Next::Commit
            }
            (Op::Delete(_), _) => Next::Commit,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
        match (op, end.outcome) {
            (Op::Insert(told), Outcome::Yes) => {
                // In an interactive transaction, the INSERT already returned the id (`told`), and the commit returns no
                // result.
                let id = match end.results.first() {
                    Some(StepResult::Done(done)) if told == 0 => done.insert_id,
                    _ => told,
                };
                self.seen(id, end.at.op, judge);
                self.there.push((id, end.at.op));
            }
            (Op::Delete(id), Outcome::No) => {
                if let Some(owner) = self.doubtful.remove(&id) {
                    self.there.push((id, owner));
                }
            }
            _ => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let rows: BTreeMap<i64, i64> =
            ints(results, 0).iter().filter(|row| row.len() == 2).map(|row| (row[0], row[1])).collect();
        for (id, op) in &rows {
            self.seen(*id, *op as u64, judge);
        }
        if let Some((id, op)) = self.there.iter().find(|(id, op)| rows.get(id) != Some(&(*op as i64))) {
            judge.broken(
                "ids",
                format!("the row of id {id}, which transaction {op} inserted, is not on {slot}"),
            );
        }
    }
}
