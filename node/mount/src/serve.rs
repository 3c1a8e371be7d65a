//! Code shared by the request handlers: queries, changes, and attributes for the kernel.

use crate::front::{Front, bytes, try_or_reply};
use crate::invalidate::Invalidator;
use crate::locks::Locks;
use crate::mappings::Mappings;
use crate::pages::{PageRead, Pages};
use crate::writes::Writes;
use crate::{Backend, convert, pages, system, tasks};
use fuser::{
    Config, FileAttr, FileHandle, Generation, INodeNo, MountOption, ReplyData, ReplyEntry, Session,
    SessionACL,
};
use plait_base::Bytes;
use plait_files::op::Change;
use plait_files::{Answer, Attr, Entry, Errno, Ino, Kind, Part, Query, Request};
use std::collections::HashMap;
use std::ffi::OsStr;
use std::io;
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of directory entries per query.
const ENTRIES_MAX: usize = 128;
/// `DOT` and `DOT_DOT` are the directory cookies of `.` and `..`. All other entries have larger cookies.
const DOT: u64 = 1;
const DOT_DOT: u64 = 2;
/// Minimum time between two warnings about changes to a read-only directory.
const READ_ONLY_EVERY: Duration = Duration::from_secs(60);
/// Cache time for the directories that never change. It saves queries in each path lookup.
const FOREVER: Duration = Duration::from_secs(1 << 30);
/// The inode generation is always 0, because inode numbers are never reused.
pub(crate) const GENERATION: Generation = Generation(0);

pub(crate) struct Server {
    pub backend: Arc<dyn Backend>,
    pub cache: Duration,
    pub writes: Arc<Writes>,
    pub pages: Arc<Pages>,
    pub locks: Arc<Locks>,
    pub mappings: Arc<Mappings>,
    pub handles: AtomicU64,
    pub unnamed: Mutex<HashMap<Ino, u64>>,
    /// Time of the last warning about a read-only directory.
    pub read_only: Mutex<Option<Instant>>,
}

/// Mounts the tree and starts its server threads. The threads end once the tree is unmounted and unused.
pub(crate) fn start(
    backend: Arc<dyn Backend>,
    directory: &Path,
    cache: Duration,
) -> io::Result<(Invalidator, thread::JoinHandle<()>)> {
    let (pages, orders) = Pages::new();
    let pages = Arc::new(pages);
    let (large, inbox) = channel();
    let writes = Writes::new(backend.clone(), pages.clone(), large);
    let locks = Locks::new(backend.clone());
    let mappings = Mappings::new(backend.clone(), locks.clone(), writes.clone(), pages.clone());
    let server = Arc::new(Server {
        writes,
        backend: backend.clone(),
        cache,
        pages: pages.clone(),
        locks,
        mappings: mappings.clone(),
        handles: AtomicU64::new(1),
        unnamed: Mutex::default(),
        read_only: Mutex::default(),
    });
    let attendant = Arc::downgrade(&server);
    let session = Session::new(Front(server), directory, &config())?;
    // A mount with a cache time imitates GlusterFS, whose mappings are not coherent either.
    if cache.is_zero() {
        mappings.start(session.notifier());
    }
    pages::start(&pages, orders, session.notifier())?;
    let invalidator = Invalidator::start(session.notifier(), pages, backend)?;
    thread::Builder::new().name("mount-tasks".to_owned()).spawn(move || tasks::attend(&attendant, &inbox))?;
    let run = move || {
        if let Err(error) = session.run() {
            tracing::error!(%error, "the mount has ended");
        }
    };
    Ok((invalidator, thread::Builder::new().name("mount".to_owned()).spawn(run)?))
}

fn config() -> Config {
    let mut config = Config::default();
    config.mount_options = vec![
        MountOption::FSName("plait".to_owned()),
        MountOption::Subtype("plait".to_owned()),
        MountOption::DefaultPermissions,
        MountOption::NoAtime,
    ];
    config.acl = if system::may_show_others() { SessionACL::All } else { SessionACL::Owner };
    config
}

pub(crate) fn attr_of(answer: Answer) -> Attr {
    match answer {
        Answer::Attr(attr) => attr,
        other => unreachable!("a request for an inode is answered with its attributes, not with {other:?}"),
    }
}

/// The parameters that a process has requested for a new inode.
pub(crate) struct New {
    pub kind: Kind,
    pub mode: fuser::Mode,
    pub umask: fuser::Mode,
    pub device: u32,
    pub target: Bytes,
    pub owner: fuser::Owner,
}

impl New {
    pub fn named(self, parent: INodeNo, name: &OsStr) -> Change {
        let New { kind, mode, umask, device, target, owner: fuser::Owner { uid, gid, .. } } = self;
        let (mode, umask) = (mode.bits(), umask.bits());
        Change::Create {
            parent: convert::ino(parent),
            name: bytes(name),
            kind,
            mode,
            umask,
            uid,
            gid,
            device,
            target,
        }
    }
}

impl Server {
    /// Sends a request whose answer does not matter.
    pub fn tell(&self, request: Request) {
        self.backend.ask(request, Box::new(|_| {}));
    }

    pub fn query(&self, query: Query, then: impl FnOnce(Result<Answer, Errno>) + Send + 'static) {
        self.backend.ask(Request::Ask(query), Box::new(then));
    }

    /// Like `query`, but the answer may be `Cacheable`.
    pub fn query_to_cache(&self, query: Query, then: impl FnOnce(Result<Answer, Errno>) + Send + 'static) {
        let request = if self.cache.is_zero() { Request::AskToCache(query) } else { Request::Ask(query) };
        self.backend.ask(request, Box::new(then));
    }

    /// Sends a change to the node. `handle` is the descriptor through which the change is made, if any.
    pub fn change(
        self: &Arc<Self>,
        change: Change,
        handle: Option<(Ino, FileHandle)>,
        then: impl FnOnce(Result<Answer, Errno>) + Send + 'static,
    ) {
        let life = handle.and_then(|(ino, handle)| self.locks.life(ino, handle.0));
        let server = self.clone();
        let answered = move |answer| {
            if answer == Err(Errno::ReadOnly) {
                server.explain_read_only();
            }
            then(answer);
        };
        self.backend.ask(Request::Change { change, life, by_kernel: true }, Box::new(answered));
    }

    pub fn explain_read_only(&self) {
        let mut last = self.read_only.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_none_or(|last| last.elapsed() >= READ_ONLY_EVERY) {
            *last = Some(Instant::now());
            tracing::warn!(
                "a process was refused with EROFS: only var, pub/media, pub/static and app/etc can be changed"
            );
        }
    }

    /// Gets the attributes of an inode after all writes of this mount, and the time for which they may be cached.
    pub fn attr(
        self: &Arc<Self>,
        ino: Ino,
        then: impl FnOnce(Result<FileAttr, Errno>, Duration) + Send + 'static,
    ) {
        let (server, usual) = (self.clone(), self.attr_cache(ino));
        self.writes.settled(ino, move || {
            let asked = server.clone();
            asked.query_to_cache(Query::Attr { ino }, move |answer| match answer {
                Ok(Answer::Cacheable(attr, until)) => {
                    then(Ok(convert::attr(&attr)), usual.max(until.since(server.backend.now())));
                }
                Ok(answer) => server.show(attr_of(answer), move |shown| then(shown, usual)),
                Err(errno) => then(Err(errno), usual),
            });
        });
    }

    /// Sends attributes to the kernel, which compares them with its cached values to detect changes. If that
    /// comparison would miss a change, drops the file's cached pages first.
    pub fn show(self: &Arc<Self>, attr: Attr, then: impl FnOnce(Result<FileAttr, Errno>) + Send + 'static) {
        if self.pages.show(&attr) {
            return then(Ok(convert::attr(&attr)));
        }
        let pages = self.pages.clone();
        self.pages.drop_then(attr.ino, move || {
            pages.dropped(&attr);
            then(Ok(convert::attr(&attr)));
        });
    }

    /// How long the kernel may use the attributes of an inode.
    fn attr_cache(&self, ino: Ino) -> Duration {
        if ino.never_changes() { FOREVER } else { self.cache }
    }

    /// Replies to the kernel with the attributes of a directory entry's inode.
    pub fn entry(self: &Arc<Self>, answer: Result<Answer, Errno>, reply: ReplyEntry) {
        let (attr, allowed) = match try_or_reply!(reply, answer) {
            Answer::Cacheable(attr, until) => (attr, until.since(self.backend.now())),
            answer => (attr_of(answer), Duration::ZERO),
        };
        let ino = attr.ino;
        let (mut attr_cache, mut name_cache) =
            (self.attr_cache(ino), if ino.keeps_name() { FOREVER } else { self.cache });
        let extended = if attr.kind == Kind::Directory { &mut name_cache } else { &mut attr_cache };
        *extended = allowed.max(*extended);
        let then = move |shown| {
            let attr = try_or_reply!(reply, shown);
            reply.entry_with_ttls(&attr_cache, &name_cache, &attr, GENERATION);
        };
        if self.writes.is_settled(ino) {
            self.show(attr, then)
        } else {
            self.attr(ino, |shown, _| then(shown))
        }
    }

    /// Makes a change that adds a name, and replies with that entry.
    pub fn enter(self: &Arc<Self>, change: Change, reply: ReplyEntry) {
        let server = self.clone();
        self.change(change, None, move |answer| server.entry(answer, reply));
    }

    /// Reads parts of a file for the kernel's page cache.
    pub fn read_pages(self: &Arc<Self>, ino: Ino, (at, bytes): (u64, u64), reply: ReplyData) {
        let server = self.clone();
        let then = Box::new(move |admitted: Result<(), Errno>| {
            try_or_reply!(reply, admitted);
            server.pages.read(ino);
            server.writes.clone().settled(ino, move || server.read(ino, (at, bytes), None, reply));
        });
        self.mappings.admit(ino, PageRead { bytes: at..at + bytes, then });
    }

    /// Reads parts of a file. If a concurrent change has removed a needed chunk, reads the file's new content
    /// instead.
    pub fn read(
        self: &Arc<Self>,
        ino: Ino,
        range: (u64, u64),
        old: Option<(Vec<Part>, Errno)>,
        reply: ReplyData,
    ) {
        let server = self.clone();
        self.query(Query::Parts { ino, at: range.0, bytes: range.1 }, move |answer| {
            let parts = match try_or_reply!(reply, answer) {
                Answer::Parts(_, parts) => parts,
                other => unreachable!("a question for parts is answered with {other:?}"),
            };
            if parts.is_empty() {
                return reply.data(&[]);
            }
            if let Some((_, errno)) = old.filter(|(old, _)| *old == parts) {
                return reply.error(convert::errno(errno));
            }
            let asked = server.clone();
            asked.backend.read(
                parts.clone(),
                Box::new(move |content| match content {
                    Ok(content) => reply.data(&content),
                    Err(errno) => server.read(ino, range, Some((parts, errno)), reply),
                }),
            );
        });
    }

    /// Calls `then` once all earlier writes to these files are stored.
    pub fn all_settled(self: &Arc<Self>, files: Vec<Ino>, then: impl FnOnce() + Send + 'static) {
        fn next(writes: Arc<Writes>, mut files: Vec<Ino>, then: Box<dyn FnOnce() + Send>) {
            let Some(ino) = files.pop() else { return then() };
            writes.clone().settled(ino, move || next(writes, files, then));
        }
        next(self.writes.clone(), files, Box::new(then));
    }

    /// Calls `then` once all earlier writes to the named file are stored.
    pub fn named_settled(
        self: &Arc<Self>,
        (parent, name): (Ino, Bytes),
        then: impl FnOnce() + Send + 'static,
    ) {
        if self.writes.unsettled().is_empty() {
            return then();
        }
        let server = self.clone();
        self.query(Query::Lookup { parent, name }, move |answer| match answer {
            Ok(answer) => server.writes.settled(attr_of(answer).ino, then),
            Err(_) => then(),
        });
    }

    /// Lists entries after a cookie, with `.` and `..` at the beginning.
    pub fn list(
        self: &Arc<Self>,
        ino: Ino,
        after: u64,
        then: impl FnOnce(Result<Vec<Entry>, Errno>) + Send + 'static,
    ) {
        let server = self.clone();
        let named = |name: &'static [u8], cookie| {
            move |answer| Entry { name: Bytes::from_static(name), attr: attr_of(answer), cookie }
        };
        let rest = move |mut entries: Vec<Entry>| {
            let after = after.max(DOT_DOT);
            server.query(Query::List { ino, after, entries_max: ENTRIES_MAX }, move |answer| {
                then(answer.map(|answer| match answer {
                    Answer::List(more, _) => {
                        entries.extend(more);
                        entries
                    }
                    other => unreachable!("a question for entries is answered with {other:?}"),
                }));
            });
        };
        if after >= DOT_DOT {
            return rest(Vec::new());
        }
        let server = self.clone();
        self.query(Query::Attr { ino }, move |own| {
            let parent = Query::Lookup { parent: ino, name: Bytes::from_static(b"..") };
            server.query(parent, move |parent| {
                let dots = [own.map(named(b".", DOT)), parent.map(named(b"..", DOT_DOT))];
                rest(dots.into_iter().flatten().filter(|entry| entry.cookie > after).collect());
            });
        });
    }
}
