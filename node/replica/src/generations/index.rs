//! The index of a checkpoint: one entry for each segment and one for the plain file, with the lengths and checksums of their
//! blocks. The last entry is a hash of the others and of the generation's number.

use super::Entries;
use super::blocks::{self, Block};
use plait_base::kv::Part;
use plait_base::{Reader, SetHash, Writer};

const COUNTS: u8 = 1;
const SEGMENT: u8 = 2;
const PLAIN: u8 = 3;
const SEAL: u8 = 4;

#[derive(Debug, Default, Clone)]
pub struct Index {
    /// The blocks of each part.
    pub blocks: [Vec<Block>; 2],
    /// The position of the first block of each segment.
    pub segments: Vec<usize>,
    /// The number and the weight of the rows in all segments.
    pub rows: u64,
    pub weight: u64,
    /// What was added since everything was read back.
    pub unchecked_bytes: u64,
}

fn seal(generation: u64, entries: &[(Vec<u8>, Vec<u8>)]) -> (Vec<u8>, Vec<u8>) {
    let mut hash = SetHash::default();
    hash.add(&[], &generation.to_le_bytes());
    entries.iter().for_each(|(key, value)| hash.add(key, value));
    (vec![SEAL], hash.digest().0.to_vec())
}

fn sums(blocks: &[Block]) -> Vec<u8> {
    blocks.iter().flat_map(|block| [block.bytes, block.crc]).flat_map(u32::to_le_bytes).collect()
}

impl Index {
    /// The blocks of each segment, oldest first.
    pub fn segments(&self) -> impl Iterator<Item = &[Block]> {
        let blocks = &self.blocks[Part::Sorted as usize];
        let ends = self.segments.iter().copied().skip(1).chain([blocks.len()]);
        self.segments.iter().zip(ends).map(|(start, end)| &blocks[*start..end])
    }

    pub fn encode(&self, generation: u64) -> Entries {
        let mut counts = Writer::new();
        counts.u64(self.rows).u64(self.weight).u64(self.unchecked_bytes);
        let mut entries = vec![(vec![COUNTS], counts.0)];
        for (number, blocks) in (0_u32..).zip(self.segments()) {
            entries.push(([&[SEGMENT][..], &number.to_be_bytes()].concat(), sums(blocks)));
        }
        entries.push((vec![PLAIN], sums(&self.blocks[Part::Plain as usize])));
        entries.push(seal(generation, &entries));
        entries
    }

    /// `None` if it is damaged, or that of another generation.
    pub fn decode(generation: u64, entries: &Entries) -> Option<Index> {
        let (_, entries) =
            entries.split_last().filter(|(last, others)| **last == seal(generation, others))?;
        let ((_, counts), lists) = entries.split_first()?;
        let mut r = Reader::new(counts);
        let (rows, weight, unchecked_bytes) = (r.u64().ok()?, r.u64().ok()?, r.u64().ok()?);
        let mut index = Index { rows, weight, unchecked_bytes, ..Index::default() };
        for (key, sums) in lists {
            let part = if key[..] == [PLAIN] { Part::Plain } else { Part::Sorted };
            let (blocks, mut r) = (&mut index.blocks[part as usize], Reader::new(sums));
            index.segments.extend((part == Part::Sorted).then_some(blocks.len()));
            while r.left() > 0 {
                blocks.push(Block { at: blocks::end(blocks), bytes: r.u32().ok()?, crc: r.u32().ok()? });
            }
        }
        Some(index)
    }
}
