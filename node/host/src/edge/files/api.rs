//! Serves the shared files to programs over gRPC (`plait.files.v1`), by path.

use super::Files;
use super::upload::{Content, PIECE_BYTES, WholeStreams};
use crate::edge::login::Users;
use crate::task;
use plait_base::{Bytes, Slot};
use plait_proto::files::v1 as wire;
use plait_proto::files::v1::files_server::{Files as Api, FilesServer};
use plait_replica::tree::{Answer, Attr, Change, Errno, Ino, Kind, Query, Request as Asked, op};
use std::collections::VecDeque;
use std::pin::Pin;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status, Streaming};

/// Number of directory entries fetched per query.
const PAGE_ENTRIES: usize = 1000;
const FILE_MODE: u16 = 0o644;
const DIRECTORY_MODE: u16 = 0o755;

type Streamed<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// Serves `plait.files.v1.Files`.
pub struct FilesApi {
    pub files: Files,
    /// The users who may call this service. `None`: everybody who can reach the socket.
    pub users: Option<Users>,
}

pub(super) fn failed(path: &str, errno: Errno) -> Status {
    let code = match errno {
        Errno::NotFound => Code::NotFound,
        Errno::Exists => Code::AlreadyExists,
        Errno::NotConnected => Code::Unavailable,
        Errno::NoSpace | Errno::Quota | Errno::NoMemory => Code::ResourceExhausted,
        Errno::Io => Code::Unknown,
        _ => Code::FailedPrecondition,
    };
    Status::new(code, format!("{path}: {errno}"))
}

fn entry(name: &[u8], attr: &Attr, target: String) -> wire::Entry {
    let kind = match attr.kind {
        Kind::File => wire::Kind::File,
        Kind::Directory => wire::Kind::Directory,
        Kind::Link => wire::Kind::Link,
        _ => wire::Kind::Other,
    };
    wire::Entry {
        name: String::from_utf8_lossy(name).into_owned(),
        kind: kind.into(),
        ino: attr.ino.0,
        mode: attr.mode.into(),
        links: attr.links,
        uid: attr.uid,
        gid: attr.gid,
        size: attr.size,
        stored: attr.stored,
        modified: attr.modified.0,
        target,
    }
}

/// The components of a path.
fn names(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    path.split('/').filter(|name| !name.is_empty() && *name != ".")
}

/// Splits a path into its directory and its last component.
fn parent(path: &str) -> Result<(String, String), Status> {
    let mut names: Vec<&str> = names(path).collect();
    let last = names.pop().ok_or_else(|| failed("/", Errno::Busy))?;
    Ok((names.join("/"), last.to_owned()))
}

/// Builds a `Create` change. The new inode is owned by the user that runs this node, not by the caller.
fn create(parent: Ino, name: &str, kind: Kind, mode: u16) -> Change {
    let (uid, gid) = crate::sys::user();
    let (name, target) = (Bytes::copy_from_slice(name.as_bytes()), Bytes::new());
    Change::Create { parent, name, kind, mode, umask: 0, uid, gid, device: 0, target }
}

impl Files {
    async fn find(&self, path: &str) -> Result<Attr, Status> {
        let mut found =
            self.attr(Query::Attr { ino: Ino::ROOT }).await.map_err(|errno| failed(path, errno))?;
        for name in names(path) {
            let name = Bytes::copy_from_slice(name.as_bytes());
            let query = Query::Lookup { parent: found.ino, name };
            found = self.attr(query).await.map_err(|errno| failed(path, errno))?;
        }
        Ok(found)
    }

    pub(super) async fn attr(&self, query: Query) -> Result<Attr, Errno> {
        match self.request(Asked::Ask(query)).await? {
            Answer::Attr(attr) => Ok(attr),
            other => unreachable!("a question for attributes is answered with {other:?}"),
        }
    }

    async fn change(&self, change: Change) -> Result<Answer, Errno> {
        self.request(Asked::Change { change, life: None, by_kernel: false }).await
    }

    async fn create(&self, parent: Ino, name: &str, kind: Kind, mode: u16) -> Result<Attr, Errno> {
        self.make(create(parent, name, kind, mode)).await
    }

    /// Makes a change that is answered with attributes.
    pub(super) async fn make(&self, change: Change) -> Result<Attr, Errno> {
        match self.change(change).await? {
            Answer::Attr(attr) => Ok(attr),
            other => unreachable!("this change is answered with {other:?}"),
        }
    }

    /// The entries of a directory after a cookie, and whether there are more.
    async fn page(&self, ino: Ino, after: u64) -> Result<(Vec<plait_replica::tree::Entry>, bool), Errno> {
        match self.request(Asked::Ask(Query::List { ino, after, entries_max: PAGE_ENTRIES })).await? {
            Answer::List(entries, more) => Ok((entries, more)),
            other => unreachable!("a listing is answered with {other:?}"),
        }
    }

    async fn all(&self, ino: Ino) -> Result<Vec<plait_replica::tree::Entry>, Errno> {
        let mut all = Vec::new();
        loop {
            let after = all.last().map_or(0, |entry: &plait_replica::tree::Entry| entry.cookie);
            let (entries, more) = self.page(ino, after).await?;
            all.extend(entries);
            if !more {
                return Ok(all);
            }
        }
    }

    /// Removes a directory and all that is in it.
    async fn remove_all(&self, parent: Ino, name: Bytes) -> Result<(), Errno> {
        // The directories to be emptied, the deepest last.
        let found = self.attr(Query::Lookup { parent, name: name.clone() }).await?;
        let mut left = vec![(parent, name, found.ino, VecDeque::from(self.all(found.ino).await?))];
        while let Some((parent, name, ino, entries)) = left.last_mut() {
            let Some(entry) = entries.pop_front() else {
                let (parent, name) = (*parent, name.clone());
                left.pop();
                self.change(Change::RemoveDirectory { parent, name }).await?;
                continue;
            };
            let parent = *ino;
            if entry.attr.kind == Kind::Directory {
                let inner = self.all(entry.attr.ino).await?;
                left.push((parent, entry.name, entry.attr.ino, inner.into()));
            } else {
                self.change(Change::Unlink { parent, name: entry.name }).await?;
            }
        }
        Ok(())
    }
}

impl FilesApi {
    /// The gRPC service, which takes messages of up to `message_bytes_max`.
    pub fn service(self, message_bytes_max: usize) -> WholeStreams<FilesServer<FilesApi>> {
        WholeStreams(FilesServer::new(self).max_decoding_message_size(message_bytes_max))
    }

    async fn admit<T>(&self, request: &Request<T>) -> Result<(), Status> {
        match &self.users {
            Some(users) => users.admit(request).await,
            None => Ok(()),
        }
    }
}

#[tonic::async_trait]
impl Api for FilesApi {
    async fn stat(&self, request: Request<wire::Path>) -> Result<Response<wire::Entry>, Status> {
        self.admit(&request).await?;
        let path = request.into_inner().path;
        let attr = self.files.find(&path).await?;
        let target = match attr.kind {
            Kind::Link => match self.files.request(Asked::Ask(Query::Target { ino: attr.ino })).await {
                Ok(Answer::Target(target)) => String::from_utf8_lossy(&target).into_owned(),
                other => return Err(failed(&path, other.err().unwrap_or(Errno::Io))),
            },
            _ => String::new(),
        };
        let name = names(&path).next_back().unwrap_or("/");
        Ok(Response::new(entry(name.as_bytes(), &attr, target)))
    }

    type ListStream = Streamed<wire::Entry>;

    async fn list(&self, request: Request<wire::Path>) -> Result<Response<Self::ListStream>, Status> {
        self.admit(&request).await?;
        let path = request.into_inner().path;
        let directory = self.files.find(&path).await?;
        let mut entries = self.files.all(directory.ino).await.map_err(|errno| failed(&path, errno))?;
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        let entries = entries.into_iter().map(|found| Ok(entry(&found.name, &found.attr, String::new())));
        Ok(Response::new(Box::pin(tokio_stream::iter(entries))))
    }

    type ReadStream = Streamed<wire::Piece>;

    async fn read(&self, request: Request<wire::ReadRequest>) -> Result<Response<Self::ReadStream>, Status> {
        self.admit(&request).await?;
        let wire::ReadRequest { path, mut at, bytes_max } = request.into_inner();
        let ino = self.files.find(&path).await?.ino;
        // Read the first piece before the response begins, so that an error fails the call itself.
        let files = self.files.clone();
        let mut left = if bytes_max == 0 { u64::MAX } else { bytes_max };
        let mut piece =
            files.read(ino, at, left.min(PIECE_BYTES as u64)).await.map_err(|e| failed(&path, e))?;
        let (to, pieces) = mpsc::channel(2);
        task::spawn(async move {
            while !piece.is_empty() {
                (at, left) = (at + piece.len() as u64, left - piece.len() as u64);
                if to.send(Ok(wire::Piece { bytes: piece })).await.is_err() || left == 0 {
                    return;
                }
                piece = match files.read(ino, at, left.min(PIECE_BYTES as u64)).await {
                    Ok(piece) => piece,
                    Err(errno) => return drop(to.send(Err(failed(&path, errno))).await),
                };
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(pieces))))
    }

    async fn write(
        &self,
        request: Request<Streaming<wire::WriteRequest>>,
    ) -> Result<Response<wire::Entry>, Status> {
        self.admit(&request).await?;
        let mut parts = request.into_inner();
        let first =
            parts.message().await?.ok_or_else(|| Status::invalid_argument("the first message is missing"))?;
        let content = Content::new(&first, parts);
        let wire::WriteRequest { path, mode, append, .. } = first;
        let (directory, name) = parent(&path)?;
        let directory = self.files.find(&directory).await?.ino;
        let refused = |errno| failed(&path, errno);
        let old = self.files.attr(Query::Lookup { parent: directory, name: name.clone().into() }).await;
        let old = match old {
            Ok(old) => Some(old),
            Err(Errno::NotFound) => None,
            Err(errno) => return Err(refused(errno)),
        };
        if old.is_some_and(|old| old.kind == Kind::Directory) {
            return Err(refused(Errno::IsDirectory));
        }
        let mode = match (mode, old) {
            (0, Some(old)) => old.mode,
            (0, None) => FILE_MODE,
            (mode, _) => mode as u16 & 0o7777,
        };
        let attr = if append {
            let ino = match old {
                Some(old) => old.ino,
                None => self.files.create(directory, &name, Kind::File, mode).await.map_err(refused)?.ino,
            };
            self.files.copy(&path, ino, true, content).await?;
            // A refusal would tell the client to append the same bytes again.
            let unread = |_| {
                Status::unknown(format!(
                    "{path}: the bytes were appended, but the file's size can't be read now"
                ))
            };
            self.files.find(&path).await.map_err(unread)?
        } else {
            self.files.replace(&path, (directory, name.clone().into()), mode, content).await?
        };
        Ok(Response::new(entry(name.as_bytes(), &attr, String::new())))
    }

    async fn make_directory(
        &self,
        request: Request<wire::MakeDirectoryRequest>,
    ) -> Result<Response<wire::Entry>, Status> {
        self.admit(&request).await?;
        let wire::MakeDirectoryRequest { path, parents } = request.into_inner();
        let (directory, name) = parent(&path)?;
        let mut above = Ino::ROOT;
        for name in names(&directory) {
            let query = Query::Lookup { parent: above, name: Bytes::copy_from_slice(name.as_bytes()) };
            let found = match self.files.attr(query.clone()).await {
                Err(Errno::NotFound) if parents => {
                    match self.files.create(above, name, Kind::Directory, DIRECTORY_MODE).await {
                        // Another client has created the directory in the meantime.
                        Err(Errno::Exists) => self.files.attr(query).await,
                        made => made,
                    }
                }
                found => found,
            };
            above = found.map_err(|errno| failed(&path, errno))?.ino;
        }
        let made = match self.files.create(above, &name, Kind::Directory, DIRECTORY_MODE).await {
            Err(Errno::Exists) if parents => self.files.find(&path).await?,
            made => made.map_err(|errno| failed(&path, errno))?,
        };
        Ok(Response::new(entry(name.as_bytes(), &made, String::new())))
    }

    async fn remove(&self, request: Request<wire::RemoveRequest>) -> Result<Response<wire::Done>, Status> {
        self.admit(&request).await?;
        let wire::RemoveRequest { path, recursive } = request.into_inner();
        let (directory, name) = parent(&path)?;
        let (parent, name) = (self.files.find(&directory).await?.ino, Bytes::from(name));
        let kind = self.files.find(&path).await?.kind;
        let removed = match kind {
            Kind::Directory if recursive => self.files.remove_all(parent, name).await,
            Kind::Directory => self.files.change(Change::RemoveDirectory { parent, name }).await.map(drop),
            _ => self.files.change(Change::Unlink { parent, name }).await.map(drop),
        };
        removed.map_err(|errno| failed(&path, errno))?;
        Ok(Response::new(wire::Done {}))
    }

    async fn rename(&self, request: Request<wire::RenameRequest>) -> Result<Response<wire::Done>, Status> {
        self.admit(&request).await?;
        let wire::RenameRequest { from, to } = request.into_inner();
        let ((old, name), (mut new, mut new_name)) = (parent(&from)?, parent(&to)?);
        // As with `mv`, if the target is a directory, the file is moved into it.
        if let Ok(target) = self.files.find(&to).await
            && target.kind == Kind::Directory
        {
            (new, new_name) = (to.clone(), name.clone());
        }
        let from_place = (self.files.find(&old).await?.ino, Bytes::from(name));
        let to_place = (self.files.find(&new).await?.ino, Bytes::from(new_name));
        let change = Change::Rename { from: from_place, to: to_place, how: op::Rename::Replace };
        self.files.change(change).await.map_err(|errno| failed(&format!("{from} to {to}"), errno))?;
        Ok(Response::new(wire::Done {}))
    }

    async fn space(
        &self,
        request: Request<wire::SpaceRequest>,
    ) -> Result<Response<wire::SpaceReply>, Status> {
        self.admit(&request).await?;
        match self.files.request(Asked::Ask(Query::Space)).await {
            Ok(Answer::Space(space)) => Ok(Response::new(wire::SpaceReply {
                files: space.files,
                files_max: space.files_max,
                bytes: space.bytes,
                bytes_max: space.bytes_max,
            })),
            other => Err(failed("/", other.err().unwrap_or(Errno::Io))),
        }
    }

    async fn locks(&self, request: Request<wire::Path>) -> Result<Response<wire::LocksReply>, Status> {
        self.admit(&request).await?;
        let path = request.into_inner().path;
        let ino = self.files.find(&path).await?.ino;
        match self.files.request(Asked::Ask(Query::Locks { ino })).await {
            Ok(Answer::Locks(locks)) => {
                let lock = |lock: plait_replica::tree::Lock| wire::Lock {
                    slot: Slot::get(lock.slot).into(),
                    pid: lock.pid,
                    exclusive: lock.exclusive,
                    from: lock.from,
                    to: lock.to,
                };
                Ok(Response::new(wire::LocksReply { locks: locks.into_iter().map(lock).collect() }))
            }
            other => Err(failed(&path, other.err().unwrap_or(Errno::Io))),
        }
    }

    async fn scrub(
        &self,
        request: Request<wire::ScrubRequest>,
    ) -> Result<Response<wire::ScrubReply>, Status> {
        self.admit(&request).await?;
        let (chunks, damaged) = self.files.scrub().await;
        Ok(Response::new(wire::ScrubReply { chunks, damaged }))
    }
}
