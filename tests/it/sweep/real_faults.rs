//! Makes the real cause of an injected fault on Galera or Redis, and compares what the client gets. `long` has the quick ones.

use super::aim::{
    at_door, begin_order, commit_after, execute_after_conflict, is_stored, kill_before_reply, main_node,
    prepare,
};
use super::long::cache_answers;
use super::programs::{make_more_tables, program, sweep};
use super::{make_tables, verdict};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::{need, wait};
use serde_json::json;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);

fn mend(cluster: &Cluster) {
    cluster.shell("plait heal; plait up && plait wait --timeout 5m && plait wait --for equal").ok();
}

fn until(what: &str, mut holds: impl FnMut() -> bool) {
    wait::until(what, WAIT_MAX, || if holds() { Ok(()) } else { Err("not yet".into()) });
}

/// Commits on n1 just after a cut. `meanwhile` runs while the client waits.
fn commit_in_cut(cluster: &Cluster, cut: &str, name: &str, meanwhile: impl Fn()) -> (Told, bool) {
    let mut client = begin_order(Raw::open(cluster, 1), name);
    cluster.plait(&["cut", cut]).ok();
    client.send(0, b"\x03COMMIT").unwrap();
    meanwhile();

    let told = client.told();
    mend(cluster);
    (told, is_stored(&mut at_door(cluster), name))
}

fn commits(cluster: &Cluster) {
    for (cut, failure) in [("n2,n3>n1", "ambiguous-commit"), ("n1-n2,n3", "ambiguous-rollback")] {
        let real = commit_in_cut(cluster, cut, cut, || {});
        assert_eq!(commit_after(cluster, failure, &format!("plait aim {failure} COMMIT")), real);
    }

    let kill_when_sent = || {
        let waits = "SELECT 1 FROM information_schema.processlist WHERE info = 'COMMIT' AND time_ms > 200";
        until("the commit waits for the others", || {
            Raw::open(cluster, 1).query(waits) != Told::Rows(Vec::new())
        });
        cluster.plait(&["kill", "n1"]).ok();
    };
    let real = commit_in_cut(cluster, "n2,n3>n1", "a", kill_when_sent);
    assert_eq!(commit_after(cluster, "b", "plait aim answer-lost COMMIT"), real);

    let real = commit_after(cluster, "c", &format!("plait kill {}", main_node(cluster)));
    assert_eq!(commit_after(cluster, "d", "plait aim request-lost COMMIT"), real);
}

fn conflict_outside_a_transaction(cluster: &Cluster) {
    let mut loser = Raw::open(cluster, 1);
    let [first, second] = prepare(&mut loser, "UPDATE stock SET qty = qty - ? + SLEEP(3)");
    loser.send(0, &[&[0x17], &first[..]].concat()).unwrap();
    let sleeps = "SELECT 1 FROM information_schema.processlist WHERE state = 'User sleep'";
    until("it has the row", || Raw::open(cluster, 1).query(sleeps) != Told::Rows(Vec::new()));
    Raw::open(cluster, 2).ok("UPDATE stock SET qty = qty + 1");

    let real = [loser.told(), loser.command(0x17, &second)];
    assert_eq!(execute_after_conflict(cluster), real);
}

/// A backup's lock keeps n3 from applying commits.
fn stale_read(cluster: &Cluster) {
    let mut backup = Raw::open(cluster, 3);
    backup.ok("FLUSH TABLES WITH READ LOCK");
    let reader = format!("PLAIT_SQL_READER=127.0.0.1:{}", cluster.sql_port(3));
    cluster
        .shell(&format!(
            "PLAIT_SQL=127.0.0.1:{} PLAIT_ORDER=stale {reader} {}",
            cluster.sql_port(1),
            program("reader")
        ))
        .ok();
    backup.ok("UNLOCK TABLES");
    mend(cluster);

    assert!(!is_stored(&mut at_door(cluster), "stale"));
    let swept = verdict(&sweep(cluster, "reader", &["--stale-reads"]), 1);
    assert_eq!(swept["findings"][0]["effect"], json!(["orders +0, usually +1"]));
}

fn primary(cluster: &Cluster) -> u16 {
    (1..=3).find(|node| cache_answers(cluster.base + 60 + node, "ROLE\r\n").contains("master")).unwrap()
}

/// Sends commands at once. Returns the first bytes that come, which are none if the connection ends, or `None` after a time-out.
fn ask(stream: &mut TcpStream, commands: &str) -> Option<String> {
    stream.write_all(commands.as_bytes()).unwrap();
    let mut bytes = [0; 100];
    stream.read(&mut bytes).ok().map(|count| String::from_utf8_lossy(&bytes[..count]).into_owned())
}

fn cache_client(cluster: &Cluster) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", cluster.base + 7)).unwrap();
    assert_eq!(ask(&mut stream, "AUTH plait\r\n").unwrap(), "+OK\r\n");
    stream
}

fn has_list(cluster: &Cluster, key: &str) -> bool {
    cache_answers(cluster.base + 7, &format!("LLEN {key}\r\n")).contains(":1")
}

fn late_answer(cluster: &Cluster) {
    let push = |mut client: TcpStream, key: &str| {
        client.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
        ask(&mut client, &format!("RPUSH {key} 1\r\n"))
    };
    let (client, node) = (cache_client(cluster), format!("n{}", primary(cluster)));
    cluster.plait(&["pause", &node]).ok();
    let real = push(client, "paused");
    cluster.plait(&["resume", &node]).ok();
    mend(cluster);

    cluster.plait(&["aim", "answer-late", "--cache"]).ok();
    assert_eq!([push(cache_client(cluster), "late"), real], [None, None]);
    assert!(has_list(cluster, "paused") && has_list(cluster, "late"));
}

/// Redis writes its answers after it has run all that it has read. Here it ends in between.
fn lost_pipeline(cluster: &Cluster) {
    let real = ask(&mut cache_client(cluster), "SADD s 1\r\nRPUSH ended 1\r\nSHUTDOWN SAVE NOW\r\n");
    mend(cluster);

    cluster.plait(&["aim", "pipeline-lost", "--cache"]).ok();
    assert_eq!(ask(&mut cache_client(cluster), "SADD s 2\r\nRPUSH muted 1\r\n"), real);
    assert!(has_list(cluster, "ended") && has_list(cluster, "muted"));
}

fn lost_write(cluster: &Cluster) {
    let (mut client, node) = (cache_client(cluster), primary(cluster));
    cluster.plait(&["cut", ["n1-n2,n3", "n2-n1,n3", "n3-n1,n2"][usize::from(node) - 1]]).ok();
    assert_eq!(ask(&mut client, "RPUSH cut 1\r\n").unwrap(), ":1\r\n");
    client.set_read_timeout(Some(WAIT_MAX)).unwrap();
    assert_eq!(ask(&mut client, "").unwrap(), "");
    mend(cluster);

    assert!(!has_list(cluster, "cut"));
    let finding = verdict(&sweep(cluster, "push", &["--lost-writes"]), 1)["findings"][0].take();
    assert_eq!(finding["outcome"], "the order is acknowledged, but not stored");
}

#[test]
#[ignore = "nightly"]
fn the_real_services_give_a_client_what_each_injected_fault_does() {
    let Some(cluster) = crate::real::start("sweep-faults-real", &[]).filter(|_| need::program("php")) else {
        return;
    };
    make_tables(&cluster);
    make_more_tables(&cluster);

    for comparison in [
        conflict_outside_a_transaction,
        stale_read,
        late_answer,
        lost_pipeline,
        lost_write,
        commits,
        kill_before_reply,
    ] {
        comparison(&cluster);
    }
}
