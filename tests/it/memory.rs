//! No client can take a node beyond its memory: the request is refused, and its error says why.

mod greedy;
mod growth;
mod locks;
mod requests;
mod restart;
mod schema;
mod small;

use plait_tests::cluster::{Cluster, Ran};
use plait_tests::wait;
use serde_json::Value;

use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

/// A node's memory in these tests, in KiB.
const SMALL_KIB: u32 = 296_960;

/// Runs `plait up` with this limit on the data of each process, in KiB.
fn up_within(cluster: &Cluster, kib: u32) -> Ran {
    cluster.shell(&format!("ulimit -d {kib} && plait up"))
}

fn assert_no_node_has_ended(cluster: &Cluster) {
    let nodes = cluster.status()["nodes"].as_array().cloned().expect("a list");
    assert!(nodes.iter().all(|node| node["crashes"] == 0), "{nodes:?}");
}

fn finding(cluster: &Cluster) -> Option<Value> {
    cluster.status()["findings"].as_array()?.iter().find(|it| it["about"] == "memory").cloned()
}

/// Runs the statement until it gets 1114. Returns how often it has worked, and whether `status` has warned meanwhile.
fn fill(cluster: &Cluster, statement: &str) -> (u32, bool) {
    let mut has_warned = false;
    for done in 0..300 {
        let ran = cluster.plait(&["sql", ["n1", "n2", "n3"][done as usize % 3], "-e", statement]);
        if ran.code != Some(0) {
            assert!(ran.err.contains("1114") && ran.err.contains("sql.memory_bytes_max"), "{ran}");
            return (done, has_warned);
        }
        has_warned |= finding(cluster).is_some_and(|it| it["serious"] == false);
    }
    panic!("the store has no limit: {}", cluster.status());
}

#[test]
#[ignore = "nightly"]
fn a_full_memory_is_a_refusal() {
    let cluster = Cluster::new("memory");
    let sql = |text: &str| cluster.plait(&["sql", "-e", text]).ok();
    let insert = "INSERT INTO t (b) VALUES (REPEAT('x', 3000000))";
    up_within(&cluster, SMALL_KIB).ok();
    sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, b LONGBLOB)");
    let (rows, has_warned) = fill(&cluster, insert);
    assert!(rows > 3 && has_warned, "{rows}");
    assert_eq!(finding(&cluster).expect("it is full")["serious"], true);
    assert!(cluster.plait(&["doctor"]).out.contains("The memory of the SQL store is full"));

    cluster.plait(&["down"]).ok();
    up_within(&cluster, SMALL_KIB).ok();
    assert_eq!(fill(&cluster, insert).0, 0);
    sql("DELETE FROM t");
    assert_eq!(finding(&cluster), None);
    assert_eq!(fill(&cluster, insert).0, rows);

    sql("DROP TABLE t; CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT, b INT, KEY (a), KEY (b))");
    let small = "INSERT INTO t (a, b) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 150) \
        SELECT x.i, y.i FROM n x, n y";
    assert!(fill(&cluster, small).0 > 3);
    let all = cluster.plait(&["sql", "-e", "DELETE FROM t"]).refused(1);
    assert!(all.err.contains("LIMIT") && all.err.contains("host.memory_bytes_max"), "{all}");
    sql("DELETE FROM t LIMIT 50000");
    assert_no_node_has_ended(&cluster);

    // A person may choose more than there is. The nodes then end, and `status` names the cause.
    cluster.plait(&["up", "--set", "host.memory_bytes_max=0"]).ok();
    sql("CREATE TABLE u (b LONGBLOB)");
    wait::until("a node runs out of memory", LIMIT, || {
        let _may_be_refused = cluster.plait(&["sql", "-e", "INSERT INTO u VALUES (REPEAT('x', 12000000))"]);
        let status = cluster.plait(&["status"]).out;
        assert!(!status.contains("--refill") && !status.contains("invariant"), "{status}");
        if status.contains("out of memory") { Ok(()) } else { Err(status) }
    });
    cluster.plait(&["down"]).ok();
    cluster.start();
    sql("DROP TABLE u");
}
