//! A node's simulated checkpoints: two generations of rows, stored separately.
//!
//! While one generation is written, the other is not touched.
//! Invariant: a generation is valid only after `Finish` has compared the digest of its rows with the expected
//! digest. A crash loses every unfinished generation, and also the older generation that it was overwriting.

use plait_base::disk;
use plait_base::kv::{self, Answer, Kv, Op, Plain};
use plait_base::{Bytes, Digest, SetHash};
use std::collections::BTreeMap;

#[derive(Debug, Default, Clone)]
struct Generation {
    rows: BTreeMap<Bytes, Bytes>,
    plain: Vec<Bytes>,
    /// The checkpoint's metadata, written by `Finish`. A generation without it is not valid.
    head: Option<Bytes>,
    /// The reason why this generation cannot be opened, if a fault has damaged it.
    rotten: Option<String>,
}

#[derive(Debug, Default, Clone)]
pub struct SimKv {
    generations: BTreeMap<u64, Generation>,
}

/// The result of an operation, which the world must report to the node.
#[derive(Debug, PartialEq, Eq)]
pub enum Done {
    Nothing,
    Answer(Answer),
}

impl SimKv {
    /// Performs one operation. If `fail` is true, the operation fails with an injected error, and the generation
    /// is abandoned.
    pub fn apply(&mut self, op: Op, fail: bool) -> Done {
        match op {
            Op::Begin { generation, over } => self.begin(generation, over),
            Op::Write { generation, .. } | Op::Append { generation, .. } | Op::Finish { generation, .. }
                if fail =>
            {
                self.generations.remove(&generation);
                failed(generation, INJECTED)
            }
            Op::Write { generation, rows } => match self.generations.get_mut(&generation) {
                None => failed(generation, "a write to a generation that was given up"),
                Some(open) => {
                    for (key, value) in rows {
                        match value {
                            Some(value) => open.rows.insert(key, value),
                            None => open.rows.remove(&key),
                        };
                    }
                    Done::Answer(Answer::Written { generation })
                }
            },
            Op::Append { generation, block } => match self.generations.get_mut(&generation) {
                None => failed(generation, "a write to a generation that was given up"),
                Some(open) => {
                    open.plain.push(block);
                    Done::Answer(Answer::Written { generation })
                }
            },
            Op::Finish { generation, head, digest } => self.finish(generation, head, digest),
        }
    }

    fn begin(&mut self, generation: u64, over: Option<u64>) -> Done {
        assert!(
            self.finished(generation).is_none(),
            "generation {generation} is finished and is begun again"
        );
        let base = match over {
            None => Generation::default(),
            Some(g) => {
                assert!(
                    g < generation && g % 2 == generation % 2,
                    "{generation} is written over {g}, in another place"
                );
                match self.generations.remove(&g) {
                    Some(base) if base.head.is_some() && base.rotten.is_none() => base,
                    _ => return failed(generation, "the generation to write over is not whole"),
                }
            }
        };
        // Only two generations are stored. A new generation replaces the one whose number has the same parity.
        self.generations.retain(|g, _| g % 2 != generation % 2);
        self.generations.insert(generation, Generation { rows: base.rows, ..Generation::default() });
        Done::Nothing
    }

    fn finish(&mut self, generation: u64, head: Bytes, digest: Digest) -> Done {
        let Some(open) = self.generations.get_mut(&generation) else {
            return failed(generation, "the end of a generation that was given up");
        };
        let (mut sum, mut plain) = (SetHash::default(), Plain::default());
        open.rows.iter().for_each(|(key, value)| sum.add(key, value));
        open.plain.iter().for_each(|block| plain.add(block));
        if kv::digest(&sum, &plain) != digest {
            self.generations.remove(&generation);
            return failed(generation, MISMATCH);
        }
        open.head = Some(head);
        Done::Answer(Answer::Done { generation })
    }

    fn finished(&self, generation: u64) -> Option<&Generation> {
        self.generations.get(&generation).filter(|g| g.head.is_some() && g.rotten.is_none())
    }

    /// Simulates a process crash or a power loss: discards all unfinished generations.
    pub fn crash(&mut self) {
        self.generations.retain(|_, g| g.head.is_some());
    }

    /// Damages the newest valid generation. Returns false if there is none.
    pub fn rot_newest(&mut self) -> bool {
        match self.generations.iter_mut().rev().find(|(_, g)| g.head.is_some() && g.rotten.is_none()) {
            Some((n, generation)) => {
                generation.rotten = Some(format!("checkpoint {n}: checksum differs (injected rot)"));
                true
            }
            None => false,
        }
    }

    /// Number of generations that could be opened now.
    pub fn usable(&self) -> usize {
        self.generations.values().filter(|g| g.head.is_some() && g.rotten.is_none()).count()
    }

    pub fn wipe(&mut self) {
        self.generations.clear();
    }

    /// Hash of all finished generations, to compare two runs of the same plan.
    pub fn digest(&self) -> Digest {
        let mut sum = SetHash::default();
        for (n, generation) in self.generations.iter().filter(|(_, g)| g.head.is_some()) {
            sum.add(&n.to_le_bytes(), generation.head.as_deref().unwrap_or_default());
            generation.rows.iter().for_each(|(key, value)| sum.add(key, value));
            let mut plain = Plain::default();
            generation.plain.iter().for_each(|block| plain.add(block));
            sum.add(&plain.bytes.to_le_bytes(), &plain.crc.to_le_bytes());
        }
        sum.digest()
    }
}

/// Error text for a `Finish` whose digest does not match the written rows. This error is caused by the node,
/// not by an injected fault.
pub const MISMATCH: &str = "the rows that were read back do not have the digest that was announced";

/// Error text for an operation that a fault has made fail.
pub const INJECTED: &str = "no space left on device (injected)";

fn failed(generation: u64, why: &str) -> Done {
    Done::Answer(Answer::Failed { generation, why: why.to_owned() })
}

impl Kv for SimKv {
    fn generations(&self) -> (Vec<(u64, Bytes)>, Vec<(u64, String)>) {
        let mut whole = Vec::new();
        let mut broken = Vec::new();
        for (n, generation) in self.generations.iter().rev() {
            match (&generation.head, &generation.rotten) {
                (_, Some(why)) => broken.push((*n, why.clone())),
                (Some(head), None) => whole.push((*n, head.clone())),
                (None, None) => {}
            }
        }
        (whole, broken)
    }

    fn scan(&self, generation: u64, each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), disk::Error> {
        let Some(found) = self.finished(generation) else {
            let why = "no such finished generation".to_owned();
            return Err(disk::Error { file: format!("checkpoint {generation}"), why });
        };
        found.rows.iter().for_each(|(key, value)| each(key, value));
        for block in &found.plain {
            kv::rows_of(block, each).expect("a simulated disk returns what was written");
        }
        Ok(())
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
        kv::digest(&sum, &Plain::default())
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
        assert!(kv.rot_newest());
        assert_eq!(kv.generations().0.iter().map(|(g, _)| *g).collect::<Vec<_>>(), [2]);
        assert_eq!(kv.generations().1.len(), 1);
    }
}
