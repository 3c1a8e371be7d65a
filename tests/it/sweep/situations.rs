//! Sweeps of programs that are harmed only in one situation, and what the verdict and the accepted file say of that.

use super::programs::{failures, has, program, start, sweep};
use super::verdict;
use crate::readings::list;
use serde_json::{Value, json};

fn harmless_situations(swept: &Value) -> Vec<&str> {
    list(&swept["harmless"]).iter().map(|it| it["situation"].as_str().unwrap()).collect()
}

#[test]
fn a_double_click_is_found_and_can_be_accepted_alone() {
    let Some(cluster) = start("sweep-double-click") else { return };
    let swept = verdict(&sweep(&cluster, "look-then-store orders", &[]), 1);
    assert_eq!(failures(&swept, "harmful"), ["double-click"].into());
    assert_eq!(harmless_situations(&swept), ["an order", "two orders at once"]);

    let line = swept["findings"][0]["accept"].as_str().unwrap();
    std::fs::write(cluster.home.join("plait-sweep.accepted"), line).unwrap();
    let known = verdict(&sweep(&cluster, "look-then-store orders", &[]), 0);
    has(&known["sentence"], "known findings leave out 1 case");
    assert_eq!(known["counts"]["tried"], json!(swept["counts"]["tried"].as_u64().unwrap() - 1));
}

#[test]
#[ignore = "nightly"]
fn a_double_click_is_tried_only_where_a_repeat_is_harmless() {
    let Some(cluster) = start("sweep-repeat") else { return };
    let keyed = verdict(&sweep(&cluster, "look-then-store order_keys", &[]), 0);
    has(&keyed["sentence"], "an order, two orders at once and the same order twice at once");

    let plain = verdict(&sweep(&cluster, "empty-lock", &[]), 0);
    has(&plain["outside"], "because a repeated order is stored again even without a race");
    assert!(failures(&plain, "sound").contains("race"), "a lock on no row needs no Galera: {plain:#}");
}

#[test]
#[ignore = "nightly"]
fn the_writes_of_the_first_order_get_faults_or_are_named() {
    let Some(cluster) = start("sweep-first") else { return };
    has(
        &verdict(&sweep(&cluster, "rate-limit", &[]), 3)["doubts"],
        "`EXPIRE rate`, which only the first order has sent",
    );

    cluster.shell("plait cache FLUSHALL").ok();
    let swept = verdict(&sweep(&cluster, "rate-limit", &["--reset"]), 3);
    let group = &swept["differences"][0];
    has(&group["effect"], "(expiry) of rate: 'no', usually 'yes'");
    assert!(!list(&group["sequence"]).is_empty());

    cluster.shell("plait cache FLUSHALL").ok();
    let again = cluster.shell(&format!("{} --json", group["repeat"].as_str().unwrap()));
    assert_eq!(verdict(&again, 3)["differences"][0]["effect"], group["effect"]);

    cluster.shell("plait cache FLUSHALL").ok();
    let beside_table = verdict(&sweep(&cluster, "limited-order", &["--reset"]), 3);
    let effects: Vec<Value> =
        list(&beside_table["differences"]).iter().map(|it| it["effect"].clone()).collect();
    has(&json!(effects), "(expiry) of rate: 'no', usually 'yes'");

    // The next order makes up for a price that the first has not cached.
    let sound = verdict(&sweep(&cluster, "cached-price", &["--reset"]), 0);
    assert!(harmless_situations(&sound).contains(&"the first order"), "{sound:#}");
}

#[test]
#[ignore = "nightly"]
fn the_writes_of_an_order_after_another_get_faults() {
    let Some(cluster) = start("sweep-next") else { return };
    let swept = verdict(&sweep(&cluster, "sold-out", &["--before", super::RESET]), 1);
    has(
        &swept["findings"][0]["failure"],
        "`INSERT INTO ledger VALUES (UUID(), ?)` is lost in an order after another",
    );
}

#[test]
#[ignore = "nightly"]
fn an_outage_reaches_the_code_behind_the_last_retry() {
    let Some(cluster) = start("sweep-outage") else { return };
    let options = ["--late-by", "3s"];
    assert_eq!(failures(&verdict(&sweep(&cluster, "gives-up 0", &options), 1), "harmful"), ["outage"].into());
    assert!(failures(&verdict(&sweep(&cluster, "gives-up 1", &options), 0), "sound").contains("outage"));
}

#[test]
#[ignore = "nightly"]
fn a_late_answer_to_a_read_spoils_the_next_order() {
    let Some(cluster) = start("sweep-late-read") else { return };
    super::accept_silence(&cluster);
    let options = ["--late-by", "3s", "--worker", &program("impatient-server server.sock")];
    let swept = verdict(&sweep(&cluster, "ask server.sock", &options), 3);

    assert_eq!(failures(&swept, "differs"), ["answer-late"].into(), "{swept:#}");
    has(&swept["differences"][0]["effect"], "together with the next order: ledger.");
}

#[test]
#[ignore = "nightly"]
fn an_acknowledgement_that_looks_like_a_poll_gets_faults() {
    let Some(cluster) = start("sweep-ack") else { return };
    let options = ["--wait-limit", "3s", "--worker", &program("script-worker")];
    let swept = verdict(&sweep(&cluster, "push", &options), 1);

    assert_eq!(swept["findings"][0]["harm"], "stuck");
    has(&swept["findings"][0]["failure"], "the 2nd `EVAL");
}

#[test]
#[ignore = "nightly"]
fn a_worker_starts_before_the_preparation_and_keeps_its_output() {
    let Some(cluster) = start("sweep-start") else { return };
    let (server, ask) = (program("leaking-server server.sock"), program("ask server.sock"));
    let before = format!("PLAIT_ORDER=cart {ask}");
    let options = ["--worker", &server, "--before", &before, "--time-limit", "1ms"];
    has(&verdict(&sweep(&cluster, "ask server.sock", &options), 3)["sentence"], "the time limit came first");

    let failing = "echo the cause; seq 100; exit 1";
    has(&verdict(&sweep(&cluster, "push", &["--worker", failing, "--out", "out"]), 6), "out/worker-1.log");
    assert!(
        std::fs::read_to_string(cluster.home.join("out/worker-1.log")).unwrap().starts_with("the cause\n")
    );
}
