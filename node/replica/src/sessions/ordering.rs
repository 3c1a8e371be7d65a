//! Puts the operations of SQL sessions into the log, as far as the disks have room, and brings their verdicts back.
//!
//! An operation that must wait for a checkpoint is *parked*. It is admitted only when it leaves, with all earlier ones counted.
//! Invariant: a refusal here is definite, because the operation has not been proposed.

use super::Doing;
use crate::api::{Refusal, SessionId};
use crate::node::Replica;
use crate::reference::Observation;
use plait_base::headroom::{self, DISK_FULL};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Mono, Now, ProposalId, Room, Sizing};
use plait_sql::Error;
use plait_sql::memory::FULL;
use plait_store::{Op, Verdict};
use std::collections::{BTreeMap, VecDeque};

/// A node's operations that are under way may have one such part of the disks' headroom, unless there is only one.
const UNDER_WAY_PARTS: u64 = 32;

#[derive(Default)]
pub(super) struct Ordering {
    /// The session and the size of each proposal that waits for its verdict, by the proposal's counter.
    proposed: BTreeMap<u64, (SessionId, u64)>,
    proposed_bytes: u64,
    /// Each operation with its session, and the time at which it was parked.
    parked: VecDeque<(SessionId, Bytes, Mono)>,
}

impl Ordering {
    pub fn session_of(&self, id: ProposalId) -> Option<SessionId> {
        self.proposed.get(&id.counter).map(|(session, _)| *session)
    }
}

impl Replica {
    pub(super) fn order(&mut self, now: Now, id: SessionId, op: Bytes) {
        self.sessions.clients.get_mut(&id).expect("it ran a moment ago").doing = Doing::Ordering;
        self.sessions.ordering.parked.push_back((id, op, now.mono));
        self.order_parked(now);
    }

    /// Proposes or refuses the parked operations in their order, until one has to wait.
    pub(crate) fn order_parked(&mut self, now: Now) {
        while let Some((id, op, since)) = self.sessions.ordering.parked.pop_front() {
            if !self.sessions.clients.contains_key(&id) {
                continue;
            }

            let (waited, must_wait) = (now.mono.since(since), self.must_park(now, &op));
            if must_wait && waited < self.config.limits.apply_timeout {
                return self.sessions.ordering.parked.push_front((id, op, since));
            }

            let outcome = if must_wait {
                Err(Error::TimedOut {
                    what: "a checkpoint to free disk space",
                    waited_ms: waited.as_millis() as u64,
                })
            } else {
                self.admit_to_disk(id, &op).and_then(|()| self.propose_for(now, id, op))
            };
            if let Err(error) = outcome {
                self.resume_session(id, Err(error));
            }
        }
    }

    fn must_park(&self, now: Now, op: &Bytes) -> bool {
        let under_way = self.sessions.ordering.proposed_bytes;
        let is_window_full =
            under_way > 0 && under_way + op.len() as u64 > self.disk.headroom.bytes / UNDER_WAY_PARTS;
        is_window_full || self.holds_writers(now, Room::Store) || rare::forced(Site::OperationParked)
    }

    fn admit_to_disk(&self, id: SessionId, op: &Bytes) -> Result<(), Error> {
        let (sizing, change_bytes) = self.sessions.clients[&id].session.weigh(op, &self.rooms.store.state);
        let (room, op_bytes) = (self.disk.headroom, op.len() as u64);
        let remedy = match sizing {
            Sizing::Shrinks => "Delete fewer rows at once with LIMIT, use TRUNCATE or DROP",
            Sizing::Grows | Sizing::Keeps => "Write less in one transaction",
        };

        let message = if !room.admits(sizing) {
            rare::mark(Site::DiskRefused);
            DISK_FULL.to_owned()
        } else if change_bytes > room.change_bytes_max() {
            headroom::too_large(change_bytes, room.change_bytes_max(), remedy)
        } else if op_bytes > room.operation_bytes_max() {
            headroom::too_large(op_bytes, room.operation_bytes_max(), remedy)
        } else if rare::forced(Site::OperationRefused) {
            rare::REFUSAL.to_owned()
        } else {
            return Ok(());
        };
        Err(Error::Sql { code: FULL, state: "HY000", message })
    }

    fn propose_for(&mut self, now: Now, id: SessionId, op: Bytes) -> Result<(), Error> {
        let (bytes, op) = (op.len() as u64, Op::with_rules(op, self.versions().rules));
        let proposal = self.consensus.propose(now, Room::Store, op).map_err(Refusal::from)?;

        self.counters.replicated += 1;
        self.counters.replicated_bytes += bytes;
        self.sessions.ordering.proposed.insert(proposal.counter, (id, bytes));
        self.sessions.ordering.proposed_bytes += bytes;

        let client = self.sessions.clients.get_mut(&id).expect("its operation was admitted");
        if !client.session.is_preparing() {
            client.ordered = Some(proposal);
        }
        client.last_proposal = Some((proposal, self.rooms.store.state.applied()));

        let ticket = client.ticket;
        self.observe(|| Observation::Proposed { id: proposal, ticket });
        Ok(())
    }

    /// Passes the result of one of this node's proposals to the waiting session, which then continues.
    pub(crate) fn resume(&mut self, id: ProposalId, verdict: Result<Verdict, Refusal>) {
        self.counters.unknown += u64::from(matches!(verdict, Err(Refusal::Unknown { .. })));
        let Some((session, bytes)) = self.sessions.ordering.proposed.remove(&id.counter) else { return };
        self.sessions.ordering.proposed_bytes -= bytes;
        self.resume_session(session, verdict.map_err(Error::from));
    }

    fn resume_session(&mut self, id: SessionId, verdict: Result<Verdict, Error>) {
        let Some(client) = self.sessions.clients.get_mut(&id) else { return };
        if matches!(client.doing, Doing::Ordering) {
            client.doing = Doing::Running;
            client.session.resume(verdict);
            self.sessions.run.push_back(id);
        }
    }
}
