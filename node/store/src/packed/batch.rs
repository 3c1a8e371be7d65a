//! Gathers keys, and adds them to a map in their order. In any other order, each would wait for its page to come from memory.

use super::Packed;

#[derive(Debug, Default)]
pub struct Batch {
    bytes: Vec<u8>,
    /// The first bytes of each key as a number, and its place in `bytes`.
    keys: Vec<(u128, usize, usize)>,
}

impl Batch {
    /// The memory that the keys take.
    pub fn bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&self.keys[..])
    }

    pub fn add(&mut self, key: &[u8]) {
        let (mut head, length, start) = ([0; 16], key.len().min(16), self.bytes.len());
        head[..length].copy_from_slice(&key[..length]);
        self.bytes.extend_from_slice(key);
        self.keys.push((u128::from_be_bytes(head), start, self.bytes.len()));
    }

    pub fn move_into(&mut self, map: &mut Packed) {
        self.keys.sort_by_key(|key| key.0);
        for (_, start, end) in self.keys.drain(..) {
            map.insert(&self.bytes[start..end]);
        }
        self.bytes.clear();
    }
}
