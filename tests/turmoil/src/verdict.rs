//! The result of a run, as JSON and as an exit code.

use crate::load::Load;
use serde_json::{Value, json};

#[derive(Default)]
pub struct Verdict {
    pub seed: u64,
    pub hash: String,
    pub steps: u64,
    pub bytes: u64,
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
    pub reads: u64,
    pub workloads: Vec<&'static str>,
    pub faults: Vec<String>,
    pub simulated_ms: u64,
    pub violations: Vec<String>,
    /// The reasons why histories could not be checked.
    pub undecided: Vec<String>,
}

impl Verdict {
    /// Checks a workload's history, and adds the result.
    pub fn add(&mut self, load: &Load) {
        let counts = load.history.counts();
        self.yes += counts.ok - load.reads;
        self.no += counts.fail;
        self.unknown += counts.info;
        self.reads += load.reads;
        self.workloads.push(load.workload.name());

        match load.check() {
            Ok(violations) => self.violations.extend(violations),
            Err(why) => self.undecided.push(why),
        }
    }

    fn word(&self) -> &'static str {
        if !self.violations.is_empty() {
            "invalid"
        } else if !self.undecided.is_empty() {
            "unknown"
        } else {
            "valid"
        }
    }

    pub fn exit_code(&self) -> i32 {
        match self.word() {
            "valid" => 0,
            "invalid" => 1,
            _ => 3,
        }
    }

    pub fn json(&self) -> Value {
        json!({
            "schema": "plait.tier-b/1", "seed": self.seed, "verdict": self.word(), "hash": self.hash,
            "steps": self.steps, "bytes": self.bytes, "yes": self.yes, "no": self.no, "unknown": self.unknown,
            "reads": self.reads, "faults": self.faults, "simulated_ms": self.simulated_ms,
            "violations": self.violations, "workloads": self.workloads, "undecided": self.undecided,
        })
    }
}
