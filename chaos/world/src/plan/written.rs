//! Completes a plan that a person has written: it may name nodes as `n1`, and leave out all but its faults.

use super::fields::{self, number};
use super::{BadPlan, ClockPlan, DiskPlan, Fault, LimitsPlan, LoadPlan, NetPlan, OpPlan, Plan, draw, names};
use plait_base::retired::SQL_REPLAY;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Unless the plan says otherwise, clients go on for this long after the last fault has ended.
const CALM_MS: u64 = 5000;
const UNTIL: &str = "a time in milliseconds, unless a later `start`, `resume` or `heal` ends this fault";

pub(super) fn complete(text: &str) -> Result<Plan, BadPlan> {
    let mut given: Value =
        serde_json::from_str(text).map_err(|why| BadPlan(format!("this is not JSON: {why}")))?;
    if !given.is_object() {
        return Err(BadPlan(r#"a plan must be an object, as in { "faults": [] }"#.to_owned()));
    }
    integers(&mut given);

    let is_single = given["single"] == true;
    let end_ms = complete_faults(&mut given["faults"], is_single)?;
    given.get_mut("ops").into_iter().for_each(fields::number_nodes);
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
    let mut plan = given;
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

    check_part::<NetPlan>(&plan, "net")?;
    check_part::<DiskPlan>(&plan, "disk")?;
    check_part::<LimitsPlan>(&plan, "limits")?;
    check_list::<ClockPlan>(&plan, "clocks")?;
    check_list::<LoadPlan>(&plan, "loads")?;
    check_list::<OpPlan>(&plan, "ops")?;
    fields::read(&plan).map_err(BadPlan)
}

/// Gives each fault the simulator's name, its end and an id. Returns the time at which the last one ends.
fn complete_faults(list: &mut Value, is_single: bool) -> Result<u64, BadPlan> {
    fields::number_nodes(list);
    let Value::Array(entries) = list else {
        return Err(BadPlan(fields::wrong("faults", list, "a list in [ ]")));
    };

    let mut end_ms = 0;
    for (id, (at, mut fault)) in names::translate(std::mem::take(entries))?.into_iter().enumerate() {
        let bad = |why: String| BadPlan::in_entry("faults", at, &why);
        if fault["until_ms"].is_null() {
            return Err(bad(fields::wrong("until_ms", &Value::Null, UNTIL)));
        }
        if fault.get("id").is_none() {
            fault["id"] = id.into();
        }

        let read: Fault = fields::read(&fault).map_err(bad)?;
        read.check(is_single).map_err(bad)?;
        end_ms = end_ms.max(read.until_ms);
        entries.push(fault);
    }
    Ok(end_ms)
}

impl Plan {
    /// One sentence for each field that a fault of this plan has, and that its kind does not know. A retired setting gets one too.
    pub fn warnings(text: &str) -> Vec<String> {
        let mut given: Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).unwrap_or_default();
        integers(&mut given);

        let mut warnings = Vec::from_iter(names_replay(&given["limits"]).then(|| SQL_REPLAY.note()));
        let Some(list) = given.get_mut("faults") else { return warnings };
        fields::number_nodes(list);

        for (at, fault) in names::translate(list.as_array().cloned().unwrap_or_default()).unwrap_or_default()
        {
            for name in fields::ignored::<super::FaultKind>(&fault) {
                if !["id", "at_ms", "until_ms"].contains(&name.as_str()) {
                    let why = format!("this kind has no field `{name}`, so it is ignored");
                    warnings.push(BadPlan::in_entry("faults", at, &why).0);
                }
            }
        }
        warnings
    }
}

/// Returns whether these limits turn `sql.replay` on, or force one of its rare paths.
fn names_replay(limits: &Value) -> bool {
    let mut paths = limits["forced"].as_object().into_iter().flat_map(|forced| forced.keys());
    limits["replay"] == true || paths.any(|name| name.starts_with("Replay"))
}

fn check_part<T: DeserializeOwned>(plan: &Value, name: &str) -> Result<(), BadPlan> {
    fields::read::<T>(&plan[name]).map(drop).map_err(|why| BadPlan(format!("`{name}`: {why}")))
}

fn check_list<T: DeserializeOwned>(plan: &Value, name: &str) -> Result<(), BadPlan> {
    for (at, entry) in plan[name].as_array().into_iter().flatten().enumerate() {
        fields::read::<T>(entry).map_err(|why| BadPlan::in_entry(name, at, &why))?;
    }
    Ok(())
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

/// Adds the fields that an object lacks, also in the objects that it contains.
fn fill(given: &mut Value, usual: &Value) {
    if let (Value::Object(given), Value::Object(usual)) = (given, usual) {
        for (name, usual) in usual {
            fill(given.entry(name).or_insert_with(|| usual.clone()), usual);
        }
    }
}
