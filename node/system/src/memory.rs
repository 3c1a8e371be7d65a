//! The memory of this process: its limits, its size, and the settings of the C library's allocator.

pub use crate::forms::memory::*;
use rustix::process::{Resource, getrlimit};

/// The limit of `ulimit -d`, in bytes.
pub fn data_limit() -> Option<u64> {
    getrlimit(Resource::Data).current
}

/// The limit of `ulimit -v`, in bytes.
pub fn address_limit() -> Option<u64> {
    getrlimit(Resource::As).current
}

/// What a process has in memory, in bytes.
#[derive(Debug, Default, Clone, Copy)]
pub struct Sizes {
    pub resident: u64,
    /// The resident pages that belong to no file.
    pub anonymous: u64,
    /// The address space that `ulimit -d` counts.
    pub writable: u64,
}
