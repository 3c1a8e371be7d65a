//! The interface of a node: its inputs and outputs, requests and replies, configuration and status.

pub use plait_base::Lane;
use plait_base::{
    BootEpoch, Bytes, ClusterId, Index, MemberId, Mono, Now, ProposalId, Room, Seqno, Slot, contents, disk,
    kv,
};
pub use plait_consensus::Reads;
use std::time::Duration;

/// Identifies one request until it is answered. The caller chooses it, and the reply contains it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// Identifies one client's session on this node. The caller chooses the id, and must not reuse it until the
/// node restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub u64);

/// An event that the caller must report to the node.
#[derive(Debug, Clone)]
pub enum Input {
    /// The deadline was reached: timers run, and unfinished work continues.
    Tick,
    /// A frame has arrived. `bytes` is the payload of the peer's `Output::Send`.
    Recv {
        from: Slot,
        lane: Lane,
        bytes: Bytes,
    },
    /// All connections to this peer are up. The node ignores this.
    Up {
        peer: Slot,
    },
    /// The peer closed a connection. Its process has probably ended, but that is not certain.
    Down {
        peer: Slot,
    },
    /// The peer's process with this boot epoch has certainly ended: its supervisor has seen it exit.
    Dead {
        peer: Slot,
        epoch: BootEpoch,
    },
    /// The `Persist` with this token is on disk, and all earlier ones too.
    Persisted {
        token: u64,
    },
    /// The result of a `Read`: its bytes, or why they could not be read.
    ReadDone {
        token: u64,
        found: Result<Bytes, String>,
    },
    /// A `Persist` failed, and it is unknown which part of it is on disk. The node stops.
    DiskFailed {
        token: u64,
        why: String,
    },
    Checkpoint(kv::Answer),
    /// An answer from the storage for file contents.
    Contents(contents::Answer),
    /// A measurement of the node's directory and its disk. A node that gets none does not limit its use of the disk.
    Space(crate::Space),
    Request {
        ticket: Ticket,
        session: SessionId,
        request: Request,
    },
    /// Makes this session's running statement fail with error 1317, as MySQL's `KILL QUERY` does. A commit that
    /// is already proposed is not interrupted.
    Interrupt {
        session: SessionId,
    },
    /// The client has disconnected. Its session is rolled back and removed, and nothing is answered.
    Closed {
        session: SessionId,
    },
    /// An input from a cache client.
    Cache {
        client: SessionId,
        input: CacheInput,
    },
}

/// What a client of the cache can do.
#[derive(Debug, Clone)]
pub enum CacheInput {
    /// The client has connected. `address` and `local` are the two ends of its connection.
    Open {
        door: plait_cache::Door,
        address: String,
        local: String,
        barred: Option<Box<plait_cache::BarredPassword>>,
    },
    /// A batch of commands that arrived together. The next batch may follow once this batch is answered.
    Commands(plait_cache::Pipeline),
    /// The client has read its answers up to a [`Then::Drain`](plait_cache::Then::Drain).
    Drained,
    /// The client has disconnected.
    Closed,
}

/// An action that the caller must perform, in the given order. The caller need not wait for a `Persist`
/// before it handles the next output. If an output depends on a write, the node holds it back until it gets
/// `Persisted`.
#[derive(Debug, Clone)]
pub enum Output {
    Send {
        to: Slot,
        lane: Lane,
        bytes: Bytes,
    },
    Persist(disk::Persist),
    Read(disk::Read),
    Checkpoint(kv::Op),
    Contents(contents::Op),
    /// The kernel must drop something from its cache of the mounted files.
    Invalidate(plait_files::Stale),
    Reply {
        ticket: Ticket,
        reply: Reply,
    },
    /// The session is over, for example because an outcome is unknown. The caller must send all earlier replies,
    /// and then close the client's connection.
    Hangup {
        session: SessionId,
    },
    /// A KILL has named this connection of a MySQL client. The caller closes it at once, without a reply.
    Kill {
        connection: u32,
    },
    /// Bytes for a client of the cache.
    Cache(plait_cache::Sent),
    /// Acknowledged cache writes were undone. The caller saves the list so that people can inspect it.
    CacheLoss(plait_cache::Loss),
    Event(crate::Event),
    /// The node cannot go on. The caller must end it and then do what `Stop` says.
    Stop(Stop),
}

/// Why a node stops itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stop {
    /// The log or the state is invalid. The caller must move all the node's files aside and restart the node
    /// empty. The node then rejoins as a new incarnation.
    Reseed { why: String },
    /// The disk failed, so nothing more can be acknowledged. After a restart the node continues with what is on disk.
    Disk { why: String },
    /// The cluster has agreed on versions that this build does not know.
    Outdated { why: String },
}

/// A client's request. A session may have only one request in flight; a second request is refused with
/// `Misuse`.
#[derive(Debug, Clone)]
pub enum Request {
    /// A request to the SQL store: SQL text, steps, begin or commit. The first request of a session creates it.
    Store(plait_sql::Request),
    /// Cache commands from programs that do not use the Redis protocol. The commands run as the user `default`,
    /// and are answered with [`Reply::Cache`].
    Cache {
        door: plait_cache::Door,
        commands: plait_cache::Pipeline,
    },
    Files(plait_files::Request),
    /// A request to the replicated counters, a room that exists only in tests (see [`Config::tally`]).
    Tally(TallyRequest),
    /// Begins a checkpoint now, without waiting for the log to grow. Answered at once with [`Reply::Done`].
    Checkpoint,
    /// A step of a backup. Answered with [`Reply::Backup`].
    Backup(crate::BackupRequest),
    /// Tries whether a write to this room would be confirmed. Answered with [`Reply::Probe`].
    Probe(plait_base::Room),
}

/// A client's request to the replicated counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TallyRequest {
    /// Adds to a counter, which is 0 before its first addition. The answer is the new value.
    Add {
        name: Bytes,
        n: i64,
    },
    Read {
        name: Bytes,
    },
}

/// The answer to a request. Each room has its own kind of answer.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    Store(Result<plait_sql::Reply, plait_sql::Error>),
    /// The answers to all commands, in the protocol of Redis.
    Cache(Bytes),
    Files(Result<plait_files::Answer, plait_files::Errno>),
    Tally(i64),
    Backup(crate::BackupPart),
    /// The entry whose confirmation the probe has seen.
    Probe(Result<plait_base::Index, crate::ProbeFailure>),
    /// The request was refused by the node itself, not by the target room.
    Refused(Refusal),
    Done,
}

impl Reply {
    /// Converts the reply for a client that speaks SQL.
    pub fn into_sql(self) -> Result<plait_sql::Reply, plait_sql::Error> {
        match self {
            Reply::Store(reply) => reply,
            Reply::Refused(refusal) => Err(refusal.into()),
            Reply::Done => Ok(plait_sql::Reply::default()),
            Reply::Cache(_) | Reply::Files(_) | Reply::Tally(_) | Reply::Backup(_) | Reply::Probe(_) => {
                unreachable!("only a request to another room is answered like this")
            }
        }
    }
}

/// Why the node refuses a request. Every variant except `Unknown` guarantees that nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("{what} is {max}, and as many are there")]
    Busy { what: &'static str, max: u64 },
    #[error("this node does not serve now: {why}")]
    NotPrimary { why: String },
    #[error("no answer after {waited_ms} ms of waiting for {what}")]
    TimedOut { what: &'static str, waited_ms: u64 },
    /// The change may or may not have been made.
    #[error("the outcome of {id} is unknown")]
    Unknown { id: ProposalId },
    #[error("{why}")]
    Misuse { why: String },
}

impl From<Refusal> for plait_sql::Error {
    fn from(refusal: Refusal) -> plait_sql::Error {
        use plait_sql::Error;
        match refusal {
            Refusal::Busy { what, max } => Error::Busy { what, max },
            Refusal::NotPrimary { why } => Error::NotPrimary { why },
            Refusal::TimedOut { what, waited_ms } => Error::TimedOut { what, waited_ms },
            Refusal::Unknown { id } => Error::Unknown { id },
            Refusal::Misuse { why } => Error::Misuse { why },
        }
    }
}

impl From<plait_consensus::Refusal> for Refusal {
    fn from(refusal: plait_consensus::Refusal) -> Refusal {
        match refusal {
            plait_consensus::Refusal::TooMany { max, .. } => {
                Refusal::Busy { what: "proposals_max", max: max as u64 }
            }
            plait_consensus::Refusal::NotStarted => Refusal::NotPrimary { why: refusal.to_string() },
        }
    }
}

/// Configuration of one node. `cluster`, `tally` and `limits` must be the same on all nodes.
#[derive(Debug, Clone)]
pub struct Config {
    pub slot: Slot,
    /// Identifies the cluster. A joining node needs it too, so that it cannot join another cluster.
    pub cluster: ClusterId,
    /// A random number that differs at each start. It distinguishes the join attempts of an empty node.
    pub nonce: u64,
    /// Enables forced recovery after both other nodes are permanently lost. This node continues alone with its
    /// own data, and removes the lost nodes from the group; they can rejoin empty. Commits stored only on those
    /// nodes are lost.
    pub bootstrap: bool,
    /// True if this node, n1, is the whole cluster. One disk then suffices for a write, and ids rise in steps of one.
    pub single: bool,
    /// True if this node assigns all ids, in steps of one, as the only node of a cluster does. No other node may insert rows meanwhile.
    pub has_dense_ids: bool,
    /// A log entry that has crashed this node twice, and must not be applied again. When the node reaches this
    /// entry, it keeps running but stops taking part in the cluster. Clients get an error that explains why.
    pub avoid: Option<Index>,
    /// How this node serves reads.
    pub reads: Reads,
    /// If true, transactions that begin on this node follow Galera's weaker rules, to demonstrate its anomalies.
    /// Reads are then always local, and `reads` is ignored.
    pub galera_compat: bool,
    /// The value of `innodb_snapshot_isolation` with which sessions begin, unless `galera_compat` turns it off.
    pub snapshot_isolation: bool,
    pub cache: CacheMode,
    /// True if nodes also have the room [`Tally`](crate::tally::Tally). Only tests set this.
    pub tally: bool,
    /// The newest versions that this node knows: [`Versions::BUILD`](crate::Versions::BUILD), except in tests.
    pub versions: crate::Versions,
    pub limits: Limits,
}

/// Rules by which a node runs the cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CacheMode {
    Safe,
    /// For tests: like `Safe`, but the databases 1 and 2 are `async`, and the primary verifies the effects of its commands
    /// ([`plait_cache::Cache::keep_shadow`]).
    Checked,
    /// For teaching: behaves like Redis with Sentinel. All databases are `async`, and replicas serve reads
    /// without checking that they are up to date. An isolated primary accepts writes until it learns of a new
    /// primary.
    Classic,
}

/// All limits and time-outs of a node. `plait config show` prints each of them under its field's name.
#[derive(Debug, Clone, PartialEq)]
pub struct Limits {
    /// Interval between two ticks, at which the node checks its timers. Default 25 ms.
    pub tick: Duration,
    /// Election time-outs of the three slots, in ticks. Default 10, 13, 16.
    pub election_ticks: [u32; 3],
    /// Heartbeat interval in ticks. Default 3.
    pub heartbeat_ticks: u32,
    /// Length of a read lease (L), on the holder's clock. Default 300 ms. A lease is renewed every L/3.
    pub lease: Duration,
    /// Maximum difference between two nodes' clock rates (d), in thousandths. Default 25, which allows each clock
    /// to drift by ±1 %.
    pub clock_drift_per_mille: u32,
    /// How many entries a node may lag behind the leader's applied index and still get a lease. Default 8,192.
    /// After a refusal, the lag must fall to a quarter of this limit.
    pub lease_lag_max: u64,
    /// Maximum delay between an entry's commit and a follower's report that it has applied the entry. A follower
    /// gets no lease if it always exceeds this limit while the other follower is over four times as fast. This
    /// keeps one slow node from delaying all writes. Default 20 ms.
    pub lease_late_max: Duration,
    /// How long a node waits for a commit to be ordered in the log. After this time the outcome is reported as
    /// *unknown*, or as a definite failure if the proposal was never sent. Default 10 s.
    pub commit_timeout: Duration,
    /// How long a commit that is already ordered in the log may wait to be applied. After this time the outcome
    /// is reported as *unknown*. Default 10 min, because the commit may wait behind an ALTER that copies a large
    /// table.
    pub apply_timeout: Duration,
    /// How long a reply may wait for its log position to become stable, after the leader has applied that
    /// position. Default 5 s.
    pub stable_timeout: Duration,
    /// How long a request waits for a lease or a read index before it is refused. Default 2 s.
    pub lease_timeout: Duration,
    /// After this time without a known leader, a node considers itself cut off from the majority. It then refuses
    /// connections and statements at once, and reports pending commits as *unknown*. Before this time, requests
    /// wait, because an election may be running. Default 600 ms; an election takes up to 500 ms.
    pub leaderless_max: Duration,
    /// A leader releases a node's named locks (`GET_LOCK`) after hearing nothing from that node for
    /// this long. Default 5 s.
    pub lock_timeout: Duration,
    /// True if this node's transactions wait for those of other nodes when they read rows `FOR UPDATE`. Otherwise the
    /// later commit is refused. Default true.
    pub row_queues: bool,
    /// Maximum number of this node's proposals that wait for a verdict. Default 4,096.
    pub proposals_max: usize,
    /// Maximum size of the proposals in one log entry, in bytes. Default 1 MiB. A larger proposal gets
    /// an entry of its own.
    pub entry_bytes_max: usize,
    /// A write-set of 16 times this size or more travels in such pieces. Default 256 KiB.
    pub writeset_piece_bytes: usize,
    /// Log growth, in bytes, that triggers the next checkpoint. For a large state, the threshold rises to twice
    /// the state's size, up to eight times this value. Default 4 MiB.
    pub checkpoint_log_bytes: u64,
    /// Maximum bytes of cache changes in one log operation. Larger batches are split, so that they do not delay
    /// SQL. Default 64 KiB.
    pub cache_batch_bytes: usize,
    /// Largest file write whose bytes are carried in the log. The bytes of a larger write are first stored on two
    /// nodes, and the log holds only their hash. Default 64 KiB.
    pub files_logged_bytes: usize,
    /// Smallest window for the contents that are sent to one peer, in bytes. On a fast link the window grows to 128
    /// times this size. Default 64 KiB.
    pub files_window_bytes: usize,
    /// Fewest adjacent extents of a file that the leader merges into one; 0 turns merging off. Default 16.
    pub files_merged_extents_min: usize,
    /// Size of one segment file of the log, in bytes. Default 8 MiB.
    pub segment_bytes: u64,
    /// Maximum size of the log, in bytes, while it keeps entries for a lagging member. Entries are kept if the
    /// member was heard from in the last minute. Beyond this size, the member will need a snapshot. Default 256 MiB.
    /// See also [`Limits::log_bound`].
    pub log_bytes_max: u64,
    /// The same for a member that is receiving a snapshot, or catching up after one. Beyond this size, it will need
    /// another snapshot. Default 2 GiB.
    pub log_refill_bytes_max: u64,
    /// Size of the newest log entries that are kept in memory for a few seconds, in bytes. Older entries are read back
    /// from disk when another member needs them. Default 32 MiB.
    pub log_memory_bytes: u64,
    /// Size of one chunk of a snapshot, in bytes. Default 256 KiB.
    pub chunk_bytes: usize,
    /// Maximum work per step, in units of about one row. Between steps, the node checks for more urgent work.
    /// Default 1,024.
    pub step_work_max: u32,
    pub sessions_max: usize,
    /// Limit on the total memory, in bytes, that this node's statements use to sort, group, join or change rows.
    /// Default 0: only the budget limits it. A statement that would exceed the limit fails with error 1038.
    pub held_bytes_max: u64,
    /// With more tombstones than this, the nodes agree which of them no transaction needs. Default 1,000.
    pub tombstones_kept: usize,
    /// Time between two rounds of that. Default 1 s.
    pub purge_interval: Duration,
    /// The memory that this node offers to the SQL store. The lowest offer of the nodes is the limit. Default: unlimited.
    pub capacity: plait_sql::Capacity,
    /// The budget for this node's memory. Default: unlimited.
    pub budget: plait_base::Budget,
    pub store: plait_sql::Settings,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            tick: Duration::from_millis(25),
            election_ticks: [10, 13, 16],
            heartbeat_ticks: 3,
            lease: Duration::from_millis(300),
            clock_drift_per_mille: 25,
            lease_lag_max: 8192,
            lease_late_max: Duration::from_millis(20),
            commit_timeout: Duration::from_secs(10),
            apply_timeout: Duration::from_secs(600),
            stable_timeout: Duration::from_secs(5),
            lease_timeout: Duration::from_secs(2),
            leaderless_max: Duration::from_millis(600),
            lock_timeout: Duration::from_secs(5),
            row_queues: true,
            proposals_max: 4096,
            entry_bytes_max: 1 << 20,
            writeset_piece_bytes: plait_sql::PIECE_BYTES,
            checkpoint_log_bytes: 4 << 20,
            cache_batch_bytes: 64 << 10,
            files_logged_bytes: 64 << 10,
            files_window_bytes: 64 << 10,
            files_merged_extents_min: 16,
            segment_bytes: 8 << 20,
            log_bytes_max: 256 << 20,
            log_refill_bytes_max: 2 << 30,
            log_memory_bytes: 32 << 20,
            chunk_bytes: 256 << 10,
            step_work_max: 1024,
            sessions_max: 4096,
            held_bytes_max: 0,
            tombstones_kept: 1000,
            purge_interval: Duration::from_secs(1),
            capacity: plait_sql::Capacity::UNLIMITED,
            budget: plait_base::Budget::default(),
            store: plait_sql::Settings::default(),
        }
    }
}

impl Limits {
    /// Multiplies the durations that are sensitive to late ticks by `factor`. Meant for overloaded computers; CI
    /// uses a factor of 4.
    pub fn scaled(mut self, factor: u32) -> Limits {
        self.tick *= factor;
        self.lease *= factor;
        self.lease_late_max *= factor;
        self.lease_timeout *= factor;
        self.leaderless_max *= factor;
        self
    }
}

/// State of a node, with Galera's names and numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum State {
    /// The node is not in a majority, or has not started yet.
    Initialized = 0,
    /// The node is empty: it is asking to join, or receiving a snapshot.
    Joining = 1,
    /// The node has the state, and is catching up with the log or waiting for its vote.
    Joined = 3,
    /// The node votes, and serves reads and writes.
    Synced = 4,
}

/// Progress of the snapshot that a node is receiving.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receiving {
    pub from: Slot,
    /// Size of the rows that have arrived.
    pub bytes: u64,
    /// True while the node reads the whole snapshot back from its disk.
    pub reads_back: bool,
}

/// Status of a node, for `plait status`, `SHOW STATUS`, `/readyz` and the simulator's invariants.
#[derive(Debug, Clone, PartialEq)]
pub struct Status {
    pub member: Option<MemberId>,
    /// Boot epoch of this start. Reported as 0 until it is on disk, because after a crash before that point the
    /// node could reuse the number.
    pub epoch: BootEpoch,
    pub state: State,
    pub term: u64,
    pub leader: Option<Slot>,
    pub voters: Vec<MemberId>,
    pub learners: Vec<MemberId>,
    pub commit_index: u64,
    /// Index of the last entry that the SQL store has applied. `stable_index` and `lease_until` also refer to the
    /// SQL store.
    pub applied_index: u64,
    /// Index of the last entry that is on this node's disk.
    pub durable_index: u64,
    pub stable_index: u64,
    pub log_first_index: u64,
    pub log_bytes: u64,
    pub seqno: Seqno,
    /// Hash chain of the store after `seqno`, as sixteen hexadecimal digits.
    pub chain: String,
    /// The entry of [`Config::avoid`], once the node has reached it.
    pub refused_entry: Option<Index>,
    pub reads: Reads,
    /// The versions that the cluster has agreed on, and the newest that this node knows.
    pub versions: [crate::Versions; 2],
    /// True while this node still has to announce its versions or its memory, or to propose an agreement on them.
    pub is_agreeing: bool,
    /// See [`Config::galera_compat`] and [`CacheMode::Classic`].
    pub galera_compat: bool,
    pub cache_classic: bool,
    /// True if sessions begin with `innodb_snapshot_isolation = OFF`.
    pub loses_updates: bool,
    /// The values of `SET GLOBAL`.
    pub globals: plait_sql::Globals,
    /// End of this node's lease, on its own clock; `None` if it has no usable lease.
    pub lease_until: Option<Mono>,
    pub sessions: usize,
    pub proposals: usize,
    pub checkpoint_generation: u64,
    pub checkpoint_seqno: Seqno,
    pub counters: Counters,
    pub memory: plait_sql::Usage,
    pub cache: CacheStatus,
    pub files: FilesStatus,
}

/// A node's budget and the parts of its memory that [`Status`] lacks, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryStatus {
    pub budget: u64,
    /// All that the process has allocated.
    pub used: u64,
    /// True while that is more than requests may take it to.
    pub is_short: bool,
    /// True while the measured memory lets no data grow.
    pub is_exhausted: bool,
    /// The connection whose transaction keeps many old versions; 0 for a gRPC client.
    pub oldest_reader: Option<u64>,
    pub old_versions: u64,
    /// Transactions, the work of statements, temporary tables and variables.
    pub sessions: u64,
    /// The most for the cache's keys, whatever `maxmemory` says.
    pub cache_share: u64,
    pub files: u64,
    pub files_max: u64,
    pub log: u64,
}

/// Status of the shared files on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FilesStatus {
    /// Hash of all changes that the tree has applied, with the hashes of their contents.
    pub chain: u64,
    /// `files` is the number of inodes, and `bytes` is the total size of all chunks.
    pub files: u64,
    pub bytes: u64,
    /// Chunks that this node should have and must still fetch.
    pub missing: u64,
    /// Files that processes of this node have open.
    pub open: u64,
    /// False while this node's tree may be old or empty. The other fields then say little.
    pub current: bool,
    /// Number of extents of all files.
    pub extents: u64,
    pub lost: LostFiles,
    /// Set while this node's disk refuses contents.
    pub refusal: Option<DiskRefusal>,
}

/// Contents that this node lacks, and that both other nodes have said they lack too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LostFiles {
    pub chunks: u64,
    /// Number of files that use these chunks, and the paths of the first hundred.
    pub files: u64,
    pub paths: Vec<String>,
}

/// The error with which a disk has refused contents. `full` is true if it has no space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskRefusal {
    pub why: String,
    pub full: bool,
}

/// Status of the cache on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CacheStatus {
    pub primary: bool,
    /// Index of the last log entry that the cache has applied.
    pub applied: u64,
    /// Hash of all changes of keys that the log has ordered up to there, with their values.
    pub chain: u64,
    pub keys: u64,
    /// Approximate memory use of the keys and their values, in bytes.
    pub bytes: u64,
    /// The bound that is in force for that; 0: none.
    pub bytes_max: u64,
    pub clients: u64,
    /// Acknowledged writes to `async` databases that were lost since this node started.
    pub lost: u64,
    /// Bit mask of the databases that confirm writes before they are committed.
    pub async_databases: u16,
    /// True if the keys exceed the memory bound and none may be evicted, so that writes get `OOM`.
    pub out_of_memory: bool,
}

/// Counters of a node. They begin at 0 with each start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    /// Write-sets of this node that passed certification.
    pub local_commits: u64,
    /// Write-sets of this node that failed certification.
    pub local_cert_failures: u64,
    /// Number (`replicated`) and total size (`replicated_bytes`) of the write-sets that this node proposed.
    pub replicated: u64,
    pub replicated_bytes: u64,
    /// Number (`received`) and total size (`received_bytes`) of other nodes' operations that this node applied.
    pub received: u64,
    pub received_bytes: u64,
    pub unknown: u64,
    pub elections: u64,
    pub entries_applied: u64,
    pub persists: u64,
    pub frames_sent: u64,
    pub frame_bytes_sent: u64,
    pub checkpoints: u64,
    pub snapshots_sent: u64,
    pub snapshots_received: u64,
    pub lease_refusals: u64,
}

/// Everything that `Replica::open` reads: the time, the node's disk, the checkpoints, and the names of stored chunks.
pub struct Boot<'a> {
    pub now: Now,
    pub disk: &'a dyn disk::Disk,
    pub kv: &'a dyn kv::Kv,
    pub contents: &'a dyn contents::Contents,
}

impl Config {
    /// How this node really serves reads: `galera_compat` overrides `reads`.
    pub fn reads(&self) -> Reads {
        if self.galera_compat { Reads::Local } else { self.reads }
    }

    /// The rooms that this node has.
    pub(crate) fn rooms(&self) -> Vec<Room> {
        Room::ALL.into_iter().filter(|room| *room != Room::Tally || self.tally).collect()
    }

    /// The other nodes of the cluster.
    pub(crate) fn peers(&self) -> impl Iterator<Item = Slot> + use<> {
        self.slot.others().take(if self.single { 0 } else { 2 })
    }

    pub(crate) fn consensus(&self) -> plait_consensus::Config {
        let limits = &self.limits;
        plait_consensus::Config {
            slot: self.slot,
            cluster: self.cluster,
            rooms: self.rooms(),
            nonce: self.nonce,
            bootstrap: self.bootstrap,
            single: self.single,
            tick: limits.tick,
            election_ticks: limits.election_ticks,
            heartbeat_ticks: limits.heartbeat_ticks,
            lengths: plait_consensus::lease::Lengths {
                lease: limits.lease,
                drift_per_mille: limits.clock_drift_per_mille,
                lag_max: limits.lease_lag_max,
                late_max: limits.lease_late_max,
            },
            reads: self.reads(),
            commit_timeout: limits.commit_timeout,
            apply_timeout: limits.apply_timeout,
            leaderless_max: limits.leaderless_max,
            proposals_max: limits.proposals_max,
            entry_bytes_max: limits.entry_bytes_max,
            segment_bytes: limits.segment_bytes,
            // A start holds the whole log in memory twice.
            log_bytes_max: limits.log_bytes_max.min(limits.log_bound()),
            log_refill_bytes_max: limits.log_refill_bytes_max.min(limits.budget.part(3)),
            log_memory_bytes: limits.log_memory_bytes.min(limits.budget.part(crate::QUEUE_PARTS)),
        }
    }
}
