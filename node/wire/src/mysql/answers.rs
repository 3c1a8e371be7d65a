//! The answers that a [`Connection`] writes: OK, errors, rows and descriptions.

use super::flag::{cap, status};
use super::{Cell, Column, ColumnKind, Connection, Login, Okay, Phase, err, prepared, reply};

impl Connection {
    /// Reports success. `more` means that another result of the same command follows.
    pub fn ok(&mut self, okay: &Okay, more: bool, out: &mut Vec<u8>) {
        // The SHA-256 plugin expects this message, "fast authentication succeeded", before the OK.
        if std::mem::take(&mut self.sha2) {
            self.packet(out, |out| out.extend_from_slice(&[1, 3]));
        }
        self.okay(0, okay, more, out);
    }

    /// Reports an error, which ends the answer. It may also be sent between rows. An error in reply to a login
    /// ends the connection.
    pub fn err(&mut self, code: u16, state: &str, message: &str, out: &mut Vec<u8>) {
        self.due();
        self.packet(out, |out| err(out, code, state, message));
        match self.phase {
            Phase::Entering => self.close(),
            _ => self.phase = Phase::Ready,
        }
    }

    /// Refuses a login with error 1045. `host` is the address of the client.
    pub fn deny(&mut self, login: &Login, host: &str, out: &mut Vec<u8>) {
        let using = if login.with_password() { "YES" } else { "NO" };
        let message = format!("Access denied for user '{}'@'{host}' (using password: {using})", login.user);
        self.err(1045, "28000", &message, out);
    }

    /// Says whether the results from now on hold the OUT parameters of a prepared CALL.
    pub fn set_out_parameters(&mut self, on: bool) {
        self.status = self.status & !status::PS_OUT_PARAMS | if on { status::PS_OUT_PARAMS } else { 0 };
    }

    /// Begins a result with these columns. There must be at least one.
    pub fn begin_rows(&mut self, columns: &[Column], out: &mut Vec<u8>) {
        self.due();
        assert!(!columns.is_empty(), "a result without columns is an OK");
        self.packet(out, |out| reply::lenenc(out, columns.len() as u64));
        for column in columns {
            self.packet(out, |out| reply::definition(out, column, None));
        }
        if self.caps & cap::DEPRECATE_EOF == 0 {
            self.eof(0, self.status, out);
        }
    }

    /// Writes a row with one cell for each column.
    pub fn row<'a>(&mut self, cells: impl IntoIterator<Item = Cell<'a>>, out: &mut Vec<u8>) {
        self.packet(out, |out| cells.into_iter().for_each(|cell| reply::cell(out, cell)));
    }

    /// Writes a row of the answer to [`Execute`](super::Command::Execute). `kinds` are the types of its columns.
    pub fn row_binary<'a>(
        &mut self,
        kinds: &[ColumnKind],
        cells: impl IntoIterator<Item = Cell<'a>>,
        out: &mut Vec<u8>,
    ) {
        self.packet(out, |out| prepared::row(out, kinds, cells));
    }

    /// Answers [`Prepare`](super::Command::Prepare) with the statement's id, its parameter count, and the columns of its result.
    pub fn prepared(&mut self, number: u32, params: u16, columns: &[Column], out: &mut Vec<u8>) {
        self.due();
        self.statements.add(number, params);
        self.packet(out, |out| {
            out.push(0);
            out.extend_from_slice(&number.to_le_bytes());
            out.extend_from_slice(&(columns.len() as u16).to_le_bytes());
            out.extend_from_slice(&params.to_le_bytes());
            out.extend_from_slice(&[0; 3]);
        });
        let blank = Column::new("?", ColumnKind::Bytes { bytes_max: 0 });
        for _ in 0..params {
            self.packet(out, |out| reply::definition(out, &blank, None));
        }
        if params > 0 && self.caps & cap::DEPRECATE_EOF == 0 {
            self.eof(0, self.status, out);
        }
        for column in columns {
            self.packet(out, |out| reply::definition(out, column, None));
        }
        if !columns.is_empty() && self.caps & cap::DEPRECATE_EOF == 0 {
            self.eof(0, self.status, out);
        }
        self.turn_over(false);
    }

    /// Ends the rows. `more` means that another result of the same command follows.
    pub fn end_rows(&mut self, warnings: u16, more: bool, out: &mut Vec<u8>) {
        self.end(warnings, more, out);
    }

    /// Answers [`FieldList`](super::Command::FieldList) with columns and their default values.
    pub fn fields<'a>(
        &mut self,
        columns: impl IntoIterator<Item = (Column<'a>, Cell<'a>)>,
        out: &mut Vec<u8>,
    ) {
        self.due();
        for (column, default) in columns {
            self.packet(out, |out| reply::definition(out, &column, Some(default)));
        }
        self.end(0, false, out);
    }

    /// Answers [`Statistics`](super::Command::Statistics).
    pub fn text(&mut self, text: &str, out: &mut Vec<u8>) {
        self.due();
        self.packet(out, |out| out.extend_from_slice(text.as_bytes()));
        self.phase = Phase::Ready;
    }

    fn due(&self) {
        assert!(matches!(self.phase, Phase::Entering | Phase::Answering), "an answer belongs to a question");
    }

    fn okay(&mut self, head: u8, okay: &Okay, more: bool, out: &mut Vec<u8>) {
        self.due();
        let tracks = self.caps & cap::SESSION_TRACK != 0 && (okay.gtid.is_some() || okay.schema.is_some());
        let mut bits = self.status;
        bits |= if more { status::MORE_RESULTS } else { 0 };
        bits |= if tracks { status::SESSION_STATE_CHANGED } else { 0 };
        self.packet(out, |out| {
            out.push(head);
            reply::lenenc(out, okay.affected);
            reply::lenenc(out, okay.insert_id);
            out.extend_from_slice(&bits.to_le_bytes());
            out.extend_from_slice(&okay.warnings.to_le_bytes());
            if tracks || !okay.info.is_empty() {
                reply::counted(out, okay.info.as_bytes());
            }
            if tracks {
                reply::state(out, okay);
            }
        });
        self.turn_over(more);
    }

    /// Ends a list of rows or columns with an EOF packet, or with an OK packet if the client expects that
    /// instead.
    pub(super) fn end(&mut self, warnings: u16, more: bool, out: &mut Vec<u8>) {
        if self.caps & cap::DEPRECATE_EOF != 0 {
            return self.okay(0xfe, &Okay { warnings, ..Okay::default() }, more, out);
        }
        self.due();
        let bits = self.status | if more { status::MORE_RESULTS } else { 0 };
        self.eof(warnings, bits, out);
        self.turn_over(more);
    }

    fn eof(&mut self, warnings: u16, bits: u16, out: &mut Vec<u8>) {
        self.packet(out, |out| {
            out.push(0xfe);
            out.extend_from_slice(&warnings.to_le_bytes());
            out.extend_from_slice(&bits.to_le_bytes());
        });
    }

    fn turn_over(&mut self, more: bool) {
        if !more {
            // After the login, the client may send larger packets.
            self.packets.set_bytes_max(self.packet_bytes_max);
            self.let_in = true;
            self.phase = Phase::Ready;
        }
    }
}
