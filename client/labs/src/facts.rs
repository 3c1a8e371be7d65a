//! Finds out whether a check holds. Each source gives JSON documents about the lab's cluster, and the newest one that
//! meets all conditions is the evidence.

use crate::journal;
use crate::lab::Check;
use crate::rules::fill;
use crate::runner;
use crate::sitting::Sitting;
use plait_control::events;
use plait_control::fail::Fail;
use plait_control::ops::{files, sessions};
use plait_control::slot::Slot;
use plait_library::Admin;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest wait for a node's answer. A frozen node never gives one.
const ASK_MAX: Duration = Duration::from_secs(10);
const TRAIL_MAX: Duration = Duration::from_secs(2);
/// Number of the newest writes that a check can see.
const WRITES_MAX: u32 = 1024;

pub(crate) type Figures = BTreeMap<String, String>;

/// A document, and the time that it covers, in microseconds since 1970.
struct Found {
    document: Value,
    from_us: u64,
    to_us: u64,
}

fn at(us: u64, document: Value) -> Found {
    Found { document, from_us: us, to_us: us }
}

/// The values in nested tables, each with its dotted path.
pub(crate) fn leaves(value: &Value) -> Vec<(String, &Value)> {
    let below = |(name, inner): (&String, _)| match inner {
        &Value::Object(_) => {
            leaves(inner).into_iter().map(|(path, leaf)| (format!("{name}.{path}"), leaf)).collect()
        }
        _ => vec![(name.clone(), inner)],
    };
    value.as_object().into_iter().flatten().flat_map(below).collect()
}

/// The value at a dotted path. After a list, `count` is its length, and `*` gives the distinct values of its items.
pub(crate) fn get(document: &Value, path: &str) -> Value {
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
fn text(value: &Value) -> String {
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
pub(crate) fn meets(check: &Check, document: &Value) -> Result<String, String> {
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
pub(crate) fn answers(given: &str, wanted: &str, any: bool) -> bool {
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

/// Judges a check, and adds the figures that it keeps. Both results say what was seen, and where.
pub(crate) async fn judge(sitting: &Sitting, check: &Check, figures: &mut Figures) -> Result<String, String> {
    if let Some(wanted) = &check.answer {
        let given = sitting.state.answer.as_deref().ok_or("no answer is written down")?;
        let is_known = crate::rules::names(wanted).all(|name| figures.contains_key(name));
        let is_right =
            is_known && answers(given, &fill(wanted, |name| figures.get(name).cloned()), check.any);
        return if is_right {
            Ok(format!("your answer is '{given}'"))
        } else {
            Err(format!("'{given}' is not what your run shows"))
        };
    }
    let events = events::read(&sitting.ctx.place, sitting.state.ready_us);
    let (place, mut found) = documents(sitting, check, &events).await?;
    if let Some(kind) = &check.during {
        let faults: Vec<_> =
            plait_story::incidents(&events).into_iter().filter(|one| is_of_kind(one, kind)).collect();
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

/// The name of a check's source, and its documents, oldest first.
async fn documents(
    sitting: &Sitting,
    check: &Check,
    events: &[events::Event],
) -> Result<(String, Vec<Found>), String> {
    let now = |document| vec![at(events::now_us(), document)];
    if let Some(slot) = check.node {
        let read = tokio::time::timeout(ASK_MAX, read(sitting, check, slot)).await;
        let document = read
            .unwrap_or_else(|_| Err("it does not answer".into()))
            .map_err(|why| format!("on {slot}: {why}"))?;
        Ok((format!("on {slot}"), now(document)))
    } else if let Some(command) = &check.ask {
        let (exit, mut document) = runner::ask(sitting, command).await.map_err(why)?;
        if document["schema"] == "plait.error/1" {
            return Err(format!("{}: {}", text(&document["what"]), text(&document["why"])));
        }
        document["exit"] = exit.into();
        let verb: Vec<&str> = command.split(' ').take(2).collect();
        Ok((format!("`plait {}`", verb.join(" ")), now(document)))
    } else if let Some(start) = &check.ran {
        let begins = |entry: &journal::Entry| {
            let mut words = entry.words.iter();
            start
                .split_whitespace()
                .all(|wanted| words.next().is_some_and(|word| word.eq_ignore_ascii_case(wanted)))
        };
        let found = journal::read(&sitting.ctx.place).into_iter().filter(begins).map(|mut entry| {
            entry.result["exit"] = entry.exit.into();
            Found { document: entry.result, from_us: entry.from_us, to_us: entry.to_us }
        });
        Ok((format!("finished runs of `plait {start}`"), found.collect()))
    } else if let Some(name) = &check.event {
        let found = events.iter().filter(|event| event.name == *name).map(|event| {
            let mut document = Value::Object(event.facts.clone());
            document["node"] = event.who.clone().into();
            at(event.wall_us, document)
        });
        Ok((format!("events `{name}`"), found.collect()))
    } else if let Some(kind) = &check.fault {
        let found =
            plait_story::incidents(events).into_iter().filter(|one| is_of_kind(one, kind)).map(|one| {
                let seconds = one.to_us.map(|to| (to - one.from_us) as f64 / 1e6);
                let document =
                    json!({ "nodes": one.nodes, "ended": one.to_us.is_some(), "seconds": seconds });
                Found { document, from_us: one.from_us, to_us: one.to_us.unwrap_or(u64::MAX) }
            });
        Ok((format!("faults of the kind '{kind}'"), found.collect()))
    } else {
        let table = check.write.as_deref().unwrap_or_default();
        Ok((format!("writes to `{table}` in the log"), writes(sitting, table).await))
    }
}

fn why(fail: Fail) -> String {
    format!("{}: {}", fail.what, fail.why)
}

/// Reads rows or a file on one node.
async fn read(sitting: &Sitting, check: &Check, slot: Slot) -> Result<Value, String> {
    if let Some(path) = &check.file {
        let bytes = files::read_small(&mut files::client(&sitting.ctx, slot).await.map_err(why)?, path)
            .await
            .map_err(why)?;
        return Ok(json!({ "text": String::from_utf8_lossy(&bytes).trim(), "bytes": bytes.len() }));
    }
    let mut session =
        sessions::SqlSession::open(&sitting.cluster(check.integration).place, slot).await.map_err(why)?;
    let done = session.sql(check.sql.as_deref().unwrap_or_default()).await.map_err(|e| e.to_string())?;
    let rows = done.results.iter().flat_map(|result| &result.rows);
    let rows: Value = rows.map(|row| row.iter().map(plait_library::Value::json).collect::<Value>()).collect();
    Ok(json!({ "value": rows[0][0], "rows": rows }))
}

/// The writes to a table, as each node has applied them since the lab's setup.
async fn writes(sitting: &Sitting, table: &str) -> Vec<Found> {
    let mut found = Vec::new();
    for slot in Slot::ALL {
        let Ok(admin) = Admin::connect(&sitting.ctx.place.admin_socket(slot), TRAIL_MAX).await else {
            continue;
        };
        let Ok(trail) = admin.trail(None, WRITES_MAX).await else { continue };
        let number = |value: &Value| value.as_u64().unwrap_or_default();
        let all = ["refused", "operations"].into_iter().filter_map(|list| trail[list].as_array()).flatten();
        for write in all.filter(|write| write["table"] == table && write["kind"] == "rows") {
            let us = number(&trail["wall_us"])
                .saturating_sub(number(&trail["mono_us"]).saturating_sub(number(&write["applied"])));
            let (refused, reason) = (!write["refusal"].is_null(), &write["refusal"]);
            let document = json!({ "origin": write["origin"], "seqno": write["seqno"], "refused": refused, "reason": reason });
            found.extend((us >= sitting.state.ready_us).then(|| at(us, document)));
        }
    }
    found.sort_by_key(|found| found.from_us);
    found
}
