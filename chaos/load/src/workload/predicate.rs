//! Predicate reads: rows are inserted, updated and deleted, and readers select all rows whose value is between two
//! bounds.
//!
//! Each key is inserted once and deleted once, and no value is used twice. So an answer shows which version of each row
//! the reader saw, and which rows did not exist for it. Source: Adya, "Weak Consistency", 1999, §3.1; Elle's
//! `closed_predicate`.

use super::{Workload, begin, recreate};
use crate::micro::{self, Cell, Micro, Table};
use crate::settings::Settings;
use crate::txn::{Begin, Txn};
use plait_base::Draws;

const TABLE: Table = Table { name: "chaos_predicates", cell: Cell::Register };
/// Number of buckets for values. A range covers whole buckets.
const BUCKETS: u64 = 4;
const BUCKET: u64 = 1_000_000_000;
/// Probability, in thousandths, that a write to an existing row is a delete.
const DELETE_PER_MILLE: u64 = 200;
/// Share of reads that select one row by its key, in thousandths.
const POINT_PER_MILLE: u64 = 250;

pub struct Predicate {
    settings: Settings,
    /// Keys in use. The flag is true if the key's insert was sent.
    active: Vec<(u64, bool)>,
    next: u64,
    values: u64,
}

impl Predicate {
    pub fn new(settings: Settings) -> Predicate {
        let keys = settings.keys.max(2);
        Predicate { settings, active: (0..keys).map(|key| (key, false)).collect(), next: keys, values: 0 }
    }

    fn value(&mut self, draws: &mut Draws) -> u64 {
        self.values += 1;
        draws.below(BUCKETS) * BUCKET + self.values
    }

    fn read(&self, draws: &mut Draws) -> Micro {
        if draws.chance(POINT_PER_MILLE) {
            return Micro::Read(draws.pick(&self.active).0);
        }
        let first = draws.below(BUCKETS);
        let last = draws.between(first, BUCKETS - 1);
        Micro::Between(first * BUCKET, (last + 1) * BUCKET - 1)
    }

    /// Inserts the row of a key. If the insert was already sent, updates or deletes the row instead.
    fn write(&mut self, place: usize, draws: &mut Draws) -> Micro {
        let (key, born) = self.active[place];
        if !born {
            self.active[place].1 = true;
            return Micro::Insert(key, self.value(draws));
        }
        if draws.chance(DELETE_PER_MILLE) {
            self.active[place] = (self.next, false);
            self.next += 1;
            return Micro::Delete(key);
        }
        Micro::Change(key, self.value(draws))
    }
}

impl Workload for Predicate {
    fn name(&self) -> &'static str {
        "predicate"
    }

    fn schema(&self) -> Vec<String> {
        recreate(TABLE.name, "id BIGINT NOT NULL PRIMARY KEY, val BIGINT NOT NULL, KEY by_val (val)")
    }

    fn next(&mut self, draws: &mut Draws) -> Txn {
        let n = draws.between(1, self.settings.ops_max.max(1));
        // Never mix inserts with updates or deletes in one transaction. An update or delete aborts the transaction
        // if its row is missing, and the abort would undo the inserts too.
        let born = self.active[draws.below(self.active.len() as u64) as usize].1;
        let mut places: Vec<usize> =
            (0..self.active.len()).filter(|place| self.active[*place].1 == born).collect();
        let mut ops = Vec::new();
        for _ in 0..n {
            // A transaction writes each row only once, because no reader could see the first of two writes.
            if places.is_empty() || draws.chance(self.settings.read_per_mille) {
                ops.push(self.read(draws));
            } else {
                let place = places.remove(draws.below(places.len() as u64) as usize);
                ops.push(self.write(place, draws));
            }
        }
        let begin = begin(ops.len(), draws);
        micro::txn(TABLE, ops, false, begin, self.settings.isolation)
    }

    fn last_reads(&self) -> Vec<Txn> {
        let all = vec![Micro::Between(0, BUCKETS * BUCKET - 1)];
        vec![micro::txn(TABLE, all, false, Begin::Transaction, self.settings.isolation)]
    }
}
