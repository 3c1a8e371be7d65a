//! `status`, `doctor`, `wait` and the report of a trial say what clients of Plait's own services get.

use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use serde_json::{Value, json};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);

pub fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// Runs the command at the end of an advice.
pub fn follow(cluster: &Cluster, advice: &Value) {
    let advice = advice.as_str().expect("an advice");
    cluster.shell(&advice[advice.find("plait ").expect("a command")..]).ok();
}

pub fn doctors_complaint(cluster: &Cluster) -> String {
    let ran = cluster.plait(&["doctor"]);
    assert_eq!(ran.code, Some(5), "{ran}");
    ran.out
}

/// Starts a load, and returns when its history has a confirmed request.
pub fn begin_load(cluster: &Cluster, name: &str) -> plait_tests::cluster::Running {
    let _ = std::fs::remove_file(cluster.dir().join("runs/latest"));
    let load = cluster.begin(&["load", name, "--for", "20m", "--json"]);
    wait::until("the load runs", WAIT_MAX, || {
        let history =
            std::fs::read_to_string(cluster.dir().join("runs/latest/history.jsonl")).unwrap_or_default();
        if history.matches("\"ok\"").count() > 300 { Ok(()) } else { Err("too few answers".to_owned()) }
    });
    load
}

pub fn end_load(load: plait_tests::cluster::Running) -> Value {
    load.process().expect("it runs").signal(libc::SIGINT);
    load.end(WAIT_MAX * 3).json()
}

#[test]
fn a_full_cache_is_not_available_and_the_advice_mends_it() {
    let cluster = Cluster::up("reading-full");
    cluster
        .shell("plait cache SET a b && plait cache CONFIG SET maxmemory-policy noeviction maxmemory 1")
        .ok();

    let status = cluster.status();
    let available: Vec<&Value> = list(&status["services"]).iter().map(|it| &it["available"]).collect();
    assert_eq!(
        (json!(available), &status["available"]),
        (json!([true, false, true]), &json!(false)),
        "{status}"
    );
    assert!(doctors_complaint(&cluster).contains("memory bound"));
    assert!(cluster.plait(&["wait", "--timeout", "200ms"]).refused(4).err.contains("CONFIG SET maxmemory"));
    assert!(cluster.plait(&["up"]).ok().err.contains("memory bound"));

    follow(&cluster, &status["next"][0]);
    assert_eq!(cluster.status()["level"], "good");
}

#[test]
fn looking_changes_no_data_id_or_statistic() {
    let cluster = Cluster::up("reading-look");
    let mut client = Raw::open(&cluster, 1);
    client.ok("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)");
    client.ok("INSERT INTO t VALUES ()");
    cluster.shell("plait cache SET a b && plait wait --for equal").ok();
    let figures = || {
        let names = [
            "seqno",
            "chain",
            "local_commits",
            "replicated",
            "received",
            "cache_keys",
            "cache_bytes",
            "files",
            "sql_memory_bytes",
        ];
        let nodes: Vec<_> = list(&cluster.status()["nodes"])
            .iter()
            .map(|node| names.map(|name| node["account"][name].clone()))
            .collect();
        (
            nodes,
            cluster
                .shell("plait cache INFO stats | grep -oE '(keyspace_|evicted_|expired_)[a-z]*:[0-9]+'")
                .ok()
                .out,
        )
    };

    let before = figures();
    cluster
        .shell("plait status && plait doctor && plait wait && plait wait --for available && plait wait n2")
        .ok();
    assert_eq!(figures(), before);

    client.ok("INSERT INTO t VALUES ()");
    assert_eq!(client.query("SELECT MAX(id) FROM t"), Told::Rows(vec![vec![Some("4".to_owned())]]));
}

/// Waits until n2 has nothing left to write. A node ends its log with a mark, and adds another one if it hears of newer
/// records of the others. `plait status` would write, so the node is asked directly.
fn wait_for_rest_of_n2(cluster: &Cluster) {
    let last_record = |node: &str| {
        let log = cluster.plait(&["debug", "log", node]).ok().out;
        log.lines().rfind(|line| line.contains("record")).unwrap_or_default().to_owned()
    };
    let place = plait_control::home::Place::new(cluster.home.clone(), "t").unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();

    cluster.shell("plait wait --for equal").ok();
    wait::until("the logs rest", WAIT_MAX, || {
        let last = ["n1", "n2", "n3"].map(last_record);
        let [_, n2, _] = runtime.block_on(plait_control::account::all(&place, WAIT_MAX));
        let heard = json!(n2.status())["reach"]["witnessed"].take();

        let known = format!("n1.1 start 1 record {}, n3.1 start 1 record {}", heard[0][1], heard[1][1]);
        let rests = last.iter().all(|line| line.contains(": mark")) && last[1].ends_with(&known);
        if rests { Ok(()) } else { Err(format!("{last:?}, and n2 knows {known}")) }
    });
}

#[test]
fn no_write_is_tried_on_a_disk_that_a_fault_has_filled() {
    let cluster = Cluster::up("reading-disk");
    wait_for_rest_of_n2(&cluster);
    cluster.shell("plait full-disk n2 && plait status && plait wait --for available").ok();

    let status = cluster.status();
    assert_eq!((&status["level"], &status["services"][0]["observed"]), (&json!("impaired"), &json!(false)));
    assert!(status["sentence"].to_string().contains("The disk of n2 is full"), "{status}");
    assert_eq!(status["nodes"][1]["process"], "running");
}

#[test]
fn after_a_wait_for_available_the_next_write_is_confirmed() {
    let cluster = Cluster::up("reading-wait");
    for _ in 0..2 {
        let old = cluster.leader();
        cluster.shell("plait cut leader-followers && plait wait --for available && plait cache SET a b").ok();
        assert_ne!(cluster.status()["leader"], format!("n{old}"));
        cluster.shell("plait heal && plait wait").ok();
    }
}

#[test]
fn the_users_faults_are_in_the_history_the_outages_and_the_report() {
    let cluster = Cluster::up("reading-record");
    cluster.plait(&["clock", "n3", "+1h"]).ok();
    let load = begin_load(&cluster, "bank");
    cluster.shell("plait kill n1 && plait wait --for available && plait start n1 && plait cut n2-n1,n3 && plait wait --for available").ok();
    let verdict = end_load(load);

    let wanted = ["clock n3", "kill n1", "cut n2-n1,n3"];
    let text = |it: &Value, word: &str, on: &str| {
        format!("{} {}", it[word].as_str().expect("a word"), it[on].as_str().expect("a target"))
    };
    assert_eq!(
        list(&verdict["outages"]).iter().map(|it| text(it, "fault", "on")).collect::<Vec<_>>(),
        wanted
    );

    let history =
        std::fs::read_to_string(cluster.dir().join("runs/latest/history.jsonl")).expect("a history");
    let lines = history
        .lines()
        .filter(|line| line.contains("nemesis"))
        .map(|line| serde_json::from_str(line).expect("JSON"));
    let noted: Vec<String> = lines.map(|it: Value| text(&it, "f", "value")).collect();
    assert_eq!(noted, [wanted[0], wanted[1], "start n1", wanted[2]]);

    let report = plait_report::of_directory(&cluster.dir().join("runs/latest")).expect("a report");
    let explained = cluster.plait(&["explain", "-n", "9", "--json"]).ok().json();
    assert_eq!(
        [&report["faults"], &report["stories"], &explained["stories"]].map(|it| list(it).len()),
        [3; 3]
    );
}

#[test]
fn a_refusal_counts_as_one_and_the_longest_pause_is_that_of_any_service() {
    let cluster = Cluster::up("reading-refusals");
    let load = begin_load(&cluster, "shop");
    cluster.plait(&["kill", "n1", "n2"]).ok();
    wait::until("a file is refused", WAIT_MAX, || {
        let history =
            std::fs::read_to_string(cluster.dir().join("runs/latest/history.jsonl")).unwrap_or_default();
        let is_refusal =
            |line: &str| line.contains("\"fail\"") && line.contains("no contact with the majority");
        if history.lines().any(is_refusal) { Ok(()) } else { Err("none yet".to_owned()) }
    });
    cluster.plait(&["up"]).ok();
    let verdict = end_load(load);

    assert_eq!(verdict["verdict"], "valid", "{verdict}");
    let services = list(&verdict["services"]);
    assert!(services[2]["no"].as_u64() > Some(0), "{verdict}");
    assert_eq!(services.iter().filter_map(|it| it["not_asked"].as_u64()).sum::<u64>(), verdict["not_asked"]);
    let longest = verdict["longest_pause_s"].as_f64().expect("a number");
    assert!(services.iter().all(|it| it["longest_pause_s"].as_f64() <= Some(longest + 1e-6)), "{verdict}");
}

#[test]
fn rows_that_a_table_got_as_myisam_stay_a_risk() {
    let cluster = Cluster::up("reading-former");
    cluster
        .shell(
            "plait sql n1 -e 'CREATE TABLE c (id INT PRIMARY KEY) ENGINE=MyISAM; INSERT INTO c VALUES (1);
        CREATE TABLE d (id INT PRIMARY KEY) ENGINE=MyISAM ROW_FORMAT=DYNAMIC' &&
        plait sql n2 -e 'ALTER TABLE c ENGINE=InnoDB; ALTER TABLE d ENGINE=InnoDB'",
        )
        .ok();

    let report = cluster.plait(&["risks", "--json"]).json();
    let engines: Vec<&Value> =
        list(&report["risks"]).iter().filter(|it| it["rule"] == "engine").map(|it| &it["table"]).collect();
    assert_eq!(engines, ["shop.c"], "{report}");
}

/// Checks that all readings name the cause of what `act` does, and that the advice mends it.
pub fn is_named_and_mended(cluster: &Cluster, act: &str, level: &str, cause: &str) {
    cluster.shell(act).ok();
    let status = cluster.status();
    assert!(status["level"] == level && status["sentence"].to_string().contains(cause), "{act}: {status}");
    assert!(doctors_complaint(cluster).contains(cause), "{act}");
    assert!(cluster.plait(&["explain", "--json"]).ok().json()["now"].to_string().contains(cause), "{act}");

    follow(cluster, &status["next"][0]);
    cluster.plait(&["wait", "--timeout", "5m"]).ok();
    assert_eq!(cluster.status()["level"], "good", "{act}");
}

#[test]
fn a_missing_database_a_changed_login_and_lost_mounts_are_named_and_mended() {
    let cluster = Cluster::up("reading-acts");
    cluster.shell("plait cache SET cart 1").ok();
    is_named_and_mended(
        &cluster,
        "plait sql -e 'DROP DATABASE shop' && plait down && plait up",
        "down",
        "'shop' does not exist",
    );
    is_named_and_mended(&cluster, "plait cache CONFIG SET requirepass new", "down", "NOAUTH");
    is_named_and_mended(&cluster, "plait cache ACL SETUSER default -@write", "down", "NOPERM");
    assert!(cluster.shell("plait cache GET cart").ok().out.contains('1'));

    let files = cluster.dir().join("files");
    if plait_tests::need::met("fuse", files.join("n1/var").is_dir(), "can't be used here") {
        let unmount = |nodes: &str| {
            format!("for n in {nodes}; do umount -l {0}/$n || fusermount3 -uz {0}/$n; done", files.display())
        };
        let open = std::fs::File::create(files.join("n2/var/open")).expect("a file");
        is_named_and_mended(&cluster, &unmount("n2"), "impaired", "mount was removed");
        drop(open);
        is_named_and_mended(&cluster, &unmount("n1 n2 n3"), "down", "mount was removed");
        assert!(files.join("n3/var/open").exists());
    }
}

#[test]
fn doctor_passes_one_node_and_a_setting_that_is_there_twice_is_named() {
    let cluster = Cluster::new("reading-single");
    cluster.shell("plait up --nodes 1 && plait doctor").ok();

    let file = cluster.dir().join("cluster.toml");
    let clean = std::fs::read_to_string(&file).expect("a file");
    for (more, named) in [
        ("sql.collation = \"utf8mb4_bin\"", "`sql.collation` in the lines"),
        ("[cache]\nmemory_bytes_max = \"2GiB\"", "`cache.memory_bytes_max` in the lines"),
        ("read =\u{a0}\"index\"", "U+00A0"),
    ] {
        std::fs::write(&file, format!("{clean}{more}\n")).expect("a file");
        assert!(cluster.plait(&["config", "check"]).refused(2).err.contains(named), "{more}");
        let up = cluster.plait(&["up"]);
        assert!(up.err.contains(named) && (up.code == Some(0)) == named.contains("lines"), "{up}");
    }

    std::fs::write(&file, clean).expect("a file");
    assert!(cluster.plait(&["sql", "-e", "CREATE\u{a0}TABLE t (a INT)"]).refused(1).err.contains("U+00A0"));
}
