//! Serves clients of the cache: decides where their commands may run, and delivers the answers.
//!
//! The Raft leader becomes the primary once all leases of earlier leaders have certainly expired. On the
//! primary, commands run at once, and their answers wait until the changes are committed. A client of the
//! replica port reads this node's copy, but only after this node has got the commit index from the leader and
//! applied the log up to that index.

use crate::api::{CacheInput, CacheMode, CacheStatus, Output, Refusal, Reply, SessionId, Ticket};
use crate::cache_share::Share;
use crate::event::Event;
use crate::node::Replica;
use plait_base::{Index, Mono, Now, ProposalId, Room, Slot, Term};
use plait_cache::zoo::{self, Bug};
use plait_cache::{Cache, DATABASES, Door, End, Pipeline, Role, Sent, Server, Then};
use std::collections::BTreeMap;

/// Maximum total size of the answers to one ticket-based request, in bytes. If the answers are larger, the
/// outcome of the request is reported as unknown.
const ANSWERS_BYTES_MAX: usize = 64 << 20;

/// This node's cache clients and their pending requests.
pub(crate) struct CacheClients {
    pub server: Server,
    pub share: Share,
    /// End of the current pause, if any. The cache pauses when it has used up its share of the node's time.
    paused_until: Option<Mono>,
    /// The term in which this node is the primary.
    primary_in: Option<Term>,
    /// Clients that wait for a read index.
    reading: Vec<Reading>,
    /// Clients that send their commands as ticket-based requests instead of using the Redis protocol.
    asked: BTreeMap<u64, Asked>,
    /// True if commands are ready and only wait for the next step.
    working: bool,
    /// True after a tick. If there are no clients, the server runs only after ticks, to expire keys and update
    /// its clock.
    ticked: bool,
}

/// A client that sends its commands as requests, each identified by a ticket.
struct Asked {
    /// Ticket of the request in progress.
    ticket: Option<Ticket>,
    bytes: Vec<u8>,
}

struct Reading {
    round: u64,
    index: Option<Index>,
    clients: Vec<u64>,
    deadline: Mono,
}

impl CacheClients {
    pub fn new(seed: u64, mode: CacheMode) -> CacheClients {
        let mut server = Server::new(seed);
        if mode == CacheMode::Classic {
            server.config.give("repl-ack", "async").expect("this is a value of the parameter");
        }
        CacheClients {
            server,
            share: Share::default(),
            paused_until: None,
            primary_in: None,
            reading: Vec::new(),
            asked: BTreeMap::new(),
            working: false,
            ticked: false,
        }
    }

    pub fn has_work(&self) -> bool {
        self.working
    }

    /// Returns the end of the cache's pause. If the cache is not paused, returns the next time-out of a blocked
    /// client.
    pub fn deadline(&self) -> Mono {
        self.paused_until.or_else(|| self.server.next_time_out()).unwrap_or(Mono::MAX)
    }
}

impl Replica {
    pub(crate) fn cache_input(&mut self, now: Now, client: SessionId, input: CacheInput) {
        let server = &mut self.cache_clients.server;
        match input {
            CacheInput::Open { door, address, local } => {
                server.open(now.mono, client.0, door, address, local)
            }
            CacheInput::Commands(commands) => server.receive(now.mono, client.0, commands),
            CacheInput::Drained => server.drained(client.0),
            CacheInput::Closed => {
                server.close(&mut self.rooms.cache.state, client.0);
                self.cache_clients.asked.remove(&client.0);
            }
        }
    }

    /// The cache's server on this node. The host uses it for settings, and to pass in facts that only the host
    /// knows.
    pub fn cache_server(&mut self) -> &mut Server {
        &mut self.cache_clients.server
    }

    /// Index of the last entry that a node has reported as applied in the cache's room.
    pub fn cache_applied(&self, slot: Slot) -> Index {
        self.consensus.applied_by(Room::Cache, slot)
    }

    pub(crate) fn start_cache(
        &mut self,
        now: Now,
        ticket: Ticket,
        session: SessionId,
        door: Door,
        commands: Pipeline,
    ) {
        let clients = &mut self.cache_clients;
        clients.asked.insert(session.0, Asked { ticket: Some(ticket), bytes: Vec::new() });
        if clients.server.door(session.0) != Some(door) {
            clients.server.close(&mut self.rooms.cache.state, session.0);
            clients.server.open(now.mono, session.0, door, "local".to_owned(), String::new());
            clients.server.trust(&mut self.rooms.cache.state, session.0);
        }
        clients.server.receive(now.mono, session.0, commands);
    }

    /// Forwards an answer. For a request with a ticket, collects all answers and sends them as one reply.
    fn answer_cache(&mut self, sent: Sent) {
        let Some(Asked { ticket, bytes }) = self.cache_clients.asked.get_mut(&sent.client) else {
            return self.out.push(Output::Cache(sent));
        };
        bytes.extend(sent.bytes);
        let end = match sent.then {
            Then::Idle => End::Done,
            Then::Close(end) => end,
            _ if bytes.len() > ANSWERS_BYTES_MAX => {
                self.cache_clients.server.close(&mut self.rooms.cache.state, sent.client);
                End::Lost
            }
            Then::Drain => {
                self.cache_clients.working = true;
                return self.cache_clients.server.drained(sent.client);
            }
            Then::Busy | Then::Blocked => return,
        };
        let Some(ticket) = ticket.take() else { return };
        let reply = match end {
            End::Done => Reply::Cache(std::mem::take(bytes).into()),
            End::Refused => {
                Reply::Refused(Refusal::NotPrimary { why: "the cache's primary is elsewhere".to_owned() })
            }
            End::Lost => {
                let (slot, epoch) = (self.config.slot, self.consensus.epoch());
                let id = ProposalId { slot, epoch, room: Room::Cache, counter: ProposalId::UNNAMED };
                Reply::Refused(Refusal::Unknown { id })
            }
        };
        self.tell(ticket, reply);
    }

    /// Returns false while a replica runs a long script or transaction, because the keys must not change during
    /// that time.
    pub(crate) fn may_apply_cache(&self) -> bool {
        self.consensus.leads()
            || self.rooms.cache.state.is_between()
            || !self.cache_clients.server.is_occupied()
    }

    pub(crate) fn apply_cache(&mut self, now: Now) {
        let me = self.config.slot;
        let mut budget = self.config.limits.step_work_max;
        while budget > 0
            && self.may_apply_cache()
            && self.rooms.cache.advance(me, &mut budget, |_, _| {}).is_some()
        {}
        self.report(now, Room::Cache);
    }

    /// True if this node runs in `CacheMode::Classic`, became the primary, and has not seen a later term.
    pub(crate) fn is_classic_primary(&self) -> bool {
        self.config.cache == CacheMode::Classic
            && self.cache_clients.primary_in == Some(self.consensus.term())
    }

    /// The cache's primary, as far as this node knows. Clients that need the primary must be sent there.
    pub fn cache_primary(&self) -> Option<Slot> {
        if self.is_classic_primary() { Some(self.config.slot) } else { self.consensus.leader() }
    }

    /// True if this node is the leader, may serve the cache, and is not about to transfer leadership.
    fn serves_cache(&self, now: Now) -> bool {
        let cache = &self.rooms.cache.state;
        let has_lease = self.consensus.leads() && self.consensus.may_read(now, Room::Cache).is_ok();
        !self.hands_over()
            && !cache.has_resigned()
            && (has_lease && !cache.is_late(now.mono) || self.is_classic_primary())
    }

    /// True if this node is the cache's primary now.
    fn is_primary(&mut self, now: Now) -> bool {
        let term = self.consensus.term();
        if self.serves_cache(now)
            && self.cache_clients.primary_in != Some(term)
            // Once an entry of this leader's term is stable, no other node can still consider itself the primary.
            && self.consensus.term_at(self.consensus.stable(Room::Cache)) == Some(term)
        {
            self.cache_clients.primary_in = Some(term);
            self.event(Event::CachePrimary { term });
        }
        self.cache_clients.primary_in == Some(term) && self.serves_cache(now)
    }

    pub(crate) fn cache_status(&self, now: Now) -> CacheStatus {
        let (server, keyspace) = (&self.cache_clients.server, self.rooms.cache.state.keyspace());
        CacheStatus {
            primary: self.cache_clients.primary_in == Some(self.consensus.term()) && self.serves_cache(now),
            applied: self.consensus.applied_in(Room::Cache).0,
            keys: (0..DATABASES).map(|db| keyspace.db(db).len() as u64).sum(),
            bytes: keyspace.bytes() as u64,
            clients: server.clients() as u64,
            lost: server.stats.lost,
        }
    }

    pub(crate) fn run_cache(&mut self, now: Now) {
        let role = if self.is_primary(now) { Role::Primary } else { Role::Replica };
        self.catch_up_cache();
        let (clients, usual) = (&mut self.cache_clients, self.config.limits.step_work_max);
        clients.paused_until = clients.share.paused_until(now.mono);
        clients.working = clients.paused_until.is_none()
            && clients.share.spend(now.mono, usual, |budget| self.rooms.queue(Room::Cache).work(budget));
        if !std::mem::take(&mut self.cache_clients.ticked) && self.cache_clients.server.clients() == 0 {
            return;
        }
        self.start_cache_reads(now, role);
        let (server, cache) = (&mut self.cache_clients.server, &mut self.rooms.cache.state);
        for (stored, slot) in server.followers.iter_mut().zip(self.config.slot.others()) {
            *stored = self.consensus.stored_by(slot);
        }
        if !cache.is_between() && self.cache_clients.paused_until.is_none() {
            self.cache_clients.share.spend(now.mono, usual, |budget| server.run(cache, now, role, budget));
            self.cache_clients.working |= server.has_work(cache, role);
        }
        // While an earlier wave is being committed, this one keeps growing. More commands then share each sync.
        let is_next = cache.wave() == cache.settled() + 1;
        cache.end_wave(now.mono, role != Role::Primary || is_next && server.waits_for(cache.wave()));
        if std::mem::take(&mut server.wants_failover) {
            self.resign(now, "a client of the cache has sent FAILOVER");
        }
    }

    /// Tells the clients how applied log entries have changed the cache, and reports writes that were undone.
    fn catch_up_cache(&mut self) {
        for loss in self.cache_clients.server.catch_up(&mut self.rooms.cache.state) {
            if loss.is_certain && loss.writes > 0 {
                self.event(Event::CacheWritesLost { term: loss.term, writes: loss.writes });
            }
            self.out.push(Output::CacheLoss(loss));
        }
    }

    /// Lets clients of the replica's port read as soon as this node's copy is new enough.
    fn start_cache_reads(&mut self, now: Now, role: Role) {
        let clients = &mut self.cache_clients;
        let arrived = clients.server.take_arrived();
        // The primary needs no read index: it has the newest keys, and holds answers until changes are committed.
        if role == Role::Primary
            || self.config.cache == CacheMode::Classic
            || zoo::on(Bug::ReplicaReadsAtOnce)
        {
            arrived.into_iter().for_each(|id| clients.server.may_read(id));
        } else if !arrived.is_empty() {
            let deadline = now.mono + self.config.limits.lease_timeout;
            let round = self.consensus.ask_read_index(Room::Cache).unwrap_or(u64::MAX);
            clients.reading.push(Reading { round, index: None, clients: arrived, deadline });
        }
        let applied = self.consensus.applied_in(Room::Cache);
        let ready = |reading: &mut Reading| reading.index.is_some_and(|index| index <= applied);
        for reading in clients.reading.extract_if(.., ready) {
            reading.clients.into_iter().for_each(|id| clients.server.may_read(id));
        }
    }

    pub(crate) fn cache_index_known(&mut self, round: u64, index: Index) {
        for reading in self.cache_clients.reading.iter_mut().filter(|reading| reading.round <= round) {
            reading.index.get_or_insert(index);
        }
    }

    /// Sends the answers that no longer have to wait.
    pub(crate) fn release_cache(&mut self) {
        let server = &mut self.cache_clients.server;
        let sent = server.release(&mut self.rooms.cache.state);
        let logged = server.take_log().into_iter();
        self.out.extend(logged.map(|(level, text)| Output::Event(Event::ScriptLogged { level, text })));
        sent.into_iter().for_each(|sent| self.answer_cache(sent));
    }

    /// At a tick: refuses commands that this node cannot serve, and resigns as leader if the cache requests it.
    pub(crate) fn tick_cache(&mut self, now: Now) {
        let (timeout, is_primary) = (self.config.limits.lease_timeout, self.is_primary(now));
        let cache = &mut self.rooms.cache.state;
        if cache.has_resigned() {
            self.consensus.hand_over(Index::ZERO, "a batch of the cache was ignored");
        }
        // If another node is the leader, there is no point in letting commands wait on this node.
        let elsewhere = self.consensus.leader().is_some_and(|leader| leader != self.config.slot);
        let before = if elsewhere || self.consensus.is_cut_off(now) { now.mono } else { now.mono - timeout };
        let clients = &mut self.cache_clients;
        if !is_primary {
            clients.server.refuse(cache, before);
        }
        clients.ticked = true;
        clients.server.close_idle(cache, now.mono);
        for reading in clients.reading.extract_if(.., |reading| reading.deadline <= now.mono) {
            reading.clients.into_iter().for_each(|id| clients.server.refuse_one(cache, id));
        }
    }

    /// Disconnects all cache clients after a snapshot, which has replaced any keys they were watching or waiting
    /// for.
    pub(crate) fn reset_cache(&mut self, mut old: Cache) {
        self.cache_clients.server.close_everyone(&mut old);
        self.cache_clients.reading.clear();
        self.rooms.cache.state.replace(old);
    }
}
