//! A mount shows the files of a node to Linux.
//!
//! It translates the kernel's requests into queries and changes of `plait-files`, and translates the answers
//! back. Replication, and the decision whether this node may answer, are behind the trait [`Backend`].
//!
//! # What other nodes see, and when
//! The kernel caches a name or attributes only if the node allows it, and the node invalidates them before a
//! change is confirmed (`plait_files::KernelCache`). So an operation sees everything that another node has
//! confirmed. Writes are buffered (module `writes`); they are confirmed at `close`, `fsync`, or the next operation
//! on the file. Writes with `O_APPEND`, `O_SYNC` or `O_DIRECT` are confirmed one by one.
//!
//! Each `read` goes to the node, and bypasses the kernel's page cache. When a file grows, Linux sets the new size
//! before it drops the cached last page, so a concurrent reader of that page would see zeros.
//! The page cache is still used for memory mappings, for `sendfile`, and for all reads before Linux 6.6. The module `pages`
//! refreshes it. The nodes take turns at pages that a mapping can change (module `mappings`).
#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only mount points are made there"))]

mod apparmor;
#[cfg(target_os = "linux")]
mod convert;
#[cfg(target_os = "linux")]
mod descriptors;
#[cfg(all(test, target_os = "linux"))]
mod fake;
#[cfg(target_os = "linux")]
mod front;
#[cfg(target_os = "linux")]
mod invalidate;
#[cfg(target_os = "linux")]
mod locks;
#[cfg(target_os = "linux")]
mod mappings;
#[cfg_attr(not(target_os = "linux"), path = "absent.rs")]
mod mounted;
#[cfg(target_os = "linux")]
mod pages;
mod point;
#[cfg(target_os = "linux")]
mod serve;
mod system;
#[cfg(target_os = "linux")]
mod tasks;
#[cfg(target_os = "linux")]
mod writes;
#[cfg(target_os = "linux")]
mod zoo;

use plait_base::{Bytes, Mono};
use plait_files::{Answer, Errno, Part, Request};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

pub use apparmor::forbidden;
pub use mounted::{Mount, mount};
pub use point::{block, has_files, open, remove, vacate};
pub use system::{available, clear, is_writable};

/// Receives the answer to a request, on any thread. It must not block.
pub type Then<T> = Box<dyn FnOnce(Result<T, Errno>) + Send>;

/// Answers the requests of a mount.
///
/// All methods may be called on any thread, even from a `then` callback, and must return at once.
pub trait Backend: Send + Sync + 'static {
    /// Passes a request on. `then` is called exactly once.
    fn ask(&self, request: Request, then: Then<Answer>);

    /// Reads consecutive parts of a file. `then` receives their concatenated bytes; holes read as zeros.
    fn read(&self, parts: Vec<Part>, then: Then<Bytes>);

    /// The time on the node's monotonic clock.
    fn now(&self) -> Mono;

    /// Returns whether the mount may hold so many written bytes that it has not sent yet.
    fn may_gather(&self, _bytes: usize) -> bool {
        true
    }
}

/// How a tree is mounted.
#[derive(Debug, Clone)]
pub struct Options {
    /// The mount point, which is created if missing. Its own contents are hidden while the tree is mounted. If it has
    /// none, it is a regular file at all other times, so that it takes no writes.
    pub directory: PathBuf,
    /// How long the kernel may use names and attributes, even if they change. Default 0: no answer is stale.
    /// With one second, other nodes' changes become visible with the same delay as in GlusterFS.
    pub cache: Duration,
}

impl Options {
    pub fn new(directory: impl Into<PathBuf>) -> Options {
        Options { directory: directory.into(), cache: Duration::ZERO }
    }
}

/// Why a tree could not be mounted or unmounted.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This machine, or this user, can't mount anything through FUSE. The text says why, and what to do.
    #[error("{0}")]
    Unavailable(String),
    #[error("{directory} can't be mounted on: {why}")]
    Mount { directory: PathBuf, why: io::Error },
    #[error("{directory} can't be unmounted: {why}")]
    Unmount { directory: PathBuf, why: io::Error },
}
