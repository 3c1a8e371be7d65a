//! The global allocator: mimalloc for the small blocks of the working thread, and the C library for all others.
//!
//! mimalloc returns memory only on the thread that allocated it, and sled's threads never ask for that. The C library
//! returns the free memory of all threads at once, and its slowness matters only for the working thread's small blocks.
//!
//! mimalloc aligns every block to 16 bytes, or to the block's size if that is smaller. The `mimalloc` crate
//! still requests an explicit alignment for every block. If the size is not a power of two, mimalloc then
//! cuts the block out of a larger one, and uses its slow path to free every block of that page. This module
//! requests an alignment only if the default is not enough.
#![allow(unsafe_code)]

use std::sync::atomic::{AtomicIsize, AtomicUsize, Ordering::Relaxed};
mod arena;

use libmimalloc_sys as mi;
use plait_system::memory;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ffi::{c_int, c_void};

/// The global allocator: a thin wrapper around the two. See the module's documentation.
pub struct Allocator;

/// mimalloc's default alignment in bytes (`MI_MAX_ALIGN_SIZE` in its `types.h`). Smaller blocks may have a
/// smaller alignment.
const ALIGNED: usize = 16;

/// Blocks of at least this size come from the C library. The store's pages must be smaller: [`release`] would visit the gaps
/// between all of them, while the node waits.
const LARGE: usize = (8 << 10) + 1;

/// Blocks of at least this size get huge pages. Page faults take most of the time of copying into such a block.
const HUGE: usize = 32 << 20;
const PAGE: usize = 4 << 10;
/// Size of the address range that mimalloc gets at the start: its own default.
const ARENA: usize = 1 << 30;

/// Under `ulimit`, this is the bound instead, and the C library maps all blocks above it. So each gives its space back.
const LARGE_UNDER_LIMIT: usize = 80 << 10;
/// The working thread adds its blocks to [`ALLOCATED`] once they amount to this size.
const UNTOLD_MAX: isize = 64 << 10;

/// The bytes of all blocks.
static ALLOCATED: AtomicIsize = AtomicIsize::new(0);
/// What [`SMALL_BELOW`] is on the working thread.
static WORKING_BELOW: AtomicUsize = AtomicUsize::new(LARGE);

thread_local! {
    /// This thread's blocks below this size come from mimalloc. It is 0 except on the working thread.
    static SMALL_BELOW: Cell<usize> = const { Cell::new(0) };
    static UNTOLD: Cell<isize> = const { Cell::new(0) };
}

/// The bytes that the process has allocated and not freed, with each block's overhead.
pub fn allocated() -> u64 {
    ALLOCATED.load(Relaxed).max(0) as u64
}

/// The size of a block with its header and its rounding.
#[inline]
fn weight(size: usize) -> isize {
    (size + 8).next_multiple_of(ALIGNED) as isize
}

/// Counts a change of the allocated bytes. Small blocks are many, so the working thread adds them up first.
#[inline]
fn count(bytes: isize) {
    let untold = UNTOLD.get() + bytes;
    if untold.abs() < UNTOLD_MAX && SMALL_BELOW.get() > 0 {
        UNTOLD.set(untold);
    } else {
        UNTOLD.set(0);
        ALLOCATED.fetch_add(untold, Relaxed);
    }
}

// Declared in mimalloc's `mimalloc.h`. They read through no pointer, and may be called on any thread.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    safe fn mi_is_in_heap_region(block: *const c_void) -> bool;
    safe fn mi_reserve_os_memory(size: usize, commit: bool, allow_large: bool) -> c_int;
}

fn plain(size: usize, align: usize) -> bool {
    align <= ALIGNED && align <= size
}

/// True if a new block comes from mimalloc.
#[inline]
fn is_for_mimalloc(size: usize, align: usize) -> bool {
    size < SMALL_BELOW.get() && align < PAGE
}

/// True if a block came from mimalloc.
#[inline]
fn is_from_mimalloc(block: *mut u8, layout: Layout) -> bool {
    layout.size() < LARGE_UNDER_LIMIT && mi_is_in_heap_region(block.cast())
}

/// Returns the block. If there is none, ends the process with a code that names the cause; Rust itself would abort.
#[inline]
fn granted(block: *mut u8) -> *mut u8 {
    const WHY: &str = "plait-node: out of memory\n";
    if block.is_null() {
        // SAFETY: the pointer and the length are those of a constant. Neither call allocates.
        unsafe {
            libc::write(libc::STDERR_FILENO, WHY.as_ptr().cast(), WHY.len());
            libc::_exit(crate::exit::OUT_OF_MEMORY);
        }
    }
    block
}

/// Asks for huge pages if the C library's block is large enough, and returns the block.
#[inline]
fn advised(block: *mut u8, size: usize) -> *mut u8 {
    let block = granted(block);
    if size >= HUGE {
        memory::advise_huge_pages(block, size);
    }
    block
}

// SAFETY: each function passes its arguments to a function with the same meaning. That keeps the contract of
// `GlobalAlloc`: a block of the requested size and alignment (see `plain`), or the end of the process. mimalloc can
// free and move a block without knowing how it was allocated. Its blocks are below `LARGE_UNDER_LIMIT`, and it knows their addresses.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        count(weight(size));
        if !is_for_mimalloc(size, align) {
            // SAFETY: the caller keeps the same contract.
            return advised(unsafe { System.alloc(layout) }, size);
        }
        // SAFETY: these functions take only integers, no pointers.
        let block = unsafe {
            if plain(size, align) { mi::mi_malloc(size) } else { mi::mi_malloc_aligned(size, align) }
        };
        granted(block.cast())
    }

    // SAFETY: as for `alloc`.
    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        count(weight(size));
        if !is_for_mimalloc(size, align) {
            // SAFETY: the caller keeps the same contract.
            return advised(unsafe { System.alloc_zeroed(layout) }, size);
        }
        // SAFETY: these functions take only integers, no pointers.
        let block = unsafe {
            if plain(size, align) { mi::mi_zalloc(size) } else { mi::mi_zalloc_aligned(size, align) }
        };
        granted(block.cast())
    }

    // SAFETY: a block goes back to the allocator that has made it.
    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(-weight(layout.size()));
        // SAFETY: the caller got the block from this allocator and does not use it any more.
        unsafe {
            if is_from_mimalloc(block, layout) {
                mi::mi_free(block.cast())
            } else {
                System.dealloc(block, layout)
            }
        }
    }

    // SAFETY: a block that changes its allocator is copied, so each allocator only ever gets its own blocks.
    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let align = layout.align();
        match (is_from_mimalloc(block, layout), is_for_mimalloc(size, align)) {
            // SAFETY: the C library owns the block, and the caller keeps the same contract.
            (false, false) => unsafe {
                count(weight(size) - weight(layout.size()));
                advised(System.realloc(block, layout, size), size)
            },
            // SAFETY: mimalloc owns the block.
            (true, true) if plain(size, align) => unsafe {
                count(weight(size) - weight(layout.size()));
                granted(mi::mi_realloc(block.cast(), size).cast())
            },
            // SAFETY: the caller promises that the new layout is valid. The copy fits into both blocks.
            _ => unsafe {
                let moved = self.alloc(Layout::from_size_align_unchecked(size, align));
                moved.copy_from_nonoverlapping(block, size.min(layout.size()));
                self.dealloc(block, layout);
                moved
            },
        }
    }
}

/// Lets the process's memory follow its data. Call it first.
pub fn configure() {
    // A huge page stays resident for one small block, so an empty node would take five times its memory.
    memory::avoid_huge_pages();
    match (memory::address_limit(), memory::data_limit()) {
        // mimalloc asks for huge pages in a range that it reserves by itself.
        (None, None) => _ = mi_reserve_os_memory(ARENA, true, false),
        (None, Some(bytes)) if arena::reserve(bytes) => WORKING_BELOW.store(LARGE_UNDER_LIMIT, Relaxed),
        // `ulimit -v` counts mimalloc's whole range as used, so the C library then serves alone.
        _ => WORKING_BELOW.store(0, Relaxed),
    }
    // The mount's 16 MiB buffer is mapped, so only its used pages count.
    memory::tune_heaps(if has_limit() { LARGE_UNDER_LIMIT } else { 8 << 20 }, has_limit());
}

/// Gives the calling thread its small blocks from mimalloc. The thread must call [`release`] now and then.
pub fn mark_working_thread() {
    SMALL_BELOW.set(WORKING_BELOW.load(Relaxed));
}

/// True under `ulimit -d` or `ulimit -v`.
pub(crate) fn has_limit() -> bool {
    memory::data_limit().or(memory::address_limit()).is_some()
}

/// Returns mimalloc's free pages to the system. Returns false, and does nothing, except on the working thread.
pub(crate) fn release_small() -> bool {
    let is_working_thread = SMALL_BELOW.get() > 0;
    if is_working_thread {
        mi_collect(true);
    }
    is_working_thread
}

/// Returns free memory to the system. It locks the heaps of other threads, so a thread with a low priority must not
/// call it.
pub fn release() {
    release_small();
    memory::trim_heaps();
    crate::gauge::forget();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_blocks_of_zeros_have_nothing_of_earlier_ones() {
        mark_working_thread();
        for size in [LARGE - 1, LARGE, 4 << 20, HUGE + 4096] {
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
        mark_working_thread();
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

    #[test]
    fn a_block_may_grow_and_be_freed_on_another_kind_of_thread() {
        let layout = |size| Layout::from_size_align(size, 8).expect("a power of two");
        let (mut address, mut size) = (0, 0);
        for (is_working, more) in
            [(false, 24), (true, 100), (true, 200), (false, 300), (false, HUGE), (true, 50)]
        {
            let step = move || {
                SMALL_BELOW.set(if is_working { LARGE } else { 0 });
                // SAFETY: one thread at a time has the block, whose first byte is written before it is read.
                unsafe {
                    let block = match address {
                        0 => Allocator.alloc(layout(more)),
                        _ => Allocator.realloc(
                            std::ptr::with_exposed_provenance_mut(address),
                            layout(size),
                            more,
                        ),
                    };
                    assert!(address == 0 || block.read() == 0x5a, "{size} {more}");
                    assert_eq!(is_from_mimalloc(block, layout(more)), is_working, "{more}");
                    block.write(0x5a);
                    block.expose_provenance()
                }
            };
            (address, size) = (std::thread::spawn(step).join().expect("the step passes"), more);
        }
        // SAFETY: the block is freed once.
        unsafe { Allocator.dealloc(std::ptr::with_exposed_provenance_mut(address), layout(size)) };
    }
}
