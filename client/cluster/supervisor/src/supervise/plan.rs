//! The plan of the programs that run around the nodes, such as web servers. The supervisor knows nothing else about them.
//!
//! Its author writes it to a file, and asks the supervisor to follow it. A supervisor's successor reads the same file.

use super::role::{self, Role};
use super::talk::NodeState;
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::process::Process;
use crate::slot::Slot;
use crate::{http, ports};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

const CHECK_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// Name of the unit, as in `n2/php` or `lb1`.
    pub name: String,
    #[serde(default)]
    pub role: Role,
    /// The node with which the program starts, pauses and ends.
    pub owner: Option<Slot>,
    pub program: PathBuf,
    pub arguments: Vec<String>,
    /// Its whole environment.
    pub environment: BTreeMap<String, String>,
    /// Its working directory, which must be inside the cluster's.
    pub directory: PathBuf,
    /// The TCP addresses that must be free when it starts.
    pub listens: Vec<SocketAddr>,
    pub check: Check,
    /// Longest time until it is ready.
    pub start_max: Duration,
    pub drain: Option<Drain>,
    /// The reason why no fault may be aimed at it. `None`: any may.
    pub spared: Option<String>,
    /// A digest of the files that it reads. If that changes, it is started again.
    pub digest: String,
}

/// The condition under which a program is ready.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Check {
    Runs,
    Tcp(SocketAddr),
    Socket(PathBuf),
    /// A GET of this path is answered with 200.
    Http(SocketAddr, String),
}

impl Check {
    pub async fn holds(&self) -> bool {
        match self {
            Check::Runs => true,
            Check::Tcp(address) => tokio::net::TcpStream::connect(address).await.is_ok(),
            Check::Socket(path) => plait_proto::local::connect(path).await.is_ok(),
            Check::Http(address, path) => {
                http::get(*address, path, CHECK_MAX).await.is_ok_and(|answer| answer.status == 200)
            }
        }
    }
}

/// The way in which a program finishes its requests before it is stopped. SIGUSR1 makes it ask for no new ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    /// The time until those in front of it have heard that.
    pub notice: Duration,
    /// Holds when it has no request.
    pub idle: Check,
}

impl Program {
    /// Fails if another program listens on one of its addresses.
    pub fn check_addresses(&self) -> Res<()> {
        self.listens.iter().try_for_each(|address| ports::check_free(*address, &self.name))
    }
}

/// The last known state of a program, for a successor and for `plait down`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Record {
    pub name: String,
    pub state: NodeState,
    pub process: Option<Process>,
}

pub fn write(place: &Place, programs: &[Program]) -> Res<()> {
    write_to(&place.plan(), programs)
}

/// Writes the units of the real services. A supervisor reads them once, when it starts.
pub fn write_services(place: &Place, programs: &[Program]) -> Res<()> {
    write_to(&place.services_plan(), programs)
}

pub(super) fn services(place: &Place) -> Vec<Program> {
    serde_json::from_str(&std::fs::read_to_string(place.services_plan()).unwrap_or_default())
        .unwrap_or_default()
}

fn write_to(path: &Path, programs: &[Program]) -> Res<()> {
    let text = serde_json::to_string(programs).map_err(|e| {
        Fail::unfit("the programs can't be planned", e.to_string())
            .next("use directories with names in UTF-8")
    })?;
    home::replace(path, &text)
}

/// The plan, which is empty if there is none.
pub fn read(place: &Place) -> Vec<Program> {
    load(place).unwrap_or_default()
}

pub(super) fn load(place: &Place) -> Res<Vec<Program>> {
    let text = std::fs::read_to_string(place.plan()).map_err(|e| Fail::file("read", &place.plan(), &e))?;
    role::units(&mut serde_json::Deserializer::from_str(&text)).map_err(|e| {
        Fail::state("the supervisor does not understand the plan of the programs", e.to_string())
            .next("it may be of another version: plait down, and then this command again")
    })
}

pub fn records(place: &Place) -> Vec<Record> {
    serde_json::from_str(&std::fs::read_to_string(place.program_pids()).unwrap_or_default())
        .unwrap_or_default()
}
