//! Purges the tombstones that no open transaction of any node can conflict with, and the abandoned pieces of write-sets.
//!
//! While there are many tombstones or any piece, each node regularly puts into the log how far back its transactions have read,
//! and up to where the newest reports of all nodes allow a purge. A node that stays silent is not waited for.
//! Invariant: safety does not depend on this file. A transaction that has read before a purged tombstone is refused.

use crate::node::Replica;
use plait_base::{Mono, Now, Room, Seqno, Slot};
use plait_store::Op;
use plait_store::zoo::{self, Bug};

/// A node is silent if this node has made so many reports since its last one.
const MISSED_MAX: u32 = 10;

#[derive(Debug, Default)]
pub(crate) struct Purging {
    due: Mono,
    /// For each node: the position of its last report, and the number of this node's reports since then.
    seen: [Seqno; 3],
    missed: [u32; 3],
    /// Number of intervals for which this node's report has been on its way.
    waited: Option<u32>,
}

impl Replica {
    /// At a tick: proposes this node's report, if one is due.
    pub(crate) fn tend_tombstones(&mut self, now: Now) {
        if now.mono < self.purging.due || self.refused_entry.is_some() || self.is_cut_off(now) {
            return;
        }
        let (it, store, me) = (&mut self.purging, &self.rooms.store.state, self.config.slot);
        it.due = now.mono + self.config.limits.purge_interval;
        if store.tombstones() <= self.config.limits.tombstones_kept && store.oldest_piece().is_none() {
            (it.missed, it.waited) = ([0; 3], None);
            return;
        }
        let reports = store.reports();
        let arrived = reports[me.at()].seqno != it.seen[me.at()];
        if let Some(waited) = it.waited.filter(|waited| !arrived && *waited < MISSED_MAX) {
            it.waited = Some(waited + 1);
            return;
        }
        for (at, report) in reports.iter().enumerate() {
            let silent = std::mem::replace(&mut it.seen[at], report.seqno) == report.seqno;
            it.missed[at] = if silent { it.missed[at].saturating_add(arrived.into()) } else { 0 };
        }
        let oldest = self.sessions.oldest_read().map_or(store.applied(), |read| read.min(store.applied()));
        let counts = |slot: &Slot| it.missed[slot.at()] < MISSED_MAX && !zoo::on(Bug::PurgedUnderOthers);
        let through =
            me.others().filter(counts).map(|slot| reports[slot.at()].oldest).fold(oldest, Seqno::min);
        let proposed = self.consensus.propose(now, Room::Store, Op::Purge { oldest, through }.encode());
        it.waited = proposed.is_ok().then_some(0);
    }
}
