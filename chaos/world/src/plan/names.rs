//! Lets a plan name its faults as the commands of `plait` do. The simulator's own names are finer, and stay valid.

use super::{BadPlan, FaultKind};
use serde_json::{Map, Value};

/// The kinds that `heal` ends: faults of links and clocks, and a full or slow disk.
const HEALED: &str = "partition cut one_way clog slow throttle loss duplicate reorder flip clock_rate wall_jump full slow_disk";

/// The simulator's names that differ from the commands: each with its command, and with what tells it from the other
/// kinds of that command.
const COMMANDS: [(&str, &str, &str); 7] = [
    ("partition", "cut", " (a node)"),
    ("cut", "cut", " (a link)"),
    ("one_way", "cut", " (one way)"),
    ("crash", "power-off", " (a node)"),
    ("power_off", "power-off", " (all)"),
    ("loss", "drop", ""),
    ("wall_jump", "clock", ""),
];

impl FaultKind {
    /// The word that commands and plans use for one of [`NAMES`](Self::NAMES). Several names may share it.
    pub fn word(name: &str) -> &str {
        COMMANDS.iter().find(|row| row.0 == name).map_or(name, |row| row.1)
    }

    /// The [`word`](Self::word) of a name, with a remark if other names share it.
    pub fn label(name: &str) -> String {
        let remark = COMMANDS.iter().find(|row| row.0 == name).map_or("", |row| row.2);
        format!("{}{remark}", FaultKind::word(name))
    }
}

/// Rewrites the faults with the simulator's names. An entry `start`, `resume` or `heal` is removed, and gives its
/// time to the earlier faults that it ends and that have no `until_ms`.
pub(super) fn translate(entries: &mut Vec<Value>) -> Result<(), BadPlan> {
    let mut faults: Vec<Value> = Vec::new();
    for (at, mut entry) in std::mem::take(entries).into_iter().enumerate() {
        let bad = |why: &str| BadPlan::Json(format!("fault {at}: {why}"));
        let word = entry["kind"].as_str().unwrap_or_default().to_owned();
        if !["start", "resume", "heal"].contains(&word.as_str()) {
            if let Value::Object(fields) = &mut entry {
                rename(&word, fields).map_err(bad)?;
            }
            faults.push(entry);
            continue;
        }
        let now = entry["at_ms"].as_u64().ok_or_else(|| bad("missing field `at_ms`"))?;
        let ends = |fault: &&mut Value| {
            let kind = fault["kind"].as_str().unwrap_or_default();
            let is_open =
                fault["until_ms"].is_null() && fault["at_ms"].as_u64().is_some_and(|began| began <= now);
            let is_meant = entry["node"].is_null() || entry["node"] == fault["node"];
            is_open
                && is_meant
                && match word.as_str() {
                    "start" => ["kill", "crash", "kill_all", "power_off"].contains(&kind),
                    "resume" => ["pause", "sleep"].contains(&kind),
                    _ => HEALED.split(' ').any(|healed| healed == kind),
                }
        };
        let ended: Vec<&mut Value> = faults.iter_mut().filter(ends).collect();
        if ended.is_empty() {
            return Err(bad(&format!("`{word}` ends nothing; list its fault before it, without `until_ms`")));
        }
        ended.into_iter().for_each(|fault| fault["until_ms"] = now.into());
    }
    *entries = faults;
    Ok(())
}

fn rename(word: &str, fields: &mut Map<String, Value>) -> Result<(), &'static str> {
    let has = |name: &str| fields.contains_key(name);
    let kind = match word {
        "power-off" if has("node") => "crash",
        "power-off" => {
            fields.entry("point").or_insert("persist".into());
            "power_off"
        }
        "cut" if has("node") && !has("a") => "partition",
        "cut" if has("from") && !has("a") => "one_way",
        "drop" if has("node") || has("from") || has("a") => {
            return Err("the simulator drops frames on all links, so `drop` takes no nodes");
        }
        "drop" => "loss",
        "clock" => "wall_jump",
        "full-disk" => "full",
        "slow-disk" => "slow_disk",
        "stop" => {
            return Err("the simulator can't stop one node in order; use `kill`, or `upgrade` for all three");
        }
        _ => return Ok(()),
    };
    fields.insert("kind".to_owned(), kind.into());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_that_is_shown_can_be_written_in_a_plan() {
        for &name in FaultKind::NAMES {
            let read = |field: &str| {
                let mut entries = vec![serde_json::json!({ "kind": FaultKind::word(name), field: 1 })];
                translate(&mut entries).is_ok() && entries[0]["kind"] == name
            };
            assert!(["node", "a", "from", "at_ms"].into_iter().any(read), "{name}");
        }
        let labels: std::collections::BTreeSet<_> =
            FaultKind::NAMES.iter().map(|name| FaultKind::label(name)).collect();
        assert_eq!(labels.len(), FaultKind::NAMES.len());
    }
}
