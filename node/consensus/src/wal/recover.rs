//! Reads the log at start, and distinguishes a torn tail from damage.
//!
//! Each segment is read separately. Consecutive segments form a *run*. Recovery uses the newest run that
//! needs no earlier records, up to its last complete group. If any record header proves that later records
//! were on disk, the log is damaged.
//!
//! Invariant: recovery changes nothing itself, but returns the necessary disk operations. A crash during
//! these operations does not change the result of the next recovery.

use super::record::{Content, HEAD_BYTES, Head, Header, NoHead, Seed};
use super::scan::{Found, Scan};
use super::state::{Kept, State};
use super::{HardState, Location, LogEntry, Retired, Segment, Wal};
use crate::zoo::{self, Bug};
use plait_base::disk::{self, Disk, File, Op};
use plait_base::{BootEpoch, Bytes, ClusterId, Index, MemberId, Term};

/// The log as recovery found it.
#[derive(Debug)]
pub struct Recovered {
    pub wal: Wal,
    pub member: MemberId,
    /// The last epoch that was recorded; `BootEpoch(0)` if none was.
    pub epoch: BootEpoch,
    pub hard: HardState,
    /// Index and term of the entry just before the log's first entry.
    pub base: (Index, Term),
    /// The membership passed to the last [`Wal::reset`]; empty if the log was never reset.
    pub conf: Bytes,
    pub entries: Vec<LogEntry>,
    /// So many of the first entries lack their data, except for changes of the membership.
    pub unloaded: usize,
    /// The location of each entry.
    pub locations: Vec<Location>,
    /// The torn tail that recovery cut off, if the previous process died in the middle of a write.
    pub cut_tail: Option<TornTail>,
    /// Repair operations. They rewrite bytes that may exist only in the page cache, and overwrite a torn tail
    /// with zeros. The caller must make them durable and call [`Wal::synced`] before relying on the log.
    pub ops: Vec<Op>,
}

impl Recovered {
    /// Reads the data of all entries but the first `unloaded` ones.
    pub fn load(&mut self, disk: &dyn Disk, unloaded: usize) -> Result<(), disk::Error> {
        let mut next = unloaded;
        for locations in self.locations[unloaded..].chunk_by(|a, b| a.file() == b.file()) {
            let file = locations[0].file();
            let bytes = disk.read(file)?;
            let records = bytes.get(locations[0].at() as usize..).unwrap_or_default();
            let changed =
                |why| disk::Error { file: file.to_string(), why: format!("a second read finds {why}") };

            for entry in self.wal.read_back(locations, records).map_err(changed)? {
                self.entries[next] = entry;
                next += 1;
            }
        }

        self.unloaded = unloaded;
        Ok(())
    }
}

/// An incomplete write after the last complete group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TornTail {
    pub file: File,
    pub at: u64,
    pub why: &'static str,
    /// Sequence number of the last valid record.
    pub last_valid: u64,
}

/// Why the log cannot be used. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecoverError {
    /// Records that were once on disk cannot be read. Without them the node could break a promise.
    #[error(
        "{file} is damaged at byte {at}: {why}; record {last_valid} is the last that can be read, and a later one \
         proves that all up to {later_valid} were on disk; nothing was changed: move this node's files aside and \
         let it join anew from the others"
    )]
    DamagedMiddle { file: File, at: u64, why: &'static str, last_valid: u64, later_valid: u64 },
    #[error(
        "the log is of format {0}, which this build (format {current}) doesn't know; nothing was changed: \
         `plait up` converts format 3, and any other needs the build that wrote it", current = plait_base::FORMAT
    )]
    Format(u16),
    #[error(
        "{file} belongs to cluster {found}, and this node to {expected}; nothing was changed: give it its own directory"
    )]
    WrongCluster { file: File, found: ClusterId, expected: ClusterId },
    #[error(
        "{file} belongs to member {found}, and other segments to {expected}; nothing was changed: give each node its own directory"
    )]
    WrongMember { file: File, found: MemberId, expected: MemberId },
    #[error(transparent)]
    Disk(#[from] disk::Error),
}

/// The highest `durable`, `sequence` and `life` seen in any record header, including headers that are not
/// part of the log.
#[derive(Default)]
struct Marks {
    /// All records up to this sequence number were once on disk.
    durable: u64,
    sequence: u64,
    life: u32,
}

impl Marks {
    fn note(&mut self, header: &Header) {
        if header.is_mark() && zoo::on(Bug::MarkedEndCut) {
            return;
        }
        self.durable = self.durable.max(header.durable);
        self.sequence = self.sequence.max(header.sequence);
        self.life = self.life.max(header.life);
    }

    /// Searches for headers that do not belong to the log.
    fn search(&mut self, seed: Seed, bytes: &[u8], from: usize) {
        for header in Header::all(seed, bytes, from).map(|(_, header)| header) {
            self.note(&header);
        }
    }
}

impl Wal {
    /// Reads the log. Returns `None` if there is no log, or if its creation never became durable.
    pub fn recover(
        disk: &dyn Disk,
        cluster: ClusterId,
        segment_bytes: u64,
    ) -> Result<Option<Recovered>, RecoverError> {
        let Some(mut found) = Wal::survey(disk, cluster, segment_bytes)? else { return Ok(None) };
        found.load(disk, 0)?;
        Ok(Some(found))
    }

    /// Like [`recover`](Self::recover), but keeps only a few segments in memory, and no entry's data.
    pub fn survey(
        disk: &dyn Disk,
        cluster: ClusterId,
        segment_bytes: u64,
    ) -> Result<Option<Recovered>, RecoverError> {
        let seed = Seed::of(cluster);
        let mut marks = Marks::default();
        let mut scans: Vec<Scan> = Vec::new();
        let mut headless: Vec<(u32, u64, &'static str)> = Vec::new();
        let mut file_last = 0;
        for file in disk.list()? {
            let File::Segment(number) = file else { continue };
            file_last = file_last.max(number);
            let bytes = disk.read(file)?;
            let head = match Head::decode(&bytes) {
                Ok(head) if head.file != number => Err("the head is that of another file"),
                Ok(head) => Ok(head),
                Err(NoHead::Format(format)) => return Err(RecoverError::Format(format)),
                Err(NoHead::Bad(why)) => Err(why),
            };
            match head {
                Ok(head) => {
                    if head.cluster != cluster {
                        return Err(RecoverError::WrongCluster {
                            file,
                            found: head.cluster,
                            expected: cluster,
                        });
                    }
                    if let Some(other) = scans.first().filter(|other| other.head.member != head.member) {
                        let expected = other.head.member;
                        return Err(RecoverError::WrongMember { file, found: head.member, expected });
                    }
                    let scan = Scan::read(seed, number, bytes, head);
                    scan.records.iter().for_each(|found| marks.note(&found.header));
                    marks.search(seed, &scan.bytes, scan.end);
                    marks.life = marks.life.max(scan.head.life);
                    scans.push(scan);
                    for scan in &mut scans {
                        if scan.last().0 < marks.durable && !zoo::on(Bug::MiddleCutAsTail) {
                            scan.condense();
                        }
                    }
                }
                Err(why) => {
                    marks.search(seed, &bytes, HEAD_BYTES);
                    headless.push((number, bytes.len() as u64, why));
                }
            }
        }
        let Some(run) = newest_run(&mut scans) else {
            if marks.durable == 0 {
                return Ok(None);
            }
            let (file, at, why) = match (headless.first(), scans.first()) {
                (Some((file, _, why)), _) => (*file, 0, *why),
                (None, Some(scan)) => (scan.file, 0, "the segments before it are missing"),
                (None, None) => unreachable!("a mark was read in some file"),
            };
            let (file, last_valid, later_valid) = (File::Segment(file), 0, marks.durable);
            return Err(RecoverError::DamagedMiddle { file, at, why, last_valid, later_valid });
        };
        let end = run.sequence();
        if end < marks.durable && !zoo::on(Bug::MiddleCutAsTail) {
            let broken = run.scans.last().expect("a run has a segment");
            return Err(RecoverError::DamagedMiddle {
                file: File::Segment(broken.file),
                at: broken.end as u64,
                why: broken.why,
                last_valid: end,
                later_valid: marks.durable,
            });
        }
        let others = scans.iter().map(|scan| (scan.file, scan.size));
        let others = others.chain(headless.iter().map(|(file, bytes, _)| (*file, *bytes))).collect();
        Ok(Some(run.open(cluster, segment_bytes, &marks, others, file_last)))
    }
}

/// A chain of consecutive segments, oldest first. It ends with a complete group of records.
struct Run {
    scans: Vec<Scan>,
    /// Number of records in the last segment that belong to complete groups.
    whole: usize,
    /// Sequence number of the oldest record that is needed.
    from: u64,
}

/// Removes and returns the newest self-contained run (chain of consecutive segments) in `scans`. A run is
/// self-contained if one of its records states that no earlier segment is needed.
fn newest_run(scans: &mut Vec<Scan>) -> Option<Run> {
    scans.sort_by_key(|scan| (scan.head.first_sequence, scan.head.life, scan.file));
    for start in (0..scans.len()).rev() {
        if scans.iter().any(|before| scans[start].continues(before)) {
            continue;
        }
        let mut chain = vec![start];
        while let Some(next) = (0..scans.len())
            .rev()
            .find(|next| scans[*next].continues(&scans[*chain.last().expect("not empty")]))
        {
            chain.push(next);
        }
        let closed = chain.iter().enumerate().rev().find_map(|(place, scan)| {
            scans[*scan]
                .records
                .iter()
                .rposition(|found| !found.header.open)
                .map(|record| (place, record + 1))
        });
        let Some((mut last, mut whole)) = closed else { continue };
        // If a new segment begins directly after the last complete group, the log continues in that segment.
        if whole == scans[chain[last]].records.len() && last + 1 < chain.len() {
            (last, whole) = (last + 1, 0);
        }
        let records = chain[..=last].iter().enumerate().flat_map(|(place, scan)| {
            let records = &scans[*scan].records;
            if place == last { &records[..whole] } else { records }
        });
        let from = records.filter_map(|found| match found.content {
            Content::Base { from, .. } => Some(from),
            _ => None,
        });
        let Some(from) = from.max().filter(|from| *from >= scans[start].head.first_sequence) else {
            continue;
        };
        let mut taken: Vec<Option<Scan>> = std::mem::take(scans).into_iter().map(Some).collect();
        let mut run: Vec<Scan> =
            chain.iter().map(|scan| taken[*scan].take().expect("a chain has no circle")).collect();
        scans.extend(taken.into_iter().flatten());
        // Segments after the last complete group are not part of the run.
        scans.extend(run.drain(last + 1..));
        return Some(Run { scans: run, whole, from });
    }
    None
}

impl Run {
    /// The segments of the run, each with the number of its records that belong to the run.
    fn parts(&self) -> impl Iterator<Item = (&Scan, usize)> {
        let last = self.scans.len() - 1;
        let whole =
            move |place: usize, scan: &Scan| if place == last { self.whole } else { scan.records.len() };
        self.scans.iter().enumerate().map(move |(place, scan)| (scan, whole(place, scan)))
    }

    /// The records of the run that were not condensed.
    fn records(&self) -> impl Iterator<Item = &Found> {
        self.parts().flat_map(|(scan, whole)| &scan.records[..whole])
    }

    /// The state and the entries that the records leave, with the location of each entry.
    fn replay(&self) -> (State, Vec<LogEntry>, Vec<Location>) {
        let entries_max = self.scans.iter().map(Scan::entries_max).sum();
        let mut state = State::default();
        let mut entries: Vec<LogEntry> = Vec::with_capacity(entries_max);
        let mut locations = Vec::with_capacity(entries_max);

        for (scan, whole) in self.parts() {
            scan.replay(whole, |at, entry_bytes, content| {
                match content {
                    Content::Entry(entry) => {
                        while entries.pop_if(|last| last.index >= entry.index).is_some() {
                            locations.pop();
                        }
                        entries.push(entry.clone());
                        locations.push(Location { segment: scan.file, entry_bytes, at: at as u64 });
                    }
                    Content::Base { base, fresh, .. } => {
                        let cut = entries.partition_point(|entry| *fresh || entry.index <= base.0);
                        entries.drain(..cut);
                        locations.drain(..cut);
                    }
                    Content::Hard(_) | Content::Boot { .. } | Content::Mark { .. } => {}
                }
                state.apply(&content.body());
            });
        }
        (state, entries, locations)
    }

    /// Sequence number of the last record of a complete group.
    fn sequence(&self) -> u64 {
        self.records().last().expect("a run has a whole group").header.sequence
    }

    /// Offset in the last segment where the last complete group of records ends.
    fn used(&self) -> usize {
        let records = &self.scans.last().expect("a run has a segment").records[..self.whole];
        records.last().map_or(HEAD_BYTES, |found| found.at + found.header.bytes())
    }

    fn open(
        self,
        cluster: ClusterId,
        segment_bytes: u64,
        marks: &Marks,
        others: Vec<(u32, u64)>,
        file_last: u32,
    ) -> Recovered {
        let sequence = self.sequence();
        let (state, entries, locations) = self.replay();
        let used = self.used();
        let tail = self.scans.last().expect("a run has a segment");
        let mut ops = Vec::new();
        let cut_tail = self.torn(marks, used).then(|| {
            if let Some(last) = tail.bytes[used..].iter().rposition(|byte| *byte != 0) {
                let bytes = vec![0; last + 1].into();
                ops.push(Op::Write { file: File::Segment(tail.file), at: used as u64, bytes });
            }
            let why = if tail.end == used { tail.why } else { "a group that wasn't written whole" };
            TornTail { file: File::Segment(tail.file), at: used as u64, why, last_valid: sequence }
        });
        let mut segments = Vec::new();
        let mut retired = Vec::new();
        let place = |file, bytes| Retired { file, bytes, after: sequence };
        for (i, scan) in self.scans.iter().enumerate() {
            let is_tail = i + 1 == self.scans.len();
            let records = if is_tail { &scan.records[..self.whole] } else { &scan.records[..] };
            if scan.head.first_sequence < self.from {
                retired.push(place(scan.file, scan.size));
                continue;
            }
            let used = if is_tail { used } else { scan.end };
            if !zoo::on(Bug::TailNotRewritten) {
                ops.extend(rewrite(scan, records, used, marks.durable));
            }
            let mut top = Index::ZERO;
            scan.replay(records.len(), |_, _, content| {
                if let Content::Entry(entry) = content {
                    top = top.max(entry.index);
                }
            });
            segments.push(Segment {
                file: scan.file,
                bytes: scan.size,
                first_sequence: scan.head.first_sequence,
                used: used as u64,
                top,
            });
        }
        retired.extend(others.into_iter().map(|(file, bytes)| place(file, bytes)));
        let link = self.records().last().expect("a run has a whole group").header.sum;
        let promises = self.records().filter(|found| !matches!(found.content, Content::Mark { .. }));
        let promised = promises.last().map_or(0, |found| found.header.sequence);
        let member = tail.head.member;
        let wal = Wal {
            cluster,
            member,
            seed: Seed::of(cluster),
            segment_bytes,
            life: marks.life + 1,
            closed_bytes: super::closed_bytes(&segments),
            disk_bytes_max: u64::MAX,
            segments,
            retired,
            spares: Vec::new(),
            file_next: file_last + 1,
            sequence,
            link,
            promised,
            // The node will next write its boot record, and then a new mark record.
            marked: 0,
            durable: marks.durable,
            state,
        };
        let Kept { hard, epoch, conf, .. } = wal.state.kept.clone();
        let unloaded = entries.len();
        Recovered {
            base: wal.base(),
            wal,
            member,
            epoch,
            hard,
            conf,
            entries,
            unloaded,
            locations,
            cut_tail,
            ops,
        }
    }

    /// True if an unfinished write follows the last complete group. Old bytes in a reused segment do not count.
    fn torn(&self, marks: &Marks, used: usize) -> bool {
        let tail = self.scans.last().expect("a run has a segment");
        let fresh = !tail.head.reused && tail.bytes[used..].iter().any(|byte| *byte != 0);
        marks.sequence > self.sequence() || fresh || tail.why == Header::BAD_SUM
    }
}

/// Rewrites the segment's records that are not known to be on disk.
fn rewrite(scan: &Scan, records: &[Found], used: usize, durable: u64) -> Option<Op> {
    let from = if scan.head.first_sequence > durable {
        Some(0)
    } else {
        records.iter().find(|found| found.header.sequence > durable).map(|found| found.at)
    };
    from.map(|from| {
        let bytes = Bytes::copy_from_slice(&scan.bytes[from..used]);
        Op::Write { file: File::Segment(scan.file), at: from as u64, bytes }
    })
}
