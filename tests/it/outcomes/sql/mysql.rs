//! A MySQL client that keeps all results of a request apart. A driver would hide all but the first.

use crate::outcomes::law::Outcome;
use plait_tests::raw::{self, COM_QUERY, COM_STMT_EXECUTE, COM_STMT_PREPARE, Raw, Told};
use std::collections::HashMap;

const CLIENT_LOCAL_FILES: u32 = 0x80;
const CLIENT_MULTI_RESULTS: u32 = 0x2_0000;
const CLIENT_PS_MULTI_RESULTS: u32 = 0x4_0000;
const SERVER_MORE_RESULTS_EXISTS: u8 = 0x08;
const TYPE_LONGLONG: [u8; 2] = [8, 0];

/// With this error, a node says that the commit may have happened.
const OUTCOME_IS_UNKNOWN: u16 = 1180;

/// The first bytes of packets.
const OK: u8 = 0x00;
const LOCAL_INFILE: u8 = 0xfb;
const ERROR: u8 = 0xff;

/// The place of the user's name in [`raw::response`].
const USER_NAME: std::ops::Range<usize> = 32..37;

pub struct Connection {
    raw: Raw,
    /// The ids of the prepared statements, by their text.
    statements: HashMap<String, Vec<u8>>,
}

/// One result, and whether the server has announced a further one.
struct Part {
    outcome: Outcome,
    has_more: bool,
}

impl Connection {
    /// Logs in with the capabilities that drivers have.
    pub fn open(port: u16, user: &str) -> Connection {
        let (mut raw, salt) = Raw::greeted(port);

        let mut response = raw::response(&salt);
        let capabilities = CLIENT_LOCAL_FILES | CLIENT_MULTI_RESULTS | CLIENT_PS_MULTI_RESULTS;
        for (byte, more) in response.iter_mut().zip(capabilities.to_le_bytes()) {
            *byte |= more;
        }
        response.splice(USER_NAME, user.bytes());

        raw.send(1, &response).expect("the node listens");
        assert_eq!(raw.told(), Told::Ok, "the login of {user}");
        Connection { raw, statements: HashMap::new() }
    }

    pub fn id(&mut self) -> String {
        match self.raw.query("SELECT CONNECTION_ID()") {
            Told::Rows(rows) => rows[0][0].clone().expect("a connection has an id"),
            other => panic!("no id: {other:?}"),
        }
    }

    /// Sends a request in the text protocol. `file` is the content for LOAD DATA LOCAL.
    pub fn query(&mut self, text: &str, file: &str) -> Vec<Outcome> {
        self.send(COM_QUERY, text.as_bytes());
        self.results(file)
    }

    /// Prepares a statement and executes it. `None` is the parameter NULL.
    pub fn execute(&mut self, text: &str, parameters: &[Option<i64>]) -> Vec<Outcome> {
        let mut request = match self.prepare(text) {
            Some(Ok(statement_id)) => statement_id,
            Some(Err(refusal)) => return vec![refusal],
            None => return vec![Outcome::Unknown],
        };

        // No cursor, and one iteration.
        request.extend([0, 1, 0, 0, 0]);
        if !parameters.is_empty() {
            request.extend(encode(parameters));
        }

        self.send(COM_STMT_EXECUTE, &request);
        self.results("")
    }

    /// If the server refuses a request before its end, sending fails, but the answer can still be read.
    fn send(&mut self, command: u8, body: &[u8]) {
        let _may_fail = self.raw.send(0, &[&[command], body].concat());
    }

    /// Prepares a statement unless that is done, and returns its id. `None`: the connection has ended.
    pub fn prepare(&mut self, text: &str) -> Option<Result<Vec<u8>, Outcome>> {
        if let Some(id) = self.statements.get(text) {
            return Some(Ok(id.clone()));
        }

        self.send(COM_STMT_PREPARE, text.as_bytes());
        let (_, answer) = self.raw.packet()?;
        if answer[0] == ERROR {
            return Some(Err(refusal(&answer).outcome));
        }

        let columns = &answer[5..7];
        let parameters = &answer[7..9];
        for count in [parameters, columns] {
            if count != [0, 0] {
                self.skip_list()?;
            }
        }

        let id = answer[1..5].to_vec();
        self.statements.insert(text.to_owned(), id.clone());
        Some(Ok(id))
    }

    fn results(&mut self, file: &str) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        loop {
            let part = self.result(file).unwrap_or(Part { outcome: Outcome::Unknown, has_more: false });
            outcomes.push(part.outcome);
            if !part.has_more {
                return outcomes;
            }
        }
    }

    /// Reads one result. Rows count as an acknowledgement once their end has come. `None`: the connection has ended.
    fn result(&mut self, file: &str) -> Option<Part> {
        let (sequence, first) = self.raw.packet()?;
        match first[0] {
            OK => Some(acknowledgement(status_of_ok(&first))),
            ERROR => Some(refusal(&first)),
            LOCAL_INFILE => {
                self.raw.send(sequence + 1, file.as_bytes()).ok()?;
                self.raw.send(sequence + 2, &[]).ok()?;
                self.result(file)
            }
            _ => {
                let _columns = self.skip_list()?;
                let end = self.skip_list()?;
                Some(if end[0] == ERROR { refusal(&end) } else { acknowledgement(end[3]) })
            }
        }
    }

    /// Skips columns or rows, and returns the packet that ends them.
    fn skip_list(&mut self) -> Option<Vec<u8>> {
        loop {
            let (_, packet) = self.raw.packet()?;
            if raw::is_eof(&packet) || packet.first() == Some(&ERROR) {
                return Some(packet);
            }
        }
    }
}

fn acknowledgement(status: u8) -> Part {
    Part { outcome: Outcome::Acknowledged, has_more: status & SERVER_MORE_RESULTS_EXISTS != 0 }
}

fn refusal(packet: &[u8]) -> Part {
    let Told::Error(code, _, message) = raw::error(packet) else { unreachable!("it is an error packet") };
    let outcome = if code == OUTCOME_IS_UNKNOWN {
        Outcome::Unknown
    } else {
        Outcome::Refused(format!("{code} {message}"))
    };
    Part { outcome, has_more: false }
}

/// The low byte of the status. It follows the number of rows and the insert id, which have variable lengths.
fn status_of_ok(packet: &[u8]) -> u8 {
    let length = |first: u8| match first {
        0xfc => 3,
        0xfd => 4,
        0xfe => 9,
        _ => 1,
    };
    let insert_id_at = 1 + length(packet[1]);
    packet[insert_id_at + length(packet[insert_id_at])]
}

/// Encodes parameters as the bitmap of NULLs, the flag that types follow, the types, and the values.
fn encode(parameters: &[Option<i64>]) -> Vec<u8> {
    let mut bytes = vec![0; parameters.len().div_ceil(8)];
    for (at, parameter) in parameters.iter().enumerate() {
        bytes[at / 8] |= u8::from(parameter.is_none()) << (at % 8);
    }

    bytes.push(1);
    bytes.extend(TYPE_LONGLONG.repeat(parameters.len()));
    bytes.extend(parameters.iter().flatten().flat_map(|value| value.to_le_bytes()));
    bytes
}
