//! A hash map with numbered entries that grows in small steps, so that no insertion stops the node.
//!
//! Entries are stored in blocks of a fixed size, and a hash table holds their positions. When that table is full, a
//! larger one replaces it, and each later change copies a few positions. Until then, lookups try both tables.
//! Invariant: the current table has only correct positions. The old table is never updated; its wrong positions are
//! harmless, because a lookup compares the key.

use crate::cost::is_sparse;
use crate::value::{Hashing, Key};
use hashbrown::HashTable;
use std::hash::BuildHasher;

const BLOCK: usize = 1024;
/// Positions that each change copies. The copy is complete long before the new table is full.
const COPIED: usize = 8;

#[derive(Debug, Clone)]
struct Slot<V> {
    hash: u64,
    key: Key,
    value: V,
}

#[derive(Debug, Clone)]
pub struct DenseMap<V> {
    hashing: Hashing,
    blocks: Vec<Vec<Slot<V>>>,
    len: usize,
    table: HashTable<u32>,
    old: HashTable<u32>,
    /// Positions below this number may still be missing from `table`.
    uncopied: usize,
}

impl<V> Default for DenseMap<V> {
    fn default() -> DenseMap<V> {
        let (hashing, blocks, table, old) = Default::default();
        DenseMap { hashing, blocks, len: 0, table, old, uncopied: 0 }
    }
}

impl<V> DenseMap<V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn nth(&self, at: usize) -> Option<(&[u8], &V)> {
        self.blocks.get(at / BLOCK)?.get(at % BLOCK).map(|slot| (&slot.key[..], &slot.value))
    }

    /// The value at a position, which must exist.
    pub fn nth_mut(&mut self, at: usize) -> &mut V {
        &mut self.blocks[at / BLOCK][at % BLOCK].value
    }

    pub fn find(&self, key: &[u8]) -> Option<usize> {
        let hash = self.hashing.hash_one(key);
        let has_key = |at: &u32| self.nth(*at as usize).is_some_and(|(other, _)| other == key);
        self.table.find(hash, has_key).or_else(|| self.old.find(hash, has_key)).map(|at| *at as usize)
    }

    pub fn get(&self, key: &[u8]) -> Option<&V> {
        self.nth(self.find(key)?).map(|(_, value)| value)
    }

    pub fn get_mut(&mut self, key: &[u8]) -> Option<&mut V> {
        self.find(key).map(|at| self.nth_mut(at))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &V)> {
        self.blocks.iter().flatten().map(|slot| (&slot.key[..], &slot.value))
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.blocks.iter_mut().flatten().map(|slot| &mut slot.value)
    }

    /// Adds a key that is not in the map, and returns its position.
    pub fn push(&mut self, key: &[u8], value: V) -> usize {
        self.grow();
        let at = self.len;
        self.blocks.resize_with(at / BLOCK + 1, Vec::new);
        self.blocks[at / BLOCK].push(Slot { hash: self.hashing.hash_one(key), key: Key::from(key), value });
        self.len += 1;
        self.link(at);
        at
    }

    /// Removes the entry at a position, which must exist. The last entry takes its position.
    pub fn swap_remove(&mut self, at: usize) -> V {
        self.grow();
        self.len -= 1;
        self.unlink(self.len);
        self.blocks.truncate(self.len / BLOCK + 1);
        let mut removed = self.blocks[self.len / BLOCK].pop().expect("the last block has the last entry");
        if self.len < BLOCK && is_sparse(self.len, self.blocks[0].capacity()) {
            self.blocks[0].shrink_to_fit();
        }
        if at < self.len {
            self.unlink(at);
            std::mem::swap(&mut removed, &mut self.blocks[at / BLOCK][at % BLOCK]);
            self.link(at);
        }
        removed.value
    }

    /// Frees the last entry. This is faster than `swap_remove`, but no key can be found afterwards.
    pub fn discard_last(&mut self) {
        (self.table, self.old) = Default::default();
        self.len -= 1;
        self.blocks.truncate(self.len / BLOCK + 1);
        self.blocks[self.len / BLOCK].pop();
    }

    fn link(&mut self, at: usize) {
        let hash = |at: &u32| self.blocks[*at as usize / BLOCK][*at as usize % BLOCK].hash;
        let at = u32::try_from(at).expect("memory ends before 2^32 keys");
        self.table.entry(hash(&at), |other| *other == at, hash).or_insert(at);
    }

    fn unlink(&mut self, at: usize) {
        let hash = self.blocks[at / BLOCK][at % BLOCK].hash;
        if let Ok(entry) = self.table.find_entry(hash, |other| *other as usize == at) {
            entry.remove();
        }
    }

    /// Replaces a full or nearly empty table, or continues to fill the new one.
    fn grow(&mut self) {
        if self.uncopied == 0 {
            if (self.table.len() + 1..16 * self.len + BLOCK).contains(&self.table.capacity()) {
                return;
            }
            self.old = std::mem::replace(&mut self.table, HashTable::with_capacity(2 * self.len));
            self.uncopied = self.len;
        }
        let end = self.uncopied.min(self.len);
        self.uncopied = end.saturating_sub(COPIED);
        (self.uncopied..end).for_each(|at| self.link(at));
        if self.uncopied == 0 {
            self.old = HashTable::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_base::Draws;

    #[test]
    fn it_behaves_like_an_index_map_and_never_grows_in_one_step() {
        let (mut map, mut model) = (DenseMap::default(), indexmap::IndexMap::<_, _, Hashing>::default());
        let mut draws = Draws::new(1, "dense", 0);
        for step in 0..200_000 {
            let key = draws.below(10 + step / 10).to_le_bytes();
            assert_eq!(map.find(&key), model.get_index_of(&key));
            let bytes = map.table.allocation_size();
            match map.find(&key) {
                Some(at) => assert_eq!(Some(map.swap_remove(at)), model.swap_remove(&key)),
                None => assert_eq!(map.push(&key, step), model.insert_full(key, step).0),
            }
            assert!(map.table.allocation_size() == bytes || map.table.len() <= COPIED + 1, "step {step}");
        }
        assert!(map.iter().eq(model.iter().map(|(key, value)| (&key[..], value))));
    }
}
