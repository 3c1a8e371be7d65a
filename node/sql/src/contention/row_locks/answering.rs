//! Answers the inquiries of other nodes from this node's locks.
//!
//! A lock counts once its statement has answered. Until then it counts only while that statement asks or commits, because a
//! statement that runs again later will ask for itself, and find the asker. A question waits only for the transactions
//! that were in its way when it came, so new ones can't starve it.
//! Invariant: no cycle of waits through several nodes stays. A question is refused if those in its way keep waiting for an
//! older inquiry, for the leader's queues, or for a locked table. Each cycle has such a wait, and some chains do too.

use super::RowLockTable;
use crate::contention::inquiries::{Finding, Inquiry, LockedRows, Message, Question, Stage};
use plait_base::{Mono, Seqno, Slot};
use plait_store::txn::Searched;
use plait_store::txn::locks::KeyRange;
use plait_store::zoo::{self, Bug};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A wait for an older inquiry counts as a deadlock after this time. Waits in the queues and for tables are often long
/// without one.
const INQUIRY_STUCK: Duration = Duration::from_millis(50);
const QUEUE_STUCK: Duration = Duration::from_millis(140);
/// Maximum size of the keys in one answer.
const SKIPPED_BYTES_MAX: usize = 64 << 10;

/// The questions of other nodes whose answer is not clear yet, by their nodes and numbers.
#[derive(Debug, Default)]
pub(super) struct Questions(BTreeMap<(Slot, u64), OpenQuestion>);

#[derive(Debug)]
struct OpenQuestion {
    question: Question,
    /// The sessions that may still be in its way.
    holders: BTreeSet<u64>,
    /// True if one of them has released locks, or has got further with its statement.
    is_outdated: bool,
    heard: Mono,
    /// The time since which they have been waiting for another node.
    stuck_since: Option<Mono>,
}

impl Questions {
    /// Notes that the locks of a session may count differently now. With `has_ended`, its next transaction does not count.
    pub fn touch(&mut self, session: u64, has_ended: bool) {
        for open in self.0.values_mut() {
            open.is_outdated |=
                if has_ended { open.holders.remove(&session) } else { open.holders.contains(&session) };
        }
    }

    /// Forgets the questions that their nodes no longer repeat.
    pub fn expire(&mut self, now: Mono, patience: Duration) {
        self.0.retain(|_, open| now.since(open.heard) < patience);
    }
}

impl RowLockTable {
    /// Handles a message of another node. `applied` is this node's published position.
    pub fn take_inquiry(&mut self, now: Mono, from: Slot, message: Message, applied: Seqno) {
        match message {
            Message::Answer { number, finding, locked } => {
                if let Some((session, inquiry)) = self.inquiries.awaiting(from, number) {
                    inquiry.must_skip_more |= self.cluster.skip(session, locked);
                }
                if let Some(session) = self.inquiries.take(now, from, (number, finding), applied) {
                    self.questions.touch(session, false);
                }
            }
            Message::Question(question) => {
                let id = (from, question.number);
                let (holders, stuck_since) = match self.questions.0.remove(&id) {
                    Some(known) => (known.holders, known.stuck_since),
                    None => (self.in_the_way(&question).into_keys().collect(), None),
                };
                let open = OpenQuestion { question, holders, is_outdated: true, heard: now, stuck_since };
                self.questions.0.insert(id, open);
            }
        }
    }

    /// Takes this node's questions and answers, each with the node that it is for.
    pub fn inquiry_messages(&mut self, now: Mono, me: Slot, applied: Seqno) -> Vec<(Slot, Message)> {
        let outdated = Vec::from_iter(self.questions.0.extract_if(.., |_, open| open.is_outdated));

        for ((asker, number), mut open) in outdated {
            let finding = self.judge(now, &mut open, asker < me).unwrap_or(Finding::Clear(applied));
            let is_clear = matches!(finding, Finding::Clear(_));
            let locked = if is_clear { self.rows_to_skip(&open.question) } else { Vec::new() };
            self.inquiries.outbox.push((asker, Message::Answer { number, finding, locked }));
            if !is_clear {
                self.questions.0.insert((asker, number), OpenQuestion { is_outdated: false, ..open });
            }
        }
        std::mem::take(&mut self.inquiries.outbox)
    }

    /// If the asker's `SKIP LOCKED` has taken a row that is locked here: the locked rows around it. It would take those next.
    fn rows_to_skip(&self, question: &Question) -> Vec<LockedRows> {
        let is_locked =
            |it: &&Searched| it.skips && self.granted.among(it).any(|(_, is_answered)| is_answered);
        let Some(search) = question.searches.iter().find(is_locked) else { return Vec::new() };

        let mut bytes = 0;
        let fits = |keys: &KeyRange| {
            bytes += keys.from.len() + keys.to.as_ref().map_or(0, Vec::len);
            bytes <= SKIPPED_BYTES_MAX
        };
        self.granted.answered_around(search).take_while(fits).map(|keys| (search.space.0, keys)).collect()
    }

    /// The sessions in the way of a question. Each comes with whether it is certain that its locks stay.
    fn in_the_way(&self, question: &Question) -> BTreeMap<u64, bool> {
        let mut holders = BTreeMap::new();
        if zoo::on(Bug::OpenWriteHidden) {
            return holders;
        }

        let waiting = question.searches.iter().filter(|it| !it.skips);
        for (session, is_answered) in waiting.flat_map(|it| self.granted.among(it)) {
            let is_certain = match self.inquiries.of(session).map(|inquiry| inquiry.stage) {
                _ if is_answered => true,
                _ if zoo::on(Bug::AskersPassEachOther) => continue,
                Some(Stage::Passed) => true,
                Some(Stage::Asking) => false,
                Some(Stage::Waiting | Stage::Refused) | None => continue,
            };
            *holders.entry(session).or_default() |= is_certain;
        }
        holders
    }

    /// Returns `None` if nobody is in the way. With `wins_ties`, the asker is the older one of two that began at one time.
    fn judge(&self, now: Mono, open: &mut OpenQuestion, wins_ties: bool) -> Option<Finding> {
        if open.holders.is_empty() {
            return None;
        }
        let mut holders = self.in_the_way(&open.question);
        holders.retain(|session, _| open.holders.contains(session));
        open.holders = holders.keys().copied().collect();

        let since = open.question.since;
        let is_younger = |it: &Inquiry| it.question.since > since || it.question.since == since && wins_ties;
        let gives_way = |(session, is_certain): (&u64, &bool)| {
            !is_certain && self.inquiries.of(*session).is_some_and(is_younger)
        };
        if holders.iter().all(gives_way) {
            return (!holders.is_empty()).then_some(Finding::Undecided);
        }

        let stuck_after = |session: u64| match self.inquiries.of(session) {
            Some(own) if self.inquiries.waits(session) => (!is_younger(own)).then_some(INQUIRY_STUCK),
            _ => (self.cluster.waits(session) || self.awaits_table(session)).then_some(QUEUE_STUCK),
        };
        let chain =
            open.holders.iter().flat_map(|holder| self.chain_of_waits(*holder).into_iter().chain([*holder]));
        let limit = chain.filter_map(stuck_after).min().filter(|_| open.question.is_awaited);

        open.stuck_since = limit.map(|_| open.stuck_since.unwrap_or(now));
        let is_stuck = limit.zip(open.stuck_since).is_some_and(|(limit, since)| now.since(since) >= limit);
        Some(if is_stuck && !zoo::on(Bug::AskersWaitForEver) { Finding::Deadlock } else { Finding::Busy })
    }

    /// Returns whether a transaction of any node may be waiting for the row locks of a session.
    pub(crate) fn is_awaited(&self, session: u64) -> bool {
        self.questions.0.values().any(|open| open.holders.contains(&session))
            || self.cluster.may_hold_rows(session)
            || self.waiting.keys().any(|other| self.awaited_by(*other).any(|holder| holder == session))
    }

    pub(crate) fn set_inquiry_stage(&mut self, session: u64, stage: Stage) {
        self.inquiries.set_stage(session, stage);
        self.questions.touch(session, false);
    }

    pub(crate) fn end_inquiry(&mut self, session: u64) -> Option<Inquiry> {
        self.questions.touch(session, false);
        self.inquiries.end(session)
    }
}
