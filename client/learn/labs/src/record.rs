//! The results of labs. The newest result of each lab outlives its cluster.

use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::home;
use plait_lesson::record::{Listed, Record};
use std::path::Path;

/// Keeps this result. A lab that was passed stays so when it is begun again.
pub(crate) fn save(record: &Record, shelf: &Path) -> Res<()> {
    let path = shelf.join(format!("{}.json", record.id));
    if !record.passed && read(&path).is_some_and(|earlier| earlier.passed) {
        return Ok(());
    }
    home::make_dir(shelf)?;
    home::replace(&path, &serde_json::to_string(record).expect("a record is JSON"))
}

fn read(path: &Path) -> Option<Record> {
    serde_json::from_slice(&std::fs::read(path).ok()?).ok()
}

/// The results of all labs that were checked in this data directory, sorted by id.
pub fn records(ctx: &Context) -> Vec<Record> {
    let paths = std::fs::read_dir(crate::sitting::shelf(ctx))
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    let mut all: Vec<Record> = paths
        .filter(|path| path.extension().is_some_and(|end| end == "json"))
        .filter_map(|path| read(&path))
        .collect();
    all.sort_by(|a, b| a.id.cmp(&b.id));
    all
}

/// All labs, with the learner's progress. `more` is an instructor's folder.
pub fn list(ctx: &Context, more: Option<&Path>) -> Res<Vec<Listed>> {
    let (records, current) = (records(ctx), crate::Sitting::current(ctx).ok());
    let listed = |lab: crate::Lab| Listed {
        number: lab.number(),
        title: lab.title().to_owned(),
        minutes: lab.minutes(),
        passed: records.iter().any(|record| record.id == lab.id && record.passed),
        under_way: current.as_ref().is_some_and(|sitting| sitting.lab.id == lab.id),
        id: lab.id,
    };
    Ok(crate::all(more)?.into_iter().map(listed).collect())
}
