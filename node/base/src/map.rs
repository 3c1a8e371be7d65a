//! A hash map for crates that must be deterministic.
//!
//! The order of a hash map must never influence an output, so [`Map`] cannot be iterated. Use a `BTreeMap` if
//! you need iteration. Each cluster seeds the hasher differently, so that a client cannot choose colliding
//! keys.

#[allow(clippy::disallowed_types)]
type Inner<K, V> = std::collections::HashMap<K, V, Keyed>;

use std::borrow::Borrow;
use std::hash::{BuildHasher, Hash, Hasher};

/// A hash map that supports lookups but not iteration.
#[derive(Debug, Clone)]
pub struct Map<K, V>(Inner<K, V>);

impl<K: Eq + Hash, V> Map<K, V> {
    /// Creates a map whose hasher is seeded with `key`. The seed is the same on all nodes of a cluster, and
    /// differs between clusters.
    pub fn keyed(key: u64) -> Map<K, V> {
        Map(Inner::with_hasher(Keyed(key)))
    }

    pub fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.0.get(key)
    }

    pub fn get_mut<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.0.get_mut(key)
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.0.insert(key, value)
    }

    pub fn remove<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.0.remove(key)
    }

    pub fn contains_key<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.0.contains_key(key)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Debug, Clone, Copy)]
struct Keyed(u64);

impl BuildHasher for Keyed {
    type Hasher = Mixer;
    #[inline]
    fn build_hasher(&self) -> Mixer {
        Mixer(self.0)
    }
}

/// A hasher that mixes in eight bytes at a time by multiplication, like FxHash. A final avalanche step
/// spreads the bits.
struct Mixer(u64);

impl Hasher for Mixer {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.write_u64(u64::from_le_bytes(*word));
        }
        self.write_u64(rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
        self.write_u64(bytes.len() as u64);
    }

    #[inline]
    fn write_u64(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(5) ^ word).wrapping_mul(0x517c_c1b7_2722_0a95);
    }

    #[inline]
    fn write_usize(&mut self, word: usize) {
        self.write_u64(word as u64);
    }

    #[inline]
    fn finish(&self) -> u64 {
        let wide = u128::from(self.0) * 0x9e37_79b9_7f4a_7c15;
        (wide >> 64) as u64 ^ wide as u64
    }
}
