//! A client that moves to the next primary keeps its state.

use super::Pair;
use crate::{End, Pipeline, Then};

const MOVER: u64 = 1;
const OTHER: u64 = 2;

fn send(pair: &mut Pair, client: u64, lines: &[u8]) -> String {
    let sent = pair.send(client, Pipeline::of_lines(lines).expect("commands"));
    let own = sent.iter().filter(|sent| sent.client == client);
    own.map(|sent| match sent.then {
        Then::Close(_) => format!("{}(closed)", String::from_utf8_lossy(&sent.bytes)),
        _ => String::from_utf8_lossy(&sent.bytes).into_owned(),
    })
    .collect::<String>()
    .replace("\r\n", " ")
}

/// Hands over, and returns what the client takes along. `late` arrives when the client has already left.
fn leave(pair: &mut Pair, late: &str) -> Vec<u8> {
    let now = pair.now().mono;
    assert!(pair.server.may_move_clients(&pair.primary));
    pair.server.move_clients(&mut pair.primary, now);
    pair.server.receive(now, MOVER, Pipeline::of_lines(late.as_bytes()).expect("commands"));
    pair.server.drained(MOVER);
    let last = pair.release().pop().expect("the client is told");
    assert_eq!(last.then, Then::Close(End::Moved));
    pair.change_roles();
    pair.open(MOVER);
    pair.open(OTHER);
    last.bytes
}

/// The answers that the client gets after the move. Another client sends `meanwhile` to the new primary first.
fn moved(before: &str, meanwhile: &str, after: &str) -> String {
    let mut pair = Pair::new();
    pair.open(MOVER);
    send(&mut pair, MOVER, before.as_bytes());
    let luggage = leave(&mut pair, after);
    send(&mut pair, OTHER, meanwhile.as_bytes());
    pair.open(MOVER);
    send(&mut pair, MOVER, &luggage)
}

#[test]
fn each_kind_of_state_survives() {
    let user = "ACL SETUSER ann on >secret ~* &* +@all\nAUTH ann secret";
    for (before, meanwhile, after, expected) in [
        ("SELECT 3\nSET k v\nCLIENT SETNAME me", "", "GET k\nCLIENT GETNAME", "$1 v $2 me "),
        ("HELLO 3", "", "GET nothing", "_ "),
        (user, "", "ACL WHOAMI", "$3 ann "),
        ("MULTI\nINCR n", "", "INCR n\nEXEC", "+QUEUED *2 :1 :2 "),
        ("WATCH n\nMULTI\nINCR n", "", "EXEC", "*-1 "),
        ("MULTI\nNONSENSE", "", "EXEC", "-EXECABORT Transaction discarded because of previous errors. "),
        ("CLIENT REPLY OFF", "", "INCR n\nCLIENT REPLY ON\nGET n", "+OK $1 1 "),
        ("CLIENT REPLY SKIP", "", "INCR n\nINCR n", ":2 "),
        ("BLPOP list 0\nPING", "RPUSH list x", "", "*2 $4 list $1 x +PONG "),
        ("XREAD BLOCK 0 STREAMS s $", "XADD s 1-1 a b", "", "*1 *2 $1 s *1 *2 $3 1-1 *2 $1 a $1 b "),
        ("PUBLISH c old\nSUBSCRIBE c", "PUBLISH c new\nPUBLISH d no", "", "*3 $7 message $1 c $3 new "),
        ("HELLO 3\nCLIENT TRACKING ON\nGET k", "", "", ">2 $10 invalidate _ "),
    ] {
        assert_eq!(moved(before, meanwhile, after), expected, "{before}");
    }
}

#[test]
fn a_client_that_cannot_go_on_is_told_and_runs_nothing() {
    let user = "ACL SETUSER ann on >secret ~* &* +@all\nAUTH ann secret";
    let answer = moved(user, "ACL SETUSER ann resetpass >other", "INCR n");
    assert!(answer.starts_with("-WRONGPASS") && answer.ends_with(". (closed)"), "{answer}");
    let answer = moved("PING", "CONFIG SET requirepass secret", "INCR n");
    assert!(answer.starts_with("-NOAUTH") && answer.ends_with("time (closed)"), "{answer}");
    let flood = format!("EVAL \"redis.call('PUBLISH', 'c', string.rep('x', {}))\" 0", 9 << 20);
    assert!(moved("SUBSCRIBE c", &flood, "").starts_with("-ERR messages were lost"));
}

#[test]
fn a_blocked_command_keeps_its_deadline_over_two_moves() {
    let mut pair = Pair::new();
    pair.open(MOVER);
    send(&mut pair, MOVER, b"BLPOP list 10");
    for _ in 0..2 {
        pair.now_ms += 4000;
        let luggage = leave(&mut pair, "");
        assert_eq!(send(&mut pair, MOVER, &luggage), "");
    }
    pair.now_ms += 2000;
    assert_eq!(pair.go_on().pop().map(|sent| sent.bytes), Some(b"*-1\r\n".to_vec()));
}

#[test]
fn the_command_of_a_move_gives_a_stranger_nothing() {
    let mut pair = Pair::new();
    pair.open(OTHER);
    send(&mut pair, OTHER, b"CONFIG SET requirepass secret");
    for lines in ["plait.resume 1 0 0 0 0\nSET k v", "plait.resume 0 0 0 0 31\nSET k v", "plait.resume x"] {
        pair.open(MOVER);
        // The flags 31 switch the stranger's own answers off.
        let answer = send(&mut pair, MOVER, lines.as_bytes());
        assert!(answer.starts_with('-') || answer.is_empty() && lines.contains("31"), "{lines}: {answer}");
    }
    assert_eq!(send(&mut pair, OTHER, b"EXISTS k"), ":0 ");
}
