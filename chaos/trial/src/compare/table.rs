//! Puts the verdicts of two trials side by side. A row that neither verdict has is left out.

use plait_control::text::{count, span};
use serde_json::Value;
use std::time::Duration;

/// The rows that are counts, each with its field. The field may be in the verdict, or in each of its faults or services.
const COUNTS: [(&str, &str); 12] = [
    ("acknowledged", "yes"),
    ("refused", "no"),
    ("unknown", "unknown"),
    ("not sent in time", "not_asked"),
    ("failed pages", "failed_pages"),
    ("failed POSTs", "failed_posts"),
    ("errors that the CDN hid", "hidden_errors"),
    ("lost sessions", "lost_sessions"),
    ("lost orders", "lost_orders"),
    ("doubled orders", "doubled_orders"),
    ("lost writes", "lost"),
    ("stale reads", "stale"),
];

fn list<'a>(verdict: &'a Value, name: &str) -> &'a [Value] {
    verdict[name].as_array().map_or(&[], Vec::as_slice)
}

fn total(verdict: &Value, field: &str) -> Option<u64> {
    // A drill that can't read the orders knows nothing of their fate.
    if field.ends_with("_orders") && verdict["orders_checked"] == false {
        return None;
    }
    let parts = ["faults", "services", "databases"].into_iter().flat_map(|name| list(verdict, name));
    verdict[field].as_u64().or_else(|| parts.filter_map(|part| part[field].as_u64()).reduce(|a, b| a + b))
}

fn seconds(value: Option<f64>) -> Option<String> {
    Duration::try_from_secs_f64(value?).ok().map(span)
}

/// The longest wait during one fault. A site has cached pages, so there it is that of a single request.
fn wait(verdict: &Value, at: usize) -> Option<String> {
    let gap = || Some(verdict["outages"][at]["longest_gap_ms"].as_f64()? / 1e3);
    seconds(verdict["faults"][at]["longest_wait_s"].as_f64().or_else(gap))
}

/// Each row has its name and one cell for each side. The first row is the head.
pub fn of(pair: &[Value; 2]) -> Vec<Vec<String>> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let mut rows =
        vec![vec![text(&pair[0]["workload"]).unwrap_or_default(), "Plait".to_owned(), "real".to_owned()]];
    let mut row = |name: &str, cell: &dyn Fn(&Value) -> Option<String>| {
        let cells = pair.each_ref().map(cell);
        if cells.iter().any(Option::is_some) {
            rows.push(
                [name.to_owned()]
                    .into_iter()
                    .chain(cells.map(|cell| cell.unwrap_or("-".to_owned())))
                    .collect(),
            );
        }
    };
    for service in ["sql", "cache", "files"] {
        row(service, &|it| text(&it["ran_on"][service]));
    }
    row("verdict", &|it| text(&it["verdict"]));
    row("checked for", &|it| text(&it["model"]));
    row("anomalies", &|it| {
        it["model"].is_string().then(|| {
            if it["verdict"] == "invalid" { text(&it["why"]) } else { None }.unwrap_or("none".into())
        })
    });
    row("length", &|it| seconds(it["span_s"].as_f64()));
    for (name, field) in COUNTS {
        row(name, &|it| total(it, field).map(count));
    }
    row("99 % took up to", &|it| seconds(it["p99_s"].as_f64()));
    row("longest pause", &|it| seconds(it["longest_pause_s"].as_f64()));
    for (at, outage) in list(&pair[0], "outages").iter().filter(|outage| outage["by"] != "others").enumerate()
    {
        // A drill hits the node behind the front door, which may be another one on each side.
        let on = Some(&outage["on"]).filter(|on| pair[1]["outages"][at]["on"] == **on).and_then(text);
        let name = [text(&outage["fault"]), on].into_iter().flatten().collect::<Vec<_>>().join(" ");
        row(&format!("  at fault {}, {name}", at + 1), &|it| wait(it, at));
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn lines(pair: [Value; 2]) -> Vec<String> {
        of(&pair).iter().map(|row| row.join("|")).collect()
    }

    #[test]
    fn each_fault_has_a_row_and_the_parts_add_up() {
        let side = |verdict, on, lost, wait| {
            let faults = [0.5, wait].map(|wait| json!({ "lost_orders": lost, "longest_wait_s": wait }));
            let outages = ["lb1", on].map(|on| json!({ "fault": "kill", "on": on, "longest_gap_ms": 1 }));
            json!({ "workload": "site", "verdict": verdict, "yes": 1200, "faults": faults, "outages": outages })
        };
        let wanted = [
            "site|Plait|real",
            "verdict|valid|invalid",
            "acknowledged|1,200|1,200",
            "lost orders|0|4",
            "  at fault 1, kill lb1|500 ms|500 ms",
            "  at fault 2, kill|400 ms|6.3 s",
        ];
        assert_eq!(lines([side("valid", "n1", 0, 0.4), side("invalid", "n2", 2, 6.3)]), wanted);
    }

    #[test]
    fn orders_that_nobody_has_read_are_not_called_safe() {
        let side = json!({ "orders_checked": false, "faults": [{ "lost_orders": 0 }] });
        assert_eq!(lines([side.clone(), side]).len(), 1);
    }
}
