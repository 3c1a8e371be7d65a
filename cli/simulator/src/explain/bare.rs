//! Collects the report data for a history from any program, in any notation that `plait chaos check` reads.

use super::{SCHEMA, anomalies_of, operations_of, verdict_of};
use crate::check;
use crate::cli::Usage;
use plait_check::{Ask, Bad, Workload};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;

/// True if a file's text has operations, and so is no plan.
pub fn is_history(bytes: &[u8]) -> bool {
    let mut has_operation = false;
    // The error only ends the reading after the first value.
    let _ = plait_check::read::each(bytes, None, &mut |line, value| {
        has_operation = value.get("type").is_some();
        Err(Bad::new(line, ""))
    });
    has_operation
}

/// Names the workload by the functions and values of its operations.
fn guess(lines: &[Value]) -> Option<&'static str> {
    let has = |f: &str| lines.iter().any(|line| line["f"] == f);
    let has_step = |name: &str| {
        lines
            .iter()
            .any(|line| line["value"].as_array().is_some_and(|steps| steps.iter().any(|s| s[0] == name)))
    };
    let reads_lists = lines.iter().any(|line| line["f"] == "read" && line["value"].is_array());
    let signs = [
        (has_step("append"), "list-append"),
        (has_step("rp"), "predicate"),
        (has("transfer"), "bank"),
        (has("generate"), "ids"),
        (has("add") && reads_lists, "set"),
        (has("add"), "counter"),
        (has_step("w") || has("write") || has("cas"), "register"),
    ];
    signs.into_iter().find(|(is, _)| *is).map(|(_, name)| name)
}

/// Judges and draws a history. Without `workload`, that is taken from the verdict beside the file, or guessed.
pub fn of_history(
    file: &Path,
    bytes: &[u8],
    workload: Option<&str>,
    model: Option<&str>,
) -> Result<Value, Usage> {
    let unread = |bad: Bad| Usage(format!("{}: {bad}. Nothing was drawn.", file.display()));
    let mut lines = Vec::new();
    let mut take = |_, value: plait_check::value::Value| {
        let (mut line, process) = (value.json(), value.get("process").and_then(|process| process.int_key()));
        if let Some(fields) = line.as_object_mut() {
            fields.extend(process.map(|process| ("process".to_owned(), process.into())));
            lines.push(line);
        }
        Ok(())
    };
    plait_check::read::each(bytes, None, &mut take).map_err(unread)?;
    let beside =
        std::fs::read(file.with_file_name("verdict.json")).ok().filter(|_| file.ends_with("history.jsonl"));
    let beside: Value = beside.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
    let model = model.or(beside["model"].as_str().filter(|_| workload.is_none()));
    let name = workload.or(beside["workload"].as_str()).or_else(|| guess(&lines)).ok_or_else(|| {
        let names: Vec<&str> = Workload::ALL.iter().map(|workload| workload.name()).collect();
        Usage(format!(
            "{}: its kind of operations is not known; name it with --workload {}",
            file.display(),
            names.join(" | ")
        ))
    })?;
    let (workload, model) = check::named(name, model)?;
    let verdict = plait_check::check(bytes, &Ask { workload, model, format: None, total: None, exact: true })
        .map_err(unread)?;
    let judged = verdict.json();

    let is_timed = lines.iter().all(|line| line["time"].is_number());
    let first = lines.iter().filter_map(|line| line["time"].as_f64()).fold(f64::INFINITY, f64::min);
    let (mut text, mut faults, mut places) = (String::new(), Vec::new(), 0);
    // The judge numbers an operation by its `index`, or else by its place among the clients' lines.
    let mut ids = BTreeMap::new();
    for (at, line) in lines.iter_mut().enumerate() {
        // Without times, each line takes a millisecond.
        let ns = line["time"].as_f64().filter(|_| is_timed).map_or(at as f64 * 1e6, |time| time - first);
        if !line["process"].is_number() {
            let say = format!("{} {}", line["f"].as_str().unwrap_or_default(), line["value"]);
            faults.push(json!({ "id": faults.len() + 1, "kind": line["f"], "say": say, "from_ms": ns / 1e6, "to_ms": ns / 1e6 }));
            continue;
        }
        ids.insert(line["index"].as_i64().unwrap_or(places), at);
        (line["time"], line["index"], places) = ((ns as u64).into(), at.into(), places + 1);
        text += &format!("{line}\n");
    }
    let mut anomalies = anomalies_of(&judged, name, 0);
    for op in anomalies.iter_mut().filter_map(|anomaly| anomaly["operations"].as_array_mut()).flatten() {
        op["id"] = json!(op["index"].as_i64().and_then(|index| ids.get(&index)));
    }
    let word = ["valid", "invalid"].get(usize::from(verdict.exit_code())).unwrap_or(&"unknown");
    Ok(json!({
        "schema": SCHEMA, "title": format!("{name} in {}", file.file_name().unwrap_or_default().display()), "source": "history",
        "command": format!("plait chaos check {} --workload {name} --model {}", file.display(), model.name()),
        "verdict": word, "exit_code": verdict.exit_code(), "verdicts": [verdict_of(&verdict, name)], "from_ms": 0, "faults": faults,
        "operations": operations_of(&text, name, 0), "anomalies": anomalies,
    }))
}
