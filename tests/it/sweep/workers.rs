//! Sweeps of applications whose work goes on after the command.

use super::programs::{failures, has, program, start, sweep};
use super::{ORDERS, verdict};
use crate::readings::list;
use plait_tests::cluster::generous_scale;
use serde_json::json;

/// The first worker's `INSERT INTO orders (name) VALUES (?)`.
const INSERT: &str = "17a29aa9:1";

#[test]
fn a_crash_doubles_a_job_unless_it_is_one_transaction() {
    let Some(cluster) = start("sweep-worker") else { return };
    let swept = verdict(
        &sweep(&cluster, "enqueue", &["--worker", &program("worker"), "--case", &format!("crash:{INSERT}")]),
        1,
    );
    let finding = &swept["findings"][0];
    assert_eq!(finding["effect"], json!(["orders +2, usually +1"]));
    let mut lanes: Vec<String> = list(&finding["sequence"])
        .iter()
        .map(|it| format!("{} {}", it["lane"], it["client"].as_str().unwrap()))
        .collect();
    lanes.dedup();
    assert_eq!(lanes, ["1 command", "2 worker 1", "3 worker 1"]);

    // As on InnoDB, a repeated order waits for the DELETE of its job, and is then a new job.
    std::fs::write(cluster.home.join("plait-sweep.accepted"), "ignore fault double-click\n").unwrap();
    let swept = verdict(&sweep(&cluster, "enqueue", &["--worker", &program("atomic-worker")]), 0);
    assert!(failures(&swept, "sound").contains("crash"));
    assert!(!swept["recorded"].to_string().contains("accounts"), "the heartbeat is background");
}

#[test]
#[ignore = "nightly"]
fn a_job_that_is_popped_and_not_noted_is_lost() {
    let Some(cluster) = start("sweep-pop") else { return };
    let swept =
        verdict(&sweep(&cluster, "push", &["--worker", &program("popping-worker"), "--wait-limit", "8s"]), 1);
    let finding = &swept["findings"][0];
    assert_eq!(finding["failure"], "the answer to `BLPOP orders` is lost");
    has(&finding["outcome"], "not stored, and nothing is left of its job");
    has(&finding["remedy"], "LMOVE");
    has(&swept["recorded"], "INSERT IGNORE INTO order_keys");
}

#[test]
#[ignore = "nightly"]
fn a_reset_waits_for_no_retry_once_an_order_is_lost() {
    let Some(cluster) = start("sweep-retries") else { return };
    let options = ["--reset", "--late-by", "2s", "--worker", &program("retrying-worker")];

    let swept = verdict(&sweep(&cluster, "push", &options), 1);
    let cases = list(&swept["cases"]);
    let abandoned =
        cases.iter().find(|it| it["fate"] == "not-reached").unwrap_or_else(|| panic!("{swept:#}"));
    has(&abandoned["why"], "its job waits for a retry");
    assert!(
        list(&swept["findings"]).iter().all(|it| it["failure"].to_string().contains("BLPOP")),
        "{swept:#}"
    );

    let named = format!("--case={}", abandoned["case"].as_str().unwrap());
    verdict(&sweep(&cluster, "push", &[&options[..], &[&named]].concat()), 0);
}

#[test]
#[ignore = "nightly"]
fn a_late_order_is_no_loss_and_a_late_duplicate_is_found() {
    let Some(cluster) = start("sweep-late") else { return };
    let cases = ["request-lost", "answer-lost"].map(|failure| format!("--case={failure}:{INSERT}"));
    let swept = verdict(
        &sweep(&cluster, "enqueue", &["--worker", &program("patient-worker"), &cases[0], &cases[1]]),
        1,
    );

    assert_eq!(
        (failures(&swept, "sound"), failures(&swept, "harmful")),
        (["request-lost"].into(), ["answer-lost"].into())
    );
    assert_eq!(swept["findings"][0]["harm"], "doubled");
}

#[test]
#[ignore = "nightly"]
fn the_requests_of_settle_and_of_a_process_in_the_background_get_failures() {
    let Some(cluster) = start("sweep-later") else { return };
    let swept = verdict(&sweep(&cluster, "enqueue", &["--settle", &program("drain"), "--orders", ORDERS]), 1);
    assert_eq!(swept["findings"][0]["harm"], "doubled");

    let past = format!(
        "{}; (sleep 0.3; PLAIT_SQL=${{PLAIT_SQL_NODES%%,*}} {}) &",
        program("enqueue"),
        program("drain")
    );
    has(
        &verdict(&super::sweep(&cluster, &past, &["--time-limit", "1ms"]), 3)["doubts"],
        "a node's own SQL port",
    );

    let later = format!("(sleep 0.3; {}) &", program("server-error"));
    let swept = verdict(&super::sweep(&cluster, &later, &["--case", "ambiguous-commit:84405615:1"]), 1);
    assert_eq!(swept["findings"][0]["harm"], "doubled");
}

#[test]
#[ignore = "nightly"]
fn a_pool_that_leaks_is_found_and_later_cases_still_count() {
    let Some(cluster) = start("sweep-leak") else { return };
    super::accept_silence(&cluster);
    // A sound case must recover within this time, also on a busy machine.
    let limit = format!("{}s", 3 * generous_scale().parse::<u32>().expect("a whole number"));
    let swept = verdict(
        &sweep(&cluster, "ask pool", &["--worker", &program("leaking-server pool"), "--wait-limit", &limit]),
        1,
    );

    assert_eq!((failures(&swept, "harmful"), &swept["doubts"]), (["conflict"].into(), &json!([])));
    has(&swept["sentence"], "after 3 such failures the application does not work again");
}

#[test]
fn a_worker_that_never_starts_or_never_rests_is_named() {
    let Some(cluster) = start("sweep-bad-worker") else { return };
    for (worker, reason) in [
        ("echo no broker; exit 3", "exit code 3: no broker"),
        ("true", "ended with exit code 0"),
        ("sleep 600", "the worker `sleep 600` does not start"),
        (&program("restless-worker"), "a worker never rests"),
    ] {
        has(
            &verdict(
                &sweep(
                    &cluster,
                    "enqueue",
                    &["--worker", worker, "--command-limit", "5s", "--wait-limit", "1s"],
                ),
                6,
            ),
            reason,
        );
    }
}

#[test]
#[ignore = "nightly"]
fn a_server_with_one_broken_thread_does_not_work_again() {
    let Some(cluster) = start("sweep-limp") else { return };
    let case = format!("--case=conflict:{INSERT}");
    let options =
        ["--worker", &program("limping-server pool"), "--wait-limit=5s", "--autocommit-conflicts", &case];
    assert_eq!(verdict(&sweep(&cluster, "ask pool", &options), 1)["findings"][0]["harm"], "stuck");
}

#[test]
#[ignore = "nightly"]
fn the_races_of_a_lone_worker_need_no_galera() {
    let Some(cluster) = start("sweep-lone") else { return };
    let swept = verdict(&sweep(&cluster, "enqueue", &["--worker", &program("locking-worker")]), 0);
    assert!(failures(&swept, "sound").contains("race"));
}

#[test]
#[ignore = "nightly"]
fn a_job_that_waits_for_its_lease_belongs_to_its_case() {
    let Some(cluster) = start("sweep-lease") else { return };
    let cases = ["request-lost", "crash"].map(|failure| format!("--case={failure}:{INSERT}"));
    let options =
        ["--reset", "--orders", ORDERS, "--worker", &program("leasing-worker"), &cases[0], &cases[1]];

    let swept = verdict(&sweep(&cluster, "enqueue", &options), 1);
    assert_eq!(failures(&swept, "sound"), ["request-lost"].into());
    assert_eq!(failures(&swept, "harmful"), ["crash"].into());
}
