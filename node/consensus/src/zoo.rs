//! Planted bugs of replication. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// Votes and acknowledgements are sent before the corresponding records are on disk.
    AckBeforeSync,
    /// A follower acknowledges entries whose write it has deferred.
    HeldAcknowledged,
    /// The leader counts itself towards an entry's majority before the entry is on its disk.
    AckBeforeSecondSync,
    /// The proposing node answers as soon as the entry is committed, before applying it.
    AckBeforeApply,
    /// Lease mutation (a), for writes: the proposing node acknowledges a commit before it is stable.
    AckBeforeStable,
    /// Lease mutation (a), for reads: a read returns data that is not stable yet.
    ReadNotHeld,
    /// Lease mutation (b): a new leader does not wait for the previous leader's leases to expire.
    NewLeaderForgets,
    /// Lease mutation (c): the leader grants a lease request without first completing a new heartbeat round.
    NoHeartbeatRound,
    /// Lease mutation (d): the lease period starts when the grant arrives, not when the request was sent.
    LeaseFromArrival,
    /// The lease period starts at the node's newest request, not at the request that the grant answers.
    LeaseFromNewestRequest,
    /// A grant is ignored unless it answers the node's newest request.
    OnlyNewestRequest,
    /// Lease mutation (f): a lease survives a restart.
    LeaseSurvivesRestart,
    /// Lease mutation (g): the stable index advances without waiting for a node that still holds a lease.
    StableTooEarly,
    /// Lease mutation (h): the leader ignores clock drift d, and treats a lease of length L as expired after L
    /// instead of L·(1 + d).
    DriftIgnored,
    /// Lease mutation (i): a lease has no floor (minimum applied index), so a node serves reads before it has
    /// caught up.
    NoFloor,
    /// Lease mutation (j): the leader serves reads without a lease.
    LeaderReadsFreely,
    /// Lease mutation (k3): the clock stops during a pause.
    ClockStandsStill,
    /// Lease mutation (l): a leader grants leases before an entry of its own term is committed.
    GrantsTooSoon,
    /// Lease mutation (p): a lease holder must catch up only to the leader's applied index, not its commit index.
    FloorIsApplied,
    /// Lease mutation (q): a lease holder must catch up only to the stable index, not the leader's commit index.
    FloorIsStable,
    /// A lease is granted to every node that asks, however far it lags.
    GrantsToLaggards,
    /// A node is refused a lease because it has not applied all committed entries, although the leader has not
    /// applied them either.
    LeaseByCommit,
    /// A wiped node comes back under its old id and votes again.
    WipedVotes,
    /// A proposal that arrives twice is applied twice.
    DuplicateApplied,
    /// Damage in the middle of the log is treated as a torn tail and cut off.
    MiddleCutAsTail,
    /// Damage at the end of the log is cut off as a torn tail, although a mark record proves that this part was
    /// on disk. No other node is consulted.
    MarkedEndCut,
    /// A node with an older copy of its directory is not recognised, and uses a boot epoch that it has used before.
    NameUsedTwice,
    /// Term and vote are not written to disk.
    VoteForgotten,
    /// The log is truncated up to the newer of the two checkpoints, instead of the older one.
    CutAtNewest,
    /// A checkpoint becomes valid although its rows are not synced.
    SegmentNotSynced,
    /// The rows that a checkpoint has added are not read back.
    SegmentNotReadBack,
    /// Of two rows of a checkpoint with one key, the older one counts.
    OlderSegmentWins,
    /// A checkpoint stores the current state of each room, although some rooms have not applied the checkpoint's
    /// entry.
    PinnedApart,
    /// A read is answered before this node has applied its read index.
    IndexNotAwaited,
    /// Applying every sixteenth entry crashes the process.
    ApplyPanics,
    /// The checksum of a frame is not verified.
    FrameNotChecked,
    /// A failed write, as on a full disk, is treated as done.
    FailedWriteTaken,
    /// A learner says that it serves, although it does not vote yet.
    LearnerServes,
    /// A learner is counted as a voter when it is decided whether the remaining copies are a majority.
    LearnerCounted,
    /// Forced recovery removes the members of the checkpoint, and overlooks the changes in the log after it.
    BootstrapFromCheckpoint,
    /// The only voter does not start until a learner has vouched for its log, although all learners may be lost.
    OnlyVoterAwaitsWitness,
    /// A snapshot that is being read back is dropped when the leader offers a newer one.
    WholeSnapshotDropped,
    /// A snapshot is dropped if the term has changed during its transfer.
    SnapshotBoundToTerm,
    /// The entries after a snapshot are not kept beyond the usual size of the log while the snapshot is transferred.
    LogCutUnderTransfer,
    /// The third node keeps the entries after a snapshot only once the receiver has got the offer.
    LogCutAfterOffer,
    /// A checkpoint that overwrites a longer one keeps the rest of its bytes.
    OldTailKept,
    /// A probe is confirmed once its node may read, without a new entry in the log.
    ProbeSkipsLog,
    /// Writers wait for the checkpoints of their own node only, so the log of a slower node outgrows its bound.
    LagNotTold,
    /// The leader does not tell one follower that the checkpoints of the other one lag.
    LagNotRelayed,
    /// A reply times out while its node is still applying the entry that it waits for.
    UnfinishedEntryExpires,
    /// Checkpoints come at fixed distances in the log, so a write costs more the larger the cache is.
    FixedCheckpointInterval,
    /// A start that reads its log in parts loses the last entry of each part.
    ReplayDropsEntry,
    /// The log keeps its usual bounds, however little space its disk has.
    LogIgnoresDisk,
    /// The disk budget counts one checkpoint, although a node keeps two.
    OneCheckpointCounted,
    /// A node does not tell the others how much space its disk has.
    SpaceNotTold,
    /// A start trusts the end of the log, which may be only in the page cache.
    TailNotRewritten,
    /// A granted vote leaves before it is on disk.
    VoteBeforeSync,
    /// A node answers a heartbeat before the leader's term is on its disk.
    TermBeforeSync,
    /// A node reports committed entries as stored, although they are not on its disk yet.
    CommittedCountsAsStored,
    /// Applying an operation of more than 6,000 bytes crashes the process.
    LargeOperationPanics,
    /// A donor continues a transfer that its earlier process has begun, so the receiver misses keys of the cache.
    ForeignCursorServed,
    /// A new term counts as durable with the last write before the one that has it.
    TermCountedEarly,
    /// A proposal that a leader has taken is not sent again if the same node leads in a later term.
    TakenOutlastsTerm,
}
