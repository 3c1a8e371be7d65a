//! The members of the Raft group. The membership is replicated, and changes through log entries, one member
//! at a time.
//!
//! A node that has lost its disk rejoins as the next incarnation of its slot. The old member is removed. The
//! new member starts as a learner, and becomes a voter once it has caught up. So a node that has forgotten
//! its vote cannot vote twice.

use plait_base::{Incarnation, Index, MemberId, Reader, Slot, Writer, codec};

/// The members at one position of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Members {
    pub voters: Vec<MemberId>,
    pub learners: Vec<MemberId>,
    /// Highest incarnation that each slot ever had.
    newest: [Incarnation; 3],
    /// For each slot, the nonce of the join attempt that created its newest incarnation; 0 for the initial
    /// members.
    nonce: [u64; 3],
    /// Log index of the last membership change.
    pub at: Index,
}

impl Members {
    /// The first three members.
    pub fn genesis() -> Members {
        Members {
            voters: Slot::ALL.map(MemberId::first).to_vec(),
            learners: Vec::new(),
            newest: [Incarnation(1); 3],
            nonce: [0; 3],
            at: Index::ZERO,
        }
    }

    /// The member of a cluster that has one node.
    pub fn one() -> Members {
        Members { voters: vec![MemberId::first(Slot::ALL[0])], ..Members::genesis() }
    }

    /// The current member of the slot, voter or learner.
    pub fn in_slot(&self, slot: Slot) -> Option<MemberId> {
        self.voters.iter().chain(&self.learners).copied().find(|m| m.slot == slot)
    }

    pub fn is_voter(&self, member: MemberId) -> bool {
        self.voters.contains(&member)
    }

    pub fn contains(&self, member: MemberId) -> bool {
        self.is_voter(member) || self.learners.contains(&member)
    }

    /// The member that was added for this join attempt; `None` if the attempt was not accepted.
    pub fn given(&self, slot: Slot, nonce: u64) -> Option<MemberId> {
        let member = MemberId { slot, incarnation: self.newest[slot.at()] };
        (nonce != 0 && self.nonce[slot.at()] == nonce && self.contains(member)).then_some(member)
    }

    /// The member id for the next node that joins in this slot.
    pub fn next(&self, slot: Slot) -> MemberId {
        MemberId { slot, incarnation: Incarnation(self.newest[slot.at()].0 + 1) }
    }

    pub(crate) fn remove(&mut self, member: MemberId, at: Index) {
        self.voters.retain(|m| *m != member);
        self.learners.retain(|m| *m != member);
        self.at = at;
    }

    pub(crate) fn add_learner(&mut self, member: MemberId, nonce: u64, at: Index) {
        self.remove(member, at);
        self.learners.push(member);
        self.learners.sort();
        let newest = &mut self.newest[member.slot.at()];
        *newest = (*newest).max(member.incarnation);
        self.nonce[member.slot.at()] = nonce;
    }

    pub(crate) fn add_voter(&mut self, member: MemberId, at: Index) {
        self.remove(member, at);
        self.voters.push(member);
        self.voters.sort();
        let newest = &mut self.newest[member.slot.at()];
        *newest = (*newest).max(member.incarnation);
    }

    pub fn encode(&self, w: &mut Writer) {
        for list in [&self.voters, &self.learners] {
            w.varint(list.len() as u64);
            list.iter().for_each(|m| {
                w.u64(m.raft());
            });
        }
        self.newest.iter().for_each(|n| {
            w.u32(n.0);
        });
        self.nonce.iter().for_each(|n| {
            w.u64(*n);
        });
        w.u64(self.at.0);
    }

    pub fn decode(r: &mut Reader) -> Result<Members, codec::Error> {
        let mut lists = [Vec::new(), Vec::new()];
        for list in &mut lists {
            for _ in 0..r.count("members")? {
                let id = r.u64()?;
                list.push(MemberId::from_raft(id).ok_or(codec::Error::Tag { what: "a member", tag: id })?);
            }
        }
        let [voters, learners] = lists;
        let newest = [Incarnation(r.u32()?), Incarnation(r.u32()?), Incarnation(r.u32()?)];
        let nonce = [r.u64()?, r.u64()?, r.u64()?];
        Ok(Members { voters, learners, newest, nonce, at: Index(r.u64()?) })
    }
}
