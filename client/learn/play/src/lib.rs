//! The playground: a simulated cluster that a person drives, one message at a time (docs/learn/playground.md).
//!
//! A [`Playground`] takes a request, which names a whole `run` and a moment of it, and returns a `frame`. `game` steps the
//! world to that moment, and starts a task for each action on the way. A task is an async function on the simulated
//! clock (`stage`): a `command`, a session of `clients`, one of the `loads`, or a step of a `lab`. `watch` remembers what
//! the page shows. `plait play` calls all this natively, and `wasm` offers it to a browser.
//!
//! Invariant: a frame depends only on the run and the moment, not on the way in which that moment was reached.

mod buyers;
mod challenge;
mod clients;
mod command;
mod entries;
mod failure;
mod faults;
mod files;
mod frame;
mod game;
mod health;
mod ids;
mod journal;
mod lab;
mod loads;
mod messages;
mod nodes;
mod observations;
mod playground;
mod probes;
pub mod replay;
mod run;
pub mod scenario;
mod sessions;
mod stage;
#[cfg(test)]
mod tests;
mod walkthrough;
#[cfg(any(target_family = "wasm", clippy))]
mod wasm;
mod watch;

pub use playground::Playground;
pub use walkthrough::run_of_scenario;

/// Times are nanoseconds since the beginning of a run.
const MS: u64 = 1_000_000;
const SECOND: u64 = 1000 * MS;
/// A run has at most an hour.
const END_NS: u64 = 3600 * SECOND;
