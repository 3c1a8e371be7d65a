//! The rows of one export, followed by the changes since then, give the keys of a later position.

use super::Pair;
use super::undo::{command, words};
use crate::{Cache, Importer, Role};
use plait_base::room::Checkpointed;
use plait_base::{Bytes, Seqno};
use proptest::prelude::*;

fn export(cache: &mut Cache, at: u64, since: u64) -> Option<Vec<(Bytes, Bytes)>> {
    cache.pin(Seqno(at));
    let (mut rows, mut next) = (Vec::new(), Some(Vec::new()));
    while let Some(cursor) = next {
        let chunk = cache.export(Seqno(at), Seqno(since), &cursor, 20, &mut 2);
        rows.extend(chunk.rows);
        next = chunk.next;
    }
    rows.into_iter().map(|(key, value)| Some((key, value?))).collect()
}

fn commands() -> impl Strategy<Value = Vec<String>> {
    let of_a_key = command().prop_filter("", |it| !it.contains("SWAPDB") && it != "FLUSHDB");
    let others = ["RPUSH l a", "LPOP l", "SETRANGE 1 300000 x", "SCRIPT LOAD return"].map(String::from);
    prop::collection::vec(
        prop_oneof![8 => of_a_key, 2 => command(), 1 => prop::sample::select(others.to_vec())],
        0..5,
    )
}

proptest! {
    #[test]
    fn two_checkpoints_in_turn_have_the_committed_keys(
        rounds in prop::collection::vec((commands(), commands(), commands()), 3..10),
    ) {
        let (mut pair, mut files) = (Pair::new(), [Vec::new(), Vec::new()]);
        pair.open(1);
        for (at, (committed, open, later)) in (1u64..).zip(rounds) {
            committed.iter().for_each(|command| drop(pair.send(1, words(command))));
            let (expected, now) = (pair.replica.keyspace().copy(), pair.now());
            for command in &open {
                pair.server.receive(now.mono, 1, words(command));
                pair.server.run(&mut pair.primary, now, Role::Primary, &mut 1000);
            }
            pair.primary.pin(Seqno(at));
            pair.go_on();
            later.iter().for_each(|command| drop(pair.send(1, words(command))));
            let file = &mut files[at as usize % 2];
            match export(&mut pair.primary, at, at.saturating_sub(2)) {
                Some(changes) => file.extend(changes),
                None => *file = export(&mut pair.primary, at, 0).unwrap(),
            }
            pair.primary.collect(Seqno(at + 1), &mut 1);
            let mut importer = Importer::new(7);
            file.iter().for_each(|(key, value)| importer.row(key, value).unwrap());
            prop_assert_eq!(importer.finish(&pair.replica.head()).unwrap().keyspace().difference(&expected), None);
        }
    }
}

#[test]
fn few_changes_give_few_rows_and_many_are_not_remembered() {
    let mut pair = Pair::new();
    pair.open(1);
    let set = |pair: &mut Pair, keys| {
        (0..1000).for_each(|n| drop(pair.send(1, words(&format!("SET {} {n}", n % keys)))))
    };
    set(&mut pair, 1000);
    assert_eq!(export(&mut pair.replica, 1, 0).unwrap().len(), 1000);
    set(&mut pair, 3);
    assert_eq!(export(&mut pair.replica, 2, 1).unwrap().len(), 3);
    set(&mut pair, 1000);
    assert_eq!(export(&mut pair.replica, 3, 2), None);
}
