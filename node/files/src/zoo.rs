//! Planted bugs of the files. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// Content is appended where the file ended before this log entry.
    AppendAtOldEnd,
    /// A rename leaves the old name.
    RenameKeepsOldName,
    /// A removed file is freed as soon as one node has closed it.
    FreedTooEarly,
    /// A lock is not released when its node's session (`life`) ends.
    LockOutlivesNode,
    /// A hole keeps the old content.
    HoleKeepsContent,
    /// A write under a lock takes effect although the lock has ended with its node's session (`life`).
    EndedLockWrites,
    /// A large write is in the log before another node has its content.
    ContentOnOneDisk,
}
