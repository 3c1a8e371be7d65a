//! The readers of files on a node's disk: packs of contents, and segments of the log.

use plait_base::contents::{self, name_of};
use plait_base::disk::{self, Disk, File};
use plait_base::{Bytes, ClusterId, Digest, Index, MemberId, Slot, Term};
use plait_consensus::wal::{self, LogEntry, Wal};
use plait_files::packs::memory::Memory;
use plait_files::packs::{Bounds, Packs};

const CLUSTER: ClusterId = ClusterId([7; 16]);
const SEGMENT_BYTES: u64 = 4096;

fn chunks() -> Vec<(Digest, Bytes)> {
    (1..6).map(|n| Bytes::from(vec![n; usize::from(n) * 20])).map(|bytes| (name_of(&bytes), bytes)).collect()
}

fn open(memory: &Memory) -> Packs {
    Packs::open(Box::new(memory.clone()), Bounds::default()).expect("files in memory can be read").0
}

fn keep(packs: &mut Packs, chunks: Vec<(Digest, Bytes)>) {
    packs.perform(contents::Op::Keep { token: 1, chunks, hurry: true }, &mut Vec::new());
    packs.sync(&mut Vec::new());
}

/// Any bytes open as a pack. Each chunk that it lists is sound, and it takes more chunks, which a restart finds.
pub fn pack(bytes: &[u8]) {
    let memory = Memory::default();
    memory.place(1, bytes);
    let mut packs = open(&memory);
    let found = packs.reader().names();
    keep(&mut packs, chunks());
    let again = open(&memory);
    for name in found.into_iter().chain(chunks().into_iter().map(|(name, _)| name)) {
        assert_eq!(again.reader().whole(&name).map(|bytes| name_of(&bytes)), Ok(name));
    }
}

pub fn packs() -> Vec<Vec<u8>> {
    let memory = Memory::default();
    keep(&mut open(&memory), chunks());
    let bytes = memory.state().files[&1].shown.clone();
    vec![bytes]
}

struct OneSegment<'a>(&'a [u8]);

impl Disk for OneSegment<'_> {
    fn list(&self) -> Result<Vec<File>, disk::Error> {
        Ok(vec![File::Segment(1)])
    }

    fn read(&self, _: File) -> Result<Vec<u8>, disk::Error> {
        Ok(self.0.to_vec())
    }
}

fn entries() -> Vec<LogEntry> {
    let entry = |n: u8| LogEntry {
        index: Index(n.into()),
        term: Term(1),
        kind: 0,
        data: vec![n; usize::from(n) * 9].into(),
    };
    (1..9).map(entry).collect()
}

/// A changed segment is refused, or yields a prefix of the entries that were written. It never yields another entry.
pub fn log(bytes: &[u8]) {
    wal::describe(bytes).for_each(drop);
    if let Ok(Some(recovered)) = Wal::recover(&OneSegment(bytes), CLUSTER, SEGMENT_BYTES) {
        assert!(entries().starts_with(&recovered.entries));
    }
}

pub fn segments() -> Vec<Vec<u8>> {
    let mut ops = Vec::new();
    let mut wal = Wal::create(CLUSTER, MemberId::first(Slot::ALL[0]), SEGMENT_BYTES, &mut ops);
    for group in entries().chunks(3) {
        wal.synced(wal.written());
        wal.append(group, None, &mut ops);
    }
    let mut segment = vec![0; SEGMENT_BYTES as usize];
    for op in ops {
        if let disk::Op::Write { file: File::Segment(1), at, bytes } = op {
            segment[at as usize..][..bytes.len()].copy_from_slice(&bytes);
        }
    }
    let recovered = Wal::recover(&OneSegment(&segment), CLUSTER, SEGMENT_BYTES);
    assert!(
        matches!(recovered, Ok(Some(recovered)) if recovered.entries == entries()),
        "the example is sound"
    );
    vec![segment]
}
