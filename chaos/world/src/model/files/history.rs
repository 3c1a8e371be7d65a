//! Keeps the model's state after each entry of the log, and compares verdicts, answers and whole trees with it.

use super::oracle::{Chunks, Done, Inode, Oracle, require};
use plait_base::{Bytes, Seqno, Slot};
use plait_replica::tree::{
    Answer, Change, Chunk, Entry, Errno, Ino, Kind, Op, Part, Query, Space, Terms, Tree,
};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// All inodes are compared once in this many entries. After the other entries, only the changed ones are.
const FULL_COMPARISON_ENTRIES: usize = 16;

pub struct History {
    pub now: Oracle,
    /// The first state, and the state after each entry with operations of the files. A *position* is an index here.
    pub states: Vec<Oracle>,
    pub chunks: Chunks,
    /// The place of each name in listings. The tree chooses it, and must then keep it.
    pub cookies: BTreeMap<Bytes, u64>,
    /// The last operation of the last entry.
    seqno: Seqno,
}

impl History {
    pub fn new() -> History {
        let now = Oracle::new();
        let mut history = History {
            states: vec![now.clone()],
            now,
            chunks: Chunks::new(),
            cookies: BTreeMap::new(),
            seqno: Seqno::ZERO,
        };

        let tree = Tree::new();
        (1..=history.now.last_ino).for_each(|ino| history.learn_cookies(Ino(ino), &tree));
        history
    }

    /// Applies an operation, and checks the tree's verdict.
    pub fn apply(&mut self, op: &Op, terms: Terms, verdict: &Done) -> Result<(), String> {
        // The tree also refuses a merge if its range was rewritten with the same bytes.
        if let (&Change::Merge { ino, at, chunk, .. }, Err(Errno::Again)) = (&op.change, verdict)
            && self.may_have_outlived(ino, at, chunk)
        {
            return Ok(());
        }

        let expected = self.now.apply(op, terms, &mut self.chunks);
        if *verdict != expected {
            return Err(format!("{op:?} has the verdict {verdict:?}, and {expected:?} in the model"));
        }
        Ok(())
    }

    /// Returns whether a file has changed since some state from which this merge can have been made.
    fn may_have_outlived(&self, ino: Ino, at: u64, chunk: Chunk) -> bool {
        let Ok(now) = self.now.inode(ino) else { return false };
        let mut earlier = self.states.iter().rev().filter_map(|state| state.inode(ino).ok());
        earlier.any(|file| file.cells != now.cells && file.merged_bytes(at, chunk).is_some())
    }

    /// Ends an entry of the log, and compares the state with that of `tree`.
    pub fn publish(&mut self, tree: &Tree, seqno: Seqno) -> Result<(), String> {
        let previous = std::mem::replace(&mut self.seqno, seqno);
        let is_full = self.states.len().is_multiple_of(FULL_COMPARISON_ENTRIES);
        let before = &self.states[self.states.len() - 1].inodes;
        let after = &self.now.inodes;
        let is_due =
            |ino: &Ino| is_full || before.get(ino).map(Arc::as_ptr) != after.get(ino).map(Arc::as_ptr);
        let freed = before.keys().filter(|ino| !after.contains_key(ino));
        let due: Vec<Ino> = after.keys().chain(freed).copied().filter(is_due).collect();
        self.states.push(self.now.clone());

        let mut queries = Vec::from(Slot::ALL.map(|slot| Query::Life { slot }));
        for ino in due {
            self.learn_cookies(ino, tree);
            queries.extend([
                Query::Attr { ino },
                Query::Target { ino },
                Query::Xattrs { ino },
                Query::Locks { ino },
            ]);
            queries.extend([list_all(ino), Query::Parts { ino, at: 0, bytes: u64::MAX }]);
            if let Ok(inode) = self.now.inode(ino) {
                queries.extend(inode.xattrs.keys().map(|name| Query::Xattr { ino, name: name.clone() }));
            }
            for inode in self.states.iter().rev().take(2).filter_map(|state| state.inode(ino).ok()) {
                queries.extend(
                    inode.entries.keys().map(|name| Query::Lookup { parent: ino, name: name.clone() }),
                );
            }
        }
        if is_full {
            queries.push(Query::Space);
        }
        for query in queries {
            self.check_query(&query, tree, previous)?;
        }

        for slot in Slot::ALL {
            let kept = self.now.inodes.values().filter(|inode| inode.kept_for.contains(&slot));
            if !tree.removed(slot).eq(kept.map(|inode| inode.attr.ino)) {
                return Err(format!("the tree keeps other removed files for {slot} than the model"));
            }
        }
        if is_full && !tree.chunks().eq(self.now.chunks()) {
            return Err("the tree refers to other chunks than the model".to_owned());
        }
        Ok(())
    }

    /// Checks the tree's answer. If it has changed since the `previous` entry, a reader must wait until the change is stable.
    fn check_query(&self, query: &Query, tree: &Tree, previous: Seqno) -> Result<(), String> {
        let (found, awaited) = tree.ask(query);
        self.find(self.states.len() - 1, query, &found)?;

        let before = &self.states[self.states.len() - 2];
        // Free space is not promised to be linearizable.
        if awaited <= previous && *query != Query::Space && !self.allows(before, query, &found) {
            return Err(format!(
                "{query:?} has changed to {found:?} after {previous}, but waits only for {awaited}"
            ));
        }
        Ok(())
    }

    fn learn_cookies(&mut self, ino: Ino, tree: &Tree) {
        if let Ok(Answer::List(entries, _)) = tree.ask(&list_all(ino)).0 {
            for entry in entries {
                self.cookies.entry(entry.name).or_insert(entry.cookie);
            }
        }
    }

    /// Returns the first position from `oldest` on at which a query has this answer.
    pub fn find(&self, oldest: usize, query: &Query, found: &Done) -> Result<usize, String> {
        let position = (oldest..self.states.len()).find(|at| self.allows(&self.states[*at], query, found));
        position.ok_or_else(|| match self.answer(&self.states[oldest], query) {
            Ok(Answer::Parts(size, _)) => {
                format!("{query:?} gives {found:?}, but the model's file of {size} bytes has another content")
            }
            expected => format!("{query:?} gives {found:?}, and {expected:?} in the model"),
        })
    }

    fn allows(&self, state: &Oracle, query: &Query, found: &Done) -> bool {
        match (query, self.answer(state, query), found) {
            (
                &Query::Parts { ino, at, bytes },
                Ok(Answer::Parts(size, _)),
                Ok(Answer::Parts(found, parts)),
            ) => {
                let end = at.saturating_add(bytes).min(size).max(at);
                size == *found && self.has_content(&state.inodes[&ino], at..end, parts)
            }
            // A node lowers the limit to the number of files that fit its memory.
            (_, Ok(Answer::Space(space)), Ok(Answer::Space(found))) => {
                *found == Space { files_max: space.files_max.min(found.files_max), ..space }
            }
            (_, expected, found) => expected == *found,
        }
    }

    /// Returns whether the parts cover exactly this range, with the file's bytes and holes.
    fn has_content(&self, file: &Inode, range: Range<u64>, parts: &[Part]) -> bool {
        let mut written = Vec::new();
        let mut end = range.start;
        for part in parts {
            if part.at != end {
                return false;
            }
            end += part.bytes;

            let Some((chunk, from)) = part.from else { continue };
            let whole = self.chunks.get(&chunk.name).filter(|whole| whole.len() == chunk.bytes as usize);
            let bytes = whole.and_then(|whole| whole.get(from as usize..)?.get(..part.bytes as usize));
            let Some(bytes) = bytes else { return false };
            written.extend((part.at..end).zip(bytes.iter().copied()));
        }
        end == range.end && file.bytes(range).eq(written)
    }

    /// The model's answer to a query. For `Parts` it has only the size.
    fn answer(&self, state: &Oracle, query: &Query) -> Done {
        Ok(match *query {
            Query::Lookup { parent, ref name } => {
                let directory = state.inode(parent)?;
                require(directory.attr.kind == Kind::Directory, Errno::NotDirectory)?;
                require(name.len() <= 255, Errno::NameTooLong)?;
                state.stat(match &name[..] {
                    b"." => parent,
                    b".." => directory.parent,
                    name => *directory.entries.get(name).ok_or(Errno::NotFound)?,
                })?
            }
            Query::Attr { ino } => state.stat(ino)?,
            Query::Target { ino } => {
                require(state.attr(ino)?.kind == Kind::Link, Errno::Invalid)?;
                Answer::Target(state.inode(ino)?.target.clone())
            }
            Query::List { ino, after, entries_max } => self.list(state, ino, after, entries_max)?,
            Query::Parts { ino, .. } => Answer::Parts(state.file(ino)?.attr.size, Vec::new()),
            Query::Seek { ino, at, hole } => {
                let file = state.file(ino)?;
                require(at < file.attr.size, Errno::NoAddress)?;
                let found = match hole {
                    true => (at..=file.attr.size).find(|at| file.byte(*at).is_none()),
                    false => file.bytes(at..file.attr.size).next().map(|(at, _)| at),
                };
                Answer::Offset(found.ok_or(Errno::NoAddress)?)
            }
            Query::Xattr { ino, ref name } => {
                Answer::Xattr(state.inode(ino)?.xattrs.get(name).ok_or(Errno::NoData)?.clone())
            }
            Query::Xattrs { ino } => Answer::Xattrs(state.inode(ino)?.xattrs.keys().cloned().collect()),
            Query::Blocker { ino, lock } => Answer::Blocker(state.inode(ino)?.blocker(&lock)),
            Query::Locks { ino } => Answer::Locks(state.inode(ino)?.locks.clone()),
            Query::Space => Answer::Space(Space {
                files: state.inodes.len() as u64,
                files_max: state.files_max,
                bytes: state.used_bytes(),
                bytes_max: state.bytes_max,
            }),
            Query::Life { slot } => Answer::Life(state.lives.get(&slot).copied().unwrap_or(0)),
        })
    }

    fn list(&self, state: &Oracle, ino: Ino, after: u64, entries_max: usize) -> Done {
        let directory = state.inode(ino)?;
        require(directory.attr.kind == Kind::Directory, Errno::NotDirectory)?;

        let mut entries = Vec::new();
        for (name, ino) in &directory.entries {
            let cookie = self.cookies.get(name).copied().unwrap_or(u64::MAX);
            entries.push(Entry { name: name.clone(), attr: state.attr(*ino)?, cookie });
        }
        entries.retain(|entry| entry.cookie > after);
        entries.sort_by_key(|entry| entry.cookie);

        let has_more = entries.len() > entries_max;
        entries.truncate(entries_max);
        Ok(Answer::List(entries, has_more))
    }
}

fn list_all(ino: Ino) -> Query {
    Query::List { ino, after: 0, entries_max: usize::MAX }
}
