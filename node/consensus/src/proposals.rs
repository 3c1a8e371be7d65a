//! Proposals: how an operation gets into the log, and how its proposer learns the outcome.
//!
//! The node that proposes an operation is its *origin*. The origin assigns an id, and keeps the proposal
//! until the log delivers the verdict. A proposal goes through four stages:
//! - *new*: not sent yet.
//! - *sent* to a leader. It may be lost, so it is sent again after a while.
//! - *taken*: the leader has confirmed receipt. It is sent again only if the leader changes.
//! - *ordered*: its entry is committed and only has to be applied. It is never sent again.
//!
//! A duplicate does no harm, because it is recognised by its id ([`Verdicts`](crate::Verdicts)), but it costs
//! log space and network time.
//! When the deadline passes, the outcome is a definite *no* if the proposal was never sent, and *unknown*
//! otherwise. An ordered proposal has a much later deadline, because it can no longer be lost.

use crate::zoo::{self, Bug};
use plait_base::rare::{self, Site};
use plait_base::{BootEpoch, Bytes, Mono, ProposalId, Reader, Room, Slot, Term, Writer, codec};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Lowest expected bandwidth to a leader, in bytes per second: 8 MiB/s. A proposal counts as lost only when
/// all data in flight could have arrived at this speed.
const SLOWEST_BYTES_PER_S: u64 = 8 << 20;

/// Highest proposal number. No node reaches it between two restarts.
const COUNTER_MAX: u64 = 1 << 62;

/// Maximum number of later proposals to the same room that may overtake a proposal. This is half the size of
/// the duplicate table's window.
const OVERTAKEN_MAX: u64 = crate::verdicts::WINDOW / 2;

/// An operation that is to be ordered by the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    pub id: ProposalId,
    pub op: Bytes,
}

/// Why a proposal was refused at once.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("{waiting} proposals wait for their verdict, and at most {max} may")]
    TooMany { waiting: usize, max: usize },
    #[error("the start of this node is not recorded on its disk yet")]
    NotStarted,
}

pub(crate) fn decode_room(r: &mut Reader) -> Result<Room, codec::Error> {
    let n = r.u8()?;
    Room::from_u8(n).ok_or(codec::Error::Tag { what: "a room", tag: n.into() })
}

pub(crate) fn encode_id(id: &ProposalId, w: &mut Writer) {
    w.u8(id.slot.get()).u64(id.epoch.0).u8(id.room as u8).varint(id.counter);
}

pub(crate) fn decode_id(r: &mut Reader) -> Result<ProposalId, codec::Error> {
    let n = r.u8()?;
    let slot = Slot::new(n).ok_or(codec::Error::Tag { what: "a slot", tag: n.into() })?;
    let (epoch, room, counter) = (BootEpoch(r.u64()?), decode_room(r)?, r.varint()?);
    if counter > COUNTER_MAX {
        return Err(codec::Error::TooLarge { what: "a proposal's number", got: counter, max: COUNTER_MAX });
    }
    Ok(ProposalId { slot, epoch, room, counter })
}

impl Proposal {
    pub(crate) fn encode(&self, w: &mut Writer) {
        encode_id(&self.id, w);
        w.bytes(&self.op);
    }

    /// Decodes a proposal. Its operation is a slice of `whole`, the buffer that `r` reads; it is not copied.
    pub(crate) fn decode(r: &mut Reader, whole: &Bytes) -> Result<Proposal, codec::Error> {
        let (id, op) = Proposal::read(r)?;
        Ok(Proposal { id, op: whole.slice_ref(op) })
    }

    fn read<'a>(r: &mut Reader<'a>) -> Result<(ProposalId, &'a [u8]), codec::Error> {
        Ok((decode_id(r)?, r.bytes()?))
    }

    /// Approximate size of the proposal in a log entry, in bytes.
    pub(crate) fn size(&self) -> usize {
        self.op.len() + 24
    }
}

/// Encodes a group of proposals as one log entry.
pub(crate) fn pack(group: &[Proposal]) -> Vec<u8> {
    let mut w = Writer::with_capacity(16 + group.iter().map(Proposal::size).sum::<usize>());
    w.u8(1).varint(group.len() as u64);
    group.iter().for_each(|p| p.encode(&mut w));
    w.0
}

/// Decodes the proposals of a log entry without copying their bytes. The empty entry at the start of a
/// leader's term has no proposals.
pub(crate) fn unpack(entry: &Bytes) -> Result<Vec<Proposal>, codec::Error> {
    let mut group = Vec::new();
    each(entry, |id, op| group.push(Proposal { id, op: entry.slice_ref(op) }))?;
    Ok(group)
}

/// Checks that an entry can be unpacked.
pub(crate) fn check(entry: &[u8]) -> Result<(), codec::Error> {
    each(entry, |_, _| {})
}

fn each(entry: &[u8], mut take: impl FnMut(ProposalId, &[u8])) -> Result<(), codec::Error> {
    if entry.is_empty() {
        return Ok(());
    }
    let mut r = Reader::new(entry);
    let version = r.u8()?;
    if version != 1 {
        return Err(codec::Error::Format(version.into()));
    }
    for _ in 0..r.count("proposals")? {
        let (id, op) = Proposal::read(&mut r)?;
        take(id, op);
    }
    r.end()
}

#[derive(Debug)]
struct Waiting {
    proposal: Proposal,
    deadline: Mono,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The proposal was not sent yet.
    New,
    /// The proposal was sent. The fields are the receiving leader, its term, and the time of sending.
    Sent(Slot, Term, Mono),
    /// The proposal was sent, and then the connection broke. It may have arrived.
    Lost,
    /// The leader of this term has the proposal, and puts it into the log unless it loses the leadership.
    Taken(Slot, Term),
    /// The proposal's entry is committed and will be applied here.
    Ordered,
}

/// The proposals of this node whose verdict is not known yet.
#[derive(Debug)]
pub(crate) struct Origin {
    slot: Slot,
    epoch: BootEpoch,
    /// Number of the last proposal to each room.
    counters: [u64; Room::ALL.len()],
    waiting: BTreeMap<(Room, u64), Waiting>,
    bytes: usize,
    pub(crate) max: usize,
}

impl Origin {
    pub fn new(slot: Slot, epoch: BootEpoch, max: usize) -> Origin {
        assert!((max as u64) < crate::verdicts::WINDOW, "the duplicate table must outlast whoever waits");
        Origin { slot, epoch, counters: [0; Room::ALL.len()], waiting: BTreeMap::new(), bytes: 0, max }
    }

    pub fn propose(&mut self, room: Room, op: Bytes, deadline: Mono) -> Result<ProposalId, Refusal> {
        if self.waiting.len() >= self.max {
            return Err(Refusal::TooMany { waiting: self.waiting.len(), max: self.max });
        }
        if rare::forced(Site::ProposalRefused) {
            return Err(Refusal::TooMany { waiting: self.waiting.len(), max: 0 });
        }
        let counter = self.counters[room.at()] + 1;
        // Later proposals may overtake a large one. When the large proposal is applied, it must still be within the
        // window of the duplicate table.
        let oldest =
            self.waiting.range((room, 0)..=(room, u64::MAX)).next().map_or(counter, |((_, n), _)| *n);
        if counter - oldest >= OVERTAKEN_MAX {
            return Err(Refusal::TooMany { waiting: self.waiting.len(), max: OVERTAKEN_MAX as usize });
        }
        self.counters[room.at()] = counter;
        let id = ProposalId { slot: self.slot, epoch: self.epoch, room, counter };
        let proposal = Proposal { id, op };
        self.bytes += proposal.size();
        self.waiting.insert((room, counter), Waiting { proposal, deadline, stage: Stage::New });
        Ok(id)
    }

    /// Number of all proposals that this process has made.
    pub fn proposed(&self) -> u64 {
        self.counters.iter().sum()
    }

    /// Removes a proposal whose verdict is known. Returns whether this node still waited for it.
    pub fn settle(&mut self, id: ProposalId) -> bool {
        id.slot == self.slot && id.epoch == self.epoch && self.take((id.room, id.counter)).is_some()
    }

    fn take(&mut self, name: (Room, u64)) -> Option<Waiting> {
        let waiting = self.waiting.remove(&name)?;
        self.bytes -= waiting.proposal.size();
        Some(waiting)
    }

    /// Returns the proposals to send to `leader` now. A proposal is sent if it is new, was last sent to another
    /// leader or in another term, or is lost. It counts as lost if no receipt arrived within `patience` plus the
    /// allowed transfer time.
    pub fn hand_over(&mut self, leader: Slot, term: Term, now: Mono, patience: Duration) -> Vec<Proposal> {
        let patience = patience + self.longest_way(now, patience);
        let mut list = Vec::new();
        for waiting in self.waiting.values_mut() {
            let due = match waiting.stage {
                Stage::New | Stage::Lost => true,
                Stage::Sent(slot, in_term, at) => {
                    slot != leader
                        || in_term != term
                        || now.since(at) > patience
                        || rare::forced(Site::ProposalResent)
                }
                Stage::Taken(slot, in_term) => {
                    slot != leader || in_term != term && !zoo::on(Bug::TakenOutlastsTerm)
                }
                Stage::Ordered => false,
            };
            if due {
                waiting.stage = match leader == self.slot {
                    true => Stage::Taken(leader, term),
                    false => Stage::Sent(leader, term, now),
                };
                list.push(waiting.proposal.clone());
            }
        }
        list
    }

    /// Returns the transfer time to allow for all sent but unconfirmed proposals. Returns zero if no proposal has
    /// waited longer than `patience`.
    fn longest_way(&self, now: Mono, patience: Duration) -> Duration {
        let sent = || self.waiting.values().filter(|w| matches!(w.stage, Stage::Sent(..)));
        let late = |w: &Waiting| matches!(w.stage, Stage::Sent(_, _, at) if now.since(at) > patience);
        if !sent().any(late) {
            return Duration::ZERO;
        }
        let bytes: usize = sent().map(|waiting| waiting.proposal.size()).sum();
        Duration::from_micros(bytes as u64 * 1_000_000 / SLOWEST_BYTES_PER_S)
    }

    /// Records that `leader` confirmed receipt of these proposals in `term`.
    pub fn taken(&mut self, leader: Slot, term: Term, epoch: BootEpoch, names: &[(Room, u64)]) {
        for name in names.iter().filter(|_| epoch == self.epoch) {
            if let Some(waiting) = self.waiting.get_mut(name)
                && matches!(waiting.stage, Stage::Sent(to, in_term, _) if to == leader && in_term == term)
            {
                waiting.stage = Stage::Taken(leader, term);
            }
        }
    }

    /// Records that the connection to `peer` broke, so proposals in flight may be lost.
    pub fn lost(&mut self, peer: Slot) {
        for waiting in self.waiting.values_mut() {
            if matches!(waiting.stage, Stage::Sent(to, ..) if to == peer) {
                waiting.stage = Stage::Lost;
            }
        }
    }

    /// Notes that an entry with these proposals is committed. This node's own proposals may now wait until
    /// `deadline` to be applied.
    pub fn ordered(&mut self, group: &[Proposal], deadline: Mono) {
        for id in group.iter().map(|proposal| proposal.id) {
            if id.slot == self.slot
                && id.epoch == self.epoch
                && let Some(waiting) = self.waiting.get_mut(&(id.room, id.counter))
                && waiting.stage != Stage::Ordered
            {
                waiting.stage = Stage::Ordered;
                waiting.deadline = waiting.deadline.max(deadline);
            }
        }
    }

    /// Removes and returns the expired proposals, each with a flag that is true if it was ever sent. If the node
    /// is `cut_off`, all proposals that are not ordered yet expire at once.
    pub fn expire(&mut self, now: Mono, cut_off: bool) -> Vec<(ProposalId, bool)> {
        let over = |w: &Waiting| w.deadline <= now || cut_off && w.stage != Stage::Ordered;
        let late: Vec<_> = self.waiting.iter().filter(|(_, w)| over(w)).map(|(name, _)| *name).collect();
        late.into_iter()
            .map(|name| {
                let waiting = self.take(name).expect("it was found a moment ago");
                (waiting.proposal.id, waiting.stage != Stage::New)
            })
            .collect()
    }

    pub fn len(&self) -> usize {
        self.waiting.len()
    }
}

/// The proposals that a leader has received, each as a room and a number. The key is the proposing node's
/// slot and boot epoch.
pub(crate) type Receipts = BTreeMap<(Slot, BootEpoch), Vec<(Room, u64)>>;

/// Maximum bytes per log entry, shared by all rooms other than the SQL store. This keeps heavy load in those
/// rooms from delaying SQL.
const OTHERS_BYTES_MAX: usize = 64 << 10;
/// While this number of the cache's batches wait, an entry takes up to `BACKLOG_BYTES_MAX` of them. Such a backlog comes
/// from one very large write, and all clients of the cache wait for its commit.
const BACKLOG_BATCHES: usize = 64;
const BACKLOG_BYTES_MAX: usize = 256 << 10;
/// After so many entries in a row with only the cache in them, it delays nobody, and an entry takes `ALONE_BYTES_MAX`.
const ALONE_GROUPS: usize = 32;
const ALONE_BYTES_MAX: usize = 768 << 10;

/// The proposals that a leader has received but not yet appended to the log. Order is preserved per room.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    rooms: [VecDeque<Proposal>; Room::ALL.len()],
    bytes: usize,
    /// For each node, the proposal numbers that its next receipt will confirm.
    taken: Receipts,
    /// Number of groups since the last one with another room than the cache.
    alone: usize,
}

impl Queue {
    /// Adds proposals that another node sent.
    pub fn take(&mut self, proposals: Vec<Proposal>) {
        for proposal in proposals {
            let ProposalId { slot, epoch, room, counter } = proposal.id;
            self.taken.entry((slot, epoch)).or_default().push((room, counter));
            self.push(proposal);
        }
    }

    /// Returns the receipts to send to each node.
    pub fn receipts(&mut self) -> Receipts {
        std::mem::take(&mut self.taken)
    }

    pub fn push(&mut self, proposal: Proposal) {
        self.bytes += proposal.size();
        self.rooms[proposal.id.room.at()].push_back(proposal);
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn is_empty(&self) -> bool {
        self.rooms.iter().all(VecDeque::is_empty)
    }

    /// Removes and returns the next group. Each room gets its share of the bytes, and at least one proposal, even
    /// if that proposal exceeds the share.
    pub fn group(&mut self, bytes_max: usize) -> Vec<Proposal> {
        let mut group = Vec::new();
        let is_backlog = self.rooms[Room::Cache.at()].len() >= BACKLOG_BATCHES;
        let is_alone = Room::ALL.iter().all(|room| *room == Room::Cache || self.rooms[room.at()].is_empty());
        self.alone = if is_alone { self.alone + 1 } else { 0 };
        let mut others = bytes_max.min(if self.alone > ALONE_GROUPS {
            ALONE_BYTES_MAX
        } else if is_backlog {
            BACKLOG_BYTES_MAX
        } else {
            OTHERS_BYTES_MAX
        });
        for room in Room::ALL {
            let mut left = if room == Room::Store { bytes_max } else { others };
            let queue = &mut self.rooms[room.at()];
            let mut first = true;
            while let Some(next) =
                queue.pop_front_if(|next| std::mem::take(&mut first) || next.size() <= left)
            {
                left = left.saturating_sub(next.size());
                self.bytes -= next.size();
                group.push(next);
            }
            if room != Room::Store {
                others = left;
            }
        }
        group
    }

    /// Returns a group to the front of the queue after Raft has refused it.
    pub fn put_back(&mut self, group: Vec<Proposal>) {
        for proposal in group.into_iter().rev() {
            self.bytes += proposal.size();
            self.rooms[proposal.id.room.at()].push_front(proposal);
        }
    }

    /// Drops all proposals, because this node is no longer the leader. The proposing nodes will resend them to
    /// the next leader.
    pub fn clear(&mut self) {
        *self = Queue::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_gets_large_entries_only_while_it_is_alone() {
        let mut queue = Queue::default();
        let mut taken = |rooms: &[Room]| {
            for room in rooms {
                let id = ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: *room, counter: 1 };
                queue.push(Proposal { id, op: vec![0; 60 << 10].into() });
            }
            queue.group(1 << 20).iter().filter(|it| it.id.room == Room::Cache).count()
        };
        (0..ALONE_GROUPS).for_each(|_| assert_eq!(taken(&[Room::Cache; 2]), 1));
        assert_eq!([taken(&[]), taken(&[Room::Store]), taken(&[])], [12, 1, 1]);
    }
}
