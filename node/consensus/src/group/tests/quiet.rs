//! Tests of the messages that a busy group saves. Time stands still unless a test lets it pass, so an answer
//! without `pass` has waited for no tick.

use super::table::Happening;
use super::*;
use plait_base::Room;

const TICK: Duration = Duration::from_millis(25);

/// A group that has committed an entry since its last tick. n1 leads, and waits for the disk of n2.
fn busy_group() -> Table {
    let mut table = Table::running();
    table.pass(Duration::from_millis(500));
    commit(&mut table, 1);
    table
}

/// Commits an operation of this node's client, and returns the number of frames that it took.
fn commit(table: &mut Table, node: u8) -> usize {
    table.log.clear();
    let id = table.propose(slot(node), "x");
    table.settle();

    assert_eq!(table.answers.get(&id), Some(&Answer::Yes), "the client of n{node} waits");
    table.log.iter().filter(|happening| matches!(happening, Happening::Sent { .. })).count()
}

#[test]
fn a_commit_takes_six_frames_whichever_node_has_the_client() {
    let mut table = busy_group();
    for node in [2, 2, 3, 3, 1, 1] {
        assert_eq!(commit(&mut table, node), 6, "n{node}");
    }
}

#[test]
fn a_node_that_waits_for_the_entry_of_another_asks_for_the_reports() {
    for (writer, reader) in [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] {
        let mut table = busy_group();
        commit(&mut table, writer);
        let index = table.stable(slot(writer));
        assert!(table.stable(slot(reader)) < index, "nobody has told n{reader}");

        table.nodes.get_mut(&slot(reader)).expect("it is up").await_stable(Room::Store, index);
        table.settle();
        assert_eq!(table.stable(slot(reader)), index, "n{writer} wrote, and n{reader} reads");
    }
}

#[test]
fn every_node_knows_the_stable_index_after_a_tick() {
    let mut table = busy_group();
    commit(&mut table, 2);
    let index = table.stable(slot(2));

    table.pass(TICK);
    assert_eq!(Slot::ALL.map(|slot| table.stable(slot)), [index; 3]);
}

#[test]
fn without_the_third_node_neither_writers_nor_readers_wait_for_a_tick() {
    let mut table = busy_group();
    table.kill(slot(3));
    table.pass(Duration::from_millis(500));

    for (writer, reader) in [(2, 1), (2, 1), (1, 2), (1, 2), (2, 1)] {
        commit(&mut table, writer);
        let index = table.stable(slot(writer));
        table.nodes.get_mut(&slot(reader)).expect("it is up").await_stable(Room::Store, index);
        table.settle();
        assert_eq!(table.stable(slot(reader)), index);
    }
}

#[test]
fn a_follower_that_reports_late_on_purpose_keeps_its_lease() {
    let mut table = busy_group();
    for _ in 0..100 {
        commit(&mut table, 2);
        commit(&mut table, 2);
        table.pass(TICK);
        assert_eq!(table.may_read(slot(3)), Ok(()));
    }
}

#[test]
fn the_third_disk_takes_over_within_a_tick() {
    let mut table = busy_group();
    table.stop(slot(2));
    let before = table.nodes[&slot(1)].commit();
    table.propose(slot(1), "x");
    table.settle();
    assert_eq!(table.nodes[&slot(3)].last_index(), before, "the entry waits for its commit");

    table.pass(TICK);
    assert_eq!(table.nodes[&slot(1)].commit(), before.next());
}

#[test]
fn a_lost_acknowledgement_is_repeated() {
    let mut table = busy_group();
    table.kill(slot(3));
    table.pass(Duration::from_millis(500));
    table.cut.insert((slot(2), slot(1)));
    let id = table.propose(slot(1), "x");
    table.settle();
    assert_eq!(table.answers.get(&id), None);

    table.cut.clear();
    table.pass(TICK * 3);
    assert_eq!(table.answers.get(&id), Some(&Answer::Yes));
}
