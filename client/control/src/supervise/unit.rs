//! The table of units. A unit is a supervised process: a node, the console, or a job.
//!
//! Each has a command, a readiness probe and a restart rule. `child.rs` runs all of them in the same way; `node.rs`
//! and `jobs.rs` add what only their kind needs.

use super::now;
use super::talk::{NodeState, UnitView};
use crate::home::Place;
use crate::process::Process;
use crate::slot::Slot;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};

pub const CONSOLE: &str = "console";

/// The key of a unit in the table. The nodes have their slots' numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UnitId(u64);

impl From<Slot> for UnitId {
    fn from(slot: Slot) -> UnitId {
        UnitId(slot.get().into())
    }
}

/// How the supervisor learns that a unit is ready.
#[derive(Debug, Clone, Copy)]
pub(super) enum Probe {
    /// The node answers at its admin socket.
    Node(Slot),
    /// A GET of this path is answered with 200.
    Http { port: u16, path: &'static str },
    /// The unit is a job. It reports its steps and its result through pipes.
    Steps,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    Never,
    /// After a crash, if that may help (`end.rs`).
    IfItMayHelp,
}

#[derive(Debug, Clone)]
pub(super) struct Spec {
    pub name: String,
    /// The node to which the unit belongs. `None`: it belongs to the cluster, and ends with its supervisor.
    pub owner: Option<Slot>,
    pub program: PathBuf,
    pub arguments: Vec<OsString>,
    pub environment: Vec<(&'static str, String)>,
    pub probe: Probe,
    pub restart: Restart,
}

impl Spec {
    pub fn node(place: &Place, program: &Path, slot: Slot) -> Spec {
        // Without this setting of the C library, each of sled's idle threads keeps hundreds of freed blocks, and each
        // block keeps a page of memory.
        let own = "glibc.malloc.tcache_count=0";
        let tunables =
            std::env::var("GLIBC_TUNABLES").map_or(own.to_owned(), |users| format!("{own}:{users}"));
        let (config, last_words) = (place.node_config(slot).into(), place.last_words(slot).into());
        Spec {
            name: slot.to_string(),
            owner: Some(slot),
            program: program.to_owned(),
            arguments: vec![
                "--config".into(),
                config,
                "--lifeline".into(),
                "--last-words".into(),
                last_words,
            ],
            environment: vec![("GLIBC_TUNABLES", tunables)],
            probe: Probe::Node(slot),
            restart: Restart::IfItMayHelp,
        }
    }

    /// A unit that runs a command of `plait` on this cluster.
    pub fn plait(
        place: &Place,
        program: &Path,
        name: &str,
        words: &[&str],
        probe: Probe,
        restart: Restart,
    ) -> Spec {
        let cluster =
            ["--name".into(), place.name.clone().into(), "--data-dir".into(), place.home.clone().into()];
        let arguments = words.iter().map(OsString::from).chain(cluster).collect();
        let (name, program) = (name.to_owned(), program.to_owned());
        Spec { name, owner: None, program, arguments, environment: Vec::new(), probe, restart }
    }
}

#[derive(Debug)]
pub(super) struct Unit {
    pub spec: Spec,
    pub state: NodeState,
    pub process: Option<Process>,
    /// The pipe to the process's standard input. Closing the pipe tells the process to exit.
    pub lifeline: Option<tokio::process::ChildStdin>,
    /// True if the running process has passed its probe.
    pub ready: bool,
    pub since: u64,
    pub exit: Option<String>,
    pub exit_code: Option<i32>,
    pub why: Option<String>,
    /// Number of unrequested exits since the cluster was started.
    pub crashes: u64,
    /// Time of the last crash, in seconds since 1970.
    pub crashed_at: Option<u64>,
    /// Number of automatic restarts in a row.
    pub restarts: u32,
    /// True while a crashed unit waits for its automatic restart.
    pub again: bool,
    /// State that the unit will have when its process exits. `None`: no exit was requested, so an exit counts as
    /// a crash.
    pub intent: Option<NodeState>,
    /// Number of starts. A task left over from an earlier start stops when it sees that this number has changed.
    pub starts: u64,
}

impl Unit {
    pub fn view(&self) -> UnitView {
        UnitView {
            name: self.spec.name.clone(),
            owner: self.spec.owner,
            state: self.state,
            ready: self.ready,
            pid: self.process.as_ref().map(|process| process.pid),
            exit: self.exit.clone(),
            restarts: self.again,
            starts: self.starts,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Units {
    table: BTreeMap<UnitId, Unit>,
    added: u64,
}

impl Units {
    /// Adds a unit that does not run yet. The three nodes must be added first, in their order.
    pub fn add(&mut self, spec: Spec) -> UnitId {
        self.added += 1;
        let unit = Unit {
            spec,
            state: NodeState::Never,
            process: None,
            lifeline: None,
            ready: false,
            since: now(),
            exit: None,
            exit_code: None,
            why: None,
            crashes: 0,
            crashed_at: None,
            restarts: 0,
            again: false,
            intent: None,
            starts: 0,
        };
        self.table.insert(UnitId(self.added), unit);
        UnitId(self.added)
    }

    pub fn remove(&mut self, id: UnitId) {
        self.table.remove(&id);
    }

    pub fn get(&self, id: UnitId) -> Option<&Unit> {
        self.table.get(&id)
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (UnitId, &Unit)> {
        self.table.iter().map(|(id, unit)| (*id, unit))
    }

    pub fn named(&self, name: &str) -> Option<UnitId> {
        self.iter().find(|(_, unit)| unit.spec.name == name).map(|(id, _)| id)
    }
}

impl<I: Into<UnitId>> Index<I> for Units {
    type Output = Unit;

    fn index(&self, id: I) -> &Unit {
        &self.table[&id.into()]
    }
}

impl<I: Into<UnitId>> IndexMut<I> for Units {
    fn index_mut(&mut self, id: I) -> &mut Unit {
        self.table.get_mut(&id.into()).expect("only a job is removed, after its last task has ended")
    }
}
