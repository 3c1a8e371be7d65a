//! Node-local state shared by all sessions. It is not replicated, and only its risks outlast a restart.

use crate::contention::row_locks::RowLockTable;
use crate::execute::held::Held;
use crate::program::Programs;
use crate::risks::Risks;
use crate::statement::cache::Plans;
use plait_base::Slot;
use plait_store::IdBlocks;

/// State that the sessions of one node share.
#[derive(Debug)]
pub struct Local {
    pub queues: RowLockTable,
    pub risks: Risks,
    /// A large write-set travels in pieces of this size.
    pub piece_bytes: usize,
    pub(crate) ids: IdBlocks,
    pub(crate) plans: Plans,
    pub(crate) programs: Programs,
    pub(crate) held: Held,
    /// The value of `SET GLOBAL long_query_time`, in microseconds.
    pub(crate) slow_us: Option<u64>,
}

impl Local {
    pub fn new(slot: Slot) -> Local {
        let (queues, plans, held) = (RowLockTable::default(), Plans::default(), Held::default());
        Local {
            queues,
            risks: Risks::default(),
            piece_bytes: crate::PIECE_BYTES,
            ids: IdBlocks::new(slot),
            plans,
            programs: Programs::default(),
            held,
            slow_us: None,
        }
    }

    /// Limits the total size, in bytes, of the rows that running statements keep for sorting, grouping and joins.
    pub fn with_held_max(self, bytes: u64) -> Local {
        Local { held: Held::new(bytes), ..self }
    }

    /// For the only node of a cluster: ids rise in steps of one.
    pub fn with_dense_ids(self) -> Local {
        Local { ids: self.ids.anew(true), ..self }
    }

    pub fn slot(&self) -> Slot {
        self.ids.slot()
    }
}
