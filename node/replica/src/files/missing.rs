//! Decides which missing chunks this node requests next, and from which peer.
//!
//! Chunks that a client waits for go first. Requests go to one peer until that peer fails to answer.
//! Invariant: every missing chunk is either queued or requested.

use plait_base::{Digest, Mono, Slot};
use plait_files::Chunk;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long this node waits for a referenced chunk to arrive before it requests the chunk.
pub(super) const PATIENCE: Duration = Duration::from_millis(100);
/// After this time without an answer, a message about a chunk is sent again.
pub(super) const SEND_AGAIN: Duration = Duration::from_millis(500);
/// Maximum number and total size of the chunks that are requested and not yet on disk.
const REQUESTS_MAX: usize = 512;
const REQUESTED_BYTES_MAX: u64 = 16 << 20;

struct Wanted {
    bytes: u32,
    /// The last peer that did not deliver the chunk.
    failed: Option<Slot>,
}

pub(super) struct Missing {
    me: Slot,
    /// The peer that is asked first.
    donor: Slot,
    chunks: BTreeMap<Digest, Wanted>,
    /// Chunks to request, each with its earliest time. Entries that are no longer needed are skipped.
    queue: VecDeque<(Mono, Digest)>,
    /// For each request: the peer, and the time at which the request counts as lost.
    requested: BTreeMap<Digest, (Slot, Mono)>,
    requested_bytes: u64,
}

fn third(me: Slot, peer: Slot) -> Slot {
    me.others().find(|slot| *slot != peer).expect("there are three slots")
}

impl Missing {
    pub fn new(me: Slot) -> Missing {
        let (chunks, queue, requested) = Default::default();
        Missing { me, donor: third(me, me), chunks, queue, requested, requested_bytes: 0 }
    }

    pub fn len(&self) -> usize {
        self.chunks.len()
    }

    pub fn contains(&self, name: &Digest) -> bool {
        self.chunks.contains_key(name)
    }

    /// Adds a chunk, which is not requested before `due`.
    pub fn add(&mut self, due: Mono, Chunk { name, bytes }: Chunk) {
        self.chunks.entry(name).or_insert_with(|| {
            self.queue.push_back((due, name));
            Wanted { bytes, failed: None }
        });
    }

    /// Moves a chunk to the front of the queue.
    pub fn hurry(&mut self, name: Digest) {
        self.queue.push_front((Mono(0), name));
    }

    pub fn remove(&mut self, name: &Digest) {
        if let Some(wanted) = self.chunks.remove(name)
            && self.requested.remove(name).is_some()
        {
            self.requested_bytes -= u64::from(wanted.bytes);
        }
    }

    /// Notes that a request has failed. The other peer will be asked, but not before `due`.
    pub fn failed(&mut self, due: Mono, name: Digest) {
        let Some((peer, _)) = self.requested.remove(&name) else { return };
        let wanted = self.chunks.get_mut(&name).expect("a requested chunk is missing");
        wanted.failed = Some(peer);
        self.requested_bytes -= u64::from(wanted.bytes);
        self.queue.push_back((due, name));
    }

    /// Gives up the requests that were not answered in time.
    pub fn expire(&mut self, now: Mono) {
        let late = self.requested.iter().filter(|(_, (_, deadline))| *deadline <= now);
        for (name, peer) in late.map(|(name, (peer, _))| (*name, *peer)).collect::<Vec<_>>() {
            self.donor = third(self.me, peer);
            self.failed(now, name);
        }
    }

    /// Returns the next request to send, if one is due and the limits allow it.
    pub fn next_request(&mut self, now: Mono) -> Option<(Slot, Digest)> {
        while self.requested.len() < REQUESTS_MAX && self.requested_bytes < REQUESTED_BYTES_MAX {
            let (_, name) = self.queue.pop_front_if(|(due, _)| *due <= now)?;
            if let Some(wanted) = self.chunks.get(&name).filter(|_| !self.requested.contains_key(&name)) {
                let peer = wanted.failed.map_or(self.donor, |failed| third(self.me, failed));
                self.requested.insert(name, (peer, now + SEND_AGAIN));
                self.requested_bytes += u64::from(wanted.bytes);
                return Some((peer, name));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_goes_first_and_a_silent_peer_costs_one_time_out() {
        let [me, silent, sound] = Slot::ALL;
        let mut missing = Missing::new(me);
        (0..100).for_each(|n| missing.add(Mono(0), Chunk { name: Digest([n; 32]), bytes: 1 << 20 }));
        missing.hurry(Digest([99; 32]));
        let first: Vec<_> = std::iter::from_fn(|| missing.next_request(Mono(0))).collect();
        assert_eq!((first.len(), first[0]), (16, (silent, Digest([99; 32]))));
        let later = Mono(0) + SEND_AGAIN;
        missing.expire(later);
        while let Some((peer, name)) = missing.next_request(later) {
            assert_eq!(peer, sound);
            missing.remove(&name);
        }
        assert_eq!((missing.len(), missing.requested_bytes), (0, 0));
    }
}
