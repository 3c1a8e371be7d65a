//! Moves bytes between the socket of one Redis client, the parser and the machine.
//!
//! All complete commands received so far go to the machine as one batch. The next batch follows only after
//! the answers are written, so a client that does not read gets no further answers. A subscriber receives
//! messages without sending a command; if too many messages are queued, it is disconnected.
//! If the client is a [`relay`](plait_proto::relay), the answers are sent in frames.

use super::{Peer, Port};
use crate::edge::places::Place;
use crate::edge::watch_memory;
use crate::inbox::Asked;
use bytes::{Buf, BytesMut};
use plait_base::Budget;
use plait_proto::other_users::{self, PUBLIC_PASSWORD};
use plait_proto::relay::{GREETING, Kind};
use plait_replica::CacheInput;
use plait_replica::cache::{BarredPassword, End, Pipeline, Sent, Then};
use plait_wire::resp::{Commands, Limits, Parser};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Minimum free space in the buffer before each read, in bytes.
const READ_BYTES: usize = 16 << 10;
/// Maximum bytes read ahead while earlier commands run. Further input waits in the kernel's buffer.
const AHEAD_BYTES: usize = 1 << 20;
/// Most bytes that a connection writes in one turn. The main loop waits for the turns of all connections.
const TURN_BYTES: usize = 256 << 10;
/// The most that a client may send while it does not read its answers.
const UNREAD_INPUT_BYTES_MAX: usize = 256 << 20;
/// Time-out for a client that neither reads its answers nor sends anything.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a client may go on sending a command that was refused.
const REST_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a client may take to log in. A person may type the password into `redis-cli`.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The channel from the machine to one client.
#[derive(Debug)]
pub struct Outbox {
    to: mpsc::UnboundedSender<Sent>,
    /// Bytes in the channel.
    waiting: Arc<AtomicUsize>,
    end: Arc<Notify>,
    budget: Budget,
}

impl Outbox {
    /// Queues bytes for the client. If more than `bytes_max` are already queued (0: no limit), or more than the
    /// node's budget allows, ends the connection and returns false.
    pub fn send(&self, sent: Sent, bytes_max: usize) -> bool {
        let waiting = self.waiting.fetch_add(size_of::<Sent>() + sent.bytes.len(), Relaxed);
        if bytes_max > 0 && waiting > bytes_max || !self.budget.admits(waiting as u64) {
            self.end.notify_one();
            return false;
        }
        // Sending fails only if the client has disconnected, so ignore the error.
        let _ = self.to.send(sent);
        true
    }
}

/// Serves a client until its connection ends, as if it had begun with the bytes `first`. If the primary hands over, returns
/// the bytes that the next one must get first.
pub(super) async fn serve<S: AsyncRead + AsyncWrite>(
    port: &Port,
    door: plait_replica::cache::Door,
    stream: S,
    from: Peer,
    place: &Place,
    first: &[u8],
) -> io::Result<Option<Vec<u8>>> {
    let (to, answers) = mpsc::unbounded_channel();
    let waiting = Arc::new(AtomicUsize::new(0));
    let to =
        Outbox { to, waiting: Arc::clone(&waiting), end: place.end(), budget: port.doors.budget.clone() };
    let public = || BarredPassword { password: PUBLIC_PASSWORD, why: other_users::refusal("cache.password") };
    let barred = from.is_other_user.then(|| Box::new(public()));
    let input =
        CacheInput::Open { door, address: from.address.to_string(), local: port.local.clone(), barred };
    let (reader, writer) = tokio::io::split(stream);
    let mut talk = Talk {
        port,
        place,
        reader,
        writer,
        answers,
        waiting,
        buffer: BytesMut::from(first),
        is_relay: None,
        has_grown: false,

        has_ended: false,
        login_by: (port.auth || !place.log_in()).then(|| Instant::now() + LOGIN_TIMEOUT),
    };
    talk.ask(Asked::CacheOpened { client: place.session(), input, to }).await?;
    talk.run().await
}

/// Lets the node's other tasks run after a read or write of many bytes, because the next one may be ready at once.
async fn give_way(bytes: usize) {
    if bytes >= TURN_BYTES {
        tokio::task::yield_now().await;
    }
}

struct Talk<'a, S> {
    port: &'a Port,
    place: &'a Place,
    reader: ReadHalf<S>,
    writer: WriteHalf<S>,
    answers: mpsc::UnboundedReceiver<Sent>,
    waiting: Arc<AtomicUsize>,
    /// Bytes received from the client and not yet passed to the machine.
    buffer: BytesMut,
    /// `None` until the first bytes have shown what the client is.
    is_relay: Option<bool>,
    /// True if the buffer is too large to be kept once it is empty.
    has_grown: bool,

    /// True if the client will send nothing more. Its commands still run.
    has_ended: bool,
    /// Deadline for the login; `None` once the client has logged in.
    login_by: Option<Instant>,
}

impl<S> Drop for Talk<'_, S> {
    fn drop(&mut self) {
        self.port.doors.close(self.place.session());
    }
}

impl<S: AsyncRead + AsyncWrite> Talk<'_, S> {
    async fn run(&mut self) -> io::Result<Option<Vec<u8>>> {
        let (mut parser, mut state) = (Parser::default(), Then::Idle);
        loop {
            self.greet().await?;
            if state == Then::Idle && self.pass_commands(&mut parser).await? {
                state = Then::Busy;
            }
            if self.has_ended && state != Then::Busy {
                return Ok(None);
            }
            let may_read = !self.has_ended && (state == Then::Idle || self.has_room(AHEAD_BYTES));
            if state == Then::Idle {
                // Growing step by step would copy a large value on this thread.
                let missing = parser.wanted().saturating_sub(self.buffer.len());
                if missing == 0 || missing > self.buffer.capacity() - self.buffer.len() {
                    self.admit_command(self.buffer.len() + missing).await?;
                    self.buffer.reserve(missing + READ_BYTES);
                }
            }
            let (login_by, held) =
                (self.login_by, if self.buffer.is_empty() { 0 } else { self.buffer.capacity() });
            tokio::select! {
                biased;
                sent = self.answers.recv() => {
                    let Some(sent) = sent else { return Ok(None) };
                    if sent.then == Then::Close(End::Moved) {
                        return self.leave(sent.bytes).await;
                    }
                    match self.answer(sent).await? {
                        // A subscriber can receive a message while no command is running. The connection then stays idle.
                        Then::Busy if state == Then::Idle => {}
                        Then::Close(_) => return self.writer.shutdown().await.map(|()| None),
                        Then::Drain => {
                            state = Then::Busy;
                            self.ask(Asked::Cache { client: self.place.session(), input: CacheInput::Drained }).await?;
                        }
                        then => state = then,
                    }
                }
                read = self.reader.read_buf(&mut self.buffer), if may_read => {
                    let read = read?;
                    self.has_ended = read == 0;
                    give_way(read).await;
                }
                Some(()) = async { sleep_until(login_by?).await; Some(()) } => {
                    return Err(io::Error::new(io::ErrorKind::TimedOut, "it did not log in"));
                }
                error = watch_memory(&self.port.doors.budget, held), if held > 2 * READ_BYTES => return Err(error),
            }
        }
    }

    /// Ends the connection with an error if the node can't spare the memory to read a command of this size.
    async fn admit_command(&mut self, bytes: usize) -> io::Result<()> {
        let budget = &self.port.doors.budget;
        if bytes <= READ_BYTES || crate::edge::admits_soon(budget, bytes as u64).await {
            return Ok(());
        }
        let why = budget.refusal("The command", "Send less at once");
        self.buffer = BytesMut::new();
        self.write(format!("-OOM {why}\r\n").as_bytes()).await?;

        // A client reads the error only when it has sent all of its command.
        let _may_be_late =
            timeout(REST_TIMEOUT, tokio::io::copy(&mut self.reader, &mut tokio::io::sink())).await;
        Err(io::Error::other(why))
    }

    /// Answers the greeting of a relay.
    async fn greet(&mut self) -> io::Result<()> {
        if self.is_relay.is_none() && self.buffer.starts_with(GREETING) {
            self.buffer.advance(GREETING.len());
            self.is_relay = Some(true);
            return self.write_frame(Kind::Answers, &[]).await;
        }
        if self.is_relay.is_none() && !GREETING.starts_with(&self.buffer) {
            self.is_relay = Some(false);
        }
        Ok(())
    }

    /// Gives back all that has not run: `moved` from the machine, and what the client has sent after it.
    async fn leave(&mut self, mut moved: Vec<u8>) -> io::Result<Option<Vec<u8>>> {
        match self.is_relay {
            // A client that has sent nothing has no state, and may still turn out to be a relay.
            None => return Ok(Some(self.buffer.to_vec())),
            Some(false) => {
                moved.extend_from_slice(&self.buffer);
                return Ok(Some(moved));
            }
            Some(true) => self.write_frame(Kind::Returned, &moved).await?,
        }
        while !self.buffer.is_empty() || !self.has_ended {
            if self.buffer.is_empty() {
                self.has_ended = timeout(WRITE_TIMEOUT, self.reader.read_buf(&mut self.buffer)).await?? == 0;
            }
            let rest = self.buffer.split();
            self.write_frame(Kind::Returned, &rest).await?;
        }
        self.write_frame(Kind::End, &[]).await.map(|()| None)
    }

    /// Gives the next complete commands to the machine. Returns false if there are none.
    async fn pass_commands(&mut self, parser: &mut Parser) -> io::Result<bool> {
        let limits = if self.login_by.is_some() { Limits::STRANGER } else { Limits::DEFAULT };
        let mut commands = Commands::default();
        let taken = match parser.parse(&mut self.buffer, limits, &mut commands) {
            Ok(taken) => taken,
            Err(why) => {
                let line = why.to_string().replace(['\r', '\n'], " ");
                self.write(format!("-{line}\r\n").as_bytes()).await?;
                return Err(io::Error::other(why));
            }
        };
        if commands.ends.is_empty() {
            self.buffer.advance(taken);
            return Ok(false);
        }
        self.has_grown |=
            self.buffer.len() as u64 > self.port.doors.budget.modest_bytes().min(AHEAD_BYTES as u64);
        let bytes = self.buffer.split_to(taken).freeze();
        if self.buffer.is_empty() && std::mem::take(&mut self.has_grown) {
            self.buffer = BytesMut::new();
        }
        if self.login_by.is_some() {
            self.port.brake.pause().await;
        }
        let input = CacheInput::Commands(Pipeline::new(bytes, commands));
        self.ask(Asked::Cache { client: self.place.session(), input }).await?;
        Ok(true)
    }

    async fn ask(&mut self, asked: Asked) -> io::Result<()> {
        let over = |_| io::Error::new(io::ErrorKind::ConnectionAborted, "the node is stopping");
        self.port.doors.asked.send(asked).await.map_err(over)
    }

    /// Writes `sent` and the messages queued after it. Returns what the connection must do next.
    async fn answer(&mut self, mut sent: Sent) -> io::Result<Then> {
        let (mut parts, mut large) = (1, Vec::new());
        while sent.then == Then::Busy
            && sent.bytes.len() < AHEAD_BYTES
            && large.is_empty()
            && let Ok(next) = self.answers.try_recv()
        {
            // A large answer is not copied.
            match next.bytes.len() < AHEAD_BYTES {
                true => sent.bytes.extend(next.bytes),
                false => large = next.bytes,
            }
            (sent.known, sent.then) = (next.known, next.then);
            parts += 1;
        }
        self.waiting.fetch_sub(parts * size_of::<Sent>() + sent.bytes.len() + large.len(), Relaxed);
        if !sent.known {
            self.login_by.get_or_insert_with(|| Instant::now() + LOGIN_TIMEOUT);
            if sent.bytes.starts_with(b"-WRONGPASS") {
                self.port.brake.wrong();
            }
        } else if self.login_by.take().is_some() {
            self.place.log_in();
        }
        self.write(&sent.bytes).await?;
        if !large.is_empty() {
            self.write(&large).await?;
        }
        Ok(sent.then)
    }

    async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self.is_relay {
            Some(true) if !bytes.is_empty() => self.write_frame(Kind::Answers, bytes).await,
            _ => self.write_all(bytes).await,
        }
    }

    async fn write_frame(&mut self, kind: Kind, bytes: &[u8]) -> io::Result<()> {
        self.write_all(Buf::chain(&kind.head(bytes.len())[..], bytes)).await
    }

    /// Writes `bytes`, and keeps reading while the write is blocked: many clients send a whole pipeline before
    /// they read the first answer.
    async fn write_all(&mut self, mut bytes: impl Buf) -> io::Result<()> {
        let length = bytes.remaining();
        while bytes.has_remaining() {
            let held = length + self.buffer.len() + self.waiting.load(Relaxed);
            let may_read =
                !self.has_ended && self.login_by.is_none() && self.has_room(UNREAD_INPUT_BYTES_MAX);
            let mut turn = (&mut bytes).take(TURN_BYTES);
            tokio::select! {
                biased;
                written = self.writer.write_buf(&mut turn) => give_way(written?).await,
                read = self.reader.read_buf(&mut self.buffer), if may_read => self.has_ended = read? == 0,
                () = async { sleep(WRITE_TIMEOUT).await } => {
                    return Err(io::Error::new(io::ErrorKind::TimedOut, "it did not read its answer in time"));
                }
                error = watch_memory(&self.port.doors.budget, held) => return Err(error),
            }
        }
        self.writer.flush().await
    }

    /// True if the buffer may grow, up to `bytes_max`.
    fn has_room(&self, bytes_max: usize) -> bool {
        self.buffer.len() < bytes_max && self.port.doors.budget.admits(2 * self.buffer.len() as u64)
    }
}
