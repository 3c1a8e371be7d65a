//! Compares the estimate of each kind of replicated state with the bytes that a node's allocator has counted.
//!
//! Each module has recipes that grow one service, and proves from the product's own tables that none is missing.
//! `PROPTEST_RNG_SEED` draws other sizes.

mod cache;
mod files;
mod log;
mod sql;

use plait_base::room::Checkpointed;
use plait_base::{Draws, Seqno};
use plait_host::alloc::{Allocator, allocated};
use std::sync::{Mutex, MutexGuard, PoisonError};

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// A state may take so many times its estimate, as `docs/reference/memory.md` says.
const FACTOR: f64 = 2.0;
/// Memory that does not grow with the state, such as statistics and empty queues.
const FIXED_BYTES: u64 = 64 << 10;

fn draws(recipe: &str) -> Draws {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(0, |seed| seed.parse().expect("a number"));
    Draws::new(seed, recipe, 0)
}

/// The allocator counts for the whole process, so the tests take turns.
fn alone() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The bytes that dropping a value frees.
fn weight<T>(value: T) -> u64 {
    let before = allocated();
    drop(value);
    before.saturating_sub(allocated())
}

/// The states whose estimate is too low.
#[derive(Default)]
struct Misses(Vec<String>);

impl Misses {
    fn compare(&mut self, stage: &str, recipe: &str, counted: u64, allocated: u64) {
        let factor = allocated.saturating_sub(FIXED_BYTES) as f64 / counted.max(1) as f64;
        let line =
            format!("{factor:5.2} {allocated:9} allocated, {counted:9} counted, {stage}: {recipe:.150}");
        println!("{line}");
        if factor > FACTOR {
            self.0.push(line);
        }
    }

    fn assert_none(self) {
        assert!(
            self.0.is_empty(),
            "these take more than {FACTOR} times their estimate:\n{}",
            self.0.join("\n")
        );
    }
}

/// Gives each row of a checkpoint to `import`.
fn export(state: &mut dyn Checkpointed, at: Seqno, mut import: impl FnMut(&[u8], &[u8])) {
    state.pin(at);
    let mut cursor = Some(Vec::new());
    while let Some(from) = cursor {
        let chunk = state.export(at, Seqno::ZERO, &from, 1 << 20, &mut { u32::MAX });
        chunk.rows.iter().for_each(|(key, value)| import(key, value.as_ref().expect("nothing is removed")));
        cursor = chunk.next;
    }

    state.forget_removed(at);
    while state.collect(at.next(), &mut { u32::MAX }) {}
}
