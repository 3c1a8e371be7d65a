//! A node does not send the same piece of a chunk again and again while its peer acknowledges nothing.
//!
//! Why it must hold: without an acknowledgement, a lost piece can't be told from one that waits on a slow link. A copy
//! then only lengthens the queue. Each write and each request may send its chunk once, and once more after an
//! acknowledgement that was under way. One more copy is allowed for a peer that is given up as silent.

use plait_base::contents::Op;
use plait_base::{Bytes, Digest, Slot};
use plait_replica::{Frame, Lane};
use std::collections::BTreeMap;

/// Frames of at most this size may be acknowledgements. Decoding all frames would make runs slower.
const ACKNOWLEDGEMENT_BYTES_MAX: usize = 20;

#[derive(Debug, Default)]
pub struct Windows {
    /// For each node and chunk: the number of reasons that the node had to send the chunk.
    reasons: BTreeMap<(Slot, Digest), u32>,
    /// For each sender and receiver: how often each piece was sent since the last acknowledgement.
    sent: BTreeMap<(Slot, Slot), BTreeMap<(Digest, u32), u32>>,
}

impl Windows {
    /// Notes an operation of a node's storage. A node stores or reads each chunk that it sends.
    pub fn handled(&mut self, slot: Slot, op: &Op) {
        let name = match op {
            Op::Keep { chunks, hurry: true, .. } => chunks[0].0,
            Op::Find { name, .. } => *name,
            _ => return,
        };
        *self.reasons.entry((slot, name)).or_default() += 1;
    }

    pub fn sent(&mut self, from: Slot, to: Slot, lane: Lane, bytes: &Bytes) -> Result<(), String> {
        if lane != Lane::Transfer && bytes.len() > ACKNOWLEDGEMENT_BYTES_MAX {
            return Ok(());
        }
        let Ok(Frame::Contents(message)) = Frame::decode(from, bytes) else { return Ok(()) };
        if message.is_acknowledgement() {
            self.sent.remove(&(to, from));
        }
        let Some((name, at)) = message.piece() else { return Ok(()) };
        let times = self.sent.entry((from, to)).or_default().entry((name, at)).or_default();
        *times += 1;
        match *times > 2 * self.reasons.get(&(from, name)).unwrap_or(&0) + 1 {
            true => Err(format!(
                "{from} has sent one piece of chunk {name} {times} times to {to}, which acknowledged nothing"
            )),
            false => Ok(()),
        }
    }
}
