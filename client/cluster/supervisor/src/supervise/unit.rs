//! The table of units. A unit is a supervised process: a node, the console, a job, or a program of the plan.
//!
//! Each has a command, a readiness probe and a restart rule. `child.rs` runs all of them in the same way; `node.rs`,
//! `jobs.rs` and `programs.rs` add what only their kind needs.

use super::plan::Program;
use super::talk::{NodeState, UnitView};
use super::{Role, now};
use crate::home::Place;
use crate::process::Process;
use crate::slot::Slot;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};
use std::rc::Rc;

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
    /// The unit is a program, and its plan has a check.
    Planned,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    Never,
    /// After a crash, if that may help (`end.rs`).
    IfItMayHelp,
    /// After any exit, unless its first start has failed.
    IfItWasReady,
}

#[derive(Debug, Clone)]
pub(super) struct Spec {
    pub name: String,
    /// The node to which the unit belongs. `None`: it belongs to the cluster.
    pub owner: Option<Slot>,
    pub program: PathBuf,
    pub arguments: Vec<OsString>,
    pub environment: Vec<(&'static str, String)>,
    pub probe: Probe,
    pub restart: Restart,
    pub planned: Option<Rc<Program>>,
}

impl Spec {
    /// The node whose own process this unit is.
    pub fn slot(&self) -> Option<Slot> {
        if let Probe::Node(slot) = self.probe { Some(slot) } else { None }
    }

    /// True for the console and the jobs, which end with their supervisor.
    pub fn is_helper(&self) -> bool {
        matches!(self.probe, Probe::Http { .. } | Probe::Steps)
    }

    pub fn program(program: Program) -> Spec {
        Spec {
            name: program.name.clone(),
            owner: program.owner,
            program: program.program.clone(),
            arguments: program.arguments.iter().map(OsString::from).collect(),
            environment: Vec::new(),
            probe: Probe::Planned,
            restart: Restart::IfItWasReady,
            planned: Some(Rc::new(program)),
        }
    }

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
            planned: None,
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
        // It was meant for the command that has started the supervisor.
        let environment = vec![(crate::operation::BREAK, String::new())];
        Spec { name, owner: None, program, arguments, environment, probe, restart, planned: None }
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
    /// True for a program that the plan no longer has.
    pub retired: bool,
}

impl Unit {
    pub fn view(&self) -> UnitView {
        UnitView {
            name: self.spec.name.clone(),
            role: match self.spec.probe {
                Probe::Node(_) => Role::Node,
                Probe::Http { .. } => Role::Console,
                Probe::Steps => Role::Job,
                Probe::Planned => self.spec.planned.as_ref().map_or(Role::Other, |program| program.role),
            },
            owner: self.spec.owner,
            state: self.state,
            ready: self.ready,
            pid: self.process.as_ref().map(|process| process.pid),
            exit: self.exit.clone(),
            restarts: self.again,
            starts: self.starts,
            planned: self.spec.planned.as_ref().is_some_and(|program| !program.role.is_service()),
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
            retired: false,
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
