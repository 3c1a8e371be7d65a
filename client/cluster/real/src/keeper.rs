//! The parts that all keepers share. A keeper is the process `plait keep UNIT`, the parent of one real server.
//!
//! It opens its ports on the machine's own network, and then enters the servers' namespace. It is killed and frozen
//! together with its server, so clients notice those faults as they would without it.

use crate::health::Health;
use crate::plan::{self, NETWORK, UNITS};
use crate::settings::Settings;
use crate::{Service, galera, gluster, network, redis, tools};
use axum::http::{StatusCode, Uri};
use plait_proto::doors::mysql_refusal;
use plait_proto::other_users::{self, PUBLIC_PASSWORD};
use plait_supervisor::cluster::{self, Cluster, USERS};
use plait_supervisor::events::{self, Trouble};
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;
use plait_supervisor::ports::Block;
use plait_supervisor::process::Process;
use plait_supervisor::slot::Slot;
use plait_supervisor::supervise::Role;
use plait_supervisor::task::spawn_local;
use rustix::process::Signal;
use std::cell::Cell;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;
use tokio::time::sleep;

/// A server sees itself as this user, and has no capabilities. Its files belong to the cluster's owner. As root, the rsync
/// of a state transfer would change to a user who can't write them.
const AS_NOBODY: [&str; 3] = ["--user", "--map-user=65534", "--map-group=65534"];
/// Number of requests for the health that may wait.
const REQUESTS_MAX: usize = 64;
const ACCEPT_AGAIN: Duration = Duration::from_millis(50);
/// Longest wait for a refused client to read why.
const REFUSAL_MAX: Duration = Duration::from_secs(1);
const BUFFER_BYTES: usize = 16 << 10;

pub(crate) struct Keeper {
    pub place: Place,
    pub slot: Slot,
    pub block: Block,
    /// The server's directory. It may not exist yet.
    pub dir: PathBuf,
    pub settings: Settings,
    /// The timing scale. It stretches the keeper's own deadlines, and none of the server's.
    pub scale: u32,
    /// The running server, and the signal that ends it.
    server: Cell<Option<(u32, Signal)>>,
}

fn unfit(what: &str) -> impl Fn(std::io::Error) -> Fail {
    move |error| Fail::unfit(what, error.to_string())
}

fn block_on(work: impl Future<Output = Res<()>>) -> Res<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    LocalSet::new().block_on(&runtime.map_err(unfit("can't start a keeper"))?, work)
}

/// Runs the unit with this name until its server ends, or until SIGTERM. The caller must have only one thread.
pub fn run(place: Place, unit: &str) -> Res<()> {
    let term = || signal(SignalKind::terminate()).map_err(unfit("can't listen for signals"));
    if unit == NETWORK {
        return block_on(async { network::hold(&place, term()?).await });
    }
    let unknown =
        || Fail::usage(format!("there is no real server '{unit}'"), "`plait up --real` starts them");
    let (node, word) = unit.split_once('/').ok_or_else(unknown)?;
    let (role, ..) = UNITS.into_iter().find(|(.., own)| *own == word).ok_or_else(unknown)?;
    let (slot, block) = (node.parse()?, Cluster::load(&place)?.block());
    let bind = |address| {
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true).map(|()| listener)
    };
    let ports: Result<Vec<_>, _> = plan::listens(block, role, slot).into_iter().map(bind).collect();
    // The clients are on the machine's own network, so the check of their users must be opened there too.
    plait_system::sockets::can_tell_users();
    let (ports, holder) =
        (ports.map_err(unfit("can't listen"))?, network::enter(&place, role == Role::Gluster)?);
    let keeper = Rc::new(Keeper {
        dir: crate::data::dir(&place, slot).join(word),
        settings: Settings::load(&place, slot)?,
        scale: cluster::timing_scale(&place, slot),
        server: Cell::new(None),
        place,
        slot,
        block,
    });
    block_on(async {
        let ports: Result<Vec<_>, _> = ports.into_iter().map(TcpListener::from_std).collect();
        let (ports, own, mut term) = (ports.map_err(unfit("can't listen"))?, keeper.clone(), term()?);
        let mut work = std::pin::pin!(async {
            match role {
                Role::Galera => galera::keep(own, ports).await,
                Role::Gluster => gluster::keep(own, ports).await,
                Role::Redis => redis::keep_server(own, ports).await,
                Role::Sentinel => redis::keep_sentinel(own, ports).await,
                _ => redis::door::keep(own, ports).await,
            }
        });
        // Without its holder the namespace gets no rules. The supervisor starts all units again, in a new one.
        tokio::select! {
            biased;
            _ = term.recv() => {}
            () = holder.ended() => {}
            ended = &mut work => return ended,
        }
        if let Some((pid, signal)) = keeper.server.get() {
            Process::now(pid).inspect(|server| _ = server.signal(signal));
            // The server's end is the expected one now.
            let _ = work.await;
        }
        Ok(())
    })
}

impl Keeper {
    /// A command that runs a program in the server's directory.
    pub fn command(&self, program: &Path) -> Res<Command> {
        let mut command = Command::new(tools::find("unshare")?);
        command.args(AS_NOBODY).arg(program).current_dir(&self.dir);
        command.env("HOME", &self.dir).stdin(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }

    /// The answer for the other users of this machine, if the service has the public password. A keeper can't see a
    /// login, so it then refuses all their connections.
    fn refusal(&self, service: Service) -> Option<Vec<u8>> {
        if service == Service::Cache {
            let is_public = self.settings.cache_password()? == PUBLIC_PASSWORD;
            return is_public
                .then(|| format!("-DENIED {}\r\n", other_users::refusal("cache.password")).into_bytes());
        }

        let (user, _) =
            self.settings.users().into_iter().find(|(_, password)| other_users::is_no_secret(password))?;
        Some(mysql_refusal(1045, &other_users::refusal(&format!("{USERS}{user:.32}"))))
    }

    /// Starts the server. When the keeper is told to stop, the server gets `ends_by`.
    pub fn spawn(&self, command: &mut Command, ends_by: Signal) -> Res<Child> {
        let child = command.spawn().map_err(unfit("can't start the server"))?;
        self.server.set(child.id().map(|pid| (pid, ends_by)));
        Ok(child)
    }

    /// Lets the running server get SIGTERM when the keeper is told to stop.
    pub fn end_in_order(&self) {
        self.server.set(self.server.get().map(|(pid, _)| (pid, Signal::TERM)));
    }

    /// Waits for the server's end, which is a failure unless the keeper was told to stop.
    pub async fn outlive(&self, mut child: Child) -> Res<()> {
        let status = child.wait().await.map_err(unfit("can't wait for the server"))?;
        self.server.set(None);
        Err(Fail::state("the server has ended", format!("{status}; the lines above say why")))
    }

    /// Records an event. `text` is the rest of a sentence that begins with the server's name.
    pub fn tell(&self, server: &str, text: &str) {
        self.record(server, text, None);
    }

    /// Like [`Keeper::tell`], and the event says which trouble the server has from now on.
    pub fn tell_trouble(&self, server: &str, text: &str, trouble: Trouble) {
        self.record(server, text, Some(trouble));
    }

    fn record(&self, server: &str, text: &str, trouble: Option<Trouble>) {
        if let Err(error) = events::of_server(&self.place, self.slot, server, text, trouble) {
            eprintln!("an event was not written: {error}");
        }
    }
}

/// The text of a file. It is empty if the file can't be read.
pub(crate) fn text_of(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

/// Serves each connection to a port of this service in a task of its own.
pub(crate) fn accept<F: Future<Output = ()> + 'static>(
    keeper: &Keeper,
    service: Service,
    port: TcpListener,
    serve: impl Fn(TcpStream) -> F + 'static,
) {
    let refusal = keeper.refusal(service);
    spawn_local(async move {
        loop {
            match (port.accept().await, &refusal) {
                (Ok((client, _)), Some(refusal)) if other_users::is_other_user(&client) => {
                    spawn_local(refuse(client, refusal.clone()));
                }
                (Ok((client, _)), _) => drop(spawn_local(serve(client))),
                (Err(_), _) => sleep(ACCEPT_AGAIN).await,
            }
        }
    });
}

async fn refuse(mut client: TcpStream, refusal: Vec<u8>) {
    let tell = async {
        client.write_all(&refusal).await?;
        client.shutdown().await?;
        // Closing a socket with unread bytes resets the connection, and the client may then lose the refusal.
        tokio::io::copy(&mut client, &mut tokio::io::sink()).await
    };
    let _ = tokio::time::timeout(REFUSAL_MAX, tell).await;
}

/// Copies bytes in both directions, until both sides have closed or one has failed.
pub(crate) async fn carry(mut client: TcpStream, mut server: TcpStream) {
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let _ =
        tokio::io::copy_bidirectional_with_sizes(&mut client, &mut server, BUFFER_BYTES, BUFFER_BYTES).await;
}

/// Carries the clients of these ports to an address in the namespace.
pub(crate) fn pass_on(keeper: &Keeper, service: Service, ports: Vec<TcpListener>, to: SocketAddr) {
    for port in ports {
        accept(keeper, service, port, move |client| async move {
            if let Ok(server) = TcpStream::connect(to).await {
                carry(client, server).await;
            }
        });
    }
}

/// Answers `GET /readyz` and `GET /primaryz` with the health as JSON. The status is 200 if the server serves, or is the
/// primary, and otherwise 503. `look` gets the path.
pub(crate) fn report<F: Future<Output = Health> + 'static>(
    port: TcpListener,
    look: impl Fn(&str) -> F + 'static,
) {
    // The keeper's state stays on its thread, so the HTTP server asks for it through a channel.
    let (asks, mut asked) = mpsc::channel::<(Uri, oneshot::Sender<Health>)>(REQUESTS_MAX);
    spawn_local(async move {
        while let Some((uri, answer)) = asked.recv().await {
            let health = look(uri.path());
            spawn_local(async move { drop(answer.send(health.await)) });
        }
    });

    let answer = move |uri: Uri| async move {
        let (to, health) = oneshot::channel();
        let wants_primary = uri.path() == "/primaryz";
        let _ = asks.send((uri, to)).await;
        let health = health.await.unwrap_or_else(|_| Health::out("its keeper ends"));

        let is_good = if wants_primary { health.is_primary } else { health.serves };
        let status = if is_good { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        (status, serde_json::to_string(&health).expect("a report is JSON"))
    };
    spawn_local(async move { drop(axum::serve(port, axum::routing::get(answer)).await) });
}
