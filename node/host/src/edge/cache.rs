//! Serves Redis clients. One port leads to the cache's primary, wherever it runs; another port reads this
//! node's copy.
//!
//! This file accepts connections and forwards them to the primary. `talk` serves the connections that stay
//! on this node, and [`api`] serves programs over gRPC.

pub mod api;
mod talk;

pub use talk::Outbox;

use super::Shared;
use super::accept::Door;
use super::brake::Brake;
use super::places::{Place, Places};
use crate::inbox::Doors;
use crate::net::Net;
use plait_base::Slot;
use plait_replica::cache;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt, copy_bidirectional};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Maximum total size of the commands that one port buffers for clients that do not read their answers.
const UNREAD_INPUT_BYTES_MAX: usize = 256 << 20;
/// Time-out for each of two steps of a new connection: learning which node is the primary, and connecting to
/// that node.
const PRIMARY_WAIT_MAX: Duration = Duration::from_secs(5);
const CONNECT_MAX: Duration = Duration::from_millis(500);
/// Time-out for writing a refusal to a client.
const LAST_WORDS_MAX: Duration = Duration::from_millis(100);
const TOO_MANY: &[u8] = b"-ERR max number of clients reached\r\n";
const NO_PRIMARY: &[u8] = b"-MASTERDOWN no node is the primary now; ask `plait status`\r\n";

pub(super) fn serve<N: Net>(shared: &Shared, kind: cache::Door, door: Door<N>, tasks: &mut JoinSet<()>) {
    let port = Arc::new(Port {
        doors: shared.doors.clone(),
        me: shared.config.slot,
        primaries: shared.config.cache.primaries.clone(),
        auth: shared.config.cache.auth,
        local: shared.config.listen.doors[name(kind)].clone(),
        kind,
        places: match kind {
            cache::Door::Primary => Places::shared(shared.config.host.connections_max["cache"]),
            cache::Door::Replica => Arc::clone(&shared.replica_places),
        },
        outgoing: Arc::clone(&shared.replica_places),
        brake: Brake::default(),
        input_room: Semaphore::new(UNREAD_INPUT_BYTES_MAX),
    });
    tasks.spawn(async move {
        loop {
            let (stream, from) = door.accept().await;
            let Some(place) = port.enter(&port.places) else {
                refuse(stream).await;
                continue;
            };
            let (port, net, end) = (Arc::clone(&port), door.net().clone(), place.end());
            tokio::spawn(async move {
                tokio::select! {
                    biased;
                    ended = port.carry(net, stream, from, &place) => if let Err(error) = ended {
                        tracing::debug!(%from, %error, "a connection to the cache ended");
                    },
                    () = end.notified() => tracing::debug!(%from, "a client of the cache was sent away"),
                }
            });
        }
    });
}

/// Tells a client that the connection limit is reached.
async fn refuse(mut stream: impl AsyncWrite + Unpin) {
    let _ = timeout(LAST_WORDS_MAX, stream.write_all(TOO_MANY)).await;
}

/// The name of a port in the table of doors.
fn name(kind: cache::Door) -> &'static str {
    match kind {
        cache::Door::Primary => "cache",
        cache::Door::Replica => "replica",
    }
}

/// A port of this node.
struct Port {
    doors: Doors,
    me: Slot,
    /// For each node, the address of the port that leads to the primary.
    primaries: [String; 3],
    local: String,
    kind: cache::Door,
    /// True if clients need a password.
    auth: bool,
    places: Arc<Places>,
    /// Permits for connections to the primary. They are taken from the replica port's limit, so that a follower
    /// accepts as many clients as the primary does.
    outgoing: Arc<Places>,
    brake: Brake,
    /// The part of [`UNREAD_INPUT_BYTES_MAX`] that is free.
    input_room: Semaphore,
}

impl Port {
    fn enter(&self, places: &Arc<Places>) -> Option<Place> {
        let session = self.doors.session();
        places.enter(session.0 as u32, session)
    }

    async fn carry<N: Net>(
        &self,
        net: N,
        mut stream: N::Stream,
        from: SocketAddr,
        place: &Place,
    ) -> io::Result<()> {
        if self.kind == cache::Door::Replica {
            return talk::serve(self, stream, from, place).await;
        }
        let mut leaders = self.doors.leader();
        let known = timeout(PRIMARY_WAIT_MAX, leaders.wait_for(Option::is_some)).await;
        let Some(primary) = known.ok().and_then(|known| known.ok().and_then(|slot| *slot)) else {
            return stream.write_all(NO_PRIMARY).await;
        };
        if primary == self.me {
            return talk::serve(self, stream, from, place).await;
        }
        // The primary checks the login. The connection to the primary needs its own file descriptor, so it takes a
        // second permit (`Place`).
        place.log_in();
        let Some(_second) = self.enter(&self.outgoing).filter(Place::log_in) else {
            refuse(stream).await;
            return Ok(());
        };
        pass_on(net, stream, &self.primaries[primary.at()], primary, leaders).await
    }
}

/// Forwards bytes between the client and the primary, until either side closes or the leader changes.
async fn pass_on<N: Net>(
    net: N,
    mut client: N::Stream,
    address: &str,
    primary: Slot,
    mut leaders: watch::Receiver<Option<Slot>>,
) -> io::Result<()> {
    let Ok(Ok(mut node)) = timeout(CONNECT_MAX, net.connect(address)).await else {
        return client.write_all(NO_PRIMARY).await;
    };
    tokio::select! {
        biased;
        _ = leaders.wait_for(|leader| *leader != Some(primary)) => Ok(()),
        moved = copy_bidirectional(&mut client, &mut node) => moved.map(drop),
    }
}
