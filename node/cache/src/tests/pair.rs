//! A primary with its clients, a replica, and the log between them.

use crate::{Cache, Door, Pipeline, Role, Sent, Server};
use plait_base::room::{Checkpointed, Place, Replicated};
use plait_base::{BootEpoch, Bytes, Index, Mono, Now, ProposalId, Room, Seqno, Slot, Term, Wall};
use std::collections::BTreeMap;

const TERM: Term = Term(1);

pub struct Pair {
    pub primary: Cache,
    pub server: Server,
    pub replica: Cache,
    pub now_ms: u64,
    entries: u64,
    term: Term,
}

impl Pair {
    pub fn new() -> Pair {
        let mut primary = Cache::new(7);
        primary.enter(TERM);
        primary.leads(Some(TERM));
        let mut replica = Cache::new(7);
        replica.enter(TERM);
        let mut server = Server::new(1);
        server.config.give("enable-debug-command", "yes").expect("there is this parameter");
        Pair { primary, server, replica, now_ms: 1_700_000_000_000, entries: 0, term: TERM }
    }

    /// Makes the replica the primary, with a server that has no clients.
    pub fn change_roles(&mut self) {
        std::mem::swap(&mut self.primary, &mut self.replica);
        (self.term, self.server) = (Term(self.term.0 + 1), Server::new(self.term.0 + 1));
        self.replica.leads(None);
        self.primary.leads(Some(self.term));
        for cache in [&mut self.primary, &mut self.replica] {
            cache.enter(self.term);
            cache.take_news();
        }
    }

    pub fn now(&self) -> Now {
        Now { mono: Mono(self.now_ms * 1_000_000), wall: Wall(self.now_ms as i64 * 1000) }
    }

    pub fn open(&mut self, client: u64) {
        let now = self.now().mono;
        self.server.open(now, client, Door::Primary, "127.0.0.1:1".to_owned(), "127.0.0.1:2".to_owned());
    }

    /// Sends commands to the server and processes all their effects.
    pub fn send(&mut self, client: u64, commands: Pipeline) -> Vec<Sent> {
        self.server.receive(self.now().mono, client, commands);
        self.go_on()
    }

    /// Runs all ready commands, commits their changes on both nodes, and returns the answers.
    pub fn go_on(&mut self) -> Vec<Sent> {
        let (now, mut sent) = (self.now(), Vec::new());
        loop {
            self.server.run(&mut self.primary, now, Role::Primary, &mut 1000);
            self.primary.end_wave(now.mono, true);
            let batches: Vec<Bytes> = std::iter::from_fn(|| self.primary.propose()).collect();
            for op in &batches {
                self.entries += 1;
                let place = Place { index: Index(self.entries), term: self.term, seqno: Seqno(self.entries) };
                let id =
                    ProposalId { slot: Slot::ALL[0], epoch: BootEpoch(1), room: Room::Cache, counter: 0 };
                for cache in [&mut self.primary, &mut self.replica] {
                    while cache.apply(place, id, op, &mut 3).is_none() {}
                }
            }
            self.server.followers[0] = Some(Index(self.entries));
            sent.extend(self.release());
            self.replica.take_news();
            if batches.is_empty() && !self.server.has_work(&self.primary, Role::Primary) {
                return sent;
            }
        }
    }

    /// Returns the answers that may be sent now.
    pub fn release(&mut self) -> Vec<Sent> {
        self.server.catch_up(&mut self.primary);
        self.server.release(&mut self.primary)
    }

    /// Exports the committed state in chunks of `bytes_max` bytes, and returns all rows.
    pub fn rows(cache: &mut Cache, at: u64, bytes_max: usize) -> BTreeMap<Bytes, Vec<u8>> {
        cache.pin(Seqno(at));
        let (mut rows, mut cursor, mut whole) = (BTreeMap::new(), Vec::new(), Vec::new());
        loop {
            let chunk = cache.export(Seqno(at), Seqno::ZERO, &cursor, bytes_max, &mut 50);
            for (key, value) in chunk.rows {
                let value = value.expect("nothing is removed");
                // A setting is never split into several rows.
                let is_setting = key[0] == Room::Cache.tag(2);
                whole.extend_from_slice(if is_setting { &value } else { &value[1..] });
                if is_setting || value[0] == 0 {
                    rows.insert(key, std::mem::take(&mut whole));
                }
            }
            match chunk.next {
                Some(next) => cursor = next,
                None => return rows,
            }
        }
    }

    /// Fails if the two nodes have different keys.
    pub fn compare(&mut self) {
        assert_eq!(self.primary.keyspace().difference(self.replica.keyspace()), None);
        assert_eq!(self.primary.head(), self.replica.head());
    }
}
