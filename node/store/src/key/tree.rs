//! Quick searches in trees of [`Key`]s.
//!
//! A search by a slice of bytes calls `memcmp` for each key on its way. Two short keys are compared as numbers instead, so
//! these searches first make a [`Key`] of what is sought.

use super::Key;
use std::collections::{BTreeMap, BTreeSet, btree_map, btree_set};
use std::ops::{Bound, Deref, DerefMut};

pub(crate) type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

#[derive(Debug, Clone)]
pub(crate) struct KeyMap<V>(BTreeMap<Key, V>);

/// The bounds as keys, if that needs no allocation.
#[inline]
fn short(bounds: Bounds<'_>) -> Option<(Bound<Key>, Bound<Key>)> {
    let fits = |bound| !matches!(bound, Bound::<&[u8]>::Included(key) | Bound::Excluded(key) if key.len() > Key::INLINE_MAX);
    (fits(bounds.0) && fits(bounds.1)).then(|| (bounds.0.map(Key::from), bounds.1.map(Key::from)))
}

/// The keys of a set between two bounds.
pub(crate) fn between<'s>(set: &'s BTreeSet<Key>, bounds: Bounds<'_>) -> btree_set::Range<'s, Key> {
    short(bounds).map_or_else(|| set.range::<[u8], _>(bounds), |bounds| set.range::<Key, _>(bounds))
}

impl<V> KeyMap<V> {
    pub fn get(&self, key: &[u8]) -> Option<&V> {
        if key.len() <= Key::INLINE_MAX { self.0.get(&Key::from(key)) } else { self.0.get(key) }
    }

    pub fn get_mut(&mut self, key: &[u8]) -> Option<&mut V> {
        if key.len() <= Key::INLINE_MAX { self.0.get_mut(&Key::from(key)) } else { self.0.get_mut(key) }
    }

    pub fn between(&self, bounds: Bounds<'_>) -> btree_map::Range<'_, Key, V> {
        short(bounds).map_or_else(|| self.0.range::<[u8], _>(bounds), |bounds| self.0.range::<Key, _>(bounds))
    }
}

impl<V> Default for KeyMap<V> {
    fn default() -> KeyMap<V> {
        KeyMap(BTreeMap::new())
    }
}

impl<V> Deref for KeyMap<V> {
    type Target = BTreeMap<Key, V>;
    fn deref(&self) -> &BTreeMap<Key, V> {
        &self.0
    }
}

impl<V> DerefMut for KeyMap<V> {
    fn deref_mut(&mut self) -> &mut BTreeMap<Key, V> {
        &mut self.0
    }
}
