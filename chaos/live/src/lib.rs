//! Runs workloads and faults on real processes: a cluster of Plait, or any servers with the protocol of MySQL or Redis.
//!
//! The simulator tests the protocol. This crate tests the programs, with a real kernel, real sockets and an independent
//! client library. The same workloads on another system show which promises it keeps.
//! Invariant: each transaction that was due has one outcome in the counts; each one that was sent has an invocation and
//! a completion in the history; and all faults are undone before the final reads, however the run ends.
//! Not here: the transactions (`plait-load`), the simulator's faults (`plait-world`), and the judging of histories
//! (`plait-check`).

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
pub use run::{Cluster, Faults, Options, Summary, run};
