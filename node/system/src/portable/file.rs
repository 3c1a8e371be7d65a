//! Where a function is refused, its caller writes zeros, compacts a pack, reads on another thread, or uses the page cache.

use super::needs_linux;
use rustix::fs::FileType;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

/// A socket's address has 104 bytes on macOS. This leaves 32 for the socket's name.
const DIRECTORY_BYTES_MAX: usize = 70;

pub fn open_direct(_: &Path, _: i32) -> io::Result<File> {
    needs_linux()
}

pub fn reserve(_: &File, _: u64, _: u64) -> io::Result<()> {
    needs_linux()
}

pub fn punch(_: &File, _: u64, _: u64) -> io::Result<()> {
    needs_linux()
}

pub fn read_cached(_: &File, _: u64, _: &mut [u8]) -> bool {
    false
}

pub fn start_writing(_: &File, _: u64, _: u64) {}

pub fn forbids_programs(_: &rustix::fs::StatVfs) -> bool {
    false
}

pub fn make_special(_: &Path, _: FileType, _: u32) -> io::Result<()> {
    needs_linux()
}

pub fn detach(_: &Path) -> Result<(), rustix::io::Errno> {
    Err(rustix::io::Errno::NOSYS)
}

/// The directory's own path, or else a link to it in `/tmp`, where no other user can replace it.
#[derive(Debug)]
pub struct ShortPath {
    path: PathBuf,
    is_link: bool,
}

impl ShortPath {
    pub fn to(_: &File, path: &Path) -> io::Result<ShortPath> {
        if path.as_os_str().len() <= DIRECTORY_BYTES_MAX {
            return Ok(ShortPath { path: path.to_owned(), is_link: false });
        }

        let mut name = [0; 8];
        super::random(&mut name);
        let link = PathBuf::from(format!("/tmp/plait-{:016x}", u64::from_ne_bytes(name)));
        std::os::unix::fs::symlink(std::path::absolute(path)?, &link)?;
        Ok(ShortPath { path: link, is_link: true })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for ShortPath {
    fn drop(&mut self) {
        if self.is_link {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}
