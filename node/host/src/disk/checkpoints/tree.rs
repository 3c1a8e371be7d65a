//! One sled directory. sled's panics become errors, so that a damaged directory is reported and the node continues.

use plait_replica::generations::Entries as Index;
use std::fs;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

/// Longest wait for sled's file lock. sled's threads release the lock shortly after the handle is dropped.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(5);
const LOCK_LOOK: Duration = Duration::from_millis(2);

const INDEX: &str = "segments";

pub struct Tree(sled::Db);

fn guarded<T>(path: &Path, what: &str, f: impl FnOnce() -> sled::Result<T>) -> Result<T, String> {
    match catch_unwind(AssertUnwindSafe(f)) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(format!("{}: {what}: {error}", path.display())),
        Err(_) => Err(format!("{}: {what}: sled panicked (see the log)", path.display())),
    }
}

impl Tree {
    pub fn open(path: &Path, cache_bytes: u64) -> Result<Tree, String> {
        let config = sled::Config::new().path(path).cache_capacity(cache_bytes).flush_every_ms(None);
        let begin = Instant::now();
        loop {
            match guarded(path, "does not open", || config.open()) {
                Err(why) if why.contains("could not acquire lock") && begin.elapsed() < LOCK_WAIT_MAX => {
                    std::thread::sleep(LOCK_LOOK);
                }
                opened => return opened.map(Tree),
            }
        }
    }

    /// The index of the segments.
    pub fn index(&self) -> Result<Index, String> {
        guarded(Path::new("checkpoint"), "the index can't be read", || {
            // Opening a tree that is not there would write to a valid generation.
            if !self.0.tree_names().iter().any(|name| name == INDEX.as_bytes()) {
                return Ok(Vec::new());
            }
            self.0
                .open_tree(INDEX)?
                .iter()
                .map(|entry| entry.map(|(key, value)| (key.to_vec(), value.to_vec())))
                .collect()
        })
    }

    pub fn set_index(&self, entries: Index) -> Result<(), String> {
        guarded(Path::new("checkpoint"), "the index could not be written", || {
            let index = self.0.open_tree(INDEX)?;
            entries.into_iter().try_for_each(|(key, value)| index.insert(key, value).map(drop))?;
            self.0.flush().map(drop)
        })
    }

    /// Calls `each` with the rows that formats 7 and 8 have stored in sled itself, in key order.
    pub fn scan(&self, each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), String> {
        guarded(Path::new("checkpoint"), "a row can't be read", || {
            for row in self.0.iter() {
                let (key, value) = row?;
                each(&key, &value);
            }
            Ok(())
        })
    }
}

/// Frees the buffers and pages of closed trees. sled defers that until later operations, which may never come.
pub fn free_garbage() {
    // Each round frees at most 8 lists of 64 objects, and costs less than a microsecond if there are none.
    for _ in 0..4096 {
        sled::crossbeam_pin().flush();
    }
}

/// Syncs each file under the directory, and the directories themselves.
pub fn sync_files(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            sync_files(&path)?;
        } else {
            fs::File::open(&path)?.sync_all()?;
        }
    }
    fs::File::open(dir)?.sync_all()
}
