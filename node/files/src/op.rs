//! Changes of the tree, as the log carries them.
//!
//! A change that was proposed by any node has the same result on all nodes, or the same error.

use crate::api::{Chunk, Ino, Kind, Lock, Time};
use plait_base::{Bytes, Slot};

/// One operation of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Op {
    /// Wall-clock time on the proposing node. A file's times never go backwards because of this value.
    pub time: Time,
    /// For a change made under a lock: the node, and its session that holds the lock. If that session has ended,
    /// nothing changes, and the answer is `Io`.
    pub life: Option<(Slot, u32)>,
    pub change: Change,
}

/// The content of a write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Data {
    pub chunk: Chunk,
    /// The chunk's bytes, if they are small enough for the log. Otherwise two nodes had stored them before the operation was
    /// proposed, and the third one fetches them.
    pub bytes: Option<Bytes>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Makes a new inode with this name. Answered with its attributes, as all changes of an inode are.
    Create {
        parent: Ino,
        name: Bytes,
        kind: Kind,
        /// The mode that the process requested. The tree applies `umask`, unless the directory has a default ACL.
        mode: u16,
        umask: u16,
        uid: u32,
        gid: u32,
        device: u32,
        target: Bytes,
    },
    /// Creates a hard link to an inode.
    Link {
        ino: Ino,
        parent: Ino,
        name: Bytes,
    },
    Unlink {
        parent: Ino,
        name: Bytes,
    },
    RemoveDirectory {
        parent: Ino,
        name: Bytes,
    },
    Rename {
        from: (Ino, Bytes),
        to: (Ino, Bytes),
        how: Rename,
    },
    SetAttr {
        ino: Ino,
        set: SetAttr,
    },
    /// Writes at an offset, or (with `None`) at the end of the file as it is when the change is applied. Answered
    /// with the offset just after the written bytes.
    Write {
        ino: Ino,
        at: Option<u64>,
        data: Data,
        keep_mode: bool,
    },
    /// Reserves space for a range, or turns the range into a hole.
    Allocate {
        ino: Ino,
        at: u64,
        bytes: u64,
        how: Allocate,
    },
    /// Clones a range from one file into another. Answered with the number of bytes.
    Clone {
        from: Ino,
        from_at: u64,
        to: Ino,
        to_at: u64,
        bytes: u64,
    },
    SetXattr {
        ino: Ino,
        name: Bytes,
        value: Bytes,
        how: SetXattr,
    },
    RemoveXattr {
        ino: Ino,
        name: Bytes,
    },
    /// Takes a lock, or fails with `Again`.
    Lock {
        ino: Ino,
        lock: Lock,
    },
    /// Releases what this owner has locked in the range. `exclusive` has no meaning.
    Unlock {
        ino: Ino,
        lock: Lock,
    },
    /// No process on this node has these removed files open any more.
    Closed {
        slot: Slot,
        life: u32,
        files: Vec<Ino>,
    },
    /// Begins a node's new session (its *life*), and ends its previous session. A node does this before it opens
    /// a file or takes a lock. Answered with `Life`.
    Begin {
        slot: Slot,
    },
    /// Ends a node's session (`life`): its locks are released, and its files count as closed. Does nothing if the
    /// session has already ended. Removed files are not kept for this node until it begins its next session.
    Ended {
        slot: Slot,
        life: u32,
    },
    /// Sets the tree's limits on bytes and files. Existing data is kept.
    Bound {
        bytes_max: u64,
        files_max: u64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Rename {
    /// An existing entry with the new name is replaced.
    Replace = 0,
    /// The new name must be free.
    NoReplace = 1,
    /// Source and target exchange their names.
    Exchange = 2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Allocate {
    /// Reserves space, and lets the file grow if it must.
    Grow = 0,
    /// Reserves space without changing the file's size.
    Keep = 1,
    /// Makes a hole. The size stays.
    Hole = 2,
    /// Makes a range of zeros, and lets the file grow if it must.
    Zero = 3,
    /// Makes a range of zeros without changing the file's size.
    ZeroKeep = 4,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum SetXattr {
    Any = 0,
    Create = 1,
    Replace = 2,
}

/// The attributes that `chmod`, `chown`, `truncate` and `utimensat` set. `None` leaves an attribute
/// unchanged.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct SetAttr {
    pub mode: Option<u16>,
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub size: Option<u64>,
    /// True if the process may keep the set-user-id bits when it changes the size. A change of owner always
    /// clears them.
    pub keep_mode: bool,
    pub accessed: Option<Time>,
    pub modified: Option<Time>,
}
