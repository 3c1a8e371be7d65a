//! Tests of the chunk store: what survives a restart or a power loss, damage, and freeing the space of
//! dropped chunks.

use super::super::Contents as _;
use super::*;
use crate::scratch::Scratch;
use plait_base::Bytes;
use plait_base::contents::name_of;
use std::fs;
use std::os::unix::fs::{FileExt, MetadataExt};
use tokio::sync::mpsc::UnboundedReceiver;

type Reports = UnboundedReceiver<Done>;

fn open(dir: &Scratch) -> (Packs, Reports) {
    let (report, reports) = Report::new();
    (Packs::open(dir.path(), true, report).unwrap(), reports)
}

fn chunk(seed: u32, bytes: usize) -> (Digest, Bytes) {
    let bytes: Vec<u8> =
        (0..bytes as u32).map(|at| (at.wrapping_mul(seed | 1) >> 5) as u8 ^ seed as u8).collect();
    (name_of(&bytes), bytes.into())
}

fn keep(packs: &mut Packs, token: u64, chunks: &[(Digest, Bytes)]) {
    packs.submit(Op::Keep { token, chunks: chunks.to_vec(), hurry: true });
}

fn next(reports: &mut Reports) -> Answer {
    match reports.blocking_recv() {
        Some(Done::Contents(answer)) => answer,
        other => panic!("a report about contents, and got {other:?}"),
    }
}

fn names(packs: &Packs) -> Vec<Digest> {
    let mut names = Vec::new();
    packs.stored().list(&mut |name, _| names.push(name)).unwrap();
    names.sort_unstable();
    names
}

fn reads_back(packs: &Packs, (name, bytes): &(Digest, Bytes)) -> bool {
    let mut out = vec![0; bytes.len()];
    packs.reader().read(name, 0, &mut out) && out == *bytes
}

/// Flips the byte at `at` of a pack.
fn damage(dir: &Scratch, pack: u32, at: u64) {
    let path = dir.path().join("contents").join(pack.to_string());
    let file = fs::OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 1], at).unwrap();
}

#[test]
fn kept_chunks_are_read_back_after_a_restart() {
    let dir = Scratch::new("contents-back");
    let (mut packs, mut reports) = open(&dir);
    let chunks = [chunk(1, 10), chunk(2, 0), chunk(3, 300_000), chunk(4, 70_000)];
    keep(&mut packs, 7, &chunks);
    assert!(chunks.iter().all(|chunk| reads_back(&packs, chunk)), "also before they are durable");
    assert_eq!(next(&mut reports), Answer::Kept { token: 7 });
    packs.close();
    let (mut packs, mut reports) = open(&dir);
    assert_eq!(names(&packs).len(), chunks.len());
    assert!(chunks.iter().all(|chunk| reads_back(&packs, chunk)));
    let mut part = [0; 5];
    assert!(packs.reader().read(&chunks[2].0, 250_000, &mut part));
    assert_eq!(part, chunks[2].1[250_000..250_005]);
    assert!(!packs.reader().read(&chunks[0].0, 8, &mut part), "past its end");
    packs.submit(Op::Find { token: 8, name: chunks[3].0 });
    let bytes = Some(chunks[3].1.clone());
    assert_eq!(next(&mut reports), Answer::Found { token: 8, name: chunks[3].0, bytes });
    packs.submit(Op::Find { token: 9, name: Digest([9; 32]) });
    assert_eq!(next(&mut reports), Answer::Found { token: 9, name: Digest([9; 32]), bytes: None });
}

#[test]
fn a_power_loss_takes_only_what_was_not_reported_as_kept() {
    let dir = Scratch::new("contents-power");
    let (mut packs, mut reports) = open(&dir);
    let kept = chunk(1, 5_000);
    keep(&mut packs, 1, std::slice::from_ref(&kept));
    assert_eq!(next(&mut reports), Answer::Kept { token: 1 });
    packs.submit(Op::Keep { token: 2, chunks: vec![chunk(2, 5_000)], hurry: false });
    packs.power_off();
    let was_kept = reports.try_recv() == Ok(Done::Contents(Answer::Kept { token: 2 }));
    let (packs, _reports) = open(&dir);
    assert!(reads_back(&packs, &kept));
    assert_eq!(names(&packs).len(), 1 + usize::from(was_kept));
}

#[test]
fn a_torn_chunk_is_not_listed_and_is_written_again() {
    let dir = Scratch::new("contents-torn");
    let (mut packs, mut reports) = open(&dir);
    let [first, second] = [chunk(1, 1_000), chunk(2, 1_000)];
    keep(&mut packs, 1, &[first.clone(), second.clone()]);
    next(&mut reports);
    packs.close();
    damage(&dir, 1, 1_500);
    let (mut packs, mut reports) = open(&dir);
    assert_eq!(names(&packs), [first.0]);
    keep(&mut packs, 2, std::slice::from_ref(&second));
    assert_eq!(next(&mut reports), Answer::Kept { token: 2 });
    assert!(reads_back(&packs, &first) && reads_back(&packs, &second));
}

#[test]
fn a_damaged_chunk_is_reported_and_can_be_kept_again() {
    let dir = Scratch::new("contents-damage");
    let (mut packs, mut reports) = open(&dir);
    let [sound, damaged] = [chunk(1, 1_000), chunk(2, 1_000)];
    keep(&mut packs, 1, &[sound.clone(), damaged.clone()]);
    next(&mut reports);
    damage(&dir, 1, 1_500);
    assert_eq!(packs.reader().scrub(), (2, 1));
    assert_eq!(next(&mut reports), Answer::Lost { name: damaged.0 });
    assert!(!reads_back(&packs, &damaged) && reads_back(&packs, &sound));
    keep(&mut packs, 2, std::slice::from_ref(&damaged));
    assert_eq!(next(&mut reports), Answer::Kept { token: 2 });
    assert!(reads_back(&packs, &damaged));
}

#[test]
fn space_of_dropped_chunks_is_given_back_and_the_others_stay() {
    const EACH: usize = 4 << 20;
    let dir = Scratch::new("contents-drop");
    let (mut packs, mut reports) = open(&dir);
    let chunks: Vec<_> = (0..20).map(|seed| chunk(seed, EACH)).collect();
    for (token, chunk) in chunks.iter().enumerate() {
        keep(&mut packs, token as u64, std::slice::from_ref(chunk));
        next(&mut reports);
    }
    let first = dir.path().join("contents/1");
    assert!(first.exists() && dir.path().join("contents/2").exists(), "they need two packs");
    let mut drop_and_wait = |dropped: &[(Digest, Bytes)], done: &dyn Fn() -> bool| {
        packs.submit(Op::Drop { names: dropped.iter().map(|(name, _)| *name).collect() });
        // The thread does one step of tidying after each operation.
        let ends = (0..100).any(|token| {
            packs.submit(Op::Find { token, name: Digest::default() });
            next(&mut reports);
            done()
        });
        assert!(ends);
    };
    // Only Linux frees a range in place. Elsewhere it stays until the pack is compacted.
    let is_freed = || first.metadata().unwrap().blocks() * 512 < 15 * EACH as u64;
    drop_and_wait(&chunks[1..3], &|| is_freed() == plait_system::IS_LINUX);
    drop_and_wait(&chunks[3..12], &|| !first.exists());
    packs.close();
    let left: Vec<_> = chunks[..1].iter().chain(&chunks[12..]).collect();
    let (packs, _reports) = open(&dir);
    assert_eq!(names(&packs).len(), left.len());
    assert!(left.into_iter().all(|chunk| reads_back(&packs, chunk)));
}

#[test]
fn a_full_disk_refuses_contents_until_it_is_healed() {
    let dir = Scratch::new("contents-full");
    let (mut packs, mut reports) = open(&dir);
    let (injected, chunks) = (packs.reader.report.injected.clone(), [chunk(1, 100_000)]);
    injected.set(crate::disk::fault::Rule { full: true, sync: Duration::ZERO });
    keep(&mut packs, 1, &chunks);
    assert!(matches!(next(&mut reports), Answer::Failed { full: true, .. }));
    assert_eq!(packs.reader().free_bytes(), Some(0));
    injected.set(crate::disk::fault::Rule::default());
    keep(&mut packs, 2, &chunks);
    assert!(matches!(next(&mut reports), Answer::Kept { token: 2 }));
    assert_eq!(names(&packs), [chunks[0].0]);
}
