//! Packs in memory, with the faults of a real disk, for tests and for the simulator.
//!
//! Each file has the bytes that reads see, and the bytes that are on the disk. As on Linux, a failed sync forgets the
//! unsynced writes: reads still see them, but they never reach the disk.

use super::{PackDirectory, PackFile};
use plait_base::Draws;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

/// A power loss keeps or loses each piece of an unsynced write of this size on its own.
const SECTOR_BYTES: usize = 32;

/// A directory of packs. Clones share its files.
#[derive(Debug, Default, Clone)]
pub struct Memory(Arc<Mutex<State>>);

#[derive(Debug, Default, Clone)]
pub struct State {
    pub files: BTreeMap<u32, File>,
    /// If true, a write that makes a file longer stops half-way, and fails.
    pub full: bool,
    /// If true, the next sync fails, and resets this field.
    pub sync_fails: bool,
}

#[derive(Debug, Default, Clone)]
pub struct File {
    pub shown: Vec<u8>,
    pub durable: Vec<u8>,
    unsynced: Vec<Range<usize>>,
}

impl File {
    /// Copies a range of the shown bytes to the disk.
    fn settle(&mut self, range: Range<usize>) {
        let end = range.end.min(self.shown.len()).min(self.durable.len());
        if range.start < end {
            self.durable[range.start..end].copy_from_slice(&self.shown[range.start..end]);
        }
    }
}

impl Memory {
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("nothing panics with the lock held")
    }

    /// A directory with copies of these files.
    pub fn copied(&self) -> Memory {
        Memory(Arc::new(Mutex::new(self.state().clone())))
    }

    /// Writes a file that is on the disk at once.
    pub fn place(&self, number: u32, bytes: &[u8]) {
        let file = File { shown: bytes.to_vec(), durable: bytes.to_vec(), unsynced: Vec::new() };
        self.state().files.insert(number, file);
    }

    pub fn flip(&self, number: u32, at: usize, bit: u8) {
        let mut state = self.state();
        let file = state.files.get_mut(&number).expect("the pack is there");
        file.shown[at] ^= 1 << bit;
        file.durable[at] ^= 1 << bit;
    }

    /// Loses any part of the unsynced changes, in any order.
    pub fn power_loss(&self, draws: &mut Draws) {
        for file in self.state().files.values_mut() {
            let lengths = [file.durable.len(), file.shown.len()].map(|length| length as u64);
            file.durable
                .resize(draws.between(lengths[0].min(lengths[1]), lengths[0].max(lengths[1])) as usize, 0);
            for range in std::mem::take(&mut file.unsynced) {
                for start in range.clone().step_by(SECTOR_BYTES) {
                    if draws.chance(700) {
                        file.settle(start..range.end.min(start + SECTOR_BYTES));
                    }
                }
            }
            file.shown = file.durable.clone();
        }
    }
}

impl PackDirectory for Memory {
    fn list(&self) -> io::Result<Vec<u32>> {
        Ok(self.state().files.keys().copied().collect())
    }

    fn open(&self, number: u32) -> io::Result<Arc<dyn PackFile>> {
        self.state().files.entry(number).or_default();
        Ok(Arc::new(Handle(self.clone(), number)))
    }

    fn remove(&self, number: u32) -> io::Result<()> {
        self.state().files.remove(&number).map(drop).ok_or(io::ErrorKind::NotFound.into())
    }
}

struct Handle(Memory, u32);

impl Handle {
    fn with<T>(&self, work: impl FnOnce(&mut File) -> T) -> io::Result<T> {
        self.0.state().files.get_mut(&self.1).map(work).ok_or(io::ErrorKind::NotFound.into())
    }

    fn put(&self, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.with(|file| {
            let end = at + bytes.len();
            file.shown.resize(file.shown.len().max(end), 0);
            file.shown[at..end].copy_from_slice(bytes);
            file.unsynced.push(at..end);
        })
    }
}

impl PackFile for Handle {
    fn length(&self) -> io::Result<u64> {
        self.with(|file| file.shown.len() as u64)
    }

    fn read(&self, at: u64, out: &mut [u8]) -> io::Result<()> {
        let range = at as usize..at as usize + out.len();
        let read = self.with(|file| file.shown.get(range).map(|bytes| out.copy_from_slice(bytes)))?;
        read.ok_or(io::ErrorKind::UnexpectedEof.into())
    }

    fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        let grows = at + bytes.len() as u64 > self.length()?;
        if grows && self.0.state().full {
            self.put(at as usize, &bytes[..bytes.len() / 2])?;
            return Err(io::Error::new(io::ErrorKind::StorageFull, "no space left on device (injected)"));
        }
        self.put(at as usize, bytes)
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        self.with(|file| file.shown.resize(length as usize, 0))
    }

    fn punch(&self, at: u64, bytes: u64) -> io::Result<()> {
        self.put(at as usize, &vec![0; bytes as usize])
    }

    fn sync(&self) -> io::Result<()> {
        let fails = std::mem::take(&mut self.0.state().sync_fails);
        self.with(|file| {
            let unsynced = std::mem::take(&mut file.unsynced);
            if fails {
                return Err(io::Error::other("input/output error (injected)"));
            }
            file.durable.resize(file.shown.len(), 0);
            unsynced.into_iter().for_each(|range| file.settle(range));
            Ok(())
        })?
    }
}
