//! Follows a conversation of a client and a server from between them, to find where each answer ends.
//!
//! It reads only the packets that decide that, and keeps none.
//! Source: MariaDB Knowledge Base, "Server Response Packets" and "Result Set Packets".

use super::flag::{cap, com, status};
use super::packet::PART_BYTES_MAX;
use super::read::Fields;

pub const HEADER_BYTES: usize = 4;

const OK: u8 = 0x00;
const MORE_LOGIN_DATA: u8 = 0x01;
const LOCAL_FILE: u8 = 0xfb;
const EOF: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// MariaDB reports the progress of a statement as an error with this number.
const PROGRESS: u16 = 0xffff;
const CURSOR_EXISTS: u16 = 1 << 6;
/// The capabilities that hide the packets: TLS, zlib and zstd.
const HIDING: u32 = cap::SSL | 1 << 5 | 1 << 26;

/// The length of the first packet in `bytes`, with the headers of all its parts. `None` if it is incomplete.
pub fn packet_bytes(bytes: &[u8]) -> Option<usize> {
    let mut end = 0;
    loop {
        let [a, b, c, _] = *bytes.get(end..)?.first_chunk()?;
        let part = u32::from_le_bytes([a, b, c, 0]) as usize;
        end += HEADER_BYTES + part;
        if part < PART_BYTES_MAX {
            return (end <= bytes.len()).then_some(end);
        }
    }
}

/// Takes the offer of compression out of a server's greeting, and that of TLS unless it `keeps_tls`. Any other payload
/// stays as it is.
pub fn offer_readable(greeting: &mut [u8], keeps_tls: bool) {
    let hiding = if keeps_tls { HIDING & !cap::SSL } else { HIDING };
    let Some(version_end) = greeting.iter().position(|byte| *byte == 0).filter(|_| greeting[0] == 10) else {
        return;
    };

    // The id, a part of the salt and a filler follow the version. Three other bytes lie between the flags' halves.
    let low = version_end + 14;
    for (at, hiding) in [low, low + 1, low + 5, low + 6].into_iter().zip(hiding.to_le_bytes()) {
        if let Some(flags) = greeting.get_mut(at) {
            *flags &= !hiding;
        }
    }
}

/// The capabilities of a connection that change the form of answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    has_eof: bool,
}

impl Terms {
    /// Reads the payload of a client's first packet. `None` if the later ones are encrypted, compressed or too old.
    pub fn of_login(login: &[u8]) -> Option<Terms> {
        let flags = Fields(login).u32()?;
        let is_plain = flags & HIDING == 0 && flags & cap::PROTOCOL_41 != 0;
        is_plain.then_some(Terms { has_eof: flags & cap::DEPRECATE_EOF == 0 })
    }
}

/// Who sends the next packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    Server,
    /// The client sends one packet of its login.
    Client,
    /// The client sends a file, and ends it with an empty packet.
    File,
    /// The answer is complete.
    Over,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Login,
    /// The first packet of a result.
    First,
    Prepared,
    /// So many descriptions of a prepared statement's parameters and columns are left.
    Descriptions(usize),
    Columns(u64),
    EndOfColumns,
    Rows,
    /// One packet of any content.
    Text,
}

/// The answer to one command, as far as it has been read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Following {
    terms: Terms,
    part: Part,
    /// The session's newest [`status`] flags.
    pub status: Option<u16>,
    pub error: Option<u16>,
    /// The id of a statement that was prepared.
    pub statement: Option<u32>,
    /// The number of its parameters.
    pub parameters: u16,
    /// The number of rows that were returned or affected.
    pub rows: u64,
}

impl Following {
    /// Follows the answer to the command with this code. `None` if there is none.
    pub fn answer_to(command: u8, terms: Terms) -> Option<Following> {
        let part = match command {
            com::QUIT | com::STMT_CLOSE | com::STMT_SEND_LONG_DATA => return None,
            com::CHANGE_USER => Part::Login,
            com::STMT_PREPARE => Part::Prepared,
            com::FIELD_LIST | com::STMT_FETCH => Part::Rows,
            com::STATISTICS => Part::Text,
            _ => Part::First,
        };
        Some(Following { terms, part, status: None, error: None, statement: None, parameters: 0, rows: 0 })
    }

    /// Follows the answer to a client's first packet.
    pub fn login(terms: Terms) -> Following {
        Following {
            terms,
            part: Part::Login,
            status: None,
            error: None,
            statement: None,
            parameters: 0,
            rows: 0,
        }
    }

    /// Reads the payload of the server's next packet. `None` if it breaks the protocol.
    pub fn read(&mut self, payload: &[u8]) -> Option<Turn> {
        let mut fields = Fields(payload);
        let head = fields.u8()?;
        if head == ERROR {
            self.error = Some(fields.u16()?).filter(|code| *code != PROGRESS);
            return Some(if self.error.is_some() { Turn::Over } else { Turn::Server });
        }

        // Only a row of 16 MiB or more begins with the same byte as an EOF.
        let is_eof = head == EOF && payload.len() < PART_BYTES_MAX;
        self.part = match self.part {
            Part::Login | Part::First if head == OK => return self.end(fields, false),
            Part::Login if payload == [MORE_LOGIN_DATA, 3] => Part::Login,
            Part::Login => return Some(Turn::Client),
            Part::First | Part::Rows if is_eof => return self.end(fields, self.terms.has_eof),
            Part::First if head == LOCAL_FILE => return Some(Turn::File),
            Part::First => self.columns(payload)?,
            Part::Prepared => self.prepared(fields)?,
            Part::Descriptions(left) => Part::Descriptions(left - 1),
            Part::Columns(left) => self.part_with_columns(left - 1),
            Part::EndOfColumns if fields.u32()? >> 16 & u32::from(CURSOR_EXISTS) != 0 => {
                return Some(Turn::Over);
            }
            Part::EndOfColumns => Part::Rows,
            Part::Rows => {
                self.rows = self.rows.saturating_add(1);
                Part::Rows
            }
            Part::Text => return Some(Turn::Over),
        };
        Some(if self.part == Part::Descriptions(0) { Turn::Over } else { Turn::Server })
    }

    fn part_with_columns(&self, left: u64) -> Part {
        match left {
            0 if self.terms.has_eof => Part::EndOfColumns,
            0 => Part::Rows,
            _ => Part::Columns(left),
        }
    }

    /// Reads the number of columns. MariaDB adds a zero if it leaves their descriptions out.
    fn columns(&self, payload: &[u8]) -> Option<Part> {
        let mut fields = Fields(payload);
        let count = fields.lenenc()?;
        Some(self.part_with_columns(if fields.u8() == Some(0) { 0 } else { count }))
    }

    fn prepared(&mut self, mut fields: Fields) -> Option<Part> {
        self.statement = Some(fields.u32()?);
        let columns = fields.u16()?;
        self.parameters = fields.u16()?;
        let packets = |count: u16| usize::from(count) + usize::from(count > 0 && self.terms.has_eof);
        Some(Part::Descriptions(packets(columns) + packets(self.parameters)))
    }

    /// Reads the end of a result. An old EOF has the warnings before its flags, and an OK has two numbers there.
    fn end(&mut self, mut fields: Fields, is_old_eof: bool) -> Option<Turn> {
        if is_old_eof {
            fields.u16()?;
        } else {
            self.rows = self.rows.saturating_add(fields.lenenc()?);
            fields.lenenc()?;
        }

        let flags = fields.u16()?;
        (self.status, self.part) = (Some(flags), Part::First);
        Some(if flags & status::MORE_RESULTS == 0 { Turn::Over } else { Turn::Server })
    }
}

#[cfg(test)]
mod tests {
    use super::Turn::{Client, File, Over, Server};
    use super::*;

    const COLUMN: &[u8] = b"\x03def";
    const OLD_EOF: &[u8] = &[EOF, 0, 0, 3, 0];
    const NEW_EOF: &[u8] = &[EOF, 0, 0, 2, 0, 0, 0];

    fn turns(command: u8, has_eof: bool, packets: &[&[u8]]) -> (Vec<Turn>, Following) {
        let mut answer = Following::answer_to(command, Terms { has_eof }).expect("it has an answer");
        (packets.iter().map(|packet| answer.read(packet).expect("a good packet")).collect(), answer)
    }

    #[track_caller]
    fn whole(command: u8, has_eof: bool, packets: &[&[u8]]) -> Following {
        let (turns, answer) = turns(command, has_eof, packets);
        assert_eq!(turns, [vec![Server; packets.len() - 1], vec![Over]].concat());
        answer
    }

    #[test]
    fn each_form_of_an_answer_ends_at_its_last_packet() {
        assert_eq!(whole(com::QUERY, true, &[&[1], COLUMN, OLD_EOF, &[0], &[0xfb], OLD_EOF]).status, Some(3));
        assert_eq!(whole(com::QUERY, false, &[&[2], COLUMN, COLUMN, &[0, 0], NEW_EOF]).status, Some(2));
        assert_eq!(whole(com::QUERY, true, &[&[OK, 1, 0, 8, 0, 0, 0], &[ERROR, 0xbd, 4]]).error, Some(1213));
        assert_eq!(whole(com::QUERY, true, &[&[ERROR, 0xff, 0xff, 1], &[OK, 0, 0, 2, 0]]).error, None);

        let prepared: &[u8] = &[OK, 7, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0];
        assert_eq!(whole(com::STMT_PREPARE, true, &[prepared, COLUMN, COLUMN, OLD_EOF]).statement, Some(7));
        whole(com::STMT_PREPARE, false, &[prepared, COLUMN, COLUMN]);
        whole(com::STMT_PREPARE, true, &[&[OK, 7, 0, 0, 0, 0, 0, 0, 0]]);

        whole(com::STMT_EXECUTE, true, &[&[3, 0], OLD_EOF, &[0, 0], OLD_EOF]);
        whole(com::STMT_EXECUTE, true, &[&[1], COLUMN, &[EOF, 0, 0, 0x42, 0]]);
    }

    #[test]
    fn the_client_has_its_turn_in_a_login_and_for_a_file() {
        let ok: &[u8] = &[OK, 0, 0, 2, 0];
        assert_eq!(turns(com::CHANGE_USER, true, &[b"\xfeplugin", &[1, 3], ok]).0, [Client, Server, Over]);
        assert_eq!(turns(com::QUERY, true, &[b"\xfbname", ok]).0, [File, Over]);
    }

    #[test]
    fn a_packet_ends_with_its_first_short_part() {
        let long = [&[0xff, 0xff, 0xff, 0], &vec![0; PART_BYTES_MAX][..], &[1, 0, 0, 1, 9]].concat();
        assert_eq!(packet_bytes(&long), Some(long.len()));
        assert_eq!(packet_bytes(&long[..long.len() - 1]), None);
    }

    #[test]
    fn a_greeting_loses_only_its_offer_of_tls() {
        let greeting = |tls| {
            let mut out = Vec::new();
            super::super::login::Greeting { version: "8", connection: 1, salt: &[9; 20], tls }
                .write(&mut out);
            out
        };
        let mut offered = greeting(true);
        offer_readable(&mut offered, true);
        assert_eq!(offered, greeting(true));
        offer_readable(&mut offered, false);
        assert_eq!(offered, greeting(false));
    }
}
