//! Serves the [tunnel](plait_proto::tunnel): connects callers from other machines with this node's own sockets.
//!
//! Invariant: a key for administration opens every door, a node's key only the cache's, and nothing opens without a key.
//! Each door still asks for its own password.

use super::Shared;
use super::accept::Door;
use super::places::{Place, Places};
use crate::config::{Listen, Tls};
use crate::events::Ring;
use crate::exit::Exit;
use crate::net::Net;
use crate::task;
use plait_proto::doors;
use plait_proto::tunnel::{ADMIN, Acceptor, Call, EVENTS, OPEN, PAST_BYTES_MAX, splice, write_line};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Longest silence at the door of the events.
const HEARTBEAT: Duration = Duration::from_secs(1);

pub fn acceptor(tls: &Tls) -> Result<Acceptor, Exit> {
    Acceptor::new(tls.ca.as_ref(), tls.admin_ca.as_ref(), tls.cert.as_ref(), tls.key.as_ref()).map_err(
        |why| {
            Exit::Environment(format!(
                "`listen.tunnel` lacks its keys: {why}; correct `tls.*`, or run install.sh again"
            ))
        },
    )
}

struct Tunnel<N> {
    net: N,
    acceptor: Acceptor,
    listen: Listen,
    greeting_max: Duration,
    events: PathBuf,
    ring: Ring,
}

pub fn serve<N: Net>(
    shared: &Shared,
    door: Door<N>,
    acceptor: Acceptor,
    ring: Ring,
    tasks: &mut JoinSet<()>,
) {
    let (config, sessions) = (shared.config, shared.doors.clone());
    // A connection takes two file descriptors here.
    let places =
        Places::shared(doors::served().map(|door| config.host.connections_max[door.name]).sum::<usize>() / 2);
    let tunnel = Arc::new(Tunnel {
        net: door.net().clone(),
        acceptor,
        listen: config.listen.clone(),
        greeting_max: config.host.greeting_timeout * config.timing_scale.max(1),
        events: config.data_dir.join("events.ndjson"),
        ring,
    });
    task::spawn_in(tasks, async move {
        loop {
            let ((stream, from), session) = (door.accept().await, sessions.session());
            let Some(place) = places.enter(session.0 as u32, session) else { continue };
            let (tunnel, end) = (Arc::clone(&tunnel), place.end());
            task::spawn(async move {
                tokio::select! {
                    biased;
                    ended = tunnel.carry(stream, &place) => if let Err(error) = ended {
                        tracing::debug!(%from, %error, "a connection to the tunnel ended");
                    },
                    () = end.notified() => tracing::debug!(%from, "a caller without a key was sent away"),
                }
            });
        }
    });
}

impl<N: Net> Tunnel<N> {
    async fn carry(&self, stream: N::Stream, place: &Place) -> io::Result<()> {
        let Call { mut stream, door, is_admin } =
            timeout(self.greeting_max, self.acceptor.accept(stream)).await??;
        let inner = match door.as_str() {
            door if !is_admin && door != doors::CACHE.name => {
                Err("a node's key opens only the cache".to_owned())
            }
            _ if !place.log_in() => Err("the tunnel has too many connections".to_owned()),
            EVENTS => return self.send_events(&mut stream).await,
            door => self.connect(door).await,
        };
        write_line(&mut stream, inner.as_ref().map_or_else(String::as_str, |_| OPEN)).await?;
        let Ok(inner) = inner else { return stream.shutdown().await };
        splice(stream, inner).await;
        Ok(())
    }

    /// Linux takes the address "any interface" for this machine, so each door is reached where it listens.
    async fn connect(&self, name: &str) -> Result<N::Stream, String> {
        let address = match doors::served().find(|door| door.name == name) {
            Some(door) => &self.listen.doors[door.name],
            None if name == ADMIN => &self.listen.admin,
            None => return Err("there is no such door".to_owned()),
        };
        self.net.connect(address).await.map_err(|error| format!("`listen.{name}` is closed: {error}"))
    }

    /// The file has the events of earlier processes. The ring has the newest ones, even if the disk is full.
    async fn send_events(&self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        write_line(to, OPEN).await?;
        let path = self.events.clone();
        to.write_all(&tokio::task::spawn_blocking(move || past_events(&path)).await?.unwrap_or_default())
            .await?;
        let (mut newest, mut since) = (self.ring.watch(), 0);
        loop {
            let mut lines = String::new();
            for (position, line) in self.ring.after(since) {
                lines.extend([&line, "\n"]);
                since = position;
            }
            write_line(to, &lines).await?;
            let _ = timeout(HEARTBEAT, newest.changed()).await;
        }
    }
}

/// The last whole lines of the event file.
fn past_events(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (BufReader::new(std::fs::File::open(path)?), Vec::new());
    if let Some(start) = file.get_ref().metadata()?.len().checked_sub(PAST_BYTES_MAX) {
        file.seek(SeekFrom::Start(start))?;
        file.skip_until(b'\n')?;
    }
    file.read_to_end(&mut bytes)?;
    bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1));
    Ok(bytes)
}
