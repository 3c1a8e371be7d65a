//! Changes to the file tree, as stored in the log.
//!
//! A change has the same result or error on all nodes, no matter which node proposed it.

use crate::api::{Chunk, Ino, Kind, Lock, Time};
use plait_base::{Bytes, Digest, Seqno, Slot};

/// One operation of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Op {
    /// Wall-clock time on the proposing node. See [`Terms`](crate::Terms) for a clock that is behind.
    pub time: Time,
    /// Set if the change is made under a lock: the node and session that hold the lock. If that session has
    /// ended, the change fails with `Io` and has no effect.
    pub life: Option<(Slot, u32)>,
    pub change: Change,
}

/// The content of a write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Data {
    pub chunk: Chunk,
    /// The chunk's bytes, or `None` if the chunk is too large for the log. A large chunk is stored on two nodes
    /// before the operation is proposed, and the third node fetches it.
    pub bytes: Option<Bytes>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Creates an inode with the given name. Like all inode changes, it returns the inode's attributes.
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
    /// Writes at the given offset. If the offset is `None`, appends to the file when the change is applied.
    /// Returns the offset just after the written bytes.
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
    /// Releases the owner's locks in the range. `exclusive` is ignored.
    Unlock {
        ino: Ino,
        lock: Lock,
    },
    /// Reports that all processes on a node have closed these removed files.
    Closed {
        slot: Slot,
        life: u32,
        files: Vec<Ino>,
    },
    /// Like `Closed`, but only for the files that still have these change times (`ctime`). The report may be ordered late,
    /// when one of its files has got a name, was opened, and has lost that name again. Needs rules 5.
    ClosedAsOf {
        slot: Slot,
        life: u32,
        files: Vec<(Ino, Time)>,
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
    /// Replaces the extents of a range by one chunk with the same bytes. `was` is a hash of those extents. If they have
    /// changed, the merge fails with `Again`.
    Merge {
        ino: Ino,
        at: u64,
        was: Digest,
        chunk: Chunk,
    },
    /// Creates a file without a name, as `O_TMPFILE` does. It counts as removed, so it is freed unless a node opens it
    /// soon. `parent` gives it the group and the ACL that a named file would get.
    CreateUnnamed {
        parent: Ino,
        mode: u16,
        umask: u16,
        uid: u32,
        gid: u32,
    },
    /// Like `Link`, but the file may have no name yet. With `replace`, it takes the place of a file with that name.
    Name {
        ino: Ino,
        parent: Ino,
        name: Bytes,
        replace: bool,
    },
    /// Changes nothing, and is passed to every node in [`News`](crate::News).
    Hint(Hint),
    /// Sets the tree's limits on bytes and files. Existing data is kept.
    Bound {
        bytes_max: u64,
        files_max: u64,
    },
}

/// A message to the nodes on which requests wait for locks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hint {
    /// A descriptor that holds a lock on this file is being closed. If it is the last of its duplicates, the lock
    /// is released a moment after `close` has returned.
    Closing(Ino),
    Probe(Probe),
}

/// Looks for a deadlock: `origin` waits, directly or through other owners, for `lock` on the file `ino`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Probe {
    pub origin: Waiter,
    pub ino: Ino,
    pub lock: Lock,
}

/// A request that waits for a lock. A newer request compares as greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Waiter {
    /// The operation at which the request began to wait.
    pub since: Seqno,
    pub slot: Slot,
    pub ticket: u64,
    pub owner: u64,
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
    /// Reserves space, and extends the file if necessary.
    Grow = 0,
    /// Reserves space without changing the file's size.
    Keep = 1,
    /// Punches a hole without changing the file's size.
    Hole = 2,
    /// Zeroes a range, and extends the file if necessary.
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
