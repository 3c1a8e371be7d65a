//! Receives a file over gRPC, and tells a complete stream from one that was cut short.
//!
//! The content goes to a file without a name, which replaces the old file in one step when the stream is complete.
//! Otherwise the tree frees it, even if this node dies.

use super::Files;
use super::api::failed;
use http_body::Frame;
use plait_base::Bytes;
use plait_base::contents::name_of;
use plait_mount::Backend;
use plait_proto::files::v1::WriteRequest;
use plait_replica::tree::{Answer, Attr, Change, Errno, Ino, Request};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::sync::oneshot;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::NamedService;
use tonic::{Code, Status, Streaming};
use tower::Service;

/// Size of the pieces in which file content is transferred: in gRPC messages, to the log and to other nodes.
pub(super) const PIECE_BYTES: usize = 1 << 20;
/// Maximum number of files that one upload creates.
const CREATIONS_MAX: usize = 5;

fn cut_short() -> Status {
    Status::aborted("the upload: it ended before its last message")
}

/// A service whose request streams fail unless the client has ended them. `tonic` reports a cancelled stream as
/// a complete one, and `hyper` does so for a stream that is reset without an error.
#[derive(Clone)]
pub struct WholeStreams<S>(pub S);

impl<S: NamedService> NamedService for WholeStreams<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<http::Request<Body>>> Service<http::Request<Body>> for WholeStreams<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, request: http::Request<Body>) -> S::Future {
        self.0.call(request.map(|body| Body::new(WholeBody(body))))
    }
}

struct WholeBody(Body);

impl http_body::Body for WholeBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Poll::Ready(match ready!(Pin::new(&mut self.0).poll_frame(cx)) {
            Some(Ok(frame)) => Some(Ok(frame)),
            None if self.0.is_end_stream() => None,
            Some(Err(refusal)) if refusal.code() == Code::ResourceExhausted => Some(Err(refusal)),
            None | Some(Err(_)) => Some(Err(cut_short())),
        })
    }
}

/// The content of an upload.
pub(super) struct Content {
    gathered: Vec<u8>,
    more: Streaming<WriteRequest>,
    /// True if only a message with `last` completes the content.
    marks_last: bool,
    complete: bool,
}

impl Content {
    pub fn new(first: &WriteRequest, more: Streaming<WriteRequest>) -> Content {
        Content { gathered: first.bytes.to_vec(), more, marks_last: first.marks_last, complete: first.last }
    }

    /// The next piece; `None` at the end of a complete stream. All pieces but the last have the same size.
    async fn piece(&mut self) -> Result<Option<Bytes>, Status> {
        while self.gathered.len() < PIECE_BYTES && !self.complete {
            match self.more.message().await? {
                Some(message) => {
                    self.gathered.extend_from_slice(&message.bytes);
                    self.complete = message.last;
                }
                None if self.marks_last => return Err(cut_short()),
                None => self.complete = true,
            }
        }
        let rest = self.gathered.split_off(self.gathered.len().min(PIECE_BYTES));
        let piece = std::mem::replace(&mut self.gathered, rest);
        Ok((!piece.is_empty()).then(|| piece.into()))
    }
}

/// A file that is open on this node until this value is dropped.
struct Open(Files, Ino);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.ask(Request::Close { ino: self.1 }, Box::new(|_| {}));
    }
}

impl Files {
    /// Opens a file. It is closed even if the call is cancelled before the answer arrives.
    async fn open(&self, ino: Ino) -> Result<Open, Errno> {
        let (files, (to, opened)) = (self.clone(), oneshot::channel());
        let then = move |answer: Result<Answer, Errno>| drop(to.send(answer.map(|_| Open(files, ino))));
        self.ask(Request::Open { ino }, Box::new(then));
        opened.await.unwrap_or(Err(Errno::NotConnected))
    }

    /// Creates and opens a file without a name. The node frees it if the answer to its creation takes a second, as after a
    /// change of the leader. Then another one is created.
    async fn create_unnamed(&self, parent: Ino, mode: u16) -> Result<Open, Errno> {
        let (uid, gid) = crate::sys::user();
        for _ in 0..CREATIONS_MAX {
            let created = self.make(Change::CreateUnnamed { parent, mode, umask: 0, uid, gid }).await?;
            match self.open(created.ino).await {
                Err(Errno::NotFound) => {}
                opened => return opened,
            }
        }
        Err(Errno::Again)
    }

    /// Writes a content to a file: at its end if `append` is true, otherwise from its beginning.
    pub(super) async fn copy(
        &self,
        path: &str,
        ino: Ino,
        append: bool,
        mut content: Content,
    ) -> Result<(), Status> {
        let mut at = (!append).then_some(0);
        while let Some(bytes) = content.piece().await? {
            let (name, next) = (name_of(&bytes), at.map(|at| at + bytes.len() as u64));
            let write = Request::Write { ino, at, name, bytes, keep_mode: false, life: None };
            self.request(write).await.map_err(|errno| failed(path, errno))?;
            at = next;
        }
        Ok(())
    }

    /// Creates or replaces the file `name` in the directory `parent`, when its content is complete.
    pub(super) async fn replace(
        &self,
        path: &str,
        (parent, name): (Ino, Bytes),
        mode: u16,
        content: Content,
    ) -> Result<Attr, Status> {
        let refused = |errno| failed(path, errno);
        let open = self.create_unnamed(parent, mode).await.map_err(refused)?;
        let ino = open.1;
        self.copy(path, ino, false, content).await?;
        self.make(Change::Name { ino, parent, name, replace: true }).await.map_err(refused)
    }
}
