//! Decides which faults can explain an answer to a model's client.
//!
//! An excuse needs something that the world has done: a fault of the right kind, on a node that the request depends on,
//! during that request or within an allowance before it. An allowance runs only while its nodes run.
//! A node's own state narrows that further: while it has its lease and its leader, no fault explains a quick refusal.

use super::host::Host;
use super::net::Rule;
use super::{MS, World, pair};
use crate::invariant::stall::SETTLED_NS;
use crate::model::{Causes, Model};
use plait_base::{Room, Slot};

/// A node measures its disk every 100 ms, and reports ample space to the others once in 16 ticks.
const DISK_REPORT_NS: u64 = 650 * MS;
/// A node acts on its memory at each tick.
const MEMORY_TICKS_NS: u64 = 60 * MS;
/// The time for frames that a fault has delayed, and for those that are sent again.
const RESEND_NS: u64 = 700 * MS;

/// A condition that lasts for an allowance after its cause has ended.
#[derive(Debug, Default, Clone, Copy)]
struct Excuse {
    is_caused: bool,
    left_ns: u64,
    /// The last time at which it was in force.
    last_ns: u64,
}

impl Excuse {
    /// Follows the time since the last call, in which the nodes have run for `ran_ns`.
    fn pass(&mut self, now_ns: u64, ran_ns: u64) {
        if !self.is_caused {
            self.left_ns = self.left_ns.saturating_sub(ran_ns);
        }
        if self.left_ns > 0 {
            self.last_ns = now_ns;
        }
    }

    fn set(&mut self, is_caused: bool, allowance_ns: u64) {
        self.is_caused = is_caused;
        if is_caused {
            self.left_ns = allowance_ns;
        }
    }

    fn holds_since(&self, since_ns: u64) -> bool {
        self.left_ns > 0 || self.last_ns >= since_ns
    }
}

#[derive(Debug, Default)]
struct NodeExcuses {
    /// A fault is on this node, on the leader, between them, or on both followers.
    fault: Excuse,
    low_memory: Excuse,
    /// The last time at which it had no lease, or saw the leader change.
    unready_ns: u64,
    leader: Option<Slot>,
    is_paused: bool,
}

#[derive(Debug, Default)]
pub(super) struct Excuses {
    nodes: [NodeExcuses; 3],
    /// A fault is on any node or link.
    any_fault: Excuse,
    low_disk: Excuse,
    disk_error: Excuse,
    /// True while a report on a disk may not reach some node.
    are_reports_held: bool,
    /// The node that was elected last.
    leader: Option<Slot>,
    updated_ns: u64,
}

impl Excuses {
    fn pass(&mut self, now_ns: u64) {
        let passed_ns = now_ns - std::mem::replace(&mut self.updated_ns, now_ns);
        let unless = |stands: bool| if stands { 0 } else { passed_ns };
        let is_any_paused = self.nodes.iter().any(|node| node.is_paused);

        for node in &mut self.nodes {
            node.fault.pass(now_ns, unless(node.is_paused));
            node.low_memory.pass(now_ns, unless(node.is_paused));
        }
        self.any_fault.pass(now_ns, unless(is_any_paused));
        self.disk_error.pass(now_ns, unless(is_any_paused));
        self.low_disk.pass(now_ns, unless(self.are_reports_held));
    }

    /// A new process needs the whole allowance to replace the report that its predecessor has made of a small disk.
    pub(super) fn process_started(&mut self) {
        if self.low_disk.left_ns > 0 {
            self.low_disk.left_ns = DISK_REPORT_NS;
        }
    }

    fn has_outage(&self, slot: Slot, since_ns: u64) -> bool {
        let node = &self.nodes[slot.at()];
        node.fault.holds_since(since_ns) && node.unready_ns >= since_ns
    }

    fn has_any_fault(&self, since_ns: u64) -> bool {
        self.any_fault.holds_since(since_ns) || Slot::ALL.iter().any(|slot| self.has_outage(*slot, since_ns))
    }
}

fn is_impaired(host: &Host) -> bool {
    let is_slow = host.still() || host.slow_cpu.is_some() || host.slow_disk.is_some();
    let lacks_space = host.disk_full.is_some() || host.small_disk.is_some();
    host.is_absent() || is_slow || lacks_space
}

impl World {
    pub(super) fn models(&mut self) -> impl Iterator<Item = &mut dyn Model> {
        self.loads.iter_mut().filter_map(|load| load.model())
    }

    /// Returns whether two nodes are not connected, or have such a rule on a link between them.
    fn is_link_impaired(&self, a: Slot, b: Slot, impairs: fn(Rule) -> bool) -> bool {
        let mut rules = self.net.rules(a, b).chain(self.net.rules(b, a));
        a != b && (self.connections[pair(a, b)].is_none() || rules.any(impairs))
    }

    fn is_pair_impaired(&self, a: Slot, b: Slot) -> bool {
        is_impaired(&self.hosts[a.at()])
            || is_impaired(&self.hosts[b.at()])
            || self.is_link_impaired(a, b, |rule| !matches!(rule, Rule::Duplicate { .. }))
    }

    /// Returns whether a fault stands between a node and a majority that includes the leader.
    fn lacks_majority(&self, slot: Slot) -> bool {
        let Some(leader) = self.excuses.leader else { return true };
        let has_follower = self.plan.single || leader.others().any(|it| !self.is_pair_impaired(leader, it));
        !has_follower || self.is_pair_impaired(slot, leader)
    }

    fn holds_reports(&self, from: Slot, to: Slot) -> bool {
        let host = &self.hosts[from.at()];
        let delays = |rule| match rule {
            Rule::Slow { delay_us, jitter_us } => delay_us + jitter_us > 50_000,
            _ => true,
        };
        // A node that can't apply an entry neither sends nor receives.
        let is_silenced = [from, to].iter().any(|slot| self.hosts[slot.at()].bad_entry.is_some());
        host.still() || host.slow_cpu.is_some() || is_silenced || self.is_link_impaired(from, to, delays)
    }

    fn is_ready(&self, slot: Slot) -> bool {
        let host = &self.hosts[slot.at()];
        let Some(machine) = host.machine.as_ref().filter(|_| !host.is_absent() && !host.still()) else {
            return false;
        };

        let now = host.clock.now(self.now_ns);
        let may_read = |room| machine.readable_index(now, room).is_some();
        // Only the leader has a lease for the cache.
        let fills_role = machine.leader().is_some_and(|leader| leader != slot || may_read(Room::Cache));
        fills_role && may_read(Room::Store) && may_read(Room::Files)
    }

    /// Brings the excuses up to date. Call it after a fault has begun or ended, and before they are used.
    pub(super) fn update_excuses(&mut self) {
        if self.models().next().is_none() {
            return;
        }
        self.excuses.pass(self.now_ns);

        let slots = self.plan.slots();
        for slot in slots.iter().copied() {
            let lacks_majority = self.lacks_majority(slot);
            let is_ready = self.is_ready(slot);
            let host = &self.hosts[slot.at()];
            let node = &mut self.excuses.nodes[slot.at()];
            node.fault.set(lacks_majority, SETTLED_NS);
            node.low_memory.set(host.low_memory.is_some(), MEMORY_TICKS_NS);
            node.is_paused = host.still();
            if !is_ready {
                node.unready_ns = self.now_ns;
            }
        }

        let pairs = || slots.iter().flat_map(|a| slots.iter().map(move |b| (*a, *b)));
        let has_fault = pairs().any(|(a, b)| self.is_pair_impaired(a, b));
        self.excuses.any_fault.set(has_fault, RESEND_NS);
        self.excuses.are_reports_held = pairs().any(|(from, to)| self.holds_reports(from, to));

        let fails = |host: &Host| host.disk_full.is_some() || host.pack_sync_error.is_some();
        self.excuses.disk_error.set(self.hosts.iter().any(fails), SETTLED_NS);
        self.excuses.low_disk.set(self.hosts.iter().any(|host| host.small_disk.is_some()), DISK_REPORT_NS);
    }

    /// After a node's step: notes a change of its leader, and tells the models of nodes that a leader has not heard.
    pub(super) fn watch_leader(&mut self, slot: Slot) {
        let leader = self.hosts[slot.at()].machine.as_ref().and_then(|machine| machine.leader());
        let node = &mut self.excuses.nodes[slot.at()];
        let before = std::mem::replace(&mut node.leader, leader);
        if before != leader {
            node.unready_ns = self.now_ns;
            if leader == Some(slot) {
                self.excuses.leader = leader;
            }
        }

        if before == Some(slot) {
            for other in slot.others() {
                if self.judge.silences.is_silent(slot, other, self.now_ns, &self.limits) {
                    self.models().for_each(|model| model.fell_silent(other));
                }
            }
        }
    }

    /// At each look: lets the models check that nothing is overdue.
    pub(super) fn check_obligations(&mut self) {
        self.update_excuses();

        let now_ns = self.now_ns;
        let since_ns = now_ns - super::LOOK_NS;
        let is_short = self.excuses.nodes.iter().any(|node| node.low_memory.holds_since(since_ns));
        let calm_ns = if is_short || self.excuses.has_any_fault(since_ns) { 0 } else { super::LOOK_NS };

        let found = self.models().try_for_each(|model| model.time_passed(now_ns, calm_ns));
        if let Err(why) = found {
            self.judge.broken("model", why);
        }
    }

    /// The excuses for a request to `slot` that was made at `asked_ns`, on a connection that was idle from `idle_ns` on.
    pub(super) fn causes(&mut self, slot: Slot, idle_ns: u64, asked_ns: u64) -> Causes {
        self.update_excuses();
        let excuses = &self.excuses;
        let node = &excuses.nodes[slot.at()];

        // A commit waits for each node that has a lease, so a fault on any node can make it late.
        let timeout = self.limits.commit_timeout.min(self.limits.stable_timeout).min(self.limits.lease);
        let is_late = self.now_ns.saturating_sub(asked_ns) >= timeout.as_nanos() as u64 / 10 * 9;
        let has_any_fault = excuses.has_any_fault(asked_ns);

        Causes {
            outage: excuses.has_outage(slot, idle_ns) || is_late && has_any_fault,
            peer_fault: has_any_fault,
            disk_error: excuses.disk_error.holds_since(asked_ns),
            low_memory: node.low_memory.holds_since(idle_ns),
            low_disk: excuses.low_disk.holds_since(asked_ns),
            asked_ns,
            answered_ns: self.now_ns,
        }
    }
}
