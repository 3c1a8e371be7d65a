//! The header (`Head`) of a checkpoint or snapshot: all replicated state except the rows.

use plait_base::{Bytes, Index, Reader, Room, Seqno, Term, Writer, codec};
use plait_consensus::{Members, Verdicts};
use std::collections::BTreeMap;

/// Describes the state after the log entry at `index`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    pub index: Index,
    pub term: Term,
    /// Seqno of the last operation up to entry `index`, counted over all rooms.
    pub seqno: Seqno,
    pub members: Members,
    pub parts: BTreeMap<Room, Part>,
}

/// One room's part of the checkpoint header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub verdicts: Verdicts,
    /// The room's state except for its rows, in the room's own encoding.
    pub head: Bytes,
}

impl Head {
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::new();
        w.u16(plait_base::HEAD_FORMAT).u64(self.index.0).u64(self.term.0).u64(self.seqno.0);
        self.members.encode(&mut w);
        w.u8(self.parts.len() as u8);
        for (room, part) in &self.parts {
            w.u8(*room as u8);
            part.verdicts.encode(&mut w);
            w.bytes(&part.head);
        }
        w.finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Head, codec::Error> {
        let mut r = Reader::new(bytes);
        let format = r.u16()?;
        if !plait_base::FORMATS.contains(&format) {
            return Err(codec::Error::Format(format));
        }
        let (index, term, seqno) = (Index(r.u64()?), Term(r.u64()?), Seqno(r.u64()?));
        let members = Members::decode(&mut r)?;
        let mut parts = BTreeMap::new();
        for _ in 0..r.u8()? {
            let n = r.u8()?;
            let room = Room::from_u8(n).ok_or(codec::Error::Tag { what: "a room", tag: n.into() })?;
            let verdicts = Verdicts::decode(&mut r)?;
            parts.insert(room, Part { verdicts, head: Bytes::copy_from_slice(r.bytes()?) });
        }
        r.end()?;
        Ok(Head { index, term, seqno, members, parts })
    }
}
