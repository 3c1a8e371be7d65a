//! A trial is a workload, some faults, a ledger of every request with its yes, no or unknown, and a verdict.
//!
//! `plait drill`, `site drill`, `load` and `probe` are in [`preset`]. `plait chaos live` is a preset too, in its own
//! crate. A trial knows its servers only by their addresses, so they may be Plait's or any others.
//!
//! Invariants:
//! - Each request that was due is counted once: as yes, no, unknown, or not sent. None is sent twice.
//! - Each request that was sent has a beginning and an end in the history.

pub mod compare;
mod conn;
mod follow;
pub mod junit;
mod ledger;
mod load;
mod orders;
pub mod outputs;
pub mod preset;
pub mod schedule;
mod server;
mod sockets;
mod trial;
mod verdict;

pub use conn::shell::order;
pub use ledger::{ALL, Ledger, Mark, Tally};
pub use load::{Load, Pace};
pub use server::{Address, Server};
pub use trial::{Ended, Setup, Trial, check_out};
pub use verdict::Verdict;
