//! Lanes: independent connections to the same peer, so that small urgent messages never wait behind large ones.

/// The lane on which a frame is sent to a peer. Each lane has its own connection and keeps its order. Frames of
/// different lanes may overtake one another, and a frame may be lost with its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Lane {
    /// Small messages that must never be delayed: heartbeats, votes, acknowledgements, leases, and the applied
    /// and stable positions.
    Fast = 1,
    /// Entries of the log, and proposals for the leader.
    Bulk = 2,
    /// Snapshots.
    Transfer = 3,
}

impl Lane {
    /// All lanes, the most urgent first.
    pub const ALL: [Lane; 3] = [Lane::Fast, Lane::Bulk, Lane::Transfer];

    /// The lane's index in an array with one element for each lane.
    pub const fn at(self) -> usize {
        self as usize - 1
    }
}
