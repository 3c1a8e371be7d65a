//! Reads a write-ahead log of format 3.
//!
//! A segment has a head of 512 bytes, followed by records. Each record has a header of 64 bytes with a sequence
//! number and the checksum of the record before it. The log ends with the last complete group of records. If any
//! header says that later records were on disk, the log is damaged.

use super::{FORMAT, HEAD_SUMMED_BYTES, IDENTITY_SUMMED_BYTES};
use crate::Error;
use crate::stage::NodeDir;
use crate::survey::{format_of, segments};
use plait_base::{Bytes, ClusterId, Index, Reader, Term, codec};
use plait_consensus::wal::LogEntry;

const HEAD_BYTES: usize = 512;
const HEADER_BYTES: usize = 64;
const ALIGN: usize = 8;

const ENTRY: u8 = 1;
const HARD: u8 = 2;
const BOOT: u8 = 3;
const BASE: u8 = 4;

/// The entries of one node.
#[derive(Debug, Default)]
pub struct Log {
    /// Index and term of the entry just before the first one.
    pub base: (Index, Term),
    entries: Vec<LogEntry>,
    /// The node knew that all entries up to this index were committed.
    commit: Index,
}

impl Log {
    /// Term and index of the last entry, in the order in which Raft compares logs.
    pub fn end(&self) -> (Term, Index) {
        self.entries.last().map_or((self.base.1, self.base.0), |last| (last.term, last.index))
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        match index.0.checked_sub(self.base.0.0)? {
            0 => Some(self.base.1),
            n => self.entries.get(n as usize - 1).map(|entry| entry.term),
        }
    }

    /// The entries after a committed one. If the log lacks that entry, none of its later entries is committed.
    pub fn after(&self, index: Index, term: Term) -> &[LogEntry] {
        match self.term_at(index) == Some(term) {
            true => &self.entries[(index.0 - self.base.0.0) as usize..],
            false => &[],
        }
    }

    /// True if this log has, or begins after, the last entry that `other` knew to be committed.
    pub fn has_committed_of(&self, other: &Log) -> bool {
        let index = other.commit.min(other.end().1);
        index < self.base.0 || self.term_at(index) == other.term_at(index) || other.term_at(index).is_none()
    }

    /// Takes the entries of `other` that lie before this log's first entry.
    pub fn extend_back(&mut self, mut other: Log) {
        if other.term_at(self.base.0) == Some(self.base.1) {
            other.entries.truncate((self.base.0.0 - other.base.0.0) as usize);
            other.entries.append(&mut self.entries);
            (self.base, self.entries) = (other.base, other.entries);
        }
    }
}

/// A record header whose checksum is right.
#[derive(Clone, Copy)]
struct Header {
    kind: u8,
    /// True if the next record belongs to the same group.
    open: bool,
    entry_kind: u8,
    length: usize,
    /// Number of times that the log had been opened.
    life: u32,
    sequence: u64,
    /// All records up to this sequence number were on disk when this one was written.
    durable: u64,
    index: Index,
    term: Term,
    link: u32,
    payload_sum: u32,
    sum: u32,
}

impl Header {
    fn read(cluster: ClusterId, file: &[u8], at: usize) -> Option<Header> {
        let bytes = file.get(at..at + HEADER_BYTES).filter(|bytes| bytes.starts_with(b"prec"))?;
        let header = Header::fields(&mut Reader::new(&bytes[4..])).ok()?;
        let summed = [&cluster.0[..], &(at as u64).to_le_bytes(), &bytes[..HEADER_BYTES - 4]];
        (summed.into_iter().fold(0, crc32c::crc32c_append) == header.sum).then_some(header)
    }

    fn fields(r: &mut Reader) -> Result<Header, codec::Error> {
        let (kind, flags, entry_kind, _) = (r.u8()?, r.u8()?, r.u8()?, r.u8()?);
        let (length, life, sequence, durable) = (r.u32()? as usize, r.u32()?, r.u64()?, r.u64()?);
        let (index, term, link, payload_sum) = (Index(r.u64()?), Term(r.u64()?), r.u32()?, r.u32()?);
        let (_, sum, open) = (r.u32()?, r.u32()?, flags & 1 != 0);
        Ok(Header {
            kind,
            open,
            entry_kind,
            length,
            life,
            sequence,
            durable,
            index,
            term,
            link,
            payload_sum,
            sum,
        })
    }
}

/// The end of a record, from which the next one must go on.
#[derive(Clone, Copy)]
struct Joint {
    sequence: u64,
    sum: u32,
    life: u32,
}

impl Joint {
    fn follows(self, before: Joint) -> bool {
        (self.sequence, self.sum) == (before.sequence, before.sum) && self.life >= before.life
    }
}

/// The readable records of one file.
struct Segment {
    number: u32,
    start: Joint,
    end: Joint,
    records: Vec<(Header, Bytes)>,
}

impl Segment {
    /// `None` if the head is damaged or belongs to another file.
    fn read(cluster: ClusterId, number: u32, file: &[u8]) -> Option<Segment> {
        format_of(file, b"plaitwal", HEAD_SUMMED_BYTES).filter(|format| *format == FORMAT)?;
        let mut r = Reader::new(&file[12..]);
        let (own_number, own_cluster, _member) = (r.u32().ok()?, r.raw(16).ok()?, r.u64().ok()?);
        let start =
            Joint { sequence: r.u64().ok()?.checked_sub(1)?, sum: r.u32().ok()?, life: r.u32().ok()? };
        if own_number != number || own_cluster != cluster.0 {
            return None;
        }
        let mut segment = Segment { number, start, end: start, records: Vec::new() };
        let mut at = HEAD_BYTES;
        while let Some(header) = Header::read(cluster, file, at) {
            let Header { sequence, link, life, sum, .. } = header;
            let follows = Joint { sequence: sequence.wrapping_sub(1), sum: link, life }.follows(segment.end);
            let next = at + HEADER_BYTES + header.length.next_multiple_of(ALIGN);
            let padded = file.get(at + HEADER_BYTES..next);
            let Some(padded) = padded.filter(|bytes| follows && crc32c::crc32c(bytes) == header.payload_sum)
            else {
                break;
            };
            segment.records.push((header, Bytes::copy_from_slice(&padded[..header.length])));
            (segment.end, at) = (Joint { sequence, sum, life }, next);
        }
        Some(segment)
    }

    fn continues(&self, before: &Segment) -> bool {
        self.start.sequence > before.start.sequence && self.start.follows(before.end)
    }
}

/// Cluster and `started` flag of the node's identity file; `None` if it is missing or damaged.
fn identity(dir: &NodeDir) -> Result<Option<(ClusterId, bool)>, Error> {
    let bytes = dir.old_identity()?;
    let sound = format_of(&bytes, b"plait-id", IDENTITY_SUMMED_BYTES) == Some(FORMAT);
    Ok(sound.then(|| (ClusterId(bytes[10..26].try_into().expect("sixteen bytes")), bytes[34] != 0)))
}

/// True if the directory belongs to this cluster.
pub fn is_of(dir: &NodeDir, cluster: ClusterId) -> Result<bool, Error> {
    match identity(dir)? {
        Some((own, _)) => Ok(own == cluster),
        None => Ok(read(dir, cluster)?.is_ok()),
    }
}

/// Reads a node's log. The inner error says why this node has no log that can be trusted.
pub fn read(dir: &NodeDir, cluster: ClusterId) -> Result<Result<Log, String>, Error> {
    let identity = identity(dir)?;
    if let Some((other, _)) = identity.filter(|(own, _)| *own != cluster) {
        let dir = dir.path.display();
        return Err(Error::Unusable(format!(
            "{dir} belongs to cluster {other}, not to {cluster}; move it away"
        )));
    }
    let (mut found, mut durable) = (Vec::new(), 0);
    for (number, path) in segments(dir)? {
        let file = std::fs::read(&path).map_err(Error::at(&path))?;
        let headers =
            (HEAD_BYTES..file.len()).step_by(ALIGN).filter_map(|at| Header::read(cluster, &file, at));
        durable = headers.map(|header| header.durable).fold(durable, u64::max);
        found.extend(Segment::read(cluster, number, &file));
    }
    let records = newest_run(&mut found);
    let last = records.last().map_or(0, |(header, _)| header.sequence);
    Ok(match (last, identity) {
        _ if last < durable => Err(format!("its log is damaged after record {last} of at least {durable}")),
        (0, None) => Err("it has no data".to_owned()),
        (0, Some((_, true))) => Err("its log is gone".to_owned()),
        _ => fold(&records).map_err(|why| format!("a record of its log {why}")),
    })
}

/// Returns the records of the newest chain of segments that needs no earlier segment, up to the end of its last
/// complete group.
fn newest_run(segments: &mut [Segment]) -> Vec<&(Header, Bytes)> {
    segments.sort_by_key(|segment| (segment.start.sequence, segment.start.life, segment.number));
    let segments = &*segments;
    let firsts = segments.iter().rev().filter(|first| !segments.iter().any(|before| first.continues(before)));
    for first in firsts {
        let next = |last: &&Segment| segments.iter().rev().find(|next| next.continues(last));
        let chain = std::iter::successors(Some(first), next);
        let mut records: Vec<_> = chain.flat_map(|segment| &segment.records).collect();
        while records.pop_if(|(header, _)| header.open).is_some() {}
        let bases = records.iter().filter(|(header, _)| header.kind == BASE);
        let needed_from = bases.filter_map(|(_, payload)| Reader::new(payload).u64().ok()).max();
        if needed_from.is_some_and(|from| from > first.start.sequence) {
            return records;
        }
    }
    Vec::new()
}

/// Computes the log that the records leave.
fn fold(records: &[&(Header, Bytes)]) -> Result<Log, codec::Error> {
    let mut log = Log::default();
    for (header, payload) in records {
        let Header { index, term, .. } = *header;
        match header.kind {
            ENTRY => {
                while log.entries.pop_if(|last| last.index >= index).is_some() {}
                log.entries.push(LogEntry { index, term, kind: header.entry_kind, data: payload.clone() });
            }
            HARD => log.commit = index,
            BOOT => {}
            BASE => {
                let mut r = Reader::new(payload);
                let (_from, fresh, _term, _vote) = (r.u64()?, r.bool()?, r.u64()?, r.u64()?);
                log.entries.retain(|entry| !fresh && entry.index > index);
                (log.base, log.commit) = ((index, term), Index(r.u64()?));
            }
            kind => return Err(codec::Error::Tag { what: "a record", tag: kind.into() }),
        }
    }
    match log.entries.iter().zip(log.base.0.0 + 1..).find(|(entry, index)| entry.index.0 != *index) {
        Some((entry, _)) => Err(codec::Error::Tag { what: "an entry after a gap", tag: entry.index.0 }),
        None => Ok(log),
    }
}
