//! Gaps workload: the clients of each node share a table that no other node writes. They insert a tag if it is absent,
//! delete it, and count its uses, with both values of `innodb_snapshot_isolation` (`invariant::gaps`).

use super::*;
use crate::invariant::gaps;
use plait_sql::{IndexDef, IndexPart};

pub struct Gaps {
    tags: u64,
}

pub struct Op {
    isolation: Isolation,
    has_snapshot_isolation: bool,
}

impl Gaps {
    pub fn new(plan: &LoadPlan) -> Gaps {
        Gaps { tags: plan.keys.max(1).into() }
    }
}

fn table(slot: Slot) -> String {
    format!("tags_of_{slot}")
}

/// A write or a locking read. `column` is the tag, in a form with or without a usable key.
fn statement(isolation: Isolation, tag: u64, run: &mut Run) -> String {
    let (table, number, column) =
        (table(run.at.slot), run.at.op, *run.draws.pick(&["tag", "tag", "tag + 0"]));
    match run.draws.below(6) {
        // READ COMMITTED locks no gaps, so it could add a tag twice.
        0..3 if isolation != Isolation::ReadCommitted => format!(
            "INSERT IGNORE INTO {table} SELECT {number}, {tag}, 0 FROM dual \
             WHERE NOT EXISTS (SELECT 1 FROM {table} WHERE {column} = {tag})"
        ),
        0 | 3 => format!("DELETE FROM {table} WHERE {column} = {tag}"),
        1 | 4 => format!("UPDATE {table} SET uses = uses + 1 WHERE {column} BETWEEN {tag} AND {}", tag + 1),
        _ => format!("SELECT uses FROM {table} WHERE {column} = {tag} FOR UPDATE"),
    }
}

fn check(results: &[StepResult], judge: &mut Judge) {
    for at in 0..results.len() {
        if let (Err(why), false) = (gaps::once_each(&column(results, at, 1)), judge.has_faults) {
            judge.broken("gaps", why);
        }
    }
}

impl Workload for Gaps {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        let parts = vec![IndexPart { column: 1, ..IndexPart::default() }];
        let indexes = vec![IndexDef { name: "by_tag".to_owned(), parts, ..IndexDef::default() }];
        let of = |slot| TableDef {
            indexes: indexes.clone(),
            ..int_table(&table(slot), &["id", "tag", "uses"], 1)
        };
        Slot::ALL.map(of).into()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn next(&mut self, _at: At, _judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let op = Op { isolation: *draws.pick(&LEVELS), has_snapshot_isolation: draws.chance(500) };
        Task { form: Form::Session(op.isolation), writes: Writes::Alone, op }
    }

    fn run(&mut self, op: &mut Op, stage: u32, last: &[StepResult], run: &mut Run) -> Next {
        if stage == 1 {
            check(last, run.judge);
        }
        let (on, tag) = (op.has_snapshot_isolation, run.draws.below(self.tags));
        match stage {
            0 => Next::Text(format!(
                "SET innodb_snapshot_isolation = {on}; SELECT * FROM {}",
                table(run.at.slot)
            )),
            1 | 2 => Next::Text(statement(op.isolation, tag, run)),
            _ => Next::Commit,
        }
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        defect(end, judge);
        let keeps_snapshot = op.has_snapshot_isolation && op.isolation == Isolation::RepeatableRead;
        if let (Some(Err(why)), false) =
            (end.error.map(|error| gaps::ended(error, keeps_snapshot)), judge.has_faults)
        {
            judge.broken("gaps", format!("transaction {} on {}: {why}", end.at.op, end.at.slot));
        }
    }

    fn last_read(&self) -> Vec<Step> {
        Slot::ALL.map(|slot| scan(&table(slot), &[], &[], false)).into()
    }

    fn last_check(&mut self, _slot: Slot, results: &[StepResult], judge: &mut Judge) {
        check(results, judge);
    }
}
