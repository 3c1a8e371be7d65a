//! Notes the statements that a client prepares while no tap reads its connection, so that a later aim can hit them.
//!
//! Source: MariaDB Knowledge Base, "COM_STMT_PREPARE".

use super::SEQUENCE_AT;
use super::prepared::Prepared;
use plait_wire::mysql::flag::com;
use plait_wire::mysql::follow::HEADER_BYTES;

/// A longer statement is known by its beginning.
const COMMAND_BYTES_MAX: usize = 16 << 10;

#[derive(Default)]
pub struct Overheard {
    prepared: Prepared,
    /// The beginning of the client's present packet, and the number of its bytes that have passed.
    packet: Vec<u8>,
    passed: usize,
    /// The COM_STMT_PREPARE that has no answer yet.
    pending: Option<Vec<u8>>,
}

impl Overheard {
    /// The length of the present packet. It is that of a header until the header is whole.
    fn length(&self) -> usize {
        let payload = |&[a, b, c, _]: &[u8; HEADER_BYTES]| u32::from_le_bytes([a, b, c, 0]) as usize;
        HEADER_BYTES + self.packet.first_chunk().map_or(0, payload)
    }

    fn end_packet(&mut self) {
        let code = self.packet.get(HEADER_BYTES).filter(|_| self.packet[SEQUENCE_AT] == 0);
        match code.copied() {
            Some(com::STMT_PREPARE) => self.pending = Some(self.packet.clone()),
            Some(com::STMT_CLOSE) => self.prepared.close(&self.packet),
            Some(com::RESET_CONNECTION | com::CHANGE_USER) => self.prepared = Prepared::default(),
            _ => {}
        }
        self.packet.clear();
        self.passed = 0;
    }

    /// Takes the client's next bytes.
    pub fn sent(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(self.length() - self.passed));
            let kept = part.len().min(COMMAND_BYTES_MAX - self.packet.len());
            self.packet.extend_from_slice(&part[..kept]);
            self.passed += part.len();
            bytes = rest;

            if self.passed == self.length() {
                self.end_packet();
            }
        }
    }

    /// Takes the server's next bytes. It writes the first packet of an answer at once.
    pub fn answered(&mut self, bytes: &[u8]) {
        let Some(command) = self.pending.take() else { return };
        // The number of columns lies between the id and the number of parameters.
        if let [12, 0, 0, 1, 0, a, b, c, d, _, _, low, high, ..] = *bytes {
            self.prepared.insert(u32::from_le_bytes([a, b, c, d]), u16::from_le_bytes([low, high]), &command);
        }
    }

    pub(super) fn take(&mut self) -> Prepared {
        std::mem::take(&mut self.prepared)
    }
}

#[test]
fn a_statement_is_known_until_it_is_closed_however_its_bytes_are_divided() {
    let command = |code: u8, body: &[u8]| super::packet(0, &[&[code], body].concat());
    let answer = |id: u8| super::packet(1, &[0, id, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0]);
    let long = "x".repeat(3 * COMMAND_BYTES_MAX);

    for size in [1, 2, 3, 5, 7, 100_000] {
        let mut overheard = Overheard::default();
        let mut exchange = |commands: &[Vec<u8>], id| {
            commands.concat().chunks(size).for_each(|bytes| overheard.sent(bytes));
            overheard.answered(&answer(id));
        };
        exchange(&[command(com::QUERY, long.as_bytes()), super::packet(2, b"")], 9);
        exchange(&[command(com::STMT_PREPARE, b"DO ?")], 1);
        exchange(&[command(com::STMT_CLOSE, &[1, 0, 0, 0]), command(com::STMT_PREPARE, b"DO 2 + ?")], 2);

        let prepared = overheard.take();
        let texts = [1, 2, 9].map(|id| prepared.text(&command(com::STMT_EXECUTE, &[id, 0, 0, 0])));
        assert_eq!(texts, [None, Some("DO 2 + ?"), None], "in pieces of {size}");
    }
}
