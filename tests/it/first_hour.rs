//! Tests of a new user's first hour with a cluster. Each test covers a problem that new users had.

use plait_tests::cluster::{Cluster, binary, run};
use plait_tests::load::Load;
use serde_json::Value;
use std::io::{Read, Write};
use std::process::{Command, Stdio};
use std::time::Duration;

const LOAD_MAX: Duration = Duration::from_secs(120);

fn explained(cluster: &Cluster, key: &str) -> Value {
    cluster.plait(&["config", "explain", key, "--json"]).ok().json()["config"][0].clone()
}

/// `--set` on a running cluster takes effect at once: the nodes restart, and `config explain` shows the new
/// value.
#[test]
fn a_setting_takes_effect_on_a_running_cluster() {
    let cluster = Cluster::up("set");
    let before = explained(&cluster, "read");
    assert_eq!((&before["value"], &before["origin"]), (&"lease".into(), &"default".into()));
    let ran = cluster.plait(&["up", "--set", "read=index"]).ok();
    cluster.note();
    assert!(ran.err.contains("read=index"), "it says what it does: {ran}");
    let status = cluster.status();
    assert!((0..3).all(|node| status["nodes"][node]["account"]["read"] == "index"), "{status}");
    let after = explained(&cluster, "read");
    assert_eq!((&after["value"], &after["origin"]), (&"index".into(), &"cluster.toml".into()));

    // `up` without options changes nothing. An invalid setting is refused before any node is stopped.
    let pids = |status: &Value| {
        status["nodes"].as_array().expect("three nodes").iter().map(|n| n["pid"].clone()).collect::<Vec<_>>()
    };
    cluster.plait(&["up"]).ok();
    cluster.plait(&["up", "--set", "read=sideways"]).refused(2);
    assert_eq!(pids(&cluster.status()), pids(&status));

    cluster.plait(&["up", "--timing-scale", "3"]).ok();
    cluster.note();
    let lease = explained(&cluster, "limits.lease");
    assert_eq!((&lease["value"], &lease["unscaled"]), (&"900ms".into(), &"300ms".into()));
    cluster.whole();
    cluster.down();
}

/// With one node dead, `plait load` still reaches a verdict if the other two agree. `plait chaos check`
/// accepts the history.
#[test]
fn a_load_has_its_verdict_with_one_node_dead() {
    let cluster = Cluster::up("dead");
    for workload in ["bank", "counter"] {
        let load = Load::begin(&cluster, workload);
        cluster.plait(&["kill", "n3"]).ok();
        load.confirms(100);
        let verdict = load.valid();
        assert_eq!(verdict["checked_on"], serde_json::json!(["n1", "n2"]), "{verdict}");
        assert_eq!(verdict["not_checked"]["n3"], "it is killed", "{verdict}");
        let history = format!("{}/history.jsonl", verdict["run"].as_str().expect("a directory"));
        let words = ["check", &history, "--workload", workload];
        let judged = run(Command::new(binary("plait-chaos")).args(words), Duration::from_secs(60));
        assert_eq!((judged.code, &judged.json()["valid"]), (Some(0), &true.into()), "{judged}");
        cluster.plait(&["start", "n3"]).ok();
        cluster.note();
    }
    cluster.whole();
    cluster.down();
}

/// The event list includes users' commands and is sorted by system time. It remains available after the
/// processes exit.
#[test]
fn the_story_has_what_people_did_and_outlives_the_processes() {
    let cluster = Cluster::up("story");
    cluster.plait(&["clock", "n2", "+1h"]).ok();
    cluster.plait(&["pause", "n2"]).ok();
    cluster.plait(&["resume", "n2"]).ok();
    cluster.plait(&["cut", "n1|n2,n3"]).ok();
    cluster.plait(&["heal"]).ok();
    cluster.plait(&["kill", "n2"]).ok();
    cluster.plait(&["start", "n2"]).ok();
    cluster.plait(&["power-off", "site"]).ok();
    cluster.plait(&["up"]).ok();
    cluster.supervisor().signal(libc::SIGKILL);
    cluster.note();
    let story = cluster.plait(&["events", "--json", "-n", "10000"]).ok().json();
    let events = story["events"].as_array().expect("a list");
    let times: Vec<u64> = events.iter().map(|event| event["wall_us"].as_u64().expect("a time")).collect();
    assert!(times.is_sorted(), "{story}");
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("after 1970");
    assert!(times.last() <= Some(&(now.as_micros() as u64)), "no event is of a clock that a fault put wrong");
    let mut names = events.iter().map(|event| event["event"].as_str().expect("a name"));
    for name in [
        "cluster_up",
        "fault_made",
        "paused",
        "resumed",
        "fault_made",
        "faults_healed",
        "killed",
        "process_ended",
        "powered_off",
    ] {
        assert!(names.any(|event| event == name), "{name} is missing, or not in its place: {story}");
    }
    assert!(events.iter().any(|event| event["event"] == "front_door_moved"), "{story}");
    let text = cluster.plait(&["events", "n2", "-n", "10000"]).ok().out;
    assert!(
        text.contains("is killed: plait kill") && (text.contains("leads now") || text.contains("follows")),
        "{text}"
    );
    cluster.whole();
    cluster.down();
}

/// The cluster's directory is deleted while all processes are frozen and cannot notice. `down` still finds
/// every process.
#[test]
fn a_cluster_without_its_directory_is_brought_down() {
    let cluster = Cluster::up("vanished");
    let processes = cluster.note();
    processes.iter().for_each(|process| process.signal(libc::SIGSTOP));
    cluster.delete_directory();
    let ran = cluster.plait(&["down"]).ok();
    assert!(ran.out.contains("n1") && ran.out.contains("supervisor"), "{ran}");
    cluster.nothing_runs();
}

/// `plait drill` shows what an application notices when its node fails.
#[test]
fn a_drill_says_what_an_application_notices() {
    let cluster = Cluster::up("drill");
    let ran = cluster.plait(&["drill", "--json"]).ok();
    cluster.note();
    let drill = ran.json();
    let rows = drill["drills"].as_array().expect("a list");
    assert_eq!(rows.len(), 4, "{ran}");
    for row in rows {
        assert!(row["wait_s"].as_f64() > Some(0.0), "{row}");
    }
    // A silent node holds all writes until its lease has expired.
    for done in ["cut off from the others", "paused"] {
        let row = rows.iter().find(|row| row["done"] == done).expect("each fault has a row");
        assert!(row["wait_s"].as_f64() > Some(0.1), "{row}");
    }
    assert!(
        rows[0]["connections_lost"].as_u64() >= Some(1),
        "a killed node takes its connections along: {ran}"
    );
    assert_eq!(drill["verdict"], "valid", "{ran}");
    cluster.whole();
    cluster.down();
}

#[test]
fn a_bare_command_says_where_to_begin() {
    let cluster = Cluster::new("bare");
    let ran = cluster.plait(&[]).refused(2);
    assert!(ran.err.contains("begin with: plait up"), "{ran}");
}

#[test]
fn what_people_type_works() {
    let cluster = Cluster::up("typed");
    let script = cluster.home.join("my dump.sql");
    std::fs::write(&script, "CREATE TABLE t (a INT PRIMARY KEY);\nINSERT INTO t VALUES (41);\n")
        .expect("written");
    cluster.plait(&["sql", script.to_str().expect("UTF-8")]).ok();
    let read = cluster.plait(&["sql", "follower", "SELECT a + 1 FROM t"]).ok();
    assert_eq!(read.out.lines().last(), Some("42"), "{read}");
    assert!(cluster.plait(&["sql", "missing.sql"]).refused(2).err.contains("can't read 'missing.sql'"));

    the_prompt_edits_lines(&cluster);

    assert!(cluster.plait(&["isolate", "n3"]).ok().out.contains("cut n3|n1,n2"));
    assert!(
        cluster.shell("plait heal && plait wait && plait partition follower").ok().out.contains(": cut n")
    );
    cluster.shell("plait heal && plait restart n3 && plait wait && plait health").ok();

    let leader = cluster.leader();
    assert_eq!(cluster.plait(&["kill", "leader", "--json"]).ok().json()["node"], format!("n{leader}"));
    // The dead node is refused, and the two others are killed all the same.
    let killed = cluster.plait(&["kill", "n1", "n2", "n3", "--json"]);
    let results = killed.json()["results"].as_array().expect("a list").clone();
    let refused: Vec<bool> = results.iter().map(|result| result["schema"] == "plait.error/1").collect();
    assert_eq!((killed.code, refused), (Some(6), [1, 2, 3].map(|node| node == leader).to_vec()), "{killed}");
    assert!(cluster.plait(&["pause", "leader"]).refused(6).err.contains("no node leads"));
    cluster.plait(&["start", "n1,n2", "n3"]).ok();
    cluster.note();
    cluster.whole();

    let live = ["chaos", "live", "--for", "1s", "--faults", "none", "--json"];
    let live = run(cluster.command(&live).current_dir(&cluster.home), LOAD_MAX);
    let out = std::path::PathBuf::from(live.json()["workloads"][0]["out"].as_str().expect("a directory"));
    assert!(out.starts_with(cluster.dir().join("runs")) && out.join("report.html").exists(), "{live}");
    cluster.down();
}

/// Types into `plait sql` on a terminal, without the `mariadb` client: Up recalls a line, and Backspace changes it.
fn the_prompt_edits_lines(cluster: &Cluster) {
    let mut script = Command::new("timeout")
        .args(["60", "script", "-qec", "PATH=/none \"$PLAIT\" sql --name t", "/dev/null"])
        .envs([("PLAIT", &binary("plait")), ("PLAIT_HOME", &cluster.home)])
        .envs([("TERM", "xterm"), ("SHELL", "/bin/sh")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("script runs");
    let (mut keys, mut screen) = (script.stdin.take().expect("piped"), script.stdout.take().expect("piped"));
    for (typed, awaited) in [("", ""), ("SELECT 6 * 7;\r", "42"), ("\x1b[A\x7f1;\r", "426")] {
        keys.write_all(typed.as_bytes()).expect("it reads");
        let mut seen = String::new();
        while !seen.split_once(awaited).is_some_and(|(_, rest)| rest.contains("proxy> ")) {
            let mut byte = [0];
            screen.read_exact(&mut byte).unwrap_or_else(|_| panic!("no {awaited} and prompt in {seen:?}"));
            seen.push(byte[0].into());
        }
    }
    keys.write_all(b"exit\r").expect("it reads");
    assert!(script.wait().expect("our own child").success());
}

#[test]
fn a_hunt_counts_its_seeds() {
    let words = ["hunt", "--seeds", "1..1000001", "--for", "3s", "--jobs", "1", "--json"];
    let ran = run(Command::new(binary("plait-chaos")).args(words), LOAD_MAX);
    assert!(
        ran.err.contains(" of 1000000 seeds, 0 failed") && ran.json()["seeds"].as_u64() > Some(0),
        "{ran}"
    );
}
