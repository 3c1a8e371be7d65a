//! Apply queue: the committed log entries that one room has not applied yet.
//!
//! Each room has its own queue, duplicate table and hash chain, so a long operation in one room does not
//! delay other rooms. An entry becomes visible in a room only after all its operations for that room are
//! applied.
//! Invariant: the log alone determines which operations are applied, their order and their verdicts. Nothing
//! here depends on a clock, the proposer or a local limit.

use plait_base::rare::{self, Site};
use plait_base::room::{Checkpointed, Place, Replicated};
use plait_base::{Bytes, Index, ProposalId, Room, Seqno, Slot, Term};
use plait_consensus::zoo::{self, Bug};
use plait_consensus::{Proposal, Seen, Verdicts};
use std::collections::VecDeque;

/// One room's view of a committed log entry.
pub(crate) struct Entry {
    pub index: Index,
    pub term: Term,
    /// Highest seqno in the log up to and including this entry, across all rooms.
    pub through: Seqno,
    /// The operations of the entry that are for this room, with their numbers.
    pub ops: Vec<(Seqno, Proposal)>,
    /// True if the entry has an operation for this room, or no operations at all.
    pub concerned: bool,
}

/// The result of applying one operation.
pub(crate) struct Outcome<'a, V> {
    pub place: Place,
    pub proposal: &'a Proposal,
    pub verdict: &'a V,
    /// True for a second copy of a proposal: it changed nothing and was answered with the first verdict.
    pub duplicate: bool,
}

/// The verdicts of this node's own proposals in one entry. A verdict is `None` if it is no longer in the
/// duplicate table.
type Own<V> = Vec<(ProposalId, Option<V>)>;

/// A log entry that a room has applied, and the room's hash chain after that entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Done {
    pub index: Index,
    pub chain: u64,
    pub concerned: bool,
}

/// The state of a room at the end of an entry, except for its rows.
#[derive(Debug, Clone)]
pub(crate) struct Pin {
    pub index: Index,
    pub verdicts: Verdicts,
    pub head: Bytes,
    pub hash: plait_base::SetHash,
}

struct UnderWay<V> {
    entry: Entry,
    /// Position in `entry.ops` of the next operation.
    at: usize,
    own: Own<V>,
}

pub(crate) struct ApplyQueue<S: Replicated> {
    room: Room,
    pub state: S,
    pub verdicts: Verdicts,
    pub history: History,
    waiting: VecDeque<Entry>,
    under_way: Option<UnderWay<S::Verdict>>,
    applied: Index,
    /// Highest seqno in the log up to and including entry `applied`, across all rooms.
    through: Seqno,
    /// Applied entries that were not reported to consensus yet.
    done: VecDeque<Done>,
    /// `wanted` lists the entries after which the state must be pinned. `pins` holds the pins already taken.
    wanted: Vec<Index>,
    pins: Vec<Pin>,
}

impl<S: Replicated> ApplyQueue<S> {
    pub fn new(room: Room, state: S, verdicts: Verdicts, applied: Index, through: Seqno) -> ApplyQueue<S> {
        let history = History::starting_at(applied, through, state.chain());
        ApplyQueue {
            room,
            state,
            verdicts,
            history,
            waiting: VecDeque::new(),
            under_way: None,
            applied,
            through,
            done: VecDeque::new(),
            wanted: Vec::new(),
            pins: Vec::new(),
        }
    }

    /// Applies operations until one entry is complete, and returns the verdicts of this node's own proposals in it.
    /// Returns `None` if the queue is empty or the budget is used up. `each` is called after each operation.
    pub fn advance(
        &mut self,
        me: Slot,
        budget: &mut u32,
        mut each: impl FnMut(&S, Outcome<'_, S::Verdict>),
    ) -> Option<Own<S::Verdict>> {
        if self.under_way.is_none() {
            let entry = self.waiting.pop_front()?;
            self.state.enter(entry.term);
            self.under_way = Some(UnderWay { entry, at: 0, own: Vec::new() });
        }
        let UnderWay { entry, at, own } = self.under_way.as_mut().expect("it was made above");
        while let Some((seqno, proposal)) = entry.ops.get(*at) {
            let id = proposal.id;
            let place = Place { index: entry.index, term: entry.term, seqno: *seqno };
            let unnamed = id.counter == ProposalId::UNNAMED;
            let seen = if unnamed { Seen::New } else { self.verdicts.seen(id) };
            let verdict = match &seen {
                Seen::Stale => None,
                Seen::Before(bytes) if !zoo::on(Bug::DuplicateApplied) => Some(S::decode_verdict(bytes)),
                _ => {
                    if zoo::on(Bug::ApplyPanics) && entry.index.0.is_multiple_of(16)
                        || zoo::on(Bug::LargeOperationPanics) && proposal.op.len() > 6000
                    {
                        panic!("a planted bug: {} can't be applied", entry.index);
                    }
                    *budget = rare::cut(Site::ApplyCut, *budget);
                    let verdict = self.state.apply(place, id, &proposal.op, budget)?;
                    if seen == Seen::New && !unnamed {
                        self.verdicts.record(id, S::encode_verdict(&verdict));
                    }
                    Some(verdict)
                }
            };
            if let Some(verdict) = &verdict {
                let duplicate = matches!(seen, Seen::Before(_)) && !zoo::on(Bug::DuplicateApplied);
                each(&self.state, Outcome { place, proposal, verdict, duplicate });
            }
            if id.slot == me && !unnamed {
                own.push((id, verdict));
            }
            *at += 1;
        }
        let UnderWay { entry, own, .. } = self.under_way.take().expect("it was there a moment ago");
        self.publish(&entry);
        *budget = budget.saturating_sub(1);
        Some(own)
    }

    fn publish(&mut self, entry: &Entry) {
        self.state.publish();
        (self.applied, self.through) = (entry.index, entry.through);
        if entry.concerned {
            self.history.push(entry.index, entry.through, self.state.chain());
        }
        let chain = self.history.chain();
        self.done.push_back(Done { index: entry.index, chain, concerned: entry.concerned });
        // A checkpoint and a snapshot may both need the state after this entry. Each gets its own pin.
        for _ in self.wanted.extract_if(.., |at| *at == entry.index).collect::<Vec<_>>() {
            let pin = self.pin_now();
            self.pins.push(pin);
        }
    }

    fn pin_now(&mut self) -> Pin {
        self.state.pin(self.through);
        Pin {
            index: self.applied,
            verdicts: self.verdicts.clone(),
            head: self.state.head(),
            hash: self.state.hash(),
        }
    }
}

/// The part of a queue that does not depend on the type of its state.
pub(crate) trait Queue {
    fn room(&self) -> Room;
    fn push(&mut self, entry: Entry);
    /// The entry that is being applied; `None` if there is none.
    fn under_way(&self) -> Option<Index>;
    /// The entry that is being applied, or else the next one in the queue; `None` if the queue is empty.
    fn next(&self) -> Option<Index>;
    /// Returns the next applied entry whose work is finished. Each entry is returned once.
    fn finished(&mut self) -> Option<Done>;
    /// Continues the background work of applied entries. Returns true if more work is ready to run.
    fn work(&mut self, budget: &mut u32) -> bool;
    /// See [`Replicated::leads`].
    fn leads(&mut self, term: Option<Term>);
    /// See [`Replicated::propose`].
    fn propose(&mut self) -> Option<Bytes>;
    /// True if an entry can be applied now.
    fn has_work(&self) -> bool;
    /// Drops all queued entries. Called when a snapshot has replaced the log, or when this node stops applying.
    fn clear(&mut self);
    /// Pins the room's state as soon as entry `at` has been applied. The room must not already be past that
    /// entry.
    fn pin(&mut self, at: Index);
    /// Removes and returns a pin of entry `at`. If the room has not reached the entry yet, cancels the request to
    /// pin it and returns `None`.
    fn unpin(&mut self, at: Index) -> Option<Pin>;
    fn is_pinned(&self, at: Index) -> bool;
    fn state(&self) -> &dyn Checkpointed;
    fn state_mut(&mut self) -> &mut dyn Checkpointed;
    fn needs_log_from(&self) -> Option<Index>;
    fn history(&mut self) -> &mut History;
}

impl<S: Replicated> Queue for ApplyQueue<S> {
    fn room(&self) -> Room {
        self.room
    }

    fn push(&mut self, entry: Entry) {
        self.waiting.push_back(entry);
    }

    fn under_way(&self) -> Option<Index> {
        self.under_way.as_ref().map(|under_way| under_way.entry.index)
    }

    fn next(&self) -> Option<Index> {
        self.under_way().or_else(|| self.waiting.front().map(|entry| entry.index))
    }

    fn finished(&mut self) -> Option<Done> {
        let unfinished = self.state.unfinished();
        self.done.pop_front_if(|done| unfinished.is_none_or(|first| done.index < first))
    }

    fn work(&mut self, budget: &mut u32) -> bool {
        self.state.work(budget)
    }

    fn leads(&mut self, term: Option<Term>) {
        self.state.leads(term);
    }

    fn propose(&mut self) -> Option<Bytes> {
        self.state.propose()
    }

    fn has_work(&self) -> bool {
        self.under_way.is_some() || !self.waiting.is_empty()
    }

    fn clear(&mut self) {
        self.waiting.clear();
    }

    fn pin(&mut self, at: Index) {
        let here = self.applied == at && self.under_way.is_none();
        if here || zoo::on(Bug::PinnedApart) {
            let pin = Pin { index: at, ..self.pin_now() };
            self.pins.push(pin);
        } else {
            assert!(self.applied < at, "a state is pinned where it is or will be");
            self.wanted.push(at);
        }
    }

    fn unpin(&mut self, at: Index) -> Option<Pin> {
        if let Some(ready) = self.pins.iter().position(|pin| pin.index == at) {
            return Some(self.pins.swap_remove(ready));
        }
        let wanted = self.wanted.iter().position(|wanted| *wanted == at)?;
        self.wanted.swap_remove(wanted);
        None
    }

    fn is_pinned(&self, at: Index) -> bool {
        self.pins.iter().any(|pin| pin.index == at)
    }

    fn state(&self) -> &dyn Checkpointed {
        &self.state
    }

    fn state_mut(&mut self) -> &mut dyn Checkpointed {
        &mut self.state
    }

    fn needs_log_from(&self) -> Option<Index> {
        self.state.needs_log_from()
    }

    fn history(&mut self) -> &mut History {
        &mut self.history
    }
}

/// Recent log entries of one room. Records the last seqno of each entry, and the hash chain after the entry.
pub(crate) struct History {
    /// Index and last seqno of each entry, starting with the newest stable entry.
    ends: VecDeque<(Index, Seqno)>,
    chains: VecDeque<(Index, u64)>,
    /// Hash chains that other nodes have reported.
    peers: VecDeque<(Slot, Index, u64)>,
}

const CHAINS_MAX: usize = 4096;
const PEER_CHAINS_MAX: usize = 256;

/// Result of comparing this node's hash chain with another node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Chains {
    Agree,
    Differ,
    /// Both other nodes have the same chain, and this node has a different one.
    OddOneOut {
        mine: u64,
    },
}

impl History {
    pub fn starting_at(index: Index, seqno: Seqno, chain: u64) -> History {
        History {
            ends: VecDeque::from([(index, seqno)]),
            chains: VecDeque::from([(index, chain)]),
            peers: VecDeque::new(),
        }
    }

    fn push(&mut self, index: Index, seqno: Seqno, chain: u64) {
        self.ends.push_back((index, seqno));
        self.chains.push_back((index, chain));
        if self.chains.len() > CHAINS_MAX {
            self.chains.pop_front();
        }
    }

    /// Returns the last stable seqno, given that all entries up to `stable` are stable. Returns 0 if the history
    /// no longer has that seqno.
    pub fn stable_seqno(&mut self, stable: Index) -> Seqno {
        while self.ends.get(1).is_some_and(|(index, _)| *index <= stable) {
            self.ends.pop_front();
        }
        match self.ends.front() {
            Some((index, seqno)) if *index <= stable => *seqno,
            _ => Seqno::ZERO,
        }
    }

    /// Returns the index of the entry that contains an operation. The operation must be applied, and must not
    /// have been stable when `stable_seqno` was last called.
    pub fn index_of(&self, seqno: Seqno) -> Option<Index> {
        let at = self.ends.partition_point(|(_, end)| *end < seqno);
        self.ends.get(at).map(|(index, _)| *index)
    }

    /// The value of the hash chain after the last entry that affected this room.
    pub fn chain(&self) -> u64 {
        self.chains.back().expect("there is always a last one").1
    }

    /// Compares the chain that another node reports with this node's. A position that this node has not reached, or no
    /// longer remembers, counts as equal.
    pub fn compare(&mut self, slot: Slot, index: Index, chain: u64) -> Chains {
        if self.peers.len() >= PEER_CHAINS_MAX {
            self.peers.pop_front();
        }
        self.peers.push_back((slot, index, chain));
        let Ok(at) = self.chains.binary_search_by_key(&index, |(i, _)| *i) else { return Chains::Agree };
        let mine = self.chains[at].1;
        if mine == chain {
            return Chains::Agree;
        }
        let others_agree = self.peers.iter().any(|(s, i, c)| *s != slot && *i == index && *c == chain);
        if others_agree { Chains::OddOneOut { mine } } else { Chains::Differ }
    }
}
