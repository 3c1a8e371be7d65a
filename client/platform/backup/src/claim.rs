//! Keeps backups away from directories that somebody else has filled.
//!
//! Invariant: Plait removes a scratch directory only if it has made it, and lets restic begin a repository only where
//! restic would later remove no file of the user's.

use plait_control::fail::{Code, Fail, Res};
use plait_control::home;
use std::path::{Path, PathBuf};

/// A scratch directory with this file is Plait's.
const MARK: &str = "made-by-plait";
/// The names that restic takes for its own in a repository.
const OF_RESTIC: [&str; 5] = ["data", "index", "keys", "locks", "snapshots"];

/// Some file at or below a path, if there is one. A symbolic link counts as a file.
fn any_file(path: &Path) -> Option<PathBuf> {
    if !path.symlink_metadata().ok()?.is_dir() {
        return Some(path.to_owned());
    }
    path.read_dir().ok()?.flatten().find_map(|entry| any_file(&entry.path()))
}

/// Fails unless the scratch directory may be removed.
pub(crate) fn check_scratch(dir: &Path) -> Res<()> {
    match any_file(dir).filter(|_| !dir.join(MARK).exists()) {
        None => Ok(()),
        Some(file) => {
            let why =
                format!("backups empty {} after each command, and Plait has not made it", dir.display());
            Err(Fail::new(Code::Unsafe, format!("{} is in the way", file.display()), why)
                .next("move that directory elsewhere, and try again"))
        }
    }
}

pub(crate) fn make_scratch(dir: &Path) -> Res<()> {
    home::make_dir(dir)?;
    home::write(&dir.join(MARK), "Plait removes this directory, with all that is in it.\n")
}

/// Fails if a new repository in this directory would include files that are there already.
pub(crate) fn check_new_repository(dir: &Path) -> Res<()> {
    match OF_RESTIC.iter().find_map(|name| any_file(&dir.join(name))) {
        None => Ok(()),
        Some(file) => {
            let why = format!("restic would take {} for its own, and might remove it", file.display());
            Err(Fail::new(Code::Unsafe, format!("{} can't become a repository", dir.display()), why)
                .next("name an empty directory: --repo DIRECTORY"))
        }
    }
}
