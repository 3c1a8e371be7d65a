//! Connects the pure state machine to the real world. This is the only node crate that uses sockets, files
//! and clocks.
//!
//! It is a library so that a test can run three nodes over a simulated network. The binary `plait-node` runs
//! one node over the real network.

pub mod alloc;
pub mod aside;
mod capacity;
pub mod cli;
pub mod clock;
pub mod config;
mod debug;
pub mod dir;
pub mod disk;
pub mod drive;
pub mod edge;
pub mod ended;
pub mod events;
pub mod exit;
mod gauge;
pub mod inbox;
pub mod lines;
mod metrics;
pub mod net;
pub mod node;
pub mod peers;
mod routes;
#[cfg(test)]
mod scratch;
pub mod shim;
pub mod slow;
mod spans;
pub mod sys;
mod task;
mod turned_away;
