//! The tree: its tables, and how an operation of the log changes them.
//!
//! An operation has three phases: it makes all checks, does the work that may take several steps, and finally
//! changes names and inodes. So a refused operation changes nothing. An operation that runs out of budget is
//! simply called again, and resumes where it stopped. Readers see no change until the whole log entry is
//! applied.
//! Invariant: the state and each answer depend only on the preceding operations.

use crate::api::{Answer, Chunk, Errno, Ino, Time};
use crate::codec::{chained, decode_answer, encode_answer};
use crate::op::{Change, Hint, Op};
use crate::rows::{Extent, Held, Inode, LockKey, Name, Node, Offset, Place, Removed, Slots, XattrKey};
use crate::table::{AnyTable, Table};
use crate::terms::Terms;
use crate::zoo::{self, Bug};
use plait_base::rare::{self, Site};
use plait_base::room::{self, Replicated};
use plait_base::{Bytes, Digest, Index, ProposalId, Seqno, Slot};
use std::collections::{BTreeMap, VecDeque};

/// The predefined directories: inode, parent and name. All other directories are below `WRITABLE`.
const FIRST: [(Ino, Ino, &[u8]); 6] = [
    (Ino(2), Ino::ROOT, b"var"),
    (Ino(3), Ino::ROOT, b"pub"),
    (Ino(4), Ino(3), b"media"),
    (Ino(5), Ino(3), b"static"),
    (Ino(6), Ino::ROOT, b"app"),
    (Ino(7), Ino(6), b"etc"),
];
pub(crate) const WRITABLE: [Ino; 4] = [Ino(2), Ino(4), Ino(5), Ino(7)];
/// The first inode number available for newly created inodes.
pub(crate) const NEXT: Ino = Ino(8);

/// `BYTES_MAX` and `FILES_MAX` are the initial limits of a new tree.
const BYTES_MAX: u64 = 64 << 30;
const FILES_MAX: u64 = 4_000_000;

#[derive(Default)]
pub(crate) struct Tables {
    pub inodes: Table<Ino, Inode>,
    pub names: Table<Place, Name>,
    pub extents: Table<Offset, Extent>,
    pub xattrs: Table<XattrKey, Box<[u8]>>,
    pub locks: Table<LockKey, Held>,
    pub removed: Table<Removed, Slots>,
}

impl Tables {
    /// Returns all tables, in export order.
    pub fn list(&self) -> [&dyn AnyTable; 6] {
        [&self.inodes, &self.names, &self.extents, &self.xattrs, &self.locks, &self.removed]
    }

    pub fn list_mut(&mut self) -> [&mut dyn AnyTable; 6] {
        let Tables { inodes, names, extents, xattrs, locks, removed } = self;
        [inodes, names, extents, xattrs, locks, removed]
    }
}

/// A session of a node. The node's locks and open files end with the session.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Life {
    /// Session number, counted from 1 for each slot; 0 if the slot never had a session.
    pub number: u32,
    pub ended: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub bytes: u64,
    pub files: u64,
}

/// Everything in the state that is not a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Facts {
    /// The next inode number to assign.
    pub next: Ino,
    pub lives: [Life; 3],
    pub bounds: Bounds,
    /// Total size of all chunks and reserved ranges, in bytes. A shared chunk is counted once.
    pub bytes: u64,
    /// Number of inodes.
    pub files: u64,
    /// The last operation that changed a node's session (`Life`) or a limit.
    pub changed: Seqno,
}

/// The effects of applied operations that the node must act on.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct News {
    /// File contents received through the log, as (entry index, chunk hash, bytes). The node must store them.
    pub contents: Vec<(Index, Digest, Bytes)>,
    /// `referenced` lists chunks that gained their first reference; `dropped` lists chunks that lost their last.
    pub referenced: Vec<Chunk>,
    pub dropped: Vec<Digest>,
    /// Files whose locks have changed. Requests that wait for these locks should be retried.
    pub unlocked: Vec<Ino>,
    pub hints: Vec<Hint>,
    /// Files whose content has changed, and by which operation.
    pub written: Vec<(Seqno, Ino)>,
    /// Files that lost their last name. They are kept until every node has reported them closed.
    pub removed: Vec<Ino>,
    /// Inodes whose attributes have changed.
    pub changed: Vec<Ino>,
    /// Directories that were renamed or removed: the operation, the directory, its old parent and its old name.
    pub moved: Vec<(Seqno, Ino, Ino, Bytes)>,
}

/// A chunk that the tree refers to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Uses {
    pub bytes: u32,
    pub extents: u32,
}

/// Why an operation stopped before it was complete.
pub(crate) enum Stop {
    /// The operation was refused and has changed nothing.
    Refused(Errno),
    /// The budget is used up. The operation will be called again.
    Budget,
}

impl From<Errno> for Stop {
    fn from(errno: Errno) -> Stop {
        Stop::Refused(errno)
    }
}

pub(crate) type Done<T = Answer> = Result<T, Stop>;

/// Takes one unit from the work budget. If the work being charged can itself run out of budget, call this
/// after the work. Otherwise each retry would be charged again, and a budget of 1 would never make progress.
pub(crate) fn spend(budget: &mut u32) -> Done<()> {
    *budget = budget.checked_sub(1).ok_or(Stop::Budget)?;
    Ok(())
}

pub struct Tree {
    pub(crate) tables: Tables,
    /// The chunks in use, derived from the extents.
    pub(crate) chunks: BTreeMap<Digest, Uses>,
    pub(crate) facts: Facts,
    /// The version of `facts` that is visible to readers.
    pub(crate) shown: Facts,
    /// `newest` and `time` are the seqno and time of the current or last operation. `visible` is the seqno of the
    /// last operation visible to readers.
    pub(crate) newest: Seqno,
    pub(crate) time: Time,
    pub(crate) visible: Seqno,
    /// The terms of the current or last operation.
    pub(crate) terms: Option<Terms>,
    /// Progress of the current operation, if it takes several steps. See [`Tree::clone_range`].
    pub(crate) progress: u64,
    /// True once the current operation has passed its checks. The checks are not repeated on resuming, because
    /// the operation's partial work could make them fail. See [`Tree::check_once`].
    pub(crate) checked: bool,
    pub(crate) chain: Digest,
    /// Tombstones up to this seqno can be dropped: every possible base checkpoint of an export already reflects
    /// these removals.
    pub(crate) forgotten: Seqno,
    pub(crate) news: News,
    /// Effects of operations that are not yet visible to readers.
    pub(crate) coming: News,
    /// Log entries with contents that are not durable in the chunk store yet.
    pub(crate) unkept: VecDeque<Index>,
    /// The memory that the tree may take. It decides no verdict: a node refuses its own clients by it.
    pub memory_bytes_max: u64,
}

impl Default for Tree {
    fn default() -> Tree {
        Tree::new()
    }
}

impl Tree {
    /// The tree of a new cluster.
    pub fn new() -> Tree {
        let facts = Facts {
            next: NEXT,
            lives: Default::default(),
            bounds: Bounds { bytes: BYTES_MAX, files: FILES_MAX },
            bytes: 0,
            files: 0,
            changed: Seqno::ZERO,
        };
        let mut tree = Tree {
            tables: Tables::default(),
            chunks: BTreeMap::new(),
            facts,
            shown: facts,
            newest: Seqno::ZERO,
            time: Time::default(),
            visible: Seqno::ZERO,
            terms: None,
            progress: 0,
            checked: false,
            chain: Digest::default(),
            forgotten: Seqno::ZERO,
            news: News::default(),
            coming: News::default(),
            unkept: VecDeque::new(),
            memory_bytes_max: u64::MAX,
        };
        tree.make_first();
        tree.publish_now();
        tree
    }

    fn make_first(&mut self) {
        let directory = |parent| Inode {
            node: Node::Directory { parent, entries: 0 },
            mode: 0o755,
            links: 2,
            uid: 0,
            gid: 0,
            accessed: Time::default(),
            modified: Time::default(),
            changed: Time::default(),
        };
        self.tables.inodes.put(Seqno::ZERO, Ino::ROOT, directory(Ino::ROOT));
        for (ino, parent, name) in FIRST {
            // The tree does not know its users, so the writable directories are open to all until their mode is changed.
            let mode = if WRITABLE.contains(&ino) { 0o777 } else { 0o755 };
            self.tables.inodes.put(Seqno::ZERO, ino, Inode { mode, ..directory(parent) });
            self.enter(parent, name, ino).expect("the first names are different");
            self.tables.inodes.change(Seqno::ZERO, &parent, |inode| inode.links += 1);
        }
        self.tables.list_mut().into_iter().for_each(AnyTable::settle);
    }

    /// Fails if the inode is a read-only ancestor of the writable directories.
    pub(crate) fn writable(ino: Ino) -> Result<(), Errno> {
        let around =
            ino == Ino::ROOT || FIRST.iter().any(|(first, ..)| *first == ino) && !WRITABLE.contains(&ino);
        if around { Err(Errno::ReadOnly) } else { Ok(()) }
    }

    /// Returns the effects of the operations since the last call.
    pub fn take_news(&mut self) -> News {
        let mut news = std::mem::take(&mut self.news);
        // A dropped chunk may have been referenced again in the meantime.
        news.dropped.retain(|name| !self.chunks.contains_key(name));
        news.referenced.retain(|chunk| self.chunks.contains_key(&chunk.name));
        news
    }

    /// Notes that the contents of log entries up to and including `through` are durable in the chunk store.
    pub fn kept(&mut self, through: Index) {
        while self.unkept.pop_front_if(|index| *index <= through || zoo::on(Bug::OneSyncKeepsAll)).is_some() {
        }
    }

    /// All chunks that the tree refers to, in the order of their names.
    pub fn chunks(&self) -> impl Iterator<Item = Chunk> {
        self.chunks.iter().map(|(name, uses)| Chunk { name: *name, bytes: uses.bytes })
    }

    /// The chunk with this name; `None` if the tree does not refer to it.
    pub fn chunk(&self, name: &Digest) -> Option<Chunk> {
        self.chunks.get(name).map(|uses| Chunk { name: *name, bytes: uses.bytes })
    }

    pub fn refers_to(&self, name: &Digest) -> bool {
        self.chunks.contains_key(name)
    }

    /// Returns the removed files that node `slot` has not yet reported as closed.
    pub fn removed(&self, slot: Slot) -> impl Iterator<Item = Ino> {
        let all = self.tables.removed.range(..);
        all.filter(move |(_, waits)| waits.contains(slot)).map(|(file, _)| file.0)
    }

    /// Runs `check` when an operation starts, but not when it resumes. A resumed operation has already changed
    /// the state, so it must not be refused.
    pub(crate) fn check_once(&mut self, check: impl FnOnce(&Tree) -> Result<(), Errno>) -> Result<(), Errno> {
        if !self.checked {
            check(self)?;
            self.checked = true;
        }
        Ok(())
    }

    fn run(&mut self, op: &Op, budget: &mut u32) -> Done {
        if let Some((slot, life)) = op.life
            && !zoo::on(Bug::EndedLockWrites)
        {
            self.lives(slot, life)?;
        }
        self.check_terms(&op.change)?;
        match &op.change {
            Change::Create { parent, name, kind, mode, umask, uid, gid, device, target } => {
                let new = crate::names::New { kind: *kind, mode: *mode, umask: *umask, uid: *uid, gid: *gid };
                self.create(*parent, Some(name), new, *device, target)
            }
            Change::CreateUnnamed { parent, mode, umask, uid, gid } => {
                let new = crate::names::New {
                    kind: crate::Kind::File,
                    mode: *mode,
                    umask: *umask,
                    uid: *uid,
                    gid: *gid,
                };
                self.create(*parent, None, new, 0, &[])
            }
            Change::Name { ino, parent, name, replace } => self.name(*ino, *parent, name, *replace, budget),
            Change::Hint(hint) => {
                self.coming.hints.push(*hint);
                Ok(Answer::Done)
            }
            Change::Link { ino, parent, name } => self.link(*ino, *parent, name),
            Change::Unlink { parent, name } => self.unlink(*parent, name, budget),
            Change::RemoveDirectory { parent, name } => self.remove_directory(*parent, name, budget),
            Change::Rename { from, to, how } => self.rename((from.0, &from.1), (to.0, &to.1), *how, budget),
            Change::SetAttr { ino, set } => self.set_attr(*ino, set, budget),
            Change::Write { ino, at, data, keep_mode } => self.write(*ino, *at, data, *keep_mode, budget),
            Change::Allocate { ino, at, bytes, how } => self.allocate(*ino, *at, *bytes, *how, budget),
            Change::Clone { from, from_at, to, to_at, bytes } => {
                self.clone_range((*from, *from_at), (*to, *to_at), *bytes, budget)
            }
            Change::SetXattr { ino, name, value, how } => self.set_xattr(*ino, name, value, *how),
            Change::RemoveXattr { ino, name } => self.remove_xattr(*ino, name),
            Change::Lock { ino, lock } => self.lock(*ino, lock),
            Change::Unlock { ino, lock } => self.unlock(*ino, lock),
            Change::Closed { slot, life, files } => {
                self.closed(*slot, *life, files.iter().map(|ino| (*ino, None)), budget)
            }
            Change::ClosedAsOf { slot, life, files } => {
                self.closed(*slot, *life, files.iter().map(|(ino, changed)| (*ino, Some(*changed))), budget)
            }
            Change::Begin { slot } => self.begin(*slot, budget),
            Change::Ended { slot, life } => self.ended(*slot, *life, budget),
            Change::Merge { ino, at, was, chunk } => self.merge(*ino, *at, *was, *chunk, budget),
            Change::Bound { bytes_max, files_max } => {
                self.facts.bounds = Bounds { bytes: *bytes_max, files: *files_max };
                self.facts.changed = self.newest;
                Ok(Answer::Done)
            }
        }
    }

    pub(crate) fn publish_now(&mut self) {
        self.visible = self.newest;
        self.facts.files = self.tables.inodes.len() as u64;
        self.shown = self.facts;
        let through = self.newest;
        self.news.changed.extend(self.tables.inodes.unpublished());
        self.tables.list_mut().into_iter().for_each(|table| table.publish(through));
        let News { contents, referenced, dropped, unlocked, hints, written, removed, moved, changed: _ } =
            &mut self.coming;
        self.news.moved.append(moved);
        self.news.contents.append(contents);
        self.news.referenced.append(referenced);
        self.news.dropped.append(dropped);
        self.news.unlocked.append(unlocked);
        self.news.hints.append(hints);
        self.news.written.append(written);
        self.news.removed.append(removed);
    }
}

impl Replicated for Tree {
    type Verdict = Result<Answer, Errno>;

    fn apply(
        &mut self,
        place: room::Place,
        _: ProposalId,
        bytes: &Bytes,
        budget: &mut u32,
    ) -> Option<Result<Answer, Errno>> {
        if *budget == 0 {
            return None;
        }
        let (op, terms) = Op::decode_with_terms(bytes).expect("only this room makes its operations");
        (self.newest, self.time, self.terms) = (place.seqno, op.time, terms);
        let answer = match self.run(&op, budget) {
            Ok(answer) => Ok(answer),
            Err(Stop::Refused(errno)) => Err(errno),
            Err(Stop::Budget) => {
                rare::mark(Site::FileChangePaused);
                return None;
            }
        };
        *budget = budget.saturating_sub(1);
        (self.progress, self.checked) = (0, false);
        if let Change::Write { data, .. } = &op.change
            && let (Some(content), Ok(_)) = (&data.bytes, &answer)
        {
            self.coming.contents.push((place.index, data.chunk.name, content.clone()));
            if self.unkept.back() != Some(&place.index) {
                self.unkept.push_back(place.index);
            }
        }
        self.tables.list_mut().into_iter().for_each(AnyTable::settle);
        let state = room::Checkpointed::hash(self).digest();
        let seqno = place.seqno.0.to_le_bytes();
        let op = chained(bytes, &op.change);
        self.chain = Digest::of(&[&self.chain.0, &seqno, op, &encode_answer(&answer), &state.0]);
        Some(answer)
    }

    fn publish(&mut self) {
        self.publish_now();
    }

    fn encode_verdict(verdict: &Result<Answer, Errno>) -> Bytes {
        encode_answer(verdict)
    }

    fn decode_verdict(bytes: &[u8]) -> Result<Answer, Errno> {
        decode_answer(bytes).expect("a recorded answer was encoded by us")
    }

    fn needs_log_from(&self) -> Option<Index> {
        self.unkept.front().copied()
    }
}
