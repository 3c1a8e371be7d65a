//! Planted bugs of the store and of SQL. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// A write-set carries the position at the commit instead of the snapshot of the first read, as in Galera.
    LastSeenAtCommit,
    /// Two transactions of one node are not certified against each other, as in Galera.
    SameOriginSkipped,
    /// Keys that were only read are not certified.
    ReadKeysDropped,
    /// Ranges that were only read are not certified.
    RangesDropped,
    /// A version that was written directly after the snapshot does not count as a conflict.
    CertWindowOffByOne,
    /// A delete leaves no tombstone against which later write-sets could be certified.
    TombstonesForgotten,
    /// The hash chain reads the written keys in the order of a hash map.
    HashOrder,
    /// Applying an operation reads the real clock.
    ClockRead,
    /// A unique key is checked when the statement runs, but not during the apply.
    UniqueNotCertified,
    /// If two additions to one row follow each other, the second is acknowledged but not applied.
    AdditionLost,
    /// A transaction's snapshot moves forward even if its reads have changed.
    SnapshotMovesBlindly,
    /// A session that waits for a row lock is not woken.
    WaiterForgotten,
    /// A parent row is looked up when a child is written, but not certified.
    ParentNotCertified,
    /// A session that lost a named lock can still commit, because commits do not depend on the lock.
    LockNotFenced,
    /// A transaction that is replayed at COMMIT is committed even if its statements return different results.
    ReplayBlind,
    /// A row that was written before an ADD or DROP COLUMN is read with the current columns.
    OldRowNewSchema,
    /// Reserved and used ids do not raise the high-water mark, so ids of deleted rows are assigned again after a
    /// restart.
    IdMarkLost,
}
