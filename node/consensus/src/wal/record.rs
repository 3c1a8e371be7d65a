//! The bytes of a segment's head and of a record, in formats 7 and 8. All numbers are little-endian.
//!
//! Head, 512 bytes (one sector) at the start of a file: magic `plaitwal`, format u16, flags u16 (1: the file was
//! used before), file number u32, cluster 16 bytes, member u64, first sequence u64, checksum of the record before
//! u32, life u32, CRC-32C of all these u32; the rest is zero.
//!
//! Record, at a multiple of 8: header of 64 bytes, payload, zeros up to the next multiple of 8.
//! Header: magic u32, kind u8, flags u8 (1: the group continues), entry kind u8, zero u8, payload length u32, life
//! u32, sequence u64, durable u64 (records up to this one were on disk), index u64, term u64, checksum of the record
//! before u32, CRC-32C of payload and its padding u32, zero u32, CRC-32C of the header u32.
//!
//! The checksum of a header is seeded with the cluster's id and the position in the file. So a header inside a client's
//! data, or one that was written to the wrong position, is not taken for a record.

use super::state::Kept;
use super::{HardState, LogEntry, Witnesses};
use plait_base::{BootEpoch, Bytes, ClusterId, FORMATS, Index, MemberId, Reader, Term, Writer, codec};

pub(super) const HEAD_BYTES: usize = 512;
const HEAD_SUMMED_BYTES: usize = 56;
const HEAD_MAGIC: &[u8; 8] = b"plaitwal";
const HEAD_REUSED: u16 = 1;

pub(super) const HEADER_BYTES: usize = 64;
pub(super) const ALIGN: usize = 8;
const MAGIC: u32 = u32::from_le_bytes(*b"prec");
const OPEN: u8 = 1;
const SHARED_BYTES_MIN: usize = 8 << 10;

const ENTRY: u8 = 1;
const HARD: u8 = 2;
const BOOT: u8 = 3;
const BASE: u8 = 4;
const MARK: u8 = 5;

/// Initial value for the header checksums of one cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Seed(u32);

impl Seed {
    pub(super) fn of(cluster: ClusterId) -> Seed {
        Seed(crc32c::crc32c(&cluster.0))
    }

    fn sum(self, at: u64, header: &[u8]) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c_append(self.0, &at.to_le_bytes()), header)
    }
}

/// The header at the start of a segment file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) format: u16,
    pub(super) file: u32,
    pub(super) cluster: ClusterId,
    pub(super) member: MemberId,
    pub(super) first_sequence: u64,
    pub(super) link: u32,
    pub(super) life: u32,
    pub(super) reused: bool,
}

/// Why the header of a segment file cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoHead {
    /// The file was written by a build with a different format; the value is that format's number.
    Format(u16),
    Bad(&'static str),
}

impl Head {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::with_capacity(HEAD_BYTES);
        w.raw(HEAD_MAGIC).u16(self.format).u16(if self.reused { HEAD_REUSED } else { 0 }).u32(self.file);
        w.raw(&self.cluster.0).u64(self.member.raft()).u64(self.first_sequence).u32(self.link).u32(self.life);
        assert_eq!(w.0.len(), HEAD_SUMMED_BYTES, "the head's layout is fixed");
        let sum = crc32c::crc32c(&w.0);
        w.u32(sum);
        w.0.resize(HEAD_BYTES, 0);
        w.0
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Head, NoHead> {
        let Some(head) = bytes.get(..HEAD_BYTES) else {
            return Err(NoHead::Bad("the file is shorter than a head"));
        };
        if &head[..8] != HEAD_MAGIC {
            return Err(NoHead::Bad(if head.iter().all(|b| *b == 0) {
                "the head is zero"
            } else {
                "the head's magic is wrong"
            }));
        }
        let mut summed: [u8; HEAD_SUMMED_BYTES] =
            head[..HEAD_SUMMED_BYTES].try_into().expect("part of a head");
        let sum = u32::from_le_bytes(
            head[HEAD_SUMMED_BYTES..HEAD_SUMMED_BYTES + 4].try_into().expect("four bytes"),
        );
        let format = u16::from_le_bytes([head[8], head[9]]);
        if format == 0 {
            return Err(NoHead::Bad("the head was not written whole"));
        }
        if !FORMATS.contains(&format) {
            // Verify the checksum again with the format numbers that this build opens. If it matches for one, the file
            // has that format and only the stored number is damaged.
            let flipped = FORMATS.into_iter().any(|known| {
                summed[8..10].copy_from_slice(&known.to_le_bytes());
                crc32c::crc32c(&summed) == sum
            });
            return Err(if flipped {
                NoHead::Bad("the head's format number is damaged")
            } else {
                NoHead::Format(format)
            });
        }
        if crc32c::crc32c(&summed) != sum {
            return Err(NoHead::Bad("the head's checksum is wrong"));
        }
        Head::fields(&summed).map_err(|_| NoHead::Bad("the head names no member"))
    }

    /// Decodes the fields of the segment header without verifying the checksum.
    pub(super) fn fields(summed: &[u8]) -> Result<Head, codec::Error> {
        let mut r = Reader::new(summed);
        r.raw(8)?;
        let format = r.u16()?;
        let reused = r.u16()? & HEAD_REUSED != 0;
        let file = r.u32()?;
        let cluster = ClusterId(r.raw(16)?.try_into().expect("raw gave 16 bytes"));
        let raft = r.u64()?;
        let member = MemberId::from_raft(raft).ok_or(codec::Error::Tag { what: "a member", tag: raft })?;
        Ok(Head {
            format,
            file,
            cluster,
            member,
            first_sequence: r.u64()?,
            link: r.u32()?,
            life: r.u32()?,
            reused,
        })
    }
}

/// The content of a record that is to be written.
#[derive(Debug)]
pub(super) enum Body<'a> {
    Entry(&'a LogEntry),
    Hard(HardState),
    Boot {
        epoch: BootEpoch,
    },
    /// A record that proves that the log was on disk up to the sequence number `durable` in its header. It also
    /// stores what this node knows about its peers' logs.
    Mark {
        witnesses: &'a Witnesses,
    },
    /// Sets the start of the log: entries begin after `base`, and recovery needs no record before sequence number
    /// `from`. If `fresh` is true, all earlier entries are discarded. `kept` is the state that remains valid.
    Base {
        from: u64,
        base: (Index, Term),
        fresh: bool,
        kept: &'a Kept,
    },
}

impl<'a> Body<'a> {
    pub(super) fn draft(self) -> Draft<'a> {
        let payload = match &self {
            Body::Entry(entry) => entry.data.clone(),
            Body::Hard(hard) => Writer::new().u64(hard.vote).0.clone().into(),
            Body::Boot { epoch } => Writer::new().u64(epoch.0).0.clone().into(),
            Body::Mark { witnesses } => {
                let mut w = Writer::new();
                witnesses.encode(&mut w);
                w.finish()
            }
            Body::Base { from, fresh, kept, .. } => {
                let mut w = Writer::new();
                w.u64(*from).bool(*fresh).u64(kept.hard.term.0).u64(kept.hard.vote).u64(kept.hard.commit.0);
                w.u64(kept.epoch.0);
                kept.witnesses.encode(&mut w);
                w.raw(&kept.conf);
                w.finish()
            }
        };
        Draft { body: self, payload }
    }
}

/// A record that is about to be written.
pub(super) struct Draft<'a> {
    pub(super) body: Body<'a>,
    payload: Bytes,
}

/// The position of a record in the log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place {
    pub(super) at: u64,
    pub(super) life: u32,
    pub(super) sequence: u64,
    pub(super) durable: u64,
    pub(super) link: u32,
    pub(super) open: bool,
}

/// Total size of a record (header, payload and padding) for the given payload length.
pub(super) fn bytes(payload: usize) -> u64 {
    (HEADER_BYTES + payload.next_multiple_of(ALIGN)) as u64
}

impl Draft<'_> {
    pub(super) fn bytes(&self) -> u64 {
        bytes(self.payload.len())
    }

    /// The payload, if it is worth a write of its own in place of a copy.
    pub(super) fn large_payload(&self) -> Option<&Bytes> {
        (self.payload.len() >= SHARED_BYTES_MIN).then_some(&self.payload)
    }

    pub(super) fn padding(&self) -> &'static [u8] {
        &[0; ALIGN][..self.payload.len().next_multiple_of(ALIGN) - self.payload.len()]
    }

    /// Appends the record's bytes and returns its checksum, which the next record repeats. Of a record with a
    /// [large payload](Self::large_payload), only the header is appended.
    pub(super) fn encode(&self, seed: Seed, place: Place, out: &mut Vec<u8>) -> u32 {
        let (kind, entry_kind, index, term) = match &self.body {
            Body::Entry(entry) => (ENTRY, entry.kind, entry.index, entry.term),
            Body::Hard(hard) => (HARD, 0, hard.commit, hard.term),
            Body::Boot { .. } => (BOOT, 0, Index::ZERO, Term::ZERO),
            Body::Mark { .. } => (MARK, 0, Index::ZERO, Term::ZERO),
            Body::Base { base: (index, term), .. } => (BASE, 0, *index, *term),
        };
        let padding = self.padding();
        let payload_sum = crc32c::crc32c_append(crc32c::crc32c(&self.payload), padding);
        let length = u32::try_from(self.payload.len()).expect("an entry is bounded far below 4 GiB");
        let mut w = Writer(std::mem::take(out));
        let start = w.0.len();
        w.u32(MAGIC).u8(kind).u8(if place.open { OPEN } else { 0 }).u8(entry_kind).u8(0).u32(length);
        w.u32(place.life).u64(place.sequence).u64(place.durable).u64(index.0).u64(term.0);
        w.u32(place.link).u32(payload_sum).u32(0);
        let sum = seed.sum(place.at, &w.0[start..]);
        w.u32(sum);
        assert_eq!(w.0.len() - start, HEADER_BYTES, "the header's layout is fixed");
        if self.large_payload().is_none() {
            w.raw(&self.payload).raw(padding);
        }
        *out = w.0;
        sum
    }
}

/// A header whose checksum is right.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Header {
    kind: u8,
    pub(super) open: bool,
    entry_kind: u8,
    pub length: u32,
    pub(super) life: u32,
    pub(super) sequence: u64,
    pub(super) durable: u64,
    index: Index,
    term: Term,
    pub(super) link: u32,
    payload_sum: u32,
    /// Checksum of this header.
    pub(super) sum: u32,
}

/// The content of a record that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Content {
    Entry(LogEntry),
    Hard(HardState),
    Boot { epoch: BootEpoch },
    Mark { witnesses: Witnesses },
    Base { from: u64, base: (Index, Term), fresh: bool, kept: Kept },
}

impl Content {
    pub(super) fn body(&self) -> Body<'_> {
        match self {
            Content::Entry(entry) => Body::Entry(entry),
            Content::Hard(hard) => Body::Hard(*hard),
            Content::Boot { epoch } => Body::Boot { epoch: *epoch },
            Content::Mark { witnesses } => Body::Mark { witnesses },
            Content::Base { from, base, fresh, kept } => {
                Body::Base { from: *from, base: *base, fresh: *fresh, kept }
            }
        }
    }
}

impl Header {
    pub(super) fn is_mark(&self) -> bool {
        self.kind == MARK
    }

    pub(super) const BAD_SUM: &str = "a header whose checksum is wrong";

    /// Reads the header at this position of a file.
    pub(super) fn read(seed: Seed, file: &[u8], at: usize) -> Result<Header, &'static str> {
        Header::read_part(seed, file, at, at as u64)
    }

    /// Reads the header at `offset` in `part`, a slice of a file. `at` is the header's position in the whole
    /// file.
    pub(super) fn read_part(seed: Seed, part: &[u8], offset: usize, at: u64) -> Result<Header, &'static str> {
        let Some(bytes) = part.get(offset..offset.saturating_add(HEADER_BYTES)) else {
            return Err("no room for a record's header");
        };
        if bytes[..4] != MAGIC.to_le_bytes() {
            return Err(if bytes.iter().all(|b| *b == 0) { "zeros" } else { "no record's magic" });
        }
        let mut r = Reader::new(bytes);
        Header::fields(&mut r)
            .ok()
            .filter(|header| header.sum == seed.sum(at, &bytes[..HEADER_BYTES - 4]))
            .ok_or(Header::BAD_SUM)
    }

    /// Finds all intact headers at or after `from`, whether or not they belong to the log.
    pub(super) fn all(seed: Seed, file: &[u8], from: usize) -> impl Iterator<Item = (usize, Header)> + '_ {
        let from = from.next_multiple_of(ALIGN).min(file.len());
        let magic = MAGIC.to_le_bytes();
        let (words, _) = file[from..].as_chunks::<ALIGN>();
        let places = words.iter().enumerate().filter(move |(_, word)| word.starts_with(&magic));
        places.filter_map(move |(i, _)| {
            let at = from + i * ALIGN;
            Some((at, Header::read(seed, file, at).ok()?))
        })
    }

    fn fields(r: &mut Reader<'_>) -> Result<Header, codec::Error> {
        r.u32()?;
        let (kind, flags, entry_kind, _) = (r.u8()?, r.u8()?, r.u8()?, r.u8()?);
        let header = Header {
            kind,
            open: flags & OPEN != 0,
            entry_kind,
            length: r.u32()?,
            life: r.u32()?,
            sequence: r.u64()?,
            durable: r.u64()?,
            index: Index(r.u64()?),
            term: Term(r.u64()?),
            link: r.u32()?,
            payload_sum: r.u32()?,
            sum: 0,
        };
        r.u32()?;
        Ok(Header { sum: r.u32()?, ..header })
    }

    /// Size of the whole record, in bytes.
    pub(super) fn bytes(&self) -> usize {
        bytes(self.length as usize) as usize
    }

    /// Reads the content of the record at position `at` in `file`, which may be a whole file or a slice of one.
    pub(super) fn content(&self, file: &[u8], at: usize) -> Result<Content, &'static str> {
        self.checked(file, at, self.length as usize)
    }

    /// Like [`content`](Self::content), but an ordinary entry gets no data.
    pub(super) fn outline(&self, file: &[u8], at: usize) -> Result<Content, &'static str> {
        let is_ordinary = self.kind == ENTRY && self.entry_kind == 0;
        self.checked(file, at, if is_ordinary { 0 } else { self.length as usize })
    }

    /// Checks the whole payload, and parses `length` bytes of it.
    fn checked(&self, file: &[u8], at: usize, length: usize) -> Result<Content, &'static str> {
        let padded = file
            .get(at + HEADER_BYTES..at + self.bytes())
            .ok_or("a payload that runs over the file's end")?;
        if crc32c::crc32c(padded) != self.payload_sum {
            return Err("a payload whose checksum is wrong");
        }
        self.parse(&padded[..length]).map_err(|_| "a payload that doesn't parse")
    }

    fn parse(&self, payload: &[u8]) -> Result<Content, codec::Error> {
        let mut r = Reader::new(payload);
        let content = match self.kind {
            ENTRY => {
                let data = Bytes::copy_from_slice(r.raw(payload.len())?);
                Content::Entry(LogEntry { index: self.index, term: self.term, kind: self.entry_kind, data })
            }
            HARD => Content::Hard(HardState { term: self.term, vote: r.u64()?, commit: self.index }),
            BOOT => Content::Boot { epoch: BootEpoch(r.u64()?) },
            MARK => Content::Mark { witnesses: Witnesses::decode(&mut r)? },
            BASE => {
                let (from, fresh) = (r.u64()?, r.bool()?);
                let hard = HardState { term: Term(r.u64()?), vote: r.u64()?, commit: Index(r.u64()?) };
                let (epoch, witnesses) = (BootEpoch(r.u64()?), Witnesses::decode(&mut r)?);
                let conf = Bytes::copy_from_slice(r.raw(r.left())?);
                let kept = Kept { hard, epoch, conf, witnesses };
                Content::Base { from, base: (self.index, self.term), fresh, kept }
            }
            kind => return Err(codec::Error::Tag { what: "a record", tag: kind.into() }),
        };
        r.end()?;
        Ok(content)
    }
}
