//! Doors that forward TCP connections to a ready node.
//!
//! All connections of a door go to its *main* node. A node stays the main node as long as it is ready, so
//! most clients write on the same node. When the main node changes, connections to the old node are closed;
//! their clients reconnect and reach the new node. The table in `plait_proto::doors` has a row for each such
//! door.

use super::talk::{DoorView, NodeState};
use super::{Supervisor, log};
use crate::fail::Res;
use crate::http;
use crate::ports::{Block, local};
use crate::slot::Slot;
use plait_proto::doors::{DOORS, Door, Kind};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};

/// Time between two checks whether the main node is ready.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Time between two checks while no node is ready.
const LOOK_SOON: Duration = Duration::from_millis(25);
/// Timeout of one readiness check.
const READY_MAX: Duration = Duration::from_millis(500);
/// How long a new connection waits for a node that is ready.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// A door that forwards its connections to a node.
#[derive(Clone, Copy)]
pub(super) struct Passage {
    door: &'static Door,
    to: &'static Door,
    ready: &'static str,
    refusal: fn(&str) -> Vec<u8>,
}

/// Listens on all forwarding doors of the cluster.
pub(super) fn bind(block: Block) -> Res<Vec<(Passage, TcpListener)>> {
    let passages = DOORS.into_iter().filter_map(|door| match door.kind {
        Kind::PassedOn { to, ready, refusal } => Some(Passage { door, to, ready, refusal }),
        Kind::Served => None,
    });
    let bind = |port: u16| {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
    };
    passages
        .map(|passage| {
            let port = block.front(passage.door);
            let listener = bind(port).map_err(|_| block.refusal(passage.door.title, port))?;
            Ok((passage, listener))
        })
        .collect()
}

pub(super) async fn run(supervisor: Supervisor, passage: Passage, listener: TcpListener) {
    let (main, mains) = watch::channel(None);
    tokio::task::spawn_local(follow(supervisor.clone(), passage, main));
    let places = Arc::new(Semaphore::new(passage.door.connections_max));
    loop {
        // Once the connection limit is reached, new connections wait in the kernel's queue.
        let place = places.clone().acquire_owned().await.expect("it is never closed");
        match listener.accept().await {
            Ok((client, _)) => {
                let (supervisor, mains) = (supervisor.clone(), mains.clone());
                tokio::task::spawn_local(async move {
                    supervisor.note(passage, |view| view.connections += 1);
                    carry(&supervisor, passage, client, mains).await;
                    supervisor.note(passage, |view| view.connections -= 1);
                    drop(place);
                });
            }
            Err(e) => {
                log(&format!("the {} did not accept a connection: {e}", passage.door.title));
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

impl Supervisor {
    fn note(&self, passage: Passage, change: impl FnOnce(&mut DoorView)) {
        change(self.write().doors.entry(passage.door.name.to_owned()).or_default());
    }
}

/// Chooses another main node whenever the present one is not ready.
async fn follow(supervisor: Supervisor, passage: Passage, main: watch::Sender<Option<Slot>>) {
    let mut changes = supervisor.changed.subscribe();
    loop {
        let current = *main.borrow();
        let mut next = None;
        for slot in current.into_iter().chain(Slot::ALL.into_iter().filter(|slot| Some(*slot) != current)) {
            if ready(&supervisor, passage, slot).await {
                next = Some(slot);
                break;
            }
        }
        if next != current {
            supervisor.note(passage, |view| {
                view.main = next;
                view.moves += u64::from(current.is_some());
            });
            let name = |slot: Option<Slot>| slot.map_or_else(|| "none".to_owned(), |slot| slot.to_string());
            let facts =
                [("door", passage.door.title.to_owned()), ("from", name(current)), ("to", name(next))];
            supervisor.event("front_door_moved", None, facts.into());
            main.send_replace(next);
        }
        let pause = if next.is_some() { LOOK_EVERY } else { LOOK_SOON };
        let _ = tokio::time::timeout(pause, changes.changed()).await;
    }
}

async fn ready(supervisor: &Supervisor, passage: Passage, slot: Slot) -> bool {
    if supervisor.read().nodes[slot.at()].state != NodeState::Running {
        return false;
    }
    let address = local(supervisor.block().http(slot));
    http::get(address, passage.ready, READY_MAX).await.is_ok_and(|answer| answer.status == 200)
}

/// Copies bytes in both directions until one side closes or the main node changes.
async fn carry(
    supervisor: &Supervisor,
    passage: Passage,
    mut client: TcpStream,
    mut mains: watch::Receiver<Option<Slot>>,
) {
    let refusal = (passage.refusal)("no node of this cluster is ready; ask `plait status`");
    let found = tokio::time::timeout(WAIT_MAX, mains.wait_for(Option::is_some)).await;
    let Ok(Ok(slot)) = found.map(|found| found.map(|slot| slot.expect("it was waited for"))) else {
        let _ = client.write_all(&refusal).await;
        return;
    };
    let address = local(supervisor.block().port(passage.to, slot));
    let Ok(Ok(mut node)) = tokio::time::timeout(READY_MAX, TcpStream::connect(address)).await else {
        let _ = client.write_all(&refusal).await;
        return;
    };
    let _ = (client.set_nodelay(true), node.set_nodelay(true));
    tokio::select! {
        biased;
        _ = mains.wait_for(|main| *main != Some(slot)) => {}
        _ = tokio::io::copy_bidirectional(&mut client, &mut node) => {}
    }
}
