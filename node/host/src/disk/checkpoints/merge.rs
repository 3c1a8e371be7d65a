//! The encoding of a segment's rows, and reading several segments as one.

use plait_base::kv::Plain;
use plait_base::{Reader, Writer, codec};
use std::cmp::Reverse;
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;

/// Gets a key and its value.
pub type Each<'a> = dyn FnMut(&[u8], &[u8]) -> io::Result<()> + 'a;

/// The length of a block as the file has it, and then its checksum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BlockSum(pub [u8; 8]);

impl BlockSum {
    pub fn of(block: &[u8]) -> BlockSum {
        let mut sum = Plain::default();
        sum.add(block);
        BlockSum((u64::from(sum.crc) << 32 | sum.bytes).to_le_bytes())
    }

    pub fn bytes(self) -> usize {
        u64::from_le_bytes(self.0) as u32 as usize
    }
}

pub fn push_row(block: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) {
    let mut w = Writer(std::mem::take(block));
    w.bytes(key).u8(value.is_some().into()).bytes(value.unwrap_or_default());
    *block = w.0;
}

/// A place in one segment.
pub struct Cursor<'s> {
    number: u64,
    file: File,
    unread: &'s [BlockSum],
    block: Vec<u8>,
    /// Where the current row begins in the block, and its parts.
    start: usize,
    key: Range<usize>,
    value: Range<usize>,
    is_removal: bool,
}

impl<'s> Cursor<'s> {
    /// The cursor stands before the first row.
    pub fn open(path: &Path, number: u64, unread: &'s [BlockSum]) -> io::Result<Cursor<'s>> {
        let file = File::open(path)?;
        Ok(Cursor {
            number,
            file,
            unread,
            block: Vec::new(),
            start: 0,
            key: 0..0,
            value: 0..0,
            is_removal: false,
        })
    }

    fn rank(&self) -> (&[u8], Reverse<u64>) {
        (&self.block[self.key.clone()], Reverse(self.number))
    }

    /// Goes to the next row. Returns false if there is none.
    fn advance(&mut self) -> io::Result<bool> {
        let number = self.number;
        let damaged = || io::Error::other(format!("a block of segment {number} does not match its checksum"));
        self.start = self.value.end;
        if self.start == self.block.len() {
            let Some(sum) = self.unread.split_off_first() else { return Ok(false) };
            let mut length = [0; 4];
            self.file.read_exact(&mut length)?;
            if length != sum.0[..4] {
                return Err(damaged());
            }
            self.block.resize(sum.bytes(), 0);
            self.file.read_exact(&mut self.block)?;
            if BlockSum::of(&self.block) != *sum {
                return Err(damaged());
            }
            self.start = 0;
        }
        self.decode().map(|()| true).map_err(|_| damaged())
    }

    fn decode(&mut self) -> Result<(), codec::Error> {
        let (mut r, all) = (Reader::new(&self.block[self.start..]), self.block.len());
        let part = |r: &mut Reader<'_>| {
            r.bytes().map(<[u8]>::len).map(|bytes| all - r.left() - bytes..all - r.left())
        };
        (self.key, self.is_removal, self.value) = (part(&mut r)?, r.u8()? == 0, part(&mut r)?);
        Ok(())
    }
}

/// Calls `each` with the rows that count, in key order. Returns the bytes that they take in their blocks.
pub fn rows(segments: Vec<Cursor<'_>>, each: &mut Each<'_>) -> io::Result<u64> {
    let mut cursors = Vec::new();
    for mut cursor in segments {
        cursors.extend(cursor.advance()?.then_some(cursor));
    }
    cursors.sort_by(|a, b| a.rank().cmp(&b.rank()));
    let (mut last, mut used) = (None::<Vec<u8>>, 0);
    while let Some(first) = cursors.first_mut() {
        let key = first.rank().0;
        if last.as_deref() != Some(key) {
            key.clone_into(last.get_or_insert_default());
            if !first.is_removal {
                each(key, &first.block[first.value.clone()])?;
                used += (first.value.end - first.start) as u64;
            }
        }
        if first.advance()? {
            let passed = cursors[1..].iter().take_while(|other| other.rank() < cursors[0].rank()).count();
            cursors[..=passed].rotate_left(1);
        } else {
            cursors.remove(0);
        }
    }
    Ok(used)
}
