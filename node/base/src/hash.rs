//! Hashes by which two nodes find out whether they hold the same data.

use std::fmt;

/// A BLAKE3 hash.
#[derive(Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; 32]);

impl Digest {
    /// The hash of several parts. Their lengths are hashed too, so splitting the same bytes differently gives a
    /// different hash.
    pub fn of(parts: &[&[u8]]) -> Digest {
        // Most rows are short, and a `Hasher` takes long to set up.
        const SHORT_BYTES_MAX: usize = 512;
        if parts.iter().map(|part| 8 + part.len()).sum::<usize>() <= SHORT_BYTES_MAX {
            let (mut whole, mut end) = ([0; SHORT_BYTES_MAX], 0);
            for part in parts {
                whole[end..end + 8].copy_from_slice(&(part.len() as u64).to_le_bytes());
                whole[end + 8..][..part.len()].copy_from_slice(part);
                end += 8 + part.len();
            }
            return Digest(*blake3::hash(&whole[..end]).as_bytes());
        }
        let mut hasher = blake3::Hasher::new();
        for part in parts {
            hasher.update(&(part.len() as u64).to_le_bytes());
            hasher.update(part);
        }
        Digest(*hasher.finalize().as_bytes())
    }

    /// The first eight bytes as a number.
    pub fn short(&self) -> u64 {
        u64::from_le_bytes(self.0[..8].try_into().expect("eight of thirty-two bytes"))
    }
}

impl fmt::Display for Digest {
    /// Sixteen hexadecimal digits: enough to compare by eye.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0[..8].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An incremental hash of a set of (key, value) pairs: pairs can be added and removed one at a time. It is
/// the sum of the pairs' BLAKE3 hashes in four 64-bit lanes. It detects faults, but is not secure against an
/// attacker who chooses the pairs.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct SetHash {
    lanes: [u64; 4],
    bytes: u64,
}

impl SetHash {
    fn of(key: &[u8], value: &[u8]) -> SetHash {
        let digest = Digest::of(&[key, value]);
        let lane = |i: usize| u64::from_le_bytes(digest.0[i * 8..i * 8 + 8].try_into().expect("eight bytes"));
        SetHash { lanes: [lane(0), lane(1), lane(2), lane(3)], bytes: (key.len() + value.len()) as u64 }
    }

    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.join(&SetHash::of(key, value));
    }

    pub fn remove(&mut self, key: &[u8], value: &[u8]) {
        self.part(&SetHash::of(key, value));
    }

    /// Adds all pairs of another set. The two must have no pair in common.
    pub fn join(&mut self, other: &SetHash) {
        self.lanes.iter_mut().zip(other.lanes).for_each(|(sum, lane)| *sum = sum.wrapping_add(lane));
        self.bytes += other.bytes;
    }

    /// Removes all pairs of another set, which must be a subset of this one.
    pub fn part(&mut self, other: &SetHash) {
        self.lanes.iter_mut().zip(other.lanes).for_each(|(sum, lane)| *sum = sum.wrapping_sub(lane));
        self.bytes -= other.bytes;
    }

    /// Total size of all keys and values, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    pub fn digest(&self) -> Digest {
        let mut bytes = [0; 32];
        for (i, lane) in self.lanes.iter().enumerate() {
            bytes[i * 8..i * 8 + 8].copy_from_slice(&lane.to_le_bytes());
        }
        Digest(bytes)
    }
}
