//! Tests of sessions on the row store: property tests and short scenarios.
//!
//! They are outside `src/` so that they run on the optimised library. Unit tests get an unoptimised copy of it.

mod add;
mod catalogue;
mod exclusion;
mod export;
mod foreign;
mod growth;
mod ids;
mod indexes;
mod kit;
mod layouts;
mod locks;
mod memory;
mod named;
mod outcomes;
mod pieces;
mod queues;
mod risks;
mod scan;
mod scripts;
mod serial;
mod session;
mod state;
#[cfg(feature = "zoo")]
mod zoo;
