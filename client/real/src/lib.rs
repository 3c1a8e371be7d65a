//! Runs the real programs in the place of Plait's own services: MariaDB Galera for SQL, Redis with Sentinel for the
//! cache, and GlusterFS for the files.
//!
//! The servers live in a network namespace of their own ([`network`]), where a cut can drop packets without root. Each
//! is the child of a *keeper* ([`keeper`]), which is a unit of its node. A keeper writes the server's configuration,
//! carries clients from the usual port into the namespace, and reports the server's [`health`].
//!
//! To add a service, add a row to [`choice::OFFERED`], its programs to `tools.rs`, its units to [`plan`], and their
//! keepers to [`keeper::run`].

pub mod choice;
pub mod data;
mod galera;
mod gluster;
pub mod health;
pub mod keeper;
pub mod network;
pub mod plan;
mod redis;
mod settings;
pub mod sql;
mod tools;
pub mod transfer;

pub use gluster::dir as gluster_dir;
pub use plait_load::Service;
pub use redis::fail_over;
pub use tools::check as check_programs;

use plait_supervisor::cluster::Cluster;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;

/// The services of a cluster that real programs provide. The cluster may be down.
pub fn services(place: &Place) -> Vec<Service> {
    Cluster::load(place).map(|cluster| cluster.real()).unwrap_or_default()
}

/// True if a real program provides this service of the cluster.
pub fn is_real(place: &Place, service: Service) -> bool {
    services(place).contains(&service)
}

/// The name of the real program for a service.
pub fn program(service: Service) -> &'static str {
    match service {
        Service::Sql => "MariaDB Galera",
        Service::Cache => "Redis",
        Service::Files => "GlusterFS",
    }
}

/// The names of the doors that the real program serves in the place of the node.
pub fn doors(service: Service) -> &'static [&'static str] {
    match service {
        Service::Sql => &["sql"],
        Service::Cache => &["cache", "replica", "sentinel"],
        Service::Files => &[],
    }
}

/// The names of the real programs for these services, as in `MariaDB Galera and Redis`.
pub fn programs(services: &[Service]) -> String {
    let names = services.iter().map(|service| program(*service)).collect::<Vec<_>>().join(" and ");
    names.replacen(" and ", ", ", services.len().saturating_sub(2))
}

/// Fails if one of these services is real. `deed` would then act on Plait's own service, which no client uses.
pub fn refuse(place: &Place, of: &[Service], deed: &str, why: &str) -> Res<()> {
    let mut real = services(place);
    real.retain(|service| of.contains(service));
    if real.is_empty() {
        return Ok(());
    }
    Err(Fail::state(format!("{deed} does not work on {}", programs(&real)), why)
        .next("use a cluster without --real: plait up --name NAME"))
}
