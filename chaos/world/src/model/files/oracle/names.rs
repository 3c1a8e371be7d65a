//! The model's directories: links, removals and renames.

use super::{Done, Inode, Oracle, require, writable};
use plait_base::Bytes;
use plait_replica::tree::op::Rename;
use plait_replica::tree::{Answer, Errno, Ino};

impl Oracle {
    pub(super) fn directory(&self, ino: Ino) -> Done<&Inode> {
        let inode = self.inode(ino)?;
        require(self.is_directory(ino), Errno::NotDirectory)?;
        require(inode.attr.links > 0, Errno::NotFound)?;
        Ok(inode)
    }

    fn entry(&self, parent: Ino, name: &[u8]) -> Done<Option<Ino>> {
        require(!name.is_empty(), Errno::NotFound)?;
        require(name.len() <= 255, Errno::NameTooLong)?;
        require(
            name != b"." && name != b".." && !name.contains(&b'/') && !name.contains(&0),
            Errno::Invalid,
        )?;
        Ok(self.directory(parent)?.entries.get(name).copied())
    }

    fn writable_entry(&self, parent: Ino, name: &[u8]) -> Done<Option<Ino>> {
        let entry = self.entry(parent, name)?;
        writable(parent)?;
        Ok(entry)
    }

    /// Checks that this name can be created.
    pub(super) fn vacant(&self, parent: Ino, name: &[u8]) -> Done<()> {
        require(self.entry(parent, name)?.is_none(), Errno::Exists)?;
        writable(parent)
    }

    /// Points a name at an inode, or removes it. Changes no times.
    pub(super) fn set_entry(&mut self, parent: Ino, name: &Bytes, ino: Option<Ino>) {
        if let Some(old) = self.edit(parent).entries.remove(name) {
            self.edit(old).attr.links -= 1;
            if self.inodes[&old].attr.links == 0 {
                self.edit(old).kept_for = self.lives.keys().copied().collect();
            }
        }

        if let Some(ino) = ino {
            self.edit(parent).entries.insert(name.clone(), ino);
            let inode = self.edit(ino);
            inode.attr.links += 1;
            inode.parent = parent;
            inode.kept_for.clear();
        }
    }

    pub(super) fn link(&mut self, ino: Ino, parent: Ino, name: &Bytes) -> Done {
        self.entry(parent, name)?;
        let links = self.attr(ino)?.links;
        self.vacant(parent, name)?;
        require(!self.is_directory(ino), Errno::NotPermitted)?;
        require(links > 0, Errno::NotFound)?;
        self.add_name(ino, parent, name)
    }

    pub(super) fn name(&mut self, ino: Ino, parent: Ino, name: &Bytes, replace: bool) -> Done {
        if self.attr(ino)?.links > 0 || self.is_directory(ino) {
            return self.link(ino, parent, name);
        }

        if self.writable_entry(parent, name)?.is_some() {
            require(replace, Errno::Exists)?;
            self.remove(parent, name, false)?;
        }
        self.add_name(ino, parent, name)
    }

    fn add_name(&mut self, ino: Ino, parent: Ino, name: &Bytes) -> Done {
        self.set_entry(parent, name, Some(ino));
        self.touch(ino);
        self.modify(parent);
        self.stat(ino)
    }

    fn removable(&self, ino: Ino, as_directory: bool) -> Done<()> {
        match (self.is_directory(ino), as_directory) {
            (true, false) => Err(Errno::IsDirectory),
            (false, true) => Err(Errno::NotDirectory),
            _ => require(self.inodes[&ino].entries.is_empty(), Errno::NotEmpty),
        }
    }

    pub(super) fn remove(&mut self, parent: Ino, name: &Bytes, as_directory: bool) -> Done {
        let ino = self.writable_entry(parent, name)?.ok_or(Errno::NotFound)?;
        self.removable(ino, as_directory)?;

        self.set_entry(parent, name, None);
        self.touch(ino);
        self.modify(parent);
        Ok(Answer::Done)
    }

    fn contains(&self, above: Ino, ino: Ino) -> bool {
        above == ino || self.inodes[&above].entries.values().any(|entry| self.contains(*entry, ino))
    }

    pub(super) fn rename(&mut self, from: &(Ino, Bytes), to: &(Ino, Bytes), how: Rename) -> Done {
        let ino = self.writable_entry(from.0, &from.1)?.ok_or(Errno::NotFound)?;
        let target = self.writable_entry(to.0, &to.1)?;
        let exchanges = how == Rename::Exchange;
        require(how != Rename::NoReplace || target.is_none(), Errno::Exists)?;
        require(!exchanges || target.is_some(), Errno::NotFound)?;
        require(!self.contains(ino, to.0), Errno::Invalid)?;

        match target {
            Some(target) if self.contains(target, from.0) => {
                return Err(if exchanges { Errno::Invalid } else { Errno::NotEmpty });
            }
            // Both are names of the same file: nothing happens, and both names stay.
            Some(target) if target == ino => return Ok(Answer::Done),
            Some(target) if !exchanges => self.removable(target, self.is_directory(ino))?,
            _ => {}
        }

        self.set_entry(to.0, &to.1, Some(ino));
        self.set_entry(from.0, &from.1, target.filter(|_| exchanges));

        self.touch(ino);
        if let Some(target) = target {
            self.touch(target);
        }
        self.modify(from.0);
        if to.0 != from.0 {
            self.modify(to.0);
        }
        Ok(Answer::Done)
    }
}
