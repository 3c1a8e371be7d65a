//! Keeps this node's copy of the files' contents complete: stores chunks, fetches missing ones, and drops unused ones.
//!
//! A small write carries its bytes in the log. A large write is first stored on two nodes (`storing`), and then only the
//! name of its chunk is proposed. So a large file does not delay the log, and confirmed writes survive the loss of any
//! one node.
//! Invariant: a chunk is removed only when the tree does not refer to it, and no proposal that names it can be under
//! way (`unused`). A node that is behind the log, or serves a backup, removes nothing.
//!
//! Not here: how chunks are stored (`plait_files::packs`).

mod assembly;
mod fetching;
mod health;
mod merging;
mod message;
mod outbox;
mod storing;
mod unused;

pub use message::Message;
pub(crate) use storing::Write;

use super::missing::{Missing, PATIENCE};
use crate::api::{Limits, Output};
use crate::event::Event;
use crate::mail::Frame;
use crate::node::Replica;
use crate::pressure::QUEUE_PARTS;
use assembly::Assembly;
use message::Piece;
use outbox::Outbox;
use plait_base::contents::{Answer, Op};
use plait_base::{Bytes, Digest, Index, Mono, Now, Room, Slot};
use plait_files::{Chunk, zoo};
use std::collections::{BTreeMap, BTreeSet};
use unused::{FOR_A_WRITE, FOR_READERS, Unused};

/// While more bytes than this wait for the disk, chunks from other nodes are discarded. They are sent or fetched again.
const KEEPING_BYTES_MAX: usize = 64 << 20;

/// The purpose of a disk write.
enum Keeping {
    /// Chunks that came in the log. `first` is the entry of the oldest one.
    Logged {
        first: Index,
    },
    /// A chunk of this node's own write.
    Own,
    /// `Sent` stores a chunk at another node's request. `Fetched` stores a chunk that this node has fetched.
    Sent(Slot),
    Fetched,
}

type Chunks = Vec<(Digest, Bytes)>;

pub(crate) struct Contents {
    /// The chunks that are on this node's disk.
    here: BTreeSet<Digest>,
    token: u64,
    keeping: BTreeMap<u64, (Keeping, Chunks)>,
    keeping_bytes: usize,
    /// The chunks in `keeping`, each with the token of its write.
    coming: BTreeSet<(Digest, u64)>,
    /// The `first` entries of all logged chunks that are not durable yet.
    unkept: BTreeSet<Index>,
    /// Index of the last log entry whose file contents were handed to the disk.
    logged_through: Index,
    /// Chunks from log entries that must be written again, because the disk has refused them.
    again: Vec<(Index, Chunks)>,
    /// Pending chunk reads, each with the node that requested the chunk.
    finding: BTreeMap<u64, Slot>,
    outboxes: [Outbox; 3],
    assembly: Assembly,
    storing: Vec<storing::Storing>,
    missing: Missing,
    waiting: Vec<fetching::Waiting>,
    unused: Unused,
    health: health::Health,
    merging: merging::Merging,
}

impl Contents {
    /// `here`: the chunks that are on disk when the node starts.
    pub fn new(me: Slot, here: BTreeSet<Digest>, limits: &Limits) -> Contents {
        Contents {
            here,
            token: 0,
            keeping: BTreeMap::new(),
            keeping_bytes: 0,
            coming: BTreeSet::new(),
            unkept: BTreeSet::new(),
            logged_through: Index::ZERO,
            again: Vec::new(),
            finding: BTreeMap::new(),
            outboxes: Slot::ALL.map(|_| Outbox::new(limits.files_window_bytes)),
            assembly: Assembly::default(),
            storing: Vec::new(),
            missing: Missing::new(me),
            waiting: Vec::new(),
            unused: Unused::default(),
            health: health::Health::default(),
            merging: merging::Merging::default(),
        }
    }

    /// The size of the chunks that wait for the disk.
    pub fn unwritten_bytes(&self) -> u64 {
        self.keeping_bytes as u64
    }

    /// True while chunks wait for the time at which they may be removed.
    pub fn has_expiring(&self) -> bool {
        !self.unused.is_empty()
    }

    fn next_token(&mut self) -> u64 {
        self.token += 1;
        self.token
    }

    fn is_on_its_way(&self, name: &Digest) -> bool {
        self.coming.range((*name, 0)..=(*name, u64::MAX)).next().is_some()
    }

    /// Forgets a disk write that has been answered, and returns its purpose and its chunks.
    fn answered(&mut self, token: u64) -> Option<(Keeping, Chunks)> {
        let (keeping, chunks) = self.keeping.remove(&token)?;
        for (name, bytes) in &chunks {
            self.coming.remove(&(*name, token));
            self.keeping_bytes -= bytes.len();
        }
        Some((keeping, chunks))
    }

    /// True if a chunk is on disk or is being written to disk.
    fn has(&self, name: &Digest) -> bool {
        self.here.contains(name) || self.is_on_its_way(name)
    }
}

impl Replica {
    fn tell_about_chunk(&mut self, to: Slot, message: Message) {
        let lane = message.lane();
        let bytes = self.encode(&Frame::Contents(message));
        self.out.push(Output::Send { to, lane, bytes });
    }

    /// Sends as many pieces to a peer as its window allows.
    fn send_pieces(&mut self, now: Now, to: Slot) {
        while let Some(piece) = self.files.contents.outboxes[to.at()].next(now.mono) {
            self.tell_about_chunk(to, piece);
        }
    }

    fn keep(&mut self, chunks: Chunks, keeping: Keeping) {
        let contents = &mut self.files.contents;
        let (token, hurry) = (contents.next_token(), !matches!(keeping, Keeping::Logged { .. }));
        contents.coming.extend(chunks.iter().map(|(name, _)| (*name, token)));
        let bytes = chunks.iter().map(|(_, bytes)| bytes.len()).sum::<usize>();
        contents.keeping_bytes += bytes;
        self.disk.add_contents(bytes as u64);
        contents.keeping.insert(token, (keeping, chunks.clone()));
        self.out.push(Output::Contents(Op::Keep { token, chunks, hurry }));
    }

    pub(crate) fn contents_received(&mut self, now: Now, from: Slot, message: Message) {
        match message {
            Message::Piece { number, piece } => {
                self.tell_about_chunk(from, Message::Got { number });
                self.files.contents.missing.heard(now.mono, from);
                self.files.contents.piece_arrived(now.mono + self.config.limits.commit_timeout, &piece);
                if let Some(whole) = self.files.contents.assembly.add(now.mono, piece) {
                    self.chunk_arrived(from, whole);
                }
            }
            Message::Probe { number } => self.tell_about_chunk(from, Message::Got { number }),
            Message::Got { number } => {
                self.files.contents.outboxes[from.at()].got(now.mono, number);
                self.send_pieces(now, from);
            }
            Message::Stored { name } => self.peer_has_stored(now, from, name),
            Message::NotStored { name, full } => self.peer_has_refused(from, name, full),
            Message::Fetch { name } => self.peer_fetches(from, name),
            Message::Lacks { name } => self.peer_lacks(now, from, name),
        }
    }

    fn chunk_arrived(&mut self, from: Slot, Piece { name, bytes, confirm, .. }: Piece) {
        let contents = &mut self.files.contents;
        contents.missing.learn(from, &name, false);
        if contents.keeping_bytes as u64
            > self.config.limits.budget.part(QUEUE_PARTS).min(KEEPING_BYTES_MAX as u64)
        {
            return;
        }
        // A chunk that is here already goes to the disk too, which verifies its copy before a write relies on it.
        if confirm {
            self.keep(vec![(name, bytes)], Keeping::Sent(from));
        } else if contents.missing.contains(&name) && !contents.has(&name) {
            self.keep(vec![(name, bytes)], Keeping::Fetched);
        }
    }

    /// Handles an answer from the chunk storage.
    pub(crate) fn contents_answered(&mut self, now: Now, answer: Answer) {
        match answer {
            Answer::Kept { token } => {
                if let Some((keeping, chunks)) = self.files.contents.answered(token) {
                    self.kept(now, &keeping, &chunks);
                }
            }
            Answer::Failed { token, why, full } => {
                if let Some((keeping, chunks)) = self.files.contents.answered(token) {
                    self.disk_refused(now, why, full);
                    self.not_kept(now, &keeping, chunks, full);
                }
            }
            Answer::Lost { name } => {
                if self.files.contents.here.contains(&name) {
                    self.event(Event::ContentDamaged { name });
                }
                self.lost_chunk(now, name);
                self.fetch_missing(now);
            }
            Answer::Found { token, name, bytes } => {
                self.backup_found(token, &bytes);
                self.found_for_peer(now, token, name, bytes);
            }
            Answer::Joined { token, chunk } => self.extents_joined(now, token, chunk),
        }
    }

    fn kept(&mut self, now: Now, keeping: &Keeping, chunks: &Chunks) {
        let contents = &mut self.files.contents;
        for (name, _) in chunks {
            contents.here.insert(*name);
            contents.missing.remove(name);
            if !self.rooms.files.state.refers_to(name) {
                contents.unused.keep(*name, FOR_READERS);
            }
        }
        let name = chunks[0].0;
        match *keeping {
            Keeping::Logged { first } => self.logged_contents_kept(first),
            Keeping::Own => self.stored_here(now, name),
            Keeping::Sent(from) => {
                contents.unused.keep(name, FOR_A_WRITE);
                self.tell_about_chunk(from, Message::Stored { name });
            }
            Keeping::Fetched => contents.health.disk_works(),
        }
        self.answer_waiting();
        self.fetch_missing(now);
    }

    /// Tells the file tree how far the file contents from log entries have been written to disk, as a log index.
    fn logged_contents_kept(&mut self, first: Index) {
        let contents = &mut self.files.contents;
        contents.unkept.remove(&first);
        let through = contents.unkept.first().map_or(contents.logged_through, |next| Index(next.0 - 1));
        self.rooms.files.state.kept(through);
    }

    fn not_kept(&mut self, now: Now, keeping: &Keeping, chunks: Chunks, full: bool) {
        let name = chunks[0].0;
        // An older copy may be on the disk, but nothing would remove it or look for it if it is not.
        for (name, _) in &chunks {
            let contents = &mut self.files.contents;
            contents.unused.keep(*name, FOR_READERS);
            if let Some(chunk) = self.rooms.files.state.chunk(name).filter(|_| !contents.has(name)) {
                contents.missing.add(now.mono, chunk);
            }
        }
        match *keeping {
            Keeping::Logged { first } => self.files.contents.again.push((first, chunks)),
            Keeping::Own => self.refused_here(name, full),
            Keeping::Sent(from) => self.tell_about_chunk(from, Message::NotStored { name, full }),
            Keeping::Fetched => {
                self.files.contents.missing.failed(now.mono, name);
                self.fail_waiting(|waiting| waiting.chunks.contains(&name));
            }
        }
    }

    /// Handles the chunks affected by applied operations: chunks carried in the log, referenced chunks and
    /// dropped chunks.
    pub(super) fn hear_contents(
        &mut self,
        now: Now,
        logged: Vec<(Index, Digest, Bytes)>,
        referenced: &[Chunk],
        dropped: &[Digest],
    ) {
        if let Some((&(first, ..), &(through, ..))) = logged.first().zip(logged.last()) {
            self.files.contents.unkept.insert(first);
            self.files.contents.logged_through = through;
            let chunks = logged.into_iter().map(|(_, name, bytes)| (name, bytes)).collect();
            self.keep(chunks, Keeping::Logged { first });
        }
        for chunk in referenced {
            if !self.files.contents.has(&chunk.name) {
                self.files.contents.missing.add(now.mono + PATIENCE, *chunk);
            }
        }
        for name in dropped {
            self.files.contents.missing.remove(name);
            self.files.contents.unused.keep(*name, FOR_READERS);
        }
        if !dropped.is_empty() {
            self.answer_waiting();
        }
    }

    /// Handles a chunk that should be on this node but could not be read.
    fn lost_chunk(&mut self, now: Now, name: Digest) {
        self.files.contents.here.remove(&name);
        if let Some(chunk) = self.rooms.files.state.chunk(&name) {
            self.files.contents.missing.add(now.mono, chunk);
        }
    }

    /// True if the tree is at the last committed entry, and this node has all its chunks.
    pub(crate) fn has_all_contents(&self) -> bool {
        !crate::apply_queue::Queue::has_work(&self.rooms.files) && self.files.contents.missing.len() == 0
    }

    /// Reads a chunk. Returns the token of the answer.
    pub(crate) fn find_content(&mut self, name: Digest) -> u64 {
        let token = self.files.contents.next_token();
        self.out.push(Output::Contents(Op::Find { token, name }));
        token
    }

    /// True if the tree has every change that a client may know of.
    fn has_current_files(&self, now: Now) -> bool {
        self.consensus.may_read(now, Room::Files).is_ok()
    }

    /// At a tick: repeats what got no answer, fails requests that have timed out, and does the work of the background.
    pub(super) fn tend_contents(&mut self, now: Now) {
        self.tend_storing(now);
        for peer in self.config.slot.others() {
            if let Some(probe) = self.files.contents.outboxes[peer.at()].tick(now.mono) {
                self.tell_about_chunk(peer, probe);
            }
            self.send_pieces(now, peer);
        }
        self.files.contents.assembly.tick(now.mono);
        if !self.files.contents.health.disk_rests(now.mono) {
            for (first, chunks) in std::mem::take(&mut self.files.contents.again) {
                self.keep(chunks, Keeping::Logged { first });
            }
        }
        self.tend_fetching(now);
        self.drop_unused(now);
        self.tend_health(now);
        self.tend_merging(now);
    }

    fn drop_unused(&mut self, now: Now) {
        let is_pinned = self.backup.as_ref().is_some_and(|backup| backup.holds_contents());
        if is_pinned && !zoo::on(zoo::Bug::BackupUnpinsContents) {
            return;
        }
        // Entries that are not applied yet may refer to a chunk, and this node may have its only copy.
        let known = self.consensus.commit().max(self.consensus.stable(Room::Files));
        if !self.has_current_files(now) || self.consensus.applied_in(Room::Files) < known {
            return;
        }
        let (contents, tree) = (&mut self.files.contents, &self.rooms.files.state);
        let mut names = contents.unused.expired(now.mono);
        // The answer to a disk write lists its chunks as unused again.
        names.retain(|name| !tree.refers_to(name) && !contents.is_on_its_way(name));
        if !names.is_empty() {
            for name in &names {
                contents.here.remove(name);
            }
            self.out.push(Output::Contents(Op::Drop { names }));
        }
    }

    /// Finds the missing and the unused chunks. Called after the tree was loaded or replaced.
    pub(crate) fn compare_contents(&mut self, now: Mono) {
        let tree = &self.rooms.files.state;
        let contents = &mut self.files.contents;
        contents.missing = Missing::new(self.config.slot);
        contents.merging = merging::Merging::default();
        for chunk in tree.chunks().filter(|chunk| !contents.here.contains(&chunk.name)) {
            contents.missing.add(now, chunk);
        }
        // An earlier process may have stored them for a write that is still under way.
        for name in contents.here.iter().filter(|name| !tree.refers_to(name)) {
            contents.unused.keep(*name, FOR_A_WRITE);
        }
    }
}
