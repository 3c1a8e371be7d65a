//! What an operator does to Galera and Redis, and what Plait then says.

use super::{WAIT_MAX, shows, start, value};
use crate::readings::{begin_load, doctors_complaint, end_load, follow, is_named_and_mended, list};
use plait_tests::cluster::Cluster;
use plait_tests::wait;

/// These share one cluster, because Galera takes long to start. Each but the last leaves it healthy.
#[test]
#[ignore = "nightly"]
fn each_incident_of_an_operator_is_diagnosed() {
    let Some(cluster) = start("real-operator", &[]) else { return };
    a_shutdown_at_a_commit_is_an_unknown_outcome(&cluster);
    servers_that_refuse_or_hold_their_clients_are_not_called_available(&cluster);
    settings_that_refuse_ordinary_clients_are_named(&cluster);
    a_split_brain_is_named_and_so_are_the_rows_that_it_leaves(&cluster);
    a_long_script_is_named_as_the_cause(&cluster);
    a_long_write_set_is_named_as_the_cause(&cluster);
}

pub(super) fn explained(cluster: &Cluster, text: &str) -> String {
    wait::until(&format!("`explain` tells: {text}"), WAIT_MAX, || {
        let told =
            cluster.plait(&["explain", "-n", "20"]).ok().out.split_whitespace().collect::<Vec<_>>().join(" ");
        if told.contains(text) { Ok(told) } else { Err(told) }
    })
}

/// A trigger gives the error of a server that shuts down.
fn a_shutdown_at_a_commit_is_an_unknown_outcome(cluster: &Cluster) {
    let signal = "SIGNAL SQLSTATE '08S01' SET MYSQL_ERRNO = 1053";
    let set_up = format!(
        "CREATE TABLE closing (id INT PRIMARY KEY); CREATE TRIGGER ends BEFORE INSERT ON closing FOR EACH ROW {signal}"
    );
    cluster.plait(&["sql", "-e", &set_up]).ok();

    cluster.plait(&["sql", "-e", "INSERT INTO closing VALUES (1)"]).refused(3);
    cluster.plait(&["sql", "-e", "BEGIN; INSERT INTO closing VALUES (1)"]).refused(1);
    cluster.plait(&["sql", "-e", "DROP TABLE closing"]).ok();
}

fn settings_that_refuse_ordinary_clients_are_named(cluster: &Cluster) {
    let status = cluster.status();
    let beside_door = if status["front_door"]["main"] == "n3" { "n2" } else { "n3" };
    for setting in ["read_only = ON", "wsrep_reject_queries = ALL"] {
        is_named_and_mended(
            cluster,
            &format!("plait sql {beside_door} -e 'SET GLOBAL {setting}'"),
            "impaired",
            setting,
        );
    }
    for write in ["INSERT INTO audit.gone (u) VALUES (USER())", "DO 1; UPDATE mysql.plait_probe SET gone = 1"]
    {
        let set = format!("plait sql {beside_door} -e \"SET GLOBAL init_connect = '{write}'\"");
        is_named_and_mended(cluster, &set, "impaired", "init_connect");
    }
    let drop = "plait sql -e 'DROP DATABASE shop' && plait wait --for equal";
    is_named_and_mended(cluster, drop, "down", "'shop' does not exist");

    let local = |change: &str| format!("plait sql n2 -e 'SET wsrep_on = OFF; ALTER TABLE u {change}'");
    cluster.shell(&format!("plait sql n2 -e 'CREATE TABLE u (e INT)' && {}", local("ADD UNIQUE (e)"))).ok();
    assert!(cluster.plait(&["wait", "--for", "equal"]).refused(1).err.contains("shop.u"));
    cluster.shell(&format!("{} && plait wait --for equal", local("DROP KEY e"))).ok();

    let is_primary = |node: &&str| status["real"][1]["nodes"][*node]["is_primary"] == true;
    let primary = ["n1", "n2", "n3"].into_iter().find(is_primary).expect("Redis has a primary");
    cluster.shell("plait kill n1/sentinel n2/sentinel n3/sentinel").ok();
    assert!(cluster.status()["real"][1]["sentence"].to_string().contains("2 replicas"));
    cluster.plait(&["kill", &format!("{primary}/redis")]).ok();
    assert!(cluster.status()["next"][0].to_string().contains("lose the keys"));
    assert!(cluster.shell("plait up && plait wait").ok().err.contains("lose the keys"));
}

/// Leaves n3 with a row of its own, and the others with another one.
fn split(cluster: &Cluster, table: &str) {
    cluster.shell(&format!("plait sql -e 'CREATE TABLE {table} (id INT PRIMARY KEY, n INT)' && plait wait --for equal && plait cut n3-n1,n2")).ok();
    shows(cluster, 0, "n3", "non-Primary");
    cluster.shell("plait sql n3 -e \"SET GLOBAL wsrep_provider_options = 'pc.bootstrap=YES'\"").ok();
    shows(cluster, 0, "n3", "Synced, Primary with 1 of 3");
    shows(cluster, 0, "n1", "Synced, Primary with 2 of 3");
    cluster.shell(&format!("plait sql n1 -e 'INSERT INTO {table} VALUES (1, 0)' && plait sql n3 -e 'INSERT INTO {table} VALUES (3, 0)' && plait heal")).ok();
}

fn a_split_brain_is_named_and_so_are_the_rows_that_it_leaves(cluster: &Cluster) {
    split(cluster, "t");
    let status = cluster.status();
    assert!(
        status["level"] == "impaired" && status["sentence"].to_string().contains("split brain"),
        "{status}"
    );
    assert!(doctors_complaint(cluster).contains("split brain"));
    for what in ["ready", "available", "equal"] {
        assert!(cluster.plait(&["wait", "--for", what]).refused(6).err.contains("wipe n3"));
    }
    explained(cluster, "made a Primary component by itself");

    // After a plain restart, n3 fails to join, or joins with its own row. That depends on the positions of both sides.
    let restarted = cluster.shell("plait stop n3 && plait start n3");
    let found =
        if restarted.code == Some(0) { cluster.plait(&["wait", "--for", "equal"]) } else { restarted };
    assert!(found.code != Some(0) && found.err.contains("plait wipe n3"), "{found}");
    follow(
        cluster,
        &found.err.lines().find(|line| line.contains("plait wipe n3")).expect("an advice").into(),
    );
    cluster.shell("plait wait && plait wait --for equal").ok();

    cluster.plait(&["sql", "n3", "-e", "SET wsrep_on = OFF; INSERT INTO t VALUES (3, 0)"]).ok();
    assert_eq!(value(cluster, "n3", "SELECT MAX(id) FROM t"), 3);
    assert!(cluster.plait(&["wait", "--for", "equal"]).refused(1).err.contains("shop.t"));
    assert!(doctors_complaint(cluster).contains("shop.t"));

    let _may_be_refused = cluster.plait(&["sql", "n3", "-e", "UPDATE t SET n = 1"]);
    shows(cluster, 0, "n3", "Inconsistent");
    assert!(cluster.plait(&["start", "n3"]).refused(6).err.contains("plait stop n3"));
    explained(cluster, "became Inconsistent");
    follow(cluster, &cluster.status()["next"][0]);
    cluster.shell("plait wait && plait wait --for equal").ok();
    assert_eq!(value(cluster, "n3", "SELECT MAX(id) FROM t"), 1);
}

fn servers_that_refuse_or_hold_their_clients_are_not_called_available(cluster: &Cluster) {
    cluster
        .shell("plait cache SET a b && plait cache CONFIG SET maxmemory-policy noeviction maxmemory 1")
        .ok();
    let status = cluster.status();
    assert!(status["available"] == false && status["real"][1]["available"] == false, "{status}");
    assert!(doctors_complaint(cluster).contains("memory bound"));
    cluster.plait(&["wait", "--timeout", "200ms"]).refused(4);
    follow(cluster, &status["next"][0]);
    assert_eq!(
        cluster.shell("plait cache KEYS '*'").ok().out.lines().count(),
        1,
        "the probe has stored nothing"
    );

    assert!(cluster.plait(&["failover", "cache"]).ok().out.contains("Redis loses"));
    cluster.shell("plait wait && plait kill n2/redis && plait start n2/redis && plait kill n2/galera && plait start n2/galera").ok();
    assert_eq!(cluster.status()["real"][0]["nodes"]["n2"]["serves"], true, "the start has waited");
    assert!(!explained(cluster, "n2/redis was killed").contains("no copy of the database"));

    // The reader waits for a lock until the row has changed.
    let mut writer = plait_tests::raw::Raw::open(cluster, 1);
    for statement in [
        "CREATE TABLE s (id INT PRIMARY KEY, n INT)",
        "INSERT INTO s VALUES (1, 0)",
        "DO GET_LOCK('written', 0)",
    ] {
        writer.ok(statement);
    }
    let stale = "SET innodb_snapshot_isolation = ON; BEGIN; SELECT n FROM s; DO GET_LOCK('written', 600); UPDATE s SET n = 2";
    let reader = cluster.begin(&["sql", "n1", "-e", stale]);
    wait::until("the reader waits", WAIT_MAX, || {
        let waiting = value(
            cluster,
            "n1",
            "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User lock'",
        );
        if waiting == 1 { Ok(()) } else { Err(waiting.to_string()) }
    });
    writer.ok("UPDATE s SET n = 1");
    drop(writer);
    let refusal = reader.end(WAIT_MAX).err;
    assert!(refusal.contains("1020") && refusal.contains("run the whole transaction again"), "{refusal}");
}

#[test]
#[ignore = "nightly"]
fn productions_own_files_start_and_their_promises_are_told() {
    let files = Cluster::new("real-files");
    let my_cnf = [
        &b"# f\xc3\xbcr die Produktion\r\n[mysqld]\r\nuser = mysql\r\n"[..],
        b"innodb_flush_log_at_trx_commit=0\r\n",
    ]
    .concat();
    let write = |name: &str, bytes: &[u8]| {
        std::fs::write(files.home.join(name), bytes).expect("a file");
        files.home.join(name).display().to_string()
    };
    let (my_cnf, sentinel) =
        (write("my.cnf", &my_cnf), write("sentinel.conf", b"sentinel monitor mymaster 10.0.0.5 6379 2\n"));
    let Some(cluster) = start("real-production", &["--my-cnf", &my_cnf, "--sentinel-conf", &sentinel]) else {
        return;
    };
    assert!(cluster.plait(&["status"]).ok().out.contains("a crash of all nodes loses acknowledged writes"));

    let (typo, before) = (write("typo.cnf", b"[mysqld]\nmax_conections=5\n"), cluster.process(2));
    assert!(cluster.plait(&["up", "--my-cnf", &typo]).refused(2).err.contains("max_conections"));
    let kept = std::fs::read(cluster.dir().join("my.cnf")).expect("the cluster's copy");
    std::fs::copy(&typo, cluster.dir().join("my.cnf")).expect("a copy");
    assert!(cluster.plait(&["rotate"]).refused(2).err.contains("max_conections"));
    assert!(before.is_some_and(|process| process.alive()));
    std::fs::write(cluster.dir().join("my.cnf"), kept).expect("a file");

    // Whether a commit is lost depends on the moment. If one is, the verdict begins with that.
    let load = begin_load(&cluster, "counter");
    cluster.shell("plait kill all && plait up").ok();
    let verdict = end_load(load);
    let lost = list(&verdict["violations"]).iter().position(|it| it.to_string().contains("are lost"));
    assert!(matches!(lost, None | Some(0)), "{verdict}");
    assert_eq!(list(&verdict["outages"]).iter().filter(|it| it["fault"] == "kill").count(), 3, "{verdict}");

    // If the third server enters before the second is a Joiner, Galera may fail the second.
    let has_joined_alone = |node: &u8| {
        let log = std::fs::read(cluster.dir().join(format!("logs/n{node}-galera.log"))).expect("a log");
        let log = String::from_utf8_lossy(&log);
        let (_, last_start) = log.rsplit_once("recovers its position").expect("it has crashed");
        last_start.split_once("PRIMARY -> JOINER").is_some_and(|(before, _)| !before.contains("memb_num = 3"))
    };
    assert_eq!([1, 2, 3].into_iter().filter(has_joined_alone).count(), 1);
}

#[test]
#[ignore = "nightly"]
fn the_probe_commits_on_all_nodes_under_other_defaults() {
    let files = Cluster::new("real-defaults-files");
    let my_cnf = files.home.join("my.cnf");
    std::fs::write(&my_cnf, "[mysqld]\nwsrep_OSU_method=RSU\nautocommit=0\nsql_safe_updates=1\n")
        .expect("a file");
    let Some(cluster) = start("real-defaults", &["--my-cnf", &my_cnf.display().to_string()]) else { return };

    cluster.shell("plait wait && plait wait --for equal").ok();
    assert_eq!(cluster.status()["level"], "good");
    for node in ["n1", "n2", "n3"] {
        assert_eq!(value(&cluster, node, "SELECT COUNT(*) FROM mysql.plait_probe"), 3);
    }
}

fn says(cluster: &Cluster, texts: &[&str]) {
    wait::until(&format!("the status names {texts:?}"), WAIT_MAX, || {
        let status = cluster.status();
        let is_named = texts.iter().any(|text| status["findings"].to_string().contains(text));
        if is_named && status["level"] != "good" { Ok(()) } else { Err(status["sentence"].to_string()) }
    });
}

fn a_long_script_is_named_as_the_cause(cluster: &Cluster) {
    let status = cluster.status();
    let is_primary = |node: &&str| status["real"][1]["nodes"][*node]["is_primary"] == true;
    let primary = ["n1", "n2", "n3"].into_iter().find(is_primary).expect("Redis has a primary");

    // Sentinel ends a long script at once, unless it has written something.
    cluster
        .shell("plait cache EVAL \"redis.call('SET', 'a', 1) while true do end\" 0 >/dev/null 2>&1 &")
        .ok();
    says(cluster, &["runs a long script"]);
    explained(cluster, "was busy with a long script");

    // The advice for the killed Sentinel alone is `plait up`, which would wait for the script.
    cluster.shell(&format!("plait kill {}/sentinel", if primary == "n1" { "n2" } else { "n1" })).ok();
    let advice = wait::until("the script's advice comes first", WAIT_MAX, || {
        let advice = cluster.status()["next"][0].as_str().unwrap_or_default().to_owned();
        if advice.contains(&format!("kill {primary}/redis")) { Ok(advice) } else { Err(advice) }
    });
    cluster.shell(&advice[advice.find("plait ").expect("advice ends with a command")..]).ok();
}

fn a_long_write_set_is_named_as_the_cause(cluster: &Cluster) {
    // The others need hours for this DELETE, because they scan the table for each row.
    cluster
        .plait(&[
            "sql",
            "n1",
            "-e",
            "CREATE TABLE log (a INT); INSERT INTO log SELECT seq FROM seq_1_to_200000",
        ])
        .ok();
    cluster.plait(&["sql", "n1", "-e", "DELETE FROM log ORDER BY a DESC"]).ok();
    says(cluster, &["applied one change of another node", "Flow control holds"]);
    cluster.plait(&["kill", "all"]).ok();
}
