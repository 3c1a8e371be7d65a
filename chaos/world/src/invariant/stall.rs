//! Two sound (healthy) nodes are enough: they answer promptly, regardless of what the third node does.
//!
//! Why it must hold: two nodes that are running, connected and in sync form a majority. If the third node is
//! the leader and falls silent, they elect a new leader. This takes the longest election time-out, or twice
//! that if the first vote fails. If the third node had a lease, the lease expires after W (the lease duration
//! plus a margin for clock drift). If the third node responds but lags, it gets no new lease after two
//! requests, and after another W no node waits for it. After a restart it gets no lease until it keeps up
//! (`consensus::lease`). Each of these delays occurs once, and a faulty node cannot depose a sound leader
//! (pre-vote, check-quorum).
//! So if both nodes have been sound for a while, each answers a request within [`ANSWER_NS_MAX`]. The answer
//! may be *yes*, *no*, or that the node is not serving now. For an older request, that time counts from the moment at
//! which the two have settled. A request that has waited for a row gets [`queue_ns`] more.
//! A node is not yet sound if it has not been in sync since its start, or is receiving a snapshot. The time
//! to catch up depends on the size of the state; `live` checks that the node does catch up.
//! Not checked: periods in which any link between two nodes is faulty. A node that reaches only one other
//! node may legitimately have no leader. Also not checked, in a run with faults: a wait for a row or a table that a
//! client of the faulty node may hold.

use crate::plan::{FaultKind, Plan};
use plait_base::Slot;

/// How long both nodes must have been healthy before a wait counts, in nanoseconds. This is enough time to
/// elect a leader, grant leases and clear any backlog.
pub const SETTLED_NS: u64 = 1_500_000_000;

/// Maximum time for a healthy pair of nodes to answer a request, in nanoseconds. A failover takes up to 1.2
/// s:
/// - 800 ms for two rounds of the longest election time-out (16 ticks of 25 ms);
/// - 308 ms for an old lease to expire (W);
/// - a third of the lease duration for the new leader's first lease.
///
/// The remaining time covers a sync of the leader's slow disk and the transaction's statements, which run in
/// steps of a few rows.
pub const ANSWER_NS_MAX: u64 = 1_500_000_000;

/// The messages that can pass between nodes, one after the other, while one client holds a row: four round trips, for the
/// row's queue, for the way to the leader, for the replication, and for the leases.
const HOLD_MESSAGES: u64 = 8;

/// The time that a request may spend in a row's queue because of the distance between the nodes. Each client may be ahead of it.
pub fn queue_ns(plan: &Plan) -> u64 {
    let clients: u64 = plan.loads.iter().map(|load| u64::from(load.clients)).sum();
    clients * HOLD_MESSAGES * plan.net.delay_us * 1000
}

/// The time that a write gets on top if each of its rows travels alone. The 300 ms for work cover neither a round trip for
/// each row, nor the retries of a statement that has become too old on that way.
pub fn pieces_ns(plan: &Plan) -> u64 {
    if plan.limits.writeset_piece_bytes == Some(1) { ANSWER_NS_MAX } else { 0 }
}

/// Minimum waiting time that is logged, in nanoseconds. It must also be the longest so far.
pub const TOLD_NS_MIN: u64 = 400_000_000;

/// A wait in the cluster's row queues counts as long from this time on.
pub const ROW_WAIT: std::time::Duration = std::time::Duration::from_millis(100);

#[derive(Debug, Default, Clone, Copy)]
struct Node {
    /// Number of active faults on the node.
    faults: u32,
    /// Time of the node's last state change: a fault ended, the process started or stopped, or the node caught
    /// up.
    since_ns: u64,
    runs: bool,
}

#[derive(Debug, Default)]
pub struct Stalls {
    nodes: [Node; 3],
    /// `judged` counts the checked requests to a healthy pair of nodes. `longest_ns` is the longest wait among
    /// these requests.
    pub judged: u64,
    pub longest_ns: u64,
    /// For each node, the last time at which one of its transactions had waited for [`ROW_WAIT`] for a row.
    pub row_awaited_ns: [u64; 3],
    /// The last time at which a node has started with so long a log that the writers must wait for its checkpoint.
    pub long_log_ns: u64,
    /// The last time at which a table was locked on a node that was not sound. The leader takes seconds to give that lock away.
    pub stranded_lock_ns: u64,
    /// True if the cluster has one node. That one must answer whenever it is sound.
    pub is_single: bool,
}

fn touched(kind: &FaultKind) -> Vec<Slot> {
    use FaultKind::*;
    match kind {
        Cut { .. }
        | OneWay { .. }
        | Clog { .. }
        | Slow { .. }
        | Throttle { .. }
        | Loss { .. }
        | Duplicate { .. }
        | Reorder { .. }
        | Flip { .. } => Slot::ALL.to_vec(),
        ForcedWipe { .. }
        | KillAll {}
        | PowerOff { .. }
        | Upgrade { .. }
        | Sleep {}
        | PackRot { restart: true } => Slot::ALL.to_vec(),
        other => other.slots().into_iter().filter_map(Slot::new).collect(),
    }
}

impl Stalls {
    pub fn fault_on(&mut self, kind: &FaultKind) {
        touched(kind).into_iter().for_each(|slot| self.nodes[slot.at()].faults += 1);
    }

    pub fn fault_off(&mut self, kind: &FaultKind, now_ns: u64) {
        for slot in touched(kind) {
            let node = &mut self.nodes[slot.at()];
            node.faults -= 1;
            node.since_ns = now_ns;
        }
    }

    /// Notes that a session of this node has locked a table.
    pub fn table_held(&mut self, slot: Slot, now_ns: u64) {
        let node = self.nodes[slot.at()];
        if !node.runs || node.faults > 0 || now_ns < node.since_ns + SETTLED_NS {
            self.stranded_lock_ns = now_ns;
        }
    }

    /// Notes that a process has started or ended, or that the node is in sync now.
    pub fn changed(&mut self, slot: Slot, runs: bool, now_ns: u64) {
        let node = &mut self.nodes[slot.at()];
        node.since_ns = now_ns;
        node.runs = runs;
    }

    /// Checks a request made on `slot` at `asked_ns`. The request has just been answered or is still waiting.
    pub fn waited(
        &mut self,
        slot: Slot,
        asked_ns: u64,
        now_ns: u64,
        whole: [bool; 3],
        what: impl Fn() -> String,
    ) -> Result<(), String> {
        let settled_ns = |slot: Slot| {
            let node = self.nodes[slot.at()];
            let is_sound = node.runs && node.faults == 0 && whole[slot.at()];
            is_sound.then_some(node.since_ns + SETTLED_NS)
        };
        let partners = slot.others().chain(self.is_single.then_some(slot));
        let pairs = partners
            .filter_map(|other| Some((settled_ns(slot)?.max(settled_ns(other)?).max(asked_ns), other)));
        let Some((from_ns, other)) = pairs.min() else { return Ok(()) };
        let Some(waited_ns) = now_ns.checked_sub(from_ns) else { return Ok(()) };

        self.judged += 1;
        self.longest_ns = self.longest_ns.max(waited_ns);
        if waited_ns <= ANSWER_NS_MAX {
            return Ok(());
        }
        Err(format!(
            "{slot} and {other} have been healthy and connected since {:.3} s, but a request made on {slot} at {:.3} s has waited {} ms: {}",
            self.nodes[slot.at()].since_ns.max(self.nodes[other.at()].since_ns) as f64 / 1e9,
            asked_ns as f64 / 1e9,
            now_ns.saturating_sub(asked_ns) / 1_000_000,
            what()
        ))
    }
}

#[cfg(test)]
mod tests;
