//! Serves programs over gRPC. A client can run several sessions on one stream, or a whole transaction in one
//! call.
//!
//! Requests and answers are forwarded as soon as they arrive; several answers may share one write. When a
//! stream has `inflight_max` requests in flight, reading from it pauses until a request is answered.

use super::accept::Door;
use super::cache::api::CacheApi;
use super::files::api::FilesApi;
use super::login::Users;
use super::{Shared, messages, reflection, translate};
use crate::inbox::{Answer, Asked, Doors, ReplyTo};
use crate::net::Net;
use crate::node;
use crate::task;
use plait_base::lexer::Backslash;
use plait_proto::cache::v1::cache_server::CacheServer;
use plait_proto::client::v1 as wire;
use plait_proto::client::v1::client_server::{Client, ClientServer};
use plait_replica::{Reply, SessionId};
use plait_sql::{Error, WantedFile};
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio_stream::Stream;
use tonic::service::LayerExt;
use tonic::{Code, Request, Response, Status, Streaming};

/// Largest number of sessions in one stream.
const SESSIONS_MAX: usize = 4096;

pub(super) fn serve<N: Net>(shared: &Shared, door: Door<N>, tasks: &mut JoinSet<()>) {
    let host = &shared.config.host;
    let users = Users::new(&shared.config.sql.users);
    let sql = &shared.config.sql;
    let client = plait_sql::Client {
        configured: sql.users.keys().cloned().collect(),
        database: Some(sql.database.clone()),
        home: sql.database.clone(),
        collation: sql.collation,
        version: sql.version,
        globals: sql.globals.clone(),
        connections_max: host.connections_max["sql"],
        ..plait_sql::Client::default()
    };
    let client =
        ClientDoor { doors: shared.doors.clone(), inflight_max: host.grpc_inflight_max, users, client };
    let client = ClientServer::new(client)
        .max_decoding_message_size(host.grpc_message_bytes_max)
        .max_encoding_message_size(usize::MAX);
    let files = FilesApi { files: shared.files.clone(), users: Some(Users::new(&shared.config.sql.users)) };
    let files = files.service(host.grpc_message_bytes_max);
    let cache = CacheApi { doors: shared.doors.clone(), users: Users::new(&shared.config.sql.users) };
    let cache = CacheServer::new(cache).max_decoding_message_size(host.grpc_message_bytes_max);
    let door = door.for_known(host.sql_login_timeout);
    let admitted = messages::within(&shared.doors.budget);
    let routes = node::server(host, None)
        .add_service(admitted.named_layer(client))
        .add_service(admitted.named_layer(files))
        .add_service(admitted.named_layer(cache))
        .add_service(super::grpc_health::service(shared.doors.clone(), host.answer_timeout));
    let routes = reflection::add(routes, Users::new(&sql.users));
    node::serve_routes(routes, door, tasks);
}

/// Serves `plait.client.v1.Client`.
pub struct ClientDoor {
    pub doors: Doors,
    pub inflight_max: usize,
    pub users: Users,
    /// The settings of a session that asks for those of a MySQL client.
    pub client: plait_sql::Client,
}

#[tonic::async_trait]
impl Client for ClientDoor {
    type SessionStream = Replies;

    async fn session(&self, request: Request<Streaming<wire::Request>>) -> Result<Response<Replies>, Status> {
        self.users.admit(&request).await?;
        let (to, answers) = mpsc::unbounded_channel();
        let shared = Arc::new(Sessions::default());
        let (user, _) = plait_proto::login::read(request.metadata()).unwrap_or_default();
        let host = request.remote_addr().map_or_else(|| "localhost".to_owned(), |from| from.ip().to_string());
        let client = plait_sql::Client { user, host, ..self.client.clone() };
        let reader = Reader {
            doors: self.doors.clone(),
            shared: shared.clone(),
            to,
            inflight_max: self.inflight_max,
            client,
        };
        task::spawn(reader.run(request.into_inner()));
        Ok(Response::new(Replies { answers, shared, home: self.client.home.clone() }))
    }

    async fn transact(&self, request: Request<wire::Script>) -> Result<Response<wire::Reply>, Status> {
        self.users.admit(&request).await?;
        let request = match translate::script(request.into_inner()) {
            Ok(request) => request,
            Err(error) => return Ok(Response::new(translate::reply(0, Err(error), &self.client.home))),
        };
        let over = || Status::unavailable("the node is stopping, and the transaction's outcome is unknown");
        let reply = self.doors.ask_once(request).await.ok_or_else(over)?;
        Ok(Response::new(translate::reply(0, reply.into_sql(), &self.client.home)))
    }
}

/// The sessions of one stream, shared between the stream's reader and writer.
#[derive(Default)]
struct Sessions {
    state: Mutex<State>,
    /// Notified when an answer has been sent or the client has disconnected.
    changed: Notify,
}

#[derive(Default)]
struct State {
    sessions: HashMap<u32, Session>,
    inflight: usize,
    /// True when the client no longer reads.
    gone: bool,
    /// True while the reader waits for an answer to be sent.
    reader_waits: bool,
    /// Why the last message was not read. The client is told after the answers to the others.
    refusal: Option<Status>,
}

struct Session {
    id: SessionId,
    busy: bool,
    /// True once the client has attached itself. Any other client would not notice that a file is wanted.
    gives_files: bool,
    wanted: Option<Box<WantedFile>>,
    backslash: Backslash,
}

impl Session {
    fn answered(&mut self, answer: Result<plait_sql::Reply, Error>) -> Result<plait_sql::Reply, Error> {
        self.busy = false;
        let reply = answer?;
        self.backslash = reply.backslash;
        if reply.wants_file.is_some() && !self.gives_files {
            let message = "Loading local data is disabled; this client sends no files".into();
            let error = Error::Sql { code: 3948, state: "42000", message };
            let done = reply.results;
            return Err(if done.is_empty() { error } else { Error::After { done, error: Box::new(error) } });
        }
        self.wanted.clone_from(&reply.wants_file);
        Ok(reply)
    }
}

impl Sessions {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nothing panics with a stream's lock held")
    }
}

/// Reads the requests of one stream.
struct Reader {
    doors: Doors,
    shared: Arc<Sessions>,
    to: mpsc::UnboundedSender<Answer>,
    inflight_max: usize,
    client: plait_sql::Client,
}

impl Reader {
    async fn run(self, mut requests: Streaming<wire::Request>) {
        loop {
            let changed = self.shared.changed.notified();
            let (full, gone) = {
                let mut state = self.shared.state();
                state.reader_waits = state.inflight >= self.inflight_max;
                (state.reader_waits, state.gone)
            };
            if gone {
                break;
            }
            if full {
                changed.await;
                continue;
            }
            let next = tokio::select! {
                biased;
                next = requests.message() => next,
                () = changed => continue,
                () = self.doors.drained() => break,
            };
            match next {
                Ok(Some(request)) => {
                    if !self.ask(request).await {
                        break;
                    }
                }
                Ok(None) => break,
                Err(refusal) if refusal.code() == Code::ResourceExhausted => {
                    self.shared.state().refusal = Some(refusal);
                    break;
                }
                // The connection is gone or sent an invalid message, so nobody waits for an answer.
                Err(_) => {
                    self.shared.state().gone = true;
                    break;
                }
            }
        }
        self.finish().await;
    }

    /// Passes a request on to the machine. Returns false if the node is ending.
    async fn ask(&self, request: wire::Request) -> bool {
        let (id, lane) = (request.id, request.session);
        let refuse = |error| {
            self.shared.state().inflight += 1;
            let _ = self.to.send(Answer::Reply { id, lane: lane | REFUSED, reply: Reply::Store(Err(error)) });
            true
        };
        if lane & REFUSED != 0 {
            return refuse(Error::TooLarge {
                what: "a session's number",
                got: lane.into(),
                max: (REFUSED - 1).into(),
            });
        }
        let Some(kind) = request.kind else {
            return refuse(Error::Misuse { why: "the request is empty".into() });
        };
        let attaches = matches!(kind, wire::request::Kind::Attach(_));
        let brings_file = matches!(kind, wire::request::Kind::File(_));
        let last = |it: &mut Session| (it.wanted.take_if(|_| brings_file), it.backslash);
        let (wanted, backslash) = self.shared.state().sessions.get_mut(&lane).map(last).unwrap_or_default();
        let asked = match translate::request(kind, &self.client, wanted, backslash).await {
            Ok(asked) => asked,
            Err(error) => return refuse(error),
        };
        let session = {
            let mut state = self.shared.state();
            let room = state.sessions.len() < SESSIONS_MAX;
            match state.sessions.get_mut(&lane) {
                Some(session) if session.busy => Err(Error::Misuse {
                    why: format!(
                        "session {lane} has a request under way; wait for its reply, or use another session"
                    ),
                }),
                Some(session) => {
                    session.busy = true;
                    session.gives_files |= attaches;
                    Ok(session.id)
                }
                None if room => {
                    let id = self.doors.session();
                    state.sessions.insert(
                        lane,
                        Session { id, busy: true, gives_files: attaches, wanted: None, backslash },
                    );
                    Ok(id)
                }
                None => Err(Error::Busy { what: "the sessions of one stream", max: SESSIONS_MAX as u64 }),
            }
        };
        let session = match session {
            Ok(session) => session,
            Err(error) => return refuse(error),
        };
        self.shared.state().inflight += 1;
        let reply = ReplyTo { to: self.to.clone(), id, lane };
        self.doors.asked.send(Asked::Request { session, request: asked, reply }).await.is_ok()
    }

    /// Ends the stream: open requests are answered, then its sessions are closed.
    async fn finish(self) {
        loop {
            let changed = self.shared.changed.notified();
            {
                let mut state = self.shared.state();
                state.reader_waits = true;
                if state.gone || state.inflight == 0 {
                    break;
                }
            }
            changed.await;
        }
        let sessions: Vec<SessionId> = {
            let mut state = self.shared.state();
            state.sessions.drain().map(|(_, session)| session.id).collect()
        };
        for session in sessions {
            let _ = self.doors.asked.send(Asked::Closed { session }).await;
        }
        // The reply stream ends once this task and `Routes` have both dropped their senders.
    }
}

/// Bit set in an answer's `lane` field if the door itself refused the request. Such an answer does not mark
/// the session as idle.
const REFUSED: u32 = 1 << 31;

/// The answers of one stream.
pub struct Replies {
    answers: mpsc::UnboundedReceiver<Answer>,
    shared: Arc<Sessions>,
    /// The name of the home database.
    home: String,
}

impl Drop for Replies {
    fn drop(&mut self) {
        self.shared.state().gone = true;
        self.shared.changed.notify_one();
    }
}

impl Stream for Replies {
    type Item = Result<wire::Reply, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            let answer = match self.answers.poll_recv(cx) {
                Poll::Ready(Some(answer)) => answer,
                Poll::Ready(None) => return Poll::Ready(self.shared.state().refusal.take().map(Err)),
                Poll::Pending => return Poll::Pending,
            };
            match answer {
                Answer::Reply { id, lane, reply } => {
                    let mut state = self.shared.state();
                    state.inflight -= 1;
                    let answer = match state.sessions.get_mut(&lane) {
                        Some(session) => session.answered(reply.into_sql()),
                        None => reply.into_sql(),
                    };
                    let reader_waits = state.reader_waits;
                    drop(state);
                    if reader_waits {
                        self.shared.changed.notify_one();
                    }
                    return Poll::Ready(Some(Ok(translate::reply(id, answer, &self.home))));
                }
                Answer::Hangup { session } => {
                    // The next request with the same session number begins a new session.
                    self.shared.state().sessions.retain(|_, kept| kept.id != session);
                }
            }
        }
    }
}
