//! What a session holds of its node's memory, and the check that a statement may go on to hold more.
//!
//! Operators ask the budget themselves as they grow (`execute/held.rs`). Transactions and temporary tables are checked
//! here, after each slice.

use super::{Phase, Session};
use crate::local::Local;
use crate::session::work::Working;
use plait_store::memory::FULL;
use plait_store::{Error, Txn};

/// The remedy for a transaction that is too large.
pub(crate) const WRITE_FEWER: &str = "Write or delete fewer rows in one transaction, for example with LIMIT";
/// A transaction may take one such part of the cluster's lowest budget. Applying it costs each node about half as much.
const TRANSACTION_PARTS: u64 = 2;
const MUCH_BYTES: u64 = 64 << 20;

impl Session {
    /// The memory that would be freed, or not be needed, if the session ended now.
    pub fn memory_bytes(&self) -> u64 {
        let own = match self.job.as_ref().map(|job| &job.phase) {
            Some(Phase::Work(working)) => working.own.as_ref(),
            Some(Phase::Commit { txn, .. }) => Some(&**txn),
            _ => None,
        };
        let transactions = own.into_iter().chain(&self.txn).map(Txn::memory_bytes).sum::<u64>();
        transactions + self.vars.memory_bytes()
    }

    /// Returns whether growing or freeing the rows of its statement, or its temporary tables, can take long.
    pub(super) fn holds_much(&self) -> bool {
        self.vars.held.bytes() + self.admitted[1] > MUCH_BYTES
    }

    /// Fails if the statement's last slice has made its transaction or the temporary tables too large.
    pub(crate) fn admit_memory(&mut self, working: &Working, local: &Local) -> Result<(), Error> {
        let budget = local.held.budget();
        let written = working.own.as_ref().or(self.txn.as_ref()).map_or(0, Txn::memory_bytes);
        let temporary = self.vars.temporary.memory_bytes();
        let [was_written, was_temporary] = std::mem::replace(&mut self.admitted, [written, temporary]);

        if written > was_written.max(budget.modest_bytes()) {
            // Half of a transaction's memory is needed only at its commit, so the gauge does not show it yet.
            let listed = local.queues.transactions().map(|(_, txn)| txn.memory_bytes).sum::<u64>();
            let others = listed.saturating_sub(written);
            if written > budget.part(TRANSACTION_PARTS) || !budget.admits(written / 2 + others / 4) {
                self.admitted[0] = was_written;
                let message = budget.refusal("The transaction", WRITE_FEWER);
                return Err(Error::Sql { code: 1105, state: "HY000", message });
            }
        }

        if temporary > was_temporary && self.vars.temporary.is_writing() && !budget.admits(temporary) {
            self.admitted[1] = was_temporary;
            let message = budget.refusal("A temporary table is full: this session", "Drop temporary tables");
            return Err(Error::Sql { code: FULL, state: "HY000", message });
        }
        Ok(())
    }
}
