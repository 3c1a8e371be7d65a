//! Helpers for the end-to-end tests: real clusters, clients, the source tree as data, and requirements on the machine.
//!
//! These tests see Plait only from outside: files, processes, sockets and real clients. They are not linked with any of
//! Plait's crates, so they can use only what a user has.

pub mod cluster;
pub mod http;
pub mod links;
pub mod load;
pub mod need;
pub mod ports;
pub mod raw;
pub mod sql;
pub mod tree;
pub mod turn;
pub mod wait;
