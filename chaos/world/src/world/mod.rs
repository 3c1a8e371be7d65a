//! The simulated world: three real nodes, with a simulated network, simulated disks and clocks, and their
//! clients.
//!
//! The world handles one event at a time, in the order of simulated time. This is called *true time*, because
//! each node sees only its own, inexact clock.
//! Invariant: a run depends only on its plan. There is no real clock, no thread, no entropy, and no map with
//! a random order.
//! The correctness checks are in `invariant`, and the behaviour of clients is in `workload`.

mod clients;
pub mod clock;
pub mod contents;
pub mod diagram;
pub mod disk;
mod excuses;
mod faults;
pub mod hand;
mod host;
pub mod kv;
mod memory;
pub mod net;
mod operator;
mod output;
mod packs;
mod peers;
pub mod points;
mod process;
mod promises;
pub mod queue;
mod reference;
mod space;
pub mod story;
pub mod trace;

use crate::invariant::{Judge, Look};
use crate::marks::{Mark, Marks};
use crate::plan::{OpPlan, Plan, Point};
use crate::workload::{self, Load};
use crate::zoo::WorldBug;
use clients::{Ask, Clerk, Client};
use clock::Clock;
use faults::Rolling;
use host::Host;
use net::{Frame, Net};
use plait_base::rare::{self, Forcing, Impact};
use plait_base::{BootEpoch, Bytes, ClusterId, Draws, Now, Slot, draw, kv as base_kv};
use plait_replica::{Input, Limits, Output};
use queue::Queue;
use story::{Level, Story};
use trace::Trace;

/// An event that happens at one instant of simulation time.
enum Happening {
    Frame(Box<Frame>),
    Connect { a: Slot, b: Slot },
    PeerDown { at: Slot, at_life: u32, peer: Slot, peer_life: u32 },
    PeerDead { at: Slot, peer: Slot, epoch: BootEpoch },
    Flush { slot: Slot, life: u32 },
    Timer { slot: Slot, life: u32 },
    Synced { slot: Slot, life: u32 },
    ReadDone { slot: Slot, life: u32, token: u64, found: Result<Bytes, String> },
    Checkpoint { slot: Slot, life: u32, op: Box<base_kv::Op> },
    Contents { slot: Slot, life: u32, op: Option<Box<plait_base::contents::Op>> },
    Invalidated { slot: Slot, life: u32, ino: plait_replica::tree::Ino },
    Refreshed { slot: Slot, life: u32, ino: plait_replica::tree::Ino },
    Start { slot: Slot },
    Ask(Box<Ask>),
    Wake { client: usize },
    Clerk,
    FaultOn(usize),
    FaultOff(usize),
    Relapse(usize),
    Look,
    SpanEnds,
}

/// Counters of a run.
#[derive(Debug, Default, Clone, serde::Serialize)]
pub struct Counts {
    pub events: u64,
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
    pub reads: u64,
    /// `calm` counts the write transactions that began and ended in fault-free periods. `calm_yes` counts how
    /// many of these transactions succeeded.
    pub calm: u64,
    pub calm_yes: u64,
    pub frames: u64,
    pub frames_lost: u64,
    pub syncs: u64,
    pub deaths: u64,
    pub ops_lost: u64,
    pub ops_torn: u64,
    pub checkpoints: u64,
    pub snapshots: u64,
    pub terms: u64,
    pub reseeds: u64,
    pub torn_tails: u64,
    pub duplicates_answered: u64,
    pub chains_compared: u64,
    pub states_compared: u64,
    pub acks_checked: u64,
    pub leases_seen: u64,
    pub healed_after_ms: u64,
    /// `waits_judged` counts the requests whose waiting time was checked: requests to a pair of healthy nodes.
    /// `longest_wait_ms` is the longest of these waiting times.
    pub waits_judged: u64,
    pub longest_wait_ms: u64,
    /// The answers to the clients of models, and those among them for which any excuse was in force.
    pub answers: u64,
    pub answers_excused: u64,
}

/// Options that do not change the run itself.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    pub hash: bool,
    pub story: Option<Level>,
    /// If true, the data for a diagram of the run is recorded.
    pub diagram: bool,
    pub bug: Option<WorldBug>,
    /// If true, each transaction is listed in the format of a plan.
    pub list_ops: bool,
}

pub struct World {
    pub(crate) plan: Plan,
    pub(crate) limits: Limits,
    bug: Option<WorldBug>,
    now_ns: u64,
    queue: Queue<Happening>,
    hosts: [Host; 3],
    cluster: ClusterId,
    net: Net,
    /// For each pair of nodes (1·2, 1·3, 2·3): the start numbers (`life`) of the two connected processes; `None`
    /// if the pair is not connected.
    connections: [Option<(u32, u32)>; 3],
    connecting: [bool; 3],
    pub(crate) judge: Judge,
    /// `None` before the first node starts, and in a run without an end, where it would grow for ever.
    observer: Option<reference::LogObserver>,
    excuses: excuses::Excuses,
    loads: Vec<Box<dyn Load>>,
    clients: Vec<Client>,
    clerk: Clerk,
    tickets: u64,
    sessions: u64,
    /// Highest seqno that each node has applied since its last start, according to its events.
    ordered: [u64; 3],
    /// For each fault of the plan: true if it had an effect.
    effect: Vec<bool>,
    /// A pending fault that cuts the power of all machines, and the protocol point that triggers it.
    site_off: Option<(usize, Point)>,
    active: Vec<bool>,
    /// The rolling restarts and their progress.
    rolling: Vec<Rolling>,
    /// Number of faults triggered at each protocol point.
    pub(crate) at_point: [u32; Point::ALL.len()],
    calm: Vec<(u64, u64)>,
    ending: bool,
    finished: bool,
    ended_ns: u64,
    pub(crate) counts: Counts,
    pub(crate) marks: Marks,
    pub(crate) forcing: Forcing,
    pub(crate) trace: Option<Trace>,
    pub(crate) story: Option<Story>,
    pub(crate) diagram: Option<diagram::Diagram>,
    /// The transactions started so far; `None` if listing is off.
    pub(crate) made: Option<Vec<OpPlan>>,
    out: Vec<Output>,
    /// Set while a person drives the world.
    hand: Option<hand::Hand>,
}

/// Interval between two checks of all nodes.
const LOOK_NS: u64 = 40_000_000;
/// Time that must pass after a fault before the simulation counts as fault-free (calm) again.
const CALM_AFTER_NS: u64 = 2_000_000_000;
/// No refusal is forced before this time, because the tables are being created.
const SET_UP_NS: u64 = 2_500_000_000;
/// Maximum number of events in one run. A run that needs more is in an endless loop.
const EVENTS_MAX: u64 = 20_000_000;

pub(crate) const MS: u64 = 1_000_000;

fn pair(a: Slot, b: Slot) -> usize {
    a.at() + b.at() - 1
}

impl World {
    pub fn new(plan: Plan, options: Options) -> World {
        let seed = plan.seed;
        let hosts = Slot::ALL.map(|slot| {
            let clock = &plan.clocks[slot.at()];
            Host::new(Clock::new(clock.mono_ms * MS, clock.rate_ppm, 1_700_000_000_000_000 + clock.wall_us))
        });
        let mut cluster = [0; 16];
        for (i, half) in cluster.chunks_mut(8).enumerate() {
            half.copy_from_slice(&draw::draw(seed, draw::stream("cluster"), 0, i as u64).to_le_bytes());
        }
        let make = |load| crate::model::load(&plan, load).unwrap_or_else(|| workload::load(load));
        let loads: Vec<Box<dyn Load>> = plan.loads.iter().map(make).collect();
        let clients = clients::all(&plan);
        let calm = calm_spans(&plan);
        World {
            limits: plan.limits.limits(),
            bug: options.bug,
            now_ns: 0,
            queue: Queue::new(),
            hosts,
            cluster: ClusterId(cluster),
            net: Net::new(seed, plan.net.clone()),
            connections: [None; 3],
            connecting: [false; 3],
            judge: Judge {
                has_faults: !plan.faults.is_empty(),
                bounds_log: plan.profile == crate::plan::floods::FLOODS,
                bounds_space: plan.profile == crate::plan::small_disks::SMALL_DISKS,
                costs: (plan.profile == crate::plan::floods::LARGE_CACHE).then(Default::default),
                bounds_waits: plan.faults.is_empty() && plan.loads.iter().any(|load| load.kind == "rebuild"),
                loses_messages: plan.faults.iter().any(|fault| {
                    matches!(
                        fault.kind,
                        crate::plan::FaultKind::Loss { .. } | crate::plan::FaultKind::Cut { .. }
                    )
                }),
                ..Judge::new(plan.single)
            },
            observer: None,
            excuses: excuses::Excuses::default(),
            loads,
            clients,
            clerk: Clerk::new(),
            tickets: 0,
            sessions: 0,
            ordered: [0; 3],
            effect: vec![false; plan.faults.len()],
            site_off: None,
            active: vec![false; plan.faults.len()],
            rolling: Vec::new(),
            at_point: [0; Point::ALL.len()],
            calm,
            ending: false,
            finished: false,
            ended_ns: 0,
            counts: Counts::default(),
            marks: Marks::default(),
            forcing: Forcing::new(seed, |site| plan.limits.forced_per_mille(site)),
            trace: options.hash.then(Trace::new),
            story: options.story.map(Story::new),
            diagram: options.diagram.then(diagram::Diagram::default),
            made: options.list_ops.then(Vec::new),
            out: Vec::new(),
            hand: None,
            plan,
        }
    }

    /// Runs the plan until it is finished, an invariant is violated, or recovery takes too long.
    pub fn run(&mut self) {
        self.set_going();
        while !self.is_over() {
            self.step();
        }
        self.conclude();
    }

    /// Makes the nodes, and schedules the plan.
    pub fn set_going(&mut self) {
        self.genesis();
        for (i, fault) in self.plan.faults.iter().enumerate() {
            self.queue.push(fault.at_ms * MS, Happening::FaultOn(i));
            self.queue.push(fault.until_ms * MS, Happening::FaultOff(i));
        }
        if !self.plan.is_endless() {
            self.queue.push(self.plan.span_ms * MS, Happening::SpanEnds);
        }
        self.queue.push(300 * MS, Happening::Clerk);
        self.queue.push(LOOK_NS, Happening::Look);
    }

    /// True if the plan is finished, or an invariant is violated.
    pub fn is_over(&self) -> bool {
        self.finished || !self.judge.violations.is_empty()
    }

    /// Handles the next event.
    pub fn step(&mut self) {
        let (at_ns, happening) = self.queue.pop().expect("a look is always queued");
        self.now_ns = at_ns;
        self.judge.now_ns = at_ns;
        self.counts.events += 1;
        self.forcing.impact_max = match at_ns {
            // The invariant `live` needs a time without faults, and a forced path is one.
            _ if self.ending => Impact::Unforced,
            ..SET_UP_NS => Impact::Conflict,
            _ => Impact::Refusal,
        };
        if self.counts.events > EVENTS_MAX && !self.plan.is_endless() {
            self.judge.broken(
                "live",
                format!(
                    "{EVENTS_MAX} events in {:.3} s: the run seems to be in an endless loop",
                    at_ns as f64 / 1e9
                ),
            );
        }
        rare::with_small_sizes(self.plan.limits.small_sizes, || self.happen(happening));
    }

    /// Makes the last checks, and completes the counts.
    pub fn conclude(&mut self) {
        if self.finished {
            self.check_packs();
            Slot::ALL.into_iter().for_each(|slot| self.compare_soon(slot));
            self.compare_states();
        }
        let (done, not_done) = self.judge.ledger.unknown_fates();
        if done {
            self.marks.set(Mark::UnknownWasDone);
        }
        if not_done {
            self.marks.set(Mark::UnknownWasNot);
        }
        self.counts.terms = self.judge.leaders.terms() as u64;
        self.counts.chains_compared = self.judge.chains.compared;
        self.counts.acks_checked = self.judge.acks.checked;
        self.counts.leases_seen = self.judge.leases.usable;
        self.counts.waits_judged = self.judge.stalls.judged;
        self.counts.longest_wait_ms = self.judge.stalls.longest_ns / MS;
        if let Some(trace) = &mut self.trace {
            for host in &self.hosts {
                trace.end(&[&host.disk.digest().0, &host.kv.digest().0, &host.contents.digest().0]);
            }
        }
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Frame(frame) => self.arrive(*frame),
            Happening::Connect { a, b } => self.connect(a, b),
            Happening::PeerDown { at, at_life, peer, peer_life } => {
                self.peer_down(at, at_life, peer, peer_life)
            }
            Happening::PeerDead { at, peer, epoch } => {
                if self.hosts[peer.at()].runs() && self.hosts[at.at()].runs() {
                    self.marks.set(Mark::ProofCameLate);
                }
                self.judge.silences.proved(at, peer, epoch);
                self.input(at, Input::Dead { peer, epoch });
            }
            Happening::Flush { slot, life } => self.flush(slot, life),
            Happening::Timer { slot, life } => self.timer(slot, life),
            Happening::Synced { slot, life } => self.synced(slot, life),
            Happening::ReadDone { slot, life, token, found } => {
                if self.hosts[slot.at()].life == life && self.hosts[slot.at()].runs() {
                    self.input(slot, Input::ReadDone { token, found });
                }
            }
            Happening::Checkpoint { slot, life, op } => self.checkpointed(slot, life, *op),
            Happening::Contents { slot, life, op } => self.contents_work(slot, life, op.map(|op| *op)),
            Happening::Invalidated { slot, life, ino } => self.invalidated(slot, life, ino),
            Happening::Refreshed { slot, life, ino } => self.refreshed(slot, life, ino),
            Happening::Start { slot } => self.start(slot),
            Happening::Ask(ask) => self.ask(*ask),
            Happening::Wake { client } => self.wake(client),
            Happening::Clerk => self.clerk_acts(),
            Happening::FaultOn(fault) => self.fault_on(fault),
            Happening::FaultOff(fault) => self.fault_off(fault),
            Happening::Relapse(fault) => self.relapse(fault),
            Happening::Look => self.look(),
            Happening::SpanEnds => self.span_ends(),
        }
    }

    fn host(&mut self, slot: Slot) -> &mut Host {
        &mut self.hosts[slot.at()]
    }

    fn after(&mut self, ns: u64, happening: Happening) {
        self.queue.push(self.now_ns.saturating_add(ns), happening);
    }

    pub fn node_now(&self, slot: Slot) -> Now {
        self.hosts[slot.at()].clock.now(self.now_ns)
    }

    /// Returns random numbers for one action of a host. They are derived from the host and its action counter.
    fn draws(&mut self, slot: Slot, stream: &str) -> Draws {
        let host = &mut self.hosts[slot.at()];
        host.counter += 1;
        Draws::new(self.plan.seed, stream, u64::from(slot.get()) << 32 | host.counter)
    }

    fn blame(&mut self, fault: usize) {
        self.effect[fault] = true;
    }

    /// Returns the status of a node now; `None` if it is down.
    pub fn look_at(&self, slot: Slot) -> Option<Look> {
        let host = &self.hosts[slot.at()];
        let machine = host.machine.as_ref().filter(|it| !it.is_sql_lent())?;
        let now = host.clock.now(self.now_ns);
        Some(Look { slot, life: host.life, mono: now.mono, status: machine.status(now) })
    }

    fn look(&mut self) {
        self.after(LOOK_NS, Happening::Look);
        self.check_obligations();
        let looks = Slot::ALL.map(|slot| self.look_at(slot));
        self.judge.look(&looks);
        let leads = |look: &&Look| look.status.leader == Some(look.slot);
        if looks.iter().flatten().filter(leads).count() > 1 {
            self.marks.set(Mark::TwoLeaders);
        }
        for look in looks.iter().flatten() {
            let member = look.status.member;
            let whole = look.status.state == plait_replica::State::Synced
                && member.is_some_and(|m| look.status.voters.contains(&m));
            let host = &mut self.hosts[look.slot.at()];
            let since = look.mono - crate::invariant::stall::ROW_WAIT;
            if host.machine.as_ref().is_some_and(|machine| machine.awaits_row(since)) {
                self.judge.stalls.row_awaited_ns[look.slot.at()] = self.now_ns;
            }
            for holder in host.machine.iter().flat_map(|machine| machine.table_holders()) {
                self.judge.stalls.table_held(holder, self.now_ns);
            }
            if whole && (host.destroyed || !host.caught_up) {
                host.destroyed = false;
                host.caught_up = true;
                host.from_copy = false;
                host.transfer = None;
                let back = [
                    (std::mem::take(&mut host.log_damaged), Mark::DamageReplaced),
                    (std::mem::take(&mut host.wiped), Mark::WipedRejoined),
                ];
                back.into_iter().filter(|(was, _)| *was).for_each(|(_, mark)| self.marks.set(mark));
                self.judge.stalls.changed(look.slot, true, self.now_ns);
            }
        }
        for slot in Slot::ALL {
            if let Some(file) = self.host(slot).disk.astray.take() {
                self.judge.broken("panic", format!("{slot} writes to {file}, which is not on its disk"));
            }
        }
        self.compare_states();
        self.forget_old_entries();
        self.tend_bootstrap();
        self.scrub_packs();
        self.sweep_clients();
        if self.ending {
            self.settle(&looks);
        }
    }

    /// The recorded histories, for workloads whose checker needs the whole history.
    pub fn histories(&self) -> Vec<workload::recorded::Recorded> {
        self.loads.iter().filter_map(|load| load.history()).collect()
    }

    /// For each fault of the plan: true if it had an effect.
    pub fn effects(&self) -> &[bool] {
        &self.effect
    }

    pub fn now_ns(&self) -> u64 {
        self.now_ns
    }

    fn tells(&self, level: Level) -> bool {
        self.story.as_ref().is_some_and(|s| s.level >= level)
    }

    fn tell(&mut self, who: impl Into<String>, what: String, fault: Option<u32>) {
        let now_ns = self.now_ns;
        if let Some(story) = &mut self.story {
            story.tell(now_ns, who, what, fault);
        }
    }

    fn is_calm(&self, from_ns: u64, to_ns: u64) -> bool {
        self.calm.iter().any(|(a, b)| *a <= from_ns && to_ns <= *b)
    }
}

/// The fault-free time spans. They exclude each fault and a short recovery period after it.
fn calm_spans(plan: &Plan) -> Vec<(u64, u64)> {
    let mut faults: Vec<(u64, u64)> =
        plan.faults.iter().map(|f| (f.at_ms * MS, f.until_ms * MS + CALM_AFTER_NS)).collect();
    faults.sort_unstable();
    let mut calm = Vec::new();
    let mut from = 0;
    for (begin, end) in faults {
        if begin > from {
            calm.push((from, begin));
        }
        from = from.max(end);
    }
    calm.push((from, u64::MAX));
    calm
}
