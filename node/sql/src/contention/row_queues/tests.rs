//! Tests of three nodes' row locks together with a leader's queues.

use super::*;
use crate::contention::row_locks::{RowLock, RowLockTable};
use plait_base::{Mono, Slot};
use plait_store::{LockMode, TableId};
use std::time::Duration;

const T: TableId = TableId(1);
const PATIENCE: Duration = Duration::from_millis(600);

struct Nodes {
    tables: [RowLockTable; 3],
    applied: [u64; 3],
    /// Nodes whose messages are lost, in both directions.
    is_cut: [bool; 3],
    arbiter: Arbiter,
    now: Mono,
}

impl Nodes {
    fn new() -> Nodes {
        let mut tables: [RowLockTable; 3] = Default::default();
        tables.iter_mut().for_each(|table| table.cluster = Member::new(PATIENCE));
        Nodes { tables, applied: [0; 3], is_cut: [false; 3], arbiter: Arbiter::default(), now: Mono(1) }
    }

    fn deliver(&mut self) {
        for slot in Slot::ALL {
            let letters = self.tables[slot.at()].letters(Seqno(self.applied[slot.at()]));
            for letter in letters.into_iter().filter(|_| !self.is_cut[slot.at()]) {
                self.arbiter.take(self.now, slot, letter);
            }
        }
        for (to, answer) in self.arbiter.answers().into_iter().filter(|(to, _)| !self.is_cut[to.at()]) {
            self.tables[to.at()].cluster.take(self.now, answer, Seqno(self.applied[to.at()]));
        }
    }

    fn pass(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.now = self.now + Duration::from_millis(25);
            self.tables.iter_mut().for_each(|table| table.tick(self.now));
            self.arbiter.tick(self.now, PATIENCE);
            self.deliver();
        }
    }

    /// Reads a row `FOR UPDATE`. Returns true if the session has to wait.
    fn lock(&mut self, node: usize, session: u64, key: &[u8]) -> bool {
        assert_eq!(self.tables[node].ask(session, T, key), RowLock::Held);
        self.ask(node, session, key, LockMode::Exclusive)
    }

    fn ask(&mut self, node: usize, session: u64, key: &[u8], mode: LockMode) -> bool {
        let cluster = &mut self.tables[node].cluster;
        if let Some(rows) = cluster.missing(self.now, session, vec![(T, key.to_vec(), mode)]) {
            cluster.ask(self.now, session, rows);
        }
        self.deliver();
        self.waits(node, session)
    }

    fn waits(&self, node: usize, session: u64) -> bool {
        self.tables[node].cluster.waits(session)
    }

    fn end(&mut self, node: usize, session: u64) {
        self.tables[node].release(session);
        self.deliver();
    }
}

#[test]
fn a_row_goes_from_node_to_node_with_its_last_commit() {
    let mut nodes = Nodes::new();
    assert!(!nodes.lock(0, 1, b"a") && nodes.lock(1, 1, b"a") && nodes.lock(2, 1, b"a"));
    nodes.pass(200);
    assert!(nodes.waits(1, 1), "a holder that lives keeps its row");
    nodes.applied[0] = 7;
    nodes.end(0, 1);
    assert!(nodes.waits(1, 1), "its node lacks the commit");
    nodes.tables[1].cluster.applied(Seqno(7));
    assert!(nodes.tables[1].called() == [1] && nodes.waits(2, 1));
    nodes.tables[2].leave(1);
    nodes.deliver();
    nodes.end(1, 1);
    assert!(!nodes.lock(0, 1, b"a"), "a session that has left the line does not get the row");
    nodes.end(0, 1);
    nodes.end(2, 1);
    assert!(nodes.arbiter.is_empty());
}

#[test]
fn a_cycle_over_two_nodes_is_refused_at_once() {
    let mut nodes = Nodes::new();
    assert!(!nodes.lock(0, 1, b"a") && !nodes.lock(1, 1, b"b") && nodes.lock(0, 1, b"b"));
    nodes.lock(1, 1, b"a");
    assert!(nodes.tables[1].cluster.take_deadlock(1) && nodes.waits(0, 1));
    nodes.end(1, 1);
    assert!(!nodes.waits(0, 1));
}

#[test]
fn a_cycle_through_plain_writes_of_one_node_is_refused_at_the_next_tick() {
    let mut nodes = Nodes::new();
    assert!(!nodes.lock(0, 1, b"a") && !nodes.lock(1, 1, b"b") && nodes.lock(1, 1, b"a"));
    // On the first node, session 1 waits for session 2, which waits for 3, which waits for the second node.
    let table = &mut nodes.tables[0];
    assert_eq!([table.ask(2, T, b"x"), table.ask(3, T, b"y")], [RowLock::Held; 2]);
    assert_eq!([table.ask(1, T, b"x"), table.ask(2, T, b"y")], [RowLock::Waits; 2]);
    assert!(nodes.lock(0, 3, b"b"));
    nodes.pass(1);
    assert!(nodes.tables[0].cluster.take_deadlock(3) && nodes.waits(1, 1));
}

#[test]
fn silence_frees_the_rows_of_a_node_and_its_own_waiters() {
    let mut nodes = Nodes::new();
    assert!(
        !nodes.lock(0, 1, b"a")
            && nodes.lock(1, 1, b"a")
            && !nodes.lock(2, 1, b"b")
            && nodes.lock(0, 2, b"b")
    );
    nodes.is_cut[0] = true;
    nodes.pass(10);
    assert!(nodes.waits(1, 1) && nodes.waits(0, 2));
    nodes.pass(20);
    assert!(!nodes.waits(1, 1) && !nodes.waits(0, 2));
}

#[test]
fn a_lost_request_and_a_lost_release_are_made_up_for() {
    let mut nodes = Nodes::new();
    assert!(!nodes.lock(0, 1, b"a") && !nodes.lock(0, 2, b"b"));
    nodes.is_cut = [true; 3];
    assert!(nodes.lock(1, 1, b"a"));
    nodes.end(0, 1);
    nodes.is_cut = [false; 3];
    nodes.pass(7);
    assert!(!nodes.waits(1, 1) && nodes.lock(2, 1, b"a"));
}

#[test]
fn shared_holders_keep_out_a_writer_and_those_behind_it() {
    use LockMode::{Shared, Update};
    let mut nodes = Nodes::new();
    assert!(!nodes.ask(0, 1, b"a", Shared) && !nodes.ask(1, 1, b"a", Shared));
    assert!(nodes.ask(2, 1, b"a", Update) && nodes.ask(0, 2, b"a", Shared));

    nodes.end(0, 1);
    assert!(nodes.waits(2, 1));
    nodes.end(1, 1);
    assert!(!nodes.waits(2, 1) && nodes.waits(0, 2));
    nodes.end(2, 1);
    assert!(!nodes.waits(0, 2));
}

#[test]
fn two_shared_holders_that_both_write_are_in_a_deadlock() {
    let mut nodes = Nodes::new();
    assert!(!nodes.ask(0, 1, b"a", LockMode::Shared) && !nodes.ask(1, 1, b"a", LockMode::Shared));
    assert!(nodes.ask(0, 1, b"a", LockMode::Update) && !nodes.ask(1, 1, b"a", LockMode::Update));
    assert!(nodes.tables[1].cluster.take_deadlock(1));

    nodes.end(1, 1);
    assert!(!nodes.waits(0, 1));
    nodes.end(0, 1);
    assert!(nodes.arbiter.is_empty());
}
