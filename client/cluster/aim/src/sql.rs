//! The tap for a connection in MySQL's protocol.

use crate::link::{Ending, Link, Step};
use crate::request::{Failure, Kind, Outcome, Request};
use crate::shape;
use crate::taps::Connection;
use plait_wire::mysql::flag::{com, status};
use plait_wire::mysql::follow::{self, Following, HEADER_BYTES, Terms, Turn};
use std::collections::BTreeMap;
use tokio::net::TcpStream;

/// MariaDB's command that executes a prepared statement for many rows.
const BULK_EXECUTE: u8 = 0xfa;
/// MariaDB's id for the statement that was prepared last.
const LAST_STATEMENT: u32 = u32::MAX;
/// The commands that a replica sends to get the binary log. Their answer never ends.
const LOG_DUMPS: [u8; 2] = [0x12, 0x1e];
/// Answers are passed on in pieces of this size.
const PIECE_BYTES: usize = 64 << 10;
/// The table of Plait's own probe.
const PROBE_TABLE: &str = "mysql.plait_probe";

/// Galera's errors, each with its number and its SQLSTATE.
const CONFLICT: (u16, &str) =
    (1213, "40001Deadlock found when trying to get lock; try restarting transaction");
const NOT_READY: (u16, &str) = (1047, "08S01WSREP has not yet prepared node for application use");
/// The errors with which a server rolls the whole transaction back.
const ROLLING_BACK: [u16; 2] = [1020, 1213];

const GARBLED: Ending = Ending::Unread(Some("it does not keep to MySQL's protocol"));

/// A connection that has logged in without a tap, and begins a command now.
pub struct Begun {
    terms: Terms,
    bytes: Vec<u8>,
}

impl Begun {
    /// True if no tap can read a connection whose client has begun with these bytes.
    pub fn is_hidden(login: &[u8]) -> bool {
        login.get(HEADER_BYTES..).and_then(Terms::of_login).is_none()
    }

    /// `login` is the beginning of what the client has sent, and `bytes` is what it sends after a whole answer.
    pub fn of(login: &[u8], bytes: &[u8]) -> Option<Begun> {
        let terms = Terms::of_login(login.get(HEADER_BYTES..)?)?;
        (bytes.get(HEADER_BYTES - 1) == Some(&0)).then(|| Begun { terms, bytes: bytes.to_vec() })
    }
}

/// What the tap knows of the session on the server.
#[derive(Default)]
struct Session {
    /// The newest status flags. `None` stands for autocommit, outside a transaction.
    status: Option<u16>,
    has_written: bool,
    has_locked_rows: bool,
    locks: i32,
    statements: BTreeMap<u32, String>,
}

impl Session {
    fn has(&self, flag: u16) -> bool {
        self.status.unwrap_or(status::AUTOCOMMIT) & flag != 0
    }

    fn describe(&self, request: &mut Request) {
        let is_in_transaction = self.has(status::IN_TRANS) || !self.has(status::AUTOCOMMIT);
        let has_rows = self.has_written
            || self.has_locked_rows
            || matches!(request.kind, Kind::Write | Kind::LockingRead);
        request.may_conflict = is_in_transaction && has_rows && request.kind != Kind::Rollback;
        request.holds_lock = self.has_locked_rows || self.locks > 0;
    }

    /// Takes in the answer to a statement. Returns true if the statement has committed writes.
    fn learn(&mut self, kind: Kind, locks: i32, answer: &Following) -> bool {
        self.status = answer.status.or(self.status);
        if answer.error.is_some_and(|code| ROLLING_BACK.contains(&code)) {
            self.status = self.status.map(|flags| flags & !status::IN_TRANS);
        }

        let is_done = answer.error.is_none();
        self.has_written |= is_done && kind == Kind::Write;
        self.has_locked_rows |= is_done && kind == Kind::LockingRead;
        self.locks = (self.locks + if is_done { locks } else { 0 }).max(0);
        if self.has(status::IN_TRANS) {
            return false;
        }

        self.has_locked_rows = false;
        std::mem::take(&mut self.has_written) && is_done && kind != Kind::Rollback
    }
}

struct Tap<'a> {
    link: Link<'a>,
    connection: Connection<'a>,
    session: Session,
    /// The server's packets that the client has not got yet.
    out: Vec<u8>,
}

fn packet(sequence: u8, payload: &[u8]) -> Vec<u8> {
    let [a, b, c, _] = (payload.len() as u32).to_le_bytes();
    [&[a, b, c, sequence], payload].concat()
}

/// The sequence number of the answer to a command, which may have several parts.
fn next_sequence(command: &[u8]) -> u8 {
    (command.len() / (HEADER_BYTES + 0xff_ffff) + 1) as u8
}

impl Tap<'_> {
    /// Waits until the client's next packet is whole, and returns its length.
    async fn client_packet(&mut self) -> Step<usize> {
        loop {
            if let Some(bytes) = follow::packet_bytes(self.link.from_client.rest()) {
                return Ok(bytes);
            }
            tokio::select! {
                came = self.link.await_client() => came?,
                () = self.connection.refusal_ends() => return Err(Ending::Closed),
            }

            // A server speaks unasked only to say why it closes the connection.
            let last_words = self.link.from_node.take_all();
            self.link.send_to_client(&last_words).await?;
        }
    }

    async fn node_packet(&mut self) -> Step<Vec<u8>> {
        loop {
            match follow::packet_bytes(self.link.from_node.rest()) {
                Some(bytes) => return Ok(self.link.from_node.take(bytes)),
                None => self.link.await_node().await?,
            }
        }
    }

    async fn flush(&mut self) -> Step<()> {
        self.link.send_to_client(&std::mem::take(&mut self.out)).await
    }

    /// Passes the client's next packet on, and returns the length of its payload.
    async fn pass_packet(&mut self) -> Step<usize> {
        let bytes = self.client_packet().await?;
        let packet = self.link.from_client.take(bytes);
        self.link.send_to_node(&packet).await.map(|()| bytes - HEADER_BYTES)
    }

    /// Reads a whole answer. Its last packets stay in `out`. If it `is_lost`, the client gets no earlier ones either.
    async fn follow(&mut self, mut answer: Following, is_lost: bool) -> Step<Following> {
        loop {
            let packet = self.node_packet().await?;
            self.out.extend_from_slice(&packet);
            match answer.read(&packet[HEADER_BYTES..]) {
                Some(Turn::Over) => return Ok(answer),
                Some(Turn::Server) if is_lost => self.out.clear(),
                Some(Turn::Server) if self.out.len() < PIECE_BYTES => {}
                Some(Turn::Server) => self.flush().await?,
                Some(turn) => {
                    self.flush().await?;
                    while self.pass_packet().await? > 0 && turn == Turn::File {}
                }
                None => return self.flush().await.and(Err(GARBLED)),
            }
        }
    }

    /// Runs a statement of the tap's own, whose answer the client does not get.
    async fn run_own(&mut self, terms: Terms, sql: &str) -> Step<Following> {
        let before = std::mem::take(&mut self.out);
        self.link.send_to_node(&packet(0, &[&[com::QUERY], sql.as_bytes()].concat())).await?;
        let answer =
            self.follow(Following::answer_to(com::QUERY, terms).expect("a query has one"), true).await;
        self.out = before;
        answer
    }

    /// Finishes a login or a reset, and passes its answer on.
    async fn begin_session(&mut self, terms: Terms, answer: &Following) -> Step<()> {
        if answer.error.is_none() {
            self.session = Session { status: answer.status, ..Session::default() };
            if let Some(setup) = self.connection.setup() {
                self.run_own(terms, &setup).await?;
            }
        }
        self.flush().await
    }

    async fn log_in(&mut self) -> Step<Terms> {
        self.out = self.node_packet().await?;
        follow::offer_plain(&mut self.out[HEADER_BYTES..]);
        self.flush().await?;

        self.client_packet().await?;
        let terms = Terms::of_login(&self.link.from_client.rest()[HEADER_BYTES..]);
        let terms = terms.ok_or(Ending::Unread(Some("it uses TLS or compression")))?;
        self.pass_packet().await?;

        let answer = self.follow(Following::login(terms), false).await?;
        self.begin_session(terms, &answer).await.map(|()| terms)
    }

    /// The statement that a command runs. `None` if it runs none, or one of Plait's own.
    fn statement(&self, code: u8, body: &[u8]) -> Option<String> {
        let text = match code {
            com::QUERY => String::from_utf8_lossy(body).into_owned(),
            com::STMT_EXECUTE | BULK_EXECUTE => {
                self.session.statements.get(&u32::from_le_bytes(*body.first_chunk()?))?.clone()
            }
            _ => return None,
        };
        (!text.contains(PROBE_TABLE)).then_some(text)
    }

    async fn pass_command(&mut self, terms: Terms, command: &[u8]) -> Step<()> {
        let (code, body) = (command[HEADER_BYTES], &command[HEADER_BYTES + 1..]);
        self.link.send_to_node(command).await?;
        if let (com::STMT_CLOSE, Some(id)) = (code, body.first_chunk()) {
            self.session.statements.remove(&u32::from_le_bytes(*id));
        }
        if LOG_DUMPS.contains(&code) {
            return Err(Ending::Unread(None));
        }

        let Some(answer) = Following::answer_to(code, terms) else { return Ok(()) };
        let answer = self.follow(answer, false).await?;
        for id in answer.statement.into_iter().flat_map(|id| [id, LAST_STATEMENT]) {
            self.session.statements.insert(id, String::from_utf8_lossy(body).into_owned());
        }
        match code {
            com::CHANGE_USER | com::RESET_CONNECTION => self.begin_session(terms, &answer).await,
            _ => self.flush().await,
        }
    }

    /// Rolls the transaction back, and answers the command with an error.
    async fn refuse(&mut self, terms: Terms, command: &[u8], (code, text): (u16, &str)) -> Step<()> {
        let answer = self.run_own(terms, "ROLLBACK").await?;
        self.session.learn(Kind::Rollback, 0, &answer);
        self.connection.answered(Outcome::Error(code.to_string()), false).await;

        let payload = [&[0xff], &code.to_le_bytes()[..], b"#", text.as_bytes()].concat();
        self.link.send_to_client(&packet(next_sequence(command), &payload)).await
    }

    async fn run_statement(&mut self, terms: Terms, command: &[u8], text: &str) -> Step<()> {
        let (mut request, locks) = shape::of_statement(text);
        self.session.describe(&mut request);
        let (kind, may_be_refused) = (request.kind, request.may_be_refused());

        let failure = self.connection.arrive(request, text, false).await;
        match failure {
            Some(Failure::RequestLost) => return Err(Ending::Closed),
            Some(Failure::Conflict) => return self.refuse(terms, command, CONFLICT).await,
            _ if may_be_refused && self.connection.is_refusing() => {
                return self.refuse(terms, command, NOT_READY).await;
            }
            _ => self.link.send_to_node(command).await?,
        }

        let is_lost = failure == Some(Failure::AnswerLost);
        let answer =
            self.follow(Following::answer_to(com::QUERY, terms).expect("a query has one"), is_lost).await?;
        let commits = self.session.learn(kind, locks, &answer);
        let outcome = answer.error.map_or(Outcome::Done, |code| Outcome::Error(code.to_string()));
        self.connection.answered(outcome, commits).await;
        if is_lost { Err(Ending::Closed) } else { self.flush().await }
    }

    async fn serve(&mut self, terms: Option<Terms>) -> Step<std::convert::Infallible> {
        let terms = match terms {
            Some(terms) => terms,
            None => self.log_in().await?,
        };
        loop {
            let bytes = self.client_packet().await?;
            if bytes == HEADER_BYTES {
                return Err(GARBLED);
            }

            let command = self.link.from_client.take(bytes);
            match self.statement(command[HEADER_BYTES], &command[HEADER_BYTES + 1..]) {
                Some(text) => self.run_statement(terms, &command, &text).await?,
                None => self.pass_command(terms, &command).await?,
            }
        }
    }
}

/// Carries a connection to its end. Unless it has `begun`, the node's greeting comes first.
pub async fn carry<'a>(
    connection: Connection<'a>,
    client: &'a mut TcpStream,
    node: TcpStream,
    begun: Option<Begun>,
) -> Ending {
    let (terms, first) = begun.map(|begun| (begun.terms, begun.bytes)).unzip();
    let link = Link::new(client, node, first.unwrap_or_default());
    // A session that has begun may be in a transaction. Its next answer will show that.
    let session = Session { status: Some(status::IN_TRANS), has_written: true, ..Session::default() };
    let mut tap = Tap { link, connection, session, out: Vec::new() };

    let Err(ending) = tap.serve(terms).await;
    if ending == Ending::Closed {
        tap.link.leave_node().await;
    }
    tap.connection.end(ending).await;
    // Either side may be gone already.
    let _ = tap.link.end(ending).await;
    ending
}
