//! Transfers file contents: writes them to this node's disk, sends them to peers, and fetches missing chunks.
//!
//! A small write carries its bytes in the log. A large write is first stored on this node and on one peer,
//! and then only the name of its chunk is proposed. So a large file does not delay the log, and confirmed
//! writes survive the loss of any one node.
//! Invariants:
//! - A chunk's name is proposed only when two nodes have the chunk on disk.
//! - A chunk is removed only when the tree has not referred to it for [`UNUSED_MAX`]. No proposal can be
//!   under way for that long. A node that is behind the log removes nothing.
//!
//! Not here: how chunks are stored (`plait_base::contents`).

use super::missing::{Missing, PATIENCE, SEND_AGAIN};
use crate::api::{Output, Refusal, Reply, Ticket};
use crate::event::Event;
use crate::mail::Frame;
use crate::node::Replica;
use plait_base::contents::{Answer, Op};
use plait_base::{Bytes, Digest, Index, Lane, Mono, Now, Reader, Room, Slot, Writer, codec};
use plait_files::zoo::{self, Bug};
use plait_files::{Chunk, Errno, Ino};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// `UNUSED_MAX` is how long an unreferenced chunk is kept. `SWEEP` is the interval between checks for such
/// chunks.
const UNUSED_MAX: Duration = Duration::from_secs(60);
const SWEEP: Duration = Duration::from_secs(1);

/// A message between two nodes about a chunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    /// Asks the receiver to store a chunk, and to say when it is on disk.
    Store {
        name: Digest,
        bytes: Bytes,
    },
    Stored {
        name: Digest,
    },
    /// Asks for a chunk.
    Fetch {
        name: Digest,
    },
    /// The answer to `Fetch`. It contains `None` if the sender does not have the chunk.
    Fetched {
        name: Digest,
        bytes: Option<Bytes>,
    },
}

impl Message {
    /// Approximate size of the message in a frame, in bytes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Message::Store { bytes, .. } | Message::Fetched { bytes: Some(bytes), .. } => 64 + bytes.len(),
            _ => 64,
        }
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        match self {
            Message::Store { name, bytes } => w.u8(1).raw(&name.0).bytes(bytes),
            Message::Stored { name } => w.u8(2).raw(&name.0),
            Message::Fetch { name } => w.u8(3).raw(&name.0),
            Message::Fetched { name, bytes: Some(bytes) } => w.u8(4).raw(&name.0).bytes(bytes),
            Message::Fetched { name, bytes: None } => w.u8(5).raw(&name.0),
        };
    }

    /// Decodes a message from the rest of `r`. `whole` is the buffer that `r` reads from; the chunk's bytes are a
    /// slice of that buffer.
    pub(crate) fn decode(mut r: Reader, whole: &Bytes) -> Result<Message, codec::Error> {
        let tag = r.u8()?;
        let name = Digest(r.raw(32)?.try_into().expect("thirty-two bytes"));
        let mut bytes = || r.bytes().map(|found| whole.slice_ref(found));
        let message = match tag {
            1 => Message::Store { name, bytes: bytes()? },
            2 => Message::Stored { name },
            3 => Message::Fetch { name },
            4 => Message::Fetched { name, bytes: Some(bytes()?) },
            5 => Message::Fetched { name, bytes: None },
            tag => return Err(codec::Error::Tag { what: "a message about a chunk", tag: tag.into() }),
        };
        r.end()?;
        Ok(message)
    }
}

/// A large write whose content is being stored.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Write {
    pub ticket: Ticket,
    pub ino: Ino,
    pub at: Option<u64>,
    pub keep_mode: bool,
    pub life: Option<u32>,
}

struct Storing {
    write: Write,
    name: Digest,
    bytes: Bytes,
    /// `here` is true once the chunk is on this node's disk, and `there` once it is on another node's disk.
    here: bool,
    there: bool,
    sent: Mono,
    deadline: Mono,
}

/// The purpose of a disk write.
enum Keeping {
    /// Chunks that came in the log. `first` is the entry of the oldest one.
    Logged {
        first: Index,
        chunks: Vec<(Digest, Bytes)>,
    },
    /// Stores a chunk written by one of this node's clients.
    Own(Digest),
    /// `Sent` stores a chunk at another node's request. `Fetched` stores a chunk that this node has fetched.
    Sent(Slot, Digest),
    Fetched(Digest),
}

impl Keeping {
    fn names(&self) -> Vec<Digest> {
        match self {
            Keeping::Logged { chunks, .. } => chunks.iter().map(|(name, _)| *name).collect(),
            Keeping::Own(name) | Keeping::Sent(_, name) | Keeping::Fetched(name) => vec![*name],
        }
    }
}

/// A client that is waiting for chunks to arrive on this node.
struct Waiting {
    ticket: Ticket,
    chunks: Vec<Digest>,
    deadline: Mono,
}

pub(crate) struct Contents {
    /// The chunks that are on this node's disk.
    here: BTreeSet<Digest>,
    token: u64,
    keeping: BTreeMap<u64, Keeping>,
    /// The chunks in `keeping`, each with the token of its write.
    coming: BTreeSet<(Digest, u64)>,
    /// The `first` entries of all logged chunks that are not durable yet.
    unkept: BTreeSet<Index>,
    /// Pending chunk reads, each with the node that requested the chunk.
    finding: BTreeMap<u64, Slot>,
    storing: Vec<Storing>,
    missing: Missing,
    waiting: Vec<Waiting>,
    /// Unreferenced chunks, each with the time at which it became unreferenced.
    unused: BTreeMap<Digest, Mono>,
    next_sweep: Mono,
    /// Index of the last log entry whose file contents were handed to the disk.
    logged_through: Index,
    /// Chunks from log entries that must be written again, because the disk was full.
    again: Vec<(Index, Vec<(Digest, Bytes)>)>,
}

impl Contents {
    /// `here`: the chunks that are on disk when the node starts.
    pub fn new(me: Slot, here: BTreeSet<Digest>) -> Contents {
        Contents {
            here,
            token: 0,
            keeping: BTreeMap::new(),
            coming: BTreeSet::new(),
            unkept: BTreeSet::new(),
            finding: BTreeMap::new(),
            storing: Vec::new(),
            missing: Missing::new(me),
            waiting: Vec::new(),
            unused: BTreeMap::new(),
            next_sweep: Mono(0),
            logged_through: Index::ZERO,
            again: Vec::new(),
        }
    }

    /// Number of chunks that are missing on this node.
    pub fn missing(&self) -> usize {
        self.missing.len()
    }

    fn is_on_its_way(&self, name: &Digest) -> bool {
        self.coming.range((*name, 0)..=(*name, u64::MAX)).next().is_some()
    }

    /// Forgets a disk write that has been answered, and returns its purpose.
    fn answered(&mut self, token: u64) -> Option<Keeping> {
        let keeping = self.keeping.remove(&token)?;
        for name in keeping.names() {
            self.coming.remove(&(name, token));
        }
        Some(keeping)
    }

    /// True if a chunk is on disk or is being written to disk.
    fn has(&self, name: &Digest) -> bool {
        self.here.contains(name) || self.is_on_its_way(name)
    }

    /// Delays the removal of a chunk that is about to be referenced.
    fn use_soon(&mut self, now: Now, name: &Digest) {
        if let Some(since) = self.unused.get_mut(name) {
            *since = now.mono;
        }
    }
}

impl Replica {
    fn tell_about_chunk(&mut self, to: Slot, message: Message) {
        let bytes = Frame::Contents(message).encode();
        self.out.push(Output::Send { to, lane: Lane::Transfer, bytes });
    }

    fn keep(&mut self, chunks: Vec<(Digest, Bytes)>, hurry: bool, keeping: Keeping) {
        let contents = &mut self.files.contents;
        contents.token += 1;
        contents.coming.extend(chunks.iter().map(|(name, _)| (*name, contents.token)));
        contents.keeping.insert(contents.token, keeping);
        self.out.push(Output::Contents(Op::Keep { token: contents.token, chunks, hurry }));
    }

    /// Stores the content of a large write on all nodes. The write is proposed once two nodes have stored it.
    pub(super) fn store_write(&mut self, now: Now, write: Write, name: Digest, bytes: Bytes) {
        let deadline = now.mono + self.config.limits.commit_timeout;
        let here = self.files.contents.here.contains(&name);
        self.files.contents.use_soon(now, &name);
        if !here {
            self.keep(vec![(name, bytes.clone())], true, Keeping::Own(name));
        }
        for peer in self.config.slot.others() {
            self.tell_about_chunk(peer, Message::Store { name, bytes: bytes.clone() });
        }
        let storing = Storing { write, name, bytes, here, there: false, sent: now.mono, deadline };
        self.files.contents.storing.push(storing);
    }

    /// Proposes the large writes whose content is on the disks of two nodes.
    fn propose_stored_writes(&mut self, now: Now) {
        let stored =
            |storing: &mut Storing| storing.here && (storing.there || zoo::on(Bug::ContentOnOneDisk));
        for Storing { write, name, bytes, .. } in
            self.files.contents.storing.extract_if(.., stored).collect::<Vec<_>>()
        {
            self.propose_stored(now, write, Chunk { name, bytes: bytes.len() as u32 });
        }
    }

    pub(crate) fn contents_received(&mut self, now: Now, from: Slot, message: Message) {
        match message {
            Message::Store { name, .. } if self.files.contents.here.contains(&name) => {
                self.files.contents.use_soon(now, &name);
                self.tell_about_chunk(from, Message::Stored { name });
            }
            Message::Store { name, bytes } => self.keep(vec![(name, bytes)], true, Keeping::Sent(from, name)),
            Message::Stored { name } => {
                let storing = self.files.contents.storing.iter_mut().filter(|storing| storing.name == name);
                storing.for_each(|storing| storing.there = true);
                self.propose_stored_writes(now);
            }
            Message::Fetch { name } => {
                let contents = &mut self.files.contents;
                contents.token += 1;
                contents.finding.insert(contents.token, from);
                self.out.push(Output::Contents(Op::Find { token: contents.token, name }));
            }
            Message::Fetched { name, bytes } => self.fetched(now, name, bytes),
        }
    }

    fn fetched(&mut self, now: Now, name: Digest, bytes: Option<Bytes>) {
        let contents = &mut self.files.contents;
        match bytes {
            _ if !contents.missing.contains(&name) || contents.has(&name) => {}
            Some(bytes) => self.keep(vec![(name, bytes)], true, Keeping::Fetched(name)),
            None => contents.missing.failed(now.mono + PATIENCE, name),
        }
    }

    /// Handles an answer from the chunk storage.
    pub(crate) fn contents_answered(&mut self, now: Now, answer: Answer) {
        match answer {
            Answer::Kept { token } => {
                if let Some(keeping) = self.files.contents.answered(token) {
                    self.kept(now, keeping);
                }
            }
            Answer::Failed { token, why } => {
                if let Some(keeping) = self.files.contents.answered(token) {
                    self.not_kept(now, keeping, why);
                }
            }
            Answer::Lost { name } => {
                self.lost_chunk(now, name);
                self.fetch_missing(now);
            }
            Answer::Found { token, name, bytes } => {
                if let Some(peer) = self.files.contents.finding.remove(&token) {
                    self.tell_about_chunk(peer, Message::Fetched { name, bytes });
                }
            }
        }
    }

    fn kept(&mut self, now: Now, keeping: Keeping) {
        match keeping {
            Keeping::Logged { first, chunks } => {
                chunks.into_iter().for_each(|(name, _)| self.chunk_is_here(now, name));
                self.logged_contents_kept(first);
            }
            Keeping::Own(name) => {
                self.chunk_is_here(now, name);
                let storing = self.files.contents.storing.iter_mut().filter(|storing| storing.name == name);
                storing.for_each(|storing| storing.here = true);
                self.propose_stored_writes(now);
            }
            Keeping::Sent(from, name) => {
                self.chunk_is_here(now, name);
                self.tell_about_chunk(from, Message::Stored { name });
            }
            Keeping::Fetched(name) => self.chunk_is_here(now, name),
        }
    }

    fn chunk_is_here(&mut self, now: Now, name: Digest) {
        let contents = &mut self.files.contents;
        contents.here.insert(name);
        contents.missing.remove(&name);
        if !self.rooms.files.state.refers_to(&name) {
            contents.unused.insert(name, now.mono);
        }
        self.answer_waiting();
        self.fetch_missing(now);
    }

    /// Answers each waiting client once its chunks have arrived or no longer belong to any file.
    fn answer_waiting(&mut self) {
        let contents = &mut self.files.contents;
        let (here, tree) = (&contents.here, &self.rooms.files.state);
        let done = |waiting: &mut Waiting| {
            waiting.chunks.retain(|chunk| !here.contains(chunk) && tree.refers_to(chunk));
            waiting.chunks.is_empty()
        };
        for Waiting { ticket, .. } in contents.waiting.extract_if(.., done).collect::<Vec<_>>() {
            self.tell(ticket, Reply::Files(Ok(plait_files::Answer::Done)));
        }
    }

    /// Tells the file tree how far the file contents from log entries have been written to disk, as a log index.
    fn logged_contents_kept(&mut self, first: Index) {
        let contents = &mut self.files.contents;
        contents.unkept.remove(&first);
        let through = contents.unkept.first().map_or(contents.logged_through, |next| Index(next.0 - 1));
        self.rooms.files.state.kept(through);
    }

    fn not_kept(&mut self, now: Now, keeping: Keeping, why: String) {
        match keeping {
            Keeping::Logged { first, chunks } => self.files.contents.again.push((first, chunks)),
            Keeping::Own(name) => {
                let failed = |storing: &mut Storing| storing.name == name;
                for storing in self.files.contents.storing.extract_if(.., failed).collect::<Vec<_>>() {
                    self.tell(storing.write.ticket, Reply::Files(Err(Errno::NoSpace)));
                }
            }
            // The sender gets no answer from this node, and relies on the answer of the third node.
            Keeping::Sent(_, name) | Keeping::Fetched(name) => self.lost_chunk(now, name),
        }
        self.event(Event::ContentsRefused { why });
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
            let chunks: Vec<_> = logged.into_iter().map(|(_, name, bytes)| (name, bytes)).collect();
            self.keep(chunks.clone(), false, Keeping::Logged { first, chunks });
        }
        for chunk in referenced {
            if !self.files.contents.has(&chunk.name) {
                self.files.contents.missing.add(now.mono + PATIENCE, *chunk);
            }
        }
        for name in dropped {
            self.files.contents.missing.remove(name);
            self.files.contents.unused.insert(*name, now.mono);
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

    /// Fetches the chunks that a client could not read, and answers the client once they have arrived.
    pub(super) fn fetch_for(&mut self, now: Now, ticket: Ticket, chunks: Vec<Chunk>) {
        let deadline = now.mono + self.config.limits.commit_timeout;
        let chunks: Vec<Digest> = chunks.into_iter().map(|chunk| chunk.name).collect();
        for name in &chunks {
            // The client found the chunk missing or damaged. This overrides the node's own records.
            if !self.files.contents.is_on_its_way(name) {
                self.lost_chunk(now, *name);
                self.files.contents.missing.hurry(*name);
            }
        }
        self.files.contents.waiting.push(Waiting { ticket, chunks, deadline });
        self.answer_waiting();
        self.fetch_missing(now);
    }

    /// Asks other nodes for missing chunks, a few at a time.
    fn fetch_missing(&mut self, now: Now) {
        while let Some((from, name)) = self.files.contents.missing.next_request(now.mono) {
            self.tell_about_chunk(from, Message::Fetch { name });
        }
    }

    /// At a tick: resends unanswered messages, fails requests that have timed out, and removes unused chunks.
    pub(super) fn tend_contents(&mut self, now: Now) {
        let cut_off = self.is_cut_off(now);
        let late = |storing: &mut Storing| cut_off || storing.deadline <= now.mono;
        for storing in self.files.contents.storing.extract_if(.., late).collect::<Vec<_>>() {
            let why = "no other node has confirmed the content of a write in time, and nothing was changed"
                .to_owned();
            self.tell(storing.write.ticket, Reply::Refused(Refusal::NotPrimary { why }));
        }
        let mut again = Vec::new();
        for storing in &mut self.files.contents.storing {
            if !storing.there && now.mono.since(storing.sent) >= SEND_AGAIN {
                storing.sent = now.mono;
                again.push((storing.name, storing.bytes.clone()));
            }
        }
        for (name, bytes) in again {
            for peer in self.config.slot.others() {
                self.tell_about_chunk(peer, Message::Store { name, bytes: bytes.clone() });
            }
        }
        for (first, chunks) in std::mem::take(&mut self.files.contents.again) {
            self.keep(chunks.clone(), false, Keeping::Logged { first, chunks });
        }
        let late = |waiting: &mut Waiting| waiting.deadline <= now.mono;
        for waiting in self.files.contents.waiting.extract_if(.., late).collect::<Vec<_>>() {
            self.tell(waiting.ticket, Reply::Files(Err(Errno::Io)));
        }
        let Contents { missing, waiting, .. } = &mut self.files.contents;
        missing.expire(now.mono);
        waiting.iter().flat_map(|waiting| &waiting.chunks).for_each(|name| missing.hurry(*name));
        self.fetch_missing(now);
        self.drop_unused(now);
    }

    fn drop_unused(&mut self, now: Now) {
        let contents = &mut self.files.contents;
        // Entries that are not applied yet may refer to a chunk, and this node may have its only copy.
        let is_current = self.consensus.may_read(now, Room::Files).is_ok()
            && self.consensus.applied_in(Room::Files)
                >= self.consensus.commit().max(self.consensus.stable(Room::Files));
        if now.mono < contents.next_sweep || !is_current {
            return;
        }
        contents.next_sweep = now.mono + SWEEP;
        let tree = &self.rooms.files.state;
        contents.unused.retain(|name, _| !tree.refers_to(name));
        let old = |_: &Digest, since: &mut Mono| now.mono.since(*since) >= UNUSED_MAX;
        let names: Vec<Digest> = contents.unused.extract_if(.., old).map(|(name, _)| name).collect();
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
        for chunk in tree.chunks().filter(|chunk| !contents.here.contains(&chunk.name)) {
            contents.missing.add(now, chunk);
        }
        let unused = contents.here.iter().filter(|name| !tree.refers_to(name));
        contents.unused = unused.map(|name| (*name, now)).collect();
    }
}
