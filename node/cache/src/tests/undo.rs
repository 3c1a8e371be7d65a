//! Uncommitted changes of any kind can be undone without a trace. Once changes are committed, their undo data
//! is freed in small steps.

use super::Pair;
use crate::{Pipeline, Role};
use plait_base::Seqno;
use plait_base::room::{Checkpointed, Replicated};
use proptest::prelude::*;

/// Generates a random command that uses a few keys in three databases.
pub(super) fn command() -> impl Strategy<Value = String> {
    (0..10, 0..4, 0..4, 0..3, 0..100).prop_map(|(kind, a, b, db, n)| match kind {
        0 => format!("SET {a} {n}"),
        1 => format!("SET {a} {n}{n}{n}{n}"),
        2 => format!("DEL {a}"),
        3 => format!("EXPIRE {a} {n}"),
        4 => format!("RENAME {a} {b}"),
        5 => format!("MOVE {a} {db}"),
        6 => format!("COPY {a} {b} DB {db} REPLACE"),
        7 => format!("SELECT {db}"),
        8 => format!("SWAPDB {db} 1"),
        _ if n < 50 => "FLUSHDB".to_owned(),
        _ => format!("PERSIST {a}"),
    })
}

pub(super) fn words(command: &str) -> Pipeline {
    Pipeline::of_lines(command.as_bytes()).expect("its quotes are closed")
}

proptest! {
    #[test]
    fn a_primary_that_loses_its_role_has_the_committed_keys(
        committed in prop::collection::vec(command(), 0..30),
        open in prop::collection::vec(command(), 1..30),
    ) {
        let mut pair = Pair::new();
        pair.open(1);
        for command in &committed {
            pair.send(1, words(command));
        }
        pair.compare();
        let expected = Pair::rows(&mut pair.replica, 1000, 50);
        for command in &open {
            let now = pair.now();
            pair.server.receive(now.mono, 1, words(command));
            pair.server.run(&mut pair.primary, now, Role::Primary, &mut 1000);
        }
        // An export contains only the committed state, both before and after the uncommitted changes are undone.
        prop_assert_eq!(&Pair::rows(&mut pair.primary, 1001, 50), &expected);
        pair.primary.leads(None);
        prop_assert_eq!(&Pair::rows(&mut pair.primary, 1001, 50), &expected);
        pair.primary.collect(Seqno(1002), &mut 1);
        prop_assert_eq!(&Pair::rows(&mut pair.primary, 1003, 50), &expected);
        let keyspace = pair.primary.keyspace();
        let sizes = (0..3).flat_map(|db| (0..keyspace.db(db).len()).map(move |at| (db, at)));
        let keys = sizes.filter_map(|(db, at)| keyspace.db(db).nth(at));
        let bytes: usize = keys.map(|(key, entry)| crate::cost::key(key, entry.expires) + entry.value.size()).sum();
        prop_assert_eq!(keyspace.bytes(), bytes);
    }
}

#[test]
fn large_values_are_freed_in_small_steps() {
    const ELEMENTS: usize = 10_000;
    for (command, parts) in [("RPUSH", 1), ("SADD", 1), ("HSET", 2), ("ZADD", 2), ("XADD", 0)] {
        let mut pair = Pair::new();
        pair.open(1);
        let numbers: Vec<String> = (0..parts * ELEMENTS).map(|n| n.to_string()).collect();
        match parts {
            0 => (0..ELEMENTS).for_each(|_| drop(pair.send(1, words("XADD a * field value")))),
            _ => drop(pair.send(1, words(&format!("{command} a {}", numbers.join(" "))))),
        }
        assert_eq!(pair.primary.keyspace().db(0).get(b"a").map(|entry| entry.value.len()), Some(ELEMENTS));
        pair.send(1, words("DEL a"));
        for cache in [&mut pair.primary, &mut pair.replica] {
            assert_eq!(cache.keyspace().garbage(), 1);
            let steps = (0..).take_while(|_| cache.work(&mut 1)).count();
            assert!((10..200).contains(&steps), "{command}: {steps}");
            assert_eq!(cache.keyspace().garbage(), 0);
        }
    }
}
