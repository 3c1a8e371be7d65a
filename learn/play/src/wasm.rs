//! The functions of the WebAssembly module. Requests and answers pass through one buffer in its memory.
//!
//! Between two calls that memory is the whole state, so the page can copy it, and go back to the copy later.

// Exports and imports count as unsafe, because the compiler can't see their other side.
#![allow(unsafe_code)]

use crate::Playground;
use std::cell::RefCell;

thread_local! {
    static PLAYGROUND: RefCell<Playground> = RefCell::default();
    static BUFFER: RefCell<Vec<u8>> = RefCell::default();
}

#[link(wasm_import_module = "page")]
unsafe extern "C" {
    safe fn is_late() -> u32;
}

/// Raft draws its election time-out from a range with one value, and nothing else asks.
#[cfg(target_family = "wasm")]
fn no_entropy(bytes: &mut [u8]) -> Result<(), getrandom::Error> {
    bytes.fill(1);
    Ok(())
}
#[cfg(target_family = "wasm")]
getrandom::register_custom_getrandom!(no_entropy);

fn leave(text: String) -> usize {
    let length = text.len();
    BUFFER.set(text.into_bytes());
    length
}

/// Gives the buffer this length, and returns its address.
#[unsafe(no_mangle)]
pub extern "C" fn buffer(length: usize) -> *mut u8 {
    BUFFER.with_borrow_mut(|buffer| {
        buffer.resize(length, 0);
        buffer.as_mut_ptr()
    })
}

/// Replaces the request in the buffer by its answer, and returns that one's length.
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> usize {
    let request = BUFFER.take();
    leave(PLAYGROUND.with_borrow_mut(|it| it.answer(&String::from_utf8_lossy(&request), &|| is_late() != 0)))
}

/// After a trap: puts the text of the panic into the buffer, and returns its length.
#[unsafe(no_mangle)]
pub extern "C" fn last_panic() -> usize {
    leave(plait_world::run::last_panic())
}
