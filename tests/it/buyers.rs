//! `plait load buyers` on real processes: its verdict, and what `plait explain` takes from it.

use plait_tests::cluster::{Cluster, Ran, Running};
use plait_tests::wait;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);

/// The state of the buyers of the cluster in `dir`, as the console reads it.
pub fn snapshot(dir: &Path) -> Value {
    let text = std::fs::read_to_string(dir.join("run/buyers.json")).unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_default()
}

/// Waits until the buyers have had `more` further orders acknowledged.
pub fn await_orders(dir: &Path, more: u64) {
    let acknowledged = || {
        let snapshot = snapshot(dir);
        let orders = snapshot["buyers"]["counts"]["order"]["acknowledged"].as_u64();
        orders.filter(|_| snapshot["has_ended"] == false).unwrap_or_default()
    };

    let goal = acknowledged() + more;
    wait::until("orders are acknowledged", LIMIT, || match acknowledged() {
        orders if orders >= goal => Ok(()),
        orders => Err(format!("{orders} of {goal}")),
    });
}

/// Ends a load as Ctrl-C does, which still gives a verdict.
pub fn end(load: Running) -> Ran {
    load.process().expect("the load runs").signal(libc::SIGINT);
    load.end(LIMIT)
}

fn begin(cluster: &Cluster, options: &[&str]) -> Running {
    let load = cluster.begin(&[&["load", "buyers", "--for", "10m", "--json"], options].concat());
    await_orders(&cluster.dir(), 10);
    load
}

#[test]
fn the_verdict_and_the_explanation_have_the_same_pause() {
    let cluster = Cluster::up("buyers-pause");
    let load = begin(&cluster, &[]);
    let leader = format!("n{}", cluster.leader());
    cluster.plait(&["kill", &leader]).ok();
    await_orders(&cluster.dir(), 30);

    let result = end(load).json();
    assert_eq!(result["verdict"], "valid", "{result}");
    assert_eq!(result["not_checked"][&leader], "it is killed", "{result}");
    assert_eq!(result["steps"]["page"]["refused"], 0, "{result}");

    let pause_s = result["longest_pause_s"].as_f64().expect("a time");
    let story = cluster.plait(&["explain", "--json"]).ok().json()["stories"][0].take();
    let told = story["noticed"][0].as_str().expect("a sentence");
    let told_s: f64 = told.split(' ').rev().nth(1).and_then(|word| word.parse().ok()).expect(told);
    assert!(told.contains("without an acknowledged order") && told_s < pause_s + 0.06, "{told} {pause_s}");

    // On a busy machine, a longer pause may have come before the kill.
    let is_of_kill = result["longest_pause_because"].as_str().is_some_and(|why| why.contains("killed"));
    assert!(!is_of_kill || told_s > pause_s - 0.06, "{told} {pause_s}");
}

#[test]
fn each_kind_of_damage_to_the_orders_makes_the_verdict_invalid() {
    let cluster = Cluster::up("buyers-damage");
    let first_id = || {
        let query = "SELECT MIN(id) FROM plait_orders";
        cluster.plait(&["sql", "-e", query, "--json"]).ok().json()["results"][0]["rows"][0][0]
            .to_string()
            .replace('"', "")
    };
    let damages = [
        ("sql", "DELETE FROM plait_orders WHERE id = ID", "is lost"),
        ("sql", "INSERT INTO plait_orders (visit, writer) VALUES (2, 'n1')", "more than once"),
        ("sql", "INSERT INTO plait_orders (visit, writer) VALUES (1, 'n1')", "no buyer placed"),
        ("files", "var/plait-buyers/ID", "has no invoice"),
    ];

    for (service, text, words) in damages {
        let load = begin(&cluster, &[]);
        let verb = if service == "sql" { "-e" } else { "rm" };
        cluster.plait(&[service, verb, &text.replace("ID", &first_id())]).ok();

        let result = end(load).json();
        assert!(result["verdict"] == "invalid" && result.to_string().contains(words), "{text}: {result}");
    }
}

#[test]
fn without_a_majority_at_the_end_there_is_no_verdict() {
    let cluster = Cluster::up("buyers-minority");
    let load = begin(&cluster, &[]);
    cluster.plait(&["kill", "n2", "n3"]).ok();

    let result = end(load).json();
    assert_eq!(result["verdict"], "unknown", "{result}");
}

#[test]
fn one_node_serves_ten_times_the_usual_buyers_without_other_programs() {
    let cluster = Cluster::new("buyers-single");
    cluster.plait(&["up", "--nodes", "1", "--port-base", &cluster.base.to_string()]).ok();

    let mut load = cluster.command(&["load", "buyers", "--for", "4s", "--rate", "200", "--json"]);
    let result = plait_tests::cluster::run(load.env("PATH", ""), LIMIT).ok().json();
    assert_eq!((&result["verdict"], &result["cached_pages"]), (&"valid".into(), &0.into()), "{result}");
}

#[test]
fn a_modelled_box_exists_only_while_buyers_come() {
    let cluster = Cluster::up("buyers-boxes");
    assert_ne!(cluster.plait(&["kill", "lb1"]).code, Some(0));
    assert!(cluster.plait(&["kill", "n2/redis"]).err.contains("--real cache"));

    let load = begin(&cluster, &[]);
    cluster.plait(&["kill", "lb1"]).ok();
    assert_ne!(cluster.plait(&["load", "buyers", "--for", "1s"]).code, Some(0));
    await_orders(&cluster.dir(), 10);
    assert_eq!(end(load).json()["verdict"], "valid");

    let killed = begin(&cluster, &[]);
    cluster.plait(&["kill", "lb1", "lb2"]).ok();
    killed.process().expect("the load runs").signal(libc::SIGKILL);
    assert_eq!(killed.end(LIMIT).code, None);
    cluster.plait(&["start", "lb1"]).ok();
    std::fs::remove_file(cluster.dir().join("run/buyers.json")).expect("the killed load has left it");

    let next = begin(&cluster, &[]);
    let units = snapshot(&cluster.dir())["buyers"]["units"].take();
    assert!(units.as_array().expect("a list").iter().all(|unit| unit["state"] == "running"), "{units}");
    assert_eq!(end(next).json()["verdict"], "valid");
}
