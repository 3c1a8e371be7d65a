//! The life of a descriptor: opening or creating its file, locking, and closing.

use crate::convert;
use crate::front::try_or_reply;
use crate::locks::{Key, Range, WHOLE_FILE, Wanted};
use crate::serve::{GENERATION, Server, attr_of};
use fuser::{FileHandle, FopenFlags, LockOwner, ReplyCreate, ReplyEmpty};
use plait_base::Bytes;
use plait_files::op::{Change, Hint, SetAttr};
use plait_files::{Answer, Attr, Errno, Ino, Kind, Query, Request};
use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, MutexGuard, PoisonError};

/// How often `open` with `O_CREAT` tries again while other nodes create and remove the same name.
const CREATIONS_MAX: u32 = 1000;
const STICKY: u16 = 0o1000;
const ACL: Bytes = Bytes::from_static(b"system.posix_acl_access");

/// A call of `open` that creates its file.
pub(crate) struct Creating {
    /// A `Create` or a `CreateUnnamed`.
    pub change: Change,
    pub flags: i32,
    pub keep_mode: bool,
    pub tries: u32,
    pub reply: ReplyCreate,
}

/// Returns whether the mode of a file without an ACL certainly lets a process open it. The process's other groups are
/// unknown here.
fn may_open(attr: &Attr, (uid, gid): (u32, u32), flags: i32) -> bool {
    let needed = match flags & libc::O_ACCMODE {
        libc::O_RDONLY if flags & libc::O_TRUNC == 0 => 0o4,
        libc::O_WRONLY => 0o2,
        _ => 0o6,
    };
    let granted = match attr {
        _ if uid == 0 => 0o7,
        Attr { uid: owner, .. } if *owner == uid => attr.mode >> 6,
        Attr { gid: group, .. } if *group == gid => attr.mode >> 3,
        _ => attr.mode >> 3 & attr.mode,
    };
    granted & needed == needed
}

impl Server {
    /// Opens a file after all its writes. The answer contains a new descriptor, and flags that tell the kernel how to
    /// treat it.
    pub fn open(
        self: &Arc<Self>,
        ino: Ino,
        (flags, keep_mode): (i32, bool),
        then: impl FnOnce(Result<(Attr, FileHandle, FopenFlags), Errno>) + Send + 'static,
    ) {
        let server = self.clone();
        let opened = move |answer: Result<Answer, Errno>| {
            if flags & libc::O_TRUNC == 0 || answer.is_err() {
                return then(answer.map(|answer| server.opened(attr_of(answer), flags)));
            }
            let set = SetAttr { size: Some(0), keep_mode, ..SetAttr::default() };
            server.clone().change(Change::SetAttr { ino, set }, None, move |answer| {
                if answer.is_err() {
                    server.tell(Request::Close { ino });
                }
                then(answer.map(|answer| server.opened(attr_of(answer), flags)));
            });
        };
        let backend = self.backend.clone();
        self.writes.settled(ino, move || backend.ask(Request::Open { ino }, Box::new(opened)));
    }

    fn opened(&self, attr: Attr, flags: i32) -> (Attr, FileHandle, FopenFlags) {
        let handle = FileHandle(self.handles.fetch_add(1, Relaxed));
        let mut opened = FopenFlags::empty();
        let must_drop = self.mappings.open(attr.ino, handle.0, flags);
        opened.set(FopenFlags::FOPEN_KEEP_CACHE, self.pages.open(&attr) && !must_drop);
        // Through the page cache, the kernel would split an append at page boundaries, and another node's record
        // could land between the parts.
        opened.set(FopenFlags::FOPEN_DIRECT_IO, self.pages.are_bypassed() || flags & libc::O_APPEND != 0);
        (attr, handle, opened)
    }

    /// Creates a file and opens it. Linux has found no file of this name, but another node may create one first.
    pub fn create_and_open(self: &Arc<Self>, mut creating: Creating) {
        creating.tries += 1;
        if creating.tries > CREATIONS_MAX {
            return creating.reply.error(fuser::Errno::ESTALE);
        }
        let server = self.clone();
        self.change(creating.change.clone(), None, move |answer| match answer {
            Ok(answer) => server.open_created(attr_of(answer).ino, false, creating),
            Err(Errno::Exists) if creating.flags & libc::O_EXCL == 0 => server.open_existing(creating),
            Err(errno) => creating.reply.error(convert::errno(errno)),
        });
    }

    fn open_created(self: &Arc<Self>, ino: Ino, existed: bool, creating: Creating) {
        let flags = if existed { creating.flags } else { creating.flags & !libc::O_TRUNC };
        let server = self.clone();
        self.open(ino, (flags, creating.keep_mode), move |opened| match opened {
            Ok((attr, handle, opened)) => {
                if let Change::CreateUnnamed { .. } = creating.change {
                    server.unnamed().insert(ino, handle.0);
                }
                creating.reply.created(&server.cache, &convert::attr(&attr), GENERATION, handle, opened);
            }
            // Another node has removed the file already.
            Err(Errno::NotFound) => server.create_and_open(creating),
            Err(errno) => creating.reply.error(convert::errno(errno)),
        });
    }

    /// Opens the file that another node has created first. Linux checks no permission for a file that it believes to
    /// be new. So in any doubt the answer is `ESTALE`: Linux then looks the name up again, and decides by itself.
    fn open_existing(self: &Arc<Self>, creating: Creating) {
        let Change::Create { parent, ref name, uid, gid, .. } = creating.change else {
            unreachable!("a file without a name is always new")
        };
        let server = self.clone();
        self.query(Query::Lookup { parent, name: name.clone() }, move |answer| {
            let attr = match answer {
                Ok(answer) => attr_of(answer),
                Err(Errno::NotFound) => return server.create_and_open(creating),
                Err(errno) => return creating.reply.error(convert::errno(errno)),
            };
            if attr.kind != Kind::File || !may_open(&attr, (uid, gid), creating.flags) {
                return creating.reply.error(fuser::Errno::ESTALE);
            }
            server.clone().mode_decides(parent, attr, uid, move |decides| match decides {
                true => server.open_created(attr.ino, true, creating),
                false => creating.reply.error(fuser::Errno::ESTALE),
            });
        });
    }

    /// Finds out whether only the mode of a file decides if a user may open it with `O_CREAT`. For another user's file,
    /// an ACL or a sticky directory may forbid that.
    fn mode_decides(
        self: Arc<Self>,
        parent: Ino,
        file: Attr,
        uid: u32,
        then: impl FnOnce(bool) + Send + 'static,
    ) {
        if file.uid == uid {
            return then(true);
        }
        self.clone().query(Query::Attr { ino: parent }, move |directory| {
            let plain = directory.is_ok_and(|directory| attr_of(directory).mode & STICKY == 0);
            self.query(Query::Xattr { ino: file.ino, name: ACL }, move |acl| {
                then(plain && acl == Err(Errno::NoData))
            });
        });
    }

    /// The files of `O_TMPFILE` that have not got a name, each with its descriptor.
    pub fn unnamed(&self) -> MutexGuard<'_, HashMap<Ino, u64>> {
        self.unnamed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a lock, or releases a range if `wanted` is `None`. Pending writes are stored first, so that the next
    /// owner sees them.
    pub fn set_lock(self: &Arc<Self>, key: Key, range: Range, wanted: Option<Wanted>, reply: ReplyEmpty) {
        let locks = self.locks.clone();
        let then = Box::new(move |outcome: Result<(), Errno>| {
            try_or_reply!(reply, outcome);
            reply.ok();
        });
        self.writes.settled(key.ino, move || match wanted {
            Some(wanted) => locks.lock(key, wanted, then),
            None => locks.unlock(key, range, then),
        });
    }

    /// Handles each `close` of a descriptor or of one of its duplicates. It ends the process's `fcntl` locks.
    pub fn flush(self: &Arc<Self>, ino: Ino, handle: u64, owner: LockOwner, reply: ReplyEmpty) {
        let server = self.clone();
        let unlocked = move |unlocked: Result<(), Errno>| {
            let outcome = server.writes.failure(handle).and(unlocked);
            let tell = move || {
                try_or_reply!(reply, outcome);
                reply.ok();
            };
            if server.locks.life(ino, handle).is_none() {
                return tell();
            }
            // The other locks end at `release`, for which `close` does not wait. Without the hint, a request that follows
            // the `close` could still be refused.
            server.change(Change::Hint(Hint::Closing(ino)), None, move |_| tell());
        };
        let (locks, key) = (self.locks.clone(), Key { ino, flock: false, owner: owner.0 });
        self.writes.settled(ino, move || locks.unlock(key, WHOLE_FILE, Box::new(unlocked)));
    }

    /// Handles the end of a descriptor: all its duplicates are closed, and its mappings are gone.
    pub fn release(self: &Arc<Self>, ino: Ino, handle: u64) {
        let server = self.clone();
        self.writes.settled(ino, move || {
            if let Err(error) = server.writes.take_failure(handle) {
                tracing::warn!(%error, ino = ino.0, "a file was closed after writes to it had failed");
            }
            server.locks.release(ino, handle);
            server.unnamed().retain(|_, own| *own != handle);
            server.mappings.close(ino, handle);
            server.pages.close(ino);
            server.tell(Request::Close { ino });
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use libc::{O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY};
    use plait_files::Tree;

    #[test]
    fn a_file_of_another_node_is_opened_only_if_its_mode_certainly_allows_it() {
        let root = attr_of(Tree::new().ask(&Query::Attr { ino: Ino::ROOT }).0.unwrap());
        let may = |mode, who, flags| may_open(&Attr { mode, uid: 10, gid: 20, ..root }, who, flags);
        assert!(may(0o000, (0, 0), O_RDWR) && may(0o600, (10, 1), O_RDWR) && may(0o060, (1, 20), O_WRONLY));
        assert!(!may(0o466, (10, 20), O_WRONLY), "the owner's bits decide for the owner");
        assert!(may(0o644, (1, 1), O_RDONLY) && !may(0o644, (1, 1), O_RDONLY | O_TRUNC));
        assert!(!may(0o606, (1, 1), O_WRONLY), "the process may be in the file's group");
    }
}
