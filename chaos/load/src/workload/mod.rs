//! All workloads, and the function that creates one by its name.

mod append;
mod bank;
mod counter;
mod fork;
mod ids;
mod objects;
mod predicate;
mod register;
mod set;
mod skew;

use crate::Service;
use crate::audit::Audit;
use crate::micro::{self, Micro, Table};
use crate::settings::Settings;
use crate::txn::{Begin, Txn};
use plait_base::Draws;

/// Number of keys in each final read.
const LAST_READ_KEYS: u64 = 32;

/// A workload: its tables, its transactions, and the final reads.
///
/// The `n`th transaction has its own random numbers (`Draws::new(seed, "load", n)`), so the sequence of transactions
/// does not depend on the speed of the store.
pub trait Workload: Send {
    fn name(&self) -> &'static str;
    fn service(&self) -> Service {
        Service::Sql
    }
    /// Statements that drop, create and fill the tables. After a failure, it is safe to rerun the whole list.
    fn schema(&self) -> Vec<String>;
    fn next(&mut self, draws: &mut Draws) -> Txn;
    /// The final reads. They run on each node after all faults are undone and all writes have ended.
    fn last_reads(&self) -> Vec<Txn>;
    /// A read of the whole state for the workload's audit. It may run at any time. `None` if there is no audit.
    fn look(&self) -> Option<Txn> {
        None
    }
    /// Returns the audit, which checks answers and reads as they arrive. `None` if the workload can be checked
    /// only through its history.
    fn audit(&self) -> Option<Box<dyn Audit>> {
        None
    }
}

pub const CACHE_NAMES: [&str; 5] =
    ["cache-register", "cache-counter", "cache-set", "cache-session", "cache-lock"];
pub const FILES_NAMES: [&str; 4] = ["files-register", "files-counter", "files-set", "files-lock"];
/// Names of the workloads over SQL.
pub const NAMES: [&str; 9] =
    ["list-append", "rw-register", "bank", "counter", "set", "ids", "write-skew", "predicate", "long-fork"];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no workload '{0}'; there are {list}", list = [&NAMES[..], &CACHE_NAMES, &FILES_NAMES].concat().join(", "))]
pub struct UnknownWorkload(pub String);

pub fn make(name: &str, settings: &Settings) -> Result<Box<dyn Workload>, UnknownWorkload> {
    let settings = settings.clone();
    Ok(match name {
        "list-append" => Box::new(append::Append::new(settings)),
        "rw-register" => Box::new(register::Register::new(settings)),
        "bank" => Box::new(bank::Bank::new(settings)),
        "counter" => Box::new(counter::Counter::new(settings)),
        "set" => Box::new(set::Set::new(settings)),
        "ids" => Box::new(ids::Ids::new(settings)),
        "write-skew" => Box::new(skew::Skew::new(settings)),
        "predicate" => Box::new(predicate::Predicate::new(settings)),
        "long-fork" => Box::new(fork::Fork::new(settings)),
        other => {
            Box::new(objects::Objects::new(other, settings).ok_or_else(|| UnknownWorkload(other.to_owned()))?)
        }
    })
}

/// Statements that drop a table and create it again.
fn recreate(table: &str, columns: &str) -> Vec<String> {
    vec![
        format!("DROP TABLE IF EXISTS {table}"),
        format!("CREATE TABLE {table} ({columns}) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4"),
    ]
}

/// Chooses randomly whether a single statement runs with autocommit. Several statements always need a transaction.
fn begin(statements: usize, draws: &mut Draws) -> Begin {
    let alone = draws.chance(500);
    if statements == 1 && alone { Begin::Autocommit } else { Begin::Transaction }
}

/// Makes transactions that together read all these keys.
fn read_all(table: Table, keys: std::ops::Range<u64>, settings: &Settings) -> Vec<Txn> {
    let from = keys.clone().step_by(LAST_READ_KEYS as usize);
    from.map(|first| {
        let ops = (first..keys.end.min(first + LAST_READ_KEYS)).map(Micro::Read).collect();
        micro::txn(table, ops, false, Begin::Transaction, settings.isolation)
    })
    .collect()
}
