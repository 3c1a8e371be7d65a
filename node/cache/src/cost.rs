//! What keys and values cost in memory, for `maxmemory`, `used_memory` and `MEMORY USAGE`.
//!
//! The costs follow the layout of the types and the block sizes of the allocator. A table is between half full and
//! full, so each element is charged its average share. All costs are in bytes.
//! Invariant: a cost depends only on contents, so that it is the same on every node and after an undo.

use crate::value::{ByteString, Key};

/// A key without its name and value: its slot, with a hash, and its share of the hash table.
pub const KEY_BYTES: usize = 8 + SLOT_BYTES + 8;
/// The size of a key and its entry with pointers of 64 bits. WebAssembly has shorter ones, and must count the same.
const SLOT_BYTES: usize = 96;
#[cfg(target_pointer_width = "64")]
const _: [(); SLOT_BYTES] = [(); size_of::<Key>() + size_of::<crate::keyspace::Entry>()];
/// A key's share of the tree of expiry times, without the copy of its name.
pub const EXPIRY_BYTES: usize = 48;

/// Collections without their elements.
pub const LIST_BYTES: usize = 48;
pub const TABLE_BYTES: usize = 160;
pub const SORTED_BYTES: usize = 320;
pub const STREAM_BYTES: usize = 1024;

/// The compiled or parsed form of a setting: a fixed part, and so many times its text.
const PARSED_BYTES: usize = 768;
const PARSED_COPIES: usize = 4;

/// The allocator's block for this number of bytes. It has four sizes for each power of two, up to whole pages.
fn block(bytes: usize) -> usize {
    match bytes {
        0..=8 => bytes.next_multiple_of(8),
        _ => bytes.next_multiple_of((bytes.next_power_of_two() / 8).clamp(16, 4096)),
    }
}

/// A key without its value. `expires`: its time of expiry; 0: none.
pub fn key(name: &[u8], expires: u64) -> usize {
    let outside = if name.len() > Key::inline_size() { block(name.len()) } else { 0 };
    KEY_BYTES + outside + if expires == 0 { 0 } else { EXPIRY_BYTES + block(name.len()) }
}

pub fn string(bytes: &ByteString) -> usize {
    if bytes.len() > ByteString::inline_size() { block(bytes.len()) } else { 0 }
}

/// An item of a list.
pub fn item(item: &[u8]) -> usize {
    24 + block(item.len())
}

/// A field of a hash.
pub fn field(name: &[u8], value: &[u8]) -> usize {
    72 + block(name.len()) + block(value.len())
}

/// A member of a set.
pub fn member(member: &[u8]) -> usize {
    48 + block(member.len())
}

/// A member of a sorted set. Its block begins with two counts of references.
pub fn scored(member: &[u8]) -> usize {
    96 + block(16 + member.len())
}

/// A script, a library of functions, a user or a parameter. Libraries stay compiled, and users parsed.
pub fn setting(name: &[u8], value: &[u8]) -> usize {
    let is_parsed =
        [crate::server::functions::PREFIX, crate::users::PREFIX].iter().any(|it| name.starts_with(it));
    let parsed = if is_parsed { PARSED_COPIES * value.len() } else { 0 };
    KEY_BYTES + PARSED_BYTES + name.len() + value.len() + parsed
}

/// Returns whether a collection has lost so many elements that it must shrink, to stay near its cost.
pub fn is_sparse(len: usize, capacity: usize) -> bool {
    capacity > 3 * len + 8
}
