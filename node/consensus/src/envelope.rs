//! Envelope: the consensus messages that one node sends to another node in one step.
//!
//! All messages of a step that use the same lane share one envelope. So a whole group of transactions needs
//! only a few network frames.

use crate::message::Message;
use crate::wal::Witnessed;
use plait_base::{Bytes, Index, MemberId, Reader, Slot, Writer, codec};

#[derive(Debug, Clone, PartialEq)]
pub struct Envelope {
    /// The member that sends the envelope; `None` for a node that has not joined yet.
    pub from: Option<MemberId>,
    /// The sender's boot epoch and its last durable log record. Both are zero until the sender takes part in the
    /// group.
    pub confirmed: Witnessed,
    /// The last committed entry on the sender's disk. The other nodes keep all later entries, because the sender
    /// may need them. While the sender receives a snapshot, this is the snapshot's entry.
    pub stored: Index,
    /// An empty list says that the sender is receiving a snapshot, or catching up after one.
    pub messages: Vec<Message>,
}

/// Maximum number of messages in one envelope. A correct node sends fewer.
const MESSAGES_MAX: u64 = 1 << 16;
/// Approximate size of an envelope without its entries, in bytes.
const OVERHEAD_BYTES: usize = 256;

impl Envelope {
    /// Approximate size of the encoded envelope, in bytes.
    pub fn size(&self) -> usize {
        OVERHEAD_BYTES + self.messages.iter().map(Message::payload_bytes).sum::<usize>()
    }

    pub fn encode(&self, w: &mut Writer) {
        w.u64(self.from.map_or(0, MemberId::raft));
        self.confirmed.encode(w);
        w.varint(self.stored.0).varint(self.messages.len() as u64);
        self.messages.iter().for_each(|message| message.encode(w));
    }

    /// Decodes an envelope from the rest of `r`. `whole` is the buffer behind `r`; entries and proposals refer to
    /// it without copying. `from` is the peer that sent the bytes. An envelope that names another sender is
    /// refused.
    pub fn decode(from: Slot, mut r: Reader, whole: &Bytes) -> Result<Envelope, codec::Error> {
        let member = match r.u64()? {
            0 => None,
            id => match MemberId::from_raft(id) {
                Some(member) if member.slot == from => Some(member),
                _ => return Err(codec::Error::Tag { what: "the sender", tag: id }),
            },
        };
        let (confirmed, stored) = (Witnessed::decode(&mut r)?, Index(r.varint()?));
        let count = r.varint()?;
        if count > MESSAGES_MAX {
            return Err(codec::Error::TooLarge {
                what: "messages in an envelope",
                got: count,
                max: MESSAGES_MAX,
            });
        }
        let messages = (0..count).map(|_| Message::decode(&mut r, whole)).collect::<Result<_, _>>()?;
        r.end()?;
        Ok(Envelope { from: member, confirmed, stored, messages })
    }
}
