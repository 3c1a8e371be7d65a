//! Interface to a node's files.
//!
//! While a node runs, writes ([`Persist`]) and reads ([`Read`]) are outputs, and each is answered by an
//! input. At startup the node reads whole files through [`Disk`]. The host implements this with real files.
//! The simulator uses simulated files that can lose unsynced writes.

use bytes::Bytes;
use std::fmt;

/// The files of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum File {
    /// The cluster, slot and incarnation that this directory belongs to.
    Identity,
    /// A segment of the write-ahead log, numbered from 1.
    Segment(u32),
}

impl fmt::Display for File {
    /// The file's name.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            File::Identity => f.write_str("identity"),
            File::Segment(n) => write!(f, "wal-{n:08}"),
        }
    }
}

impl File {
    /// Parses a file name; `None` if it is not the name of a node's file.
    pub fn parse(name: &str) -> Option<File> {
        match name {
            "identity" => Some(File::Identity),
            _ => name.strip_prefix("wal-")?.parse().ok().map(File::Segment),
        }
    }
}

/// One change to the files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Creates a zero-filled file of length `bytes`. An existing file of that name is replaced.
    Create { file: File, bytes: u64 },
    /// Overwrites a range of an existing file.
    Write { file: File, at: u64, bytes: Bytes },
    /// Removes a file; does nothing if the file does not exist.
    Remove { file: File },
    /// Moves a file into the directory `aside-<stamp>`, keeping the file's name. Nodes never read that directory.
    Aside { file: File },
}

/// A group of changes that are made in order and become durable together. When the host reports `token`, all
/// changes are on disk. A crash before that report may lose any part of the changes, regardless of their
/// order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Persist {
    /// Tokens count up from 1 and are reported in order.
    pub token: u64,
    pub ops: Vec<Op>,
}

/// A request to read a range of a file while the node runs. The read sees every `Persist` that was already
/// reported as durable when the read was issued. It never sees a `Persist` that is issued later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Read {
    /// Identifies this read. The answer carries the same token.
    pub token: u64,
    pub file: File,
    pub at: u64,
    pub bytes: u64,
}

/// Why a file could not be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}: {why}")]
pub struct Error {
    pub file: String,
    pub why: String,
}

/// Reads a node's files at its start.
pub trait Disk {
    /// All of this node's files, in order.
    fn list(&self) -> Result<Vec<File>, Error>;
    /// The whole content of a file.
    fn read(&self, file: File) -> Result<Vec<u8>, Error>;
}
