//! Each attempt at a lab, as one line for the export. Starting a lab again erases no hint and no use of `solve`.

use jiff::Timestamp;
use plait_control::fail::Res;
use plait_control::home;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

fn path(shelf: &Path, id: &str) -> PathBuf {
    shelf.join(format!("{id}.attempts"))
}

/// The attempts, by the time of their start.
fn read(shelf: &Path, id: &str) -> BTreeMap<u64, String> {
    serde_json::from_slice(&std::fs::read(path(shelf, id)).unwrap_or_default()).unwrap_or_default()
}

/// Formats microseconds since 1970 as a date and a time in UTC.
pub(crate) fn date(us: u64) -> String {
    Timestamp::from_second((us / 1_000_000) as i64).unwrap_or(Timestamp::MAX).to_string()
}

/// Adds the attempt that began at this time, or brings it up to date.
pub(crate) fn note(shelf: &Path, id: &str, began_us: u64, text: String) -> Res<()> {
    let mut all = read(shelf, id);
    all.insert(began_us, text);

    home::make_dir(shelf)?;
    home::replace(&path(shelf, id), &serde_json::to_string(&all).expect("texts are JSON"))
}

pub(crate) fn lines(shelf: &Path, id: &str) -> Vec<String> {
    read(shelf, id).into_iter().map(|(began_us, text)| format!("{}  {text}", date(began_us))).collect()
}

#[test]
fn a_date_has_whole_seconds_in_utc() {
    assert_eq!(date(0), "1970-01-01T00:00:00Z");
    assert_eq!(date(1_709_210_096_999_999), "2024-02-29T12:34:56Z");
}
