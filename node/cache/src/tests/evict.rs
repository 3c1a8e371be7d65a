//! Tests that eviction chooses nearly the ideal keys, although it only looks at samples.

use super::Pair;
use crate::Pipeline;
use crate::evict::EMPTY_BYTES;

const KEYS: usize = 1000;

fn send(pair: &mut Pair, command: &str) -> Vec<u8> {
    let words: Vec<&[u8]> = command.split(' ').map(str::as_bytes).collect();
    pair.send(1, Pipeline::of(&words)).into_iter().flat_map(|sent| sent.bytes).collect()
}

/// Sets keys, calls `prepare` on every tenth key, and then evicts half of the data. Returns how many prepared
/// keys and how many other keys remain.
fn evict(policy: &str, mut prepare: impl FnMut(&mut Pair, usize)) -> (usize, usize) {
    let mut pair = Pair::new();
    pair.open(1);
    send(&mut pair, &format!("CONFIG SET maxmemory-policy {policy}"));
    for n in 0..KEYS {
        send(&mut pair, &format!("SET {n} x"));
    }
    pair.now_ms += 10_000;
    (0..KEYS).step_by(10).for_each(|n| prepare(&mut pair, n));
    let half = EMPTY_BYTES + pair.primary.keyspace().bytes() as u64 / 2;
    send(&mut pair, &format!("CONFIG SET maxmemory {half}"));
    send(&mut pair, "PING");
    pair.compare();
    let db = pair.primary.keyspace().db(0);
    let left = |prepared: bool| {
        (0..KEYS).filter(|n| (n % 10 == 0) == prepared && db.get(n.to_string().as_bytes()).is_some()).count()
    };
    (left(true), left(false))
}

#[test]
fn keys_that_were_used_lately_stay() {
    let (used, others) = evict("allkeys-lru", |pair, n| drop(send(pair, &format!("GET {n}"))));
    assert!(used >= 98 && used + others <= KEYS / 2 + 1, "{used} {others}");
}

#[test]
fn keys_that_are_used_often_stay() {
    let (used, others) =
        evict("allkeys-lfu", |pair, n| (0..20).for_each(|_| drop(send(pair, &format!("GET {n}")))));
    assert!(used >= 98 && used + others <= KEYS / 2 + 1, "{used} {others}");
}

#[test]
fn keys_without_a_time_stay_although_few_have_one() {
    for policy in ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"] {
        let (expiring, others) = evict(policy, |pair, n| drop(send(pair, &format!("EXPIRE {n} 100"))));
        assert_eq!((expiring, others), (0, KEYS - KEYS / 10), "{policy}");
    }
}

/// A cache with room for 100 kB, whose `async` databases 1 and 2 evict.
fn bounded() -> Pair {
    let mut pair = Pair::new();
    pair.server.config.give_memory_bound(EMPTY_BYTES + 100_000);
    pair.server.config.give_both_modes();
    pair.server.config.give("maxmemory-async-policy", "allkeys-lru").unwrap();
    pair.open(1);
    pair
}

/// Sets 2,000 keys in a database. Returns the number of those that were refused.
fn fill(pair: &mut Pair, db: usize) -> usize {
    send(pair, &format!("SELECT {db}"));
    (0..2000).filter(|n| send(pair, &format!("SET {n} x")).starts_with(b"-OOM")).count()
}

#[test]
fn only_async_databases_lose_keys_until_a_policy_is_set() {
    let mut pair = bounded();
    let keys = |pair: &Pair| [0, 1].map(|db| pair.primary.keyspace().db(db).len());
    assert_eq!(fill(&mut pair, 1), 0);
    assert!((500..1000).contains(&keys(&pair)[1]), "{:?}", keys(&pair));
    let refused = fill(&mut pair, 0);
    assert!(refused > 1000 && pair.server.is_out_of_memory(&pair.primary));
    assert_eq!(keys(&pair), [2000 - refused, 0], "every confirmed key of the quorum database is there");
    assert_eq!(fill(&mut pair, 1), 2000);
    send(&mut pair, "CONFIG SET maxmemory-policy allkeys-lru");
    assert_eq!(fill(&mut pair, 0), 0);
    send(&mut pair, "CONFIG SET maxmemory-policy noeviction");
    send(&mut pair, "FLUSHALL");
    assert!(fill(&mut pair, 1) > 1000);
    pair.compare();
}

#[test]
fn the_policy_that_is_shown_is_in_force() {
    let says = |pair: &mut Pair, policy: &str| {
        ["CONFIG GET maxmemory-policy", "INFO memory"].into_iter().zip(["\n", "maxmemory_policy:"]).all(
            |(command, before)| {
                String::from_utf8_lossy(&send(pair, command)).contains(&format!("{before}{policy}\r"))
            },
        )
    };
    let mut classic = bounded();
    classic.server.config.give("repl-ack", "async").unwrap();
    assert!(says(&mut classic, "allkeys-lru") && fill(&mut classic, 0) == 0);
    for mut pair in [classic, bounded()] {
        send(&mut pair, "CONFIG SET maxmemory-policy noeviction");
        assert!(says(&mut pair, "noeviction") && fill(&mut pair, 1) > 1000);
    }
}

#[test]
fn a_database_that_becomes_quorum_loses_no_more_keys() {
    let mut pair = bounded();
    fill(&mut pair, 1);
    send(&mut pair, "CONFIG SET repl-ack quorum");
    let evicted = pair.server.stats.evicted;
    assert!(fill(&mut pair, 0) > 1990);
    assert_eq!(pair.server.stats.evicted, evicted);
}

#[test]
fn large_values_do_not_outrun_the_eviction_of_small_keys() {
    let mut pair = bounded();
    fill(&mut pair, 1);
    pair.now_ms += 10_000;
    for n in 0..5 {
        send(&mut pair, &format!("SET large{n} {}", "x".repeat(40_000)));
        assert!(pair.primary.keyspace().bytes() < 100_000 + 42_000, "one value may exceed the bound");
    }
}

#[test]
fn no_database_evicts_until_a_policy_is_set() {
    for modes in [None, Some("async")] {
        for db in 0..crate::DATABASES {
            let mut pair = Pair::new();
            pair.server.config.give_memory_bound(EMPTY_BYTES + 100_000);
            pair.open(1);
            assert!(!pair.server.config.is_async(db));
            if let Some(modes) = modes {
                send(&mut pair, &format!("CONFIG SET repl-ack {modes}"));
            }

            assert!(fill(&mut pair, db) > 1000 && fill(&mut pair, (db + 1) % crate::DATABASES) > 1990);
            assert_eq!(pair.server.stats.evicted, 0, "database {db}");
        }
    }
}
