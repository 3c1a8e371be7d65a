//! The simulated links between nodes. They decide whether and when a frame arrives.
//!
//! There are six links (*streets* in the code), one for each direction between two nodes. Each link has three
//! lanes. Frames stay in order within a lane, but may overtake frames of other lanes. A fault adds a
//! temporary rule to a link.
//! Invariant: the delivery of the n-th frame of a lane depends only on (seed, lane, n) and on the link's
//! rules. Without a rule, a lane does not lose, repeat or reorder frames.
//! The module `peers` tracks which nodes are connected.

use crate::plan::NetPlan;
use bytes::Bytes;
use plait_base::{Slot, draw};
use plait_replica::Lane;

/// A frame in transit.
#[derive(Debug, Clone)]
pub struct Frame {
    /// Frames are numbered in the order in which they are sent.
    pub number: u64,
    pub sent_ns: u64,
    pub from: Slot,
    pub to: Slot,
    pub lane: Lane,
    pub bytes: Bytes,
    /// True if a fault has flipped a bit of the frame.
    pub spoiled: bool,
    /// Number of the frame in the diagram; `None` if no diagram is made.
    pub drawn: Option<u64>,
    /// Start numbers (`life`) of the sending and the receiving process. A frame never reaches a restarted
    /// process.
    pub lives: (u32, u32),
}

/// The effect of a fault on a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    Cut,
    Hold,
    Slow { delay_us: u64, jitter_us: u64 },
    Loss { per_mille: u64 },
    Duplicate { per_mille: u64, later_us: u64 },
    Reorder { per_mille: u64, by_us: u64 },
    Flip { per_mille: u64 },
    Throttle { bytes_per_s: u64 },
}

#[derive(Debug, Clone, Copy)]
struct Standing {
    /// Position of the fault in the plan.
    fault: usize,
    /// Id of the fault, used to derive its random numbers. The id stays the same when other faults are removed.
    id: u32,
    rule: Rule,
    /// For a link with limited bandwidth: the time when it finishes transmitting all frames sent so far.
    free_ns: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct LaneState {
    sent: u64,
    last_due_ns: u64,
}

#[derive(Debug, Default)]
struct Street {
    rules: Vec<Standing>,
    lanes: [LaneState; 3],
    held: Vec<(usize, Frame)>,
}

/// Maximum time that a frame may take on a link with little bandwidth, including its own transmission.
const QUEUED_NS_MAX: u64 = 600_000_000;

/// Maximum number of frames that a link holds back. Above this limit, the oldest frames are lost, as in a
/// full buffer.
const HELD_FRAMES_MAX: usize = 4096;

#[derive(Debug)]
pub struct Net {
    seed: u64,
    plan: NetPlan,
    streets: [Street; 9],
}

/// The result of sending a frame.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Fate {
    /// Arrival times of the frame and of its duplicate; `None` if that copy never arrives.
    pub due_ns: [Option<u64>; 2],
    /// Up to three faults that had an effect on the frame.
    pub faults: [Option<usize>; 3],
    /// Position of the bit that is flipped in transit, if any.
    pub flip: Option<u64>,
}

impl Fate {
    fn blame(&mut self, fault: usize) {
        if let Some(free) = self.faults.iter_mut().find(|f| f.is_none() || **f == Some(fault)) {
            *free = Some(fault);
        }
    }
}

/// Ids of the random number streams: precomputed hashes of their names.
const DELAY: u64 = draw::stream("net.delay");
const SLOW: u64 = draw::stream("net.slow");
const LOSS: u64 = draw::stream("net.loss");
const DUPLICATE: u64 = draw::stream("net.duplicate");
const FLIP: u64 = draw::stream("net.flip");
const REORDER: u64 = draw::stream("net.reorder");

fn below(drawn: u64, n: u64) -> u64 {
    ((u128::from(drawn) * u128::from(n)) >> 64) as u64
}

impl Net {
    pub fn new(seed: u64, plan: NetPlan) -> Net {
        Net { seed, plan, streets: Default::default() }
    }

    fn street(&mut self, from: Slot, to: Slot) -> &mut Street {
        &mut self.streets[from.at() * 3 + to.at()]
    }

    pub fn add(&mut self, from: Slot, to: Slot, (fault, id): (usize, u32), rule: Rule) {
        self.street(from, to).rules.push(Standing { fault, id, rule, free_ns: 0 });
    }

    /// Removes the rules of a fault. Returns the frames that are no longer held back.
    pub fn heal(&mut self, fault: usize) -> Vec<Frame> {
        let mut freed = Vec::new();
        for street in &mut self.streets {
            street.rules.retain(|standing| standing.fault != fault);
            let still_held = street.rules.iter().any(|standing| standing.rule == Rule::Hold);
            if !still_held {
                freed.extend(street.held.drain(..).map(|(_, frame)| frame));
            }
        }
        freed
    }

    pub fn rules(&self, from: Slot, to: Slot) -> impl Iterator<Item = Rule> {
        self.streets[from.at() * 3 + to.at()].rules.iter().map(|standing| standing.rule)
    }

    /// True if a frame that is sent now would certainly be lost.
    pub fn is_cut(&self, from: Slot, to: Slot) -> bool {
        self.streets[from.at() * 3 + to.at()].rules.iter().any(|standing| standing.rule == Rule::Cut)
    }

    /// True if a connection can be made: both directions work.
    pub fn open(&self, a: Slot, b: Slot) -> bool {
        [(a, b), (b, a)].iter().all(|(from, to)| {
            let rules = &self.streets[from.at() * 3 + to.at()].rules;
            !rules.iter().any(|standing| matches!(standing.rule, Rule::Cut | Rule::Hold))
        })
    }

    /// Decides when a frame that is sent at `now_ns` arrives. A frame that is held back is kept here.
    pub fn send(&mut self, now_ns: u64, frame: &Frame) -> Fate {
        let seed = self.seed;
        let street = &mut self.streets[frame.from.at() * 3 + frame.to.at()];
        let lane = &mut street.lanes[frame.lane as usize - 1];
        lane.sent += 1;
        let n = lane.sent;
        let entity = (frame.from.at() * 9 + frame.to.at() * 3 + frame.lane as usize) as u64;
        let drawn = |stream: u64, max: u64| below(draw::draw(seed, stream, entity, n), max);

        let mut fate = Fate::default();
        let mut delay_ns = self.plan.delay_us * 1000
            + drawn(DELAY, self.plan.jitter_us * 1000)
            + self.plan.ns_per_byte * frame.bytes.len() as u64;
        let mut again_ns = None;
        let mut keeps_order = true;
        for Standing { fault, id, rule, free_ns } in &mut street.rules {
            match *rule {
                Rule::Cut => {
                    fate.blame(*fault);
                    return fate;
                }
                Rule::Hold => {
                    fate.blame(*fault);
                    if street.held.len() == HELD_FRAMES_MAX {
                        street.held.remove(0);
                    }
                    street.held.push((*fault, frame.clone()));
                    return fate;
                }
                Rule::Slow { delay_us, jitter_us } => {
                    fate.blame(*fault);
                    delay_ns += delay_us * 1000 + drawn(SLOW, jitter_us * 1000);
                }
                Rule::Throttle { bytes_per_s } => {
                    fate.blame(*fault);
                    let free =
                        (*free_ns).max(now_ns) + frame.bytes.len() as u64 * 1_000_000_000 / bytes_per_s;
                    if free - now_ns > QUEUED_NS_MAX {
                        return fate;
                    }
                    *free_ns = free;
                    delay_ns += free - now_ns;
                }
                Rule::Loss { per_mille } => {
                    if drawn(LOSS ^ u64::from(*id), 1000) < per_mille {
                        fate.blame(*fault);
                        return fate;
                    }
                }
                Rule::Duplicate { per_mille, later_us } => {
                    if drawn(DUPLICATE ^ u64::from(*id), 1000) < per_mille {
                        fate.blame(*fault);
                        again_ns = Some(1 + drawn(DUPLICATE.rotate_left(7), later_us * 1000));
                    }
                }
                Rule::Flip { per_mille } => {
                    if drawn(FLIP ^ u64::from(*id), 1000) < per_mille {
                        fate.blame(*fault);
                        fate.flip = Some(drawn(FLIP.rotate_left(7), frame.bytes.len() as u64 * 8));
                    }
                }
                Rule::Reorder { per_mille, by_us } => {
                    if drawn(REORDER ^ u64::from(*id), 1000) < per_mille {
                        fate.blame(*fault);
                        delay_ns += drawn(REORDER.rotate_left(7), by_us * 1000);
                        keeps_order = false;
                    }
                }
            }
        }
        let mut due_ns = now_ns + delay_ns;
        if keeps_order {
            due_ns = due_ns.max(lane.last_due_ns + 1);
            lane.last_due_ns = due_ns;
        }
        fate.due_ns = [Some(due_ns), again_ns.map(|later| due_ns + later)];
        fate
    }
}

#[cfg(test)]
mod tests;
