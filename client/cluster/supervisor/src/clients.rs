//! The record of what clients have seen on a cluster. Loads and health checks append to it, and explanations read it.
//!
//! It lies beside the events, and has its own file because a load writes several lines a second.

use crate::home::Place;
use crate::tail;
pub use plait_story::{Counts, Observation, Witness};
use std::io::Write;
use std::path::PathBuf;

/// Bytes that are read from the end of the record: about an hour of a load.
const TAIL_BYTES_MAX: u64 = 4 << 20;

pub fn file(place: &Place) -> PathBuf {
    place.events().with_file_name("clients.ndjson")
}

/// Appends an observation. If the disk refuses it, only a later explanation is poorer, so that is no error.
pub fn record(place: &Place, observation: &Observation) {
    let line = format!("{}\n", serde_json::json!(observation));
    let _ = tail::open_log(&file(place)).and_then(|mut file| file.write_all(line.as_bytes()));
}

/// Reads lines of the record, and sorts them by their ends. A line that is cut off is skipped.
pub fn parse<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Observation> {
    let mut all: Vec<Observation> = lines.filter_map(|line| serde_json::from_str(line).ok()).collect();
    all.sort_by_key(|observation| observation.to_us);
    all
}

/// The newest observations, sorted by their ends.
pub fn read(place: &Place) -> Vec<Observation> {
    parse(tail::end_of(&file(place), TAIL_BYTES_MAX).unwrap_or_default().lines())
}
