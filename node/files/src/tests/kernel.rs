//! Explores all schedules of a small model: one node with its [`KernelCache`], its kernel, and one directory that
//! another node renames.
//!
//! The model has the kernel's lock of the parent directory. A local `create` holds that lock until the rename is
//! acknowledged, because the `create` comes later in the log. The node may do nothing for any time, as if frozen.
//! Checked: after the acknowledgement, the kernel uses nothing older; and the lock cannot block the node for ever.

use crate::{Answer, Ino, KernelCache, Query, Tree};
use plait_base::Mono;
use std::collections::BTreeSet;
use std::time::Duration;

const DIRECTORY: Ino = Ino(2);
/// Times are in units of a twelfth of a lease. The node's lease ends at `LEASE_END`, and is not renewed.
const LEASE: u64 = 12;
const LEASE_END: u64 = 7;
const END: u64 = 12;
/// The kernel processes an answer within this time.
const DELAY_MAX: u64 = 3;
const NAME: usize = 0;
const ATTRIBUTES: usize = 1;

/// The kernel's copy of the old name or of the old attributes.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kernel {
    #[default]
    Nothing,
    InFlight {
        sent: u64,
        timeout: u64,
    },
    Cached {
        until: u64,
    },
}

#[derive(Debug, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    now: u64,
    node: KernelCache,
    kernel: [Kernel; 2],
    applied_at: Option<u64>,
    invalidating: bool,
    parent_locked: bool,
    acknowledged: bool,
}

impl State {
    fn pass_time(&mut self) {
        let is_due =
            |copy: &Kernel| matches!(copy, Kernel::InFlight { sent, .. } if sent + DELAY_MAX == self.now);
        self.now += u64::from(self.now < END && !self.kernel.iter().any(is_due));
    }

    fn answer(&mut self, attr: &crate::Attr, what: usize) {
        if self.applied_at.is_none()
            && self.now < LEASE_END
            && let Some(until) = self.node.allow(Mono(self.now), Mono(LEASE_END), attr, what == NAME)
        {
            self.kernel[what] = Kernel::InFlight { sent: self.now, timeout: until.0 - self.now };
        }
    }

    fn process_answer(&mut self, what: usize) {
        if let Kernel::InFlight { timeout, .. } = self.kernel[what] {
            self.kernel[what] = Kernel::Cached { until: self.now + timeout };
        }
    }

    fn apply_rename(&mut self) {
        if self.applied_at.is_none() {
            self.applied_at = Some(self.now);
            self.invalidating = self.node.take_name(Mono(self.now), DIRECTORY);
            if self.node.take_attributes(DIRECTORY) {
                self.kernel[ATTRIBUTES] = Kernel::Nothing;
            }
        }
    }

    fn invalidate_name(&mut self) {
        // A lookup in flight also holds the parent's lock.
        if self.invalidating && !self.parent_locked && !matches!(self.kernel[NAME], Kernel::InFlight { .. }) {
            (self.kernel[NAME], self.invalidating) = (Kernel::Nothing, false);
            self.node.invalidated(DIRECTORY);
        }
    }

    fn reports_applied(&mut self) -> bool {
        self.applied_at.is_some() && !self.node.has_stale_name(Mono(self.now))
    }
}

#[test]
fn no_schedule_is_stale_or_stuck() {
    super::plant();
    let Ok(Answer::Attr(attr)) = Tree::new().ask(&Query::Attr { ino: DIRECTORY }).0 else {
        panic!("no /var")
    };
    let steps: [&dyn Fn(&mut State); 9] = [
        &State::pass_time,
        &|state| state.answer(&attr, NAME),
        &|state| state.answer(&attr, ATTRIBUTES),
        &|state| state.process_answer(NAME),
        &|state| state.process_answer(ATTRIBUTES),
        &State::apply_rename,
        &State::invalidate_name,
        &|state| state.parent_locked = !state.acknowledged,
        &|state| state.acknowledged |= state.reports_applied() || state.now >= LEASE_END,
    ];
    let mut open = vec![State { node: KernelCache::new(Duration::from_nanos(LEASE)), ..State::default() }];
    let mut seen = BTreeSet::new();
    while let Some(state) = open.pop() {
        let is_used = |copy: &Kernel| matches!(copy, Kernel::Cached { until } if state.now < *until);
        assert!(!state.acknowledged || !state.kernel.iter().any(is_used), "stale: {state:?}");
        let is_overdue = state.applied_at.is_some_and(|at| state.now >= at + LEASE / 3);
        assert!(!is_overdue || state.clone().reports_applied(), "stuck: {state:?}");
        for step in steps {
            let mut next = state.clone();
            step(&mut next);
            open.extend(seen.insert(next.clone()).then_some(next));
        }
    }
    assert!(seen.iter().any(|state| state.invalidating && state.parent_locked), "the lock never mattered");
    println!("{} states", seen.len());
}
