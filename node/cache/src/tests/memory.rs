//! Tests that a write waits for the memory that a checkpoint holds.

use super::Pair;
use crate::Pipeline;
use plait_base::budget::{Budget, Reading};
use std::cell::Cell;

const BUDGET_BYTES: u64 = 64 << 20;

thread_local! {
    static USED: Cell<u64> = const { Cell::new(0) };
}

/// A server whose memory is full while a checkpoint runs.
fn during_a_checkpoint() -> Pair {
    let mut pair = Pair::new();
    pair.server.budget = Budget::new(BUDGET_BYTES, 0, || Reading { allocated: USED.get(), footprint: 0 });
    pair.server.budget.set_freeing(true);
    USED.set(BUDGET_BYTES);
    pair.open(1);
    pair
}

fn text(sent: Vec<crate::Sent>) -> String {
    String::from_utf8(sent.into_iter().flat_map(|sent| sent.bytes).collect()).unwrap()
}

#[test]
fn a_large_write_waits_until_it_fits_or_the_checkpoint_ends() {
    for (command, success) in [("SET", "+OK"), ("APPEND", ":100000"), ("RPUSH", ":1"), ("SADD", ":1")] {
        for is_freed in [true, false] {
            let mut pair = during_a_checkpoint();
            let write = Pipeline::of(&[command.as_bytes(), b"key", &[b'v'; 100_000]]);
            assert_eq!(text(pair.send(1, write)), "", "{command}");

            if is_freed {
                USED.set(0);
            } else {
                pair.server.budget.set_freeing(false);
            }
            pair.server.hold_writes(None);

            let answer = text(pair.go_on());
            assert!(answer.starts_with(if is_freed { success } else { "-OOM" }), "{command}: {answer}");
        }
    }
}

#[test]
fn a_modest_write_and_an_oversized_one_are_answered_at_once() {
    for (bytes, expected) in [(100, "+OK"), (8 << 20, "-OOM")] {
        let write = Pipeline::of(&[b"SET", b"key", &vec![b'v'; bytes]]);
        let answer = text(during_a_checkpoint().send(1, write));
        assert!(answer.starts_with(expected), "{answer}");
    }
}
