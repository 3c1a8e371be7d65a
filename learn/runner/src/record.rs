//! The results of labs. The newest result of each lab outlives its cluster.

use crate::attempts;
use crate::sitting::shelf;
use plait_control::context::Context;
use plait_control::events::now_us;
use plait_control::fail::Res;
use plait_control::home;
use plait_lesson::assignment::Assignment;
use plait_lesson::record::{Listed, Record, escaped};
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
    let paths = std::fs::read_dir(shelf(ctx)).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut all: Vec<Record> = paths
        .filter(|path| path.extension().is_some_and(|end| end == "json"))
        .filter_map(|path| read(&path))
        .collect();
    all.sort_by(|a, b| a.id.cmp(&b.id));
    for record in &mut all {
        record.attempts = attempts::lines(&shelf(ctx), &record.id);
    }
    all
}

/// Keeps the result of an assignment.
pub fn keep_grade(ctx: &Context, assignment: &Assignment, passed: bool, reason: &str) -> Res<()> {
    let Assignment { id, task, .. } = assignment;
    let word = if passed { "passed" } else { "not passed" };
    attempts::note(&shelf(ctx), id, now_us(), format!("{word}: {reason}"))?;
    save(&Record { id: id.clone(), title: task.title.clone(), passed, ..Record::default() }, &shelf(ctx))
}

/// Writes results as Markdown, with the learner's name and the date below the heading.
pub fn report(records: &[Record]) -> String {
    let mut names = ["PLAIT_STUDENT", "USER", "LOGNAME"].into_iter().filter_map(|it| std::env::var(it).ok());
    let name = names.find(|name| !name.is_empty()).unwrap_or_else(|| "an unnamed learner".to_owned());
    let signature = format!("\n\nExported by {} at {}.\n", escaped(&name), attempts::date(now_us()));
    plait_lesson::report(records).replacen('\n', &signature, 1)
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
