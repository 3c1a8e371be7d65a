//! Copies workload: a table is copied in chunks while clients on all nodes change it, as `pt-online-schema-change` does it.
//! Triggers repeat each change on the copy. Other clients add notes, and sweep them away with a DELETE that has no key.
//! The writers use both values of `innodb_snapshot_isolation`, and have an old snapshot (`invariant::missed`).

use super::*;
use crate::invariant::missed;
use std::collections::BTreeSet;

const ORIGINAL: &str = "original";
const COPY: &str = "duplicate";
const NOTES: &str = "swept";

pub struct Copies {
    keys: u64,
    /// The notes whose inserts were confirmed: those that may still be there, and those that a confirmed sweep has followed.
    noted: BTreeSet<i64>,
    swept: BTreeSet<i64>,
}

pub enum Op {
    /// Holds the notes that were swept when it began.
    Look(BTreeSet<i64>),
    /// A statement that is a transaction of its own.
    Alone(String),
    Note,
    /// A write that follows a read.
    Change(String),
    /// Holds the notes that were confirmed when its DELETE was sent.
    Sweep(BTreeSet<i64>),
}

impl Copies {
    pub fn new(plan: &LoadPlan) -> Copies {
        Copies { keys: plan.keys.max(1).into(), noted: BTreeSet::new(), swept: BTreeSet::new() }
    }
}

fn check(slot: Slot, results: &[StepResult], swept: &BTreeSet<i64>, judge: &mut Judge) {
    let checked = missed::copy(&ints(results, 0), &ints(results, 1));
    if let Err(why) = checked.and_then(|()| missed::notes(&column(results, 2, 0), swept)) {
        judge.broken("missed", format!("on {slot}, {why}"));
    }
}

impl Workload for Copies {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        [ORIGINAL, COPY, NOTES].map(|name| int_table(name, &["id", "v"], 1)).into()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn texts(&self) -> Vec<String> {
        let trigger = |event: &str, body: String| {
            format!("CREATE TRIGGER IF NOT EXISTS on_{event} AFTER {event} ON {ORIGINAL} FOR EACH ROW {body}")
        };
        vec![
            trigger("update", format!("REPLACE INTO {COPY} VALUES (NEW.id, NEW.v)")),
            trigger("delete", format!("DELETE IGNORE FROM {COPY} WHERE id <=> OLD.id")),
        ]
    }

    fn next(&mut self, at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let (id, number) = (draws.below(self.keys), at.op);
        let chunk = format!("id BETWEEN {id} AND {}", id + 3);
        let op = match draws.below(16) {
            0 | 1 => Op::Look(BTreeSet::new()),
            // No trigger copies a new row, so there is always something left to copy.
            2..5 => Op::Alone(format!("INSERT IGNORE INTO {ORIGINAL} VALUES ({id}, {number})")),
            5..8 => Op::Alone(format!(
                "INSERT IGNORE INTO {COPY} SELECT * FROM {ORIGINAL} WHERE {chunk} LOCK IN SHARE MODE"
            )),
            8..11 => Op::Change(format!("DELETE FROM {ORIGINAL} WHERE id = {id}")),
            11 => Op::Change(format!("UPDATE {ORIGINAL} SET v = {number} WHERE {chunk}")),
            12..15 => Op::Note,
            _ => Op::Sweep(BTreeSet::new()),
        };
        let (form, writes) = match op {
            Op::Look(_) => (Form::Script(Isolation::RepeatableRead), Writes::Nothing),
            Op::Alone(_) | Op::Note => (Form::Text, Writes::Alone),
            _ => (Form::Session(*draws.pick(&LEVELS)), Writes::Alone),
        };
        Task { form, writes, op }
    }

    fn begun(&mut self, op: &mut Op, _judge: &Judge) {
        if let Op::Look(swept) = op {
            swept.clone_from(&self.swept);
        }
    }

    fn run(&mut self, op: &mut Op, stage: u32, _last: &[StepResult], run: &mut Run) -> Next {
        Next::Text(match (op, stage) {
            (Op::Look(_), _) => return Next::Run(self.last_read()),
            (Op::Alone(text), _) | (Op::Change(text), 1) => text.clone(),
            (Op::Note, _) => format!("INSERT INTO {NOTES} VALUES ({}, 1)", run.at.op),
            (_, 0) => format!(
                "SET innodb_snapshot_isolation = {}; SELECT COUNT(*) FROM {NOTES}",
                run.draws.below(2)
            ),
            (Op::Sweep(noted), 1) => {
                noted.clone_from(&self.noted);
                format!("DELETE FROM {NOTES} WHERE v = 1")
            }
            _ => return Next::Commit,
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
        match (op, end.outcome) {
            (Op::Look(swept), Outcome::Yes) => check(end.at.slot, end.results, &swept, judge),
            (Op::Note, Outcome::Yes) => _ = self.noted.insert(end.at.op as i64),
            (Op::Sweep(mut noted), Outcome::Yes) => {
                self.noted.retain(|id| !noted.contains(id));
                self.swept.append(&mut noted);
            }
            _ => {}
        }
    }

    fn last_read(&self) -> Vec<Step> {
        [ORIGINAL, COPY, NOTES].map(|name| scan(name, &[], &[], false)).into()
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        check(slot, results, &self.swept, judge);
    }
}
