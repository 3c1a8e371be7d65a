//! One file of the log, written with direct I/O (bypassing the page cache) where possible.
//!
//! Intuition: the log is written once and in order, and each write is synced. With the page cache, each write
//! is first copied to memory, which costs a third of a sync's time. So whole blocks go directly to the
//! device.
//! The last block of the log is kept in memory, so the next write can extend it without reading it.
//! Invariant: the bytes around a write keep their values. This process knows those values only if it wrote
//! them itself: the initial zeros, or the block kept in memory. In all other cases (a log found at start, an
//! overwritten tail), and if the file system refuses direct I/O, the file switches permanently to the page
//! cache.

use plait_base::Bytes;
use std::fs;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

/// Unit of direct I/O, in bytes: at least one sector of any disk.
const BLOCK: u64 = 4096;

/// A log file that is written with direct I/O where possible. See the module's documentation.
pub struct LogFile {
    file: fs::File,
    direct: Option<Direct>,
}

struct Direct {
    file: fs::File,
    /// Copy of the block that was written last.
    kept: Vec<u8>,
    kept_at: u64,
    /// The file contains only zeros at and after this offset.
    zeros_from: u64,
    /// Buffer for the blocks of the current write, with extra space for alignment.
    buffer: Vec<u8>,
}

impl LogFile {
    /// Uses a file that existed before. Its contents are unknown, so it goes through the page cache.
    pub fn found(file: fs::File) -> LogFile {
        LogFile { file, direct: None }
    }

    /// Uses a file at `path` that was just created and holds `bytes` zeros.
    pub fn made(file: fs::File, path: &Path, bytes: u64) -> LogFile {
        let past_cache = || fs::OpenOptions::new().write(true).custom_flags(libc::O_DIRECT).open(path).ok();
        let direct = if bytes.is_multiple_of(BLOCK) { past_cache() } else { None };
        let direct = direct.map(|file| Direct {
            file,
            kept: Vec::new(),
            kept_at: u64::MAX,
            zeros_from: 0,
            buffer: Vec::new(),
        });
        LogFile { file, direct }
    }

    /// The open file itself.
    pub fn file(&self) -> &fs::File {
        &self.file
    }

    /// Writes these parts one after the other, beginning at offset `at`.
    pub fn write(&mut self, at: u64, parts: &[Bytes]) -> io::Result<()> {
        if let Some(direct) = &mut self.direct {
            match direct.write(at, parts) {
                Ok(true) => return Ok(()),
                Ok(false) => self.direct = None,
                Err(error) if error.raw_os_error() == Some(libc::EINVAL) => self.direct = None,
                Err(error) => return Err(error),
            }
        }
        let mut at = at;
        for part in parts {
            self.file.write_all_at(part, at)?;
            at += part.len() as u64;
        }
        Ok(())
    }

    /// Returns once everything that was written is on the device.
    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

impl Direct {
    /// Returns false if direct I/O is not possible for this write. Then nothing was written.
    fn write(&mut self, at: u64, parts: &[Bytes]) -> io::Result<bool> {
        let bytes = parts.iter().map(|part| part.len() as u64).sum::<u64>();
        let (end, start) = (at + bytes, at - at % BLOCK);
        let stop = end.next_multiple_of(BLOCK);
        let last = stop.saturating_sub(BLOCK);
        let known = |block: u64| block == self.kept_at || block >= self.zeros_from;
        if bytes == 0 {
            return Ok(true);
        }
        if (at > start && !known(start)) || (end < stop && !known(last)) {
            return Ok(false);
        }
        let len = (stop - start) as usize;
        self.buffer.clear();
        self.buffer.resize(len + BLOCK as usize, 0);
        let pad = self.buffer.as_ptr().align_offset(BLOCK as usize);
        let blocks = &mut self.buffer[pad..pad + len];
        if self.kept_at >= start && self.kept_at < stop {
            let place = (self.kept_at - start) as usize;
            blocks[place..place + BLOCK as usize].copy_from_slice(&self.kept);
        }
        let mut place = (at - start) as usize;
        for part in parts {
            blocks[place..place + part.len()].copy_from_slice(part);
            place += part.len();
        }
        self.file.write_all_at(blocks, start)?;
        self.kept.clear();
        self.kept.extend_from_slice(&blocks[len - BLOCK as usize..]);
        self.kept_at = last;
        self.zeros_from = self.zeros_from.max(stop);
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    /// Does the same writes to a file and to a plain vector, and compares them.
    #[test]
    fn bytes_around_a_write_stay_what_they_were() {
        let dir = Scratch::new("direct");
        let path = dir.path().join("wal");
        let size = 16 * BLOCK;
        let mut draws = plait_base::Draws::new(7, "direct", 0);
        for round in 0..200u64 {
            let file = fs::OpenOptions::new().write(true).create(true).truncate(true).open(&path).unwrap();
            file.write_all_at(&vec![0; size as usize], 0).unwrap();
            let mut log = LogFile::made(file, &path, size);
            let mut model = vec![0; size as usize];
            let (mut end, mut turned_back) = (0, false);
            for n in 0..20u8 {
                // Most writes continue at the end; some overwrite earlier bytes.
                let over = draws.below(12) == 0;
                let at = if over { draws.below(end + 1) } else { end };
                let len = draws.below(3 * BLOCK).min(size - at);
                let bytes = vec![n + 1; len as usize];
                let (first, second) = bytes.split_at(bytes.len() / 3);
                log.write(at, &[first, second].map(Bytes::copy_from_slice)).unwrap();
                log.sync().unwrap();
                model[at as usize..][..len as usize].copy_from_slice(&bytes);
                turned_back |= over;
                end = (at + len).max(end);
            }
            assert_eq!(fs::read(&path).unwrap(), model, "round {round}");
            assert!(turned_back || log.direct.is_some() || end == size, "it is still past the cache");
        }
    }
}
