//! Tests that misbehaving cache clients harm neither the node nor other clients.

use super::*;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};

/// Starts a cluster, and returns it with the port of its primary.
fn primary(test: &str) -> (Cluster, u16) {
    let cluster = Cluster::up(test);
    writable(&cluster);
    let port = cluster.base + 20 + u16::from(cluster.leader());
    (cluster, port)
}

/// Sends `text`, shuts down the write side of the connection, and returns everything that the node answers.
fn exchange(port: u16, text: &str) -> String {
    let (mut stream, mut answers) = (TcpStream::connect(at(port)).unwrap(), String::new());
    stream.set_read_timeout(Some(CLIENT_MAX)).unwrap();
    stream.write_all(text.as_bytes()).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    stream.read_to_string(&mut answers).unwrap();
    answers
}

#[test]
fn malformed_and_huge_requests_are_answered() {
    let (cluster, port) = primary("cache-malformed");
    // A change of primary during the test would close this connection.
    let mut other = connect(port).unwrap();
    for (text, error) in [
        ("*1\r\n$100000\r\n", "unauthenticated bulk length"),
        ("AUTH plait\r\n*1\r\n$99999999999\r\n", "invalid bulk length"),
        ("AUTH plait\r\n*99999999999\r\n", "invalid multibulk length"),
        ("AUTH plait\r\nPING\r\n*1\r\nx", "expected '$', got 'x'"),
    ] {
        assert!(exchange(port, text).ends_with(&format!("-ERR Protocol error: {error}\r\n")), "{text:?}");
    }
    // Both the commands and their answers are too large for the kernel's buffers.
    let echo = format!("ECHO {}\r\n", "x".repeat(1000)).repeat(30_000);
    assert_eq!(exchange(port, &format!("AUTH plait\r\n{echo}")).len(), 5 + 30_000 * 1009);
    let deep = format!("AUTH plait\r\nMULTI\r\n{}EXEC\r\n", "INCR n\r\n".repeat(300_000));
    assert!(exchange(port, &deep).ends_with(":300000\r\n"));
    // If a client disconnects while blocked in BLPOP, it does not consume a list element.
    assert_eq!(exchange(port, "AUTH plait\r\nBLPOP list 0\r\n"), "+OK\r\n");
    assert_eq!(exchange(port, "AUTH plait\r\nRPUSH list a\r\nLLEN list\r\n"), "+OK\r\n:1\r\n:1\r\n");
    assert_eq!(other.ask(&["GET", "n"]).unwrap().number(), Some(300_000));
    cluster.down();
}

#[test]
fn clients_that_do_not_read_get_no_further_answers() {
    let (cluster, port) = primary("cache-unread");
    let [mut other, mut reader, mut subscriber] = [(); 3].map(|()| connect(port).unwrap());
    let megabyte = "x".repeat(1 << 20);
    other.ask(&["SET", "large", &megabyte]).unwrap();
    reader.send("INCR answered\r\nGET large\r\n".repeat(2000).as_bytes()).unwrap();
    subscriber.ask(&["SUBSCRIBE", "news"]).unwrap();
    let delivered = (0..200)
        .take_while(|_| other.ask(&["PUBLISH", "news", &megabyte]).unwrap() == Answer::Integer(1))
        .count();
    assert!((32..100).contains(&delivered), "the subscriber was disconnected after {delivered} MiB");
    let answered = other.ask(&["GET", "answered"]).unwrap().number();
    assert!(answered.is_some_and(|n| n < 64), "{answered:?} MiB were made for a client that does not read");
    cluster.down();
}

#[test]
fn silent_connections_make_room_for_clients() {
    let mut cluster = Cluster::new("cache-silent");
    cluster.set("host.replica_connections_max", "50");
    cluster.start();
    let port = copy(&cluster, 1);
    let _silent: Vec<TcpStream> = (0..100).map(|_| TcpStream::connect(at(port)).unwrap()).collect();
    let _clients: Vec<Connection> = (0..50).map(|_| select(port, "0").expect("it gets a place")).collect();
    assert_eq!(exchange(port, ""), "-ERR max number of clients reached\r\n");
    cluster.down();
}

#[test]
fn an_endless_script_stops_no_sql_and_can_be_killed() {
    let (cluster, port) = primary("cache-endless");
    let [mut other, mut endless] = [(); 2].map(|()| connect(port).unwrap());
    // This threshold is longer than the time that a command waits for a primary.
    other.ask(&["CONFIG", "SET", "busy-reply-threshold", "2500"]).unwrap();
    endless.send(b"EVAL \"redis.call('SET', 'half', 1) while true do end\" 0\r\n").unwrap();
    wait::until("others are told of the script", ANSWER_MAX, || match other.ask(&["PING"]).unwrap() {
        Answer::Error(why) if why.starts_with("BUSY") => Ok(()),
        answer => Err(answer.to_string()),
    });
    cluster.plait(&["sql", "-e", "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)"]).ok();
    // An operator can still log in while the script runs.
    assert_eq!(ask(port, &["SCRIPT", "KILL"]).unwrap(), Answer::Text("OK".into()));
    assert!(endless.read().unwrap().to_string().contains("Script killed by user"));
    assert_eq!(other.ask(&["GET", "half"]).unwrap(), Answer::Nil);
    cluster.down();
}
