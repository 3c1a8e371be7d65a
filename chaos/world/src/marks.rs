//! Coverage marks: rare situations that test runs must sometimes reach.
//!
//! An invariant proves nothing about a situation that never occurs. So each rare situation has a name, and a
//! run records which situations it has reached. A long hunt fails if a mark was never reached, because a
//! change to the plan or to the nodes has then silently removed that situation from the tests.
//! A mark does not say whether a run is correct. The `invariant`s decide that.

pub use plait_base::rare::Site;

macro_rules! marks {
    ($($(#[doc = $doc:literal])* $mark:ident => $name:literal),* $(,)?) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Mark { $($(#[doc = $doc])* $mark),* }

        impl Mark {
            pub const ALL: &[Mark] = &[$(Mark::$mark),*];
            pub const NAMES: &[&str] = &[$($name),*];
        }
    };
}

marks! {
    /// An incomplete record was found at the end of the log, and cut off.
    TornTailCut => "torn tail cut",
    /// A machine lost power, and some of its unsynced writes were lost.
    UnsyncedLost => "unsynced write lost",
    /// A machine lost power, and an unsynced write was written only in part.
    UnsyncedTorn => "unsynced write torn",
    /// A process died before its start was recorded on disk, so the next process reuses the same start number.
    DiedBeforeStart => "died before its start was durable",
    /// A process died after applying entries that were not on its own disk. Applying them is allowed because two
    /// other disks have them.
    DiedAhead => "died having applied what its disk lacked",
    /// All three nodes were down at once.
    AllDown => "all three down",
    DiskFailed => "stopped by its disk",
    LogDamaged => "started empty, its log was damaged",
    /// A node's data directory contained less of the log than the other nodes knew it had stored.
    OldCopyFound => "older copy of a directory recognised",
    /// A node started with confirmation from only one peer, because the other peer did not answer.
    OneWitness => "took part on the word of one other node",
    LogCut => "log cut",
    CheckpointFailed => "checkpoint failed",
    CheckpointCutOff => "died while writing a checkpoint",
    CheckpointUnreadable => "started from the older checkpoint, or none",
    /// A leader learned of a higher term, or lost its majority.
    Deposed => "leader deposed",
    HandedOver => "leader with a slow disk handed over",
    TwoLeaders => "two nodes led at once, in two terms",
    LeaderDiedWithWrite => "leader died, another node's write under way",
    LeaderChangedWithWrite => "leader changed, a write under way",
    /// A duplicate proposal was answered with the verdict of the original proposal.
    DuplicateAnswered => "duplicate answered with the first verdict",
    ConflictRefused => "write-set refused by certification",
    ReplyHeld => "reply held until it was stable",
    HoldExpired => "reply's stable position came too late",
    UnknownAtDeadline => "commit's outcome unknown at its deadline",
    RefusedUnsent => "commit refused, never sent to a leader",
    UnknownWasDone => "unknown outcome that was done",
    UnknownWasNot => "unknown outcome that was not done",
    NotPrimary => "node refused to serve",
    LeaseRefused => "lease refused to a node that lags",
    LeaseLostByGap => "lease dropped after a gap between ticks",
    /// A node was paused for longer than a lease, and frames were waiting for it.
    WokeLate => "woke after its lease, frames waiting",
    DeathProved => "lease ended by a proof of death",
    /// Proof that a node's process had died arrived after the node had already restarted.
    ProofCameLate => "proof of death came after the next start",
    FrameOfOldConnection => "frame for a process that is gone",
    LearnerAdded => "empty node taken in as a learner",
    VoterAdded => "learner made a voter",
    MemberRemoved => "old incarnation removed",
    SnapshotInstalled => "snapshot installed",
    SnapshotResumed => "snapshot resumed after silence",
    SnapshotFailed => "snapshot given up",
    ReceiverDied => "died while receiving a snapshot",
    LockFreed => "named lock taken back after its session",
    LockGivenAway => "named lock of a silent node given away",
    LockFreedByEpoch => "named lock taken back after its node's earlier start",
    /// An addition was replicated as a statement, and its row changed between proposing and applying the
    /// addition.
    AddedOverNewer => "ordered addition done on a newer row",
    /// A node died with reserved ids that no client had received, and reserved new ids after its restart.
    IdsSkipped => "reserved ids lost and skipped",
    SchemaMoved => "table altered between a read and its commit",
    /// A new leader has applied entries that are not stable yet, because an earlier leader's lease may still be
    /// valid.
    PredecessorAwaited => "new leader waited for its predecessor's grants",
    /// A follower needed old entries, and the leader had to read them from disk.
    ReadBack => "old entries read back from disk",
    LogCutUnderLagging => "log cut below what another member lacks",
    DamageReplaced => "damaged log replaced from a peer",
    WipedRejoined => "wiped node whole again",
    MinorityRefusedRead => "node without a majority refused a read",
    FullInCommit => "disk full while clients waited for this leader",
    FrameSpoiled => "spoiled frame refused, its connection dropped",
    UpgradeDone => "all three restarted one after the other",
    EntryRefused => "took no part from an entry that it cannot apply",
    DonorDied => "donor of a snapshot died",
    ContentDamaged => "damaged content found by a read",
    ExtentsMerged => "extents joined for a merge",
    /// A node was wiped within moments after another one had begun to serve again.
    WipedInARow => "wiped right after another node's rejoin",
    BootstrapAfterRejoin => "forced recovery after a node was replaced",
    BootstrapWithTwoCopies => "forced recovery although two copies were left",
    BootstrapFromLearner => "forced recovery from a node without a vote",
    LongReadBack => "snapshot installed after a long read-back",
    InstalledUnderNewLeader => "snapshot installed in a later term",
}

impl Mark {
    /// The marks that only the profile `recoveries` reaches.
    pub const OF_RECOVERIES: [Mark; 6] = [
        Mark::WipedInARow,
        Mark::BootstrapAfterRejoin,
        Mark::BootstrapWithTwoCopies,
        Mark::BootstrapFromLearner,
        Mark::LongReadBack,
        Mark::InstalledUnderNewLeader,
    ];
}

/// A set of marks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Marks(u128);

const _: () = assert!(Mark::ALL.len() <= 128, "a set of marks is one number");

impl Marks {
    pub fn set(&mut self, mark: Mark) {
        self.0 |= 1 << mark as u8;
    }

    pub fn has(self, mark: Mark) -> bool {
        self.0 & 1 << mark as u8 != 0
    }

    pub fn names(self) -> Vec<&'static str> {
        let all = Mark::ALL.iter().zip(Mark::NAMES);
        all.filter(|(mark, _)| self.has(**mark)).map(|(_, name)| *name).collect()
    }
}

impl serde::Serialize for Marks {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.names().serialize(serializer)
    }
}
