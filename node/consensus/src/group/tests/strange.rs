//! Messages that a correct node would never send, and one message that raft-rs built incorrectly.

use super::*;
use plait_base::Room;
use proptest::prelude::*;
use raft::eraftpb::{ConfState, Entry, EntryType, Message as RaftMessage, MessageType, Snapshot};

fn envelope(from: Slot, messages: Vec<Message>) -> Envelope {
    let (from, confirmed) = (Some(MemberId::first(from)), Default::default());
    Envelope { from, confirmed, stored: Index::ZERO, messages }
}

fn raft_message(kind: MessageType, from: Slot, to: Slot, term: u64) -> RaftMessage {
    let mut m = RaftMessage::default();
    m.set_msg_type(kind);
    (m.from, m.to, m.term) = (MemberId::first(from).raft(), MemberId::first(to).raft(), term);
    m
}

/// Runs one step on the node `by`, and returns the messages that it sends to the node `to`.
fn said(table: &mut Table, by: Slot, to: Slot) -> Vec<Message> {
    let mut effects = Vec::new();
    let node = table.nodes.get_mut(&by).expect("it is up");
    node.flush(table.now, &mut effects);
    node.frames(&mut effects);
    let mut messages = Vec::new();
    for effect in effects {
        match effect {
            Effect::Send { to: receiver, envelope, .. } if receiver == to => {
                messages.extend(envelope.messages);
            }
            Effect::Send { .. } | Effect::Event(_) => {}
            other => table.perform(by, other),
        }
    }
    messages
}

/// In one step, the leader learns that a follower is alive and that the follower lacks an earlier entry. With
/// batching, raft-rs would add the missing entries to a pending empty append message. That message has the
/// wrong log position for these entries.
#[test]
fn entries_follow_the_place_that_their_append_names() {
    let mut table = Table::running();
    let (leader, follower) = (slot(1), slot(3));
    let matched = table.nodes[&leader].commit().0;
    table.cut.insert((leader, follower));
    for _ in 0..3 {
        table.propose(leader, "lost on its way");
        table.settle();
    }
    let term = table.nodes[&leader].term().0;
    let alive = raft_message(MessageType::MsgHeartbeatResponse, follower, leader, term);
    let mut lacks = raft_message(MessageType::MsgAppendResponse, follower, leader, term);
    (lacks.reject, lacks.index, lacks.reject_hint, lacks.log_term) = (true, matched + 3, matched, term);
    let messages = [alive, lacks].map(|m| Message::Raft(Box::new(m))).into();
    let now = table.now;
    table.nodes.get_mut(&leader).expect("it is up").receive(now, follower, envelope(follower, messages));
    let mut entries = 0;
    for message in said(&mut table, leader, follower) {
        let Message::Raft(message) = message else { continue };
        for (entry, place) in message.entries.iter().zip(message.index + 1..) {
            assert_eq!(entry.index, place);
            entries += 1;
        }
    }
    assert_eq!(entries, 3, "it is sent what it lacks");
}

#[test]
fn a_term_that_is_impossibly_far_ahead_is_refused() {
    let mut table = Table::running();
    let term = table.nodes[&slot(1)].term();
    for far in [u64::MAX - 1, 1 << 62, term.0 + (1 << 41)] {
        let beat = raft_message(MessageType::MsgHeartbeat, slot(2), slot(1), far);
        let envelope = envelope(slot(2), vec![Message::Raft(Box::new(beat))]);
        let now = table.now;
        table.nodes.get_mut(&slot(1)).expect("it is up").receive(now, slot(2), envelope);
        table.pass(Duration::from_millis(100));
        assert_eq!(table.nodes[&slot(1)].term(), term);
    }
    let refused =
        |happening: &&Happening| matches!(happening, Happening::Event(_, Event::MessageRefused { .. }));
    assert_eq!(table.log.iter().filter(refused).count(), 3);
}

/// Numbers near the limits of the log, of the accepted range, and of the encoding.
fn number() -> impl Strategy<Value = u64> {
    let edge = prop_oneof![Just(1 << 40), Just(1 << 62), Just(u64::MAX - 4)];
    prop_oneof![6 => 0..12_u64, 1 => (edge, 0..4_u64).prop_map(|(edge, n)| edge + n)]
}

fn kind() -> impl Strategy<Value = MessageType> {
    use MessageType::*;
    prop::sample::select(vec![
        MsgAppend,
        MsgAppendResponse,
        MsgRequestVote,
        MsgRequestVoteResponse,
        MsgSnapshot,
        MsgHeartbeat,
        MsgHeartbeatResponse,
        MsgTimeoutNow,
        MsgReadIndex,
        MsgReadIndexResp,
        MsgRequestPreVote,
        MsgRequestPreVoteResponse,
    ])
}

fn any_slot() -> impl Strategy<Value = Slot> {
    prop::sample::select(Slot::ALL.to_vec())
}

fn entry() -> impl Strategy<Value = Entry> {
    let data = prop_oneof![Just(Vec::new()), prop::collection::vec(any::<u8>(), 0..12)];
    (any::<bool>(), number(), number(), data).prop_map(|(change, term, index, data)| {
        let mut entry = Entry { term, index, data: data.into(), ..Default::default() };
        entry.set_entry_type(if change { EntryType::EntryConfChange } else { EntryType::EntryNormal });
        entry
    })
}

fn snapshot() -> impl Strategy<Value = Snapshot> {
    let members = || prop::collection::vec(prop_oneof![Just(257), Just(258), Just(259), number()], 0..4);
    (number(), number(), members(), members()).prop_map(|(index, term, voters, learners)| {
        let mut snapshot = Snapshot::default();
        (snapshot.mut_metadata().index, snapshot.mut_metadata().term) = (index, term);
        let conf = ConfState { voters, learners, ..Default::default() };
        snapshot.mut_metadata().set_conf_state(conf);
        snapshot
    })
}

/// Any message that can be encoded. Half of the messages have consecutive entries, as real messages do.
fn raft_any() -> impl Strategy<Value = RaftMessage> {
    let numbers = prop::array::uniform7(number());
    let flags = (any::<bool>(), any::<bool>(), any::<bool>());
    (kind(), any_slot(), any_slot(), numbers, flags, prop::collection::vec(entry(), 0..3), snapshot())
        .prop_map(
            |(
                kind,
                from,
                to,
                [term, log_term, index, commit, commit_term, hint, wanted],
                flags,
                entries,
                snapshot,
            )| {
                let mut m = raft_message(kind, from, to, term);
                (m.log_term, m.index, m.commit, m.commit_term) = (log_term, index, commit, commit_term);
                (m.reject, m.reject_hint) = (flags.0, hint);
                m.request_snapshot = if flags.1 { 0 } else { wanted };
                m.entries = entries.into();
                if flags.2 {
                    for (entry, place) in m.entries.iter_mut().zip(1..) {
                        (entry.index, entry.term) = (index.saturating_add(place), log_term.max(1));
                    }
                }
                if kind == MessageType::MsgSnapshot {
                    m.set_snapshot(snapshot);
                }
                m
            },
        )
}

fn message() -> impl Strategy<Value = Message> {
    let (room, epoch) = (Room::Store, any::<u64>().prop_map(BootEpoch));
    let proposal = (any_slot(), epoch.clone(), number()).prop_map(|(slot, epoch, counter)| Proposal {
        id: ProposalId { slot, epoch, room: Room::Store, counter },
        op: Bytes::from_static(b"op"),
    });
    let lease = (any::<bool>(), number(), epoch.clone(), number(), number());
    prop_oneof![
        8 => raft_any().prop_map(|m| Message::Raft(Box::new(m))),
        1 => prop::collection::vec(proposal, 0..3).prop_map(Message::Forward),
        1 => (number(), epoch, prop::collection::vec(number(), 0..3)).prop_map(|(term, epoch, counters)| {
            let proposals = counters.into_iter().map(|counter| (Room::Store, counter)).collect();
            Message::Taken { term: Term(term), epoch, proposals }
        }),
        2 => lease.prop_map(move |(asks, term, epoch, counter, index)| match asks {
            true => Message::LeaseAsk { room, term: Term(term), epoch, counter, applied: Index(index) },
            false => Message::LeaseGrant { room, term: Term(term), epoch, counter, floor: Index(index) },
        }),
        1 => (number(), any::<u64>())
            .prop_map(move |(index, chain)| Message::Applied { room, index: Index(index), chain }),
        1 => number().prop_map(move |index| Message::Stable { room, index: Index(index) }),
        1 => (1..9_u64).prop_map(|nonce| Message::Join { nonce }),
        1 => (number(), any::<u32>()).prop_map(|(nonce, incarnation)| Message::Welcome { nonce, incarnation }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    /// No message may crash a node, either immediately or after a restart (through data left on disk).
    #[test]
    fn no_message_ends_a_node(strange in prop::collection::vec((any_slot(), message()), 1..12)) {
        let mut table = Table::running();
        table.strange = true;
        table.propose(slot(2), "one");
        table.settle();
        for (to, message) in strange {
            let from = match &message {
                Message::Raft(m) => MemberId::from_raft(m.from).expect("it names a member").slot,
                _ => slot(to.get() % 3 + 1),
            };
            let (now, envelope) = (table.now, carried(from, &envelope(from, vec![message])));
            if let Some((node, envelope)) = table.nodes.get_mut(&to).zip(envelope.ok()) {
                node.receive(now, from, envelope);
            }
            table.pass(Duration::from_millis(50));
        }
        table.pass(Duration::from_millis(400));
        Slot::ALL.into_iter().for_each(|slot| table.stop(slot));
        Slot::ALL.into_iter().for_each(|slot| table.start(slot));
        table.pass(Duration::from_millis(400));
    }
}
