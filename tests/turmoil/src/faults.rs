//! Draws the faults of a seed, and injects them. They may overlap, also on one node or link.

use crate::disk::Medium;
use crate::run::NODES;
use plait_base::Draws;
use std::ops::Range;
use turmoil::Sim;

/// A kind of fault. [`Planned`] adds the time at which the fault occurs.
#[derive(Debug, Clone, Copy)]
enum Fault {
    /// Cuts one node off from both others.
    Partition(usize),
    /// Loses everything that one node sends to another. The other direction works.
    OneWay(usize, usize),
    /// Delays everything on this link until the fault ends. Nothing is lost.
    Hold(usize, usize),
    /// Cuts one node's power. Writes that were not synced are lost.
    Power(usize),
    /// Cuts the power of all three nodes.
    Site,
    /// Kills the process. Writes in the kernel's cache survive.
    Kill(usize),
}

impl Fault {
    fn draw(draws: &mut Draws) -> Fault {
        let node = draws.below(3) as usize;
        let other = *draws.pick(&others(node));

        match draws.below(6) {
            0 => Fault::Partition(node),
            1 => Fault::OneWay(node, other),
            2 => Fault::Hold(node, other),
            3 => Fault::Power(node),
            4 => Fault::Site,
            _ => Fault::Kill(node),
        }
    }

    /// The nodes that are down during this fault.
    fn victims(self) -> Range<usize> {
        match self {
            Fault::Power(node) | Fault::Kill(node) => node..node + 1,
            Fault::Site => 0..NODES.len(),
            Fault::Partition(_) | Fault::OneWay(..) | Fault::Hold(..) => 0..0,
        }
    }

    fn break_links(self, sim: &Sim) {
        match self {
            Fault::Partition(node) => {
                others(node).into_iter().for_each(|to| sim.partition(NODES[node], NODES[to]))
            }
            Fault::OneWay(node, other) => sim.partition_oneway(NODES[node], NODES[other]),
            Fault::Hold(node, other) => sim.hold(NODES[node], NODES[other]),
            Fault::Power(_) | Fault::Site | Fault::Kill(_) => {}
        }
    }
}

fn others(node: usize) -> [usize; 2] {
    [(node + 1) % 3, (node + 2) % 3]
}

struct Planned {
    fault: Fault,
    ms: Range<u64>,
}

pub struct Faults {
    plan: Vec<Planned>,
    draws: Draws,
    /// If the disks only pretend to sync: the state to which a power cut takes them back.
    last_synced: Option<[Medium; 3]>,
}

impl Faults {
    /// Plans faults that begin after the time `at_ms` of the simulation.
    pub fn draw(seed: u64, mut at_ms: u64) -> Faults {
        let mut draws = Draws::new(seed, "faults", 0);
        let mut plan = Vec::new();

        for _ in 0..draws.between(5, 8) {
            at_ms += draws.between(20, 2200);
            let ms = at_ms..at_ms + draws.between(100, 2000);
            plan.push(Planned { fault: Fault::draw(&mut draws), ms });
        }
        Faults { plan, draws, last_synced: None }
    }

    /// Plans one power cut that takes all disks back to their present state. No node can notice that, so the
    /// checkers must.
    pub fn of_lying_disks(seed: u64, at_ms: u64, media: &[Medium; 3]) -> Faults {
        let copies: [Medium; 3] = Default::default();
        copy(media, &copies);

        let plan = vec![Planned { fault: Fault::Site, ms: at_ms + 2000..at_ms + 2100 }];
        Faults { plan, draws: Draws::new(seed, "faults", 0), last_synced: Some(copies) }
    }

    /// The time at which all faults have ended.
    pub fn end_ms(&self) -> u64 {
        self.plan.iter().map(|planned| planned.ms.end).max().unwrap_or(0)
    }

    pub fn describe(&self) -> Vec<String> {
        self.plan.iter().map(|planned| format!("{:?} {:?} ms", planned.fault, planned.ms)).collect()
    }

    /// Begins and ends the faults that are due. Call this once in each simulated millisecond.
    pub fn inject(&mut self, sim: &mut Sim, media: &[Medium; 3]) {
        let now_ms = sim.elapsed().as_millis() as u64;

        for Planned { fault, ms } in &self.plan {
            if ms.start == now_ms {
                begin(sim, *fault, media, &mut self.draws);
                if let Some(last_synced) = &self.last_synced {
                    copy(last_synced, media);
                }
            }
        }

        if self.plan.iter().any(|planned| planned.ms.end == now_ms) {
            let active = self.plan.iter().filter(|planned| planned.ms.contains(&now_ms));
            heal_except(sim, &active.map(|planned| planned.fault).collect::<Vec<_>>());
        }
    }
}

fn copy(from: &[Medium; 3], to: &[Medium; 3]) {
    to.iter().zip(from).for_each(|(to, from)| to.copy_from(from));
}

fn begin(sim: &mut Sim, fault: Fault, media: &[Medium; 3], draws: &mut Draws) {
    fault.break_links(sim);

    for node in fault.victims() {
        sim.crash(NODES[node]);
        media[node].kv().crash();

        if matches!(fault, Fault::Kill(_)) {
            media[node].disk().killed(draws);
        } else {
            media[node].disk().power_loss(draws, true);
            media[node].contents().power_loss(draws);
        }
    }
}

/// Repairs each link and starts each node that none of the `active` faults affects.
fn heal_except(sim: &mut Sim, active: &[Fault]) {
    for (node, name) in NODES.into_iter().enumerate() {
        // This ends a partition too.
        sim.release(name, NODES[(node + 1) % 3]);

        let stays_down = active.iter().any(|fault| fault.victims().contains(&node));
        if !stays_down && !sim.is_host_running(name) {
            sim.bounce(name);
        }
    }

    active.iter().for_each(|fault| fault.break_links(sim));
}
