//! Stale reads. Just before a commit, the tap opens a session with a snapshot, and that answers the readers for a while.

use super::prepared::ID;
use super::{Tap, packet, query};
use crate::link::{Inbox, Step};
use crate::request::{Kind, Request};
use plait_wire::mysql::auth::scramble;
use plait_wire::mysql::flag::{cap, com};
use plait_wire::mysql::follow::{self, Following, HEADER_BYTES, Terms, Turn};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The replica catches up so long after its first stale answer.
const LAG: Duration = Duration::from_secs(1);
/// A long lag lasts for this time, and for so many stale answers.
const LONG_LAG: Duration = Duration::from_secs(40);
const LONG_LAG_READS: u32 = 4;
/// A login begins with the client's capabilities and character set. They decide the form of each answer.
const LOGIN_HEAD_BYTES: usize = 32;
/// The place of the status flags in the packet that ends a result.
const STATUS_AT: usize = HEADER_BYTES + 3;
const NO_LAG: &str = "its reads could not be made stale";

#[derive(Default)]
pub(crate) struct Lag {
    /// The beginning of the newest login of a connection that can lag.
    login_head: Cell<Option<[u8; LOGIN_HEAD_BYTES]>>,
    replica: RefCell<Option<Rc<Mutex<Replica>>>>,
    /// The connections that have written or locked since then. Their node has the commit, because all apply in one order.
    writers: RefCell<BTreeSet<u64>>,
}

impl Lag {
    pub(super) fn note_login(&self, login: &[u8]) {
        self.login_head.set(login.first_chunk().copied());
    }

    pub(crate) fn end(&self) {
        self.replica.take();
    }
}

/// A session that sees the data of one moment.
struct Replica {
    node: TcpStream,
    inbox: Inbox,
    terms: Terms,
    first_read: Option<Instant>,
    reads: u32,
}

/// The payload of the row in the answer to a query for one value.
fn only_value(mut answer: &[u8]) -> Option<String> {
    let mut packets = Vec::new();
    while let Some(bytes) = follow::packet_bytes(answer) {
        packets.push(answer.split_off(..bytes)?);
    }
    Some(String::from_utf8_lossy(packets.iter().rev().nth(1)?.get(HEADER_BYTES + 1..)?).into_owned())
}

impl Replica {
    /// Counts a read, and returns true if it is still to be stale.
    fn lags(&mut self, is_long: bool) -> bool {
        self.reads += 1;
        let age = self.first_read.get_or_insert_with(Instant::now).elapsed();
        if is_long { age <= LONG_LAG || self.reads <= LONG_LAG_READS } else { age <= LAG }
    }

    async fn packet(&mut self) -> Option<Vec<u8>> {
        loop {
            match follow::packet_bytes(self.inbox.rest()) {
                Some(bytes) => return Some(self.inbox.take(bytes)),
                None => self.inbox.fill(&mut self.node).await.then_some(())?,
            }
        }
    }

    /// Returns the packets of the answer. `None` if the command fails.
    async fn ask(&mut self, command: &[u8]) -> Option<(Following, Vec<Vec<u8>>)> {
        self.node.write_all(command).await.ok()?;
        let (mut answer, mut packets) =
            (Following::answer_to(command[HEADER_BYTES], self.terms)?, Vec::new());
        loop {
            packets.push(self.packet().await?);
            if answer.read(&packets.last()?[HEADER_BYTES..])? != Turn::Server {
                return answer.error.is_none().then_some((answer, packets));
            }
        }
    }

    async fn log_in(&mut self, head: &[u8], [user, password]: &[String; 2]) -> Option<()> {
        // The salt has two parts, at fixed distances from the end of the server's version.
        let greeting = self.packet().await?;
        let fields = greeting[HEADER_BYTES..].splitn(2, |byte| *byte == 0).nth(1)?;
        let proof = scramble(password, &[fields.get(4..12)?, fields.get(31..43)?].concat().try_into().ok()?);

        let (flags, rest) = head.split_first_chunk()?;
        let flags =
            u32::from_le_bytes(*flags) & !(cap::CONNECT_WITH_DB | cap::CONNECT_ATTRS) | cap::PLUGIN_AUTH;
        let login = [
            &flags.to_le_bytes(),
            rest,
            user.as_bytes(),
            &[0, proof.len() as u8],
            &proof,
            b"mysql_native_password\0",
        ];
        self.node.write_all(&packet(1, &login.concat())).await.ok()?;
        (self.packet().await?.get(HEADER_BYTES) == Some(&0)).then_some(())
    }

    async fn open(address: SocketAddr, head: &[u8], login: &[String; 2]) -> Option<Replica> {
        let (node, terms) = (TcpStream::connect(address).await.ok()?, Terms::of_login(head)?);
        let mut replica = Replica { node, inbox: Inbox::default(), terms, first_read: None, reads: 0 };
        replica.log_in(head, login).await?;
        replica.ask(&query("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")).await?;
        replica.ask(&query("START TRANSACTION WITH CONSISTENT SNAPSHOT")).await.map(|_| replica)
    }

    /// Runs a reader's command, in that reader's database and with its settings.
    async fn read(
        &mut self,
        database: &str,
        settings: &[String],
        command: &[u8],
        text: &str,
    ) -> Option<(Following, Vec<Vec<u8>>)> {
        // A reader may have no database, and some settings can't change in a transaction.
        self.ask(&packet(0, &[&[com::INIT_DB], database.as_bytes()].concat())).await;
        for setting in settings.iter().filter(|it| !it.to_ascii_lowercase().contains("autocommit")) {
            self.ask(&query(setting)).await;
        }

        let mut command = command.to_vec();
        if command[HEADER_BYTES] != com::QUERY {
            let (prepared, _) =
                self.ask(&packet(0, &[&[com::STMT_PREPARE], text.as_bytes()].concat())).await?;
            command[ID].copy_from_slice(&prepared.statement?.to_le_bytes());
            // A cursor's rows would be fetched from the wrong session.
            (command.get(ID.end) == Some(&0)).then_some(())?;
        }
        self.ask(&command).await
    }
}

/// True if the last of these statements that sets `wsrep_sync_wait` makes reads wait for the replica.
fn waits_for_replica<'a>(statements: impl DoubleEndedIterator<Item = &'a str>) -> bool {
    let value = |statement: &str| {
        let lower = statement.to_ascii_lowercase();
        let mut words = lower.split_once("wsrep_sync_wait")?.1.split(|c: char| !c.is_alphanumeric());
        words.find(|word| !word.is_empty())?.parse::<u8>().ok()
    };
    statements.rev().find_map(value).is_some_and(|bits| bits & 1 == 1)
}

impl Tap<'_> {
    pub(super) fn may_lag(&self) -> bool {
        self.connection.origin.is_for_reader
            || self.connection.taps.in_sweep(|sweep| sweep.settings.lags_everywhere) == Some(true)
    }

    pub(super) async fn begin_lag(&mut self) {
        let taps = self.connection.taps;
        taps.lag.writers.replace([self.connection.number].into());
        let open = async {
            let login = taps.in_sweep(|sweep| sweep.settings.login.clone())?;
            Replica::open(self.link.node_address()?, &taps.lag.login_head.get()?, &login).await
        };
        match open.await {
            Some(replica) => drop(taps.lag.replica.replace(Some(Rc::new(Mutex::new(replica))))),
            None => self.connection.doubt(NO_LAG),
        }
    }

    /// Answers a reader from the snapshot, if there is one now. The answer's packets are then in `out`.
    pub(super) async fn read_stale(
        &mut self,
        terms: Terms,
        command: &[u8],
        request: &Request,
        text: &str,
    ) -> Step<Option<Following>> {
        if !self.may_lag() {
            return Ok(None);
        }
        let (number, lag) = (self.connection.number, &self.connection.taps.lag);
        if request.kind > Kind::Read || request.may_conflict {
            lag.writers.borrow_mut().insert(number);
        }
        let is_writer = !self.connection.origin.is_for_reader && lag.writers.borrow().contains(&number);

        if request.ends_transaction || request.kind == Kind::Rollback || !self.session.is_in_transaction() {
            self.session.has_stale_snapshot = false;
        }

        let settings = &mut self.session.settings;
        if request.kind == Kind::Setup && request.verb == "SET" {
            settings.retain(|known| known != text);
            settings.push(text.to_owned());
        }

        let waits = waits_for_replica(settings.iter().map(String::as_str).chain([text]));
        let replica = self.connection.taps.lag.replica.borrow().clone();
        let Some(replica) = replica.filter(|_| request.kind == Kind::Read && !waits && !is_writer) else {
            return Ok(None);
        };
        let mut replica = replica.lock().await;
        let is_long = self.connection.taps.in_sweep(|sweep| sweep.settings.lags_long) == Some(true);
        if !replica.lags(is_long) && !self.session.has_stale_snapshot {
            return Ok(None);
        }

        // At REPEATABLE READ, a transaction keeps its first snapshot after the replica has caught up.
        let is_read_committed =
            self.session.settings.iter().any(|it| it.to_ascii_lowercase().contains("committed"));
        self.session.has_stale_snapshot = is_long && self.session.is_in_transaction() && !is_read_committed;

        let database =
            only_value(&self.run_own(terms, &query("SELECT DATABASE()")).await?.1).unwrap_or_default();
        let read = replica.read(&database, &self.session.settings, command, text).await;
        let Some((mut answer, mut packets)) = read.filter(|_| replica.terms == terms) else {
            self.connection.doubt(NO_LAG);
            return Ok(None);
        };

        // The reader must not take the snapshot's transaction for its own.
        answer.status = None;
        if let Some(flags) = packets.last_mut().and_then(|last| last.get_mut(STATUS_AT)) {
            *flags = self.session.status.to_le_bytes()[0];
        }
        self.out = packets.concat();
        Ok(Some(answer))
    }
}
