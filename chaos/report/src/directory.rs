//! Collects a report's data from the directory of a trial: its history, its events and its verdict.

use crate::{FRONT_DOOR, SCHEMA, anomalies_of, operations_of, stories};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

/// Reads a file, or those bytes of it that `range` names.
fn read(path: &Path, range: &Value) -> Result<String, String> {
    let (from, to) = (range[0].as_u64().unwrap_or(0), range[1].as_u64().unwrap_or(u64::MAX));
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|mut file| {
        file.seek(SeekFrom::Start(from))?;
        file.take(to.saturating_sub(from)).read_to_end(&mut bytes)
    });
    read.map_err(|why| format!("{}: {why}; name the directory of a trial, or a plan", path.display()))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Gives each operation its client. A client gets a new process number after each unknown outcome.
fn name_clients(operations: &mut [Value], document: &Value) {
    // The last reads of `chaos live` have one more process for each node. They are no clients of their own.
    let (clients, processes) = match (document["clients"].as_u64(), document["nodes"].as_object()) {
        (Some(clients), Some(nodes)) => (clients, clients + nodes.len() as u64),
        _ => document["processes"].as_u64().map_or((0, 0), |all| (all, all)),
    };
    for op in operations.iter_mut().filter(|_| clients > 0) {
        op["client"] = json!(op["process"].as_u64().map(|process| process % processes % clients));

        // A load has one more process for each node, which checks its state meanwhile.
        let reader =
            op["client"].as_u64().zip(document["clients"].as_u64()).filter(|(client, all)| client >= all);
        if reader.is_some() {
            op["is_checker"] = true.into();
        }
    }
}

/// False for the event of a unit. Only the stories tell of those.
fn has_lane(event: &Value) -> bool {
    ["n1", "n2", "n3", "cluster"].iter().any(|who| event["node"] == *who)
}

pub fn of_directory(dir: &Path) -> Result<Value, String> {
    let (history, verdict) = (dir.join("history.jsonl"), dir.join("verdict.json"));
    let document: Value = serde_json::from_str(&read(&verdict, &Value::Null)?)
        .map_err(|why| format!("{}: not a verdict: {why}", verdict.display()))?;
    // The events file is missing if the servers are foreign.
    let events = std::fs::read_to_string(dir.join("events.jsonl")).unwrap_or_default();
    let events: Vec<Value> = events.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let workload = document["workload"].as_str().unwrap_or("history");
    if workload == "sweep" {
        return Ok(json!({ "schema": SCHEMA, "verdict": document["verdict"], "sweep": document }));
    }
    let mut operations = operations_of(&read(&history, &document["drawn_bytes"])?, workload, 0);
    name_clients(&mut operations, &document);
    let left_out = document["requests"].as_u64().unwrap_or(0).saturating_sub(operations.len() as u64);
    operations.iter_mut().filter(|op| op["node"] == FRONT_DOOR).for_each(|op| op["node"] = "".into());
    let nodes = operations
        .iter()
        .chain(events.iter().filter(|event| has_lane(event)))
        .filter_map(|line| line["node"].as_str());
    let nodes: BTreeSet<&str> = nodes.filter(|node| !["", "cluster"].contains(node)).collect();
    let (mut faults, mut outages) = (Vec::new(), Vec::new());
    for outage in document["outages"].as_array().into_iter().flatten() {
        let on = outage["on"].as_str().unwrap_or_default();
        let say = format!("{} {on}", outage["fault"].as_str().unwrap_or_default());
        let named: Vec<&&str> = nodes.iter().filter(|node| on.contains(**node)).collect();
        // The page draws a killed node as down, and a unit is not its node.
        let is_unit = on.contains('/') || (named.is_empty() && !["site", "all links"].contains(&on));
        let kind = format!(
            "{}{}",
            outage["fault"].as_str().unwrap_or_default(),
            if is_unit { " of a unit" } else { "" }
        );
        faults.push(json!({ "id": outage["id"], "kind": kind, "say": say, "nodes": named,
            "from_ms": outage["begun_ms"], "to_ms": outage["ended_ms"] }));
        outages.push(json!({ "fault": outage["id"], "what": say, "longest_ms": outage["longest_gap_ms"],
            "node_ms": outage["node_gap_ms"] }));
    }
    let (source, on) = match document["target"] == "foreign" {
        true => ("foreign", "on a foreign cluster".to_owned()),
        false => ("live", format!("on {}", document["services_title"].as_str().unwrap_or("real processes"))),
    };
    let (judged, model) = (&document["judged"], document["model"].as_str());
    let valid = match document["verdict"].as_str() {
        Some(word @ ("valid" | "invalid")) => json!(word == "valid"),
        _ => json!("unknown"),
    };
    // Anomalies have their own explanations, so a judged history needs a reason only for the verdict *unknown*.
    let (why, counts) = match model {
        Some(_) => (json!((valid == "unknown").then(|| &document["why"])), judged["counts"].clone()),
        None => {
            let counts =
                json!({ "ok": document["yes"], "fail": document["no"], "info": document["unknown"] });
            (document["sentence"].clone(), counts)
        }
    };
    let broken = document["violations"].as_array().into_iter().flatten().filter(|_| model.is_none());
    let violations: Value = broken.map(|what| json!({ "invariant": workload, "what": what })).collect();
    let seed = document["seed"].as_u64().map_or(String::new(), |seed| format!(", seed {seed}"));
    let check =
        |model| format!("plait chaos check {} --workload {workload} --model {model}", history.display());
    let mut data = json!({
        "schema": SCHEMA, "title": format!("{workload} {on}{seed}"), "source": source, "command": model.map(check),
        "verdict": document["verdict"], "why": why, "covers": document["covers"],
        "verdicts": [{ "workload": workload, "model": model, "valid": valid, "why": why, "counts": counts }],
        "violations": violations, "from_ms": 0, "nodes": nodes, "faults": faults, "events": events, "messages": [],
        "anomalies": anomalies_of(judged, workload, 0), "outages": outages,
        "left_out": { "messages": 0, "operations": left_out },
    });
    data["operations"] = operations.into();
    stories::add(&mut data);
    data["events"].as_array_mut().into_iter().for_each(|events| events.retain(has_lane));
    if document["stories"].is_array() {
        data["stories"] = document["stories"].clone();
    }
    Ok(data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trial_shows_what_its_nodes_wrote_and_the_chosen_part_of_its_history() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("explain");
        std::fs::create_dir_all(&dir).expect("a temporary directory");
        let write = |name: &str, text: &str| std::fs::write(dir.join(name), text).expect("a temporary file");
        let line = |process| format!("{{\"process\":{process},\"type\":\"invoke\"}}\n");
        write("history.jsonl", &[0, 1, 4, 2].map(line).concat());
        let drawn = [5, 3 * line(0).len() + 5];
        let outages = ["n1", "n1/php", "lb1"].map(|on| json!({ "fault": "kill", "on": on }));
        let verdict = json!({ "drawn_bytes": drawn, "requests": 4, "processes": 4, "outages": outages });
        write("verdict.json", &verdict.to_string());
        write("events.jsonl", "{\"node\":\"n1\",\"at_ms\":5,\"what\":\"elected term=2\"}\n");
        let data = of_directory(&dir).expect("it can be read");
        assert_eq!(
            data["events"],
            json!([{ "node": "n1", "at_ms": 5, "what": "elected term=2", "say": "leads now (term 2)" }])
        );
        assert_eq!([&data["operations"][0]["client"], &data["operations"][1]["client"]], [1, 0]);
        assert_eq!(data["left_out"]["operations"], 2);
        assert_eq!(
            [0, 1, 2].map(|at| &data["faults"][at]["kind"]),
            ["kill", "kill of a unit", "kill of a unit"]
        );
        assert_eq!(data["faults"][0]["nodes"], json!(["n1"]));
    }
}
