//! Joins received pieces into chunks.
//!
//! Pieces may repeat, overlap, and come in any order or from both peers, because a name always stands for the same
//! bytes. An unfinished chunk may be discarded at any time: its sender or this node then begins again.

use super::message::Piece;
use plait_base::{Bytes, Digest, Mono};
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum number of unfinished chunks. Beyond it, the one that has waited longest for a piece is discarded.
const UNFINISHED_MAX: usize = 64;
/// An unfinished chunk is discarded after this time without a piece.
const STALLED_MAX: Duration = Duration::from_secs(10);

struct Unfinished {
    total: u32,
    /// The beginning of the chunk, and the pieces beyond it by their offsets.
    prefix: Vec<u8>,
    ahead: BTreeMap<u32, Bytes>,
    confirm: bool,
    touched: Mono,
}

#[derive(Default)]
pub(super) struct Assembly(BTreeMap<Digest, Unfinished>);

impl Assembly {
    /// Adds a piece. If its chunk is complete now, returns the chunk as one piece.
    pub fn add(&mut self, now: Mono, piece: Piece) -> Option<Piece> {
        let Piece { name, total, at, .. } = piece;
        if piece.bytes.len() == total as usize {
            self.0.remove(&name);
            return Some(piece);
        }
        let mut chunk = self.0.remove(&name).filter(|chunk| chunk.total == total).unwrap_or_else(|| {
            let prefix = Vec::with_capacity(total as usize);
            Unfinished { total, prefix, ahead: BTreeMap::new(), confirm: false, touched: now }
        });
        (chunk.confirm, chunk.touched) = (chunk.confirm || piece.confirm, now);
        if chunk.ahead.get(&at).is_none_or(|known| known.len() < piece.bytes.len()) {
            chunk.ahead.insert(at, piece.bytes);
        }
        while let Some(next) =
            chunk.ahead.first_entry().filter(|next| *next.key() as usize <= chunk.prefix.len())
        {
            let known = chunk.prefix.len() - *next.key() as usize;
            chunk.prefix.extend_from_slice(next.remove().get(known..).unwrap_or_default());
        }
        if chunk.prefix.len() == total as usize {
            return Some(Piece { name, total, at: 0, bytes: chunk.prefix.into(), confirm: chunk.confirm });
        }
        if self.0.len() >= UNFINISHED_MAX {
            let oldest = self.0.iter().min_by_key(|(_, chunk)| chunk.touched).map(|(name, _)| *name);
            self.0.remove(&oldest.expect("there are many"));
        }
        self.0.insert(name, chunk);
        None
    }

    pub fn tick(&mut self, now: Mono) {
        self.0.retain(|_, chunk| now.since(chunk.touched) < STALLED_MAX);
    }
}
