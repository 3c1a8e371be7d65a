//! One file of the log, written with direct I/O (bypassing the page cache) where possible.
//!
//! Intuition: the log is written once and in order, and each write is synced. With the page cache, each write
//! is first copied to memory, which costs a third of a sync's time. So whole blocks go directly to the
//! device.
//! The last block of the log is kept in memory, so the next write can extend it without reading it.
//! Invariant: the bytes around a write keep their values. They are the initial zeros, or in the block kept in memory, or are
//! read from the file, as in a segment that is used again. If the file system refuses direct I/O, the page cache is used.

use plait_base::Bytes;
use std::cell::RefCell;
use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Unit of direct I/O, in bytes: at least one sector of any disk.
const BLOCK: u64 = 4096;
/// A larger write goes to the device in slices of this size.
const SLICE_BYTES: usize = 1 << 20;

/// Old bytes are read in pieces of this size, so that most small writes need no read.
const AHEAD_BYTES: u64 = 64 << 10;

/// A log file that is written with direct I/O where possible. See the module's documentation.
pub struct LogFile {
    file: fs::File,
    direct: Option<Direct>,
}

struct Direct {
    file: fs::File,
    /// Copy of the block that was written last, and perhaps of some that follow it.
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
    /// Uses a file that existed before.
    pub fn found(path: &Path) -> io::Result<LogFile> {
        let file = fs::OpenOptions::new().write(true).open(path)?;
        let bytes = file.metadata()?.len();
        Ok(LogFile::new(file, path, bytes, bytes))
    }

    /// Uses a file at `path` that was just created and holds `bytes` zeros.
    pub fn made(file: fs::File, path: &Path, bytes: u64) -> LogFile {
        LogFile::new(file, path, bytes, 0)
    }

    fn new(file: fs::File, path: &Path, bytes: u64, zeros_from: u64) -> LogFile {
        let past_cache = || plait_system::file::open_direct(path, 0).ok();
        let direct = if bytes.is_multiple_of(BLOCK) { past_cache() } else { None };
        let direct = direct.map(|file| Direct {
            file,
            kept: Vec::new(),
            kept_at: u64::MAX,
            zeros_from,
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
                Ok(()) => return Ok(()),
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
    /// The present bytes of the block at this offset. If it must be read, up to `bytes_max` are read and kept.
    fn block(&mut self, at: u64, bytes_max: u64) -> io::Result<&[u8]> {
        if at.checked_sub(self.kept_at).is_none_or(|offset| offset >= self.kept.len() as u64) {
            self.kept = match self.zeros_from.saturating_sub(at).min(bytes_max) as usize {
                0 => vec![0; BLOCK as usize],
                len => with_slice(|slice| {
                    self.file.read_exact_at(&mut slice[..len], at).map(|()| slice[..len].to_vec())
                })?,
            };
            self.kept_at = at;
        }
        Ok(&self.kept[(at - self.kept_at) as usize..][..BLOCK as usize])
    }

    fn write(&mut self, at: u64, parts: &[Bytes]) -> io::Result<()> {
        let bytes = parts.iter().map(|part| part.len() as u64).sum::<u64>();
        if bytes == 0 {
            return Ok(());
        }
        let (end, start) = (at + bytes, at - at % BLOCK);
        let (stop, ahead) =
            (end.next_multiple_of(BLOCK), if bytes < AHEAD_BYTES { AHEAD_BYTES } else { BLOCK });
        let before = self.block(start, ahead)?[..(at - start) as usize].to_vec();
        let after = self.block(stop - BLOCK, ahead)?[(end + BLOCK - stop) as usize..].to_vec();
        let mut parts =
            [&before[..]].into_iter().chain(parts.iter().map(|part| &part[..])).chain([&after[..]]);
        let mut part = &[][..];
        self.zeros_from = self.zeros_from.max(stop);
        with_slice(|slice| {
            for from in (start..stop).step_by(SLICE_BYTES) {
                let len = SLICE_BYTES.min((stop - from) as usize);
                let mut room = &mut slice[..len];
                while !room.is_empty() {
                    if part.is_empty() {
                        part = parts.next().expect("the parts fill the blocks");
                    }
                    let taken = io::Write::write(&mut room, part)?;
                    part = &part[taken..];
                }
                self.file.write_all_at(&slice[..len], from)?;
                let shared = from.max(self.kept_at);
                if let Some(written) = slice[..len].get((shared - from) as usize..) {
                    self.kept[(shared - self.kept_at) as usize..][..written.len()].copy_from_slice(written);
                }
            }
            Ok(())
        })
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
        let size = 64 * BLOCK;
        let mut draws = plait_base::Draws::new(7, "direct", 0);
        for round in 0..200u64 {
            let is_found = round % 2 == 1;
            let mut model = Vec::from_iter((0..size).map(|n| if is_found { (n % 251) as u8 } else { 0 }));
            let file = fs::OpenOptions::new().write(true).create(true).truncate(true).open(&path).unwrap();
            file.write_all_at(&model, 0).unwrap();
            let mut log =
                if is_found { LogFile::found(&path).unwrap() } else { LogFile::made(file, &path, size) };
            let mut end = 0;
            for n in 0..20u8 {
                // Most writes continue the last one; some overwrite earlier bytes.
                let at = if end == size || draws.below(12) == 0 { draws.below(end + 1) } else { end };
                let len_max = [100, 3 * BLOCK, 3 * BLOCK, 2 * AHEAD_BYTES][draws.below(4) as usize];
                let len = draws.below(len_max).min(size - at);
                let bytes = vec![n + 1; len as usize];
                let (first, second) = bytes.split_at(bytes.len() / 3);
                log.write(at, &[first, second].map(Bytes::copy_from_slice)).unwrap();
                log.sync().unwrap();
                model[at as usize..][..len as usize].copy_from_slice(&bytes);
                assert!(fs::read(&path).unwrap() == model, "round {round}, write {n}");
                end = at + len;
            }
            assert_eq!(log.direct.is_some(), plait_system::IS_LINUX, "it is still past the cache");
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
