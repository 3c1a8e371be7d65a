//! `plait chaos live`: the trial whose whole history is judged, on a Plait cluster or on any servers that speak the MySQL
//! or Redis protocol.
//!
//! The simulator tests the protocol. This trial tests the programs, with a real kernel, real sockets and an
//! independent client library. Running the same workloads on another system shows which guarantees that
//! system provides.
//!
//! [`scenario`] runs the files of `plait test --live`.
//!
//! Invariant: all faults are undone before the last reads, no matter how the workload ends.

mod alone;
mod fault;
mod one;
mod run;
pub mod scenario;
mod target;

pub use one::Judged;
pub use run::{Faults, Options, run};
