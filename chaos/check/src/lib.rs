//! Judges whether a database's answers to its clients satisfy a consistency model.
//!
//! This crate takes the bytes of a history and returns a [`Verdict`]. It knows nothing about Plait, so the
//! history may come from any database. Start at [`check()`].

pub mod append;
pub mod count;
pub mod cycle;
mod edn;
pub mod exact;
mod found;
pub mod graph;
pub mod history;
pub mod linear;
pub mod model;
pub mod object;
pub mod order;
mod predicate;
pub mod read;
pub mod register;
pub mod txn;
pub mod value;
pub mod verdict;

mod check;

pub use check::{Ask, Workload, check};
pub use model::Model;
pub use read::{Bad, Format};
pub use verdict::{Anomaly, Edge, Operation, Valid, Verdict};
