//! The doors (listening ports) of a node. Each door translates between a protocol and the machine's requests
//! and answers.
//!
//! The client doors are listed in `plait_proto::doors`. Each has a submodule here with a `serve` function.

pub mod accept;
pub mod admin;
mod backup;
mod brake;
pub mod cache;
pub mod client;
pub mod files;
mod grpc_health;
mod health;
pub mod http;
pub mod login;
mod messages;
pub mod mysql;
pub mod places;
mod reflection;
pub mod sentinel;
mod status;
mod translate;
pub mod tunnel;

use crate::config::Config;
use crate::inbox::Doors;
use crate::net::Net;
use accept::Door;
use tokio::task::JoinSet;

/// The parts of a node that its client doors can use.
pub struct Shared<'a> {
    pub config: &'a Config,
    /// The queues of requests to the machine.
    pub doors: &'a Doors,
    pub files: &'a files::Files,
    /// The connection limit of the cache's replica port.
    pub replica_places: std::sync::Arc<places::Places>,
    /// Present if the SQL door offers TLS.
    pub sql_tls: Option<tokio_rustls::TlsAcceptor>,
    pub sql_addresses: mysql::addresses::ClientAddresses,
    /// Present if the other nodes are on other machines.
    pub tunnels: Option<std::sync::Arc<crate::peers::Tunnels>>,
    pub cuts: std::sync::Arc<crate::shim::Cuts>,
    /// The writer of the slow log.
    pub lines: Option<crate::lines::Lines>,
}

/// Starts the task that serves the door of this name.
pub fn serve<N: Net>(name: &str, shared: &Shared, door: Door<N>, tasks: &mut JoinSet<()>) {
    match name {
        "sql" => mysql::serve(shared, door, tasks),
        "grpc" => client::serve(shared, door, tasks),
        "http" => http::serve(shared, door, tasks),
        "cache" => cache::serve(shared, plait_replica::cache::Door::Primary, door, tasks),
        "replica" => cache::serve(shared, plait_replica::cache::Door::Replica, door, tasks),
        "sentinel" => sentinel::serve(shared, door, tasks),
        other => unreachable!("the door `{other}` is in the table, and no file serves it"),
    }
}

/// Returns whether a request may hold so many bytes. It waits for a passing shortage, for a limited time.
async fn admits_soon(budget: &plait_base::Budget, bytes: u64) -> bool {
    const CHECK_EVERY: std::time::Duration = std::time::Duration::from_millis(20);
    const CHECKS_MAX: u32 = 2500;

    for checks in 0..CHECKS_MAX {
        if budget.admits(bytes) {
            return true;
        }
        if !budget.is_worth_waiting(bytes, CHECK_EVERY * checks) {
            break;
        }
        tokio::time::sleep(CHECK_EVERY).await;
    }
    false
}

/// Returns once the node needs the bytes back that a connection holds while its client neither reads nor sends.
async fn watch_memory(budget: &plait_base::Budget, held: usize) -> std::io::Error {
    const PATIENCE: std::time::Duration = std::time::Duration::from_millis(250);
    loop {
        tokio::time::sleep(PATIENCE).await;
        if budget.must_end(held as u64) {
            let why =
                budget.refusal("A client that has stopped", "Read answers and send requests without a pause");
            tracing::warn!("{why}");
            return std::io::Error::new(std::io::ErrorKind::OutOfMemory, why);
        }
    }
}
