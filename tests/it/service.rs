//! Plait as a service for other hosts: its settings, its first data, and the guide to Compose.

mod addresses;
mod clients;
mod compose;
mod defaults;
mod image;
mod scripts;
mod seeds;

use plait_tests::cluster::{Cluster, Running};
use plait_tests::wait;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(300);
/// It is not the usual address, and still no other host reaches it.
const UP: &str = "plait up --listen-address 127.0.0.9";

#[test]
fn another_address_needs_chosen_passwords_and_a_plain_host() {
    let cluster = Cluster::new("service-refusals");
    for (password, options, reason) in [
        ("", "", "PLAIT_PASSWORD"),
        ("", "--set cache.password=a", "sql.users.plait"),
        ("", "--set sql.users.ann=a", "cache.password"),
        ("a", "--set sql.users.bob=", "sql.users.bob"),
        ("a", "--set cache.password=", "cache.password"),
        ("a", "--set cache.auth=OFF", "cache.auth"),
        ("a", "--advertise-host plait:13306", "without a port"),
        ("a", "--advertise-host 'a\"b'", "can't advertise"),
        ("a", "--advertise-host 0.0.0.0", "can't advertise"),
    ] {
        let refusal = cluster.shell(&format!("PLAIT_PASSWORD={password} {UP} {options}")).refused(2);
        assert!(refusal.err.contains(reason), "{options}: {}", refusal.err);
        assert!(!cluster.dir().exists());
    }
    cluster.shell("PLAIT_PASSWORD=a PLAIT_LISTEN_ADDRESS=0.0.0.0:80 plait up").refused(2);
}

#[test]
fn a_cluster_keeps_its_address_while_it_runs_and_its_password_for_good() {
    let cluster = Cluster::new("service-address");
    let is_open = |offset: u16| std::net::TcpStream::connect(("127.0.0.9", cluster.base + offset)).is_ok();
    let ports = [0, 4, 6, 7, 11, 21, 51, 61, 71];

    cluster.shell(&format!("PLAIT_PASSWORD=007 {UP}")).ok();
    cluster.note();
    cluster.shell("plait up --set log=warn && plait env | grep -F redis://default:007@127.0.0.9").ok();
    assert!(ports.into_iter().all(is_open));
    cluster.shell("plait up --listen-address 127.0.0.8").refused(6);

    cluster.shell("plait down && plait up && plait env | grep -F mysql://plait:007@127.0.0.1").ok();
    assert!(!ports.into_iter().any(is_open));
    cluster.down();
}

#[test]
fn the_first_files_are_loaded_wholly_and_once() {
    let cluster = Cluster::new("service-init");
    let files = r"mkdir init; cd init
        printf '\xef\xbb\xbfCREATE TABLE t (n INT);\r\n' > 1.SQL
        echo 'INSERT INTO t VALUES (1)' | gzip > 2.sql.gz
        printf 'INSERT INTO t VALUES (2);\n\nINSERT INTO typo VALUES (4);' > '3 b.sql'
        echo text | tee README ._1.sql";
    cluster.shell(files).ok();

    let refusal = cluster.shell("plait up --init-dir init").refused(1);
    assert!(refusal.err.contains("init/3 b.sql: line 3"), "{}", refusal.err);
    assert!(!cluster.dir().exists());

    cluster
        .shell("sed -i s/typo/t/ init/3*; export PLAIT_INIT_DIR=init; plait up && plait down && plait up")
        .ok();
    cluster.shell("plait sql -e 'SELECT SUM(n) FROM t' | grep -w 7").ok();
    cluster.down();
}

#[test]
fn the_foreground_and_its_cluster_end_together() {
    let cluster = Cluster::up("service-foreground");
    let start = || -> Running {
        let running = cluster.begin(&["up", "--foreground"]);
        wait::until("it owns the cluster", WAIT_MAX, || {
            std::fs::metadata(cluster.dir().join("run/owner.json")).map_err(|error| error.to_string())
        });
        running
    };

    let service = start();
    cluster.shell("PLAIT_FOREGROUND=1 plait up && plait status && plait down").ok();
    service.end(WAIT_MAX).ok();

    let service = start();
    service.process().expect("it runs").signal(libc::SIGKILL);
    assert_ne!(service.end(WAIT_MAX).code, Some(0));
    cluster.plait(&["wait", "--for", "down"]).ok();
}

#[test]
fn a_kill_during_the_first_files_leaves_none_of_their_data() {
    let cluster = Cluster::new("service-init-kill");
    cluster
        .shell("mkdir init; echo 'CREATE TABLE t SELECT 7 n' > init/1.sql; echo 'DO SLEEP(600)' > init/2.sql")
        .ok();

    let start = cluster.begin(&["up", "--init-dir", &cluster.home.join("init").to_string_lossy()]);
    wait::until("the first file is loaded", WAIT_MAX, || {
        let read = cluster.shell("plait --data-dir \"$PLAIT_HOME/.init\" sql -e 'SELECT n FROM t'");
        (read.code == Some(0)).then_some(()).ok_or(read.err)
    });
    start.process().expect("it runs").signal(libc::SIGKILL);
    assert_ne!(start.end(WAIT_MAX).code, Some(0));
    assert!(!cluster.dir().exists());

    cluster
        .shell("rm init/2.sql; plait up --init-dir init && plait sql -e 'SELECT SUM(n) FROM t' | grep -w 7")
        .ok();
    cluster.down();
}
