//! Tests of sessions on the row store: property tests and short scenarios.

mod add;
mod catalogue;
mod export;
mod foreign;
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
mod replay;
mod risks;
mod scan;
mod scripts;
mod serial;
mod session;
#[cfg(feature = "zoo")]
mod zoo;

pub(crate) use kit::plant;
