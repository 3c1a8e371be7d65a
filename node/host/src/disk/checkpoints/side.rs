//! The real files of one checkpoint: `checkpoint-a.segments`, `.plain` and `.head`, and the index in the sled directory `checkpoint-a`.
//!
//! On Linux, sled's `flush` uses `sync_file_range`, which syncs neither the disk's own cache nor the file's size. So
//! its files are synced here too. sled is open only during a call.

use super::tree::{self, Tree};
use crate::disk::fault::Injected;
use crate::disk::space::check_floor;
use plait_base::kv::Part;
use plait_replica::generations::{Each, Entries, Medium};
use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// A file is synced whenever this much was appended. The log's syncs wait behind each of these, and one sync of a whole
/// checkpoint would take so long that the leader hands over.
const UNSYNCED_BYTES_MAX: usize = 2 << 20;
/// A file is small if it has at most one such part of the free space.
const SMALL_PARTS: u64 = 8;
/// A file is shortened in steps of this size, for the same reason.
const FREED_BYTES_MAX: u64 = 32 << 20;

pub struct Side {
    tree: PathBuf,
    cache_bytes: u64,
    injected: Injected,
    floor_bytes: u64,
    /// The file of each part, from its first write until its sync, with the number of bytes that are not synced.
    written: [Option<(File, usize)>; 2],
    bytes_read: Cell<u64>,
}

fn failed_in(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

impl Side {
    pub fn new(tree: PathBuf, cache_bytes: u64, injected: Injected, floor_bytes: u64) -> Side {
        Side { tree, cache_bytes, injected, floor_bytes, written: [None, None], bytes_read: Cell::new(0) }
    }

    /// The size of both parts.
    pub fn bytes(&self) -> u64 {
        [Part::Sorted, Part::Plain]
            .iter()
            .flat_map(|part| self.path(*part).metadata())
            .map(|it| it.len())
            .sum()
    }

    pub fn bytes_read(&self) -> u64 {
        self.bytes_read.get()
    }

    fn path(&self, part: Part) -> PathBuf {
        self.tree.with_extension(if part == Part::Sorted { "segments" } else { "plain" })
    }

    fn dir(&self) -> &Path {
        self.tree.parent().expect("it is in a data directory")
    }

    fn sync_dir(&self) -> io::Result<()> {
        File::open(self.dir())?.sync_all()
    }

    fn change(
        &mut self,
        part: Part,
        change: impl FnOnce(&File, &mut usize) -> io::Result<()>,
    ) -> Result<(), String> {
        let path = self.path(part);
        let open =
            || File::options().write(true).create(true).truncate(false).open(&path).map(|file| (file, 0));
        let (file, mut unsynced) =
            self.written[part as usize].take().map_or_else(open, Ok).map_err(failed_in(&path))?;
        change(&file, &mut unsynced).map_err(failed_in(&path))?;
        self.written[part as usize] = Some((file, unsynced));
        Ok(())
    }

    /// Removes sled's directory. If sled can't open it, it is moved aside for later inspection.
    fn remove_tree(&self) -> io::Result<()> {
        if !self.tree.exists() {
            return Ok(());
        }
        if Tree::open(&self.tree, self.cache_bytes).is_ok() {
            return fs::remove_dir_all(&self.tree);
        }
        let aside = crate::disk::file::aside_dir(self.dir())?;
        fs::rename(&self.tree, aside.join(self.tree.file_name().expect("the directory has a name")))?;
        File::open(&aside)?.sync_all()
    }
}

impl Medium for Side {
    fn read(&self, part: Part, at: u64, into: &mut [u8]) -> Result<(), String> {
        let path = self.path(part);
        self.bytes_read.update(|bytes| bytes + into.len() as u64);
        File::open(&path).and_then(|file| file.read_exact_at(into, at)).map_err(failed_in(&path))
    }

    fn write(&mut self, part: Part, mut at: u64, bytes: &[u8]) -> Result<(), String> {
        self.injected.check_space().map_err(|error| error.to_string())?;
        // A handle from a checkpoint that was given up may belong to a file that is gone.
        self.written[part as usize].take_if(|_| at == 0);
        let end = at + bytes.len() as u64;
        // A small checkpoint may take some of the floor. Once the data is deleted, nothing else can free the log.
        let floor_bytes = self.floor_bytes.min(SMALL_PARTS * end);
        self.change(part, |file, unsynced| {
            check_floor(file, end, bytes.len() as u64, floor_bytes)?;
            // One large value is one block.
            for piece in bytes.chunks(UNSYNCED_BYTES_MAX) {
                file.write_all_at(piece, at)?;
                (at, *unsynced) = (at + piece.len() as u64, *unsynced + piece.len());
                if *unsynced >= UNSYNCED_BYTES_MAX {
                    file.sync_data()?;
                    *unsynced = 0;
                }
            }
            Ok(())
        })
    }

    fn cut(&mut self, part: Part, end: u64) -> Result<(), String> {
        if self.path(part).metadata().is_ok_and(|file| file.len() <= end) {
            return Ok(());
        }
        self.change(part, |file, _| {
            for step in (1..=file.metadata()?.len().saturating_sub(end) / FREED_BYTES_MAX).rev() {
                file.set_len(end + step * FREED_BYTES_MAX).and_then(|()| file.sync_data())?;
            }
            file.set_len(end.min(file.metadata()?.len()))
        })
    }

    fn sync(&mut self, part: Part) -> Result<(), String> {
        let written = self.written[part as usize].take();
        written.map_or(Ok(()), |(file, _)| file.sync_all()).map_err(failed_in(&self.path(part)))
    }

    fn index(&self) -> Result<Entries, String> {
        Tree::open(&self.tree, self.cache_bytes)?.index()
    }

    fn set_index(&mut self, entries: Entries) -> Result<(), String> {
        self.injected.delay_sync();
        self.injected.check_space().map_err(|error| error.to_string())?;
        self.remove_tree().map_err(failed_in(&self.tree))?;
        Tree::open(&self.tree, self.cache_bytes)?.set_index(entries)?;
        tree::sync_files(&self.tree).and_then(|()| self.sync_dir()).map_err(failed_in(&self.tree))
    }

    fn head(&self) -> Result<Option<Vec<u8>>, String> {
        let path = self.tree.with_extension("head");
        unless_missing(fs::read(&path)).map_err(failed_in(&path))
    }

    fn set_head(&mut self, head: Option<&[u8]>) -> Result<(), String> {
        let (path, fresh) = (self.tree.with_extension("head"), self.tree.with_extension("head.new"));
        let changed = match head {
            None => unless_missing(fs::remove_file(&path)).map(drop),
            Some(head) => fs::write(&fresh, head)
                .and_then(|()| File::open(&fresh)?.sync_all())
                .and_then(|()| fs::rename(&fresh, &path)),
        };
        changed.and_then(|()| self.sync_dir()).map_err(failed_in(&path))
    }

    fn old_rows(&self, each: &mut Each<'_>) -> Result<(), String> {
        Tree::open(&self.tree, self.cache_bytes)?.scan(each)
    }

    fn remove_old_rows(&mut self) -> Result<(), String> {
        self.remove_tree().map_err(failed_in(&self.tree))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn little_is_left_for_the_last_sync() {
        let dir = crate::scratch::Scratch::new("plain");
        let (mut side, mut all) = (Side::new(dir.path().join("a"), 0, Injected::default(), 0), Vec::new());
        for size in [0, 100, UNSYNCED_BYTES_MAX - 1, 3 * UNSYNCED_BYTES_MAX + 5, 1 << 20, 1 << 20] {
            let bytes = vec![size as u8; size];
            side.write(Part::Plain, all.len() as u64, &bytes).unwrap();
            assert!(side.written[1].as_ref().unwrap().1 < UNSYNCED_BYTES_MAX, "{size}");
            all.extend(bytes);
        }
        assert!(fs::read(side.path(Part::Plain)).unwrap() == all);
    }
}
