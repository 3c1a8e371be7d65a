//! Planted bugs of the cache. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// A new time of expiry is not put into the log.
    EffectForgotten,
    /// A primary that lost its role keeps changes that were not committed.
    DeposedKeepsChanges,
    /// When a large wave of changes is split into batches, the first batch is applied without the other batches.
    HalfWave,
    /// Batches of an old term, whose wave was never completed, are applied with the next wave.
    OldBatchAccepted,
    /// An answer is sent before the changes that it shows are committed.
    ReplyBeforeCommit,
    /// A primary that lost its role sends answers that show undone changes.
    UndoneShown,
    /// A primary applies its own committed changes a second time.
    OwnWaveReplayed,
    /// A replica skips one of every 64 committed waves of changes.
    WaveSkipped,
    /// A script that fails keeps the changes that it has made so far.
    HalfScript,
    /// A read is answered although the value that it shows is not committed.
    UncommittedRead,
    /// A replica uses its own clock to decide which keys to hide as expired.
    ExpiryByOwnClock,
    /// A replica answers without asking the leader how far the log is committed.
    ReplicaReadsAtOnce,
    /// An acknowledged `async` write that is undone is not counted as lost.
    LossNotCounted,
    /// A primary that loses its role during a long command does not undo the changes that were not committed.
    DeposedUnnoticed,
    /// A client that moves to the next primary takes along a command that has already run.
    MovedCommandRepeated,
    /// A checkpoint adds the keys that have changed since the newer checkpoint to the older one.
    ChangedKeysMissed,
    /// A transaction goes on after one of its commands was refused for want of memory or disk space.
    HalfTransaction,
    /// A node that loads a checkpoint or a snapshot drops the expiry times.
    ImportForgetsExpiry,
    /// No write wakes a blocked command.
    BlockedNotWoken,
    /// A write wakes the client that has waited for the shortest time.
    NewestWokenFirst,
    /// A blocked command times out at once.
    TimeOutTooEarly,
    /// A blocked command times out only when no other one waits with a time-out.
    TimeOutTooLate,
    /// A key is removed after its expiry only if a command asks for it.
    ExpiredKeyStays,
    /// `EXEC` does not notice that a watched key has expired.
    WatchMissesExpiry,
    /// After one change of a watched key, `UNWATCH` and `DISCARD` no longer save the next transaction.
    WatchStaysDirty,
    /// `WAIT` counts two followers when one has the write.
    WaitCountsTwo,
    /// A full cache refuses reads and removals too.
    FullCacheRefusesAll,
    /// The batches that a slow step has not applied go behind those that were committed meanwhile.
    LeftOrdersOvertaken,
    /// A transaction that is rolled back keeps the effect of its `SELECT`.
    RollbackKeepsDatabase,
}
