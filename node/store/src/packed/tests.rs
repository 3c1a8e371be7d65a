//! Compares the packed map with a `BTreeMap`.

use super::*;
use crate::{Value, key};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::ops::RangeBounds;

fn key_of(shape: u8, n: u16) -> Vec<u8> {
    match shape {
        0 => key::encode(&[Value::Int(i64::from(n) - 100)]),
        1 => n.to_string().into_bytes()[1..].to_vec(),
        2 => [vec![0; usize::from(n % 23)], n.to_be_bytes().to_vec()].concat(),
        _ => n.to_string().repeat(usize::from(n)).into_bytes(),
    }
}

fn bound(key: &[u8], kind: usize) -> Bound<&[u8]> {
    [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][kind % 3]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn it_answers_like_a_btree_map(
        shape in 0..4u8,
        steps in prop::collection::vec(
            (0..10usize, 0..300u16, 0..300u16, prop_oneof![8 => Just(700usize), 4 => 0..900usize, 1 => 0..20_000usize]),
            0..900,
        ),
    ) {
        let (mut map, mut model) = (Packed::default(), BTreeMap::<Vec<u8>, (Vec<u8>, u64)>::new());
        for (now, (what, a, b, length)) in (1u64..).zip(steps) {
            let (key, other) = (key_of(shape, a), key_of(shape, b));
            if what == 9 {
                let bounds = (bound(&key, now as usize), bound(&other, now as usize / 3));
                let inside = model.iter().map(|(key, (value, _))| (&key[..], &value[..]));
                let inside: Vec<_> = inside.filter(|(key, _)| RangeBounds::<[u8]>::contains(&bounds, *key)).collect();
                prop_assert!(map.between(bounds).eq(inside.iter().copied()));
                prop_assert!(map.keys(bounds).rev().eq(inside.iter().rev().map(|it| it.0)));
                prop_assert_eq!(map.count(bounds, b.into()), inside.len().min(b.into()));
                let since = now.saturating_sub(u64::from(b % 30));
                let found: Vec<_> = map.changed_after(Seqno(since), Bound::Unbounded).map(|it| it.0).collect();
                prop_assert!(model.iter().all(|(key, (_, at))| *at <= since || found.contains(&&key[..])));
            } else if what < if now % 500 < 250 { 8 } else { 1 } {
                map.put(&key, length, Seqno(now)).fill(now as u8);
                model.insert(key, (vec![now as u8; length], now));
            } else {
                let key = model.range(key.clone()..).next().map_or(key, |(key, _)| key.clone());
                map.remove(&key);
                model.remove(&key);
            }
            prop_assert_eq!(map.len(), model.len());
            prop_assert_eq!(map.get(&other), model.get(&other).map(|it| &it.0[..]));
        }
        while map.shed(|key, value| assert_eq!(model.remove(key).unwrap().0, value)) {}
        prop_assert_eq!((map.len(), model.len()), (0, 0));
    }
}

fn allocated(map: &Packed) -> usize {
    let pages = map.groups.children.iter().flat_map(|group| &group.children);
    pages.map(|page| size_of::<Page>() + page.keys.allocated() + page.values.allocated()).sum()
}

#[test]
fn no_order_of_inserts_and_removals_leaves_much_unused() {
    for step in [1, 10_006, 4_099] {
        let keys = || (0..10_007).map(|n| key_of(0, (n * step % 10_007) as u16));
        let mut map = Packed::default();
        keys().for_each(|key| map.put(&key, 21, Seqno(1)).fill(1));
        assert!(allocated(&map) < map.len() * 37, "{step}: {}", allocated(&map));
        keys().filter(|key| key[8] % 16 != 0).for_each(|key| map.remove(&key));
        assert!(allocated(&map) < map.len() * 50, "{step}: {}", allocated(&map));
    }
}

#[test]
fn a_search_for_changes_passes_over_the_other_pages() {
    let mut map = Packed::default();
    (0..10_000).for_each(|n| map.put(&key_of(0, n), 200, Seqno(1)).fill(1));
    map.put(&key_of(0, 5_000), 200, Seqno(2)).fill(2);
    assert!((1..50).contains(&map.changed_after(Seqno(1), Bound::Unbounded).count()));
}
