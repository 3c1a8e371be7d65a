//! `plait sweep --jobs` gives each case the fate that it has without, and leaves no copy of the cluster behind.

use super::owner::is_unused;
use super::programs::{has, program, start};
use super::{line, verdict};
use crate::readings::list;
use plait_tests::cluster::{Cluster, Ran};
use plait_tests::wait;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);

/// Sweeps a line of the shell. The copies are made in the directory `tmp` of the test.
fn sweep(cluster: &Cluster, command: &str, options: &[&str]) -> Ran {
    let words = line(&[&["--command", command], options].concat());
    cluster.shell(&format!("mkdir -p tmp; TMPDIR=$PWD/tmp plait sweep --json --late-by 50ms {words}"))
}

fn fates(swept: &Value) -> BTreeMap<String, &Value> {
    let tried =
        list(&swept["cases"]).iter().filter(|it| it["fate"] != "left-out" && it["failure"] != "answer-late");
    tried.map(|it| (it["case"].to_string(), &it["fate"])).collect()
}

fn assert_alike(cluster: &Cluster, command: &str, options: &[&str], code: i32) {
    let alone = verdict(&sweep(cluster, command, options), code);
    let noting = format!("echo $PLAIT_JOB >> jobs; {command}");
    let shared = verdict(&sweep(cluster, &noting, &[options, &["--jobs", "3"]].concat()), code);

    assert_eq!(fates(&shared), fates(&alone));
    assert_eq!((&shared["usual"], &shared["doubts"]), (&alone["usual"], &alone["doubts"]));
    assert!(!shared["outside"].to_string().contains("effects at"), "{shared:#}");
    assert_eq!(cluster.shell("sort -u jobs").ok().out, "1\n2\n3\n");
    assert_eq!(is_unused(&cluster.home.join("tmp")), Ok(()));
}

/// A checkout that doubles its order after a lost answer. It connects to `address`.
fn checkout(address: &str) -> String {
    let example = plait_tests::tree::root().join("tests/examples/shell/checkout.sh");
    format!("PLAIT_SQL={address} '{}'", example.display())
}

fn shop(test: &str) -> Option<Cluster> {
    let cluster = plait_tests::need::program("mariadb").then(|| Cluster::up(test))?;
    cluster.plait(&["sql", "-e", include_str!("../../examples/shell/tables.sql")]).ok();
    Some(cluster)
}

#[test]
fn jobs_find_what_one_finds_and_refuse_a_fixed_port() {
    let Some(cluster) = shop("sweep-jobs") else { return };
    assert_alike(&cluster, &checkout("$PLAIT_SQL"), &["--reset", "--faults", "answer-lost,conflict,race"], 1);

    let address = cluster.shell("eval \"$(plait env)\"; printf $PLAIT_SQL").ok().out;
    let refusal = verdict(&sweep(&cluster, &checkout(&address), &["--jobs", "2"]), 6);
    has(&refusal["next"], "$PLAIT_JOB");
    assert_eq!(is_unused(&cluster.home.join("tmp")), Ok(()));
    has(&verdict(&sweep(&cluster, "true", &["--jobs", "2", "--faults", "none"]), 2)["what"], "nothing to do");
}

#[test]
#[ignore = "nightly"]
fn each_job_has_its_own_workers() {
    let Some(cluster) = start("sweep-jobs-workers") else { return };
    std::fs::write(cluster.home.join("plait-sweep.accepted"), "ignore fault double-click\n").unwrap();
    assert_alike(&cluster, &program("enqueue"), &["--worker", &program("atomic-worker")], 0);
    assert_alike(&cluster, &program("enqueue"), &["--worker", &program("worker"), "--faults", "crash"], 1);
}

#[test]
#[ignore = "nightly"]
fn no_copy_and_no_command_outlasts_a_signal() {
    let Some(cluster) = shop("sweep-jobs-signal") else { return };
    for signal in ["TERM", "KILL"] {
        let hang = format!("[ $PLAIT_JOB = 1 ] || kill -{signal} $PPID; tail -f /dev/null $TMPDIR/none");
        let ran = sweep(&cluster, &hang, &["--jobs", "2"]);
        assert!(matches!(ran.code, Some(130 | 137) | None), "{ran}");
        wait::until("all is gone", WAIT_MAX, || is_unused(&cluster.home.join("tmp")));
    }
}
