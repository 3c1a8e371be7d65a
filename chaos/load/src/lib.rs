//! Workloads generate the clients' transactions as SQL statements or commands. They do not open connections.
//!
//! A workload chooses each statement based on the previous answer. Any program that can execute statements
//! can run a workload: a trial over the protocols of real servers, and the simulator
//! on its own store. So these programs run the same transactions, and their histories can be compared.
//! Invariant: the statements depend only on the random numbers and on the answers. An unknown outcome is
//! never reported as a refusal.
//! This crate has no socket and no clock of its own, and does not judge histories.
//!
//! - [`Workload`] generates one [`Txn`] at a time; [`make`] creates a workload by name.
//! - [`Run`] runs a transaction on one connection, statement by statement, until its [`End`].
//! - [`Audit`] checks the answers as they arrive; [`History`] writes them as operations in Jepsen's format.
//! - [`client`] is the interface that each of those programs implements, and [`buyers`] visit a whole shop through it.

mod audit;
pub mod buyers;
pub mod client;
mod history;
mod keys;
mod micro;
pub mod orders;
pub mod probes;
mod run;
mod settings;
pub mod tasks;
mod txn;
mod workload;

pub use audit::Audit;
pub use history::{Counts, History};
pub use plait_base::{Draws, Slot};
pub use plait_words::faults::span;
pub use plait_words::outcome::{Answer, Commit, Got, OUTCOME_UNKNOWN, Outcome, Rows, Service};
pub use run::{Cause, End, Next, Run, Session};
pub use settings::{Choice, Isolation, Lock, Settings};
pub use txn::{Begin, Do, Script, Txn};
pub use workload::{CACHE_NAMES, FILES_NAMES, NAMES, UnknownWorkload, Workload, make};

#[cfg(test)]
mod tests;
