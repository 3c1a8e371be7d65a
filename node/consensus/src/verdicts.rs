//! The duplicate table: the verdicts of recent proposals.
//!
//! A proposal that may have been lost is sent again, so the log may contain it twice. The second copy is
//! recognised by its id, and answered with the first verdict. The table is part of the replicated state: it
//! is the same on every node at the same log position, and is included in every checkpoint and snapshot.
//! Invariant: a proposal is applied at most once. The table remembers the newest [`WINDOW`] proposals of each
//! slot. A node always has fewer proposals in flight, so nobody waits for the answer to an older copy.

use plait_base::{BootEpoch, Bytes, ProposalId, Reader, Slot, Writer, codec};
use std::collections::BTreeMap;

/// How many proposals of each slot are remembered.
pub const WINDOW: u64 = 8192;

/// The result of looking up a proposal.
#[derive(Debug, PartialEq, Eq)]
pub enum Seen {
    /// The proposal was never applied. Apply it, then call [`Verdicts::record`].
    New,
    /// The proposal was applied before, with this verdict.
    Before(Bytes),
    /// The proposal is so old that its verdict is forgotten, or it is from an earlier start of its node.
    /// Nobody waits for it.
    Stale,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Origin {
    epoch: BootEpoch,
    /// Highest proposal number whose verdict has been forgotten.
    forgotten: u64,
    recent: BTreeMap<u64, Bytes>,
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Verdicts([Origin; 3]);

impl Verdicts {
    pub fn seen(&self, id: ProposalId) -> Seen {
        let origin = &self.0[id.slot.at()];
        if id.epoch < origin.epoch {
            return Seen::Stale;
        }
        if id.epoch > origin.epoch {
            return Seen::New;
        }
        if let Some(verdict) = origin.recent.get(&id.counter) {
            return Seen::Before(verdict.clone());
        }
        if id.counter <= origin.forgotten { Seen::Stale } else { Seen::New }
    }

    pub fn record(&mut self, id: ProposalId, verdict: Bytes) {
        let origin = &mut self.0[id.slot.at()];
        assert!(id.epoch >= origin.epoch, "a proposal of an earlier start is stale and is not applied");
        if id.epoch > origin.epoch {
            *origin = Origin { epoch: id.epoch, ..Origin::default() };
        }
        let before = origin.recent.insert(id.counter, verdict);
        assert!(before.is_none(), "a proposal has one verdict");
        while origin.recent.first_key_value().is_some_and(|(first, _)| first + WINDOW <= id.counter) {
            let (first, _) = origin.recent.pop_first().expect("there is a first one");
            origin.forgotten = origin.forgotten.max(first);
        }
    }

    pub fn encode(&self, w: &mut Writer) {
        for origin in &self.0 {
            w.u64(origin.epoch.0).varint(origin.forgotten).varint(origin.recent.len() as u64);
            for (counter, verdict) in &origin.recent {
                w.varint(*counter).bytes(verdict);
            }
        }
    }

    pub fn decode(r: &mut Reader) -> Result<Verdicts, codec::Error> {
        let mut verdicts = Verdicts::default();
        for slot in Slot::ALL {
            let origin = &mut verdicts.0[slot.at()];
            origin.epoch = BootEpoch(r.u64()?);
            origin.forgotten = r.varint()?;
            for _ in 0..r.count("verdicts")? {
                let counter = r.varint()?;
                origin.recent.insert(counter, Bytes::copy_from_slice(r.bytes()?));
            }
        }
        Ok(verdicts)
    }
}
