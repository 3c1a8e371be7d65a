//! Files and file systems.

pub use crate::forms::file::*;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io;
use std::path::Path;

/// Kind of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileSystem {
    Local,
    /// In memory: its files are lost when the machine stops.
    Memory,
    /// A network file system, whose locks and syncs lack the guarantees that the log needs.
    Network(&'static str),
}

/// The kind of the file system at `path`, and its free bytes.
pub fn file_system(path: &Path) -> io::Result<(FileSystem, u64)> {
    let stat = rustix::fs::statfs(path)?;
    Ok((kind(&stat), stat.f_bavail.saturating_mul(stat.f_bsize as u64)))
}

/// Source: the magic numbers of statfs(2).
#[cfg(target_os = "linux")]
fn kind(stat: &rustix::fs::StatFs) -> FileSystem {
    match stat.f_type as u64 & 0xffff_ffff {
        0x0102_1994 | 0x8584_58f6 => FileSystem::Memory,
        0x6969 => FileSystem::Network("NFS"),
        0xff53_4d42 | 0xfe53_4d42 | 0x517b => FileSystem::Network("SMB"),
        0x0102_1997 => FileSystem::Network("9P"),
        0x00c3_6400 => FileSystem::Network("Ceph"),
        0x5346_414f => FileSystem::Network("AFS"),
        _ => FileSystem::Local,
    }
}

#[cfg(target_os = "macos")]
fn kind(stat: &rustix::fs::StatFs) -> FileSystem {
    let name = stat.f_fstypename.map(|letter| letter as u8);
    match name.split(|letter| *letter == 0).next().unwrap_or_default() {
        b"tmpfs" => FileSystem::Memory,
        b"nfs" => FileSystem::Network("NFS"),
        b"smbfs" => FileSystem::Network("SMB"),
        b"afpfs" => FileSystem::Network("AFP"),
        b"webdav" => FileSystem::Network("WebDAV"),
        _ => FileSystem::Local,
    }
}

/// The number of open files to which a process may raise its limit.
pub fn open_files_max() -> u64 {
    /// macOS has no hard limit, but refuses more than its `OPEN_MAX`. Source: its setrlimit(2).
    const OPEN_MAX: u64 = 10_240;

    let hard = getrlimit(Resource::Nofile).maximum.unwrap_or(OPEN_MAX);
    if crate::IS_LINUX { hard } else { hard.min(OPEN_MAX) }
}

/// Raises the limit of open files to the allowed maximum, and returns it.
pub fn raise_open_files() -> io::Result<u64> {
    let files = open_files_max();
    setrlimit(Resource::Nofile, Rlimit { current: Some(files), ..getrlimit(Resource::Nofile) })?;
    Ok(files)
}
