//! A start reads a long log of small entries with little memory for each.

use crate::alone;
use plait_base::disk::{Disk, Error, File, Op};
use plait_base::{Bytes, ClusterId, Index, MemberId, Slot, Term};
use plait_consensus::wal::{HardState, LogEntry, Wal};
use plait_host::alloc::allocated;
use std::cell::Cell;
use std::collections::BTreeMap;

const ENTRIES: u64 = 100_000;
const SEGMENT_BYTES: u64 = 64 << 10;
/// A running node keeps 32 bytes for each entry.
const ENTRY_BYTES_MAX: u64 = 96;

/// Files in memory. Each read notes how much is allocated at that moment.
#[derive(Default)]
struct WatchedDisk {
    files: BTreeMap<File, Vec<u8>>,
    peak: Cell<u64>,
}

impl Disk for WatchedDisk {
    fn list(&self) -> Result<Vec<File>, Error> {
        Ok(self.files.keys().copied().collect())
    }

    fn read(&self, file: File) -> Result<Vec<u8>, Error> {
        self.peak.set(self.peak.get().max(allocated()));
        Ok(self.files[&file].clone())
    }
}

/// A log in which each entry is committed alone, as those of a single client are.
fn long_log(cluster: ClusterId) -> WatchedDisk {
    let (mut disk, mut ops) = (WatchedDisk::default(), Vec::new());
    let mut wal = Wal::create(cluster, MemberId::first(Slot::ALL[0]), SEGMENT_BYTES, &mut ops);
    for index in (1..=ENTRIES).map(Index) {
        let entry = LogEntry { index, term: Term(1), kind: 0, data: Bytes::from_static(b"a small change") };
        wal.append(&[entry], Some(HardState { term: Term(1), vote: 0, commit: index }), &mut ops);
        wal.synced(wal.written());
    }

    for op in ops {
        match op {
            Op::Create { file, bytes } => drop(disk.files.insert(file, vec![0; bytes as usize])),
            Op::Write { file, at, bytes } => {
                disk.files.get_mut(&file).expect("it was created")[at as usize..][..bytes.len()]
                    .copy_from_slice(&bytes);
            }
            other => unreachable!("nothing is cut: {other:?}"),
        }
    }
    disk
}

#[test]
fn a_start_takes_little_memory_for_each_entry() {
    let _turn = alone();
    let cluster = ClusterId([7; 16]);
    let disk = long_log(cluster);

    let before = allocated();
    let found = Wal::survey(&disk, cluster, SEGMENT_BYTES).expect("it is sound").expect("it is there");
    assert_eq!((found.entries.len() as u64, found.hard.commit), (ENTRIES, Index(ENTRIES)));

    let bytes_each = disk.peak.get().max(allocated()).saturating_sub(before) / ENTRIES;
    assert!(bytes_each <= ENTRY_BYTES_MAX, "{bytes_each} bytes");
}
