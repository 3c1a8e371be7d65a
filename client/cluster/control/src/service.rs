//! The three services of a cluster. Each has one interface with two implementations, Plait's and the real program's.
//!
//! Invariant: [`Services::of`] is the one place that chooses between them. A command asks the interface.

mod galera;
mod gluster;
mod plait;
mod redis;
pub(crate) mod resp;
mod session;

pub use resp::open as open_cache;
pub use session::SqlSession;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::fail::{Fail, Finding, Res};
use crate::health::{Attempt, Probe, States};
use crate::home::Place;
use crate::ops::failover::Moved;
use crate::ops::files;
use crate::ports::Block;
use crate::real::health::Report;
use crate::real::{self, Service};
use crate::slot::Slot;
use crate::supervise::talk::UnitView;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;
use tonic::async_trait;

/// The result of comparing the copies of one service.
#[derive(Debug, Clone)]
pub enum Comparison {
    /// With the things that were compared, as in `the rows of 12 tables`.
    Equal(String),
    /// They are not equal now, for this reason, and may become so.
    Open(String),
    /// They differ, and stay so until somebody acts. With the node whose copy is the odd one, if the provider names it.
    Differ(Finding, Option<Slot>),
}

/// The part of the interface that all services have.
#[async_trait]
pub trait Provider: Sync {
    fn service(&self) -> Service;

    /// `Plait`, or the name of the real program.
    fn program(&self) -> &'static str {
        real::program(self.service())
    }

    /// The servers' own word on their state. `None` if that is in the accounts of the nodes.
    async fn report(&self, place: &Place, block: Block, units: &[UnitView]) -> Option<Report> {
        Some(Report::of(place, block, units, self.service()).await)
    }

    /// The reason why a probe would alter the experiment now.
    fn withholds_probe(&self, _states: &States) -> Option<String> {
        None
    }

    /// One attempt to log in and to get a write confirmed, at a node or through the front door (`None`).
    async fn probe(&self, attempt: &Attempt<'_>, node: Option<Slot>) -> Probe;

    /// Looks for the cause after a probe has got no answer.
    async fn suspect(&self, _attempt: &Attempt<'_>) -> Option<Finding> {
        None
    }

    /// A state of a node's server that neither waiting nor a start ends.
    fn dead_end(&self, _ctx: &Context, _states: &States, _slot: Slot) -> Option<Finding> {
        None
    }

    /// A state of a node's server that may pass by itself. Until then, each start waits for it.
    fn delay(&self, _ctx: &Context, _states: &States, _slot: Slot) -> Option<Finding> {
        None
    }

    /// The other defects that the servers' states show.
    fn findings(&self, ctx: &Context, states: &States) -> Vec<Finding>;

    /// The promise that follows from the settings in force. There are several if the nodes differ.
    fn promises(&self, states: &States) -> Vec<String> {
        states.report(self.service()).map(|report| report.promise().to_owned()).into_iter().collect()
    }

    /// Lines on the service's size and roles.
    fn summary(&self, _states: &States) -> Vec<String> {
        Vec::new()
    }

    /// Compares the data of the copies.
    async fn compare(&self, ctx: &Context, states: &States) -> Res<Comparison>;

    /// The words that let `plait-node backup` on this node read the service.
    async fn backup_words(&self, _place: &Place, _states: &States, _slot: Slot) -> Res<Vec<OsString>> {
        Ok(Vec::new())
    }
}

#[async_trait]
pub trait Sql: Provider {
    /// Opens a session on one node. Its statements are never retried.
    async fn session(
        &self,
        place: &Place,
        slot: Slot,
        patience: Duration,
    ) -> Res<Result<SqlSession, plait_library::Error>>;

    /// True if a read sees each write that was confirmed before it began, and a hash chain covers all commits.
    fn is_strict(&self) -> bool;

    /// The statement with which a session of a sweep begins. It then reads nothing stale, and lets those races pass that
    /// production does.
    fn sweep_setup(&self) -> &'static str;

    /// True if named locks and locking reads hold on all nodes. Those of production hold on one.
    fn shares_locks(&self) -> bool;

    /// The port at which a proxy asks whether a node's server takes clients. `None`: the node's own HTTP port.
    fn health_port(&self, block: Block, slot: Slot) -> Option<u16>;
}

#[async_trait]
pub trait Cache: Provider {
    /// Makes `wanted` the primary, or any other node if it is `None`.
    async fn fail_over(&self, ctx: &Context, wanted: Option<Slot>) -> Res<Moved>;

    /// Gives the user `default` all rights and the configured password.
    async fn reset_login(&self, ctx: &Context) -> Res<()>;

    /// The step that lets the login of `plait env` write again.
    fn login_remedy(&self, ctx: &Context) -> String;

    /// The data that is lost if the servers which don't run are started now, as a sentence.
    fn loss_at_start(&self, _ctx: &Context, _states: &States) -> Option<String> {
        None
    }
}

/// A way to the shared files.
pub enum Access {
    Mount(PathBuf),
    Socket(Box<files::Client>),
}

#[async_trait]
pub trait Files: Provider {
    /// The place at which a node has the files mounted, or the reason why it has not.
    fn mount(&self, place: &Place, states: &States, slot: Slot) -> Result<PathBuf, String>;

    /// The way to the files of a node, or of the first one that serves (`None`).
    async fn access(&self, ctx: &Context, node: Option<Slot>) -> Res<Access>;

    /// Fails if `plait files` can't reach this service.
    fn check_socket(&self, ctx: &Context) -> Res<()>;
}

/// The implementations that a cluster runs.
#[derive(Clone)]
pub struct Services {
    pub sql: &'static dyn Sql,
    pub cache: &'static dyn Cache,
    pub files: &'static dyn Files,
    real: Vec<Service>,
}

impl Services {
    pub fn of(cluster: &Cluster) -> Services {
        let real = cluster.real();
        Services {
            sql: if real.contains(&Service::Sql) { &galera::Galera } else { &plait::Store },
            cache: if real.contains(&Service::Cache) { &redis::Redis } else { &plait::Keys },
            files: if real.contains(&Service::Files) { &gluster::Gluster } else { &plait::Tree },
            real,
        }
    }

    pub fn at(place: &Place) -> Res<Services> {
        Ok(Services::of(&Cluster::load(place)?))
    }

    pub fn all(&self) -> [&'static dyn Provider; 3] {
        [self.sql, self.cache, self.files]
    }

    /// The services that real programs provide. Backups and verdicts name them.
    pub fn real(&self) -> &[Service] {
        &self.real
    }

    /// True if one log orders all three services, so that they have one state and one majority.
    pub fn share_one_log(&self) -> bool {
        self.real.is_empty()
    }

    /// Fails unless Plait's nodes provide all services, which `deed` needs for the reason `why`.
    pub fn need_own(&self, deed: &str, why: &str) -> Res<()> {
        if self.share_one_log() {
            return Ok(());
        }
        Err(Fail::state(format!("{deed} does not work on {}", real::programs(&self.real)), why)
            .next("use a cluster without --real: plait up --name NAME"))
    }
}

/// The advice that replaces a node's data with that of the others.
fn refill(ctx: &Context, slot: Slot) -> String {
    let steps =
        [format!("stop {slot}"), format!("wipe {slot} --i-accept-data-loss"), format!("start {slot}")];
    steps.map(|step| ctx.command(&step)).join(" && ")
}

/// The advice that restarts one real server in order.
pub(crate) fn restart_server(ctx: &Context, service: Service, slot: Slot) -> String {
    let (unit, warning) = match service {
        Service::Sql => ("galera", ""),
        Service::Cache if real::cache_primary(&ctx.place) == slot => {
            ("redis", ", which loses the keys that it does not save")
        }
        Service::Cache => ("redis", ""),
        Service::Files => ("gluster", ""),
    };
    let commands = ["stop", "start"].map(|verb| ctx.command(&format!("{verb} {slot}/{unit}")));
    format!("restart {} on {slot}{warning}: {}", real::program(service), commands.join(" && "))
}

/// The node whose value most differs from the others'. Of equally lonely ones, it is the last.
fn odd_one<T: PartialEq>(values: &[(Slot, T)]) -> Option<Slot> {
    let allies = |own: &T| values.iter().filter(|(_, other)| other == own).count();
    let (slot, value) = values.iter().rev().min_by_key(|(_, value)| allies(value))?;
    (allies(value) < values.len()).then_some(*slot)
}

/// The nodes whose real server has reached the highest position in `states`, or the reason why they are too few.
async fn caught_up(ctx: &Context, states: &States, service: Service) -> Result<Vec<Slot>, String> {
    let now = Report::of(&ctx.place, states.cluster.block(), &states.units, service).await;
    if states.report(service).is_some_and(|earlier| now.has_caught_up_with(earlier)) {
        return Ok(Slot::ALL.into_iter().filter(|slot| now.nodes[slot.at()].serves).collect());
    }

    let position = |slot: Slot| {
        let health = &now.nodes[slot.at()];
        match health.position.filter(|_| health.serves) {
            Some(position) => format!("{slot} at {position}"),
            None => format!("{slot} is {}", health.text),
        }
    };
    Err(format!("{}: {}", real::program(service), Slot::ALL.map(position).join("; ")))
}
