//! Tally: a room of counters, for tests. It is the smallest room that uses the whole contract with the log.
//!
//! Clients of every node add to named counters and read them. Like the primary of a cache, a new leader
//! begins its term by proposing an operation of its own. Like a write to a file, each addition starts
//! background work that continues after `apply`. Until that work is finished, no answer or checkpoint
//! reflects the addition.
//! Invariant: a counter is the sum of its additions, each counted once.

use plait_base::room::{Checkpointed, Chunk, Place, Replicated};
use plait_base::{Bytes, Digest, Index, ProposalId, Reader, Room, Seqno, SetHash, Term, Writer, codec};
use std::collections::{BTreeMap, VecDeque};

/// A counter's value after each operation that changed it, oldest first.
type Versions = Vec<(Seqno, i64)>;

#[derive(Debug, Default)]
pub struct Tally {
    counters: BTreeMap<Bytes, Versions>,
    /// `newest` is the last applied operation. `visible` is the last operation that readers may see.
    newest: Seqno,
    visible: Seqno,
    /// Number of terms whose `Begin` operation was applied.
    terms: u64,
    chain: Digest,
    /// The term for which this node, as leader, must still propose `Begin`.
    begins: Option<Term>,
    /// Entries with unfinished background work, each with its remaining units of work.
    work: VecDeque<(Index, u32)>,
}

/// Units of background work that each addition causes.
const WORK: u32 = 8;
/// First byte of an exported counter's key.
const COUNTER: u8 = Room::Tally.tag(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    Add {
        name: Bytes,
        n: i64,
    },
    /// Marks the start of a leader's term. The operation takes effect only if its entry was proposed in that
    /// term.
    Begin {
        term: Term,
    },
}

impl Op {
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::new();
        match self {
            Op::Add { name, n } => w.u8(1).bytes(name).i64(*n),
            Op::Begin { term } => w.u8(2).u64(term.0),
        };
        w.finish()
    }

    fn decode(bytes: &[u8]) -> Result<Op, codec::Error> {
        let mut r = Reader::new(bytes);
        match r.u8()? {
            1 => Ok(Op::Add { name: Bytes::copy_from_slice(r.bytes()?), n: r.i64()? }),
            2 => Ok(Op::Begin { term: Term(r.u64()?) }),
            tag => Err(codec::Error::Tag { what: "an operation of the tally", tag: tag.into() }),
        }
    }
}

impl Tally {
    /// A counter's value, and the position of the operation that wrote it.
    pub fn read(&self, name: &[u8]) -> (i64, Seqno) {
        self.read_at(name, self.visible)
    }

    fn read_at(&self, name: &[u8], at: Seqno) -> (i64, Seqno) {
        let versions = self.counters.get(name).into_iter().flatten();
        versions
            .rev()
            .find(|(seqno, _)| *seqno <= at)
            .map_or((0, Seqno::ZERO), |(seqno, value)| (*value, *seqno))
    }

    fn row(key: &[u8], (seqno, value): (Seqno, i64)) -> (Bytes, Bytes) {
        let mut w = Writer::new();
        w.u64(seqno.0).i64(value);
        ([&[COUNTER], key].concat().into(), w.finish())
    }
}

impl Replicated for Tally {
    /// The new value of the counter.
    type Verdict = i64;

    fn apply(&mut self, place: Place, _: ProposalId, op: &Bytes, budget: &mut u32) -> Option<i64> {
        *budget = budget.checked_sub(1)?;
        let value = match Op::decode(op).expect("only this room makes its operations") {
            Op::Add { name, n } => {
                let value = self.read_at(&name, place.seqno).0 + n;
                self.counters.entry(name).or_default().push((place.seqno, value));
                self.work.push_back((place.index, WORK));
                value
            }
            Op::Begin { term } => {
                self.terms += u64::from(term == place.term);
                0
            }
        };
        self.newest = place.seqno;
        self.chain = Digest::of(&[&self.chain.0, &place.seqno.0.to_le_bytes(), op, &value.to_le_bytes()]);
        Some(value)
    }

    fn publish(&mut self) {
        self.visible = self.newest;
    }

    fn encode_verdict(value: &i64) -> Bytes {
        Bytes::copy_from_slice(&value.to_le_bytes())
    }

    fn decode_verdict(bytes: &[u8]) -> i64 {
        i64::from_le_bytes(bytes.try_into().expect("eight bytes"))
    }

    fn leads(&mut self, term: Option<Term>) {
        self.begins = term;
    }

    fn propose(&mut self) -> Option<Bytes> {
        self.begins.take().map(|term| Op::Begin { term }.encode())
    }

    fn work(&mut self, budget: &mut u32) -> bool {
        while let Some((_, left)) = self.work.front_mut() {
            let done = (*left).min(*budget);
            (*left, *budget) = (*left - done, *budget - done);
            if *left > 0 {
                return true;
            }
            self.work.pop_front();
        }
        false
    }

    fn unfinished(&self) -> Option<Index> {
        self.work.front().map(|(index, _)| *index)
    }

    fn needs_log_from(&self) -> Option<Index> {
        self.unfinished()
    }
}

impl Checkpointed for Tally {
    fn chain(&self) -> u64 {
        self.chain.short()
    }

    fn hash(&self) -> SetHash {
        let mut hash = SetHash::default();
        for (name, versions) in &self.counters {
            let (key, value) = Tally::row(name, *versions.last().expect("a counter has a value"));
            hash.add(&key, &value);
        }
        hash
    }

    fn head(&self) -> Bytes {
        let mut w = Writer::new();
        w.u64(self.terms).raw(&self.chain.0);
        w.finish()
    }

    fn export(&mut self, at: Seqno, _: Seqno, cursor: &[u8], bytes_max: usize, budget: &mut u32) -> Chunk {
        let mut chunk = Chunk::default();
        let mut bytes = 0;
        for (name, versions) in
            self.counters.range::<[u8], _>((std::ops::Bound::Excluded(cursor), std::ops::Bound::Unbounded))
        {
            let Some(version) = versions.iter().rfind(|(seqno, _)| *seqno <= at) else { continue };
            let (key, value) = Tally::row(name, *version);
            bytes += key.len() + value.len();
            *budget = budget.saturating_sub(1);
            chunk.rows.push((key, Some(value)));
            if bytes >= bytes_max || *budget == 0 {
                chunk.next = Some(name.to_vec());
                break;
            }
        }
        chunk
    }

    /// The whole state is exported each time, and no counter is ever removed.
    fn exports_since(&self) -> Seqno {
        Seqno::ZERO
    }

    fn forget_removed(&mut self, _: Seqno) {}

    fn collect(&mut self, oldest: Seqno, _: &mut u32) -> bool {
        let oldest = oldest.min(self.visible);
        for versions in self.counters.values_mut() {
            let first = versions.iter().rposition(|(seqno, _)| *seqno <= oldest).unwrap_or(0);
            versions.drain(..first);
        }
        false
    }
}

/// Builds a tally from exported rows.
#[derive(Default)]
pub(crate) struct Importer(Tally);

impl Importer {
    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), codec::Error> {
        let mut r = Reader::new(value);
        let version = (Seqno(r.u64()?), r.i64()?);
        r.end()?;
        self.0.newest = self.0.newest.max(version.0);
        self.0.visible = self.0.newest;
        self.0.counters.insert(Bytes::copy_from_slice(&key[1..]), vec![version]);
        Ok(())
    }

    pub fn finish(mut self, head: &[u8]) -> Result<Tally, codec::Error> {
        let mut r = Reader::new(head);
        self.0.terms = r.u64()?;
        self.0.chain = Digest(r.raw(32)?.try_into().expect("thirty-two bytes"));
        r.end()?;
        Ok(self.0)
    }
}
