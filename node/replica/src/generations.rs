//! The files of the two checkpoints, on any [`Medium`]: a real disk, or the simulator's.
//!
//! Even and odd generations each have a *side*, with two files that only grow, an index, and a head. A generation appends
//! what has changed since the one before it on its side. The sides share nothing, so damage costs only one of them.
//! Invariants:
//! - A side is valid only while it has a head. That is removed before anything else changes, and written after all new
//!   bytes were synced and read back. So a crash needs no other order of writes.
//! - No row is used before the checksum of its block was compared.
//!
//! Not here: when a checkpoint is made, and when a file is written anew (`checkpoint`).

mod blocks;
mod head;
mod index;
mod segment;

pub use head::Head;

use blocks::Block;
use index::Index;
use plait_base::kv::{self, Answer, Op, Part};
use plait_base::{Bytes, Digest, SetHash, disk};
use plait_consensus::zoo::{self, Bug};

/// Gets a key and its value.
pub type Each<'a> = dyn FnMut(&[u8], &[u8]) + 'a;
/// The keys and values of an index, in key order.
pub type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// The files of one side. An error names the file.
pub trait Medium {
    fn read(&self, part: Part, at: u64, into: &mut [u8]) -> Result<(), String>;
    fn write(&mut self, part: Part, at: u64, bytes: &[u8]) -> Result<(), String>;
    /// Creates the file if it is missing, and frees what it has behind `end`.
    fn cut(&mut self, part: Part, end: u64) -> Result<(), String>;
    fn sync(&mut self, part: Part) -> Result<(), String>;
    fn index(&self) -> Result<Entries, String>;
    /// Replaces the index and the rows of older formats. It is durable on return.
    fn set_index(&mut self, entries: Entries) -> Result<(), String>;
    fn head(&self) -> Result<Option<Vec<u8>>, String>;
    /// Writes or removes the head at one stroke. It is durable on return.
    fn set_head(&mut self, head: Option<&[u8]>) -> Result<(), String>;
    /// Calls `each` with the sorted rows that formats 7 and 8 have in the place of an index.
    fn old_rows(&self, _each: &mut Each<'_>) -> Result<(), String> {
        Ok(())
    }
    /// Frees those rows.
    fn remove_old_rows(&mut self) -> Result<(), String> {
        Ok(())
    }
}

#[derive(Debug, Default, Clone)]
pub struct Generations<M> {
    pub sides: [M; 2],
    /// A side is read back whole, and compared with the digest of the state, once its checkpoints have added as much as it
    /// holds. Each checkpoint counts as so many bytes more than it has added.
    check_bytes: u64,
    /// The generation that is being written. After its failure there is no `Open`, and its other steps are ignored.
    writing: Option<(u64, Option<Open>)>,
}

#[derive(Debug, Clone)]
struct Open {
    index: Index,
    /// The number of blocks that each part has from the generation before.
    kept: [usize; 2],
    /// The last key of the segment that grows.
    last_key: Option<Bytes>,
}

pub fn side_of(generation: u64) -> usize {
    (generation % 2) as usize
}

impl Open {
    /// The file keeps its bytes for now, because a disk overwrites them faster than it frees them and takes new ones.
    fn clear(&mut self, medium: &mut dyn Medium, part: Part) -> Result<(), String> {
        if part == Part::Sorted {
            (self.index.segments, self.index.rows, self.index.weight, self.last_key) =
                (Vec::new(), 0, 0, None);
            medium.remove_old_rows()?;
        }
        self.index.blocks[part as usize].clear();
        self.kept[part as usize] = 0;
        Ok(())
    }

    /// Adds a block of rows. A key that is not above the last one begins another segment.
    fn write(
        &mut self,
        medium: &mut dyn Medium,
        mut rows: Vec<(Bytes, Option<Bytes>)>,
    ) -> Result<(), String> {
        rows.sort_by(|a, b| a.0.cmp(&b.0));
        let Some(((first, _), (last, _))) = rows.first().zip(rows.last()) else { return Ok(()) };
        if self.last_key.replace(Bytes::copy_from_slice(last)).is_none_or(|before| before >= first) {
            self.index.segments.push(self.index.blocks[Part::Sorted as usize].len());
        }
        self.index.rows += rows.len() as u64;
        self.index.weight += kv::weight(&rows);
        self.append(medium, Part::Sorted, &segment::encode(&rows))
    }

    fn append(&mut self, medium: &mut dyn Medium, part: Part, bytes: &[u8]) -> Result<(), String> {
        let blocks = &mut self.index.blocks[part as usize];
        let block = Block::write(medium, part, blocks::end(blocks), bytes)?;
        self.index.unchecked_bytes += block.end() - blocks::end(blocks);
        blocks.push(block);
        Ok(())
    }

    /// Reads the new blocks, and now and then all others. Returns the sum of the new plain ones.
    fn read_back(&mut self, medium: &dyn Medium, digest: Digest) -> Result<kv::Plain, String> {
        let ([sorted, plain], mut appended) = (&self.index.blocks, kv::Plain::default());
        let (old_plain, new_plain) = plain.split_at(self.kept[Part::Plain as usize]);
        blocks::each(medium, Part::Plain, new_plain, &mut |bytes| {
            appended.add(bytes);
            Ok(())
        })?;
        if zoo::on(Bug::SegmentNotReadBack) {
            return Ok(appended);
        }
        let kept = self.kept[Part::Sorted as usize];
        if kept > 0 && self.index.unchecked_bytes < blocks::end(sorted) + blocks::end(plain) {
            return blocks::each(medium, Part::Sorted, &sorted[kept..], &mut |_| Ok(())).map(|()| appended);
        }
        let mut rows = SetHash::default();
        blocks::each(medium, Part::Plain, old_plain, &mut |_| Ok(()))?;
        segment::merge(medium, self.index.segments(), &mut |key, value| rows.add(key, value))?;
        self.index.unchecked_bytes = 0;
        match kv::digest(&rows, &appended) {
            found if found == digest => Ok(appended),
            found => Err(format!("it reads back as {found}, and {digest} was written")),
        }
    }
}

impl<M: Medium> Generations<M> {
    pub fn new(sides: [M; 2], check_bytes: u64) -> Generations<M> {
        Generations { sides, check_bytes, writing: None }
    }

    /// Does one step of a checkpoint, and returns its answer if it has one.
    pub fn apply(&mut self, op: Op) -> Option<Answer> {
        let generation = op.generation();
        self.attempt(op).unwrap_or_else(|why| {
            self.writing = Some((generation, None));
            // The disk may be full, and a side without a head is of no use. The first error is the one to report.
            let medium = &mut self.sides[side_of(generation)];
            if medium.head() == Ok(None) {
                let _ = [Part::Sorted, Part::Plain].map(|part| medium.cut(part, 0));
            }
            Some(Answer::Failed { generation, why })
        })
    }

    fn attempt(&mut self, op: Op) -> Result<Option<Answer>, String> {
        let generation = op.generation();
        if let Op::Begin { over, .. } = op {
            self.writing = Some((generation, Some(self.begin(generation, over)?)));
        }
        let Some((_, open)) = self.writing.as_mut().filter(|(number, _)| *number == generation) else {
            return Err(format!("generation {generation} was not begun"));
        };
        let (Some(open), medium) = (open, &mut self.sides[side_of(generation)]) else { return Ok(None) };
        let written = |()| Some(Answer::Written { generation });
        match op {
            Op::Begin { .. } => Ok(None),
            Op::Clear { part, .. } => open.clear(medium, part).map(|()| None),
            Op::Write { rows, .. } => open.write(medium, rows).map(written),
            Op::Append { block, .. } => open.append(medium, Part::Plain, &block).map(written),
            Op::Finish { head, digest, .. } => {
                for part in [Part::Sorted, Part::Plain].into_iter().filter(|_| !zoo::on(Bug::OldTailKept)) {
                    medium.cut(part, blocks::end(&open.index.blocks[part as usize]))?;
                }
                if !zoo::on(Bug::SegmentNotSynced) {
                    medium.sync(Part::Sorted)?;
                }
                medium.sync(Part::Plain)?;
                open.index.unchecked_bytes += self.check_bytes;
                let plain = open.read_back(medium, digest)?;
                let (entries, rows) = (open.index.encode(generation), open.index.rows);
                medium.set_index(entries.clone())?;
                if medium.index()? != entries {
                    return Err("its index does not read back as it was written".to_owned());
                }
                medium.set_head(Some(&Head { generation, rows, plain, digest, head }.encode()))?;
                self.writing = None;
                Ok(Some(Answer::Done { generation }))
            }
        }
    }

    fn begin(&mut self, generation: u64, over: Option<u64>) -> Result<Open, String> {
        let index = match over {
            Some(over) if side_of(over) != side_of(generation) => {
                Err(format!("generation {generation} can't be written over {over}"))
            }
            Some(over) => self
                .open(over)
                .and_then(|(_, index)| index.ok_or_else(|| format!("generation {over} has no index"))),
            None => Ok(Index::default()),
        }?;
        let mut open = Open { kept: index.blocks.each_ref().map(Vec::len), index, last_key: None };
        let medium = &mut self.sides[side_of(generation)];
        medium.set_head(None)?;
        if over.is_none() {
            open.clear(medium, Part::Sorted)?;
            open.clear(medium, Part::Plain)?;
        }
        Ok(open)
    }

    /// The head of a side; `None` if the side is not valid.
    pub fn head(&self, side: usize) -> Result<Option<Head>, String> {
        let Some(bytes) = self.sides[side].head()? else { return Ok(None) };
        let failed = |why: String| format!("checkpoint-{}.head: {why}", ["a", "b"][side]);
        match Head::decode(&bytes).map_err(failed)? {
            head if side_of(head.generation) == side => Ok(Some(head)),
            head => Err(failed(format!("names generation {}, which is not its own", head.generation))),
        }
    }

    /// Formats 7 and 8 have no index.
    fn open(&self, generation: u64) -> Result<(Head, Option<Index>), String> {
        let head = self.head(side_of(generation))?.filter(|head| head.generation == generation);
        let head = head.ok_or_else(|| format!("generation {generation} is gone"))?;
        let entries = self.sides[side_of(generation)].index()?;
        let index = (!entries.is_empty()).then(|| Index::decode(generation, &entries));
        Ok((head, index.map(|index| index.ok_or("its index is damaged")).transpose()?))
    }

    /// Reads the two parts of a generation, one after the other.
    pub fn read(&self, generation: u64, each: &mut impl FnMut(Part, &[u8], &[u8])) -> Result<(), String> {
        let ((head, index), medium) = (self.open(generation)?, &self.sides[side_of(generation)]);
        let plain = if let Some(index) = index {
            segment::merge(medium, index.segments(), &mut |key, value| each(Part::Sorted, key, value))?;
            let [_, plain] = index.blocks;
            plain
        } else {
            let mut found = 0;
            medium.old_rows(&mut |key, value| {
                each(Part::Sorted, key, value);
                found += 1;
            })?;
            if found != head.rows {
                return Err(format!("it has {found} of its {} rows", head.rows));
            }
            blocks::find(medium, head.plain)?
        };
        blocks::each(medium, Part::Plain, &plain, &mut |bytes| {
            kv::rows_of(bytes, &mut |key, value| each(Part::Plain, key, value)).map_err(|why| why.to_string())
        })
    }
}

impl<M: Medium> kv::Kv for Generations<M> {
    fn generations(&self) -> (Vec<(u64, Bytes)>, Vec<(u64, String)>) {
        let (mut whole, mut broken) = (Vec::new(), Vec::new());
        for side in [0, 1] {
            match self.head(side) {
                Ok(head) => whole.extend(head.map(|head| (head.generation, head.head))),
                Err(why) => broken.push((side as u64, why)),
            }
        }
        whole.sort_by_key(|(generation, _)| std::cmp::Reverse(*generation));
        // The older one is not opened unless it is needed.
        while let Some(why) = whole.first().and_then(|(generation, _)| self.open(*generation).err()) {
            broken.push((whole.remove(0).0, why));
        }
        (whole, broken)
    }

    fn scan(&self, generation: u64, each: &mut Each<'_>) -> Result<(), disk::Error> {
        let file = format!("checkpoint-{}", ["a", "b"][side_of(generation)]);
        self.read(generation, &mut |_, key, value| each(key, value)).map_err(|why| disk::Error { file, why })
    }

    fn weight(&self, generation: u64) -> Option<u64> {
        // The first checkpoint of a restored cluster has all its rows in the plain file.
        self.open(generation).ok()?.1.map(|index| index.weight).filter(|weight| *weight > 0)
    }
}
