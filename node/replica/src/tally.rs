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
use std::ops::Bound::{Excluded, Unbounded};

/// Each counter's value, and the operation that wrote it.
type Counters = BTreeMap<Bytes, (i64, Seqno)>;

#[derive(Debug, Default)]
pub struct Tally {
    counters: Counters,
    /// Changes of the current log entry, which readers do not see yet.
    unpublished: Counters,
    /// Copies of the counters for exports.
    pins: BTreeMap<Seqno, Counters>,
    term: Term,
    /// Number of terms whose `BEGIN` operation was applied.
    terms: u64,
    chain: Digest,
    /// The term for which this node, as leader, must still propose `BEGIN`.
    begins: Option<Term>,
    /// Entries with unfinished background work, each with its remaining units of work.
    work: VecDeque<(Index, u32)>,
}

/// Units of background work that each addition causes.
const WORK: u32 = 8;
/// First byte of an exported counter's key.
const COUNTER: u8 = Room::Tally.tag(1);

/// The first byte of an operation.
const ADD: u8 = 1;
const BEGIN: u8 = 2;

/// Encodes the operation that adds `n` to a counter.
pub fn add(name: &[u8], n: i64) -> Bytes {
    [&[ADD], &n.to_le_bytes()[..], name].concat().into()
}

fn row(name: &[u8], (value, seqno): (i64, Seqno)) -> (Bytes, Bytes) {
    let mut w = Writer::new();
    w.i64(value).u64(seqno.0);
    ([&[COUNTER], name].concat().into(), w.finish())
}

impl Tally {
    /// Returns a counter's value, and the operation that wrote it.
    pub fn read(&self, name: &[u8]) -> (i64, Seqno) {
        self.counters.get(name).copied().unwrap_or_default()
    }
}

impl Replicated for Tally {
    /// The new value of the counter.
    type Verdict = i64;

    fn enter(&mut self, term: Term) {
        self.term = term;
    }

    fn apply(&mut self, place: Place, _: ProposalId, op: &Bytes, budget: &mut u32) -> Option<i64> {
        *budget = budget.checked_sub(1)?;
        let (mut value, name) =
            (i64::from_le_bytes(op[1..9].try_into().expect("eight bytes")), op.slice(9..));
        if op[0] == ADD {
            value += self.unpublished.get(&name).map_or(self.read(&name).0, |(value, _)| *value);
            self.unpublished.insert(name, (value, place.seqno));
            self.work.push_back((place.index, WORK));
        } else {
            // `BEGIN` counts only in an entry of the term that it names.
            self.terms += u64::from(value as u64 == self.term.0);
        }
        self.chain = Digest::of(&[&self.chain.0, &place.seqno.0.to_le_bytes(), op, &value.to_le_bytes()]);
        Some(value)
    }

    fn publish(&mut self) {
        self.counters.append(&mut self.unpublished);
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
        self.begins.take().map(|term| [&[BEGIN], &term.0.to_le_bytes()[..]].concat().into())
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
        for (key, value) in self.counters.iter().map(|(name, counter)| row(name, *counter)) {
            hash.add(&key, &value);
        }
        hash
    }

    fn head(&self) -> Bytes {
        let mut w = Writer::new();
        w.u64(self.terms).raw(&self.chain.0);
        w.finish()
    }

    fn pin(&mut self, at: Seqno) {
        self.pins.insert(at, self.counters.clone());
    }

    fn export(&mut self, at: Seqno, _: Seqno, cursor: &[u8], bytes_max: usize, budget: &mut u32) -> Chunk {
        let (mut chunk, mut bytes) = (Chunk::default(), 0);
        for (name, counter) in self.pins[&at].range::<[u8], _>((Excluded(cursor), Unbounded)) {
            let (key, value) = row(name, *counter);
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
        self.pins.retain(|at, _| *at >= oldest);
        false
    }
}

/// Builds a tally from exported rows.
#[derive(Default)]
pub(crate) struct Importer(Tally);

impl Importer {
    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), codec::Error> {
        let mut r = Reader::new(value);
        self.0.counters.insert(Bytes::copy_from_slice(&key[1..]), (r.i64()?, Seqno(r.u64()?)));
        r.end()
    }

    pub fn finish(mut self, head: &[u8]) -> Result<Tally, codec::Error> {
        let mut r = Reader::new(head);
        self.0.terms = r.u64()?;
        self.0.chain = Digest(r.raw(32)?.try_into().expect("thirty-two bytes"));
        r.end()?;
        Ok(self.0)
    }
}
