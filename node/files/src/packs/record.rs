//! The records of a pack. Each has a header of 40 bytes, followed by the bytes that the header counts.
//!
//! A header holds the length (4 bytes, little-endian), the chunk's name (32 bytes), and the CRC-32C of both. The name
//! is the hash of the bytes, so they need no checksum of their own.

use plait_base::Digest;

pub(super) const HEADER_BYTES: usize = 4 + 32 + 4;
/// Maximum size of a chunk. A larger length means that the header is damaged.
const CHUNK_BYTES_MAX: u32 = 64 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Header {
    Chunk {
        name: Digest,
        bytes: u32,
    },
    /// A chunk that did not match its name at a read. Its checksum is inverted. The bytes stay, and are verified
    /// again at each start.
    Suspect {
        name: Digest,
        bytes: u32,
    },
    /// Space that holds no chunk any more. Its name is all zeros.
    Unused {
        bytes: u32,
    },
}

impl Header {
    pub fn encode(self) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[..4].copy_from_slice(&self.bytes().to_le_bytes());
        if let Header::Chunk { name, .. } | Header::Suspect { name, .. } = self {
            header[4..36].copy_from_slice(&name.0);
        }
        let sum = crc32c::crc32c(&header[..36]);
        let sum = if matches!(self, Header::Suspect { .. }) { !sum } else { sum };
        header[36..].copy_from_slice(&sum.to_le_bytes());
        header
    }

    /// Returns `None` if these bytes are not a header.
    pub fn decode(header: &[u8; HEADER_BYTES]) -> Option<Header> {
        let number = |at: usize| u32::from_le_bytes(header[at..at + 4].try_into().expect("four bytes"));
        let (bytes, said, sum) = (number(0), number(36), crc32c::crc32c(&header[..36]));
        let name = Digest(header[4..36].try_into().expect("thirty-two bytes"));
        match () {
            _ if said == sum && name == Digest::default() => Some(Header::Unused { bytes }),
            _ if bytes > CHUNK_BYTES_MAX => None,
            _ if said == sum => Some(Header::Chunk { name, bytes }),
            _ if said == !sum => Some(Header::Suspect { name, bytes }),
            _ => None,
        }
    }

    /// Number of bytes that follow the header.
    pub fn bytes(self) -> u32 {
        let (Header::Chunk { bytes, .. } | Header::Suspect { bytes, .. } | Header::Unused { bytes }) = self;
        bytes
    }
}
