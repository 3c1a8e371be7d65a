//! One connection to one node. Many sessions share the connection's stream, so each reply carries a request
//! number.
//!
//! Each request registers a reply channel (a *slip*) under its number and waits. One task reads all replies
//! and forwards each reply to the matching channel. When the connection ends, all waiting requests fail as
//! *not answered*.
//! Invariant: a request counts as *not sent* only if it never entered the stream. A request that entered the
//! stream and got no reply counts as *not answered*. The outcome of an unanswered write is unknown.

use crate::error::{Error, Outcome};
use crate::resp::Answer;
use crate::script::Rows;
use plait_proto::cache::v1::{self as cache, cache_client::CacheClient};
use plait_proto::channel::connect_tcp;
use plait_proto::client::v1::{self as wire, client_client::ClientClient, request::Kind};
use plait_proto::{local, login};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Streaming};

/// Maximum number of requests in the send queue of one connection.
const QUEUE_MAX: usize = 4096;
/// Pause after a failed connection attempt. During the pause, requests fail immediately.
const RETRY_AFTER: Duration = Duration::from_millis(50);
/// Idle time after which a ping is sent. Also the timeout for the ping's answer.
const KEEPALIVE: Duration = Duration::from_secs(2);
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// Largest reply that is accepted.
const REPLY_BYTES_MAX: usize = 64 << 20;

/// The reason why a request has no reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Failure {
    NotSent(String),
    NotAnswered(String),
}

/// A successful reply.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Done {
    /// One result for each step or statement, in order.
    pub results: Vec<Rows>,
    /// Position of the commit in the order of all commits. 0: nothing was committed.
    pub seqno: u64,
}

/// A node's address and connection. Connects, or reconnects, when a request needs the connection.
#[derive(Debug)]
pub(crate) struct Link {
    address: SocketAddr,
    /// User and password, sent with each stream.
    login: MetadataValue<Ascii>,
    live: tokio::sync::Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    live: Option<Arc<Live>>,
    failed: Option<(Instant, Error)>,
}

#[derive(Debug)]
struct Live {
    channel: Channel,
    /// The stream's send queue. Dropping the last sender ends the stream and its sessions on the node.
    requests: mpsc::Sender<wire::Request>,
    next_id: AtomicU64,
    slips: Arc<Slips>,
}

/// State shared between the waiting requests and the task that reads replies.
#[derive(Debug, Default)]
struct Slips {
    waiting: Mutex<Waiting>,
    dead: AtomicBool,
}

#[derive(Debug, Default)]
struct Waiting {
    slips: HashMap<u64, oneshot::Sender<wire::Reply>>,
    /// Ids of the idle sessions. A session serves one request at a time.
    idle: Vec<u32>,
    sessions: u32,
    /// The reason why the connection ended; `None` while the connection is open.
    over: Option<String>,
}

impl Slips {
    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().expect("nothing panics while it holds the slips")
    }

    fn end(&self, why: String) {
        self.dead.store(true, Ordering::Release);
        let mut waiting = self.waiting();
        waiting.over.get_or_insert(why);
        waiting.slips.clear();
    }
}

fn answers(list: cache::Answers) -> Vec<Answer> {
    use cache::answer::Kind;
    let one = |answer: cache::Answer| match answer.kind {
        Some(Kind::Text(text)) => Answer::Text(text),
        Some(Kind::Error(text)) => Answer::Error(text),
        Some(Kind::Integer(n)) => Answer::Integer(n),
        Some(Kind::Bytes(bytes)) => Answer::Bytes(bytes.into()),
        Some(Kind::List(list)) => Answer::List(answers(list)),
        None => Answer::Nil,
    };
    list.answers.into_iter().map(one).collect()
}

/// A session, and the connection to which it belongs.
#[derive(Debug, Clone)]
pub(crate) struct Seat {
    live: Arc<Live>,
    session: u32,
}

impl Seat {
    /// Releases the session for reuse. All its requests must have been answered, and no transaction may be open.
    pub(crate) fn leave(self) {
        self.live.slips.waiting().idle.push(self.session);
    }

    pub(crate) fn gone(&self) -> bool {
        self.live.slips.dead.load(Ordering::Acquire)
    }
}

impl Link {
    pub(crate) fn new(address: SocketAddr, user: &str, password: &str) -> Link {
        Link { address, login: login::basic(user, password), live: tokio::sync::Mutex::default() }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Reserves a session. Connects first if there is no connection.
    pub(crate) async fn seat(&self, deadline: Instant) -> Result<Seat, Error> {
        let live =
            tokio::time::timeout_at(deadline, self.live()).await.unwrap_or_else(|_| Err(self.late()))?;
        let mut waiting = live.slips.waiting();
        let session = waiting.idle.pop().unwrap_or_else(|| {
            waiting.sessions += 1;
            waiting.sessions
        });
        drop(waiting);
        Ok(Seat { live, session })
    }

    fn late(&self) -> Error {
        Error::Unreachable { why: format!("{} was not reached before the deadline", self.address) }
    }

    async fn live(&self) -> Result<Arc<Live>, Error> {
        let mut state = self.live.lock().await;
        if let Some(live) = &state.live
            && !live.slips.dead.load(Ordering::Acquire)
        {
            return Ok(live.clone());
        }
        state.live = None;
        if let Some((at, why)) = &state.failed
            && at.elapsed() < RETRY_AFTER
        {
            return Err(why.clone());
        }
        match self.connect().await {
            Ok(live) => {
                state.failed = None;
                Ok(state.live.insert(live).clone())
            }
            Err(why) => {
                state.failed = Some((Instant::now(), why.clone()));
                Err(why)
            }
        }
    }

    async fn connect(&self) -> Result<Arc<Live>, Error> {
        let channel = connect_tcp(endpoint(&format!("http://{}", self.address)), self.address).await;
        let unreachable = |error| Error::Unreachable { why: format!("{}: {}", self.address, root(&error)) };
        self.open(channel.map_err(unreachable)?).await
    }

    /// Opens a session with its own stream on the same connection. No other request uses this stream, and the
    /// node ends the session when the `Seat` is dropped.
    pub(crate) async fn own_seat(&self, deadline: Instant) -> Result<Seat, Error> {
        let opened = async {
            let channel = self.live().await?.channel.clone();
            self.open(channel).await
        };
        match tokio::time::timeout_at(deadline, opened).await {
            Ok(live) => Ok(Seat { live: live?, session: 1 }),
            Err(_) => Err(self.late()),
        }
    }

    /// Runs commands of the cache, if this node is the primary.
    pub(crate) async fn cache(&self, commands: &[&[&[u8]]], deadline: Instant) -> Result<Vec<Answer>, Error> {
        let live =
            tokio::time::timeout_at(deadline, self.live()).await.unwrap_or_else(|_| Err(self.late()))?;
        let command = |words: &&[&[u8]]| cache::Command {
            words: words.iter().map(|word| word.to_vec().into()).collect(),
        };
        let mut call = tonic::Request::new(cache::Commands {
            commands: commands.iter().map(command).collect(),
            replica: false,
        });
        call.metadata_mut().insert(login::KEY, self.login.clone());
        let mut client = CacheClient::new(live.channel.clone()).max_decoding_message_size(REPLY_BYTES_MAX);
        let status = match tokio::time::timeout_at(deadline, client.run(call)).await {
            Ok(Ok(reply)) => return Ok(answers(reply.into_inner())),
            Ok(Err(status)) => status,
            Err(_) => tonic::Status::deadline_exceeded("no answer before the deadline"),
        };
        let why = format!("{}: {}", self.address, status.message());
        Err(match status.code() {
            Code::FailedPrecondition => Error::Unreachable { why },
            Code::InvalidArgument => {
                Error::Refused { code: 1064, sqlstate: "42000".into(), message: why, retry: false }
            }
            _ => Error::Unknown { why },
        })
    }

    /// Opens a stream of sessions.
    async fn open(&self, channel: Channel) -> Result<Arc<Live>, Error> {
        let (requests, queue) = mpsc::channel(QUEUE_MAX);
        let mut client = ClientClient::new(channel.clone()).max_decoding_message_size(REPLY_BYTES_MAX);
        let mut call = tonic::Request::new(tokio_stream::wrappers::ReceiverStream::new(queue));
        call.metadata_mut().insert(login::KEY, self.login.clone());
        let unreachable = |why: &str| Error::Unreachable { why: format!("{}: {why}", self.address) };
        let replies = match tokio::time::timeout(CONNECT_MAX, client.session(call)).await {
            Ok(Ok(replies)) => replies.into_inner(),
            Ok(Err(status)) if status.code() == Code::Unauthenticated => {
                let message = status.message().to_owned();
                return Err(Error::Refused { code: 1045, sqlstate: "28000".into(), message, retry: false });
            }
            Ok(Err(status)) => return Err(unreachable(status.message())),
            Err(_) => return Err(unreachable("the node accepted the connection and did not open a stream")),
        };
        Ok(Arc::new(Live { channel, requests, next_id: AtomicU64::new(1), slips: read(replies) }))
    }

    /// Sends a request and waits for its reply.
    pub(crate) async fn ask(
        &self,
        seat: &Seat,
        kind: Kind,
        deadline: Instant,
    ) -> Result<wire::Reply, Failure> {
        let live = &seat.live;
        let id = live.next_id.fetch_add(1, Ordering::Relaxed);
        let (slip, answer) = oneshot::channel();
        {
            let mut waiting = live.slips.waiting();
            if let Some(why) = &waiting.over {
                return Err(Failure::NotSent(format!("{}: {why}", self.address)));
            }
            waiting.slips.insert(id, slip);
        }
        let request = wire::Request { id, session: seat.session, kind: Some(kind) };
        let sent = tokio::time::timeout_at(deadline, live.requests.send(request)).await;
        if !matches!(sent, Ok(Ok(()))) {
            live.slips.waiting().slips.remove(&id);
            return Err(Failure::NotSent(format!("{}: the connection takes no more requests", self.address)));
        }
        match tokio::time::timeout_at(deadline, answer).await {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(_)) => {
                let why = live.slips.waiting().over.clone().unwrap_or_else(|| "the connection ended".into());
                Err(Failure::NotAnswered(format!("{}: {why} before it answered", self.address)))
            }
            Err(_) => {
                live.slips.waiting().slips.remove(&id);
                Err(Failure::NotAnswered(format!("{} did not answer before the deadline", self.address)))
            }
        }
    }
}

/// Starts a task that reads replies from the stream and delivers each reply to the waiting request.
fn read(mut replies: Streaming<wire::Reply>) -> Arc<Slips> {
    let slips = Arc::<Slips>::default();
    let reader = slips.clone();
    tokio::spawn(async move {
        let why = loop {
            match replies.message().await {
                Ok(Some(reply)) => {
                    let slip = reader.waiting().slips.remove(&reply.id);
                    if let Some(slip) = slip {
                        // If the request no longer waits, its reply is dropped.
                        let _ = slip.send(reply);
                    }
                }
                Ok(None) => break "the node closed the connection".to_owned(),
                Err(status) => break status.message().to_owned(),
            }
        };
        reader.end(why);
    });
    slips
}

fn endpoint(uri: &str) -> Endpoint {
    Endpoint::from_shared(uri.to_owned())
        .expect("it is a URI")
        .connect_timeout(CONNECT_MAX)
        .http2_keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(KEEPALIVE)
        .keep_alive_while_idle(true)
}

/// Connects to a Unix socket owned by the current user.
pub async fn channel(socket: &Path) -> Result<Channel, String> {
    local::channel(endpoint("http://node"), socket).await.map_err(|error| root(&error))
}

/// The innermost cause: "Connection refused" instead of "transport error".
fn root(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}

/// Converts a reply into a result: its rows on success, or its error.
pub(crate) fn settle(reply: wire::Reply) -> Result<Done, Error> {
    let outcome = match reply.outcome() {
        wire::Outcome::Yes => Outcome::Yes,
        wire::Outcome::No => Outcome::No,
        wire::Outcome::Unknown => Outcome::Unknown,
    };
    let error = reply.error.unwrap_or_default();
    match outcome {
        Outcome::Yes => {
            Ok(Done { results: reply.results.into_iter().map(Rows::from).collect(), seqno: reply.seqno })
        }
        Outcome::No => {
            let wire::Error { code, sqlstate, message, retry } = error;
            Err(Error::Refused { code, sqlstate, message, retry })
        }
        Outcome::Unknown => Err(Error::Unknown { why: error.message }),
    }
}
