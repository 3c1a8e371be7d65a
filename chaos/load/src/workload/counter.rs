//! Counter workload: clients add to a counter. A read must be at least the sum of the confirmed additions,
//! and at most the sum of all attempted additions.

use super::{Workload, begin, recreate};
use crate::Outcome;
use crate::audit::Audit;
use crate::run::End;
use crate::settings::Settings;
use crate::txn::{Begin, Do, Got, Script, Txn, number, one_cell};
use plait_base::Draws;
use serde_json::Value;

const TABLE: &str = "chaos_counters";
const ADD_MAX: u64 = 5;

pub struct Counter {
    settings: Settings,
}

impl Counter {
    pub fn new(settings: Settings) -> Counter {
        Counter { settings }
    }

    fn rows(&self) -> u64 {
        self.settings.counters.max(1)
    }

    /// Builds a transaction. If `add` is `Some((row, amount))`, the transaction adds the amount to that row.
    /// Otherwise it reads the sum of all rows.
    fn txn(&self, begin: Begin, add: Option<(u64, u64)>) -> Txn {
        let rows = self.rows();
        Txn {
            begin,
            isolation: self.settings.isolation,
            f: if add.is_some() { "add" } else { "read" },
            value: add.map_or(Value::Null, |(_, n)| n.into()),
            reads_only: add.is_none(),
            script: Box::new(One { rows, add, seen: Value::Null }),
        }
    }
}

impl Workload for Counter {
    fn name(&self) -> &'static str {
        "counter"
    }

    fn schema(&self) -> Vec<String> {
        let mut schema = recreate(TABLE, "id BIGINT NOT NULL PRIMARY KEY, c BIGINT NOT NULL");
        let rows: Vec<String> = (0..self.rows()).map(|id| format!("({id}, 0)")).collect();
        schema.push(format!("INSERT INTO {TABLE} (id, c) VALUES {}", rows.join(", ")));
        schema
    }

    fn next(&mut self, draws: &mut Draws) -> Txn {
        let reads = draws.chance(self.settings.read_per_mille);
        let add = draws.between(1, ADD_MAX);
        let begin = begin(1, draws);
        let row = draws.below(self.rows());
        self.txn(begin, (!reads).then_some((row, add)))
    }

    fn last_reads(&self) -> Vec<Txn> {
        vec![self.txn(Begin::Autocommit, None)]
    }

    fn look(&self) -> Option<Txn> {
        Some(self.txn(Begin::Autocommit, None))
    }

    fn audit(&self) -> Option<Box<dyn Audit>> {
        Some(Box::new(Sum::default()))
    }
}

struct One {
    rows: u64,
    add: Option<(u64, u64)>,
    seen: Value,
}

impl Script for One {
    fn step(&mut self, last: Option<&Got>) -> Do {
        match (last, self.add) {
            (None, Some((row, n))) => Do::Send(format!("UPDATE {TABLE} SET c = c + {n} WHERE id = {row}")),
            (None, None) if self.rows == 1 => Do::Send(format!("SELECT c FROM {TABLE} WHERE id = 0")),
            (None, None) => Do::Send(format!("SELECT SUM(c) FROM {TABLE}")),
            (Some(got), Some(_)) if got.affected == 0 => Do::Rollback("the counter is not there".to_owned()),
            (Some(got), add) => {
                self.seen = match add {
                    Some((_, n)) => n.into(),
                    None => one_cell(&got.rows).map_or_else(|odd| odd, number),
                };
                Do::Commit
            }
        }
    }

    fn value(&mut self) -> Value {
        self.seen.take()
    }
}

/// The sum of the confirmed additions, and the sum of the unanswered additions.
#[derive(Default)]
struct Sum {
    yes: i64,
    unknown: i64,
    unknown_count: u64,
}

impl Audit for Sum {
    fn note(&mut self, end: &End) {
        let Some(n) = end.value.as_i64() else { return };
        match end.outcome {
            Outcome::Yes => self.yes += n,
            Outcome::No => {}
            Outcome::Unknown => {
                self.unknown += n;
                self.unknown_count += 1;
            }
        }
    }

    fn confirmed(&self) -> i64 {
        self.yes
    }

    fn look(&self, confirmed: i64, seen: &Value) -> Result<(), String> {
        match seen.as_i64() {
            Some(seen) if seen >= confirmed => Ok(()),
            _ => Err(format!("it shows {seen}, and {confirmed} was acknowledged before the read began")),
        }
    }

    fn last(&self, seen: &Value) -> Vec<String> {
        let most = self.yes + self.unknown;
        match seen.as_i64() {
            Some(sum) if sum < self.yes => {
                vec![format!(
                    "acknowledged additions of {} are lost: the counters add up to {sum}, and {} was acknowledged",
                    self.yes - sum,
                    self.yes
                )]
            }
            Some(sum) if sum <= most => Vec::new(),
            _ => vec![format!("the counters add up to {seen}, although at most {most} was added")],
        }
    }

    fn done(&self, seen: &Value) -> Option<u64> {
        match seen.as_i64()? - self.yes {
            0 => Some(0),
            all if all == self.unknown => Some(self.unknown_count),
            _ => None,
        }
    }
}
