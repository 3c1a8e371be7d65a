//! A batch is a log operation that contains changes made together by the primary.
//!
//! The primary proposes changes in groups called *waves*. Each wave is applied atomically. A large wave is
//! split into several batches, so that it does not delay other log operations. Nodes apply these batches only
//! after the wave's last batch is committed.

use crate::change::Change;
use crate::value::Blob;
use plait_base::{Bytes, Reader, Term, Writer, codec};

/// One operation of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// Term of the primary. A batch is accepted only in a log entry of this term.
    pub term: Term,
    /// Number of the batch in its term. A batch is accepted only if it directly follows the last accepted batch.
    pub number: u64,
    /// True for the last batch of a wave (a group of changes that is applied atomically).
    pub ends: bool,
    /// Time of the primary in ms since 1970.
    pub time: u64,
    /// This batch's part of the encoded changes.
    pub part: Bytes,
}

impl Batch {
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::with_capacity(self.part.len() + 32);
        w.bool(self.ends).varint(self.term.0).varint(self.number).varint(self.time).raw(&self.part);
        w.finish()
    }

    pub fn decode(bytes: &Bytes) -> Result<Batch, codec::Error> {
        let mut r = Reader::new(bytes);
        let (ends, term) = (r.bool()?, Term(r.varint()?));
        let (number, time) = (r.varint()?, r.varint()?);
        let part = bytes.slice(bytes.len() - r.left()..);
        Ok(Batch { term, number, ends, time, part })
    }
}

/// One change of the replicated state.
#[derive(Debug, Clone)]
pub enum Effect<'a> {
    Key {
        db: usize,
        key: &'a [u8],
        change: Change,
    },
    /// Renames a key or moves it to another database.
    Rename {
        from: (usize, &'a [u8]),
        to: (usize, &'a [u8]),
    },
    /// Removes all keys of a database.
    Flush {
        db: usize,
    },
    /// Exchanges the numbers of two databases.
    Swap {
        a: usize,
        b: usize,
    },
    Setting {
        name: Blob,
        value: Option<Blob>,
    },
    /// A message to the subscribers on every node. It changes no state.
    Publish(Message),
}

/// A message of `PUBLISH` or `SPUBLISH`, or a keyspace notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub channel: Bytes,
    pub text: Bytes,
    /// True if the message was sent with `SPUBLISH`.
    pub sharded: bool,
}

const FLUSH: u8 = 16;
const SWAP: u8 = 17;
const SETTING: u8 = 18;
const PUBLISH: u8 = 19;
const RENAME: u8 = 20;

/// Encodes a change of a key without copying the change.
pub(crate) fn encode_change(w: &mut Writer, db: usize, key: &[u8], change: &Change) {
    w.u8(db as u8).bytes(key);
    change.encode(w);
}

impl<'a> Effect<'a> {
    pub fn encode(&self, w: &mut Writer) {
        match self {
            Effect::Key { db, key, change } => encode_change(w, *db, key, change),
            Effect::Rename { from, to } => {
                w.u8(RENAME).u8(from.0 as u8).bytes(from.1).u8(to.0 as u8).bytes(to.1);
            }
            Effect::Flush { db } => {
                w.u8(FLUSH).u8(*db as u8);
            }
            Effect::Swap { a, b } => {
                w.u8(SWAP).u8(*a as u8).u8(*b as u8);
            }
            Effect::Setting { name, value } => {
                w.u8(SETTING).bytes(name).bool(value.is_some());
                for value in value.iter() {
                    w.bytes(value);
                }
            }
            Effect::Publish(Message { channel, text, sharded }) => {
                w.u8(PUBLISH).bytes(channel).bytes(text).bool(*sharded);
            }
        }
    }

    /// Decodes all effects of a wave (a group of changes). The bytes must have been encoded by this node.
    pub(crate) fn all(wave: &'a [u8]) -> impl Iterator<Item = Effect<'a>> {
        let mut r = Reader::new(wave);
        std::iter::from_fn(move || {
            (r.left() > 0).then(|| Effect::decode(&mut r).expect("this node has encoded it"))
        })
    }

    pub fn decode(r: &mut Reader<'a>) -> Result<Effect<'a>, codec::Error> {
        let copied = |bytes: &[u8]| Bytes::copy_from_slice(bytes);
        Ok(match r.u8()? {
            db @ 0..FLUSH => Effect::Key { db: db.into(), key: r.bytes()?, change: Change::decode(r)? },
            RENAME => Effect::Rename { from: (database(r)?, r.bytes()?), to: (database(r)?, r.bytes()?) },
            FLUSH => Effect::Flush { db: database(r)? },
            SWAP => Effect::Swap { a: database(r)?, b: database(r)? },
            SETTING => {
                let name = r.bytes()?.into();
                Effect::Setting { name, value: if r.bool()? { Some(r.bytes()?.into()) } else { None } }
            }
            PUBLISH => Effect::Publish(Message {
                channel: copied(r.bytes()?),
                text: copied(r.bytes()?),
                sharded: r.bool()?,
            }),
            tag => return Err(codec::Error::Tag { what: "an effect", tag: tag.into() }),
        })
    }
}

fn database(r: &mut Reader) -> Result<usize, codec::Error> {
    match r.u8()? {
        db @ 0..FLUSH => Ok(db.into()),
        tag => Err(codec::Error::Tag { what: "a database", tag: tag.into() }),
    }
}
