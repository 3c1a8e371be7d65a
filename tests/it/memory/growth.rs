//! State that takes much more memory than its requests have bytes. `tests/accounting` has each kind without processes.

use super::{LIMIT, SMALL_KIB, assert_no_node_has_ended, up_within};
use plait_library::resp::Answer;
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;

/// A cluster under the small limit, whose table `n` has the numbers 1 to 1,000.
fn start(cluster: &Cluster) -> Raw {
    up_within(cluster, SMALL_KIB).ok();
    let mut client = Raw::open(cluster, 1);
    client.ok("CREATE TABLE n AS WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 1000) SELECT i FROM r");
    client
}

fn restart(cluster: &Cluster) -> Raw {
    assert_no_node_has_ended(cluster);
    cluster.plait(&["down"]).ok();
    up_within(cluster, SMALL_KIB).ok();
    assert_no_node_has_ended(cluster);
    Raw::open(cluster, 1)
}

fn first_error(client: &mut Raw, statement: impl Fn(u32) -> String) -> (u16, String) {
    match (0..5000).map(|round| client.query(&statement(round))).find(|told| *told != Told::Ok) {
        Some(Told::Error(code, _, text)) => (code, text),
        other => panic!("{:.80}: {other:?}", statement(0)),
    }
}

/// Without a limit on the estimate, only the measured memory stops them.
#[test]
#[ignore = "nightly"]
fn empty_tables_are_refused_by_each_defence_and_the_cluster_starts_again() {
    for setting in ["sql.memory_bytes_max", "host.memory_bytes_max"] {
        let mut cluster = Cluster::new("memory-tables");
        if setting.starts_with("host") {
            cluster.set("sql.memory_bytes_max", "0");
        }
        let mut client = start(&cluster);
        let columns: Vec<String> = (0..500).map(|at| format!("c{at} INT")).collect();
        client.ok(&format!("CREATE TABLE t ({})", columns.join(",")));
        client.ok("CREATE DATABASE many");

        let (code, text) = first_error(&mut client, |round| format!("CREATE TABLE many.t{round} LIKE t"));
        assert!(code == 1114 && text.contains(setting), "{text}");

        let mut client = restart(&cluster);
        client.ok("DROP DATABASE many");
        wait::until("the memory is freed", LIMIT, || match client.query("CREATE TABLE u LIKE t") {
            Told::Ok => Ok(()),
            refusal => Err(format!("{refusal:?}")),
        });
    }
}

#[test]
fn readers_of_a_stream_that_never_acknowledge_are_refused() {
    let cluster = Cluster::new("memory-streams");
    start(&cluster);
    let mut cache = crate::cache::connect(cluster.base + 7).unwrap();
    cache.ask(&["EVAL", "for i = 1, 5000 do redis.call('XADD', 's', '*', 'a', i) end", "0"]).unwrap();
    let groups: Vec<String> = (0..800).map(|group| group.to_string()).collect();
    groups.iter().for_each(|group| drop(cache.ask(&["XGROUP", "CREATE", "s", group, "0"]).unwrap()));

    let mut answers = groups
        .iter()
        .map(|group| cache.ask(&["XREADGROUP", "GROUP", group, "c", "STREAMS", "s", ">"]).unwrap());
    let refusal = answers.find(|answer| matches!(answer, Answer::Error(_)));
    assert!(matches!(&refusal, Some(Answer::Error(why)) if why.starts_with("OOM")), "{refusal:?}");

    restart(&cluster);
    cluster.shell("plait cache DEL s && plait cache SET a b").ok();
}

#[test]
#[ignore = "nightly"]
fn words_defaults_and_plans_keep_to_the_limit_and_a_full_store_is_restored_under_it() {
    let cluster = Cluster::new("memory-derived");
    let mut client = start(&cluster);
    let words: Vec<String> = (101..600).map(|word| format!("w{word}")).collect();
    client.ok("CREATE TABLE b (url VARCHAR(190) PRIMARY KEY, body TEXT, FULLTEXT (body))");
    let articles = format!("INSERT INTO b SELECT REPEAT(SHA2(i, 256), 2), '{}' FROM n", words.join(" "));
    assert_eq!(client.query(&articles).error(), Some(1114));

    for plan in 0..500 {
        let told = client.query(&format!("SELECT 1 AS c{plan} FROM b WHERE url IN (1{})", ",1".repeat(1900)));
        assert!(matches!(told, Told::Rows(_)), "{told:?}");
    }

    client.ok("CREATE TABLE y (id INT AUTO_INCREMENT PRIMARY KEY, a INT, KEY (a))");
    (0..5).for_each(|_| client.ok("INSERT INTO y (a) SELECT x.i FROM n x, n y WHERE y.i <= 20"));
    let add = |round| format!("ALTER TABLE y ADD c{round} VARCHAR(99) NOT NULL DEFAULT '{}'", "d".repeat(99));
    assert_eq!(first_error(&mut client, add).0, 1114);
    assert_no_node_has_ended(&cluster);

    if plait_tests::need::on_path("restic") {
        cluster
            .shell(&format!(
                "plait backup create && ulimit -d {SMALL_KIB} && plait backup restore latest --replace"
            ))
            .ok();
        cluster.note();
    }
}

#[test]
fn work_that_fits_is_done_and_an_idle_reader_is_named() {
    let cluster = Cluster::new("memory-fits");
    let mut writer = start(&cluster);
    writer.ok("CREATE TABLE s AS SELECT 0 AS n, REPEAT('x', 200000) AS body");
    writer.ok("BEGIN");
    (0..600).for_each(|_| writer.ok("UPDATE s SET n = n + 1"));
    writer.ok("COMMIT");

    writer.ok("CREATE TABLE t AS SELECT 0 AS n, REPEAT('x', 10000) AS body FROM n");
    cluster.shell("plait stop n3 && plait wipe n3 && plait start n3").ok();
    let mut writer = Raw::open(&cluster, cluster.leader());
    (0..15).for_each(|_| writer.ok("UPDATE t SET n = n + 1"));

    let mut reader = Raw::open(&cluster, cluster.leader());
    reader.ok("BEGIN");
    let Told::Rows(id) = reader.query("SELECT CONNECTION_ID() FROM t LIMIT 1") else { panic!("t has rows") };
    let kill = format!("KILL {}", id[0][0].as_ref().unwrap());
    (0..2).for_each(|_| writer.ok("UPDATE t SET n = n + 1"));
    wait::until("the reader is named", LIMIT, || match cluster.status().to_string() {
        status if status.contains(&kill) => Ok(()),
        status => Err(status),
    });

    // Whether the writer or the reader gives way depends on how far one commit takes the node beyond its line.
    match (0..30).map(|_| writer.query("UPDATE t SET n = n + 1")).find(|told| *told != Told::Ok) {
        Some(refusal) => assert!(format!("{refusal:?}").contains(&kill), "{refusal:?}"),
        None => assert_eq!(reader.query("SELECT 1").error(), Some(1041)),
    }
    assert_no_node_has_ended(&cluster);
}
