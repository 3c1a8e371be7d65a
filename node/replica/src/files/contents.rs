//! Transfers file contents: writes them to this node's disk, sends them to peers, and fetches missing chunks.
//!
//! A small write carries its bytes in the log. A large write is first stored on this node and on one peer,
//! and then only the name of its chunk is proposed. So a large file does not delay the log, and confirmed
//! writes survive the loss of any one node.
//! Invariants:
//! - A chunk's name is proposed only when two nodes have the chunk on disk.
//! - A chunk is removed only when the tree has not referred to it for [`UNUSED_MAX`]. No proposal can be
//!   under way for that long.
//!
//! Not here: how chunks are stored (`plait_base::contents`).

use crate::api::{Output, Refusal, Reply, Ticket};
use crate::event::Event;
use crate::mail::Frame;
use crate::node::Replica;
use plait_base::contents::{Answer, Op};
use plait_base::{Bytes, Digest, Index, Lane, Mono, Now, Reader, Slot, Writer, codec};
use plait_files::zoo::{self, Bug};
use plait_files::{Chunk, Errno, Ino};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long an unreferenced chunk is kept. `SWEEP` is the interval between checks.
const UNUSED_MAX: Duration = Duration::from_secs(60);
const SWEEP: Duration = Duration::from_secs(1);
/// How long this node waits for a referenced chunk to arrive before it requests the chunk.
const PATIENCE: Duration = Duration::from_millis(100);
/// After this time without an answer, a message about a chunk is sent again.
const SEND_AGAIN: Duration = Duration::from_millis(500);
/// Number of chunks that are fetched at the same time.
const FETCHES_MAX: usize = 16;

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

    /// Reads the rest of `r`. The chunk's bytes are a slice of `whole`, the buffer that `r` reads.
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
    /// True once the chunk is on this node's disk (`here`), or on another node's disk (`there`).
    here: bool,
    there: bool,
    sent: Mono,
    deadline: Mono,
}

/// The purpose of a disk write.
enum Keeping {
    /// Chunks that came in the log, up to this entry.
    Logged {
        through: Index,
        chunks: Vec<(Digest, Bytes)>,
    },
    /// A chunk of a client of this node.
    Own(Digest),
    /// A chunk that another node asked this node to store (`Sent`), or that this node fetched (`Fetched`).
    Sent(Slot, Digest),
    Fetched(Digest),
}

#[derive(Clone, Copy)]
struct Missing {
    /// When to request the chunk next. `from` is the node to ask.
    due: Mono,
    from: Slot,
    asked: bool,
}

/// A client that waits until these chunks are here.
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
    /// Chunks that are read for another node.
    finding: BTreeMap<u64, Slot>,
    storing: Vec<Storing>,
    missing: BTreeMap<Digest, Missing>,
    waiting: Vec<Waiting>,
    /// Unreferenced chunks, each with the time at which it became unreferenced.
    unused: BTreeMap<Digest, Mono>,
    next_sweep: Mono,
    /// The last entry whose contents went to the disk.
    logged_through: Index,
    /// Chunks of the log that could not be stored, because the disk was full.
    again: Vec<(Index, Vec<(Digest, Bytes)>)>,
}

impl Contents {
    /// `here`: the chunks that are on disk when the node starts.
    pub fn new(here: BTreeSet<Digest>) -> Contents {
        Contents {
            here,
            token: 0,
            keeping: BTreeMap::new(),
            finding: BTreeMap::new(),
            storing: Vec::new(),
            missing: BTreeMap::new(),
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
        self.keeping.values().any(|keeping| match keeping {
            Keeping::Logged { chunks, .. } => chunks.iter().any(|(chunk, _)| chunk == name),
            Keeping::Own(chunk) | Keeping::Sent(_, chunk) | Keeping::Fetched(chunk) => chunk == name,
        })
    }

    /// True if a chunk is on the disk or on its way there.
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
            Message::Fetched { name, bytes } => self.fetched(now, from, name, bytes),
        }
    }

    fn fetched(&mut self, now: Now, from: Slot, name: Digest, bytes: Option<Bytes>) {
        let contents = &mut self.files.contents;
        if !contents.missing.contains_key(&name) || contents.has(&name) {
            return;
        }
        if let Some(bytes) = bytes {
            return self.keep(vec![(name, bytes)], false, Keeping::Fetched(name));
        }
        let from = self.config.slot.others().find(|slot| *slot != from).expect("there are three slots");
        contents.missing.insert(name, Missing { due: now.mono + PATIENCE, from, asked: false });
    }

    /// Handles an answer from the chunk storage.
    pub(crate) fn contents_answered(&mut self, now: Now, answer: Answer) {
        match answer {
            Answer::Kept { token } => {
                if let Some(keeping) = self.files.contents.keeping.remove(&token) {
                    self.kept(now, keeping);
                }
            }
            Answer::Failed { token, why } => {
                if let Some(keeping) = self.files.contents.keeping.remove(&token) {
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
            Keeping::Logged { chunks, .. } => {
                chunks.into_iter().for_each(|(name, _)| self.chunk_is_here(now, name));
                self.logged_contents_kept();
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

    /// Answers the clients whose chunks have arrived, or no longer belong to any file.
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

    /// Gives the tree the index up to which all file contents carried in the log are on disk.
    fn logged_contents_kept(&mut self) {
        let contents = &self.files.contents;
        let under_way = contents.keeping.values().filter_map(|keeping| match keeping {
            Keeping::Logged { through, .. } => Some(*through),
            _ => None,
        });
        let first = under_way.chain(contents.again.iter().map(|(through, _)| *through)).min();
        // Contents are written in log order: a later storage operation only has contents of later entries.
        let through = first.map_or(contents.logged_through, |first| Index(first.0 - 1));
        self.rooms.files.state.kept(through);
    }

    fn not_kept(&mut self, now: Now, keeping: Keeping, why: String) {
        match keeping {
            Keeping::Logged { through, chunks } => self.files.contents.again.push((through, chunks)),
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

    /// Handles the chunks that applied operations have carried in the log, referenced, or dropped.
    pub(super) fn hear_contents(
        &mut self,
        now: Now,
        logged: Vec<(Index, Digest, Bytes)>,
        referenced: &[Chunk],
        dropped: &[Digest],
    ) {
        if let Some((through, ..)) = logged.last() {
            let through = *through;
            self.files.contents.logged_through = through;
            let chunks: Vec<_> = logged.into_iter().map(|(_, name, bytes)| (name, bytes)).collect();
            self.keep(chunks.clone(), false, Keeping::Logged { through, chunks });
        }
        for Chunk { name, .. } in referenced {
            if !self.files.contents.has(name) {
                self.miss(now.mono + PATIENCE, *name);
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

    fn miss(&mut self, due: Mono, name: Digest) {
        let from = self.config.slot.others().next().expect("there are three slots");
        self.files.contents.missing.entry(name).or_insert(Missing { due, from, asked: false });
    }

    /// Handles a chunk that should be on this node but could not be read.
    fn lost_chunk(&mut self, now: Now, name: Digest) {
        self.files.contents.here.remove(&name);
        if self.rooms.files.state.refers_to(&name) {
            self.miss(now.mono, name);
        }
    }

    /// Fetches chunks that a client could not read, and answers when they are here.
    pub(super) fn fetch_for(&mut self, now: Now, ticket: Ticket, chunks: Vec<Chunk>) {
        let deadline = now.mono + self.config.limits.commit_timeout;
        let chunks: Vec<Digest> = chunks.into_iter().map(|chunk| chunk.name).collect();
        for name in &chunks {
            // The client found the chunk missing or damaged. This overrides the node's own records.
            if !self.files.contents.is_on_its_way(name) {
                self.lost_chunk(now, *name);
            }
        }
        self.files.contents.waiting.push(Waiting { ticket, chunks, deadline });
        self.answer_waiting();
        self.fetch_missing(now);
    }

    /// Asks other nodes for missing chunks, a few at a time.
    fn fetch_missing(&mut self, now: Now) {
        let contents = &mut self.files.contents;
        let mut under_way =
            contents.missing.values().filter(|missing| missing.asked && missing.due > now.mono).count();
        let mut asks = Vec::new();
        for (name, missing) in &mut contents.missing {
            if under_way >= FETCHES_MAX {
                break;
            }
            if missing.due > now.mono {
                continue;
            }
            if missing.asked {
                // The peer did not answer, so ask the other peer.
                let me = self.config.slot;
                missing.from = me.others().find(|slot| *slot != missing.from).expect("there are three slots");
            }
            (missing.asked, missing.due) = (true, now.mono + SEND_AGAIN);
            asks.push((missing.from, *name));
            under_way += 1;
        }
        for (from, name) in asks {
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
        for (through, chunks) in std::mem::take(&mut self.files.contents.again) {
            self.keep(chunks.clone(), false, Keeping::Logged { through, chunks });
        }
        let late = |waiting: &mut Waiting| waiting.deadline <= now.mono;
        for waiting in self.files.contents.waiting.extract_if(.., late).collect::<Vec<_>>() {
            self.tell(waiting.ticket, Reply::Files(Err(Errno::Io)));
        }
        self.fetch_missing(now);
        self.drop_unused(now);
    }

    fn drop_unused(&mut self, now: Now) {
        let contents = &mut self.files.contents;
        if now.mono < contents.next_sweep {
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
        let from = self.config.slot.others().next().expect("there are three slots");
        let missing = tree.chunks().filter(|chunk| !contents.here.contains(&chunk.name));
        contents.missing =
            missing.map(|chunk| (chunk.name, Missing { due: now, from, asked: false })).collect();
        let unused = contents.here.iter().filter(|name| !tree.refers_to(name));
        contents.unused = unused.map(|name| (*name, now)).collect();
    }
}
