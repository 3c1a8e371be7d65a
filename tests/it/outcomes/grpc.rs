//! The client library for gRPC, in a form that threads without tokio can call.

use super::law::Outcome;
use plait_library::{Client, Error, Policy};
use plait_tests::cluster::Cluster;
use std::net::SocketAddr;
use std::sync::LazyLock;
use tokio::runtime::{Builder, Handle};

/// Its thread keeps driving the connections between two calls, so that they answer pings and close at once.
static RUNTIME: LazyLock<Handle> = LazyLock::new(|| {
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let handle = runtime.handle().clone();
    std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
    handle
});

pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    RUNTIME.block_on(future)
}

/// A client of one node. It never retries, because a retry would hide a refusal.
pub fn client(cluster: &Cluster, node: u8) -> Client {
    let address = SocketAddr::from(([127, 0, 0, 1], cluster.grpc_port(node)));
    Client::new(&[address], "plait", "plait").with(Policy::once(super::PATIENCE))
}

pub fn outcome<T>(result: Result<T, Error>) -> Outcome {
    match result {
        Ok(_) => Outcome::Acknowledged,
        Err(Error::Refused { code, message, .. }) => Outcome::Refused(format!("{code} {message}")),
        Err(Error::Unreachable { why }) => Outcome::Refused(format!("UNREACHABLE {why}")),
        Err(Error::Unknown { .. }) => Outcome::Unknown,
    }
}
