//! Compares the tree with a simple model that stores only names and inodes with their whole content.
//!
//! The model has no extents, versions or work budget. Its errors follow the Linux manual pages.

use super::driver::Driver;
use super::{changes, plant};
use crate::op::{Allocate, Change, Op, Rename};
use crate::{Answer, Attr, Errno, Ino, Kind, Query, Time, Tree};
use plait_base::Bytes;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// The content of a file; `None` for a directory.
type Content = Option<Vec<u8>>;

struct Model {
    inodes: BTreeMap<Ino, Content>,
    names: BTreeMap<(Ino, Bytes), Ino>,
    next: u64,
}

/// The parts of an answer that the model knows.
#[derive(Debug, PartialEq, Eq)]
enum Reply {
    Done,
    Inode { ino: Ino, kind: Kind, links: u32, size: u64 },
    Offset(u64),
}

fn reply(answer: Answer) -> Reply {
    match answer {
        Answer::Done => Reply::Done,
        Answer::Attr(Attr { ino, kind, links, size, .. }) => Reply::Inode { ino, kind, links, size },
        Answer::Offset(at) => Reply::Offset(at),
        other => panic!("no change here is answered with {other:?}"),
    }
}

type Done<T = Reply> = Result<T, Errno>;

impl Model {
    fn new() -> Model {
        let first =
            [(1, "var", 2), (1, "pub", 3), (3, "media", 4), (3, "static", 5), (1, "app", 6), (6, "etc", 7)];
        let names = first.map(|(parent, name, ino)| ((Ino(parent), Bytes::from(name)), Ino(ino)));
        Model { inodes: (1..8).map(|ino| (Ino(ino), None)).collect(), names: names.into(), next: 8 }
    }

    fn names_of(&self, ino: Ino) -> usize {
        self.names.values().filter(|named| **named == ino).count()
    }

    fn entries(&self, parent: Ino) -> impl Iterator<Item = (&Bytes, Ino)> {
        self.names.iter().filter(move |((of, _), _)| *of == parent).map(|((_, name), ino)| (name, *ino))
    }

    fn is_directory(&self, ino: Ino) -> bool {
        self.inodes[&ino].is_none()
    }

    fn is_removed(&self, ino: Ino) -> bool {
        ino != Ino::ROOT && self.names_of(ino) == 0
    }

    fn inode(&self, ino: Ino) -> Done {
        let (kind, links, size) = match self.inodes.get(&ino).ok_or(Errno::NotFound)? {
            Some(content) => (Kind::File, self.names_of(ino), content.len()),
            None if self.is_removed(ino) => (Kind::Directory, 0, 0),
            None => {
                let subdirectories = self.entries(ino).filter(|(_, ino)| self.is_directory(*ino)).count();
                (Kind::Directory, 2 + subdirectories, self.entries(ino).count())
            }
        };
        Ok(Reply::Inode { ino, kind, links: links as u32, size: size as u64 })
    }

    fn directory(&self, ino: Ino) -> Done<()> {
        match self.inodes.get(&ino) {
            None => Err(Errno::NotFound),
            Some(Some(_)) => Err(Errno::NotDirectory),
            Some(None) if self.is_removed(ino) => Err(Errno::NotFound),
            Some(None) => Ok(()),
        }
    }

    /// Looks up a name in a writable directory.
    fn named(&self, place: &(Ino, Bytes)) -> Done<Ino> {
        self.directory(place.0)?;
        self.writable(place.0)?;
        self.names.get(place).copied().ok_or(Errno::NotFound)
    }

    fn writable(&self, parent: Ino) -> Done<()> {
        if [1, 3, 6].contains(&parent.0) { Err(Errno::ReadOnly) } else { Ok(()) }
    }

    /// Checks that this name can be created.
    fn free(&self, place: &(Ino, Bytes)) -> Done<()> {
        self.directory(place.0)?;
        if self.names.contains_key(place) { Err(Errno::Exists) } else { self.writable(place.0) }
    }

    fn is_below(&self, mut ino: Ino, above: Ino) -> bool {
        while ino != above {
            let Some(((parent, _), _)) = self.names.iter().find(|(_, named)| **named == ino) else {
                return false;
            };
            ino = *parent;
        }
        true
    }

    fn rename(&mut self, from: &(Ino, Bytes), to: &(Ino, Bytes), how: Rename) -> Done {
        let ino = self.named(from)?;
        self.directory(to.0)?;
        self.writable(to.0)?;
        let target = self.names.get(to).copied();
        if how == Rename::NoReplace && target.is_some() {
            return Err(Errno::Exists);
        }
        if how == Rename::Exchange && target.is_none() {
            return Err(Errno::NotFound);
        }
        if self.is_below(to.0, ino) {
            return Err(Errno::Invalid);
        }
        if let Some(target) = target {
            let above = self.is_below(from.0, target);
            match (self.is_directory(ino), self.is_directory(target)) {
                _ if above && how == Rename::Exchange => return Err(Errno::Invalid),
                _ if above => return Err(Errno::NotEmpty),
                // Both are names of the same file: nothing happens, and both names stay.
                _ if ino == target => return Ok(Reply::Done),
                _ if how == Rename::Exchange => drop(self.names.insert(from.clone(), target)),
                (false, true) => return Err(Errno::IsDirectory),
                (true, false) => return Err(Errno::NotDirectory),
                (true, true) if self.entries(target).next().is_some() => return Err(Errno::NotEmpty),
                _ => {}
            }
        }
        if how != Rename::Exchange {
            self.names.remove(from);
        }
        self.names.insert(to.clone(), ino);
        Ok(Reply::Done)
    }

    fn content(&mut self, ino: Ino) -> Done<&mut Vec<u8>> {
        self.inodes.get_mut(&ino).ok_or(Errno::NotFound)?.as_mut().ok_or(Errno::IsDirectory)
    }

    fn write(&mut self, ino: Ino, at: Option<u64>, bytes: &[u8]) -> Done {
        let content = self.content(ino)?;
        let at = at.map_or(content.len(), |at| at as usize);
        let end = at + bytes.len();
        if !bytes.is_empty() {
            content.resize(content.len().max(end), 0);
            content[at..end].copy_from_slice(bytes);
        }
        Ok(Reply::Offset(end as u64))
    }

    fn allocate(&mut self, ino: Ino, at: u64, bytes: u64, how: Allocate) -> Done {
        let content = self.content(ino)?;
        if bytes == 0 {
            return Err(Errno::Invalid);
        }
        let (at, end) = (at as usize, (at + bytes) as usize);
        if matches!(how, Allocate::Grow | Allocate::Zero) {
            content.resize(content.len().max(end), 0);
        }
        if !matches!(how, Allocate::Grow | Allocate::Keep) {
            content.iter_mut().take(end).skip(at).for_each(|byte| *byte = 0);
        }
        self.inode(ino)
    }

    fn clone_range(&mut self, from: (Ino, u64), to: (Ino, u64), bytes: u64) -> Done {
        let content = self.content(from.0)?;
        let start = content.len().min(from.1 as usize);
        let part = content[start..content.len().min(start + bytes as usize)].to_vec();
        self.content(to.0)?;
        let bytes = part.len() as u64;
        if from.0 == to.0 && from.1 < to.1 + bytes && to.1 < from.1 + bytes {
            return Err(Errno::Invalid);
        }
        self.write(to.0, Some(to.1), &part)?;
        Ok(Reply::Offset(bytes))
    }

    fn change(&mut self, change: &Change) -> Done {
        match change {
            Change::Create { parent, name, kind, .. } => {
                let place = (*parent, name.clone());
                self.free(&place)?;
                let ino = Ino(self.next);
                self.next += 1;
                self.inodes.insert(ino, (*kind == Kind::File).then(Vec::new));
                self.names.insert(place, ino);
                self.inode(ino)
            }
            Change::Link { ino, parent, name } => {
                let place = (*parent, name.clone());
                self.directory(*parent)?;
                self.inode(*ino)?;
                self.free(&place)?;
                match (self.is_directory(*ino), self.names_of(*ino)) {
                    (true, _) => return Err(Errno::NotPermitted),
                    (_, 0) => return Err(Errno::NotFound),
                    _ => {}
                }
                self.names.insert(place, *ino);
                self.inode(*ino)
            }
            Change::Unlink { parent, name } => {
                let place = (*parent, name.clone());
                if self.named(&place).map(|ino| self.is_directory(ino))? {
                    return Err(Errno::IsDirectory);
                }
                self.names.remove(&place);
                Ok(Reply::Done)
            }
            Change::RemoveDirectory { parent, name } => {
                let place = (*parent, name.clone());
                match self.named(&place)? {
                    ino if !self.is_directory(ino) => return Err(Errno::NotDirectory),
                    ino if self.entries(ino).next().is_some() => return Err(Errno::NotEmpty),
                    _ => self.names.remove(&place),
                };
                Ok(Reply::Done)
            }
            Change::Rename { from, to, how } => self.rename(from, to, *how),
            Change::Write { ino, at, data, .. } => {
                self.write(*ino, *at, data.bytes.as_ref().expect("writes here have their content"))
            }
            Change::SetAttr { ino, set } => {
                self.inode(*ino)?;
                self.writable(*ino)?;
                self.content(*ino)?.resize(set.size.expect("only sizes are set here") as usize, 0);
                self.inode(*ino)
            }
            Change::Allocate { ino, at, bytes, how } => self.allocate(*ino, *at, *bytes, *how),
            Change::Clone { from, from_at, to, to_at, bytes } => {
                self.clone_range((*from, *from_at), (*to, *to_at), *bytes)
            }
            Change::Closed { files, .. } => {
                for ino in files {
                    if self.is_removed(*ino) {
                        self.inodes.remove(ino);
                    }
                }
                Ok(Reply::Done)
            }
            other => unreachable!("the model does not know {other:?}"),
        }
    }

    /// Compares the model with the tree on everything that can be queried.
    fn compare(&self, driver: &Driver) {
        for (ino, content) in &self.inodes {
            assert_eq!(driver.ask(Query::Attr { ino: *ino }).map(reply), self.inode(*ino));
            if let Some(content) = content {
                assert_eq!(driver.read(*ino, 0, u64::MAX).as_ref(), Ok(content), "content of {ino:?}");
                continue;
            }
            let Ok(Answer::List(entries, false)) =
                driver.ask(Query::List { ino: *ino, after: 0, entries_max: 100 })
            else {
                panic!("{ino:?} can be listed")
            };
            let found: BTreeMap<&Bytes, Ino> =
                entries.iter().map(|entry| (&entry.name, entry.attr.ino)).collect();
            assert_eq!(found, self.entries(*ino).collect(), "entries of {ino:?}");
        }
        let Ok(Answer::Space(space)) = driver.ask(Query::Space) else { panic!("there is a space") };
        assert_eq!(space.files, self.inodes.len() as u64);
        assert_eq!(
            space.bytes,
            reserved(&driver.tree) + driver.chunks.values().map(|chunk| chunk.len() as u64).sum::<u64>()
        );
    }
}

fn reserved(tree: &Tree) -> u64 {
    let extents = tree.tables.extents.range(..).map(|(_, extent)| extent);
    extents.filter(|extent| extent.from.is_none()).map(|extent| u64::from(extent.bytes)).sum()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn every_answer_is_the_naive_one(
        changes in proptest::collection::vec((changes::of_names_and_contents(), any::<bool>()), 1..80),
    ) {
        plant();
        let (mut driver, mut model) = (Driver::new(), Model::new());
        // Removed files stay until this node has closed them.
        driver.change(Change::Begin { slot: plait_base::Slot::ALL[0] }).expect("a life begins");
        for (mut change, last) in changes {
            changes::aim(&mut change, &driver.tree);
            let expected = model.change(&change);
            let answer = driver.apply(&Op { time: Time(5), life: None, change: change.clone() });
            prop_assert_eq!(answer.map(reply), expected, "for {:?}", change);
            // An entry of the log may have several operations.
            if last {
                driver.publish();
                model.compare(&driver);
            }
        }
        driver.publish();
        model.compare(&driver);
    }
}
