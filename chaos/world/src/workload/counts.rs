//! Counters in a table, and the values that each counter may show. Shared by all workloads that use counters.

use super::{Step, column, put};
use crate::invariant::Judge;
use crate::invariant::count::Count;
use plait_base::Slot;
use plait_sql::StepResult;
use std::collections::BTreeMap;

pub struct Counts {
    /// Name of a counter in error messages.
    name: &'static str,
    counts: Vec<Count>,
    /// By a counter and a value, the operation that has first shown it to be at least that.
    witnesses: BTreeMap<(usize, i64), Option<u64>>,
}

impl Counts {
    pub fn new(name: &'static str, keys: u32) -> Counts {
        Counts { name, counts: vec![Count::default(); keys.max(1) as usize], witnesses: BTreeMap::new() }
    }

    pub fn len(&self) -> usize {
        self.counts.len()
    }

    pub fn of(&mut self, key: usize) -> &mut Count {
        &mut self.counts[key]
    }

    fn note_witness(&mut self, key: usize, judge: &Judge) {
        self.witnesses.entry((key, self.counts[key].floor())).or_insert(judge.operation);
    }

    pub fn acknowledged(&mut self, key: usize, judge: &Judge) {
        self.counts[key].acknowledged();
        self.note_witness(key, judge);
    }

    /// Steps that insert the rows of all counters.
    pub fn rows(&self, table: &str) -> Vec<Step> {
        (0..self.len() as i64).map(|id| put(table, &[id, 0])).collect()
    }

    /// Checks a read that began when the counter was at least `floor`. `value` is `None` if there was no row.
    pub fn read(&mut self, key: usize, floor: i64, value: Option<i64>, slot: Slot, judge: &mut Judge) {
        let found = match value {
            Some(value) => self.counts[key].read(floor, value),
            None => Err("it is gone".to_owned()),
        };
        if let Err(why) = found {
            let witness =
                self.witnesses.range((key, 0)..=(key, floor)).next_back().filter(|_| value < Some(floor));
            judge.contradicted(
                "count",
                format!("{} {key} on {slot}: {why}", self.name),
                witness.and_then(|it| *it.1),
            );
        }
        self.note_witness(key, judge);
    }

    /// Checks a read at the end of the run.
    pub fn last_read(&mut self, key: usize, value: Option<i64>, slot: Slot, judge: &mut Judge) {
        let floor = self.counts[key].floor();
        self.read(key, floor, value, slot, judge);
    }

    /// Checks a read of all counters at the end of the run, in a table with the columns `id` and `n`.
    pub fn last_scan(&mut self, slot: Slot, results: &[StepResult], judge: &mut Judge) {
        let values = column(results, 0, 1);
        for key in 0..self.len() {
            self.last_read(key, values.get(key).copied(), slot, judge);
        }
    }
}
