//! One client's long command, a short freeze or an election disconnects and refuses nobody else.

use super::{ask, at, connect, copy, front, select, writable};
use crate::faults::is_frozen;
use plait_library::resp::{Answer, Connection};
use plait_tests::cluster::{Cluster, run};
use plait_tests::raw::{self, Raw, Told};
use plait_tests::wait;
use std::io::Read;
use std::net::TcpStream;
use std::time::{Duration, Instant};

const ANSWER_MAX: Duration = Duration::from_secs(120);
/// Timing scale of these clusters. An election begins after 1.5 to 2.4 s without a leader.
const SCALE: &str = "6";
const ELECTION_MAX: Duration = Duration::from_millis(2400);
const ELEMENTS: usize = 50_000;

fn up(name: &str, settings: &[(&str, &str)]) -> Cluster {
    let mut cluster = Cluster::new(name);
    cluster.set("timing_scale", SCALE);
    settings.iter().for_each(|(key, value)| cluster.set(key, value));
    cluster.start();
    writable(&cluster);
    cluster
}

/// A client of the cache that waits long for its answers.
fn patient(port: u16) -> Connection {
    let mut connection = Connection::open(at(port), ANSWER_MAX).expect("the port is open");
    assert_eq!(connection.ask(&["AUTH", super::PASSWORD]).ok(), Some(ok()), "port {port}");
    connection
}

fn ok() -> Answer {
    Answer::Text("OK".into())
}

/// Logs in to SQL, at the first try.
fn sql(port: u16) -> Raw {
    let (mut session, salt) = Raw::greeted(port);
    session.send(1, &raw::response(&salt)).expect("it listens");
    assert_eq!(session.told(), Told::Ok, "a login");
    session
}

fn sql_front(cluster: &Cluster) -> u16 {
    cluster.base + 6
}

fn length(answer: std::io::Result<Answer>) -> usize {
    match answer {
        Ok(Answer::List(list)) => list.len(),
        Ok(Answer::Bytes(bytes)) => bytes.len(),
        Ok(Answer::Integer(n)) => n as usize,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_long_command_delays_only_the_cache() {
    let cluster = up("cache-long", &[]);
    let leader = cluster.leader();
    let ports = [front(&cluster), cluster.base + 21 + u16::from(leader % 3), copy(&cluster, leader % 3 + 1)];
    let (mut first, mut others) = (patient(front(&cluster)), ports.map(patient));
    let mut sessions = [sql(sql_front(&cluster)), sql(cluster.sql_port(leader))];
    sessions[0].ok("CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT)");

    // One call of a library cannot pause. Make it longer until SQL has been written for longer than an election takes.
    // If SQL waited for the script, that would never happen, and at last the script would get no answer.
    let mut script = patient(front(&cluster));
    for bytes in (0..).map(|n| (4000_u64 << n).to_string()) {
        let find = ["EVAL", "return string.find(string.rep('a', ARGV[1]), '.-b')", "0", &bytes];
        let (began, mut last_write) = (Instant::now(), Duration::ZERO);
        std::thread::scope(|scope| {
            let running = scope.spawn(|| script.ask(&find).expect("the script ends"));
            let waiting = scope.spawn(|| others.each_mut().map(|other| other.ask(&["GET", "x"]).ok()));
            loop {
                sessions.iter_mut().for_each(|session| session.ok("INSERT INTO t VALUES ()"));
                if running.is_finished() {
                    break;
                }
                last_write = began.elapsed();
            }
            assert_eq!(waiting.join().expect("no panic"), [0; 3].map(|_| Some(Answer::Bytes(b"x".into()))));
        });
        assert_eq!(cluster.leader(), leader);
        if last_write > ELECTION_MAX {
            break;
        }
    }

    let fill =
        "for n = 1, ARGV[1] do redis.call('SET', 'id:' .. n, n) redis.call('SADD', 'ids', 'id:' .. n) end";
    assert_eq!(first.ask(&["EVAL", fill, "0", &ELEMENTS.to_string()]).ok(), Some(Answer::Nil));
    for command in [&["KEYS", "id:*"][..], &["SUNION", "ids"], &["SORT", "ids", "ALPHA"]] {
        assert_eq!(length(first.ask(command)), ELEMENTS, "{command:?}");
    }
    let unlink = "for _, id in ipairs(redis.call('SUNION', 'ids')) do redis.call('UNLINK', id) end";
    assert_eq!(first.ask(&["EVAL", unlink, "0"]).ok(), Some(Answer::Nil));
    // This is more than the primary keeps uncommitted.
    let value = "v".repeat(24 << 20);
    assert_eq!(first.ask(&["SET", "large", &value]).ok(), Some(ok()));
    for other in &mut others {
        assert_eq!(length(other.ask(&["GET", "large"])), value.len());
        assert_eq!(length(other.ask(&["DBSIZE"])), 3, "x, ids and large");
    }
    sessions.iter_mut().for_each(|session| session.ok("INSERT INTO t VALUES ()"));
    let events = cluster.plait(&["events", "-n", "10000", "--json"]).ok().out;
    assert_eq!(events.matches("\"cache_primary\"").count(), 1, "the cache has had one primary: {events}");

    let config = cluster.plait(&["config", "show", "--json"]).ok().json();
    assert_eq!(config["config"]["cache.memory_bytes_max"], "1GiB");
    let cache =
        |words: &str| run(cluster.command(&[]).arg("cache").args(words.split(' ')), ANSWER_MAX).ok().out;
    assert_eq!(["-n 1 SET x one", "-n 1 GET x", "n2 GET x"].map(cache), ["OK\n", "\"one\"\n", "\"x\"\n"]);
    sentinel_answers_as_redis_does(cluster.base + 71);
    cluster.down();
}

fn sentinel_answers_as_redis_does(port: u16) {
    let mut sentinel = Connection::open(at(port), ANSWER_MAX).expect("the port is open");
    let mut words = |command: &[&str]| {
        let answer = plait_library::resp::json(&sentinel.ask(command).expect("it answers"));
        answer.as_array().cloned().unwrap_or_else(|| panic!("{command:?}: {answer}"))
    };
    let replica = &words(&["SENTINEL", "replicas", "mymaster"])[0];
    assert_eq!([0, 2, 4, 6, 8].map(|at| &replica[at]), ["name", "ip", "port", "runid", "flags"]);
    let hello = words(&["HELLO", "2"]);
    assert_eq!([2, 3, 6].map(|at| &hello[at]), ["version", "7.0.15", "id"]);
    words(&["SUBSCRIBE", "+switch-master"]);
    assert_eq!(words(&["PING"]), ["pong", ""]);
    assert_eq!(
        serde_json::json!(words(&["UNSUBSCRIBE"])),
        serde_json::json!(["unsubscribe", "+switch-master", 0])
    );
    assert_eq!(sentinel.ask(&["PING"]).ok(), Some(Answer::Text("PONG".into())));
}

#[test]
fn the_doors_hold_connections_through_a_freeze_and_an_election() {
    let cluster = up("cache-doors", &[("cache.memory_bytes_max", "4MiB")]);
    the_bound_spares_quorum_databases(&cluster);
    let (mut cache, mut session) = (patient(front(&cluster)), sql(sql_front(&cluster)));
    session.ok("CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT)");
    // The doors find each node paused, but for less time than an election needs to begin.
    for node in ["n1", "n2", "n3"] {
        let leader = cluster.leader();
        cluster.plait(&["pause", node]).ok();
        cluster.plait(&["resume", node]).ok();
        session.ok("INSERT INTO t VALUES ()");
        if cache.ask(&["SET", "x", "x"]).ok() != Some(ok()) {
            assert_ne!(cluster.leader(), leader, "a connection was closed although the primary stayed");
            cache = patient(front(&cluster));
        }
    }

    for signal in [libc::SIGKILL, libc::SIGSTOP] {
        cluster.whole();
        let leader = cluster.leader();
        let process = cluster.process(leader).expect("it runs");
        process.signal(signal);
        // On a busy machine the leader can still take a connection, which its proxy must then close.
        wait::until("the signal has taken effect", ANSWER_MAX, || {
            if !process.alive() || is_frozen(&process) { Ok(()) } else { Err("the leader runs".to_owned()) }
        });
        std::thread::scope(|scope| {
            for port in [front(&cluster), cluster.base + 21 + u16::from(leader % 3)] {
                scope.spawn(move || {
                    assert_eq!(patient(port).ask(&["SET", "x", "x"]).ok(), Some(ok()), "port {port}")
                });
            }
            sql(sql_front(&cluster));
        });
        process.signal(libc::SIGCONT);
    }

    cluster.whole();
    cluster.plait(&["kill", "n1"]).ok();
    cluster.plait(&["kill", "n2"]).ok();
    wait::until("n3 knows that it has no majority", ANSWER_MAX, || {
        let status = cluster.plait(&["status", "--json"]).out;
        let events = cluster.plait(&["events", "-n", "1000"]).ok().out;
        let last = |door: &str| {
            events.lines().rfind(|line| line.contains(door)).unwrap_or_default().contains("nowhere")
        };
        if last("SQL proxy") && last("cache proxy") { Ok(()) } else { Err(status) }
    });
    let doors = [(sql_front(&cluster), "no node of this cluster is ready"), (front(&cluster), "-MASTERDOWN")];
    for (mut stream, refusal) in
        doors.map(|(port, refusal)| (TcpStream::connect(at(port)).expect("it listens"), refusal))
    {
        let mut heard = Vec::new();
        stream
            .set_read_timeout(Some(ANSWER_MAX))
            .and_then(|()| stream.read_to_end(&mut heard))
            .expect("it refuses");
        assert!(String::from_utf8_lossy(&heard).contains(refusal), "{}", heard.escape_ascii());
    }
    cluster.down();
}

fn the_bound_spares_quorum_databases(cluster: &Cluster) {
    let value = "v".repeat(100_000);
    let confirmed = |client: &mut Connection| {
        let answers = (0..50).map(|n| client.ask(&["SET", &n.to_string(), &value]).expect("it answers"));
        answers.take_while(|answer| !matches!(answer, Answer::Error(why) if why.starts_with("OOM"))).count()
    };
    let mut pages = select(front(cluster), "1").expect("it serves");
    assert!((25..35).contains(&confirmed(&mut pages)), "nothing is evicted until somebody asks");
    super::make_async(cluster);
    assert_eq!(confirmed(&mut pages), 50);
    assert!(length(pages.ask(&["DBSIZE"])) < 35);
    let mut sessions = connect(front(cluster)).expect("it serves");
    let kept = confirmed(&mut sessions);
    assert!((25..35).contains(&kept), "{kept}");
    assert_eq!(length(sessions.ask(&["DBSIZE"])), kept + 1);
    assert_eq!(ask(front(cluster), &["FLUSHALL"]).ok(), Some(ok()));
}
