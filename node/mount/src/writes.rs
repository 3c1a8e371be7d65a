//! Gathers (buffers and merges) the writes of each file, because each write sent to the node costs an entry
//! of the replicated log.
//!
//! A write that continues the previous write is merged with it, up to [`GATHERED_BYTES_MAX`], and answered at
//! once. [`Writes::settled`] flushes the gathered bytes when they are needed: on close, on `fsync`, or before
//! any operation that could notice that they are missing. If a write fails after it was answered, the next
//! operation that can return an error reports the failure.
//!
//! A large write takes some milliseconds to store, so writes to different ranges of a file may be in flight
//! at the same time. They are sent in order. If the node also applies them in that order, no other node sees
//! zeros where bytes are still to come.
//! Invariant: where writes overlap, the last write wins.

use crate::Backend;
use crate::pages::Pages;
use crate::tasks::Task;
use plait_base::{Bytes, contents};
use plait_files::{Errno, Ino, Request};
use std::collections::{HashMap, VecDeque};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Maximum size of a write that is sent to the node.
pub(crate) const GATHERED_BYTES_MAX: usize = 1 << 20;
/// A writing process waits while the unsent bytes of its file exceed this limit.
const QUEUED_BYTES_MAX: usize = 2 * GATHERED_BYTES_MAX;
/// Limit on the total unsent bytes of all files. Above this limit, writes are no longer buffered.
const ALL_BYTES_MAX: usize = 64 << 20;
/// Maximum number of buffered writes in flight for one file.
const UNDER_WAY_MAX: usize = 4;
/// Maximum time for which written bytes are buffered before they are sent to the node.
pub(crate) const GATHERED_FOR_MAX: Duration = Duration::from_secs(1);
/// Largest write that is hashed on a thread of the node. A larger write would block that thread for too long.
const HASHED_AT_ONCE_MAX: usize = 64 << 10;

/// Receives the outcome of a write.
type Written = Box<dyn FnOnce(Result<(), Errno>) + Send>;
/// Runs when all earlier writes of a file are done.
type Later = Box<dyn FnOnce() + Send>;

/// The parameters of a write, without its bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct How {
    /// The offset; `None` appends at the end of the file as it is when the write is applied.
    pub at: Option<u64>,
    pub keep_mode: bool,
    /// The node's session in which this descriptor took a lock.
    pub life: Option<u32>,
}

struct Write {
    how: How,
    bytes: Vec<u8>,
    /// True while later writes may still be merged into this write.
    gathers: bool,
    /// Callback for the outcome; `None` for a buffered write, because nobody waits for its outcome.
    then: Option<Written>,
}

impl Write {
    /// Returns the offset at which `bytes` can be merged into this write, or `None` if merging is not possible.
    fn place(&self, how: How, bytes: &[u8]) -> Option<usize> {
        let from = how.at?.checked_sub(self.how.at?)?;
        let from = usize::try_from(from).ok()?;
        let same = self.gathers && How { at: None, ..how } == How { at: None, ..self.how };
        (same && from <= self.bytes.len() && from + bytes.len() <= GATHERED_BYTES_MAX).then_some(from)
    }

    /// The write's range in the file; `None` if it has no fixed offset or must not run concurrently with other
    /// writes.
    fn range(&self) -> Option<(u64, u64)> {
        let at = self.how.at.filter(|_| self.then.is_none())?;
        Some((at, at + self.bytes.len() as u64))
    }

    fn add(&mut self, from: usize, bytes: &[u8]) {
        let over = bytes.len().min(self.bytes.len() - from);
        self.bytes[from..from + over].copy_from_slice(&bytes[..over]);
        self.bytes.extend_from_slice(&bytes[over..]);
        self.gathers = self.bytes.len() < GATHERED_BYTES_MAX;
    }
}

enum Job {
    Write(Write),
    Then(Later),
}

/// The pending jobs of one file, in order.
#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    /// Bytes of all writes in `jobs`.
    bytes: usize,
    /// The ranges of the writes in flight. `None` stands for a write that must run alone.
    under_way: Vec<Option<(u64, u64)>>,
    /// The error of a failed buffered write, kept until it is reported.
    failed: Option<Errno>,
    /// Callbacks of buffered writes whose reply is delayed until the queue is shorter.
    held: Vec<Written>,
    /// Time at which buffering of the newest write began.
    since: Option<Instant>,
}

impl Queue {
    fn is_settled(&self) -> bool {
        self.jobs.is_empty() && self.under_way.is_empty()
    }

    /// Stops adding bytes to the last write.
    fn close(&mut self) {
        if let Some(Job::Write(last)) = self.jobs.back_mut() {
            last.gathers = false;
        }
    }

    fn gathers(&self) -> bool {
        matches!(self.jobs.back(), Some(Job::Write(last)) if last.gathers)
    }

    /// Returns whether the first job may begin now.
    fn may_begin(&self) -> bool {
        let apart = |range: (u64, u64)| {
            let free = |other: &Option<(u64, u64)>| {
                other.is_some_and(|other| other.1 <= range.0 || range.1 <= other.0)
            };
            self.under_way.len() < UNDER_WAY_MAX && self.under_way.iter().all(free)
        };
        match self.jobs.front() {
            None => false,
            Some(Job::Write(first)) if first.gathers => false,
            Some(Job::Write(first)) => self.under_way.is_empty() || first.range().is_some_and(apart),
            Some(Job::Then(_)) => self.under_way.is_empty(),
        }
    }
}

/// The files that have pending writes.
#[derive(Default)]
struct Files {
    queues: HashMap<Ino, Queue>,
    /// Bytes of all queues.
    bytes: usize,
}

impl Files {
    /// Takes the file's next job, if that job may begin now.
    fn next(&mut self, ino: Ino) -> Option<Job> {
        let queue = self.queues.get_mut(&ino)?;
        if !queue.may_begin() {
            return None;
        }
        let job = queue.jobs.pop_front()?;
        if let Job::Write(write) = &job {
            queue.under_way.push(write.range());
            queue.bytes -= write.bytes.len();
            self.bytes -= write.bytes.len();
        }
        Some(job)
    }

    /// Takes the callbacks of the waiting writers, if the queue is short enough again.
    fn take_held(&mut self, ino: Ino) -> Vec<Written> {
        let short = self.queues.get_mut(&ino).filter(|queue| queue.bytes <= QUEUED_BYTES_MAX);
        short.map(|queue| std::mem::take(&mut queue.held)).unwrap_or_default()
    }

    fn tidy(&mut self, ino: Ino) {
        let is_done = |queue: &Queue| queue.is_settled() && queue.failed.is_none() && queue.held.is_empty();
        if self.queues.get(&ino).is_some_and(is_done) {
            self.queues.remove(&ino);
        }
    }
}

pub(crate) struct Writes {
    backend: Arc<dyn Backend>,
    files: Mutex<Files>,
    pages: Arc<Pages>,
    tasks: Sender<Task>,
}

impl Writes {
    pub fn new(backend: Arc<dyn Backend>, pages: Arc<Pages>, tasks: Sender<Task>) -> Arc<Writes> {
        Arc::new(Writes { backend, files: Mutex::default(), pages, tasks })
    }

    fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes bytes. If `gather` is true, `then` may be called before the bytes are stored, and a failure is
    /// reported later.
    pub fn write(self: &Arc<Self>, ino: Ino, how: How, bytes: &[u8], gather: bool, then: Written) {
        let mut files = self.files();
        let gather = gather && files.bytes <= ALL_BYTES_MAX;
        let queue = files.queues.entry(ino).or_default();
        if let Some(errno) = queue.failed.take() {
            files.tidy(ino);
            drop(files);
            return then(Err(errno));
        }
        let mut then = Some(then);
        let added = match queue.jobs.back_mut() {
            Some(Job::Write(last)) if gather && let Some(from) = last.place(how, bytes) => {
                let before = last.bytes.len();
                last.add(from, bytes);
                last.bytes.len() - before
            }
            _ => {
                queue.close();
                let gathers = gather && bytes.len() < GATHERED_BYTES_MAX;
                let then = if gather { None } else { then.take() };
                queue.jobs.push_back(Job::Write(Write { how, bytes: bytes.to_vec(), gathers, then }));
                queue.since = gathers.then(Instant::now);
                bytes.len()
            }
        };
        queue.bytes += added;
        if queue.bytes > QUEUED_BYTES_MAX {
            queue.held.extend(then.take());
        }
        files.bytes += added;
        drop(files);
        if let Some(then) = then {
            then(Ok(()));
        }
        self.run(ino);
    }

    /// Calls `then` once all earlier writes to the file are stored or have failed.
    pub fn settled(self: &Arc<Self>, ino: Ino, then: impl FnOnce() + Send + 'static) {
        let mut files = self.files();
        match files.queues.get_mut(&ino).filter(|queue| !queue.is_settled()) {
            None => {
                drop(files);
                then();
            }
            Some(queue) => {
                queue.close();
                queue.jobs.push_back(Job::Then(Box::new(then)));
                drop(files);
                self.run(ino);
            }
        }
    }

    pub fn is_settled(&self, ino: Ino) -> bool {
        self.files().queues.get(&ino).is_none_or(Queue::is_settled)
    }

    /// Returns the files that have pending writes.
    pub fn unsettled(&self) -> Vec<Ino> {
        self.files().queues.iter().filter(|(_, queue)| !queue.is_settled()).map(|(ino, _)| *ino).collect()
    }

    /// Takes the unreported error of a buffered write to this file, if any.
    pub fn take_failure(&self, ino: Ino) -> Result<(), Errno> {
        let mut files = self.files();
        let failed = files.queues.get_mut(&ino).and_then(|queue| queue.failed.take());
        files.tidy(ino);
        failed.map_or(Ok(()), Err)
    }

    /// Flushes the writes that have been buffered for too long.
    pub fn pass_on_old(self: &Arc<Self>) {
        let mut files = self.files();
        let is_old = |queue: &Queue| {
            queue.gathers() && queue.since.is_some_and(|since| since.elapsed() >= GATHERED_FOR_MAX)
        };
        let old = files.queues.iter_mut().filter(|(_, queue)| is_old(queue));
        let old: Vec<Ino> = old.map(|(ino, queue)| (queue.close(), *ino).1).collect();
        drop(files);
        old.into_iter().for_each(|ino| self.run(ino));
    }

    /// Starts all of a file's jobs that may begin now. This may include hashing large writes.
    pub fn run(self: &Arc<Self>, ino: Ino) {
        loop {
            let mut files = self.files();
            let job = files.next(ino);
            let held = files.take_held(ino);
            if job.is_none() {
                files.tidy(ino);
            }
            drop(files);
            held.into_iter().for_each(|then| then(Ok(())));
            match job {
                None => return,
                Some(Job::Then(then)) => then(),
                Some(Job::Write(write)) => self.pass_on(ino, write),
            }
        }
    }

    fn pass_on(self: &Arc<Self>, ino: Ino, write: Write) {
        let range = write.range();
        let Write { how: How { at, keep_mode, life }, bytes, then, .. } = write;
        let bytes = Bytes::from(bytes);
        let name = contents::name_of(&bytes);
        let writes = self.clone();
        let request = Request::Write { ino, at, name, bytes, keep_mode, life };
        self.backend.ask(request, Box::new(move |answer| writes.done(ino, range, then, answer.map(drop))));
    }

    /// Handles the answer to a write, and starts the jobs that waited for it.
    fn done(
        self: &Arc<Self>,
        ino: Ino,
        range: Option<(u64, u64)>,
        then: Option<Written>,
        outcome: Result<(), Errno>,
    ) {
        let mut files = self.files();
        let queue = files.queues.get_mut(&ino).expect("a file whose write is under way has a queue");
        let place = queue.under_way.iter().position(|other| *other == range);
        queue.under_way.swap_remove(place.expect("this write is under way"));
        if let (Err(errno), None) = (outcome, &then) {
            queue.failed = Some(errno);
            // The kernel's cached pages contain the bytes that could not be stored.
            self.pages.drop_later(ino);
        }
        let large =
            matches!(queue.jobs.front(), Some(Job::Write(next)) if next.bytes.len() > HASHED_AT_ONCE_MAX);
        drop(files);
        if let Some(then) = then {
            then(outcome);
        }
        // The task thread ends with the mount. After that, the remaining writes run on this thread.
        if !large || self.tasks.send(Task::Write(ino)).is_err() {
            self.run(ino);
        }
    }
}

#[cfg(test)]
mod tests;
