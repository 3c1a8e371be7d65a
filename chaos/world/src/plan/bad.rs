//! Refuses a plan whose values have the right types, but can't be run.
//!
//! Each refusal says where the field is, what it holds, and which values it can have.

use super::fields::{self, NODE};
use super::{Fault, FaultKind, LoadPlan, OpPlan, Plan, SCHEMA};
use plait_base::Slot;
use plait_base::rare::{Impact, Site};
use serde_json::json;

/// Maximum length of a run, so that a typing error in a plan does not cost an hour.
const SPAN_MS_MAX: u64 = 600_000;
const CLIENTS_MAX: u32 = 256;
/// Maximum transaction number. The ledger allocates an entry for every number up to the highest number used.
const OPS_MAX: u64 = 1_000_000;

/// Why a plan file cannot be run.
#[derive(Debug)]
pub struct BadPlan(pub(super) String);

impl BadPlan {
    /// A flaw in one entry of a list. `at` counts from 0, and the message from 1.
    pub fn in_entry(list: &str, at: usize, why: &str) -> BadPlan {
        BadPlan(format!("entry {} of `{list}`: {why}", at + 1))
    }
}

impl std::error::Error for BadPlan {}

impl std::fmt::Display for BadPlan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

fn wrong<T>(name: &str, value: impl Into<serde_json::Value>, allowed: &str) -> Result<T, String> {
    Err(fields::wrong(name, &value.into(), allowed))
}

fn check_node(name: &str, node: u8, is_single: bool) -> Result<(), String> {
    if Slot::new(node).is_none() {
        return wrong(name, node, NODE);
    }
    if is_single && node != 1 {
        return wrong(name, node, "1, because the cluster of a `single` plan has only n1");
    }
    Ok(())
}

impl Fault {
    pub(super) fn check(&self, is_single: bool) -> Result<(), String> {
        let written = json!(self.kind);
        let names = fields::NODES.into_iter().filter(|name| !written[name].is_null());
        let nodes: Vec<(&str, u8)> = names.zip(self.kind.slots()).collect();

        for (name, node) in &nodes {
            check_node(name, *node, is_single)?;
        }
        if let [(first, one), (second, other)] = nodes[..]
            && one == other
        {
            return wrong(second, other, &format!("another node than `{first}`"));
        }

        if self.until_ms < self.at_ms {
            return wrong("until_ms", self.until_ms, &format!("at least `at_ms`, which is {}", self.at_ms));
        }
        if let FaultKind::Throttle { bytes_per_s: 0, .. } = self.kind {
            return wrong("bytes_per_s", 0, "at least 1; for a link that carries nothing, use `cut`");
        }
        Ok(())
    }
}

impl LoadPlan {
    fn check(&self) -> Result<(), String> {
        let kinds = crate::workload::names();
        if !kinds.contains(&self.kind.as_str()) {
            return wrong("kind", self.kind.as_str(), &format!("one of {}", kinds.join(", ")));
        }
        if self.clients > CLIENTS_MAX {
            return wrong("clients", self.clients, &format!("at most {CLIENTS_MAX}"));
        }
        Ok(())
    }
}

fn check_forced(name: &str, per_mille: u64) -> Result<(), String> {
    let sites = Site::ALL.iter().filter(|site| site.impact() != Impact::Unforced);
    let names: Vec<&str> = sites.map(|site| site.name()).collect();
    if !names.contains(&name) && !plait_base::rare::RETIRED.contains(&name) {
        return Err(format!("there is no path `{name}`; a path must be one of {}", names.join(", ")));
    }
    if per_mille > 1000 {
        return wrong(name, per_mille, "at most 1000");
    }
    Ok(())
}

impl OpPlan {
    fn check(&self, plan: &Plan) -> Result<(), String> {
        let Some(load) = plan.loads.iter().find(|load| load.kind == self.load) else {
            let kinds: Vec<&str> = plan.loads.iter().map(|load| load.kind.as_str()).collect();
            return wrong("load", self.load.as_str(), &format!("a kind in `loads`: {}", kinds.join(", ")));
        };
        if self.client >= load.clients {
            let allowed = format!("less than the `clients` of its load, which is {}", load.clients);
            return wrong("client", self.client, &allowed);
        }
        if self.op > OPS_MAX {
            return wrong("op", self.op, &format!("at most {OPS_MAX}"));
        }
        check_node("node", self.node, plan.single)
    }
}

impl Plan {
    pub fn check(&self) -> Result<(), BadPlan> {
        if self.schema != SCHEMA {
            return wrong("schema", self.schema.as_str(), &format!("\"{SCHEMA}\"")).map_err(BadPlan);
        }
        if self.span_ms > SPAN_MS_MAX {
            let allowed =
                format!("at most {SPAN_MS_MAX} (by default, it is 5 s more than the last `until_ms`)");
            return wrong("span_ms", self.span_ms, &allowed).map_err(BadPlan);
        }

        for (name, per_mille) in &self.limits.forced {
            check_forced(name, *per_mille).map_err(|why| BadPlan(format!("`forced`: {why}")))?;
        }
        for (at, fault) in self.faults.iter().enumerate() {
            fault.check(self.single).map_err(|why| BadPlan::in_entry("faults", at, &why))?;
            if matches!(fault.kind, FaultKind::LowMemory { .. }) && self.limits.budget_bytes.is_none() {
                let why = "`low_memory` needs a budget; add `budget_bytes` to `limits`";
                return Err(BadPlan::in_entry("faults", at, why));
            }
        }
        let writers = self.loads.iter().filter(|load| load.kind != "audit").count();
        for (at, load) in self.loads.iter().enumerate() {
            load.check().map_err(|why| BadPlan::in_entry("loads", at, &why))?;
            if writers > 1 && crate::model::NAMES.contains(&load.kind.as_str()) {
                let why = format!("`{}` must know each write; remove the other loads", load.kind);
                return Err(BadPlan::in_entry("loads", at, &why));
            }
        }
        for (at, op) in self.ops.iter().flatten().enumerate() {
            op.check(self).map_err(|why| BadPlan::in_entry("ops", at, &why))?;
        }
        Ok(())
    }
}
