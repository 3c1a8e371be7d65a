//! Invariants: the properties that must hold in every run. Each invariant has its own file.
//!
//! The checks record what was promised and when, and compare this record with what nodes show later. They
//! never rely on a node to judge itself.
//! A check fails only if the promise at the top of its file was broken. False alarms destroy trust, so each
//! file explains why its invariant must hold in every run that the simulator can produce.

pub mod ack;
pub mod busy;
pub mod chain;
pub mod commit;
pub mod cost;
pub mod count;
pub mod exclusion;
pub mod gaps;
pub mod horizon;
pub mod ids;
pub mod kernel;
pub mod law;
pub mod leader;
pub mod lease;
pub mod ledger;
pub mod list;
pub mod live;
pub mod log;
pub mod loss;
pub mod missed;
pub mod names;
pub mod one_server;
pub mod orders;
pub mod promise;
pub mod queue;
pub mod recovery;
pub mod renewal;
pub mod seats;
pub mod silence;
pub mod skew;
pub mod space;
pub mod stall;
pub mod total;
pub mod whole;
pub mod window;

use plait_replica::Status;
use std::fmt;

/// The names that a [`Violation`] can have, separated by spaces. An anomaly in a history is named `workload/class`.
pub const NAMES: &str = "ack backup busy cache cause chain checkpoint commit cost count defect exclusion files gaps horizon ids kernel leader \
    lease ledger linear list live log loss memory missed model names objects one-server open orders outcome packs panic probe \
    promise queue recovery refused renewal reseed seats silence skew space stall state total whole window";

/// A violation of an invariant.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Violation {
    /// Name of the broken invariant: the name of its source file, or another name such as `panic` or `defect`.
    pub invariant: String,
    pub at_ns: u64,
    pub what: String,
    /// The operation whose answer has shown it.
    #[serde(skip)]
    pub operation: Option<u64>,
    /// An earlier operation that this answer contradicts.
    #[serde(skip)]
    pub contradicts: Option<u64>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {:.3} s: {}", self.invariant, self.at_ns as f64 / 1e9, self.what)
    }
}

/// True if both violations come from the same check. Their times and locations may differ.
pub fn same(a: &Violation, b: &Violation) -> bool {
    a.invariant == b.invariant
}

/// Keeps only this many of the highest keys. Returns the highest one that it has removed.
fn keep<V>(map: &mut std::collections::BTreeMap<u64, V>, newest: usize) -> Option<u64> {
    (newest..map.len()).filter_map(|_| map.pop_first()).map(|(key, _)| key).max()
}

/// Maximum number of violations that are kept. A run ends soon after the first one.
const VIOLATIONS_MAX: usize = 8;

/// All checks, with their records.
#[derive(Debug, Default)]
pub struct Judge {
    pub now_ns: u64,
    /// The operation whose answer is being checked.
    pub operation: Option<u64>,
    /// True if the cluster has one node.
    pub is_single: bool,
    /// True if the plan has any fault.
    pub has_faults: bool,
    /// True if the invariant `log` applies.
    pub bounds_log: bool,
    /// True if the invariant `space` applies.
    pub bounds_space: bool,
    /// `None` unless the invariant `cost` applies.
    pub costs: Option<cost::Costs>,
    /// True if the invariant `busy` bounds each wait. No client may then ask the cache to sleep.
    pub bounds_waits: bool,
    /// True if the plan has packet loss or a cut link, which may delay any read.
    pub loses_messages: bool,
    pub violations: Vec<Violation>,
    pub ledger: ledger::Ledger,
    pub leaders: leader::Leaders,
    pub chains: chain::Chains,
    pub leases: lease::Leases,
    pub names: names::Names,
    pub commits: commit::Commits,
    pub acks: ack::Acks,
    pub promises: promise::Promises,
    pub stalls: stall::Stalls,
    pub kernels: kernel::Kernels,
    pub losses: loss::Losses,
    pub silences: silence::Silences,
    pub windows: window::Windows,
    /// The bytes of each chunk that a merge has made.
    pub chunks: std::collections::BTreeMap<plait_base::Digest, plait_base::Bytes>,
    /// Hashes of recently confirmed file contents. The simulator checks that these contents are on disk.
    pub confirmed: Vec<plait_base::Digest>,
}

impl Judge {
    pub fn new(is_single: bool) -> Judge {
        let mut judge = Judge { is_single, ..Judge::default() };
        (judge.acks.is_single, judge.stalls.is_single) = (is_single, is_single);
        judge
    }

    pub fn broken(&mut self, invariant: &str, what: String) {
        self.contradicted(invariant, what, None);
    }

    /// Notes a violation by an answer that `contradicts` an earlier operation.
    pub fn contradicted(&mut self, invariant: &str, what: String, contradicts: Option<u64>) {
        if self.violations.len() < VIOLATIONS_MAX {
            self.violations.push(Violation {
                invariant: invariant.to_owned(),
                at_ns: self.now_ns,
                what,
                operation: self.operation,
                contradicts,
            });
        }
    }

    fn report(&mut self, invariant: &str, found: Result<(), String>) {
        if let Err(what) = found {
            self.broken(invariant, what);
        }
    }

    /// Checks a node that has just applied something.
    pub fn look_at_one(&mut self, look: &Look) {
        let found = self.commits.look(look);
        self.report("commit", found);
        let found = self.chains.look(look);
        self.report("chain", found);
    }

    pub fn elected(&mut self, slot: plait_base::Slot, term: u64) {
        let found = self.leaders.leads(term, slot);
        self.report("leader", found);
    }

    /// Checks the position and the verdict that a node gave to an operation.
    pub fn ordered(
        &mut self,
        slot: plait_base::Slot,
        seqno: u64,
        index: u64,
        id: plait_base::ProposalId,
        verdict: &str,
    ) {
        // An operation proposed by a room itself, rather than by a client, has no unique id.
        if id.counter == plait_base::ProposalId::UNNAMED {
            return;
        }
        let found = self.chains.ordered(slot, seqno, index, id, verdict);
        self.report("chain", found);
    }

    /// Checks all nodes at one instant. The entry is `None` for a node that is down. For a paused node, it is the
    /// status from before the pause.
    pub fn look(&mut self, nodes: &[Option<Look>; 3]) {
        for look in nodes.iter().flatten() {
            let found = self.names.look(look);
            self.report("names", found);
            if let Some(found) = self.costs.as_ref().map(|costs| costs.look(look)) {
                self.report("cost", found);
            }
            if self.bounds_log {
                self.report("log", log::look(look));
            }
            let found = self.leaders.look(look);
            self.report("leader", found);
            let found = self.commits.look(look);
            self.report("commit", found);
            let found = self.chains.look(look);
            self.report("chain", found);
        }
        self.look_at_leases(nodes);
    }

    /// Compares the leases and the stable indexes of all nodes at one instant.
    pub fn look_at_leases(&mut self, nodes: &[Option<Look>; 3]) {
        let found = self.leases.look(nodes);
        self.report("lease", found);
    }
}

/// The status of a node at one instant, plus facts that only the simulator knows.
#[derive(Debug, Clone)]
pub struct Look {
    pub slot: plait_base::Slot,
    /// Number of times that the simulator has started this node's process.
    pub life: u32,
    /// Time on the node's clock at this instant.
    pub mono: plait_base::Mono,
    pub status: Status,
}

#[cfg(test)]
mod tests;
