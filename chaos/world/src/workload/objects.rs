//! Objects workload: clients swap the names of two tables, read both, and compete to create databases.
//!
//! A RENAME is one operation, so a statement that reads both tables finds each once. A change of a database, routine or user
//! is certified, so only one CREATE of a name is confirmed.

use super::*;
use std::collections::BTreeSet;

const TABLES: [&str; 2] = ["front", "back"];
const CHECK: &str = "objects";

#[derive(Default)]
pub struct Objects {
    created: BTreeSet<usize>,
    /// The database that clients try to create. It changes when one is confirmed, or may have been.
    wanted: usize,
}

#[derive(Clone, Copy)]
pub enum Op {
    Swap,
    Read,
    Create(usize),
}

impl Workload for Objects {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        TABLES.map(|name| int_table(name, &["id"], 1)).into()
    }

    fn rows(&self) -> Vec<Step> {
        vec![put(TABLES[0], &[1]), put(TABLES[1], &[2])]
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let op = *draws.pick(&[Op::Swap, Op::Read, Op::Create(self.wanted), Op::Create(self.wanted)]);
        Task {
            form: Form::Text,
            writes: if matches!(op, Op::Read) { Writes::Nothing } else { Writes::Alone },
            op,
        }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        let [a, b] = TABLES;
        Next::Text(match op {
            Op::Swap => format!("RENAME TABLE {a} TO aside, {b} TO {a}, aside TO {b}"),
            Op::Read => format!("SELECT id FROM {a} UNION ALL SELECT id FROM {b}"),
            Op::Create(n) => format!("CREATE DATABASE d{n}"),
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        let exists = end.error.is_some_and(|error| error.code().0 == 1007);
        match op {
            Op::Create(n) if exists || end.outcome == Outcome::Yes => {
                self.wanted = self.wanted.max(n + 1);
                if !exists && !self.created.insert(n) {
                    judge.broken(
                        CHECK,
                        format!("two clients were told that they have created the database d{n}"),
                    );
                }
            }
            Op::Read if end.outcome == Outcome::Yes => both(column(end.results, 0, 0), end.at.slot, judge),
            _ if matches!(end.error, Some(Error::NoTable { .. })) => both(Vec::new(), end.at.slot, judge),
            _ => defect(end, judge),
        }
    }

    fn last_read(&self) -> Vec<Step> {
        TABLES.map(|name| scan(name, &[], &[], false)).into()
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        both([column(results, 0, 0), column(results, 1, 0)].concat(), slot, judge);
    }
}

fn both(ids: Vec<i64>, slot: Slot, judge: &mut Judge) {
    if ids != [1, 2] && ids != [2, 1] {
        judge.broken(CHECK, format!("on {slot}, the two tables that swap their names had the rows {ids:?}"));
    }
}
