//! Consensus messages between two nodes: Raft's messages, encoded with our own codec, and Plait's additional
//! messages.
//!
//! Raft's messages do not pass through a protobuf parser. Every field has a size limit, so no message can
//! make a node allocate more than the message's own size.

use crate::proposals::{Proposal, decode_room};
use crate::wal::Witnessed;
use plait_base::{BootEpoch, Bytes, Index, Reader, Room, Term, Writer, codec};
use raft::eraftpb;

#[derive(Debug, Clone, PartialEq)]
pub enum Message {
    Raft(Box<eraftpb::Message>),
    /// Proposals that are forwarded to the presumed leader. An empty list asks for an entry without operations.
    Forward(Vec<Proposal>),
    /// Receipt: the leader of `term` has accepted these proposals, which the receiver made in boot epoch `epoch`.
    Taken {
        term: Term,
        epoch: BootEpoch,
        proposals: Vec<(Room, u64)>,
    },
    /// Asks the leader of `term` for a lease. `applied` is the sender's applied index.
    LeaseAsk {
        room: Room,
        term: Term,
        epoch: BootEpoch,
        counter: u64,
        applied: Index,
    },
    /// Grants a lease, which starts at the time of the request. A node without a valid lease may use the new
    /// lease once it has applied up to `floor`.
    LeaseGrant {
        room: Room,
        term: Term,
        epoch: BootEpoch,
        counter: u64,
        floor: Index,
    },
    /// The sender has applied everything up to `index`, and reports the hash chain of its state at that index.
    Applied {
        room: Room,
        index: Index,
        chain: u64,
    },
    /// Every node that may serve reads has applied everything up to `index`.
    Stable {
        room: Room,
        index: Index,
    },
    /// An empty node asks to join. `nonce` identifies this attempt.
    Join {
        nonce: u64,
    },
    /// Join accepted: the node continues as this incarnation.
    Welcome {
        nonce: u64,
        incarnation: u32,
    },
    /// Before a starting node takes part, it asks what the receiver knows of the starting node's log.
    WhoAmI {
        epoch: BootEpoch,
    },
    /// Tells the receiver what the sender knows of the receiver's log. Answers the `WhoAmI` from boot epoch
    /// `epoch`.
    YouAre {
        epoch: BootEpoch,
        known: Witnessed,
    },
}

/// The kind of a message, for the simulator's faults and reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sign {
    /// Entries for a follower.
    Append,
    /// A follower acknowledges that entries are on its disk.
    AppendAck,
    VoteAsk,
    /// A vote for the receiver.
    VoteGrant,
    LeaseGrant,
    Stable,
    Other,
}

fn term_or_zero(r: &mut Reader) -> Result<Term, codec::Error> {
    Ok(Term(r.varint()?))
}

impl Message {
    /// True if the message only reports what was applied. No lease, vote or commit waits for such a message.
    pub(crate) fn is_report(&self) -> bool {
        matches!(self, Message::Applied { .. } | Message::Stable { .. })
    }

    pub fn sign(&self) -> Sign {
        use eraftpb::MessageType::*;
        match self {
            Message::Raft(m) => match m.get_msg_type() {
                MsgAppend if !m.entries.is_empty() => Sign::Append,
                MsgAppendResponse if !m.reject => Sign::AppendAck,
                MsgRequestVote => Sign::VoteAsk,
                MsgRequestVoteResponse if !m.reject => Sign::VoteGrant,
                _ => Sign::Other,
            },
            Message::LeaseGrant { .. } => Sign::LeaseGrant,
            Message::Stable { .. } => Sign::Stable,
            _ => Sign::Other,
        }
    }

    /// For an append, returns the indexes of its first and last entry. For an append acknowledgement or a
    /// `Stable` message, both values are the confirmed index. Otherwise returns `None`.
    pub fn places(&self) -> Option<(Index, Index)> {
        let last = match (self.sign(), self) {
            (Sign::Append, Message::Raft(m)) => {
                let ends = m.entries.first().zip(m.entries.last());
                return ends.map(|(first, last)| (Index(first.index), Index(last.index)));
            }
            (Sign::AppendAck, Message::Raft(m)) => Index(m.index),
            (_, Message::Stable { index, .. }) => *index,
            _ => return None,
        };
        Some((last, last))
    }

    /// Size of the entries or proposals in this message, in bytes.
    pub(crate) fn payload_bytes(&self) -> usize {
        match self {
            Message::Forward(proposals) => proposals.iter().map(Proposal::size).sum(),
            _ => self.entry_bytes().unwrap_or(0),
        }
    }

    /// Size of the entries in this message, in bytes; `None` if it is not a message of Raft.
    pub(crate) fn entry_bytes(&self) -> Option<usize> {
        let Message::Raft(message) = self else { return None };
        Some(message.entries.iter().map(|entry| entry.data.len()).sum())
    }

    pub fn encode(&self, w: &mut Writer) {
        match self {
            Message::Raft(m) => {
                w.u8(1);
                encode_raft(m, w);
            }
            Message::Forward(proposals) => {
                w.u8(2).varint(proposals.len() as u64);
                proposals.iter().for_each(|p| p.encode(w));
            }
            Message::LeaseAsk { room, term, epoch, counter, applied } => {
                w.u8(3).u8(*room as u8).varint(term.0).u64(epoch.0).varint(*counter).varint(applied.0);
            }
            Message::LeaseGrant { room, term, epoch, counter, floor } => {
                w.u8(4).u8(*room as u8).varint(term.0).u64(epoch.0).varint(*counter).varint(floor.0);
            }
            Message::Applied { room, index, chain } => {
                w.u8(5).u8(*room as u8).varint(index.0).u64(*chain);
            }
            Message::Stable { room, index } => {
                w.u8(6).u8(*room as u8).varint(index.0);
            }
            Message::Join { nonce } => {
                w.u8(7).u64(*nonce);
            }
            Message::Welcome { nonce, incarnation } => {
                w.u8(8).u64(*nonce).u32(*incarnation);
            }
            Message::WhoAmI { epoch } => {
                w.u8(12).u64(epoch.0);
            }
            Message::YouAre { epoch, known } => {
                w.u8(13).u64(epoch.0);
                known.encode(w);
            }
            Message::Taken { term, epoch, proposals } => {
                w.u8(16).varint(term.0).u64(epoch.0).varint(proposals.len() as u64);
                proposals.iter().for_each(|(room, counter)| {
                    w.u8(*room as u8).varint(*counter);
                });
            }
        }
    }

    /// Reads one message. Entries and proposals are slices of `whole`, the buffer that `r` reads; they are not copied.
    pub fn decode(r: &mut Reader, whole: &Bytes) -> Result<Message, codec::Error> {
        let tag = r.u8()?;
        Ok(match tag {
            1 => Message::Raft(Box::new(decode_raft(r, whole)?)),
            2 => {
                let n = r.count("forwarded proposals")?;
                Message::Forward((0..n).map(|_| Proposal::decode(r, whole)).collect::<Result<_, _>>()?)
            }
            3 | 4 => {
                let (room, term) = (decode_room(r)?, term_or_zero(r)?);
                let (epoch, counter, index) = (BootEpoch(r.u64()?), r.varint()?, Index(r.varint()?));
                if tag == 3 {
                    Message::LeaseAsk { room, term, epoch, counter, applied: index }
                } else {
                    Message::LeaseGrant { room, term, epoch, counter, floor: index }
                }
            }
            5 => Message::Applied { room: decode_room(r)?, index: Index(r.varint()?), chain: r.u64()? },
            6 => Message::Stable { room: decode_room(r)?, index: Index(r.varint()?) },
            7 => Message::Join { nonce: r.u64()? },
            8 => Message::Welcome { nonce: r.u64()?, incarnation: r.u32()? },
            12 => Message::WhoAmI { epoch: BootEpoch(r.u64()?) },
            13 => Message::YouAre { epoch: BootEpoch(r.u64()?), known: Witnessed::decode(r)? },
            16 => {
                let (term, epoch) = (term_or_zero(r)?, BootEpoch(r.u64()?));
                let n = r.count("receipts")?;
                let name = |r: &mut Reader| Ok((decode_room(r)?, r.varint()?));
                let proposals = (0..n).map(|_| name(r)).collect::<Result<_, codec::Error>>()?;
                Message::Taken { term, epoch, proposals }
            }
            tag => return Err(codec::Error::Tag { what: "a peer's message", tag: tag.into() }),
        })
    }
}

fn owned(bytes: &[u8]) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// Flags that say which fields an encoded Raft message contains. Most messages contain only a few.
mod has {
    pub const LOG: u8 = 1;
    pub const ENTRIES: u8 = 2;
    pub const COMMIT: u8 = 4;
    pub const REJECT: u8 = 8;
    pub const CONTEXT: u8 = 16;
    pub const SNAPSHOT: u8 = 32;
    pub const REQUEST_SNAPSHOT: u8 = 64;
    pub const PRIORITY: u8 = 128;
}

fn encode_raft(m: &eraftpb::Message, w: &mut Writer) {
    let mut fields = 0;
    let mut mark = |there: bool, field: u8| {
        if there {
            fields |= field;
        }
    };
    mark(m.log_term != 0 || m.index != 0, has::LOG);
    mark(!m.entries.is_empty(), has::ENTRIES);
    mark(m.commit != 0 || m.commit_term != 0, has::COMMIT);
    mark(m.reject || m.reject_hint != 0, has::REJECT);
    mark(!m.context.is_empty(), has::CONTEXT);
    mark(m.has_snapshot(), has::SNAPSHOT);
    mark(m.request_snapshot != 0, has::REQUEST_SNAPSHOT);
    mark(m.priority != 0, has::PRIORITY);
    w.u8(m.msg_type as u8).u8(fields).u64(m.from).u64(m.to).varint(m.term);
    if fields & has::LOG != 0 {
        w.varint(m.log_term).varint(m.index);
    }
    if fields & has::ENTRIES != 0 {
        w.varint(m.entries.len() as u64);
        for e in &m.entries {
            w.u8(e.entry_type as u8).varint(e.term).varint(e.index).bytes(&e.data).bytes(&e.context);
        }
    }
    if fields & has::COMMIT != 0 {
        w.varint(m.commit).varint(m.commit_term);
    }
    if fields & has::REJECT != 0 {
        w.bool(m.reject).varint(m.reject_hint);
    }
    if fields & has::CONTEXT != 0 {
        w.bytes(&m.context);
    }
    if fields & has::SNAPSHOT != 0 {
        let meta = m.get_snapshot().get_metadata();
        w.varint(meta.index).varint(meta.term).bytes(&m.get_snapshot().data);
        for list in [meta.get_conf_state().get_voters(), meta.get_conf_state().get_learners()] {
            w.varint(list.len() as u64);
            list.iter().for_each(|id| {
                w.u64(*id);
            });
        }
    }
    if fields & has::REQUEST_SNAPSHOT != 0 {
        w.varint(m.request_snapshot);
    }
    if fields & has::PRIORITY != 0 {
        w.i64(m.priority);
    }
}

/// The kinds of Raft messages that nodes send. All others are internal to a node.
fn kind(n: u8) -> Result<eraftpb::MessageType, codec::Error> {
    use eraftpb::MessageType::*;
    [
        MsgAppend,
        MsgAppendResponse,
        MsgRequestVote,
        MsgRequestVoteResponse,
        MsgSnapshot,
        MsgHeartbeat,
        MsgHeartbeatResponse,
        MsgTimeoutNow,
        MsgReadIndex,
        MsgReadIndexResp,
        MsgRequestPreVote,
        MsgRequestPreVoteResponse,
    ]
    .into_iter()
    .find(|kind| *kind as u8 == n)
    .ok_or(codec::Error::Tag { what: "a Raft message", tag: n.into() })
}

fn decode_raft(r: &mut Reader, whole: &Bytes) -> Result<eraftpb::Message, codec::Error> {
    let mut m = eraftpb::Message::default();
    m.set_msg_type(kind(r.u8()?)?);
    let fields = r.u8()?;
    m.from = r.u64()?;
    m.to = r.u64()?;
    m.term = r.varint()?;
    if fields & has::LOG != 0 {
        m.log_term = r.varint()?;
        m.index = r.varint()?;
    }
    if fields & has::ENTRIES != 0 {
        for _ in 0..r.count("entries")? {
            let mut e = eraftpb::Entry::default();
            e.set_entry_type(match r.u8()? {
                0 => eraftpb::EntryType::EntryNormal,
                1 => eraftpb::EntryType::EntryConfChange,
                tag => return Err(codec::Error::Tag { what: "an entry", tag: tag.into() }),
            });
            e.term = r.varint()?;
            e.index = r.varint()?;
            e.data = whole.slice_ref(r.bytes()?);
            e.context = owned(r.bytes()?);
            m.entries.push(e);
        }
    }
    if fields & has::COMMIT != 0 {
        m.commit = r.varint()?;
        m.commit_term = r.varint()?;
    }
    if fields & has::REJECT != 0 {
        m.reject = r.bool()?;
        m.reject_hint = r.varint()?;
    }
    if fields & has::CONTEXT != 0 {
        m.context = owned(r.bytes()?);
    }
    if fields & has::SNAPSHOT != 0 {
        let mut snapshot = eraftpb::Snapshot::default();
        snapshot.mut_metadata().index = r.varint()?;
        snapshot.mut_metadata().term = r.varint()?;
        snapshot.data = owned(r.bytes()?);
        for learners in [false, true] {
            for _ in 0..r.count("members of a snapshot")? {
                let id = r.u64()?;
                let conf = snapshot.mut_metadata().mut_conf_state();
                if learners { conf.mut_learners().push(id) } else { conf.mut_voters().push(id) }
            }
        }
        m.set_snapshot(snapshot);
    }
    if fields & has::REQUEST_SNAPSHOT != 0 {
        m.request_snapshot = r.varint()?;
    }
    if fields & has::PRIORITY != 0 {
        m.priority = r.i64()?;
    }
    Ok(m)
}
