//! The prepared statements of a session.
//!
//! A client sends the types of the parameters only with the first execution. The tap may keep that one from the server, so
//! it adds the types to each later one. Source: MariaDB Knowledge Base, "COM_STMT_EXECUTE".

use super::{next_sequence, packet};
use plait_wire::mysql::flag::com;
use plait_wire::mysql::follow::{Following, HEADER_BYTES};
use std::collections::BTreeMap;
use std::ops::Range;

/// MariaDB's command that executes a prepared statement for many rows.
pub(super) const BULK_EXECUTE: u8 = 0xfa;
/// The place of a statement's id in a command.
pub(super) const ID: Range<usize> = HEADER_BYTES + 1..HEADER_BYTES + 5;
/// MariaDB's id for the statement that was prepared last.
const LAST_STATEMENT: u32 = u32::MAX;
/// In an execution, flags and a count lie between the id and the bitmap of NULLs.
const NULLS_AT: usize = ID.end + 5;

struct Statement {
    text: String,
    parameters: usize,
    /// Two bytes for each parameter, once the client has sent them.
    types: Vec<u8>,
}

#[derive(Default)]
pub(super) struct Prepared {
    statements: BTreeMap<u32, Statement>,
    last: u32,
}

/// The command that drops the long values which were sent for this execution. `None` if it is no execution.
pub(super) fn reset(command: &[u8]) -> Option<Vec<u8>> {
    let id = command.get(ID).filter(|_| command[HEADER_BYTES] == com::STMT_EXECUTE)?;
    Some(packet(0, &[&[com::STMT_RESET], id].concat()))
}

impl Prepared {
    fn id(&self, command: &[u8]) -> u32 {
        let id = command.get(ID).and_then(|bytes| bytes.try_into().ok()).map_or(0, u32::from_le_bytes);
        if id == LAST_STATEMENT { self.last } else { id }
    }

    /// Notes the statement, if this command has prepared one.
    pub fn add(&mut self, command: &[u8], answer: &Following) {
        if let Some(id) = answer.statement {
            self.insert(id, answer.parameters, command);
        }
    }

    pub fn insert(&mut self, id: u32, parameters: u16, command: &[u8]) {
        let text = String::from_utf8_lossy(&command[HEADER_BYTES + 1..]).into_owned();
        self.statements.insert(id, Statement { text, parameters: parameters.into(), types: Vec::new() });
        self.last = id;
    }

    pub fn close(&mut self, command: &[u8]) {
        self.statements.remove(&self.id(command));
    }

    pub fn text(&self, command: &[u8]) -> Option<&str> {
        Some(&self.statements.get(&self.id(command))?.text)
    }

    /// Adds the types to an execution that lacks them. Any other command stays as it is.
    pub fn with_types(&mut self, command: Vec<u8>) -> Vec<u8> {
        let id = self.id(&command);
        let Some(statement) = self.statements.get_mut(&id) else { return command };
        let (flag_at, flag, types_at) =
            match (command[HEADER_BYTES], NULLS_AT + statement.parameters.div_ceil(8)) {
                (com::STMT_EXECUTE, after_nulls) => (after_nulls, 1, after_nulls + 1),
                (BULK_EXECUTE, _) => (ID.end, 0x80, ID.end + 2),
                _ => return command,
            };
        let Some((head, rest)) = command.split_at_checked(types_at) else { return command };

        if head[flag_at] & flag != 0 {
            statement.types = rest.iter().copied().take(2 * statement.parameters).collect();
            return command;
        }

        let mut whole = [head, &statement.types, rest].concat();
        whole[flag_at] |= flag;
        let is_one_packet = next_sequence(&whole) == 1;
        if is_one_packet && !statement.types.is_empty() { packet(0, &whole[HEADER_BYTES..]) } else { command }
    }
}
