//! `plait sweep` finds each faulty checkout, accuses no sound one, and says what it has not seen.

mod aftermath;
mod aim;
mod consumers;
mod drivers;
mod frameworks;
mod jobs;
mod limits;
mod long;
mod owner;
mod programs;
mod real_faults;
mod rivals;
mod situations;
mod statements;
mod states;
mod workers;

use crate::readings::list;
use crate::surface::check_document;
use plait_tests::cluster::{Cluster, Ran};
use plait_tests::need;
use plait_tests::tree::root;
use serde_json::{Value, json};
use std::process::Command;

const ORDERS: &str = "SELECT name FROM orders";
const STOCK: &str = "SELECT qty FROM stock WHERE qty + (SELECT COUNT(*) FROM orders) <> 100";
const RESET: &str = "plait sql -e 'DELETE FROM orders; UPDATE stock SET qty = 100'";

/// Each faulty checkout of `checkouts.py`, with the harm, the failure and a part of the reaction of its first finding.
const FAULTY: [(&str, &str, &str, &str); 8] = [
    (
        "retried-transaction",
        "doubled",
        "the answer to `COMMIT` of `INSERT INTO orders (name) VALUES (?)` is lost",
        "began again",
    ),
    (
        "retried-insert",
        "doubled",
        "the answer to `INSERT INTO orders (name) VALUES (?)` is lost",
        "the server had done it",
    ),
    (
        "reconnecting",
        "lost",
        "the connection is lost before `COMMIT` of `INSERT INTO orders (name) VALUES (?)`",
        "connected again",
    ),
    (
        "retried-statement",
        "lost",
        "`COMMIT` of `INSERT INTO orders (name) VALUES (?)` meets a conflict (error 1213)",
        "rolled the whole transaction back",
    ),
    (
        "unchecked-commit",
        "lost",
        "the connection is lost before `COMMIT` of `INSERT INTO orders (name) VALUES (?)`",
        "acknowledged the order",
    ),
    ("guarded", "lost", "the answer to `SET seen:? NX` is lost", "the server had done it"),
    (
        "old-read",
        "check",
        "a second order passes before `INSERT INTO orders (name) VALUES (?)`",
        "what it had read",
    ),
    (
        "old-read-in-transaction",
        "check",
        "a second order passes before `INSERT INTO orders (name) VALUES (?)`",
        "what it had read",
    ),
];

pub fn has_drivers() -> bool {
    let python = Command::new("python3").args(["-c", "import pymysql, redis"]).output();
    need::met("pymysql", python.is_ok_and(|ran| ran.status.success()), "is not installed, or redis-py is not")
}

fn make_tables(cluster: &Cluster) {
    let tables = "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80)); \
        CREATE TABLE order_keys (name VARCHAR(80) PRIMARY KEY); \
        CREATE TABLE stock (id INT PRIMARY KEY, qty INT); INSERT INTO stock VALUES (1, 100)";
    cluster.plait(&["sql", "-e", tables]).ok();
}

fn shop(test: &str) -> Cluster {
    let cluster = Cluster::up(test);
    make_tables(&cluster);
    cluster
}

fn checkout(name: &str) -> String {
    format!("python3 '{}' {name}", root().join("tests/it/sweep/checkouts.py").display())
}

/// Adds the line that a server without time-outs needs.
fn accept_silence(cluster: &Cluster) {
    std::fs::write(cluster.home.join("plait-sweep.accepted"), "ignore fault silent\n").unwrap();
}

/// A line of the shell with these words.
fn line(words: &[&str]) -> String {
    words.iter().map(|word| format!("'{}' ", word.replace('\'', r"'\''"))).collect()
}

fn sweep(cluster: &Cluster, command: &str, more: &[&str]) -> Ran {
    cluster.shell(&line(
        &[&["plait", "sweep", "--json", "--late-by", "50ms", "--command", command, "--orders", ORDERS], more]
            .concat(),
    ))
}

/// Sweeps a checkout with the check of the stock, unless it keeps none.
fn sweep_checked(cluster: &Cluster, name: &str) -> Ran {
    let check = if name == "retried-insert" { &[][..] } else { &["--check", STOCK] };
    sweep(cluster, &checkout(name), &[&["--before", RESET], check].concat())
}

#[track_caller]
fn verdict(ran: &Ran, code: i32) -> Value {
    assert_eq!(ran.code, Some(code), "{ran}");
    ran.json()
}

fn finds_each_fault(cluster: &Cluster, faulty: &[(&str, &str, &str, &str)]) {
    for (name, harm, failure, reaction) in faulty {
        let swept = verdict(&sweep_checked(cluster, name), 1);
        let first = &swept["findings"][0];
        assert_eq!((&first["harm"], &first["failure"]), (&json!(harm), &json!(failure)), "{name}: {swept:#}");
        assert!(first["reaction"].to_string().contains(reaction), "{name}: {first:#}");
        assert_ne!(first["remedy"], "", "{name}");
        assert_eq!(swept["doubts"], json!([]), "{name}");
        // A race harms at each request from the read to the write.
        let is_harmful_race = |case: &&Value| case["failure"] == "race" && case["fate"] == "harmful";
        let races = list(&swept["cases"]).iter().filter(is_harmful_race).count();
        let wanted = [("old-read", 3), ("old-read-in-transaction", 2)].into_iter().find(|it| it.0 == *name);
        assert!(wanted.is_none_or(|(_, wanted)| races == wanted), "{name}: {swept:#}");
    }
}

fn accuses_no_sound_checkout(cluster: &Cluster) {
    assert_eq!(verdict(&sweep_checked(cluster, "keyed"), 0)["unconfirmed"], json!([]));

    let plain = verdict(&sweep_checked(cluster, "plain"), 0);
    let commit = "`COMMIT` of `INSERT INTO orders (name) VALUES (?)`";
    assert_eq!(
        plain["unconfirmed"],
        json!([
            format!("the answer to {commit} is lost"),
            format!("{commit} is committed, but gets error 1180")
        ])
    );
    // Four requests can be lost or refused, three can meet a conflict or a second order, and the commit has four more cases.
    // Both writes can wait for a lock, and the first can find the server read-only. The first request and the commit meet an outage.
    assert_eq!(plain["counts"]["tried"], 4 + 4 + 3 + 3 + 4 + 2 + 1 + 2, "{plain:#}");
}

#[test]
#[ignore = "nightly"]
fn each_faulty_checkout_is_found_and_no_sound_one() {
    if has_drivers() {
        let cluster = shop("sweep-all");
        finds_each_fault(&cluster, &FAULTY);
        accuses_no_sound_checkout(&cluster);
    }
}

#[test]
fn the_fields_of_findings_and_aims_are_kept() {
    if !has_drivers() {
        return;
    }
    let cluster = shop("sweep-fields");
    check_document("sweep-doubled", &verdict(&sweep_checked(&cluster, "retried-insert"), 1));
    check_document("sweep-check", &verdict(&sweep_checked(&cluster, "old-read"), 1));
    check_document("sweep-valid", &verdict(&sweep_checked(&cluster, "plain"), 0));

    // Release 9c9d5b9 gives this name to the lost answer of the first COMMIT.
    let released = "answer-lost:91d7f4f6:1";
    let swept = verdict(&sweep(&cluster, &checkout("retried-transaction"), &["--case", released]), 1);
    assert_eq!(swept["findings"][0]["cases"], json!([released]));

    let aim = cluster.plait(&["aim", "answer-lost", "COMMIT", "--json"]).ok().json();
    check_document("aimed", &json!({ "aim": aim, "status": { "faults": cluster.status()["faults"] } }));
}

#[test]
fn a_finding_has_a_command_that_repeats_it_and_statements_stay_text() {
    if !has_drivers() {
        return;
    }
    let cluster = shop("sweep-text");
    let swept = verdict(&sweep(&cluster, &checkout("odd-names"), &["--junit", "sweep.xml"]), 1);

    let again =
        verdict(&cluster.shell(&format!("{} --json", swept["findings"][0]["repeat"].as_str().unwrap())), 1);
    assert_eq!((&again["counts"]["tried"], &again["sentence"]), (&json!(1), &swept["sentence"]));

    let report = std::fs::read_to_string(swept["report"].as_str().unwrap()).unwrap();
    assert!(
        report.contains("`&lt;b&gt;&amp; ]]&gt;`")
            && !report.contains("<b>&")
            && report.contains("finding 1")
    );
    let read = "import xml.etree.ElementTree as x; s = x.parse('sweep.xml').getroot(); \
        print(s.get('failures'), [t.get('name') for t in s if t.find('failure') is not None])";
    let failed = cluster.shell(&line(&["python3", "-c", read])).ok().out;
    assert!(failed.starts_with("2 [") && failed.contains("AS <b>& ]]>`"), "{failed}");
}

#[test]
fn no_login_and_no_value_is_recorded() {
    if !need::program("redis-cli") || !has_drivers() {
        return;
    }
    let cluster = shop("sweep-login");
    let command = "redis-cli -u $REDIS_URL AUTH ann $SECRET; redis-cli -u $REDIS_URL SET a $SECRET; "
        .to_owned()
        + &checkout("retried-insert");
    let words = line(&[
        "plait",
        "sweep",
        "--all",
        "--late-by",
        "50ms",
        "--command",
        &command,
        "--orders",
        ORDERS,
        "--junit",
        "sweep.xml",
    ]);
    assert_eq!(cluster.shell(&format!("SECRET=hunter2 {words}")).code, Some(1));

    let found =
        |text: &str| cluster.shell(&format!("grep -rl {text} sweep.xml t/runs t/logs t/*.ndjson")).out;
    assert!(found("AUTH").contains("verdict.json"));
    assert_eq!(found("hunter2"), "");
}

#[test]
fn what_was_not_seen_or_not_tried_is_not_valid() {
    if !has_drivers() {
        return;
    }
    let cluster = shop("sweep-doubts");
    let doubt = |ran: Ran| verdict(&ran, 3)["doubts"].to_string();
    let has = |doubts: String, wanted: &str| assert!(doubts.contains(wanted), "{doubts}");

    has(doubt(sweep_checked(&cluster, "named-lock")), "use --real sql");
    has(
        doubt(sweep(
            &cluster,
            &checkout("unchanged-write"),
            &["--check", "SELECT 1 FROM stock WHERE qty < 0"],
        )),
        "a race has met a write that changes nothing in shop.stock",
    );
    has(
        doubt(sweep(&cluster, &checkout("only-past-the-door"), &[])),
        "no request of the command came through",
    );
    has(doubt(sweep(&cluster, &checkout("past-the-door"), &[])), "a node's own SQL port was used");
    has(doubt(sweep(&cluster, &checkout("plain"), &["--time-limit", "1ms"])), "20 cases were not tried");
    has(doubt(sweep(&cluster, &checkout("plain"), &["--case", "conflict:0:1"])), "1 case was not reached");

    // Without --before, the first harm breaks the check for all later cases.
    cluster.shell(RESET).ok();
    let swept = verdict(&sweep(&cluster, &checkout("reconnecting"), &["--check", STOCK]), 1);
    assert!(list(&swept["doubts"])[0].to_string().contains("--before can reset the data"), "{swept:#}");
}

#[test]
#[ignore = "nightly"]
fn work_that_is_left_for_later_is_checked_after_it_has_settled() {
    if !has_drivers() {
        return;
    }
    let cluster = shop("sweep-settle");
    let settle = "plait sql -e 'INSERT IGNORE INTO order_keys SELECT name FROM orders'";
    let check =
        "SELECT name FROM orders WHERE name = @plait_order AND name NOT IN (SELECT name FROM order_keys)";

    assert!(
        sweep(&cluster, &checkout("plain"), &["--check", check])
            .out
            .contains("the data is wrong without any fault")
    );
    verdict(&sweep(&cluster, &checkout("plain"), &["--check", check, "--settle", settle]), 0);
}

#[test]
fn a_sweep_shows_its_time_left() {
    if !has_drivers() {
        return;
    }
    let ran = sweep(&shop("sweep-progress"), &checkout("plain"), &["--progress", "json"]);

    let (_, rest) = ran.err.split_once("1 of 20, 0 harmful, about ").unwrap_or_else(|| panic!("{ran}"));
    assert!(rest.starts_with(|first: char| first.is_ascii_digit()), "{ran}");
}
