//! The operations on a cluster, one file for each operation or group of operations.

pub mod attach;
pub mod bootstrap;
pub mod config;
pub mod console;
mod copies;
pub mod doctor;
pub mod down;
pub mod env;
pub mod failover;
pub mod fault;
pub mod files;
pub mod findings;
pub mod hosts;
pub mod mend;
pub mod node;
mod patience;
pub mod ready;
pub mod real;
pub mod refusal;
pub mod risks;
pub mod rotate;
pub mod sessions;
pub mod status;
pub mod unit;
pub mod up;
mod upgrade;
pub mod wait;
