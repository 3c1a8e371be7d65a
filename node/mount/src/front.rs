//! Handles the kernel's requests, with one method for each.
//!
//! No method blocks: each forwards its request, and a callback replies to the kernel when the answer arrives.
//! Permissions are not checked here, because the kernel checks them (`default_permissions`).

use crate::convert;
use crate::descriptors::Creating;
use crate::locks::{Key, WHOLE_FILE, Wanted};
use crate::serve::{GENERATION, New, Server};
use crate::writes::{GATHERED_BYTES_MAX, How};
use fuser::{
    AccessFlags, CopyFileRangeFlags, FallocateFlags, FileHandle, FileType, Filesystem, FopenFlags, INodeNo,
    InitFlags, IoctlFlags, KernelConfig, LockOwner, LockType, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr,
    ReplyCopyFileRange, ReplyCreate, ReplyData, ReplyDirectory, ReplyDirectoryPlus, ReplyEmpty, ReplyEntry,
    ReplyIoctl, ReplyLock, ReplyLseek, ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, RequestId,
    SecurityContext, Whence, WriteFlags, XattrFlags,
};
use plait_base::Bytes;
use plait_files::op::{Allocate, Change, Rename, SetAttr, SetXattr};
use plait_files::{Answer, Errno, Kind, Query};
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

/// Maximum number of the kernel's background requests, such as read-ahead. No process waits for them.
const BACKGROUND_MAX: u16 = 64;
/// Size of the blocks that `statfs` counts.
const BLOCK_BYTES: u64 = 4096;
const NAME_BYTES_MAX: u32 = 255;

/// Unwraps a result, or replies with its error and returns.
macro_rules! try_or_reply {
    ($reply:ident, $result:expr) => {
        match $result {
            Ok(value) => value,
            Err(errno) => return $reply.error(convert::errno(errno)),
        }
    };
}
pub(crate) use try_or_reply;

pub(crate) struct Front(pub Arc<Server>);

pub(crate) fn bytes(name: &OsStr) -> Bytes {
    Bytes::copy_from_slice(name.as_bytes())
}

fn offset_of(answer: Answer) -> u64 {
    match answer {
        Answer::Offset(offset) => offset,
        other => unreachable!("this request is answered with an offset, not with {other:?}"),
    }
}

/// Returns `ESTALE` if a path's inode is gone. Linux then looks the path up again, since it may now name
/// another file.
fn stale(errno: Errno) -> fuser::Errno {
    if errno == Errno::NotFound { fuser::Errno::ESTALE } else { convert::errno(errno) }
}

/// Replies to a request whose answer has no content.
fn done(reply: ReplyEmpty) -> impl FnOnce(Result<Answer, Errno>) + Send + 'static {
    move |answer| match answer {
        Ok(_) => reply.ok(),
        Err(errno) => reply.error(convert::errno(errno)),
    }
}

/// Replies with an extended attribute's value, or with only its size if `bytes_max` is 0.
fn reply_xattr(reply: ReplyXattr, bytes_max: u32, value: &[u8]) {
    match bytes_max {
        0 => reply.size(value.len() as u32),
        _ if value.len() > bytes_max as usize => reply.error(fuser::Errno::ERANGE),
        _ => reply.data(value),
    }
}

impl Filesystem for Front {
    fn init(&mut self, _: &fuser::Request, config: &mut KernelConfig) -> io::Result<()> {
        let wanted = [
            InitFlags::FUSE_ATOMIC_O_TRUNC,
            InitFlags::FUSE_AUTO_INVAL_DATA,
            InitFlags::FUSE_ASYNC_DIO,
            InitFlags::FUSE_CACHE_SYMLINKS,
            InitFlags::FUSE_DO_READDIRPLUS,
            // The tree applies the umask, not the kernel, because a directory's default ACL overrides the umask.
            InitFlags::FUSE_DONT_MASK,
            InitFlags::FUSE_FLOCK_LOCKS,
            InitFlags::FUSE_HANDLE_KILLPRIV_V2,
            InitFlags::FUSE_PARALLEL_DIROPS,
            InitFlags::FUSE_POSIX_ACL,
            InitFlags::FUSE_POSIX_LOCKS,
            InitFlags::FUSE_READDIRPLUS_AUTO,
        ];
        for flag in wanted {
            if config.add_capabilities(flag).is_err() {
                tracing::warn!(?flag, "this Linux kernel is too old for a feature of the mount");
            }
        }
        // Without this capability, a file that bypasses the page cache can't have a shared mapping.
        if config.add_capabilities(InitFlags::FUSE_DIRECT_IO_ALLOW_MMAP).is_err() {
            tracing::warn!("before Linux 6.6, a reader may see zeros at the end of a file that is growing");
        } else if self.0.cache.is_zero() {
            self.0.pages.bypass();
        }
        let size = GATHERED_BYTES_MAX as u32;
        config.set_max_write(size).map_err(|_| io::Error::other("writes of 1 MiB are not possible"))?;
        // If the kernel's maximum read-ahead is smaller, use that maximum.
        if let Err(most) = config.set_max_readahead(size) {
            config.set_max_readahead(most).map_err(|_| io::Error::other("the kernel can't read ahead"))?;
        }
        config
            .set_max_background(BACKGROUND_MAX)
            .map_err(|_| io::Error::other("no requests in the background"))?;
        Ok(())
    }

    /// Only the wait for a lock can be interrupted. After `EAGAIN`, `fuser` asks again while the request is unanswered.
    fn interrupt(&self, _: &fuser::Request, request: RequestId) -> Result<(), fuser::Errno> {
        if self.0.locks.interrupt(request.0) { Ok(()) } else { Err(fuser::Errno::EAGAIN) }
    }

    fn lookup(&self, _: &fuser::Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let server = self.0.clone();
        let query = Query::Lookup { parent: convert::ino(parent), name: bytes(name) };
        self.0.query_to_cache(query, move |answer| server.entry(answer, reply));
    }

    fn forget(&self, _: &fuser::Request, ino: INodeNo, _: u64) {
        self.0.pages.forget(convert::ino(ino));
    }

    fn getattr(&self, _: &fuser::Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        self.0.attr(convert::ino(ino), move |attr, cache| match attr {
            Ok(attr) => reply.attr(&cache, &attr),
            Err(errno) => reply.error(stale(errno)),
        });
    }

    fn setattr(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        changes: fuser::SetAttr,
        handle: Option<FileHandle>,
        clears_set_id: bool,
        reply: ReplyAttr,
    ) {
        let ino = convert::ino(ino);
        let set = SetAttr {
            mode: changes.mode.map(|mode| mode.bits()),
            uid: changes.uid,
            gid: changes.gid,
            size: changes.size,
            keep_mode: !clears_set_id,
            accessed: changes.atime.map(convert::time),
            modified: changes.mtime.map(convert::time),
        };
        let server = self.0.clone();
        self.0.writes.settled(ino, move || {
            let handle = handle.map(|handle| (ino, handle));
            let asked = server.clone();
            asked.change(Change::SetAttr { ino, set }, handle, move |answer| match answer {
                Ok(answer) => {
                    let attr = crate::serve::attr_of(answer);
                    server.pages.tell(&attr);
                    reply.attr(&server.cache, &convert::attr(&attr));
                }
                Err(errno) => reply.error(stale(errno)),
            });
        });
    }

    fn readlink(&self, _: &fuser::Request, ino: INodeNo, reply: ReplyData) {
        self.0.query(Query::Target { ino: convert::ino(ino) }, move |answer| match answer {
            Ok(Answer::Target(target)) => reply.data(&target),
            Ok(other) => unreachable!("a question for a link's target is answered with {other:?}"),
            Err(errno) => reply.error(stale(errno)),
        });
    }

    fn mknod(
        &self,
        _: &fuser::Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        umask: Mode,
        device: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let Some(kind) = convert::made_kind(kind) else { return reply.error(fuser::Errno::EINVAL) };
        let new = New { kind, mode, umask, device, target: Bytes::new(), owner };
        self.0.enter(new.named(parent, name), reply);
    }

    fn mkdir(
        &self,
        _: &fuser::Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        umask: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let new = New { kind: Kind::Directory, mode, umask, device: 0, target: Bytes::new(), owner };
        self.0.enter(new.named(parent, name), reply);
    }

    fn unlink(&self, _: &fuser::Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let change = Change::Unlink { parent: convert::ino(parent), name: bytes(name) };
        self.0.change(change, None, done(reply));
    }

    fn rmdir(&self, _: &fuser::Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let change = Change::RemoveDirectory { parent: convert::ino(parent), name: bytes(name) };
        self.0.change(change, None, done(reply));
    }

    fn symlink(
        &self,
        _: &fuser::Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let target = bytes(target.as_os_str());
        let (mode, umask) = (Mode::S_IRWXU | Mode::S_IRWXG | Mode::S_IRWXO, Mode::empty());
        let new = New { kind: Kind::Link, mode, umask, device: 0, target, owner };
        self.0.enter(new.named(parent, name), reply);
    }

    fn rename(
        &self,
        _: &fuser::Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let how = match flags {
            _ if flags.is_empty() => Rename::Replace,
            RenameFlags::RENAME_NOREPLACE => Rename::NoReplace,
            RenameFlags::RENAME_EXCHANGE => Rename::Exchange,
            _ => return reply.error(fuser::Errno::EINVAL),
        };
        let from = (convert::ino(parent), bytes(name));
        let to = (convert::ino(new_parent), bytes(new_name));
        let server = self.0.clone();
        // If a program writes a file and then renames it, nobody should see the new name without the content.
        self.0.named_settled(from.clone(), move || {
            server.change(Change::Rename { from, to, how }, None, done(reply));
        });
    }

    fn link(&self, _: &fuser::Request, ino: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let (server, ino, parent, name) =
            (self.0.clone(), convert::ino(ino), convert::ino(parent), bytes(name));
        let change = match self.0.unnamed().contains_key(&ino) {
            true => Change::Name { ino, parent, name, replace: false },
            false => Change::Link { ino, parent, name },
        };
        self.0.writes.settled(ino, move || server.enter(change, reply));
    }

    fn open(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        flags: OpenFlags,
        clears_set_id: bool,
        reply: ReplyOpen,
    ) {
        self.0.open(convert::ino(ino), (flags.0, !clears_set_id), move |opened| match opened {
            Ok((_, handle, opened)) => reply.opened(handle, opened),
            Err(errno) => reply.error(stale(errno)),
        });
    }

    fn create(
        &self,
        _: &fuser::Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        umask: Mode,
        OpenFlags(flags): OpenFlags,
        clears_set_id: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let change =
            New { kind: Kind::File, mode, umask, device: 0, target: Bytes::new(), owner }.named(parent, name);
        self.0.create_and_open(Creating { change, flags, keep_mode: !clears_set_id, tries: 0, reply });
    }

    fn tmpfile(
        &self,
        _: &fuser::Request,
        parent: INodeNo,
        mode: Mode,
        umask: Mode,
        OpenFlags(flags): OpenFlags,
        _: bool,
        Owner { uid, gid, .. }: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let (parent, mode, umask) = (convert::ino(parent), mode.bits(), umask.bits());
        let change = Change::CreateUnnamed { parent, mode, umask, uid, gid };
        self.0.create_and_open(Creating { change, flags, keep_mode: true, tries: 0, reply });
    }

    fn read(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        process: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let (server, ino) = (self.0.clone(), convert::ino(ino));
        // A read for the page cache names no process.
        if process.is_none() {
            return server.read_pages(ino, (offset, size.into()), reply);
        }
        self.0.writes.settled(ino, move || server.read(ino, (offset, size.into()), None, reply));
    }

    fn write(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        write: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let ino = convert::ino(ino);
        // A page that was changed through a mapping is written at its own offset, even if the file was opened with
        // O_APPEND.
        let mapped = write.contains(WriteFlags::FUSE_WRITE_CACHE);
        let appends = flags.0 & libc::O_APPEND != 0 && !mapped;
        let turn = mapped.then(|| self.0.mappings.life(ino)).flatten();
        let how = How {
            handle: handle.0,
            at: (!appends).then_some(offset),
            keep_mode: !write.contains(WriteFlags::FUSE_WRITE_KILL_SUIDGID),
            life: self.0.locks.life(ino, handle.0).into_iter().chain(turn).min(),
        };
        // Only the kernel knows who has changed a mapped page, so it must get the error of such a write. The end of a
        // turn is an exception: a thread of the node waits in the kernel meanwhile, where not even SIGKILL ends it.
        let is_awaited = mapped && !self.0.mappings.is_ending(ino);
        let at_once = appends || is_awaited || flags.0 & (libc::O_SYNC | libc::O_DSYNC | libc::O_DIRECT) != 0;
        let bytes = data.len() as u32;
        let then = move |written| match written {
            Ok(()) => reply.written(bytes),
            Err(errno) => reply.error(convert::errno(errno)),
        };
        self.0.writes.write(ino, how, data, !at_once, Box::new(then));
    }

    fn flush(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        handle: FileHandle,
        owner: LockOwner,
        reply: ReplyEmpty,
    ) {
        self.0.flush(convert::ino(ino), handle.0, owner, reply);
    }

    fn release(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        // No process waits for the answer.
        reply.ok();
        self.0.release(convert::ino(ino), handle.0);
    }

    fn fsync(&self, _: &fuser::Request, ino: INodeNo, handle: FileHandle, _: bool, reply: ReplyEmpty) {
        let writes = self.0.writes.clone();
        self.0.writes.settled(convert::ino(ino), move || {
            done(reply)(writes.take_failure(handle.0).map(|()| Answer::Done));
        });
    }

    fn opendir(&self, _: &fuser::Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        reply.opened(FileHandle(0), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        self.0.list(convert::ino(ino), offset, move |entries| {
            for entry in try_or_reply!(reply, entries) {
                let kind = convert::kind(entry.attr.kind);
                if reply.add(INodeNo(entry.attr.ino.0), entry.cookie, kind, OsStr::from_bytes(&entry.name)) {
                    break;
                }
            }
            reply.ok();
        });
    }

    fn readdirplus(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectoryPlus,
    ) {
        let (server, ino) = (self.0.clone(), convert::ino(ino));
        // The answer contains file sizes, so all writes must finish first.
        self.0.all_settled(self.0.writes.unsettled(), move || {
            let asked = server.clone();
            asked.list(ino, offset, move |entries| {
                for entry in try_or_reply!(reply, entries) {
                    let (name, attr) = (OsStr::from_bytes(&entry.name), convert::attr(&entry.attr));
                    if reply.add(entry.cookie, name, &server.cache, &attr, GENERATION) {
                        break;
                    }
                    // The result can be ignored: if an open file has stale pages, the next attribute query detects them.
                    server.pages.show(&entry.attr);
                }
                reply.ok();
            });
        });
    }

    fn fsyncdir(&self, _: &fuser::Request, _: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        reply.ok();
    }

    fn statfs(&self, _: &fuser::Request, _: INodeNo, reply: ReplyStatfs) {
        self.0.query(Query::Space, move |answer| {
            let Answer::Space(space) = try_or_reply!(reply, answer) else {
                unreachable!("a question for the space is answered with it")
            };
            let blocks = space.bytes_max / BLOCK_BYTES;
            let free = blocks.saturating_sub(space.bytes.div_ceil(BLOCK_BYTES));
            let files_free = space.files_max.saturating_sub(space.files);
            let size = BLOCK_BYTES as u32;
            reply.statfs(blocks, free, free, space.files_max, files_free, size, NAME_BYTES_MAX, size);
        });
    }

    fn setxattr(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        let how = match flags {
            _ if flags.is_empty() => SetXattr::Any,
            XattrFlags::XATTR_CREATE => SetXattr::Create,
            XattrFlags::XATTR_REPLACE => SetXattr::Replace,
            _ => return reply.error(fuser::Errno::EINVAL),
        };
        let value = Bytes::copy_from_slice(value);
        let change = Change::SetXattr { ino: convert::ino(ino), name: bytes(name), value, how };
        self.0.change(change, None, done(reply));
    }

    fn getxattr(&self, _: &fuser::Request, ino: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        let query = Query::Xattr { ino: convert::ino(ino), name: bytes(name) };
        self.0.query(query, move |answer| match answer {
            Ok(Answer::Xattr(value)) => reply_xattr(reply, size, &value),
            Ok(other) => unreachable!("a question for an attribute is answered with {other:?}"),
            Err(errno) => reply.error(stale(errno)),
        });
    }

    fn listxattr(&self, who: &fuser::Request, ino: INodeNo, size: u32, reply: ReplyXattr) {
        let is_root = who.uid() == Some(0);
        self.0.query(Query::Xattrs { ino: convert::ino(ino) }, move |answer| match answer {
            Ok(Answer::Xattrs(names)) => {
                let seen = names.iter().filter(|name| is_root || !name.starts_with(b"trusted."));
                let list: Vec<u8> = seen.flat_map(|name| name.iter().copied().chain([0])).collect();
                reply_xattr(reply, size, &list);
            }
            Ok(other) => unreachable!("a question for attributes is answered with {other:?}"),
            Err(errno) => reply.error(stale(errno)),
        });
    }

    fn removexattr(&self, _: &fuser::Request, ino: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let change = Change::RemoveXattr { ino: convert::ino(ino), name: bytes(name) };
        self.0.change(change, None, done(reply));
    }

    /// The kernel checks permissions itself, so it never sends this request.
    fn access(&self, _: &fuser::Request, _: INodeNo, _: AccessFlags, reply: ReplyEmpty) {
        reply.ok();
    }

    fn getlk(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        _: FileHandle,
        owner: LockOwner,
        start: u64,
        end: u64,
        typ: LockType,
        reply: ReplyLock,
    ) {
        let key = Key { ino: convert::ino(ino), flock: false, owner: owner.0 };
        let query = Query::Blocker { ino: key.ino, lock: key.lock((start, end), typ == LockType::Write, 0) };
        self.0.query(query, move |answer| match try_or_reply!(reply, answer) {
            Answer::Blocker(None) => reply.locked(0, 0, LockType::Unlock, 0),
            Answer::Blocker(Some(other)) => {
                let typ = if other.exclusive { LockType::Write } else { LockType::Read };
                reply.locked(other.from, other.to, typ, other.pid);
            }
            other => unreachable!("a question for a lock is answered with {other:?}"),
        });
    }

    fn setlk(
        &self,
        who: &fuser::Request,
        ino: INodeNo,
        handle: FileHandle,
        owner: LockOwner,
        start: u64,
        end: u64,
        typ: LockType,
        pid: u32,
        sleep: bool,
        reply: ReplyEmpty,
    ) {
        let key = Key { ino: convert::ino(ino), flock: false, owner: owner.0 };
        let (ticket, range, exclusive) = (who.request_id().0, (start, end), typ == LockType::Write);
        let wanted = Wanted { ticket, handle: handle.0, range, exclusive, pid, waits: sleep };
        self.0.set_lock(key, range, (typ != LockType::Unlock).then_some(wanted), reply);
    }

    fn flock(
        &self,
        who: &fuser::Request,
        ino: INodeNo,
        handle: FileHandle,
        owner: LockOwner,
        typ: LockType,
        pid: u32,
        sleep: bool,
        reply: ReplyEmpty,
    ) {
        let key = Key { ino: convert::ino(ino), flock: true, owner: owner.0 };
        let (ticket, range, exclusive) = (who.request_id().0, WHOLE_FILE, typ == LockType::Write);
        let wanted = Wanted { ticket, handle: handle.0, range, exclusive, pid, waits: sleep };
        self.0.set_lock(key, range, (typ != LockType::Unlock).then_some(wanted), reply);
    }

    fn fallocate(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        handle: FileHandle,
        at: u64,
        bytes: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        const KEEP: FallocateFlags = FallocateFlags::FALLOC_FL_KEEP_SIZE;
        const HOLE: FallocateFlags = FallocateFlags::FALLOC_FL_PUNCH_HOLE.union(KEEP);
        const ZERO: FallocateFlags = FallocateFlags::FALLOC_FL_ZERO_RANGE;
        const ZERO_KEEP: FallocateFlags = ZERO.union(KEEP);
        let how = match mode {
            _ if mode.is_empty() => Allocate::Grow,
            KEEP => Allocate::Keep,
            HOLE => Allocate::Hole,
            ZERO => Allocate::Zero,
            ZERO_KEEP => Allocate::ZeroKeep,
            _ => return reply.error(fuser::Errno::EOPNOTSUPP),
        };
        let (server, ino) = (self.0.clone(), convert::ino(ino));
        self.0.writes.settled(ino, move || {
            server.change(Change::Allocate { ino, at, bytes, how }, Some((ino, handle)), done(reply));
        });
    }

    fn lseek(
        &self,
        _: &fuser::Request,
        ino: INodeNo,
        _: FileHandle,
        at: u64,
        whence: Whence,
        reply: ReplyLseek,
    ) {
        let hole = whence == Whence::Hole;
        let (server, ino) = (self.0.clone(), convert::ino(ino));
        self.0.writes.settled(ino, move || {
            server.query(Query::Seek { ino, at, hole }, move |answer| {
                let found = offset_of(try_or_reply!(reply, answer));
                reply.offset(found);
            });
        });
    }

    fn copy_file_range(
        &self,
        _: &fuser::Request,
        from: INodeNo,
        _: FileHandle,
        from_at: u64,
        to: INodeNo,
        handle: FileHandle,
        to_at: u64,
        bytes: u64,
        _: CopyFileRangeFlags,
        reply: ReplyCopyFileRange,
    ) {
        let (server, from, to) = (self.0.clone(), convert::ino(from), convert::ino(to));
        // Each entry of the log copies a bounded part, and the caller asks again for the rest.
        let bytes = bytes.min(u32::MAX.into());
        self.0.all_settled(vec![from, to], move || {
            server.change(
                Change::Clone { from, from_at, to, to_at, bytes },
                Some((to, handle)),
                move |answer| {
                    let copied = offset_of(try_or_reply!(reply, answer));
                    reply.copied(copied);
                },
            );
        });
    }

    /// No other ioctls are supported. Programs try them, and continue if they fail.
    fn ioctl(
        &self,
        _: &fuser::Request,
        _: INodeNo,
        _: FileHandle,
        _: IoctlFlags,
        _: u32,
        _: &[u8],
        _: u32,
        reply: ReplyIoctl,
    ) {
        reply.error(fuser::Errno::ENOTTY);
    }
}
