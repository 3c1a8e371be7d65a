//! Backups of a cluster: making, listing, thinning out, verifying and restoring them. See docs/guides/backups.md.
//!
//! `plait-node backup` turns a node's state into a directory and back. restic stores that directory, encrypted and
//! without repeating what earlier backups have. This crate runs both, and prints nothing.
//! Invariant: a backup exists only once restic has stored all of it, and a cluster is replaced only by a complete one.

mod claim;
mod code;
mod complaint;
pub mod copies;
pub mod create;
mod fetch;
mod program;
pub mod prune;
mod rename;
pub mod replace;
pub mod repository;
pub mod restore;
pub mod retention;
mod services;
mod shrink;
