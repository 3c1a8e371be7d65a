//! Planted bugs that the property tests of this crate must detect. The SQL crate's tests detect the others.
//!
//! A bug is enabled for a whole process, so this test starts the test binary once for each bug.

use crate::zoo::{Bug, set};
use std::process::Command;

const CHOICE: &str = "PLAIT_STORE_BUG";

#[allow(clippy::disallowed_methods)]
pub fn plant() {
    if let Ok(name) = std::env::var(CHOICE) {
        set(Some(Bug::parse(&name).expect("the parent names a bug")));
    }
}

#[test]
fn bugs_of_the_apply_are_seen() {
    let binary = std::env::current_exe().expect("a test runs from a file");
    for bug in [Bug::HashOrder, Bug::ClockRead] {
        let run = Command::new(&binary)
            .args(["--exact", "tests::oracle::every_verdict_is_the_naive_one"])
            .env(CHOICE, bug.name())
            .env("PROPTEST_MAX_SHRINK_ITERS", "0")
            .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")
            .output()
            .expect("the test binary can be started");
        let said = String::from_utf8_lossy(&run.stdout);
        assert!(said.contains("running 1 test"), "{}: {said}", bug.name());
        assert!(!run.status.success(), "{} was not seen", bug.name());
    }
}
