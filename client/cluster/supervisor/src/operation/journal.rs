//! The journal of a cluster's long operations: the one that runs, with its undos, and the notes of unfinished ones.
//!
//! It is `.operations/NAME.json` beside the clusters, because a restore exchanges the cluster's own directory.
//! Invariant: a journal that can't be read is an error, and is never overwritten.

use super::{Note, Stored, Undo};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Fail, Finding, Res};
use crate::home::{self, Place};
use crate::process::Process;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};

const FORMAT: u32 = 1;

/// An [`Undo`] or a [`Note`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub name: String,
    /// The id of the only cluster for which it holds. `None`: it holds for any.
    cluster: Option<String>,
    value: Value,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Running {
    pub title: String,
    pub process: Process,
    /// The newest step. `None` during the check.
    pub step: Option<String>,
    pub undos: Vec<Entry>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Journal {
    format: u32,
    pub running: Option<Running>,
    /// The reason why a killed operation was not undone. The next operation removes it.
    pub not_undone: Option<Fail>,
    notes: Vec<Entry>,
}

/// The journal of a cluster, its lock, or the log of its guards.
pub(super) fn file(place: &Place, extension: &str) -> PathBuf {
    place.home.join(".operations").join(format!("{}.{extension}", place.name))
}

fn damaged(path: &Path, why: impl ToString, then: &str) -> Fail {
    Fail::state(format!("{} is damaged", path.display()), why.to_string())
        .next(format!("repair it, or remove it; {then}"))
}

/// Reads a file of JSON that an operation has written. `None` only if it does not exist. `then` tells the user what to
/// do after removing a damaged one.
pub fn read<T: DeserializeOwned>(path: &Path, then: &str) -> Res<Option<T>> {
    match std::fs::read(path) {
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(Fail::file("read", path, &e)),
        Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(|e| damaged(path, e, then)),
    }
}

const THEN: &str =
    "then `plait status` shows whether a fault is active, and the last operation can be run again";

impl Entry {
    pub(super) fn of<T: Stored>(place: &Place, value: &T) -> Entry {
        let cluster = Cluster::load(place).ok().filter(|_| !T::OUTLIVES_CLUSTER).map(|cluster| cluster.id);
        Entry { name: T::NAME.to_owned(), cluster, value: serde_json::json!(value) }
    }

    fn holds(&self, place: &Place) -> bool {
        // A cluster whose file has a mistake is still the same.
        let is_present =
            |id: &String| Cluster::load(place).map_or(place.exists(), |cluster| cluster.id == *id);
        self.cluster.as_ref().is_none_or(is_present)
    }

    fn value<T: Stored>(&self, place: &Place) -> Res<T> {
        T::deserialize(&self.value)
            .map_err(|e| damaged(&file(place, "json"), format!("{}: {e}", self.name), THEN))
    }

    /// Carries out this entry, whose name is that of `U`.
    pub async fn undo_as<U: Undo>(&self, ctx: &Context) -> Res<String> {
        self.value::<U>(&ctx.place)?.undo(ctx).await
    }

    /// The error for an entry whose name no [`Undo`] has.
    pub fn unknown(&self, ctx: &Context) -> Fail {
        damaged(&file(&ctx.place, "json"), format!("this program can't undo '{}'", self.name), THEN)
    }

    pub(super) async fn undo(&self, ctx: &Context) -> Res<String> {
        match ctx.undoer {
            _ if !self.holds(&ctx.place) => Ok(String::new()),
            Some(undoer) => undoer(ctx, self).await,
            None => Err(self.unknown(ctx)),
        }
    }
}

impl Journal {
    const EMPTY: Journal = Journal { format: FORMAT, running: None, not_undone: None, notes: Vec::new() };

    pub fn of(place: &Place) -> Res<Journal> {
        let path = file(place, "json");
        match read::<Journal>(&path, THEN)?.unwrap_or(Journal::EMPTY) {
            journal if journal.format == FORMAT => Ok(journal),
            journal => Err(Fail::state(
                format!("{} can't be used", path.display()),
                format!("it has format {}", journal.format),
            )
            .next("finish the operation with the release that has begun it")),
        }
    }

    /// Takes out the operation that has run, and the notes of clusters that are gone.
    pub fn end(place: &Place, not_undone: Option<Fail>) -> Res<()> {
        Journal::change(place, |journal| {
            (journal.running, journal.not_undone) = (None, not_undone);
            journal.notes.retain(|note| note.holds(place));
        })
    }

    pub fn change(place: &Place, change: impl FnOnce(&mut Journal)) -> Res<()> {
        let (before, path) = (Journal::of(place)?, file(place, "json"));
        let mut journal = before.clone();
        change(&mut journal);
        match journal {
            _ if journal == before => Ok(()),
            _ if journal == Journal::EMPTY => home::remove(&path),
            _ => home::replace(&path, &serde_json::json!(journal).to_string()),
        }
    }
}

/// The note of this type, if the present cluster has one.
pub fn note<N: Note>(place: &Place) -> Res<Option<N>> {
    let notes = Journal::of(place)?.notes;
    notes.iter().find(|it| it.name == N::NAME && it.holds(place)).map(|it| it.value(place)).transpose()
}

/// Replaces or removes the note of this type.
pub fn set_note<N: Note>(place: &Place, note: Option<&N>) -> Res<()> {
    Journal::change(place, |journal| {
        // The note of a cluster that was replaced stays until the operation ends, because that cluster may come back.
        journal.notes.retain(|it| it.name != N::NAME || !it.holds(place));
        journal.notes.extend(note.map(|note| Entry::of(place, note)));
    })
}

/// Removes the journal of a cluster that was wiped, unless an operation has something to undo.
pub fn remove(place: &Place) -> Res<()> {
    if Journal::of(place)
        .is_ok_and(|journal| journal.running.is_some_and(|running| !running.undos.is_empty()))
    {
        return Ok(());
    }
    ["json", "log"].into_iter().try_for_each(|extension| home::remove(&file(place, extension)))
}

/// True while the command of an operation on this cluster runs.
pub fn is_busy(place: &Place) -> bool {
    Journal::of(place).is_ok_and(|journal| journal.running.is_some_and(|running| running.process.alive()))
}

/// True if the command of an operation with this title runs.
pub fn is_running(place: &Place, title: &str) -> bool {
    let running = Journal::of(place).ok().and_then(|journal| journal.running);
    running.is_some_and(|running| running.title == title && running.process.alive())
}

/// A failure as a finding of `plait status`.
pub fn finding_of(about: &'static str, fail: Fail) -> Finding {
    let found = format!("{}: {}.", fail.what, fail.why.lines().next().unwrap_or_default());
    Finding { about, serious: true, found, next: fail.next.into_iter().next() }
}

/// A damaged journal, or a killed operation that is not undone.
pub fn finding(ctx: &Context) -> Option<Finding> {
    match Journal::of(&ctx.place) {
        Err(fail) | Ok(Journal { not_undone: Some(fail), .. }) => Some(finding_of("operation", fail)),
        Ok(journal) => {
            journal.running.filter(|left| !left.undos.is_empty() && !left.process.alive()).map(|left| {
                let step = left.step.map(|step| format!(" in its step '{step}'")).unwrap_or_default();
                Finding {
                    about: "operation",
                    serious: false,
                    found: format!("The {} was killed{step}, and is not undone yet.", left.title),
                    next: Some(format!("if that lasts, undo it: {}", ctx.command("undo-operation"))),
                }
            })
        }
    }
}
