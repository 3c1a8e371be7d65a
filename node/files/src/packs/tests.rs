//! Tests of the packs against a set of chunks, with damage, failed syncs, full disks and power losses.

use super::memory::Memory;
use super::reader::BLOCK_BYTES;
use super::*;
use plait_base::Draws;
use std::collections::BTreeMap;

const SMALL: Bounds =
    Bounds { pack_bytes: 1500, waste_bytes_min: 300, punched_bytes_min: 120, moved_bytes_max: 200 };

fn chunk(seed: u64, bytes: usize) -> (Digest, Bytes) {
    let mut draws = Draws::new(seed, "chunk", 0);
    let bytes: Vec<u8> = (0..bytes).map(|_| draws.next_u64() as u8).collect();
    (name_of(&bytes), bytes.into())
}

fn open(memory: &Memory, bounds: Bounds) -> (Packs, Vec<Damage>) {
    Packs::open(Box::new(memory.clone()), bounds).unwrap()
}

fn keep(packs: &mut Packs, chunks: &[(Digest, Bytes)]) -> Vec<Answer> {
    let mut answers = Vec::new();
    packs.perform(Op::Keep { token: 1, chunks: chunks.to_vec(), hurry: true }, &mut answers);
    packs.sync(&mut answers);
    answers
}

fn drop_and_tidy(packs: &mut Packs, chunks: &[(Digest, Bytes)]) {
    packs.perform(Op::Drop { names: chunks.iter().map(|(name, _)| *name).collect() }, &mut Vec::new());
    while packs.is_untidy() && packs.tidy(&mut Vec::new()).is_ok() {}
}

fn has(packs: &Packs, (name, bytes): &(Digest, Bytes)) -> bool {
    packs.reader().whole(name).as_ref() == Ok(bytes)
}

/// Bytes that need space on a disk, if zeros need none.
fn occupied(memory: &Memory) -> usize {
    memory.state().files.values().flat_map(|file| &file.shown).filter(|byte| **byte != 0).count()
}

#[test]
fn any_flipped_bit_costs_one_chunk_at_most() {
    crate::tests::plant();
    // The third chunk is itself a part of a pack, which ends in the middle of a record.
    let inner = Memory::default();
    keep(&mut open(&inner, SMALL).0, &[chunk(8, 20), chunk(9, 150)]);
    let nested = Bytes::copy_from_slice(&inner.state().files[&1].shown[..110]);
    let chunks =
        [chunk(1, 30), chunk(2, 0), (name_of(&nested), nested), chunk(3, 70), chunk(4, 90), chunk(5, 9)];
    let sound = Memory::default();
    keep(&mut open(&sound, SMALL).0, &chunks);
    let length = sound.state().files[&1].shown.len();
    for (at, newest) in (0..length).flat_map(|at| [(at, true), (at, false)]) {
        let memory = sound.copied();
        memory.flip(1, at, at as u8 % 8);
        if !newest {
            memory.place(2, &[]);
        }
        let (mut packs, _) = open(&memory, SMALL);
        let lost: Vec<_> = chunks.iter().filter(|chunk| !has(&packs, chunk)).cloned().collect();
        assert_eq!(lost.len(), 1, "byte {at}");
        assert!(!open(&memory.copied(), SMALL).0.reader().names().contains(&lost[0].0), "byte {at}");
        assert_eq!(keep(&mut packs, &lost), [Answer::Kept { token: 1 }]);
        let (packs, _) = open(&memory, SMALL);
        assert!(chunks.iter().all(|chunk| has(&packs, chunk)), "byte {at}, after the repair");
    }
}

#[test]
fn damage_is_reported_and_its_bytes_stay() {
    let memory = Memory::default();
    let chunks = [chunk(1, 100), chunk(2, 100)];
    keep(&mut open(&memory, SMALL).0, &chunks);
    memory.flip(1, 50, 0);
    assert_eq!(open(&memory, SMALL).1, [Damage { pack: 1, at: 0, bytes: 140 }]);
    memory.flip(1, 50, 0);
    assert!(has(&open(&memory, SMALL).0, &chunks[0]));
}

#[test]
fn writing_a_chunk_again_repairs_damage_that_nobody_has_noticed() {
    let memory = Memory::default();
    let (mut packs, _) = open(&memory, SMALL);
    let chunks = [chunk(1, 100)];
    keep(&mut packs, &chunks);
    memory.flip(1, 50, 0);
    assert_eq!(keep(&mut packs, &chunks), [Answer::Lost { name: chunks[0].0 }, Answer::Kept { token: 1 }]);
    assert!(has(&open(&memory, SMALL).0, &chunks[0]));
}

#[test]
fn a_part_of_a_chunk_is_verified_at_every_read() {
    let memory = Memory::default();
    let (mut packs, _) = open(&memory, Bounds::default());
    let (name, bytes) = chunk(5, 3 * BLOCK_BYTES + 7);
    keep(&mut packs, &[(name, bytes.clone())]);
    let reads = |from: usize| {
        let mut part = [0; 10];
        packs
            .reader()
            .read(&name, from as u32, &mut part)
            .inspect(|()| assert_eq!(part, bytes[from..from + 10]))
    };
    assert_eq!([0, BLOCK_BYTES - 5, bytes.len() - 10].map(reads), [Ok(()); 3]);
    assert_eq!(reads(bytes.len() - 9), Err(Unread::Missing));
    memory.flip(1, HEADER_BYTES + 2 * BLOCK_BYTES, 0);
    assert_eq!(reads(0), Ok(()), "only the first block is read");
    assert_eq!([2 * BLOCK_BYTES - 5, 0].map(reads), [Err(Unread::Damaged), Err(Unread::Missing)]);
}

#[test]
fn space_comes_back_also_from_the_newest_pack_and_on_a_full_disk() {
    for (bytes, full) in [(50, false), (50, true), (200, false), (200, true)] {
        let memory = Memory::default();
        let (mut packs, _) = open(&memory, Bounds { pack_bytes: 1 << 20, ..SMALL });
        let chunks: Vec<_> = (0..100).map(|seed| chunk(seed, bytes)).collect();
        keep(&mut packs, &chunks);
        let before = occupied(&memory);
        memory.state().full = full;
        drop_and_tidy(&mut packs, &chunks[1..99]);
        assert!(occupied(&memory) < before / 5, "{bytes} {full}: {} of {before}", occupied(&memory));
        let (mut packs, damage) = open(&memory, SMALL);
        assert!(damage.is_empty() && has(&packs, &chunks[0]) && has(&packs, &chunks[99]));
        drop_and_tidy(&mut packs, &chunks);
        assert!(occupied(&memory) < 300);
    }
}

/// Runs random operations and faults. Every chunk that was reported as kept, and not dropped, must stay readable.
fn against_a_set(seed: u64) -> Result<(), String> {
    let mut draws = Draws::new(seed, "packs", 0);
    let memory = Memory::default();
    let (mut packs, _) = open(&memory, SMALL);
    let (mut kept, mut asked) = (BTreeMap::new(), BTreeMap::<u64, Vec<(Digest, Bytes)>>::new());
    for token in 0..150 {
        let mut answers = Vec::new();
        let some = |draws: &mut Draws| -> Vec<_> {
            (0..draws.between(1, 4)).map(|_| draws.below(30)).map(|n| chunk(n, n as usize * 7)).collect()
        };
        match draws.below(20) {
            0..6 => {
                asked.insert(token, some(&mut draws));
                packs.perform(Op::Keep { token, chunks: asked[&token].clone(), hurry: false }, &mut answers);
            }
            6..10 => {
                let names: Vec<Digest> = some(&mut draws).into_iter().map(|(name, _)| name).collect();
                kept.retain(|name, _| !names.contains(name));
                asked.values_mut().for_each(|chunks| chunks.retain(|(name, _)| !names.contains(name)));
                packs.perform(Op::Drop { names }, &mut answers);
            }
            10..12 => packs.sync(&mut answers),
            12..17 => drop(packs.tidy(&mut answers)),
            17 => memory.state().sync_fails = draws.chance(500),
            18 => memory.state().full = draws.chance(300),
            _ => {
                memory.state().sync_fails = false;
                if draws.chance(700) {
                    memory.power_loss(&mut draws);
                }
                packs = open(&memory, SMALL).0;
                if let Some(name) =
                    packs.reader().names().iter().find(|name| packs.reader().whole(name).is_err())
                {
                    return Err(format!("step {token}: {name} is listed and can't be read"));
                }
            }
        }
        for answer in answers {
            if let Answer::Kept { token } = answer {
                kept.extend(asked.remove(&token).unwrap());
            }
        }
        if let Some(name) = kept.keys().find(|name| !packs.reader().index().chunks.contains_key(name)) {
            return Err(format!("step {token}: {name} was kept and is gone"));
        }
    }
    kept.into_iter().all(|chunk| has(&packs, &chunk)).then_some(()).ok_or("a chunk is damaged".into())
}

#[test]
fn kept_chunks_survive_failed_syncs_full_disks_and_power_losses() {
    crate::tests::plant();
    for seed in 0..300 {
        assert_eq!(against_a_set(seed), Ok(()), "seed {seed}");
    }
}

#[test]
fn any_bytes_open_as_a_pack_that_takes_more_chunks() {
    let sound = Memory::default();
    keep(&mut open(&sound, SMALL).0, &(0..8).map(|n| chunk(n, n as usize * 9)).collect::<Vec<_>>());
    let sound = sound.state().files[&1].shown.clone();
    for seed in 0..500 {
        let mut draws = Draws::new(seed, "bytes", 0);
        let mut bytes = Vec::new();
        for _ in 0..draws.between(1, 5) {
            let from = draws.below(sound.len() as u64) as usize;
            bytes.extend(&sound[from..draws.between(from as u64, sound.len() as u64) as usize]);
            bytes.extend(chunk(seed, draws.below(3) as usize * 20).1);
        }
        let memory = Memory::default();
        memory.place(1, &bytes);
        let (mut packs, _) = open(&memory, SMALL);
        let new = [chunk(99, 300)];
        keep(&mut packs, &new);
        let (again, _) = open(&memory, SMALL);
        assert_eq!(again.reader().names(), packs.reader().names(), "seed {seed}");
        assert!(again.reader().names().iter().all(|name| again.reader().whole(name).is_ok()), "seed {seed}");
    }
}

#[test]
fn a_chunk_that_is_kept_again_survives_damage_to_its_old_header() {
    for seed in 0..64 {
        let (is_newest, restart, sync_fails) = (seed % 2 == 0, seed % 4 < 2, seed % 8 < 4);
        let (memory, one) = (Memory::default(), [chunk(1, 30)]);
        keep(&mut open(&memory, SMALL).0, &one);
        if !is_newest {
            memory.place(2, &[]);
        }
        let mut packs = open(&memory, SMALL).0;
        memory.flip(1, 10, 0);
        assert!(has(&packs, &one[0]));
        if sync_fails {
            memory.state().sync_fails = true;
            assert!(matches!(keep(&mut packs, &one)[..], [Answer::Failed { .. }]));
        }
        if restart {
            packs = open(&memory, SMALL).0;
        }
        assert!(matches!(keep(&mut packs, &one)[..], [Answer::Kept { .. }]));
        memory.power_loss(&mut Draws::new(seed, "power", 0));
        assert!(has(&open(&memory, SMALL).0, &one[0]), "seed {seed}");
    }
}
