//! Doors that forward TCP connections to a ready node.
//!
//! New connections go to the door's *main* node, and wait while no node is ready. A node stays the main node as long
//! as it is ready, so most clients write on the same node. At the start n1 is preferred, because installers expect
//! the first generated id to be 1. A failed check only turns new connections away. A node's
//! connections are closed when another node serves, and this one is no longer the primary or has been out for a while.
//! At a planned handover, the cache's connections move to the next primary ([`plait_proto::relay`]).
//! The table in `plait_proto::doors` has a row for each such door.
//! A door only passes bytes, unless a fault is aimed or a sweep runs. Then a tap of `plait-aim` carries its connections.

mod routes;
mod tapping;

use super::talk::{DoorView, NodeState};
use super::{Supervisor, log};
use crate::exposure::Exposure;
use crate::fail::Res;
use crate::home::Place;
use crate::http;
use crate::ports::{self, Block, local};
use crate::slot::Slot;
use crate::task::spawn_local;
use plait_aim::sql::{Begun, Overheard};
use plait_proto::doors::{self, DOORS, Door, Kind};
use plait_proto::relay::{Carried, Relay, buffer_bytes};
use plait_proto::{forwarded, other_users};
use plait_wire::mysql::follow::packet_bytes;
use plait_words::outcome::Service;
use routes::Routes;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Time between two checks whether a node that has clients is ready.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Time between two checks while no node is ready.
const LOOK_SOON: Duration = Duration::from_millis(25);
/// Timeout of one readiness check, at a timing scale of 1.
const READY_MAX: Duration = Duration::from_millis(500);
/// How long a node keeps its connections while it is not ready, at a timing scale of 1.
const GRACE: Duration = Duration::from_secs(1);
/// The same for a node in the state `Joined`. It has a leader and is only behind, as after a very large write.
const CATCHING_UP_GRACE: Duration = Duration::from_secs(10);
/// How long a new connection waits for a node that is ready. At a high timing scale it waits for `WAITED_CHECKS`
/// timeouts of a check instead.
const WAIT_MAX: Duration = Duration::from_secs(10);
const WAITED_CHECKS: u32 = 5;
/// So many of a client's first bytes are kept. They have the capabilities of its login.
const LOGIN_BYTES: usize = 8;
/// The first byte of a TLS connection. No command of Redis begins with it.
const TLS_HANDSHAKE: u8 = 0x16;

/// A door that forwards its connections to a node.
#[derive(Clone, Copy)]
pub(super) struct Passage {
    door: &'static Door,
    to: &'static Door,
    ready: &'static str,
    refusal: fn(&str) -> Vec<u8>,
}

/// A door that is open, shared by its tasks.
struct Open {
    supervisor: Supervisor,
    passage: Passage,
    routes: watch::Sender<Routes>,
    /// A copy of [`Routes::ended`]. Open connections watch only this, because there may be thousands.
    ended: watch::Sender<[u64; 3]>,
    /// The timing scale of the nodes.
    scale: Cell<u32>,
    /// True if a client may begin with a TLS handshake.
    takes_tls: Cell<bool>,
}

fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

/// Listens on all forwarding doors of the cluster.
pub(super) fn bind(place: &Place, block: Block) -> Res<Vec<(Passage, Vec<TcpListener>)>> {
    // The check of a client's user takes a descriptor, which may be lacking when clients have come.
    plait_system::sockets::can_tell_users();

    let addresses = Exposure::of(place).addresses();
    let passages = DOORS.into_iter().filter_map(|door| match door.kind {
        Kind::PassedOn { to, ready, refusal } => Some(Passage { door, to, ready, refusal }),
        Kind::Served => None,
    });
    passages
        .map(|passage| {
            let reader = std::ptr::eq(passage.to, &doors::SQL).then(|| block.reader());
            let further = ports::further(place).filter(|(door, _)| std::ptr::eq(*door, passage.door));
            let ports = [block.front(passage.door)]
                .into_iter()
                .chain(reader)
                .chain(further.map(|(_, port)| port))
                .collect::<BTreeSet<u16>>()
                .into_iter();
            let places = ports.flat_map(|port| addresses.iter().map(move |address| (*address, port)));
            let listeners = places.map(|(address, port)| {
                listen((address, port).into()).map_err(|_| block.refusal(passage.door.title, port))
            });
            Ok((passage, listeners.collect::<Res<_>>()?))
        })
        .collect()
}

pub(super) async fn run(supervisor: Supervisor, passage: Passage, mut listeners: Vec<TcpListener>) {
    let routes = watch::Sender::new(Routes::new(std::ptr::eq(passage.to, &doors::CACHE)));
    let door = Rc::new(Open {
        supervisor,
        passage,
        routes,
        ended: watch::Sender::new([0; 3]),
        scale: Cell::new(1),
        takes_tls: Cell::new(false),
    });
    for slot in Slot::ALL {
        spawn_local(Rc::clone(&door).follow(slot));
    }
    let places = Arc::new(Semaphore::new(passage.door.connections_max));
    loop {
        // Once the connection limit is reached, new connections wait in the kernel's queue.
        let place = places.clone().acquire_owned().await.expect("it is never closed");
        let accept = |context: &mut std::task::Context| {
            listeners
                .iter()
                .map(|listener| listener.poll_accept(context))
                .find(Poll::is_ready)
                .unwrap_or(Poll::Pending)
        };
        let accepted = tokio::select! {
            accepted = std::future::poll_fn(accept) => accepted,
            () = door.supervisor.aims.taps.until_away(door.service(), true) => {
                listeners = door.close_for_outage(listeners).await;
                continue;
            }
        };
        match accepted {
            Ok((client, _)) => {
                let door = Rc::clone(&door);
                spawn_local(async move {
                    door.note(|view| view.connections += 1);
                    door.carry(client).await;
                    door.note(|view| view.connections -= 1);
                    drop(place);
                });
            }
            Err(e) => {
                log(&format!("the {} did not accept a connection: {e}", passage.door.title));
                sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

impl Open {
    fn note(&self, change: impl FnOnce(&mut DoorView)) {
        change(self.supervisor.write().doors.entry(self.passage.door.name.to_owned()).or_default());
    }

    /// Changes the routes. Wakes the tasks that must react.
    fn update(&self, change: impl FnOnce(&mut Routes)) {
        let before = self.routes.borrow().main;
        self.routes.send_if_modified(|routes| {
            let signals = routes.signals();
            change(routes);
            routes.signals() != signals
        });
        let (main, ended) = (self.routes.borrow().main, self.routes.borrow().ended);
        self.ended.send_if_modified(|known| std::mem::replace(known, ended) != ended);
        if main != before {
            self.note(|view| {
                view.main = main;
                view.moves += u64::from(before.is_some());
            });
            let name = |slot: Option<Slot>| slot.map_or_else(|| "none".to_owned(), |slot| slot.to_string());
            // Programs read this fact, so it keeps its released value.
            let door = self.passage.door.title.replace("proxy", "front door");
            let facts = [("door", door), ("from", name(before)), ("to", name(main))];
            self.supervisor.event("front_door_moved", None, facts.into());
            self.supervisor.show();
        }
    }

    fn is_running(&self, slot: Slot) -> bool {
        self.supervisor.read().units[slot].state == NodeState::Running
    }

    /// The service behind this door, if a real program provides it.
    fn real(&self) -> Option<Service> {
        let service =
            if std::ptr::eq(self.passage.to, &doors::CACHE) { Service::Cache } else { Service::Sql };
        self.supervisor.read().cluster.real().contains(&service).then_some(service)
    }

    /// True while `plait up` waits for real servers, and no client has come. n1 is the Donor of the others then, so an
    /// early choice would pass over it.
    fn is_early(&self) -> bool {
        let state = self.supervisor.read();
        let has_client = state.doors.get(self.passage.door.name).is_some_and(|door| door.connections > 0);
        self.real() == Some(Service::Sql) && !state.kept && !has_client
    }

    /// Checks one node, whenever its readiness matters.
    async fn follow(self: Rc<Self>, slot: Slot) {
        let (mut changes, mut routes) = (self.supervisor.changed.subscribe(), self.routes.subscribe());
        let (mut starts, mut first_ready) = (0, None);
        loop {
            let started = self.supervisor.read().units[slot].starts;
            if std::mem::replace(&mut starts, started) != started {
                self.scale.set(crate::cluster::timing_scale(&self.supervisor.read().place, slot));
                let tls =
                    crate::cluster::started_with(&self.supervisor.read().place, slot, &["cache", "tls"]);
                let is_own_cache = self.service() == plait_aim::Service::Cache && self.real().is_none();
                self.takes_tls.set(is_own_cache && tls.as_deref() == Some("true"));
            }
            if self.routes.borrow().matters(slot) && !self.is_early() {
                let (check, scale) =
                    (self.routes.borrow().begin_check(slot, Instant::now()), self.scale.get());
                let block = self.supervisor.block();
                let address =
                    local(self.real().map_or(block.http(slot), |service| block.health(service, slot)));
                let answer = match self.is_running(slot) {
                    true => http::get(address, self.passage.ready, READY_MAX * scale).await.ok(),
                    false => None,
                };
                let is_ready = answer.as_ref().is_some_and(|answer| answer.status == 200);
                let lets_n1_go_first = is_ready
                    && slot != Slot::ALL[0]
                    && self.routes.borrow().is_untouched()
                    && self.is_running(Slot::ALL[0])
                    && first_ready.get_or_insert_with(Instant::now).elapsed() < GRACE * scale;
                let is_ready = is_ready && !lets_n1_go_first;
                let catches_up = answer.is_some_and(|answer| answer.body.contains("Joined"));
                let grace = scale * if catches_up { CATCHING_UP_GRACE } else { GRACE };
                self.update(|routes| routes.end_check(check, is_ready, Instant::now(), grace));
            }
            let main = self.routes.borrow().main;
            let is_urgent =
                |routes: &Routes| routes.is_doubted(slot) || routes.main.is_none() && main.is_some();
            tokio::select! {
                () = sleep(if main.is_some() { LOOK_EVERY } else { LOOK_SOON }) => {}
                _ = changes.changed() => {}
                _ = routes.wait_for(is_urgent) => {}
            }
        }
    }

    /// Finds a node for a client and forwards its bytes. If no node takes the client in time, refuses it.
    async fn carry(&self, mut client: TcpStream) {
        let is_other_user = other_users::is_other_user(&client);
        let _ = client.set_nodelay(true);
        let is_tls = self.takes_tls.get() && begins_handshake(&client).await;

        let patience = WAIT_MAX.max(READY_MAX * WAITED_CHECKS * self.scale.get());
        let mut deadline = Instant::now() + patience;
        let mut relay =
            (!is_tls).then(|| Relay::new(Vec::new(), plait_wire::resp::only_sets_up, self.scale.get()));
        let mut closings = self.supervisor.aims.closings(self.service());
        while let Some((slot, ended)) = self.choose(deadline).await.map(|main| self.beside_race(main)) {
            self.update(|routes| routes.connections[slot.at()] += 1);
            let carried = tokio::select! {
                biased;
                _ = closings.changed() => Ok(Carried::Left),
                carried = self.forward(&mut client, is_other_user, relay.as_mut(), (slot, ended), deadline) => carried,
            };
            self.update(|routes| routes.connections[slot.at()] -= 1);
            match carried {
                Ok(Carried::Left) => return,
                Ok(Carried::Closed) | Err(_) => return self.update(|routes| routes.suspect(slot)),
                Ok(Carried::Moved) => deadline = Instant::now() + patience,
                Ok(Carried::Refused) => {}
            }
            self.update(|routes| routes.doubt(slot));
            sleep(LOOK_SOON).await;
        }
        let refusal = (self.passage.refusal)("no node of this cluster is ready; ask `plait status`");
        let _ = client.write_all(&refusal).await;
    }

    /// Waits for a main node that is not in doubt. Returns it, with its count in [`Routes::ended`].
    async fn choose(&self, deadline: Instant) -> Option<(Slot, u64)> {
        let (mut routes, mut asked) = (self.routes.subscribe(), None);
        while Instant::now() < deadline {
            let main = routes.borrow_and_update().main;
            if let Some(slot) = main {
                let is_running = self.is_running(slot);
                // A connection waits for one check only, even if the node keeps closing other connections.
                let mut awaited =
                    asked.filter(|(of, _)| *of == slot && is_running).map(|(_, awaited)| awaited);
                self.update(|routes| _ = awaited.get_or_insert_with(|| routes.arrive(slot, is_running)));
                asked = awaited.map(|awaited| (slot, awaited));
                let routes = self.routes.borrow();
                if awaited <= Some(routes.checked(slot)) {
                    return Some((slot, routes.ended[slot.at()]));
                }
            }
            timeout_at(deadline, routes.changed()).await.ok()?.ok()?;
        }
        None
    }

    /// Copies bytes in both directions until the connection ends, or until the client must try another node.
    /// A connection that begins with TLS has no `relay`, because its session can't move to another node.
    async fn forward(
        &self,
        client: &mut TcpStream,
        is_other_user: bool,
        relay: Option<&mut Relay>,
        (slot, ended): (Slot, u64),
        deadline: Instant,
    ) -> std::io::Result<Carried> {
        let is_redis = self.real() == Some(Service::Cache);
        let to = if is_redis { &doors::REPLICA } else { self.passage.to };
        let address = local(self.supervisor.block().port(to, slot));
        let connect = other_users::connect(address, is_other_user);
        let Ok(Ok(mut node)) = timeout(READY_MAX * self.scale.get(), connect).await else {
            return Ok(Carried::Refused);
        };
        let _ = node.set_nodelay(true);
        let mut counts = self.ended.subscribe();
        let is_ended = async { drop(counts.wait_for(|counts| counts[slot.at()] != ended).await) };
        let is_tls = relay.is_none();
        if let Some(relay) = relay.filter(|_| std::ptr::eq(to, &doors::CACHE) && !self.is_tapped()) {
            return relay.carry(client, node, is_ended, deadline).await;
        }
        // In SQL the node speaks first. Until then the client can go to another one.
        let mut routes = self.routes.subscribe();
        let Ok(from) = client.peer_addr() else { return Ok(Carried::Left) };
        tokio::select! {
            biased;
            () = std::future::ready(()), if self.service() == plait_aim::Service::Cache => {}
            greeted = timeout_at(deadline, self.introduce(from.ip(), &node, slot)) => if !matches!(greeted, Ok(Ok(()))) {
                return Ok(Carried::Refused);
            },
            _ = routes.wait_for(|routes| routes.main.is_some_and(|main| main != slot)), if !self.is_for_second_run() => {
                return Ok(Carried::Refused);
            }
        }
        let carry = async {
            let mut begun = None;
            if !self.is_tapped() {
                let Some(wanted) = self.pass_bytes(client, &mut node, slot).await? else {
                    return Ok(Carried::Left);
                };
                begun = Some(wanted);
            }
            Box::pin(self.tap(client, node, slot, begun, is_tls)).await
        };
        tokio::select! {
            biased;
            carried = carry => carried,
            () = is_ended => Ok(Carried::Closed),
        }
    }

    /// Waits for the greeting of SQL, and leaves it unread. Then tells the node the address of the client.
    async fn introduce(&self, client: IpAddr, node: &TcpStream, slot: Slot) -> std::io::Result<()> {
        let mut bytes = vec![0; forwarded::GREETING_BYTES_MAX];
        let arrived = node.peek(&mut bytes).await?;
        // A server writes its greeting at once, so it arrives whole.
        let length = packet_bytes(&bytes[..arrived]).ok_or(std::io::ErrorKind::UnexpectedEof)?;
        if client == node.local_addr()?.ip() || self.real().is_some() {
            return Ok(());
        }

        let socket = forwarded::socket(&self.supervisor.read().place.admin_socket(slot));
        forwarded::send(&socket, client, &bytes[..length]).await
    }

    /// Copies bytes until both sides have closed, or until a tap is wanted and can take over.
    async fn pass_bytes(
        &self,
        client: &mut TcpStream,
        node: &mut TcpStream,
        slot: Slot,
    ) -> std::io::Result<Option<Begun>> {
        let ((mut from_client, mut to_client), (mut from_node, mut to_node)) = (client.split(), node.split());
        let (has_left, node_spoke_last, login) =
            (Cell::new(false), Cell::new(false), RefCell::new(Vec::new()));
        let overheard = RefCell::new(Overheard::default());
        let between_commands = |bytes: &[u8]| {
            let mut login = login.borrow_mut();
            let missing = LOGIN_BYTES - login.len();
            login.extend(bytes.iter().take(missing));
            if self.service() != plait_aim::Service::Sql {
                return None;
            }

            let mut overheard = overheard.borrow_mut();
            let is_wanted = node_spoke_last.replace(false) && self.is_tapped();
            let begun = if is_wanted { Begun::of(&login, bytes, &mut overheard) } else { None };
            if login.len() < LOGIN_BYTES || !Begun::is_hidden(&login) {
                overheard.sent(bytes);
            }
            begun
        };

        // Each direction ends the other one with an error: `Ok` is the command for a tap, and `Err` a real error.
        let up = async {
            if let Some(begun) = copy(&mut from_client, &mut to_node, between_commands).await.map_err(Err)? {
                return Err(Ok(begun));
            }
            has_left.set(true);
            to_node.shutdown().await.map_err(Err)
        };
        let down = async {
            let note = |bytes: &[u8]| {
                node_spoke_last.set(true);
                overheard.borrow_mut().answered(bytes);
                None
            };
            copy(&mut from_node, &mut to_client, note).await.map_err(Err)?;
            if !has_left.get() {
                self.update(|routes| routes.suspect(slot));
            }
            to_client.shutdown().await.map_err(Err)
        };
        tokio::select! {
            biased;
            copied = async { tokio::try_join!(up, down) } => copied.map_or_else(|ending| ending.map(Some), |_| Ok(None)),
            () = self.hidden_from_aim(&login) => Ok(None),
        }
    }
}

/// Waits for a client's first byte, and leaves it unread. A silent client goes on without TLS, so that the node's limits apply to it.
async fn begins_handshake(client: &TcpStream) -> bool {
    let mut first = [0];
    timeout(WAIT_MAX, client.peek(&mut first)).await.is_ok() && first == [TLS_HANDSHAKE]
}

/// Copies bytes until the sender has closed its side, or until `intercept` takes some that have come.
async fn copy(
    from: &mut ReadHalf<'_>,
    to: &mut WriteHalf<'_>,
    mut intercept: impl FnMut(&[u8]) -> Option<Begun>,
) -> std::io::Result<Option<Begun>> {
    let mut buffer = Vec::with_capacity(buffer_bytes(0));
    while from.read_buf(&mut buffer).await? > 0 {
        if let Some(begun) = intercept(&buffer) {
            return Ok(Some(begun));
        }
        to.write_all(&buffer).await?;
        let wanted = buffer_bytes(buffer.len());
        buffer.clear();
        if wanted != buffer.capacity() {
            buffer = Vec::with_capacity(wanted);
        }
    }
    Ok(None)
}
