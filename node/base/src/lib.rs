//! Types that all crates of a node share: names, positions, time, the codec, and the contracts between the parts.
//!
//! A node is a state machine without clock, socket, thread, file or randomness. It is given inputs with their time and
//! returns outputs. The host drives it with real sockets and disks, and the simulator with simulated ones. Both need
//! the types of this crate, and so does each [`room`].
//!
//! A type belongs here if three crates use it. Others stay in the crate that uses them.

pub mod codec;
pub mod contents;
pub mod disk;
pub mod draw;
pub mod hash;
pub mod id;
pub mod kv;
pub mod lane;
pub mod map;
pub mod outcome;
pub mod room;
pub mod time;
pub mod zoo;

pub use bytes::Bytes;
pub use codec::{Reader, Writer};
pub use draw::Draws;
pub use hash::{Digest, SetHash};
pub use id::{BootEpoch, ClusterId, Incarnation, Index, MemberId, ProposalId, Seqno, Slot, Term};
pub use lane::Lane;
pub use outcome::Outcome;
pub use room::Room;
pub use time::{Mono, Now, Wall};

/// Format version of all data that Plait writes to disk or sends to a peer. Every file header and peer
/// handshake contains the version. Data with an unknown version is refused and left unchanged.
pub const FORMAT: u16 = 7;
