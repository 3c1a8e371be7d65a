//! mimalloc's range of addresses under `ulimit -d`.
//!
//! That limit counts all writable addresses, also free ones, and neither allocator gives those up between live blocks.
//! So this range is writable only where mimalloc has pages. Source: `mi_manage_memory` in mimalloc's `mimalloc.h`.

use std::ffi::{c_int, c_void};
use std::ptr::null_mut;

/// The largest range that mimalloc manages as one.
const BYTES_MAX: u64 = 16 << 30;
const BYTES_MIN: u64 = 256 << 20;

type Commit = unsafe extern "C" fn(bool, *mut c_void, usize, *mut bool, *mut c_void) -> bool;

unsafe extern "C" {
    fn mi_manage_memory(
        start: *mut c_void,
        size: usize,
        is_committed: bool,
        is_pinned: bool,
        is_zero: bool,
        numa_node: c_int,
        is_exclusive: bool,
        commit: Commit,
        argument: *mut c_void,
        arena: *mut *mut c_void,
    ) -> bool;
}

/// Makes a part of the range writable, or gives it back. Returns whether that has worked.
///
/// # Safety
/// The part must lie in the range. One that is given back must hold no block.
unsafe extern "C" fn commit(
    is_wanted: bool,
    start: *mut c_void,
    size: usize,
    _: *mut bool,
    _: *mut c_void,
) -> bool {
    // SAFETY: the caller promises that no other memory is affected.
    unsafe {
        if !is_wanted {
            libc::madvise(start, size, libc::MADV_DONTNEED);
        }
        let access = if is_wanted { libc::PROT_READ | libc::PROT_WRITE } else { libc::PROT_NONE };
        libc::mprotect(start, size, access) == 0
    }
}

/// Gives mimalloc a range for this limit. Returns false if there is none.
pub(super) fn reserve(limit: u64) -> bool {
    let size = limit.saturating_mul(2).clamp(BYTES_MIN, BYTES_MAX) as usize;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;

    // SAFETY: the range is new, and is never unmapped. mimalloc calls `commit` only for parts of it that it owns.
    unsafe {
        let start = libc::mmap(null_mut(), size, libc::PROT_NONE, flags, -1, 0);
        start != libc::MAP_FAILED
            && mi_manage_memory(start, size, false, false, true, -1, false, commit, null_mut(), null_mut())
    }
}
