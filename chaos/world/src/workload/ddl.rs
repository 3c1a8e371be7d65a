//! DDL workload: columns and indexes of a table are added and dropped while clients increment counters in its
//! rows. No increment may be lost or applied twice.
//!
//! A transaction that has read under one table definition must not commit under another. It gets an error,
//! and the client retries. An ALTER keeps every row, including rows that are written concurrently. No client
//! writes to the added columns, so they must have their default value in every row.

use super::counts::Counts;
use super::*;
use crate::invariant::ledger;

const TABLE: &str = "wares";

pub struct Ddl {
    plan: LoadPlan,
    counts: Counts,
}

pub enum Op {
    /// Reads a whole row, with the columns that the table has at that time.
    Read {
        key: usize,
        floor: i64,
    },
    /// Reads a value, then writes back the value plus one.
    Rewrite {
        key: usize,
        floor: i64,
        counted: bool,
    },
    Alter {
        how: usize,
    },
}

/// Error codes meaning that an ALTER was already applied, or that its column does not exist.
const DONE_ALREADY: [u16; 4] = [1054, 1060, 1061, 1091];
const ALTERS: [&str; 11] = [
    "ADD COLUMN tag INT NOT NULL DEFAULT 7",
    "DROP COLUMN tag",
    "ADD COLUMN note VARCHAR(20) FIRST",
    "DROP COLUMN note",
    "ADD COLUMN spare SMALLINT DEFAULT -3 AFTER n",
    "DROP COLUMN spare",
    "ADD INDEX by_n (n)",
    "DROP INDEX by_n",
    // Changing the default does not affect existing rows.
    "ALTER tag SET DEFAULT 8",
    // These two alterations copy every row.
    "MODIFY spare INT DEFAULT -3",
    "MODIFY spare SMALLINT DEFAULT -3",
];
/// The value that each added column must have.
const ADDED: [(&str, Value); 3] = [("tag", Value::Int(7)), ("note", Value::Null), ("spare", Value::Int(-3))];

/// Share of write transactions that alter the table, in thousandths.
const ALTER_PER_MILLE: u64 = 60;

impl Ddl {
    pub fn new(plan: LoadPlan) -> Ddl {
        let counts = Counts::new("ware", plan.keys);
        Ddl { plan, counts }
    }

    /// Checks a whole row. Its columns are found by their names.
    fn row(&mut self, key: usize, floor: i64, results: &[StepResult], slot: Slot, judge: &mut Judge) {
        let Some(StepResult::Rows(rows)) = results.first() else { return };
        let cells = rows.rows.values().into_iter().next().unwrap_or_default();
        let cell = |name: &str| {
            let at = rows.columns.iter().position(|head| head.name == name)?;
            cells.get(at)
        };
        let count = cell("n").map(|n| if let Value::Int(n) = n { *n } else { i64::MIN });
        self.counts.read(key, floor, count, slot, judge);
        for (name, value) in ADDED {
            if let Some(found) = cell(name).filter(|found| **found != value) {
                judge.broken(
                    "count",
                    format!(
                        "ware {key} on {slot}: {name} is {found}, although it was only ever set to {value}"
                    ),
                );
            }
        }
    }
}

impl Workload for Ddl {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        vec![int_table(TABLE, &["id", "n"], 1)]
    }

    fn rows(&self) -> Vec<Step> {
        self.counts.rows(TABLE)
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let key = draws.below(self.counts.len() as u64) as usize;
        if draws.chance(self.plan.read_per_mille) {
            return Task { form: Form::Text, writes: Writes::Nothing, op: Op::Read { key, floor: 0 } };
        }
        if draws.chance(ALTER_PER_MILLE) {
            let how = draws.below(ALTERS.len() as u64) as usize;
            return Task { form: Form::Text, writes: Writes::Alone, op: Op::Alter { how } };
        }
        let (isolation, _) = strict(draws);
        let op = Op::Rewrite { key, floor: 0, counted: false };
        Task { form: Form::Session(isolation), writes: Writes::Noted, op }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        match op {
            Op::Read { key, floor } => *floor = self.counts.of(*key).floor(),
            // The transaction reads after this point, so it must see at least the counter's current lower bound
            // (`floor`).
            Op::Rewrite { key, floor, counted } => {
                *floor = self.counts.of(*key).floor();
                self.counts.of(*key).begin();
                *counted = true;
            }
            Op::Alter { .. } => {}
        }
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        match (op, stage) {
            (Op::Read { key, .. }, _) => Next::Text(format!("SELECT * FROM shop.{TABLE} WHERE id = {key}")),
            (Op::Alter { how }, _) => Next::Text(format!("ALTER TABLE shop.{TABLE} {}", ALTERS[*how])),
            (Op::Rewrite { key, .. }, 0) => {
                Next::Text(format!("SELECT n FROM shop.{TABLE} WHERE id = {key}"))
            }
            (Op::Rewrite { key, floor, .. }, 1) => {
                let (key, value) = (*key, column(last, 0, 0).first().copied());
                self.counts.read(key, *floor, value, run.at.slot, run.judge);
                let next = value.unwrap_or(0) + 1;
                Next::Text(format!("UPDATE shop.{TABLE} SET n = {next} WHERE id = {key}"))
            }
            (Op::Rewrite { .. }, 2) => Next::Text(format!(
                "INSERT INTO shop.{} VALUES ({}, {})",
                ledger::TABLE,
                run.at.op,
                run.at.client
            )),
            (Op::Rewrite { .. }, _) => Next::Commit,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let done_already = matches!(end.error, Some(Error::Sql { code, .. }) if DONE_ALREADY.contains(code));
        if !(done_already && matches!(op, Op::Alter { .. })) {
            defect(end, judge);
        }
        match (op, end.outcome) {
            (Op::Read { key, floor }, Outcome::Yes) => {
                self.row(key, floor, end.results, end.at.slot, judge);
            }
            (Op::Rewrite { key, .. }, Outcome::Yes) => self.counts.acknowledged(key, judge),
            (Op::Rewrite { key, counted: true, .. }, Outcome::No) => self.counts.of(key).refused(),
            _ => {}
        }
    }

    /// Reads whole rows, because the table's final set of columns is not known.
    fn last_read(&self) -> Vec<Step> {
        (0..self.counts.len() as i64).map(|id| get(TABLE, &[id], false)).collect()
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        for key in 0..self.counts.len() {
            // The position of `id` may vary, but the column `n` always comes right after it.
            let row = ints(results, key).into_iter().next();
            let at = row.as_ref().and_then(|row| row.iter().position(|v| *v == key as i64));
            let value = row.zip(at).and_then(|(row, at)| row.get(at + 1).copied());
            self.counts.last_read(key, value, slot, judge);
        }
    }
}
