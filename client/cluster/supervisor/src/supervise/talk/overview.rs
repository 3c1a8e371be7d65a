//! The supervisor's units and jobs as its clients see them, once or as a stream of changes.

use super::{ANSWER_MAX, Answer, Ask, NodeState, View, ask_any, down, view};
use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::process::Process;
use crate::slot::Slot;
use crate::supervise::role::{self, Role};
use plait_proto::local;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::UnixStream;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Overview {
    pub view: View,
    #[serde(deserialize_with = "role::units")]
    pub units: Vec<UnitView>,
    /// The newest jobs, oldest first.
    pub jobs: Vec<JobView>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnitView {
    pub name: String,
    #[serde(default)]
    pub role: Role,
    /// The node to which the unit belongs; `None` if it belongs to the cluster.
    pub owner: Option<Slot>,
    pub state: NodeState,
    /// True if the unit's process has passed its probe.
    pub ready: bool,
    pub pid: Option<u32>,
    pub exit: Option<String>,
    /// True if the unit crashed and will be started again automatically.
    pub restarts: bool,
    pub starts: u64,
    /// True for a program of the site's plan.
    #[serde(default)]
    pub planned: bool,
}

/// The work of a job.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "work")]
pub enum Work {
    /// `plait load shop`.
    Shop { span_ms: u64, rate: u32 },
    /// `plait load buyers`.
    Buyers { span_ms: u64, rate: u32, has_one_writer: bool },
}

impl Work {
    /// The command of `plait` that does this work.
    pub fn words(&self) -> Vec<String> {
        let (name, span_ms, rate) = match self {
            Work::Shop { span_ms, rate } => ("shop", span_ms, rate),
            Work::Buyers { span_ms, rate, .. } => ("buyers", span_ms, rate),
        };
        let span = if span_ms % 1000 == 0 { format!("{}s", span_ms / 1000) } else { format!("{span_ms}ms") };

        let mut words =
            Vec::from(["load", name, "--for", &span, "--rate", &rate.to_string()].map(str::to_owned));
        if matches!(self, Work::Buyers { has_one_writer: true, .. }) {
            words.push("--one-writer".to_owned());
        }
        words
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobState {
    Running,
    /// The job has a result. That may be the verdict *invalid*.
    Done,
    Cancelled,
    Failed,
}

/// The newest report of one step, as `--progress json` writes it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JobStep {
    pub step: String,
    /// `begun`, `running`, `done` or `failed`.
    pub state: String,
    pub text: String,
    pub figures: Option<Value>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct JobView {
    /// Name of the job, as in `j1`.
    pub id: String,
    pub command: String,
    /// Time of its start, in seconds since 1970.
    pub since: u64,
    pub state: JobState,
    pub steps: Vec<JobStep>,
    /// The JSON document that its command has printed.
    pub result: Option<Value>,
}

pub async fn overview(place: &Place) -> Res<Overview> {
    match ask_any(place, &Ask::Overview, ANSWER_MAX).await? {
        Some(Answer::Overview(overview)) => Ok(*overview),
        Some(other) => Err(Fail::bug("the supervisor answered something else", format!("{other:?}"))),
        None => Err(down(place)),
    }
}

pub async fn units(place: &Place) -> Res<Vec<UnitView>> {
    overview(place).await.map(|overview| overview.units)
}

/// The recorded processes of the units that are not nodes, with their names. They may have ended.
pub fn unit_processes(place: &Place) -> Vec<(String, Process)> {
    serde_json::from_str(&std::fs::read_to_string(place.unit_pids()).unwrap_or_default()).unwrap_or_default()
}

/// A stream of the supervisor's changes.
pub struct Changes(Lines<BufReader<UnixStream>>);

impl Changes {
    pub async fn of(place: &Place) -> Res<Changes> {
        view(place).await?;
        let mut stream = local::connect(&place.socket()).await.map_err(|_| down(place))?;
        let line = serde_json::to_string(&Ask::Watch).expect("a question is JSON") + "\n";
        stream.write_all(line.as_bytes()).await.map_err(|_| down(place))?;
        Ok(Changes(BufReader::new(stream).lines()))
    }

    /// The present overview at first, and then one after each change. `None`: the supervisor has ended. No overview is
    /// lost if this future is dropped.
    pub async fn next(&mut self) -> Option<Overview> {
        match serde_json::from_str(&self.0.next_line().await.ok()??) {
            Ok(Answer::Overview(overview)) => Some(*overview),
            _ => None,
        }
    }
}
