//! Checks durability from outside the node: at its system calls, and below its file system.
//!
//! `plait power-off` can't find a missing sync, because the node itself decides what is lost.

mod failures;
mod model;
mod node;
mod power;
mod trace;

use node::{Node, SEGMENT_BYTES};
use plait_tests::cluster::run;
use plait_tests::need;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::time::Duration;
use trace::{Action, Call};

const WAIT_MAX: Duration = Duration::from_secs(120);

/// The kinds of syncs, as [`kinds`] names them. The model must notice the absence of each.
const NEEDED: [&str; 16] = [
    // node/host/src/dir.rs
    "identity.new",
    ". with identity",
    // node/host/src/disk/file.rs
    "identity",
    "wal-",
    ". with wal-",
    // node/host/src/disk/contents/files.rs
    ". with contents",
    "contents",
    "contents/",
    // node/host/src/disk/checkpoints/side.rs
    ". without checkpoint.head",
    "checkpoint.segments",
    "checkpoint.plain",
    ". with checkpoint",
    "checkpoint.head.new",
    ". with checkpoint.head",
    // node/host/src/disk/checkpoints/tree.rs
    "checkpoint/",
    "checkpoint",
];

fn can_trace() -> bool {
    let works = || run(Command::new("strace").args(trace::OPTIONS).arg("true"), WAIT_MAX).code == Some(0);
    need::program("strace") && need::met("strace", works(), "is too old, or may not trace here")
}

/// Removes the side, the number, and the name inside a directory from a path.
fn generalise(path: &str) -> String {
    let first = path.split_inclusive('/').next().unwrap_or_default();
    first.trim_end_matches(char::is_numeric).replace("-a", "").replace("-b", "")
}

/// Groups the positions of the syncs by their path. A sync of the data directory also names its thread's last change there.
fn kinds(calls: &[Call]) -> BTreeMap<String, BTreeSet<usize>> {
    let mut kinds: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
    let mut last_changes = BTreeMap::new();

    for (at, Call { thread, action, path }) in calls.iter().enumerate() {
        let name = generalise(path);
        match action {
            // sled syncs these files itself.
            _ if path.ends_with("/db") || path.contains("/snap.") => {}
            Action::Sync => {
                let change = if path == "." { last_changes.remove(thread) } else { None };
                kinds.entry(change.unwrap_or(name)).or_default().insert(at);
            }
            _ if model::parent(path) != "." => {}
            Action::Create | Action::Rename { .. } => {
                _ = last_changes.insert(thread, format!(". with {name}"))
            }
            Action::Remove => _ = last_changes.insert(thread, format!(". without {name}")),
            _ => {}
        }
    }
    kinds
}

/// Writes to each service, into a new segment of the log, and makes a checkpoint.
fn write_everywhere(node: &mut Node) -> Result<(), String> {
    node.insert_row()?;
    node.set_key(SEGMENT_BYTES)?;
    node.write_file()?;
    node.checkpoint()
}

#[test]
fn each_change_is_synced_before_the_node_relies_on_it() {
    // The third and the fourth checkpoint replace earlier ones.
    const ROUNDS: usize = 4;
    if !can_trace() {
        return;
    }

    let mut node = Node::new();
    node.init(&[]).unwrap();
    let mut calls = node.calls();

    node.start(&[]).unwrap();
    (0..ROUNDS).for_each(|_| write_everywhere(&mut node).unwrap());
    node.stop();
    calls.extend(node.calls());

    let acknowledged = calls.iter().filter(|call| matches!(call.action, Action::Acknowledge(_)));
    assert_eq!(acknowledged.count(), 3 * ROUNDS, "the trace shows each acknowledgement");
    assert_eq!(model::check(&calls), Ok(()));

    let kinds = kinds(&calls);
    for kind in NEEDED {
        let deleted =
            kinds.get(kind).unwrap_or_else(|| panic!("no sync of '{kind}' among {:?}", kinds.keys()));
        let rest = calls.iter().enumerate().filter(|(at, _)| !deleted.contains(at)).map(|(_, call)| call);
        assert!(model::check(rest).is_err(), "the model does not miss the syncs of '{kind}'");
    }
}
