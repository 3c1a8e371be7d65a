//! Planted bugs of the mount's bookkeeping. They exist only in this crate's tests, which show that the models find them.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// Writes of two descriptors are merged, so only one of them hears of a failure.
    MergesDescriptors,
    /// A duplicate of the descriptor takes the error when it is closed.
    CloseTakesError,
    /// A write does not depend on the earlier ones that are in flight.
    WriteOvertakes,
    /// The buffered writes behind a failed one are still sent.
    WritesAfterFailure,
    /// Overlapping writes are in flight together.
    OverlapInFlight,
    /// A writer never waits for the node.
    QueueUnbounded,
    /// A release that has failed is not repeated.
    UnlockForgotten,
    /// A lock whose request has an unknown outcome is not released.
    UnknownLockKept,
    /// The locks that were taken through a descriptor outlive it.
    ReleaseKeepsLocks,
    /// A lock is requested while a release of the same owner is due.
    LockPassesUnlock,
    /// A release waits until a waiting request of the same owner has its lock.
    UnlockBehindWaiter,
    /// A new lock hides that an older one of the descriptor was lost.
    NewLockHidesLoss,
}

#[cfg(test)]
thread_local! {
    static ON: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
pub(crate) fn on(bug: Bug) -> bool {
    ON.get() == Some(bug)
}

#[cfg(not(test))]
pub(crate) const fn on(_: Bug) -> bool {
    false
}

/// Asserts that `run` fails with each of the bugs for some seed below `seeds`.
#[cfg(test)]
pub(crate) fn assert_found(bugs: &[Bug], seeds: u64, run: fn(u64) -> Result<(), String>) {
    for bug in bugs {
        ON.set(Some(*bug));
        let found = (0..seeds).find_map(|seed| Some((seed, run(seed).err()?)));
        ON.set(None);
        let (seed, why) = found.unwrap_or_else(|| panic!("{bug:?} is not found"));
        println!("{bug:?}, seed {seed}: {why}");
    }
}
