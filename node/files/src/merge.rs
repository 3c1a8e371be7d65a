//! Merging: replaces a run of small extents by one extent with the same bytes.
//!
//! Each write makes an extent, which costs memory on every node and time at every read. A merge rewrites its whole
//! range, so it must pay off: it removes many extents, and it at least doubles the largest of them. So a byte of a
//! growing log is rewritten only a few times. An extent that keeps a much larger chunk alive is rewritten alone.
//! Invariant: a merge changes no byte that a reader sees, and no time. It is refused if its range has changed.

use crate::api::{Answer, Chunk, Errno, Ino};
use crate::op::Change;
use crate::rows::{Extent, Offset};
use crate::table::Value;
use crate::tree::{Done, Tree};
use crate::zoo::{self, Bug};
use plait_base::contents::Piece;
use plait_base::{Digest, Writer};

/// Maximum length and number of extents of one merge.
const BYTES_MAX: u64 = 1 << 20;
const EXTENTS_MAX: usize = 1024;
/// A shorter hole between two extents is filled with zeros, as it is inside a block of a local disk.
const HOLE_BYTES_MIN: u64 = 4096;
/// Removing one extent is worth rewriting this many bytes. A busy file would soon be split again, so it gets fewer.
const WORTH_BYTES: u64 = 16 << 10;
const WORTH_BYTES_BUSY: u64 = 1 << 10;

/// A range of a file that is worth merging.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merge {
    pub ino: Ino,
    pub at: u64,
    /// The range's bytes, in order.
    pub pieces: Vec<Piece>,
    was: Digest,
}

impl Merge {
    pub fn bytes(&self) -> u64 {
        self.pieces.iter().map(|piece| u64::from(piece.bytes)).sum()
    }

    /// The change that puts `chunk`, which has the bytes of all pieces, in their place.
    pub fn change(&self, chunk: Chunk) -> Change {
        Change::Merge { ino: self.ino, at: self.at, was: self.was, chunk }
    }
}

/// The position of a search for merges.
#[derive(Debug, Clone, Copy)]
pub struct Scan {
    /// `None` once the scan is done.
    next: Option<Offset>,
    last: Ino,
    busy: bool,
}

impl Scan {
    pub fn all() -> Scan {
        Scan { last: Ino(u64::MAX), ..Scan::file(Ino(0), false) }
    }

    /// `busy` is true if the file is still being written.
    pub fn file(ino: Ino, busy: bool) -> Scan {
        Scan { next: Some(Offset { ino, at: 0 }), last: ino, busy }
    }

    pub fn is_done(&self) -> bool {
        self.next.is_none()
    }
}

impl Tree {
    /// Number of extents of all files.
    pub fn extents(&self) -> usize {
        self.tables.extents.len()
    }

    /// Continues a scan until it finds a merge of at least `extents_min` extents, is done, or has used up the budget.
    pub fn next_merge(&self, scan: &mut Scan, extents_min: usize, budget: &mut u32) -> Option<Merge> {
        while *budget > 0 {
            *budget -= 1;
            let first = self.tables.extents.first_from(&scan.next?).filter(|(key, _)| key.ino <= scan.last);
            scan.next = first.map(|(key, _)| Offset { at: key.at + 1, ..*key });
            let (start, extent) = first?;
            let worth = if scan.busy { WORTH_BYTES_BUSY } else { WORTH_BYTES };
            let alone = (!scan.busy && self.wastes(extent)).then_some(start.at + u64::from(extent.bytes));
            if let Some(end) = self.longest_run(*start, extents_min.max(2), worth, budget).or(alone) {
                scan.next = Some(Offset { at: end, ..*start });
                return Some(self.merge_of(*start, end));
            }
        }
        None
    }

    /// True if this extent alone keeps a chunk that is mostly overwritten or cut off.
    fn wastes(&self, extent: &Extent) -> bool {
        let Some((chunk, _)) = extent.from else { return false };
        let unused = u64::from(chunk.bytes - extent.bytes);
        unused >= WORTH_BYTES.max(extent.bytes.into()) && self.chunks[&chunk.name].extents == 1
    }

    /// The end of the longest run of extents from `start` that is worth merging.
    fn longest_run(&self, start: Offset, extents_min: usize, worth: u64, budget: &mut u32) -> Option<u64> {
        let (mut end, mut largest, mut best) = (start.at, 0, None);
        for (count, (key, extent)) in (1..=EXTENTS_MAX).zip(self.tables.extents.range(start..)) {
            *budget = budget.saturating_sub(1);
            if key.ino != start.ino || key.at - end >= HOLE_BYTES_MIN || extent.from.is_none() {
                break;
            }
            (end, largest) = (key.at + u64::from(extent.bytes), largest.max(u64::from(extent.bytes)));
            let bytes = end - start.at;
            if bytes > BYTES_MAX {
                break;
            }
            if count >= extents_min && bytes <= count as u64 * worth && 2 * largest <= bytes {
                best = Some(end);
            }
        }
        best
    }

    fn extents_in(&self, start: Offset, end: u64) -> impl Iterator<Item = (&Offset, &Extent)> {
        self.tables.extents.range(start..Offset { at: end, ..start })
    }

    fn merge_of(&self, start: Offset, end: u64) -> Merge {
        let (mut pieces, mut at) = (Vec::new(), start.at);
        for (key, extent) in self.extents_in(start, end) {
            if key.at > at {
                pieces.push(Piece { bytes: (key.at - at) as u32, from: None });
            }
            pieces.push(Piece {
                bytes: extent.bytes,
                from: extent.from.map(|(chunk, from)| (chunk.name, from)),
            });
            at = key.at + u64::from(extent.bytes);
        }
        Merge { ino: start.ino, at: start.at, pieces, was: self.fingerprint(start, end) }
    }

    /// A hash of the extents that begin in a range. A merge has at most `EXTENTS_MAX`, so one more shows a change.
    fn fingerprint(&self, start: Offset, end: u64) -> Digest {
        let mut w = Writer::new();
        for (key, extent) in self.extents_in(start, end).take(EXTENTS_MAX + 1) {
            extent.encode(w.u64(key.at).bool(extent.from.is_some()));
        }
        Digest::of(&[&w.0])
    }

    pub(crate) fn merge(&mut self, ino: Ino, at: u64, was: Digest, chunk: Chunk, budget: &mut u32) -> Done {
        self.file(ino)?;
        let end = at.checked_add(chunk.bytes.into()).ok_or(Errno::Invalid)?;
        self.check_once(|tree| match () {
            _ if tree.fingerprint(Offset { ino, at }, end) != was && !zoo::on(Bug::MergeOverwrites) => {
                Err(Errno::Again)
            }
            _ if tree.facts.bytes + u64::from(chunk.bytes) > tree.facts.bounds.bytes => Err(Errno::NoSpace),
            _ => Ok(()),
        })?;
        self.replace(ino, at, chunk, budget)?;
        Ok(Answer::Done)
    }
}
