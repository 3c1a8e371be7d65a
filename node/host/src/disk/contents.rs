//! Stores file contents as immutable chunks in large append-only files, called *packs*.
//!
//! Each record of a pack holds a chunk's length, its name (the hash of its bytes) and its bytes. An in-memory
//! index locates each chunk. Every read is verified, by the hash or by block checksums. When less than half of a pack is
//! still in use, its live chunks are copied to the newest pack, and the old pack is removed.
//! Invariant: a chunk is reported as kept only when it is synced. Only the newest pack has unsynced bytes, so
//! a power loss can tear only the end of that pack.

use super::{Done, ReadContents, Report};
use bytes::Bytes;
use plait_base::contents::{self, Answer, Op, name_of};
use plait_base::{Digest, disk};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, RwLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Once a pack file reaches this size, no more chunks are appended to it.
const PACK_BYTES: u64 = 64 << 20;
/// Maximum delay before syncing a chunk that nobody waits for. Reaching `UNSYNCED_BYTES_MAX` triggers the
/// sync earlier.
const SYNC_AFTER: Duration = Duration::from_millis(200);
const UNSYNCED_BYTES_MAX: u64 = 16 << 20;
/// Chunks up to this size are copied into one buffer, so that they need only one write.
const COPIED_BYTES_MAX: usize = 64 << 10;
/// A part of a large chunk is read and verified in blocks of this size.
const BLOCK_BYTES: usize = 16 << 10;
const STACK_BYTES: usize = 256 << 10;

/// Size of a record header: the chunk's length, its name (hash), and a checksum of both.
const HEADER_BYTES: usize = 4 + 32 + 4;
/// Maximum size of a chunk. A larger length means that the pack is damaged.
const CHUNK_BYTES_MAX: u32 = 64 << 20;

fn header(name: &Digest, bytes: &[u8]) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    let length = u32::try_from(bytes.len()).expect("a chunk is small");
    header[..4].copy_from_slice(&length.to_le_bytes());
    header[4..36].copy_from_slice(&name.0);
    let sum = crc32c::crc32c(&header[..36]);
    header[36..].copy_from_slice(&sum.to_le_bytes());
    header
}

/// Reads a chunk's name and length from a header; `None` if the header is damaged or the file ends here.
fn parse(header: &[u8; HEADER_BYTES]) -> Option<(Digest, u32)> {
    let number = |at: usize| u32::from_le_bytes(header[at..at + 4].try_into().expect("four bytes"));
    let length = number(0);
    let whole = number(36) == crc32c::crc32c(&header[..36]) && length <= CHUNK_BYTES_MAX;
    whole.then(|| (Digest(header[4..36].try_into().expect("thirty-two bytes")), length))
}

fn block_sums(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.chunks(BLOCK_BYTES).map(crc32c::crc32c)
}

/// Where a chunk's bytes are.
#[derive(Debug, Clone, Copy)]
struct Place {
    pack: u32,
    at: u32,
    bytes: u32,
}

struct Pack {
    file: Arc<fs::File>,
    bytes: u64,
    /// Total size of the live records, that is, records whose chunk is in the index.
    used: u64,
}

impl Pack {
    fn is_mostly_unused(&self) -> bool {
        self.used * 2 < self.bytes
    }
}

fn record_bytes(chunk_bytes: u32) -> u64 {
    HEADER_BYTES as u64 + u64::from(chunk_bytes)
}

#[derive(Default)]
struct Index {
    chunks: HashMap<Digest, Place>,
    packs: BTreeMap<u32, Pack>,
    /// Chunks that are not written yet.
    coming: HashMap<Digest, Bytes>,
    /// Checksums of the blocks of each large chunk that has been read. They are computed after its hash is verified.
    block_sums: HashMap<Digest, Arc<[u32]>>,
}

impl Index {
    fn insert(&mut self, name: Digest, place: Place) {
        self.remove(&name);
        self.packs.get_mut(&place.pack).expect("the pack is open").used += record_bytes(place.bytes);
        self.chunks.insert(name, place);
    }

    fn remove(&mut self, name: &Digest) {
        self.block_sums.remove(name);
        if let Some(place) = self.chunks.remove(name)
            && let Some(pack) = self.packs.get_mut(&place.pack)
        {
            pack.used -= record_bytes(place.bytes);
        }
    }
}

#[derive(Default)]
struct Shared {
    index: RwLock<Index>,
    queue: Mutex<Queue>,
    more: Condvar,
}

#[derive(Default)]
struct Queue {
    ops: VecDeque<Op>,
    closing: bool,
    power_off: bool,
}

const HELD: &str = "no thread panics with the lock held";

/// The chunks of one data directory.
pub struct Packs {
    stored: Stored,
    report: Report,
    /// If true, `power_off` works.
    power: bool,
    thread: Option<JoinHandle<()>>,
}

struct Stored(Arc<Shared>);

struct Reader {
    shared: Arc<Shared>,
    report: Report,
}

impl Packs {
    /// Opens the pack files in `data_dir/contents`, and syncs any data written by an earlier process.
    pub fn open(data_dir: &Path, power: bool, report: Report) -> io::Result<Packs> {
        let dir = data_dir.join("contents");
        fs::create_dir_all(&dir)?;
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&dir)? {
            numbers.extend(entry?.file_name().to_str().and_then(|name| name.parse::<u32>().ok()));
        }
        numbers.sort_unstable();
        let mut index = Index::default();
        let newest = numbers.last().copied();
        for number in numbers {
            load(&dir, number, Some(number) == newest, &mut index)?;
        }
        let synced = newest.and_then(|number| index.packs.get(&number)).map_or(0, |pack| pack.bytes);
        let shared = Arc::new(Shared { index: RwLock::new(index), ..Shared::default() });
        let worker = Worker {
            dir,
            shared: shared.clone(),
            report: report.clone(),
            newest: newest.unwrap_or(0),
            synced,
            unsynced: Vec::new(),
            waiting: Vec::new(),
            hurry: false,
            since: None,
        };
        let thread = std::thread::Builder::new()
            .name("plait-contents".into())
            .stack_size(STACK_BYTES)
            .spawn(move || worker.run())?;
        Ok(Packs { stored: Stored(shared), report, power, thread: Some(thread) })
    }

    fn tell(&self, what: impl FnOnce(&mut Queue)) {
        what(&mut self.stored.0.queue.lock().expect(HELD));
        self.stored.0.more.notify_one();
    }

    fn join(&mut self) {
        if let Some(thread) = self.thread.take()
            && let Err(panic) = thread.join()
        {
            std::panic::resume_unwind(panic);
        }
    }
}

/// Reads the headers of a pack into the index. The newest pack is read in full, and truncated after its last
/// complete chunk.
fn load(dir: &Path, number: u32, newest: bool, index: &mut Index) -> io::Result<()> {
    let file = fs::OpenOptions::new().read(true).write(true).open(dir.join(number.to_string()))?;
    let length = file.metadata()?.len();
    let (mut at, mut found) = (0, Vec::new());
    let mut head = [0; HEADER_BYTES];
    let mut bytes = Vec::new();
    while at + HEADER_BYTES as u64 <= length {
        file.read_exact_at(&mut head, at)?;
        let Some((name, chunk_bytes)) = parse(&head) else { break };
        let end = at + record_bytes(chunk_bytes);
        if end > length {
            break;
        }
        let place = at + HEADER_BYTES as u64;
        if newest {
            bytes.resize(chunk_bytes as usize, 0);
            file.read_exact_at(&mut bytes, place)?;
            if name_of(&bytes) != name {
                break;
            }
        }
        found.push((name, Place { pack: number, at: place as u32, bytes: chunk_bytes }));
        at = end;
    }
    if newest {
        file.set_len(at)?;
        file.sync_all()?;
        fs::File::open(dir)?.sync_all()?;
    }
    index.packs.insert(
        number,
        Pack { file: Arc::new(file), bytes: at.max(if newest { 0 } else { length }), used: 0 },
    );
    found.into_iter().for_each(|(name, place)| index.insert(name, place));
    Ok(())
}

impl contents::Contents for Stored {
    fn list(&self, each: &mut dyn FnMut(Digest, u32)) -> Result<(), disk::Error> {
        let index = self.0.index.read().expect(HELD);
        index.chunks.iter().for_each(|(name, place)| each(*name, place.bytes));
        Ok(())
    }
}

impl super::Contents for Packs {
    fn stored(&self) -> &dyn contents::Contents {
        &self.stored
    }

    fn submit(&mut self, op: Op) {
        if let Op::Keep { chunks, .. } = &op {
            let mut index = self.stored.0.index.write().expect(HELD);
            for (name, bytes) in chunks {
                if !index.chunks.contains_key(name) {
                    index.coming.insert(*name, bytes.clone());
                }
            }
        }
        self.tell(|queue| queue.ops.push_back(op));
    }

    fn reader(&self) -> Arc<dyn ReadContents> {
        Arc::new(Reader { shared: self.stored.0.clone(), report: self.report.clone() })
    }

    fn power_off(&mut self) {
        if self.power {
            self.tell(|queue| queue.power_off = true);
            self.join();
        }
    }

    fn close(&mut self) {
        self.tell(|queue| queue.closing = true);
        self.join();
    }
}

impl Drop for Packs {
    /// Only stops the worker thread, so that tests do not leak threads.
    fn drop(&mut self) {
        self.tell(|queue| queue.closing = true);
    }
}

impl Shared {
    /// Reads a whole chunk. Returns `None` if the chunk is missing, and `Err` if it is damaged.
    fn find(&self, name: &Digest) -> Result<Option<Bytes>, ()> {
        let (file, place) = {
            let index = self.index.read().expect(HELD);
            if let Some(bytes) = index.coming.get(name) {
                return Ok(Some(bytes.clone()));
            }
            let Some(place) = index.chunks.get(name) else { return Ok(None) };
            (index.packs[&place.pack].file.clone(), *place)
        };
        let mut bytes = vec![0; place.bytes as usize];
        match file.read_exact_at(&mut bytes, place.at.into()) {
            Ok(()) if name_of(&bytes) == *name => Ok(Some(bytes.into())),
            _ => Err(()),
        }
    }

    /// Reads only the blocks of a chunk that `out` needs. Returns `None` if they can't be verified.
    fn read_blocks(&self, name: &Digest, from: usize, out: &mut [u8]) -> Option<()> {
        let (sums, file, place) = {
            let index = self.index.read().expect(HELD);
            let (sums, place) = (index.block_sums.get(name)?.clone(), index.chunks[name]);
            (sums, index.packs[&place.pack].file.clone(), place)
        };
        let start = from - from % BLOCK_BYTES;
        let end = (from + out.len()).next_multiple_of(BLOCK_BYTES).min(place.bytes as usize);
        let mut blocks = vec![0; end.checked_sub(start)?];
        file.read_exact_at(&mut blocks, u64::from(place.at) + start as u64).ok()?;
        out.copy_from_slice(blocks.get(from - start..from - start + out.len())?);
        block_sums(&blocks).zip(&sums[start / BLOCK_BYTES..]).all(|(found, sum)| found == *sum).then_some(())
    }

    /// Like `find`, but removes a damaged chunk from the index and reports it.
    fn find_or_lose(&self, name: &Digest, report: &Report) -> Option<Bytes> {
        self.find(name).unwrap_or_else(|()| {
            self.index.write().expect(HELD).remove(name);
            report.done(Done::Contents(Answer::Lost { name: *name }));
            None
        })
    }
}

impl ReadContents for Reader {
    fn read(&self, name: &Digest, from: u32, out: &mut [u8]) -> bool {
        let from = from as usize;
        if self.shared.read_blocks(name, from, out).is_some() {
            return true;
        }
        let Some(bytes) = self.shared.find_or_lose(name, &self.report) else { return false };
        if bytes.len() > BLOCK_BYTES {
            let sums = block_sums(&bytes).collect();
            let mut index = self.shared.index.write().expect(HELD);
            if index.chunks.contains_key(name) {
                index.block_sums.insert(*name, sums);
            }
        }
        let Some(part) = bytes.get(from..from + out.len()) else { return false };
        out.copy_from_slice(part);
        true
    }

    fn scrub(&self) -> (u64, u64) {
        let names: Vec<Digest> = self.shared.index.read().expect(HELD).chunks.keys().copied().collect();
        let damaged = names.iter().filter(|name| match self.shared.find(name) {
            Ok(_) => false,
            Err(()) => self.shared.find_or_lose(name, &self.report).is_none(),
        });
        let damaged = damaged.count() as u64;
        (names.len() as u64, damaged)
    }
}

/// State of the thread that writes.
struct Worker {
    dir: PathBuf,
    shared: Arc<Shared>,
    report: Report,
    /// Number of the pack file that receives new chunks, or 0 if there is no pack yet. The first `synced` bytes
    /// of that file are on disk.
    newest: u32,
    synced: u64,
    /// Chunks in the newest pack that are not synced yet.
    unsynced: Vec<Digest>,
    /// `waiting` lists the operations to answer after the next sync. `since` is when the oldest began to wait.
    waiting: Vec<u64>,
    since: Option<Instant>,
    hurry: bool,
}

/// What the thread does next.
enum Next {
    Ops(VecDeque<Op>),
    /// Nothing is queued, and a sync is due.
    Idle,
    Close,
    PowerOff,
}

impl Worker {
    fn run(mut self) {
        loop {
            match self.wait() {
                Next::Ops(ops) => ops.into_iter().for_each(|op| self.op(op)),
                Next::Idle => {}
                Next::Close => return self.sync(),
                Next::PowerOff => return self.lose_power(),
            }
            let late = self.since.is_some_and(|since| since.elapsed() >= SYNC_AFTER);
            if self.hurry || late || self.unsynced_bytes() >= UNSYNCED_BYTES_MAX {
                self.sync();
            }
        }
    }

    fn wait(&mut self) -> Next {
        let shared = self.shared.clone();
        let mut queue = shared.queue.lock().expect(HELD);
        loop {
            if queue.power_off {
                return Next::PowerOff;
            }
            if !queue.ops.is_empty() {
                return Next::Ops(std::mem::take(&mut queue.ops));
            }
            if queue.closing {
                return Next::Close;
            }
            let left = self.since.map(|since| SYNC_AFTER.saturating_sub(since.elapsed()));
            queue = match left {
                Some(Duration::ZERO) => return Next::Idle,
                Some(left) => shared.more.wait_timeout(queue, left).expect(HELD).0,
                None => shared.more.wait(queue).expect(HELD),
            };
        }
    }

    fn op(&mut self, op: Op) {
        match op {
            Op::Keep { token, chunks, hurry } => {
                let kept = self.keep(&chunks);
                let mut index = self.shared.index.write().expect(HELD);
                chunks.iter().for_each(|(name, _)| drop(index.coming.remove(name)));
                drop(index);
                match kept {
                    Ok(()) => {
                        self.waiting.push(token);
                        self.since.get_or_insert_with(Instant::now);
                        self.hurry |= hurry;
                    }
                    Err(error) => self.tell(Answer::Failed { token, why: self.failed(&error) }),
                }
            }
            Op::Find { token, name } => {
                let bytes = self.shared.find_or_lose(&name, &self.report);
                self.tell(Answer::Found { token, name, bytes });
            }
            Op::Drop { names } => {
                let mut index = self.shared.index.write().expect(HELD);
                names.iter().for_each(|name| index.remove(name));
                drop(index);
                if let Err(error) = self.tidy() {
                    tracing::warn!(%error, "unused contents could not be removed; this is tried again");
                }
            }
        }
    }

    fn tell(&self, answer: Answer) {
        self.report.done(Done::Contents(answer));
    }

    fn failed(&self, error: &io::Error) -> String {
        format!("{}: {error}", self.dir.display())
    }

    fn unsynced_bytes(&self) -> u64 {
        let index = self.shared.index.read().expect(HELD);
        index.packs.get(&self.newest).map_or(0, |pack| pack.bytes - self.synced)
    }

    /// Appends the chunks to the newest pack, except those that are already stored.
    fn keep(&mut self, chunks: &[(Digest, Bytes)]) -> io::Result<()> {
        let new: Vec<&(Digest, Bytes)> = {
            let index = self.shared.index.read().expect(HELD);
            chunks.iter().filter(|(name, _)| !index.chunks.contains_key(name)).collect()
        };
        if new.is_empty() { Ok(()) } else { self.append(new) }
    }

    /// Appends the chunks to the newest pack. After an error, their older copies remain in the index.
    fn append(&mut self, new: Vec<&(Digest, Bytes)>) -> io::Result<()> {
        let (number, file, mut at) = self.room()?;
        let (mut buffer, mut written) = (Vec::new(), at);
        let mut places = Vec::with_capacity(new.len());
        for (name, bytes) in new {
            buffer.extend_from_slice(&header(name, bytes));
            let place =
                Place { pack: number, at: (at + HEADER_BYTES as u64) as u32, bytes: bytes.len() as u32 };
            places.push((*name, place));
            at += record_bytes(place.bytes);
            if bytes.len() <= COPIED_BYTES_MAX {
                buffer.extend_from_slice(bytes);
            } else {
                file.write_all_at(&buffer, written)?;
                file.write_all_at(bytes, written + buffer.len() as u64)?;
                buffer.clear();
                written = at;
            }
        }
        file.write_all_at(&buffer, written)?;
        let mut index = self.shared.index.write().expect(HELD);
        index.packs.get_mut(&number).expect("it is open").bytes = at;
        for (name, place) in places {
            index.insert(name, place);
            self.unsynced.push(name);
        }
        Ok(())
    }

    /// Returns the newest pack and its end offset. Starts a new pack first if the current pack is full.
    fn room(&mut self) -> io::Result<(u32, Arc<fs::File>, u64)> {
        if let Some(pack) = self.shared.index.read().expect(HELD).packs.get(&self.newest)
            && pack.bytes < PACK_BYTES
        {
            return Ok((self.newest, pack.file.clone(), pack.bytes));
        }
        self.sync();
        let number = self.newest + 1;
        let path = self.dir.join(number.to_string());
        let file = fs::OpenOptions::new().read(true).write(true).create(true).truncate(true).open(path)?;
        fs::File::open(&self.dir)?.sync_all()?;
        let file = Arc::new(file);
        let pack = Pack { file: file.clone(), bytes: 0, used: 0 };
        self.shared.index.write().expect(HELD).packs.insert(number, pack);
        (self.newest, self.synced) = (number, 0);
        Ok((number, file, 0))
    }

    /// Syncs the newest pack, and answers the operations that wait for it.
    fn sync(&mut self) {
        self.since = None;
        self.hurry = false;
        let pack =
            self.shared.index.read().expect(HELD).packs.get(&self.newest).map(|p| (p.file.clone(), p.bytes));
        let synced = match &pack {
            Some((file, bytes)) if *bytes > self.synced => file.sync_data(),
            _ => Ok(()),
        };
        let waiting = std::mem::take(&mut self.waiting);
        let unsynced = std::mem::take(&mut self.unsynced);
        if let Some((_, bytes)) = pack {
            self.synced = bytes;
        }
        match synced {
            Ok(()) => waiting.into_iter().for_each(|token| self.tell(Answer::Kept { token })),
            Err(error) => {
                // The kernel may have discarded the pages that it failed to write, so treat the unsynced chunks as lost.
                let mut index = self.shared.index.write().expect(HELD);
                unsynced.iter().for_each(|name| index.remove(name));
                drop(index);
                unsynced.into_iter().for_each(|name| self.tell(Answer::Lost { name }));
                let why = self.failed(&error);
                waiting.into_iter().for_each(|token| self.tell(Answer::Failed { token, why: why.clone() }));
            }
        }
    }

    /// Copies the live chunks of mostly unused packs to the newest pack, and then removes those packs.
    fn tidy(&mut self) -> io::Result<()> {
        loop {
            let found = {
                let index = self.shared.index.read().expect(HELD);
                let unused =
                    |(number, pack): &(&u32, &Pack)| **number != self.newest && pack.is_mostly_unused();
                let Some(number) = index.packs.iter().find(unused).map(|(number, _)| *number) else {
                    return Ok(());
                };
                let left = index.chunks.iter().filter(|(_, place)| place.pack == number);
                (number, left.map(|(name, _)| *name).collect::<Vec<_>>())
            };
            let (number, left) = found;
            for name in left {
                // A damaged chunk is reported, and fetched from another node.
                if let Some(bytes) = self.shared.find_or_lose(&name, &self.report) {
                    self.append(vec![&(name, bytes)])?;
                }
            }
            self.sync();
            self.shared.index.write().expect(HELD).packs.remove(&number);
            fs::remove_file(self.dir.join(number.to_string()))?;
        }
    }

    /// Removes what was not synced, as a power loss may do.
    fn lose_power(&self) {
        if let Some(pack) = self.shared.index.read().expect(HELD).packs.get(&self.newest)
            && let Err(error) = pack.file.set_len(self.synced)
        {
            tracing::error!(%error, "the simulated power loss kept contents that were not synced");
        }
    }
}

#[cfg(test)]
mod tests;
