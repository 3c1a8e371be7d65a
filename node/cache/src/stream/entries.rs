//! Packed storage for the entries of a stream.
//!
//! About a hundred entries share one *node*, which stores them in one buffer. So an entry takes little more
//! memory than its content, and old entries can be removed node by node. If an entry has the same field names
//! as the first entry of its node, only its values are stored.

use super::Id;
use crate::value::Blob;
use plait_base::{Reader, Writer, codec};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Place;
use std::ops::Range;

/// Default size limits of a node, used where `stream-node-max-entries` and `stream-node-max-bytes` are
/// unknown.
const NODE: NodeMax = NodeMax { entries: 100, bytes: 4096 };
const PACKED: &str = "entries are packed by this module";

/// The fields of an entry, stored in one buffer as alternating names and values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parts(Vec<u8>);

impl Parts {
    pub fn new<'a>(parts: impl Iterator<Item = &'a [u8]>) -> Parts {
        let mut w = Writer::new();
        for part in parts {
            w.bytes(part);
        }
        Parts(w.0)
    }

    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let mut r = Reader::new(&self.0);
        std::iter::from_fn(move || (r.left() > 0).then(|| r.bytes().expect(PACKED)))
    }

    /// Approximate upper bound on the entry's memory use, in bytes.
    pub fn size(&self) -> usize {
        16 + self.0.len()
    }

    pub fn encode(&self, w: &mut Writer) {
        w.bytes(&self.0);
    }

    pub fn decode(r: &mut Reader) -> Result<Parts, codec::Error> {
        let parts = r.bytes()?;
        let mut r = Reader::new(parts);
        while r.left() > 0 {
            let (_name, _value) = (r.bytes()?, r.bytes()?);
        }
        Ok(Parts(parts.to_vec()))
    }
}

/// An entry in its stored form.
#[derive(Debug, Clone)]
pub struct Entry<'a> {
    pub id: Id,
    /// Names of the fields if `content` has only the values.
    names: Option<&'a [Blob]>,
    content: &'a [u8],
}

impl<'a> Entry<'a> {
    /// Names and values, alternating.
    pub fn parts(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let (mut r, names) = (Reader::new(self.content), self.names);
        let mut at = 0;
        std::iter::from_fn(move || {
            at += 1;
            match names {
                Some(names) if at % 2 == 1 => names.get(at / 2).map(|name| &name[..]),
                _ => (r.left() > 0).then(|| r.bytes().expect(PACKED)),
            }
        })
    }

    fn to_parts(&self) -> Parts {
        Parts::new(self.parts())
    }
}

/// Limits of a node: the number of entries, and their size in bytes. 0 means no limit.
#[derive(Debug, Clone, Copy)]
pub struct NodeMax {
    pub entries: usize,
    pub bytes: usize,
}

/// Which entries stay when a stream is trimmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keep {
    /// Keep the given number of newest entries.
    Newest(usize),
    /// Keep the entries with this id or a larger one.
    From(Id),
}

#[derive(Debug, Clone, Default)]
pub struct Entries {
    /// The nodes, each keyed by the id of its original first entry. No node is empty.
    nodes: BTreeMap<Id, Node>,
    len: usize,
}

#[derive(Debug, Clone, Default)]
struct Node {
    /// Field names of the node's first entry.
    names: Vec<Blob>,
    /// The encoded entries, each prefixed with its length.
    bytes: Vec<u8>,
    len: usize,
    /// Upper bound for the ids of the node's entries.
    last: Id,
    /// Sum of [`Parts::size`].
    size: usize,
}

impl Node {
    /// The entries, each with its range in `bytes`.
    fn iter(&self, start: Id) -> impl Iterator<Item = (Range<usize>, Entry<'_>)> + Clone {
        let mut r = Reader::new(&self.bytes);
        std::iter::from_fn(move || {
            let from = self.bytes.len() - r.left();
            if r.left() == 0 {
                return None;
            }
            let mut entry = Reader::new(r.bytes().expect(PACKED));
            let ms = start.ms + entry.varint().expect(PACKED);
            let id = Id { ms, number: entry.varint().expect(PACKED) };
            let names = entry.bool().expect(PACKED).then_some(&self.names[..]);
            let content = entry.raw(entry.left()).expect(PACKED);
            Some((from..self.bytes.len() - r.left(), Entry { id, names, content }))
        })
    }

    fn insert(&mut self, start: Id, id: Id, parts: &Parts) {
        if self.len == 0 {
            self.names = parts.iter().step_by(2).map(Into::into).collect();
        }
        let same_names = parts.iter().step_by(2).eq(self.names.iter().map(|name| &name[..]));
        let (mut entry, mut packed) = (Writer::with_capacity(parts.0.len() + 16), Writer::new());
        entry.varint(id.ms - start.ms).varint(id.number).bool(same_names);
        if same_names {
            for value in parts.iter().skip(1).step_by(2) {
                entry.bytes(value);
            }
        } else {
            entry.raw(&parts.0);
        }
        packed.bytes(&entry.0);
        let at = match id > self.last {
            true => self.bytes.len(),
            false => {
                let later = self.iter(start).find(|(_, entry)| entry.id > id);
                later.map_or(self.bytes.len(), |(place, _)| place.start)
            }
        };
        self.bytes.splice(at..at, packed.0);
        self.len += 1;
        self.last = self.last.max(id);
        self.size += parts.size();
    }

    fn remove(&mut self, start: Id, id: Id) -> Option<Parts> {
        let (place, parts) = self
            .iter(start)
            .find(|(_, entry)| entry.id == id)
            .map(|(place, entry)| (place, entry.to_parts()))?;
        self.bytes.drain(place);
        if crate::cost::is_sparse(self.bytes.len(), self.bytes.capacity()) {
            self.bytes.shrink_to_fit();
        }
        self.len -= 1;
        self.size -= parts.size();
        Some(parts)
    }

    /// Splits off the first `count` entries. The node must have more than `count` entries.
    fn cut(&mut self, start: Id, count: usize) -> Node {
        let (mut end, mut last, mut size) = (0, Id::default(), 0);
        for (place, entry) in self.iter(start).take(count) {
            (end, last) = (place.end, entry.id);
            size += entry.to_parts().size();
        }
        let rest = self.bytes.split_off(end);
        let bytes = std::mem::replace(&mut self.bytes, rest);
        self.len -= count;
        self.size -= size;
        Node { names: self.names.clone(), bytes, len: count, last, size }
    }
}

impl Entries {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Id of the oldest entry.
    pub fn first(&self) -> Option<Id> {
        let (start, node) = self.nodes.first_key_value()?;
        node.iter(*start).next().map(|(_, entry)| entry.id)
    }

    /// Number of nodes.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Approximate upper bound on the memory use of the entries, in bytes.
    pub fn size(&self) -> usize {
        self.nodes.values().map(|node| node.size).sum()
    }

    /// The entries with ids in `from..=to`.
    pub fn range(&self, from: Id, to: Id) -> impl DoubleEndedIterator<Item = Entry<'_>> + Clone {
        let first = self.nodes.range(..=from).next_back().map_or(from, |(start, _)| *start);
        self.nodes.range(first..=to.max(first)).flat_map(move |(start, node)| {
            let inside = node.iter(*start).map(|(_, entry)| entry).skip_while(move |entry| entry.id < from);
            inside.take_while(move |entry| entry.id <= to).collect::<Vec<_>>()
        })
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = Entry<'_>> + Clone {
        self.range(Id::default(), Id::MAX)
    }

    /// The entries whose ids are greater than `id`.
    pub fn after(&self, id: Id) -> impl Iterator<Item = Entry<'_>> + Clone {
        let first = self.nodes.range(..=id).next_back().map_or(id, |(start, _)| *start);
        let nodes = self.nodes.range(first..).filter(move |(_, node)| node.last > id);
        let entries = nodes.flat_map(|(start, node)| node.iter(*start).map(|(_, entry)| entry));
        entries.skip_while(move |entry| entry.id <= id)
    }

    pub fn get(&self, id: Id) -> Option<Entry<'_>> {
        self.range(id, id).next()
    }

    /// True if an entry of this size needs a new node at the end.
    pub fn needs_node(&self, size: usize, max: NodeMax) -> bool {
        self.nodes.last_key_value().is_some_and(|(_, node)| {
            max.bytes > 0 && node.bytes.len() + size >= max.bytes
                || max.entries > 0 && node.len >= max.entries
        })
    }

    /// Adds an entry with a new id. If `begins` is true, the entry starts a new node, and `id` must be the
    /// largest id in the stream.
    pub fn insert(&mut self, id: Id, parts: &Parts, begins: bool) {
        match self.nodes.range_mut(..=id).next_back() {
            Some((start, node)) if !begins => node.insert(*start, id, parts),
            full => {
                if let Some((_, node)) = full {
                    node.bytes.shrink_to_fit();
                }
                self.nodes.entry(id).or_default().insert(id, id, parts);
            }
        }
        self.len += 1;
    }

    /// Adds an entry with the largest id.
    pub fn push(&mut self, id: Id, parts: &Parts) {
        self.insert(id, parts, self.needs_node(parts.size(), NODE));
    }

    pub fn remove(&mut self, id: Id) -> Option<Parts> {
        let (&start, node) = self.nodes.range_mut(..=id).next_back()?;
        let removed = node.remove(start, id)?;
        if node.len == 0 {
            self.nodes.remove(&start);
        }
        self.len -= 1;
        Some(removed)
    }

    /// Number of old entries that trimming removes. If `limit` is set, trimming removes only whole nodes, and at
    /// most `limit` entries (0: no limit).
    pub fn surplus(&self, keep: Keep, limit: Option<usize>) -> usize {
        let mut surplus = 0;
        for (start, node) in &self.nodes {
            let here = match keep {
                Keep::Newest(count) => (self.len - surplus).saturating_sub(count).min(node.len),
                Keep::From(id) if node.last < id => node.len,
                Keep::From(id) => node.iter(*start).take_while(|(_, entry)| entry.id < id).count(),
            };
            let whole = here == node.len;
            if limit.is_some_and(|limit| !whole || limit > 0 && surplus + here > limit) {
                break;
            }
            surplus += here;
            if !whole {
                break;
            }
        }
        surplus
    }

    /// Removes the oldest entries.
    pub fn take_oldest(&mut self, count: usize) -> Entries {
        let mut taken = Entries::default();
        while taken.len < count
            && let Some(mut first) = self.nodes.first_entry()
        {
            let (start, left) = (*first.key(), count - taken.len);
            let node =
                if first.get().len <= left { first.remove() } else { first.get_mut().cut(start, left) };
            taken.len += node.len;
            taken.nodes.insert(start, node);
        }
        self.len -= taken.len;
        taken
    }

    /// Puts back what [`take_oldest`](Self::take_oldest) has removed.
    pub fn put_oldest(&mut self, oldest: Entries) {
        self.len += oldest.len;
        for (start, mut node) in oldest.nodes {
            match self.nodes.entry(start) {
                Place::Vacant(place) => {
                    place.insert(node);
                }
                Place::Occupied(mut rest) => {
                    // Only a part of this node was removed. The two parts are joined again.
                    let rest = rest.get_mut();
                    node.bytes.append(&mut rest.bytes);
                    rest.bytes = node.bytes;
                    rest.len += node.len;
                    rest.size += node.size;
                }
            }
        }
    }

    /// Encodes the entries. Their grouping into nodes is not encoded.
    pub(super) fn encode(&self, w: &mut Writer) {
        w.varint(self.len as u64);
        for entry in self.iter() {
            entry.id.encode(w);
            entry.to_parts().encode(w);
        }
    }

    pub(super) fn decode(r: &mut Reader) -> Result<Entries, codec::Error> {
        let mut entries = Entries::default();
        for _ in 0..r.count("entries")? {
            entries.push(Id::decode(r)?, &Parts::decode(r)?);
        }
        Ok(entries)
    }
}
