//! Gathers (buffers and merges) the writes of each file, because each write sent to the node costs an entry
//! of the replicated log.
//!
//! A write that continues the previous write of its descriptor is merged with it, up to [`GATHERED_BYTES_MAX`], and
//! answered at once. [`Writes::settled`] flushes the gathered bytes when they are needed: on close, on `fsync`, or
//! before any operation that could notice that they are missing. The order of sending is in `queue`.
//!
//! If a write fails after it was answered, its descriptor gets the error, and no other: from the next `write`,
//! and from each `close` until an `fsync` has reported it. A child process that closes its duplicate of the
//! descriptor can therefore not take the error away.

mod queue;

use crate::Backend;
use crate::pages::Pages;
use crate::zoo::{self, Bug};
use plait_base::{Bytes, contents};
use plait_files::{Errno, Ino, Request};
use queue::{Next, Outcome, Queue, Write};
use std::collections::HashMap;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Maximum size of a write that is sent to the node.
pub(crate) const GATHERED_BYTES_MAX: usize = 1 << 20;
/// Limit on the total unsent bytes of all files. Above this limit, writes are no longer buffered.
const ALL_BYTES_MAX: usize = 64 << 20;
/// Written bytes are sent at the first [`Writes::pass_on_old`] after this time.
pub(crate) const GATHERED_FOR_MAX: Duration = Duration::from_millis(500);

/// Receives the outcome of a write.
type Written = Box<dyn FnOnce(Result<(), Errno>) + Send>;
/// Runs when all earlier writes of a file are done.
type Later = Box<dyn FnOnce() + Send>;

/// The parameters of a write, without its bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct How {
    /// The descriptor through which the write is made.
    pub handle: u64,
    /// The offset; `None` appends at the end of the file as it is when the write is applied.
    pub at: Option<u64>,
    pub keep_mode: bool,
    /// The node's session in which this descriptor took a lock.
    pub life: Option<u32>,
}

/// The error of a buffered write.
struct Failure {
    errno: Errno,
    /// True once a `write` has returned the error. The descriptor can then write again.
    told_to_write: bool,
}

/// The files that have pending writes.
#[derive(Default)]
struct Files {
    queues: HashMap<Ino, Queue>,
    /// Unsent bytes of all queues.
    bytes: usize,
    /// The errors that no `fsync` has reported yet, by descriptor.
    failures: HashMap<u64, Failure>,
}

impl Files {
    /// Edits a file's queue. The queue exists only while it has something to do.
    fn edit<T>(&mut self, ino: Ino, edit: impl FnOnce(&mut Queue) -> T) -> T {
        let queue = self.queues.entry(ino).or_default();
        self.bytes -= queue.bytes();
        let result = edit(queue);
        self.bytes += queue.bytes();
        if queue.is_settled() && queue.held.is_empty() && !queue.running {
            self.queues.remove(&ino);
        }
        result
    }
}

pub(crate) struct Writes {
    backend: Arc<dyn Backend>,
    files: Mutex<Files>,
    pages: Arc<Pages>,
    /// Hands a file to the thread that hashes large writes for the node's thread.
    large: Sender<Ino>,
}

impl Writes {
    pub fn new(backend: Arc<dyn Backend>, pages: Arc<Pages>, large: Sender<Ino>) -> Arc<Writes> {
        Arc::new(Writes { backend, files: Mutex::default(), pages, large })
    }

    fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes bytes. If `gather` is true, `then` may be called before the bytes are stored, and a failure is
    /// reported later.
    pub fn write(self: &Arc<Self>, ino: Ino, how: How, bytes: &[u8], gather: bool, then: Written) {
        let mut files = self.files();
        if let Some(failure) = files.failures.get_mut(&how.handle).filter(|failure| !failure.told_to_write) {
            failure.told_to_write = true;
            let errno = failure.errno;
            drop(files);
            return then(Err(errno));
        }
        let gather = gather && files.bytes <= ALL_BYTES_MAX && self.backend.may_gather(files.bytes);
        let done = files.edit(ino, |queue| {
            if !gather {
                queue.push_write(Write { how, bytes: Bytes::copy_from_slice(bytes), then: Some(then) });
                return None;
            }
            queue.gather(how, bytes);
            if queue.is_long() {
                queue.held.push(then);
                return None;
            }
            Some(then)
        });
        drop(files);
        if let Some(then) = done {
            then(Ok(()));
        }
        self.run(ino);
    }

    /// Calls `then` once all earlier writes to the file are stored or have failed.
    pub fn settled(self: &Arc<Self>, ino: Ino, then: impl FnOnce() + Send + 'static) {
        let mut files = self.files();
        if files.queues.get(&ino).is_none_or(Queue::is_settled) {
            drop(files);
            return then();
        }
        files.edit(ino, |queue| queue.push_call(Box::new(then)));
        drop(files);
        self.run(ino);
    }

    pub fn is_settled(&self, ino: Ino) -> bool {
        self.files().queues.get(&ino).is_none_or(Queue::is_settled)
    }

    /// Returns the files that have pending writes.
    pub fn unsettled(&self) -> Vec<Ino> {
        self.files().queues.iter().filter(|(_, queue)| !queue.is_settled()).map(|(ino, _)| *ino).collect()
    }

    /// Returns the error of a descriptor's buffered writes, for `close`. It stays.
    pub fn failure(&self, handle: u64) -> Result<(), Errno> {
        if zoo::on(Bug::CloseTakesError) {
            return self.take_failure(handle);
        }
        self.files().failures.get(&handle).map_or(Ok(()), |failure| Err(failure.errno))
    }

    /// Takes the error of a descriptor's buffered writes, for `fsync` or at the descriptor's end.
    pub fn take_failure(&self, handle: u64) -> Result<(), Errno> {
        self.files().failures.remove(&handle).map_or(Ok(()), |failure| Err(failure.errno))
    }

    /// Flushes the writes that have been buffered for too long.
    pub fn pass_on_old(self: &Arc<Self>, now: Instant) {
        let mut files = self.files();
        let is_old =
            |queue: &Queue| queue.gathers_since().is_some_and(|since| now >= since + GATHERED_FOR_MAX);
        let old = files.queues.iter_mut().filter(|(_, queue)| is_old(queue));
        let old: Vec<Ino> = old.map(|(ino, queue)| (queue.close(), *ino).1).collect();
        drop(files);
        old.into_iter().for_each(|ino| self.run(ino));
    }

    /// Starts all of a file's jobs that may begin now. This may include hashing large writes.
    pub fn run(self: &Arc<Self>, ino: Ino) {
        self.run_jobs(ino, true);
    }

    fn run_jobs(self: &Arc<Self>, ino: Ino, may_hash: bool) {
        let mut runs = false;
        loop {
            let (next, held) = self.files().edit(ino, |queue| {
                if queue.running && !runs {
                    return (None, Vec::new());
                }
                // The other thread ends with the mount. After that, the remaining writes are hashed here.
                let handed_over = !may_hash && queue.has_large_next() && self.large.send(ino).is_ok();
                let next = if handed_over { None } else { queue.next() };
                queue.running = next.is_some();
                (next, if queue.is_long() { Vec::new() } else { std::mem::take(&mut queue.held) })
            });
            runs = true;
            held.into_iter().for_each(|then| then(Ok(())));
            match next {
                None => return,
                Some(Next::Call(then)) => then(),
                Some(Next::Send { id, how, bytes, size_min }) => self.pass_on(ino, id, how, bytes, size_min),
            }
        }
    }

    fn pass_on(self: &Arc<Self>, ino: Ino, id: u64, how: How, bytes: Bytes, size_min: u64) {
        let How { at, keep_mode, life, .. } = how;
        let name = contents::name_of(&bytes);
        let request = match at {
            Some(at) => Request::WriteAfter { ino, size_min, at, name, bytes, keep_mode, life },
            None => Request::Write { ino, at, name, bytes, keep_mode, life },
        };
        let writes = self.clone();
        self.backend.ask(request, Box::new(move |answer| writes.done(ino, id, answer.map(drop))));
    }

    /// Handles the answer to a write, and starts the jobs that waited for it.
    fn done(self: &Arc<Self>, ino: Ino, id: u64, answer: Result<(), Errno>) {
        let mut files = self.files();
        let outcome = files.edit(ino, |queue| queue.answered(id, answer));
        if let Outcome::Lost(handle, errno) = outcome {
            files.failures.insert(handle, Failure { errno, told_to_write: false });
            // The kernel's cached pages contain the bytes that could not be stored.
            self.pages.drop_later(ino);
        }
        drop(files);
        if let Outcome::Tell(then, answer) = outcome {
            then(answer);
        }
        self.run_jobs(ino, false);
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
