//! Decides how long a command waits for nodes to serve.
//!
//! Filling an empty node takes as long as the data is large, so the deadline moves while a node makes progress, unless
//! the user has given a timeout. If the nodes can never elect a leader, the wait ends at once.

use super::copies::Copies;
use crate::account::{self, Account};
use crate::context::Context;
use crate::fail::Res;
use crate::slot::Slot;
use crate::supervise::talk::View;
use plait_proto::meter::{LOADING_FILE, Meter};
use std::time::{Duration, Instant};

/// Time between two looks at the nodes. It is also the deadline for their answers.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The longest time without progress. On a busy machine, one write of a checkpoint can take many seconds.
const STANDSTILL_MAX: Duration = Duration::from_secs(120);
/// After this time, the user is told why the command still waits.
const TELL_AFTER: Duration = Duration::from_secs(15);

pub(super) struct Patience {
    pub began: Instant,
    pub deadline: Instant,
    next_look: Instant,
    /// `None` once the user was told.
    tell_at: Option<Instant>,
    progress: [Progress; 3],
    /// True if the nodes lacked a majority at the last look. They do not answer at the same instant, so one look is
    /// not enough.
    was_hopeless: bool,
}

/// The best that one node has shown so far. A transfer that fails and begins again is no progress.
#[derive(Debug, Default)]
struct Progress {
    snapshot_bytes: u64,
    /// The node's lag in entries, since its last snapshot.
    lag: Option<u64>,
    /// Number of times that the node has begun to read a snapshot back, and whether it is doing that now.
    read_backs: (u32, bool),
    /// Measures the transfer that is under way.
    meter: Option<Meter>,
    /// How far the node has come with its checkpoint or its snapshot.
    words: Option<String>,
}

impl Progress {
    /// `total` is the size of the largest state of any node.
    fn describe(&mut self, ctx: &Context, account: &Account, total: u64) -> Option<String> {
        let meter = self.meter.take();
        let Some(status) = account.status() else {
            let words = std::fs::read_to_string(ctx.place.node(account.slot).join(LOADING_FILE)).ok()?;
            return Some(format!("it reads its checkpoint: {words}"));
        };
        let bytes = status.snapshot_bytes.filter(|_| !status.snapshot_reads_back && total > 0)?;
        let meter = self.meter.insert(meter.unwrap_or_else(|| Meter::from(bytes)));
        Some(format!("it gets all data from another node: {}", meter.words(bytes, total)))
    }

    /// Returns true if the node has come nearer to serving. `commit` is the highest commit index of any node.
    fn follow(&mut self, account: &Account, commit: u64) -> bool {
        let Some(status) = account.status() else { return false };
        let reads_back = status.snapshot_reads_back;
        self.read_backs = (self.read_backs.0 + u32::from(reads_back && !self.read_backs.1), reads_back);
        if let Some(bytes) = status.snapshot_bytes {
            self.lag = None;
            let before = self.snapshot_bytes;
            self.snapshot_bytes = before.max(bytes);
            return bytes > before || self.read_backs == (1, true);
        }
        let lag = commit.saturating_sub(status.applied_index);
        let before = self.lag.unwrap_or(lag);
        self.lag = Some(before.min(lag));
        lag < before && !account.serves() && self.read_backs.0 <= 1
    }
}

impl Patience {
    pub fn until(deadline: Instant) -> Patience {
        let began = Instant::now();
        let next_look = began + LOOK_EVERY;
        let tell_at = Some(began + TELL_AFTER);
        Patience { began, deadline, next_look, tell_at, progress: Default::default(), was_hopeless: false }
    }

    /// How far a node had come with its data at the last look.
    pub fn words(&self, slot: Slot) -> Option<&str> {
        self.progress[slot.at()].words.as_deref()
    }

    /// Looks at the nodes if that is due, and returns true if the time is up. Fails if waiting can't help.
    pub async fn is_over(&mut self, ctx: &Context, view: &View) -> Res<bool> {
        if Instant::now() >= self.next_look {
            let accounts = account::all(&ctx.place, LOOK_EVERY).await;
            self.next_look = Instant::now() + LOOK_EVERY;
            let commit = account::statuses(&accounts).map(|it| it.commit_index).max().unwrap_or_default();
            let total = account::statuses(&accounts).map(|it| it.state_bytes).max().unwrap_or_default();
            for (progress, account) in self.progress.iter_mut().zip(&accounts) {
                progress.words = progress.describe(ctx, account, total);
                if progress.follow(account, commit) && ctx.timeout.is_none() {
                    self.deadline = self.deadline.max(Instant::now() + STANDSTILL_MAX);
                    if self.tell_at.take_if(|at| Instant::now() >= *at).is_some() {
                        let (slot, status) = (account.slot, ctx.command("status"));
                        ctx.note(&format!("{slot} is still getting data; see how far it is: {status}"));
                    }
                }
            }
            let copies = Copies::reported(ctx, Some(view), &accounts);
            let is_hopeless =
                view.nodes.len() > 1 && !accounts.iter().any(Account::leads) && copies.never_elect();
            if std::mem::replace(&mut self.was_hopeless, is_hopeless) && is_hopeless {
                return Err(copies.refusal(ctx));
            }
        }
        Ok(Instant::now() >= self.deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slot::Slot;
    use serde_json::{Value, json};

    #[test]
    fn a_refill_is_progress_and_its_repetition_is_not() {
        let mut progress = Progress::default();
        let mut follow = |fields: Value| progress.follow(&Account::new(Slot::ALL[0], Ok(fields)), 1000);
        let gets = |bytes: u64| json!({ "snapshot_bytes": bytes });
        let checks = || json!({ "snapshot_bytes": 20, "snapshot_reads_back": true });
        let applies = |index: u64| json!({ "applied_index": index });
        let first = [
            applies(0),
            gets(10),
            gets(10),
            gets(20),
            checks(),
            checks(),
            applies(900),
            applies(950),
            applies(950),
        ];
        assert_eq!(first.map(&mut follow), [false, true, false, true, true, true, false, true, false]);
        assert_eq!([gets(10), gets(20), checks(), applies(960), applies(970)].map(&mut follow), [false; 5]);
    }
}
