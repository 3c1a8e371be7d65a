//! Fetches missing chunks from the peers, for waiting readers and in the background, and answers the peers' requests.

use super::message::{Message, Piece};
use super::{Contents, Op};
use crate::api::{Output, Reply, Ticket};
use crate::node::Replica;
use crate::pressure::QUEUE_PARTS;
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Digest, Mono, Now, Slot};
use plait_files::zoo::{self, Bug};
use plait_files::{Answer, Chunk, Errno};

/// A peer's request is ignored while more bytes than this wait for that peer. It asks again.
const QUEUED_BYTES_MAX: usize = 32 << 20;

/// A client that is waiting for chunks to arrive on this node.
pub(super) struct Waiting {
    ticket: Ticket,
    pub chunks: Vec<Digest>,
    deadline: Mono,
}

impl Contents {
    /// Lets readers wait until `deadline` if a missing chunk is making progress, because theirs may be the next.
    pub(super) fn piece_arrived(&mut self, deadline: Mono, piece: &Piece) {
        if self.missing.contains(&piece.name) {
            self.waiting.iter_mut().for_each(|waiting| waiting.deadline = deadline);
        }
    }

    fn hurry(&mut self) {
        self.missing.hurry(self.waiting.iter().flat_map(|waiting| waiting.chunks.iter().copied()));
    }
}

impl Replica {
    /// Fetches the chunks that a client could not read, and answers the client once they have arrived.
    pub(in crate::files) fn fetch_for(&mut self, now: Now, ticket: Ticket, chunks: Vec<Chunk>) {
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
        self.files.contents.hurry();
        self.fetch_missing(now);
    }

    /// Answers each waiting client once its chunks have arrived or no longer belong to any file.
    pub(super) fn answer_waiting(&mut self) {
        let contents = &mut self.files.contents;
        let (here, tree) = (&contents.here, &self.rooms.files.state);
        let done = |waiting: &mut Waiting| {
            waiting.chunks.retain(|chunk| !here.contains(chunk) && tree.refers_to(chunk));
            waiting.chunks.is_empty()
        };
        for Waiting { ticket, .. } in contents.waiting.extract_if(.., done).collect::<Vec<_>>() {
            self.tell(ticket, Reply::Files(Ok(Answer::Done)));
        }
    }

    pub(super) fn fail_waiting(&mut self, fails: impl Fn(&Waiting) -> bool) {
        for waiting in
            self.files.contents.waiting.extract_if(.., |waiting| fails(waiting)).collect::<Vec<_>>()
        {
            self.tell(waiting.ticket, Reply::Files(Err(Errno::Io)));
        }
    }

    /// Asks other nodes for missing chunks, a few at a time.
    pub(super) fn fetch_missing(&mut self, now: Now) {
        let background_max = self.files.contents.health.fetches_max(now.mono);
        while let Some((from, name)) = self.files.contents.missing.next_request(now.mono, background_max) {
            match self.config.single {
                true => self.note_lack(now, from, name),
                // Only a chunk's first request is lost, so that its reader is delayed and never refused.
                false if !self.files.contents.missing.has_failed(&name) && rare::forced(Site::FetchLost) => {}
                false => self.tell_about_chunk(from, Message::Fetch { name }),
            }
        }
    }

    pub(super) fn peer_lacks(&mut self, now: Now, peer: Slot, name: Digest) {
        self.note_lack(now, peer, name);
        self.fetch_missing(now);
    }

    fn note_lack(&mut self, now: Now, peer: Slot, name: Digest) {
        // A node that is behind the log asks for chunks that the others have rightly dropped.
        let is_current = self.has_current_files(now);
        let missing = &mut self.files.contents.missing;
        missing.heard(now.mono, peer);
        missing.learn(peer, &name, is_current);
        missing.failed(now.mono, name);
        if missing.is_lost(&name) && !self.files.contents.is_on_its_way(&name) {
            self.fail_waiting(|waiting| waiting.chunks.contains(&name));
        }
    }

    pub(super) fn peer_fetches(&mut self, peer: Slot, name: Digest) {
        let contents = &mut self.files.contents;
        let outbox = &contents.outboxes[peer.at()];
        let bytes_max = self.config.limits.budget.part(QUEUE_PARTS).min(QUEUED_BYTES_MAX as u64);
        if outbox.queued_bytes() as u64 <= bytes_max && !outbox.has(&name) {
            let token = contents.next_token();
            contents.finding.insert(token, peer);
            self.out.push(Output::Contents(Op::Find { token, name }));
        }
    }

    pub(super) fn found_for_peer(&mut self, now: Now, token: u64, name: Digest, bytes: Option<Bytes>) {
        let Some(peer) = self.files.contents.finding.remove(&token) else { return };
        let Some(bytes) = bytes else { return self.tell_about_chunk(peer, Message::Lacks { name }) };
        let outbox = &mut self.files.contents.outboxes[peer.at()];
        if !outbox.has(&name) {
            outbox.push(name, bytes, false);
            self.send_pieces(now, peer);
        }
    }

    pub(super) fn tend_fetching(&mut self, now: Now) {
        self.fail_waiting(|waiting| waiting.deadline <= now.mono);
        self.files.contents.missing.expire(now.mono);
        for (peer, name) in self.files.contents.missing.repeat(now.mono) {
            if !self.files.contents.has(&name) && !zoo::on(Bug::FetchNotRepeated) {
                self.tell_about_chunk(peer, Message::Fetch { name });
            }
        }
        self.files.contents.hurry();
        self.fetch_missing(now);
    }
}
