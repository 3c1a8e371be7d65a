//! What checkpoints cost on a real disk, and that nodes start from them.

use plait_tests::cluster::{Cluster, run};
use plait_tests::wait;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);

fn sql(cluster: &Cluster, text: &str) -> String {
    cluster.plait(&["sql", "n1", "-e", text]).ok().out
}

/// Makes the log grow until n1 has begun and ended a checkpoint on each side. Returns the two files of one side.
fn after_checkpoints(cluster: &Cluster) -> [Vec<u8>; 2] {
    let made =
        || cluster.status()["nodes"][0]["account"]["checkpoints"].as_u64().ok_or("n1 is silent".to_owned());
    let (before, dir) = (wait::until("n1 answers", LIMIT, made), cluster.dir().join("n1"));
    wait::until("three checkpoints", LIMIT, || {
        sql(cluster, &"UPDATE noise SET b = REPEAT(UUID(), 1000);".repeat(16));
        if made()? >= before + 3 { Ok(()) } else { Err("there are fewer".to_owned()) }
    });
    let read =
        |part: &str| std::fs::read(dir.join(format!("checkpoint-a.{part}"))).map_err(|e| e.to_string());
    wait::until("the side is valid", LIMIT, || {
        let (head, files) = (read("head")?, [read("segments")?, read("plain")?]);
        if head == read("head")? { Ok(files) } else { Err("it has changed".to_owned()) }
    })
}

#[test]
fn checkpoints_add_what_has_changed_and_stay_near_the_size_of_the_rows() {
    let mut cluster = Cluster::new("sizes");
    cluster.set("limits.checkpoint_log_bytes", "64KiB");
    cluster.start();
    let cache = |words: &[&str]| run(cluster.command(&[]).arg("cache").args(words), LIMIT).ok().out;
    sql(
        &cluster,
        "CREATE TABLE noise (id INT PRIMARY KEY, b BLOB); INSERT INTO noise VALUES (1, '');
        CREATE TABLE t (id INT PRIMARY KEY, k INT, c TEXT, KEY (k));
        INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 99)
        SELECT 100 * x.i + y.i, y.i, REPEAT(MD5(x.i), 25) FROM n x, n y",
    );
    cache(&["EVAL", "for n = 1, 1000 do redis.call('SET', n, string.rep('v', 100)) end", "0"]);
    let first = after_checkpoints(&cluster);

    sql(&cluster, "UPDATE t SET k = -k WHERE id % 1000 = 1; DELETE FROM t WHERE id % 1000 = 2");
    cache(&["RENAME", "7", "seven"]);
    for (before, after) in first.iter().zip(after_checkpoints(&cluster)) {
        assert!(after.starts_with(before) && (1..before.len() / 10).contains(&(after.len() - before.len())));
    }
    let contents = || {
        [sql(&cluster, "CHECKSUM TABLE t; SELECT id FROM t WHERE k < 0"), cache(&["MGET", "7", "8", "seven"])]
    };
    let expected = contents();
    cluster.plait(&["power-off", "site"]).ok();
    cluster.down();
    cluster.start();
    assert_eq!(contents(), expected);

    for (statement, eighths) in
        [("UPDATE t SET k = k + 1", 9), ("ALTER TABLE t MODIFY k CHAR(9)", 9), ("DROP TABLE t", 1)]
    {
        sql(&cluster, statement);
        let bytes = after_checkpoints(&cluster)[0].len();
        assert!(bytes < first[0].len() / 8 * eighths, "{bytes} after {statement}");
    }
    let events = cluster.plait(&["events", "--json", "-n", "10000"]).ok().out;
    assert!(!events.contains("checkpoint_failed") && !events.contains("checkpoint_unreadable"), "{events}");
}
