//! Runs each refusal against each kind of write to the shared files, through the mount and over gRPC.

mod calls;
pub mod case;
pub mod refusals;
mod tree;
pub mod writes;

use super::law::{self, Report};
use super::{NODES, PATIENCE};
use case::{Case, mount};
use plait_tests::cluster::Cluster;
use plait_tests::{need, wait};
use refusals::Refusal;
use serde_json::Value;
use writes::{GRPC_WRITES, MOUNT_WRITES, Write};

pub fn all_writes() -> impl Iterator<Item = &'static Write> {
    MOUNT_WRITES.iter().chain(GRPC_WRITES)
}

/// Checks that this machine has what the cases need, and waits for the mounts. `card` is the output of `plait up`.
pub fn are_usable(cluster: &Cluster, card: &Value) -> bool {
    let has_attributes = calls::set_attribute(&cluster.home, b"").is_ok();
    if !need::met("fuse", card["files"].is_string(), "can't be used here, so the files are not mounted")
        || !need::met("xattr", has_attributes, "is not supported in the temporary directory")
    {
        return false;
    }

    wait_for_mounts(cluster);
    true
}

pub fn wait_for_mounts(cluster: &Cluster) {
    for node in NODES {
        wait::until("the mount answers", PATIENCE, || {
            std::fs::read_dir(mount(cluster, node).join("var")).map(drop).map_err(|error| error.to_string())
        });
    }
}

/// Runs all cases of a refusal.
pub fn run(cluster: &Cluster, refusal: &Refusal) -> Result<(), &'static str> {
    let mut report = Report::new(refusal.name);

    let writes: Vec<&Write> = all_writes().filter(|write| (refusal.concerns)(write)).collect();
    let nodes = NODES.into_iter().cycle();
    let cases: Vec<Case> = writes
        .iter()
        .zip(nodes)
        .map(|(write, node)| Case::prepare(cluster, node, write, (refusal.new_name)()))
        .collect();

    for (write, case) in writes.into_iter().zip(cases) {
        (refusal.renew)(cluster);
        let attempt = case.send(cluster);

        let mut checks = vec![attempt.check(cluster)];
        if (refusal.strikes)(write) {
            checks.push(law::check_heard(&attempt.outcome, refusal.codes));
        }
        report.record(&attempt, &attempt.outcome, checks);
    }
    (refusal.end)(cluster);

    report.finish()
}
