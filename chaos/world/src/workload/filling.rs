//! Filling workload: clients on all nodes insert large rows until the store's memory is full, and delete some.
//! Now and then they add a column with a long default, or drop it.
//!
//! It checks the invariant `memory`: the rows that are certainly there never outweigh the limit, and no delete is refused
//! for want of memory. That must hold because the log decides each write against one limit, which the nodes have agreed
//! on before the first insert. A confirmed row must also stay, and a refused one must not appear.

use super::*;
use std::collections::BTreeSet;

const TABLE: &str = "filling";
const ROW_BYTES: usize = 4000;
const DEFAULT_BYTES: usize = 500;
/// The limit in the profile `memory`. Five rows fit.
pub const MEMORY_BYTES: u64 = 23_900;
/// The nodes have agreed on the limit by this time, and no fault has begun.
const AGREED_NS: u64 = 2_000_000_000;
/// From then on the clients only delete, so that the checks at the end have room for their own writes.
const EMPTYING_NS: u64 = 29_000_000_000;

#[derive(Default)]
pub struct Filling {
    /// Confirmed rows that nobody has tried to delete, and rows that are certainly absent.
    there: BTreeSet<i64>,
    gone: BTreeSet<i64>,
    /// Rows whose delete had no answer. They are deleted again.
    doubtful: BTreeSet<i64>,
}

#[derive(Clone, Copy)]
pub enum Op {
    Look,
    Insert(i64),
    AddColumn,
    DropColumn,
    Delete { id: i64, is_there: bool },
}

impl Filling {
    fn weigh(rows: usize, judge: &mut Judge) {
        if (rows * ROW_BYTES) as u64 > MEMORY_BYTES {
            judge.broken(
                "memory",
                format!("{rows} rows of {ROW_BYTES} bytes are stored, and the limit is {MEMORY_BYTES}"),
            );
        }
    }
}

impl Workload for Filling {
    type Op = Op;

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn texts(&self) -> Vec<String> {
        vec![format!("CREATE TABLE IF NOT EXISTS {TABLE} (id BIGINT PRIMARY KEY, body TEXT, KEY (body(40)))")]
    }

    fn next(&mut self, at: At, judge: &Judge, draws: &mut Draws) -> Task<Op> {
        let op = match if judge.now_ns < EMPTYING_NS { draws.below(4) } else { 0 } {
            _ if judge.now_ns < AGREED_NS => Op::Look,
            0 => match self.doubtful.pop_first() {
                Some(id) => Op::Delete { id, is_there: false },
                None => self.there.pop_first().map_or(Op::Look, |id| Op::Delete { id, is_there: true }),
            },
            1 if draws.below(8) == 0 => *draws.pick(&[Op::AddColumn, Op::DropColumn]),
            _ => Op::Insert(at.op as i64),
        };
        let writes = if matches!(op, Op::Look) { Writes::Nothing } else { Writes::Alone };
        Task { form: Form::Text, writes, op }
    }

    fn run(&mut self, op: &mut Op, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        Next::Text(match op {
            Op::Look => format!("SELECT COUNT(*) FROM {TABLE}"),
            Op::Insert(id) => {
                format!("INSERT INTO {TABLE} (id, body) VALUES ({id}, REPEAT('x', {ROW_BYTES}))")
            }
            Op::AddColumn => {
                let default = "d".repeat(DEFAULT_BYTES);
                format!(
                    "ALTER TABLE {TABLE} ADD IF NOT EXISTS note VARCHAR({DEFAULT_BYTES}) DEFAULT '{default}'"
                )
            }
            Op::DropColumn => format!("ALTER TABLE {TABLE} DROP IF EXISTS note"),
            Op::Delete { id, .. } => format!("DELETE FROM {TABLE} WHERE id = {id}"),
        })
    }

    fn done(&mut self, op: Op, end: &End, judge: &mut Judge) {
        match (end.error.is_some_and(|error| error.code().0 == plait_sql::memory::FULL), op) {
            (true, Op::Insert(_) | Op::AddColumn) => {}
            (true, _) => {
                judge.broken("memory", format!("transaction {} adds nothing, and was refused", end.at.op))
            }
            (false, _) => defect(end, judge),
        }
        match (op, end.outcome) {
            (Op::Look | Op::AddColumn | Op::DropColumn, _) => {}
            (Op::Insert(id), Outcome::Yes) | (Op::Delete { id, is_there: true }, Outcome::No) => {
                _ = self.there.insert(id)
            }
            (Op::Insert(id), Outcome::No) => _ = self.gone.insert(id),
            (Op::Delete { id, is_there }, Outcome::Yes) => self.gone.extend(is_there.then_some(id)),
            (Op::Insert(id) | Op::Delete { id, .. }, _) => _ = self.doubtful.insert(id),
        }
        Filling::weigh(self.there.len(), judge);
    }

    fn last_read(&self) -> Vec<Step> {
        vec![scan(TABLE, &[], &[], false)]
    }

    fn last_check(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let found: BTreeSet<i64> = column(results, 0, 0).into_iter().collect();
        Filling::weigh(found.len(), judge);
        if let Some(id) = self.there.difference(&found).chain(self.gone.intersection(&found)).next() {
            judge.broken("ledger", format!("on {slot}, row {id} of {TABLE} is not as its last answer said"));
        }
    }
}
