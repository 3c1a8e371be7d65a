//! A node's simulated disk. It may lose any data that was not synced.
//!
//! The disk consists of a durable image and the unsynced batches. One sync runs at a time, and covers the
//! batches that were queued when it began.
//! After a *kill*, a prefix of the running batch is written, because the kernel survives the process. After a
//! *power loss*, each unsynced operation is independently lost, kept, or torn at sectors of 512 bytes. A
//! later operation may survive even if an earlier one is lost. If a file's creation is lost, writes to the
//! file are lost too.
//! Bytes that a killed process has written stay volatile until their file is synced. After a failed sync they stay so
//! until they are written again, because Linux then marks their pages as clean (Rebello et al., "Can Applications
//! Recover from fsync Failures?", 2020).
//! Invariant: an operation whose `Persist` was reported is in the durable image, in order.
//! Not simulated, except as a planted bug: disks that report a sync without doing it. No protocol survives a
//! majority of such disks.

use plait_base::disk::{Disk, Error, File, Op, Persist, Read};
use plait_base::{Bytes, Digest, Draws};
use std::collections::{BTreeMap, VecDeque};

const SECTOR_BYTES: usize = 512;
/// Number of most recent writes that `rot` and `misdirect` never damage. Damage there could look like a torn
/// write at the end of the log.
const ROT_DISTANCE_WRITES: usize = 8;
/// Number of writes that are remembered, so that a fault can damage one of them.
const ROT_MEMORY_WRITES: usize = 64;

/// Content of a file, up to the last byte that was written. The rest, up to `length`, is zeros.
#[derive(Debug, Default, Clone)]
struct Image {
    bytes: Vec<u8>,
    length: u64,
}

impl Image {
    fn write(&mut self, at: u64, bytes: &[u8]) {
        let (at, end) = (at as usize, at as usize + bytes.len());
        assert!(end as u64 <= self.length, "a write ends at {end} in a file of {} bytes", self.length);
        if self.bytes.len() < end {
            self.bytes.resize(end, 0);
        }
        self.bytes[at..end].copy_from_slice(bytes);
    }
}

/// A file with bytes that are only in the page cache.
#[derive(Debug, Clone)]
struct Volatile {
    on_device: Image,
    /// True if the next sync of the file does not write these bytes.
    has_failed: bool,
}

#[derive(Debug, Default, Clone)]
pub struct SimDisk {
    /// The files as a read finds them.
    files: BTreeMap<File, Image>,
    volatile: BTreeMap<File, Volatile>,
    aside: u64,
    /// `syncing` holds the batches in the running sync. `queued` holds the batches that wait for the next sync.
    syncing: Vec<Persist>,
    queued: Vec<Persist>,
    /// The newest durable writes, oldest first.
    written: VecDeque<(File, u64, usize)>,
    /// Planted bug: if `lies` is true, the disk reports syncs without performing them. `claimed` holds the
    /// batches falsely reported as synced.
    pub lies: bool,
    claimed: Vec<Persist>,
    /// Writes that certainly or possibly became durable since the last call to [`journal`](Self::journal).
    journal: Vec<Op>,
    /// A nonexistent file that the node tried to write to. This happens only if the node treated a failed write
    /// as successful.
    pub astray: Option<File>,
}

/// The effect of a crash on the unsynced operations.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Loss {
    pub unsynced: u32,
    pub lost: u32,
    pub torn: u32,
}

impl SimDisk {
    /// Queues a batch. Returns true if a sync begins now.
    pub fn persist(&mut self, persist: Persist) -> bool {
        self.queued.push(persist);
        self.start()
    }

    fn start(&mut self) -> bool {
        if !self.syncing.is_empty() || self.queued.is_empty() {
            return false;
        }
        std::mem::swap(&mut self.syncing, &mut self.queued);
        true
    }

    /// Finishes the running sync. Returns the token to report, and whether another sync begins.
    pub fn synced(&mut self) -> Option<(u64, bool)> {
        let token = self.syncing.last()?.token;
        if self.lies {
            self.claimed.append(&mut self.syncing);
            return Some((token, self.start()));
        }
        for persist in std::mem::take(&mut self.syncing) {
            for op in persist.ops {
                self.write_through(&op);
                self.apply(op);
            }
        }
        Some((token, self.start()))
    }

    /// Brings a synced write to the device, with the dirty pages of its file.
    fn write_through(&mut self, op: &Op) {
        let Op::Write { file, at, bytes } = op else { return };
        match self.volatile.get_mut(file) {
            Some(volatile) if volatile.has_failed => volatile.on_device.write(*at, bytes),
            _ => drop(self.volatile.remove(file)),
        }
    }

    /// Notes that the writes of the running sync will reach only the page cache.
    fn leave_volatile(&mut self, has_failed: bool) {
        for op in self.syncing.iter().flat_map(|persist| &persist.ops) {
            if let Op::Write { file, .. } = op
                && let Some(image) = self.files.get(file)
            {
                let clean = || Volatile { on_device: image.clone(), has_failed };
                self.volatile.entry(*file).or_insert_with(clean).has_failed |= has_failed;
            }
        }
    }

    /// Loses each volatile sector with a chance of one half.
    fn lose_volatile(&mut self, draws: &mut Draws) {
        for (file, Volatile { mut on_device, .. }) in std::mem::take(&mut self.volatile) {
            let cached = &mut self.files.get_mut(&file).expect("a removed file has no volatile bytes").bytes;
            on_device.bytes.resize(cached.len(), 0);
            for (sector, old) in cached.chunks_mut(SECTOR_BYTES).zip(on_device.bytes.chunks(SECTOR_BYTES)) {
                if sector != old && draws.chance(500) {
                    sector.copy_from_slice(old);
                }
            }
        }
    }

    /// Fails the running sync: each of its operations either reaches the page cache or is lost. Returns the token of
    /// the first failed batch.
    pub fn sync_failed(&mut self, draws: &mut Draws) -> Option<u64> {
        let token = self.syncing.first()?.token;
        self.leave_volatile(true);
        let batch = std::mem::take(&mut self.syncing);
        self.survive(batch, draws, false);
        Some(token)
    }

    /// Simulates a full disk: only some operations of the running sync are performed. Returns the token of the
    /// first failed batch.
    pub fn refused(&mut self, draws: &mut Draws) -> Option<u64> {
        let token = self.syncing.first()?.token;
        self.leave_volatile(false);
        let ops: Vec<Op> = std::mem::take(&mut self.syncing).into_iter().flat_map(|p| p.ops).collect();
        let kept = draws.below(ops.len() as u64) as usize;
        ops.into_iter().take(kept).for_each(|op| self.apply(op));
        Some(token)
    }

    fn apply(&mut self, op: Op) {
        if let Op::Create { file, .. } | Op::Remove { file } | Op::Aside { file } = &op {
            self.volatile.remove(file);
        }
        match op {
            Op::Create { file, bytes } => {
                self.written.retain(|(f, ..)| *f != file);
                self.files.insert(file, Image { bytes: Vec::new(), length: bytes });
            }
            Op::Write { file, at, ref bytes } => {
                let Some(image) = self.files.get_mut(&file) else {
                    self.astray.get_or_insert(file);
                    return;
                };
                image.write(at, bytes);
                self.journal.push(op.clone());
                self.remember(file, at, bytes.len());
            }
            Op::Remove { file } => {
                self.written.retain(|(f, ..)| *f != file);
                self.files.remove(&file);
            }
            Op::Aside { file } => {
                self.written.retain(|(f, ..)| *f != file);
                self.aside += u64::from(self.files.remove(&file).is_some());
            }
        }
    }

    fn remember(&mut self, file: File, at: u64, bytes: usize) {
        self.written.push_back((file, at, bytes));
        if self.written.len() > ROT_MEMORY_WRITES {
            self.written.pop_front();
        }
    }

    /// The machine loses power.
    pub fn power_loss(&mut self, draws: &mut Draws, tear: bool) -> Loss {
        self.lose_volatile(draws);
        let mut unsynced = std::mem::take(&mut self.claimed);
        unsynced.append(&mut self.syncing);
        unsynced.append(&mut self.queued);
        self.survive(unsynced, draws, tear)
    }

    fn survive(&mut self, batch: Vec<Persist>, draws: &mut Draws, tear: bool) -> Loss {
        let mut loss = Loss::default();
        let mut missing: Vec<File> = Vec::new();
        for op in batch.into_iter().flat_map(|persist| persist.ops) {
            loss.unsynced += 1;
            let fate = draws.below(if tear { 3 } else { 2 });
            let file = match &op {
                Op::Create { file, .. }
                | Op::Write { file, .. }
                | Op::Remove { file }
                | Op::Aside { file } => *file,
            };
            match op {
                Op::Write { file, .. } if missing.contains(&file) || !self.files.contains_key(&file) => {
                    loss.lost += 1;
                }
                Op::Write { at, ref bytes, .. } if fate == 2 => {
                    loss.torn += 1;
                    self.journal.push(op.clone());
                    self.tear(file, at, bytes, draws);
                }
                _ if fate == 0 => {
                    loss.lost += 1;
                    if matches!(op, Op::Create { .. }) {
                        missing.push(file);
                    }
                }
                op => {
                    if matches!(op, Op::Create { .. }) {
                        missing.retain(|f| *f != file);
                    }
                    self.apply(op);
                }
            }
        }
        loss
    }

    /// Simulates a torn write: only some of the sectors reach the disk.
    fn tear(&mut self, file: File, at: u64, bytes: &[u8], draws: &mut Draws) {
        let image = self.files.get_mut(&file).expect("the file was looked up before");
        let mut from = 0;
        while from < bytes.len() {
            let sector_end = ((at as usize + from) / SECTOR_BYTES + 1) * SECTOR_BYTES - at as usize;
            let to = sector_end.min(bytes.len());
            if draws.chance(500) {
                image.write(at + from as u64, &bytes[from..to]);
            }
            from = to;
        }
    }

    /// Simulates a killed process whose kernel keeps running. A prefix of the running batch is written, and
    /// perhaps part of the next write. Queued batches are lost, because they never left the process.
    pub fn killed(&mut self, draws: &mut Draws) -> Loss {
        for op in std::mem::take(&mut self.claimed).into_iter().flat_map(|persist| persist.ops) {
            self.apply(op);
        }
        let queued: usize = self.queued.iter().map(|persist| persist.ops.len()).sum();
        self.queued.clear();
        self.leave_volatile(false);
        let ops: Vec<Op> = std::mem::take(&mut self.syncing).into_iter().flat_map(|p| p.ops).collect();
        let kept = draws.below(ops.len() as u64 + 1) as usize;
        let unsynced = ops.len() + queued;
        let mut loss = Loss { unsynced: unsynced as u32, lost: (queued + ops.len() - kept) as u32, torn: 0 };
        for (i, op) in ops.into_iter().take(kept + 1).enumerate() {
            match op {
                op if i < kept => self.apply(op),
                Op::Write { file, at, bytes } if !bytes.is_empty() && draws.chance(500) => {
                    loss.torn += 1;
                    let part = draws.below(bytes.len() as u64) as usize;
                    self.apply(Op::Write { file, at, bytes: bytes.slice(..part) });
                }
                _ => {}
            }
        }
        loss
    }

    /// Flips one bit in an older durable write. Returns the position of the damage, or `None` if no write is old
    /// enough.
    pub fn rot(&mut self, draws: &mut Draws) -> Option<(File, u64)> {
        let old = self.written.len().checked_sub(ROT_DISTANCE_WRITES).filter(|n| *n > 0)?;
        self.flip(draws.below(old as u64) as usize, draws)
    }

    /// Flips one bit in the second newest durable write. Returns its position; `None` if there is no such write.
    pub fn rot_end(&mut self, draws: &mut Draws) -> Option<(File, u64)> {
        self.flip(self.written.len().checked_sub(2)?, draws)
    }

    fn flip(&mut self, write: usize, draws: &mut Draws) -> Option<(File, u64)> {
        let (file, at, bytes) = self.written[write];
        let place = at + draws.below(bytes as u64);
        let image = self.files.get_mut(&file)?;
        *image.bytes.get_mut(place as usize)? ^= 1 << draws.below(8);
        Some((file, place))
    }

    /// Simulates a misdirected write: moves an older log write to the position of another write, and leaves zeros
    /// at the original position. Returns the original position; `None` if there is no suitable pair of writes.
    pub fn misdirect(&mut self, draws: &mut Draws) -> Option<(File, u64)> {
        let old = self.written.len().checked_sub(ROT_DISTANCE_WRITES)?;
        let of_log = |(file, _, bytes): &&(File, u64, usize)| *file != File::Identity && *bytes > 0;
        let old: Vec<(File, u64, usize)> = self.written.iter().take(old).filter(of_log).copied().collect();
        if old.len() < 2 {
            return None;
        }
        let meant = draws.below(old.len() as u64) as usize;
        let hit = (meant + 1 + draws.below(old.len() as u64 - 1) as usize) % old.len();
        let ((file, at, bytes), (other, other_at, room)) = (old[meant], old[hit]);
        let image = self.files.get_mut(&file)?;
        let place = image.bytes.get_mut(at as usize..at as usize + bytes)?;
        let content = place.to_vec();
        place.fill(0);
        let image = self.files.get_mut(&other)?;
        image.write(other_at, &content[..bytes.min(room)]);
        Some((file, at))
    }

    /// Puts a file on the disk before the first start.
    pub fn place(&mut self, file: File, bytes: &[u8]) {
        self.files.insert(file, Image { bytes: bytes.to_vec(), length: bytes.len() as u64 });
    }

    /// Removes all files.
    pub fn wipe(&mut self) {
        *self = SimDisk { aside: self.aside, lies: self.lies, ..SimDisk::default() };
    }

    /// Reads bytes of the durable image. Bytes that were never written are zeros.
    pub fn read_range(&self, read: &Read) -> Result<Bytes, String> {
        let image = self.files.get(&read.file).filter(|image| read.at + read.bytes <= image.length);
        let image = image.ok_or_else(|| format!("{} has no such range", read.file))?;
        let written = image.bytes.get(read.at as usize..).unwrap_or_default();
        let mut bytes = written[..written.len().min(read.bytes as usize)].to_vec();
        bytes.resize(read.bytes as usize, 0);
        Ok(bytes.into())
    }

    /// Returns the writes that have reached the durable disk image since the last call.
    pub fn journal(&mut self) -> Vec<Op> {
        std::mem::take(&mut self.journal)
    }

    /// The size of all files.
    pub fn bytes(&self) -> u64 {
        self.files.values().map(|image| image.length).sum()
    }

    /// True if any operation is waiting for a sync.
    pub fn busy(&self) -> bool {
        !self.syncing.is_empty() || !self.queued.is_empty()
    }

    /// Hash of the durable image, to compare two runs of the same plan.
    pub fn digest(&self) -> Digest {
        let parts: Vec<Digest> = self
            .files
            .iter()
            .map(|(file, image)| {
                Digest::of(&[file.to_string().as_bytes(), &image.length.to_le_bytes(), &image.bytes])
            })
            .collect();
        Digest::of(&parts.iter().map(|d| &d.0[..]).collect::<Vec<_>>())
    }
}

impl Disk for SimDisk {
    fn list(&self) -> Result<Vec<File>, Error> {
        Ok(self.files.keys().copied().collect())
    }

    fn read(&self, file: File) -> Result<Vec<u8>, Error> {
        match self.files.get(&file) {
            Some(image) => {
                let mut bytes = Vec::with_capacity(image.length as usize);
                bytes.extend_from_slice(&image.bytes);
                bytes.resize(image.length as usize, 0);
                Ok(bytes)
            }
            None => Err(Error { file: file.to_string(), why: "no such file".to_owned() }),
        }
    }
}

#[cfg(test)]
mod tests;
