//! The environment of this module's tests: three nodes with a simulated network, disks, states and a clock.
//!
//! Messages arrive at once and in order unless their link is cut. Writes are durable at once unless a disk is slow.
//! Committed entries are applied at once unless a node is busy. Everything that happens is noted in `log`.

use super::*;
use crate::{Seen, Verdicts};
use plait_base::disk::{Disk, Error, File, Op};
use plait_base::{Reader, Room, Wall, Writer, codec};
use std::collections::BTreeSet;

/// An in-memory disk. Each operation is atomic.
#[derive(Default, Clone, PartialEq)]
pub struct Shelf(pub BTreeMap<File, Vec<u8>>);

impl Shelf {
    fn perform(&mut self, ops: &[Op]) {
        for op in ops {
            match op {
                Op::Create { file, bytes } => {
                    self.0.insert(*file, vec![0; *bytes as usize]);
                }
                Op::Write { file, at, bytes } => {
                    let at = *at as usize;
                    let file = self.0.get_mut(file).expect("a file is created before it is written");
                    file[at..at + bytes.len()].copy_from_slice(bytes);
                }
                Op::Remove { file } | Op::Aside { file } => {
                    self.0.remove(file);
                }
            }
        }
    }
}

impl Disk for Shelf {
    fn list(&self) -> Result<Vec<File>, Error> {
        Ok(self.0.keys().copied().collect())
    }
    fn read(&self, file: File) -> Result<Vec<u8>, Error> {
        Ok(self.0[&file].clone())
    }
}

const LATE_MAX: Duration = Duration::from_millis(20);
const CLUSTER: ClusterId = ClusterId([7; 16]);

pub fn config(slot: Slot) -> Config {
    Config {
        slot,
        cluster: CLUSTER,
        rooms: vec![Room::Store],
        nonce: 99,
        bootstrap: false,
        single: false,
        reads: Reads::Lease,
        tick: Duration::from_millis(25),
        election_ticks: [10, 13, 16],
        heartbeat_ticks: 3,
        lengths: Lengths {
            lease: Duration::from_millis(300),
            drift_per_mille: 25,
            lag_max: 1000,
            late_max: LATE_MAX,
        },
        commit_timeout: Duration::from_secs(2),
        apply_timeout: Duration::from_secs(60),
        leaderless_max: Duration::from_millis(600),
        proposals_max: 100,
        entry_bytes_max: 1 << 20,
        segment_bytes: 1 << 16,
        log_bytes_max: 1 << 20,
        log_refill_bytes_max: 1 << 20,
        log_memory_bytes: 60,
    }
}

/// The state that a node has at one position of the log.
#[derive(Default, Clone)]
pub struct State {
    /// The operations, in order and without duplicates.
    pub ops: Vec<Bytes>,
    verdicts: Verdicts,
    last: (Index, Term),
}

/// A saved state from which a node can start: a checkpoint, or a snapshot from another node.
#[derive(Clone)]
struct Saved {
    state: State,
    members: Members,
}

impl Saved {
    fn image(&self) -> Image {
        let (index, term) = self.state.last;
        Image { index, term, members: self.members.clone(), chains: BTreeMap::from([(Room::Store, index.0)]) }
    }
}

/// The answer that a client receives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// The operation is committed, and applied here and on every node that may serve reads.
    Yes,
    /// The operation was never sent to a leader.
    No,
    /// The operation was sent, and its outcome did not become known in time.
    Unknown,
}

/// An event in the log of a test.
pub enum Happening {
    /// A node sent messages. `arrives` is false if they were lost.
    Sent {
        from: Slot,
        to: Slot,
        messages: Vec<Message>,
        arrives: bool,
    },
    Event(Slot, Event),
    /// A node read old entries back from its disk, for a follower that lacks them.
    Read(Slot),
    Applied(Slot, Bytes),
    /// A duplicate proposal was recognised by its id and changed nothing.
    CopyIgnored(Slot, Bytes),
    Answered(Slot, Bytes, Answer),
    /// A node was told that the data on its disk is unusable.
    Reseeded(Slot, String),
}

pub struct Table {
    pub nodes: BTreeMap<Slot, Consensus>,
    pub disks: BTreeMap<Slot, Shelf>,
    pub states: BTreeMap<Slot, State>,
    saved: BTreeMap<Slot, Saved>,
    /// States that leaders offer as snapshots.
    pinned: BTreeMap<Slot, Saved>,
    /// For each node, the boot epoch of its most recently ended process.
    pub ended: BTreeMap<Slot, BootEpoch>,
    /// The text of each proposal, for the log of the test.
    texts: BTreeMap<ProposalId, Bytes>,
    /// Proposals that the proposing node has applied, but that are not stable yet.
    applied: Vec<(Slot, Index, ProposalId)>,
    pub answers: BTreeMap<ProposalId, Answer>,
    pub log: Vec<Happening>,
    /// True: the next start is a forced recovery.
    pub bootstrap: bool,
    /// How long a write takes on each disk that is slow.
    pub slow: BTreeMap<Slot, Duration>,
    /// Disk writes in progress, each with the time at which it becomes durable.
    writing: VecDeque<(Mono, Slot, disk::Persist)>,
    /// Links that lose every message, by sender and receiver.
    pub cut: BTreeSet<(Slot, Slot)>,
    /// Nodes that are stuck while they apply their next entry.
    pub busy: BTreeSet<Slot>,
    /// True if nodes received messages that a correct node would never send. The group may then behave
    /// incorrectly.
    pub strange: bool,
    pub queue: VecDeque<(Slot, Index, Term, Vec<Proposal>)>,
    pub now: Now,
}

impl Table {
    /// Three nodes that were never started.
    pub fn laid() -> Table {
        let identity = |slot| {
            Shelf(BTreeMap::from([(
                File::Identity,
                identity(CLUSTER, MemberId::first(slot), false).to_vec(),
            )]))
        };
        Table {
            nodes: BTreeMap::new(),
            disks: Slot::ALL.into_iter().map(|slot| (slot, identity(slot))).collect(),
            states: BTreeMap::new(),
            saved: BTreeMap::new(),
            pinned: BTreeMap::new(),
            ended: BTreeMap::new(),
            texts: BTreeMap::new(),
            applied: Vec::new(),
            answers: BTreeMap::new(),
            log: Vec::new(),
            bootstrap: false,
            slow: BTreeMap::new(),
            writing: VecDeque::new(),
            cut: BTreeSet::new(),
            busy: BTreeSet::new(),
            strange: false,
            queue: VecDeque::new(),
            now: Now { mono: Mono(1_000_000_000), wall: Wall(0) },
        }
    }

    /// Three nodes that have elected a leader and hold leases.
    pub fn running() -> Table {
        let mut table = Table::laid();
        Slot::ALL.into_iter().for_each(|slot| table.start(slot));
        table.pass(Duration::from_millis(800));
        table
    }

    pub fn start(&mut self, slot: Slot) {
        let saved = self.saved.get(&slot);
        let boot = Boot { now: self.now, disk: &self.disks[&slot], checkpoint: saved.map(Saved::image) };
        let config = Config { bootstrap: self.bootstrap, ..config(slot) };
        self.nodes.insert(slot, Consensus::open(config, boot).expect("the disk is whole"));
        self.states.insert(slot, saved.map(|saved| saved.state.clone()).unwrap_or_default());
        self.settle();
    }

    /// Stops a node's process without notifying the other nodes. Durable data stays on its disk.
    pub fn stop(&mut self, slot: Slot) {
        if let Some(node) = self.nodes.remove(&slot) {
            self.ended.insert(slot, node.epoch());
        }
        self.writing.retain(|(_, of, _)| *of != slot);
        self.queue.retain(|(of, ..)| *of != slot);
        self.applied.retain(|(of, ..)| *of != slot);
    }

    /// Kills a node's process. The other nodes see its connections close.
    pub fn kill(&mut self, slot: Slot) {
        self.stop(slot);
        self.nodes.values_mut().for_each(|node| node.peer_down(slot));
    }

    /// Erases a node's disk.
    pub fn wipe(&mut self, slot: Slot) {
        self.disks.insert(slot, Shelf::default());
        self.saved.remove(&slot);
    }

    /// Makes a checkpoint on each node and cuts the log below it.
    pub fn checkpoint(&mut self) {
        for (slot, node) in &mut self.nodes {
            let Some(members) = node.members().cloned() else { continue };
            let state = self.states[slot].clone();
            let below = state.last.0.next();
            self.saved.insert(*slot, Saved { state, members });
            node.cut(below);
        }
        self.settle();
    }

    /// Delivers messages until there are none.
    pub fn settle(&mut self) {
        for _ in 0..1000 {
            let mut quiet = true;
            for slot in Slot::ALL {
                // The same order as in a replica: two flushes, and then the frames.
                for frames in [false, false, true] {
                    let mut effects = Vec::new();
                    match self.nodes.get_mut(&slot) {
                        Some(node) if frames => node.frames(&mut effects),
                        Some(node) => node.flush(self.now, &mut effects),
                        None => {}
                    }
                    quiet &= effects.is_empty();
                    effects.into_iter().for_each(|effect| self.perform(slot, effect));
                }
                self.pin(slot);
            }
            self.answer();
            if quiet {
                return;
            }
        }
        panic!("the group does not come to rest");
    }

    pub fn perform(&mut self, slot: Slot, effect: Effect) {
        // The node may have been stopped because it must restart empty. In that case, ignore its remaining effects.
        let Some(node) = self.nodes.get_mut(&slot) else { return };
        match effect {
            Effect::Send { to, envelope, .. } => self.send(slot, to, envelope),
            Effect::Persist(persist) => self.persist(slot, persist),
            Effect::Read(read) => {
                let file = &self.disks[&slot].0[&read.file];
                let found = &file[read.at as usize..(read.at + read.bytes) as usize];
                self.log.push(Happening::Read(slot));
                node.read_done(read.token, Ok(Bytes::copy_from_slice(found)));
            }
            Effect::Committed { index, term, group } => {
                self.queue.push_back((slot, index, term, group));
                self.apply();
            }
            Effect::Unresolved { id, sent } => {
                self.answered(id, if sent { Answer::Unknown } else { Answer::No });
            }
            Effect::Event(event) => self.log.push(Happening::Event(slot, event)),
            Effect::PeerApplied { .. } | Effect::SnapshotOffered { .. } if self.strange => {}
            Effect::Unreadable { why } => panic!("{why}"),
            Effect::Reseed { why } => {
                self.log.push(Happening::Reseeded(slot, why));
                self.stop(slot);
            }
            Effect::PeerApplied { index, chain, .. } => assert_eq!(chain, index.0),
            Effect::SnapshotOffered { from, index, .. } => {
                let saved = self.pinned[&from].clone();
                assert_eq!(saved.state.last.0, index, "a leader offers what it has pinned");
                let _ = node.snapshot_ready(self.now, index, saved.state.last.1, &saved.members);
                self.saved.insert(slot, saved);
            }
            Effect::SnapshotInstalled { index } => {
                let saved = self.saved[&slot].clone();
                node.state_installed(saved.members, &BTreeMap::from([(Room::Store, index.0)]));
                self.queue.retain(|(of, at, ..)| *of != slot || *at > index);
                self.states.insert(slot, saved.state);
            }
            other => panic!("nothing here leads to {other:?}"),
        }
    }

    fn send(&mut self, from: Slot, to: Slot, envelope: Envelope) {
        let arrives = !self.cut.contains(&(from, to)) && self.nodes.contains_key(&to);
        let envelope = carried(from, &envelope).expect("a node can read what another one sends");
        self.log.push(Happening::Sent { from, to, messages: envelope.messages.clone(), arrives });
        if let Some(peer) = self.nodes.get_mut(&to).filter(|_| arrives) {
            peer.receive(self.now, from, envelope);
        }
    }

    fn persist(&mut self, slot: Slot, persist: disk::Persist) {
        let busy = self.writing.iter().rev().find(|(_, of, _)| *of == slot).map(|(end, ..)| *end);
        match self.slow.get(&slot) {
            None if busy.is_none() => self.persisted(slot, persist),
            span => {
                let begin = busy.unwrap_or(self.now.mono).max(self.now.mono);
                self.writing.push_back((begin + span.copied().unwrap_or_default(), slot, persist));
            }
        }
    }

    fn persisted(&mut self, slot: Slot, persist: disk::Persist) {
        self.disks.get_mut(&slot).expect("each node has a disk").perform(&persist.ops);
        self.nodes.get_mut(&slot).expect("a node that writes is up").persisted(self.now, persist.token);
    }

    /// If a node lacks entries that were cut, the leader pins its state for a snapshot.
    fn pin(&mut self, slot: Slot) {
        let Some(node) = self.nodes.get_mut(&slot).filter(|node| node.snapshot_wanted()) else { return };
        let members = node.members().expect("only a member is asked for a snapshot").clone();
        let state = self.states[&slot].clone();
        node.snapshot_prepared(Some(state.last.0));
        self.pinned.insert(slot, Saved { state, members });
    }

    /// Applies the committed entries on every node that is not busy.
    pub fn apply(&mut self) {
        while let Some(at) = self.queue.iter().position(|(slot, ..)| !self.busy.contains(slot)) {
            let (slot, index, term, group) = self.queue.remove(at).expect("it was found a moment ago");
            let node = self.nodes.get_mut(&slot).expect("a node that applies is up");
            let state = self.states.get_mut(&slot).expect("each node has a state");
            for Proposal { id, op, .. } in group {
                if state.verdicts.seen(id) == Seen::New {
                    state.verdicts.record(id, Bytes::new());
                    state.ops.push(op.clone());
                    self.log.push(Happening::Applied(slot, op));
                } else {
                    self.log.push(Happening::CopyIgnored(slot, op));
                }
                if node.settle(id) {
                    self.applied.push((slot, index, id));
                }
            }
            state.last = (index, term);
            node.applied(self.now, Room::Store, index, index.0, true);
        }
    }

    /// Answers *yes* to the clients whose operation is stable.
    fn answer(&mut self) {
        let nodes = &self.nodes;
        let stable = |(slot, index, _): &mut (Slot, Index, ProposalId)| {
            nodes.get(slot).is_some_and(|node| node.stable(Room::Store) >= *index)
        };
        let done: Vec<_> = self.applied.extract_if(.., stable).collect();
        done.into_iter().for_each(|(_, _, id)| self.answered(id, Answer::Yes));
    }

    fn answered(&mut self, id: ProposalId, answer: Answer) {
        self.answers.insert(id, answer);
        self.log.push(Happening::Answered(id.slot, self.texts[&id].clone(), answer));
    }

    pub fn pass(&mut self, span: Duration) {
        let end = self.now.mono + span;
        while self.now.mono < end {
            self.now.mono = self.now.mono + Duration::from_millis(5);
            for slot in Slot::ALL {
                // Each disk finishes its writes in their order.
                let now = self.now.mono;
                let due = |w: &(Mono, Slot, disk::Persist)| w.1 == slot && w.0 <= now;
                while let Some(at) = self.writing.iter().position(due) {
                    let (_, slot, persist) = self.writing.remove(at).expect("it was found a moment ago");
                    self.persisted(slot, persist);
                }
            }
            for node in self.nodes.values_mut() {
                node.tick(self.now);
            }
            self.settle();
        }
    }

    pub fn leader(&self) -> Slot {
        let leading: Vec<Slot> = self.nodes.iter().filter(|(_, n)| n.leads()).map(|(s, _)| *s).collect();
        assert_eq!(leading.len(), 1, "there is one leader");
        leading[0]
    }

    pub fn propose(&mut self, slot: Slot, text: &str) -> ProposalId {
        let op = Bytes::copy_from_slice(text.as_bytes());
        let node = self.nodes.get_mut(&slot).expect("a client speaks to a node that is up");
        let id = node.propose(self.now, Room::Store, op.clone()).expect("there is room for a proposal");
        self.texts.insert(id, op);
        id
    }

    pub fn may_read(&self, slot: Slot) -> Result<(), &'static str> {
        self.nodes[&slot].may_read(self.now, Room::Store)
    }

    pub fn stable(&self, slot: Slot) -> Index {
        self.nodes[&slot].stable(Room::Store)
    }
}

/// Encodes an envelope and decodes it again, as between two nodes.
pub fn carried(from: Slot, envelope: &Envelope) -> Result<Envelope, codec::Error> {
    let mut w = Writer::new();
    envelope.encode(&mut w);
    let bytes = w.finish();
    Envelope::decode(from, Reader::new(&bytes), &bytes)
}

pub fn slot(n: u8) -> Slot {
    Slot::new(n).expect("1, 2 or 3")
}
