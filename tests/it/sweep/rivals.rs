//! `plait sweep --rival` finds each pair whose race equals no serial order, and accuses no other.

use super::programs::has;
use super::{has_drivers, line, verdict};
use crate::readings::list;
use plait_tests::cluster::{Cluster, Ran};
use plait_tests::need;
use plait_tests::tree::root;
use serde_json::{Value, json};

const TABLE: &str = "CREATE TABLE sale (id INT PRIMARY KEY, state VARCHAR(9), saves INT); \
    INSERT INTO sale VALUES (1, 'open', 0), (2, 'open', 0)";

fn start(test: &str) -> Option<Cluster> {
    has_drivers()
        .then(|| Cluster::up(test))
        .inspect(|cluster| drop(cluster.plait(&["sql", "-e", TABLE]).ok()))
}

fn program(word: &str) -> String {
    format!("python3 '{}' {word}", root().join("tests/it/sweep/rivals.py").display())
}

fn race_lines(cluster: &Cluster, [command, rival]: [String; 2], more: &[&str]) -> Ran {
    let words = ["plait", "sweep", "--json", "--faults", "none", "--command", &command, "--rival", &rival];
    cluster.shell(&line(&[&words, more].concat()))
}

fn race(cluster: &Cluster, pair: [&str; 2], more: &[&str]) -> Ran {
    race_lines(cluster, pair.map(program), &[&["--reset"], more].concat())
}

fn first_finding(ran: &Ran, harm: &str) -> Value {
    let finding = verdict(ran, 1)["findings"][0].clone();
    assert_eq!(finding["harm"], harm, "{ran}");
    finding
}

#[test]
fn a_stale_save_is_told_replayed_accepted_and_repaired() {
    let Some(cluster) = start("rival-save") else { return };
    let finding = first_finding(&race(&cluster, ["save", "refund"], &["--junit", "races.xml"]), "not-serial");
    has(&finding["table"], "=> 'open', 0");
    has(&finding["reaction"], "After `save` had read with `SELECT state, saves FROM sale");
    has(&finding["remedy"], "FOR UPDATE");
    assert_eq!(
        finding["rows"],
        json!([
            "this race: sale 1 (state = 'open')",
            "`save`, then `refund`: sale 1 (state = 'closed')",
            "`refund`, then `save`: sale 1 (state = 'closed')"
        ])
    );
    assert!(std::fs::read_to_string(cluster.home.join("races.xml")).unwrap().contains("<failure"));
    assert!(
        !cluster.plait(&["sql", "SELECT state FROM sale"]).ok().out.contains("closed"),
        "the data is reset"
    );

    let again = cluster.shell(&format!("{} --json --no-values", finding["repeat"].as_str().unwrap()));
    assert_eq!(first_finding(&again, "not-serial")["failure"], finding["failure"]);
    assert!(again.json()["counts"]["tried"] == 1 && !again.out.contains("closed"), "{again}");

    let repaired = verdict(&race(&cluster, ["locked-save", "refund"], &[]), 0);
    has(&repaired["sentence"], "`locked-save` and `refund` at once");

    std::fs::write(cluster.home.join("known"), finding["accept"].as_str().unwrap()).unwrap();
    has(
        &verdict(&race(&cluster, ["save", "refund"], &["--accepted", "known"]), 0)["sentence"],
        "known findings",
    );
}

#[test]
fn a_deadlock_is_counted_and_can_be_forbidden() {
    let Some(cluster) = start("rival-deadlock") else { return };
    assert_eq!(verdict(&race(&cluster, ["forth", "back"], &[]), 0)["errors"][0]["error"], "deadlock");

    let finding = first_finding(&race(&cluster, ["forth", "back"], &["--forbid", "deadlock"]), "error");
    has(&finding["table"], "=> waits");
    has(&finding["remedy"], "in the same order");
}

#[test]
#[ignore = "nightly"]
fn each_kind_of_race_has_its_verdict() {
    let Some(cluster) = start("rival-kinds") else { return };
    first_finding(&race(&cluster, ["redeem", "redeem"], &[]), "both-succeed");
    has(&first_finding(&race(&cluster, ["double", "double"], &[]), "not-serial")["remedy"], "WATCH");
    verdict(&race(&cluster, ["guarded-double", "guarded-double"], &[]), 0);

    let stale = first_finding(&race(&cluster, ["fill", "refund-and-clear"], &[]), "not-serial");
    has(&stale["remedy"], "No transaction spans SQL and the cache");

    let twice = first_finding(&race(&cluster, ["blink", "compare"], &[]), "not-serial");
    has(&twice["failure"], "runs up to");

    let check = ["--check", "SELECT 1 FROM sale WHERE id = 1 AND saves = 1"];
    first_finding(&race(&cluster, ["save", "save"], &check), "check");

    // Galera's GET_LOCK holds on one node.
    has(&verdict(&race(&cluster, ["named-save", "named-save"], &[]), 3)["doubts"], "GET_LOCK");
    verdict(&race(&cluster, ["named-save", "named-save"], &["--like", "innodb"]), 0);
    verdict(&race(&cluster, ["forth", "forth"], &["--forbid", "deadlock"]), 0);
    first_finding(&race(&cluster, ["forth", "forth"], &["--like", "plait", "--forbid", "1213"]), "error");

    let alone = cluster.shell(&format!("plait sweep --json --reset --faults none -- {}", program("save")));
    has(&first_finding(&alone, "not-serial")["failure"], "a second order runs while an order");

    cluster.shell("plait down && plait up --set galera_compat=on").ok();
    first_finding(
        &race(&cluster, ["named-save", "named-save"], &["--like", "galera", "--forbid", "1213"]),
        "error",
    );
}

#[test]
#[ignore = "nightly"]
fn a_trigger_does_not_put_the_blame_on_a_table_that_nobody_writes() {
    let Some(cluster) = start("rival-blame") else { return };
    let trigger = "CREATE TABLE setting (id INT PRIMARY KEY); CREATE TRIGGER noting AFTER UPDATE ON sale FOR EACH ROW SET @n = 1";
    cluster.plait(&["sql", "-e", trigger]).ok();

    let finding = first_finding(&race(&cluster, ["configured-redeem"; 2], &[]), "both-succeed");
    has(&finding["reaction"], "FROM sale");
}

#[test]
fn one_server_can_do_both_operations() {
    let Some(cluster) = start("rival-server").filter(|_| need::program("curl")) else { return };
    let asks = ["save", "refund"].map(|word| format!("curl -fsS --unix-socket web http://web/{word}"));
    let swept = race_lines(&cluster, asks, &["--reset", "--worker", &program("serve web threads")]);
    has(&first_finding(&swept, "not-serial")["effect"], "sale.state");
}

#[test]
#[ignore = "nightly"]
fn what_can_not_race_is_not_valid() {
    let Some(cluster) = start("rival-doubts").filter(|_| need::program("curl")) else { return };
    let doubts = |ran: Ran| verdict(&ran, 3)["doubts"].clone();

    let asks = ["save", "refund"].map(|word| format!("curl -fsS --unix-socket web http://web/{word}"));
    has(
        &doubts(race_lines(&cluster, asks, &["--reset", "--worker", &program("serve web one")])),
        "needs a second worker",
    );
    has(&doubts(race_lines(&cluster, [program("save"), "true".to_owned()], &["--reset"])), "no request of");

    let late = race(&cluster, ["save", "refund"], &["--time-limit", "1ms"]);
    assert!(list(&verdict(&late, 3)["cases"]).iter().all(|case| case["fate"] == "out-of-time"), "{late}");
    has(&verdict(&race(&cluster, ["save", "refund"], &["--case", "rival-2:command:0:1"]), 2), "can't be run");
    has(
        &verdict(&race_lines(&cluster, [program("save"), "false".to_owned()], &["--reset"]), 6),
        "fails without any race",
    );

    // Only the first refund changes anything.
    has(&doubts(race_lines(&cluster, ["save", "refund"].map(program), &[])), "add --reset");
}
