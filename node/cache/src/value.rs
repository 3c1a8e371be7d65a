//! Values: the data types that a key can have.
//!
//! Maps and sets keep their elements in a dense list beside the hash table ([`indexmap`]). So an element can be drawn at
//! random in constant time, SCAN can use a position as its cursor, and no order depends on a hash function.

use crate::cost;
use crate::sorted::Sorted;
use crate::stream::Stream;
use plait_base::{Reader, Writer, codec};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Bytes of a key or of an element.
pub type Blob = Box<[u8]>;
/// A key. A short one is stored inline, which saves an allocation and a cache miss.
pub type Key = smallvec::SmallVec<u8, 24>;
/// The value of a string key. A short one, such as a counter, is stored inline.
pub type ByteString = smallvec::SmallVec<u8, 16>;
pub type Fields = indexmap::IndexMap<Blob, Blob, Hashing>;
pub type Members = indexmap::IndexSet<Blob, Hashing>;

/// The hash function of all tables here.
#[derive(Debug, Clone)]
pub struct Hashing(foldhash::fast::FixedState);

/// Secret seed of the hash function, so that clients cannot choose colliding keys. It affects neither
/// iteration order nor answers.
static KEY: AtomicU64 = AtomicU64::new(0);

impl Hashing {
    /// Sets the hash seed for all tables created after this call.
    pub fn set_key(key: u64) {
        KEY.store(key, Relaxed);
    }
}

impl Default for Hashing {
    fn default() -> Hashing {
        Hashing(foldhash::fast::FixedState::with_seed(KEY.load(Relaxed)))
    }
}

impl std::hash::BuildHasher for Hashing {
    type Hasher = foldhash::fast::FoldHasher<'static>;
    fn build_hasher(&self) -> Self::Hasher {
        self.0.build_hasher()
    }
}

#[derive(Debug)]
pub enum Value {
    Bytes(ByteString),
    List(VecDeque<Blob>),
    Hash(Box<Fields>),
    Set(Box<Members>),
    Sorted(Box<Sorted>),
    Stream(Box<Stream>),
}

impl Clone for Value {
    fn clone(&self) -> Value {
        match self {
            // `SmallVec::clone` can reserve more than the length.
            Value::Bytes(bytes) => Value::Bytes(ByteString::from(&bytes[..])),
            Value::List(items) => Value::List(items.clone()),
            Value::Hash(fields) => Value::Hash(fields.clone()),
            Value::Set(members) => Value::Set(members.clone()),
            Value::Sorted(sorted) => Value::Sorted(sorted.clone()),
            Value::Stream(stream) => Value::Stream(stream.clone()),
        }
    }
}

/// Number of elements that are freed in one step.
const FREED_AT_ONCE: usize = 128;

impl Value {
    /// The type's name, as `TYPE` answers it.
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Bytes(_) => "string",
            Value::List(_) => "list",
            Value::Hash(_) => "hash",
            Value::Set(_) => "set",
            Value::Sorted(_) => "zset",
            Value::Stream(_) => "stream",
        }
    }

    /// Number of elements; 1 for a string.
    pub fn len(&self) -> usize {
        match self {
            Value::Bytes(_) => 1,
            Value::List(items) => items.len(),
            Value::Hash(fields) => fields.len(),
            Value::Set(members) => members.len(),
            Value::Sorted(sorted) => sorted.len(),
            Value::Stream(stream) => stream.entries.len(),
        }
    }

    /// True for a collection without elements. Only a stream may remain empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0 && !matches!(self, Value::Stream(_))
    }

    /// True if both values have the same elements. Their order in a hash or a set does not matter.
    pub(crate) fn equals(&self, other: &Value) -> bool {
        let encoded = |value: &Value| {
            let mut w = Writer::new();
            value.encode(&mut w);
            w.0
        };
        match (self, other) {
            (Value::Bytes(a), Value::Bytes(b)) => a == b,
            (Value::List(a), Value::List(b)) => a == b,
            (Value::Hash(a), Value::Hash(b)) => a == b,
            (Value::Set(a), Value::Set(b)) => a == b,
            _ => encoded(self) == encoded(other),
        }
    }

    /// True if freeing all elements would take long.
    pub(crate) fn is_large(&self) -> bool {
        self.len() > FREED_AT_ONCE
    }

    /// Frees some elements of a large value. Returns false if it isn't large any more.
    pub(crate) fn shrink(&mut self) -> bool {
        let left = self.len().saturating_sub(FREED_AT_ONCE);
        match self {
            _ if !self.is_large() => return false,
            Value::List(items) => items.truncate(left),
            Value::Hash(fields) => fields.truncate(left),
            Value::Set(members) => members.truncate(left),
            Value::Sorted(sorted) => sorted.shrink(),
            Value::Stream(stream) => drop(stream.entries.take_oldest(FREED_AT_ONCE)),
            Value::Bytes(_) => return false,
        }
        true
    }

    /// Frees the room of removed elements, once that is most of the collection's.
    pub(crate) fn free_spare_room(&mut self) {
        match self {
            Value::List(items) if cost::is_sparse(items.len(), items.capacity()) => items.shrink_to_fit(),
            Value::Hash(fields) if cost::is_sparse(fields.len(), fields.capacity()) => fields.shrink_to_fit(),
            Value::Set(members) if cost::is_sparse(members.len(), members.capacity()) => {
                members.shrink_to_fit()
            }
            _ => {}
        }
    }

    /// Approximate memory use, in bytes. Visits every element.
    pub fn size(&self) -> usize {
        let (own, elements) = match self {
            Value::Bytes(bytes) => (cost::string(bytes), 0),
            Value::List(items) => (cost::LIST_BYTES, items.iter().map(|item| cost::item(item)).sum()),
            Value::Hash(fields) => {
                (cost::TABLE_BYTES, fields.iter().map(|(name, value)| cost::field(name, value)).sum())
            }
            Value::Set(members) => {
                (cost::TABLE_BYTES, members.iter().map(|member| cost::member(member)).sum())
            }
            Value::Sorted(sorted) => {
                (cost::SORTED_BYTES, sorted.iter().map(|(member, _)| cost::scored(member)).sum())
            }
            Value::Stream(stream) => (cost::STREAM_BYTES, stream.size()),
        };
        own + elements
    }

    pub fn encode(&self, w: &mut Writer) {
        match self {
            Value::Bytes(bytes) => {
                w.u8(1).bytes(bytes);
            }
            Value::List(items) => {
                w.u8(2).varint(items.len() as u64);
                for item in items.iter() {
                    w.bytes(item);
                }
            }
            Value::Hash(fields) => {
                w.u8(3).varint(fields.len() as u64);
                for (field, value) in fields.iter() {
                    w.bytes(field).bytes(value);
                }
            }
            Value::Set(members) => {
                w.u8(4).varint(members.len() as u64);
                for member in members.iter() {
                    w.bytes(member);
                }
            }
            Value::Sorted(sorted) => {
                w.u8(5).varint(sorted.len() as u64);
                for (member, score) in sorted.iter() {
                    w.bytes(member).u64(score.to_bits());
                }
            }
            Value::Stream(stream) => {
                w.u8(6);
                stream.encode(w);
            }
        }
    }

    pub fn decode(r: &mut Reader) -> Result<Value, codec::Error> {
        let kind = r.u8()?;
        Ok(match kind {
            1 => Value::Bytes(ByteString::from(r.bytes()?)),
            2 => {
                Value::List((0..r.count("items")?).map(|_| Ok(r.bytes()?.into())).collect::<Result<_, _>>()?)
            }
            3 => {
                let n = r.count("fields")?;
                let mut fields = Fields::with_capacity_and_hasher(n, Hashing::default());
                for _ in 0..n {
                    fields.insert(r.bytes()?.into(), r.bytes()?.into());
                }
                Value::Hash(Box::new(fields))
            }
            4 => {
                let n = r.count("members")?;
                let mut members = Members::with_capacity_and_hasher(n, Hashing::default());
                for _ in 0..n {
                    members.insert(r.bytes()?.into());
                }
                Value::Set(Box::new(members))
            }
            5 => {
                let mut sorted = Sorted::default();
                for _ in 0..r.count("members")? {
                    let member = r.bytes()?;
                    sorted.set(member, f64::from_bits(r.u64()?));
                }
                Value::Sorted(Box::new(sorted))
            }
            6 => Value::Stream(Box::new(Stream::decode(r)?)),
            tag => return Err(codec::Error::Tag { what: "a value's type", tag: tag.into() }),
        })
    }
}
