//! The subcommands (*verbs*) of `plait`, one file for each subcommand or group of subcommands.

pub mod bootstrap;
pub mod cache;
pub mod chaos;
pub mod config;
pub mod debug;
pub mod doctor;
pub mod down;
pub mod drill;
pub mod env;
pub mod events;
pub mod failover;
pub mod fault;
pub mod files;
pub mod load;
pub mod logs;
pub mod ls;
pub mod node;
pub mod node_events;
pub mod power;
pub mod sql;
pub mod status;
pub mod up;
pub mod wait;
