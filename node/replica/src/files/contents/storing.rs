//! Stores a chunk on this node and on its peers, and then proposes the change that names the chunk.
//!
//! A write waits for as long as its pieces move, so a slow link makes it slow and nothing more.
//! Invariant: a chunk's name is proposed only when two nodes have the chunk on disk, or the only node of a cluster.

use super::Keeping;
use super::unused::FOR_A_WRITE;
use crate::api::{Refusal, Reply, Ticket};
use crate::files::missing::SEND_AGAIN;
use crate::locks::OWN_TICKET;
use crate::node::Replica;
use plait_base::{Bytes, Digest, Mono, Now, Slot};
use plait_files::zoo::{self, Bug};
use plait_files::{Chunk, Errno, Ino, Merge};

/// A peer that is more bytes behind than this gets no more of a chunk that two other disks have. It fetches the chunk.
const BEHIND_BYTES_MAX: usize = 8 << 20;

/// A large write whose content is being stored.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Write {
    pub ticket: Ticket,
    pub ino: Ino,
    pub at: Option<u64>,
    pub keep_mode: bool,
    pub life: Option<u32>,
    pub size_min: u64,
}

pub(super) enum Purpose {
    Write(Write),
    Merge(Merge),
}

/// What is known of one peer's copy of a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Remote {
    /// The chunk is on its way for the first time.
    Sending,
    /// The peer has not answered, and all pieces were delivered by this time at the earliest.
    Unanswered(Mono),
    Stored,
    Refused {
        full: bool,
    },
}

pub(super) struct Storing {
    purpose: Purpose,
    name: Digest,
    bytes: Bytes,
    /// True once the chunk is on this node's disk.
    here: bool,
    /// By slot; this node's own place is `Sending` and means nothing.
    peers: [Remote; 3],
    deadline: Mono,
}

impl Storing {
    pub fn is_merge(&self) -> bool {
        matches!(self.purpose, Purpose::Merge(_))
    }

    fn is_stored(&self, is_single: bool) -> bool {
        self.here && (is_single || self.peers.contains(&Remote::Stored) || zoo::on(Bug::ContentOnOneDisk))
    }
}

fn errno(full: bool) -> Reply {
    Reply::Files(Err(if full { Errno::NoSpace } else { Errno::Io }))
}

impl Replica {
    /// Stores the content of a large write on all nodes. The write is proposed once two nodes have stored it.
    pub(in crate::files) fn store_write(&mut self, now: Now, write: Write, name: Digest, bytes: Bytes) {
        self.store(now, Purpose::Write(write), name, bytes);
    }

    pub(super) fn store(&mut self, now: Now, purpose: Purpose, name: Digest, bytes: Bytes) {
        self.files.contents.unused.keep(name, FOR_A_WRITE);
        self.keep(vec![(name, bytes.clone())], Keeping::Own);
        for peer in self.config.peers() {
            self.files.contents.outboxes[peer.at()].push(name, bytes.clone(), true);
            self.send_pieces(now, peer);
        }
        let (peers, deadline) = ([Remote::Sending; 3], now.mono + self.config.limits.commit_timeout);
        self.files.contents.storing.push(Storing { purpose, name, bytes, here: false, peers, deadline });
        if self.config.single && zoo::on(Bug::SingleSkipsDisk) {
            self.stored_here(now, name);
        }
    }

    fn storing_of(&mut self, name: Digest) -> impl Iterator<Item = &mut Storing> {
        self.files.contents.storing.iter_mut().filter(move |storing| storing.name == name)
    }

    pub(super) fn stored_here(&mut self, now: Now, name: Digest) {
        self.storing_of(name).for_each(|storing| storing.here = true);
        self.propose_all_stored(now);
    }

    pub(super) fn peer_has_stored(&mut self, now: Now, peer: Slot, name: Digest) {
        self.files.contents.outboxes[peer.at()].cancel(&name);
        self.storing_of(name).for_each(|storing| storing.peers[peer.at()] = Remote::Stored);
        self.propose_all_stored(now);
    }

    pub(super) fn refused_here(&mut self, name: Digest, full: bool) {
        self.fail_storing(|storing| storing.name == name, &errno(full));
    }

    pub(super) fn peer_has_refused(&mut self, peer: Slot, name: Digest, full: bool) {
        let copy = if zoo::on(Bug::RefusalCountsAsCopy) { Remote::Stored } else { Remote::Refused { full } };
        self.storing_of(name).for_each(|storing| storing.peers[peer.at()] = copy);
        let refusals = |storing: &Storing| {
            storing.peers.iter().filter(|peer| matches!(peer, Remote::Refused { .. })).count()
        };
        self.fail_storing(|storing| refusals(storing) == 2, &errno(full));
    }

    /// Proposes the changes whose content is on the disks of two nodes.
    fn propose_all_stored(&mut self, now: Now) {
        // The writes of one file keep their order, so that a reader sees a prefix of what was written.
        let (mut held_up, is_single) = (Vec::new(), self.config.single);
        let may_go = |storing: &mut Storing| {
            let Purpose::Write(Write { ino, .. }) = storing.purpose else {
                return storing.is_stored(is_single);
            };
            held_up.extend((!storing.is_stored(is_single)).then_some(ino));
            !held_up.contains(&ino)
        };
        let stored: Vec<_> = self.files.contents.storing.extract_if(.., may_go).collect();
        for Storing { purpose, name, bytes, .. } in stored {
            self.stop_sending(name, BEHIND_BYTES_MAX);
            let chunk = Chunk { name, bytes: bytes.len() as u32 };
            match purpose {
                Purpose::Write(write) => self.propose_stored(now, write, chunk),
                Purpose::Merge(merge) => self.propose_merge(now, &merge, chunk),
            }
        }
    }

    fn fail_storing(&mut self, fails: impl Fn(&Storing) -> bool, reply: &Reply) {
        let failed: Vec<_> = self.files.contents.storing.extract_if(.., |storing| fails(storing)).collect();
        for Storing { purpose, name, .. } in failed {
            self.stop_sending(name, 0);
            let ticket = if let Purpose::Write(write) = purpose { write.ticket } else { OWN_TICKET };
            self.tell(ticket, reply.clone());
        }
    }

    /// Sends no more of a chunk that no write waits for, to the peers that are more than `bytes_max` behind.
    fn stop_sending(&mut self, name: Digest, bytes_max: usize) {
        if self.storing_of(name).next().is_none() {
            let behind =
                self.files.contents.outboxes.iter_mut().filter(|outbox| outbox.queued_bytes() > bytes_max);
            behind.for_each(|outbox| outbox.cancel(&name));
        }
    }

    /// At a tick: sends a chunk again if it has arrived and got no answer, and fails writes that make no progress.
    pub(super) fn tend_storing(&mut self, now: Now) {
        let contents = &mut self.files.contents;
        for storing in &mut contents.storing {
            contents.unused.keep(storing.name, FOR_A_WRITE);
            for peer in self.config.peers() {
                let (outbox, copy) = (&mut contents.outboxes[peer.at()], &mut storing.peers[peer.at()]);
                match *copy {
                    Remote::Stored | Remote::Refused { .. } => {}
                    Remote::Sending if outbox.has(&storing.name) => {
                        storing.deadline =
                            storing.deadline.max(outbox.progress + self.config.limits.commit_timeout);
                    }
                    Remote::Unanswered(since) if !outbox.has(&storing.name) => {
                        if now.mono.since(since) >= SEND_AGAIN {
                            outbox.push(storing.name, storing.bytes.clone(), true);
                            *copy = Remote::Unanswered(now.mono);
                        }
                    }
                    Remote::Sending | Remote::Unanswered(_) => *copy = Remote::Unanswered(now.mono),
                }
            }
        }
        // A write that has failed no longer holds up the later ones of its file.
        self.propose_all_stored(now);
        let cut_off = self.is_cut_off(now);
        let late = |storing: &Storing| cut_off || storing.deadline <= now.mono;
        if self.files.contents.storing.iter().any(late) {
            let why =
                "no other node has acknowledged the content of a write in time, and nothing was changed";
            self.fail_storing(late, &Reply::Refused(Refusal::NotPrimary { why: why.to_owned() }));
        }
    }
}
