//! Runs workloads and faults on real processes: a Plait cluster, or any servers that speak the MySQL or Redis
//! protocol.
//!
//! The simulator tests the protocol. This crate tests the programs, with a real kernel, real sockets and an
//! independent client library. Running the same workloads on another system shows which guarantees that
//! system provides.
//!
//! Invariants:
//! - Each scheduled transaction is counted under exactly one outcome.
//! - Each sent transaction has an invocation and a completion in the history.
//! - All faults are undone before the final reads, no matter how the run ends.
//!
//! Other crates contain the transactions (`plait-load`), the simulator's faults (`plait-world`), and the
//! judging of histories (`plait-check`).

mod conn;
mod drive;
mod fail;
mod fault;
mod judge;
mod nemesis;
mod outage;
mod plait;
mod prepare;
mod record;
mod report;
mod run;
mod target;

pub use fail::{Code, Fail, Res};
pub use fault::WORDS as FAULTS;
pub use judge::{Verdict, Word, judge};
pub use plait::launcher;
pub use run::{Cluster, Faults, Options, Summary, run};
