//! Named points of the protocol, at which a fault can strike.
//!
//! A crash at a random time mostly hits a node that is waiting. Errors in a protocol show in the few microseconds
//! between two of its steps. So these steps have names, and a plan can put a crash exactly there.

use serde::{Deserialize, Serialize};

macro_rules! points {
    ($($(#[doc = $doc:literal])* $point:ident => $name:literal, $say:literal;)*) => {
        /// The step of a node at which a fault strikes. `world::points` recognises each step by the node's outputs.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[repr(u8)]
        pub enum Point { $($(#[doc = $doc])* $point),* }

        impl Point {
            pub const ALL: &[Point] = &[$(Point::$point),*];
            pub const NAMES: &[&str] = &[$($name),*];

            /// Returns a phrase that completes a sentence such as "n1 loses power …".
            pub fn say(self) -> &'static str {
                match self { $(Point::$point => $say),* }
            }
        }
    };
}

points! {
    /// The node has sent a frame.
    Send => "send", "right after it sent something";
    /// The node has issued a write that is not synced yet.
    Persist => "persist", "between a write and its sync";
    /// A sync has finished, but the node has not been notified yet.
    Persisted => "persisted", "between a sync and whatever waits for it";
    /// The node has answered a client.
    Reply => "reply", "right after it answered a client";
    /// The node has begun any step of a checkpoint.
    Checkpoint => "checkpoint", "in the middle of a checkpoint";
    /// A leader has sent entries.
    Append => "append", "right after it sent entries to a follower";
    /// A follower has acknowledged entries.
    AppendAck => "append_ack", "right after it acknowledged entries";
    /// A candidate has asked for votes.
    VoteAsk => "vote_ask", "right after it asked for votes";
    /// The node's vote for another node is on disk, but has not been sent yet.
    VoteDurable => "vote_durable", "when its vote is on disk, but not yet sent";
    /// The node has sent its vote for another node.
    VoteGrant => "vote_grant", "right after it sent its vote";
    /// A candidate has won the election.
    Elected => "elected", "right after it was elected";
    /// A leader has granted a lease.
    LeaseGrant => "lease_grant", "right after it granted a lease";
    /// A leader has announced a stable index.
    Stable => "stable", "right after it announced which entries are stable";
    /// A committed operation was applied.
    Applied => "applied", "right after it applied an operation";
    /// The node has sent snapshot rows to another node.
    SnapshotChunk => "snapshot_chunk", "right after it sent a part of a snapshot";
    /// A snapshot has replaced the log.
    SnapshotInstalled => "snapshot_installed", "right after a snapshot took its log's place";
    CheckpointBegun => "checkpoint_begun", "right after it began a checkpoint";
    CheckpointDone => "checkpoint_done", "right after a checkpoint was finished";
    /// A range of ids was reserved for this node, and none of them was used yet.
    IdsReserved => "ids_reserved", "right after ids were reserved for it";
}

impl Point {
    /// True if nodes rarely reach this point. A fault that waits for a rare point gets a longer duration.
    pub fn is_rare(self) -> bool {
        use Point::*;
        matches!(
            self,
            Checkpoint
                | VoteAsk
                | VoteDurable
                | VoteGrant
                | Elected
                | SnapshotChunk
                | SnapshotInstalled
                | CheckpointBegun
                | CheckpointDone
                | IdsReserved
        )
    }

    /// True for the points that belong to a checkpoint.
    pub fn of_checkpoint(self) -> bool {
        matches!(self, Point::Checkpoint | Point::CheckpointBegun | Point::CheckpointDone)
    }
}
