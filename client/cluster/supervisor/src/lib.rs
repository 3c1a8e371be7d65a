//! Keeps the units of a cluster running, and runs long operations on it.
//!
//! [`supervise`] is the background process with its units and jobs, and the way to talk to it. [`operation::run`] runs a
//! list of named steps, with a journal and undos. The other modules are what both stand on: a cluster's directory, file
//! and ports, processes, events and errors. The operations themselves are in `plait-control`.

pub mod attached;
pub mod backups;
pub mod clients;
pub mod cluster;
pub mod context;
mod directory;
pub mod distribution;
pub mod events;
pub mod exposure;
pub mod faults;
pub mod home;
pub mod http;
pub mod operation;
pub mod ports;
pub mod process;
pub mod programs;
pub mod release;
mod setting;
pub mod supervise;
pub mod tail;
pub mod task;

pub use plait_words::{fail, like, slot, text};

pub use plait_aim as aim;
