//! The transactions of `plait probe`, which all work on one counter.

use crate::orders::{numbers, request, txn};
use crate::{Begin, Do, Draws, Service, Txn, Workload};
use serde_json::Value;

const TABLE: &str = "plait_probe";
/// The counter's key in the cache.
pub const KEY: &str = "plait:probe";

/// One counter, in a table or in the cache.
pub struct Counter(pub Service);

impl Counter {
    fn text(&self, sql: String, cache: &str) -> String {
        if self.0 == Service::Sql { sql } else { format!("{cache} {KEY}") }
    }
}

impl Workload for Counter {
    fn name(&self) -> &'static str {
        "counter"
    }

    fn schema(&self) -> Vec<String> {
        let table = [
            format!("DROP TABLE IF EXISTS {TABLE}"),
            format!("CREATE TABLE {TABLE} (id INT PRIMARY KEY, n INT NOT NULL)"),
            format!("INSERT INTO {TABLE} VALUES (1, 0)"),
        ];
        if self.0 == Service::Sql { table.into() } else { vec![format!("SET {KEY} 0")] }
    }

    fn next(&mut self, _: &mut Draws) -> Txn {
        let text = self.text(format!("UPDATE {TABLE} SET n = n + 1 WHERE id = 1"), "INCR");
        request(self.0, "add", text, 1.into(), |_| Value::Null)
    }

    fn last_reads(&self) -> Vec<Txn> {
        let text = self.text(format!("SELECT n FROM {TABLE} WHERE id = 1"), "GET");
        vec![request(self.0, "read", text, Value::Null, |got| numbers(got).next().into())]
    }
}

/// Reads the counter, and writes it back plus one.
pub fn sale() -> Txn {
    txn(Begin::Transaction, "add", 1.into(), |last, _| match last.map(|got| numbers(got).next()) {
        None => Do::Send(format!("SELECT n FROM {TABLE} WHERE id = 1")),
        Some(Some(n)) => Do::Send(format!("UPDATE {TABLE} SET n = {} WHERE id = 1", n + 1)),
        Some(None) => Do::Commit,
    })
}

/// Sets the counter.
pub fn write(n: u64) -> Txn {
    request(Service::Sql, "write", format!("UPDATE {TABLE} SET n = {n} WHERE id = 1"), n.into(), |_| {
        Value::Null
    })
}
