//! The global allocator: mimalloc, called through its fastest path.
//!
//! mimalloc aligns every block to 16 bytes, or to the block's size if that is smaller. The `mimalloc` crate
//! still requests an explicit alignment for every block. If the size is not a power of two, mimalloc then
//! cuts the block out of a larger one, and uses its slow path to free every block of that page. This module
//! requests an alignment only if the default is not enough.
#![allow(unsafe_code)]

use libmimalloc_sys as mi;
use std::alloc::{GlobalAlloc, Layout};

/// The global allocator: a thin wrapper around mimalloc. See the module's documentation.
pub struct Allocator;

/// mimalloc's default alignment in bytes (`MI_MAX_ALIGN_SIZE` in its `types.h`). Smaller blocks may have a
/// smaller alignment.
const ALIGNED: usize = 16;

/// Blocks of at least this size are zeroed by the kernel, page by page on first use. mimalloc would zero the
/// whole block at once. That is wasteful for the mount's 16 MiB buffer, because most requests use only one
/// page.
const LARGE: usize = 4 << 20;

/// A multiple of the page size on every machine.
const PAGES: usize = 64 << 10;

fn plain(size: usize, align: usize) -> bool {
    align <= ALIGNED && align <= size
}

// SAFETY: each function passes its arguments to mimalloc's function with the same meaning. That keeps the contract of
// `GlobalAlloc`: a block of the requested size and alignment (see `plain`), or null if there is no memory. mimalloc can
// free and move a block without knowing how it was allocated.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        // SAFETY: these functions take only integers, no pointers.
        unsafe { if plain(size, align) { mi::mi_malloc(size) } else { mi::mi_malloc_aligned(size, align) } }
            .cast()
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        if size >= LARGE {
            // SAFETY: the caller keeps the contract of `alloc`, and the block is new.
            return unsafe {
                let block = self.alloc(layout);
                if !block.is_null() {
                    clear(block, size);
                }
                block
            };
        }
        // SAFETY: these functions take only integers, no pointers.
        unsafe { if plain(size, align) { mi::mi_zalloc(size) } else { mi::mi_zalloc_aligned(size, align) } }
            .cast()
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: the caller got the block from this allocator and does not use it any more.
        unsafe { mi::mi_free(block.cast()) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let align = layout.align();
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

/// Returns the calling thread's free memory to the system. mimalloc does that by itself only while a thread allocates,
/// so an idle thread would keep the memory of its last burst.
pub fn release() {
    mi_collect(true);
}

/// Zeroes a block without making its pages resident in memory.
///
/// # Safety
/// The caller must own the block, and the block must be `size` bytes long.
unsafe fn clear(block: *mut u8, size: usize) {
    let head = block.addr().next_multiple_of(PAGES) - block.addr();
    let pages = (size - head) / PAGES * PAGES;
    // SAFETY: `head + pages <= size`. mimalloc's memory is private and anonymous, so its pages are zeros after `DONTNEED`.
    unsafe {
        if libc::madvise(block.add(head).cast(), pages, libc::MADV_DONTNEED) != 0 {
            block.add(head).write_bytes(0, pages);
        }
        block.write_bytes(0, head);
        block.add(head + pages).write_bytes(0, size - head - pages);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_blocks_of_zeros_have_nothing_of_earlier_ones() {
        for size in [LARGE, LARGE + 1, (16 << 20) + 4096] {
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
                        assert!(block.addr().is_multiple_of(align), "{size} {more} {align}");
                        assert_eq!((block.read(), block.add(size - 1).read()), (0x5a, 0x5a));
                    }
                    Allocator.dealloc(block, layout);
                }
            }
        }
    }
}
