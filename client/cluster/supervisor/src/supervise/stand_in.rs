//! Stands in for a node on another machine: listens at its socket and its ports, and copies its events.
//!
//! The stream of events also shows whether the node can be reached. When it ends, all connections to the node are closed.

use super::talk::NodeState;
use super::{Supervisor, log, now};
use crate::attached::{Attachment, Machines};
use crate::fail::{Fail, Res};
use crate::slot::Slot;
use crate::task::spawn_local;
use crate::{home, ports, tail};
use plait_proto::tunnel::{self, PAST_BYTES_MAX};
use plait_proto::{doors, local};
use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Write};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, BufReader};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

/// Pause before the next attempt to reach a node, or to accept a connection.
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// A copy of the events that exceeds this size is renamed to `.1`.
const COPY_BYTES_MAX: u64 = 2 * PAST_BYTES_MAX;

struct StandIn {
    supervisor: Supervisor,
    machines: Machines,
    slot: Slot,
    is_reached: watch::Sender<bool>,
}

pub(super) async fn start(supervisor: &Supervisor, slot: Slot) -> Res<()> {
    let (place, block) = (supervisor.read().place.clone(), supervisor.block());
    home::make_dir(&place.node(slot))?;
    let machines = Attachment::load(&place)?.machines()?;
    let node = Rc::new(StandIn {
        supervisor: supervisor.clone(),
        machines,
        slot,
        is_reached: watch::Sender::new(false),
    });
    let path = place.admin_socket(slot);
    let socket = local::listen(&path).await.map_err(|e| Fail::file("listen at", &path, &e))?;
    spawn_local(
        node.clone().forward(tunnel::ADMIN, doors::HTTP.connections_max, async move || socket.accept().await),
    );
    for door in doors::served() {
        let port = block.port(door, slot);
        let listener =
            TcpListener::bind(ports::local(port)).await.map_err(|_| block.refusal(door.title, port))?;
        spawn_local(node.clone().forward(door.name, door.connections_max, async move || {
            let (client, _) = listener.accept().await?;
            client.set_nodelay(true).map(|()| client)
        }));
    }
    spawn_local(async move {
        loop {
            let Err(why) = node.copy_events().await;
            node.note(NodeState::Unreachable, Some(why.to_string()));
            sleep(RETRY_AFTER).await;
        }
    });
    Ok(())
}

impl StandIn {
    async fn forward<S: AsyncRead + AsyncWrite + 'static>(
        self: Rc<Self>,
        door: &'static str,
        connections_max: usize,
        accept: impl AsyncFn() -> io::Result<S>,
    ) {
        let places = Arc::new(Semaphore::new(connections_max));
        loop {
            let place = places.clone().acquire_owned().await.expect("it is never closed");
            let Ok(client) = accept().await else {
                sleep(RETRY_AFTER).await;
                continue;
            };
            let (node, mut is_reached) = (self.clone(), self.is_reached.subscribe());
            spawn_local(async move {
                let carry = async {
                    match node.machines.open(node.slot, door).await {
                        Ok(server) => tunnel::splice(client, server).await,
                        Err(why) => {
                            log(&format!("the listener `{door}` of {} did not open: {why}", node.slot))
                        }
                    }
                };
                tokio::select! {
                    biased;
                    _ = is_reached.wait_for(|is_reached| !is_reached) => {}
                    () = carry => {}
                }
                drop(place);
            });
        }
    }

    /// Appends the node's events to the local copy, until the connection fails.
    async fn copy_events(&self) -> io::Result<!> {
        let mut stream = BufReader::new(self.machines.open(self.slot, tunnel::EVENTS).await?);
        let path = self.supervisor.read().place.node(self.slot).join("events.ndjson");
        let older = path.with_extension("ndjson.1");
        let copied = [&older, &path].map(|path| tail::end_of(path, COPY_BYTES_MAX).unwrap_or_default());
        // Only past events can repeat, so this is `None` after the first empty line.
        let mut known: Option<HashSet<Vec<u8>>> =
            Some(copied.iter().flat_map(|text| text.split_inclusive('\n')).map(Vec::from).collect());
        drop(copied);
        let append = |line: &[u8]| {
            let mut file = File::options().create(true).append(true).open(&path)?;
            file.write_all(line)?;
            if file.metadata()?.len() > COPY_BYTES_MAX { std::fs::rename(&path, &older) } else { Ok(()) }
        };
        loop {
            let (mut line, mut limited) = (Vec::new(), (&mut stream).take(PAST_BYTES_MAX));
            let read = timeout(self.machines.silence_max, limited.read_until(b'\n', &mut line)).await;
            match line[..] {
                _ if read.is_err() => return Err(io::Error::other("it has stopped answering")),
                [b'\n'] => {
                    known = None;
                    self.note(NodeState::Running, None);
                }
                [.., b'\n'] => {
                    if known.as_mut().is_none_or(|known| known.insert(line.clone()))
                        && let Err(e) = append(&line)
                    {
                        log(&format!("an event was not written to {}: {e}", path.display()));
                    }
                }
                _ => return Err(io::Error::other("the connection to it has ended")),
            }
        }
    }

    fn note(&self, state: NodeState, why: Option<String>) {
        let is_reached = state == NodeState::Running;
        {
            let unit = &mut self.supervisor.write().units[self.slot];
            unit.why = why;
            if unit.state == state {
                return;
            }
            (unit.state, unit.since, unit.ready) = (state, now(), is_reached);
            unit.starts += u64::from(is_reached);
        }
        self.is_reached.send_replace(is_reached);
        self.supervisor.change();
    }
}
