//! Pure codecs for the protocols of clients: they convert bytes to commands, and answers to bytes.
//!
//! A codec has no socket and never waits. The owner of the socket passes in the received bytes, in chunks of
//! any size, and sends the bytes that the codec appends to a buffer. So the same code serves real clients,
//! simulated clients and fuzzers.

pub mod mysql;
pub mod resp;
