//! Writes a history in Jepsen's format: one invocation or completion per line, in time order.
//!
//! A process runs one operation at a time. An operation with an unknown outcome may still be running, so its
//! process number is never used again. The client continues with a new process number: the old number plus
//! the number of clients.

use crate::Outcome;
use crate::run::{Cause, End};
use crate::txn::Txn;
use serde_json::{Map, Value, json};

/// Number of completions for each outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub ok: u64,
    pub fail: u64,
    pub info: u64,
}

impl Counts {
    pub fn all(self) -> u64 {
        self.ok + self.fail + self.info
    }
}

#[derive(Debug)]
struct Client {
    process: u64,
    /// Name (`f`) and node of the operation in progress.
    open: Option<(&'static str, String)>,
}

#[derive(Debug)]
pub struct History {
    clients: Vec<Client>,
    index: u64,
    /// Time of the last line in nanoseconds. Later lines never get an earlier time.
    time: u64,
    counts: Counts,
    last: bool,
}

impl History {
    pub fn new(clients: usize) -> History {
        let clients = (0..clients as u64).map(|process| Client { process, open: None }).collect();
        History { clients, index: 0, time: 0, counts: Counts::default(), last: false }
    }

    /// Marks all later reads as final. All faults are undone by now, so these reads must show every acknowledged write.
    pub fn last_reads(&mut self) {
        self.last = true;
    }

    /// Writes the beginning of a transaction. Panics if the client's last operation has not ended.
    pub fn invoke(&mut self, time_ns: u64, client: usize, node: &str, txn: &Txn) -> String {
        self.begin(time_ns, client, node, txn.f, &txn.value)
    }

    /// Like `invoke`, for an operation that is not a [`Txn`].
    pub fn begin(
        &mut self,
        time_ns: u64,
        client: usize,
        node: &str,
        f: &'static str,
        value: &Value,
    ) -> String {
        let line = self.line(time_ns, self.clients[client].process.into(), "invoke", f, value);
        let open = self.clients[client].open.replace((f, node.to_owned()));
        assert_eq!(open, None, "client {client} does one thing at a time");
        with_node(line, node)
    }

    /// Names the node of the client's open operation, if only its answer tells which one that was.
    pub fn answered_by(&mut self, client: usize, node: &str) {
        self.clients[client].open.iter_mut().for_each(|(_, name)| *name = node.to_owned());
    }

    /// Writes the completion of the client's operation. Panics if the client has no open operation.
    pub fn complete(&mut self, time_ns: u64, client: usize, end: &End) -> String {
        let (f, node) = self.clients[client].open.take().expect("what ends has begun");
        let process = self.clients[client].process;
        match end.outcome {
            Outcome::Yes => self.counts.ok += 1,
            Outcome::No => self.counts.fail += 1,
            Outcome::Unknown => {
                self.counts.info += 1;
                self.clients[client].process += self.clients.len() as u64;
            }
        }
        let mut line = self.line(time_ns, process.into(), end.outcome.word(), f, &end.value);
        if let Some(error) = &end.error {
            let told = match end.cause {
                Some(Cause::Refused(code)) => format!("{code}: {error}"),
                _ => error.clone(),
            };
            line.insert("error".to_owned(), told.into());
        }
        with_node(line, &node)
    }

    /// Records an action on the cluster, such as an injected fault.
    pub fn nemesis(&mut self, time_ns: u64, f: &str, value: &Value) -> String {
        let line = self.line(time_ns, "nemesis".into(), "info", f, value);
        Value::Object(line).to_string()
    }

    pub fn counts(&self) -> Counts {
        self.counts
    }

    fn line(
        &mut self,
        time_ns: u64,
        process: Value,
        kind: &str,
        f: &str,
        value: &Value,
    ) -> Map<String, Value> {
        self.time = self.time.max(time_ns);
        let line = json!({
            "index": self.index, "time": self.time, "process": process, "type": kind, "f": f, "value": value,
        });
        self.index += 1;
        match line {
            Value::Object(mut line) => {
                if self.last {
                    line.insert("final".to_owned(), true.into());
                }
                line
            }
            _ => unreachable!("it was written as an object"),
        }
    }
}

fn with_node(mut line: Map<String, Value>, node: &str) -> String {
    line.insert("node".to_owned(), node.into());
    Value::Object(line).to_string()
}
