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
use crate::peers::{CacheRoute, Tunnels};
use crate::shim::Cuts;
use crate::task;
use plait_base::Slot;

use plait_proto::channel::Socket;
use plait_proto::relay::{Carried, Relay};
use plait_proto::tunnel::splice;
use plait_replica::cache;
use std::io;
use std::mem::take;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;

/// How long a new connection waits for a primary, and how long one attempt to connect to that node may take. Both
/// grow with the timing scale.
const PRIMARY_WAIT_MAX: Duration = Duration::from_secs(5);
const CONNECT_MAX: Duration = Duration::from_millis(500);
/// Pause before the next attempt to find the primary.
const RETRY_AFTER: Duration = Duration::from_millis(20);
/// Time-out for writing a refusal to a client.
const LAST_WORDS_MAX: Duration = Duration::from_millis(100);
/// The first byte of a TLS handshake. No command begins with it.
const HANDSHAKE: u8 = 0x16;
/// Size of the pipe in front of a TLS stream. TLS holds bytes back until a flush, and a task that waited for the flush
/// would not read meanwhile. So [`splice`] does that behind a pipe.
const PIPE_BYTES: usize = 64 << 10;
const TOO_MANY: &[u8] = b"-ERR max number of clients reached\r\n";
const NO_PRIMARY: &[u8] =
    b"-MASTERDOWN no node is the primary now, or this one can't reach it; ask `plait status`\r\n";

pub(super) fn serve<N: Net>(shared: &Shared, kind: cache::Door, door: Door<N>, tasks: &mut JoinSet<()>) {
    let port = Arc::new(Port {
        doors: shared.doors.clone(),
        me: shared.config.slot,
        primaries: shared.config.cache.primaries.clone(),
        tunnels: shared.tunnels.clone(),
        cuts: Arc::clone(&shared.cuts),
        tls: shared.sql_tls.clone().filter(|_| shared.config.cache.tls),
        auth: shared.config.cache.auth,
        scale: shared.config.timing_scale,
        local: shared.config.listen.doors[name(kind)].clone(),
        kind,
        places: match kind {
            cache::Door::Primary => Places::shared(shared.config.host.connections_max["cache"]),
            cache::Door::Replica => Arc::clone(&shared.replica_places),
        },
        outgoing: Arc::clone(&shared.replica_places),
        brake: Brake::default(),
    });
    task::spawn_in(tasks, async move {
        loop {
            let (stream, address) = door.accept().await;
            let from = Peer { address, is_other_user: door.net().is_other_user(&stream) };
            let Some(place) = port.enter(&port.places) else {
                refuse(stream).await;
                continue;
            };
            let (port, net, end) = (Arc::clone(&port), door.net().clone(), place.end());
            task::spawn(async move {
                tokio::select! {
                    biased;
                    ended = port.admit(net, stream, from, &place) => if let Err(error) = ended {
                        tracing::debug!(from = %address, %error, "a connection to the cache ended");
                    },
                    () = end.notified() => tracing::debug!(from = %address, "a client of the cache was sent away"),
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

/// The other end of a client's connection.
#[derive(Clone, Copy)]
struct Peer {
    address: SocketAddr,
    /// See [`Net::is_other_user`].
    is_other_user: bool,
}

/// A port of this node.
struct Port {
    doors: Doors,
    me: Slot,
    /// For each node, the address of the port that leads to the primary.
    primaries: [String; 3],
    tunnels: Option<Arc<Tunnels>>,
    cuts: Arc<Cuts>,
    /// Present if clients may use TLS.
    tls: Option<TlsAcceptor>,
    local: String,
    kind: cache::Door,
    /// True if clients need a password.
    auth: bool,
    /// The timing scale.
    scale: u32,
    places: Arc<Places>,
    /// Permits for connections to the primary. They are taken from the replica port's limit, so that a follower
    /// accepts as many clients as the primary does.
    outgoing: Arc<Places>,
    brake: Brake,
}

impl Port {
    fn enter(&self, places: &Arc<Places>) -> Option<Place> {
        let session = self.doors.session();
        places.enter(session.0 as u32, session)
    }

    /// Serves a client with or without TLS, as its first byte asks.
    async fn admit<N: Net>(
        &self,
        net: N,
        mut stream: N::Stream,
        from: Peer,
        place: &Place,
    ) -> io::Result<()> {
        let Some(tls) = &self.tls else { return self.carry(net, &mut stream, from, place).await };
        let (first, (reader, writer)) = ([stream.read_u8().await?], tokio::io::split(stream));
        let mut stream = tokio::io::join(first.chain(reader), writer);
        if first != [HANDSHAKE] {
            return self.carry(net, &mut stream, from, place).await;
        }
        // The box keeps the state of TLS out of the other connections' tasks.
        Box::pin(async {
            let (stream, (mut near, far)) = (tls.accept(stream).await?, tokio::io::duplex(PIPE_BYTES));
            // The pipe must close when the client is served, or the splice would go on.
            let served = async move { self.carry(net, &mut near, from, place).await };
            tokio::join!(served, splice(stream, far)).0
        })
        .await
    }

    async fn carry<N: Net>(
        &self,
        net: N,
        stream: &mut dyn Socket,
        from: Peer,
        place: &Place,
    ) -> io::Result<()> {
        if self.kind == cache::Door::Replica {
            // As on Redis, the primary's own port takes writes. After a handover the connection belongs to a replica.
            let is_primary = *self.doors.is_primary().borrow();
            let first = match is_primary {
                true => talk::serve(self, cache::Door::Primary, &mut *stream, from, place, &[]).await?,
                false => Some(Vec::new()),
            };
            let Some(first) = first else { return Ok(()) };
            return talk::serve(self, cache::Door::Replica, stream, from, place, &first).await.map(drop);
        }
        let patience = PRIMARY_WAIT_MAX * self.scale;
        let (mut first, mut deadline, mut second) = (Vec::new(), Instant::now() + patience, None);
        while let Ok(primary) = timeout_at(deadline, self.primary()).await {
            if primary == self.me {
                second = None;
                let Some(moved) =
                    talk::serve(self, self.kind, &mut *stream, from, place, &take(&mut first)).await?
                else {
                    return Ok(());
                };
                (first, deadline) = (moved, Instant::now() + patience);
                continue;
            }
            // The primary checks the login. The connection to the primary needs its own file descriptor, so it takes a
            // second permit (`Place`).
            place.log_in();
            second = second.or_else(|| self.enter(&self.outgoing).filter(Place::log_in));
            if second.is_none() {
                refuse(stream).await;
                return Ok(());
            }
            let mut relay = Relay::new(first, plait_wire::resp::only_sets_up, self.scale);
            let carried = tokio::select! {
                biased;
                () = async {}, if self.cuts.cut(primary) => Carried::Refused,
                () = self.cuts.until_cut(primary) => Carried::Closed,
                carried = self.pass_on(&net, stream, from, &mut relay, primary, deadline) => carried?,
            };
            match carried {
                Carried::Left | Carried::Closed => return Ok(()),
                Carried::Moved => deadline = Instant::now() + patience,
                Carried::Refused if Instant::now() >= deadline => break,
                Carried::Refused => {}
            }
            first = relay.into_first();
            sleep(RETRY_AFTER).await;
        }
        stream.write_all(NO_PRIMARY).await
    }

    /// Waits until this node is the primary, or knows another node as the leader.
    async fn primary(&self) -> Slot {
        let (mut leaders, mut is_primary) = (self.doors.leader(), self.doors.is_primary());
        loop {
            let (leader, serves) = (*leaders.borrow_and_update(), *is_primary.borrow_and_update());
            if let Some(leader) = leader.filter(|leader| serves || *leader != self.me) {
                return leader;
            }
            tokio::select! {
                biased;
                _ = leaders.changed() => {}
                _ = is_primary.changed() => {}
            }
        }
    }

    /// Connects the client with the primary on another node.
    async fn pass_on<N: Net>(
        &self,
        net: &N,
        mut client: &mut dyn Socket,
        from: Peer,
        relay: &mut Relay,
        primary: Slot,
        deadline: Instant,
    ) -> io::Result<Carried> {
        let (address, dialer) = match self.tunnels.as_ref().map(|it| (it.route(primary), &it.dialer)) {
            None | Some((CacheRoute::Plain, _)) => (self.primaries[primary.at()].clone(), None),
            Some((CacheRoute::Tunnel(address), dialer)) => (address, Some(dialer)),
            Some((CacheRoute::Unknown, _)) => return Ok(Carried::Refused),
        };
        let connect = async {
            if from.is_other_user {
                net.connect_for_other_user(&address).await
            } else {
                net.connect(&address).await
            }
        };
        let connected = timeout(CONNECT_MAX * self.scale, connect).await;
        let Ok(Ok(node)) = connected else { return Ok(Carried::Refused) };
        let replaced = async { drop(self.doors.leader().wait_for(|leader| *leader != Some(primary)).await) };
        let Some(dialer) = dialer else { return relay.carry(&mut client, node, replaced, deadline).await };
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        // If the tunnel does not open, the relay sees a node that has closed the connection.
        let tunnel = Box::pin(async {
            match dialer.open(node, &primary.to_string(), name(self.kind)).await {
                Ok(node) => splice(far, node).await,
                Err(error) => {
                    tracing::debug!(%primary, %error, "the tunnel to the primary did not open");
                    drop(far);
                }
            }
            std::future::pending().await
        });
        tokio::select! {
            biased;
            carried = relay.carry(&mut client, near, replaced, deadline) => carried,
            never = tunnel => never,
        }
    }
}
