//! Stores the contents of files as immutable chunks in large append-only files, called *packs*.
//!
//! An index in memory locates each chunk, and every read is verified. The files are behind [`PackDirectory`], so the
//! host and the simulator run the same code. The caller decides when to [`sync`](Packs::sync) and when to
//! [`tidy`](Packs::tidy).
//! Invariants:
//! - A chunk is reported as kept only when a verified copy of it is synced.
//! - Only the newest pack has unsynced chunks.
//! - Damage costs the damaged chunks, and no others.

mod index;
mod load;
pub mod memory;
mod reader;
mod record;
#[cfg(test)]
mod tests;
mod tidy;

pub use load::Damage;
pub use reader::{Reader, Unread};

use crate::zoo::{self, Bug};
use index::{Index, Pack, Place};
use plait_base::contents::{Answer, Op, Piece, name_of};
use plait_base::{Bytes, Digest};
use record::{HEADER_BYTES, Header};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// Chunks up to this size are copied into one buffer, so that they need only one write.
const COPIED_BYTES_MAX: usize = 64 << 10;

/// One open pack. Reads see all earlier writes. Changes are durable only after `sync`.
pub trait PackFile: Send + Sync {
    fn length(&self) -> io::Result<u64>;
    /// Fills all of `out`, or fails.
    fn read(&self, at: u64, out: &mut [u8]) -> io::Result<()>;
    /// Fills all of `out` if that needs no wait for the disk. Returns false otherwise.
    fn read_from_memory(&self, _at: u64, _out: &mut [u8]) -> bool {
        false
    }
    /// After an error, any part of the bytes may have been written.
    fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()>;
    fn truncate(&self, length: u64) -> io::Result<()>;
    /// Gives the space of a range back to the file system. The range then reads as zeros.
    fn punch(&self, at: u64, bytes: u64) -> io::Result<()>;
    /// After an error, the unsynced changes may never reach the disk, even if a later `sync` succeeds.
    fn sync(&self) -> io::Result<()>;
}

/// The packs of one node, by their numbers.
pub trait PackDirectory: Send {
    fn list(&self) -> io::Result<Vec<u32>>;
    /// Opens a pack, and creates it if it is missing. Its name is durable when this returns.
    fn open(&self, number: u32) -> io::Result<Arc<dyn PackFile>>;
    /// Removes a pack. Handles that are open remain readable.
    fn remove(&self, number: u32) -> io::Result<()>;
}

/// Sizes that decide when packs are begun and compacted, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// A pack of this size gets no more chunks.
    pub pack_bytes: u64,
    /// The newest pack is compacted only if that frees this much.
    pub waste_bytes_min: u64,
    /// The space of an unused range of this size is freed in place, without copying its neighbours.
    pub punched_bytes_min: u64,
    /// One step of a compaction ends after it has copied this much.
    pub moved_bytes_max: u64,
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds {
            pack_bytes: 64 << 20,
            waste_bytes_min: 1 << 20,
            punched_bytes_min: 64 << 10,
            moved_bytes_max: 4 << 20,
        }
    }
}

/// The pack that receives new chunks.
struct Newest {
    number: u32,
    file: Arc<dyn PackFile>,
    /// `bytes` are written, and the first `synced` of them are on disk.
    bytes: u64,
    synced: u64,
}

/// The writing side of a node's packs. Answers are appended to the list that each method gets.
pub struct Packs {
    directory: Box<dyn PackDirectory>,
    bounds: Bounds,
    reader: Reader,
    /// `None`: the next chunk begins a new pack, which follows `highest`.
    newest: Option<Newest>,
    highest: u32,
    /// Chunks in the index that are not synced yet.
    unsynced: Vec<Digest>,
    /// Tokens of the operations that the next sync answers.
    waiting: Vec<u64>,
    hurry: bool,
    tidying: tidy::Tidying,
}

impl Packs {
    /// Reads the packs into an index, and syncs what an earlier process wrote. Also returns the damage that it found.
    pub fn open(directory: Box<dyn PackDirectory>, bounds: Bounds) -> io::Result<(Packs, Vec<Damage>)> {
        let mut numbers = directory.list()?;
        numbers.sort_unstable();
        let highest = numbers.last().copied().unwrap_or(0);
        let (mut index, mut damage, mut newest) = (Index::default(), Vec::new(), None);
        for number in numbers {
            let file = directory.open(number)?;
            let loaded = load::load(&*file, number, number == highest)?;
            if loaded.appendable {
                newest =
                    Some(Newest { number, file: file.clone(), bytes: loaded.bytes, synced: loaded.bytes });
            }
            index.packs.insert(number, Pack { file, bytes: loaded.bytes, used: 0 });
            loaded.chunks.into_iter().for_each(|(name, place)| index.insert(name, place));
            damage.extend(loaded.damage);
        }
        let packs = Packs {
            directory,
            bounds,
            reader: Reader::new(index),
            newest,
            highest,
            unsynced: Vec::new(),
            waiting: Vec::new(),
            hurry: false,
            tidying: tidy::Tidying::at_start(),
        };
        Ok((packs, damage))
    }

    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    /// True if an operation waits for the next sync.
    pub fn is_awaited(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// True if a client waits for the next sync.
    pub fn is_in_a_hurry(&self) -> bool {
        self.hurry
    }

    pub fn unsynced_bytes(&self) -> u64 {
        self.newest.as_ref().map_or(0, |newest| newest.bytes - newest.synced)
    }

    pub fn perform(&mut self, op: Op, answers: &mut Vec<Answer>) {
        match op {
            Op::Keep { token, chunks, hurry } => {
                let kept = self.keep(&chunks, answers);
                self.reader.written(&chunks);
                match kept {
                    Ok(()) => {
                        self.waiting.push(token);
                        self.hurry |= hurry;
                    }
                    Err(error) => answers.push(failed(token, &error)),
                }
            }
            Op::Find { token, name } => {
                let bytes = self.find(&name, answers);
                answers.push(Answer::Found { token, name, bytes });
            }
            Op::Join { token, pieces } => {
                let chunk = self.join(&pieces, answers).map(|bytes| (name_of(&bytes), bytes));
                answers.push(Answer::Joined { token, chunk });
            }
            Op::Drop { names } => {
                let places = names.iter().filter_map(|name| self.reader.index_mut().remove(name));
                self.tidying.dropped(places, &self.bounds);
            }
        }
    }

    /// Reads a whole chunk, and reports it if it is damaged.
    fn find(&self, name: &Digest, answers: &mut Vec<Answer>) -> Option<Bytes> {
        reported(self.reader.whole(name), name, answers)
    }

    fn join(&self, pieces: &[Piece], answers: &mut Vec<Answer>) -> Option<Bytes> {
        let mut joined = vec![0; pieces.iter().map(|piece| piece.bytes as usize).sum()];
        let mut rest = &mut joined[..];
        for piece in pieces {
            let out = rest.split_off_mut(..piece.bytes as usize).expect("the lengths add up");
            if let Some((name, from)) = &piece.from {
                reported(self.reader.read(name, *from, out), name, answers)?;
            }
        }
        Some(joined.into())
    }

    /// Appends those chunks of which no sound copy is stored.
    fn keep(&mut self, chunks: &[(Digest, Bytes)], answers: &mut Vec<Answer>) -> io::Result<()> {
        // Beginning a pack syncs the previous one. If that fails, its chunks must not count as stored below.
        self.make_room(answers)?;
        let mut new: Vec<(Digest, Bytes)> = chunks.to_vec();
        let mut seen = BTreeSet::new();
        new.retain(|(name, _)| {
            seen.insert(*name) && reported(self.reader.stored(name), name, answers).is_none()
        });
        let places = self.append(&new)?;
        let mut index = self.reader.index_mut();
        for ((name, _), place) in new.iter().zip(places) {
            index.insert(*name, place);
            self.unsynced.push(*name);
        }
        drop(index);

        for (name, bytes) in &new {
            self.reader.note_blocks(name, bytes);
        }
        Ok(())
    }

    /// Begins a new pack, unless the newest one takes more chunks.
    fn make_room(&mut self, answers: &mut Vec<Answer>) -> io::Result<()> {
        if self.newest.as_ref().is_some_and(|newest| newest.bytes < self.bounds.pack_bytes) {
            return Ok(());
        }
        self.seal(answers);
        let number = self.highest.checked_add(1).ok_or(io::Error::other("no number is left for a pack"))?;
        let file = self.directory.open(number)?;
        self.reader.index_mut().packs.insert(number, Pack { file: file.clone(), bytes: 0, used: 0 });
        (self.newest, self.highest) = (Some(Newest { number, file, bytes: 0, synced: 0 }), number);
        Ok(())
    }

    /// Syncs the newest pack, and appends no more to it.
    fn seal(&mut self, answers: &mut Vec<Answer>) {
        self.sync(answers);
        if let Some(newest) = self.newest.take() {
            // This only makes the cut after a failed write durable. No chunk depends on it.
            let _ = newest.file.sync();
            self.tidying.due = true;
        }
    }

    /// Writes chunks to the newest pack, which must exist. Returns their places, which are not in the index yet.
    fn append(&mut self, chunks: &[(Digest, Bytes)]) -> io::Result<Vec<Place>> {
        let newest = self.newest.as_mut().expect("room was made");
        let (mut places, mut end) = (Vec::with_capacity(chunks.len()), newest.bytes);
        for (_, bytes) in chunks {
            let too_large = |_| io::Error::new(io::ErrorKind::FileTooLarge, "too many contents in one write");
            let at = u32::try_from(end).map_err(too_large)?;
            let place = Place { pack: newest.number, at, bytes: bytes.len() as u32 };
            end = place.end();
            places.push(place);
        }
        if let Err(error) = write_records(&*newest.file, newest.bytes, chunks) {
            // The next write overwrites the fragment anyway. Cutting it off only returns its space sooner.
            let _ = newest.file.truncate(newest.bytes);
            return Err(error);
        }
        newest.bytes = end;
        self.reader.index_mut().packs.get_mut(&newest.number).expect("it is open").bytes = end;
        Ok(places)
    }

    /// Syncs the newest pack, and answers the operations that wait for it.
    pub fn sync(&mut self, answers: &mut Vec<Answer>) {
        // The waiting operations are told about an error.
        let _ = self.try_sync(answers);
    }

    fn try_sync(&mut self, answers: &mut Vec<Answer>) -> io::Result<()> {
        self.hurry = false;
        let unsynced = std::mem::take(&mut self.unsynced);
        // A waiting operation may rely on a chunk whose header was repaired.
        let names = std::mem::take(&mut self.reader.index_mut().repaired);
        let (mut repaired, rewritten) = self.write_headers(&names);
        let newest = self.newest.as_mut();
        let mut synced = Ok(());
        if let Some(newest) =
            newest.and_then(|n| (repaired.remove(&n.number) || n.bytes > n.synced).then_some(n))
        {
            synced = newest.file.sync().or_else(|error| {
                if zoo::on(Bug::FailedSyncRepeated) { newest.file.sync() } else { Err(error) }
            });
            if synced.is_ok() {
                newest.synced = newest.bytes;
            }
        }
        if synced.is_err() {
            self.abandon(&unsynced);
            answers.extend(unsynced.into_iter().map(|name| Answer::Lost { name }));
        }
        let older: Vec<_> = repaired
            .iter()
            .filter_map(|pack| Some(self.reader.index().packs.get(pack)?.file.clone()))
            .collect();
        let synced = older.iter().map(|file| file.sync()).fold(synced.and(rewritten), Result::and);
        if synced.is_err() {
            self.reader.index_mut().repaired.extend(names);
            self.repair_again();
        }
        answers.extend(self.waiting.drain(..).map(|token| match &synced {
            Ok(()) => Answer::Kept { token },
            Err(error) => failed(token, error),
        }));
        synced
    }

    /// Writes the headers of these chunks again. Returns their packs, which need a sync.
    fn write_headers(&self, names: &BTreeSet<Digest>) -> (BTreeSet<u32>, io::Result<()>) {
        let (index, mut packs, mut written) = (self.reader.index(), BTreeSet::new(), Ok(()));
        for (name, (file, place)) in names.iter().filter_map(|name| Some((*name, index.locate(name)?))) {
            let header = Header::Chunk { name, bytes: place.bytes }.encode();
            written = written.and(file.write(place.at.into(), &header));
            packs.insert(place.pack);
        }
        (packs, written)
    }

    /// Call this after a failed sync. A repaired header then looks sound, also to the next process, but reaches the disk
    /// only if it is written again.
    fn repair_again(&self) {
        let names = self.reader.index().repaired.clone();
        drop(self.write_headers(&names));
    }

    /// Gives up the unsynced end of the newest pack after a failed sync. Linux may still show those bytes, but never
    /// writes them.
    fn abandon(&mut self, unsynced: &[Digest]) {
        let newest = self.newest.take().expect("its sync has failed");
        let mut index = self.reader.index_mut();
        for name in unsynced {
            index.remove(name);
        }
        drop(index);
        // If this fails too, a read finds the chunks that are not on the disk, as it finds other damage.
        if newest.file.truncate(newest.synced).and_then(|()| newest.file.sync()).is_ok() {
            self.reader.index_mut().packs.get_mut(&newest.number).expect("it is open").bytes = newest.synced;
        }
    }

    /// Removes what was not synced, as a power loss may do.
    pub fn lose_power(self) -> io::Result<()> {
        self.newest.map_or(Ok(()), |newest| newest.file.truncate(newest.synced))
    }
}

fn write_records(file: &dyn PackFile, mut at: u64, chunks: &[(Digest, Bytes)]) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(HEADER_BYTES);
    for (name, bytes) in chunks {
        buffer.extend_from_slice(&Header::Chunk { name: *name, bytes: bytes.len() as u32 }.encode());
        if bytes.len() <= COPIED_BYTES_MAX {
            buffer.extend_from_slice(bytes);
        } else {
            file.write(at, &buffer)?;
            file.write(at + buffer.len() as u64, bytes)?;
            at += (buffer.len() + bytes.len()) as u64;
            buffer.clear();
        }
    }
    if buffer.is_empty() { Ok(()) } else { file.write(at, &buffer) }
}

/// Adds a report to `answers` if a read has found damage.
fn reported<T>(read: Result<T, Unread>, name: &Digest, answers: &mut Vec<Answer>) -> Option<T> {
    if matches!(read, Err(Unread::Damaged)) {
        answers.push(Answer::Lost { name: *name });
    }
    read.ok()
}

fn failed(token: u64, error: &io::Error) -> Answer {
    let full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
    Answer::Failed { token, why: error.to_string(), full }
}
