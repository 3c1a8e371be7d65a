//! After the last fault, everything becomes available again within a time limit.
//!
//! Why it must hold: once all faults have ended and every node has been started, a majority of disks is
//! intact, because the simulator never destroys the only copy of anything. So a leader is elected within a
//! few time-outs, lagging nodes catch up by log or by snapshot, and each node gets its lease. No client may
//! wait for ever.

/// Maximum time from the last fault until all nodes are in sync and equal, in nanoseconds of simulated time.
pub const HEAL_NS_MAX: u64 = 20_000_000_000;
