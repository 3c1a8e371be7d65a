//! The main loop of a node: collects ready inputs, passes them to the machine, and executes its outputs.
//!
//! All inputs that arrive during one round are handled as a batch in the next round. So the busier a node is,
//! the more transactions share a frame, a write and a sync. An idle node answers at once.
//! Invariants:
//! - The clock is read after an input is received, never before.
//! - Outputs are executed in order.
//! - The loop never waits for a disk, a peer or a client. While the disk queue is too long, requests and bulk
//!   frames are left in their bounded queues.
//!
//! A panic in the machine means that an invariant is broken, and stops the node.

mod control;
mod facts;
mod risk_file;
mod shortcut;
mod threads;
mod withhold;

pub use facts::{Probe, of_this_process};
pub use shortcut::{Seat, Shortcut};
pub use threads::{StepRunner, run_node};

use crate::clock::{Clock, Shifted};
use crate::disk::{Checkpoints, Contents, Files};
use crate::edge::cache::Outbox;
use crate::edge::files::mounted::Mounted;
use crate::events::Events;
use crate::exit::Exit;
use crate::inbox::{Asked, Doors, Inbox, Ready};
use crate::metrics::Steps;
use crate::peers::{NodeIdentity, Presence, Queue};
use crate::routes::Routes;
use crate::shim::{Fate, Shim};
use crate::turned_away::{self, TurnedAway};
use plait_base::Outlined;
use plait_base::{Bytes, Mono, Now, Slot};
use plait_replica::cache::{End, Then};
use plait_replica::trail::Trail;
use plait_replica::{
    Input, Lane, Output, Refusal, Replica, Reply, Request, SessionId, SqlStep, Stop, Ticket,
};
use std::collections::{HashMap, HashSet};
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// Placeholder session id for file requests, which have no session.
const FILES_SESSION: SessionId = SessionId(0);

/// The queues of outgoing frames, by peer and lane. `None` for this node's own slot.
pub type Queues = [Option<[Arc<Queue>; Lane::ALL.len()]>; 3];

/// The parts of a node.
pub struct Parts {
    pub slot: Slot,
    pub replica: Outlined<Replica>,
    pub clock: Shifted,
    pub files: Box<dyn Files>,
    pub checkpoints: Box<dyn Checkpoints>,
    pub contents: Box<dyn Contents>,
    pub mounted: Mounted,
    pub events: Events,
    pub queues: Queues,
    pub presence: Arc<Presence>,
    pub shim: Shim,
    pub me: Arc<NodeIdentity>,
    pub doors: Doors,
    pub inbox: Inbox,
    pub wake_inputs_max: usize,
    pub disk_queue_bytes_max: u64,
    pub shutdown_timeout: Duration,
    pub lines_dropped: Box<dyn Fn() -> u64 + Send>,
    pub cache: crate::config::Cache,
    pub files_classic: bool,
    pub probe: Option<Probe>,
}

/// A running node.
pub struct Drive {
    parts: Parts,
    routes: Routes,
    /// `facts_due` is when to refresh the server information shown to cache clients. `facts_for` is the leader at
    /// the last refresh.
    facts_due: Mono,
    facts_for: Option<Slot>,
    /// Where the answers for each client of the cache go.
    cache_clients: HashMap<u64, Outbox>,
    /// The cache's clients that are being told to go to the next primary.
    moving: HashSet<u64>,
    /// A subscriber is disconnected when more than this number of bytes wait for it.
    unread_bytes_max: usize,
    /// Runs the cache's steps; `None` if they run inside the machine. `stepped` is the step that has just run.
    runner: Option<StepRunner>,
    stepped: Option<threads::Stepped>,
    sql_stepped: Option<Outlined<Box<SqlStep>>>,
    steps: Steps,
    trail: Trail,
    turned_away: TurnedAway,
    withholding: withhold::Withholding,
    /// `None` on a simulated node.
    risk_file: Option<risk_file::RiskFile>,
    ready: Ready,
    news: Vec<Input>,
    out: Vec<Output>,
    requests: u64,
    began: Mono,
    /// Set while the node is stopping: the deadline for outstanding answers.
    stopping: Option<Instant>,
    timer: Pin<Box<Sleep>>,
    /// The machine's deadline for which the timer is set.
    timer_for: Mono,
    /// Set once the machine must not be used any more.
    exit: Option<Exit>,
}

impl Drive {
    pub fn new(parts: Parts) -> Drive {
        Drive {
            began: parts.clock.now().mono,
            parts,
            routes: Routes::default(),
            facts_due: Mono(0),
            facts_for: None,
            cache_clients: HashMap::new(),
            moving: HashSet::new(),
            unread_bytes_max: 0,
            runner: None,
            stepped: None,
            sql_stepped: None,
            steps: Steps::default(),
            trail: Trail::default(),
            turned_away: TurnedAway::default(),
            withholding: withhold::Withholding::default(),
            risk_file: None,
            ready: Ready::default(),
            news: Vec::new(),
            out: Vec::new(),
            requests: 0,
            stopping: None,
            timer: Box::pin(sleep_until(Instant::now())),
            timer_for: Mono(0),
            exit: None,
        }
    }

    /// Lets `runner`, if there is one, run the cache's steps and the long slices of SQL. The main loop then goes on during a long step.
    pub fn with_runner(mut self, runner: Option<StepRunner>) -> Drive {
        if runner.is_some() {
            self.parts.replica.lend_cache_steps();
            self.parts.replica.lend_sql_steps();
        }
        Drive { runner, ..self }
    }

    /// Runs the node until it stops. Then closes its files, unless the machine has panicked.
    pub async fn run(self) -> Exit {
        self.run_in(Seat::default()).await
    }

    /// Like [`run`](Self::run). Between two rounds, other threads can use the seat's [`Shortcut`].
    pub async fn run_in(self, seat: Seat) -> Exit {
        seat.put(self);
        let exit = loop {
            let eager = match seat.with(Drive::turn) {
                Ok(eager) => eager,
                Err(exit) => break exit,
            };
            if eager {
                // The machine has more work, but yield first so that new inputs can arrive.
                tokio::task::yield_now().await;
            }
            std::future::poll_fn(|cx| seat.with(|drive| drive.poll(cx, eager))).await;
        };
        let mut drive = seat.take();
        if !matches!(exit, Exit::Bug(_) | Exit::BadEntry { .. }) {
            drive.close_risk_file();
            drive.parts.files.close();
            drive.parts.checkpoints.close();
            drive.parts.contents.close();
        }
        exit
    }

    /// Runs one round and sets the timer. Returns true if the machine has more work, or the reason why it must stop.
    fn turn(&mut self) -> Result<bool, Exit> {
        // The machine is not used after a panic, because its state may be inconsistent.
        let exit = self.exit.clone().or_else(|| {
            catch_unwind(AssertUnwindSafe(|| self.round())).unwrap_or_else(|panic| {
                let why = panic_text(&*panic);
                Some(match self.parts.replica.at_work() {
                    Some(index) => Exit::BadEntry { index: index.0, why },
                    None => Exit::Bug(why),
                })
            })
        });
        if let Some(exit) = exit {
            return Err(self.exit.insert(exit).clone());
        }
        let deadline = self.parts.replica.deadline();
        // Setting the timer again may make it earlier by a rounding error, and that costs tokio a system call.
        let is_set = deadline == self.timer_for && !self.timer.is_elapsed() && self.stopping.is_none();
        if deadline != Mono(0) && !is_set {
            self.timer_for = deadline;
            let left = deadline.since(self.parts.clock.now().mono).min(Duration::from_secs(3600));
            let due = Instant::now() + left;
            let due =
                self.stopping.filter(|_| !self.parts.replica.is_sql_lent()).map_or(due, |end| end.min(due));
            self.timer.as_mut().reset(due);
        }
        Ok(deadline == Mono(0))
    }

    /// Ready when an input is ready or the deadline has come.
    fn poll(&mut self, cx: &mut Context<'_>, eager: bool) -> Poll<()> {
        while let Some(back) = self.runner.as_mut().and_then(|runner| runner.poll(cx)) {
            match back {
                threads::Back::Cache(stepped) => self.stepped = Some(stepped),
                threads::Back::Sql(step) => self.sql_stepped = Some(step),
            }
        }
        // While the store is lent, requests and bulk frames stay in their bounded queues.
        let is_lent = self.parts.replica.is_sql_lent() && self.sql_stepped.is_none();
        let open = !is_lent && self.parts.files.figures().queued_bytes < self.parts.disk_queue_bytes_max;
        let is_back = !is_lent && (self.stepped.is_some() || self.sql_stepped.is_some());
        let has_input = self.parts.inbox.poll(cx, &mut self.ready, open, self.parts.wake_inputs_max);
        if has_input || is_back || eager || self.timer.as_mut().poll(cx).is_ready() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// Runs one round of the main loop. Returns the exit reason if the node must stop.
    fn round(&mut self) -> Option<Exit> {
        let begin = self.parts.clock.now().mono;
        let mut ready = std::mem::take(&mut self.ready);
        let mut inputs = 0;
        if let Some(step) = self.sql_stepped.take() {
            self.parts.replica.end_sql_step(self.parts.clock.now(), step);
        }
        let is_lent = self.parts.replica.is_sql_lent();
        match self.stepped.take_if(|_| !is_lent) {
            Some(Ok(step)) => self.parts.replica.end_cache_step(self.parts.clock.now(), step),
            Some(Err(exit)) => return Some(exit),
            None => {}
        }
        for control in ready.control.extract_if(.., |_| !is_lent) {
            self.control(control);
        }
        for done in ready.done.drain(..) {
            match done.try_into() {
                Ok(input) => inputs += self.take(input),
                // Skip the remaining outputs: a reply could confirm data that was lost with the directory.
                Err(why) => return Some(self.directory_gone(why)),
            }
        }
        if !ready.presence.is_empty() {
            ready.presence.clear();
            let mut news = std::mem::take(&mut self.news);
            self.parts.presence.news(&mut news);
            for news in news.drain(..) {
                self.say_presence(&news);
                inputs += self.take(news);
            }
            self.news = news;
        }
        // All these inputs were received before the round began, so they can share one reading of the clock.
        let now = self.parts.clock.now();
        inputs += ready.frames.len() + ready.asked.len();
        for frame in ready.frames.drain(..) {
            self.parts.replica.take(now, frame);
        }
        self.parts.replica.set_traffic(self.parts.doors.traffic.read());
        for asked in ready.asked.drain(..) {
            self.asked(asked, now);
        }
        self.ready = ready;

        let deadline = self.parts.replica.deadline();
        if deadline <= now.mono {
            // Deadlines 0 (unfinished work) and 1 (first lease request) are not real times, so they are never late.
            if deadline > Mono(1) {
                self.steps.late(now.mono.since(deadline));
            }
            inputs += self.take(Input::Tick);
        }
        if !self.parts.replica.is_cache_lent() && !is_lent {
            self.renew_facts(now);
            self.unread_bytes_max = self.parts.replica.cache_server().config.unread_bytes_max;
        }
        let mut out = std::mem::take(&mut self.out);
        let flushed = self.parts.clock.now();
        self.parts.replica.flush(flushed, &mut out);
        if !is_lent {
            self.save_risks(flushed.mono);
        }
        self.trail.mark(flushed.mono, self.parts.replica.positions());
        let mut exit = None;
        for output in out.drain(..) {
            exit = exit.or(self.put_out(output));
        }
        self.out = out;
        if let Some((ticket, reply)) = self.withholding.due(now.mono) {
            self.answer(ticket, reply);
        }
        if let Some(counts) = self.turned_away.due(now.mono) {
            self.parts.events.note(self.parts.clock.now(), "clients_turned_away", counts);
        }
        if let Some((runner, step)) = self.runner.as_ref().zip(self.parts.replica.take_cache_step()) {
            runner.begin(step);
        }
        let leader = self.parts.replica.cache_primary();
        // During an election, keep reporting the last leader, as Sentinel does, so that clients retry there.
        if leader.is_some() || self.parts.replica.is_cut_off(now) {
            self.parts.doors.set_leader(leader);
        }
        self.parts.doors.set_primary(self.parts.replica.is_cache_primary(now));
        self.steps.note(self.parts.clock.now().mono.since(begin), inputs);
        if is_lent {
            return exit;
        }
        let exit = exit.or_else(|| self.stopped());
        if let (Some(runner), None) = (&self.runner, &exit)
            && let Some(step) = self.parts.replica.take_sql_step(self.parts.clock.now())
        {
            runner.begin_sql(step);
        }
        exit
    }

    fn take(&mut self, input: Input) -> usize {
        let now = self.parts.clock.now();
        self.parts.replica.take(now, input);
        1
    }

    fn asked(&mut self, asked: Asked, now: Now) {
        let input = match asked {
            Asked::Request { session, request, reply } => {
                self.requests += 1;
                let ticket = self.routes.add(session, reply);
                self.routes.stamp(ticket, now.mono);
                if self.stopping.is_some() {
                    let why = "it is stopping".to_owned();
                    return self.routes.answer(ticket, Reply::Refused(Refusal::NotPrimary { why }));
                }
                Input::Request { ticket, session, request }
            }
            Asked::Closed { session } => {
                self.routes.closed(session);
                self.cache_clients.remove(&session.0);
                self.moving.remove(&session.0);
                Input::Closed { session }
            }
            Asked::CacheOpened { client, input, to } => {
                self.cache_clients.insert(client.0, to);
                Input::Cache { client, input }
            }
            Asked::Cache { client, input } => Input::Cache { client, input },
            Asked::Files { request, call } => {
                self.requests += 1;
                let ticket = self.routes.add_call(call);
                let (session, request) = (FILES_SESSION, Request::Files(request));
                Input::Request { ticket, session, request }
            }
        };
        self.parts.replica.take(now, input);
    }

    fn put_out(&mut self, output: Output) -> Option<Exit> {
        match output {
            Output::Send { to, lane, bytes } => self.send(to, lane, bytes),
            Output::Persist(persist) => self.parts.files.submit(persist),
            Output::Read(read) => self.parts.files.read_range(read),
            Output::Checkpoint(op) => self.parts.checkpoints.submit(op),
            Output::Contents(op) => self.parts.contents.submit(op),
            Output::Invalidate(stale) => self.parts.mounted.invalidate(stale),
            Output::Reply { ticket, reply } => {
                if let Some(reply) = self.withholding.pass(|| self.parts.clock.now().mono, ticket, reply) {
                    self.answer(ticket, reply);
                }
            }
            Output::Hangup { session } => self.routes.hang_up(session),
            Output::Kill { connection } => {
                self.parts.doors.sql_places.get().inspect(|places| places.end(connection));
            }
            Output::Cache(sent) => {
                let (client, bytes_max) = (sent.client, self.unread_bytes_max);
                if sent.then == Then::Close(End::Moved) && self.cache_clients.contains_key(&client) {
                    self.moving.insert(client);
                }
                if self.cache_clients.get(&client).is_some_and(|to| !to.send(sent, bytes_max)) {
                    self.cache_clients.remove(&client);
                    let fields = vec![("client", client.to_string()), ("bytes", bytes_max.to_string())];
                    self.parts.events.note(self.parts.clock.now(), "cache_client_too_slow", fields);
                }
            }
            Output::CacheLoss(loss) => self.parts.events.keep_loss(loss),
            Output::Event(event) => {
                let now = self.parts.clock.now();
                if event.class() == plait_replica::event::Class::State {
                    // An empty node gets its boot epoch when it joins. Joining emits a state event, so refresh the epoch here.
                    self.parts.me.set_epoch(self.parts.replica.epoch());
                    self.parts.me.set_protocol(self.parts.replica.versions().protocol);
                }
                self.trail.note(now.mono, &event);
                self.parts.events.add(now, event);
            }
            Output::Stop(Stop::Reseed { why }) => return Some(Exit::Reseed(why)),
            Output::Stop(Stop::Outdated { why }) => return Some(Exit::WrongState(why)),
            Output::Stop(Stop::Disk { why }) => {
                return Some(Exit::Environment(format!(
                    "the disk failed: {why}; nothing more can be acknowledged here. Make room or repair it, then start \
                     the node again: it goes on from what is on disk"
                )));
            }
        }
        None
    }

    fn answer(&mut self, ticket: Ticket, mut reply: Reply) {
        if let Reply::Store(Ok(plait_sql::Reply { seqno: Some(seqno), .. })) = &reply
            && let Some(asked) = self.routes.stamped(ticket)
        {
            self.trail.answered(seqno.0, asked, self.parts.clock.now().mono);
        }
        if self.turned_away.count(&reply) {
            let (me, shim) = (self.parts.slot, &self.parts.shim);
            turned_away::name_cuts(&mut reply, me.others().filter(|to| shim.rule(*to).cut));
        }
        self.routes.answer(ticket, reply);
    }

    fn send(&mut self, to: Slot, lane: Lane, bytes: Bytes) {
        let Some(queues) = &self.parts.queues[to.at()] else {
            panic!("no node sends to itself, and {to} did");
        };
        let queue = &queues[lane.at()];
        match self.parts.shim.pass(to, lane, bytes.len(), Instant::now()) {
            Fate::Goes => queue.push(None, bytes),
            Fate::Held(due) => queue.push(Some(due), bytes),
            Fate::Lost => {}
        }
    }

    fn say_presence(&mut self, news: &Input) {
        let now = self.parts.clock.now();
        match news {
            Input::Up { peer } => self.parts.events.note(now, "peer_up", vec![("peer", peer.to_string())]),
            Input::Down { peer } => {
                self.parts.events.note(now, "peer_down", vec![("peer", peer.to_string())])
            }
            _ => {}
        }
    }

    fn directory_gone(&mut self, why: String) -> Exit {
        tracing::error!("{why}; nothing more is acknowledged here, and this node ends");
        self.parts.events.note(self.parts.clock.now(), "data_directory_gone", vec![("why", why.clone())]);
        Exit::DirectoryGone(why)
    }

    fn stopped(&self) -> Option<Exit> {
        let end = self.stopping?;
        let is_moving = self.parts.replica.is_moving_cache_clients() || !self.moving.is_empty();
        let busy = self.routes.waiting() > 0 || self.parts.replica.hands_over() || is_moving;
        (!busy || Instant::now() >= end).then_some(Exit::Done)
    }
}

/// The message of a panic.
fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_else(|| "a panic without words".to_owned())
}
