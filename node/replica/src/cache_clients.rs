//! Serves clients of the cache: decides where their commands may run, and delivers the answers.
//!
//! The Raft leader becomes the primary once all leases of earlier leaders have certainly expired. On the
//! primary, commands run at once, and their answers wait until the changes are committed. A client of the
//! replica port reads this node's copy, but only after this node has got the commit index from the leader and
//! applied the log up to that index.
//! The work itself is done in steps (`cache_step`). This file prepares each step, and handles its results.

use crate::api::{CacheInput, CacheMode, CacheStatus, Output, Refusal, Reply, SessionId, Ticket};
use crate::cache_room::CacheRoom;
use crate::cache_share::{LARGE_WRITE_BYTES, Share};
use crate::cache_step::{Arrival, CacheStep, Results, Terms, may_apply};
use crate::event::Event;
use crate::node::Replica;
use crate::transfer::Message;
use plait_base::Outlined;
use plait_base::rare::{self, Site};
use plait_base::room::Checkpointed;
use plait_base::{Budget, Index, Mono, Now, ProposalId, Room, Slot, Term};
use plait_cache::{Cache, Door, End, JournalEntry, OPEN_TIME_MAX, Pipeline, Role, Sent, Server, Then};
use std::collections::BTreeMap;
use std::time::Duration;

/// Maximum total size of the answers to one ticket-based request, in bytes. If the answers are larger, the
/// outcome of the request is reported as unknown.
const ANSWERS_BYTES_MAX: usize = 64 << 20;
/// Time between two steps of an idle cache. They update its clock and disconnect idle clients.
const IDLE_TICK: Duration = Duration::from_millis(500);
/// How much longer a planned transfer of the leadership waits if a long command is running.
const COMMAND_WAIT_MAX: Duration = Duration::from_secs(4);

/// This node's cache clients and their pending requests.
pub(crate) struct CacheClients {
    /// `None` while a step has the server.
    server: Option<Box<Server>>,
    /// A step that the host has not taken yet, or that runs inside the node.
    step: Option<Outlined<Box<CacheStep>>>,
    /// True if the host runs the steps.
    lends: bool,
    /// True if a snapshot has replaced the keys that the running step has.
    is_replaced: bool,
    /// Inputs for the next step, with their times and clients.
    arrivals: Vec<(Mono, u64, Arrival)>,
    /// The tickets of the requests in `arrivals`, by client; `None` if the client has disconnected.
    tickets: Vec<(u64, Option<Ticket>)>,
    /// For each other node, its request for a chunk of a snapshot that the next step exports.
    pub fetches: [Option<Message>; 3],
    pub share: Share,
    /// End of the current pause, if any. The cache pauses when it has used up its share of the node's time.
    paused_until: Option<Mono>,
    /// The term in which this node is the primary.
    primary_in: Option<Term>,
    /// Clients that wait for a read index, and those that have waited too long.
    reading: Vec<Reading>,
    refused: Vec<u64>,
    /// Clients that send their commands as ticket-based requests instead of using the Redis protocol.
    asked: BTreeMap<u64, Asked>,
    /// Those of them that have begun with `RESUME`, each with true if it was closed between two requests.
    resumed: BTreeMap<u64, bool>,
    /// True if commands are ready and only wait for the next step.
    working: bool,
    /// True if memory of removed keys remains to be freed.
    frees: bool,
    /// True if a client has been sent to the next primary, and has not collected its commands.
    is_moving: bool,
    /// True if a tick has passed since the last step.
    ticked: bool,
    next_idle_tick: Mono,
    /// The last time at which this node was the primary, or was the leader and saw a batch committed.
    progressed: Mono,
    /// The commit index at the last tick.
    committed: Index,
    /// Time of the last flush, and the sum of the gaps between flushes in which the process did not run.
    flushed: Option<Mono>,
    frozen: Duration,
    /// The server's part of the status, after the last step.
    status: CacheStatus,
    /// See [`Replica::take_cache_journal`].
    journal: Option<Vec<(Option<Ticket>, JournalEntry)>>,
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
    pub fn new(seed: u64, mode: CacheMode, budget: Budget) -> CacheClients {
        let mut server = Server::new(seed);
        server.budget = budget;
        let given = match mode {
            CacheMode::Classic => server.config.give("repl-ack", "async"),
            CacheMode::Checked => {
                server.config.give_both_modes();
                server.config.give("enable-debug-command", "yes")
            }
            CacheMode::Safe => Ok(()),
        };
        given.expect("this is a value of the parameter");
        CacheClients {
            status: CacheStatus {
                async_databases: server.config.async_databases(),
                ..CacheStatus::default()
            },
            server: Some(Box::new(server)),
            step: None,
            lends: false,
            is_replaced: false,
            arrivals: Vec::new(),
            tickets: Vec::new(),
            fetches: Default::default(),
            share: Share::default(),
            paused_until: None,
            primary_in: None,
            reading: Vec::new(),
            refused: Vec::new(),
            asked: BTreeMap::new(),
            resumed: BTreeMap::new(),
            working: false,
            frees: false,
            is_moving: false,
            ticked: false,
            next_idle_tick: Mono(0),
            progressed: Mono(0),
            committed: Index::ZERO,
            flushed: None,
            frozen: Duration::ZERO,
            journal: None,
        }
    }

    /// Takes over the server's journal, if the simulator has asked for one.
    fn collect_journal(&mut self) {
        let (Some(journal), Some(server)) = (&mut self.journal, &mut self.server) else { return };
        for entry in server.take_journal() {
            let asked = match &entry {
                JournalEntry::Opened { client } => self.asked.get(client),
                JournalEntry::Ran(run) => self.asked.get(&run.client),
                _ => None,
            };
            journal.push((asked.and_then(|asked| asked.ticket), entry));
        }
    }

    /// The log entry that a step inside the node is applying.
    pub fn at_work(&self) -> Option<Index> {
        self.step.as_ref()?.at_work()
    }
}

impl Replica {
    /// Makes the caller run the cache's steps, so that the node can go on while a step takes long. After each
    /// [`flush`](Self::flush), the caller must call [`take_cache_step`](Self::take_cache_step). Without this call, the
    /// steps run inside `flush`.
    pub fn lend_cache_steps(&mut self) {
        self.cache_clients.lends = true;
    }

    /// The step that is due, if any. Run it, and pass it to [`end_cache_step`](Self::end_cache_step).
    pub fn take_cache_step(&mut self) -> Option<Outlined<Box<CacheStep>>> {
        self.cache_clients.step.take_if(|_| self.cache_clients.lends)
    }

    /// Returns the server's journal since the last call, with the tickets of the requests that still waited.
    /// A node keeps none before the first call.
    pub fn take_cache_journal(&mut self) -> Vec<(Option<Ticket>, JournalEntry)> {
        let entries = self.cache_clients.journal.replace(Vec::new());
        self.cache_clients.collect_journal();
        entries.unwrap_or_default()
    }

    /// True while a step has the cache.
    pub fn is_cache_lent(&self) -> bool {
        self.cache_clients.server.is_none()
    }

    /// The cache's server on this node. The host uses it for settings, and to pass in facts that only the host
    /// knows. Panics while [`is_cache_lent`](Self::is_cache_lent) is true.
    pub fn cache_server(&mut self) -> &mut Server {
        self.cache_clients.server.as_mut().expect("no step has the cache")
    }

    /// Index of the last entry that a node has reported as applied in the cache's room.
    pub fn cache_applied(&self, slot: Slot) -> Index {
        self.consensus.applied_by(Room::Cache, slot)
    }

    /// The server and the keys; `None` while a step has them.
    fn cache_at_home(&self) -> Option<(&Server, &Cache)> {
        self.cache_clients.server.as_deref().zip(self.rooms.cache.state.home.as_deref())
    }

    pub(crate) fn cache_input(&mut self, now: Now, client: SessionId, input: CacheInput) {
        let clients = &mut self.cache_clients;
        if matches!(input, CacheInput::Closed) {
            clients.resumed.remove(&client.0);
            // Most sessions that end are not the cache's.
            let is_unknown = clients.server.as_ref().is_some_and(|server| server.door(client.0).is_none());
            if is_unknown && clients.arrivals.is_empty() {
                clients.asked.remove(&client.0);
                return;
            }
            clients.tickets.push((client.0, None));
        }
        clients.arrivals.push((now.mono, client.0, Arrival::Input(input)));
    }

    pub(crate) fn start_cache(
        &mut self,
        now: Now,
        ticket: Ticket,
        session: SessionId,
        door: Door,
        commands: Pipeline,
    ) {
        // Such a client relies on the state of its connection, so it must not get a new one unnoticed.
        if commands.bytes.starts_with(plait_cache::RESUME.as_bytes()) {
            self.cache_clients.resumed.insert(session.0, false);
        } else if self.cache_clients.resumed.get(&session.0) == Some(&true) {
            let why = "it has closed this connection to the cache".to_owned();
            return self.tell(ticket, Reply::Refused(Refusal::NotPrimary { why }));
        }

        self.cache_clients.tickets.push((session.0, Some(ticket)));
        self.cache_clients.arrivals.push((now.mono, session.0, Arrival::Request { door, commands }));
    }

    /// Forwards an answer. For a request with a ticket, collects all answers and sends them as one reply.
    fn answer_cache(&mut self, now: Now, sent: Sent) {
        let clients = &mut self.cache_clients;
        let Some(Asked { ticket, bytes }) = clients.asked.get_mut(&sent.client) else {
            return self.out.push(Output::Cache(sent));
        };
        if matches!(sent.then, Then::Close(_)) {
            // The session's next request needs a newer read index.
            clients.reading.iter_mut().for_each(|reading| reading.clients.retain(|id| *id != sent.client));
            clients.resumed.entry(sent.client).and_modify(|is_closed| *is_closed |= ticket.is_none());
        }
        match bytes.is_empty() {
            true => *bytes = sent.bytes,
            false => bytes.extend(sent.bytes),
        }
        let mut pass_on = |input| clients.arrivals.push((now.mono, sent.client, Arrival::Input(input)));
        let end = match sent.then {
            Then::Idle => End::Done,
            Then::Close(end) => end,
            _ if bytes.len() > ANSWERS_BYTES_MAX => {
                pass_on(CacheInput::Closed);
                End::Lost
            }
            Then::Drain if ticket.is_some() => return pass_on(CacheInput::Drained),
            Then::Drain | Then::Busy | Then::Blocked => return,
        };
        let Some(ticket) = ticket.take() else { return };
        let reply = match end {
            // Only a client that has begun with `RESUME` moves. It finds that command again after its answers.
            End::Done | End::Moved => Reply::Cache(std::mem::take(bytes).into()),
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

    /// Turns committed entries into orders for the next step.
    pub(crate) fn apply_cache(&mut self, now: Now) {
        let me = self.config.slot;
        let mut budget = self.config.limits.step_work_max;
        while budget > 0 {
            let out = &mut self.out;
            let applied = self.rooms.cache.advance(me, &mut budget, |_, outcome| {
                let (index, seqno, origin) =
                    (outcome.place.index, outcome.place.seqno, outcome.proposal.id.slot);
                out.push(Output::Event(Event::CacheOrdered { index, seqno, origin }));
            });
            if applied.is_none() {
                break;
            }
        }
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
        let has_lease = self.consensus.leads() && self.consensus.may_read(now, Room::Cache).is_ok();
        !self.hands_over()
            && !self.rooms.cache.state.summary.has_resigned
            && (has_lease || self.is_classic_primary())
    }

    /// True if this node is the cache's primary now. It still runs no commands while a wave is late.
    pub fn is_cache_primary(&self, now: Now) -> bool {
        self.cache_clients.primary_in == Some(self.consensus.term()) && self.serves_cache(now)
    }

    /// Makes this node the primary if it may be. Returns true if it is the primary.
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
        self.is_cache_primary(now)
    }

    /// True if a wave has waited too long for its commit. The primary then runs no commands.
    fn is_cache_late(&self, now: Now) -> bool {
        !self.is_classic_primary() && self.cache_at_home().is_some_and(|(_, cache)| cache.is_late(now.mono))
    }

    pub(crate) fn cache_status(&self, now: Now) -> CacheStatus {
        let (clients, summary) = (&self.cache_clients, self.rooms.cache.state.summary);
        let is_stalled = self.is_cache_late(now) && now.mono.since(clients.progressed) >= OPEN_TIME_MAX;
        CacheStatus {
            primary: self.is_cache_primary(now) && !is_stalled,
            applied: self.consensus.applied_in(Room::Cache).0,
            chain: self.rooms.cache.state.chain(),
            keys: summary.keys,
            bytes: summary.bytes,
            ..clients.status
        }
    }

    /// True if a planned transfer of the leadership need not wait for the cache any longer.
    pub(crate) fn may_leave_cache(&self, now: Now, deadline: Mono) -> bool {
        match self.cache_at_home() {
            Some((server, cache)) => {
                cache.is_settled() && !server.has_clients_to_move() || deadline <= now.mono
            }
            None => deadline + COMMAND_WAIT_MAX <= now.mono,
        }
    }

    /// True while clients of the cache are leaving for the next primary. The process should not end before they have.
    pub fn is_moving_cache_clients(&self) -> bool {
        self.cache_clients.is_moving
    }

    /// True if a step is due at once.
    pub(crate) fn cache_has_work(&self) -> bool {
        let (clients, leads) = (&self.cache_clients, self.consensus.leads());
        self.cache_at_home().is_some_and(|(server, cache)| {
            clients.working
                || clients.ticked
                || !clients.arrivals.is_empty()
                || self.hands_over() && server.may_move_clients(cache) && server.has_clients_to_move()
                || self.rooms.cache.state.has_orders(may_apply(server, cache, leads))
        })
    }

    /// The next time at which a wave must end, a pause ends, or a blocked client times out.
    pub(crate) fn cache_deadline(&self) -> Mono {
        let clients = &self.cache_clients;
        let times = match self.cache_at_home() {
            Some((server, cache)) => [cache.due(), clients.paused_until.or_else(|| server.next_time_out())],
            None => [clients.step.as_ref().and_then(|step| step.results.ends), None],
        };
        times.into_iter().flatten().min().unwrap_or(Mono::MAX)
    }

    /// Begins a step if one is due. Unless the host runs the steps, also runs it.
    pub(crate) fn run_cache(&mut self, now: Now) {
        let clients = &mut self.cache_clients;
        let gap = now.mono.since(clients.flushed.replace(now.mono).unwrap_or(now.mono));
        if gap > self.config.limits.tick * 4 {
            clients.frozen += gap;
        }
        self.end_own_step(now);
        let may_serve = self.is_primary(now);
        let is_awaited = self.prepare_cache(now, may_serve);
        if self.is_cache_lent() || !(is_awaited || self.cache_has_work() || self.cache_deadline() <= now.mono)
        {
            return;
        }
        let step = self.begin_step(now, may_serve);
        let clients = &mut self.cache_clients;
        let step = clients.step.insert(Outlined::new(Box::new(step)));
        if !clients.lends {
            step.run(|| false);
            self.end_own_step(now);
            self.prepare_cache(now, may_serve);
        }
    }

    /// Ends the step that has run inside the node, unless it simulates a long command that is still running.
    fn end_own_step(&mut self, now: Now) {
        let clients = &mut self.cache_clients;
        let is_over =
            |step: &mut Outlined<Box<CacheStep>>| step.results.ends.is_none_or(|end| end <= now.mono);
        if let Some(step) = clients.step.take_if(|step| !clients.lends && is_over(step)) {
            self.end_cache_step(now, step);
        }
    }

    /// Tells the server what the node has learned, and finds out whether commands can run. Returns true if a
    /// follower has stored more of the log and a client waits for that.
    fn prepare_cache(&mut self, now: Now, may_serve: bool) -> bool {
        let role = if may_serve && !self.is_cache_late(now) { Role::Primary } else { Role::Replica };
        let holds_all = self.holds_writers(now, Room::Cache);
        let clients = &mut self.cache_clients;
        let (Some(server), Some(cache)) = (&mut clients.server, &self.rooms.cache.state.home) else {
            return false;
        };
        server.hold_writes(match role {
            Role::Primary if holds_all || rare::forced(Site::CacheWritesHeld) => Some(0),
            Role::Primary if clients.share.holds_large_writes(now.mono) => Some(LARGE_WRITE_BYTES),
            _ => None,
        });
        let applied = self.consensus.applied_in(Room::Cache);
        let ready = |reading: &mut Reading| reading.index.is_some_and(|index| index <= applied);
        for reading in clients.reading.extract_if(.., ready) {
            reading.clients.into_iter().for_each(|id| server.may_read(id));
        }
        let before = server.followers;
        for (stored, slot) in server.followers.iter_mut().zip(self.config.slot.others()) {
            *stored = self.consensus.stored_by(slot);
        }
        clients.paused_until = clients.share.paused_until(now.mono);
        clients.working = clients.paused_until.is_none() && (clients.frees || server.has_work(cache, role));
        server.followers != before && server.waits_for_followers()
    }

    fn begin_step(&mut self, now: Now, may_serve: bool) -> CacheStep {
        // The last step may have added keys.
        self.tend_space(now);
        let hands_over = self.hands_over();
        let (limits, clients) = (&self.config.limits, &mut self.cache_clients);
        // If another node is the leader, there is no point in letting commands wait on this node. On the leader, they
        // wait as long as a large wave makes progress.
        let elsewhere = self.consensus.leader().is_some_and(|leader| leader != self.config.slot);
        let refuses_until = match () {
            () if !clients.ticked => None,
            () if elsewhere || self.consensus.is_cut_off(now) => Some(now.mono),
            () => Some(now.mono - limits.lease_timeout).filter(|long_ago| clients.progressed <= *long_ago),
        };
        // Tickets change between steps, so that no answer of one step is taken for that of a later request.
        for (id, ticket) in clients.tickets.drain(..) {
            match ticket {
                Some(_) => clients.asked.insert(id, Asked { ticket, bytes: Vec::new() }),
                None => clients.asked.remove(&id),
            };
        }
        let share = rare::cut(Site::CacheCommandsCut, clients.share.budget(now.mono, limits.step_work_max));
        let terms = Terms {
            now,
            mode: self.config.cache,
            leads: self.consensus.leads(),
            may_serve,
            hands_over,
            ticked: std::mem::take(&mut clients.ticked),
            refuses_until,
            refused: std::mem::take(&mut clients.refused),
            frozen: std::mem::take(&mut clients.frozen),
            budget: limits.step_work_max,
            share: clients.paused_until.is_none().then_some(share),
            batch_bytes_max: limits.cache_batch_bytes,
            headroom: self.disk.headroom,
        };
        CacheStep {
            lent: self.rooms.cache.state.lend(),
            server: clients.server.take().expect("one step runs at a time"),
            arrivals: std::mem::take(&mut clients.arrivals),
            terms,
            results: Results::default(),
        }
    }

    /// Takes the cache back from a step that has run. The next [`flush`](Self::flush) returns the outputs.
    pub fn end_cache_step(&mut self, now: Now, step: Outlined<Box<CacheStep>>) {
        let CacheStep { lent, mut server, arrivals, terms, results } = *step.into_inner();
        let clients = &mut self.cache_clients;
        if results.was_primary || terms.leads && lent.has_applied {
            clients.progressed = now.mono;
        }
        if clients.arrivals.is_empty() {
            // Keeps the memory of the list.
            clients.arrivals = arrivals;
        }
        clients.share.charge(now.mono, results.spent, 0);
        (clients.frees, clients.is_moving) = (results.frees, server.is_moving_clients());
        clients.status = CacheStatus {
            clients: server.clients() as u64,
            lost: server.stats.lost,
            bytes_max: server.memory_bound(),
            async_databases: server.config.async_databases(),
            out_of_memory: server.is_out_of_memory(&lent.cache),
            ..CacheStatus::default()
        };
        let (arrived, logged) = (server.take_arrived(), server.take_log());
        let wants_failover = std::mem::take(&mut server.wants_failover);
        clients.server = Some(server);
        clients.collect_journal();
        if !arrived.is_empty() {
            let deadline = now.mono + self.config.limits.lease_timeout;
            let round = self.consensus.ask_read_index(Room::Cache).unwrap_or(u64::MAX);
            clients.reading.push(Reading { round, index: None, clients: arrived, deadline });
        }
        results.sent.into_iter().for_each(|sent| self.answer_cache(now, sent));
        match std::mem::take(&mut self.cache_clients.is_replaced) {
            true => self.replace_cache(now, *lent.cache),
            false => self.rooms.cache.state.take_back(lent),
        }
        self.report(now, Room::Cache);
        self.propose_for_rooms(now);
        for loss in results.losses {
            if loss.is_certain && loss.writes > 0 {
                self.event(Event::CacheWritesLost { term: loss.term, writes: loss.writes });
            }
            self.out.push(Output::CacheLoss(loss));
        }
        logged.into_iter().for_each(|(level, text)| self.event(Event::ScriptLogged { level, text }));
        for (from, fetch) in Slot::ALL.into_iter().zip(std::mem::take(&mut self.cache_clients.fetches)) {
            fetch.into_iter().for_each(|fetch| self.transfer_received(now, from, fetch));
        }
        if wants_failover {
            self.resign(now, "a client of the cache has sent FAILOVER");
        }
    }

    pub(crate) fn cache_index_known(&mut self, round: u64, index: Index) {
        for reading in self.cache_clients.reading.iter_mut().filter(|reading| reading.round <= round) {
            reading.index.get_or_insert(index);
        }
    }

    /// Puts the acknowledged writes into the log, unless a step has the keys.
    pub(crate) fn end_cache_wave(&mut self, now: Now) {
        if let Some(cache) = &mut self.rooms.cache.state.home {
            cache.end_wave(now.mono, true);
        }
        self.propose_for_rooms(now);
    }

    /// At a tick: refuses readers that this node cannot serve, and resigns as leader if the cache requests it.
    pub(crate) fn tick_cache(&mut self, now: Now) {
        if self.rooms.cache.state.summary.has_resigned {
            self.consensus.hand_over(Index::ZERO, "a batch of the cache was ignored");
        }
        let is_idle = self.cache_at_home().is_some_and(|(server, cache)| !server.needs_ticks(cache));
        let (clients, commit) = (&mut self.cache_clients, self.consensus.commit());
        if !is_idle || clients.next_idle_tick <= now.mono {
            (clients.ticked, clients.next_idle_tick) = (true, now.mono + IDLE_TICK);
        }
        // A reader that knows its index waits as long as the log comes closer to it.
        let is_applying = self.consensus.applied_in(Room::Cache) < commit && self.refused_entry.is_none();
        if std::mem::replace(&mut clients.committed, commit) < commit
            || is_applying
            || clients.server.is_none()
        {
            for reading in clients.reading.iter_mut().filter(|reading| reading.index.is_some()) {
                reading.deadline = now.mono + self.config.limits.lease_timeout;
            }
        }
        for reading in clients.reading.extract_if(.., |reading| reading.deadline <= now.mono) {
            clients.refused.extend(reading.clients);
            clients.ticked = true;
        }
    }

    /// Handles a snapshot that has replaced the room `old`.
    pub(crate) fn reset_cache(&mut self, now: Now, old: CacheRoom) {
        match old.home.filter(|_| !self.is_cache_lent()) {
            Some(old) => self.replace_cache(now, *old),
            None => self.cache_clients.is_replaced = true,
        }
    }

    /// Disconnects all cache clients after a snapshot, which has replaced any keys they were watching or waiting
    /// for.
    fn replace_cache(&mut self, now: Now, mut old: Cache) {
        self.cache_server().close_everyone(&mut old);
        let sent = self.cache_server().release(&mut old);
        sent.into_iter().for_each(|sent| self.answer_cache(now, sent));
        self.cache_clients.reading.clear();
        self.cache_clients.refused.clear();
        self.rooms.cache.state.home.as_mut().expect("no step has had the new keys").replace(old);
    }
}
