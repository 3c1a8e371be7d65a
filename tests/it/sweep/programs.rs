//! Sweeps of `programs.php`, with no query unless a test gives one: unseen commits, each fault, and verdicts by the effect.

use super::{line, make_tables, verdict};
use crate::readings::list;
use crate::surface::check_document;
use plait_tests::cluster::{Cluster, Ran};
use plait_tests::need;
use plait_tests::tree::root;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub fn make_more_tables(cluster: &Cluster) {
    let tables = "CREATE TABLE jobs (name VARCHAR(80) PRIMARY KEY); \
        CREATE TABLE ledger (id VARCHAR(80) PRIMARY KEY, name VARCHAR(80), qty INT); \
        CREATE TABLE accounts (id INT PRIMARY KEY, balance INT); INSERT INTO accounts VALUES (1, 0), (2, 0)";
    cluster.plait(&["sql", "-e", tables]).ok();
}

pub fn start(test: &str) -> Option<Cluster> {
    need::program("php").then(|| Cluster::up(test)).inspect(make_tables).inspect(make_more_tables)
}

pub fn program(words: &str) -> String {
    let modules =
        ["mysqlnd", "mysqli", "igbinary", "redis"].map(|name| format!("-d extension={name}")).join(" ");
    format!("php -n {modules} '{}' {words}", root().join("tests/it/sweep/programs.php").display())
}

pub fn sweep(cluster: &Cluster, words: &str, options: &[&str]) -> Ran {
    let late = if options.contains(&"--late-by") { "" } else { "--late-by 50ms" };
    cluster.shell(&format!("plait sweep --json {late} {} -- {}", line(options), program(words)))
}

/// The failures of the cases with this fate.
pub fn failures<'a>(swept: &'a Value, fate: &str) -> BTreeSet<&'a str> {
    list(&swept["cases"])
        .iter()
        .filter(|case| case["fate"] == fate)
        .map(|case| case["failure"].as_str().unwrap())
        .collect()
}

#[track_caller]
pub fn has(value: &Value, text: &str) {
    assert!(value.to_string().contains(text), "{text} is not in {value:#}");
}

#[test]
#[ignore = "nightly"]
fn each_way_to_commit_gets_its_cases() {
    let Some(cluster) = start("sweep-commits") else { return };
    let function = "DELIMITER //\nCREATE FUNCTION place(n TEXT) RETURNS INT BEGIN INSERT INTO orders (name) VALUES (n); RETURN 1; END//";
    cluster.shell(&format!("echo '{function}' | plait sql")).ok();

    for name in ["second-begin", "autocommit", "function", "comment", "random-key", "sentinel"] {
        let swept = verdict(&sweep(&cluster, name, &[]), 1);
        assert_eq!(swept["findings"][0]["harm"], "doubled", "{name}");
        assert!(failures(&swept, "harmful").contains("answer-lost"), "{name}: {swept:#}");
        // Some of them have made another write before the one that fails.
        let leftover = json!(["1 effect to review, such as: the command fails, and leaves order_keys +1"]);
        let is_alone = ["random-key", "sentinel"].contains(&name);
        assert_eq!(swept["doubts"], if is_alone { json!([]) } else { leftover }, "{name}");
    }
    for name in ["subscriber-2", "subscriber-3"] {
        let swept = verdict(&sweep(&cluster, name, &[]), 3);
        has(&swept["differences"], "value of paid +2, usually +1");
        assert_eq!(list(&swept["doubts"]).len(), 1, "{swept:#}");
    }
    has(
        &verdict(&sweep(&cluster, "sometimes", &["--orders", super::ORDERS]), 3)["doubts"],
        "no case has failed 1 write",
    );
}

/// Each program is harmed by one fault, and by no other. One that looks before it stores is also harmed by a double click.
pub fn finds_each_single_fault(cluster: &Cluster) {
    for (name, options, failure, harm) in [
        ("pipeline", &[][..], "pipeline-lost", "doubled"),
        ("time-out", &["--late-by", "20s"], "answer-late", "doubled"),
        ("server-error", &[], "ambiguous-commit", "doubled"),
        ("ignored-conflict", &[], "conflict", "lost"),
        ("lock-wait", &[], "lock-timeout", "doubled"),
        ("look-first", &["--late-commits"], "commit-late", "doubled"),
        ("reader", &["--stale-reads"], "stale-read", "lost"),
        ("push", &["--lost-writes"], "write-lost", "lost"),
    ] {
        let swept = verdict(&sweep(cluster, name, options), 1);
        let mut harmful = BTreeSet::from([failure]);
        if name == "look-first" {
            harmful.insert("double-click");
        }
        assert_eq!(
            (failures(&swept, "harmful"), &swept["findings"][0]["harm"]),
            (harmful, &json!(harm)),
            "{swept:#}"
        );
    }
}

#[test]
#[ignore = "nightly"]
fn each_fault_finds_the_program_that_only_it_harms() {
    let Some(cluster) = start("sweep-faults") else { return };
    finds_each_single_fault(&cluster);

    let waiting = verdict(&sweep(&cluster, "reader 'SET wsrep_sync_wait = 1'", &["--stale-reads"]), 3);
    assert!(failures(&waiting, "sound").contains("stale-read"));
    has(&waiting["sentence"], "1 effect to review, such as: the command fails, and leaves order_keys +1");
    verdict(&sweep(&cluster, "push", &[]), 0);
    has(&verdict(&sweep(&cluster, "push", &["--stale-reads"]), 3)["sentence"], "$PLAIT_SQL_READER");
    has(
        &verdict(&sweep(&cluster, "reader", &["--lost-writes"]), 3)["sentence"],
        "--lost-writes was not tried",
    );

    // The lock has no expiry, so it stays after a failure.
    let swept = verdict(
        &sweep(
            &cluster,
            "lock",
            &["--lost-writes", "--wait-limit", "1ms", "--before", "plait cache DEL lock"],
        ),
        1,
    );
    assert_eq!(swept["findings"][0]["harm"], "stuck");
    assert!(
        failures(&swept, "differs").contains("failover-race")
            && !failures(&swept, "differs").contains("race"),
        "{swept:#}"
    );
}

#[test]
#[ignore = "nightly"]
fn transfers_and_migrations_are_judged_by_their_effect() {
    let Some(cluster) = start("sweep-effects") else { return };
    assert_eq!(
        verdict(&sweep(&cluster, "transfer", &[]), 0)["usual"],
        json!(["moved within accounts.balance +10"])
    );
    let retried = verdict(&sweep(&cluster, "retried-transfer", &[]), 1);
    assert_eq!(retried["findings"][0]["effect"], json!(["moved within accounts.balance +20, usually +10"]));
    has(
        &verdict(&sweep(&cluster, "half-transfer", &[]), 3)["sentence"],
        "fails, and leaves accounts.balance −10",
    );
    has(&verdict(&sweep(&cluster, "random-amount", &[]), 3)["sentence"], "stock.qty varies");
    has(
        &verdict(&sweep(&cluster, "mail-in-any-case", &[]), 3)["differences"],
        "fails, and leaves order_keys +1",
    );
    assert_eq!(
        verdict(&sweep(&cluster, "session", &[]), 3)["differences"][0]["effect"],
        "ignore keys session:?"
    );
    has(
        &verdict(&sweep(&cluster, "message", &[]), 3)["differences"],
        "commits of `PUBLISH mail` +2, usually +1",
    );

    let check = [
        "--check",
        "SELECT SUM(balance) s FROM accounts HAVING s <> 0",
        "--before",
        "plait sql -e 'UPDATE accounts SET balance = 0'",
    ];
    let finding = verdict(&sweep(&cluster, "half-transfer", &check), 1)["findings"][0].take();
    has(&finding["reaction"], "It gave up");
    has(&finding["remedy"], "one transaction");

    let reset = ["--before", "plait sql -e 'DROP TABLE IF EXISTS notes; DELETE FROM jobs'"];
    let finding = verdict(&sweep(&cluster, "migration", &reset), 1)["findings"][0].take();
    assert_eq!((&finding["harm"], &finding["remedy"]), (&json!("stuck"), &json!("")));
    let resumable = verdict(&sweep(&cluster, "migration 'IF NOT EXISTS'", &reset), 3);
    has(
        &resumable["sentence"],
        "1 effect to review, such as: the command fails, and leaves columns of notes +1",
    );
}

#[test]
fn accepted_effects_are_kept() {
    effects_stay_accepted("c83cee4");
}

#[test]
#[ignore = "nightly"]
fn the_effects_of_cf5ece9_stay_accepted() {
    effects_stay_accepted("cf5ece9");
}

#[test]
#[ignore = "nightly"]
fn the_effects_of_572db7e_stay_accepted() {
    effects_stay_accepted("572db7e");
}

#[test]
#[ignore = "nightly"]
fn the_effects_of_6db6351_stay_accepted() {
    effects_stay_accepted("6db6351");
}

/// Each program has another form of line in the file, which users keep in Git.
fn effects_stay_accepted(commit: &str) {
    let Some(cluster) = start("sweep-released") else { return };
    let released = root().join(format!("tests/fixtures/releases/{commit}.accepted"));
    let recorded = std::env::var_os("PLAIT_RECORD_ACCEPTED").map(std::path::PathBuf::from);

    let mut options = vec!["--accepted", recorded.as_ref().unwrap_or(&released).to_str().unwrap()];
    if recorded.is_some() {
        options.push("--accept");
    }

    for name in ["half-transfer", "random-amount", "mail-in-any-case", "message", "compensation"] {
        // Release 0.3 did not report the first half of a failed order, so the file has no line for that.
        let lacks_halves = commit == "c83cee4" && recorded.is_none();
        let is_half_done = lacks_halves && ["mail-in-any-case", "message"].contains(&name);
        // Releases before 0.5 did not try an outage, in which a compensation is lost too.
        let lacks_outages = ["c83cee4", "cf5ece9"].contains(&commit) && recorded.is_none();
        let loses_compensation = lacks_outages && name == "compensation";
        let is_of_outage = |case: &Value| case.as_str().unwrap().starts_with("outage:");
        let is_new = |it: &&Value| {
            is_half_done && it["effect"] == "the command fails, and leaves orders +1"
                || loses_compensation && list(&it["cases"]).iter().all(is_of_outage)
        };

        let swept =
            verdict(&sweep(&cluster, name, &options), if is_half_done || loses_compensation { 3 } else { 0 });
        let groups = list(&swept["differences"]).iter().filter(|it| !is_new(it));
        let states: BTreeSet<_> = groups.map(|it| it["state"].as_str()).collect();
        assert_eq!(states, [Some("accepted")].into(), "{name}: {swept:#}");

        if name == "compensation" {
            check_document("sweep-accepted", &swept);
        }
    }
}

#[test]
#[ignore = "nightly"]
fn a_compensation_is_no_harm_and_can_be_accepted() {
    let Some(cluster) = start("sweep-accept") else { return };
    let swept = verdict(&sweep(&cluster, "compensation", &[]), 3);
    assert_eq!(swept["differences"][0]["effect"], "ledger +3, usually +1; ledger.qty: 1, usually -1");
    verdict(&sweep(&cluster, "compensation", &["--accept"]), 0);

    let file = cluster.home.join("plait-sweep.accepted");
    let from_windows = format!("\u{feff}{}", std::fs::read_to_string(&file).unwrap().replace('\n', " \r\n"));
    std::fs::write(&file, from_windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
        .unwrap();
    assert_eq!(verdict(&sweep(&cluster, "compensation", &[]), 0)["differences"][0]["state"], "accepted");

    verdict(&sweep(&cluster, "half-transfer", &[]), 3);
    has(
        &verdict(&sweep(&cluster, "compensation", &["--accepted", "missing", "--junit", "j.xml"]), 2),
        "can't read missing",
    );
    assert!(std::fs::read_to_string(cluster.home.join("j.xml")).unwrap().contains("errors=\"1\""));
}
