//! Requests to the file tree, and their answers. Mounts and programs use the same types.
//!
//! Modes, error numbers and the meaning of each call follow Linux, because the mount passes them on.

use crate::op::Change;
use plait_base::{Bytes, Digest, Mono, Slot};
use std::fmt;

/// Number of an inode. It is the same on all nodes and is never used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ino(pub u64);

impl Ino {
    /// The root directory of the mount.
    pub const ROOT: Ino = Ino(1);

    /// The directories below which files can be written.
    pub const WRITABLE: [Ino; 4] = crate::tree::WRITABLE;

    /// True for the predefined directories, which can't be renamed.
    pub fn keeps_name(self) -> bool {
        self < crate::tree::NEXT
    }

    /// True for the read-only ancestors of the writable directories.
    pub fn never_changes(self) -> bool {
        crate::Tree::writable(self).is_err()
    }
}

/// Nanoseconds since 1970.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub i64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Kind {
    File = 1,
    Directory = 2,
    Link = 3,
    Pipe = 4,
    Socket = 5,
    CharacterDevice = 6,
    BlockDevice = 7,
}

impl Kind {
    pub(crate) fn from_u8(n: u8) -> Option<Kind> {
        use Kind::*;
        [File, Directory, Link, Pipe, Socket, CharacterDevice, BlockDevice]
            .into_iter()
            .find(|kind| *kind as u8 == n)
    }
}

/// What `stat` shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attr {
    pub ino: Ino,
    pub kind: Kind,
    /// The twelve bits that `chmod` sets.
    pub mode: u16,
    pub links: u32,
    pub uid: u32,
    pub gid: u32,
    /// Device number, for block and character devices.
    pub device: u32,
    pub size: u64,
    /// Size in bytes, excluding holes.
    pub stored: u64,
    pub accessed: Time,
    pub modified: Time,
    pub changed: Time,
}

/// An entry of a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub name: Bytes,
    pub attr: Attr,
    /// Position in the directory listing. It stays valid while other entries are added or removed.
    pub cookie: u64,
}

/// An immutable piece of content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Chunk {
    /// BLAKE3 hash of the chunk's bytes.
    pub name: Digest,
    pub bytes: u32,
}

/// A range of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Part {
    /// Offset of the range in the file.
    pub at: u64,
    pub bytes: u64,
    /// The chunk that holds the bytes, and their offset in the chunk; `None` for a hole, which reads as zeros.
    pub from: Option<(Chunk, u32)>,
}

/// A lock of `fcntl` or `flock`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lock {
    pub slot: Slot,
    /// Number of the node's session (its *life*), from [`Answer::Life`]. The lock ends with that session.
    pub life: u32,
    /// The kernel's id for the process or open file that holds the lock.
    pub owner: u64,
    pub pid: u32,
    /// True for an `flock` lock, which covers the whole file and does not conflict with `fcntl` locks.
    pub flock: bool,
    pub exclusive: bool,
    /// `from` and `to` are the first and last byte of the locked range.
    pub from: u64,
    pub to: u64,
}

/// What `statfs` shows.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Current (`files`) and maximum (`files_max`) number of inodes.
    pub files: u64,
    pub files_max: u64,
    /// Current (`bytes`) and maximum (`bytes_max`) total size of all chunks. Each chunk is counted once.
    pub bytes: u64,
    pub bytes_max: u64,
}

/// A client's request to the files of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    Ask(Query),
    /// Like `Ask`, but the kernel would like to cache the answer. If it may, the answer is [`Answer::Cacheable`].
    AskToCache(Query),
    /// The kernel has dropped the old name of this directory; see [`Stale::Name`](crate::Stale).
    Invalidated {
        ino: Ino,
    },
    /// Changes the tree. To write content, use `Write` instead.
    /// If the file descriptor holds a lock, `life` is the node session in which the lock was taken. If that
    /// session has ended, the lock is lost: the request fails with `Io` and changes nothing.
    Change {
        change: Change,
        life: Option<u32>,
        /// True if this node's kernel makes the change. It then updates its cached names from the answer.
        by_kernel: bool,
    },
    /// Writes `bytes` at offset `at`, or appends them if `at` is `None`. `name` is their hash.
    Write {
        ino: Ino,
        at: Option<u64>,
        name: Digest,
        bytes: Bytes,
        keep_mode: bool,
        life: Option<u32>,
    },
    /// Like `Write` at an offset, but fails with `Again` if the file is shorter than `size_min`; see
    /// [`Terms`](crate::Terms).
    WriteAfter {
        ino: Ino,
        size_min: u64,
        at: u64,
        name: Digest,
        bytes: Bytes,
        keep_mode: bool,
        life: Option<u32>,
    },
    /// The kernel knows the new content of this file; see [`Stale::Content`](crate::Stale).
    Refreshed {
        ino: Ino,
    },
    /// `Open` and `Close` report that a process on this node has opened or closed a file. A removed file is kept
    /// until it is closed on all nodes.
    Open {
        ino: Ino,
    },
    Close {
        ino: Ino,
    },
    /// Takes a lock. On a conflict, a request without a `ticket` fails with `Again`. A request with a `ticket`
    /// waits until the lock is free or an `Interrupt` with that ticket arrives, or fails with `Deadlock`.
    /// The answer is the node's session (`life`) in which the lock is valid. The node fills in the lock's `slot`
    /// and `life`.
    Lock {
        ino: Ino,
        lock: Lock,
        ticket: Option<u64>,
    },
    /// A process got a signal while waiting for a lock. If its `Lock` request still waits, that request fails
    /// with `Interrupted`. The `Interrupt` itself is always answered with `Done`.
    Interrupt {
        ticket: u64,
    },
    Unlock {
        ino: Ino,
        lock: Lock,
    },
    /// Fetches chunks from the other nodes after a local read has failed.
    Fetch {
        chunks: Vec<Chunk>,
    },
}

/// A read-only request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Query {
    Lookup {
        parent: Ino,
        name: Bytes,
    },
    Attr {
        ino: Ino,
    },
    /// The target of a symbolic link.
    Target {
        ino: Ino,
    },
    /// Lists a directory's entries after the given cookie, excluding `.` and `..`. Cookie 0 starts at the
    /// beginning.
    List {
        ino: Ino,
        after: u64,
        entries_max: usize,
    },
    /// Where a range of a file is stored.
    Parts {
        ino: Ino,
        at: u64,
        bytes: u64,
    },
    /// Finds the next hole, or the next data, at or after `at`. Fails with `NoAddress` if there is none, or if
    /// `at` is at or beyond the end of the file.
    Seek {
        ino: Ino,
        at: u64,
        hole: bool,
    },
    Xattr {
        ino: Ino,
        name: Bytes,
    },
    Xattrs {
        ino: Ino,
    },
    /// Finds a lock that conflicts with the given lock.
    Blocker {
        ino: Ino,
        lock: Lock,
    },
    /// All locks of a file.
    Locks {
        ino: Ino,
    },
    Space,
    /// The number of this slot's current session (its *life*); 0 if its last session has ended.
    Life {
        slot: Slot,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Done,
    Attr(Attr),
    /// Attributes, and the time until which the kernel may cache the answer; see [`KernelCache`](crate::KernelCache).
    Cacheable(Attr, Mono),
    Target(Bytes),
    /// The entries, and whether there are more.
    List(Vec<Entry>, bool),
    /// The file's size, and the parts of the requested range up to the end of the file.
    Parts(u64, Vec<Part>),
    Offset(u64),
    Xattr(Bytes),
    Xattrs(Vec<Bytes>),
    Blocker(Option<Lock>),
    Locks(Vec<Lock>),
    Space(Space),
    Life(u32),
}

/// The reason why a request failed, as a Linux error number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i32)]
pub enum Errno {
    NotPermitted = 1,
    NotFound = 2,
    Interrupted = 4,
    Io = 5,
    NoAddress = 6,
    BadDescriptor = 9,
    Again = 11,
    NoMemory = 12,
    NotAllowed = 13,
    Busy = 16,
    Exists = 17,
    OtherDevice = 18,
    NotDirectory = 20,
    IsDirectory = 21,
    Invalid = 22,
    TooLarge = 27,
    NoSpace = 28,
    ReadOnly = 30,
    TooManyLinks = 31,
    Range = 34,
    Deadlock = 35,
    NameTooLong = 36,
    NotImplemented = 38,
    NotEmpty = 39,
    NoData = 61,
    NotSupported = 95,
    NotConnected = 107,
    Quota = 122,
}

impl Errno {
    pub const ALL: [Errno; 28] = [
        Errno::NotPermitted,
        Errno::NotFound,
        Errno::Interrupted,
        Errno::Io,
        Errno::NoAddress,
        Errno::BadDescriptor,
        Errno::Again,
        Errno::NoMemory,
        Errno::NotAllowed,
        Errno::Busy,
        Errno::Exists,
        Errno::OtherDevice,
        Errno::NotDirectory,
        Errno::IsDirectory,
        Errno::Invalid,
        Errno::TooLarge,
        Errno::NoSpace,
        Errno::ReadOnly,
        Errno::TooManyLinks,
        Errno::Range,
        Errno::Deadlock,
        Errno::NameTooLong,
        Errno::NotImplemented,
        Errno::NotEmpty,
        Errno::NoData,
        Errno::NotSupported,
        Errno::NotConnected,
        Errno::Quota,
    ];

    pub fn number(self) -> i32 {
        self as i32
    }

    /// Converts a Linux error number; `None` if this crate never returns that error.
    pub fn from_number(number: i32) -> Option<Errno> {
        Errno::ALL.into_iter().find(|errno| errno.number() == number)
    }
}

impl fmt::Display for Errno {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Errno::NotPermitted => "operation not permitted",
            Errno::NotFound => "no such file or directory",
            Errno::Interrupted => "a signal came",
            Errno::NoAddress => "the file has nothing there",
            Errno::Io => "input/output error",
            Errno::BadDescriptor => "bad file descriptor",
            Errno::Again => "try again",
            Errno::NoMemory => "not enough memory",
            Errno::NotAllowed => "permission denied",
            Errno::Busy => "it is in use",
            Errno::Exists => "it exists already",
            Errno::OtherDevice => "the two are on different file systems",
            Errno::NotDirectory => "not a directory",
            Errno::IsDirectory => "it is a directory",
            Errno::Invalid => "invalid argument",
            Errno::TooLarge => "file too large",
            Errno::NoSpace => "no space left",
            Errno::ReadOnly => "only var, pub/media, pub/static and app/etc can be written",
            Errno::TooManyLinks => "too many links",
            Errno::Range => "the result does not fit",
            Errno::Deadlock => "the lock would wait for itself",
            Errno::NameTooLong => "the name is too long",
            Errno::NotImplemented => "not implemented",
            Errno::NotEmpty => "the directory is not empty",
            Errno::NoData => "there is no such attribute",
            Errno::NotSupported => "not supported",
            Errno::NotConnected => "this node has no contact with the majority",
            Errno::Quota => "the quota is used up",
        })
    }
}
