//! Names workload: clients on all nodes register accounts whose names and addresses differ only in case and accents.
//!
//! The name is the primary key and the address is a unique key, both under collations that ignore case. So 'Ann' on
//! n1 and 'ANN' on n2 conflict. The checker knows each spelling's word from the list, without any collation.

use super::*;
use crate::invariant::{ledger, seats};
use plait_sql::{Collation, IndexDef, IndexPart};
use std::collections::{BTreeMap, BTreeSet};

const TABLE: &str = "accounts";
/// Spellings of one word. A name or an address is one of them, followed by a number.
const SPELLINGS: [&str; 5] = ["Ann", "ANN", "ann", "Ánn", "aññ"];
/// Number of different names, and of addresses, for each key of the plan.
const WORDS_A_KEY: u32 = 4;

pub struct Names {
    plan: LoadPlan,
    /// The name of each acknowledged account, by its id. Excludes accounts that a running transaction is closing.
    there: BTreeMap<i64, i64>,
    /// Ids of accounts that were certainly closed.
    gone: BTreeSet<i64>,
}

pub enum Op {
    Open { name: i64, spelled: Value, address: Value },
    Close { id: i64, name: i64, spelled: Value },
    Look,
}

fn spell(word: i64, draws: &mut Draws) -> Value {
    Value::Text(format!("{}{word}", draws.pick(&SPELLINGS)))
}

fn word(spelled: &Value) -> i64 {
    spelled.to_string().trim_start_matches(char::is_alphabetic).parse().unwrap_or(-1)
}

impl Names {
    pub fn new(plan: LoadPlan) -> Names {
        Names { plan, there: BTreeMap::new(), gone: BTreeSet::new() }
    }

    /// Checks that no word is taken twice, and returns the name of each account.
    fn look(slot: Slot, results: &[StepResult], judge: &mut Judge) -> BTreeMap<i64, i64> {
        let Some(StepResult::Rows(found)) = results.first() else { return BTreeMap::new() };
        let (rows, ids) = (found.rows.values(), column(results, 0, 2));
        let words =
            |at: usize| ids.iter().copied().zip(rows.iter().map(|row| word(&row[at]))).collect::<Vec<_>>();
        for (at, what) in ["name", "address"].into_iter().enumerate() {
            if let Err(why) = seats::one_each(slot, &words(at)) {
                judge.broken("seats", format!("two accounts have one {what}: {why}"));
            }
        }
        words(0).into_iter().collect()
    }
}

impl Workload for Names {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        let mut table = int_table(TABLE, &["name", "address", "id"], 1);
        for (column, name) in table.columns.iter_mut().zip(["utf8mb4_0900_ai_ci", "utf8mb4_general_ci"]) {
            column.kind = ColumnType::Text { chars_max: 20 };
            column.collation = Collation::named(name).expect("the collation exists");
        }
        let parts = vec![IndexPart { column: 1, ..IndexPart::default() }];
        table.indexes.push(IndexDef {
            name: "address".to_owned(),
            parts,
            unique: true,
            ..IndexDef::default()
        });
        vec![table]
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let (isolation, _) = strict(draws);
        if draws.chance(self.plan.read_per_mille) {
            return Task { form: Form::Script(isolation), writes: Writes::Nothing, op: Op::Look };
        }
        let words = u64::from(self.plan.keys * WORDS_A_KEY);
        let (name, address) = (draws.below(words) as i64, draws.below(words) as i64);
        let n = draws.below(self.there.len().max(1) as u64) as usize;
        let op = match self.there.iter().nth(n).map(|(id, name)| (*id, *name)).filter(|_| draws.chance(600)) {
            None => Op::Open { name, spelled: spell(name, draws), address: spell(address, draws) },
            Some((id, name)) => {
                self.there.remove(&id);
                Op::Close { id, name, spelled: spell(name, draws) }
            }
        };
        let form = if draws.chance(self.plan.script_per_mille) {
            Form::Script(isolation)
        } else {
            Form::Session(isolation)
        };
        Task { form, writes: Writes::Noted, op }
    }

    fn run(&mut self, op: &mut Op, stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        let table = TABLE.to_owned();
        let step = match (op, stage) {
            (Op::Look, _) => return Next::Run(vec![scan(TABLE, &[], &[], false)]),
            (Op::Open { spelled, address, .. }, 0) => Step::Insert {
                table,
                row: vec![spelled.clone(), address.clone(), Value::Int(run.at.op as i64)],
            },
            // The account is found by any spelling of its name.
            (Op::Close { spelled, .. }, 0) => Step::Delete { table, key: vec![spelled.clone()] },
            _ => return Next::Commit,
        };
        Next::Run(vec![step, ledger::row(run.at.op, run.at.client)])
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        // A duplicate-key error is expected if the name or the address is taken.
        if !matches!(end.error, Some(Error::DuplicateKey { table, .. }) if table == TABLE) {
            defect(end, judge);
        }
        match (op, end.outcome) {
            (Op::Look, Outcome::Yes) => drop(Names::look(end.at.slot, end.results, judge)),
            (Op::Open { name, .. }, Outcome::Yes) => drop(self.there.insert(end.at.op as i64, name)),
            (Op::Close { id, name, .. }, Outcome::No) => drop(self.there.insert(id, name)),
            (Op::Close { id, .. }, Outcome::Yes) => drop(self.gone.insert(id)),
            _ => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let rows = Names::look(slot, results, judge);
        if let Some((id, name)) = self.there.iter().find(|(id, name)| rows.get(id) != Some(name)) {
            judge.broken(
                "seats",
                format!("account {id}, which has name {name}, is missing or different on {slot}"),
            );
        }
        if let Some(id) = self.gone.iter().find(|id| rows.contains_key(id)) {
            judge.broken("seats", format!("account {id}, which was closed, is still on {slot}"));
        }
    }
}
