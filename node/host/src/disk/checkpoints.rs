//! Stores two generations of checkpoints, on a thread of their own. Rows are in `segments`, whose index is in sled.
//!
//! Even generations are stored in `checkpoint-a`, odd generations in `checkpoint-b`. A generation is valid
//! only while its number is in the small *head file* beside the directory (`checkpoint-a.head`). The head
//! file is written last. First, all rows are synced, and are then read again in full to verify
//! their digest. The head file is removed before its directory is overwritten, so a half-written generation is
//! never valid.
//!
//! On Linux, sled's `flush` uses `sync_file_range`, which syncs neither the disk's own cache nor the file's
//! size. So this module also syncs each file itself.
//!
//! A tree is open only while it is written or read. When idle, the storage costs only one sleeping thread.

mod head;
mod merge;
mod plain;
mod segments;
mod tree;

use super::Report;
use head::Head;
use plain::PlainFile;
use plait_base::{Bytes, Room, SetHash, disk, kv};
use segments::Segments;
use std::collections::VecDeque;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tree::Tree;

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
    place: Place,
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
        let place = Place { dir: dir.to_owned(), bounds };
        let worker = Worker { place: place.clone(), shared: shared.clone(), report, writing: None };
        let thread = std::thread::Builder::new()
            .name("plait-kv".into())
            .stack_size(STACK_BYTES)
            .spawn(move || worker.run())?;
        Ok(SledCheckpoints { stored: Stored { place }, shared, thread: Some(thread) })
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

/// The data directory, with the paths of its checkpoints.
#[derive(Clone)]
struct Place {
    dir: PathBuf,
    bounds: Bounds,
}

impl Place {
    fn tree(&self, generation: u64) -> PathBuf {
        self.dir.join(if generation.is_multiple_of(2) { "checkpoint-a" } else { "checkpoint-b" })
    }

    fn plain(&self, generation: u64) -> PathBuf {
        self.tree(generation).with_extension("plain")
    }

    fn segments(&self, generation: u64) -> PathBuf {
        self.tree(generation).with_extension("rows")
    }

    /// Calls `each` with the rows that are not in the plain file. Returns their number, and whether a merge is due.
    fn scan(&self, generation: u64, each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(u64, bool), String> {
        let (tree, dir, mut rows) =
            (Tree::open(&self.tree(generation), self.bounds.cache_bytes)?, self.segments(generation), 0);
        let mut count = |key: &[u8], value: &[u8]| {
            each(key, value);
            rows += 1;
        };
        tree.scan(&mut count)?;
        let is_wasteful = Segments::open(&dir, &tree).and_then(|segments| {
            segments.scan(&mut |key, value| {
                count(key, value);
                Ok(())
            })
        });
        Ok((rows, is_wasteful.map_err(failed_in(&dir))?))
    }

    fn head(&self, generation: u64) -> PathBuf {
        self.tree(generation).with_extension("head")
    }

    /// Reads the head file for even (`parity` 0) or odd (1) generations. Returns `None` if that directory holds
    /// no valid generation.
    fn read_head(&self, parity: u64) -> Result<Option<Head>, String> {
        let path = self.head(parity);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(format!("{}: {error}", path.display())),
        };
        let head = Head::decode(&bytes).map_err(|why| format!("{}: {why}", path.display()))?;
        if head.generation % 2 != parity {
            return Err(format!(
                "{}: names generation {}, which is not its own",
                path.display(),
                head.generation
            ));
        }
        Ok(Some(head))
    }

    fn sync_dir(&self) -> io::Result<()> {
        fs::File::open(&self.dir)?.sync_all()
    }
}

fn failed_in(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

impl kv::Kv for Stored {
    /// Lists the valid and the damaged generations. Checks that the newest generation can be opened, because it
    /// will be scanned next. An older generation is not opened until it is needed.
    fn generations(&self) -> (Vec<(u64, Bytes)>, Vec<(u64, String)>) {
        let (mut whole, mut broken) = (Vec::new(), Vec::new());
        for parity in [0, 1] {
            match self.place.read_head(parity) {
                Ok(Some(head)) => whole.push((head.generation, head.head)),
                Ok(None) => {}
                Err(why) => broken.push((parity, why)),
            }
        }
        whole.sort_by_key(|(generation, _)| std::cmp::Reverse(*generation));
        while let Some((generation, _)) = whole.first() {
            match Tree::open(&self.place.tree(*generation), self.place.bounds.cache_bytes) {
                Ok(_) => break,
                Err(why) => {
                    broken.push((*generation, why));
                    whole.remove(0);
                }
            }
        }
        (whole, broken)
    }

    fn scan(&self, generation: u64, each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), disk::Error> {
        let path = self.place.tree(generation);
        let failed = |why: String| disk::Error { file: path.display().to_string(), why };
        let head = self.place.read_head(generation % 2).map_err(failed)?;
        let Some(head) = head.filter(|head| head.generation == generation) else {
            return Err(failed(format!("generation {generation} is gone")));
        };
        let (found, _) = self.place.scan(generation, each).map_err(failed)?;
        if found != head.rows {
            return Err(failed(format!("it has {found} of its {} rows", head.rows)));
        }
        let mut rows = |block: &[u8]| kv::rows_of(block, each).map_err(|why| why.to_string());
        let found = plain::read(&self.place.plain(generation), &mut rows).map_err(failed)?;
        if found == head.plain { Ok(()) } else { Err(failed("its plain file is damaged".to_owned())) }
    }
}

/// State of the checkpoint thread.
struct Worker {
    place: Place,
    shared: Arc<Shared>,
    report: Report,
    /// The generation that is being written. `Err`: it has failed, and its remaining operations are ignored.
    writing: Option<(u64, Result<Open, ()>)>,
}

/// The files of the generation being written.
struct Open {
    segments: Segments,
    plain: PlainFile,
}

impl Worker {
    fn run(mut self) {
        // This thread gets a low priority: it reads back whole checkpoints, and no client waits for it.
        crate::sys::give_way();
        while let Some(op) = self.wait() {
            let generation = match &op {
                kv::Op::Begin { generation, .. }
                | kv::Op::Write { generation, .. }
                | kv::Op::Append { generation, .. }
                | kv::Op::Finish { generation, .. } => *generation,
            };
            let answer = match self.op(op) {
                Ok(None) => continue,
                Ok(Some(answer)) => answer,
                Err(why) => {
                    self.writing = Some((generation, Err(())));
                    kv::Answer::Failed { generation, why }
                }
            };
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

    fn op(&mut self, op: kv::Op) -> Result<Option<kv::Answer>, String> {
        match op {
            kv::Op::Begin { generation, over } => {
                self.begin(generation, over)?;
                Ok(None)
            }
            kv::Op::Write { generation, mut rows } => self.write(generation, |open| {
                rows.sort_by(|a, b| a.0.cmp(&b.0));
                rows.iter().try_fold(0, |bytes, (key, value)| {
                    open.segments
                        .push(key, value.as_deref())
                        .map_err(|error| format!("a segment: {error}"))?;
                    Ok(bytes + key.len() + value.as_ref().map_or(0, Bytes::len))
                })
            }),
            kv::Op::Append { generation, block } => self.write(generation, |open| {
                open.plain.append(&block).map_err(|error| format!("the plain file: {error}"))?;
                Ok(block.len())
            }),
            kv::Op::Finish { generation, head, digest } => match self.writing.take() {
                Some((under_way, Ok(open))) if under_way == generation => {
                    self.finish(generation, open, head, digest)?;
                    Ok(Some(kv::Answer::Done { generation }))
                }
                Some((under_way, Err(()))) if under_way == generation => Ok(None),
                _ => Err(format!("generation {generation} was not begun")),
            },
        }
    }

    /// Writes to the open generation. `write` returns the number of bytes.
    fn write(
        &mut self,
        generation: u64,
        write: impl FnOnce(&mut Open) -> Result<usize, String>,
    ) -> Result<Option<kv::Answer>, String> {
        match &mut self.writing {
            Some((under_way, Ok(open))) if *under_way == generation => {
                let begin = Instant::now();
                self.report.injected.check_space().map_err(|error| error.to_string())?;
                let bytes = write(open)?;
                self.pace(bytes, begin);
                Ok(Some(kv::Answer::Written { generation }))
            }
            Some((under_way, Err(()))) if *under_way == generation => Ok(None),
            _ => Err(format!("generation {generation} was not begun")),
        }
    }

    fn begin(&mut self, generation: u64, over: Option<u64>) -> Result<(), String> {
        self.writing = None;
        let path = self.place.tree(generation);
        if let Some(over) = over {
            let head = self.place.read_head(over % 2)?;
            let stands = head.map(|head| head.generation);
            if stands != Some(over) || over % 2 != generation % 2 {
                return Err(format!(
                    "generation {generation} was to be written over {over}, and {} holds {stands:?}",
                    path.display()
                ));
            }
        }
        self.void(generation).map_err(|error| format!("{}: {error}", path.display()))?;
        let (dir, plain) = (self.place.segments(generation), self.place.plain(generation));
        let segments = match over {
            Some(_) => self.earlier_rows(generation)?,
            None => Segments::create(&dir).map_err(failed_in(&dir))?,
        };
        self.clear(&path).map_err(failed_in(&path))?;
        let plain = PlainFile::create(&plain).map_err(failed_in(&plain))?;
        self.writing = Some((generation, Ok(Open { segments, plain })));
        Ok(())
    }

    /// The segments of the generation that this one replaces. If it has none, its rows are copied into one: from sled for an
    /// older format, and from the plain file for the first checkpoint of a restored cluster.
    fn earlier_rows(&self, generation: u64) -> Result<Segments, String> {
        let tree = Tree::open(&self.place.tree(generation), self.place.bounds.cache_bytes)?;
        let dir = self.place.segments(generation);
        let found = Segments::open(&dir, &tree).map_err(failed_in(&dir))?;
        if !found.is_empty() {
            return Ok(found);
        }
        let (mut segments, mut copied) = (Segments::create(&dir).map_err(failed_in(&dir))?, Ok(()));
        let mut copy = |key: &[u8], value: &[u8]| {
            if copied.is_ok() && !Room::of_key(key).is_some_and(Room::is_sequential) {
                copied = segments.push(key, Some(value));
            }
        };
        tree.scan(&mut copy)?;
        plain::read(&self.place.plain(generation), &mut |block| {
            kv::rows_of(block, &mut copy).map_err(|why| why.to_string())?;
            let is_closing = self.shared.queue.lock().is_ok_and(|queue| queue.closing);
            if is_closing { Err("the node is stopping".to_owned()) } else { Ok(()) }
        })?;
        copied.map(|()| segments).map_err(failed_in(&dir))
    }

    /// Removes the generation's head file, so that the directory's contents are invalid.
    fn void(&self, generation: u64) -> io::Result<()> {
        match fs::remove_file(self.place.head(generation)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
            Ok(()) => self.place.sync_dir(),
        }
    }

    /// Empties the directory. If sled can't open it, it is moved aside for later inspection.
    fn clear(&self, path: &Path) -> io::Result<()> {
        if !path.exists() {
            return Ok(());
        }
        if Tree::open(path, self.place.bounds.cache_bytes).is_ok() {
            return fs::remove_dir_all(path);
        }
        let aside = super::file::aside_dir(&self.place.dir)?;
        let name = path.file_name().expect("the directory has a name");
        fs::rename(path, aside.join(name))?;
        fs::File::open(&aside)?.sync_all()?;
        self.place.sync_dir()
    }

    fn finish(
        &self,
        generation: u64,
        Open { mut segments, plain }: Open,
        head: Bytes,
        digest: plait_base::Digest,
    ) -> Result<(), String> {
        let path = self.place.tree(generation);
        self.report.injected.delay_sync();
        self.report.injected.check_space().map_err(|error| error.to_string())?;
        plain.sync().map_err(failed_in(&path))?;
        let (found, rows) = loop {
            let tree = Tree::open(&path, self.place.bounds.cache_bytes)?;
            segments.save(&tree).map_err(failed_in(&path))?;
            drop(tree);
            tree::sync_files(&path).and_then(|()| self.place.sync_dir()).map_err(failed_in(&path))?;
            let mut found = SetHash::default();
            match self.place.scan(generation, &mut |key, value| found.add(key, value))? {
                (rows, false) => break (found, rows),
                (_, true) => segments.merge().map_err(failed_in(&path))?,
            }
        };
        let plain = plain::read(&self.place.plain(generation), &mut |_| Ok(()))?;
        let found = kv::digest(&found, &plain);
        if found != digest {
            return Err(format!(
                "generation {generation} reads back as {found} with {rows} rows, and {digest} was written"
            ));
        }
        self.name(generation, Head { generation, rows, plain, digest, head })
            .map_err(|error| format!("{}: {error}", self.place.head(generation).display()))
    }

    /// Writes the head file, which makes the generation valid.
    fn name(&self, generation: u64, head: Head) -> io::Result<()> {
        let path = self.place.head(generation);
        let fresh = path.with_extension("head.new");
        fs::write(&fresh, head.encode())?;
        fs::File::open(&fresh)?.sync_all()?;
        fs::rename(&fresh, &path)?;
        self.place.sync_dir()
    }

    /// Limits the write rate: sleeps if a batch was written too fast. Stops early when the storage is closed.
    fn pace(&self, bytes: usize, begin: Instant) {
        if self.place.bounds.bytes_per_s == 0 {
            return;
        }
        let due = Duration::from_secs_f64(bytes as f64 / self.place.bounds.bytes_per_s as f64);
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
