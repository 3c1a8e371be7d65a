//! Audits check that a workload's clients received correct answers.
//!
//! A history judge needs the whole history. An audit runs alongside the load and keeps only the data that it
//! needs, so it can run for days. At the end it compares the answers with each node's data. A confirmed write
//! must be present, and a refused write must be absent. An unanswered write may be present or absent.

use crate::run::End;
use serde_json::Value;

/// Checks one workload from its first transaction to the final reads.
pub trait Audit: Send {
    /// Records the end of a transaction, whatever its outcome.
    fn note(&mut self, end: &End);
    /// A number that grows with each confirmed write. The caller gets it before a read begins, and passes it to
    /// [`Audit::look`].
    fn confirmed(&self) -> i64;
    /// Checks a read of the whole state ([`crate::Workload::look`]) that ran concurrently with writes. The error
    /// describes the inconsistency.
    fn look(&self, confirmed: i64, seen: &Value) -> Result<(), String>;
    /// Checks a node's final read ([`crate::Workload::last_reads`]), after all writes have ended.
    fn last(&self, seen: &Value) -> Vec<String>;
    /// Number of unanswered transactions that took effect, according to this final read. `None` if unknown.
    fn done(&self, seen: &Value) -> Option<u64>;
}
