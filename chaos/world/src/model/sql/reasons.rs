//! The facts of the log that can explain an error, or that forbid a node to say that an outcome is unknown.

use super::locks::LockRows;
use crate::model::{Commit, RequestId};
use plait_base::{BootEpoch, Index, ProposalId, Seqno, Slot};
use plait_replica::reference::{Reference, RoomVerdict};
use plait_store::{Error, Op, Verdict};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Reasons {
    pub locks: LockRows,
    /// The last entry, the last one that has changed a definition, and the last one with a piece of a write-set.
    pub newest: Index,
    pub defined: Index,
    pub piece: Index,
    /// The requests that the log has refused because their snapshots were below the horizon.
    pub too_old: BTreeSet<RequestId>,
    /// The entry of each operation that has succeeded.
    winners: BTreeMap<Seqno, Index>,
    /// The entry of each proposal, and its request.
    proposals: BTreeMap<ProposalId, (Index, Option<RequestId>)>,
    /// The newest process of each node in the log. The verdicts of older ones are forgotten.
    epochs: [BootEpoch; 3],
    /// For each node: an entry that its present process has certainly applied.
    pub applied: [Index; 3],
}

impl Reasons {
    pub fn follow(&mut self, commits: &[Commit], reference: &Reference) {
        let index = reference.index();
        self.newest = index;
        self.locks.follow(index, reference.store().named_locks());

        for Commit { op, request } in commits {
            let RoomVerdict::Store(verdict) = &op.verdict else { continue };
            self.proposals.insert(op.id, (index, *request));
            self.epochs[op.id.slot.at()] = op.id.epoch;

            match verdict {
                Verdict::Refused(Error::TooOld { .. }) => self.too_old.extend(*request),
                Verdict::Refused(_) => {}
                Verdict::Done { .. } => {
                    self.winners.insert(op.seqno, index);
                    match Op::decode(&op.op) {
                        Ok(Op::Piece(_)) => self.piece = index,
                        Ok(
                            Op::WriteSet(_) | Op::Add(_) | Op::Assemble(_) | Op::Purge { .. } | Op::Fence(_),
                        ) => {}
                        _ => self.defined = index,
                    }
                }
            }
        }
    }

    /// Returns whether an operation has succeeded after this entry.
    pub fn has_won(&self, winner: Seqno, after: Index) -> bool {
        self.winners.get(&winner).is_some_and(|index| *index > after)
    }

    /// Returns whether a proposal can be that of this request.
    pub fn may_be_of(&self, proposal: ProposalId, id: RequestId) -> bool {
        proposal.slot == id.slot
            && self.proposals.get(&proposal).is_none_or(|(_, request)| *request == Some(id))
    }

    /// Returns whether a node that has applied this entry must know a proposal's verdict.
    pub fn is_known(&self, proposal: ProposalId, applied: Index) -> bool {
        self.epochs[proposal.slot.at()] == proposal.epoch
            && self.proposals.get(&proposal).is_some_and(|(index, _)| *index <= applied)
    }

    pub fn has_applied(&mut self, slot: Slot, index: Index) {
        self.applied[slot.at()] = self.applied[slot.at()].max(index);
    }
}
