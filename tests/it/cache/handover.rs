//! A planned handover closes no connection at the front door, or at a node that stays.

use super::{ANSWER_MAX, PASSWORD, at, front, select};
use plait_library::resp::Answer;
use plait_tests::cluster::Cluster;
use plait_tests::wait;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Commands in a pipeline. It is longer than the node reads at a time.
const PIPELINE: u64 = 2000;

struct Stream(TcpStream);

impl Stream {
    fn open(port: u16) -> Stream {
        let mut stream = Stream(TcpStream::connect(at(port)).expect("the port is open"));
        stream.0.set_read_timeout(Some(6 * ANSWER_MAX)).expect("a time-out");
        stream.ask(&format!("AUTH {PASSWORD}\r\nSELECT 4\r\n"), "+OK\r\n+OK\r\n");
        stream
    }

    fn ask(&mut self, commands: &str, expected: &str) {
        self.0.write_all(commands.as_bytes()).expect("the connection stays open");
        let mut answers = vec![0; expected.len()];
        self.0.read_exact(&mut answers).expect("the connection stays open");
        assert_eq!(String::from_utf8_lossy(&answers), expected);
    }
}

struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

/// Each client counts in pipelines, which may end inside a command, and publishes each round to its own subscriber.
fn count_while(ports: &[u16], name: &str, meanwhile: impl FnOnce(&dyn Fn())) {
    let (stop, rounds): (_, Vec<AtomicU64>) =
        (AtomicBool::new(false), ports.iter().map(|_| 0.into()).collect());
    std::thread::scope(|scope| {
        let _stop = Stop(&stop);
        let clients = ports.iter().zip(&rounds).map(|(port, rounds)| {
            let (key, stop) = (format!("{name}{port}"), &stop);
            scope.spawn(move || {
                let (mut client, mut subscriber) = (Stream::open(*port), Stream::open(*port));
                let channel = format!("${}\r\n{key}\r\n", key.len());
                subscriber.ask(
                    &format!("SUBSCRIBE {key}\r\n"),
                    &format!("*3\r\n$9\r\nsubscribe\r\n{channel}:1\r\n"),
                );
                while !stop.load(Relaxed) {
                    let first = rounds.load(Relaxed) * PIPELINE + 1;
                    let counts: String = (first..first + PIPELINE).map(|n| format!(":{n}\r\n")).collect();
                    let commands = format!("INCR {key}\r\n").repeat(PIPELINE as usize);
                    client.ask(&format!("{commands}CLIENT REPLY SKIP\r\n*3\r\n$7\r\nPUB"), &counts);
                    let text = format!("$9\r\n{first:09}\r\n");
                    client.ask(&format!("LISH\r\n{channel}{text}PING\r\n"), "+PONG\r\n");
                    subscriber.ask("", &format!("*3\r\n$7\r\nmessage\r\n{channel}{text}"));
                    rounds.fetch_add(1, Relaxed);
                }
            })
        });
        let clients: Vec<_> = clients.collect();
        meanwhile(&|| {
            let before: Vec<u64> = rounds.iter().map(|rounds| rounds.load(Relaxed)).collect();
            wait::until("each client has counted", Duration::from_secs(120), || {
                assert!(!clients.iter().any(|client| client.is_finished()), "a client has failed");
                let have = rounds.iter().zip(&before).all(|(now, before)| now.load(Relaxed) > before + 1);
                have.then_some(()).ok_or_else(|| format!("{rounds:?}"))
            });
        });
    });
}

/// The clients of the primary's own port stay with that node, which is then a replica.
fn the_own_port_goes_on_as_a_replica(cluster: &Cluster) {
    let port = super::copy(cluster, cluster.leader());
    let (mut client, mut subscriber) = (Stream::open(port), Stream::open(port));
    client.ask("SET own 1\r\n", "+OK\r\n");
    subscriber.ask("SUBSCRIBE own\r\n", "*3\r\n$9\r\nsubscribe\r\n$3\r\nown\r\n:1\r\n");

    cluster.plait(&["failover", "cache"]).ok();
    Stream::open(front(cluster)).ask("CLIENT REPLY SKIP\r\nPUBLISH own a\r\nINCR own\r\n", ":2\r\n");
    client.ask("GET own\r\nINCR own\r\n", "$1\r\n2\r\n-READONLY");
    subscriber.ask("", "*3\r\n$7\r\nmessage\r\n$3\r\nown\r\n$1\r\na\r\n");
}

pub fn no_connection_is_closed(cluster: &Cluster) {
    the_own_port_goes_on_as_a_replica(cluster);

    let own = |node: u8| cluster.base + 20 + u16::from(node);
    let mut blocked = Stream::open(front(cluster));
    blocked.ask("BLPOP late 0\r\n", "");
    count_while(&[front(cluster), own(1), own(2), own(3)], "stay", |all_count| {
        for _ in 0..4 {
            all_count();
            cluster.plait(&["failover", "cache"]).ok();
        }
        all_count();
    });
    let leader = cluster.leader();
    count_while(&[front(cluster), own(leader % 3 + 1), own((leader + 1) % 3 + 1)], "leave", |all_count| {
        all_count();
        cluster.plait(&["stop", &format!("n{leader}")]).ok();
        all_count();
    });
    cluster.plait(&["start", &format!("n{leader}")]).ok();
    let pushed = select(own(leader), "4").expect("it serves").ask(&["RPUSH", "late", "x"]);
    assert_eq!(pushed.ok(), Some(Answer::Integer(1)));
    blocked.ask("", "*2\r\n$4\r\nlate\r\n$1\r\nx\r\n");
}
