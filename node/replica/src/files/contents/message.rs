//! Messages between two nodes about chunks, and their encoding.

use plait_base::{Bytes, Digest, Lane, Reader, Writer, codec};

/// Maximum size of a chunk that is received.
const CHUNK_BYTES_MAX: u64 = 64 << 20;

/// A range of a chunk on its way to another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    pub name: Digest,
    /// Size of the whole chunk, and the offset of `bytes` in it.
    pub total: u32,
    pub at: u32,
    pub bytes: Bytes,
    /// True if a write waits for the chunk. The receiver then answers `Stored` or `NotStored`.
    pub confirm: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    /// Pieces and probes to one peer are numbered together. Each is answered at once with `Got`.
    Piece {
        number: u64,
        piece: Piece,
    },
    /// Follows pieces that are not acknowledged. Its answer shows that they were lost, and not just slow.
    Probe {
        number: u64,
    },
    Got {
        number: u64,
    },
    /// The chunk is on the sender's disk.
    Stored {
        name: Digest,
    },
    /// The sender's disk has refused the chunk; `full` is true if it has no space.
    NotStored {
        name: Digest,
        full: bool,
    },
    /// Asks for a chunk. The answer is its pieces, or `Lacks`.
    Fetch {
        name: Digest,
    },
    Lacks {
        name: Digest,
    },
}

impl Message {
    /// The chunk and the offset of the piece that this message carries, if any.
    pub fn piece(&self) -> Option<(Digest, u32)> {
        if let Message::Piece { piece, .. } = self { Some((piece.name, piece.at)) } else { None }
    }

    /// The chunk that this message reports as stored, if any.
    pub fn stored(&self) -> Option<Digest> {
        if let Message::Stored { name } = self { Some(*name) } else { None }
    }

    pub fn is_acknowledgement(&self) -> bool {
        matches!(self, Message::Got { .. })
    }

    /// Acknowledgements must not wait behind pieces that go the other way.
    pub(crate) fn lane(&self) -> Lane {
        if self.is_acknowledgement() { Lane::Fast } else { Lane::Transfer }
    }

    /// Approximate size of the message in a frame, in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Message::Piece { piece, .. } => 80 + piece.bytes.len(),
            _ => 64,
        }
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        match self {
            Message::Piece { number, piece: Piece { name, total, at, bytes, confirm } } => {
                w.u8(1).varint(*number).raw(&name.0).u32(*total).u32(*at).bool(*confirm).bytes(bytes)
            }
            Message::Probe { number } => w.u8(2).varint(*number),
            Message::Got { number } => w.u8(3).varint(*number),
            Message::Stored { name } => w.u8(4).raw(&name.0),
            Message::NotStored { name, full } => w.u8(5).raw(&name.0).bool(*full),
            Message::Fetch { name } => w.u8(6).raw(&name.0),
            Message::Lacks { name } => w.u8(7).raw(&name.0),
        };
    }

    /// Decodes a message from the rest of `r`. `whole` is the buffer that `r` reads from; a piece's bytes are a
    /// slice of that buffer.
    pub(crate) fn decode(mut r: Reader, whole: &Bytes) -> Result<Message, codec::Error> {
        let message = match r.u8()? {
            1 => Message::Piece { number: r.varint()?, piece: piece(&mut r, whole)? },
            2 => Message::Probe { number: r.varint()? },
            3 => Message::Got { number: r.varint()? },
            4 => Message::Stored { name: name(&mut r)? },
            5 => Message::NotStored { name: name(&mut r)?, full: r.bool()? },
            6 => Message::Fetch { name: name(&mut r)? },
            7 => Message::Lacks { name: name(&mut r)? },
            tag => return Err(codec::Error::Tag { what: "a message about a chunk", tag: tag.into() }),
        };
        r.end()?;
        Ok(message)
    }
}

fn name(r: &mut Reader) -> Result<Digest, codec::Error> {
    Ok(Digest(r.raw(32)?.try_into().expect("thirty-two bytes")))
}

fn piece(r: &mut Reader, whole: &Bytes) -> Result<Piece, codec::Error> {
    let (name, total, at, confirm) = (name(r)?, r.u32()?, r.u32()?, r.bool()?);
    let bytes = whole.slice_ref(r.bytes()?);
    let end = u64::from(at) + bytes.len() as u64;
    match u64::from(total) {
        got if got > CHUNK_BYTES_MAX => {
            Err(codec::Error::TooLarge { what: "a chunk", got, max: CHUNK_BYTES_MAX })
        }
        max if end > max => Err(codec::Error::TooLarge { what: "the end of a piece", got: end, max }),
        _ => Ok(Piece { name, total, at, bytes, confirm }),
    }
}
