//! Planted bugs of the cache. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// A new time of expiry is not put into the log.
    EffectForgotten,
    /// A primary that lost its role keeps changes that were not committed.
    DeposedKeepsChanges,
    /// The first batch of a large wave is applied without the rest of the wave.
    HalfWave,
    /// An answer is sent before the changes that it shows are committed.
    ReplyBeforeCommit,
    /// A primary that lost its role sends answers that show undone changes.
    UndoneShown,
    /// A primary makes its own committed changes a second time.
    OwnWaveReplayed,
    /// A replica leaves out one committed wave in 64.
    WaveSkipped,
    /// A script that fails keeps the changes that it has made so far.
    HalfScript,
    /// A read is answered although the value that it shows is not committed.
    UncommittedRead,
    /// A replica hides expired keys by its own clock.
    ExpiryByOwnClock,
    /// A replica answers without asking the leader how far the log is committed.
    ReplicaReadsAtOnce,
    /// An acknowledged `async` write that is undone is not counted as lost.
    LossNotCounted,
}
