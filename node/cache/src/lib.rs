//! The cache: the keyspace, data types and commands of Redis, as a room of the log.
//!
//! The path of one `SET`: the host reads it from a socket ([`Pipeline`]), and [`Server`] runs it on the
//! primary's keys. The change goes into the log as part of a batch ([`Cache`]). When the batch is committed,
//! the answer is sent and the other nodes make the same change.
//! Not here: sockets, and the choice of the primary.

pub mod args;
pub mod batch;
mod cache;
mod catalog;
mod change;
mod client;
mod command;
pub mod config;
mod cost;
mod dense_map;
mod encoding;
mod evict;
mod export;
mod facts;
mod fail;
mod family;
pub mod glob;
mod keyspace;
mod long_double;
#[cfg_attr(target_family = "wasm", path = "lua/absent.rs")]
mod lua;
// This lets the linter see that file without the target for WebAssembly.
#[cfg(clippy)]
#[allow(dead_code, clippy::duplicate_mod)]
#[path = "lua/absent.rs"]
mod lua_absent;
mod measure;
mod random;
mod rdb;
mod secrets;
mod server;
mod sorted;
mod stream;
pub mod table;
#[cfg(test)]
mod tests;
mod tracking;
mod users;
mod value;
pub mod zoo;

pub use args::{Args, Pipeline};
pub use cache::{Cache, Importer, Loss, News, OPEN_TIME_MAX};
pub use change::Change;
pub use client::BarredPassword;
pub use client::Door;
pub use facts::{Facts, Peer};
pub use keyspace::{DATABASES, Keyspace};
pub use server::{BatchId, CommandRun, CommandScope, JournalEntry, KeysPosition, Standalone};
pub use server::{End, RESUME, Role, Sent, Server, Stats, Then};
pub use value::Value;
