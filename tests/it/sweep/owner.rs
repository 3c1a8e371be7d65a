//! A cluster of `plait run`, or one with an owner, ends with its process and leaves nothing behind.

use plait_tests::cluster::{Cluster, Process, binary, generous, run};
use plait_tests::wait;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);

/// `plait run` for a line of the shell. Its private directory is in the test's own.
fn private(test: &Cluster, line: &str) -> Command {
    let mut plait = generous(binary("plait"));
    plait
        .args(["run", "--", "sh", "-c", line])
        .env("TMPDIR", &test.home)
        .env("PLAIT_PORT_BASE", test.base.to_string());
    plait
}

/// Fails while a file, a mount or a process names the test's directory.
fn is_clean(test: &Cluster) -> Result<(), String> {
    is_unused(&test.home)
}

pub fn is_unused(dir: &Path) -> Result<(), String> {
    let home = dir.to_str().unwrap();
    let mut left: Vec<String> = dir.read_dir().unwrap().map(|entry| format!("{entry:?}")).collect();
    let commands = std::fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.path().join("cmdline"));
    let texts = commands.chain(["/proc/mounts".into()]).filter_map(|path| std::fs::read_to_string(path).ok());
    left.extend(texts.filter(|text| text.contains(home)));
    if left.is_empty() { Ok(()) } else { Err(format!("{left:?}")) }
}

#[test]
fn run_gives_the_variables_and_returns_the_exit_code() {
    let test = Cluster::new("run");
    let own_umask = run(Command::new("sh").args(["-c", "umask"]), WAIT_MAX).ok().out;

    let ran = run(
        &mut private(&test, "umask; plait cache SET a \"$DB_NAME\"; plait cache GET a; exit 42"),
        WAIT_MAX,
    );
    assert_eq!((ran.code, ran.out.as_str()), (Some(42), &*format!("{own_umask}OK\n\"shop\"\n")), "{ran}");
    assert_eq!(is_clean(&test), Ok(()));

    assert_eq!(
        run(&mut private(&test, "plait kill n1 n2; plait pause n3; kill $$"), WAIT_MAX).code,
        Some(128 + 15)
    );
    run(generous(binary("plait")).args(["run", "--", "no-such-program"]).env("TMPDIR", &test.home), WAIT_MAX)
        .refused(127);
    assert_eq!(is_clean(&test), Ok(()));
}

#[test]
fn run_leaves_nothing_after_any_signal() {
    let test = Cluster::new("run-kill");
    for signal in [libc::SIGTERM, libc::SIGKILL] {
        let mut plait =
            private(&test, "setsid env -i sleep 600 & echo $!; wait").stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(plait.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let left = Process::of(line.parse().unwrap()).expect("it runs");

        Process::of(plait.id()).expect("it runs").signal(signal);
        assert!(!plait.wait().unwrap().success());
        wait::until("all is gone", WAIT_MAX, || is_clean(&test));
        assert!(!left.alive());
    }

    let mut starting = private(&test, "sleep 600").spawn().unwrap();
    let has_logs =
        || test.home.read_dir().unwrap().flatten().any(|home| home.path().join("default/logs").exists());
    wait::until("it begins to start", WAIT_MAX, || if has_logs() { Ok(()) } else { Err("no logs".into()) });
    starting.kill().and_then(|()| starting.wait()).unwrap();
    wait::until("all is gone", WAIT_MAX, || is_clean(&test));
}

#[test]
fn run_passes_signals_on_as_env_would() {
    let test = Cluster::new("run-signals");
    for name in ["HUP", "INT", "QUIT", "TERM", "USR1", "USR2", "ALRM"] {
        let line = format!("trap 'exit 7' {name}; sleep 600 & kill -{name} $PPID; wait");
        let ran = test
            .shell(&format!("TMPDIR=$PWD env --default-signal plait run -- sh -c {}", super::line(&[&line])));
        assert_eq!(ran.code, Some(7), "{name}: {ran}");
    }

    let ignored = test.shell("TMPDIR=$PWD nohup plait run -- sh -c 'kill -HUP $PPID $$; exit 7'");
    assert_eq!(ignored.code, Some(7), "{ignored}");
    let ended = private(&test, "kill $PPID; exec sleep 600").status().unwrap();
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&ended), Some(libc::SIGTERM));
    assert_eq!(is_clean(&test), Ok(()));
}

#[test]
fn clusters_that_start_at_once_get_different_ports() {
    let test = Cluster::new("run-many");
    // Each one waits until all are up.
    let line = "echo $PLAIT_SQL && cat";
    let start = |_| private(&test, line).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut all: Vec<_> = (0..plait_tests::need::rounds(4)).map(start).collect();

    let door = |plait: &mut std::process::Child| {
        BufReader::new(plait.stdout.take().unwrap()).lines().next().unwrap().unwrap()
    };
    assert_eq!(all.iter_mut().map(door).collect::<BTreeSet<_>>().len(), all.len());
    assert!(all.iter_mut().all(|plait| plait.wait().unwrap().success()));
    assert_eq!(is_clean(&test), Ok(()));
}

#[test]
fn an_owner_removes_only_a_cluster_that_was_made_for_it() {
    let cluster = Cluster::new("owner");
    let owned_until_its_end = || -> Value {
        let mut owner = Command::new("sleep").arg("600").spawn().unwrap();
        let up = cluster
            .plait(&["up", "--json", "--port-base", "0", "--owner", &owner.id().to_string()])
            .ok()
            .json();
        cluster.note();
        owner.kill().and_then(|()| owner.wait()).unwrap();
        wait::until("its processes have ended", WAIT_MAX, || cluster.running());
        up
    };

    assert!(owned_until_its_end()["port_base"].as_u64() >= Some(2000));
    wait::until("it is removed", WAIT_MAX, || {
        if cluster.dir().exists() { Err("it is there".into()) } else { Ok(()) }
    });
    cluster.plait(&["up", "--owner", "4000000000"]).refused(2);

    cluster.start();
    cluster.shell("plait cache SET mine 1").ok();
    assert_eq!(owned_until_its_end()["already_up"], true);
    let owner_file = cluster.dir().join("run/owner.json");
    wait::until("it is let go", WAIT_MAX, || {
        if owner_file.exists() { Err("it is owned".into()) } else { Ok(()) }
    });
    cluster.start();
    assert_eq!(cluster.shell("plait cache GET mine").ok().out.trim(), "\"1\"");
}
