//! The assignment that was started last. It has no cluster, so this keeps only its name and the hints that were given.

use crate::attempts;
use crate::sitting::shelf;
use plait_control::context::Context;
use plait_control::events::now_us;
use plait_control::fail::Res;
use plait_control::home;
use plait_lesson::assignment::{self, Assignment};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf, absolute};

#[derive(Debug, Serialize, Deserialize)]
pub struct Homework {
    /// A number, an id, or an absolute path.
    pub name: String,
    /// The instructor's folder of labs.
    pub labs: Option<PathBuf>,
    hints: usize,
}

fn path(ctx: &Context) -> PathBuf {
    shelf(ctx).join("assignment")
}

impl Homework {
    pub fn open(ctx: &Context, name: &str, labs: Option<&Path>) -> Res<()> {
        let folder = absolute(name).ok().filter(|it| it.join(assignment::FILE).exists());
        let name = folder.map_or(name.to_owned(), |it| it.display().to_string());
        Homework { name, labs: labs.and_then(|it| absolute(it).ok()), hints: 0 }.save(ctx)
    }

    pub fn current(ctx: &Context) -> Option<Homework> {
        serde_json::from_slice(&std::fs::read(path(ctx)).ok()?).ok()
    }

    /// Returns false if none was open.
    pub fn close(ctx: &Context) -> bool {
        std::fs::remove_file(path(ctx)).is_ok()
    }

    fn save(&self, ctx: &Context) -> Res<()> {
        home::make_dir(&shelf(ctx))?;
        home::replace(&path(ctx), &serde_json::to_string(self).unwrap_or_default())
    }

    pub fn assignment(&self) -> Res<Assignment> {
        assignment::named(&self.name, self.labs.as_deref())
    }

    /// Gives one more hint, if one is left. Returns all that were given.
    pub fn hint<'a>(&mut self, ctx: &Context, assignment: &'a Assignment) -> Res<&'a [String]> {
        let all = &assignment.task.hints;
        if self.hints < all.len() {
            self.hints += 1;
            attempts::note(&shelf(ctx), &assignment.id, now_us(), format!("hint {}", self.hints))?;
            self.save(ctx)?;
        }
        Ok(&all[..self.hints.min(all.len())])
    }
}
