//! Completes a plan that a person has written: it may name nodes as `n1`, and leave out all but its faults.

use super::{BadPlan, LimitsPlan, Plan, draw};
use serde_json::{Map, Value};

/// Unless the plan says otherwise, clients go on for this long after the last fault has ended.
const CALM_MS: u64 = 5000;
/// The fields of a fault that hold a node.
const NODES: [&str; 6] = ["node", "other", "a", "b", "from", "to"];

pub(super) fn complete(text: &str) -> Result<Plan, BadPlan> {
    let bad = |error: serde_json::Error| BadPlan::Json(error.to_string());
    let mut given: Map<String, Value> = serde_json::from_str(text).map_err(bad)?;
    given.values_mut().for_each(integers);
    let Some(Value::Array(faults)) = given.get_mut("faults") else {
        return Err(BadPlan::Json("missing field `faults`, which is a list".to_owned()));
    };
    let fields = faults.iter_mut().filter_map(Value::as_object_mut).flatten();
    fields.filter(|(name, _)| NODES.contains(&name.as_str())).for_each(|(_, node)| number(node));
    super::names::translate(faults)?;
    let mut end_ms = 0;
    for (id, fault) in faults.iter_mut().enumerate() {
        if let Value::Object(fields) = fault {
            fields.entry("id").or_insert(id.into());
        }
        let read: super::Fault = serde_json::from_value(fault.clone())
            .map_err(|why| BadPlan::Json(format!("fault {id}: {why}")))?;
        end_ms = end_ms.max(read.until_ms);
    }
    given.get_mut("index_reads").and_then(Value::as_array_mut).into_iter().flatten().for_each(number);
    let drawn =
        draw(given.get("seed").and_then(Value::as_u64).unwrap_or(1), "calm").expect("the profile exists");
    let span_ms = end_ms.saturating_add(CALM_MS);
    let usual = Plan {
        profile: "written".to_owned(),
        span_ms,
        limits: LimitsPlan::plain(),
        index_reads: Vec::new(),
        upgrades_ms: Vec::new(),
        step_us: super::step_us(),
        proof_per_mille: 1000,
        ..drawn
    };
    let mut plan = Value::Object(given);
    fill(&mut plan, &serde_json::to_value(usual).expect("a plan has no value that JSON lacks"));
    let like = serde_json::json!({ "clients": 3, "keys": 4, "pause_us": 100_000, "think_us": 1000,
        "script_per_mille": 500, "read_per_mille": 300, "roam_per_mille": 300 });
    if let Some(loads) = plan["loads"].as_array_mut() {
        // The audit creates the ledger, which every run writes to.
        if !loads.iter().any(|load| load["kind"] == "audit") {
            loads.push(serde_json::json!({ "kind": "audit", "clients": 1 }));
        }
        loads.iter_mut().for_each(|load| fill(load, &like));
    }
    serde_json::from_value(plan).map_err(bad)
}

/// Replaces numbers such as `3.0` by integers.
fn integers(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(integers),
        Value::Object(fields) => fields.values_mut().for_each(integers),
        Value::Number(number) if number.is_f64() => {
            if let Some(whole) = number.to_string().strip_suffix(".0").and_then(|digits| digits.parse().ok())
            {
                *number = whole;
            }
        }
        _ => {}
    }
}

/// Replaces a node's name by its number.
fn number(node: &mut Value) {
    if let Some(number) = node.as_str().and_then(|name| name.trim_start_matches('n').parse::<u8>().ok()) {
        *node = number.into();
    }
}

/// Adds the fields that an object lacks, also in the objects that it contains.
fn fill(given: &mut Value, usual: &Value) {
    if let (Value::Object(given), Value::Object(usual)) = (given, usual) {
        for (name, usual) in usual {
            fill(given.entry(name).or_insert_with(|| usual.clone()), usual);
        }
    }
}
