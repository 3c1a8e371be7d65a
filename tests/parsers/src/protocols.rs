//! The codecs for clients. They must give the same result however the network cuts the bytes.

use plait_wire::mysql::{Command, Connection, Event, Hello, Okay};
use plait_wire::resp::{Commands, Limits, Parser};

const LIMITS: Limits = Limits { argument_bytes_max: 300, arguments_max: 20, batch_bytes: 40 };
const PACKET_BYTES_MAX: usize = 1000;

/// The commands in `bytes`, if they arrive in pieces of this size, and whether an error follows them.
fn commands(bytes: &[u8], piece: usize) -> (Vec<Vec<Vec<u8>>>, bool) {
    let (mut parser, mut buffer, mut all) = (Parser::default(), Vec::new(), Vec::new());
    for piece in bytes.chunks(piece) {
        buffer.extend_from_slice(piece);
        loop {
            let mut found = Commands::default();
            let Ok(taken) = parser.parse(&mut buffer, LIMITS, &mut found) else { return (all, true) };
            let mut arguments =
                found.arguments.iter().map(|&(start, end)| buffer[start as usize..end as usize].to_vec());
            let starts = [0].into_iter().chain(found.ends.iter().copied());
            all.extend(
                starts
                    .zip(&found.ends)
                    .map(|(start, end)| arguments.by_ref().take((end - start) as usize).collect()),
            );
            buffer.drain(..taken);
            assert!(
                parser.wanted() <= buffer.len() + LIMITS.argument_bytes_max + 2,
                "a length is not believed"
            );
            if taken == 0 {
                break;
            }
        }
    }
    (all, false)
}

pub fn resp(bytes: &[u8]) {
    let whole = commands(bytes, usize::MAX);
    assert_eq!(commands(bytes, 1), whole);
    assert_eq!(commands(bytes, 7), whole);
}

pub fn pipelines() -> Vec<Vec<u8>> {
    vec![
        b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$0\r\n\r\n*0\r\n*2\r\n$3\r\nGET\r\n$10\r\n\r\n\xff3456789\r\n"
            .to_vec(),
        b"PING\r\n\r\nSET \"a\\x41\\n\" 'b\\'c'\n*-1\r\n*1\r\n$4\r\nQUIT\r\n".to_vec(),
    ]
}

/// The requests in `bytes`, if they arrive in pieces of this size, and the server's bytes.
fn conversation(bytes: &[u8], piece: usize) -> (Vec<String>, Vec<u8>) {
    let (mut out, mut requests) = (Vec::new(), Vec::new());
    let hello = Hello { version: "8", connection: 1, salt: [b's'; 20], packet_bytes_max: PACKET_BYTES_MAX };
    let mut connection = Connection::open(hello, &mut out);
    for piece in bytes.chunks(piece) {
        connection.feed(piece);
        while let Some(event) = connection.next(&mut out) {
            match &event {
                Ok(Event::Command(Command::Prepare(text))) => {
                    connection.prepared(1, text.len() as u16 % 8, &[], &mut out)
                }
                Ok(Event::Command(Command::Quit | Command::CloseStatement(_))) | Err(_) => {}
                Ok(_) => connection.ok(&Okay::default(), false, &mut out),
            }
            requests.push(format!("{event:?}"));
        }
    }
    (requests, out)
}

pub fn mysql(bytes: &[u8]) {
    let whole = conversation(bytes, usize::MAX);
    assert_eq!(conversation(bytes, 1), whole);
    assert_eq!(conversation(bytes, 7), whole);
}

pub fn conversations() -> Vec<Vec<u8>> {
    let packet = |sequence: u8, body: &[u8]| [&[body.len() as u8, 0, 0, sequence], body].concat();
    // Protocol 4.1 with a database and a plugin, a packet limit, a character set, and the user `ann`.
    let login = [
        &b"\x09\x82\x08\0\0\0\0\x01\x2d"[..],
        &[0; 23],
        b"ann\0\x14",
        &[7; 20],
        b"shop\0mysql_native_password\0",
    ];
    let commands: [&[u8]; 8] = [
        b"\x03SELECT '\xff'",
        b"\x16???",
        b"\x18\x01\0\0\0\x02\0long",
        b"\x17\x01\0\0\0\0\x01\0\0\0\0\x01\x03\0\x0c\0\xfe\0\x07\0\0\0\x04\xea\x07\x01\x02",
        b"\x0e",
        b"\x04t\0%",
        b"\x19\x01\0\0\0",
        b"\x01",
    ];
    let bytes = [packet(1, &login.concat())].into_iter().chain(commands.map(|body| packet(0, body)));
    vec![bytes.flatten().collect()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_are_understood() {
        assert!(pipelines().iter().all(|bytes| matches!(commands(bytes, 5), (all, false) if all.len() >= 2)));
        let (requests, _) = conversation(&conversations()[0], 5);
        assert!(
            requests
                .iter()
                .any(|request| request.contains(r#"[Int(7), DateTime("2026-01-02 00:00:00"), Text("long")]"#)),
            "{requests:?}"
        );
    }
}
