//! Answers the Sentinel queries of Redis clients: which node is the primary, and which are the replicas.
//!
//! The primary is the Raft leader, as far as this node knows. So no two nodes of a majority can disagree, and
//! a node that is cut off names no primary. There is one service, [`SERVICE`].
//! This port shows only addresses and changes nothing, so it needs no password; many clients could not send
//! one. But the clients that come through `listen_address` must log in, and are told the advertised host.

mod login;

use super::Shared;
use super::accept::Door;
use super::http::ask;
use super::places::Places;
use crate::config::Config;
use crate::inbox::{Control, Doors};
use crate::net::Net;
use crate::task;
use login::Login;
use plait_base::Slot;
use plait_proto::doors::{announced_primary, are_sentinels_away};
use plait_replica::cache::args::{Args, is};
use plait_replica::cache::{Pipeline, glob};
use plait_wire::resp::{Commands, Limits, Parser, Reply};
use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::task::JoinSet;

/// The service name, taken from Redis's example configuration.
pub const SERVICE: &str = "mymaster";
const VERSION: &str = "7.0.15";
const NO_SERVICE: &[u8] = b"ERR No such master with that name";
const ONLY_LISTENS: &[u8] =
    b"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
/// The subcommands that need the service's name.
const OF_SERVICE: [&str; 6] = ["master", "replicas", "slaves", "sentinels", "failover", "ckquorum"];
const HELP: [&str; 15] = [
    "SENTINEL <subcommand> [<name>]. The only name is mymaster. Subcommands are:",
    "CKQUORUM <name>",
    "    Says whether this node belongs to a majority.",
    "GET-MASTER-ADDR-BY-NAME <name>",
    "    Returns the host and the port of the primary.",
    "MASTER <name>",
    "    Describes the primary.",
    "MASTERS",
    "    Lists the one primary.",
    "MYID",
    "    Returns the id of this Sentinel.",
    "REPLICAS <name>",
    "    Describes the replicas.",
    "SENTINELS <name>",
    "    Describes the other Sentinels.",
];
const SWITCHED: &str = "+switch-master";
/// Largest number of channels and patterns of one client.
const LISTENS_MAX: usize = 128;
/// Parser limits. They allow a client to list all its channels in one command.
const LIMITS: Limits = Limits { argument_bytes_max: 1024, arguments_max: LISTENS_MAX, ..Limits::DEFAULT };

/// A client's subscriptions. The flag is true for a pattern and false for a channel.
type Listens = BTreeSet<(bool, Vec<u8>)>;

pub(super) fn serve<N: Net>(shared: &Shared, door: Door<N>, tasks: &mut JoinSet<()>) {
    let local = Arc::new(Sentinel {
        outside: None,
        doors: shared.doors.clone(),
        me: shared.config.slot,
        primaries: shared.config.cache.primaries.clone(),
        replicas: shared.config.cache.replicas.clone(),
        run_dir: Path::new(shared.config.listen.admin.trim_start_matches(plait_proto::local::SCHEME))
            .with_file_name(""),
        listen: shared.config.listen.doors["sentinel"].clone(),
        answer_timeout: shared.config.host.answer_timeout,
    });
    let config = shared.config;
    let outside = (config.listen_address != Ipv4Addr::LOCALHOST)
        .then(|| Arc::new(Outside { config: config.clone(), login: Login::new(&config.cache.password) }));
    let remote = Arc::new(Sentinel { outside, ..Sentinel::clone(&local) });

    // A connection has no state worth keeping, so at the limit a new connection replaces the oldest one.
    let places = Places::shared(shared.config.host.connections_max["sentinel"]);
    task::spawn_in(tasks, async move {
        loop {
            let (stream, from) = door.accept().await;
            let sentinel = Arc::clone(if from.ip().is_loopback() { &local } else { &remote });
            let session = sentinel.doors.session();
            let Some(place) = places.enter(session.0 as u32, session) else { continue };
            task::spawn(async move {
                let end = place.end();
                tokio::select! {
                    biased;
                    ended = sentinel.talk(stream, session.0) => if let Err(error) = ended {
                        tracing::debug!(%from, %error, "a Sentinel client's connection ended");
                    },
                    () = end.notified() => {}
                }
            });
        }
    });
}

/// What differs for the clients on other hosts.
struct Outside {
    config: Config,
    login: Login,
}

#[derive(Clone)]
struct Sentinel {
    outside: Option<Arc<Outside>>,
    doors: Doors,
    me: Slot,
    /// Each node's two cache addresses: `primaries` forwards to the primary, and `replicas` reads the local copy.
    primaries: [String; 3],
    replicas: [String; 3],
    /// The directory with the node's admin socket.
    run_dir: PathBuf,
    listen: String,
    answer_timeout: Duration,
}

impl Sentinel {
    /// Divides an address into host and port, as the client must use them.
    fn parts(&self, address: &str) -> (String, String) {
        let address =
            self.outside.as_ref().map_or_else(|| address.to_owned(), |it| it.config.advertised(address));
        let (host, port) = address.rsplit_once(':').unwrap_or((&address, "0"));
        (host.to_owned(), port.to_owned())
    }

    async fn talk<S: AsyncRead + AsyncWrite + Unpin>(&self, mut stream: S, id: u64) -> io::Result<()> {
        let (mut parser, mut buffer) = (Parser::default(), Vec::new());
        let (mut out, mut listens) = (Reply::default(), BTreeSet::new());
        let mut awaited_login = self.outside.as_ref().map(|it| &it.login);
        let mut leaders = self.doors.leader();
        let mut last = *leaders.borrow_and_update();
        loop {
            if are_sentinels_away(&self.run_dir) {
                return Ok(());
            }

            let mut commands = Commands::default();
            let taken = match parser.parse(&mut buffer, LIMITS, &mut commands) {
                Ok(taken) => taken,
                Err(why) => return stream.write_all(format!("-{why}\r\n").as_bytes()).await,
            };
            let rest = buffer.split_off(taken);
            let mut commands = Pipeline::new(std::mem::replace(&mut buffer, rest).into(), commands);
            while let Some(args) = commands.take_next() {
                if is(&args[0], "quit") {
                    return stream.write_all(b"+OK\r\n").await;
                }
                if let Some(login) = awaited_login
                    && let Err(refusal) = login.admit(args).await
                {
                    out.error(refusal);
                    continue;
                }
                awaited_login = None;

                let leader = *leaders.borrow();
                self.answer(args, id, leader, &mut listens, &mut out).await;
            }
            stream.write_all(&std::mem::take(&mut out.bytes)).await?;
            tokio::select! {
                read = stream.read_buf(&mut buffer) => if read? == 0 { return Ok(()) },
                _ = leaders.changed() => {
                    let now = *leaders.borrow_and_update();
                    if let (Some(now), before) = (now, last)
                        && Some(now) != before
                    {
                        self.switched(before.unwrap_or(now), now, &listens, &mut out);
                    }
                    last = now.or(last);
                }
            }
        }
    }

    fn switched(&self, before: Slot, now: Slot, listens: &Listens, out: &mut Reply) {
        let (old, new) = (self.parts(&self.primaries[before.at()]), self.parts(&self.primaries[now.at()]));
        for (is_pattern, name) in listens {
            if *is_pattern && glob::matches(name, SWITCHED.as_bytes()) {
                out.push(4);
                out.bulk(b"pmessage");
                out.bulk(name);
            } else if name == SWITCHED.as_bytes() {
                out.push(3);
                out.bulk(b"message");
            } else {
                continue;
            }
            out.bulk(SWITCHED.as_bytes());
            out.bulk(format!("{SERVICE} {} {} {} {}", old.0, old.1, new.0, new.1).as_bytes());
        }
    }

    async fn answer(
        &self,
        args: Args<'_>,
        id: u64,
        leader: Option<Slot>,
        listens: &mut Listens,
        out: &mut Reply,
    ) {
        let name = args[0].to_ascii_lowercase();
        // In RESP2, a subscriber could not tell other answers from messages.
        let only_listens = !out.three && !listens.is_empty();
        match name.as_slice() {
            b"ping" if args.len() > 2 => out.error(b"ERR wrong number of arguments for 'ping' command"),
            b"ping" if only_listens => {
                out.array(2);
                out.bulk(b"pong");
                out.bulk(args.get(1).unwrap_or_default());
            }
            b"ping" if args.len() == 2 => out.bulk(&args[1]),
            b"ping" => out.simple("PONG"),
            b"subscribe" | b"psubscribe" => subscribe(&name, args.skip(1), listens, out),
            b"unsubscribe" | b"punsubscribe" => unsubscribe(&name, args.skip(1), listens, out),
            other if only_listens => out.error(&[b"ERR Can't execute '", other, ONLY_LISTENS].concat()),
            b"auth" | b"client" => out.ok(),
            b"hello" => hello(args.get(1), id, out),
            b"role" => {
                out.array(2);
                out.bulk(b"sentinel");
                out.array(1);
                out.bulk(SERVICE.as_bytes());
            }
            b"info" => out.verbatim("txt", self.info(leader).as_bytes()),
            b"sentinel" if args.len() > 1 => self.sentinel(args.skip(1), leader, out).await,
            other => out.error(&[b"ERR unknown command '", other, b"'"].concat()),
        }
    }

    /// The nodes that this node can reach, including itself.
    async fn reached(&self) -> Vec<Slot> {
        let account = ask(&self.doors, self.answer_timeout, Control::Account).await;
        let is_up = |slot: &Slot| {
            *slot == self.me || account.as_ref().is_ok_and(|account| account.peers[slot.at()].up)
        };
        Slot::ALL.into_iter().filter(is_up).collect()
    }

    async fn sentinel(&self, args: Args<'_>, leader: Option<Slot>, out: &mut Reply) {
        let word = args[0].to_ascii_lowercase();
        let named = args.get(1) == Some(SERVICE.as_bytes());
        match word.as_slice() {
            b"get-master-addr-by-name" => match leader.filter(|_| named) {
                Some(leader) => {
                    let address = self.address_of_primary(leader);
                    let (host, port) = self.parts(&address);
                    out.array(2);
                    out.bulk(host.as_bytes());
                    out.bulk(port.as_bytes());
                }
                None => out.nil_array(),
            },
            b"masters" => {
                out.array(leader.iter().count());
                leader.iter().for_each(|leader| self.primary(*leader, out));
            }
            b"myid" => out.bulk(id(self.me).as_bytes()),
            b"help" => {
                out.array(HELP.len());
                HELP.iter().for_each(|line| out.simple(line));
            }
            other if !OF_SERVICE.iter().any(|word| word.as_bytes() == other) => {
                unknown_subcommand(other, out)
            }
            _ if !named => out.error(NO_SERVICE),
            b"master" => match leader {
                Some(leader) => self.primary(leader, out),
                None => out.error(NO_SERVICE),
            },
            b"replicas" | b"slaves" => {
                let replicas: Vec<Slot> =
                    Slot::ALL.into_iter().filter(|slot| Some(*slot) != leader).collect();
                out.array(replicas.len());
                let reached = self.reached().await;
                for slot in replicas {
                    let flags = if reached.contains(&slot) { "slave" } else { "s_down,slave,disconnected" };
                    self.describe(&self.replicas[slot.at()], flags, slot, out);
                }
            }
            b"sentinels" => {
                out.array(2);
                self.me.others().for_each(|slot| self.describe(&self.neighbour(slot), "sentinel", slot, out));
            }
            b"failover" => out.error(
                b"ERR this port changes nothing. Send FAILOVER to the primary, or use `plait failover cache`",
            ),
            b"ckquorum" => match leader {
                Some(_) => {
                    let usable = self.reached().await.len();
                    out.simple(&format!(
                        "OK {usable} usable Sentinels. Quorum and failover authorization can be reached"
                    ))
                }
                None => out.error(b"NOQUORUM this node is cut off from the majority"),
            },
            other => unknown_subcommand(other, out),
        }
    }

    /// Address of another node's Sentinel port. The nodes use consecutive port numbers for each door.
    fn neighbour(&self, slot: Slot) -> String {
        let (host, port) = self.listen.rsplit_once(':').unwrap_or_default();
        let own: u16 = port.parse().unwrap_or_default();
        format!("{host}:{}", own + u16::from(slot.get()) - u16::from(self.me.get()))
    }

    fn address_of_primary(&self, leader: Slot) -> String {
        announced_primary(&self.run_dir).unwrap_or_else(|| self.primaries[leader.at()].clone())
    }

    fn primary(&self, leader: Slot, out: &mut Reply) {
        self.describe(&self.address_of_primary(leader), "master", leader, out);
    }

    fn describe(&self, address: &str, flags: &str, slot: Slot, out: &mut Reply) {
        let (host, port) = self.parts(address);
        let name = if flags == "master" { SERVICE.to_owned() } else { format!("{host}:{port}") };
        let id = id(slot);
        // Predis and Credis find these fields by their positions.
        let mut fields =
            vec![("name", &name[..]), ("ip", &host), ("port", &port), ("runid", &id), ("flags", flags)];
        fields.push(("role-reported", flags.split(',').nth(1).unwrap_or(flags)));
        if flags == "slave" {
            fields.extend([("master-link-status", "ok"), ("slave-priority", "100")]);
        }
        if flags == "master" {
            fields.extend([("num-slaves", "2"), ("num-other-sentinels", "2"), ("quorum", "2")]);
        }
        out.map(fields.len());
        for (field, value) in fields {
            out.bulk(field.as_bytes());
            out.bulk(value.as_bytes());
        }
    }

    fn info(&self, leader: Option<Slot>) -> String {
        let address = leader.map(|leader| self.parts(&self.primaries[leader.at()]));
        let address = address.map_or("none".to_owned(), |(host, port)| format!("{host}:{port}"));
        let status = if leader.is_some() { "ok" } else { "odown" };
        format!(
            "# Server\r\nredis_version:{VERSION}\r\nredis_mode:sentinel\r\n\r\n# Sentinel\r\nsentinel_masters:1\r\n\
             master0:name={SERVICE},status={status},address={address},slaves=2,sentinels=3\r\n"
        )
    }
}

fn unknown_subcommand(word: &[u8], out: &mut Reply) {
    let word = String::from_utf8_lossy(word);
    out.error(format!("ERR unknown subcommand '{word}'. Try SENTINEL HELP.").as_bytes());
}

fn hello(version: Option<&[u8]>, id: u64, out: &mut Reply) {
    out.three = match version {
        None => out.three,
        Some(b"2") => false,
        Some(b"3") => true,
        Some(_) => return out.error(b"NOPROTO unsupported protocol version"),
    };
    out.map(6);
    for word in ["server", "redis", "version", VERSION, "proto"] {
        out.bulk(word.as_bytes());
    }
    out.int(if out.three { 3 } else { 2 });
    out.bulk(b"id");
    out.int(id as i64);
    for word in ["mode", "sentinel", "modules"] {
        out.bulk(word.as_bytes());
    }
    out.array(0);
}

/// Confirms a change of the subscriptions.
fn confirm(command: &[u8], channel: Option<&[u8]>, listens: &Listens, out: &mut Reply) {
    out.push(3);
    out.bulk(command);
    out.maybe(channel);
    out.int(listens.len() as i64);
}

fn subscribe(command: &[u8], channels: Args, listens: &mut Listens, out: &mut Reply) {
    if channels.get(0).is_none() {
        return out.error(&[b"ERR wrong number of arguments for '", command, b"' command"].concat());
    }
    if listens.len() >= LISTENS_MAX {
        return out.error(b"ERR too many subscriptions");
    }
    for channel in channels.iter() {
        listens.insert((command == b"psubscribe", channel.to_vec()));
        confirm(command, Some(channel), listens, out);
    }
}

/// Ends the named subscriptions, or all of this kind if none is named.
fn unsubscribe(command: &[u8], channels: Args, listens: &mut Listens, out: &mut Reply) {
    let is_pattern = command == b"punsubscribe";
    let mut named: Vec<_> = channels.iter().map(|channel| (is_pattern, channel.to_vec())).collect();
    if named.is_empty() {
        named.extend(listens.iter().filter(|(kind, _)| *kind == is_pattern).cloned());
    }
    if named.is_empty() {
        confirm(command, None, listens, out);
    }
    for subscription in named {
        listens.remove(&subscription);
        confirm(command, Some(&subscription.1), listens, out);
    }
}

/// Returns a run id in Redis's format: forty hexadecimal digits.
fn id(slot: Slot) -> String {
    format!("{:040x}", slot.get())
}
