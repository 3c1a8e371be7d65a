//! A transaction can lock any number of rows within its node's memory, and those locks hold.

use super::{assert_no_node_has_ended, up_within};
use plait_tests::cluster::Cluster;
use plait_tests::raw::Raw;

const MEMORY_KIB: u32 = 640 << 10;

#[test]
#[ignore = "nightly"]
fn a_million_locked_rows_fit_into_the_budget() {
    let cluster = Cluster::new("million-locks");
    up_within(&cluster, MEMORY_KIB).ok();
    let mut holder = Raw::open(&cluster, 1);
    let mut rival = Raw::open(&cluster, 2);

    holder.ok("CREATE TABLE t (id INT PRIMARY KEY, k INT, KEY (k))");
    holder.ok("CREATE TABLE log (id SERIAL, n BIGINT)");
    for part in 0..100 {
        holder.ok(&format!(
            "INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 99) \
             SELECT {part} * 10000 + x.i * 100 + y.i, y.i FROM n x, n y"
        ));
    }

    for rows in [
        "t FORCE INDEX (PRIMARY) FOR UPDATE",
        "t FORCE INDEX (k) WHERE k >= 0 FOR UPDATE",
        "t a JOIN t b ON b.id = 999999 - a.id",
    ] {
        rival.ok("BEGIN");
        rival.rows("SELECT k FROM t WHERE id = 765432 FOR UPDATE");
        rival.ok("INSERT INTO log (n) VALUES (0)");

        holder.ok(&format!("INSERT INTO log (n) SELECT COUNT(*) FROM {rows}"));
        assert_eq!(rival.query("COMMIT").error(), Some(1213), "{rows}");
    }

    assert_eq!(holder.rows("SELECT n FROM log"), ["1000000"; 3]);
    assert_no_node_has_ended(&cluster);
}
