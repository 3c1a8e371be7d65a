//! The part of a checkpoint generation that is stored in a plain file: length-prefixed blocks of rows.

use plait_base::kv::Plain;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

/// Maximum size of a block. A larger length means that the file is damaged.
const BLOCK_BYTES_MAX: u32 = 1 << 30;
/// The file is synced whenever this much was appended. The log's syncs wait behind each of these, and one sync of a whole
/// cache would take so long that the leader hands over.
const UNSYNCED_BYTES_MAX: usize = 2 << 20;

pub struct PlainFile {
    file: File,
    unsynced_bytes: usize,
}

impl PlainFile {
    /// Creates the file, or empties it.
    pub fn create(path: &Path) -> io::Result<PlainFile> {
        File::create(path).map(|file| PlainFile { file, unsynced_bytes: 0 })
    }

    pub fn append(&mut self, block: &[u8]) -> io::Result<()> {
        let length = u32::try_from(block.len()).expect("a block is small");
        self.file.write_all(&length.to_le_bytes())?;
        // One large value is one block.
        for part in block.chunks(UNSYNCED_BYTES_MAX) {
            self.file.write_all(part)?;
            self.unsynced_bytes += part.len();
            if self.unsynced_bytes >= UNSYNCED_BYTES_MAX {
                self.file.sync_data()?;
                self.unsynced_bytes = 0;
            }
        }
        Ok(())
    }

    pub fn sync(self) -> io::Result<()> {
        self.file.sync_all()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn little_is_left_for_the_last_sync() {
        let dir = crate::scratch::Scratch::new("plain");
        let path = dir.path().join("plain");
        let sizes = [0, 100, UNSYNCED_BYTES_MAX - 1, 3 * UNSYNCED_BYTES_MAX + 5, 1 << 20, 1 << 20];
        let mut file = PlainFile::create(&path).unwrap();
        for size in sizes {
            file.append(&vec![7; size]).unwrap();
            assert!(file.unsynced_bytes < UNSYNCED_BYTES_MAX, "{size}");
        }
        file.sync().unwrap();
        let mut found = Vec::new();
        let mut note = |block: &[u8]| {
            found.push(block.len());
            Ok(())
        };
        read(&path, &mut note).unwrap();
        assert_eq!(found, sizes);
    }
}
