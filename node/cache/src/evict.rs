//! Eviction: removes keys when memory use exceeds `maxmemory`, or the cache's share of the node's budget.
//!
//! The primary chooses the keys, and their removal is replicated like any other change. The primary samples a
//! few random keys at a time and remembers the best candidates. This gives nearly the same result as sorting
//! all keys.
//! Invariant: a `quorum` database loses no key unless somebody has set `maxmemory-policy`.

use crate::fail::{Fail, OUT_OF_MEMORY};

use crate::cache::Cache;
use crate::change::Change;
use crate::config::Values;
use crate::keyspace::{DATABASES, Db, Entry, USES_AT_FIRST};
use crate::server::Server;
use crate::value::Blob;
use plait_base::Draws;

/// Order in which keys are evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// No key is evicted.
    Never,
    Random,
    /// Least recently used keys first (LRU).
    Unused,
    /// Least frequently used keys first (LFU).
    Rare,
    /// Keys with the earliest expiry time first.
    Expiring,
}

/// The parameters about eviction.
#[derive(Debug, Clone, Copy)]
pub struct Eviction {
    pub order: Order,
    /// True if only keys with an expiry time may be evicted.
    only_expiring: bool,
    /// True if only keys of `async` databases may be evicted.
    only_async: bool,
    /// Number of keys sampled in each database for each evicted key.
    samples: usize,
    /// The higher this factor, the more slowly a key's LFU counter grows.
    slowness: u64,
    /// Number of minutes after which a key's LFU counter decreases by one; 0: never.
    decay: u32,
}

impl Eviction {
    pub(crate) fn read(config: &Values) -> Eviction {
        let policy = config.async_policy();
        let (which, order) = policy.split_once('-').unwrap_or(("", ""));
        Eviction {
            order: match order {
                "random" => Order::Random,
                "lru" => Order::Unused,
                "lfu" => Order::Rare,
                "ttl" => Order::Expiring,
                _ => Order::Never,
            },
            only_expiring: which == "volatile",
            only_async: !config.evicts_all(),
            samples: config.number("maxmemory-samples") as usize,
            slowness: config.number("lfu-log-factor") as u64,
            decay: config.number("lfu-decay-time") as u32,
        }
    }

    /// Returns a key's LFU counter, after applying the decay since the key's last use. `now` is in seconds since
    /// 1970.
    pub fn uses(&self, entry: &Entry, now: u32) -> u8 {
        let minutes = (now / 60).saturating_sub(entry.used / 60);
        let lost = minutes.checked_div(self.decay).unwrap_or(0);
        entry.uses.saturating_sub(lost.min(255) as u8)
    }

    /// Returns the LFU counter after one more use. Higher counters grow more slowly, so one byte can represent
    /// millions of uses.
    pub(crate) fn used(&self, entry: &Entry, now: u32, draws: &mut Draws) -> u8 {
        if self.order != Order::Rare {
            return entry.uses;
        }
        let uses = self.uses(entry, now);
        let above = u64::from(uses.saturating_sub(USES_AT_FIRST));
        let grows = draws.below(above * self.slowness + 1) == 0;
        uses.saturating_add(grows.into())
    }

    /// Score of a key. The key with the highest score is evicted first.
    fn score(&self, entry: &Entry, now: u32) -> u32 {
        match self.order {
            Order::Rare => u32::from(u8::MAX - self.uses(entry, now)),
            _ => now.saturating_sub(entry.used),
        }
    }
}

/// A key that may be evicted next.
#[derive(Debug)]
pub(crate) struct Candidate {
    score: u32,
    db: usize,
    key: Blob,
}

/// Approximate memory of a cache without keys, in bytes.
pub(crate) const EMPTY_BYTES: u64 = 1 << 20;
const CANDIDATES_MAX: usize = 16;
/// Number of keys evicted in one step, unless more are needed to make up for the last command. Eviction continues
/// with the next command, or in the next round if no command arrives.
const EVICTED_MAX: usize = 100;

impl Server {
    /// Approximate memory that is used, in bytes.
    pub(crate) fn used_memory(cache: &Cache) -> u64 {
        EMPTY_BYTES + cache.keyspace().bytes_with_settings() as u64
    }

    /// The memory that the keys may take: `maxmemory`, unless the node's budget allows less. 0: no bound.
    pub fn memory_bound(&self) -> u64 {
        match (self.config.maxmemory, self.budget.cache_bytes_max()) {
            (maxmemory, u64::MAX) => maxmemory,
            (0, share) => share,
            (maxmemory, share) => maxmemory.min(share),
        }
    }

    /// Evicts for `maxmemory` before a command. Returns false if commands that need memory must be refused.
    pub(crate) fn has_room(&mut self, cache: &mut Cache, now: u64) -> bool {
        self.make_room(cache, now, self.config.maxmemory)
            && (self.used_after_eviction <= self.budget.cache_bytes_max() || !self.is_out_of_memory(cache))
    }

    /// Evicts for the budget, if the last command has added something. So the keys of a cluster that had more room stay
    /// until then.
    pub(crate) fn keep_to_share(&mut self, cache: &mut Cache, now: u64) {
        let share = self.budget.cache_bytes_max();
        if Server::used_memory(cache) > share.max(self.used_after_eviction) {
            self.make_room(cache, now, share);
        }
    }

    /// The error for a command that needs memory while the cache is full.
    pub(crate) fn out_of_memory(&self) -> Fail {
        if self.memory_bound() == self.config.maxmemory {
            return OUT_OF_MEMORY;
        }
        Fail::from(format!(
            "{} The budget of the node leaves {} MiB for keys. Delete keys, or raise host.memory_bytes_max",
            OUT_OF_MEMORY.0,
            self.memory_bound() >> 20
        ))
    }

    /// True if more than `maxmemory` is used and no key may be evicted. Commands that need memory are then refused.
    pub fn is_out_of_memory(&self, cache: &Cache) -> bool {
        let Eviction { order, only_expiring, .. } = self.config.eviction;
        let evictable = |db: &Db| if only_expiring { db.expiring().0 } else { db.len() };
        (1..Server::used_memory(cache)).contains(&self.memory_bound())
            && (order == Order::Never || self.evictable().all(|db| evictable(cache.keyspace().db(db)) == 0))
    }

    /// Evicts keys until no more than `bound` is used; 0: no bound. Returns false if there is nothing left to evict.
    pub(crate) fn make_room(&mut self, cache: &mut Cache, now: u64, bound: u64) -> bool {
        let bound = if bound == 0 { u64::MAX } else { bound };
        for evicted in 0.. {
            let used = Server::used_memory(cache);
            if used <= bound || evicted >= EVICTED_MAX && used <= self.used_after_eviction {
                self.used_after_eviction = used;
                break;
            }
            let Some((db, key)) = self.choose(cache, now) else { return false };
            self.stats.evicted += 1;
            self.record_removal(cache, now, db, &key);
            self.with_nobody(cache, now, |cx| {
                cx.change_in(db, &key, Change::Delete);
                cx.notify_in(db, 'e', "evicted", &key);
            });
        }
        true
    }

    /// The databases whose keys may be evicted.
    fn evictable(&self) -> impl Iterator<Item = usize> + Clone + use<> {
        let may: [bool; DATABASES] =
            std::array::from_fn(|db| !self.config.eviction.only_async || self.config.is_async(db));
        (0..DATABASES).filter(move |db| may[*db])
    }

    fn choose(&mut self, cache: &Cache, now: u64) -> Option<(usize, Blob)> {
        let keyspace = cache.keyspace();
        let eviction = self.config.eviction;
        match eviction.order {
            Order::Never => None,
            Order::Expiring => {
                let first = |db| keyspace.db(db).expiring().1.map(|(at, key)| (at, db, key));
                self.evictable().filter_map(first).min().map(|(_, db, key)| (db, key.clone()))
            }
            Order::Random => {
                let start = self.draws.below(DATABASES as u64) as usize;
                let (later, earlier) = (self.evictable().filter(|db| *db >= start), self.evictable());
                later.chain(earlier).find_map(|db| {
                    let (key, _) =
                        sample(keyspace.db(db), eviction.only_expiring, 1, &mut self.draws).pop()?;
                    Some((db, key.into()))
                })
            }
            Order::Unused | Order::Rare => self.best(cache, (now / 1000) as u32),
        }
    }

    /// Samples more keys and returns the best candidate for eviction.
    fn best(&mut self, cache: &Cache, now: u32) -> Option<(usize, Blob)> {
        let eviction = self.config.eviction;
        loop {
            self.gather(cache, now);
            if self.candidates.is_empty() {
                return None;
            }
            while let Some(Candidate { score, db, key }) = self.candidates.pop() {
                // The key may have been removed or used since it became a candidate.
                let is_good = |entry: &Entry| {
                    (entry.expires != 0 || !eviction.only_expiring) && eviction.score(entry, now) >= score
                };
                if self.evictable().any(|may| may == db)
                    && cache.keyspace().db(db).get(&key).is_some_and(is_good)
                {
                    return Some((db, key));
                }
            }
        }
    }

    /// Samples keys of each database, and remembers the best candidates, sorted by score.
    fn gather(&mut self, cache: &Cache, now: u32) {
        let (evictable, eviction, known) = (self.evictable(), self.config.eviction, &mut self.candidates);
        for db in evictable {
            let keys = cache.keyspace().db(db);
            for (key, entry) in sample(keys, eviction.only_expiring, eviction.samples, &mut self.draws) {
                let score = eviction.score(entry, now);
                known.retain(|other| other.db != db || *other.key != *key);
                let at = known.partition_point(|other| other.score < score);
                if at == 0 && known.len() == CANDIDATES_MAX {
                    continue;
                }
                known.insert(at, Candidate { score, db, key: key.into() });
                if known.len() > CANDIDATES_MAX {
                    known.remove(0);
                }
            }
        }
    }
}

/// Samples random keys, either from all keys or only from keys with an expiry time.
pub(crate) fn sample<'a>(
    db: &'a Db,
    only_expiring: bool,
    n: usize,
    draws: &mut Draws,
) -> Vec<(&'a [u8], &'a Entry)> {
    let mut any = || db.nth(draws.below(db.len() as u64) as usize);
    if !only_expiring {
        return (0..n).filter_map(|_| any()).collect();
    }
    if db.expiring().0 == 0 {
        return Vec::new();
    }
    let expiring = |found: &(&[u8], &Entry)| found.1.expires != 0;
    let found: Vec<_> = (0..8 * n).filter_map(|_| any()).filter(expiring).take(n).collect();
    if !found.is_empty() {
        return found;
    }
    // Only a few keys have an expiry time. Pick a random time and take the first keys that expire from then on.
    // This sample is random enough.
    let (first, last) = db.expiry_bounds().expect("some keys expire");
    let after = db.by_expiry_from(draws.between(first, last));
    after.take(n).filter_map(|(_, key)| Some((&key[..], db.get(key)?))).collect()
}
