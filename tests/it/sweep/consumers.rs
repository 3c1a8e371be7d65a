//! Sweeps of streams, subscribers and counters, stale reads at the ordinary proxy, and the order of cases under a time limit.

use super::programs::has;
use super::{has_drivers, line, shop, verdict};
use crate::readings::list;
use plait_tests::cluster::{Cluster, Ran};
use plait_tests::tree::root;

fn program(word: &str) -> String {
    format!("python3 '{}' {word}", root().join("tests/it/sweep/consumers.py").display())
}

fn sweep(cluster: &Cluster, word: &str, options: &[&str]) -> Ran {
    cluster.shell(&format!("plait sweep --json {} -- {}", line(options), program(word)))
}

#[test]
#[ignore = "nightly"]
fn a_consumer_must_make_its_group_again_and_no_data_of_the_user_is_removed() {
    let Some(cluster) = has_drivers().then(|| shop("sweep-stream")) else { return };
    let with = |worker| {
        sweep(
            &cluster,
            "add",
            &["--faults", "cache-restart", "--wait-limit", "8s", "--worker", &program(worker)],
        )
    };

    let swept = verdict(&with("forgetful-consumer"), 1);
    let finding = &swept["findings"][0];
    assert_eq!(finding["harm"], "stuck");
    assert!(
        list(&finding["sequence"]).iter().any(|it| it["event"] == "a later order, without a fault"),
        "{finding:#}"
    );
    assert_eq!(verdict(&with("consumer"), 0)["counts"]["tried"], 1);

    cluster.shell("plait cache XADD events '*' name old && plait cache XGROUP SETID events agents '$'").ok();
    let swept = verdict(&with("consumer"), 3);
    has(&swept["doubts"], "no case");
    assert!(cluster.shell("plait cache XRANGE events - +").ok().out.contains("old"));
}

#[test]
#[ignore = "nightly"]
fn a_subscriber_that_comes_back_has_lost_a_message_and_is_not_stuck() {
    let Some(cluster) = has_drivers().then(|| shop("sweep-subscriber")) else { return };
    let options = [
        "--faults",
        "outage",
        "--late-by",
        "2s",
        "--wait-limit",
        "20s",
        "--worker",
        &program("slow-listener"),
    ];

    let swept = verdict(&sweep(&cluster, "publish", &options), 1);
    assert!(list(&swept["findings"]).iter().all(|it| it["harm"] == "lost"), "{swept:#}");
    has(&swept["findings"], "later ones work again");
}

#[test]
fn a_counter_of_the_order_that_is_counted_twice_is_a_finding() {
    let Some(cluster) = has_drivers().then(|| shop("sweep-counter")) else { return };
    let swept = verdict(&sweep(&cluster, "count", &["--faults", "answer-lost"]), 1);
    has(&swept["findings"][0]["outcome"], "`value of hits:?` is made twice");
    has(&verdict(&sweep(&cluster, "count", &["--faults", "none,race"]), 2), "no fault 'none'");
}

#[test]
#[ignore = "nightly"]
fn on_galera_another_connection_to_the_proxy_can_read_old_rows() {
    let Some(cluster) = has_drivers().then(|| shop("sweep-galera-lag")) else { return };
    cluster.shell("plait down && plait up --set galera_compat=on").ok();

    let swept = verdict(
        &sweep(&cluster, "hand-over", &["--like", "galera", "--stale-reads", "--faults", "stale-read"]),
        3,
    );
    assert_eq!(swept["differences"][0]["effect"], "stock.qty +0, usually −1", "{swept:#}");
    has(&swept["differences"][0]["cause"], "stale");
}

#[test]
fn with_a_time_limit_each_fault_gets_a_case_before_any_gets_a_second() {
    let Some(cluster) = has_drivers().then(|| shop("sweep-breadth")) else { return };
    let faults = ["request-lost", "refused", "conflict"];
    let options = ["--faults", &faults.join(","), "--time-limit", "1h", "--out", "out"];
    verdict(&super::sweep(&cluster, &super::checkout("plain"), &options), 0);

    let history = std::fs::read_to_string(cluster.home.join("out/history.jsonl")).unwrap();
    let tried = history
        .lines()
        .filter_map(|line| faults.into_iter().find(|fault| line.contains(&format!("\"{fault}:"))));
    let tried: Vec<&str> = tried.collect();
    assert_eq!(tried.len(), 11, "{tried:?}");
    assert!(
        tried
            .chunks(3)
            .all(|round| round.iter().collect::<std::collections::BTreeSet<_>>().len() == round.len()),
        "{tried:?}"
    );
}
