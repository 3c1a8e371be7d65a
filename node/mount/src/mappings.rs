//! Lets the nodes take turns at the pages of a file, so that shared writable mappings on several nodes act as one memory.
//!
//! FUSE tells a server nothing of `mmap`, so a mapping can be neither refused nor watched. The server sees only that the
//! kernel reads a page, and knows whether the file has a descriptor with `O_RDWR`, without which nobody can change it.
//! Invariant: while a file has such a descriptor, the kernel gets its pages only during this node's turn.
//! Not here: the course of a turn (`turn`). A file that is only read and written, or only open for reading, needs none.
//! Source: Li, Hudak, "Memory Coherence in Shared Virtual Memory Systems", 1989.

mod turn;

use crate::Backend;
use crate::locks::Locks;
use crate::pages::{PageRead, Pages};
use crate::writes::Writes;
use fuser::Notifier;
use plait_files::{Errno, Ino};
use std::collections::{HashMap, HashSet};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use turn::Event;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The node has asked for its turn. Reads of pages wait.
    Awaited,
    Own,
    /// The kernel writes the changed pages back, and drops all. Reads of pages wait for the next turn.
    Ending,
}

#[derive(Default)]
struct File {
    /// The descriptors through which the file can be mapped for writing.
    writable: HashSet<u64>,
    /// Set while a thread takes turns for this file.
    turn: Option<(Phase, Sender<Event>)>,
}

pub(crate) struct Mappings {
    backend: Arc<dyn Backend>,
    locks: Arc<Locks>,
    writes: Arc<Writes>,
    pages: Arc<Pages>,
    /// Set once the tree is mounted. Without it, no turns are taken.
    kernel: OnceLock<Notifier>,
    files: Mutex<HashMap<Ino, File>>,
}

impl Mappings {
    pub fn new(
        backend: Arc<dyn Backend>,
        locks: Arc<Locks>,
        writes: Arc<Writes>,
        pages: Arc<Pages>,
    ) -> Arc<Mappings> {
        Arc::new(Mappings { backend, locks, writes, pages, kernel: OnceLock::new(), files: Mutex::default() })
    }

    /// Call this before the first request of the kernel.
    pub fn start(&self, kernel: Notifier) {
        self.kernel.get_or_init(|| kernel);
    }

    fn files(&self) -> MutexGuard<'_, HashMap<Ino, File>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a new descriptor. Returns true if the file's cached pages must go, because they are from outside a turn.
    pub fn open(&self, ino: Ino, handle: u64, flags: i32) -> bool {
        if flags & libc::O_ACCMODE != libc::O_RDWR || self.kernel.get().is_none() {
            return false;
        }
        let mut files = self.files();
        let file = files.entry(ino).or_default();
        file.writable.insert(handle);

        // If `read` bypasses the pages, Linux drops them at each `mmap`.
        file.turn.is_none() && !self.pages.are_bypassed()
    }

    /// Notes the end of a descriptor. Linux has written its mappings back by then.
    pub fn close(&self, ino: Ino, handle: u64) {
        let mut files = self.files();
        let Some(file) = files.get_mut(&ino) else { return };
        file.writable.remove(&handle);
        match &file.turn {
            _ if !file.writable.is_empty() => {}
            Some((_, events)) => drop(events.send(Event::Closed)),
            None => drop(files.remove(&ino)),
        }
    }

    /// Lets the kernel's read of pages go on: at once, or when it is this node's turn.
    pub fn admit(self: &Arc<Self>, ino: Ino, read: PageRead) {
        let mut files = self.files();
        let outcome = match files.get_mut(&ino) {
            None | Some(File { turn: Some((Phase::Own, _)), .. }) => Ok(()),
            Some(File { turn: Some((_, events)), .. }) => {
                self.pages.hold(ino, read);
                return drop(events.send(Event::ReadHeld));
            }
            Some(file) => match turn::start(self, ino) {
                Ok(events) => {
                    file.turn = Some((Phase::Awaited, events));
                    return self.pages.hold(ino, read);
                }
                Err(error) => {
                    tracing::warn!(%error, ino = ino.0, "a mapped file can't be read: no thread was started for it");
                    Err(Errno::Io)
                }
            },
        };
        drop(files);
        (read.then)(outcome);
    }

    /// True while the kernel writes a file's pages back at the end of a turn.
    pub fn is_ending(&self, ino: Ino) -> bool {
        matches!(self.files().get(&ino), Some(File { turn: Some((Phase::Ending, _)), .. }))
    }

    /// The node's session (`life`) in which its turn began. If that has ended, another node may have changed the pages.
    pub fn life(&self, ino: Ino) -> Option<u32> {
        self.locks.life(ino, turn::HANDLE)
    }
}
