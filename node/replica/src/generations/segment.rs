//! A *segment* is a run of blocks with rows and removals in key order. Of two with one key, that in the later segment counts.
//!
//! A row is: the number of bytes that its key shares with the one before it in the block, the rest of the key, and the
//! value behind its length plus 1. A removal has 0 there.

use super::blocks::Block;
use super::{Each, Medium};
use plait_base::kv::{self, Part};
use plait_base::{Bytes, Reader, Writer, codec};
use plait_consensus::zoo::{self, Bug};
use std::cmp::Reverse;
use std::collections::binary_heap::{BinaryHeap, PeekMut};
use std::ops::Range;

pub fn encode(rows: &[(Bytes, Option<Bytes>)]) -> Vec<u8> {
    let (mut w, mut before) = (Writer::with_capacity(kv::weight(rows) as usize + 16), &[][..]);
    for (key, value) in rows {
        let shared = key.iter().zip(before).take_while(|(a, b)| a == b).count();
        w.varint(shared as u64).bytes(&key[shared..]);
        w.varint(value.as_ref().map_or(0, |value| value.len() as u64 + 1))
            .raw(value.as_deref().unwrap_or_default());
        before = key;
    }
    w.0
}

/// A place in one segment.
#[derive(Default)]
struct Cursor<'s> {
    unread: &'s [Block],
    block: Vec<u8>,
    /// The current row's value, with which the row ends.
    value: Range<usize>,
    is_removal: bool,
}

impl Cursor<'_> {
    /// Goes to the next row, and changes `key` into its key. Returns false if there is none.
    fn advance(&mut self, medium: &dyn Medium, key: &mut Vec<u8>) -> Result<bool, String> {
        if self.value.end == self.block.len() {
            let Some(block) = self.unread.split_off_first() else {
                *self = Cursor::default();
                return Ok(false);
            };
            block.read(medium, Part::Sorted, &mut self.block)?;
            self.value = 0..0;
        }
        self.decode(key).map(|()| true).map_err(|why| format!("a row of a segment {why}"))
    }

    fn decode(&mut self, key: &mut Vec<u8>) -> Result<(), codec::Error> {
        let mut r = Reader::new(&self.block[self.value.end..]);
        key.truncate(r.varint()? as usize);
        key.extend_from_slice(r.bytes()?);
        let length = r.varint()? as usize;
        let start = self.block.len() - r.left();
        (self.value, self.is_removal) = (start..start + r.raw(length.saturating_sub(1))?.len(), length == 0);
        Ok(())
    }
}

/// Calls `each` with the rows that count, in key order. The oldest segment comes first.
pub fn merge<'s>(
    medium: &dyn Medium,
    segments: impl Iterator<Item = &'s [Block]>,
    each: &mut Each<'_>,
) -> Result<(), String> {
    let mut cursors: Vec<_> = segments.map(|unread| Cursor { unread, ..Cursor::default() }).collect();
    if zoo::on(Bug::OlderSegmentWins) {
        cursors.reverse();
    }
    let (mut keys, mut last) = (BinaryHeap::new(), None::<Vec<u8>>);
    for (at, cursor) in cursors.iter_mut().enumerate() {
        let mut key = Vec::new();
        keys.extend(cursor.advance(medium, &mut key)?.then_some((Reverse(key), at)));
    }
    while let Some(mut first) = keys.peek_mut() {
        let (Reverse(key), at) = &mut *first;
        let cursor = &mut cursors[*at];
        if last.as_ref() != Some(key) {
            last.get_or_insert_default().clone_from(key);
            if !cursor.is_removal {
                each(key, &cursor.block[cursor.value.clone()]);
            }
        }
        if !cursor.advance(medium, key)? {
            PeekMut::pop(first);
        }
    }
    Ok(())
}
