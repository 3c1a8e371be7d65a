//! Runs one node: opens its doors, reads its state, starts its tasks, and shuts it down gracefully.

use crate::clock::{Clock, Shifted};
use crate::config::{Config, HTTPS};
use crate::disk::{Checkpoints, Contents, Done, Files};
use crate::drive::{Drive, Parts, Probe, Queues, Seat, StepRunner};
use crate::edge::accept::Door;
use crate::edge::admin::AdminDoor;
use crate::edge::files::Files as SharedFiles;
use crate::edge::files::api::FilesApi;
use crate::edge::files::mounted::Mounted;
use crate::edge::{self, Shared};
use crate::events::Events;
use crate::exit::Exit;
use crate::inbox::{Asked, Control, Doors, Inbox};
use crate::lines::Lines;
use crate::net::Net;
use crate::peers::{Incoming, Keys, Link, NodeIdentity, PeerDoor, Presence, Queue, keep};
use crate::shim::Shim;
use crate::task;
use plait_base::Outlined;
use plait_base::{Budget, Now, Slot};
use plait_proto::admin::v1::admin_server::AdminServer;
use plait_proto::peer::v1::peer_server::PeerServer;
use plait_proto::{doors, forwarded, local};
use plait_replica::{Boot, CacheMode, Lane, OpenError, QUEUE_PARTS, Replica};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::transport::Server;
use tonic::transport::server::Router;

/// How often a stopping node yields to other tasks, so that they can write the last answers to their sockets.
const LAST_ROUNDS: usize = 64;

/// Largest number of connections from other nodes that have not identified themselves yet.
pub const STRANGERS_MAX: usize = 64;

/// The surroundings of a node: real in a process, simulated in a test.
pub struct World<N: Net> {
    pub net: N,
    pub clock: Box<dyn Clock + Send>,
    pub files: Box<dyn Files>,
    pub checkpoints: Box<dyn Checkpoints>,
    pub contents: Box<dyn Contents>,
    /// Receives the reports of `files`, `checkpoints` and `contents`.
    pub done: mpsc::UnboundedReceiver<Done>,
    /// Writer of state events. `None`: they stay in memory only.
    pub lines: Option<Lines>,
    /// A random number that differs at each start.
    pub nonce: u64,
    /// Measures this process. `None` in a simulation.
    pub probe: Option<Probe>,
}

/// The receiving ends of the queues in [`Doors`].
pub struct Queued {
    pub control: mpsc::Receiver<Control>,
    pub asked: mpsc::Receiver<Asked>,
}

/// Creates a node's queues before the node exists, so that an early signal is not lost.
pub fn doors(config: &Config) -> (Doors, Queued) {
    let (mut doors, control, asked) = crate::inbox::doors(config.host.inbox_max);
    doors.budget = crate::capacity::budget(config);
    (doors, Queued { control, asked })
}

/// The listening sockets. They are opened first, so that a port conflict is found before anything has
/// changed.
struct Sockets<N: Net> {
    peers: Door<N>,
    admin: Option<Door<N>>,
    /// Here the SQL proxy names its clients.
    proxy: Option<Door<N>>,
    tunnel: Option<(Door<N>, plait_proto::tunnel::Acceptor)>,
    /// The doors for clients, by their names in [`plait_proto::doors`].
    clients: Vec<(&'static str, Door<N>)>,
}

impl<N: Net> Sockets<N> {
    async fn open(config: &Config, net: &N) -> Result<Sockets<N>, Exit> {
        let host = &config.host;
        let open = async |at: &str, key: &str, max: usize| {
            Door::open(net.clone(), at, max, host.greeting_timeout).await.map_err(|error| {
                Exit::Environment(format!(
                    "can't listen at {at} (`listen.{key}`): {error}; end what holds the port (`ss -ltnp` names it) or \
                     choose another"
                ))
            })
        };
        let peers = &config.listen.peers;
        let peers = open(peers.strip_prefix(HTTPS).unwrap_or(peers), "peers", STRANGERS_MAX).await?;
        let admin = match config.listen.admin.as_str() {
            "" => None,
            at => Some(open(at, "admin", host.connections_max["http"]).await?),
        };
        let proxy = match config.listen.admin.strip_prefix(local::SCHEME) {
            None => None,
            Some(admin) => {
                let at = format!("{}{}", local::SCHEME, forwarded::socket(admin.as_ref()).display());
                Some(open(&at, "admin", STRANGERS_MAX).await?)
            }
        };
        let tunnel = match config.listen.tunnel.as_str() {
            "" => None,
            at => Some((open(at, "tunnel", STRANGERS_MAX).await?, edge::tunnel::acceptor(&config.tls)?)),
        };
        let mut clients = Vec::new();
        for door in doors::served().filter(|door| !config.listen.doors[door.name].is_empty()) {
            let addresses = config.addresses(door);
            let mut socket = open(&addresses[0], door.name, host.connections_max[door.name]).await?;
            if let Some(at) = addresses.get(1) {
                let unfit =
                    |error| Exit::Environment(format!("can't listen at {at} (`listen_address`): {error}"));
                socket.listen_also(at).await.map_err(unfit)?;
            }
            clients.push((door.name, socket));
        }
        Ok(Sockets { peers: peers.for_known(host.greeting_timeout), admin, proxy, tunnel, clients })
    }
}

/// Runs a node from its start to its end.
pub async fn run<N: Net>(config: Config, world: World<N>, doors: Doors, queued: Queued) -> Exit {
    run_with(config, world, doors, queued, None).await
}

/// Like [`run`]. With a `runner`, the node goes on while a command of the cache takes long.
pub async fn run_with<N: Net>(
    config: Config,
    world: World<N>,
    doors: Doors,
    queued: Queued,
    runner: Option<StepRunner>,
) -> Exit {
    let sockets = match Sockets::open(&config, &world.net).await {
        Ok(sockets) => sockets,
        Err(exit) => return exit,
    };
    let (keys, sql_tls) =
        match Keys::read(&config).and_then(|keys| Ok((keys, edge::mysql::acceptor(&config.sql)?))) {
            Ok((keys, sql_tls)) => (keys.map(Arc::new), sql_tls),
            Err(why) => return Exit::Environment(why),
        };
    let disks = (&*world.files, &*world.checkpoints, &*world.contents);
    let mut replica = match open(&config, disks, (world.clock.now(), world.nonce), &doors.budget) {
        Ok(replica) => replica,
        Err(exit) => return exit,
    };
    configure_cache(&config, &mut replica);
    let me = Arc::new(NodeIdentity::new(config.cluster, config.slot));
    me.set_epoch(replica.epoch());
    me.set_protocol(replica.versions().protocol);

    let shim = Shim::new(config.seed(), config.slot);
    let (presence, presence_news) = Presence::new(shim.cuts());
    let (greeted, incoming) = Incoming::new();
    let queued_bytes_max = doors.budget.part(QUEUE_PARTS);
    let queues = peer_queues(&config, queued_bytes_max);
    let lines = world.lines.clone();
    let mut events =
        Events::new(config.slot, config.host.events_ring_max, config.host.flow_bytes_max, world.lines);
    note_start(&mut events, &replica, world.clock.now());

    let mut tasks = JoinSet::new();
    for to in config.slot.others().take(config.nodes - 1) {
        for lane in Lane::ALL {
            let link = Link {
                net: world.net.clone(),
                me: me.clone(),
                to,
                lane,
                address: config.peers[to.at()].clone(),
                keys: keys.clone(),
                queue: queues[to.at()].as_ref().expect("another node has queues")[lane.at()].clone(),
                presence: presence.clone(),
                cuts: shim.cuts(),
                bounds: config.host.clone(),
                seed: config.seed(),
            };
            task::spawn_in(&mut tasks, keep(link));
        }
    }
    let peer = PeerDoor {
        me: me.clone(),
        presence: presence.clone(),
        tunnels: keys.as_ref().map(|keys| keys.tunnels.clone()),
        greeted,
        greeting_timeout: config.host.greeting_timeout,
        doors: doors.clone(),
        answer_timeout: config.host.answer_timeout,
    };
    let shared_files = SharedFiles::new(doors.clone(), world.contents.reader(), Handle::current());
    let shared = Shared {
        config: &config,
        doors: &doors,
        files: &shared_files,
        replica_places: edge::places::Places::shared(config.host.connections_max["replica"]),
        sql_tls,
        sql_addresses: Default::default(),
        tunnels: peer.tunnels.clone(),
        cuts: shim.cuts(),
        lines: lines.clone(),
    };
    serve(&shared, sockets, peer, keys.as_deref(), events.ring(), &mut tasks);
    if !config.files.directory.as_os_str().is_empty() {
        task::spawn_in(&mut tasks, shared_files.clone().own_directories());
    }

    let seat = Seat::default();
    let mut drive = Drive::new(Parts {
        slot: config.slot,
        replica,
        clock: Shifted { clock: world.clock, wall_us: 0 },
        files: world.files,
        checkpoints: world.checkpoints,
        contents: world.contents,
        mounted: Mounted::with(&shared_files, seat.shortcut(), &config.files),
        events,
        queues,
        presence,
        shim,
        me,
        doors: doors.clone(),
        inbox: Inbox {
            control: queued.control,
            done: world.done,
            presence: presence_news,
            frames: incoming,
            asked: queued.asked,
        },
        wake_inputs_max: config.host.wake_inputs_max,
        disk_queue_bytes_max: config.host.disk_queue_bytes_max.min(queued_bytes_max),
        shutdown_timeout: config.host.shutdown_timeout,
        cache: config.advertised_cache(),
        files_classic: config.files.classic,
        probe: world.probe,
        lines_dropped: Box::new(move || lines.as_ref().map_or(0, Lines::dropped)),
    });
    drive.keep_risks_in(&config.data_dir);
    // The main loop runs as a task, because waking the runtime's main future would cost a system call.
    let exit = match tokio::spawn(drive.with_runner(runner).run_in(seat)).await {
        Ok(exit) => exit,
        Err(error) => Exit::Bug(error.to_string()),
    };
    shut_down(&doors, tasks).await;
    exit
}

/// The queues of outgoing frames. Each holds at most `bytes_max`, or less if the configuration says so.
fn peer_queues(config: &Config, bytes_max: u64) -> Queues {
    let bytes_max = bytes_max.min(config.host.peer_queue_bytes_max as u64) as usize;
    let queue = |_| Arc::new(Queue::new(config.host.peer_queue_frames_max, bytes_max));
    Slot::ALL.map(|to| (to != config.slot).then(|| Lane::ALL.map(queue)))
}

fn configure_cache(config: &Config, replica: &mut Replica) {
    if config.cache.auth {
        let given = replica.cache_server().config.give("requirepass", &config.cache.password);
        given.expect("any text can be a password");
    }
    if config.cache.memory_bytes_max > 0 {
        replica.cache_server().config.give_memory_bound(config.cache.memory_bytes_max);
    }
}

/// Records the event that this process has started.
fn note_start(events: &mut Events, replica: &Replica, now: Now) {
    let status = replica.status(now);
    let member = status.member.map_or("none yet".to_owned(), |member| member.to_string());
    let started = vec![
        ("member", member),
        ("epoch", format!("{:x}", replica.epoch().0)),
        ("seqno", status.seqno.to_string()),
        ("version", env!("CARGO_PKG_VERSION").to_owned()),
        ("reads_locally", (status.galera_compat || status.reads == plait_replica::Reads::Local).to_string()),
        ("cache_classic", status.cache_classic.to_string()),
    ];
    events.note(now, "process_started", started);
}

/// Lets the tasks write their last answers, and ends them.
async fn shut_down(doors: &Doors, mut tasks: JoinSet<()>) {
    doors.drain();
    for _ in 0..LAST_ROUNDS {
        tokio::task::yield_now().await;
    }
    tasks.abort_all();
    while tasks.join_next().await.is_some() {}
}

/// Everything that a node has on disk.
pub type Disks<'a> = (&'a dyn Files, &'a dyn Checkpoints, &'a dyn Contents);

/// Reads a data directory as at startup, and returns the node without starting it. Changes nothing.
pub fn examine(config: &Config, disks: Disks, now: Now) -> Result<Outlined<Replica>, Exit> {
    open(config, disks, (now, 0), &Budget::default())
}

/// The newest versions that this program knows. A build with planted bugs can pretend to be the next release.
pub fn versions() -> plait_replica::Versions {
    let pretends = cfg!(feature = "zoo") && std::env::var_os("PLAIT_NEXT_RELEASE").is_some();
    if pretends { plait_replica::Versions::NEXT } else { plait_replica::Versions::BUILD }
}

/// Loads the node's state from disk. Unusable files are left unchanged. `at` is a pair: the current time, and
/// a random number that differs at each start.
fn open(config: &Config, disks: Disks, at: (Now, u64), budget: &Budget) -> Result<Outlined<Replica>, Exit> {
    let (now, nonce) = at;
    let machine = plait_replica::Config {
        slot: config.slot,
        cluster: config.cluster,
        nonce,
        bootstrap: config.bootstrap,
        single: config.nodes == 1,
        has_dense_ids: config.sql.consecutive_ids && config.slot == Slot::ALL[0],
        avoid: config.avoid,
        reads: config.reads,
        galera_compat: config.galera_compat,
        snapshot_isolation: config.sql.snapshot_isolation,
        cache: if config.cache.classic { CacheMode::Classic } else { CacheMode::Safe },
        tally: false,
        versions: versions(),
        limits: plait_replica::Limits {
            capacity: crate::capacity::of(config, budget),
            budget: budget.clone(),
            ..config.scaled_limits()
        },
    };
    let (files, checkpoints, contents) = disks;
    let boot = Boot { now, disk: files.stored(), kv: checkpoints.stored(), contents: contents.stored() };
    match std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| Replica::open(machine, boot))) {
        Ok(Ok(replica)) => Ok(replica),
        Ok(Err(OpenError::Refused(why))) => Err(Exit::WrongState(format!(
            "{} can't be used: {why}; every file is as it was",
            config.data_dir.display()
        ))),
        Ok(Err(OpenError::Damaged(why))) => Err(Exit::Reseed(why)),
        Err(_) => Err(Exit::Bug("reading the state panicked (see above)".into())),
    }
}

/// Starts the tasks that serve the sockets.
fn serve<N: Net>(
    shared: &Shared,
    sockets: Sockets<N>,
    peer: PeerDoor,
    keys: Option<&Keys>,
    ring: crate::events::Ring,
    tasks: &mut JoinSet<()>,
) {
    let host = &shared.config.host;
    let peer = PeerServer::new(peer).max_decoding_message_size(host.peer_frame_bytes_max);
    let mut watchful = server(host, keys)
        .http2_keepalive_interval(Some(host.peer_keepalive_interval))
        .http2_keepalive_timeout(Some(host.peer_keepalive_timeout));
    serve_routes(watchful.add_service(peer), sockets.peers, tasks);
    if let Some((door, acceptor)) = sockets.tunnel {
        edge::tunnel::serve(shared, door, acceptor, ring.clone(), tasks);
    }
    if let Some(door) = sockets.admin {
        let admin = AdminDoor {
            slot: shared.config.slot,
            doors: shared.doors.clone(),
            ring,
            answer_timeout: host.answer_timeout,
        };
        let api = FilesApi { files: shared.files.clone(), users: None }.service(host.grpc_message_bytes_max);
        serve_routes(server(host, None).add_service(AdminServer::new(admin)).add_service(api), door, tasks);
    }
    if let Some(door) = sockets.proxy {
        crate::task::spawn_in(tasks, shared.sql_addresses.clone().serve(door));
    }
    for (name, door) in sockets.clients {
        edge::serve(name, shared, door, tasks);
    }
}

/// Creates a gRPC server with this node's limits. The server uses TLS if `keys` is given. It sends no pings, because a
/// client may be busy or stopped for long. TCP's keepalive finds the clients that have vanished.
pub(crate) fn server(host: &crate::config::Host, keys: Option<&Keys>) -> Server {
    let server = Server::builder()
        .initial_stream_window_size(crate::peers::WINDOW_BYTES)
        .initial_connection_window_size(crate::peers::WINDOW_BYTES)
        .max_frame_size(crate::peers::HTTP_FRAME_BYTES);
    match keys {
        Some(keys) => keys.serve(server, host.greeting_timeout),
        None => server,
    }
}

pub(crate) fn serve_routes<N: Net>(server: Router, door: Door<N>, tasks: &mut JoinSet<()>) {
    let connections = door.connections();
    task::spawn_in(tasks, async move {
        if let Err(error) = server.serve_with_incoming(connections).await {
            tracing::error!(%error, "a listener for gRPC or HTTP closed");
        }
    });
}

#[cfg(test)]
mod tests;
