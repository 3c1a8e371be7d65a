//! Sweeps of real frameworks with known bugs, and of their repairs. The step `frameworks` installs them.

use super::programs::{failures, start};
use super::{RESET, STOCK, line};
use crate::readings::list;
use plait_tests::need;
use plait_tests::tree::root;
use serde_json::Value;

const PYTHON: &str = "$PLAIT_FRAMEWORKS/bin/python -B $TESTS/it/sweep/frameworks.py";
const LARAVEL: &str = "php $TESTS/it/sweep/laravel.php";
const QUEUE: &str = "CREATE TABLE queue (id SERIAL PRIMARY KEY, queue TEXT, payload TEXT, attempts INT, \
    reserved_at INT, available_at INT, created_at INT)";

fn sweep(command: &str, options: &[&str]) -> Option<Value> {
    let is_installed =
        need::met("frameworks", std::env::var_os("PLAIT_FRAMEWORKS").is_some(), "are not installed");
    let cluster = is_installed.then(|| start("frameworks")).flatten()?;
    cluster.plait(&["sql", "-e", QUEUE]).ok();
    super::accept_silence(&cluster);

    let variables = format!("TESTS='{}' PORT={}", root().join("tests").display(), cluster.base + 99);
    let words = line(&[&["--command", command], options].concat());
    Some(
        cluster
            .shell(&format!("{variables} plait sweep --json --late-by 3s --wait-limit 20s {words}"))
            .json(),
    )
}

fn served(application: &str, options: &[&str]) -> Option<Value> {
    let server = format!("node $TESTS/console/frameworks-server.js {application} $PORT");
    sweep("curl -fsS --noproxy '*' 127.0.0.1:$PORT/$PLAIT_ORDER", &[&["--worker", &server], options].concat())
}

#[track_caller]
fn finds(swept: Option<Value>, harm: &str, failure: &str) {
    let Some(swept) = swept else { return };
    let is_it = |finding: &Value| finding["harm"] == harm && finding["cases"].to_string().contains(failure);
    assert!(swept["findings"].as_array().is_some_and(|all| all.iter().any(is_it)), "{swept:#}");
}

/// The verdict must be "valid".
#[track_caller]
fn spares(swept: Option<Value>) {
    let Some(swept) = swept else { return };
    assert!(swept["verdict"] == "valid" && !failures(&swept, "sound").is_empty(), "{swept:#}");
}

/// The sweep must find no harm, and its verdict must be "unknown" for no other reasons than these.
#[track_caller]
fn only_doubts(swept: Option<Value>, reasons: &[&str]) {
    let Some(swept) = swept else { return };
    assert!(failures(&swept, "harmful").is_empty() && !failures(&swept, "sound").is_empty(), "{swept:#}");

    let is_expected = |doubt: &Value| reasons.iter().any(|reason| doubt.to_string().contains(reason));
    assert!(swept["verdict"] == "unknown" && list(&swept["doubts"]).iter().all(is_expected), "{swept:#}");
}

#[test]
#[ignore = "nightly"]
fn redis_py() {
    let with =
        |version: &str, name: &str| format!("PYTHONPATH=$PLAIT_FRAMEWORKS/redis-{version} {PYTHON} {name}");
    finds(sweep(&with("3.0.1", "push"), &[]), "doubled", "answer-lost");
    spares(sweep(&with("5.2.1", "push"), &[]));
    finds(sweep(&with("5.2.1", "push-with-time-out"), &[]), "doubled", "answer-late");
    finds(
        sweep(&with("5.2.1", "lock"), &["--lost-writes", "--before", RESET, "--check", STOCK]),
        "check",
        "failover-race",
    );
}

#[test]
#[ignore = "nightly"]
fn celery() {
    finds(
        sweep(
            &format!("{PYTHON} celery"),
            &["--worker", &format!("{PYTHON} celery-worker"), "--time-limit", "8m"],
        ),
        "lost",
        "answer-lost",
    );
}

#[test]
#[ignore = "nightly"]
fn rq() {
    finds(
        sweep(
            &format!("{PYTHON} rq"),
            &["--worker", &format!("{PYTHON} rq-worker; exit 1"), "--time-limit", "3m"],
        ),
        "lost",
        "answer-lost",
    );
}

#[test]
#[ignore = "nightly"]
fn django() {
    let reset = "plait sql -e 'DROP TABLE IF EXISTS django_migrations, django_session'";
    finds(sweep(&format!("{PYTHON} migrate"), &["--before", reset]), "stuck", "answer-lost");
}

#[test]
#[ignore = "nightly"]
fn sequelize() {
    let notified =
        "SELECT 1 FROM order_keys WHERE name = @plait_order AND name NOT IN (SELECT name FROM orders)";
    finds(served("retry sequelize", &[]), "lost", "conflict");
    finds(served("hook sequelize", &["--check", notified]), "check", "conflict");
    finds(served("pool sequelize-6.3", &[]), "stuck", "conflict");
    // The newer pool has no leak, but keeps a connection that has become read-only.
    if let Some(swept) = served("pool sequelize", &[]) {
        assert_eq!(failures(&swept, "harmful"), ["read-only"].into(), "{swept:#}");
        assert!(list(&swept["doubts"]).is_empty(), "{swept:#}");
    }
}

#[test]
#[ignore = "nightly"]
fn bullmq() {
    finds(served("queue bullmq-1.34", &[]), "stuck", "refused");
    // A retry changes the queue's statistics, and its search for stalled jobs follows a timer.
    only_doubts(served("queue bullmq", &[]), &["to review", "came late or only in some runs"]);
}

#[test]
#[ignore = "nightly"]
fn laravel() {
    let queue =
        |worker: &str| sweep(&format!("{LARAVEL} push"), &["--worker", &format!("{LARAVEL} {worker}")]);
    finds(queue("work"), "stuck", "conflict");
    spares(queue("work fixed"));
    finds(sweep(&format!("{LARAVEL} read"), &["--stale-reads"]), "lost", "stale-read");
    // The repair reads from the connection that has written.
    only_doubts(
        sweep(&format!("{LARAVEL} read fixed"), &["--stale-reads"]),
        &["no read could be stale", "1 effect to review, such as: the command fails, and leaves jobs +1"],
    );
}

#[test]
#[ignore = "nightly"]
fn sidekiq() {
    let push = r#"Sidekiq::Client.push("class" => "Store", "args" => [ENV["PLAIT_ORDER"]])"#;
    finds(sweep(&format!("ruby -r sidekiq -e '{push}'"), &[]), "doubled", "pipeline-lost");
    spares(sweep(&format!("ruby -r sidekiq -e 'Sidekiq.redis = {{reconnect_attempts: 0}}; {push}'"), &[]));
}
