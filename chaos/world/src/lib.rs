//! The simulator: runs a whole cluster in one process, from a seed, and checks that it keeps its promises.
//!
//! A seed is expanded into a [`plan`]. A [`world`] runs the plan with three real nodes, a simulated network, simulated
//! disks and clocks, and the clients of a few [`workload`]s. The [`invariant`]s check that no promise is broken.
//! `plait-node` runs the same nodes as processes, so the simulator tests the code that serves real clients.

pub mod invariant;
pub mod marks;
pub mod model;
pub mod plan;
pub mod run;
pub mod workload;
pub mod world;
pub mod zoo;
