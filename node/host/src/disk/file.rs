//! Writes the files of the write-ahead log, on a thread of their own.
//!
//! Intuition: while one sync runs, the next group gathers. So the busier the node is, the more commits share a sync.
//! Invariant: a `Persist` is reported only after all its changes and all earlier ones were written and synced: each
//! changed file with fdatasync, and the directory if a name was created, moved or removed.
//! New files are filled with real zeros before they are used. A sync that must change a file's size or extents waits
//! for the file system's journal, and was twenty times slower when measured. To keep this work out of commits, an idle
//! disk prepares the next file, slice by slice. During a flood the zeros are only reserved: writing them would take half
//! of the disk's time, and a large group hardly notices the journal.
//! The thread ends if the directory was deleted or replaced (see `PathWatch`).

use super::direct::LogFile;
use super::fault::{Injected, Rule};
use super::path_watch::{LOOK_WHEN_IDLE, PathWatch};
use super::{Done, Figures, Report, power};
use crate::sys;
use plait_base::Bytes;
use plait_base::disk::{self, File, Op, Persist};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

/// Name of the spare file, which is preallocated to become the next segment.
pub(super) const SPARE: &str = "spare";
/// Bytes of the spare file that are filled between two checks of the queue.
const SPARE_SLICE_BYTES: u64 = 256 << 10;
/// The log is flooded if a segment is full within this time.
const FLOOD: Duration = Duration::from_millis(750);
/// Stack size of the disk thread. It can be small, because the thread uses no recursion.
const STACK_BYTES: usize = 256 << 10;

/// Options for tests of durability.
#[derive(Debug, Clone, Copy, Default)]
pub struct Mode {
    /// True if `power_off` can be called.
    pub power: bool,
    /// A planted bug: syncs are reported as done, but are not done.
    pub no_sync: bool,
}

/// The log files of one node, in a real directory.
pub struct FileDisk {
    stored: Stored,
    shared: Arc<Shared>,
    mode: Mode,
    injected: Injected,
    thread: Option<JoinHandle<()>>,
}

struct Stored {
    dir: PathBuf,
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    more: Condvar,
    syncs: AtomicU64,
    groups: AtomicU64,
    persists: AtomicU64,
    bytes: AtomicU64,
    busy_us: AtomicU64,
    queued_bytes: AtomicU64,
}

#[derive(Default)]
struct Queue {
    persists: Vec<Persist>,
    reads: Vec<disk::Read>,
    closing: bool,
    /// If set, the thread must simulate a power cut now, using this random seed.
    power_off: Option<u64>,
}

impl FileDisk {
    /// Opens the directory, which must exist, and starts the thread.
    pub fn open(dir: &Path, mode: Mode, report: Report) -> io::Result<FileDisk> {
        let handle = fs::File::open(dir)?;
        let watch = PathWatch::new(dir, &handle)?;
        let shared = Arc::new(Shared::default());
        let injected = report.injected.clone();
        let worker = Worker {
            dir: dir.to_owned(),
            handle,
            open: BTreeMap::new(),
            shared: shared.clone(),
            report,
            mode,
            unsynced: Vec::new(),
            spare: Spare::default(),
            removed: Vec::new(),
            watch,
        };
        let thread = std::thread::Builder::new()
            .name("plait-disk".into())
            .stack_size(STACK_BYTES)
            .spawn(move || worker.run())?;
        Ok(FileDisk { stored: Stored { dir: dir.to_owned() }, shared, mode, injected, thread: Some(thread) })
    }

    fn tell(&self, what: impl FnOnce(&mut Queue)) {
        what(&mut self.shared.queue.lock().expect("the disk's thread does not panic with the lock held"));
        self.shared.more.notify_one();
    }
}

impl super::Files for FileDisk {
    fn stored(&self) -> &dyn disk::Disk {
        &self.stored
    }

    fn submit(&mut self, persist: Persist) {
        self.shared.queued_bytes.fetch_add(weight(&persist), Relaxed);
        self.tell(|queue| queue.persists.push(persist));
    }

    fn read_range(&mut self, read: disk::Read) {
        self.tell(|queue| queue.reads.push(read));
    }

    fn figures(&self) -> Figures {
        let shared = &self.shared;
        Figures {
            syncs: shared.syncs.load(Relaxed),
            groups: shared.groups.load(Relaxed),
            persists: shared.persists.load(Relaxed),
            bytes: shared.bytes.load(Relaxed),
            busy_us: shared.busy_us.load(Relaxed),
            queued_bytes: shared.queued_bytes.load(Relaxed),
        }
    }

    fn power_off(&mut self) -> Result<(), String> {
        if !self.mode.power {
            return Err("the disk is not in power mode; set power = true in the node's configuration".into());
        }
        let mut seed = [0; 8];
        sys::random(&mut seed);
        self.tell(|queue| queue.power_off = Some(u64::from_le_bytes(seed)));
        self.join();
        sys::end_now(libc::SIGKILL + 128)
    }

    fn inject(&mut self, rule: Rule) -> bool {
        self.injected.set(rule)
    }

    fn close(&mut self) {
        self.tell(|queue| queue.closing = true);
        self.join();
    }
}

impl FileDisk {
    fn join(&mut self) {
        if let Some(thread) = self.thread.take()
            && let Err(panic) = thread.join()
        {
            std::panic::resume_unwind(panic);
        }
    }
}

impl Drop for FileDisk {
    /// Only stops the worker thread, so that tests do not leak threads. Durability does not depend on `drop`.
    fn drop(&mut self) {
        self.tell(|queue| queue.closing = true);
    }
}

fn weight(persist: &Persist) -> u64 {
    let bytes = |op: &Op| match op {
        Op::Write { bytes, .. } => bytes.len() as u64,
        Op::Create { .. } | Op::Remove { .. } | Op::Aside { .. } => 0,
    };
    persist.ops.iter().map(bytes).sum()
}

fn failed(file: &str, error: &io::Error) -> disk::Error {
    disk::Error { file: file.to_owned(), why: error.to_string() }
}

impl disk::Disk for Stored {
    fn list(&self) -> Result<Vec<File>, disk::Error> {
        let here = |error| failed(&self.dir.display().to_string(), &error);
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.dir).map_err(here)? {
            files.extend(entry.map_err(here)?.file_name().to_str().and_then(File::parse));
        }
        files.sort();
        Ok(files)
    }

    fn read(&self, file: File) -> Result<Vec<u8>, disk::Error> {
        fs::read(self.dir.join(file.to_string())).map_err(|error| failed(&file.to_string(), &error))
    }
}

/// Queued work that the thread takes as one batch.
struct Work {
    persists: Vec<Persist>,
    /// Reads run before the writes of this batch. Each read was either submitted earlier or is independent of
    /// those writes.
    reads: Vec<disk::Read>,
    /// If set, the thread must simulate a power cut now, using this random seed.
    power_off: Option<u64>,
}

/// State of the disk's thread.
struct Worker {
    dir: PathBuf,
    handle: fs::File,
    open: BTreeMap<File, LogFile>,
    shared: Arc<Shared>,
    report: Report,
    mode: Mode,
    /// With `no_sync`: changes that were reported as durable and are not written yet.
    unsynced: Vec<Op>,
    spare: Spare,
    /// Removed files, whose space is freed when they are closed. Freeing hundreds at once would stall the log.
    removed: Vec<LogFile>,
    watch: PathWatch,
}

/// The spare file, which is preallocated to become the next segment.
#[derive(Default)]
struct Spare {
    /// Expected size of the next segment, taken from the latest segment; 0 if there has been no segment yet.
    wanted_bytes: u64,
    filled_bytes: u64,
    file: Option<fs::File>,
    /// When the latest segment was created, and whether its zeros were only reserved.
    created: Option<(Instant, bool)>,
}

impl Spare {
    fn is_flooded(&self) -> bool {
        self.created.is_some_and(|(at, is_reserved)| is_reserved && at.elapsed() < FLOOD)
    }
}

/// Adjacent writes to one file, which become one write.
#[derive(Default)]
struct Run {
    file: Option<File>,
    at: u64,
    end: u64,
    parts: Vec<Bytes>,
}

impl Run {
    fn goes_on(&self, file: File, at: u64) -> bool {
        self.file == Some(file) && self.end == at
    }

    fn push(&mut self, bytes: Bytes) {
        self.end += bytes.len() as u64;
        self.parts.push(bytes);
    }
}

/// Files that a group of changes has touched and must sync. If `names` is true, the directory needs a sync
/// too.
#[derive(Default)]
struct Touched {
    files: BTreeSet<File>,
    names: bool,
}

impl Worker {
    fn run(mut self) {
        while let Some(Work { persists, reads, power_off }) = self.wait() {
            if let Some(seed) = power_off {
                return self.lose(seed, persists);
            }
            for read in reads {
                let found =
                    self.read(read).map_err(|error| failed(&read.file.to_string(), &error).to_string());
                self.report.done(Done::Read { token: read.token, found });
            }
            let Some(token) = persists.last().map(|persist| persist.token) else { continue };
            let begin = Instant::now();
            let bytes: u64 = persists.iter().map(weight).sum();
            let count = persists.len() as u64;
            let written = self.group(persists);
            // After a failed write, check whether the directory is gone. If so, report that instead of the write error.
            let there = if written.is_err() || self.watch.due() { self.look() } else { Ok(()) };
            let done = match (there, written) {
                (Err(why), _) => Done::DirectoryGone { why },
                (Ok(()), Ok(())) => Done::Persisted { token },
                (Ok(()), Err(error)) => Done::DiskFailed { token, why: error.to_string() },
            };
            let shared = &self.shared;
            shared.groups.fetch_add(1, Relaxed);
            shared.persists.fetch_add(count, Relaxed);
            shared.bytes.fetch_add(bytes, Relaxed);
            shared.busy_us.fetch_add(begin.elapsed().as_micros() as u64, Relaxed);
            shared.queued_bytes.fetch_sub(bytes, Relaxed);
            let over = !matches!(done, Done::Persisted { .. });
            self.report.done(done);
            if over {
                // After a failed sync the kernel may have dropped the pages, so the success of a retry proves nothing.
                // The machine stops, and its next start reads what is on disk.
                return;
            }
            self.removed.pop();
        }
    }

    /// Waits for work, and prepares the spare file while there is none. `None`: the thread must end.
    fn wait(&mut self) -> Option<Work> {
        let shared = self.shared.clone();
        loop {
            let mut queue = shared.queue.lock().expect("whoever submits does not panic with the lock held");
            loop {
                if queue.power_off.is_some() || !queue.persists.is_empty() || !queue.reads.is_empty() {
                    return Some(Work {
                        persists: std::mem::take(&mut queue.persists),
                        reads: std::mem::take(&mut queue.reads),
                        power_off: queue.power_off,
                    });
                }
                if queue.closing {
                    drop(queue);
                    self.settle();
                    return None;
                }
                if !self.removed.is_empty()
                    || !self.spare.is_flooded()
                        && (self.spare.filled_bytes < self.spare.wanted_bytes || self.reserved().is_some())
                {
                    break;
                }
                let waited = shared.more.wait_timeout(queue, LOOK_WHEN_IDLE);
                let (again, timeout) = waited.expect("whoever submits does not panic with the lock held");
                queue = again;
                if timeout.timed_out() && queue.persists.is_empty() && !queue.closing {
                    drop(queue);
                    if let Err(why) = self.look() {
                        self.report.done(Done::DirectoryGone { why });
                        return None;
                    }
                    queue = shared.queue.lock().expect("whoever submits does not panic with the lock held");
                }
            }
            drop(queue);
            if self.removed.pop().is_some() {
                // The file system does the work at the next sync, so it must not pile up. Nothing depends on this one.
                let _ = self
                    .handle
                    .set_modified(std::time::SystemTime::now())
                    .and_then(|()| self.handle.sync_all());
            } else if let Some(newest) = self.reserved() {
                newest.fill_reserved(SPARE_SLICE_BYTES);
            } else if self.fill_spare().is_err() {
                // Nothing depends on the spare file. Removing it gives space back to a full disk.
                self.spare = Spare::default();
                let _ = fs::remove_file(self.dir.join(SPARE));
            }
        }
    }

    /// The newest segment, if some of its zeros are only reserved.
    fn reserved(&mut self) -> Option<&mut LogFile> {
        self.open.values_mut().next_back().filter(|file| file.has_reserved())
    }

    /// Checks that the directory and its open files are still at their paths.
    fn look(&mut self) -> Result<(), String> {
        self.watch.look(self.open.iter().map(|(file, open)| (file.to_string(), open.file())))
    }

    fn read(&self, read: disk::Read) -> io::Result<Bytes> {
        let mut bytes = vec![0; read.bytes as usize];
        fs::File::open(self.path(read.file))?.read_exact_at(&mut bytes, read.at)?;
        Ok(bytes.into())
    }

    /// Writes a group and makes it durable.
    fn group(&mut self, persists: Vec<Persist>) -> Result<(), disk::Error> {
        self.report.injected.delay_sync();
        self.report.injected.check_space().map_err(|error| failed("the log", &error))?;
        let ops = persists.into_iter().flat_map(|persist| persist.ops);
        if self.mode.no_sync {
            self.unsynced.extend(ops);
            return Ok(());
        }
        let mut touched = Touched::default();
        let mut run = Run::default();
        for op in ops {
            match op {
                Op::Write { file, at, bytes } if run.goes_on(file, at) => run.push(bytes),
                op => {
                    self.write_run(&mut run, &mut touched)?;
                    match op {
                        Op::Write { file, at, bytes } => {
                            run = Run { file: Some(file), at, end: at, parts: Vec::new() };
                            run.push(bytes);
                        }
                        op => self.apply(&op, &mut touched)?,
                    }
                }
            }
        }
        self.write_run(&mut run, &mut touched)?;
        self.sync(touched)
    }

    fn write_run(&mut self, run: &mut Run, touched: &mut Touched) -> Result<(), disk::Error> {
        let Run { file: Some(file), at, parts, .. } = std::mem::take(run) else { return Ok(()) };
        self.write(file, at, &parts, touched)
    }

    fn write(
        &mut self,
        file: File,
        at: u64,
        parts: &[Bytes],
        touched: &mut Touched,
    ) -> Result<(), disk::Error> {
        let written = self.handle(file).and_then(|handle| handle.write(at, parts));
        touched.files.insert(file);
        written.map_err(|error| failed(&file.to_string(), &error))
    }

    fn apply(&mut self, op: &Op, touched: &mut Touched) -> Result<(), disk::Error> {
        match op {
            Op::Create { file, bytes } => {
                self.create(*file, *bytes).map_err(|error| failed(&file.to_string(), &error))?;
                touched.files.insert(*file);
                touched.names = true;
            }
            Op::Write { file, at, bytes } => {
                self.write(*file, *at, std::slice::from_ref(bytes), touched)?;
            }
            Op::Remove { file } => {
                self.removed.extend(self.open.remove(file));
                self.forget(*file, touched);
                match fs::remove_file(self.path(*file)) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => {
                        return Err(failed(&file.to_string(), &error));
                    }
                    _ => {}
                }
            }
            Op::Aside { file } => {
                self.forget(*file, touched);
                self.aside(*file).map_err(|error| failed(&file.to_string(), &error))?;
            }
        }
        Ok(())
    }

    fn sync(&mut self, touched: Touched) -> Result<(), disk::Error> {
        for file in &touched.files {
            let handle = self.handle(*file).map_err(|error| failed(&file.to_string(), &error))?;
            handle.sync().map_err(|error| failed(&file.to_string(), &error))?;
            self.shared.syncs.fetch_add(1, Relaxed);
        }
        if touched.names {
            self.handle.sync_all().map_err(|error| failed(&self.dir.display().to_string(), &error))?;
            self.shared.syncs.fetch_add(1, Relaxed);
        }
        Ok(())
    }

    fn path(&self, file: File) -> PathBuf {
        self.dir.join(file.to_string())
    }

    fn handle(&mut self, file: File) -> io::Result<&mut LogFile> {
        use std::collections::btree_map::Entry;
        match self.open.entry(file) {
            Entry::Occupied(open) => Ok(open.into_mut()),
            Entry::Vacant(place) => Ok(place.insert(LogFile::found(&self.dir.join(file.to_string()))?)),
        }
    }

    fn forget(&mut self, file: File, touched: &mut Touched) {
        self.open.remove(&file);
        touched.files.remove(&file);
        touched.names = true;
    }

    fn create(&mut self, file: File, bytes: u64) -> io::Result<()> {
        self.open.remove(&file);
        let path = self.path(file);
        let (handle, filled) = match self.spare.file.take() {
            Some(spare) if self.spare.filled_bytes <= bytes => (Some(spare), self.spare.filled_bytes),
            _ => (None, 0),
        };
        let is_segment = matches!(file, File::Segment(_));
        let is_flood = is_segment && self.spare.created.is_some_and(|(at, _)| at.elapsed() < FLOOD);
        let complete = |handle: &fs::File| {
            let reserve = || plait_system::file::reserve(handle, filled, bytes - filled);
            if is_flood && reserve().is_ok() {
                Ok(filled..bytes)
            } else {
                fill(handle, filled, bytes - filled).map(|()| 0..0)
            }
        };
        let (reserved, handle) = match handle {
            Some(spare) => {
                let reserved = complete(&spare)?;
                fs::rename(self.dir.join(SPARE), &path)?;
                (reserved, spare)
            }
            None => {
                let handle = fs::OpenOptions::new().write(true).create(true).truncate(true).open(&path)?;
                (complete(&handle)?, handle)
            }
        };
        self.spare.filled_bytes = 0;
        if is_segment {
            (self.spare.wanted_bytes, self.spare.created) = (bytes, Some((Instant::now(), is_flood)));
        }
        self.open.insert(file, LogFile::made(handle, &path, bytes).with_reserved(reserved));
        Ok(())
    }

    /// Fills and syncs one slice of the spare file, so that a commit never waits for more than one slice.
    fn fill_spare(&mut self) -> io::Result<()> {
        if self.spare.file.is_none() {
            let path = self.dir.join(SPARE);
            self.spare.file =
                Some(fs::OpenOptions::new().write(true).create(true).truncate(true).open(path)?);
            self.spare.filled_bytes = 0;
        }
        let spare = &mut self.spare;
        let file = spare.file.as_ref().expect("made above");
        let slice = SPARE_SLICE_BYTES.min(spare.wanted_bytes - spare.filled_bytes);
        fill(file, spare.filled_bytes, slice)?;
        file.sync_data()?;
        spare.filled_bytes += slice;
        Ok(())
    }

    fn aside(&mut self, file: File) -> io::Result<()> {
        let place = aside_dir(&self.dir)?;
        fs::rename(self.path(file), place.join(file.to_string()))?;
        fs::File::open(&place)?.sync_all()
    }

    /// When the disk is closed, also writes the changes that the planted bug `NoSync` has held back.
    fn settle(&mut self) {
        let mut touched = Touched::default();
        for op in std::mem::take(&mut self.unsynced) {
            if self.apply(&op, &mut touched).is_err() {
                return;
            }
        }
        let _ = self.sync(touched);
        if self.spare.file.take().is_some() {
            let _ = fs::remove_file(self.dir.join(SPARE));
        }
    }

    /// Simulates a power cut: writes only a random subset of the unsynced changes, chosen by `seed`.
    fn lose(mut self, seed: u64, persists: Vec<Persist>) {
        let mut unsynced = std::mem::take(&mut self.unsynced);
        unsynced.extend(persists.into_iter().flat_map(|persist| persist.ops));
        let before = unsynced.len();
        let survivors = power::survivors(seed, unsynced);
        let mut touched = Touched::default();
        let mut kept = 0;
        for op in &survivors {
            // If the creation of a file was lost, a write to it fails and is lost too.
            kept += usize::from(self.apply(op, &mut touched).is_ok());
        }
        crate::lines::to_stderr(format_args!(
            "power off, seed {seed}: of {before} unsynced changes, {kept} whole or partial ones survive"
        ));
    }
}

fn fill(file: &fs::File, at: u64, bytes: u64) -> io::Result<()> {
    static ZEROS: [u8; 64 << 10] = [0; 64 << 10];
    let mut done = 0;
    while done < bytes {
        let n = (bytes - done).min(ZEROS.len() as u64);
        file.write_all_at(&ZEROS[..n as usize], at + done)?;
        done += n;
    }
    Ok(())
}

/// Makes a directory `aside-SECONDS` for files that are taken out of use.
pub fn aside_dir(dir: &Path) -> io::Result<PathBuf> {
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |span| span.as_secs());
    let place = dir.join(format!("aside-{seconds}"));
    fs::create_dir_all(&place)?;
    fs::File::open(dir)?.sync_all()?;
    Ok(place)
}

#[cfg(test)]
mod tests;
