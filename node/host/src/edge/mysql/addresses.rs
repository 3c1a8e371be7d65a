//! The addresses of clients that have not logged in yet. The proxy replaces its own by that of its client; see
//! [`plait_proto::forwarded`].

use crate::edge::accept::Door;
use crate::net::Net;
use crate::task;
use plait_proto::forwarded;
use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};

/// The address of each new connection, by its greeting.
#[derive(Default, Clone)]
pub struct ClientAddresses(Arc<Mutex<BTreeMap<Vec<u8>, IpAddr>>>);

/// The entry of one connection. Dropping it removes the entry.
pub(super) struct PendingAddress {
    all: ClientAddresses,
    greeting: Vec<u8>,
}

impl ClientAddresses {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Vec<u8>, IpAddr>> {
        self.0.lock().expect("nothing panics with it locked")
    }

    /// Call this before the greeting is sent.
    pub(super) fn register(&self, greeting: &[u8], peer: IpAddr) -> PendingAddress {
        self.lock().insert(greeting.to_vec(), peer);
        PendingAddress { all: self.clone(), greeting: greeting.to_vec() }
    }

    /// Serves the proxy until the future is dropped.
    pub async fn serve<N: Net>(self, door: Door<N>) {
        loop {
            let (proxy, _) = door.next().await;
            let all = self.clone();
            task::spawn(async move {
                if let Err(error) = all.replace(proxy).await {
                    tracing::debug!(%error, "the proxy has not named its client");
                }
            });
        }
    }

    async fn replace(&self, mut proxy: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
        let (client, greeting) = forwarded::receive(&mut proxy).await?;
        // A connection that was refused or has ended has no entry, and can't log in.
        self.lock().entry(greeting).and_modify(|address| *address = client);
        proxy.write_u8(forwarded::ACKNOWLEDGED).await
    }
}

impl PendingAddress {
    /// Returns the final address.
    pub(super) fn settle(self) -> IpAddr {
        self.all.lock()[&self.greeting]
    }
}

impl Drop for PendingAddress {
    fn drop(&mut self) {
        self.all.lock().remove(&self.greeting);
    }
}
