//! Snapshots between nodes (SST): the whole state, for a node that the log alone cannot bring up to date.
//!
//! Consensus decides that a node needs a snapshot. The donor pins its state at one position and continues to serve.
//! The receiver fetches one chunk at a time, writes it as a checkpoint, and asks again if no answer comes. The
//! snapshot replaces the receiver's log only when all of it is on disk and was read back.
//! Invariant: no step has a deadline. A transfer ends early only if its donor is silent or has lost the state, if a
//! write fails, or if the log makes it needless. A snapshot that has arrived whole is never given up for another one.

use crate::api::{Output, Receiving, Stop};
use crate::checkpoint::{Generation, store_rows};
use crate::event::Event;
use crate::head::Head;
use crate::mail::Frame;
use crate::node::{Replica, local, map_key};
use crate::rooms::{Importer, Mark, Position, Rooms};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Index, Lane, Mono, Now, Reader, Seqno, Slot, Term, Writer, codec, kv};
use plait_consensus::zoo::{self, Bug};
use std::collections::BTreeSet;

/// A message between the donor and the receiver of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    /// Asks for the rows of the snapshot at `index` that follow `cursor`. An empty cursor means the first rows.
    Fetch { index: Index, cursor: Bytes },
    /// The rows after `cursor`, and the next cursor. The last chunk has the snapshot's header instead of a
    /// cursor.
    Chunk { index: Index, cursor: Bytes, chunk: Bytes },
    /// The donor no longer has this snapshot.
    Gone { index: Index },
}

impl Message {
    /// Approximate size of the message in a frame, in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Message::Chunk { cursor, chunk, .. } => 64 + cursor.len() + chunk.len(),
            Message::Fetch { cursor, .. } => 64 + cursor.len(),
            Message::Gone { .. } => 64,
        }
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        match self {
            Message::Fetch { index, cursor } => w.u8(1).varint(index.0).bytes(cursor),
            Message::Chunk { index, cursor, chunk } => w.u8(2).varint(index.0).bytes(cursor).bytes(chunk),
            Message::Gone { index } => w.u8(3).varint(index.0),
        };
    }

    /// Decodes a message from the rest of `r`. `whole` is the buffer that `r` reads from; the rows are slices of
    /// that buffer, not copies.
    pub(crate) fn decode(mut r: Reader, whole: &Bytes) -> Result<Message, codec::Error> {
        let (tag, index) = (r.u8()?, Index(r.varint()?));
        let mut bytes = || r.bytes().map(|found| whole.slice_ref(found));
        let message = match tag {
            1 => Message::Fetch { index, cursor: bytes()? },
            2 => Message::Chunk { index, cursor: bytes()?, chunk: bytes()? },
            3 => Message::Gone { index },
            tag => return Err(codec::Error::Tag { what: "a message about a snapshot", tag: tag.into() }),
        };
        r.end()?;
        Ok(message)
    }
}

/// This node's state at one position, pinned so that others can fetch it.
pub(crate) struct Prepared {
    pub at: Position,
    /// The encoded snapshot header; `None` until every room has applied the snapshot's entry.
    head: Option<Bytes>,
    mark: Mark,
    last_used: Mono,
    /// The node that was sent the last chunk, unless an earlier chunk was asked for since.
    pub sent_to: Option<Slot>,
    /// The cursors that its chunks have named. The cache's keys have another order in each pin, also at the same index.
    cursors: BTreeSet<Vec<u8>>,
}

/// A snapshot that is being received.
pub(crate) struct Incoming {
    from: Slot,
    index: Index,
    /// This node's term when the transfer began. Only a planted bug cares.
    term: Term,
    generation: u64,
    stage: Stage,
    /// Size of the chunks that have arrived.
    bytes: u64,
    importer: Option<Importer>,
    plain: kv::Plain,
    cursor: Bytes,
    /// The next step, once the current batch of rows is written.
    then: Option<Then>,
    /// When the donor last sent anything, and when the last chunk arrived or was written.
    donor_heard: Mono,
    last_heard: Mono,
    last_asked: Mono,
    /// Ticks after which a request without an answer is repeated.
    patience: u32,
    ready: Option<(Head, Rooms)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Fetching,
    ReadingBack,
    /// The snapshot is a valid checkpoint, and waits until this node follows a leader.
    Stored,
    /// Consensus is replacing the log.
    Installing,
}

enum Then {
    Fetch(Bytes),
    Finish(Bytes),
}

/// The donor releases its pinned state if no node has asked for it, or said that it receives it, for this many ticks.
const PINNED_TICKS: u32 = 400;
/// If no answer arrives, the receiver repeats its request after `FETCH_AGAIN_TICKS` ticks. Each repetition doubles the
/// wait, up to `FETCH_AGAIN_TICKS_MAX`, so that copies of a chunk do not fill a slow link. A prompt answer halves it
/// again.
const FETCH_AGAIN_TICKS: u32 = 20;
const FETCH_AGAIN_TICKS_MAX: u32 = 5120;
/// If the donor sends nothing at all for `DOUBT_TICKS` ticks, the receiver accepts another offer. After `GIVE_UP_TICKS`
/// ticks it gives up without one.
const DOUBT_TICKS: u32 = 120;
const GIVE_UP_TICKS: u32 = 400;

fn encode_chunk(rows: &[(Bytes, Option<Bytes>)], next: Option<&[u8]>, head: &Bytes) -> Bytes {
    let mut w = Writer::new();
    w.varint(rows.len() as u64);
    for (key, value) in rows {
        w.bytes(key).bytes(value.as_deref().expect("a full export holds no removals"));
    }
    match next {
        Some(cursor) => w.bool(true).bytes(cursor),
        None => w.bool(false).bytes(head),
    };
    w.finish()
}

type Rows = Vec<(Bytes, Option<Bytes>)>;

/// Decodes a chunk. The returned rows are slices of `chunk`, not copies.
fn decode_chunk(chunk: &Bytes) -> Result<(Rows, Then), codec::Error> {
    let mut r = Reader::new(chunk);
    let own = |bytes: &[u8]| chunk.slice_ref(bytes);
    let n = r.count("rows of a chunk")?;
    let rows =
        (0..n).map(|_| Ok((own(r.bytes()?), Some(own(r.bytes()?))))).collect::<Result<_, codec::Error>>()?;
    let then = if r.bool()? { Then::Fetch(own(r.bytes()?)) } else { Then::Finish(own(r.bytes()?)) };
    r.end()?;
    Ok((rows, then))
}

impl Incoming {
    /// Notes that a frame of any kind has arrived from a node.
    pub fn heard(&mut self, now: Now, from: Slot) {
        if from == self.from {
            self.donor_heard = now.mono;
        }
    }
}

impl Replica {
    fn transfer(&mut self, to: Slot, message: Message) {
        if self.refused_entry.is_none() {
            let bytes = self.encode(&Frame::Snapshot(message));
            self.out.push(Output::Send { to, lane: Lane::Transfer, bytes });
        }
    }

    pub(crate) fn transfer_received(&mut self, now: Now, from: Slot, message: Message) {
        match message {
            Message::Fetch { index, cursor } => self.snapshot_fetch(now, from, index, &cursor),
            Message::Chunk { index, cursor, chunk } => self.snapshot_chunk(now, from, index, &cursor, &chunk),
            Message::Gone { index } => self.snapshot_gone(from, index),
        }
    }

    /// Donor: pins the state if consensus wants to offer a snapshot.
    pub(crate) fn prepare_snapshot(&mut self, now: Now) {
        if !self.consensus.snapshot_wanted() {
            return;
        }
        if self.prepared.as_ref().is_none_or(|prepared| prepared.head.is_some()) {
            if self.consensus.is_changing() || self.rooms.last.index == Index::ZERO {
                return;
            }
            let Some(members) = self.consensus.members() else { return };
            let mark = self.rooms.pin(members);
            // A position that is still pinned keeps its pin.
            let cursors =
                self.prepared.take_if(|old| old.at == mark.at).map(|old| old.cursors).unwrap_or_default();
            self.prepared =
                Some(Prepared { at: mark.at, mark, head: None, last_used: now.mono, sent_to: None, cursors });
        }
        let prepared = self.prepared.as_mut().expect("it was made above");
        let Some(pinned) = self.rooms.pinned(&prepared.mark) else { return };
        prepared.head = Some(pinned.head.encode());
        prepared.last_used = now.mono;
        let Position { index, seqno, .. } = prepared.at;
        self.consensus.snapshot_prepared(Some(index));
        self.event(Event::SnapshotPrepared { index, seqno });
    }

    fn snapshot_fetch(&mut self, now: Now, from: Slot, index: Index, cursor: &Bytes) {
        self.consensus.snapshot_fetched(now, from);
        if rare::forced(Site::SnapshotReleased) {
            self.release_prepared();
        }
        let is_useful = if cursor.is_empty() {
            // No transfer begins if the log no longer joins on to the snapshot.
            index.next() >= self.consensus.first_index()
        } else {
            self.prepared.as_ref().is_some_and(|it| it.cursors.contains(&cursor[..]))
                || zoo::on(Bug::ForeignCursorServed)
        };
        let Some(prepared) =
            self.prepared.as_mut().filter(|p| p.at.index == index && p.head.is_some() && is_useful)
        else {
            return self.transfer(from, Message::Gone { index });
        };
        prepared.last_used = now.mono;
        let mut budget = self.config.limits.step_work_max;
        let bytes_max = self.config.limits.chunk_bytes;
        let chunk = self.rooms.export(prepared.at.seqno, Seqno::ZERO, cursor, bytes_max, &mut budget);
        if chunk.rows.is_empty() && chunk.next.as_deref() == Some(cursor) {
            // The next step of the cache exports these rows.
            self.cache_clients.fetches[from.at()] = Some(Message::Fetch { index, cursor: cursor.clone() });
            return;
        }
        let bytes =
            encode_chunk(&chunk.rows, chunk.next.as_deref(), prepared.head.as_ref().expect("it is ready"));
        prepared.sent_to = chunk.next.is_none().then_some(from);
        prepared.cursors.extend(chunk.next.clone());
        if chunk.next.is_none() {
            self.counters.snapshots_sent += 1;
        }
        if rare::forced(Site::StrayChunkSent) {
            // An older snapshot had no rows between these two cursors.
            let chunk = encode_chunk(&[], chunk.next.as_deref(), &Bytes::new());
            self.transfer(from, Message::Chunk { index: Index(index.0 - 1), cursor: cursor.clone(), chunk });
        }
        self.transfer(from, Message::Chunk { index, cursor: cursor.clone(), chunk: bytes });
    }

    /// The approximate size of a snapshot of this node.
    pub fn state_bytes(&self) -> u64 {
        self.rooms.hash().bytes() + self.rooms.plain_bytes()
    }

    /// The snapshot that this node is receiving, if any.
    pub fn receiving(&self) -> Option<Receiving> {
        let Incoming { from, bytes, stage, .. } = *self.incoming.as_ref()?;
        Some(Receiving { from, bytes, reads_back: stage == Stage::ReadingBack })
    }

    /// True if this node waits for a chunk, and has heard nothing from the donor for this many ticks.
    fn is_donor_silent(&self, now: Now, ticks: u32) -> bool {
        self.incoming.as_ref().is_some_and(|incoming| {
            let silence = now.mono.since(incoming.donor_heard.max(incoming.last_heard));
            incoming.stage == Stage::Fetching
                && incoming.then.is_none()
                && silence > self.config.limits.tick * ticks
        })
    }

    pub(crate) fn snapshot_offered(&mut self, now: Now, from: Slot, index: Index) {
        if let Some(incoming) = &self.incoming {
            let is_stale = self.is_donor_silent(now, DOUBT_TICKS)
                || zoo::on(Bug::WholeSnapshotDropped) && incoming.stage == Stage::ReadingBack;
            if (incoming.from == from && incoming.index == index) || !is_stale {
                return;
            }
            self.drop_incoming("a newer one was offered");
        }
        // The snapshot needs a free storage location, and the kernel's cache of the files must have expired. Keep the
        // offer, because the next one would not come soon.
        if self.checkpoints.is_busy()
            || !self.files.kernel.is_empty(now.mono)
            || rare::forced(Site::SnapshotOfferKept)
        {
            self.offer = Some((from, index));
            return;
        }
        self.offer = None;
        let generation = self.checkpoints.next_number();
        self.checkpoints.begin(generation);
        self.checkpoints.receiving = Some(generation);
        self.incoming = Some(Incoming {
            from,
            index,
            term: self.consensus.term(),
            generation,
            stage: Stage::Fetching,
            bytes: 0,
            importer: Some(Importer::new(
                self.config.limits.store.clone(),
                map_key(&self.config),
                &self.config.rooms(),
            )),
            plain: kv::Plain::default(),
            cursor: Bytes::new(),
            then: None,
            donor_heard: now.mono,
            last_heard: now.mono,
            last_asked: now.mono,
            patience: FETCH_AGAIN_TICKS,
            ready: None,
        });
        self.consensus.snapshot_expected(Some(index));
        self.checkpoint(kv::Op::Begin { generation, over: None });
        self.event(Event::SnapshotBegun { from, index });
        self.transfer(from, Message::Fetch { index, cursor: Bytes::new() });
    }

    /// Tries again to accept the pending snapshot offer, unless the commit index has already reached the snapshot.
    pub(crate) fn take_up_offer(&mut self, now: Now) {
        if let Some((from, index)) = self.offer.take().filter(|o| o.1 > self.consensus.commit()) {
            self.snapshot_offered(now, from, index);
        }
    }

    fn snapshot_chunk(&mut self, now: Now, from: Slot, index: Index, cursor: &Bytes, chunk: &Bytes) {
        let Some(incoming) = self.incoming.as_mut().filter(|i| i.from == from && i.index == index) else {
            rare::mark(Site::StrayChunkIgnored);
            return;
        };
        if incoming.cursor != *cursor || incoming.then.is_some() || incoming.stage != Stage::Fetching {
            return;
        }
        if now.mono.since(incoming.last_heard.max(incoming.last_asked))
            < self.config.limits.tick * incoming.patience / 4
        {
            incoming.patience = (incoming.patience / 2).max(FETCH_AGAIN_TICKS);
        }
        incoming.last_heard = now.mono;
        incoming.bytes += chunk.len() as u64;
        let generation = incoming.generation;
        let taken = decode_chunk(chunk).and_then(|(rows, then)| {
            let importer = incoming.importer.as_mut().expect("the importer is there until the end");
            for (key, value) in &rows {
                importer.row(key, value.as_deref().expect("a chunk holds no removals"))?;
            }
            Ok((rows, then))
        });
        match taken {
            Ok((rows, then)) if !rows.is_empty() => {
                incoming.then = Some(then);
                let op = store_rows(generation, rows, &mut incoming.plain);
                self.checkpoint(op);
            }
            Ok((_, then)) => self.go_on(now, then),
            Err(why) => self.drop_incoming(&why.to_string()),
        }
    }

    fn go_on(&mut self, now: Now, then: Then) {
        let incoming = self.incoming.as_mut().expect("a snapshot is being received");
        incoming.last_heard = now.mono;
        let (from, index, generation) = (incoming.from, incoming.index, incoming.generation);
        match then {
            Then::Fetch(cursor) => {
                incoming.cursor = cursor.clone();
                self.transfer(from, Message::Fetch { index, cursor });
            }
            Then::Finish(bytes) => {
                let importer = incoming.importer.take().expect("the importer is there until the end");
                let finished = Head::decode(&bytes).map_err(|why| why.to_string()).and_then(|head| {
                    let rooms = importer.finish(&head)?;
                    Ok((head, rooms))
                });
                match finished {
                    Ok((head, rooms)) => {
                        let digest = kv::digest(&rooms.hash(), &incoming.plain);
                        (incoming.stage, incoming.ready) = (Stage::ReadingBack, Some((head, rooms)));
                        self.checkpoint(kv::Op::Finish { generation, head: bytes, digest });
                    }
                    Err(why) => self.drop_incoming(&why),
                }
            }
        }
    }

    pub(crate) fn received_answered(&mut self, now: Now, answer: kv::Answer) {
        let Some(incoming) = &mut self.incoming else {
            // The transfer was abandoned while this write was in progress.
            self.checkpoints.receiving = None;
            return self.take_up_offer(now);
        };
        match answer {
            kv::Answer::Written { .. } => {
                if let Some(then) = incoming.then.take() {
                    self.go_on(now, then);
                }
            }
            kv::Answer::Failed { why, .. } => {
                // This was the answer to the last write, so no write is under way any more.
                incoming.then = None;
                self.drop_incoming(&why);
            }
            kv::Answer::Done { generation } => {
                let (from, index) = (incoming.from, incoming.index);
                let seqno = incoming.ready.as_ref().map_or(Seqno::ZERO, |(head, _)| head.seqno);
                incoming.stage = Stage::Stored;
                let weights = [incoming.ready.as_ref().map(|(_, rooms)| rooms.hash().bytes()), None];
                self.checkpoints.done(Generation { number: generation, index, seqno, weights });
                self.counters.snapshots_received += 1;
                self.event(Event::SnapshotReceived { from, index, seqno });
                self.install_stored(now);
            }
        }
    }

    /// Hands a stored snapshot to consensus, as soon as this node follows a leader.
    fn install_stored(&mut self, now: Now) {
        let Some(incoming) = self.incoming.as_mut().filter(|i| i.stage == Stage::Stored) else { return };
        if zoo::on(Bug::SnapshotBoundToTerm) && incoming.term != self.consensus.term() {
            return self.drop_incoming("it is from another leader");
        }
        if self.consensus.leader().is_none() || self.consensus.leads() {
            return;
        }
        let (head, _) = incoming.ready.as_ref().expect("a stored snapshot is in memory too");
        if self.consensus.snapshot_ready(now, incoming.index, head.term, &head.members) {
            incoming.stage = Stage::Installing;
        } else {
            self.drop_incoming("the log has come as far by itself");
        }
    }

    /// Replaces this node's state with the snapshot's state. Called after the snapshot has replaced the log.
    pub(crate) fn snapshot_installed(&mut self, now: Now, index: Index) {
        let ready = self.incoming.take_if(|i| i.index == index).and_then(|i| i.ready);
        let Some((head, rooms)) = ready else {
            return self.stop(Stop::Reseed {
                why: format!("the log begins after {index} and the state there is not in memory"),
            });
        };
        self.reset_sessions();
        self.end_backup(crate::Refusal::NotPrimary {
            why: "it has got a new state from another node".to_owned(),
        });
        let risks = std::mem::take(&mut self.local.risks);
        self.local = local(&self.config);
        self.local.risks = risks;
        let old = std::mem::replace(&mut self.rooms, rooms);
        self.reset_cache(now, old.cache.state);
        self.reset_files(now.mono);
        self.reset_tally();
        self.prepared = None;
        (self.checkpoints.mark, self.checkpoints.receiving) = (None, None);
        self.checkpoints.measure_from(self.consensus.log_appended_bytes());
        self.consensus.state_installed(head.members, &self.rooms.chains());
    }

    fn snapshot_gone(&mut self, from: Slot, index: Index) {
        if self
            .incoming
            .as_ref()
            .is_some_and(|i| i.from == from && i.index == index && i.stage == Stage::Fetching)
        {
            self.drop_incoming("the donor no longer has it");
        }
    }

    fn drop_incoming(&mut self, why: &str) {
        let incoming = self.incoming.take().expect("a snapshot is being received");
        // If a write is under way, the checkpoint location becomes free only when that write is answered.
        if incoming.then.is_none() {
            self.checkpoints.receiving = None;
        }
        self.consensus.snapshot_expected(None);
        self.event(Event::SnapshotFailed { from: incoming.from, index: incoming.index, why: why.to_owned() });
    }

    /// Donor: releases the pinned state. A node that still fetches it is told that it is gone.
    pub(crate) fn release_prepared(&mut self) {
        if let Some(prepared) = self.prepared.take().filter(|prepared| prepared.head.is_none()) {
            self.rooms.unpin(&prepared.mark);
        }
        self.consensus.snapshot_prepared(None);
    }

    /// At a tick: repeats an unanswered chunk request, and releases the pinned state if no node is fetching it.
    pub(crate) fn tick_transfers(&mut self, now: Now) {
        self.take_up_offer(now);
        let tick = self.config.limits.tick;
        let is_unused = |prepared: &Prepared| {
            let awaited = self.consensus.snapshot_awaited(prepared.at.index);
            let awaited =
                awaited.filter(|_| !zoo::on(Bug::WholeSnapshotDropped)).unwrap_or(prepared.last_used);
            now.mono.since(prepared.last_used.max(awaited)) > tick * PINNED_TICKS
        };
        let is_installed = |prepared: &Prepared| {
            prepared.sent_to.is_some_and(|slot| self.consensus.has_stored_after(slot, prepared.at.index))
        };
        if self.prepared.as_ref().is_some_and(|prepared| is_unused(prepared) || is_installed(prepared)) {
            self.release_prepared();
        }
        self.install_stored(now);
        if self.is_donor_silent(now, GIVE_UP_TICKS) {
            return self.drop_incoming("the donor is silent");
        }
        let Some(incoming) = &mut self.incoming else { return };
        if matches!(incoming.stage, Stage::Fetching | Stage::Stored)
            && incoming.index <= self.consensus.commit()
        {
            return self.drop_incoming("the log has come as far by itself");
        }
        if incoming.stage != Stage::Fetching || incoming.then.is_some() {
            return;
        }
        let silence = now.mono.since(incoming.last_heard);
        let (from, index, cursor) = (incoming.from, incoming.index, incoming.cursor.clone());
        if silence.min(now.mono.since(incoming.last_asked)) > tick * incoming.patience {
            (incoming.last_asked, incoming.patience) =
                (now.mono, (incoming.patience * 2).min(FETCH_AGAIN_TICKS_MAX));
            self.event(Event::SnapshotResumed { from, index });
            self.transfer(from, Message::Fetch { index, cursor });
        }
    }
}
