//! Generated workloads: arbitrary operations of one service, checked against a model of it.
//!
//! A model draws the requests of its clients, and follows the committed log, so it knows the order of all changes. Each
//! answer must be one that the model allows, and each error needs a cause. A violation has the name `model`.
//! Source: TigerBeetle, "Fuzzer Blind Spots (Meet Jepsen!)", 2025.

mod cache;
mod files;
mod lockers;
mod scripts;
mod silent;
mod sql;

use crate::invariant::Judge;
use crate::plan::{LoadPlan, Plan};
use crate::workload::{At, End, Form, Load, Next, Run, Writes};
use plait_base::{BootEpoch, Draws, Index, Room, Slot, Term};
use plait_replica::cache::JournalEntry;
use plait_replica::reference::{AppliedOp, Reference};
use plait_replica::tree::Ino;
use plait_replica::{Reply, Request};
use plait_sql::{Step, StepResult, TableDef};
use std::fmt;

/// The names of these workloads.
pub const NAMES: &[&str] = &["sql-model", "cache-model", "files-model", "sql-scripts", "lockers"];

/// Creates the workload that `load` names; `None` if it has no model.
pub fn load(plan: &Plan, load: &LoadPlan) -> Option<Box<dyn Load>> {
    let model: Box<dyn Model> = match load.kind.as_str() {
        "sql-model" => Box::new(sql::SqlModel::new(plan, load)),
        "lockers" => Box::new(lockers::Lockers::new(plan)),
        "sql-scripts" => Box::<scripts::Scripts>::default(),
        "files-model" => Box::new(files::FilesModel::new(plan, load)),
        "cache-model" => Box::new(cache::CacheModel::new(plan, load)),
        _ => return None,
    };
    Some(Box::new(Generated(model)))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId {
    /// The number of the connection, which is unique in a run. Each connection has a new session.
    pub connection: u64,
    /// The number of the request on its connection, from 1.
    pub number: u32,
    pub slot: Slot,
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "request {}.{} on {}", self.connection, self.number, self.slot)
    }
}

/// The excuses that were in force during one request, and its times.
#[derive(Debug, Default, Clone, Copy)]
pub struct Causes {
    /// True if a fault has kept the request's node from the leader or from a majority, or has made the request late.
    pub outage: bool,
    /// True if any node or link had a fault. It is set only if the request [needs all nodes](Model::needs_peers).
    pub peer_fault: bool,
    /// True if a disk could refuse a file's content. It too is set only for such a request.
    pub disk_error: bool,
    /// True if the request's node was short of memory.
    pub low_memory: bool,
    /// True if a disk was small, or a report on it could still count, and the request [needs space](Model::needs_space).
    pub low_disk: bool,
    pub asked_ns: u64,
    pub answered_ns: u64,
}

impl Causes {
    pub fn has_excuse(&self) -> bool {
        self.outage || self.peer_fault || self.disk_error || self.low_memory || self.low_disk
    }

    /// Returns whether the request has taken so long on a clock that may run 3 % fast.
    pub fn has_waited(&self, ms: u64) -> bool {
        self.answered_ns.saturating_sub(self.asked_ns) >= ms.saturating_mul(970_000)
    }
}

/// An operation of a committed entry.
pub struct Commit<'a> {
    pub op: &'a AppliedOp,
    /// The request for which it was proposed; `None` if that is not this model's, and for the cache's batches.
    pub request: Option<RequestId>,
}

/// An answer's claim that so many followers have an entry on their disks.
pub struct CopyCount {
    pub index: Index,
    pub term: Term,
    pub followers: usize,
}

/// What ends a request early, as with MySQL's KILL.
pub enum Kill {
    Query,
    Connection,
}

/// The generator and the model of one service. An error describes a violation.
pub trait Model {
    /// SQL statements that run before the first connection. Each may be sent twice.
    fn set_up(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns whether a node that is not the cache's primary may refuse the requests without any fault.
    fn needs_primary(&self) -> bool {
        false
    }

    /// Says why the model could not check the whole run. The verdict is then *unknown*.
    fn doubt(&self) -> Option<&'static str> {
        None
    }

    /// Draws a connection's next request. `None` closes the connection.
    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request>;

    /// Draws a connection whose request is killed now, if any.
    fn kill(&mut self, _draws: &mut Draws) -> Option<(u64, Kill)> {
        None
    }

    /// Returns whether a request waits for another client, so that no time limit applies to it.
    fn may_wait(&self, _id: RequestId) -> bool {
        false
    }

    /// Returns whether a request's answer depends on each node, and not only on a majority.
    fn needs_peers(&self, _id: RequestId) -> bool {
        false
    }

    /// Returns whether a small disk may refuse a request.
    fn needs_space(&self, _id: RequestId) -> bool {
        true
    }

    /// Checks that nothing is overdue. `calm_ns` is the time since the last call, or 0 if a fault could cause delays in it.
    fn time_passed(&mut self, _now_ns: u64, _calm_ns: u64) -> Result<(), String> {
        Ok(())
    }

    /// Notes that a leader has had no frame from a node for the whole `lock_timeout`, so that it may take its locks.
    fn fell_silent(&mut self, _slot: Slot) {}

    /// Notes that a node's process has ended.
    fn died(&mut self, _slot: Slot, _epoch: BootEpoch) {}

    /// Notes that the node has taken the request. It must see all that was acknowledged before.
    fn arrived(&mut self, id: RequestId);

    /// Follows the journal of a node's cache, if the model [needs the primary](Self::needs_primary).
    fn cache_ran(&mut self, _slot: Slot, _id: Option<RequestId>, _entry: JournalEntry) -> Result<(), String> {
        Ok(())
    }

    /// Notes that a node has told its kernel to drop the pages of a file.
    fn invalidated(&mut self, _slot: Slot, _ino: Ino) {}

    /// Checks an answer. The operations that it acknowledges have been passed to `committed` before.
    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String>;

    /// Returns the claims of the last answer, which the world compares with the disks.
    fn take_copy_counts(&mut self) -> Vec<CopyCount> {
        Vec::new()
    }

    /// The newest entry of the log whose changes some answer has shown.
    fn shown(&self) -> Option<(Room, Index)> {
        None
    }

    /// Notes that a connection was closed or has broken. If its last request has no answer, that may still commit.
    fn closed(&mut self, connection: u64);

    /// Follows the next entry of the log, as soon as any node knows that it is committed. `reference` has applied it.
    fn committed(&mut self, term: Term, commits: &[Commit], reference: &Reference) -> Result<(), String>;
}

/// A model as a workload. It needs no last read, because the nodes are compared with the reference.
struct Generated(Box<dyn Model>);

impl Load for Generated {
    fn model(&mut self) -> Option<&mut dyn Model> {
        Some(&mut *self.0)
    }

    fn texts(&self) -> Vec<String> {
        self.0.set_up()
    }

    fn start(&mut self, _client: usize, _at: At, _judge: &Judge, _draws: &mut Draws) -> (Form, Writes) {
        (Form::Connection, Writes::Alone)
    }

    fn done(&mut self, _client: usize, end: &End, _judge: &mut Judge) {
        self.0.closed(end.at.op);
    }

    fn run(&mut self, _client: usize, _stage: u32, _last: &[StepResult], _run: &mut Run) -> Next {
        unreachable!("a connection gets its requests from the model")
    }

    fn tables(&self) -> Vec<TableDef> {
        Vec::new()
    }

    fn rows(&self) -> Vec<Step> {
        Vec::new()
    }

    fn begun(&mut self, _client: usize, _judge: &Judge) {}

    fn last_read(&self) -> Vec<Step> {
        Vec::new()
    }

    fn last_check(&mut self, _slot: Slot, _results: &[StepResult], _judge: &mut Judge) {}
}
