//! Draws requests to the files. Most arguments fit the model's newest state, so that most changes have an effect.
//! The others are arbitrary: inodes of the wrong kind, illegal names, ranges at the limits.

use super::history::History;
use super::oracle::{ACCESS_ACL, BYTES_MAX, CAPABILITIES, DEFAULT_ACL, FILES_MAX, Inode, writable};
use plait_base::contents::name_of;
use plait_base::{Bytes, Draws, Slot, Writer};
use plait_replica::tree::op::{Allocate, Hint, Rename, SetAttr, SetXattr};
use plait_replica::tree::{Change, Ino, Kind, Lock, Query, Request, Time};

#[derive(Clone, Copy)]
pub enum Operation {
    Change(fn(&mut Generator) -> Change),
    Query(fn(&mut Generator) -> Query),
    Other(fn(&mut Generator) -> Request),
}

/// The operations of every seed, with their weights.
const BASIC: &[(usize, Operation)] = &[
    (8, Operation::Change(|g| g.create())),
    (12, Operation::Other(|g| g.write())),
    (4, Operation::Query(|g| Query::Parts { ino: g.file(), at: g.offset(), bytes: g.offset() })),
];

/// Each seed has a random subset of these.
const OPTIONAL: &[(usize, Operation)] = &[
    (2, Operation::Change(|g| g.create_unnamed())),
    (2, Operation::Change(|g| Change::Link { ino: g.file(), parent: g.directory(), name: g.name() })),
    (3, Operation::Change(|g| g.give_name())),
    (4, Operation::Change(|g| g.remove())),
    (6, Operation::Change(|g| g.rename())),
    (4, Operation::Change(|g| g.set_attr())),
    (4, Operation::Change(|g| g.allocate())),
    (4, Operation::Change(|g| g.clone_range())),
    (4, Operation::Change(|g| g.set_xattr())),
    (2, Operation::Change(|g| Change::RemoveXattr { ino: g.with_xattrs(), name: g.xattr_name() })),
    (1, Operation::Change(|g| Change::Hint(Hint::Closing(g.locked())))),
    (1, Operation::Change(|g| Change::Ended { slot: g.pick(&Slot::ALL), life: g.life() })),
    (1, Operation::Change(|g| g.bound())),
    (12, Operation::Other(|g| g.take_lock())),
    (5, Operation::Other(|g| Request::Unlock { ino: g.locked(), lock: g.lock() })),
    (3, Operation::Other(|g| Request::Open { ino: g.file() })),
    (1, Operation::Other(|g| g.fetch())),
    (4, Operation::Query(|g| Query::Lookup { parent: g.directory(), name: g.name() })),
    (3, Operation::Query(|g| Query::Attr { ino: g.inode(|_| true) })),
    (1, Operation::Query(|g| Query::Target { ino: g.inode(|it| it.attr.kind == Kind::Link) })),
    (3, Operation::Query(|g| g.list())),
    (2, Operation::Query(|g| Query::Seek { ino: g.file(), at: g.offset(), hole: g.flag() })),
    (1, Operation::Query(|g| Query::Xattr { ino: g.with_xattrs(), name: g.xattr_name() })),
    (1, Operation::Query(|g| Query::Xattrs { ino: g.with_xattrs() })),
    (2, Operation::Query(|g| Query::Blocker { ino: g.locked(), lock: g.lock() })),
    (2, Operation::Query(|g| Query::Locks { ino: g.locked() })),
    (1, Operation::Query(|_| Query::Space)),
    (1, Operation::Query(|g| Query::Life { slot: g.pick(&Slot::ALL) })),
];

/// The operations of a seed, each as often as its weight says.
pub fn operations(seed: u64) -> Vec<Operation> {
    let mut draws = Draws::new(seed, "model.files", 0);
    let per_mille = *draws.pick(&[350, 700, 1000]);
    let chosen = BASIC.iter().chain(OPTIONAL.iter().filter(|_| draws.chance(per_mille)));
    chosen.flat_map(|(weight, operation)| vec![*operation; *weight]).collect()
}

pub struct Generator<'a> {
    pub draws: &'a mut Draws,
    pub history: &'a History,
    pub slot: Slot,
    /// With this many names in the writable directories, a removal takes the place of a creation.
    pub names_max: usize,
    /// False if no further request may wait for a lock.
    pub may_wait: bool,
}

impl Generator<'_> {
    pub fn request(&mut self, operations: &[Operation]) -> Request {
        let change = match self.pick(operations) {
            _ if self.history.now.is_limited() && self.draws.chance(40) => {
                Change::Bound { bytes_max: BYTES_MAX, files_max: FILES_MAX }
            }
            Operation::Change(draw) => draw(self),
            Operation::Query(draw) if self.flag() => return Request::Ask(draw(self)),
            Operation::Query(draw) => return Request::AskToCache(draw(self)),
            Operation::Other(draw) => return draw(self),
        };
        Request::Change { change, life: self.maybe(100, Self::life), by_kernel: self.flag() }
    }

    // ---- arguments

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        self.draws.pick(items).clone()
    }

    /// Usually picks one of the items, if there are any.
    fn aim<T: Clone>(&mut self, items: &[T]) -> Option<T> {
        (!items.is_empty() && self.draws.chance(920)).then(|| self.pick(items))
    }

    fn flag(&mut self) -> bool {
        self.draws.chance(500)
    }

    fn maybe<T>(&mut self, per_mille: u64, draw: fn(&mut Self) -> T) -> Option<T> {
        self.draws.chance(per_mille).then(|| draw(self))
    }

    fn inode(&mut self, suits: fn(&Inode) -> bool) -> Ino {
        let state = &self.history.now;
        let all: Vec<Ino> = state.inodes.keys().copied().collect();
        let mut suitable = all.clone();
        suitable.retain(|ino| writable(*ino).is_ok() && suits(&state.inodes[ino]));
        // Half of the requests meet on one inode.
        if self.flag() {
            suitable.truncate(1);
        }

        let existing = self.aim(&suitable).or_else(|| self.aim(&all));
        existing.unwrap_or_else(|| Ino(self.draws.below(state.last_ino + 3)))
    }

    fn file(&mut self) -> Ino {
        self.inode(|it| it.attr.kind == Kind::File)
    }

    fn directory(&mut self) -> Ino {
        self.inode(|it| it.attr.kind == Kind::Directory)
    }

    fn locked(&mut self) -> Ino {
        if self.flag() { self.file() } else { self.inode(|it| !it.locks.is_empty()) }
    }

    fn with_xattrs(&mut self) -> Ino {
        self.inode(|it| !it.xattrs.is_empty())
    }

    fn name(&mut self) -> Bytes {
        match self.draws.below(40) {
            0..3 => self.pick(&["", ".", "..", "..", "a/b", "a\0", "var"]).into(),
            3 => vec![b'n'; self.pick(&[255, 256])].into(),
            4..8 => self.bytes(),
            _ => self.pick(&["a", "A", "ab", "c"]).into(),
        }
    }

    fn entries(&self) -> Vec<(Ino, Bytes)> {
        let directories = self.history.now.inodes.iter().filter(|(ino, _)| writable(**ino).is_ok());
        directories.flat_map(|(ino, it)| it.entries.keys().map(|name| (*ino, name.clone()))).collect()
    }

    fn entry(&mut self) -> (Ino, Bytes) {
        self.aim(&self.entries()).unwrap_or_else(|| (self.directory(), self.name()))
    }

    fn xattr_name(&mut self) -> Bytes {
        match self.draws.below(20) {
            0 => self.pick(&["user.", "other.a", ""]).into(),
            1 => [b"user.", &self.name()[..]].concat().into(),
            _ => self.pick(&[ACCESS_ACL, DEFAULT_ACL, CAPABILITIES, b"user.a", b"trusted.a"]).into(),
        }
    }

    /// Some contents repeat, so that files share chunks. Some are too large for the log of a simulated node.
    fn bytes(&mut self) -> Bytes {
        if self.draws.chance(250) {
            return vec![self.pick(&[0, b'x']); self.pick(&[0, 1, 8, 32, 33])].into();
        }
        let length_max = self.pick(&[4, 12, 12, 80]);
        (0..self.draws.between(1, length_max)).map(|_| self.draws.next_u64() as u8).collect()
    }

    /// Draws an offset or a length. A large one is more than a tree can reserve.
    fn offset(&mut self) -> u64 {
        match self.draws.below(50) {
            0 => self.pick(&[1 << 40, 1 << 63, u64::MAX]) - self.draws.below(8),
            1..8 => 0,
            8..30 => self.draws.below(24),
            _ => self.draws.below(120),
        }
    }

    fn mode(&mut self) -> u16 {
        self.draws.next_u64() as u16
    }

    fn id(&mut self) -> u32 {
        self.pick(&[0, 1, 1000, u32::MAX])
    }

    fn time(&mut self) -> Time {
        Time(self.draws.next_u64() as i64)
    }

    fn life(&mut self) -> u32 {
        let life = self.history.now.lives.get(&self.slot).copied().unwrap_or(1);
        self.pick(&[life, life, life + 1, (life - 1).max(1)])
    }

    /// All nodes have the same owners. A node must replace the slot and the session of a request by its own.
    fn lock(&mut self) -> Lock {
        let flock = self.draws.chance(250);
        let start = self.draws.below(12);
        let (from, to) = match self.draws.below(12) {
            _ if flock => (0, u64::MAX),
            0 => (start, self.draws.below(12)),
            1 | 2 => (start, u64::MAX),
            _ => (start, start + self.draws.below(4)),
        };
        Lock {
            slot: self.pick(&Slot::ALL),
            life: self.life(),
            owner: self.draws.below(2),
            pid: self.id(),
            flock,
            exclusive: self.flag(),
            from,
            to,
        }
    }

    fn acl(&mut self) -> Bytes {
        // The tags are: owner 1, named user 2, owning group 4, named group 8, mask 16, others 32.
        let tags: &[u16] = self.pick(&[&[][..], &[1, 4, 32], &[1, 4, 16, 32], &[1, 2, 4, 8, 16, 32]]);
        let mut acl = Writer::new();
        acl.u32(if self.draws.chance(950) { 2 } else { 1 });
        for tag in tags {
            acl.u16(*tag).u16(self.mode() & 7).u32(if matches!(tag, 2 | 8) { self.id() } else { u32::MAX });
        }
        acl.0.into()
    }

    // ---- operations

    fn create(&mut self) -> Change {
        if self.entries().len() >= self.names_max {
            return self.remove();
        }

        let special = self.pick(&[Kind::Pipe, Kind::Socket, Kind::CharacterDevice, Kind::BlockDevice]);
        let rare = self.pick(&[Kind::Link, special]);
        Change::Create {
            parent: self.directory(),
            name: self.name(),
            kind: self.pick(&[Kind::File, Kind::File, Kind::File, Kind::Directory, Kind::Directory, rare]),
            mode: self.mode(),
            umask: self.mode() & 0o777,
            uid: self.id(),
            gid: self.id(),
            device: self.id(),
            target: self.bytes(),
        }
    }

    fn create_unnamed(&mut self) -> Change {
        let parent = self.directory();
        let umask = self.mode() & 0o777;
        Change::CreateUnnamed { parent, mode: self.mode(), umask, uid: self.id(), gid: self.id() }
    }

    fn give_name(&mut self) -> Change {
        let ino = self.inode(|it| it.attr.links == 0);
        Change::Name { ino, parent: self.directory(), name: self.name(), replace: self.flag() }
    }

    fn remove(&mut self) -> Change {
        let (parent, name) = self.entry();
        match self.draws.chance(650) {
            true => Change::Unlink { parent, name },
            false => Change::RemoveDirectory { parent, name },
        }
    }

    fn rename(&mut self) -> Change {
        let to = if self.flag() { self.entry() } else { (self.directory(), self.name()) };
        let how = self.pick(&[Rename::Replace, Rename::Replace, Rename::NoReplace, Rename::Exchange]);
        Change::Rename { from: self.entry(), to, how }
    }

    fn set_attr(&mut self) -> Change {
        let set = SetAttr {
            mode: self.maybe(300, Self::mode),
            uid: self.maybe(200, Self::id),
            gid: self.maybe(200, Self::id),
            size: self.maybe(500, Self::offset),
            keep_mode: self.flag(),
            accessed: self.maybe(200, Self::time),
            modified: self.maybe(200, Self::time),
        };
        let ino = if set.size.is_some() { self.file() } else { self.inode(|_| true) };
        Change::SetAttr { ino, set }
    }

    fn set_xattr(&mut self) -> Change {
        let ino = if self.flag() { self.file() } else { self.directory() };
        let name = self.xattr_name();
        let value = if name == ACCESS_ACL || name == DEFAULT_ACL { self.acl() } else { self.bytes() };
        let how = self.pick(&[SetXattr::Any, SetXattr::Create, SetXattr::Replace]);
        Change::SetXattr { ino, name, value, how }
    }

    fn write(&mut self) -> Request {
        let ino = self.file();
        let bytes = self.bytes();
        let name = name_of(&bytes);
        let keep_mode = self.flag();
        let life = self.maybe(100, Self::life);

        match self.maybe(700, Self::offset) {
            Some(at) if self.draws.chance(300) => {
                Request::WriteAfter { ino, size_min: self.offset(), at, name, bytes, keep_mode, life }
            }
            at => Request::Write { ino, at, name, bytes, keep_mode, life },
        }
    }

    fn allocate(&mut self) -> Change {
        let all = [Allocate::Grow, Allocate::Keep, Allocate::Hole, Allocate::Zero, Allocate::ZeroKeep];
        Change::Allocate { ino: self.file(), at: self.offset(), bytes: self.offset(), how: self.pick(&all) }
    }

    fn clone_range(&mut self) -> Change {
        let from = self.file();
        let to = self.file();
        Change::Clone { from, from_at: self.offset(), to, to_at: self.offset(), bytes: self.offset() }
    }

    /// Draws limits that are close to the usage, or below it.
    fn bound(&mut self) -> Change {
        let state = &self.history.now;
        let bytes_max = (state.used_bytes() + self.draws.below(100)).saturating_sub(20);
        Change::Bound { bytes_max, files_max: self.draws.below(2 * state.inodes.len() as u64) }
    }

    fn take_lock(&mut self) -> Request {
        let waits = self.may_wait && self.draws.chance(300);
        Request::Lock { ino: self.locked(), lock: self.lock(), ticket: waits.then(|| self.draws.next_u64()) }
    }

    fn fetch(&mut self) -> Request {
        let all = Vec::from_iter(self.history.now.chunks());
        Request::Fetch { chunks: (0..2).filter_map(|_| self.aim(&all)).collect() }
    }

    fn list(&mut self) -> Query {
        let name = self.entry().1;
        let cookie = self.history.cookies.get(&name).copied().unwrap_or(1);
        let after = self.pick(&[0, cookie]);
        Query::List { ino: self.directory(), after, entries_max: self.pick(&[0, 1, 2, 100]) }
    }
}
