//! The list of rare paths. Saved plans contain these names, so a name must stay.

/// The most that a client can notice when a site is forced, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impact {
    /// The site is only a mark. Workloads, tiny limits or other sites lead to it.
    Unforced,
    /// An answer comes later.
    Delay,
    /// A statement is undone and runs again. It may skip generated ids.
    Rerun,
    /// A transaction may wait for another one, or lose against it, although they use different rows.
    Conflict,
    /// A request gets an error.
    Refusal,
}

/// Names of paths that no longer exist. Saved plans may contain them, and a hunt reports them as never taken.
pub const RETIRED: [&str; 5] =
    ["CommitCut", "CommitPaused", "ReplayDiffered", "ReplayGivenUp", "ReplayRestarted"];

macro_rules! sites {
    ($($(#[$doc:meta])* $name:ident: $impact:ident, $per_mille:literal;)*) => {
        /// A path that pauses, waits, refuses or undoes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Site { $($(#[$doc])* $name),* }

        impl Site {
            pub const ALL: &[Site] = &[$(Site::$name),*];

            pub fn name(self) -> &'static str {
                match self { $(Site::$name => stringify!($name)),* }
            }

            pub fn impact(self) -> Impact {
                match self { $(Site::$name => Impact::$impact),* }
            }

            /// The highest probability that a seed draws for this site, in thousandths. Requests are still prompt with it.
            pub fn per_mille_max(self) -> u64 {
                match self { $(Site::$name => $per_mille),* }
            }
        }
    };
}

sites! {
    /// A statement's slice gets a tiny budget.
    StatementCut: Delay, 700;
    /// A room applies an operation with a tiny budget.
    ApplyCut: Delay, 300;
    /// An ALTER passes over its rows with a tiny budget.
    AlterCut: Delay, 1000;
    /// Old versions are freed with a tiny budget.
    CollectCut: Delay, 300;
    /// A checkpoint exports a tiny batch.
    CheckpointCut: Delay, 300;
    /// The cache runs its commands with a tiny budget.
    CacheCommandsCut: Delay, 700;
    /// The cache applies the log with a tiny budget.
    CacheApplyCut: Delay, 500;
    /// A step of the cache keeps the keys for some milliseconds, while the node goes on.
    CacheStepLate: Delay, 100;
    /// An operation of SQL waits as if for disk space.
    OperationParked: Delay, 100;
    /// The cache's writes wait as if for a checkpoint.
    CacheWritesHeld: Delay, 100;
    /// A change of the files waits as if for a checkpoint.
    FileChangeHeld: Delay, 100;
    /// The waiting requests for file locks are proposed again.
    FileLocksRepeated: Delay, 20;
    /// Raft does not take a group of proposals, so it returns to the leader's queue.
    GroupPutBack: Delay, 50;
    /// A proposal is sent again before its receipt is late.
    ProposalResent: Delay, 20;
    /// A follower writes deferred entries at once.
    DeferredWriteForced: Delay, 300;
    /// The offer of a snapshot waits as if for a checkpoint.
    SnapshotOfferKept: Delay, 500;
    /// The donor releases a snapshot that is being fetched.
    SnapshotReleased: Delay, 8;
    /// A chunk of another snapshot arrives just before the awaited one.
    StrayChunkSent: Delay, 300;
    /// The oldest plan leaves the cache of plans.
    PlanEvicted: Delay, 500;
    /// A COMMIT waits for memory, and begins again.
    CommitAwaitsMemory: Delay, 20;
    /// The apply of SQL's next entry waits for memory.
    ApplyAwaitsMemory: Delay, 500;
    /// A follower drops entries, as if it had too many that it has not applied.
    BacklogDropped: Delay, 4;
    /// The first request for a chunk is lost on its way.
    FetchLost: Delay, 700;

    /// A statement is undone to wait for memory.
    MemoryAwaited: Rerun, 300;
    /// A session finds no lease for one slice.
    LeaseMissed: Rerun, 50;

    /// A statement that has lost a conflict locks its tables.
    StatementStarved: Conflict, 1000;
    /// A shared lock on a row merges those of its table into a range.
    ReadKeysMerged: Conflict, 300;
    /// So does a shared lock on a range.
    ReadRangesMerged: Conflict, 300;
    /// A transaction stops tracking its plain reads, so its snapshot can't move.
    ReadsUntracked: Conflict, 100;
    /// A locking scan locks the rest of its range at once.
    ScanLocksRest: Conflict, 500;
    /// A statement does not ask the cluster's queues for its rows.
    RowQueueSkipped: Conflict, 200;
    /// A transaction does not keep a row lock, as if it had too many.
    RowLockNotKept: Conflict, 100;

    /// A proposal is refused as if the limit on waiting ones were 0.
    ProposalRefused: Refusal, 150;
    /// A statement is refused after a slice, as if for memory.
    StatementRefused: Refusal, 30;
    /// A write-set is refused as if for memory.
    CommitRefused: Refusal, 50;
    /// An operation of SQL is refused as if for disk space.
    OperationRefused: Refusal, 50;
    /// The wait for a lock times out.
    LockWaitExpired: Refusal, 200;
    /// A change of the cache is refused as if for memory.
    CacheChangeRefused: Refusal, 50;

    /// A statement has used up its slice.
    StatementPaused: Unforced, 0;
    /// A statement waits until its client asks for more rows.
    AnswerInParts: Unforced, 0;
    /// A statement waits for a block of ids.
    IdsAwaited: Unforced, 0;
    /// A statement is undone to wait for a lock.
    RowLockAwaited: Unforced, 0;
    /// A statement has used a table that another session has locked.
    TableLockAwaited: Unforced, 0;
    /// A search waits for a transaction of another node.
    OtherNodeAwaited: Unforced, 0;
    /// A search runs again, because another node has committed among its keys before that node answered.
    SearchOvertaken: Unforced, 0;
    /// The log answers a search in place of a silent node.
    NodeFenced: Unforced, 0;
    /// A search has asked too often, and leaves its conflicts to certification.
    SearchCertified: Unforced, 0;
    /// A change of a definition waits for a locked table.
    DefinitionAwaitsTable: Unforced, 0;
    /// A waiting statement is the victim of a deadlock.
    DeadlockLost: Unforced, 0;
    /// A statement runs again in a new transaction of its own.
    StatementRetried: Unforced, 0;
    /// A statement of an open transaction is undone after a conflict.
    WinnerAwaited: Unforced, 0;
    /// A failed statement is undone, and its transaction goes on.
    StatementUndone: Unforced, 0;
    /// KILL has ended a running statement.
    StatementInterrupted: Unforced, 0;
    /// A write-set travels in pieces.
    PieceSent: Unforced, 0;
    /// The actions of a foreign key have used up a slice.
    CascadePaused: Unforced, 0;
    /// The apply of a write-set has used up its budget.
    WriteSetPaused: Unforced, 0;
    /// An ALTER has used up its budget between two rows.
    AlterPaused: Unforced, 0;
    /// An ALTER has failed at one of its rows.
    AlterRefused: Unforced, 0;
    /// A session was ended for its memory.
    SessionEnded: Unforced, 0;
    /// The disks have no room for an operation of SQL.
    DiskRefused: Unforced, 0;
    /// A chunk does not belong to the snapshot that is being received.
    StrayChunkIgnored: Unforced, 0;
    /// A script or a transaction of the cache has used up its budget.
    CacheSuspended: Unforced, 0;
    /// The apply of the cache's changes has used up its budget.
    CacheWavePaused: Unforced, 0;
    /// A former primary undoes its uncommitted changes.
    CacheWaveUndone: Unforced, 0;
    /// A refused transaction of the cache is undone.
    CacheRolledBack: Unforced, 0;
    /// The apply of a change of the files has used up its budget.
    FileChangePaused: Unforced, 0;
    /// A change of the files is refused for memory or disk space.
    FileChangeRefused: Unforced, 0;
    /// A request waits for a file lock.
    FileLockAwaited: Unforced, 0;
}
