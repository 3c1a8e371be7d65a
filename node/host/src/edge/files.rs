//! Passes requests of the mount and of programs to the node's thread, and reads contents from the disk.

pub mod api;
pub mod mounted;
mod owner;
mod upload;

use crate::disk::ReadContents;
use crate::inbox::{Asked, Doors};
use plait_base::{Bytes, Mono};
use plait_mount::{Backend, Then};
use plait_replica::Reply;
use plait_replica::tree::{Answer, Chunk, Errno, Ino, Part, Query, Request, Space};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::oneshot;

/// The files of this node, for clients on any thread.
#[derive(Clone)]
pub struct Files(Arc<Inner>);

struct Inner {
    doors: Doors,
    contents: Arc<dyn ReadContents>,
    runtime: Handle,
}

/// Receives the answer to one request, on the node's thread.
pub struct Call(Box<dyn FnOnce(Reply) + Send>);

impl Call {
    pub fn answer(self, reply: Reply) {
        (self.0)(reply);
    }
}

impl std::fmt::Debug for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Call")
    }
}

/// Converts a reply. If the node itself refused the request, the process sees a file system error.
fn answer(reply: Reply) -> Result<Answer, Errno> {
    match reply {
        Reply::Files(answer) => answer,
        Reply::Refused(plait_replica::Refusal::Busy { .. }) => Err(Errno::NoMemory),
        Reply::Refused(plait_replica::Refusal::NotPrimary { .. }) => Err(Errno::NotConnected),
        other => {
            tracing::warn!(?other, "the outcome of a request to the files is unknown");
            Err(Errno::Io)
        }
    }
}

impl Files {
    pub fn new(doors: Doors, contents: Arc<dyn ReadContents>, runtime: Handle) -> Files {
        Files(Arc::new(Inner { doors, contents, runtime }))
    }

    /// Sends a request to the node and waits for the answer.
    async fn request(&self, request: Request) -> Result<Answer, Errno> {
        let (to, answer) = oneshot::channel();
        self.ask(request, Box::new(move |answer| drop(to.send(answer))));
        // A request that was dropped without an answer may have been done.
        answer.await.unwrap_or(Err(Errno::Io))
    }

    /// Reads a range of a file. Returns fewer bytes if the range extends past the end of the file.
    async fn read(&self, ino: Ino, at: u64, bytes: u64) -> Result<Bytes, Errno> {
        let mut failed = None;
        loop {
            let Answer::Parts(_, parts) = self.request(Request::Ask(Query::Parts { ino, at, bytes })).await?
            else {
                unreachable!("a question for parts is answered with them")
            };
            if let Some((_, errno)) = failed.filter(|(old, _)| *old == parts) {
                return Err(errno);
            }
            let (to, read) = oneshot::channel();
            Backend::read(self, parts.clone(), Box::new(move |bytes| drop(to.send(bytes))));
            match read.await.unwrap_or(Err(Errno::NotConnected)) {
                Ok(bytes) => return Ok(bytes),
                // A write or a merge may have replaced the chunks in the meantime.
                Err(errno) => failed = Some((parts, errno)),
            }
        }
    }

    /// Lowers the limit in an answer about the space to what this node's disk can still take.
    fn within_disk(&self, answer: Answer) -> Answer {
        let (Answer::Space(space), Some(free)) = (&answer, self.0.contents.free_bytes()) else {
            return answer;
        };
        Answer::Space(Space { bytes_max: space.bytes_max.min(space.bytes.saturating_add(free)), ..*space })
    }

    /// See [`ReadContents::scrub`].
    async fn scrub(&self) -> (u64, u64) {
        let contents = self.0.contents.clone();
        let scrubbed = self.0.runtime.spawn_blocking(move || contents.scrub()).await;
        scrubbed.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }

    /// Reads and concatenates the parts of a file. The error lists the chunks that this node could not read.
    fn read_parts(&self, parts: &[Part]) -> Result<Bytes, Vec<Chunk>> {
        let mut bytes = Vec::with_capacity(parts.iter().map(|part| part.bytes as usize).sum());
        let mut missing = Vec::new();
        for part in parts {
            let end = bytes.len() + part.bytes as usize;
            bytes.resize(end, 0);
            if let Some((chunk, from)) = part.from {
                let place = &mut bytes[end - part.bytes as usize..];
                if !self.0.contents.read(&chunk.name, from, place) {
                    missing.push(chunk);
                }
            }
        }
        if missing.is_empty() { Ok(bytes.into()) } else { Err(missing) }
    }

    /// Reads the parts, and fetches missing chunks from other nodes. `again` is true if a fetch was already
    /// tried.
    fn read_or_fetch(self, parts: Vec<Part>, again: bool, then: Then<Bytes>) {
        match self.read_parts(&parts) {
            Ok(bytes) => then(Ok(bytes)),
            Err(_) if again => then(Err(Errno::Io)),
            Err(chunks) => {
                let files = self.clone();
                let fetched = move |answer: Result<Answer, Errno>| match answer {
                    Ok(_) => files.read_later(parts, true, then),
                    Err(errno) => then(Err(errno)),
                };
                self.ask(Request::Fetch { chunks }, Box::new(fetched));
            }
        }
    }

    /// Reads on a thread that may wait for the disk.
    fn read_later(&self, parts: Vec<Part>, again: bool, then: Then<Bytes>) {
        let files = self.clone();
        self.0.runtime.spawn_blocking(move || files.read_or_fetch(parts, again, then));
    }
}

impl Backend for Files {
    fn ask(&self, request: Request, then: Then<Answer>) {
        let call = Call(match request {
            Request::Ask(Query::Space) => {
                let files = self.clone();
                Box::new(move |reply| then(answer(reply).map(|space| files.within_disk(space))))
            }
            _ => Box::new(move |reply| then(answer(reply))),
        });
        match self.0.doors.asked.try_send(Asked::Files { request, call }) {
            Ok(()) => {}
            Err(TrySendError::Full(asked)) => {
                let doors = self.0.doors.clone();
                self.0.runtime.spawn(async move {
                    if let Err(refused) = doors.asked.send(asked).await {
                        refuse(refused.0);
                    }
                });
            }
            Err(TrySendError::Closed(asked)) => refuse(asked),
        }
    }

    fn read(&self, parts: Vec<Part>, then: Then<Bytes>) {
        self.read_later(parts, false, then);
    }

    fn now(&self) -> Mono {
        Mono(crate::sys::boottime_ns())
    }
}

/// Refuses a request because the node is stopping.
fn refuse(asked: Asked) {
    if let Asked::Files { call, .. } = asked {
        call.answer(Reply::Files(Err(Errno::NotConnected)));
    }
}
