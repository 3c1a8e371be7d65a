//! Measures the outage of each fault from a report's operations. A trial brings its own measurements.

use serde_json::{Map, Value, json};

fn list<'a>(data: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> {
    data[name].as_array().into_iter().flatten()
}

/// The times of the acknowledgements on one node or on all, in order, between the beginning and the end of all operations.
fn acknowledgements(data: &Value, node: Option<&str>) -> Vec<f64> {
    let operations = || list(data, "operations");
    let all_times = || operations().flat_map(|op| [&op["from_ms"], &op["to_ms"]]).filter_map(Value::as_f64);
    let counts = |op: &&Value| op["outcome"] == "ok" && node.is_none_or(|node| op["node"] == node);

    let mut times: Vec<f64> = operations().filter(counts).filter_map(|op| op["to_ms"].as_f64()).collect();
    times.extend(all_times().reduce(f64::min));
    times.extend(all_times().reduce(f64::max));
    times.sort_by(f64::total_cmp);
    times
}

/// The longest gap between two neighbouring times that overlaps the fault, in ms. `None` if no client was at work then.
fn longest_gap(times: &[f64], fault: &Value) -> Option<f64> {
    let from = fault["from_ms"].as_f64()?;
    let to = fault["to_ms"].as_f64().unwrap_or(f64::INFINITY);

    let first = times.partition_point(|time| *time <= from).saturating_sub(1);
    let gaps = times[first..].windows(2).take_while(|gap| gap[0] <= to);
    let longest = gaps.map(|gap| gap[1] - gap[0]).reduce(f64::max)?;
    Some((longest * 1e3).round() / 1e3)
}

/// The outage of the fault that began at this time, in ms. A trial notes a fault a little earlier than the supervisor does.
pub fn of_fault_at(data: &Value, from_ms: f64) -> Option<f64> {
    const APART_MS_MAX: f64 = 1000.0;
    let apart = |fault: &Value| (fault["from_ms"].as_f64().unwrap_or(f64::INFINITY) - from_ms).abs();

    let nearest = list(data, "faults").min_by(|a, b| apart(a).total_cmp(&apart(b)))?;
    let outage = list(data, "outages").find(|outage| outage["fault"] == nearest["id"])?;
    outage["longest_ms"].as_f64().filter(|_| apart(nearest) <= APART_MS_MAX)
}

/// One outage for each fault. `None` if the data has its own outages, or lacks operations.
pub fn measure(data: &Value) -> Option<Value> {
    let lacks_operations = data["left_out"]["operations"].as_u64().is_some_and(|count| count > 0);
    if lacks_operations || list(data, "outages").next().is_some() {
        return None;
    }

    let anywhere = acknowledgements(data, None);
    let nodes = list(data, "nodes").filter_map(Value::as_str);
    let by_node: Vec<(&str, Vec<f64>)> =
        nodes.map(|node| (node, acknowledgements(data, Some(node)))).collect();

    let outage = |fault: &Value| {
        let longest = longest_gap(&anywhere, fault)?;
        let node_ms: Map<String, Value> = by_node
            .iter()
            .map(|(node, times)| ((*node).to_owned(), json!(longest_gap(times, fault))))
            .collect();
        Some(json!({ "fault": fault["id"], "what": fault["say"], "longest_ms": longest, "node_ms": node_ms }))
    };
    Some(list(data, "faults").filter_map(outage).collect())
}
