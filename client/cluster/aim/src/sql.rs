//! The tap for a connection in MySQL's protocol.

mod lag;
mod overheard;
mod prepared;
mod rows;
mod session;

pub(crate) use lag::Lag;
pub use overheard::Overheard;

use crate::connection::{Answered, Connection};
use crate::link::{Ending, Link, Step};
use crate::request::{Failure, Kind, Outcome, Request, Service};
use crate::shape;
use plait_proto::tls::TlsAcceptor;
use plait_wire::mysql::flag::{cap, com};
use plait_wire::mysql::follow::{self, Following, HEADER_BYTES, Terms, Turn};
use plait_words::forbidden::is_deadlock;
use prepared::{BULK_EXECUTE, Prepared};
use session::Session;
use tokio::net::TcpStream;

/// The place of a packet's sequence number.
const SEQUENCE_AT: usize = HEADER_BYTES - 1;
/// The byte of a login that asks for TLS, and its bit.
const TLS_FLAG: (usize, u8) = (HEADER_BYTES + 1, (cap::SSL >> 8) as u8);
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
const LOCK_TIMEOUT: (u16, &str) = (1205, "HY000Lock wait timeout exceeded; try restarting transaction");
const READ_ONLY: (u16, &str) = (
    1290,
    "HY000The MariaDB server is running with the --read-only option so it cannot execute this statement",
);
const AMBIGUOUS: (u16, &str) = (
    1180,
    "HY000Error while appending streaming replication fragment(provider status: Not connected to Primary Component)",
);

/// It takes the place of the statement at which a batch is to fail.
const FAILING: &[u8] = b"SELECT plait_injected_failure";

const GARBLED: Ending = Ending::Unread(Some("it does not keep to MySQL's protocol"));

/// A connection that has logged in without a tap, and begins a command now.
pub struct Begun {
    terms: Terms,
    bytes: Vec<u8>,
    prepared: Prepared,
}

impl Begun {
    /// True if no tap can read a connection whose client has begun with these bytes.
    pub fn is_hidden(login: &[u8]) -> bool {
        login.get(HEADER_BYTES..).and_then(Terms::of_login).is_none()
    }

    /// `login` is the beginning of what the client has sent, and `bytes` is what it sends after a whole answer.
    pub fn of(login: &[u8], bytes: &[u8], overheard: &mut Overheard) -> Option<Begun> {
        let terms = Terms::of_login(login.get(HEADER_BYTES..)?)?;
        let begins_command = bytes.get(HEADER_BYTES - 1) == Some(&0);
        begins_command.then(|| Begun { terms, bytes: bytes.to_vec(), prepared: overheard.take() })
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

fn query(sql: &str) -> Vec<u8> {
    packet(0, &[&[com::QUERY], sql.as_bytes()].concat())
}

/// A batch up to its last write or commit, with that statement or with one that fails. `None` if it is no batch.
fn up_to_last_step(command: &[u8], fails: bool) -> Option<Vec<u8>> {
    let sql = command[HEADER_BYTES..].strip_prefix(&[com::QUERY]).filter(|_| next_sequence(command) == 1)?;
    let ascii: String =
        sql.iter().map(|byte| if byte.is_ascii() { char::from(*byte) } else { '_' }).collect();
    let step = shape::last_step(&ascii)?;
    Some(packet(
        0,
        &[&[com::QUERY][..], &sql[..step.start], if fails { FAILING } else { &sql[step] }].concat(),
    ))
}

fn error(sequence: u8, (code, text): (u16, &str)) -> Vec<u8> {
    packet(sequence, &[&[0xff], &code.to_le_bytes()[..], b"#", text.as_bytes()].concat())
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
                () = self.connection.is_over() => return Err(Ending::Closed),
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

    /// Sends a command that has an answer, and reads that.
    async fn ask(&mut self, terms: Terms, command: &[u8], is_lost: bool) -> Step<Following> {
        self.link.send_to_node(command).await?;
        self.follow(Following::answer_to(command[HEADER_BYTES], terms).ok_or(GARBLED)?, is_lost).await
    }

    /// Runs a command of the tap's own, whose answer the client does not get.
    async fn run_own(&mut self, terms: Terms, command: &[u8]) -> Step<(Following, Vec<u8>)> {
        let before = std::mem::take(&mut self.out);
        let answer = self.ask(terms, command, false).await?;
        Ok((answer, std::mem::replace(&mut self.out, before)))
    }

    /// Finishes a login or a reset.
    async fn begin_session(&mut self, terms: Terms, answer: &Following) -> Step<()> {
        if answer.error.is_none() {
            self.session = Session::new(answer.status);
            if let Some(setup) = self.connection.taps.in_sweep(|sweep| query(&sweep.settings.setup)) {
                self.run_own(terms, &setup).await?;
            }
        }
        Ok(())
    }

    /// Ends the client's TLS here, if it asks for that.
    async fn accept_tls(&mut self, acceptor: &TlsAcceptor) -> Step<()> {
        let (at, bit) = TLS_FLAG;
        self.client_packet().await?;
        if self.link.from_client.rest().get(at).is_none_or(|flags| flags & bit == 0) {
            return Ok(());
        }

        self.pass_packet().await?;
        self.link.secure(acceptor).await
    }

    async fn log_in(&mut self, tls: Option<TlsAcceptor>) -> Step<Terms> {
        self.out = self.node_packet().await?;
        follow::offer_readable(&mut self.out[HEADER_BYTES..], tls.is_some());
        self.flush().await?;
        if let Some(acceptor) = &tls {
            self.accept_tls(acceptor).await?;
        }

        self.client_packet().await?;
        let mut packet = self.link.from_client.rest().to_vec();
        if let Some(flags) = packet.get_mut(TLS_FLAG.0).filter(|_| tls.is_some()) {
            *flags &= !TLS_FLAG.1;
        }
        let login = &packet[HEADER_BYTES..];
        let terms = Terms::of_login(login).ok_or(Ending::Unread(Some("it insists on TLS or compression")))?;
        if self.may_lag() {
            self.connection.taps.lag.note_login(login);
        }
        self.pass_packet().await?;

        let answer = self.follow(Following::login(terms), false).await?;
        self.begin_session(terms, &answer).await?;
        self.flush().await.map(|()| terms)
    }

    /// A command as a request, with the number of locks that it takes, and its text.
    /// `None` if it can have no failure of its own, or is Plait's.
    fn request(&self, command: &[u8]) -> Option<(Request, i32, String)> {
        let without_text = |name: &str, may_be_refused| {
            Some((
                Request { may_be_refused, ..shape::request(Service::Sql, name, Kind::Setup) },
                0,
                name.to_owned(),
            ))
        };
        let text = match command[HEADER_BYTES] {
            com::QUERY => String::from_utf8_lossy(&command[HEADER_BYTES + 1..]).into_owned(),
            com::STMT_EXECUTE | BULK_EXECUTE => self.session.prepared.text(command)?.to_owned(),
            com::PING => return without_text("(ping)", false),
            com::RESET_CONNECTION => return without_text("(reset)", true),
            _ => return None,
        };

        let is_function =
            |name: &str| self.connection.taps.in_sweep(|it| it.naming.functions.contains(name)) == Some(true);
        let (mut request, locks) = shape::of_statement(&text, &is_function);
        request.tables = self.connection.taps.in_sweep(|it| it.naming.tables_in(&text)).unwrap_or_default();
        request.is_prepared = command[HEADER_BYTES] != com::QUERY;
        (!text.contains(PROBE_TABLE)).then_some((request, locks, text))
    }

    async fn pass_command(&mut self, terms: Terms, command: &[u8]) -> Step<()> {
        let code = command[HEADER_BYTES];
        self.link.send_to_node(command).await?;
        if code == com::STMT_CLOSE {
            self.session.prepared.close(command);
        }
        if LOG_DUMPS.contains(&code) {
            return Err(Ending::Unread(None));
        }

        let Some(answer) = Following::answer_to(code, terms) else { return Ok(()) };
        let answer = self.follow(answer, false).await?;
        self.session.prepared.add(command, &answer);
        if code == com::CHANGE_USER {
            self.begin_session(terms, &answer).await?;
        }
        self.flush().await
    }

    /// Replaces the packet that ends an answer by an error.
    fn fail_last_result(&mut self, failure: (u16, &str)) {
        let last = self.out.len() - rows::packets(&self.out).last().expect("an answer has an end").len();
        let error = error(self.out[last + SEQUENCE_AT], failure);
        self.out.splice(last.., error);
    }

    /// Answers a command with an error in the server's place. The earlier statements of a batch run, and keep their results.
    async fn refuse(
        &mut self,
        terms: Terms,
        command: &[u8],
        request: &Request,
        refusal: (u16, &str),
    ) -> Step<()> {
        if let Some(reset) = prepared::reset(command) {
            self.run_own(terms, &reset).await?;
        }
        match up_to_last_step(command, true).filter(|_| ![NOT_READY, READ_ONLY].contains(&refusal)) {
            Some(batch) => {
                let answer = self.ask(terms, &batch, false).await?;
                self.session.learn(request, 0, &answer);
                self.fail_last_result(refusal);
            }
            None => self.out = error(next_sequence(command), refusal),
        }

        let rolls_back =
            [CONFLICT, AMBIGUOUS].contains(&refusal) || refusal == READ_ONLY && request.may_commit;
        if rolls_back {
            let (answer, _) = self.run_own(terms, &query("ROLLBACK")).await?;
            self.session.learn(&Request { kind: Kind::Rollback, ..Request::default() }, 0, &answer);
        }

        let outcome = Outcome::Error(refusal.0.to_string());
        let is_open = !rolls_back && request.may_conflict;
        self.connection
            .answered(&mut self.link, Answered { outcome, is_open, ..Answered::default() })
            .await?;
        self.flush().await
    }

    async fn run(&mut self, terms: Terms, command: Vec<u8>) -> Step<()> {
        let Some((mut request, locks, text)) = self.request(&command) else {
            return self.pass_command(terms, &command).await;
        };
        let mut command = self.session.prepared.with_types(command);
        self.session.describe(&mut request, &text);

        let failure = self.connection.arrive(&mut self.link, request.clone(), &text, &command).await?;
        match failure {
            Some(Failure::Conflict) => return self.refuse(terms, &command, &request, CONFLICT).await,
            Some(Failure::AmbiguousRollback) => {
                return self.refuse(terms, &command, &request, AMBIGUOUS).await;
            }
            Some(Failure::LockTimeout) => return self.refuse(terms, &command, &request, LOCK_TIMEOUT).await,
            Some(Failure::AmbiguousCommit) => command = up_to_last_step(&command, false).unwrap_or(command),
            Some(Failure::StaleRead) => self.begin_lag().await,
            _ if self.connection.is_read_only() && request.needs_writable() => {
                return self.refuse(terms, &command, &request, READ_ONLY).await;
            }
            _ if request.may_be_refused && self.connection.is_refusing() => {
                return self.refuse(terms, &command, &request, NOT_READY).await;
            }
            _ => {}
        }

        let is_lost = matches!(failure, Some(Failure::AnswerLost | Failure::KillBeforeReply));
        let answer = match self.read_stale(terms, &command, &request, &text).await? {
            Some(answer) => answer,
            None => self.ask(terms, &command, is_lost).await?,
        };
        let mut answered = self.session.learn(&request, locks, &answer);
        answered.is_deadlock =
            answer.error == Some(CONFLICT.0) && is_deadlock(&String::from_utf8_lossy(&self.out));
        if self.connection.keeps_answer(request.kind) {
            answered.returned = rows::returned(&self.out, answer.rows, request.is_prepared);
        }
        if self.connection.is_refusing() && request.verb == "SHOW" {
            self.out = rows::not_ready(&self.out);
        }
        if command[HEADER_BYTES] == com::RESET_CONNECTION {
            self.begin_session(terms, &answer).await?;
        }

        let failure =
            self.connection.answered(&mut self.link, Answered { bytes: &self.out, ..answered }).await?;
        if failure == Some(Failure::AmbiguousCommit) {
            self.fail_last_result(AMBIGUOUS);
        }
        self.flush().await?;
        Connection::delivered(failure)
    }

    async fn serve(&mut self, terms: Option<Terms>, tls: Option<TlsAcceptor>) -> Step<!> {
        let terms = match terms {
            Some(terms) => terms,
            None => self.log_in(tls).await?,
        };
        loop {
            let bytes = self.client_packet().await?;
            if bytes == HEADER_BYTES {
                return Err(GARBLED);
            }

            let command = self.link.from_client.take(bytes);
            self.run(terms, command).await?;
        }
    }
}

/// Carries a connection to its end. Unless it has `begun`, the node's greeting comes first.
pub async fn carry<'a>(
    connection: Connection<'a>,
    client: &'a mut TcpStream,
    node: TcpStream,
    begun: Option<Begun>,
    tls: Option<TlsAcceptor>,
) -> Ending {
    let terms = begun.as_ref().map(|begun| begun.terms);
    let (first, prepared) = begun.map(|begun| (begun.bytes, begun.prepared)).unwrap_or_default();
    let link = Link::new(client, node, first);
    let mut tap = Tap { link, connection, session: Session::unknown(prepared), out: Vec::new() };

    let Err(ending) =
        if tap.connection.is_away() { Err(Ending::Closed) } else { tap.serve(terms, tls).await };
    if ending == Ending::Closed {
        tap.link.leave_node().await;
    }
    tap.connection.end(ending).await;
    // Either side may be gone already.
    let _ = tap.link.end(ending).await;
    ending
}
