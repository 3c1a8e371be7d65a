//! The state machine of a node: it takes inputs, works on them in a fixed order, and returns outputs.

use crate::api::{
    Boot, CacheInput, Config, Counters, Input, Output, Reply, Request, SessionId, State, Stop, Ticket,
};
use crate::cache_clients::CacheClients;
use crate::checkpoint::Checkpoints;
use crate::event::Event;
use crate::files::FilesClients;
use crate::files::contents::Contents;
use crate::head::Head;
use crate::locks::Heard;
use crate::mail::Frame;
use crate::reference::Observation;
use crate::replies::Replies;
use crate::rooms::{Importer, Rooms};
use crate::scenarios::SqlImage;
use crate::sessions::Sessions;
use crate::tally_requests::{Adding, Reading};
use crate::transfer::{Incoming, Prepared};
use plait_base::Outlined;
use plait_base::rare::{self, Site};
use plait_base::room::Checkpointed;
use plait_base::{Index, Lane, Mono, Now, Room, Seqno, Slot, Term, kv};
use plait_consensus::zoo::{self, Bug};
use plait_consensus::{Consensus, Effect, Image};
use plait_sql::Local;
use plait_sql::inquiries::Inquiries;
use plait_sql::row_queues::{Arbiter, Member};
use std::collections::BTreeSet;

pub use plait_consensus::OpenError;

/// A whole node. The crate documentation describes how it works.
pub struct Replica {
    pub(crate) config: Config,
    pub(crate) consensus: Consensus,
    pub(crate) rooms: Rooms,
    /// State that the SQL sessions of this node share, and that is not replicated: row locks, reserved ids, plans.
    pub(crate) local: Local,
    /// The cluster's queues for rows that are read `FOR UPDATE`. They are empty unless this node leads.
    pub(crate) arbiter: Arbiter,
    /// The log entry named by [`Config::avoid`]; `None` until this node reaches that entry.
    pub(crate) refused_entry: Option<Index>,
    pub(crate) sessions: Sessions,
    /// Set while a slice of a session is lent to the host, with the store, `local` and all sessions.
    pub(crate) deferred: Option<crate::sql_step::Deferred>,
    pub(crate) cache_clients: CacheClients,
    pub(crate) files: FilesClients,
    pub(crate) adding: Adding,
    pub(crate) reading: Vec<Reading>,
    pub(crate) probes: Vec<crate::probe::Probe>,
    pub(crate) replies: Replies,
    /// This node's term as leader, as last reported to the rooms; `None` if this node is not the leader.
    leads: Option<Term>,
    /// Set while this leader waits for the cache before it transfers leadership. Holds the reason and the
    /// deadline.
    resigning: Option<(Option<Slot>, &'static str, Mono)>,
    pub(crate) started: Mono,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) prepared: Option<Prepared>,
    pub(crate) incoming: Option<Incoming>,
    pub(crate) backup: Option<crate::backup::Backup>,
    /// Sender and index of a snapshot that was offered while no checkpoint location was free.
    pub(crate) offer: Option<(Slot, Index)>,
    pub(crate) counters: Counters,
    pub(crate) heard: Heard,
    pub(crate) purging: crate::purge::Purging,
    pub(crate) lag: crate::lag::Lag,
    pub(crate) disk: crate::space::DiskBudget,
    pub(crate) agreement: crate::versions::Agreement,
    pub(crate) state: State,
    pub(crate) out: Vec<Output>,
    /// `None` unless a simulator observes this node.
    pub(crate) observations: Option<Vec<Observation>>,
    effects: Vec<Effect>,
    /// True if there may be old versions of rows that nobody can read any more.
    collecting: bool,
    /// True if a room has unfinished work that can continue at once.
    pub(crate) working: bool,
    pub(crate) stopped: bool,
}

/// Gives the importer each row of a checkpoint. `Err` has the first reason why one can't be read.
fn import_rows(kv: &dyn kv::Kv, generation: u64, importer: &mut Importer) -> Result<(), String> {
    let mut bad = None;
    kv.scan(generation, &mut |key, value| {
        if let Err(why) = importer.row(key, value) {
            bad.get_or_insert(why);
        }
    })
    .map_err(|why| why.to_string())?;
    bad.map_or(Ok(()), |why| Err(why.to_string()))
}

impl Replica {
    /// Opens a node from the disk contents in `boot`, and reads nothing else. The first flush returns any
    /// required writes.
    pub fn open(config: Config, boot: Boot) -> Result<Outlined<Replica>, OpenError> {
        Replica::open_on(config, boot, None)
    }

    /// Like [`open`](Self::open), in a cluster whose log begins with the state of `image`. Each start needs that image.
    pub fn open_on(
        config: Config,
        boot: Boot,
        image: Option<&SqlImage>,
    ) -> Result<Outlined<Replica>, OpenError> {
        let map_key = map_key(&config);
        let settings = config.limits.store.clone();
        let rooms = config.rooms();
        let (generations, unreadable) = boot.kv.generations();
        let mut events: Vec<Event> = unreadable
            .into_iter()
            .map(|(generation, why)| Event::CheckpointUnreadable { generation, why })
            .collect();
        let mut checkpoints = Checkpoints::default();
        let open_log = |head: Option<&Head>| {
            let checkpoint = head.map(|head| Image {
                chains: Default::default(),
                index: head.index,
                term: head.term,
                members: head.members.clone(),
            });
            Consensus::open(
                config.consensus(),
                plait_consensus::Boot { now: boot.now, disk: boot.disk, checkpoint },
            )
        };
        let (mut opened, mut consensus) = (None::<(Head, Rooms)>, None);
        for (generation, bytes) in &generations {
            let is_read = opened.is_none();
            let mut load = || -> Result<(Index, Seqno), String> {
                let head = Head::decode(bytes).map_err(|why| why.to_string())?;
                let position = (head.index, head.seqno);
                if is_read {
                    // Reading the log takes memory for a moment, so that comes before the rows.
                    let log = open_log(Some(&head));
                    let mut importer = Importer::new(settings.clone(), map_key, &rooms);
                    import_rows(boot.kv, *generation, &mut importer)?;
                    let rooms = importer.finish(&head)?;
                    (opened, consensus) = (Some((head, rooms)), Some(log));
                }
                Ok(position)
            };
            match load() {
                Ok((index, seqno)) => {
                    // A checkpoint that was not read may be damaged, so nothing is added to it.
                    let weight = is_read.then(|| boot.kv.weight(*generation)).flatten();
                    checkpoints.found(*generation, index, seqno, weight);
                }
                Err(why) => {
                    checkpoints.spoilt(*generation);
                    events.push(Event::CheckpointUnreadable { generation: *generation, why });
                }
            }
        }
        let mut consensus = consensus.unwrap_or_else(|| open_log(None))?;
        let rooms = match opened {
            Some((head, rooms)) => {
                consensus.state_installed(head.members, &rooms.chains());
                rooms
            }
            None => {
                let mut rooms = Importer::empty(settings, map_key, &rooms);
                image.inspect(|image| image.install(&mut rooms));
                rooms
            }
        };
        let mut here = BTreeSet::new();
        let mut each = |name, _| {
            here.insert(name);
        };
        boot.contents.list(&mut each).map_err(|why| OpenError::Refused(why.to_string()))?;
        let mut replica = Replica {
            local: local(&config),
            arbiter: Arbiter::default(),
            deferred: None,
            sessions: Sessions::new(config.limits.sessions_max),
            cache_clients: CacheClients::new(
                map_key ^ config.nonce ^ u64::from(config.slot.get()),
                config.cache,
                config.limits.budget.clone(),
            ),
            files: FilesClients::new(Contents::new(config.slot, here, &config.limits), config.limits.lease),
            adding: Adding::new(),
            reading: Vec::new(),
            probes: Vec::new(),
            replies: Replies::default(),
            leads: None,
            resigning: None,
            started: boot.now.mono,
            config,
            consensus,
            rooms,
            refused_entry: None,
            checkpoints,
            prepared: None,
            incoming: None,
            backup: None,
            offer: None,
            counters: Counters::default(),
            heard: Heard::default(),
            purging: Default::default(),
            lag: Default::default(),
            disk: Default::default(),
            agreement: Default::default(),
            state: State::Initialized,
            out: events.into_iter().map(Output::Event).collect(),
            observations: None,
            effects: Vec::new(),
            collecting: false,
            working: false,
            stopped: false,
        };
        replica.read_versions().map_err(OpenError::Refused)?;
        replica.tend_memory(boot.now);
        replica.compare_contents(boot.now.mono);
        Ok(Outlined::new(replica))
    }

    /// Takes one input. The next [`flush`](Self::flush) returns the resulting outputs. `now` must be read after
    /// the input was received. Several inputs may be taken before one flush; they then share frames and a disk
    /// write.
    pub fn take(&mut self, now: Now, input: Input) {
        if self.stopped {
            return;
        }
        if self.is_sql_lent() {
            return self.take_lent(now, input);
        }
        match input {
            Input::Tick => self.tick(now),
            Input::Recv { .. } if self.refused_entry.is_some() => {}
            Input::Recv { lane: Lane::Bulk, .. } if self.has_backlog() || self.is_disk_overrun() => {}
            Input::Recv { from, lane: _, bytes } => {
                self.heard.from(from, now);
                self.received(now, from, &bytes);
            }
            Input::Up { .. } => {}
            Input::Down { peer }
                if plait_store::zoo::on(plait_store::zoo::Bug::PeerDownEndsSessions)
                    && self.consensus.leads() =>
            {
                self.consensus.peer_down(peer);
                self.reset_sessions();
            }
            Input::Down { peer } => {
                self.consensus.peer_down(peer);
                self.local.queues.inquiries.give_up(peer);
            }
            Input::Dead { peer, epoch } => self.proved_dead(now, peer, epoch),
            Input::Persisted { token } => self.consensus.persisted(now, token),
            Input::ReadDone { token, found } => self.consensus.read_done(token, found),
            Input::DiskFailed { token, .. } if zoo::on(Bug::FailedWriteTaken) => {
                self.consensus.persisted(now, token);
            }
            Input::DiskFailed { token, why } => {
                self.stop(Stop::Disk { why: format!("write {token} could not be made durable: {why}") });
            }
            Input::Checkpoint(answer) => {
                self.checkpoint_answered(now, answer);
                // Writers may wait for the old versions that the checkpoint has kept.
                self.collecting |= self.config.limits.budget.is_freeing();
            }
            Input::Contents(answer) => self.contents_answered(now, answer),
            Input::Space(space) => {
                self.disk.measure(space, self.files.contents.unwritten_bytes());
                self.tend_space(now);
            }
            Input::Request { ticket, session, request } => self.asked(now, ticket, session, request),
            Input::Interrupt { session } => self.interrupt(session),
            Input::Closed { session } => {
                self.client_left(session);
                self.sessions.forget_revoked(session);
                self.backup_closed(session);
                self.cache_input(now, session, CacheInput::Closed);
            }
            Input::Cache { client, input } => self.cache_input(now, client, input),
        }
    }

    fn asked(&mut self, now: Now, ticket: Ticket, session: SessionId, request: Request) {
        match request {
            Request::Store(request) => self.start_request(now, ticket, session, request),
            Request::Cache { door, commands } => self.start_cache(now, ticket, session, door, commands),
            Request::Files(request) => self.start_files(now, ticket, request),
            Request::Tally(request) => self.start_tally(now, ticket, request),
            Request::Backup(request) => self.start_backup(now, ticket, session, request),
            Request::Probe(room) => self.start_probe(now, ticket, room),
            Request::Checkpoint => {
                self.checkpoints.wanted = true;
                self.out.push(Output::Reply { ticket, reply: Reply::Done });
            }
        }
    }

    fn tick(&mut self, now: Now) {
        // The caller also sends a tick whenever work is left. No timer is due then.
        if now.mono < self.consensus.deadline() {
            return;
        }
        // A leader with a slow disk may transfer leadership at a tick. So first put all acknowledged cache writes
        // into the log.
        self.end_cache_wave(now);
        self.consensus.tick(now);
        self.collecting = true;
        for queue in self.rooms.list_mut() {
            // `stable_seqno` also drops the history before the stable entry. Without this call, the history of a node
            // without clients would grow forever.
            let stable = self.consensus.stable(queue.room());
            queue.history().stable_seqno(stable);
        }
        self.expire_replies(now);
        self.ask_for_probed_entry();
        self.tend_locks(now);
        self.tend_tombstones(now);
        self.tend_versions(now);
        self.tick_row_queues(now);
        self.tick_transfers(now);
        self.tick_checkpoints();
        self.tend_memory(now);
        self.tend_lag(now, true);
        self.tick_cache(now);
        self.tidy_files(now);
        self.files.kernel.tick(now.mono);
    }

    /// Processes the inputs taken so far, within a budget, and appends the outputs to `out`.
    pub fn flush(&mut self, now: Now, out: &mut Vec<Output>) {
        if self.is_sql_lent() {
            self.flush_lent(now);
        } else if !self.stopped {
            self.consult(now);
            self.lead();
            self.apply(now);
            self.follow_versions();
            self.tend_lag(now, false);
            self.start_held_changes(now);
            self.order_parked(now);
            self.run_sessions(now);
            self.run_cache(now);
            self.propose_for_rooms(now);
            self.go_on_resigning(now);
            self.tend_checkpoint();
            self.prepare_snapshot(now);
            self.tend_backup(now);
            if self.collecting {
                self.collect();
            }
            let is_sent = self.prepared.as_ref().is_some_and(|prepared| prepared.sent_to.is_some());
            self.config
                .limits
                .budget
                .set_freeing(self.collecting || self.checkpoints.is_running() || is_sent);
            self.consult(now);
            self.release();
            self.end_probes(now);
            self.note_state(now);
            self.speak(now);
        }
        self.count();
        out.append(&mut self.out);
    }

    /// Runs the pending work of consensus, and handles the resulting effects.
    fn consult(&mut self, now: Now) {
        let mut effects = std::mem::take(&mut self.effects);
        self.consensus.flush(now, &mut effects);
        for effect in effects.drain(..) {
            self.hear(now, effect);
        }
        self.effects = effects;
    }

    /// Sends all messages of this step to the other nodes.
    fn speak(&mut self, now: Now) {
        let mut effects = std::mem::take(&mut self.effects);
        self.consensus.frames(&mut effects);
        for effect in effects.drain(..) {
            self.hear(now, effect);
        }
        self.effects = effects;
    }

    pub(crate) fn hear(&mut self, now: Now, effect: Effect) {
        match effect {
            Effect::Send { .. } | Effect::Committed { .. } if self.refused_entry.is_some() => {}
            Effect::Send { to, lane, envelope } => {
                let bytes = self.encode(&Frame::Consensus(envelope));
                self.out.push(Output::Send { to, lane, bytes });
            }
            Effect::Persist(persist) => self.out.push(Output::Persist(persist)),
            Effect::Read(read) => self.out.push(Output::Read(read)),
            Effect::Committed { index, term, group } => {
                if zoo::on(Bug::AckBeforeApply) {
                    self.acknowledge_unapplied(&group);
                }
                if group.iter().any(|op| op.id.room != Room::Cache) {
                    self.cache_clients.share.contest(now.mono);
                }
                self.checkpoints.growth.add(&group);
                self.observe(|| Observation::Committed { index, term, group: group.clone() });
                self.rooms.push(index, term, group);
                self.collecting = true;
            }
            Effect::Unresolved { id, sent } => self.unresolved(now, id, sent),
            Effect::ReadIndex { room, round, index } => {
                self.read_index_known(room, round, index);
                self.probe_index_known(room, round, index);
            }
            Effect::PeerApplied { slot, room, index, chain } => self.compare_chains(slot, room, index, chain),
            Effect::SnapshotOffered { from, index } => self.snapshot_offered(now, from, index),
            Effect::SnapshotInstalled { index } => self.snapshot_installed(now, index),
            Effect::Reseed { why } => self.stop(Stop::Reseed { why }),
            Effect::Unreadable { why } => self.stop(Stop::Disk { why }),
            Effect::Event(event) => self.event(Event::Consensus(event)),
        }
    }

    /// The Raft leader, as far as this node knows.
    pub fn leader(&self) -> Option<Slot> {
        self.consensus.leader()
    }

    /// The current boot epoch, which may not be on disk yet. To prove that a process has died, use
    /// `Status::epoch` instead.
    pub fn epoch(&self) -> plait_base::BootEpoch {
        self.consensus.epoch()
    }

    /// Starts a leadership transfer if this node is the leader. The node stops running cache commands, waits
    /// until the cache's changes are committed, and asks another node to take over. The transfer has ended when
    /// [`hands_over`](Self::hands_over) returns false.
    pub fn resign(&mut self, now: Now, why: &'static str) {
        self.resign_to(now, None, why);
    }

    /// Like [`resign`](Self::resign). If `to` names a node, no other node is asked to take over.
    pub fn resign_to(&mut self, now: Now, to: Option<Slot>, why: &'static str) {
        if self.consensus.leads() {
            self.resigning.get_or_insert((to, why, now.mono + plait_cache::OPEN_TIME_MAX));
        }
    }

    fn go_on_resigning(&mut self, now: Now) {
        if let Some((to, why, _)) =
            self.resigning.filter(|(.., deadline)| self.may_leave_cache(now, *deadline))
        {
            self.resigning = None;
            self.consensus.hand_over_to(to, Index::ZERO, why);
        }
    }

    pub fn hands_over(&self) -> bool {
        self.resigning.is_some() || self.consensus.hands_over()
    }

    /// The entry that is being applied, if any. After a panic, this is the entry that caused the panic.
    pub fn at_work(&self) -> Option<Index> {
        self.cache_clients.at_work().or_else(|| self.rooms.list().find_map(|queue| queue.under_way()))
    }

    /// True if this node is probably cut off from the majority ([`Limits::leaderless_max`](crate::Limits)).
    /// Requests that the node cannot serve are then refused at once.
    pub fn is_cut_off(&self, now: Now) -> bool {
        self.refused_entry.is_none() && self.consensus.is_cut_off(now)
    }

    /// Checks that the store may serve a read now. The error says why not.
    pub(crate) fn may_read(&self, now: Now) -> Result<(), String> {
        match self.refused_entry {
            Some(index) => Err(format!(
                "entry {index} of the log ended this node's process twice and is not tried again; its events (`panic`) \
                 say how. Start a build that can apply it, or wipe this node while the two others serve"
            )),
            None => self.consensus.may_read(now, Room::Store).map_err(str::to_owned),
        }
    }

    pub(crate) fn event(&mut self, event: Event) {
        if matches!(event, Event::Consensus(plait_consensus::Event::Elected { .. })) {
            self.counters.elections += 1;
        }
        if matches!(event, Event::Consensus(plait_consensus::Event::LeaseRefused { .. })) {
            self.counters.lease_refusals += 1;
        }
        self.out.push(Output::Event(event));
    }

    pub(crate) fn stop(&mut self, stop: Stop) {
        if !self.stopped {
            self.stopped = true;
            self.out.push(Output::Stop(stop));
        }
    }

    /// Removes old versions that no session, checkpoint or snapshot can read any more.
    fn collect(&mut self) {
        let last = self.rooms.last.seqno;
        let shared = self.oldest_export().map_or(last, |oldest| oldest.min(last));
        let mut budget = rare::cut(Site::CollectCut, self.config.limits.step_work_max);
        let oldest = self.sessions.oldest_snapshot().map_or(shared, |oldest| oldest.min(shared));
        self.collecting = self.rooms.store.state.collect(oldest, &mut budget);
        self.rooms.cache.state.collect(shared, &mut budget);
        self.collecting |= self.rooms.files.state.collect(shared, &mut budget);
        if let Some(tally) = &mut self.rooms.tally {
            self.collecting |= tally.state.collect(shared, &mut budget);
        }
    }

    /// Tells the rooms when this node becomes the leader or stops leading.
    fn lead(&mut self) {
        let leads = (self.consensus.leads() || self.is_classic_primary()).then(|| self.consensus.term());
        if std::mem::replace(&mut self.leads, leads) != leads {
            self.rooms.list_mut().for_each(|queue| queue.leads(leads));
        }
    }

    /// Puts the rooms' own operations into the log.
    pub(crate) fn propose_for_rooms(&mut self, now: Now) {
        for queue in self.rooms.list_mut() {
            while let Some(op) = queue.propose() {
                if queue.room() == Room::Cache {
                    self.cache_clients.share.charge(now.mono, 0, op.len() as u32);
                }
                self.consensus.append(queue.room(), op);
            }
        }
    }

    fn count(&mut self) {
        for output in &self.out {
            match output {
                Output::Send { bytes, .. } => {
                    self.counters.frames_sent += 1;
                    self.counters.frame_bytes_sent += bytes.len() as u64;
                }
                Output::Persist(_) => self.counters.persists += 1,
                _ => {}
            }
        }
    }

    fn has_work(&self) -> bool {
        !self.stopped
            && (self
                .rooms
                .list()
                .any(|queue| queue.has_work() && (queue.room() != Room::Store || !self.awaits_memory()))
                || self.working
                || self.cache_has_work()
                || self.sessions.has_runnable()
                || self.checkpoints.has_work() && !self.rooms.cache.state.owes_chunk()
                || self.collecting)
    }

    /// The deadline for the next [`Input::Tick`]; `Mono(0)` if more work is ready to run now.
    pub fn deadline(&self) -> Mono {
        match () {
            _ if self.stopped => Mono::MAX,
            _ if self.is_sql_lent() => self.consensus.deadline(),
            _ if self.has_work() => Mono(0),
            // Time-outs of replies and sessions are checked at each tick of consensus, which is often enough.
            _ => self.consensus.deadline().min(self.cache_deadline()),
        }
    }

    /// Takes one input and flushes.
    pub fn step(&mut self, now: Now, input: Input, out: &mut Vec<Output>) {
        self.take(now, input);
        self.flush(now, out);
    }

    pub(crate) fn checkpoint(&mut self, op: kv::Op) {
        self.out.push(Output::Checkpoint(op));
    }
}

/// Creates the node-local SQL state. Called at startup, and after the replicated state was replaced.
pub(crate) fn local(config: &Config) -> Local {
    let mut local = Local::new(config.slot)
        .with_held_max(config.limits.held_bytes_max)
        .with_budget(config.limits.budget.clone());
    local.piece_bytes = config.limits.writeset_piece_bytes;
    local.queues.imitates_mariadb = config.galera_compat;
    if config.single || config.has_dense_ids {
        local = local.with_dense_ids();
    }
    if !config.single {
        // A write waits for a silent node as long as that has its lease, and so does a search.
        local.queues.inquiries = Inquiries::new(config.slot, config.limits.lease);
        local.queues.inquiries.is_off = !config.limits.row_queues;
    }
    if config.limits.row_queues {
        local.queues.cluster = Member::new(crate::row_queues::patience(config));
    }
    local
}

/// Returns the hash seed for the rooms' hash maps. It is the same on all nodes.
pub(crate) fn map_key(config: &Config) -> u64 {
    u64::from_le_bytes(config.cluster.0[..8].try_into().expect("eight of sixteen bytes"))
}
