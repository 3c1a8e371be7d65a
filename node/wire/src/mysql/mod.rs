//! The server side of the MySQL client/server protocol: handshake 10, two methods of authentication
//! ([`auth`]), the text protocol and prepared statements.
//!
//! The client sends a command, and the server answers with one or more packets, which continue the command's
//! sequence numbers. The next command is processed only after that answer, even if it arrived long before
//! (pipelining). [`Connection`] keeps this order; it knows nothing of users or SQL.
//! Invariant: at most one command is open, and each answer belongs to the open command. For any input, memory
//! is limited to one packet of `packet_bytes_max` and the bytes of one `feed`, if the caller obeys
//! [`Connection::wants`].
//! Not here: sockets, time-outs, users, sessions (the host).
//! Source: MySQL Server Doxygen, "Client/Server Protocol"; MariaDB Knowledge Base, "Clients & Utilities,
//! Protocol".
//!
//! ```
//! use plait_wire::mysql::{Cell, Column, ColumnKind, Command, Connection, Event, Hello, Okay, auth};
//! # fn main() {
//! let mut out = Vec::new();             // bytes for the socket; remove them when they are written
//! let hello = Hello { version: "8.0.42-plait", connection: 7, salt: [9; 20], packet_bytes_max: 16 << 20 };
//! let mut conn = Connection::open(hello, &mut out);
//! # let read: &[u8] = &[];
//! conn.feed(read);                      // received bytes, divided anywhere, while `conn.wants()`
//! while let Some(event) = conn.next(&mut out) {
//!     match event {
//!         Ok(Event::Login(login)) if login.proves(&auth::stored("plait")) => conn.ok(&Okay::default(), false, &mut out),
//!         Ok(Event::Login(login)) => conn.deny(&login, "127.0.0.1", &mut out),
//!         Ok(Event::Command(Command::Query(_text))) => {
//!             let columns = [Column::new("n", ColumnKind::Int { bits: 32, unsigned: false, width: 0 })];
//!             conn.begin_rows(&columns, &mut out);
//!             conn.row([Cell::Int(1)], &mut out);
//!             conn.end_rows(0, false, &mut out);
//!         }
//!         Ok(Event::Command(Command::Quit)) => return,
//!         Ok(Event::Command(_)) => conn.err(1047, "08S01", "unknown command", &mut out),
//!         Err(why) => return eprintln!("{why}"),          // write `out`, then close
//!     }
//!     if conn.closed() { return }                         // after `deny`: write `out`, then close
//! }
//! # }
//! ```

mod answers;
pub mod auth;
mod error;
pub mod flag;
pub mod follow;
mod legacy;
pub mod literal;
mod login;
mod packet;
mod prepared;
pub mod read;
mod reply;
pub mod split;

#[cfg(test)]
mod tests;

pub use auth::Stored;
pub use error::Error;
pub use login::{ATTRIBUTE_BYTES_MAX, Login};
pub use prepared::Param;
pub use reply::{Cell, Column, ColumnKind, Okay};

use auth::SALT_BYTES;
use flag::{cap, com, status};
use login::{Asked, Greeting};
use packet::{Packet, Packets};
use plait_base::lexer::Backslash;
use prepared::{Refusal, Statements};
use read::Fields;
use std::collections::VecDeque;

/// Content of the greeting that the server sends to a new client.
#[derive(Debug, Clone, Copy)]
pub struct Hello<'a> {
    /// The answer of `SELECT VERSION()`. Clients read its first digits.
    pub version: &'a str,
    /// The answer of `CONNECTION_ID()`.
    pub connection: u32,
    /// Random bytes, new for each connection. If a salt is used twice, an eavesdropper can repeat a recorded login.
    pub salt: [u8; SALT_BYTES],
    /// Maximum size of a packet in bytes (`max_allowed_packet`).
    pub packet_bytes_max: usize,
}

/// Maximum size of a packet from a client that is not logged in yet, in bytes.
pub const LOGIN_BYTES_MAX: usize = 128 << 10;

/// A client request. If it needs an answer, answer it before you fetch the next request.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A login request. Answer with [`Connection::ok`], [`Connection::deny`], or [`Connection::err`] (such as
    /// 1049, unknown database). `deny` and `err` end the connection.
    Login(Login),
    Command(Command),
}

/// A client command. Commands that do not need the host are answered within [`Connection::next`] and are not
/// returned: COM_PING, COM_SET_OPTION, COM_STMT_RESET, COM_STMT_SEND_LONG_DATA, and unknown commands (error
/// 1047).
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// SQL text: one statement, or several if [`Connection::multi_statements`].
    Query(String),
    /// Selects a database.
    InitDb(String),
    /// Requests a table's columns, filtered by name with `pattern`. An empty pattern matches all columns. Answer
    /// with [`Connection::fields`].
    FieldList { table: String, pattern: String },
    /// Requests a human-readable line of statistics. Answer with [`Connection::text`].
    Statistics,
    /// Rolls back, and resets all settings of the session. Answer with [`Connection::ok`].
    ResetConnection,
    /// Prepares a statement. Answer with [`Connection::prepared`].
    Prepare(String),
    /// Runs a prepared statement. Answer as for a query, but write rows with [`Connection::row_binary`].
    Execute { number: u32, params: Vec<Param> },
    /// Closes a prepared statement. It has no answer.
    CloseStatement(u32),
    /// The client ends the connection. Close the socket without an answer.
    Quit,
}

/// The state of a connection: which packet or answer it is waiting for.
#[derive(Debug)]
enum Phase {
    /// The greeting was sent, and the client's first packet is expected.
    Greeted,
    /// The client has asked for TLS, and waits for the handshake.
    Securing,
    /// The server has asked the client to switch to the native authentication plugin.
    Switching(Box<Login>),
    /// Waiting for the host to accept or deny the login.
    Entering,
    /// Waiting for the client's next command.
    Ready,
    /// A command waits for its answer.
    Answering,
    Closed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tls {
    Absent,
    Offered,
    Begun,
}

/// Protocol state of one client connection, from the greeting until it closes.
#[derive(Debug)]
pub struct Connection {
    phase: Phase,
    packets: Packets,
    packet_bytes_max: usize,
    /// Complete packets that have not been processed.
    waiting: VecDeque<Packet>,
    /// Bytes held back until the login is accepted or denied.
    held: Vec<u8>,
    let_in: bool,
    /// An error that ends the connection once all earlier packets are processed.
    broken: Option<Error>,
    /// The error for the request that is being dropped.
    breaking: Option<Error>,
    /// Sequence number of the next packet in either direction.
    seq: u8,
    salt: [u8; SALT_BYTES],
    caps: u32,
    multi_statements: bool,
    status: u16,
    statements: Statements,
    /// True if the login in progress uses the SHA-256 plugin.
    sha2: bool,
    tls: Tls,
    /// Converts the client's statements to UTF-8; `None` if they are UTF-8 already.
    decode: Option<fn(&[u8]) -> String>,
}

impl Connection {
    /// Opens the connection of a new client, and writes the greeting.
    pub fn open(hello: Hello, out: &mut Vec<u8>) -> Connection {
        Connection::open_offering(hello, false, out)
    }

    /// Like [`open`](Connection::open). With `tls` the greeting offers it; see [`begin_tls`](Connection::begin_tls).
    pub fn open_offering(hello: Hello, tls: bool, out: &mut Vec<u8>) -> Connection {
        let mut conn = Connection {
            phase: Phase::Greeted,
            packets: Packets::new(hello.packet_bytes_max.min(LOGIN_BYTES_MAX)),
            packet_bytes_max: hello.packet_bytes_max,
            waiting: VecDeque::new(),
            held: Vec::new(),
            let_in: false,
            broken: None,
            breaking: None,
            seq: 0,
            salt: auth::salt(hello.salt),
            caps: 0,
            multi_statements: false,
            status: status::AUTOCOMMIT,
            statements: Statements::default(),
            sha2: false,
            tls: if tls { Tls::Offered } else { Tls::Absent },
            decode: None,
        };
        let salt = conn.salt;
        let greeting = Greeting { version: hello.version, connection: hello.connection, salt: &salt, tls };
        conn.packet(out, |out| greeting.write(out));
        conn
    }

    /// Call this when [`next`](Connection::next) has nothing. If the client has asked for TLS, it returns the bytes that
    /// were fed behind the request. They begin the handshake; after it, feed only what TLS has decrypted.
    pub fn begin_tls(&mut self) -> Option<Vec<u8>> {
        matches!(self.phase, Phase::Securing).then(|| {
            (self.phase, self.tls) = (Phase::Greeted, Tls::Begun);
            std::mem::take(&mut self.held)
        })
    }

    /// Writes the error for a client that cannot be accepted (such as 1040, too many connections). No connection is
    /// opened.
    pub fn refuse(code: u16, message: &str, out: &mut Vec<u8>) {
        let at = packet::begin(out);
        out.push(0xff);
        out.extend_from_slice(&code.to_le_bytes());
        out.extend_from_slice(message.as_bytes());
        packet::end(out, at, &mut 0);
    }

    /// Accepts received bytes in chunks of any size. Does nothing if the connection is closed or broken.
    pub fn feed(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && self.broken.is_none() && !self.closed() {
            // Hold the bytes back while a login is pending, because the packet size limit depends on its result.
            if !self.let_in
                && (matches!(self.phase, Phase::Entering | Phase::Securing) || !self.waiting.is_empty())
            {
                return self.held.extend_from_slice(bytes);
            }
            match self.packets.take(&mut bytes) {
                Ok(Some(packet)) if self.breaking.is_some() => {
                    (self.seq, self.broken) = (packet.next_seq, self.breaking.take());
                }
                Ok(Some(packet)) => self.waiting.push_back(packet),
                Ok(None) => {}
                Err(why) => self.broken = Some(why),
            }
        }
    }

    /// Returns whether the connection needs more bytes now. To limit memory use, read from the socket only while
    /// this returns true.
    pub fn wants(&self) -> bool {
        self.broken.is_none() && self.waiting.is_empty() && self.held.is_empty() && !self.closed()
    }

    /// Returns true if there is no partial packet and no unanswered command. An idle time-out or a shutdown can
    /// then close the connection without loss.
    pub fn idle(&self) -> bool {
        matches!(self.phase, Phase::Ready)
            && self.waiting.is_empty()
            && self.held.is_empty()
            && self.packets.idle()
    }

    /// The bytes of requests that the connection has received, and still holds.
    pub fn held_bytes(&self) -> usize {
        let waiting = self.waiting.iter().map(|packet| packet.body.len()).sum::<usize>();
        self.packets.open_bytes() + waiting + self.statements.long_bytes
    }

    /// Drops the newest request. Once the client has sent all of it, it gets this error, and the connection ends.
    pub fn break_off(&mut self, why: Error) {
        self.packets.skip();
        match self.waiting.pop_back_if(|_| self.packets.idle()) {
            Some(packet) => (self.seq, self.broken) = (packet.next_seq, Some(why)),
            None => self.breaking = Some(why),
        }
    }

    /// Ends the connection with an error while no command is in progress. The client reads the error as the
    /// answer to its next command.
    pub fn leave(&mut self, code: u16, state: &str, message: &str, out: &mut Vec<u8>) {
        self.seq = 0;
        self.packet(out, |out| err(out, code, state, message));
        self.close();
    }

    /// Returns true if the connection has ended. Then the caller must write the rest of the output and close the
    /// socket.
    pub fn closed(&self) -> bool {
        matches!(self.phase, Phase::Closed)
    }

    /// Returns whether the client may send several statements in one query. A capability flag sets this at login,
    /// and COM_SET_OPTION can change it.
    pub fn multi_statements(&self) -> bool {
        self.multi_statements
    }

    /// Sets the session status for all following OK and EOF packets.
    pub fn set_status(&mut self, in_transaction: bool, autocommit: bool, backslash: Backslash) {
        self.status = if in_transaction { status::IN_TRANS } else { 0 };
        self.status |= if autocommit { status::AUTOCOMMIT } else { 0 };
        self.status |= if backslash == Backslash::Ordinary { status::NO_BACKSLASH_ESCAPES } else { 0 };
    }

    /// Returns the client's next complete request, once the previous request has been answered. Always send the
    /// bytes in `out`, even if the result is `None`: they may be the answer to a ping. After an error there are
    /// no more events.
    pub fn next(&mut self, out: &mut Vec<u8>) -> Option<Result<Event, Error>> {
        loop {
            if matches!(self.phase, Phase::Securing | Phase::Entering | Phase::Answering | Phase::Closed) {
                return None;
            }
            if self.waiting.is_empty() && !self.held.is_empty() {
                let held = std::mem::take(&mut self.held);
                self.feed(&held);
            }
            let Some(packet) = self.waiting.pop_front() else {
                let why = self.broken.take()?;
                return Some(Err(self.fail(why, out)));
            };
            match self.turn(packet, out) {
                Ok(Some(event)) => return Some(Ok(event)),
                Ok(None) => {}
                Err(why) => return Some(Err(self.fail(why, out))),
            }
        }
    }

    /// Answers a query by asking for a file of the client; [`file_part`](Connection::file_part) then reads it. Returns
    /// false, and writes nothing, if the client does not allow that.
    pub fn ask_for_file(&mut self, name: &str, out: &mut Vec<u8>) -> bool {
        let allowed = self.caps & cap::LOCAL_FILES != 0;
        if allowed {
            self.packet(out, |out| out.extend([0xfb].iter().chain(name.as_bytes())));
        }
        allowed
    }

    /// Returns the next bytes of that file, or `None` if more must be fed first. No bytes mean its end; then answer the
    /// query.
    pub fn file_part(&mut self, out: &mut Vec<u8>) -> Option<Result<Vec<u8>, Error>> {
        let why = match self.waiting.pop_front() {
            None => self.broken.take()?,
            Some(packet) if packet.first_seq != self.seq => {
                Error::OutOfOrder { got: packet.first_seq, want: self.seq }
            }
            Some(packet) => {
                self.seq = packet.next_seq;
                return Some(Ok([packet.head.as_slice(), &packet.body].concat()));
            }
        };
        Some(Err(self.fail(why, out)))
    }

    fn fail(&mut self, why: Error, out: &mut Vec<u8>) -> Error {
        let (code, state) = why.code();
        self.packet(out, |out| err(out, code, state, &why.to_string()));
        self.close();
        why
    }

    fn close(&mut self) {
        self.phase = Phase::Closed;
        self.waiting.clear();
        self.held = Vec::new();
    }

    /// Processes one packet of the client.
    fn turn(&mut self, packet: Packet, out: &mut Vec<u8>) -> Result<Option<Event>, Error> {
        let want = if matches!(self.phase, Phase::Ready) { 0 } else { self.seq };
        if packet.first_seq != want {
            return Err(Error::OutOfOrder { got: packet.first_seq, want });
        }
        self.seq = packet.next_seq;
        match std::mem::replace(&mut self.phase, Phase::Answering) {
            Phase::Ready => self.command(packet, out),
            Phase::Greeted if self.tls == Tls::Offered && login::asks_for_tls(&packet) => {
                self.phase = Phase::Securing;
                Ok(None)
            }
            Phase::Greeted => {
                let asked = login::response(&packet, &self.salt, self.tls == Tls::Begun)?;
                self.caps = asked.caps;
                self.multi_statements = asked.login.multi_statements;
                Ok(self.enter(asked, out))
            }
            Phase::Switching(mut login) => {
                login.answer = packet.head.into_iter().chain(packet.body).collect();
                self.phase = Phase::Entering;
                Ok(Some(Event::Login(*login)))
            }
            Phase::Securing | Phase::Entering | Phase::Answering | Phase::Closed => {
                unreachable!("it is not the client's turn")
            }
        }
    }

    /// Passes a login to the host if the client used a supported plugin. Otherwise asks the client to switch to
    /// the native plugin.
    fn enter(&mut self, asked: Asked, out: &mut Vec<u8>) -> Option<Event> {
        if asked.sha2() {
            self.sha2 = asked.login.with_password();
            self.phase = Phase::Entering;
            return Some(Event::Login(asked.login));
        }
        if asked.native() || self.caps & cap::PLUGIN_AUTH == 0 {
            self.phase = Phase::Entering;
            return Some(Event::Login(asked.login));
        }
        self.ask_native(asked.login, out);
        None
    }

    /// Asks the client to prove its password with the native plugin. The login then comes again.
    pub fn ask_native(&mut self, login: Login, out: &mut Vec<u8>) {
        let salt = self.salt;
        self.packet(out, |out| {
            out.push(0xfe);
            out.extend_from_slice(auth::NATIVE.as_bytes());
            out.push(0);
            out.extend_from_slice(&salt);
            out.push(0);
        });
        (self.phase, self.sha2) = (Phase::Switching(Box::new(login)), false);
    }

    /// Sets how the client's statements are converted to UTF-8, from a character set with one byte for each character.
    pub fn set_decoder(&mut self, decode: Option<fn(&[u8]) -> String>) {
        self.decode = decode;
    }

    fn statement_text(&self, body: Vec<u8>) -> Result<String, usize> {
        let backslash = Backslash::ordinary_if(self.status & status::NO_BACKSLASH_ESCAPES != 0);
        match self.decode {
            Some(decode) if !body.is_ascii() => Ok(literal::decoded(&body, decode, backslash)),
            _ => literal::text(body, backslash),
        }
    }

    fn command(&mut self, packet: Packet, out: &mut Vec<u8>) -> Result<Option<Event>, Error> {
        let body = packet.body;
        let command = match packet.head {
            Some(com::QUIT) => {
                self.close();
                Command::Quit
            }
            Some(com::QUERY) => match self.statement_text(body) {
                Ok(text) => Command::Query(text),
                Err(at) => {
                    self.not_text(at, out);
                    return Ok(None);
                }
            },
            Some(com::INIT_DB) => match String::from_utf8(body) {
                Ok(name) => Command::InitDb(name),
                Err(_) => {
                    self.err(1049, "42000", "Unknown database: its name is not UTF-8", out);
                    return Ok(None);
                }
            },
            Some(com::FIELD_LIST) => {
                let mut fields = Fields(&body);
                let cut = Error::Malformed { what: "COM_FIELD_LIST", why: "the table's name has no end" };
                let table = fields.zero_ended().ok_or(cut)?;
                let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
                Command::FieldList { table: text(table), pattern: text(fields.zero_or_end()) }
            }
            Some(com::STATISTICS) => Command::Statistics,
            Some(com::RESET_CONNECTION) => {
                self.statements.clear();
                Command::ResetConnection
            }
            Some(com::CHANGE_USER) => {
                self.statements.clear();
                let asked = login::change(&body, self.caps, &self.salt)?;
                return Ok(self.enter(asked, out));
            }
            Some(com::PING) => {
                self.ok(&Okay::default(), false, out);
                return Ok(None);
            }
            Some(com::SET_OPTION) => {
                self.set_option(&body, out);
                return Ok(None);
            }
            Some(com::STMT_PREPARE) => match self.statement_text(body) {
                Ok(text) => Command::Prepare(text),
                Err(at) => {
                    self.not_text(at, out);
                    return Ok(None);
                }
            },
            Some(com::STMT_EXECUTE) => match self.statements.execute(&body)? {
                Ok((number, params)) => Command::Execute { number, params },
                Err(refusal) => {
                    self.refused(refusal, out);
                    return Ok(None);
                }
            },
            // COM_STMT_CLOSE and COM_STMT_SEND_LONG_DATA never get an answer, not even an error.
            Some(com::STMT_CLOSE) => {
                self.phase = Phase::Ready;
                let Some(number) = Fields(&body).u32() else { return Ok(None) };
                self.statements.close(number);
                Command::CloseStatement(number)
            }
            Some(com::STMT_SEND_LONG_DATA) => {
                self.phase = Phase::Ready;
                self.statements.long(&body, self.packet_bytes_max);
                return Ok(None);
            }
            Some(com::STMT_RESET) => {
                match Fields(&body).u32() {
                    Some(number) if self.statements.reset(number) => self.ok(&Okay::default(), false, out),
                    number => self.refused(Refusal::Unknown(number.unwrap_or(0)), out),
                }
                return Ok(None);
            }
            // There are no cursors, so there is nothing to fetch.
            Some(com::STMT_FETCH) => {
                let number = Fields(&body).u32().unwrap_or(0);
                let message = format!("The statement ({number}) has no open cursor.");
                self.err(1421, "HY000", &message, out);
                return Ok(None);
            }
            other => match other.and_then(|command| legacy::statement(command, &body)) {
                Some(text) => Command::Query(text),
                None => {
                    self.err(1047, "08S01", "Unknown command", out);
                    return Ok(None);
                }
            },
        };
        Ok(Some(Event::Command(command)))
    }

    fn not_text(&mut self, at: usize, out: &mut Vec<u8>) {
        let message = format!("Invalid utf8mb4 character string at byte {at} of the statement");
        self.err(1300, "HY000", &message, out);
    }

    fn refused(&mut self, refusal: Refusal, out: &mut Vec<u8>) {
        match refusal {
            Refusal::Unknown(number) => {
                let message =
                    format!("Unknown prepared statement handler ({number}) given to mysqld_stmt_execute");
                self.err(1243, "HY000", &message, out);
            }
            Refusal::TooLong => {
                let max = self.packet_bytes_max;
                let message = format!(
                    "Values of prepared statements that were sent in pieces are longer than {max} bytes \
                     (max_allowed_packet)"
                );
                self.err(1105, "HY000", &message, out);
            }
        }
    }

    /// Handles COM_SET_OPTION, which only turns multi-statement queries on (0) or off (1).
    fn set_option(&mut self, body: &[u8], out: &mut Vec<u8>) {
        match Fields(body).u16() {
            Some(option @ (0 | 1)) => {
                self.multi_statements = option == 0;
                self.end(0, false, out);
            }
            _ => self.err(1047, "08S01", "Unknown command: COM_SET_OPTION knows the options 0 and 1", out),
        }
    }

    fn packet(&mut self, out: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
        let at = packet::begin(out);
        body(out);
        packet::end(out, at, &mut self.seq);
    }
}

fn err(out: &mut Vec<u8>, code: u16, state: &str, message: &str) {
    assert_eq!(state.len(), 5, "a SQLSTATE has five characters");
    out.push(0xff);
    out.extend_from_slice(&code.to_le_bytes());
    out.push(b'#');
    out.extend_from_slice(state.as_bytes());
    out.extend_from_slice(message.as_bytes());
}
