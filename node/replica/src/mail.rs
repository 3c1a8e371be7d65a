//! Frames between nodes. A frame carries bytes from a component of one node to the same component of another.
//!
//! Consensus, snapshots, file contents, row queues and inquiries each have their own messages. A frame begins with the format and
//! the number of the component.
//! Invariant: a damaged frame is refused. Its last four bytes are the CRC-32C of all preceding bytes. (TCP's
//! own checksum has only 16 bits, and a proxy or a network card may recompute it over damaged bytes.)

use crate::event::Event;
use crate::files::contents::Message as Contents;
use crate::inquiries;
use crate::node::Replica;
use crate::row_queues::Message as RowQueues;
use crate::space::SpaceReport;
use crate::transfer::Message as Transfer;
use plait_base::{Bytes, Now, PROTOCOL, Reader, Slot, Writer, codec};
use plait_consensus::Envelope;
use plait_consensus::zoo::{self, Bug};
use plait_store::Versions;

/// The content of a frame. There is one variant for each component that sends frames.
#[derive(Debug, Clone, PartialEq)]
pub enum Frame {
    Consensus(Envelope),
    Snapshot(Transfer),
    Contents(Contents),
    RowQueues(RowQueues),
    Inquiry(plait_sql::inquiries::Message),
    /// Whether the sender's checkpoints lag. From protocol 9 on. Release 0.3.0 sends no report, and ignores its bytes.
    Lag(bool, Option<SpaceReport>),
}

const CONSENSUS: u8 = 1;
const SNAPSHOT: u8 = 2;
const CONTENTS: u8 = 3;
const ROW_QUEUES: u8 = 4;
const LAG: u8 = 5;
const INQUIRY: u8 = 6;
const SUM_BYTES: usize = 4;

impl Frame {
    pub fn encode(&self) -> Bytes {
        self.encode_in(PROTOCOL)
    }

    /// Encodes the frame in this version of the protocol.
    pub fn encode_in(&self, protocol: u16) -> Bytes {
        let size = match self {
            Frame::Consensus(envelope) => envelope.size(),
            Frame::Snapshot(message) => message.size(),
            Frame::Contents(message) => message.size(),
            Frame::RowQueues(_) | Frame::Inquiry(_) | Frame::Lag(..) => 0,
        };
        let mut w = Writer::with_capacity(size);
        w.u16(protocol);
        match self {
            Frame::Consensus(envelope) => envelope.encode(w.u8(CONSENSUS)),
            Frame::Snapshot(message) => message.encode(w.u8(SNAPSHOT)),
            Frame::Contents(message) => message.encode(w.u8(CONTENTS)),
            Frame::RowQueues(message) => message.encode(w.u8(ROW_QUEUES)),
            Frame::Inquiry(message) => inquiries::encode(message, w.u8(INQUIRY)),
            Frame::Lag(lags, report) => {
                w.u8(LAG).bool(*lags);
                if let Some(report) = report {
                    w.varint(report.capacity).bool(report.is_crowded);
                }
            }
        }
        Frame::seal(w)
    }

    /// Appends the checksum to the bytes of a frame.
    pub fn seal(mut body: Writer) -> Bytes {
        let sum = crc32c::crc32c(&body.0);
        body.u32(sum);
        body.finish()
    }

    /// Verifies the checksum, and returns the bytes before it.
    pub fn sound(bytes: &Bytes) -> Result<&[u8], codec::Error> {
        let Some((body, sum)) = bytes.split_last_chunk::<SUM_BYTES>() else {
            return Err(codec::Error::Short { need: SUM_BYTES, have: bytes.len() });
        };
        let (found, said) = (crc32c::crc32c(body), u32::from_le_bytes(*sum));
        if found != said && !zoo::on(Bug::FrameNotChecked) {
            return Err(codec::Error::Checksum { found, said });
        }
        Ok(body)
    }

    /// Decodes a frame that arrived on the connection from node `from`.
    pub fn decode(from: Slot, bytes: &Bytes) -> Result<Frame, codec::Error> {
        Frame::decode_as(Versions::BUILD, from, bytes)
    }

    pub(crate) fn decode_as(build: Versions, from: Slot, bytes: &Bytes) -> Result<Frame, codec::Error> {
        let mut r = Reader::new(Frame::sound(bytes)?);
        let protocol = r.u16()?;
        if !build.knows_protocol(protocol) {
            return Err(codec::Error::Protocol(protocol));
        }
        Ok(match r.u8()? {
            CONSENSUS => Frame::Consensus(Envelope::decode(from, r, bytes)?),
            SNAPSHOT => Frame::Snapshot(Transfer::decode(r, bytes)?),
            CONTENTS => Frame::Contents(Contents::decode(r, bytes)?),
            ROW_QUEUES => Frame::RowQueues(RowQueues::decode(r)?),
            INQUIRY => Frame::Inquiry(inquiries::decode(r)?),
            LAG => match r.bool()? {
                lags if r.left() == 0 => Frame::Lag(lags, None),
                lags => Frame::Lag(lags, Some(SpaceReport { capacity: r.varint()?, is_crowded: r.bool()? })),
            },
            part => return Err(codec::Error::Tag { what: "a part of a node", tag: part.into() }),
        })
    }

    /// The consensus messages in this frame.
    pub fn messages(&self) -> &[plait_consensus::Message] {
        match self {
            Frame::Consensus(envelope) => &envelope.messages,
            Frame::Snapshot(_)
            | Frame::Contents(_)
            | Frame::RowQueues(_)
            | Frame::Inquiry(_)
            | Frame::Lag(..) => &[],
        }
    }
}

impl Replica {
    /// Handles a frame from a peer. A frame that cannot be read is ignored and reported as an event.
    pub(crate) fn received(&mut self, now: Now, from: Slot, bytes: &Bytes) {
        self.incoming.iter_mut().for_each(|incoming| incoming.heard(now, from));
        match Frame::decode_as(self.config.versions, from, bytes) {
            Ok(Frame::Consensus(envelope)) => self.consensus.receive(now, from, envelope),
            Ok(Frame::Snapshot(message)) => self.transfer_received(now, from, message),
            Ok(Frame::Contents(message)) => self.contents_received(now, from, message),
            Ok(Frame::RowQueues(message)) => self.row_queues_received(now, from, message),
            Ok(Frame::Inquiry(message)) => self.inquiry_received(now, from, message),
            Ok(Frame::Lag(lags, report)) => self.lag_received(now, from, lags, report),
            Err(why) => self.event(Event::FrameRefused { from, why: why.to_string() }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_base::{Index, MemberId, Seqno, Wall};
    use plait_sql::inquiries::{Finding, Message, Question};
    use plait_sql::row_queues::Letter;
    use plait_store::txn::Searched;
    use plait_store::txn::locks::KeyRange;

    const N1: Slot = Slot::ALL[0];

    fn frames() -> [Frame; 9] {
        let (from, messages) =
            (Some(MemberId::first(N1)), vec![plait_consensus::Message::Join { nonce: 77 }]);
        let envelope = Envelope { from, confirmed: Default::default(), stored: Index(5), messages };
        let (cursor, chunk) = (Bytes::from_static(b"from here"), Bytes::from_static(b"rows"));
        let rows = vec![(plait_store::TableId(3), b"key".to_vec(), plait_store::LockMode::Exclusive)];
        let content = Contents::NotStored { name: plait_base::Digest([7; 32]), full: true };
        let keys = KeyRange { from: b"a".to_vec(), to: None };
        let searches = vec![Searched {
            space: (plait_store::TableId(3), Some(1)),
            mode: plait_store::LockMode::Gap,
            keys: keys.clone(),
            skips: true,
        }];
        let locked = vec![(plait_store::TableId(3), keys)];
        [
            Frame::Inquiry(Message::Question(Question {
                number: 8,
                since: Wall(-3),
                is_awaited: true,
                searches,
            })),
            Frame::Inquiry(Message::Answer { number: 8, finding: Finding::Clear(Seqno(5)), locked }),
            Frame::Consensus(envelope),
            Frame::Snapshot(Transfer::Chunk { index: Index(9), cursor, chunk }),
            Frame::Contents(content),
            Frame::Lag(true, None),
            Frame::Lag(false, Some(SpaceReport { capacity: 300 << 20, is_crowded: true })),
            Frame::RowQueues(RowQueues::ToLeader(Letter::Ask { txn: 4, number: 2, rows })),
            Frame::RowQueues(RowQueues::ToLeader(Letter::Alive { txns: vec![(4, None), (5, Some(4))] })),
        ]
    }

    #[test]
    fn a_frame_that_was_changed_on_its_way_is_refused_whichever_bit_it_was() {
        for frame in frames() {
            let whole = frame.encode();
            assert_eq!(Frame::decode(N1, &whole), Ok(frame));
            for bit in 0..whole.len() * 8 {
                let mut spoiled = whole.to_vec();
                spoiled[bit / 8] ^= 1 << (bit % 8);
                let found = Frame::decode(N1, &spoiled.into());
                assert!(matches!(found, Err(codec::Error::Checksum { .. })), "bit {bit}: {found:?}");
            }
        }
    }

    #[test]
    fn sealed_bytes_that_mean_nothing_are_refused() {
        for bytes in
            [&b""[..], b"\xff\xff", b"\x05\x00\x09", b"\x05\x00\x01garbage that goes on for a while......"]
        {
            let frame = Frame::seal(Writer(bytes.to_vec()));
            assert!(Frame::decode(N1, &frame).is_err(), "{bytes:?}");
        }
    }
}
