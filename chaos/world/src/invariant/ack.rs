//! A node answers *yes* only after a majority of disks has the entry and the node itself has applied it.
//!
//! Why it must hold: *yes* means that the write survives the loss of any one disk.
//!
//! The simulator owns the disks, so it need not trust the nodes. It reads the headers of log records as they
//! become durable. For each disk it keeps the (index, term) of every entry that a restart would find there. A
//! later record for the same index replaces that entry and all entries above it. An identical record (same
//! header and chain) replaces nothing, because at each start a node rewrites the end of its log to sync it.
//!
//! Each seqno is mapped to the lowest applied index at which any node was seen to have it. Entries are
//! applied whole, so this index is an upper bound. The check only requires entries up to the answering node's
//! own position.
//!
//! When in doubt, the check is lenient: data that may have survived a crash count as kept. A wiped disk
//! counts with its old content, because it had that content when the node answered.

use plait_base::disk::{File, Op};
use plait_base::{Bytes, Slot};
use std::collections::BTreeMap;

/// Constants of the log's format (node/consensus/src/wal/record.rs).
const MAGIC: &[u8; 4] = b"prec";
const HEADER_BYTES: usize = 64;
pub(super) const ENTRY: u8 = 1;
pub(super) const HARD: u8 = 2;
pub(super) const BOOT: u8 = 3;
pub(super) const BASE: u8 = 4;
const MARK: u8 = 5;

#[derive(Debug, Default)]
pub struct Acks {
    disks: [DiskLog; 3],
    /// Maps each seqno to the lowest applied index observed on a node that had applied the seqno.
    index_of: BTreeMap<u64, u64>,
    pub checked: u64,
    /// True if the cluster has one node. Its disk is then the majority.
    pub is_single: bool,
}

/// The part of the log that a restart would find on a node's disk.
#[derive(Debug, Default)]
struct DiskLog {
    /// All entries up to this index are covered by a snapshot or were removed from the log.
    base: u64,
    entries: BTreeMap<u64, Record>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Record {
    pub kind: u8,
    pub sequence: u64,
    pub index: u64,
    pub term: u64,
    /// The whole header. It contains the record's position and the checksum of the record before it. So if two headers
    /// are equal, the logs before them are equal too.
    header: [u8; HEADER_BYTES],
}

/// The records in one write to the log, at `offset` of its file. It may begin with the padding of a large record.
/// Each comes with the bytes after its header.
pub(super) fn records(offset: u64, bytes: &Bytes) -> impl Iterator<Item = (Record, &[u8])> {
    let mut at = (offset.next_multiple_of(8) - offset) as usize;
    std::iter::from_fn(move || {
        loop {
            let header: [u8; HEADER_BYTES] =
                bytes.get(at..at + HEADER_BYTES)?.try_into().expect("its length was asked for");
            if &header[..4] != MAGIC {
                // Skip a segment header or zeros. Records begin at multiples of eight.
                at += 8;
                continue;
            }
            let number =
                |from: usize| u64::from_le_bytes(header[from..from + 8].try_into().expect("eight bytes"));
            let length = u32::from_le_bytes(header[8..12].try_into().expect("four bytes")) as usize;
            let payload = &bytes[at + HEADER_BYTES..];
            at += HEADER_BYTES + length.next_multiple_of(8);
            let record =
                Record { kind: header[4], sequence: number(16), index: number(32), term: number(40), header };
            return Some((record, payload));
        }
    })
}

/// True if the operation writes only a *mark*: a log record which proves that earlier records were on disk.
pub fn is_mark(op: &Op) -> bool {
    let Op::Write { file: File::Segment(_), at, bytes } = op else { return false };
    let mut records = records(*at, bytes);
    records.next().is_some_and(|(record, _)| record.kind == MARK) && records.next().is_none()
}

impl Acks {
    /// Records that the disk operation `op` is durable on node `slot`.
    pub fn durable(&mut self, slot: Slot, op: &Op) {
        let log = &mut self.disks[slot.at()];
        let Op::Write { file: File::Segment(_), at, bytes } = op else { return };
        for (record, _) in records(*at, bytes) {
            match record.kind {
                ENTRY if log.entries.get(&record.index) != Some(&record) => {
                    log.entries.split_off(&record.index);
                    log.entries.insert(record.index, record);
                }
                BASE => {
                    log.base = record.index;
                    log.entries = log.entries.split_off(&(record.index + 1));
                }
                _ => {}
            }
        }
    }

    /// The index and the term of the entries that a restart would find on a node's disk, newest first.
    pub fn on_disk(&self, slot: Slot) -> impl Iterator<Item = (u64, u64)> {
        self.disks[slot.at()].entries.values().rev().map(|record| (record.index, record.term))
    }

    /// Keeps only this many of the newest entries. The others count as covered by a snapshot.
    pub fn keep(&mut self, newest: usize) {
        super::keep(&mut self.index_of, newest);
        for disk in &mut self.disks {
            disk.base = disk.base.max(super::keep(&mut disk.entries, newest).unwrap_or_default());
        }
    }

    /// Records that a node had applied `seqno` when its applied index was `index`.
    pub fn applied(&mut self, seqno: u64, index: u64) {
        let known = self.index_of.entry(seqno).or_insert(index);
        *known = (*known).min(index);
    }

    /// The term of an entry on each disk.
    fn terms(&self, index: u64) -> Vec<Option<u64>> {
        self.disks.iter().map(|disk| disk.entries.get(&index).map(|record| record.term)).collect()
    }

    /// The number of disks that have the same entry at this index.
    fn copies(&self, index: u64) -> usize {
        let terms = self.terms(index);
        let snapshots = self.disks.iter().filter(|disk| disk.base >= index).count();
        let alike = |term: &Option<u64>| terms.iter().filter(|t| t.is_some() && *t == term).count();
        snapshots + terms.iter().map(alike).max().unwrap_or(0)
    }

    pub fn is_on_a_majority(&self, index: u64) -> bool {
        self.copies(index) >= if self.is_single { 1 } else { 2 }
    }

    /// Checks that node `slot` was allowed to acknowledge the transaction at `seqno`. `applied_seqno` and
    /// `applied_index` are the node's position when it answered.
    pub fn yes(
        &mut self,
        slot: Slot,
        seqno: u64,
        applied_seqno: u64,
        applied_index: u64,
    ) -> Result<(), String> {
        if applied_seqno < seqno {
            return Err(format!(
                "{slot} acknowledges write {seqno}, but has itself applied only the writes up to {applied_seqno}"
            ));
        }
        // Find an upper bound for the log index of `seqno`. The bound is at most the node's own applied index.
        let index =
            self.index_of.range(seqno..).next().map_or(applied_index, |(_, i)| (*i).min(applied_index));
        self.checked += 1;
        if !self.is_on_a_majority(index) {
            let (terms, has) = (self.terms(index), self.copies(index));
            let terms: Vec<String> =
                terms.iter().map(|term| term.map_or("none".to_owned(), |term| term.to_string())).collect();
            return Err(format!(
                "{slot} acknowledges write {seqno}, but its log entry {index} is synced on only {has} of the disks (the entry's term on each disk: {})",
                terms.join(", ")
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
