//! Stores the contents of files in the directory `contents`, on a thread of its own.
//!
//! The format of the packs and all rules for them are in `plait_files::packs`. This module gives them real files, and
//! decides when to sync.

mod files;

use super::{Done, ReadContents, Report};
use files::Directory;
use plait_base::Digest;
use plait_base::contents::{self, Answer, Op};
use plait_replica::tree::packs::{self, Bounds, Damage, Unread};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Maximum delay before syncing a chunk that nobody waits for. Reaching `UNSYNCED_BYTES_MAX` triggers the
/// sync earlier.
const SYNC_AFTER: Duration = Duration::from_millis(200);
const UNSYNCED_BYTES_MAX: u64 = 16 << 20;
/// Maximum number of operations between two decisions about a sync.
const GROUP_MAX: usize = 1024;
const STACK_BYTES: usize = 256 << 10;

/// The chunks of one data directory. Dropping this value lets the thread finish its work and end.
pub struct Packs {
    reader: Reader,
    /// The queue is unbounded here. The node limits the bytes that wait in it.
    ops: Option<mpsc::Sender<Op>>,
    /// Tells the thread to lose what is not synced. `None` if power cuts are not simulated.
    power_off: Option<Arc<AtomicBool>>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Clone)]
struct Reader {
    packs: packs::Reader,
    dir: PathBuf,
    report: Report,
}

impl Packs {
    /// Opens the pack files in `data_dir/contents`, and syncs any data written by an earlier process.
    pub fn open(data_dir: &Path, power: bool, report: Report) -> io::Result<Packs> {
        let dir = data_dir.join("contents");
        let directory = Directory::create(&dir, report.injected.clone(), report.floor_bytes)?;
        let (packs, damage) = packs::Packs::open(Box::new(directory), Bounds::default())?;
        for Damage { pack, at, bytes } in damage {
            let pack = dir.join(pack.to_string()).display().to_string();
            tracing::warn!(
                pack,
                at,
                bytes,
                "a part of a pack is damaged; its contents are fetched from the other nodes"
            );
        }
        let reader = Reader { packs: packs.reader().clone(), dir, report };
        let ((ops, queue), power_off) = (mpsc::channel(), Arc::<AtomicBool>::default());
        let worker =
            Worker { packs, reader: reader.clone(), queue, power_off: power_off.clone(), since: None };
        let thread = std::thread::Builder::new()
            .name("plait-contents".into())
            .stack_size(STACK_BYTES)
            .spawn(move || worker.run())?;
        Ok(Packs { reader, ops: Some(ops), power_off: power.then_some(power_off), thread: Some(thread) })
    }
}

impl super::Contents for Packs {
    fn stored(&self) -> &dyn contents::Contents {
        &self.reader.packs
    }

    fn submit(&mut self, op: Op) {
        self.reader.packs.announce(&op);
        if let Some(ops) = &self.ops {
            ops.send(op).expect("the thread runs until the storage is closed");
        }
    }

    fn reader(&self) -> Arc<dyn ReadContents> {
        Arc::new(self.reader.clone())
    }

    fn power_off(&mut self) {
        if let Some(power_off) = &self.power_off {
            power_off.store(true, Relaxed);
            self.close();
        }
    }

    fn close(&mut self) {
        self.ops = None;
        if let Some(thread) = self.thread.take()
            && let Err(panic) = thread.join()
        {
            std::panic::resume_unwind(panic);
        }
    }
}

impl Reader {
    fn tell(&self, mut answer: Answer) {
        if let Answer::Failed { why, .. } = &mut answer {
            *why = format!("{}: {why}", self.dir.display());
        }
        self.report.done(Done::Contents(answer));
    }

    /// Returns true, and tells the node, if a read has found damage.
    fn is_damaged<T>(&self, name: &Digest, read: &Result<T, Unread>) -> bool {
        let damaged = matches!(read, Err(Unread::Damaged));
        if damaged {
            self.tell(Answer::Lost { name: *name });
        }
        damaged
    }
}

impl ReadContents for Reader {
    fn read(&self, name: &Digest, from: u32, out: &mut [u8]) -> bool {
        let read = self.packs.read(name, from, out);
        !self.is_damaged(name, &read) && read.is_ok()
    }

    fn small_in_memory(&self, name: &Digest) -> Option<plait_base::Bytes> {
        self.packs.small_in_memory(name)
    }

    fn scrub(&self) -> (u64, u64) {
        let names = self.packs.names();
        let damaged = names.iter().filter(|name| self.is_damaged(name, &self.packs.stored(name))).count();
        (names.len() as u64, damaged as u64)
    }

    fn free_bytes(&self) -> Option<u64> {
        match self.report.injected.check_space() {
            Ok(()) => files::free_bytes(&self.dir).ok(),
            Err(_) => Some(0),
        }
    }
}

/// State of the thread that writes.
struct Worker {
    packs: packs::Packs,
    reader: Reader,
    queue: mpsc::Receiver<Op>,
    power_off: Arc<AtomicBool>,
    /// When the oldest operation began to wait for the next sync.
    since: Option<Instant>,
}

impl Worker {
    fn run(mut self) {
        let mut answers = Vec::new();
        loop {
            let ops = self.wait();
            if self.power_off.load(Relaxed) {
                if let Err(error) = self.packs.lose_power() {
                    tracing::error!(%error, "the simulated power loss kept contents that were not synced");
                }
                return;
            }
            let closing = ops.is_none();
            for op in ops.into_iter().flatten() {
                self.packs.perform(op, &mut answers);
                answers.drain(..).for_each(|answer| self.reader.tell(answer));
            }
            let late = self.since.is_some_and(|since| since.elapsed() >= SYNC_AFTER);
            if closing
                || late
                || self.packs.is_in_a_hurry()
                || self.packs.unsynced_bytes() >= UNSYNCED_BYTES_MAX
            {
                self.packs.sync(&mut answers);
                answers.drain(..).for_each(|answer| self.reader.tell(answer));
            }
            if closing {
                return;
            }
            if self.packs.is_untidy() {
                self.tidy(&mut answers);
            }
            answers.drain(..).for_each(|answer| self.reader.tell(answer));
            self.since = self.packs.is_awaited().then(|| self.since.unwrap_or_else(Instant::now));
        }
    }

    fn tidy(&mut self, answers: &mut Vec<Answer>) {
        if let Err(error) = self.packs.tidy(answers) {
            tracing::warn!(%error, "a pack could not be compacted; this is tried again when contents are removed");
        }
        if !self.packs.is_untidy() {
            crate::alloc::release();
        }
    }

    /// Waits for operations, or until other work is due. Returns `None` once the storage is closed.
    fn wait(&self) -> Option<Vec<Op>> {
        let first = match self.since {
            _ if self.packs.is_untidy() => self.queue.recv_timeout(Duration::ZERO),
            Some(since) => self.queue.recv_timeout(SYNC_AFTER.saturating_sub(since.elapsed())),
            None => self.queue.recv().map_err(Into::into),
        };
        match first {
            Ok(op) => Some([op].into_iter().chain(self.queue.try_iter()).take(GROUP_MAX).collect()),
            Err(mpsc::RecvTimeoutError::Timeout) => Some(Vec::new()),
            Err(mpsc::RecvTimeoutError::Disconnected) => None,
        }
    }
}

#[cfg(test)]
mod tests;
