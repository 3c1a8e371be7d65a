//! The operations of a history, and the anomalies among them, as a report's data has them.

use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Converts nanoseconds to milliseconds with three decimals.
pub fn ms(ns: u64) -> f64 {
    (ns as f64 / 1e3).round() / 1e3
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Pairs each invocation in a history with its completion. Operations are numbered in the same way as in the
/// judge.
pub fn operations_of(history: &str, workload: &str, base: u64) -> Vec<Value> {
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut operations: Vec<Value> = Vec::new();
    // After an unknown outcome, a client goes on under a new process number. `retired` has the clients that will.
    let (mut clients, mut retired) = (BTreeMap::new(), BTreeMap::new());
    let lines = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    for line in lines {
        let Some(process) = line["process"].as_u64() else { continue };
        let (index, at_ms) =
            (base + line["index"].as_u64().unwrap_or(0), ms(line["time"].as_u64().unwrap_or(0)));
        if line["type"] == "invoke" {
            open.insert(process, operations.len());
            let client: u64 = *clients.entry(process).or_insert_with(|| successor(&mut retired, process));
            operations.push(json!({
                "id": index, "workload": workload, "process": process, "client": client, "node": line["node"],
                "f": line["f"], "asked": text(&line["value"]), "got": "", "outcome": "info", "error": null,
                "from_ms": at_ms, "to_ms": null,
            }));
        } else if let Some(at) = open.remove(&process) {
            let op = &mut operations[at];
            op["id"] = index.into();
            op["outcome"] = line["type"].clone();
            if line["node"].is_string() {
                op["node"] = line["node"].clone();
            }
            op["got"] = if line["type"] == "ok" { text(&line["value"]).into() } else { "".into() };
            op["error"] = line["error"].clone();
            // An operation with an unknown outcome has no known end.
            if line["type"] != "info" {
                op["to_ms"] = at_ms.into();
            } else {
                retired.insert(process, clients[&process]);
            }
        }
    }
    operations
}

/// The client that a new process continues, or its own number. Jepsen adds the number of clients to a process, so the
/// new number is above the old one.
fn successor(retired: &mut BTreeMap<u64, u64>, process: u64) -> u64 {
    let before = retired.keys().next().copied().filter(|old| *old < process);
    before.and_then(|old| retired.remove(&old)).unwrap_or(process)
}

/// Returns the anomalies that the judge found, with their operations renumbered for the report.
pub fn anomalies_of(judged: &Value, workload: &str, base: u64) -> Vec<Value> {
    let mut anomalies = judged["anomalies"].as_array().cloned().unwrap_or_default();
    for anomaly in &mut anomalies {
        anomaly["workload"] = workload.into();
        for op in anomaly["operations"].as_array_mut().into_iter().flatten() {
            op["id"] = (base + op["index"].as_u64().unwrap_or(0)).into();
        }
    }
    anomalies
}
