//! The rows of the tree's tables, and their encoding in checkpoints and snapshots.

use crate::api::{Attr, Chunk, Ino, Kind, Time};
use crate::table::{Key, Value};
use plait_base::codec::Error;
use plait_base::{Digest, Reader, Room, Slot, Writer};

/// An inode. Its contents, names and extended attributes are rows of other tables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Inode {
    pub node: Node,
    pub mode: u16,
    /// Link count. 0 means that the inode was removed but may still be open.
    pub links: u32,
    pub uid: u32,
    pub gid: u32,
    pub accessed: Time,
    pub modified: Time,
    /// Change time (`ctime`). It increases with every change.
    pub changed: Time,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Node {
    File(File),
    Directory { parent: Ino, entries: u64 },
    Link(Box<[u8]>),
    Pipe,
    Socket,
    CharacterDevice(u32),
    BlockDevice(u32),
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct File {
    pub size: u64,
    /// Size in bytes, excluding holes.
    pub stored: u64,
}

impl Inode {
    pub fn kind(&self) -> Kind {
        match self.node {
            Node::File(_) => Kind::File,
            Node::Directory { .. } => Kind::Directory,
            Node::Link(_) => Kind::Link,
            Node::Pipe => Kind::Pipe,
            Node::Socket => Kind::Socket,
            Node::CharacterDevice(_) => Kind::CharacterDevice,
            Node::BlockDevice(_) => Kind::BlockDevice,
        }
    }

    pub fn is_directory(&self) -> bool {
        matches!(self.node, Node::Directory { .. })
    }

    pub fn attr(&self, ino: Ino) -> Attr {
        let (size, stored, device) = match &self.node {
            Node::File(file) => (file.size, file.stored, 0),
            Node::Directory { entries, .. } => (*entries, 0, 0),
            Node::Link(target) => (target.len() as u64, 0, 0),
            Node::Pipe | Node::Socket => (0, 0, 0),
            Node::CharacterDevice(device) | Node::BlockDevice(device) => (0, 0, *device),
        };
        Attr {
            ino,
            kind: self.kind(),
            mode: self.mode,
            links: self.links,
            uid: self.uid,
            gid: self.gid,
            device,
            size,
            stored,
            accessed: self.accessed,
            modified: self.modified,
            changed: self.changed,
        }
    }
}

/// Position of a name in its directory. The cookie is a hash of the name, so a listing resumes at the right
/// position even if names are added or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub parent: Ino,
    pub cookie: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Name {
    pub name: Box<[u8]>,
    pub ino: Ino,
}

/// First byte of a range of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Offset {
    pub ino: Ino,
    pub at: u64,
}

/// A range of a file that is not a hole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extent {
    pub bytes: u32,
    /// The chunk that holds the bytes, and their offset in the chunk; `None` for reserved space, which reads as
    /// zeros.
    pub from: Option<(Chunk, u32)>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct XattrKey {
    pub ino: Ino,
    pub name: Box<[u8]>,
}

/// Key of a lock. It includes the first locked byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LockKey {
    pub ino: Ino,
    pub flock: bool,
    pub from: u64,
    pub slot: Slot,
    pub owner: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Held {
    pub life: u32,
    pub pid: u32,
    pub exclusive: bool,
    pub to: u64,
}

/// Key of a removed inode. The row's value lists the nodes that must close the inode before it can be freed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Removed(pub Ino);

/// One bit for each slot.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Slots(pub u8);

impl Slots {
    pub fn contains(self, slot: Slot) -> bool {
        self.0 >> slot.at() & 1 == 1
    }

    pub fn without(self, slot: Slot) -> Slots {
        Slots(self.0 & !(1 << slot.at()))
    }
}

impl FromIterator<Slot> for Slots {
    fn from_iter<I: IntoIterator<Item = Slot>>(slots: I) -> Slots {
        Slots(slots.into_iter().fold(0, |bits, slot| bits | 1 << slot.at()))
    }
}

/// Reads a big-endian number. Keys use big-endian so that encoding preserves their sort order.
fn big(r: &mut Reader<'_>) -> Result<u64, Error> {
    Ok(u64::from_be_bytes(r.raw(8)?.try_into().expect("eight bytes")))
}

fn ino(r: &mut Reader<'_>) -> Result<Ino, Error> {
    big(r).map(Ino)
}

pub(crate) fn slot(r: &mut Reader<'_>) -> Result<Slot, Error> {
    let n = r.u8()?;
    Slot::new(n).ok_or(Error::Tag { what: "a slot", tag: n.into() })
}

pub(crate) fn digest(r: &mut Reader<'_>) -> Result<Digest, Error> {
    Ok(Digest(r.raw(32)?.try_into().expect("thirty-two bytes")))
}

fn time(r: &mut Reader<'_>) -> Result<Time, Error> {
    r.i64().map(Time)
}

impl Key for Ino {
    const TAG: u8 = Room::Files.tag(1);

    fn encode(&self, w: &mut Writer) {
        w.raw(&self.0.to_be_bytes());
    }

    fn decode(r: &mut Reader<'_>) -> Result<Ino, Error> {
        ino(r)
    }
}

impl Value for Inode {
    fn encode(&self, w: &mut Writer) {
        w.u8(self.kind() as u8);
        match &self.node {
            Node::File(file) => w.varint(file.size).varint(file.stored),
            Node::Directory { parent, entries } => w.varint(parent.0).varint(*entries),
            Node::Link(target) => w.bytes(target),
            Node::Pipe | Node::Socket => w,
            Node::CharacterDevice(device) | Node::BlockDevice(device) => w.u32(*device),
        };
        w.u16(self.mode).varint(self.links.into()).varint(self.uid.into()).varint(self.gid.into());
        w.i64(self.accessed.0).i64(self.modified.0).i64(self.changed.0);
    }

    fn decode(r: &mut Reader<'_>) -> Result<Inode, Error> {
        let tag = r.u8()?;
        let kind = Kind::from_u8(tag).ok_or(Error::Tag { what: "the kind of an inode", tag: tag.into() })?;
        let node = match kind {
            Kind::File => Node::File(File { size: r.varint()?, stored: r.varint()? }),
            Kind::Directory => Node::Directory { parent: Ino(r.varint()?), entries: r.varint()? },
            Kind::Link => Node::Link(r.bytes()?.into()),
            Kind::Pipe => Node::Pipe,
            Kind::Socket => Node::Socket,
            Kind::CharacterDevice => Node::CharacterDevice(r.u32()?),
            Kind::BlockDevice => Node::BlockDevice(r.u32()?),
        };
        let mode = r.u16()?;
        let mut number = || Ok(r.varint()? as u32);
        let (links, uid, gid) = (number()?, number()?, number()?);
        Ok(Inode { node, mode, links, uid, gid, accessed: time(r)?, modified: time(r)?, changed: time(r)? })
    }
}

impl Key for Place {
    const TAG: u8 = Room::Files.tag(2);

    fn encode(&self, w: &mut Writer) {
        w.raw(&self.parent.0.to_be_bytes()).raw(&self.cookie.to_be_bytes());
    }

    fn decode(r: &mut Reader<'_>) -> Result<Place, Error> {
        Ok(Place { parent: ino(r)?, cookie: big(r)? })
    }
}

impl Value for Name {
    fn encode(&self, w: &mut Writer) {
        w.varint(self.ino.0).bytes(&self.name);
    }

    fn decode(r: &mut Reader<'_>) -> Result<Name, Error> {
        Ok(Name { ino: Ino(r.varint()?), name: r.bytes()?.into() })
    }
}

impl Key for Offset {
    const TAG: u8 = Room::Files.tag(3);

    fn encode(&self, w: &mut Writer) {
        w.raw(&self.ino.0.to_be_bytes()).raw(&self.at.to_be_bytes());
    }

    fn decode(r: &mut Reader<'_>) -> Result<Offset, Error> {
        Ok(Offset { ino: ino(r)?, at: big(r)? })
    }
}

impl Value for Extent {
    fn encode(&self, w: &mut Writer) {
        w.u32(self.bytes);
        if let Some((chunk, from)) = &self.from {
            w.raw(&chunk.name.0).u32(chunk.bytes).u32(*from);
        }
    }

    fn decode(r: &mut Reader<'_>) -> Result<Extent, Error> {
        let bytes = r.u32()?;
        let from = match r.left() {
            0 => None,
            _ => Some((Chunk { name: digest(r)?, bytes: r.u32()? }, r.u32()?)),
        };
        Ok(Extent { bytes, from })
    }
}

impl Key for XattrKey {
    const TAG: u8 = Room::Files.tag(4);

    fn encode(&self, w: &mut Writer) {
        w.raw(&self.ino.0.to_be_bytes()).raw(&self.name);
    }

    fn decode(r: &mut Reader<'_>) -> Result<XattrKey, Error> {
        Ok(XattrKey { ino: ino(r)?, name: r.raw(r.left())?.into() })
    }
}

impl Value for Box<[u8]> {
    fn encode(&self, w: &mut Writer) {
        w.raw(self);
    }

    fn decode(r: &mut Reader<'_>) -> Result<Box<[u8]>, Error> {
        Ok(r.raw(r.left())?.into())
    }
}

impl Key for LockKey {
    const TAG: u8 = Room::Files.tag(5);

    fn encode(&self, w: &mut Writer) {
        w.raw(&self.ino.0.to_be_bytes()).bool(self.flock).raw(&self.from.to_be_bytes());
        w.u8(self.slot.get()).raw(&self.owner.to_be_bytes());
    }

    fn decode(r: &mut Reader<'_>) -> Result<LockKey, Error> {
        Ok(LockKey { ino: ino(r)?, flock: r.bool()?, from: big(r)?, slot: slot(r)?, owner: big(r)? })
    }
}

impl Value for Held {
    fn encode(&self, w: &mut Writer) {
        w.u32(self.life).u32(self.pid).bool(self.exclusive).u64(self.to);
    }

    fn decode(r: &mut Reader<'_>) -> Result<Held, Error> {
        Ok(Held { life: r.u32()?, pid: r.u32()?, exclusive: r.bool()?, to: r.u64()? })
    }
}

impl Key for Removed {
    const TAG: u8 = Room::Files.tag(6);

    fn encode(&self, w: &mut Writer) {
        w.raw(&self.0.0.to_be_bytes());
    }

    fn decode(r: &mut Reader<'_>) -> Result<Removed, Error> {
        ino(r).map(Removed)
    }
}

impl Value for Slots {
    fn encode(&self, w: &mut Writer) {
        w.u8(self.0);
    }

    fn decode(r: &mut Reader<'_>) -> Result<Slots, Error> {
        r.u8().map(Slots)
    }
}
