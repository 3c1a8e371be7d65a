//! Tests two properties of every verdict. An *invalid* verdict names a forbidden anomaly and gives a witness.
//! A history that satisfies a model also satisfies every weaker model.

use plait_check::{Ask, Model, Valid, Verdict, Workload, check, model};
use proptest::prelude::*;
use serde_json::{Value, json};

/// One operation: client, start time, duration, outcome (0 means unknown), and random numbers for its
/// content.
type Draw = (i64, u8, u8, u8, Vec<(u8, u8, u8)>);

fn draws() -> impl Strategy<Value = Vec<Draw>> {
    let mops = prop::collection::vec((0_u8..3, 0_u8..3, 0_u8..6), 1..4);
    prop::collection::vec((0_i64..3, 0_u8..20, 1_u8..8, 0_u8..10, mops), 2..7)
}

/// Returns a unique value for write `i` of the operation at position `at`.
fn unique(at: usize, i: usize) -> i64 {
    (at * 10 + i + 1) as i64
}

/// Builds the micro-operations of transaction `at`. A read returns values written in the history, or nothing.
fn transaction(all: &[Draw], at: usize, lists: bool) -> Value {
    let writes = |key: u8| {
        let each = all.iter().enumerate().flat_map(|(at, draw)| {
            let mops = draw.4.iter().enumerate();
            mops.filter(|(_, mop)| mop.0 != 0).map(move |(i, mop)| (mop.1, unique(at, i)))
        });
        each.filter(move |(k, _)| *k == key).map(|(_, value)| value).collect::<Vec<i64>>()
    };
    let one = |(i, mop): (usize, &(u8, u8, u8))| {
        let (kind, key, pick) = *mop;
        let there = writes(key);
        match (kind, lists) {
            (0, true) => json!(["r", key, &there[..there.len().min(pick.into())]]),
            (0, false) => json!(["r", key, there.get(usize::from(pick))]),
            (_, true) => json!(["append", key, unique(at, i)]),
            (_, false) => json!(["w", key, unique(at, i)]),
        }
    };
    all[at].4.iter().enumerate().map(one).collect()
}

/// Name, argument and result of an operation in a workload.
fn operation(workload: Workload, all: &[Draw], at: usize) -> (&'static str, Value, Value) {
    let (kind, key, pick) = all[at].4[0];
    let sum = |n: u8| (0..n).map(|i| unique(i.into(), 0)).collect::<Vec<i64>>();
    match workload {
        Workload::ListAppend | Workload::Register | Workload::Predicate => {
            let txn = transaction(all, at, workload == Workload::ListAppend);
            ("txn", txn.clone(), txn)
        }
        Workload::Bank => {
            ("read", Value::Null, json!({ "0": 5 + i64::from(pick / 4), "1": 5 - i64::from(key) }))
        }
        Workload::Counter if kind == 0 => ("read", Value::Null, json!(pick)),
        Workload::Counter => ("add", json!(1), json!(1)),
        Workload::Set if kind == 0 => ("read", Value::Null, json!(sum(pick))),
        Workload::Set => ("add", json!(unique(at, 0)), json!(unique(at, 0))),
        Workload::Ids => ("generate", Value::Null, json!(pick)),
    }
}

/// The history in the order of time. A client runs one operation at a time.
fn history(workload: Workload, all: &[Draw]) -> String {
    let mut lines: Vec<(usize, String)> = Vec::new();
    let mut free = [0_usize; 3];
    for (at, (process, begin, long, known, _)) in all.iter().enumerate() {
        let begin = free[*process as usize].max(usize::from(*begin) * 100 + at);
        let end = begin + usize::from(*long) * 100 + 50;
        free[*process as usize] = end + 1;
        let (f, asked, got) = operation(workload, all, at);
        // One operation in ten has an unknown outcome. A process must not continue after such an operation, so the
        // operation gets its own process number.
        let process = if *known == 0 { 100 + at as i64 } else { *process };
        let line = |kind: &str, value: &Value| {
            json!({ "type": kind, "process": process, "f": f, "value": value }).to_string()
        };
        lines.push((begin, line("invoke", &asked)));
        lines.push((end, if *known == 0 { line("info", &asked) } else { line("ok", &got) }));
    }
    lines.sort_by_key(|(time, _)| *time);
    lines.into_iter().map(|(_, line)| line + "\n").collect()
}

/// Returns a verdict for each model that applies to this history.
fn verdicts(workload: Workload, text: &str) -> Vec<(Model, Verdict)> {
    let models = model::names().into_iter().filter_map(Model::parse);
    let judged = models.filter_map(|model| {
        let ask = Ask { workload, model, format: None, total: None, exact: true };
        Some((model, check(text.as_bytes(), &ask).ok()?))
    });
    judged.collect()
}

fn holds(workload: Workload, draws: &[Draw]) -> Result<(), TestCaseError> {
    let text = history(workload, draws);
    let all = verdicts(workload, &text);
    prop_assert!(!all.is_empty(), "no model can be checked:\n{}", text);
    for (model, verdict) in &all {
        if verdict.valid == Valid::No {
            let told = verdict.anomalies.iter().any(|a| model.forbids(a.name) && !a.operations.is_empty());
            prop_assert!(told, "{}: refused for {:?}:\n{}", model.name(), verdict.types(), text);
        }
        for (weaker, other) in all.iter().filter(|(weaker, _)| weaker.is_implied_by(*model)) {
            prop_assert!(
                verdict.valid != Valid::Yes || other.valid != Valid::No,
                "{} holds and the weaker {} does not, for {:?}:\n{}",
                model.name(),
                weaker.name(),
                other.types(),
                text
            );
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn of_lists(draws in draws()) {
        holds(Workload::ListAppend, &draws)?;
    }

    #[test]
    fn of_registers(draws in draws()) {
        holds(Workload::Register, &draws)?;
    }

    #[test]
    fn of_predicates(draws in draws()) {
        holds(Workload::Predicate, &draws)?;
    }

    #[test]
    fn of_sums_and_sets(draws in draws()) {
        for workload in [Workload::Bank, Workload::Counter, Workload::Set, Workload::Ids] {
            holds(workload, &draws)?;
        }
    }
}
