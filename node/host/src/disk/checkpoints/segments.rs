//! The rows of a generation, in *segments*: files that are written once, with blocks of rows in key order.
//!
//! A generation adds a segment with the rows that have changed or were removed. Of two rows with one key, the one in the
//! later segment counts. sled holds the index, which has the length and the checksum of each block.
//! Invariant: no row of a block is used before its checksum was compared. The caller has made the generation invalid
//! before anything here changes it, so a crash needs no order of writes.

use super::merge::{self, BlockSum, Cursor, push_row};
use super::plain::PlainFile;
use super::tree::Tree;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

const BLOCK_BYTES: usize = 128 << 10;
/// Segments are merged before there are more than this, or if over a fifth of their bytes are rows that no longer count.
const SEGMENTS_MAX: usize = 16;

pub struct Segments {
    dir: PathBuf,
    /// The blocks of each segment, by its number.
    blocks: BTreeMap<u64, Vec<BlockSum>>,
    growing: Option<Growing>,
}

/// The segment that is being written.
struct Growing {
    number: u64,
    file: PlainFile,
    written: Vec<BlockSum>,
    block: Vec<u8>,
    last_key: Vec<u8>,
}

impl Growing {
    fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> io::Result<()> {
        key.clone_into(&mut self.last_key);
        push_row(&mut self.block, key, value);
        if self.block.len() >= BLOCK_BYTES { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> io::Result<()> {
        if !self.block.is_empty() {
            self.file.append(&self.block)?;
            self.written.push(BlockSum::of(&self.block));
            self.block.clear();
        }
        Ok(())
    }
}

impl Segments {
    /// Removes what is in the directory.
    pub fn create(dir: &Path) -> io::Result<Segments> {
        if dir.exists() {
            fs::remove_dir_all(dir)?;
        }
        fs::create_dir(dir)?;
        Ok(Segments { dir: dir.to_owned(), blocks: BTreeMap::new(), growing: None })
    }

    pub fn open(dir: &Path, tree: &Tree) -> io::Result<Segments> {
        let mut blocks = BTreeMap::new();
        for (number, sums) in tree.index().map_err(io::Error::other)? {
            let number =
                <[u8; 8]>::try_from(&number[..]).map_err(|_| io::Error::other("the index is damaged"))?;
            blocks.insert(
                u64::from_be_bytes(number),
                sums.as_chunks::<8>().0.iter().copied().map(BlockSum).collect(),
            );
        }
        Ok(Segments { dir: dir.to_owned(), blocks, growing: None })
    }

    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    fn path(&self, number: u64) -> PathBuf {
        self.dir.join(format!("{number:08}"))
    }

    fn begin(&self) -> io::Result<Growing> {
        let number = self.blocks.last_key_value().map_or(1, |(last, _)| last + 1);
        let file = PlainFile::create(&self.path(number))?;
        Ok(Growing { number, file, written: Vec::new(), block: Vec::new(), last_key: Vec::new() })
    }

    fn end(&mut self, mut growing: Growing) -> io::Result<()> {
        growing.end_block()?;
        self.blocks.insert(growing.number, growing.written);
        growing.file.sync()
    }

    /// Adds a row, or with `None` its removal. A key that is not above the last one begins another segment.
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> io::Result<()> {
        if let Some(ended) = self.growing.take_if(|it| *key <= *it.last_key) {
            self.end(ended)?;
        }
        if self.growing.is_none() {
            if self.blocks.len() >= SEGMENTS_MAX {
                self.merge()?;
            }
            self.growing = Some(self.begin()?);
        }
        self.growing.as_mut().expect("it was begun above").push(key, value)
    }

    /// Syncs all rows, and writes the index.
    pub fn save(&mut self, tree: &Tree) -> io::Result<()> {
        self.growing.take().map_or(Ok(()), |growing| self.end(growing))?;
        fs::File::open(&self.dir)?.sync_all()?;
        let entry = |(number, sums): (&u64, &Vec<BlockSum>)| {
            (number.to_be_bytes().to_vec(), sums.iter().flat_map(|sum| sum.0).collect())
        };
        tree.set_index(self.blocks.iter().map(entry).collect()).map_err(io::Error::other)
    }

    /// Calls `each` with every row, in key order. Returns whether a [`merge`](Segments::merge) would free much space.
    pub fn scan(&self, each: &mut merge::Each<'_>) -> io::Result<bool> {
        let cursors =
            self.blocks.iter().map(|(number, sums)| Cursor::open(&self.path(*number), *number, sums));
        let used = merge::rows(cursors.collect::<io::Result<_>>()?, each)?;
        let stored: u64 = self.blocks.values().flatten().map(|sum| sum.bytes() as u64).sum();
        Ok(stored > used + used / 4 + BLOCK_BYTES as u64)
    }

    /// Replaces all segments by one.
    pub fn merge(&mut self) -> io::Result<()> {
        let mut merged = self.begin()?;
        self.scan(&mut |key, value| merged.push(key, Some(value)))?;
        for number in std::mem::take(&mut self.blocks).into_keys() {
            fs::remove_file(self.path(number))?;
        }
        self.end(merged)
    }
}
