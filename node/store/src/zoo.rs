//! Planted bugs of the store and of SQL. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// As in Galera, a write-set is certified against the seqno at commit time, not against the snapshot of its
    /// first read.
    LastSeenAtCommit,
    /// Two transactions of one node are not certified against each other, as in Galera.
    SameOriginSkipped,
    /// Keys that were only read are not certified.
    ReadKeysDropped,
    /// Ranges that were only read are not certified.
    RangesDropped,
    /// A version that was written directly after the snapshot does not count as a conflict.
    CertWindowOffByOne,
    /// A delete leaves no tombstone, so certification misses conflicts with the delete.
    TombstonesForgotten,
    /// The written keys are added to the hash chain in the iteration order of a hash map.
    HashOrder,
    /// Applying an operation reads the real clock.
    ClockRead,
    /// A unique key is checked when the statement runs, but not during the apply.
    UniqueNotCertified,
    /// If two additions to one row follow each other, the second is acknowledged but not applied.
    AdditionLost,
    /// A transaction's snapshot moves forward even if the rows it read have changed.
    SnapshotMovesBlindly,
    /// A session that waits for a row lock is not woken.
    WaiterForgotten,
    /// A parent row is looked up when a child is written, but not certified.
    ParentNotCertified,
    /// A session that lost a named lock can still commit, because commits do not depend on the lock.
    LockNotFenced,
    /// After an ADD or DROP COLUMN, old rows are read as if they already had the new layout.
    OldRowNewSchema,
    /// Reserved and used ids do not raise the high-water mark, so ids of deleted rows are assigned again after a
    /// restart.
    IdMarkLost,
    /// The rows of one INSERT take their ids one by one, so other sessions' ids come between them.
    IdsInterleaved,
    /// Of the rows of one statement, only the first fires its triggers.
    TriggerSkipped,
    /// A write to a table that another session has locked is held up only on its own node, and not refused in the log.
    TableLockNotCertified,
    /// A transaction that gets a row from the cluster's queue goes on before its node has applied the last holder's commit.
    RowGrantedEarly,
    /// The leader does not look for cycles among the transactions that wait for rows.
    DeadlockUnseen,
    /// The apply compares unique values by their bytes, so 'Ann' on one node and 'ANN' on another both commit.
    CollationNotCertified,
    /// A node purges tombstones without regard to the open transactions of the other nodes.
    PurgedUnderOthers,
    /// A purged tombstone leaves the memory before a checkpoint has noted that it is gone.
    RemovalNotExported,
    /// A change of a database, routine or user is applied even if another one has come between.
    EditNotCertified,
    /// Of the tables of one RENAME, only one gets its new name.
    RenameHalfDone,
    /// The cluster agrees on new versions although only two nodes know them.
    AgreedByTwo,
    /// A block of ids of a single node begins with the last id of the block before it.
    DenseBlocksOverlap,
    /// The limit on memory is checked when a statement runs, but not during the apply.
    GrowthNotCertified,
    /// A node that loads a checkpoint or a snapshot does not count the memory of its index entries.
    ImportForgetsIndexes,
    /// Such a node does not count the defaults that old rows have in added columns.
    ImportForgetsDefaults,
    /// The search of a write passes over a matching row that is newer than the snapshot.
    NewRowPassedOver,
    /// With `innodb_snapshot_isolation = OFF`, writes and locking reads still see the snapshot.
    WriteSeesSnapshot,
    /// A search locks the rows that it finds, but not the gaps between them.
    GapNotLocked,
    /// A key that a write looked for and did not find is not certified.
    MissedKeyNotCertified,
    /// Each piece of a large write-set is certified and written as soon as it arrives.
    PiecesCommitAlone,
    /// A statement that is refused at its commit reports its result before the error.
    RefusedKeepsResult,
    /// A statement that fails inside a transaction keeps the rows that it has written so far.
    FailedStatementStays,
    /// A deadlock undoes only the victim's statement, and not its transaction.
    VictimStaysOpen,
    /// A reset of the connection leaves its transaction open.
    ResetKeepsTransaction,
    /// A snapshot moves forward although a range that the transaction has scanned has changed.
    SnapshotMovesPastScan,
    /// A rollback to a savepoint skips the rows that the transaction had written before it too.
    SavepointKeepsRewrite,
    /// An ALTER that pauses forgets the values that its new unique index has so far.
    AlterForgetsValues,
    /// A statement that waits for memory keeps its writes, and then runs again.
    MemoryWaitKeepsWrites,
    /// A small write does not wait for a passing shortage of memory.
    SmallWriteRefused,
    /// A transaction stays open with the writes of a statement whose answer was replaced by an error.
    ExpiredStatementStays,
    /// A statement that fails after its implicit commit tells the client to run the transaction again.
    ImplicitCommitDenied,
    /// An unknown outcome names a lock or a block of ids that the statement has needed, as if that were its commit.
    PreparationTakenForCommit,
    /// A lock on an unchanged row leaves no mark, so two holders of one row can both commit.
    LockLeavesNoMark,
    /// A node that loads a checkpoint or a snapshot does not index the marks of locks.
    ImportForgetsMarks,
    /// A changed row is not certified against the marks of locks.
    WriteIgnoresMarks,
    /// A new entry of a secondary index is not certified against the marks of gaps.
    IndexGapIgnored,
    /// A new primary key is not certified against the marks of gaps.
    PrimaryGapIgnored,
    /// An entry that leaves a secondary index leaves no mark, so a row can pass through a locked gap.
    RemovedEntryForgotten,
    /// A row that is locked and later changed is certified only from its change on.
    LockCountsFromChange,
    /// A mark for several neighbouring locks covers only the first.
    SharedMarkTooShort,
    /// A statement takes no intention lock, so `LOCK TABLES` does not see its locks.
    IntentionNotTaken,
    /// A new foreign key does not refuse the open transactions that have deleted its parents.
    ParentNotTold,
    /// The first plain read keeps the snapshot of the transaction's first statement.
    SnapshotOlderThanLock,
    /// A transaction that has only locked rows commits without the log.
    ReaderNotCertified,
    /// A statement that waits for a row of its own node is told that it is in a deadlock.
    WaiterTakenForVictim,
    /// `GET_LOCK` gives up at once, whatever its time-out is.
    GetLockDoesNotWait,
    /// A statement that waits for a locked table is not woken when the lock is released.
    TableWaiterForgotten,
    /// A node releases the named locks of its living sessions while it knows no leader.
    HeldLockFreed,
    /// A node keeps the named locks of a session that has ended.
    AbandonedLockStays,
    /// `WSREP_TRX_STATUS` never knows an outcome.
    VerdictForgotten,
    /// After a disk has got space again, its old report counts until that expires.
    SmallDiskRemembered,
    /// A leader closes the connections of its SQL clients when it loses one follower.
    PeerDownEndsSessions,
    /// The locks of `SELECT … INTO` hold only on its own node.
    IntoLocksOneNode,
    /// After `ROLLBACK TO` or a look at the catalogue, the snapshot silently stays older than a later lock.
    SnapshotStuckBeforeLock,
    /// `FOR UPDATE` locks nothing through a view that is evaluated on its own.
    ViewNotLocked,
    /// CALL uses up `SET TRANSACTION`, so the procedure's transaction has the session's level.
    CallUsesUpLevel,
    /// A statement that runs again reads the `ROW_COUNT()` of its own first attempt.
    AttemptKeepsRowCount,
    /// A session that finds a named lock taken while its release is being applied is never woken.
    UnpublishedReleaseMissed,
    /// A node that loads a checkpoint or a snapshot does not take a tombstone for a change of its table.
    ImportForgetsDeletes,
    /// An answer shows a table's new definition before all serving nodes have it.
    DefinitionNotAwaited,
    /// A handler in a function or trigger takes a conflict, so that the statement goes on with an old row.
    HandlerTakesConflict,
    /// A node tells a search that none of its open transactions is in the way.
    OpenWriteHidden,
    /// A search goes on without the answer of a silent node, and does not fence it.
    SilentNodeNotFenced,
    /// A search does not look for the rows that were committed while its question was under way.
    CommitDuringQuestionMissed,
    /// Two statements that ask about each other's rows at the same time both go on.
    AskersPassEachOther,
    /// Searches of different nodes that wait for each other are never refused.
    AskersWaitForEver,
    /// A transaction that has only read commits although a row has changed under its lock.
    ReaderLocksNotChecked,
    /// A foreign key's lock lets another node update the parent.
    ParentAllowsUpdate,
    /// The log changes a definition without a look at named locks.
    DefinitionIgnoresLocks,
    /// A session keeps its claim on a table after its change of the definition has ended.
    ClaimOutlastsDefinition,
}
