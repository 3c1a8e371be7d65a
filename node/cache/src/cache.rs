//! The cache's replicated state, which is a *room* of the log.
//!
//! The leader is the primary. It runs a command at once on its own keys and collects the changes. They are proposed
//! in groups called *waves*. When a wave is committed, every other node applies the same changes, and the
//! primary only marks them as final. If the primary loses leadership before the commit, it undoes the
//! changes.
//! Invariants:
//! - A batch is accepted only in an entry of its own term, and only if it has the next number. So no batch is
//!   lost, duplicated or reordered, although batches are never resent.
//! - A wave is applied completely or not at all.
//! - An acknowledged write that was undone is counted as lost, but only when it can no longer be committed.
//!
//! Not here: who may run commands, and when replies are sent (`replica`).

mod loss;
mod mark;

pub use loss::Loss;
pub(crate) use mark::Mark;

use crate::batch::{Batch, Effect, Message, encode_change};
use crate::change::Change;
use crate::keyspace::{Keyspace, Undo};
use crate::server::KeysPosition;
use crate::value::{Blob, Hashing};
use crate::zoo::{self, Bug};
use loss::Undecided;
use plait_base::rare::{self, Site};
use plait_base::room::{Checkpointed, Chunk, Place, Replicated};
use plait_base::{Bytes, Index, Mono, ProposalId, Reader, Seqno, SetHash, Term, Writer, codec};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long changes to `async` databases are collected before they are proposed.
pub const GATHER_MAX: Duration = Duration::from_millis(4);
/// Maximum size of uncommitted changes, in bytes. Above this size, the primary runs no commands.
pub const OPEN_BYTES_MAX: usize = 16 << 20;
/// The primary stops running commands while a wave of changes has been uncommitted for longer than this
/// limit. So a killed primary loses at most the `async` writes made within this time span.
pub const OPEN_TIME_MAX: Duration = Duration::from_secs(1);
/// Maximum number of bytes preallocated for a new wave of changes, and for its undo records.
const RESERVED_BYTES_MAX: usize = 1 << 20;
/// Number of recently committed waves (groups of changes) whose log index is kept for `WAIT`.
const ENTRIES_MAX: usize = 1024;
/// Number of recent terms for which the cache remembers the last batch number.
const TERMS_MAX: usize = 64;

#[derive(Debug)]
pub struct Cache {
    pub(crate) keyspace: Keyspace,
    /// Time of the last committed change, in ms since 1970.
    time: u64,
    chain: u64,
    /// Term of the latest log entry that the cache has seen.
    entered: Term,
    /// For each recent term, the number of the last accepted batch.
    counted: BTreeMap<Term, u64>,
    /// The batches received so far for an incomplete wave of changes. They are held until its last batch is
    /// committed.
    held: Vec<Bytes>,
    under_way: Option<Replay>,
    lead: Option<Lead>,
    /// Maximum size of the changes in one batch, in bytes.
    pub batch_bytes_max: usize,
    /// At most [`OPEN_BYTES_MAX`].
    pub(crate) open_bytes_max: usize,
    /// Number of the current wave, the group that collects new changes. Wave numbers only increase while the
    /// process runs.
    wave: u64,
    /// Number of the last wave of changes that was committed or undone.
    settled: u64,
    /// Number of the last wave that changed a setting or swapped two databases. Every answer depends on this
    /// wave.
    barrier: u64,
    /// Increases whenever the keys change, unless a command on this node made the change.
    generation: u64,
    /// Acknowledged writes that were undone. A later leader may still commit them.
    undecided: Vec<Undecided>,
    news: News,
}

/// Events that the caller has not collected yet.
#[derive(Debug, Default)]
pub struct News {
    /// Committed messages for the subscribers of this node.
    pub messages: Vec<Message>,
    /// True if changes were undone. Pending replies must then never be sent.
    pub undone: bool,
    pub losses: Vec<Loss>,
}

/// A committed wave (group of changes) that is being applied.
#[derive(Debug)]
struct Replay {
    effects: Bytes,
    at: usize,
}

/// A primary's changes that are not committed.
#[derive(Debug, Default)]
struct Lead {
    term: Term,
    /// Number of the last batch.
    number: u64,
    /// Time of the newest change, in ms since 1970.
    time: u64,
    /// The most recently committed waves of changes, as pairs of (wave number, log index of the wave's last
    /// batch).
    entries: VecDeque<(u64, Index)>,
    /// Only in tests: the committed keys, built from the log in the same way as on a replica.
    shadow: Option<Box<Keyspace>>,
    open: VecDeque<Wave>,
    open_bytes: usize,
    gathered: Wave,
    effects: Writer,
    /// Deadline for proposing the current wave of changes. `None` if the wave is empty or must be proposed
    /// immediately.
    due: Option<Mono>,
    batches: VecDeque<Bytes>,
    resigned: bool,
    /// True if the current wave must stay open, because a command has made only some of its changes.
    holds_wave: bool,
}

#[derive(Debug, Default)]
struct Wave {
    number: u64,
    /// Number of the wave's last batch.
    last: u64,
    undo: Vec<Undo>,
    messages: Vec<Message>,
    /// Number of writes that were acknowledged to clients before being committed.
    acknowledged: u64,
    effects: Bytes,
    /// Time of the wave's first change.
    since: Mono,
}

impl Cache {
    /// Creates an empty cache. `map_key`: key of the hash function, the same on all nodes of a cluster.
    pub fn new(map_key: u64) -> Cache {
        Hashing::set_key(map_key);
        Cache {
            keyspace: Keyspace::default(),
            time: 0,
            chain: 0,
            entered: Term::ZERO,
            counted: BTreeMap::new(),
            held: Vec::new(),
            under_way: None,
            lead: None,
            batch_bytes_max: 64 << 10,
            open_bytes_max: OPEN_BYTES_MAX,
            wave: 1,
            settled: 0,
            barrier: 0,
            generation: 0,
            undecided: Vec::new(),
            news: News::default(),
        }
    }

    /// The hash chain after one more operation of the log.
    pub fn chain_after(chain: u64, op: &[u8]) -> u64 {
        (chain.rotate_left(17) ^ u64::from(crc32c::crc32c(op))).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    /// The present state. On a primary it contains changes that are not committed.
    pub fn keyspace(&self) -> &Keyspace {
        &self.keyspace
    }

    /// Time of the last committed change in ms since 1970. Replicas hide keys that had expired by then.
    pub fn time(&self) -> u64 {
        self.time
    }

    /// True while a committed wave of changes is only partly applied. Commands must not read the keys during that
    /// time.
    pub fn is_between(&self) -> bool {
        self.under_way.is_some()
    }

    /// Number of the current wave: the group of changes that will include the next change.
    pub fn wave(&self) -> u64 {
        self.wave
    }

    /// Number of the last wave of changes that was committed or undone.
    pub fn settled(&self) -> u64 {
        self.settled
    }

    /// Number of the last wave of changes that affects all answers, regardless of their keys.
    pub(crate) fn barrier(&self) -> u64 {
        self.barrier
    }

    /// A counter that increases when changes from the log are applied to the keys, or when changes are undone.
    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns the index of the log entry that completed `wave`, or a later index. `None` if the wave is not
    /// committed.
    pub(crate) fn entry_of(&self, wave: u64) -> Option<Index> {
        let entries = &self.lead.as_ref()?.entries;
        entries.get(entries.partition_point(|(number, _)| *number < wave)).map(|(_, index)| *index)
    }

    /// Makes this primary also apply its committed effects to a copy of the keys, and panic if the copy differs
    /// from the real keys. Tests call this at the beginning of a term, to find commands whose effects are
    /// incomplete.
    pub fn keep_shadow(&mut self) {
        if let Some(lead) = &mut self.lead {
            lead.shadow = Some(Box::new(self.keyspace.copy()));
        }
    }

    pub(crate) fn position(&self) -> KeysPosition {
        let lead = self.lead.as_ref().filter(|lead| !lead.resigned);
        KeysPosition {
            applied: self.counted.last_key_value().map_or((Term::ZERO, 0), |(term, number)| (*term, *number)),
            next: lead.map(|lead| (lead.term, lead.number + 1)),
            gathered_bytes: self.gathered_bytes(),
        }
    }

    /// Begins a wave in a cache that has no log. Earlier changes stay, and can't be undone.
    pub(crate) fn begin_unlogged_wave(&mut self) {
        self.lead = Some(Lead::default());
        self.wave += 1;
    }

    /// True if all changes are committed.
    pub fn is_settled(&self) -> bool {
        self.lead.as_ref().is_none_or(|lead| lead.open.is_empty() && lead.effects.0.is_empty())
    }

    /// True if a wave has waited for its commit longer than [`OPEN_TIME_MAX`].
    pub fn is_late(&self, now: Mono) -> bool {
        let oldest = self.lead.as_ref().and_then(|lead| lead.open.front());
        oldest.is_some_and(|wave| now.since(wave.since) >= OPEN_TIME_MAX)
    }

    /// True if one of this primary's batches was rejected when the log was applied. The primary then runs no more
    /// commands in this term.
    pub fn has_resigned(&self) -> bool {
        self.lead.as_ref().is_some_and(|lead| lead.resigned)
    }

    /// True if the uncommitted changes are too large.
    pub fn is_full(&self) -> bool {
        self.lead.as_ref().is_some_and(|lead| lead.open_bytes + lead.effects.0.len() >= self.open_bytes_max)
    }

    pub fn take_news(&mut self) -> News {
        std::mem::take(&mut self.news)
    }

    fn lead(&mut self) -> &mut Lead {
        self.lead.as_mut().expect("only a primary changes the cache")
    }

    /// Sets the timestamp for subsequent changes.
    pub fn set_time(&mut self, time: u64) {
        let lead = self.lead();
        lead.time = lead.time.max(time);
    }

    pub fn change(&mut self, db: usize, key: &[u8], change: Change) {
        let wave = self.wave;
        if !zoo::on(Bug::EffectForgotten) || !matches!(change, Change::Expires(_)) {
            encode_change(&mut self.lead().effects, db, key, &change);
        }
        let seconds = (self.lead().time / 1000) as u32;
        let undo = self.keyspace.change(db, key, change, wave, seconds);
        self.lead().gathered.undo.push(undo);
    }

    /// Renames a key or moves it to another database, replacing any key at the destination. The cost does not
    /// depend on the size of the value.
    pub fn rename(&mut self, from: (usize, &[u8]), to: (usize, &[u8])) {
        Effect::Rename { from, to }.encode(&mut self.lead().effects);
        let undo = self.keyspace.rename(from, to, self.wave);
        self.lead().gathered.undo.push(undo);
    }

    pub fn flush(&mut self, db: usize) {
        Effect::Flush { db }.encode(&mut self.lead().effects);
        let undo = self.keyspace.flush(db, self.wave);
        self.lead().gathered.undo.push(undo);
    }

    pub fn swap(&mut self, a: usize, b: usize) {
        Effect::Swap { a, b }.encode(&mut self.lead().effects);
        self.barrier = self.wave;
        let undo = self.keyspace.swap(a, b, self.wave);
        self.lead().gathered.undo.push(undo);
    }

    /// Changes a replicated setting; `None` removes it.
    pub fn set(&mut self, name: &[u8], value: Option<&[u8]>) {
        let (name, value): (Blob, Option<Blob>) = (name.into(), value.map(Into::into));
        Effect::Setting { name: name.clone(), value: value.clone() }.encode(&mut self.lead().effects);
        self.barrier = self.wave;
        let undo = self.keyspace.set(name, value);
        self.lead().gathered.undo.push(undo);
    }

    /// Sends a message to the subscribers of all nodes, once it is committed.
    pub fn publish(&mut self, message: Message) {
        let lead = self.lead();
        Effect::Publish(message.clone()).encode(&mut lead.effects);
        lead.gathered.messages.push(message);
    }

    /// Closes the current wave of changes if it is time to propose it. `waits` is true if a reply is waiting for
    /// the wave's commit.
    pub fn end_wave(&mut self, now: Mono, waits: bool) {
        let (wave, batch_bytes_max) = (self.wave, self.batch_bytes_max);
        let Some(lead) = self
            .lead
            .as_mut()
            .filter(|lead| !lead.effects.0.is_empty() && !lead.resigned && !lead.holds_wave)
        else {
            return;
        };
        let due = *lead.due.get_or_insert(now + GATHER_MAX);
        if !waits && now < due && lead.effects.0.len() < batch_bytes_max {
            return;
        }
        lead.due = None;
        let effects = std::mem::take(&mut lead.effects).finish();
        let mut from = 0;
        while from < effects.len() {
            let to = effects.len().min(from + batch_bytes_max);
            lead.number += 1;
            let part = effects.slice(from..to);
            let Lead { term, number, time, .. } = *lead;
            let batch = Batch { term, number, ends: to == effects.len(), time, part };
            lead.batches.push_back(batch.encode());
            from = to;
        }
        let ended = std::mem::take(&mut lead.gathered);
        // The next wave will probably have a similar size. Reserving that space avoids copying while it grows.
        lead.effects.0.reserve(effects.len().min(RESERVED_BYTES_MAX));
        lead.gathered.undo.reserve(ended.undo.len().min(RESERVED_BYTES_MAX / size_of::<Undo>()));
        lead.open_bytes += effects.len();
        let since = due - GATHER_MAX;
        lead.open.push_back(Wave { number: wave, last: lead.number, effects, since, ..ended });
        self.wave += 1;
    }

    /// Deadline for the next call to [`end_wave`](Self::end_wave).
    pub fn due(&self) -> Option<Mono> {
        self.lead.as_ref().filter(|lead| !lead.holds_wave)?.due
    }

    /// Undoes everything that is not committed.
    fn undo(&mut self) {
        let Some(lead) = &mut self.lead else { return };
        let term = lead.term;
        // The current wave has not been proposed yet, so it has no batch number and will never be committed.
        let effects = std::mem::take(&mut lead.effects).finish();
        let gathered = Wave { last: u64::MAX, effects, ..std::mem::take(&mut lead.gathered) };
        let mut open = std::mem::take(&mut lead.open);
        open.push_back(gathered);
        (lead.due, lead.open_bytes) = (None, 0);
        lead.batches.clear();
        lead.holds_wave = false;
        rare::mark(Site::CacheWaveUndone);
        self.note_undecided(term, &open);
        for wave in open.into_iter().rev() {
            if !zoo::on(Bug::DeposedKeepsChanges) {
                wave.undo.into_iter().rev().for_each(|undo| self.keyspace.undo(undo, self.wave));
            }
        }
        self.settled = self.wave;
        self.wave += 1;
        self.generation += 1;
        self.news.undone = true;
        self.compare_shadow();
    }

    fn compare_shadow(&self) {
        if let Some(shadow) = self.lead.as_ref().and_then(|lead| lead.shadow.as_ref())
            && self.is_settled()
            && let Some(difference) = self.keyspace.difference(shadow)
        {
            panic!("the primary's keys are not the result of its committed effects: {difference}");
        }
    }

    /// Moves the node-local state from `old` into this cache, because snapshots do not contain that state.
    pub fn replace(&mut self, mut old: Cache) {
        old.undo();
        self.undecided = old.undecided;
        (self.wave, self.settled, self.generation) = (old.wave, old.settled, old.generation + 1);
        // The server must not take the new settings for those from which it has loaded its functions.
        self.keyspace.settings_version = old.keyspace.settings_version + 1;
        self.news = old.news;
        self.decide();
    }

    /// Records an accepted batch. If the batch completes its wave, returns all parts of the wave.
    fn take(&mut self, batch: Batch) -> Option<Vec<Bytes>> {
        self.counted.insert(batch.term, batch.number);
        while self.counted.len() > TERMS_MAX {
            self.counted.pop_first();
        }
        if !batch.ends && !zoo::on(Bug::HalfWave) {
            self.held.push(batch.part);
            return None;
        }
        self.time = self.time.max(batch.time);
        self.held.push(batch.part);
        Some(std::mem::take(&mut self.held))
    }

    /// Completes this primary's oldest wave after its commit. The wave's undo records are no longer needed.
    fn settle(&mut self, index: Index) {
        let lead = self.lead.as_mut().expect("it has made the batch");
        let wave = lead.open.pop_front().expect("its oldest wave is committed first");
        lead.open_bytes -= wave.effects.len();
        if lead.entries.len() == ENTRIES_MAX {
            lead.entries.pop_front();
        }
        lead.entries.push_back((wave.number, index));
        if let Some(shadow) = &mut lead.shadow {
            Effect::all(&wave.effects).for_each(|effect| drop(make(shadow, effect, self.time)));
        }
        self.settled = wave.number;
        self.news.messages.extend(wave.messages);
        wave.undo.into_iter().for_each(|undo| self.keyspace.drop_undo(undo));
        self.compare_shadow();
    }

    /// Continues applying the current wave. Returns false if the budget is used up.
    fn replay(&mut self, budget: &mut u32) -> bool {
        while let Some(Replay { effects, at }) = &mut self.under_way {
            if *at == effects.len() {
                self.under_way = None;
                break;
            }
            if *budget == 0 {
                rare::mark(Site::CacheWavePaused);
                return false;
            }
            let rest = &effects[*at..];
            let mut r = Reader::new(rest);
            let effect = Effect::decode(&mut r).expect("the primary has encoded it");
            let used = rest.len() - r.left();
            *at += used;
            *budget = budget.saturating_sub(1 + (used >> 12) as u32);
            if let Some(shadow) = self.lead.as_mut().and_then(|lead| lead.shadow.as_mut()) {
                make(shadow, effect.clone(), self.time);
            }
            self.news.messages.extend(make(&mut self.keyspace, effect, self.time));
        }
        true
    }
}

/// Applies a committed change. If the effect is a message for subscribers, returns the message.
fn make(keyspace: &mut Keyspace, effect: Effect, time: u64) -> Option<Message> {
    let wave = 0;
    let undo = match effect {
        Effect::Key { db, key, change } => {
            keyspace.change_committed(db, key, change, (time / 1000) as u32);
            return None;
        }
        Effect::Rename { from, to } => keyspace.rename(from, to, wave),
        Effect::Flush { db } => keyspace.flush(db, wave),
        Effect::Swap { a, b } => keyspace.swap(a, b, wave),
        Effect::Setting { name, value } => keyspace.set(name, value),
        Effect::Publish(message) => return Some(message),
    };
    keyspace.drop_undo(undo);
    None
}

impl Replicated for Cache {
    type Verdict = ();

    fn enter(&mut self, term: Term) {
        if term == self.entered {
            return;
        }
        // Discards an incomplete wave of changes from the previous term, because no node will complete it.
        if let Some(counted) = self.counted.get_mut(&self.entered).filter(|_| !self.held.is_empty())
            && !zoo::on(Bug::OldBatchAccepted)
        {
            *counted -= self.held.len() as u64;
            self.held.clear();
        }
        self.entered = term;
        self.decide();
    }

    fn apply(&mut self, place: Place, _id: ProposalId, op: &Bytes, budget: &mut u32) -> Option<()> {
        if self.under_way.is_none() {
            self.chain = Cache::chain_after(self.chain, op);
            let batch = Batch::decode(op).expect("the primary has encoded it");
            let next = self.counted.get(&place.term).copied().unwrap_or(0) + 1;
            let own = self.lead.as_ref().is_some_and(|lead| lead.term == place.term);
            let counts = batch.term == place.term && batch.number == next;
            if !counts {
                if own && batch.term == place.term {
                    self.undo();
                    self.lead().resigned = true;
                }
                return Some(());
            }
            let Some(parts) = self.take(batch) else { return Some(()) };
            if own {
                self.settle(place.index);
                if !zoo::on(Bug::OwnWaveReplayed) {
                    return Some(());
                }
            }
            if zoo::on(Bug::WaveSkipped) && next.is_multiple_of(64) {
                return Some(());
            }
            let effects = if let [whole] = &parts[..] { whole.clone() } else { parts.concat().into() };
            self.generation += 1;
            self.under_way = Some(Replay { effects, at: 0 });
        }
        self.replay(budget).then_some(())
    }

    fn publish(&mut self) {}

    fn encode_verdict(_: &()) -> Bytes {
        Bytes::new()
    }

    fn decode_verdict(_: &[u8]) {}

    fn leads(&mut self, term: Option<Term>) {
        self.undo();
        self.lead = term.map(|term| Lead { term, ..Lead::default() });
    }

    fn propose(&mut self) -> Option<Bytes> {
        self.lead.as_mut()?.batches.pop_front()
    }

    fn work(&mut self, budget: &mut u32) -> bool {
        self.keyspace.free(budget)
    }
}

impl Checkpointed for Cache {
    fn chain(&self) -> u64 {
        self.chain
    }

    /// The cache's rows are not included in the set hash; see [`Room::is_sequential`](plait_base::Room).
    fn hash(&self) -> SetHash {
        SetHash::default()
    }

    fn head(&self) -> Bytes {
        let mut w = Writer::new();
        w.u64(self.chain).varint(self.time).varint(self.entered.0).varint(self.counted.len() as u64);
        for (term, number) in self.counted.iter() {
            w.varint(term.0).varint(*number);
        }
        w.varint(self.held.len() as u64);
        for part in self.held.iter() {
            w.bytes(part);
        }
        w.finish()
    }

    fn pin(&mut self, at: Seqno) {
        let lead = self.lead.as_ref();
        let open = lead.into_iter().flat_map(|lead| lead.open.iter().chain([&lead.gathered]));
        let undo: Vec<&Undo> = open.flat_map(|wave| &wave.undo).collect();
        self.keyspace.pin(at, undo.into_iter());
    }

    fn export(
        &mut self,
        at: Seqno,
        since: Seqno,
        cursor: &[u8],
        bytes_max: usize,
        budget: &mut u32,
    ) -> Chunk {
        self.keyspace.export(at, since, cursor, bytes_max, budget)
    }

    fn exports_since(&self) -> Seqno {
        Seqno::ZERO
    }

    fn forget_removed(&mut self, _through: Seqno) {}

    fn collect(&mut self, oldest: Seqno, _budget: &mut u32) -> bool {
        self.keyspace.release_exports(oldest);
        false
    }
}

/// Builds a cache from exported rows.
pub struct Importer {
    cache: Cache,
    /// Pieces of the value that is being read.
    open: Vec<u8>,
}

impl Importer {
    pub fn new(map_key: u64) -> Importer {
        Importer { cache: Cache::new(map_key), open: Vec::new() }
    }

    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), codec::Error> {
        self.cache.keyspace.import(&mut self.open, key, value)
    }

    pub fn finish(mut self, head: &[u8]) -> Result<Cache, codec::Error> {
        let mut r = Reader::new(head);
        self.cache.chain = r.u64()?;
        self.cache.time = r.varint()?;
        self.cache.entered = Term(r.varint()?);
        for _ in 0..r.count("terms")? {
            self.cache.counted.insert(Term(r.varint()?), r.varint()?);
        }
        for _ in 0..r.count("parts")? {
            self.cache.held.push(Bytes::copy_from_slice(r.bytes()?));
        }
        r.end()?;
        self.cache.keyspace.touch_keys((self.cache.time / 1000) as u32);
        Ok(self.cache)
    }
}
