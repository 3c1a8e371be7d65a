//! A node's simulated storage for file contents: the real packs, on files in memory.
//!
//! It also keeps the record for the invariant `packs`: a chunk that was reported as kept stays readable, across any
//! power loss, until it is dropped or a fault damages that very chunk.

use plait_base::contents::{Answer, Op, name_of};
use plait_base::{Digest, Draws, SetHash};
use plait_replica::tree::packs::memory::Memory;
use plait_replica::tree::packs::{Bounds, Packs, Reader, Unread};
use std::collections::{BTreeMap, BTreeSet};

/// Small packs, so that a short run begins, compacts and removes several.
const BOUNDS: Bounds =
    Bounds { pack_bytes: 1500, waste_bytes_min: 400, punched_bytes_min: 60, moved_bytes_max: 300 };
/// A record begins with the chunk's length, which is followed by its name, a checksum and its bytes.
const NAME_AT: usize = 4;
const BYTES_AT: usize = 40;

#[derive(Default)]
pub struct SimContents {
    memory: Memory,
    /// `None` until a process opens the storage.
    packs: Option<Packs>,
    /// The chunks of each `Keep` that is not answered yet.
    asked: BTreeMap<u64, Vec<Digest>>,
    kept: BTreeSet<Digest>,
    /// True from a flipped bit until the next scrub.
    pub has_unknown_damage: bool,
    /// The chunks in which a bit has flipped.
    rotten: BTreeSet<Digest>,
}

impl SimContents {
    /// A copy of the directory.
    pub fn copied(&self) -> SimContents {
        SimContents {
            memory: self.memory.copied(),
            kept: self.kept.clone(),
            rotten: self.rotten.clone(),
            has_unknown_damage: self.has_unknown_damage,
            ..SimContents::default()
        }
    }

    /// Opens the storage for a new process. Fails if a kept chunk is gone, or if a torn one counts as stored.
    pub fn open(&mut self) -> Result<(), String> {
        self.set_faults(false, false);
        let (packs, _) =
            Packs::open(Box::new(self.memory.clone()), BOUNDS).expect("files in memory can be read");
        self.asked.clear();
        let reader = self.packs.insert(packs).reader();

        let is_torn = |name: &Digest| !self.rotten.contains(name) && reader.stored(name).is_err();
        if reader.names().iter().filter(|name| !self.kept.contains(name)).any(is_torn) {
            return Err("a chunk counts as stored, but can't be read".to_owned());
        }

        match self.kept.iter().filter(|name| reader.whole(name).is_err()).count() {
            0 => Ok(()),
            gone => Err(format!(
                "{gone} of {} chunks that were reported as kept are gone from its packs",
                self.kept.len()
            )),
        }
    }

    pub fn reader(&self) -> &Reader {
        self.packs.as_ref().expect("a process has opened the storage").reader()
    }

    /// The size of the packs, with the ranges that were freed in place.
    pub fn bytes(&self) -> u64 {
        self.memory.state().files.values().map(|file| file.shown.len() as u64).sum()
    }

    /// Makes the disk refuse new bytes, or fail its next sync.
    pub fn set_faults(&mut self, full: bool, sync_fails: bool) {
        let mut state = self.memory.state();
        (state.full, state.sync_fails) = (full, sync_fails);
    }

    /// True if the failure of a sync is still to come.
    pub fn sync_will_fail(&self) -> bool {
        self.memory.state().sync_fails
    }

    /// Performs an operation. Its chunks are durable after the next [`step`](Self::step).
    pub fn perform(&mut self, op: Op) -> Vec<Answer> {
        match &op {
            Op::Keep { token, chunks, .. } => {
                self.asked.insert(*token, chunks.iter().map(|(name, _)| *name).collect());
            }
            Op::Drop { names } => {
                self.kept.retain(|name| !names.contains(name));
                self.asked.values_mut().for_each(|asked| asked.retain(|name| !names.contains(name)));
            }
            Op::Find { .. } | Op::Join { .. } => {}
        }
        self.work(|packs, answers| packs.perform(op, answers))
    }

    /// True if a [`step`](Self::step) is needed.
    pub fn has_work(&self) -> bool {
        self.packs.as_ref().is_some_and(|packs| packs.is_awaited() || packs.is_untidy())
    }

    /// Syncs if an operation waits for that. Otherwise frees some space.
    pub fn step(&mut self) -> Vec<Answer> {
        self.work(
            |packs, answers| if packs.is_awaited() { packs.sync(answers) } else { drop(packs.tidy(answers)) },
        )
    }

    fn work(&mut self, work: impl FnOnce(&mut Packs, &mut Vec<Answer>)) -> Vec<Answer> {
        let mut answers = Vec::new();
        work(self.packs.as_mut().expect("a process has opened the storage"), &mut answers);
        for answer in &answers {
            if let Answer::Kept { token } = answer {
                self.kept.extend(self.asked.remove(token).expect("each answer has its question"));
            }
        }
        answers
    }

    /// Reads every chunk, as `plait files scrub` does.
    pub fn scrub(&mut self) -> Vec<Answer> {
        self.has_unknown_damage = false;
        let damaged = |name: &Digest| self.reader().stored(name) == Err(Unread::Damaged);
        self.reader().names().into_iter().filter(damaged).map(|name| Answer::Lost { name }).collect()
    }

    /// The chunks that this node has reported as kept.
    pub fn kept(&self) -> &BTreeSet<Digest> {
        &self.kept
    }

    /// Finds a chunk's newest record on the disk, without the index: its pack, offset and size.
    fn record(&self, name: &Digest) -> Option<(u32, usize, usize)> {
        self.memory.state().files.iter().rev().find_map(|(pack, file)| {
            (0..file.durable.len().checked_sub(BYTES_AT)?).rev().find_map(|at| {
                let record = &file.durable[at..];
                (record[NAME_AT] == name.0[0] && record[NAME_AT..].starts_with(&name.0)).then_some(())?;
                let end = BYTES_AT + u32::from_le_bytes(*record.first_chunk()?) as usize;
                (name_of(record.get(BYTES_AT..end)?) == *name).then_some((*pack, at, end))
            })
        })
    }

    pub fn is_durable(&self, name: &Digest) -> bool {
        self.record(name).is_some()
    }

    /// Returns whether a chunk is durable, or was so until a fault damaged it.
    pub fn has_stored(&self, name: &Digest) -> bool {
        self.rotten.contains(name) || self.is_durable(name)
    }

    /// Flips one bit in the header or the bytes of a chunk. Returns the pack and the offset.
    pub fn rot(&mut self, name: &Digest, draws: &mut Draws) -> Option<(u32, usize)> {
        let (pack, at, bytes) = self.record(name)?;
        let at = at + draws.below(bytes as u64) as usize;
        self.memory.flip(pack, at, draws.below(8) as u8);
        self.kept.remove(name);
        self.asked.values_mut().for_each(|asked| asked.retain(|asked| asked != name));
        self.rotten.insert(*name);
        self.has_unknown_damage = true;
        Some((pack, at))
    }

    pub fn power_loss(&mut self, draws: &mut Draws) {
        self.memory.power_loss(draws);
    }

    /// Hash of the bytes on the disk, to compare two runs of the same plan.
    pub fn digest(&self) -> Digest {
        let mut sum = SetHash::default();
        self.memory.state().files.iter().for_each(|(pack, file)| sum.add(&pack.to_le_bytes(), &file.durable));
        sum.digest()
    }
}
