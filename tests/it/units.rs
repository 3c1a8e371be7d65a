//! Tests the supervisor's units that are not nodes: the console and the jobs.

use plait_tests::cluster::{Cluster, Process};
use plait_tests::wait;
use serde_json::Value;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

fn unit(cluster: &Cluster, name: &str) -> Option<Process> {
    let status = cluster.status();
    let found = status["units"].as_array()?.iter().find(|unit| unit["name"] == name)?;
    Process::of(found["pid"].as_u64()? as u32)
}

#[test]
fn the_console_is_supervised_and_the_cluster_does_not_need_it() {
    let cluster = Cluster::new("console-unit");
    let taken = std::net::TcpListener::bind(("127.0.0.1", cluster.base)).expect("the block is free");
    assert_eq!(
        cluster.start()["console"],
        Value::Null,
        "a cluster starts although the console's port is taken"
    );
    assert!(cluster.plait(&["console"]).refused(5).err.contains(&format!("port {} is taken", cluster.base)));
    drop(taken);
    let address = cluster.plait(&["console"]).ok().out;
    assert!(address.starts_with(&format!("http://127.0.0.1:{}/?token=", cluster.base)), "{address}");

    let opener = cluster.home.join("my browser");
    std::fs::write(&opener, "#!/bin/sh\necho \"$1\" >\"$0.seen\"\n").expect("a file");
    std::fs::set_permissions(&opener, std::os::unix::fs::PermissionsExt::from_mode(0o700))
        .expect("it is ours");
    plait_tests::cluster::run(cluster.command(&["console", "--open"]).env("BROWSER", &opener), LIMIT).ok();
    assert_eq!(std::fs::read_to_string(opener.with_extension("seen")).expect("it has run"), address);

    let first = unit(&cluster, "console").expect("it runs");
    first.signal(libc::SIGKILL);
    let second = wait::until("it is started again", LIMIT, || {
        unit(&cluster, "console").filter(|new| *new != first).ok_or(String::new())
    });
    assert_eq!(cluster.plait(&["console"]).ok().out, address);
    // A frozen console can't notice that its supervisor is gone.
    second.signal(libc::SIGSTOP);
    cluster.supervisor().signal(libc::SIGKILL);
    cluster.down();
    assert!(!second.alive());
}

#[test]
fn a_job_reports_its_progress_and_ends_in_a_verdict_when_it_is_cancelled() {
    let cluster = Cluster::up("jobs");
    cluster.plait(&["load", "shop", "--for", "10h", "--detach"]).refused(2);
    let start = ["load", "shop", "--for", "10m", "--detach", "--json"];
    assert_eq!(cluster.plait(&start).ok().json()["id"], "j1");
    assert_eq!(cluster.plait(&start).code, Some(6), "one job runs at a time");
    let confirmed = |least: u64| {
        wait::until("the load goes on", LIMIT, || {
            let jobs = cluster.plait(&["jobs", "--json"]).ok().json();
            jobs["jobs"][0]["steps"][1]["figures"]["yes"]
                .as_u64()
                .filter(|yes| *yes > least)
                .ok_or(jobs.to_string())
        })
    };
    let before = confirmed(100);
    let leader = format!("n{}", cluster.leader());
    cluster.plait(&["wipe", &leader]).refused(6);
    cluster.plait(&["kill", &leader]).ok();
    confirmed(before + 200);
    let job = cluster.plait(&["jobs", "cancel", "--json"]).ok().json();
    assert_eq!((&job["state"], &job["result"]["verdict"]), (&"cancelled".into(), &"valid".into()), "{job}");
    cluster.plait(&["jobs", "cancel", "j1"]).refused(6);

    cluster.plait(&start).ok();
    let running = unit(&cluster, "j2").expect("it runs");
    cluster.down();
    assert!(!running.alive(), "a job ends with its cluster");
    cluster.plait(&["wipe", "n1,n2"]).refused(7);
}
