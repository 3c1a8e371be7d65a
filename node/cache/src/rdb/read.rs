//! Decodes values. `None` always means that the bytes are damaged, or use an encoding that is not known.

use super::packed::{Element, Input, Packed, decompress, intset};
use super::{Unreadable, kind};
use crate::args::maybe_float;
use crate::sorted::Sorted;
use crate::stream::{Entries, Group, Id, Info, Name, Parts, Pending, Stream};
use crate::value::{Blob, Fields, Members, Value};
use std::collections::{BTreeMap, VecDeque};

/// Maximum total size of the decompressed parts of a value, so that a small dump cannot fill the memory.
const EXPANDED_BYTES_MAX: usize = 1 << 30;
/// The memory of an element, beside its bytes.
const ELEMENT_BYTES: usize = 16;

struct Source<'a> {
    input: Input<'a>,
    /// Remaining budget of decompressed bytes; see [`EXPANDED_BYTES_MAX`].
    room: usize,
    /// The memory that the rest of the value may take; `None` once it has needed more.
    spare: Option<u64>,
    /// A part of the value that this cache has no place for.
    loss: Option<&'static str>,
}

/// The prefix of an encoded string: either its length or the id of a special encoding.
enum Length {
    Plain(u64),
    Special(u8),
}

pub fn value(bytes: &[u8], bytes_max: u64) -> Result<Value, Unreadable> {
    within(bytes, bytes_max, |source| {
        let kind = source.input.byte().filter(|kind| *kind <= kind::STREAM)?;
        value_of(kind, source)
    })
}

/// Runs `read`, and stops it when what it has read takes about `bytes_max` of memory.
fn within<T>(
    bytes: &[u8],
    bytes_max: u64,
    read: impl FnOnce(&mut Source) -> Option<T>,
) -> Result<T, Unreadable> {
    let mut source = Source { spare: Some(bytes_max), ..Source::new(bytes) };
    read(&mut source).ok_or(if source.spare.is_some() { Unreadable::Value } else { Unreadable::Size })
}

/// Reads the name of a key in a database file. Also returns the bytes after it.
pub fn name(bytes: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let mut source = Source::new(bytes);
    Some((source.string()?, source.input.0))
}

/// Reads a value of this kind. Also returns the part that it has lost, if any, and the bytes after it.
pub fn first_value(kind: u8, bytes: &[u8]) -> Option<(Value, Option<&'static str>, &[u8])> {
    let mut source = Source::new(bytes);
    Some((value_of(kind, &mut source)?, source.loss, source.input.0))
}

fn value_of(kind: u8, source: &mut Source) -> Option<Value> {
    let value = match kind {
        kind::STRING => Value::Bytes(source.string()?.into()),
        kind::LIST => Value::List(source.many(|source| source.blob())?),
        kind::LIST_ZIPLIST => Value::List(items(Packed::ziplist(&source.string()?)?)?),
        kind::LIST_ZIPLISTS | kind::LIST_LISTPACKS => Value::List(source.nodes(kind)?),
        kind::SET => source.set()?,
        kind::SET_INTSET => {
            let members = intset(&source.string()?)?.into_iter();
            set(members.map(|n| Some(Element::Integer(n).blob())))?
        }
        kind::HASH => {
            let pairs: Vec<_> = source.many(|source| Some((source.blob()?, source.blob()?)))?;
            hash(pairs.into_iter().map(Some))?
        }
        kind::HASH_ZIPMAP => packed_hash(Packed::zipmap(&source.string()?)?)?,
        kind::HASH_ZIPLIST => packed_hash(Packed::ziplist(&source.string()?)?)?,
        kind::HASH_LISTPACK => packed_hash(Packed::listpack(&source.string()?)?)?,
        kind::SORTED | kind::SORTED_TEXT => source.sorted(kind)?,
        kind::SORTED_ZIPLIST => packed_sorted(Packed::ziplist(&source.string()?)?)?,
        kind::SORTED_LISTPACK => packed_sorted(Packed::listpack(&source.string()?)?)?,
        kind::SET_LISTPACK => set(items(Packed::listpack(&source.string()?)?)?.into_iter().map(Some))?,
        kind::HASH_EXPIRING_VALKEY | kind::HASH_EXPIRING | kind::HASH_EXPIRING_LISTPACK => {
            source.expiring_hash(kind)?
        }
        kind::STREAM_OLD
        | kind::STREAM
        | kind::STREAM_ACTIVE
        | kind::STREAM_PRODUCERS
        | kind::STREAM_RETURNED => Value::Stream(Box::new(source.stream(kind)?)),
        _ => return None,
    };
    // Redis never stores an empty collection, so such a value is invalid.
    (!value.is_empty()).then_some(value)
}

pub fn libraries(bytes: &[u8], bytes_max: u64) -> Result<Vec<Vec<u8>>, Unreadable> {
    within(bytes, bytes_max, |source| {
        let mut codes = Vec::new();
        while let Some(kind) = source.input.byte() {
            codes.push(source.string().filter(|_| kind == kind::FUNCTIONS)?);
        }
        Some(codes)
    })
}

/// Builds a set. A duplicate member is an error.
fn set(members: impl Iterator<Item = Option<Blob>>) -> Option<Value> {
    let mut set = Members::default();
    for member in members {
        set.insert(member?).then_some(())?;
    }
    Some(Value::Set(Box::new(set)))
}

fn hash(pairs: impl Iterator<Item = Option<(Blob, Blob)>>) -> Option<Value> {
    let mut fields = Fields::default();
    for pair in pairs {
        let (field, value) = pair?;
        fields.insert(field, value).is_none().then_some(())?;
    }
    Some(Value::Hash(Box::new(fields)))
}

fn sorted(pairs: impl Iterator<Item = Option<(Blob, f64)>>) -> Option<Value> {
    let mut sorted = Sorted::default();
    for pair in pairs {
        let (member, score) = pair?;
        (!score.is_nan() && sorted.set(&member, score).is_none()).then_some(())?;
    }
    Some(Value::Sorted(Box::new(sorted)))
}

fn items(mut packed: Packed) -> Option<VecDeque<Blob>> {
    let mut items = VecDeque::new();
    while !packed.is_done() {
        items.push_back(packed.next()?.blob());
    }
    Some(items)
}

/// The elements of a compact collection in pairs.
fn pairs<'a, T>(
    mut packed: Packed<'a>,
    pair: impl Fn(Element<'a>, Element<'a>) -> Option<T>,
) -> impl Iterator<Item = Option<T>> {
    std::iter::from_fn(move || {
        (!packed.is_done()).then(|| packed.next().and_then(|first| pair(first, packed.next()?)))
    })
}

fn packed_hash(packed: Packed) -> Option<Value> {
    hash(pairs(packed, |field, value| Some((field.blob(), value.blob()))))
}

fn packed_sorted(packed: Packed) -> Option<Value> {
    let score = |element| match element {
        Element::Integer(n) => Some(n as f64),
        Element::Text(text) => maybe_float(text),
    };
    sorted(pairs(packed, |member, text| Some((member.blob(), score(text)?))))
}

impl Source<'_> {
    fn new(bytes: &[u8]) -> Source<'_> {
        Source { input: Input(bytes), room: EXPANDED_BYTES_MAX, spare: Some(u64::MAX), loss: None }
    }

    fn length_or_special(&mut self) -> Option<Length> {
        let head = self.input.byte()?;
        let low = head & 0x3f;
        Some(Length::Plain(match head {
            0..0x40 => low.into(),
            0x40..0x80 => u64::from(low) << 8 | u64::from(self.input.byte()?),
            0x80 => u32::from_be_bytes(self.input.array()?).into(),
            0x81 => u64::from_be_bytes(self.input.array()?),
            0x82..0xc0 => return None,
            0xc0.. => return Some(Length::Special(low)),
        }))
    }

    fn length(&mut self) -> Option<u64> {
        match self.length_or_special()? {
            Length::Plain(n) => Some(n),
            Length::Special(_) => None,
        }
    }

    fn size(&mut self) -> Option<usize> {
        self.length()?.try_into().ok()
    }

    fn string(&mut self) -> Option<Vec<u8>> {
        let number = |n: i64| n.to_string().into_bytes();
        match self.length_or_special()? {
            Length::Plain(length) => Some(self.input.take(length.try_into().ok()?)?.to_vec()),
            Length::Special(0) => self.input.integer::<1>().map(number),
            Length::Special(1) => self.input.integer::<2>().map(number),
            Length::Special(2) => self.input.integer::<4>().map(number),
            Length::Special(3) => {
                let (compressed, length) = (self.size()?, self.size()?);
                self.room = self.room.checked_sub(length)?;
                self.charge(length)?;
                decompress(Input(self.input.take(compressed)?), length)
            }
            Length::Special(_) => None,
        }
    }

    fn charge(&mut self, bytes: usize) -> Option<()> {
        self.spare = self.spare?.checked_sub(bytes as u64);
        self.spare.map(drop)
    }

    fn blob(&mut self) -> Option<Blob> {
        self.charge(ELEMENT_BYTES)?;
        self.string().map(Vec::into_boxed_slice)
    }

    /// Reads a count, followed by the items. Reading stops at the first missing item, so the count needs no
    /// check.
    fn many<T, C: FromIterator<T>>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<C> {
        let count = self.size()?;
        (0..count).map(|_| read(self)).collect()
    }

    /// Reads a list that is stored as several compact lists. A long item is stored as a node of its own.
    fn nodes(&mut self, kind: u8) -> Option<VecDeque<Blob>> {
        let mut list = VecDeque::new();
        for _ in 0..self.length()? {
            let is_plain = kind == kind::LIST_LISTPACKS && self.length()? == 1;
            let (node, before) = (self.string()?, list.len());
            match kind {
                _ if is_plain => list.push_back(node.into()),
                kind::LIST_LISTPACKS => list.append(&mut items(Packed::listpack(&node)?)?),
                _ => list.append(&mut items(Packed::ziplist(&node)?)?),
            }
            self.charge((list.len() - before) * ELEMENT_BYTES)?;
        }
        Some(list)
    }

    fn set(&mut self) -> Option<Value> {
        let count = self.size()?;
        set((0..count).map(|_| self.blob()))
    }

    /// Reads a hash without the times at which its fields expire.
    fn expiring_hash(&mut self, kind: u8) -> Option<Value> {
        self.loss = Some("the times to live of its fields");
        if kind != kind::HASH_EXPIRING_VALKEY {
            // The earliest of those times.
            self.input.take(8)?;
        }

        if kind == kind::HASH_EXPIRING_LISTPACK {
            // Each field is followed by its value and its time.
            let all = Vec::from(items(Packed::listpack(&self.string()?)?)?);
            let (fields, []) = all.as_chunks() else { return None };
            return hash(fields.iter().map(|[field, value, _]| Some((field.clone(), value.clone()))));
        }

        let count = self.size()?;
        hash((0..count).map(|_| {
            if kind == kind::HASH_EXPIRING {
                self.length()?;
            }
            let pair = (self.blob()?, self.blob()?);
            if kind == kind::HASH_EXPIRING_VALKEY {
                self.input.take(8)?;
            }
            Some(pair)
        }))
    }

    fn sorted(&mut self, kind: u8) -> Option<Value> {
        let count = self.size()?;
        sorted((0..count).map(|_| {
            let member = self.blob()?;
            let score = if kind == kind::SORTED {
                f64::from_le_bytes(self.input.array()?)
            } else {
                self.text_score()?
            };
            Some((member, score))
        }))
    }

    fn text_score(&mut self) -> Option<f64> {
        match self.input.byte()? {
            253 => None,
            254 => Some(f64::INFINITY),
            255 => Some(f64::NEG_INFINITY),
            length => maybe_float(self.input.take(length.into())?),
        }
    }

    fn id(&mut self) -> Option<Id> {
        Some(Id { ms: self.length()?, number: self.length()? })
    }

    fn raw_id(&mut self) -> Option<Id> {
        let [ms, number] = [self.input.array()?, self.input.array()?].map(u64::from_be_bytes);
        Some(Id { ms, number })
    }

    /// A time in ms since 1970.
    fn time(&mut self) -> Option<u64> {
        self.input.integer::<8>()?.try_into().ok()
    }

    fn stream(&mut self, kind: u8) -> Option<Stream> {
        let (mut entries, mut newest) = (Entries::default(), Id::default());
        for _ in 0..self.length()? {
            let first = Source::new(&self.string()?).raw_id()?;
            let node = self.string()?;
            self.entries(first, Packed::listpack(&node)?, &mut entries, &mut newest)?;
        }
        let added = self.length()?;
        let mut info = Info { last: self.id()?, deleted: Id::default(), added };
        // Ids only increase, so no entry may have an id above `info.last`.
        (newest <= info.last).then_some(())?;
        if kind >= kind::STREAM {
            // Skips the id of the first entry, which is known already.
            self.id()?;
            (info.deleted, info.added) = (self.id()?, self.length()?);
        }
        let mut stream = Stream { entries, info, groups: BTreeMap::new() };
        for _ in 0..self.length()? {
            let (name, mut group) = (self.blob()?, self.group(kind)?);
            if kind == kind::STREAM_OLD {
                group.read = stream.count_to(group.last);
            }
            stream.groups.insert(name, group).is_none().then_some(())?;
        }
        if kind >= kind::STREAM_PRODUCERS {
            self.skip_producers()?;
        }
        Some(stream)
    }

    /// Skips the limits of a stream's idempotent producers, their ids, and two counters.
    fn skip_producers(&mut self) -> Option<()> {
        self.length()?;
        self.length()?;
        for _ in 0..self.length()? {
            self.loss = Some("the ids of its idempotent producers");
            self.string()?;
            for _ in 0..self.length()? {
                self.string()?;
                self.id()?;
            }
        }
        self.length()?;
        self.length().map(drop)
    }

    /// Reads the stream entries of one listpack. The listpack begins with the field names of its first entry,
    /// which most entries share.
    fn entries(
        &mut self,
        first: Id,
        mut packed: Packed,
        entries: &mut Entries,
        newest: &mut Id,
    ) -> Option<()> {
        const DELETED: i64 = 1;
        const SAME_NAMES: i64 = 2;
        let (_there, _deleted) = (packed.next()?, packed.next()?);
        let count = packed.next()?.integer()?;
        let names: Vec<Blob> = (0..count).map(|_| packed.next().map(Element::blob)).collect::<Option<_>>()?;
        let names_bytes: usize = names.iter().map(|name| name.len()).sum();
        packed.next()?;
        while !packed.is_done() {
            let flags = packed.next()?.integer()?;
            let (ms, number) = (packed.next()?.integer()?, packed.next()?.integer()?);
            let id =
                Id { ms: first.ms.wrapping_add_signed(ms), number: first.number.wrapping_add_signed(number) };
            let mut fields = Vec::new();
            if flags & SAME_NAMES != 0 {
                self.room = self.room.checked_sub(names_bytes)?;
                for name in &names {
                    fields.extend([name.clone(), packed.next()?.blob()]);
                }
            } else {
                for _ in 0..packed.next()?.integer()?.checked_mul(2)? {
                    fields.push(packed.next()?.blob());
                }
            }
            // Skips the number of elements of this entry. Only a reader that goes backwards needs it.
            packed.next()?;
            if flags & DELETED == 0 {
                (id > *newest).then_some(())?;
                *newest = id;
                entries.push(id, &Parts::new(fields.iter().map(|part| &part[..])));
            }
        }
        Some(())
    }

    fn group(&mut self, kind: u8) -> Option<Group> {
        let last = self.id()?;
        let read = if kind >= kind::STREAM { Some(self.length()?).filter(|n| *n != u64::MAX) } else { None };
        // The group's pending entries come first, followed by the consumers that own them.
        let mut delivered: BTreeMap<Id, (u64, u64)> =
            self.many(|source| Some((source.raw_id()?, (source.time()?, source.length()?))))?;
        let mut group = Group::new(last, read);
        for _ in 0..self.length()? {
            let (name, seen): (Name, u64) = (self.blob()?.into(), self.time()?);
            if kind >= kind::STREAM_ACTIVE {
                self.input.take(8)?;
            }
            group.set_seen(&name, seen).is_none().then_some(())?;
            for _ in 0..self.length()? {
                let id = self.raw_id()?;
                let (delivered, count) = delivered.remove(&id)?;
                group.set_pending(id, Some(Pending { consumer: name.clone(), delivered, count }));
            }
        }
        if kind >= kind::STREAM_RETURNED {
            for _ in 0..self.length()? {
                self.loss = Some("the pending entries that XNACK has given back");
                delivered.remove(&self.raw_id()?)?;
            }
        }
        delivered.is_empty().then_some(group)
    }
}

/// Returns the bytes after a length.
pub fn after_length(bytes: &[u8]) -> Option<&[u8]> {
    bytes.get(
        match bytes.first()? {
            0..0x40 => 1,
            0x40..0x80 => 2,
            0x80 => 5,
            0x81 => 9,
            _ => return None,
        }..,
    )
}
