//! Tests of checkpoint generations: each is complete or absent, and two are kept.

use super::super::{Checkpoints, Done, Report};
use super::*;
use kv::{Answer, Op};
use plait_base::{Room, SetHash};
use std::collections::BTreeMap;
use tokio::sync::mpsc::UnboundedReceiver;

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

struct Bench {
    dir: crate::scratch::Scratch,
    kv: SledCheckpoints,
    done: UnboundedReceiver<Done>,
}

impl Bench {
    fn new(name: &str) -> Bench {
        Bench::at(crate::scratch::Scratch::new(name))
    }

    fn at(dir: crate::scratch::Scratch) -> Bench {
        let (report, done) = Report::new();
        let bounds = Bounds { cache_bytes: 1 << 20, bytes_per_s: 0 };
        let kv = SledCheckpoints::open(dir.path(), bounds, report).unwrap();
        Bench { dir, kv, done }
    }

    /// Closes the storage and opens it again, as a restart does.
    fn again(self) -> Bench {
        let Bench { dir, mut kv, .. } = self;
        kv.close();
        Bench::at(dir)
    }

    fn ask(&mut self, op: Op) -> Answer {
        self.kv.submit(op);
        match self.done.blocking_recv() {
            Some(Done::Checkpoint(answer)) => answer,
            other => panic!("a checkpoint answers for itself, and got {other:?}"),
        }
    }

    fn write(
        &mut self,
        generation: u64,
        over: Option<u64>,
        changes: &[(u32, Option<u32>)],
        all: &Rows,
    ) -> Answer {
        self.kv.submit(Op::Begin { generation, over });
        let bytes = |n: u32| Bytes::copy_from_slice(&n.to_be_bytes());
        let rows = changes.iter().map(|(key, value)| (bytes(*key), value.map(bytes))).collect();
        match self.ask(Op::Write { generation, rows }) {
            Answer::Written { .. } => {}
            other => return other,
        }
        self.ask(Op::Finish {
            generation,
            head: Bytes::from(format!("head {generation}")),
            digest: digest(all),
        })
    }

    fn stored(&self, generation: u64) -> Rows {
        let mut rows = Rows::new();
        self.kv
            .stored()
            .scan(generation, &mut |key, value| {
                rows.insert(key.to_vec(), value.to_vec());
            })
            .unwrap();
        rows
    }

    fn generations(&self) -> Vec<u64> {
        self.kv.stored().generations().0.into_iter().map(|(generation, _)| generation).collect()
    }
}

fn digest(rows: &Rows) -> plait_base::Digest {
    let mut sum = SetHash::default();
    rows.iter().for_each(|(key, value)| sum.add(key, value));
    kv::digest(&sum, &kv::Plain::default())
}

fn rows(pairs: &[(u32, u32)]) -> Rows {
    pairs.iter().map(|(key, value)| (key.to_be_bytes().to_vec(), value.to_be_bytes().to_vec())).collect()
}

#[test]
fn two_generations_stand_and_the_third_is_written_over_the_first() {
    let mut bench = Bench::new("kv-three");
    let one = rows(&[(1, 10), (2, 20)]);
    assert_eq!(bench.write(1, None, &[(1, Some(10)), (2, Some(20))], &one), Answer::Done { generation: 1 });
    let two = rows(&[(1, 11)]);
    assert_eq!(bench.write(2, None, &[(1, Some(11))], &two), Answer::Done { generation: 2 });
    let three = rows(&[(2, 20), (3, 30)]);
    assert_eq!(bench.write(3, Some(1), &[(1, None), (3, Some(30))], &three), Answer::Done { generation: 3 });
    let bench = bench.again();
    assert_eq!(bench.generations(), [3, 2]);
    assert_eq!(bench.kv.stored().generations().0[0].1, Bytes::from("head 3"));
    assert_eq!(bench.stored(3), three);
    assert_eq!(bench.stored(2), two);
}

#[test]
fn a_generation_whose_rows_are_all_in_the_plain_file_is_read_and_replaced() {
    let (mut bench, first, mut plain) =
        (Bench::new("kv-plain"), rows(&[(1, 10), (2, 20)]), kv::Plain::default());
    let of_the_cache = ([Room::Cache.tag(1)], [7]);
    let all = first.iter().map(|(key, value)| (&key[..], &value[..]));
    let block = kv::block(all.chain([(&of_the_cache.0[..], &of_the_cache.1[..])]));
    plain.add(&block);
    bench.kv.submit(Op::Begin { generation: 1, over: None });
    bench.ask(Op::Append { generation: 1, block });
    bench.ask(Op::Finish {
        generation: 1,
        head: Bytes::new(),
        digest: kv::digest(&SetHash::default(), &plain),
    });
    assert_eq!(bench.stored(1).len(), 3);
    let third = rows(&[(2, 20), (3, 30)]);
    assert_eq!(bench.kv.stored().weight(1), None);
    assert_eq!(bench.write(3, None, &[(2, Some(20)), (3, Some(30))], &third), Answer::Done { generation: 3 });
    assert_eq!(bench.stored(3), third);
}

#[test]
fn a_wrong_digest_fails_and_the_generation_before_stands() {
    let mut bench = Bench::new("kv-digest");
    let one = rows(&[(1, 10)]);
    assert_eq!(bench.write(1, None, &[(1, Some(10))], &one), Answer::Done { generation: 1 });
    let answer = bench.write(2, None, &[(1, Some(11))], &one);
    assert!(
        matches!(&answer, Answer::Failed { generation: 2, why } if why.contains("reads back as")),
        "{answer:?}"
    );
    let mut bench = bench.again();
    assert_eq!(bench.generations(), [1]);
    // The next attempt starts with an empty file, so leftovers from the failed attempt have no effect.
    let two = rows(&[(5, 50)]);
    assert_eq!(bench.write(2, None, &[(5, Some(50))], &two), Answer::Done { generation: 2 });
    assert_eq!(bench.stored(2), two);
}

#[test]
fn an_unfinished_generation_is_not_there_after_a_restart() {
    let mut bench = Bench::new("kv-unfinished");
    let one = rows(&[(1, 10)]);
    bench.write(1, None, &[(1, Some(10))], &one);
    bench.write(2, None, &[(1, Some(10))], &one);
    bench.kv.submit(Op::Begin { generation: 3, over: Some(1) });
    let row = (Bytes::from_static(b"half"), Some(Bytes::from_static(b"way")));
    assert_eq!(bench.ask(Op::Write { generation: 3, rows: vec![row] }), Answer::Written { generation: 3 });
    let mut bench = bench.again();
    assert_eq!(bench.generations(), [2]);
    let answer = bench.write(3, Some(1), &[], &one);
    assert!(matches!(&answer, Answer::Failed { generation: 3, .. }), "{answer:?}");
    assert_eq!(bench.write(3, None, &[(1, Some(10))], &one), Answer::Done { generation: 3 });
}

#[test]
fn a_damaged_head_is_named_and_the_other_generation_serves() {
    let mut bench = Bench::new("kv-head");
    let one = rows(&[(1, 10)]);
    bench.write(1, None, &[(1, Some(10))], &one);
    bench.write(2, None, &[(1, Some(10))], &one);
    let path = bench.dir.path().join("checkpoint-a.head");
    let mut bytes = fs::read(&path).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&path, bytes).unwrap();
    let bench = bench.again();
    let (whole, broken) = bench.kv.stored().generations();
    assert_eq!(whole.len(), 1);
    assert_eq!(whole[0].0, 1);
    assert!(broken[0].1.contains("checksum"), "{broken:?}");
}

#[test]
fn a_directory_that_does_not_open_is_left_out_by_name() {
    let mut bench = Bench::new("kv-broken");
    let one = rows(&[(1, 10)]);
    bench.write(1, None, &[(1, Some(10))], &one);
    bench.write(2, None, &[(1, Some(10))], &one);
    let conf = bench.dir.path().join("checkpoint-a/conf");
    fs::write(conf, b"not a configuration").unwrap();
    let mut bench = bench.again();
    let (whole, broken) = bench.kv.stored().generations();
    assert_eq!(whole.iter().map(|(generation, _)| *generation).collect::<Vec<_>>(), [1]);
    assert_eq!(broken[0].0, 2);
    assert!(broken[0].1.contains("does not open"), "{broken:?}");
    // Before a new generation replaces the damaged directory, the whole directory is moved aside.
    assert_eq!(bench.write(2, None, &[(1, Some(10))], &one), Answer::Done { generation: 2 });
    let aside = fs::read_dir(bench.dir.path()).unwrap().map(|entry| entry.unwrap().path());
    let aside = aside.into_iter().find(|path| path.to_string_lossy().contains("aside-")).unwrap();
    assert!(aside.join("checkpoint-a/conf").exists());
}

#[test]
fn a_large_generation_in_many_batches_reads_back() {
    let mut bench = Bench::new("kv-large");
    let all: Vec<(u32, u32)> = (0..20_000).map(|n| (n, n ^ 0xffff)).collect();
    let changes: Vec<(u32, Option<u32>)> = all.iter().map(|(key, value)| (*key, Some(*value))).collect();
    assert_eq!(bench.write(1, None, &changes, &rows(&all)), Answer::Done { generation: 1 });
    assert_eq!(bench.stored(1).len(), 20_000);
}

#[test]
fn changes_in_any_order_read_back() {
    let (mut bench, mut all, mut seed) = (Bench::new("kv-merges"), Rows::new(), 1_u32);
    let mut draw = |below: u32| {
        seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (seed >> 8) % below
    };
    for generation in (1..30).step_by(2) {
        bench.kv.submit(Op::Begin { generation, over: generation.checked_sub(2) });
        let bytes_max = if generation < 15 { 3 } else { 4000 };
        for _ in 0..4 {
            let mut batch = BTreeMap::new();
            for _ in 0..draw(60) {
                let key = draw(200).to_string().into_bytes();
                let value = (draw(4) > 0).then(|| vec![draw(256) as u8; draw(bytes_max) as usize]);
                all.remove(&key);
                all.extend(value.clone().map(|value| (key.clone(), value)));
                batch.insert(Bytes::from(key), value.map(Bytes::from));
            }
            bench.ask(Op::Write { generation, rows: batch.into_iter().rev().collect() });
        }
        let finish = Op::Finish { generation, head: Bytes::new(), digest: digest(&all) };
        assert_eq!(bench.ask(finish), Answer::Done { generation });
        let mut found = Vec::new();
        bench
            .kv
            .stored()
            .scan(generation, &mut |key, value| found.push((key.to_vec(), value.to_vec())))
            .unwrap();
        assert!(found == Vec::from_iter(all.clone()), "{generation}");
    }
}

#[test]
fn damage_anywhere_in_a_segment_is_found_and_not_passed_on() {
    let (mut bench, one) = (Bench::new("kv-segment"), rows(&[(1, 10)]));
    bench.write(1, None, &[(1, Some(10))], &one);
    let path = bench.dir.path().join("checkpoint-b.segments");
    let sound = fs::read(&path).unwrap();
    let flipped = (0..sound.len()).map(|at| [&sound[..at], &[sound[at] ^ 64], &sound[at + 1..]].concat());
    for bytes in [Vec::new(), sound[..sound.len() - 1].to_vec()].into_iter().chain(flipped) {
        fs::write(&path, &bytes).unwrap();
        assert!(bench.kv.stored().scan(1, &mut |_, _| panic!("a row of {bytes:?}")).is_err(), "{bytes:?}");
    }
    let answer = bench.write(3, Some(1), &[], &one);
    assert!(matches!(&answer, Answer::Failed { why, .. } if why.contains("checksum")), "{answer:?}");
    assert_eq!(bench.write(3, None, &[(1, Some(10))], &one), Answer::Done { generation: 3 });
}

#[test]
fn a_generation_with_its_rows_in_sled_is_read_and_replaced() {
    let (mut bench, old) = (Bench::new("kv-older"), rows(&[(1, 10), (2, 20)]));
    let path = bench.dir.path().join("checkpoint-b");
    let tree = sled::Config::new().path(&path).flush_every_ms(None).open().unwrap();
    old.iter().for_each(|(key, value)| drop(tree.insert(key, &value[..]).unwrap()));
    tree.flush().unwrap();
    drop(tree);
    let head = Head {
        generation: 1,
        rows: 2,
        plain: kv::Plain::default(),
        digest: digest(&old),
        head: Bytes::new(),
    };
    fs::write(path.with_extension("head"), head.encode()).unwrap();
    fs::write(path.with_extension("plain"), "").unwrap();
    assert_eq!(bench.stored(1), old);
    let third = rows(&[(2, 20), (3, 30)]);
    assert_eq!(bench.kv.stored().weight(1), None);
    assert_eq!(bench.write(3, None, &[(2, Some(20)), (3, Some(30))], &third), Answer::Done { generation: 3 });
    assert_eq!(bench.again().stored(3), third);
}

#[test]
fn a_shorter_generation_and_one_that_fails_give_the_disk_back() {
    let mut bench = Bench::new("kv-shorter");
    let mut write = |generation: u64, count: u32, claimed: u32| {
        let changes = Vec::from_iter((0..count).map(|n| (n, Some(count))));
        let all = rows(&Vec::from_iter((0..claimed).map(|n| (n, count))));
        let is_done = bench.write(generation, None, &changes, &all) == Answer::Done { generation };
        (is_done, bench.dir.path().join("checkpoint-b.segments").metadata().unwrap().len())
    };
    let short = write(1, 10, 10);
    assert!(short.0 && write(3, 5000, 5000) > short);
    assert_eq!(write(5, 10, 10), short);
    assert_eq!(write(6, 1, 1), short);
    assert_eq!(write(7, 5000, 1), (false, 0));
    assert_eq!(write(7, 10, 10), short);
    // This one fails before it has touched its side.
    assert!(matches!(bench.write(8, Some(4), &[], &Rows::new()), Answer::Failed { .. }));
    assert_eq!(bench.again().stored(6), rows(&[(0, 1)]));
}
