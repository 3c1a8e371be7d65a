//! Interface to the storage of files' contents: immutable chunks, named by their hash.
//!
//! Like the disk interface, it is asynchronous: a node outputs [`Op`]s, and for most of them it later
//! receives an answer as an input. The host stores chunks in large files. The simulator keeps them in memory
//! and can lose unsynced chunks.

use crate::disk;
use crate::hash::Digest;
use bytes::Bytes;

/// The name of a chunk with these bytes: their BLAKE3 hash.
pub fn name_of(bytes: &[u8]) -> Digest {
    Digest(*blake3::hash(bytes).as_bytes())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Stores chunks; existing chunks stay unchanged. The chunks are readable immediately. The answer `Kept`
    /// follows when all chunks are durable. `hurry` is true if a caller is waiting for that answer; otherwise
    /// many operations may share one sync.
    Keep { token: u64, chunks: Vec<(Digest, Bytes)>, hurry: bool },
    /// Reads a chunk and checks that its hash equals `name`. Answered with `Found`.
    Find { token: u64, name: Digest },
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
    /// The chunks of a `Keep` could not be stored, for example because the disk is full.
    Failed {
        token: u64,
        why: String,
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
