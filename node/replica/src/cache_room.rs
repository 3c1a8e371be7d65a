//! The cache's room, as the log sees it: a mailbox in front of the keys.
//!
//! Any work on the keys can take long, because a value can have millions of elements. So the log never works on
//! them. It leaves *orders* here, and the next step of the cache (`cache_step`) takes the keys and the orders away.
//! Invariants:
//! - Orders are carried out in the order of the log.
//! - An entry counts as applied only after its orders were carried out ([`Replicated::unfinished`]).

use plait_base::room::{Checkpointed, Chunk, Place, Replicated};
use plait_base::{Bytes, Index, ProposalId, Seqno, SetHash, Term};
use plait_cache::batch::Batch;
use plait_cache::zoo::{self, Bug};
use plait_cache::{Cache, DATABASES};
use std::collections::{BTreeSet, VecDeque};

/// Number of exported chunks that may wait to be fetched: one for the checkpoint, one for each other node, and
/// a few for requests that were repeated.
const CHUNKS_MAX: usize = 8;
/// A checkpoint's header contains the batches of an incomplete wave. Above this size in bytes, a checkpoint
/// waits for the end of the wave.
const HELD_BYTES_MAX: usize = 1 << 20;

enum Order {
    Enter(Term),
    Apply(Place, ProposalId, Bytes),
    Pin {
        receipt: u64,
        at: Seqno,
    },
    /// Ends the exports of earlier positions.
    Release(Seqno),
}

/// The arguments of [`Checkpointed::export`] that name a chunk.
#[derive(PartialEq)]
struct Export {
    at: Seqno,
    since: Seqno,
    cursor: Vec<u8>,
    bytes_max: usize,
}

/// The header of the state at a pinned position.
struct Head {
    receipt: u64,
    at: Seqno,
    bytes: Bytes,
}

/// Facts about the keys after the last step.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Summary {
    pub keys: u64,
    /// Approximate memory use of the keys, in bytes.
    pub bytes: u64,
    pub has_resigned: bool,
}

impl Summary {
    /// Approximate size of the keys in a checkpoint, where they need no hash table.
    pub fn stored_bytes(&self) -> u64 {
        const TABLE_BYTES_EACH: u64 = 80;
        self.bytes.saturating_sub(self.keys * TABLE_BYTES_EACH)
    }

    fn of(cache: &Cache) -> Summary {
        let keyspace = cache.keyspace();
        Summary {
            keys: (0..DATABASES).map(|db| keyspace.db(db).len() as u64).sum(),
            bytes: keyspace.bytes() as u64,
            has_resigned: cache.has_resigned(),
        }
    }
}

pub(crate) struct CacheRoom {
    /// The keys; `None` while a step has them.
    pub home: Option<Box<Cache>>,
    pub summary: Summary,
    chain: u64,
    entered: Term,
    /// Size of the batches that were committed since the last complete wave, in bytes.
    held_bytes: usize,
    orders: VecDeque<Order>,
    /// The first entry with an order that the running step has taken.
    first_lent: Option<Index>,
    /// The newest argument of [`Replicated::leads`], if the keys have not been told yet.
    leads: Option<Option<Term>>,
    /// Number of pins that were ordered, and number of those that were made.
    receipts: u64,
    pins_made: u64,
    pinned: BTreeSet<Seqno>,
    heads: Vec<Head>,
    exports: Vec<Export>,
    chunks: VecDeque<(Export, Chunk)>,
    /// True from the request for a chunk until the step that exports it has ended.
    owes_chunk: bool,
}

/// The keys with their orders, while a step has them.
pub(crate) struct Lent {
    pub cache: Box<Cache>,
    orders: VecDeque<Order>,
    leads: Option<Option<Term>>,
    exports: Vec<Export>,
    heads: Vec<Head>,
    chunks: Vec<(Export, Chunk)>,
    /// The entry that is being applied.
    pub at_work: Option<Index>,
    /// True if the step has applied a batch.
    pub has_applied: bool,
}

fn first_entry(orders: &VecDeque<Order>) -> Option<Index> {
    orders.iter().find_map(|order| match order {
        Order::Apply(place, ..) => Some(place.index),
        _ => None,
    })
}

impl CacheRoom {
    pub fn new(cache: Cache) -> CacheRoom {
        CacheRoom {
            summary: Summary::of(&cache),
            chain: cache.chain(),
            home: Some(Box::new(cache)),
            entered: Term::ZERO,
            held_bytes: 0,
            orders: VecDeque::new(),
            first_lent: None,
            leads: None,
            receipts: 0,
            pins_made: 0,
            pinned: BTreeSet::new(),
            heads: Vec::new(),
            exports: Vec::new(),
            chunks: VecDeque::new(),
            owes_chunk: false,
        }
    }

    /// True if a step has something to do. `may_apply` is false while the log must not change the keys.
    pub fn has_orders(&self, may_apply: bool) -> bool {
        self.leads.is_some() || !self.exports.is_empty() || may_apply && !self.orders.is_empty()
    }

    /// True if an export waits for a step.
    pub fn owes_chunk(&self) -> bool {
        self.owes_chunk
    }

    /// True if the committed log ends inside a large wave, which is a bad position for a checkpoint.
    pub fn is_inside_large_wave(&self) -> bool {
        self.held_bytes > HELD_BYTES_MAX
    }

    /// Hands the keys and the orders to a step. The keys must be at home.
    pub fn lend(&mut self) -> Lent {
        self.first_lent = first_entry(&self.orders);
        Lent {
            cache: self.home.take().expect("one step runs at a time"),
            orders: std::mem::take(&mut self.orders),
            leads: self.leads.take(),
            exports: std::mem::take(&mut self.exports),
            heads: Vec::new(),
            chunks: Vec::new(),
            at_work: None,
            has_applied: false,
        }
    }

    /// Takes the keys back, with the results of the step and the orders that it has left.
    pub fn take_back(&mut self, mut lent: Lent) {
        if zoo::on(Bug::LeftOrdersOvertaken) {
            std::mem::swap(&mut lent.orders, &mut self.orders);
        }
        lent.orders.append(&mut self.orders);
        (self.orders, self.first_lent) = (lent.orders, None);
        self.pins_made += lent.heads.len() as u64;
        self.heads.extend(lent.heads);
        self.chunks.extend(lent.chunks);
        self.chunks.drain(..self.chunks.len().saturating_sub(CHUNKS_MAX));
        self.exports.retain(|export| self.chunks.iter().all(|(done, _)| done != export));
        self.owes_chunk = !self.exports.is_empty();
        self.summary = Summary::of(&lent.cache);
        self.home = Some(lent.cache);
    }

    /// Exchanges the receipt from [`Checkpointed::head`] for the header. Call it when
    /// [`Replicated::needs_log_from`] is `None`.
    pub fn head_for(&mut self, receipt: &[u8]) -> Bytes {
        let at = self.heads.iter().position(|head| head.receipt.to_le_bytes() == receipt);
        self.heads.swap_remove(at.expect("the pin was made and not released")).bytes
    }
}

impl Lent {
    /// Tells the keys if this node has gained or lost the leadership. Returns true if it has.
    pub fn follow_role(&mut self) -> bool {
        self.leads.take().map(|term| self.cache.leads(term)).is_some()
    }

    /// Carries out orders until the budget is used up.
    pub fn obey(&mut self, mut budget: u32) {
        while let Some(order) = self.orders.front().filter(|_| budget > 0) {
            match order {
                Order::Enter(term) => self.cache.enter(*term),
                Order::Apply(place, id, op) => {
                    self.at_work = Some(place.index);
                    let verdict = self.cache.apply(*place, *id, op, &mut budget);
                    (self.at_work, self.has_applied) = (None, true);
                    if verdict.is_none() {
                        return;
                    }
                }
                Order::Pin { receipt, at } => {
                    self.cache.pin(*at);
                    self.heads.push(Head { receipt: *receipt, at: *at, bytes: self.cache.head() });
                }
                Order::Release(oldest) => drop(self.cache.collect(*oldest, &mut budget)),
            }
            budget = budget.saturating_sub(1);
            self.orders.pop_front();
        }
    }

    /// Exports the chunks that were asked for, each within `budget`.
    pub fn export(&mut self, budget: u32) {
        for export in self.exports.drain(..) {
            let Export { at, since, cursor, bytes_max } = &export;
            let chunk = self.cache.export(*at, *since, cursor, *bytes_max, &mut { budget });
            self.chunks.push((export, chunk));
        }
    }
}

impl Replicated for CacheRoom {
    type Verdict = ();

    fn enter(&mut self, term: Term) {
        if std::mem::replace(&mut self.entered, term) != term {
            self.held_bytes = 0;
            self.orders.push_back(Order::Enter(term));
        }
    }

    fn apply(&mut self, place: Place, id: ProposalId, op: &Bytes, budget: &mut u32) -> Option<()> {
        self.chain = Cache::chain_after(self.chain, op);
        let goes_on = Batch::decode(op).is_ok_and(|batch| !batch.ends && batch.term == place.term);
        self.held_bytes = if goes_on { self.held_bytes + op.len() } else { 0 };
        self.orders.push_back(Order::Apply(place, id, op.clone()));
        *budget = budget.saturating_sub((op.len() >> 12) as u32);
        Some(())
    }

    fn publish(&mut self) {}

    fn encode_verdict(_: &()) -> Bytes {
        Bytes::new()
    }

    fn decode_verdict(_: &[u8]) {}

    fn leads(&mut self, term: Option<Term>) {
        if self.home.is_some() || term.is_some() || !zoo::on(Bug::DeposedUnnoticed) {
            self.leads = Some(term);
        }
    }

    fn propose(&mut self) -> Option<Bytes> {
        self.home.as_mut().filter(|_| self.leads.is_none())?.propose()
    }

    fn unfinished(&self) -> Option<Index> {
        self.first_lent.or_else(|| first_entry(&self.orders))
    }

    /// Delays checkpoints and snapshots until their pins are made.
    fn needs_log_from(&self) -> Option<Index> {
        (self.pins_made < self.receipts).then_some(Index::ZERO)
    }
}

impl Checkpointed for CacheRoom {
    fn chain(&self) -> u64 {
        self.chain
    }

    /// The cache's rows are not included in the set hash; see [`Room::is_sequential`](plait_base::Room).
    fn hash(&self) -> SetHash {
        SetHash::default()
    }

    /// The header is known only when the pin is made. So this is the receipt of the last pin, for
    /// [`CacheRoom::head_for`].
    fn head(&self) -> Bytes {
        Bytes::copy_from_slice(&self.receipts.to_le_bytes())
    }

    fn pin(&mut self, at: Seqno) {
        self.receipts += 1;
        self.pinned.insert(at);
        self.orders.push_back(Order::Pin { receipt: self.receipts, at });
    }

    /// The first call for a chunk orders it, and returns no rows and the same cursor. A call after the next step
    /// returns the chunk.
    fn export(&mut self, at: Seqno, since: Seqno, cursor: &[u8], bytes_max: usize, _: &mut u32) -> Chunk {
        let export = Export { at, since, cursor: cursor.to_vec(), bytes_max };
        let ready = self.chunks.iter().position(|(done, _)| *done == export);
        if let Some((_, chunk)) = ready.and_then(|at| self.chunks.remove(at)) {
            return chunk;
        }
        if self.exports.len() < CHUNKS_MAX && !self.exports.contains(&export) {
            self.exports.push(export);
        }
        self.owes_chunk = true;
        Chunk { rows: Vec::new(), next: Some(cursor.to_vec()) }
    }

    fn exports_since(&self) -> Seqno {
        Seqno::ZERO
    }

    fn forget_removed(&mut self, _through: Seqno) {}

    fn collect(&mut self, oldest: Seqno, _budget: &mut u32) -> bool {
        if self.pinned.first().is_some_and(|first| *first < oldest) {
            self.pinned = self.pinned.split_off(&oldest);
            self.heads.retain(|head| head.at >= oldest);
            self.chunks.retain(|(export, _)| export.at >= oldest);
            self.orders.push_back(Order::Release(oldest));
        }
        false
    }
}
