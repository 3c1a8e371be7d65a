//! The records of one segment, as recovery reads them.
//!
//! A log can have millions of records, and a start must fit into the memory of a running node. So once a segment is known to
//! need no repair, only a short outline of each ordinary entry is kept.

use super::LogEntry;
use super::record::{Content, HEAD_BYTES, Head, Header, Seed};
use plait_base::{Bytes, Index, Term};
use std::mem::discriminant;

/// One record of a segment.
pub(super) struct Found {
    pub at: usize,
    pub header: Header,
    pub content: Content,
}

/// An ordinary entry without its data.
struct Outline {
    at: usize,
    length: u32,
    index: Index,
    term: Term,
}

/// The result of reading a single segment.
pub(super) struct Scan {
    pub file: u32,
    /// Empty after [`condense`](Self::condense).
    pub bytes: Vec<u8>,
    pub size: u64,
    pub head: Head,
    pub records: Vec<Found>,
    /// The entries that `condense` has taken out of `records`. They all belong to complete groups.
    outlines: Vec<Outline>,
    /// `end` is the offset where the valid records end, and `why` is the reason why they end there.
    pub end: usize,
    pub why: &'static str,
}

impl Scan {
    pub fn read(seed: Seed, file: u32, bytes: Vec<u8>, head: Head) -> Scan {
        let (size, records, outlines) = (bytes.len() as u64, Vec::new(), Vec::new());
        let mut scan = Scan { file, bytes, size, head, records, outlines, end: HEAD_BYTES, why: "" };
        scan.why = loop {
            let (sequence, link, life) = scan.last();
            let header = match Header::read(seed, &scan.bytes, scan.end) {
                Ok(header) => header,
                Err(why) => break why,
            };
            if header.sequence != sequence + 1 || header.link != link || header.life < life {
                break "a record that doesn't continue the one before it";
            }
            match header.outline(&scan.bytes, scan.end) {
                Ok(content) => scan.records.push(Found { at: scan.end, header, content }),
                Err(why) => break why,
            }
            scan.end += header.bytes();
        };
        scan
    }

    /// Sequence number, checksum and `life` (how often the log had been opened) of the last record.
    pub fn last(&self) -> (u64, u32, u32) {
        self.records.last().map_or((self.head.first_sequence - 1, self.head.link, self.head.life), |found| {
            (found.header.sequence, found.header.sum, found.header.life)
        })
    }

    pub fn continues(&self, before: &Scan) -> bool {
        let (sequence, link, life) = before.last();
        self.head.first_sequence > before.head.first_sequence
            && self.head.first_sequence == sequence + 1
            && self.head.link == link
            && self.head.life >= life
    }

    /// Frees what only a repair needs. Call it once a later record has proved that the whole segment was on disk.
    ///
    /// The records stay as they are from the last one on that ends a group and is no mark.
    pub fn condense(&mut self) {
        if std::mem::take(&mut self.bytes).is_empty() {
            return;
        }
        let ends_group = |found: &Found| !found.header.open && !found.header.is_mark();
        let tail = self.records.split_off(self.records.iter().rposition(ends_group).unwrap_or(0));

        let mut kept: Vec<Found> = Vec::new();
        for found in std::mem::take(&mut self.records) {
            match &found.content {
                Content::Entry(LogEntry { index, term, kind: 0, .. }) => {
                    self.outlines.push(Outline {
                        at: found.at,
                        length: found.header.length,
                        index: *index,
                        term: *term,
                    });
                    continue;
                }
                // Each of these replaces the one before it.
                Content::Hard(_) | Content::Mark { .. } => {
                    kept.retain(|earlier| discriminant(&earlier.content) != discriminant(&found.content));
                }
                Content::Entry(_) | Content::Boot { .. } | Content::Base { .. } => {}
            }
            kept.push(found);
        }

        kept.extend(tail);
        self.records = kept;
        self.outlines.shrink_to_fit();
    }

    /// An upper bound on the number of its entries.
    pub fn entries_max(&self) -> usize {
        self.outlines.len() + self.records.len()
    }

    /// Calls `each` with the offset, the length and the content of the first `whole` records, and of the outlined entries
    /// among them, in the order in which they were written.
    pub fn replay(&self, whole: usize, mut each: impl FnMut(usize, u32, &Content)) {
        let mut outlines = self.outlines.iter().peekable();
        for found in &self.records[..whole] {
            while let Some(&Outline { at, length, index, term }) =
                outlines.next_if(|outline| outline.at < found.at)
            {
                each(at, length, &Content::Entry(LogEntry { index, term, kind: 0, data: Bytes::new() }));
            }
            each(found.at, found.header.length, &found.content);
        }
    }
}
