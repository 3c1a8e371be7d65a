//! The place of a cluster's mounts: `files` in the cluster's directory, or the directory that `files.directory` names.
//!
//! Only its owner can enter a cluster's directory. So programs of other users need the mounts in another place.

use crate::cluster::{MOUNTS, Setting};
use crate::fail::{Code, Fail, Res};
use crate::home::Place;
use crate::slot::Slot;
use std::path::{Path, PathBuf};

fn chosen(settings: &[Setting]) -> Option<&toml::Value> {
    settings.iter().find(|setting| setting.key == MOUNTS).map(|setting| &setting.value)
}

/// The place for nodes that start with these settings.
pub fn next(place: &Place, settings: &[Setting]) -> PathBuf {
    chosen(settings).and_then(toml::Value::as_str).map_or_else(|| place.usual_mounts(), PathBuf::from)
}

/// Refuses a place that is not an absolute path.
pub fn check(settings: &[Setting]) -> Res<()> {
    match chosen(settings) {
        Some(value) if !value.as_str().is_some_and(|path| Path::new(path).is_absolute()) => Err(Fail::usage(
            format!("`{MOUNTS}` can't be {value}"),
            "it names the directory for the mounts of all nodes, with a path that begins with /",
        )
        .next(format!("write the whole path: --set {MOUNTS}=/srv/shop"))),
        _ => Ok(()),
    }
}

fn cannot_mount(directory: &Path, why: impl ToString) -> Fail {
    Fail::unfit(format!("the files can't be mounted in {}", directory.display()), why.to_string())
        .next(format!("choose another directory: --set {MOUNTS}=DIR"))
}

/// Fails if the mounts are to move to a place that has a user's files.
pub fn check_free(place: &Place, slots: &[Slot], settings: &[Setting]) -> Res<()> {
    let next = next(place, settings);
    if [place.mounts(), place.usual_mounts()].contains(&next) {
        return Ok(());
    }

    if let Some(file) = next.ancestors().find(|path| path.is_file()) {
        return Err(cannot_mount(&next, format!("{} is a file", file.display())));
    }
    for point in slots.iter().map(|slot| next.join(slot.to_string())) {
        let has_files = plait_mount::clear(&point).and_then(|_| plait_mount::has_files(&point));
        if has_files.map_err(|error| cannot_mount(&next, error))? {
            let why = format!("{} exists, and Plait has not made it; nothing was changed", point.display());
            return Err(Fail { code: Code::Unsafe, ..cannot_mount(&next, why) });
        }
    }
    Ok(())
}

/// Prepares the mount points while no node runs. Returns a note for each one in which files were found.
pub fn prepare(place: &Place, slots: &[Slot], settings: &[Setting]) -> Res<Vec<String>> {
    let (before, next) = (place.mounts(), next(place, settings));
    let unfit = |error| cannot_mount(&next, error);
    let mut notes = Vec::new();
    for slot in slots {
        let (before, point) = (before.join(slot.to_string()), next.join(slot.to_string()));
        plait_mount::clear(&before).map_err(unfit)?;
        plait_mount::clear(&point).map_err(unfit)?;
        if let Some(aside) = plait_mount::vacate(&point).map_err(unfit)? {
            let (point, aside) = (point.display(), aside.display());
            notes.push(format!("{point} had local files, which no node shows; they are moved to {aside}"));
        }
        plait_mount::block(&point).map_err(unfit)?;
    }
    Ok(notes)
}

/// Removes the mount points of a cluster that is down.
pub fn remove(place: &Place) {
    Slot::ALL.into_iter().for_each(|slot| plait_mount::remove(&place.mount(slot)));
}
