//! Decides which missing chunks this node requests next, and from which peer.
//!
//! Chunks that a client waits for go first. Both peers are asked, each for as much as it delivers. A chunk is *lost* if
//! both peers have said that they lack it too. It is still requested from time to time, because a disk may be restored.
//! Invariant: every missing chunk is either queued or requested.

use plait_base::{Digest, Mono, Slot};
use plait_files::Chunk;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long this node waits for a referenced chunk to arrive before it requests the chunk.
pub(super) const PATIENCE: Duration = Duration::from_millis(100);
/// A message about a chunk is sent again after this time. If its peer has been silent, the other one is asked.
pub(super) const SEND_AGAIN: Duration = Duration::from_millis(500);
/// The other peer is asked after this time, even if pieces of other chunks are arriving.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(10);
/// Pause before the next request for a chunk that no reachable peer has.
const LATER: Duration = Duration::from_secs(5);
/// Maximum number and total size of the chunks that are requested from one peer and not yet on disk. Requests for a
/// waiting client may double the number.
const REQUESTS_MAX: usize = 256;
const REQUESTED_BYTES_MAX: u64 = 4 << 20;

struct Wanted {
    bytes: u32,
    /// The last peer that did not deliver the chunk.
    failed: Option<Slot>,
    /// For each slot: true if it has said that it lacks the chunk.
    lacking: [bool; 3],
}

impl Wanted {
    fn is_lost(&self) -> bool {
        self.lacking.iter().filter(|lacks| **lacks).count() == 2
    }
}

struct Request {
    peer: Slot,
    /// The times at which it was first and last sent.
    asked: Mono,
    sent: Mono,
}

#[derive(Default, Clone, Copy)]
struct Donor {
    requests: usize,
    bytes: u64,
    heard: Mono,
    /// True from a request without an answer until the peer's next message. It gets one request at a time.
    silent: bool,
}

impl Donor {
    fn has_room(&self, urgent: bool) -> bool {
        match () {
            _ if urgent => self.requests < 2 * REQUESTS_MAX,
            _ if self.silent => self.requests == 0,
            _ => self.requests < REQUESTS_MAX && self.bytes < REQUESTED_BYTES_MAX,
        }
    }
}

/// Chunks to request, each with its earliest time. Entries that are no longer needed are skipped.
type Queue = VecDeque<(Mono, Digest)>;
/// Positions of the queues, in the order of their priority.
const URGENT: usize = 0;
const USUAL: usize = 1;
const POSTPONED: usize = 2;

pub(super) struct Missing {
    me: Slot,
    chunks: BTreeMap<Digest, Wanted>,
    lost: usize,
    queues: [Queue; 3],
    requested: BTreeMap<Digest, Request>,
    donors: [Donor; 3],
}

impl Missing {
    pub fn new(me: Slot) -> Missing {
        let (chunks, queues, requested, donors) = Default::default();
        Missing { me, chunks, lost: 0, queues, requested, donors }
    }

    pub fn len(&self) -> usize {
        self.chunks.len()
    }

    pub fn lost(&self) -> usize {
        self.lost
    }

    pub fn contains(&self, name: &Digest) -> bool {
        self.chunks.contains_key(name)
    }

    pub fn is_lost(&self, name: &Digest) -> bool {
        self.chunks.get(name).is_some_and(Wanted::is_lost)
    }

    /// Returns whether a request for this chunk has failed before.
    pub fn has_failed(&self, name: &Digest) -> bool {
        self.chunks.get(name).is_some_and(|wanted| wanted.failed.is_some())
    }

    /// Adds a chunk, which is not requested before `due`.
    pub fn add(&mut self, due: Mono, Chunk { name, bytes }: Chunk) {
        self.chunks.entry(name).or_insert_with(|| {
            self.queues[USUAL].push_back((due, name));
            Wanted { bytes, failed: None, lacking: [false; 3] }
        });
    }

    /// Names the chunks that clients wait for.
    pub fn hurry(&mut self, names: impl Iterator<Item = Digest>) {
        self.queues[URGENT] = names.map(|name| (Mono(0), name)).collect();
    }

    pub fn remove(&mut self, name: &Digest) {
        self.end_request(name);
        self.lost -= usize::from(self.chunks.remove(name).is_some_and(|wanted| wanted.is_lost()));
        if self.chunks.is_empty() {
            self.queues = Default::default();
        }
    }

    fn end_request(&mut self, name: &Digest) -> Option<Slot> {
        let peer = self.requested.remove(name)?.peer;
        let donor = &mut self.donors[peer.at()];
        donor.requests -= 1;
        donor.bytes -= u64::from(self.chunks[name].bytes);
        Some(peer)
    }

    /// Notes that a peer has answered a request, or a part of one.
    pub fn heard(&mut self, now: Mono, peer: Slot) {
        let donor = &mut self.donors[peer.at()];
        (donor.heard, donor.silent) = (now, false);
    }

    /// Notes whether a peer has a chunk.
    pub fn learn(&mut self, peer: Slot, name: &Digest, lacks: bool) {
        if let Some(wanted) = self.chunks.get_mut(name) {
            self.lost -= usize::from(wanted.is_lost());
            wanted.lacking[peer.at()] = lacks;
            self.lost += usize::from(wanted.is_lost());
        }
    }

    /// Notes that a request has failed. The other peer will be asked.
    pub fn failed(&mut self, now: Mono, name: Digest) {
        let Some(peer) = self.end_request(&name) else { return };
        let wanted = self.chunks.get_mut(&name).expect("a requested chunk is missing");
        wanted.failed = Some(peer);
        let (queue, pause) = if wanted.is_lost() { (POSTPONED, LATER) } else { (USUAL, PATIENCE) };
        self.queues[queue].push_back((now + pause, name));
    }

    /// Gives up the requests that were not answered in time.
    pub fn expire(&mut self, now: Mono) {
        let mut late = Vec::new();
        for (name, Request { peer, asked, .. }) in &self.requested {
            let donor = &mut self.donors[peer.at()];
            let silent = now.since(donor.heard.max(*asked)) >= SEND_AGAIN;
            donor.silent |= silent;
            late.extend((silent || now.since(*asked) >= REQUEST_TIME_MAX).then_some(*name));
        }
        late.into_iter().for_each(|name| self.failed(now, name));
    }

    /// Returns the requests to send once more. A peer that sends other chunks may have missed one, and it ignores a request
    /// that it is answering.
    pub fn repeat(&mut self, now: Mono) -> Vec<(Slot, Digest)> {
        let mut again = Vec::new();
        for (name, request) in self.requested.iter_mut().filter(|(_, it)| now.since(it.sent) >= SEND_AGAIN) {
            request.sent = now;
            again.push((request.peer, *name));
        }
        again
    }

    /// Returns the next request to send, if one is due and the limits allow it. Chunks that no client waits for are
    /// requested only while fewer than `background_max` requests are open.
    pub fn next_request(&mut self, now: Mono, background_max: usize) -> Option<(Slot, Digest)> {
        let queues = if self.requested.len() < background_max { POSTPONED } else { URGENT };
        (URGENT..=queues).find_map(|queue| self.next_of(now, queue))
    }

    fn next_of(&mut self, now: Mono, queue: usize) -> Option<(Slot, Digest)> {
        loop {
            let (_, name) = *self.queues[queue].front().filter(|(due, _)| *due <= now)?;
            let Some(wanted) = self.chunks.get(&name).filter(|_| !self.requested.contains_key(&name)) else {
                self.queues[queue].pop_front();
                continue;
            };
            let donor = |peer: &Slot| self.donors[peer.at()];
            let has_room = |peer: &Slot| donor(peer).has_room(queue == URGENT);
            let only = self.only_donor(wanted);
            let free = self.me.others().filter(|peer| only.is_none_or(|only| only == *peer)).filter(has_room);
            let Some(peer) =
                free.min_by_key(|peer| (queue == URGENT && donor(peer).silent, donor(peer).bytes))
            else {
                // A chunk that needs a silent peer must not hold up those that the other peer can deliver.
                let blocks = only.is_some_and(|only| donor(&only).silent)
                    && self.me.others().any(|peer| has_room(&peer));
                blocks.then_some(())?;
                self.queues[queue].pop_front();
                self.queues[POSTPONED].push_back((now + LATER, name));
                continue;
            };
            self.queues[queue].pop_front();
            self.requested.insert(name, Request { peer, asked: now, sent: now });
            let donor = &mut self.donors[peer.at()];
            donor.requests += 1;
            donor.bytes += u64::from(wanted.bytes);
            return Some((peer, name));
        }
    }

    /// The peer whose turn it is after a failed request; `None` if either may be asked.
    fn only_donor(&self, wanted: &Wanted) -> Option<Slot> {
        let failed = wanted.failed?;
        let other = self.me.others().find(|slot| *slot != failed).expect("there are three slots");
        (wanted.lacking[failed.at()] || !self.donors[other.at()].silent).then_some(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requests(missing: &mut Missing, now: Mono) -> Vec<(Slot, Digest)> {
        std::iter::from_fn(|| missing.next_request(now, usize::MAX)).collect()
    }

    fn lacking(chunks: u8) -> Missing {
        let mut missing = Missing::new(Slot::ALL[0]);
        (0..chunks).for_each(|n| missing.add(Mono(0), Chunk { name: Digest([n; 32]), bytes: 1 << 20 }));
        missing
    }

    #[test]
    fn a_reader_goes_first_and_a_silent_peer_holds_up_little() {
        let [_, silent, sound] = Slot::ALL;
        let mut missing = lacking(100);
        missing.hurry([Digest([99; 32])].into_iter());
        let first = requests(&mut missing, Mono(0));
        assert_eq!((first.len(), first[0]), (8, (silent, Digest([99; 32]))));
        let (mut now, mut asked) = (Mono(0), first);
        while missing.len() > 0 {
            for (_, name) in asked.iter().filter(|(peer, _)| *peer == sound) {
                missing.heard(now, sound);
                missing.remove(name);
            }
            now = now + Duration::from_millis(10);
            missing.expire(now);
            asked = requests(&mut missing, now);
        }
        assert!(now.since(Mono(0)) < 2 * SEND_AGAIN, "{now:?}");
        assert!(missing.donors.iter().all(|donor| (donor.requests, donor.bytes) == (0, 0)));
    }

    #[test]
    fn nothing_is_requested_twice_while_pieces_arrive() {
        let mut missing = lacking(8);
        assert_eq!(requests(&mut missing, Mono(0)).len(), 8);
        for now in (1..50).map(|n| Mono(0) + Duration::from_millis(100) * n) {
            Slot::ALL[0].others().for_each(|peer| missing.heard(now, peer));
            missing.expire(now);
            assert_eq!(requests(&mut missing, now), []);
        }
    }

    #[test]
    fn a_chunk_is_lost_only_when_both_peers_lack_it() {
        let (mut missing, mut now) = (lacking(1), Mono(0));
        for lost in [0, 1] {
            let [(peer, name)] = requests(&mut missing, now)[..] else { panic!() };
            missing.learn(peer, &name, true);
            missing.failed(now, name);
            assert_eq!(missing.lost(), lost);
            now = now + PATIENCE;
        }
        assert_eq!((requests(&mut missing, now).len(), requests(&mut missing, now + LATER).len()), (0, 1));
        missing.remove(&Digest([0; 32]));
        assert_eq!(missing.lost(), 0);
    }
}
