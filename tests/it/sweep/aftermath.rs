//! Sweeps of `aftermath.py`: what follows a fault belongs to its case, and a sweep always ends with a verdict.

use super::programs::{failures, has, make_more_tables};
use super::{checkout, has_drivers, line, make_tables, shop, verdict};
use crate::readings::list;
use plait_tests::cluster::{Cluster, Ran, generous_scale};
use plait_tests::tree::root;
use serde_json::{Value, json};

fn start(test: &str) -> Option<Cluster> {
    has_drivers().then(|| shop(test)).inspect(make_more_tables)
}

fn program(words: &str) -> String {
    format!("python3 '{}' {words}", root().join("tests/it/sweep/aftermath.py").display())
}

fn ask(table: &str) -> String {
    format!("python3 -S '{}' {table}", root().join("tests/it/sweep/ask.py").display())
}

/// A sound program needs less than this for an order, also on a busy machine.
fn limit() -> String {
    format!("{}s", 2 * generous_scale().parse::<u32>().expect("a whole number"))
}

/// Sweeps with only these faults, or with all if none is named.
fn sweep(cluster: &Cluster, command: &str, faults: &[&str], options: &[&str]) -> Ran {
    let others = ["request-lost", "answer-lost", "conflict", "refused", "race", "ambiguous-*", "answer-late"];
    let others = others.into_iter().chain(["crash", "lock-timeout", "read-only", "outage", "silent"]);
    let ignored = others.filter(|fault| !faults.is_empty() && !faults.contains(fault));
    let lines: String = ignored.map(|fault| format!("ignore fault {fault}\n")).collect();
    std::fs::write(cluster.home.join("plait-sweep.accepted"), lines).unwrap();

    let limit = limit();
    let limits = ["--late-by", "50ms", "--wait-limit", &limit, "--command", command];
    cluster.shell(&format!("plait sweep --json {} {}", line(&limits), line(options)))
}

#[track_caller]
fn first_finding(ran: &Ran, harm: &str) -> Value {
    let finding = verdict(ran, 1)["findings"][0].take();
    assert_eq!(finding["harm"], harm, "{finding:#}");
    finding
}

#[test]
#[ignore = "nightly"]
fn a_command_that_hangs_after_a_fault_is_a_finding() {
    let Some(cluster) = start("sweep-hang") else { return };
    let ran = sweep(&cluster, &program("hang"), &["refused", "answer-lost"], &["--command-limit", &limit()]);

    has(&first_finding(&ran, "stuck")["outcome"], "the command hangs");
    assert_eq!(failures(&ran.json(), "harmful"), ["answer-lost", "refused"].into());
}

#[test]
fn a_pool_that_runs_dry_is_found_even_if_the_preparation_meets_it_first() {
    let Some(cluster) = start("sweep-dry") else { return };
    let (server, before) = (program("pool lost"), ask("jobs"));
    let options = ["--reset", "--worker", &server, "--before", &before];

    let ran = sweep(&cluster, &ask("orders"), &["answer-lost"], &options);
    has(
        &first_finding(&ran, "stuck")["outcome"],
        "after 8 such failures the application does not work again",
    );
}

#[test]
#[ignore = "nightly"]
fn a_pool_that_drains_during_an_outage_is_found() {
    let Some(cluster) = start("sweep-drain") else { return };
    let options = ["--worker", &program("pool refused")];

    let ran = sweep(&cluster, &ask("orders"), &["request-lost", "outage"], &options);
    has(&first_finding(&ran, "stuck")["outcome"], "orders in that time the application does not work again");
    assert_eq!(failures(&ran.json(), "harmful"), ["outage"].into());
}

#[test]
#[ignore = "nightly"]
fn a_sound_server_may_listen_late_also_after_a_crash() {
    let Some(cluster) = start("sweep-slow-start") else { return };
    let (server, before) = (program("slow_start"), ask("jobs"));
    let words = ["--reset", "--late-by", "50ms", "--worker", &server, "--before", &before, "--command"];

    let swept = verdict(
        &cluster.shell(&format!("plait sweep --json {} {}", line(&words), line(&[&ask("orders")]))),
        0,
    );
    assert!(failures(&swept, "unconfirmed").contains("crash"), "{swept:#}");
}

#[test]
#[ignore = "nightly"]
fn a_failed_order_is_not_stored_if_only_its_cart_is() {
    let Some(cluster) = start("sweep-cart") else { return };
    let cart = r#"plait sql n1 -e "INSERT INTO orders (name) VALUES ('$PLAIT_ORDER')""#;
    let pay = r#"plait sql -e "UPDATE orders SET name = CONCAT('paid ', name) WHERE name = '$PLAIT_ORDER'""#;

    let swept =
        verdict(&sweep(&cluster, pay, &["request-lost", "answer-lost"], &["--reset", "--before", cart]), 0);
    assert_eq!(failures(&swept, "unconfirmed"), ["answer-lost"].into());
}

#[test]
#[ignore = "nightly"]
fn a_server_without_a_time_out_does_not_outlast_silence() {
    let Some(cluster) = start("sweep-silent") else { return };
    let sweep = |mode: &str| {
        let server = program(&format!("one_connection {mode}"));
        sweep(&cluster, &ask("orders"), &["silent"], &["--worker", &server, "--command-limit", &limit()])
    };

    has(&first_finding(&sweep("faulty"), "stuck")["remedy"], "time-out");
    assert_eq!(failures(&verdict(&sweep("sound"), 0), "sound"), ["silent"].into());
}

#[test]
#[ignore = "nightly"]
fn a_rival_finds_a_lock_or_a_watch_that_a_reconnection_has_dropped() {
    let Some(cluster) = start("sweep-rival") else { return };
    for (name, fault) in [("numbered", "request-lost"), ("wallet", "dropped")] {
        let sweep = |mode: &str| {
            sweep(
                &cluster,
                &program(&format!("{name} {mode}")),
                &["request-lost", "race"],
                &["--reset", "--like", "innodb"],
            )
        };

        let faulty = sweep("faulty");
        has(&first_finding(&faulty, "unguarded")["failure"], ", and then a second order passes");
        assert!(failures(&faulty.json(), "harmful").contains(fault), "{faulty}");
        verdict(&sweep("sound"), 0);
    }
}

#[test]
#[ignore = "nightly"]
fn a_rival_meets_a_retry_that_comes_seconds_later() {
    let Some(cluster) = start("sweep-late-rival") else { return };
    let options = ["--worker", &program("patient"), "--like", "innodb"];
    verdict(&sweep(&cluster, &program("enqueue"), &["request-lost", "race"], &options), 0);
}

#[test]
fn a_second_delivery_finds_a_marker_without_its_work() {
    let Some(cluster) = start("sweep-redelivery") else { return };
    let faulty = sweep(&cluster, &program("webhook faulty"), &["answer-lost"], &[]);
    has(&first_finding(&faulty, "lost")["failure"], "is lost, and the order is sent again");

    let swept = faulty.json();
    assert_eq!(swept["unconfirmed"], json!(["the answer to `SADD payments` is lost"]));
    assert_eq!(swept["counts"]["unconfirmed"], 1);

    let sound = verdict(&sweep(&cluster, &program("webhook sound"), &["answer-lost"], &[]), 0);
    has(&sound["sentence"], "in 1 case, a failed order is complete only once it is sent again");
}

pub fn an_outage_includes_sentinel(cluster: &Cluster) {
    let ran = sweep(cluster, &program("sentinel"), &["request-lost", "outage"], &[]);
    assert_eq!(failures(&verdict(&ran, 1), "harmful"), ["outage"].into());
    std::fs::remove_file(cluster.home.join("plait-sweep.accepted")).unwrap();
}

#[test]
#[ignore = "nightly"]
fn no_sentinel_answers_during_an_outage_of_the_cache() {
    start("sweep-sentinel").inspect(an_outage_includes_sentinel);
}

#[test]
#[ignore = "nightly"]
fn a_named_lock_holds_on_one_server_and_not_on_galera() {
    let Some(cluster) = start("sweep-like") else { return };
    let command = program("numbered sound");
    has(&verdict(&sweep(&cluster, &command, &[], &["--like", "galera"]), 6), "galera_compat=on");

    let single = verdict(&sweep(&cluster, &command, &[], &["--reset", "--like", "innodb"]), 0);
    let faults: Vec<&Value> = list(&single["cases"]).iter().map(|case| &case["failure"]).collect();
    assert!(faults.contains(&&json!("race")) && !faults.contains(&&json!("refused")), "{single:#}");

    let galera = Cluster::new("sweep-like-galera");
    galera.shell(&format!("plait up --port-base {} --set galera_compat=on", galera.base)).ok();
    make_tables(&galera);
    make_more_tables(&galera);
    let swept = verdict(&sweep(&galera, &command, &["race"], &["--reset", "--like", "galera"]), 3);
    assert_eq!(failures(&swept, "differs"), ["race"].into(), "{swept:#}");
}

#[test]
fn a_sweep_that_ends_early_still_writes_what_it_has_found() {
    let Some(cluster) = start("sweep-early") else { return };
    let doubled = checkout("retried-insert");
    let is_found = "grep -q 'so far' progress";
    let interrupt = format!("{doubled} || exit; ! {is_found} || {{ kill -INT $PPID; sleep 600; }}");
    let hanging = format!("! {is_found} || sleep 600");

    let limit = limit();
    for (options, code, doubt) in [
        (vec!["--command", &interrupt], 130, "the sweep was interrupted"),
        (
            vec!["--command", &doubled, "--check-command", &hanging, "--command-limit", &limit],
            1,
            "had to end early",
        ),
    ] {
        let common = "--json --late-by 50ms --orders 'SELECT name FROM orders' --junit sweep.xml";
        let swept =
            verdict(&cluster.shell(&format!("plait sweep {common} {} 2>progress", line(&options))), code);
        has(&swept["doubts"][0], doubt);
        assert_eq!(swept["findings"][0]["harm"], "doubled");

        assert!(std::fs::read_to_string(swept["report"].as_str().unwrap()).unwrap().contains("Finding 1"));
        assert!(std::fs::read_to_string(cluster.home.join("sweep.xml")).unwrap().contains("<failure"));
    }
}
