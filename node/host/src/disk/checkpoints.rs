//! Runs the storage of checkpoints ([`plait_replica::generations`]) on real files, and on a thread of its own.

mod side;
mod tree;

use super::Report;
use plait_base::kv::{self, Kv};
use plait_base::{Bytes, disk};
use plait_proto::meter::{LOADING_FILE, Meter};
use plait_replica::generations::{Each, Generations, Head, side_of};
use side::Side;
use std::collections::VecDeque;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// A checkpoint up to this size is always read back whole, and one of `n` times this size at least each `n`-th time.
const CHECK_BYTES: u64 = 16 << 20;
const STACK_BYTES: usize = 512 << 10;

/// Bounds on the cache and on the write rate.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    pub cache_bytes: u64,
    /// Largest write rate. 0: no bound.
    pub bytes_per_s: u64,
}

/// Both checkpoint generations of one data directory.
pub struct SledCheckpoints {
    stored: Stored,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Stored {
    dir: PathBuf,
    generations: Generations<Side>,
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    more: Condvar,
}

#[derive(Default)]
struct Queue {
    ops: VecDeque<kv::Op>,
    closing: bool,
}

impl SledCheckpoints {
    pub fn open(dir: &Path, bounds: Bounds, report: Report) -> io::Result<SledCheckpoints> {
        let shared = Arc::new(Shared::default());
        let side =
            |name| Side::new(dir.join(name), bounds.cache_bytes, report.injected.clone(), report.floor_bytes);
        let open = || Generations::new(["checkpoint-a", "checkpoint-b"].map(side), CHECK_BYTES);
        let stored = Stored { dir: dir.to_owned(), generations: open() };
        let worker = Worker { generations: open(), bounds, shared: shared.clone(), report };
        let thread = std::thread::Builder::new()
            .name("plait-kv".into())
            .stack_size(STACK_BYTES)
            .spawn(move || worker.run())?;
        Ok(SledCheckpoints { stored, shared, thread: Some(thread) })
    }

    fn tell(&self, what: impl FnOnce(&mut Queue)) {
        what(&mut self.shared.queue.lock().expect("the checkpoint thread does not panic with the lock held"));
        self.shared.more.notify_all();
    }
}

impl super::Checkpoints for SledCheckpoints {
    fn stored(&self) -> &dyn kv::Kv {
        &self.stored
    }

    fn submit(&mut self, op: kv::Op) {
        self.tell(|queue| queue.ops.push_back(op));
    }

    fn close(&mut self) {
        self.tell(|queue| queue.closing = true);
        if let Some(thread) = self.thread.take()
            && let Err(panic) = thread.join()
        {
            std::panic::resume_unwind(panic);
        }
    }
}

impl Drop for SledCheckpoints {
    /// Only stops the worker thread, so that tests do not leak threads.
    fn drop(&mut self) {
        self.tell(|queue| queue.closing = true);
    }
}

impl Kv for Stored {
    fn generations(&self) -> (Vec<(u64, Bytes)>, Vec<(u64, String)>) {
        self.generations.generations()
    }

    fn scan(&self, generation: u64, each: &mut Each<'_>) -> Result<(), disk::Error> {
        let (side, note) = (&self.generations.sides[side_of(generation)], self.dir.join(LOADING_FILE));
        let (mut meter, total, mut done) = (Meter::from(0), side.bytes(), 0);
        let scanned = self.generations.scan(generation, &mut |key, value| {
            each(key, value);
            if std::mem::replace(&mut done, side.bytes_read()) != done
                && let Some(words) = meter.report(done, total)
            {
                // A node starts without this note too.
                let _ = fs::write(&note, words);
            }
        });
        let _ = fs::remove_file(note);
        scanned
    }

    fn weight(&self, generation: u64) -> Option<u64> {
        self.generations.weight(generation)
    }
}

/// State of the checkpoint thread.
struct Worker {
    generations: Generations<Side>,
    bounds: Bounds,
    shared: Arc<Shared>,
    report: Report,
}

impl Worker {
    fn run(mut self) {
        // The thread keeps the usual priority, because the cache's writers are held to its pace.
        while let Some(op) = self.wait() {
            let begin = Instant::now();
            let bytes = match &op {
                kv::Op::Write { rows, .. } => kv::weight(rows) as usize,
                kv::Op::Append { block, .. } => block.len(),
                _ => 0,
            };
            let Some(answer) = self.generations.apply(op) else { continue };
            self.pace(bytes, begin);
            let has_ended = !matches!(answer, kv::Answer::Written { .. });
            self.report.done(super::Done::Checkpoint(answer));
            if has_ended {
                tree::free_garbage();
            }
        }
    }

    fn wait(&self) -> Option<kv::Op> {
        let mut queue = self.shared.queue.lock().expect("whoever submits does not panic with the lock held");
        loop {
            if queue.closing {
                return None;
            }
            if let Some(op) = queue.ops.pop_front() {
                return Some(op);
            }
            queue = self.shared.more.wait(queue).expect("whoever submits does not panic with the lock held");
        }
    }

    /// Limits the write rate: sleeps if a batch was written too fast. Stops early when the storage is closed.
    fn pace(&self, bytes: usize, begin: Instant) {
        if self.bounds.bytes_per_s == 0 {
            return;
        }
        let due = Duration::from_secs_f64(bytes as f64 / self.bounds.bytes_per_s as f64);
        let mut queue = self.shared.queue.lock().expect("whoever submits does not panic with the lock held");
        while let Some(left) = due.checked_sub(begin.elapsed()).filter(|left| !left.is_zero()) {
            if queue.closing {
                return;
            }
            let waited = self.shared.more.wait_timeout(queue, left);
            queue = waited.expect("whoever submits does not panic with the lock held").0;
        }
    }
}

/// Formats a checkpoint's head file as text, for `plait debug checkpoint`.
pub fn describe(bytes: &[u8]) -> Result<String, String> {
    Head::decode(bytes).map(|head| head.to_string())
}

#[cfg(test)]
mod tests;
