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
use std::cell::RefCell;
use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

/// Unit of direct I/O, in bytes: at least one sector of any disk.
const BLOCK: u64 = 4096;
/// A larger write goes to the device in slices of this size.
const SLICE_BYTES: usize = 1 << 20;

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
    /// The part whose zeros are only reserved, and not written.
    reserved: Range<u64>,
}

thread_local! {
    /// All files of a thread share it, because new memory costs more than the copying into it.
    static BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; SLICE_BYTES + BLOCK as usize]);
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
            reserved: 0..0,
        });
        LogFile { file, direct }
    }

    /// Notes that the zeros in this range are only reserved. A small write there has a slow sync.
    pub fn with_reserved(mut self, range: Range<u64>) -> LogFile {
        if let Some(direct) = &mut self.direct {
            direct.reserved = range;
        }
        self
    }

    /// The reserved zeros that no write has reached.
    fn reserved(&self) -> Range<u64> {
        self.direct.as_ref().map_or(0..0, |it| it.reserved.start.max(it.zeros_from)..it.reserved.end)
    }

    pub fn has_reserved(&self) -> bool {
        !self.reserved().is_empty()
    }

    /// Writes up to `bytes_max` of the reserved zeros. After an error, the rest stays as it is.
    pub fn fill_reserved(&mut self, bytes_max: u64) {
        let Range { start, end } = self.reserved();
        let Some(direct) = self.direct.as_mut().filter(|_| start < end) else { return };
        let stop = end.min(start + bytes_max.min(SLICE_BYTES as u64));
        let written = with_slice(|slice| {
            let zeros = &mut slice[..(stop - start) as usize];
            zeros.fill(0);
            direct.file.write_all_at(zeros, start)
        });
        direct.reserved = if written.is_ok() { stop..end } else { 0..0 };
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

/// Lends this thread's buffer, aligned as direct I/O demands.
fn with_slice<T>(work: impl FnOnce(&mut [u8]) -> T) -> T {
    BUFFER.with_borrow_mut(|buffer| {
        let pad = buffer.as_ptr().align_offset(BLOCK as usize);
        work(&mut buffer[pad..pad + SLICE_BYTES])
    })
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
        // Only the first and the last block have bytes that the parts don't replace.
        let old = |block: u64, out: &mut [u8]| match block == self.kept_at {
            true => out.copy_from_slice(&self.kept),
            false => out.fill(0),
        };
        let (mut parts, mut part) = (parts.iter(), &[][..]);
        self.kept = with_slice(|slice| {
            let mut len = 0;
            for from in (start..stop).step_by(SLICE_BYTES) {
                len = SLICE_BYTES.min((stop - from) as usize);
                if from == start {
                    old(start, &mut slice[..BLOCK as usize]);
                }
                if from + len as u64 == stop {
                    old(last, &mut slice[len - BLOCK as usize..len]);
                }
                let mut room = &mut slice[at.saturating_sub(from) as usize..len.min((end - from) as usize)];
                while !room.is_empty() {
                    if part.is_empty() {
                        part = parts.next().expect("the parts have as many bytes as the write");
                    }
                    let taken = io::Write::write(&mut room, part)?;
                    part = &part[taken..];
                }
                self.file.write_all_at(&slice[..len], from)?;
            }
            io::Result::Ok(slice[len - BLOCK as usize..len].to_vec())
        })?;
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

    #[test]
    fn reserved_zeros_are_filled_only_behind_the_writes() {
        let dir = Scratch::new("reserved");
        let (path, size) = (dir.path().join("wal"), 4 * SLICE_BYTES);
        let file = fs::File::create(&path).unwrap();
        file.set_len(size as u64).unwrap();
        let mut log = LogFile::made(file, &path, size as u64).with_reserved(0..size as u64);
        let mut model = Vec::new();
        for len in [5, 2 * SLICE_BYTES + 77, 4096, 1, SLICE_BYTES - 83] {
            let bytes: Vec<u8> = (0..len).map(|n| (n % 251) as u8 + 1).collect();
            let parts = [&bytes[..len / 3], &[], &bytes[len / 3..]].map(Bytes::copy_from_slice);
            log.write(model.len() as u64, &parts).unwrap();
            model.extend(bytes);
            log.fill_reserved(8 * BLOCK);
        }
        while log.has_reserved() {
            log.fill_reserved(8 * BLOCK);
        }
        model.resize(size, 0);
        assert!(fs::read(&path).unwrap() == model);
    }
}
