//! Controls clusters: their directories, their supervisors, faults and events.
//!
//! The operations in [`ops`] return typed values and never print. The command line, the console and the labs present
//! them. Long operations go through [`operation::run`], and report their steps to a [`context::Reporter`].

pub mod account;
pub mod backups;
pub mod cluster;
pub mod context;
pub mod distribution;
pub mod events;
pub mod fail;
pub mod faults;
pub mod home;
pub mod http;
mod keys;
mod mounts;
pub mod mysql;
pub mod operation;
pub mod ops;
pub mod ports;
pub mod process;
pub mod programs;
pub mod release;
mod setting;
pub mod size;
pub mod slot;
pub mod supervise;
pub mod tail;
pub mod text;
pub mod version;
