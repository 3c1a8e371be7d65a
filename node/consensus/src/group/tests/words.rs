//! Formats the events of a test as the output lines of a script.

use super::table::{Answer, Happening};
use super::*;
use raft::eraftpb::{Message as RaftMessage, MessageType};

fn text(op: &Bytes) -> std::borrow::Cow<'_, str> {
    String::from_utf8_lossy(op)
}

/// Formats an event as one line; `None` if scripts do not show the event.
pub fn line(happening: &Happening) -> Option<String> {
    Some(match happening {
        Happening::Sent { from, to, messages, arrives } => {
            let messages: Vec<String> = messages.iter().map(message).collect();
            let lost = if *arrives { "" } else { " (lost)" };
            format!("{from} -> {to}: {}{lost}", messages.join("; "))
        }
        Happening::Event(slot, event) => format!("{slot} {}", what(*slot, event)?),
        Happening::Read(slot) => format!("{slot} reads old entries back from its disk"),
        Happening::Applied(slot, op) => format!("{slot} applies {}", text(op)),
        Happening::CopyIgnored(slot, op) => format!("{slot} ignores a second copy of {}", text(op)),
        Happening::Answered(slot, op, answer) => {
            let answer = match answer {
                Answer::Yes => "yes",
                Answer::No => "no, it was never sent to a leader",
                Answer::Unknown => "unknown, its outcome did not arrive in time",
            };
            format!("{slot} answers the client of {}: {answer}", text(op))
        }
        Happening::Reseeded(slot, why) => format!("{slot} must start empty: {why}"),
    })
}

fn what(slot: Slot, event: &Event) -> Option<String> {
    Some(match event {
        Event::Started { last, .. } => format!("starts; its log ends at entry {last}"),
        Event::TornTailCut { .. } => "cuts a write that was not finished off its log".to_owned(),
        Event::Campaigned { term } => format!("asks for votes in term {term}"),
        Event::Elected { term } => format!("is elected leader of term {term}"),
        Event::SteppedDown { term } => format!("stops leading, in term {term}"),
        Event::HandedOver { to, why } => format!("hands its leadership to {to}: {why}"),
        Event::LeaderChanged { leader: None, .. } => "knows of no leader".to_owned(),
        Event::LeaderChanged { leader: Some(leader), .. } if *leader == slot => return None,
        Event::LeaderChanged { leader: Some(leader), .. } => format!("follows {leader}"),
        Event::LeaseUsable { .. } => "has a lease".to_owned(),
        Event::LeaseLost { why, .. } => format!("has no lease any more: {why}"),
        Event::LeaseRefused { slot, lag, .. } => format!("refuses a lease to {slot}, which lags by {lag}"),
        Event::PredecessorAwaited { applied, .. } => {
            format!("has applied entry {applied} and waits: leases of the last leader may still run")
        }
        Event::DeathProved { slot, .. } => format!("no longer waits for the lease of {slot}, which is dead"),
        Event::MemberRemoved { member } => format!("removes {member} from the group"),
        Event::LearnerAdded { member } => format!("adds {member} to the group, as a learner"),
        Event::VoterAdded { member } => format!("makes {member} a voter"),
        Event::Welcomed { member } => format!("joins as {member}"),
        Event::Bootstrapped { .. } => "is told that the other two are lost for ever".to_owned(),
        Event::LogCut { below } => format!("cuts its log before entry {below}"),
        Event::SnapshotInstalled { index } => format!("installs a snapshot as of entry {index}"),
        Event::Vouched { by } => match by[..] {
            [] => "takes part; it is alone".to_owned(),
            [one] => format!("takes part on the word of {one}"),
            _ => return None,
        },
        Event::Unresolved { .. } => return None,
        other => format!("reports {other:?}"),
    })
}

fn message(message: &Message) -> String {
    match message {
        Message::Raft(message) => raft(message),
        Message::Forward(proposals) => {
            let texts: Vec<_> = proposals.iter().map(|proposal| text(&proposal.op)).collect();
            format!("please order {}", texts.join(", "))
        }
        Message::Taken { .. } => "I have your proposals".to_owned(),
        Message::LeaseAsk { .. } => "please grant me a lease".to_owned(),
        Message::LeaseGrant { .. } => "lease granted".to_owned(),
        Message::Applied { index, .. } => format!("I have applied entry {index}"),
        Message::Stable { index, .. } => format!("entry {index} is stable"),
        Message::Join { .. } => "please let me join".to_owned(),
        Message::Welcome { incarnation, .. } => format!("join as incarnation {incarnation}"),
        Message::WhoAmI { .. } => "what do you know of my log?".to_owned(),
        Message::YouAre { known, .. } => format!("I know of your log up to record {}", known.record),
    }
}

fn raft(m: &RaftMessage) -> String {
    match m.get_msg_type() {
        MessageType::MsgAppend => match (m.entries.first(), m.entries.last()) {
            (Some(first), Some(last)) if first.index == last.index => format!("append entry {}", first.index),
            (Some(first), Some(last)) => format!("append entries {} to {}", first.index, last.index),
            _ => format!("entry {} is committed", m.commit),
        },
        MessageType::MsgAppendResponse if m.reject => format!("I lack entry {}", m.index),
        MessageType::MsgAppendResponse => format!("entry {} is on my disk", m.index),
        MessageType::MsgRequestPreVote => format!("would you vote for me in term {}?", m.term),
        MessageType::MsgRequestPreVoteResponse if m.reject => "I would not".to_owned(),
        MessageType::MsgRequestPreVoteResponse => "I would".to_owned(),
        MessageType::MsgRequestVote => format!("vote for me in term {}", m.term),
        MessageType::MsgRequestVoteResponse if m.reject => "you do not get my vote".to_owned(),
        MessageType::MsgRequestVoteResponse => "you have my vote".to_owned(),
        MessageType::MsgHeartbeat => "heartbeat".to_owned(),
        MessageType::MsgHeartbeatResponse => "heartbeat answered".to_owned(),
        MessageType::MsgTimeoutNow => "stand for election now".to_owned(),
        MessageType::MsgSnapshot => {
            format!("take my snapshot as of entry {}", m.get_snapshot().get_metadata().index)
        }
        other => format!("{other:?}"),
    }
}
