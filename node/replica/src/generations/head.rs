//! The head file, which makes a generation valid. It holds the generation's number and digest, and the
//! machine's data that is not stored in rows.

use plait_base::kv::Plain;
use plait_base::{Bytes, Digest, FORMAT, FORMATS, Reader, Writer};
use std::fmt;

const MAGIC: &[u8; 8] = b"plaithd\n";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    pub generation: u64,
    /// The number of stored rows, with those that were replaced or removed later.
    pub rows: u64,
    /// Length and checksum of what this generation has appended to its plain file.
    pub plain: Plain,
    pub digest: Digest,
    pub head: Bytes,
}

impl Head {
    /// Encodes the magic bytes, the format number and the fields, followed by a hash of all these bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.raw(MAGIC)
            .u16(FORMAT)
            .u64(self.generation)
            .u64(self.rows)
            .u64(self.plain.bytes)
            .u32(self.plain.crc);
        w.raw(&self.digest.0).bytes(&self.head);
        let sum = Digest::of(&[&w.0]);
        w.raw(&sum.0);
        w.0
    }

    pub fn decode(bytes: &[u8]) -> Result<Head, String> {
        let Some(body) = bytes.len().checked_sub(32) else {
            return Err(format!("has {} bytes, and a head has more", bytes.len()));
        };
        let (body, sum) = bytes.split_at(body);
        if !body.starts_with(MAGIC) {
            return Err("is not a checkpoint's head".into());
        }
        let mut r = Reader::new(&body[MAGIC.len()..]);
        let format = r.u16().map_err(|error| error.to_string())?;
        if !FORMATS.contains(&format) {
            return Err(plait_base::codec::Error::Format(format).to_string());
        }
        if Digest::of(&[body]).0 != sum {
            return Err("its checksum does not fit its bytes".into());
        }
        let mut read = || -> Result<Head, plait_base::codec::Error> {
            Ok(Head {
                generation: r.u64()?,
                rows: r.u64()?,
                plain: Plain { bytes: r.u64()?, crc: r.u32()? },
                digest: Digest(r.raw(32)?.try_into().expect("raw gave 32 bytes")),
                head: Bytes::copy_from_slice(r.bytes()?),
            })
        };
        let head = read().map_err(|error| error.to_string())?;
        r.end().map_err(|error| error.to_string())?;
        Ok(head)
    }
}

impl fmt::Display for Head {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Head { generation, rows, plain, digest, head } = self;
        write!(
            f,
            "generation {generation}: {rows} rows, {} bytes of plain rows, digest {digest}, {} bytes of head",
            plain.bytes,
            head.len()
        )
    }
}
