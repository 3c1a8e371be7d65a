//! A simulated cluster that tasks drive. Scenarios run on it, and so does the playground.
//!
//! A task is an async function on the simulated clock ([`stage`]): a [`command`], a session of `clients`, one of the
//! [`loads`], or a whole [`scenario`]. The [`director`] steps the world and lets the tasks go on. `watch` remembers what a
//! page shows. Invariant: a run depends only on its plan and its tasks.

mod buyers;
mod clients;
pub mod command;
pub mod director;
pub mod entries;
pub mod faults;
pub mod files;
pub mod health;
mod ids;
pub mod loads;
pub mod messages;
pub mod nodes;
mod observations;
pub mod plan;
mod probes;
pub mod scenario;
pub mod sessions;
pub mod stage;
mod watch;

/// Times are nanoseconds since the beginning of a run.
pub const MS: u64 = 1_000_000;
pub const SECOND: u64 = 1000 * MS;
/// A run has at most an hour.
pub const END_NS: u64 = 3600 * SECOND;
