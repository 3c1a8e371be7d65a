//! The order of waiting sessions, and the choice of a deadlock's victim.

use super::granted::LOCKS_MAX;
use super::*;
use LockMode::{Adding, Exclusive, Insert, Shared};

const T: TableId = TableId(1);

impl RowLockTable {
    /// Requests one row exclusively.
    pub(crate) fn ask(&mut self, me: u64, table: TableId, key: &[u8]) -> RowLock {
        self.ask_for(me, table, key, Exclusive)
    }

    fn ask_for(&mut self, me: u64, table: TableId, key: &[u8], mode: LockMode) -> RowLock {
        self.ask_in(me, table, Wanted::Key { key: key.into(), mode, keep: true })
    }

    fn ask_in(&mut self, me: u64, table: TableId, wanted: Wanted) -> RowLock {
        match self.take(me, [LockRequest { space: (table, None), wanted, purpose: None }]) {
            Ok(()) => RowLock::Held,
            Err(needed) => self.enqueue(me, needed, Wall(0)),
        }
    }
}

/// A scan of the keys from `b` to `y`, which has found rows from `d` to `w`.
fn scan(mode: LockMode, backwards: bool) -> Wanted {
    let (keys, rows) = (KeyRange::between(b"b", b"y"), Some(KeyRange::between(b"d", b"w")));
    Wanted::Searched { keys, rows, mode, backwards, keep: true }
}

#[test]
fn each_in_turn() {
    let mut queues = RowLockTable::default();
    assert_eq!(queues.ask(1, T, b"a"), RowLock::Held);
    assert_eq!(queues.ask(1, T, b"a"), RowLock::Held);
    assert_eq!(queues.ask(2, T, b"b"), RowLock::Held);
    assert_eq!(queues.ask(2, T, b"a"), RowLock::Waits);
    assert_eq!(queues.ask(3, T, b"a"), RowLock::Waits);
    queues.release(1);
    assert_eq!(queues.called(), [2]);
    assert!(!queues.waits(2) && queues.waits(3));
    assert_eq!(queues.ask(4, T, b"a"), RowLock::Waits, "the row is kept for the session that was called");
    assert_eq!(queues.ask(2, T, b"a"), RowLock::Held);
    for session in 2..4 {
        queues.release(session);
        assert_eq!(queues.called(), [session + 1]);
    }
    queues.release(4);
    assert!(queues.granted.is_empty() && queues.waiting.is_empty() && queues.called().is_empty());
}

#[test]
fn only_so_many_keys_are_kept() {
    let mut queues = RowLockTable::default();
    (0..LOCKS_MAX + 1).for_each(|key| assert_eq!(queues.ask(1, T, &key.to_be_bytes()), RowLock::Held));
    assert_eq!(queues.ask(2, T, &0_usize.to_be_bytes()), RowLock::Waits);
    assert_eq!(queues.ask(3, T, &LOCKS_MAX.to_be_bytes()), RowLock::Held);
    assert_eq!(queues.ask(1, T, &LOCKS_MAX.to_be_bytes()), RowLock::Waits);
}

#[test]
fn the_victim_of_a_cycle_has_written_the_fewest_rows() {
    for (rows, answer, called) in [([1, 1, 1], RowLock::Deadlock, None), ([2, 1, 3], RowLock::Waits, Some(2))]
    {
        let mut queues = RowLockTable::default();
        for (session, key) in [(1, b"a"), (2, b"b"), (3, b"c")] {
            queues.enter(session, Wall(0)).rows_written = rows[session as usize - 1];
            assert_eq!(queues.ask(session, T, key), RowLock::Held);
        }
        assert_eq!([queues.ask(1, T, b"b"), queues.ask(2, T, b"c")], [RowLock::Waits; 2]);
        assert_eq!(queues.ask(3, T, b"a"), answer);
        assert_eq!(queues.called(), Vec::from_iter(called));
        assert_eq!((queues.is_victim(2), queues.counters().deadlocks), (called.is_some(), 1));
    }
}

#[test]
fn who_leaves_the_line_is_not_called() {
    let mut queues = RowLockTable::default();
    (1..=3).for_each(|session| _ = queues.ask(session, T, b"a"));
    queues.leave(2);
    queues.release(1);
    assert_eq!(queues.called(), [3]);
    assert!(!queues.waits(3));
}

#[test]
fn readers_and_additions_share_a_row_but_do_not_overtake_a_writer() {
    for mode in [Shared, Adding] {
        let mut queues = RowLockTable::default();
        assert_eq!([1, 2].map(|session| queues.ask_for(session, T, b"a", mode)), [RowLock::Held; 2]);
        assert_eq!([queues.ask(3, T, b"a"), queues.ask_for(4, T, b"a", mode)], [RowLock::Waits; 2]);
        queues.release(2);
        assert_eq!(queues.ask(1, T, b"a"), RowLock::Held, "a holder does not stand in line");
        queues.release(1);
        assert_eq!(queues.called(), [3]);
    }
}

#[test]
fn a_scan_that_waits_keeps_what_it_has_passed() {
    for (backwards, passed, ahead) in [(false, b"f", b"t"), (true, b"t", b"f")] {
        for mode in [Exclusive, Insert] {
            let mut queues = RowLockTable::default();
            assert_eq!(queues.ask_for(1, T, b"m", mode), RowLock::Held);
            assert_eq!(queues.ask_in(2, T, scan(Shared, backwards)), RowLock::Waits);
            assert_eq!(queues.ask_for(3, T, passed, mode), RowLock::Waits);
            assert_eq!(queues.ask_for(4, T, ahead, mode), RowLock::Held);
            assert_eq!(
                queues.ask_for(5, T, passed, Shared),
                if mode == Insert { RowLock::Held } else { RowLock::Waits }
            );
        }
    }
}

#[test]
fn a_rollback_to_a_savepoint_looks_only_at_the_later_inserts() {
    use plait_store::txn::locks::Undone;

    let mut granted = Granted::default();
    let key = |number: u64| Key::from(&number.to_be_bytes()[..]);
    for savepoint in 0..1000 {
        granted.add_key(1, (T, None), key(savepoint), Insert);
        granted.end_statement(1, savepoint);
    }

    let looks = std::cell::Cell::new(0);
    granted.drop_inserts(1, Undone::ToSavepoint(std::cmp::Reverse(997)), |_, _| {
        looks.update(|looks| looks + 1);
        false
    });
    assert_eq!(looks.get(), 3);
    assert!(granted.has(1, (T, None), &key(996), Insert) && !granted.has(1, (T, None), &key(997), Insert));
}
