//! Changes of a stream.

use super::{Entries, Group, GroupChange, Id, Info, Parts, Stream};
use crate::value::Blob;
use plait_base::{Reader, Writer, codec};

/// A change of a stream. Its inverse is also a `StreamChange`.
#[derive(Debug, Clone)]
pub enum StreamChange {
    /// Adds or removes an entry, and sets the stream's `Info`.
    Entry {
        id: Id,
        parts: Option<Parts>,
        /// True if the added entry begins a new node. See [`Entries::insert`].
        begins: bool,
        info: Info,
    },
    /// Removes the given number of entries, oldest first.
    Trim(usize),
    /// Undoes a trim by putting the removed entries back.
    Untrim(Entries),
    Info(Info),
    /// Creates or replaces a group; `None` destroys it.
    Group {
        name: Blob,
        group: Option<Group>,
    },
    /// Changes something in a group.
    InGroup {
        name: Blob,
        changes: Vec<GroupChange>,
    },
}

impl StreamChange {
    /// Memory that the change adds to a stream, in bytes.
    pub(crate) fn weight(&self) -> usize {
        match self {
            StreamChange::Entry { parts: Some(parts), .. } => parts.size(),
            StreamChange::Untrim(entries) => entries.size(),
            StreamChange::Group { name, group: Some(group) } => name.len() + group.size(),
            StreamChange::InGroup { changes, .. } => changes.iter().map(GroupChange::weight).sum(),
            _ => 0,
        }
    }

    /// True if blocked or watching clients must be notified of the change. False for the progress of a consumer
    /// group.
    pub(crate) fn is_noticed(&self) -> bool {
        match self {
            StreamChange::Entry { .. } | StreamChange::Trim(_) | StreamChange::Untrim(_) => true,
            StreamChange::Group { group, .. } => group.is_none(),
            StreamChange::Info(_) | StreamChange::InGroup { .. } => false,
        }
    }

    /// Applies the change and returns its inverse. If the change modifies a group, the caller must have checked
    /// that the group exists.
    pub(crate) fn apply(self, stream: &mut Stream) -> StreamChange {
        match self {
            StreamChange::Entry { id, parts, begins, info } => {
                let info = std::mem::replace(&mut stream.info, info);
                let parts = match parts {
                    Some(parts) => {
                        stream.entries.insert(id, &parts, begins);
                        None
                    }
                    None => stream.entries.remove(id),
                };
                StreamChange::Entry { id, parts, begins: false, info }
            }
            StreamChange::Trim(count) => StreamChange::Untrim(stream.entries.take_oldest(count)),
            StreamChange::Untrim(entries) => {
                let count = entries.len();
                stream.entries.put_oldest(entries);
                StreamChange::Trim(count)
            }
            StreamChange::Info(info) => StreamChange::Info(std::mem::replace(&mut stream.info, info)),
            StreamChange::Group { name, group } => {
                let old = match group {
                    Some(group) => stream.groups.insert(name.clone(), group),
                    None => stream.groups.remove(&name),
                };
                StreamChange::Group { name, group: old }
            }
            StreamChange::InGroup { name, changes } => {
                let group =
                    stream.groups.get_mut(&name).expect("the command has checked that the group exists");
                let mut undo = Vec::with_capacity(changes.len());
                changes.into_iter().for_each(|change| group.apply(change, &mut undo));
                undo.reverse();
                StreamChange::InGroup { name, changes: undo }
            }
        }
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        match self {
            StreamChange::Entry { id, parts: Some(parts), begins, info } => {
                w.u8(1).bool(*begins);
                id.encode(w);
                info.encode(w);
                parts.encode(w);
            }
            StreamChange::Entry { id, parts: None, info, .. } => {
                w.u8(2);
                id.encode(w);
                info.encode(w);
            }
            StreamChange::Trim(count) => {
                w.u8(3).varint(*count as u64);
            }
            StreamChange::Untrim(entries) => {
                w.u8(4);
                entries.encode(w);
            }
            StreamChange::Info(info) => {
                w.u8(5);
                info.encode(w);
            }
            StreamChange::Group { name, group: Some(group) } => {
                w.u8(6).bytes(name);
                group.encode(w);
            }
            StreamChange::Group { name, group: None } => {
                w.u8(7).bytes(name);
            }
            StreamChange::InGroup { name, changes } => {
                w.u8(8).bytes(name);
                GroupChange::encode_all(changes, w);
            }
        }
    }

    pub(crate) fn decode(r: &mut Reader) -> Result<StreamChange, codec::Error> {
        Ok(match r.u8()? {
            1 => {
                let (begins, id, info) = (r.bool()?, Id::decode(r)?, Info::decode(r)?);
                StreamChange::Entry { id, parts: Some(Parts::decode(r)?), begins, info }
            }
            2 => {
                StreamChange::Entry { id: Id::decode(r)?, parts: None, begins: false, info: Info::decode(r)? }
            }
            3 => StreamChange::Trim(r.varint()? as usize),
            4 => StreamChange::Untrim(Entries::decode(r)?),
            5 => StreamChange::Info(Info::decode(r)?),
            6 => StreamChange::Group { name: r.bytes()?.into(), group: Some(Group::decode(r)?) },
            7 => StreamChange::Group { name: r.bytes()?.into(), group: None },
            8 => StreamChange::InGroup { name: r.bytes()?.into(), changes: GroupChange::decode_all(r)? },
            tag => return Err(codec::Error::Tag { what: "a change of a stream", tag: tag.into() }),
        })
    }
}
