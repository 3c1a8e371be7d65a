//! Changes: the few ways in which a key can change. The log carries changes, not commands.
//!
//! A change says exactly what happens to the key, independent of the command, the time and any random choice.
//! So all nodes that apply the same changes have the same keys. Each change has an exact inverse. A primary
//! that loses its role uses the inverses to undo uncommitted changes.

use crate::cost;
use crate::stream::{Stream, StreamChange};
use crate::value::{Blob, ByteString, Value};
use plait_base::{Reader, Writer, codec};
use std::collections::VecDeque;

/// A change to one key. A change to elements creates the key if it is missing, and removes the key when its
/// last element is removed.
#[derive(Debug, Clone)]
pub enum Change {
    /// Replaces the whole key. `expires`: time in ms since 1970; 0: never.
    Put {
        value: Value,
        expires: u64,
    },
    Delete,
    /// Sets the key's expiry time, in ms since 1970; 0: never.
    Expires(u64),
    /// Replaces `remove` bytes of a string, starting at `at`. If `at` is past the end, zeros fill the gap.
    Bytes {
        at: usize,
        remove: usize,
        insert: ByteString,
    },
    /// Replaces `remove` items of a list, starting at `at`.
    Items {
        at: usize,
        remove: usize,
        insert: Vec<Blob>,
    },
    /// Removes the list items at the positions `at`, which are ascending. If `insert` is not empty, inserts its
    /// items at those positions instead.
    Scattered {
        at: Vec<usize>,
        insert: Vec<Blob>,
    },
    /// Sets a field of a hash; `None` removes it.
    Field {
        field: Blob,
        value: Option<Blob>,
    },
    /// Adds a member to a set, or removes it.
    Member {
        member: Blob,
        there: bool,
    },
    /// Sets the score of a member of a sorted set; `None` removes it.
    Score {
        member: Blob,
        score: Option<f64>,
    },
    /// Boxed, because it would double the size of every change and every undo record.
    Stream(Box<StreamChange>),
}

impl From<StreamChange> for Change {
    fn from(change: StreamChange) -> Change {
        Change::Stream(Box::new(change))
    }
}

/// Describes the change in readable form, for reports of lost writes.
impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (what, values): (String, Vec<&[u8]>) = match self {
            Change::Put { value: Value::Bytes(bytes), .. } => ("set".into(), vec![bytes]),
            Change::Put { value, .. } => (format!("replace by a {}", value.kind()), vec![]),
            Change::Delete => ("delete".into(), vec![]),
            Change::Expires(0) => ("persist".into(), vec![]),
            Change::Expires(at) => (format!("expire at {at}"), vec![]),
            Change::Bytes { at, insert, .. } => (format!("write at byte {at}"), vec![insert]),
            Change::Items { at, remove, insert } => (
                format!("at item {at} remove {remove}, insert"),
                insert.iter().map(|item| &item[..]).collect(),
            ),
            Change::Scattered { at, .. } => (format!("remove {} items", at.len()), vec![]),
            Change::Field { field, value: Some(value) } => ("set field".into(), vec![field, value]),
            Change::Field { field, value: None } => ("remove field".into(), vec![field]),
            Change::Member { member, there: true } => ("add".into(), vec![member]),
            Change::Score { member, score: Some(score) } => (format!("add with score {score}"), vec![member]),
            Change::Member { member, .. } | Change::Score { member, .. } => ("remove".into(), vec![member]),
            Change::Stream(_) => ("change the stream".into(), vec![]),
        };
        f.write_str(&what)?;
        values.iter().try_for_each(|value| write!(f, " \"{}\"", value.escape_ascii()))
    }
}

/// Replaces items of a list and returns the old items. Moves either the items before the range or the items
/// after it, whichever are fewer.
fn replace(items: &mut VecDeque<Blob>, at: usize, remove: usize, insert: Vec<Blob>) -> Vec<Blob> {
    if remove == insert.len() {
        let places = items.range_mut(at..at + remove);
        return places.zip(insert).map(|(place, new)| std::mem::replace(place, new)).collect();
    }
    let removed = items.drain(at..at + remove).collect();
    if at == items.len() {
        items.extend(insert);
    } else {
        items.rotate_left(at);
        insert.into_iter().rev().for_each(|item| items.push_front(item));
        items.rotate_right(at);
    }
    removed
}

/// Removes and returns the list items at the positions `at`. If `insert` is not empty, inserts its items
/// instead, so that they end up at those positions.
fn scatter(items: &mut VecDeque<Blob>, at: &[usize], insert: Vec<Blob>) -> Vec<Blob> {
    let mut removed = Vec::new();
    let length = items.len() + insert.len();
    let mut old = std::mem::replace(items, VecDeque::with_capacity(length)).into_iter();
    let (inserts, mut insert) = (!insert.is_empty(), insert.into_iter());
    for at in at {
        items.extend(old.by_ref().take(at - items.len() - removed.len()));
        if inserts {
            items.extend(insert.next());
        } else {
            removed.extend(old.next());
        }
    }
    items.extend(old);
    removed
}

impl Change {
    /// For a change to an element, returns the empty value to create if the key is missing. `None` for a change
    /// to a whole key.
    pub(crate) fn creates(&self) -> Option<Value> {
        Some(match self {
            Change::Put { .. } | Change::Delete | Change::Expires(_) => return None,
            Change::Bytes { .. } => Value::Bytes(ByteString::new()),
            Change::Items { .. } | Change::Scattered { .. } => Value::List(VecDeque::new()),
            Change::Field { .. } => Value::Hash(Box::default()),
            Change::Member { .. } => Value::Set(Box::default()),
            Change::Score { .. } => Value::Sorted(Default::default()),
            Change::Stream(_) => Value::Stream(Box::<Stream>::default()),
        })
    }

    /// True if the change is relevant to clients that watch the key or are blocked on it.
    pub(crate) fn is_noticed(&self) -> bool {
        match self {
            Change::Stream(change) => change.is_noticed(),
            _ => true,
        }
    }

    /// Bytes of memory for the elements that the change adds to a collection.
    pub(crate) fn weight(&self) -> usize {
        match self {
            Change::Put { .. } | Change::Delete | Change::Expires(_) | Change::Bytes { .. } => 0,
            Change::Items { insert, .. } | Change::Scattered { insert, .. } => {
                insert.iter().map(|item| cost::item(item)).sum()
            }
            Change::Field { field, value } => value.as_ref().map_or(0, |value| cost::field(field, value)),
            Change::Member { member, there: true } => cost::member(member),
            Change::Member { there: false, .. } => 0,
            Change::Score { member, score } => score.map_or(0, |_| cost::scored(member)),
            Change::Stream(change) => change.weight(),
        }
    }

    /// Changes an element and returns the inverse change. A value of the wrong type is a bug, because the command
    /// has already checked the type.
    pub(crate) fn apply(self, value: &mut Value) -> Change {
        match (self, value) {
            (Change::Bytes { at, remove, insert }, Value::Bytes(bytes)) => {
                replace_bytes(bytes, at, remove, insert)
            }
            (Change::Items { at, remove, insert }, Value::List(items)) => {
                let added = insert.len();
                Change::Items { at, remove: added, insert: replace(items, at, remove, insert) }
            }
            (Change::Scattered { at, insert }, Value::List(items)) => {
                let insert = scatter(items, &at, insert);
                Change::Scattered { at, insert }
            }
            (Change::Field { field, value }, Value::Hash(fields)) => {
                let old = match value {
                    Some(value) => fields.insert(field.clone(), value),
                    None => fields.swap_remove(&field),
                };
                Change::Field { field, value: old }
            }
            (Change::Member { member, there }, Value::Set(members)) => {
                let was = match there {
                    true => !members.insert(member.clone()),
                    false => members.swap_remove(&member),
                };
                Change::Member { member, there: was }
            }
            (Change::Score { member, score }, Value::Sorted(sorted)) => {
                let old = match score {
                    Some(score) => sorted.set(&member, score),
                    None => sorted.remove(&member),
                };
                Change::Score { member, score: old }
            }
            (Change::Stream(change), Value::Stream(stream)) => change.apply(stream).into(),
            (change, value) => panic!("{change:?} can't be made to a {}", value.kind()),
        }
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        match self {
            Change::Put { value, expires } => {
                w.u8(1).varint(*expires);
                value.encode(w);
            }
            Change::Delete => {
                w.u8(2);
            }
            Change::Expires(at) => {
                w.u8(3).varint(*at);
            }
            Change::Bytes { at, remove, insert } => {
                w.u8(4).varint(*at as u64).varint(*remove as u64).bytes(insert);
            }
            Change::Items { at, remove, insert } => {
                w.u8(5).varint(*at as u64).varint(*remove as u64).varint(insert.len() as u64);
                for item in insert.iter() {
                    w.bytes(item);
                }
            }
            Change::Field { field, value: Some(value) } => {
                w.u8(6).bytes(field).bytes(value);
            }
            Change::Field { field, value: None } => {
                w.u8(7).bytes(field);
            }
            Change::Member { member, there: true } => {
                w.u8(8).bytes(member);
            }
            Change::Member { member, there: false } => {
                w.u8(9).bytes(member);
            }
            Change::Score { member, score: Some(score) } => {
                w.u8(10).bytes(member).u64(score.to_bits());
            }
            Change::Score { member, score: None } => {
                w.u8(11).bytes(member);
            }
            Change::Stream(change) => {
                w.u8(12);
                change.encode(w);
            }
            Change::Scattered { at, insert } => {
                w.u8(13).varint(at.len() as u64);
                for at in at {
                    w.varint(*at as u64);
                }
                w.varint(insert.len() as u64);
                for item in insert {
                    w.bytes(item);
                }
            }
        }
    }

    pub(crate) fn decode(r: &mut Reader) -> Result<Change, codec::Error> {
        let blob = |r: &mut Reader| -> Result<Blob, codec::Error> { Ok(r.bytes()?.into()) };
        Ok(match r.u8()? {
            1 => {
                let expires = r.varint()?;
                Change::Put { value: Value::decode(r)?, expires }
            }
            2 => Change::Delete,
            3 => Change::Expires(r.varint()?),
            4 => Change::Bytes {
                at: r.varint()? as usize,
                remove: r.varint()? as usize,
                insert: ByteString::from(r.bytes()?),
            },
            5 => {
                let (at, remove) = (r.varint()? as usize, r.varint()? as usize);
                let insert = (0..r.count("items")?).map(|_| blob(r)).collect::<Result<_, _>>()?;
                Change::Items { at, remove, insert }
            }
            6 => Change::Field { field: blob(r)?, value: Some(blob(r)?) },
            7 => Change::Field { field: blob(r)?, value: None },
            8 => Change::Member { member: blob(r)?, there: true },
            9 => Change::Member { member: blob(r)?, there: false },
            10 => Change::Score { member: blob(r)?, score: Some(f64::from_bits(r.u64()?)) },
            11 => Change::Score { member: blob(r)?, score: None },
            12 => StreamChange::decode(r)?.into(),
            13 => Change::Scattered {
                at: (0..r.count("positions")?).map(|_| Ok(r.varint()? as usize)).collect::<Result<_, _>>()?,
                insert: (0..r.count("items")?).map(|_| blob(r)).collect::<Result<_, _>>()?,
            },
            tag => return Err(codec::Error::Tag { what: "a change", tag: tag.into() }),
        })
    }
}

/// Replaces a part of a string, and returns the inverse.
fn replace_bytes(bytes: &mut ByteString, at: usize, remove: usize, insert: ByteString) -> Change {
    if at == 0 && remove == bytes.len() {
        return Change::Bytes { at, remove: insert.len(), insert: std::mem::replace(bytes, insert) };
    }
    let start = at.min(bytes.len());
    let mut text = std::mem::take(bytes).into_vec();
    let removed = ByteString::from(&text[start..start + remove]);
    let added = at - start + insert.len();
    if start + remove == text.len() {
        text.truncate(start);
        text.reserve(added);
        text.resize(at, 0);
        text.extend_from_slice(&insert);
    } else if remove == added {
        text[at..at + remove].copy_from_slice(&insert);
    } else {
        text.splice(at..at + remove, insert);
    }
    *bytes = text.into();
    Change::Bytes { at: start, remove: added, insert: removed }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn items(names: std::ops::Range<u8>) -> Vec<Blob> {
        names.map(|name| [name].into()).collect()
    }

    proptest! {
        #[test]
        fn bytes_are_replaced_and_restored(length in 0..9_usize, at in 0..12_usize, remove in 0..9_usize, new in 0..4_usize) {
            let mut model = vec![b'o'; length];
            let before = Value::Bytes(model.clone().into());
            model.resize(length.max(at), 0);
            let remove = remove.min(length.saturating_sub(at));
            model.splice(at..at + remove, vec![b'n'; new]);
            let mut value = before.clone();
            let change = Change::Bytes { at, remove, insert: vec![b'n'; new].into() };
            let inverse = change.apply(&mut value);
            prop_assert_eq!(format!("{value:?}"), format!("{:?}", Value::Bytes(model.into())));
            inverse.apply(&mut value);
            prop_assert_eq!(format!("{value:?}"), format!("{before:?}"));
        }

        #[test]
        fn items_are_replaced_and_restored(length in 0_u8..20, at in 0_usize..20, remove in 0_usize..20, new in 0_u8..9) {
            let mut model = items(0..length);
            let before = Value::List(model.clone().into());
            let at = at.min(model.len());
            let remove = remove.min(model.len() - at);
            let (mut value, insert) = (before.clone(), items(100..100 + new));
            model.splice(at..at + remove, insert.clone());
            let inverse = Change::Items { at, remove, insert }.apply(&mut value);
            prop_assert_eq!(format!("{value:?}"), format!("{:?}", Value::List(model.into())));
            inverse.apply(&mut value);
            prop_assert_eq!(format!("{value:?}"), format!("{before:?}"));
        }

        #[test]
        fn scattered_items_are_removed_and_restored(stays in prop::collection::vec(any::<bool>(), 0..30)) {
            let (list, at) = (items(0..stays.len() as u8), (0..stays.len()).filter(|at| !stays[*at]).collect());
            let kept: Vec<Blob> = list.iter().zip(&stays).filter(|(_, stays)| **stays).map(|(item, _)| item.clone()).collect();
            let before = Value::List(list.into());
            let mut value = before.clone();
            let mut w = Writer::new();
            Change::Scattered { at, insert: Vec::new() }.encode(&mut w);
            let change = Change::decode(&mut Reader::new(&w.finish())).expect("it was encoded a moment ago");
            let inverse = change.apply(&mut value);
            prop_assert_eq!(format!("{value:?}"), format!("{:?}", Value::List(kept.into())));
            prop_assert_eq!(before.size() - inverse.weight(), value.size());
            inverse.apply(&mut value);
            prop_assert_eq!(format!("{value:?}"), format!("{before:?}"));
        }
    }
}
