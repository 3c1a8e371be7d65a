//! Rebuild workload: a large table is altered repeatedly while other clients keep working. Each ALTER copies
//! every row.
//!
//! Applying such an entry may take longer than several lease periods. Even so, no node may lose its lease and
//! no outcome may become unknown (`invariant::busy`). Each row must keep its value.

use super::*;

const TABLE: &str = "stock";
/// The number of rows is `plan.keys` times this factor. Copying takes about one unit of work per row.
const ROWS_A_KEY: u32 = 250;
/// In each row, `code` equals `id` multiplied by this factor.
const CODE: i64 = 7;

pub struct Rebuild {
    rows: i64,
    plan: LoadPlan,
    /// True if the next ALTER changes the column to text.
    to_text: bool,
}

pub enum Op {
    Read { id: i64 },
    Alter { to_text: bool },
}

impl Rebuild {
    pub fn new(plan: LoadPlan) -> Rebuild {
        Rebuild { rows: i64::from(plan.keys.max(1) * ROWS_A_KEY), plan, to_text: true }
    }

    fn check(id: i64, slot: Slot, results: &[StepResult], n: usize, judge: &mut Judge) {
        let value = match results.get(n) {
            Some(StepResult::Rows(rows)) => rows.rows.values().first().and_then(|row| row.last().cloned()),
            _ => None,
        };
        let code = match &value {
            Some(Value::Int(code)) => Some(*code),
            Some(Value::Text(code)) => code.parse().ok(),
            _ => None,
        };
        if code != Some(id * CODE) {
            judge.broken("whole", format!("row {id} of {TABLE} on {slot} has the code {value:?}"));
        }
    }
}

impl Workload for Rebuild {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id", "code"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        (0..self.rows).map(|id| put(TABLE, &[id, id * CODE])).collect()
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        if draws.chance(self.plan.read_per_mille) {
            let id = draws.below(self.rows as u64) as i64;
            return Task { form: Form::Text, writes: Writes::Nothing, op: Op::Read { id } };
        }
        let to_text = self.to_text;
        self.to_text = !to_text;
        Task { form: Form::Text, writes: Writes::Alone, op: Op::Alter { to_text } }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        Next::Text(match op {
            Op::Read { id } => format!("SELECT code FROM shop.{TABLE} WHERE id = {id}"),
            Op::Alter { to_text } => {
                let kind = if *to_text { "VARCHAR(20)" } else { "BIGINT" };
                format!("ALTER TABLE shop.{TABLE} MODIFY code {kind} NOT NULL")
            }
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
        if let (Op::Read { id }, Outcome::Yes) = (op, end.outcome) {
            Rebuild::check(id, end.at.slot, end.results, 0, judge);
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![get(TABLE, &[0], false), get(TABLE, &[self.rows - 1], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        Rebuild::check(0, slot, results, 0, judge);
        Rebuild::check(self.rows - 1, slot, results, 1, judge);
    }
}
