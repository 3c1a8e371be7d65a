//! The journal of the commands that were run on a lab's cluster, with their results.
//!
//! `plait` appends to it when a command ends. Checks read it, and `plait lab export` lists it.

use plait_control::home::Place;
pub use plait_lesson::record::Entry;
use serde_json::Value;
use std::io::Write;
use std::path::PathBuf;

/// If this variable is set, a command is a part of a check, and is not recorded.
pub(crate) const CHECKING: &str = "PLAIT_LAB_CHECKING";
/// A larger result is left out of its entry, in bytes. Only the end of a longer journal is read.
const ENTRY_BYTES_MAX: usize = 64 << 10;
const JOURNAL_BYTES_MAX: u64 = 8 << 20;

pub(crate) fn path(place: &Place) -> PathBuf {
    place.lab().join("journal.ndjson")
}

/// Records a command, if the cluster belongs to a lab.
pub fn add(place: &Place, mut entry: Entry) -> std::io::Result<()> {
    if !place.lab().exists() || std::env::var_os(CHECKING).is_some() {
        return Ok(());
    }
    if entry.result.to_string().len() > ENTRY_BYTES_MAX {
        entry.result = Value::Null;
    }
    let line = serde_json::to_string(&entry)? + "\n";
    std::fs::File::options().create(true).append(true).open(path(place))?.write_all(line.as_bytes())
}

pub(crate) fn read(place: &Place) -> Vec<Entry> {
    let text = plait_control::tail::end_of(&path(place), JOURNAL_BYTES_MAX).unwrap_or_default();
    text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}
