//! Tests of entries that are slow to apply, and of proposals that wait for such an entry or for a leader.

use super::*;
use plait_base::Room;

fn may_all_read(table: &Table) -> bool {
    table.nodes.keys().all(|slot| table.may_read(*slot).is_ok())
}

/// A group that has begun to apply a slow entry.
fn busy_table() -> Table {
    let mut table = Table::running();
    table.busy.extend(Slot::ALL);
    table.propose(slot(2), "an ALTER that copies a large table");
    table.settle();
    table
}

#[test]
fn a_long_apply_costs_nobody_a_lease_and_makes_no_outcome_unknown() {
    let mut table = busy_table();
    for n in 1..=3 {
        table.propose(slot(n), "a commit behind it");
    }
    // The loop lasts longer than any lease, and longer than a proposal may wait to enter the log.
    for _ in 0..60 {
        table.pass(Duration::from_millis(50));
        assert!(may_all_read(&table));
    }
    assert!(table.answers.is_empty(), "everybody waits");
    table.busy.clear();
    table.apply();
    table.pass(Duration::from_millis(50));
    assert!(table.answers.len() == 4 && table.answers.values().all(|answer| *answer == Answer::Yes));
    let copies = table.log.iter().filter(|happening| matches!(happening, Happening::CopyIgnored(..)));
    assert_eq!(copies.count(), 0, "nothing was sent twice");
    assert!(table.nodes.values().all(|node| node.waiting() == 0));
    assert!(may_all_read(&table));
}

#[test]
fn a_node_that_lost_its_lease_by_a_hiccup_need_not_wait_for_the_end_of_a_long_apply() {
    let mut table = busy_table();
    table.pass(Duration::from_millis(400));
    // One node is paused for longer than half a lease.
    let mut away = table.nodes.remove(&slot(3)).expect("it is up");
    table.pass(Duration::from_millis(200));
    away.tick(table.now);
    assert!(away.may_read(table.now, Room::Store).is_err(), "its lease is void");
    table.nodes.insert(slot(3), away);
    table.pass(Duration::from_millis(250));
    assert!(may_all_read(&table));
}

#[test]
fn an_ordered_commit_has_a_bound_too() {
    let mut table = busy_table();
    let id = table.propose(slot(1), "a commit behind it");
    table.pass(Duration::from_secs(59));
    assert!(table.answers.is_empty());
    table.pass(Duration::from_secs(2));
    assert_eq!(table.answers.get(&id), Some(&Answer::Unknown));
}

#[test]
fn a_node_that_is_cut_off_gives_up_what_it_has_sent_and_an_election_is_waited_for() {
    let mut table = Table::running();
    table.stop(slot(1));
    let sent = table.propose(slot(2), "to a leader that is dead");
    table.pass(Duration::from_millis(700));
    assert_ne!(table.answers.get(&sent), Some(&Answer::Unknown), "it found the new leader");
    let rest = table.leader();
    let other = slot(5 - rest.get());
    let id = table.propose(other, "to a leader that dies");
    // The proposal leaves this node but does not arrive.
    table.cut.insert((other, rest));
    table.settle();
    table.stop(rest);
    table.pass(Duration::from_millis(300));
    assert_eq!(table.answers.get(&id), None);
    assert!(!table.nodes[&other].is_cut_off(table.now), "it may be an election");
    table.pass(Duration::from_millis(800));
    assert_eq!(table.answers.get(&id), Some(&Answer::Unknown));
    assert!(table.nodes[&other].is_cut_off(table.now));
}

/// Returns the `Origin` (proposer state) of slot 2 after it has sent one proposal of size `bytes`. The
/// proposal went to slot 1, in term 3, at time 1 s.
fn sent(bytes: usize) -> Origin {
    let mut origin = Origin::new(slot(2), BootEpoch(1), 100);
    origin.propose(Room::Store, vec![0; bytes].into(), at(9000)).expect("there is room");
    assert_eq!(origin.hand_over(slot(1), Term(3), at(1000), PATIENCE).len(), 1);
    origin
}

const PATIENCE: Duration = Duration::from_millis(500);

fn at(ms: u64) -> Mono {
    Mono(0) + Duration::from_millis(ms)
}

#[test]
fn only_what_was_lost_is_sent_again() {
    let mut origin = sent(10);
    assert!(origin.hand_over(slot(1), Term(3), at(1400), PATIENCE).is_empty());
    assert_eq!(origin.hand_over(slot(1), Term(3), at(1600), PATIENCE).len(), 1, "nobody said that he has it");
    origin.taken(slot(1), Term(3), BootEpoch(1), &[(Room::Store, 1)]);
    assert!(origin.hand_over(slot(1), Term(3), at(8000), PATIENCE).is_empty());
    origin.lost(slot(1));
    assert!(origin.hand_over(slot(1), Term(3), at(8000), PATIENCE).is_empty(), "it had arrived");
    assert_eq!(origin.hand_over(slot(3), Term(4), at(8000), PATIENCE).len(), 1, "its leader lost its place");
    origin.taken(slot(1), Term(3), BootEpoch(1), &[(Room::Store, 1)]);
    origin.lost(slot(3));
    assert_eq!(
        origin.hand_over(slot(3), Term(4), at(8001), PATIENCE).len(),
        1,
        "a late receipt says nothing"
    );
}

#[test]
fn a_large_proposal_is_given_time_for_its_way() {
    let mut origin = sent(32 << 20);
    assert!(origin.hand_over(slot(1), Term(3), at(5400), PATIENCE).is_empty(), "32 MiB at 8 MiB/s");
    assert_eq!(origin.hand_over(slot(1), Term(3), at(5600), PATIENCE).len(), 1);
    origin.lost(slot(1));
    assert_eq!(origin.hand_over(slot(1), Term(3), at(5601), PATIENCE).len(), 1, "the connection broke");
}

#[test]
fn quiet_entries_reach_the_third_node_at_the_next_tick_or_with_any_other_entry() {
    let mut table = Table::running();
    table.pass(Duration::from_millis(500));
    // Nothing is applied, because this harness would report each entry as a change of the store.
    table.busy.extend(Slot::ALL);
    let lag = |table: &Table| table.nodes[&slot(1)].commit().0 - table.nodes[&slot(3)].commit().0;
    let append_five = |table: &mut Table| {
        for _ in 0..5 {
            table.nodes.get_mut(&slot(1)).expect("it is up").append(Room::Cache, "a batch".into());
            table.settle();
        }
        assert_eq!(lag(table), 5, "two nodes commit them");
    };
    append_five(&mut table);
    table.pass(Duration::from_millis(25));
    assert_eq!(lag(&table), 0);
    append_five(&mut table);
    table.propose(slot(1), "a transaction");
    table.settle();
    assert_eq!(lag(&table), 0);
}

#[test]
fn a_slow_disk_makes_a_node_hand_over_at_most_once_a_minute() {
    let mut table = Table::running();
    for (rest, hands_over) in [(1, true), (1, false), (60, true)] {
        table.slow.clear();
        table.pass(Duration::from_secs(rest));
        if table.leader() != slot(1) {
            // With the other follower behind, only n1 can take over.
            let leader = table.leader();
            let other = leader.others().find(|other| *other != slot(1)).expect("there are three");
            table.kill(other);
            table.propose(leader, "ahead");
            table.pass(Duration::from_millis(100));
            table.nodes.get_mut(&leader).expect("it is up").hand_over(plait_base::Index::ZERO, "a test");
            table.start(other);
            table.pass(Duration::from_secs(1));
        }
        assert_eq!(table.leader(), slot(1));
        table.slow.insert(slot(1), Duration::from_millis(500));
        table.propose(slot(1), "slow");
        table.pass(Duration::from_secs(1));
        assert_eq!(table.leader() != slot(1), hands_over);
    }
}

#[test]
fn the_lead_goes_to_the_named_node_or_stays() {
    let mut table = Table::running();
    let hand_over = |table: &mut Table, to| {
        let leader = table.leader();
        let leader = table.nodes.get_mut(&leader).expect("it is up");
        leader.hand_over_to(Some(slot(to)), plait_base::Index::ZERO, "a test");
        table.pass(Duration::from_secs(2));
        table.leader()
    };
    for to in [2, 1, 3, 1, 2, 3, 2, 2] {
        assert_eq!(hand_over(&mut table, to), slot(to));
    }
    table.kill(slot(1));
    table.pass(Duration::from_secs(2));
    assert_eq!(hand_over(&mut table, 1), slot(2));
}
