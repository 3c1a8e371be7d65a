//! File contents: lists of extents, which refer to chunks.
//!
//! This module never reads a chunk. A write replaces the extents in its range with one extent for the new
//! chunk. A partly overwritten chunk is kept whole until no extent refers to it.
//! Invariant: extents of a file do not overlap, and a chunk is counted in `chunks` once for each extent that
//! refers to it.

use crate::api::{Answer, Chunk, Errno, Ino};
use crate::op::{Allocate, Data};
use crate::rows::{Extent, File, Inode, Node, Offset};
use crate::tree::{Done, Tree, Uses, spend};
use crate::zoo::{self, Bug};

/// Maximum file size, the same as in Linux.
const FILE_BYTES_MAX: u64 = i64::MAX as u64;
/// Maximum size of a reserved extent. A longer reserved range is split into several extents.
const RESERVED_BYTES_MAX: u64 = 1 << 30;
/// The tree may hold this number of extents per allowed file, on average. The limit bounds memory use.
const EXTENTS_FOR_FILE: u64 = 4;

fn file_of(inode: &Inode) -> Result<&File, Errno> {
    match &inode.node {
        Node::File(file) => Ok(file),
        Node::Directory { .. } => Err(Errno::IsDirectory),
        _ => Err(Errno::Invalid),
    }
}

/// Returns the end of a range. Fails if it exceeds the maximum file size.
fn end_of(at: u64, bytes: u64) -> Result<u64, Errno> {
    at.checked_add(bytes).filter(|end| *end <= FILE_BYTES_MAX).ok_or(Errno::TooLarge)
}

impl Extent {
    /// The part of this extent that begins at offset `from` within it.
    fn part(&self, from: u64, bytes: u64) -> Extent {
        let shifted = |(chunk, at): (Chunk, u32)| (chunk, at + from as u32);
        Extent { bytes: bytes as u32, from: self.from.map(shifted) }
    }
}

impl Tree {
    pub(crate) fn file(&self, ino: Ino) -> Result<File, Errno> {
        file_of(self.inode(ino)?).copied()
    }

    fn change_file(&mut self, ino: Ino, edit: impl FnOnce(&mut File)) {
        self.tables.inodes.change(self.newest, &ino, |inode| match &mut inode.node {
            Node::File(file) => edit(file),
            other => unreachable!("only files have contents, not {other:?}"),
        });
    }

    /// Records that a file's content has changed, and extends the file to `end` if it is shorter.
    fn written(&mut self, ino: Ino, end: u64, keep_mode: bool) {
        self.change_file(ino, |file| file.size = file.size.max(end));
        self.touch(ino, |inode| inode.modified = inode.changed);
        self.coming.written.push((self.newest, ino));
        self.end_rights(ino, keep_mode);
    }

    /// Rebuilds the reference counts of all chunks.
    pub(crate) fn count_chunks(&mut self) {
        let all: Vec<Extent> = self.tables.extents.range(..).map(|(_, extent)| *extent).collect();
        all.iter().for_each(|extent| self.refer(extent));
        self.coming.referenced.clear();
    }

    fn refer(&mut self, extent: &Extent) {
        let Some((chunk, _)) = extent.from else {
            self.facts.bytes += u64::from(extent.bytes);
            return;
        };
        let uses = self.chunks.entry(chunk.name).or_insert(Uses { bytes: chunk.bytes, extents: 0 });
        uses.extents += 1;
        if uses.extents == 1 {
            self.facts.bytes += u64::from(chunk.bytes);
            self.coming.referenced.push(chunk);
        }
    }

    fn release(&mut self, extent: &Extent) {
        let Some((chunk, _)) = extent.from else {
            self.facts.bytes -= u64::from(extent.bytes);
            return;
        };
        let uses = self.chunks.get_mut(&chunk.name).expect("a chunk in use is counted");
        uses.extents -= 1;
        if uses.extents == 0 {
            self.chunks.remove(&chunk.name);
            self.facts.bytes -= u64::from(chunk.bytes);
            self.coming.dropped.push(chunk.name);
        }
    }

    /// Puts an extent into a hole.
    fn put(&mut self, ino: Ino, at: u64, extent: Extent) {
        self.refer(&extent);
        self.tables.extents.put(self.newest, Offset { ino, at }, extent);
    }

    fn take(&mut self, ino: Ino, at: u64) {
        let extent = self.tables.extents.remove(self.newest, &Offset { ino, at });
        self.release(&extent.expect("an extent that is taken is there"));
    }

    /// The last extent that has bytes in this range.
    fn last_in(&self, ino: Ino, from: u64, to: u64) -> Option<(u64, Extent)> {
        let (key, extent) =
            self.tables.extents.range(Offset { ino, at: 0 }..Offset { ino, at: to }).next_back()?;
        (key.at + u64::from(extent.bytes) > from).then_some((key.at, *extent))
    }

    /// Turns a range into a hole. Stops with an error if the budget runs out. The file's size and times do not
    /// change.
    pub(crate) fn clear(&mut self, ino: Ino, from: u64, to: u64, budget: &mut u32) -> Done<()> {
        let mut cleared = 0;
        let mut done = Ok(());
        while let Some((at, extent)) = self.last_in(ino, from, to) {
            done = spend(budget);
            if done.is_err() {
                break;
            }
            let end = at + u64::from(extent.bytes);
            self.take(ino, at);
            if at < from {
                self.put(ino, at, extent.part(0, from - at));
            }
            if end > to {
                self.put(ino, to, extent.part(to - at, end - to));
            }
            cleared += end.min(to) - at.max(from);
        }
        if cleared > 0 {
            self.change_file(ino, |file| file.stored -= cleared);
        }
        done
    }

    /// Returns two byte counts for a range: all bytes outside holes, and those that are reserved but not written.
    fn stored_in(&self, ino: Ino, from: u64, to: u64) -> (u64, u64) {
        let (mut stored, mut reserved, mut to) = (0, 0, to);
        while let Some((at, extent)) = self.last_in(ino, from, to) {
            let bytes = to.min(at + u64::from(extent.bytes)) - from.max(at);
            stored += bytes;
            reserved += if extent.from.is_none() { bytes } else { 0 };
            to = at;
        }
        (stored, reserved)
    }

    fn has_extents(&self) -> Result<(), Errno> {
        let extents_max = self.facts.bounds.files.saturating_mul(EXTENTS_FOR_FILE);
        if self.tables.extents.len() as u64 >= extents_max { Err(Errno::NoSpace) } else { Ok(()) }
    }

    /// Fails if there is no space for the chunk. Space that is reserved in this range counts as available.
    fn has_space(&self, chunk: Chunk, ino: Ino, from: u64, to: u64) -> Result<(), Errno> {
        self.has_extents()?;
        let new = if self.chunks.contains_key(&chunk.name) { 0 } else { u64::from(chunk.bytes) };
        let bytes = self.facts.bytes + new;
        let bytes_max = self.facts.bounds.bytes;
        let fits = new == 0 || bytes <= bytes_max || bytes - self.stored_in(ino, from, to).1 <= bytes_max;
        if fits { Ok(()) } else { Err(Errno::NoSpace) }
    }

    pub(crate) fn write(
        &mut self,
        ino: Ino,
        at: Option<u64>,
        data: &Data,
        keep_mode: bool,
        budget: &mut u32,
    ) -> Done {
        let file = self.file(ino)?;
        let chunk = data.chunk;
        if data.bytes.as_ref().is_some_and(|bytes| bytes.len() != chunk.bytes as usize) {
            return Err(Errno::Invalid.into());
        }
        let at = at.unwrap_or_else(|| {
            let shown = self.tables.inodes.get_at(self.visible, &ino).0;
            match shown.map(file_of) {
                Some(Ok(shown)) if zoo::on(Bug::AppendAtOldEnd) => shown.size,
                _ => file.size,
            }
        });
        let end = end_of(at, chunk.bytes.into())?;
        if chunk.bytes == 0 {
            return Ok(Answer::Offset(at));
        }
        self.check_once(|tree| tree.has_space(chunk, ino, at, end))?;
        self.replace(ino, at, chunk, budget)?;
        self.written(ino, end, keep_mode);
        Ok(Answer::Offset(end))
    }

    /// Replaces a range by one chunk.
    pub(crate) fn replace(&mut self, ino: Ino, at: u64, chunk: Chunk, budget: &mut u32) -> Done<()> {
        self.clear(ino, at, at + u64::from(chunk.bytes), budget)?;
        self.put(ino, at, Extent { bytes: chunk.bytes, from: Some((chunk, 0)) });
        self.change_file(ino, |file| file.stored += u64::from(chunk.bytes));
        Ok(())
    }

    pub(crate) fn truncate(&mut self, ino: Ino, size: u64, budget: &mut u32) -> Done<()> {
        self.file(ino)?;
        end_of(size, 0)?;
        self.clear(ino, size, u64::MAX, budget)?;
        self.change_file(ino, |file| file.size = size);
        self.coming.written.push((self.newest, ino));
        Ok(())
    }

    pub(crate) fn allocate(
        &mut self,
        ino: Ino,
        at: u64,
        bytes: u64,
        how: Allocate,
        budget: &mut u32,
    ) -> Done {
        self.file(ino)?;
        if bytes == 0 {
            return Err(Errno::Invalid.into());
        }
        let end = end_of(at, bytes)?;
        let clears = matches!(how, Allocate::Hole | Allocate::Zero | Allocate::ZeroKeep);
        if how != Allocate::Hole {
            self.check_once(|tree| tree.can_reserve(ino, at, end, clears))?;
        }
        if clears && !zoo::on(Bug::HoleKeepsContent) {
            self.clear(ino, at + self.progress, end, budget)?;
        }
        if how != Allocate::Hole {
            self.reserve(ino, at, end, budget)?;
        }
        let grows = matches!(how, Allocate::Grow | Allocate::Zero);
        self.written(ino, if grows { end } else { 0 }, false);
        self.attr(ino)
    }

    /// Checks that there is enough space to reserve the holes in a range, or the whole range if `all` is true.
    /// Replaced chunks do not count as free space, because other files may share them.
    fn can_reserve(&self, ino: Ino, from: u64, to: u64, all: bool) -> Result<(), Errno> {
        self.has_extents()?;
        let (bytes, bytes_max) = (self.facts.bytes, self.facts.bounds.bytes);
        if bytes.saturating_add(to - from) <= bytes_max {
            return Ok(());
        }
        let (stored, reserved) = self.stored_in(ino, from, to);
        let new = to - from - if all { reserved } else { stored };
        if new == 0 || bytes.saturating_add(new) <= bytes_max { Ok(()) } else { Err(Errno::NoSpace) }
    }

    /// Reserves the holes in a range. The first `progress` bytes of the range are already done.
    fn reserve(&mut self, ino: Ino, from: u64, to: u64, budget: &mut u32) -> Done<()> {
        let mut reserved = 0;
        let mut done = Ok(());
        while from + self.progress < to {
            done = spend(budget);
            if done.is_err() {
                break;
            }
            let at = from + self.progress;
            let (bytes, extent) = self.next_part(ino, at, to);
            let bytes = bytes.min(RESERVED_BYTES_MAX);
            if extent.is_none() {
                self.put(ino, at, Extent { bytes: bytes as u32, from: None });
                reserved += bytes;
            }
            self.progress += bytes;
        }
        self.change_file(ino, |file| file.stored += reserved);
        done
    }

    /// Returns the rest of the extent or hole that contains byte `at`, limited to the range `at..to`.
    fn next_part(&self, ino: Ino, at: u64, to: u64) -> (u64, Option<Extent>) {
        if let Some((start, extent)) = self.last_in(ino, at, at + 1) {
            let bytes = (start + u64::from(extent.bytes)).min(to) - at;
            return (bytes, Some(extent.part(at - start, bytes)));
        }
        let next = self.tables.extents.range(Offset { ino, at }..Offset { ino, at: to }).next();
        (next.map_or(to, |(key, _)| key.at) - at, None)
    }

    /// Clones a range from one file into another. The first `progress` bytes of the range are already done.
    pub(crate) fn clone_range(
        &mut self,
        from: (Ino, u64),
        to: (Ino, u64),
        bytes: u64,
        budget: &mut u32,
    ) -> Done {
        let source = self.file(from.0)?;
        self.file(to.0)?;
        let bytes = bytes.min(source.size.saturating_sub(from.1));
        let end = end_of(to.1, bytes)?;
        if from.0 == to.0 && from.1 < end && to.1 < from.1 + bytes {
            return Err(Errno::Invalid.into());
        }
        if bytes == 0 {
            return Ok(Answer::Offset(0));
        }
        self.check_once(Tree::has_extents)?;
        let mut stored = 0;
        let done = loop {
            if self.progress == bytes {
                break Ok(());
            }
            let (source, target) = (from.1 + self.progress, to.1 + self.progress);
            let (part, extent) = self.next_part(from.0, source, from.1 + bytes);
            if let Err(stop) = self.clear(to.0, target, target + part, budget).and_then(|()| spend(budget)) {
                break Err(stop);
            }
            // Reserved space in the source becomes a hole in the target.
            if let Some(extent) = extent.filter(|extent| extent.from.is_some()) {
                self.put(to.0, target, extent);
                stored += part;
            }
            self.progress += part;
        };
        self.change_file(to.0, |file| file.stored += stored);
        done?;
        self.written(to.0, end, false);
        Ok(Answer::Offset(bytes))
    }
}
