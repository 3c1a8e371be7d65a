//! The global allocator: mimalloc for small blocks, and the C library for large ones.
//!
//! mimalloc returns memory only on the thread that allocated it, and sled's threads never ask for that. The C library
//! returns the free memory of all threads at once, and its slowness does not matter for large blocks.
//!
//! mimalloc aligns every block to 16 bytes, or to the block's size if that is smaller. The `mimalloc` crate
//! still requests an explicit alignment for every block. If the size is not a power of two, mimalloc then
//! cuts the block out of a larger one, and uses its slow path to free every block of that page. This module
//! requests an alignment only if the default is not enough.
#![allow(unsafe_code)]

use libmimalloc_sys as mi;
use std::alloc::{GlobalAlloc, Layout, System};

/// The global allocator: a thin wrapper around the two. See the module's documentation.
pub struct Allocator;

/// mimalloc's default alignment in bytes (`MI_MAX_ALIGN_SIZE` in its `types.h`). Smaller blocks may have a
/// smaller alignment.
const ALIGNED: usize = 16;

/// Blocks of at least this size come from the C library.
const LARGE: usize = 4 << 10;

fn plain(size: usize, align: usize) -> bool {
    align <= ALIGNED && align <= size
}

// SAFETY: each function passes its arguments to mimalloc's function with the same meaning. That keeps the contract of
// `GlobalAlloc`: a block of the requested size and alignment (see `plain`), or null if there is no memory. mimalloc can
// free and move a block without knowing how it was allocated. A block's size says which allocator owns it.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        if size >= LARGE {
            // SAFETY: the caller keeps the same contract.
            return unsafe { System.alloc(layout) };
        }
        // SAFETY: these functions take only integers, no pointers.
        unsafe { if plain(size, align) { mi::mi_malloc(size) } else { mi::mi_malloc_aligned(size, align) } }
            .cast()
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        if size >= LARGE {
            // SAFETY: the caller keeps the same contract.
            return unsafe { System.alloc_zeroed(layout) };
        }
        // SAFETY: these functions take only integers, no pointers.
        unsafe { if plain(size, align) { mi::mi_zalloc(size) } else { mi::mi_zalloc_aligned(size, align) } }
            .cast()
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller got the block from this allocator and does not use it any more.
        unsafe {
            if layout.size() >= LARGE { System.dealloc(block, layout) } else { mi::mi_free(block.cast()) }
        }
    }

    // SAFETY: a block that crosses `LARGE` moves to the other allocator, so its size still says who owns it.
    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let align = layout.align();
        if layout.size() >= LARGE && size >= LARGE {
            // SAFETY: the C library owns the block, and the caller keeps the same contract.
            return unsafe { System.realloc(block, layout, size) };
        }
        if layout.size() >= LARGE || size >= LARGE {
            // SAFETY: the caller promises that the new layout is valid. The copy fits into both blocks.
            return unsafe {
                let moved = self.alloc(Layout::from_size_align_unchecked(size, align));
                if !moved.is_null() {
                    moved.copy_from_nonoverlapping(block, size.min(layout.size()));
                    self.dealloc(block, layout);
                }
                moved
            };
        }
        // SAFETY: the caller got the block from this allocator. If null is returned, the old block is still valid.
        unsafe {
            if plain(size, align) {
                mi::mi_realloc(block.cast(), size)
            } else {
                mi::mi_realloc_aligned(block.cast(), size, align)
            }
        }
        .cast()
    }
}

unsafe extern "C" {
    /// Declared in mimalloc's `mimalloc.h`. It takes no pointer, and may be called on any thread.
    safe fn mi_collect(force: bool);
}

/// Lets the process's memory follow its data. Call it first.
pub fn configure() {
    // A huge page stays resident for one small block, so an empty node would take five times its memory.
    // SAFETY: the call takes only integers. If it fails, the node only needs more memory.
    unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, 1_usize, 0_usize, 0_usize, 0_usize) };
    // The mount's 16 MiB buffer is mapped, so only its used pages count. `malloc_trim` does not shorten a thread's heap,
    // so `free` must do that, but not for the buffer of a single chunk.
    #[cfg(target_env = "gnu")]
    // SAFETY: the calls take only integers.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, 8 << 20);
        libc::mallopt(libc::M_TRIM_THRESHOLD, 3 << 19);
    }
}

/// Returns free memory to the system: the large blocks of all threads, and the small blocks of the calling thread.
/// It locks the heaps of other threads, so a thread with a low priority must call [`release_own`] instead.
pub fn release() {
    release_own();
    #[cfg(target_env = "gnu")]
    // SAFETY: the call takes only an integer.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Returns the calling thread's free small blocks to the system. An idle thread would keep those of its last burst.
pub fn release_own() {
    mi_collect(true);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_blocks_of_zeros_have_nothing_of_earlier_ones() {
        for size in [LARGE - 1, LARGE, 4 << 20, (16 << 20) + 4096] {
            let layout = Layout::from_size_align(size, 1).expect("a power of two");
            for _ in 0..3 {
                // SAFETY: the slice is the whole block, which is freed once and not used afterwards.
                unsafe {
                    let block = Allocator.alloc_zeroed(layout);
                    let bytes = std::slice::from_raw_parts_mut(block, size);
                    assert!(bytes.iter().all(|byte| *byte == 0), "{size}");
                    bytes.fill(0x5a);
                    Allocator.dealloc(block, layout);
                }
            }
        }
    }

    #[test]
    fn blocks_are_aligned_as_asked_for_and_keep_what_they_hold() {
        for align in [1, 2, 4, 8, 16, 32, 128, 4096] {
            for size in [1, 3, 8, 9, 15, 16, 17, 24, 40, 100, 1000, 5000, 70_000, 3 << 20] {
                let layout = Layout::from_size_align(size, align).expect("a power of two");
                // SAFETY: no size is 0; every write lies within the block, and each block is freed once.
                unsafe {
                    let mut block = Allocator.alloc(layout);
                    assert!(!block.is_null() && block.addr().is_multiple_of(align), "{size} {align}");
                    block.write_bytes(0x5a, size);
                    let zeros = Allocator.alloc_zeroed(layout);
                    assert!(zeros.addr().is_multiple_of(align) && zeros.add(size - 1).read() == 0);
                    Allocator.dealloc(zeros, layout);
                    for more in [size + 1, size * 3 / 2 + 7, size * 5] {
                        let before = Layout::from_size_align(size, align).expect("a power of two");
                        block = Allocator.realloc(block, before, more);
                        let grown = Layout::from_size_align(more, align).expect("a power of two");
                        assert!(block.addr().is_multiple_of(align), "{size} {more} {align}");
                        assert_eq!((block.read(), block.add(size - 1).read()), (0x5a, 0x5a));
                        block = Allocator.realloc(block, grown, size);
                    }
                    Allocator.dealloc(block, layout);
                }
            }
        }
    }
}
