//! Finds out whether a check holds. Each source gives JSON documents about the lab's cluster, and the newest one that
//! meets all conditions is the evidence.

use crate::lab::Check;
use crate::record::Entry;
use crate::rules::fill;
use plait_story::Event;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub type Figures = BTreeMap<String, String>;

/// A document, and the time that it covers, in microseconds since 1970.
pub struct Found {
    document: Value,
    from_us: u64,
    to_us: u64,
}

pub fn at(us: u64, document: Value) -> Found {
    Found { document, from_us: us, to_us: us }
}

/// The values in nested tables, each with its dotted path.
pub fn leaves(value: &Value) -> Vec<(String, &Value)> {
    let below = |(name, inner): (&String, _)| match inner {
        &Value::Object(_) => {
            leaves(inner).into_iter().map(|(path, leaf)| (format!("{name}.{path}"), leaf)).collect()
        }
        _ => vec![(name.clone(), inner)],
    };
    value.as_object().into_iter().flatten().flat_map(below).collect()
}

/// The value at a dotted path. After a list, `count` is its length, and `*` gives the distinct values of its items.
pub fn get(document: &Value, path: &str) -> Value {
    if let Some((list, inner)) = path.split_once(".*.") {
        let mut distinct = Vec::new();
        for value in get(document, list).as_array().into_iter().flatten().map(|item| get(item, inner)) {
            if !distinct.contains(&value) {
                distinct.push(value);
            }
        }
        return distinct.into();
    }
    let pointer = |path: &str| document.pointer(&format!("/{}", path.replace('.', "/")));
    let count = || Some(pointer(path.strip_suffix(".count")?)?.as_array()?.len().into());
    pointer(path).cloned().or_else(count).unwrap_or_default()
}

/// A value as people read it. A text and a number that look the same count as equal.
pub fn text(value: &Value) -> String {
    match value {
        Value::Null => "nothing".to_owned(),
        Value::String(text) => text.clone(),
        Value::Number(n) if n.is_f64() => {
            ((n.as_f64().unwrap_or_default() * 100.0).round() / 100.0).to_string()
        }
        Value::Array(items) if items.is_empty() => "none".to_owned(),
        Value::Array(items) => {
            let item = |item: &Value| {
                if item.as_array().is_some_and(|row| row.len() > 1) {
                    format!("({})", text(item))
                } else {
                    text(item)
                }
            };
            items.iter().map(item).collect::<Vec<_>>().join(", ")
        }
        other => other.to_string(),
    }
}

/// Compares a document with the conditions of a check. Both results say what was seen.
pub fn meets(check: &Check, document: &Value) -> Result<String, String> {
    let mut seen = Vec::new();
    for (word, table) in [("", &check.is), ("more than ", &check.above), ("less than ", &check.below)] {
        for (path, wanted) in table.iter().flat_map(leaves) {
            let found = get(document, &path);
            let number = found.as_f64().or_else(|| found.as_str()?.parse().ok()).zip(wanted.as_f64());
            let holds = match word {
                "" => text(&found) == text(wanted),
                "more than " => number.is_some_and(|(found, bound)| found > bound),
                _ => number.is_some_and(|(found, bound)| found < bound),
            };
            if !holds {
                return Err(format!("{path} is {}; expected {word}{}", text(&found), text(wanted)));
            }
            seen.push(format!("{path} is {}", text(&found)));
        }
    }
    Ok(seen.join("; "))
}

/// True if `given` has the words of `wanted`, in any order, and no others. With `any`, one of them is enough.
pub fn answers(given: &str, wanted: &str, any: bool) -> bool {
    let words = |text: &str| {
        let mut words: Vec<String> =
            text.split(|c: char| !c.is_alphanumeric()).map(str::to_lowercase).collect();
        words.retain(|word| !word.is_empty() && word != "and");
        words.sort();
        words
    };
    let (given, wanted) = (words(given), words(wanted));
    given == wanted || any && !given.is_empty() && given.iter().all(|word| wanted.contains(word))
}

/// Judges the learner's answer.
pub fn answer(check: &Check, wanted: &str, given: Option<&str>, figures: &Figures) -> Result<String, String> {
    let given = given.ok_or("no answer is written down")?;
    let is_known = crate::rules::names(wanted).all(|name| figures.contains_key(name));
    let is_right = is_known && answers(given, &fill(wanted, |name| figures.get(name).cloned()), check.any);
    if is_right {
        Ok(format!("your answer is '{given}'"))
    } else {
        Err(format!("'{given}' is not what your run shows"))
    }
}

/// Judges a check by the documents of its source, and adds the figures that it keeps. Both results say what was seen.
pub fn weigh(
    check: &Check,
    place: &str,
    mut found: Vec<Found>,
    events: &[Event],
    figures: &mut Figures,
) -> Result<String, String> {
    if let Some(kind) = &check.during {
        let faults: Vec<_> =
            plait_story::incidents(events).into_iter().filter(|one| is_of_kind(one, kind)).collect();
        let any = !found.is_empty();
        found.retain(|f| {
            faults
                .iter()
                .any(|fault| fault.from_us <= f.to_us && f.from_us <= fault.to_us.unwrap_or(u64::MAX))
        });
        if any && found.is_empty() {
            return Err(format!("{place}: none while a fault of the kind '{kind}' stood"));
        }
    }
    let mut newest = None;
    for Found { document, .. } in found.iter().rev() {
        match meets(check, document) {
            Ok(seen) => {
                figures
                    .extend(check.keep.iter().map(|(name, path)| (name.clone(), text(&get(document, path)))));
                return Ok(format!("{place}: {}", if seen.is_empty() { "found" } else { &seen }));
            }
            Err(why) => drop(newest.get_or_insert(why)),
        }
    }
    Err(format!("{place}: {}", newest.as_deref().unwrap_or("none so far")))
}

/// The JSON of stories calls a pause `frozen`, and a lab may do so too.
fn is_of_kind(fault: &plait_story::Incident, kind: &str) -> bool {
    json!(fault.kind) == if kind == "paused" { "frozen" } else { kind }
}

/// The name of a check's source and its documents, if that is the journal, an event or a fault.
pub fn recorded(
    check: &Check,
    events: &[Event],
    journal: impl FnOnce() -> Vec<Entry>,
) -> Option<(String, Vec<Found>)> {
    if let Some(start) = &check.ran {
        let begins = |entry: &Entry| {
            let mut words = entry.words.iter();
            start
                .split_whitespace()
                .all(|wanted| words.next().is_some_and(|word| word.eq_ignore_ascii_case(wanted)))
        };
        let found = journal().into_iter().filter(begins).map(|mut entry| {
            entry.result["exit"] = entry.exit.into();
            Found { document: entry.result, from_us: entry.from_us, to_us: entry.to_us }
        });
        Some((format!("finished runs of `plait {start}`"), found.collect()))
    } else if let Some(name) = &check.event {
        let found = events.iter().filter(|event| event.name == *name).map(|event| {
            let mut document = Value::Object(event.facts.clone());
            document["node"] = event.who.clone().into();
            at(event.wall_us, document)
        });
        Some((format!("events `{name}`"), found.collect()))
    } else if let Some(kind) = &check.fault {
        let found =
            plait_story::incidents(events).into_iter().filter(|one| is_of_kind(one, kind)).map(|one| {
                let seconds = one.to_us.map(|to| (to - one.from_us) as f64 / 1e6);
                let document =
                    json!({ "nodes": one.nodes, "ended": one.to_us.is_some(), "seconds": seconds });
                Found { document, from_us: one.from_us, to_us: one.to_us.unwrap_or(u64::MAX) }
            });
        Some((format!("faults of the kind '{kind}'"), found.collect()))
    } else {
        None
    }
}

/// The writes to a table in the nodes' trails, oldest first.
pub fn writes(trails: &[Value], table: &str, since_us: u64) -> Vec<Found> {
    let mut found = Vec::new();
    for trail in trails {
        let number = |value: &Value| value.as_u64().unwrap_or_default();
        let all = ["refused", "operations"].into_iter().filter_map(|list| trail[list].as_array()).flatten();
        for write in all.filter(|write| write["table"] == table && write["kind"] == "rows") {
            let us = number(&trail["wall_us"])
                .saturating_sub(number(&trail["mono_us"]).saturating_sub(number(&write["applied"])));
            let (refused, reason) = (!write["refusal"].is_null(), &write["refusal"]);
            let document = json!({ "origin": write["origin"], "seqno": write["seqno"], "refused": refused, "reason": reason });
            found.extend((us >= since_us).then(|| at(us, document)));
        }
    }
    found.sort_by_key(|found| found.from_us);
    found
}
