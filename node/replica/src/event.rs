//! Events of a node. An event has the same name in log lines, simulator stories, timelines and metrics.

use plait_base::{BootEpoch, Index, ProposalId, Seqno, Slot, Term};
pub use plait_store::op::Summary;
use std::borrow::Cow;
use std::fmt;

/// How long events are kept. *State* events are few and always kept. *Flow* events come with every transaction; only
/// the newest ones are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    State,
    Flow,
}

/// An event of the node, of one of its rooms, or of consensus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    Consensus(plait_consensus::Event),
    /// A frame from a peer could not be read and was ignored.
    FrameRefused {
        from: Slot,
        why: String,
    },
    /// An operation was applied: its position in the log, its id and its verdict.
    Ordered {
        index: Index,
        seqno: Seqno,
        id: ProposalId,
        verdict: Cow<'static, str>,
        /// The content of an operation of the store; `None` in other rooms.
        summary: Option<Summary>,
    },
    /// A batch of the cache's changes was applied.
    CacheOrdered {
        index: Index,
        seqno: Seqno,
        origin: Slot,
    },
    /// A range of a table's AUTO_INCREMENT ids is now reserved for this node, until it restarts.
    IdsReserved {
        table: u32,
        first: i64,
        last: i64,
    },
    /// A table that has given out ids was dropped or emptied. A restore must not give them out again.
    IdsRetired(plait_store::Counter),
    /// An addition (`n = n + 1`) from this node was applied to a row that changed after the addition was
    /// proposed.
    AddedOverNewer {
        seqno: Seqno,
        over: Seqno,
    },
    /// A duplicate of a proposal arrived, and was answered with the verdict of the original.
    DuplicateAnswered {
        index: Index,
        id: ProposalId,
    },
    /// A reply must wait until its position is stable.
    Held {
        seqno: Seqno,
    },
    /// A reply timed out while waiting for its position to become stable. The client was informed.
    HoldExpired {
        seqno: Seqno,
    },
    /// A checkpoint is being written.
    CheckpointBegun {
        generation: u64,
        seqno: Seqno,
    },
    /// The checkpoint is on disk and was read back.
    CheckpointDone {
        generation: u64,
        seqno: Seqno,
    },
    CheckpointFailed {
        generation: u64,
        why: String,
    },
    /// One of the two checkpoints could not be opened at startup. The other checkpoint is still valid.
    CheckpointUnreadable {
        generation: u64,
        why: String,
    },
    /// A snapshot of this node's state is ready to be fetched.
    SnapshotPrepared {
        index: Index,
        seqno: Seqno,
    },
    SnapshotBegun {
        from: Slot,
        index: Index,
    },
    SnapshotResumed {
        from: Slot,
        index: Index,
    },
    SnapshotReceived {
        from: Slot,
        index: Index,
        seqno: Seqno,
    },
    SnapshotFailed {
        from: Slot,
        index: Index,
        why: String,
    },
    /// The hash chains of two nodes differ at the same position of the log.
    ChainDiffers {
        slot: Slot,
        index: Index,
    },
    /// The other two nodes agree with each other and not with this one, so this node's state is wrong.
    Diverged {
        index: Index,
    },
    /// This node stops taking part in the cluster, because it has reached a log entry that already crashed it
    /// twice.
    EntryRefused {
        index: Index,
    },
    /// A named lock of this node was released, because its session has ended or the node has restarted.
    LockFreed {
        name: String,
        /// True if the lock was taken before the last restart.
        earlier: bool,
    },
    /// This leader released a named lock because the holder's node has been silent for a long time, or is proved dead.
    LockGivenAway {
        name: String,
        slot: Slot,
        /// The process that took the lock.
        epoch: BootEpoch,
    },
    /// This leader ends the file locks and open files of a process that is proved dead.
    FilesReleased {
        slot: Slot,
        epoch: BootEpoch,
    },
    /// Writers of the cache and the files wait for this node's checkpoint. It can't cut so many bytes of its log yet.
    CheckpointLags {
        log_bytes: u64,
    },
    /// The node has ended a session, because its memory was short.
    SessionEnded {
        session: u64,
    },
    /// This node uses other versions of the protocol or of the rules from now on, because all nodes know them.
    VersionsAgreed {
        protocol: u16,
        rules: u16,
    },
    /// A statement panicked because of a defect in Plait. Its session was closed, and the node continues.
    StatementPanicked {
        why: String,
    },
    /// The node's state has changed, for example to `Synced`.
    StateChanged {
        state: &'static str,
    },
    /// This node is now the primary of the cache.
    CachePrimary {
        term: Term,
    },
    /// File contents could not be stored on this node's disk. If the contents came from a log entry, the write is
    /// retried.
    ContentsRefused {
        why: String,
    },
    /// This node's copy of a chunk is damaged. It is fetched from another node.
    ContentDamaged {
        name: plait_base::Digest,
    },
    /// No node has some contents of this many files. `path` is one of them.
    FilesLost {
        files: u64,
        path: String,
    },
    /// A Lua script has written a line with `redis.log`. Levels are 0 (debug) to 3 (warning).
    ScriptLogged {
        level: u8,
        text: String,
    },
    /// Acknowledged writes to the cache's `async` databases were lost, because the node that accepted them
    /// stopped being the primary.
    CacheWritesLost {
        term: Term,
        writes: u64,
    },
}

impl Event {
    pub fn class(&self) -> Class {
        match self {
            // The same duplicates appear again after each restart, when the log is applied again.
            Event::Ordered { .. } | Event::DuplicateAnswered { .. } | Event::Held { .. } => Class::Flow,
            Event::LockFreed { .. } => Class::Flow,
            Event::IdsReserved { .. } | Event::AddedOverNewer { .. } => Class::Flow,
            Event::ScriptLogged { .. } | Event::CacheOrdered { .. } => Class::Flow,
            _ => Class::State,
        }
    }

    /// Name of the event in `events.ndjson`, for example `elected`.
    pub fn name(&self) -> &'static str {
        match self {
            Event::Consensus(event) => event.name(),
            Event::FrameRefused { .. } => "frame_refused",
            Event::Ordered { .. } => "ordered",
            Event::CacheOrdered { .. } => "cache_ordered",
            Event::IdsReserved { .. } => "ids_reserved",
            Event::IdsRetired(_) => "ids_retired",
            Event::AddedOverNewer { .. } => "added_over_newer",
            Event::DuplicateAnswered { .. } => "duplicate_answered",
            Event::Held { .. } => "held",
            Event::HoldExpired { .. } => "hold_expired",
            Event::CheckpointBegun { .. } => "checkpoint_begun",
            Event::CheckpointDone { .. } => "checkpoint_done",
            Event::CheckpointFailed { .. } => "checkpoint_failed",
            Event::CheckpointUnreadable { .. } => "checkpoint_unreadable",
            Event::SnapshotPrepared { .. } => "snapshot_prepared",
            Event::SnapshotBegun { .. } => "snapshot_begun",
            Event::SnapshotResumed { .. } => "snapshot_resumed",
            Event::SnapshotReceived { .. } => "snapshot_received",
            Event::SnapshotFailed { .. } => "snapshot_failed",
            Event::ChainDiffers { .. } => "chain_differs",
            Event::Diverged { .. } => "diverged",
            Event::EntryRefused { .. } => "entry_refused",
            Event::LockFreed { .. } => "lock_freed",
            Event::LockGivenAway { .. } => "lock_given_away",
            Event::FilesReleased { .. } => "files_released",
            Event::CheckpointLags { .. } => "checkpoint_lags",
            Event::SessionEnded { .. } => "session_ended_for_memory",
            Event::VersionsAgreed { .. } => "versions_agreed",
            Event::StatementPanicked { .. } => "statement_panicked",
            Event::StateChanged { .. } => "state_changed",
            Event::CachePrimary { .. } => "cache_primary",
            Event::CacheWritesLost { .. } => "cache_writes_lost",
            Event::ContentsRefused { .. } => "contents_refused",
            Event::ContentDamaged { .. } => "content_damaged",
            Event::FilesLost { .. } => "files_lost",
            Event::ScriptLogged { .. } => "script_logged",
        }
    }

    /// Names and values of the event's fields, in a fixed order.
    pub fn fields(&self) -> Vec<(&'static str, String)> {
        match self {
            Event::Consensus(event) => event.fields(),
            Event::FrameRefused { from, why } => vec![("from", from.to_string()), ("why", why.clone())],
            Event::CacheOrdered { index, seqno, origin } => {
                vec![
                    ("index", index.to_string()),
                    ("seqno", seqno.to_string()),
                    ("origin", origin.to_string()),
                ]
            }
            Event::Ordered { index, seqno, id, verdict, .. } => vec![
                ("index", index.to_string()),
                ("seqno", seqno.to_string()),
                ("id", id.to_string()),
                ("verdict", verdict.to_string()),
            ],
            Event::IdsReserved { table, first, last } => {
                vec![("table", table.to_string()), ("first", first.to_string()), ("last", last.to_string())]
            }
            Event::IdsRetired(plait_store::Counter { table, number, next }) => {
                let table = plait_store::names::dotted(table.clone());
                vec![("table", table), ("number", number.to_string()), ("next", next.to_string())]
            }
            Event::AddedOverNewer { seqno, over } => {
                vec![("seqno", seqno.to_string()), ("over", over.to_string())]
            }
            Event::DuplicateAnswered { index, id } => {
                vec![("index", index.to_string()), ("id", id.to_string())]
            }
            Event::Held { seqno } | Event::HoldExpired { seqno } => vec![("seqno", seqno.to_string())],
            Event::CheckpointBegun { generation, seqno } | Event::CheckpointDone { generation, seqno } => {
                vec![("generation", generation.to_string()), ("seqno", seqno.to_string())]
            }
            Event::CheckpointFailed { generation, why } | Event::CheckpointUnreadable { generation, why } => {
                vec![("generation", generation.to_string()), ("why", why.clone())]
            }
            Event::SnapshotPrepared { index, seqno } => {
                vec![("index", index.to_string()), ("seqno", seqno.to_string())]
            }
            Event::SnapshotBegun { from, index } | Event::SnapshotResumed { from, index } => {
                vec![("from", from.to_string()), ("index", index.to_string())]
            }
            Event::SnapshotReceived { from, index, seqno } => {
                vec![("from", from.to_string()), ("index", index.to_string()), ("seqno", seqno.to_string())]
            }
            Event::SnapshotFailed { from, index, why } => {
                vec![("from", from.to_string()), ("index", index.to_string()), ("why", why.clone())]
            }
            Event::ChainDiffers { slot, index } => {
                vec![("slot", slot.to_string()), ("index", index.to_string())]
            }
            Event::Diverged { index } | Event::EntryRefused { index } => vec![("index", index.to_string())],
            Event::LockFreed { name, earlier } => {
                vec![("name", name.clone()), ("earlier", earlier.to_string())]
            }
            Event::CheckpointLags { log_bytes } => vec![("log_bytes", log_bytes.to_string())],
            Event::SessionEnded { session } => vec![("session", session.to_string())],
            Event::FilesReleased { slot, .. } => vec![("slot", slot.to_string())],
            Event::LockGivenAway { name, slot, .. } => {
                vec![("name", name.clone()), ("slot", slot.to_string())]
            }
            Event::VersionsAgreed { protocol, rules } => {
                vec![("protocol", protocol.to_string()), ("rules", rules.to_string())]
            }
            Event::StatementPanicked { why } | Event::ContentsRefused { why } => vec![("why", why.clone())],
            Event::ContentDamaged { name } => vec![("name", name.to_string())],
            Event::FilesLost { files, path } => vec![("files", files.to_string()), ("path", path.clone())],
            Event::StateChanged { state } => vec![("state", (*state).to_owned())],
            Event::CachePrimary { term } => vec![("term", term.to_string())],
            Event::CacheWritesLost { term, writes } => {
                vec![("term", term.to_string()), ("writes", writes.to_string())]
            }
            Event::ScriptLogged { level, text } => vec![("level", level.to_string()), ("text", text.clone())],
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        self.fields().iter().try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}
