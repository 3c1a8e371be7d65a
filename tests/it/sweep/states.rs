//! A sweep reads and resets all kinds of data, shows values as text, and names the servers that it does not see.

use super::programs::{has, program, start, sweep};
use super::{line, verdict};
use plait_tests::cluster::Cluster;
use plait_tests::need;

const TABLES: &str = r#"
    CREATE TABLE `odd ``t` (id INT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE, f FLOAT, d DOUBLE, m DECIMAL(30, 12), b BIT(9),
        raw VARBINARY(9), t TEXT, l VARCHAR(9) CHARSET latin1, j JSON, e ENUM('2', '1'), u BIGINT UNSIGNED, g INT AS (n + 1),
        at TIMESTAMP(6) NULL ON UPDATE CURRENT_TIMESTAMP(6));
    INSERT INTO `odd ``t` (id, n, f, d, m, b, raw, t, l, j, e, u)
        VALUES (1, 3, 1.2345678, 1e-300, -0.000000000001, 257, X'FF0027', 'it''s \\ \0 😀', 'é', '{"a": [1]}', '1', 18446744073709551615);
    CREATE TABLE child (id BINARY(2) PRIMARY KEY, parent INT, FOREIGN KEY (parent) REFERENCES `odd ``t` (id) ON DELETE CASCADE);
    INSERT INTO child VALUES (X'FF00', 1), (X'FF01', 1), (X'FF02', 1);
    CREATE TABLE keyless (a TEXT);
    CREATE TRIGGER noted AFTER UPDATE ON `odd ``t` FOR EACH ROW INSERT INTO keyless VALUES (NULL);
    CREATE TRIGGER spoils BEFORE INSERT ON `odd ``t` FOR EACH ROW SET NEW.t = 'fired';"#;

const ORDER: &str = r#"set -e
    mariadb -h127.0.0.1 -P"${PLAIT_SQL#*:}" -uplait -pplait shop -e 'UPDATE `odd ``t` SET n = n - 1; DELETE FROM child LIMIT 1'
    plait cache EVAL "for _, it in ipairs({{'INCR', 'n'}, {'EXPIRE', 'n', 9000}, {'RPUSH', 'l', 'a'}, {'HINCRBY', 'h', 'f', 1},
        {'ZINCRBY', 'z', 1, 'm'}, {'XADD', 'x', '*', 'a', 1}, {'SELECT', 3}, {'SADD', ARGV[1], 1}}) do redis.call(unpack(it)) end" 0 $PLAIT_ORDER
    (cd $PLAIT_FILES/n1/var; echo a >> log; mkdir $PLAIT_ORDER; ln -sfn $PLAIT_ORDER last; echo b > last/file)
    [ -e warm ] || sh state > warm
    echo >> runs
    [ "$(wc -l < runs)" != "$STOP" ] || { kill -INT $SWEEP; sleep 600; }"#;

const STATE: &str = r#"set -e
    plait sql n1 -e 'SELECT *, f + 0e0, HEX(raw), b + 0 FROM `odd ``t`; SELECT HEX(id) FROM child; SELECT * FROM keyless;
        SELECT trigger_name, action_statement, sql_mode FROM information_schema.triggers ORDER BY 1'
    plait cache EVAL_RO "local c = redis.call return {c('GET', 'n'), c('PEXPIRETIME', 'n'), c('LLEN', 'l'), c('HGETALL', 'h'),
        c('ZSCORE', 'z', 'm'), c('XRANGE', 'x', '-', '+'), c('SELECT', 3), c('DBSIZE')}" 0
    cd t/files/n1/var; find . -printf '%p %m %l\n' | sort; cat log"#;

pub fn resets_all_data(cluster: &Cluster) {
    cluster.plait(&["sql", "-e", TABLES]).ok();
    std::fs::write(cluster.home.join("order"), ORDER).unwrap();
    std::fs::write(cluster.home.join("state"), STATE).unwrap();

    // The second sweep is interrupted in its third run.
    for (stop, ending) in [(0, "keyless +1"), (3, "interrupted")] {
        let words = line(&["--command", &format!("STOP={stop} SWEEP=$PPID sh order")]);
        let swept =
            cluster.shell(&format!("rm -f warm runs; plait sweep --json --reset --time-limit 1ms {words}"));
        assert!(swept.out.contains(ending), "{swept}");
        cluster.shell("sh state | diff -a warm -").ok();
    }
}

#[test]
fn a_reset_leaves_the_data_of_the_warm_up_also_after_an_interruption() {
    let cluster = Cluster::new("sweep-reset");
    if need::program("mariadb")
        && need::met("fuse", cluster.start()["files"].is_string(), "can't be used here")
    {
        resets_all_data(&cluster);
    }
}

#[test]
#[ignore = "nightly"]
fn values_stay_text_and_can_be_left_out() {
    let Some(cluster) = start("sweep-values") else { return };
    cluster.plait(&["sql", "-e", "INSERT INTO ledger VALUES (1, '<u>Ann', -7)"]).ok();

    let swept = verdict(&sweep(&cluster, "renamed", &["--junit", "j.xml", "--out", "shown"]), 1);
    has(&swept["findings"], "orders.name: '<order>', usually '<u>Ann <order>'");
    has(&swept["findings"], "ok: '<u>Ann', -7");
    cluster.shell("grep -q Ann j.xml && grep -q Ann shown/*.html && ! grep '<u>' j.xml shown/*.html").ok();

    verdict(
        &sweep(&cluster, "renamed", &["--junit", "j.xml", "--out", "hidden", "--no-values", "--accept"]),
        1,
    );
    assert_eq!(cluster.shell("grep -r Ann j.xml hidden plait-sweep.accepted").code, Some(1));
}

#[test]
#[ignore = "nightly"]
fn another_database_makes_the_verdict_unknown() {
    let Some(cluster) = start("sweep-elsewhere") else { return };
    let other = Cluster::up("sweep-other-sql");
    let address = format!("127.0.0.1:{}", other.sql_port(1));
    let sweep = format!("OTHER_SQL={address} plait sweep --json --late-by 1ms -- {}", program("elsewhere"));
    has(&verdict(&cluster.shell(&sweep), 3)["sentence"], &format!("the database at {address}"));

    let swept =
        verdict(&cluster.shell(&format!("echo ignore server {address} > plait-sweep.accepted; {sweep}")), 0);
    has(&swept["sentence"], &format!("SQL got no request; {address} was used too"));
}
