//! The playground: a simulated cluster that a person drives, one message at a time (docs/learn/playground.md).
//!
//! A [`Playground`] takes a request, which names a whole `run` and a moment of it, and returns a `frame`. `game` steps the
//! simulated cluster of `plait-stage` to that moment, and starts a task for each action on the way: a command, a statement,
//! or a step of a `lab`. `desk` keeps their results. `plait play` calls all this natively, and `wasm` offers it to a browser.
//!
//! Invariant: a frame depends only on the run and the moment, not on the way in which that moment was reached.

mod challenge;
mod desk;
mod failure;
mod frame;
mod game;
mod journal;
mod lab;
mod playground;
pub mod replay;
mod run;
#[cfg(test)]
mod tests;
mod walkthrough;
#[cfg(any(target_family = "wasm", clippy))]
mod wasm;

pub use playground::Playground;
pub use walkthrough::run_of_scenario;
