//! The file of `plait chaos zoo --record`: a JSON object with the seed that finds each planted bug.
//!
//! A recorded seed only changes the order of a search. It must find its bug and pass the control run like any other.

use crate::cli::Usage;
use plait_world::zoo::Bug;
use std::collections::BTreeMap;
use std::path::Path;

/// The seed for each bug's name. `None` means that the bug must be searched for.
pub type RecordedSeeds = BTreeMap<String, Option<u64>>;

pub fn read(file: &Path) -> Result<RecordedSeeds, Usage> {
    let unreadable =
        |why: String| Usage(format!("{}: {why}; name a file that `zoo --record` wrote", file.display()));

    let bytes = std::fs::read(file).map_err(|why| unreadable(why.to_string()))?;
    serde_json::from_slice(&bytes).map_err(|why| unreadable(why.to_string()))
}

/// Like [`read`], but a missing file has no seeds.
pub fn read_or_empty(file: &Path) -> Result<RecordedSeeds, Usage> {
    if file.exists() { read(file) } else { Ok(RecordedSeeds::new()) }
}

/// Writes these seeds into the file. It keeps those of all other bugs that still exist.
pub fn update(file: &Path, found: RecordedSeeds) -> Result<(), Usage> {
    let mut seeds = read_or_empty(file)?;
    seeds.retain(|name, _| Bug::parse(name).is_some());
    seeds.extend(found);

    let text = serde_json::to_string_pretty(&seeds).expect("JSON prints") + "\n";
    std::fs::write(file, text)
        .map_err(|why| Usage(format!("{}: {why}; name a file that can be written", file.display())))
}
