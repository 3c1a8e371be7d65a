//! One workload of `plait_load` with its history, which `plait_check` checks at the end.

use crate::run::NODES;
use plait_base::Draws;
use plait_check::{Ask, Format, Model, Valid};
use plait_load::{Audit, CACHE_NAMES, FILES_NAMES, NAMES};
use plait_load::{End, History, Isolation, Outcome, Service, Settings, Txn, Workload};

/// Number of clients of each workload.
pub const CLIENTS: usize = 4;

pub struct Load {
    pub workload: Box<dyn Workload>,
    pub history: History,
    /// Number of acknowledged operations that only read.
    pub reads: u64,
    isolation: Isolation,
    audit: Option<Box<dyn Audit>>,
    lines: Vec<String>,
    violations: Vec<String>,
}

fn now_ns() -> u64 {
    turmoil::sim_elapsed().expect("clients run in the simulation").as_nanos() as u64
}

impl Load {
    /// Chooses one workload for each service. Consecutive seeds take the workloads in turn.
    pub fn of_each_service(seed: u64) -> [Load; 3] {
        let mut draws = Draws::new(seed, "settings", 0);

        [&NAMES[..], &CACHE_NAMES, &FILES_NAMES].map(|names| {
            let name = names[seed as usize % names.len()];
            let isolation = *draws.pick(&Isolation::ALL);
            let settings = Settings { isolation, keys: draws.between(2, 6), ..Settings::default() };
            let workload = plait_load::make(name, &settings).expect("the name is from its lists");

            Load {
                audit: workload.audit(),
                workload,
                history: History::new(CLIENTS),
                reads: 0,
                isolation,
                lines: Vec::new(),
                violations: Vec::new(),
            }
        })
    }

    pub fn invoke(&mut self, client: usize, node: usize, txn: &Txn) {
        self.lines.push(self.history.invoke(now_ns(), client, NODES[node], txn));
    }

    pub fn complete(&mut self, client: usize, reads_only: bool, end: &End) {
        self.lines.push(self.history.complete(now_ns(), client, end));

        if reads_only {
            self.reads += u64::from(end.outcome == Outcome::Yes);
        } else if let Some(audit) = &mut self.audit {
            audit.note(end);
        }
    }

    /// Compares a node's final read with the outcomes of all writes, if the workload has an audit.
    pub fn audit_final_read(&mut self, node: usize, end: &End) {
        let Some(audit) = &self.audit else { return };
        for why in audit.last(&end.value) {
            self.violations.push(format!("{} on {}: {why}", self.workload.name(), NODES[node]));
        }
    }

    /// The consistency model that Plait guarantees for this workload.
    fn model(&self) -> Model {
        let name = match (self.workload.service(), self.isolation) {
            (Service::Cache | Service::Files, _) => "linearizable",
            (Service::Sql, Isolation::ReadCommitted) => "strong-read-committed",
            (Service::Sql, Isolation::RepeatableRead) => "strong-snapshot-isolation",
            (Service::Sql, Isolation::Serializable) => "strict-serializable",
        };
        Model::parse(name).expect("a model's name")
    }

    /// Returns the violations. An error says why the history allows no verdict.
    pub fn check(&self) -> Result<Vec<String>, String> {
        let name = self.workload.name();
        let workload = plait_check::Workload::parse(name).expect("each workload has a checker");
        let ask =
            Ask { workload, model: self.model(), format: Some(Format::Json), total: None, exact: false };
        let verdict = plait_check::check(self.lines.join("\n").as_bytes(), &ask);
        let verdict = verdict.map_err(|bad| format!("{name}: {bad}"))?;

        let mut violations = self.violations.clone();
        violations.extend(verdict.anomalies.iter().map(|it| format!("{name}/{}: {}", it.name, it.why)));
        if violations.is_empty() && verdict.valid != Valid::Yes {
            return Err(format!("{name}: {}", verdict.why.unwrap_or_default()));
        }
        Ok(violations)
    }
}
