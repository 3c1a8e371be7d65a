//! A plan is a complete description of one run, generated from a seed. You can edit a plan, for example to
//! remove a fault.
//!
//! Invariant: a run depends only on its plan. Each random decision is derived from the plan's seed and a key
//! unique to that decision. So removing a fault does not change any other random decision.

mod attributes;
mod bad;
mod bookings;
mod checkpoints;
mod contents;
mod donors;
mod draw;
pub mod fields;
pub(crate) mod floods;
mod forced;
mod laggards;
mod limits;
mod lockers;
mod meetings;
mod models;
mod names;
mod recoveries;
mod settings;
mod terms;
mod written;

pub use bad::BadPlan;
pub use draw::{PROFILES, draw, draw_plain};
pub use limits::LimitsPlan;
pub use settings::SettingsPlan;

use plait_base::Slot;
use serde::{Deserialize, Serialize};

/// The profile that has the faults of an operator, and the marks that only these faults reach.
pub const RECOVERIES: &str = "recoveries";

pub const SCHEMA: &str = "plait.plan/1";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// Version of the plan's format: `plait.plan/1`.
    pub schema: String,
    pub seed: u64,
    pub profile: String,
    /// Git commit of the build that wrote the plan. Another build may run the plan differently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Name of a planted bug to switch on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bug: Option<String>,
    /// How long clients work, in simulated milliseconds. After that all faults end, and everything is read once more.
    pub span_ms: u64,
    pub net: NetPlan,
    pub disk: DiskPlan,
    /// The clocks of the three nodes.
    pub clocks: [ClockPlan; 3],
    pub limits: LimitsPlan,
    /// Slots whose nodes serve reads through the read index. The other nodes use leases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub index_reads: Vec<u8>,
    /// For each node, the time in ms after which it starts with a build that knows newer versions. Empty: never.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub upgrades_ms: Vec<u64>,
    /// True if n1 is the whole cluster.
    #[serde(default, skip_serializing_if = "is_false")]
    pub single: bool,
    /// Minimum time that a node needs for one step, in microseconds. The maximum is twice that.
    #[serde(default = "step_us")]
    pub step_us: u64,
    /// Probability, in thousandths, that the other nodes receive proof when a process dies.
    pub proof_per_mille: u64,
    pub loads: Vec<LoadPlan>,
    /// Explicit list of the clients' transactions. With `None`, each client generates one transaction after
    /// another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ops: Option<Vec<OpPlan>>,
    pub faults: Vec<Fault>,
    /// What a person has done to this run in the playground. Only `plait-play` can read it, and run such a plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub play: Option<serde_json::Value>,
}

/// One transaction listed in a plan. Removing it does not change the time or the random draws of any other
/// transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpPlan {
    /// Number of the transaction in the ledger.
    pub op: u64,
    /// The client that runs the transaction: the kind of its workload, and its number within that workload.
    pub load: String,
    pub client: u32,
    /// The node on which the transaction begins.
    pub node: u8,
    /// When the transaction begins. It begins later if its client is still busy with the previous one.
    pub at_ns: u64,
    /// How many random draws the client had made before this transaction.
    pub draws: u64,
    /// True if the client first closes its previous session.
    #[serde(default, skip_serializing_if = "is_false")]
    pub leaves: bool,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

fn step_us() -> u64 {
    15
}

/// Behaviour of the network when no fault is active.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetPlan {
    pub delay_us: u64,
    pub jitter_us: u64,
    pub ns_per_byte: u64,
    pub client_delay_us: u64,
    pub connect_us: u64,
}

/// Behaviour of the disks when no fault is active.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskPlan {
    pub sync_us: u64,
    pub sync_jitter_us: u64,
    pub kv_us: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockPlan {
    pub mono_ms: u64,
    pub rate_ppm: i64,
    pub wall_us: i64,
}

/// A group of clients that do the same kind of work.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadPlan {
    pub kind: String,
    pub clients: u32,
    /// Number of rows, pairs or accounts for which the clients compete.
    pub keys: u32,
    /// Average pause between two transactions of a client. The actual pause is between 0 and twice this.
    pub pause_us: u64,
    /// Average pause between two statements of a transaction. The actual pause is between 0 and twice this.
    pub think_us: u64,
    /// Number of transactions, out of 1,000, that are sent as one script. For a generated workload, the share of its rarer requests.
    pub script_per_mille: u64,
    /// Number of operations, out of 1,000, that only read.
    pub read_per_mille: u64,
    /// Number of transactions, out of 1,000, that begin on a random node instead of the client's own.
    pub roam_per_mille: u64,
    /// Isolation level of the transactions, for a workload whose history is judged as a whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation: Option<String>,
}

/// One fault in a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Fault {
    /// Number of the fault. It stays the same when other faults are removed.
    pub id: u32,
    pub at_ms: u64,
    /// When the fault ends: for example, the link heals, or the node is started again.
    pub until_ms: u64,
    #[serde(flatten)]
    pub kind: FaultKind,
}

mod point;
mod probes;
pub(crate) mod small_disks;

pub use point::Point;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum FaultKind {
    /// One node is cut off from the two others, in both directions.
    Partition { node: u8 },
    /// Two nodes receive nothing from each other. The third one is connected to both.
    Cut { a: u8, b: u8 },
    /// All frames from one node to another are lost. The other direction works.
    OneWay { from: u8, to: u8 },
    /// All frames from one node to another are held back until the fault ends. Then they arrive.
    Clog { from: u8, to: u8 },
    /// A link is slow in one direction.
    Slow { from: u8, to: u8, delay_us: u64, jitter_us: u64 },
    /// Frames are lost, on all links.
    Loss { per_mille: u64 },
    /// Frames arrive twice, on all links.
    Duplicate { per_mille: u64, later_us: u64 },
    /// Frames overtake one another, on all links.
    Reorder { per_mille: u64, by_us: u64 },
    /// The process is killed. The kernel continues to run.
    Kill { node: u8 },
    /// The machine loses power. Each unsynced write is lost or kept, independently of the others.
    Crash { node: u8 },
    /// The machine loses power right after the node has issued a write. Writes may also be torn at sector boundaries.
    Torn { node: u8 },
    /// The machine loses power when the node reaches this point of the protocol for the `nth` time.
    CrashOn {
        node: u8,
        point: Point,
        nth: u32,
        /// True: only the process is killed, and the kernel continues to run.
        #[serde(default, skip_serializing_if = "is_false")]
        kill: bool,
    },
    /// All three processes are killed at once.
    KillAll {},
    /// All three machines lose power when some node reaches this point. Writes may be torn.
    PowerOff { point: Point },
    /// The process is paused for a while, but its clock keeps running.
    Pause { node: u8 },
    /// Each step of the node takes longer.
    SlowCpu { node: u8, step_us: u64 },
    /// The next sync fails. Each write in that sync may or may not reach the disk.
    SyncError { node: u8 },
    /// Syncs take longer.
    SlowDisk { node: u8, sync_us: u64 },
    /// The disk is erased. The node rejoins the cluster with a new incarnation number.
    Wipe { node: u8 },
    /// One bit flips in an old durable record. Then the node is restarted.
    Rot { node: u8 },
    /// Checkpoints cannot be written.
    KvError { node: u8 },
    /// The node is killed, and its newest checkpoint cannot be opened at the next start.
    KvRot { node: u8 },
    /// The node's clock runs at another rate.
    ClockRate { node: u8, ppm: i64 },
    /// The node's calendar clock jumps.
    WallJump { node: u8, by_us: i64 },
    /// The process is killed repeatedly, and restarted shortly after each kill.
    CrashLoop { node: u8, every_ms: u64, down_us: u64 },
    /// The node is restarted as if one log entry had crashed it twice. That entry is `ahead` positions after the
    /// node's commit index. On reaching the entry, the node stops participating. When the fault ends, the node is
    /// restarted as if with a build that can apply the entry.
    BadEntry { node: u8, ahead: u64 },
    /// On all links, frames may have one bit flipped in transit.
    Flip { per_mille: u64 },
    /// An old write turns out to be misdirected: it is missing at its correct position, and has overwritten
    /// another record. Then the node is restarted.
    Misdirect { node: u8 },
    /// The disk is full: nothing can be written until the fault ends.
    Full { node: u8 },
    /// Rolling restart: each node is restarted in turn, as soon as the previous node is in sync. If `clean` is
    /// true, a node may finish its writes before it is stopped.
    Upgrade { clean: bool, down_ms: u64 },
    /// A link is limited to `bytes_per_s`. A frame that would wait too long is dropped, as with a full buffer.
    Throttle { from: u8, to: u8, bytes_per_s: u64 },
    /// The node is restored from an old backup. First the node is stopped while its directory is copied. It then
    /// runs for `age_ms` and is killed. When the fault ends, the node restarts from the copy.
    OldCopy { node: u8, age_ms: u64 },
    /// When the node is idle and its log ends with a mark record, a bit flips in the preceding record. Then the
    /// node is restarted.
    MarkedEnd { node: u8 },
    /// On each node, a bit flips in another chunk of the files. With `restart`, all nodes are then restarted. When the
    /// fault ends, they scrub their packs.
    PackRot { restart: bool },
    /// The next sync of a pack fails. Its unsynced bytes stay readable, and never reach the disk.
    PackSyncError { node: u8 },
    /// All three processes are paused and their clocks run on, as on a laptop that sleeps.
    Sleep {},
    /// As soon as all three nodes say that they serve, this one is killed, wiped and started.
    WipeNext { node: u8 },
    /// All nodes are killed, and one or two are wiped, even if the others are no majority of the voters. In that case a
    /// forced recovery follows. The fault waits for a moment at which no confirmed write is lost, and has no effect in a
    /// run that writes files.
    ForcedWipe {
        node: u8,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        other: Option<u8>,
    },
    /// The node takes longer to write each part of a snapshot that it receives, and to read the whole of it back.
    /// With `checkpoints`, its own checkpoints are as slow.
    SlowTransfer {
        node: u8,
        write_us: u64,
        read_back_ms: u64,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        checkpoints: bool,
    },
    /// The node's share of its disk has only so many bytes.
    SmallDisk { node: u8, bytes: u64 },
    /// So many bytes of the node's budget for memory are in use.
    LowMemory { node: u8, used_bytes: u64 },
}

impl FaultKind {
    /// All names, in the order of the table that `hunt` prints.
    pub const NAMES: &'static [&'static str] = &[
        "partition",
        "cut",
        "one_way",
        "clog",
        "slow",
        "loss",
        "duplicate",
        "reorder",
        "kill",
        "crash",
        "torn",
        "crash_on",
        "kill_all",
        "power_off",
        "pause",
        "slow_cpu",
        "sync_error",
        "slow_disk",
        "wipe",
        "rot",
        "kv_error",
        "kv_rot",
        "clock_rate",
        "wall_jump",
        "crash_loop",
        "bad_entry",
        "flip",
        "misdirect",
        "full",
        "upgrade",
        "throttle",
        "old_copy",
        "marked_end",
        "pack_rot",
        "pack_sync_error",
        "sleep",
        "wipe_next",
        "forced_wipe",
        "slow_transfer",
        "small_disk",
        "low_memory",
    ];

    /// The names of the kinds that make nodes refuse requests. Only profiles whose clients expect that draw them.
    pub const SHORTAGES: [&'static str; 2] = ["small_disk", "low_memory"];

    /// The names of the kinds that only the profile [`RECOVERIES`] draws.
    pub const OF_RECOVERIES: [&'static str; 3] = ["wipe_next", "forced_wipe", "slow_transfer"];

    pub fn is_of_recoveries(&self) -> bool {
        FaultKind::OF_RECOVERIES.contains(&self.name())
    }

    /// Position of this kind in [`NAMES`](Self::NAMES).
    pub fn at(&self) -> usize {
        match self {
            FaultKind::Partition { .. } => 0,
            FaultKind::Cut { .. } => 1,
            FaultKind::OneWay { .. } => 2,
            FaultKind::Clog { .. } => 3,
            FaultKind::Slow { .. } => 4,
            FaultKind::Loss { .. } => 5,
            FaultKind::Duplicate { .. } => 6,
            FaultKind::Reorder { .. } => 7,
            FaultKind::Kill { .. } => 8,
            FaultKind::Crash { .. } => 9,
            FaultKind::Torn { .. } => 10,
            FaultKind::CrashOn { .. } => 11,
            FaultKind::KillAll {} => 12,
            FaultKind::PowerOff { .. } => 13,
            FaultKind::Pause { .. } => 14,
            FaultKind::SlowCpu { .. } => 15,
            FaultKind::SyncError { .. } => 16,
            FaultKind::SlowDisk { .. } => 17,
            FaultKind::Wipe { .. } => 18,
            FaultKind::Rot { .. } => 19,
            FaultKind::KvError { .. } => 20,
            FaultKind::KvRot { .. } => 21,
            FaultKind::ClockRate { .. } => 22,
            FaultKind::WallJump { .. } => 23,
            FaultKind::CrashLoop { .. } => 24,
            FaultKind::BadEntry { .. } => 25,
            FaultKind::Flip { .. } => 26,
            FaultKind::Misdirect { .. } => 27,
            FaultKind::Full { .. } => 28,
            FaultKind::Upgrade { .. } => 29,
            FaultKind::Throttle { .. } => 30,
            FaultKind::OldCopy { .. } => 31,
            FaultKind::MarkedEnd { .. } => 32,
            FaultKind::PackRot { .. } => 33,
            FaultKind::PackSyncError { .. } => 34,
            FaultKind::Sleep {} => 35,
            FaultKind::WipeNext { .. } => 36,
            FaultKind::ForcedWipe { .. } => 37,
            FaultKind::SlowTransfer { .. } => 38,
            FaultKind::SmallDisk { .. } => 39,
            FaultKind::LowMemory { .. } => 40,
        }
    }

    pub fn name(&self) -> &'static str {
        FaultKind::NAMES[self.at()]
    }

    /// The slots of the nodes that this fault targets. Empty if the fault affects all nodes.
    pub fn slots(&self) -> Vec<u8> {
        use FaultKind::*;
        match *self {
            Partition { node }
            | Kill { node }
            | Crash { node }
            | Torn { node }
            | CrashOn { node, .. }
            | Pause { node }
            | SlowCpu { node, .. }
            | SyncError { node }
            | SlowDisk { node, .. }
            | Wipe { node }
            | Rot { node }
            | KvError { node }
            | KvRot { node }
            | ClockRate { node, .. }
            | WallJump { node, .. }
            | CrashLoop { node, .. }
            | BadEntry { node, .. }
            | Misdirect { node }
            | OldCopy { node, .. }
            | MarkedEnd { node }
            | PackSyncError { node }
            | WipeNext { node }
            | SlowTransfer { node, .. }
            | SmallDisk { node, .. }
            | LowMemory { node, .. }
            | Full { node } => vec![node],
            ForcedWipe { node, other } => [node].into_iter().chain(other).collect(),
            Cut { a, b } => vec![a, b],
            OneWay { from, to } | Clog { from, to } => vec![from, to],
            Slow { from, to, .. } | Throttle { from, to, .. } => vec![from, to],
            Loss { .. } | Duplicate { .. } | Reorder { .. } | Flip { .. } => Vec::new(),
            KillAll {} | PowerOff { .. } | Upgrade { .. } | PackRot { .. } | Sleep {} => Vec::new(),
        }
    }

    /// Describes the fault in words, for the run's story (event log).
    pub fn say(&self) -> String {
        use FaultKind::*;
        let ms = |us: &u64| format!("{:.1} ms", *us as f64 / 1000.0);
        match self {
            Partition { node } => format!("n{node} is cut off from the two others"),
            Cut { a, b } => format!("n{a} and n{b} no longer hear each other"),
            OneWay { from, to } => format!("messages from n{from} to n{to} are lost"),
            Clog { from, to } => format!("messages from n{from} to n{to} are held back"),
            Slow { from, to, delay_us, jitter_us } => {
                format!(
                    "a message from n{from} to n{to} takes {} (up to {} more)",
                    ms(delay_us),
                    ms(jitter_us)
                )
            }
            Throttle { from, to, bytes_per_s } => {
                format!("the link from n{from} to n{to} carries {bytes_per_s} bytes a second")
            }
            Loss { per_mille } => format!("{per_mille} of 1,000 frames are lost"),
            Duplicate { per_mille, .. } => format!("{per_mille} of 1,000 frames arrive twice"),
            Reorder { per_mille, by_us } => {
                format!("{per_mille} of 1,000 frames are late by up to {}", ms(by_us))
            }
            Kill { node } => format!("n{node} is killed"),
            Crash { node } => format!("n{node} loses power"),
            Torn { node } => format!("n{node} will lose power while it writes, and writes are torn"),
            CrashOn { node, point, nth, kill } => {
                let how = if *kill { "be killed" } else { "lose power" };
                let nth = if *nth > 1 { format!(" (at occurrence {nth})") } else { String::new() };
                format!("n{node} will {how} {}{nth}", point.say())
            }
            KillAll {} => "all three nodes are killed".to_owned(),
            PowerOff { point } => format!("the site will lose power {}", point.say()),
            Pause { node } => format!("n{node} is paused"),
            SlowCpu { node, step_us } => format!("each step of n{node} takes {}", ms(step_us)),
            SyncError { node } => format!("the next sync of n{node} fails"),
            SlowDisk { node, sync_us } => format!("a sync of n{node} takes {}", ms(sync_us)),
            Wipe { node } => format!("n{node} is killed and its disk is emptied"),
            Rot { node } => format!("a bit flips in an old record of n{node}, which is restarted"),
            KvError { node } => format!("checkpoints of n{node} fail"),
            KvRot { node } => format!("n{node} is killed and its newest checkpoint goes bad"),
            ClockRate { node, ppm } => format!("the clock of n{node} runs at {ppm:+} ppm"),
            CrashLoop { node, every_ms, .. } => {
                format!("n{node} dies every {every_ms} ms and is started again")
            }
            Flip { per_mille } => format!("a bit flips in {per_mille} of 1,000 frames"),
            Misdirect { node } => {
                format!("a write of n{node} turns out to have landed at another place; it is restarted")
            }
            OldCopy { node, age_ms } => {
                format!("the directory of n{node} is copied, and the copy is put back after {age_ms} ms")
            }
            MarkedEnd { node } => {
                format!("a bit flips in the last synced record of n{node}, which is restarted")
            }
            PackRot { restart: false } => "a bit flips in the shared files on each node".to_owned(),
            PackRot { restart: true } => {
                "a bit flips in the shared files on each node; all are restarted".to_owned()
            }
            PackSyncError { node } => format!("the next sync of the shared files on n{node} fails"),
            Sleep {} => "all three nodes sleep".to_owned(),
            WipeNext { node } => format!("n{node} will be wiped as soon as all three nodes serve"),
            ForcedWipe { node, other } => {
                let other = other.map_or(String::new(), |other| format!(" and n{other}"));
                format!("all nodes will be killed, and n{node}{other} wiped")
            }
            SlowTransfer { node, write_us, read_back_ms, checkpoints } => format!(
                "n{node} takes {} for each part of a {}, and {read_back_ms} ms to read it back",
                ms(write_us),
                if *checkpoints { "checkpoint" } else { "snapshot" }
            ),
            SmallDisk { node, bytes } => format!("the disk of n{node} has only {bytes} bytes"),
            LowMemory { node, used_bytes } => {
                format!("n{node} is short of memory: {used_bytes} bytes are in use")
            }
            Full { node } => format!("the disk of n{node} is full"),
            Upgrade { clean, .. } => {
                let how = if *clean { "stopped" } else { "killed" };
                format!("one node after the other is {how} and started again")
            }
            BadEntry { node, ahead } => {
                format!(
                    "n{node} is started as if a later entry ({ahead} after its commit index) had crashed it twice"
                )
            }
            WallJump { node, by_us } => {
                format!("the calendar clock of n{node} jumps by {:+.1} s", *by_us as f64 / 1e6)
            }
        }
    }
}

impl Plan {
    pub fn parse(text: &str) -> Result<Plan, BadPlan> {
        let text = text.trim_start_matches('\u{feff}');
        let plan: Plan = serde_json::from_str(text).or_else(|_| written::complete(text))?;
        plan.check()?;
        Ok(plan)
    }

    /// True for the playground's own cluster, which runs for as long as somebody drives it.
    pub fn is_endless(&self) -> bool {
        self.play.is_some() && self.loads.is_empty()
    }

    /// The nodes of the cluster.
    pub fn slots(&self) -> &'static [Slot] {
        &Slot::ALL[..if self.single { 1 } else { 3 }]
    }

    pub fn json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a plan has no value that JSON lacks")
    }
}

#[cfg(test)]
mod tests;
