//! Interface to the storage of files' contents: immutable chunks, named by their hash.
//!
//! Like the disk interface, it is asynchronous: a node outputs [`Op`]s, and for most of them it later
//! receives an answer as an input. The storage is `plait_files::packs`, on real files in the host and on
//! files in memory in the simulator.

use crate::disk;
use crate::hash::Digest;
use bytes::Bytes;

/// The name of a chunk with these bytes: their BLAKE3 hash.
pub fn name_of(bytes: &[u8]) -> Digest {
    Digest(*blake3::hash(bytes).as_bytes())
}

/// A range of a chunk, or of zeros.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Piece {
    pub bytes: u32,
    /// The chunk's name, and the offset in the chunk; `None` for zeros.
    pub from: Option<(Digest, u32)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Stores chunks; sound copies stay unchanged. The chunks are readable immediately. The answer `Kept`
    /// follows when all chunks are durable. `hurry` is true if a caller is waiting for that answer; otherwise
    /// many operations may share one sync.
    Keep { token: u64, chunks: Vec<(Digest, Bytes)>, hurry: bool },
    /// Reads a chunk and checks that its hash equals `name`. Answered with `Found`.
    Find { token: u64, name: Digest },
    /// Reads pieces and joins them into a new chunk, which is not stored. Answered with `Joined`.
    Join { token: u64, pieces: Vec<Piece> },
    /// Removes chunks. There is no answer.
    Drop { names: Vec<Digest> },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Kept {
        token: u64,
    },
    /// The chunk's bytes; `None` if the chunk is missing or was removed because of damage.
    Found {
        token: u64,
        name: Digest,
        bytes: Option<Bytes>,
    },
    /// The new chunk's name and bytes; `None` if a piece is missing or damaged.
    Joined {
        token: u64,
        chunk: Option<(Digest, Bytes)>,
    },
    /// The chunks of a `Keep` could not be stored. `full` is true if the disk has no space.
    Failed {
        token: u64,
        why: String,
        full: bool,
    },
    /// A chunk was damaged and has been removed. This message can arrive at any time, but always before the
    /// `Found` answer for the same chunk.
    Lost {
        name: Digest,
    },
}

/// Reads the storage at a node's start.
pub trait Contents {
    /// Calls `each` with every chunk's name and size in bytes.
    /// Chunks that were dropped shortly before the node last stopped may reappear. The node drops all chunks that
    /// no file refers to.
    fn list(&self, each: &mut dyn FnMut(Digest, u32)) -> Result<(), disk::Error>;
}
