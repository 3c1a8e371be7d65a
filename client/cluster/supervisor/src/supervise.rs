//! The supervisor: the background process that starts, stops and watches the units of one cluster
//! (`plait supervise`): its nodes, its console, its jobs, and the programs of its plan.
//!
//! The supervisor knows whether a node's exit was requested. After an unexpected exit, it restarts the node
//! if that may help. It tries a few times, with growing pauses (`end.rs`). Each crash is counted and shown.
//! Only the parent of a process can prove that it has ended. So the supervisor reports the death to the other
//! nodes at once, and they need not wait until the dead node's lease has expired.
//! Invariant: every process of the cluster can be found. Until `plait up` has finished, the nodes end
//! together with the supervisor, because their standard input is a pipe from the supervisor. After that, they
//! can outlive the supervisor: their pids and start times are on disk, and the next `plait` command starts
//! another supervisor, which takes them over. A process exits if its directory is deleted.

mod aims;
mod child;
mod door;
mod end;
mod jobs;
mod links;
mod node;
pub mod plan;
mod programs;
mod role;
mod schedule;
mod server;
mod stand_in;
pub mod start;
pub mod talk;
mod unit;

pub use role::Role;
pub use unit::CONSOLE;

use crate::cluster::Cluster;
use crate::fail::{Fail, Res};
use crate::faults::Fault;
use crate::home::{Lock, Place};
use crate::ports::Block;
use crate::process::Process;
use crate::slot::Slot;
use crate::task::spawn_local;
use node::Contact;
use std::cell::{Ref, RefCell, RefMut};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use talk::{DoorView, JobView, NodeState, NodeView, Overview, View};
use tokio::sync::watch;
use unit::{Probe, Restart, Spec, UnitId, Units};

/// Pause between two checks that the cluster's directory still exists.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Timeout for each node's clean shutdown when the cluster is stopped.
const STOP_MAX: Duration = Duration::from_secs(8);

struct State {
    place: Place,
    cluster: Cluster,
    /// The program that runs the console and the jobs.
    plait: Option<PathBuf>,
    me: Process,
    /// True once `plait up` has completed successfully. If `plait up` exits earlier, all processes of the cluster
    /// exit too.
    kept: bool,
    ending: bool,
    /// True after a forced recovery from one node. The other two nodes are then allowed to have no data.
    bootstrapped: bool,
    units: Units,
    contacts: [Contact; 3],
    jobs: Vec<JobView>,
    jobs_made: u64,
    faults: Vec<Fault>,
    faults_made: u64,
    /// The doors that forward connections to a node, by name.
    doors: BTreeMap<String, DoorView>,
    /// The queues of requests, by the name of the node or program that they start or end.
    turns: BTreeMap<String, Rc<tokio::sync::Mutex<()>>>,
}

/// The supervisor, shared by its tasks on one thread.
#[derive(Clone)]
struct Supervisor {
    state: Rc<RefCell<State>>,
    changed: Rc<watch::Sender<u64>>,
    /// Like `changed`, but also for changes that only clients want to see.
    shown: Rc<watch::Sender<()>>,
    aims: Rc<aims::Aims>,
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_secs())
}

impl Supervisor {
    fn read(&self) -> Ref<'_, State> {
        self.state.borrow()
    }

    fn write(&self) -> RefMut<'_, State> {
        self.state.borrow_mut()
    }

    /// Wakes all tasks that wait for a change of the state.
    fn change(&self) {
        self.changed.send_modify(|version| *version += 1);
        self.show();
    }

    /// Wakes the clients that watch.
    fn show(&self) {
        self.shown.send_replace(());
    }

    fn overview(&self) -> Overview {
        let units =
            self.read().units.iter().filter(|(_, unit)| !unit.retired).map(|(_, unit)| unit.view()).collect();
        Overview { view: self.view(), units, jobs: self.read().jobs.clone() }
    }

    /// Waits at most `patience` for the condition to hold. Returns false on timeout.
    async fn until(&self, patience: Duration, holds: impl Fn(&State) -> bool) -> bool {
        let mut changes = self.changed.subscribe();
        let wait = async {
            while !holds(&self.read()) {
                if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        tokio::time::timeout(patience, wait).await.is_ok()
    }

    fn block(&self) -> Block {
        self.read().cluster.block()
    }

    fn view(&self) -> View {
        let state = self.read();
        let nodes = Slot::ALL.map(|slot| {
            let node = &state.units[slot];
            NodeView {
                slot,
                state: node.state,
                pid: node.process.as_ref().map(|process| process.pid),
                since: node.since,
                exit: node.exit.clone(),
                exit_code: node.exit_code,
                why: node.why.clone(),
                crashes: node.crashes,
                crashed_at: node.crashed_at,
                restarts: node.again,
                epoch: state.contacts[slot.at()].epoch,
                starts: node.starts,
                pending_rules: links::pending(&state, slot).len(),
            }
        });
        View {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: state.cluster.id.clone(),
            port_base: state.cluster.base,
            process: state.me.clone(),
            kept: state.kept,
            nodes: nodes.into_iter().take(state.cluster.slots().len()).collect(),
            faults: state.faults.clone(),
            doors: state.doors.clone(),
        }
    }

    /// Writes the state to disk, so that a successor can read it if this supervisor dies.
    fn record(&self) {
        let view = Some(self.view());
        let state = self.read();
        let nodes =
            Slot::ALL.iter().filter_map(|slot| Some((slot.to_string(), state.units[*slot].process.clone()?)));
        let pids = talk::Pids { supervisor: Some(state.me.clone()), nodes: nodes.collect(), view };
        let others = state.units.iter().filter(|(_, unit)| unit.spec.is_helper());
        let others: Vec<_> =
            others.filter_map(|(_, unit)| Some((&unit.spec.name, unit.process.as_ref()?))).collect();
        let others = serde_json::to_string(&others).expect("a record is JSON");
        if let Err(e) = pids
            .write(&state.place)
            .and_then(|()| std::fs::write(state.place.unit_pids(), others))
            .and_then(|()| self.record_programs())
        {
            log(&format!("the record of pids was not written: {e}"));
        }
    }

    /// Appends an event about a node, or about the whole cluster (`None`), to the cluster's event file.
    fn event(&self, name: &str, node: Option<Slot>, facts: Vec<(&'static str, String)>) {
        self.event_of(&node.map_or_else(|| "cluster".to_owned(), |slot| slot.to_string()), name, facts);
    }

    fn event_of(&self, who: &str, name: &str, facts: Vec<(&'static str, String)>) {
        let place = &self.read().place;
        if let Err(e) = crate::events::write(place, name, who, facts) {
            log(&format!("{name} was not written to {}: {e}", place.events().display()));
        }
    }

    /// Checks once a second that the cluster's directory still exists. If it is gone, no command can reach the
    /// supervisor, so the supervisor and its nodes exit. If only the socket is gone, it is created again.
    async fn watch_directory(self, end: tokio::sync::mpsc::Sender<&'static str>) {
        let (place, mut next_backup) = (self.read().place.clone(), tokio::time::Instant::now());
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            if next_backup <= tokio::time::Instant::now() && self.back_up_if_due() {
                next_backup = tokio::time::Instant::now() + schedule::PAUSE;
            }
            if !place.run().exists() {
                let _ = end.send("the cluster's directory was deleted").await;
                return;
            }
            self.shorten_logs();
            if !place.socket().exists() {
                match server::bind(&place).await {
                    Ok(socket) => {
                        log("the socket was deleted, and is made again");
                        spawn_local(server::run(self.clone(), socket, end.clone()));
                    }
                    Err(fail) => log(&format!("the socket was deleted: {fail}")),
                }
            }
        }
    }

    /// Shuts down all units cleanly, the newest first. So n1 is the last.
    async fn end_all(&self) {
        self.write().ending = true;
        self.change();
        if let Err(fail) = self.stop_programs(&self.programs(|_| true)).await {
            log(&fail.what);
        }
        let all: Vec<UnitId> = self.read().units.iter().rev().map(|(id, _)| id).collect();
        for id in all {
            let Some(name) = self.read().units.get(id).map(|unit| unit.spec.name.clone()) else { continue };
            let _ = self.stop(id, STOP_MAX).await;
            if self.read().units.get(id).is_some_and(|unit| unit.process.is_some()) {
                log(&format!("{name} did not stop within {} s and is killed", STOP_MAX.as_secs()));
                let _ = self.kill(id).await;
            }
        }
    }
}

/// Writes one line to the supervisor's log.
fn log(text: &str) {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let line = format!("{}.{:03} {text}\n", since.as_secs(), since.subsec_millis());
    // `eprintln!` would panic on a full disk.
    let _ = std::io::Write::write_all(&mut std::io::stderr(), line.as_bytes());
}

/// Takes the cluster's supervisor lock, which a supervisor holds until it exits. `None` if another supervisor
/// is already running.
pub fn lock(place: &Place) -> Res<Option<Lock>> {
    Lock::take(&place.run().join("supervise.lock"), Duration::from_secs(2))
}

/// The reason for which a supervisor starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Birth {
    /// Started by `plait up`. If that command exits early, the supervisor's standard input closes, and the
    /// supervisor stops the cluster.
    Up,
    /// The former supervisor has died, and its nodes may still run.
    Successor,
}

/// Runs the supervisor until a command stops it. Prints `ready` to standard output as soon as the
/// supervisor's socket and ports accept connections.
pub fn run(place: Place, birth: Birth) -> Res<()> {
    // Starts a new Unix session, so that the terminal's Ctrl-C and SIGHUP do not reach the supervisor or the
    // nodes.
    let _ = rustix::process::setsid();
    // Each connection through a front door takes two file descriptors.
    let _ = plait_system::file::raise_open_files();
    let Some(_lock) = lock(&place)? else {
        return Err(Fail::state(
            "this cluster has a supervisor already",
            format!("{} is locked", place.run().display()),
        )
        .next("plait status"));
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|e| Fail::unfit("can't start the supervisor", e.to_string()))?;
    let program = crate::programs::sibling("plait-node")?;
    tokio::task::LocalSet::new()
        .block_on(&runtime, serve(place, program, std::env::current_exe().ok(), birth))
}

/// `program` runs a node, and `plait` the other units.
async fn serve(place: Place, program: PathBuf, plait: Option<PathBuf>, birth: Birth) -> Res<()> {
    let cluster = Cluster::load(&place)?;
    let block = cluster.block();
    let doors = door::bind(&place, block)?;
    // An earlier supervisor may have died while a fault was aimed.
    crate::home::remove(&place.run().join(plait_proto::doors::ANNOUNCED_PRIMARY_FILE))?;
    crate::home::remove(&place.run().join(plait_proto::doors::SENTINELS_AWAY_FILE))?;
    crate::ports::claims::record(&place);
    let socket = server::bind(&place).await?;
    let mut units = Units::default();
    for slot in Slot::ALL {
        units.add(Spec::node(&place, &program, slot));
    }
    let console = plait.as_ref().map(|plait| {
        let probe = Probe::Http { port: block.console(), path: "/livez" };
        units.add(Spec::plait(&place, plait, CONSOLE, &["console", "--serve"], probe, Restart::IfItMayHelp))
    });
    // A former supervisor's console ends by itself, but must have left its port. Its job has no reader any more.
    for (_, process) in talk::unit_processes(&place) {
        process.end(Duration::from_secs(1));
    }
    let state = State {
        plait,
        place: place.clone(),
        cluster,
        me: Process::myself(),
        kept: birth == Birth::Successor,
        ending: false,
        bootstrapped: false,
        units,
        contacts: Default::default(),
        jobs: Vec::new(),
        jobs_made: 0,
        faults: Vec::new(),
        faults_made: 0,
        doors: BTreeMap::new(),
        turns: BTreeMap::new(),
    };
    let supervisor = Supervisor {
        state: Rc::new(RefCell::new(state)),
        changed: Rc::new(watch::channel(0).0),
        shown: Rc::default(),
        aims: Rc::default(),
    };
    if birth == Birth::Successor {
        supervisor.adopt(talk::Pids::read(&place));
        supervisor.adopt_programs();
    } else {
        supervisor.add_services()?;
    }
    supervisor.record();
    if let Some(Err(fail)) = console.map(|id| supervisor.spawn(id)) {
        log(&format!("the console was not started: {fail}"));
    }
    let (end, mut ended) = tokio::sync::mpsc::channel::<&'static str>(4);
    spawn_local(server::run(supervisor.clone(), socket, end.clone()));
    for (passage, listeners) in doors {
        spawn_local(door::run(supervisor.clone(), passage, listeners));
    }
    for slot in Slot::ALL {
        if place.is_attached() {
            stand_in::start(&supervisor, slot).await?;
        } else {
            spawn_local(links::run(supervisor.clone(), slot));
        }
    }
    spawn_local(supervisor.clone().watch_directory(end.clone()));
    if birth == Birth::Up {
        spawn_local(follow_up(supervisor.clone(), end.clone()));
    }
    let mut term = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())
        .map_err(|e| Fail::unfit("can't listen for signals", e.to_string()))?;
    println!("ready");
    let _ = std::io::stdout().flush();
    let why = tokio::select! {
        biased;
        _ = term.recv() => "SIGTERM",
        why = ended.recv() => why.unwrap_or("nobody is left"),
    };
    log(&format!("ends: {why}"));
    supervisor.end_all().await;
    for file in [place.socket(), place.pids(), place.unit_pids(), place.plan()] {
        let _ = std::fs::remove_file(file);
    }
    // Yields first, so that the answer to the last command can be sent.
    tokio::task::yield_now().await;
    log("ended");
    Ok(())
}

/// Stops the cluster if `plait up` exits without asking to keep the cluster running. Standard input closes
/// when `plait up` exits.
async fn follow_up(supervisor: Supervisor, end: tokio::sync::mpsc::Sender<&'static str>) {
    let (over, wait) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let mut buffer = [0; 64];
        while std::io::stdin().read(&mut buffer).is_ok_and(|n| n > 0) {}
        let _ = over.send(());
    });
    let _ = wait.await;
    if !supervisor.read().kept {
        let _ = end.send("`plait up` ended before the cluster was ready").await;
    }
}

#[cfg(test)]
mod tests;
