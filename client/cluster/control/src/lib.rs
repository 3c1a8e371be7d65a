//! Controls clusters: makes and starts them, reads their status, and breaks and mends them.
//!
//! The operations in [`ops`] return typed values and never print. The command line, the console and the labs present
//! them. Long operations go through [`operation::run`], and report their steps to a [`context::Reporter`].

pub mod account;
pub mod checkout;
pub mod cluster;
pub mod exposure;
pub mod health;
mod keys;
mod mounts;
pub mod mysql;
pub mod ops;
pub mod release;
pub mod service;
pub mod size;
pub mod version;

pub use plait_proto::{meter, other_users};
pub use plait_real as real;
pub use plait_supervisor::{
    aim, attached, backups, clients, context, distribution, events, fail, faults, home, http, like,
    operation, ports, process, programs, slot, supervise, tail, text,
};
