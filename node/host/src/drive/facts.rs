//! What the cache's clients can learn about this process and the other nodes, with `INFO` and `ROLE`.

use super::Drive;
use plait_base::{Mono, Now, Slot};
use plait_replica::cache::{Facts, Peer};
use plait_system::{clock, machine, memory};
use std::time::Duration;

const RENEW_EVERY: Duration = Duration::from_secs(1);

/// Collects statistics about the real process. Simulated nodes have no probe, so that they stay
/// deterministic.
#[derive(Clone, Copy)]
pub struct Probe {
    pub stopwatch: fn() -> Mono,
    /// Fills in the fields that describe this process and the computer it runs on.
    pub process: fn(&mut Facts),
}

/// Fills `facts` with information about this process.
pub fn of_this_process(facts: &mut Facts) {
    facts.process = std::process::id();
    facts.system = machine::kernel();
    facts.resident = memory::sizes(facts.process).unwrap_or_default().resident;
    facts.installed = machine::memory_bytes().unwrap_or_default();
    (facts.cpu_user, facts.cpu_system) = clock::process_cpu();
}

impl Drive {
    /// Refreshes the data for `INFO` and `ROLE` about once a second, and whenever the leader changes.
    pub(super) fn renew_facts(&mut self, now: Now) {
        let Some(probe) = self.parts.probe else { return };
        let (me, leader) = (self.parts.slot, self.parts.replica.leader());
        if now.mono < self.facts_due && self.facts_for == leader {
            return;
        }
        (self.facts_due, self.facts_for) = (now.mono + RENEW_EVERY, leader);
        let replica = &self.parts.replica;
        let peer = |slot: Slot, addresses: &[String; 3]| {
            let (address, port) = addresses[slot.at()].rsplit_once(':').unwrap_or_default();
            let port = port.parse().unwrap_or_default();
            let position = replica.cache_applied(slot).0;
            Peer { address: address.to_owned(), port, position, silent: Duration::ZERO }
        };
        let nodes = &self.parts.cache;
        let is_up = |slot: &Slot| self.parts.presence.is_up(*slot);
        let mut facts = Facts {
            run_id: format!("{:040x}", replica.epoch().0),
            log: self.parts.me.cluster().to_string().replace('-', "").chars().cycle().take(40).collect(),
            position: replica.cache_applied(me).0,
            primary: leader.filter(|leader| *leader != me).map(|leader| peer(leader, &nodes.primaries)),
            replicas: match leader == Some(me) {
                true => me.others().filter(is_up).map(|slot| peer(slot, &nodes.replicas)).collect(),
                false => Vec::new(),
            },
            ..Facts::default()
        };
        (probe.process)(&mut facts);
        let server = self.parts.replica.cache_server();
        server.facts = facts;
        server.measures.stopwatch = probe.stopwatch;
    }
}
