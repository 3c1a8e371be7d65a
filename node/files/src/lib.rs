//! The files: a tree of directories and files that is the same on all nodes, as a room of the log.
//!
//! Every change of the tree is an operation of the log. A file's content is a list of extents, which name immutable
//! chunks by their hash. The tree never reads a chunk; chunks are stored beside it, in [`packs`].
//! Not here: the kernel's protocol for file systems (`plait-mount`), and which node may answer (`plait-replica`).

mod acl;
pub mod api;
mod ask;
mod attributes;
mod codec;
mod content;
mod export;
mod kernel;
mod locks;
mod memory;
mod merge;
mod names;
pub mod op;
pub mod packs;
mod rows;
mod search;
mod table;
mod terms;
mod tree;
pub mod zoo;

#[cfg(test)]
mod tests;

pub use api::{Answer, Attr, Chunk, Entry, Errno, Ino, Kind, Lock, Part, Query, Request, Space, Time};
pub use export::Importer;
pub use kernel::{KernelCache, LastByte, Stale};
pub use merge::{Merge, Scan};
pub use op::{Change, Data, Op};
pub use search::Search;
pub use terms::Terms;
pub use tree::{News, Tree};
