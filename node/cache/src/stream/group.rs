//! Groups of consumers that share the entries of a stream.

use super::Id;
use plait_base::{Reader, Writer, codec};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Name of a consumer, shared by all its pending entries.
pub type Name = Arc<[u8]>;

#[derive(Debug, Default, Clone)]
pub struct Group {
    /// The last entry that was delivered to the group.
    pub last: Id,
    /// Number of entries that were ever added up to `last`; `None`: unknown.
    pub read: Option<u64>,
    /// Entries that were delivered and not acknowledged.
    pending: BTreeMap<Id, Pending>,
    consumers: BTreeMap<Name, Consumer>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pending {
    pub consumer: Name,
    /// Time of the last delivery in ms since 1970.
    pub delivered: u64,
    /// Number of deliveries.
    pub count: u64,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Consumer {
    /// When the consumer last received or claimed entries, in ms since 1970.
    pub seen: u64,
    /// The ids of the consumer's pending entries.
    pub pending: BTreeSet<Id>,
}

/// A change of a consumer group. Each variant sets one part of the group's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupChange {
    /// Sets `last` and `read`.
    Position { last: Id, read: Option<u64> },
    /// Sets when a consumer was last seen, and creates the consumer if needed. `None` removes the consumer and
    /// its pending entries.
    Consumer { name: Name, seen: Option<u64> },
    /// Sets or removes a pending entry. Its consumer must exist.
    Pending { id: Id, pending: Option<Pending> },
}

/// `GROUP_BYTES`, `CONSUMER_BYTES` and `PENDING_BYTES` are the approximate memory use of a group, a consumer
/// and a pending entry.
const GROUP_BYTES: usize = 1000;
const CONSUMER_BYTES: usize = 250;
const PENDING_BYTES: usize = 128;

impl Group {
    pub fn new(last: Id, read: Option<u64>) -> Group {
        Group { last, read, ..Group::default() }
    }

    pub fn pending(&self) -> &BTreeMap<Id, Pending> {
        &self.pending
    }

    pub fn consumers(&self) -> &BTreeMap<Name, Consumer> {
        &self.consumers
    }

    /// Returns the shared `Name` of an existing consumer, or a new `Name` if there is no such consumer.
    pub fn name(&self, consumer: &[u8]) -> Name {
        self.consumers.get_key_value(consumer).map_or_else(|| consumer.into(), |(name, _)| name.clone())
    }

    pub fn size(&self) -> usize {
        let consumers = self.consumers.keys().map(|name| CONSUMER_BYTES + name.len());
        GROUP_BYTES + consumers.sum::<usize>() + self.pending.len() * PENDING_BYTES
    }

    /// Applies a change and appends its inverse to `undo`. The changes in `undo` must be applied in reverse
    /// order.
    pub fn apply(&mut self, change: GroupChange, undo: &mut Vec<GroupChange>) {
        match change {
            GroupChange::Position { last, read } => {
                undo.push(GroupChange::Position { last: self.last, read: self.read });
                (self.last, self.read) = (last, read);
            }
            GroupChange::Consumer { name, seen: Some(seen) } => {
                let old = self.set_seen(&name, seen);
                undo.push(GroupChange::Consumer { name, seen: old });
            }
            GroupChange::Consumer { name, seen: None } => {
                let consumer = self.consumers.remove(&name).expect("the command has found the consumer");
                for id in consumer.pending {
                    undo.push(GroupChange::Pending { id, pending: self.pending.remove(&id) });
                }
                undo.push(GroupChange::Consumer { name, seen: Some(consumer.seen) });
            }
            GroupChange::Pending { id, pending } => {
                let old = self.set_pending(id, pending);
                undo.push(GroupChange::Pending { id, pending: old });
            }
        }
    }

    /// Sets when a consumer was last seen, and returns the previous value. A missing consumer is created.
    pub fn set_seen(&mut self, consumer: &Name, seen: u64) -> Option<u64> {
        if let Some(known) = self.consumers.get_mut(consumer) {
            return Some(std::mem::replace(&mut known.seen, seen));
        }
        self.consumers.insert(consumer.clone(), Consumer { seen, ..Consumer::default() });
        None
    }

    /// Sets the `Pending` record of an entry, and returns the previous record. The consumer must exist.
    pub fn set_pending(&mut self, id: Id, new: Option<Pending>) -> Option<Pending> {
        let old = self.pending.remove(&id);
        if let Some(old) = &old {
            self.consumers.get_mut(&old.consumer).expect("it has pending entries").pending.remove(&id);
        }
        if let Some(new) = new {
            let consumer = self.name(&new.consumer);
            self.consumers.get_mut(&consumer).expect("the command has created it").pending.insert(id);
            self.pending.insert(id, Pending { consumer, ..new });
        }
        old
    }

    pub(super) fn encode(&self, w: &mut Writer) {
        encode_position(self.last, self.read, w);
        w.varint(self.consumers.len() as u64);
        for (name, consumer) in &self.consumers {
            w.bytes(name).varint(consumer.seen);
        }
        w.varint(self.pending.len() as u64);
        for (id, pending) in &self.pending {
            id.encode(w);
            pending.encode(w);
        }
    }

    pub(super) fn decode(r: &mut Reader) -> Result<Group, codec::Error> {
        let (last, read) = decode_position(r)?;
        let mut group = Group::new(last, read);
        for _ in 0..r.count("consumers")? {
            group.set_seen(&r.bytes()?.into(), r.varint()?);
        }
        for _ in 0..r.count("pending entries")? {
            let (id, pending) = (Id::decode(r)?, Pending::decode(r)?);
            if !group.consumers.contains_key(&pending.consumer) {
                return Err(codec::Error::Text("the consumer of a pending entry"));
            }
            group.set_pending(id, Some(pending));
        }
        Ok(group)
    }
}

fn encode_position(last: Id, read: Option<u64>, w: &mut Writer) {
    last.encode(w);
    w.bool(read.is_some()).varint(read.unwrap_or(0));
}

fn decode_position(r: &mut Reader) -> Result<(Id, Option<u64>), codec::Error> {
    let (last, known, read) = (Id::decode(r)?, r.bool()?, r.varint()?);
    Ok((last, known.then_some(read)))
}

impl Pending {
    fn encode(&self, w: &mut Writer) {
        w.bytes(&self.consumer).varint(self.delivered).varint(self.count);
    }

    fn decode(r: &mut Reader) -> Result<Pending, codec::Error> {
        Ok(Pending { consumer: r.bytes()?.into(), delivered: r.varint()?, count: r.varint()? })
    }
}

impl GroupChange {
    /// Memory that the change adds to a group, in bytes.
    pub(super) fn weight(&self) -> usize {
        match self {
            GroupChange::Consumer { name, seen: Some(_) } => CONSUMER_BYTES + name.len(),
            GroupChange::Pending { pending: Some(_), .. } => PENDING_BYTES,
            _ => 0,
        }
    }

    /// Encodes a list of changes. Entries delivered together differ only in their ids, so their other fields are
    /// written only once.
    pub(super) fn encode_all(changes: &[GroupChange], w: &mut Writer) {
        w.varint(changes.len() as u64);
        let mut before: Option<&Pending> = None;
        for change in changes {
            match change {
                GroupChange::Position { last, read } => {
                    w.u8(1);
                    encode_position(*last, *read, w);
                }
                GroupChange::Consumer { name, seen: Some(seen) } => {
                    w.u8(2).bytes(name).varint(*seen);
                }
                GroupChange::Consumer { name, seen: None } => {
                    w.u8(3).bytes(name);
                }
                GroupChange::Pending { id, pending: None } => {
                    w.u8(4);
                    id.encode(w);
                }
                GroupChange::Pending { id, pending } if pending.as_ref() == before => {
                    w.u8(5);
                    id.encode(w);
                }
                GroupChange::Pending { id, pending: Some(pending) } => {
                    w.u8(6);
                    id.encode(w);
                    pending.encode(w);
                    before = Some(pending);
                }
            }
        }
    }

    pub(super) fn decode_all(r: &mut Reader) -> Result<Vec<GroupChange>, codec::Error> {
        let (mut changes, mut before) = (Vec::new(), None);
        for _ in 0..r.count("changes of a group")? {
            changes.push(match r.u8()? {
                1 => {
                    let (last, read) = decode_position(r)?;
                    GroupChange::Position { last, read }
                }
                2 => GroupChange::Consumer { name: r.bytes()?.into(), seen: Some(r.varint()?) },
                3 => GroupChange::Consumer { name: r.bytes()?.into(), seen: None },
                4 => GroupChange::Pending { id: Id::decode(r)?, pending: None },
                5 => GroupChange::Pending { id: Id::decode(r)?, pending: before.clone() },
                6 => {
                    let id = Id::decode(r)?;
                    before = Some(Pending::decode(r)?);
                    GroupChange::Pending { id, pending: before.clone() }
                }
                tag => return Err(codec::Error::Tag { what: "a change of a group", tag: tag.into() }),
            });
        }
        Ok(changes)
    }
}
