//! The mount point while nothing is mounted on it. It must take no writes, because no node would ever show them.
//!
//! Permissions do not stop root. So an unused mount point is a regular file with a note, and every path below it
//! fails with `ENOTDIR`. For a mount it becomes a directory in which `var`, `pub` and `app` are such notes. They
//! protect the moments around mounting and unmounting, and the time after a crash of the machine.
//! Invariant: nothing but these notes is ever deleted.

use crate::{Error, system};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

const NOTE: &str = "The shared files of a Plait node are mounted here while it runs. `plait status` says why they are not.\n";
/// The entries of the tree's root.
const TOP: [&str; 3] = ["var", "pub", "app"];

fn is_note(path: &Path) -> bool {
    let may_be = |found: fs::Metadata| found.is_file() && found.len() <= NOTE.len() as u64;
    // After a power cut a note may be empty.
    fs::symlink_metadata(path).is_ok_and(may_be)
        && fs::read(path).is_ok_and(|text| NOTE.as_bytes().starts_with(&text))
}

/// True if the path is a note, or a directory with nothing but notes.
fn has_only_notes(path: &Path) -> bool {
    let is_ours =
        |entry: fs::DirEntry| TOP.iter().any(|name| entry.file_name() == *name) && is_note(&entry.path());
    is_note(path) || fs::read_dir(path).is_ok_and(|mut entries| entries.all(|entry| entry.is_ok_and(is_ours)))
}

fn write_note(path: &Path) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(NOTE.as_bytes())?;
    file.set_permissions(Permissions::from_mode(0o444))
}

/// Adds the notes that a directory lacks. A directory that this user can't write needs none.
fn add_notes(directory: &Path) {
    for name in TOP {
        let _ = write_note(&directory.join(name));
    }
}

fn remove_notes(path: &Path) -> io::Result<()> {
    if is_note(path) {
        return fs::remove_file(path);
    }
    TOP.iter().map(|name| path.join(name)).filter(|note| is_note(note)).try_for_each(fs::remove_file)?;
    fs::remove_dir(path)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// Puts what `make` creates in the place of a mount point that has only notes, or is missing.
fn replace(point: &Path, make: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    let next = point.with_file_name(format!(".{}.next", point.file_name().unwrap_or_default().display()));
    remove_notes(&next)?;
    make(&next)?;
    if renameat_with(CWD, &next, CWD, point, RenameFlags::EXCHANGE).is_err() {
        // The mount point is missing, or its file system can't exchange two names.
        let moved = remove_notes(point).and_then(|()| fs::rename(&next, point));
        return moved.inspect_err(|_| drop(remove_notes(&next)));
    }
    remove_notes(&next).or_else(|_| move_aside(&next, point).map(drop))
}

/// Renames `path` to a free name beside the mount point, and returns that name.
fn move_aside(path: &Path, point: &Path) -> io::Result<PathBuf> {
    let mut names = (1..).map(|number| point.with_added_extension(format!("local-{number}")));
    let aside = names.find(|name| fs::symlink_metadata(name).is_err()).expect("some name is free");
    fs::rename(path, &aside).map(|()| aside)
}

/// Makes a directory and its missing ancestors, so that other users can pass through them whatever the umask is.
fn make_passage(directory: &Path) -> io::Result<()> {
    if directory.as_os_str().is_empty() || directory.is_dir() {
        return Ok(());
    }
    directory.parent().map_or(Ok(()), make_passage)?;
    match fs::create_dir(directory) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && directory.is_dir() => Ok(()),
        made => made.and_then(|()| fs::set_permissions(directory, Permissions::from_mode(0o755))),
    }
}

/// Fails if a node has its files mounted here. Does not touch the mount, whose node may be paused.
fn check_unused(point: &Path) -> io::Result<()> {
    let why = "another node has its files mounted there";
    if system::is_mounted(point) { Err(io::Error::new(ErrorKind::ResourceBusy, why)) } else { Ok(()) }
}

/// Makes a directory to mount on, and returns its canonical path.
pub fn open(point: &Path) -> io::Result<PathBuf> {
    check_unused(point)?;
    point.parent().map_or(Ok(()), make_passage)?;
    if is_note(point) || fs::symlink_metadata(point).is_err() {
        replace(point, |next| fs::create_dir(next).map(|()| add_notes(next)))?;
    }
    if !point.is_dir() {
        return Err(ErrorKind::NotADirectory.into());
    }
    add_notes(point);
    point.canonicalize()
}

/// Turns an unused mount point into a note. A symbolic link, or a directory with other contents, stays.
pub(crate) fn close(point: &Path) {
    let is_ours = |found: fs::Metadata| found.is_dir() && has_only_notes(point);
    if check_unused(point).is_ok()
        && fs::symlink_metadata(point).is_ok_and(is_ours)
        && let Err(error) = replace(point, write_note)
    {
        tracing::debug!(%error, point = %point.display(), "the mount point stays a directory");
    }
}

/// Makes a mount point that takes no writes, for a node that does not mount its files.
pub fn block(point: &Path) -> Result<(), Error> {
    open(point).map(|_| close(point)).map_err(|why| Error::Mount { directory: point.to_owned(), why })
}

/// Moves away what programs have written to a mount point while nothing was mounted, because a mount would hide it.
/// Returns its new place; `None` if there was nothing. Fails if the mount point is in use.
pub fn vacate(point: &Path) -> Result<Option<PathBuf>, Error> {
    if !has_files(point)? {
        return Ok(None);
    }
    move_aside(point, point).map(Some).map_err(|why| Error::Mount { directory: point.to_owned(), why })
}

/// True if a mount would hide somebody's files here. Fails if the mount point is in use.
pub fn has_files(point: &Path) -> Result<bool, Error> {
    check_unused(point).map_err(|why| Error::Mount { directory: point.to_owned(), why })?;
    Ok(fs::symlink_metadata(point).is_ok_and(|found| !found.is_symlink()) && !has_only_notes(point))
}

/// Removes an unused mount point, unless it has other contents than the notes.
pub fn remove(point: &Path) {
    if check_unused(point).is_ok() && has_only_notes(point) {
        let _ = remove_notes(point);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_point_takes_no_writes_and_loses_no_files() {
        let home = std::env::temp_dir().join(format!("plait-point-{}", std::process::id()));
        let point = home.join("mounts/n1");
        let refused =
            |path: &str| fs::create_dir_all(point.join(path)).unwrap_err().kind() == ErrorKind::NotADirectory;
        block(&point).unwrap();
        assert!(refused("var/log") && refused("other"));
        assert!(open(&point).unwrap().is_dir() && refused("var/log") && refused("pub/media"));
        fs::write(point.join("stray"), "mine").unwrap();
        close(&point);
        remove(&point);
        let aside = vacate(&point).unwrap().expect("it has a file");
        assert_eq!(fs::read(aside.join("stray")).unwrap(), b"mine");
        block(&point).unwrap();
        assert_eq!(vacate(&point).unwrap(), None);
        remove(&point);
        assert_eq!(fs::read_dir(home.join("mounts")).unwrap().count(), 1, "only the stray files are left");
        fs::remove_dir_all(&home).unwrap();
    }
}
