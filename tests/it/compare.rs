//! `plait compare`, and the drill with a command of one's own.

use crate::operations::{Broken, End, KILL};
use plait_tests::cluster::{Cluster, run};
use plait_tests::{need, wait};
use std::time::Duration;

#[test]
fn a_drill_judges_the_orders_of_ones_own_command() {
    let cluster = Cluster::up("own-command");
    cluster.plait(&["sql", "-e", "CREATE TABLE sold (id SERIAL PRIMARY KEY, who TEXT)"]).ok();
    let plait = plait_tests::cluster::binary("plait");
    let order = format!(
        "test -n \"$DATABASE_URL\" && '{}' sql --name t -e \"INSERT INTO sold (who) VALUES ('$PLAIT_ORDER@example.com')\"",
        plait.display()
    );
    let drill = |command: &str, query: &str| {
        cluster.plait(&["drill", "stop", "--command", command, "--orders", query])
    };
    assert!(drill(&order, "SELECT who FROM sold").ok().out.contains("Valid: each of the"));
    let doubled = drill(&order, "SELECT who FROM sold UNION ALL SELECT who FROM sold");
    assert!(
        doubled.code == Some(1)
            && doubled.out.contains("orders are in the database more than once; the first is 1"),
        "{doubled}"
    );
    assert!(drill("echo no stock; false", "SELECT who FROM sold").refused(6).err.contains("no stock"));
    assert!(drill(&order, "SELECT who FROM unsold").refused(2).err.contains("unsold"));
    cluster.down();
}

/// A comparison without `--port-base` searches for its ports.
#[test]
fn a_comparison_leaves_the_ports_of_a_stopped_cluster_in_another_data_directory() {
    if !need::on_path("redis-server") {
        return;
    }
    let cluster = Cluster::new("compare-ports");
    let chosen_base = || {
        let comparison = cluster.begin(&["compare", "--real", "cache", "load", "bank", "--for", "10m"]);
        let base = wait::until("the first side runs", Duration::from_secs(120), || {
            let listed = cluster.plait(&["ls", "--json"]).ok().json();
            listed["clusters"][0]["port_base"].as_u64().ok_or(listed.to_string())
        });
        comparison.process().expect("it runs").signal(libc::SIGINT);
        assert_eq!(comparison.end(Duration::from_secs(120)).code, Some(130));
        base
    };

    let first = chosen_base();
    let neighbour = Cluster::new("neighbour");
    neighbour.shell(&format!("plait up --port-base {first} && plait down")).ok();
    assert_ne!(chosen_base(), first);
}

mod long {
    use super::*;

    #[test]
    #[ignore = "nightly"]
    fn both_sides_get_the_same_faults_and_nothing_stays() {
        let cluster = Cluster::new("compare");
        let base = cluster.base.to_string();
        let trial =
            "chaos live --workload set --faults kill --every 4s --for 4s --json --real sql --port-base";
        let words: Vec<&str> = ["compare"].into_iter().chain(trial.split(' ')).chain([&*base]).collect();
        let ran = run(&mut cluster.command(&words), Duration::from_secs(600));
        if !need::met("real", ran.code != Some(5), &format!("can't run here: {ran}")) {
            return;
        }
        let (compared, is_gone) = (ran.json(), || cluster.plait(&["ls"]).out.contains("No cluster"));
        let (ours, real) = (&compared["workloads"][0]["plait"], &compared["workloads"][0]["real"]);
        assert_eq!([&ours["ran_on"]["sql"], &real["ran_on"]["sql"]], ["Plait", "MariaDB Galera"], "{ran}");
        assert_eq!([&ours["verdict"], &real["verdict"]], ["valid"; 2], "{ran}");
        assert!(
            ours["outages"][0]["on"].is_string() && ours["outages"][0]["on"] == real["outages"][0]["on"],
            "{ran}"
        );
        let read = |path: &serde_json::Value| {
            std::fs::read_to_string(path.as_str().expect("a path")).expect("a file")
        };
        assert!(read(&real["report"]).contains("MariaDB Galera"));
        let own_report = read(&ours["report"]);
        assert!(own_report.contains("set on Plait") && !own_report.contains("guarantee less"));
        assert_eq!(read(&compared["report"]).matches("<iframe").count(), 2);
        assert!(is_gone());
        for end in [End::Signal(libc::SIGINT), KILL] {
            Broken::at(&cluster.home, cluster.command(&words), 1, end).expect("it has a step").end();
            assert!(is_gone());
        }
    }
}
