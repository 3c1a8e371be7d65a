//! Finds out whether a check holds. Each source gives JSON documents about the lab's cluster, and the newest one that
//! meets all conditions is the evidence. A check can also demand an order in time, with `after` and `around`.

use crate::lab::Check;
use crate::record::Entry;
use crate::rules::fill;
use plait_story::Event;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub type Figures = BTreeMap<String, String>;

/// The results of the checks so far, which later checks and the ending use.
#[derive(Default)]
pub struct Evidence {
    pub figures: Figures,
    /// The documents that have passed each check with a name. A check that has failed has no entry.
    named: BTreeMap<String, Vec<Found>>,
}

impl Evidence {
    /// Fails if the check refers to one that has failed. Its source must not be asked then: a node that refuses the
    /// question would count as a node that has refused the learner.
    pub fn is_due(&self, check: &Check) -> Result<(), String> {
        match check.after.iter().chain(&check.around).find(|name| !self.named.contains_key(*name)) {
            Some(name) => Err(format!("not checked yet, because {name} is missing")),
            None => Ok(()),
        }
    }

    fn of(&self, name: &str) -> &[Found] {
        self.named.get(name).map_or(&[], Vec::as_slice)
    }
}

/// A document, and the time that it covers, in microseconds since 1970.
pub struct Found {
    document: Value,
    from_us: u64,
    to_us: u64,
}

impl Found {
    fn is_after(&self, other: &Found) -> bool {
        other.from_us < self.from_us && other.to_us <= self.from_us
    }

    fn is_around(&self, other: &Found) -> bool {
        (self.from_us..=self.to_us).contains(&other.from_us)
    }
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
    let given = given.ok_or("you have given no answer yet")?;
    let is_known = crate::rules::names(wanted).all(|name| figures.contains_key(name));
    let is_right = is_known && answers(given, &fill(wanted, |name| figures.get(name).cloned()), check.any);
    if is_right {
        Ok(format!("your answer is '{given}'"))
    } else {
        Err(format!("'{given}' is not what your run shows"))
    }
}

/// Judges a check by the documents of its source, and adds to the evidence. Both results say what was seen.
pub fn weigh(
    check: &Check,
    place: &str,
    mut found: Vec<Found>,
    events: &[Event],
    evidence: &mut Evidence,
) -> Result<String, String> {
    if found.is_empty() {
        return Err(format!("{place}: none so far"));
    }
    keep_timely(check, &mut found, events, evidence).map_err(|why| format!("{place}: {why}"))?;

    let (passing, failing): (Vec<Found>, Vec<Found>) =
        found.into_iter().partition(|one| meets(check, &one.document).is_ok());
    let newest = &passing.last().or(failing.last()).expect("a document is left").document;
    let seen = meets(check, newest).map_err(|why| format!("{place}: {why}"))?;

    for (name, path) in &check.keep {
        evidence.figures.insert(name.clone(), text(&get(newest, path)));
    }
    if let Some(name) = &check.name {
        evidence.named.insert(name.clone(), passing);
    }
    Ok(format!("{place}: {}", if seen.is_empty() { "found" } else { &seen }))
}

/// Keeps the documents whose time fits `during`, `after` and `around`. Fails if none is left.
fn keep_timely(
    check: &Check,
    found: &mut Vec<Found>,
    events: &[Event],
    evidence: &Evidence,
) -> Result<(), String> {
    if let Some(kind) = &check.during {
        let mut faults = plait_story::incidents(events);
        faults.retain(|fault| is_of_kind(fault, kind));
        found.retain(|one| {
            faults
                .iter()
                .any(|fault| fault.from_us <= one.to_us && one.from_us <= fault.to_us.unwrap_or(u64::MAX))
        });
        if found.is_empty() {
            return Err(format!("none during a fault of the kind '{kind}'"));
        }
    }

    if let Some(name) = &check.after {
        found.retain(|one| evidence.of(name).iter().any(|other| one.is_after(other)));
        if found.is_empty() {
            return Err(format!("none came after {name}"));
        }
    }

    if let Some(name) = &check.around {
        found.retain(|one| evidence.of(name).iter().any(|other| one.is_around(other)));
        if found.is_empty() {
            return Err(format!("none was under way at the time of {name}"));
        }
    }
    Ok(())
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
        let begins = |words: &[String]| {
            let mut words = words.iter();
            start
                .split_whitespace()
                .all(|wanted| words.next().is_some_and(|word| word.eq_ignore_ascii_case(wanted)))
        };
        let found = journal().into_iter().filter(|entry| begins(&entry.words) || begins(&entry.typed)).map(
            |mut entry| {
                entry.result["exit"] = entry.exit.into();
                Found { document: entry.result, from_us: entry.from_us, to_us: entry.to_us }
            },
        );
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
