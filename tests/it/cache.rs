//! Tests of the cache on real processes: real clients, a primary that is killed, and a power cut.

mod crowd;
mod handover;
mod undisturbed;

use plait_library::resp::{Answer, Connection};
use plait_tests::cluster::{Cluster, run};
use plait_tests::{need, wait};
use std::net::SocketAddr;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

const ANSWER_MAX: Duration = Duration::from_secs(10);
/// Default password of the cache.
const PASSWORD: &str = "plait";
const CLIENT_MAX: Duration = Duration::from_secs(120);
/// Number of concurrent writers.
const WRITERS: u64 = 4;

fn at(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

/// The port that forwards to the current primary.
fn front(cluster: &Cluster) -> u16 {
    cluster.base + 7
}

/// The port that serves a node's own copy of the cache.
fn copy(cluster: &Cluster, node: u8) -> u16 {
    cluster.base + 60 + u16::from(node)
}

/// Connects and logs in.
pub fn connect(port: u16) -> std::io::Result<Connection> {
    let mut connection = Connection::open(at(port), ANSWER_MAX)?;
    connection.ask(&["AUTH", PASSWORD])?;
    Ok(connection)
}

/// Connects, logs in and selects a database. Returns `None` if the node is not serving clients.
fn select(port: u16, db: &str) -> Option<Connection> {
    let mut connection = connect(port).ok()?;
    matches!(connection.ask(&["SELECT", db]), Ok(Answer::Text(_))).then_some(connection)
}

/// Cuts a node off from the two others.
fn isolate(cluster: &Cluster, node: u8) {
    cluster.plait(&["cut", &format!("n{node}|n{},n{}", node % 3 + 1, (node + 1) % 3 + 1)]).ok();
}

fn ask(port: u16, words: &[&str]) -> std::io::Result<Answer> {
    connect(port)?.ask(words)
}

/// Waits until the cache takes writes.
fn writable(cluster: &Cluster) {
    wait::until("the cache takes writes", Duration::from_secs(60), || {
        match ask(front(cluster), &["SET", "x", "x"]) {
            Ok(Answer::Text(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
}

/// Makes database 1 `async`, and lets it evict.
fn make_async(cluster: &Cluster) {
    let set = ["CONFIG", "SET", "repl-ack", "1:async", "maxmemory-async-policy", "allkeys-lru"];
    assert_eq!(ask(front(cluster), &set).ok(), Some(Answer::Text("OK".into())));
}

/// Sets numbered keys while `meanwhile` runs. Returns the number of confirmed writes for each writer.
fn write_while(cluster: &Cluster, db: &str, meanwhile: impl FnOnce(&dyn Fn() -> u64)) -> Vec<u64> {
    let (stop, done) = (AtomicBool::new(false), AtomicU64::new(0));
    let write = |writer: u64| {
        let (mut connection, mut confirmed) = (None, 0);
        while !stop.load(Relaxed) {
            let Some(open) = &mut connection else {
                connection = select(front(cluster), db);
                continue;
            };
            // An unanswered write is retried with the same value.
            match open.ask(&["SET", &format!("{writer}:{confirmed}"), "v"]) {
                Ok(Answer::Text(_)) => {
                    confirmed += 1;
                    done.fetch_add(1, Relaxed);
                }
                _ => connection = None,
            }
        }
        confirmed
    };
    std::thread::scope(|scope| {
        let writers: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || write(writer))).collect();
        meanwhile(&|| done.load(Relaxed));
        stop.store(true, Relaxed);
        writers.into_iter().map(|writer| writer.join().expect("a writer does not panic")).collect()
    })
}

/// Waits until `more` additional writes are confirmed.
fn progress(done: &dyn Fn() -> u64, more: u64) {
    let from = done();
    wait::until("writes go on", Duration::from_secs(60), || match done() - from {
        n if n >= more => Ok(()),
        n => Err(format!("{n} of {more}")),
    });
}

/// Counts the confirmed keys that are missing from a node's copy of the cache.
fn missing(port: u16, db: &str, confirmed: &[u64]) -> usize {
    let mut node = select(port, db).expect("the port is open");
    let keys: Vec<String> = (0..WRITERS)
        .zip(confirmed)
        .flat_map(|(writer, n)| (0..*n).map(move |i| format!("{writer}:{i}")))
        .collect();
    let mut missing = 0;
    for part in keys.chunks(1000) {
        let words: Vec<&str> = ["EXISTS"].into_iter().chain(part.iter().map(String::as_str)).collect();
        match node.ask(&words) {
            Ok(Answer::Integer(there)) => missing += part.len() - there as usize,
            other => panic!("the copy at port {port} answered {other:?}"),
        }
    }
    missing
}

#[test]
fn no_confirmed_write_is_lost_when_the_primary_dies() {
    let cluster = Cluster::up("cache-kill");
    writable(&cluster);
    let confirmed = write_while(&cluster, "0", |done| {
        for _ in 0..2 {
            progress(done, 500);
            let primary = format!("n{}", cluster.leader());
            cluster.plait(&["kill", &primary]).ok();
            progress(done, 500);
            cluster.plait(&["start", &primary]).ok();
        }
    });
    cluster.whole();
    for node in 1..=3 {
        assert_eq!(missing(copy(&cluster, node), "0", &confirmed), 0, "n{node} lacks acknowledged writes");
    }
    cluster.note();
    cluster.down();
}

#[test]
fn confirmed_writes_outlive_a_power_cut() {
    let cluster = Cluster::up("cache-power");
    writable(&cluster);
    let confirmed = write_while(&cluster, "0", |done| {
        progress(done, 1000);
        cluster.plait(&["power-off", "site"]).ok();
    });
    cluster.start();
    cluster.whole();
    writable(&cluster);
    assert!(confirmed.iter().sum::<u64>() >= 1000);
    assert_eq!(missing(copy(&cluster, cluster.leader()), "0", &confirmed), 0, "acknowledged writes are lost");
    cluster.note();
    cluster.down();
}

/// Once the primary has answered, the client must immediately find the same value on every replica.
#[test]
fn no_replica_is_older_than_a_confirmed_write() {
    let cluster = Cluster::up("cache-fresh");
    writable(&cluster);
    let mut primary = connect(front(&cluster)).expect("the port is open");
    let open = |node| connect(copy(&cluster, node)).expect("the port is open");
    let mut copies = [1, 2, 3].map(open);
    for n in 0..300 {
        let n = n.to_string();
        assert_eq!(primary.ask(&["SET", "n", &n]).ok(), Some(Answer::Text("OK".into())));
        for copy in &mut copies {
            assert_eq!(copy.ask(&["GET", "n"]).ok(), Some(Answer::Bytes(n.clone().into_bytes())));
        }
    }
    let refused = copies[usize::from(cluster.leader() % 3)].ask(&["SET", "n", "x"]).expect("it answers");
    assert!(matches!(&refused, Answer::Error(why) if why.starts_with("READONLY")), "{refused:?}");
    cluster.note();
    cluster.down();
}

#[test]
fn the_tools_of_redis_work() {
    if !need::program("redis-cli") {
        return;
    }
    let cluster = Cluster::up("cache-tools");
    writable(&cluster);
    let port = front(&cluster).to_string();
    let cli = |words: &[&str]| {
        run(
            Command::new("redis-cli").args(["-p", &port]).args(words).env("REDISCLI_AUTH", PASSWORD),
            CLIENT_MAX,
        )
        .ok()
        .out
    };
    let stranger = run(
        Command::new("redis-cli").args(["-p", &port, "GET", "n"]).env_remove("REDISCLI_AUTH"),
        CLIENT_MAX,
    )
    .ok()
    .out;
    assert!(stranger.contains("NOAUTH"), "{stranger}");
    assert_eq!(cli(&["--raw", "EVAL", "return redis.call('INCRBY', 'n', ARGV[1])", "0", "41"]).trim(), "41");
    assert_eq!(cli(&["--raw", "INCR", "n"]).trim(), "42");
    assert!(cli(&["INFO"]).contains("role:master"));
    assert!(cli(&["--bigkeys"]).contains("summary"));
    assert!(cli(&["--scan"]).lines().any(|key| key == "n"));
    let bench = run(
        Command::new("redis-benchmark").args(["-p", &port, "-a", PASSWORD, "-n", "500", "--csv"]),
        CLIENT_MAX,
    )
    .ok();
    assert!(bench.out.lines().count() >= 20 && !bench.out.contains("ERR"), "{bench}");
    let sentinel = (cluster.base + 70 + 1).to_string();
    let ask = ["-p", &sentinel, "SENTINEL", "get-master-addr-by-name", "mymaster"];
    let answer = run(Command::new("redis-cli").args(ask), CLIENT_MAX).ok().out;
    assert!(answer.contains(&(cluster.base + 20 + u16::from(cluster.leader())).to_string()), "{answer}");
    cluster.note();
    cluster.down();
}

/// A primary that is cut off must not confirm anything after its lease has expired.
#[test]
fn an_isolated_primary_confirms_nothing() {
    let cluster = Cluster::up("cache-cut");
    writable(&cluster);
    let old = cluster.leader();
    let mut client = connect(cluster.base + 20 + u16::from(old)).expect("the port is open");
    assert_eq!(client.ask(&["SET", "a", "1"]).ok(), Some(Answer::Text("OK".into())));
    isolate(&cluster, old);
    let began = Instant::now();
    let answer = client.ask(&["SET", "a", "2"]);
    assert!(!matches!(answer, Ok(Answer::Text(_))), "after {:?}: {answer:?}", began.elapsed());
    wait::until("another node is the primary", Duration::from_secs(30), || {
        match ask(front(&cluster), &["GET", "a"]) {
            Ok(Answer::Bytes(value)) if value == b"1" => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    cluster.plait(&["heal"]).ok();
    cluster.whole();
    a_follower_forwards_nothing_over_a_cut(&cluster);
    cluster.note();
    cluster.down();
}

fn a_follower_forwards_nothing_over_a_cut(cluster: &Cluster) {
    writable(cluster);
    let follower = cluster.leader() % 3 + 1;
    let port = cluster.base + 20 + u16::from(follower);
    let mut open = connect(port).expect("the port is open");
    assert_eq!(open.ask(&["SET", "b", "before"]).ok(), Some(Answer::Text("OK".into())));
    isolate(cluster, follower);
    let answers = std::thread::scope(|scope| {
        let new = scope.spawn(|| ask(port, &["SET", "b", "new"]));
        [open.ask(&["SET", "b", "open"]), new.join().expect("a client does not panic")]
    });
    assert!(!answers.iter().any(|answer| matches!(answer, Ok(Answer::Text(_)))), "{answers:?}");
    cluster.plait(&["heal"]).ok();
    cluster.whole();
    assert_eq!(ask(port, &["GET", "b"]).ok(), Some(Answer::Bytes(b"before".to_vec())));
}

#[test]
fn a_planned_failover_loses_no_async_write() {
    let cluster = Cluster::up("cache-failover");
    writable(&cluster);
    make_async(&cluster);
    handover::no_connection_is_closed(&cluster);
    let confirmed = write_while(&cluster, "1", |done| {
        progress(done, 500);
        let moved = cluster.plait(&["failover", "cache", "--json"]).ok().json();
        assert_ne!(moved["from"], moved["to"]);
        progress(done, 500);
        for to in ["n2", "n1", "n1", "n3"] {
            assert_eq!(cluster.plait(&["failover", "cache", "--to", to, "--json"]).ok().json()["to"], to);
        }
        cluster.plait(&["stop", "n3"]).ok();
        cluster.plait(&["failover", "cache", "--to", "n3"]).refused(6);
        progress(done, 500);
    });
    assert_eq!(missing(front(&cluster), "1", &confirmed), 0);
    cluster.down();
}

/// A primary that is cut off goes on until its lease ends, so an `async` database would lose the writes of that time.
#[test]
fn no_database_loses_a_write_in_a_partition() {
    let cluster = Cluster::up("cache-defaults");
    writable(&cluster);
    let modes = ask(front(&cluster), &["CONFIG", "GET", "repl-ack"]).expect("it answers");
    assert_eq!(plait_library::resp::json(&modes)[1], "quorum");

    let confirmed = write_while(&cluster, "1", |done| {
        progress(done, 100);
        let old = cluster.leader();
        isolate(&cluster, old);
        cluster.plait(&["wait", "--for", "available"]).ok();
        progress(done, 100);
        cluster.plait(&["heal"]).ok();
    });
    assert_eq!(missing(front(&cluster), "1", &confirmed), 0);
    cluster.down();
}

#[test]
fn wait_counts_the_followers_that_have_the_write() {
    let cluster = Cluster::up("cache-wait");
    writable(&cluster);
    make_async(&cluster);
    let mut client = select(front(&cluster), "1").expect("it serves");
    let mut followers =
        |wanted, ms| client.ask(&["INCR", "n"]).and_then(|_| client.ask(&["WAIT", wanted, ms])).unwrap();
    assert_eq!(followers("2", "0"), Answer::Integer(2));
    cluster.plait(&["kill", &format!("n{}", cluster.leader() % 3 + 1)]).ok();
    assert_eq!(followers("1", "0"), Answer::Integer(1));
    assert_ne!(followers("2", "300"), Answer::Integer(2));
    cluster.down();
}

#[test]
fn a_classic_primary_confirms_writes_that_are_lost_and_lists_them() {
    let mut cluster = Cluster::new("cache-classic");
    cluster.set("cache.classic", "on");
    cluster.start();
    writable(&cluster);
    let old = cluster.leader();
    let port = |node: u8| cluster.base + 20 + u16::from(node);
    // SAVE waits until the write made by `writable()` above is committed.
    ask(port(old), &["SAVE"]).expect("it answers");
    isolate(&cluster, old);
    wait::until("the majority has its own primary", Duration::from_secs(30), || {
        let status = cluster.plait(&["status"]).ok().out;
        if status.matches("has its primary on").count() == 2 { Ok(()) } else { Err(status) }
    });
    assert_eq!(ask(port(old), &["SET", "cart", "a book"]).ok(), Some(Answer::Text("OK".into())));
    cluster.plait(&["heal"]).ok();
    let list = wait::until("the old primary lists its loss", Duration::from_secs(30), || {
        let files = std::fs::read_dir(cluster.dir().join(format!("n{old}"))).expect("a directory").flatten();
        let lists = files.filter(|file| file.file_name().to_string_lossy().starts_with("discarded-"));
        lists
            .filter_map(|file| std::fs::read_to_string(file.path()).ok())
            .find(|text| !text.is_empty())
            .ok_or("no file".to_owned())
    });
    assert!(list.starts_with("# 1 acknowledged") && list.contains("db 0 \"cart\" set \"a book\""), "{list}");
    assert_eq!(ask(copy(&cluster, old), &["GET", "cart"]).ok(), Some(Answer::Nil));
    cluster.down();
}

#[tokio::test]
async fn programs_reach_the_primary_over_grpc() {
    let cluster = Cluster::up("cache-grpc");
    let nodes = [1, 2, 3].map(|node| at(cluster.grpc_port(node)));
    for first in 0..3 {
        let client = plait_library::Client::new(&nodes, "plait", "plait").preferring(first);
        let answers = client.cache(&[&[b"INCR", b"n"], &[b"MGET", b"none"]]).await;
        assert_eq!(answers, Ok(vec![Answer::Integer(first as i64 + 1), Answer::List(vec![Answer::Nil])]));
    }
    assert!(plait_library::Client::new(&nodes, "plait", "wrong").cache(&[&[b"PING"]]).await.is_err());
    cluster.down();
}

#[test]
fn the_cache_and_session_code_of_a_shop_works() {
    if !crate::tools::python("redis") {
        return;
    }
    let cluster = Cluster::up("cache-shop");
    writable(&cluster);
    let text = format!("BASE = {}\n{}", cluster.base, include_str!("clients/shop_cache.py"));
    crate::tools::script(&cluster, "redis-py", &text);
    cluster.down();
}
