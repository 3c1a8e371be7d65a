//! The operations on a cluster, one file for each operation or group of operations.

pub mod bootstrap;
pub mod config;
pub mod console;
pub mod doctor;
pub mod down;
pub mod drill;
pub mod env;
pub mod failover;
pub mod fault;
pub mod files;
pub mod findings;
pub mod hosts;
pub mod load;
pub mod node;
pub mod probe;
pub mod ready;
pub mod refusal;
pub mod rotate;
pub mod sessions;
pub mod shop;
pub mod status;
pub mod unit;
pub mod up;
mod upgrade;
pub mod wait;
