//! A verdict: valid, invalid with a witness, or unknown with the reason.

use crate::history::Tally;
use crate::model::{self, Model};
use serde_json::{Value as Json, json};

pub const SCHEMA: &str = "plait.check/1";

/// One edge of a witness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edge {
    /// Positions in [`Anomaly::operations`].
    pub from: usize,
    pub to: usize,
    /// `ww`, `wr`, `rw`, `process`, `realtime`.
    pub rel: &'static str,
    /// A sentence that explains the edge.
    pub why: String,
}

/// An operation of a witness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// Name of the operation in the explanations, such as `T1`.
    pub name: String,
    /// `index` is the operation's index in the history, and `line` is its line number in the file.
    pub index: i64,
    pub line: usize,
    pub process: i64,
    pub node: Option<String>,
    /// `ok`, `fail` or `info`.
    pub outcome: &'static str,
    pub value: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Anomaly {
    pub name: &'static str,
    /// The explanation: a single sentence, or one sentence per edge of the cycle.
    pub why: String,
    pub operations: Vec<Operation>,
    /// Edges of the cycle. Empty if the anomaly is not a cycle.
    pub cycle: Vec<Edge>,
}

impl Anomaly {
    fn json(&self) -> Json {
        let operations: Vec<Json> = self
            .operations
            .iter()
            .map(|op| {
                json!({ "name": op.name, "index": op.index, "line": op.line, "process": op.process, "node": op.node,
                    "outcome": op.outcome, "value": op.value })
            })
            .collect();
        let name = |at: usize| self.operations.get(at).map_or("", |op| op.name.as_str());
        let cycle: Vec<Json> = self
            .cycle
            .iter()
            .map(|e| json!({ "from": name(e.from), "to": name(e.to), "rel": e.rel, "why": e.why }))
            .collect();
        json!({ "type": self.name, "models_broken": model::broken_by(&[self.name]), "cycle": cycle, "why": self.why,
            "operations": operations })
    }
}

/// Maximum number of anomalies of one kind that are described.
const TOLD_MAX: usize = 8;

/// Collects anomalies. All are counted, and the first few of each kind are described.
#[derive(Debug, Default)]
pub struct Told {
    pub anomalies: Vec<Anomaly>,
    pub counts: Vec<(&'static str, usize)>,
}

impl Told {
    /// Counts an anomaly. Returns true if the caller should also describe it.
    pub fn count(&mut self, name: &'static str) -> bool {
        match self.counts.iter_mut().find(|(n, _)| *n == name) {
            Some((_, n)) => {
                *n += 1;
                *n <= TOLD_MAX
            }
            None => {
                self.counts.push((name, 1));
                true
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Valid {
    Yes,
    No,
    Unknown,
}

#[derive(Debug, Clone)]
pub struct Verdict {
    pub workload: &'static str,
    pub model: Model,
    pub valid: Valid,
    /// Explains why the verdict is *unknown*.
    pub why: Option<String>,
    /// Anomalies that the model forbids, the worst first.
    pub anomalies: Vec<Anomaly>,
    /// Anomalies that the model allows.
    pub allowed: Vec<Anomaly>,
    /// Total number of anomalies of each kind, if not all of them are described.
    pub counts: Vec<(&'static str, usize)>,
    pub tally: Tally,
    /// Notes on the judge's assumptions and on unusable parts of the history.
    pub notes: Vec<String>,
}

impl Verdict {
    /// Builds a verdict from the anomalies found. The verdict is *invalid* if the model forbids any of them.
    pub fn of(workload: &'static str, model: Model, tally: Tally, found: Vec<Anomaly>) -> Verdict {
        let (anomalies, allowed): (Vec<Anomaly>, Vec<Anomaly>) =
            found.into_iter().partition(|a| model.forbids(a.name));
        let valid = if anomalies.is_empty() { Valid::Yes } else { Valid::No };
        Verdict {
            workload,
            model,
            valid,
            why: None,
            anomalies,
            allowed,
            counts: Vec::new(),
            tally,
            notes: Vec::new(),
        }
    }

    pub fn unknown(workload: &'static str, model: Model, tally: Tally, why: impl Into<String>) -> Verdict {
        let mut verdict = Verdict::of(workload, model, tally, Vec::new());
        verdict.valid = Valid::Unknown;
        verdict.why = Some(why.into());
        verdict
    }

    pub fn exit_code(&self) -> u8 {
        match self.valid {
            Valid::Yes => 0,
            Valid::No => 1,
            Valid::Unknown => 3,
        }
    }

    /// Names of the anomalies that the model forbids, each once.
    pub fn types(&self) -> Vec<&'static str> {
        let mut names: Vec<&'static str> = Vec::new();
        for anomaly in &self.anomalies {
            if !names.contains(&anomaly.name) {
                names.push(anomaly.name);
            }
        }
        names
    }

    pub fn json(&self) -> Json {
        let all: Vec<&str> = self.anomalies.iter().chain(&self.allowed).map(|a| a.name).collect();
        let (not, also_not) = model::boundary(&all);
        let valid = match self.valid {
            Valid::Yes => Json::Bool(true),
            Valid::No => Json::Bool(false),
            Valid::Unknown => "unknown".into(),
        };
        let list = |of: &[Anomaly]| of.iter().map(Anomaly::json).collect::<Vec<_>>();
        let Tally { ok, fail, info } = self.tally;
        let mut out = json!({
            "schema": SCHEMA, "workload": self.workload, "model": self.model.name(), "valid": valid,
            "anomaly_types": self.types(), "anomalies": list(&self.anomalies), "not": not, "also_not": also_not,
            "allowed": list(&self.allowed),
            "counts": { "operations": ok + fail + info, "ok": ok, "fail": fail, "info": info },
        });
        if let Some(why) = &self.why {
            out["why"] = why.as_str().into();
        }
        if !self.counts.is_empty() {
            out["seen"] = self.counts.iter().map(|(n, k)| ((*n).to_owned(), json!(k))).collect();
        }
        if !self.notes.is_empty() {
            out["notes"] = json!(self.notes);
        }
        out
    }
}
