//! A sweep of a command that misbehaves ends with a clear message, and leaves neither a process nor a fault.

use super::{ORDERS, checkout, has_drivers, shop, sweep};
use plait_tests::cluster::{Cluster, Process, Ran};
use plait_tests::raw::{Raw, Told};
use plait_tests::wait;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(60);

/// A command that leaves a process in a session of its own, notes its id, and hangs.
fn hanging(cluster: &Cluster) -> String {
    format!("setsid env -i sleep 600 & echo $! > {}/left; wait", cluster.home.display())
}

fn left_by(cluster: &Cluster) -> u32 {
    wait::until("the command has begun", WAIT_MAX, || {
        let text = std::fs::read_to_string(cluster.home.join("left")).unwrap_or_default();
        text.trim().parse().map_err(|_| text)
    })
}

#[track_caller]
fn refused(ran: Ran, code: i32, reason: &str) {
    assert!(ran.code == Some(code) && ran.out.contains(reason), "{ran}");
}

#[test]
fn a_command_that_does_not_work_is_refused() {
    if !has_drivers() {
        return;
    }
    let cluster = shop("sweep-limits");

    refused(sweep(&cluster, "echo no basket; exit 3", &[]), 6, "exit code 3: no basket");
    refused(sweep(&cluster, "true", &[]), 6, "acknowledged, but not stored");
    refused(sweep(&cluster, "true", &["--before", "false"]), 6, "--before does not work");
    refused(sweep(&cluster, "true", &["--check", "SELECT 1"]), 6, "a check fails before any order");
    refused(sweep(&cluster, "true", &["--check", "SELEC 1"]), 2, "the query `SELEC 1` fails");
    refused(sweep(&cluster, "true", &["--junit", "none/sweep.xml"]), 2, "can't write");
    refused(sweep(&cluster, &checkout("flooding"), &[]), 2, "too many requests");

    refused(sweep(&cluster, &hanging(&cluster), &["--command-limit", "1s"]), 6, "did not end within");
    assert_eq!(Process::of(left_by(&cluster)), None);

    cluster.plait(&["pause", "n3"]).ok();
    refused(sweep(&cluster, "true", &[]), 6, "plait resume n3");
}

#[test]
fn another_writer_refuses_a_sweep_and_is_named() {
    let cluster = shop("sweep-other");
    let swept = std::thread::scope(|scope| {
        let sweeping = scope.spawn(|| sweep(&cluster, "true", &["--wait-limit", "1s"]));
        while !sweeping.is_finished() {
            Raw::try_open(cluster.base + 6)
                .map(|mut other| other.query("INSERT INTO orders (name) VALUES ('other')"));
        }
        sweeping.join().unwrap()
    });
    refused(swept, 6, "`INSERT INTO orders (name) VALUES (?)` came while no command ran");
}

#[test]
fn a_sweep_that_is_interrupted_or_killed_leaves_nothing() {
    let cluster = shop("sweep-signal");
    for signal in [libc::SIGINT, libc::SIGKILL] {
        let _ = std::fs::remove_file(cluster.home.join("left"));
        let sweeping = cluster.begin(&["sweep", "--command", &hanging(&cluster), "--orders", ORDERS]);
        let left = Process::of(left_by(&cluster)).expect("it runs");
        assert_eq!(cluster.status()["services"][0]["observed"], false, "a probe would disturb the sweep");

        sweeping.process().expect("it runs").signal(signal);
        assert_ne!(sweeping.end(WAIT_MAX).code, Some(0));
        wait::until("the command has ended", WAIT_MAX, || {
            if left.alive() { Err("it runs".into()) } else { Ok(()) }
        });

        cluster.plait(&["undo-operation"]).ok();
        let session = Raw::try_open(cluster.base + 6)
            .expect("the door serves")
            .query("SELECT @@innodb_snapshot_isolation");
        assert_eq!(session, Told::Rows(vec![vec![Some("1".to_owned())]]));
        assert_eq!(cluster.status()["level"], "good");
    }
}
