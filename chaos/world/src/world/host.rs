//! A host: one node with its process, clock, disk and checkpoints.
//!
//! A host only keeps state: whether its process runs, is paused or has ended, and how often it was started
//! (`life`). The world makes all decisions.

use super::clock::Clock;
use super::contents::SimContents;
use super::disk::SimDisk;
use super::kv::SimKv;
use super::points::CrashOn;
use crate::invariant::recovery::Transfer;
use plait_base::Outlined;
use plait_base::{Index, Mono, Slot};
use plait_replica::{Input, Replica};
use std::collections::VecDeque;

/// Maximum number of inputs that wait for a paused process. Further frames are lost, as from a full socket buffer.
pub const INBOX_MAX: usize = 20_000;

pub struct Host {
    /// Number of process starts, which identifies the current process instance. An event for one instance is
    /// never delivered to another instance.
    pub life: u32,
    pub machine: Option<Box<Outlined<Replica>>>,
    /// The slice of a SQL session that the machine has lent. It comes back in the next flush.
    pub sql_step: Option<Outlined<Box<plait_replica::SqlStep>>>,
    /// The last time at which the node took an input or began a flush while it took itself for cut off.
    pub cut_off_ns: u64,
    pub clock: Clock,
    pub disk: SimDisk,
    pub kv: SimKv,
    pub contents: SimContents,
    /// True if a step of the storage for contents is scheduled.
    pub contents_step_due: bool,
    /// The faults that pause the process.
    pub paused: Vec<usize>,
    pub inbox: VecDeque<Input>,
    /// Simulation time of the next flush; `None` if no flush is scheduled.
    pub flush_due: Option<u64>,
    /// Simulation time at which the timer fires; `u64::MAX` if no timer is set.
    pub timer_ns: u64,
    /// For each peer slot: true if this node was told that the connection to that peer is up.
    pub told_up: [bool; 3],
    /// For each peer: the start number (`life`) of the peer's latest process whose end was reported to this node.
    pub heard_down: [u32; 3],
    /// This field and the following ones hold the host's active faults. A pair is (fault index, parameter).
    pub slow_cpu: Option<(usize, u64)>,
    pub slow_disk: Option<(usize, u64)>,
    pub small_disk: Option<(usize, u64)>,
    pub low_memory: Option<(usize, u64)>,
    pub sync_error: Option<usize>,
    pub pack_sync_error: Option<usize>,
    pub kv_error: Option<usize>,
    pub disk_full: Option<usize>,
    pub slow_transfer: Option<usize>,
    /// The active `BadEntry` fault: its index in the plan, and the log entry that the node must not try to apply.
    pub bad_entry: Option<(usize, Index)>,
    pub crash_on: Option<CrashOn>,
    /// The fault that is waiting for the log to end with a mark record.
    pub marked_end: Option<usize>,
    /// A saved copy of the node's directory, with the fault that will restore it.
    pub copy: Option<(usize, Copy)>,
    /// True if the node was started from an older copy and has not caught up yet.
    pub from_copy: bool,
    /// Number of active faults that prevent the process from starting.
    pub held_down: u32,
    /// True if the current process has caught up, and has not been sent a snapshot since then.
    pub caught_up: bool,
    /// True if the node's durable state was destroyed and the node has not caught up yet.
    pub destroyed: bool,
    /// True if the node's log was damaged or its disk wiped, and the node has not caught up yet.
    pub log_damaged: bool,
    pub wiped: bool,
    /// `ids_untold` is the id range that this process reserved last, as (table, last id). The next reply to a
    /// client clears it. If the process ends before that reply, the range moves to `ids_lost`.
    pub ids_untold: Option<(u32, i64)>,
    pub ids_lost: Option<(u32, i64)>,
    /// True if a fault makes it legitimate for the node to request a restart with no data (a reseed).
    pub may_reseed: bool,
    pub kv_due_ns: u64,
    /// When this process last got a measurement of its disk; `None` if it has got none.
    pub measured_ns: Option<u64>,
    /// The time by which the kernel has confirmed all new contents of open files.
    pub refreshed_ns: u64,
    /// `receives_from` is the peer that is sending a snapshot to this node. `writes_checkpoint` is true while
    /// this node writes a checkpoint. Both are derived from this node's events.
    pub receives_from: Option<Slot>,
    pub writes_checkpoint: bool,
    /// The last slow transfer to this process, until the process serves.
    pub transfer: Option<Transfer>,
    /// Set while each start of this node is a forced recovery: the time of the last one.
    pub bootstraps_since: Option<u64>,
    /// True if a snapshot or a start has replaced the log and no checkpoint has been written since. In that case, the older
    /// of the two checkpoint generations is unusable.
    pub one_generation: bool,
    /// The time at which it has last received or installed a snapshot.
    pub snapshot_ns: Option<u64>,
    /// Stable index of the node at the last check.
    pub stable: u64,
    /// Number of this host's actions so far. Part of the key for the host's random draws.
    pub counter: u64,
    /// The node's clock reading at the start of the pause. Used by a planted bug.
    pub mono_at_pause: Option<Mono>,
}

/// A copy of a node's directory.
pub struct Copy {
    pub disk: SimDisk,
    pub kv: SimKv,
    pub contents: SimContents,
    /// See [`Host::one_generation`].
    pub one_generation: bool,
}

impl Host {
    /// Notes the last entry at a start. A log that has ended before the newest checkpoint begins anew there.
    pub fn note_log_end(&mut self, last: plait_base::Index) {
        self.one_generation |= last.0 > 0 && last == self.kv.newest_index();
    }

    /// A copy of the present directory.
    pub fn copied(&self) -> Copy {
        let (disk, kv, contents) = (self.disk.clone(), self.kv.clone(), self.contents.copied());
        Copy { disk, kv, contents, one_generation: self.one_generation }
    }

    pub fn new(clock: Clock) -> Host {
        Host {
            life: 0,
            machine: None,
            sql_step: None,
            cut_off_ns: 0,
            clock,
            disk: SimDisk::default(),
            kv: SimKv::default(),
            contents: SimContents::default(),
            contents_step_due: false,
            paused: Vec::new(),
            inbox: VecDeque::new(),
            flush_due: None,
            timer_ns: u64::MAX,
            told_up: [false; 3],
            heard_down: [0; 3],
            slow_cpu: None,
            slow_disk: None,
            small_disk: None,
            low_memory: None,
            sync_error: None,
            pack_sync_error: None,
            kv_error: None,
            disk_full: None,
            slow_transfer: None,
            bad_entry: None,
            crash_on: None,
            marked_end: None,
            copy: None,
            from_copy: false,
            held_down: 0,
            caught_up: false,
            destroyed: false,
            log_damaged: false,
            wiped: false,
            ids_untold: None,
            ids_lost: None,
            may_reseed: false,
            kv_due_ns: 0,
            measured_ns: None,
            refreshed_ns: 0,
            receives_from: None,
            writes_checkpoint: false,
            transfer: None,
            bootstraps_since: None,
            one_generation: false,
            snapshot_ns: None,
            stable: 0,
            counter: 0,
            mono_at_pause: None,
        }
    }

    pub fn still(&self) -> bool {
        !self.paused.is_empty()
    }

    /// True if the node is down, lacks its state, or may refuse to apply the log.
    pub fn is_absent(&self) -> bool {
        !self.caught_up || self.receives_from.is_some() || self.bad_entry.is_some()
    }

    pub fn runs(&self) -> bool {
        self.machine.is_some()
    }

    /// Discards the memory and socket state of a process that has ended.
    pub fn clear(&mut self) {
        self.machine = None;
        self.sql_step = None;
        self.inbox.clear();
        self.paused.clear();
        self.contents_step_due = false;
        self.flush_due = None;
        self.timer_ns = u64::MAX;
        self.told_up = [false; 3];
        self.caught_up = false;
        self.receives_from = None;
        self.writes_checkpoint = false;
        self.transfer = None;
        self.kv_due_ns = 0;
        self.measured_ns = None;
    }
}
