//! Serves MySQL clients. Each connection has a task that moves bytes between the socket, the codec and the
//! machine.
//!
//! An idle connection needs little memory: all connections read into one shared buffer, and a large reply
//! buffer is freed after sending. A connection runs one command at a time, and reads at most one packet
//! ahead.
//! A long answer is sent in parts, and each part is produced only after the client has read the previous
//! part. So a client that stops reading holds only one part in memory, and is disconnected after
//! `net_write_timeout`.

pub mod addresses;
mod columns;
mod files;
mod login;
mod slow_log;
mod timing;
pub mod traffic;

use super::accept::Door;
use super::brake::Brake;
use super::places::{Place, Places};
use super::{Shared, admits_soon, watch_memory};
use crate::config::{Config, Host, Sql};
use crate::inbox::{Answer, Asked, Doors, ReplyTo};
use crate::lines::{Lines, SLOW_LOG};
use crate::net::Net;
use crate::sys;
use crate::task;
use addresses::{ClientAddresses, PendingAddress};
use columns::{Shape, column};

use plait_base::{ClusterId, Slot};
use plait_proto::tls::Socket;
use plait_sql::{self as store, Charset};
use plait_wire::mysql::{Cell, Column, Command, Connection, Event, Hello, Okay, Param, Stored, auth};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, Sleep, sleep_until, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;

/// Largest buffer that is kept for the next reply.
const KEPT_BYTES_MAX: usize = 4 << 10;
const SCRATCH_BYTES: usize = 32 << 10;
/// A value of a request is copied about so many times on its way into a row.
const REQUEST_COPIES: u64 = 6;
/// Estimated overhead of a row in addition to its cells, in bytes.
const ROW_BYTES: usize = 8;
/// `LAST_WORDS_MAX` is how long a refused client may take to read the error. `REFUSALS_MAX` limits the number
/// of concurrent refusals.
const LAST_WORDS_MAX: Duration = Duration::from_secs(1);
pub const REFUSALS_MAX: usize = 64;
/// Minimum number of bytes that a client must read within each `net_write_timeout`.
const BLOCK_BYTES: usize = 64 << 10;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = RefCell::new(vec![0; SCRATCH_BYTES]);
}

pub(super) fn serve<N: Net>(shared: &Shared, door: Door<N>, tasks: &mut JoinSet<()>) {
    let Config { cluster, slot, sql, host, data_dir, .. } = shared.config;
    let plain = MysqlDoor::new(shared.doors.clone(), (*cluster, *slot), sql, host);
    let slow_log = shared.lines.clone().map(|lines| (lines, data_dir.join(SLOW_LOG)));
    let addresses = shared.sql_addresses.clone();
    task::spawn_in(
        tasks,
        MysqlDoor { tls: shared.sql_tls.clone(), slow_log, addresses, ..plain }.serve(door),
    );
}

/// The server's side of TLS. `None` if it is off.
pub fn acceptor(sql: &crate::config::Sql) -> Result<Option<TlsAcceptor>, String> {
    if sql.tls { plait_proto::tls::acceptor(&sql.tls_cert, &sql.tls_key) } else { Ok(None) }
}

/// State that all connections share.
pub struct MysqlDoor {
    doors: Doors,
    cluster: ClusterId,
    slot: Slot,
    database: String,
    collation: store::Collation,
    version: store::ServerVersion,
    globals: store::Globals,
    users: BTreeMap<String, Stored>,
    brake: Brake,
    addresses: ClientAddresses,
    tls: Option<TlsAcceptor>,
    slow_log: Option<(Lines, std::path::PathBuf)>,
    /// Permits for the files of LOAD DATA.
    files: Semaphore,
    packet_bytes_max: usize,
    login_timeout: Duration,
    patience: store::Patience,
    places: Arc<Places>,
}

impl MysqlDoor {
    pub fn new(doors: Doors, (cluster, slot): (ClusterId, Slot), sql: &Sql, host: &Host) -> MysqlDoor {
        let seconds = |span: Duration| u32::try_from(span.as_secs()).unwrap_or(u32::MAX).max(1);
        let patience = store::Patience {
            wait_s: seconds(host.sql_wait_timeout),
            write_s: seconds(host.sql_write_timeout),
            slow_us: host.sql_long_query_time.as_micros() as u64,
            ..store::Patience::default()
        };
        let users = sql.users.iter().map(|(user, password)| (user.clone(), auth::stored(password))).collect();
        MysqlDoor {
            doors,
            cluster,
            slot,
            database: sql.database.clone(),
            collation: sql.collation,
            version: sql.version,
            globals: sql.globals.clone(),
            users,
            brake: Brake::default(),
            addresses: ClientAddresses::default(),
            tls: None,
            slow_log: None,
            files: Semaphore::new(files::FILES_MAX),
            packet_bytes_max: host.sql_packet_bytes_max,
            login_timeout: host.sql_login_timeout,
            patience,
            places: Places::new(host.connections_max["sql"], host.sql_strangers_max),
        }
    }

    /// Accepts connections until the future is dropped. Connections above the limit get error 1040.
    pub async fn serve<N: Net>(self, door: Door<N>) {
        let _ = self.doors.sql_places.set(Arc::clone(&self.places));
        let shared = Arc::new(self);
        // Connection ids start at the slot number and increase by three. So they are unique across nodes, as
        // `IS_USED_LOCK` requires.
        let first = u32::from(shared.slot.get());
        let mut next = first;
        let refusals = Arc::new(Semaphore::new(REFUSALS_MAX));
        loop {
            let (mut stream, from) = door.accept().await;
            shared.doors.traffic.connections.add(1);
            let number = next;
            next = next.checked_add(3).unwrap_or(first);
            let Some(place) = shared.places.enter(number, shared.doors.session()) else {
                // If many connections arrive at once, some are closed without an error message, to save file descriptors.
                let Ok(permit) = refusals.clone().try_acquire_owned() else { continue };
                let mut out = Vec::new();
                Connection::refuse(1040, &shared.too_many(), &mut out);
                task::spawn(async move {
                    let last_words = async {
                        stream.write_all(&out).await?;
                        stream.shutdown().await
                    };
                    let _ = timeout(LAST_WORDS_MAX, last_words).await;
                    drop(permit);
                });
                continue;
            };
            let shared = shared.clone();
            let is_other_user = door.net().is_other_user(&stream);
            task::spawn(async move {
                let end = place.end();
                let client = Talk::new(shared, stream, from.ip(), is_other_user, place);
                let ended = tokio::select! {
                    biased;
                    ended = client.run() => ended,
                    () = end.notified() => Err(io::Error::new(io::ErrorKind::ConnectionAborted, "it was sent away")),
                };
                if let Err(error) = ended {
                    tracing::debug!(%from, %error, "a MySQL client's connection ended");
                }
            });
        }
    }

    fn too_many(&self) -> String {
        format!("Too many connections: {} are open (host.sql_connections_max)", self.places.clients_max())
    }
}

/// One client's connection.
struct Talk<S> {
    shared: Arc<MysqlDoor>,
    stream: Socket<S>,
    host: String,
    /// Present until the first login, which takes `host` from it.
    address: Option<PendingAddress>,
    /// See [`Net::is_other_user`].
    is_other_user: bool,
    place: Place,
    conn: Connection,
    out: Vec<u8>,
    /// What the session was told about its client at the login.
    client: store::Client,
    texts: store::Texts,
    to: mpsc::UnboundedSender<Answer>,
    answers: mpsc::UnboundedReceiver<Answer>,
    logged_in: bool,
    has_quit: bool,
    /// True while a prepared statement runs. Its rows are sent in the binary format.
    binary: bool,
    /// Columns of a result that is written in parts.
    open: Option<Shape>,
    /// True when the machine has ended the session.
    over: bool,
    patience: store::Patience,
    in_transaction: bool,
    silence: Silence,
    timing: timing::Timing,
}

/// Detects that a client has been idle for too long. The clock is read eight times per time-out period, not
/// at each statement. So the disconnect may be late by up to a quarter of the time-out.
struct Silence {
    alarm: Pin<Box<Sleep>>,
    max: Duration,
    since: Instant,
    /// True if the client has sent something since the clock was last read.
    heard: bool,
}

impl Silence {
    fn new(max: Duration) -> Silence {
        let now = Instant::now();
        Silence { alarm: Box::pin(sleep_until(now + max / 8)), max, since: now, heard: false }
    }

    /// Returns once the client has been silent for `max`. May be dropped and called again.
    async fn lasts(&mut self, max: Duration) {
        if max != self.max {
            *self = Silence::new(max);
        }
        loop {
            self.alarm.as_mut().await;
            let now = Instant::now();
            if std::mem::take(&mut self.heard) {
                self.since = now;
            } else if now - self.since >= max {
                return;
            }
            self.alarm.as_mut().reset(now + max / 8);
        }
    }
}

impl<S> Drop for Talk<S> {
    fn drop(&mut self) {
        self.shared.doors.traffic.aborted_connects.add(usize::from(!self.logged_in));
        self.shared.doors.traffic.aborted_clients.add(usize::from(self.logged_in && !self.has_quit));
        self.shared.doors.close(self.place.session());
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Talk<S> {
    fn new(shared: Arc<MysqlDoor>, stream: S, peer: IpAddr, is_other_user: bool, place: Place) -> Talk<S> {
        let mut salt = [0; 20];
        sys::random(&mut salt);
        let packet_bytes_max = shared.packet_bytes_max;
        let version = shared.version.announced();
        let hello = Hello { version: &version, connection: place.number(), salt, packet_bytes_max };
        let mut out = Vec::new();
        let conn = Connection::open_offering(hello, shared.tls.is_some(), &mut out);
        let (to, answers) = mpsc::unbounded_channel();
        let patience = shared.patience;
        let address = Some(shared.addresses.register(&out, peer));
        Talk {
            shared,
            stream: Socket::Plain(stream),
            host: peer.to_string(),
            address,
            is_other_user,
            place,
            conn,
            out,
            client: store::Client::default(),
            texts: store::Texts::default(),
            to,
            answers,
            logged_in: false,
            has_quit: false,
            binary: false,
            open: None,
            over: false,
            patience,
            in_transaction: false,
            silence: Silence::new(Duration::from_secs(patience.wait_s.into())),
            timing: timing::Timing::default(),
        }
    }

    async fn run(mut self) -> io::Result<()> {
        let login_end = Instant::now() + self.shared.login_timeout;
        let shared = Arc::clone(&self.shared);
        let mut drained = pin!(shared.doors.drained());
        loop {
            while let Some(event) = self.conn.next(&mut self.out) {
                match event {
                    Ok(event) => self.event(event).await?,
                    Err(why) => {
                        self.write().await?;
                        return Err(io::Error::new(io::ErrorKind::InvalidData, why.to_string()));
                    }
                }
                if self.conn.closed() || self.over {
                    break;
                }
            }
            self.write().await?;
            if self.conn.closed() || self.over {
                return self.hang_up().await;
            }
            if let (Some(early), Some(acceptor)) = (self.conn.begin_tls(), &shared.tls) {
                timeout_at(login_end, self.stream.secure(acceptor, &early)).await??;
            }
            let read = if self.logged_in {
                let (silence_max, held) = (self.silence_max(), self.conn.held_bytes());
                tokio::select! {
                    biased;
                    read = read(&mut self.stream, &mut self.conn) => read,
                    () = self.silence.lasts(silence_max) => return self.leave().await,
                    error = watch_memory(&shared.doors.budget, held), if held > 0 => return Err(error),
                    answer = self.answers.recv() => {
                        // No command is running, so a message from the machine can only mean that the session has ended.
                        self.over |= matches!(answer, Some(Answer::Hangup { .. }) | None);
                        continue;
                    }
                    () = drained.as_mut(), if self.conn.idle() => {
                        self.over = true;
                        continue;
                    }
                }
            } else {
                match timeout_at(login_end, read(&mut self.stream, &mut self.conn)).await {
                    Ok(read) => read,
                    Err(_) => return Err(io::Error::new(io::ErrorKind::TimedOut, "the login took too long")),
                }
            };
            match read? {
                0 => return Ok(()),
                bytes => self.received(bytes).await,
            }
            self.silence.heard = true;
        }
    }

    /// Counts bytes that were read, and refuses their request if the node can't spare the memory for it.
    async fn received(&mut self, bytes: usize) {
        let Doors { traffic, budget, .. } = &self.shared.doors;
        traffic.bytes_received.add(bytes);
        let held = self.conn.held_bytes() as u64;
        if held > budget.modest_bytes() && !admits_soon(budget, REQUEST_COPIES * held).await {
            let why = budget.refusal("The request", "Send less at once");
            self.conn.break_off(plait_wire::mysql::Error::NoMemory { why });
        }
    }

    /// How long the client may be silent in its present state.
    fn silence_max(&self) -> Duration {
        let store::Patience { wait_s, idle_transaction_s, read_s, .. } = self.patience;
        let seconds = match () {
            () if !self.conn.idle() => read_s,
            () if self.in_transaction && idle_transaction_s > 0 => wait_s.min(idle_transaction_s),
            () => wait_s,
        };
        Duration::from_secs(seconds.into())
    }

    /// Ends the connection of a client that was silent for too long. Its transaction is rolled back.
    async fn leave(&mut self) -> io::Result<()> {
        let why = "The client was disconnected by the server because of inactivity. \
                   See wait_timeout and interactive_timeout for configuring this behavior.";
        tracing::info!(host = self.host, number = self.place.number(), "an idle client was disconnected");
        self.conn.leave(4031, "HY000", why, &mut self.out);
        self.write().await?;
        self.hang_up().await
    }

    /// Closes the socket. TLS first writes a last message, which a client might never read.
    async fn hang_up(&mut self) -> io::Result<()> {
        timeout(LAST_WORDS_MAX, self.stream.shutdown()).await?
    }

    async fn write(&mut self) -> io::Result<()> {
        if !self.out.is_empty() {
            // Usually the kernel accepts all bytes at once, so try first without a timer.
            let mut sent = poll_fn(|cx| match Pin::new(&mut self.stream).poll_write(cx, &self.out) {
                Poll::Ready(sent) => Poll::Ready(sent),
                Poll::Pending => Poll::Ready(Ok(0)),
            })
            .await?;
            let within = Duration::from_secs(self.patience.write_s.into());
            while sent < self.out.len() {
                let end = self.out.len().min(sent + BLOCK_BYTES);
                let late = |_| io::Error::new(io::ErrorKind::TimedOut, "it did not read its answer in time");
                tokio::select! {
                    biased;
                    written = timeout(within, self.stream.write_all(&self.out[sent..end])) => written.map_err(late)??,
                    error = watch_memory(&self.shared.doors.budget, self.out.len()) => return Err(error),
                }
                sent = end;
            }
            if self.stream.buffers() {
                timeout(within, self.stream.flush()).await??;
            }
            self.shared.doors.traffic.bytes_sent.add(sent);
            self.out.clear();
            if self.out.capacity() > KEPT_BYTES_MAX {
                self.out = Vec::new();
            }
        }
        Ok(())
    }

    async fn event(&mut self, event: Event) -> io::Result<()> {
        match event {
            Event::Login(login) => self.login(login).await,
            Event::Command(Command::Query(text)) => {
                let multi = self.conn.multi_statements();
                self.timing.begin(&text);
                self.answer(store::Request::Sql { text, multi }, None).await
            }
            Event::Command(Command::Prepare(text)) => {
                let beginning = timing::beginning(&text).to_owned();
                match self.ask(store::Request::Prepare(text)).await? {
                    Ok(store::Reply { prepared: Some(made), .. }) => {
                        self.timing.prepare(made.number, beginning);
                        let schema = &self.shared.database;
                        let columns: Vec<Column> =
                            made.columns.iter().map(|head| column(schema, head)).collect();
                        self.conn.prepared(made.number, made.params, &columns, &mut self.out);
                    }
                    answer => self.tell(answer, None),
                }
                Ok(())
            }
            Event::Command(Command::Execute { number, params }) => {
                let params = params.into_iter().map(|value| param(value, self.texts.client)).collect();
                self.binary = true;
                self.timing.begin_prepared(number);
                let answered = self.answer(store::Request::Execute { number, params }, None).await;
                self.binary = false;
                answered
            }
            Event::Command(Command::CloseStatement(number)) => {
                self.timing.close(Some(number));
                self.ask(store::Request::Close(number)).await?.map(drop).or(Ok(()))
            }
            Event::Command(Command::InitDb(name)) => {
                let text = format!("USE `{}`", name.replace('`', "``"));
                self.answer(store::Request::Sql { text, multi: false }, Some(&name)).await
            }
            Event::Command(Command::FieldList { table, pattern }) => self.field_list(table, &pattern).await,
            Event::Command(Command::Statistics) => {
                self.conn.text("Plait; SHOW STATUS has statistics", &mut self.out);
                Ok(())
            }
            Event::Command(Command::ResetConnection) => {
                self.timing.close(None);
                let client = store::Client { keeps_database: true, ..self.client.clone() };
                let answer = self.ask(store::Request::Attach(Box::new(client))).await?;
                self.tell(answer, None);
                Ok(())
            }
            Event::Command(Command::Quit) => {
                self.has_quit = true;
                Ok(())
            }
        }
    }

    /// Sends a request to the machine and writes the answer. Each part is sent after the client has read the
    /// previous part.
    async fn answer(&mut self, request: store::Request, schema: Option<&str>) -> io::Result<()> {
        let mut answer = self.ask(request).await?;
        let took = self.timing.end(&answer, &self.shared.doors.slow);
        let took = took.filter(|took| took.as_micros() >= self.patience.slow_us.into());
        let mut slow = took.map(|took| slow_log::Slow { took, ..Default::default() });
        loop {
            if let Ok(reply) = &mut answer
                && let Some(wanted) = reply.wants_file.take()
            {
                reply.results.iter().for_each(|result| self.result(result, Okay::default(), true, false));
                answer = self.load(*wanted).await?;
            }
            let rest = answer.as_ref().map_or(store::Rest::Nothing, |reply| reply.rest);
            slow.iter_mut().for_each(|slow| slow.count(&answer));
            self.tell(answer, schema);
            if rest == store::Rest::Nothing {
                self.log_slow(slow);
                return Ok(());
            }
            self.write().await?;
            answer = self.ask(store::Request::More).await?;
        }
    }

    /// Sends a request to the machine, and watches meanwhile whether the client goes away.
    async fn ask(&mut self, request: store::Request) -> io::Result<Result<store::Reply, store::Error>> {
        let reply = ReplyTo { to: self.to.clone(), id: 0, lane: 0 };
        let request = plait_replica::Request::Store(request);
        let gone = |_| io::Error::new(io::ErrorKind::ConnectionAborted, "the node is over");
        let asked = Asked::Request { session: self.place.session(), request, reply };
        self.shared.doors.asked.send(asked).await.map_err(gone)?;
        loop {
            let ahead = self.conn.wants();
            tokio::select! {
                biased;
                answer = self.answers.recv() => match answer {
                    Some(Answer::Reply { reply, .. }) => {
                        // If the session has ended, its `Hangup` comes directly after the last reply.
                        self.over = matches!(self.answers.try_recv(), Ok(Answer::Hangup { .. }));
                        return Ok(reply.into_sql());
                    }
                    Some(Answer::Hangup { .. }) => self.over = true,
                    None => return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "the node is over")),
                },
                read = read(&mut self.stream, &mut self.conn), if ahead => {
                    match read? {
                        0 => return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the client went away")),
                        bytes => self.received(bytes).await,
                    }
                }
            }
        }
    }

    /// Writes the answer to a command. `schema`: the database that the command chose.
    fn tell(&mut self, answer: Result<store::Reply, store::Error>, schema: Option<&str>) {
        match answer {
            Ok(mut reply) => {
                self.client.database = reply.selected.take().or(self.client.database.take());
                (self.in_transaction, self.patience) = (reply.in_transaction, reply.patience);
                self.set_texts(reply.texts);
                self.conn.set_status(reply.in_transaction, reply.autocommit, reply.backslash);
                let gtid = reply.seqno.map(|seqno| format!("{}:{}", self.shared.cluster, seqno));
                let plain =
                    Okay { gtid: gtid.as_deref(), schema, warnings: reply.warnings, ..Okay::default() };
                if reply.results.is_empty() {
                    return self.conn.ok(&plain, false, &mut self.out);
                }
                let last = reply.results.len() - 1;
                for (n, result) in reply.results.iter().enumerate() {
                    let goes_on = n == last && reply.rest == store::Rest::Rows;
                    self.result(result, plain, n < last || reply.rest == store::Rest::Results, goes_on);
                }
            }
            Err(error) => {
                let (done, error) = match error {
                    store::Error::After { done, error } => (done, *error),
                    error => (Vec::new(), error),
                };
                for result in &done {
                    self.result(result, Okay::default(), true, false);
                }
                self.open = None;
                let (code, state) = error.code();
                self.conn.err(code, state, &error.mysql_text(&self.shared.database), &mut self.out);
            }
        }
    }

    fn set_texts(&mut self, texts: store::Texts) {
        self.texts = texts;
        self.conn.set_decoder((texts.client == Charset::Latin1).then_some(from_latin1));
    }

    /// The character set into which the texts of results are converted; `None` if they are sent as UTF-8. A cluster that
    /// compares bytes has never replaced the characters that `utf8mb3` and `ascii` lack, and does not begin to.
    fn results_charset(&self) -> Option<Charset> {
        let narrows = |charset| {
            matches!(charset, Charset::Utf8mb3 | Charset::Ascii) && !self.shared.collation.is_bytewise()
        };
        self.texts.results.filter(|charset| *charset == Charset::Latin1 || narrows(*charset))
    }

    /// Writes one result. `more` is true if another result follows. `goes_on` is true if more rows of the same
    /// result follow.
    fn result(&mut self, result: &store::StepResult, plain: Okay, more: bool, goes_on: bool) {
        match result {
            store::StepResult::Done(done) => {
                let okay = Okay {
                    affected: done.affected,
                    insert_id: done.insert_id as u64,
                    info: &done.info,
                    ..plain
                };
                self.conn.ok(&okay, more, &mut self.out);
            }
            store::StepResult::Rows(rows) => {
                let outs = rows.columns.first().is_some_and(|head| head.table == store::OUT_PARAMETERS);
                self.conn.set_out_parameters(outs && self.binary);
                let shape = self.open.take().unwrap_or_else(|| {
                    let mut columns: Vec<Column> =
                        rows.columns.iter().map(|head| column(&self.shared.database, head)).collect();
                    let charset = self.results_charset();
                    columns
                        .iter_mut()
                        .for_each(|column| column.collation = charset.map(|it| it.default_collation().id()));
                    self.conn.begin_rows(&columns, &mut self.out);
                    Shape::of(&columns, charset)
                });
                // Estimate the size as the cell data plus a fixed overhead per row.
                self.out.reserve(rows.rows.bytes() + rows.rows.len() * ROW_BYTES);
                shape.write(&rows.rows, self.binary, &mut self.conn, &mut self.out);
                if goes_on {
                    self.open = Some(shape);
                } else {
                    self.conn.end_rows(plain.warnings, more, &mut self.out);
                }
                self.conn.set_out_parameters(false);
            }
        }
    }

    /// Answers `COM_FIELD_LIST`. The `mariadb` client sends it for each table, for auto-completion of names.
    async fn field_list(&mut self, table: String, pattern: &str) -> io::Result<()> {
        let text = format!("SELECT * FROM `{}` LIMIT 0", table.replace('`', "``"));
        match self.ask(store::Request::Sql { text, multi: false }).await? {
            Ok(reply) => {
                let rows = reply.results.into_iter().find_map(|result| match result {
                    store::StepResult::Rows(rows) => Some(rows),
                    store::StepResult::Done(_) => None,
                });
                let heads = rows.unwrap_or_default().columns;
                let pattern = if pattern.is_empty() { "%".to_owned() } else { pattern.to_lowercase() };
                let fitting = heads.iter().filter(|head| {
                    store::like(&head.name.to_lowercase(), &pattern, store::Collation::default())
                });
                let fields = fitting.map(|head| (column(&self.shared.database, head), Cell::Null));
                self.conn.fields(fields, &mut self.out);
            }
            Err(error) => self.tell(Err(error), None),
        }
        Ok(())
    }
}

/// Reads from the socket into the codec. 0 means that the client has closed the connection.
async fn read<S: AsyncRead + Unpin>(stream: &mut S, conn: &mut Connection) -> io::Result<usize> {
    poll_fn(|cx| {
        SCRATCH.with_borrow_mut(|scratch| {
            let mut buf = ReadBuf::new(scratch);
            ready!(Pin::new(&mut *stream).poll_read(cx, &mut buf))?;
            conn.feed(buf.filled());
            Poll::Ready(Ok(buf.filled().len()))
        })
    })
    .await
}

pub(super) fn from_latin1(bytes: &[u8]) -> String {
    Charset::Latin1.decode_lossy(bytes).into_owned()
}

fn param(param: Param, charset: Charset) -> store::Param {
    match param {
        Param::Text(text) if charset == Charset::Latin1 => store::Param::Text(from_latin1(text.as_bytes())),
        Param::Null => store::Param::Null,
        Param::Int(n) => store::Param::Int(n),
        Param::UInt(n) => store::Param::UInt(n),
        Param::Double(n) => store::Param::Double(n.to_bits()),
        Param::Date(text) => store::Param::Date(text),
        Param::DateTime(text) => store::Param::DateTime(text),
        Param::Time(text) => store::Param::Time(text),
        Param::Decimal(digits) => store::Param::Decimal(digits),
        Param::Text(text) => store::Param::Text(text),
        Param::Bytes(bytes) => store::Param::Bytes(bytes),
    }
}
