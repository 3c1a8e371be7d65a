//! The part of a checkpoint generation that is stored in a plain file: length-prefixed blocks of rows.

use plait_base::kv::Plain;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

/// Maximum size of a block. A larger length means that the file is damaged.
const BLOCK_BYTES_MAX: u32 = 1 << 30;

pub struct PlainFile(File);

impl PlainFile {
    /// Creates the file, or empties it.
    pub fn create(path: &Path) -> io::Result<PlainFile> {
        File::create(path).map(PlainFile)
    }

    pub fn append(&mut self, block: &[u8]) -> io::Result<()> {
        let length = u32::try_from(block.len()).expect("a block is small");
        self.0.write_all(&length.to_le_bytes())?;
        self.0.write_all(block)
    }

    pub fn sync(self) -> io::Result<()> {
        self.0.sync_all()
    }
}

/// Calls `each` for every block. Returns the total length and the checksum of all blocks.
pub fn read(path: &Path, each: &mut dyn FnMut(&[u8]) -> Result<(), String>) -> Result<Plain, String> {
    let failed = |error: io::Error| format!("{}: {error}", path.display());
    let mut file = BufReader::new(File::open(path).map_err(failed)?);
    let (mut found, mut length, mut block) = (Plain::default(), [0; 4], Vec::new());
    loop {
        match file.read_exact(&mut length) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(found),
            read => read.map_err(failed)?,
        }
        let length = u32::from_le_bytes(length);
        if length > BLOCK_BYTES_MAX {
            return Err(format!("{}: a block has {length} bytes", path.display()));
        }
        block.resize(length as usize, 0);
        file.read_exact(&mut block).map_err(failed)?;
        found.add(&block);
        each(&block)?;
    }
}
