//! Compares the write bookkeeping with a model, on a node that delays, reorders and fails requests and answers.
//!
//! Each write consists of one byte value, its number. So the file shows which write has won at each place.

use super::queue::{QUEUED_MAX, UNDER_WAY_MAX};
use super::*;
use crate::fake::{Node, Promise, check};
use plait_base::Draws;
use plait_files::Answer;
use std::collections::BTreeSet;
use std::sync::mpsc::{Receiver, channel};

const FILE: Ino = Ino(8);
const SEEDS: u64 = 300;
const STEPS: usize = 400;

#[derive(Clone, Copy, PartialEq)]
enum Pattern {
    /// One descriptor writes a new file from its beginning, until it gets an error.
    Growing,
    /// Three descriptors write anywhere, sync, and close duplicates.
    Mixed,
    /// One descriptor writes pieces that can't be merged, much faster than the node answers. Nothing fails.
    Scattered,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Call {
    Write,
    Sync,
    Close,
}

struct Made {
    handle: usize,
    range: std::ops::Range<usize>,
    buffered: bool,
}

#[derive(Default)]
struct Descriptor {
    call: Option<(Call, Promise)>,
    /// True if the node has failed one of its buffered writes since the last `fsync`.
    owed_error: bool,
    ever_failed: bool,
    got_error: bool,
}

struct World {
    pattern: Pattern,
    draws: Draws,
    node: Arc<Node>,
    writes: Arc<Writes>,
    large: Receiver<Ino>,
    file: Vec<u8>,
    made: Vec<Made>,
    applied: usize,
    descriptors: [Descriptor; 3],
}

impl World {
    fn call(&mut self) {
        let mixed = self.pattern == Pattern::Mixed;
        let handle = if mixed { self.draws.below(3) as usize } else { 0 };
        let descriptor = &self.descriptors[handle];
        if descriptor.call.is_some() || descriptor.got_error && !mixed || self.made.len() == u8::MAX.into() {
            return;
        }
        let call = if mixed && self.draws.chance(200) {
            *self.draws.pick(&[Call::Sync, Call::Close])
        } else {
            Call::Write
        };
        let (promise, writes, id) = (Promise::default(), self.writes.clone(), handle as u64);
        let then = promise.callback();
        match call {
            Call::Write => self.write(handle, then),
            Call::Sync => self.writes.settled(FILE, move || then(writes.take_failure(id))),
            Call::Close => self.writes.settled(FILE, move || then(writes.failure(id))),
        }
        self.descriptors[handle].call = Some((call, promise));
    }

    fn write(&mut self, handle: usize, then: Written) {
        let end = self.made.last().map_or(0, |last| last.range.end);
        let (at, bytes) = match self.pattern {
            Pattern::Growing if self.draws.chance(20) => (end, 70_000),
            Pattern::Scattered => (end + 1, 10),
            Pattern::Mixed if self.draws.chance(600) => (self.draws.below(200) as usize, 20),
            _ => (end, self.draws.between(1, 20) as usize),
        };
        let buffered = self.pattern != Pattern::Mixed || self.draws.chance(900);
        self.made.push(Made { handle, range: at..at + bytes, buffered });
        let how = How { handle: handle as u64, at: Some(at as u64), keep_mode: true, life: None };
        self.writes.write(FILE, how, &vec![self.made.len() as u8; bytes], buffered, then);
    }

    /// Lets the node handle a request. A failed one may have been applied.
    fn serve(&mut self, may_fail: bool) -> Result<(), String> {
        let Some((request, then)) = self.node.next_request(&mut self.draws) else { return Ok(()) };
        let Request::WriteAfter { size_min, at, bytes, .. } = request else { panic!("{request:?}") };
        let (at, early) = (at as usize, (self.file.len() as u64) < size_min);
        let fails = may_fail && self.pattern != Pattern::Scattered && self.draws.chance(40);
        if !early && (!fails || self.draws.chance(500)) {
            let hole = self.pattern == Pattern::Growing && at > self.file.len();
            check(!hole, || format!("a reader sees zeros from {} to {at}", self.file.len()))?;
            self.file.resize(self.file.len().max(at + bytes.len()), 0);
            self.file[at..at + bytes.len()].copy_from_slice(&bytes);
            self.applied += 1;
        }
        let numbers: BTreeSet<u8> = if fails { bytes.iter().copied().collect() } else { BTreeSet::new() };
        for made in numbers.into_iter().map(|number| &self.made[usize::from(number) - 1]) {
            self.descriptors[made.handle].ever_failed = true;
            self.descriptors[made.handle].owed_error |= made.buffered;
        }
        let answer = if early { Err(Errno::Again) } else { Ok(Answer::Done) };
        self.node.answer_later(then, if fails { Err(Errno::Io) } else { answer });
        Ok(())
    }

    /// Judges the calls that have returned.
    fn judge(&mut self) -> Result<(), String> {
        for (handle, descriptor) in self.descriptors.iter_mut().enumerate() {
            let Some((call, promise)) = &descriptor.call else { continue };
            let (call, Some(outcome)) = (*call, promise.outcome()) else { continue };
            let right = match call {
                Call::Write => outcome.is_ok() || descriptor.ever_failed,
                Call::Sync | Call::Close => outcome.is_err() == descriptor.owed_error,
            };
            check(right, || format!("{call:?} on descriptor {handle} gives {outcome:?}"))?;
            descriptor.owed_error &= call != Call::Sync;
            descriptor.got_error |= outcome.is_err();
            descriptor.call = None;
        }
        let waiting = usize::from(self.descriptors[0].call.is_some());
        let at_risk = self.made.len().saturating_sub(self.applied + waiting);
        let bounded = self.pattern != Pattern::Scattered || at_risk <= UNDER_WAY_MAX + QUEUED_MAX;
        check(bounded, || format!("{at_risk} answered writes are only in memory"))
    }

    fn pass_time(&self) {
        self.large.try_iter().for_each(|ino| self.writes.run(ino));
        self.writes.pass_on_old(Instant::now() + GATHERED_FOR_MAX);
    }

    /// Without further calls or faults, all bytes reach the file, and every call returns.
    fn finish(&mut self) -> Result<(), String> {
        self.pass_time();
        while !self.node.is_idle() {
            self.serve(false)?;
            self.node.deliver(&mut self.draws);
            self.pass_time();
            self.judge()?;
        }
        self.judge()?;
        check(self.descriptors.iter().all(|descriptor| descriptor.call.is_none()), || "a call hangs".into())?;
        let mut winners = vec![0; self.made.iter().map(|made| made.range.end).max().unwrap_or(0)];
        (1..=u8::MAX).zip(&self.made).for_each(|(number, made)| winners[made.range.clone()].fill(number));
        let counts = |number: u8| {
            number != 0 && !self.descriptors[self.made[usize::from(number) - 1].handle].ever_failed
        };
        let wrong =
            (0..winners.len()).find(|at| self.file.get(*at) != Some(&winners[*at]) && counts(winners[*at]));
        check(wrong.is_none(), || format!("the last write to byte {wrong:?} is not in the file"))?;
        let files = self.writes.files();
        check(files.queues.is_empty() && files.bytes == 0, || "a queue is left".into())
    }
}

fn run(seed: u64) -> Result<(), String> {
    let pattern = [Pattern::Growing, Pattern::Mixed, Pattern::Mixed, Pattern::Scattered][seed as usize % 4];
    let (node, (to_hash, large)) = (Arc::new(Node::default()), channel());
    let writes = Writes::new(node.clone(), Arc::new(Pages::new().0), to_hash);
    let (draws, descriptors) = (Draws::new(seed, "writes", 0), Default::default());
    let mut world = World {
        pattern,
        draws,
        node,
        writes,
        large,
        file: Vec::new(),
        made: Vec::new(),
        applied: 0,
        descriptors,
    };
    for _ in 0..STEPS {
        match world.draws.below(if pattern == Pattern::Scattered { 20 } else { 5 }) {
            0 => world.serve(true)?,
            1 => world.node.deliver(&mut world.draws),
            2 => world.pass_time(),
            _ => world.call(),
        }
        world.judge()?;
    }
    world.finish()
}

#[test]
fn writes_arrive_in_order_and_errors_reach_their_descriptor() {
    (0..SEEDS).for_each(|seed| run(seed).unwrap_or_else(|why| panic!("seed {seed}: {why}")));
}

#[test]
fn planted_bugs_are_found() {
    use Bug::*;
    let bugs = [
        MergesDescriptors,
        CloseTakesError,
        WriteOvertakes,
        WritesAfterFailure,
        OverlapInFlight,
        QueueUnbounded,
    ];
    zoo::assert_found(&bugs, SEEDS, run);
}
