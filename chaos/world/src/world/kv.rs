//! A node's checkpoints on simulated files. The code that writes and reads them is that of a real node.
//!
//! A crash loses what was not synced. A fault makes one access fail, makes a write store other bytes, or damages a
//! valid checkpoint.
//! Invariant: whenever a checkpoint is reported as done, it is durable, its files hold nothing else, and all its rows have the digest of the state.

use plait_base::kv::{self, Answer, Kv, Op, Part};
use plait_base::{Bytes, Digest, Draws, Index, SetHash, disk};
use plait_replica::generations::{Each, Entries, Generations, Medium, side_of};
use plait_replica::reference::checkpoint_index;

#[derive(Debug, Default, Clone)]
struct Side {
    files: [Vec<u8>; 2],
    synced: [usize; 2],
    /// Where the last write to each file has ended.
    written_to: [usize; 2],
    index: Entries,
    head: Option<Vec<u8>>,
    /// True if a fault has touched this side since its checkpoint began.
    is_spoilt: bool,
    /// Number of changes so far. It decides where a fault strikes.
    changes: usize,
    /// The change that goes wrong.
    fails_at: Option<usize>,
    /// True if a write then reports success.
    is_silent: bool,
}

impl Side {
    fn change(&mut self) -> Result<(), String> {
        self.changes += 1;
        let fails = self.fails_at == Some(self.changes);
        self.is_spoilt |= fails;
        if fails { Err(INJECTED.to_owned()) } else { Ok(()) }
    }

    fn rot(&mut self) {
        let (kind, at) = (self.changes % 7, self.changes * 7919);
        self.is_spoilt = true;
        let (file, entry) = (&mut self.files[kind % 2], at % self.index.len());
        let bytes = match kind {
            0 | 1 if !file.is_empty() => file,
            2 | 3 if !file.is_empty() => return file.truncate(at % file.len()),
            4 => return drop(self.index.remove(entry)),
            5 => &mut self.index[0].1,
            _ => self.head.as_mut().expect("it was valid"),
        };
        let at = at % bytes.len();
        bytes[at] ^= 4;
    }
}

impl Medium for Side {
    fn read(&self, part: Part, at: u64, into: &mut [u8]) -> Result<(), String> {
        let found = self.files[part as usize].get(at as usize..at as usize + into.len());
        found.map(|found| into.copy_from_slice(found)).ok_or_else(|| "the file is too short".to_owned())
    }

    fn write(&mut self, part: Part, at: u64, bytes: &[u8]) -> Result<(), String> {
        let (outcome, file) = (self.change(), &mut self.files[part as usize]);
        let (at, end) = (at as usize, at as usize + bytes.len());
        file.resize(end.max(file.len()), 0);
        file[at..end].copy_from_slice(bytes);
        self.synced[part as usize] = self.synced[part as usize].min(at);
        self.written_to[part as usize] = end;
        match file[..end].last_mut() {
            Some(last) if outcome.is_err() && self.is_silent => *last ^= 1,
            _ => outcome?,
        }
        Ok(())
    }

    fn cut(&mut self, part: Part, end: u64) -> Result<(), String> {
        self.files[part as usize].truncate(end as usize);
        Ok(())
    }

    fn sync(&mut self, part: Part) -> Result<(), String> {
        self.change().map(|()| self.synced[part as usize] = self.files[part as usize].len())
    }

    fn index(&self) -> Result<Entries, String> {
        Ok(self.index.clone())
    }

    fn set_index(&mut self, entries: Entries) -> Result<(), String> {
        self.index.clear();
        self.change().map(|()| self.index = entries)
    }

    fn head(&self) -> Result<Option<Vec<u8>>, String> {
        Ok(self.head.clone())
    }

    fn set_head(&mut self, head: Option<&[u8]>) -> Result<(), String> {
        self.is_spoilt &= head.is_some();
        self.change().map(|()| self.head = head.map(<[u8]>::to_vec))
    }
}

#[derive(Debug, Default, Clone)]
pub struct SimKv(Generations<Side>);

/// The result of an operation, which the world must report to the node.
#[derive(Debug, PartialEq, Eq)]
pub enum Done {
    Nothing,
    Answer(Answer),
}

impl SimKv {
    /// Performs one operation. If `fail` is true, one of its changes probably goes wrong.
    pub fn apply(&mut self, op: Op, fail: bool) -> Done {
        let (generation, at) = (op.generation(), side_of(op.generation()));
        let side = &mut self.0.sides[at];
        let mut draws = Draws::new(generation, "kv.fault", side.changes as u64);
        side.fails_at = fail.then(|| {
            side.changes + draws.between(1, if matches!(op, Op::Finish { .. }) { 6 } else { 3 }) as usize
        });
        side.is_silent = draws.chance(500);
        match self.0.apply(op) {
            None => Done::Nothing,
            Some(Answer::Failed { .. }) if self.0.sides[at].is_spoilt => failed(generation, INJECTED),
            Some(Answer::Failed { .. }) => failed(generation, MISMATCH),
            Some(Answer::Done { .. }) if !self.is_whole(generation) => failed(generation, MISMATCH),
            Some(answer) => Done::Answer(answer),
        }
    }

    /// The size of each file, by side and by part.
    pub fn sizes(&self) -> [[u64; 2]; 2] {
        self.0.sides.each_ref().map(|side| side.files.each_ref().map(|file| file.len() as u64))
    }

    /// Reads a finished checkpoint as after a loss of power.
    fn is_whole(&mut self, generation: u64) -> bool {
        self.crash();
        self.0.sides[side_of(generation)].is_spoilt = false;
        let mut rows = SetHash::default();
        let read = self.0.read(generation, &mut |part, key, value| {
            if part == Part::Sorted {
                rows.add(key, value);
            }
        });
        let head = read.and_then(|()| self.0.head(side_of(generation)));
        let Side { files, written_to, .. } = &self.0.sides[side_of(generation)];
        files.iter().zip(written_to).all(|(file, end)| file.len() <= *end)
            && head.is_ok_and(|head| head.is_some_and(|head| head.digest == kv::digest(&rows, &head.plain)))
    }

    /// Simulates a process crash or a power loss.
    pub fn crash(&mut self) {
        let mut sides = std::mem::take(&mut self.0.sides);
        for side in &mut sides {
            side.files.iter_mut().zip(side.synced).for_each(|(file, synced)| file.truncate(synced));
        }
        self.0 = Generations::new(sides, 0);
    }

    /// The generations that could be opened now.
    fn sound(&self) -> impl Iterator<Item = u64> {
        let sides = [0, 1].into_iter().filter(|side| !self.0.sides[*side].is_spoilt);
        sides.filter_map(|side| Some(self.0.head(side).ok()??.generation))
    }

    /// Damages the newest valid generation. Returns false if there is none.
    pub fn rot_newest(&mut self) -> bool {
        let newest = self.sound().max();
        newest.inspect(|generation| self.0.sides[side_of(*generation)].rot()).is_some()
    }

    /// The last log entry that a finished checkpoint contains.
    pub fn newest_index(&self) -> Index {
        let index_of = |side| checkpoint_index(&self.0.head(side).ok()??.head);
        (0..2).filter_map(index_of).max().unwrap_or(Index::ZERO)
    }

    /// Number of generations that could be opened now.
    pub fn usable(&self) -> usize {
        self.sound().count()
    }

    pub fn wipe(&mut self) {
        *self = SimKv::default();
    }

    /// Hash of all files, to compare two runs of the same plan.
    pub fn digest(&self) -> Digest {
        let files = self.0.sides.iter().flat_map(|side| side.files.iter().chain(&side.head));
        Digest::of(&files.map(Vec::as_slice).collect::<Vec<_>>())
    }
}

/// Error text for a checkpoint that has failed, or is not whole, through the node's own fault.
pub const MISMATCH: &str = "the rows that were read back do not have the digest that was announced";

/// Error text for an operation that a fault has made fail.
pub const INJECTED: &str = "no space left on device (injected)";

fn failed(generation: u64, why: &str) -> Done {
    Done::Answer(Answer::Failed { generation, why: why.to_owned() })
}

impl Kv for SimKv {
    fn generations(&self) -> (Vec<(u64, Bytes)>, Vec<(u64, String)>) {
        self.0.generations()
    }

    fn scan(&self, generation: u64, each: &mut Each<'_>) -> Result<(), disk::Error> {
        self.0.scan(generation, each)
    }

    fn weight(&self, generation: u64) -> Option<u64> {
        self.0.weight(generation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(key: &'static str, value: &'static str) -> (Bytes, Option<Bytes>) {
        (Bytes::from(key), Some(Bytes::from(value)))
    }

    fn digest(rows: &[(&str, &str)]) -> Digest {
        let mut sum = SetHash::default();
        rows.iter().for_each(|(k, v)| sum.add(k.as_bytes(), v.as_bytes()));
        kv::digest(&sum, &kv::Plain::default())
    }

    fn write(kv: &mut SimKv, generation: u64, over: Option<u64>, rows: Vec<(Bytes, Option<Bytes>)>) {
        assert_eq!(kv.apply(Op::Begin { generation, over }, false), Done::Nothing);
        assert_eq!(
            kv.apply(Op::Write { generation, rows }, false),
            Done::Answer(Answer::Written { generation })
        );
    }

    fn finish(kv: &mut SimKv, generation: u64, digest: Digest) -> Done {
        kv.apply(Op::Finish { generation, head: Bytes::from_static(b"head"), digest }, false)
    }

    #[test]
    fn a_generation_counts_once_it_was_read_back() {
        let mut kv = SimKv::default();
        write(&mut kv, 1, None, vec![row("a", "1")]);
        assert!(kv.generations().0.is_empty());
        assert_eq!(finish(&mut kv, 1, digest(&[("a", "1")])), Done::Answer(Answer::Done { generation: 1 }));
        assert_eq!(kv.generations().0.len(), 1);
    }

    #[test]
    fn a_wrong_digest_is_not_believed() {
        let mut kv = SimKv::default();
        write(&mut kv, 1, None, vec![row("a", "1")]);
        assert_eq!(finish(&mut kv, 1, digest(&[("a", "2")])), failed(1, MISMATCH));
        assert_eq!(kv.usable(), 0);
    }

    #[test]
    fn a_crash_in_the_third_generation_leaves_the_second() {
        let mut kv = SimKv::default();
        for g in 1..=2 {
            write(&mut kv, g, None, vec![row("a", "1")]);
            assert_eq!(
                finish(&mut kv, g, digest(&[("a", "1")])),
                Done::Answer(Answer::Done { generation: g })
            );
        }
        write(&mut kv, 3, Some(1), vec![row("b", "2")]);
        kv.crash();
        let listed: Vec<_> = kv.generations().0.iter().map(|(g, _)| *g).collect();
        assert_eq!(listed, [2]);
    }

    #[test]
    fn rows_stay_from_the_generation_written_over() {
        let mut kv = SimKv::default();
        for g in 1..=2 {
            write(&mut kv, g, None, vec![row("a", "1")]);
            finish(&mut kv, g, digest(&[("a", "1")]));
        }
        write(&mut kv, 3, Some(1), vec![row("b", "2")]);
        assert_eq!(
            finish(&mut kv, 3, digest(&[("a", "1"), ("b", "2")])),
            Done::Answer(Answer::Done { generation: 3 })
        );
        for changes in 0..200 {
            let mut kv = kv.clone();
            kv.0.sides[1].changes = changes;
            assert!(kv.rot_newest());
            assert!(kv.scan(3, &mut |_, _| ()).is_err() && kv.scan(2, &mut |_, _| ()).is_ok(), "{changes}");
        }
    }

    #[test]
    fn the_files_of_format_9_are_read() {
        let lines = include_str!("../../../../tests/fixtures/checkpoint-9.txt")
            .lines()
            .filter(|it| !it.starts_with('#'));
        let byte = |digits: &[u8]| u8::from_str_radix(str::from_utf8(digits).unwrap(), 16).unwrap();
        let parts: Vec<Vec<u8>> = lines.map(|line| line.as_bytes().chunks(2).map(byte).collect()).collect();
        let index = parts[3..].chunks(2).map(|pair| (pair[0].clone(), pair[1].clone())).collect();
        let (mut kv, mut found) = (SimKv::default(), Vec::new());
        kv.0.sides[1] = Side {
            files: [1, 2].map(|at| parts[at].clone()),
            head: Some(parts[0].clone()),
            index,
            ..Side::default()
        };
        kv.scan(3, &mut |key, value| found.push(format!("{}={}", key.escape_ascii(), value.escape_ascii())))
            .unwrap();
        assert_eq!(found, ["aa=1", "ac=4", "z=5"]);
    }

    #[test]
    fn a_wrong_write_is_found_although_the_older_rows_are_not_read() {
        let (mut kv, long) = (SimKv::default(), &*"x".repeat(1000).leak());
        write(&mut kv, 1, None, vec![row("a", long)]);
        finish(&mut kv, 1, digest(&[("a", long)]));
        for changes in 0..24 {
            let mut kv = kv.clone();
            kv.0.sides[1].changes = changes;
            kv.apply(Op::Begin { generation: 3, over: Some(1) }, false);
            let written = kv.apply(Op::Write { generation: 3, rows: vec![row("b", "2")] }, true);
            let is_spoilt = kv.0.sides[1].is_spoilt;
            let finished = finish(&mut kv, 3, digest(&[("a", long), ("b", "2")]));
            assert_eq!([written, finished].contains(&failed(3, INJECTED)), is_spoilt, "{changes}");
        }
    }
}
