//! Each planted bug must make one of the tests fail.
//!
//! A bug is enabled for a whole process, so this test starts the test binary once for each bug.

use plait_store::zoo::{Bug, set};
use std::process::Command;

const CHOICE: &str = "PLAIT_STORE_BUG";

#[allow(clippy::disallowed_methods)]
pub fn plant() {
    if let Ok(name) = std::env::var(CHOICE) {
        set(Some(Bug::parse(&name).expect("the parent names a bug")));
    }
}

/// The test that must fail; `None` for bugs that the row store's own tests or the simulator detect.
fn must_fail(bug: Bug) -> Option<&'static str> {
    Some(match bug {
        Bug::LastSeenAtCommit | Bug::SameOriginSkipped | Bug::CertWindowOffByOne => SERIAL,
        Bug::ReadKeysDropped | Bug::RangesDropped | Bug::TombstonesForgotten => SERIAL,
        Bug::HashOrder | Bug::ClockRead | Bug::SharedMarkTooShort | Bug::ParentNotTold => return None,
        Bug::IntoLocksOneNode
        | Bug::SnapshotStuckBeforeLock
        | Bug::ViewNotLocked
        | Bug::CallUsesUpLevel
        | Bug::UnpublishedReleaseMissed
        | Bug::ImportForgetsDeletes
        | Bug::DefinitionNotAwaited
        | Bug::HandlerTakesConflict
        | Bug::AttemptKeepsRowCount => return None,
        Bug::IdsInterleaved | Bug::TriggerSkipped | Bug::CollationNotCertified => return None,
        Bug::TableLockNotCertified | Bug::RowGrantedEarly | Bug::DeadlockUnseen => return None,
        Bug::PurgedUnderOthers
        | Bug::PiecesCommitAlone
        | Bug::RemovalNotExported
        | Bug::DenseBlocksOverlap => return None,
        Bug::CommitDuringQuestionMissed | Bug::AskersPassEachOther => return None,
        Bug::EditNotCertified | Bug::RenameHalfDone | Bug::AgreedByTwo => return None,
        Bug::FailedStatementStays
        | Bug::VictimStaysOpen
        | Bug::ResetKeepsTransaction
        | Bug::SnapshotMovesPastScan
        | Bug::SavepointKeepsRewrite
        | Bug::AlterForgetsValues
        | Bug::MemoryWaitKeepsWrites
        | Bug::SmallWriteRefused
        | Bug::WaiterTakenForVictim
        | Bug::GetLockDoesNotWait
        | Bug::TableWaiterForgotten
        | Bug::HeldLockFreed
        | Bug::AbandonedLockStays
        | Bug::VerdictForgotten
        | Bug::SmallDiskRemembered
        | Bug::PeerDownEndsSessions
        | Bug::ExpiredStatementStays => return None,
        Bug::GrowthNotCertified => "memory::of_two_transactions_that_fit_alone_the_second_is_refused",
        Bug::ImportForgetsIndexes | Bug::ImportForgetsDefaults => {
            "memory::a_node_that_has_joined_counts_as_the_others_do"
        }
        Bug::RefusedKeepsResult => "outcomes::a_statement_whose_operation_is_refused_gets_only_the_error",
        Bug::ImplicitCommitDenied => {
            "outcomes::no_error_after_an_implicit_commit_asks_to_repeat_the_transaction"
        }
        Bug::PreparationTakenForCommit => "outcomes::only_the_commit_itself_has_an_unknown_outcome",
        Bug::UniqueNotCertified => "indexes::apply_checks_unique_values_again",
        Bug::AdditionLost => "add::additions_of_three_nodes_to_one_row_all_happen",
        Bug::SnapshotMovesBlindly => "queues::a_snapshot_moves_on_while_what_was_read_stands",
        Bug::WaiterForgotten => "queues::the_second_writer_of_a_row_waits_and_then_writes",
        Bug::ParentNotCertified => "foreign::of_two_that_would_leave_an_orphan_the_second_is_refused",
        Bug::LockNotFenced => "named::who_lost_a_lock_commits_nothing_under_it",
        Bug::OldRowNewSchema => "layouts::old_rows_read_as_if_they_had_been_copied",
        Bug::NewRowPassedOver | Bug::WriteSeesSnapshot | Bug::GapNotLocked | Bug::MissedKeyNotCertified => {
            "locks::scripts_of_several_sessions"
        }
        Bug::LockLeavesNoMark
        | Bug::ImportForgetsMarks
        | Bug::WriteIgnoresMarks
        | Bug::IndexGapIgnored
        | Bug::SnapshotOlderThanLock
        | Bug::PrimaryGapIgnored
        | Bug::RemovedEntryForgotten
        | Bug::LockCountsFromChange
        | Bug::IntentionNotTaken
        | Bug::OpenWriteHidden
        | Bug::SilentNodeNotFenced
        | Bug::AskersWaitForEver
        | Bug::ReaderLocksNotChecked
        | Bug::ParentAllowsUpdate
        | Bug::DefinitionIgnoresLocks
        | Bug::ClaimOutlastsDefinition
        | Bug::ReaderNotCertified => "locks::scripts_of_several_sessions",
        Bug::IdMarkLost => "ids::no_id_is_handed_out_twice_nor_outside_its_class",
    })
}

const SERIAL: &str = "serial::transactions_are_as_isolated_as_their_level_says";

#[test]
fn every_bug_is_seen() {
    let binary = std::env::current_exe().expect("a test runs from a file");
    for bug in Bug::ALL {
        assert_eq!(Bug::parse(bug.name()), Some(*bug));
        let Some(test) = must_fail(*bug) else { continue };
        let run = Command::new(&binary)
            .args(["--exact", test])
            .env(CHOICE, bug.name())
            .env("PROPTEST_MAX_SHRINK_ITERS", "0")
            .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")
            .output()
            .expect("the test binary can be started");
        let said = String::from_utf8_lossy(&run.stdout);
        assert!(said.contains("running 1 test"), "{}: {said}", bug.name());
        assert!(!run.status.success(), "{} was not seen by {}", bug.name(), test);
    }
}
