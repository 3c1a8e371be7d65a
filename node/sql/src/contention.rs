//! Contention: how a node reduces failures when several transactions write the same rows.
//!
//! Certification alone decides which transaction commits; nothing here changes its verdict. The mechanisms,
//! in the order in which they apply to a transaction:
//! - `row_locks`: transactions of one node wait for each other's rows and gaps instead of conflicting.
//! - `table_locks`: a statement waits while another session has locked one of its tables (`LOCK TABLES`).
//!   `reached` finds the tables that such a lock covers.
//! - `row_queues`: transactions of all nodes wait for each other's rows, if they read them `FOR UPDATE`.
//! - `inquiries`: a search waits for the open transactions of other nodes. `asking` is its statement's part.
//! - `addition`: a standalone `UPDATE t SET n = n + 1 WHERE id = 7` goes into the log as a statement, so it
//!   cannot conflict.
//! - `retry`: a statement is run again after a conflict, in a new transaction or with a newer snapshot.
//!
//! `imitation` takes some of this back under `galera_compat`.

pub(crate) mod addition;
pub(crate) mod asking;
pub(crate) mod imitation;
pub mod inquiries;
pub(crate) mod reached;
pub(crate) mod retry;
pub(crate) mod row_locks;
pub mod row_queues;
pub(crate) mod starving;
pub(crate) mod table_locks;
pub(crate) mod taking;
