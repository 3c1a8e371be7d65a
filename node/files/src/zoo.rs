//! Planted bugs of the files. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// An append uses the file size from before the current log entry, instead of the current size.
    AppendAtOldEnd,
    /// A rename does not remove the old name.
    RenameKeepsOldName,
    /// A removed file is freed as soon as one node has closed it.
    FreedTooEarly,
    /// A lock is not released when its node's session (`life`) ends.
    LockOutlivesNode,
    /// A hole keeps the old content.
    HoleKeepsContent,
    /// A write made under a lock succeeds even though the lock was lost when the node's session (`life`) ended.
    EndedLockWrites,
    /// A large write is in the log before another node has its content.
    ContentOnOneDisk,
    /// The kernel may cache an answer beyond the end of the node's lease.
    CachedBeyondLease,
    /// Cached attributes are not invalidated when their inode changes.
    AttributesStayCached,
    /// A change is reported as applied while the kernel may still use a directory's old name.
    KernelNotAwaited,
    /// A start cuts a pack off at its first damaged record.
    DamageCutsPack,
    /// A failed sync of a pack is repeated, and the second answer is believed.
    FailedSyncRepeated,
    /// A compacted pack is removed before the copies of its chunks are synced.
    PackRemovedBeforeSync,
    /// A merge replaces its range even if a write has changed the range meanwhile.
    MergeOverwrites,
    /// Pieces of a chunk are sent again after a fixed time, although they may still be on their way.
    SentAgainBlindly,
    /// A lost request for a chunk is not sent again while its peer sends other chunks.
    FetchNotRepeated,
    /// A leader counts the time for which it slept as the silence of the other nodes.
    SleepCountsAsSilence,
    /// A write is reported as applied while the kernel still has the old size of the open file.
    ContentNotAwaited,
    /// A write is applied although the one before it is missing, and leaves a hole.
    WriteOvertakes,
    /// An uploaded file still counts as removed after it has got its name.
    NamedFileFreed,
    /// The contents of removed files are dropped although a backup still needs them.
    BackupUnpinsContents,
    /// A single node puts a large write into the log before its content is on disk.
    SingleSkipsDisk,
    /// The proof of a process's death also ends the locks of its node's next process.
    ProofEndsNewerLocks,
    /// The owners of two locks are compared without their nodes.
    OwnerWithoutNode,
    /// A request that waits for a lock is not proposed again when the lock is released.
    LockWaiterForgotten,
    /// A signal does not end the wait for a lock.
    InterruptIgnored,
    /// A leader ends the locks of all other nodes when one of them is silent.
    HeardNodeLosesLocks,
    /// A leader never releases the locks of a silent node.
    SilentNodeKeepsLocks,
    /// A peer's refusal of a chunk counts as its copy.
    RefusalCountsAsCopy,
    /// One sync lets the log go for all contents in it, also for those that are not synced yet.
    OneSyncKeepsAll,
    /// A node's report that it has closed a removed file also counts if the file has changed since.
    LateCloseFrees,
    /// A request that waits for a lock in a cycle never gets `EDEADLK`.
    LockCycleUnseen,
}
