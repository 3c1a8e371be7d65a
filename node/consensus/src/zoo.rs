//! Planted bugs of replication. See [`plait_base::zoo`].

plait_base::planted_bugs! {
    /// Votes and acknowledgements leave before they are on disk.
    AckBeforeSync,
    /// A follower acknowledges entries whose write it has deferred.
    HeldAcknowledged,
    /// The leader counts its own entry before its own disk has it.
    AckBeforeSecondSync,
    /// The origin answers when the entry is committed, before it is applied on the answering node.
    AckBeforeApply,
    /// Lease mutation a, writer's side: the origin answers a commit without waiting until it is stable.
    AckBeforeStable,
    /// Lease mutation a, reader's side: a read returns what is not stable yet.
    ReadNotHeld,
    /// Lease mutation b: a new leader does not wait for leases of its predecessor.
    NewLeaderForgets,
    /// Lease mutation c: a lease is granted without a heartbeat round after the request.
    NoHeartbeatRound,
    /// Lease mutation d: the lease counts from the answer's arrival, not from the request.
    LeaseFromArrival,
    /// Lease mutation f: a lease survives a restart.
    LeaseSurvivesRestart,
    /// Lease mutation g: the stable index rises past a node whose lease still runs.
    StableTooEarly,
    /// Lease mutation h: the leader considers a lease expired after L, not after L·(1 + d).
    DriftIgnored,
    /// Lease mutation i: there is no floor, so a node serves reads before it has caught up.
    NoFloor,
    /// Lease mutation j: the leader serves reads without a lease.
    LeaderReadsFreely,
    /// Lease mutation k3: the clock stands still during a pause.
    ClockStandsStill,
    /// Lease mutation l: a leader grants leases before an entry of its own term is committed.
    GrantsTooSoon,
    /// Lease mutation p: the floor is what the leader has applied.
    FloorIsApplied,
    /// Lease mutation q: the floor is the stable index.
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
    /// A damaged middle of the log is cut as if it were a torn tail.
    MiddleCutAsTail,
    /// The damaged end of the log is cut as a torn tail although a mark proves that it was on disk, and no
    /// other node is asked.
    MarkedEndCut,
    /// A node with an older copy of its directory is not recognised, and uses a boot epoch that it has used before.
    NameUsedTwice,
    /// Term and vote are not written to disk.
    VoteForgotten,
    /// The log is cut at the newest checkpoint, not at the older one.
    CutAtNewest,
    /// A checkpoint stores the current state of each room, although some rooms have not applied the checkpoint's
    /// entry.
    PinnedApart,
    /// A read is answered before this node has applied its read index.
    IndexNotAwaited,
    /// Every sixteenth entry ends the process that applies it.
    ApplyPanics,
    /// The checksum of a frame is not verified.
    FrameNotChecked,
    /// A failed write, as on a full disk, is treated as done.
    FailedWriteTaken,
}
