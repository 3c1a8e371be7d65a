//! Every cluster that has a sound copy serves again: after wipes in a row, after a lost majority, and under writes.

use plait_tests::cluster::{Cluster, Ran};
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use serde_json::Value;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

fn plait(cluster: &Cluster, line: &str) -> Ran {
    println!("plait {line}");
    cluster.plait(&line.split(' ').collect::<Vec<_>>())
}

fn account(cluster: &Cluster, node: u8) -> Value {
    cluster.status()["nodes"][usize::from(node) - 1]["account"].take()
}

/// Adds `rows` rows of `bytes` bytes to the table `t`, each in a transaction of its own.
fn insert(cluster: &Cluster, node: u8, rows: usize, bytes: usize) {
    let mut session = Raw::open(cluster, node);
    session.ok("CREATE TABLE IF NOT EXISTS t (id INT AUTO_INCREMENT PRIMARY KEY, v MEDIUMTEXT)");
    (0..rows).for_each(|_| session.ok(&format!("INSERT INTO t (v) VALUES (REPEAT('x', {bytes}))")));
}

#[track_caller]
fn votes(cluster: &Cluster, node: u8) {
    let account = account(cluster, node);
    let voters = account["voters"].as_str().unwrap_or_default();
    assert!(voters.split(',').any(|voter| account["member"] == voter), "{account}");
}

/// Checks that all three nodes serve and vote, and have this many rows.
#[track_caller]
fn all_have(cluster: &Cluster, rows: usize) {
    cluster.note();
    cluster.whole();
    for node in 1..=3 {
        votes(cluster, node);
        let counted = Raw::open(cluster, node).query("SELECT COUNT(*) FROM t");
        assert_eq!(counted, Told::Rows(vec![vec![Some(rows.to_string())]]), "n{node}");
    }
}

/// The commands of the first advice that names any, without the options that the tests add themselves.
#[track_caller]
fn advice(refusal: &str) -> Vec<String> {
    let steps = refusal.lines().filter(|line| line.starts_with("  next:") || line.starts_with("    or:"));
    let step = steps.filter_map(|line| Some(&line[line.find("plait ")?..])).next();
    let step = step.unwrap_or_else(|| panic!("no command is named: {refusal}"));
    let command = |text: &str| text.trim_start_matches("plait ").replace(" --name t", "");
    step.split(", then ").map(command).collect()
}

#[test]
fn a_cluster_serves_again_after_its_nodes_were_replaced() {
    let cluster = Cluster::up("recovery");
    insert(&cluster, 1, 300, 4000);

    // A node that serves has its vote, so the next one may be wiped at once.
    for node in [1, 3, 2, 1] {
        for verb in ["kill", "wipe", "start"] {
            plait(&cluster, &format!("{verb} n{node}")).ok();
        }
    }
    all_have(&cluster, 300);
    plait(&cluster, "bootstrap --node n1 --i-accept-data-loss").refused(6);

    // The log has changes of membership, which name nodes that are lost too.
    for line in ["kill n3", "start n3 --refill", "down", "wipe n2,n3 --i-accept-data-loss"] {
        plait(&cluster, line).ok();
    }
    let refused = plait(&cluster, "up").refused(7);
    assert!(refused.err.contains("plait bootstrap --node n1 --i-accept-data-loss --name t"), "{refused}");
    plait(&cluster, &advice(&refused.err)[0]).ok();
    all_have(&cluster, 300);

    // Over so narrow a link, n1 stays a learner. Then n2 and n3 are the only voters, and both are needed.
    insert(&cluster, 2, 300, 10);
    for line in ["kill n1", "throttle n2,n3>n1 --rate 160kbit", "start n1 --refill --no-wait"] {
        plait(&cluster, line).ok();
    }
    wait::until("n1 is a learner", LIMIT, || {
        let (own, other) = (account(&cluster, 1), account(&cluster, 2));
        (own["member"].is_string() && other["learners"] == own["member"]).then_some(()).ok_or(own.to_string())
    });
    plait(&cluster, "wait n1 --timeout 200ms").refused(4);
    plait(&cluster, "kill n3").ok();
    for line in ["wipe n3", "start n3 --refill"] {
        assert_eq!(advice(&plait(&cluster, line).refused(7).err), ["up"]);
    }
    plait(&cluster, "wipe n3 --i-accept-data-loss").ok();
    plait(&cluster, "heal").ok();
    let way_out = ["bootstrap --node n2 --i-accept-data-loss"];
    for line in ["start n3", "up", "bootstrap"] {
        assert_eq!(advice(&plait(&cluster, line).refused(7).err), way_out, "{line}");
    }
    assert_eq!(advice(&plait(&cluster, "wait --timeout 100ms").refused(4).err), way_out);
    plait(&cluster, "bootstrap --node n1 --i-accept-data-loss").refused(6);
    plait(&cluster, way_out[0]).ok();
    all_have(&cluster, 600);
    cluster.down();
}

mod long {
    use super::*;
    use plait_tests::need;
    use std::sync::atomic::{AtomicBool, Ordering};

    /// The log outgrows its usual bound during the transfer, and the leader changes.
    #[test]
    fn a_slow_transfer_under_writes_is_needed_only_once() {
        let mut cluster = Cluster::new("slow-refill");
        for key in ["limits.checkpoint_log_bytes", "limits.log_bytes_max"] {
            cluster.set(key, "32KiB");
        }
        cluster.set("limits.segment_bytes", "256KiB");
        cluster.start();
        insert(&cluster, 1, 100, 40_000);
        let rows = std::thread::scope(|scope| {
            static ENDS: AtomicBool = AtomicBool::new(false);
            let mut session = Raw::open(&cluster, 1);
            let writer = scope.spawn(move || {
                // One write for each look keeps the rate below that of the link.
                wait::until("the transfer ends", LIMIT, || {
                    // A write may be refused while the leader changes.
                    session.query("INSERT INTO t (v) VALUES (REPEAT('y', 12000))");
                    ENDS.load(Ordering::Relaxed).then_some(()).ok_or_else(String::new)
                });
            });
            wait::until("the logs are cut", LIMIT, || {
                let first = [1, 2].map(|node| account(&cluster, node)["log_first_index"].as_u64());
                first.iter().all(|first| *first > Some(1)).then_some(()).ok_or(format!("{first:?}"))
            });

            for line in ["kill n3", "throttle n1,n2>n3 --rate 3mbit", "start n3 --refill --no-wait"] {
                plait(&cluster, line).ok();
            }
            wait::until("a part has arrived", LIMIT, || {
                let bytes = account(&cluster, 3)["snapshot_bytes"].as_u64();
                (bytes > Some(1 << 20)).then_some(()).ok_or(format!("{bytes:?}"))
            });

            plait(&cluster, "failover cache").ok();
            plait(&cluster, "start n3").ok();
            votes(&cluster, 3);
            ENDS.store(true, Ordering::Relaxed);
            writer.join().expect("the writer ends");
            Raw::open(&cluster, 1).query("SELECT COUNT(*) FROM t")
        });
        assert_eq!(Raw::open(&cluster, 3).query("SELECT COUNT(*) FROM t"), rows);
        let events = std::fs::read_to_string(cluster.dir().join("n3/events.ndjson")).expect("its events");
        let transfers: Vec<&str> = events.lines().filter(|line| line.contains("\"snapshot_")).collect();
        assert_eq!(
            transfers.iter().filter(|line| line.contains("snapshot_begun")).count(),
            1,
            "{transfers:#?}"
        );
        cluster.down();
    }

    /// Runs a command. If it is refused, does what the refusal advises. That must succeed, at most through one more
    /// refusal.
    fn follow(cluster: &Cluster, line: &str, refusals_max: u32) {
        let ran = plait(cluster, line);
        if ran.code != Some(0) {
            assert!(refusals_max > 0 && matches!(ran.code, Some(6 | 7)), "plait {line}: {ran}");
            advice(&ran.err).iter().for_each(|step| follow(cluster, step, refusals_max - 1));
        }
    }

    /// In each round one node keeps its disk, so no row may be lost. `PLAIT_ROUNDS` asks for more rounds.
    #[test]
    #[ignore = "nightly"]
    fn any_sequence_of_commands_ends_in_a_serving_cluster() {
        let mut cluster = Cluster::new("walk");
        // Some nodes are then filled from the log, and some by a snapshot.
        cluster.set("limits.checkpoint_log_bytes", "256KiB");
        cluster.start();
        let mut state = 35_u64;
        let mut below = |n: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % n
        };
        for round in 1..=need::rounds(8) as usize {
            insert(&cluster, 1, 100, 3000);
            all_have(&cluster, 100 * round);
            let keeper = below(3) + 1;
            for _ in 0..8 {
                let (any, other) = (below(3) + 1, (keeper + below(2)) % 3 + 1);
                let step = below(12);
                if step < 7 {
                    let _may_be_refused = plait(&cluster, &format!("kill n{other}"));
                }
                let line = match step {
                    0 | 1 => format!("start n{other} --refill --no-wait"),
                    2 | 3 => format!("wipe n{other}"),
                    4..7 => format!("wipe n{other} --i-accept-data-loss"),
                    7 => format!("kill n{any}"),
                    8 => format!("start n{any} --no-wait"),
                    9 => "down".to_owned(),
                    10 => "up".to_owned(),
                    _ => format!("bootstrap --node n{any} --i-accept-data-loss"),
                };
                // An operator does not follow every advice.
                if step != 7 && below(2) == 0 {
                    follow(&cluster, &line, 2);
                } else {
                    let ran = plait(&cluster, &line);
                    assert!(matches!(ran.code, Some(0 | 6 | 7)), "plait {line}: {ran}");
                }
                if step < 7 && below(2) == 0 {
                    let _may_be_refused = plait(&cluster, &format!("start n{other} --no-wait"));
                }
            }
            follow(&cluster, "up", 1);
            all_have(&cluster, 100 * round);
        }
        cluster.down();
    }
}
