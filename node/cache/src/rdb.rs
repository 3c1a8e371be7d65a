//! Values in the format of `DUMP`, `RESTORE` and the database files of Redis 7.0.
//!
//! This format moves keys between this cache and a real Redis server. Values are written in the plain
//! encodings, which every version can read. All encodings that a server writes can be read, including the
//! compact ones.
//! A dump consists of the type, the value, the format version and a checksum. It is untrusted input, so
//! reading it may return an error but never fails in any other way.

mod file;
mod packed;
mod read;
mod write;

use crate::value::Value;

/// Version of the format that Redis 7.0 writes. `RESTORE` refuses newer ones.
const VERSION: u16 = 10;

/// The first byte of a value, which gives its type and encoding.
mod kind {
    pub const STRING: u8 = 0;
    pub const LIST: u8 = 1;
    pub const SET: u8 = 2;
    /// A sorted set with its scores as text.
    pub const SORTED_TEXT: u8 = 3;
    pub const HASH: u8 = 4;
    pub const SORTED: u8 = 5;
    pub const HASH_ZIPMAP: u8 = 9;
    pub const LIST_ZIPLIST: u8 = 10;
    pub const SET_INTSET: u8 = 11;
    pub const SORTED_ZIPLIST: u8 = 12;
    pub const HASH_ZIPLIST: u8 = 13;
    pub const LIST_ZIPLISTS: u8 = 14;
    /// The old stream encoding. The last id is the only field of `Info` that it stores.
    pub const STREAM_OLD: u8 = 15;
    pub const HASH_LISTPACK: u8 = 16;
    pub const SORTED_LISTPACK: u8 = 17;
    pub const LIST_LISTPACKS: u8 = 18;
    pub const STREAM: u8 = 19;
    /// From here on, only the files of newer servers have them. Redis 7.2 and Valkey write these two.
    pub const SET_LISTPACK: u8 = 20;
    /// Each consumer also has the time of its last success.
    pub const STREAM_ACTIVE: u8 = 21;
    /// Hashes whose fields expire: of Valkey 9, and two of Redis 7.4.
    pub const HASH_EXPIRING_VALKEY: u8 = 22;
    pub const HASH_EXPIRING: u8 = 24;
    pub const HASH_EXPIRING_LISTPACK: u8 = 25;
    /// Redis 8.6: the stream also has the ids of idempotent producers.
    pub const STREAM_PRODUCERS: u8 = 26;
    /// Redis 8.8: each group also has the entries that XNACK has given back.
    pub const STREAM_RETURNED: u8 = 27;
    /// The code of a library of functions.
    pub const FUNCTIONS: u8 = 245;
}

/// Why a dump cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unreadable {
    /// The dump's version is too new, or the dump is damaged.
    Footer,
    Value,
    /// The value takes more memory than it may.
    Size,
}

/// Serializes a value in the format of `DUMP`.
pub(crate) fn dump(value: &Value) -> Vec<u8> {
    seal(write::value(value))
}

/// The source code of libraries, in the format of `FUNCTION DUMP`.
pub(crate) fn dump_libraries<'a>(codes: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    seal(write::libraries(codes))
}

fn seal(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    let sum = checksum(&bytes);
    bytes.extend_from_slice(&sum.to_le_bytes());
    bytes
}

/// Reads a value from the output of `DUMP`. A small dump may have a large value, so its growth is limited.
pub(crate) fn restore(dump: &[u8], bytes_max: u64) -> Result<Value, Unreadable> {
    read::value(open(dump)?, bytes_max)
}

pub(crate) fn restore_libraries(dump: &[u8], bytes_max: u64) -> Result<Vec<Vec<u8>>, Unreadable> {
    read::libraries(open(dump)?, bytes_max)
}

/// Checks the footer of a dump (version and checksum), and returns the bytes before it.
fn open(dump: &[u8]) -> Result<&[u8], Unreadable> {
    let (rest, sum) = dump.split_last_chunk().ok_or(Unreadable::Footer)?;
    let (content, version) = rest.split_last_chunk().ok_or(Unreadable::Footer)?;
    if u16::from_le_bytes(*version) > VERSION || u64::from_le_bytes(*sum) != checksum(rest) {
        return Err(Unreadable::Footer);
    }
    Ok(content)
}

/// Lookup table for CRC-64 with the bit-reversed Jones polynomial.
const SUMS: [u64; 256] = {
    let mut sums = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let (mut sum, mut bit) = (byte as u64, 0);
        while bit < 8 {
            sum = if sum & 1 == 1 { sum >> 1 ^ 0x95ac_9329_ac4b_c9b5 } else { sum >> 1 };
            bit += 1;
        }
        sums[byte] = sum;
        byte += 1;
    }
    sums
};

fn checksum(bytes: &[u8]) -> u64 {
    checksum_after(0, bytes)
}

fn checksum_after(sum: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(sum, |sum, byte| SUMS[usize::from(sum as u8 ^ byte)] ^ sum >> 8)
}

#[cfg(test)]
mod tests;
