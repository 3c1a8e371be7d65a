//! Triggers workload: clients add one to a range of counters, and a trigger notes each new value in a second table.
//! A trigger's rows commit or vanish with their statement. So in each snapshot, on each node, the notes of a counter are
//! exactly the numbers from 1 to its value.

use super::*;

const COUNTERS: &str = "watched";
const NOTES: &str = "notes";

pub struct Triggers {
    plan: LoadPlan,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Op {
    Look,
    Commit,
    Rollback,
}

impl Triggers {
    pub fn new(plan: LoadPlan) -> Triggers {
        Triggers { plan }
    }

    fn keys(&self) -> u64 {
        u64::from(self.plan.keys.max(1))
    }
}

/// Checks one snapshot of both tables.
fn check(slot: Slot, results: &[StepResult], judge: &mut Judge) {
    let notes = ints(results, 1);
    for row in ints(results, 0) {
        let [id, value] = row[..] else { continue };
        let mut noted: Vec<i64> = notes.iter().filter(|note| note[1] == id).map(|note| note[2]).collect();
        noted.sort_unstable();
        if !noted.iter().copied().eq(1..=value) {
            let (count, last) = (noted.len(), noted.last().unwrap_or(&0));
            let why = format!(
                "counter {id} on {slot} is {value}, and its trigger has noted {count} values up to {last}"
            );
            return judge.broken("count", why);
        }
    }
}

impl Workload for Triggers {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        let notes = TableDef { auto_increment: Some(0), ..int_table(NOTES, &["id", "counter", "n"], 1) };
        vec![int_table(COUNTERS, &["id", "n"], 1), notes]
    }

    fn rows(&self) -> Vec<Step> {
        (0..self.keys() as i64).map(|id| put(COUNTERS, &[id, 0])).collect()
    }

    fn texts(&self) -> Vec<String> {
        vec![format!(
            "CREATE TRIGGER IF NOT EXISTS note AFTER UPDATE ON {COUNTERS} FOR EACH ROW \
             INSERT INTO {NOTES} (counter, n) VALUES (NEW.id, NEW.n)"
        )]
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let session = Form::Session(Isolation::RepeatableRead);
        let (op, form, writes) = match draws.below(10) {
            0 => (Op::Look, Form::Script(Isolation::RepeatableRead), Writes::Nothing),
            1 => (Op::Rollback, session, Writes::Nothing),
            2..6 => (Op::Commit, session, Writes::Alone),
            _ => (Op::Commit, Form::Text, Writes::Alone),
        };
        Task { form, writes, op }
    }

    fn run(&mut self, op: &mut Op, stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        match (*op, stage) {
            (Op::Look, _) => Next::Run(self.last_read()),
            (_, 0) => {
                // Without its trigger, the statement for one row would go into the log as an addition.
                let id = run.draws.below(self.keys());
                let rows = match run.draws.chance(500) {
                    true => format!("id = {id}"),
                    false => format!("id BETWEEN {id} AND {}", id + 2),
                };
                Next::Text(format!("UPDATE {COUNTERS} SET n = n + 1 WHERE {rows}"))
            }
            (Op::Commit, _) => Next::Commit,
            (Op::Rollback, _) => Next::Rollback,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
        if op == Op::Look && end.outcome == Outcome::Yes {
            check(end.at.slot, end.results, judge);
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(COUNTERS, &[], &[], false), scan(NOTES, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        check(slot, results, judge);
    }
}
