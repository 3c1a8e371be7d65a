//! The versioned row store: the replicated state of the SQL database.
//!
//! Three nodes accept writes at the same time. Each works on a snapshot of the same state and proposes write-sets. The
//! log puts these into one order, and every node applies them in that order. If a write-set conflicts with an earlier
//! one, all nodes refuse it.
//! Invariant: the state after `n` operations is a function of these operations. It does not depend on sessions,
//! snapshots, budgets, reserved ids or garbage collection.
//! Not here: SQL and sessions (the SQL crate); the log, peers, clocks and disks (`replica`, which passes in the ordered
//! operations).
//!
//! The path of a transaction: a [`Txn`] collects reads and writes. Its commit becomes an [`Op`], which is ordered
//! elsewhere. [`Store::apply`] certifies and applies it on every node, and returns the [`Verdict`].

mod add;
mod alter;
mod applier;
mod apply;
pub mod catalogue;
mod certify;
pub mod check;
mod collation;
mod collect;
pub mod conflicts;
mod copy;
mod counters;
mod definition;
mod derived;
pub mod error;
mod estimate;
pub mod export;
pub mod foreign;
pub mod fulltext;
mod ids;
pub mod index;
pub mod key;
mod layout;
mod lock_marks;
pub mod memory;
pub mod named;
pub mod names;
pub mod objects;
pub mod op;
mod packed;
mod pieces;
pub mod rename;
mod results;
mod room;
pub mod row;
mod rowlist;
mod store;
mod stored;
pub mod table;
pub mod txn;
pub mod unicode;
pub mod value;
mod verdict;
pub mod versions;
pub mod zoo;

pub use add::may_add;
pub use alter::{AlterRules, changed_columns};
pub use applier::ApplierLock;
pub use apply::PRIMARY;
pub use collation::{Charset, Collation, Starts};
pub use conflicts::LockMode;
pub use counters::Counter;
pub use definition::{
    Check, Clock, Column, ColumnHead, ColumnType, Event, ForeignKey, Form, Generated, IndexDef, IndexPart,
    Members, Origin, Referential, Stamp, TableDef, Trigger,
};
pub use error::{Error, FIRST_READ};
pub use export::{Head, Importer};
pub use ids::{IdBlocks, IdRun};
pub use memory::{Capacity, Usage};
pub use named::{COLUMNS as LOCK_COLUMNS, Lock, TABLE as LOCK_TABLE};
pub use op::Op;
pub use results::{Done, Rows, StepResult};
pub use row::Cell;
pub use rowlist::RowList;
pub use store::{Report, Store};
pub use table::{TableId, TableInfo};
pub use txn::locks::Locking;
pub use txn::{Isolation, Scan, Txn, Walk};
pub use value::convert;
pub use value::{
    DIGITS_MAX, Datum, Decimal, Fit, Moment, Number, Real, SCALE_MAX, Time, Value, Zone, is_moment,
};
pub use verdict::Verdict;
pub use versions::Versions;

/// Replicated limits of the store. They are the same on all nodes, because verdicts depend on them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Maximum age of a tombstone, measured in seqnos. Default 1,000,000.
    pub tombstone_seqnos_max: u64,
    /// Maximum size of the kept tombstones' keys, in bytes. Default 64 MiB.
    pub tombstone_bytes_max: u64,
    /// Size that any write-set may have, in bytes. Default 64 MiB. With less than that, it is also the maximum;
    /// otherwise see [`Store::writeset_bytes_max`].
    pub writeset_bytes_max: u64,
    /// Maximum number of ids that a node reserves in one block. Default 1,000. The first block has one id. Each
    /// later block is as large as all earlier blocks together, up to this limit.
    pub id_block: u64,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            tombstone_seqnos_max: 1_000_000,
            tombstone_bytes_max: 64 << 20,
            writeset_bytes_max: 64 << 20,
            id_block: 1000,
        }
    }
}

impl Settings {
    pub(crate) fn encode(&self, w: &mut plait_base::Writer) {
        w.u64(self.tombstone_seqnos_max).u64(self.tombstone_bytes_max);
        w.u64(self.writeset_bytes_max).u64(self.id_block);
    }

    pub(crate) fn decode(r: &mut plait_base::Reader<'_>) -> Result<Settings, plait_base::codec::Error> {
        Ok(Settings {
            tombstone_seqnos_max: r.u64()?,
            tombstone_bytes_max: r.u64()?,
            writeset_bytes_max: r.u64()?,
            id_block: r.u64()?,
        })
    }
}

#[cfg(test)]
mod tests;
