//! POSIX access control lists, in the form in which Linux passes them as extended attributes.
//!
//! Rules: POSIX.1e draft 17 and acl(5). The kernel does the access checks; this module keeps the ACL and the
//! file mode consistent with each other.

use crate::api::Errno;
use plait_base::{Reader, Writer, codec};

pub(crate) const ACCESS: &[u8] = b"system.posix_acl_access";
pub(crate) const DEFAULT: &[u8] = b"system.posix_acl_default";

const VERSION: u32 = 2;
const NOBODY: u32 = u32::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u16)]
enum Tag {
    Owner = 1,
    User = 2,
    OwningGroup = 4,
    Group = 8,
    Mask = 16,
    Other = 32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Entry {
    tag: Tag,
    allowed: u16,
    id: u32,
}

/// An access control list, with its entries sorted by tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Acl(Vec<Entry>);

impl Acl {
    /// Parses an ACL. Returns `Ok(None)` for an empty list, which means that the ACL is to be removed.
    pub fn parse(value: &[u8]) -> Result<Option<Acl>, Errno> {
        let entries = Acl::entries(value).map_err(|_| Errno::Invalid)?;
        if entries.is_empty() {
            return Ok(None);
        }
        let count = |tag| entries.iter().filter(|entry| entry.tag == tag).count();
        let named = count(Tag::User) + count(Tag::Group) > 0;
        let once = [Tag::Owner, Tag::OwningGroup, Tag::Other].into_iter().all(|tag| count(tag) == 1);
        let masked = count(Tag::Mask) == 1 || count(Tag::Mask) == 0 && !named;
        let sound =
            entries.is_sorted_by_key(|entry| entry.tag) && entries.iter().all(|entry| entry.allowed <= 7);
        if once && masked && sound { Ok(Some(Acl(entries))) } else { Err(Errno::Invalid) }
    }

    fn entries(value: &[u8]) -> Result<Vec<Entry>, codec::Error> {
        let mut r = Reader::new(value);
        let version = r.u32()?;
        if version != VERSION {
            return Err(codec::Error::Tag { what: "an ACL", tag: version.into() });
        }
        let mut entries = Vec::new();
        while r.left() > 0 {
            let (number, allowed, id) = (r.u16()?, r.u16()?, r.u32()?);
            let all = [Tag::Owner, Tag::User, Tag::OwningGroup, Tag::Group, Tag::Mask, Tag::Other];
            let tag = all.into_iter().find(|tag| *tag as u16 == number);
            let tag = tag.ok_or(codec::Error::Tag { what: "an entry of an ACL", tag: number.into() })?;
            let id = if matches!(tag, Tag::User | Tag::Group) { id } else { NOBODY };
            entries.push(Entry { tag, allowed, id });
        }
        Ok(entries)
    }

    pub fn encode(&self) -> Box<[u8]> {
        let mut w = Writer::with_capacity(4 + 8 * self.0.len());
        w.u32(VERSION);
        for Entry { tag, allowed, id } in &self.0 {
            w.u16(*tag as u16).u16(*allowed).u32(*id);
        }
        w.0.into()
    }

    /// True if the nine permission bits of a mode can express this ACL.
    pub fn is_minimal(&self) -> bool {
        self.0.len() == 3
    }

    /// The entries that correspond to the nine permission bits, each with its bit position in the mode. The group
    /// bits correspond to the mask entry, if there is one.
    fn classes(&mut self) -> impl Iterator<Item = (&mut u16, u32)> {
        let group =
            if self.0.iter().any(|entry| entry.tag == Tag::Mask) { Tag::Mask } else { Tag::OwningGroup };
        self.0.iter_mut().filter_map(move |entry| match entry.tag {
            Tag::Owner => Some((&mut entry.allowed, 6)),
            Tag::Other => Some((&mut entry.allowed, 0)),
            tag if tag == group => Some((&mut entry.allowed, 3)),
            _ => None,
        })
    }

    /// The nine permission bits that correspond to this ACL.
    pub fn mode(&mut self) -> u16 {
        self.classes().fold(0, |mode, (allowed, at)| mode | *allowed << at)
    }

    /// Updates the ACL after a change of the mode.
    pub fn set_mode(&mut self, mode: u16) {
        self.classes().for_each(|(allowed, at)| *allowed = mode >> at & 7);
    }

    /// Treats `self` as a directory's default ACL, and returns the ACL and mode that a new inode inherits.
    pub fn inherit(&self, mode: u16) -> (Acl, u16) {
        let mut access = self.clone();
        access.classes().for_each(|(allowed, at)| *allowed &= mode >> at & 7);
        let mode = mode & !0o777 | access.mode();
        (access, mode)
    }
}
