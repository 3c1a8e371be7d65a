//! Formats 7 and 8, byte by byte. The files of these tests were written once, and every later build must be able to
//! read them.

use super::model::Model;
use super::*;
use plait_base::{FORMAT, FORMATS};
use std::path::PathBuf;

fn fixture(format: u16, name: &str) -> PathBuf {
    PathBuf::from(format!("{}/../../tests/fixtures/format-{format}/{name}", env!("CARGO_MANIFEST_DIR")))
}

fn read(format: u16, name: &str) -> Vec<u8> {
    std::fs::read(fixture(format, name)).expect("the fixture is in the tree")
}

fn in_words(disk: &TornDisk) -> String {
    let mut words = String::new();
    for (file, bytes) in disk.image() {
        words += &format!("{file}\n");
        describe(bytes).for_each(|line| words += &format!("  {line}\n"));
    }
    words
}

fn epoch(starts: u32) -> BootEpoch {
    BootEpoch::new(member().incarnation, starts, 7)
}

/// A log with every kind of record, a group that spans two segments, a reopening, and a reused file.
fn story() -> (Synced, Model) {
    let mut log = Synced::new();
    let mut value = Model::new();
    log.with(|wal, ops| wal.boot(epoch(1), ops));
    value.boot(epoch(1));
    for index in 1..=12 {
        let mut entry = entry(index, 1 + index / 8, 37 * index as usize);
        entry.kind = u8::from(index == 3);
        log.with(|wal, ops| wal.append(std::slice::from_ref(&entry), Some(hard(2, index / 2)), ops));
        value.append(&[entry], Some(hard(2, index / 2)));
    }
    log.with(|wal, ops| wal.append(&[entry(10, 3, 5), entry(11, 3, 1200), entry(12, 3, 900)], None, ops));
    value.append(&[entry(10, 3, 5), entry(11, 3, 1200), entry(12, 3, 900)], None);
    log.with(|wal, ops| wal.cut(Index(7), hard(3, 9), ops));
    value.cut(Index(7), hard(3, 9));
    let mut witnesses = Witnesses::default();
    witnesses.note(Slot::ALL[1], Witnessed { epoch: epoch(3), record: 17 });
    log.with(|wal, ops| wal.mark(&witnesses, ops));
    let found = read_back(&log.disk);
    log.wal = found.wal;
    log.sync(found.ops);
    log.with(|wal, ops| wal.boot(epoch(2), ops));
    value.boot(epoch(2));
    log.with(|wal, ops| wal.append(&[entry(13, 4, 700), entry(14, 4, 700)], Some(hard(4, 12)), ops));
    value.append(&[entry(13, 4, 700), entry(14, 4, 700)], Some(hard(4, 12)));
    (log, value)
}

/// If `PLAIT_GOLDEN` is `write` in the environment, the files are written again.
#[test]
#[allow(clippy::disallowed_methods, reason = "a test may ask whether to write its golden files")]
fn the_bytes_are_those_of_the_current_format() {
    let (log, _) = story();
    if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
        std::fs::create_dir_all(fixture(FORMAT, "")).expect("a directory");
        for (file, bytes) in log.disk.image() {
            std::fs::write(fixture(FORMAT, &file.to_string()), bytes).expect("written");
        }
        std::fs::write(fixture(FORMAT, "wal.txt"), in_words(&log.disk)).expect("written");
    }
    for (file, bytes) in log.disk.image() {
        assert!(read(FORMAT, &file.to_string()) == *bytes, "{file} is not what format {FORMAT} writes");
    }
}

#[test]
fn a_log_of_each_format_is_read_and_continued() {
    for format in FORMATS {
        let (mut log, mut value) = story();
        let files: Vec<File> = log.disk.image().keys().copied().collect();
        for file in files {
            log.disk.image_mut().insert(file, read(format, &file.to_string()));
        }
        assert_eq!(in_words(&log.disk).into_bytes(), read(format, "wal.txt"));
        let found = read_back(&log.disk);
        assert_eq!(Model::of(&found), value);
        log.wal = found.wal;
        log.sync(found.ops);
        for index in 15..=20 {
            log.with(|wal, ops| wal.append(&[entry(index, 4, 700)], None, ops));
            value.append(&[entry(index, 4, 700)], None);
        }
        assert_eq!(Model::of(&read_back(&log.disk)), value);
    }
}

#[test]
fn damage_is_described_and_not_a_reason_to_stop() {
    let (log, _) = story();
    let bytes = log.disk.image().values().next().expect("a file");
    for at in (0..bytes.len()).step_by(7) {
        let mut bytes = bytes.clone();
        bytes[at] ^= 0x55;
        assert!(describe(&bytes).count() >= 1);
        assert!(describe(&bytes[..at]).count() >= 1);
    }
}
