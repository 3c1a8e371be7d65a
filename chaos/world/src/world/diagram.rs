//! The data for a diagram of a run: the frames between the nodes, and the transactions of the clients.
//!
//! They are recorded only on request. Recording does not change the run.

use bytes::Bytes;
use plait_base::{Outcome, ProposalId, Slot};
use plait_consensus::{Message as Said, Sign};
use plait_replica::{Frame, Reply, Request, TallyRequest};
use std::collections::BTreeMap;

/// A frame sent between two nodes, with its send and arrival times.
#[derive(Debug, Clone)]
pub struct Message {
    pub from: Slot,
    pub to: Slot,
    pub kind: &'static str,
    pub from_ns: u64,
    /// When the frame arrives; `None` if it was lost.
    pub to_ns: Option<u64>,
    /// For each log-related message in the frame: its kind, and its first and last index.
    pub places: Vec<(Sign, u64, u64)>,
    /// Ids of the write-sets that this frame forwards to the leader. They have no log index yet.
    pub forwards: Vec<ProposalId>,
}

/// A client's transaction.
#[derive(Debug, Clone)]
pub struct Op {
    pub op: u64,
    pub workload: String,
    pub client: usize,
    pub slot: Slot,
    pub form: String,
    /// The last request and its reply, as people read them. Both are empty for the SQL store.
    pub request: String,
    pub reply: String,
    pub from_ns: u64,
    pub to_ns: u64,
    pub outcome: Outcome,
    pub error: Option<String>,
    /// Seqno of the transaction's write-set. `None` if there is no write-set, or if the client never received the
    /// seqno.
    pub seqno: Option<u64>,
}

/// Describes a request to the cache, the files or the counters. Any other request gives an empty text.
pub(super) fn request_text(request: &Request) -> String {
    match request {
        Request::Cache { commands: pipeline, .. } => {
            let word = |(from, to): &(u32, u32)| {
                pipeline.bytes[*from as usize..*to as usize].escape_ascii().to_string()
            };
            pipeline.commands.arguments.iter().map(word).collect::<Vec<_>>().join(" ")
        }
        Request::Tally(TallyRequest::Add { name, n }) => format!("add {n} to {}", name.escape_ascii()),
        Request::Tally(TallyRequest::Read { name }) => format!("read {}", name.escape_ascii()),
        Request::Probe(room) => format!("probe the {room}"),
        Request::Files(request) => format!("{request:?}"),
        _ => String::new(),
    }
}

/// Describes the reply to such a request.
pub(super) fn reply_text(reply: &Reply) -> String {
    match reply {
        Reply::Cache(bytes) => bytes.escape_ascii().to_string().replace("\\r\\n", " ").trim_end().to_owned(),
        Reply::Tally(n) => n.to_string(),
        Reply::Probe(Ok(index)) => format!("entry {index} is stable"),
        Reply::Probe(Err(failure)) => failure.to_string(),
        Reply::Files(Ok(answer)) => format!("{answer:?}"),
        Reply::Files(Err(errno)) => format!("{errno:?}"),
        _ => String::new(),
    }
}

/// Maximum number of recorded frames. Above this limit, the oldest frames are dropped.
const MESSAGES_MAX: usize = 60_000;

#[derive(Debug, Default)]
pub struct Diagram {
    pub messages: std::collections::VecDeque<Message>,
    /// Number of frames that were dropped.
    pub dropped: u64,
    pub ops: Vec<Op>,
    /// For each seqno: the index of its log entry, and the id of the write-set.
    pub ordered: BTreeMap<u64, (u64, ProposalId)>,
}

/// Describes a frame. The frame is labelled with the kind of its most important message.
fn about(from: Slot, to: Slot, bytes: &Bytes) -> Message {
    const BY_WEIGHT: [(Sign, &str); 6] = [
        (Sign::VoteAsk, "vote asked for"),
        (Sign::VoteGrant, "vote"),
        (Sign::Append, "append"),
        (Sign::AppendAck, "append acknowledged"),
        (Sign::LeaseGrant, "lease granted"),
        (Sign::Stable, "stable"),
    ];
    let mut about = Message {
        from,
        to,
        kind: "spoiled",
        from_ns: 0,
        to_ns: None,
        places: Vec::new(),
        forwards: Vec::new(),
    };
    let Ok(frame) = Frame::decode(from, bytes) else { return about };
    if matches!(frame, Frame::Snapshot(_)) {
        about.kind = "snapshot";
        return about;
    }
    for message in frame.messages() {
        if let Said::Forward(proposals) = message {
            about.forwards.extend(proposals.iter().map(|proposal| proposal.id));
        }
        about.places.extend(message.places().map(|(first, last)| (message.sign(), first.0, last.0)));
    }
    let has = |sign: &Sign| frame.messages().iter().any(|m| m.sign() == *sign);
    let plain = if about.forwards.is_empty() { "other" } else { "write-set for the leader" };
    about.kind = BY_WEIGHT.iter().find(|(sign, _)| has(sign)).map_or(plain, |(_, kind)| kind);
    about
}

impl Diagram {
    /// Records a frame, and returns its number.
    pub fn sent(&mut self, from: Slot, to: Slot, bytes: &Bytes, now_ns: u64, due_ns: Option<u64>) -> u64 {
        if self.messages.len() == MESSAGES_MAX {
            self.messages.pop_front();
            self.dropped += 1;
        }
        self.messages.push_back(Message { from_ns: now_ns, to_ns: due_ns, ..about(from, to, bytes) });
        self.dropped + self.messages.len() as u64 - 1
    }

    /// Notes that a frame was lost, because its receiver was gone.
    pub fn lost(&mut self, number: u64) {
        let message = number.checked_sub(self.dropped).and_then(|at| self.messages.get_mut(at as usize));
        if let Some(message) = message {
            message.to_ns = None;
        }
    }

    /// Returns the positions of the frames that helped to replicate the write-set `seqno`:
    /// - the proposal on its way to the leader;
    /// - each append that carries the write-set, until the write-set is acknowledged;
    /// - for each pair of nodes, the first message that reports the write-set as durable;
    /// - for each pair of nodes, the first message that reports the write-set as stable.
    pub fn way(&self, seqno: u64) -> Vec<usize> {
        let Some((place, id)) = self.ordered.get(&seqno) else { return Vec::new() };
        let mut sent = [[false; 3]; 3];
        let mut told = [[[false; 3]; 3]; 2];
        let mut takes_part = |message: &Message| {
            let (from, to) = (message.from.at(), message.to.at());
            let mut part = message.forwards.contains(id);
            for (sign, first, last) in &message.places {
                // Ignore messages sent before the write-set was sent: they refer to a different entry with the same index.
                part |= match sign {
                    // Ignore an append if the receiver has already acknowledged the entry.
                    Sign::Append if (*first..=*last).contains(place) && !told[0][to][from] => {
                        sent[from][to] = true;
                        true
                    }
                    Sign::AppendAck => {
                        sent[to][from] && last >= place && !std::mem::replace(&mut told[0][from][to], true)
                    }
                    Sign::Stable => {
                        sent[from][to] && last >= place && !std::mem::replace(&mut told[1][from][to], true)
                    }
                    _ => false,
                };
            }
            part
        };
        self.messages.iter().enumerate().filter(|(_, m)| takes_part(m)).map(|(at, _)| at).collect()
    }
}
