//! Tests of clients that tie up resources: some do not read their answers, some send nothing, some stay idle
//! in a transaction. The node still serves the others, and its memory and file descriptors stay bounded.

use plait_tests::cluster::Cluster;
use plait_tests::raw::{COM_QUERY, Raw, Told};
use plait_tests::wait;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(120);
const ANSWERS_MAX: usize = 5000;

/// Resident memory of a node's process, in MiB.
fn resident(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("it runs");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("Linux says so");
    line.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") >> 10
}

fn rows(told: Told) -> Vec<Vec<Option<String>>> {
    match told {
        Told::Rows(rows) => rows,
        other => panic!("rows were expected: {other:?}"),
    }
}

fn one(client: &mut Raw, text: &str) -> String {
    rows(client.query(text)).remove(0).remove(0).expect("no NULL")
}

/// Creates a table with `count` rows of 10 kB.
fn big(client: &mut Raw, count: usize) {
    client.ok("CREATE TABLE big (id INT PRIMARY KEY, n INT, s VARCHAR(16000))");
    for from in (0..count).step_by(200) {
        let values: Vec<_> =
            (from..count.min(from + 200)).map(|id| format!("({id}, {id}, REPEAT('x', 10000))")).collect();
        client.ok(&format!("INSERT INTO big VALUES {}", values.join(",")));
    }
}

/// Twenty-five clients ask for 40 MB each and read nothing. The node buffers only a part of each answer.
#[test]
fn who_does_not_read_costs_little() {
    let cluster = Cluster::up("unread");
    let mut reader = Raw::open(&cluster, 1);
    big(&mut reader, 4000);
    let pid = cluster.process(1).expect("it runs").pid;
    let before = resident(pid);
    let mut deaf: Vec<Raw> = (0..25).map(|_| Raw::open(&cluster, 1)).collect();
    for (number, client) in deaf.iter_mut().enumerate() {
        // The first one stays to the end, so the node must serve others while it waits for that client.
        client.ok(&format!("SET SESSION net_write_timeout = {}", if number == 0 { 3600 } else { 5 }));
        client.send(0, &[&[COM_QUERY], &b"SELECT * FROM big"[..]].concat()).expect("it listens");
    }

    // The others are disconnected. The old row versions kept for them can then be removed.
    let mut most = 0;
    wait::until("those who do not read are gone", WAIT_MAX, || {
        most = most.max(resident(pid));
        let open = rows(reader.query("SHOW STATUS LIKE 'wsrep_open_connections'"));
        let open = open[0][1].clone().expect("a number");
        if open.parse::<u32>().expect("a number") <= 3 { Ok(()) } else { Err(open) }
    });
    assert!(most < before + 100, "{before} MiB before, {most} MiB with clients that do not read");

    // A client that reads its result gets all rows, as they were when the query started.
    let mut slow = Raw::open(&cluster, 1);
    slow.send(0, &[&[COM_QUERY], &b"SELECT n FROM big WHERE s > 'a' ORDER BY id"[..]].concat()).unwrap();
    let (count, bytes) = match slow.told() {
        Told::Rows(rows) => (rows.len(), rows.iter().flatten().flatten().map(String::len).sum::<usize>()),
        other => panic!("rows were asked for: {other:?}"),
    };
    assert_eq!((count, bytes), (4000, 10 + 180 + 2700 + 12_000));
    assert_eq!(rows(slow.query("SELECT * FROM big")).len(), 4000);
    assert_eq!(rows(deaf[0].told()).len(), 4000, "the first client reads at last");
    cluster.whole();
    cluster.down();
}

/// These statements have much to do. If one of them kept the leader's thread, the other nodes would elect a new leader.
#[test]
fn no_statement_holds_up_the_others() {
    let cluster = Cluster::up("hogs");
    let leader = cluster.leader();
    let term =
        || cluster.status()["nodes"][usize::from(leader) - 1]["account"]["term"].as_u64().expect("a term");
    let first_term = term();
    let mut other = Raw::open(&cluster, leader);
    other.ok("CREATE TABLE t (id INT PRIMARY KEY, x INT, s VARCHAR(20))");
    other.ok("CREATE TABLE u (id INT PRIMARY KEY, x INT, s VARCHAR(20))");
    let values: Vec<_> = (0..1000).map(|id| format!("({id}, {id}, 'some text')")).collect();
    other.ok(&format!("INSERT INTO t VALUES {}", values.join(",")));
    other.ok("CREATE TABLE a LIKE t");
    other.ok("CREATE TABLE b LIKE t");
    other.ok("CREATE TABLE c LIKE t");
    for table in ["a", "b", "c"] {
        other.ok(&format!("INSERT INTO {table} SELECT * FROM t"));
    }
    for text in [
        format!("SELECT {}", vec!["1"; 70_000].join(",")),
        "SELECT MAX(LENGTH(REPEAT(s, 20000))) FROM t".to_owned(),
        format!("SELECT LENGTH({}'x'{})", "HEX(".repeat(44), ")".repeat(44)),
        "INSERT INTO u SELECT t.id * 100 + a.id, 1, t.s FROM t, a WHERE a.id < 20".to_owned(),
        "SELECT COUNT(*) FROM a, b, c WHERE a.x = c.x AND b.x = c.x".to_owned(),
        "SELECT COUNT(*) FROM a, b, c WHERE a.x < b.x AND b.x < c.x".to_owned(),
    ] {
        let mut hog = Raw::open(&cluster, leader);
        let number: u32 = one(&mut hog, "SELECT CONNECTION_ID()").parse().expect("a number");
        hog.send(0, &[&[COM_QUERY], text.as_bytes()].concat()).expect("it listens");
        let ended = std::thread::spawn(move || hog.told());
        // A statement that outlasts so many answers to another client is ended with an error.
        for _ in (0..ANSWERS_MAX).take_while(|_| !ended.is_finished()) {
            assert_eq!(one(&mut other, "SELECT 1"), "1");
        }
        let killed = !ended.is_finished();
        if killed {
            other.ok(&format!("KILL QUERY {number}"));
        }
        let told = ended.join().expect("it is told something");
        let text: String = text.chars().take(70).collect();
        assert_eq!(term(), first_term, "{text} has caused an election");
        assert!(!killed || told.error() == Some(1317) || told == Told::Ok, "{text}: {told:?}");
        assert_ne!(told, Told::Gone, "{text}");
    }
    cluster.whole();
    cluster.down();
}

/// An idle client is disconnected. This releases its row lock, so other clients can write the row.
#[test]
fn idle_clients_and_killed_ones_let_go() {
    let cluster = Cluster::up("idle");
    let mut other = Raw::open(&cluster, 1);
    other.ok("CREATE TABLE t (id INT PRIMARY KEY, n INT)");
    other.ok("INSERT INTO t VALUES (1, 0)");
    other.ok("SET SESSION innodb_lock_wait_timeout = 30");
    for limit in ["wait_timeout = 1", "idle_transaction_timeout = 1"] {
        let mut idle = Raw::open(&cluster, 1);
        idle.ok(&format!("SET SESSION {limit}"));
        idle.ok("BEGIN");
        idle.ok("UPDATE t SET n = 7 WHERE id = 1");
        other.ok("UPDATE t SET n = n + 1 WHERE id = 1 AND n < 7");
        let said = idle.packet().expect("it is told why").1;
        assert_eq!((said[0], u16::from_le_bytes([said[1], said[2]])), (0xff, 4031));
        assert!(idle.packet().is_none(), "its connection is closed");
    }
    assert_eq!(one(&mut other, "SELECT n FROM t"), "2");

    let mut victim = Raw::open(&cluster, 1);
    let number = one(&mut victim, "SELECT CONNECTION_ID()");
    victim.ok("BEGIN");
    victim.ok("UPDATE t SET n = 7 WHERE id = 1");
    other.ok(&format!("KILL {number}"));
    other.ok("UPDATE t SET n = n + 1 WHERE id = 1");
    assert_eq!(victim.query("SELECT 1"), Told::Gone);
    assert_eq!(other.query(&format!("KILL {number}")).error(), Some(1094));
    assert_eq!(one(&mut other, "SELECT n FROM t"), "3");
    cluster.down();
}

/// A client that opens many connections and sends nothing does not keep others out.
#[test]
fn silent_connections_shut_nobody_out() {
    let mut cluster = Cluster::new("silent");
    cluster.set("host.sql_connections_max", "20");
    cluster.set("host.sql_strangers_max", "10");
    cluster.start();
    let silent: Vec<Raw> = (0..100).map(|_| Raw::greeted(cluster.sql_port(1)).0).collect();
    let mut clients: Vec<Raw> = (0..20).map(|_| Raw::open(&cluster, 1)).collect();
    clients.iter_mut().for_each(|client| assert_eq!(one(client, "SELECT 1"), "1"));
    drop(silent);
    // A client over the connection limit is refused with an error. Once a connection closes, a new client is
    // accepted.
    let mut refused = std::net::TcpStream::connect(("127.0.0.1", cluster.sql_port(1))).expect("it listens");
    let mut said = [0; 7];
    std::io::Read::read_exact(&mut refused, &mut said).expect("it says why");
    assert_eq!((said[4], u16::from_le_bytes([said[5], said[6]])), (0xff, 1040));
    clients.pop();
    wait::until("a place is free", Duration::from_secs(30), || {
        let stream = std::net::TcpStream::connect(("127.0.0.1", cluster.sql_port(1)));
        let mut said = [0; 5];
        std::io::Read::read_exact(&mut stream.expect("it listens"), &mut said).expect("it greets");
        if said[4] == 10 { Ok(()) } else { Err("it is full".to_owned()) }
    });
    cluster.down();
}
