//! Terms that an operation may carry before its change. Operations of disk format 7 have none.
//!
//! An operation with terms also takes file times from its node's clock when they are far ahead of that clock.
//! Without terms, the times of an inode never go backwards.

use crate::api::{Errno, Time};
use crate::op::Change;
use crate::tree::Tree;
use crate::zoo::{self, Bug};

/// An inode's times may be this far ahead of an operation's clock and still increase: one second. So they keep
/// their order although the clocks of the nodes differ a little.
const AHEAD_NS_MAX: i64 = 1_000_000_000;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// A write fails with `Again` if its file is shorter than this, in bytes. A node sends several writes of a
    /// file at once. If an earlier one is late or has failed, this keeps a later one from leaving a hole.
    pub size_min: u64,
}

impl Tree {
    /// Fails if the state does not meet the terms of the current operation.
    pub(crate) fn check_terms(&self, change: &Change) -> Result<(), Errno> {
        let (Some(terms), Change::Write { ino, .. }) = (self.terms, change) else { return Ok(()) };
        let short = self.inode(*ino)?.attr(*ino).size < terms.size_min;
        if short && !zoo::on(Bug::WriteOvertakes) { Err(Errno::Again) } else { Ok(()) }
    }

    /// Timestamp for a change of an inode that was last changed at `changed`. It always differs from `changed`.
    pub(crate) fn stamp(&self, changed: Time) -> Time {
        let far_ahead = self.terms.is_some() && changed.0.saturating_sub(self.time.0) > AHEAD_NS_MAX;
        if far_ahead { self.time } else { Time(self.time.0.max(changed.0 + 1)) }
    }
}
