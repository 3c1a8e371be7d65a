//! Keeps stale file contents out of the kernel's page cache.
//!
//! The kernel drops a file's pages when an answer shows that the size or modification time has changed. This
//! check can miss a change: a process may overwrite bytes and then restore the old modification time. The
//! change time (`ctime`) can't be set, and differs after every change of an inode. So this module remembers
//! the attributes last sent to the kernel, and tells the kernel to drop the pages if only `ctime` differs.
//!
//! A separate thread sends these invalidations, because the kernel may first write dirty pages and wait for
//! the answers.
//!
//! `read` normally bypasses the pages, and only `sendfile` and mappings use them. The node then waits for their
//! invalidation (module `invalidate`). The rest of this text is for mounts where `read` uses pages.
//!
//! An invalidation makes the kernel ignore the answer to an attribute request in flight. A process that reads
//! at that moment would see the old end of the file. So no invalidation is sent if the kernel detects the
//! change itself, as it does at each cached `read`. An invalidation is needed only if a file is read solely through
//! a mapping, and that case is not urgent.

use fuser::{INodeNo, Notifier};
use plait_files::{Attr, Errno, Ino, Time};
use std::collections::{HashMap, VecDeque};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};
use std::{io, thread};

/// Maximum time for which a process may see stale content if it reads only through a memory mapping.
const MAPPED_OLD_MAX: Duration = Duration::from_millis(100);

/// Runs when the pages are dropped.
type Then = Box<dyn FnOnce() + Send>;

/// A request of the kernel for pages. It keeps them locked until it has the answer.
pub(crate) struct PageRead {
    pub bytes: Range<u64>,
    /// Answers the request, or refuses it with the error.
    pub then: Box<dyn FnOnce(Result<(), Errno>) + Send>,
}

/// A command for the thread that invalidates a file's cached pages.
pub(crate) enum Order {
    Drop(Ino, Then),
    /// Drops the pages soon, unless the kernel has received newer attributes of the file by then.
    Renew(Ino),
}

/// A scheduled invalidation. At `due`, the file's pages are dropped unless they are newer than `changed`.
struct Renewal {
    ino: Ino,
    changed: Time,
    due: Instant,
}

/// The attributes last sent to the kernel for a file. Kept for files that have been opened, because those
/// files may have cached pages.
#[derive(Debug, Clone, Copy)]
struct Told {
    /// Number of descriptors.
    open: u32,
    /// True if the kernel has read pages of the file.
    read: bool,
    /// True if the kernel has forgotten lookups of the file while it was open. It may still have others.
    forgotten: bool,
    /// All cached pages are at least as new as this `ctime`.
    changed: Time,
    /// The size and modification time that the kernel knows. It compares the next attributes with these values.
    compared: (u64, Time),
}

impl Told {
    fn update(&mut self, attr: &Attr) {
        (self.changed, self.compared) = (attr.changed, (attr.size, attr.modified));
    }
}

pub(crate) struct Pages {
    told: Mutex<HashMap<Ino, Told>>,
    /// The reads that wait for this node's turn at a file (module `mappings`).
    held: Mutex<HashMap<Ino, Vec<PageRead>>>,
    orders: Sender<Order>,
    bypassed: AtomicBool,
}

impl Pages {
    pub fn new() -> (Pages, Receiver<Order>) {
        let (sender, orders) = channel();
        (
            Pages {
                told: Mutex::default(),
                held: Mutex::default(),
                orders: sender,
                bypassed: AtomicBool::new(false),
            },
            orders,
        )
    }

    /// True if `read` and `write` bypass the page cache.
    pub fn are_bypassed(&self) -> bool {
        self.bypassed.load(Relaxed)
    }

    pub fn bypass(&self) {
        self.bypassed.store(true, Relaxed);
    }

    /// Notes that the kernel reads pages of an open file.
    pub fn read(&self, ino: Ino) {
        if let Some(told) = self.told().get_mut(&ino) {
            told.read = true;
        }
    }

    /// Notes that another node has written an open file, which now has this size. Returns whether the kernel may have
    /// pages of it, and whether it may know another size.
    pub fn written(&self, ino: Ino, size: u64) -> (bool, bool) {
        let mut told = self.told();
        told.get_mut(&ino)
            .map_or((false, false), |told| (told.read, std::mem::replace(&mut told.compared.0, size) != size))
    }

    /// True unless a newer size of the file is known.
    pub fn has_size(&self, ino: Ino, size: u64) -> bool {
        self.told().get(&ino).is_some_and(|told| told.compared.0 == size)
    }

    fn told(&self) -> std::sync::MutexGuard<'_, HashMap<Ino, Told>> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that a process opens a file. Returns true if the cached pages are still valid; otherwise the kernel
    /// must drop them now.
    pub fn open(&self, attr: &Attr) -> bool {
        let mut told = self.told();
        let new = Told {
            open: 0,
            read: false,
            forgotten: false,
            changed: Time(i64::MIN),
            compared: (0, Time(i64::MIN)),
        };
        let told = told.entry(attr.ino).or_insert(new);
        told.open += 1;
        let valid = told.changed == attr.changed;
        told.update(attr);
        valid
    }

    pub fn close(&self, ino: Ino) {
        let mut all = self.told();
        let Some(told) = all.get_mut(&ino) else { return };
        told.open -= 1;
        if told.open == 0 && told.forgotten {
            all.remove(&ino);
        }
    }

    /// Call this before sending attributes that the kernel will compare with its cached values. Returns false if
    /// the comparison would miss a change to an open file; the file's pages must then be dropped first. Other
    /// files are checked when they are opened.
    pub fn show(&self, attr: &Attr) -> bool {
        let mut told = self.told();
        let Some(told) = told.get_mut(&attr.ino).filter(|told| told.open > 0 && told.changed != attr.changed)
        else {
            return true;
        };
        let shows = told.compared != (attr.size, attr.modified);
        if shows {
            told.update(attr);
        }
        shows
    }

    /// Call this before sending attributes that the kernel accepts without comparing. The cached pages may then
    /// still be older than the attributes.
    pub fn tell(&self, attr: &Attr) {
        if let Some(told) = self.told().get_mut(&attr.ino) {
            told.compared = (attr.size, attr.modified);
        }
    }

    /// Records that the kernel has dropped the file's pages and is about to receive `attr`.
    pub fn dropped(&self, attr: &Attr) {
        if let Some(told) = self.told().get_mut(&attr.ino).filter(|told| told.changed != attr.changed) {
            told.update(attr);
        }
    }

    /// Records that the kernel has forgotten some or all lookups of this inode. The record of an open file stays. Any
    /// other may go, because the next `open` drops the pages of a file without a record.
    pub fn forget(&self, ino: Ino) {
        let mut all = self.told();
        match all.get_mut(&ino) {
            Some(told) if told.open > 0 => told.forgotten = true,
            _ => drop(all.remove(&ino)),
        }
    }

    fn all_held(&self) -> std::sync::MutexGuard<'_, HashMap<Ino, Vec<PageRead>>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn hold(&self, ino: Ino, read: PageRead) {
        self.all_held().entry(ino).or_default().push(read);
    }

    pub fn take_held(&self, ino: Ino) -> Vec<PageRead> {
        self.all_held().remove(&ino).unwrap_or_default()
    }

    /// The bytes of a file that held reads ask for, in ascending order.
    pub fn held(&self, ino: Ino) -> Vec<Range<u64>> {
        let mut held: Vec<_> =
            self.all_held().get(&ino).into_iter().flatten().map(|read| read.bytes.clone()).collect();
        held.sort_by_key(|bytes| bytes.start);
        held
    }

    /// Returns when the kernel has written back and dropped the pages of a file. It leaves out those of held reads,
    /// which are empty, and at which the kernel would wait.
    pub fn drop_now(&self, kernel: &Notifier, ino: Ino) {
        // A length of 0 means the rest of the file.
        let drop_bytes = |from: u64, bytes: u64| {
            if let Err(error) = kernel.inval_inode(INodeNo(ino.0), from as i64, bytes as i64) {
                tracing::debug!(%error, ino = ino.0, "the kernel did not drop the pages of a file");
            }
        };
        let mut from = 0;
        for held in self.held(ino) {
            if from < held.start {
                drop_bytes(from, held.start - from);
            }
            from = from.max(held.end);
        }
        drop_bytes(from, 0);
    }

    /// Tells the kernel to drop all pages of a file, and then calls `then`.
    pub fn drop_then(&self, ino: Ino, then: impl FnOnce() + Send + 'static) {
        // Sending fails only after the mount has ended, when nobody waits for an answer.
        let _ = self.orders.send(Order::Drop(ino, Box::new(then)));
    }

    pub fn drop_later(&self, ino: Ino) {
        self.drop_then(ino, || {});
    }

    /// Schedules an invalidation after another node has changed the file, so that memory mappings soon show the
    /// new content.
    pub fn renew(&self, ino: Ino) {
        let _ = self.orders.send(Order::Renew(ino));
    }

    fn newest_told(&self, ino: Ino) -> Option<Time> {
        self.told().get(&ino).map(|told| told.changed)
    }
}

/// Starts the thread that passes each `Order` to the kernel. The thread ends when the last sender is dropped.
pub(crate) fn start(pages: &Arc<Pages>, orders: Receiver<Order>, kernel: Notifier) -> io::Result<()> {
    let pages = Arc::downgrade(pages);
    let run = move || attend(&pages, &orders, &kernel);
    thread::Builder::new().name("mount-pages".to_owned()).spawn(run).map(drop)
}

fn attend(pages: &Weak<Pages>, orders: &Receiver<Order>, kernel: &Notifier) {
    let drop_pages = |ino: Ino| {
        if let Some(pages) = pages.upgrade() {
            pages.drop_now(kernel, ino);
        }
    };
    let mut renewals: VecDeque<Renewal> = VecDeque::new();
    loop {
        let order = match renewals.front() {
            None => orders.recv().map_err(|_| RecvTimeoutError::Disconnected),
            Some(first) => orders.recv_timeout(first.due.saturating_duration_since(Instant::now())),
        };
        match order {
            Ok(Order::Drop(ino, then)) => {
                drop_pages(ino);
                then();
            }
            Ok(Order::Renew(ino)) => {
                let Some(changed) = pages.upgrade().and_then(|pages| pages.newest_told(ino)) else {
                    continue;
                };
                match renewals.iter_mut().find(|renewal| renewal.ino == ino) {
                    Some(renewal) => renewal.changed = changed,
                    None => {
                        renewals.push_back(Renewal { ino, changed, due: Instant::now() + MAPPED_OLD_MAX });
                    }
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                let due = renewals.pop_front().expect("the first one was waited for");
                let newest = pages.upgrade().and_then(|pages| pages.newest_told(due.ino));
                if newest == Some(due.changed) {
                    drop_pages(due.ino);
                }
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
