//! An assignment is a lab in which the student writes a program. Its folder has `assignment.toml` in place of `lab.toml`.
//!
//! Like a lab, it may come from anybody. So its rules are queries, and the only code that runs is the student's command.

use crate::folder::{self, Files};
use plait_words::fail::{Fail, Res};
use plait_words::like::Like;
use serde::Deserialize;
use std::path::Path;

pub const FILE: &str = "assignment.toml";

#[derive(Debug, Clone)]
pub struct Assignment {
    /// The name of its folder, as in `31-idempotent-checkout`.
    pub id: String,
    /// The content of `text.md`.
    pub text: String,
    /// The content of the file that [`Task::starter`] names.
    pub starter: String,
    pub task: Task,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Task {
    pub title: String,
    pub minutes: u32,
    /// The name of the starter program, which is in Python.
    pub starter: String,
    /// True if the program also runs as a worker, with the argument `worker`.
    #[serde(default)]
    pub worker: bool,
    /// Statements that run once, and before each order.
    pub setup: String,
    pub before: Option<String>,
    /// A query with one row for each order.
    pub orders: String,
    /// The faults of the sweep that are injected. A solution must give the first one a chance.
    pub faults: Vec<String>,
    /// The server that the task names. `None`: Plait's own.
    pub like: Option<Like>,
    /// True if the retry after a fault may meet a second one.
    #[serde(default)]
    pub twice: bool,
    #[serde(default)]
    pub hints: Vec<String>,
    #[serde(default, rename = "check")]
    pub checks: Vec<Check>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Check {
    /// The harm that a row of `sql` proves, as a clause.
    pub harm: String,
    pub sql: String,
    /// A command of the cache, in which `{order}` is the order's name. `sql` has its integer answer in `@plait_cache`.
    pub cache: Option<String>,
    /// True if it must also hold between two requests of the program. Races check that.
    #[serde(default)]
    pub always: bool,
}

fn parse(id: &str, dir: &Path, files: &Files) -> Res<Assignment> {
    let source = folder::text_of(id, dir, files, FILE)?;
    let task: Task = folder::from_toml(id, &dir.join(FILE), &source)?;
    Ok(Assignment {
        id: id.to_owned(),
        text: folder::text_of(id, dir, files, "text.md")?.trim().to_owned(),
        starter: folder::text_of(id, dir, files, &task.starter)?,
        task,
    })
}

fn read(dir: &Path) -> Res<Assignment> {
    parse(&folder::name_of(dir)?, dir, &folder::files_in(dir)?)
}

/// The built-in assignments, and then those in the directory `more`.
pub fn every(more: Option<&Path>) -> Res<Vec<Assignment>> {
    let built_in = folder::built_in(FILE).map(|(id, files)| parse(id, Path::new(id), &files));
    let mut all = built_in.collect::<Res<Vec<_>>>()?;
    let Some(more) = more else { return Ok(all) };

    for dir in folder::folders_with(FILE, more)? {
        let own = read(&dir)?;
        all.retain(|known| known.id != own.id);
        all.push(own);
    }
    Ok(all)
}

/// Finds an assignment as [`folder::find`] finds a lab. `None` if the name means none.
pub fn find(name: &str, more: Option<&Path>) -> Res<Option<Assignment>> {
    if Path::new(name).join(FILE).exists() {
        return read(Path::new(name)).map(Some);
    }
    if name.contains('/') || name == "." {
        return Ok(None);
    }
    Ok(every(more)?.into_iter().rfind(|it| crate::lab::is_name_of(&it.id, name)))
}

/// Like [`find`], but a name that means none is an error.
pub fn named(name: &str, more: Option<&Path>) -> Res<Assignment> {
    find(name, more)?.ok_or_else(|| {
        Fail::usage(
            format!("there is no assignment '{name}'"),
            "only a lab with a starter program can be graded",
        )
        .next("list them: plait lab ls")
        .next("for the other labs: plait lab check")
    })
}
