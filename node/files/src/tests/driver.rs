//! Drives a tree as a node does: with encoded operations, in log entries, and with small budgets.

use crate::op::{Change, Data, Op};
use crate::{Answer, Chunk, Errno, Ino, Query, Time, Tree};
use plait_base::room::{Place, Replicated};
use plait_base::{BootEpoch, Bytes, Digest, Index, ProposalId, Room, Seqno, Slot, Term};
use std::collections::BTreeMap;

pub struct Driver {
    pub tree: Tree,
    pub seqno: u64,
    /// Chunks as a node would store them.
    pub chunks: BTreeMap<Digest, Bytes>,
    /// Budget of each call of `apply`.
    pub budget: u32,
}

impl Driver {
    pub fn new() -> Driver {
        Driver { tree: Tree::new(), seqno: 0, chunks: BTreeMap::new(), budget: u32::MAX }
    }

    /// Applies an operation without publishing it.
    pub fn apply(&mut self, op: &Op) -> Result<Answer, Errno> {
        self.apply_in_steps(op, |_| {})
    }

    /// Like `apply`, but calls `between` after each step that used up its budget.
    pub fn apply_in_steps(&mut self, op: &Op, mut between: impl FnMut(&mut Tree)) -> Result<Answer, Errno> {
        self.seqno += 1;
        let id =
            ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Files, counter: self.seqno };
        let place = Place { index: Index(self.seqno), term: Term(1), seqno: Seqno(self.seqno) };
        let bytes = op.encode();
        assert_eq!(Op::decode(&bytes).as_ref(), Ok(op));
        let verdict = loop {
            let mut budget = self.budget;
            if let Some(verdict) = self.tree.apply(place, id, &bytes, &mut budget) {
                break verdict;
            }
            between(&mut self.tree);
        };
        assert_eq!(Tree::decode_verdict(&Tree::encode_verdict(&verdict)), verdict);
        verdict
    }

    /// Applies one change as a separate log entry. Each entry advances the clock by one second.
    pub fn change(&mut self, change: Change) -> Result<Answer, Errno> {
        let time = Time((self.seqno as i64 + 1) * 1_000_000_000);
        let answer = self.apply(&Op { time, life: None, change });
        self.publish();
        answer
    }

    pub fn publish(&mut self) {
        self.tree.publish();
        let news = self.tree.take_news();
        self.chunks.extend(news.contents.into_iter().map(|(_, name, bytes)| (name, bytes)));
        for name in news.dropped {
            self.chunks.remove(&name);
        }
    }

    pub fn ask(&self, query: Query) -> Result<Answer, Errno> {
        self.tree.ask(&query).0
    }

    /// The inode at a path.
    pub fn at(&self, path: &str) -> Result<Ino, Errno> {
        path.split('/').filter(|name| !name.is_empty()).try_fold(Ino::ROOT, |parent, name| {
            match self.ask(Query::Lookup { parent, name: Bytes::copy_from_slice(name.as_bytes()) })? {
                Answer::Attr(attr) => Ok(attr.ino),
                other => panic!("a lookup is answered with {other:?}"),
            }
        })
    }

    /// Splits a path, which need not exist, into its parent directory and its last component.
    pub fn parent(&self, path: &str) -> Result<(Ino, Bytes), Errno> {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        Ok((self.at(parent)?, Bytes::copy_from_slice(name.as_bytes())))
    }

    /// The content of a file, from its chunks.
    pub fn read(&self, ino: Ino, at: u64, bytes: u64) -> Result<Vec<u8>, Errno> {
        let Answer::Parts(_, parts) = self.ask(Query::Parts { ino, at, bytes })? else {
            panic!("parts are answered with parts")
        };
        let mut content = Vec::new();
        for part in parts {
            assert_eq!(part.at, at + content.len() as u64, "parts follow each other");
            match part.from {
                None => content.resize(content.len() + part.bytes as usize, 0),
                Some((chunk, from)) => {
                    let from = from as usize;
                    let whole = &self.chunks[&chunk.name];
                    assert_eq!(whole.len(), chunk.bytes as usize);
                    content.extend_from_slice(&whole[from..from + part.bytes as usize]);
                }
            }
        }
        Ok(content)
    }
}

pub fn data(bytes: &[u8]) -> Data {
    let chunk = Chunk { name: Digest::of(&[bytes]), bytes: bytes.len() as u32 };
    Data { chunk, bytes: Some(Bytes::copy_from_slice(bytes)) }
}
