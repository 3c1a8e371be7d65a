//! Detects that the data directory was deleted or replaced while the node is running.
//!
//! A process can still write and sync an open file after its deletion. Every write succeeds, but the data is
//! lost when the process exits. The only way to detect this is to check that the path still refers to the
//! open file.
//! Invariant: no write is reported as durable more than [`LOOK_EVERY`] after the deletion.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Shortest time between two checks while the disk is busy. One check takes a few microseconds.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Time between two checks while the disk is idle.
pub const LOOK_WHEN_IDLE: Duration = Duration::from_millis(400);

/// Device and inode, which identify a file.
type Identity = (u64, u64);

fn identity(meta: &fs::Metadata) -> Identity {
    (meta.dev(), meta.ino())
}

/// Remembers the data directory's path, and its device and inode numbers at the time of opening.
pub struct PathWatch {
    dir: PathBuf,
    identity: Identity,
    looked: Instant,
}

impl PathWatch {
    pub fn new(dir: &Path, open: &fs::File) -> io::Result<PathWatch> {
        Ok(PathWatch { dir: dir.to_owned(), identity: identity(&open.metadata()?), looked: Instant::now() })
    }

    /// True if the next check is due.
    pub fn due(&self) -> bool {
        self.looked.elapsed() >= LOOK_EVERY
    }

    /// Checks that the directory and all open files still exist at their paths. The error names the affected
    /// path.
    pub fn look<'a>(&mut self, files: impl Iterator<Item = (String, &'a fs::File)>) -> Result<(), String> {
        self.looked = Instant::now();
        leads_to(&self.dir, self.identity)?;
        for (name, file) in files {
            // Skip a file whose metadata can't be read. Its next sync will fail anyway.
            if let Ok(meta) = file.metadata() {
                leads_to(&self.dir.join(name), identity(&meta))?;
            }
        }
        Ok(())
    }
}

fn leads_to(path: &Path, expected: Identity) -> Result<(), String> {
    match fs::metadata(path) {
        Ok(meta) if identity(&meta) == expected => Ok(()),
        Ok(_) => Err(format!("{} was replaced while this node used it", path.display())),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Err(format!("{} was deleted while this node used it", path.display()))
        }
        // Another error (say, a missing permission) does not prove that the file is gone.
        Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn watched(name: &str) -> (Scratch, PathBuf, fs::File, PathWatch) {
        let scratch = Scratch::new(name);
        let dir = scratch.path().join("n1");
        fs::create_dir(&dir).unwrap();
        let log = fs::File::create(dir.join("log")).unwrap();
        let watch = PathWatch::new(&dir, &fs::File::open(&dir).unwrap()).unwrap();
        (scratch, dir, log, watch)
    }

    fn look(watch: &mut PathWatch, log: &fs::File) -> Result<(), String> {
        watch.look([("log".to_owned(), log)].into_iter())
    }

    #[test]
    fn what_stays_in_its_place_is_left_alone() {
        let (_scratch, dir, log, mut watch) = watched("watch-stays");
        look(&mut watch, &log).unwrap();
        fs::write(dir.join("another"), "x").unwrap();
        look(&mut watch, &log).unwrap();
    }

    #[test]
    fn a_deleted_file_and_a_deleted_directory_are_named() {
        let (_scratch, dir, log, mut watch) = watched("watch-deleted");
        fs::remove_file(dir.join("log")).unwrap();
        let why = look(&mut watch, &log).unwrap_err();
        assert!(why.contains("n1/log was deleted"), "{why}");
        fs::remove_dir_all(&dir).unwrap();
        let why = look(&mut watch, &log).unwrap_err();
        assert!(why.contains("n1 was deleted"), "{why}");
    }

    #[test]
    fn an_equal_copy_in_its_place_is_another_directory() {
        let (scratch, dir, log, mut watch) = watched("watch-replaced");
        fs::rename(&dir, scratch.path().join("old")).unwrap();
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("log"), "").unwrap();
        let why = look(&mut watch, &log).unwrap_err();
        assert!(why.contains("n1 was replaced"), "{why}");
    }
}
