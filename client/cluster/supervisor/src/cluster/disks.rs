//! Moves a node's data aside, and refuses to start without a majority of the data.

use crate::fail::{Code, Fail, Res};
use crate::home::{self, Place};
use crate::slot::Slot;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

/// Renames a node's directory, so that the node starts empty and no file is lost. Returns the new name, or `None` if
/// there was no directory.
pub fn put_aside(place: &Place, slot: Slot) -> Res<Option<String>> {
    let dir = place.node(slot);
    if !dir.exists() {
        return Ok(None);
    }
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |d| d.as_secs());
    let names = (0..).map(|n| place.dir().join(format!("{slot}.aside-{}", seconds + n)));
    let aside = names.into_iter().find(|aside| !aside.exists()).expect("some name is free");
    // A mount point can't be renamed, and a link must go on leading to the node's own disk.
    let renamed = if dir.is_symlink() {
        Err(std::io::ErrorKind::ResourceBusy.into())
    } else {
        std::fs::rename(&dir, &aside)
    };
    match renamed {
        Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy => move_entries(&dir, &aside)?,
        other => other.map_err(|e| Fail::file("rename", &dir, &e))?,
    }
    Ok(Some(aside.display().to_string()))
}

/// Moves all that a directory holds to a new directory, which may be on another disk.
fn move_entries(dir: &Path, to: &Path) -> Res<()> {
    let entries = std::fs::read_dir(dir).map_err(|e| Fail::file("read", dir, &e))?;
    let paths: Vec<PathBuf> =
        entries.flatten().map(|entry| entry.path()).filter(|path| !path.ends_with("lost+found")).collect();
    home::make_dir(to)?;
    if paths.is_empty() {
        return Ok(());
    }
    let moved = Command::new("mv").arg("--").args(paths).arg(to).output();
    let moved = moved.map_err(|e| Fail::file("move", dir, &e))?;
    if moved.status.success() {
        return Ok(());
    }
    let what = format!("the files of {} can't be moved to {}", dir.display(), to.display());
    Err(Fail::unfit(what, String::from_utf8_lossy(&moved.stderr).trim())
        .next("make room there, and run the command again"))
}

/// Returns an error if two nodes have no data, because it is then impossible to tell which writes were
/// acknowledged.
pub fn refuse_two_empty(place: &Place) -> Res<()> {
    if let [only] = super::slots(place) {
        let lost = || {
            let why =
                format!("{} has no `identity`, and no other node has a copy", place.node(*only).display());
            Fail::new(Code::Unsafe, "the only node has lost its data", why)
                .next("put its directory back, or restore a backup: plait backup restore latest --into NAME")
                .next("begin with nothing: plait down --wipe, then plait up")
        };
        return if place.is_empty(*only) { Err(lost()) } else { Ok(()) };
    }
    let empty: Vec<String> =
        Slot::ALL.into_iter().filter(|slot| place.is_empty(*slot)).map(|s| s.to_string()).collect();
    if empty.len() < 2 {
        return Ok(());
    }
    let whole: Vec<Slot> = Slot::ALL.into_iter().filter(|slot| !place.is_empty(*slot)).collect();
    let fail = Fail::new(
        Code::Unsafe,
        format!("{} of 3 nodes have lost their data ({})", empty.len(), empty.join(", ")),
        format!(
            "{} has no `identity` there, and {} no majority that could say what was acknowledged",
            place.dir().display(),
            if whole.is_empty() { "nobody is left, so there is" } else { "the rest is" }
        ),
    );
    let fail =
        fail.next("put their directories back, if they were moved or are on a disk that is not mounted");
    Err(match whole.first() {
        Some(slot) => fail.next(format!(
            "begin again from what {slot} has: plait bootstrap --node {slot} --i-accept-data-loss"
        )),
        None => fail.next("begin with nothing: plait down --wipe, then plait up"),
    })
}
