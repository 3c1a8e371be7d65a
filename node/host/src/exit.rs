//! The reasons for which a node's process ends, and their exit codes.

use std::fmt;

/// Exit code of a node that could not get memory. The allocator ends the process, so no [`Exit`] stands for it.
pub const OUT_OF_MEMORY: i32 = 71;

/// Reason for the end of a node's process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    /// The node was shut down gracefully.
    Done,
    /// A wrong flag, key or value.
    Usage(String),
    /// The node can't run in its environment: a port is taken, the disk failed or is full, or a directory can't
    /// be written.
    Environment(String),
    /// This build can't start from the files on disk. They were not changed.
    WrongState(String),
    /// The command would lose data, and the user has not accepted that.
    Refused(String),
    /// The data directory was deleted or replaced while the node was running. Check the directory before
    /// restarting the node: if it is empty, the node may join only if both other nodes still have their data.
    DirectoryGone(String),
    /// This node's state differs from that of the other nodes. The state was moved aside, so the node will rejoin
    /// with no data at its next start.
    Reseed(String),
    /// A broken invariant, which is a defect of Plait.
    Bug(String),
    /// Applying a log entry broke an invariant. Every restart would fail at the same entry.
    BadEntry { index: u64, why: String },
}

impl Exit {
    pub fn code(&self) -> i32 {
        match self {
            Exit::Done => 0,
            Exit::Usage(_) => 2,
            Exit::Environment(_) => 5,
            Exit::WrongState(_) => 6,
            Exit::Refused(_) => 7,
            Exit::Bug(_) | Exit::BadEntry { .. } => 70,
            Exit::DirectoryGone(_) => 74,
            Exit::Reseed(_) => 75,
        }
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Exit::Done => f.write_str("done"),
            Exit::Usage(why)
            | Exit::Environment(why)
            | Exit::WrongState(why)
            | Exit::Refused(why)
            | Exit::DirectoryGone(why)
            | Exit::Reseed(why) => f.write_str(why),
            Exit::Bug(why) => write!(f, "a defect of Plait: {why}"),
            Exit::BadEntry { index, why } => {
                write!(f, "a defect of Plait, at entry {index} of the log: {why}")
            }
        }
    }
}
