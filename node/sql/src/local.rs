//! Node-local state shared by all sessions. It is not replicated, and only its risks outlast a restart.

use crate::contention::row_locks::RowLockTable;
use crate::execute::held::Held;
use crate::program::Programs;
use crate::risks::Risks;
use crate::session::globals::Globals;
use crate::statement::cache::Plans;
use plait_base::{Budget, Seqno, Slot};
use plait_store::IdBlocks;
use std::collections::VecDeque;

/// Number of this node's newest operations that it can tell from those of other nodes.
const OWN_MAX: usize = 65_536;
/// Cached statements, plans and programs may take one such part of the budget.
const CACHED_PARTS: u64 = 16;

/// State that the sessions of one node share.
#[derive(Debug)]
pub struct Local {
    pub queues: RowLockTable,
    pub risks: Risks,
    /// A large write-set travels in pieces of this size.
    pub piece_bytes: usize,
    /// The seqnos of this node's newest operations, in ascending order.
    own: VecDeque<Seqno>,
    pub(crate) ids: IdBlocks,
    pub(crate) plans: Plans,
    pub(crate) programs: Programs,
    /// The memory that was allocated for `plans` and `programs` since they were last emptied.
    cached_bytes: u64,
    pub(crate) held: Held,
    /// The values of `SET GLOBAL`.
    pub(crate) globals: Globals,
}

/// The part of a [`Local`] that later statements can notice once all sessions have ended.
#[derive(Debug, Clone)]
pub struct LocalCopy {
    ids: IdBlocks,
    globals: Globals,
}

impl Local {
    pub fn new(slot: Slot) -> Local {
        let (queues, plans, held) = (RowLockTable::default(), Plans::default(), Held::default());
        Local {
            queues,
            risks: Risks::default(),
            piece_bytes: crate::PIECE_BYTES,
            ids: IdBlocks::new(slot),
            own: VecDeque::new(),
            plans,
            programs: Programs::default(),
            cached_bytes: 0,
            held,
            globals: Globals::default(),
        }
    }

    /// Limits the total size, in bytes, of the rows that running statements keep for sorting, grouping and joins. With 0,
    /// only the budget limits it.
    pub fn with_held_max(self, bytes: u64) -> Local {
        Local { held: Held::new(bytes, self.held.budget().clone()), ..self }
    }

    /// Lets statements, transactions and temporary tables draw on this budget.
    pub fn with_budget(self, budget: Budget) -> Local {
        Local { held: Held::new(self.held.max(), budget), ..self }
    }

    /// For a node that alone takes writes: ids rise in steps of one.
    pub fn with_dense_ids(self) -> Local {
        Local { ids: self.ids.anew(true), ..self }
    }

    /// Runs something that may add to the caches of statements and programs, and keeps those within their bound.
    pub(crate) fn caching<T>(&mut self, work: impl FnOnce(&mut Local) -> T) -> T {
        let before = self.held.budget().allocated();
        let result = work(self);
        self.cached_since(before);
        result
    }

    /// Charges the caches with what the process has allocated beyond `before`. No estimate could know the size of a plan.
    pub(crate) fn cached_since(&mut self, before: u64) {
        self.cached_bytes += self.held.budget().allocated().saturating_sub(before);
        if self.cached_bytes > self.held.budget().part(CACHED_PARTS) {
            (self.plans, self.programs, self.cached_bytes) = Default::default();
        }
    }

    pub fn copy(&self) -> LocalCopy {
        LocalCopy { ids: self.ids.clone(), globals: self.globals.clone() }
    }

    /// Goes on with the ids and the global variables of another node.
    pub fn adopt(&mut self, copy: LocalCopy) {
        (self.ids, self.globals) = (copy.ids, copy.globals);
    }

    /// The values of `SET GLOBAL`.
    pub fn globals(&self) -> &Globals {
        &self.globals
    }

    pub fn slot(&self) -> Slot {
        self.ids.slot()
    }

    pub(crate) fn committed(&mut self, seqno: Seqno) {
        if self.own.len() == OWN_MAX {
            self.own.pop_front();
        }
        self.own.insert(self.own.partition_point(|own| *own < seqno), seqno);
    }

    /// Returns whether the operation at `seqno` is known to come from this node.
    pub(crate) fn is_own(&self, seqno: Seqno) -> bool {
        self.own.binary_search(&seqno).is_ok()
    }

    /// Returns whether the operation at `seqno` is known to come from another node.
    pub(crate) fn is_foreign(&self, seqno: Seqno) -> bool {
        let is_forgotten = self.own.len() == OWN_MAX && seqno < self.own[0];
        !is_forgotten && !self.is_own(seqno)
    }
}
