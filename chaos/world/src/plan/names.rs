//! Lets a plan name its faults as the commands of `plait` do. The simulator's own names are finer, and stay valid.

use super::fields::{self, Times};
use super::{BadPlan, FaultKind};
use serde_json::{Map, Value};

/// The entries that end earlier faults.
const ENDS: [&str; 3] = ["start", "resume", "heal"];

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

/// Rewrites the faults with the simulator's names, and returns each with its position among the entries. An entry
/// `start`, `resume` or `heal` is removed, and gives its time to the earlier faults that it ends.
pub(super) fn translate(entries: Vec<Value>) -> Result<Vec<(usize, Value)>, BadPlan> {
    let mut faults = Vec::new();
    for (at, mut entry) in entries.into_iter().enumerate() {
        let bad = |why: String| BadPlan::in_entry("faults", at, &why);
        let word = entry["kind"].as_str().unwrap_or_default().to_owned();
        if ENDS.contains(&word.as_str()) {
            end(&word, &entry, &mut faults).map_err(bad)?;
            continue;
        }

        let Value::Object(given) = &mut entry else {
            return Err(bad(format!("it is {entry}; it must be an object with `kind` and `at_ms`")));
        };
        rename(&word, given).map_err(|why| bad(why.to_owned()))?;
        read_kind(&entry).map_err(bad)?;
        fields::read::<Times>(&entry).map_err(bad)?;
        faults.push((at, entry));
    }
    Ok(faults)
}

/// Like [`fields::read`], but an unknown kind is answered with the words that a person may write.
fn read_kind(entry: &Value) -> Result<FaultKind, String> {
    fields::read(entry).map_err(|why| {
        if FaultKind::NAMES.iter().any(|name| entry["kind"] == *name) {
            return why;
        }
        let mut words: Vec<&str> =
            FaultKind::NAMES.iter().map(|name| FaultKind::word(name)).chain(ENDS).collect();
        words.sort_unstable();
        words.dedup();
        fields::wrong("kind", &entry["kind"], &format!("one of {}", words.join(", ")))
    })
}

/// Gives the time of an entry `start`, `resume` or `heal` to the faults that it ends, if they have no `until_ms`.
fn end(word: &str, entry: &Value, faults: &mut [(usize, Value)]) -> Result<(), String> {
    let Some(now) = entry["at_ms"].as_u64() else {
        return fields::read::<Times>(entry).map(drop);
    };
    let (kinds, said) = match word {
        "start" => ("kill crash kill_all power_off", "a `kill` or `power-off`"),
        "resume" => ("pause sleep", "a `pause` or `sleep`"),
        _ => (HEALED, "a fault of a link, a clock or a disk"),
    };

    let node = &entry["node"];
    let mut has_ended = false;
    for (_, fault) in faults {
        let is_open =
            fault["until_ms"].is_null() && fault["at_ms"].as_u64().is_some_and(|began| began <= now);
        let is_meant = node.is_null() || *node == fault["node"];
        if is_open && is_meant && kinds.split(' ').any(|kind| fault["kind"] == kind) {
            fault["until_ms"] = now.into();
            has_ended = true;
        }
    }
    if has_ended {
        return Ok(());
    }

    let of_node = match node.as_u64() {
        None if node.is_null() => String::new(),
        Some(number @ 1..=3) => format!(" whose `node` is n{number}"),
        _ => return Err(fields::wrong("node", node, fields::NODE)),
    };
    Err(format!(
        "`{word}` ends nothing; it must follow {said}{of_node} that has begun by {now} ms and has no `until_ms`"
    ))
}

/// Replaces the `kind` by the simulator's name. A hyphen and an underscore count as the same.
fn rename(word: &str, fields: &mut Map<String, Value>) -> Result<(), &'static str> {
    let has = |name: &str| fields.contains_key(name);
    let name = word.replace('-', "_");
    let kind = match name.as_str() {
        "power_off" if word == "power_off" && has("point") => "power_off",
        "power_off" if has("node") => "crash",
        "power_off" => {
            fields.entry("point").or_insert("persist".into());
            "power_off"
        }
        "cut" if has("node") && !has("a") => "partition",
        "cut" if has("from") && !has("a") => "one_way",
        "cut" if !has("a") && !has("b") => {
            return Err("a `cut` needs `node`, or `a` and `b`, or `from` and `to`");
        }
        "drop" if has("node") || has("from") || has("a") => {
            return Err("the simulator drops frames on all links, so `drop` takes no nodes");
        }
        "drop" => "loss",
        "clock" => "wall_jump",
        "full_disk" => "full",
        "stop" => {
            return Err(
                "the simulator can't stop one node gracefully; use `kill`, or `upgrade` for all three",
            );
        }
        known if FaultKind::NAMES.contains(&known) => known,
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
                let mut fields = Map::from_iter([(field.to_owned(), 1.into())]);
                rename(FaultKind::word(name), &mut fields).is_ok() && fields["kind"] == name
            };
            assert!(["node", "a", "from", "at_ms"].into_iter().any(read), "{name}");
        }
        let labels: std::collections::BTreeSet<_> =
            FaultKind::NAMES.iter().map(|name| FaultKind::label(name)).collect();
        assert_eq!(labels.len(), FaultKind::NAMES.len());
    }
}
