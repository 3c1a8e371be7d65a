//! Workloads: the transactions that clients run, as SQL statements or as commands, without any connection.
//!
//! A workload chooses the next statement from the answer to the last one. Any program that can run a statement can use
//! it: `plait load` over gRPC, `plait chaos live` over the MySQL protocol, the simulator on its own store. So all of
//! them run the same transactions, and their histories can be compared.
//! Invariant: the statements depend only on the random numbers and on the answers. An unknown outcome is never reported
//! as a refusal.
//! Not here: sockets, time, and the judging of histories.
//!
//! - [`Workload`] gives one [`Txn`] after the other; [`make`] creates a workload by its name.
//! - [`Run`] runs a transaction on one connection, from answer to answer, until its [`End`].
//! - [`Audit`] checks the answers as they arrive; [`History`] writes them as operations in Jepsen's format.

mod audit;
mod history;
mod keys;
mod micro;
mod outcome;
mod run;
mod settings;
mod txn;
mod workload;

pub use audit::Audit;
pub use history::{Counts, History};
pub use outcome::{Answer, Outcome};
pub use plait_base::Draws;
pub use run::{Cause, End, Next, Run, Session};
pub use settings::{Choice, Isolation, Lock, Settings};
pub use txn::{Begin, Do, Got, Rows, Script, Txn};
pub use workload::{CACHE_NAMES, FILES_NAMES, NAMES, Service, UnknownWorkload, Workload, make};

#[cfg(test)]
mod tests;
