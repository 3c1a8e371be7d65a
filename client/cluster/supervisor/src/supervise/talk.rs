//! Requests to the supervisor and its answers: one line of JSON each way, over a socket in the cluster's directory.

mod directing;
mod overview;

pub use directing::Doors;
pub use overview::{
    Changes, JobState, JobStep, JobView, Overview, UnitView, Work, overview, unit_processes, units,
};

use crate::fail::{Fail, Res};
use crate::faults::{Fault, Way};
use crate::home::Place;
use crate::process::Process;
use crate::slot::Slot;
use plait_library::{DiskRule, LinkRule};
use plait_proto::{doors, local};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

/// Longest line that either side accepts.
pub const LINE_BYTES_MAX: u64 = 256 << 10;
/// Timeout for requests that the supervisor can answer without contacting a node.
pub const ANSWER_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "ask")]
pub enum Ask {
    View,
    /// Tells the supervisor that the cluster is ready and must continue when `plait up` ends.
    Keep,
    Start {
        slot: Slot,
        /// If true, the cluster starts from this node's data (forced recovery), and the other nodes may have no data.
        #[serde(default)]
        alone: bool,
        /// If true, the node's files are moved aside first, and the node receives all data from the other nodes.
        #[serde(default)]
        refill: bool,
    },
    Kill {
        slot: Slot,
    },
    Stop {
        slot: Slot,
        patience_ms: u64,
    },
    Pause {
        slot: Slot,
    },
    Resume {
        slot: Slot,
    },
    PowerOff {
        slots: Vec<Slot>,
    },
    Fault {
        text: String,
        ways: Vec<Way>,
        rule: LinkRule,
        #[serde(default)]
        clocks: Vec<(Slot, i64)>,
    },
    /// Makes a fault of these nodes' disks.
    Disk {
        text: String,
        nodes: Vec<Slot>,
        rule: DiskRule,
    },
    /// Makes a fault that waits for one request.
    Aim {
        text: String,
        aim: plait_aim::Aim,
    },
    /// Lets this connection direct the front doors for as long as it lasts. See [`Doors`].
    Sweep {
        settings: plait_aim::Settings,
    },
    /// Undoes one fault, or all (`None`).
    Heal {
        id: Option<String>,
    },
    /// Ends all nodes, then the supervisor.
    Down,
    /// Asks for the view, the units and the jobs.
    Overview,
    /// Like `Overview`, but another answer follows each change.
    Watch,
    /// Starts a unit that is not a node, unless it runs.
    StartUnit {
        name: String,
    },
    /// Starts a job. The answer's text is its name.
    Run {
        work: Work,
    },
    Cancel {
        job: String,
    },
    /// Makes the programs agree with the plan's file.
    FollowPlan,
    /// Acts on one program of the plan.
    Act {
        unit: String,
        deed: Deed,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    Kill,
    Stop,
    Pause,
    Resume,
    Start,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "answer")]
pub enum Answer {
    View(View),
    Done(Done),
    Fail(Fail),
    Overview(Box<Overview>),
}

/// The result of a request that was carried out.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    pub text: String,
    /// Ids of the faults that were injected or undone.
    #[serde(default)]
    pub faults: Vec<String>,
    /// Running nodes that have not confirmed the change yet, because they do not answer.
    #[serde(default)]
    pub pending: Vec<Slot>,
}

/// State of a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    /// The node was not started since the supervisor began.
    Never,
    Running,
    Paused,
    /// The node shut down cleanly on request.
    Stopped,
    Killed,
    PoweredOff,
    /// The node exited without being asked to.
    Crashed,
    /// The node is on another machine, and does not answer. Its process may run or not.
    Unreachable,
}

impl NodeState {
    pub fn up(self) -> bool {
        matches!(self, NodeState::Running | NodeState::Paused)
    }

    pub fn word(self) -> &'static str {
        match self {
            NodeState::Never => "not started",
            NodeState::Running => "running",
            NodeState::Paused => "paused",
            NodeState::Stopped => "stopped",
            NodeState::Killed => "killed",
            NodeState::PoweredOff => "powered off",
            NodeState::Crashed => "crashed",
            NodeState::Unreachable => "unreachable",
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodeView {
    pub slot: Slot,
    pub state: NodeState,
    pub pid: Option<u32>,
    /// Time at which this state began, in seconds since 1970.
    pub since: u64,
    /// How the node's last process ended, as in `signal 9 (SIGKILL)`.
    pub exit: Option<String>,
    /// Exit code of the last process. `None` if there was no process, or if a signal ended it.
    pub exit_code: Option<i32>,
    /// The exit reason reported by the node's last process.
    #[serde(default)]
    pub why: Option<String>,
    /// Number of crashes, that is, exits that no command requested.
    #[serde(default)]
    pub crashes: u64,
    /// Time of the last crash, in seconds since 1970.
    #[serde(default)]
    pub crashed_at: Option<u64>,
    /// True if the node crashed and will be started again automatically.
    #[serde(default)]
    pub restarts: bool,
    pub epoch: Option<u64>,
    /// How many times the supervisor has started this node.
    pub starts: u64,
    /// Number of link rules that the node has not confirmed yet.
    pub pending_rules: usize,
}

/// State of a door that forwards connections to a node.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoorView {
    /// The node to which connections go. `None`: no node is ready.
    pub main: Option<Slot>,
    pub connections: usize,
    pub moves: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct View {
    pub version: String,
    pub cluster: String,
    pub port_base: u16,
    pub process: Process,
    pub kept: bool,
    pub nodes: Vec<NodeView>,
    pub faults: Vec<Fault>,
    /// The doors that forward connections to a node, by name.
    #[serde(default)]
    pub doors: BTreeMap<String, DoorView>,
}

impl NodeView {
    /// True if the node does not run and will not be started automatically.
    pub fn is_down(&self) -> bool {
        !self.state.up() && !self.restarts
    }

    /// The most specific known reason for the node's exit.
    pub fn reason(&self) -> &str {
        self.why.as_deref().or(self.exit.as_deref()).unwrap_or("it was not started")
    }
}

const fn absent(slot: Slot) -> NodeView {
    NodeView {
        slot,
        state: NodeState::Never,
        pid: None,
        since: 0,
        exit: None,
        exit_code: None,
        why: None,
        crashes: 0,
        crashed_at: None,
        restarts: false,
        epoch: None,
        starts: 0,
        pending_rules: 0,
    }
}

impl View {
    /// The SQL front door.
    pub fn front(&self) -> DoorView {
        self.doors.get(doors::SQL_FRONT.name).cloned().unwrap_or_default()
    }

    /// A node that the cluster does not have has never run.
    pub fn node(&self, slot: Slot) -> &NodeView {
        static ABSENT: [NodeView; 3] = [absent(Slot::ALL[0]), absent(Slot::ALL[1]), absent(Slot::ALL[2])];
        self.nodes.get(slot.at()).unwrap_or(&ABSENT[slot.at()])
    }

    /// The accounts of the nodes that the cluster has.
    pub fn own<'a, T>(&self, accounts: &'a [T; 3]) -> &'a [T] {
        &accounts[..self.nodes.len()]
    }
}

/// The last state that a supervisor wrote to disk. It is used when no supervisor answers.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
pub struct Pids {
    pub supervisor: Option<Process>,
    pub nodes: BTreeMap<String, Process>,
    #[serde(default)]
    pub view: Option<View>,
}

impl Pids {
    pub fn read(place: &Place) -> Pids {
        let text = std::fs::read_to_string(place.pids()).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// Processes of nodes that still run, with the nodes' names.
    pub fn alive(&self) -> impl Iterator<Item = (&str, &Process)> {
        self.nodes
            .iter()
            .filter(|(_, process)| process.alive())
            .map(|(name, process)| (name.as_str(), process))
    }

    /// True if `plait up` had finished and the supervisor has since died, but some nodes are still running.
    pub fn orphans(&self) -> bool {
        let supervised = self.supervisor.as_ref().is_some_and(Process::alive);
        !supervised && self.view.as_ref().is_some_and(|view| view.kept) && self.alive().next().is_some()
    }

    pub fn write(&self, place: &Place) -> std::io::Result<()> {
        let next = place.pids().with_extension("next");
        std::fs::write(&next, serde_json::to_string(self).expect("a record is JSON"))?;
        std::fs::rename(next, place.pids())
    }
}

/// Sends a request to the supervisor of a cluster. `None`: there is no supervisor.
pub async fn ask(place: &Place, ask: &Ask, patience: Duration) -> Res<Option<Answer>> {
    let stream = match tokio::time::timeout(ANSWER_MAX, local::connect(&place.socket())).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(e)) if e.kind() == ErrorKind::PermissionDenied => return Err(place.forbidden(&e)),
        Ok(Err(_)) => return Ok(None),
        Err(_) => return Err(silent(place, ANSWER_MAX)),
    };
    match tokio::time::timeout(patience, exchange(stream, ask)).await {
        Ok(Ok(Answer::Fail(fail))) => Err(fail),
        Ok(Ok(answer)) => Ok(Some(answer)),
        // The supervisor may be dying. Wait briefly for it to exit, because its successor can answer `View` too.
        Ok(Err(_)) if matches!(ask, Ask::View) => {
            let deadline = tokio::time::Instant::now() + ANSWER_MAX;
            let alive = || Pids::read(place).supervisor.is_some_and(|supervisor| supervisor.alive());
            while alive() && tokio::time::Instant::now() < deadline {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            Ok(None)
        }
        Ok(Err(e)) => Err(Fail::state("the supervisor ended before it answered", e.to_string())
            .next(format!("see its log: {}", place.log("supervise").display()))
            .next("plait up")),
        Err(_) => Err(silent(place, patience)),
    }
}

fn silent(place: &Place, waited: Duration) -> Fail {
    let pid = Pids::read(place).supervisor.map_or_else(String::new, |p| format!(" (pid {})", p.pid));
    Fail::timeout("the supervisor does not answer", format!("it was asked {} s ago{pid}", waited.as_secs()))
        .next("if it is stopped, let it go on: kill -CONT PID")
        .next("or end everything, data intact: plait down")
}

async fn exchange(mut stream: UnixStream, ask: &Ask) -> std::io::Result<Answer> {
    let mut line = serde_json::to_string(ask).expect("a question is JSON");
    line.push('\n');
    stream.write_all(line.as_bytes()).await?;
    let mut answer = String::new();
    BufReader::new(stream.take(LINE_BYTES_MAX)).read_line(&mut answer).await?;
    if answer.is_empty() {
        return Err(std::io::ErrorKind::UnexpectedEof.into());
    }
    serde_json::from_str(&answer).map_err(|e| std::io::Error::new(std::io::ErrorKind::InvalidData, e))
}

/// Like [`ask`], but first starts a new supervisor if the old one has died and nodes still run.
async fn ask_any(place: &Place, what: &Ask, patience: Duration) -> Res<Option<Answer>> {
    match ask(place, what, patience).await? {
        None if Pids::read(place).orphans() => {
            let started = super::start::successor(place).await;
            // Another command may have started a supervisor at the same time. That supervisor then answers the request.
            match ask(place, what, patience).await? {
                None => started.map(|()| None),
                answer => Ok(answer),
            }
        }
        answer => Ok(answer),
    }
}

/// The supervisor's view of the cluster. Fails if the cluster is down.
pub async fn view(place: &Place) -> Res<View> {
    match ask_any(place, &Ask::View, ANSWER_MAX).await? {
        Some(Answer::View(view)) => Ok(view),
        Some(other) => Err(Fail::bug("the supervisor answered something else", format!("{other:?}"))),
        None => Err(down(place)),
    }
}

/// Asks the supervisor to carry out a command, and waits at most `patience`.
pub async fn deed(place: &Place, what: &Ask, patience: Duration) -> Res<Done> {
    match ask_any(place, what, patience).await? {
        Some(Answer::Done(done)) => Ok(done),
        Some(other) => Err(Fail::bug("the supervisor answered something else", format!("{other:?}"))),
        None => Err(down(place)),
    }
}

/// The error returned when a command needs a running cluster, but the cluster is down.
pub fn down(place: &Place) -> Fail {
    if !place.exists() {
        return place.missing();
    }
    if let Ok(attachment) = crate::attached::Attachment::load(place) {
        let directory = crate::text::quoted(&attachment.directory.to_string_lossy());
        let why = "no supervisor on this machine connects to its nodes; they may well run";
        return Fail::state(format!("the cluster '{}' is detached", place.name), why)
            .next(format!("plait attach {directory} --name {}", place.name));
    }
    Fail::state(format!("the cluster '{}' is down", place.name), "no supervisor answers at its socket").next(
        if place.name == "default" { "plait up".into() } else { format!("plait up --name {}", place.name) },
    )
}
