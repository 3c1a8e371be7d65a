//! The model's modes, owners, extended attributes and access control lists (ACLs).
//!
//! An ACL stays in the encoding of Linux. The model takes any value with the right version for a valid one.

use super::{Done, Inode, Oracle, contents, require, writable};
use plait_base::Bytes;
use plait_replica::tree::op::{SetAttr, SetXattr};
use plait_replica::tree::{Errno, Ino, Kind};

pub const ACCESS_ACL: &[u8] = b"system.posix_acl_access";
pub const DEFAULT_ACL: &[u8] = b"system.posix_acl_default";
pub const CAPABILITIES: &[u8] = b"security.capability";

const SET_USER_ID: u16 = 0o4000;
const SET_GROUP_ID: u16 = 0o2000;
const ACL_VERSION: &[u8] = &[2, 0, 0, 0];
/// The size of an ACL that says no more than a mode.
const MINIMAL_ACL_BYTES: usize = 28;

/// The offsets of the permissions in an ACL's first and last two entries, each with its position in a mode.
fn classes(acl: &[u8]) -> [(usize, u16); 3] {
    [(6, 6), (acl.len() - 14, 3), (acl.len() - 6, 0)]
}

fn permissions(acl: &[u8]) -> u16 {
    classes(acl).into_iter().map(|(at, shift)| u16::from(acl[at]) << shift).sum()
}

impl Inode {
    fn chmod(&mut self, mode: u16) {
        self.attr.mode = mode & 0o7777;
        if let Some(acl) = self.xattrs.remove(ACCESS_ACL).filter(|acl| acl.len() > MINIMAL_ACL_BYTES) {
            let mut acl = acl.to_vec();
            for (at, shift) in classes(&acl) {
                acl[at] = (mode >> shift) as u8 & 7;
            }
            self.xattrs.insert(ACCESS_ACL.into(), acl.into());
        }
    }

    pub(super) fn drop_privileges(&mut self, keep_mode: bool) {
        self.xattrs.remove(CAPABILITIES);
        if !keep_mode && self.attr.kind != Kind::Directory {
            self.attr.mode &= !SET_USER_ID;
            if self.attr.mode & 0o010 != 0 {
                self.attr.mode &= !SET_GROUP_ID;
            }
        }
    }

    /// Completes a new device or symbolic link.
    pub(super) fn set_special(&mut self, device: u32, target: &Bytes) -> Done<()> {
        match self.attr.kind {
            Kind::CharacterDevice | Kind::BlockDevice => self.attr.device = device,
            Kind::Link => {
                require(!target.is_empty(), Errno::NotFound)?;
                require(target.len() < 4096, Errno::NameTooLong)?;
                self.target = target.clone();
                self.attr.size = target.len() as u64;
                self.attr.mode = 0o777;
                self.xattrs.clear();
            }
            _ => {}
        }
        Ok(())
    }
}

impl Oracle {
    /// Prepares an inode, with all that it inherits from its directory.
    pub(super) fn new_inode(
        &self,
        parent: Ino,
        kind: Kind,
        (mode, umask): (u16, u16),
        (uid, gid): (u32, u32),
    ) -> Done<Inode> {
        writable(parent)?;
        require((self.inodes.len() as u64) < self.files_max, Errno::NoSpace)?;
        let parent = self.inode(parent)?;
        let inherited_bit = parent.attr.mode & SET_GROUP_ID;

        let mut inode = Inode::new(Ino(self.last_ino + 1), kind, mode & 0o7777 & !umask, self.time);
        inode.attr.uid = uid;
        inode.attr.gid = if inherited_bit == 0 { gid } else { parent.attr.gid };

        let default_acl = parent.xattrs.get(DEFAULT_ACL);
        if let Some(acl) = default_acl {
            inode.xattrs.insert(ACCESS_ACL.into(), acl.clone());
            inode.chmod(mode & (0o7000 | permissions(acl)));
        }
        if kind == Kind::Directory {
            inode.attr.mode |= inherited_bit;
            inode.xattrs.extend(default_acl.map(|acl| (DEFAULT_ACL.into(), acl.clone())));
        }
        Ok(inode)
    }

    pub(super) fn set_attr(&mut self, ino: Ino, set: &SetAttr) -> Done {
        self.inode(ino)?;
        writable(ino)?;
        if let Some(size) = set.size {
            self.file(ino)?;
            contents::range(0, size)?;
        }

        let inode = self.touch(ino);
        if let Some(size) = set.size {
            inode.cells.retain(|at, _| *at < size);
            inode.attr.size = size;
            inode.attr.modified = inode.attr.changed;
            inode.drop_privileges(set.keep_mode);
        }
        if set.uid.or(set.gid).is_some() {
            inode.drop_privileges(false);
        }

        inode.chmod(set.mode.unwrap_or(inode.attr.mode));
        let attr = &mut inode.attr;
        attr.uid = set.uid.unwrap_or(attr.uid);
        attr.gid = set.gid.unwrap_or(attr.gid);
        attr.accessed = set.accessed.unwrap_or(attr.accessed);
        attr.modified = set.modified.unwrap_or(attr.modified);
        self.stat(ino)
    }

    pub(super) fn set_xattr(&mut self, ino: Ino, name: &Bytes, value: &Bytes, how: SetXattr) -> Done {
        let exists = self.inode(ino)?.xattrs.contains_key(name);
        writable(ino)?;
        if name == ACCESS_ACL || name == DEFAULT_ACL {
            require(value.starts_with(ACL_VERSION), Errno::Invalid)?;
            if value == ACL_VERSION {
                return self.remove_xattr(ino, name);
            }
            require(name == ACCESS_ACL || self.is_directory(ino), Errno::NotAllowed)?;
        } else {
            let spaces = ["user.", "trusted.", "security."];
            let rest = spaces.iter().find_map(|space| name.strip_prefix(space.as_bytes()));
            require(!rest.ok_or(Errno::NotSupported)?.is_empty(), Errno::Invalid)?;
            require(name.len() <= 255, Errno::Range)?;
            require(how != SetXattr::Create || !exists, Errno::Exists)?;
            require(how != SetXattr::Replace || exists, Errno::NoData)?;
        }

        let inode = self.touch(ino);
        inode.xattrs.insert(name.clone(), value.clone());
        if name == ACCESS_ACL {
            inode.chmod((inode.attr.mode & 0o7000) | permissions(value));
        }
        self.stat(ino)
    }

    pub(super) fn remove_xattr(&mut self, ino: Ino, name: &Bytes) -> Done {
        let exists = self.inode(ino)?.xattrs.contains_key(name);
        writable(ino)?;
        require(exists || name == ACCESS_ACL || name == DEFAULT_ACL, Errno::NoData)?;

        self.touch(ino).xattrs.remove(name);
        self.stat(ino)
    }
}
