//! Carries the messages of the queues for `FOR UPDATE` between this node's sessions and the leader.
//!
//! The queues themselves are in [`plait_sql::row_queues`]. A message may be lost, and none is written to a disk.

use crate::api::{Config, Output};
use crate::mail::Frame;
use crate::node::Replica;
use plait_base::{Lane, Mono, Now, Reader, Seqno, Slot, Writer, codec};
use plait_sql::row_queues::{Answer, Arbiter, Letter, Standing};
use plait_store::{LockMode, TableId};
use std::time::Duration;

/// A message of the row queues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    ToLeader(Letter),
    FromLeader(Answer),
}

const ASK: u8 = 1;
const RELEASE: u8 = 2;
const ALIVE: u8 = 3;
const QUEUED: u8 = 4;
const GRANTED: u8 = 5;
const DEADLOCK: u8 = 6;
/// A request whose rows have modes. All builds with rules 6 know it.
const ASK_IN_MODES: u8 = 7;

impl Message {
    pub(crate) fn encode(&self, w: &mut Writer) {
        match self {
            Message::ToLeader(Letter::Ask { txn, number, rows }) => {
                let has_modes = rows.iter().any(|(.., mode)| *mode != LockMode::Exclusive);
                w.u8(if has_modes { ASK_IN_MODES } else { ASK })
                    .u64(*txn)
                    .varint(*number)
                    .varint(rows.len() as u64);
                for (table, key, mode) in rows {
                    w.u32(table.0).bytes(key);
                    if has_modes {
                        w.u8(*mode as u8);
                    }
                }
            }
            Message::ToLeader(Letter::Release { txn, applied }) => {
                _ = w.u8(RELEASE).u64(*txn).varint(applied.0)
            }
            Message::ToLeader(Letter::Alive { txns }) => {
                w.u8(ALIVE).varint(txns.len() as u64);
                for (txn, waits_for) in txns {
                    w.u64(*txn).varint(waits_for.unwrap_or(0));
                }
            }
            Message::FromLeader(Answer { txn, number, standing }) => {
                match standing {
                    Standing::Queued(missing) => w.u8(QUEUED).varint(*missing),
                    Standing::Granted(position) => w.u8(GRANTED).varint(position.0),
                    Standing::Deadlock => w.u8(DEADLOCK),
                };
                w.u64(*txn).varint(*number);
            }
        }
    }

    pub(crate) fn decode(mut r: Reader<'_>) -> Result<Message, codec::Error> {
        let answer = |standing, r: &mut Reader<'_>| -> Result<Message, codec::Error> {
            Ok(Message::FromLeader(Answer { txn: r.u64()?, number: r.varint()?, standing }))
        };
        let message = match r.u8()? {
            tag @ (ASK | ASK_IN_MODES) => {
                let (txn, number, mut rows) = (r.u64()?, r.varint()?, Vec::new());
                for _ in 0..r.count("rows")? {
                    let (table, key) = (TableId(r.u32()?), r.bytes()?.to_vec());
                    let mode = if tag == ASK { LockMode::Exclusive } else { LockMode::decode(&mut r)? };
                    rows.push((table, key, mode));
                }
                Message::ToLeader(Letter::Ask { txn, number, rows })
            }
            RELEASE => Message::ToLeader(Letter::Release { txn: r.u64()?, applied: Seqno(r.varint()?) }),
            ALIVE => {
                let mut txns = Vec::new();
                for _ in 0..r.count("transactions")? {
                    txns.push((r.u64()?, Some(r.varint()?).filter(|txn| *txn != 0)));
                }
                Message::ToLeader(Letter::Alive { txns })
            }
            QUEUED => answer(Standing::Queued(r.varint()?), &mut r)?,
            GRANTED => answer(Standing::Granted(Seqno(r.varint()?)), &mut r)?,
            DEADLOCK => answer(Standing::Deadlock, &mut r)?,
            tag => return Err(codec::Error::Tag { what: "a message of the row queues", tag: tag.into() }),
        };
        r.end().map(|()| message)
    }
}

/// How long a leader waits for a silent node, and a transaction for a silent leader. It outlasts an election.
pub(crate) fn patience(config: &Config) -> Duration {
    config.limits.leaderless_max
}

impl Replica {
    pub(crate) fn row_queues_received(&mut self, now: Now, from: Slot, message: Message) {
        match message {
            Message::ToLeader(letter) if self.consensus.leads() => self.arbiter.take(now.mono, from, letter),
            Message::ToLeader(_) => {}
            Message::FromLeader(answer) => {
                self.local.queues.cluster.take(now.mono, answer, self.rooms.store.state.applied());
            }
        }
    }

    pub(crate) fn tick_row_queues(&mut self, now: Now) {
        self.local.queues.tick(now.mono);
        if self.consensus.leads() {
            self.arbiter.tick(now.mono, patience(&self.config));
        } else {
            self.arbiter = Arbiter::default();
        }
    }

    /// Sends what the sessions and the leader's queues have to say. Messages to this node itself arrive at once.
    pub(crate) fn serve_row_queues(&mut self, now: Now) {
        for letter in self.local.queues.letters(self.rooms.store.state.applied()) {
            if let Some(leader) = self.consensus.leader() {
                self.send_to_queues(now, leader, Message::ToLeader(letter));
            }
        }
        for (to, answer) in self.arbiter.answers() {
            self.send_to_queues(now, to, Message::FromLeader(answer));
        }
    }

    fn send_to_queues(&mut self, now: Now, to: Slot, message: Message) {
        if to == self.config.slot {
            self.row_queues_received(now, to, message);
        } else {
            let bytes = self.encode(&Frame::RowQueues(message));
            self.out.push(Output::Send { to, lane: Lane::Fast, bytes });
        }
    }

    /// True if a transaction of this node has been waiting in the cluster's row queues since `since` or longer.
    pub fn awaits_row(&self, since: Mono) -> bool {
        self.local.queues.cluster.has_waited(since)
    }
}
