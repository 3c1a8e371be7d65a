//! Direct I/O, holes, and paths through open directories.

use rustix::fs::{Advice, CWD, FallocateFlags, FileType, Mode, fadvise, fallocate, mknodat};
use rustix::io::{Errno, ReadWriteFlags, preadv2};
use std::fs::{File, OpenOptions};
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Opens a file for direct I/O, which bypasses the page cache. `flags` are further ones of open(2).
pub fn open_direct(path: &Path, flags: i32) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).custom_flags(libc::O_DIRECT | flags).open(path)
}

/// Gives a range of a file its blocks, without writing their zeros.
pub fn reserve(file: &File, at: u64, bytes: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::empty(), at, bytes)?)
}

/// Frees the blocks of a range, which then reads as zeros.
pub fn punch(file: &File, at: u64, bytes: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, at, bytes)?)
}

/// Fills `out` if that needs no wait for the disk. Returns whether it has.
pub fn read_cached(file: &File, at: u64, out: &mut [u8]) -> bool {
    let wanted = out.len();
    preadv2(file, &mut [IoSliceMut::new(out)], at, ReadWriteFlags::NOWAIT) == Ok(wanted)
}

/// Starts the writing of a range to the disk, and does not wait for it.
pub fn start_writing(file: &File, at: u64, bytes: u64) {
    let _only_advice = fadvise(file, at, NonZeroU64::new(bytes), Advice::DontNeed);
}

/// True if a file system is mounted with `noexec`.
pub fn forbids_programs(disk: &rustix::fs::StatVfs) -> bool {
    disk.f_flag.contains(rustix::fs::StatVfsMountFlags::NOEXEC)
}

/// Makes a pipe, a socket or a device.
pub fn make_special(path: &Path, kind: FileType, device: u32) -> io::Result<()> {
    Ok(mknodat(CWD, path, kind, Mode::RUSR, device.into())?)
}

/// Unmounts a directory, even while processes use it.
pub fn detach(directory: &Path) -> Result<(), Errno> {
    rustix::mount::unmount(directory, rustix::mount::UnmountFlags::DETACH)
}

/// A path to an open directory that is short enough for a socket's address. It is valid while both exist.
#[derive(Debug)]
pub struct ShortPath(PathBuf);

impl ShortPath {
    /// The path stays on this directory, even if another one gets its name.
    pub fn to(directory: &File, _path: &Path) -> io::Result<ShortPath> {
        Ok(ShortPath(format!("/proc/self/fd/{}", directory.as_raw_fd()).into()))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}
