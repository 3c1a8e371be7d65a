//! Traits for the machine's storage: log files, checkpoints, and file contents. Tests use models of them.
//!
//! Each implementation queues its work and reports completion, so the machine's thread never waits for a
//! disk.
//! Durability never depends on `Drop`.

pub mod checkpoints;
pub mod contents;
mod direct;
pub mod fault;
pub mod file;
mod path_watch;
mod power;
pub mod space;

use plait_base::{Bytes, Digest, contents as base, disk, kv};
use std::sync::Arc;
use tokio::sync::mpsc;

/// A disk's report about its work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Done {
    /// This `Persist` and all earlier ones are durable.
    Persisted {
        token: u64,
    },
    /// This `Persist` has failed. Any part of it may be on disk.
    DiskFailed {
        token: u64,
        why: String,
    },
    /// The data directory was deleted or replaced while the node ran. Nothing that the node writes will be kept.
    DirectoryGone {
        why: String,
    },
    /// The bytes that were read from a file, or why they could not be read.
    Read {
        token: u64,
        found: Result<Bytes, String>,
    },
    Checkpoint(kv::Answer),
    Contents(base::Answer),
    Space(plait_replica::Space),
}

/// Sends a disk's reports to the node. The channel is unbounded, but holds at most one report for each piece
/// of queued work. That work is limited: log writes to `disk_queue_bytes_max`, checkpoints to one step at a
/// time, and measurements to ten a second.
#[derive(Debug, Clone)]
pub struct Report {
    sender: mpsc::UnboundedSender<Done>,
    /// All storage that reports to one node is on one disk, and has the same faults.
    injected: fault::Injected,
    /// Checkpoints and packs leave so much of that disk free.
    floor_bytes: u64,
}

impl Report {
    pub fn new() -> (Report, mpsc::UnboundedReceiver<Done>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (Report { sender, injected: fault::Injected::default(), floor_bytes: 0 }, receiver)
    }

    /// See [`space::SharedDisk::floor_bytes`].
    pub fn with_floor(self, floor_bytes: u64) -> Report {
        Report { floor_bytes, ..self }
    }

    /// Sends a report. It is dropped if the node has ended.
    pub fn done(&self, done: Done) {
        let _ = self.sender.send(done);
    }
}

/// Counters of the log's disk since it was opened.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Figures {
    /// Number of calls of fdatasync and fsync.
    pub syncs: u64,
    /// Number of batches written. The `Persist`s in a batch become durable together.
    pub groups: u64,
    pub persists: u64,
    pub bytes: u64,
    /// Total time spent on groups of `Persist`s, each from its first write to the end of its last sync.
    pub busy_us: u64,
    /// Bytes that were submitted and are not durable yet.
    pub queued_bytes: u64,
}

/// The files of the write-ahead log.
pub trait Files: Send {
    /// Returns the files as found at startup. Read them before the first `submit`.
    fn stored(&self) -> &dyn disk::Disk;
    /// Queues a write. It is reported as `Persisted` or `DiskFailed`, in order.
    fn submit(&mut self, persist: disk::Persist);
    /// Queues a read. The read runs before any later submission, and its result is reported as `Read`.
    fn read_range(&mut self, read: disk::Read);
    fn figures(&self) -> Figures;
    /// Simulates a power cut: unsynced changes are lost, in whole or in part, and the process ends. Returns an
    /// error instead if this disk can't simulate power cuts.
    fn power_off(&mut self) -> Result<(), String>;
    /// Sets the faults of the disk, also for the checkpoints and the contents. Returns true if they have changed. A
    /// model of a disk has faults of its own, and ignores these.
    fn inject(&mut self, _rule: fault::Rule) -> bool {
        false
    }
    /// Waits until all submitted work is done, and closes the disk.
    fn close(&mut self);
}

/// Storage for the two generations of checkpoints.
pub trait Checkpoints: Send {
    /// Returns the checkpoints as found at startup. Read them before the first `submit`.
    fn stored(&self) -> &dyn kv::Kv;
    fn submit(&mut self, op: kv::Op);
    /// Closes the storage. A generation that is not finished is invalid.
    fn close(&mut self);
}

/// Storage for the contents of files.
pub trait Contents: Send {
    /// Returns the chunks as found at startup. Read them before the first `submit`.
    fn stored(&self) -> &dyn base::Contents;
    fn submit(&mut self, op: base::Op);
    fn reader(&self) -> Arc<dyn ReadContents>;
    /// Simulates a power cut: drops unsynced data and stops. Does nothing if this storage can't simulate power
    /// cuts; see [`Files::power_off`].
    fn power_off(&mut self);
    /// Waits until all submitted work is done, and closes the storage.
    fn close(&mut self);
}

/// Read access to file contents, usable from any thread.
pub trait ReadContents: Send + Sync {
    /// Fills `out` with the chunk's bytes, starting at offset `from`. Returns false if the chunk is missing or
    /// damaged.
    fn read(&self, name: &Digest, from: u32, out: &mut [u8]) -> bool;
    /// Returns a small chunk whole, if that needs no wait for the disk.
    fn small_in_memory(&self, _name: &Digest) -> Option<plait_base::Bytes> {
        None
    }
    /// Reads every chunk and verifies its hash. Damaged chunks are reported to the node, which fetches them
    /// again.
    /// Returns the number of chunks read and the number of damaged chunks.
    fn scrub(&self) -> (u64, u64);
    /// The space that is left on the disk of the contents; `None` if that is unknown.
    fn free_bytes(&self) -> Option<u64> {
        None
    }
}
