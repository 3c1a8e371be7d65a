//! A file of a checkpoint is a list of blocks, each behind its length. Their checksums are in the index, so a write that
//! was lost or went to another place is found too.

use super::Medium;
use plait_base::kv::{Part, Plain};

const LENGTH_BYTES: u64 = 4;

/// Gets the bytes of a block.
type EachBlock<'a> = dyn FnMut(&[u8]) -> Result<(), String> + 'a;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Block {
    pub at: u64,
    pub bytes: u32,
    pub crc: u32,
}

impl Block {
    fn of(at: u64, bytes: &[u8]) -> Block {
        let mut sum = Plain::default();
        sum.add(bytes);
        Block { at, bytes: u32::try_from(bytes.len()).expect("a row fits a write-set"), crc: sum.crc }
    }

    pub fn end(self) -> u64 {
        self.at + LENGTH_BYTES + u64::from(self.bytes)
    }

    pub fn write(medium: &mut dyn Medium, part: Part, at: u64, bytes: &[u8]) -> Result<Block, String> {
        let block = Block::of(at, bytes);
        medium.write(part, at, &block.bytes.to_le_bytes())?;
        medium.write(part, at + LENGTH_BYTES, bytes).map(|()| block)
    }

    pub fn read(self, medium: &dyn Medium, part: Part, into: &mut Vec<u8>) -> Result<(), String> {
        into.resize(self.bytes as usize, 0);
        medium.read(part, self.at + LENGTH_BYTES, into)?;
        if length(medium, part, self.at)? == self.bytes && Block::of(self.at, into) == self {
            return Ok(());
        }
        let file = if part == Part::Sorted { "segments" } else { "plain file" };
        Err(format!("the block at byte {} of its {file} does not match its checksum", self.at))
    }
}

fn length(medium: &dyn Medium, part: Part, at: u64) -> Result<u32, String> {
    let mut bytes = [0; LENGTH_BYTES as usize];
    medium.read(part, at, &mut bytes).map(|()| u32::from_le_bytes(bytes))
}

/// The size of the file with these blocks.
pub fn end(blocks: &[Block]) -> u64 {
    blocks.last().map_or(0, |last| last.end())
}

pub fn each(
    medium: &dyn Medium,
    part: Part,
    blocks: &[Block],
    each: &mut EachBlock<'_>,
) -> Result<(), String> {
    let mut bytes = Vec::new();
    blocks.iter().try_for_each(|block| block.read(medium, part, &mut bytes).and_then(|()| each(&bytes)))
}

/// Lists the blocks of a plain file without an index. `sum` is that of the whole file.
pub fn find(medium: &dyn Medium, sum: Plain) -> Result<Vec<Block>, String> {
    let (mut blocks, mut found, mut bytes) = (Vec::new(), Plain::default(), Vec::new());
    while let Ok(length) = length(medium, Part::Plain, end(&blocks)) {
        if found.bytes + u64::from(length) > sum.bytes {
            return Err("its plain file is damaged".to_owned());
        }
        bytes.resize(length as usize, 0);
        medium.read(Part::Plain, end(&blocks) + LENGTH_BYTES, &mut bytes)?;
        found.add(&bytes);
        blocks.push(Block::of(end(&blocks), &bytes));
    }
    if found == sum { Ok(blocks) } else { Err("its plain file is damaged".to_owned()) }
}
