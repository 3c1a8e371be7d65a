//! Puts a message into plain words, as its sender would say it.

use crate::message::Message;
use plait_base::Room;
use raft::eraftpb::{self, MessageType};

impl Message {
    /// The kinds of [`say`](Self::say), the most telling one first.
    pub const KINDS: [&str; 15] = [
        "vote-request",
        "vote",
        "pre-vote",
        "pre-vote-answer",
        "hand-over",
        "entries",
        "write",
        "ack",
        "commit",
        "lease",
        "lease-request",
        "heartbeat",
        "stable",
        "applied",
        "other",
    ];

    /// The kind of the message, and what it says.
    pub fn say(&self) -> (&'static str, String) {
        let of = |room: &Room| if *room == Room::Store { "database".to_owned() } else { room.to_string() };
        match self {
            Message::Raft(message) => of_raft(message),
            Message::Forward(all) if all.len() == 1 => ("write", "Put this write into the log.".into()),
            Message::Forward(all) => ("write", format!("Put these {} writes into the log.", all.len())),
            Message::Taken { .. } => ("other", "I have got your writes, so don't send them again.".into()),
            Message::LeaseAsk { room, applied, .. } => (
                "lease-request",
                format!("May I read the {} by myself? I have applied entry {applied}.", of(room)),
            ),
            Message::LeaseGrant { room, floor, .. } => (
                "lease",
                format!(
                    "You may read the {} once you have applied entry {floor}. The lease counts from your request.",
                    of(room)
                ),
            ),
            Message::Applied { room, index, .. } => {
                ("applied", format!("I have applied entry {index} to the {}.", of(room)))
            }
            Message::Stable { room, index } => (
                "stable",
                format!(
                    "All who may read the {} have applied entry {index}, so you may acknowledge it.",
                    of(room)
                ),
            ),
            Message::Join { .. } => ("other", "My disk is empty. May I join?".into()),
            Message::Welcome { .. } => {
                ("other", "Join as a new member. You get a vote when you have caught up.".into())
            }
            Message::WhoAmI { .. } => {
                ("other", "I have just started. How far did my log reach, as far as you know?".into())
            }
            Message::YouAre { .. } => {
                ("other", "This is how far your log reached. If it is shorter now, don't vote.".into())
            }
        }
    }
}

fn of_raft(message: &eraftpb::Message) -> (&'static str, String) {
    use MessageType::*;
    let eraftpb::Message { term, index, log_term, commit, reject, .. } = *message;
    let log = format!("My log ends with entry {index} of term {log_term}.");
    let committed = format!("Entries up to {commit} are committed.");
    match (message.get_msg_type(), reject) {
        (MsgRequestPreVote, _) => {
            ("pre-vote", format!("I hear no leader. Would you vote for me in term {term}? {log}"))
        }
        (MsgRequestPreVoteResponse, false) => {
            ("pre-vote-answer", format!("Yes, I would vote for you in term {term}. That is no promise."))
        }
        (MsgRequestPreVoteResponse, true) => {
            ("pre-vote-answer", format!("No: my log or my term ({term}) is ahead of yours."))
        }
        (MsgRequestVote, _) => ("vote-request", format!("Vote for me in term {term}. {log}")),
        (MsgRequestVoteResponse, false) => ("vote", format!("You have my one vote of term {term}.")),
        (MsgRequestVoteResponse, true) => {
            ("vote", format!("No: I have given my vote of term {term} away, or my log is ahead of yours."))
        }
        (MsgAppend, _) => {
            let which = match message.entries.as_slice() {
                [] => return ("commit", committed),
                [one] => format!("entry {}", one.index),
                [first, .., last] => format!("entries {} to {}", first.index, last.index),
            };
            (
                "entries",
                format!(
                    "I lead term {term}. Store {which}, if your entry {index} is of term {log_term}. {committed}"
                ),
            )
        }
        (MsgAppendResponse, false) => ("ack", format!("My disk has the log up to entry {index}.")),
        (MsgAppendResponse, true) => {
            ("ack", format!("No: I lack your entry {index}. Try again after entry {}.", message.reject_hint))
        }
        (MsgHeartbeat, _) => ("heartbeat", format!("I still lead term {term}. {committed}")),
        (MsgHeartbeatResponse, _) => ("heartbeat", format!("I still follow you in term {term}.")),
        (MsgTimeoutNow, _) => ("hand-over", "Take over the lead: stand for election now.".into()),
        (MsgSnapshot, _) => {
            ("other", "My log no longer has what you lack. Fetch a copy of all my data.".into())
        }
        (MsgReadIndex, _) => ("other", "Which entry must I have applied before I read?".into()),
        (MsgReadIndexResp, _) => ("other", format!("Read when you have applied entry {index}.")),
        (kind, _) => ("other", format!("{kind:?}")),
    }
}
