//! Tests of a client that reads from a replica.

use super::Pair;
use crate::{Door, Facts, Peer, Pipeline, Role, Server};
use std::time::Duration;

const READER: u64 = 1;

fn words(command: &str) -> Pipeline {
    Pipeline::of(&command.split(' ').map(str::as_bytes).collect::<Vec<_>>())
}

/// The server of the replica, with one client.
fn reader(pair: &Pair) -> Server {
    let mut server = Server::new(2);
    let primary = Peer { address: "10.0.0.1".to_owned(), port: 6379, position: 7, silent: Duration::ZERO };
    server.facts = Facts { position: 7, primary: Some(primary), ..Facts::default() };
    server.open(pair.now().mono, READER, Door::Replica, "127.0.0.1:1".to_owned(), "127.0.0.1:2".to_owned());
    server
}

fn ask(pair: &mut Pair, server: &mut Server, command: &str) -> String {
    let now = pair.now();
    server.receive(now.mono, READER, words(command));
    server.take_arrived().into_iter().for_each(|id| server.may_read(id));
    go_on(pair, server)
}

/// Runs the server without sending a new command, and returns the output for the client.
fn go_on(pair: &mut Pair, server: &mut Server) -> String {
    let now = pair.now();
    server.catch_up(&mut pair.replica);
    server.run(&mut pair.replica, now, Role::Replica, &mut 100);
    let sent = server.release(&mut pair.replica);
    String::from_utf8(sent.into_iter().flat_map(|sent| sent.bytes).collect()).expect("it is text")
}

#[test]
fn it_sees_the_configuration_and_evicts_nothing() {
    let mut pair = Pair::new();
    let mut server = reader(&pair);
    pair.open(1);
    for command in ["SET a 1", "SET b 1", "CONFIG SET maxmemory 50 slowlog-max-len 7"] {
        pair.send(1, words(command));
    }
    assert_eq!(
        ask(&mut pair, &mut server, "CONFIG GET slowlog-max-len"),
        "*2\r\n$15\r\nslowlog-max-len\r\n$1\r\n7\r\n"
    );
    assert_eq!(ask(&mut pair, &mut server, "DBSIZE"), ":2\r\n");
    for refused in ["CONFIG SET slowlog-max-len 8", "SET a 2"] {
        assert!(ask(&mut pair, &mut server, refused).starts_with("-READONLY "));
    }
}

#[test]
fn it_waits_for_what_the_log_brings() {
    let mut pair = Pair::new();
    let mut server = reader(&pair);
    pair.open(1);
    pair.send(1, words("XADD s 1 a 1"));
    assert_eq!(ask(&mut pair, &mut server, "XREAD BLOCK 0 STREAMS s $"), "");
    pair.send(1, words("XADD s 2 a 2"));
    let entry = "*2\r\n$3\r\n2-0\r\n*2\r\n$1\r\na\r\n$1\r\n2\r\n";
    assert_eq!(go_on(&mut pair, &mut server), format!("*1\r\n*2\r\n$1\r\ns\r\n*1\r\n{entry}"));
    // A blocked read times out even if the log does not change.
    assert_eq!(ask(&mut pair, &mut server, "XREAD BLOCK 100 STREAMS s $"), "");
    pair.now_ms += 99;
    assert_eq!(go_on(&mut pair, &mut server), "");
    pair.now_ms += 1;
    assert_eq!(go_on(&mut pair, &mut server), "*-1\r\n");
}

#[test]
fn it_learns_who_the_primary_is() {
    let mut pair = Pair::new();
    let mut server = reader(&pair);
    let role = "*5\r\n$5\r\nslave\r\n$8\r\n10.0.0.1\r\n:6379\r\n$9\r\nconnected\r\n:7\r\n";
    assert_eq!(ask(&mut pair, &mut server, "ROLE"), role);
    let info = ask(&mut pair, &mut server, "INFO replication");
    for line in ["role:slave", "master_host:10.0.0.1", "master_port:6379", "master_link_status:up"] {
        assert!(info.contains(&format!("{line}\r\n")), "{info}");
    }
}

#[test]
fn it_knows_the_users_and_can_change_none() {
    let mut pair = Pair::new();
    let mut server = reader(&pair);
    pair.open(1);
    pair.send(1, words("SET a 1"));
    pair.send(1, words("ACL SETUSER ann on >secret +get +acl ~a"));
    assert!(ask(&mut pair, &mut server, "ACL SETUSER ann off").starts_with("-READONLY "));
    assert!(ask(&mut pair, &mut server, "ACL DELUSER ann").starts_with("-READONLY "));
    assert!(ask(&mut pair, &mut server, "AUTH ann wrong").starts_with("-WRONGPASS "));
    assert_eq!(ask(&mut pair, &mut server, "AUTH ann secret"), "+OK\r\n");
    assert_eq!(ask(&mut pair, &mut server, "GET a"), "$1\r\n1\r\n");
    assert!(ask(&mut pair, &mut server, "GET b").starts_with("-NOPERM "));
    // Revoked rights are revoked on the replica too, and the clients of a removed user are disconnected.
    pair.send(1, words("ACL SETUSER ann -get"));
    assert!(ask(&mut pair, &mut server, "GET a").starts_with("-NOPERM "));
    pair.send(1, words("ACL DELUSER ann"));
    assert_eq!(go_on(&mut pair, &mut server), "");
    assert_eq!(server.clients(), 0);
}

#[test]
fn it_tells_which_keys_the_log_has_changed() {
    let mut pair = Pair::new();
    let mut server = reader(&pair);
    pair.open(1);
    pair.send(1, words("SET a 1"));
    assert!(ask(&mut pair, &mut server, "HELLO 3").contains("$7\r\nreplica\r\n"));
    assert_eq!(ask(&mut pair, &mut server, "CLIENT TRACKING ON"), "+OK\r\n");
    assert_eq!(ask(&mut pair, &mut server, "GET a"), "$1\r\n1\r\n");
    pair.send(1, words("SET b 2"));
    assert_eq!(go_on(&mut pair, &mut server), "");
    pair.send(1, words("SET a 2"));
    assert_eq!(go_on(&mut pair, &mut server), ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n");
}

#[test]
fn its_own_messages_stay_on_this_node() {
    let mut pair = Pair::new();
    let mut server = reader(&pair);
    assert!(ask(&mut pair, &mut server, "HELLO 3").starts_with("%7"));
    ask(&mut pair, &mut server, "SUBSCRIBE news");
    let message = ">3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\n1\r\n";
    assert_eq!(ask(&mut pair, &mut server, "PUBLISH news 1"), format!(":1\r\n{message}"));
}
