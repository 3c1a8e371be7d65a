//! Writes the history during the run. One lock and one clock keep its lines sorted by time.

use crate::outage::{Outage, Outages};
use plait_load::{Counts, End, History, Outcome, Txn};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::{Mutex, MutexGuard};
use std::time::Instant;

pub struct Record {
    began: Instant,
    inner: Mutex<Inner>,
}

struct Inner {
    history: History,
    file: BufWriter<File>,
    /// The first error that occurred while writing a line. If set, the history is incomplete and can't be judged.
    broken: Option<String>,
    outages: Outages,
    errors: BTreeMap<String, u64>,
    nodes: Vec<Counts>,
}

/// All records of a run, for its report.
pub struct Recorded {
    /// Counts of all operations in the history, including the final reads.
    pub counts: Counts,
    /// Number of unconfirmed transactions, by reason. A reason is printed after its count, as in "3 lost a race
    /// for a row".
    pub errors: BTreeMap<String, u64>,
    pub nodes: Vec<Counts>,
    pub outages: Vec<Outage>,
}

impl Record {
    /// Creates the history's file. `clients` includes the clients of the final reads.
    pub fn create(path: &Path, clients: usize, nodes: usize) -> std::io::Result<Record> {
        let inner = Inner {
            history: History::new(clients),
            file: BufWriter::new(File::create(path)?),
            broken: None,
            outages: Outages::new(nodes, 0),
            errors: BTreeMap::new(),
            nodes: vec![Counts::default(); nodes],
        };
        Ok(Record { began: Instant::now(), inner: Mutex::new(inner) })
    }

    fn now(&self) -> (MutexGuard<'_, Inner>, u64) {
        let inner = self.inner.lock().expect("nobody panics while it writes");
        // The time is read while the lock is held.
        let now = self.began.elapsed().as_nanos() as u64;
        (inner, now)
    }

    /// Marks all later reads as final. All faults are undone by now, so these reads must show every confirmed
    /// write.
    pub fn last_reads(&self) {
        self.now().0.history.last_reads();
    }

    pub fn invoke(&self, client: usize, node: &str, txn: &Txn) {
        let (mut inner, now) = self.now();
        let line = inner.history.invoke(now, client, node, txn);
        inner.write(&line);
    }

    /// Records the end of a transaction. `node` is the node's index.
    pub fn complete(&self, client: usize, node: usize, end: &End) {
        let (mut inner, now) = self.now();
        let line = inner.history.complete(now, client, end);
        inner.write(&line);
        let counts = &mut inner.nodes[node];
        match end.outcome {
            Outcome::Yes => {
                counts.ok += 1;
                inner.outages.success(node, now);
            }
            Outcome::No => counts.fail += 1,
            Outcome::Unknown => counts.info += 1,
        }
        if end.cause.is_some() {
            *inner.errors.entry(end.reason()).or_default() += 1;
        }
    }

    /// Counts a transaction that was not sent.
    pub fn late(&self, why: &str) {
        let (mut inner, _) = self.now();
        *inner.errors.entry(format!("were not sent: {why}")).or_default() += 1;
    }

    pub fn fault_begins(&self, id: u32, f: &str, on: &str) -> u64 {
        let (mut inner, now) = self.now();
        let line = inner.history.nemesis(now, f, &Value::from(on));
        inner.write(&line);
        inner.outages.fault_begins(id, now);
        now / 1_000_000
    }

    pub fn fault_ends(&self, id: u32, f: &str, on: &str) -> u64 {
        let (mut inner, now) = self.now();
        let line = inner.history.nemesis(now, f, &Value::from(on));
        inner.write(&line);
        inner.outages.fault_ends(id, now);
        now / 1_000_000
    }

    /// Records an event that is not a fault, such as the repair of all nodes.
    pub fn note(&self, f: &str, on: &str) {
        let (mut inner, now) = self.now();
        let line = inner.history.nemesis(now, f, &Value::from(on));
        inner.write(&line);
    }

    /// Ends the measurement of outages, before the final reads.
    pub fn outages(&self) -> Vec<Outage> {
        let (mut inner, now) = self.now();
        let nodes = inner.nodes.len();
        std::mem::replace(&mut inner.outages, Outages::new(nodes, now)).finish(now)
    }

    /// Closes the file. Returns an error if the history is incomplete.
    pub fn finish(&self, outages: Vec<Outage>) -> Result<Recorded, String> {
        let (mut inner, _) = self.now();
        if let Err(why) = inner.file.flush() {
            inner.broken.get_or_insert(why.to_string());
        }
        match inner.broken.take() {
            Some(why) => Err(why),
            None => Ok(Recorded {
                counts: inner.history.counts(),
                errors: std::mem::take(&mut inner.errors),
                nodes: inner.nodes.clone(),
                outages,
            }),
        }
    }
}

impl Inner {
    fn write(&mut self, line: &str) {
        if let Err(why) = writeln!(self.file, "{line}") {
            self.broken.get_or_insert(why.to_string());
        }
    }
}
