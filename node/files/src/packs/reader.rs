//! Reads chunks from the packs, on any thread, and verifies each read.
//!
//! A chunk is compared with its name. A large one that this process has written or read before is verified by checksums of
//! its blocks instead, which is faster, and lets a small read leave out the rest of the chunk.

use super::index::{Index, Place};
use super::record::{HEADER_BYTES, Header};
use plait_base::contents::{Contents, Op, name_of};
use plait_base::{Bytes, Digest, disk};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// A part of a large chunk is read and verified in blocks of this size.
pub(super) const BLOCK_BYTES: usize = 16 << 10;
/// Verifying a chunk of this size takes about as long as waking another thread for it.
const SMALL_BYTES_MAX: u32 = 64 << 10;
const HELD: &str = "no thread panics with the lock held";

/// Why a chunk could not be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unread {
    /// The chunk is not stored, or is shorter than the range.
    Missing,
    /// This read has found damage. The chunk no longer counts as stored, and the caller must tell the node.
    Damaged,
}

/// The reading side of a node's packs. Cloning is cheap.
#[derive(Clone)]
pub struct Reader(Arc<Shared>);

struct Shared {
    index: RwLock<Index>,
    /// Chunks that are not written yet. They have a lock of their own, because the node's thread takes it.
    coming: Mutex<BTreeMap<Digest, Bytes>>,
}

fn block_sums(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.chunks(BLOCK_BYTES).map(crc32c::crc32c)
}

impl Reader {
    pub(super) fn new(index: Index) -> Reader {
        Reader(Arc::new(Shared { index: RwLock::new(index), coming: Mutex::default() }))
    }

    pub(super) fn index(&self) -> RwLockReadGuard<'_, Index> {
        self.0.index.read().expect(HELD)
    }

    pub(super) fn index_mut(&self) -> RwLockWriteGuard<'_, Index> {
        self.0.index.write().expect(HELD)
    }

    /// Makes the chunks of an operation readable while it waits for [`Packs::perform`](super::Packs::perform).
    pub fn announce(&self, op: &Op) {
        if let Op::Keep { chunks, .. } = op {
            self.0.coming.lock().expect(HELD).extend(chunks.iter().cloned());
        }
    }

    pub(super) fn written(&self, chunks: &[(Digest, Bytes)]) {
        let mut coming = self.0.coming.lock().expect(HELD);
        chunks.iter().for_each(|(name, _)| drop(coming.remove(name)));
    }

    /// The names of all stored chunks.
    pub fn names(&self) -> Vec<Digest> {
        self.index().chunks.keys().copied().collect()
    }

    /// Reads a whole chunk.
    pub fn whole(&self, name: &Digest) -> Result<Bytes, Unread> {
        let coming = self.0.coming.lock().expect(HELD).get(name).cloned();
        coming.map_or_else(|| self.stored(name), Ok)
    }

    /// Reads a small chunk whole, without waiting for a disk or for the index. `None` says nothing about the chunk:
    /// [`read`](Self::read) finds out why, and deals with damage.
    pub fn small_in_memory(&self, name: &Digest) -> Option<Bytes> {
        if let Some(bytes) = self.0.coming.lock().expect(HELD).get(name) {
            return Some(bytes.clone());
        }
        let located = self.0.index.try_read().ok()?.locate(name);
        let (file, place) = located.filter(|(_, place)| place.bytes <= SMALL_BYTES_MAX)?;
        let mut record = vec![0; HEADER_BYTES + place.bytes as usize];
        let is_whole = file.read_from_memory(place.at.into(), &mut record)
            && record[..HEADER_BYTES] == Header::Chunk { name: *name, bytes: place.bytes }.encode()
            && name_of(&record[HEADER_BYTES..]) == *name;
        is_whole.then(|| Bytes::from(record).slice(HEADER_BYTES..))
    }

    /// Reads a whole chunk from its pack.
    pub fn stored(&self, name: &Digest) -> Result<Bytes, Unread> {
        loop {
            let (file, place) = self.index().locate(name).ok_or(Unread::Missing)?;
            let mut record = vec![0; HEADER_BYTES + place.bytes as usize];
            if file.read(place.at.into(), &mut record).is_ok() && name_of(&record[HEADER_BYTES..]) == *name {
                let header = Header::Chunk { name: *name, bytes: place.bytes };
                if record[..HEADER_BYTES] != header.encode()
                    && let Some(mut index) = self.put_header(name, place, header)
                {
                    index.repaired.insert(*name);
                }
                return Ok(Bytes::from(record).slice(HEADER_BYTES..));
            }
            let suspect = Header::Suspect { name: *name, bytes: place.bytes };
            if let Some(mut index) = self.put_header(name, place, suspect) {
                index.remove(name);
                return Err(Unread::Damaged);
            }
        }
    }

    /// Tells the next start what a read has found, by replacing the record's header. Returns the locked index, or
    /// `None` if the chunk was moved or dropped during the read.
    fn put_header(&self, name: &Digest, place: Place, header: Header) -> Option<RwLockWriteGuard<'_, Index>> {
        let index = self.index_mut();
        let (file, _) = index.locate(name).filter(|(_, now)| *now == place)?;
        // If this write is lost, a later read finds the damage again.
        let _ = file.write(place.at.into(), &header.encode());
        Some(index)
    }

    /// Fills `out` with the chunk's bytes, starting at offset `from`.
    pub fn read(&self, name: &Digest, from: u32, out: &mut [u8]) -> Result<(), Unread> {
        let from = from as usize;
        if self.read_blocks(name, from, out).is_some() {
            return Ok(());
        }
        let bytes = self.whole(name)?;
        self.note_blocks(name, &bytes);
        out.copy_from_slice(bytes.get(from..from + out.len()).ok_or(Unread::Missing)?);
        Ok(())
    }

    /// Keeps the checksums of a stored chunk's blocks. `bytes` must be known to match the name.
    pub(super) fn note_blocks(&self, name: &Digest, bytes: &[u8]) {
        if bytes.len() > BLOCK_BYTES {
            let sums = block_sums(bytes).collect();
            let mut index = self.index_mut();
            if index.chunks.contains_key(name) {
                index.block_sums.insert(*name, sums);
            }
        }
    }

    /// Reads only the blocks of a chunk that `out` needs. Returns `None` if they can't be verified.
    fn read_blocks(&self, name: &Digest, mut from: usize, mut out: &mut [u8]) -> Option<()> {
        let (sums, (file, place)) = {
            let index = self.index();
            (index.block_sums.get(name)?.clone(), index.locate(name)?)
        };
        let size = place.bytes as usize;
        if from + out.len() > size {
            return None;
        }
        let read = |start: usize, blocks: &mut [u8]| {
            file.read(place.start() + start as u64, blocks).ok()?;
            block_sums(blocks)
                .zip(&sums[start / BLOCK_BYTES..])
                .all(|(found, sum)| found == *sum)
                .then_some(())
        };

        // Whole blocks are read into their place, and the two at the ends through a copy.
        while !out.is_empty() {
            let skipped = from % BLOCK_BYTES;
            let mut length = out.len() - out.len() % BLOCK_BYTES;
            if skipped == 0 && length > 0 {
                read(from, &mut out[..length])?;
            } else {
                let mut block = vec![0; BLOCK_BYTES.min(size - (from - skipped))];
                read(from - skipped, &mut block)?;
                length = out.len().min(block.len() - skipped);
                out[..length].copy_from_slice(&block[skipped..][..length]);
            }
            from += length;
            out = &mut out[length..];
        }
        Some(())
    }
}

impl Contents for Reader {
    fn list(&self, each: &mut dyn FnMut(Digest, u32)) -> Result<(), disk::Error> {
        self.index().chunks.iter().for_each(|(name, place)| each(*name, place.bytes));
        Ok(())
    }
}
