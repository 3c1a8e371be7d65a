//! `plait aim` fails one request, and the client gets what a real fault gives it.

use super::shop;
use std::io::Write;

use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use serde_json::json;

pub fn at_door(cluster: &Cluster) -> Raw {
    Raw::try_open(cluster.base + 6).expect("the door serves")
}

/// Begins an order, and returns its connection before the COMMIT.
pub fn begin_order(mut client: Raw, name: &str) -> Raw {
    client.ok("BEGIN");
    client.ok(&format!("INSERT INTO orders (name) VALUES ('{name}')"));
    client.ok("UPDATE stock SET qty = qty - 1");
    client
}

pub fn is_stored(client: &mut Raw, name: &str) -> bool {
    let Told::Rows(rows) = client.query(&format!("SELECT id FROM orders WHERE name = '{name}'")) else {
        panic!("the orders can be read")
    };
    !rows.is_empty()
}

/// The answer to the COMMIT of an order when `fault` happens just before it, and whether the order is stored.
pub fn commit_after(cluster: &Cluster, name: &str, fault: &str) -> (Told, bool) {
    let mut client = begin_order(at_door(cluster), name);
    cluster.shell(fault).ok();
    let told = client.query("COMMIT");
    cluster.shell("plait up && plait wait").ok();
    (told, is_stored(&mut at_door(cluster), name))
}

pub fn main_node(cluster: &Cluster) -> String {
    cluster.status()["front_door"]["main"].as_str().expect("the door leads to a node").to_owned()
}

#[test]
fn a_lost_request_and_a_lost_answer_are_those_of_a_node_that_dies() {
    let cluster = shop("aim-lost");

    let killed = commit_after(&cluster, "a", &format!("plait kill {}", main_node(&cluster)));
    assert_eq!(killed, (Told::Gone, false));
    assert_eq!(commit_after(&cluster, "b", "plait aim request-lost COMMIT"), killed);

    // The power is cut at the first commit after the command has begun.
    let power = cluster.begin(&["power-off", &main_node(&cluster), "--before-answer", "--timeout", "60s"]);
    let mut client = at_door(&cluster);
    let is_unanswered =
        |name: &String| client.query(&format!("INSERT INTO orders (name) VALUES ('{name}')")) == Told::Gone;
    let last =
        (0..100_000).map(|number| format!("c{number}")).find(is_unanswered).expect("one gets no answer");
    power.end(std::time::Duration::from_secs(60)).ok();
    cluster.shell("plait up && plait wait").ok();
    assert!(is_stored(&mut at_door(&cluster), &last));
    assert_eq!(commit_after(&cluster, "d", "plait aim answer-lost COMMIT"), (Told::Gone, true));
}

pub fn kill_before_reply(cluster: &Cluster) {
    let node: u8 = main_node(cluster)[1..].parse().unwrap();
    let process = cluster.process(node).expect("it runs");

    assert_eq!(commit_after(cluster, "killed", "plait aim kill-before-reply COMMIT"), (Told::Gone, true));
    assert!(!process.alive());
}

#[test]
fn a_node_is_killed_between_the_commit_and_the_reply() {
    let cluster = shop("aim-reply");
    kill_before_reply(&cluster);

    cluster.plait(&["aim", "kill-before-reply", "INCR", "--cache"]).ok();
    let read =
        cluster.shell("! plait cache INCR a && plait wait --for available >&2 && plait cache GET a").ok();
    assert_eq!(read.out.trim().trim_matches('"'), "1");
}

#[test]
fn plait_sql_meets_aims_and_sweeps_and_gives_the_same_results_there() {
    let cluster = shop("aim-sql");
    let script = b"CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(9)); LOAD DATA LOCAL INFILE 'rows' INTO TABLE t;
        INSERT IGNORE INTO t VALUES (1, 'again'); SHOW WARNINGS; SELECT HEX('\xff'), NULL, 1e0, SUM(id), COUNT(*) FROM t;
        /*!40101 SET NAMES latin1 */; INSERT INTO t VALUES (2, '\xe9'); SELECT * FROM t; DROP TABLE t";
    std::fs::write(cluster.home.join("bytes.sql"), script).unwrap();
    std::fs::write(cluster.home.join("marked.sql"), "\u{feff}SET NAMES latin1; SELECT 'é'").unwrap();
    std::fs::write(cluster.home.join("rows"), "1\tone\n").unwrap();
    let results = || cluster.shell("plait sql --json bytes.sql && plait sql < marked.sql").ok().out;

    let without_aim = results();
    cluster.plait(&["aim", "answer-lost", "COMMIT"]).ok();
    assert_eq!(results(), without_aim);

    cluster.plait(&["sql", "n1", "-e", "COMMIT"]).ok();
    cluster.plait(&["sql", "BEGIN; INSERT INTO orders (name) VALUES ('a'); COMMIT"]).refused(3);
    cluster.plait(&["aim", "fired"]).ok();
    assert!(is_stored(&mut at_door(&cluster), "a"));

    let order = r#"plait sql "INSERT INTO orders (name) VALUES ('$PLAIT_ORDER')""#;
    let swept = super::sweep(&cluster, &format!("{order} || {order}"), &[]);
    assert!(swept.code == Some(1) && swept.out.contains("doubled"), "{swept}");
}

#[test]
fn an_aimed_fault_is_listed_fires_once_and_can_be_healed() {
    let cluster = shop("aim-life");
    let (mut client, node) = (at_door(&cluster), main_node(&cluster));
    cluster.plait(&["aim", "fired"]).refused(6);
    cluster.plait(&["aim", "conflict", "--cache"]).refused(2);

    cluster.plait(&["aim", "request-lost"]).ok();
    assert!(cluster.plait(&["status"]).ok().out.contains("aim request-lost"));
    cluster.plait(&["aim", "fired"]).refused(1);
    cluster.plait(&["heal", "f1"]).ok();
    client.ok("DELETE FROM orders");
    assert!(cluster.plait(&["aim", "fired", "f1"]).refused(1).err.contains("healed"));

    cluster.plait(&["aim", "kill", "insert into `orders`", "--nth", "3"]).ok();
    for name in ["a", "b", "c"] {
        assert_eq!(cluster.status()["faults"].as_array().map(Vec::len), Some(1));
        client.ok("INSERT IGNORE INTO order_keys VALUES ('orders')");
        client.ok(&format!("INSERT INTO orders (name) VALUES ('{name}')"));
    }
    assert_eq!(client.query("SELECT 1"), Told::Gone);
    assert_eq!(
        cluster.plait(&["aim", "fired", "--json"]).ok().json()["request"],
        "INSERT INTO orders (name) VALUES (?)"
    );
    assert_eq!(cluster.status()["faults"], json!([]));

    let story = cluster.plait(&["explain"]).ok().out;
    assert!(
        story.contains("aimed at one request") && story.contains(&format!("{node} was killed")),
        "{story}"
    );
}

#[test]
fn large_requests_and_pipelines_pass_a_tap_unchanged() {
    let cluster = shop("aim-large");
    cluster.shell("plait aim request-lost never && plait aim request-lost never --cache").ok();

    let mut client = at_door(&cluster);
    let long = "x".repeat(17 << 20);
    assert_eq!(client.query(&format!("SELECT '{long}'")), Told::Rows(vec![vec![Some(long)]]));

    // Neither the commands nor their answers fit into the sockets' buffers, and the client reads only at the end.
    let (value, mut stream) =
        ("v".repeat(64 << 10), std::net::TcpStream::connect(("127.0.0.1", cluster.base + 7)).unwrap());
    let bulk = format!("${}\r\n{value}\r\n", value.len());
    stream.write_all(b"AUTH plait\r\n").unwrap();
    stream.write_all(format!("*2\r\n$4\r\nECHO\r\n{bulk}").repeat(400).as_bytes()).unwrap();
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    assert!(std::io::read_to_string(stream).unwrap() == format!("+OK\r\n{}", bulk.repeat(400)));
}

#[test]
fn a_client_that_prefers_tls_does_not_escape_an_aim() {
    if !plait_tests::need::program("mariadb") {
        return;
    }
    let cluster = shop("aim-tls");
    let script = format!(
        "client() {{ mariadb --ssl -h 127.0.0.1 -P {} -uplait -pplait shop \"$@\" 2>&1; }}
        client --skip-reconnect -e 'system plait aim request-lost DELETE'; client --ssl-verify-server-cert --ssl-ca=t/keys/sql/ca.pem -e 'DELETE FROM orders'; plait aim fired",
        cluster.base + 6
    );
    let said = cluster.shell(&script).ok().out;
    assert!(said.contains("has closed 1 open connection") && said.contains("f1 has fired"), "{said}");
}

/// Prepares a statement with one parameter. Returns its first execution, and a later one, which lacks the parameter's type.
pub fn prepare(client: &mut Raw, statement: &str) -> [Vec<u8>; 2] {
    client.send(0, &[&[0x16], statement.as_bytes()].concat()).unwrap();
    let [prepared, _parameter, _end] = [(); 3].map(|()| client.packet().unwrap().1);
    let head = [&prepared[1..5], &[0, 1, 0, 0, 0, 0]].concat();
    [[&head[..], &[1, 1, 0, 1]].concat(), [&head[..], &[0, 1]].concat()]
}

/// The answers to both executions, if a conflict is aimed at the first.
pub fn execute_after_conflict(cluster: &Cluster) -> [Told; 2] {
    cluster.plait(&["aim", "conflict", "UPDATE"]).ok();
    let mut client = at_door(cluster);
    prepare(&mut client, "UPDATE stock SET qty = qty - ?").map(|execution| client.command(0x17, &execution))
}

#[test]
fn a_prepared_statement_can_be_retried_after_a_conflict() {
    let [first, second] = execute_after_conflict(&shop("aim-prepared"));
    assert_eq!((first.error(), second), (Some(1213), Told::Ok));
}

#[test]
fn an_aim_hits_a_statement_that_was_prepared_before_it() {
    let cluster = shop("aim-warm");
    let mut client = at_door(&cluster);
    let [first, later] = prepare(&mut client, "UPDATE stock SET qty = qty - ?");
    assert_eq!(client.command(0x17, &first), Told::Ok);

    cluster.plait(&["aim", "conflict", "UPDATE stock"]).ok();
    assert_eq!(client.command(0x17, &later).error(), Some(1213));
    assert_eq!(client.command(0x17, &later), Told::Ok);
    assert_eq!(client.rows("SELECT qty FROM stock"), ["98"]);
}
