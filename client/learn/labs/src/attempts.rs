//! Each attempt at a lab, as one line for the export. Starting a lab again erases no hint and no use of `solve`.

use plait_control::fail::Res;
use plait_control::home;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

fn path(shelf: &Path, id: &str) -> PathBuf {
    shelf.join(format!("{id}.attempts"))
}

/// The attempts, by the time of their start.
fn read(shelf: &Path, id: &str) -> BTreeMap<u64, String> {
    serde_json::from_slice(&std::fs::read(path(shelf, id)).unwrap_or_default()).unwrap_or_default()
}

/// Formats microseconds since 1970 as a date and a time in UTC.
pub(crate) fn date(us: u64) -> String {
    humantime::format_rfc3339_seconds(SystemTime::UNIX_EPOCH + Duration::from_micros(us)).to_string()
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
