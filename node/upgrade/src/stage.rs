//! Replaces a node's old files by new ones, in steps that may be interrupted anywhere.
//!
//! The new files are made in a subdirectory whose name says how far the work has come ([`Stage`]). When those of
//! all nodes are verified, each node is *sealed*: its identity file gets a format number that no release opens.
//! Then the old files are moved to `format-3`, and the new ones take their place, the identity file last.
//! Invariant: a node's directory holds its whole old state, or is sealed, or holds its whole new state.

use crate::Error;
use plait_base::Slot;
use plait_base::disk::File;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Start of a sealed identity file. The old identity file follows.
pub const SEAL: &[u8] = b"plait-id\xff\xff";

/// Is called with a line for the user, or with `None` before each change on disk.
pub type Progress<'a> = &'a mut dyn FnMut(Option<&str>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The new files are being written.
    Writing,
    /// The new files of all nodes were read back.
    Verified,
    /// The old files are being moved away.
    Moving,
    /// The new files are being moved to their place.
    Placing,
}

const STAGES: [(Stage, &str); 4] = [
    (Stage::Writing, "upgrade.writing"),
    (Stage::Verified, "upgrade.verified"),
    (Stage::Moving, "upgrade.moving"),
    (Stage::Placing, "upgrade.placing"),
];

/// The data directory of one node.
pub struct NodeDir {
    pub slot: Slot,
    pub path: PathBuf,
}

impl NodeDir {
    pub fn new(slot: Slot, path: PathBuf) -> NodeDir {
        NodeDir { slot, path }
    }

    fn at(&self, stage: Stage) -> PathBuf {
        self.path.join(STAGES[stage as usize].1)
    }

    pub fn stage(&self) -> Option<Stage> {
        STAGES.into_iter().map(|(stage, _)| stage).find(|stage| self.at(*stage).exists())
    }

    /// The directory in which the new files are written.
    pub fn new_files(&self) -> PathBuf {
        self.at(Stage::Writing).join("new")
    }

    /// A path for temporary files, which are removed with the stage.
    pub fn scratch(&self) -> PathBuf {
        self.at(Stage::Writing).join("scratch")
    }

    fn identity_path(&self) -> PathBuf {
        self.path.join(File::Identity.to_string())
    }

    /// The bytes of the identity file; empty if there is none.
    pub fn identity(&self) -> Result<Vec<u8>, Error> {
        match fs::read(self.identity_path()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            read => read.map_err(Error::at(&self.identity_path())),
        }
    }

    /// The bytes of the identity file without the seal.
    pub fn old_identity(&self) -> Result<Vec<u8>, Error> {
        self.identity().map(|bytes| bytes.strip_prefix(SEAL).unwrap_or(&bytes).to_vec())
    }

    /// Removes new files that were not put in place.
    pub fn discard(&self, progress: Progress) -> Result<(), Error> {
        let writing = self.at(Stage::Writing);
        if self.at(Stage::Verified).exists() {
            // A half-removed directory must not count as verified.
            rename(&self.at(Stage::Verified), &writing, progress)?;
        }
        if writing.exists() { remove(&writing, progress) } else { Ok(()) }
    }

    pub fn begin(&self, progress: Progress) -> Result<(), Error> {
        let old = self.at(Stage::Writing).join("old");
        for dir in [&self.new_files(), &old] {
            progress(None);
            fs::create_dir_all(dir).map_err(Error::at(dir))?;
        }
        let identity = self.old_identity()?;
        if !identity.is_empty() {
            write(&old.join(File::Identity.to_string()), &identity, progress)?;
        }
        // The seal is written early, so that the later steps need no space on the disk.
        write(&self.at(Stage::Writing).join("seal"), &[SEAL, &identity].concat(), progress)
    }

    pub fn mark_verified(&self, progress: Progress) -> Result<(), Error> {
        rename(&self.at(Stage::Writing), &self.at(Stage::Verified), progress)
    }

    pub fn seal(&self, progress: Progress) -> Result<(), Error> {
        rename(&self.at(Stage::Verified).join("seal"), &self.identity_path(), progress)
    }

    /// Puts verified files in place. Returns the directory with the old files, if it was made by this call.
    pub fn finish(&self, progress: Progress) -> Result<Option<PathBuf>, Error> {
        if self.stage() == Some(Stage::Verified) {
            rename(&self.at(Stage::Verified), &self.at(Stage::Moving), progress)?;
        }
        let (moving, placing) = (self.at(Stage::Moving), self.at(Stage::Placing));
        if moving.exists() {
            for name in names(&self.path)?.iter().filter(|name| is_state(name)) {
                rename(&self.path.join(name), &moving.join("old").join(name), progress)?;
            }
            rename(&moving, &placing, progress)?;
        }
        if !placing.exists() {
            return Ok(None);
        }
        let kept = self.keep_old(&placing.join("old"), progress)?;
        let (new, identity) = (placing.join("new"), File::Identity.to_string());
        if new.join(&identity).exists() {
            for name in names(&new)?.iter().filter(|name| is_state(name)).chain([&identity]) {
                rename(&new.join(name), &self.path.join(name), progress)?;
            }
        }
        remove(&placing, progress)?;
        Ok(kept)
    }

    /// Gives the directory `old` a name that stays. Returns `None` if it is gone or empty.
    fn keep_old(&self, old: &Path, progress: Progress) -> Result<Option<PathBuf>, Error> {
        if !old.exists() || names(old)?.is_empty() {
            return Ok(None);
        }
        let later = (2..).map(|n| self.path.join(format!("format-3.{n}")));
        let kept = std::iter::once(self.path.join("format-3")).chain(later).find(|path| !path.exists());
        let kept = kept.expect("some name is free");
        rename(old, &kept, progress)?;
        Ok(Some(kept))
    }
}

/// True for the files of the log and the checkpoints, and for the list of entries that crashed the node.
fn is_state(name: &str) -> bool {
    name.starts_with("wal-") || name.starts_with("checkpoint-") || name == "ended-by"
}

/// The names in a directory, sorted.
pub fn names(dir: &Path) -> Result<Vec<String>, Error> {
    let name = |entry: std::io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    let listed = fs::read_dir(dir).and_then(|entries| entries.map(name).collect());
    let mut names: Vec<String> = listed.map_err(Error::at(dir))?;
    names.sort();
    Ok(names)
}

/// Writes a file durably.
pub fn write(path: &Path, bytes: &[u8], progress: Progress) -> Result<(), Error> {
    progress(None);
    fs::write(path, bytes).and_then(|()| fs::File::open(path)?.sync_all()).map_err(Error::at(path))?;
    sync_parent(path)
}

fn rename(from: &Path, to: &Path, progress: Progress) -> Result<(), Error> {
    progress(None);
    fs::rename(from, to).map_err(Error::at(from))?;
    sync_parent(to)?;
    sync_parent(from)
}

pub fn remove(dir: &Path, progress: Progress) -> Result<(), Error> {
    progress(None);
    fs::remove_dir_all(dir).map_err(Error::at(dir))?;
    sync_parent(dir)
}

fn sync_parent(path: &Path) -> Result<(), Error> {
    let dir = path.parent().expect("a file is in a directory");
    fs::File::open(dir).and_then(|dir| dir.sync_all()).map_err(Error::at(dir))
}
