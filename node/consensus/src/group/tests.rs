//! Tests of a whole group: three nodes in one test environment, the [`Table`]. Scenarios are written as
//! scripts; see [`scripts`].

use super::*;
use crate::Consensus;
use plait_base::Bytes;

mod busy;
mod quiet;
mod scripts;
mod strange;
mod table;
mod words;

use table::{Answer, Happening, Table, carried, config, slot};

#[test]
fn an_epoch_that_is_not_on_the_disk_yet_is_told_to_nobody() {
    let mut table = Table::running();
    let boot = Boot { now: table.now, disk: &table.disks[&slot(1)], checkpoint: None };
    let node = Consensus::open(config(slot(1)), boot).expect("the disk is whole");
    let first = table.nodes[&slot(1)].durable_epoch();
    assert_eq!(node.epoch().starts(), first.starts() + 1, "it is the second start");
    assert_eq!(node.durable_epoch(), BootEpoch(0), "and the third may have the second one's number");
    table.start(slot(1));
    let node = &table.nodes[&slot(1)];
    assert_eq!((node.durable_epoch(), node.epoch().starts()), (node.epoch(), first.starts() + 1));
}

#[test]
fn a_group_at_rest_writes_its_marks_and_then_nothing() {
    let mut table = Table::running();
    table.propose(slot(1), "the last write for now");
    table.pass(Duration::from_millis(200));
    let before = table.disks.clone();
    table.pass(Duration::from_secs(2));
    assert!(table.disks == before, "nothing more is written");
    for node in table.nodes.values() {
        let group = &node.as_member().group;
        assert!(!group.wal.wants_mark(&group.witnesses));
    }
}

#[test]
fn a_raft_message_survives_its_codec() {
    let mut m = raft::eraftpb::Message::default();
    m.set_msg_type(raft::eraftpb::MessageType::MsgAppend);
    (m.from, m.to, m.term, m.log_term, m.index, m.commit) = (257, 258, 9, 8, 41, 40);
    let mut e = raft::eraftpb::Entry::default();
    (e.index, e.term, e.data) = (42, 9, Bytes::from_static(b"group"));
    m.entries.push(e);
    m.reject = true;
    m.reject_hint = 3;
    // A read-index request is an entry with neither a term nor an index.
    let mut question = raft::eraftpb::Message::default();
    question.set_msg_type(raft::eraftpb::MessageType::MsgReadIndex);
    (question.from, question.to) = (257, 258);
    question
        .entries
        .push(raft::eraftpb::Entry { data: Bytes::from_static(b"context"), ..Default::default() });
    let messages = [m, question].map(|m| Message::Raft(Box::new(m))).into();
    let from = Some(MemberId::first(slot(1)));
    let envelope = Envelope { from, confirmed: Default::default(), stored: Index(7), messages };
    assert_eq!(carried(slot(1), &envelope), Ok(envelope));
}

/// Writes for a while, with slow disks on the nodes in `slow`. Returns the final leader.
fn leader_after_writing(slow: &[u8]) -> Slot {
    let mut table = Table::running();
    table.slow = slow.iter().map(|n| (slot(*n), Duration::from_millis(150))).collect();
    for _ in 0..20 {
        table.propose(slot(2), "one of many");
        table.pass(Duration::from_millis(50));
    }
    let led_by = table.leader();
    table.slow.clear();
    table.pass(Duration::from_secs(20));
    assert!(table.states.values().all(|state| state.ops.len() == 20), "nothing is lost");
    led_by
}

#[test]
fn a_slow_disk_costs_a_leader_its_place_only_if_another_node_is_quicker() {
    assert_ne!(leader_after_writing(&[1]), slot(1));
    assert_eq!(leader_after_writing(&[2]), slot(1));
    assert_eq!(leader_after_writing(&[3]), slot(1));
    assert_eq!(leader_after_writing(&[1, 2, 3]), slot(1), "nobody is quicker");
}

/// Proposes an operation every five milliseconds, for ten ticks.
fn write_on(table: &mut Table) {
    for _ in 0..50 {
        table.propose(slot(1), "one of many");
        table.pass(Duration::from_millis(5));
    }
}

#[test]
fn the_disk_of_one_follower_is_waited_for_and_the_other_writes_at_its_ticks() {
    let mut table = Table::running();
    table.pass(Duration::from_millis(200));
    let before = Slot::ALL.map(|slot| table.nodes[&slot].as_member().token);
    write_on(&mut table);
    let writes: Vec<u64> = Slot::ALL
        .iter()
        .zip(before)
        .map(|(slot, before)| table.nodes[slot].as_member().token - before)
        .collect();
    assert!(writes[0] >= 50 && writes[1] >= 50 && writes[2] <= 11, "{writes:?}");
    let applied = table.nodes[&slot(1)].applied_index();
    assert!(Slot::ALL.into_iter().all(|slot| table.stable(slot) == applied), "all apply at once");
    assert!(table.nodes[&slot(3)].durable_index() < applied, "also the node that has yet to write it");
    table.pass(Duration::from_millis(25));
    assert_eq!(table.nodes[&slot(3)].durable_index(), applied);
}

#[test]
fn a_follower_that_is_waited_for_and_does_not_answer_is_replaced_by_the_other() {
    for silent in [2, 3] {
        let mut table = Table::running();
        table.pass(Duration::from_millis(200));
        table.slow.insert(slot(silent), Duration::from_secs(2));
        write_on(&mut table);
        table.pass(Duration::from_millis(50));
        let (leader, other) = (&table.nodes[&slot(1)], slot(5 - silent));
        assert_eq!(leader.applied_index(), leader.commit());
        assert_eq!(table.states[&slot(1)].ops.len(), 50, "two disks are enough");
        let token = table.nodes[&other].as_member().token;
        write_on(&mut table);
        assert!(table.nodes[&other].as_member().token - token >= 50, "n{silent} is not waited for any more");
    }
}
