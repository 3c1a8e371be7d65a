//! The path of proposals: from the proposing node (their origin) to the leader, and then into log entries.

use super::Member;
use crate::message::Message;
use crate::proposals::{Proposal, Refusal};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Lane, MemberId, Now, ProposalId, Room, Term};
use raft::StateRole;

/// Maximum number of proposal groups that the leader writes at once. Further proposals queue for the next
/// group.
pub(super) const GROUPS_IN_FLIGHT_MAX: usize = 2;
/// Ticks to wait for a receipt before a proposal is resent. The wait is longer if a lot of data is in flight.
const PATIENCE_TICKS: u32 = 20;

impl Member {
    pub fn proposed(&self) -> u64 {
        self.group.origin.proposed()
    }

    pub fn propose(&mut self, now: Now, room: Room, op: Bytes) -> Result<ProposalId, Refusal> {
        if !self.started() {
            return Err(Refusal::NotStarted);
        }
        let deadline = now.mono + self.config.commit_timeout;
        self.group.origin.propose(room, op, deadline)
    }

    pub fn settle(&mut self, id: ProposalId) -> bool {
        self.group.origin.settle(id)
    }

    pub fn append(&mut self, room: Room, op: Bytes) -> bool {
        let id = ProposalId {
            slot: self.config.slot,
            epoch: self.group.epoch,
            room,
            counter: ProposalId::UNNAMED,
        };
        let leads = self.leads();
        if leads {
            self.group.queue.push(Proposal { id, op });
        }
        leads
    }

    pub fn ask_for_entry(&mut self) {
        match self.leader() {
            Some(leader) if leader == self.config.slot => self.append_empty(),
            Some(leader) => self.enqueue(leader, Lane::Bulk, Message::Forward(Vec::new())),
            None => {}
        }
    }

    /// Leader: appends an entry without operations, unless another entry is on its way.
    pub(super) fn append_empty(&mut self) {
        let is_idle = self.commit() == self.last_index() && self.group.queue.is_empty();
        if self.leads() && is_idle {
            // Raft refuses it during a leadership transfer. The asking node then asks again.
            let _ = self.group.raw.propose(Vec::new(), crate::proposals::pack(&[]));
        }
    }

    /// Sends new proposals to the leader, or queues them here if this node leads.
    pub(super) fn hand_proposals(&mut self, now: Now) {
        let patience = self.config.tick * PATIENCE_TICKS;
        let group = &mut self.group;
        let term = Term(group.raw.raft.term);
        let leading = group.raw.raft.state == StateRole::Leader;
        if let Some(leader) = MemberId::from_raft(group.raw.raft.leader_id) {
            let list = group.origin.hand_over(leader.slot, term, now.mono, patience);
            if leading {
                list.into_iter().for_each(|p| group.queue.push(p));
            } else if !list.is_empty() {
                self.enqueue(leader.slot, Lane::Bulk, Message::Forward(list));
            }
        }
    }

    /// Leader, at a tick: sends receipts for accepted proposals, so that the proposing nodes do not resend them.
    pub(super) fn send_receipts(&mut self) {
        let me = self.config.slot;
        let group = &mut self.group;
        let term = Term(group.raw.raft.term);
        for ((slot, epoch), proposals) in group.queue.receipts() {
            if slot != me {
                self.enqueue(slot, Lane::Fast, Message::Taken { term, epoch, proposals });
            }
        }
    }

    /// Leader: packs queued proposals into entries, until `in_flight_max` groups of proposals are being written
    /// to disk.
    pub(super) fn form_groups(&mut self, in_flight_max: usize) {
        if !self.leads() {
            return;
        }
        let group = &mut self.group;
        if group.raw.raft.lead_transferee.is_some() {
            // Raft refuses proposals during a leadership transfer. The proposing nodes resend them to the next leader.
            return;
        }
        let mut in_flight = group.in_flight.iter().filter(|w| w.last.is_some()).count();
        while in_flight < in_flight_max && !group.queue.is_empty() {
            let list = group.queue.group(self.config.entry_bytes_max);
            let packed = crate::proposals::pack(&list);
            if rare::forced(Site::GroupPutBack) || group.raw.propose(Vec::new(), packed).is_err() {
                // Too many bytes are uncommitted. Put the proposals back at the front of the queue until there is space
                // again.
                group.queue.put_back(list);
                break;
            }
            if list.iter().all(|proposal| proposal.id.room.has_primary()) {
                group.quiet.add(group.raw.raft.raft_log.last_index());
            }
            in_flight += 1;
        }
    }
}
