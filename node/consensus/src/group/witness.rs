//! Before a starting node takes part in the group, it asks the other nodes what they know of its log.
//!
//! A node cannot detect that its own directory is an older copy, but the other nodes can. Votes and
//! acknowledgements are promises, and are stored in log records. Each message names the last record on the
//! sender's disk, and the receiver remembers that record. If the sender later starts with a log that ends
//! before that record, it has forgotten promises. It must not vote, acknowledge or propose as the same member
//! again, so it rejoins as a new incarnation.
//! Invariant: a node sends no promise before it has asked the other nodes.
//! Limit: if one node does not answer, a single answer is enough after [`ONE_WITNESS_TICKS`]. So a forgotten
//! promise can go unnoticed, but only if the one node that knew of it is down. The only voter, as after a forced
//! recovery, then needs no answer at all: its learners may be lost, and only it can add new ones.
//! Source: docs/decisions/0011-witnesses.md.

use super::{Effect, Member};
use crate::event::Event;
use crate::message::Message;
use crate::wal::Witnessed;
use crate::zoo::{self, Bug};
use plait_base::{BootEpoch, Lane, Slot};

/// After this number of ticks, the startup check needs an answer from only one other node.
const ONE_WITNESS_TICKS: u32 = 12;
/// Ticks between two marks while the node writes continuously. A mark is a special log record. It proves that
/// the earlier records reached the disk.
const MARK_TICKS_MAX: u32 = 40;

/// State of the startup check, which asks the other nodes what they know of this node's log.
#[derive(Debug)]
pub(super) struct Inquiry {
    answered: [bool; 3],
    ticks: u32,
}

/// Tracks when to write the next mark. A mark is a log record proving that earlier records reached the disk.
#[derive(Debug, Default)]
pub(super) struct Marks {
    /// Token of the newest write at the last tick.
    token: u64,
    ticks: u32,
}

/// True if the startup check of the log would hide a planted bug that is enabled.
pub(super) fn covers_up() -> bool {
    cuts_too_much() || forgets_itself()
}

fn forgets_itself() -> bool {
    zoo::on(Bug::NameUsedTwice) || zoo::on(Bug::WipedVotes)
}

fn cuts_too_much() -> bool {
    zoo::on(Bug::MiddleCutAsTail) || zoo::on(Bug::MarkedEndCut)
}

impl Member {
    /// Asks the other nodes whether they know of a record after `found`. `found` is the last record in this
    /// node's log that they may rely on. `cut` is true if a torn tail was cut off.
    pub(super) fn begin_inquiry(&mut self, found: u64, cut: bool) {
        let deaf = forgets_itself() || cut && cuts_too_much();
        let alone = self.config.bootstrap || deaf;
        let group = &mut self.group;
        group.found = found;
        group.inquiry = (!alone).then_some(Inquiry { answered: [false; 3], ticks: 0 });
        self.send_inquiries();
    }

    /// True if this node has recorded its start on disk and still waits for the answers of the others.
    pub(super) fn awaits_witnesses(&self) -> bool {
        self.durable >= self.started_at && self.group.inquiry.is_some()
    }

    /// The other members that have not answered yet.
    fn silent(&self) -> Vec<Slot> {
        let group = &self.group;
        let answered = |slot: Slot| group.inquiry.as_ref().is_none_or(|inquiry| inquiry.answered[slot.at()]);
        let others = self.config.slot.others();
        others.filter(|other| group.members.in_slot(*other).is_some() && !answered(*other)).collect()
    }

    fn send_inquiries(&mut self) {
        let epoch = self.epoch();
        self.silent()
            .into_iter()
            .for_each(|other| self.enqueue(other, Lane::Fast, Message::WhoAmI { epoch }));
    }

    /// At each tick: ends the startup check if enough nodes have answered, and repeats the request to nodes that
    /// have not answered.
    pub(super) fn tick_inquiry(&mut self) {
        let is_only_voter =
            self.group.members.voters == [self.group.member] && !zoo::on(Bug::OnlyVoterAwaitsWitness);
        let Some(inquiry) = &mut self.group.inquiry else { return };
        inquiry.ticks += 1;
        let is_enough =
            inquiry.ticks > ONE_WITNESS_TICKS && (is_only_voter || inquiry.answered.contains(&true));
        if is_enough || self.silent().is_empty() {
            return self.end_inquiry();
        }
        self.send_inquiries();
    }

    /// Tells the peer `from` what this node knows of the peer's log. Called when the peer asks, or when it takes
    /// part in the group although its log lacks records.
    pub(super) fn answer_inquiry(&mut self, from: Slot, epoch: BootEpoch) {
        let group = &self.group;
        let mut known = group.witnesses.of(from);
        // A slot without a member has lost its last one. That member must learn this, because no leader speaks to it.
        let member = group.members.in_slot(from).unwrap_or_else(|| group.members.next(from));
        if member.incarnation > known.epoch.incarnation() {
            known = Witnessed { epoch: BootEpoch::new(member.incarnation, 0, 0), record: 0 };
        }
        self.enqueue(from, Lane::Fast, Message::YouAre { epoch, known });
    }

    pub(super) fn witness_answered(&mut self, from: Slot, epoch: BootEpoch, known: Witnessed) {
        let group = &mut self.group;
        if group.epoch != epoch {
            return;
        }
        let (member, found) = (group.member, group.found);
        let newer = known.epoch.incarnation() > member.incarnation;
        // Ignore a record from the current boot epoch, because it does not indicate lost data.
        let same = known.epoch.incarnation() == member.incarnation && known.epoch != epoch;
        if newer || same && (known.record > found || known.epoch > epoch) {
            let what = if newer {
                format!("that {member} has been removed from the group")
            } else {
                format!(
                    "record {} of its log from start {}, and the log that is here ends at record {}",
                    known.record,
                    known.epoch.starts(),
                    found
                )
            };
            let why = format!(
                "{from} remembers {what}: this directory is an older copy, or the end of its log was lost, so {member} \
                 does not know what it promised"
            );
            self.effects.push(Effect::Reseed { why });
            return;
        }
        let Some(inquiry) = &mut group.inquiry else { return };
        inquiry.answered[from.at()] = true;
        if self.silent().is_empty() {
            self.end_inquiry();
        }
    }

    fn end_inquiry(&mut self) {
        let group = &mut self.group;
        let inquiry = group.inquiry.take().expect("it asked");
        // The node had no leader during the startup check, so that time counts towards its election time-out.
        group.raw.raft.election_elapsed = inquiry.ticks as usize;
        let by = Slot::ALL.into_iter().filter(|slot| inquiry.answered[slot.at()]).collect();
        self.event(Event::Vouched { by });
    }

    /// The log record that this node reports as durable in its messages.
    pub(super) fn confirmed(&self) -> Witnessed {
        match self.started() {
            true => Witnessed { epoch: self.group.epoch, record: self.group.confirmed },
            false => Witnessed::default(),
        }
    }

    /// Remembers the log record that a peer reports as durable. Returns false if the report is behind an earlier
    /// report. In that case, either the message is from an earlier boot and was delayed, or the peer runs on an
    /// older copy of its directory.
    pub(super) fn witness(&mut self, from: Slot, confirmed: Witnessed) -> bool {
        if confirmed == Witnessed::default() {
            return true;
        }
        let known = self.group.witnesses.of(from);
        let same = confirmed.epoch.incarnation() == known.epoch.incarnation();
        let forgot = same && confirmed.epoch != known.epoch && confirmed.record < known.record;
        if (forgot || confirmed.epoch < known.epoch) && !covers_up() {
            return false;
        }
        self.group.witnesses.note(from, confirmed);
        true
    }

    /// At a tick: writes a mark if nothing was written since the last tick, or if the last mark is old. A mark is
    /// a log record proving that earlier records reached the disk.
    pub(super) fn tick_mark(&mut self) {
        let newest = self.token;
        let group = &mut self.group;
        let at_rest = self.durable == newest && group.marks.token == newest;
        group.marks.token = newest;
        group.marks.ticks += 1;
        if !group.wal.wants_mark(&group.witnesses) || !at_rest && group.marks.ticks < MARK_TICKS_MAX {
            return;
        }
        let mut ops = Vec::new();
        group.wal.mark(&group.witnesses.clone(), &mut ops);
        group.marks.ticks = 0;
        self.persist(ops);
    }
}
