//! A step of the cache: all work on its keys and for its clients, as a value that is separate from the node.
//!
//! One command, one call of a Lua library or one change from the log can take seconds, and cannot pause. So the node
//! lends the keys, the clients and all that waits for them to a step. Meanwhile it goes on with heartbeats, leases, SQL
//! and files, and collects the inputs for the next step.
//! Invariant: a step depends only on what it was given. For the cache, a slow step is the same as a paused process,
//! so no rule of safety depends on how long it takes.
//! Not here: when a step is due (`cache_clients`), and on which thread it runs (the host).

use crate::api::{CacheInput, CacheMode};
use crate::cache_room::Lent;
use plait_base::rare::{self, Site};
use plait_base::{Index, Mono, Now};
use plait_cache::zoo::{self, Bug};
use plait_cache::{Door, Loss, Pipeline, Role, Sent, Server};
use std::time::Duration;

const FORCED_DELAY: Duration = Duration::from_millis(4);

/// Something that has happened to one client.
pub(crate) enum Arrival {
    Input(CacheInput),
    /// Commands of a client that sends requests with tickets. It needs no login.
    Request {
        door: Door,
        commands: Pipeline,
    },
}

/// What the node knows when a step begins.
pub(crate) struct Terms {
    pub now: Now,
    pub mode: CacheMode,
    pub leads: bool,
    /// True if the node may be the primary. It was checked after all the step's commands had arrived.
    pub may_serve: bool,
    /// True if the node is about to give its leadership to another one.
    pub hands_over: bool,
    /// True if a tick has passed since the last step.
    pub ticked: bool,
    /// If this node is not the primary, it refuses the commands that arrived up to this time.
    pub refuses_until: Option<Mono>,
    /// Clients of the replica's port that have waited too long for permission to read.
    pub refused: Vec<u64>,
    /// Time since the last step during which the process did not run.
    pub frozen: Duration,
    /// Budget for the log's orders.
    pub budget: u32,
    /// Budget for the clients; `None` if the cache has used up its share of the node's time.
    pub share: Option<u32>,
    pub batch_bytes_max: usize,
    pub headroom: plait_base::Headroom,
}

/// The results of a step, apart from its changes to the keys.
#[derive(Default)]
pub(crate) struct Results {
    pub was_primary: bool,
    /// Part of [`Terms::share`] that was used.
    pub spent: u32,
    /// True if memory of removed keys remains to be freed.
    pub frees: bool,
    pub losses: Vec<Loss>,
    pub sent: Vec<Sent>,
    /// Only in [`CacheMode::Checked`]: the time at which a step with `DEBUG SLEEP` ends.
    pub ends: Option<Mono>,
}

/// The cache with the work that waits for it. See [`Replica::lend_cache_steps`](crate::Replica::lend_cache_steps).
pub struct CacheStep {
    pub(crate) lent: Lent,
    pub(crate) server: Box<Server>,
    pub(crate) arrivals: Vec<(Mono, u64, Arrival)>,
    pub(crate) terms: Terms,
    pub(crate) results: Results,
}

impl CacheStep {
    /// True if the step continues a long script or transaction.
    pub fn is_long(&self) -> bool {
        self.server.is_suspended()
    }

    /// The log entry that is being applied. After a panic, this is the entry that caused it.
    pub fn at_work(&self) -> Option<Index> {
        self.lent.at_work
    }

    /// Does the work. Call it once. A script or transaction that has used up its budget gets another one as long
    /// as `goes_on` returns true. Scripts need all steps of a node to run on the same thread.
    pub fn run(&mut self, goes_on: impl FnMut() -> bool) {
        self.server.set_headroom(&self.lent.cache, self.terms.headroom);
        self.take_arrivals();
        self.follow_log();
        let Terms { now, mode, may_serve, ticked, refuses_until, budget, .. } = self.terms;
        let (server, cache) = (&mut *self.server, &mut *self.lent.cache);
        let is_held_up = cache.has_resigned() || cache.is_late(now.mono) && mode != CacheMode::Classic;
        let role = if may_serve && !is_held_up { Role::Primary } else { Role::Replica };
        self.results.was_primary = role == Role::Primary;
        if let Some(until) = refuses_until.filter(|_| role != Role::Primary) {
            server.refuse(cache, until);
        }
        if ticked {
            server.close_idle(cache, now.mono);
        }
        self.results.losses = server.catch_up(cache);
        self.serve(role, goes_on);

        let (server, cache) = (&mut *self.server, &mut *self.lent.cache);
        // While an earlier wave is being committed, this one keeps growing. More commands then share each sync.
        let is_next = cache.wave() == cache.settled() + 1;
        cache.end_wave(now.mono, role != Role::Primary || is_next && server.waits_for(cache.wave()));
        if mode == CacheMode::Checked {
            self.results.ends = server.take_sleep();
            if rare::forced(Site::CacheStepLate) {
                self.results.ends.get_or_insert(now.mono + FORCED_DELAY);
            }
        }
        self.results.sent = server.release(cache);
        if self.terms.hands_over && server.may_move_clients(cache) {
            self.results.sent.extend(server.move_clients(cache, now.mono));
        }
        self.lent.export(budget);
    }

    fn take_arrivals(&mut self) {
        let (server, cache) = (&mut *self.server, &mut *self.lent.cache);
        server.was_frozen(self.terms.frozen);
        for (at, id, arrival) in self.arrivals.drain(..) {
            match arrival {
                Arrival::Input(CacheInput::Open { door, address, local, barred }) => {
                    server.open(at, id, door, address, local);
                    if let Some(barred) = barred {
                        server.bar_password(id, *barred);
                    }
                }
                Arrival::Input(CacheInput::Commands(commands)) => server.receive(at, id, commands),
                Arrival::Input(CacheInput::Drained) => server.drained(id),
                Arrival::Input(CacheInput::Closed) => server.close(cache, id),
                Arrival::Request { door, commands } => {
                    if server.door(id) != Some(door) {
                        server.close(cache, id);
                        server.open(at, id, door, "local".to_owned(), String::new());
                        server.trust(cache, id);
                    }
                    server.receive(at, id, commands);
                }
            }
        }
        self.terms.refused.iter().for_each(|id| server.refuse_one(cache, *id));
    }

    fn follow_log(&mut self) {
        if self.lent.follow_role() {
            self.lent.cache.batch_bytes_max = self.terms.batch_bytes_max;
            if self.terms.mode == CacheMode::Checked {
                self.lent.cache.keep_shadow();
            }
        }
        if may_apply(&self.server, &self.lent.cache, self.terms.leads) {
            self.lent.obey(rare::cut(Site::CacheApplyCut, self.terms.budget));
        }
    }

    /// Frees memory and runs the clients' commands, within the cache's share.
    fn serve(&mut self, role: Role, mut goes_on: impl FnMut() -> bool) {
        let Terms { now, mode, ticked, budget, share, .. } = self.terms;
        let (server, cache) = (&mut *self.server, &mut *self.lent.cache);
        // The primary needs no read index: it has the newest keys, and holds answers until changes are committed.
        if role == Role::Primary || mode == CacheMode::Classic || zoo::on(Bug::ReplicaReadsAtOnce) {
            server.take_arrived().into_iter().for_each(|id| server.may_read(id));
        }
        let share = share.unwrap_or(0);
        let mut left = [share; 2];
        self.results.frees = plait_base::room::Replicated::work(cache, &mut left[0]);
        // Without clients, the server runs only after ticks, to expire keys and update its clock.
        let is_needed = ticked || server.clients() > 0 || server.is_suspended();
        if share > 0 && is_needed && !cache.is_between() {
            server.run(cache, now, role, &mut left[1]);
            while server.is_suspended() && server.has_work(cache, role) && goes_on() {
                server.run(cache, now, role, &mut { budget });
            }
        }
        self.results.spent = left.iter().map(|left| share - left).sum();
    }
}

/// Returns false while a replica runs a long script or transaction, because the keys must not change during that
/// time.
pub(crate) fn may_apply(server: &Server, cache: &plait_cache::Cache, leads: bool) -> bool {
    leads || cache.is_between() || !server.is_occupied()
}
