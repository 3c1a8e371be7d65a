//! Encoding of operations and of their answers.
//!
//! If an operation carries file content, the content comes last. So it can be decoded without a copy, and
//! left out of the hash chain: the chunk's name is already a hash of the content.

use crate::api::{Answer, Attr, Chunk, Errno, Ino, Kind, Lock, Time};
use crate::op::{Allocate, Change, Data, Hint, Op, Probe, Rename, SetAttr, SetXattr, Waiter};
use crate::rows::{digest, slot};
use crate::terms::Terms;
use plait_base::codec::Error;
use plait_base::{Bytes, Reader, Seqno, Writer};

const CREATE: u8 = 1;
const LINK: u8 = 2;
const UNLINK: u8 = 3;
const REMOVE_DIRECTORY: u8 = 4;
const RENAME: u8 = 5;
const SET_ATTR: u8 = 6;
const WRITE: u8 = 7;
const ALLOCATE: u8 = 8;
const CLONE: u8 = 9;
const SET_XATTR: u8 = 10;
const REMOVE_XATTR: u8 = 11;
const LOCK: u8 = 12;
const UNLOCK: u8 = 13;
const CLOSED: u8 = 14;
const BEGIN: u8 = 15;
const ENDED: u8 = 16;
const BOUND: u8 = 17;
const MERGE: u8 = 18;
/// The terms of an operation. The tag of its change follows them.
const TERMS: u8 = 30;
const CLOSING: u8 = 31;
const PROBE: u8 = 32;
const CREATE_UNNAMED: u8 = 33;
const NAME: u8 = 34;
const CLOSED_AS_OF: u8 = 35;

fn option<T>(w: &mut Writer, value: Option<T>, put: impl FnOnce(&mut Writer, T) -> &mut Writer) {
    w.bool(value.is_some());
    if let Some(value) = value {
        put(w, value);
    }
}

fn read_option<'a, T>(
    r: &mut Reader<'a>,
    read: impl FnOnce(&mut Reader<'a>) -> Result<T, Error>,
) -> Result<Option<T>, Error> {
    if r.bool()? { read(r).map(Some) } else { Ok(None) }
}

fn put_lock(w: &mut Writer, lock: &Lock) {
    w.u8(lock.slot.get()).u32(lock.life).u64(lock.owner).u32(lock.pid);
    w.bool(lock.flock).bool(lock.exclusive).u64(lock.from).u64(lock.to);
}

fn lock(r: &mut Reader<'_>) -> Result<Lock, Error> {
    Ok(Lock {
        slot: slot(r)?,
        life: r.u32()?,
        owner: r.u64()?,
        pid: r.u32()?,
        flock: r.bool()?,
        exclusive: r.bool()?,
        from: r.u64()?,
        to: r.u64()?,
    })
}

fn put_data(w: &mut Writer, data: &Data) {
    w.raw(&data.chunk.name.0).u32(data.chunk.bytes);
    option(w, data.bytes.as_ref(), |w, bytes| w.raw(bytes));
}

fn ino(r: &mut Reader<'_>) -> Result<Ino, Error> {
    r.varint().map(Ino)
}

fn number(r: &mut Reader<'_>) -> Result<u32, Error> {
    let n = r.varint()?;
    u32::try_from(n).map_err(|_| Error::TooLarge { what: "a number", got: n, max: u32::MAX.into() })
}

/// Reads a zero-based index and returns that element of `all`.
fn choice<T: Copy>(r: &mut Reader<'_>, what: &'static str, all: &[T]) -> Result<T, Error> {
    let tag = r.u8()?;
    all.get(usize::from(tag)).copied().ok_or(Error::Tag { what, tag: tag.into() })
}

impl Op {
    pub fn encode(&self) -> Bytes {
        self.encode_with(None)
    }

    pub fn encode_with(&self, terms: Option<Terms>) -> Bytes {
        let content = match &self.change {
            Change::Write { data, .. } => data.bytes.as_ref().map_or(0, Bytes::len),
            _ => 0,
        };
        let mut w = Writer::with_capacity(96 + content);
        w.i64(self.time.0);
        option(&mut w, self.life, |w, (slot, life)| w.u8(slot.get()).u32(life));
        if let Some(terms) = terms {
            w.u8(TERMS).varint(terms.size_min);
        }
        self.change.encode(&mut w);
        w.finish()
    }

    pub fn decode(op: &Bytes) -> Result<Op, Error> {
        Op::decode_with_terms(op).map(|(op, _)| op)
    }

    pub fn decode_with_terms(op: &Bytes) -> Result<(Op, Option<Terms>), Error> {
        let mut r = Reader::new(op);
        let time = r.i64().map(Time)?;
        let life = read_option(&mut r, |r| Ok((slot(r)?, r.u32()?)))?;
        let mut terms = None;
        if op.get(op.len() - r.left()) == Some(&TERMS) {
            r.u8()?;
            terms = Some(Terms { size_min: r.varint()? });
        }
        let change = Change::decode(&mut r, op)?;
        r.end()?;
        Ok((Op { time, life, change }, terms))
    }
}

impl Change {
    fn encode(&self, w: &mut Writer) {
        match self {
            Change::Create { parent, name, kind, mode, umask, uid, gid, device, target } => {
                w.u8(CREATE).varint(parent.0).bytes(name).u8(*kind as u8).u16(*mode).u16(*umask);
                w.varint((*uid).into()).varint((*gid).into()).varint((*device).into()).bytes(target);
            }
            Change::Link { ino, parent, name } => {
                w.u8(LINK).varint(ino.0).varint(parent.0).bytes(name);
            }
            Change::Unlink { parent, name } => {
                w.u8(UNLINK).varint(parent.0).bytes(name);
            }
            Change::RemoveDirectory { parent, name } => {
                w.u8(REMOVE_DIRECTORY).varint(parent.0).bytes(name);
            }
            Change::Rename { from, to, how } => {
                w.u8(RENAME).varint(from.0.0).bytes(&from.1).varint(to.0.0).bytes(&to.1).u8(*how as u8);
            }
            Change::SetAttr { ino, set } => {
                w.u8(SET_ATTR).varint(ino.0).bool(set.keep_mode);
                option(w, set.mode, |w, mode| w.u16(mode));
                option(w, set.uid, |w, uid| w.u32(uid));
                option(w, set.gid, |w, gid| w.u32(gid));
                option(w, set.size, |w, size| w.u64(size));
                option(w, set.accessed, |w, time| w.i64(time.0));
                option(w, set.modified, |w, time| w.i64(time.0));
            }
            Change::Write { ino, at, data, keep_mode } => {
                w.u8(WRITE).varint(ino.0).bool(*keep_mode);
                option(w, *at, |w, at| w.varint(at));
                put_data(w, data);
            }
            Change::Allocate { ino, at, bytes, how } => {
                w.u8(ALLOCATE).varint(ino.0).varint(*at).varint(*bytes).u8(*how as u8);
            }
            Change::Clone { from, from_at, to, to_at, bytes } => {
                w.u8(CLONE).varint(from.0).varint(*from_at).varint(to.0).varint(*to_at).varint(*bytes);
            }
            Change::SetXattr { ino, name, value, how } => {
                w.u8(SET_XATTR).varint(ino.0).bytes(name).bytes(value).u8(*how as u8);
            }
            Change::RemoveXattr { ino, name } => {
                w.u8(REMOVE_XATTR).varint(ino.0).bytes(name);
            }
            Change::Lock { ino, lock } => put_lock(w.u8(LOCK).varint(ino.0), lock),
            Change::Unlock { ino, lock } => put_lock(w.u8(UNLOCK).varint(ino.0), lock),
            Change::Closed { slot, life, files } => {
                w.u8(CLOSED).u8(slot.get()).u32(*life).varint(files.len() as u64);
                for ino in files {
                    w.varint(ino.0);
                }
            }
            Change::ClosedAsOf { slot, life, files } => {
                w.u8(CLOSED_AS_OF).u8(slot.get()).u32(*life).varint(files.len() as u64);
                for (ino, changed) in files {
                    w.varint(ino.0).i64(changed.0);
                }
            }
            Change::Begin { slot } => {
                w.u8(BEGIN).u8(slot.get());
            }
            Change::Ended { slot, life } => {
                w.u8(ENDED).u8(slot.get()).u32(*life);
            }
            Change::Merge { ino, at, was, chunk } => {
                w.u8(MERGE).varint(ino.0).varint(*at).raw(&was.0).raw(&chunk.name.0).u32(chunk.bytes);
            }
            Change::CreateUnnamed { parent, mode, umask, uid, gid } => {
                w.u8(CREATE_UNNAMED).varint(parent.0).u16(*mode).u16(*umask).u32(*uid).u32(*gid);
            }
            Change::Name { ino, parent, name, replace } => {
                w.u8(NAME).varint(ino.0).varint(parent.0).bytes(name).bool(*replace);
            }
            Change::Hint(Hint::Closing(ino)) => {
                w.u8(CLOSING).varint(ino.0);
            }
            Change::Hint(Hint::Probe(Probe { origin, ino, lock })) => {
                w.u8(PROBE).u64(origin.since.0).u8(origin.slot.get()).u64(origin.ticket).u64(origin.owner);
                put_lock(w.varint(ino.0), lock);
            }
            Change::Bound { bytes_max, files_max } => {
                w.u8(BOUND).u64(*bytes_max).u64(*files_max);
            }
        }
    }

    /// Decodes a change. `op` is the whole encoded operation, and `r` reads its last part.
    fn decode(r: &mut Reader<'_>, op: &Bytes) -> Result<Change, Error> {
        let text = |r: &mut Reader<'_>| r.bytes().map(|bytes| op.slice_ref(bytes));
        let data = |r: &mut Reader<'_>| {
            let chunk = Chunk { name: digest(r)?, bytes: r.u32()? };
            let bytes = read_option(r, |r| r.raw(r.left()).map(|bytes| op.slice_ref(bytes)))?;
            Ok::<_, Error>(Data { chunk, bytes })
        };
        let change = match r.u8()? {
            CREATE => {
                let (parent, name, tag) = (ino(r)?, text(r)?, r.u8()?);
                let kind =
                    Kind::from_u8(tag).ok_or(Error::Tag { what: "the kind of an inode", tag: tag.into() })?;
                let (mode, umask) = (r.u16()?, r.u16()?);
                let (uid, gid, device) = (number(r)?, number(r)?, number(r)?);
                Change::Create { parent, name, kind, mode, umask, uid, gid, device, target: text(r)? }
            }
            LINK => Change::Link { ino: ino(r)?, parent: ino(r)?, name: text(r)? },
            UNLINK => Change::Unlink { parent: ino(r)?, name: text(r)? },
            REMOVE_DIRECTORY => Change::RemoveDirectory { parent: ino(r)?, name: text(r)? },
            RENAME => Change::Rename {
                from: (ino(r)?, text(r)?),
                to: (ino(r)?, text(r)?),
                how: choice(r, "a rename", &[Rename::Replace, Rename::NoReplace, Rename::Exchange])?,
            },
            SET_ATTR => {
                let (ino, keep_mode) = (ino(r)?, r.bool()?);
                let set = SetAttr {
                    keep_mode,
                    mode: read_option(r, Reader::u16)?,
                    uid: read_option(r, Reader::u32)?,
                    gid: read_option(r, Reader::u32)?,
                    size: read_option(r, Reader::u64)?,
                    accessed: read_option(r, Reader::i64)?.map(Time),
                    modified: read_option(r, Reader::i64)?.map(Time),
                };
                Change::SetAttr { ino, set }
            }
            WRITE => {
                let (ino, keep_mode) = (ino(r)?, r.bool()?);
                Change::Write { ino, keep_mode, at: read_option(r, Reader::varint)?, data: data(r)? }
            }
            ALLOCATE => {
                use Allocate::*;
                let (ino, at, bytes) = (ino(r)?, r.varint()?, r.varint()?);
                let how = choice(r, "an allocation", &[Grow, Keep, Hole, Zero, ZeroKeep])?;
                Change::Allocate { ino, at, bytes, how }
            }
            CLONE => Change::Clone {
                from: ino(r)?,
                from_at: r.varint()?,
                to: ino(r)?,
                to_at: r.varint()?,
                bytes: r.varint()?,
            },
            SET_XATTR => {
                use SetXattr::*;
                let (ino, name, value) = (ino(r)?, text(r)?, text(r)?);
                let how = choice(r, "a change of an attribute", &[Any, Create, Replace])?;
                Change::SetXattr { ino, name, value, how }
            }
            REMOVE_XATTR => Change::RemoveXattr { ino: ino(r)?, name: text(r)? },
            LOCK => Change::Lock { ino: ino(r)?, lock: lock(r)? },
            UNLOCK => Change::Unlock { ino: ino(r)?, lock: lock(r)? },
            CLOSED => {
                let (slot, life) = (slot(r)?, r.u32()?);
                let files = (0..r.count("closed files")?).map(|_| ino(r)).collect::<Result<_, _>>()?;
                Change::Closed { slot, life, files }
            }
            CLOSED_AS_OF => {
                let (slot, life) = (slot(r)?, r.u32()?);
                let files = (0..r.count("closed files")?).map(|_| Ok((ino(r)?, Time(r.i64()?))));
                Change::ClosedAsOf { slot, life, files: files.collect::<Result<_, Error>>()? }
            }
            BEGIN => Change::Begin { slot: slot(r)? },
            ENDED => Change::Ended { slot: slot(r)?, life: r.u32()? },
            MERGE => {
                let (ino, at, was) = (ino(r)?, r.varint()?, digest(r)?);
                Change::Merge { ino, at, was, chunk: Chunk { name: digest(r)?, bytes: r.u32()? } }
            }
            CREATE_UNNAMED => {
                let (parent, mode, umask) = (ino(r)?, r.u16()?, r.u16()?);
                Change::CreateUnnamed { parent, mode, umask, uid: r.u32()?, gid: r.u32()? }
            }
            NAME => Change::Name { ino: ino(r)?, parent: ino(r)?, name: text(r)?, replace: r.bool()? },
            CLOSING => Change::Hint(Hint::Closing(ino(r)?)),
            PROBE => {
                let origin =
                    Waiter { since: Seqno(r.u64()?), slot: slot(r)?, ticket: r.u64()?, owner: r.u64()? };
                Change::Hint(Hint::Probe(Probe { origin, ino: ino(r)?, lock: lock(r)? }))
            }
            BOUND => Change::Bound { bytes_max: r.u64()?, files_max: r.u64()? },
            tag => return Err(Error::Tag { what: "a change of the files", tag: tag.into() }),
        };
        Ok(change)
    }
}

const DONE: u8 = 0;
const ATTR: u8 = 1;
const OFFSET: u8 = 2;
const LIFE: u8 = 3;
const ERROR: u8 = 4;

/// Encodes the answer to a change. Answers to queries never leave their node in this form.
pub(crate) fn encode_answer(answer: &Result<Answer, Errno>) -> Bytes {
    let mut w = Writer::with_capacity(80);
    match answer {
        Ok(Answer::Attr(attr)) => {
            w.u8(ATTR).varint(attr.ino.0).u8(attr.kind as u8).u16(attr.mode).varint(attr.links.into());
            w.varint(attr.uid.into()).varint(attr.gid.into()).varint(attr.device.into());
            w.varint(attr.size).varint(attr.stored);
            w.i64(attr.accessed.0).i64(attr.modified.0).i64(attr.changed.0);
        }
        Ok(Answer::Offset(at)) => {
            w.u8(OFFSET).varint(*at);
        }
        Ok(Answer::Life(life)) => {
            w.u8(LIFE).u32(*life);
        }
        Ok(Answer::Done) => {
            w.u8(DONE);
        }
        Ok(other) => unreachable!("no change is answered with {other:?}"),
        Err(errno) => {
            w.u8(ERROR).u8(errno.number() as u8);
        }
    }
    w.finish()
}

pub(crate) fn decode_answer(bytes: &[u8]) -> Result<Result<Answer, Errno>, Error> {
    let mut r = Reader::new(bytes);
    let answer = match r.u8()? {
        DONE => Ok(Answer::Done),
        ATTR => {
            let (ino, tag) = (ino(&mut r)?, r.u8()?);
            let kind =
                Kind::from_u8(tag).ok_or(Error::Tag { what: "the kind of an inode", tag: tag.into() })?;
            Ok(Answer::Attr(Attr {
                ino,
                kind,
                mode: r.u16()?,
                links: number(&mut r)?,
                uid: number(&mut r)?,
                gid: number(&mut r)?,
                device: number(&mut r)?,
                size: r.varint()?,
                stored: r.varint()?,
                accessed: r.i64().map(Time)?,
                modified: r.i64().map(Time)?,
                changed: r.i64().map(Time)?,
            }))
        }
        OFFSET => Ok(Answer::Offset(r.varint()?)),
        LIFE => Ok(Answer::Life(r.u32()?)),
        ERROR => {
            let number = r.u8()?;
            let errno = Errno::from_number(number.into());
            Err(errno.ok_or(Error::Tag { what: "an error of the files", tag: number.into() })?)
        }
        tag => return Err(Error::Tag { what: "an answer of the files", tag: tag.into() }),
    };
    r.end()?;
    Ok(answer)
}

/// Returns the bytes of an operation that go into the hash chain: everything except the file content.
pub(crate) fn chained<'a>(op: &'a [u8], change: &Change) -> &'a [u8] {
    let content = match change {
        Change::Write { data, .. } => data.bytes.as_ref().map_or(0, Bytes::len),
        _ => 0,
    };
    &op[..op.len() - content]
}
