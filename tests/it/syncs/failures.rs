//! Makes one sync fail with EIO. The operation that needs it must fail too, although a retry of the sync would succeed.

use super::can_trace;
use super::node::{Node, SEGMENT_BYTES};
use super::trace::Action;

/// Runs a node with these options of strace.
type Scenario = fn(&mut Node, &[&str]) -> Result<(), String>;

/// Each case has a path in the data directory, a system call, and the number of the call that fails. strace counts
/// the calls on that path for each thread.
fn assert_noticed(scenario: Scenario, cases: &[(&str, &str, u32)]) {
    if !can_trace() {
        return;
    }
    let mut node = Node::new();
    assert_eq!(scenario(&mut node, &[]), Ok(()), "without a fault");
    node.stop();

    for (path, call, nth) in cases {
        let only = format!("--trace-path={}", node.data().join(path).display());
        let inject = format!("--inject={call}:error=EIO:when={nth}");
        let result = scenario(&mut node, &[&only, &inject]);
        node.stop();

        let has_failed = node.calls().iter().any(|call| call.action == Action::FailedSync);
        assert!(has_failed, "the node made no {call} number {nth} of {path}: {result:?}");
        assert!(result.is_err(), "the node ignored the failure of {call} number {nth} of {path}");
    }
}

fn start_empty(node: &mut Node, options: &[&str]) -> Result<(), String> {
    node.init(&[]).unwrap();
    node.start(options)
}

#[test]
fn a_failed_sync_of_the_identity_is_noticed() {
    assert_noticed(|node, options| node.init(options), &[("identity.new", "fsync", 1), (".", "fsync", 1)]);
}

#[test]
fn a_failed_sync_of_the_log_is_noticed() {
    let scenario: Scenario = |node, options| {
        start_empty(node, options)?;
        node.set_key(SEGMENT_BYTES)
    };

    // The log syncs its directory twice at the start, and then for the second segment.
    assert_noticed(scenario, &[("wal-00000002", "fdatasync", 1), (".", "fsync", 3)]);
}

#[test]
fn a_failed_sync_of_a_pack_is_noticed() {
    let scenario: Scenario = |node, options| {
        start_empty(node, options)?;
        node.write_file()
    };

    assert_noticed(scenario, &[("contents", "fsync", 1), ("contents/1", "fdatasync", 1)]);
}

/// `plait-node check` opens the packs as a start does. It writes no log, whose first sync would fail too.
#[test]
fn a_failed_sync_at_the_opening_of_the_packs_is_noticed() {
    let scenario: Scenario = |node, options| {
        node.init(&[]).unwrap();
        node.run("check", options)
    };

    assert_noticed(scenario, &[(".", "fsync", 1)]);
}

#[test]
fn a_failed_sync_of_a_checkpoint_is_noticed() {
    let scenario: Scenario = |node, options| {
        start_empty(node, options)?;
        (0..2).try_for_each(|_| node.insert_row().and_then(|()| node.checkpoint()))
    };

    let cases = [
        ("checkpoint-b.segments", "fsync", 1),
        ("checkpoint-b.plain", "fsync", 1),
        ("checkpoint-b/conf", "fsync", 1),
        ("checkpoint-b", "fsync", 1),
        ("checkpoint-b.head.new", "fsync", 1),
        // Each checkpoint syncs the directory three times. No other thread reaches these numbers.
        (".", "fsync", 4),
        (".", "fsync", 5),
        (".", "fsync", 6),
    ];
    assert_noticed(scenario, &cases);
}

/// A large checkpoint is synced in parts. Linux reports an error only once, so the last sync would hide it.
#[test]
fn a_failed_sync_within_a_large_checkpoint_is_noticed() {
    let scenario: Scenario = |node, options| {
        start_empty(node, options)?;
        node.set_key(3 << 20)?;
        node.checkpoint()
    };

    assert_noticed(scenario, &[("checkpoint-b.plain", "fdatasync", 1)]);
}
