//! Planted bugs: each of them must make a test of this crate fail.
//!
//! A bug is enabled for a whole process, so this test starts the test binary once for each bug.

use crate::zoo::{Bug, set};
use std::process::Command;

const CHOICE: &str = "PLAIT_FILES_BUG";

#[allow(clippy::disallowed_methods)]
pub fn plant() {
    if let Ok(name) = std::env::var(CHOICE) {
        set(Some(Bug::parse(&name).expect("the parent names a bug")));
    }
}

#[test]
fn every_planted_bug_is_seen() {
    let binary = std::env::current_exe().expect("a test runs from a file");
    for bug in Bug::ALL {
        let test = match bug {
            Bug::RenameKeepsOldName | Bug::HoleKeepsContent | Bug::FreedTooEarly | Bug::LockOutlivesNode => {
                "tests::scripts::scripts_give_the_answers_that_they_say"
            }
            Bug::CachedBeyondLease | Bug::AttributesStayCached | Bug::KernelNotAwaited => {
                "tests::kernel::no_schedule_is_stale_or_stuck"
            }
            // These bugs appear only with several nodes, so the simulator must find them.
            Bug::EndedLockWrites
            | Bug::ContentOnOneDisk
            | Bug::RefusalCountsAsCopy
            | Bug::OneSyncKeepsAll
            | Bug::SentAgainBlindly
            | Bug::FetchNotRepeated
            | Bug::ContentNotAwaited
            | Bug::BackupUnpinsContents
            | Bug::ProofEndsNewerLocks
            | Bug::OwnerWithoutNode
            | Bug::LockWaiterForgotten
            | Bug::InterruptIgnored
            | Bug::LockCycleUnseen
            | Bug::HeardNodeLosesLocks
            | Bug::SilentNodeKeepsLocks
            | Bug::SleepCountsAsSilence => continue,
            // These need a whole node or the simulator's model, so the simulator must find them too.
            Bug::SingleSkipsDisk | Bug::AppendAtOldEnd => continue,
            Bug::DamageCutsPack => "packs::tests::any_flipped_bit_costs_one_chunk_at_most",
            Bug::FailedSyncRepeated | Bug::PackRemovedBeforeSync => {
                "packs::tests::kept_chunks_survive_failed_syncs_full_disks_and_power_losses"
            }
            Bug::MergeOverwrites => "tests::merges::merges_change_nothing_that_a_reader_sees",
            Bug::WriteOvertakes => "tests::terms::a_write_that_overtakes_an_earlier_one_is_refused",
            Bug::LateCloseFrees => "tests::terms::a_late_report_does_not_close_a_file_that_was_removed_again",
            Bug::NamedFileFreed => {
                "tests::terms::a_file_without_a_name_is_freed_with_its_session_unless_it_gets_one"
            }
        };
        let run = Command::new(&binary)
            .args(["--exact", test])
            .env(CHOICE, bug.name())
            .env_remove("PLAIT_GOLDEN")
            .env("PROPTEST_MAX_SHRINK_ITERS", "0")
            .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")
            .output()
            .expect("the test binary can be started");
        let said = String::from_utf8_lossy(&run.stdout);
        assert!(said.contains("running 1 test"), "{}: {said}", bug.name());
        assert!(!run.status.success(), "{} was not seen", bug.name());
    }
}
