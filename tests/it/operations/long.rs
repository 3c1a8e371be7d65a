//! Each step of a drill, a rotation, a backup and a restore fails, and is killed.

use super::{Broken, KILL, WAIT_MAX, each_step, is_whole};
use plait_tests::cluster::{Cluster, Process, run};
use plait_tests::need;
use plait_tests::raw::Raw;
use std::process::Command;

/// The processes that have this word as an argument, and an argument in the cluster's home.
fn processes(cluster: &Cluster, word: &str) -> Vec<Process> {
    let pids = std::fs::read_dir("/proc")
        .expect("Linux")
        .flatten()
        .filter_map(|it| it.file_name().to_str()?.parse().ok());
    let is_ours = |pid: &u32| {
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.split('\0').any(|it| it == word) && line.split('\0').any(|it| cluster.home.as_os_str() == it)
    };
    pids.filter(is_ours).filter_map(Process::of).collect()
}

#[test]
#[ignore = "nightly"]
fn each_step_of_a_drill_and_of_a_rotation_fails_and_is_killed() {
    let cluster = Cluster::up("steps");
    for deed in ["cut", "stop"] {
        assert_eq!(
            each_step(&cluster.home, || cluster.command(&["drill", deed]), |_| is_whole(&cluster)),
            "drill"
        );
    }

    // If the guard is killed too, the status says so, and the next operation undoes the fault.
    let drill =
        Broken::at(&cluster.home, cluster.command(&["drill", "pause"]), 1, KILL).expect("it has a step");
    let [guard] = processes(&cluster, "--guard")[..] else { panic!("it has one guard") };
    guard.signal(libc::SIGKILL);
    drop(drill);
    assert!(cluster.plait(&["status"]).out.contains("The drill was killed"));

    let rotate = || cluster.command(&["rotate", "--set", "host.sql_connections_max=444"]);
    assert!(each_step(&cluster.home, rotate, |_| is_whole(&cluster)).starts_with("out node out"));
    for node in 1..=3 {
        assert_eq!(Raw::open(&cluster, node).rows("SELECT @@max_connections"), ["444"]);
    }
    assert_eq!(processes(&cluster, "--guard"), []);
}

#[test]
#[ignore = "nightly"]
fn each_step_of_a_backup_and_of_a_restore_fails_and_is_killed() {
    if !need::on_path("restic") {
        return;
    }
    let cluster = Cluster::new("restore");
    let (base, backups) = (cluster.base.to_string(), cluster.home.join(".backups/t"));
    cluster
        .plait(&["up", "--port-base", &base, "--timing-scale", "3", "--set", "host.sql_connections_max=333"])
        .ok();
    let sql = |text: &str| {
        cluster.plait(&["sql", "-e", text, "--json"]).ok().json()["results"][0]["rows"][0][0].as_u64()
    };
    let is_as_before = || {
        is_whole(&cluster);
        assert_eq!(cluster.status()["port_base"], cluster.base);
        assert_eq!(Raw::open(&cluster, 2).rows("SELECT @@max_connections"), ["333"]);
        assert!(!backups.join("work").exists());
    };
    sql("CREATE TABLE later (id INT AUTO_INCREMENT PRIMARY KEY)");
    assert_eq!(
        each_step(&cluster.home, || cluster.command(&["backup", "create"]), |_| is_as_before()),
        "pin store"
    );

    // Only this command sees the clusters on a small disk.
    if need::met(
        "unshare",
        run(Command::new("unshare").args(["-rm", "true"]), WAIT_MAX).code == Some(0),
        "is not allowed",
    ) {
        // The current directory stays the one that the new disk covers.
        let script = r#"set -e; mount -t tmpfs -o size=200m none "$PLAIT_HOME"
            for it in t .backups .operations; do
                mkdir "$PLAIT_HOME/$it"; mount --no-canonicalize --rbind "$it" "$PLAIT_HOME/$it"
            done
            exec "$0" backup restore latest --replace --name t"#;
        let (before, mut small) = (cluster.note(), Command::new("unshare"));
        small.args(["-rm", "sh", "-c", script]).arg(cluster.command(&[]).get_program());
        let full =
            run(small.current_dir(&cluster.home).env("PLAIT_HOME", &cluster.home), WAIT_MAX).refused(5);
        assert!(full.err.contains("too little space") && before.iter().all(|it| it.alive()), "{full}");
    }

    let restore = || {
        sql("INSERT INTO later VALUES ()");
        cluster.command(&["backup", "restore", "latest", "--replace"])
    };
    let steps = each_step(&cluster.home, restore, |step| {
        is_as_before();
        assert_eq!(
            sql("SELECT COUNT(*) FROM later") == Some(0),
            ["place", "start"].contains(&step),
            "{step}"
        );
    });
    assert_eq!(steps, "fetch ids load place start");
    is_as_before();

    // The backup has the timing scale, although only a flag has set it.
    cluster.plait(&["down", "--wipe"]).ok();
    run(cluster.command(&["backup", "restore", "latest"]).env_remove("PLAIT_TIMING_SCALE"), WAIT_MAX).ok();
    let config = std::fs::read_to_string(cluster.dir().join("run/n1.toml")).expect("it runs");
    assert!(config.contains("timing_scale = 3"), "{config}");
}
