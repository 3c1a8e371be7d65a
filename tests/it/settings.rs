//! A setting stays until the user changes it. One that can't work or has no effect is refused, and not stored.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::need;
use serde_json::Value;
use std::process::Command;
use std::time::Duration;

const GIVEN: [(&str, &str); 7] = [
    ("sql.users.plait", "S3cret"),
    ("cache.password", "007"),
    ("sql.time_zone", "Asia/Tokyo"),
    ("sql.transaction_isolation", "SERIALIZABLE"),
    ("sql.database", "store"),
    ("cache.memory_bytes_max", "64MiB"),
    ("host.sql_connections_max", "77"),
];

/// What clients see of those settings.
const SEEN: &str = r#"set -e; eval "$(plait env)"; echo "$DB_PASS ${REDIS_URL%%@*}"
plait sql "SELECT CONCAT_WS(' ', @@time_zone, @@transaction_isolation, DATABASE(), @@max_connections) AS a" | tail -1
plait cache CONFIG GET maxmemory | tail -1"#;

fn stored(cluster: &Cluster) -> String {
    std::fs::read_to_string(cluster.dir().join("cluster.toml")).expect("the cluster has its file")
}

#[test]
fn settings_survive_a_stop_and_a_backup_and_can_be_taken_back() {
    let cluster = Cluster::up("settings");
    let seen = || cluster.shell(SEEN).ok().out;
    let (usual, usual_file) = (seen(), stored(&cluster));

    // Each is given by itself, so a later one must not take the place of an earlier one.
    let (first, rest) = GIVEN.split_first().expect("there are some");
    cluster.shell(&format!("plait up --set {}={}", first.0, first.1)).ok();
    let flags: String = rest.iter().map(|(key, value)| format!(" --set {key}={value}")).collect();
    cluster.shell(&format!("plait up {flags}")).ok();
    let given = seen();
    assert!(given.starts_with("S3cret redis://") && given.contains(":007\n"), "{given}");
    assert!(given.ends_with("Asia/Tokyo SERIALIZABLE store 77\n2) \"67108864\"\n"), "{given}");

    cluster.shell("set -e; plait down; plait up").ok();
    assert_eq!(seen(), given);
    if need::on_path("restic") {
        cluster.shell("set -e; plait backup create; plait down --wipe; plait backup restore latest").ok();
        assert_eq!(seen(), given);
    }

    let flags: String = GIVEN.iter().map(|(key, _)| format!(" --unset {key}")).collect();
    cluster.shell(&format!("plait up {flags}")).ok();
    assert_eq!(seen(), usual);
    assert!(GIVEN.iter().all(|(key, _)| stored(&cluster).contains(key) == usual_file.contains(key)));
    cluster.note();
    cluster.down();
}

#[test]
fn a_refused_setting_changes_nothing() {
    let cluster = Cluster::up("settings-refused");
    cluster.shell("plait cache CONFIG SET maxmemory 100mb").ok();
    let (before, processes) = (stored(&cluster), cluster.note());

    for (flags, code, text) in [
        ("--set limits.lease=0ms", 2, "at least 1ms"),
        ("--set limits.lease=10ms", 2, "longer than `limits.tick`"),
        ("--set limits.lease=5m", 2, "at most 20s"),
        ("--set limits.tick=1m", 2, "an election"),
        ("--set limits.heartbeat_ticks=10", 2, "no leader stays"),
        ("--set limits.sessions_max=0", 2, "at least 4"),
        ("--set host.sql_packet_bytes_max=10", 2, "at least 1KiB"),
        ("--timing-scale 0", 2, "at least 1"),
        ("--set sql.time_zone=Mars", 2, "a time zone"),
        ("--set sql.database=", 2, "needs a name"),
        ("--set sql.users.=x", 2, "can't be set"),
        ("--set log=verbose", 2, "the levels are"),
        ("--set sql.tls_cert=/absent.pem --set sql.tls_key=/absent.key", 2, "absent.pem"),
        ("--set advertise_host=shop", 2, "no effect"),
        ("--set cache.auth=off --set cache.password=x", 2, "no effect"),
        ("--set galera_compat=on --set read=index", 2, "no effect"),
        ("--set limits.store.id_block=5", 6, "fixed when a cluster is made"),
        ("--set proxy.sql_port=3306", 6, "while the cluster runs"),
        ("--set cache.memory_bytes_max=64MiB", 6, "CONFIG SET maxmemory overrides"),
        ("--set cache.password=", 2, "cache.auth=off"),
        ("--set port_base=20000", 2, "--port-base"),
        ("--set files.directory=$PWD/t/cluster.toml/a", 5, "is a file"),
        ("--set sql.tls_cert=$PWD/t/keys/a --set sql.tls_key=$PWD/t/keys/b", 2, "a wipe removes"),
        ("--unset limits.leese", 2, "limits.lease"),
        ("--unset nodes", 2, "can't be taken back"),
    ] {
        let refused = cluster.shell(&format!("plait up --set host.inbox_max=99 {flags}")).refused(code);
        assert!(refused.err.contains(text), "{flags}: {refused}");
        assert_eq!(stored(&cluster), before, "{flags}");
    }
    assert!(processes.iter().all(|process| process.alive()));
    cluster.down();

    // These fail only once the start is under way.
    let other = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    for (port, code) in [(cluster.sql_port(1), 2), (other.local_addr().expect("its port").port(), 5)] {
        cluster.shell(&format!("plait up --unset sql.collation --set proxy.sql_port={port}")).refused(code);
        assert_eq!(stored(&cluster), before, "port {port}");
    }
}

fn keys() -> Vec<Value> {
    let listed =
        run(Command::new(binary("plait-node")).args(["config", "--keys", "--json"]), Duration::from_secs(60));
    listed.ok().json()["keys"].as_array().expect("a list").clone()
}

#[test]
fn a_setting_that_a_real_server_would_not_get_is_refused() {
    if !(need::on_path("redis-server") && need::on_path("mariadb")) {
        return;
    }
    let cluster = Cluster::new("settings-real");
    for setting in [
        "sql.memory_bytes_max=64MiB",
        "sql.tls=off",
        "read=index",
        "limits.row_queues=off",
        "host.sql_connections_max=9",
        "cache.tls=on",
        "host.cache_connections_max=9",
    ] {
        let refused = cluster.plait(&["up", "--real", "sql,cache", "--set", setting]).refused(2);
        assert!(refused.err.contains("has no effect on") && !cluster.dir().exists(), "{refused}");
    }
}

/// Each number and duration gets its smallest value, and the next one.
#[test]
#[ignore = "nightly"]
fn each_smallest_value_is_refused_at_once_or_works() {
    let (cluster, mut failures) = (Cluster::new("settings-smallest"), Vec::new());
    for key in keys() {
        let values = match key["kind"].as_str().expect("text") {
            kind if kind.contains("duration") => ["0ms", "1us"],
            kind if kind.contains("a whole number") => ["0", "1"],
            _ => continue,
        };
        for value in values {
            let setting = format!("{}={value}", key["key"].as_str().expect("text"));
            let script = format!(
                "plait up --timeout 15s --set {setting} || exit
                plait sql 'CREATE TABLE a (b INT); INSERT INTO a VALUES (1)' && plait cache SET a 1 || exit 1"
            );
            let ran = cluster.shell(&script);
            let is_refused = ran.code == Some(2) && !cluster.dir().exists();
            // The cluster serves, and a bound on its data does what it says.
            let is_full = ran.code == Some(1) && setting.ends_with("memory_bytes_max=1");
            if !(ran.code == Some(0) || is_refused || is_full) {
                failures.push(format!("{setting}: {}", ran.err));
            }
            let _may_be_missing = cluster.plait(&["down", "--wipe"]);
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
