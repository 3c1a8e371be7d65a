//! The program `plait-chaos`. `plait chaos` starts it.
//!
//! A large history may need more memory than the program can get. It then ends with a message and exit code 5, where
//! Rust would abort.
#![allow(unsafe_code)]

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

const TEXT: &str = "plait-chaos: there is not enough memory
  why:  the system has refused more; a history needs about ten times the size of its file
  next: raise the limit that `ulimit -v` shows, or check a part of the history
";
const JSON: &str = r#"{"schema":"plait.error/1","code":5,"what":"there is not enough memory","why":"the system has refused more","next":["raise the limit that `ulimit -v` shows, or judge a part of the history"]}
"#;

static WANTS_JSON: AtomicBool = AtomicBool::new(false);

struct Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Returns a block, or ends the program if there is none. Nothing here allocates.
fn granted(block: *mut u8) -> *mut u8 {
    if block.is_null() {
        if WANTS_JSON.load(Relaxed) {
            let _ = std::io::stdout().write_all(JSON.as_bytes());
        }
        let _ = std::io::stderr().write_all(TEXT.as_bytes());
        std::process::exit(5);
    }
    block
}

// SAFETY: each function passes its arguments on to mimalloc, and returns mimalloc's block or does not return.
unsafe impl GlobalAlloc for Allocator {
    // SAFETY: the caller keeps the contract of `alloc`.
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        granted(unsafe { MiMalloc.alloc(layout) })
    }

    // SAFETY: the caller keeps the contract of `alloc_zeroed`.
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        granted(unsafe { MiMalloc.alloc_zeroed(layout) })
    }

    // SAFETY: the block is from this allocator, and so from mimalloc.
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        granted(unsafe { MiMalloc.realloc(block, layout, size) })
    }

    // SAFETY: the block is from this allocator, and so from mimalloc.
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { MiMalloc.dealloc(block, layout) }
    }
}

fn main() -> std::process::ExitCode {
    WANTS_JSON.store(std::env::args_os().any(|word| word == "--json"), Relaxed);
    // Standard output allocates its buffer at its first use.
    let _ = std::io::stdout().flush();
    plait_chaos::main()
}
