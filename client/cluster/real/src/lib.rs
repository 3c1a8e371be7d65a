//! Runs the real programs in the place of Plait's own services: MariaDB Galera for SQL, Redis with Sentinel for the
//! cache, and GlusterFS for the files.
//!
//! The servers live in a network namespace of their own ([`network`]), where a cut can drop packets without root. Each
//! is the child of a *keeper* ([`keeper`]), which is a unit of its node. A keeper writes the server's configuration,
//! carries clients from the usual port into the namespace, and reports the server's [`health`].
//!
//! To add a service, add a row to [`choice::OFFERED`], its programs to `tools.rs`, its units to [`plan`], and their
//! keepers to [`keeper::run`].

mod check;
pub mod choice;
pub mod data;
mod galera;
mod gluster;
pub mod health;
pub mod keeper;
pub mod network;
pub mod plan;
mod production;
mod redis;
pub mod settings;
pub mod single;
pub mod sql;
mod tools;
pub mod transfer;

pub use check::kept_files as check_files;
pub use gluster::{brick as gluster_brick, dir as gluster_dir};
pub use plait_words::outcome::Service;
pub use redis::{debug_command, fail_over};
pub use tools::check as check_programs;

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

/// The node whose Redis the Sentinels have chosen as the primary, whether it runs or not.
pub fn cache_primary(place: &plait_supervisor::home::Place) -> plait_supervisor::slot::Slot {
    redis::config::Chosen::now(place).primary
}
