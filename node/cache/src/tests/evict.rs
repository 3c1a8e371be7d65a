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
