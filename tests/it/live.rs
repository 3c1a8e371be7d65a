//! End-to-end tests of `plait chaos live`: running a workload while real processes are killed, the recorded
//! history, and the error cases.

use plait_tests::cluster::{Cluster, Ran, binary, run};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use std::time::Duration;

const LIVE_MAX: Duration = Duration::from_secs(180);
/// Number of kills planned by seed 7 in a 10 s run with a fault period of 4 s.
const KILLS: usize = 3;

fn live(cluster: &Cluster, words: &[&str]) -> Ran {
    let all: Vec<&str> = ["chaos", "live"].iter().chain(words).copied().collect();
    run(&mut cluster.command(&all), LIVE_MAX)
}

/// Checks a history: each line is one operation in Jepsen's format. A process runs one operation at a time,
/// and stops after an unknown outcome. Returns the number of completions of each type, and the actions of the
/// nemesis (the fault injector).
fn read_history(text: &str) -> (BTreeMap<String, u64>, Vec<String>) {
    let mut open: BTreeMap<u64, String> = BTreeMap::new();
    let mut gone = BTreeSet::new();
    let mut ends: BTreeMap<String, u64> = BTreeMap::new();
    let mut nemesis = Vec::new();
    let mut time = 0;
    for (index, line) in text.lines().enumerate() {
        let op: Value = serde_json::from_str(line).unwrap_or_else(|why| panic!("{why}: {line}"));
        assert_eq!(op["index"], index, "{line}");
        let now = op["time"].as_u64().expect("nanoseconds");
        assert!(now >= time, "{line}");
        time = now;
        let word = |name: &str| op[name].as_str().unwrap_or_else(|| panic!("no {name}: {line}")).to_owned();
        let (kind, f) = (word("type"), word("f"));
        if op["process"] == "nemesis" {
            assert_eq!(kind, "info", "{line}");
            nemesis.push(format!("{f} {}", word("value")));
            continue;
        }
        let process = op["process"].as_u64().expect("a number");
        assert!(["n1", "n2", "n3"].contains(&word("node").as_str()), "{line}");
        assert!(!gone.contains(&process), "a process whose outcome is unknown goes on: {line}");
        if kind == "invoke" {
            assert_eq!(open.insert(process, f), None, "{line}");
            continue;
        }
        assert_eq!(open.remove(&process), Some(f), "{line}");
        assert_eq!(op["error"].is_string(), kind != "ok", "{line}");
        if kind == "info" {
            gone.insert(process);
        }
        *ends.entry(kind).or_default() += 1;
    }
    assert!(open.is_empty(), "begun and never ended: {open:?}");
    (ends, nemesis)
}

#[test]
fn what_was_due_is_accounted_for_while_nodes_are_killed() {
    let cluster = Cluster::up("live");
    let out = cluster.home.join("out");
    let out_word = out.to_str().expect("a path in ASCII");
    let words = ["--workload", "bank", "--faults", "kill", "--every", "4s", "--for", "10s", "--seed", "7"];
    let ran = live(&cluster, &[&words[..], &["--json", "--out", out_word]].concat());
    cluster.note();
    assert_eq!(ran.code, Some(0), "{ran}");
    let document = ran.json();
    let bank = &document["workloads"][0];
    assert_eq!(
        (bank["verdict"].as_str(), bank["judged"]["valid"].as_bool()),
        (Some("valid"), Some(true)),
        "{bank}"
    );
    assert!(out.join("report.html").is_file(), "a report lies beside the history");

    let count = |name: &str| bank["counts"][name].as_u64().unwrap_or_else(|| panic!("no {name}: {bank}"));
    assert_eq!(count("scheduled"), 2_000, "an open loop asks as often as it was told: {bank}");
    assert_eq!(count("ok") + count("refused") + count("unknown"), count("scheduled"), "{bank}");
    assert!(count("ok") > 500, "two of three nodes serve at any time: {bank}");
    assert_eq!(bank["faults_made"], KILLS, "{bank}");
    let outages = bank["outages"].as_array().expect("a list");
    assert!(outages.iter().all(|one| one["longest_gap_ms"].as_f64() > Some(0.0)), "{bank}");
    assert_eq!(bank["troubles"], Value::Array(Vec::new()), "{bank}");

    let text = std::fs::read_to_string(out.join("history.jsonl")).expect("a history");
    let (ends, nemesis) = read_history(&text);
    for (kind, name) in [("ok", "ok"), ("fail", "fail"), ("info", "info")] {
        assert_eq!(bank["history"][name].as_u64(), Some(ends.get(kind).copied().unwrap_or(0)), "{bank}");
    }
    // The final reads, one per node, appear in the history but not in the counts. A refused final read is
    // retried.
    assert_eq!(ends["ok"], count("ok") + 3, "{bank}");
    let (fails, by_a_node) = (ends.get("fail").copied().unwrap_or(0), count("refused") - count("late"));
    assert!(fails >= by_a_node, "{fails} in the history: {bank}");
    assert_eq!(ends.get("info").copied().unwrap_or(0), count("unknown"), "{bank}");
    let of = |word: &str| nemesis.iter().filter(|deed| deed.starts_with(word)).count();
    assert_eq!((of("kill n"), of("start n"), of("healed")), (KILLS, KILLS, 1), "{nemesis:?}");

    let plan = std::fs::read_to_string(out.join("plan.json")).expect("a plan");
    let plan: Value = serde_json::from_str(&plan).expect("JSON");
    let faults = plan["faults"].as_array().expect("a list");
    assert_eq!(faults.len(), KILLS, "{plan}");
    assert!(faults.iter().all(|fault| fault["kind"] == "kill" && fault["begun_ms"].is_u64()), "{plan}");
    cluster.whole();
    cluster.down();
}

#[test]
fn a_fault_that_is_not_made_is_no_valid_verdict_and_a_users_files_stay() {
    let cluster = Cluster::up("live-out");
    let out = cluster.home.join("out");
    let briefly = |faults: &str| {
        live(
            &cluster,
            &["--faults", faults, "--for", "500ms", "--json", "--out", out.to_str().expect("ASCII")],
        )
    };

    std::fs::create_dir(&out).expect("a directory");
    for name in ["history.jsonl", "events.jsonl", "verdict.json", "report.html", "plan.json"] {
        std::fs::write(out.join(name), "mine").expect("a file");
        assert_eq!(briefly("none").code, Some(7), "{name}");
        assert_eq!(std::fs::read(out.join(name)).expect("it stays"), b"mine");
        std::fs::remove_file(out.join(name)).expect("it stays");
    }

    // The second trial replaces the files of the first. Its time ends before its first fault.
    for (faults, code, verdict) in [("none", 0, "valid"), ("kill", 3, "unknown")] {
        let ran = briefly(faults);
        let saved: Value =
            serde_json::from_slice(&std::fs::read(out.join("verdict.json")).expect("a file")).expect("JSON");
        assert_eq!(ran.code, Some(code), "{ran}");
        assert_eq!(
            [&ran.json()["verdict"], &ran.json()["workloads"][0]["verdict"], &saved["verdict"]],
            [verdict; 3]
        );
    }
    cluster.down();
}

#[test]
fn what_can_not_be_run_is_refused_with_what_to_do() {
    let empty = std::env::temp_dir().join(format!("plait-{}-no-cluster", std::process::id()));
    let chaos = |words: &[&str]| {
        let mut command = Command::new(binary("plait-chaos"));
        command.arg("live").args(words).env("PLAIT_HOME", &empty).env_remove("PLAIT_NAME");
        run(&mut command, LIVE_MAX)
    };
    let none = chaos(&["--for", "1s"]).refused(5);
    assert!(none.err.contains("plait up"), "{none}");
    chaos(&["--workload", "bnak"]).refused(2);
    let target = "mysql://a:b@127.0.0.1:1/d";
    let foreign = chaos(&["--target", target, "--faults", "kill"]).refused(2);
    assert!(foreign.err.contains("another cluster"), "{foreign}");
    let silent = chaos(&["--target", target, "--for", "1s"]).refused(5);
    assert!(silent.err.contains("127.0.0.1:1"), "{silent}");
    // An earlier run in this test has already created the lock file's directory.
    let me = std::fs::metadata("/proc/self").expect("a process").uid();
    let lock = std::env::temp_dir().join(format!("plait-{me}/live-127.0.0.1-1.lock"));
    let held = std::fs::File::create(&lock).expect("a file can be made");
    held.try_lock().expect("nobody else runs on port 1");
    let second = chaos(&["--target", target, "--for", "1s"]).refused(5);
    assert!(second.err.contains("another live run"), "{second}");
    std::fs::remove_file(&lock).expect("it was made");
    chaos(&["--rate", "0"]).refused(2);
    assert_eq!(chaos(&["--for", "soon"]).code, Some(2));
    assert!(!empty.exists(), "nothing is made where nothing runs");
}

#[test]
fn the_cache_is_linearizable_while_nodes_are_killed() {
    let cluster = Cluster::up("live-cache");
    let out = cluster.home.join("out");
    let words = "--workload cache-register,cache-lock --faults kill --every 4s --for 10s --seed 7 --out";
    let words: Vec<&str> = words.split(' ').chain(out.to_str()).collect();
    let ran = live(&cluster, &words);
    cluster.note();
    assert_eq!(ran.ok().out.matches("keeps the guarantees of linearizable").count(), 2);
    cluster.down();
}

#[test]
fn the_files_are_linearizable_while_nodes_are_killed_paused_and_cut_off() {
    let Some(cluster) = crate::files::up("live-files") else { return };
    let out = cluster.home.join("out");
    // The clients of `files-counter` wait for a lock, so they have files open when their node is paused.
    for (workload, faults) in [("files-counter", "pause"), ("files-register", "kill,cut")] {
        let words =
            format!("--workload {workload} --faults {faults} --every 3s --for 6s --seed 1 --json --out");
        let ran = live(&cluster, &words.split(' ').chain(out.to_str()).collect::<Vec<_>>());
        cluster.note();
        let result = &ran.ok().json()["workloads"][0];
        assert!(result["verdict"] == "valid" && result["faults_made"].as_u64() > Some(0), "{result}");
        assert_eq!(result["troubles"], Value::Array(Vec::new()), "{result}");
    }
    cluster.down();
}
