//! Each message that says that something is on disk leaves only after that is true.
//!
//! The promises are terms, votes, acknowledgements of entries, snapshots and chunks, the positions in each envelope,
//! commit indexes, and the answer of `WAIT`. A log is also cut only below a finished checkpoint.
//! Why it must hold: the receiver acts on a promise at once, and the sender may lose its power in the next instant.
//!
//! The check knows all that has ever reached each disk. So a later fault or a newer record can't cause a false alarm.
//! Data that is lost again is left to `ack`, `open` and `packs`.

use super::ack::{self, Record};
use plait_base::Slot;
use plait_base::disk::{File, Op};
use plait_consensus::{Envelope, Message, MessageType, RaftMessage};
use std::collections::{BTreeMap, BTreeSet};

/// The records that have reached one disk.
#[derive(Debug, Default)]
struct DiskHistory {
    /// Indexes, each with its term.
    entries: BTreeSet<(u64, u64)>,
    /// A checkpoint contains the entries up to this index.
    base: u64,
    /// Terms, each with the member that has got the vote, or 0.
    votes: BTreeSet<(u64, u64)>,
    epochs: BTreeSet<u64>,
    last_sequence: u64,
}

impl DiskHistory {
    fn add(&mut self, record: &Record, payload: &[u8]) {
        let number_at = |at: usize| Some(u64::from_le_bytes(*payload.get(at..)?.first_chunk()?));
        self.last_sequence = self.last_sequence.max(record.sequence);

        match record.kind {
            ack::ENTRY => drop(self.entries.insert((record.index, record.term))),
            ack::HARD => self.votes.extend(number_at(0).map(|vote| (record.term, vote))),
            ack::BOOT => self.epochs.extend(number_at(0)),
            ack::BASE => self.base = self.base.max(record.index),
            _ => {}
        }
    }

    fn last_index(&self) -> u64 {
        self.entries.last().map_or(0, |(index, _)| *index).max(self.base)
    }

    fn has_entry(&self, index: u64, term: u64) -> bool {
        index <= self.base || self.entries.contains(&(index, term))
    }

    /// A later term is as good, because the node can then never vote in this one again.
    fn has_vote(&self, term: u64, member: u64) -> bool {
        self.votes.contains(&(term, member)) || self.has_term(term + 1)
    }

    fn has_term(&self, term: u64) -> bool {
        self.votes.last().is_some_and(|(last, _)| *last >= term)
    }
}

#[derive(Debug, Default)]
pub struct Promises {
    disks: [DiskHistory; 3],
    /// The term of each entry that a leader has sent, by the leader's term and the index.
    sent_terms: BTreeMap<(u64, u64), u64>,
    /// The index of each snapshot that was offered to a node. The node reports it as stored during the transfer.
    offers: BTreeSet<(Slot, u64)>,
    /// The highest index that was found on a majority of the disks.
    majority_index: u64,
}

impl Promises {
    /// Records that a disk operation is durable.
    pub fn durable(&mut self, slot: Slot, op: &Op) {
        if let Op::Write { file: File::Segment(_), at, bytes } = op {
            ack::records(*at, bytes)
                .for_each(|(record, payload)| self.disks[slot.at()].add(&record, payload));
        }
    }

    /// Records the last entry of the checkpoint that a node starts with. Its log may end before that entry.
    pub fn started(&mut self, slot: Slot, checkpoint: u64) {
        let disk = &mut self.disks[slot.at()];
        disk.base = disk.base.max(checkpoint);
    }

    /// The nodes that have this entry on their disks.
    pub fn holders(&self, index: u64, term: u64) -> impl Iterator<Item = Slot> {
        Slot::ALL.into_iter().filter(move |slot| self.disks[slot.at()].has_entry(index, term))
    }

    /// Checks an envelope that leaves now. A commit needs `majority` disks.
    pub fn sent(&mut self, from: Slot, to: Slot, envelope: &Envelope, majority: usize) -> Result<(), String> {
        for message in &envelope.messages {
            let commit_index = match message {
                Message::Raft(message) => {
                    self.check_raft(from, to, message)?;
                    message.commit
                }
                Message::Applied { index, .. } | Message::Stable { index, .. } => index.0,
                Message::LeaseAsk { applied, .. } => applied.0,
                _ => 0,
            };
            self.check_commit_index(commit_index, majority)?;
        }
        self.check_positions(from, envelope)
    }

    fn check_commit_index(&mut self, index: u64, majority: usize) -> Result<(), String> {
        if index > self.majority_index {
            let copies = self.disks.iter().filter(|disk| disk.last_index() >= index).count();
            if copies < majority {
                return Err(format!("says that entry {index} is committed, but it is on {copies} disks"));
            }
            self.majority_index = index;
        }
        Ok(())
    }

    fn check_positions(&self, from: Slot, envelope: &Envelope) -> Result<(), String> {
        let Envelope { confirmed, stored, .. } = envelope;
        let disk = &self.disks[from.at()];

        let missing = if confirmed.record > disk.last_sequence {
            format!("record {} of its log", confirmed.record)
        } else if confirmed.epoch.0 != 0 && !disk.epochs.contains(&confirmed.epoch.0) {
            format!("start {}", confirmed.epoch.starts())
        } else if stored.0 > disk.last_index() && !self.offers.contains(&(from, stored.0)) {
            format!("entry {stored}")
        } else {
            return Ok(());
        };
        Err(format!("reports {missing} as stored before that is on its disk"))
    }

    fn check_raft(&mut self, from: Slot, to: Slot, message: &RaftMessage) -> Result<(), String> {
        let RaftMessage { term, index, reject, .. } = *message;
        let disk = &self.disks[from.at()];
        let has_entry = || match self.sent_terms.get(&(term, index)) {
            Some(entry_term) => disk.has_entry(index, *entry_term),
            None => index <= disk.last_index(),
        };

        let promise = match message.get_msg_type() {
            MessageType::MsgAppend => {
                self.sent_terms.extend(message.entries.iter().map(|entry| ((term, entry.index), entry.term)));
                return Ok(());
            }
            MessageType::MsgSnapshot => {
                self.offers.insert((to, message.get_snapshot().get_metadata().index));
                return Ok(());
            }
            MessageType::MsgRequestVote if !disk.has_vote(term, message.from) => {
                format!("counts its own vote in term {term}")
            }
            MessageType::MsgRequestVoteResponse if !reject && !disk.has_vote(term, message.to) => {
                format!("votes for {to} in term {term}")
            }
            MessageType::MsgAppendResponse if reject || index == 0 => return Ok(()),
            MessageType::MsgAppendResponse if !has_entry() => format!("acknowledges entry {index}"),
            MessageType::MsgAppendResponse | MessageType::MsgHeartbeatResponse if !disk.has_term(term) => {
                format!("acknowledges term {term}")
            }
            _ => return Ok(()),
        };
        Err(format!("{promise} before that is on its disk"))
    }
}
