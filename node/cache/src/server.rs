//! Serves the clients of one node: runs their commands in turn, and releases each answer once it may be sent.
//!
//! Not here: sockets (the host), and which node is the primary (`replica`).

mod access;
mod clock;
mod journal;
mod memory;
mod moving;
mod pause;
pub(crate) mod push;
mod replies;
mod standalone;
mod transaction;
mod wait;

pub(crate) mod functions;
pub(crate) mod scripts;

pub use journal::{BatchId, CommandRun, JournalEntry, KeysPosition};
pub use moving::RESUME;
pub(crate) use moving::Resuming;
pub use replies::{End, Sent, Then};
pub use standalone::{CommandScope, Standalone};
pub(crate) use transaction::Rollback;

use crate::args::{Args, Pipeline, is};
use crate::batch::Message;
use crate::cache::{Cache, OPEN_BYTES_MAX};
use crate::client::{BarredPassword, Client, Door};
use crate::command::{Cx, Row, flag};
use crate::config::Config;
use crate::evict::Candidate;
use crate::facts::Facts;
use crate::fail::{Done, Fail, NOT_LOGGED_IN};
use crate::keyspace::DATABASES;
use crate::measure::{Caller, Measures};
use crate::table;
use crate::tracking::Tracking;
use crate::users::{Context, DEFAULT, Users};
use crate::value::Blob;
use crate::zoo::{self, Bug};
use clock::Clock;
use plait_base::{Budget, Draws, Headroom, Index, Mono, Now};
use plait_wire::resp::Reply;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// Space that is reserved for each answer of a pipeline, in bytes.
const SHORT_ANSWER_BYTES: usize = 16;
/// The uncommitted changes may have one such part of the cluster's lowest budget.
const OPEN_PARTS: u64 = 64;
/// They may also have only one such part of the disks' headroom.
const OPEN_HEADROOM_PARTS: u64 = 16;

/// Role of this node in the cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Primary,
    Replica,
}

/// Counters since the start of the node.
#[derive(Debug, Default, Clone)]
pub struct Stats {
    pub commands: u64,
    pub connections: u64,
    pub changes: u64,
    pub expired: u64,
    pub evicted: u64,
    pub hits: u64,
    pub misses: u64,
    /// `bytes_in` counts the bytes received from clients, and `bytes_out` the bytes sent to them.
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// Peak memory use of the keys, in bytes.
    pub peak: u64,
    pub errors: BTreeMap<String, u64>,
    pub calls: BTreeMap<&'static str, u64>,
    /// Acknowledged writes to `async` databases that were lost when a primary lost its role.
    pub lost: u64,
}

pub(crate) type Listeners = BTreeMap<Blob, BTreeSet<u64>>;

#[derive(Debug)]
pub struct Server {
    pub(crate) clients: BTreeMap<u64, Box<Client>>,
    /// Queue of the clients on the primary's port whose commands can run.
    ready: VecDeque<u64>,
    /// Clients on the replica's port that have sent commands. Clients in `arrived` wait for permission to read;
    /// clients in `readers` may read now.
    arrived: Vec<u64>,
    readers: VecDeque<u64>,
    /// Clients whose answers are held back, ordered by the wave of changes that must be committed first.
    held: BTreeSet<(u64, u64)>,
    /// Clients that have left for the next primary: the commands that they take along, and whether they had logged in.
    moved: BTreeMap<u64, (Reply, bool)>,
    missed: Option<moving::Missed>,
    pub(crate) waiting: wait::Waiting,
    pub(crate) scripts: scripts::Scripts,
    pause: pause::Pause,
    pub(crate) channels: Listeners,
    pub(crate) patterns: Listeners,
    pub(crate) shard_channels: Listeners,
    /// Clients that have called `MONITOR`, and so see all commands.
    pub(crate) monitors: BTreeSet<u64>,
    pub(crate) tracking: Tracking,
    pub(crate) users: Users,
    /// Messages that wait to be delivered to the clients of this node.
    pub(crate) local_messages: Vec<Message>,
    pub config: Config,
    /// Version of the replicated settings from which `config` was made.
    settings_version: Option<u64>,
    pub stats: Stats,
    pub measures: Measures,
    pub facts: Facts,
    /// The budget of the node's memory.
    pub budget: Budget,
    /// The headroom of the disks, and the memory that the keys took when it was set.
    headroom: Headroom,
    used_at_headroom: u64,
    /// For each follower, the last log entry on its disk; `None` if the follower does not answer.
    pub followers: [Option<Index>; 2],
    /// True if a client has requested a new primary with `FAILOVER`. The caller resets this flag.
    pub wants_failover: bool,
    /// Role of this node in the present round of commands.
    pub(crate) role: Role,
    /// `at` is the start time of the current round of commands. `started` is the start time of the first round.
    pub(crate) at: Now,
    started: Option<Mono>,
    /// True if more than `maxmemory` is used and nothing can be evicted.
    pub(crate) is_full: bool,
    /// True if the measured memory lets no data grow. That does not begin while a checkpoint keeps old values.
    is_exhausted: bool,
    pub(crate) candidates: Vec<Candidate>,
    /// Memory use when eviction last stopped, in bytes.
    pub(crate) used_after_eviction: u64,
    pub(crate) draws: Draws,
    clock: Clock,
    /// No command runs and no answer leaves before this time.
    asleep: Option<Mono>,
    sent: Vec<Sent>,
    /// `None` outside the simulator.
    journal: Option<Vec<JournalEntry>>,
}

impl Server {
    /// Creates a server. `seed` must be different for each node and each restart.
    pub fn new(seed: u64) -> Server {
        Server {
            clients: BTreeMap::new(),
            ready: VecDeque::new(),
            arrived: Vec::new(),
            readers: VecDeque::new(),
            held: BTreeSet::new(),
            moved: BTreeMap::new(),
            missed: None,
            waiting: wait::Waiting::default(),
            scripts: scripts::Scripts::default(),
            pause: pause::Pause::default(),
            channels: Listeners::new(),
            patterns: Listeners::new(),
            shard_channels: Listeners::new(),
            monitors: BTreeSet::new(),
            tracking: Tracking::default(),
            users: Users::default(),
            local_messages: Vec::new(),
            config: Config::default(),
            settings_version: None,
            stats: Stats::default(),
            measures: Measures::default(),
            facts: Facts::default(),
            budget: Budget::default(),
            headroom: Headroom::default(),
            used_at_headroom: 0,
            followers: [None; 2],
            wants_failover: false,
            role: Role::Replica,
            at: Now::default(),
            started: None,
            is_full: false,
            is_exhausted: false,
            candidates: Vec::new(),
            used_after_eviction: u64::MAX,
            draws: Draws::new(seed, "cache", 0),
            clock: Clock::default(),
            asleep: None,
            sent: Vec::new(),
            journal: None,
        }
    }

    /// A client has connected. `address` and `local` are the two ends of its connection.
    pub fn open(&mut self, now: Mono, id: u64, door: Door, address: String, local: String) {
        self.stats.connections += 1;
        self.record(|| JournalEntry::Opened { client: id });
        let mut client = Client::new(id, door, address, local, now);
        client.user = self.users.newcomer().cloned();
        client.moves = door == Door::Primary;
        self.clients.insert(id, Box::new(client));
    }

    /// Call it before the client's first command.
    pub fn bar_password(&mut self, id: u64, barred: BarredPassword) {
        if let Some(client) = self.clients.get_mut(&id) {
            client.barred_password = Some(barred);
        }
    }

    /// Logs a client in as the user `default`. The caller has checked its credentials. They are unknown here, so the
    /// client can't move to another primary.
    pub fn trust(&mut self, cache: &mut Cache, id: u64) {
        self.refresh(cache);
        if let Some(client) = self.clients.get_mut(&id) {
            (client.user, client.moves) = (self.users.get(DEFAULT).cloned(), false);
        }
    }

    /// Number of connected clients.
    pub fn clients(&self) -> usize {
        self.clients.len()
    }

    /// The port that a client connected to; `None` if the client is unknown.
    pub fn door(&self, id: u64) -> Option<Door> {
        let moved = || self.moved.contains_key(&id).then_some(Door::Primary);
        self.clients.get(&id).map(|client| client.door).or_else(moved)
    }

    /// Accepts commands from a client. Further commands may be passed in once the client is idle
    /// ([`Then::Idle`]).
    pub fn receive(&mut self, now: Mono, id: u64, commands: Pipeline) {
        let Some(client) = self.clients.get_mut(&id) else { return self.add_to_moved(id, &commands) };
        self.stats.bytes_in += commands.bytes.len() as u64;
        client.received = commands.bytes.len();
        (client.input, client.busy, client.last, client.unread) = (commands, true, now, 0);
        match client.door {
            Door::Primary => self.ready.push_back(id),
            Door::Replica => self.arrived.push(id),
        }
    }

    /// Removes a client that has disconnected.
    pub fn close(&mut self, cache: &mut Cache, id: u64) {
        self.moved.remove(&id);
        if let Some(mut client) = self.clients.remove(&id) {
            self.record(|| JournalEntry::Closed { client: id });
            self.forget(cache, &mut client);
            self.scripts.keep(client);
        }
    }

    fn forget(&mut self, cache: &mut Cache, client: &mut Client) {
        self.unblock(cache, client);
        self.unwatch(cache, client);
        self.stop_tracking(cache, client);
        self.monitors.remove(&client.id);
        self.held.remove(&(client.depends_on, client.id));
        self.stop_listening(client);
    }

    /// True if commands can run at once on a node with this role.
    pub fn has_work(&self, cache: &Cache, role: Role) -> bool {
        let is_ready = !self.readers.is_empty() || role == Role::Primary && !self.ready.is_empty();
        self.asleep.is_none() && (self.is_suspended() || is_ready && !cache.is_full())
    }

    /// True if the passing of time alone can give the server work soon: commands wait, or keys may expire or be evicted.
    pub fn needs_ticks(&self, cache: &Cache) -> bool {
        !self.ready.is_empty()
            || self.is_paused()
            || self.has_waiting_writers()
            || self.config.maxmemory > 0 && Server::used_memory(cache) > self.config.maxmemory
            || (0..DATABASES).any(|db| cache.keyspace().db(db).expiring().0 > 0)
    }

    /// True if a script or transaction has used up its budget, and continues at the next [`run`](Self::run).
    pub fn is_suspended(&self) -> bool {
        self.scripts.is_waiting()
    }

    /// True while other clients must wait for an unfinished script or transaction. The log must not change the
    /// keys meanwhile; a change aborts the script or transaction.
    pub fn is_occupied(&self) -> bool {
        self.scripts.is_waiting() && self.busy().is_none()
    }

    /// Runs nothing until `time` has passed.
    pub(crate) fn sleep(&mut self, time: Duration) {
        self.asleep = Some(self.at.mono + time);
        self.measures.sleeps(time);
    }

    /// Ends the sleep that `DEBUG SLEEP` has begun, and returns the time at which it would have ended.
    pub fn take_sleep(&mut self) -> Option<Mono> {
        self.asleep.take()
    }

    /// Takes the clients that have sent commands to the replica's port. Their commands run only after a call to
    /// [`may_read`](Self::may_read).
    pub fn take_arrived(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.arrived)
    }

    /// Lets a client of the replica's port read. The caller has checked that this node is up to date: it has
    /// every write acknowledged before the client's commands arrived.
    pub fn may_read(&mut self, id: u64) {
        self.readers.push_back(id);
    }

    /// Runs commands of the ready clients until the budget is used up. A command costs about one unit.
    pub fn run(&mut self, cache: &mut Cache, now: Now, role: Role, budget: &mut u32) {
        if role == Role::Primary && self.role != role {
            self.begin_to_keep_messages(cache, now.mono);
        }
        (self.at, self.role) = (now, role);
        self.forget_old_messages();
        self.started.get_or_insert(now.mono);
        self.measures.begin_step();
        self.measures.rate.note(now.mono, self.stats.commands);
        self.stats.peak = self.stats.peak.max(Server::used_memory(cache));
        self.refresh(cache);
        let on_disk = self.headroom.bytes.max(self.headroom.reserve_bytes) / OPEN_HEADROOM_PARTS;
        cache.open_bytes_max = self.budget.part(OPEN_PARTS).min(on_disk).min(OPEN_BYTES_MAX as u64) as usize;
        self.is_exhausted = self.budget.is_exhausted() && (self.is_exhausted || !self.budget.is_freeing());
        self.scripts.compiled_bytes_max = self.budget.part(scripts::COMPILED_PARTS);
        let own_time = self.clock.read(now, cache.time());
        let time =
            if role == Role::Primary || zoo::on(Bug::ExpiryByOwnClock) { own_time } else { cache.time() };
        if self.asleep.is_some_and(|until| now.mono < until) {
            return;
        }
        self.asleep = None;
        self.check_pause(now.mono);
        let was_suspended = self.is_suspended();
        self.go_on_with_script(cache, budget);
        if self.is_occupied() {
            return;
        }
        if was_suspended && (self.measures.stopwatch)() >= self.measures.step_ends && !self.is_suspended() {
            // `time` is old after a long script, so the next command must not run with it.
            *budget = 0;
        }
        self.record(|| JournalEntry::Round { at: now.mono, role, position: cache.position(), time });
        if role == Role::Primary && !self.is_paused() {
            self.expire_keys(cache, time, budget);
            self.make_room(cache, time, self.config.maxmemory);
        }
        if role == Role::Replica || !self.is_paused() {
            // The log or an eviction has changed keys, so blocked commands may continue.
            self.wake(cache, None, time);
        }
        while *budget > 0
            && (!cache.is_full() || self.scripts.is_waiting())
            && self.asleep.is_none()
            && let Some(id) = self.next_client(role)
        {
            let Some(mut client) = self.clients.remove(&id) else { continue };
            self.run_client(cache, &mut client, time, budget);
            self.put_back(cache, client);
        }
        self.time_out(cache);
        self.invalidate(cache, None);
        self.shrink_tracking(cache);
    }

    /// Runs one client's commands until a command has to wait.
    fn run_client(&mut self, cache: &mut Cache, client: &mut Client, time: u64, budget: &mut u32) {
        let role = client.role();
        let mut input = std::mem::take(&mut client.input);
        client.spare_bytes = self.spare_bytes();
        client.out.bytes.reserve(input.left().min(*budget as usize) * SHORT_ANSWER_BYTES);
        while *budget > 0
            && client.blocked.is_none()
            && !client.closes
            && !client.has_much_to_read()
            && self.asleep.is_none()
            && let Some(args) = input.take_next()
        {
            if self.holds_back(cache, client, args) {
                input.taken -= 1;
                break;
            }
            *budget -= 1;
            self.scripts.budget = *budget;
            let waits_until = client.waits_until.take();
            match client.resuming.is_some() || is(&args[0], RESUME) {
                true => self.resume(cache, client, role, time, args),
                false => self.run_command(cache, client, role, time, args),
            }
            *budget = self.scripts.budget;
            if self.scripts.of(client.id).is_some() {
                client.is_paused = true;
                input.taken -= 1;
                break;
            }
            if let Some(blocked) = &mut client.blocked {
                blocked.until = waits_until.or(blocked.until);
                self.block(cache, client, None);
            }
            if self.asleep.is_none() {
                self.wake(cache, Some(client), time);
            }
            self.invalidate(cache, Some(client));
        }
        client.input = input;
    }

    /// Time since the server first became ready to run commands.
    pub(crate) fn uptime(&self) -> Duration {
        self.at.mono.since(self.started.unwrap_or(self.at.mono))
    }

    /// Reloads the replicated settings if they have changed.
    pub(crate) fn refresh(&mut self, cache: &mut Cache) {
        if self.settings_version != Some(cache.keyspace().settings_version) {
            self.settings_version = Some(cache.keyspace().settings_version);
            self.config.refresh(cache.keyspace());
            self.refresh_users(cache);
        }
    }

    fn next_client(&mut self, role: Role) -> Option<u64> {
        let reader = self.readers.pop_front();
        reader.or_else(|| if role == Role::Primary { self.ready.pop_front() } else { None })
    }

    fn run_command(&mut self, cache: &mut Cache, client: &mut Client, role: Role, now: u64, args: Args) {
        self.stats.commands += 1;
        cache.keyspace.changed.by = 0;
        self.is_full = role == Role::Primary && !self.is_paused() && !self.has_room(cache, now);
        let gathered = cache.gathered_bytes();
        if client.woken_by.is_none() {
            // A client must receive the invalidation for an evicted key before its next answer.
            self.invalidate(cache, Some(client));
        }
        cache.keyspace.changed.by = client.id;
        let three = client.out.three;
        let mut out = std::mem::replace(&mut client.out, Reply::new(three));
        let start = out.bytes.len();
        out.allow(client.spare_bytes);
        let mut refused = true;
        let result = self.admit(client, role, args).and_then(|row| {
            client.last_command = Some(row);
            if client.queued.is_some() && !row.has(flag::IN_MULTI) {
                return self.queue(cache, client, row, args, &mut out);
            }
            refused = false;
            let may_block = true;
            let mut cx = Cx { cache, server: self, client, role, now, wrote: [0; 2], may_block, flags: 0 };
            let done = Server::perform(&mut cx, row, args, &mut out);
            if cx.wrote[0] > 0 && self.scripts.of(client.id).is_none() {
                client.wrote_async(cache.wave());
            }
            done
        });
        if let Some(waiting) = self.scripts.of(client.id) {
            waiting.before = out.bytes.split_off(start);
            client.out = out;
            return;
        }
        if let Err(mut fail) = result {
            if is(&args[0], "exec") && client.queued.take().is_some() {
                // `EXEC` was refused and has not run, so the transaction ends here.
                self.unwatch(cache, client);
                fail = fail.discards_transaction();
            } else if let Some(queued) = client.queued.as_mut().filter(|_| refused) {
                queued.failed = true;
            }
            self.fail(&fail, &mut out, start);
        }
        self.record_run(cache, client, now, args, &out.bytes[start..]);
        client.end_command(args, out, start);
        if cache.gathered_bytes() > gathered && !self.is_paused() {
            cache.keyspace.changed.by = 0;
            self.keep_to_share(cache, now);
        }
    }

    /// Runs a command that has passed the checks in `admit`, and measures its duration.
    fn perform(cx: &mut Cx, row: &'static Row, args: Args, out: &mut Reply) -> Done {
        let outer = std::mem::replace(&mut cx.flags, row.flags);
        cx.before_command(row, args);
        let begin = (cx.server.measures.stopwatch)();
        let start = out.bytes.len();
        let mut done = cx.admit_memory(row, args).and_then(|()| (row.run)(cx, args, out));
        done = done.and_then(|()| cx.admit_transaction(row));
        if out.is_too_large()
            && row.has(flag::READ)
            && !row.has(flag::WRITE)
            && cx.client.context == Context::Toplevel
        {
            done = Err(cx.server.no_memory("The answer", "Ask for less at once"));
        }
        let has_failed = done.is_err() || out.bytes.get(start) == Some(&b'-');
        cx.flags = outer;
        if !row.has(flag::WHILE_BUSY) {
            cx.client.depends_on = cx.client.depends_on.max(cx.cache.barrier());
        }
        match cx.server.scripts.of(cx.client.id) {
            Some(waiting) => waiting.measure_later(row, args, begin),
            None => Server::end_perform(cx, row, args, begin, has_failed),
        }
        done
    }

    pub(crate) fn end_perform(cx: &mut Cx, row: &'static Row, args: Args, begin: Mono, has_failed: bool) {
        cx.after_command(row, args);
        let end = cx.server.check_time();
        // A blocked command will run again, and is counted then.
        if cx.client.blocked.is_none() {
            let caller = Caller { address: &cx.client.address, name: &cx.client.name, now: cx.now };
            let Server { measures, config, .. } = &mut *cx.server;
            measures.ran(config, row, args, end.since(begin), has_failed, caller);
        }
    }

    /// Reads the stopwatch, and takes away the remaining budget if this step has used up its time.
    pub(crate) fn check_time(&mut self) -> Mono {
        let now = (self.measures.stopwatch)();
        if now >= self.measures.step_ends {
            self.scripts.budget = 0;
        }
        now
    }

    /// Replaces a command's output with its error.
    pub(crate) fn fail(&mut self, fail: &Fail, out: &mut Reply, start: usize) {
        self.count_error(fail.0.split(' ').next().unwrap_or_default());
        let was_too_large = out.is_too_large();
        out.bytes.truncate(start);
        if was_too_large {
            out.bytes.shrink_to_fit();
        }
        out.error(fail.0.as_bytes());
    }

    pub(crate) fn count_error(&mut self, code: &str) {
        *self.stats.errors.entry(code.to_owned()).or_default() += 1;
    }

    /// Finds a command, and checks that this client may run it here and now.
    pub(crate) fn admit(&mut self, client: &Client, role: Role, args: Args) -> Result<&'static Row, Fail> {
        let admitted = self.check(client, role, args);
        if admitted.is_err()
            && let Some(row) = table::named(args)
        {
            self.measures.refused(row);
        }
        admitted
    }

    fn check(&mut self, client: &Client, role: Role, args: Args) -> Result<&'static Row, Fail> {
        let row = table::find(args)?;
        if client.user.is_none() && !row.has(flag::NO_AUTH) {
            return Err(NOT_LOGGED_IN);
        }
        self.permit(client, row, args)?;
        let is_toplevel = client.context == Context::Toplevel;
        if is_toplevel && client.only_listens() && !row.has(flag::WHILE_LISTENING) {
            return Err(Fail::from(format!(
                "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this \
                 context",
                table::full_name(table::number(row))
            )));
        }
        if client.monitors && row.has(flag::READ | flag::WRITE | flag::MAY_WRITE) {
            return Err(Fail::new("ERR Replica can't interact with the keyspace"));
        }
        if let Some(busy) = self.busy().filter(|_| !row.has(flag::WHILE_BUSY)) {
            return Err(busy);
        }
        if row.has(flag::WRITE) {
            self.check_writes(role)?;
        }
        let is_overcautious = zoo::on(Bug::FullCacheRefusesAll) && row.has(flag::READ | flag::WRITE);
        if (row.has(flag::GROWS) || is_overcautious) && self.is_full {
            return Err(self.out_of_memory());
        }
        Ok(row)
    }

    /// Runs a command nested in another command, and writes the nested command's answer or error.
    pub(crate) fn call(cx: &mut Cx, args: Args, out: &mut Reply) {
        let start = out.bytes.len();
        let admitted = cx.server.admit(cx.client, cx.role, args);
        if let Err(fail) = admitted.and_then(|row| Server::perform(cx, row, args, out)) {
            cx.note_failure(&fail);
            cx.server.fail(&fail, out, start);
        }
    }

    /// Removes expired keys.
    fn expire_keys(&mut self, cache: &mut Cache, now: u64, budget: &mut u32) {
        let begin = (self.measures.stopwatch)();
        cache.keyspace.changed.by = 0;
        for db in 0..DATABASES {
            while *budget > 0
                && self.config.expires
                && !zoo::on(Bug::ExpiredKeyStays)
                && let (_, Some((at, key))) = cache.keyspace().db(db).expiring()
                && at <= now
            {
                *budget -= 1;
                let key = key.clone();
                self.with_nobody(cache, now, |cx| cx.expire(db, &key));
            }
        }
        let time = (self.measures.stopwatch)().since(begin);
        self.measures.took(&self.config, "expire-cycle", time, now);
        self.wake(cache, None, now);
    }

    /// Runs work that no client has requested.
    pub(crate) fn with_nobody<T>(
        &mut self,
        cache: &mut Cache,
        now: u64,
        work: impl FnOnce(&mut Cx) -> T,
    ) -> T {
        let mut nobody = Client::new(0, Door::Primary, String::new(), String::new(), Mono(0));
        let (role, client) = (Role::Primary, &mut nobody);
        work(&mut Cx { cache, server: self, client, role, now, wrote: [0; 2], may_block: false, flags: 0 })
    }
}
