//! Directories: creation, links, removal and renames.
//!
//! The kernel checks permissions before it sends a request. The errors are the same as in Linux, and are
//! checked in the same order.

use crate::acl::{self, Acl};
use crate::api::{Answer, Errno, Ino, Kind, Time};
use crate::op::Rename;
use crate::rows::{File, Inode, Name, Node, Place, Removed, Slots, XattrKey};
use crate::tree::{Done, Tree, spend};
use crate::zoo::{self, Bug};
use plait_base::{Bytes, Digest, Slot};

/// Longest name, in bytes.
pub(crate) const NAME_BYTES_MAX: usize = 255;
/// Longest target of a symbolic link, in bytes.
const TARGET_BYTES_MAX: usize = 4095;
/// Maximum number of hard links to one inode.
const LINKS_MAX: u32 = 65_000;

const SET_GROUP_ID: u16 = 0o2000;

/// The low bits of a cookie distinguish names with the same hash.
const SAME_HASH_BITS: u32 = 8;

/// The parameters that a process has requested for a new inode.
#[derive(Debug, Clone, Copy)]
pub(crate) struct New {
    pub kind: Kind,
    pub mode: u16,
    pub umask: u16,
    pub uid: u32,
    pub gid: u32,
}

/// Returns the range of directory cookies that a name can get. Cookies are positive as `i64` and at least
/// 256, so a mount can use smaller values for `.` and `..`.
pub(crate) fn cookies(name: &[u8]) -> std::ops::RangeInclusive<u64> {
    let hash = (Digest::of(&[name]).short() >> (SAME_HASH_BITS + 1)).max(1);
    let first = hash << SAME_HASH_BITS;
    first..=first | ((1 << SAME_HASH_BITS) - 1)
}

fn check_name(name: &[u8]) -> Result<(), Errno> {
    match name {
        b"" => Err(Errno::NotFound),
        _ if name.len() > NAME_BYTES_MAX => Err(Errno::NameTooLong),
        b"." | b".." => Err(Errno::Invalid),
        _ if name.iter().any(|byte| matches!(byte, b'/' | 0)) => Err(Errno::Invalid),
        _ => Ok(()),
    }
}

impl Tree {
    pub(crate) fn inode(&self, ino: Ino) -> Result<&Inode, Errno> {
        self.tables.inodes.get(&ino).ok_or(Errno::NotFound)
    }

    pub(crate) fn attr(&self, ino: Ino) -> Done {
        Ok(Answer::Attr(self.inode(ino)?.attr(ino)))
    }

    /// Edits an inode and updates its change time (`ctime`).
    pub(crate) fn touch(&mut self, ino: Ino, edit: impl FnOnce(&mut Inode)) {
        let Some(inode) = self.tables.inodes.get(&ino) else { return };
        let now = self.stamp(inode.changed);
        self.tables.inodes.change(self.newest, &ino, |inode| {
            inode.changed = now;
            edit(inode);
        });
    }

    /// Returns the inode if it is a directory that has not been removed.
    fn directory(&self, ino: Ino) -> Result<&Inode, Errno> {
        match self.inode(ino)? {
            inode if !inode.is_directory() => Err(Errno::NotDirectory),
            inode if inode.links == 0 => Err(Errno::NotFound),
            inode => Ok(inode),
        }
    }

    fn find(&self, parent: Ino, name: &[u8]) -> Option<(Place, Ino)> {
        let cookies = cookies(name);
        let place = |cookie| Place { parent, cookie };
        let mut same = self.tables.names.range(place(*cookies.start())..=place(*cookies.end()));
        same.find(|(_, entry)| *entry.name == *name).map(|(place, entry)| (*place, entry.ino))
    }

    /// Adds a directory entry under an unused name. Does not update the directory's times or the inode's link
    /// count.
    pub(crate) fn enter(&mut self, parent: Ino, name: &[u8], ino: Ino) -> Result<(), Errno> {
        let place = |cookie| Place { parent, cookie };
        let mut free = cookies(name).map(place).filter(|place| self.tables.names.get(place).is_none());
        let place = free.next().ok_or(Errno::NoSpace)?;
        self.tables.names.put(self.newest, place, Name { name: name.into(), ino });
        self.grow_directory(parent, 1);
        Ok(())
    }

    /// Must be called before a name is removed or gets another inode. Kernels cache the names of directories.
    fn note_move(&mut self, place: Place) {
        let Name { name, ino } = self.tables.names.get(&place).expect("the operation has found the name");
        if self.tables.inodes.get(ino).is_some_and(Inode::is_directory) {
            self.coming.moved.push((self.newest, *ino, place.parent, Bytes::copy_from_slice(name)));
        }
    }

    fn leave(&mut self, place: Place) {
        self.tables.names.remove(self.newest, &place);
        self.grow_directory(place.parent, -1);
    }

    fn grow_directory(&mut self, ino: Ino, by: i64) {
        self.tables.inodes.change(self.newest, &ino, |inode| match &mut inode.node {
            Node::Directory { entries, .. } => *entries = entries.strict_add_signed(by),
            other => unreachable!("names are in directories, not in {other:?}"),
        });
    }

    /// Updates a directory after its entries have changed. `links` is the change in its number of subdirectories.
    fn changed_names(&mut self, parent: Ino, links: i32) {
        self.touch(parent, |inode| {
            inode.modified = inode.changed;
            inode.links = inode.links.strict_add_signed(links);
        });
    }

    /// Creates an inode. Without a name it counts as removed, which needs a node with a session (`life`) to keep it.
    pub(crate) fn create(
        &mut self,
        parent: Ino,
        name: Option<&[u8]>,
        new: New,
        device: u32,
        target: &[u8],
    ) -> Done {
        name.map_or(Ok(()), check_name)?;
        let directory = self.directory(parent)?;
        match name {
            Some(name) if self.find(parent, name).is_some() => return Err(Errno::Exists.into()),
            None if self.living() == Slots::default() => return Err(Errno::Io.into()),
            _ => {}
        }
        Tree::writable(parent)?;
        if self.tables.inodes.len() as u64 >= self.facts.bounds.files {
            return Err(Errno::NoSpace.into());
        }
        let node = match new.kind {
            Kind::File => Node::File(File::default()),
            Kind::Directory => Node::Directory { parent, entries: 0 },
            Kind::Link if target.is_empty() => return Err(Errno::NotFound.into()),
            Kind::Link if target.len() > TARGET_BYTES_MAX => return Err(Errno::NameTooLong.into()),
            Kind::Link => Node::Link(target.into()),
            Kind::Pipe => Node::Pipe,
            Kind::Socket => Node::Socket,
            Kind::CharacterDevice => Node::CharacterDevice(device),
            Kind::BlockDevice => Node::BlockDevice(device),
        };
        let is_directory = new.kind == Kind::Directory;
        let (mut mode, mut gid) = (new.mode & 0o7777, new.gid);
        if directory.mode & SET_GROUP_ID != 0 {
            gid = directory.gid;
            mode |= if is_directory { SET_GROUP_ID } else { 0 };
        }
        let inherited = self.acl(parent, acl::DEFAULT).filter(|_| new.kind != Kind::Link);
        let access = match &inherited {
            _ if new.kind == Kind::Link => {
                mode = 0o777;
                None
            }
            None => {
                mode &= !new.umask;
                None
            }
            Some(default) => {
                let (access, allowed) = default.inherit(mode);
                mode = allowed;
                Some(access).filter(|access| !access.is_minimal())
            }
        };
        let ino = self.facts.next;
        name.map_or(Ok(()), |name| self.enter(parent, name, ino))?;
        self.facts.next = Ino(ino.0 + 1);
        let now = self.time;
        let links = if is_directory { 2 } else { 1 };
        let inode =
            Inode { node, mode, links, uid: new.uid, gid, accessed: now, modified: now, changed: now };
        self.tables.inodes.put(self.newest, ino, inode);
        let default = inherited.filter(|_| is_directory);
        for (name, acl) in [(acl::ACCESS, access), (acl::DEFAULT, default)] {
            if let Some(acl) = acl {
                let key = XattrKey { ino, name: name.into() };
                self.tables.xattrs.put(self.newest, key, acl.encode());
            }
        }
        match name {
            Some(_) => self.changed_names(parent, is_directory.into()),
            None => self.keep_removed(ino),
        }
        self.attr(ino)
    }

    pub(crate) fn acl(&self, ino: Ino, which: &[u8]) -> Option<Acl> {
        let value = self.tables.xattrs.get(&XattrKey { ino, name: which.into() })?;
        Acl::parse(value).expect("it was checked when it was set")
    }

    pub(crate) fn link(&mut self, ino: Ino, parent: Ino, name: &[u8]) -> Done {
        check_name(name)?;
        self.directory(parent)?;
        let inode = self.inode(ino)?;
        let (is_directory, links) = (inode.is_directory(), inode.links);
        if self.find(parent, name).is_some() {
            return Err(Errno::Exists.into());
        }
        Tree::writable(parent)?;
        match links {
            _ if is_directory => return Err(Errno::NotPermitted.into()),
            0 => return Err(Errno::NotFound.into()),
            LINKS_MAX.. => return Err(Errno::TooManyLinks.into()),
            _ => {}
        }
        self.enter(parent, name, ino)?;
        self.touch(ino, |inode| inode.links += 1);
        self.changed_names(parent, 0);
        self.attr(ino)
    }

    /// Gives a name to a file that may have none. With `replace`, first removes the file that has this name.
    pub(crate) fn name(
        &mut self,
        ino: Ino,
        parent: Ino,
        name: &[u8],
        replace: bool,
        budget: &mut u32,
    ) -> Done {
        let inode = self.inode(ino)?;
        if inode.links > 0 || inode.is_directory() {
            return self.link(ino, parent, name);
        }
        check_name(name)?;
        self.directory(parent)?;
        Tree::writable(parent)?;
        match self.find(parent, name) {
            Some(_) if replace => drop(self.unlink(parent, name, budget)?),
            Some(_) => return Err(Errno::Exists.into()),
            None => {}
        }
        self.enter(parent, name, ino)?;
        if !zoo::on(Bug::NamedFileFreed) {
            self.tables.removed.remove(self.newest, &Removed(ino));
        }
        self.touch(ino, |inode| inode.links = 1);
        self.changed_names(parent, 0);
        self.attr(ino)
    }

    pub(crate) fn unlink(&mut self, parent: Ino, name: &[u8], budget: &mut u32) -> Done {
        let (place, ino) = self.named(parent, name)?;
        if self.inode(ino)?.is_directory() {
            return Err(Errno::IsDirectory.into());
        }
        self.drop_name(ino, budget)?;
        self.leave(place);
        self.changed_names(parent, 0);
        Ok(Answer::Done)
    }

    pub(crate) fn remove_directory(&mut self, parent: Ino, name: &[u8], budget: &mut u32) -> Done {
        let (place, ino) = self.named(parent, name)?;
        match self.inode(ino)?.node {
            Node::Directory { entries: 0, .. } => {}
            Node::Directory { .. } => return Err(Errno::NotEmpty.into()),
            _ => return Err(Errno::NotDirectory.into()),
        }
        self.note_move(place);
        self.drop_name(ino, budget)?;
        self.leave(place);
        self.changed_names(parent, -1);
        Ok(Answer::Done)
    }

    /// Looks up a name that is about to be removed. Fails if it does not exist or the directory is read-only.
    fn named(&self, parent: Ino, name: &[u8]) -> Result<(Place, Ino), Errno> {
        check_name(name)?;
        self.directory(parent)?;
        Tree::writable(parent)?;
        self.find(parent, name).ok_or(Errno::NotFound)
    }

    /// Decrements an inode's link count; the caller then removes the name. An inode without links is kept until
    /// every node has closed it. If the work budget runs out, only the inode's content has changed so far.
    fn drop_name(&mut self, ino: Ino, budget: &mut u32) -> Done<()> {
        let inode = self.inode(ino)?;
        if !inode.is_directory() && inode.links > 1 {
            self.touch(ino, |inode| inode.links -= 1);
            return Ok(());
        }
        if self.living() == Slots::default() {
            return self.free(ino, budget);
        }
        self.keep_removed(ino);
        Ok(())
    }

    /// The nodes that have a session (`life`), and so may have files open.
    fn living(&self) -> Slots {
        let lives = &self.facts.lives;
        Slot::ALL.into_iter().filter(|slot| lives[slot.at()].number > 0 && !lives[slot.at()].ended).collect()
    }

    /// Keeps an inode without names until every node with a session has closed it.
    fn keep_removed(&mut self, ino: Ino) {
        self.touch(ino, |inode| inode.links = 0);
        let waits = self.living();
        self.tables.removed.put(self.newest, Removed(ino), waits);
        self.coming.removed.push(ino);
    }

    /// Removes an inode and all that belongs to it.
    pub(crate) fn free(&mut self, ino: Ino, budget: &mut u32) -> Done<()> {
        self.clear(ino, 0, u64::MAX, budget)?;
        let first = XattrKey { ino, name: [].into() };
        while let Some(key) = self.tables.xattrs.first_from(&first).map(|(key, _)| key.clone())
            && key.ino == ino
        {
            spend(budget)?;
            self.tables.xattrs.remove(self.newest, &key);
        }
        self.free_locks(ino, budget)?;
        self.tables.removed.remove(self.newest, &Removed(ino));
        self.tables.inodes.remove(self.newest, &ino);
        Ok(())
    }

    /// Returns whether `ino` is `directory` or one of its ancestors.
    fn is_above(&self, ino: Ino, mut directory: Ino) -> bool {
        while directory != ino {
            match self.tables.inodes.get(&directory).map(|inode| &inode.node) {
                Some(Node::Directory { parent, .. }) if *parent != directory => directory = *parent,
                _ => return false,
            }
        }
        true
    }

    pub(crate) fn rename(
        &mut self,
        from: (Ino, &[u8]),
        to: (Ino, &[u8]),
        how: Rename,
        budget: &mut u32,
    ) -> Done {
        let (place, ino) = self.named(from.0, from.1)?;
        check_name(to.1)?;
        self.directory(to.0)?;
        Tree::writable(to.0)?;
        let target = self.find(to.0, to.1);
        match (how, target) {
            (Rename::NoReplace, Some(_)) => return Err(Errno::Exists.into()),
            (Rename::Exchange, None) => return Err(Errno::NotFound.into()),
            _ => {}
        }
        let is_directory = self.inode(ino)?.is_directory();
        if is_directory && self.is_above(ino, to.0) {
            return Err(Errno::Invalid.into());
        }
        let Some((target_place, target)) = target else {
            self.enter(to.0, to.1, ino)?;
            self.moved(place, to.0, ino, 0);
            return Ok(Answer::Done);
        };
        let target_node = &self.inode(target)?.node;
        let target_is_directory = matches!(target_node, Node::Directory { .. });
        if target_is_directory && self.is_above(target, from.0) {
            let exchange = how == Rename::Exchange;
            return Err(if exchange { Errno::Invalid } else { Errno::NotEmpty }.into());
        }
        if ino == target {
            return Ok(Answer::Done);
        }
        if how == Rename::Exchange {
            self.exchange((place, ino, is_directory), (target_place, target, target_is_directory));
            return Ok(Answer::Done);
        }
        match target_node {
            Node::Directory { .. } if !is_directory => return Err(Errno::IsDirectory.into()),
            Node::Directory { entries: 1.., .. } => return Err(Errno::NotEmpty.into()),
            Node::Directory { .. } => {}
            _ if is_directory => return Err(Errno::NotDirectory.into()),
            _ => {}
        }
        self.note_move(target_place);
        self.drop_name(target, budget)?;
        self.tables.names.change(self.newest, &target_place, |entry| entry.ino = ino);
        self.moved(place, to.0, ino, -i32::from(target_is_directory));
        Ok(Answer::Done)
    }

    /// Finishes moving an inode into directory `to` by removing its old name. `links` is the change in that
    /// directory's subdirectory count, excluding the moved inode.
    fn moved(&mut self, old: Place, to: Ino, ino: Ino, links: i32) {
        self.note_move(old);
        if !zoo::on(Bug::RenameKeepsOldName) {
            self.leave(old);
        }
        let mut subdirectories = 0;
        self.touch(ino, |inode| {
            if let Node::Directory { parent, .. } = &mut inode.node {
                *parent = to;
                subdirectories = 1;
            }
        });
        if old.parent == to {
            self.changed_names(to, links);
        } else {
            self.changed_names(old.parent, -subdirectories);
            self.changed_names(to, links + subdirectories);
        }
    }

    fn exchange(&mut self, a: (Place, Ino, bool), b: (Place, Ino, bool)) {
        for ((place, ..), (_, ino, _)) in [(a, b), (b, a)] {
            self.note_move(place);
            self.tables.names.change(self.newest, &place, |entry| entry.ino = ino);
            self.touch(ino, |inode| {
                if let Node::Directory { parent, .. } = &mut inode.node {
                    *parent = place.parent;
                }
            });
        }
        let more = i32::from(b.2) - i32::from(a.2);
        if a.0.parent == b.0.parent {
            self.changed_names(a.0.parent, 0);
        } else {
            self.changed_names(a.0.parent, more);
            self.changed_names(b.0.parent, -more);
        }
    }

    /// Records that a node has closed these removed files. A file that is listed with a change time must still have it.
    pub(crate) fn closed(
        &mut self,
        slot: Slot,
        life: u32,
        files: impl Iterator<Item = (Ino, Option<Time>)>,
        budget: &mut u32,
    ) -> Done {
        self.lives(slot, life)?;
        for (ino, seen) in files.skip(self.progress as usize) {
            let is_current = seen.is_none_or(|seen| self.inode(ino).is_ok_and(|inode| inode.changed == seen));
            if is_current || zoo::on(Bug::LateCloseFrees) {
                self.close(slot, ino, budget)?;
            }
            self.progress += 1;
            spend(budget)?;
        }
        Ok(Answer::Done)
    }

    pub(crate) fn close(&mut self, slot: Slot, ino: Ino, budget: &mut u32) -> Done<()> {
        match self.tables.removed.get(&Removed(ino)).map(|waits| waits.without(slot)) {
            None => {}
            Some(waits) if waits == Slots::default() || zoo::on(Bug::FreedTooEarly) => {
                self.free(ino, budget)?
            }
            Some(waits) => self.tables.removed.put(self.newest, Removed(ino), waits),
        }
        Ok(())
    }
}
