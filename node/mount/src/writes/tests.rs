//! Tests of write buffering. They use a fake node, and each test controls when that node answers.

use super::queue::{QUEUED_MAX, UNDER_WAY_BYTES_MAX};
use super::*;
use crate::Then;
use plait_files::{Answer, Part};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;

const FILE: Ino = Ino(8);

/// A write that was sent to the node, with the callback for its answer.
type Passed = (Option<u64>, Bytes, Then<Answer>);

#[derive(Default)]
struct Node(Mutex<Vec<Passed>>);

impl Backend for Node {
    fn ask(&self, request: Request, then: Then<Answer>) {
        let Request::WriteAfter { at, bytes, .. } = request else { panic!("only writes are passed on") };
        self.0.lock().unwrap().push((Some(at), bytes, then));
    }

    fn read(&self, _: Vec<Part>, _: Then<Bytes>) {
        panic!("nothing is read")
    }

    fn now(&self) -> plait_base::Mono {
        panic!("nothing is cached")
    }
}

impl Node {
    /// Offsets and sizes of the writes under way.
    fn under_way(&self) -> Vec<(Option<u64>, usize)> {
        self.0.lock().unwrap().iter().map(|(at, bytes, _)| (*at, bytes.len())).collect()
    }

    fn answer(&self, which: usize, answer: Result<Answer, Errno>) {
        let (.., then) = self.0.lock().unwrap().remove(which);
        then(answer);
    }
}

fn writes() -> (Arc<Node>, Arc<Writes>) {
    let node = Arc::new(Node::default());
    // There is no task thread, so large writes are hashed at once.
    let writes = Writes::new(node.clone(), Arc::new(Pages::new().0), channel().0);
    (node, writes)
}

fn at(offset: u64) -> How {
    How { handle: 1, at: Some(offset), keep_mode: true, life: None }
}

/// Makes a buffered write. Returns true if the writing process may continue immediately.
fn write(writes: &Arc<Writes>, offset: u64, bytes: usize) -> Result<bool, Errno> {
    let outcome = Arc::new(Mutex::new(None));
    let told = outcome.clone();
    let then = move |answer| *told.lock().unwrap() = Some(answer);
    writes.write(FILE, at(offset), &vec![7; bytes], true, Box::new(then));
    let outcome = outcome.lock().unwrap().take();
    outcome.transpose().map(|done| done.is_some())
}

#[test]
fn small_writes_become_one() {
    let (node, writes) = writes();
    for piece in 0..10 {
        assert_eq!(write(&writes, piece * 100, 100), Ok(true));
    }
    assert_eq!(write(&writes, 950, 100), Ok(true), "it overlaps the end of the others");
    assert_eq!(node.under_way(), []);
    let settled = Arc::new(AtomicUsize::new(0));
    let count = settled.clone();
    writes.settled(FILE, move || count.store(1, Ordering::Relaxed));
    assert_eq!(node.under_way(), [(Some(0), 1050)]);
    assert_eq!(settled.load(Ordering::Relaxed), 0);
    node.answer(0, Ok(Answer::Offset(1050)));
    assert_eq!(settled.load(Ordering::Relaxed), 1);
    assert!(writes.is_settled(FILE) && writes.files().queues.is_empty());
}

#[test]
fn only_writes_to_different_places_are_under_way_together() {
    let (node, writes) = writes();
    // None of these writes starts where the previous write ended.
    for offset in [0, 1000, 500, 2000] {
        write(&writes, offset, 600).unwrap();
    }
    assert_eq!(node.under_way(), [(Some(0), 600), (Some(1000), 600)], "the third overlaps both");
    node.answer(1, Ok(Answer::Offset(1600)));
    assert_eq!(node.under_way().len(), 1);
    node.answer(0, Ok(Answer::Offset(600)));
    write(&writes, 3000, 600).unwrap();
    assert_eq!(node.under_way(), [(Some(500), 600), (Some(2000), 600)], "the last one still gathers");
}

#[test]
fn a_fast_process_waits_for_the_node() {
    let (node, writes) = writes();
    let whole = GATHERED_BYTES_MAX;
    let mut piece = 0;
    while write(&writes, piece * whole as u64, whole) == Ok(true) {
        piece += 1;
    }
    assert_eq!(piece as usize, UNDER_WAY_BYTES_MAX / whole + QUEUED_MAX);
    assert_eq!(writes.files().queues[&FILE].held.len(), 1);
    node.answer(0, Ok(Answer::Offset(0)));
    assert_eq!(writes.files().queues[&FILE].held.len(), 0);
    assert_eq!(writes.files().bytes, QUEUED_MAX * whole);
}

#[test]
fn a_failure_is_reported_to_the_next_write() {
    let (node, writes) = writes();
    assert_eq!(write(&writes, 0, 100), Ok(true));
    writes.settled(FILE, || {});
    node.answer(0, Err(Errno::NoSpace));
    assert_eq!(write(&writes, 100, 100), Err(Errno::NoSpace));
    assert_eq!(write(&writes, 100, 100), Ok(true));
    assert_eq!(writes.take_failure(1), Err(Errno::NoSpace), "`fsync` reports it too");
    assert_eq!(writes.take_failure(1), Ok(()));
}

#[test]
fn the_short_end_of_a_file_waits_for_its_large_writes() {
    let (node, writes) = writes();
    let whole = GATHERED_BYTES_MAX;
    for (piece, bytes) in [whole, whole, 1000].into_iter().enumerate() {
        assert_eq!(write(&writes, (piece * whole) as u64, bytes), Ok(true));
    }
    writes.pass_on_old(Instant::now() + GATHERED_FOR_MAX);
    assert_eq!(node.under_way(), [(Some(0), whole), (Some(whole as u64), whole)]);
    (0..2).for_each(|_| node.answer(0, Ok(Answer::Offset(0))));
    assert_eq!(node.under_way(), [(Some(2 * whole as u64), 1000)]);
}
