//! Packs as real files: one file for each pack, named by its number.

use crate::disk::fault::Injected;
use crate::disk::space::check_floor;
use plait_replica::tree::packs::{PackDirectory, PackFile};
use rustix::fs::statvfs;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The last field of both is the free space that the packs leave to the log.
pub(super) struct Directory(PathBuf, Injected, u64);

struct File(fs::File, Injected, u64);

impl Directory {
    pub fn create(path: &Path, injected: Injected, floor_bytes: u64) -> io::Result<Directory> {
        fs::create_dir_all(path)?;
        if let Some(parent) = path.parent() {
            fs::File::open(parent)?.sync_all()?;
        }
        Ok(Directory(path.to_owned(), injected, floor_bytes))
    }
}

/// The space that this user may still fill on the disk of `path`.
pub(super) fn free_bytes(path: &Path) -> io::Result<u64> {
    let disk = statvfs(path)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

impl PackDirectory for Directory {
    fn list(&self) -> io::Result<Vec<u32>> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            numbers.extend(entry?.file_name().to_str().and_then(|name| name.parse::<u32>().ok()));
        }
        Ok(numbers)
    }

    fn open(&self, number: u32) -> io::Result<Arc<dyn PackFile>> {
        let path = self.0.join(number.to_string());
        let file = fs::OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        // A pack gets its first bytes only after its name is durable.
        if file.metadata()?.len() == 0 {
            fs::File::open(&self.0)?.sync_all()?;
        }
        Ok(Arc::new(File(file, self.1.clone(), self.2)))
    }

    fn remove(&self, number: u32) -> io::Result<()> {
        fs::remove_file(self.0.join(number.to_string()))
    }
}

impl PackFile for File {
    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, at: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(out, at)
    }

    fn read_from_memory(&self, at: u64, out: &mut [u8]) -> bool {
        plait_system::file::read_cached(&self.0, at, out)
    }

    fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        if let Err(full) = self.1.check_space()
            && at + bytes.len() as u64 > self.length()?
        {
            return Err(full);
        }
        check_floor(&self.0, at + bytes.len() as u64, bytes.len() as u64, self.2)?;
        self.0.write_all_at(bytes, at)
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn punch(&self, at: u64, bytes: u64) -> io::Result<()> {
        plait_system::file::punch(&self.0, at, bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.1.delay_sync();
        self.0.sync_data()
    }
}
