//! The contents of a backup, as a directory of SQL, a database file of Redis, and plain files (docs/guides/backups.md).
//!
//! `plait-node backup dump` fetches the pinned state of a running node (`source`), and writes it. `load` runs the contents
//! on empty services, and writes them as the first checkpoint of three new nodes. Both work in a process of their own, so a
//! serving node spends no memory on them.
//! `dump` takes a real service from MariaDB or from a file of Redis instead, and `fill` runs the SQL on MariaDB.
//! Invariant: the directory has nothing in the nodes' own formats, so it outlives every change of those.
//! Left to others: storing the directory, and starting the nodes (`plait backup`).

mod cache;
mod command;
mod compare;
mod files;
mod manifest;
mod progress;
mod source;
pub mod sql;

pub use command::main;
pub use manifest::{Counts, Ids, Manifest, Password, Text};
