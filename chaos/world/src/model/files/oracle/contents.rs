//! The model's file contents, byte by byte, and the space that they take.

use super::{BYTES_MAX, Chunks, Done, FILES_MAX, Inode, Oracle, require};
use plait_base::contents::name_of;
use plait_replica::tree::op::Allocate;
use plait_replica::tree::{Answer, Chunk, Errno, Ino, Kind};
use std::collections::BTreeSet;
use std::ops::Range;

/// One byte of a file.
#[derive(Clone, Copy, PartialEq)]
pub struct Cell {
    /// The value, and the chunk that it keeps in use; `None` if the byte is only reserved.
    pub data: Option<(u8, Chunk)>,
    /// Neighbours with the same origin count as one extent.
    origin: u64,
}

pub(super) fn range(at: u64, bytes: u64) -> Done<Range<u64>> {
    let end = at.saturating_add(bytes);
    require(i64::try_from(end).is_ok(), Errno::TooLarge)?;
    Ok(at..end)
}

impl Inode {
    /// The written byte at an offset; `None` in a hole.
    pub fn byte(&self, at: u64) -> Option<u8> {
        Some(self.cells.get(&at)?.data?.0)
    }

    /// The written bytes of a range, with their offsets.
    pub fn bytes(&self, range: Range<u64>) -> impl Iterator<Item = (u64, u8)> {
        self.cells.range(range).filter_map(|(at, cell)| Some((*at, cell.data?.0)))
    }

    /// The bytes that a merge into this chunk would write at an offset; `None` if the file has others there.
    pub fn merged_bytes(&self, at: u64, chunk: Chunk) -> Option<Vec<u8>> {
        let end = at.checked_add(chunk.bytes.into()).filter(|end| *end <= self.attr.size)?;
        let bytes: Vec<u8> = (at..end).map(|at| self.byte(at).unwrap_or(0)).collect();
        (name_of(&bytes) == chunk.name).then_some(bytes)
    }

    fn reserved(&self, range: Range<u64>) -> u64 {
        self.cells.range(range).filter(|(_, cell)| cell.data.is_none()).count() as u64
    }

    fn extents(&self) -> u64 {
        let origin_at = |at: u64| self.cells.get(&at).map(|cell| cell.origin);
        self.cells.iter().filter(|(at, cell)| origin_at(**at + 1) != Some(cell.origin)).count() as u64
    }
}

impl Oracle {
    pub fn file(&self, ino: Ino) -> Done<&Inode> {
        let inode = self.inode(ino)?;
        require(inode.attr.kind != Kind::Directory, Errno::IsDirectory)?;
        require(inode.attr.kind == Kind::File, Errno::Invalid)?;
        Ok(inode)
    }

    pub fn chunks(&self) -> BTreeSet<Chunk> {
        let cells = self.inodes.values().flat_map(|inode| inode.cells.values());
        let mut chunks: Vec<Chunk> = cells.filter_map(|cell| Some(cell.data?.1)).collect();
        chunks.dedup();
        chunks.into_iter().collect()
    }

    pub fn used_bytes(&self) -> u64 {
        let reserved: u64 = self.inodes.values().map(|inode| inode.reserved(0..u64::MAX)).sum();
        reserved + self.chunks().iter().map(|chunk| u64::from(chunk.bytes)).sum::<u64>()
    }

    /// No run reaches the limits of a new tree, so the usage is counted only under other limits.
    pub fn is_limited(&self) -> bool {
        (self.bytes_max, self.files_max) != (BYTES_MAX, FILES_MAX)
    }

    fn fits(&self, added: u64, freed: u64) -> bool {
        !self.is_limited() || self.used_bytes() + added - freed <= self.bytes_max
    }

    fn may_add_extents(&self) -> Done<()> {
        let extents = || self.inodes.values().map(|inode| inode.extents()).sum::<u64>();
        require(!self.is_limited() || extents() < 4 * self.files_max, Errno::NoSpace)
    }

    fn fill(&mut self, ino: Ino, at: u64, chunk: Chunk, bytes: &[u8]) {
        let origin = self.op_number;
        let cells = bytes.iter().map(|byte| Cell { data: Some((*byte, chunk)), origin });
        self.edit(ino).cells.extend((at..).zip(cells));
    }

    fn note_write(&mut self, ino: Ino, size_min: u64, keep_mode: bool) {
        let file = self.modify(ino);
        file.attr.size = file.attr.size.max(size_min);
        file.drop_privileges(keep_mode);
    }

    pub(super) fn write(
        &mut self,
        ino: Ino,
        at: Option<u64>,
        chunk: Chunk,
        bytes: &[u8],
        keep_mode: bool,
    ) -> Done {
        let file = self.file(ino)?;
        let range = range(at.unwrap_or(file.attr.size), bytes.len() as u64)?;
        if !bytes.is_empty() {
            self.may_add_extents()?;
            let fits = self.fits(bytes.len() as u64, file.reserved(range.clone()));
            require(fits || self.chunks().contains(&chunk), Errno::NoSpace)?;

            self.fill(ino, range.start, chunk, bytes);
            self.note_write(ino, range.end, keep_mode);
        }
        Ok(Answer::Offset(range.end))
    }

    pub(super) fn allocate(&mut self, ino: Ino, at: u64, bytes: u64, how: Allocate) -> Done {
        let file = self.file(ino)?;
        require(bytes > 0, Errno::Invalid)?;
        let range = range(at, bytes)?;

        let mut after = file.clone();
        if !matches!(how, Allocate::Grow | Allocate::Keep) {
            after.cells.retain(|at, _| !range.contains(at));
        }
        if how != Allocate::Hole {
            self.may_add_extents()?;
            require(bytes <= BYTES_MAX, Errno::NoSpace)?;
            for at in range.clone() {
                after.cells.entry(at).or_insert(Cell { data: None, origin: self.op_number });
            }
            let added = after.reserved(range.clone()) - file.reserved(range.clone());
            require(added == 0 || self.fits(added, 0), Errno::NoSpace)?;
        }

        *self.edit(ino) = after;
        let grows = matches!(how, Allocate::Grow | Allocate::Zero);
        self.note_write(ino, if grows { range.end } else { 0 }, false);
        self.stat(ino)
    }

    pub(super) fn clone_range(&mut self, from: (Ino, u64), to: (Ino, u64), bytes: u64) -> Done {
        let source = self.file(from.0)?.clone();
        self.file(to.0)?;
        let bytes = bytes.min(source.attr.size.saturating_sub(from.1));
        let target = range(to.1, bytes)?;
        require(from.0 != to.0 || from.1.abs_diff(to.1) >= bytes, Errno::Invalid)?;
        if bytes == 0 {
            return Ok(Answer::Offset(0));
        }
        self.may_add_extents()?;

        let op_number = self.op_number;
        let cells = &mut self.edit(to.0).cells;
        cells.retain(|at, _| !target.contains(at));
        for (at, cell) in source.cells.range(from.1..from.1 + bytes).filter(|(_, cell)| cell.data.is_some()) {
            let origin = cell.origin.wrapping_mul(1_000_003).wrapping_add(op_number);
            cells.insert(at - from.1 + to.1, Cell { origin, ..*cell });
        }

        self.note_write(to.0, target.end, false);
        Ok(Answer::Offset(bytes))
    }

    /// Accepts a merge only if its chunk has the present bytes of the range.
    pub(super) fn merge(&mut self, ino: Ino, at: u64, chunk: Chunk, chunks: &mut Chunks) -> Done {
        let file = self.file(ino)?;
        range(at, chunk.bytes.into())?;
        let bytes = file.merged_bytes(at, chunk).ok_or(Errno::Again)?;
        require(self.fits(chunk.bytes.into(), 0), Errno::NoSpace)?;

        self.fill(ino, at, chunk, &bytes);
        chunks.insert(chunk.name, bytes.into());
        Ok(Answer::Done)
    }
}
