//! The write-ahead log: entries, votes and terms on disk, so that no crash makes a node forget what it
//! promised.
//!
//! The log consists of records in segments. Segments are preallocated files of equal size, and are reused
//! when nothing in them is needed. An append is a group of records, which is recovered whole or not at all.
//! Each record has a sequence number and the checksum of the previous record, so a missing or damaged record
//! is noticed. Each record also stores `durable`: the sequence number up to which the log was certainly on
//! disk at the time of writing. This number distinguishes two kinds of damage. A *torn tail* was never relied
//! on and is cut off. Any other damage may have destroyed a promise, so the node must not continue.
//!
//! Invariants:
//! - Recovery returns a prefix of the written groups, including every group whose `Persist` was reported. If
//!   it cannot, it returns `DamagedMiddle` and changes nothing.
//! - A record that was once on disk must be readable. Recovery must reach at least the highest `durable` of
//!   any intact record header, wherever that header is found.
//! - Nothing is removed or overwritten before the record that replaces it is on disk.
//! - One tick after its last sync a node writes a *mark*, a record with the newest `durable`. So damage
//!   before a mark is never mistaken for a torn tail.
//!
//! Left to others: I/O (the caller performs the operations), the meaning of entries, and repair from another
//! node.
//! Source: Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018.

mod describe;
mod record;
mod recover;
mod scan;
mod state;
mod witness;

#[cfg(test)]
mod tests;

pub use describe::describe;
pub use recover::{RecoverError, Recovered, TornTail};
pub use witness::{Witnessed, Witnesses};

use plait_base::disk::{File, Op};
use plait_base::{BootEpoch, Bytes, ClusterId, Index, MemberId, Term};
use record::{Body, Content, HEAD_BYTES, Head, Header, Seed};
use state::{Kept, State};

/// Number of unused segments that a short log keeps to be reused. A long one keeps as many as it has in use, because a disk
/// overwrites a file much faster than it frees one and fills another.
pub const SPARE_SEGMENTS_MAX: usize = 3;
/// Maximum number of records that are written but not yet reported as synced. Normal operation stays far
/// below this limit, so reaching it means that the caller does not call [`Wal::synced`].
pub const UNSYNCED_RECORDS_MAX: u64 = 1 << 20;
/// The smallest size of a segment.
pub const SEGMENT_BYTES_MIN: u64 = 2048;

/// One entry of the Raft log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEntry {
    pub index: Index,
    pub term: Term,
    /// 0: an ordinary entry; 1: a change of the membership.
    pub kind: u8,
    pub data: Bytes,
}

/// The state that a Raft node must keep on disk beside its entries.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct HardState {
    pub term: Term,
    /// Raft id of the member that this node voted for in `term`; 0 if it did not vote.
    pub vote: u64,
    pub commit: Index,
}

/// Position of an entry's record on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Location {
    segment: u32,
    /// Size of the entry's data, in bytes.
    entry_bytes: u32,
    /// Position in the segment where the record begins.
    at: u64,
}

impl Location {
    fn new(segment: u32, at: u64, entry: &LogEntry) -> Location {
        let entry_bytes = u32::try_from(entry.data.len()).expect("an entry is bounded far below 4 GiB");
        Location { segment, entry_bytes, at }
    }

    pub fn file(&self) -> File {
        File::Segment(self.segment)
    }

    pub fn at(&self) -> u64 {
        self.at
    }

    /// Position in the segment where the entry's record ends.
    pub fn end(&self) -> u64 {
        self.at + record::bytes(self.entry_bytes as usize)
    }

    pub fn entry_bytes(&self) -> u64 {
        self.entry_bytes.into()
    }
}

/// A segment in use: some of its records are needed.
#[derive(Debug, Clone)]
struct Segment {
    file: u32,
    /// Size of the file.
    bytes: u64,
    first_sequence: u64,
    /// Position of the next record in the file.
    used: u64,
    /// The highest index of any entry in the segment, including entries that were replaced.
    top: Index,
}

fn closed_bytes(segments: &[Segment]) -> u64 {
    segments.iter().rev().skip(1).map(|segment| segment.bytes).sum()
}

/// An obsolete segment. It can be reused or removed once the record with sequence number `after` is on disk.
#[derive(Debug, Clone)]
struct Retired {
    file: u32,
    bytes: u64,
    after: u64,
}

/// Writes the log.
#[derive(Debug, Clone)]
pub struct Wal {
    cluster: ClusterId,
    member: MemberId,
    seed: Seed,
    segment_bytes: u64,
    /// Number of times the log has been opened. Stale records may remain in a file after its tail was cut off;
    /// recovery recognises them by their lower `life`.
    life: u32,
    /// The segments in use, oldest first. New records go into the last one.
    segments: Vec<Segment>,
    retired: Vec<Retired>,
    /// Unused segment files of size `segment_bytes`, ready for reuse.
    spares: Vec<u32>,
    /// Size of the files of the segments in use, without the last one.
    closed_bytes: u64,
    /// The space that those may take on the disk. Spares are kept only within it, but for one.
    pub disk_bytes_max: u64,
    file_next: u32,
    /// Sequence number (`sequence`) and checksum (`link`) of the last written record.
    sequence: u64,
    link: u32,
    /// Sequence number of the last record that other nodes may rely on. Mark records do not count.
    promised: u64,
    /// The last mark record proves that the log is on disk up to this value of `promised`.
    marked: u64,
    /// All records up to this sequence number are on disk.
    durable: u64,
    state: State,
}

impl Wal {
    /// Creates an empty log for this member. Existing files of the same names are replaced.
    ///
    /// The log must be on disk, and reported through [`Wal::synced`], before others may rely on later records.
    pub fn create(cluster: ClusterId, member: MemberId, segment_bytes: u64, ops: &mut Vec<Op>) -> Wal {
        assert!(segment_bytes >= SEGMENT_BYTES_MIN, "a segment has room for its head and some records");
        let mut wal = Wal {
            cluster,
            member,
            seed: Seed::of(cluster),
            segment_bytes,
            life: 1,
            segments: Vec::new(),
            retired: Vec::new(),
            spares: Vec::new(),
            closed_bytes: 0,
            disk_bytes_max: u64::MAX,
            file_next: 1,
            sequence: 0,
            link: 0,
            promised: 0,
            marked: 0,
            durable: 0,
            state: State::default(),
        };
        wal.write(
            &[Body::Base { from: 1, base: (Index::ZERO, Term::ZERO), fresh: true, kept: &Kept::default() }
                .draft()],
            ops,
        );
        wal
    }

    /// Records the epoch of this start of the node.
    pub fn boot(&mut self, epoch: BootEpoch, ops: &mut Vec<Op>) {
        assert!(epoch >= self.state.kept.epoch, "a node's boot epoch only grows");
        self.write(&[Body::Boot { epoch }.draft()], ops);
    }

    /// Writes a mark: a record that later proves which records were on disk at this point. The mark also stores
    /// what this node knows about the other nodes' logs.
    pub fn mark(&mut self, witnesses: &Witnesses, ops: &mut Vec<Op>) {
        self.marked = self.promised.min(self.durable);
        self.write(&[Body::Mark { witnesses }.draft()], ops);
    }

    /// True if there is new information for a mark record, either now or after the pending writes are synced.
    pub fn wants_mark(&self, witnesses: &Witnesses) -> bool {
        self.promised > self.marked || *witnesses != self.state.kept.witnesses
    }

    /// Appends entries and the hard state as one group, and returns the location of each entry. The entries must
    /// be contiguous. They replace all existing entries at or after the first new index.
    pub fn append(
        &mut self,
        entries: &[LogEntry],
        hard: Option<HardState>,
        ops: &mut Vec<Op>,
    ) -> Vec<Location> {
        let mut next = match entries.first() {
            Some(first) => {
                assert!(
                    first.index > self.state.base.0,
                    "entry {} is below the log's beginning",
                    first.index
                );
                assert!(first.index <= self.state.last.next(), "entry {} leaves a gap", first.index);
                first.index
            }
            None => self.state.last,
        };
        for entry in entries {
            assert_eq!(entry.index, next, "the entries of an append are contiguous");
            next = next.next();
        }
        let mut drafts: Vec<_> = entries.iter().map(|entry| Body::Entry(entry).draft()).collect();
        drafts.extend(hard.map(|hard| Body::Hard(hard).draft()));
        self.write(&drafts, ops)
    }

    /// Reads entries back. `bytes` must begin at the first location, and all locations must be in one segment.
    pub fn read_back(&self, locations: &[Location], bytes: &[u8]) -> Result<Vec<LogEntry>, &'static str> {
        let begin = locations.first().map_or(0, Location::at);
        let read = |location: &Location| {
            let offset = (location.at - begin) as usize;
            let header = Header::read_part(self.seed, bytes, offset, location.at)?;
            match header.content(bytes, offset)? {
                Content::Entry(entry) => Ok(entry),
                _ => Err("a record that is no entry"),
            }
        };
        locations.iter().map(read).collect()
    }

    /// Empties the log after a snapshot was installed, so that the log begins after `index`. The commit index
    /// becomes at least `index`. `conf` is the membership at `index`, encoded by the caller; recovery returns it
    /// unchanged.
    pub fn reset(&mut self, index: Index, term: Term, conf: Bytes, ops: &mut Vec<Op>) {
        let hard = self.state.kept.hard;
        let hard = HardState { commit: hard.commit.max(index), ..hard };
        let kept = Kept { hard, conf, ..self.state.kept.clone() };
        // The current segment holds the reset record, so earlier segments are no longer needed.
        self.rebase((index, term), true, &kept, self.segments.len() - 1, ops);
    }

    /// Removes all entries with an index less than `below`, and the segments that are then unused. Writes `hard`
    /// and the boot epoch again, because their old records may be in a removed segment.
    pub fn cut(&mut self, below: Index, hard: HardState, ops: &mut Vec<Op>) {
        if below <= self.first() {
            return;
        }
        assert!(below <= self.state.last.next(), "the log is cut within itself");
        let base = Index(below.0 - 1);
        assert!(hard.commit >= base, "only what is committed is cut");
        let term = self.state.term_at(base).expect("an entry of the log has a term");
        let kept = Kept { hard, ..self.state.kept.clone() };
        let needless = self.segments.iter().take_while(|segment| segment.top < below).count();
        let keep_from = needless.min(self.segments.len() - 1);
        self.rebase((base, term), false, &kept, keep_from, ops);
    }

    fn rebase(&mut self, base: (Index, Term), fresh: bool, kept: &Kept, keep_from: usize, ops: &mut Vec<Op>) {
        let from = self.segments[keep_from].first_sequence;
        self.write(&[Body::Base { from, base, fresh, kept }.draft()], ops);
        let after = self.sequence;
        let gone = self.segments.drain(..keep_from);
        self.retired.extend(gone.map(|s| Retired { file: s.file, bytes: s.bytes, after }));
        self.closed_bytes = closed_bytes(&self.segments);
    }

    /// Sequence number of the last written record. It is on disk once all operations so far have been persisted.
    pub fn written(&self) -> u64 {
        self.sequence
    }

    /// Sequence number of the last record that other nodes may rely on. Mark records do not count.
    pub fn promised(&self) -> u64 {
        self.promised
    }

    /// The newest known record in each peer's log, as stored in this node's last mark record.
    pub fn witnesses(&self) -> &Witnesses {
        &self.state.kept.witnesses
    }

    /// Reports that all records up to `sequence` are on disk. `sequence` is the value of [`Wal::written`] when
    /// the `Persist` was made. Call this for each `Persisted`; otherwise obsolete files are not reused.
    pub fn synced(&mut self, sequence: u64) {
        assert!(sequence <= self.sequence, "only what was written can be on disk");
        self.durable = self.durable.max(sequence);
    }

    /// Index of the first entry. If the log is empty, the index that the next entry will get.
    pub fn first(&self) -> Index {
        self.state.base.0.next()
    }

    /// Index of the last entry, or `first() - 1` if the log is empty.
    pub fn last(&self) -> Index {
        self.state.last
    }

    /// Index and term of the entry just before the log's first entry.
    pub fn base(&self) -> (Index, Term) {
        self.state.base
    }

    pub fn member(&self) -> MemberId {
        self.member
    }

    /// Total size of the segments in use, including segment headers and replaced entries.
    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.used).sum()
    }

    /// Size of the files that a cut at the end of the log would free.
    pub fn closed_bytes(&self) -> u64 {
        self.closed_bytes
    }

    /// Writes a group of records, with adjacent writes in each segment. Returns the locations of its entries.
    fn write(&mut self, drafts: &[record::Draft], ops: &mut Vec<Op>) -> Vec<Location> {
        self.release(ops);
        assert!(
            self.sequence - self.durable < UNSYNCED_RECORDS_MAX,
            "whoever writes the log also tells it what is on disk"
        );
        let mut at = self.segments.last().map_or(0, |segment| segment.used);
        let copied = drafts.iter().filter(|draft| draft.large_payload().is_none());
        let mut bytes = Vec::with_capacity(copied.map(|draft| draft.bytes() as usize).sum());
        let mut locations = Vec::new();
        for (i, draft) in drafts.iter().enumerate() {
            let size = draft.bytes();
            if self.segments.last().is_none_or(|segment| segment.used + size > segment.bytes) {
                self.flush(at, std::mem::take(&mut bytes), ops);
                bytes = self.roll(size, ops);
                at = 0;
            }
            let segment = self.segments.last_mut().expect("a segment was opened");
            self.sequence += 1;
            let place = record::Place {
                at: segment.used,
                life: self.life,
                sequence: self.sequence,
                durable: self.durable,
                link: self.link,
                open: i + 1 < drafts.len(),
            };
            self.link = draft.encode(self.seed, place, &mut bytes);
            segment.used += size;
            if let Body::Entry(entry) = &draft.body {
                locations.push(Location::new(segment.file, place.at, entry));
                segment.top = segment.top.max(entry.index);
            }
            if let Some(payload) = draft.large_payload() {
                let (file, payload_at) = (File::Segment(segment.file), at + bytes.len() as u64);
                self.flush(at, std::mem::replace(&mut bytes, draft.padding().to_vec()), ops);
                ops.push(Op::Write { file, at: payload_at, bytes: payload.clone() });
                at = payload_at + payload.len() as u64;
            }
            if !matches!(draft.body, Body::Mark { .. }) {
                self.promised = self.sequence;
            }
            self.state.apply(&draft.body);
        }
        self.flush(at, bytes, ops);
        locations
    }

    fn flush(&self, at: u64, bytes: Vec<u8>, ops: &mut Vec<Op>) {
        if let Some(segment) = self.segments.last().filter(|_| !bytes.is_empty()) {
            ops.push(Op::Write { file: File::Segment(segment.file), at, bytes: bytes.into() });
        }
    }

    /// Opens the next segment, with space for a record of `size` bytes, and returns the encoded segment header.
    fn roll(&mut self, size: u64, ops: &mut Vec<Op>) -> Vec<u8> {
        let need = HEAD_BYTES as u64 + size;
        let unused = self.segments.pop_if(|segment| segment.first_sequence > self.sequence);
        let spare = self.spares.pop_if(|_| unused.is_none() && need <= self.segment_bytes);
        let bytes = self.segment_bytes.max(need);
        let file = spare.or(unused.map(|segment| segment.file)).unwrap_or_else(|| {
            self.file_next += 1;
            self.file_next - 1
        });
        if spare.is_none() {
            ops.push(Op::Create { file: File::Segment(file), bytes });
        }
        let first_sequence = self.sequence + 1;
        let head = Head {
            format: plait_base::FORMAT,
            file,
            cluster: self.cluster,
            member: self.member,
            first_sequence,
            link: self.link,
            life: self.life,
            reused: spare.is_some(),
        };
        self.segments.push(Segment {
            file,
            bytes,
            first_sequence,
            used: HEAD_BYTES as u64,
            top: Index::ZERO,
        });
        self.closed_bytes = closed_bytes(&self.segments);
        head.encode()
    }

    /// Reuses or removes retired segments whose replacement is on disk.
    fn release(&mut self, ops: &mut Vec<Op>) {
        let durable = self.durable;
        for gone in self.retired.extract_if(.., |segment| segment.after <= durable) {
            if gone.bytes == self.segment_bytes {
                self.spares.push(gone.file);
            } else {
                ops.push(Op::Remove { file: File::Segment(gone.file) });
            }
        }
        let fitting = (self.disk_bytes_max.saturating_sub(self.closed_bytes) / self.segment_bytes).max(1);
        let wanted = SPARE_SEGMENTS_MAX.max(self.segments.len());
        let kept = (self.spares.len().min(wanted) as u64).min(fitting) as usize;
        ops.extend(self.spares.drain(kept..).map(|file| Op::Remove { file: File::Segment(file) }));
    }
}
