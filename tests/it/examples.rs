//! Runs the example crate for Rust, and each typed fault of `TestCluster`.

#[path = "../examples/rust/tests/chaos.rs"]
mod chaos;
#[path = "../examples/rust/tests/checkout.rs"]
mod checkout;

use plait_tests::cluster::{Cluster, binary, generous, run};
use plait_tests::tree::root;
use real_library::{Failure, Fault, Node, TestCluster};
use serde_json::Value;
use std::time::Duration;

/// The library as the examples see it. Their cluster runs the program under test, and suits a busy machine.
pub(crate) mod library {
    pub(crate) struct TestCluster;

    impl TestCluster {
        pub(crate) fn start() -> std::io::Result<real_library::TestCluster> {
            real_library::TestCluster::start_with(super::binary("plait"), &["--timing-scale", "4"])
        }
    }
}

fn status(cluster: &TestCluster) -> Value {
    run(cluster.plait().args(["status", "--json"]), Duration::from_secs(60)).json()
}

#[test]
fn each_typed_fault_is_made_and_one_call_undoes_them() {
    let cluster = library::TestCluster::start().unwrap();
    let delay = Duration::from_millis(5);
    let failures = [
        Failure::RequestLost,
        Failure::AnswerLost,
        Failure::PipelineLost,
        Failure::AnswerLate,
        Failure::AmbiguousCommit,
        Failure::AmbiguousRollback,
        Failure::Conflict,
        Failure::Refused,
        Failure::ReadOnly,
        Failure::LockTimeout,
        Failure::Kill,
        Failure::KillBeforeReply,
        Failure::Hold,
    ];

    let standing = [
        (Fault::Slow(Node::N1, delay), "slow n1|n2,n3 by 5±0 ms"),
        (Fault::Drop { node: Node::N2, percent: 1 }, "drop n2|n1,n3 1%"),
        (Fault::Throttle { node: Node::N3, bytes_per_s: 1_000_000 }, "throttle n3|n1,n2"),
        (Fault::Clock { node: Node::N1, by_ms: -90_000 }, "clock n1 -1m30s"),
        (Fault::SlowDisk(Node::N2, delay), "slow-disk n2 by 5 ms"),
        (Fault::AimAtCache(Failure::Refused, "SET --never"), "--cache"),
        (Fault::Cut(Node::N3), "cut n3|n1,n2"),
        (Fault::FullDisk(Node::N3), "full-disk n3"),
    ];
    standing.iter().for_each(|(fault, _)| cluster.inject(*fault).unwrap());
    failures.into_iter().for_each(|failure| cluster.inject(Fault::AimAtSql(failure, "never sent")).unwrap());

    let faults = status(&cluster)["faults"].clone();
    assert_eq!(faults.as_array().unwrap().len(), standing.len() + failures.len(), "{faults}");
    for (_, text) in standing {
        assert!(faults.to_string().contains(text), "{text} in {faults}");
    }
    assert!(cluster.check_fired().is_err());

    let ends = [Fault::Kill(Node::N1), Fault::Pause(Node::N2), Fault::Stop(Node::N3)];
    for faults in [&ends[..], &[Fault::PowerOff(Node::Follower), Fault::PowerOffAll]] {
        cluster.heal().unwrap();
        let healed = status(&cluster);
        assert_eq!(healed["faults"], serde_json::json!([]), "{healed}");
        assert!(healed["nodes"].as_array().unwrap().iter().all(|node| node["serves"] == true), "{healed}");

        faults.iter().for_each(|fault| cluster.inject(*fault).unwrap());
        let refusal = cluster.inject(Fault::Kill(Node::Leader)).unwrap_err();
        assert!(refusal.to_string().contains("no node leads now"), "{refusal}");
    }

    cluster.heal().unwrap();
    cluster.inject(Fault::Pause(Node::Leader)).unwrap();
    cluster.wait_available().unwrap();
}

#[test]
fn a_test_lists_a_request_and_holds_it() {
    let cluster = library::TestCluster::start().unwrap();
    let cache =
        |words: &[&str]| run(cluster.plait().arg("cache").args(words), Duration::from_secs(60)).ok().out;

    let listed = cluster.requests(|| drop(cache(&["INCR", "visits"]))).unwrap();
    assert_eq!(listed, ["--nth 1 --cache   INCR visits"]);

    cluster.inject(Fault::AimAtCache(Failure::Hold, "INCR")).unwrap();
    std::thread::scope(|scope| {
        let held = scope.spawn(|| cache(&["INCR", "visits"]));
        cluster.wait_fired().unwrap();
        assert!(cache(&["INCR", "visits"]).contains('2'));

        cluster.release().unwrap();
        assert!(held.join().unwrap().contains('3'));
    });
    assert!(cluster.release().unwrap_err().to_string().contains("there is no hold"));
}

#[test]
#[ignore = "nightly"]
fn the_crate_builds_and_passes_outside_the_checkout() {
    let place = Cluster::new("example-crate");
    let example = root().join("tests/examples/rust");
    place.shell(&format!("cp -r '{}/tests' .", example.display())).ok();

    let manifest = std::fs::read_to_string(example.join("Cargo.toml")).unwrap();
    let outside = manifest.replace("../../..", root().to_str().unwrap());
    std::fs::write(place.home.join("Cargo.toml"), outside).unwrap();

    let mut cargo = generous(env!("CARGO"));
    cargo.arg("test").current_dir(&place.home).env("PLAIT", binary("plait"));
    cargo.env("CARGO_TARGET_DIR", place.home.join("target")).env("CARGO_PROFILE_DEV_DEBUG", "0");
    let ran = run(&mut cargo, Duration::from_secs(1800)).ok();
    assert_eq!(ran.out.matches("1 passed").count(), 2, "{ran}");
}
