//! Tests that compare streams with simple models.

use super::{Entries, Group, GroupChange, Id, Info, Keep, NodeMax, Parts, Pending, Stream, StreamChange};
use plait_base::{Reader, Writer};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::ops::Bound;

const MAX: NodeMax = NodeMax { entries: 3, bytes: 200 };

fn id(ms: u64) -> Id {
    Id { ms: ms / 3, number: ms % 3 }
}

fn parts(names: u8) -> Parts {
    let fields: [&[u8]; 4] = [b"name", b"ann", if names.is_multiple_of(3) { b"age" } else { b"size" }, b"30"];
    Parts::new(fields.into_iter().take(if names.is_multiple_of(5) { 2 } else { 4 }))
}

#[derive(Debug, Clone)]
enum Step {
    Add { gap: u64, names: u8 },
    Remove(u64),
    Trim(usize),
    Untrim,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => (0..5_u64, any::<u8>()).prop_map(|(gap, names)| Step::Add { gap, names }),
        2 => (0..60_u64).prop_map(Step::Remove),
        1 => (0..8_usize).prop_map(Step::Trim),
        1 => Just(Step::Untrim),
    ];
    prop::collection::vec(step, 0..60)
}

proptest! {
    /// Entries behave like a map, no matter how they are packed.
    #[test]
    fn entries_are_a_map(steps in steps(), from in 0..60_u64, to in 0..60_u64) {
        let (mut entries, mut model, mut last) = (Entries::default(), BTreeMap::new(), 0);
        for step in steps {
            match step {
                Step::Add { gap, names } => {
                    last += gap + 1;
                    let parts = parts(names);
                    entries.insert(id(last), &parts, entries.needs_node(parts.size(), MAX));
                    model.insert(id(last), parts);
                }
                Step::Remove(at) => prop_assert_eq!(entries.remove(id(at)), model.remove(&id(at))),
                Step::Trim(count) => {
                    let oldest = entries.take_oldest(count);
                    prop_assert_eq!(oldest.len(), count.min(model.len()));
                    (0..count).for_each(|_| drop(model.pop_first()));
                }
                Step::Untrim => {
                    let (before, size) = (encoded(&entries), entries.size());
                    let oldest = entries.take_oldest(2);
                    entries.put_oldest(oldest);
                    prop_assert_eq!((encoded(&entries), entries.size()), (before, size));
                }
            }
            prop_assert_eq!(entries.len(), model.len());
            prop_assert_eq!(entries.size(), model.values().map(Parts::size).sum::<usize>());
        }
        let seen = |entry: super::Entry| (entry.id, Parts::new(entry.parts()));
        let expected: Vec<_> = model.iter().filter(|(at, _)| (id(from)..=id(to)).contains(*at)).collect();
        let found: Vec<_> = entries.range(id(from), id(to)).map(seen).collect();
        prop_assert!(found.iter().map(|(id, parts)| (id, parts)).eq(expected.iter().copied()));
        let found: Vec<_> = entries.range(id(from), id(to)).rev().map(seen).collect();
        prop_assert!(found.iter().map(|(id, parts)| (id, parts)).eq(expected.iter().rev().copied()));
        let newer: Vec<_> = entries.after(id(from)).map(seen).collect();
        let expected = model.range((Bound::Excluded(id(from)), Bound::Unbounded));
        prop_assert!(newer.iter().map(|(id, parts)| (id, parts)).eq(expected));
        let older = model.keys().filter(|at| **at < id(from)).count();
        prop_assert_eq!(entries.surplus(Keep::From(id(from)), None), older);
        prop_assert!(entries.surplus(Keep::From(id(from)), Some(0)) <= older);
    }

    /// Undoing all changes restores the stream, and each change survives encoding and decoding for the log.
    #[test]
    fn changes_have_inverses(choices in prop::collection::vec((0..9_u8, 0..12_u64), 0..40)) {
        let mut stream = Stream::default();
        stream.groups.insert(b"g"[..].into(), Group::new(Id::default(), None));
        let mut done: Vec<(StreamChange, Vec<u8>, usize)> = Vec::new();
        for (kind, n) in choices {
            let Some(change) = change(&stream, kind, n) else { continue };
            let (before, size) = (encoded_stream(&stream), stream.size());
            let mut w = Writer::new();
            change.encode(&mut w);
            let change = StreamChange::decode(&mut Reader::new(&w.0)).expect("it was encoded");
            let came = change.weight();
            let undo = change.apply(&mut stream);
            prop_assert_eq!(stream.size() + undo.weight(), size + came);
            done.push((undo, before, size));
        }
        for (undo, before, size) in done.into_iter().rev() {
            let _ = undo.apply(&mut stream);
            prop_assert_eq!((encoded_stream(&stream), stream.size()), (before, size));
        }
    }
}

fn encoded(entries: &Entries) -> Vec<u8> {
    let mut w = Writer::new();
    entries.encode(&mut w);
    w.0
}

fn encoded_stream(stream: &Stream) -> Vec<u8> {
    let mut w = Writer::new();
    stream.encode(&mut w);
    w.0
}

/// A change that a command could make to this stream.
fn change(stream: &Stream, kind: u8, n: u64) -> Option<StreamChange> {
    let in_group = |changes| StreamChange::InGroup { name: b"g"[..].into(), changes };
    let group = stream.groups.get(&b"g"[..]);
    let consumer = [b'a' + (n % 3) as u8];
    let exists = group.is_some_and(|group| group.consumers().contains_key(&consumer[..]));
    let pending = |id| {
        let pending = Pending { consumer: consumer[..].into(), delivered: n, count: 1 };
        GroupChange::Pending { id, pending: Some(pending) }
    };
    Some(match kind {
        0..3 => {
            let parts = parts(n as u8);
            let begins = stream.entries.needs_node(parts.size(), MAX);
            let last = Id { ms: stream.info.last.ms + n, number: stream.info.last.number + 1 };
            let info = Info { last, added: stream.info.added + 1, ..stream.info };
            StreamChange::Entry { id: last, parts: Some(parts), begins, info }
        }
        3 => {
            let id = stream.entries.iter().nth(n as usize)?.id;
            StreamChange::Entry { id, parts: None, begins: false, info: Info { deleted: id, ..stream.info } }
        }
        4 => StreamChange::Trim(stream.entries.len().min(n as usize)),
        5 => {
            StreamChange::Group { name: b"g"[..].into(), group: (n < 9).then(|| Group::new(id(n), Some(n))) }
        }
        6 if group.is_some() => {
            let create = GroupChange::Consumer { name: consumer[..].into(), seen: Some(n) };
            in_group(vec![create, pending(id(n)), pending(id(n + 1)), pending(id(n))])
        }
        7 if exists => in_group(vec![GroupChange::Consumer { name: consumer[..].into(), seen: None }]),
        8 if group?.pending().contains_key(&id(n)) => in_group(vec![
            GroupChange::Pending { id: id(n), pending: None },
            GroupChange::Position { last: id(n), read: None },
        ]),
        _ => return None,
    })
}
