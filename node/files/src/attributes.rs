//! Modes, owners, times and extended attributes.

use crate::acl::{self, Acl};
use crate::api::{Errno, Ino};
use crate::op::{SetAttr, SetXattr};
use crate::rows::{Inode, XattrKey};
use crate::tree::{Done, Tree};

const SET_USER_ID: u16 = 0o4000;
const SET_GROUP_ID: u16 = 0o2000;
const GROUP_EXECUTES: u16 = 0o010;

/// The extended attribute that holds a program's capabilities. Any change to the program removes it.
const CAPABILITIES: &[u8] = b"security.capability";

/// Maximum total size of one inode's extended attributes, in bytes.
const XATTR_BYTES_MAX: usize = 64 << 10;
const XATTR_NAME_BYTES_MAX: usize = 255;

/// Returns the mode that a file gets when its owner or content changes. Set-id bits are cleared, so that
/// another user's program cannot run with the owner's rights.
fn without_rights(mode: u16) -> u16 {
    let group = if mode & GROUP_EXECUTES != 0 { SET_GROUP_ID } else { 0 };
    mode & !(SET_USER_ID | group)
}

impl Tree {
    /// Removes a file's capabilities. Also clears its set-id bits, unless `keep_mode` is true.
    pub(crate) fn end_rights(&mut self, ino: Ino, keep_mode: bool) {
        let key = XattrKey { ino, name: CAPABILITIES.into() };
        self.tables.xattrs.remove(self.newest, &key);
        let clears =
            |inode: &Inode| !keep_mode && !inode.is_directory() && without_rights(inode.mode) != inode.mode;
        if self.tables.inodes.get(&ino).is_some_and(clears) {
            self.tables.inodes.change(self.newest, &ino, |inode| inode.mode = without_rights(inode.mode));
        }
    }

    pub(crate) fn set_attr(&mut self, ino: Ino, set: &SetAttr, budget: &mut u32) -> Done {
        self.inode(ino)?;
        Tree::writable(ino)?;
        if let Some(size) = set.size {
            self.truncate(ino, size, budget)?;
        }
        let new_owner = set.uid.is_some() || set.gid.is_some();
        if new_owner || set.size.is_some() {
            self.end_rights(ino, set.keep_mode && !new_owner);
        }
        if let Some(mode) = set.mode
            && let Some(mut acl) = self.acl(ino, acl::ACCESS)
        {
            acl.set_mode(mode);
            let key = XattrKey { ino, name: acl::ACCESS.into() };
            self.tables.xattrs.put(self.newest, key, acl.encode());
        }
        self.touch(ino, |inode| {
            inode.mode = set.mode.map_or(inode.mode, |mode| mode & 0o7777);
            inode.uid = set.uid.unwrap_or(inode.uid);
            inode.gid = set.gid.unwrap_or(inode.gid);
            inode.accessed = set.accessed.unwrap_or(inode.accessed);
            inode.modified = match (set.modified, set.size) {
                (Some(time), _) => time,
                (None, Some(_)) => inode.changed,
                (None, None) => inode.modified,
            };
        });
        self.attr(ino)
    }

    pub(crate) fn set_xattr(&mut self, ino: Ino, name: &[u8], value: &[u8], how: SetXattr) -> Done {
        let is_directory = self.inode(ino)?.is_directory();
        Tree::writable(ino)?;
        if name == acl::ACCESS || name == acl::DEFAULT {
            return self.set_acl(ino, name, Acl::parse(value)?, is_directory);
        }
        let known = [&b"user."[..], b"trusted.", b"security."];
        match known.iter().find(|space| name.starts_with(space)) {
            None => return Err(Errno::NotSupported.into()),
            Some(space) if space.len() == name.len() => return Err(Errno::Invalid.into()),
            Some(_) => {}
        }
        if name.len() > XATTR_NAME_BYTES_MAX {
            return Err(Errno::Range.into());
        }
        let key = XattrKey { ino, name: name.into() };
        match (how, self.tables.xattrs.get(&key).is_some()) {
            (SetXattr::Create, true) => return Err(Errno::Exists.into()),
            (SetXattr::Replace, false) => return Err(Errno::NoData.into()),
            _ => {}
        }
        let others = self.xattrs(ino).filter(|(other, _)| *other != name);
        let bytes: usize = others.map(|(name, value)| name.len() + value.len()).sum();
        if bytes + name.len() + value.len() > XATTR_BYTES_MAX {
            return Err(Errno::NoSpace.into());
        }
        self.tables.xattrs.put(self.newest, key, value.into());
        self.touch(ino, |_| {});
        self.attr(ino)
    }

    fn xattrs(&self, ino: Ino) -> impl Iterator<Item = (&[u8], &[u8])> {
        let all = self.tables.xattrs.range(XattrKey { ino, name: [].into() }..);
        all.take_while(move |(key, _)| key.ino == ino).map(|(key, value)| (&*key.name, &**value))
    }

    fn set_acl(&mut self, ino: Ino, which: &[u8], acl: Option<Acl>, is_directory: bool) -> Done {
        if which == acl::DEFAULT && !is_directory && acl.is_some() {
            return Err(Errno::NotAllowed.into());
        }
        let key = XattrKey { ino, name: which.into() };
        let mode = acl.clone().filter(|_| which == acl::ACCESS).map(|mut acl| acl.mode());
        match acl.filter(|acl| which == acl::DEFAULT || !acl.is_minimal()) {
            Some(acl) => self.tables.xattrs.put(self.newest, key, acl.encode()),
            None => drop(self.tables.xattrs.remove(self.newest, &key)),
        }
        self.touch(ino, |inode| inode.mode = mode.map_or(inode.mode, |mode| inode.mode & !0o777 | mode));
        self.attr(ino)
    }

    pub(crate) fn remove_xattr(&mut self, ino: Ino, name: &[u8]) -> Done {
        self.inode(ino)?;
        Tree::writable(ino)?;
        let key = XattrKey { ino, name: name.into() };
        let removed = self.tables.xattrs.remove(self.newest, &key);
        if removed.is_none() && name != acl::ACCESS && name != acl::DEFAULT {
            return Err(Errno::NoData.into());
        }
        self.touch(ino, |_| {});
        self.attr(ino)
    }
}
