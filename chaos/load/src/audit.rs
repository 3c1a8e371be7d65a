//! Audits check whether the answers that a workload's clients got are true.
//!
//! A judge of histories needs the whole history. An audit runs together with the load and keeps only the data that it
//! needs, so it can run for days. At the end it compares the answers with the data of each node: a confirmed write must
//! be there, a refused one must not, and one without an answer may be there or not.

use crate::run::End;
use serde_json::Value;

/// Checks one workload from its first transaction to the final reads.
pub trait Audit: Send {
    /// Records the end of a transaction, whatever its outcome.
    fn note(&mut self, end: &End);
    /// A number that grows with each confirmed write. The caller gets it before a read begins, and passes it to
    /// [`Audit::look`].
    fn confirmed(&self) -> i64;
    /// Checks a read of the whole state that was made during writes ([`crate::Workload::look`]). The error describes
    /// the contradiction.
    fn look(&self, confirmed: i64, seen: &Value) -> Result<(), String>;
    /// Checks a node's final read ([`crate::Workload::last_reads`]), after all writes have ended.
    fn last(&self, seen: &Value) -> Vec<String>;
    /// Number of unanswered transactions that took effect, according to this final read. `None` if unknown.
    fn done(&self, seen: &Value) -> Option<u64>;
}
