//! The pending writes of one file, and the rules for when each may be sent.
//!
//! Several writes are in flight at once, but none that overlap. Each names the size that the earlier ones give the
//! file (`size_min`). The tree refuses a write that has overtaken them, and it is sent again in its turn.
//! Invariants: where writes overlap, the last one wins; a growing file has no hole where bytes are still to come.

use super::{GATHERED_BYTES_MAX, How, Later, Written};
use crate::zoo::{self, Bug};
use plait_base::Bytes;
use plait_files::Errno;
use std::collections::VecDeque;
use std::time::Instant;

/// A writing process waits while more than this number of its file's writes are not sent yet.
pub(super) const QUEUED_MAX: usize = 2;
/// Maximum number of writes in flight for one file, and their maximum size in bytes.
pub(super) const UNDER_WAY_MAX: usize = 64;
pub(super) const UNDER_WAY_BYTES_MAX: usize = 4 * GATHERED_BYTES_MAX;
/// A larger write counts as large: a node stores its content before it proposes it, and hashing it takes long.
const SMALL_BYTES_MAX: usize = 64 << 10;

/// A write that takes no more bytes.
pub(super) struct Write {
    pub how: How,
    pub bytes: Bytes,
    /// Callback for the outcome; `None` for a buffered write, which has been answered already.
    pub then: Option<Written>,
}

impl Write {
    fn is_large(&self) -> bool {
        self.bytes.len() > SMALL_BYTES_MAX
    }

    /// The write's range in the file; `None` for an append.
    fn range(&self) -> Option<(u64, u64)> {
        self.how.at.map(|at| (at, at + self.bytes.len() as u64))
    }

    fn is_buffered_by(&self, handle: u64) -> bool {
        self.then.is_none() && self.how.handle == handle
    }
}

/// The newest buffered write, into which later ones may still be merged.
struct Gathering {
    how: How,
    bytes: Vec<u8>,
    since: Instant,
}

impl Gathering {
    /// Merges a write into this one. Returns false if that is not possible.
    fn add(&mut self, how: How, bytes: &[u8]) -> bool {
        let handle = if zoo::on(Bug::MergesDescriptors) { self.how.handle } else { how.handle };
        let from = how.at.zip(self.how.at).and_then(|(at, own)| usize::try_from(at.checked_sub(own)?).ok());
        let fits = |from: &usize| *from <= self.bytes.len() && from + bytes.len() <= GATHERED_BYTES_MAX;
        let same = How { at: self.how.at, handle, ..how } == self.how;
        let Some(from) = from.filter(fits).filter(|_| same) else { return false };
        let over = bytes.len().min(self.bytes.len() - from);
        self.bytes[from..from + over].copy_from_slice(&bytes[..over]);
        self.bytes.extend_from_slice(&bytes[over..]);
        true
    }
}

enum Job {
    Write(Write),
    Then(Later),
}

struct UnderWay {
    id: u64,
    write: Write,
    /// True if the tree has refused the write because an earlier one was missing.
    early: bool,
    /// True if an earlier write of the descriptor has failed. This one is then not sent again.
    doomed: bool,
}

/// What the caller must do next.
pub(super) enum Next {
    Send { id: u64, how: How, bytes: Bytes, size_min: u64 },
    Call(Later),
}

/// What the answer to a write means.
pub(super) enum Outcome {
    Nothing,
    /// A process waits for this answer.
    Tell(Written, Result<(), Errno>),
    /// Bytes that this descriptor has written are lost.
    Lost(u64, Errno),
}

/// The pending jobs of one file. In their order: `under_way`, `jobs`, `gathering`.
#[derive(Default)]
pub(super) struct Queue {
    under_way: Vec<UnderWay>,
    jobs: VecDeque<Job>,
    gathering: Option<Gathering>,
    sent: u64,
    /// Callbacks of buffered writes whose reply is delayed until the queue is shorter.
    pub held: Vec<Written>,
    /// True while a thread starts this queue's jobs. Only one may, or the writes would not leave in order.
    pub running: bool,
}

impl Queue {
    pub fn is_settled(&self) -> bool {
        self.under_way.is_empty() && self.jobs.is_empty() && self.gathering.is_none()
    }

    fn queued(&self) -> impl Iterator<Item = &Write> {
        self.jobs.iter().filter_map(|job| if let Job::Write(write) = job { Some(write) } else { None })
    }

    /// True if a process must wait before it writes more.
    pub fn is_long(&self) -> bool {
        let writes = self.queued().count() + usize::from(self.gathering.is_some());
        writes > QUEUED_MAX && !zoo::on(Bug::QueueUnbounded)
    }

    /// Size of the writes that are not sent yet, in bytes.
    pub fn bytes(&self) -> usize {
        let gathered = self.gathering.as_ref().map_or(0, |gathering| gathering.bytes.len());
        gathered + self.queued().map(|write| write.bytes.len()).sum::<usize>()
    }

    /// The time at which gathering began, if the newest write still gathers.
    pub fn gathers_since(&self) -> Option<Instant> {
        self.gathering.as_ref().map(|gathering| gathering.since)
    }

    /// Stops adding bytes to the newest write.
    pub fn close(&mut self) {
        if let Some(Gathering { how, bytes, .. }) = self.gathering.take() {
            self.jobs.push_back(Job::Write(Write { how, bytes: bytes.into(), then: None }));
        }
    }

    /// Adds a buffered write.
    pub fn gather(&mut self, how: How, bytes: &[u8]) {
        if !self.gathering.as_mut().is_some_and(|gathering| gathering.add(how, bytes)) {
            self.close();
            self.gathering = Some(Gathering { how, bytes: bytes.to_vec(), since: Instant::now() });
        }
        if self.gathering.as_ref().is_some_and(|gathering| gathering.bytes.len() >= GATHERED_BYTES_MAX) {
            self.close();
        }
    }

    pub fn push_write(&mut self, write: Write) {
        self.close();
        self.jobs.push_back(Job::Write(write));
    }

    /// Adds a callback that runs when all earlier writes are done.
    pub fn push_call(&mut self, call: Later) {
        self.close();
        self.jobs.push_back(Job::Then(call));
    }

    /// True if the next job is a large write that may be sent now.
    pub fn has_large_next(&self) -> bool {
        matches!(self.jobs.front(), Some(Job::Write(next)) if next.is_large() && self.may_send(next))
    }

    fn may_send(&self, write: &Write) -> bool {
        let may_follow = |UnderWay { write: other, early, .. }: &UnderWay| {
            let apart =
                |(a, b): ((u64, u64), (u64, u64))| a.1 <= b.0 || b.1 <= a.0 || zoo::on(Bug::OverlapInFlight);
            // A small write travels in the log, so it would overtake a large one.
            !early
                && write.range().zip(other.range()).is_some_and(apart)
                && (write.is_large() || !other.is_large())
        };
        let bytes: usize = self.under_way.iter().map(|other| other.write.bytes.len()).sum();
        let fits = self.under_way.len() < UNDER_WAY_MAX && bytes + write.bytes.len() <= UNDER_WAY_BYTES_MAX;
        self.under_way.is_empty() || fits && self.under_way.iter().all(may_follow)
    }

    /// Takes the next job, if it may begin now.
    pub fn next(&mut self) -> Option<Next> {
        let may_begin = match self.jobs.front()? {
            Job::Write(write) => self.may_send(write),
            Job::Then(_) => self.under_way.is_empty(),
        };
        let write = match self.jobs.pop_front_if(|_| may_begin)? {
            Job::Then(call) => return Some(Next::Call(call)),
            Job::Write(write) => write,
        };
        let ends = self.under_way.iter().filter_map(|earlier| earlier.write.range()).map(|range| range.1);
        let size_min = ends.max().filter(|_| !zoo::on(Bug::WriteOvertakes)).unwrap_or(0);
        self.sent += 1;
        let next = Next::Send { id: self.sent, how: write.how, bytes: write.bytes.clone(), size_min };
        self.under_way.push(UnderWay { id: self.sent, write, early: false, doomed: false });
        Some(next)
    }

    /// Takes the node's answer to a write.
    pub fn answered(&mut self, id: u64, answer: Result<(), Errno>) -> Outcome {
        let place = self.under_way.iter().position(|sent| sent.id == id).expect("this write is in flight");
        let outcome = if answer == Err(Errno::Again) {
            self.under_way[place].early = true;
            Outcome::Nothing
        } else {
            let UnderWay { write, doomed, .. } = self.under_way.remove(place);
            match (write.then, answer) {
                (Some(then), _) => Outcome::Tell(then, answer),
                (None, Err(errno)) if !doomed => {
                    self.drop_buffered(write.how.handle, place);
                    Outcome::Lost(write.how.handle, errno)
                }
                (None, _) => Outcome::Nothing,
            }
        };
        if self.under_way.iter().all(|sent| sent.early) {
            let again = self.under_way.drain(..).rev().filter(|sent| !sent.doomed);
            again.for_each(|sent| self.jobs.push_front(Job::Write(sent.write)));
        }
        outcome
    }

    /// Drops a descriptor's buffered writes behind one that has failed, because they would leave a hole. `first` is
    /// the place of the first such write in `under_way`.
    fn drop_buffered(&mut self, handle: u64, first: usize) {
        if zoo::on(Bug::WritesAfterFailure) {
            return;
        }
        for sent in &mut self.under_way[first..] {
            sent.doomed |= sent.write.is_buffered_by(handle);
        }
        self.gathering.take_if(|gathering| gathering.how.handle == handle);
        self.jobs.retain(|job| !matches!(job, Job::Write(write) if write.is_buffered_by(handle)));
    }
}
