//! The index of the packs: where each chunk is, and how much of each pack is in use.

use super::PackFile;
use super::record::HEADER_BYTES;
use plait_base::Digest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The record of one chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub pack: u32,
    /// Offset of the record's header.
    pub at: u32,
    /// Size of the chunk.
    pub bytes: u32,
}

impl Place {
    /// Offset of the chunk's first byte.
    pub fn start(self) -> u64 {
        u64::from(self.at) + HEADER_BYTES as u64
    }

    pub fn end(self) -> u64 {
        self.start() + u64::from(self.bytes)
    }

    fn record_bytes(self) -> u64 {
        self.end() - u64::from(self.at)
    }
}

pub(super) struct Pack {
    pub file: Arc<dyn PackFile>,
    pub bytes: u64,
    /// Total size of the records whose chunk is in the index.
    pub used: u64,
}

#[derive(Default)]
pub(super) struct Index {
    pub chunks: BTreeMap<Digest, Place>,
    pub packs: BTreeMap<u32, Pack>,
    /// Checksums of the blocks of each large chunk that has been read. They are computed after its hash is verified.
    pub block_sums: BTreeMap<Digest, Arc<[u32]>>,
    /// Chunks whose header a read has repaired, and which no sync has covered since.
    pub repaired: BTreeSet<Digest>,
}

impl Index {
    pub fn insert(&mut self, name: Digest, place: Place) {
        self.remove(&name);
        self.packs.get_mut(&place.pack).expect("the pack is open").used += place.record_bytes();
        self.chunks.insert(name, place);
    }

    pub fn remove(&mut self, name: &Digest) -> Option<Place> {
        self.block_sums.remove(name);
        let place = self.chunks.remove(name)?;
        self.packs.get_mut(&place.pack).expect("the pack is open").used -= place.record_bytes();
        Some(place)
    }

    pub fn locate(&self, name: &Digest) -> Option<(Arc<dyn PackFile>, Place)> {
        self.chunks.get(name).map(|place| (self.packs[&place.pack].file.clone(), *place))
    }

    /// The chunks of one pack, in the order of their records.
    pub fn of_pack(&self, number: u32) -> Vec<(Place, Digest)> {
        let own = self.chunks.iter().filter(|(_, place)| place.pack == number);
        let mut own: Vec<_> = own.map(|(name, place)| (*place, *name)).collect();
        own.sort_unstable();
        own
    }
}
