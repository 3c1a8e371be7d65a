//! The zoo: lists all planted bugs by name, and switches them on and off.
//!
//! A simulator that misses these bugs would miss real bugs too. Bugs in the nodes exist only in a build with
//! the feature `zoo`. Other bugs are in the simulated environment, where they break a
//! guarantee that nodes rely on.

use plait_consensus::zoo as order;
use plait_replica::cache::zoo as cache;
use plait_replica::store_zoo as store;
use plait_replica::tree::zoo as files;

/// Bugs of the simulated environment. The nodes are correct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorldBug {
    /// The disk reports a sync that did not happen.
    NoSync,
    /// The clock stops while the process is paused (planted lease bug k3).
    ClockStandsStill,
    /// The clock is read before the input is received (planted lease bug k1).
    ClockReadBefore,
}

impl WorldBug {
    pub const ALL: [WorldBug; 3] = [WorldBug::NoSync, WorldBug::ClockStandsStill, WorldBug::ClockReadBefore];

    pub fn name(self) -> &'static str {
        match self {
            WorldBug::NoSync => "NoSync",
            WorldBug::ClockStandsStill => "ClockStandsStill",
            WorldBug::ClockReadBefore => "ClockReadBefore",
        }
    }
}

/// Any planted bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    World(WorldBug),
    Order(order::Bug),
    Store(store::Bug),
    Cache(cache::Bug),
    Files(files::Bug),
}

/// Name of the check that judges whole histories.
const HISTORY: &str = "history";
/// Name of the check that compares a generated scenario with its serial runs.
const SERIAL: &str = "serial";

impl Bug {
    pub fn all() -> Vec<Bug> {
        let world = WorldBug::ALL.into_iter().map(Bug::World);
        let order = order::Bug::ALL.iter().copied().map(Bug::Order);
        let store = store::Bug::ALL.iter().copied().map(Bug::Store);
        let mut all: Vec<Bug> = Vec::new();
        let cache = cache::Bug::ALL.iter().copied().map(Bug::Cache);
        let files = files::Bug::ALL.iter().copied().map(Bug::Files);
        for bug in world.chain(order).chain(store).chain(cache).chain(files) {
            // Skips duplicates: `ClockStandsStill` is implemented by the simulator, but the consensus crate lists it
            // too.
            if !all.iter().any(|b| b.name() == bug.name()) {
                all.push(bug);
            }
        }
        all
    }

    pub fn name(self) -> &'static str {
        match self {
            Bug::World(bug) => bug.name(),
            Bug::Order(bug) => bug.name(),
            Bug::Store(bug) => bug.name(),
            Bug::Cache(bug) => bug.name(),
            Bug::Files(bug) => bug.name(),
        }
    }

    pub fn room(self) -> &'static str {
        match self {
            Bug::World(_) => "world",
            Bug::Order(_) => "consensus",
            Bug::Store(_) => "store",
            Bug::Cache(_) => "cache",
            Bug::Files(_) => "files",
        }
    }

    pub fn parse(name: &str) -> Option<Bug> {
        Bug::all().into_iter().find(|bug| bug.name().eq_ignore_ascii_case(name))
    }

    /// The checks that should detect this bug. At least one listed check must fail. A failure of any other check
    /// does not count, because it does not prove that the listed checks work.
    pub fn must_be_seen_by(self) -> &'static [&'static str] {
        use order::Bug as O;
        match self {
            Bug::World(WorldBug::NoSync) => &["ack"],
            Bug::World(WorldBug::ClockStandsStill | WorldBug::ClockReadBefore) => &["lease"],
            Bug::Order(bug) => match bug {
                O::AckBeforeSync | O::HeldAcknowledged | O::AckBeforeSecondSync => &["promise", "ack"],
                O::AckBeforeApply => &["ack"],
                O::AckBeforeStable | O::ReadNotHeld | O::LeaderReadsFreely | O::IndexNotAwaited => {
                    &["ledger", "linear", "count", "fresh", HISTORY]
                }
                O::NewLeaderForgets
                | O::NoHeartbeatRound
                | O::LeaseFromArrival
                | O::LeaseFromNewestRequest
                | O::LeaseSurvivesRestart
                | O::StableTooEarly
                | O::DriftIgnored
                | O::NoFloor
                | O::ClockStandsStill
                | O::GrantsTooSoon
                | O::FloorIsApplied
                | O::FloorIsStable => &["lease"],
                O::ForeignCursorServed => &["state", "panic"],
                O::GrantsToLaggards | O::TakenOutlastsTerm => &["stall"],
                O::LeaseByCommit | O::UnfinishedEntryExpires => &["busy"],
                O::OnlyNewestRequest => &["busy", "renewal"],
                // This node votes although it has forgotten its promises. So there are two leaders, or Raft finds that
                // a committed entry is missing.
                O::WipedVotes => &["leader", "commit", "ack", "ledger", "panic", "reseed"],
                O::VoteForgotten => &["promise", "leader"],
                O::DuplicateApplied => &["chain"],
                O::MiddleCutAsTail | O::MarkedEndCut => &["commit", "ack", "ledger", "panic", "reseed"],
                O::ProbeSkipsLog => &["probe"],
                O::LagNotTold | O::LagNotRelayed => &["log"],
                O::LogIgnoresDisk | O::OneCheckpointCounted | O::SpaceNotTold => &["space"],
                O::FixedCheckpointInterval => &["cost"],
                O::ReplayDropsEntry => &["chain"],
                O::NameUsedTwice => &["names"],
                O::CutAtNewest | O::TailNotRewritten => &["open"],
                O::SegmentNotSynced | O::SegmentNotReadBack | O::OlderSegmentWins | O::OldTailKept => {
                    &["checkpoint"]
                }
                O::LearnerCounted | O::OnlyVoterAwaitsWitness => &["live"],
                O::LearnerServes
                | O::BootstrapFromCheckpoint
                | O::WholeSnapshotDropped
                | O::SnapshotBoundToTerm
                | O::LogCutAfterOffer
                | O::LogCutUnderTransfer => &["recovery"],
                O::PinnedApart => &["chain", "count", "panic", "reseed", "ack", "ledger"],
                O::ApplyPanics | O::LargeOperationPanics => &["panic"],
                O::VoteBeforeSync | O::TermBeforeSync | O::TermCountedEarly | O::CommittedCountsAsStored => {
                    &["promise"]
                }
                // The flipped bit may be in a term, a vote, an index or a client's data.
                O::FrameNotChecked => &[
                    "chain", "panic", "refused", "reseed", "commit", "leader", "ack", "ledger", "lease",
                    "total", "count", "live", "promise",
                ],
                O::FailedWriteTaken => &["promise", "ack", "commit", "ledger", "panic", "open", "reseed"],
            },
            Bug::Cache(cache::Bug::LossNotCounted) => &["loss"],
            Bug::Cache(cache::Bug::HalfTransaction) => &["outcome"],
            Bug::Cache(cache::Bug::LeftOrdersOvertaken) => &["state", "model", "chain", "panic"],
            Bug::Files(files::Bug::RefusalCountsAsCopy | files::Bug::OneSyncKeepsAll) => &["promise"],
            Bug::Cache(cache::Bug::ImportForgetsExpiry) => &["state"],
            Bug::Cache(cache::Bug::WaitCountsTwo) => &["promise"],
            Bug::Cache(bug) if needs_cache_model(bug) => &["model"],
            // A node may also detect that a change cannot be applied to its keys.
            Bug::Cache(_) => &["cache", "panic", HISTORY],
            Bug::Files(
                files::Bug::CachedBeyondLease
                | files::Bug::AttributesStayCached
                | files::Bug::KernelNotAwaited
                | files::Bug::ContentNotAwaited,
            ) => &["kernel"],
            Bug::Files(
                files::Bug::DamageCutsPack
                | files::Bug::FailedSyncRepeated
                | files::Bug::PackRemovedBeforeSync,
            ) => &["packs"],
            Bug::Files(files::Bug::SentAgainBlindly) => &["window"],
            Bug::Files(files::Bug::FetchNotRepeated) => &["stall"],
            Bug::Files(files::Bug::SleepCountsAsSilence | files::Bug::ProofEndsNewerLocks) => &["silence"],
            Bug::Files(files::Bug::BackupUnpinsContents) => &["backup"],
            Bug::Files(
                files::Bug::OwnerWithoutNode
                | files::Bug::LockWaiterForgotten
                | files::Bug::InterruptIgnored
                | files::Bug::LockCycleUnseen
                | files::Bug::HeardNodeLosesLocks
                | files::Bug::SilentNodeKeepsLocks
                | files::Bug::LateCloseFrees
                | files::Bug::AppendAtOldEnd,
            ) => &["model"],
            Bug::Files(files::Bug::ContentOnOneDisk | files::Bug::SingleSkipsDisk) => &["promise", "files"],
            Bug::Files(_) => &["files"],
            Bug::Store(bug) => checks_of_store(bug),
        }
    }

    /// True if the check named `invariant` is expected to detect this bug.
    pub fn is_seen_by(self, invariant: &str) -> bool {
        // Anomalies found in a history are named `workload/class`.
        let check = if invariant.contains('/') { HISTORY } else { invariant };
        self.must_be_seen_by().contains(&check)
    }

    /// Returns a profile whose plans can expose this bug. For most bugs, this is the requested profile, `asked`.
    // It is long because it is one table.
    pub fn profile(self, asked: &str) -> &str {
        match self {
            Bug::Order(order::Bug::SegmentNotReadBack) | Bug::Cache(cache::Bug::ChangedKeysMissed) => {
                "checkpoints"
            }
            Bug::Order(order::Bug::ProbeSkipsLog) => "probes",
            Bug::Order(
                order::Bug::LogIgnoresDisk | order::Bug::OneCheckpointCounted | order::Bug::SpaceNotTold,
            )
            | Bug::Store(store::Bug::RefusedKeepsResult)
            | Bug::Cache(cache::Bug::HalfTransaction) => crate::plan::small_disks::SMALL_DISKS,
            Bug::Order(order::Bug::LagNotTold | order::Bug::LagNotRelayed) => "floods",
            Bug::Order(order::Bug::FixedCheckpointInterval | order::Bug::ReplayDropsEntry) => "large-cache",
            Bug::Order(order::Bug::LeaseByCommit | order::Bug::UnfinishedEntryExpires) => "rebuild",
            Bug::Order(order::Bug::OnlyNewestRequest) => "distant",
            Bug::Order(order::Bug::GrantsToLaggards) => "laggards",
            Bug::Order(order::Bug::ForeignCursorServed) => "donors",
            Bug::Order(order::Bug::TermCountedEarly | order::Bug::TakenOutlastsTerm) => "terms",
            Bug::Order(
                order::Bug::LearnerServes
                | order::Bug::LearnerCounted
                | order::Bug::OnlyVoterAwaitsWitness
                | order::Bug::BootstrapFromCheckpoint
                | order::Bug::WholeSnapshotDropped
                | order::Bug::SnapshotBoundToTerm
                | order::Bug::LogCutAfterOffer
                | order::Bug::LogCutUnderTransfer,
            ) => crate::plan::RECOVERIES,
            Bug::Cache(
                cache::Bug::LossNotCounted | cache::Bug::OldBatchAccepted | cache::Bug::DeposedUnnoticed,
            )
            | Bug::Files(files::Bug::EndedLockWrites) => "failover",
            Bug::Files(files::Bug::CachedBeyondLease | files::Bug::KernelNotAwaited) => "attributes",
            Bug::Files(files::Bug::RefusalCountsAsCopy | files::Bug::OneSyncKeepsAll) => "contents",
            Bug::Files(files::Bug::MergeOverwrites | files::Bug::PackRemovedBeforeSync) => "contents",
            Bug::Store(
                store::Bug::IdsInterleaved
                | store::Bug::TableLockNotCertified
                | store::Bug::RowGrantedEarly
                | store::Bug::DeadlockUnseen,
            ) => "queues",
            Bug::Files(files::Bug::BackupUnpinsContents) => "backups",
            Bug::Files(
                files::Bug::OwnerWithoutNode
                | files::Bug::FetchNotRepeated
                | files::Bug::LockWaiterForgotten
                | files::Bug::InterruptIgnored
                | files::Bug::LockCycleUnseen
                | files::Bug::HeardNodeLosesLocks
                | files::Bug::SilentNodeKeepsLocks
                | files::Bug::LateCloseFrees
                | files::Bug::AppendAtOldEnd,
            ) => "files-model",
            Bug::Cache(cache::Bug::MovedCommandRepeated) => "handovers",
            Bug::Store(store::Bug::AgreedByTwo) => "upgrades",
            Bug::Cache(bug) if needs_cache_model(bug) => "cache-model",
            Bug::Order(order::Bug::LargeOperationPanics) => "cache-model",
            Bug::Order(order::Bug::TailNotRewritten)
            | Bug::Store(store::Bug::DenseBlocksOverlap)
            | Bug::Files(files::Bug::SingleSkipsDisk) => "single",
            Bug::Store(store::Bug::CollationNotCertified) => "names",
            Bug::Store(store::Bug::NewRowPassedOver | store::Bug::WriteSeesSnapshot) => "gaps",
            Bug::Store(
                store::Bug::LockLeavesNoMark
                | store::Bug::MissedKeyNotCertified
                | store::Bug::WriteIgnoresMarks
                | store::Bug::IndexGapIgnored
                | store::Bug::SnapshotOlderThanLock
                | store::Bug::ImportForgetsMarks,
            ) => "bookings",
            Bug::Store(
                store::Bug::GapNotLocked
                | store::Bug::PrimaryGapIgnored
                | store::Bug::RemovedEntryForgotten
                | store::Bug::LockCountsFromChange
                | store::Bug::SharedMarkTooShort
                | store::Bug::IntentionNotTaken
                | store::Bug::ParentNotTold
                | store::Bug::ParentAllowsUpdate
                | store::Bug::ReaderNotCertified,
            ) => "lockers",
            Bug::Store(
                store::Bug::OpenWriteHidden
                | store::Bug::SilentNodeNotFenced
                | store::Bug::CommitDuringQuestionMissed
                | store::Bug::AskersPassEachOther
                | store::Bug::AskersWaitForEver
                | store::Bug::ReaderLocksNotChecked
                | store::Bug::DefinitionIgnoresLocks
                | store::Bug::ClaimOutlastsDefinition,
            ) => "meetings",
            Bug::Store(store::Bug::PiecesCommitAlone) => "pieces",
            Bug::Store(store::Bug::TriggerSkipped) => "triggers",
            Bug::Store(
                store::Bug::GrowthNotCertified
                | store::Bug::ImportForgetsIndexes
                | store::Bug::ImportForgetsDefaults,
            ) => "memory",
            Bug::Store(store::Bug::PurgedUnderOthers | store::Bug::RemovalNotExported) => "purges",
            Bug::Store(store::Bug::EditNotCertified | store::Bug::RenameHalfDone) => "objects",
            Bug::Store(
                store::Bug::FailedStatementStays
                | store::Bug::VictimStaysOpen
                | store::Bug::ResetKeepsTransaction
                | store::Bug::SnapshotMovesPastScan
                | store::Bug::SavepointKeepsRewrite
                | store::Bug::AlterForgetsValues
                | store::Bug::MemoryWaitKeepsWrites
                | store::Bug::SmallWriteRefused
                | store::Bug::WaiterTakenForVictim
                | store::Bug::GetLockDoesNotWait
                | store::Bug::TableWaiterForgotten
                | store::Bug::HeldLockFreed
                | store::Bug::AbandonedLockStays
                | store::Bug::VerdictForgotten
                | store::Bug::SmallDiskRemembered
                | store::Bug::PeerDownEndsSessions
                | store::Bug::ImplicitCommitDenied
                | store::Bug::PreparationTakenForCommit
                | store::Bug::DefinitionNotAwaited
                | store::Bug::ExpiredStatementStays,
            ) => "sql-model",
            _ => asked,
        }
    }

    /// True if only a comparison of two runs of the same plan can show this bug.
    pub fn needs_twins(self) -> bool {
        matches!(self, Bug::Store(store::Bug::HashOrder | store::Bug::ClockRead))
    }

    /// True if this bug is searched for with generated scenarios, and not with plans.
    pub fn needs_scenarios(self) -> bool {
        self.is_seen_by(SERIAL)
    }

    /// True if this build contains the bug.
    pub fn built(self) -> bool {
        matches!(self, Bug::World(_)) || cfg!(feature = "zoo")
    }
}

fn needs_cache_model(bug: cache::Bug) -> bool {
    use cache::Bug as C;
    matches!(
        bug,
        C::ImportForgetsExpiry
            | C::BlockedNotWoken
            | C::LeftOrdersOvertaken
            | C::RollbackKeepsDatabase
            | C::NewestWokenFirst
            | C::TimeOutTooEarly
            | C::TimeOutTooLate
            | C::ExpiredKeyStays
            | C::WatchMissesExpiry
            | C::WatchStaysDirty
            | C::WaitCountsTwo
            | C::FullCacheRefusesAll
    )
}

fn checks_of_store(bug: store::Bug) -> &'static [&'static str] {
    use store::Bug as S;
    match bug {
        S::LastSeenAtCommit | S::SameOriginSkipped | S::CertWindowOffByOne => {
            &["count", "total", "list", HISTORY]
        }
        S::ReadKeysDropped | S::RangesDropped => &["skew", "orders", HISTORY],
        S::TombstonesForgotten => &["checkpoint", "linear"],
        S::HashOrder | S::ClockRead => &["chain", "twin"],
        S::IdMarkLost | S::IdsInterleaved => &["ids"],
        // If the first row is still there, the second one is refused as a duplicate.
        S::DenseBlocksOverlap => &["ids", "defect"],
        S::UniqueNotCertified | S::CollationNotCertified => &["seats"],
        S::AdditionLost | S::OldRowNewSchema | S::TriggerSkipped => &["count"],
        S::SnapshotMovesBlindly => &["count", "total", "linear", "skew", "list", HISTORY],
        S::WaiterForgotten | S::DeadlockUnseen | S::AskersWaitForEver | S::ClaimOutlastsDefinition => {
            &["stall"]
        }
        S::RowGrantedEarly => &["queue"],
        S::ParentNotCertified => &["orders"],
        S::LockNotFenced => &["count", "model"],
        S::TableLockNotCertified => &["count"],
        S::PurgedUnderOthers => &["horizon"],
        S::RemovalNotExported => &["checkpoint"],
        S::GrowthNotCertified => &["memory"],
        // The node gives another verdict than the others, or its count falls below zero.
        S::ImportForgetsIndexes | S::ImportForgetsDefaults => &["chain", "panic", "memory", "state"],
        S::EditNotCertified | S::RenameHalfDone => &["objects"],
        S::AgreedByTwo => &["refused"],
        S::NewRowPassedOver => &["missed", "gaps"],
        S::MissedKeyNotCertified => &["missed", "exclusion"],
        S::WriteSeesSnapshot => &["gaps"],
        S::GapNotLocked => &["gaps", "model"],
        S::LockLeavesNoMark | S::WriteIgnoresMarks | S::IndexGapIgnored | S::SnapshotOlderThanLock => {
            &["exclusion"]
        }
        S::PrimaryGapIgnored
        | S::RemovedEntryForgotten
        | S::LockCountsFromChange
        | S::SharedMarkTooShort
        | S::IntentionNotTaken
        | S::ParentNotTold
        | S::ParentAllowsUpdate
        | S::ReaderNotCertified => &["model"],
        S::OpenWriteHidden
        | S::SilentNodeNotFenced
        | S::CommitDuringQuestionMissed
        | S::AskersPassEachOther
        | S::ReaderLocksNotChecked
        | S::DefinitionIgnoresLocks => &["one-server"],
        S::ImportForgetsMarks => &["chain", "state"],
        S::FailedStatementStays
        | S::VictimStaysOpen
        | S::ResetKeepsTransaction
        | S::SnapshotMovesPastScan
        | S::SavepointKeepsRewrite
        | S::MemoryWaitKeepsWrites
        | S::SmallWriteRefused
        | S::WaiterTakenForVictim
        | S::GetLockDoesNotWait
        | S::TableWaiterForgotten
        | S::HeldLockFreed
        | S::AbandonedLockStays
        | S::VerdictForgotten
        | S::SmallDiskRemembered
        | S::ImplicitCommitDenied
        | S::PreparationTakenForCommit
        | S::DefinitionNotAwaited
        | S::ExpiredStatementStays => &["model"],
        S::AlterForgetsValues => &["model", "chain"],
        S::IntoLocksOneNode
        | S::SnapshotStuckBeforeLock
        | S::ViewNotLocked
        | S::CallUsesUpLevel
        | S::HandlerTakesConflict
        | S::AttemptKeepsRowCount => &[SERIAL, "error 1213"],
        S::UnpublishedReleaseMissed => &[SERIAL, "invariant"],
        S::PeerDownEndsSessions => &["cause"],
        S::ImportForgetsDeletes => &["state"],
        S::RefusedKeepsResult => &["outcome"],
        S::PiecesCommitAlone => &["total", "ledger", "orders", "seats"],
    }
}

/// Switches on one bug in this whole process, and switches off all others.
pub fn release(bug: Option<Bug>) {
    #[cfg(feature = "zoo")]
    {
        order::set(match bug {
            Some(Bug::Order(bug)) => Some(bug),
            _ => None,
        });
        store::set(match bug {
            Some(Bug::Store(bug)) => Some(bug),
            _ => None,
        });
        cache::set(match bug {
            Some(Bug::Cache(bug)) => Some(bug),
            _ => None,
        });
        files::set(match bug {
            Some(Bug::Files(bug)) => Some(bug),
            _ => None,
        });
    }
    assert!(bug.is_none_or(Bug::built), "a bug that this build does not have was asked for");
}

/// Returns the bug if it belongs to the simulated environment.
pub fn world_bug(bug: Option<Bug>) -> Option<WorldBug> {
    match bug {
        Some(Bug::World(bug)) => Some(bug),
        _ => None,
    }
}
