//! The one budget for a node's memory. See `docs/decisions/0022-memory.md`.
//!
//! The replicated data has fixed shares. All else draws on what is free, which the host measures: a request may grow
//! while it holds no more than is still free. So greedy requests share the room, and always leave some.
//! Invariant: a measurement only refuses or delays requests of this node. It never decides a verdict.
//! Source: Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Memory of the program itself: the stacks of the threads and of Lua, the mount's buffer, and the allocator's own needs.
const PROGRAM_BYTES: u64 = 64 << 20;
/// The part of it that is an allocated block.
const MOUNT_BYTES: u64 = 16 << 20;

/// Memory that a busy node needs for its log, its queues and its checkpoints, however small its data is.
const WORKING_BYTES: u64 = 48 << 20;

/// The share of rows, cache keys and file names together. A node that receives a snapshot holds them twice.
const DATA_PERCENT: u64 = 45;
const CACHE_PERCENT: u64 = 16;
const FILES_PERCENT: u64 = 6;
const ROWS_PERCENT_MIN: u64 = 10;
/// A cache that is set to more than a new cluster's was sized by a person, and may take a larger share.
const USUAL_CACHE_BYTES: u64 = 1 << 30;
const CHOSEN_CACHE_PERCENT: u64 = 50;

/// Requests may fill the memory up to here. The rest is kept for what the log brings, which a node can't refuse.
const LINE_PERCENT: u64 = 70;
/// This far above the line, a node also gives up backups, transfers and small clients that do not read.
const CRITICAL_PERCENT: u64 = 15;
/// The data may not grow once the memory that stays has reached the line, or this share with the gaps between its blocks.
const EXHAUSTED_PERCENT: u64 = 90;
/// The program and its work take most of a small budget. So its data may grow until this much is allocated, or all of it.
const EXHAUSTED_BYTES_MIN: u64 = 96 << 20;
/// Gaps between the allocator's blocks are of use only to small blocks. Beyond this share, they count as used.
const GAPS_PERCENT: u64 = 5;
/// A request is modest, and is never refused, if it holds at most one such part of the budget.
const MODEST_PARTS: u64 = 2048;
/// A request is small, and waits for a passing shortage, if it needs at most one such part of the budget.
const SMALL_PARTS: u64 = 16;
/// A small request waits this long for the writes that are under way, even if no checkpoint runs.
pub const SHORTAGE_PATIENCE: Duration = Duration::from_secs(1);

/// A measurement of the process, in bytes.
#[derive(Debug, Default, Clone, Copy)]
pub struct Reading {
    /// The blocks that are allocated and not freed.
    pub allocated: u64,
    /// What the system counts against the limit. It also has the program, and the gaps between the blocks.
    pub footprint: u64,
}

/// How full a node's memory is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    Low,
    /// Above the line that requests may reach.
    High,
    Critical,
}

/// A node's budget, which all its parts share. The default has no limit.
#[derive(Debug, Default, Clone)]
pub struct Budget(Option<Arc<Account>>);

#[derive(Debug)]
struct Account {
    bytes: u64,
    cache_setting: u64,
    gauge: fn() -> Reading,
    /// The usable bytes of the node with the lowest budget.
    lowest: AtomicU64,
    line: AtomicU64,
    is_freeing: AtomicBool,
    /// The memory of old versions, sessions and the log, which is freed sooner or later.
    transient: AtomicU64,
    /// A sentence that names who holds much of that; empty if nobody does.
    holder: Mutex<String>,
}

impl PartialEq for Budget {
    fn eq(&self, other: &Budget) -> bool {
        self.bytes() == other.bytes()
    }
}

fn usable(bytes: u64) -> u64 {
    bytes.saturating_sub(PROGRAM_BYTES).max(bytes / 2)
}

fn percent(bytes: u64, percent: u64) -> u64 {
    bytes / 100 * percent
}

impl Account {
    fn used(&self) -> u64 {
        let Reading { allocated, footprint } = (self.gauge)();
        let with_gaps = footprint.saturating_sub(PROGRAM_BYTES + percent(usable(self.bytes), GAPS_PERCENT));
        allocated.saturating_sub(MOUNT_BYTES).max(with_gaps)
    }
}

impl Budget {
    /// `cache_setting` is `cache.memory_bytes_max`, or 0. `gauge` measures the process.
    pub fn new(bytes: u64, cache_setting: u64, gauge: fn() -> Reading) -> Budget {
        let (lowest, line) = (usable(bytes).into(), percent(usable(bytes), LINE_PERCENT).into());
        Budget(Some(Arc::new(Account {
            bytes,
            cache_setting,
            gauge,
            lowest,
            line,
            is_freeing: false.into(),
            transient: 0.into(),
            holder: Mutex::default(),
        })))
    }

    /// `None` if there is no limit.
    pub fn bytes(&self) -> Option<u64> {
        self.0.as_ref().map(|account| account.bytes)
    }

    /// The bytes that the process has allocated; 0 if there is no limit.
    pub fn allocated(&self) -> u64 {
        self.0.as_ref().map_or(0, |account| (account.gauge)().allocated)
    }

    /// Takes up the cluster's lowest budget, and the size of the replicated data.
    ///
    /// The data exceeds its share after an upgrade, or if a person has chosen so. That takes no room from requests.
    pub fn follow(&self, lowest: Option<u64>, data_bytes: u64) {
        let Some(account) = &self.0 else { return };
        let own = usable(account.bytes);
        let excess = data_bytes.saturating_sub(percent(own, DATA_PERCENT));

        account.lowest.store(lowest.map_or(own, usable).min(own), Relaxed);
        let line = percent(own, LINE_PERCENT) + excess + excess / 2;
        // As long as the data fits the budget, requests must fit too.
        let highest = percent(own, LINE_PERCENT + CRITICAL_PERCENT);
        account.line.store(if data_bytes < highest { line.min(highest) } else { line }, Relaxed);
    }

    /// Notes how much of the memory in use is not data, and the sentence that names who holds much of that.
    pub fn set_transient(&self, bytes: u64, holder: Option<String>) {
        let Some(account) = &self.0 else { return };
        account.transient.store(bytes, Relaxed);
        *account.holder.lock().unwrap_or_else(PoisonError::into_inner) = holder.unwrap_or_default();
    }

    /// Returns whether the measured memory is so full that the data must not grow, whatever its estimate says.
    pub fn is_exhausted(&self) -> bool {
        let Some(account) = &self.0 else { return false };
        let Reading { allocated, footprint } = (account.gauge)();
        let (usable, transient) = (usable(account.bytes), account.transient.load(Relaxed));

        let allocated_max =
            (MOUNT_BYTES + percent(usable, LINE_PERCENT)).max(EXHAUSTED_BYTES_MIN.min(account.bytes));

        allocated > allocated_max + transient
            || footprint > PROGRAM_BYTES + transient + percent(usable, EXHAUSTED_PERCENT)
    }

    /// Notes whether a checkpoint or a garbage collection is under way, whose end frees memory.
    pub fn set_freeing(&self, is_freeing: bool) {
        if let Some(account) = &self.0 {
            account.is_freeing.store(is_freeing, Relaxed);
        }
    }

    /// Returns whether a write that does not fit now may fit after a wait.
    #[inline]
    pub fn is_freeing(&self) -> bool {
        self.0.as_ref().is_some_and(|account| account.is_freeing.load(Relaxed))
    }

    /// Returns whether a request that was not admitted with so many bytes should try again, after it has `waited`.
    pub fn is_worth_waiting(&self, bytes: u64, waited: Duration) -> bool {
        bytes <= self.part(SMALL_PARTS) && (waited < SHORTAGE_PATIENCE || self.is_freeing())
    }

    /// One of so many equal parts of the cluster's lowest budget. Limits on what enters the log are such parts.
    pub fn part(&self, parts: u64) -> u64 {
        self.0.as_ref().map_or(u64::MAX, |account| account.lowest.load(Relaxed) / parts)
    }

    /// A share of the data, in percent of what the program and its work leave of the cluster's lowest budget.
    fn share(&self, share: u64) -> u64 {
        percent(self.part(1).saturating_sub(WORKING_BYTES).max(self.part(2)), share)
    }

    /// The memory that this node offers to the rows of SQL.
    pub fn rows_bytes_max(&self) -> u64 {
        let Some(account) = &self.0 else { return u64::MAX };
        let cache = match account.cache_setting {
            0 => self.cache_bytes_max(),
            setting => setting.min(self.cache_bytes_max()),
        };

        let rest = self.share(DATA_PERCENT - FILES_PERCENT).saturating_sub(cache);
        rest.max(self.share(ROWS_PERCENT_MIN)) >> 20 << 20
    }

    /// The most memory for the cache's keys, whatever `maxmemory` says.
    pub fn cache_bytes_max(&self) -> u64 {
        let Some(account) = &self.0 else { return u64::MAX };
        let chosen = Some(account.cache_setting).filter(|setting| *setting > USUAL_CACHE_BYTES);
        let chosen = chosen.unwrap_or(0).min(percent(self.part(1), CHOSEN_CACHE_PERCENT));
        self.share(CACHE_PERCENT).max(chosen)
    }

    /// The most memory for the names, attributes and extents of the files.
    pub fn files_bytes_max(&self) -> u64 {
        if self.0.is_some() { self.share(FILES_PERCENT) } else { u64::MAX }
    }

    /// The memory that a request may hold at any time.
    pub fn modest_bytes(&self) -> u64 {
        self.0.as_ref().map_or(u64::MAX, |account| usable(account.bytes) / MODEST_PARTS)
    }

    /// The memory that a request may hold now.
    pub fn allowance(&self) -> u64 {
        let Some(account) = &self.0 else { return u64::MAX };
        account.line.load(Relaxed).saturating_sub(account.used()).max(self.modest_bytes())
    }

    /// Returns whether a request may hold so many bytes.
    #[inline]
    pub fn admits(&self, held: u64) -> bool {
        held <= self.modest_bytes() || held <= self.allowance()
    }

    /// The bytes that are used beyond the line.
    pub fn overdraft(&self) -> u64 {
        self.0.as_ref().map_or(0, |account| account.used().saturating_sub(account.line.load(Relaxed)))
    }

    pub fn pressure(&self) -> Pressure {
        match self.overdraft() {
            0 => Pressure::Low,
            bytes if bytes < percent(self.bytes().map_or(0, usable), CRITICAL_PERCENT) => Pressure::High,
            _ => Pressure::Critical,
        }
    }

    /// Returns whether a client that holds so many bytes, and does not give them back by itself, must be ended.
    pub fn must_end(&self, held: u64) -> bool {
        match self.pressure() {
            Pressure::Low => false,
            Pressure::High => held > self.modest_bytes(),
            Pressure::Critical => held > self.modest_bytes() / 8,
        }
    }

    /// The text of a refusal. `what` is its subject, and `remedy` says how to need less.
    pub fn refusal(&self, what: &str, remedy: &str) -> String {
        let mebibytes = self.bytes().unwrap_or(0) >> 20;
        let holder =
            self.0.as_ref().map(|it| it.holder.lock().unwrap_or_else(PoisonError::into_inner).clone());
        let holder = holder.filter(|it| !it.is_empty()).map_or_else(String::new, |it| it + " ");
        format!(
            "{what} needs more memory than this node can spare of its {mebibytes} MiB. {holder}{remedy}, or raise \
             host.memory_bytes_max"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    thread_local! {
        static USED: Cell<u64> = const { Cell::new(0) };
    }

    fn budget(mebibytes: u64, cache_mebibytes: u64) -> Budget {
        Budget::new(mebibytes << 20, cache_mebibytes << 20, || Reading {
            allocated: USED.get() + MOUNT_BYTES,
            footprint: 0,
        })
    }

    fn shares(budget: &Budget) -> [u64; 3] {
        [budget.rows_bytes_max(), budget.cache_bytes_max(), budget.files_bytes_max()].map(|bytes| bytes >> 20)
    }

    #[test]
    fn the_rows_get_what_the_cache_leaves() {
        assert_eq!(shares(&budget(300, 1024)), [43, 30, 11]);
        assert_eq!(shares(&budget(300, 4)), [69, 30, 11]);
        assert_eq!(shares(&budget(8192, 1024)), [2127, 1292, 484]);
        assert_eq!(shares(&budget(8192, 2048)), [1103, 2048, 484]);

        let larger = budget(8192, 1024);
        larger.follow(Some(300 << 20), 0);
        assert_eq!(shares(&larger)[1..], [30, 11]);
    }

    #[test]
    fn greedy_requests_share_the_room_and_leave_some() {
        for count in [1, 3, 20] {
            let (budget, mut held) = (budget(1024, 0), vec![0; count]);
            for turn in 0..2000 {
                USED.set(held.iter().sum());
                if budget.admits(held[turn % count] + (1 << 20)) {
                    held[turn % count] += 1 << 20;
                }
            }

            let fair = (672 << 20) / (count as u64 + 1);
            assert!(held.iter().all(|bytes| bytes.abs_diff(fair) <= 2 << 20), "{held:?}");
            assert_eq!(budget.pressure(), Pressure::Low);
        }
    }

    #[test]
    fn a_modest_request_is_admitted_under_any_pressure() {
        let budget = budget(300, 0);
        USED.set(230 << 20);
        assert_eq!(budget.pressure(), Pressure::Critical);
        assert!(budget.admits(100 << 10) && !budget.admits(200 << 10));
    }

    #[test]
    fn only_memory_that_stays_exhausts_the_budget() {
        let budget = budget(300, 0);
        USED.set(200 << 20);
        assert!(budget.is_exhausted());

        budget.set_transient(80 << 20, None);
        assert!(!budget.is_exhausted());
    }

    #[test]
    fn data_beyond_its_share_takes_no_room_from_requests() {
        let budget = budget(300, 0);
        USED.set(1100 << 20);
        budget.follow(None, 1000 << 20);
        assert!(budget.admits(50 << 20));
    }
}
