//! A node's simulated storage for file contents.
//!
//! Chunks can be read as soon as they are written. Unsynced chunks are lost on a power loss, but survive if
//! only the process ends.

use plait_base::contents::{Answer, Contents, Op};
use plait_base::{Bytes, Digest, SetHash, disk};
use std::collections::BTreeMap;

#[derive(Debug, Default, Clone)]
pub struct SimContents {
    /// Each chunk, and whether it is durable.
    chunks: BTreeMap<Digest, (Bytes, bool)>,
}

impl SimContents {
    /// Writes the chunks of a `Keep`. They are durable after [`finish`](Self::finish).
    pub fn begin(&mut self, op: &Op) {
        if let Op::Keep { chunks, .. } = op {
            for (name, bytes) in chunks {
                self.chunks.entry(*name).or_insert_with(|| (bytes.clone(), false));
            }
        }
    }

    /// Completes an operation. If `full` is true, the disk has no space, so the chunks of a `Keep` are not
    /// stored.
    pub fn finish(&mut self, op: Op, full: bool) -> Option<Answer> {
        match op {
            Op::Keep { token, chunks, .. } if full => {
                for (name, _) in chunks {
                    if self.chunks.get(&name).is_some_and(|(_, durable)| !durable) {
                        self.chunks.remove(&name);
                    }
                }
                Some(Answer::Failed { token, why: "no space left on device (injected)".to_owned() })
            }
            Op::Keep { token, chunks, .. } => {
                for (name, bytes) in chunks {
                    self.chunks.insert(name, (bytes, true));
                }
                Some(Answer::Kept { token })
            }
            Op::Find { token, name } => Some(Answer::Found { token, name, bytes: self.read(&name) }),
            Op::Drop { names } => {
                names.iter().for_each(|name| drop(self.chunks.remove(name)));
                None
            }
        }
    }

    pub fn read(&self, name: &Digest) -> Option<Bytes> {
        self.chunks.get(name).map(|(bytes, _)| bytes.clone())
    }

    pub fn is_durable(&self, name: &Digest) -> bool {
        self.chunks.get(name).is_some_and(|(_, durable)| *durable)
    }

    /// Opens the storage. This syncs all chunks written by an earlier process.
    pub fn open(&mut self) {
        self.chunks.values_mut().for_each(|(_, durable)| *durable = true);
    }

    /// Simulates a power loss: all unsynced chunks are lost.
    pub fn power_loss(&mut self) {
        self.chunks.retain(|_, (_, durable)| *durable);
    }

    pub fn wipe(&mut self) {
        self.chunks.clear();
    }

    /// Hash of all durable chunks, to compare two runs of the same plan.
    pub fn digest(&self) -> Digest {
        let mut sum = SetHash::default();
        let durable = self.chunks.iter().filter(|(_, (_, durable))| *durable);
        durable.for_each(|(name, (bytes, _))| sum.add(&name.0, bytes));
        sum.digest()
    }
}

impl Contents for SimContents {
    fn list(&self, each: &mut dyn FnMut(Digest, u32)) -> Result<(), disk::Error> {
        self.chunks.iter().for_each(|(name, (bytes, _))| each(*name, bytes.len() as u32));
        Ok(())
    }
}
