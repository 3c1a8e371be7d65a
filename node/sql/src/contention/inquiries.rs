//! Inquiries: a statement that has searched keys with locks asks the other nodes whether it would have had to wait there.
//!
//! A node answers when each transaction that was in the way has ended (`row_locks::answering`). If a node is silent, the
//! session lets the log refuse that node's open writes instead. No message is written to a disk, and any may be lost.
//! Invariant: an inquiry ends only when each other node has answered *clear*, or is named as silent.
//! Not here: what the statement does meanwhile (`asking`), and the encoding of the messages (replica).

use plait_base::{Mono, Seqno, Slot, Wall};
use plait_store::TableId;
use plait_store::txn::Searched;
use plait_store::txn::locks::KeyRange;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Number of times that a question is sent before its node counts as silent.
const SENDS: u32 = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    Question(Question),
    Answer {
        number: u64,
        finding: Finding,
        /// Locked rows that the asker's `SKIP LOCKED` must leave out. Only a clear answer has any.
        locked: Vec<LockedRows>,
    },
}

pub type LockedRows = (TableId, KeyRange);

/// It is repeated until its answer is clear.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Question {
    /// The time of the first sending, made unique on its node.
    pub number: u64,
    /// The time of its statement's first question. Of two statements that are in each other's way, the older one goes first.
    pub since: Wall,
    /// True if another transaction may be waiting for the asker. Otherwise it can't be part of a deadlock.
    pub is_awaited: bool,
    pub searches: Vec<Searched>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    /// Nobody is in the way any more. Whoever was has committed at or before this position, if at all.
    Clear(Seqno),
    /// Only younger statements are in the way, and their own inquiries will tell whether they stay.
    Undecided,
    Busy,
    /// Those in the way wait for another node themselves, so the asker must give up.
    Deadlock,
}

/// How far a session's inquiry has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The statement has run, and awaits the answers.
    Asking,
    /// The statement is undone, and runs again when the inquiry has ended.
    Waiting,
    Refused,
    /// The statement has its answers, and its locks count as held while it commits.
    Passed,
}

#[derive(Debug)]
pub(crate) struct Inquiry {
    pub question: Question,
    pub stage: Stage,
    /// True if an answer has named locked rows of which the statement did not know.
    pub must_skip_more: bool,
    /// The nodes whose answer is not clear yet, each with the time at which it was last heard.
    open: BTreeMap<Slot, Mono>,
    /// The nodes that have not answered, until the log has fenced them.
    pub silent: Vec<Slot>,
    /// The newest position of a clear answer, until this node has applied it.
    position: Option<Seqno>,
    sent: Mono,
}

/// The inquiries of a node's sessions. By default the node is alone, and asks nobody.
#[derive(Debug, Default)]
pub struct Inquiries {
    others: Vec<Slot>,
    /// True if this node only answers. Certification then covers its searches.
    pub is_off: bool,
    /// How long a node may take to answer.
    pub(in crate::contention) patience: Duration,
    by_session: BTreeMap<u64, Inquiry>,
    /// The nodes that have not answered in time. They are still asked, but nobody waits for them.
    silent: BTreeSet<Slot>,
    last_number: u64,
    pub(in crate::contention) outbox: Vec<(Slot, Message)>,
    /// Sessions that can continue.
    pub(in crate::contention) called: Vec<u64>,
}

impl Inquiry {
    pub fn has_ended(&self) -> bool {
        self.open.is_empty() && self.position.is_none()
    }
}

impl Inquiries {
    pub fn new(me: Slot, patience: Duration) -> Inquiries {
        let others = Slot::ALL.into_iter().filter(|slot| *slot != me).collect();
        Inquiries { others, patience, ..Inquiries::default() }
    }

    pub(crate) fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    pub(crate) fn of(&self, session: u64) -> Option<&Inquiry> {
        self.by_session.get(&session)
    }

    /// Returns whether the session's statement is undone, and waits for a transaction of another node.
    pub(crate) fn waits(&self, session: u64) -> bool {
        self.of(session).is_some_and(|it| it.stage == Stage::Waiting && !it.has_ended())
    }

    fn next_number(&mut self, now: Mono) -> u64 {
        self.last_number = now.0.max(self.last_number + 1);
        self.last_number
    }

    pub(crate) fn ask(&mut self, now: Mono, session: u64, mut question: Question) {
        question.number = self.next_number(now);
        self.outbox.extend(self.others.iter().map(|slot| (*slot, Message::Question(question.clone()))));

        let (silent, open): (Vec<Slot>, Vec<Slot>) =
            self.others.iter().partition(|slot| self.silent.contains(slot));
        let open = open.into_iter().map(|slot| (slot, now)).collect();
        let stage = Stage::Asking;
        let inquiry =
            Inquiry { question, stage, must_skip_more: false, open, silent, position: None, sent: now };
        self.by_session.insert(session, inquiry);
    }

    /// Takes up an inquiry that has ended, for a statement that has run again and must still fence its silent nodes.
    pub(in crate::contention) fn resume(&mut self, session: u64, inquiry: Inquiry) {
        self.by_session.insert(session, Inquiry { stage: Stage::Asking, must_skip_more: false, ..inquiry });
    }

    pub(in crate::contention) fn fenced(&mut self, session: u64) {
        self.by_session.get_mut(&session).into_iter().for_each(|inquiry| inquiry.silent.clear());
    }

    /// The session that awaits this answer, with its inquiry.
    pub(in crate::contention) fn awaiting(&mut self, from: Slot, number: u64) -> Option<(u64, &mut Inquiry)> {
        let mut all = self.by_session.iter_mut().map(|(session, inquiry)| (*session, inquiry));
        all.find(|(_, inquiry)| inquiry.question.number == number && inquiry.open.contains_key(&from))
    }

    /// Takes an answer, and returns its session if that has reached another stage. `applied` is this node's published position.
    pub(in crate::contention) fn take(
        &mut self,
        now: Mono,
        from: Slot,
        (number, finding): (u64, Finding),
        applied: Seqno,
    ) -> Option<u64> {
        if now.since(Mono(number).min(now)) < self.patience {
            self.silent.remove(&from);
        }
        let (session, inquiry) = self.awaiting(from, number)?;
        inquiry.open.insert(from, now);

        let before = inquiry.stage;
        match finding {
            Finding::Clear(position) => {
                inquiry.open.remove(&from);
                inquiry.position = inquiry.position.max(Some(position)).filter(|at| *at > applied);
            }
            Finding::Busy if before == Stage::Asking => inquiry.stage = Stage::Waiting,
            Finding::Busy | Finding::Undecided => {}
            Finding::Deadlock => inquiry.stage = Stage::Refused,
        }

        let has_moved = inquiry.stage != before;
        if has_moved || inquiry.has_ended() {
            self.called.push(session);
        }
        has_moved.then_some(session)
    }

    pub(in crate::contention) fn applied(&mut self, applied: Seqno) {
        for (session, inquiry) in &mut self.by_session {
            if inquiry.position.take_if(|at| *at <= applied).is_some() && inquiry.has_ended() {
                self.called.push(*session);
            }
        }
    }

    /// Stops waiting for a node, until it answers a question in time.
    pub fn give_up(&mut self, node: Slot) {
        // Until a statement has asked, the node may have a build that does not know questions.
        if self.last_number == 0 {
            return;
        }

        self.silent.insert(node);
        for (session, inquiry) in &mut self.by_session {
            if inquiry.open.remove(&node).is_some() {
                inquiry.silent.push(node);
                self.called.extend(inquiry.has_ended().then_some(*session));
            }
        }
    }

    /// Repeats the open questions, and gives up on the nodes that have not answered them. Those get empty questions.
    pub(in crate::contention) fn tick(&mut self, now: Mono, is_awaited: impl Fn(u64) -> bool) {
        let open = self.by_session.values().flat_map(|inquiry| &inquiry.open);
        let late = open.filter(|(_, heard)| now.since(**heard) >= self.patience).map(|(slot, _)| *slot);
        BTreeSet::from_iter(late).into_iter().for_each(|slot| self.give_up(slot));

        for slot in self.silent.clone() {
            let empty = Question { number: self.next_number(now), ..Question::default() };
            self.outbox.push((slot, Message::Question(empty)));
        }

        for (session, inquiry) in &mut self.by_session {
            if !inquiry.open.is_empty() && now.since(inquiry.sent) >= self.patience / SENDS {
                inquiry.sent = now;
                inquiry.question.is_awaited |= is_awaited(*session);
                self.outbox.extend(
                    inquiry.open.keys().map(|slot| (*slot, Message::Question(inquiry.question.clone()))),
                );
            }
        }
    }

    pub(in crate::contention) fn set_stage(&mut self, session: u64, stage: Stage) {
        self.by_session.get_mut(&session).into_iter().for_each(|inquiry| inquiry.stage = stage);
    }

    pub(in crate::contention) fn end(&mut self, session: u64) -> Option<Inquiry> {
        self.by_session.remove(&session)
    }

    pub(in crate::contention) fn clear(&mut self) {
        self.by_session.clear();
        self.called.clear();
    }
}
