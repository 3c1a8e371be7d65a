//! Collects the data for a report: operations, faults, messages, events and anomalies.
//!
//! A simulated run is repeated to record its messages.

mod bare;
mod cause;

pub use bare::{is_history, of_history};

use plait_base::Outcome;
use plait_check::{Ask, Format, Model, Verdict, Workload};
use plait_report::{SCHEMA, anomalies_of, ms, operations_of, stories};
use plait_world::plan::{Fault, Plan};
use plait_world::run::{Report, Verdict as Judged};
use plait_world::world::diagram::Diagram;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Size of the range of operation numbers reserved for each history.
const HISTORY: u64 = 10_000_000;
/// Operations that belong to no history are numbered starting at this value.
const OTHERS: u64 = 1_000_000_000;

/// Builds the report data for a simulated run with recorded messages.
pub fn of_run(plan: &Plan, report: &Report, command: &str) -> Value {
    let (mut operations, mut anomalies, mut verdicts) = (Vec::new(), Vec::new(), Vec::new());
    for (n, recorded) in report.histories.iter().enumerate() {
        let base = n as u64 * HISTORY;
        operations.extend(operations_of(&recorded.text, recorded.workload, base));
        let Some((workload, model)) = Workload::parse(recorded.workload).zip(Model::parse(recorded.model))
        else {
            continue;
        };
        let ask = Ask { workload, model, format: Some(Format::Json), total: None, exact: true };
        // A run that ended early may have incomplete operations. That is not an error.
        if let Ok(verdict) = plait_check::check(recorded.text.as_bytes(), &ask) {
            anomalies.extend(anomalies_of(&verdict.json(), recorded.workload, base));
            verdicts.push(verdict_of(&verdict, recorded.workload));
        }
    }
    let diagram = report.diagram.as_ref();
    let written: Vec<&str> = report.histories.iter().map(|h| h.workload).collect();
    for op in diagram.iter().flat_map(|d| &d.ops).filter(|op| !written.contains(&op.workload.as_str())) {
        operations.push(json!({
            "id": OTHERS + op.op, "workload": op.workload, "process": op.client, "client": op.client,
            "node": op.slot.to_string(), "f": op.workload, "got": op.reply,
            "asked": if op.request.is_empty() { asked(&op.form) } else { op.request.clone() },
            "outcome": match op.outcome { Outcome::Yes => "ok", Outcome::No => "fail", Outcome::Unknown => "info" },
            "error": op.error, "from_ms": ms(op.from_ns),
            "to_ms": (op.outcome != Outcome::Unknown).then(|| ms(op.to_ns)),
        }));
    }
    let write_sets = diagram.map(|d| write_sets(d, &mut operations)).unwrap_or_default();
    let mut of = ways(diagram, &anomalies, &write_sets);
    let messages: Vec<Value> = diagram
        .iter()
        .flat_map(|d| &d.messages)
        .enumerate()
        .map(|(at, m)| {
            json!({ "from": m.from.to_string(), "to": m.to.to_string(), "kind": m.kind, "from_ms": ms(m.from_ns),
                "to_ms": m.to_ns.map(ms), "lost": m.to_ns.is_none(), "of": of.remove(&at) })
        })
        .collect();
    let events: Vec<Value> = report
        .story
        .iter()
        .filter(|line| line.who.starts_with('n'))
        .map(|line| json!({ "node": line.who, "at_ms": ms(line.at_ns), "what": line.what }))
        .collect();
    let needed = if report.violations.is_empty() { Vec::new() } else { cause::needed(plan) };
    let faults: Vec<Value> = plan
        .faults
        .iter()
        .map(|f| {
            let nodes: Vec<String> = f.kind.slots().iter().map(|n| format!("n{n}")).collect();
            json!({ "id": f.id, "kind": f.kind.name(), "say": f.kind.say(), "nodes": nodes, "from_ms": f.at_ms,
                "to_ms": f.until_ms, "needed": needed.iter().any(|fault| fault.id == f.id) })
        })
        .collect();
    // An invariant that stays broken is reported at every step. Its first report tells all.
    let mut broken = BTreeSet::new();
    let violations: Vec<Value> = report
        .violations
        .iter()
        .filter(|v| broken.insert(&v.invariant))
        .map(|v| json!({ "invariant": v.invariant, "at_ms": ms(v.at_ns), "what": v.what, "operations": labels(v) }))
        .collect();
    // The whole run has a verdict too, because invariants are checked after every step.
    let c = &report.counts;
    verdicts.push(json!({
        "workload": "the whole run", "why": report.why, "counts": { "ok": c.yes, "fail": c.no, "info": c.unknown },
        "valid": match report.verdict {
            Judged::Valid => json!(true), Judged::Invalid => json!(false), Judged::Unknown => json!("unknown"),
        },
    }));
    let mut data = json!({
        "schema": SCHEMA, "title": title(plan, report, &needed), "source": "simulated",
        "command": command, "verdict": report.verdict, "why": report.why, "verdicts": verdicts,
        "violations": violations, "from_ms": 0, "to_ms": report.simulated_ms, "nodes": ["n1", "n2", "n3"],
        "faults": faults, "operations": operations, "events": events, "messages": messages, "anomalies": anomalies,
        "outages": [], "left_out": { "messages": diagram.map_or(0, |d| d.dropped), "operations": 0 },
    });
    stories::add(&mut data);
    data
}

/// The operations that a violation is about, each with its label in the diagram.
fn labels(violation: &plait_world::invariant::Violation) -> Vec<Value> {
    let both = [(violation.contradicts, "earlier answer"), (violation.operation, "wrong answer")];
    both.into_iter().filter_map(|(op, name)| Some(json!({ "id": OTHERS + op?, "name": name }))).collect()
}

/// Returns the report's title. For a failed run, the title names the failure, and the faults that it is shown to
/// need. Otherwise the title names the seed.
fn title(plan: &Plan, report: &Report, needed: &[&Fault]) -> String {
    let bug = plan.bug.as_ref().map_or(String::new(), |bug| format!(" with the planted bug {bug}"));
    let Some(violation) = report.violations.first() else { return format!("Seed {}{bug}", plan.seed) };
    let what = match violation.invariant.as_str() {
        "lease" => "A read that could be stale",
        "ack" => "A write that was acknowledged too early",
        "ledger" => "An acknowledged write is lost, or a refused one was done",
        "total" => "Money was made or lost",
        "count" => "A counter that shows too little or too much",
        "chain" => "Two nodes that differ",
        "leader" => "Two leaders in one term",
        "ids" => "An id that was given twice",
        "probe" => "A probe that acknowledges what it has not seen",
        "skew" => "Write skew",
        "missed" => "A write that passed over a row",
        "exclusion" => "Two holders of one lock that did not see each other",
        "gaps" => "Two transactions of one node that did not wait for each other",
        "live" | "stall" | "busy" | "renewal" | "queue" => "A cluster that does not answer",
        other => other,
    };
    let needed: Vec<String> = needed.iter().map(|fault| fault.kind.say()).collect();
    let after = if needed.is_empty() { String::new() } else { format!(", because {}", needed.join(" and ")) };
    format!("{what}{after} (seed {}{bug})", plan.seed)
}

/// Describes the way in which a transaction was sent.
fn asked(form: &str) -> String {
    let (form, reads) =
        form.strip_suffix(", reads only").map_or((form, ""), |form| (form, " that only reads"));
    let level = form
        .split_once('(')
        .map_or(String::new(), |(_, level)| format!(" at {}", level.trim_end_matches(')')));
    match form.split('(').next() {
        Some("Script") => format!("a transaction in one request{reads}{level}"),
        Some("Auto") => format!("a statement by itself{reads}"),
        Some("Text") => format!("SQL text in one request{reads}"),
        Some("Statements") => format!("several statements, each by itself{reads}"),
        Some("Session") => format!("a transaction of several statements{reads}{level}"),
        _ => form.to_owned(),
    }
}

/// Maps each operation's id to the seqno of its write-set, and adds the write-set's log position to the
/// operation. Operations of a history are matched by node, workload and end time.
fn write_sets(diagram: &Diagram, operations: &mut [Value]) -> BTreeMap<u64, u64> {
    let key =
        |workload: &str, node: &str, to_ms: f64| (workload.to_owned(), node.to_owned(), to_ms.to_bits());
    let ended: BTreeMap<_, u64> = diagram
        .ops
        .iter()
        .filter_map(|op| Some((key(&op.workload, &op.slot.to_string(), ms(op.to_ns)), op.seqno?)))
        .collect();
    let mut seqnos = BTreeMap::new();
    for op in operations {
        let word = |field: &str| op[field].as_str().unwrap_or_default();
        let seqno = op["to_ms"].as_f64().and_then(|to| ended.get(&key(word("workload"), word("node"), to)));
        if let (Some(seqno), Some(id)) = (seqno.copied(), op["id"].as_u64()) {
            op["place"] = diagram.ordered.get(&seqno).map(|(place, _)| *place).into();
            seqnos.insert(id, seqno);
        }
    }
    seqnos
}

/// Maps each message to the operations whose replication it took part in. Only operations in an anomaly are
/// included.
fn ways(
    diagram: Option<&Diagram>,
    anomalies: &[Value],
    write_sets: &BTreeMap<u64, u64>,
) -> BTreeMap<usize, Vec<u64>> {
    let members = anomalies.iter().flat_map(|anomaly| anomaly["operations"].as_array().into_iter().flatten());
    let ids: BTreeSet<u64> = members.filter_map(|op| op["id"].as_u64()).collect();
    let mut of: BTreeMap<usize, Vec<u64>> = BTreeMap::new();
    for id in ids {
        for at in diagram.zip(write_sets.get(&id)).map(|(d, seqno)| d.way(*seqno)).unwrap_or_default() {
            of.entry(at).or_default().push(id);
        }
    }
    of
}

fn verdict_of(verdict: &Verdict, workload: &str) -> Value {
    let judged = verdict.json();
    json!({ "workload": workload, "model": judged["model"], "valid": judged["valid"], "why": judged["why"],
        "counts": judged["counts"] })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn a_report_has_the_verdict_of_its_run() {
        let plan = plait_world::plan::draw(7, "swarm-std").expect("a profile");
        let report = plait_world::run::run_watched(&plan).expect("the simulator is sound");
        let data = of_run(&plan, &report, "plait chaos run --seed 7");
        let verdicts = data["verdicts"].as_array().expect("a list");
        assert_eq!(report.verdict, Judged::Valid);
        assert!(
            !verdicts.is_empty() && verdicts.iter().all(|verdict| verdict["valid"] == true),
            "{verdicts:?}"
        );
        assert_eq!(data["title"], "Seed 7");
    }

    #[test]
    fn a_bare_history_is_judged_and_drawn_in_both_notations() {
        let edn = "{:type :invoke, :process 0, :f :txn, :value [[:append 1 1]]}
            {:type :info, :process :nemesis, :f :kill, :value :n2}
            {:type :fail, :process 0, :f :txn, :value [[:append 1 1]]}
            {:type :invoke, :process 1, :f :txn, :value [[:append 2 1]]}
            {:type :info, :process 1, :f :txn, :value [[:append 2 1]]}
            {:type :invoke, :process 3, :f :txn, :value [[:r 1 nil]]}
            {:type :ok, :process 3, :f :txn, :value [[:r 1 [1]]]}";
        let mut lines = String::new();
        let mut write = |_, value: plait_check::value::Value| {
            lines += &format!("{}\n", value.json());
            Ok(())
        };
        assert!(plait_check::read::each(edn.as_bytes(), None, &mut write).is_ok());
        for text in [edn, &lines] {
            assert!(is_history(text.as_bytes()));
            let Ok(data) = of_history(Path::new("mine.txt"), text.as_bytes(), None, None) else {
                panic!("{text}")
            };
            let all = data["operations"].as_array().expect("a list");
            assert_eq!(all.iter().map(|op| &op["client"]).collect::<Vec<_>>(), [0, 1, 1]);
            assert_eq!((&data["verdict"], &data["faults"][0]["kind"]), (&json!("invalid"), &json!("kill")));
            let members = data["anomalies"][0]["operations"].as_array().expect("an anomaly");
            let drawn =
                |member: &Value| all.iter().find(|op| op["id"] == member["id"]).map(|op| &op["outcome"]);
            assert!(members.iter().all(|member| drawn(member) == Some(&member["outcome"])), "{data}");
        }
        assert!(!is_history(b"{\"schema\": \"plait.plan/1\"}"));
    }
}
