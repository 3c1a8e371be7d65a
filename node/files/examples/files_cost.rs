//! Measures the cost of the file tree: CPU time per operation and query, and memory per file.
//!
//! This is not a benchmark of the whole system: there is one thread, no log, no network and no content.
//! Run it with `cargo run --release -p plait-files --example files_cost`. The number of files can be given as an
//! argument.

#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use plait_base::room::{Checkpointed, Place, Replicated};
use plait_base::{BootEpoch, Bytes, Digest, Index, ProposalId, Room, Seqno, Slot, Term};
use plait_files::op::{Change, Data, Op, Rename};
use plait_files::{Answer, Chunk, Ino, Kind, Query, Time, Tree};
use plait_system::clock::thread_cpu;
use std::time::Duration;

/// Files in each directory.
const DIRECTORY: u64 = 1000;

/// Resident bytes of this process.
fn resident() -> u64 {
    plait_system::memory::sizes(std::process::id()).unwrap_or_default().resident
}

struct Node {
    tree: Tree,
    seqno: u64,
}

impl Node {
    fn change(&mut self, change: Change) -> Answer {
        self.seqno += 1;
        let n = self.seqno;
        let op = Op { time: Time(n as i64), life: None, change }.encode();
        let id = ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Files, counter: n };
        let place = Place { index: Index(n), term: Term(1), seqno: Seqno(n) };
        let verdict = self.tree.apply(place, id, &op, &mut 1_000_000).expect("there is enough budget");
        self.tree.publish();
        self.tree.kept(Index(n));
        self.tree.take_news();
        self.tree.forget_removed(Seqno(n));
        self.tree.collect(Seqno(n), &mut 1024);
        verdict.expect("nothing is in its way")
    }

    fn create(&mut self, parent: Ino, name: Bytes, kind: Kind) -> Ino {
        let (mode, umask, uid, gid, device, target) = (0o777, 0o022, 33, 33, 0, Bytes::new());
        let create = Change::Create { parent, name, kind, mode, umask, uid, gid, device, target };
        match self.change(create) {
            Answer::Attr(attr) => attr.ino,
            other => panic!("a new inode is answered with {other:?}"),
        }
    }
}

/// Returns a file name like those found in a cache directory.
fn name(n: u64) -> Bytes {
    format!("mage---{n:08x}.php").into()
}

fn main() {
    let files: u64 = std::env::args().nth(1).map_or(1_000_000, |n| n.parse().expect("a number of files"));
    let per = |what: &str, began: Duration| {
        println!("{what}: {:.2} µs", (thread_cpu() - began).as_secs_f64() * 1e6 / files as f64);
    };
    let (mut node, before) = (Node { tree: Tree::new(), seqno: 0 }, resident());
    let root = Ino(2);
    let directories: Vec<Ino> =
        (0..files.div_ceil(DIRECTORY)).map(|n| node.create(root, name(n), Kind::Directory)).collect();
    let parent = |n: u64| directories[(n / DIRECTORY) as usize];

    let began = thread_cpu();
    let inodes: Vec<Ino> = (0..files).map(|n| node.create(parent(n), name(n), Kind::File)).collect();
    per("create", began);

    let began = thread_cpu();
    for (n, ino) in inodes.iter().enumerate() {
        let bytes = Bytes::copy_from_slice(&(n as u64).to_le_bytes());
        let chunk = Chunk { name: Digest::of(&[&bytes]), bytes: 8 };
        let data = Data { chunk, bytes: Some(bytes) };
        node.change(Change::Write { ino: *ino, at: Some(0), data, keep_mode: false });
    }
    per("write", began);
    let memory = resident() - before - inodes.len() as u64 * 8;
    println!("memory: {} bytes a file", memory / files);

    let began = thread_cpu();
    for n in 0..files {
        let (answer, _) = node.tree.ask(&Query::Lookup { parent: parent(n), name: name(n) });
        assert!(answer.is_ok());
    }
    per("lookup", began);

    let began = thread_cpu();
    for ino in &inodes {
        let (answer, _) = node.tree.ask(&Query::Parts { ino: *ino, at: 0, bytes: 4096 });
        assert!(answer.is_ok());
    }
    per("parts", began);

    let began = thread_cpu();
    for n in 0..files {
        let (from, to) = ((parent(n), name(n)), (parent(n), name(files + n)));
        node.change(Change::Rename { from, to, how: Rename::Replace });
    }
    per("rename", began);

    let began = thread_cpu();
    for n in 0..files {
        node.change(Change::Unlink { parent: parent(n), name: name(files + n) });
    }
    per("unlink", began);
}
