//! Interface to the storage of checkpoints, which keeps two generations of a set of (key, value) rows.
//!
//! It is asynchronous, like the disk: a node returns [`Op`]s as outputs, and each is answered by an input. A generation
//! is valid only after it was read back. Generation `g` replaces generation `g - 2`, so
//! the previous one stays valid while `g` is written.

use crate::codec::{self, Reader, Writer};
use crate::hash::{Digest, SetHash};
use bytes::Bytes;

/// The two parts of a generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Rows that are read in key order, each with its newest value.
    Sorted,
    /// Rows that are read as they were appended.
    Plain,
}

/// The size of the keys and values of an [`Op::Write`].
pub fn weight(rows: &[(Bytes, Option<Bytes>)]) -> u64 {
    rows.iter().map(|(key, value)| (key.len() + value.as_ref().map_or(0, Bytes::len)) as u64).sum()
}

/// One step of a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Begins a generation. With `over: Some(g)` it starts with the rows of generation `g`, which is `generation - 2`;
    /// with `None` it starts empty.
    Begin { generation: u64, over: Option<u64> },
    /// Drops what one part has from the older generation, and what was added to it. Like `Begin`, it is answered only if it fails.
    Clear { generation: u64, part: Part },
    /// Writes (`Some`) or removes (`None`) rows.
    Write { generation: u64, rows: Vec<(Bytes, Option<Bytes>)> },
    /// Appends a block of rows, encoded by [`block`], to the generation's plain (sequential) file.
    Append { generation: u64, block: Bytes },
    /// Finishes a generation: syncs it, reads it back, and only then writes the metadata `head`. The [`digest`] is that of
    /// all sorted rows, and of the blocks that this generation has appended. The answer is `Done` or `Failed`.
    Finish { generation: u64, head: Bytes, digest: Digest },
}

impl Op {
    pub fn generation(&self) -> u64 {
        let (Op::Begin { generation, .. }
        | Op::Clear { generation, .. }
        | Op::Write { generation, .. }
        | Op::Append { generation, .. }
        | Op::Finish { generation, .. }) = self;
        *generation
    }
}

/// Length and checksum of the blocks in a generation's plain file.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Plain {
    pub bytes: u64,
    pub crc: u32,
}

impl Plain {
    pub fn add(&mut self, block: &[u8]) {
        self.bytes += block.len() as u64;
        self.crc = crc32c::crc32c_append(self.crc, block);
    }
}

/// Encodes rows for a plain file.
pub fn block<'a>(rows: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Bytes {
    let rows = Vec::from_iter(rows);
    let mut w = Writer::with_capacity(rows.iter().map(|(key, value)| key.len() + value.len() + 8).sum());
    for (key, value) in rows {
        w.bytes(key).bytes(value);
    }
    w.finish()
}

/// Calls `each` for every row of a block.
pub fn rows_of(block: &[u8], each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), codec::Error> {
    let mut r = Reader::new(block);
    while r.left() > 0 {
        let key = r.bytes()?;
        each(key, r.bytes()?);
    }
    Ok(())
}

/// The digest of a generation.
pub fn digest(rows: &SetHash, plain: &Plain) -> Digest {
    Digest::of(&[&rows.digest().0, &plain.bytes.to_le_bytes(), &plain.crc.to_le_bytes()])
}

/// The answers to the steps of a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The `Write` or `Append` is done, and the node may send the next. Only one such operation is in flight at a
    /// time.
    Written { generation: u64 },
    /// The generation is durable and was read back.
    Done { generation: u64 },
    /// The generation could not be written or verified; the previous one remains valid.
    Failed { generation: u64, why: String },
}

/// Reads a node's checkpoints at its start.
pub trait Kv {
    /// Returns two lists: the valid generations with their metadata (`head`), newest first, and the generations
    /// that cannot be opened, each with the reason.
    #[allow(clippy::type_complexity)]
    fn generations(&self) -> (Vec<(u64, Bytes)>, Vec<(u64, String)>);
    /// Calls `each` for every row of a generation in key order, then for the rows of its plain file in the order
    /// of insertion. Stops with an error at an unreadable row.
    fn scan(&self, generation: u64, each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), crate::disk::Error>;
    /// The [`weight`] of all writes that a generation's sorted part holds. `None` if no generation can be written over it.
    fn weight(&self, _generation: u64) -> Option<u64> {
        None
    }
}
