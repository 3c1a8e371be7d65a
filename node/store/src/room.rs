//! Connects the store to the log as a room (a replicated state). See [`plait_base::room`] for the contract.

use crate::{Store, Verdict};
use plait_base::room::{Checkpointed, Chunk, Place, Replicated};
use plait_base::{Bytes, ProposalId, Seqno, SetHash};

impl Replicated for Store {
    type Verdict = Verdict;

    fn apply(&mut self, place: Place, id: ProposalId, op: &Bytes, budget: &mut u32) -> Option<Verdict> {
        Store::apply(self, place.seqno, id, op, budget)
    }

    fn publish(&mut self) {
        Store::publish(self);
    }

    fn encode_verdict(verdict: &Verdict) -> Bytes {
        verdict.encode()
    }

    fn decode_verdict(bytes: &[u8]) -> Verdict {
        Verdict::decode(bytes).expect("a recorded verdict was encoded by us")
    }
}

impl Checkpointed for Store {
    fn chain(&self) -> u64 {
        Store::chain(self).short()
    }

    fn hash(&self) -> SetHash {
        self.state
    }

    fn head(&self) -> Bytes {
        Store::head(self)
    }

    fn export(
        &mut self,
        at: Seqno,
        since: Seqno,
        cursor: &[u8],
        bytes_max: usize,
        budget: &mut u32,
    ) -> Chunk {
        Store::export(self, at, since, cursor, bytes_max, budget)
    }

    fn exports_since(&self) -> Seqno {
        self.incremental_from()
    }

    fn forget_removed(&mut self, through: Seqno) {
        Store::forget_removed(self, through);
    }

    fn collect(&mut self, oldest: Seqno, budget: &mut u32) -> bool {
        Store::collect(self, oldest, budget)
    }
}
