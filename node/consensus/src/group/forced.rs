//! Forced recovery: one node becomes the whole group, after the majority was lost for good.
//!
//! At its start the node appends changes of membership to its own log, in a new term, and declares the whole log
//! committed. The changes make it a voter and remove everybody else who is a member at the end of the log. After that
//! it is an ordinary node with an ordinary log, so a restart, or a node that joins and replays the log, passes through
//! the same members.
//! Source: etcd's `--force-new-cluster` works in this way.

use super::membership::{self, change};
use crate::log::to_raft;
use crate::members::Members;
use crate::wal::LogEntry;
use crate::zoo::{self, Bug};
use plait_base::{Index, MemberId, Term};
use raft::eraftpb::ConfChangeType;

/// The entries of `term` that leave `member` as the only voter. `members` are the members before `entries`, which
/// are the rest of the log. `last` is the index of the log's last entry.
pub(super) fn entries(
    member: MemberId,
    mut members: Members,
    entries: &[LogEntry],
    last: Index,
    term: Term,
) -> Vec<LogEntry> {
    if !zoo::on(Bug::BootstrapFromCheckpoint) {
        entries.iter().for_each(|entry| membership::follow(&mut members, &to_raft(entry)));
    }
    let promotion = (!members.is_voter(member)).then_some((ConfChangeType::AddNode, member));
    let others = members.voters.iter().chain(&members.learners).rev().filter(|other| **other != member);
    let changes = promotion.into_iter().chain(others.map(|other| (ConfChangeType::RemoveNode, *other)));
    let entry = |((kind, member), index)| {
        let data =
            protobuf::Message::write_to_bytes(&change(kind, member, 0)).expect("a change can be encoded");
        LogEntry { index: Index(index), term, kind: 1, data: data.into() }
    };
    changes.zip(last.0 + 1..).map(entry).collect()
}
