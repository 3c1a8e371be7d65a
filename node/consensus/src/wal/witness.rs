//! Tracks the newest known record in each peer's log.
//!
//! Each message includes the number of the last record on its sender's disk, which covers any vote or
//! acknowledgement in the message. The receiver remembers the highest number. If the sender later starts with
//! a shorter log, its directory is an older copy or its log was truncated.

use plait_base::{BootEpoch, Reader, Slot, Writer, codec};
use std::fmt;

/// The newest known record of another node's log; all zero if none is known.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Witnessed {
    /// Newest boot epoch in which the other node took part in the group.
    pub epoch: BootEpoch,
    /// Sequence number of the last record that the peer confirmed. Numbers restart with each new incarnation of
    /// the peer.
    pub record: u64,
}

impl Witnessed {
    fn note(&mut self, heard: Witnessed) {
        if heard.epoch.incarnation() > self.epoch.incarnation() {
            *self = heard;
        } else if heard.epoch.incarnation() == self.epoch.incarnation() {
            self.epoch = self.epoch.max(heard.epoch);
            self.record = self.record.max(heard.record);
        }
    }

    pub fn encode(&self, w: &mut Writer) {
        w.u64(self.epoch.0).varint(self.record);
    }

    pub fn decode(r: &mut Reader) -> Result<Witnessed, codec::Error> {
        Ok(Witnessed { epoch: BootEpoch(r.u64()?), record: r.varint()? })
    }
}

/// The newest known record of each slot's log. The element for this node's own slot stays empty.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Witnesses([Witnessed; 3]);

impl Witnesses {
    pub fn of(&self, slot: Slot) -> Witnessed {
        self.0[slot.at()]
    }

    pub fn note(&mut self, slot: Slot, heard: Witnessed) {
        self.0[slot.at()].note(heard);
    }

    pub fn encode(&self, w: &mut Writer) {
        self.0.iter().for_each(|one| one.encode(w));
    }

    pub fn decode(r: &mut Reader) -> Result<Witnesses, codec::Error> {
        Ok(Witnesses([Witnessed::decode(r)?, Witnessed::decode(r)?, Witnessed::decode(r)?]))
    }
}

impl fmt::Display for Witnesses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = Slot::ALL.into_iter().filter(|slot| self.of(*slot) != Witnessed::default());
        let mut between = "";
        for slot in known {
            let Witnessed { epoch, record } = self.of(slot);
            write!(f, "{between}{slot}.{} start {} record {record}", epoch.incarnation().0, epoch.starts())?;
            between = ", ";
        }
        if between.is_empty() { f.write_str("nothing") } else { Ok(()) }
    }
}
