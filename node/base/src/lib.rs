//! Types that all crates of a node share: names, positions, time, the codec, and the contracts between the parts.
//!
//! A node is a state machine without clock, socket, thread, file or randomness. It is given inputs with their time and
//! returns outputs. The host drives it with real sockets and disks, and the simulator with simulated ones. Both need
//! the types of this crate, and so does each [`room`].
//!
//! A type belongs here if three crates use it. Others stay in the crate that uses them.

pub mod budget;
pub mod codec;
pub mod contents;
pub mod disk;
pub mod draw;
pub mod hash;
pub mod headroom;
pub mod id;
pub mod kv;
pub mod lane;
pub mod lexer;
pub mod map;
pub mod outcome;
pub mod outlined;
pub mod rare;
pub mod reach;
pub mod retired;
pub mod risk;
pub mod room;
pub mod shape;
pub mod system_tables;
pub mod time;
pub mod zoo;

pub use budget::Budget;
pub use bytes::Bytes;
pub use codec::{Reader, Writer};
pub use draw::Draws;
pub use hash::{Digest, SetHash};
pub use headroom::{Headroom, Sizing};
pub use id::{BootEpoch, ClusterId, Incarnation, Index, MemberId, ProposalId, Seqno, Slot, Term};
pub use lane::Lane;
pub use outcome::Outcome;
pub use outlined::Outlined;
pub use room::Room;
pub use time::{Mono, Now, Wall};

/// Version of the disk format that this build writes. Every file header contains it. A file of an unknown
/// format is refused and left unchanged.
pub const FORMAT: u16 = 9;

/// The format that last changed the heads of the replicated state. They carry this number and not [`FORMAT`], because
/// they also travel in snapshots, perhaps to a node of an older release.
pub const HEAD_FORMAT: u16 = 8;

/// The disk formats that a node opens without a conversion. Each one only adds operations and rows to the one
/// before it. The crate `plait-upgrade` converts older formats.
pub const FORMATS: std::ops::RangeInclusive<u16> = 7..=FORMAT;

/// The newest version of the protocol between nodes that this build knows. Every greeting and every frame contains the
/// version that the cluster has agreed on (`plait_store::versions`). It is independent of [`FORMAT`].
pub const PROTOCOL: u16 = 9;
